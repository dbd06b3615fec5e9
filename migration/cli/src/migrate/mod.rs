//! `kedge migrate …`: the commands that run and monitor a migration from ZooKeeper to KRaft.
//!
//! - [`plan`] recommends a route, and writes its steps, which [`mod@run`] executes. [`rehearse`] migrates a copy of the znodes.
//! - [`preflight`] checks whether a cluster can be migrated. [`census`] lists old clients.
//! - [`safe_to_restart`] says whether a node can be restarted now.
//! - [`prepare`] makes running brokers the voters, and `dismiss` undoes that. Both use [`role_commands`].
//! - [`config`] converts a properties file after the migration.
//! - [`command`] has start, rollback, finalize, undo, hold, resume and acknowledge. [`wait`] implements their `--wait`.
//! - [`status`] shows the state. [`verify`] compares ZooKeeper with the quorum.
//! - [`monitor`] turns the canary and the guard rails on or off. [`report`] writes the record of the migration.
//! - [`offline`] converts a stopped cluster instead, and [`apache`] accompanies a migration by Apache Kafka's own controllers.
//!
//! `help.rs` has the examples and exit codes of each command. An invalid command line exits with 64.

pub mod apache;
pub mod census;
pub mod command;
pub mod config;
mod dismiss;
mod help;
pub mod monitor;
pub mod offline;
pub mod plan;
pub mod preflight;
pub mod prepare;
pub mod rehearse;
pub mod report;
pub mod role_commands;
pub mod run;
pub mod safe_to_restart;
pub mod status;
pub mod verify;
pub mod wait;

use std::{io::Write, path::PathBuf, process::ExitCode};

use clap::{Args, Subcommand};
use kedge_admin::{controllers::Controllers, logins::LoginArgs, places::Places, variables};
use kedge_client::{servers, tool::ToolError};
use kedge_migration::decide::Command;
use kedge_report::exit_code::Exit;

use crate::{
    execute::ExecuteArgs,
    output::{self, Output, OutputArgs},
};

/// Arguments of `kedge migrate`.
#[derive(Debug, Subcommand)]
pub enum MigrateCommand {
    /// Recommends a route from ZooKeeper to KRaft, and writes a runbook for this cluster. Changes nothing.
    #[command(after_help = help::PLAN)]
    Plan(plan::PlanArgs),
    /// Executes a plan: restarts the nodes on their hosts, and migrates the cluster. Without --execute, only checks the
    /// hosts and shows the steps.
    #[command(after_help = help::RUN)]
    Run(run::RunArgs),
    /// Acts for kedge migrate run on the host of one node.
    #[command(hide = true, after_help = help::HOST)]
    Host,
    /// Runs a migration, a rollback and a finalization on a copy of the cluster's znodes. Changes nothing.
    #[command(after_help = help::REHEARSE)]
    Rehearse(rehearse::RehearseArgs),
    /// Checks whether the cluster can be migrated. Changes nothing.
    #[command(after_help = help::PREFLIGHT)]
    Preflight(preflight::PreflightArgs),
    /// Lists clients that use API versions removed in Apache Kafka 4, and clients of ZooKeeper. Changes nothing.
    #[command(after_help = help::CENSUS)]
    Census(census::CensusArgs),
    /// Checks that restarting a broker or a controller keeps all partitions writable and the quorum's majority.
    /// Changes nothing.
    #[command(after_help = help::SAFE_TO_RESTART)]
    SafeToRestart(safe_to_restart::SafeToRestartArgs),
    /// Makes running Kedge brokers the voters of a new quorum, without a restart. Without --execute, only shows the
    /// voters.
    #[command(after_help = help::PREPARE)]
    Prepare(prepare::PrepareArgs),
    /// Takes the controller role away from the brokers, and deletes the quorum's metadata log. The cluster must be
    /// running on ZooKeeper. Without --execute, only shows the steps.
    #[command(after_help = help::DISMISS)]
    Dismiss(role_commands::RoleArgs),
    /// Turns the canary and the guard rails on or off. Without such an option, shows their settings.
    #[command(after_help = help::MONITOR)]
    Monitor(monitor::MonitorArgs),
    /// Starts the migration from ZooKeeper to the KRaft quorum. Without --execute, only shows the steps.
    #[command(after_help = help::START)]
    Start(command::StartArgs),
    /// Shows the state of the migration and what it is waiting for.
    #[command(after_help = help::STATUS)]
    Status(status::StatusArgs),
    /// Compares the metadata in ZooKeeper with the quorum's metadata. Changes nothing.
    #[command(after_help = help::VERIFY)]
    Verify(verify::VerifyArgs),
    /// Rolls the cluster back to ZooKeeper. Without --execute, only shows the steps.
    #[command(after_help = help::ROLLBACK)]
    Rollback(command::RollbackArgs),
    /// Ends the migration and stops writing to ZooKeeper. Afterwards, a rollback needs an undo first.
    /// Without --execute, only shows the steps.
    #[command(after_help = help::FINALIZE)]
    Finalize(command::ActArgs),
    /// Writes the migration's commands, comparisons and canary figures as HTML and JSON. Changes nothing in the cluster.
    #[command(after_help = help::REPORT)]
    Report(report::ReportArgs),
    /// Converts a node's properties file for KRaft mode. Changes nothing in the cluster.
    #[command(after_help = help::CONFIG)]
    Config(config::ConfigArgs),
    /// Returns a finalized cluster to dual-write, from where it can be rolled back. During dual-write, replaces a
    /// ZooKeeper whose data is lost. Without --execute, only shows the steps.
    #[command(after_help = help::UNDO)]
    Undo(command::UndoArgs),
    /// Puts the migration on hold: the copy does not begin, and finalize is refused. A rollback remains possible.
    #[command(after_help = help::HOLD)]
    Hold(command::HoldArgs),
    /// Releases a hold.
    #[command(after_help = help::RESUME)]
    Resume(command::AtOnceArgs),
    /// Clears the warning about external writes to ZooKeeper (KM508).
    #[command(after_help = help::ACKNOWLEDGE)]
    Acknowledge(command::AtOnceArgs),
    /// Converts a stopped cluster to KRaft in place, for Apache Kafka 4 or Kedge.
    #[command(subcommand, after_help = offline::HELP)]
    Offline(offline::OfflineCommand),
    /// Checks, compares and takes back a migration that Apache Kafka's own controllers run.
    #[command(subcommand, after_help = apache::HELP)]
    Apache(apache::ApacheCommand),
}

/// The options that say how to reach the controllers and ZooKeeper.
#[derive(Clone, Debug, Default, Args)]
pub struct ConnectionArgs {
    /// KRaft controllers to connect to, separated by commas. Any one of them is enough to find the active controller.
    #[arg(long, value_delimiter = ',', value_name = "HOST:PORT")]
    bootstrap_controller: Vec<String>,
    /// A node's properties file to read controller.quorum.voters and zookeeper.connect from. Options take precedence.
    #[arg(long, value_name = "FILE")]
    pub(crate) from: Option<PathBuf>,
    #[command(flatten)]
    logins: LoginArgs,
}

/// The options of a command that reads a cluster through ZooKeeper, and needs no controller.
#[derive(Clone, Debug, Args)]
pub struct ZooKeeperArgs {
    /// The cluster's zookeeper.connect, including the chroot.
    #[arg(long, value_name = "CONNECT", required_unless_present_any = variables::zookeeper_alternatives())]
    zookeeper: Option<String>,
    /// A broker's properties file, with the cluster's ZooKeeper and security settings. Options take precedence.
    #[arg(long, value_name = "FILE")]
    from: Option<PathBuf>,
    /// A client properties file with security.protocol, ssl.*, sasl.* and zookeeper.* settings, as for Kafka's tools.
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// A client properties file for connections to a controller listener. This command makes no such connection, and
    /// does not read the file.
    #[arg(long, value_name = "FILE")]
    pub controller_config: Option<PathBuf>,
}

impl ZooKeeperArgs {
    /// Reads the files, and returns their settings and the ZooKeeper connection string.
    fn resolve(&self) -> Result<(Places, String), ToolError> {
        let places = Places::read(self.from.as_deref(), &self.logins())?;
        let connect = places.zookeeper_or(self.zookeeper.clone())?;
        Ok((places, connect))
    }

    fn logins(&self) -> LoginArgs {
        LoginArgs::for_brokers(self.command_config.clone())
    }
}

impl ConnectionArgs {
    /// Reads the files that the options name, and resolves the controllers' addresses.
    ///
    /// # Errors
    /// `--bootstrap-controller` has no usable address, a file cannot be read, or its voters are not of the form `id@host:port`.
    pub fn resolve(&self) -> Result<Places, ToolError> {
        let mut places = Places::read(self.from.as_deref(), &self.logins)?;
        let option = (!self.bootstrap_controller.is_empty()).then(|| self.bootstrap_controller.join(","));
        let variable = variables::get(variables::BOOTSTRAP_CONTROLLER).filter(|_| self.from.is_none());
        if let Some(addresses) = option.or(variable) {
            places.controllers = servers::resolve(&addresses)?;
        }
        Ok(places)
    }

    /// The controllers to ask.
    ///
    /// # Errors
    /// As [`Self::resolve`], and if no controller is named.
    pub fn controllers(&self) -> Result<Controllers, ToolError> {
        self.resolve()?.find_controllers()
    }
}

impl MigrateCommand {
    /// The `--execute` and `--json` options of a command that changes a running cluster.
    fn change_options(&self) -> (Option<&ExecuteArgs>, OutputArgs) {
        use command::{HoldArgs, RollbackArgs, StartArgs, UndoArgs};
        match self {
            MigrateCommand::Prepare(prepare::PrepareArgs { role, .. }) | MigrateCommand::Dismiss(role) => {
                (Some(&role.confirmation), role.output)
            }
            MigrateCommand::Start(StartArgs { act, .. })
            | MigrateCommand::Rollback(RollbackArgs { act, .. })
            | MigrateCommand::Finalize(act)
            | MigrateCommand::Undo(UndoArgs { act, .. }) => (Some(&act.confirmation), act.output),
            MigrateCommand::Monitor(args) => (None, args.output),
            MigrateCommand::Hold(HoldArgs { at_once, .. })
            | MigrateCommand::Resume(at_once)
            | MigrateCommand::Acknowledge(at_once) => (None, at_once.output),
            _ => (None, OutputArgs::default()),
        }
    }
}

/// Runs a command, and returns the exit code of the process. Tests can end the process in `crash_point`.
pub fn main(command: &MigrateCommand, crash_point: fn(&str)) -> ExitCode {
    match command {
        MigrateCommand::Run(args) => return run::main(args).code().into(),
        MigrateCommand::Host => {
            return kedge_run::host::serve(kedge_run::tasks::perform).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS);
        }
        _ => {}
    }
    let (confirmation, _) = command.change_options();
    if confirmation.is_some_and(|confirmation| confirmation.execute) {
        crate::interrupt::explain_on_interrupt("kedge migrate status");
    }
    let mut out = std::io::stdout().lock();
    let built = match command {
        // A rehearsal runs a controller and a Raft log, which sometimes block their threads.
        MigrateCommand::Rehearse(_) => kedge_net::runtime::build(&mut tokio::runtime::Builder::new_multi_thread()),
        _ => tokio::runtime::Builder::new_current_thread().enable_all().build(),
    };
    let runtime = match built {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("{error}");
            return ExitCode::FAILURE;
        }
    };
    let done = runtime.block_on(run(command, crash_point, &mut out));
    // Verify has a code of its own for "could not be compared".
    let on_error = if matches!(command, MigrateCommand::Verify(_)) { Exit::Answer(2) } else { Exit::NoAnswer };
    output::exit_code(done, on_error, &mut out)
}

/// Runs a command and returns its exit code. An error means that it could not run, for example because no node answered.
async fn run(command: &MigrateCommand, crash_point: fn(&str), out: &mut impl Write) -> Result<Exit, ToolError> {
    let (confirmation, output) = command.change_options();
    let is_preview = confirmation.is_some_and(|confirmation| !confirmation.execute);
    output.run(is_preview, out, async |out| dispatch(command, crash_point, out).await).await
}

async fn dispatch(command: &MigrateCommand, crash_point: fn(&str), out: &mut Output<'_>) -> Result<Exit, ToolError> {
    match command {
        MigrateCommand::Plan(args) => plan::run(args, out).await,
        MigrateCommand::Run(_) | MigrateCommand::Host => {
            unreachable!("they block, so main runs them without a runtime")
        }
        MigrateCommand::Rehearse(args) => rehearse::run(args, out).await,
        MigrateCommand::SafeToRestart(args) => safe_to_restart::run(args, out).await,
        MigrateCommand::Monitor(args) => monitor::run(args, out).await,
        MigrateCommand::Report(args) => report::run(args, out).await,
        MigrateCommand::Preflight(args) => preflight::run(args, out).await,
        MigrateCommand::Census(args) => census::run(args, out).await,
        MigrateCommand::Prepare(args) => prepare::run(args, out).await,
        MigrateCommand::Dismiss(args) => dismiss::run(args, out).await,
        MigrateCommand::Config(args) => config::run(args, out).await,
        MigrateCommand::Start(args) => command::start(args, out).await,
        MigrateCommand::Status(args) => status::run(args, out).await,
        MigrateCommand::Verify(args) => verify::run(args, out).await,
        MigrateCommand::Rollback(args) => command::rollback(args, out).await,
        MigrateCommand::Finalize(args) => {
            command::show_or_act(args, Command::Finalize, wait::Target::FINALIZE, out).await
        }
        MigrateCommand::Undo(args) => command::undo(args, out).await,
        MigrateCommand::Hold(args) => {
            command::act_at_once(&args.at_once, Command::Hold { reason: args.reason.clone() }, out).await
        }
        MigrateCommand::Resume(args) => command::act_at_once(args, Command::Resume, out).await,
        MigrateCommand::Acknowledge(args) => command::act_at_once(args, Command::Acknowledge, out).await,
        MigrateCommand::Offline(command) => offline::run(command, crash_point, out).await,
        MigrateCommand::Apache(command) => apache::run(command, out).await,
    }
}

#[cfg(test)]
mod login_tests;
#[cfg(test)]
mod promises;
#[cfg(test)]
mod tests;
