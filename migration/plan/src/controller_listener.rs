//! The name and the security of the controller listener in a plan. Pure.

use super::{
    cluster::{Broker, Cluster},
    routes::Route,
};

pub const LISTENER_NAMES: &str = "controller.listener.names";
pub const CONTROLLER_MECHANISM: &str = "sasl.mechanism.controller.protocol";
pub const PROTOCOL_MAP: &str = "listener.security.protocol.map";
pub const PLAINTEXT: &str = "PLAINTEXT";
const INTER_BROKER_MECHANISM: &str = "sasl.mechanism.inter.broker.protocol";
/// A voter on a broker has this name without any setting.
const DEFAULT_NAME: &str = "CONTROLLER";

/// Where the credentials for the controller listener come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Credentials {
    /// Those of the inter-broker listener.
    InterBroker,
    /// A PLAIN user that the plan creates. Voters cannot use the brokers' SCRAM, whose credentials are in the metadata log.
    Generated,
    /// Every broker's file already configures the listener.
    Configured,
}

#[derive(Clone, Debug)]
pub struct ControllerListener {
    pub name: String,
    pub protocol: String,
    /// None if the protocol has no SASL.
    pub mechanism: Option<String>,
    pub credentials: Credentials,
}

impl ControllerListener {
    pub fn new(cluster: &Cluster, route: Route) -> ControllerListener {
        let first = cluster.brokers.values().next().expect("a cluster has a broker");
        let is_configured = cluster.brokers.values().all(|broker| broker.settings.get(LISTENER_NAMES).is_some());
        if let Some(listener) = configured(first).filter(|_| is_configured && !route.has_separate_controllers()) {
            return listener;
        }
        // A broker without this endpoint is refused when the layout is made.
        let protocol = first.inter_broker_endpoint().map_or(PLAINTEXT, |endpoint| &endpoint.security_protocol);
        let (mechanism, credentials) = match mechanism(first, protocol, INTER_BROKER_MECHANISM) {
            Some(name) if name.starts_with("SCRAM") => (Some("PLAIN".to_owned()), Credentials::Generated),
            other => (other, Credentials::InterBroker),
        };
        ControllerListener { name: free_name(cluster), protocol: protocol.to_owned(), mechanism, credentials }
    }

    pub fn is_secured(&self) -> bool {
        self.protocol != PLAINTEXT
    }

    /// Whether a broker needs lines that its file lacks.
    pub fn needs_additions(&self, broker: &Broker, route: Route) -> bool {
        match route {
            Route::ApacheBrokers if broker.apache_release.is_some() => true,
            // A running Kedge broker is sent the voters, but no credentials.
            Route::ApacheBrokers | Route::Kedge => self.is_secured(),
            Route::Combined | Route::Offline => match self.credentials {
                Credentials::InterBroker => self.name != DEFAULT_NAME,
                Credentials::Generated => true,
                Credentials::Configured => false,
            },
        }
    }

    /// Whether a broker must restart before a live migration can start.
    pub fn restarts_first(&self, broker: &Broker, route: Route) -> bool {
        broker.apache_release.is_some() || self.needs_additions(broker, route)
    }
}

fn mechanism(broker: &Broker, protocol: &str, key: &str) -> Option<String> {
    protocol.starts_with("SASL").then(|| broker.settings.get(key).unwrap_or("GSSAPI").to_ascii_uppercase())
}

fn configured(broker: &Broker) -> Option<ControllerListener> {
    let name = broker.settings.get(LISTENER_NAMES)?.split(',').next()?.trim().to_ascii_uppercase();
    let mut protocols = broker.settings.get(PROTOCOL_MAP)?.split(',').filter_map(|entry| entry.split_once(':'));
    let (_, protocol) = protocols.find(|(listener, _)| listener.trim().eq_ignore_ascii_case(&name))?;
    let protocol = protocol.trim().to_ascii_uppercase();
    let mechanism = mechanism(broker, &protocol, CONTROLLER_MECHANISM);
    let is_scram = mechanism.as_ref().is_some_and(|it| it.starts_with("SCRAM"));
    (!is_scram).then_some(ControllerListener { name, protocol, mechanism, credentials: Credentials::Configured })
}

/// Kafka's own example of a control plane listener has the default name.
fn free_name(cluster: &Cluster) -> String {
    let has_listener = |broker: &Broker, name: &str| {
        let listeners = broker.settings.get("listeners").unwrap_or_default().split(',');
        let bound = listeners.filter_map(|listener| Some(listener.trim().split_once("://")?.0));
        let advertised = broker.endpoints.iter().map(|endpoint| endpoint.listener_name.as_str());
        bound.chain(advertised).any(|taken| taken.eq_ignore_ascii_case(name))
    };
    let numbered = (2..usize::MAX).map(|number| format!("QUORUM{number}"));
    let mut names = [DEFAULT_NAME, "QUORUM"].map(str::to_owned).into_iter().chain(numbered);
    names.find(|name| !cluster.brokers.values().any(|broker| has_listener(broker, name))).expect("a name is free")
}
