//! Asks each voter what runs on it. Unlike the other commands, this needs no active controller, and works with Apache Kafka voters too.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use kedge_client::tool::ToolError;
use kedge_collector::link::Link;
use kedge_metadata_state::BrokerId;
use kedge_migration::handover::voters::{Leader, Voter, VoterFacts, Voters};
use kedge_net::connector::SharedConnector;

use crate::{
    logins::Logins,
    places::Places,
    voter::{Answer, VOTER_LIMIT, identify},
};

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
        for (id, offset) in seen {
            survey.log_end_offsets.entry(id).or_insert(offset);
        }
        survey
    }

    /// How far the Apache Kafka voters have fetched from a Kedge leader. It is only displayed, so a failure leaves it out.
    async fn offsets_on_leader(&self, leader_id: BrokerId) -> BTreeMap<BrokerId, i64> {
        let ask = async {
            Link::open(&self.connector, &self.addresses[&leader_id], VOTER_LIMIT).await?.describe_quorum().await
        };
        ask.await.map(|described| described.log_end_offsets()).unwrap_or_default()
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
    let mut link = Link::open(connector, address, VOTER_LIMIT).await.map_err(ToolError::new)?;
    // Before the migration begins, only the brokers that `kedge migrate prepare` has visited know a quorum.
    if let Ok(broker) = link.describe().await
        && !broker.voters_on_brokers.is_empty()
    {
        return Ok(broker.voters_on_brokers.into_values().collect());
    }
    Ok(link.describe_quorum().await.map_err(ToolError::new)?.addresses.into_values().collect())
}

/// The cluster ID and the controllers, according to an Apache Kafka controller.
async fn registered_controllers(
    connector: &SharedConnector,
    address: &str,
) -> Result<(String, BTreeMap<BrokerId, String>), ToolError> {
    let mut link = Link::open(connector, address, VOTER_LIMIT).await.map_err(ToolError::new)?;
    let (cluster_id, mut addresses) = link.controllers().await.map_err(ToolError::new)?;
    // Prefer the answer of a Kedge voter: it knows the configured voters, which may differ from the registered controllers.
    let mut leader = None;
    for (address, answer) in join_all(addresses.values().map(async |it| (it, identify(connector, it).await))).await {
        match answer {
            Ok(Answer::Kedge(facts)) if facts.cluster_id == cluster_id => return Ok((facts.cluster_id, facts.voters)),
            Ok(Answer::ApacheKafka { as_leader: Some(_), .. }) => leader = Some(address.clone()),
            _ => {}
        }
    }
    // Apache Kafka keeps the registrations of observers, and of controllers that were replaced long ago.
    if let Some(leader) = leader {
        let described = async { Link::open(connector, &leader, VOTER_LIMIT).await?.describe_quorum().await };
        let voters = described.await.map_err(ToolError::new)?.voters;
        addresses.retain(|id, _| voters.contains_key(id));
    }
    if addresses.is_empty() {
        return Err(ToolError(format!("{address} knows no controllers yet")));
    }
    Ok((cluster_id, addresses))
}
