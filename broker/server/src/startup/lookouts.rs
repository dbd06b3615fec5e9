//! Whom this node watches for the end of their process, and what it does then.

use std::{collections::BTreeMap, future::ready, sync::Arc};

use kedge_config::KafkaConfig;
use kedge_controller_shell::{
    lookout::{Watched, other_brokers, watch},
    runtime::ControllerHandle,
};
use kedge_metadata_state::Authority;
use kedge_metadata_store::Member;
use kedge_raft::RaftNode;
use kedge_replica::ImageCell;
use tokio::task::JoinHandle;
use tracing::debug;

use super::Common;
use crate::settings;

/// A voter watches the other voters and the brokers, whether it leads or not: it may be next.
pub(super) fn of_voter(
    config: &Arc<KafkaConfig>,
    common: &Common,
    raft: &RaftNode,
    controller: &ControllerHandle,
) -> Vec<JoinHandle<()>> {
    if !config.kedge_fast_failover_enable {
        return Vec::new();
    }
    let patience = settings::millis(config.broker_session_timeout_ms);
    let mut voters = config.controller_quorum_voters.clone();
    voters.remove(&config.node_id);
    let (config, log, raft, controller) =
        (config.clone(), raft.metadata_log().clone(), raft.clone(), controller.clone());
    let brokers = move || other_brokers(&log.image(), config.node_id, &config.inter_broker_listener_name);
    let voter_ended = move |voter: Watched| {
        raft.voter_ended(voter.node_id);
        ready(())
    };
    let broker_ended = move |broker: Watched| {
        let controller = controller.clone();
        async move { broker.report(&controller, patience, || ready(())).await }
    };
    vec![
        tokio::spawn(watch(common.security.to_controllers.clone(), move || voters.clone(), voter_ended)),
        tokio::spawn(watch(common.security.to_brokers.clone(), brokers, broker_ended)),
    ]
}

/// While ZooKeeper rules, any broker may be the next controller, so each watches all.
pub(super) fn of_member(
    config: &Arc<KafkaConfig>,
    common: &Common,
    image: Arc<ImageCell>,
    member: Arc<dyn Member>,
    controller: ControllerHandle,
) -> Option<JoinHandle<()>> {
    let (own, patience) = (config.clone(), settings::millis(config.zookeeper_session_timeout_ms));
    let brokers = move || {
        let image = image.load().image;
        match image.dialect.authority {
            Authority::ZooKeeper => other_brokers(&image, own.node_id, &own.inter_broker_listener_name),
            Authority::KRaft => BTreeMap::new(),
        }
    };
    let ended = move |broker: Watched| {
        let (member, controller) = (member.clone(), controller.clone());
        async move {
            let depose = || async {
                if let Err(error) = member.depose(broker.node_id).await {
                    debug!(%error, broker_id = broker.node_id, "a broker that has ended may still hold /controller");
                }
            };
            broker.report(&controller, patience, depose).await;
        }
    };
    config.kedge_fast_failover_enable.then(|| tokio::spawn(watch(common.security.to_brokers.clone(), brokers, ended)))
}
