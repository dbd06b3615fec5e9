//! `kedge metadata-quorum reset-controller`.

use std::io::Write;

use clap::Args;
use kedge_metadata_state::image::ZkMigrationState;
use kedge_node::recovery::api::{self, NoBackup};
use kedge_raft::recovery;
use kedge_recovery::backup::{self, Backup, Metadata};
use kedge_tools::{
    ToolError, block_on, in_file,
    metadata_quorum::{QuorumConnection, leader_at},
};

use super::{
    local_node::{ChosenConnectors, Confirmation, LocalNode, NodeArgs},
    preview,
};

#[derive(Debug, Args)]
pub(super) struct ResetArgs {
    #[command(flatten)]
    node: NodeArgs,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(super) fn run(connection: &QuorumConnection, args: &ResetArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let mut node = LocalNode::open(&args.node)?;
    node.controller()?;
    node.keep_stopped(&args.confirmation)?;
    let mut damage = Vec::new();
    // The command is also for logs that cannot be read.
    let own = node.read_controller(&mut damage).unwrap_or_else(|error| {
        damage.push(error.to_string());
        None
    });
    preview::print_damage(&damage, out)?;
    let own_metadata = own.as_ref().and_then(|own| own.metadata.as_ref());
    let chosen = ChosenConnectors::read(connection)?;
    let other_id = block_on(find_other_log(&node, own_metadata, connection, chosen))?;
    writeln!(out, "Controller {other_id} has the metadata log that this controller will copy.")?;
    if !args.confirmation.execute {
        return Ok(writeln!(out, "Nothing was changed. To reset, add: --execute --cluster {}", node.cluster_id)?);
    }
    let config = node.raft_config();
    let replaced = recovery::replace(&config, &backup::encode(own.as_slice()), None, node.now_ms);
    let replaced = replaced.map_err(in_file(&config.metadata_log_dir))?;
    Ok(writeln!(out, "The former files are in {}. Start this controller.", replaced.display())?)
}

/// A controller whose log can replace this one's.
async fn find_other_log(
    node: &LocalNode,
    own: Option<&Metadata>,
    connection: &QuorumConnection,
    chosen: ChosenConnectors,
) -> Result<i32, ToolError> {
    let connector = node.connectors(chosen).await?.to_controllers;
    let mut problems = String::new();
    for (address, answer) in api::ask_all(&connector, node.controller_addresses(connection)?).await {
        let checked = match answer {
            Ok(other) => check(&other, own, &node.cluster_id).map(|()| other.node_id),
            Err(NoBackup::OtherProgram) => {
                leader_at(&connector, &address, &node.cluster_id).await.map_err(ToolError::new)
            }
            Err(error) => Err(ToolError::new(error)),
        };
        match checked {
            Ok(node_id) => return Ok(node_id),
            Err(problem) => problems += &format!("\n  {address}: {problem}"),
        }
    }
    Err(ToolError(format!(
        "No other controller can replace this controller's metadata log.{problems}\nNothing was changed. Start the other \
         controllers, or run recover (docs/recovery.md)."
    )))
}

fn check(other: &Backup, own: Option<&Metadata>, cluster_id: &str) -> Result<(), ToolError> {
    if other.cluster_id != cluster_id {
        return Err(ToolError(format!("it belongs to cluster {}", other.cluster_id)));
    }
    let usable = other.metadata.as_ref().filter(|metadata| other.has_leader || metadata.is_just_recovered());
    let other = usable.ok_or_else(|| ToolError::new("it has no leader"))?;
    let Some(own) = own.filter(|own| own.topics_count > 0 && own.log_id.is_some() && other.log_id.is_some()) else {
        return Ok(());
    };
    if own.log_id.as_ref().zip(other.log_id.as_ref()).is_some_and(|(own, other)| own.is_successor_of(other)) {
        return Err(ToolError::new("it has the log from before a recovery; reset that controller instead"));
    }
    // After a rollback, the controllers may be formatted for the next migration.
    let state = own.image().map_err(ToolError::new)?.features.zk_migration_state;
    if own.origin() < other.origin() && state != ZkMigrationState::PreMigration {
        return Err(ToolError::new("it was formatted again, and this controller has the original metadata log"));
    }
    Ok(())
}
