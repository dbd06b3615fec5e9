//! `kedge migrate config`: converts a node's properties file for KRaft mode.
//!
//! A Kedge node gets its file once the migration is finalized. An Apache Kafka broker needs it before that, because it must restart in
//! KRaft mode first.

use std::{
    io::Write,
    path::{Path, PathBuf},
};

use clap::Args;
use kedge_admin::kraft_properties::{self, ConvertedNode};
use kedge_client::tool::{ToolError, in_file};
use kedge_config::{kraft::Converted, read_text};
use kedge_metadata_state::{BrokerId, sidecar::MigrationPhase};
use kedge_migration::{
    codes,
    handover::ClusterFacts,
    node_api::{MigrationStatus, ProblemView},
    state::MigrationState,
};
use kedge_report::{exit_code::Exit, view};

use super::ConnectionArgs;

/// Arguments of `kedge migrate config`.
#[derive(Clone, Debug, Args)]
#[command(mut_arg("from", |arg| arg.required(true).help("The node's current properties file")))]
pub struct ConfigArgs {
    #[command(flatten)]
    places: ConnectionArgs,
    /// Writes the properties to this new file, which only its owner can read, and lists the changes. Required if they
    /// contain passwords.
    #[arg(long, value_name = "FILE")]
    write: Option<PathBuf>,
    /// If Apache Kafka runs the controllers: a file with the output of kedge migrate apache facts. No controller is asked.
    #[arg(long, value_name = "FILE", conflicts_with = "bootstrap_controller")]
    facts: Option<PathBuf>,
}

fn is_final(status: &MigrationStatus) -> bool {
    status.state == MigrationState::Final || status.is_created_in_kraft
}

/// What the operator must do before this node can get its file, if anything. `node_id` is None if its file cannot be converted.
fn next_step(status: &MigrationStatus, cluster: &ClusterFacts, node_id: Option<BrokerId>) -> Option<String> {
    if is_final(status) {
        return None;
    }
    let is_before_dual = match status.state {
        // These two hide the state that they have interrupted.
        MigrationState::Holding(_) | MigrationState::Blocked(_) => {
            let phase = status.recorded_phase();
            !matches!(phase, None | Some(MigrationPhase::Dual | MigrationPhase::Final))
        }
        MigrationState::Dual | MigrationState::Undoing => false,
        _ => true,
    };
    if is_before_dual {
        return Some("no file can be converted until kedge migrate start has reached the state dual".to_owned());
    }
    // The controller leaves this problem out while an Apache Kafka broker has yet to restart in KRaft mode.
    if cluster.problems.iter().any(|problem| problem.is(codes::HANDOVER_NOT_FINALIZED)) {
        return Some("run kedge migrate finalize first".to_owned());
    }
    let id = node_id.filter(|id| !cluster.brokers.get(id).is_some_and(|broker| broker.is_apache_kafka))?;
    Some(format!(
        "node {id} is not a registered Apache Kafka broker. If it runs Kedge, run kedge migrate finalize first"
    ))
}

/// Refusals go to standard error, because standard output may be redirected to the new file.
pub(super) async fn run(args: &ConfigArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let from = args.places.from.as_deref().expect("--from is required");
    if let Some(facts) = &args.facts {
        return convert_with_facts(args, from, facts, out);
    }
    let controllers = args.places.controllers()?;
    let status = controllers.find_active().await?.status;
    let cluster = controllers.cluster_facts().await?;
    let node = kraft_properties::convert(from, &cluster);
    if let Some(next_step) = next_step(&status, &cluster, node.as_ref().ok().map(|node| node.id)) {
        let place = format!("the state is {}; {next_step}", status.state);
        eprint!("{}", view::problems(&[ProblemView::new(codes::WRONG_STATE, [place])]));
        return Ok(Exit::Blocked);
    }
    let ConvertedNode { converted, id_warning, .. } = node?;
    eprint!("{}", view::problems(id_warning.as_slice()));
    let mut problems = kraft_properties::problems(&converted);
    if is_final(&status) {
        // The node may stay on Kedge, so problems with Apache Kafka 4 do not block writing the file.
        problems.iter_mut().for_each(|problem| problem.is_blocking = false);
    } else {
        problems.extend(cluster.problems);
    }
    if !problems.is_empty() {
        eprint!("If you start Apache Kafka 4 with the new file:\n{}", view::problems(&problems));
    }
    if problems.iter().any(|problem| problem.is_blocking) {
        return Ok(Exit::Blocked);
    }
    print_or_write(args, converted, out)
}

/// Before the finalization, the node stays on Apache Kafka 3.9. Afterwards, the new file is for Apache Kafka 4.
fn convert_with_facts(args: &ConfigArgs, from: &Path, facts: &Path, out: &mut impl Write) -> Result<Exit, ToolError> {
    let text = read_text(facts).map_err(in_file(facts))?;
    let cluster: ClusterFacts = serde_json::from_str(&text).map_err(in_file(facts))?;
    let ConvertedNode { converted, id_warning, .. } = kraft_properties::convert(from, &cluster)?;
    let mut problems = kraft_properties::problems(&converted);
    if cluster.problems.iter().any(|problem| problem.is(codes::HANDOVER_NOT_FINALIZED)) {
        problems.retain(|problem| problem.is(codes::FILE_LOST_SETTINGS));
    } else {
        problems.extend(cluster.problems.into_iter().filter(|problem| !problem.is(codes::HANDOVER_MIXED_CLUSTER)));
    }
    problems.extend(id_warning);
    eprint!("{}", view::problems(&problems));
    if Exit::of(&problems) == Exit::Blocked { Ok(Exit::Blocked) } else { print_or_write(args, converted, out) }
}

fn print_or_write(args: &ConfigArgs, converted: Converted, out: &mut impl Write) -> Result<Exit, ToolError> {
    if let Some(to) = &args.write {
        write!(out, "{}", kraft_properties::write(converted, to)?.screen())?;
        return Ok(Exit::Success);
    }
    if let Some(key) = converted.secret_keys().next() {
        eprintln!(
            "The properties contain secrets, such as {}, which are not printed. Pass --write FILE.",
            view::printable(key)
        );
        return Ok(Exit::Blocked);
    }
    write!(out, "{}", converted.text())?;
    Ok(Exit::Success)
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::history::HistoryEntry;
    use kedge_migration::handover::RegisteredBroker;

    use super::*;
    use crate::migrate::tests::status;

    #[test]
    fn the_next_step_depends_on_the_state_and_the_node() {
        use MigrationPhase::{Dual, Final, Joining, Prepared};
        let apache = RegisteredBroker { is_apache_kafka: true, is_fenced: false, listeners: Vec::new() };
        let mixed = ClusterFacts {
            startup_configs: Default::default(),
            cluster_id: "ours".to_owned(),
            problems: Vec::new(),
            brokers: [(1, apache)].into(),
            unregistered_brokers: Default::default(),
            controller_listener_name: "CONTROLLER".to_owned(),
            voters: [(3001, "ctl3001:9093".to_owned())].into(),
        };
        let problems = vec![ProblemView::new(codes::HANDOVER_NOT_FINALIZED, [])];
        let restarted = ClusterFacts { problems, ..mixed.clone() };
        for (state, phase, cluster, node_id, expected) in [
            ("prepared", Prepared, &restarted, None, Some("no file can be converted")),
            ("holding(lunch)", Joining, &restarted, Some(1), Some("no file can be converted")),
            ("blocked(KM205)", Joining, &restarted, Some(1), Some("no file can be converted")),
            ("dual", Dual, &restarted, Some(1), Some("run kedge migrate finalize")),
            ("dual", Dual, &mixed, Some(2), Some("node 2 is not")),
            ("dual", Dual, &mixed, Some(1), None),
            ("holding(lunch)", Dual, &mixed, Some(1), None),
            ("final", Final, &mixed, Some(2), None),
        ] {
            let mut status = status(state);
            let entry =
                HistoryEntry { at_ms: 0, generation: 1, state: phase, command: None, issuer: None, problem: None };
            status.history.entries.push(entry);
            match (next_step(&status, cluster, node_id), expected) {
                (Some(step), Some(expected)) => assert!(step.starts_with(expected), "{state}: {step}"),
                (step, expected) => assert_eq!(step.as_deref(), expected, "{state}"),
            }
        }
    }
}
