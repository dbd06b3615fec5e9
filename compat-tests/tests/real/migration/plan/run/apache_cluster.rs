//! An Apache Kafka cluster that the hook has started, with spaces in its paths and an override on its command lines.

use std::fs;

use kedge_harness::{
    cluster::{CHROOT, wait_until_brokers_know_each_other},
    hooked::{Hooked, write_script},
    topics::create_in_sync,
};
use kedge_real_parts::{ClassPath, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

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
    let site = TestSite::new("run").unwrap();
    let server = if version == ClassPath::Kafka3_9_2 { ZooKeeperVersion::V3_9_5 } else { ZooKeeperVersion::V3_4_14 };
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, server).unwrap();
    let connect = zookeeper.connect_string(CHROOT);
    let configs: Vec<_> =
        (1..=n_brokers).map(|id| broker_config(&site, id, n_brokers, &connect).with_version(version)).collect();
    let bootstrap = configs.iter().map(|config| config.bootstrap()).collect::<Vec<_>>().join(",");
    let mut cluster = Hooked::new(&site, &bootstrap);
    cluster.install_apache(version);
    let dir = site.directory().display();
    for (id, config) in (1..).zip(&configs) {
        fs::copy(config.write().unwrap(), cluster.path(&format!("server {id}.properties"))).unwrap();
        let command = format!(
            "cd '{dir}' && exec kafka/bin/kafka-server-start.sh 'server {id}.properties' --override {OVERRIDE}"
        );
        write_script(&cluster.path(&format!("nodes/{id}.sh")), &command);
        cluster.hook("start", id);
    }
    wait_until_brokers_know_each_other(&bootstrap);
    create_in_sync(&bootstrap, "orders", (4, n_brokers as i16), &[]);
    cluster.plan(&connect, voter_ids.iter().map(|id| (*id, format!("127.0.0.1:{}", site.next_port()))), plan_options);
    (cluster, zookeeper)
}
