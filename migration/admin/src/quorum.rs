//! Asks each voter what runs on it. Unlike the other commands, this needs no active controller, and works with Apache Kafka voters too.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use kedge_client::{admin::ANY_VERSION, peer::Peer, servers, tool::ToolError};
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    handover::voters::{Leader, Voter, VoterFacts, Voters},
    node_api::{NodeReply, NodeRequest},
};
use kedge_net::{connector::SharedConnector, node_api::call};
use kedge_protocol::{
    ErrorCode,
    messages::{DescribeClusterRequest, DescribeQuorumRequest, describe_quorum_request},
};

use crate::{
    logins::Logins,
    places::Places,
    voter::{Answer, VOTER_TIMEOUT, identify},
};

/// DescribeCluster's EndpointType for controllers.
const ENDPOINT_TYPE_CONTROLLERS: i8 = 2;

/// The quorum, and how to reach its voters.
pub struct Quorum {
    pub connector: SharedConnector,
    pub cluster_id: String,
    pub addresses: BTreeMap<BrokerId, String>,
}

/// The voters' answers to one round of queries.
pub struct Survey {
    pub voters: Voters,
    pub log_end_offsets: BTreeMap<BrokerId, i64>,
    /// The answer of each Kedge voter.
    pub facts: BTreeMap<BrokerId, VoterFacts>,
}

impl Quorum {
    /// Gets the cluster ID and the voters from the first controller that answers.
    pub async fn find(places: &Places) -> Result<Quorum, ToolError> {
        places.find_controllers()?;
        let connector = places.logins.controllers.clone();
        let mut reasons = Vec::new();
        for address in &places.controllers {
            let found = match identify(&connector, address).await {
                Ok(Answer::Kedge(facts)) => Ok((facts.cluster_id, facts.voters)),
                Ok(Answer::ApacheKafka { .. }) => registered_controllers(&connector, address).await,
                Err(reason) => Err(ToolError::new(reason)),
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
    pub async fn survey(&self) -> Survey {
        let asked = self.addresses.iter().map(async |(id, address)| (*id, identify(&self.connector, address).await));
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
                Err(reason) => Voter::Silent(reason.to_string()),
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

/// The voters' addresses, from the first of these brokers that knows them.
pub async fn voters_known_to(logins: &Logins, brokers: &[String]) -> Result<Vec<String>, ToolError> {
    let mut reasons = Vec::new();
    for address in brokers {
        match voters_of_broker(&logins.brokers, address).await {
            Ok(voters) if !voters.is_empty() => return Ok(voters),
            Ok(_) => reasons.push(format!("{address} does not report them")),
            Err(reason) => reasons.push(reason.to_string()),
        }
    }
    logins.check()?;
    Err(ToolError(format!(
        "no broker knows the controllers ({}); pass --plan or --bootstrap-controller",
        reasons.join("; ")
    )))
}

async fn voters_of_broker(connector: &SharedConnector, address: &str) -> Result<Vec<String>, ToolError> {
    // Before the migration begins, only the brokers that `kedge migrate prepare` has visited know a quorum.
    if let Ok(NodeReply::Described(broker)) = call(connector, address, &NodeRequest::Describe, VOTER_TIMEOUT).await
        && !broker.voters_on_brokers.is_empty()
    {
        return Ok(broker.voters_on_brokers.into_values().collect());
    }
    let partitions = vec![describe_quorum_request::PartitionData::default()];
    let topic = describe_quorum_request::TopicData { topic_name: "__cluster_metadata".into(), partitions };
    let request = |_| DescribeQuorumRequest { topics: vec![topic] };
    let quorum =
        Peer::connect(connector, address, "kedge-migrate").await?.call(ANY_VERSION, request, VOTER_TIMEOUT).await?;
    let listeners = quorum.nodes.iter().filter_map(|node| node.listeners.first());
    Ok(listeners.map(|listener| servers::address(&listener.host, i32::from(listener.port))).collect())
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
    // Prefer the answer of a Kedge voter: it knows the configured voters, which may differ from the registered controllers.
    for address in addresses.values() {
        if let Ok(Answer::Kedge(facts)) = identify(connector, address).await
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
