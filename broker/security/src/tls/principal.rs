//! Who a certificate names: its subject as Java prints it, and `ssl.principal.mapping.rules`.

use std::fmt::Write as _;

use fancy_regex::Regex;
use x509_parser::{
    der_parser::asn1_rs::{Any, Tag, ToDer},
    oid_registry::{OID_X509_COMMON_NAME, Oid},
    x509::{AttributeTypeAndValue, X509Name},
};

use crate::java_regex::{self, Case};

/// The attributes that RFC 2253 has names for.
const NAMES: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("0.9.2342.19200300.100.1.1", "UID"),
];

/// Types whose bytes Java shows as text, all of them as if they were UTF-8.
const TEXTS: [Tag; 6] =
    [Tag::PrintableString, Tag::Utf8String, Tag::T61String, Tag::Ia5String, Tag::GeneralString, Tag::BmpString];

/// A name as Java's `X500Principal.getName()` prints it, which is what ACLs hold.
pub(super) fn java_name(name: &X509Name<'_>) -> String {
    let relative = name.iter_rdn().map(|relative| {
        let attributes = relative.iter().map(|attribute| shown(attribute.attr_type(), attribute.attr_value()));
        attributes.collect::<Vec<_>>().join("+")
    });
    let mut relative: Vec<String> = relative.collect();
    relative.reverse();
    relative.join(",")
}

/// Whether RFC 2253 has a name for an attribute.
pub(super) fn has_keyword(oid: &Oid<'_>) -> bool {
    let oid = oid.to_id_string();
    NAMES.iter().any(|(known, _)| *known == oid)
}

/// The common name that comes first in [`java_name`].
pub(super) fn most_specific_common_name<'a>(name: &'a X509Name<'a>) -> Option<&'a AttributeTypeAndValue<'a>> {
    name.iter_rdn()
        .filter_map(|relative| relative.iter().find(|attribute| *attribute.attr_type() == OID_X509_COMMON_NAME))
        .last()
}

fn shown(oid: &Oid<'_>, value: &Any<'_>) -> String {
    let oid = oid.to_id_string();
    match NAMES.iter().find(|(known, _)| *known == oid) {
        Some((_, name)) if TEXTS.contains(&value.tag()) => {
            format!("{name}={}", escaped(&String::from_utf8_lossy(value.data)))
        }
        known => {
            let mut shown = format!("{}=#", known.map_or(oid.as_str(), |(_, name)| name));
            for byte in value.to_der_vec().unwrap_or_default() {
                write!(shown, "{byte:02x}").expect("a String takes every write");
            }
            shown
        }
    }
}

fn escaped(value: &str) -> String {
    let is_blank = |c: char| matches!(c, ' ' | '\r');
    let (start, end) = (value.len() - value.trim_start_matches(is_blank).len(), value.trim_end_matches(is_blank).len());
    let mut escaped = String::with_capacity(value.len());
    for (place, c) in value.char_indices() {
        match c {
            '\0' => escaped.push_str("\\00"),
            c if ",=+<>#;\"\\".contains(c) || place < start || place >= end => escaped.extend(['\\', c]),
            c => escaped.push(c),
        }
    }
    escaped
}

/// `ssl.principal.mapping.rules`; None is DEFAULT, the name as it is.
#[derive(Debug)]
pub(super) struct PrincipalRules(Vec<Option<Rule>>);

#[derive(Debug)]
struct Rule {
    whole: Regex,
    pattern: Regex,
    replacement: String,
    case: Case,
}

impl PrincipalRules {
    /// # Errors
    /// What is no rule, or a pattern that cannot be read.
    pub(super) fn parse(text: &str) -> Result<PrincipalRules, String> {
        let mut rules = Vec::new();
        let mut rest = text.trim();
        while !rest.is_empty() {
            let all = rest;
            if let Some(behind) = rest.strip_prefix("DEFAULT") {
                rules.push(None);
                rest = behind;
            } else if let Some(behind) = rest.strip_prefix("RULE:") {
                let parts = until_slash(behind).and_then(|(pattern, rest)| Some((pattern, until_slash(rest)?)));
                let (pattern, (replacement, behind)) =
                    parts.ok_or_else(|| format!("{all:?} is not of the form RULE:pattern/replacement/"))?;
                let (case, behind) = java_regex::case(behind);
                rest = behind;
                rules.push(Some(Rule {
                    pattern: java_regex::compile(pattern).map_err(|error| error.to_string())?,
                    whole: java_regex::compile_whole(pattern).map_err(|error| error.to_string())?,
                    replacement: replacement.to_owned(),
                    case,
                }));
            }
            let behind = rest.trim_start();
            rest = match behind.strip_prefix(',') {
                Some(next) => next.trim_start(),
                None if behind.is_empty() => behind,
                None => return Err(format!("{all:?} is neither DEFAULT nor RULE:pattern/replacement/[LU]")),
            };
        }
        Ok(PrincipalRules(rules))
    }

    /// The name of the first rule that applies; None refuses the connection.
    pub(super) fn apply(&self, name: &str) -> Option<String> {
        for rule in &self.0 {
            let Some(Rule { whole, pattern, replacement, case }) = rule else { return Some(name.to_owned()) };
            // After an error, a later rule must not give the client another name.
            if whole.is_match(name).ok()? {
                return java_regex::replace(pattern, replacement, name, usize::MAX).map(|mapped| case(&mapped));
            }
        }
        None
    }
}

/// Cuts at the first `/` that is not escaped.
fn until_slash(text: &str) -> Option<(&str, &str)> {
    let mut escaped = false;
    let end = text.find(|c: char| {
        let ends = c == '/' && !escaped;
        escaped = c == '\\' && !escaped;
        ends
    })?;
    Some((&text[..end], &text[end + 1..]))
}

#[cfg(test)]
mod tests {
    use x509_parser::prelude::FromDer;

    use super::*;

    /// DER, and what `new X500Principal(der).getName()` of JDK 17 prints.
    const JAVA_PRINTS: &[(&str, &str)] = &[
        (
            "3071310b3009060355040613024445310f300d06035504080c0642617965726e3111300f06035504070c084dc3bc6e6368656e31133011060355040a0c0a\
             41636d652c20496e632e310c300a060355040b0c03522b44311b301906035504030c126b61666b61312e6578616d706c652e636f6d",
            "CN=kafka1.example.com,OU=R\\+D,O=Acme\\, Inc.,L=München,ST=Bayern,C=DE",
        ),
        (
            "307331133011060a0992268993f22c6401191603636f6d31173015060a0992268993f22c64011916076578616d706c6531123010060a0992268993f22c64\
             01010c0275313113301106035504090c0a4d61696e2053742e2031311a300c06035504030c05616c696365300a060355040b0c036f7073",
            "CN=alice+OU=ops,STREET=Main St. 1,UID=u1,DC=example,DC=com",
        ),
        (
            "304a3114301206092a864886f70d01090116056140622e63310c300a06035504051303313233310b3009060355040c0c024472310b3009060355042a0c02\
             416c310a300806035504030c0178",
            "CN=x,2.5.4.42=#0c02416c,2.5.4.12=#0c024472,2.5.4.5=#1303313233,1.2.840.113549.1.9.1=#16056140622e63",
        ),
        (
            "301e311c301a06035504030c13202320613d62203c633e20226422205c653b20",
            "CN=\\ \\# a\\=b \\<c\\> \\\"d\\\" \\\\e\\;\\ ",
        ),
        ("300f310d300b06035504031e0400410042", "CN=\\00A\\00B"),
        ("300f310d300b06035504030c04610a620d", "CN=a\nb\\\r"),
        ("300b3109300706035504030c00", "CN="),
        ("300e310c300a060355040304036f6374", "CN=#04036f6374"),
        ("300d310b300906035504031402e941", "CN=\u{fffd}A"),
        ("300f310d300b06035504031c0400000041", "CN=#1c0400000041"),
        ("300e310c300a06035504031b0367656e", "CN=gen"),
        ("3000", ""),
    ];

    #[test]
    fn names_are_those_that_java_prints() {
        for (der, expected) in JAVA_PRINTS {
            let digits: Vec<char> = der.chars().collect();
            let byte = |pair: &[char]| u8::from_str_radix(&pair.iter().collect::<String>(), 16).unwrap();
            let der: Vec<u8> = digits.chunks(2).map(byte).collect();
            assert_eq!(java_name(&X509Name::from_der(&der).unwrap().1), *expected);
        }
    }

    /// Rules, a name, and what `SslPrincipalMapper` of Kafka 3.9.2 makes of them.
    const KAFKA_MAPS: &[(&str, &str, Option<&str>)] = &[
        ("DEFAULT", "CN=a,OU=b", Some("CN=a,OU=b")),
        ("RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,DEFAULT", "CN=a,OU=ServiceUsers,O=x", Some("a")),
        ("RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,DEFAULT", "CN=a,OU=b", Some("CN=a,OU=b")),
        ("RULE:^CN=(.*?),OU=(.*?),O=(.*?)$/$1@$2/L", "CN=Adm,OU=Ops,O=o", Some("adm@ops")),
        ("RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U", "OU=x,CN=k1.a", Some("K1.A")),
        ("RULE:.*/admin/", "CN=a", Some("adminadmin")),
        ("RULE:.+/admin/", "CN=a", Some("admin")),
        ("RULE:CN=(a)/$1$2$10/", "CN=a", Some("a$2a0")),
        ("RULE:CN=(a)/\\$1\\/x/", "CN=a", Some("$1/x")),
        ("RULE:CN=a/$0/", "CN=a", Some("CN=a")),
        ("RULE:a/b/", "CN=a", None),
        ("RULE:[^,]*(,[^,]*)*/x/ , DEFAULT", "CN=a,b", Some("xx")),
        ("RULE:(?=CN).*=(.)\\1/$1/", "CN=aa", Some("a")),
        ("", "a", None),
        (",,DEFAULT", "a", Some("a")),
        ("RULE:CN=(\\w+)\\/.*/$1/", "CN=a/b", Some("a")),
        ("RULE:x*/-/", "xx", Some("--")),
        ("RULE:(a)|b/$1-/", "b", Some("-")),
        ("RULE:CN=(.*)/$1/L", "CN=ÄB", Some("äb")),
        ("RULE:CN=(?<user>[^,]*),OU=(.*)/${user}@$2/", "CN=a,OU=b", Some("a@b")),
        ("RULE:(?<user>a)|b/${user}-/", "b", Some("-")),
        ("RULE:CN=(.*)/${user}/,DEFAULT", "CN=a", None),
        ("RULE:CN=(.*)/${1}/,DEFAULT", "CN=a", None),
        ("RULE:CN=(.*)/$user/,DEFAULT", "CN=a", None),
        ("RULE:CN=(.*)/$$1/,DEFAULT", "CN=a", None),
        ("RULE:CN=.*/$1/,DEFAULT", "CN=a", None),
    ];

    #[test]
    fn rules_map_as_kafkas() {
        for (rules, name, expected) in KAFKA_MAPS {
            let mapped = PrincipalRules::parse(rules).unwrap().apply(name);
            assert_eq!(mapped.as_deref(), *expected, "{rules} of {name}");
        }
        for refused in ["RULE:a/b/Lx", "RULE:a/b", "nonsense", "DEFAULT RULE:a/b/", "RULE:(/b/"] {
            assert!(PrincipalRules::parse(refused).is_err(), "{refused}");
        }
    }
}
