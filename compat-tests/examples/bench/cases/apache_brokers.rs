//! The same Apache Kafka brokers in migration mode, migrated under load by a Kedge controller or by Apache Kafka's own: how long the copy
//! takes, and the worst that it does to a producer.

use std::time::Instant;

use kedge_harness::{
    benchmark::{Figure, System, grouped},
    load::{Library, Load},
    migration::apache_brokers::{ApacheMigration, Start},
    node_calls,
    partitions::{Producer, TIMEOUT, Topics, poll},
    recorder::now_ms,
};
use kedge_real_parts::{KafkaConfig, KafkaNode, Properties};

use super::{Case, Measure, Subject};
use crate::nodes::wait_for_controller;

pub(crate) const CASE: Case =
    Case { name: "apache-brokers", rounds: 1, systems: System::WITHOUT_APACHE_4, measure: Measure::Anew(measure) };

const BROKERS: usize = 3;
/// They have one replica each: three Java brokers on one machine need minutes to create more logs.
const PARTITIONS: usize = 10_000;
const RECORDS_PER_SECOND: u32 = 200;
/// Creating the logs leaves the brokers' JIT compilers busy. After 4,000 records, they could still use most of a two-core machine.
const WARM_UP: usize = 16_000;
/// After the copy: long enough for the brokers to handle the controller's first requests.
const STEADY_RECORDS: usize = 2_000;

/// When a migration began.
struct Beginning {
    at: Instant,
    at_ms: u64,
}

impl Beginning {
    fn now() -> Beginning {
        Beginning { at: Instant::now(), at_ms: now_ms() }
    }
}

fn measure(subject: &Subject) -> Vec<Figure> {
    // Kafka's own values, where the clusters of tests have others.
    let defaults = Properties::new()
        .with("leader.imbalance.check.interval.seconds", 300)
        .with("leader.imbalance.per.broker.percentage", 10);
    let builder = ApacheMigration::builder(&subject.site, 1, BROKERS).properties(&defaults);
    let mut cluster = ApacheMigration::start(builder.each_broker(KafkaConfig::as_shipped), Start::MigrationMode);
    if matches!(subject.system, System::Apache3 | System::Apache4) {
        cluster.operator.cluster.controllers[0].lose_disks();
    }
    let controller = wait_for_controller(&cluster.config(1).bootstrap(), BROKERS);
    let (topics, loaded) = (Topics::with_partitions(subject.part_of(PARTITIONS)), Topics::named("load", 1, 6));
    loaded.create(&controller, 3);
    topics.create(&controller, 1);
    topics.wait_until_usable(&controller);
    topics.write_to_each(&controller, &mut Producer::new(&controller));
    let mut load = Load::new(&subject.site, &cluster.bootstrap(), &loaded.names);
    load.add_producer(Library::Java, RECORDS_PER_SECOND);
    load.wait_for_more(WARM_UP, TIMEOUT);

    let (beginning, _controller) = match subject.system {
        System::Kedge | System::Baseline | System::Loop => (migrate_with_kedge(&cluster), None),
        System::Apache3 | System::Apache4 => {
            let (beginning, controller) = migrate_with_apache_kafka(&cluster);
            (beginning, Some(controller))
        }
    };
    let seconds = beginning.at.elapsed().as_secs_f64();
    load.wait_for_more(STEADY_RECORDS, TIMEOUT);
    let slowest_ms = load.slowest_ms_since(beginning.at_ms);
    load.stop_producers(TIMEOUT);
    let words = grouped(topics.n_partitions());
    vec![
        Figure::less(format!("{words} partitions on three Apache Kafka brokers, copied to the quorum, s"), seconds),
        Figure::less("maximum produce latency with acks=all meanwhile, ms", slowest_ms as f64),
    ]
}

/// From the command to dual-write mode, with the checks before the copy.
fn migrate_with_kedge(cluster: &ApacheMigration) -> Beginning {
    let address = [cluster.operator.controllers.clone()];
    let beginning = Beginning::now();
    node_calls::order(&address[0], &cluster.operator.cluster_id, "start").unwrap();
    poll("dual-write mode", || {
        let (_, status) = node_calls::active_status(&address)?;
        if status["state"] == "dual" && !status["mirror_lag"].is_null() { Ok(()) } else { Err(status.to_string()) }
    });
    beginning
}

/// From the moment when all brokers are ready to dual-write mode. This controller begins by itself, so it is started last.
fn migrate_with_apache_kafka(cluster: &ApacheMigration) -> (Beginning, KafkaNode) {
    let config = cluster.operator.cluster.controllers[0].config.clone().as_shipped();
    let mut controller = config.format_storage(&cluster.operator.cluster_id).unwrap().start().unwrap();
    controller.process().wait_for_log_line(&["to BECOME_CONTROLLER state"], TIMEOUT).unwrap();
    let beginning = Beginning::now();
    controller.process().wait_for_log_line(&["to DUAL_WRITE state"], TIMEOUT).unwrap();
    (beginning, controller)
}
