//! Runs `kedge status` beside the faults of a round. It has to name each node that is down, and each fault that a node's metrics show.
//!
//! A fault counts only if it is in force both before and after the command. A metric can be one fault before it and another afterwards,
//! so it is an anomaly only if two commands in a row miss it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use kedge_real_parts::Host;
use parking_lot::Mutex;
use serde_json::Value;

use super::{
    Checked, checks::Anomaly, nodes::Nodes, require_none, schedule::Action, server::Program, summary::Summary,
};
use crate::{
    ADMIN_KEY,
    background::Background,
    http_get,
    status::{StatusCommand, has_problem},
};

const PAUSE: Duration = Duration::from_millis(700);
/// Each node of a random run has a network namespace of its own.
const DEFAULT_ADMIN_ADDRESS: &str = "127.0.0.1:9404";
const DOWN: &str = "nodes that were down or paused, and that status named";
/// The kinds of problem that name a node which does not answer.
const ABSENT: [&str; 5] = ["broker-down", "controller-down", "no-quorum-leader", "node-unreachable", "not-checked"];

/// A fault that a broker's metrics show, and the kinds of problem of which one has to name that broker.
struct Symptom {
    counted_as: &'static str,
    is_shown: fn(&str) -> bool,
    kinds: &'static [&'static str],
}

const SYMPTOMS: [Symptom; 6] = [
    Symptom {
        counted_as: "offline log directories that status named",
        is_shown: |page| is_above_zero(page, "kafka_log_logmanager_offlinelogdirectorycount"),
        kinds: &["disk-offline", "disk-hung"],
    },
    Symptom {
        counted_as: "stalled disks that status named",
        is_shown: |page| is_above_zero(page, "kedge_log_directory_stalled"),
        kinds: &["disk-hung"],
    },
    Symptom { counted_as: "full disks that status named", is_shown: has_full_disk, kinds: &["disk-full", "disk-hung"] },
    Symptom {
        counted_as: "damaged replicas that status named",
        is_shown: |page| is_above_zero(page, "kedge_log_damaged_replicas"),
        kinds: &["damage"],
    },
    Symptom {
        counted_as: "offline replicas that status named",
        is_shown: |page| is_above_zero(page, "kafka_server_replicamanager_offlinereplicacount"),
        kinds: &["offline-replicas"],
    },
    Symptom {
        counted_as: "waiting partitions that status named",
        is_shown: |page| is_above_zero(page, "kedge_server_partitions_waiting_for_broker"),
        kinds: &["waiting-partitions"],
    },
];
/// A network partition shows as a broker that runs, but that the active controller does not count.
const CUT_OFF: &str = "running brokers without a session that status named";

/// The values of a metric, with any labels.
fn values<'a>(page: &'a str, name: &'a str) -> impl Iterator<Item = f64> {
    let series =
        page.lines().filter_map(move |line| line.strip_prefix(name).filter(|rest| rest.starts_with([' ', '{'])));
    series.filter_map(|rest| rest.rsplit_once(' ')?.1.parse().ok())
}

fn is_above_zero(page: &str, name: &str) -> bool {
    values(page, name).any(|value| value > 0.0)
}

fn has_full_disk(page: &str) -> bool {
    let (usable, reserves) =
        (values(page, "kedge_log_directory_usable_bytes"), values(page, "kedge_log_directory_reserve_bytes"));
    usable.zip(reserves).any(|(usable, reserve)| usable < reserve)
}

/// What the status has to show, and for which node.
type Expectation = (&'static str, Option<i32>);
/// The nodes that the schedule keeps down or paused, and since when.
type Absent = BTreeMap<i32, Instant>;

struct Observer {
    command: StatusCommand,
    broker_ids: Vec<i32>,
    /// The nodes that run this Kedge, with the addresses of their metrics.
    scraped: Vec<(i32, Host, String)>,
    absent: Arc<Mutex<Absent>>,
    missed: BTreeSet<Expectation>,
    checked: BTreeMap<&'static str, usize>,
    anomalies: Vec<Anomaly>,
}

/// See the module.
pub(super) struct HealthWatch {
    thread: Background<Observer>,
    absent: Arc<Mutex<Absent>>,
}

impl HealthWatch {
    pub(super) fn start(nodes: &Nodes<'_>) -> HealthWatch {
        let absent = Arc::new(Mutex::new(Absent::new()));
        let scraped = nodes.servers.iter().filter(|it| it.setup.program == Program::Kedge).map(|it| {
            let address = it.config().properties().get(ADMIN_KEY).unwrap_or(DEFAULT_ADMIN_ADDRESS);
            (it.id, it.config().host().clone(), address.to_owned())
        });
        let observer = Observer {
            command: nodes.commands.status().with(&format!("--bootstrap-controller {}", nodes.commands.controllers())),
            broker_ids: nodes.broker_ids(),
            scraped: scraped.collect(),
            absent: absent.clone(),
            missed: BTreeSet::new(),
            checked: BTreeMap::new(),
            anomalies: Vec::new(),
        };
        HealthWatch { thread: Background::repeat(PAUSE, observer, Observer::observe), absent }
    }

    /// Before an action is applied.
    pub(super) fn expect(&self, nodes: &Nodes<'_>, action: &Action) {
        match action {
            Action::Resume(node) | Action::Start(node) | Action::Restart(node) => {
                _ = self.absent.lock().remove(&nodes.roles[node])
            }
            Action::StartBrokers => self.absent.lock().clear(),
            _ => {}
        }
    }

    /// After it was applied.
    pub(super) fn note(&self, nodes: &Nodes<'_>, action: &Action) {
        let is_paused = |id| matches!(action, Action::Pause(node) if nodes.roles[node] == id);
        for server in nodes.servers.iter().filter(|it| it.is_down() || is_paused(it.id)) {
            self.absent.lock().entry(server.id).or_insert_with(Instant::now);
        }
    }

    pub(super) fn stop(self, summary: &mut Summary) -> Checked<()> {
        let observer = self.thread.stop();
        observer.checked.into_iter().for_each(|(what, count)| summary.count_checked(what, count));
        require_none(observer.anomalies)
    }
}

impl Observer {
    /// What the nodes' metrics show now.
    fn symptoms(&self) -> BTreeSet<Expectation> {
        let (mut found, mut live_counts) = (BTreeSet::new(), Vec::new());
        for (id, host, address) in &self.scraped {
            let scrape = || host.run(|| http_get(address, "/metrics")).ok()?.ok();
            let is_absent = self.absent.lock().contains_key(id);
            let Some(page) = (!is_absent).then(scrape).flatten() else { continue };
            found.extend(SYMPTOMS.iter().filter(|it| (it.is_shown)(&page)).map(|it| (it.counted_as, Some(*id))));
            if is_above_zero(&page, "kafka_controller_kafkacontroller_activecontrollercount") {
                live_counts.extend(values(&page, "kafka_controller_kafkacontroller_activebrokercount"));
            }
        }
        let running = self.broker_ids.iter().filter(|id| !self.absent.lock().contains_key(id)).count();
        // A quorum that is not in control yet counts no broker.
        if !live_counts.is_empty() && live_counts.iter().all(|count| (1.0..running as f64).contains(count)) {
            found.insert((CUT_OFF, None));
        }
        found
    }

    fn observe(&mut self) {
        let symptoms_before = self.symptoms();
        let absent_before = self.absent.lock().clone();
        let status = self.command.json();
        let absent = self.absent.lock().clone();
        let symptoms = &symptoms_before & &self.symptoms();
        let voters = status["quorum"]["voters"].as_array().cloned().unwrap_or_default();
        for id in absent.iter().filter(|(id, since)| absent_before.get(id) == Some(since)).map(|(id, _)| *id) {
            // Only the metadata tells of a broker, and only the quorum of a controller.
            let is_broker = self.broker_ids.contains(&id);
            let is_known = (is_broker && !status["partitions"].is_null()) || voters.contains(&id.into());
            if has_problem(&status, &ABSENT, &id.into()) {
                *self.checked.entry(DOWN).or_default() += 1;
            } else if is_known || (is_broker && status["health"] == "healthy") {
                self.anomalies.push(Anomaly::NotInStatus(format!("node {id}, which is down or paused: {status}")));
            }
        }
        let (named, missed): (BTreeSet<_>, BTreeSet<_>) =
            symptoms.into_iter().partition(|it| self.is_named(&status, *it));
        named.into_iter().for_each(|(what, _)| *self.checked.entry(what).or_default() += 1);
        let missed_twice = missed.intersection(&self.missed);
        self.anomalies.extend(
            missed_twice.map(|(what, id)| Anomaly::NotInStatus(format!("one of the {what}, {id:?}: {status}"))),
        );
        self.missed = missed;
    }

    fn is_named(&self, status: &Value, (what, id): Expectation) -> bool {
        let cut_off = ["broker-fenced", "zookeeper-unreachable", "metadata-fault", "metadata-lag", "broker-down"];
        let kinds = SYMPTOMS.iter().find(|it| it.counted_as == what).map_or(&cut_off[..], |it| it.kinds);
        let ids = id.map_or_else(|| self.broker_ids.clone(), |id| vec![id]);
        // A broker whose disk hangs may not answer the command.
        ids.into_iter().any(|id| has_problem(status, kinds, &id.into()) || has_problem(status, &ABSENT, &id.into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_metric_is_read_with_any_labels_and_not_by_a_prefix_of_its_name() {
        let page = "a_total 5\na{dir=\"x y\"} 0\na{dir=\"z\"} 2\nb 0\n";
        assert_eq!(Vec::from_iter(values(page, "a")), [0.0, 2.0]);
        assert!(is_above_zero(page, "a") && !is_above_zero(page, "b"));
    }
}
