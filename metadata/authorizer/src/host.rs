//! Hosts as ACLs name them: the text that Java prints for an address, byte for byte, or a range in CIDR notation.

use core::net::{IpAddr, Ipv6Addr};

use kedge_metadata_state::acl::{IpNet, WILDCARD, host_range};

/// `InetAddress.getHostAddress`: eight groups for IPv6, without leading zeros and never shortened; a mapped IPv4 address as what it is.
pub fn host_text(address: IpAddr) -> String {
    match address.to_canonical() {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => address.segments().map(|group| format!("{group:x}")).join(":"),
    }
}

/// The host of an ACL.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Host {
    Any,
    One(IpAddr),
    Range(IpNet),
    /// A text that Java prints for no address, and that therefore matches none, such as a host name or a shortened IPv6
    /// address.
    Nowhere,
}

impl Host {
    pub(crate) fn parse(text: &str) -> Host {
        if text == WILDCARD {
            return Host::Any;
        }
        // Of the two forms that mean an address, Java's is the one that counts.
        let address = text.parse::<Ipv6Addr>().map(IpAddr::V6).or_else(|_| text.parse());
        match address {
            Ok(address) if host_text(address) == text => Host::One(address),
            _ => host_range(text).map_or(Host::Nowhere, Host::Range),
        }
    }

    /// Whether it matches an address in its canonical form.
    pub(crate) fn matches(self, address: IpAddr, with_ranges: bool) -> bool {
        match self {
            Host::Any => true,
            Host::One(one) => one == address,
            Host::Range(range) => with_ranges && range.contains(&address),
            Host::Nowhere => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_printed_as_java_does() {
        for (address, text) in [
            ("::1", "0:0:0:0:0:0:0:1"),
            ("2001:db8::a0:0", "2001:db8:0:0:0:0:a0:0"),
            ("::ffff:10.1.2.3", "10.1.2.3"),
            ("10.1.2.3", "10.1.2.3"),
        ] {
            assert_eq!(host_text(address.parse().unwrap()), text);
        }
    }

    #[test]
    fn a_range_has_its_first_and_last_address_and_none_of_the_other_family() {
        for (range, address, expected) in [
            ("10.1.0.0/16", "10.1.0.0", true),
            ("10.1.2.3/16", "10.1.255.255", true),
            ("10.1.0.0/16", "10.2.0.0", false),
            ("010.001.0.0/16", "10.1.0.1", true),
            ("0.0.0.0/0", "::1", false),
            ("2001:DB8::/32", "2001:db8::a0:0", true),
            ("::/0", "10.1.2.3", false),
        ] {
            let (host, address) = (Host::parse(range), address.parse().unwrap());
            assert_eq!(
                (host.matches(address, true), host.matches(address, false)),
                (expected, false),
                "{range} {address}"
            );
        }
    }

    #[test]
    fn a_host_in_another_form_than_javas_is_nowhere() {
        for text in
            ["::1", "0:0:0:0:0:0:0:01", "2001:DB8:0:0:0:0:a0:0", "localhost", "10.0.0.0/33", "::ffff:10.1.2.3", ""]
        {
            assert_eq!(Host::parse(text), Host::Nowhere, "{text}");
        }
        assert_eq!(Host::parse("0:0:0:0:0:0:0:1"), Host::One("::1".parse().unwrap()));
    }
}
