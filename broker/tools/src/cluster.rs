//! `kedge cluster`: Kafka 3.9's `kafka-cluster.sh`.

use std::{io::Write, path::PathBuf};

use clap::{Args, Subcommand};
use kedge_client::{
    admin::{ANY_VERSION, BROKERS, CONTROLLERS},
    peer::{Peer, PeerError, REQUEST_DEADLINE},
    servers,
};
use kedge_protocol::{ErrorCode, messages::UnregisterBrokerRequest};

use super::{ToolError, block_on, connector_by, refusal};
use crate::metadata_quorum::{first_answer, reach};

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
        ClusterCommand::Unregister { way, id } => (way, Some(*id)),
    };
    let for_controllers = way.controller_config.as_deref().filter(|_| way.bootstrap_controller.is_some());
    let connector = connector_by(for_controllers.or(way.config.as_deref()))?;
    let (servers, endpoint_type) = match (&way.bootstrap_server, &way.bootstrap_controller) {
        (Some(brokers), _) => (brokers.as_str(), BROKERS),
        (None, controllers) => (controllers.as_deref().unwrap_or_default(), CONTROLLERS),
    };
    let servers = servers::resolve(servers)?;
    let text = block_on(first_answer(&servers, async |address| {
        let (cluster_id, node) = reach(&connector, address, endpoint_type, "kedge-cluster").await?;
        match leaver {
            None => Ok(format!("Cluster ID: {cluster_id}\n")),
            Some(broker_id) => unregister(node, broker_id).await,
        }
    }))?;
    Ok(out.write_all(text.as_bytes())?)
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
