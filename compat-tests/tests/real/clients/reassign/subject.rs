//! Kedge or Apache Kafka brokers, in ZooKeeper mode or KRaft mode, with two log directories each.

use std::path::PathBuf;

use kedge_harness::{
    Kedge, SOON,
    cluster::{CHROOT, with_all, with_two_log_dirs},
    node::Node,
    topics::wait_for_full_isr,
};
use kedge_real_parts::{
    JavaTool, KafkaConfig, KedgeProcess, Properties, TEST_CLUSTER_ID, TestSite, ToolOutput, ZooKeeperEnsemble,
    ZooKeeperVersion,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Product {
    Kedge,
    #[cfg_attr(not(feature = "long"), expect(dead_code, reason = "the control run is one of --long"))]
    Apache,
}

/// Where the metadata is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum On {
    ZooKeeper,
    Quorum,
}

/// The cluster, with its topics: `orders` has two partitions with data on the brokers 1 and 2, `notes` one on each of them.
pub(crate) struct Subject {
    pub(crate) site: TestSite,
    pub(crate) bootstrap: String,
    pub(crate) zookeeper: Option<ZooKeeperEnsemble>,
    /// Of each broker.
    pub(crate) log_dirs: Vec<[PathBuf; 2]>,
    nodes: Vec<Node>,
}

impl Subject {
    pub(crate) fn start(product: Product, on: On, n_brokers: i32) -> Subject {
        let site = TestSite::new(&format!("reassign_{product:?}_{on:?}").to_lowercase()).unwrap();
        // Leaders do not move, and fetches are small, so that a throttle takes effect at once.
        let properties = Properties::new()
            .with("auto.leader.rebalance.enable", false)
            // The test must not depend on this machine's free disk space.
            .with("kedge.balance.disk.max.percent", 100)
            .with("replica.fetch.max.bytes", 20_000)
            .with("replica.fetch.response.max.bytes", 20_000);
        let zookeeper =
            (on == On::ZooKeeper).then(|| ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap());
        let first = match &zookeeper {
            Some(zookeeper) => KafkaConfig::zookeeper_broker(&site, 1, &zookeeper.connect_string(CHROOT)),
            None => KafkaConfig::kraft_combined(&site, 1),
        }
        .unwrap();
        let voters = first.voters().to_owned();
        let other = |id: i32| match &zookeeper {
            Some(zookeeper) => KafkaConfig::zookeeper_broker(&site, id, &zookeeper.connect_string(CHROOT)).unwrap(),
            None => KafkaConfig::kraft_broker(&site, id, &voters).unwrap(),
        };
        let mut log_dirs = Vec::new();
        let configs = std::iter::once(first).chain((2..=n_brokers).map(other)).map(|config| {
            let (config, second) = with_two_log_dirs(config);
            log_dirs.push([config.log_dir().to_owned(), second]);
            with_all(config, &properties)
        });
        let configs: Vec<KafkaConfig> = configs.collect();
        let bootstrap = configs.iter().map(KafkaConfig::bootstrap).collect::<Vec<_>>().join(",");
        let nodes = configs.into_iter().map(|config| match product {
            Product::Kedge => Node::Kedge(Kedge::start(&site, config)),
            Product::Apache if on == On::Quorum => {
                Node::Apache(config.format_storage(TEST_CLUSTER_ID).unwrap().start().unwrap())
            }
            Product::Apache => Node::Apache(config.start().unwrap()),
        });
        let nodes = nodes.collect();
        let subject = Subject { site, bootstrap, zookeeper, log_dirs, nodes };
        subject.make_topics();
        subject
    }

    fn make_topics(&self) {
        for (topic, replicas) in [("orders", "1:2,2:1"), ("notes", "1,2")] {
            let create = ["topics", "--create", "--topic", topic, "--replica-assignment", replicas];
            self.kedge(&create).success().unwrap();
        }
        let load = JavaTool::producer_performance(&self.site, &self.bootstrap, "orders", 200, 10_000);
        load.run().unwrap().success().unwrap();
        wait_for_full_isr(&self.bootstrap, "orders", SOON);
    }

    /// `kedge COMMAND --bootstrap-server … FLAGS`.
    pub(crate) fn kedge(&self, line: &[&str]) -> ToolOutput {
        let words = [&line[..1], &["--bootstrap-server", &self.bootstrap], &line[1..]].concat();
        KedgeProcess::run(&self.site, words, SOON * 2).unwrap()
    }

    /// Stops the broker with the highest id that is left.
    pub(crate) fn stop_last(&mut self) {
        let mut node = self.nodes.pop().expect("there is one");
        assert!(node.process().is_running());
        node.stop();
    }

    pub(crate) fn stop(mut self) {
        while !self.nodes.is_empty() {
            self.stop_last();
        }
    }
}
