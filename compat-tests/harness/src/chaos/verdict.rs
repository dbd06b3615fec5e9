//! Applies the checks: after each round, and at the end of a run.

use std::{
    fs,
    thread::sleep,
    time::{Duration, Instant},
};

use kedge_compat_tests::chaos::{
    checks::{self, Anomaly},
    history::{History, Outcome},
};

use super::{Run, clients::TRANSACTIONAL_TOPIC, inspect, nodes::Nodes};
use crate::{
    SOON,
    cluster::Cluster,
    conductor::Way,
    node_calls,
    recovery::{PARTITIONS, TOPIC},
};

/// The time allowed from a round's last fault until everything works again and the round's migration command is complete.
const RECOVERY_LIMIT: Duration = Duration::from_secs(60);
/// Metadata writes pause this long into the recovery at the latest, because each topic deletion blocks the migration again (KM406).
const MIGRATION_UNDER_WRITES: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The topics with three replicas and records that matter. Each has [`PARTITIONS`] partitions.
const DATA_TOPICS: [&str; 4] = [TOPIC, TRANSACTIONAL_TOPIC, "__consumer_offsets", "__transaction_state"];

impl Run<'_> {
    /// Waits until the last migration command is complete, every client makes progress, and every broker has the right metadata in force.
    pub(super) fn wait_for_recovery(&mut self) -> Result<Duration, Vec<Anomaly>> {
        let Run { nodes, clients, last_order, summary, .. } = self;
        let healed = Instant::now();
        let deadline = healed + RECOVERY_LIMIT;
        let progress = clients.history().progress();
        poll(deadline, || {
            // If a node has exited, fail at once instead of waiting.
            let exits = nodes.exits();
            if !exits.is_empty() {
                return Ok(Err(exits));
            }
            require_none(checks::clients_progress(&progress, clients.history()))?;
            if healed.elapsed() < MIGRATION_UNDER_WRITES {
                check_migration(nodes, *last_order)?;
            }
            Ok(Ok(()))
        })??;
        clients.without_metadata_writes(deadline, |history| {
            let n_topics = poll(deadline, || {
                check_migration(nodes, *last_order)?;
                check_metadata(nodes.cluster(), history)
            })?;
            let recovery_time = healed.elapsed();
            summary
                .count_checked("times a topic config was shown by every broker and enforced by the leader", n_topics);
            if *last_order == Way::Forward {
                nodes.conductor.wait_until_equal();
                summary.count_checked("comparisons of ZooKeeper with the quorum", 1);
            }
            Ok(recovery_time)
        })
    }

    pub(super) fn check_at_the_end(&mut self) {
        let Run { nodes, clients, summary, .. } = self;
        let finished = clients.finish();
        let history = clients.history();
        summary.anomalies.extend(history.failures.iter().cloned().map(Anomaly::ClientFailed));
        summary.count_checked("metadata writes", history.topic_writes.values().map(Vec::len).sum());
        match finished {
            // Without the final log every record would count as lost.
            Err(anomaly) => summary.anomalies.push(anomaly),
            Ok(()) => {
                let all =
                    [checks::transactions, checks::committed_offsets, checks::records_in_log, checks::records_in_group];
                summary.anomalies.extend(all.iter().flat_map(|check| check(history)));
                let n_transactions = |outcome| history.transactions.values().filter(|it| it.outcome == outcome).count();
                summary.count_checked("acknowledged records", history.acknowledged.len());
                summary.count_checked("records that the group read", history.read_by_group.len());
                summary.count_checked("transactions that were committed", n_transactions(Outcome::Acknowledged));
                summary.count_checked("transactions that were aborted", n_transactions(Outcome::Refused));
                summary.count_checked("transactions with an unknown outcome", n_transactions(Outcome::Unknown));
                summary.count_checked("committed offsets", history.commits.len());
            }
        }

        let cluster = nodes.cluster();
        let replicas = poll(Instant::now() + SOON, || require_none(compare_replicas(cluster)));
        summary.anomalies.extend(replicas.err().into_iter().flatten());
        summary.count_checked("partitions whose replicas were compared", DATA_TOPICS.len() * PARTITIONS as usize);
        for node in cluster.brokers.iter().chain(&cluster.controllers) {
            let log = fs::read(node.process.log()).unwrap();
            summary.anomalies.extend(checks::node_log(
                node.config.name(),
                &String::from_utf8_lossy(&log),
                &DATA_TOPICS,
            ));
        }
        for exit in nodes.exits() {
            if !summary.anomalies.contains(&exit) {
                summary.anomalies.push(exit);
            }
        }
    }
}

fn require_none(anomalies: Vec<Anomaly>) -> Result<(), Vec<Anomaly>> {
    if anomalies.is_empty() { Ok(()) } else { Err(anomalies) }
}

/// Repeats `attempt` until it succeeds. The error is that of the first attempt that began after the deadline.
fn poll<T>(deadline: Instant, mut attempt: impl FnMut() -> Result<T, Vec<Anomaly>>) -> Result<T, Vec<Anomaly>> {
    loop {
        let is_last = Instant::now() >= deadline;
        let result = attempt();
        if is_last || result.is_ok() {
            return result;
        }
        sleep(POLL_INTERVAL);
    }
}

fn check_migration(nodes: &Nodes, last_order: Way) -> Result<(), Vec<Anomaly>> {
    migration_is_done(nodes, last_order).map_err(|why| vec![Anomaly::NotRecovered(why)])
}

fn migration_is_done(nodes: &Nodes, last_order: Way) -> Result<(), String> {
    let conductor = &nodes.conductor;
    if conductor.progress(last_order)?.is_some() {
        return Err(format!("`migrate {}` was not carried out", last_order.verb()));
    }
    conductor.controllers.iter().try_for_each(|address| node_calls::describe(address).map(drop))?;
    let (_, status) = conductor.status()?;
    let is_empty = |key: &str| status[key].as_array().is_none_or(Vec::is_empty);
    match ["silent_controllers", "rollback_pending"].into_iter().find(|key| !is_empty(key)) {
        Some(key) => Err(format!("the migration's status has {key} {}", status[key])),
        None if last_order == Way::Forward && status["mirror_lag"].is_null() => {
            Err(format!("the mirror waits for {}", status["waiting"]))
        }
        None => Ok(()),
    }
}

/// Returns the number of topics whose config was tested with a write.
fn check_metadata(cluster: &Cluster, history: &History) -> Result<usize, Vec<Anomaly>> {
    let not_recovered = |why| vec![Anomaly::NotRecovered(why)];
    let views = inspect::views(cluster).map_err(not_recovered)?;
    require_none(
        [checks::metadata_writes(history, &views), checks::brokers_agree(&views), checks::full_replication(&views)]
            .concat(),
    )?;
    let probes = inspect::probes(cluster, &views, history).map_err(not_recovered)?;
    require_none(checks::configs_in_force(&probes))?;
    Ok(probes.len())
}

fn compare_replicas(cluster: &Cluster) -> Vec<Anomaly> {
    let partitions = DATA_TOPICS.iter().flat_map(|topic| (0..PARTITIONS).map(move |index| format!("{topic}-{index}")));
    let compare = |partition: String| {
        let logs: Result<Vec<_>, _> = cluster.brokers.iter().map(|it| inspect::replica_log(it, &partition)).collect();
        match logs {
            Ok(logs) => checks::equal_replicas(&partition, &logs),
            Err(error) => Some(Anomaly::NotRecovered(format!("a replica of {partition} cannot be read: {error}"))),
        }
    };
    partitions.filter_map(compare).collect()
}
