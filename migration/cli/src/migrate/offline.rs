//! `kedge migrate offline plan | export | adopt | cancel`: their options. `kedge_offline` does the work, and `screen` prints its report.

mod screen;

use std::{collections::BTreeMap, io::Write, path::PathBuf, time::Instant};

use clap::{Args, Subcommand, ValueEnum};
use kedge_client::tool::{ToolError, in_file, jvm_options, read_properties};
use kedge_config::quorum_voters;
use kedge_metadata_state::BrokerId;
use kedge_net::{
    clock::{Clock as _, SystemClock},
    random::random_uuid,
};
use kedge_offline::{
    Action, AdoptOptions, DedicatedController, ExportOptions, Observer, Offline, Report, Source, Target,
};
use kedge_report::{
    exit_code::{CheckReport, Exit},
    view,
};

use crate::execute::ExecuteArgs;

pub(super) const HELP: &str = r"Examples:
  # Check a running cluster of one broker
  kedge migrate offline plan --from server.properties
  # Convert it, after the broker has stopped
  kedge migrate offline adopt --from server.properties --write kraft.properties \
    --execute --cluster MkU3OEVBNTcwNTJENDM2Qg";

const PLAN_HELP: &str = r"Example:
  kedge migrate offline plan --from server.properties \
    --voters 1@kafka1:9093,2@kafka2:9093,3@kafka3:9093

Exit codes: 0 ready, 2 warnings only, 3 blocked, 4 could not check.";

const EXPORT_HELP: &str = r"Example:
  kedge migrate offline export --from server.properties --bundle cluster.bundle \
    --voters 1@kafka1:9093,2@kafka2:9093,3@kafka3:9093 --execute --cluster MkU3OEVBNTcwNTJENDM2Qg

Exit codes: 0 done or possible, 3 refused, 4 failed (safe to repeat).";

const ADOPT_HELP: &str = r"Examples:
  # A broker
  kedge migrate offline adopt --from server.properties --bundle cluster.bundle \
    --write kraft.properties --execute --cluster MkU3OEVBNTcwNTJENDM2Qg
  # A dedicated controller, with a copy of a broker's file
  kedge migrate offline adopt --from server.properties --bundle cluster.bundle \
    --controller 3001 --log-dir /var/lib/kafka/metadata \
    --write controller.properties --execute --cluster MkU3OEVBNTcwNTJENDM2Qg

Exit codes: 0 done, possible or already converted, 3 refused, 4 failed (safe to repeat).";

const CANCEL_HELP: &str = "Example:
  kedge migrate offline cancel --from server.properties --execute --cluster MkU3OEVBNTcwNTJENDM2Qg

Exit codes: 0 done or possible, 3 refused, 4 failed (safe to repeat).";

/// Arguments of `kedge migrate offline`.
#[derive(Debug, Subcommand)]
pub enum OfflineCommand {
    /// Checks the cluster and this broker's log directories, while the cluster still runs. Changes nothing.
    #[command(after_help = PLAN_HELP)]
    Plan(PlanArgs),
    /// Locks the stopped cluster, and writes its converted metadata to a bundle. Without --execute, only shows the steps.
    #[command(after_help = EXPORT_HELP)]
    Export(ExportArgs),
    /// Prepares this node's log directories for KRaft mode, and writes its new properties file. Without --execute, only shows the
    /// steps.
    #[command(after_help = ADOPT_HELP)]
    Adopt(AdoptArgs),
    /// Restores this node's log directories, and unlocks the cluster after the last node. Without --execute, only shows the steps.
    #[command(after_help = CANCEL_HELP)]
    Cancel(CancelArgs),
}

#[derive(Debug, Args)]
struct CommonArgs {
    /// The broker's ZooKeeper-mode properties file, with all its settings.
    #[arg(long, value_name = "FILE")]
    from: PathBuf,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Program {
    /// Apache Kafka 4.0 or later
    Apache,
    /// Kedge
    Kedge,
}

#[derive(Debug, Args)]
#[group(id = "quorum", multiple = true)]
struct QuorumArgs {
    /// The voters of the new quorum, as in controller.quorum.voters. A broker whose ID is listed also becomes a controller. A single
    /// broker is by default its own voter, at localhost:9093.
    #[arg(long, value_name = "ID@HOST:PORT,...", value_parser = voters)]
    voters: Option<BTreeMap<BrokerId, String>>,
    /// The program that the nodes will start with. The default is apache.
    #[arg(long, value_name = "PROGRAM")]
    to: Option<Program>,
    /// Converts without this broker, which will not start. Can be repeated.
    #[arg(long, value_name = "ID")]
    without_broker: Vec<BrokerId>,
}

#[derive(Debug, Args)]
struct ControllerArgs {
    /// Acts on the dedicated controller with this node ID, instead of the broker. --from is then a copy of any broker's file.
    #[arg(long, value_name = "ID", requires = "log_dir")]
    controller: Option<BrokerId>,
    /// The dedicated controller's log directory.
    #[arg(long, value_name = "DIR", requires = "controller")]
    log_dir: Option<PathBuf>,
}

/// Arguments of `kedge migrate offline plan`.
#[derive(Debug, Args)]
pub struct PlanArgs {
    #[command(flatten)]
    common: CommonArgs,
    #[command(flatten)]
    quorum: QuorumArgs,
}

/// Arguments of `kedge migrate offline export`.
#[derive(Debug, Args)]
pub struct ExportArgs {
    #[command(flatten)]
    common: CommonArgs,
    /// The file to write. It contains the cluster's credentials, so only its owner can read it.
    #[arg(long, value_name = "FILE", requires = "voters")]
    bundle: PathBuf,
    #[command(flatten)]
    quorum: QuorumArgs,
    #[command(flatten)]
    action: ExecuteArgs,
}

/// Arguments of `kedge migrate offline adopt`.
#[derive(Debug, Args)]
#[command(mut_arg("controller", |controller| controller.requires("bundle")))]
pub struct AdoptArgs {
    #[command(flatten)]
    common: CommonArgs,
    /// The node's new properties file, which is written last.
    #[arg(long, value_name = "FILE")]
    write: PathBuf,
    /// The file from export. A cluster of one broker needs none: the command then does the export too.
    #[arg(long, value_name = "FILE", conflicts_with = "quorum")]
    bundle: Option<PathBuf>,
    #[command(flatten)]
    quorum: QuorumArgs,
    #[command(flatten)]
    controller: ControllerArgs,
    /// Proceeds although in-sync replicas are missing on disk (KM911), ZooKeeper has changed since the export (KM913), or the broker
    /// did not stop cleanly (KM922).
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    action: ExecuteArgs,
}

/// Arguments of `kedge migrate offline cancel`.
#[derive(Debug, Args)]
pub struct CancelArgs {
    #[command(flatten)]
    common: CommonArgs,
    #[command(flatten)]
    controller: ControllerArgs,
    /// Unlocks the cluster without restoring this adopted node, which is permanently lost. Can be repeated.
    #[arg(long, value_name = "ID")]
    without_node: Vec<BrokerId>,
    #[command(flatten)]
    action: ExecuteArgs,
}

fn voters(text: &str) -> Result<BTreeMap<BrokerId, String>, String> {
    let voters = quorum_voters(text).map_err(|error| error.problem)?;
    if voters.is_empty() { Err("it names no voter".to_owned()) } else { Ok(voters) }
}

impl QuorumArgs {
    fn options(&self) -> ExportOptions {
        ExportOptions {
            target: match self.to {
                None | Some(Program::Apache) => Target::ApacheKafka,
                Some(Program::Kedge) => Target::Kedge,
            },
            voters: self.voters.clone().unwrap_or_default(),
            without_brokers: self.without_broker.iter().copied().collect(),
        }
    }
}

impl ExecuteArgs {
    fn action(&self) -> Action {
        Action { execute: self.execute, cluster_id: self.cluster.clone() }
    }
}

impl ControllerArgs {
    fn controller(&self) -> Option<DedicatedController> {
        Some(DedicatedController { node_id: self.controller?, log_dir: self.log_dir.clone()? })
    }
}

impl AdoptArgs {
    fn options(&self) -> AdoptOptions {
        AdoptOptions {
            source: self.bundle.clone().map_or_else(|| Source::ZooKeeper(self.quorum.options()), Source::Bundle),
            new_file: self.write.clone(),
            controller: self.controller.controller(),
            accept_loss: self.accept_loss,
        }
    }
}

/// Prints progress to standard error, so that it does not mix with the result.
struct Progress {
    began: Instant,
    crash_point: fn(&str),
}

impl Observer for Progress {
    fn progress(&self, text: &str) {
        // A closed standard error must not interrupt the conversion.
        let _ = writeln!(std::io::stderr(), "{:>6.1} s  {}", self.began.elapsed().as_secs_f32(), view::printable(text));
    }

    fn crash_point(&self, name: &str) {
        (self.crash_point)(name);
    }
}

pub(super) async fn run(
    command: &OfflineCommand,
    crash_point: fn(&str),
    out: &mut impl Write,
) -> Result<Exit, ToolError> {
    use OfflineCommand::{Adopt, Cancel, Export, Plan};
    let (Plan(PlanArgs { common, .. })
    | Export(ExportArgs { common, .. })
    | Adopt(AdoptArgs { common, .. })
    | Cancel(CancelArgs { common, .. })) = command;
    let progress = Progress { began: Instant::now(), crash_point };
    let properties = read_properties(&common.from)?;
    let offline = Offline::new(properties, &jvm_options(), SystemClock.now_ms(), random_uuid, &progress);
    let offline = offline.map_err(in_file(&common.from))?;
    let report = match command {
        Plan(args) => offline.plan(&args.quorum.options()).await,
        Export(args) => offline.export(&args.quorum.options(), &args.bundle, &args.action.action()).await,
        Adopt(args) => offline.adopt(&args.options(), &args.action.action()).await,
        Cancel(args) => {
            let lost_nodes = args.without_node.iter().copied().collect();
            offline.cancel(args.controller.controller().as_ref(), &lost_nodes, &args.action.action()).await
        }
    };
    let report = report.map_err(ToolError::new)?;
    let exit_code = match Exit::of(&report.problems) {
        // Warnings do not fail a command that changes something.
        Exit::WarningsOnly if !matches!(command, Plan(_)) => Exit::Success,
        exit => exit,
    };
    let screen = |report: &Report| screen::screen(command, report, exit_code);
    write!(out, "{}", CheckReport::new(exit_code, report).text(common.json, screen))?;
    Ok(exit_code)
}

#[cfg(test)]
pub(super) mod tests;
