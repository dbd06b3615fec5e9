//! `kedge cluster`: Kafka 3.9's `kafka-cluster.sh`.
//!
//! Unlike Kafka's tool, `unregister` refuses a broker that still has replicas. The check is here, so that the API behaves as Kafka's.

use std::{io::Write, path::PathBuf};

use clap::{Args, Subcommand};
use kedge_client::{
    admin::{ANY_VERSION, BROKERS, CONTROLLERS},
    peer::{Peer, PeerError, REQUEST_DEADLINE},
    servers,
};
use kedge_protocol::{
    ErrorCode,
    messages::{MetadataRequest, UnregisterBrokerRequest, UnregisterControllerRequest},
};

use super::{ToolError, block_on, connector_by, refusal};
use crate::metadata_quorum::{first_answer, reach};

const CLIENT_ID: &str = "kedge-cluster";

/// Commands of `kedge cluster`.
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Shows the cluster ID.
    ClusterId(Bootstrap),
    /// Unregisters a broker that has been removed permanently. Requires KRaft mode.
    Unregister {
        /// How to reach the cluster.
        #[command(flatten)]
        bootstrap: Bootstrap,
        /// ID of the broker to unregister.
        #[arg(long, short, value_name = "ID")]
        id: i32,
        /// Skips the check that the broker has no replicas. The check needs --bootstrap-server.
        #[arg(long)]
        force: bool,
    },
    /// Unregisters a controller that has been removed permanently. Requires metadata.version 4.4-IV2.
    UnregisterController {
        /// How to reach the cluster.
        #[command(flatten)]
        bootstrap: Bootstrap,
        /// ID of the controller to unregister.
        #[arg(long, short, value_name = "ID")]
        id: i32,
    },
}

/// How to reach the cluster.
#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("way").required(true)))]
pub struct Bootstrap {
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

/// Prints the cluster's id, or has a node forgotten.
pub fn run(command: &ClusterCommand, out: &mut impl Write) -> Result<(), ToolError> {
    let (bootstrap, leaver) = match command {
        ClusterCommand::ClusterId(bootstrap) => (bootstrap, None),
        ClusterCommand::Unregister { bootstrap, id, .. } | ClusterCommand::UnregisterController { bootstrap, id } => {
            (bootstrap, Some(*id))
        }
    };
    let is_forced = matches!(command, ClusterCommand::Unregister { force: true, .. });
    let for_controllers = bootstrap.controller_config.as_deref().filter(|_| bootstrap.bootstrap_controller.is_some());
    let connector = connector_by(for_controllers.or(bootstrap.config.as_deref()))?;
    let (servers, endpoint_type) = match (&bootstrap.bootstrap_server, &bootstrap.bootstrap_controller) {
        (Some(brokers), _) => (brokers.as_str(), BROKERS),
        (None, controllers) => (controllers.as_deref().unwrap_or_default(), CONTROLLERS),
    };
    let servers = servers::resolve(servers)?;
    // The inner error is final: the next address could be a broker with older metadata.
    let text = block_on(first_answer(&servers, async |address| {
        let (cluster_id, mut node) = reach(&connector, address, endpoint_type, CLIENT_ID).await?;
        let Some(broker_id) = leaver else { return Ok(Ok(format!("Cluster ID: {cluster_id}\n"))) };
        if let ClusterCommand::UnregisterController { id, .. } = command {
            return unregister_controller(node, *id).await.map(Ok);
        }
        if !is_forced && node.version::<UnregisterBrokerRequest>(ANY_VERSION).is_some() {
            if endpoint_type == CONTROLLERS {
                eprintln!("Warning: only --bootstrap-server can check that broker {broker_id} has no replicas.");
            } else if let count @ 1.. = replica_count(&mut node, broker_id).await? {
                return Ok(Err(ToolError(format!(
                    "broker {broker_id} was not unregistered: it still has replicas ({count}). Move them first, with kedge \
                     balance start --drain {broker_id} or a reassignment (docs/moving-partitions.md). To skip this check, add \
                     --force"
                ))));
            }
        }
        unregister(node, broker_id).await.map(Ok)
    }))??;
    Ok(out.write_all(text.as_bytes())?)
}

/// Counts only the topics that the user may describe.
async fn replica_count(node: &mut Peer, broker_id: i32) -> Result<usize, PeerError> {
    let request = MetadataRequest { topics: None, ..Default::default() };
    let metadata = node.call(ANY_VERSION, |_| request, REQUEST_DEADLINE).await?;
    let partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
    Ok(partitions.filter(|partition| partition.replica_nodes.contains(&broker_id)).count())
}

async fn unregister_controller(mut node: Peer, controller_id: i32) -> Result<String, ToolError> {
    let answer = node.call(ANY_VERSION, |_| UnregisterControllerRequest { controller_id }, REQUEST_DEADLINE).await?;
    match answer.error_code == ErrorCode::NONE.0 {
        true => Ok(format!("Controller {controller_id} is no longer registered.\n")),
        false => Err(refusal(answer.error_code, answer.error_message)),
    }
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
