//! `kedge migrate safe-to-restart`: whether one node can be restarted now. It works for Apache Kafka too.

use std::{io::Write, time::Duration};

use clap::Args;
use kedge_admin::{
    logins::LoginArgs,
    safe_to_restart::{read_facts, screen},
};
use kedge_client::{servers, tool::ToolError};
use kedge_metadata_state::BrokerId;
use kedge_report::{exit_code::Exit, view};
use tokio::time::{Instant, sleep};

use crate::output::print_json;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Arguments of `kedge migrate safe-to-restart`.
#[derive(Clone, Debug, Args)]
pub struct SafeToRestartArgs {
    /// The broker or controller.
    #[arg(value_name = "ID")]
    node_id: BrokerId,
    /// Brokers to connect to, separated by commas.
    #[arg(long, value_name = "HOST:PORT")]
    bootstrap_server: String,
    /// The KRaft controllers, separated by commas. Needed while the brokers are in ZooKeeper mode or migration mode.
    #[arg(long, value_name = "HOST:PORT")]
    bootstrap_controller: Option<String>,
    /// Checks no quorum. For brokers in migration mode whose controllers have been stopped for a rollback.
    #[arg(long, conflicts_with = "bootstrap_controller")]
    without_quorum: bool,
    #[command(flatten)]
    logins: LoginArgs,
    /// Accepts the downtime of partitions that have no more replicas than min.insync.replicas, and of a quorum with
    /// fewer than three voters. Their other replicas and voters must still be in sync.
    #[arg(long)]
    accept_downtime: bool,
    /// Checks every second until the restart is safe.
    #[arg(long)]
    wait: bool,
    /// How long to wait.
    #[arg(long, value_name = "SECONDS", default_value_t = 600, requires = "wait")]
    wait_timeout: u64,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: &SafeToRestartArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let logins = args.logins.resolve()?;
    let brokers = servers::resolve(&args.bootstrap_server)?;
    let controllers = args.bootstrap_controller.as_deref().map(servers::resolve).transpose()?.unwrap_or_default();
    let began = Instant::now();
    let mut last_reason = String::new();
    let verdict = loop {
        let quorum = (!args.without_quorum).then_some(controllers.as_slice());
        let facts = read_facts(args.node_id, &logins, &brokers, quorum).await;
        let checked = match facts.map(|facts| facts.verdict(args.accept_downtime)).transpose() {
            Some(checked) => checked,
            None => return Err(unknown_node(args.node_id)),
        };
        // A node that has rejected the login was counted as down. That can only have made the answer less favorable.
        if !checked.as_ref().is_ok_and(|verdict| verdict.is_safe) {
            logins.check()?;
        }
        let reason = match &checked {
            Ok(verdict) if verdict.is_safe || verdict.needs_accept_downtime => break checked?,
            _ if !args.wait || began.elapsed().as_secs() >= args.wait_timeout => break checked?,
            Ok(verdict) => verdict.reasons.join("; "),
            Err(error) => error.to_string(),
        };
        if reason != last_reason {
            eprint!("{}", view::wrapped("waiting  ", &reason));
            last_reason = reason;
        }
        sleep(POLL_INTERVAL).await;
    };
    match args.json {
        true => print_json(out, &verdict)?,
        false => write!(out, "{}", screen(&verdict))?,
    }
    Ok(if verdict.is_safe { Exit::Success } else { Exit::Blocked })
}

fn unknown_node(node_id: BrokerId) -> ToolError {
    ToolError(format!("the cluster has no node {node_id}; if it is a controller, pass --bootstrap-controller"))
}
