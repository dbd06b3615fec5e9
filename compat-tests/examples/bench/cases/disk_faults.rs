//! What becomes of acknowledged records, and of new ones, on damaged, full and hung disks.

use kedge_harness::{
    benchmark::{Figure, System},
    chaos::{
        comparisons::{self, Tally},
        fixed::FixedSchedule,
    },
};

use super::{Case, Measure, Subject};

pub(crate) const DAMAGED_LEADER: Case = case("damaged-leader", damaged_leader);
pub(crate) const DAMAGED_LAST_REPLICA: Case = case("damaged-last-replica", damaged_last_replica);
pub(crate) const DAMAGED_REPLICAS: Case = case("damaged-replicas", damaged_replicas);
pub(crate) const FULL_DISKS: Case = case("full-disks", full_disks);
pub(crate) const HUNG_DISK: Case = case("hung-disk", hung_disk);

const fn case(name: &'static str, measure: fn(&Subject) -> Vec<Figure>) -> Case {
    Case { name, rounds: 1, systems: System::ALL, measure: Measure::Anew(measure) }
}

fn cluster(subject: &Subject) -> FixedSchedule {
    comparisons::cluster(&subject.site, subject.program()).without_workload()
}

fn intact(when: &str, tally: Tally) -> Figure {
    let percent = 100.0 * tally.intact as f64 / tally.total() as f64;
    Figure::more(format!("{when}: acknowledged records that are served intact, %"), percent)
}

fn damaged_leader(subject: &Subject) -> Vec<Figure> {
    let (at_first, in_the_end) = comparisons::damaged_running_leader(cluster(subject));
    vec![intact("a bit flips on the running leader", at_first), intact("after a scrub, if there is one", in_the_end)]
}

fn damaged_last_replica(subject: &Subject) -> Vec<Figure> {
    let tally = comparisons::damaged_last_in_sync_replica(cluster(subject));
    vec![intact("the last in-sync replica is killed, and has a flipped bit", tally)]
}

fn damaged_replicas(subject: &Subject) -> Vec<Figure> {
    let tally = comparisons::every_replica_damaged(cluster(subject));
    vec![intact("all brokers are killed, and each has a flipped bit", tally)]
}

fn full_disks(subject: &Subject) -> Vec<Figure> {
    let Some(observed) = comparisons::full_disks(cluster(subject)) else { return Vec::new() };
    let mut figures = vec![
        Figure::more("brokers that still run when the three disks are full", observed.running_brokers as f64),
        intact("while they are full", observed.while_full),
        intact("after space is freed", observed.in_the_end),
    ];
    let resumed = "time until writes resume without a restart, s";
    figures.extend(observed.resumed_after.map(|time| Figure::less(resumed, time.as_secs_f64())));
    figures
}

fn hung_disk(subject: &Subject) -> Vec<Figure> {
    let Some(mut partitions) = comparisons::hung_log_directory(cluster(subject)) else {
        return Vec::new();
    };
    partitions.sort_by_key(|partition| (!partition.is_led, !partition.is_hung));
    let figures = partitions.into_iter().flat_map(|partition| {
        let role = if partition.is_led { "leader" } else { "follower" };
        let directory = if partition.is_hung { "hung" } else { "healthy" };
        let place = format!("a {role} in the {directory} directory");
        [
            Figure::less(format!("{place}: longest pause of writes, s"), partition.longest_pause.as_secs_f64()),
            intact(&place, partition.in_the_end),
        ]
    });
    figures.collect()
}
