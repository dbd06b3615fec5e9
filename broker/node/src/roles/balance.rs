//! Connects automatic rebalancing to this node: its settings from the properties file, and the traffic figures that a broker reports.

use kedge_balance::{
    BalanceSettings,
    report::{BalanceResponse, Counted},
};
use kedge_config::KafkaConfig;
use kedge_controller_shell::{
    balance::{self, BalanceConfig, BalanceHandle},
    runtime::ControllerHandle,
};
use kedge_replica::ReplicaManager;

use crate::node::Common;

/// Starts the balancer of a controller.
pub(crate) fn start(config: &KafkaConfig, controller: &ControllerHandle, common: &Common) -> BalanceHandle {
    balance::start(BalanceConfig {
        controller: controller.clone(),
        node_id: config.node_id,
        connector: common.security.to_brokers.clone(),
        listener_name: config.inter_broker_listener_name.clone(),
        clock: common.clock.clone(),
        in_file: BalanceSettings {
            rebalances: config.kedge_balance_enable,
            margin: f64::from(config.kedge_balance_margin_percent) / 100.0,
            disk_full: f64::from(config.kedge_balance_disk_max_percent) / 100.0,
            moves_per_broker: usize::try_from(config.kedge_balance_moves_per_broker).unwrap_or(1),
            lost_after_ms: config.kedge_balance_lost_after_ms,
            stuck_after_ms: config.kedge_balance_stuck_after_ms,
            ..BalanceSettings::default()
        },
    })
}

/// The bytes that clients have produced to and fetched from each partition that this broker leads.
pub(crate) fn traffic(replicas: &ReplicaManager) -> BalanceResponse {
    let mut counted = Counted::new();
    for partition in replicas.traffic() {
        let topic = counted.entry(partition.id.topic_id.to_string()).or_default();
        topic.push((partition.id.partition_id, partition.bytes_in, partition.bytes_out));
    }
    BalanceResponse::Traffic(counted)
}
