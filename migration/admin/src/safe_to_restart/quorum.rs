//! Finds the quorum, and the voters that are in sync with its leader.

use std::collections::BTreeSet;

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use kedge_client::tool::ToolError;
use kedge_collector::link::Link;
use kedge_health::{
    facts::FailureKind,
    quorum::{QuorumDescription, SAMPLE_INTERVAL},
};
use kedge_inspect::apache;
use kedge_metadata_state::BrokerId;
use kedge_migration::{decide::BrokerKind, node_api::MetadataAuthority};
use kedge_net::connector::SharedConnector;
use kedge_protocol::ApiKey;
use tokio::time::sleep;

use super::{
    partitions::Cluster,
    programs,
    verdict::{Programs, Quorum},
};
use crate::{logins::Logins, voter::VOTER_LIMIT};

/// `kedge handover` refuses a smaller quorum.
const HANDOVER_VOTERS_MIN: usize = 3;

/// Where to send DescribeQuorum.
enum Source {
    /// The connected broker, which forwards the request.
    Broker,
    /// One of these controllers. The list is empty if the cluster has no quorum.
    Controllers(Vec<String>),
}

pub(super) async fn read(
    logins: &Logins,
    cluster: &mut Cluster,
    controllers: &[String],
    node_id: BrokerId,
) -> Result<Quorum, ToolError> {
    let source = match controllers {
        [] => nodes_that_describe_the_quorum(&mut cluster.link).await?,
        _ => Source::Controllers(controllers.to_vec()),
    };
    let (connector, addresses) = match &source {
        Source::Broker => (&logins.brokers, vec![cluster.link.address().to_owned()]),
        Source::Controllers(addresses) => (&logins.controllers, addresses.clone()),
    };
    if addresses.is_empty() {
        return Ok(Quorum::None);
    }
    let first = match describe(connector, &addresses).await? {
        Ok((_, described)) => described,
        Err(why) => return Ok(Quorum::Leaderless(why)),
    };
    if !first.voters.contains_key(&node_id) {
        return Ok(Quorum::OfOtherNodes);
    }
    sleep(SAMPLE_INTERVAL).await;
    let (given_by, second) = match describe(connector, &addresses).await? {
        Ok((given_by, second)) if second.epoch == first.epoch => (given_by, second),
        Ok(_) => return Ok(Quorum::Leaderless("the leader has just changed".to_owned())),
        Err(why) => return Ok(Quorum::Leaderless(why)),
    };
    let all: BTreeSet<BrokerId> = second.voters.keys().copied().collect();
    let caught_up = second.caught_up_since(&first);
    // Of the leaders, only Apache Kafka before 3.9 lists no addresses, and it takes no part in a handover.
    let is_old_leader = matches!(source, Source::Controllers(_)) && second.addresses.is_empty();
    let is_uniform = all.len() < HANDOVER_VOTERS_MIN
        || is_old_leader
        || programs::is_handover_impossible(connector, given_by).await == Some(true);
    let programs = if is_uniform { None } else { Some(read_programs(logins, &second, &caught_up).await?) };
    Ok(Quorum::Voters { all, caught_up, programs })
}

async fn read_programs(
    logins: &Logins,
    described: &QuorumDescription,
    caught_up: &BTreeSet<BrokerId>,
) -> Result<Programs, ToolError> {
    const PURPOSE: &str = "During a handover not every voter counts, so the command asks each one what it runs.";
    if described.addresses.is_empty() {
        return Err(ToolError(format!(
            "the broker does not list the controllers; pass --bootstrap-controller. {PURPOSE}"
        )));
    }
    let voters = programs::ask(&logins.controllers, caught_up, &described.addresses).await;
    match voters.get(&described.leader_id) {
        Some(Ok(leader)) => Ok(Programs { leader: *leader, voters }),
        Some(Err(why)) => Err(ToolError(format!(
            "cannot ask the leader of the quorum: {why}. {PURPOSE} Run it on a host that can reach the controllers."
        ))),
        None => Err(ToolError::new("the leader of the quorum is not one of its voters; try again")),
    }
}

/// A broker in KRaft mode forwards the request. One in ZooKeeper mode does not, but may be a voter after `kedge migrate prepare`.
async fn nodes_that_describe_the_quorum(link: &mut Link) -> Result<Source, ToolError> {
    if link.is_kedge() {
        let node = link.describe().await.map_err(ToolError::new)?;
        return Ok(match node.authority {
            Some(MetadataAuthority::KRaft) => Source::Broker,
            _ => Source::Controllers(node.voters_on_brokers.into_values().collect()),
        });
    }
    if apache::identify(link.served()).is_some_and(|broker| broker.kind == BrokerKind::ApacheMigration) {
        return Err(ToolError::new(
            "the brokers are in migration mode, and hide the quorum; pass --bootstrap-controller",
        ));
    }
    let forwards = link.version_of(ApiKey::DESCRIBE_QUORUM).is_some();
    Ok(if forwards { Source::Broker } else { Source::Controllers(Vec::new()) })
}

/// Asks all nodes at once. Returns the leader's description and who gave it, or why none did. It is an error if none of them answers at all.
async fn describe<'a>(
    connector: &SharedConnector,
    addresses: &'a [String],
) -> Result<Result<(&'a str, QuorumDescription), String>, ToolError> {
    let ask = async |address: &'a String| match Link::open(connector, address, VOTER_LIMIT).await {
        Ok(mut link) => (address, true, link.describe_quorum().await),
        Err(failure) => (address, false, Err(failure)),
    };
    let mut answers = FuturesUnordered::from_iter(addresses.iter().map(ask));
    let (mut errors, mut has_answer) = (Vec::new(), false);
    while let Some((address, is_running, described)) = answers.next().await {
        match described {
            Ok(description) => return Ok(Ok((address, description))),
            Err(failure) if failure.kind == FailureKind::Denied => return Err(ToolError::new(failure)),
            Err(failure) => {
                has_answer |= is_running && failure.kind != FailureKind::LoginRejected;
                errors.push(failure.text);
            }
        }
    }
    // A caller that waits prints a reason only if it differs from the last.
    errors.sort();
    match has_answer {
        true => Ok(Err(errors.join("; "))),
        false => Err(ToolError(format!("no controller answers: {}", errors.join("; ")))),
    }
}
