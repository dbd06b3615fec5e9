//! `kedge metadata-quorum backup`: takes a backup. `check` describes and verifies a file, and `schedule` keeps a directory of them.

pub(super) mod check;
mod schedule;
mod screen;

use std::{
    io::Write,
    num::NonZeroUsize,
    path::{Path, PathBuf},
};

use clap::{ArgGroup, Args};
use kedge_node::recovery::api;
use kedge_recovery::backup::{Backup, Metadata};
use kedge_report::exit_code::Exit;
use kedge_tools::{ToolError, block_on, in_file, metadata_quorum::QuorumConnection};

use super::{
    backup_file,
    local_node::{LocalNode, NodeArgs},
    preview,
};

/// The flags with which a backup is read from a node's directories.
const OF_NODE: [&str; 3] = ["config", "from_environment", "overrides"];

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(super) struct BackupArgs {
    /// The file to create. Only its owner can read it.
    #[arg(long, value_name = "FILE", group = "action")]
    out: Option<PathBuf>,
    /// For scheduled backups of a running quorum: creates a file with a dated name in this directory, verifies it, and then deletes the
    /// backups that exceed --keep.
    #[arg(long, value_name = "DIR", group = "action", conflicts_with_all = OF_NODE)]
    out_dir: Option<PathBuf>,
    /// The number of backups that --out-dir keeps. It deletes only its own files, and only if the new one has all their records.
    #[arg(long, value_name = "COUNT", default_value = "48", conflicts_with_all = ["out", "describe", "verify"])]
    keep: NonZeroUsize,
    /// Shows the cluster, time, offset, versions and counts of a backup, and no secret.
    #[arg(long, value_name = "FILE", group = "action", conflicts_with_all = OF_NODE)]
    describe: Option<PathBuf>,
    /// Checks that recover could use a backup. With a bootstrap address, also checks that it belongs to that cluster, and shows how far it
    /// is behind.
    #[arg(long, value_name = "FILE", group = "action", conflicts_with_all = OF_NODE)]
    verify: Option<PathBuf>,
    /// With --verify, the ID of the cluster that the backup has to belong to.
    #[arg(long, value_name = "ID", allow_hyphen_values = true, conflicts_with_all = ["out", "out_dir", "describe"])]
    cluster: Option<String>,
    /// With --describe or --verify, prints one JSON document.
    #[arg(long, conflicts_with_all = ["out", "out_dir"])]
    json: bool,
    #[command(flatten)]
    node: NodeArgs,
}

pub(super) fn run(connection: &QuorumConnection, args: &BackupArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    match args {
        BackupArgs { describe: Some(path), .. } => return check::describe(path, args.json, out),
        BackupArgs { verify: Some(path), .. } => {
            return check::verify(connection, path, args.cluster.as_deref(), args.json, out);
        }
        BackupArgs { out_dir: Some(_), .. } if !has_addresses(connection) => {
            return Err(ToolError::new("--out-dir needs --bootstrap-controller, before the word backup."));
        }
        BackupArgs { out_dir: Some(dir), .. } => schedule::run(dir, args.keep, || of_quorum(connection), out)?,
        BackupArgs { out: Some(path), .. } => take(connection, &args.node, path, out)?,
        _ => unreachable!("clap requires an action"),
    }
    Ok(Exit::Success)
}

fn has_addresses(connection: &QuorumConnection) -> bool {
    !connection.bootstrap_server.is_empty() || !connection.bootstrap_controller.is_empty()
}

fn take(connection: &QuorumConnection, node: &NodeArgs, path: &Path, out: &mut impl Write) -> Result<(), ToolError> {
    let not_taken = |reason: ToolError| {
        ToolError(format!(
            "{reason}\nNo backup was taken. To read the directories of a node, pass --config on its host."
        ))
    };
    let backups = match (has_addresses(connection), node.is_given()) {
        (true, false) => vec![of_quorum(connection).map_err(not_taken)?],
        (false, true) => of_directories(node, out)?,
        _ => return Err(ToolError::new("Pass one of --bootstrap-controller, --bootstrap-server and --config.")),
    };
    backup_file::create(path, &backups)?;
    writeln!(out, "Wrote {}, a backup of cluster {}:", path.display(), backups[0].cluster_id)?;
    for backup in &backups {
        let role = if backup.broker.is_some() { "broker" } else { "node" };
        writeln!(out, "  {role} {}: {}", backup.node_id, preview::summary(backup))?;
    }
    // A scheduled job must not take such a file for a backup from which it can recover.
    match backups.iter().find_map(Backup::withheld) {
        Some(withheld) => Err(ToolError::new(format!(
            "This backup lacks the cluster's secrets ({withheld}), because brokers do not send them. It is not enough for a \
             recovery. For a complete backup, use --bootstrap-controller, or --config on the host of a node."
        ))),
        None => Ok(()),
    }
}

fn of_quorum(connection: &QuorumConnection) -> Result<Backup, ToolError> {
    let (addresses, connector) = connection.bootstrap()?;
    let mut backups = Vec::new();
    let mut problems = String::new();
    for (address, answer) in block_on(async { Ok(api::ask_all(&connector, addresses).await) })? {
        match answer {
            Ok(backup) if backup.has_leader && backup.metadata.is_some() => backups.push(backup),
            Ok(_) => problems += &format!("\n  {address}: it does not follow a quorum with a leader"),
            Err(error) => problems += &format!("\n  {address}: {error}"),
        }
    }
    backups.sort_by_key(|backup| backup.metadata.as_ref().map(Metadata::position));
    let Some(newest) = backups.pop() else {
        return Err(ToolError(format!("No node has sent the metadata.{problems}")));
    };
    let origin = newest.metadata.as_ref().and_then(Metadata::origin);
    if let Some(other) =
        backups.iter().find(|other| other.metadata.as_ref().is_some_and(|it| !it.may_have_origin(origin)))
    {
        return Err(ToolError(format!("Nodes {} and {} follow different quorums.", other.node_id, newest.node_id)));
    }
    // A broker's logs go on changing, so the file must not stand for that broker in a recovery.
    Ok(Backup { broker: None, ..newest })
}

fn of_directories(args: &NodeArgs, out: &mut impl Write) -> Result<Vec<Backup>, ToolError> {
    let node = LocalNode::open(args)?;
    let mut damage = Vec::new();
    let controller = node.read_controller(&mut damage)?.filter(|backup| backup.metadata.is_some());
    let mut backups = Vec::from_iter(controller.into_iter().chain(node.read_broker(&mut damage)?));
    preview::print_damage(&damage, out)?;
    if node.is_log_growing(&backups)? {
        // The broker will soon have newer metadata, so the file must not stand for it in a recovery.
        backups.retain(|backup| backup.metadata.is_some());
        backups.iter_mut().for_each(|backup| backup.broker = None);
    }
    if backups.is_empty() {
        return Err(in_file(&node.config.metadata_log_dir)("there is no metadata"));
    }
    Ok(backups)
}
