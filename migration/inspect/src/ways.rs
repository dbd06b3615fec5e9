//! Tests whether the nodes can connect to each other, authenticate, and pass authorization. A "way" is one such connection.
//!
//! Keystores, passwords, tickets and ACLs are not compared. Instead, each node opens the connections that it will need in the migration.

use std::{collections::BTreeMap, io::ErrorKind, time::Duration};

use kedge_metadata_state::BrokerId;
use kedge_migration::{
    codes,
    files::ClosedWay,
    node_api::{NodeReply, NodeRequest, Ways},
};
use kedge_net::{
    client::ClientError,
    connector::SharedConnector,
    node_api::{NodeCallError, call},
};
use tokio::task::JoinSet;

/// How long a node may take for each step of letting another one in.
const WAY_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a node may take to try all its ways.
const WAYS_TIMEOUT: Duration = Duration::from_secs(20);

/// Lets nodes try ways, all at once: what each of those that answer finds closed.
pub async fn ask(
    connector: &SharedConnector,
    nodes: &BTreeMap<BrokerId, String>,
    ways: &Ways,
) -> BTreeMap<BrokerId, Vec<ClosedWay>> {
    let mut asked = JoinSet::new();
    for (node_id, address) in nodes.clone() {
        let (connector, request) = (connector.clone(), NodeRequest::Try(ways.clone()));
        asked.spawn(async move {
            match call(&connector, &address, &request, WAYS_TIMEOUT).await {
                Ok(NodeReply::Tried { closed }) => Some((node_id, closed)),
                _ => None,
            }
        });
    }
    asked.join_all().await.into_iter().flatten().collect()
}

/// Logs in to nodes of one role, all at once, and asks for what only a node may.
pub async fn closed(connector: &SharedConnector, role: &str, nodes: &BTreeMap<BrokerId, String>) -> Vec<ClosedWay> {
    let mut tried = JoinSet::new();
    for (node_id, address) in nodes.clone() {
        tried.spawn(try_way(connector.clone(), format!("{role} {node_id}"), address));
    }
    let mut closed: Vec<ClosedWay> = tried.join_all().await.into_iter().flatten().collect();
    closed.sort_by(|a, b| a.to.cmp(&b.to));
    closed
}

async fn try_way(connector: SharedConnector, to: String, address: String) -> Option<ClosedWay> {
    // Every Kedge answers this, if only by a refusal.
    if let Err(error) = call::<_, NodeReply>(&connector, &address, &NodeRequest::Describe, WAY_TIMEOUT).await {
        return is_turned_away(&error).then(|| ClosedWay { to, why: error.to_string(), is_denied: false });
    }
    let asked = call(&connector, &address, &NodeRequest::Try(Ways::default()), WAY_TIMEOUT).await;
    let Ok(NodeReply::Refused { problems }) = asked else { return None };
    let denial = problems.into_iter().find(|problem| problem.code == codes::NOT_AUTHORIZED.to_string())?;
    Some(ClosedWay { to, why: denial.places.join(", "), is_denied: true })
}

/// Of a node that is down, or no Kedge, other checks tell.
fn is_turned_away(error: &NodeCallError) -> bool {
    use ErrorKind::{ConnectionRefused, HostUnreachable, NetworkUnreachable, TimedOut};
    match error {
        NodeCallError::Foreign { .. } | NodeCallError::Client { source: ClientError::TimedOut(_), .. } => false,
        NodeCallError::Client { source: ClientError::Io(error), .. } => {
            !matches!(error.kind(), ConnectionRefused | HostUnreachable | NetworkUnreachable | TimedOut)
        }
        NodeCallError::Client { .. } => true,
    }
}
