//! Name constraints (RFC 5280, section 4.2.1.10) with the rules of Java's `NameConstraintsExtension`.
//!
//! Two rules are stricter than Java's: the constraints of a trust anchor apply too, and so do all constraints to a verified host name.

use std::net::{IpAddr, Ipv4Addr};

use x509_parser::{
    asn1_rs::{Any, Class, FromDer, Tag},
    certificate::X509Certificate,
    extensions::GeneralName,
    oid_registry::OID_X509_EXT_NAME_CONSTRAINTS,
    x509::{AttributeTypeAndValue, RelativeDistinguishedName, X509Name},
};

use super::{
    chain::is_self_issued,
    principal::{has_keyword, most_specific_common_name},
};

/// Bounds the work for one certificate under one issuer.
const COMPARISONS_MAX: usize = 100_000;

/// Whether a path, which starts at the peer, satisfies the constraints of all its issuers. `host` is the DNS name that the peer must have.
pub(super) fn are_satisfied(path: &[&X509Certificate<'_>], anchor: &X509Certificate<'_>, host: Option<&str>) -> bool {
    (1..=path.len()).all(|position| {
        let extensions = path.get(position).map_or(anchor.extensions(), |issuer| issuer.extensions());
        extensions.iter().filter(|extension| extension.oid == OID_X509_EXT_NAME_CONSTRAINTS).all(|extension| {
            let Some(constraints) = Constraints::parse(extension.value, position == path.len()) else { return false };
            let intermediates = path[1..position].iter().filter(|issuer| !is_self_issued(issuer));
            host.is_none_or(|host| constraints.allow_name(&GeneralName::DNSName(host.trim_end_matches('.'))))
                && intermediates.chain(&path[..1]).all(|certificate| constraints.allow_certificate(certificate))
        })
    })
}

/// The subtrees of one issuer.
struct Constraints<'a> {
    permitted: Vec<GeneralName<'a>>,
    excluded: Vec<GeneralName<'a>>,
    is_anchor: bool,
}

impl<'a> Constraints<'a> {
    /// None if they are malformed or have a minimum or maximum distance. x509-parser's own reader would skip such parts.
    fn parse(extension: &'a [u8], is_anchor: bool) -> Option<Constraints<'a>> {
        let mut constraints = Constraints { permitted: Vec::new(), excluded: Vec::new(), is_anchor };
        for subtrees in elements(Any::from_der(extension).ok()?.1.data)? {
            let bases = match (subtrees.class(), subtrees.tag()) {
                (Class::ContextSpecific, Tag(0)) => &mut constraints.permitted,
                (Class::ContextSpecific, Tag(1)) => &mut constraints.excluded,
                _ => return None,
            };
            for subtree in elements(subtrees.data)? {
                let ([], base) = GeneralName::from_der(subtree.data).ok()? else { return None };
                bases.push(base);
            }
        }
        Some(constraints)
    }

    fn allow_certificate(&self, certificate: &X509Certificate<'_>) -> bool {
        let Ok(alternatives) = certificate.subject_alternative_name() else { return false };
        let alternatives = alternatives.map_or(&[][..], |names| &names.value.general_names);
        let subject = certificate.subject();
        let names_count = alternatives.len() + subject.iter_attributes().count();
        names_count * (self.permitted.len() + self.excluded.len()) <= COMPARISONS_MAX
            && alternatives.iter().all(|name| self.allow_name(name))
            && (subject.iter().next().is_none() || self.allow_name(&GeneralName::DirectoryName(subject.clone())))
            // Java accepts `CN=alice` under a trusted CA that is limited to a domain.
            && (self.is_anchor || self.allow_attributes(subject, alternatives))
    }

    /// The subject's email address and common name stand in for missing alternative names.
    fn allow_attributes(&self, subject: &X509Name<'_>, alternatives: &[GeneralName<'_>]) -> bool {
        let mut emails = subject.iter_email().map(text);
        if alternatives.is_empty() && !emails.all(|email| self.allow_name(&GeneralName::RFC822Name(&email))) {
            return false;
        }
        let Some(common_name) = most_specific_common_name(subject).map(text) else { return true };
        let address = ip_address(&common_name);
        let name = match &address {
            Some(address) => GeneralName::IPAddress(address),
            None if is_dns_name(&common_name) => GeneralName::DNSName(&common_name),
            None => return true,
        };
        alternatives.iter().any(|alternative| is_same_type(alternative, &name)) || self.allow_name(&name)
    }

    /// A comparison that cannot be decided counts against the name.
    fn allow_name(&self, name: &GeneralName<'_>) -> bool {
        let applies = |base: &&GeneralName<'_>| is_same_type(name, base);
        let mut permitted = self.permitted.iter().filter(applies).peekable();
        self.excluded.iter().filter(applies).all(|base| self.is_within(name, base) == Some(false))
            && (permitted.peek().is_none() || permitted.any(|base| self.is_within(name, base) == Some(true)))
    }

    /// None if the comparison is not supported.
    fn is_within(&self, name: &GeneralName<'_>, base: &GeneralName<'_>) -> Option<bool> {
        use GeneralName::{DNSName, DirectoryName, IPAddress, RFC822Name};
        match (name, base) {
            // It stands for all names, but Java fails on it in an intermediate.
            (DNSName(_), DNSName("")) => self.is_anchor.then_some(true),
            (DNSName(name), DNSName(base)) => Some(has_suffix(name, base, '.')),
            (RFC822Name(name), RFC822Name(base)) if base.contains('@') => Some(name.eq_ignore_ascii_case(base)),
            (RFC822Name(name), RFC822Name(base)) => Some(has_suffix(name, base, '@')),
            (IPAddress(address), IPAddress(base)) if matches!((address.len(), base.len()), (4 | 16, 8 | 32)) => {
                let (network, mask) = base.split_at(base.len() / 2);
                let masked = address.iter().zip(mask).map(|(byte, mask)| byte & mask);
                Some(address.len() == network.len() && masked.eq(network.iter().copied()))
            }
            (DirectoryName(name), DirectoryName(base)) => is_in_directory(name, base),
            _ => None,
        }
    }
}

fn elements(mut contents: &[u8]) -> Option<Vec<Any<'_>>> {
    let mut elements = Vec::new();
    while !contents.is_empty() {
        let (rest, element) = Any::from_der(contents).ok()?;
        elements.push(element);
        contents = rest;
    }
    Some(elements)
}

/// A name that could not be parsed may be of any type.
fn is_same_type<'a>(a: &GeneralName<'a>, b: &GeneralName<'a>) -> bool {
    std::mem::discriminant(a) == std::mem::discriminant(b)
        || [a, b].iter().any(|name| matches!(name, GeneralName::Invalid(..)))
}

/// Dropping the zero bytes decodes ASCII in the wide string types, which is all that hosts and addresses consist of.
fn text(attribute: &AttributeTypeAndValue<'_>) -> String {
    String::from_utf8_lossy(attribute.as_slice()).replace('\0', "")
}

/// Java also reads a single number as an IPv4 address.
fn ip_address(text: &str) -> Option<Vec<u8>> {
    let number = || text.parse::<u32>().ok().map(|number| IpAddr::V4(Ipv4Addr::from(number)));
    Some(match text.parse().ok().or_else(number)? {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    })
}

fn is_dns_name(text: &str) -> bool {
    text.split('.').all(|label| {
        label.starts_with(|first: char| first.is_ascii_alphanumeric())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    })
}

fn has_suffix(name: &str, base: &str, separator: char) -> bool {
    let name = name.to_ascii_lowercase();
    let rest = name.strip_suffix(&base.to_ascii_lowercase());
    rest.is_some_and(|rest| rest.is_empty() || rest.ends_with(separator) != base.starts_with('.'))
}

/// None if the answer depends on Unicode normalization.
fn is_in_directory(name: &X509Name<'_>, base: &X509Name<'_>) -> Option<bool> {
    match name.iter().zip(base.iter()).find(|(own, required)| canonical(own) != canonical(required)) {
        None => Some(name.iter().count() >= base.iter().count()),
        Some((own, required)) => {
            own.iter().chain(required.iter()).all(|attribute| attribute.as_slice().is_ascii()).then_some(false)
        }
    }
}

/// Type, tag and value of each attribute. As in Java, case and extra spaces do not matter in the text of well-known attributes.
fn canonical(name: &RelativeDistinguishedName<'_>) -> Vec<(Vec<u8>, u32, Vec<u8>)> {
    let mut attributes = Vec::new();
    for attribute in name.iter() {
        let mut tag = attribute.attr_value().tag();
        let mut value = attribute.as_slice().to_vec();
        if has_keyword(attribute.attr_type()) && [Tag::PrintableString, Tag::Utf8String].contains(&tag) {
            let words: Vec<_> =
                value.trim_ascii().split(|byte| *byte == b' ').filter(|word| !word.is_empty()).collect();
            value = words.join(&b' ').to_ascii_lowercase();
            tag = Tag::Utf8String;
        }
        attributes.push((attribute.attr_type().as_bytes().to_vec(), tag.0, value));
    }
    attributes.sort();
    attributes
}
