//! CreateTopics (19), DeleteTopics (20) and CreatePartitions (37) on the controller.

use kedge_controller::{ApiError, deletion, partitions, topics};
use kedge_metadata_state::Authority;
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode, Uuid,
    messages::{
        CreatePartitionsRequest, CreatePartitionsResponse, CreateTopicsRequest, CreateTopicsResponse,
        DeleteTopicsRequest, DeleteTopicsResponse,
        create_partitions_response::CreatePartitionsTopicResult,
        create_topics_response::{CreatableTopicConfigs, CreatableTopicResult},
        delete_topics_response::DeletableTopicResult,
    },
};
use tracing::info;

use super::outcome;
use crate::{api::admin::Refusable, mutation_quotas::Mutator, runtime::ControllerHandle};

/// Applications get the first three in normal use, and the authorizer logs its own denials.
const UNLOGGED_RESULTS: [ErrorCode; 4] = [
    ErrorCode::NONE,
    ErrorCode::TOPIC_ALREADY_EXISTS,
    ErrorCode::THROTTLING_QUOTA_EXCEEDED,
    ErrorCode::TOPIC_AUTHORIZATION_FAILED,
];
/// How many topics of one CreateTopics request get their own line in the log.
const LOGGED_FAILURES_MAX: usize = 10;
/// More than the longest valid topic name has.
const LOGGED_CHARS_MAX: usize = 300;

pub(crate) async fn create_topics(
    controller: ControllerHandle,
    context: RequestContext,
    request: CreateTopicsRequest,
) -> Answer<CreateTopicsResponse> {
    let may_create_any = context.would_authorize(Operation::Create, Resource::Cluster);
    let may_create = |name: &str| may_create_any || context.authorize(Operation::Create, Resource::Topic(name));
    let (allowed, refused): (Vec<_>, Vec<_>) = request.topics.iter().partition(|topic| may_create(&topic.name));
    let mut answers: Vec<CreatableTopicResult> = refused
        .into_iter()
        .map(|topic| CreatableTopicResult {
            name: topic.name.clone(),
            error_code: ErrorCode::TOPIC_AUTHORIZATION_FAILED.0,
            ..Default::default()
        })
        .collect();
    let asked = topics::CreateTopicsRequest {
        topics: allowed
            .into_iter()
            .map(|topic| topics::CreatableTopic {
                name: topic.name.clone(),
                num_partitions: topic.num_partitions,
                replication_factor: topic.replication_factor,
                assignments: topic
                    .assignments
                    .iter()
                    .map(|assignment| (assignment.partition_index, assignment.broker_ids.clone()))
                    .collect(),
                configs: topic.configs.iter().map(|config| (config.name.clone(), config.value.clone())).collect(),
            })
            .collect(),
        validate_only: request.validate_only,
    };
    let mutator = Mutator::new(context.client(), context.api_version >= 6);
    let decided = controller.decide(move |context, soft| {
        let mut decision = topics::create_topics(context, &asked);
        let topic_of = |it: &topics::CreateTopicResult| it.result.as_ref().ok().map(|topic| topic.topic_id);
        let refuse = |it: &mut topics::CreateTopicResult, error| it.result = Err(error);
        let throttle_ms = mutator.limit(context, &mut soft.mutations, &mut decision, topic_of, refuse);
        decision.map(|results| (results, throttle_ms))
    });
    let response = match decided.await {
        Err(error) => request.refused(error.error_code(), &error.to_string()),
        Ok((results, throttle_time_ms)) => {
            answers.extend(results.into_iter().map(|result| created(&context, result)));
            CreateTopicsResponse { topics: answers, throttle_time_ms }
        }
    };
    if !request.validate_only {
        log_failures(&response);
    }
    response.into()
}

/// Many applications ignore the result of CreateTopics, so the log may be the only place that says why a topic is missing.
fn log_failures(response: &CreateTopicsResponse) {
    let mut failures = response.topics.iter().filter(|topic| !UNLOGGED_RESULTS.contains(&ErrorCode(topic.error_code)));
    for failure in failures.by_ref().take(LOGGED_FAILURES_MAX) {
        let error = ErrorCode(failure.error_code);
        let reason = failure.error_message.as_deref().unwrap_or_default();
        info!(topic = ?shortened(&failure.name), %error, reason = ?shortened(reason), "CreateTopics returned an error for a topic");
    }
    let count = failures.count();
    if count > 0 {
        info!(count, "CreateTopics returned an error for more topics of the same request");
    }
}

/// A client can send a name of any length, and an error message can repeat it.
fn shortened(text: &str) -> &str {
    text.char_indices().nth(LOGGED_CHARS_MAX).map_or(text, |(end, _)| &text[..end])
}

fn created(context: &RequestContext, result: topics::CreateTopicResult) -> CreatableTopicResult {
    let (error_code, error_message) = outcome(&result.result);
    let mut answer = CreatableTopicResult { name: result.name, error_code, error_message, ..Default::default() };
    if let Ok(topic) = result.result {
        answer.topic_id = topic.topic_id;
        if !context.would_authorize(Operation::DescribeConfigs, Resource::Topic(&answer.name)) {
            answer.topic_config_error_code = ErrorCode::TOPIC_AUTHORIZATION_FAILED.0;
            (answer.num_partitions, answer.replication_factor) = (-1, -1);
            return answer;
        }
        answer.num_partitions = topic.num_partitions;
        answer.replication_factor = topic.replication_factor;
        let configs = topic.configs.into_iter().map(|config| CreatableTopicConfigs {
            name: config.name.to_owned(),
            value: Some(config.value),
            read_only: false,
            config_source: config.source as i8,
            is_sensitive: false,
        });
        answer.configs = Some(configs.collect());
    }
    answer
}

pub(crate) async fn delete_topics(
    controller: ControllerHandle,
    context: RequestContext,
    request: DeleteTopicsRequest,
) -> Answer<DeleteTopicsResponse> {
    // The name may belong to another topic than the id by now, so neither is deleted.
    let (ambiguous, topics): (Vec<_>, Vec<_>) =
        request.topics.iter().partition(|topic| topic.name.is_some() && topic.topic_id != Uuid::ZERO);
    let by_state = topics.iter().map(|topic| match &topic.name {
        Some(name) => deletion::TopicSelector::Name(name.clone()),
        None => deletion::TopicSelector::Id(topic.topic_id),
    });
    let by_name = request.topic_names.iter().map(|name| deletion::TopicSelector::Name(name.clone()));
    let selectors: Vec<_> = by_name.chain(by_state).collect();
    let asker = context.clone();
    let mutator = Mutator::new(context.client(), context.api_version >= 5);
    let decided = controller.decide(move |context, soft| {
        let may_delete_any = asker.would_authorize(Operation::Delete, Resource::Cluster);
        // Permissions are given by name; of a topic that does not exist there is nothing to protect.
        let name_of = |selector: &deletion::TopicSelector| match selector {
            deletion::TopicSelector::Name(name) => Some(name.clone()),
            deletion::TopicSelector::Id(topic_id) => {
                context.image.topics.by_id.get(topic_id).map(|topic| topic.name.clone())
            }
        };
        let may = |operation, selector: &deletion::TopicSelector| {
            name_of(selector).is_none_or(|name| asker.authorize(operation, Resource::Topic(&name)))
        };
        let (allowed, refused): (Vec<_>, Vec<_>) =
            selectors.iter().cloned().partition(|selector| may_delete_any || may(Operation::Delete, selector));
        // Who may see a topic is told its name, though he asked by its id.
        let refused = refused.into_iter().map(|selector| {
            let name = name_of(&selector);
            let shown = name.filter(|name| asker.would_authorize(Operation::Describe, Resource::Topic(name)));
            // Only Kafka's quorum controller checks that the topic exists before it checks the permission to delete it.
            let is_missing = context.image.dialect.authority == Authority::KRaft
                && shown.as_ref().is_some_and(|name| context.image.topics.get(name).is_none());
            let error =
                if is_missing { ErrorCode::UNKNOWN_TOPIC_OR_PARTITION } else { ErrorCode::TOPIC_AUTHORIZATION_FAILED };
            let result = Err(error.into());
            (deletion::DeleteTopicResult { selector, result }, shown)
        });
        let refused: Vec<_> = refused.collect();
        let mut decision = deletion::delete_topics(context, &allowed);
        let topic_of = |it: &deletion::DeleteTopicResult| it.result.as_ref().ok().map(|(_, topic_id)| *topic_id);
        let refuse = |it: &mut deletion::DeleteTopicResult, error| it.result = Err(error);
        let throttle_ms = mutator.limit(context, &mut soft.mutations, &mut decision, topic_of, refuse);
        decision.map(|results| {
            (results.into_iter().map(|result| (result, None)).chain(refused).collect::<Vec<_>>(), throttle_ms)
        })
    });
    let decided = decided.await;
    let (results, throttle_time_ms) = match decided {
        Ok(results) => results,
        Err(error) => return request.refused(error.error_code(), &error.to_string()).into(),
    };
    let responses = results.into_iter().map(|(result, shown)| {
        let (error_code, error_message) = outcome(&result.result);
        let (name, topic_id) = match (result.result, result.selector) {
            (Ok((name, topic_id)), _) => (Some(name), topic_id),
            (Err(_), deletion::TopicSelector::Name(name)) => (Some(name), Uuid::ZERO),
            (Err(_), deletion::TopicSelector::Id(topic_id)) => (shown, topic_id),
        };
        let mut answer = DeletableTopicResult { name, topic_id, error_code, error_message };
        // Versions before 3 do not know TOPIC_DELETION_DISABLED.
        if answer.error_code == ErrorCode::TOPIC_DELETION_DISABLED.0 && context.api_version < 3 {
            answer.error_code = ErrorCode::INVALID_REQUEST.0;
        }
        answer
    });
    let ambiguous = ambiguous.into_iter().map(|topic| DeletableTopicResult {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        error_code: ErrorCode::INVALID_REQUEST.0,
        error_message: Some("You may not specify both topic name and topic id.".to_owned()),
    });
    DeleteTopicsResponse { responses: responses.chain(ambiguous).collect(), throttle_time_ms }.into()
}

pub(crate) async fn create_partitions(
    controller: ControllerHandle,
    context: RequestContext,
    request: CreatePartitionsRequest,
) -> Answer<CreatePartitionsResponse> {
    let may_alter = |name: &str| context.authorize(Operation::Alter, Resource::Topic(name));
    let (allowed, refused): (Vec<_>, Vec<_>) = request.topics.iter().partition(|topic| may_alter(&topic.name));
    let asked = partitions::CreatePartitionsRequest {
        topics: allowed
            .into_iter()
            .map(|topic| partitions::CreatePartitionsTopic {
                name: topic.name.clone(),
                count: topic.count,
                assignments: topic
                    .assignments
                    .as_ref()
                    .map(|all| all.iter().map(|assignment| assignment.broker_ids.clone()).collect()),
            })
            .collect(),
        validate_only: request.validate_only,
    };
    let mutator = Mutator::new(context.client(), context.api_version >= 3);
    let decided = controller.decide(move |context, soft| {
        let mut decision = partitions::create_partitions(context, &asked);
        let by_name = &context.image.topics.by_name;
        let topic_of =
            |it: &partitions::CreatePartitionsResult| by_name.get(&it.name).filter(|_| it.result.is_ok()).copied();
        let refuse = |it: &mut partitions::CreatePartitionsResult, error| it.result = Err(error);
        let throttle_ms = mutator.limit(context, &mut soft.mutations, &mut decision, topic_of, refuse);
        decision.map(|results| (results, throttle_ms))
    });
    let (results, throttle_time_ms) = match decided.await {
        Ok(results) => results,
        Err(error) => return request.refused(error.error_code(), &error.to_string()).into(),
    };
    let denied = refused.into_iter().map(|topic| partitions::CreatePartitionsResult {
        name: topic.name.clone(),
        result: Err(ApiError::from(ErrorCode::TOPIC_AUTHORIZATION_FAILED)),
    });
    let answers = results.into_iter().chain(denied).map(|result| {
        let (error_code, error_message) = outcome(&result.result);
        CreatePartitionsTopicResult { name: result.name, error_code, error_message }
    });
    CreatePartitionsResponse { results: answers.collect(), throttle_time_ms }.into()
}
