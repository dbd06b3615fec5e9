//! Tests whether the nodes can connect to each other, authenticate, and pass authorization.
//!
//! Keystores, passwords, tickets and ACLs are not compared. Instead, each node opens the connections that it will need
//! in the migration.

use std::{collections::BTreeMap, io::ErrorKind, time::Duration};

use kedge_metadata_state::BrokerId;
use kedge_migration::{
    codes,
    decide::BrokerKind,
    files::FailedConnection,
    node_api::{ConnectionTests, NodeReply, NodeRequest},
};
use kedge_net::{
    apache_probes::{self, ProbeError},
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
    node_api::{NodeCallError, call},
};
use tokio::task::JoinSet;

use crate::apache;

/// How long a node may take for each step of accepting another's connection.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a node may take to test all its connections.
const ALL_CONNECTIONS_TIMEOUT: Duration = Duration::from_secs(20);

/// Has all nodes test their connections at once. Returns the failed connections of each node that answers.
pub async fn ask(
    connector: &SharedConnector,
    nodes: &BTreeMap<BrokerId, String>,
    connections: &ConnectionTests,
) -> BTreeMap<BrokerId, Vec<FailedConnection>> {
    let mut asked = JoinSet::new();
    for (node_id, address) in nodes.clone() {
        let (connector, request) = (connector.clone(), NodeRequest::Try(connections.clone()));
        asked.spawn(async move {
            match call(&connector, &address, &request, ALL_CONNECTIONS_TIMEOUT).await {
                Ok(NodeReply::Tried { closed }) => Some((node_id, closed)),
                _ => None,
            }
        });
    }
    asked.join_all().await.into_iter().flatten().collect()
}

/// Connects to all nodes of one role at once, authenticates, and sends a request that needs a node's permissions.
pub async fn closed(
    connector: &SharedConnector,
    role: &str,
    nodes: &BTreeMap<BrokerId, String>,
) -> Vec<FailedConnection> {
    let mut tried = JoinSet::new();
    for (node_id, address) in nodes.clone() {
        tried.spawn(try_connection(connector.clone(), format!("{role} {node_id}"), address));
    }
    let mut closed: Vec<FailedConnection> = tried.join_all().await.into_iter().flatten().collect();
    closed.sort_by(|a, b| a.to.cmp(&b.to));
    closed
}

async fn try_connection(connector: SharedConnector, to: String, address: String) -> Option<FailedConnection> {
    // Every Kedge answers this, if only by a refusal.
    match call::<_, NodeReply>(&connector, &address, &NodeRequest::Describe, CONNECTION_TIMEOUT).await {
        Ok(_) => {}
        Err(NodeCallError::Foreign { served: Some(served), .. })
            if apache::identify(&served).is_some_and(|broker| broker.kind == BrokerKind::ApacheMigration) =>
        {
            return try_push(&connector, to, &address).await;
        }
        Err(error) => {
            return is_turned_away(&error).then(|| FailedConnection { to, why: error.to_string(), is_denied: false });
        }
    }
    let asked = call(&connector, &address, &NodeRequest::Try(ConnectionTests::default()), CONNECTION_TIMEOUT).await;
    let Ok(NodeReply::Refused { problems }) = asked else { return None };
    let denial = problems.into_iter().find(|problem| problem.is(codes::NOT_AUTHORIZED))?;
    Some(FailedConnection { to, why: denial.places.join(", "), is_denied: true })
}

/// Sends an Apache Kafka broker in migration mode a controller's request that has no effect.
async fn try_push(connector: &SharedConnector, to: String, address: &str) -> Option<FailedConnection> {
    let probed = async {
        let mut connection = NodeConnection::connect(connector, address, "kedge", CONNECTION_TIMEOUT).await?;
        apache_probes::is_registered(&mut connection, 0, CONNECTION_TIMEOUT).await
    };
    let error = probed.await.err()?;
    Some(FailedConnection { to, why: error.to_string(), is_denied: matches!(error, ProbeError::NotAuthorized) })
}

/// A node that is down, or does not run Kedge, is reported by other checks.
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
