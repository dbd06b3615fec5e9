//! The two forms of a [`kedge_replica::link::ControllerLink`]: `kraft` calls the quorum's leader over the controller listener, `zookeeper` calls the ZooKeeper
//! controller and writes what any broker may write.

mod channel;
pub mod kraft;
pub mod zookeeper;

use std::time::Duration;

use bytes::Bytes;
use kedge_controller_shell::api::{compare_logs, transfer_leadership};
use kedge_metadata_state::BrokerId;
use kedge_net::{context::RequestContext, decode_budget};
use kedge_protocol::{
    ApiKey, ErrorCode, Message,
    messages::{CreateTopicsRequest, CreateTopicsResponse},
    wire::{Decoder, Encoder},
};
use kedge_replica::link::{Comparison, LinkError, Transfer, Verdict};

use channel::ControllerChannel;

/// Sends a CreateTopics to the controller as this broker's own. Bodies in `context.api_version`.
async fn create_topics(
    channel: &ControllerChannel,
    timeout: Duration,
    context: &RequestContext,
    body: Bytes,
) -> Result<Bytes, LinkError> {
    let unreadable = |error: &dyn std::fmt::Display| LinkError::Unknown(format!("CreateTopics: {error}"));
    let mut input = decode_budget::for_request(ApiKey::CREATE_TOPICS, Decoder::new(body));
    let request = CreateTopicsRequest::decode(context.api_version, &mut input);
    let request = request.map_err(|error| unreadable(&error))?;
    // A node that is not the active controller answers NOT_CONTROLLER for every topic.
    let code = |response: &CreateTopicsResponse| {
        let of_first = response.topics.first().map_or(ErrorCode::NONE.0, |topic| topic.error_code);
        if of_first == ErrorCode::NOT_CONTROLLER.0 { of_first } else { ErrorCode::NONE.0 }
    };
    let response = channel.call(0..=7, timeout, |_| request.clone(), code).await?;
    let mut answer = Encoder::new();
    response.encode(context.api_version, &mut answer).map_err(|error| unreadable(&error))?;
    Ok(answer.into_bytes())
}

/// See [`kedge_replica::link::ControllerLink::compare_logs`].
async fn compare_logs(
    channel: &ControllerChannel,
    timeout: Duration,
    broker_id: BrokerId,
    comparisons: Vec<Comparison>,
) -> Result<Vec<Verdict>, LinkError> {
    let request = |version| compare_logs::request(broker_id, &comparisons, version);
    channel
        .call(compare_logs::VERSIONS, timeout, request, |response| response.error_code)
        .await
        .map(compare_logs::verdicts_of)
}

/// See [`kedge_replica::link::ControllerLink::transfer_leadership`].
async fn transfer_leadership(
    channel: &ControllerChannel,
    timeout: Duration,
    broker_id: BrokerId,
    transfers: Vec<Transfer>,
) -> Result<(), LinkError> {
    let request = transfer_leadership::request(broker_id, &transfers);
    channel.call(0..=0, timeout, |_| request.clone(), |response| response.error_code).await.map(drop)
}
