//! Finds values that are probably mistakes, such as a comment after a value or a template placeholder that was not replaced.
//!
//! It also finds values that Kedge accepts and Apache Kafka rejects. The result is a warning; the value is not changed. Begin with
//! `of_entry`, which checks one line of a file.

use super::{
    Entry, Kind,
    directories::escaped,
    key_spec::list,
    keys::{effect, key_spec, keys},
    properties::trim,
};
use kedge_config_schema::kafka_definitions;

/// The one `replica.selector.class` that is built in.
pub const RACK_AWARE_SELECTOR: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

/// Texts of which Kafka has a default for the missing line only.
const EMPTY_IS_NOT_UNSET: [&str; 4] =
    ["advertised.listeners", "inter.broker.listener.name", "listener.security.protocol.map", "listeners"];

/// What an operator should look at in a line of a file.
pub(super) fn of_entry(entry: &Entry) -> Option<String> {
    let (key, value) = (trim(&entry.key), trim(&entry.value));
    if let Some(next) = entry.joined.iter().find(|next| effect(next).is_some()) {
        return Some(swallowed(next));
    }
    if entry.has_no_break_space && value.is_ascii() {
        return Some(
            "a no-break space was read as an ordinary space; delete it, because Apache Kafka reads it as part of the \
             key or value"
                .to_owned(),
        );
    }
    // U+FFFD: the file is no UTF-8, so nobody wrote it as such.
    match entry.utf8.as_deref().map(str::trim) {
        Some(utf8) if utf8 == value => Some(format!(
            "the value is not ASCII and was read as UTF-8 because that directory exists, but Kafka reads ISO 8859-1; \
             write {} instead",
            shown(key, utf8)
        )),
        Some(utf8) if !utf8.contains('\u{fffd}') => Some(format!(
            "the value is not ASCII and was read as ISO 8859-1, as in Kafka; if you meant UTF-8, write {} instead",
            shown(key, utf8)
        )),
        _ => of_value(key, value),
    }
}

pub(super) fn swallowed(next: &str) -> String {
    format!("the line ends with a backslash, so {next} on the next line is part of the value")
}

fn shown(key: &str, value: &str) -> String {
    if super::is_sensitive(key) { "\\uXXXX".to_owned() } else { escaped(value) }
}

/// What an operator should look at in a value.
pub(super) fn of_value(key: &str, value: &str) -> Option<String> {
    let spec = key_spec(key)?;
    if let Some(allowed) = kafka_definitions::allowed_instead(key, value) {
        return Some(format!("Apache Kafka does not start with {value:?}: it allows {allowed}"));
    }
    if value.is_empty() && EMPTY_IS_NOT_UNSET.contains(&key) {
        return Some(
            "the empty value is treated as not set, but Apache Kafka does not start with it; delete the line"
                .to_owned(),
        );
    }
    if !matches!(spec.kind, Kind::String | Kind::List | Kind::Class) {
        return None;
    }
    let quoted = |quote: char| value.len() > 1 && value.starts_with(quote) && value.ends_with(quote);
    if let Some(start) = [" #", "\t#", " //", "\t//"].iter().filter_map(|mark| value.find(mark)).min() {
        let comment = trim(&value[start..]);
        return Some(format!("{comment:?} is part of the value: a comment needs a line of its own"));
    }
    if quoted('"') || quoted('\'') {
        return Some("the quotes are part of the value".to_owned());
    }
    // In a mapping rule, `${name}` refers to a named group.
    if is_template(value) && !(key.ends_with(".rules") && value.contains("(?<")) {
        return Some("the value contains a template placeholder that was not replaced".to_owned());
    }
    match key {
        "log.dirs" | "log.dir" | "metadata.log.dir" => list(value).iter().find_map(|directory| of_directory(directory)),
        "replica.selector.class" if !value.is_empty() && value != RACK_AWARE_SELECTOR => Some(format!(
            "Kedge cannot load Java classes, so consumers fetch from leaders; only {RACK_AWARE_SELECTOR} is built in"
        )),
        "super.users" => value.split(';').find_map(|principal| of_super_user(trim(principal))),
        "group.coordinator.rebalance.protocols" if value.to_ascii_lowercase().contains("consumer") => Some(
            "this key does not enable the consumer protocol; if it is still off, run kedge features upgrade --feature group.version=1".to_owned(),
        ),
        "zookeeper.connect" => {
            let (_, path) = value.split_once('/')?;
            let why = "everything after the first / is the chroot, including further servers; write the chroot once, \
                after the last server";
            path.contains(',').then(|| why.to_owned())
        }
        "controller.quorum.voters" => value
            .contains("@0.0.0.0:")
            .then(|| "other nodes cannot connect to 0.0.0.0, and Apache Kafka rejects this address".to_owned()),
        _ => None,
    }
}

/// `${NAME}`, `$(command)`, `{{ name }}`, `$NAME` and `%NAME%`, which neither Kafka nor Kedge fills in.
fn is_template(value: &str) -> bool {
    let is_upper = |text: &str| text.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_') && !text.is_empty();
    let mut between_percents = value.split('%').skip(1).step_by(2);
    ["${", "$(", "{{"].iter().any(|opening| value.contains(opening))
        || value.split('$').skip(1).any(|rest| rest.starts_with(|first: char| first.is_ascii_uppercase()))
        || (value.matches('%').count() > 1 && between_percents.any(is_upper))
}

fn of_super_user(principal: &str) -> Option<String> {
    let (principal_type, name) = principal.split_once(':')?;
    if name.contains("User:") || (name.contains(',') && !name.contains('=')) {
        Some(format!("{principal:?} is one principal: separate several with semicolons"))
    } else if principal_type != "User" {
        Some(format!("{principal:?} matches no client: the type of every client's principal is User"))
    } else if name.starts_with(' ') {
        Some(format!("in {principal:?} the space after the colon is part of the name"))
    } else if name.starts_with(['"', '\'']) {
        Some(format!("in {principal:?} the quotes are part of the name"))
    } else if name == "*" {
        Some(format!("{principal:?} is not a wildcard here: list each super user"))
    } else if name.replace("\\,", "").contains(", ") {
        Some(format!(
            "{principal:?} matches no certificate: write the subject without spaces after its commas, and a comma inside a value as \\\\,"
        ))
    } else {
        None
    }
}

fn of_directory(directory: &str) -> Option<String> {
    if directory.starts_with('~') || directory.starts_with("file:") {
        return Some(format!("{directory:?} is read literally, as a path relative to the working directory"));
    }
    let second = [";/", ":/", " /"].iter().find(|second| directory.contains(**second))?;
    Some(format!(
        "{directory:?} is read as one directory; separate directories with commas, not with {:?}",
        &second[..1]
    ))
}

/// A key without case and separators.
pub(super) fn letters(key: &str) -> String {
    key.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
}

/// The key that somebody meant who wrote an unknown one in another case, or with other signs between its words.
pub(super) fn meant(unknown: &str) -> Option<&'static str> {
    let wanted = letters(unknown);
    keys().map(|spec| spec.name).find(|name| letters(name) == wanted)
}

#[cfg(test)]
mod tests {
    use super::{super::Properties, *};

    #[test]
    fn what_was_surely_meant_otherwise() {
        let file = "log.dirs=/data  # the large disk\nlog.dirs=\"/data\"\nlog.dirs=/a;/b\nlog.dirs=/a /b\nlog.dirs=~/data\n\
                    log.dirs=/data/${ID}\nlog.dirs=$HOME/data\nadvertised.listeners=PLAINTEXT://%HOSTNAME%:9092\nlog.dirs=/data\\\nnum.partitions=3\nbroker.rack='a'\nbroker.rack=b // left\n\
                    broker.rack=Zürich\nbroker.id=1 \u{a0}\n\u{a0}num.partitions=1\nzookeeper.connect=h/kafka,i/kafka\ncontroller.quorum.voters=1@0.0.0.0:9093\n";
        let properties = Properties::from_bytes(file.as_bytes()).unwrap();
        let likely_mistakes = properties.entries().iter().map(|entry| {
            format!("{}={}\n    {}", entry.key, entry.value, of_entry(entry).unwrap_or_else(|| "no warning".to_owned()))
        });
        let likely_mistakes = likely_mistakes.collect::<Vec<_>>().join("\n");
        assert!(!likely_mistakes.contains("no warning"), "{likely_mistakes}");
        insta::assert_snapshot!(likely_mistakes);
    }

    #[test]
    fn what_is_right_is_not_reported() {
        let right = "log.dirs=/a, /b c/d\nlog.dirs=./data\nbroker.rack=eu-west-1a\nlisteners=PLAINTEXT://:9092\nbroker.rack=a#1\nbroker.rack=100%\n\
                     listeners=PLAINTEXT://[fe80::1%eth0]:1,A://[fe80::1%eth1]:2\nsasl.kerberos.principal.to.local.rules=RULE:[1:$1@$0](.*@A)s/@.*$//\n\
                     ssl.principal.mapping.rules=RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/\nzookeeper.connect=h:1,\\\n  i:2/kafka\n\
                     ssl.principal.mapping.rules=RULE:CN=(?<user>.*)/${user}/\n\
                     sasl.jaas.config=x required username=\"a\" password=\"b # c\";\nssl.keystore.password=\"a\"\nmy.key=\"a\"\n";
        for entry in Properties::parse(right).unwrap().entries() {
            assert_eq!(of_entry(entry), None, "{}", entry.key);
        }
        assert_eq!(of_entry(&Properties::from_bytes(b"broker.rack=Z\xfcrich").unwrap().entries()[0]), None);
    }

    #[test]
    fn a_key_in_another_case_is_recognised() {
        for key in ["Log.Dirs", "log_dirs", "log-dirs", "logDirs", "\u{a0}log.dirs"] {
            assert_eq!(meant(key), Some("log.dirs"));
        }
        assert_eq!(meant("my.key"), None);
    }
}
