//! How long a broker on a quorum takes to make many partitions, and how long it is away when it starts with them: until every
//! partition answers.

use std::time::Instant;

use kedge_compat_tests::benchmark::Figure;

use super::{Case, Measure, Subject};
use crate::{
    common::SOON,
    nodes::{Node, Topics},
    tools::produce,
};

pub(crate) const CASE: Case = Case { name: "restart", rounds: 2, measure: Measure::Anew(measure) };

const PARTITIONS: usize = 2_000;
/// Some batches for each partition.
const RECORDS: usize = 200_000;

fn measure(subject: &Subject) -> Vec<Figure> {
    let mut node = subject.system.start_one(&subject.site);
    let topics = Topics::new(1, subject.part_of(PARTITIONS) as i32);
    let created = topics.seconds_to_create(&node.bootstrap());
    produce(&subject.site, &node.bootstrap(), &topics.names[0], subject.part_of(RECORDS), 16 << 10, &[]);
    node.process().terminate_and_wait(SOON).unwrap();
    let stopped = seconds_until_usable(&mut node, &topics);
    node.process().kill_hard();
    let killed = seconds_until_usable(&mut node, &topics);
    vec![
        Figure::more("partitions created and usable per second, on a quorum", topics.n_partitions() as f64 / created),
        Figure::less("start with 2,000 partitions after a clean stop, s", stopped),
        Figure::less("the same after kill -9, s", killed),
    ]
}

fn seconds_until_usable(node: &mut Node, topics: &Topics) -> f64 {
    let began = Instant::now();
    node.start_again();
    topics.wait_until_usable(&node.bootstrap());
    began.elapsed().as_secs_f64()
}
