//! One node on its own quorum with many partitions: what it takes to make them, to write to each and to keep them, and how long it
//! is away when it stops and starts.

use kedge_harness::{
    benchmark::{Figure, System, grouped},
    node::Node,
    partitions::{Producer, Topics, seconds},
};

use super::{Case, Measure, Subject};
use crate::nodes::idle_percents;

pub(crate) const CASE: Case =
    Case { name: "restart", rounds: 3, systems: System::ALL, measure: Measure::Anew(measure) };

const PARTITIONS: usize = 10_000;

fn measure(subject: &Subject) -> Vec<Figure> {
    let mut node = subject.start_one();
    let bootstrap = node.bootstrap();
    let topics = Topics::with_partitions(subject.part_of(PARTITIONS));
    let start = |node: &mut Node| {
        seconds(|| {
            node.respawn();
            topics.wait_until_usable(&bootstrap);
        })
    };
    let created = topics.seconds_to_create(&bootstrap);
    let mut producer = Producer::new(&bootstrap);
    let written = seconds(|| topics.write_to_each(&bootstrap, &mut producer));
    let idle = idle_percents(std::slice::from_mut(&mut node))[0];
    let stopped = seconds(|| crate::nodes::terminate(&mut node));
    let after_stop = start(&mut node);
    topics.write_to_each(&bootstrap, &mut producer);
    node.process().kill_hard();
    let after_kill = start(&mut node);
    let (count, words) = (topics.n_partitions() as f64, grouped(topics.n_partitions()));
    vec![
        Figure::more(format!("{words} partitions on one node: created and usable per second"), count / created),
        Figure::less("first record written to each, ms per partition", written * 1000.0 / count),
        Figure::less("CPU when idle, % of a core", idle),
        Figure::less("clean shutdown, s", stopped),
        Figure::less("start after a clean shutdown, s", after_stop),
        Figure::less("start after kill -9, s", after_kill),
    ]
}
