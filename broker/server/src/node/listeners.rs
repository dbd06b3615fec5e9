//! Binds a node's listeners, and serves requests on them. A role binds early, so that a port in use fails the startup at once.

use std::time::Duration;

use kedge_config::{KafkaConfig, ListenerConfig};
use kedge_net::{
    dispatch::ApiTable,
    listener::{self, Incoming, ListenerShared, RunningListener},
};

use super::Common;
use crate::{descriptors::Descriptors, settings, startup_error::StartupError};

/// How long requests in progress may take when a listener stops.
pub(crate) const LISTENER_GRACE: Duration = Duration::from_secs(2);

pub(crate) async fn bind(
    listener: &ListenerConfig,
    config: &KafkaConfig,
    common: &Common,
) -> Result<Incoming, StartupError> {
    let address = match listener.host.is_empty() {
        true => format!("0.0.0.0:{}", listener.port),
        false => listener.address(),
    };
    let bound = match &common.environment.network {
        Some((network, own)) => network.listen((*own, listener.port).into()).map(Incoming::from),
        None => listener::bind(&address, settings::socket_options(config)).await.map(Incoming::from),
    };
    bound.map_err(|source| StartupError::Bind { listener: listener.name.clone(), address, source })
}

pub(crate) fn serve(
    socket: Incoming,
    listener: &ListenerConfig,
    apis: ApiTable,
    config: &KafkaConfig,
    common: &Common,
) -> Result<RunningListener, StartupError> {
    let secured = common.security.listeners.get(&listener.name).cloned().expect("each listener is read at the start");
    let is_controller = config.controller_listener_names.contains(&listener.name);
    let has_clients_elsewhere = settings::broker_listeners(config).count() > 1;
    let mut limits = settings::connection_limits(config);
    limits.connections_max = limits.connections_max.min(Descriptors::of_process().connections);
    let shared = ListenerShared {
        node_id: Some(config.node_id),
        census: if is_controller { common.controller_census.clone() } else { common.broker_census.clone() },
        is_protected: has_clients_elsewhere && listener.name == config.inter_broker_listener_name,
        listener_name: listener.name.as_str().into(),
        tls: secured.tls,
        sasl: secured.sasl,
        apis,
        limits,
        budget: common.budget.clone(),
        requests: common.requests.clone(),
        clock: common.clock.clone(),
        authorizer: if is_controller { &common.controller_authorizer } else { &common.broker_authorizer }.decider(),
        // Client quotas do not apply to controllers. A request there is either internal, or was throttled by the forwarding broker.
        quotas: if is_controller { settings::quotas(config) } else { common.quotas.clone() },
    };
    listener::start(socket, shared).map_err(|source| StartupError::Bind {
        listener: listener.name.clone(),
        address: format!("{}:{}", listener.host, listener.port),
        source,
    })
}
