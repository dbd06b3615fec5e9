//! An Apache Kafka cluster that the hook has started, with spaces in its paths and an override on its command lines.

use std::fs;

use kedge_harness::{
    cluster::{CHROOT, wait_until_brokers_know_each_other},
    hooked::{Hooked, write_script},
    topics::create_in_sync,
};
use kedge_real_parts::{ClassPath, KafkaConfig, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

use super::super::broker_config;

/// Only the command line has this value, and it has to reach the last program.
pub(super) const OVERRIDE: &str = "log.retention.hours=777";

/// Starts the cluster, creates the topic `orders`, and writes the plan.
pub(super) fn start(
    version: ClassPath,
    n_brokers: i32,
    voter_ids: &[i32],
    plan_options: &str,
) -> (Hooked, ZooKeeperEnsemble) {
    let server = if version == ClassPath::Kafka3_9_2 { ZooKeeperVersion::V3_9_5 } else { ZooKeeperVersion::V3_4_14 };
    Brokers::new(version, n_brokers).start_and_plan(server, voter_ids, plan_options)
}

pub(super) struct Brokers {
    pub version: ClassPath,
    pub count: i32,
    pub change: fn(KafkaConfig) -> KafkaConfig,
}

impl Brokers {
    pub(super) fn new(version: ClassPath, count: i32) -> Brokers {
        Brokers { version, count, change: |config| config }
    }

    pub(super) fn start(&self, server: ZooKeeperVersion) -> (Hooked, ZooKeeperEnsemble) {
        let site = TestSite::new("run").unwrap();
        let zookeeper = ZooKeeperEnsemble::start(&site, 1, server).unwrap();
        let connect = zookeeper.connect_string(CHROOT);
        let configs: Vec<_> = (1..=self.count)
            .map(|id| broker_config(&site, id, self.count, &connect).with_version(self.version))
            .collect();
        let bootstrap = configs.iter().map(|config| config.bootstrap()).collect::<Vec<_>>().join(",");
        let cluster = Hooked::new(&site, &bootstrap);
        cluster.install_apache(self.version);
        let dir = site.directory().display();
        for (id, config) in (1..).zip(configs) {
            fs::copy((self.change)(config).write().unwrap(), cluster.path(&format!("server {id}.properties"))).unwrap();
            let command = format!(
                "cd '{dir}' && exec kafka/bin/kafka-server-start.sh 'server {id}.properties' --override {OVERRIDE}"
            );
            write_script(&cluster.path(&format!("nodes/{id}.sh")), &command);
            cluster.hook("start", id);
        }
        wait_until_brokers_know_each_other(&bootstrap);
        create_in_sync(&bootstrap, "orders", (4, self.count as i16), &[]);
        (cluster, zookeeper)
    }

    pub(super) fn start_and_plan(
        &self,
        server: ZooKeeperVersion,
        voter_ids: &[i32],
        options: &str,
    ) -> (Hooked, ZooKeeperEnsemble) {
        let (mut cluster, zookeeper) = self.start(server);
        let site = cluster.site.clone();
        // A secured cluster's options name it with --from.
        fs::copy(cluster.path("server 1.properties"), cluster.path("first.properties")).unwrap();
        let voters = voter_ids.iter().map(|id| (*id, format!("127.0.0.1:{}", site.next_port())));
        cluster.plan(&zookeeper.connect_string(CHROOT), voters, options);
        (cluster, zookeeper)
    }
}
