//! What idle partitions cost a cluster that writes to a few others: CPU, and latency during a migration and a rollback.

use std::time::Duration;

use kedge_harness::{
    benchmark::{Figure, System, grouped},
    load::{Library, Load},
    migration::{MigrationCluster, Transition},
    partitions::{Producer, TIMEOUT, Topics},
    recorder::now_ms,
};

use super::{
    Case, Measure, Subject,
    large_migration::{RECORDS_PER_SECOND, prepare, wait_for_end_of},
};
use crate::nodes::wait_for_controller;

pub(crate) const CASE: Case =
    Case { name: "quiet", rounds: 3, systems: System::ONLY_KEDGE, measure: Measure::Anew(measure) };

/// The cluster grows to each of these sizes in turn.
const PARTITIONS: [usize; 2] = [10_000, 100_000];
const BUSY_PARTITIONS: usize = 300;
const WARM_UP_RECORDS: usize = 2_000;
/// The interval of the brokers' slowest frequent work, the checkpoint of the recovery points.
const CPU_WINDOW: Duration = Duration::from_secs(60);
/// The time before a command in which the usual maximum latency is taken.
const LATENCY_WINDOW: Duration = Duration::from_secs(20);
/// Records after each switch that still count as part of it.
const FOLLOWING_RECORDS: usize = 2_000;

fn measure(subject: &Subject) -> Vec<Figure> {
    let (moving, controller) = prepare(&subject.site);
    let busy = Topics::named("load", 1, BUSY_PARTITIONS as i32);
    busy.create(&controller, 3);
    let mut load = Load::new(&subject.site, &moving.cluster.bootstrap(), &busy.names);
    load.add_producer(Library::Java, RECORDS_PER_SECOND);
    load.wait_for_more(WARM_UP_RECORDS, TIMEOUT);
    let few_percent = cpu_percent(&moving);
    let mut figures =
        vec![Figure::less(format!("CPU of three brokers with {BUSY_PARTITIONS} partitions, % of a core"), few_percent)];

    let mut partitions = BUSY_PARTITIONS;
    for wanted in PARTITIONS {
        partitions += add_idle(&moving, &format!("idle{wanted}"), subject.part_of(wanted).saturating_sub(partitions));
        load.wait_for_more(WARM_UP_RECORDS, TIMEOUT);
        let count = grouped(partitions);
        let multiple = cpu_percent(&moving) / few_percent;
        figures.push(Figure::less(format!("CPU with {count} partitions, as a multiple of that"), multiple));
        figures.extend(switch(&moving, &mut load, Transition::Migrate, &format!("{count} partitions migrate")));
        std::thread::sleep(LATENCY_WINDOW);
        figures.extend(switch(&moving, &mut load, Transition::Rollback, &format!("{count} partitions roll back")));
    }
    load.stop_producers(TIMEOUT);
    figures
}

/// Creates at least that many partitions, and returns how many.
fn add_idle(moving: &MigrationCluster, prefix: &str, partitions: usize) -> usize {
    let controller = wait_for_controller(&moving.cluster.brokers[0].bootstrap(), moving.cluster.brokers.len());
    let idle = Topics::named(prefix, partitions.div_ceil(100), 100);
    idle.create(&controller, 3);
    idle.wait_until_usable(&controller);
    // Followers that have a record of each partition are done with making it.
    idle.write_to_each(&controller, &mut Producer::new(&controller));
    wait_for_end_of(moving, Transition::Rollback);
    idle.n_partitions()
}

/// The brokers' CPU in percent of a core.
fn cpu_percent(moving: &MigrationCluster) -> f64 {
    let cpu_time = || moving.cluster.brokers.iter().map(|it| it.process.cpu_time().unwrap()).sum::<Duration>();
    let before = cpu_time();
    std::thread::sleep(CPU_WINDOW);
    100.0 * (cpu_time() - before).div_duration_f64(CPU_WINDOW)
}

/// Migrates or rolls back. Nothing else may have happened during the last [`LATENCY_WINDOW`].
fn switch(moving: &MigrationCluster, load: &mut Load, transition: Transition, words: &str) -> [Figure; 2] {
    let since_ms = now_ms();
    let usual_ms = load.slowest_ms_since(since_ms - LATENCY_WINDOW.as_millis() as u64).max(1) as f64;
    moving.order(transition.verb());
    wait_for_end_of(moving, transition);
    load.wait_for_more(FOLLOWING_RECORDS, TIMEOUT);
    let slowest_ms = load.slowest_ms_since(since_ms) as f64;
    [
        Figure::less(format!("maximum produce latency while {words}, ms"), slowest_ms),
        Figure::less("the same, as a multiple of the maximum in the 20 s before", slowest_ms / usual_ms),
    ]
}
