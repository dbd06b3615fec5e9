//! Two questions for an Apache Kafka broker in migration mode, for which the Kafka protocol has no request.
//!
//! Each is a StopReplica request without partitions. The broker checks the broker epoch and then the controller epoch
//! (`KafkaApis.handleStopReplicaRequest`, `ReplicaManager.stopReplicas`), so its error code shows what it knows.

use std::time::Duration;

use kedge_protocol::{ErrorCode, messages::StopReplicaRequest};

use crate::client::{ClientError, NodeConnection};

/// The first version with `isKRaftController`.
const VERSION: i16 = 4;
/// A broker accepts this broker epoch whatever its own is.
const UNKNOWN_BROKER_EPOCH: i64 = -1;

/// Why a broker did not answer a question.
#[derive(Debug, thiserror::Error)]
pub enum ProbeError {
    /// The connection failed.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The sender may not send a controller's requests.
    #[error("the controller's principal lacks the ClusterAction permission on the broker")]
    NotAuthorized,
    /// Any other error code.
    #[error("the broker answered StopReplica with {}", .0.name())]
    Unexpected(ErrorCode),
}

async fn ask(
    connection: &mut NodeConnection,
    request: &StopReplicaRequest,
    deadline: Duration,
) -> Result<ErrorCode, ProbeError> {
    match ErrorCode(connection.call_newest(VERSION..=VERSION, request, deadline).await?.error_code) {
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED => Err(ProbeError::NotAuthorized),
        error_code => Ok(error_code),
    }
}

/// Whether the process at the other end has registered with the quorum in this broker epoch or a later one. A broker rejects only
/// requests with a lower epoch than its own, so any other process would accept what is meant for this one.
pub async fn is_registered(
    connection: &mut NodeConnection,
    broker_epoch: i64,
    deadline: Duration,
) -> Result<bool, ProbeError> {
    // The controller epoch is below any real one, so the request is always rejected.
    let request = StopReplicaRequest {
        controller_id: -1,
        is_kraft_controller: true,
        controller_epoch: -1,
        broker_epoch: (broker_epoch - 1).max(0),
        ..Default::default()
    };
    match ask(connection, &request, deadline).await? {
        ErrorCode::STALE_BROKER_EPOCH => Ok(true),
        ErrorCode::STALE_CONTROLLER_EPOCH => Ok(false),
        other => Err(ProbeError::Unexpected(other)),
    }
}

/// Whether the broker has accepted a request in this controller epoch or a later one. If it has not, it rejects every epoch below
/// the preceding one from now on, so the epoch must be that of a controller which has been elected.
pub async fn has_accepted_controller(
    connection: &mut NodeConnection,
    controller_epoch: i32,
    deadline: Duration,
) -> Result<bool, ProbeError> {
    let request = StopReplicaRequest {
        controller_id: -1,
        controller_epoch: controller_epoch.saturating_sub(1),
        broker_epoch: UNKNOWN_BROKER_EPOCH,
        ..Default::default()
    };
    match ask(connection, &request, deadline).await? {
        ErrorCode::STALE_CONTROLLER_EPOCH => Ok(true),
        ErrorCode::NONE => Ok(false),
        other => Err(ProbeError::Unexpected(other)),
    }
}
