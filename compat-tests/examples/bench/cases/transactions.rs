//! How many transactions one producer commits in a second on three nodes, how long the slow ones take, and what they cost the nodes.

use kedge_harness::{
    SOON,
    benchmark::{Figure, System},
    combined_configs,
    load::client_source,
    node::Node,
    partitions::Topics,
    topics::wait_for_full_isr,
};
use kedge_real_parts::{ClassPath, JavaProgram, KafkaConfig, Properties};

use super::{Case, Measure, Subject, Turn};
use crate::nodes::cpu_seconds_of_each;

pub(crate) const CASE: Case =
    Case { name: "transactions", rounds: 3, systems: System::ALL, measure: Measure::Warm(begin) };
pub(crate) const CPU: Case =
    Case { name: "transaction-cpu", rounds: 3, systems: System::WITHOUT_APACHE_3, measure: Measure::Warm(begin_cpu) };

/// Of each size, in a turn.
const COUNT: usize = 200;
/// Records in a transaction of [`CPU`].
const CPU_SIZES: [usize; 2] = [10, 100];
/// Records in a transaction, and the words for its two figures.
const SIZES: [(&str, &str, &str); 3] = [
    ("1", "transactions of 1 record per second", "the same: p99, ms"),
    ("100", "transactions of 100 records per second", "the same: p99, ms"),
    ("1000", "transactions of 1,000 records per second", "the same: p99, ms"),
];

/// Each is broker and controller, with Kafka's defaults for transactions.
pub(super) fn three_nodes(subject: &Subject) -> Vec<KafkaConfig> {
    let properties = Properties::new()
        .with("min.insync.replicas", 2)
        .with("transaction.state.log.replication.factor", 3)
        .with("transaction.state.log.num.partitions", 50)
        .with("transaction.state.log.min.isr", 2);
    combined_configs(&subject.site, &properties)
}

/// The nodes, their topic, and the producer.
fn start(subject: &Subject) -> (Vec<Node>, String, JavaProgram) {
    let nodes = subject.start(three_nodes(subject));
    let topics = Topics::new(1, 3);
    topics.create(&nodes[0].bootstrap(), 3);
    wait_for_full_isr(&nodes[0].bootstrap(), &topics.names[0], SOON);
    let program = JavaProgram::compile(&subject.site, &client_source("Transactions.java")).unwrap();
    (nodes, topics.names[0].clone(), program)
}

fn begin_cpu(subject: Subject) -> Turn {
    let (mut nodes, topic, program) = start(&subject);
    subject.warmed(move |subject| {
        let count = subject.part_of(COUNT);
        let measure = |size: usize| {
            let args = [nodes[0].bootstrap(), topic.clone(), count.to_string(), size.to_string()];
            let work = || drop(program.run(ClassPath::Kafka4_4_0, args, 5 * SOON).unwrap().success().unwrap());
            let seconds: f64 = cpu_seconds_of_each(&mut nodes, work).iter().sum();
            // The producer begins with another quarter.
            Figure::less(
                format!("a transaction of {size} records, µs of CPU"),
                seconds * 1e6 / (count + count / 4) as f64,
            )
        };
        CPU_SIZES.map(measure).into()
    })
}

fn begin(subject: Subject) -> Turn {
    let (nodes, topic, program) = start(&subject);
    let turn = move || {
        let args = [nodes[0].bootstrap(), topic.clone(), subject.part_of(COUNT).to_string()];
        let args = args.into_iter().chain(SIZES.map(|(size, ..)| size.to_owned()));
        // An older client would keep Apache Kafka 4 from using its faster transaction protocol (KIP-890).
        let printed = program.run(ClassPath::Kafka4_4_0, args, 5 * SOON).unwrap().success().unwrap();
        let figures = printed.lines().zip(SIZES).flat_map(|(line, (_, rate, slow))| {
            let numbers: Vec<f64> = line.split(' ').filter_map(|word| word.parse().ok()).collect();
            [Figure::more(rate, numbers[0]), Figure::less(slow, numbers[1] / 1000.0)]
        });
        figures.collect::<Vec<_>>()
    };
    turn();
    Box::new(turn)
}
