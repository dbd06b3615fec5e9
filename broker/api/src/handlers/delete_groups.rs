//! DeleteGroups (key 42), versions 0–3: a group without members, and its offsets or share states.

use std::sync::Arc;

use kedge_coordinator::groups::{consumer::Refusal, share::Change};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{DeleteGroupsRequest, DeleteGroupsResponse, delete_groups_response::DeletableGroupResult},
};

use crate::services::Broker;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DeleteGroupsRequest,
) -> Answer<DeleteGroupsResponse> {
    let mut response = DeleteGroupsResponse::default();
    for group_id in request.groups_names {
        let code = if context.authorize(Operation::Delete, Resource::Group(&group_id)) {
            delete(&broker, &group_id).await
        } else {
            ErrorCode::GROUP_AUTHORIZATION_FAILED
        };
        response.results.push(DeletableGroupResult { group_id, error_code: code.0, error_message: None });
    }
    response.into()
}

async fn delete(broker: &Broker, group_id: &str) -> ErrorCode {
    if broker.groups.read_group(group_id, |group| group.is_some_and(|group| group.share.is_some())) == Ok(true) {
        let image = broker.image.load().image;
        if let Err(Refusal(code, _)) =
            broker.groups.change_share_group(group_id, Change::DeleteAll, &image.topics).await
        {
            return code;
        }
    }
    broker.groups.delete(group_id).await
}
