//! The move of three brokers from ZooKeeper to a quorum, under load: how long it takes, and the worst that it does to a producer.
//! Apache's brokers are restarted twice each, as its manual says; the next one when the one before is in sync again.

use std::time::{Duration, Instant, SystemTime};

use kedge_compat_tests::benchmark::{Figure, System, grouped};
use kedge_harness::{
    SOON,
    cluster::{CHROOT, FIRST_CONTROLLER_ID, Shape, broker_properties, cluster_id, with_all},
    load::{Library, Load},
    migration::MigrationCluster,
    partitions::Topics,
    topics::wait_for_full_isr,
};
use kedge_real_parts::{KafkaConfig, KafkaNode, Properties, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

use super::{Case, Measure, Subject};
use crate::nodes::wait_for_controller;

pub(crate) const CASE: Case =
    Case { name: "move", rounds: 1, systems: System::WITHOUT_APACHE_4, measure: Measure::Anew(measure) };

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 3 };
const TOPICS: usize = 30;
const PARTITIONS: usize = 10;
const RECORDS_PER_SECOND: u32 = 200;
/// Before the move and after it.
const STEADY_RECORDS: usize = 500;

fn measure(subject: &Subject) -> Vec<Figure> {
    let topics = Topics::new(TOPICS, subject.part_of(PARTITIONS) as i32);
    let extra = Properties::new().with("min.insync.replicas", 2);
    match subject.system {
        System::Kedge | System::Baseline => {
            let cluster = MigrationCluster::prepare(&subject.site, SHAPE, &extra);
            under_load(&subject.site, &cluster.cluster.bootstrap(), &topics, || cluster.forward())
        }
        System::Apache3 | System::Apache4 => {
            let mut cluster = ApacheMove::prepare(&subject.site, &extra);
            let bootstrap = cluster.bootstrap();
            under_load(&subject.site, &bootstrap, &topics, || cluster.forward(&bootstrap, &topics))
        }
    }
}

fn under_load(site: &TestSite, bootstrap: &str, topics: &Topics, forward: impl FnOnce()) -> Vec<Figure> {
    let first = bootstrap.split(',').next().unwrap_or_default();
    topics.create(&wait_for_controller(first, SHAPE.n_brokers), SHAPE.n_brokers as i16);
    for topic in &topics.names {
        wait_for_full_isr(bootstrap, topic, SOON);
    }
    let mut load = Load::new(site, bootstrap, &topics.names);
    load.add_producer(Library::Java, RECORDS_PER_SECOND);
    load.wait_for_more(STEADY_RECORDS, SOON);

    let (began, since) = (Instant::now(), SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap());
    forward();
    let seconds = began.elapsed().as_secs_f64();
    load.wait_for_more(STEADY_RECORDS, SOON);
    let slowest_ms = load.slowest_ms_since(since.as_millis() as u64);
    load.stop_producers(SOON);
    let words = grouped(topics.n_partitions());
    vec![
        Figure::less(format!("{words} partitions on three brokers, migrated from ZooKeeper to KRaft, s"), seconds)
            .headline(format!("Migration of {words} partitions from ZooKeeper to KRaft, seconds")),
        Figure::less("maximum produce latency with acks=all meanwhile, ms", slowest_ms as f64)
            .headline("Maximum produce latency during that migration, ms"),
    ]
}

/// Three brokers on ZooKeeper, and the controller that waits for them.
struct ApacheMove {
    _zookeeper: ZooKeeperEnsemble,
    controller: KafkaNode,
    /// Each with what it is started with for the copy, and after it.
    brokers: Vec<(KafkaNode, [KafkaConfig; 2])>,
}

impl ApacheMove {
    fn prepare(site: &TestSite, extra: &Properties) -> ApacheMove {
        let zookeeper = ZooKeeperEnsemble::start(site, SHAPE.n_zookeeper_servers, ZooKeeperVersion::V3_9_5).unwrap();
        let connect = zookeeper.connect_string(CHROOT);
        let controller = KafkaConfig::kraft_controllers(site, &[FIRST_CONTROLLER_ID]).unwrap().remove(0);
        let properties = broker_properties(SHAPE.n_brokers).merged(extra);
        let brokers = (1..=SHAPE.n_brokers as i32).map(|broker_id| {
            let shipped = |config| with_all(config, &properties).without("controlled.shutdown.enable").as_shipped();
            let on_zookeeper = shipped(KafkaConfig::zookeeper_broker(site, broker_id, &connect).unwrap());
            let copied = on_zookeeper
                .clone()
                .with("zookeeper.metadata.migration.enable", true)
                .with("controller.quorum.voters", controller.voters())
                .with("controller.listener.names", "CONTROLLER")
                .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT");
            let on_quorum = shipped(KafkaConfig::kraft_broker(site, broker_id, controller.voters()).unwrap());
            let on_quorum = on_quorum.in_place_of(&on_zookeeper);
            (on_zookeeper.start_without_waiting().unwrap(), [copied, on_quorum])
        });
        let mut brokers: Vec<_> = brokers.collect();
        for (broker, _) in &mut brokers {
            broker.wait_until_started().unwrap();
        }
        let controller = controller
            .with("zookeeper.metadata.migration.enable", true)
            .with("zookeeper.connect", &connect)
            .as_shipped()
            .format_storage(&cluster_id(&zookeeper))
            .unwrap();
        ApacheMove { _zookeeper: zookeeper, controller: controller.start().unwrap(), brokers }
    }

    fn bootstrap(&self) -> String {
        self.brokers.iter().map(|(broker, _)| broker.bootstrap()).collect::<Vec<_>>().join(",")
    }

    fn forward(&mut self, bootstrap: &str, topics: &Topics) {
        for step in 0..2 {
            for (broker, configs) in &mut self.brokers {
                broker.restart_with(configs[step].clone()).unwrap();
                for topic in &topics.names {
                    wait_for_full_isr(bootstrap, topic, SOON);
                }
            }
            // The second time it is there already.
            self.controller.process().wait_for_log_line(&["to DUAL_WRITE state"], Duration::from_secs(60)).unwrap();
        }
    }
}
