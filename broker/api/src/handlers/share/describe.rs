//! ShareGroupDescribe (key 77), version 1.
//!
//! A group is refused as a whole to a client that may not describe one of its topics. It is answered once, however often it is named.

use std::{collections::BTreeSet, sync::Arc};

use kedge_coordinator::groups::{
    consumer::by_topic,
    group::Group,
    share::{ASSIGNOR_NAME, ShareMember},
};
use kedge_metadata_state::Image;
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        ShareGroupDescribeRequest, ShareGroupDescribeResponse,
        share_group_describe_response::{Assignment, DescribedGroup, Member, TopicPartitions},
    },
};

use crate::{
    handlers::describe_groups::{authorized_operations, why_not_found},
    services::Broker,
};

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: ShareGroupDescribeRequest,
) -> Answer<ShareGroupDescribeResponse> {
    let image = broker.image.load().image;
    let describe = |group_id: &String| {
        super::admit(&broker, &context, Operation::Describe, Some(group_id))?;
        if group_id.is_empty() {
            return Err(ErrorCode::INVALID_GROUP_ID);
        }
        let found = broker.groups.read_group(group_id, |group| to_described(group?, &image))?;
        let mut group = found.ok_or(ErrorCode::GROUP_ID_NOT_FOUND)?;
        let topics = group.members.iter().flat_map(|member| &member.assignment.topic_partitions);
        let names: BTreeSet<&String> = topics.map(|topic| &topic.topic_name).collect();
        if !names.into_iter().all(|name| context.authorize(Operation::Describe, Resource::Topic(name))) {
            return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
        }
        if request.include_authorized_operations {
            group.authorized_operations = authorized_operations(&context, &image, group_id);
        }
        Ok(group)
    };
    let mut named = BTreeSet::new();
    let groups = request.group_ids.iter().filter(|group_id| named.insert(*group_id)).map(|group_id| {
        let refused = |error: ErrorCode| {
            let is_missing = error == ErrorCode::GROUP_ID_NOT_FOUND;
            let error_message = is_missing.then(|| why_not_found(&broker, group_id, "share"));
            DescribedGroup { error_code: error.0, error_message, ..Default::default() }
        };
        DescribedGroup { group_id: group_id.clone(), ..describe(group_id).unwrap_or_else(refused) }
    });
    ShareGroupDescribeResponse { groups: groups.collect(), ..Default::default() }.into()
}

fn to_described(group: &Group, image: &Image) -> Option<DescribedGroup> {
    let share = group.share.as_ref()?;
    let member = |(member_id, member): (&String, &ShareMember)| {
        let existing = by_topic(&member.assigned).into_iter().filter_map(|(topic_id, partitions)| {
            Some(TopicPartitions { topic_id, topic_name: image.topics.by_id.get(&topic_id)?.name.clone(), partitions })
        });
        let metadata = member.metadata.clone();
        Member {
            member_id: member_id.clone(),
            rack_id: metadata.rack_id,
            member_epoch: member.epoch,
            client_id: metadata.client_id,
            client_host: metadata.client_host,
            subscribed_topic_names: metadata.subscribed_topic_names,
            assignment: Assignment { topic_partitions: existing.collect() },
        }
    };
    Some(DescribedGroup {
        group_state: group.state.name().to_owned(),
        group_epoch: share.epoch,
        assignment_epoch: share.assignment_epoch,
        assignor_name: ASSIGNOR_NAME.to_owned(),
        members: share.members.iter().map(member).collect(),
        ..Default::default()
    })
}
