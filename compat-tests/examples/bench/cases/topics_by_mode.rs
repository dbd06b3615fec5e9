//! How fast a cluster creates replicated topics in each mode.

use kedge_harness::{
    benchmark::{Figure, System},
    cluster::{Cluster, Mode, Shape},
    many_topics::create_topics,
    partitions::seconds,
};
use kedge_real_parts::Properties;

use super::{Case, Measure, Subject};

pub(crate) const CASE: Case =
    Case { name: "topics-by-mode", rounds: 3, systems: System::ONLY_KEDGE, measure: Measure::Anew(measure) };

const SHAPE: Shape = Shape { n_zookeeper_servers: 3, n_controllers: 3, n_brokers: 3 };
const TOPICS: usize = 200;
const PARTITIONS: usize = 5;

fn measure(subject: &Subject) -> Vec<Figure> {
    let n_topics = subject.part_of(TOPICS);
    let figure = |(mode, words): (Mode, &str)| {
        let cluster = Cluster::start(&subject.site, mode, SHAPE, &Properties::new());
        let bootstrap = cluster.bootstrap();
        let create = || drop(create_topics(&subject.site, &bootstrap, "made", n_topics, PARTITIONS, SHAPE.n_brokers));
        Figure::more(format!("topics created per second, {words}"), n_topics as f64 / seconds(create))
    };
    [(Mode::ZooKeeper, "on ZooKeeper"), (Mode::KRaft, "in KRaft mode"), (Mode::Dual, "in `dual`")].map(figure).into()
}
