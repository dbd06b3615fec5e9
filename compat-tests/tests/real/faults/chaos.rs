//! Two minutes of `cargo xtask chaos`, which have every kind of fault and a whole migration.

use std::time::Duration;

use kedge_compat_tests::chaos::{schedule::Schedule, summary::Summary};
use kedge_real_parts::{TestSite, skipped};

/// `None` where the machine does not permit the run.
pub(crate) fn run_or_skip(
    site: &TestSite,
    schedule: &Schedule,
    plant: Option<kedge_harness::chaos::Plant>,
) -> Option<Summary> {
    println!("{schedule}");
    let result = kedge_harness::chaos::run(site, schedule, plant);
    let skip = |kedge_harness::chaos::NoLinkFaults(reason): &_| skipped("random faults in network namespaces", reason);
    result.inspect(|summary| println!("{summary}")).inspect_err(skip).ok()
}

#[test]
fn a_migration_under_random_faults_loses_nothing() {
    let site = TestSite::new("chaos").unwrap();
    if let Some(summary) = run_or_skip(&site, &Schedule::new(1, Duration::from_secs(120)), None) {
        assert!(summary.anomalies.is_empty(), "{summary}");
    }
}
