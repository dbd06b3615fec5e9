//! ConsumerGroupDescribe (key 69), versions 0–1, while `group.version` is 1. A classic group is not found: clients then ask DescribeGroups.
//!
//! A group is refused as a whole to whom may not see one of its topics. It is answered once, however often it is named.
//!
//! - v1: the protocol that each member speaks.

use std::{collections::BTreeSet, sync::Arc};

use kedge_coordinator::groups::{
    consumer::{ConsumerMember, Partitions, by_topic},
    group::Group,
};
use kedge_metadata_state::Image;
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse,
        consumer_group_describe_response::{Assignment, DescribedGroup, Member, TopicPartitions},
    },
};

use crate::services::Broker;

const CLASSIC_MEMBER: i8 = 0;
const CONSUMER_MEMBER: i8 = 1;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: ConsumerGroupDescribeRequest,
) -> Answer<ConsumerGroupDescribeResponse> {
    let image = broker.image.load().image;
    let describe = |group_id: &String| {
        if !image.features.has_group_version() {
            return Err(ErrorCode::UNSUPPORTED_VERSION);
        }
        if !context.authorize(Operation::Describe, Resource::Group(group_id)) {
            return Err(ErrorCode::GROUP_AUTHORIZATION_FAILED);
        }
        let found = broker.groups.read_group(group_id, |group| to_described(group?, &image))?;
        let mut group = found.ok_or(ErrorCode::GROUP_ID_NOT_FOUND)?;
        let assignments = group.members.iter().flat_map(|member| [&member.assignment, &member.target_assignment]);
        let names: BTreeSet<&String> =
            assignments.flat_map(|it| &it.topic_partitions).map(|it| &it.topic_name).collect();
        if !names.into_iter().all(|name| context.authorize(Operation::Describe, Resource::Topic(name))) {
            return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
        }
        if request.include_authorized_operations {
            group.authorized_operations = super::describe_groups::authorized_operations(&context, &image, group_id);
        }
        Ok(group)
    };
    let mut named = BTreeSet::new();
    let groups = request.group_ids.iter().filter(|group_id| named.insert(*group_id)).map(|group_id| {
        let refused = |error: ErrorCode| {
            // The admin client of Kafka 4 shows this text if the group is no classic one either.
            let is_explained = error == ErrorCode::GROUP_ID_NOT_FOUND && context.api_version > 0;
            let error_message =
                is_explained.then(|| super::describe_groups::why_not_found(&broker, group_id, "consumer"));
            DescribedGroup { error_code: error.0, error_message, ..Default::default() }
        };
        DescribedGroup { group_id: group_id.clone(), ..describe(group_id).unwrap_or_else(refused) }
    });
    ConsumerGroupDescribeResponse { groups: groups.collect(), ..Default::default() }.into()
}

fn to_described(group: &Group, image: &Image) -> Option<DescribedGroup> {
    let (consumer, topics) = (group.consumer.as_ref()?, &image.topics);
    let named = |partitions: &Partitions| {
        let existing = by_topic(partitions).into_iter().filter_map(|(topic_id, partitions)| {
            Some(TopicPartitions { topic_id, topic_name: topics.by_id.get(&topic_id)?.name.clone(), partitions })
        });
        Assignment { topic_partitions: existing.collect() }
    };
    let member = |(member_id, member): (&String, &ConsumerMember)| {
        let metadata = member.metadata.clone();
        Member {
            member_id: member_id.clone(),
            instance_id: metadata.instance_id,
            rack_id: metadata.rack_id,
            member_epoch: member.holding.epoch,
            client_id: metadata.client_id,
            client_host: metadata.client_host,
            subscribed_topic_names: metadata.subscribed_topic_names,
            subscribed_topic_regex: Some(metadata.subscribed_topic_regex.unwrap_or_default()),
            // Kafka 4.4 includes what the member has yet to revoke, because it still reads that.
            assignment: match image.features.follows_kafka_4() {
                true => named(&(&member.holding.assigned | &member.holding.revoking)),
                false => named(&member.holding.assigned),
            },
            target_assignment: named(&member.target),
            member_type: if member.is_classic() { CLASSIC_MEMBER } else { CONSUMER_MEMBER },
        }
    };
    Some(DescribedGroup {
        group_state: group.state.name().to_owned(),
        group_epoch: consumer.epoch,
        assignment_epoch: consumer.assignment_epoch,
        assignor_name: consumer.assignor().name().to_owned(),
        members: consumer.members.iter().map(member).collect(),
        ..Default::default()
    })
}
