//! Finds the quorum, and the voters that are in sync with its leader.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kedge_client::{
    admin::ANY_VERSION,
    peer::Peer,
    servers,
    tool::{ToolError, refusal},
};
use kedge_inspect::apache;
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    decide::BrokerKind,
    node_api::{MetadataAuthority, NodeReply, NodeRequest},
};
use kedge_net::{
    connector::SharedConnector,
    node_api::{self, NodeCallError},
};
use kedge_protocol::{
    ErrorCode,
    messages::{DescribeQuorumRequest, describe_quorum_response::PartitionData},
};
use tokio::time::sleep;

use super::{
    CLIENT_ID, REQUEST_TIMEOUT,
    partitions::Cluster,
    programs,
    verdict::{Programs, Quorum},
};
use crate::{controllers::unexpected, logins::Logins};

/// A voter that is alive fetches from the leader at least twice in this time.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(1200);
/// `kedge handover` refuses a smaller quorum.
const HANDOVER_VOTERS_MIN: usize = 3;

/// Where to send DescribeQuorum.
enum Source {
    /// The connected broker, which forwards the request.
    Broker,
    /// One of these controllers. The list is empty if the cluster has no quorum.
    Controllers(Vec<String>),
}

/// The leader's description of the quorum.
struct Described {
    /// The address that answered.
    given_by: String,
    log: PartitionData,
    /// The voters' addresses. Before Kafka 3.9, the response has none.
    addresses: BTreeMap<BrokerId, String>,
}

pub(super) async fn read(
    logins: &Logins,
    cluster: &Cluster,
    controllers: &[String],
    node_id: BrokerId,
) -> Result<Quorum, ToolError> {
    let source = match controllers {
        [] => nodes_that_describe_the_quorum(&logins.brokers, cluster).await?,
        _ => Source::Controllers(controllers.to_vec()),
    };
    let (connector, addresses) = match &source {
        Source::Broker => (&logins.brokers, vec![cluster.address.clone()]),
        Source::Controllers(addresses) => (&logins.controllers, addresses.clone()),
    };
    if addresses.is_empty() {
        return Ok(Quorum::None);
    }
    let first = match describe(connector, &addresses).await? {
        Ok(described) => described,
        Err(why) => return Ok(Quorum::Leaderless(why)),
    };
    if first.log.current_voters.iter().all(|voter| voter.replica_id != node_id) {
        return Ok(Quorum::OfOtherNodes);
    }
    sleep(SAMPLE_INTERVAL).await;
    let second = match describe(connector, &addresses).await? {
        Ok(second) if second.log.leader_epoch == first.log.leader_epoch => second,
        Ok(_) => return Ok(Quorum::Leaderless("the leader has just changed".to_owned())),
        Err(why) => return Ok(Quorum::Leaderless(why)),
    };
    let all: BTreeSet<BrokerId> = second.log.current_voters.iter().map(|voter| voter.replica_id).collect();
    let caught_up = &caught_up(&first.log, &second.log) & &all;
    // Of the leaders, only Apache Kafka before 3.9 lists no addresses, and it takes no part in a handover.
    let is_old_leader = matches!(source, Source::Controllers(_)) && second.addresses.is_empty();
    let is_uniform = all.len() < HANDOVER_VOTERS_MIN
        || is_old_leader
        || programs::is_handover_impossible(connector, &second.given_by).await == Some(true);
    let programs = if is_uniform { None } else { Some(read_programs(logins, &second, &caught_up).await?) };
    Ok(Quorum::Voters { all, caught_up, programs })
}

async fn read_programs(
    logins: &Logins,
    described: &Described,
    caught_up: &BTreeSet<BrokerId>,
) -> Result<Programs, ToolError> {
    const PURPOSE: &str = "During a handover not every voter counts, so the command asks each one what it runs.";
    if described.addresses.is_empty() {
        return Err(ToolError(format!(
            "the broker does not list the controllers; pass --bootstrap-controller. {PURPOSE}"
        )));
    }
    let voters = programs::ask(&logins.controllers, caught_up, &described.addresses).await;
    match voters.get(&described.log.leader_id) {
        Some(Ok(leader)) => Ok(Programs { leader: *leader, voters }),
        Some(Err(why)) => Err(ToolError(format!(
            "cannot ask the leader of the quorum: {why}. {PURPOSE} Run it on a host that can reach the controllers."
        ))),
        None => Err(ToolError::new("the leader of the quorum is not one of its voters; try again")),
    }
}

/// A broker in KRaft mode forwards the request. One in ZooKeeper mode does not, but may be a voter after `kedge migrate prepare`.
async fn nodes_that_describe_the_quorum(connector: &SharedConnector, cluster: &Cluster) -> Result<Source, ToolError> {
    let forwards = match node_api::call(connector, &cluster.address, &NodeRequest::Describe, REQUEST_TIMEOUT).await {
        Ok(NodeReply::Described(node)) if node.authority == Some(MetadataAuthority::KRaft) => true,
        Ok(NodeReply::Described(node)) => {
            return Ok(Source::Controllers(node.voters_on_brokers.into_values().collect()));
        }
        Ok(NodeReply::Refused { .. }) => return Err(refusal(ErrorCode::CLUSTER_AUTHORIZATION_FAILED.0, None)),
        Ok(other) => return Err(unexpected(&other)),
        Err(NodeCallError::Foreign { served: Some(served), .. })
            if apache::identify(&served).is_some_and(|broker| broker.kind == BrokerKind::ApacheMigration) =>
        {
            return Err(ToolError::new(
                "the brokers are in migration mode, and hide the quorum; pass --bootstrap-controller",
            ));
        }
        Err(error) if error.is_foreign() => cluster.peer.version::<DescribeQuorumRequest>(ANY_VERSION).is_some(),
        Err(error) => return Err(ToolError::new(error)),
    };
    Ok(if forwards { Source::Broker } else { Source::Controllers(Vec::new()) })
}

/// The leader's description, or why none of the nodes gave it. It is an error if none of them answers at all.
async fn describe(connector: &SharedConnector, addresses: &[String]) -> Result<Result<Described, String>, ToolError> {
    let mut errors = Vec::new();
    let mut has_answer = false;
    for address in addresses {
        let answer = async { Peer::connect(connector, address, CLIENT_ID).await?.describe_quorum().await }.await;
        let described = match answer {
            Ok(described) => described,
            Err(error) => {
                errors.push(format!("{address}: {error}"));
                continue;
            }
        };
        has_answer = true;
        let partition = described.topics.into_iter().flat_map(|topic| topic.partitions).next();
        match (ErrorCode(described.error_code), partition) {
            (ErrorCode::NONE, Some(partition)) if partition.error_code == ErrorCode::NONE.0 => {
                let listed = described.nodes.iter().filter_map(|node| Some((node.node_id, node.listeners.first()?)));
                let addresses = listed.map(|(id, it)| (id, servers::address(&it.host, it.port))).collect();
                return Ok(Ok(Described { given_by: address.clone(), log: partition, addresses }));
            }
            (ErrorCode::CLUSTER_AUTHORIZATION_FAILED, _) => return Err(refusal(described.error_code, None)),
            (code, partition) => {
                let code = partition.map_or(code, |partition| ErrorCode(partition.error_code));
                errors.push(format!("{address}: {}", code.name()));
            }
        }
    }
    match has_answer {
        true => Ok(Err(errors.join("; "))),
        false => Err(ToolError(format!("no controller answers: {}", errors.join("; ")))),
    }
}

/// A voter is in sync if it has fetched between the two descriptions, and has everything that was committed before the first.
/// No clock is compared with another.
fn caught_up(first: &PartitionData, second: &PartitionData) -> BTreeSet<BrokerId> {
    let mut caught_up = BTreeSet::from([second.leader_id]);
    for voter in second.current_voters.iter().filter(|voter| voter.log_end_offset >= first.high_watermark) {
        let before = first.current_voters.iter().find(|before| before.replica_id == voter.replica_id);
        if before.is_some_and(|before| voter.last_fetch_timestamp > before.last_fetch_timestamp) {
            caught_up.insert(voter.replica_id);
        }
    }
    caught_up
}
