//! How long `kedge status` takes on a cluster with many partitions.

use kedge_harness::{
    benchmark::{Figure, System, grouped},
    combined_configs,
    partitions::{Topics, seconds},
    status::StatusCommand,
};
use kedge_real_parts::Properties;

use super::{Case, Measure, Subject};

pub(crate) const CASE: Case =
    Case { name: "status", rounds: 1, systems: System::ONLY_KEDGE, measure: Measure::Anew(measure) };

const PARTITIONS: usize = 100_000;
const REPEATS: usize = 5;

fn measure(subject: &Subject) -> Vec<Figure> {
    let mut nodes = subject.start(combined_configs(&subject.site, &Properties::new()));
    let topics = Topics::with_partitions(subject.part_of(PARTITIONS));
    topics.seconds_to_create(&nodes[0].bootstrap());
    let command = StatusCommand::of_brokers(&subject.site, &nodes[0].bootstrap());
    let slowest = |health: &str| {
        let check = || {
            let status = command.json();
            assert!(status["health"] == health && status["partitions"]["total"] == topics.n_partitions(), "{status}");
        };
        (0..REPEATS).map(|_| seconds(check)).fold(0.0, f64::max)
    };
    let leader = command.wait_until_healthy()["quorum"]["leader"].clone();
    let healthy = slowest("healthy");
    // A follower, so that there is no election.
    nodes[if leader == 2 { 2 } else { 1 }].process().kill_hard();
    let with_dead_node = slowest("critical");
    vec![
        Figure::less(format!("kedge status with {} partitions, s", grouped(topics.n_partitions())), healthy),
        Figure::less("the same just after a node has died, s", with_dead_node),
    ]
}
