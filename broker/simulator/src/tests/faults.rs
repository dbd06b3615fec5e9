//! Runs with partial partitions, failed file operations and ZooKeeper, and the bugs that they have to find.

use super::{SEEDS, all_seeds_pass, replays, search, seed_count};
use crate::{planted::SeamBug, world::How};

/// What the oracle says of a record that retention or compaction must not remove.
const REMOVED: &str = "against its configs";

fn with_file_faults() -> How {
    How { has_file_faults: true, ..How::default() }
}

fn on_zookeeper() -> How {
    How { is_on_zookeeper: true, has_partitions: true, ..How::default() }
}

fn with_cleanup() -> How {
    How { is_on_zookeeper: true, has_cleanup: true, ..How::default() }
}

#[track_caller]
fn is_found(how: How, bug: SeamBug, symptom: &str, first_seed: u64) {
    search(How { seam_bug: Some(bug), ..how }, bug, symptom, first_seed);
}

#[test]
fn partial_partitions_and_refused_connections_cost_no_record() {
    let waypoints = ["Cut(", "Refuse(", "Reset(", "truncated"];
    all_seeds_pass(How { has_partitions: true, ..How::default() }, 0..seed_count(6, SEEDS / 2), &waypoints);
}

#[test]
fn failed_file_operations_cost_no_record() {
    let waypoints = ["Emfile in Open", "Enospc in", "Eio in", "exits: storage lost", "exits: start failed"];
    // In seed 28, a leader crashes just after a follower has rejoined the ISR.
    all_seeds_pass(with_file_faults(), (0..seed_count(6, SEEDS / 2)).chain([28]), &waypoints);
}

#[test]
fn disks_that_are_full_or_hang_cost_no_record() {
    let how = How { has_disk_faults: true, ..How::default() };
    let kinds = [
        How { has_pipelining: true, ..how },
        How { has_transactions: true, ..how },
        How { has_data_loss: true, ..how },
        How { has_data_loss: true, is_on_zookeeper: true, ..how },
    ];
    for how in kinds {
        all_seeds_pass(how, 0..seed_count(4, SEEDS / 2), &["FillDisk(", "has a stalled disk"]);
    }
}

#[test]
fn metadata_that_is_lost_in_a_stall_is_found() {
    let how = How { has_disk_faults: true, ..How::default() };
    is_found(how, SeamBug::StallLosesMetadata, "does not come to rest", 0);
}

#[test]
fn a_seed_replays_its_partitions_and_file_faults() {
    replays(7, How { has_partitions: true, ..with_file_faults() });
}

#[test]
fn a_seed_replays_in_zookeeper_mode() {
    let with_all_faults = How { has_partitions: true, has_file_faults: true, ..with_cleanup() };
    for seed in 0..seed_count(1, 8) {
        replays(seed, How { has_transactions: true, ..on_zookeeper() });
        replays(seed, with_all_faults);
    }
}

#[test]
fn transactions_survive_partitions_and_file_faults() {
    for (is_on_zookeeper, has_kafka_4) in [(false, false), (true, false), (false, true)] {
        let how =
            How { has_transactions: true, has_partitions: true, is_on_zookeeper, has_kafka_4, ..with_file_faults() };
        all_seeds_pass(how, 0..seed_count(2, SEEDS / 4), &["is committed"]);
    }
}

/// `docs/durability.md` lists this among the remaining risks.
#[test]
fn a_coordinator_that_was_replaced_behind_a_partition_returns_an_old_offset() {
    let how = How { has_transactions: true, has_partitions: true, ..with_file_faults() };
    all_seeds_pass(how, 43..44, &["is told 0 by the replaced coordinator 2"]);
    let how = How { has_transactions: true, has_disk_faults: true, ..How::default() };
    all_seeds_pass(how, 27..28, &["Cut(1, 100)", "is told 4 by the replaced coordinator 1"]);
}

#[test]
fn brokers_on_zookeeper_lose_no_record() {
    let waypoints = ["expire", "RequestLost", "ResponseLost", "Throttled", "exits: stopped"];
    all_seeds_pass(on_zookeeper(), 0..seed_count(6, SEEDS / 2), &waypoints);
}

#[test]
fn no_record_is_removed_against_the_configs_of_its_topic() {
    let how = How { has_partitions: true, has_file_faults: true, ..with_cleanup() };
    let waypoints = ["has Expired records", "has Compacted records", "is deleted", "is to move", "Lost in"];
    // In this seed the controller lost a topic that it had created while its store was loading the metadata again.
    let regression_seed = 44;
    all_seeds_pass(how, (0..seed_count(6, SEEDS / 2)).chain([regression_seed]), &waypoints);
}

#[test]
fn a_segment_that_a_failed_roll_leaves_behind_is_found() {
    is_found(with_file_faults(), SeamBug::FailedRollLeavesSegment, "recovers it up to", 171);
}

#[test]
fn a_failed_read_that_counts_as_no_configs_is_found() {
    is_found(with_cleanup(), SeamBug::FailedReadMeansNoConfigs, REMOVED, 47);
}

#[test]
fn configs_that_are_missed_during_a_start_are_found() {
    is_found(with_cleanup(), SeamBug::StartMissesNewTopics, REMOVED, 16);
}

#[test]
fn configs_that_are_not_read_for_a_recreated_topic_are_found() {
    is_found(with_cleanup(), SeamBug::KnownNameIsNotLookedUp, REMOVED, 83);
}

#[test]
fn cleanup_before_the_configs_have_arrived_is_found() {
    is_found(with_cleanup(), SeamBug::CleanupStartsBeforeConfigs, REMOVED, 4);
}
