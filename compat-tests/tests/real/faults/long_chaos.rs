//! The runs of the fixed set that CI has no time for. The other tests show that a run fails if its cluster is damaged, and names the damage.

use kedge_harness::{
    chaos::{Plant, checks::Anomaly, schedule::Schedule, set},
    oracle::Fault,
};
use kedge_real_parts::TestSite;

use super::chaos::{assert_schedule_passes, run_or_skip};

/// One test for each run, so that they can run in parallel. Each module is a group of `scripts/test.sh --long`.
macro_rules! runs {
    ($($part:ident: $($name:ident)+;)+) => {
        $(mod $part {
            $(#[test]
            fn $name() {
                super::super::chaos::assert_passes(stringify!($name)["run_".len()..].parse().unwrap());
            })+
        })+

        #[test]
        fn every_run_of_the_set_is_a_test() {
            const IN_SHORT_RUN: usize = 2;
            assert_eq!([$($(stringify!($name)),+),+].len() + IN_SHORT_RUN, set::size());
        }
    };
}

runs! {
    kedge: run_02 run_03 run_04 run_05 run_06 run_07 run_08 run_09 run_37 run_39;
    combined: run_10 run_11 run_12 run_13 run_14 run_15 run_17 run_18 run_19 run_20 run_21 run_22 run_23 run_38;
    apache_brokers: run_24 run_25 run_26 run_27 run_28 run_29 run_30;
    offline: run_31 run_32 run_33 run_34 run_35 run_36;
}

/// The module's name makes it a part of the group of runs with Apache Kafka brokers.
mod round_trip {
    mod apache_brokers {
        use super::super::*;

        #[test]
        fn run_01() {
            assert_schedule_passes("chaos-round-trip", &Schedule::round_trip(1));
        }
    }
}

/// Two scenarios of the set, with rounds in which a broker loses records.
mod data_loss {
    use std::time::Duration;

    use super::*;

    fn assert_passes(number: u64) {
        let scenario = set::run(number).unwrap().scenario;
        let schedule = Schedule::with_data_loss(scenario, number, Duration::from_secs(180)).unwrap();
        assert_schedule_passes(&format!("chaos-data-loss-{number}"), &schedule);
    }

    mod kedge {
        #[test]
        fn run_03() {
            super::assert_passes(3);
        }
    }

    mod combined {
        #[test]
        fn run_13() {
            super::assert_passes(13);
        }
    }
}

/// Runs no task, so that the planted damage is the only cause of anomalies.
fn assert_found(plant: Plant, is_expected: impl Fn(&Anomaly) -> bool) {
    let site = TestSite::new(&format!("chaos-{plant:?}")).unwrap();
    let schedule = Schedule { tasks: Vec::new(), ..set::run(1).unwrap() };
    if let Some(summary) = run_or_skip(&site, &schedule, Some(plant)) {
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
    assert_found(Plant::ChangedConfig, |anomaly| matches!(anomaly, Anomaly::WrongMetadata { .. }));
}

#[test]
fn a_damaged_replica_is_found() {
    assert_found(Plant::DamagedReplica, |anomaly| matches!(anomaly, Anomaly::ReplicasDiffer(..)));
}

#[test]
fn a_broker_that_does_not_recover_is_found() {
    assert_found(Plant::IsolatedBroker, |anomaly| matches!(anomaly, Anomaly::NotRecovered(_)));
}
