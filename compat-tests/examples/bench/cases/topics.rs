//! How fast topics are there on ZooKeeper: from the request until every partition answers.

use kedge_compat_tests::benchmark::Figure;
use kedge_real_parts::{KafkaConfig, ZooKeeperEnsemble, ZooKeeperVersion};

use super::{Case, Measure, Subject};
use crate::partitions::Topics;

pub(crate) const CASE: Case = Case { name: "topics", rounds: 3, measure: Measure::Anew(measure) };

const TOPICS: usize = 10;
const PARTITIONS: usize = 100;

fn measure(subject: &Subject) -> Vec<Figure> {
    let zookeeper = ZooKeeperEnsemble::start(&subject.site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let config = KafkaConfig::zookeeper_broker(&subject.site, 1, &zookeeper.connect_string("/bench")).unwrap();
    let nodes = subject.system.start(&subject.site, vec![config]);
    let topics = Topics::new(TOPICS, subject.part_of(PARTITIONS) as i32);
    let seconds = topics.seconds_to_create(&nodes[0].bootstrap());
    vec![Figure::more("partitions created and usable per second, on ZooKeeper", topics.n_partitions() as f64 / seconds)]
}
