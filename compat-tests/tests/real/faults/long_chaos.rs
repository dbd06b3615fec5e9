//! A run of `cargo xtask chaos` fails if its cluster is damaged, and names the damage.

use kedge_compat_tests::{
    chaos::{checks::Anomaly, schedule::Schedule},
    oracle::Fault,
};
use kedge_harness::chaos::Plant;
use kedge_real_parts::TestSite;

use super::chaos::run_or_skip;

/// Runs one round without faults, so that the planted damage is the only cause of anomalies.
fn assert_found(plant: Plant, is_expected: impl Fn(&Anomaly) -> bool) {
    let site = TestSite::new(&format!("chaos-{plant:?}")).unwrap();
    if let Some(summary) = run_or_skip(&site, &Schedule { seed: 1, rounds: vec![Vec::new()] }, Some(plant)) {
        assert!(summary.anomalies.iter().any(is_expected), "{summary}");
    }
}

#[test]
fn removed_records_are_found() {
    assert_found(Plant::LostRecords, |anomaly| matches!(anomaly, Anomaly::InLog(Fault::Lost(..))));
}

#[test]
fn aborted_reads_are_found() {
    assert_found(Plant::AbortedReads, |anomaly| matches!(anomaly, Anomaly::AbortedRead(_)));
}

#[test]
fn a_changed_offset_is_found() {
    assert_found(Plant::ChangedOffset, |anomaly| matches!(anomaly, Anomaly::WrongOffset(..)));
}

#[test]
fn a_changed_topic_config_is_found() {
    assert_found(Plant::ChangedConfig, |anomaly| matches!(anomaly, Anomaly::WrongTopic { .. }));
}

#[test]
fn a_damaged_replica_is_found() {
    assert_found(Plant::DamagedReplica, |anomaly| matches!(anomaly, Anomaly::ReplicasDiffer(..)));
}

#[test]
fn a_broker_that_does_not_recover_is_found() {
    assert_found(Plant::IsolatedBroker, |anomaly| matches!(anomaly, Anomaly::NotRecovered(_)));
}
