//! `kedge migrate apache`: the commands of the route `apache`, on which Apache Kafka 3.9 runs the controllers.
//!
//! [`kedge_apache_quorum`] does the work, and has the argument for its safety.

use std::{io::Write, path::PathBuf};

use clap::{Args, Subcommand};
use kedge_apache_quorum::{Controller, Finding, Quorum};
use kedge_client::tool::{ToolError, in_file, jvm_options, read_properties};
use kedge_metadata_state::TimestampMs;
use kedge_migration::codes;
use kedge_net::clock::{Clock as _, SystemClock};
use kedge_plan::{
    routes::{Plan, Route},
    steps::Target,
};
use kedge_report::{exit_code::Exit, view};

use super::{ZooKeeperArgs, plan::survey, verify};
use crate::{execute::ExecuteArgs, output::Output};

pub(super) const HELP: &str = r"Examples:
  kedge migrate apache preflight --from /etc/kafka/server.properties
  kedge migrate apache verify --from controller.properties
  kedge migrate apache release --from controller.properties --execute --cluster MkU3OEVBNTcwNTJENDM2Qg

kedge migrate run and the runbook use these commands. See docs/apache-controllers.md.

Exit codes: 0 success, 1 the metadata differs, 2 warnings or not comparable, 3 refused, 4 could not run (safe to repeat).";

/// Arguments of `kedge migrate apache`.
#[derive(Debug, Subcommand)]
pub enum ApacheCommand {
    /// Checks for what is known to break Apache Kafka's migration. Changes nothing.
    #[command(after_help = HELP)]
    Preflight(ZooKeeperArgs),
    /// Checks a controller before it is formatted, and sets the log of an earlier attempt aside. Without --execute,
    /// only checks.
    #[command(after_help = HELP)]
    Prepare(ChangeArgs),
    /// Compares the metadata in ZooKeeper with the log of a running controller. Changes nothing.
    #[command(after_help = HELP)]
    Verify(VerifyArgs),
    /// Prints what kedge migrate config --facts needs to know about the cluster, as JSON. Changes nothing.
    #[command(after_help = HELP)]
    Facts(ControllerArgs),
    /// Gives the cluster back to ZooKeeper, if that equals the log of this stopped controller, and sets the log aside.
    /// Without --execute, only compares.
    #[command(after_help = HELP)]
    Release(ReleaseArgs),
}

/// The controller on this host.
#[derive(Debug, Args)]
pub struct ControllerArgs {
    /// The properties file of the controller on this host.
    #[arg(long, value_name = "FILE")]
    from: PathBuf,
}

/// Arguments of a command that changes something.
#[derive(Debug, Args)]
pub struct ChangeArgs {
    #[command(flatten)]
    controller: ControllerArgs,
    #[command(flatten)]
    confirmation: ExecuteArgs,
}

/// Arguments of `kedge migrate apache verify`.
#[derive(Debug, Args)]
pub struct VerifyArgs {
    #[command(flatten)]
    controller: ControllerArgs,
    /// Also checks that every broker runs in KRaft mode, as the finalization requires.
    #[arg(long)]
    before_finalize: bool,
    /// Writes the comparison as JSON to this file (the proof file).
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// Arguments of `kedge migrate apache release`.
#[derive(Debug, Args)]
pub struct ReleaseArgs {
    #[command(flatten)]
    change: ChangeArgs,
    /// Continues with the metadata in ZooKeeper although it differs. An outdated ISR there can lose records.
    #[arg(long)]
    accept_loss: bool,
}

impl ControllerArgs {
    fn read(&self) -> Result<Controller, ToolError> {
        Controller::new(&read_properties(&self.from)?).map_err(in_file(&self.from))
    }

    async fn open(&self) -> Result<Quorum, ToolError> {
        Quorum::open(self.read()?, &jvm_options()).await.map_err(ToolError::new)
    }
}

impl ChangeArgs {
    /// None for a preview.
    fn time(&self) -> Option<TimestampMs> {
        self.confirmation.execute.then(|| SystemClock.now_ms())
    }
}

pub(super) async fn run(command: &ApacheCommand, out: &mut Output<'_>) -> Result<Exit, ToolError> {
    let finding = match command {
        ApacheCommand::Preflight(args) => return preflight(args, out).await,
        ApacheCommand::Facts(args) => {
            let facts = args.read()?.facts().map_err(ToolError::new)?;
            writeln!(out, "{}", serde_json::to_string_pretty(&facts).map_err(ToolError::new)?)?;
            return Ok(Exit::Success);
        }
        ApacheCommand::Verify(args) => {
            let finding = args.controller.open().await?.verify(args.before_finalize).await.map_err(ToolError::new)?;
            if let Some((file, proof)) = args.out.as_ref().zip(finding.proof.as_ref()) {
                std::fs::write(file, proof.to_json() + "\n").map_err(in_file(file))?;
            }
            finding
        }
        ApacheCommand::Prepare(change) | ApacheCommand::Release(ReleaseArgs { change, .. }) => {
            let quorum = change.controller.open().await?;
            if !change.confirmation.allows(&quorum.cluster_id, out)? {
                return Ok(Exit::Blocked);
            }
            let done = match command {
                ApacheCommand::Release(args) => quorum.release(args.accept_loss, change.time()).await,
                _ => quorum.prepare(change.time()).await,
            };
            done.map_err(ToolError::new)?
        }
    };
    write!(out, "{}", screen(&finding))?;
    Ok(exit(&finding))
}

async fn preflight(args: &ZooKeeperArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let (places, connect) = args.resolve()?;
    let plan = Plan::for_target(&survey::survey(&places, &connect).await?, Some(Route::Apache), Some(Target::Apache3));
    for obstacle in &plan.comparison().obstacles {
        write!(out, "{}", view::wrapped("obstacle ", obstacle))?;
    }
    write!(out, "{}", view::problems(&plan.problems))?;
    if plan.exit_code == Exit::Success {
        writeln!(out, "No problem was found.")?;
    }
    Ok(plan.exit_code)
}

fn screen(finding: &Finding) -> String {
    let mut text = finding.proof.as_ref().map(verify::screen).unwrap_or_default() + &view::problems(&finding.problems);
    if finding.has_released {
        text += "The quorum no longer holds ZooKeeper, so a broker becomes the controller.\n";
    }
    if let Some(dir) = &finding.set_aside {
        text += &format!("The controller's former log is in {}.\n", dir.display());
    }
    if text.is_empty() { "There is nothing to compare, and no problem.\n".to_owned() } else { text }
}

fn exit(finding: &Finding) -> Exit {
    let has = |code| finding.problems.iter().any(|problem| problem.is_blocking && problem.is(code));
    match Exit::of(&finding.problems) {
        _ if finding.has_released || finding.is_clear() => Exit::Success,
        _ if has(codes::NOT_EQUAL) => Exit::Answer(1),
        Exit::Blocked if !has(codes::NOT_COMPARABLE) => Exit::Blocked,
        _ => Exit::Answer(2),
    }
}
