//! ConsumerGroupDescribe (key 69), versions 0–1, while `group.version` is 1. A classic group is not found: clients then ask DescribeGroups.
//!
//! - v1: the protocol that each member speaks.

use std::{collections::BTreeSet, sync::Arc};

use kedge_coordinator::groups::{
    consumer::{ConsumerMember, Partitions, Refusal, by_topic},
    group::Group,
};
use kedge_metadata_state::Image;
use kedge_net::{context::RequestContext, dispatch::Answer};
use kedge_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse,
    consumer_group_describe_response::{Assignment, DescribedGroup, Member, TopicPartitions},
};

use super::describe_groups_of_type::Describing;
use crate::services::Broker;

const CLASSIC_MEMBER: i8 = 0;
const CONSUMER_MEMBER: i8 = 1;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: ConsumerGroupDescribeRequest,
) -> Answer<ConsumerGroupDescribeResponse> {
    let image = broker.image.load().image;
    let describing = Describing {
        broker: &broker,
        context: &context,
        group_type: "consumer",
        is_enabled: image.features.has_group_version(),
        include_authorized_operations: request.include_authorized_operations,
    };
    let found = describing.each(&request.group_ids, |group| to_described(group, &image), topics_of);
    let groups = found.map(|(group_id, found)| match found {
        Ok((group, authorized_operations)) => DescribedGroup { group_id, authorized_operations, ..group },
        Err(Refusal(code, message)) => {
            // The admin client of Kafka 4 shows this text if the group is no classic one either.
            let error_message = message.filter(|_| context.api_version > 0);
            DescribedGroup { group_id, error_code: code.0, error_message, ..Default::default() }
        }
    });
    ConsumerGroupDescribeResponse { groups: groups.collect(), ..Default::default() }.into()
}

fn topics_of(group: &DescribedGroup) -> BTreeSet<&String> {
    let assignments = group.members.iter().flat_map(|member| [&member.assignment, &member.target_assignment]);
    assignments.flat_map(|it| &it.topic_partitions).map(|it| &it.topic_name).collect()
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
