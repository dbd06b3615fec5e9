//! DescribeGroups (key 15), versions 0–6. An unknown group is described as `Dead`.
//!
//! - Differs from Kafka, where it is `Dead` too: a group of the consumer protocol is described, with its assignor as the protocol.
//! - v3: authorized operations, if asked for. v4: instance ids. v6: an unknown group also has an error.

use std::sync::Arc;

use kedge_coordinator::groups::{
    core::{GroupDescription, MemberDescription},
    group::GroupState,
};
use kedge_metadata_state::{Image, acl::GROUP_CONFIG_OPERATIONS};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        DescribeGroupsRequest, DescribeGroupsResponse,
        describe_groups_response::{DescribedGroup, DescribedGroupMember},
    },
};

use crate::services::Broker;

const FIRST_NOT_FOUND_VERSION: i16 = 6;

/// What the sender may do with a group. Tools of Kafka 3 do not expect the operations on its configs, so a cluster at its levels omits them.
pub(super) fn authorized_operations(context: &RequestContext, image: &Image, group_id: &str) -> i32 {
    let group = Resource::Group(group_id);
    context.authorized_operations(group)
        | if image.features.follows_kafka_4() { context.authorized_among(&GROUP_CONFIG_OPERATIONS, group) } else { 0 }
}

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DescribeGroupsRequest,
) -> Answer<DescribeGroupsResponse> {
    let groups = request.groups.into_iter().map(|group_id| {
        let described = if context.authorize(Operation::Describe, Resource::Group(&group_id)) {
            broker.groups.describe(&group_id)
        } else {
            Err(ErrorCode::GROUP_AUTHORIZATION_FAILED)
        };
        let is_missing = matches!(described, Ok(None));
        let mut group = to_described(group_id, described);
        if is_missing && context.api_version >= FIRST_NOT_FOUND_VERSION {
            group.error_code = ErrorCode::GROUP_ID_NOT_FOUND.0;
            let exists = broker.groups.read_group(&group.group_id, |group| group.is_some()) == Ok(true);
            group.error_message = Some(why_not_found(&group.group_id, exists, "classic"));
        }
        if request.include_authorized_operations && group.error_code == ErrorCode::NONE.0 {
            group.authorized_operations = authorized_operations(&context, &broker.image.load().image, &group.group_id);
        }
        group
    });
    DescribeGroupsResponse { groups: groups.collect(), ..Default::default() }.into()
}

/// The message of GROUP_ID_NOT_FOUND for a request about groups of one type.
pub(super) fn why_not_found(group_id: &str, has_other_type: bool, group_type: &str) -> String {
    match has_other_type {
        true => format!("Group {group_id:.255} is not a {group_type} group."),
        false => format!("Group {group_id:.255} not found."),
    }
}

fn to_described(group_id: String, described: Result<Option<GroupDescription>, ErrorCode>) -> DescribedGroup {
    let group = match described {
        Err(error) => return DescribedGroup { error_code: error.0, group_id, ..Default::default() },
        Ok(None) => {
            let group_state = GroupState::Dead.name().to_owned();
            return DescribedGroup { group_id, group_state, ..Default::default() };
        }
        Ok(Some(group)) => group,
    };
    let member = |member: MemberDescription| DescribedGroupMember {
        member_id: member.member_id,
        group_instance_id: member.group_instance_id,
        client_id: member.client_id,
        client_host: member.client_host,
        member_metadata: member.metadata,
        member_assignment: member.assignment,
    };
    DescribedGroup {
        group_id,
        group_state: group.state.name().to_owned(),
        protocol_type: group.protocol_type,
        protocol_data: group.protocol_name,
        members: group.members.into_iter().map(member).collect(),
        ..Default::default()
    }
}
