//! `kedge metadata-quorum`: the commands of Kafka's tool, and those of `docs/recovery.md`.

mod backup;
mod backup_file;
mod leave;
mod local_node;
mod preview;
mod recover;
mod reset;

use std::io::Write;

use clap::{Args, Subcommand};
use kedge_report::exit_code::Exit;
use kedge_tools::{
    ToolError,
    metadata_quorum::{self, QuorumCommand, QuorumConnection},
};

#[cfg(test)]
pub(super) use self::backup::check::tests::json_example;

/// Arguments of `kedge metadata-quorum`.
#[derive(Debug, Args)]
pub(super) struct MetadataQuorumArgs {
    #[command(flatten)]
    connection: QuorumConnection,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    #[command(flatten)]
    OfKafka(QuorumCommand),
    /// Writes the cluster's metadata to a file, from a running quorum or from the directories of one node, or describes or verifies such a
    /// file. With `--bootstrap-server`, the file lacks the secrets.
    #[command(after_help = super::examples::BACKUP)]
    Backup(backup::BackupArgs),
    /// Rebuilds a quorum that has lost its majority. Run it on the host of one stopped controller.
    Recover(recover::RecoverArgs),
    /// Moves the metadata log of a stopped controller aside, so that it copies the log of the other controllers.
    ResetController(reset::ResetArgs),
    /// Makes a stopped ZooKeeper-mode broker forget a quorum that no longer exists, and removes its controller role.
    Leave(leave::LeaveArgs),
}

/// Only the checks of a backup have exit codes beyond those of Kafka's tool.
pub(super) fn run(args: &MetadataQuorumArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let connection = &args.connection;
    match &args.command {
        Command::OfKafka(command) => metadata_quorum::run(connection, command, out)?,
        Command::Backup(args) => return backup::run(connection, args, out),
        Command::Recover(args) => recover::run(connection, args, out)?,
        Command::ResetController(args) => reset::run(connection, args, out)?,
        Command::Leave(args) => leave::run(args, out)?,
    }
    Ok(Exit::Success)
}
