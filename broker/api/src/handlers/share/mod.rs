//! The APIs of share groups (KIP-932). Clients may use them while `share.version` is at least 1.

mod acknowledge;
mod describe;
mod fetch;
mod heartbeat;
mod offsets;
mod state;

use std::sync::Arc;

use kedge_coordinator::groups::consumer::Refusal;
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::ApiTable,
};
use kedge_protocol::{ErrorCode, Message, Request, internal_topics::SHARE_STATE_TOPIC, messages::*};

use super::auto_creation;
use crate::services::Broker;

/// The length of a UUID as text.
const MEMBER_ID_BYTES_MAX: usize = 36;

/// Adds the APIs, in all their versions. They are listed only while share groups are enabled.
pub(super) fn serve(table: &mut ApiTable, broker: &Arc<Broker>) {
    serve_with_feature! {
        table, broker, has_share_groups,
        ShareGroupHeartbeatRequest => heartbeat::handle,
        ShareGroupDescribeRequest => describe::handle,
        ShareFetchRequest => fetch::handle,
        ShareAcknowledgeRequest => acknowledge::handle,
        InitializeShareGroupStateRequest => state::initialize,
        ReadShareGroupStateRequest => state::read,
        WriteShareGroupStateRequest => state::write,
        DeleteShareGroupStateRequest => state::delete,
        ReadShareGroupStateSummaryRequest => state::summarize,
        DescribeShareGroupOffsetsRequest => offsets::describe,
        AlterShareGroupOffsetsRequest => offsets::alter,
        DeleteShareGroupOffsetsRequest => offsets::delete,
    }
}

/// The checks with which every request of a client begins.
fn admit(
    broker: &Broker,
    context: &RequestContext,
    operation: Operation,
    group_id: Option<&str>,
) -> Result<(), ErrorCode> {
    if !broker.image.load().image.features.has_share_groups() {
        return Err(ErrorCode::UNSUPPORTED_VERSION);
    }
    let is_allowed = context.authorize(operation, Resource::Group(group_id.ok_or(ErrorCode::INVALID_REQUEST)?));
    if is_allowed { Ok(()) } else { Err(ErrorCode::GROUP_AUTHORIZATION_FAILED) }
}

/// The same for a member's request. Returns the group ID and the member ID.
fn admit_member<'a>(
    broker: &Broker,
    context: &RequestContext,
    group_id: Option<&'a str>,
    member_id: Option<&'a str>,
) -> Result<(&'a str, &'a str), Refusal> {
    admit(broker, context, Operation::Read, group_id)?;
    let invalid = |what: &str| Refusal(ErrorCode::INVALID_REQUEST, Some(format!("Invalid {what} id in the request.")));
    let group_id = group_id.filter(|id| id.len() <= i16::MAX as usize).ok_or_else(|| invalid("group"))?;
    let member_id = member_id.filter(|id| (1..=MEMBER_ID_BYTES_MAX).contains(&id.len()));
    Ok((group_id, member_id.ok_or_else(|| invalid("member"))?))
}

/// Has `__share_group_state` created if it does not exist. A call to the share coordinator waits for it.
fn ensure_state_topic(broker: &Arc<Broker>, context: &RequestContext) {
    if broker.image.load().image.topics.get(SHARE_STATE_TOPIC).is_none() {
        auto_creation::create_internal(broker, context, SHARE_STATE_TOPIC);
    }
}

/// The code and the message of a result in a response.
fn explained<T>(result: &Result<T, ErrorCode>) -> (i16, Option<String>) {
    result.as_ref().err().map_or((ErrorCode::NONE.0, None), |code| (code.0, Some(code.message().to_owned())))
}
