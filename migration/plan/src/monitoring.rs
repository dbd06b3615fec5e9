//! What a route changes for the operator's monitoring. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use kedge_config::{
    address, host_and_port,
    jvm_monitoring::{self, Loss},
};
use kedge_metadata_state::BrokerId;
use serde::Serialize;

use crate::{cluster::Cluster, files::controller_file_name, layout::Layout, routes::Route, steps::Target};

const ADMIN_LISTEN: &str = "kedge.admin.listen";
/// The default admin port, 9404, is also a common port of jmx_exporter. A node does not start if its configured port is in use.
const FIRST_ADMIN_PORT: u16 = 9405;
const ANY_IPV4: &str = "0.0.0.0";
const ANY_IPV6: &str = "::";
const PLACES_SHOWN: usize = 5;

const AGENTS: &str = "Brokers do not report their Java agents. Kedge serves the ports of jmx_exporter and Jolokia if it gets the \
    same JVM options, and runs no other agent. `kedge migrate run` and `kedge server --check-config` name the agents on each host.";
const CONTROLLER_METRICS: &str = "In KRaft mode, only the voters have the controller metrics. Alerts for offline partitions are \
    silent unless you scrape every voter.";
const ADMIN_PORT: &str = "By default, Kedge serves `/metrics` only on the loopback address, because its admin port has no TLS and no \
    authentication (docs/http.md). A voter with the jmx_exporter agent in its `KAFKA_OPTS` can be scraped on that agent's port instead.";
const APACHE_KAFKA: &str =
    "Apache Kafka has no `/metrics` endpoint, so each voter that runs it needs an agent or remote JMX.";

#[derive(Clone, Debug, Serialize)]
pub struct Monitoring {
    pub warnings: Vec<Warning>,
    pub notes: Vec<&'static str>,
    /// Empty until the voters have been chosen.
    pub scrape_targets: Vec<ScrapeTarget>,
}

/// Something that stops working when a broker becomes Kedge.
#[derive(Clone, Debug, Serialize)]
pub struct Warning {
    pub message: String,
    pub places: Vec<String>,
}

/// Where a voter has its metrics.
#[derive(Clone, Debug, Serialize)]
pub struct ScrapeTarget {
    pub node_id: BrokerId,
    pub host: String,
    /// None if the node has an agent or never runs Kedge, so that only the operator knows the port.
    pub url: Option<String>,
    /// What the operator must do before another host can scrape it.
    pub requirement: Option<String>,
}

fn has_kedge_voters(route: Route, target: Target) -> bool {
    route != Route::Apache && (route != Route::Offline || target != Target::Apache4)
}

impl Monitoring {
    pub fn new(cluster: &Cluster, route: Route, target: Target) -> Monitoring {
        let has_apache_brokers = cluster.brokers.values().any(|broker| broker.apache_release.is_some());
        let brokers_become_kedge =
            has_apache_brokers && route != Route::ApacheBrokers && has_kedge_voters(route, target);
        let notes = [
            brokers_become_kedge.then_some(AGENTS),
            Some(CONTROLLER_METRICS),
            has_kedge_voters(route, target).then_some(ADMIN_PORT),
            (target != Target::Kedge).then_some(APACHE_KAFKA),
        ];
        Monitoring {
            warnings: if brokers_become_kedge { warnings(cluster) } else { Vec::new() },
            notes: notes.into_iter().flatten().collect(),
            scrape_targets: Vec::new(),
        }
    }
}

fn warnings(cluster: &Cluster) -> Vec<Warning> {
    let mut places: BTreeMap<Loss, Vec<String>> = BTreeMap::new();
    for (id, broker) in cluster.brokers.iter().filter(|(_, broker)| broker.apache_release.is_some()) {
        let reporters = jvm_monitoring::in_settings(|key| broker.settings.get(key));
        for loss in reporters.into_iter().chain(broker.jmx_port.map(Loss::RemoteJmx)) {
            places.entry(loss).or_default().push(format!("broker {id}"));
        }
    }
    for (place, losses) in &cluster.local_monitoring {
        for loss in losses {
            places.entry(loss.clone()).or_default().push((*place).to_owned());
        }
    }
    places.into_iter().map(|(loss, places)| Warning { message: loss.to_string(), places }).collect()
}

/// The plan's files do not open the admin port, because it shows topic names to anyone who can reach it.
pub fn scrape_targets(layout: &Layout<'_>) -> Vec<ScrapeTarget> {
    let mut taken = ports_in_use(layout);
    let target = |&node_id: &BrokerId| {
        let host = layout.host(node_id);
        let url = |port| Some(format!("http://{}/metrics", address(&host, port)));
        let is_broker = layout.cluster.brokers.contains_key(&node_id);
        if !has_kedge_voters(layout.route, layout.target) {
            let requirement = (!is_broker).then(|| "add an agent with a free port to its `KAFKA_OPTS`".to_owned());
            return ScrapeTarget { node_id, url: None, requirement, host };
        }
        if let Some((_, port)) = admin_address(layout, node_id).filter(|(ip, _)| ip == ANY_IPV4 || ip == ANY_IPV6) {
            return ScrapeTarget { node_id, url: url(port), requirement: None, host };
        }
        if is_broker && layout.cluster.local_monitoring.values().any(|it| it.contains(&Loss::PartOfJmxExporter)) {
            // Kedge serves that agent's port.
            return ScrapeTarget { node_id, url: None, requirement: None, host };
        }
        let port = (FIRST_ADMIN_PORT..).find(|port| taken.insert((host.clone(), *port))).expect("a port is free");
        let listen = address(if host.contains(':') { ANY_IPV6 } else { ANY_IPV4 }, port);
        let file = match layout.route {
            _ if is_broker => format!("`{}`", layout.broker_file(node_id)),
            Route::Offline => "its converted properties file".to_owned(),
            _ => format!("`{}`", controller_file_name(node_id)),
        };
        let requirement = Some(format!("add `{ADMIN_LISTEN}={listen}` to {file}"));
        ScrapeTarget { node_id, url: url(port), requirement, host }
    };
    layout.voters.keys().map(target).collect()
}

/// Only a broker that already runs Kedge reports it.
fn admin_address(layout: &Layout<'_>, node_id: BrokerId) -> Option<(String, u16)> {
    host_and_port(layout.cluster.brokers.get(&node_id)?.settings.get(ADMIN_LISTEN)?)
}

fn ports_in_use(layout: &Layout<'_>) -> BTreeSet<(String, u16)> {
    let mut taken: BTreeSet<(String, u16)> = layout.voters.values().filter_map(|it| host_and_port(it)).collect();
    for (&id, broker) in &layout.cluster.brokers {
        let admin_port = admin_address(layout, id).map(|(_, port)| port);
        let ports = broker.endpoints.iter().map(|it| it.port).chain(broker.jmx_port).chain(admin_port);
        taken.extend(ports.map(|port| (layout.host(id), port)));
    }
    taken
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (shown, others) = self.places.split_at(self.places.len().min(PLACES_SHOWN));
        let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
        write!(f, "{}{more}: {}", shown.join(", "), self.message)
    }
}

impl fmt::Display for ScrapeTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.url {
            Some(url) => write!(f, "voter {}: {url}", self.node_id)?,
            None => write!(f, "voter {}: its agent or JMX port on {}", self.node_id, self.host)?,
        }
        self.requirement.iter().try_for_each(|requirement| write!(f, " (first {requirement})"))
    }
}
