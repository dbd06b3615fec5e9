//! Kedge keeps every acknowledged record on damaged, full and hung disks. `cargo xtask bench` runs the same scenarios on Apache Kafka.

use kedge_harness::{
    disk_faults::{self, OUTAGE, Tally},
    node::Program,
};
use kedge_protocol::ErrorCode;
use kedge_real_parts::TestSite;

#[track_caller]
fn assert_intact(tally: Tally) {
    assert!(tally.intact > 0 && tally.intact == tally.total(), "{tally:?}");
}

fn damaged_running_leader(site: &TestSite) {
    let (_, after_scrub) = disk_faults::damaged_running_leader(site, Program::Kedge);
    assert_intact(after_scrub);
}

fn damaged_last_in_sync_replica(site: &TestSite) {
    assert_intact(disk_faults::damaged_last_in_sync_replica(site, Program::Kedge));
}

fn every_replica_damaged(site: &TestSite) {
    assert_intact(disk_faults::every_replica_damaged(site, Program::Kedge));
}

fn full_disks(site: &TestSite) {
    let Some(observed) = disk_faults::full_disks(site, Program::Kedge) else { return };
    assert_eq!(observed.running_brokers, 3);
    assert_intact(observed.while_full);
    assert_eq!(observed.next_write, Err(format!("{:?}", ErrorCode::KAFKA_STORAGE_ERROR)));
    assert!(observed.resumed_after.is_some(), "writes have not resumed without a restart");
    assert_intact(observed.in_the_end);
}

fn hung_log_directory(site: &TestSite) {
    let Some(partitions) = disk_faults::hung_log_directory(site, Program::Kedge) else { return };
    for partition in partitions {
        assert!(partition.last_pause < OUTAGE, "writes have not resumed: {partition:?}");
        assert!(partition.is_hung || partition.longest_pause < OUTAGE, "the healthy directory stopped: {partition:?}");
        assert_eq!(partition.is_in_sync, !partition.is_hung, "{partition:?}");
        assert_intact(partition.in_the_end);
    }
}

/// One test for each scenario, in a site of that name.
macro_rules! on_kedge {
    ($($scenario:ident),*) => {$(
        mod $scenario {
            #[test]
            fn kedge() {
                super::$scenario(&super::TestSite::new(stringify!($scenario)).unwrap());
            }
        }
    )*};
}

on_kedge!(damaged_running_leader, damaged_last_in_sync_replica, every_replica_damaged, full_disks, hung_log_directory);
