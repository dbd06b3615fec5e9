//! `kedge migrate run`: the arguments and the output of a run, which `kedge_run` executes.
//!
//! `preview` shows what will happen, `screen` prints the progress, and `report` writes the record.

mod preview;
mod report;
mod screen;

use std::{
    fs::File,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use kedge_admin::logins::LoginArgs;
use kedge_client::tool::{ToolError, in_file};
use kedge_config::read_text;
use kedge_files::names::run::{PLAN_FILE, RUN_LOG_FILE};
use kedge_plan::{
    engine::{Options, Outcome},
    procedure::Procedure,
    state::{Direction, Fact},
    steps::StepName,
    world::{Failure, World as _},
};
use kedge_report::exit_code::Exit;
use kedge_run::driver::{self, Checked, Driver, Opened, Outage, Settings};

use self::screen::Screen;
use crate::execute::ExecuteArgs;

const NEEDS_APPROVAL: Exit = Exit::Answer(5);
const NOTHING_CHANGED: &str = "Nothing was changed.";

/// Arguments of `kedge migrate run`.
#[derive(Clone, Debug, Args)]
pub struct RunArgs {
    /// The directory that kedge migrate plan --out has written.
    #[arg(value_name = "PLAN")]
    plan: PathBuf,
    #[command(flatten)]
    confirmation: ExecuteArgs,
    /// Stops after this step. With --back, stops when this step has been taken back.
    #[arg(long, value_name = "STEP", hide_possible_values = true)]
    until: Option<StepName>,
    /// Takes the steps back, to the original programs and files or to the last irreversible step.
    #[arg(long)]
    back: bool,
    /// Runs these steps without asking, separated by commas. The preview shows which steps ask.
    #[arg(long, value_name = "STEP", value_delimiter = ',', hide_possible_values = true)]
    approve: Vec<StepName>,
    /// Accepts the downtime of partitions that have no more replicas than min.insync.replicas, and of a single voter.
    #[arg(long)]
    accept_downtime: bool,
    /// Restarts the brokers of one rack at the same time, as far as they share no partition.
    #[arg(long)]
    by_rack: bool,
    /// How long a restarted node must keep running before the next one stops.
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    quiet_period: u32,
    /// How long each wait may take. After the timeout, the run pauses and the nodes keep running.
    #[arg(long, value_name = "SECONDS", default_value_t = 1800)]
    wait_timeout: u32,
    /// Does not write test records to the topic __kedge_canary.
    #[arg(long)]
    no_canary: bool,
    /// Signs the reports with this SSH key, as kedge migrate report does.
    #[arg(long, value_name = "KEY")]
    sign: Option<PathBuf>,
    #[command(flatten)]
    logins: LoginArgs,
    /// Prints one JSON event on each line.
    #[arg(long)]
    json: bool,
}

impl RunArgs {
    fn settings(&self) -> Settings {
        Settings {
            plan_dir: self.plan.clone(),
            options: Options {
                direction: if self.back { Direction::Back } else { Direction::Forward },
                until: self.until,
                restarts_racks: self.by_rack,
                timeout: Duration::from_secs(self.wait_timeout.into()),
                quiet_period: Duration::from_secs(self.quiet_period.into()),
            },
            accepts_downtime: self.accept_downtime,
            has_canary: !self.no_canary,
            signing_key: self.sign.clone(),
            logins: self.logins.clone(),
            outage: Outage::default(),
        }
    }

    /// Reads the plan, and checks that the options fit it.
    fn procedure(&self) -> Result<Procedure, ToolError> {
        let mut procedure = read_plan(&self.plan)?;
        driver::complete_procedure(&self.plan, &mut procedure)?;
        if let Some(meant) = self.confirmation.cluster.as_ref().filter(|meant| **meant != procedure.cluster_id) {
            return Err(ToolError(format!("this plan is for cluster {}, not {meant}", procedure.cluster_id)));
        }
        if let Some(until) = self.until.filter(|until| procedure.position(*until).is_none()) {
            let names: Vec<String> = procedure.steps.iter().map(|step| step.name.to_string()).collect();
            return Err(ToolError(format!("this plan has no step {until}; its steps are {}", names.join(", "))));
        }
        Ok(procedure)
    }
}

pub(super) fn read_plan(dir: &Path) -> Result<Procedure, ToolError> {
    let path = dir.join(PLAN_FILE);
    let text = read_text(&path)
        .map_err(|error| in_file(&path)(format!("{error}. Write a plan with kedge migrate plan --out DIR")))?;
    let procedure: Procedure = serde_json::from_str(&text).map_err(in_file(&path))?;
    procedure.validate().map_err(in_file(&path))?;
    Ok(procedure)
}

fn failed(error: impl ToString) -> Failure {
    Failure::Failed(error.to_string())
}

/// For a run that ends while it acts.
fn down_nodes(outage: &Outage) -> String {
    Some(outage.text()).filter(|text| !text.is_empty()).unwrap_or_else(|| "No node is down.\n".to_owned())
}

fn end_of_rollback(step: StepName) -> String {
    format!("The way back ends at the step {step}. See \"Rollback with --back\" in docs/run.md.")
}

/// It blocks, so it must not be called inside an async runtime.
pub(super) fn main(args: &RunArgs) -> Exit {
    let settings = args.settings();
    let mut screen = Screen::new(args.json, settings.options, args.approve.clone());
    let mut has_begun = false;
    let (exit, message) = run(args, &settings, &mut screen, &mut has_begun).unwrap_or_else(|failure| {
        let (down, advice) = match (has_begun, args.back) {
            (false, _) => (settings.outage.text(), NOTHING_CHANGED),
            (true, false) => (
                down_nodes(&settings.outage),
                "The run is paused. Repeat the command to continue, or add --back to go back.",
            ),
            (true, true) => (down_nodes(&settings.outage), "The run is paused. Repeat the command to continue."),
        };
        let exit = if matches!(failure, Failure::Unknown(_)) { Exit::NoAnswer } else { Exit::Blocked };
        (exit, format!("{down}{failure}\n{advice}"))
    });
    screen.output.end(exit, &message);
    exit
}

/// A preview fails where the run would, and while a restart is unfinished.
fn end_of_preview(args: &RunArgs, procedure: &Procedure, checked: &Checked, outage: &Outage) -> (Exit, String) {
    let options = format!("--execute --cluster {}", procedure.cluster_id);
    let (exit, verdict) = match (checked.coming.end, args.back) {
        (Some(step), _) if checked.coming.steps.is_empty() => (Exit::Blocked, end_of_rollback(step)),
        (_, true) => (Exit::Success, format!("The hosts can go back. To do that, add: {options}")),
        (_, false) if checked.down_nodes.is_empty() => {
            (Exit::Success, format!("All hosts have passed their checks. To proceed, add: {options}"))
        }
        (_, false) => (
            Exit::Blocked,
            format!("A node that has failed by itself must be started first. To continue, add: {options}"),
        ),
    };
    let was_going_back =
        checked.journal.last().is_some_and(|last| last.direction == Direction::Back && last.fact != Fact::RunEnded);
    let hint = if was_going_back && !args.back {
        "The last run was going back, and has not finished. To continue that, add --back.\n"
    } else {
        ""
    };
    (exit, format!("{}{hint}{NOTHING_CHANGED} {verdict}", outage.text()))
}

/// Opens the run's log file, and makes a signal say which nodes are down.
fn prepare_to_execute(args: &RunArgs, outage: &Outage, screen: &mut Screen) -> Result<(), ToolError> {
    let path = args.plan.join(RUN_LOG_FILE);
    let command: Vec<String> = std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect();
    let log = File::options().create(true).append(true).open(&path);
    log.and_then(|log| screen.output.begin_log(log, &command.join(" "))).map_err(in_file(&path))?;
    let (output, outage) = (screen.output.clone(), outage.clone());
    crate::interrupt::on_termination(move || {
        let advice = "The run is interrupted. A command that it has started may continue. Repeat the command to go on.";
        output.interrupted(&format!("{}{advice}", down_nodes(&outage)));
    });
    Ok(())
}

fn run(
    args: &RunArgs,
    settings: &Settings,
    screen: &mut Screen,
    has_begun: &mut bool,
) -> Result<(Exit, String), Failure> {
    let procedure = args.procedure().map_err(failed)?;
    if args.confirmation.execute {
        prepare_to_execute(args, &settings.outage, screen).map_err(failed)?;
    }
    let mut driver = match Driver::open(settings, &procedure, screen)? {
        Opened::Unfinished(driver) => driver,
        Opened::Finished(_) if args.back => return Ok((Exit::Blocked, end_of_rollback(StepName::CleanUp))),
        Opened::Finished(message) => return Ok((Exit::Success, format!("{NOTHING_CHANGED} {message}"))),
    };
    if args.confirmation.execute
        && let Some(repair) = driver.lock()?
    {
        return Ok((Exit::Blocked, repair));
    }
    let checked = driver.check()?;
    if !args.confirmation.execute {
        return Ok(end_of_preview(args, &procedure, &checked, &settings.outage));
    }
    // A wrong key or a read-only directory must not fail the run at its end.
    report::write(args, &procedure, &checked.journal).map_err(failed)?;
    *has_begun = true;
    let outcome = driver.run();
    let summary = driver.journal().and_then(|journal| report::write(args, &procedure, &journal).map_err(failed));
    let (exit, message) = match outcome? {
        Outcome::Complete if args.back => (Exit::Success, driver.finish_rollback()?),
        // The migration itself is complete, whenever the operator chooses to clean up.
        Outcome::Complete | Outcome::NeedsApproval(StepName::CleanUp) => (Exit::Success, driver.finish()?),
        Outcome::Reached(step) => (Exit::Success, format!("The run has stopped at the step {step}, as --until asks.")),
        Outcome::NeedsApproval(step) => {
            let reason = step.approval().map_or("", |approval| approval.reason);
            (
                NEEDS_APPROVAL,
                format!("The step {step} needs your approval. {reason}\nTo continue, add: --approve {step}"),
            )
        }
        Outcome::Irreversible(step) => (Exit::Blocked, end_of_rollback(step)),
    };
    Ok((exit, format!("{}{}\n{message}", settings.outage.text(), summary?)))
}
