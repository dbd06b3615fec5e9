//! Applies the checks: after each task, and at the end of a run.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, ErrorKind},
    time::{Duration, Instant},
};

use super::{
    Checked, Run,
    checks::{self, Anomaly, BrokerView},
    clients::TRANSACTIONAL_TOPIC,
    history::{History, Outcome},
    inspect,
    nodes::Nodes,
    not_recovered,
    operator::Operator,
    poll, require_none,
    schedule::State,
    server::{Program, Server},
    status,
};
use crate::{
    SOON,
    recovery::{PARTITIONS, TOPIC},
};

/// The time allowed from a task's last fault until everything works again and its command is complete.
const RECOVERY_LIMIT: Duration = Duration::from_secs(60);
/// Metadata writes pause this long into the recovery at the latest, because each topic deletion blocks the migration again (KM406).
const COMMAND_UNDER_WRITES: Duration = Duration::from_secs(10);
/// The topics with a replica on every broker and records that matter. Each has [`PARTITIONS`] partitions.
pub(super) const DATA_TOPICS: [&str; 4] = [TOPIC, TRANSACTIONAL_TOPIC, COMPACTED_TOPICS[0], COMPACTED_TOPICS[1]];
pub(super) const COMPACTED_TOPICS: [&str; 2] = ["__consumer_offsets", "__transaction_state"];

impl Run<'_> {
    /// Waits until the task's command is complete, every kind of client has succeeded in the new state, and every broker has the right
    /// metadata in force.
    pub(super) fn wait_for_recovery(&mut self) -> Checked<()> {
        let Run { nodes, clients, operator, state, .. } = self;
        let (operator, state) = (operator.as_ref(), *state);
        let healed = Instant::now();
        let deadline = healed + RECOVERY_LIMIT;
        let has_settled = |nodes: &Nodes| {
            operator.map_or(Ok(Ok(())), Operator::progress)?.map_err(not_recovered)?;
            status::is_in(&nodes.commands, state).map_err(not_recovered)
        };
        if state == State::Stopped {
            return poll_running(nodes, deadline, has_settled);
        }
        if poll_running(nodes, healed + COMMAND_UNDER_WRITES, has_settled).is_err() {
            clients.without_metadata_writes(deadline, |_| poll_running(nodes, deadline, has_settled))?;
        }
        let progress = clients.history().progress();
        poll_running(nodes, deadline, |_| require_none(checks::clients_progress(&progress, clients.history())))?;
        let n_topics = clients.without_metadata_writes(deadline, |history| {
            let n_topics = poll_running(nodes, deadline, |nodes| {
                has_settled(nodes).and_then(|()| check_metadata(nodes, history))
            })?;
            self.summary.recovery_times.push(healed.elapsed());
            let runs_last_release = nodes.servers.iter().any(|server| server.setup.program == Program::LastRelease);
            if state.of_migration().is_some() && !runs_last_release {
                poll_running(nodes, deadline, |it| status::follow_suggestion(&it.commands).map_err(not_recovered))?;
                self.summary.count_checked("next steps that status suggested", 1);
            }
            if state == State::Dual {
                compare_with_zookeeper(nodes)?;
                self.summary.count_checked("comparisons of ZooKeeper with the quorum", 1);
            }
            Ok(n_topics)
        })?;
        self.summary
            .count_checked("times a topic config was shown by every broker and enforced by the leader", n_topics);
        let active_id = poll(deadline, || nodes.active_controller(state)).map_err(not_recovered)?;
        self.active_controllers.insert((state.is_on_zookeeper(), active_id));
        self.say(&format!("  recovered in {:.1} s, under node {active_id}", healed.elapsed().as_secs_f64()));
        Ok(())
    }

    pub(super) fn first_view(&self) -> Checked<BrokerView> {
        // A topic that is being created or deleted can spoil a view.
        poll(Instant::now() + SOON, || inspect::view(&self.nodes.brokers()[0], false)).map_err(not_recovered)
    }

    pub(super) fn check_undisturbed(&mut self, before: &BrokerView) -> Checked<()> {
        self.summary.count_checked("rounds of clock steps without an election", 1);
        require_none(checks::undisturbed(before, &self.first_view()?, &DATA_TOPICS))
    }

    pub(super) fn check_scrub(&mut self) -> Checked<()> {
        self.nodes.commands.scrub()?;
        self.summary.count_checked("scrubs that left no damage", 1);
        Ok(())
    }

    pub(super) fn check_at_the_end(&mut self) {
        self.say("the clients stop, and read every partition and committed offset");
        self.check_history();
        let Run { nodes, summary, .. } = self;
        let replicas = poll(Instant::now() + SOON, || require_none(compare_replicas(nodes.brokers())));
        summary.anomalies.extend(replicas.err().into_iter().flatten());
        summary.count_checked("partitions whose replicas were compared", DATA_TOPICS.len() * PARTITIONS as usize);
        summary.anomalies.extend(check_node_logs(nodes, &DATA_TOPICS));
        let crashes = std::mem::take(&mut *nodes.commands.crashes.lock());
        for failure in nodes.supervise().err().into_iter().flatten().chain(crashes) {
            if !summary.anomalies.contains(&failure) {
                summary.anomalies.push(failure);
            }
        }
    }

    fn check_history(&mut self) {
        let Run { clients, summary, .. } = self;
        let producer_ids = clients.take_producer_ids();
        let finished = clients.finish();
        let history = clients.history();
        summary.anomalies.extend(history.failures.iter().cloned().map(Anomaly::ClientFailed));
        summary.anomalies.extend(checks::unique_ids("topic ID", &history.topic_ids));
        summary.anomalies.extend(checks::unique_ids("producer ID", &producer_ids));
        if producer_ids.is_empty() {
            summary.anomalies.push(Anomaly::ClientFailed("no broker has issued a producer ID".to_owned()));
        }
        summary.count_checked("topic IDs", history.topic_ids.len());
        summary.count_checked("producer IDs", producer_ids.len());
        summary.count_checked("metadata writes", history.metadata_writes.values().map(Vec::len).sum());
        if let Err(anomalies) = finished {
            // Without the final log every record would count as lost.
            return summary.anomalies.extend(anomalies);
        }
        let all = [checks::transactions, checks::committed_offsets, checks::records_in_log, checks::records_in_group];
        summary.anomalies.extend(all.iter().flat_map(|check| check(history)));
        let n_transactions = |outcome| history.transactions.values().filter(|it| it.outcome == outcome).count();
        summary.count_checked("acknowledged records", history.acknowledged.len());
        summary.count_checked("records that the group read", history.read_by_group.len());
        summary.count_checked("transactions that were committed", n_transactions(Outcome::Acknowledged));
        summary.count_checked("transactions that were aborted", n_transactions(Outcome::Refused));
        summary.count_checked("transactions with an unknown outcome", n_transactions(Outcome::Unknown));
        summary.count_checked("committed offsets", history.commits.len());
        // These groups are still reading.
        let has_read_all = || require_none(checks::records_in_default_groups(clients.history(), TOPIC));
        summary.anomalies.extend(poll(Instant::now() + SOON, has_read_all).err().into_iter().flatten());
    }
}

/// Applies [`checks::node_log`] to everything that the nodes have logged.
pub(super) fn check_node_logs(nodes: &Nodes, topics: &[&str]) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    for server in &nodes.servers {
        for path in [server.kedge_log(), server.apache_log()] {
            let log = match fs::read(path) {
                // The node has only run the other program.
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                log => log.unwrap(),
            };
            anomalies.extend(checks::node_log(server.config().name(), &String::from_utf8_lossy(&log), topics));
        }
    }
    anomalies
}

/// As [`poll`], but it fails at once if a node has exited.
pub(super) fn poll_running<T>(
    nodes: &mut Nodes,
    deadline: Instant,
    mut attempt: impl FnMut(&Nodes) -> Checked<T>,
) -> Checked<T> {
    poll(deadline, || match nodes.supervise() {
        Ok(()) => attempt(nodes).map(Ok),
        Err(exits) => Ok(Err(exits)),
    })?
}

/// A difference fails at once, because dual-write would repair it while the check polls.
fn compare_with_zookeeper(nodes: &Nodes) -> Checked<()> {
    const NOT_COMPARABLE: i32 = 2;
    let commands = &nodes.commands;
    let verify = commands.call(&format!("migrate verify {}", commands.to_quorum()));
    let attempt = || match commands.expect(&verify, &[0, NOT_COMPARABLE]) {
        Ok(output) if !output.status.success() => Err(not_recovered(format!("verify says: {}", output.stdout))),
        verdict => Ok(verdict.map(drop)),
    };
    poll(Instant::now() + SOON, attempt)?
}

/// Returns the number of topics whose config was tested with a write.
pub(super) fn check_metadata(nodes: &Nodes, history: &History) -> Checked<usize> {
    let views = inspect::views(nodes.brokers(), nodes.secrets.is_some()).map_err(not_recovered)?;
    require_none(
        [checks::metadata_writes(history, &views), checks::brokers_agree(&views), checks::full_replication(&views)]
            .concat(),
    )?;
    let probes = inspect::probes(nodes.brokers(), &views, history).map_err(not_recovered)?;
    require_none(checks::configs_in_force(&probes))?;
    Ok(probes.len())
}

fn compare_replicas(brokers: &[Server]) -> Vec<Anomaly> {
    let partitions = DATA_TOPICS.into_iter().flat_map(|topic| (0..PARTITIONS).map(move |index| (topic, index)));
    let compare = |(topic, index): (&str, i32)| {
        let partition = format!("{topic}-{index}");
        let logs: io::Result<BTreeMap<_, _>> =
            brokers.iter().map(|it| Ok((it.id, inspect::replica_log(it, &partition)?))).collect();
        match logs {
            Ok(logs) if COMPACTED_TOPICS.contains(&topic) => checks::equal_compacted_replicas(&partition, &logs),
            Ok(logs) => checks::equal_replicas(&partition, &Vec::from_iter(logs.into_values())),
            Err(error) => Some(Anomaly::NotRecovered(format!("a replica of {partition} cannot be read: {error}"))),
        }
    };
    partitions.filter_map(compare).collect()
}
