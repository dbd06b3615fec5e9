//! `kedge migrate run`: the arguments and the output of a run, which `kedge_run` executes. `kedge rolling` shares both.
//!
//! `preview` shows what will happen, `screen` prints the progress, and `report` writes the record.

mod preview;
mod report;
mod screen;

use std::{
    collections::BTreeMap,
    fs::File,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use kedge_admin::logins::LoginArgs;
use kedge_client::tool::{ToolError, in_file};
use kedge_files::names::run::RUN_LOG_FILE;
use kedge_plan::{
    engine::{Options, Outcome},
    procedure::Procedure,
    rolling::Change,
    routes::Route,
    state::{Direction, Fact},
    steps::{Step, StepName},
    world::{Failure, World as _},
};
use kedge_report::exit_code::Exit;
use kedge_run::{
    directory::read_plan,
    driver::{self, Checked, Driver, Opened, Outage, Settings},
};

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
    options: RunOptions,
    #[command(flatten)]
    steps: StepOptions,
}

/// The options of a run that has several steps.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct StepOptions {
    /// Stops after this step. With --back, stops when this step has been taken back.
    #[arg(long, value_name = "STEP", hide_possible_values = true)]
    until: Option<StepName>,
    /// Takes the steps back, to the original programs and files or to the last irreversible step.
    #[arg(long)]
    back: bool,
    /// Runs these steps without asking, separated by commas. The preview shows which steps ask.
    #[arg(long, value_name = "STEP", value_delimiter = ',', hide_possible_values = true)]
    approve: Vec<StepName>,
}

/// The options of every run.
#[derive(Clone, Debug, Args)]
pub(crate) struct RunOptions {
    #[command(flatten)]
    confirmation: ExecuteArgs,
    /// Accepts the downtime of partitions that have no more replicas than min.insync.replicas, and of a single voter.
    #[arg(long)]
    accept_downtime: bool,
    /// Accepts that a broker gets a properties file with which it deletes records sooner, such as a shorter retention.
    #[arg(long)]
    accept_loss: bool,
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

impl StepOptions {
    pub(crate) fn only_back(back: bool) -> StepOptions {
        StepOptions { back, ..StepOptions::default() }
    }
}

impl RunOptions {
    pub(crate) fn settings(&self, dir: &Path, steps: &StepOptions) -> Settings {
        Settings {
            plan_dir: dir.to_owned(),
            new_values: BTreeMap::new(),
            options: Options {
                direction: if steps.back { Direction::Back } else { Direction::Forward },
                until: steps.until,
                restarts_racks: self.by_rack,
                timeout: Duration::from_secs(self.wait_timeout.into()),
                quiet_period: Duration::from_secs(self.quiet_period.into()),
            },
            executes: self.confirmation.execute,
            accepts_downtime: self.accept_downtime,
            accepts_loss: self.accept_loss,
            has_canary: !self.no_canary,
            signing_key: self.sign.clone(),
            logins: self.logins.clone(),
            outage: Outage::default(),
        }
    }

    pub(crate) fn cluster_id(&self) -> Option<&str> {
        self.confirmation.cluster.as_deref()
    }
}

impl RunArgs {
    /// Reads the plan, and checks that it is for the cluster of `--cluster`.
    fn procedure(&self) -> Result<Procedure, ToolError> {
        let mut procedure = read_plan(&self.plan)?;
        driver::complete_procedure(&self.plan, &mut procedure)?;
        if self.steps.approve.iter().chain(&self.steps.until).any(|step| *step == StepName::RaiseFeatures) {
            procedure.add_raise_features();
        }
        match self.options.cluster_id().filter(|meant| *meant != procedure.cluster_id) {
            Some(meant) => Err(ToolError(format!("this plan is for cluster {}, not {meant}", procedure.cluster_id))),
            None => Ok(procedure),
        }
    }
}

fn check_until(procedure: &Procedure, until: Option<StepName>) -> Result<(), Failure> {
    let Some(until) = until.filter(|until| procedure.position(*until).is_none()) else { return Ok(()) };
    let names: Vec<String> = procedure.steps.iter().map(|step| step.name.to_string()).collect();
    let subject = if procedure.rolling.is_some() { "operation" } else { "plan" };
    Err(failed(format!("this {subject} has no step {until}; its steps are {}", names.join(", "))))
}

fn failed(error: impl ToString) -> Failure {
    Failure::Failed(error.to_string())
}

/// For a run that ends while it acts.
fn down_nodes(outage: &Outage) -> String {
    Some(outage.text()).filter(|text| !text.is_empty()).unwrap_or_else(|| "No node is down.\n".to_owned())
}

fn end_of_rollback(procedure: &Procedure, step: StepName) -> String {
    let page = match procedure.route {
        None => "docs/rolling.md",
        Some(Route::Apache) => "docs/apache-controllers.md",
        Some(_) => "\"Rollback with --back\" in docs/run.md",
    };
    format!("The way back ends at the step {step}. See {page}.")
}

/// It blocks, so it must not be called inside an async runtime.
pub(super) fn main(args: &RunArgs) -> Exit {
    let settings = args.options.settings(&args.plan, &args.steps);
    execute(&args.options, &args.steps, &settings, |_| args.procedure().map_err(failed))
}

/// Shows or runs the steps of a procedure. It blocks too.
pub(crate) fn execute(
    args: &RunOptions,
    steps: &StepOptions,
    settings: &Settings,
    procedure: impl FnOnce(&Settings) -> Result<Procedure, Failure>,
) -> Exit {
    let mut screen = Screen::new(args.json, settings.options, steps.approve.clone());
    let mut advice_if_begun = None;
    let result =
        procedure(settings).and_then(|procedure| run(args, settings, &procedure, &mut screen, &mut advice_if_begun));
    let (exit, message) = result.unwrap_or_else(|failure| {
        let (down, advice) = match advice_if_begun {
            None => (settings.outage.text(), NOTHING_CHANGED),
            Some(advice) => (down_nodes(&settings.outage), advice),
        };
        let exit = if matches!(failure, Failure::Unknown(_)) { Exit::NoAnswer } else { Exit::Blocked };
        (exit, format!("{down}{failure}\n{advice}"))
    });
    screen.output.end(exit, &message);
    exit
}

/// A preview fails where the run would, and while a restart is unfinished.
fn end_of_preview(settings: &Settings, procedure: &Procedure, checked: &Checked) -> (Exit, String) {
    let is_back = settings.options.direction == Direction::Back;
    let options = format!("--execute --cluster {}", procedure.cluster_id);
    let (exit, verdict) = match (checked.coming.end, is_back) {
        (Some(step), _) if checked.coming.steps.is_empty() => (Exit::Blocked, end_of_rollback(procedure, step)),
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
    let hint = if was_going_back && !is_back {
        "The last run was going back, and has not finished. To continue that, add --back.\n"
    } else {
        ""
    };
    (exit, format!("{}{hint}{NOTHING_CHANGED} {verdict}", settings.outage.text()))
}

/// Opens the run's log file, and makes a signal say which nodes are down.
fn prepare_to_execute(settings: &Settings, screen: &mut Screen) -> Result<(), ToolError> {
    let path = settings.plan_dir.join(RUN_LOG_FILE);
    let command: Vec<String> = std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect();
    let log = File::options().create(true).append(true).open(&path);
    log.and_then(|log| screen.output.begin_log(log, &command.join(" "))).map_err(in_file(&path))?;
    let (output, outage) = (screen.output.clone(), settings.outage.clone());
    crate::interrupt::on_termination(move || {
        let advice = "The run is interrupted. A command that it has started may continue. Repeat the command to go on.";
        output.interrupted(&format!("{}{advice}", down_nodes(&outage)));
    });
    Ok(())
}

/// Why a rolling operation has no steps.
fn nothing_to_do(change: &Change) -> &'static str {
    match change {
        Change::Restart { .. } => "No node was named.",
        Change::Configure { .. } => {
            "The files have these settings already. If you have edited them yourself, run kedge rolling restart."
        }
        Change::Upgrade => "No node runs another version of Kedge than the inventory's.",
        Change::Move { .. } => "Every node runs that program already.",
    }
}

fn run(
    args: &RunOptions,
    settings: &Settings,
    procedure: &Procedure,
    screen: &mut Screen,
    advice_if_begun: &mut Option<&str>,
) -> Result<(Exit, String), Failure> {
    let is_back = settings.options.direction == Direction::Back;
    let change = procedure.rolling.as_ref().map(|rolling| &rolling.change);
    if let Some(change) = change.filter(|_| procedure.steps.is_empty()) {
        return Ok((Exit::Success, format!("{NOTHING_CHANGED} {}", nothing_to_do(change))));
    }
    check_until(procedure, settings.options.until)?;
    if args.confirmation.execute {
        prepare_to_execute(settings, screen).map_err(failed)?;
    }
    let mut driver = match Driver::open(settings, procedure, screen)? {
        Opened::Unfinished(driver) => driver,
        Opened::Finished(_) if is_back => return Ok((Exit::Blocked, end_of_rollback(procedure, StepName::CleanUp))),
        Opened::Finished(message) if procedure.position(StepName::RaiseFeatures).is_some() => {
            let hint = "The plan has ended, so it raises no feature levels any more. For that, see docs/features.md.";
            return Ok((Exit::Success, format!("{NOTHING_CHANGED} {message}\n{hint}")));
        }
        Opened::Finished(message) => return Ok((Exit::Success, format!("{NOTHING_CHANGED} {message}"))),
    };
    if args.confirmation.execute
        && let Some(repair) = driver.lock()?
    {
        return Ok((Exit::Blocked, repair));
    }
    let checked = driver.check()?;
    if !args.confirmation.execute {
        return Ok(end_of_preview(settings, procedure, &checked));
    }
    // A wrong key or a read-only directory must not fail the run at its end.
    report::write(settings, procedure, &checked.journal).map_err(failed)?;
    *advice_if_begun = Some(match is_back || matches!(change, Some(Change::Restart { .. })) {
        true => "The run is paused. Repeat the command to continue.",
        false => "The run is paused. Repeat the command to continue, or add --back to go back.",
    });
    let outcome = driver.run();
    let summary = driver.journal().and_then(|journal| report::write(settings, procedure, &journal).map_err(failed));
    let (exit, message) = match outcome? {
        // A move is complete without the new features, which cannot be lowered again.
        outcome @ (Outcome::Complete | Outcome::NeedsApproval(StepName::UpgradeFeatures)) if change.is_some() => {
            (Exit::Success, driver.finish_rolling(outcome)?)
        }
        Outcome::Complete if is_back => (Exit::Success, driver.finish_rollback()?),
        // The migration itself is complete, whenever the operator chooses to clean up.
        Outcome::Complete | Outcome::NeedsApproval(StepName::CleanUp) => (Exit::Success, driver.finish()?),
        Outcome::Reached(step) => (Exit::Success, format!("The run has stopped at the step {step}, as --until asks.")),
        Outcome::NeedsApproval(step) => {
            let reason = procedure.step(step).and_then(Step::approval).map_or("", |approval| approval.reason);
            (
                NEEDS_APPROVAL,
                format!("The step {step} needs your approval. {reason}\nTo continue, add: --approve {step}"),
            )
        }
        Outcome::Irreversible(step) => (Exit::Blocked, end_of_rollback(procedure, step)),
    };
    Ok((exit, format!("{}{}\n{message}", settings.outage.text(), summary?)))
}
