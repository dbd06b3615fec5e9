//! Replaces jmx_exporter's Java agent: serves the node's MBeans under the names that the agent's rules give them.
//!
//! [`yaml`] reads the agent's file, from which [`protection`] takes the TLS and the password, and [`rules`] the rules.
//! [`scrape`] applies the rules to a page, and [`output`] prints the result.

mod output;
mod protection;
mod rules;
mod scrape;
mod template;
#[cfg(test)]
mod tests;
mod yaml;

use std::{io::Write as _, net::SocketAddr, path::Path, sync::Arc};

use async_trait::async_trait;
use flate2::{Compression, write::GzEncoder};
use hyper::{
    StatusCode,
    header::{ACCEPT_ENCODING, CONTENT_ENCODING, HeaderValue},
};
use kedge_config::{class_path::jar_lists, java_agents::JavaAgent};
use parking_lot::Mutex;
use tokio::time::Instant;
use tracing::{info, warn};

use self::{output::Naming, rules::Rules, scrape::Scraper, yaml::Document};
use crate::{
    Registry,
    error::AgentError,
    http::{Protection, Request, Response, Service, blocking, query_values, text, typed},
    jvm::{Jvm, read_file, version_of},
    prometheus::{self, write_header, write_sample},
};

pub(crate) const NAME: &str = "jmx_exporter";
const HEALTH_PATH: &str = "/-/healthy";
/// The top-level keys that would change the agent's output, and that Kedge does not apply.
const IGNORED_KEYS: [&str; 2] = ["metricCustomizers", "openTelemetry"];

/// The address and the file in `[HOST:]PORT:FILE`.
pub(crate) fn parse_arguments<'a>(arguments: &'a str, jvm: Jvm<'_>) -> Result<(SocketAddr, &'a str), AgentError> {
    fn port_and_file(text: &str) -> Option<(u16, &str)> {
        let (port, file) = text.split_once(':')?;
        Some((port.parse().ok()?, file))
    }
    let with_host = || {
        let (host, rest) = arguments.split_once(if arguments.starts_with('[') { "]:" } else { ":" })?;
        Some((host, port_and_file(rest)?))
    };
    let parsed = with_host().or_else(|| Some(("0.0.0.0", port_and_file(arguments)?)));
    let (host, (port, file)) = parsed.ok_or(AgentError::Arguments("[HOST:]PORT:FILE"))?;
    Ok((jvm.resolve(host, port)?, file))
}

/// Whether a file may ask for TLS or a password. It need not be valid YAML.
pub(crate) fn may_require_protection(text: &str) -> bool {
    text.lines().any(|line| line.split('#').next().is_some_and(|code| code.to_lowercase().contains("httpserver")))
}

/// Fails if a line looks like the key `httpServer`, in a file that lacks this key.
fn refuse_mistyped_http_server(text: &str) -> Result<(), AgentError> {
    let is_the_key =
        |line: &str| line.split(':').next().is_some_and(|key| key.trim().eq_ignore_ascii_case("httpServer"));
    let Some(index) = text.lines().position(is_the_key) else { return Ok(()) };
    let problem = "the key must be written exactly as httpServer, without indentation";
    Err(AgentError::invalid(format!("line {}", index + 1), problem))
}

/// An agent and its file.
#[derive(Clone, Copy)]
pub(crate) struct Source<'a> {
    pub(crate) agent: &'a JavaAgent,
    pub(crate) file: &'a str,
    pub(crate) text: &'a str,
}

/// See the module.
pub(crate) struct Exporter {
    registry: Arc<Registry>,
    file: String,
    /// The file as it was at startup.
    first_document: Document,
    naming: Naming,
    /// The admin port's `/metrics` is then this page too, so it also has Kedge's own names for Kafka's metrics.
    is_on_admin_port: bool,
    metrics_path: Option<String>,
    /// One scrape runs at a time.
    state: Mutex<State>,
}

struct State {
    scraper: Scraper,
    /// What the file contained when it was last read. None if it could not be read.
    text: Option<String>,
    reloads: u32,
    failed_reloads: u32,
}

impl Exporter {
    pub(crate) fn load(
        source: Source<'_>,
        jvm: Jvm<'_>,
        is_on_admin_port: bool,
        registry: Arc<Registry>,
        warnings: &mut Vec<String>,
    ) -> Result<(Exporter, Protection), AgentError> {
        let Source { agent, file, text } = source;
        let document = Document::parse(text)?;
        let root = document.root();
        let server = root.get("httpServer");
        if !server.exists() {
            refuse_mistyped_http_server(text)?;
        }
        let protection = protection::read(&server, jvm)?;
        let rules = Rules::read(&root)?;
        warnings.extend(rules.unknown_groups().map(|error| format!("{file}: {error}; the other rules are applied")));
        let scraper = Scraper::new(rules);
        for key in IGNORED_KEYS.into_iter().filter(|key| root.get(key).exists()) {
            warnings.push(format!("{file}: {key} is not supported and has no effect; the rules are applied"));
        }
        let naming = naming_of(agent).unwrap_or_else(|| {
            warnings.push(format!(
                "the version of {} is not known, so metrics are named as by jmx_exporter 1.x. For the names of an \
                 older version, put it into the file name in -javaagent, as in jmx_prometheus_javaagent-0.20.0.jar",
                agent.jar
            ));
            Naming::Version1
        });
        let exporter = Exporter {
            registry,
            file: file.to_owned(),
            metrics_path: server.get("metrics").get("path").text()?,
            first_document: document,
            naming,
            is_on_admin_port,
            state: Mutex::new(State { scraper, text: Some(text.to_owned()), reloads: 0, failed_reloads: 0 }),
        };
        Ok((exporter, protection))
    }

    /// Like the agent, this applies changed rules, keeps the former ones if the new ones are invalid, and ignores `httpServer`.
    fn reload(&self, state: &mut State) {
        let text = read_file(&self.file);
        if text.as_ref().ok() == state.text.as_ref() {
            return;
        }
        state.text = text.as_ref().ok().cloned();
        let rules = text.and_then(|text| {
            let document = Document::parse(&text)?;
            if document.root().get("httpServer") != self.first_document.root().get("httpServer") {
                warn!("{}: the change of httpServer takes effect at the next start", self.file);
            }
            Rules::read(&document.root())
        });
        match rules {
            Ok(rules) => {
                info!("applied the changed rules in {}", self.file);
                state.scraper = Scraper::new(rules);
                state.reloads += 1;
            }
            Err(error) => {
                warn!("keeping the former rules of {}: {error}", self.file);
                state.failed_reloads += 1;
            }
        }
    }

    fn respond(&self, request: &Request) -> Response {
        if request.uri().path() == HEALTH_PATH {
            return text(StatusCode::OK, "Exporter is healthy.\n");
        }
        let body = self.scrape(&query_values(request, "name[]"));
        let encodings = request.headers().get(ACCEPT_ENCODING).and_then(|header| header.to_str().ok());
        if !encodings.unwrap_or_default().split(',').any(|encoding| encoding.trim() == "gzip") {
            return typed(StatusCode::OK, prometheus::CONTENT_TYPE, body);
        }
        let mut response = typed(StatusCode::OK, prometheus::CONTENT_TYPE, gzip(&body));
        response.headers_mut().insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        response
    }

    /// The metrics with these names, or all if there are none.
    fn scrape(&self, names: &[String]) -> String {
        let mut state = self.state.lock();
        self.reload(&mut state);
        let began = Instant::now();
        let is_wanted = |name: &str| names.is_empty() || names.iter().any(|wanted| wanted == name);
        let page = self.registry.page();
        let scraped = state.scraper.scrape(&page);
        let mut text = String::new();
        let written = output::write(&scraped.samples, self.naming, is_wanted, &mut text);
        let is_missing = |name: &str| is_wanted(name) && !written.contains(name);
        let is_added = |name: &str| is_missing(name) && (self.is_on_admin_port || !name.starts_with("kafka_"));
        prometheus::write_page(&page, is_added, &mut text);
        let own: [(&str, &str, f64); 4] = [
            ("jmx_config_reload_failure_total", "Changes of the rules that failed.", state.failed_reloads.into()),
            ("jmx_config_reload_success_total", "Changes of the rules that were applied.", state.reloads.into()),
            ("jmx_scrape_duration_seconds", "How long this scrape took.", began.elapsed().as_secs_f64()),
            ("jmx_scrape_error", "1 if a rule could not be applied to an MBean.", scraped.has_errors.into()),
        ];
        for (name, help, value) in own.into_iter().filter(|(name, ..)| is_missing(name)) {
            write_header(name, help, if name.ends_with("_total") { "counter" } else { "gauge" }, &mut text);
            write_sample(name, "", value, &mut text);
        }
        text
    }
}

/// Takes the version from the name of the JAR file, or else from the classes that it lists.
fn naming_of(agent: &JavaAgent) -> Option<Naming> {
    if let Some((major, _)) = version_of(agent) {
        return Some(if major == 0 { Naming::Version0 } else { Naming::Version1 });
    }
    let packages = [("io/prometheus/metrics/", Naming::Version1), ("io/prometheus/client/", Naming::Version0)];
    packages.into_iter().find_map(|(package, naming)| jar_lists(Path::new(&agent.jar), package).ok()?.then_some(naming))
}

#[async_trait]
impl Service for Exporter {
    fn has_path(&self, path: &str) -> bool {
        // Before version 1, the agent serves its metrics under every path.
        (self.naming == Naming::Version0 && !self.is_on_admin_port)
            || ["", "/metrics", HEALTH_PATH].contains(&path)
            || self.metrics_path.as_ref().is_some_and(|own| own.trim_end_matches('/') == path)
    }

    async fn answer(self: Arc<Self>, request: Request) -> Response {
        blocking(move || self.respond(&request)).await
    }
}

fn gzip(text: &str) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(text.as_bytes()).and_then(|()| encoder.finish()).expect("a Vec takes every write")
}
