//! Chooses the controller listener of a plan: the one that the brokers' settings imply, unless a route cannot use it. Pure.

use kedge_config::{
    SecurityProtocol,
    kraft::{ControllerListener, LISTENER_NAMES, PROTOCOL_MAP},
};

use super::{
    cluster::{Broker, Cluster},
    routes::Route,
};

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

pub fn choose(cluster: &Cluster, route: Route) -> (ControllerListener, Credentials) {
    let first = cluster.brokers.values().next().expect("a cluster has a broker");
    let is_configured = cluster.brokers.values().all(|broker| broker.settings.get(LISTENER_NAMES).is_some());
    if let Some(listener) = configured(first).filter(|_| is_configured && !route.has_separate_controllers()) {
        return (listener, Credentials::Configured);
    }
    let mut listener = ControllerListener { name: free_name(cluster), ..like_inter_broker_listener(first) };
    if listener.uses_scram() {
        listener.mechanism = Some("PLAIN".to_owned());
        return (listener, Credentials::Generated);
    }
    (listener, Credentials::InterBroker)
}

/// Whether settings must be added to a broker's properties file on this route.
pub fn needs_additions(listener: &ControllerListener, credentials: Credentials, broker: &Broker, route: Route) -> bool {
    match route {
        Route::Apache => true,
        Route::ApacheBrokers if broker.apache_release.is_some() => true,
        // A running Kedge broker is sent the voters, but no credentials.
        Route::ApacheBrokers | Route::Kedge => listener.is_secured(),
        Route::Combined | Route::Offline => match credentials {
            Credentials::InterBroker => listener.name != ControllerListener::DEFAULT_NAME,
            Credentials::Generated => true,
            Credentials::Configured => false,
        },
    }
}

fn like_inter_broker_listener(broker: &Broker) -> ControllerListener {
    // A broker without this endpoint is refused when the layout is made. Until then, the routes are only compared.
    let (name, protocol) =
        broker.inter_broker_endpoint().map_or(("", "PLAINTEXT"), |it| (&it.listener_name, &it.security_protocol));
    let setting = |_: &str, key: &str| broker.settings.get(key).map(str::to_owned);
    ControllerListener::derive(None, name, |_| SecurityProtocol::from_name(protocol), setting)
        .expect("an inter-broker endpoint has a known protocol")
}

fn configured(broker: &Broker) -> Option<ControllerListener> {
    let name = broker.settings.get(LISTENER_NAMES)?.split(',').next()?.trim().to_ascii_uppercase();
    let protocol_of = |name: &str| {
        let mut protocols = broker.settings.get(PROTOCOL_MAP)?.split(',').filter_map(|entry| entry.split_once(':'));
        let (_, protocol) = protocols.find(|(listener, _)| listener.trim().eq_ignore_ascii_case(name))?;
        SecurityProtocol::from_name(protocol.trim())
    };
    let setting = |_: &str, key: &str| broker.settings.get(key).map(str::to_owned);
    ControllerListener::derive(Some(&name), "", protocol_of, setting).ok().filter(|listener| !listener.uses_scram())
}

/// A listener name that no broker uses. The default may be taken: Kafka's own example uses it for the control plane listener.
fn free_name(cluster: &Cluster) -> String {
    let has_listener = |broker: &Broker, name: &str| {
        let listeners = broker.settings.get("listeners").unwrap_or_default().split(',');
        let bound = listeners.filter_map(|listener| Some(listener.trim().split_once("://")?.0));
        let advertised = broker.endpoints.iter().map(|endpoint| endpoint.listener_name.as_str());
        bound.chain(advertised).any(|taken| taken.eq_ignore_ascii_case(name))
    };
    let numbered = (2..usize::MAX).map(|number| format!("QUORUM{number}"));
    let mut names = [ControllerListener::DEFAULT_NAME, "QUORUM"].map(str::to_owned).into_iter().chain(numbered);
    names.find(|name| !cluster.brokers.values().any(|broker| has_listener(broker, name))).expect("a name is free")
}
