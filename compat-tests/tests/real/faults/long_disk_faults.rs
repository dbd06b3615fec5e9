//! Kedge keeps every acknowledged record on damaged, full and hung disks, under the chaos workload. `cargo xtask bench` runs the
//! scenarios of [`comparisons`] on Apache Kafka too.

use std::{thread::sleep, time::Duration};

use kedge_harness::{
    chaos::{
        comparisons::{self, OUTAGE, Tally},
        fixed::*,
        schedule::Action::Damage,
        segment_damage::DamageKind,
    },
    node::Program,
    recovery::TOPIC,
};
use kedge_protocol::ErrorCode;
use kedge_real_parts::TestSite;

fn kedge(name: &str) -> FixedSchedule {
    comparisons::cluster(&TestSite::new(name).unwrap(), Program::Kedge)
}

#[track_caller]
fn assert_intact(tally: Tally) {
    assert!(tally.intact > 0 && tally.intact == tally.total(), "{tally:?}");
}

#[test]
fn damaged_running_leader() {
    let (_, after_scrub) = comparisons::damaged_running_leader(kedge("damaged_running_leader"));
    assert_intact(after_scrub);
}

#[test]
fn damaged_last_in_sync_replica() {
    assert_intact(comparisons::damaged_last_in_sync_replica(kedge("damaged_last_in_sync_replica")));
}

#[test]
fn every_replica_damaged() {
    assert_intact(comparisons::every_replica_damaged(kedge("every_replica_damaged")));
}

#[test]
fn full_disks() {
    let Some(observed) = comparisons::full_disks(kedge("full_disks")) else { return };
    assert_eq!(observed.running_brokers, 3);
    assert_intact(observed.while_full);
    assert_eq!(observed.next_write, Err(format!("{:?}", ErrorCode::KAFKA_STORAGE_ERROR)));
    assert!(observed.resumed_after.is_some(), "writes have not resumed without a restart");
    assert_intact(observed.in_the_end);
}

#[test]
fn hung_log_directory() {
    let Some(partitions) = comparisons::hung_log_directory(kedge("hung_log_directory")) else { return };
    for partition in partitions {
        assert!(partition.last_pause < OUTAGE, "writes have not resumed: {partition:?}");
        assert!(partition.is_hung || partition.longest_pause < OUTAGE, "the healthy directory stopped: {partition:?}");
        assert_eq!(partition.is_in_sync, !partition.is_hung, "{partition:?}");
        assert_intact(partition.in_the_end);
    }
}

/// After a `Damage`, a recovery includes a scrub, which has to leave no damage.
#[test]
fn each_kind_of_damage_is_repaired() {
    FixedSchedule::new("each_kind_of_damage", Layout::KRaft(1)).run(|run| {
        // Damage spares the segments that a consumer may still read. The groups with default settings commit every 5 s.
        let bootstrap = run.bootstrap();
        run.kedge(&format!(
            "configs --bootstrap-server {bootstrap} --alter --topic {TOPIC} --add-config segment.ms=2000"
        ));
        sleep(Duration::from_secs(10));
        for (broker, kind) in [(BROKER_1, DamageKind::FlippedBit), (BROKER_2, DamageKind::TornSector)] {
            run.apply(Damage(broker, kind));
            run.recover();
        }
    });
}
