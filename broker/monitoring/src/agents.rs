//! Reads the `-javaagent` options of jmx_exporter and Jolokia, and makes the endpoints that replace these agents.
//!
//! One rule covers their security: an endpoint is served with all the protection that its settings ask for, or not at all.

use std::{
    io,
    net::{SocketAddr, ToSocketAddrs},
    path::Path,
    sync::Arc,
};

use kedge_config::java_agents::{AgentKind, JVM_VARIABLES, JavaAgent};
use kedge_net::clock::{SharedClock, SystemClock};
use kedge_security::{sasl::jaas::jvm_property, tls::TlsError};

use crate::{
    Registry,
    exporter::{self, Exporter},
    http::{Endpoint, Protection, Service, Unavailable},
    jolokia::{self, Jolokia},
};

/// The largest settings file. The largest public rule files have about 20 KiB.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Why an agent's settings cannot be applied. No message contains a password.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AgentError {
    #[error("its arguments must have the form {0}")]
    Arguments(&'static str),
    #[error("the host {0} cannot be resolved")]
    Host(String),
    #[error("{file} cannot be read: {source}")]
    Unreadable { file: String, source: io::Error },
    #[error("{file}: {source}")]
    InFile { file: String, source: Box<AgentError> },
    #[error("{0}")]
    Syntax(String),
    #[error("{key}: {problem}")]
    Invalid { key: String, problem: String },
    #[error("{0} is not supported, and Kedge does not serve the port with less protection than is configured")]
    UnsupportedProtection(String),
    #[error("TLS cannot be set up: {}", .0.problem)]
    Tls(#[from] TlsError),
    #[error("another agent has the port {0}")]
    PortTaken(u16),
}

impl AgentError {
    pub(crate) fn invalid(key: impl Into<String>, problem: impl ToString) -> AgentError {
        AgentError::Invalid { key: key.into(), problem: problem.to_string() }
    }

    pub(crate) fn in_file(self, file: &str) -> AgentError {
        AgentError::InFile { file: file.to_owned(), source: Box::new(self) }
    }
}

/// The environment that Kafka's JVM would have.
#[derive(Clone, Copy)]
pub(crate) struct Jvm<'a>(pub(crate) &'a dyn Fn(&str) -> Option<String>);

impl Jvm<'_> {
    pub(crate) fn variable(self, name: &str) -> Option<String> {
        (self.0)(name)
    }

    pub(crate) fn property(self, name: &str) -> Option<String> {
        JVM_VARIABLES.into_iter().find_map(|variable| jvm_property(&self.variable(variable)?, name))
    }

    /// The address on which it would listen. For a JVM, `0.0.0.0` normally includes IPv6, and a name prefers IPv4.
    pub(crate) fn resolve(self, host: &str, port: u16) -> Result<SocketAddr, AgentError> {
        let is_ipv4_only = self.property("java.net.preferIPv4Stack").is_some_and(|it| it.eq_ignore_ascii_case("true"));
        let host = match host {
            "*" | "0.0.0.0" if is_ipv4_only => "0.0.0.0",
            "*" | "0.0.0.0" => "::",
            host => host.trim_matches(['[', ']']),
        };
        let addresses = (host, port).to_socket_addrs().into_iter().flatten();
        addresses.min_by_key(SocketAddr::is_ipv6).ok_or_else(|| AgentError::Host(host.to_owned()))
    }
}

/// The endpoints in place of a node's agents.
#[derive(Debug, Default)]
pub struct Agents {
    /// At most one for each port.
    pub endpoints: Vec<Endpoint>,
    /// What cannot be applied, for the operator.
    pub warnings: Vec<String>,
}

impl Agents {
    /// Reads the agents' options from the environment variables, and then their files. `admin_port` is the port of
    /// `kedge.admin.listen`.
    pub fn load(
        variable: impl Fn(&str) -> Option<String>,
        admin_port: Option<u16>,
        registry: &Arc<Registry>,
        clock: &SharedClock,
    ) -> Agents {
        let jvm = Jvm(&variable);
        let mut agents = Agents::default();
        for agent in JavaAgent::in_environment(&variable) {
            let (name, added) = match agent.kind() {
                AgentKind::JmxExporter => (exporter::NAME, agents.add_exporter(&agent, jvm, admin_port, registry)),
                AgentKind::Jolokia => (jolokia::NAME, agents.add_jolokia(&agent, jvm, registry, clock)),
                AgentKind::Other => continue,
            };
            if let Err(error) = added {
                agents.warnings.push(format!("the port of the {name} agent is not served: {error}. See docs/jmx.md"));
            }
        }
        agents
    }

    fn add_exporter(
        &mut self,
        agent: &JavaAgent,
        jvm: Jvm<'_>,
        admin_port: Option<u16>,
        registry: &Arc<Registry>,
    ) -> Result<(), AgentError> {
        let (address, file) = exporter::parse_arguments(&agent.arguments, jvm)?;
        let is_on_admin_port = admin_port == Some(address.port());
        let text = read_file(file);
        let may_require_protection = match &text {
            Ok(text) => exporter::may_require_protection(text),
            Err(_) => !matches!(std::fs::exists(file), Ok(false)),
        };
        let loaded = text.and_then(|text| {
            let source = exporter::Source { agent, file, text: &text };
            Exporter::load(source, jvm, is_on_admin_port, registry.clone(), &mut self.warnings)
                .map_err(|error| error.in_file(file))
        });
        match loaded {
            Ok((exporter, protection)) => self.add(exporter::NAME, address, protection, exporter),
            Err(error) => {
                // The admin port would otherwise serve the metrics there without the protection that the file may ask for.
                if is_on_admin_port && may_require_protection {
                    self.add(exporter::NAME, address, Protection::default(), Unavailable { path: "/metrics" })?;
                }
                Err(error)
            }
        }
    }

    fn add_jolokia(
        &mut self,
        agent: &JavaAgent,
        jvm: Jvm<'_>,
        registry: &Arc<Registry>,
        clock: &SharedClock,
    ) -> Result<(), AgentError> {
        let options = jolokia::Options::read(agent, jvm)?;
        let service = Jolokia::new(agent, &options, registry.clone(), clock.clone());
        self.add(jolokia::NAME, options.address(jvm)?, options.protection()?, service)
    }

    fn add(
        &mut self,
        name: &'static str,
        address: SocketAddr,
        protection: Protection,
        service: impl Service + 'static,
    ) -> Result<(), AgentError> {
        if self.endpoints.iter().any(|endpoint| endpoint.address.port() == address.port()) {
            return Err(AgentError::PortTaken(address.port()));
        }
        self.endpoints.push(Endpoint { name, address, protection, service: Arc::new(service) });
        Ok(())
    }
}

/// The warnings about the agents that a node would give in this process's environment.
pub fn check_environment() -> Vec<String> {
    let clock: SharedClock = Arc::new(SystemClock);
    Agents::load(|name| std::env::var(name).ok(), None, &Arc::default(), &clock).warnings
}

pub(crate) fn read_file(file: &str) -> Result<String, AgentError> {
    let read = std::fs::metadata(file).and_then(|metadata| match metadata.len() {
        _ if !metadata.is_file() => Err(io::Error::other("it is not a regular file")),
        0..=FILE_BYTES_MAX => kedge_config::read_text(Path::new(file)),
        _ => Err(io::Error::other("it is larger than 1 MiB")),
    });
    read.map_err(|source| AgentError::Unreadable { file: file.to_owned(), source })
}

/// Whether a JAR file has an entry whose name contains `name`. A JAR stores its names uncompressed, and lists them at its end.
pub(crate) fn jar_lists(jar: &Path, name: &str) -> bool {
    let contains_name = |bytes: Vec<u8>| bytes.windows(name.len()).rev().any(|window| window == name.as_bytes());
    jar.is_file() && std::fs::read(jar).is_ok_and(contains_name)
}

/// The major and minor version in the name of an agent's JAR file, or of the file that it links to.
pub(crate) fn version_of(agent: &JavaAgent) -> Option<(u32, u32)> {
    let path = std::fs::canonicalize(&agent.jar).unwrap_or_else(|_| agent.jar.clone().into());
    [path.file_name()?.to_str()?, agent.file_name()].into_iter().flat_map(|name| name.split(['-', '_'])).find_map(
        |part| {
            let mut numbers = part.split('.').map(|number| number.parse().ok());
            numbers.next()?.zip(numbers.next()?)
        },
    )
}

#[cfg(test)]
mod tests;
