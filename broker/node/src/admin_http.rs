//! The admin port: `/metrics`, `/healthz`, `/readyz`, `/ui`, `/v1/status`, `/v1/migration` and Strimzi's `/v1/broker-state` and `/v1/ready`.
//! It is read-only, and speaks HTTP/1.1.

use std::{fmt, io, sync::Arc};

use async_trait::async_trait;
use bytes::Bytes;
use hyper::{Method, StatusCode, header};
use kedge_config::AdminListen;
use kedge_monitoring::{
    PROMETHEUS_CONTENT_TYPE, Registry,
    http::{self, Endpoint, Protection, Request, Response, RunningPort, Service, blocking, text, typed},
};
use kedge_report::dashboard::CONTENT_SECURITY_POLICY;
use tokio::sync::{Notify, watch};
use tracing::{info, warn};

/// What is served.
#[derive(Clone, Copy, Debug)]
pub enum Page {
    Metrics,
    Health,
    /// What may take a node's place before the next one is stopped.
    Serving,
    /// Strimzi's agent has it too, as the next.
    Ready,
    BrokerState,
    /// Only on a controller.
    Migration,
    Dashboard,
    /// The health of the cluster.
    Status,
}

/// Every path.
pub const ROUTES: [(&str, Page); 8] = [
    ("/metrics", Page::Metrics),
    ("/healthz", Page::Health),
    ("/readyz", Page::Serving),
    ("/v1/ready", Page::Ready),
    ("/v1/broker-state", Page::BrokerState),
    ("/v1/migration", Page::Migration),
    ("/v1/status", Page::Status),
    ("/ui", Page::Dashboard),
];

/// How a node is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Health {
    /// Kafka's number of the broker's state; 127 (UNKNOWN) on a node without the broker role.
    pub broker_state: u8,
    /// It does all that it was started for.
    pub is_ready: bool,
    /// Why it is not ready, or what it does, in a few words.
    pub reason: String,
}

/// What the admin port shows.
pub struct Admin {
    /// Where it is served.
    pub listen: AdminListen,
    /// `/metrics`.
    pub registry: Arc<Registry>,
    /// Asked at each probe.
    pub health: Box<dyn Fn() -> Health + Send + Sync>,
    /// `/readyz`: stricter, for whoever stops nodes one after the other.
    pub serving: Box<dyn Fn() -> Health + Send + Sync>,
    /// `/v1/migration`: the state of the migration as JSON; none unless the node is a controller now.
    pub migration: Box<dyn Fn() -> Option<String> + Send + Sync>,
    /// `/ui` and `/v1/status`.
    pub dashboard: LivePage,
}

/// The health of the cluster, in both forms.
#[derive(Clone, Debug)]
pub struct Views {
    /// `/ui`.
    pub html: Bytes,
    /// `/v1/status`.
    pub json: Bytes,
}

/// A page that another task renders on demand.
#[derive(Debug)]
pub struct LivePage {
    /// None while the latest version is too old.
    pub content: watch::Receiver<Option<Views>>,
    /// Asks for a new one.
    pub wanted: Arc<Notify>,
}

impl LivePage {
    /// The latest version if it is recent, or else the next. None if the task has ended.
    pub(crate) async fn current(&self) -> Option<Views> {
        let mut content = self.content.clone();
        loop {
            if let Some(views) = content.borrow_and_update().clone() {
                return Some(views);
            }
            self.wanted.notify_one();
            content.changed().await.ok()?;
        }
    }
}

impl fmt::Debug for Admin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Admin").field("registry", &self.registry).finish_non_exhaustive()
    }
}

/// Opens the admin port and the ports of the agents.
///
/// # Errors
/// The admin port cannot be opened. It is only a warning if its default address is in use, because several nodes may share a host.
pub fn start(admin: Option<Admin>, agents: Vec<Endpoint>) -> io::Result<Vec<RunningPort>> {
    let is_explicit = admin.as_ref().is_some_and(|admin| admin.listen.explicit);
    let admin = admin.map(|admin| Endpoint {
        name: "admin",
        address: admin.listen.address,
        protection: Protection::default(),
        service: Arc::new(admin),
    });
    // The endpoints of the admin port, until an agent's port has taken them.
    let mut on_admin_port = Vec::from_iter(admin);
    let mut ports = Vec::new();
    for agent in agents {
        let Endpoint { name, address, .. } = agent;
        let admin = on_admin_port.pop_if(|admin| admin.address.port() == address.port());
        match http::start([agent.clone()].into_iter().chain(admin.clone()).collect()) {
            Ok(port) => {
                info!("listening on {address} in place of the {name} agent, {}", agent.protection);
                ports.push(port);
            }
            Err(error) => {
                warn!("the port of the {name} agent is not served: {address} cannot be opened: {error}");
                // The agent's TLS and password still have to protect its paths.
                if let Some(admin) = admin {
                    on_admin_port = vec![Endpoint { address: admin.address, ..agent }, admin];
                }
            }
        }
    }
    let Some(address) = on_admin_port.last().map(|admin| admin.address) else { return Ok(ports) };
    match http::start(on_admin_port) {
        Err(error) if !is_explicit && error.kind() == io::ErrorKind::AddrInUse => warn!(
            "admin port {address} is in use, so this node does not serve /metrics; set kedge.admin.listen to a free \
             address"
        ),
        started => ports.push(started?),
    }
    Ok(ports)
}

#[async_trait]
impl Service for Admin {
    fn has_path(&self, _path: &str) -> bool {
        true
    }

    async fn answer(self: Arc<Self>, request: Request) -> Response {
        answer(self, request.method(), request.uri().path()).await
    }
}

async fn answer(admin: Arc<Admin>, method: &Method, path: &str) -> Response {
    if !matches!(*method, Method::GET | Method::HEAD) {
        return text(StatusCode::METHOD_NOT_ALLOWED, "only GET\n".to_owned());
    }
    let status = |health: &Health, ready| if health.is_ready { ready } else { StatusCode::SERVICE_UNAVAILABLE };
    let probe = move |health: Health| text(status(&health, StatusCode::OK), format!("{}\n", health.reason));
    let not_found = || text(StatusCode::NOT_FOUND, "not found\n".to_owned());
    let path = path.trim_end_matches('/');
    let page = ROUTES.iter().find(|(route, _)| *route == path).map(|(_, page)| *page);
    match page {
        Some(Page::Metrics) => {
            blocking(move || typed(StatusCode::OK, PROMETHEUS_CONTENT_TYPE, admin.registry.page().to_text())).await
        }
        Some(Page::Health) => probe((admin.health)()),
        Some(Page::Serving) => blocking(move || probe((admin.serving)())).await,
        // As Strimzi's agent.
        Some(Page::Ready) => text(status(&(admin.health)(), StatusCode::NO_CONTENT), String::new()),
        Some(Page::BrokerState) => {
            let body = format!("{{\"brokerState\":{}}}", (admin.health)().broker_state);
            typed(StatusCode::OK, "application/json", body)
        }
        Some(Page::Migration) => {
            (admin.migration)().map_or_else(not_found, |status| typed(StatusCode::OK, "application/json", status))
        }
        Some(Page::Dashboard) => admin.dashboard.current().await.map_or_else(not_found, |it| dashboard(it.html)),
        Some(Page::Status) => admin
            .dashboard
            .current()
            .await
            .map_or_else(not_found, |it| typed(StatusCode::OK, "application/json", it.json)),
        None => not_found(),
    }
}

fn dashboard(page: Bytes) -> Response {
    let response = hyper::Response::builder()
        .header(header::CONTENT_TYPE, "text/html; charset=utf-8")
        .header(header::CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY.as_str())
        .header(header::CACHE_CONTROL, "no-store")
        // Open browser tabs must not keep the connections that probes need.
        .header(header::CONNECTION, "close");
    response.body(page.into()).expect("the headers are constants")
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::{TcpListener, TcpStream},
    };

    use super::*;
    use crate::metrics::families;

    fn admin(broker_state: u8) -> Admin {
        let mut registry = Registry::default();
        registry.add_gauges(|page| page.put(&families::THREADS, &[], 1.0));
        let is_ready = broker_state == 3;
        let health = move || Health { broker_state, is_ready, reason: format!("state {broker_state}") };
        let serving = move || Health { is_ready: false, ..health() };
        Admin {
            listen: AdminListen { address: "127.0.0.1:0".parse().unwrap(), explicit: true },
            registry: Arc::new(registry),
            health: Box::new(health),
            serving: Box::new(serving),
            migration: Box::new(move || is_ready.then(|| "{}".to_owned())),
            dashboard: LivePage { content: watch::channel(None).1, wanted: Arc::default() },
        }
    }

    async fn get(admin: Admin, request: &str) -> String {
        let ports = start(Some(admin), Vec::new()).unwrap();
        let mut socket = TcpStream::connect(ports[0].addresses[0]).await.unwrap();
        socket.write_all(request.as_bytes()).await.unwrap();
        let mut response = Vec::new();
        // A refused request may end in a reset; what was read up to then counts.
        let _ = socket.read_to_end(&mut response).await;
        String::from_utf8(response).unwrap()
    }

    async fn status_and_body(admin: Admin, method: &str, path: &str) -> (String, String) {
        let request = format!("{method} {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
        let response = get(admin, &request).await;
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        (head.lines().next().unwrap().to_owned(), body.to_owned())
    }

    #[tokio::test]
    async fn shows_metrics_and_health() {
        let mut seen = String::new();
        for (state, method, path) in [
            (3, "GET", "/metrics"),
            (3, "GET", "/healthz"),
            (2, "GET", "/healthz"),
            (3, "GET", "/readyz"),
            (3, "GET", "/v1/ready/"),
            (2, "GET", "/v1/ready"),
            (7, "GET", "/v1/broker-state"),
            (3, "GET", "/v1/migration"),
            (2, "GET", "/v1/migration"),
            (3, "GET", "/"),
            (3, "POST", "/metrics"),
        ] {
            let (status, body) = status_and_body(admin(state), method, path).await;
            seen.push_str(&format!("{state} {method} {path}: {status}\n{body}\n"));
        }
        insta::assert_snapshot!(seen);
    }

    #[tokio::test]
    async fn a_long_head_is_refused() {
        let request = format!("GET /metrics HTTP/1.1\r\nHost: x\r\nX: {}\r\n\r\n", "x".repeat(16 * 1024));
        let response = get(admin(3), &request).await;
        assert!(!response.starts_with("HTTP/1.1 200"), "{response}");
    }

    #[tokio::test]
    async fn a_taken_port_is_fatal_only_if_it_was_asked_for() {
        let taken = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = taken.local_addr().unwrap();
        let at_taken_port = |explicit| Some(Admin { listen: AdminListen { address, explicit }, ..admin(3) });
        assert!(start(at_taken_port(false), Vec::new()).unwrap().is_empty());
        assert!(start(at_taken_port(true), Vec::new()).is_err());
        let agent = Endpoint { name: "agent", address, protection: Protection::default(), service: Arc::new(admin(3)) };
        assert_eq!(start(Some(admin(3)), vec![agent.clone()]).unwrap().len(), 1);
        assert!(start(at_taken_port(true), vec![agent]).is_err());
    }
}
