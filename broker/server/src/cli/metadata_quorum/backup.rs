//! `kedge metadata-quorum backup`.

use std::{
    fs,
    io::{ErrorKind, Write},
    path::{Path, PathBuf},
};

use clap::Args;
use kedge_config::create_private_file;
use kedge_node::recovery::api;
use kedge_recovery::backup::{self, Backup, Metadata};
use kedge_tools::{ToolError, block_on, in_file, metadata_quorum::QuorumConnection};

use super::{
    local_node::{LocalNode, NodeArgs},
    preview,
};

#[derive(Debug, Args)]
pub(super) struct BackupArgs {
    /// The file to create. Only its owner can read it.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    #[command(flatten)]
    node: NodeArgs,
}

pub(super) fn run(connection: &QuorumConnection, args: &BackupArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let has_addresses = !connection.bootstrap_server.is_empty() || !connection.bootstrap_controller.is_empty();
    let backups = match (has_addresses, args.node.is_given()) {
        (true, false) => vec![of_quorum(connection)?],
        (false, true) => of_directories(&args.node, out)?,
        _ => return Err(ToolError::new("Pass one of --bootstrap-controller, --bootstrap-server and --config.")),
    };
    create(&args.out, &backup::encode(&backups))?;
    writeln!(out, "Wrote {}, a backup of cluster {}:", args.out.display(), backups[0].cluster_id)?;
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
        return Err(ToolError(format!(
            "No backup was taken.{problems}\nTo read the directories of a node, pass --config on its host."
        )));
    };
    let origin = newest.metadata.as_ref().and_then(Metadata::origin);
    if let Some(other) =
        backups.iter().find(|other| other.metadata.as_ref().is_some_and(|it| !it.may_have_origin(origin)))
    {
        return Err(ToolError(format!(
            "No backup was taken, because nodes {} and {} follow different quorums.",
            other.node_id, newest.node_id
        )));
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

fn create(path: &Path, content: &[u8]) -> Result<(), ToolError> {
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    match create_private_file(path, content) {
        Ok(()) => fs::File::open(dir).and_then(|dir| dir.sync_all()).map_err(in_file(dir)),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Err(in_file(path)("it exists; choose another name")),
        Err(error) => Err(in_file(path)(error)),
    }
}
