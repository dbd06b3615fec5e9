//! Requests that the controller decides: handed on through the link, which knows who may serve them (KIP-590).

use std::sync::Arc;

use bytes::Bytes;
use kedge_controller_shell::api::admin::Refusable;
use kedge_net::{
    context::{AllowAll, RequestContext},
    dispatch::Answer,
};
use kedge_protocol::{
    ApiKey, ErrorCode, Message, Request,
    messages::{CreateTopicsRequest, CreateTopicsResponse},
    wire::{Decoder, Encoder},
};
use kedge_replica::link::{LinkError, SHOWN_TIMEOUT};
use tokio::time::timeout;
use tracing::warn;

use crate::services::Broker;

/// Hands a request to the controller and its answer back.
pub(crate) async fn handle<R: Refusable + Sync>(
    broker: Arc<Broker>,
    context: RequestContext,
    request: R,
) -> Answer<R::Response> {
    let forwarded = RequestContext { api_version: request.forwarded_version(context.api_version), ..context.clone() };
    match forward(&broker, &forwarded, &request).await {
        Ok(response) => {
            // What a client was answered it looks for here next.
            if R::KEY != ApiKey::DESCRIBE_QUORUM {
                let link = broker.link.load().link;
                let _ = timeout(SHOWN_TIMEOUT, link.catch_up(&broker.image)).await;
            }
            R::answered_in_version(context.api_version, response).into()
        }
        Err(error) => {
            warn!(api = R::NAME, %error, "the controller did not answer a forwarded request");
            let code = match &error {
                LinkError::NotController => ErrorCode::NOT_CONTROLLER,
                LinkError::Refused(code) => *code,
                // The outcome is open, or nothing was sent: Apache Kafka also reports both as a timeout.
                LinkError::Unavailable(_)
                | LinkError::Unknown(_)
                | LinkError::DuplicateBroker(_)
                | LinkError::FormerSelf(_) => ErrorCode::REQUEST_TIMED_OUT,
            };
            request.refused_in_version(context.api_version, code, &error.to_string()).into()
        }
    }
}

/// Hands a request to the controller.
async fn forward<R: Request>(broker: &Broker, context: &RequestContext, request: &R) -> Result<R::Response, LinkError> {
    let link = broker.link.load().link;
    decode::<R>(context, link.admin(context, encode(context, request)?).await?)
}

/// Asks the controller for topics that a client wants.
pub(crate) async fn create_topics(
    broker: &Broker,
    context: &RequestContext,
    request: &CreateTopicsRequest,
) -> Result<CreateTopicsResponse, LinkError> {
    let link = broker.link.load().link;
    decode::<CreateTopicsRequest>(context, link.create_topics(context, encode(context, request)?).await?)
}

/// Asks the controller for topics that this broker itself needs, whatever the client may do that it serves.
pub(crate) async fn create_internal_topics(
    broker: &Broker,
    context: &RequestContext,
    request: &CreateTopicsRequest,
) -> Result<CreateTopicsResponse, LinkError> {
    let (link, context) =
        (broker.link.load().link, RequestContext { authorizer: Arc::new(AllowAll), ..context.clone() });
    decode::<CreateTopicsRequest>(&context, link.create_internal_topics(&context, encode(&context, request)?).await?)
}

fn encode<R: Request>(context: &RequestContext, request: &R) -> Result<Bytes, LinkError> {
    let mut body = Encoder::new();
    request.encode(context.api_version, &mut body).map_err(unreadable::<R>)?;
    Ok(body.into_bytes())
}

fn decode<R: Request>(context: &RequestContext, answer: Bytes) -> Result<R::Response, LinkError> {
    R::Response::decode(context.api_version, &mut Decoder::for_response(answer)).map_err(unreadable::<R>)
}

fn unreadable<R: Request>(error: impl std::fmt::Display) -> LinkError {
    LinkError::Unknown(format!("{}: {error}", R::NAME))
}
