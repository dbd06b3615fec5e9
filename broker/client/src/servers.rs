//! Parses server lists as Java clients parse `bootstrap.servers`. Every option that names brokers or controllers uses it.

use std::net::ToSocketAddrs;

pub use kedge_config::address;
use kedge_config::host_and_port;

use crate::Error;

/// The entries of a comma-separated list, each with its host and port.
fn entries(servers: &str) -> impl Iterator<Item = Result<(&str, String, u16), Error>> {
    servers.split(',').map(str::trim).filter(|word| !word.is_empty()).map(|word| {
        let invalid = || Error::InvalidConfig(format!("Invalid url in bootstrap.servers: {word}"));
        let (host, port) = host_and_port(word).filter(|(_, port)| *port != 0).ok_or_else(invalid)?;
        // Java clients also treat an empty host as localhost.
        Ok((word, if host.is_empty() { "localhost".to_owned() } else { host }, port))
    })
}

/// [`resolve`] without a DNS query, for a command that must not wait for one.
pub fn parse(servers: &str) -> Result<Vec<String>, Error> {
    entries(servers).map(|entry| entry.map(|(_, host, port)| address(&host, port))).collect()
}

/// Parses a comma-separated list, and skips hosts that do not resolve, with a warning. Returns `HOST:PORT` entries, with brackets around
/// an IPv6 address.
pub fn resolve(servers: &str) -> Result<Vec<String>, Error> {
    let mut found = Vec::new();
    for entry in entries(servers) {
        let (word, host, port) = entry?;
        match (&*host, port).to_socket_addrs().ok().and_then(|mut addresses| addresses.next()) {
            // Use the resolved IPv6 address, because only the system knows the numeric ID of a scope.
            Some(address) if host.contains(':') => found.push(address.to_string()),
            // Keep the host name, because its address may change while the tool runs.
            Some(_) => found.push(format!("{host}:{port}")),
            None => eprintln!(
                "WARN Couldn't resolve server {word} from bootstrap.servers as DNS resolution failed for {host}"
            ),
        }
    }
    if found.is_empty() {
        return Err(Error::InvalidConfig("No resolvable bootstrap urls given in bootstrap.servers".to_owned()));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_without_an_address_is_left_out_and_one_must_be_left() {
        // `nobody..` has an empty label, so it fails to resolve without a DNS query.
        let servers = resolve(" PLAINTEXT://127.0.0.1:9092 , nobody..:9092,[::1]:9093,").unwrap();
        assert_eq!(servers, ["127.0.0.1:9092", "[::1]:9093"]);
        let problem = |servers: &str| resolve(servers).unwrap_err().to_string();
        assert!(
            problem("nobody..:9092").starts_with("No resolvable bootstrap urls") && problem(" ,").starts_with("No ")
        );
        for server in ["b", "127.0.0.1:0", "http://127.0.0.1:9092/", "${HOST}:9092"] {
            let problem = problem(&format!("127.0.0.1:9092,{server}"));
            assert_eq!(problem, format!("Invalid url in bootstrap.servers: {server}"));
        }
        assert_eq!(resolve(":9092").unwrap(), ["localhost:9092"]);
    }
}
