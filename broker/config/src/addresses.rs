//! Addresses of other programs: `host:port` as Kafka's clients take it, and `zookeeper.connect`.

pub use kedge_metadata_state::hosts::address;

use super::{ConfigError, key_spec::list, properties::trim};

/// Where ZooKeeper listens if `zookeeper.connect` does not say.
const ZOOKEEPER_PORT: u16 = 2181;

/// Reads `host:port` as Kafka's `Utils.getHost` and `getPort` do: a scheme before it does not count, an IPv6 address may stand in
/// brackets, and the host may be empty. None for whatever is no address, such as a template that was not filled in.
pub fn host_and_port(text: &str) -> Option<(String, u16)> {
    let text = trim(text);
    let address = match text.split_once("://") {
        Some((scheme, address)) if scheme.bytes().all(is_of_host) => address,
        Some(_) => return None,
        None => text,
    };
    let (host, port) = address.rsplit_once(':')?;
    let host = match host.strip_prefix('[') {
        Some(rest) => rest.strip_suffix(']')?,
        None => host,
    };
    let is_read = (host.is_empty() || is_host(host)) && port.bytes().all(|byte| byte.is_ascii_digit());
    is_read.then(|| Some((host.to_owned(), port.parse().ok()?)))?
}

/// Whether a text has only characters that Kafka allows in a host's name or address.
pub(super) fn is_host(text: &str) -> bool {
    let is_ipv6 = || text.split('%').next().is_some_and(|address| address.parse::<std::net::Ipv6Addr>().is_ok());
    !text.is_empty() && text.bytes().all(|byte| is_of_host(byte) || byte == b':') && (!text.contains(':') || is_ipv6())
}

fn is_of_host(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-%._".contains(&byte)
}

/// What probably went wrong with a value that cannot be read.
pub(super) fn hint(text: &str) -> &'static str {
    let is_number = |port: &str| port.len() > 4 && port.bytes().all(|byte| byte.is_ascii_digit());
    if ["${", "$(", "{{", "<", "%{"].iter().any(|opening| text.contains(opening)) {
        "; a template placeholder was not replaced"
    } else if text.contains('#') {
        "; a comment needs a line of its own"
    } else if text.starts_with(['"', '\'']) {
        "; write it without quotes"
    } else if text.contains(';') {
        "; entries are separated by commas"
    } else if text.rsplit_once(':').is_some_and(|(_, port)| is_number(port)) {
        "; the highest port is 65535"
    } else {
        ""
    }
}

/// `zookeeper.connect` (`host:port,…/chroot`) as ZooKeeper's `ConnectStringParser` takes it: without blanks and empty places, a port
/// with each server. What has no chance to be a server's address is refused as well.
///
/// # Errors
/// Why it cannot be read.
pub fn zookeeper_connect(text: &str) -> Result<String, ConfigError> {
    let refused = |problem: String| ConfigError::new("zookeeper.connect", problem);
    let text = trim(text);
    if text.contains("://") {
        return Err(refused(format!("{text:?}: write host:port without a scheme")));
    }
    let (servers, chroot) = text.split_at(text.find('/').unwrap_or(text.len()));
    let nodes = chroot.strip_prefix('/').filter(|nodes| !nodes.is_empty());
    if let Some(wrong) = nodes.and_then(|nodes| nodes.split('/').find(|node| ["", ".", ".."].contains(node))) {
        let what =
            if wrong.is_empty() { "an empty segment; remove the extra /" } else { "a relative segment (. or ..)" };
        return Err(refused(format!("the path {chroot:?} contains {what}")));
    }
    let read = |server: String| {
        let has_port = server.rsplit_once(':').is_some_and(|(_, port)| !port.is_empty() && !port.ends_with(']'));
        let with_port =
            if has_port { server.clone() } else { format!("{}:{ZOOKEEPER_PORT}", server.trim_end_matches(':')) };
        match host_and_port(&with_port) {
            Some((host, port)) if !host.is_empty() && port != 0 => Ok(address(&host, port)),
            _ => Err(refused(format!("{server:?} is not of the form host:port{}", hint(&server)))),
        }
    };
    let servers = list(servers).into_iter().map(read).collect::<Result<Vec<_>, _>>()?;
    if servers.is_empty() {
        return Err(refused(format!("{text:?} names no server")));
    }
    Ok(servers.join(",") + nodes.map_or("", |_| chroot))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_and_port_as_kafkas_clients() {
        for (text, expected) in [
            ("h:9092", Some(("h", 9092))),
            (" PLAINTEXT://h_1.x-y:1 ", Some(("h_1.x-y", 1))),
            ("[::1]:1", Some(("::1", 1))),
            ("fe80::1%eth0:1", Some(("fe80::1%eth0", 1))),
            (":9092", Some(("", 9092))),
            ("h", None),
            ("h:", None),
            ("h:65536", None),
            ("h:+1", None),
            ("h:1:2", None),
            ("[::1:1", None),
            ("h h:1", None),
            ("${H}:1", None),
            ("<h>:1", None),
            ("{{ h }}:1", None),
            ("$(hostname -i):1", None),
            ("é:1", None),
        ] {
            let expected = expected.map(|(host, port)| (host.to_owned(), port));
            assert_eq!(host_and_port(text), expected, "{text}");
        }
    }

    /// The first column is what ZooKeeper's own parser says of them.
    #[test]
    fn zookeeper_connect_as_its_client() {
        let refused_there = [
            "h:1  # one node",
            "\"h:1\"",
            "zookeeper://h:1",
            "tcp://h:1",
            "h:240011",
            "h:-1",
            "h:1/kafka/",
            "h:1//kafka",
            "h:1/a//b",
            "h:1/./a",
            "h:abc",
            "h: 1",
            "[::1",
        ];
        // Taken there for hosts that no machine can have.
        let never_answered =
            ["h:1;i:2", "h i", "h:1 i:2", "${ZK}", "$(ZK):1", "<zk>:1", "h:1:2", "::1", "h:0", "/kafka", ""];
        for text in refused_there.iter().chain(&never_answered) {
            assert!(zookeeper_connect(text).is_err(), "{text}");
        }
        for (text, expected) in [
            ("h", "h:2181"),
            ("h:", "h:2181"),
            (" h:1 ,, i , ", "h:1,i:2181"),
            ("h:1/", "h:1"),
            ("h:1,i:2/kafka/a", "h:1,i:2/kafka/a"),
            ("h/kafka,i/kafka", "h:2181/kafka,i/kafka"),
            ("h:1/a b", "h:1/a b"),
            ("[::1],[::2]:1,::3:1", "[::1]:2181,[::2]:1,[::3]:1"),
        ] {
            assert_eq!(zookeeper_connect(text).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn a_refusal_says_what_to_mend() {
        let cases = ["h:1  # one", "h:1;i:2", "\"h:1\"", "zookeeper://h:1", "h:240011", "h:1/kafka/", "${ZK}:1"];
        let told: Vec<String> = cases.iter().map(|text| zookeeper_connect(text).unwrap_err().to_string()).collect();
        insta::assert_snapshot!(told.join("\n"));
    }
}
