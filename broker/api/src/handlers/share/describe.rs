//! ShareGroupDescribe (key 77), version 1.

use std::{collections::BTreeSet, sync::Arc};

use kedge_coordinator::groups::{
    consumer::{Refusal, by_topic},
    group::Group,
    share::{ASSIGNOR_NAME, ShareMember},
};
use kedge_metadata_state::Image;
use kedge_net::{context::RequestContext, dispatch::Answer};
use kedge_protocol::messages::{
    ShareGroupDescribeRequest, ShareGroupDescribeResponse,
    share_group_describe_response::{Assignment, DescribedGroup, Member, TopicPartitions},
};

use crate::{handlers::describe_groups_of_type::Describing, services::Broker};

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: ShareGroupDescribeRequest,
) -> Answer<ShareGroupDescribeResponse> {
    let image = broker.image.load().image;
    let describing = Describing {
        broker: &broker,
        context: &context,
        group_type: "share",
        is_enabled: image.features.has_share_groups(),
        include_authorized_operations: request.include_authorized_operations,
    };
    let found = describing.each(&request.group_ids, |group| to_described(group, &image), topics_of);
    let groups = found.map(|(group_id, found)| match found {
        Ok((group, authorized_operations)) => DescribedGroup { group_id, authorized_operations, ..group },
        Err(Refusal(code, error_message)) => {
            DescribedGroup { group_id, error_code: code.0, error_message, ..Default::default() }
        }
    });
    ShareGroupDescribeResponse { groups: groups.collect(), ..Default::default() }.into()
}

fn topics_of(group: &DescribedGroup) -> BTreeSet<&String> {
    group.members.iter().flat_map(|member| &member.assignment.topic_partitions).map(|topic| &topic.topic_name).collect()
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
