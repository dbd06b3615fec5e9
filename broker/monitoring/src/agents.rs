//! Reads the `-javaagent` options of jmx_exporter and Jolokia, and makes the endpoints that replace these agents.
//!
//! One rule covers their security: an endpoint is served with all the protection that its settings ask for, or not at all.

use std::{net::SocketAddr, sync::Arc};

use kedge_config::java_agents::{AgentKind, JavaAgent};
use kedge_net::clock::{SharedClock, SystemClock};

use crate::{
    Registry,
    error::AgentError,
    exporter::{self, Exporter},
    http::{Endpoint, Protection, Service, Unavailable},
    jolokia::{self, Jolokia},
    jvm::{Jvm, read_file},
};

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
                } else if is_on_admin_port {
                    let warning = "/metrics is served only on the address of kedge.admin.listen, with Kedge's own \
                                   names and without TLS or a password, because jmx_exporter's file cannot be applied";
                    self.warnings.push(warning.to_owned());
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

#[cfg(test)]
mod tests;
