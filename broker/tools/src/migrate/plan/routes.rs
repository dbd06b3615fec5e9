//! Compares the routes from ZooKeeper to KRaft for one cluster, and recommends one. Pure.

use std::collections::BTreeMap;

use clap::ValueEnum;
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    apache_brokers::OLDEST_RELEASE,
    codes::{self, Code},
    node_api::ProblemView,
    readiness::Problem,
};
use kedge_report::format::thousands;
use serde::Serialize;

use super::{cluster::Cluster, layout::restarts_first};

/// Up to this many brokers, three more machines for the controllers are out of proportion.
const SMALL_CLUSTER: usize = 5;
const WARNINGS_ONLY: u8 = 2;
const BLOCKED: u8 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Route {
    /// Keep the Apache Kafka brokers, with separate Kedge controllers.
    ApacheBrokers,
    /// Replace the brokers with Kedge, and run the controllers on them.
    Combined,
    /// Replace the brokers with Kedge, with separate controllers.
    Kedge,
    /// Stop the cluster, and convert it for Apache Kafka 4.
    Offline,
}

impl Route {
    pub(super) fn name(self) -> String {
        self.to_possible_value().expect("none is skipped").get_name().to_owned()
    }

    pub(super) fn has_separate_controllers(self) -> bool {
        matches!(self, Route::ApacheBrokers | Route::Kedge)
    }

    /// Whether a problem that preflight reports before the first step still matters on this route.
    fn is_affected_by(self, code: Code) -> bool {
        match code {
            codes::TOPIC_WITHOUT_ID | codes::BROKER_NOT_ARMED | codes::BROKER_NOT_KEDGE => false,
            codes::APACHE_BROKER_UNFIT | codes::SETTINGS_UNCOMPARED => self == Route::ApacheBrokers,
            codes::BROKER_ID_INVALID | codes::UNSUPPORTED_SETTINGS => self != Route::Offline,
            codes::TIERED_STORAGE_ON_KEDGE => matches!(self, Route::Combined | Route::Kedge),
            codes::TIERED_TOPICS => matches!(self, Route::ApacheBrokers | Route::Offline),
            _ => true,
        }
    }
}

/// A route, as it applies to this cluster.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Comparison {
    pub route: Route,
    pub summary: &'static str,
    /// Of all brokers together.
    pub restarts: usize,
    pub new_machines: usize,
    pub downtime: String,
    pub way_back: &'static str,
    /// Why this route is not possible now, whereas another one may be.
    pub obstacles: Vec<String>,
}

/// The result, as `--json` prints it.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Plan {
    schema_version: u32,
    pub exit_code: u8,
    pub cluster_id: String,
    pub zookeeper: String,
    /// Each broker's program, or `down`.
    pub brokers: BTreeMap<BrokerId, String>,
    pub topics: usize,
    pub partitions: usize,
    pub recommended: Route,
    pub reason: String,
    /// The one that the problems and the files are for.
    pub route: Route,
    pub routes: Vec<Comparison>,
    pub problems: Vec<ProblemView>,
    pub written: Vec<String>,
    /// What the operator must add to the written files.
    pub to_do: Vec<String>,
}

impl Plan {
    pub(super) fn new(cluster: &Cluster, chosen: Option<Route>) -> Plan {
        let routes: Vec<Comparison> = Route::value_variants().iter().map(|route| compare(cluster, *route)).collect();
        let is_possible = |route: Route| routes.iter().any(|it| it.route == route && it.obstacles.is_empty());
        let (recommended, reason) = recommend(cluster, is_possible);
        let route = chosen.unwrap_or(recommended);
        let problems = cluster.problems.iter().filter(|problem| route.is_affected_by(problem.code));
        let problems: Vec<ProblemView> = problems.map(problem_view).collect();
        let exit_code = match problems.iter().any(|problem| problem.is_blocking) || !is_possible(route) {
            true => BLOCKED,
            false if problems.is_empty() => 0,
            false => WARNINGS_ONLY,
        };
        let program =
            |release: Option<_>| release.map_or_else(|| "Kedge".to_owned(), |it| format!("Apache Kafka {it}"));
        let running = cluster.brokers.iter().map(|(id, broker)| (*id, program(broker.apache_release)));
        Plan {
            schema_version: 1,
            exit_code,
            cluster_id: cluster.id.clone(),
            zookeeper: cluster.zookeeper.clone(),
            brokers: running.chain(cluster.down_brokers.iter().map(|id| (*id, "down".to_owned()))).collect(),
            topics: cluster.topics,
            partitions: cluster.partitions,
            recommended,
            reason: reason.to_owned(),
            route,
            routes,
            problems,
            written: Vec::new(),
            to_do: Vec::new(),
        }
    }

    pub(super) fn is_blocked(&self) -> bool {
        self.exit_code == BLOCKED
    }

    pub(super) fn comparison(&self) -> &Comparison {
        self.routes.iter().find(|it| it.route == self.route).expect("all routes are compared")
    }
}

/// The usual fix for these two names `--without-broker`, but a runbook waits for all replicas after each restart.
fn problem_view(problem: &Problem) -> ProblemView {
    let mut view = ProblemView::from(problem);
    if [codes::DEAD_BROKER, codes::UNDER_REPLICATED].contains(&problem.code) {
        view.fix =
            "Wait until all replicas are in sync. If a broker is permanently down, reassign its replicas.".to_owned();
    }
    view
}

fn recommend(cluster: &Cluster, is_possible: impl Fn(Route) -> bool) -> (Route, &'static str) {
    let is_apache = cluster.brokers.values().all(|broker| broker.apache_release.is_some());
    let size = cluster.brokers.len() + cluster.down_brokers.len();
    if is_apache && size == 1 {
        (Route::Offline, "A single broker is unavailable during any restart, and this route needs only one.")
    } else if is_possible(Route::ApacheBrokers) {
        (Route::ApacheBrokers, "It can be rolled back, and your records never leave Apache Kafka.")
    } else if size <= SMALL_CLUSTER && is_possible(Route::Combined) {
        (Route::Combined, "It can be rolled back, and a cluster of this size needs no separate controllers.")
    } else if is_possible(Route::Kedge) {
        (Route::Kedge, "It can be rolled back, and a cluster of this size should have separate controllers.")
    } else {
        (Route::Offline, "The live routes are not possible until their obstacles are removed.")
    }
}

fn compare(cluster: &Cluster, route: Route) -> Comparison {
    let apache = cluster.brokers.values().filter(|broker| broker.apache_release.is_some()).count();
    let restarted = cluster.brokers.values().filter(|broker| restarts_first(broker, route)).count();
    let (summary, restarts, way_back) = match route {
        Route::ApacheBrokers => (
            "Keep the Apache Kafka brokers. Kedge runs only the controllers. The second restart of each broker can go \
             to Apache Kafka 4.",
            restarted + apache,
            "kedge migrate rollback, until you finalize. A broker that has restarted twice must restart again first.",
        ),
        Route::Combined | Route::Kedge => (
            match route {
                Route::Combined => "Replace the brokers with Kedge, and make up to three of them the controllers.",
                _ => "Replace the brokers with Kedge, and add separate controllers.",
            },
            restarted,
            "kedge migrate rollback, without a restart. After you finalize, kedge migrate undo comes first.",
        ),
        Route::Offline => (
            "Stop all brokers, convert the metadata, and start Apache Kafka 4 on the same log directories.",
            cluster.brokers.len(),
            "kedge migrate offline cancel, until the first node starts. After that, only a backup.",
        ),
    };
    let downtime = match (route, cluster.partitions_without_spare_replica) {
        (Route::Offline, _) => "the whole cluster, from the stop of the brokers to their start".to_owned(),
        (_, count) if count == 0 || restarts == 0 => "none".to_owned(),
        (_, count) => format!(
            "{} partitions with no more replicas than min.insync.replicas, while one of their brokers restarts",
            thousands(count)
        ),
    };
    let new_machines = if route.has_separate_controllers() { 3 } else { 0 };
    Comparison { route, summary, restarts, new_machines, downtime, way_back, obstacles: obstacles(cluster, route) }
}

fn obstacles(cluster: &Cluster, route: Route) -> Vec<String> {
    if route == Route::ApacheBrokers {
        match cluster.brokers.values().filter_map(|broker| broker.apache_release).min() {
            None => return vec!["no broker runs Apache Kafka".to_owned()],
            Some(oldest) if oldest < OLDEST_RELEASE => {
                return vec![format!("a broker runs Apache Kafka {oldest}; upgrade to 3.7, 3.8 or 3.9 first")];
            }
            Some(_) => {}
        }
        let has_kedge_broker = cluster.brokers.values().any(|broker| broker.apache_release.is_none());
        if has_kedge_broker && cluster.problems.iter().any(|problem| problem.code == codes::TIERED_STORAGE_ON_KEDGE) {
            return vec!["the cluster has tiered storage, so every broker must run Apache Kafka".to_owned()];
        }
    }
    // What blocks the offline route blocks all of them, and does not help to choose.
    let is_own = |code: Code| route.is_affected_by(code) && !Route::Offline.is_affected_by(code);
    let own = cluster.problems.iter().filter(|problem| problem.is_blocking() && is_own(problem.code));
    own.map(|problem| format!("{} {}", problem.code, codes::row(problem.code).title)).collect()
}
