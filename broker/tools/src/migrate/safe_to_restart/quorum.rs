//! Finds the quorum, and the voters that are in sync with its leader.

use std::{collections::BTreeSet, time::Duration};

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

use super::{CLIENT_ID, REQUEST_TIMEOUT, partitions::Cluster, verdict::Quorum};
use crate::{ANY_VERSION, Peer, ToolError, logins::Logins, migrate::controllers::unexpected, refusal};

/// A voter that is alive fetches from the leader at least twice in this time.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(1200);

pub(super) async fn read(
    logins: &Logins,
    cluster: &Cluster,
    controllers: &[String],
    node_id: BrokerId,
) -> Result<Quorum, ToolError> {
    let (connector, addresses) = match controllers {
        [] => nodes_that_describe_the_quorum(logins, cluster).await?,
        _ => (&logins.controllers, controllers.to_vec()),
    };
    if addresses.is_empty() {
        return Ok(Quorum::None);
    }
    let first = match describe(connector, &addresses).await? {
        Ok(described) => described,
        Err(why) => return Ok(Quorum::Leaderless(why)),
    };
    if first.current_voters.iter().all(|voter| voter.replica_id != node_id) {
        return Ok(Quorum::OfOtherNodes);
    }
    sleep(SAMPLE_INTERVAL).await;
    Ok(match describe(connector, &addresses).await? {
        Ok(second) if second.leader_epoch == first.leader_epoch => voters(&first, &second),
        Ok(_) => Quorum::Leaderless("the leader has just changed".to_owned()),
        Err(why) => Quorum::Leaderless(why),
    })
}

/// A broker in KRaft mode forwards the request. One in ZooKeeper mode does not, but may be a voter after `kedge migrate prepare`.
async fn nodes_that_describe_the_quorum<'a>(
    logins: &'a Logins,
    cluster: &Cluster,
) -> Result<(&'a SharedConnector, Vec<String>), ToolError> {
    let connector = &logins.brokers;
    let forwards = match node_api::call(connector, &cluster.address, &NodeRequest::Describe, REQUEST_TIMEOUT).await {
        Ok(NodeReply::Described(node)) if node.authority == Some(MetadataAuthority::KRaft) => true,
        Ok(NodeReply::Described(node)) => {
            return Ok((&logins.controllers, node.voters_on_brokers.into_values().collect()));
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
    Ok((connector, if forwards { vec![cluster.address.clone()] } else { Vec::new() }))
}

/// The leader's description, or why none of the nodes gave it. It is an error if none of them answers at all.
async fn describe(
    connector: &SharedConnector,
    addresses: &[String],
) -> Result<Result<PartitionData, String>, ToolError> {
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
                return Ok(Ok(partition));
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
fn voters(first: &PartitionData, second: &PartitionData) -> Quorum {
    let mut caught_up = BTreeSet::from([second.leader_id]);
    for voter in second.current_voters.iter().filter(|voter| voter.log_end_offset >= first.high_watermark) {
        let before = first.current_voters.iter().find(|before| before.replica_id == voter.replica_id);
        if before.is_some_and(|before| voter.last_fetch_timestamp > before.last_fetch_timestamp) {
            caught_up.insert(voter.replica_id);
        }
    }
    let all: BTreeSet<BrokerId> = second.current_voters.iter().map(|voter| voter.replica_id).collect();
    Quorum::Voters { caught_up: &caught_up & &all, all }
}
