//! Forwards a client's admin request to the controller of a ZooKeeper cluster.
//!
//! Apache Kafka answers NOT_CONTROLLER here, but librdkafka does not look the controller up again after that error. A rollback changes
//! the controller without closing a connection, so such a client would keep asking the wrong broker.
//!
//! The request travels in an Envelope, so the controller authorizes the client and not this broker. An Envelope is never forwarded again.

use std::time::Duration;

use bytes::Bytes;
use kedge_net::{
    client::{ClientError, NodeConnection},
    context::RequestContext,
    node_api,
};
use kedge_protocol::{ApiKey, ErrorCode, messages::EnvelopeRequest};
use kedge_replica::link::LinkError;
use tokio::time::{Instant, sleep};
use tracing::debug;

use super::{ELECTED_TIMEOUT, ZooKeeperLink, find_controller};
use crate::controller_link::{
    channel::ActiveController,
    kraft::{envelope, unwrap_envelope},
};

/// Pause between attempts while a controller is being elected.
const RETRY_BACKOFF: Duration = Duration::from_millis(100);
/// The answer if the request was not carried out. The client then has to find the controller, as with Apache Kafka.
const NOT_FORWARDED: LinkError = LinkError::Refused(ErrorCode::NOT_CONTROLLER);

impl ZooKeeperLink {
    /// Returns the body of the controller's response. A request that may have been carried out is not sent again.
    pub(super) async fn forward(&self, context: &RequestContext, body: Bytes) -> Result<Bytes, LinkError> {
        let request = envelope(context, &body)?;
        let deadline = Instant::now() + ELECTED_TIMEOUT;
        loop {
            match self.send_envelope(context, &request).await {
                Err(error @ (LinkError::Unavailable(_) | LinkError::NotController)) => {
                    debug!(%error, "failed to forward a request to the controller")
                }
                result => return result,
            }
            // No broker is elected while a KRaft controller holds the cluster.
            if Instant::now() >= deadline || self.znode.borrow().kraft_controller_epoch >= 0 {
                return Err(NOT_FORWARDED);
            }
            sleep(RETRY_BACKOFF).await;
            if self.config.controller.active_epoch().is_some() {
                return self.on_own_controller(context, body).await;
            }
        }
    }

    /// One attempt, on a new connection: only clients with outdated metadata get here.
    async fn send_envelope(&self, context: &RequestContext, request: &EnvelopeRequest) -> Result<Bytes, LinkError> {
        let config = &self.config;
        let find = || find_controller(&self.znode.subscribe(), &config.image, &config.inter_broker_listener_name);
        let controller = find().map_err(LinkError::Unavailable)?;
        let replaced = || format!("controller {} was replaced before it answered", controller.node_id);
        let mut connection = tokio::select! {
            biased;
            connection = self.connect_for_envelope(&controller) => connection?,
            () = controller.replaced(find) => return Err(LinkError::Unavailable(replaced())),
        };
        let response = tokio::select! {
            biased;
            response = connection.call(0, request, config.request_timeout) => response,
            () = controller.replaced(find) => return Err(LinkError::Unknown(replaced())),
        };
        let response =
            response.map_err(|error| LinkError::Unknown(format!("controller {}: {error}", controller.node_id)))?;
        match ErrorCode(response.error_code) {
            ErrorCode::NONE => unwrap_envelope(context, response),
            ErrorCode::NOT_CONTROLLER => Err(LinkError::NotController),
            // This refuses the broker. The client itself may well be authorized.
            ErrorCode::CLUSTER_AUTHORIZATION_FAILED => Err(NOT_FORWARDED),
            error => Err(LinkError::Refused(error)),
        }
    }

    /// Connects to the controller, and checks that it accepts an Envelope.
    async fn connect_for_envelope(&self, controller: &ActiveController) -> Result<NodeConnection, LinkError> {
        let config = &self.config;
        let controller_id = controller.node_id;
        let unreachable = |error: ClientError| LinkError::Unavailable(format!("controller {controller_id}: {error}"));
        let client_id = config.broker_id.to_string();
        let connection =
            NodeConnection::connect(&config.connector, &controller.address, &client_id, ELECTED_TIMEOUT).await;
        let mut connection = connection.map_err(unreachable)?.meant_for(controller_id);
        // Apache Kafka advertises Envelope but accepts it only during its own migration. Kedge has it only on its inter-broker listener.
        let served = node_api::served(&mut connection, ELECTED_TIMEOUT).await.map_err(unreachable)?;
        if ![ApiKey::KEDGE_NODE, ApiKey::ENVELOPE].iter().all(|key| served.iter().any(|api| api.api_key == key.0)) {
            return Err(NOT_FORWARDED);
        }
        Ok(connection)
    }
}
