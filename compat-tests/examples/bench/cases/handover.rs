//! How long metadata changes pause when the quorum goes to Apache Kafka 4, and when Kedge takes it back.

use kedge_harness::{
    benchmark::{Figure, System, grouped},
    cluster::{Cluster, Mode, Shape},
    handover::Handover,
    partitions::Topics,
};
use kedge_real_parts::{ClassPath, Properties, TEST_CLUSTER_ID};

use super::{Case, Measure, Subject};

pub(crate) const CASE: Case =
    Case { name: "handover", rounds: 1, systems: System::ONLY_KEDGE, measure: Measure::Anew(measure) };

const SHAPE: Shape = Shape { n_zookeeper_servers: 0, n_controllers: 3, n_brokers: 3 };
const PARTITIONS: usize = 1_000;

fn measure(subject: &Subject) -> Vec<Figure> {
    let default_sessions = Properties::new().with("broker.session.timeout.ms", 9_000);
    let cluster = Cluster::start(&subject.site, Mode::KRaft, SHAPE, &default_sessions);
    let topics = Topics::with_partitions(subject.part_of(PARTITIONS));
    topics.create(&cluster.brokers[0].bootstrap(), SHAPE.n_brokers as i16);
    topics.wait_until_usable(&cluster.brokers[0].bootstrap());

    let mut handover = Handover::of_cluster(cluster, TEST_CLUSTER_ID, ClassPath::Kafka4_4_0);
    let (_, there) = handover.hand_quorum_over();
    let back = handover.change_leader("take");
    for watched in [&there, &back] {
        assert!(watched.fenced_brokers.is_empty(), "brokers {:?} were fenced", watched.fenced_brokers);
        watched.assert_nothing_is_lost(&handover.bootstrap());
    }
    let words = grouped(topics.n_partitions());
    vec![
        Figure::less(
            format!("{words} partitions: metadata changes paused by `handover start`, s"),
            there.longest_gap.as_secs_f64(),
        ),
        Figure::less("the same for `handover take`, s", back.longest_gap.as_secs_f64()),
    ]
}
