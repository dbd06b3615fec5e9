//! Every znode of Kafka: its path, how it is written and how it is read (Kafka's `ZkData`). Pure.
//!
//! Documents are written byte for byte as Apache Kafka 3.9 writes them, key order included (`tests/fixtures` holds the
//! znodes that a real cluster wrote). [`StateZnode`] can have one more key. Readers take whatever Kafka's own take:
//! unknown keys are ignored, integers must be integers, strings must be strings. A reader's error says what is wrong;
//! the caller adds the path.
//!
//! **Null data.** Kafka creates structural znodes with null data, which zookeeper-client can neither write nor tell
//! from empty data. Empty is as good everywhere (it is never read) but at `/latest_producer_id_block`, where an Apache
//! broker would parse it and fail every producer-id request: Kedge never creates that znode without a block in it.

mod json;
mod offline_lock;
mod paths;
pub mod security;

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    BrokerId, PartitionId, TopicId,
    image::{BrokerRegistration, Endpoint, LeaderRecoveryState, PreviousIsr},
    sidecar::ReassignmentRequest,
};
use kedge_metadata_store::{BadContent, ControllerZnode, Progress, Registration};
use serde_json::{Map, Value};

use self::json::{array, int, ints, joined, object, string, table_order, text};
pub use self::{offline_lock::OfflineLock, paths::*, security::Subject};

/// What is wrong with a znode's content.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Malformed(pub String);

impl Malformed {
    /// The same problem, with the path of its znode.
    pub fn at(self, path: &str) -> BadContent {
        BadContent { place: path.to_owned(), problem: self.0 }
    }
}

impl From<String> for Malformed {
    fn from(problem: String) -> Malformed {
        Malformed(problem)
    }
}

impl From<&str> for Malformed {
    fn from(problem: &str) -> Malformed {
        Malformed(problem.to_owned())
    }
}

// ---- /cluster/id, /controller, /controller_epoch ---------------------------------------------------------------------

/// `/cluster/id`; its `version` is a string, as nowhere else.
pub fn encode_cluster_id(cluster_id: &str) -> Vec<u8> {
    format!(r#"{{"version":"1","id":{}}}"#, text(cluster_id)).into_bytes()
}

/// The cluster id.
pub fn decode_cluster_id(data: &[u8]) -> Result<String, Malformed> {
    let document = object(data)?;
    Ok(string(&document, "id")?.to_owned())
}

/// `/controller`, version 2 (3.4 and later; older brokers read only `brokerid`).
pub fn encode_controller(controller_id: BrokerId, timestamp_ms: i64, kraft_controller_epoch: i32) -> Vec<u8> {
    format!(
        r#"{{"version":2,"brokerid":{controller_id},"timestamp":"{timestamp_ms}","kraftControllerEpoch":{kraft_controller_epoch}}}"#
    )
    .into_bytes()
}

/// Who `/controller` names; version 1 has no KRaft epoch, which reads as −1.
pub fn decode_controller(data: &[u8]) -> Result<ControllerZnode, Malformed> {
    let document = object(data)?;
    let kraft_controller_epoch =
        if document.contains_key("kraftControllerEpoch") { int(&document, "kraftControllerEpoch")? } else { -1 };
    Ok(ControllerZnode { controller_id: Some(int(&document, "brokerid")?), kraft_controller_epoch })
}

/// `/controller_epoch`.
pub fn encode_controller_epoch(controller_epoch: i32) -> Vec<u8> {
    controller_epoch.to_string().into_bytes()
}

/// The controller epoch.
pub fn decode_controller_epoch(data: &[u8]) -> Result<i32, Malformed> {
    let digits = std::str::from_utf8(data).map_err(|_| "not valid UTF-8".to_owned())?;
    digits.trim().parse().map_err(|_| Malformed(format!("not a number: {digits:?}")))
}

// ---- /brokers/ids/<id> -----------------------------------------------------------------------------------------------

/// Kedge's own znode, which has the epoch of a broker's last registration after its ephemeral has gone. Apache Kafka ignores it.
pub fn last_broker_epoch(broker_id: BrokerId) -> String {
    format!("/kedge_broker_epochs/{broker_id}")
}

/// `/brokers/ids/<id>`, version 5 (2.7 and later). `features` is always empty: Apache brokers exit on anything else.
pub fn encode_broker(registration: &Registration, timestamp_ms: i64) -> Vec<u8> {
    let broker = &registration.broker;
    let protocol = |endpoint: &Endpoint| Endpoint::protocol_name(endpoint.security_protocol).unwrap_or("PLAINTEXT");
    let protocols: BTreeMap<String, &str> =
        broker.listeners.iter().map(|endpoint| (endpoint.listener_name.clone(), protocol(endpoint))).collect();
    let map: Vec<String> = table_order(protocols.keys().map(String::as_str))
        .into_iter()
        .map(|name| format!("{}:{}", text(name), text(protocols[name])))
        .collect();
    let endpoints: Vec<String> = broker
        .listeners
        .iter()
        .map(|endpoint| text(&format!("{}://{}", endpoint.listener_name, endpoint.address())))
        .collect();
    let rack = broker.rack.as_ref().map(|rack| format!(r#""rack":{},"#, text(rack))).unwrap_or_default();
    let plaintext = broker.listeners.iter().find(|endpoint| endpoint.security_protocol == 0);
    let (host, port) =
        plaintext.map_or(("null".to_owned(), -1), |endpoint| (text(&endpoint.host), i32::from(endpoint.port)));
    format!(
        r#"{{"features":{{}},"listener_security_protocol_map":{{{}}},"endpoints":[{}],{rack}"jmx_port":{},"port":{port},"host":{host},"version":5,"timestamp":"{timestamp_ms}"}}"#,
        map.join(","),
        endpoints.join(","),
        registration.jmx_port,
    )
    .into_bytes()
}

/// A broker's registration, versions 1 to 5 and whatever comes later. `broker_epoch` is the znode's czxid.
pub fn decode_broker(broker_id: BrokerId, broker_epoch: i64, data: &[u8]) -> Result<Registration, Malformed> {
    let document = object(data)?;
    let version = int(&document, "version")?;
    if version < 1 {
        return Err(Malformed(format!("version {version} is not a version that Kafka writes")));
    }
    let listeners = if version == 1 {
        vec![Endpoint {
            listener_name: "PLAINTEXT".to_owned(),
            host: string(&document, "host")?.to_owned(),
            port: port(int(&document, "port")?)?,
            security_protocol: 0,
        }]
    } else {
        decode_endpoints(&document)?
    };
    let mut features = BTreeMap::new();
    if let Some(Value::Object(ranges)) = document.get("features") {
        for (name, range) in ranges {
            let range = range.as_object().ok_or_else(|| format!("feature {name:?} has no version range"))?;
            let level = |key| {
                int(range, key).and_then(|level| i16::try_from(level).map_err(|error| Malformed(error.to_string())))
            };
            features.insert(name.clone(), (level("min_version")?, level("max_version")?));
        }
    }
    let broker = BrokerRegistration {
        broker_id,
        broker_epoch,
        incarnation_id: TopicId::ZERO,
        listeners,
        features,
        rack: document.get("rack").and_then(Value::as_str).map(str::to_owned),
        // A broker whose ephemeral is there is never fenced, and is pushed its metadata (docs/decisions/metadata-records.md).
        fenced: false,
        in_controlled_shutdown: false,
        is_migrating_zk_broker: true,
        cordoned_directories: None,
        directories: Vec::new(),
    };
    Ok(Registration { broker, jmx_port: int(&document, "jmx_port")?, previous_broker_epoch: None })
}

fn decode_endpoints(document: &Map<String, Value>) -> Result<Vec<Endpoint>, Malformed> {
    let protocols = document.get("listener_security_protocol_map").and_then(Value::as_object);
    let mut names = BTreeSet::new();
    let mut listeners = Vec::new();
    for endpoint in array(document, "endpoints")? {
        let endpoint = endpoint.as_str().ok_or("an endpoint is not a string")?;
        let problem = || format!("endpoint {endpoint:?} is not LISTENER://host:port");
        let (name, address) = endpoint.split_once("://").ok_or_else(problem)?;
        let (host, port_text) = address.rsplit_once(':').ok_or_else(problem)?;
        let listener_name = name.to_uppercase();
        let protocol = match protocols.and_then(|map| map.get(name).or_else(|| map.get(&listener_name))) {
            Some(protocol) => protocol.as_str().ok_or_else(problem)?,
            None => &listener_name,
        };
        let code = Endpoint::SECURITY_PROTOCOLS.iter().position(|known| *known == protocol);
        let code = code.ok_or_else(|| format!("{protocol:?} of endpoint {endpoint:?} is not a security protocol"))?;
        if !names.insert(listener_name.clone()) {
            return Err(Malformed(format!("two endpoints have the listener name {listener_name}")));
        }
        listeners.push(Endpoint {
            listener_name,
            host: host.trim_start_matches('[').trim_end_matches(']').to_owned(),
            port: port(port_text.parse().map_err(|_| problem())?)?,
            security_protocol: code as i16,
        });
    }
    Ok(listeners)
}

fn port(port: i32) -> Result<u16, Malformed> {
    u16::try_from(port).map_err(|_| Malformed(format!("{port} is not a port")))
}

// ---- /brokers/topics/<T> ---------------------------------------------------------------------------------------------

/// Replicas by partition.
pub type Assignment = BTreeMap<PartitionId, Vec<BrokerId>>;

/// `/brokers/topics/<T>`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicZnode {
    /// The id; none below version 3, or while no controller has given one.
    pub topic_id: Option<TopicId>,
    /// All replicas, those being added or removed included; the first is preferred.
    pub replicas: Assignment,
    /// Non-empty lists only.
    pub adding_replicas: Assignment,
    /// Non-empty lists only.
    pub removing_replicas: Assignment,
}

impl TopicZnode {
    /// Version 3 of the document (2.8 and later).
    pub fn encode(&self) -> Vec<u8> {
        let topic_id = self.topic_id.map(|topic_id| format!(r#""topic_id":"{topic_id}","#)).unwrap_or_default();
        format!(
            r#"{{"partitions":{},{topic_id}"adding_replicas":{},"removing_replicas":{},"version":3}}"#,
            encode_assignment(&self.replicas),
            encode_assignment(&self.adding_replicas),
            encode_assignment(&self.removing_replicas),
        )
        .into_bytes()
    }

    /// Versions 1 to 3; `version` itself is not looked at, missing maps are empty.
    pub fn decode(data: &[u8]) -> Result<TopicZnode, Malformed> {
        let document = object(data)?;
        let topic_id = match document.get("topic_id") {
            None => None,
            Some(value) => {
                let id = value.as_str().ok_or("topic_id is not a string")?;
                Some(id.parse().map_err(|_| format!("topic_id {id:?} is not a valid topic ID"))?)
            }
        };
        Ok(TopicZnode {
            topic_id,
            replicas: decode_assignment(&document, "partitions")?,
            adding_replicas: decode_assignment(&document, "adding_replicas")?,
            removing_replicas: decode_assignment(&document, "removing_replicas")?,
        })
    }
}

fn encode_assignment(assignment: &Assignment) -> String {
    let names: BTreeMap<String, &Vec<BrokerId>> =
        assignment.iter().map(|(partition_id, replicas)| (partition_id.to_string(), replicas)).collect();
    let entries: Vec<String> = table_order(names.keys().map(String::as_str))
        .into_iter()
        .map(|name| format!("{}:[{}]", text(name), joined(names[name])))
        .collect();
    format!("{{{}}}", entries.join(","))
}

fn decode_assignment(document: &Map<String, Value>, key: &str) -> Result<Assignment, Malformed> {
    let Some(value) = document.get(key) else { return Ok(Assignment::new()) };
    let map = value.as_object().ok_or_else(|| format!("{key} is not an object"))?;
    let mut assignment = Assignment::new();
    for (partition, replicas) in map {
        let partition_id = partition.parse().map_err(|_| format!("{partition:?} in {key} is not a partition"))?;
        let replicas =
            ints(replicas).ok_or_else(|| format!("{key} of partition {partition} is not a list of broker IDs"))?;
        assignment.insert(partition_id, replicas);
    }
    Ok(assignment)
}

// ---- /brokers/topics/<T>/partitions/<P>/state --------------------------------------------------------------------------

const PREVIOUS_ISR_KEY: &str = "kedge_previous_isr";
const IS_ELIGIBLE_KEY: &str = "kedge_is_eligible";

/// `state` of a partition. The partition epoch is the znode's dataVersion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateZnode {
    /// −1 for none.
    pub leader: BrokerId,
    /// Bumped by every election.
    pub leader_epoch: i32,
    /// Epoch of the ZooKeeper controller that made the last leadership decision. Never a KRaft epoch: a controller refuses
    /// to touch a partition that a higher one decided on.
    pub controller_epoch: i32,
    /// In-sync replicas.
    pub isr: Vec<BrokerId>,
    /// Written only when it is not RECOVERED (3.2 and later).
    pub leader_recovery_state: LeaderRecoveryState,
    /// Kedge's own key, written only if it is known. Apache Kafka ignores it, and drops it with its next change.
    pub previous_isr: PreviousIsr,
}

impl StateZnode {
    /// Version 1, the only one.
    pub fn encode(&self) -> Vec<u8> {
        let recovery = match self.leader_recovery_state {
            LeaderRecoveryState::Recovered => "",
            LeaderRecoveryState::Recovering => r#""leader_recovery_state":1,"#,
        };
        let StateZnode { leader, leader_epoch, controller_epoch, isr, .. } = self;
        let (leader_epoch, isr) = (format!(r#""leader_epoch":{leader_epoch}"#), format!(r#""isr":[{}]"#, joined(isr)));
        let eligible =
            if self.previous_isr.is_eligible { format!(r#","{IS_ELIGIBLE_KEY}":true"#) } else { String::new() };
        let previous = match self.previous_isr.replicas.as_slice() {
            [] => String::new(),
            replicas => format!(r#","{PREVIOUS_ISR_KEY}":[{}]{eligible}"#, joined(replicas)),
        };
        format!(
            r#"{{"controller_epoch":{controller_epoch},"leader":{leader},"version":1,{recovery}{leader_epoch},{isr}{previous}}}"#
        )
        .into_bytes()
    }

    /// Reads it.
    pub fn decode(data: &[u8]) -> Result<StateZnode, Malformed> {
        let document = object(data)?;
        let recovery =
            if document.contains_key("leader_recovery_state") { int(&document, "leader_recovery_state")? } else { 0 };
        let leader_recovery_state = i8::try_from(recovery).ok().and_then(LeaderRecoveryState::from_value);
        Ok(StateZnode {
            leader: int(&document, "leader")?,
            leader_epoch: int(&document, "leader_epoch")?,
            controller_epoch: int(&document, "controller_epoch")?,
            isr: document.get("isr").and_then(ints).ok_or("isr is missing or not a list of broker IDs")?,
            leader_recovery_state: leader_recovery_state
                .ok_or_else(|| format!("leader_recovery_state {recovery} is not 0 or 1"))?,
            // If it is unknown, a comparison of logs waits for more replicas.
            previous_isr: PreviousIsr {
                replicas: document.get(PREVIOUS_ISR_KEY).and_then(ints).unwrap_or_default(),
                is_eligible: document.get(IS_ELIGIBLE_KEY) == Some(&Value::Bool(true)),
            },
        })
    }
}

// ---- /config/** --------------------------------------------------------------------------------------------------------

/// An entity's overrides. Kafka's reader wants every value to be a string.
pub fn encode_config<'a>(config: impl IntoIterator<Item = (&'a String, &'a String)>) -> Vec<u8> {
    let config: BTreeMap<&str, &str> = config.into_iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
    let entries: Vec<String> = table_order(config.keys().copied())
        .into_iter()
        .map(|key| format!("{}:{}", text(key), text(config[key])))
        .collect();
    format!(r#"{{"version":1,"config":{{{}}}}}"#, entries.join(",")).into_bytes()
}

/// An entity's overrides. A znode without data, or with nothing but a version, has none.
///
/// Kafka also reads malformed data as "no overrides", and may then delete records by the broker's defaults. Here it is an error.
pub fn decode_config(data: &[u8]) -> Result<BTreeMap<String, String>, Malformed> {
    if data.is_empty() {
        return Ok(BTreeMap::new());
    }
    let document = object(data)?;
    if document.iter().all(|(key, value)| key == "version" || value.is_null()) {
        return Ok(BTreeMap::new());
    }
    let config = document.get("config").and_then(Value::as_object).ok_or("config is missing or not an object")?;
    let entry = |(key, value): (&String, &Value)| match value {
        Value::String(value) => Ok((key.clone(), value.clone())),
        _ => Err(Malformed(format!(
            "the value of {key:?} is not a string, so Apache Kafka brokers cannot read any config in this znode"
        ))),
    };
    config.iter().map(entry).collect()
}

/// A config change notice, version 2 (0.9 and later).
pub fn encode_config_change(entity: &str) -> Vec<u8> {
    format!(r#"{{"version":2,"entity_path":{}}}"#, text(entity)).into_bytes()
}

/// `<type>/<name>` of a config change notice, versions 1 and 2; none for what Kafka skips.
pub fn decode_config_change(data: &[u8]) -> Option<String> {
    let document = object(data).ok()?;
    match int(&document, "version").ok()? {
        1 => {
            let entity =
                format!("{}/{}", string(&document, "entity_type").ok()?, string(&document, "entity_name").ok()?);
            Some(entity)
        }
        2 => Some(string(&document, "entity_path").ok()?.to_owned()),
        _ => None,
    }
}

// ---- requests and notices as znodes ------------------------------------------------------------------------------------

/// `/admin/preferred_replica_election`: partitions by topic name.
pub fn decode_preferred_election(data: &[u8]) -> Result<Vec<(String, PartitionId)>, Malformed> {
    topic_partitions(&object(data)?)
}

/// `/admin/reassign_partitions`, as the old tool writes it.
pub fn encode_reassignment(requests: &[ReassignmentRequest]) -> Vec<u8> {
    let entry = |ReassignmentRequest { topic, partition, replicas }: &ReassignmentRequest| {
        format!(r#"{{"topic":{},"partition":{partition},"replicas":[{}]}}"#, text(topic), joined(replicas))
    };
    let partitions: Vec<String> = requests.iter().map(entry).collect();
    format!(r#"{{"version":1,"partitions":[{}]}}"#, partitions.join(",")).into_bytes()
}

/// What `/admin/reassign_partitions` asks for, by topic and partition; of a partition named twice the last word counts.
pub fn decode_reassignment(data: &[u8]) -> Result<Vec<ReassignmentRequest>, Malformed> {
    let document = object(data)?;
    let mut requests = BTreeMap::new();
    for (value, (topic, partition)) in array(&document, "partitions")?.iter().zip(topic_partitions(&document)?) {
        let replicas = value.get("replicas").and_then(ints).ok_or("replicas is missing or not a list of broker IDs")?;
        requests.insert((topic, partition), replicas);
    }
    let request = |((topic, partition), replicas)| ReassignmentRequest { topic, partition, replicas };
    Ok(requests.into_iter().map(request).collect())
}

/// What an ISR notice is created as; the server appends the number.
pub const ISR_NOTICE_PREFIX: &str = "/isr_change_notification/isr_change_";

/// An ISR notice.
pub fn encode_isr_notice<'a>(partitions: impl Iterator<Item = (&'a str, PartitionId)>) -> Vec<u8> {
    let entry = |(topic, partition)| format!(r#"{{"topic":{},"partition":{partition}}}"#, text(topic));
    format!(r#"{{"version":1,"partitions":[{}]}}"#, partitions.map(entry).collect::<Vec<_>>().join(",")).into_bytes()
}

/// An ISR notice: partitions by topic name.
pub fn decode_isr_notice(data: &[u8]) -> Result<Vec<(String, PartitionId)>, Malformed> {
    topic_partitions(&object(data)?)
}

/// What a log-directory notice is created as; the server appends the number.
pub const LOG_DIR_NOTICE_PREFIX: &str = "/log_dir_event_notification/log_dir_event_";

/// A log-directory notice; Kafka knows one event, 1 for a failure.
pub fn encode_log_dir_notice(broker_id: BrokerId) -> Vec<u8> {
    format!(r#"{{"version":1,"broker":{broker_id},"event":1}}"#).into_bytes()
}

/// A log-directory notice: the broker that lost one.
pub fn decode_log_dir_notice(data: &[u8]) -> Result<BrokerId, Malformed> {
    int(&object(data)?, "broker")
}

fn topic_partitions(document: &Map<String, Value>) -> Result<Vec<(String, PartitionId)>, Malformed> {
    let entry = |value: &Value| {
        let entry = value.as_object().ok_or("a partition is not an object")?;
        Ok((string(entry, "topic")?.to_owned(), int(entry, "partition")?))
    };
    array(document, "partitions")?.iter().map(entry).collect()
}

// ---- /latest_producer_id_block, /feature, /migration --------------------------------------------------------------------

/// `/latest_producer_id_block`: the ids from `block_start` up to and including `block_end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerIdBlockZnode {
    /// Who got it; −1 for a KRaft controller.
    pub broker_id: BrokerId,
    /// First id.
    pub block_start: i64,
    /// Last id.
    pub block_end: i64,
}

impl ProducerIdBlockZnode {
    /// Version 1.
    pub fn encode(&self) -> Vec<u8> {
        let ProducerIdBlockZnode { broker_id, block_start, block_end } = self;
        format!(r#"{{"version":1,"broker":{broker_id},"block_start":"{block_start}","block_end":"{block_end}"}}"#)
            .into_bytes()
    }

    /// The block; none while no block has been handed out.
    pub fn decode(data: &[u8]) -> Result<Option<ProducerIdBlockZnode>, Malformed> {
        if data.is_empty() {
            return Ok(None);
        }
        let document = object(data)?;
        let bound = |key| {
            let digits = string(&document, key)?;
            digits.parse().map_err(|_| Malformed(format!("{key} {digits:?} is not a number")))
        };
        let block = ProducerIdBlockZnode {
            broker_id: int(&document, "broker")?,
            block_start: bound("block_start")?,
            block_end: bound("block_end")?,
        };
        if block.block_end == i64::MAX {
            return Err(Malformed(format!("block_end {} leaves no valid next producer ID", block.block_end)));
        }
        Ok(Some(block))
    }
}

/// `/feature` as a controller of IBP 3.3 or later leaves it: enabled, and empty, because Apache brokers support none.
pub fn encode_feature() -> Vec<u8> {
    br#"{"features":{},"version":2,"status":1}"#.to_vec()
}

/// Finalized levels by name; versions 1 and 2.
pub fn decode_feature(data: &[u8]) -> Result<BTreeMap<String, i16>, Malformed> {
    let document = object(data)?;
    let version = int(&document, "version")?;
    if !(1..=2).contains(&version) {
        return Err(Malformed(format!("version {version} is not 1 or 2")));
    }
    let mut levels = BTreeMap::new();
    if let Some(Value::Object(features)) = document.get("features") {
        for (name, range) in features {
            let range = range.as_object().ok_or_else(|| format!("feature {name:?} has no version range"))?;
            let level = int(range, "max_version_level")?;
            levels.insert(name.clone(), i16::try_from(level).map_err(|_| format!("level {level} is out of range"))?);
        }
    }
    Ok(levels)
}

/// What `/migration` says before anything was copied.
pub const NO_PROGRESS: Progress = Progress {
    kraft_controller_id: -1,
    kraft_controller_epoch: -1,
    kraft_metadata_offset: -1,
    kraft_metadata_epoch: -1,
};

/// `/migration`.
pub fn encode_migration(progress: &Progress) -> Vec<u8> {
    let Progress { kraft_controller_id, kraft_controller_epoch, kraft_metadata_offset, kraft_metadata_epoch } =
        progress;
    format!(
        r#"{{"version":0,"kraft_metadata_offset":{kraft_metadata_offset},"kraft_controller_id":{kraft_controller_id},"kraft_metadata_epoch":{kraft_metadata_epoch},"kraft_controller_epoch":{kraft_controller_epoch}}}"#
    )
    .into_bytes()
}

/// What has been mirrored, and by whom. Its version must be 0.
pub fn decode_migration(data: &[u8]) -> Result<Progress, Malformed> {
    let document = object(data)?;
    let version = int(&document, "version")?;
    if version != 0 {
        return Err(Malformed(format!("version {version} is not 0")));
    }
    let offset = document.get("kraft_metadata_offset").and_then(Value::as_i64);
    Ok(Progress {
        kraft_controller_id: int(&document, "kraft_controller_id")?,
        kraft_controller_epoch: int(&document, "kraft_controller_epoch")?,
        kraft_metadata_offset: offset.ok_or("kraft_metadata_offset is missing or not an integer")?,
        kraft_metadata_epoch: int(&document, "kraft_metadata_epoch")?,
    })
}

// ---- what is only counted ------------------------------------------------------------------------------------------------

/// The value was encoded with `password.encoder.secret` (`PasswordEncoder`: `key:value` pairs, `,` between them).
pub fn is_encoded_password(value: &str) -> bool {
    let has = |key: &str| value.split(',').any(|pair| pair.split_once(':').is_some_and(|(name, _)| name.trim() == key));
    has("encryptedPassword") && has("cipherAlgorithm") && has("passwordLength")
}
