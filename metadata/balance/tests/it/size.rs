//! 300 brokers and 200,000 partitions. What is guarded is the work, in moves looked at, not the time of this machine:
//! `cargo test --release -p kedge-balance size:: -- --nocapture` shows that.

use kedge_balance::{Limits, Plan, plan};

use crate::common::{GB, Site};

/// What this thread has had of a processor, in milliseconds: other programs do not count.
fn processor_ms() -> u64 {
    let spent = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    spent.split(' ').next().and_then(|spent| spent.parse::<u64>().ok()).unwrap_or(0) / 1_000_000
}

fn planned(what: &str, site: &Site, limits: &Limits) -> Plan {
    let load = site.load();
    let begun = processor_ms();
    let planned = plan(&site.image, &load, limits);
    let (bytes, least) = (planned.bytes / GB, planned.least_bytes / GB);
    eprintln!(
        "{what}: {} moves, {bytes} GB of at least {least}, {} steps, {} ms",
        planned.moves.len(),
        planned.steps,
        processor_ms() - begun
    );
    planned
}

#[test]
fn a_plan_for_300_brokers_and_200_000_partitions_is_little_work() {
    let mut site = Site::new(1);
    (0..300).for_each(|id| site.join(id, Some(["a", "b", "c"][id as usize % 3])));
    (0..2_000).for_each(|_| _ = site.striped_topic(100, 3, |site| GB / 4 + site.below(GB)));
    let nothing = planned("nothing to do", &site, &Limits::default());
    assert!(nothing.moves.len() < 1_000 && nothing.steps < 1_000_000);

    let drained = planned("a broker leaves", &site, &Limits { leaving: [7].into(), ..Limits::default() });
    assert!(drained.steps < 1_000_000 && drained.bytes <= drained.least_bytes * 11 / 10);

    site.join(300, Some("a"));
    let joined = planned("a broker joins", &site, &Limits::default());
    assert!(joined.steps < 5_000_000 && joined.bytes <= joined.least_bytes * 11 / 10);

    // This plan takes most of the time.
    if std::env::var_os("KEDGE_LONG").is_none() {
        return;
    }
    let rack: Vec<i32> = (0..300).filter(|id| id % 3 == 0).collect();
    rack.iter().for_each(|id| site.set_alive(*id, false));
    let lost = planned("a rack is lost", &site, &Limits { lost: rack.into_iter().collect(), ..Limits::default() });
    assert!(lost.steps < 20_000_000 && lost.moves.len() >= 200_000);
}
