//! What a Java agent would find around it: its JVM's options, its JAR file and its settings files.

use std::{
    io,
    net::{SocketAddr, ToSocketAddrs},
    path::Path,
};

use kedge_config::java_agents::{JavaAgent, all_jvm_options};
use kedge_security::sasl::jaas::jvm_property;

use crate::error::AgentError;

/// The largest settings file. The largest public rule files have about 20 KiB.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The environment that Kafka's JVM would have.
#[derive(Clone, Copy)]
pub(crate) struct Jvm<'a>(pub(crate) &'a dyn Fn(&str) -> Option<String>);

impl Jvm<'_> {
    pub(crate) fn variable(self, name: &str) -> Option<String> {
        (self.0)(name)
    }

    pub(crate) fn property(self, name: &str) -> Option<String> {
        jvm_property(&all_jvm_options(self.0), name)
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

pub(crate) fn read_file(file: &str) -> Result<String, AgentError> {
    let read = std::fs::metadata(file).and_then(|metadata| match metadata.len() {
        _ if !metadata.is_file() => Err(io::Error::other("it is not a regular file")),
        0..=FILE_BYTES_MAX => kedge_config::read_text(Path::new(file)),
        _ => Err(io::Error::other("it is larger than 1 MiB")),
    });
    read.map_err(|error| AgentError::Unreadable { file: file.to_owned(), problem: error.to_string() })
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
mod tests {
    use super::*;

    #[test]
    fn the_variable_that_a_jvm_reads_last_decides_a_property() {
        for [earlier, later] in
            [["KAFKA_OPTS", "_JAVA_OPTIONS"], ["KAFKA_OPTS", "EXTRA_ARGS"], ["JAVA_TOOL_OPTIONS", "KAFKA_OPTS"]]
        {
            let variable = |name: &str| [earlier, later].contains(&name).then(|| format!("-Dfrom={name}"));
            assert_eq!(Jvm(&variable).property("from").as_deref(), Some(later));
        }
    }
}
