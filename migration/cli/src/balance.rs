//! `kedge balance …`: the commands that show and control automatic partition rebalancing.
//!
//! Any node can be the bootstrap server: a ZooKeeper-mode broker redirects to the active controller, and a broker that follows a quorum
//! lists the voters. Exit codes: 0 on success, 3 if the command was refused, 4 if no active controller answered.

use std::{cell::RefCell, collections::BTreeSet, io::Write, process::ExitCode, time::Duration};

use clap::{Args, Subcommand};
use kedge_admin::{
    controllers::{Heard, search, voters},
    logins::{LoginArgs, Logins},
};
use kedge_balance::report::{Activity, BalanceRequest, BalanceResponse, MoveView, MovingView, PlanView, Status};
use kedge_client::{servers, tool::ToolError};
use kedge_metadata_state::BrokerId;
use kedge_migration::node_api::{NodeReply, NodeRequest};
use kedge_net::node_api::call;
use kedge_report::{exit_code::Exit, view};

use crate::output::{self, print_json};

/// How long a node may take to answer. For a plan, it may first have to collect the brokers' load.
const CALL_TIMEOUT: Duration = Duration::from_secs(20);
/// How long to search for the active controller. An election takes a few seconds.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(15);
/// The maximum number of reassignments in each list of the text output.
const SHOWN_MAX: usize = 20;

/// Commands of `kedge balance`.
#[derive(Debug, Subcommand)]
pub enum BalanceCommand {
    /// Shows which partitions would be reassigned, and why. Changes nothing.
    Plan(PlanArgs),
    /// Enables automatic rebalancing. With --drain, drains the given brokers instead.
    Start(StartArgs),
    /// Shows what the balancer is doing and what it is waiting for.
    Status(ShowArgs),
    /// Stops the balancer from starting reassignments, including those of a drain. With --drain, cancels the drain of
    /// the given brokers instead.
    Stop(StopArgs),
}

/// The options that say how to reach the cluster.
#[derive(Clone, Debug, Args)]
#[command(group(clap::ArgGroup::new("bootstrap").required(true)))]
pub struct BootstrapArgs {
    /// Bootstrap servers to connect to: HOST:PORT pairs, separated by commas.
    #[arg(long, group = "bootstrap", value_name = "SERVERS")]
    bootstrap_server: Option<String>,
    /// Controllers to connect to: HOST:PORT pairs, separated by commas.
    #[arg(long, group = "bootstrap", value_name = "SERVERS")]
    bootstrap_controller: Option<String>,
    #[command(flatten)]
    logins: LoginArgs,
}

/// Arguments of `kedge balance status`.
#[derive(Clone, Debug, Args)]
pub struct ShowArgs {
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
}

/// Arguments of `kedge balance plan`.
#[derive(Clone, Debug, Args)]
pub struct PlanArgs {
    #[command(flatten)]
    show: ShowArgs,
    /// Plans as if these brokers were being drained: broker IDs, separated by commas.
    #[arg(long, value_delimiter = ',', value_name = "IDS")]
    drain: Vec<BrokerId>,
}

/// Arguments of `kedge balance start`.
#[derive(Clone, Debug, Args)]
pub struct StartArgs {
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    /// Brokers to drain: IDs, separated by commas. They receive no new partitions, and their replicas are reassigned to
    /// other brokers.
    #[arg(long, value_delimiter = ',', value_name = "IDS")]
    drain: Vec<BrokerId>,
}

/// Arguments of `kedge balance stop`.
#[derive(Clone, Debug, Args)]
pub struct StopArgs {
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    /// Brokers whose drain is cancelled: IDs, separated by commas.
    #[arg(long, value_delimiter = ',', value_name = "IDS")]
    drain: Vec<BrokerId>,
    /// Also cancels the balancer's reassignments that are in progress.
    #[arg(long)]
    cancel: bool,
}

/// Runs a command, and returns the exit code of the process.
pub fn main(command: &BalanceCommand) -> ExitCode {
    let mut out = std::io::stdout().lock();
    let done = kedge_client::tool::block_on(run(command, &mut out));
    output::exit_code(done, Exit::NoAnswer, &mut out)
}

async fn run(command: &BalanceCommand, out: &mut impl Write) -> Result<Exit, ToolError> {
    let (bootstrap, ask, is_json) = match command {
        BalanceCommand::Plan(PlanArgs { show, drain }) => {
            (&show.bootstrap, BalanceRequest::Plan { drain: drain.clone() }, show.json)
        }
        BalanceCommand::Status(show) => (&show.bootstrap, BalanceRequest::Status, show.json),
        BalanceCommand::Start(StartArgs { bootstrap, drain }) => {
            (bootstrap, BalanceRequest::Start { drain: drain.clone() }, false)
        }
        BalanceCommand::Stop(StopArgs { bootstrap, drain, cancel }) => {
            (bootstrap, BalanceRequest::Stop { drain: drain.clone(), cancel: *cancel }, false)
        }
    };
    let named = bootstrap.bootstrap_server.as_deref().or(bootstrap.bootstrap_controller.as_deref()).unwrap_or_default();
    let logins = bootstrap.logins.resolve()?;
    let told = find_and_ask(&logins, &servers::resolve(named)?, bootstrap.bootstrap_server.is_some(), &ask).await?;
    match told {
        BalanceResponse::Status(status) if is_json => print_json(out, &status)?,
        BalanceResponse::Plan(plan) if is_json => print_json(out, &plan)?,
        BalanceResponse::Status(status) => write!(out, "{}", status_screen(&status))?,
        BalanceResponse::Plan(plan) => write!(out, "{}", plan_screen(&plan))?,
        BalanceResponse::Done(text) => write!(out, "{}", view::wrapped("", &text))?,
        BalanceResponse::Traffic(_) | BalanceResponse::Logs(_) => {
            return Err(ToolError::new("unexpected response: it is a broker's report"));
        }
        BalanceResponse::Refused(why) => {
            write!(out, "{}", view::wrapped("refused: ", &why))?;
            return Ok(Exit::Blocked);
        }
    }
    Ok(Exit::Success)
}

/// Finds the active controller, starting from the `named` nodes, and sends it the request.
async fn find_and_ask(
    logins: &Logins,
    named: &[String],
    are_brokers: bool,
    ask: &BalanceRequest,
) -> Result<BalanceResponse, ToolError> {
    let request = NodeRequest::Balance(ask.clone());
    // Tracks which addresses need the controller login. A broker redirects to a broker or lists the voters; a controller names another.
    let controllers = RefCell::new(BTreeSet::new());
    let look = async |address: String| {
        let is_controller = !are_brokers || controllers.borrow().contains(&address);
        let connector = if is_controller { &logins.controllers } else { &logins.brokers };
        match call(connector, &address, &request, CALL_TIMEOUT).await {
            Ok(NodeReply::Balance(told)) => Heard::Answer(told),
            Ok(NodeReply::NotActive { leader: Some((_, leader)) }) => {
                controllers.borrow_mut().extend(is_controller.then(|| leader.clone()));
                Heard::BalanceRequest(vec![leader])
            }
            // The node is a broker that follows a quorum, so ask it for the voters.
            Ok(_) => match voters(connector, &address).await {
                Ok(voters) => {
                    controllers.borrow_mut().extend(voters.values().cloned());
                    Heard::BalanceRequest(voters.into_values().collect())
                }
                Err(problem) => Heard::Problem(problem.to_string()),
            },
            Err(problem) => Heard::Problem(problem.to_string()),
        }
    };
    search(logins, named, SEARCH_TIMEOUT, look).await
}

fn status_screen(status: &Status) -> String {
    let about = match status.activity {
        Activity::Off => "off: run kedge balance start to enable automatic rebalancing",
        Activity::Stopped => "stopped: run kedge balance start to resume",
        Activity::Waiting => "waiting",
        Activity::Moving => "reassigning partitions",
        Activity::Resting if status.ahead.refusals.is_empty() => "idle: nothing to reassign",
        Activity::Resting => "idle: the remaining reassignments are not possible",
    };
    let mut text = format!("state    {about}\n");
    if let Some(wait) = &status.waits_for {
        text.push_str(&view::wrapped("waiting  ", &wait.to_string()));
    }
    if !status.leaving.is_empty() {
        let leaving: Vec<String> = status.leaving.iter().map(BrokerId::to_string).collect();
        text.push_str(&view::wrapped("draining ", &leaving.join(", ")));
    }
    text.push_str("broker   replicas   leaders        size\n");
    for (id, broker) in &status.brokers {
        let size = broker.bytes.map_or("?".to_owned(), bytes);
        let note = match broker.kept_logs {
            _ if !broker.is_alive => "   offline".to_owned(),
            _ if !status.leaving.contains(id) => String::new(),
            _ if broker.replicas > 0 => "   draining".to_owned(),
            Some(0) => "   empty: safe to remove".to_owned(),
            Some(count) => format!("   draining: still keeps {}", view::counted(count, "logs")),
            None => "   draining: has not reported its logs".to_owned(),
        };
        text.push_str(&format!("{id:<9}{:>8}{:>10}{size:>12}{note}\n", broker.replicas, broker.leaders));
    }
    for MovingView { partition, adding, removing, bytes: all, copied } in status.moving.iter().take(SHOWN_MAX) {
        let how_far = format!("{partition}: {removing:?} to {adding:?}, {} of {} copied", bytes(*copied), bytes(*all));
        text.push_str(&view::wrapped("running  ", &how_far));
    }
    status.given_up.iter().for_each(|given_up| text.push_str(&view::wrapped("aborted  ", given_up)));
    if status.ahead.count > 0 || !status.ahead.refusals.is_empty() {
        text.push_str(&plan_screen(&status.ahead));
    }
    text
}

fn plan_screen(plan: &PlanView) -> String {
    let mut text = match plan.count {
        0 => "plan     nothing to reassign\n".to_owned(),
        count => {
            let size = format!(
                "{}, {} to copy (theoretical minimum: {})",
                view::counted(count, "reassignments"),
                bytes(plan.bytes),
                bytes(plan.least_bytes)
            );
            view::wrapped("plan     ", &size)
        }
    };
    for MoveView { partition, goal, from, to, bytes: size, .. } in plan.moves.iter().take(SHOWN_MAX) {
        let size = if *size > 0 { format!(", {}", bytes(*size)) } else { String::new() };
        text.push_str(&view::wrapped("  move   ", &format!("{partition} from {from} to {to}{size}: {goal}")));
    }
    if plan.count > SHOWN_MAX {
        text.push_str(&format!("  … and {} more (--json lists them)\n", view::thousands(plan.count - SHOWN_MAX)));
    }
    for refusal in &plan.refusals {
        let what = refusal.first.as_ref().map_or(String::new(), |first| match refusal.count {
            1 => format!("{first}, "),
            count => format!("{first} and {} more, ", view::thousands(count - 1)),
        });
        let why = format!("broker {}: {what}{}: {}", refusal.broker, refusal.goal, refusal.why);
        text.push_str(&view::wrapped("blocked  ", &why));
    }
    text
}

/// Formats a size such as `1.5 GB`, in powers of 1024 like `du -h`.
fn bytes(count: u64) -> String {
    let units = ["B", "KB", "MB", "GB", "TB", "PB"];
    let (mut size, mut unit) = (count as f64, 0);
    while size >= 1024.0 && unit + 1 < units.len() {
        (size, unit) = (size / 1024.0, unit + 1);
    }
    if unit == 0 { format!("{count} B") } else { format!("{size:.1} {}", units[unit]) }
}

#[cfg(test)]
mod tests {
    use kedge_balance::{
        Goal, RefusalReason,
        report::{BrokerView, PartitionName, RefusalView, Wait},
    };

    use super::*;

    fn named(partition: i32) -> PartitionName {
        PartitionName { topic: "orders".to_owned(), partition }
    }

    /// Covers everything that the text output can show.
    #[test]
    fn screens() {
        let step =
            MoveView { partition: named(3), goal: Goal::Leave, from: 4, to: 1, replicas: vec![1, 2], bytes: 3 << 30 };
        let refusal =
            RefusalView { goal: Goal::Leave, why: RefusalReason::NoRoom, broker: 4, first: Some(named(5)), count: 7 };
        let ahead =
            PlanView { count: 1, bytes: 3 << 30, least_bytes: 3 << 30, moves: vec![step], refusals: vec![refusal] };
        let bytes = Some(1 << 33);
        let broker =
            |replicas, is_alive| BrokerView { is_alive, replicas, leaders: replicas / 2, bytes, kept_logs: None };
        let drained = |kept_logs| BrokerView { kept_logs, ..broker(0, true) };
        let moving =
            MovingView { partition: named(1), adding: vec![1], removing: vec![4], bytes: 1 << 30, copied: 1 << 29 };
        let status = Status {
            controller_id: 3000,
            activity: Activity::Waiting,
            waits_for: Some(Wait::OutOfSync { first: named(0), replicas: vec![2], count: 3 }),
            is_enabled: true,
            leaving: vec![4, 5, 6, 7],
            moving: vec![moving],
            ahead,
            brokers: [
                (1, broker(12, true)),
                (2, broker(11, false)),
                (4, broker(9, true)),
                (5, drained(None)),
                (6, drained(Some(1))),
                (7, drained(Some(0))),
            ]
            .into(),
            given_up: vec!["orders-9: cancelled: the copy made no progress".to_owned()],
        };
        let screen = status_screen(&status);
        let lines = [
            "state    waiting",
            "waiting  partitions are out of sync: orders-0 on 2, and 2 more",
            "draining 4, 5, 6, 7",
            "4               9         4      8.0 GB   draining",
            "5               0         0      8.0 GB   draining: has not reported its logs",
            "6               0         0      8.0 GB   draining: still keeps 1 log",
            "7               0         0      8.0 GB   empty: safe to remove",
            "running  orders-1: [4] to [1], 512.0 MB of 1.0 GB copied",
            "aborted  orders-9: cancelled: the copy made no progress",
            "plan     1 reassignment, 3.0 GB to copy (theoretical minimum: 3.0 GB)",
            "  move   orders-3 from 4 to 1, 3.0 GB: its broker is being drained",
        ];
        lines.iter().for_each(|line| assert!(screen.lines().any(|it| it == *line), "{line}\n{screen}"));
        assert!(screen.lines().all(|line| line.chars().count() <= view::WIDTH), "{screen}");
    }
}
