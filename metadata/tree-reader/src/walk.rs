//! Decodes each znode according to its path.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::{
    read::{RawNode, RawTree},
    summary::{
        AclSummary, BadZnode, BrokerSummary, ControllerSummary, EndpointSummary, MigrationSummary, PartitionSummary,
        StateSummary, Summary, TokenSummary, TopicSummary,
    },
};

/// The data or the name of a znode is invalid. Reading it again does not help.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DecodeError(String);

impl From<String> for DecodeError {
    fn from(problem: String) -> DecodeError {
        DecodeError(problem)
    }
}

impl From<&str> for DecodeError {
    fn from(problem: &str) -> DecodeError {
        DecodeError(problem.to_owned())
    }
}

/// Decodes all znodes that were read.
pub fn summarize(tree: &RawTree) -> Summary {
    let mut summary = Summary { znodes: tree.nodes.len(), ..Summary::default() };
    for (path, node) in &tree.nodes {
        let data = node.data.as_deref().unwrap_or_default();
        let parts: Vec<&str> = path.trim_start_matches('/').split('/').collect();
        if let Err(DecodeError(problem)) = read_znode(&parts, node, data, &mut summary) {
            summary.bad.push(BadZnode { path: path.clone(), problem });
        }
    }
    summary
}

fn read_znode(parts: &[&str], node: &RawNode, data: &[u8], summary: &mut Summary) -> Result<(), DecodeError> {
    match parts {
        ["cluster", "id"] => summary.cluster_id = Some(text_field(data, "id")?),
        ["controller_epoch"] => {
            let digits = std::str::from_utf8(data).ok().and_then(|digits| digits.parse().ok());
            summary.controller_epoch = Some(digits.ok_or("not a number")?);
        }
        ["controller"] => summary.controller = Some(controller(node, data)?),
        ["migration"] => summary.migration = migration(node, data)?,
        ["brokers", "ids", id] => {
            let id: i32 = id.parse().map_err(|_| "not a broker ID")?;
            // It is registered, whatever its document says.
            let found = summary.brokers.entry(id).or_default();
            found.czxid = node.czxid;
            broker(data, found)?;
        }
        ["brokers", "seqid"] => summary.generated_broker_ids = node.zk_version,
        ["brokers", "topics", name] => topic(data, summary.topics.entry((*name).to_owned()).or_default())?,
        ["brokers", "topics", name, "partitions", index, "state"] => {
            let state = state(data, node.zk_version)?;
            let index: i32 = index.parse().map_err(|_| "not a partition")?;
            // A parent comes before its children in the map, so the assignment is there.
            let topic = summary.topics.entry((*name).to_owned()).or_default();
            topic.partitions.entry(index).or_default().state = Some(state);
        }
        // Only a parent: Kafka never reads its data.
        ["config", "users", _, "clients"] => {}
        ["config", kind @ ("topics" | "brokers" | "users" | "clients" | "ips"), rest @ ..] if !rest.is_empty() => {
            let config = config(data)?;
            if !config.is_empty() {
                summary.configs.insert(format!("{kind}/{}", rest.join("/")), config);
            }
        }
        ["latest_producer_id_block"] if !data.is_empty() => {
            let end = text_field(data, "block_end")?;
            summary.last_producer_id = Some(end.parse().map_err(|_| "block_end is not a number")?);
        }
        ["admin", "delete_topics", name] => _ = summary.deletions.insert((*name).to_owned()),
        ["admin", "reassign_partitions"] if !data.is_empty() => {
            summary.reassignment_requests = reassignment_requests(data)?;
        }
        ["kafka-acl", kind, name] if !data.is_empty() => summary.acls.extend(acls(data, kind, name, false)?),
        ["kafka-acl-extended", "prefixed", kind, name] if !data.is_empty() => {
            summary.acls.extend(acls(data, kind, name, true)?);
        }
        ["consumers", group, "offsets", _, _] => {
            *summary.consumer_offsets.entry((*group).to_owned()).or_default() += 1;
        }
        ["consumers", group, "ids", _] => *summary.consumer_members.entry((*group).to_owned()).or_default() += 1,
        ["delegation_token", "tokens", id] => {
            summary.delegation_tokens.insert((*id).to_owned(), token(data)?);
        }
        _ => {}
    }
    Ok(())
}

fn controller(node: &RawNode, data: &[u8]) -> Result<ControllerSummary, DecodeError> {
    let json = document(data)?;
    let kraft_epoch = match json.get("kraftControllerEpoch") {
        None => -1,
        Some(_) => int(&json, "kraftControllerEpoch")?,
    };
    Ok(ControllerSummary { node_id: int(&json, "brokerid")?, kraft_epoch, is_ephemeral: node.ephemeral_owner != 0 })
}

fn migration(node: &RawNode, data: &[u8]) -> Result<MigrationSummary, DecodeError> {
    if data.is_empty() {
        return Ok(MigrationSummary::Empty);
    }
    let json = document(data)?;
    let version = number(&json, "version")?;
    if version != 0 {
        return Err(DecodeError(format!("version {version} is not 0")));
    }
    Ok(MigrationSummary::Content {
        controller_id: int(&json, "kraft_controller_id")?,
        controller_epoch: int(&json, "kraft_controller_epoch")?,
        metadata_offset: number(&json, "kraft_metadata_offset")?,
        metadata_epoch: int(&json, "kraft_metadata_epoch")?,
        zk_version: node.zk_version,
    })
}

/// Version 1 knows one plain listener; every later one lists its endpoints, protocols by name from version 4 on.
fn broker(data: &[u8], broker: &mut BrokerSummary) -> Result<(), DecodeError> {
    let json = document(data)?;
    broker.jmx_port = json.get("jmx_port").and_then(Value::as_u64).and_then(|port| port.try_into().ok());
    if number(&json, "version")? < 2 {
        let host = json.get("host").and_then(Value::as_str).ok_or("host is missing or not a string")?;
        let plain = "PLAINTEXT".to_owned();
        broker.endpoints.push(EndpointSummary {
            listener_name: plain.clone(),
            host: host.to_owned(),
            port: u16::try_from(number(&json, "port")?).map_err(|_| "port is out of range")?,
            security_protocol: plain,
        });
        return Ok(());
    }
    let protocols = json.get("listener_security_protocol_map");
    let endpoints = json.get("endpoints").and_then(Value::as_array).ok_or("endpoints is not a list")?;
    for text in endpoints {
        let text = text.as_str().ok_or("an endpoint is not a string")?;
        let not_one = || format!("{text:?} is not an endpoint");
        let (name, address) = text.split_once("://").ok_or_else(not_one)?;
        let (host, port) = address.rsplit_once(':').ok_or_else(not_one)?;
        let named = protocols.and_then(|protocols| protocols.get(name)).and_then(Value::as_str);
        broker.endpoints.push(EndpointSummary {
            listener_name: name.to_uppercase(),
            host: host.trim_start_matches('[').trim_end_matches(']').to_owned(),
            port: port.parse().map_err(|_| not_one())?,
            security_protocol: named.unwrap_or(name).to_owned(),
        });
    }
    let features = json.get("features").and_then(Value::as_object);
    for (name, levels) in features.into_iter().flatten() {
        let levels = (int(levels, "min_version")?, int(levels, "max_version")?);
        broker.features.insert(name.clone(), levels);
    }
    Ok(())
}

fn topic(data: &[u8], topic: &mut TopicSummary) -> Result<(), DecodeError> {
    let json = document(data)?;
    topic.topic_id = match json.get("topic_id") {
        None => None,
        Some(Value::String(id)) => Some(id.clone()),
        Some(_) => return Err("topic_id is not a string".into()),
    };
    type List = fn(&mut PartitionSummary) -> &mut Vec<i32>;
    let lists: [(&str, List); 3] = [
        ("partitions", |partition| &mut partition.replicas),
        ("adding_replicas", |partition| &mut partition.adding_replicas),
        ("removing_replicas", |partition| &mut partition.removing_replicas),
    ];
    for (key, list) in lists {
        let Some(assignment) = json.get(key) else { continue };
        for (index, replicas) in assignment.as_object().ok_or_else(|| format!("{key} is not an object"))? {
            let index: i32 = index.parse().map_err(|_| format!("{index:?} in {key} is not a partition"))?;
            *list(topic.partitions.entry(index).or_default()) = ids(replicas)?;
        }
    }
    Ok(())
}

fn state(data: &[u8], zk_version: i32) -> Result<StateSummary, DecodeError> {
    let json = document(data)?;
    let leader_recovery_state = match json.get("leader_recovery_state").map(Value::as_i64) {
        None | Some(Some(0)) => 0,
        Some(Some(1)) => 1,
        Some(_) => return Err("leader_recovery_state is neither 0 nor 1".into()),
    };
    Ok(StateSummary {
        leader: int(&json, "leader")?,
        leader_epoch: int(&json, "leader_epoch")?,
        isr: ids(json.get("isr").unwrap_or(&Value::Null))?,
        controller_epoch: int(&json, "controller_epoch")?,
        leader_recovery_state,
        zk_version,
    })
}

/// No data, or nothing but a version, means no config. Unlike in Kafka, malformed data is an error: a copy would lose its overrides.
fn config(data: &[u8]) -> Result<BTreeMap<String, String>, DecodeError> {
    if data.is_empty() {
        return Ok(BTreeMap::new());
    }
    let json = document(data)?;
    if json.as_object().into_iter().flatten().all(|(key, value)| key == "version" || value.is_null()) {
        return Ok(BTreeMap::new());
    }
    let entries = json.get("config").and_then(Value::as_object).ok_or("config is missing or not an object")?;
    let entry = |(key, value): (&String, &Value)| match value {
        Value::String(value) => Ok((key.clone(), value.clone())),
        _ => Err(DecodeError(format!("{key} is not a string"))),
    };
    entries.iter().map(entry).collect()
}

fn acls(data: &[u8], kind: &str, name: &str, is_prefix: bool) -> Result<Vec<AclSummary>, DecodeError> {
    let json = document(data)?;
    let entries = json.get("acls").and_then(Value::as_array).ok_or("acls is not a list")?;
    let entry = |entry: &Value| {
        let text = |key: &str| {
            let text = entry.get(key).and_then(Value::as_str);
            text.map(str::to_owned).ok_or_else(|| format!("{key} of an ACL is missing or not a string"))
        };
        Ok(AclSummary {
            resource_type: kind.to_owned(),
            resource_name: name.to_owned(),
            is_prefix,
            principal: text("principal")?,
            host: text("host")?,
            operation: text("operation")?,
            permission: text("permissionType")?,
        })
    };
    entries.iter().map(entry).collect()
}

fn token(data: &[u8]) -> Result<TokenSummary, DecodeError> {
    let json = document(data)?;
    let owner = unescaped(&text_field(data, "owner")?)?;
    let renewers = json.get("renewers").and_then(Value::as_array).ok_or("renewers is not a list")?;
    let renewer = |renewer: &Value| unescaped(renewer.as_str().ok_or("a renewer is not a string")?);
    Ok(TokenSummary {
        requester: match json.get("tokenRequester") {
            Some(_) => unescaped(&text_field(data, "tokenRequester")?)?,
            None => owner.clone(),
        },
        owner,
        renewers: renewers.iter().map(renewer).collect::<Result<_, _>>()?,
        issued: number(&json, "issueTimestamp")?,
        ends: number(&json, "maxTimestamp")?,
        expires: number(&json, "expiryTimestamp")?,
    })
}

/// A name as it was before Kafka escaped it for a path: `%20` for a blank, and so on.
///
/// # Errors
/// It is no text.
pub fn unescaped(name: &str) -> Result<String, DecodeError> {
    let name = name.replace('+', " ");
    let (first, escapes) = name.split_once('%').map_or((name.as_str(), None), |(first, rest)| (first, Some(rest)));
    let mut bytes = first.as_bytes().to_vec();
    for escape in escapes.into_iter().flat_map(|escapes| escapes.split('%')) {
        let code = escape.get(..2).and_then(|digits| u8::from_str_radix(digits, 16).ok());
        bytes.push(code.ok_or_else(|| format!("{name:?} is not escaped the way Kafka escapes names"))?);
        bytes.extend_from_slice(&escape.as_bytes()[2..]);
    }
    String::from_utf8(bytes).map_err(|_| DecodeError(format!("{name:?} is not valid UTF-8 after unescaping")))
}

fn reassignment_requests(data: &[u8]) -> Result<Vec<(String, i32)>, DecodeError> {
    let json = document(data)?;
    let partitions = json.get("partitions").and_then(Value::as_array).ok_or("partitions is not a list")?;
    let request = |partition: &Value| {
        let topic = partition.get("topic").and_then(Value::as_str).ok_or("topic is missing or not a string")?;
        Ok((topic.to_owned(), int(partition, "partition")?))
    };
    partitions.iter().map(request).collect()
}

fn document(data: &[u8]) -> Result<Value, DecodeError> {
    if data.is_empty() {
        return Err("the znode has no data".into());
    }
    let json: Value = serde_json::from_slice(data).map_err(|error| format!("not JSON: {error}"))?;
    if json.is_object() { Ok(json) } else { Err("not a JSON object".into()) }
}

fn number(json: &Value, key: &str) -> Result<i64, DecodeError> {
    json.get(key).and_then(Value::as_i64).ok_or_else(|| DecodeError(format!("{key} is missing or not an integer")))
}

fn int(json: &Value, key: &str) -> Result<i32, DecodeError> {
    i32::try_from(number(json, key)?).map_err(|_| DecodeError(format!("{key} is not a 32-bit integer")))
}

fn text_field(data: &[u8], key: &str) -> Result<String, DecodeError> {
    let json = document(data)?;
    let text = json.get(key).and_then(Value::as_str).ok_or_else(|| format!("{key} is missing or not a string"))?;
    Ok(text.to_owned())
}

fn ids(json: &Value) -> Result<Vec<i32>, DecodeError> {
    let list = json.as_array().ok_or("not a list of broker IDs")?;
    let id = |id: &Value| {
        id.as_i64().and_then(|id| i32::try_from(id).ok()).ok_or_else(|| DecodeError::from("not a list of broker IDs"))
    };
    list.iter().map(id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tree(nodes: &[(&str, &str)]) -> RawTree {
        let node = |data: &str| RawNode {
            data: (!data.is_empty()).then(|| data.as_bytes().to_vec()),
            zk_version: 7,
            czxid: 42,
            ephemeral_owner: 0,
        };
        RawTree { nodes: nodes.iter().map(|(path, data)| ((*path).to_owned(), node(data))).collect() }
    }

    #[test]
    fn a_topic_is_put_together_from_its_znodes() {
        let summary = summarize(&tree(&[
            (
                "/brokers/topics/t",
                r#"{"partitions":{"0":[2,1]},"topic_id":"x","adding_replicas":{"0":[2]},"version":3}"#,
            ),
            ("/brokers/topics/t/partitions", ""),
            ("/brokers/topics/t/partitions/0", ""),
            (
                "/brokers/topics/t/partitions/0/state",
                r#"{"controller_epoch":3,"leader":1,"version":1,"leader_epoch":4,"isr":[1]}"#,
            ),
            ("/config/topics/t", r#"{"version":1,"config":{"a":"1"}}"#),
            ("/latest_producer_id_block", r#"{"version":1,"broker":3,"block_start":"1000","block_end":"1999"}"#),
        ]));
        let topic = &summary.topics["t"];
        assert_eq!(topic.topic_id.as_deref(), Some("x"));
        let partition = &topic.partitions[&0];
        assert_eq!((&partition.replicas, &partition.adding_replicas), (&vec![2, 1], &vec![2]));
        let state = partition.state.as_ref().expect("it has one");
        assert_eq!((state.leader, state.leader_epoch, state.controller_epoch, state.zk_version), (1, 4, 3, 7));
        assert_eq!(summary.configs["topics/t"]["a"], "1");
        assert_eq!((summary.last_producer_id, summary.highest_stamp(), summary.partitions()), (Some(1999), 3, 1));
        assert!(summary.bad.is_empty());
    }

    #[test]
    fn brokers_of_every_age_tell_where_they_listen() {
        let summary = summarize(&tree(&[
            ("/brokers/ids/1", r#"{"version":1,"host":"old","port":9092,"jmx_port":-1,"timestamp":"1"}"#),
            (
                "/brokers/ids/2",
                r#"{"version":5,"host":null,"port":-1,"jmx_port":9999,"endpoints":["SSL://[::1]:9093","in://b:1"],
                    "listener_security_protocol_map":{"in":"PLAINTEXT"},"features":{"f":{"min_version":1,"max_version":4}}}"#,
            ),
            ("/brokers/ids/3", ""),
        ]));
        let shown = |id: i32| {
            let endpoints = summary.brokers[&id].endpoints.iter();
            endpoints
                .map(|e| format!("{} {} {}", e.listener_name, e.address(), e.security_protocol))
                .collect::<Vec<_>>()
        };
        assert_eq!(shown(1), ["PLAINTEXT old:9092 PLAINTEXT"]);
        assert_eq!(shown(2), ["SSL [::1]:9093 SSL", "IN b:1 PLAINTEXT"]);
        assert_eq!(summary.brokers[&2].features["f"], (1, 4));
        assert_eq!([1, 2].map(|id| summary.brokers[&id].jmx_port), [None, Some(9999)]);
        // Registered all the same.
        assert_eq!((shown(3).len(), summary.brokers[&3].czxid, summary.bad.len()), (0, 42, 1));
    }

    #[test]
    fn what_cannot_be_carried_is_counted() {
        const ACL: &str = r#"{"principal":"User:ann","permissionType":"Deny","operation":"Read","host":"*"}"#;
        let encoded = "keyFactoryAlgorithm:PBKDF2,salt:AA==,encryptedPassword:BB==,passwordLength:4";
        let summary = summarize(&tree(&[
            ("/admin/delete_topics/gone", ""),
            (
                "/admin/reassign_partitions",
                r#"{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1]},{"topic":"t","partition":1,"replicas":[1]}]}"#,
            ),
            ("/brokers/seqid", ""),
            ("/brokers/topics/t", r#"{"partitions":{"0":[2,1]},"removing_replicas":{"0":[2]},"version":3}"#),
            (
                "/config/brokers/1",
                &format!(r#"{{"config":{{"ssl.key.password":"{encoded}","log.cleaner.threads":"2"}}}}"#),
            ),
            ("/config/users/u", r#"{"config":{"SCRAM-SHA-256":"salt=…","producer_byte_rate":"1"}}"#),
            ("/config/users/u/clients", ""),
            ("/config/users/u/clients/c", r#"{"config":{"consumer_byte_rate":"2"}}"#),
            ("/config/ips/10.0.0.1", r#"{"config":{"connection_creation_rate":"2"}}"#),
            (
                "/delegation_token/tokens/x",
                r#"{"version":1,"owner":"User%3Aann","renewers":["User%3Ar+1"],"issueTimestamp":1,"maxTimestamp":3,"expiryTimestamp":2}"#,
            ),
            ("/kafka-acl/Topic/t", &format!(r#"{{"version":1,"acls":[{ACL},{ACL}]}}"#)),
            ("/kafka-acl-extended/prefixed/Topic/t", &format!(r#"{{"version":1,"acls":[{ACL}]}}"#)),
        ]));
        assert_eq!(summary.bad, []);
        assert_eq!((summary.acls.len(), summary.deletions.len(), summary.encoded_configs()), (3, 1, 1));
        let expected = AclSummary {
            resource_type: "Topic".to_owned(),
            resource_name: "t".to_owned(),
            is_prefix: true,
            principal: "User:ann".to_owned(),
            host: "*".to_owned(),
            operation: "Read".to_owned(),
            permission: "Deny".to_owned(),
        };
        assert_eq!(summary.acls[0], expected);
        let token = &summary.delegation_tokens["x"];
        assert_eq!((token.owner.as_str(), token.renewers[0].as_str(), token.expires), ("User:ann", "User:r 1", 2));
        // One is in flight and asked for, one is only asked for.
        assert_eq!((summary.reassignments(), summary.generated_broker_ids), (2, 7));
        assert_eq!(summary.configs["users/u/clients/c"]["consumer_byte_rate"], "2");
    }

    #[test]
    fn migration_may_be_absent_empty_or_written() {
        assert_eq!(summarize(&tree(&[])).migration, MigrationSummary::Absent);
        let empty = summarize(&tree(&[("/migration", "")]));
        assert_eq!((empty.migration, empty.bad), (MigrationSummary::Empty, vec![]));
        let written = summarize(&tree(&[(
            "/migration",
            r#"{"version":0,"kraft_metadata_offset":812,"kraft_controller_id":3000,"kraft_metadata_epoch":4,"kraft_controller_epoch":5}"#,
        )]));
        let content = MigrationSummary::Content {
            controller_id: 3000,
            controller_epoch: 5,
            metadata_offset: 812,
            metadata_epoch: 4,
            zk_version: 7,
        };
        assert_eq!(written.migration, content);
    }

    #[test]
    fn an_undecodable_config_is_reported_and_an_empty_one_is_not() {
        let bad_znodes = |path, data| summarize(&tree(&[(path, data)])).bad.len();
        for path in ["/config/topics/t", "/config/brokers/<default>", "/config/users/u/clients/c"] {
            for data in [r#"{"config":{"a":"1"}"#, r#"{"a":"1"}"#, r#"{"config":"a=1"}"#] {
                assert_eq!(bad_znodes(path, data), 1, "{path} {data}");
            }
            for data in ["", "{}", r#"{"version":1}"#, r#"{"version":1,"config":null}"#] {
                assert_eq!(bad_znodes(path, data), 0, "{path} {data}");
            }
        }
        assert_eq!(bad_znodes("/config/users/u/clients", "never read"), 0);
    }

    #[test]
    fn every_bad_znode_is_named() {
        let summary = summarize(&tree(&[
            ("/brokers/ids/x", "{}"),
            ("/brokers/topics/t", "{"),
            ("/brokers/topics/u", r#"{"partitions":{"0":[3000000000]}}"#),
            ("/config/topics/t", r#"{"version":1,"config":{"a":1}}"#),
            ("/controller", ""),
            ("/controller_epoch", "x"),
            ("/migration", "null"),
        ]));
        let bad: Vec<String> = summary.bad.iter().map(|bad| format!("{}: {}", bad.path, bad.problem)).collect();
        assert_eq!(
            bad,
            [
                "/brokers/ids/x: not a broker ID",
                "/brokers/topics/t: not JSON: EOF while parsing an object at line 1 column 1",
                "/brokers/topics/u: not a list of broker IDs",
                "/config/topics/t: a is not a string",
                "/controller: the znode has no data",
                "/controller_epoch: not a number",
                "/migration: not a JSON object",
            ]
        );
    }
}
