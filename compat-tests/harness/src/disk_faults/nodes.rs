//! The cluster of the disk faults, as plain processes of either program.

use kedge_real_parts::{KafkaConfig, KedgeProcess, ManagedProcess, TEST_CLUSTER_ID, TestSite};

use crate::{
    Kedge, SOON,
    cluster::{short_sessions, with_all},
    node::Program,
    recovery::TOPIC,
    topics::wait_for_partitions,
};

impl Program {
    /// Formats the directories of these nodes, and calls [`Self::start`].
    pub fn format_and_start(self, site: &TestSite, configs: &[KafkaConfig]) -> Vec<ManagedProcess> {
        configs.iter().for_each(|config| self.format(site, config));
        self.start(site, configs)
    }

    /// Formats a node's directories.
    pub fn format(self, site: &TestSite, config: &KafkaConfig) {
        match self {
            Program::Kedge => Kedge::format(site, config, TEST_CLUSTER_ID, &[]),
            Program::Apache(it) => drop(config.clone().with_version(it).format_storage(TEST_CLUSTER_ID).unwrap()),
        }
    }

    /// Returns when all these nodes are ready.
    pub fn start(self, site: &TestSite, configs: &[KafkaConfig]) -> Vec<ManagedProcess> {
        let spawn = |config: &KafkaConfig| match self {
            Program::Kedge => KedgeProcess::start_server(site, config).unwrap(),
            Program::Apache(version) => config.clone().with_version(version).spawn().unwrap(),
        };
        let mut processes: Vec<_> = configs.iter().map(spawn).collect();
        for (process, config) in processes.iter_mut().zip(configs) {
            let is_broker = config.properties().get("process.roles") == Some("broker");
            process.wait_for_log_line(&[if is_broker { "Kafka Server started" } else { "started" }], SOON).unwrap();
        }
        processes
    }
}

/// Brokers 1, 2 and 3, and then their controller.
pub fn brokers_and_controller(site: &TestSite) -> Vec<KafkaConfig> {
    let properties = short_sessions().with("min.insync.replicas", 2).with("controlled.shutdown.enable", true);
    let controller = KafkaConfig::kraft_controllers(site, &[3000]).unwrap().remove(0);
    let brokers = [1, 2, 3].map(|id| KafkaConfig::kraft_broker(site, id, controller.voters()).unwrap());
    brokers.into_iter().chain([controller]).map(|it| with_all(it, &properties)).collect()
}

/// Leaves broker 1 as the last in-sync replica.
pub fn stop_brokers_3_and_2(processes: &mut [ManagedProcess], bootstrap: &str) {
    for isr_size in [2, 1] {
        processes[isr_size].terminate_and_wait(SOON).unwrap();
        wait_for_partitions(bootstrap, TOPIC, "a smaller ISR", SOON, |it| it.isr.len() == isr_size);
    }
}
