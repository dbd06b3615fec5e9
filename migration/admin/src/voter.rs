//! Asks one voter whether it runs Kedge or Apache Kafka, and what its part in the quorum is.

pub mod error;

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use kedge_client::tool::ToolError;
use kedge_collector::link::{Limit, Link};
use kedge_health::facts::FailureKind;
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    canary,
    handover::voters::VoterFacts,
    node_api::{NodeReply, NodeRequest},
};
use kedge_net::{connector::SharedConnector, node_api};
use kedge_protocol::{
    ApiKey, ErrorCode,
    messages::{CreateTopicsRequest, create_topics_request::CreatableTopic},
};

use self::error::IdentifyError;

/// How long a voter may take to answer.
pub(crate) const VOTER_TIMEOUT: Duration = Duration::from_secs(5);
pub(crate) const VOTER_LIMIT: Limit = Limit::Each(VOTER_TIMEOUT);
/// The first version of Vote that supports pre-vote. It identifies Apache Kafka 4.
const PRE_VOTE_VERSION: i16 = 2;

/// The program that answers at a controller's address.
pub enum Answer {
    Kedge(VoterFacts),
    ApacheKafka {
        is_version_4: bool,
        /// Its ID and the voters' log end offsets, if it is the leader.
        as_leader: Option<(BrokerId, BTreeMap<BrokerId, i64>)>,
    },
}

fn no_answer(reason: impl ToString) -> IdentifyError {
    IdentifyError::NoAnswer(reason.to_string())
}

/// Asks one controller.
pub async fn identify(connector: &SharedConnector, address: &str) -> Result<Answer, IdentifyError> {
    match node_api::call(connector, address, &NodeRequest::HandoverVoter, VOTER_TIMEOUT).await {
        Ok(NodeReply::HandoverVoter(facts)) => Ok(Answer::Kedge(facts)),
        Ok(NodeReply::Refused { problems }) => Err(IdentifyError::Refused(problems)),
        Ok(_) => Err(IdentifyError::NotAController(address.to_owned())),
        Err(error) if error.is_foreign() => tokio::time::timeout(VOTER_TIMEOUT, ask_apache_kafka(connector, address))
            .await
            .map_err(|_| no_answer(format!("{address}: no answer within {VOTER_TIMEOUT:?}")))?,
        Err(error) => Err(no_answer(error)),
    }
}

/// The leader of a quorum of Apache Kafka.
pub struct ApacheLeader {
    pub node_id: BrokerId,
    pub address: String,
    /// It runs with `zookeeper.metadata.migration.enable`.
    pub is_migrating: bool,
}

/// None if none of these controllers answers as the leader.
pub async fn apache_leader(connector: &SharedConnector, addresses: &[String]) -> Option<ApacheLeader> {
    let ask = async |address: &String| {
        let mut link = Link::open(connector, address, VOTER_LIMIT).await.ok()?;
        let node_id = link.describe_quorum().await.ok()?.leader_id;
        Some(ApacheLeader { node_id, address: address.clone(), is_migrating: link.served().zk_migration_ready })
    };
    join_all(addresses.iter().map(ask)).await.into_iter().flatten().next()
}

/// Whether a broker gets an answer to a request that it forwards to its controller. It only validates a new topic.
pub async fn has_controller(connector: &SharedConnector, address: &str) -> Result<bool, ToolError> {
    let topic = CreatableTopic {
        name: canary::TOPIC.to_owned(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: VOTER_TIMEOUT.as_millis() as i32, validate_only: true };
    let mut link = Link::open(connector, address, VOTER_LIMIT).await.map_err(ToolError::new)?;
    // A broker that knows no controller keeps the request until it does.
    let response = link.call(&request).await;
    Ok(response.is_ok_and(|it| it.topics.iter().all(|topic| topic.error_code != ErrorCode::NOT_CONTROLLER.0)))
}

async fn ask_apache_kafka(connector: &SharedConnector, address: &str) -> Result<Answer, IdentifyError> {
    let mut link = Link::open(connector, address, VOTER_LIMIT).await.map_err(no_answer)?;
    let Some(vote_version) = link.version_of(ApiKey::VOTE) else {
        return Err(IdentifyError::NotAController(address.to_owned()));
    };
    let as_leader = match link.describe_quorum().await {
        Ok(described) => Some((described.leader_id, described.log_end_offsets())),
        Err(failure) if failure.kind == FailureKind::NotLeader => None,
        Err(failure) => return Err(no_answer(failure)),
    };
    Ok(Answer::ApacheKafka { is_version_4: vote_version >= PRE_VOTE_VERSION, as_leader })
}
