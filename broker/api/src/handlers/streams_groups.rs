//! The APIs of streams groups (KIP-1071): keys 88, 89 and 93. Clients may use them while `streams.version` is 1.
//!
//! Apache Kafka stores the description of a topology only through a Java plugin. Kedge answers as a broker without one does.

use std::{collections::BTreeSet, sync::Arc};

use kedge_controller::topic_name;
use kedge_coordinator::groups::{
    consumer::Refusal,
    streams::{MISSING_INTERNAL_TOPICS, STREAMS_TYPE, StreamsBeat, StreamsReply},
};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::{Answer, ApiTable},
};
use kedge_protocol::{
    ErrorCode, Message, Request,
    internal_topics::is_internal,
    messages::{
        create_topics_request::CreatableTopic, streams_group_describe_response::DescribedGroup,
        streams_group_heartbeat_request::Topology, *,
    },
};

use super::{auto_creation, describe_groups_of_type::Describing};
use crate::services::Broker;

const DESCRIPTION_NOT_STORED: i8 = 1;
/// How many topics a message names.
const NAMED_MAX: usize = 3;

pub(super) fn serve(table: &mut ApiTable, broker: &Arc<Broker>) {
    serve_with_feature! {
        table, broker, has_streams_groups,
        StreamsGroupHeartbeatRequest => heartbeat,
        StreamsGroupDescribeRequest => describe,
        StreamsGroupTopologyDescriptionUpdateRequest => update_description,
    }
}

fn admit_member(broker: &Broker, context: &RequestContext, group_id: &str) -> Result<(), ErrorCode> {
    if !broker.image.load().image.features.has_streams_groups() {
        return Err(ErrorCode::UNSUPPORTED_VERSION);
    }
    let is_allowed = context.authorize(Operation::Read, Resource::Group(group_id));
    if is_allowed { Ok(()) } else { Err(ErrorCode::GROUP_AUTHORIZATION_FAILED) }
}

fn check_topics(context: &RequestContext, topology: &Topology) -> Result<(), Refusal> {
    let names = BTreeSet::from_iter(topology.subtopologies.iter().flat_map(|it| {
        let internal = it.repartition_source_topics.iter().chain(&it.state_changelog_topics).map(|topic| &topic.name);
        it.source_topics.iter().chain(&it.repartition_sink_topics).chain(internal)
    }));
    let those = |is_wrong: &dyn Fn(&str) -> bool| {
        let wrong = names.iter().filter(|name| is_wrong(name)).take(NAMED_MAX).map(|name| format!("{name:.255}"));
        Some(Vec::from_iter(wrong)).filter(|wrong| !wrong.is_empty()).map(|wrong| wrong.join(","))
    };
    let fault = if let Some(names) = those(&is_internal) {
        format!("Use of Kafka internal topics {names} in a Kafka Streams topology is prohibited.")
    } else if let Some(names) = those(&|name| topic_name::validate(name).is_err()) {
        format!("Topic names {names} are not valid topic names.")
    } else if names.iter().all(|name| context.authorize(Operation::Describe, Resource::Topic(name))) {
        return Ok(());
    } else {
        return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED.into());
    };
    Err(Refusal(ErrorCode::STREAMS_INVALID_TOPOLOGY, Some(fault)))
}

/// Creates internal topics in the member's name, if it may create all of them. Returns what the member is told of a failure.
async fn create(broker: &Arc<Broker>, context: &RequestContext, topics: Vec<CreatableTopic>) -> Option<String> {
    if !context.would_authorize(Operation::Create, Resource::Cluster) {
        let names = topics.iter().map(|topic| topic.name.as_str());
        let denied = Vec::from_iter(names.filter(|name| !context.authorize(Operation::Create, Resource::Topic(name))));
        if !denied.is_empty() {
            return Some(format!("; Unauthorized to CREATE on topics {:.4000}.", denied.join(", ")));
        }
    }
    let refused = auto_creation::create_as_given(broker, context, topics).await;
    let reasons =
        Vec::from_iter(refused.iter().take(NAMED_MAX).map(|(name, reason)| format!("{name} ({reason:.1000})")));
    let others = refused.len() - reasons.len();
    let others = if others > 0 { format!(" and {others} more") } else { String::new() };
    (!reasons.is_empty()).then(|| format!("; Creation failed: {}{others}.", reasons.join(", ")))
}

async fn beat(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: StreamsGroupHeartbeatRequest,
) -> Result<StreamsGroupHeartbeatResponse, Refusal> {
    admit_member(broker, context, &request.group_id)?;
    request.topology.iter().try_for_each(|topology| check_topics(context, topology))?;
    let image = broker.image.load().image;
    let beat = StreamsBeat {
        request,
        api_version: context.api_version,
        client_id: context.client_id.as_deref().unwrap_or_default().to_owned(),
        client_host: format!("/{}", context.client_address),
        topics: &image.topics,
    };
    let StreamsReply { mut response, missing_topics } = *broker.groups.streams_beat(beat).await?;
    if let Some(status) = response.status.iter_mut().flatten().find(|it| it.status_code == MISSING_INTERNAL_TOPICS) {
        status.status_detail.extend(create(broker, context, missing_topics).await);
    }
    Ok(response)
}

async fn heartbeat(
    broker: Arc<Broker>,
    context: RequestContext,
    request: StreamsGroupHeartbeatRequest,
) -> Answer<StreamsGroupHeartbeatResponse> {
    let refused = |Refusal(code, error_message)| StreamsGroupHeartbeatResponse {
        error_code: code.0,
        error_message,
        ..Default::default()
    };
    beat(&broker, &context, request).await.unwrap_or_else(refused).into()
}

fn topics_of(group: &DescribedGroup) -> BTreeSet<&String> {
    let subtopologies = group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten());
    let topics = subtopologies.flat_map(|it| {
        let internal = it.repartition_source_topics.iter().chain(&it.state_changelog_topics).map(|topic| &topic.name);
        it.source_topics.iter().chain(&it.repartition_sink_topics).chain(internal)
    });
    topics.collect()
}

async fn describe(
    broker: Arc<Broker>,
    context: RequestContext,
    request: StreamsGroupDescribeRequest,
) -> Answer<StreamsGroupDescribeResponse> {
    let describing = Describing {
        broker: &broker,
        context: &context,
        group_type: STREAMS_TYPE,
        is_enabled: broker.image.load().image.features.has_streams_groups(),
        include_authorized_operations: request.include_authorized_operations,
    };
    let topology_description_status = if request.include_topology_description { DESCRIPTION_NOT_STORED } else { 0 };
    let found = describing.each(&request.group_ids, |group| Some(group.streams.as_ref()?.described()), topics_of);
    let groups = found.map(|(group_id, found)| match found {
        Ok((group, authorized_operations)) => {
            DescribedGroup { group_id, authorized_operations, topology_description_status, ..group }
        }
        Err(Refusal(code, error_message)) => {
            DescribedGroup { group_id, error_code: code.0, error_message, ..Default::default() }
        }
    });
    StreamsGroupDescribeResponse { groups: groups.collect(), ..Default::default() }.into()
}

async fn update_description(
    broker: Arc<Broker>,
    context: RequestContext,
    request: StreamsGroupTopologyDescriptionUpdateRequest,
) -> Answer<StreamsGroupTopologyDescriptionUpdateResponse> {
    let (code, error_message) = match admit_member(&broker, &context, &request.group_id) {
        Ok(()) => {
            let text = "The broker has no streams group topology description plugin configured.";
            (ErrorCode::UNSUPPORTED_VERSION, Some(text.to_owned()))
        }
        Err(code) => (code, None),
    };
    StreamsGroupTopologyDescriptionUpdateResponse { error_code: code.0, error_message, ..Default::default() }.into()
}
