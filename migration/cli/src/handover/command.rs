//! `kedge handover release`, `start` and `take`: the commands that change the quorum.

use std::{io::Write as _, time::Duration};

use clap::Args;
use futures_util::future::join_all;
use kedge_admin::{
    controllers,
    quorum::{Quorum, Survey},
};
use kedge_client::tool::ToolError;
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    handover::voters::{Leader, Plan, VoterCommand, Voters},
    node_api::{NodeReply, NodeRequest, ProblemView},
    readiness::Problem,
};
use kedge_net::node_api;
use kedge_report::{exit_code::Exit, view};
use tokio::time::Instant;

use super::status;
use crate::{
    execute::ExecuteArgs,
    migrate::ConnectionArgs,
    output::{Output, OutputArgs},
};

/// How long a voter may be unresponsive while it executes a command.
const SILENCE_MAX: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The arguments that `release`, `start` and `take` share.
#[derive(Clone, Debug, Args)]
pub(super) struct ChangeArgs {
    #[command(flatten)]
    places: ConnectionArgs,
    #[command(flatten)]
    pub(super) confirmation: ExecuteArgs,
    #[command(flatten)]
    pub(super) output: OutputArgs,
}

/// Arguments of `kedge handover start` and `kedge handover take`.
#[derive(Clone, Debug, Args)]
pub struct ElectionArgs {
    #[command(flatten)]
    pub(super) command: ChangeArgs,
    /// How long to wait for the new leader. After the timeout, the command exits with 3 and the election continues.
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    wait_timeout: u32,
}

impl ElectionArgs {
    pub(super) fn wait_timeout(&self) -> Duration {
        Duration::from_secs(self.wait_timeout.into())
    }
}

/// Arguments of `kedge handover release`.
#[derive(Clone, Debug, Args)]
pub struct ReleaseArgs {
    #[command(flatten)]
    pub(super) command: ChangeArgs,
    /// The node ID of the follower that Apache Kafka will replace.
    #[arg(long, value_name = "ID")]
    pub(super) voter: BrokerId,
}

fn steps(command: VoterCommand, to: &[BrokerId]) -> Vec<String> {
    let ids = to.iter().map(BrokerId::to_string).collect::<Vec<_>>().join(", ");
    match command {
        VoterCommand::Release => vec![
            format!("Controller {ids} stops counting towards Kedge's majority."),
            "Its directory becomes one that Apache Kafka can start on.".to_owned(),
        ],
        VoterCommand::Start => vec![
            format!("Controller {ids} pauses metadata changes until an Apache Kafka voter has the whole log."),
            "It seals the log, and the Kedge voters become passive.".to_owned(),
            "They elect the Apache Kafka voter, and metadata changes continue.".to_owned(),
        ],
        VoterCommand::Take { .. } => vec![
            format!("Controllers {ids} stop following Apache Kafka, which pauses metadata changes."),
            "They elect a leader among themselves, and metadata changes continue.".to_owned(),
            "The Apache Kafka voters follow that leader, but no longer count towards the majority.".to_owned(),
        ],
    }
}

fn refused(problems: &[ProblemView], out: &mut Output<'_>) -> Result<Exit, ToolError> {
    out.problems(problems)?;
    writeln!(out, "exit {}  refused", Exit::Blocked)?;
    Ok(Exit::Blocked)
}

/// Calls `plan` with the voters' current state, and then previews or executes the resulting command.
pub(super) async fn run(
    args: &ChangeArgs,
    election_timeout: Duration,
    plan: impl Fn(&Voters) -> Result<Plan, Problem>,
    out: &mut Output<'_>,
) -> Result<Exit, ToolError> {
    let places = args.places.resolve()?;
    let quorum = Quorum::find(&places).await?;
    if !args.confirmation.allows(&quorum.cluster_id, out)? {
        return Ok(Exit::Blocked);
    }
    let survey = quorum.survey().await;
    let (command, to) = match plan(&survey.voters) {
        Ok(Plan::Send { command, to }) => (command, to),
        Ok(Plan::Nothing(text)) => {
            writeln!(out, "Nothing to do: {text}.")?;
            return Ok(Exit::Success);
        }
        Err(problem) => {
            places.logins.check()?;
            return refused(&[ProblemView::from(&problem)], out);
        }
    };
    let mut blocking = to.iter().filter_map(|id| survey.facts.get(id)).map(|facts| &facts.blocking_problems);
    if let Some(problems) =
        blocking.find(|problems| !problems.is_empty() && !matches!(command, VoterCommand::Take { .. }))
    {
        return refused(problems, out);
    }
    if !args.confirmation.execute {
        for (number, step) in (1..).zip(steps(command, &to)) {
            writeln!(out, "{number}. {step}")?;
            out.record_step(step);
        }
        let cluster_id = view::printable(&quorum.cluster_id);
        writeln!(out, "Nothing was changed. To run it, add: --execute --cluster {cluster_id}")?;
        return Ok(Exit::Success);
    }
    let problems = send(&quorum, command, &to, out).await?;
    if !problems.is_empty() {
        return refused(&problems, out);
    }
    let (survey, is_complete) = wait_for_leader(&quorum, command, election_timeout).await;
    write!(out, "\n{}", status::screen(&quorum, &survey))?;
    if !is_complete {
        write!(out, "exit {}  ", Exit::Blocked)?;
        out.failure(format!("the new leader was not elected within {election_timeout:?}"))?;
        return Ok(Exit::Blocked);
    }
    Ok(Exit::Success)
}

/// Sends the command to all its voters at once, and returns their refusals.
async fn send(
    quorum: &Quorum,
    command: VoterCommand,
    to: &[BrokerId],
    out: &mut Output<'_>,
) -> Result<Vec<ProblemView>, ToolError> {
    let request = NodeRequest::HandoverCommand { cluster_id: quorum.cluster_id.clone(), command };
    let calls =
        to.iter().map(|id| node_api::call_while_alive(&quorum.connector, &quorum.addresses[id], &request, SILENCE_MAX));
    let unknown = |why: &dyn std::fmt::Display| {
        ToolError(format!(
            "{why}\nThe outcome of the command is unknown. Check kedge handover status. It is safe to run the command again."
        ))
    };
    let mut refusals = Vec::new();
    for reply in join_all(calls).await {
        match reply.map_err(|error| unknown(&error))? {
            NodeReply::Done { text } => writeln!(out, "{}", view::printable(&text))?,
            NodeReply::Refused { problems } => refusals.extend(problems),
            NodeReply::Unknown { text } => return Err(unknown(&text)),
            other => return Err(controllers::unexpected(&other)),
        }
    }
    Ok(refusals)
}

/// Waits until the expected program, Kedge or Apache Kafka, leads. Returns the voters' last state, and false after a timeout.
async fn wait_for_leader(quorum: &Quorum, command: VoterCommand, timeout: Duration) -> (Survey, bool) {
    let deadline = Instant::now() + timeout;
    loop {
        let survey = quorum.survey().await;
        let is_complete = match command {
            VoterCommand::Release => true,
            VoterCommand::Start => matches!(survey.voters.leader(), Some(Leader::ApacheKafka(_))),
            VoterCommand::Take { .. } => matches!(survey.voters.leader(), Some(Leader::Kedge(_))),
        };
        if is_complete || Instant::now() >= deadline {
            return (survey, is_complete);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
