//! Binds a node's listeners, and serves requests on them. A role binds early, so that a port in use fails the startup at once.
//!
//! A broker listens only when it can serve, as Apache Kafka does. Until then, clients are refused and try another broker, and a readiness
//! probe of the port fails.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use kedge_api::{descriptors::Descriptors, memory::MemoryBudgets, settings};
use kedge_config::{KafkaConfig, ListenerConfig};
use kedge_net::{
    connection::{ClusterLane, FrameBudget},
    connector::memory::MemoryNetwork,
    dispatch::ApiTable,
    listener::{self, BoundSocket, Incoming, ListenerShared, RunningListener},
    response_budget::ResponseBudget,
};

use super::{Common, threads::cores};
use crate::startup_error::StartupError;

/// How long requests in progress may take when a listener stops.
pub(crate) const LISTENER_GRACE: Duration = Duration::from_secs(2);

/// The memory that the listeners of a role share.
#[derive(Clone)]
pub(crate) struct ListenerBudgets {
    requests: FrameBudget,
    responses: Arc<ResponseBudget>,
}

impl ListenerBudgets {
    pub(crate) fn new(budgets: MemoryBudgets) -> ListenerBudgets {
        ListenerBudgets {
            requests: FrameBudget::of_bytes(budgets.request_bytes),
            responses: ResponseBudget::new(budgets.response_bytes, cores()),
        }
    }
}

/// A listener's address before it takes connections.
pub(crate) enum Bound {
    Socket(BoundSocket),
    Memory(MemoryNetwork, SocketAddr),
}

impl Bound {
    pub(crate) fn local_address(&self) -> io::Result<SocketAddr> {
        match self {
            Bound::Socket(socket) => socket.local_address(),
            Bound::Memory(_, address) => Ok(*address),
        }
    }

    pub(crate) fn listen(self, listener: &ListenerConfig) -> Result<Incoming, StartupError> {
        let incoming = match self {
            Bound::Socket(socket) => socket.listen().map(Incoming::from),
            Bound::Memory(network, address) => network.listen(address).map(Incoming::from),
        };
        incoming.map_err(|source| bind_error(listener, source))
    }
}

fn bind_address(listener: &ListenerConfig) -> String {
    match listener.host.is_empty() {
        true => format!("0.0.0.0:{}", listener.port),
        false => listener.address(),
    }
}

fn bind_error(listener: &ListenerConfig, source: io::Error) -> StartupError {
    StartupError::Bind { listener: listener.name.clone(), address: bind_address(listener), source }
}

pub(crate) async fn bind(
    listener: &ListenerConfig,
    config: &KafkaConfig,
    common: &Common,
) -> Result<Bound, StartupError> {
    if let Some((network, own)) = &common.environment.network {
        return Ok(Bound::Memory(network.clone(), (*own, listener.port).into()));
    }
    let socket = listener::bind(&bind_address(listener), settings::socket_options(config)).await;
    socket.map(Bound::Socket).map_err(|source| bind_error(listener, source))
}

/// Binds all listeners of the broker role.
pub(crate) async fn bind_broker_listeners<'a>(
    config: &'a KafkaConfig,
    common: &Common,
) -> Result<Vec<(&'a ListenerConfig, Bound)>, StartupError> {
    let mut sockets = Vec::new();
    for listener in settings::broker_listeners(config) {
        sockets.push((listener, bind(listener, config, common).await?));
    }
    Ok(sockets)
}

/// Listens, and serves the connections on the clients' runtime.
pub(crate) fn serve_clients(
    socket: Bound,
    listener: &ListenerConfig,
    apis: ApiTable,
    config: &KafkaConfig,
    common: &Common,
) -> Result<RunningListener, StartupError> {
    let _entered = common.client_threads.enter();
    serve(socket.listen(listener)?, listener, apis, config, common)
}

/// Serves the connections on the caller's runtime.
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
    let budgets = if is_controller { &common.controller_budgets } else { &common.broker_budgets };
    let shared = ListenerShared {
        node_id: Some(config.node_id),
        census: if is_controller { common.controller_census.clone() } else { common.broker_census.clone() },
        is_protected: has_clients_elsewhere && listener.name == config.inter_broker_listener_name,
        listener_name: listener.name.as_str().into(),
        tls: secured.tls,
        sasl: secured.sasl,
        apis,
        limits,
        budget: budgets.requests.clone(),
        cluster_lane: (!is_controller).then(|| ClusterLane {
            threads: common.main_threads.clone(),
            budget: common.controller_budgets.requests.clone(),
        }),
        responses: budgets.responses.clone(),
        requests: common.requests.clone(),
        clock: common.clock.clone(),
        authorizer: if is_controller { &common.controller_authorizer } else { &common.broker_authorizer }.decider(),
        // Client quotas do not apply to controllers. A request there is either internal, or was throttled by the forwarding broker.
        quotas: if is_controller { settings::quotas(config) } else { common.quotas.clone() },
    };
    listener::start(socket, shared).map_err(|source| bind_error(listener, source))
}
