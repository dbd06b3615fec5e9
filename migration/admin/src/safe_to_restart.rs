//! Whether one node can be restarted now. It works for Apache Kafka too.
//!
//! `partitions`, `broker_view`, `quorum` and [`programs`] ask the cluster, and [`verdict`] decides. They send the requests of
//! `kedge status` (`kedge_collector::link`), but ask more: every replica's broker for its own view and its offsets.

mod broker_view;
mod partitions;
pub mod programs;
mod quorum;
pub mod verdict;

use std::time::Duration;

use kedge_client::tool::ToolError;
use kedge_collector::link::Limit;
use kedge_metadata_state::BrokerId;
use kedge_report::view;

use self::verdict::{Facts, Partition, Quorum, Verdict};
use crate::logins::Logins;

/// A broker that takes longer than this to answer does not count as in sync.
const BROKER_LIMIT: Limit = Limit::Each(Duration::from_secs(15));
/// The maximum number of partitions in the text output. The JSON has all of them.
const PARTITIONS_SHOWN: usize = 10;

/// With an empty list of controllers, the brokers are asked for the quorum. With None, the quorum is left out.
pub async fn read_facts(
    node_id: BrokerId,
    logins: &Logins,
    brokers: &[String],
    controllers: Option<&[String]>,
) -> Result<Facts, ToolError> {
    let mut cluster = partitions::Cluster::connect(&logins.brokers, brokers, node_id).await?;
    // The quorum takes a second to measure, so the partitions come last and are the more recent.
    let quorum = match controllers {
        Some(controllers) => quorum::read(logins, &mut cluster, controllers, node_id).await?,
        None => Quorum::None,
    };
    let broker = cluster.read_broker(node_id).await?;
    Ok(Facts { node_id, broker, quorum })
}

/// The verdict as text for the operator.
pub fn screen(verdict: &Verdict) -> String {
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
