//! Registers this controller with the active controller (KIP-919), and retries whenever the registration in the metadata differs.

use std::{sync::Arc, time::Duration};

use kedge_api::settings;
use kedge_config::{KafkaConfig, ListenerConfig};
use kedge_metadata_state::{
    image::{ControllerRegistration, Endpoint},
    metadata_version::{KRAFT_VERSION_FEATURE, supported_features},
};
use kedge_metadata_store::handover::VoterMode;
use kedge_net::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
};
use kedge_protocol::{
    ErrorCode, Uuid,
    messages::{ControllerRegistrationRequest, controller_registration_request as request},
};
use kedge_raft::RaftNode;
use tracing::{debug, info, warn};

use super::voters::{Voters, own_endpoint};

/// How often the registration is checked.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// How often it is checked once it is up to date.
const KNOWN_INTERVAL: Duration = Duration::from_secs(10);

/// This controller's registration, with its advertised address.
pub(crate) fn own(config: &KafkaConfig, listener: &ListenerConfig, incarnation_id: Uuid) -> ControllerRegistration {
    let (host, port) = match own_endpoint(config) {
        Some(endpoint) => (endpoint.host, endpoint.port),
        None => (listener.host.clone(), listener.port),
    };
    ControllerRegistration {
        controller_id: config.node_id,
        incarnation_id,
        zk_migration_ready: config.zookeeper_metadata_migration_enable,
        listeners: vec![Endpoint {
            listener_name: listener.name.clone(),
            host,
            port,
            security_protocol: listener.security_protocol as i16,
        }],
        features: supported_features(),
    }
}

/// Runs for the life of the node.
pub(crate) async fn keep_registered(
    config: Arc<KafkaConfig>,
    connector: SharedConnector,
    raft: RaftNode,
    voters: Voters,
    own: ControllerRegistration,
) {
    let log = raft.metadata_log().clone();
    let mut ticks = tokio::time::interval(LOOK_INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let (mut last_refusal, mut has_asked) = (None, false);
    loop {
        // A controller that has just started registers as soon as it has the log, because configs for it are refused until then.
        tokio::select! {
            _ = ticks.tick() => {}
            () = log.wait_for_growth(log.high_watermark(), KNOWN_INTERVAL), if !has_asked => {}
        }
        if raft.stopped().is_some() {
            return;
        }
        // The active controller maintains the registration of a removed voter.
        if !raft.is_voter() {
            continue;
        }
        let mut own = own.clone();
        if matches!(raft.status().mode, VoterMode::Passive { .. }) {
            // Apache Kafka 3.9 would otherwise finalize kraft.version 1 although the quorum stays static.
            own.features.retain(|name, _| name != KRAFT_VERSION_FEATURE || raft.is_dynamic());
            // Apache Kafka 4 stores false, so this registration would never be found in the log.
            own.zk_migration_ready = false;
        }
        let image = log.image();
        let is_known = image.cluster.controllers.get(&own.controller_id).is_some_and(|known| **known == own);
        if is_known {
            has_asked = true;
            ticks.reset_after(KNOWN_INTERVAL);
        }
        if is_known || image.features.metadata_version.is_none() {
            continue;
        }
        let leader = log.leader_and_epoch().leader_id;
        let Some(address) = leader.and_then(|id| voters.addresses().remove(&id)) else { continue };
        has_asked = true;
        let timeout = settings::millis(config.controller_quorum_request_timeout_ms);
        match register(&connector, &address, &own, timeout).await {
            Ok(ErrorCode::NONE) => {
                last_refusal = None;
                info!(controller_id = own.controller_id, "registered with the active controller");
            }
            Ok(error_code) if error_code != ErrorCode::NOT_CONTROLLER && last_refusal != Some(error_code) => {
                last_refusal = Some(error_code);
                warn!(%error_code, address, "the active controller refused this controller's registration, trying again");
            }
            Ok(error_code) => {
                debug!(
                    %error_code, address,
                    "the active controller has not accepted this controller's registration yet"
                )
            }
            Err(error) => debug!(%error, address, "the active controller cannot be reached"),
        }
    }
}

async fn register(
    connector: &SharedConnector,
    address: &str,
    own: &ControllerRegistration,
    timeout: Duration,
) -> Result<ErrorCode, ClientError> {
    let listener = |listener: &Endpoint| request::Listener {
        name: listener.listener_name.clone(),
        host: listener.host.clone(),
        port: listener.port,
        security_protocol: listener.security_protocol,
    };
    let feature = |(name, (lowest, highest)): (&String, &(i16, i16))| request::Feature {
        name: name.clone(),
        min_supported_version: *lowest,
        max_supported_version: *highest,
    };
    let asked = ControllerRegistrationRequest {
        controller_id: own.controller_id,
        incarnation_id: own.incarnation_id,
        zk_migration_ready: own.zk_migration_ready,
        listeners: own.listeners.iter().map(listener).collect(),
        features: own.features.iter().map(feature).collect(),
    };
    let mut connection = NodeConnection::connect(connector, address, "controller-registration", timeout).await?;
    Ok(ErrorCode(connection.call(0, &asked, timeout).await?.error_code))
}
