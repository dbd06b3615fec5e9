//! How long replicated partitions reject records after all their brokers have crashed.

use kedge_harness::{
    benchmark::{Figure, System, grouped},
    node::Node,
    partitions::{Producer, Topics, seconds},
    topics::all_in_sync,
};
use rustix::process::Signal;

use super::{Case, Measure, Subject, Turn};
use crate::{
    nodes::signal,
    trio::{Store, Trio},
};

pub(crate) const KRAFT: Case = Case {
    name: "recovery",
    rounds: 3,
    systems: System::ONLY_KEDGE,
    measure: Measure::Warm(|subject| begin(&subject, Store::Quorum)),
};
pub(crate) const ZOOKEEPER: Case =
    Case { name: "recovery-zookeeper", measure: Measure::Warm(|subject| begin(&subject, Store::ZooKeeper)), ..KRAFT };

const PARTITIONS: usize = 10_000;

fn begin(subject: &Subject, store: Store) -> Turn {
    let mut trio = Trio::start_with(subject, store, |config| config.with("min.insync.replicas", 2));
    let controller_id = trio.controller_id();
    let bootstrap = trio.node(controller_id).bootstrap();
    let topics = Topics::with_partitions(subject.part_of(PARTITIONS));
    topics.create(&bootstrap, 3);
    let mut producer = Producer::new(&bootstrap);
    topics.write_to_each(&bootstrap, &mut producer);
    all_in_sync(&bootstrap);
    Box::new(move || {
        let healthy = seconds(|| topics.write_to_each(&bootstrap, &mut producer));
        kill_together(trio.nodes());
        let recovered = seconds(|| {
            trio.nodes().iter_mut().for_each(Node::respawn);
            topics.write_to_each(&bootstrap, &mut producer);
        });
        // Otherwise the third replicas would catch up while the next system is measured.
        all_in_sync(&bootstrap);
        let count = grouped(topics.n_partitions());
        vec![
            Figure::less(
                format!("{store}: start after kill -9 of all brokers, until {count} partitions accept acks=all, s"),
                recovered,
            ),
            Figure::less("the same writes without a crash, s", healthy),
        ]
    })
}

/// Signals all nodes before it waits for any, so that none has the time to take over from another.
fn kill_together(nodes: &mut [Node]) {
    for node in nodes.iter_mut() {
        signal(node, Signal::KILL);
    }
    for node in nodes {
        node.process().kill_hard();
    }
}
