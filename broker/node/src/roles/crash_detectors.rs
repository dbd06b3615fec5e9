//! Starts the crash detectors: selects the nodes that this node watches, and what it does when one of their processes
//! exits. `of_voter` does this for a KRaft controller, and `of_member` for a broker in ZooKeeper mode.

use std::{collections::BTreeMap, future::ready, sync::Arc};

use kedge_api::settings;
use kedge_config::KafkaConfig;
use kedge_controller_shell::{
    crash_detector::{Watched, other_brokers, watch},
    runtime::ControllerHandle,
};
use kedge_metadata_state::{Authority, BrokerId};
use kedge_metadata_store::Member;
use kedge_raft::RaftNode;
use kedge_replica::ImageCell;
use tokio::{
    sync::watch::{Sender, channel},
    task::JoinHandle,
};
use tracing::debug;

use crate::{node::Common, quorum::voters::Voters};

/// A voter watches the other voters and the brokers even while it is a follower, because it may become the next leader.
pub(crate) fn of_voter(
    config: &Arc<KafkaConfig>,
    common: &Common,
    raft: &RaftNode,
    quorum: &Voters,
    controller: &ControllerHandle,
) -> Vec<JoinHandle<()>> {
    if !config.kedge_fast_failover_enable {
        return Vec::new();
    }
    let timeout = settings::millis(config.broker_session_timeout_ms);
    let quorum = quorum.clone();
    let (config, log, stopping) = (config.clone(), raft.metadata_log().clone(), raft.clone());
    let (raft, controller) = (raft.clone(), controller.clone());
    let (voters, brokers) = (Sender::default(), Sender::default());
    let (watched_voters, watched_brokers) = (voters.subscribe(), brokers.subscribe());
    let follow = async move {
        loop {
            let seen = log.high_watermark();
            tell(&voters, quorum.addresses().into_iter().filter(|(id, _)| *id != config.node_id).collect());
            tell(&brokers, other_brokers(&log.image(), config.node_id, &config.inter_broker_listener_name));
            log.wait_for_growth(seen, timeout).await;
            if stopping.stopped().is_some() {
                return;
            }
        }
    };
    let voter_ended = move |voter: Watched| {
        raft.voter_ended(voter.node_id);
        ready(())
    };
    let broker_ended = move |broker: Watched| {
        let controller = controller.clone();
        async move { broker.report(&controller, timeout, || ready(())).await }
    };
    vec![
        tokio::spawn(watch(common.security.to_controllers.clone(), watched_voters, voter_ended)),
        tokio::spawn(watch(common.security.to_brokers.clone(), watched_brokers, broker_ended)),
        tokio::spawn(follow),
    ]
}

/// In ZooKeeper mode, any broker may become the next controller, so each one watches all the others.
pub(crate) fn of_member(
    config: &Arc<KafkaConfig>,
    common: &Common,
    image: Arc<ImageCell>,
    member: Arc<dyn Member>,
    controller: ControllerHandle,
) -> Option<JoinHandle<()>> {
    let (own, timeout) = (config.clone(), settings::millis(config.zookeeper_session_timeout_ms));
    let (brokers, watched) = channel(BTreeMap::new());
    let follow = async move {
        let mut images = image.subscribe();
        images.mark_changed();
        while images.changed().await.is_ok() {
            let image = images.borrow_and_update().image.clone();
            let others = match image.dialect.authority {
                Authority::ZooKeeper => other_brokers(&image, own.node_id, &own.inter_broker_listener_name),
                Authority::KRaft => BTreeMap::new(),
            };
            tell(&brokers, others);
        }
    };
    let ended = move |broker: Watched| {
        let (member, controller) = (member.clone(), controller.clone());
        async move {
            let depose = || async {
                if let Err(error) = member.depose(broker.node_id).await {
                    debug!(
                        %error, broker_id = broker.node_id,
                        "failed to remove a crashed broker from /controller, which it may still hold"
                    );
                }
            };
            broker.report(&controller, timeout, depose).await;
        }
    };
    let watching = watch(common.security.to_brokers.clone(), watched, ended);
    config.kedge_fast_failover_enable.then(|| tokio::spawn(async { _ = tokio::join!(follow, watching) }))
}

/// Wakes the crash detector if the nodes to watch have changed.
fn tell(crash_detector: &Sender<BTreeMap<BrokerId, String>>, nodes: BTreeMap<BrokerId, String>) {
    if *crash_detector.borrow() != nodes {
        crash_detector.send_replace(nodes);
    }
}
