//! How fast topics are there on ZooKeeper: from the request until every partition answers.

use kedge_harness::{
    benchmark::{Figure, System},
    partitions::Topics,
};

use super::{Case, Measure, Subject};

pub(crate) const CASE: Case =
    Case { name: "topics", rounds: 3, systems: System::WITHOUT_APACHE_4, measure: Measure::Anew(measure) };

const TOPICS: usize = 10;
const PARTITIONS: usize = 100;

fn measure(subject: &Subject) -> Vec<Figure> {
    let (_zookeeper, node) = subject.start_one_on_zookeeper();
    let topics = Topics::new(TOPICS, subject.part_of(PARTITIONS) as i32);
    let seconds = topics.seconds_to_create(&node.bootstrap());
    vec![Figure::more("partitions created and usable per second, on ZooKeeper", topics.n_partitions() as f64 / seconds)]
}
