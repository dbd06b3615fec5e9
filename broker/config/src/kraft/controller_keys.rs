//! Which keys of a broker's file belong into the file of a dedicated controller.
//!
//! A Kedge controller beside live brokers gets only the keys that it needs, because it would refuse some keys of an Apache Kafka broker.
//! The controller of an offline conversion may be Apache Kafka, with plugins whose keys nobody can list. So it gets all keys except
//! those that describe the broker.

use std::collections::BTreeMap;

use kedge_metadata_state::image::is_true;

use crate::{KafkaConfig, directories::KEYS as DIRECTORY_KEYS};

/// The beginnings of the keys that a controller must have like the brokers.
const CONTROLLER_KEYS: [&str; 17] = [
    "allow.everyone.if.no.acl.found",
    "authorizer.",
    "auto.leader.rebalance.enable",
    "controller.quota.window.",
    "default.replication.factor",
    "delegation.token.",
    "delete.topic.enable",
    "kedge.balance.",
    "kedge.fast.failover.enable",
    "leader.imbalance.",
    "min.insync.replicas",
    "num.partitions",
    "password.encoder.",
    "super.users",
    "unclean.leader.election.enable",
    "zookeeper.set.acl",
    "zookeeper.ssl.",
];
const BROKER_KEYS: [&str; 4] = ["advertised.listeners", "broker.rack", "early.start.listeners", "kedge.admin.listen"];

/// Whether a controller must have this key with the same value as the brokers.
pub fn is_needed_by_controllers(key: &str) -> bool {
    CONTROLLER_KEYS.iter().any(|start| key.starts_with(start))
}

/// The keys that describe a broker's addresses and disks, other than `listeners` and `log.dirs`, which a controller has too.
pub fn broker_keys() -> impl Iterator<Item = &'static str> {
    DIRECTORY_KEYS.into_iter().filter(|key| *key != "log.dirs").chain(BROKER_KEYS)
}

impl KafkaConfig {
    /// The settings that the active controller takes from its own file: a broker's before a migration, a voter's after it.
    pub fn controller_settings(&self) -> BTreeMap<String, String> {
        const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";
        let is_unclean = self.static_configs.get(UNCLEAN_ELECTION).is_some_and(|value| is_true(value));
        let values = [
            (UNCLEAN_ELECTION, is_unclean.to_string()),
            ("num.partitions", self.num_partitions.to_string()),
            ("default.replication.factor", self.default_replication_factor.to_string()),
            ("delete.topic.enable", self.delete_topic_enable.to_string()),
            ("auto.leader.rebalance.enable", self.auto_leader_rebalance_enable.to_string()),
            ("leader.imbalance.check.interval.seconds", self.leader_imbalance_check_interval_seconds.to_string()),
            ("leader.imbalance.per.broker.percentage", self.leader_imbalance_per_broker_percentage.to_string()),
            ("delegation.token.max.lifetime.ms", self.delegation_token_max_lifetime_ms.to_string()),
            ("delegation.token.expiry.time.ms", self.delegation_token_expiry_time_ms.to_string()),
            ("delegation.token.expiry.check.interval.ms", self.delegation_token_expiry_check_interval_ms.to_string()),
            ("controller.quota.window.num", self.controller_quota_window_num.to_string()),
            ("controller.quota.window.size.seconds", self.controller_quota_window_size_seconds.to_string()),
            ("kedge.fast.failover.enable", self.kedge_fast_failover_enable.to_string()),
            ("kedge.balance.enable", self.kedge_balance_enable.to_string()),
            ("kedge.balance.margin.percent", self.kedge_balance_margin_percent.to_string()),
            ("kedge.balance.disk.max.percent", self.kedge_balance_disk_max_percent.to_string()),
            ("kedge.balance.moves.per.broker", self.kedge_balance_moves_per_broker.to_string()),
            ("kedge.balance.lost.after.ms", self.kedge_balance_lost_after_ms.to_string()),
            ("kedge.balance.stuck.after.ms", self.kedge_balance_stuck_after_ms.to_string()),
        ];
        values.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Properties;

    #[test]
    fn every_controller_setting_is_copied_and_documented() {
        let runbook = include_str!("../../../../docs/runbook.md");
        let documented: Vec<&str> = runbook.split('`').collect();
        let file = Properties::parse("broker.id=1\nzookeeper.connect=zk:2181\n").unwrap();
        for key in KafkaConfig::from_properties(&file, &[]).unwrap().0.controller_settings().keys() {
            assert!(is_needed_by_controllers(key) && !broker_keys().any(|of_broker| of_broker == key), "{key}");
            let covers =
                |text: &&str| text == key || text.strip_suffix(".*").is_some_and(|start| key.starts_with(start));
            assert!(documented.iter().any(covers), "{key} is not in the runbook");
        }
    }

    #[test]
    fn each_controller_setting_is_reported_under_its_own_key() {
        let file = Properties::parse("broker.id=1\nlog.dirs=/data\nzookeeper.connect=zk:2181\n").unwrap();
        let reported = |overrides: &[(String, String)]| {
            KafkaConfig::from_properties(&file, overrides).unwrap().0.controller_settings()
        };
        let defaults = reported(&[]);
        for (key, default) in &defaults {
            let other = match default.parse::<bool>() {
                Ok(flag) => (!flag).to_string(),
                Err(_) => (default.parse::<i64>().unwrap() + 1).to_string(),
            };
            let mut expected = defaults.clone();
            expected.insert(key.clone(), other.clone());
            assert_eq!(reported(&[(key.clone(), other)]), expected);
        }
    }
}
