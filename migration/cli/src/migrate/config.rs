//! `kedge migrate config`: converts a node's properties file for KRaft mode.
//!
//! A Kedge node gets its file once the migration is finalized. An Apache Kafka broker needs it before that, because it must restart in
//! KRaft mode first.

use std::{io::Write, path::PathBuf};

use clap::Args;
use kedge_migration::{
    codes,
    node_api::{NodeReply, NodeRequest, ProblemView},
    readiness::Problem,
    state::MigrationState,
};
use kedge_report::{exit_code::Exit, view};
use kedge_tools::ToolError;

use super::{ConnectionArgs, controllers::unexpected, kraft_properties};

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
}

fn is_before_dual(state: &MigrationState) -> bool {
    use MigrationState::{Copying, Joining, Prepared, RollingBack, Zk};
    matches!(state, Zk | Prepared | Joining | Copying | RollingBack)
}

/// Refusals go to standard error, because standard output may be redirected to the new file.
pub(super) async fn run(args: &ConfigArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let from = args.places.node_file().expect("--from is required");
    let controllers = args.places.controllers()?;
    let status = controllers.find_active().await?.status;
    let is_final = status.state == MigrationState::Final || status.is_created_in_kraft;
    let too_early = |next_step: &str| {
        let place = format!("the state is {}; {next_step}", status.state);
        eprint!("{}", view::problems(&[ProblemView::from(&Problem::new(codes::WRONG_STATE, [place]))]));
        Ok(Exit::Blocked)
    };
    if !is_final && is_before_dual(&status.state) {
        return too_early("no file can be converted until kedge migrate start has reached the state dual");
    }
    let cluster = match controllers.ask(&NodeRequest::HandoverCluster).await? {
        NodeReply::HandoverCluster(cluster) => cluster,
        other => return Err(unexpected(&other)),
    };
    if !is_final && !cluster.brokers.values().any(|broker| broker.is_apache_kafka) {
        return too_early("run kedge migrate finalize first");
    }
    let node = kraft_properties::convert(from, &cluster)?;
    if !is_final && !node.is_apache_kafka {
        return too_early(&format!(
            "node {} is not a registered Apache Kafka broker. If it runs Kedge, run kedge migrate finalize first",
            node.id
        ));
    }
    let converted = node.converted;
    let mut problems = kraft_properties::problems(&converted);
    if is_final {
        // The node may stay on Kedge, so problems with Apache Kafka 4 do not block writing the file.
        problems.iter_mut().for_each(|problem| problem.is_blocking = false);
    } else {
        // They include a blocking one unless the quorum is in control.
        problems.extend(cluster.problems);
    }
    if !problems.is_empty() {
        eprint!("If you start Apache Kafka 4 with the new file:\n{}", view::problems(&problems));
    }
    if problems.iter().any(|problem| problem.is_blocking) {
        return Ok(Exit::Blocked);
    }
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
