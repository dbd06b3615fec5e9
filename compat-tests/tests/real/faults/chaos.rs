//! Two runs of the fixed set of `cargo xtask chaos`. `long_chaos.rs` has the others.

use kedge_harness::{
    chaos::{Plant, schedule::Schedule, set, summary::Summary},
    network::NoNamespaces,
};
use kedge_real_parts::{TestSite, skipped};

/// `None` where the machine does not permit the run.
pub(crate) fn run_or_skip(site: &TestSite, schedule: &Schedule, plant: Option<Plant>) -> Option<Summary> {
    println!("{schedule}");
    let result = kedge_harness::chaos::run(site, schedule, plant);
    let skip = |NoNamespaces(reason): &_| skipped("random faults in network namespaces", reason);
    result.inspect(|summary| println!("{summary}")).inspect_err(skip).ok()
}

pub(crate) fn assert_passes(number: u64) {
    assert_schedule_passes(&format!("chaos-{number}"), &set::run(number).unwrap());
}

pub(crate) fn assert_schedule_passes(name: &str, schedule: &Schedule) {
    let site = TestSite::new(name).unwrap();
    if let Some(summary) = run_or_skip(&site, schedule, None) {
        assert!(summary.anomalies.is_empty(), "{summary}");
    }
}

mod kedge {
    #[test]
    fn run_01() {
        super::assert_passes(1);
    }
}

mod combined {
    #[test]
    fn run_16() {
        super::assert_passes(16);
    }
}
