//! "Honoured" is a claim. Here every key that makes it is tied to the code that reads it, and every key of the tutorials to the test
//! that sees its effect.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use kedge_config_schema::group_configs::{NUMBERS, broker_properties};

use crate::{kafka_config::FIELD_KEYS, *};

/// Keys without a field of their own type: what stands where the effect is.
const COMBINED_READERS: &[(&str, &str)] = &[
    ("advertised.listeners", ".advertised_listeners"),
    ("authorizer.zookeeper.url", "Place::read"),
    ("broker.id", ".node_id"),
    ("broker.id.generation.enable", "\"broker.id.generation.enable\""),
    ("compression.type", "config.compression"),
    ("config.providers", "PROVIDERS"),
    ("connections.max.reauth.ms", "\"connections.max.reauth.ms\""),
    ("controller.listener.names", ".controller_listener_names"),
    ("controller.quorum.bootstrap.servers", ".controller_quorum_bootstrap_servers"),
    ("controller.quorum.voters", ".controller_quorum_voters"),
    ("delegation.token.master.key", "\"delegation.token.master.key\""),
    ("delegation.token.secret.key", "\"delegation.token.secret.key\""),
    ("inter.broker.listener.name", ".inter_broker_listener_name"),
    ("kedge.admin.listen", ".admin_listen"),
    ("kedge.ssl.kernel.enable", "\"kedge.ssl.kernel.enable\""),
    ("listener.security.protocol.map", ".security_protocol"),
    ("listeners", "broker_listeners"),
    ("log.cleaner.delete.retention.ms", ".delete_retention_ms"),
    ("log.cleaner.max.compaction.lag.ms", ".max_compaction_lag_ms"),
    ("log.cleaner.min.cleanable.ratio", ".min_cleanable_dirty_ratio"),
    ("log.cleaner.min.compaction.lag.ms", ".min_compaction_lag_ms"),
    ("log.cleanup.policy", ".cleanup_delete"),
    ("log.dir", ".log_dirs"),
    ("log.dirs", ".log_dirs"),
    ("log.flush.interval.messages", ".flush_messages"),
    ("log.flush.interval.ms", ".flush_ms"),
    ("log.index.interval.bytes", ".index_interval_bytes"),
    ("log.index.size.max.bytes", ".segment_index_bytes"),
    ("log.message.downconversion.enable", ".message_downconversion_enable"),
    ("log.message.timestamp.after.max.ms", ".message_timestamp_after_max_ms"),
    ("log.message.timestamp.before.max.ms", ".message_timestamp_before_max_ms"),
    ("log.message.timestamp.difference.max.ms", ".message_timestamp_before_max_ms"),
    ("log.message.timestamp.type", ".message_timestamp_type"),
    ("log.retention.bytes", ".retention_bytes"),
    ("log.retention.hours", ".retention_ms"),
    ("log.retention.minutes", ".retention_ms"),
    ("log.retention.ms", ".retention_ms"),
    ("log.roll.hours", ".segment_ms"),
    ("log.roll.ms", ".segment_ms"),
    ("log.segment.bytes", ".segment_bytes"),
    ("log.segment.delete.delay.ms", ".file_delete_delay_ms"),
    ("max.connections.per.ip.overrides", ".max_connections_per_ip_overrides"),
    ("message.max.bytes", ".max_message_bytes"),
    ("max.decompressed.message.bytes", ".max_decompressed_message_bytes"),
    ("metadata.log.dir", ".metadata_log_dir"),
    ("node.id", ".node_id"),
    ("password.encoder.cipher.algorithm", "\"password.encoder.cipher.algorithm\""),
    ("password.encoder.iterations", "\"password.encoder.iterations\""),
    ("password.encoder.key.length", "\"password.encoder.key.length\""),
    ("password.encoder.keyfactory.algorithm", "\"password.encoder.keyfactory.algorithm\""),
    ("password.encoder.old.secret", "\"password.encoder.old.secret\""),
    ("password.encoder.secret", "\"password.encoder.secret\""),
    ("process.roles", ".process_roles"),
    ("reserved.broker.max.id", "\"reserved.broker.max.id\""),
    ("sasl.enabled.mechanisms", "\"sasl.enabled.mechanisms\""),
    ("sasl.jaas.config", "\"sasl.jaas.config\""),
    ("sasl.kerberos.principal.to.local.rules", "\"sasl.kerberos.principal.to.local.rules\""),
    ("sasl.kerberos.service.name", "\"sasl.kerberos.service.name\""),
    ("sasl.mechanism.controller.protocol", "\"sasl.mechanism.controller.protocol\""),
    ("sasl.mechanism.inter.broker.protocol", "\"sasl.mechanism.inter.broker.protocol\""),
    ("security.inter.broker.protocol", ".inter_broker_listener_name"),
    ("ssl.allow.dn.changes", "\"ssl.allow.dn.changes\""),
    ("ssl.allow.san.changes", "\"ssl.allow.san.changes\""),
    ("ssl.cipher.suites", "\"ssl.cipher.suites\""),
    ("ssl.client.auth", "\"ssl.client.auth\""),
    ("ssl.enabled.protocols", "\"ssl.enabled.protocols\""),
    ("ssl.endpoint.identification.algorithm", "\"ssl.endpoint.identification.algorithm\""),
    ("ssl.key.password", "\"ssl.key.password\""),
    ("ssl.keystore.certificate.chain", "\"ssl.keystore.certificate.chain\""),
    ("ssl.keystore.key", "\"ssl.keystore.key\""),
    ("ssl.keystore.location", "\"ssl.keystore.location\""),
    ("ssl.keystore.password", "\"ssl.keystore.password\""),
    ("ssl.principal.mapping.rules", "\"ssl.principal.mapping.rules\""),
    ("ssl.protocol", "\"ssl.protocol\""),
    ("ssl.truststore.certificates", "\"ssl.truststore.certificates\""),
    ("ssl.truststore.location", "\"ssl.truststore.location\""),
    ("ssl.truststore.password", "\"ssl.truststore.password\""),
    ("unclean.leader.election.enable", "\"unclean.leader.election.enable\""),
    ("zookeeper.connect", ".zookeeper_connect"),
    ("zookeeper.set.acl", "Access::read"),
    ("zookeeper.ssl.client.enable", "Access::read"),
];

/// What becomes of a key of the tutorials, and the test that sees it.
enum Seen {
    /// It has its effect, seen by these tests.
    Honoured(&'static [&'static str]),
    /// Read as today's key, whose effect these tests see; a log line says so.
    Translated(&'static [&'static str]),
    /// A log line, and no effect.
    Accepted,
}

/// Every key of the tutorials' table.
const TUTORIAL_KEYS: &[(&str, Seen)] = &[
    ("broker.id", Seen::Honoured(&["tut1_master_with_21_old_keys"])),
    (
        "log.dirs",
        Seen::Honoured(&[
            "plain_files_in_a_log_directory_are_left_alone",
            "what_does_not_belong_stops_the_start",
            "a_directory_in_use_is_refused",
        ]),
    ),
    ("num.partitions", Seen::Honoured(&["create_places_and_assigns", "settings_reach_their_parts"])),
    ("zookeeper.connect", Seen::Honoured(&["tut0_four_keys_on_an_external_zookeeper"])),
    ("zookeeper.connection.timeout.ms", Seen::Honoured(&["a_start_waits_as_long_as_its_key_says_and_is_never_silent"])),
    ("port", Seen::Translated(&["old_spellings_give_way_to_new_ones"])),
    ("num.network.threads", Seen::Accepted),
    ("num.io.threads", Seen::Accepted),
    ("socket.send.buffer.bytes", Seen::Honoured(&["sockets_have_the_buffers_that_the_keys_ask_for"])),
    ("socket.receive.buffer.bytes", Seen::Honoured(&["sockets_have_the_buffers_that_the_keys_ask_for"])),
    ("socket.request.max.bytes", Seen::Honoured(&["a_frame_above_the_bound_closes_its_connection_and_is_logged"])),
    ("log.flush.interval.messages", Seen::Honoured(&["flush_follows_its_configs"])),
    ("log.flush.interval.ms", Seen::Honoured(&["flush_follows_its_configs"])),
    (
        "log.retention.hours",
        Seen::Honoured(&[
            "times_of_logs_follow_the_finest_unit",
            "eight_days_cut_a_deleted_topic_and_no_compacted_one",
        ]),
    ),
    ("log.retention.bytes", Seen::Honoured(&["retention_never_passes_the_high_watermark_and_keeps_enough_bytes"])),
    ("log.segment.bytes", Seen::Honoured(&["segments_roll_by_size_and_reads_cross_them"])),
    ("num.replica.fetchers", Seen::Honoured(&["settings_reach_their_parts"])),
    ("log.cleanup.interval.mins", Seen::Translated(&["settings_reach_their_parts"])),
    ("kafka.metrics.polling.interval.secs", Seen::Accepted),
    ("kafka.metrics.reporters", Seen::Accepted),
    ("kafka.csv.metrics.dir", Seen::Accepted),
    ("kafka.csv.metrics.reporter.enabled", Seen::Accepted),
    ("advertised.listeners", Seen::Honoured(&["tut3_a_combined_kraft_node", "contradictions_name_the_key"])),
    ("process.roles", Seen::Honoured(&["tut3_a_combined_kraft_node"])),
    ("node.id", Seen::Honoured(&["tut3_a_combined_kraft_node"])),
    ("controller.quorum.voters", Seen::Honoured(&["contradictions_name_the_key"])),
    ("listeners", Seen::Honoured(&["tut3_a_combined_kraft_node"])),
    ("inter.broker.listener.name", Seen::Honoured(&["contradictions_name_the_key"])),
    ("controller.listener.names", Seen::Honoured(&["contradictions_name_the_key"])),
    ("listener.security.protocol.map", Seen::Honoured(&["contradictions_name_the_key"])),
    ("num.recovery.threads.per.data.dir", Seen::Honoured(&["settings_reach_their_parts"])),
    (
        "offsets.topic.replication.factor",
        Seen::Honoured(&["the_offsets_topic_is_created_by_its_keys", "a_shortage_of_brokers_is_told_in_apaches_words"]),
    ),
    ("transaction.state.log.replication.factor", Seen::Honoured(&["other_topics_are_created_by_this_brokers_keys"])),
    ("transaction.state.log.min.isr", Seen::Honoured(&["other_topics_are_created_by_this_brokers_keys"])),
    ("log.retention.check.interval.ms", Seen::Honoured(&["settings_reach_their_parts"])),
    ("group.initial.rebalance.delay.ms", Seen::Honoured(&["a_group_forms_and_a_silent_member_is_dropped"])),
];

fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Every Rust source under some folders of the workspace, with its path from the workspace's root.
fn sources(folders: &[&str]) -> Vec<(String, String)> {
    let root = workspace();
    let mut found = Vec::new();
    let mut folders: Vec<PathBuf> = folders.iter().map(|folder| root.join(folder)).collect();
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display())) {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let name = path.strip_prefix(&root).unwrap().display().to_string();
                found.push((name, std::fs::read_to_string(&path).unwrap()));
            }
        }
    }
    found
}

/// Whether a text holds a word that goes no further to the right.
fn holds_word(text: &str, word: &str) -> bool {
    text.match_indices(word).any(|(at, _)| {
        let next = text[at + word.len()..].chars().next();
        !next.is_some_and(|next| next.is_alphanumeric() || next == '_')
    })
}

#[test]
fn every_honoured_key_is_read_where_it_takes_effect() {
    let all = sources(&["broker", "metadata/controller/src", "metadata/raft/src"]);
    let code: Vec<&(String, String)> = all
        .iter()
        .filter(|(name, _)| {
            !name.contains("test") && !name.ends_with("config/src/keys.rs") && !name.ends_with("/kafka_config.rs")
        })
        .filter(|(name, _)| !name.ends_with("log/src/config.rs") && !name.starts_with("broker/protocol/"))
        .collect();
    let outside: Vec<&&(String, String)> =
        code.iter().filter(|(name, _)| !name.starts_with("broker/config/")).collect();
    // The controller looks these up by name.
    let of_groups = BTreeSet::from_iter(NUMBERS.iter().flat_map(|(name, ..)| broker_properties(name)));
    let mut unread = Vec::new();
    for spec in keys().filter(|spec| spec.effect == Effect::Honoured && !of_groups.contains(spec.name)) {
        let is_read = if FIELD_KEYS.iter().any(|field| field.name == spec.name) {
            let field = format!(".{}", spec.name.replace('.', "_"));
            outside.iter().any(|(_, text)| holds_word(text, &field))
        } else {
            let reader = COMBINED_READERS.iter().find(|(key, _)| *key == spec.name).map(|(_, reader)| *reader);
            reader.is_some_and(|reader| code.iter().any(|(_, text)| holds_word(text, reader)))
        };
        if !is_read {
            unread.push(spec.name);
        }
    }
    assert_eq!(
        unread,
        Vec::<&str>::new(),
        "honoured, but read by nobody: give them their effect, or say NotYet in keys.rs"
    );
    for (key, _) in COMBINED_READERS {
        assert_eq!(key_spec(key).map(|spec| spec.effect), Some(Effect::Honoured), "{key}");
    }
}

#[test]
fn every_key_of_the_tutorials_does_what_its_table_says() {
    let tests: BTreeSet<String> = sources(&["broker", "metadata/controller/tests"])
        .iter()
        .flat_map(|(_, text)| text.lines())
        .filter_map(|line| line.trim_start().strip_prefix("async ").or(Some(line.trim_start()))?.strip_prefix("fn "))
        .filter_map(|line| Some(line.split_once('(')?.0.to_owned()))
        .collect();
    for (key, seen) in TUTORIAL_KEYS {
        let value = match key_spec(key).map(|spec| spec.kind) {
            Some(Kind::Boolean) => "false",
            Some(Kind::String | Kind::List) => "x",
            _ => "7",
        };
        let properties = Properties::parse(&format!("{key}={value}")).unwrap();
        let verdict = judge_lines(&properties, &[]).remove(0).verdict;
        let proofs: &[&str] = match (seen, verdict) {
            (Seen::Honoured(proofs), Verdict::Honoured) | (Seen::Translated(proofs), Verdict::Translated { .. }) => {
                proofs
            }
            (Seen::Accepted, Verdict::NoEffect(_) | Verdict::NotYet(_)) => &[],
            (_, verdict) => panic!("{key}: {verdict}"),
        };
        for proof in proofs {
            assert!(tests.contains(*proof), "{key}: there is no test {proof}");
        }
    }
}

/// Each key of the five files is in the table.
#[test]
fn the_table_has_every_key_of_the_files() {
    for text in [
        include_str!("../../../../compat-tests/tutorials/tut0-broker.properties"),
        include_str!("../../../../compat-tests/tutorials/tut1-master.properties"),
        include_str!("../../../../compat-tests/tutorials/tut1-slave1.properties"),
        include_str!("../../../../compat-tests/tutorials/tut1-slave2.properties"),
        include_str!("../../../../compat-tests/tutorials/tut3-server.properties"),
    ] {
        for entry in Properties::parse(text).unwrap().entries() {
            let is_there = TUTORIAL_KEYS.iter().any(|(key, _)| *key == entry.key.trim());
            assert!(is_there, "{} is in no row", entry.key);
        }
    }
}

#[test]
fn every_honoured_security_key_outside_the_table_is_read() {
    let sources = sources(&["broker/security/src/sasl", "metadata/zookeeper/src/client", "migration/inspect/src/tree"]);
    let code: String = sources.iter().filter_map(|(_, text)| text.split("#[cfg(test)]").next()).collect();
    for (key, _) in keys::UNLISTED_KEYS.iter().filter(|(_, effect)| *effect == Effect::Honoured) {
        let short = key.trim_start_matches("sasl.oauthbearer.").trim_start_matches("zookeeper.ssl.");
        assert!([*key, short].iter().any(|name| code.contains(&format!("\"{name}\""))), "{key} is read by nobody");
    }
}

#[test]
fn the_defaults_and_bounds_of_group_configs_are_those_of_their_broker_keys() {
    for (name, default, range) in NUMBERS {
        let [value, lowest, highest] = broker_properties(name).map(|key| key_spec(&key)?.default?.parse::<i64>().ok());
        assert_eq!(value, Some(*default), "{name}");
        assert!(lowest.is_none_or(|it| it == *range.start()) && highest.is_none_or(|it| it == *range.end()), "{name}");
    }
}
