//! Creates the topics that clients ask for and that do not exist, like Kafka's `AutoTopicCreationManager`.
//!
//! A KRaft broker sends the request to the controller in the background, and tells the client that the topic is unknown. A broker on
//! ZooKeeper tells the client why a topic cannot be created, so it waits briefly for the controller.

use std::{sync::Arc, time::Duration};

use kedge_coordinator::{groups::consumer::Refusal, internal_topics};
use kedge_net::context::RequestContext;
use kedge_protocol::{
    ApiKey, ErrorCode,
    messages::{CreateTopicsRequest, create_topics_request::CreatableTopic},
};
use tokio::{
    sync::oneshot,
    time::{sleep, timeout},
};
use tracing::{error, info, warn};

use super::forward;
use crate::services::Broker;

/// The version of CreateTopics that the controller sees.
const CREATE_TOPICS_VERSION: i16 = 7;

/// How long the controller may take to create a coordinator's topic.
const INTERNAL_TIMEOUT_MS: i32 = 5_000;

/// How long a topic that was refused is not asked for again: clients come back ten times a second.
const REFUSED_PAUSE: Duration = Duration::from_secs(1);

/// How long a response waits for the controller. A client must still learn of leaders, and keep its session, while there is none.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Asks the controller for topics in the name of the client that wants them. Returns the error that the client gets for each.
pub(super) async fn create(broker: &Arc<Broker>, context: &RequestContext, topic_names: &[String]) -> Vec<ErrorCode> {
    let answered = ask(
        broker,
        context,
        topic_names.iter().map(|name| internal_topics::creatable(&broker.config, name)).collect(),
        false,
    );
    if broker.link.load().link.forwards() {
        return vec![ErrorCode::UNKNOWN_TOPIC_OR_PARTITION; topic_names.len()];
    }
    // Without an answer, the client asks again.
    let _ = timeout(ANSWER_TIMEOUT, answered).await;
    let asked = broker.auto_creation.asked();
    let error = |name: &String| Some(asked.get(name)?.as_ref()?.0).filter(|error| is_about_the_topic(*error));
    topic_names.iter().map(|name| error(name).unwrap_or(ErrorCode::LEADER_NOT_AVAILABLE)).collect()
}

/// Asks for topics with the sizes and configs that a client has given. Returns those that the controller has refused, with its reasons.
pub(super) async fn create_as_given(
    broker: &Arc<Broker>,
    context: &RequestContext,
    topics: Vec<CreatableTopic>,
) -> Vec<(String, String)> {
    let names = Vec::from_iter(topics.iter().map(|topic| topic.name.clone()));
    // Without an answer, the client asks again.
    let _ = timeout(ANSWER_TIMEOUT, ask(broker, context, topics, false)).await;
    let asked = broker.auto_creation.asked();
    let refusal = |name: String| {
        let Refusal(error, reason) = asked.get(&name)?.clone()?;
        Some((name, reason.unwrap_or_else(|| error.message().to_owned())))
    };
    names.into_iter().filter_map(refusal).collect()
}

/// Asks for the topic of a coordinator that a client looks for, in this broker's own name.
pub(super) fn create_internal(broker: &Arc<Broker>, context: &RequestContext, topic_name: &str) {
    drop(ask(broker, context, vec![internal_topics::creatable(&broker.config, topic_name)], true));
}

/// Asks for those topics that are not being asked for already. The channel closes when the controller has answered.
fn ask(
    broker: &Arc<Broker>,
    context: &RequestContext,
    mut topics: Vec<CreatableTopic>,
    is_own: bool,
) -> oneshot::Receiver<()> {
    let (waiting, answered) = oneshot::channel();
    {
        let mut asked = broker.auto_creation.asked();
        topics.retain(|topic| !asked.contains_key(&topic.name));
        asked.extend(topics.iter().map(|topic| (topic.name.clone(), None)));
    }
    let topic_names = Vec::from_iter(topics.iter().map(|topic| topic.name.clone()));
    if topic_names.is_empty() {
        return answered;
    }
    // The original request is another; the controller must see a CreateTopics of a version it can parse.
    let forwarded =
        RequestContext { api_key: ApiKey::CREATE_TOPICS, api_version: CREATE_TOPICS_VERSION, ..context.clone() };
    let broker = broker.clone();
    tokio::spawn(async move {
        let is_created = are_created(&broker, &forwarded, topics, &topic_names, is_own).await;
        drop(waiting);
        if !is_created {
            sleep(REFUSED_PAUSE).await;
        }
        let mut asked = broker.auto_creation.asked();
        for name in &topic_names {
            asked.remove(name);
        }
    });
    answered
}

/// Whether the controller has refused the topic itself. Other errors concern this request, and say nothing to the client.
fn is_about_the_topic(error: ErrorCode) -> bool {
    [
        ErrorCode::INVALID_TOPIC_EXCEPTION,
        ErrorCode::INVALID_REPLICATION_FACTOR,
        ErrorCode::INVALID_PARTITIONS,
        ErrorCode::INVALID_CONFIG,
        ErrorCode::POLICY_VIOLATION,
    ]
    .contains(&error)
}

async fn are_created(
    broker: &Broker,
    context: &RequestContext,
    topics: Vec<CreatableTopic>,
    topic_names: &[String],
    is_own: bool,
) -> bool {
    if is_own
        && let Some(shortage) = internal_topics::shortage(&broker.config, &broker.image.load().image, &topic_names[0])
    {
        error!("{shortage}");
        return false;
    }
    let timeout_ms = if is_own { INTERNAL_TIMEOUT_MS } else { broker.config.request_timeout_ms };
    let request = CreateTopicsRequest { topics, timeout_ms, validate_only: false };
    info!(topics = ?topic_names, "asking the controller to auto-create topics");
    let created = match is_own {
        true => forward::create_internal_topics(broker, context, &request).await,
        false => forward::create_topics(broker, context, &request).await,
    };
    let is_there = |code: i16| [ErrorCode::NONE.0, ErrorCode::TOPIC_ALREADY_EXISTS.0].contains(&code);
    match &created {
        Ok(response) => {
            for topic in response.topics.iter().filter(|topic| !is_there(topic.error_code)) {
                let (error, reason) = (ErrorCode(topic.error_code), topic.error_message.as_deref());
                warn!(topic = topic.name, %error, reason, "the controller rejected the auto-creation of a topic");
                if let Some(refusal) = broker.auto_creation.asked().get_mut(&topic.name) {
                    *refusal = Some(Refusal(error, topic.error_message.clone()));
                }
            }
        }
        Err(error) => warn!(topics = ?topic_names, %error, "the request to auto-create topics failed"),
    }
    created.is_ok_and(|response| response.topics.iter().all(|topic| is_there(topic.error_code)))
}
