//! What idle partitions cost a cluster that writes to a few others: CPU, and latency during a migration and a rollback.

use std::time::Duration;

use kedge_compat_tests::benchmark::{Figure, grouped};

use super::{
    Case, Measure, Subject,
    large_move::{BACK, RECORDS_PER_SECOND, THERE, prepare, wait_for_end_of},
};
use crate::{
    common::{
        load::{Library, Load},
        migration::Move,
    },
    partitions::{Producer, TIMEOUT, Topics, now_ms},
};

pub(crate) const CASE: Case = Case { name: "quiet", rounds: 3, measure: Measure::Alone(measure) };

const PARTITIONS: usize = 100_000;
const BUSY_PARTITIONS: usize = 300;
const WARM_UP_RECORDS: usize = 2_000;
/// Longer than the interval of the brokers' ISR check, so that it includes all frequent periodic work.
const STEADY: Duration = Duration::from_secs(20);
/// Records after each switch that still count as part of it.
const FOLLOWING_RECORDS: usize = 2_000;

fn measure(subject: &Subject) -> Vec<Figure> {
    let (moving, controller) = prepare(&subject.site);
    let busy = Topics::named("load", 1, BUSY_PARTITIONS as i32);
    busy.create(&controller, 3);
    let mut load = Load::new(&subject.site, &moving.cluster.bootstrap(), &busy.names);
    load.add_producer(Library::Java, RECORDS_PER_SECOND);
    load.wait_for_more(WARM_UP_RECORDS, TIMEOUT);
    let (few_percent, _) = steady(&moving, &mut load);

    let idle = Topics::with_partitions(subject.part_of(PARTITIONS).saturating_sub(BUSY_PARTITIONS));
    idle.create(&controller, 3);
    idle.wait_until_usable(&controller);
    // Followers that have a record of each partition are done with making it.
    idle.write_to_each(&controller, &mut Producer::new(&controller));
    wait_for_end_of(&moving, BACK);
    load.wait_for_more(WARM_UP_RECORDS, TIMEOUT);
    let (many_percent, mut usual_ms) = steady(&moving, &mut load);

    let count = grouped(idle.n_partitions() + BUSY_PARTITIONS);
    let mut figures = vec![
        Figure::less(format!("CPU of three brokers with {BUSY_PARTITIONS} partitions, % of a core"), few_percent),
        Figure::less(format!("the same with {count}, as a multiple"), many_percent / few_percent),
    ];
    for (way, name) in [(THERE, "migrate"), (BACK, "roll back")] {
        if way == BACK {
            usual_ms = steady(&moving, &mut load).1;
        }
        let since_ms = now_ms();
        moving.order(way.0);
        wait_for_end_of(&moving, way);
        load.wait_for_more(FOLLOWING_RECORDS, TIMEOUT);
        let slowest_ms = load.slowest_ms_since(since_ms) as f64;
        figures.extend([
            Figure::less(format!("maximum produce latency while {count} partitions {name}, ms"), slowest_ms),
            Figure::less("the same, as a multiple of the maximum in the 20 s before", slowest_ms / usual_ms.max(1.0)),
        ]);
    }
    load.stop_producers(TIMEOUT);
    figures
}

/// The brokers' CPU in percent of a core, and the maximum produce latency in milliseconds.
fn steady(moving: &Move, load: &mut Load) -> (f64, f64) {
    let cpu_time = || moving.cluster.brokers.iter().map(|it| it.process.cpu_time().unwrap()).sum::<Duration>();
    let since_ms = now_ms();
    let before = cpu_time();
    std::thread::sleep(STEADY);
    let percent = 100.0 * (cpu_time() - before).div_duration_f64(STEADY);
    (percent, load.slowest_ms_since(since_ms) as f64)
}
