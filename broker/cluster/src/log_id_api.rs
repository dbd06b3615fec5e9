//! A private API with which a node asks a controller for the ID of its metadata log. The request is empty, and the response is JSON.

use std::{future::ready, time::Duration};

use kedge_metadata_state::MetadataLogId;
use kedge_net::{
    client::{ClientError, NodeConnection},
    context::Operation,
    dispatch::ApiTable,
    private_api::with_codec,
};
use kedge_protocol::{
    ApiKey,
    private_messages::{MetadataLogIdRequest, MetadataLogIdResponse},
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
pub struct LogIdResponse {
    /// None until the controller has applied the record with the ID.
    pub metadata_log_id: Option<MetadataLogId>,
}

/// It needs the same permission as a fetch of the log.
pub fn serve(apis: &mut ApiTable, log_id: impl Fn() -> Option<MetadataLogId> + Send + Sync + 'static) {
    let handler = with_codec(move |_, _: MetadataLogIdRequest| {
        let response = LogIdResponse { metadata_log_id: log_id() };
        let json = serde_json::to_vec(&response).expect("the response has string keys only").into();
        ready(Ok(MetadataLogIdResponse { json }))
    });
    apis.serve_private(ApiKey::KEDGE_METADATA_LOG_ID, Operation::ClusterAction, handler);
}

/// None if the controller runs Apache Kafka.
pub async fn ask(connection: &mut NodeConnection, timeout: Duration) -> Result<Option<LogIdResponse>, ClientError> {
    let api_version = match connection.agree(ApiKey::KEDGE_METADATA_LOG_ID, 0..=0, timeout).await {
        Err(ClientError::NotServed { .. }) => return Ok(None),
        agreed => agreed?,
    };
    let response = connection.call(api_version, &MetadataLogIdRequest {}, timeout).await?;
    serde_json::from_slice(&response.json).map(Some).map_err(|error| ClientError::Protocol(error.to_string()))
}
