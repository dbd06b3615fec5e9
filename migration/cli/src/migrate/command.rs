//! `kedge migrate start | rollback | finalize | undo | hold | resume | acknowledge`: previews and executes these commands.

use std::{collections::BTreeMap, io::Write as _, time::Duration};

use clap::Args;
use kedge_admin::{
    controllers::{self, Active, Controllers, unexpected},
    places::ZOOKEEPER_TIMEOUT,
};
use kedge_client::tool::ToolError;
use kedge_config::zookeeper_connect;
use kedge_inspect::{
    brokers::{self, AskedBroker},
    tree,
};
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    codes,
    decide::Command,
    node_api::{MigrationStatus, NodeReply, NodeRequest, ProblemView, SettingsCommand},
    rollback::RollbackCommand,
    state::MigrationState,
};
use kedge_net::node_api::KEDGE_VERSION;
use kedge_report::{exit_code::Exit, view};

use super::{
    ConnectionArgs, preflight,
    wait::{Target, follow},
};
use crate::{
    execute::ExecuteArgs,
    output::{Output, OutputArgs},
};

/// The options of a command that shows a preview unless it is confirmed.
#[derive(Clone, Debug, Args)]
pub struct ActArgs {
    #[command(flatten)]
    places: ConnectionArgs,
    #[command(flatten)]
    pub(super) confirmation: ExecuteArgs,
    #[command(flatten)]
    pub(super) output: OutputArgs,
    /// Shows progress and waits until the operation is complete.
    #[arg(long, requires = "execute")]
    wait: bool,
    /// How long to wait. After the timeout, the command exits with 3 and the operation continues.
    #[arg(long, value_name = "SECONDS", default_value_t = 600, requires = "wait")]
    wait_timeout: u64,
}

/// Arguments of `kedge migrate start`.
#[derive(Clone, Debug, Args)]
pub struct StartArgs {
    #[command(flatten)]
    pub(super) act: ActArgs,
    /// The cluster's zookeeper.connect, including the chroot. The brokers registered there receive the migration
    /// settings. Without it, every broker must already have those settings.
    #[arg(long, value_name = "CONNECT")]
    zookeeper: Option<String>,
    /// Proceeds without this broker, which is down. Can be repeated.
    #[arg(long, value_name = "ID")]
    without_broker: Vec<BrokerId>,
}

/// Arguments of `kedge migrate rollback`.
#[derive(Clone, Debug, Args)]
pub struct RollbackArgs {
    #[command(flatten)]
    pub(super) act: ActArgs,
    /// Proceeds without this broker, which is down. Can be repeated.
    #[arg(long, value_name = "ID")]
    without_broker: Vec<BrokerId>,
    /// Accepts the loss of metadata that ZooKeeper cannot store. Run without this option first to list that metadata.
    #[arg(long)]
    accept_loss: bool,
    /// The Kedge broker that becomes the ZooKeeper controller. By default, the active controller chooses one. If all
    /// brokers run Apache Kafka, they elect one.
    #[arg(long, value_name = "ID")]
    successor: Option<BrokerId>,
}

/// Arguments of `kedge migrate undo`.
#[derive(Clone, Debug, Args)]
pub struct UndoArgs {
    #[command(flatten)]
    pub(super) act: ActArgs,
    /// The ZooKeeper to write to, including the chroot: the cluster's former one, or an empty one.
    #[arg(long, value_name = "CONNECT", required_unless_present = "cancel", value_parser = zookeeper_connect)]
    zookeeper: Option<String>,
    /// Cancels an undo that is in progress. The migration stays finalized.
    #[arg(long, conflicts_with = "zookeeper")]
    cancel: bool,
}

/// Arguments of `kedge migrate hold`.
#[derive(Clone, Debug, Args)]
pub struct HoldArgs {
    #[command(flatten)]
    pub(super) at_once: AtOnceArgs,
    /// The reason for the hold, which status shows.
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(super) reason: String,
}

/// The options of a command that needs no `--execute`, because it only sets or clears a hold or a warning.
#[derive(Clone, Debug, Args)]
pub struct AtOnceArgs {
    #[command(flatten)]
    places: ConnectionArgs,
    #[command(flatten)]
    pub(super) output: OutputArgs,
}

/// Sends the migration settings to the brokers, and then starts the migration.
pub(super) async fn start(args: &StartArgs, out: &mut Output<'_>) -> Result<Exit, ToolError> {
    let places = args.act.places.resolve()?;
    let controllers = places.find_controllers()?;
    let active = preflight::settled(&controllers).await?;
    if let Some(code) = refuse_wrong_cluster(&args.act, &active, out)? {
        return Ok(code);
    }
    let brokers = match args.zookeeper.clone().or(places.zookeeper.clone()) {
        Some(connect) => {
            let ensemble = places.ensemble(&connect)?;
            let summary = tree::read_brokers(&ensemble, ZOOKEEPER_TIMEOUT).await.map_err(ToolError::new)?;
            if let Some(other) = summary.cluster_id.as_ref().filter(|id| **id != active.status.cluster_id) {
                out.failure(format!("refused: ZooKeeper at {connect} belongs to cluster {other}; nothing was done"))?;
                return Ok(Exit::Blocked);
            }
            places.ask_brokers(&summary, &args.without_broker).await?
        }
        None => BTreeMap::new(),
    };
    let command = Command::Start { without_brokers: args.without_broker.iter().copied().collect() };
    let will_send_settings =
        !brokers.is_empty() && brokers.values().all(|asked| asked.is_ours() || asked.is_migrating_apache());
    let unreached = unreached_brokers(&brokers, &active.status, &args.without_broker);
    if !args.act.confirmation.execute {
        let own_part = OwnPart { steps: settings_steps(&brokers), problem: unreached, will_send_settings };
        return preview(&controllers, &active, command, own_part, out).await;
    }
    // A problem that blocks the preview blocks the command too, with the same exit code, before any broker gets the
    // migration settings. The quorum would find it as well, but only after the settings are sent and the command is
    // committed.
    let (_, mut problems) = ask_preview(&controllers, &active, command.clone(), will_send_settings).await?;
    // Print these warnings, because the operator may have skipped preflight, and no later step shows them.
    let warnings = [codes::SETTINGS_DIFFER, codes::NODES_UNCHECKED, codes::SETTINGS_UNCOMPARED];
    for warning in problems.iter().filter(|problem| problem.is_any_of(&warnings)) {
        out.problems(std::slice::from_ref(warning))?;
    }
    // Leave WRONG_STATE to the command itself, because repeating an earlier start is not an error.
    problems.retain(|problem| problem.is_blocking && !problem.is(codes::WRONG_STATE));
    problems.extend(unreached);
    if !problems.is_empty() {
        return refused(&problems, out);
    }
    if brokers.values().any(AskedBroker::is_ours) {
        let voters = controllers::voters(&places.logins.controllers, &active.address).await?;
        let is_on_brokers = active.status.is_on_brokers;
        let settings_command = SettingsCommand { cluster_id: active.status.cluster_id.clone(), voters, is_on_brokers };
        match brokers::send_settings(&brokers, &settings_command).await {
            Ok(armed) if armed.is_empty() => {}
            Ok(armed) => write!(out, "{}", view::wrapped("settings  ", &format!("sent to {}", broker_list(&armed))))?,
            Err(errors) => {
                let problems: Vec<String> = errors.iter().map(ToString::to_string).collect();
                for problem in &problems {
                    write!(out, "{}", view::wrapped("refused   ", problem))?;
                }
                out.record_problem(ProblemView::new(codes::ARM_REFUSED, problems));
                out.failure("The migration was not started.".to_owned())?;
                return Ok(Exit::Blocked);
            }
        }
    }
    execute(&controllers, &args.act, &active, command, Target::START, out).await
}

/// The brokers that need the migration settings, and to which this command cannot send them.
pub(super) fn unreached_brokers(
    brokers: &BTreeMap<BrokerId, AskedBroker>,
    status: &MigrationStatus,
    excluded: &[BrokerId],
) -> Option<ProblemView> {
    let has_settings = |id: &BrokerId| status.brokers.get(id).is_some_and(|it| it.is_armed || it.is_registered);
    let needy =
        brokers.iter().filter(|(id, asked)| asked.apache.is_none() && !excluded.contains(id) && !has_settings(id));
    let places = needy.filter(|(_, asked)| !asked.is_ours()).map(|(id, asked)| match &asked.answer {
        Ok(node) => format!("broker {id} (it runs Kedge {}, and this command is {KEDGE_VERSION})", node.kedge_version),
        Err(why) => format!("broker {id} ({why})"),
    });
    Some(ProblemView::new(codes::BROKERS_NOT_REACHED, places)).filter(|problem| problem.count > 0)
}

/// Rolls the migration back. This is possible from every state before `final`.
pub(super) async fn rollback(args: &RollbackArgs, out: &mut Output<'_>) -> Result<Exit, ToolError> {
    let command = Command::Rollback(RollbackCommand {
        without_brokers: args.without_broker.iter().copied().collect(),
        accept_loss: args.accept_loss,
        successor: args.successor,
    });
    show_or_act(&args.act, command, Target::ROLLBACK, out).await
}

/// Returns from `final` to `dual`, or cancels an undo that is in progress.
pub(super) async fn undo(args: &UndoArgs, out: &mut Output<'_>) -> Result<Exit, ToolError> {
    match args.zookeeper.clone().filter(|_| !args.cancel) {
        Some(zookeeper_connect) => show_or_act(&args.act, Command::Undo { zookeeper_connect }, Target::UNDO, out).await,
        None => show_or_act(&args.act, Command::CancelUndo, Target::FINALIZE, out).await,
    }
}

/// Sends a command that needs no `--execute`, and prints the confirmation or the refusal.
pub(super) async fn act_at_once(args: &AtOnceArgs, command: Command, out: &mut Output<'_>) -> Result<Exit, ToolError> {
    match give(&args.places.controllers()?, command, out).await? {
        Ok(confirmation) => {
            writeln!(out, "{confirmation}")?;
            Ok(Exit::Success)
        }
        Err(problems) => refused(&problems, out),
    }
}

/// Sends a command that needs no `--execute`. Returns the controller's confirmation, or its reasons for a refusal.
pub(super) async fn give(
    controllers: &Controllers,
    command: Command,
    out: &mut Output<'_>,
) -> Result<Result<String, Vec<ProblemView>>, ToolError> {
    let status = controllers.find_active().await?.status;
    out.record_cluster(&status.cluster_id);
    if let Some(problem) = no_migration(&status) {
        return Ok(Err(vec![problem]));
    }
    let request = NodeRequest::Command { cluster_id: status.cluster_id, execute: true, command };
    match controllers.command(&request).await? {
        NodeReply::Done { text } => Ok(Ok(text)),
        NodeReply::Refused { problems } => Ok(Err(problems)),
        reply => Err(unexpected(&reply)),
    }
}

/// Previews a command or, with `--execute`, runs it.
pub(super) async fn show_or_act(
    act: &ActArgs,
    command: Command,
    target: Target,
    out: &mut Output<'_>,
) -> Result<Exit, ToolError> {
    let controllers = act.places.controllers()?;
    let active = controllers.find_active().await?;
    if let Some(code) = refuse_wrong_cluster(act, &active, out)? {
        return Ok(code);
    }
    match act.confirmation.execute {
        true => execute(&controllers, act, &active, command, target, out).await,
        false => preview(&controllers, &active, command, OwnPart::default(), out).await,
    }
}

fn refuse_wrong_cluster(act: &ActArgs, active: &Active, out: &mut Output<'_>) -> Result<Option<Exit>, ToolError> {
    if !act.confirmation.allows(&active.status.cluster_id, out)? {
        return Ok(Some(Exit::Blocked));
    }
    no_migration(&active.status).map(|problem| refused(&[problem], out)).transpose()
}

/// Why no command applies to a cluster that was created in KRaft mode. Its controller would answer KM702, whose fix does not help.
pub(super) fn no_migration(status: &MigrationStatus) -> Option<ProblemView> {
    status
        .is_created_in_kraft
        .then(|| ProblemView::new(codes::QUORUM_STATE_NONE, [format!("cluster {}", status.cluster_id)]))
}

/// Asks the active controller for the steps of a command and for its problems, without executing it.
pub(super) async fn ask_preview(
    controllers: &Controllers,
    active: &Active,
    command: Command,
    will_send_settings: bool,
) -> Result<(Vec<String>, Vec<ProblemView>), ToolError> {
    let request = NodeRequest::Command { cluster_id: active.status.cluster_id.clone(), execute: false, command };
    let (steps, mut problems) = match controllers.ask(&request).await? {
        NodeReply::Preview { steps, problems } => (steps, problems),
        NodeReply::Refused { problems } => (Vec::new(), problems),
        reply => return Err(unexpected(&reply)),
    };
    if will_send_settings {
        // Every broker has told this tool that it can follow the quorum. The quorum can only ask the brokers that it already knows.
        problems.retain(|problem| !problem.is_any_of(&[codes::BROKER_NOT_ARMED, codes::BROKER_NOT_KEDGE]));
    }
    Ok((steps, problems))
}

/// What this tool does itself, before it sends the command to the controller.
#[derive(Default)]
struct OwnPart {
    steps: Vec<String>,
    problem: Option<ProblemView>,
    /// Every broker has the migration settings, or can be sent them.
    will_send_settings: bool,
}

/// Prints the steps of a command and its problems, and exits as the command would: with 0 if it would be accepted, and
/// with 3 if it would be refused.
///
/// If a preview always exited with 0, a script with `kedge migrate start && …` would continue on a cluster that cannot
/// be migrated. The preview would also disagree about the same problem with `preflight` and with the command itself.
/// For the same reason, [`start`] with `--execute` first runs the checks of its preview.
async fn preview(
    controllers: &Controllers,
    active: &Active,
    command: Command,
    own_part: OwnPart,
    out: &mut Output<'_>,
) -> Result<Exit, ToolError> {
    let cluster_id = active.status.cluster_id.clone();
    let name = command_name(&command);
    // For an undo, the warnings about what it cannot restore matter more than the steps.
    let lists_problems_first = matches!(command, Command::Undo { .. });
    let (steps, mut problems) = ask_preview(controllers, active, command, own_part.will_send_settings).await?;
    problems.extend(own_part.problem);
    writeln!(
        out,
        "cluster  {cluster_id}   STATE {}   controller {}",
        view::printable(&active.status.state),
        active.address
    )?;
    if lists_problems_first {
        out.problems(&problems)?;
    }
    writeln!(out, "{name} would")?;
    for (index, step) in own_part.steps.iter().chain(&steps).enumerate() {
        write!(out, "{}", view::wrapped(&format!("  {:>2}  ", index + 1), step))?;
        out.record_step(step);
    }
    if !lists_problems_first {
        out.problems(&problems)?;
    }
    let is_blocked = problems.iter().any(|problem| problem.is_blocking);
    if is_blocked {
        writeln!(out, "{name} is blocked by the problems above. Nothing was done.")?;
        return Ok(Exit::Blocked);
    }
    writeln!(out, "Nothing was done. To proceed, add: --execute --cluster {cluster_id}")?;
    Ok(Exit::Success)
}

fn command_name(command: &Command) -> &'static str {
    match command {
        Command::Start { .. } => "start",
        Command::Rollback(_) => "rollback",
        Command::Finalize => "finalize",
        Command::Undo { .. } => "undo",
        Command::CancelUndo => "cancel",
        Command::Hold { .. } => "hold",
        Command::Resume => "resume",
        Command::Acknowledge => "acknowledge",
        Command::Monitor(_) => "monitor",
    }
}

async fn execute(
    controllers: &Controllers,
    act: &ActArgs,
    active: &Active,
    command: Command,
    target: Target,
    out: &mut Output<'_>,
) -> Result<Exit, ToolError> {
    let name = command_name(&command);
    let request = NodeRequest::Command { cluster_id: active.status.cluster_id.clone(), execute: true, command };
    match controllers.command(&request).await? {
        NodeReply::Done { text } => write!(out, "{}", view::wrapped(&format!("{name:<10}"), &text))?,
        NodeReply::Refused { problems } => return refused(&problems, out),
        reply => return Err(unexpected(&reply)),
    }
    // A rollback before the claim replaces no controller, so wait for none. The quorum may never have been able to reach the brokers.
    let was_claimed = active.status.zk_controller_epoch.is_some()
        || matches!(
            active.status.state_without_hold(),
            MigrationState::Copying | MigrationState::Dual | MigrationState::RollingBack
        );
    let target = Target { awaits_controller: target.awaits_controller && was_claimed, ..target };
    match act.wait {
        true => follow(controllers, target, Duration::from_secs(act.wait_timeout), out).await,
        false => Ok(Exit::Success),
    }
}

pub(super) fn refused(problems: &[ProblemView], out: &mut Output<'_>) -> Result<Exit, ToolError> {
    writeln!(out, "refused, nothing was done:")?;
    out.problems(problems)?;
    Ok(Exit::Blocked)
}

fn settings_steps(brokers: &BTreeMap<BrokerId, AskedBroker>) -> Vec<String> {
    let with_settings = |is_armed: bool| -> Vec<BrokerId> {
        let has = |asked: &AskedBroker| asked.answer.as_ref().is_ok_and(|node| node.is_armed == is_armed);
        brokers.iter().filter(|(_, asked)| has(asked)).map(|(broker_id, _)| *broker_id).collect()
    };
    let (unarmed, armed) = (with_settings(false), with_settings(true));
    let mut steps = Vec::new();
    if !unarmed.is_empty() {
        let already =
            if armed.is_empty() { String::new() } else { format!(" (already sent to {})", broker_list(&armed)) };
        steps.push(format!(
            "send the migration settings, including the quorum's voters, to {}{already}",
            broker_list(&unarmed)
        ));
    }
    for (broker_id, asked) in brokers.iter().filter(|(_, asked)| asked.apache.is_none()) {
        if let Err(why) = &asked.answer {
            steps.push(format!("not send the migration settings to broker {broker_id}: {why}"));
        }
    }
    steps
}

pub(super) fn broker_list(brokers: &[BrokerId]) -> String {
    let ids: Vec<String> = brokers.iter().map(BrokerId::to_string).collect();
    match ids.as_slice() {
        [] => "no broker".to_owned(),
        [one] => format!("broker {one}"),
        _ => format!("brokers {}", ids.join(", ")),
    }
}
