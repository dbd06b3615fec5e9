//! Asks each voter what runs on it. Unlike the other commands, this needs no active controller, and works with Apache Kafka voters too.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    handover::voters::{Leader, Voter, VoterFacts, Voters},
    node_api::{NodeReply, NodeRequest},
};
use kedge_net::{connector::SharedConnector, node_api};
use kedge_protocol::{
    ErrorCode,
    messages::{DescribeClusterRequest, VoteRequest},
};

use crate::{Peer, ToolError, admin::ANY_VERSION, migrate::Places, servers};

/// How long a voter may take to answer.
const VOTER_TIMEOUT: Duration = Duration::from_secs(5);
/// The version of Vote that has the pre-vote.
const PRE_VOTE_VERSION: i16 = 2;
/// DescribeCluster's EndpointType for controllers.
const ENDPOINT_TYPE_CONTROLLERS: i8 = 2;

/// What answers at a controller's address.
pub(crate) enum Answer {
    Kedge(VoterFacts),
    ApacheKafka {
        is_version_4: bool,
        /// Its ID and the voters' log end offsets, if it is the leader.
        as_leader: Option<(BrokerId, BTreeMap<BrokerId, i64>)>,
    },
}

/// Asks one controller. The error says why it cannot take part in a handover.
pub(super) async fn ask(connector: &SharedConnector, address: &str) -> Result<Answer, String> {
    let answer = identify(connector, address).await?;
    answer.ok_or_else(|| format!("{address} is not a controller, or runs an older version of Kedge"))
}

/// The same, with None for a node that does not serve Kafka's Raft protocol, such as a voter that runs an older version of Kedge.
pub(crate) async fn identify(connector: &SharedConnector, address: &str) -> Result<Option<Answer>, String> {
    match node_api::call(connector, address, &NodeRequest::HandoverVoter, VOTER_TIMEOUT).await {
        Ok(NodeReply::HandoverVoter(facts)) => Ok(Some(Answer::Kedge(facts))),
        Ok(NodeReply::Refused { problems }) => {
            let reasons = problems.iter().map(|problem| format!("{} {}", problem.code, problem.places.join(", ")));
            Err(reasons.collect::<Vec<_>>().join("; "))
        }
        Ok(_) => Err(format!("{address} is not a controller")),
        Err(error) if error.is_foreign() => tokio::time::timeout(VOTER_TIMEOUT, ask_apache_kafka(connector, address))
            .await
            .map_err(|_| format!("{address}: no answer within {VOTER_TIMEOUT:?}"))?
            .map_err(|error| error.to_string()),
        Err(error) => Err(error.to_string()),
    }
}

async fn ask_apache_kafka(connector: &SharedConnector, address: &str) -> Result<Option<Answer>, ToolError> {
    let mut peer = Peer::connect(connector, address, "kedge-handover").await?;
    let Some(vote_version) = peer.version::<VoteRequest>(ANY_VERSION) else {
        return Ok(None);
    };
    let described = peer.describe_quorum().await?;
    if described.error_code != ErrorCode::NONE.0 {
        return Err(ToolError(format!("{address}: {}", ErrorCode(described.error_code).name())));
    }
    // Only the leader describes the quorum without an error.
    let mut partitions = described.topics.iter().flat_map(|topic| &topic.partitions);
    let as_leader = partitions.find(|partition| partition.error_code == ErrorCode::NONE.0).map(|partition| {
        let offsets = partition.current_voters.iter().map(|voter| (voter.replica_id, voter.log_end_offset));
        (partition.leader_id, offsets.collect())
    });
    Ok(Some(Answer::ApacheKafka { is_version_4: vote_version >= PRE_VOTE_VERSION, as_leader }))
}

/// The quorum, and how to reach its voters.
pub(super) struct Quorum {
    pub(super) connector: SharedConnector,
    pub(super) cluster_id: String,
    pub(super) addresses: BTreeMap<BrokerId, String>,
}

/// What the voters said at one time.
pub(super) struct Survey {
    pub(super) voters: Voters,
    pub(super) log_end_offsets: BTreeMap<BrokerId, i64>,
    /// What each Kedge voter said.
    pub(super) facts: BTreeMap<BrokerId, VoterFacts>,
}

impl Quorum {
    /// Learns the cluster and its voters from the first controller that answers.
    pub(super) async fn find(places: &Places) -> Result<Quorum, ToolError> {
        places.find_controllers()?;
        let connector = places.to_controllers();
        let mut reasons = Vec::new();
        for address in &places.controllers {
            let found = match ask(&connector, address).await {
                Ok(Answer::Kedge(facts)) => Ok((facts.cluster_id, facts.voters)),
                Ok(Answer::ApacheKafka { .. }) => registered_controllers(&connector, address).await,
                Err(reason) => Err(ToolError(reason)),
            };
            match found {
                Ok((cluster_id, addresses)) => return Ok(Quorum { connector, cluster_id, addresses }),
                Err(reason) => reasons.push(reason.to_string()),
            }
        }
        places.logins.check()?;
        Err(ToolError(format!("no controller answers: {}", reasons.join("; "))))
    }

    /// Asks all voters at once.
    pub(super) async fn survey(&self) -> Survey {
        let asked = self.addresses.iter().map(async |(id, address)| (*id, ask(&self.connector, address).await));
        let mut voters = BTreeMap::new();
        let mut log_end_offsets = BTreeMap::new();
        let mut all_facts = BTreeMap::new();
        let mut seen_by_apache_leader = BTreeMap::new();
        for (id, answer) in join_all(asked).await {
            let voter = match answer {
                Ok(Answer::Kedge(facts)) if facts.node_id != id || facts.cluster_id != self.cluster_id => {
                    Voter::Silent(format!(
                        "its address is that of node {} of cluster {}",
                        facts.node_id, facts.cluster_id
                    ))
                }
                Ok(Answer::Kedge(facts)) if !facts.voters.keys().eq(self.addresses.keys()) => {
                    Voter::Silent(format!("it lists the voters {:?}", facts.voters.keys()))
                }
                Ok(Answer::Kedge(facts)) => {
                    log_end_offsets.insert(id, facts.status.log_end_offset);
                    Voter::Kedge(all_facts.entry(id).or_insert(facts).status)
                }
                Ok(Answer::ApacheKafka { is_version_4, as_leader }) => {
                    let offsets = as_leader.filter(|(leader_id, _)| *leader_id == id).map(|(_, offsets)| offsets);
                    let is_leader = offsets.is_some();
                    seen_by_apache_leader.extend(offsets.unwrap_or_default());
                    Voter::ApacheKafka { is_version_4, is_leader }
                }
                Err(reason) => Voter::Silent(reason),
            };
            voters.insert(id, voter);
        }
        let mut survey = Survey { voters: Voters(voters), log_end_offsets, facts: all_facts };
        let seen = match survey.voters.leader() {
            Some(Leader::Kedge(id)) => self.offsets_on_leader(id).await,
            _ => seen_by_apache_leader,
        };
        for (id, offset) in seen.into_iter().filter(|(_, offset)| *offset >= 0) {
            survey.log_end_offsets.entry(id).or_insert(offset);
        }
        survey
    }

    /// How far the Apache Kafka voters have fetched from a Kedge leader. It is only displayed, so a failure leaves it out.
    async fn offsets_on_leader(&self, leader_id: BrokerId) -> BTreeMap<BrokerId, i64> {
        let ask = async {
            let mut peer = Peer::connect(&self.connector, &self.addresses[&leader_id], "kedge-handover").await.ok()?;
            peer.describe_quorum().await.ok()
        };
        let described = tokio::time::timeout(VOTER_TIMEOUT, ask).await.ok().flatten().unwrap_or_default();
        let voters = described.topics.into_iter().flat_map(|topic| topic.partitions).flat_map(|it| it.current_voters);
        voters.map(|voter| (voter.replica_id, voter.log_end_offset)).collect()
    }
}

/// The cluster ID and the controllers, according to an Apache Kafka controller.
async fn registered_controllers(
    connector: &SharedConnector,
    address: &str,
) -> Result<(String, BTreeMap<BrokerId, String>), ToolError> {
    let mut peer = Peer::connect(connector, address, "kedge-handover").await?;
    let request = |_| DescribeClusterRequest { endpoint_type: ENDPOINT_TYPE_CONTROLLERS, ..Default::default() };
    let described = peer.call(ANY_VERSION, request, VOTER_TIMEOUT).await?;
    if described.error_code != ErrorCode::NONE.0 {
        return Err(ToolError(format!("{address}: {}", ErrorCode(described.error_code).name())));
    }
    let addresses = described.brokers.iter().map(|node| (node.broker_id, servers::address(&node.host, node.port)));
    let addresses: BTreeMap<BrokerId, String> = addresses.collect();
    // A Kedge voter knows the configured voters, which the registrations need not match.
    for address in addresses.values() {
        if let Ok(Answer::Kedge(facts)) = ask(connector, address).await
            && facts.cluster_id == described.cluster_id
        {
            return Ok((facts.cluster_id, facts.voters));
        }
    }
    if addresses.is_empty() {
        return Err(ToolError(format!("{address} knows no controllers yet")));
    }
    Ok((described.cluster_id, addresses))
}
