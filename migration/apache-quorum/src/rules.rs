//! What a controller's log and ZooKeeper allow. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{BrokerId, Image, Record, image::ZkMigrationState};
use kedge_metadata_store::apache_quorum::{Epochs, Hold};
use kedge_migration::{
    codes::{self, Code},
    handover::ClusterFacts,
    node_api::ProblemView,
    rollback,
    verify::ZnodeSummary,
};

const PRODUCER_ID_BLOCK_SIZE: i64 = 1000;
const RESYNC: &str = "Restart the active controller, or all of them one at a time. After an election, Apache Kafka writes all metadata \
    to ZooKeeper again. If that does not help, see \"If Apache Kafka fails\" in docs/apache-controllers.md.";

/// The usual fixes name commands that need Kedge controllers.
fn problem(code: Code, places: impl IntoIterator<Item = String>, fix: &str) -> Option<ProblemView> {
    Some(ProblemView { fix: fix.to_owned(), ..ProblemView::new(code, places) }).filter(|it| it.count > 0)
}

fn one(code: Code, place: String, fix: &str) -> ProblemView {
    problem(code, [place], fix).expect("it has a place")
}

fn brokers(ids: impl IntoIterator<Item = BrokerId>) -> impl Iterator<Item = String> {
    ids.into_iter().map(|id| format!("broker {id}"))
}

pub(crate) fn differs(count: usize) -> ProblemView {
    ProblemView { count, ..one(codes::NOT_EQUAL, "see the differences above".to_owned(), RESYNC) }
}

pub(crate) fn stalled(written_offset: i64, end_offset: i64) -> ProblemView {
    let place = format!("dual-write has reached offset {written_offset}, and this log ends at {end_offset}");
    one(codes::NOT_COMPARABLE, place, RESYNC)
}

pub(crate) fn behind(written_offset: i64, end_offset: i64) -> ProblemView {
    let place = format!("this log ends at offset {end_offset}, and ZooKeeper has offset {written_offset}");
    one(codes::NOT_COMPARABLE, place, "This controller is behind the others. Use another one.")
}

pub(crate) fn running(voters: Vec<BrokerId>) -> Option<ProblemView> {
    let places = voters.into_iter().map(|id| format!("controller {id} is running"));
    problem(codes::WRONG_STATE, places, "Stop every controller, and keep it from starting again.")
}

pub(crate) fn unreadable_passwords(places: Vec<String>) -> Option<ProblemView> {
    problem(codes::PASSWORDS_UNREADABLE, places, "Give this controller the brokers' password.encoder.* settings.")
}

/// Refuses a log that is the only copy of its cluster's metadata.
pub(crate) fn finalized(image: &Image) -> Option<ProblemView> {
    let place = match image.features.zk_migration_state {
        ZkMigrationState::PostMigration => "the migration is finalized",
        // The first records of a new log do not have the state yet.
        ZkMigrationState::None if image.cluster.brokers.is_empty() => return None,
        ZkMigrationState::None => "the quorum was created in KRaft mode",
        ZkMigrationState::PreMigration | ZkMigrationState::Migration | ZkMigrationState::Zk => return None,
    };
    let fix =
        "Apache Kafka does not keep ZooKeeper up to date in this state, so there is no way back to it. Keep this log.";
    Some(one(codes::WRONG_STATE, place.to_owned(), fix))
}

/// A controller without a log must not start while ZooKeeper has a complete copy. A majority of such controllers would erase it.
pub(crate) fn missing_log(hold: Hold) -> Option<ProblemView> {
    let place =
        hold.written_offset.map(|offset| format!("/migration has offset {offset}, and this controller has no log"));
    let fix = "Restore this controller's log directory. If it is lost, start the other controllers, and see \"If Apache Kafka fails\" in \
        docs/apache-controllers.md.";
    problem(codes::STALE_MIGRATION, place, fix)
}

/// Why the copy is not complete. `expected` are the brokers that are registered in ZooKeeper, or have replicas there.
pub(crate) fn not_copied(image: &Image, hold: Hold, expected: &BTreeSet<BrokerId>) -> ProblemView {
    let is_missing = |id: &BrokerId| !image.cluster.brokers.get(id).is_some_and(|it| it.is_migrating_zk_broker);
    let missing: Vec<String> = brokers(expected.iter().copied().filter(is_missing)).collect();
    let (place, fix) = match image.features.zk_migration_state {
        ZkMigrationState::Migration => (
            "the log has the copy, but /migration does not record it".to_owned(),
            "If this lasts, the active controller has failed at the end of the copy, and Apache Kafka does not continue. Go back, \
             and then migrate again.",
        ),
        _ if hold.claim_epoch.is_some() => (
            "Apache Kafka is copying the metadata".to_owned(),
            "Wait. If the controllers keep exiting, their logs name the znode that they cannot copy. Go back, and repair it.",
        ),
        _ if missing.is_empty() => (
            "Apache Kafka has not begun the copy".to_owned(),
            "Wait a minute. Then read the log of the active controller.",
        ),
        _ => (
            format!("Apache Kafka waits for the registration of {}", missing.join(", ")),
            "Start these brokers in migration mode. If they run so, their logs say why the controllers refuse them. Their principal \
             must be in super.users on the controllers.",
        ),
    };
    one(codes::NOT_COMPARABLE, place, fix)
}

/// The brokers that a finalization would cut off (KAFKA-20960). `in_zookeeper` are those that have a znode.
pub(crate) fn left_behind(image: &Image, in_zookeeper: impl Iterator<Item = BrokerId>) -> Option<ProblemView> {
    let registered = &image.cluster.brokers;
    let migrating = registered.values().filter(|it| it.is_migrating_zk_broker).map(|it| it.broker_id);
    let replicas = image.topics.partitions().flat_map(|(_, _, partition)| partition.replicas.iter().copied());
    let unknown = replicas.filter(|id| !registered.contains_key(id));
    let ids: BTreeSet<BrokerId> = migrating.chain(unknown).chain(in_zookeeper).collect();
    let fix = "Restart these brokers in KRaft mode. If one is gone for good, reassign its replicas, and unregister it with \
        kafka-cluster.sh.";
    problem(codes::NOT_SWITCHED, brokers(ids), fix)
}

/// A broker in KRaft mode would go on leading its partitions beside the leaders that ZooKeeper's controller elects.
pub(crate) fn kraft_brokers(image: &Image) -> Option<ProblemView> {
    let running = image.cluster.brokers.values().filter(|it| !it.is_migrating_zk_broker && !it.fenced);
    let fix = "Start the controllers again, and restart these brokers in migration mode.";
    problem(codes::KRAFT_MODE_BROKER, brokers(running.map(|it| it.broker_id)), fix)
}

pub(crate) fn losses(image: &Image, can_hold: fn(&Record) -> bool) -> Option<ProblemView> {
    let fix = "Delete it while the controllers run, through a broker in KRaft mode or with --bootstrap-controller. While it exists, \
        Apache Kafka cannot resume dual-write after an election.";
    problem(codes::WOULD_BE_LOST, rollback::losses(image, can_hold), fix)
}

/// Removes the differences that lose nothing.
pub(crate) fn without_known_differences(mut tree: ZnodeSummary, image: &Image) -> ZnodeSummary {
    // An interrupted rollback has raised these leader epochs. See `next_partition_epochs`.
    for (name, topic) in &mut tree.topics {
        for (id, partition) in &mut topic.partitions {
            let in_log = image.topics.get(name).and_then(|topic| topic.partitions.get(id));
            if let Some(in_log) = in_log.filter(|it| it.leader_epoch.checked_add(1) == Some(partition.leader_epoch)) {
                partition.leader_epoch = in_log.leader_epoch;
            }
        }
    }
    // ZkMigrationClient.writeProducerId stores the next block as if it were in use. A rollback then skips those IDs.
    if tree.next_producer_id.checked_sub(image.next_producer_id) == Some(PRODUCER_ID_BLOCK_SIZE) {
        tree.next_producer_id = image.next_producer_id;
    }
    tree
}

/// The epochs with which every partition's brokers accept ZooKeeper's controller.
///
/// In ZooKeeper mode, the partition epoch is the dataVersion of the `state` znode. Dual-write merges some changes and repeats others, so
/// that can differ from the log's. A leader can also have missed the answer to its last ISR change. If the brokers' epoch is higher, they
/// ignore the controller. If it is lower, the controller rejects their ISR changes. They take a new partition epoch only with a new
/// leader epoch, and only if it is not lower than theirs.
pub(crate) fn next_partition_epochs(image: &Image) -> Vec<Epochs> {
    let partitions = image.topics.by_id.values().flat_map(|topic| {
        topic.partitions.iter().map(|(id, partition)| Epochs {
            topic: topic.name.clone(),
            partition_id: *id,
            leader_epoch: partition.leader_epoch.saturating_add(1),
            partition_epoch: partition.partition_epoch.saturating_add(1),
        })
    });
    partitions.collect()
}

/// Above every epoch that a broker has seen, or that a partition's znode has.
pub(crate) fn next_epoch(hold: Hold, log_epoch: i32, highest_stamp: i32) -> i32 {
    hold.claim_epoch.unwrap_or_default().max(log_epoch).max(highest_stamp).saturating_add(1)
}

/// Under Apache Kafka's controllers, no node may change to Apache Kafka 4 before the finalization.
pub(crate) fn facts(
    image: &Image,
    cluster_id: String,
    listener_name: String,
    voters: BTreeMap<BrokerId, String>,
) -> ClusterFacts {
    let mut facts = ClusterFacts::of(image, cluster_id, listener_name, voters);
    facts.problems.retain(|problem| !problem.is(codes::HANDOVER_NOT_FINALIZED));
    let is_migrating =
        matches!(image.features.zk_migration_state, ZkMigrationState::PreMigration | ZkMigrationState::Migration);
    let place = is_migrating.then(|| "the cluster".to_owned());
    facts.problems.extend(problem(codes::HANDOVER_NOT_FINALIZED, place, "Finalize the migration first."));
    facts
}

#[cfg(test)]
mod tests;
