//! Asks one voter whether it runs Kedge or Apache Kafka, and what its part in the quorum is.

pub mod error;

use std::{collections::BTreeMap, time::Duration};

use kedge_client::{admin::ANY_VERSION, peer::Peer};
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    handover::voters::VoterFacts,
    node_api::{NodeReply, NodeRequest},
};
use kedge_net::{connector::SharedConnector, node_api};
use kedge_protocol::{ErrorCode, messages::VoteRequest};

use self::error::IdentifyError;

/// How long a voter may take to answer.
pub(crate) const VOTER_TIMEOUT: Duration = Duration::from_secs(5);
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

async fn ask_apache_kafka(connector: &SharedConnector, address: &str) -> Result<Answer, IdentifyError> {
    let mut peer = Peer::connect(connector, address, "kedge-handover").await.map_err(no_answer)?;
    let Some(vote_version) = peer.version::<VoteRequest>(ANY_VERSION) else {
        return Err(IdentifyError::NotAController(address.to_owned()));
    };
    let described = peer.describe_quorum().await.map_err(no_answer)?;
    if described.error_code != ErrorCode::NONE.0 {
        return Err(no_answer(format!("{address}: {}", ErrorCode(described.error_code).name())));
    }
    // Only the leader describes the quorum without an error.
    let mut partitions = described.topics.iter().flat_map(|topic| &topic.partitions);
    let as_leader = partitions.find(|partition| partition.error_code == ErrorCode::NONE.0).map(|partition| {
        let offsets = partition.current_voters.iter().map(|voter| (voter.replica_id, voter.log_end_offset));
        (partition.leader_id, offsets.collect())
    });
    Ok(Answer::ApacheKafka { is_version_4: vote_version >= PRE_VOTE_VERSION, as_leader })
}
