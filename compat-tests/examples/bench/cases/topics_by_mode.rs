//! How fast a cluster creates replicated topics in each mode.

use kedge_harness::{
    benchmark::{Figure, System},
    cluster::{Cluster, Mode, Shape},
    many_topics::create_topics,
    partitions::seconds,
};
use kedge_real_parts::Properties;

use super::{Case, Measure, Subject};

pub(crate) const ZOOKEEPER: Case =
    case("topics-zookeeper", |subject| measure(subject, Mode::ZooKeeper, "on ZooKeeper"));
pub(crate) const KRAFT: Case = case("topics-kraft", |subject| measure(subject, Mode::KRaft, "in KRaft mode"));
pub(crate) const DUAL: Case = case("topics-dual", |subject| measure(subject, Mode::Dual, "in `dual`"));

const SHAPE: Shape = Shape { n_zookeeper_servers: 3, n_controllers: 3, n_brokers: 3 };
const TOPICS: usize = 200;
const PARTITIONS: usize = 5;

const fn case(name: &'static str, measure: fn(&Subject) -> Vec<Figure>) -> Case {
    Case { name, rounds: 3, systems: System::ONLY_KEDGE, measure: Measure::Anew(measure) }
}

fn measure(subject: &Subject, mode: Mode, words: &str) -> Vec<Figure> {
    let cluster = Cluster::start(&subject.site, mode, SHAPE, &Properties::new());
    let (bootstrap, n_topics) = (cluster.bootstrap(), subject.part_of(TOPICS));
    let create = || drop(create_topics(&subject.site, &bootstrap, "made", n_topics, PARTITIONS, SHAPE.n_brokers));
    vec![Figure::more(format!("replicated topics created per second, {words}"), n_topics as f64 / seconds(create))]
}
