//! `kedge handover`: replacing Kedge with Apache Kafka 4.
//!
//! - `check` reports what would break, and writes a node's properties for Apache Kafka 4.
//! - `command` has `release`, `start` and `take`, which hand the quorum over and take it back. `status` shows the voters.
//!
//! The commands print problems and use exit codes in the same way as those of [`crate::migrate`].

mod check;
mod command;
mod status;

use std::{process::ExitCode, time::Duration};

use clap::Subcommand;
use kedge_client::tool::ToolError;
use kedge_migration::handover::voters::Voters;
use kedge_report::exit_code::Exit;

use crate::output::Output;

const CHECK_HELP: &str = r"Examples:
  kedge handover check --bootstrap-controller ctl1:9093
  kedge handover check --bootstrap-controller ctl1:9093 \
      --from server.properties --write apache-4.properties

Exit codes: 0 no problems, 2 warnings only, 3 blocked, 4 no answer or the file could not be written.";

const RELEASE_HELP: &str = "Example:
  kedge handover release --bootstrap-controller ctl1:9093 --voter 3 --execute --cluster CLUSTER_ID

Then stop Kedge on that voter and start Apache Kafka. To undo the release, restart Kedge there.

Exit codes: 0 done or possible, 3 refused, 4 no answer or unknown outcome (safe to repeat).";

const START_HELP: &str = "Example:
  kedge handover start --bootstrap-controller ctl1:9093 --execute --cluster CLUSTER_ID

Exit codes: 0 done or possible, 3 refused or no leader was elected, 4 no answer or unknown outcome (safe to repeat).";

const STATUS_HELP: &str = "Example:
  kedge handover status --bootstrap-controller ctl1:9093

Exit codes: 0 the quorum has a leader, 3 it has none, 4 no answer.";

const TAKE_HELP: &str = "Example:
  kedge handover take --bootstrap-controller ctl1:9093 --execute --cluster CLUSTER_ID

Kedge must already run on a majority of the voters.

Exit codes: 0 done or possible, 3 refused or no leader was elected, 4 no answer or unknown outcome (safe to repeat).";

/// Arguments of `kedge handover`.
#[derive(Debug, Subcommand)]
pub enum HandoverCommand {
    /// Lists what would break under Apache Kafka 4, and converts a node's properties file. Changes nothing in the cluster.
    #[command(after_help = CHECK_HELP)]
    Check(check::CheckArgs),
    /// Releases one follower of the quorum, so that Apache Kafka 4 can start on its directory. Without --execute, only shows the steps.
    #[command(after_help = RELEASE_HELP)]
    Release(command::ReleaseArgs),
    /// Makes the Apache Kafka 4 voter the leader of the quorum. Without --execute, only shows the steps.
    #[command(after_help = START_HELP)]
    Start(command::ElectionArgs),
    /// Shows what runs on each voter, which one leads, and the next step.
    #[command(after_help = STATUS_HELP)]
    Status(status::StatusArgs),
    /// Makes Kedge the leader of a quorum that Apache Kafka 4 leads. Without --execute, only shows the steps.
    #[command(after_help = TAKE_HELP)]
    Take(command::ElectionArgs),
}

/// Runs a command, and returns the exit code of the process.
pub fn main(command: &HandoverCommand) -> ExitCode {
    let change = match command {
        HandoverCommand::Release(args) => Some(&args.command),
        HandoverCommand::Start(args) | HandoverCommand::Take(args) => Some(&args.command),
        HandoverCommand::Check(_) | HandoverCommand::Status(_) => None,
    };
    let executes = change.is_some_and(|change| change.confirmation.execute);
    if executes {
        crate::interrupt::explain_on_interrupt("kedge handover status");
    }
    let output = change.map(|change| change.output).unwrap_or_default();
    let stdout = &mut std::io::stdout().lock();
    match kedge_client::tool::block_on(output.run(!executes, stdout, async |out| dispatch(command, out).await)) {
        Ok(code) => ExitCode::from(code.code()),
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(Exit::NoAnswer.code())
        }
    }
}

async fn dispatch(command: &HandoverCommand, out: &mut Output<'_>) -> Result<Exit, ToolError> {
    match command {
        HandoverCommand::Check(args) => check::run(args, out).await,
        // A release needs no election.
        HandoverCommand::Release(args) => {
            command::run(&args.command, Duration::ZERO, |voters| voters.release(args.voter), out).await
        }
        HandoverCommand::Start(args) => command::run(&args.command, args.wait_timeout(), Voters::start, out).await,
        HandoverCommand::Status(args) => status::run(args, out).await,
        HandoverCommand::Take(args) => command::run(&args.command, args.wait_timeout(), Voters::take, out).await,
    }
}
