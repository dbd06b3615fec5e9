//! Three nodes with more partitions than Apache Kafka has descriptors for.

use kedge_harness::{
    benchmark::{Figure, System, grouped},
    combined_configs,
    node::Node,
    partitions::{Producer, Topics, seconds},
};
use kedge_real_parts::Properties;

use super::{Case, Measure, Subject};
use crate::nodes::idle_percents;

pub(crate) const CASE: Case =
    Case { name: "large", rounds: 1, systems: System::ONLY_KEDGE, measure: Measure::Anew(measure) };

const PARTITIONS: usize = 100_000;

fn measure(subject: &Subject) -> Vec<Figure> {
    let mut nodes = subject.start(combined_configs(&subject.site, &Properties::new()));
    let bootstrap = nodes[0].bootstrap();
    let topics = Topics::with_partitions(subject.part_of(PARTITIONS));
    let created = topics.seconds_to_create(&bootstrap);
    topics.write_to_each(&bootstrap, &mut Producer::new(&bootstrap));
    let idle = idle_percents(&mut nodes).into_iter().fold(0.0, f64::max);
    let before = largest_megabytes(&mut nodes);
    for node in &mut nodes {
        node.process().kill_hard();
    }
    let started = seconds(|| {
        for node in &mut nodes {
            node.respawn();
        }
        topics.wait_until_usable(&bootstrap);
    });
    let words = grouped(topics.n_partitions());
    vec![
        Figure::less(format!("{words} partitions on three nodes: created and usable, s"), created),
        Figure::less("start after kill -9 of all three, s", started),
        Figure::less("resident memory of the largest node, MB", before.max(largest_megabytes(&mut nodes))),
        Figure::less("CPU of the busiest node when idle, % of a core", idle),
    ]
}

fn largest_megabytes(nodes: &mut [Node]) -> f64 {
    nodes.iter_mut().map(|node| node.process().resident_bytes().unwrap() as f64 / 1e6).fold(0.0, f64::max)
}
