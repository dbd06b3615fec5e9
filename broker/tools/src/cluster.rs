//! `kedge cluster`: Kafka 3.9's `kafka-cluster.sh`.
//!
//! Unlike Kafka's tool, `unregister` refuses a broker that still has replicas. The check is here, so that the API behaves as Kafka's.

use std::{collections::BTreeSet, io::Write, path::PathBuf};

use clap::{Args, Subcommand};
use kedge_client::{
    admin::{ANY_VERSION, BROKERS, CONTROLLERS},
    peer::{Peer, PeerError, REQUEST_DEADLINE},
    servers,
};
use kedge_net::connector::SharedConnector;
use kedge_protocol::{
    ErrorCode,
    messages::{
        DescribeLogDirsRequest, MetadataRequest, MetadataResponse, UnregisterBrokerRequest,
        metadata_request::MetadataRequestTopic,
    },
};

use super::{ToolError, block_on, connector_by, refusal};
use crate::metadata_quorum::{first_answer, reach};

const CLIENT_ID: &str = "kedge-cluster";
/// A topic that does not exist, so a user whose ACLs name particular topics may not describe it.
const PROBE_TOPIC: &str = "__kedge_unregister_probe";

/// Commands of `kedge cluster`.
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Shows the cluster ID.
    ClusterId(Way),
    /// Unregisters a broker that has been removed permanently. Requires KRaft mode.
    Unregister {
        /// How to reach the cluster.
        #[command(flatten)]
        way: Way,
        /// ID of the broker to unregister.
        #[arg(long, short, value_name = "ID")]
        id: i32,
        /// Skips the check that the broker has no replicas. Required with --bootstrap-controller.
        #[arg(long)]
        force: bool,
    },
}

/// How to reach the cluster.
#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("way").required(true)))]
pub struct Way {
    /// Bootstrap servers to connect to: HOST:PORT pairs, separated by commas.
    #[arg(long, short, group = "way", value_name = "SERVERS")]
    bootstrap_server: Option<String>,
    /// Controllers to connect to: HOST:PORT pairs, separated by commas.
    #[arg(long, short = 'C', group = "way", value_name = "SERVERS")]
    bootstrap_controller: Option<String>,
    /// Properties file with client settings: security.protocol, ssl.* and sasl.*, as for Kafka's clients.
    #[arg(long, short, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Properties file with client settings for --bootstrap-controller. The default is the file of --config.
    #[arg(long, value_name = "FILE")]
    controller_config: Option<PathBuf>,
}

/// Prints the cluster's id, or has a broker forgotten.
pub fn run(command: &ClusterCommand, out: &mut impl Write) -> Result<(), ToolError> {
    let (way, leaver) = match command {
        ClusterCommand::ClusterId(way) => (way, None),
        ClusterCommand::Unregister { way, id, .. } => (way, Some(*id)),
    };
    let is_forced = matches!(command, ClusterCommand::Unregister { force: true, .. });
    let for_controllers = way.controller_config.as_deref().filter(|_| way.bootstrap_controller.is_some());
    let connector = connector_by(for_controllers.or(way.config.as_deref()))?;
    let (servers, endpoint_type) = match (&way.bootstrap_server, &way.bootstrap_controller) {
        (Some(brokers), _) => (brokers.as_str(), BROKERS),
        (None, controllers) => (controllers.as_deref().unwrap_or_default(), CONTROLLERS),
    };
    let servers = servers::resolve(servers)?;
    // The inner error is final: the next address could be a broker with older metadata.
    let text = block_on(first_answer(&servers, async |address| {
        let (cluster_id, mut node) = reach(&connector, address, endpoint_type, CLIENT_ID).await?;
        let Some(broker_id) = leaver else { return Ok(Ok(format!("Cluster ID: {cluster_id}\n"))) };
        if !is_forced && node.version::<UnregisterBrokerRequest>(ANY_VERSION).is_some() {
            let objection = match endpoint_type {
                CONTROLLERS => Some("controllers do not list its replicas. Use --bootstrap-server".to_owned()),
                _ => find_objection(&connector, &mut node, broker_id).await?,
            };
            if let Some(objection) = objection {
                return Ok(Err(ToolError(format!(
                    "broker {broker_id} was not unregistered: {objection}. To skip this check, add --force"
                ))));
            }
        }
        unregister(node, broker_id).await.map(Ok)
    }))??;
    Ok(out.write_all(text.as_bytes())?)
}

/// Why the broker should stay registered, and what to do about it.
async fn find_objection(
    connector: &SharedConnector,
    node: &mut Peer,
    broker_id: i32,
) -> Result<Option<String>, ToolError> {
    let visible = metadata(node, None).await?;
    let count = replica_count(&visible, broker_id);
    if count > 0 {
        return Ok(Some(format!(
            "it still has replicas ({count}). Move them first, with kedge balance start --drain {broker_id} or a \
             reassignment (docs/moving-partitions.md)"
        )));
    }
    let is_incomplete = has_hidden_topics(connector, node, &visible).await?;
    Ok(is_incomplete.then(|| "the check for its replicas needs a user with Describe on all topics".to_owned()))
}

fn replica_count(metadata: &MetadataResponse, broker_id: i32) -> usize {
    let partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.filter(|partition| partition.replica_nodes.contains(&broker_id)).count()
}

/// Metadata silently omits the topics that the user may not describe, unless the request names them.
async fn has_hidden_topics(
    connector: &SharedConnector,
    node: &mut Peer,
    visible: &MetadataResponse,
) -> Result<bool, ToolError> {
    let mut names = BTreeSet::from([PROBE_TOPIC.to_owned()]);
    for broker in &visible.brokers {
        let address = servers::address(&broker.host, broker.port);
        // A broker that has just stopped is still listed.
        let Ok(mut peer) = Peer::connect(connector, &address, CLIENT_ID).await else { continue };
        let log_dirs = peer.call(ANY_VERSION, |_| DescribeLogDirsRequest { topics: None }, REQUEST_DEADLINE).await?;
        names.extend(log_dirs.results.iter().flat_map(|dir| &dir.topics).map(|topic| topic.name.clone()));
    }
    for name in visible.topics.iter().filter_map(|topic| topic.name.as_deref()) {
        names.remove(name);
    }
    let named = metadata(node, Some(names)).await?;
    Ok(named.topics.iter().any(|topic| topic.error_code == ErrorCode::TOPIC_AUTHORIZATION_FAILED.0))
}

async fn metadata(node: &mut Peer, names: Option<BTreeSet<String>>) -> Result<MetadataResponse, PeerError> {
    let topic = |name| MetadataRequestTopic { name: Some(name), ..Default::default() };
    let topics = names.map(|names| names.into_iter().map(topic).collect());
    let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
    node.call(ANY_VERSION, |_| request, REQUEST_DEADLINE).await
}

async fn unregister(mut node: Peer, broker_id: i32) -> Result<String, ToolError> {
    match node.call(ANY_VERSION, |_| UnregisterBrokerRequest { broker_id }, REQUEST_DEADLINE).await {
        Ok(answer) if answer.error_code != ErrorCode::NONE.0 => Err(refusal(answer.error_code, answer.error_message)),
        Ok(_) => Ok(format!("Broker {broker_id} is no longer registered.\n")),
        Err(PeerError::NotServed { .. }) => {
            Ok("The target cluster does not support the broker unregistration API.\n".to_owned())
        }
        Err(error) => Err(error.into()),
    }
}
