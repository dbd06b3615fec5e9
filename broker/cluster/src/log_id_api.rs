//! A private API with which a node asks a controller for the ID of its metadata log. The request is empty, and the response is JSON.

use std::{future::ready, time::Duration};

use bytes::Bytes;
use kedge_metadata_state::MetadataLogId;
use kedge_net::{
    client::{ClientError, NodeConnection},
    context::Operation,
    dispatch::ApiTable,
    rights::METADATA_LOG_ID_API,
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
pub struct LogIdResponse {
    /// None until the controller has applied the record with the ID.
    pub metadata_log_id: Option<MetadataLogId>,
}

/// It needs the same right as a fetch of the log.
pub fn serve(apis: &mut ApiTable, log_id: impl Fn() -> Option<MetadataLogId> + Send + Sync + 'static) {
    apis.serve_private(METADATA_LOG_ID_API, Operation::ClusterAction, move |_, _| {
        let response = LogIdResponse { metadata_log_id: log_id() };
        ready(Ok(serde_json::to_vec(&response).expect("the response has string keys only").into()))
    });
}

/// None if the controller runs Apache Kafka.
pub async fn ask(connection: &mut NodeConnection, timeout: Duration) -> Result<Option<LogIdResponse>, ClientError> {
    let api_version = match connection.agree(METADATA_LOG_ID_API, 0..=0, timeout).await {
        Err(ClientError::NotServed { .. }) => return Ok(None),
        agreed => agreed?,
    };
    let mut response = connection.exchange(METADATA_LOG_ID_API, api_version, Bytes::new(), timeout).await?;
    serde_json::from_slice(&response.take_rest()).map(Some).map_err(|error| ClientError::Protocol(error.to_string()))
}
