//! `kedge migrate safe-to-restart`: whether one node can be restarted now. It works for Apache Kafka too.
//!
//! `partitions`, `broker_view`, `quorum` and `programs` ask the cluster, and `verdict` decides.

mod broker_view;
mod partitions;
pub(super) mod programs;
mod quorum;
pub(super) mod verdict;

use std::{io::Write, time::Duration};

use clap::Args;
use kedge_client::servers;
use kedge_metadata_state::BrokerId;
use kedge_report::{exit_code::Exit, view};
use kedge_tools::ToolError;
use tokio::time::{Instant, sleep};

use self::verdict::{Facts, Partition, Quorum, Verdict};
use crate::{
    logins::{LoginArgs, Logins},
    output::print_json,
};

const CLIENT_ID: &str = "kedge-migrate";
/// A node that takes longer than this to answer does not count as in sync.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of partitions in the text output. The JSON has all of them.
const PARTITIONS_SHOWN: usize = 10;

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
        let facts = read_facts(args.node_id, &logins, &brokers, Some(&controllers)).await;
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

/// With an empty list of controllers, the brokers are asked for the quorum. With None, the quorum is left out.
pub(super) async fn read_facts(
    node_id: BrokerId,
    logins: &Logins,
    brokers: &[String],
    controllers: Option<&[String]>,
) -> Result<Facts, ToolError> {
    let cluster = partitions::Cluster::connect(&logins.brokers, brokers, node_id).await?;
    // The quorum takes a second to measure, so the partitions come last and are the more recent.
    let quorum = match controllers {
        Some(controllers) => quorum::read(logins, &cluster, controllers, node_id).await?,
        None => Quorum::None,
    };
    let broker = cluster.read_broker(node_id).await?;
    Ok(Facts { node_id, broker, quorum })
}

fn unknown_node(node_id: BrokerId) -> ToolError {
    ToolError(format!("the cluster has no node {node_id}; if it is a controller, pass --bootstrap-controller"))
}

pub(super) fn screen(verdict: &Verdict) -> String {
    let node_id = verdict.node_id;
    let mut text = match verdict.is_safe {
        true => format!("Node {node_id} is safe to restart.\n"),
        false => format!("Node {node_id} is NOT safe to restart.\n"),
    };
    text.extend(verdict.reasons.iter().map(|reason| view::wrapped("  ", reason)));
    for it in verdict.unsafe_partitions.iter().take(PARTITIONS_SHOWN) {
        let Partition { topic, partition, replicas, in_sync, min_insync_replicas: minimum } = it;
        let line =
            format!("{topic}-{partition}: replicas {replicas:?} · in sync {in_sync:?} · min.insync.replicas {minimum}");
        text.push_str(&view::wrapped("    ", &line));
    }
    if verdict.unsafe_partitions.len() > PARTITIONS_SHOWN {
        let more = view::thousands(verdict.unsafe_partitions.len() - PARTITIONS_SHOWN);
        text.push_str(&format!("    and {more} more (--json lists all)\n"));
    }
    if verdict.needs_accept_downtime {
        text.push_str("Waiting does not help. Add replicas or voters, or pass --accept-downtime.\n");
    }
    text
}
