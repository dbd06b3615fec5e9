//! Generates the tables of `docs/configuration.md`. The sentences come from `broker/config/descriptions.txt`.
//!
//! The scope of a dynamic config is found by experiment: the controller must accept the key, and the broker must not warn about it.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
};

use kedge_config::{DESCRIPTIONS, Effect, effect, key_spec, keys, old_spellings, unlisted_keys};
use kedge_config_schema::{ConfigKey, Conversion, TOPIC_CONFIGS, broker_config, topic_config};
use kedge_controller::{
    Context, Random,
    configs::{AlterOptions, ConfigChange, ConfigOperation, ResourceChanges, incremental_alter_configs},
};
use kedge_log::LogConfig;
use kedge_metadata_state::{
    MonotonicTime,
    image::{ConfigResource, ConfigResourceType},
    records::ConfigRecord,
};
use kedge_net::lines_for_test::LinesForTest;
use kedge_security::{ListenerKeys, sasl::keys::token_rules};

use super::*;
use crate::handlers::config_documentation::of_topic_default;

const MARK: &str =
    "<!-- Below: generated from broker/config/descriptions.txt and the code by the test configuration_page -->\n";

/// What a running cluster does with a dynamic broker config.
#[derive(Clone, Copy, PartialEq)]
enum Outcome {
    Rejected,
    Stored,
    Applied,
}

/// Tries a dynamic config on broker `"1"`, or on all brokers with `""`.
fn try_dynamic(node: &TestNode, broker: &str, name: &str) -> Outcome {
    let defaults = [key_spec(name).and_then(|spec| spec.default), broker_config(name).map(|key| key.default)];
    let value = Some(defaults.into_iter().flatten().next().unwrap_or("1").to_owned());
    let before = node.services.image.load().image.clone();
    let mut context = Context {
        image: &before,
        settings: &Settings::for_cluster("cluster", 1),
        now_ms: 0,
        monotonic_now: MonotonicTime::from_ms(0),
        next_offset: 0,
        random: &mut Random::new(0),
    };
    let request = ResourceChanges {
        resource: ConfigResource { resource_type: ConfigResourceType::Broker, resource_name: broker.to_owned() },
        changes: vec![ConfigChange { name: name.to_owned(), operation: ConfigOperation::Set, value: value.clone() }],
    };
    if incremental_alter_configs(&mut context, &[request], AlterOptions { validate_only: true, is_direct: false })
        .response[0]
        .result
        .is_err()
    {
        return Outcome::Rejected;
    }
    let resource_type = ConfigResourceType::Broker as i8;
    let record = ConfigRecord { resource_type, resource_name: broker.to_owned(), name: name.to_owned(), value };
    let mut delta = Delta::new(&before);
    delta.replay(&MetadataRecord::Config(record).into()).unwrap();
    let (after, touched) = delta.apply();
    let lines = LinesForTest::default();
    let _captured = lines.capture();
    node.services.replicas.apply(&before, &after, &touched);
    let is_warned = lines.text().lines().any(|line| line.contains("WARN") && line.contains(name));
    if is_warned { Outcome::Stored } else { Outcome::Applied }
}

/// The column "Dynamic".
fn scope(node: &TestNode, name: &str) -> &'static str {
    match ["", "1"].map(|broker| try_dynamic(node, broker, name)) {
        _ if name.ends_with('*') => "",
        [Outcome::Applied, _] => "cluster, broker",
        [_, Outcome::Applied] => "broker",
        _ if try_dynamic(node, "1", &format!("listener.name.plaintext.{name}")) == Outcome::Applied => "listener",
        [_, Outcome::Stored] => "stored only",
        [_, Outcome::Rejected] => "no",
    }
}

/// The defaults that the code uses in place of the key table's, and those of keys that the table does not list.
fn other_defaults() -> BTreeMap<&'static str, String> {
    let config = KafkaConfig::for_test();
    let url = [("sasl.oauthbearer.jwks.endpoint.url".to_owned(), Secret::new("file:/keys"))];
    let (_, rules, refresh) = token_rules(&ListenerKeys::of_client(url.into())).unwrap();
    let mut defaults = BTreeMap::from(settings::with_own_defaults(&config));
    defaults.extend([
        ("sasl.oauthbearer.clock.skew.seconds", rules.clock_skew_seconds.to_string()),
        ("sasl.oauthbearer.jwks.endpoint.refresh.ms", refresh.as_millis().to_string()),
        ("sasl.oauthbearer.sub.claim.name", rules.subject_claim),
    ]);
    defaults
}

fn shown_default(default: &str) -> String {
    match default {
        "" => String::new(),
        "2147483647" | "9223372036854775807" | "1.7976931348623157E308" => "max".to_owned(),
        // A long value would widen the whole column.
        _ if default.len() > 40 && default.contains(',') => format!("`{}`", default.replace(',', "`, `")),
        _ if default.len() > 40 => format!("`…{}`", default.rsplit('.').next().unwrap()),
        _ => format!("`{default}`"),
    }
}

/// The last column: why a key is ignored or refused, and its description.
fn described(name: &str, effect: Effect, text: &str) -> String {
    let (label, why) = match effect {
        Effect::Honoured => {
            assert!(!text.is_empty(), "describe {name} in broker/config/descriptions.txt");
            return text.to_owned();
        }
        Effect::NoEffect(why) => ("Ignored", why),
        Effect::Later(why) => ("Not implemented", why),
        Effect::Refused(why) => ("Refused", why),
    };
    format!("**{label}:** {why}. {text}").trim_end().to_owned()
}

/// The key and the text of a line `@KEY TEXT`.
fn entry(line: &str) -> Option<(&str, &str)> {
    let line = line.strip_prefix('@')?;
    Some(line.split_once(' ').unwrap_or((line, "")))
}

/// The description of the topic config for which a broker key is the default.
fn inherited_text(name: &str) -> Option<String> {
    let (topic_key, text) = of_topic_default(name)?;
    // The other synonyms have another unit or rank, which the topic config's text does not explain.
    let is_equivalent = topic_key.synonyms.first() == Some(&(name, Conversion::Same));
    is_equivalent.then(|| format!("{text} Topic config: `{}`.", topic_key.name))
}

fn broker_row(node: &TestNode, name: &str, read_at: Option<&str>, text: &str) -> String {
    let mut scope = scope(node, name);
    let is_applied = ["cluster, broker", "broker", "listener"].contains(&scope);
    if let Some(read_at) = read_at {
        assert!(scope.contains(read_at), "{name} is not a dynamic config at the scope {read_at}");
        scope = read_at;
    }
    let text = if text.is_empty() { inherited_text(name).unwrap_or_default() } else { text.to_owned() };
    let description = match effect(name) {
        Some(Effect::Honoured) => described(name, Effect::Honoured, &text),
        _ if is_applied => described(name, Effect::Honoured, &text) + " It has no effect in the properties file.",
        Some(effect) => described(name, effect, &text),
        None => panic!("Kedge does not know {name}: remove it from broker/config/descriptions.txt"),
    };
    let default = other_defaults().remove(name).or_else(|| Some(key_spec(name)?.default?.to_owned()));
    format!("| `{name}` | {} | {scope} | {description} |\n", shown_default(&default.unwrap_or_default()))
}

fn topic_row(key: &ConfigKey, text: &str) -> String {
    let broker_key = key.synonyms.first().map(|(name, _)| *name);
    for default in [Some(key.default), broker_key.and_then(|name| key_spec(name)?.default)].into_iter().flatten() {
        let mut log = LogConfig::default();
        log.set(key.name, default).unwrap();
        assert_eq!(log, LogConfig::default(), "logs use another default for {}", key.name);
    }
    let description = described(key.name, broker_key.and_then(effect).unwrap_or(Effect::Honoured), text);
    let broker_key = broker_key.map(|name| format!("`{name}`")).unwrap_or_default();
    format!("| `{}` | {} | {broker_key} | {description} |\n", key.name, shown_default(key.default))
}

fn group_row(name: &str, text: &str) -> String {
    if let Some(key) = kedge_config_schema::group_configs::other(name) {
        return format!(
            "| `{name}` | {} |  | {} |\n",
            shown_default(key.default),
            described(name, Effect::Honoured, text)
        );
    }
    let default = key_spec(&format!("group.{name}")).and_then(|spec| spec.default).unwrap();
    format!("| `{name}` | `{default}` | `group.{name}` | {} |\n", described(name, Effect::Honoured, text))
}

fn tables(node: &TestNode) -> String {
    let mut page = String::new();
    let mut listed = BTreeSet::new();
    for line in DESCRIPTIONS.lines().filter(|line| !line.starts_with("//")) {
        let Some((key, text)) = entry(line) else {
            page.extend([line, "\n"]);
            continue;
        };
        let (key, read_at) = key.split_once('!').map_or((key, None), |(key, read_at)| (key, Some(read_at)));
        assert!(listed.insert(key), "{key} is described twice");
        let (third_column, row) = match key.split_once(':') {
            Some(("topic", name)) => ("Broker key", topic_row(topic_config(name).expect("a topic config"), text)),
            Some((_, name)) => ("Broker key", group_row(name, text)),
            None => ("Dynamic", broker_row(node, key, read_at, text)),
        };
        if !page.ends_with("|\n") {
            page.push_str(&format!("| Key | Default | {third_column} | What Kedge does |\n|---|---|---|---|\n"));
        }
        page.push_str(&row);
    }
    let missing: Vec<String> = keys()
        .map(|spec| spec.name.to_owned())
        .chain(unlisted_keys().map(|name| if name.ends_with('.') { format!("{name}*") } else { name.to_owned() }))
        .chain(TOPIC_CONFIGS.iter().map(|key| format!("topic:{}", key.name)))
        .chain(kedge_config_schema::group_configs::names().map(|name| format!("group:{name}")))
        .filter(|key| !listed.contains(key.as_str()))
        .collect();
    assert!(missing.is_empty(), "add to broker/config/descriptions.txt: {missing:?}");
    page.push_str("\n| Old key | Current key |\n|---|---|\n");
    page.extend(old_spellings().map(|(old, new)| format!("| `{old}` | `{new}` |\n")));
    page
}

#[tokio::test]
async fn the_configuration_page_lists_every_key() {
    // With only one subscriber in the process, `tracing` lets a parallel test disable a log line for all threads.
    let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::default());
    let node = TestNode::start(Dialect::kraft(MetadataVersion::LATEST)).await;
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/configuration.md");
    let found = fs::read_to_string(path).unwrap();
    let (introduction, _) = found.split_once(MARK).expect("a mark above the tables");
    let wanted = format!("{introduction}{MARK}{}", tables(&node));
    if env::var_os("KEDGE_WRITE_DOCS").is_some() {
        fs::write(path, &wanted).unwrap();
    }
    assert!(
        fs::read_to_string(path).unwrap() == wanted,
        "docs/configuration.md is stale: KEDGE_WRITE_DOCS=1 cargo test -p kedge-api --lib configuration_page"
    );
}
