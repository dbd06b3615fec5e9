//! Compares the routes from ZooKeeper to KRaft for one cluster, and recommends one. Pure.

use std::{collections::BTreeMap, fmt};

use clap::ValueEnum;
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    apache_brokers::{OLDEST_RELEASE, control_plane_place},
    codes::{self, Code},
    node_api::ProblemView,
    readiness::Problem,
};
use kedge_report::{exit_code::Exit, format::thousands, view::counted};
use serde::{Deserialize, Serialize};

use super::{
    cluster::{Broker, Cluster},
    controller_listener,
    layout::Layout,
    monitoring::{self, Monitoring},
    steps::{self, StepName, Target},
    upgrade::{self, Upgrade},
};

/// Up to this many brokers, three more machines for the controllers are out of proportion.
const SMALL_CLUSTER: usize = 5;
const ONLY_FOR_APACHE_4: [Code; 3] =
    [codes::FILE_PLUGIN_CLASSES, codes::FILE_OAUTH_REQUIREMENTS, codes::FILE_REJECTED_VALUES];
/// Apache Kafka's controllers copy the ACLs only from `zookeeper.connect`.
const ACL_PLACE: &str = "authorizer.zookeeper.url";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Route {
    /// Keep the Apache Kafka brokers, with separate Kedge controllers.
    ApacheBrokers,
    /// Run Apache Kafka 3.9 on the brokers and on separate controllers, with your plugins.
    Apache,
    /// Replace the brokers with Kedge, and run the controllers on them.
    Combined,
    /// Replace the brokers with Kedge, with separate controllers.
    Kedge,
    /// Stop the cluster, and convert it for Apache Kafka 4.
    Offline,
}

impl Route {
    pub fn name(self) -> String {
        self.to_possible_value().expect("none is skipped").get_name().to_owned()
    }

    pub fn has_separate_controllers(self) -> bool {
        matches!(self, Route::ApacheBrokers | Route::Apache | Route::Kedge)
    }

    /// Whether the Apache Kafka brokers keep running Apache Kafka during a live migration.
    pub fn keeps_apache_brokers(self) -> bool {
        matches!(self, Route::ApacheBrokers | Route::Apache)
    }

    /// Many plugins do not support Apache Kafka 4.
    fn default_target(self) -> Target {
        if self == Route::Apache { Target::Apache3 } else { Target::Apache4 }
    }

    /// What the brokers need before they can migrate on this route.
    pub(crate) fn upgrade(self, cluster: &Cluster) -> Option<Upgrade> {
        match self {
            Route::ApacheBrokers => Upgrade::needed_by(cluster),
            Route::Apache => Upgrade::needed_by_apache_controllers(cluster),
            Route::Combined | Route::Kedge | Route::Offline => None,
        }
    }

    /// Whether a problem that preflight reports before the first step still matters on this route.
    fn is_affected_by(self, code: Code) -> bool {
        match code {
            codes::BROKER_NOT_ARMED | codes::BROKER_NOT_KEDGE => false,
            codes::TOPIC_WITHOUT_ID => self == Route::Apache,
            codes::APACHE_BROKER_UNFIT
            | codes::SETTINGS_UNCOMPARED
            | codes::ZOOKEEPER_TOO_OLD
            | codes::UPGRADE_TOPIC_CONFIGS => self.keeps_apache_brokers(),
            codes::BROKER_ID_INVALID => self != Route::Offline,
            codes::UNSUPPORTED_SETTINGS => !matches!(self, Route::Apache | Route::Offline),
            codes::TIERED_STORAGE_ON_KEDGE => matches!(self, Route::Combined | Route::Kedge),
            codes::TIERED_TOPICS => !matches!(self, Route::Combined | Route::Kedge),
            _ => true,
        }
    }
}

/// A route, as it applies to this cluster.
#[derive(Clone, Debug, Serialize)]
pub struct Comparison {
    pub route: Route,
    pub summary: &'static str,
    /// The total number of broker restarts until the cluster runs in KRaft mode.
    pub restarts: usize,
    /// The further restarts that replace the remaining Kedge nodes with Apache Kafka 4.
    pub handover_broker_restarts: usize,
    pub handover_controller_restarts: usize,
    pub new_machines: usize,
    pub downtime: Downtime,
    pub way_back: &'static str,
    /// After this step, the brokers' present version of Apache Kafka cannot run again. None if no step has that effect.
    pub old_version_lost_at: Option<StepName>,
    /// Why this route is not possible now, whereas another one may be.
    pub obstacles: Vec<String>,
}

/// What is unavailable on a route. It is shown, and serialized, as one text.
#[derive(Clone, Debug, Serialize)]
#[serde(into = "String")]
pub struct Downtime {
    /// Which partitions, and when.
    partitions: Option<String>,
    /// When the quorum has no majority.
    controller: Option<&'static str>,
}

impl fmt::Display for Downtime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let causes: Vec<&str> = self.partitions.as_deref().into_iter().chain(self.controller).collect();
        f.write_str(&if causes.is_empty() { "none".to_owned() } else { causes.join("; ") })
    }
}

impl From<Downtime> for String {
    fn from(downtime: Downtime) -> String {
        downtime.to_string()
    }
}

impl Comparison {
    fn set_layout(&mut self, layout: &Layout<'_>) {
        let count = layout.separate_controllers().len();
        self.new_machines = count;
        self.handover_controller_restarts = if self.route.has_separate_controllers() { count } else { 0 };
        self.downtime.controller = steps::controller_downtime(layout);
    }

    /// The restarts of the handover in words. None if the route ends on Apache Kafka 4 without one.
    pub fn handover_restarts(&self) -> Option<String> {
        let counts = [(self.handover_broker_restarts, "broker"), (self.handover_controller_restarts, "controller")];
        let needed = counts.into_iter().filter(|(count, _)| *count > 0);
        let parts: Vec<String> = needed.map(|(count, role)| counted(count, &format!("{role} restarts"))).collect();
        (!parts.is_empty()).then(|| parts.join(" and "))
    }
}

/// The result, as `--json` prints it.
#[derive(Clone, Debug, Serialize)]
pub struct Plan {
    #[serde(skip)]
    pub exit_code: Exit,
    #[serde(skip)]
    pub target: Target,
    /// The number of voters, once the files are written.
    #[serde(skip)]
    pub voters: Option<usize>,
    pub cluster_id: String,
    pub zookeeper: String,
    /// Each broker's program, or `down`.
    pub brokers: BTreeMap<BrokerId, String>,
    pub topics: usize,
    pub partitions: usize,
    pub recommended: Route,
    pub reason: String,
    /// The route that `problems` and the written files are for.
    pub route: Route,
    pub routes: Vec<Comparison>,
    pub problems: Vec<ProblemView>,
    pub monitoring: Monitoring,
    pub written: Vec<String>,
    /// What the operator must add to the written files.
    pub to_do: Vec<String>,
}

impl Plan {
    pub fn new(cluster: &Cluster, chosen: Option<Route>) -> Plan {
        Plan::for_target(cluster, chosen, None)
    }

    /// Without a `wanted` target, each route has its default.
    pub fn for_target(cluster: &Cluster, chosen: Option<Route>, wanted: Option<Target>) -> Plan {
        let target_of = |route: Route| wanted.unwrap_or(route.default_target());
        let routes: Vec<Comparison> =
            Route::value_variants().iter().map(|route| compare(cluster, *route, target_of(*route))).collect();
        let is_possible = |route: Route| routes.iter().any(|it| it.route == route && it.obstacles.is_empty());
        let (recommended, reason) = recommend(cluster, is_possible);
        let route = chosen.unwrap_or(recommended);
        let target = target_of(route);
        let mut problems: Vec<ProblemView> =
            problems_of(cluster, route).iter().map(|it| problem_view(it, route)).collect();
        problems.retain(|problem| target != Target::Apache3 || !problem.is_any_of(&ONLY_FOR_APACHE_4));
        problems.extend(dynamic_security(cluster));
        let monitoring = Monitoring::new(cluster, route, target);
        let exit_code = match Exit::of(&problems) {
            _ if !is_possible(route) => Exit::Blocked,
            Exit::Success if !monitoring.warnings.is_empty() => Exit::WarningsOnly,
            exit_code => exit_code,
        };
        let program =
            |release: Option<_>| release.map_or_else(|| "Kedge".to_owned(), |it| format!("Apache Kafka {it}"));
        let running = cluster.brokers.iter().map(|(id, broker)| (*id, program(broker.apache_release)));
        Plan {
            exit_code,
            target,
            voters: None,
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
            monitoring,
            written: Vec::new(),
            to_do: Vec::new(),
        }
    }

    /// Adds what depends on the choice of voters.
    pub fn set_layout(&mut self, layout: &Layout<'_>) {
        for comparison in self.routes.iter_mut().filter(|it| it.route == layout.route) {
            comparison.set_layout(layout);
        }
        self.voters = Some(layout.voters.len());
        self.monitoring.scrape_targets = monitoring::scrape_targets(layout);
    }

    pub fn is_blocked(&self) -> bool {
        self.exit_code == Exit::Blocked
    }

    pub fn comparison(&self) -> &Comparison {
        self.routes.iter().find(|it| it.route == self.route).expect("all routes are compared")
    }
}

/// The problems that matter on a route.
fn problems_of(cluster: &Cluster, route: Route) -> Vec<Problem> {
    let mut problems = cluster.problems.clone();
    problems.retain(|problem| route.is_affected_by(problem.code));
    let upgrade = route.upgrade(cluster);
    // With the new protocol version, the controller also assigns the missing topic IDs.
    let is_solved = |code| [codes::APACHE_BROKER_UNFIT, codes::TOPIC_WITHOUT_ID].contains(&code);
    problems.retain(|problem| upgrade.is_none() || !is_solved(problem.code));
    if upgrade == Some(Upgrade::ProgramAndProtocol) {
        problems.extend(upgrade::zookeeper_problems(&cluster.zookeeper_versions));
        problems.sort_by_key(|problem| problem.code);
    } else {
        problems.retain(|problem| problem.code != codes::UPGRADE_TOPIC_CONFIGS);
    }
    if route != Route::ApacheBrokers {
        // Only Apache Kafka brokers need the controller to use this listener. Kedge brokers run and migrate with the key.
        let harmless: Vec<String> =
            cluster.brokers.iter().filter_map(|(id, broker)| control_plane_place(*id, &broker.settings)).collect();
        for problem in problems.iter_mut().filter(|problem| problem.code == codes::UNSUPPORTED_SETTINGS) {
            problem.places.retain(|place| !harmless.contains(place));
            problem.count = problem.places.len();
        }
    }
    problems.retain(|problem| problem.count > 0);
    problems
}

/// Reports dynamic TLS and SASL settings. It is only a warning, because each broker's file is on its own host and cannot be compared.
fn dynamic_security(cluster: &Cluster) -> Option<ProblemView> {
    let places = cluster.brokers.iter().filter_map(|(id, broker)| {
        let is_security = |key: &&str| key.starts_with("ssl.") || key.contains(".ssl.") || key.contains("sasl.");
        let keys: Vec<&str> = broker.settings.dynamic.iter().map(String::as_str).filter(is_security).collect();
        (!keys.is_empty()).then(|| format!("broker {id} ({})", keys.join(", ")))
    });
    let problem = Problem::new(codes::OFFLINE_DYNAMIC_SECURITY, places);
    (problem.count > 0).then(|| ProblemView {
        title: "dynamic TLS or SASL settings that may differ from the properties file".to_owned(),
        fix: "Put the current values of these keys into the broker's original properties file before you begin. \
              In KRaft mode, Apache Kafka opens its listeners with the values in that file. This command shows them, \
              except passwords: kedge configs --describe --entity-type brokers --entity-name ID"
            .to_owned(),
        is_blocking: false,
        ..ProblemView::from(&problem)
    })
}

fn problem_view(problem: &Problem, route: Route) -> ProblemView {
    let mut view = ProblemView::from(problem);
    // On these routes, the operator may stay on Kedge.
    if problem.code == codes::FILE_REJECTED_VALUES && matches!(route, Route::Combined | Route::Kedge) {
        view.is_blocking = false;
    }
    if problem.code == codes::SETTINGS_UNCOMPARED && route == Route::Apache {
        view.fix = "The controllers get the values in the file of --from. Check that the other brokers have the same."
            .to_owned();
    }
    // The usual fix for these two names `--without-broker`, but a runbook waits for all replicas after each restart.
    if [codes::DEAD_BROKER, codes::UNDER_REPLICATED].contains(&problem.code) {
        view.fix =
            "Wait until all replicas are in sync. If a broker is permanently down, reassign its replicas.".to_owned();
    }
    view
}

fn recommend(cluster: &Cluster, is_possible: impl Fn(Route) -> bool) -> (Route, &'static str) {
    let is_apache = cluster.brokers.values().all(|broker| broker.apache_release.is_some());
    let size = cluster.brokers.len() + cluster.down_brokers.len();
    if is_apache && size == 1 && is_possible(Route::Offline) {
        (Route::Offline, "A single broker is unavailable during any restart, and this route needs only one.")
    } else if is_possible(Route::ApacheBrokers) && Upgrade::needed_by(cluster).is_none() {
        (Route::ApacheBrokers, "It can be rolled back, and your records never leave Apache Kafka.")
    } else if size <= SMALL_CLUSTER && is_possible(Route::Combined) {
        (Route::Combined, "It can be rolled back, and a cluster of this size needs no separate controllers.")
    } else if is_possible(Route::Kedge) {
        (Route::Kedge, "It can be rolled back, and a cluster of this size should have separate controllers.")
    } else if is_possible(Route::ApacheBrokers) {
        (Route::ApacheBrokers, "Kedge cannot replace these brokers, and this route needs no downtime.")
    } else if is_possible(Route::Apache) {
        (Route::Apache, "Only Apache Kafka's controllers can run your plugins, and this route needs no downtime.")
    } else {
        (Route::Offline, "The live routes are not possible until their obstacles are removed.")
    }
}

fn old_version_lost_at(cluster: &Cluster, route: Route, target: Target) -> Option<StepName> {
    let oldest = cluster.brokers.values().filter_map(|broker| broker.apache_release).min()?;
    match route.upgrade(cluster) {
        _ if route == Route::Offline => Some(StepName::StartKraft),
        Some(Upgrade::ProgramAndProtocol) => Some(StepName::RaiseProtocol),
        _ if oldest < OLDEST_RELEASE => Some(StepName::Finalize),
        _ => (target == Target::Apache4).then_some(StepName::UpgradeFeatures),
    }
}

fn compare(cluster: &Cluster, route: Route, target: Target) -> Comparison {
    let apache = cluster.brokers.values().filter(|broker| broker.apache_release.is_some()).count();
    let (listener, credentials) = controller_listener::choose(cluster, route);
    let restarted = cluster
        .brokers
        .values()
        .filter(|broker| {
            broker.apache_release.is_some()
                || controller_listener::needs_additions(&listener, credentials, broker, route)
        })
        .count();
    let (summary, restarts, way_back) = match route {
        Route::ApacheBrokers => (
            match route.upgrade(cluster) {
                None => {
                    "Keep the Apache Kafka brokers. Kedge runs only the controllers. The second restart of each \
                     broker can go to Apache Kafka 4."
                }
                Some(Upgrade::Protocol) => {
                    "Keep the Apache Kafka brokers, and first raise their inter.broker.protocol.version. Kedge runs \
                     only the controllers."
                }
                Some(Upgrade::ProgramAndProtocol) => {
                    "Keep Apache Kafka on the brokers, and first upgrade it to 3.9. Kedge runs only the controllers."
                }
            },
            restarted + apache * (1 + route.upgrade(cluster).map_or(0, Upgrade::restarts)),
            "kedge migrate rollback. A broker in KRaft mode must restart again first. After you finalize, \
             kedge migrate undo comes first.",
        ),
        Route::Apache => (
            match route.upgrade(cluster) {
                None => "Apache Kafka 3.9 also runs the controllers, with your plugins. Kedge serves nothing.",
                Some(Upgrade::Protocol) => {
                    "First raise the brokers' inter.broker.protocol.version. Apache Kafka 3.9 also runs the \
                     controllers, with your plugins. Kedge serves nothing."
                }
                Some(Upgrade::ProgramAndProtocol) => {
                    "First upgrade the brokers to Apache Kafka 3.9, which also runs the controllers, with your \
                     plugins. Kedge serves nothing."
                }
            },
            apache * (2 + route.upgrade(cluster).map_or(0, Upgrade::restarts)),
            "kedge migrate run --back, with up to two restarts of each broker. After you finalize, there is none.",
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
            "Stop all brokers, convert the metadata, and start them in KRaft mode on the same log directories.",
            cluster.brokers.len(),
            "kedge migrate offline cancel, until the first node starts. After that, only a backup.",
        ),
    };
    let partitions = match (route, cluster.partitions_without_spare_replica) {
        (Route::Offline, _) => Some("the whole cluster, from the stop of the brokers to their start".to_owned()),
        (_, count) if count == 0 || restarts == 0 => None,
        (_, count) => Some(format!(
            "{} partitions with no more replicas than min.insync.replicas, while one of their brokers restarts",
            thousands(count)
        )),
    };
    let new_machines = if route.has_separate_controllers() { 3 } else { 0 };
    let handover_broker_restarts = match route {
        Route::ApacheBrokers => cluster.brokers.len() - apache,
        Route::Apache | Route::Combined | Route::Kedge => cluster.brokers.len(),
        Route::Offline => 0,
    };
    Comparison {
        route,
        summary,
        restarts,
        handover_broker_restarts,
        handover_controller_restarts: new_machines,
        new_machines,
        downtime: Downtime { partitions, controller: None },
        way_back,
        old_version_lost_at: old_version_lost_at(cluster, route, target),
        obstacles: wrong_target(route, target).map_or_else(|| obstacles(cluster, route), |it| vec![it.to_owned()]),
    }
}

fn wrong_target(route: Route, target: Target) -> Option<&'static str> {
    match (route, target) {
        (Route::Apache, Target::Kedge) => Some("no node runs Kedge on this route, so it cannot end there"),
        (Route::Apache, _) | (_, Target::Apache4 | Target::Kedge) => None,
        (_, Target::Apache3) => Some("only the route apache ends on Apache Kafka 3.9"),
    }
}

fn obstacles(cluster: &Cluster, route: Route) -> Vec<String> {
    let moves_acls =
        |broker: &Broker| broker.settings.hidden.contains(ACL_PLACE) || broker.settings.get(ACL_PLACE).is_some();
    if route == Route::Apache && cluster.brokers.values().any(moves_acls) {
        return vec![format!("the brokers set {ACL_PLACE}, and Apache Kafka's controllers would not copy those ACLs")];
    }
    if route.keeps_apache_brokers() {
        if cluster.brokers.values().all(|broker| broker.apache_release.is_none()) {
            return vec!["no broker runs Apache Kafka".to_owned()];
        }
        if let Some(obstacles) = route.upgrade(cluster).map(|_| upgrade::obstacles(cluster)).filter(|it| !it.is_empty())
        {
            return obstacles;
        }
        let has_kedge_broker = cluster.brokers.values().any(|broker| broker.apache_release.is_none());
        if has_kedge_broker && cluster.problems.iter().any(|problem| problem.code == codes::TIERED_STORAGE_ON_KEDGE) {
            return vec!["the cluster has tiered storage, so every broker must run Apache Kafka".to_owned()];
        }
    }
    // What blocks the offline route blocks all of them, and does not help to choose.
    let is_own = |problem: &Problem| problem.is_blocking() && !Route::Offline.is_affected_by(problem.code);
    let problems = problems_of(cluster, route).into_iter().filter(is_own).map(|problem| problem.to_string());
    let refusals = cluster.refusals.iter().filter(|refusal| match route {
        Route::ApacheBrokers => refusal.concerns_controllers,
        Route::Combined | Route::Kedge => true,
        Route::Apache | Route::Offline => false,
    });
    problems.chain(refusals.map(|refusal| refusal.text.clone())).collect()
}
