//! Host names and addresses, as listeners and voters have them. Pure.

use core::{fmt::Display, net::IpAddr};

/// `host:port`, with an IPv6 address in brackets.
pub fn address(host: &str, port: impl Display) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Whether only this machine can reach the host.
pub fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost") || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}
