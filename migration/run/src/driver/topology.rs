//! Asks a running cluster for its nodes, before a rolling operation begins.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use kedge_admin::{
    places::Places,
    quorum::{Quorum, voters_known_to},
    safe_to_restart::programs::excludes_handover,
};
use kedge_client::{
    servers,
    tool::{ToolError, block_on},
};
use kedge_collector::link::{Limit, Link};
use kedge_config::host_and_port;
use kedge_inspect::apache;
use kedge_metadata_state::{BrokerId, metadata_version::METADATA_VERSION_FEATURE};
use kedge_migration::{decide::BrokerKind, node_api::MetadataAuthority};
use kedge_plan::{
    procedure::{Node, Procedure},
    rolling::Topology,
    steps::Phase,
    world::Failure,
};

use super::{cluster::Cluster, failed};
use crate::{directory::Directory, inventory::BOOTSTRAP_CONTROLLERS};

const LIMIT: Limit = Limit::Each(Duration::from_secs(10));
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Where the cluster is.
#[derive(Default)]
pub struct Addresses {
    pub brokers: Vec<String>,
    /// If there are none, the brokers are asked for them.
    pub controllers: Vec<String>,
    /// A plan's voters, which may not have been started yet.
    planned_voters: Vec<String>,
}

impl Addresses {
    pub(super) fn of_directory(directory: &Directory) -> Addresses {
        let voters = directory.plan.iter().flat_map(Procedure::voters);
        Addresses {
            brokers: directory.bootstrap_servers(),
            controllers: directory.controllers.clone(),
            planned_voters: voters.map(|(_, address)| address.to_owned()).collect(),
        }
    }

    pub fn of_servers(brokers: Vec<String>, controllers: Vec<String>) -> Addresses {
        Addresses { brokers, controllers, ..Addresses::default() }
    }
}

/// A broker's answer to a Metadata request.
pub(super) struct Brokers {
    pub cluster_id: String,
    /// In KRaft mode, it is any broker.
    pub controller_id: Option<BrokerId>,
    pub nodes: BTreeMap<BrokerId, Node>,
    given_by: String,
}

/// Asks the first of these brokers that answers.
pub(super) async fn brokers(places: &Places, addresses: &[String]) -> Result<Brokers, ToolError> {
    let mut reasons = Vec::new();
    for address in addresses {
        let ask =
            async { Link::open(&places.logins.brokers, address, LIMIT).await?.metadata(Some(&BTreeSet::new())).await };
        let answer = match ask.await {
            Ok(answer) if !answer.brokers.is_empty() => answer,
            answer => {
                reasons.push(format!(
                    "{address}: {}",
                    answer.err().map_or("no metadata yet".to_owned(), |it| it.to_string())
                ));
                continue;
            }
        };
        let nodes = answer.brokers.iter().map(|it| {
            let broker_address = Some(servers::address(&it.host, it.port));
            (it.node_id, Node { host: it.host.clone(), rack: it.rack.clone(), broker_address, ..Node::default() })
        });
        return Ok(Brokers {
            nodes: nodes.collect(),
            cluster_id: answer.cluster_id.unwrap_or_default(),
            controller_id: Some(answer.controller_id).filter(|id| *id >= 0),
            given_by: address.clone(),
        });
    }
    places.logins.check()?;
    Err(ToolError(format!("no broker answers: {}", reasons.join("; "))))
}

/// Whether this broker belongs to a cluster with a quorum. A broker that does not say is an error, because a restart
/// that overlooks the quorum is not safe.
async fn has_quorum(places: &Places, address: &str) -> Result<bool, ToolError> {
    let mut link = Link::open(&places.logins.brokers, address, LIMIT).await.map_err(ToolError::new)?;
    if !link.is_kedge() {
        return Ok(apache::identify(link.served()).is_none_or(|broker| broker.kind != BrokerKind::ApacheZooKeeper));
    }
    let node = link.describe().await.map_err(ToolError::new)?;
    Ok(node.authority != Some(MetadataAuthority::ZooKeeper) || !node.voters_on_brokers.is_empty())
}

/// The cluster ID, and the brokers and voters. `listed` may have controllers that no broker knows yet.
pub async fn nodes(
    places: &mut Places,
    addresses: &Addresses,
    listed: &[BrokerId],
) -> Result<(String, BTreeMap<BrokerId, Node>), ToolError> {
    let Brokers { cluster_id, mut nodes, given_by, .. } = brokers(places, &addresses.brokers).await?;
    let is_known = has_quorum(places, &given_by).await?;
    let may_have_quorum = is_known || listed.iter().any(|id| !nodes.contains_key(id));
    places.controllers = match voters_known_to(&places.logins, &[given_by]).await {
        _ if !addresses.controllers.is_empty() => addresses.controllers.clone(),
        Ok(voters) => [voters, addresses.planned_voters.clone()].concat(),
        Err(_) if may_have_quorum && !addresses.planned_voters.is_empty() => addresses.planned_voters.clone(),
        Err(_) if is_known => {
            return Err(ToolError(format!("the brokers do not list the controllers; set {BOOTSTRAP_CONTROLLERS}")));
        }
        Err(_) => return Ok((cluster_id, nodes)),
    };
    for (id, address) in Quorum::find(places).await?.addresses {
        let host = host_and_port(&address).map(|(host, _)| host).unwrap_or_default();
        nodes.entry(id).or_insert_with(|| Node { host, ..Node::default() }).voter_address = Some(address);
    }
    Ok((cluster_id, nodes))
}

/// The features at which Kedge cannot run.
async fn features(places: &Places, address: &str) -> Result<Vec<String>, ToolError> {
    let link = Link::open(&places.logins.controllers, address, LIMIT).await.map_err(ToolError::new)?;
    let features = &link.served().finalized_features;
    if features.iter().all(|it| it.name != METADATA_VERSION_FEATURE) {
        return Err(ToolError(format!("{address} does not know the feature levels yet")));
    }
    let excluding = features.iter().filter(|it| excludes_handover(&it.name, it.max_version_level));
    Ok(excluding.map(|it| format!("{} is at level {}", it.name, it.max_version_level)).collect())
}

async fn read_once(mut places: Places, addresses: &Addresses, surveyed: &Procedure) -> Result<Topology, Failure> {
    let logins = places.logins.clone();
    let not_yet = |error: ToolError| logins.check().map_or_else(failed, |()| Failure::NotYet(error.0));
    let (cluster_id, nodes) = self::nodes(&mut places, addresses, &surveyed.node_ids()).await.map_err(not_yet)?;
    if cluster_id != surveyed.cluster_id {
        return Err(failed(format!("The inventory leads to cluster {cluster_id}, not {}.", surveyed.cluster_id)));
    }
    let mut procedure = surveyed.clone();
    procedure.nodes = nodes.clone();
    let cluster = Cluster::at(&procedure, places).map_err(failed)?;
    let status = cluster.status(procedure.voters().next().is_some()).await?;
    let leader = status.active_controller.and_then(|id| nodes.get(&id)?.voter_address.as_deref());
    let unsupported_features = match leader.filter(|_| procedure.is_move()) {
        Some(address) => features(&cluster.places, address).await.map_err(not_yet)?,
        None if procedure.is_move() && status.phase >= Phase::Final => {
            return Err(Failure::NotYet("the quorum has no leader".to_owned()));
        }
        None => Vec::new(),
    };
    Ok(Topology { nodes, status, unsupported_features })
}

/// Waits for at most `timeout` until the cluster answers. It blocks.
pub(super) fn read(
    places: Places,
    addresses: &Addresses,
    surveyed: &Procedure,
    timeout: Duration,
) -> Result<Topology, Failure> {
    let began = Instant::now();
    loop {
        match block_on(async { Ok(read_once(places.clone(), addresses, surveyed).await) }).map_err(failed)? {
            Err(Failure::NotYet(_)) if began.elapsed() < timeout => std::thread::sleep(POLL_INTERVAL),
            Err(Failure::NotYet(reason)) => return Err(failed(format!("{reason}\nSee kedge status."))),
            result => return result,
        }
    }
}
