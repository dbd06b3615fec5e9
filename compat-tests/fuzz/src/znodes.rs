//! Kafka's znodes. The input is a path, a line break and the data. The znode is decoded alone, and then as a part of a valid tree.

use std::fmt::Debug;

use kedge_metadata_state::image::SecurityImage;
use kedge_zookeeper::{
    ops::Stat,
    tree::{Tree, read_image},
    znodes::{self, Malformed, ProducerIdBlockZnode, StateZnode, Subject, TopicZnode},
};

/// The tree in which the input replaces or adds a znode.
const TREE: &[(&str, &str)] = &[
    (znodes::CLUSTER_ID, r#"{"version":"1","id":"AAAAAAAAAAAAAAAAAAAAAg"}"#),
    (znodes::CONTROLLER_EPOCH, "3"),
    (
        "/brokers/topics/t",
        r#"{"partitions":{"0":[1,2]},"topic_id":"BAAAAAAAAAAAAAAAAAAAAg","adding_replicas":{"0":[2]},"version":3}"#,
    ),
    (
        "/brokers/topics/t/partitions/0/state",
        r#"{"controller_epoch":3,"leader":1,"leader_recovery_state":1,"leader_epoch":2147483647,"isr":[1]}"#,
    ),
    ("/config/topics/t", r#"{"version":1,"config":{"retention.ms":"1"}}"#),
];

const MORE_SEEDS: &[(&str, &str)] = &[
    ("/brokers/ids/1", r#"{"version":1,"host":"h","port":1,"jmx_port":-1}"#),
    (
        "/brokers/ids/2",
        r#"{"version":5,"endpoints":["A://[::1]:1"],"listener_security_protocol_map":{"A":"SSL"},"rack":"r","jmx_port":1,
        "features":{"f":{"min_version":1,"max_version":2}}}"#,
    ),
    (znodes::CONTROLLER, r#"{"version":2,"brokerid":1,"kraftControllerEpoch":-1}"#),
    (znodes::FEATURE, r#"{"version":2,"features":{"f":{"max_version_level":1}}}"#),
    (znodes::PRODUCER_ID_BLOCK, r#"{"broker":1,"block_start":"0","block_end":"9223372036854775806"}"#),
    (znodes::REASSIGN_PARTITIONS, r#"{"partitions":[{"topic":"t","partition":0,"replicas":[2]}]}"#),
    (znodes::ISR_NOTICES, r#"{"partitions":[{"topic":"t","partition":0}]}"#),
    (znodes::LOG_DIR_NOTICES, r#"{"broker":1}"#),
    (znodes::CONFIG_CHANGES, r#"{"version":2,"entity_path":"users/a"}"#),
    (znodes::ACL_CHANGES[0], "Topic:t"),
    (znodes::ACL_CHANGES[1], r#"{"version":1,"resourceType":"TOPIC","name":"t","patternType":"PREFIXED"}"#),
    ("/config/brokers/<default>", r#"{"config":{"a":"\u00e9\n"}}"#),
    ("/config/users/a%20b/clients/<default>", r#"{"config":{"producer_byte_rate":"1024","request_percentage":"1.5"}}"#),
    ("/config/users/a", r#"{"config":{"SCRAM-SHA-256":"salt=YQ==,stored_key=Yg==,server_key=Yw==,iterations=4096"}}"#),
    ("/config/ips/127.0.0.1", r#"{"config":{"connection_creation_rate":"10"}}"#),
    (
        "/kafka-acl/Topic/t",
        r#"{"version":1,"acls":[{"principal":"User:a","permissionType":"Allow","host":"*","operation":"Read"}]}"#,
    ),
    (
        "/delegation_token/tokens/id",
        r#"{"version":3,"tokenId":"id","owner":"User%3Aa","tokenRequester":"User%3Aa","renewers":["User%3Ab"],
        "issueTimestamp":1,"expiryTimestamp":2,"maxTimestamp":3}"#,
    ),
];

pub(crate) fn run(input: &[u8]) -> bool {
    let Some(end) = input.iter().position(|byte| *byte == b'\n') else { return false };
    let Ok(path) = str::from_utf8(&input[..end]) else { return false };
    let data = &input[end + 1..];
    if !is_valid_in_zookeeper(path) {
        return false;
    }
    assert_eq!(znodes::security::desanitize(&znodes::security::sanitize(path)).as_deref(), Some(path));
    let is_decoded = decode(path, data);

    let mut tree = Tree::new();
    for (path, data) in TREE.iter().map(|(path, data)| (*path, data.as_bytes())).chain([(path, data)]) {
        for (end, _) in path.match_indices('/').skip(1) {
            if !tree.contains(&path[..end]) {
                tree.insert(&path[..end], Vec::new(), Stat::default());
            }
        }
        tree.insert(path, data.to_vec(), Stat::default());
    }
    read_image(&tree).bad.is_empty() && is_decoded
}

fn is_valid_in_zookeeper(path: &str) -> bool {
    let is_name = |name: &str| !matches!(name, "" | "." | "..") && !name.contains(char::is_control);
    path.strip_prefix('/').is_some_and(|names| names.split('/').all(is_name))
}

fn decode(path: &str, data: &[u8]) -> bool {
    if let Ok(Some(subject)) = Subject::at(path) {
        return decode_security(&subject, data);
    }
    match path {
        znodes::CLUSTER_ID => round_trip(data, znodes::decode_cluster_id, |id| znodes::encode_cluster_id(id)),
        znodes::CONTROLLER_EPOCH => {
            round_trip(data, znodes::decode_controller_epoch, |epoch| znodes::encode_controller_epoch(*epoch))
        }
        znodes::MIGRATION => round_trip(data, znodes::decode_migration, znodes::encode_migration),
        znodes::REASSIGN_PARTITIONS => {
            round_trip(data, znodes::decode_reassignment, |requests| znodes::encode_reassignment(requests))
        }
        znodes::PRODUCER_ID_BLOCK => round_trip(data, ProducerIdBlockZnode::decode, |block| {
            block.iter().flat_map(ProducerIdBlockZnode::encode).collect()
        }),
        znodes::CONTROLLER => znodes::decode_controller(data).is_ok(),
        znodes::FEATURE => znodes::decode_feature(data).is_ok(),
        znodes::ISR_NOTICES => znodes::decode_isr_notice(data).is_ok(),
        znodes::LOG_DIR_NOTICES => znodes::decode_log_dir_notice(data).is_ok(),
        _ if path.ends_with("changes") => Subject::of_notice(path, data).is_some(),
        _ if path.starts_with(znodes::BROKER_IDS) => znodes::decode_broker(1, 1, data).is_ok(),
        _ if path.ends_with("/state") => round_trip(data, StateZnode::decode, StateZnode::encode),
        _ if path.starts_with(znodes::TOPICS) => round_trip(data, TopicZnode::decode, TopicZnode::encode),
        _ => round_trip(data, znodes::decode_config, |config| znodes::encode_config(config.iter())),
    }
}

fn decode_security(subject: &Subject, data: &[u8]) -> bool {
    let mut content = SecurityImage::default();
    if subject.decode(data, &mut content).is_err() {
        return false;
    }
    let mut again = SecurityImage::default();
    if let Some(encoded) = subject.encode(&content) {
        subject.decode(&encoded, &mut again).unwrap();
    }
    assert_eq!(subject.encode(&again), subject.encode(&content));
    // Byte rates are written as integers, so only the keys of quotas must come back exactly.
    assert!(again.client_quotas.keys().eq(content.client_quotas.keys()));
    again.client_quotas.clone_from(&content.client_quotas);
    assert_eq!(again, content);
    true
}

fn round_trip<T: Debug + PartialEq>(
    data: &[u8],
    decode: fn(&[u8]) -> Result<T, Malformed>,
    encode: fn(&T) -> Vec<u8>,
) -> bool {
    let Ok(value) = decode(data) else { return false };
    assert_eq!(decode(&encode(&value)), Ok(value));
    true
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let migration = znodes::encode_migration(&znodes::NO_PROGRESS);
    let literal = TREE.iter().chain(MORE_SEEDS).map(|(path, data)| (*path, data.as_bytes()));
    literal
        .chain([(znodes::MIGRATION, &migration[..])])
        .map(|(path, data)| [path.as_bytes(), b"\n", data].concat())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_producer_id_block_without_a_next_id_is_refused() {
        for (block_end, is_accepted) in [(i64::MAX - 1, true), (i64::MAX, false)] {
            let data = ProducerIdBlockZnode { broker_id: 1, block_start: 0, block_end }.encode();
            assert_eq!(run(&[znodes::PRODUCER_ID_BLOCK.as_bytes(), b"\n", &data].concat()), is_accepted);
        }
    }
}
