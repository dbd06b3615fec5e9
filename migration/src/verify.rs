//! Compares the metadata in ZooKeeper with the quorum's. Pure.
//!
//! ZooKeeper's comes as a [`ZnodeSummary`], read and decoded by other code than the store's (`metadata/tree-reader`),
//! and the quorum's as an image. The proof is JSON with a count and a hash of each class on each side.
//!
//! The hash is FNV-1a, 64 bits, over the canonical JSON of each object, one object a line, sorted by name: the same on
//! every machine and in every version of this program. It proves agreement between honest sides, not against forgery.
//! What a proof hides is hidden from the hash too, because it could confirm a guess. Two classes that differ only in
//! passwords therefore have the same hash.

mod security;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use kedge_metadata_state::{
    Image,
    image::{ConfigResourceType, PartitionImage, topics::is_same_list},
    record::shown_config_value,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use kedge_metadata_state::history::ClassProof;

pub use self::security::{AclWords, TokenSummary, credential_digest, entity_name};

/// Differences listed in a proof; the count says how many there are.
pub const DIFFERENCES_MAX: usize = 1000;

/// The metadata in ZooKeeper, without dataVersions, controller epochs and whatever else only ZooKeeper has.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ZnodeSummary {
    /// `/cluster/id`. An image has none, so it is compared by [`Proof::for_cluster`].
    #[serde(skip)]
    pub cluster_id: Option<String>,
    /// Topics by name, those queued for deletion aside.
    pub topics: BTreeMap<String, TopicSummary>,
    /// Non-empty topic overrides by topic name.
    pub topic_configs: BTreeMap<String, BTreeMap<String, String>>,
    /// Non-empty broker overrides by broker id, empty for the default.
    pub broker_configs: BTreeMap<String, BTreeMap<String, String>>,
    /// ACLs, each as [`AclWords`] says it.
    pub acls: BTreeSet<String>,
    /// Quotas by entity, as [`entity_name`] says it, and key.
    pub quotas: BTreeMap<String, f64>,
    /// SCRAM users by name and mechanism: [`credential_digest`] of the credential.
    pub scram_users: BTreeMap<String, String>,
    /// Delegation tokens by id.
    pub tokens: BTreeMap<String, TokenSummary>,
    /// First producer id after the last block.
    pub next_producer_id: i64,
    /// Znodes the second reader could not understand, with the reason.
    pub unreadable: Vec<String>,
}

/// A topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicSummary {
    /// Its id in Kafka's text form.
    pub topic_id: String,
    /// Its partitions.
    pub partitions: BTreeMap<i32, PartitionSummary>,
}

/// What both stores hold of a partition.
#[derive(Clone, Debug, Default, Eq, Serialize, Deserialize)]
pub struct PartitionSummary {
    /// Assigned brokers, in order.
    pub replicas: Vec<i32>,
    /// Replicas being added.
    pub adding_replicas: Vec<i32>,
    /// Replicas being removed.
    pub removing_replicas: Vec<i32>,
    /// In-sync replicas, in order.
    pub isr: Vec<i32>,
    /// The leader, −1 for none.
    pub leader: i32,
    /// Its leader epoch.
    pub leader_epoch: i32,
    /// 0 recovered, 1 recovering.
    pub leader_recovery_state: i8,
}

impl PartialEq for PartitionSummary {
    fn eq(&self, other: &PartitionSummary) -> bool {
        let Self { replicas, adding_replicas, removing_replicas, isr, leader, leader_epoch, leader_recovery_state } =
            self;
        is_same_list(replicas, &other.replicas)
            && is_same_list(adding_replicas, &other.adding_replicas)
            && is_same_list(removing_replicas, &other.removing_replicas)
            && is_same_list(isr, &other.isr)
            && (*leader, *leader_epoch, *leader_recovery_state)
                == (other.leader, other.leader_epoch, other.leader_recovery_state)
    }
}

impl PartitionSummary {
    fn of(partition: &PartitionImage) -> PartitionSummary {
        PartitionSummary {
            replicas: partition.replicas.clone(),
            adding_replicas: partition.adding_replicas.clone(),
            removing_replicas: partition.removing_replicas.clone(),
            isr: partition.isr.clone(),
            leader: partition.leader,
            leader_epoch: partition.leader_epoch,
            leader_recovery_state: partition.leader_recovery_state as i8,
        }
    }
}

/// The same of the quorum's image.
pub fn summarize(image: &Image) -> ZnodeSummary {
    let mut summary = ZnodeSummary { next_producer_id: image.next_producer_id, ..ZnodeSummary::default() };
    for topic in image.topics.by_id.values() {
        let partitions = topic.partitions.iter().map(|(id, partition)| (*id, PartitionSummary::of(partition)));
        let partitions = partitions.collect();
        summary.topics.insert(topic.name.clone(), TopicSummary { topic_id: topic.topic_id.to_string(), partitions });
    }
    for (resource, config) in &image.configs.by_resource {
        let side = match resource.resource_type {
            ConfigResourceType::Topic => &mut summary.topic_configs,
            ConfigResourceType::Broker if kedge_metadata_state::undo::is_internal(resource) => continue,
            ConfigResourceType::Broker => &mut summary.broker_configs,
            // ZooKeeper has no place for these; `rollback::losses` lists them.
            ConfigResourceType::ClientMetrics | ConfigResourceType::Group => continue,
        };
        let config = config.iter().map(|(key, value)| (key.clone(), value.clone())).collect();
        side.insert(resource.resource_name.clone(), config);
    }
    security::summarize(&image.security, &mut summary);
    summary
}

/// How the two sides compare.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// Everything that both can hold is the same.
    Equal,
    /// Something differs.
    Different,
    /// A side could not be read or changed while it was read, or dual-write was behind.
    NotComparable,
}

impl Verdict {
    /// Exit code of `kedge migrate verify`.
    pub fn exit_code(self) -> u8 {
        match self {
            Verdict::Equal => 0,
            Verdict::Different => 1,
            Verdict::NotComparable => 2,
        }
    }
}

/// As it stands in the proof.
impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Verdict::Equal => "equal",
            Verdict::Different => "different",
            Verdict::NotComparable => "not-comparable",
        })
    }
}

/// One object that is not the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectDifference {
    /// Class of the object, such as `partitions`.
    pub class: String,
    /// Its name.
    pub name: String,
    /// What ZooKeeper has; null if it has no such object. Secrets are not shown.
    pub zookeeper: Value,
    /// What the quorum says.
    pub kraft: Value,
}

/// The client library through which a comparison read ZooKeeper. The znodes are decoded by separate code in both cases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ZooKeeperClient {
    /// Another library than the one that writes to ZooKeeper.
    Independent,
    /// The library that also writes, for some or all znodes. The other one supports neither TLS nor SASL.
    Shared,
}

/// What `kedge migrate verify` writes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// Version of this document.
    pub schema_version: u32,
    /// The result.
    pub verdict: Verdict,
    /// How ZooKeeper was read; none if the controller did not report it.
    pub zookeeper_client: Option<ZooKeeperClient>,
    /// Why the sides are not comparable.
    pub reasons: Vec<String>,
    /// By class: topics, partitions, topic-configs, broker-configs, acls, quotas, scram-users, delegation-tokens, producer-ids.
    pub classes: BTreeMap<String, ClassProof>,
    /// How many objects differ.
    pub difference_count: usize,
    /// The first of them.
    pub differences: Vec<ObjectDifference>,
}

impl Proof {
    /// The same comparison, made before dual-write had written everything. Differences are still listed, but prove
    /// nothing.
    pub fn with_lagging_mirror(mut self) -> Proof {
        if self.verdict == Verdict::Different {
            self.verdict = Verdict::NotComparable;
            self.reasons
                .push("ZooKeeper is behind the quorum; try again when status shows a mirror lag of 0".to_owned());
        }
        self
    }

    /// The same comparison, of a ZooKeeper with the cluster ID `found`. Another cluster is different, however equal its metadata is.
    pub fn for_cluster(mut self, found: Option<&str>, own: &str) -> Proof {
        if found != Some(own) {
            let difference = ObjectDifference {
                class: "cluster".to_owned(),
                name: "id".to_owned(),
                zookeeper: found.map_or(Value::Null, Value::from),
                kraft: Value::from(own),
            };
            self.differences.insert(0, difference);
            self.differences.truncate(DIFFERENCES_MAX);
            self.difference_count += 1;
            self.verdict = Verdict::Different;
            self.reasons.clear();
        }
        self
    }

    /// The document.
    pub fn to_json(&self) -> String {
        serde_json::to_string_pretty(self).expect("a proof has string keys only")
    }
}

/// An object as canonical JSON text. As a [`Value`], a partition would need ten times the memory.
struct Object {
    shown: String,
    /// The real content, if `shown` hides it.
    secret: Option<String>,
}

impl Object {
    fn public(value: &impl Serialize) -> Object {
        Object { shown: serde_json::to_string(value).expect("an object has string keys only"), secret: None }
    }

    fn shown_as(shown: &str, content: &str) -> Object {
        Object { secret: (shown != content).then(|| content.to_owned()), ..Object::public(&shown) }
    }

    fn content(&self) -> (&str, Option<&str>) {
        (&self.shown, self.secret.as_deref())
    }

    fn to_value(&self) -> Value {
        serde_json::from_str(&self.shown).expect("it was written as JSON")
    }
}

/// The objects of a class, by name.
type Objects = BTreeMap<String, Object>;
/// A class's name, and its objects.
type Class = (&'static str, fn(&ZnodeSummary) -> Objects);

/// Whether the two are the same, without a proof of it.
pub fn are_equal(tree: &ZnodeSummary, image: &Image) -> bool {
    tree.unreadable.is_empty() && *tree == ZnodeSummary { cluster_id: tree.cluster_id.clone(), ..summarize(image) }
}

/// Compares ZooKeeper's metadata with the quorum's image. `moved` says that the metadata log grew during the read. That
/// may explain a difference, so the two are then reported as not comparable.
pub fn compare(tree: &ZnodeSummary, image: &Image, moved: bool) -> Proof {
    let quorum = summarize(image);
    let mut classes = BTreeMap::new();
    let mut differences = Vec::new();
    let mut difference_count = 0;
    for (class, objects) in CLASSES {
        let (left, right) = (objects(tree), objects(&quorum));
        let proof = ClassProof {
            zookeeper_count: left.len(),
            kraft_count: right.len(),
            zookeeper_hash: hash(&left),
            kraft_hash: hash(&right),
        };
        classes.insert((*class).to_owned(), proof);
        let names: BTreeSet<&String> = left.keys().chain(right.keys()).collect();
        for name in names {
            let (zookeeper, kraft) = (left.get(name), right.get(name));
            if zookeeper.map(Object::content) == kraft.map(Object::content) {
                continue;
            }
            difference_count += 1;
            if differences.len() < DIFFERENCES_MAX {
                let shown = |side: Option<&Object>| side.map_or(Value::Null, Object::to_value);
                differences.push(ObjectDifference {
                    class: (*class).to_owned(),
                    name: name.clone(),
                    zookeeper: shown(zookeeper),
                    kraft: shown(kraft),
                });
            }
        }
    }
    let mut reasons: Vec<String> = tree.unreadable.clone();
    if moved && !differences.is_empty() {
        reasons.push("the quorum's metadata changed while ZooKeeper was being read; try again".to_owned());
    }
    let verdict = match (reasons.is_empty(), differences.is_empty()) {
        (false, _) => Verdict::NotComparable,
        (true, false) => Verdict::Different,
        (true, true) => Verdict::Equal,
    };
    Proof { schema_version: 1, verdict, zookeeper_client: None, reasons, classes, difference_count, differences }
}

/// The counts and hashes that [`compare`] reports if ZooKeeper is equal to this image.
pub fn classes_if_equal(image: &Image) -> BTreeMap<String, ClassProof> {
    let summary = summarize(image);
    let proofs = CLASSES.iter().map(|(class, objects)| {
        let objects = objects(&summary);
        let count = objects.len();
        let hash = hash(&objects);
        let proof =
            ClassProof { zookeeper_count: count, kraft_count: count, zookeeper_hash: hash.clone(), kraft_hash: hash };
        ((*class).to_owned(), proof)
    });
    proofs.collect()
}

const CLASSES: &[Class] = &[
    ("topics", |summary| each(&summary.topics, |topic| Object::public(&topic.topic_id))),
    ("partitions", |summary| {
        let partitions = summary.topics.iter().flat_map(|(name, topic)| {
            let partitions = topic.partitions.iter();
            partitions.map(move |(partition_id, it)| (format!("{name}-{partition_id}"), Object::public(it)))
        });
        partitions.collect()
    }),
    ("topic-configs", |summary| configs(&summary.topic_configs)),
    ("broker-configs", |summary| configs(&summary.broker_configs)),
    ("acls", |summary| summary.acls.iter().map(|acl| (acl.clone(), Object::public(&"there"))).collect()),
    ("quotas", |summary| each(&summary.quotas, Object::public)),
    ("scram-users", |summary| each(&summary.scram_users, |digest| Object::shown_as("[hidden]", digest))),
    ("delegation-tokens", |summary| each(&summary.tokens, Object::public)),
    ("producer-ids", |summary| BTreeMap::from([("next".to_owned(), Object::public(&summary.next_producer_id))])),
];

fn each<T>(by_name: &BTreeMap<String, T>, object: fn(&T) -> Object) -> Objects {
    by_name.iter().map(|(name, it)| (name.clone(), object(it))).collect()
}

fn configs(by_name: &BTreeMap<String, BTreeMap<String, String>>) -> Objects {
    let keys = by_name.iter().flat_map(|(name, config)| {
        let object = |key: &str, value: &str| Object::shown_as(shown_config_value(key, value), value);
        config.iter().map(move |(key, value)| (format!("{name} {key}"), object(key, value)))
    });
    keys.collect()
}

fn hash(objects: &Objects) -> String {
    let mut state = FNV_OFFSET_BASIS;
    for (name, object) in objects {
        for text in [name.as_str(), " ", &object.shown, "\n"] {
            state = fnv1a(state, text.as_bytes());
        }
    }
    format!("{state:016x}")
}

pub(crate) const FNV_OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;

pub(crate) fn fnv1a(state: u64, bytes: &[u8]) -> u64 {
    bytes.iter().fold(state, |state, byte| (state ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3))
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::Dialect;

    use super::*;
    use crate::reconcile::tests::{config, image, partition, topic};

    fn quorum() -> Image {
        let records =
            [topic("a", 1), partition(1, 0, 3, 5), partition(1, 1, 3, 5), topic("b", 2), config("a", "86400000")];
        image(Dialect::ZOOKEEPER, &records)
    }

    #[test]
    fn equal_sides_prove_it_with_the_same_hashes() {
        let quorum = quorum();
        let proof = compare(&summarize(&quorum), &quorum, true);
        assert_eq!(proof.verdict, Verdict::Equal);
        assert_eq!(proof.verdict.exit_code(), 0);
        assert_eq!(classes_if_equal(&quorum), proof.classes);
        insta::assert_snapshot!("proof_equal", proof.to_json());
    }

    #[test]
    fn every_kind_of_difference_is_found() {
        let quorum = quorum();
        let mut tree = summarize(&quorum);
        tree.topics.remove("b");
        tree.topics.get_mut("a").expect("there").partitions.get_mut(&1).expect("there").isr = vec![2, 1];
        tree.topics.insert("c".to_owned(), TopicSummary { topic_id: "x".to_owned(), ..Default::default() });
        tree.topic_configs.get_mut("a").expect("there").insert("retention.ms".to_owned(), "604800000".to_owned());
        let password = BTreeMap::from([("ssl.key.password".to_owned(), "hunter2".to_owned())]);
        tree.broker_configs.insert("1".to_owned(), password);
        tree.next_producer_id = 5000;
        let proof = compare(&tree, &quorum, false);
        assert_eq!((proof.verdict, proof.verdict.exit_code()), (Verdict::Different, 1));
        let difference = |difference: &ObjectDifference| {
            format!("{} {}: {} | {}\n", difference.class, difference.name, difference.zookeeper, difference.kraft)
        };
        insta::assert_snapshot!(proof.differences.iter().map(difference).collect::<String>());
        assert!(proof.classes["topics"].zookeeper_hash != proof.classes["topics"].kraft_hash);
    }

    #[test]
    fn what_cannot_be_read_or_moved_is_not_comparable() {
        let quorum = quorum();
        let mut tree = summarize(&quorum);
        tree.unreadable.push("/brokers/topics/z: not JSON".to_owned());
        assert_eq!(compare(&tree, &quorum, false).verdict, Verdict::NotComparable);
        let mut tree = summarize(&quorum);
        tree.next_producer_id = 1;
        let proof = compare(&tree, &quorum, true);
        assert_eq!((proof.verdict, proof.verdict.exit_code()), (Verdict::NotComparable, 2));
    }

    #[test]
    fn the_hash_is_fnv_1a() {
        // Test vectors of the FNV authors.
        assert_eq!(fnv1a(FNV_OFFSET_BASIS, b""), 0xcbf2_9ce4_8422_2325);
        assert_eq!(fnv1a(FNV_OFFSET_BASIS, b"a"), 0xaf63_dc4c_8601_ec8c);
        assert_eq!(fnv1a(FNV_OFFSET_BASIS, b"foobar"), 0x8594_4171_f739_67e8);
    }
}
