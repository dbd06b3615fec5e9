//! `kedge handover`: replacing Kedge with Apache Kafka 4.
//!
//! - `check` reports what would break.
//! - `properties_file` writes a node's properties for Apache Kafka 4.
//!
//! The commands find the active controller, print problems and exit as those of [`crate::migrate`] do.

mod check;
mod properties_file;

use std::process::ExitCode;

use clap::Subcommand;

use crate::migrate::COULD_NOT_LOOK;

const CHECK_HELP: &str = r"Examples:
  kedge handover check --bootstrap-controller ctl1:9093
  kedge handover check --bootstrap-controller ctl1:9093 \
      --from server.properties --write apache-4.properties

Exit codes: 0 no problems, 2 warnings only, 3 blocked, 4 no answer or the file could not be written.";

/// Arguments of `kedge handover`.
#[derive(Debug, Subcommand)]
pub enum HandoverCommand {
    /// Lists what would break under Apache Kafka 4, and converts a node's properties file. Changes nothing in the cluster.
    #[command(after_help = CHECK_HELP)]
    Check(check::CheckArgs),
}

/// Runs a command; its exit code is that of the process.
pub fn main(command: &HandoverCommand) -> ExitCode {
    let HandoverCommand::Check(args) = command;
    match crate::block_on(check::run(args, &mut std::io::stdout().lock())) {
        Ok(code) => ExitCode::from(code),
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(COULD_NOT_LOOK)
        }
    }
}
