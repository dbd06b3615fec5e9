//! `kedge handover status`: what runs on each voter, who leads, and what the next step is.

use std::io::Write;

use clap::Args;
use kedge_admin::quorum::{Quorum, Survey};
use kedge_client::tool::ToolError;
use kedge_metadata_state::BrokerId;
use kedge_metadata_store::handover::VoterMode;
use kedge_migration::handover::voters::{Leader, Voter};
use kedge_report::{exit_code::Exit, view};
use serde::Serialize;

use crate::{migrate::ConnectionArgs, output::print_json};

/// Arguments of `kedge handover status`.
#[derive(Clone, Debug, Args)]
pub struct StatusArgs {
    #[command(flatten)]
    places: ConnectionArgs,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Serialize)]
struct Report {
    schema_version: u32,
    cluster_id: String,
    /// `kedge` or `apache-kafka`. None without a leader.
    led_by: Option<&'static str>,
    leader_id: Option<BrokerId>,
    voters: Vec<VoterRow>,
    next_step: &'static str,
}

#[derive(Debug, Serialize)]
struct VoterRow {
    id: BrokerId,
    address: String,
    /// `kedge` or `apache-kafka`. None if it does not answer.
    runs: Option<&'static str>,
    role: &'static str,
    log_end_offset: Option<i64>,
    problem: Option<String>,
}

const KEDGE: &str = "kedge";
const APACHE_KAFKA: &str = "apache-kafka";

fn role(survey: &Survey, id: BrokerId) -> &'static str {
    let is_unregistered = match survey.voters.leader() {
        Some(Leader::Kedge(leader_id)) => !survey.facts[&leader_id].apache_4_controllers.contains(&id),
        _ => false,
    };
    match &survey.voters.0[&id] {
        Voter::Silent(_) => "unknown",
        Voter::ApacheKafka { is_leader: true, .. } => "leader",
        Voter::ApacheKafka { is_version_4: true, .. } if is_unregistered => "catching-up",
        Voter::ApacheKafka { .. } => "follower",
        Voter::Kedge(status) => match status.mode {
            _ if status.is_newcomer => "catching-up",
            VoterMode::Passive { is_released: true, .. } => "released",
            VoterMode::Passive { .. } => "passive",
            VoterMode::Openraft { .. } if status.leader_id == Some(id) => "leader",
            VoterMode::Openraft { .. } => "follower",
        },
    }
}

fn next_step(survey: &Survey) -> &'static str {
    let voters = &survey.voters;
    let has = |wanted: &str| voters.0.keys().any(|id| role(survey, *id) == wanted);
    let apache_count = voters.0.values().filter(|voter| matches!(voter, Voter::ApacheKafka { .. })).count();
    let (has_apache_kafka, is_mostly_kedge) = (apache_count > 0, 2 * apache_count < voters.0.len());
    match voters.leader() {
        None if voters.take().is_ok() => {
            "wait for the passive voters to take the quorum back, or run kedge handover take"
        }
        None if has("passive") && has("unknown") => {
            "start the voters that are down: too few are passive to take the quorum back"
        }
        None => "start the voters that are down, and wait for an election",
        _ if has("unknown") => "start the voters that do not answer",
        _ if has("catching-up") => "wait until all voters have caught up",
        Some(Leader::Kedge(_)) if voters.0.len() < 3 => "none: these commands need three or more voters",
        Some(Leader::Kedge(_)) if has("released") => "stop Kedge on the released voter, and start Apache Kafka there",
        Some(Leader::Kedge(_)) if has_apache_kafka => {
            "run kedge handover start, or switch the Apache Kafka voters back to Kedge"
        }
        Some(Leader::Kedge(_)) => "to hand the quorum over, run kedge handover release for one follower",
        Some(Leader::ApacheKafka(_)) if has("passive") && !is_mostly_kedge => {
            "replace each Kedge voter with Apache Kafka, or give Kedge a majority of the voters for kedge handover take"
        }
        Some(Leader::ApacheKafka(_)) if has("passive") || has("released") => {
            "replace each Kedge voter with Apache Kafka, or run kedge handover take"
        }
        Some(Leader::ApacheKafka(_)) => "none: every voter runs Apache Kafka",
    }
}

fn report(quorum: &Quorum, survey: &Survey) -> Report {
    let row = |(id, voter): (&BrokerId, &Voter)| {
        let (runs, problem) = match voter {
            Voter::Kedge(_) => (Some(KEDGE), None),
            Voter::ApacheKafka { .. } => (Some(APACHE_KAFKA), None),
            Voter::Silent(reason) => (None, Some(reason.clone())),
        };
        let log_end_offset = survey.log_end_offsets.get(id).copied();
        VoterRow {
            id: *id,
            address: quorum.addresses[id].clone(),
            runs,
            role: role(survey, *id),
            log_end_offset,
            problem,
        }
    };
    let leader = survey.voters.leader().map(|leader| match leader {
        Leader::Kedge(id) => (KEDGE, id),
        Leader::ApacheKafka(id) => (APACHE_KAFKA, id),
    });
    Report {
        schema_version: 1,
        cluster_id: quorum.cluster_id.clone(),
        led_by: leader.map(|(program, _)| program),
        leader_id: leader.map(|(_, id)| id),
        voters: survey.voters.0.iter().map(row).collect(),
        next_step: next_step(survey),
    }
}

/// The status as text.
pub(super) fn screen(quorum: &Quorum, survey: &Survey) -> String {
    let report = report(quorum, survey);
    let mut text = format!("cluster  {}\n", view::printable(&report.cluster_id));
    for voter in &report.voters {
        let runs = match voter.runs {
            Some(KEDGE) => "Kedge",
            Some(_) => "Apache Kafka",
            None => "no answer",
        };
        let offset = voter.log_end_offset.map(|offset| format!("log end offset {offset}"));
        let detail = voter.problem.as_deref().map(view::printable).or(offset).unwrap_or_default();
        let line = format!("voter    {:<6} {runs:<13} {:<12} {detail}", voter.id, voter.role);
        text += &format!("{}\n", line.trim_end());
    }
    if report.leader_id.is_none() {
        text += "leader   none\n";
    }
    text + &format!("next     {}\n", report.next_step)
}

pub(super) async fn run(args: &StatusArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let places = args.places.resolve()?;
    let quorum = Quorum::find(&places).await?;
    let survey = quorum.survey().await;
    places.logins.check()?;
    match args.json {
        true => print_json(out, &report(&quorum, &survey))?,
        false => write!(out, "{}", screen(&quorum, &survey))?,
    }
    Ok(if survey.voters.leader().is_some() { Exit::Success } else { Exit::Blocked })
}
