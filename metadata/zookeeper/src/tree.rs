//! The znodes as this process last read or wrote them, and the image that they represent. Pure.
//!
//! [`Tree`] is the shadow that plans take their versions from; [`read_image`] decodes all of it and collects every bad
//! znode instead of stopping at the first.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
};

use kedge_metadata_state::{
    Dialect, Image, PartitionId, TopicId,
    image::{ConfigResource, ConfigResourceType, PartitionImage, TopicImage, topics::DIRECTORY_MIGRATING},
    sidecar::ReassignmentRequest,
};
use kedge_metadata_store::{BadContent, ControllerZnode, MigrationZnode, NotCopied};

use crate::{
    ops::Stat,
    security,
    znodes::{self, StateZnode, TopicZnode},
};

/// One znode as last read or written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ZNode {
    /// Its data; empty for none.
    pub data: Vec<u8>,
    /// Its Stat. After an own write in a multi only `zk_version` is sure.
    pub stat: Stat,
}

/// Znodes by path.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tree {
    nodes: imbl::OrdMap<String, ZNode>,
}

impl Tree {
    /// Nothing known.
    pub fn new() -> Tree {
        Tree::default()
    }

    /// The znode at a path.
    pub fn get(&self, path: &str) -> Option<&ZNode> {
        self.nodes.get(path)
    }

    /// Its dataVersion.
    pub fn zk_version(&self, path: &str) -> Option<i32> {
        self.get(path).map(|node| node.stat.zk_version)
    }

    /// When it was created and how often its data has changed since: equal stamps mean equal data.
    pub fn stamp(&self, path: &str) -> Option<(i64, i32)> {
        self.get(path).map(|node| (node.stat.czxid, node.stat.zk_version))
    }

    /// It exists.
    pub fn contains(&self, path: &str) -> bool {
        self.nodes.contains_key(path)
    }

    /// Remembers a znode.
    pub fn insert(&mut self, path: impl Into<String>, data: Vec<u8>, stat: Stat) {
        self.nodes.insert(path.into(), ZNode { data, stat });
    }

    /// Forgets a znode.
    pub fn remove(&mut self, path: &str) {
        self.nodes.remove(path);
    }

    /// Forgets a znode and everything below it.
    pub fn remove_below(&mut self, path: &str) {
        for path in self.below(path) {
            self.nodes.remove(&path);
        }
        self.nodes.remove(path);
    }

    /// Every path below one, parents before children.
    pub fn below(&self, path: &str) -> Vec<String> {
        let prefix = format!("{}/", path.trim_end_matches('/'));
        let paths = self.nodes.range((Bound::Excluded(prefix.clone()), Bound::Unbounded)).map(|(path, _)| path);
        paths.take_while(|path| path.starts_with(&prefix)).cloned().collect()
    }

    /// Names of the direct children, sorted.
    pub fn children(&self, path: &str) -> Vec<String> {
        let prefix = format!("{}/", path.trim_end_matches('/'));
        let (mut names, mut from) = (Vec::new(), Bound::Excluded(prefix.clone()));
        'seek: loop {
            for name in self.nodes.range((from, Bound::Unbounded)).map_while(|(path, _)| path.strip_prefix(&prefix)) {
                let Some((child, _)) = name.split_once('/') else {
                    names.push(name.to_owned());
                    continue;
                };
                // '0' follows '/': all that lies below this child is passed over.
                from = Bound::Included(format!("{prefix}{child}0"));
                continue 'seek;
            }
            return names;
        }
    }

    /// A copy with only these topics. Its cost does not depend on the others.
    pub(crate) fn with_topics(&self, topic_names: &BTreeSet<String>) -> Tree {
        // '0' follows '/': from `path/` to `path0` is all that lies below `path`.
        let below = |path: &str| format!("{path}/")..format!("{path}0");
        let [topics, configs] = [znodes::TOPICS, znodes::TOPIC_CONFIGS].map(below);
        let others = self.nodes.range(..topics.start).chain(self.nodes.range(topics.end..configs.start));
        let paths = topic_names
            .iter()
            .flat_map(|name| [znodes::TOPICS, znodes::TOPIC_CONFIGS].map(|it| format!("{it}/{name}")));
        let named =
            paths.flat_map(|path| self.nodes.get_key_value(&path).into_iter().chain(self.nodes.range(below(&path))));
        let nodes = others.chain(self.nodes.range(configs.end..)).chain(named);
        Tree { nodes: nodes.map(|(path, node)| (path.clone(), node.clone())).collect() }
    }

    /// Every znode, by path.
    pub fn iter(&self) -> impl Iterator<Item = (&String, &ZNode)> {
        self.nodes.iter()
    }
}

/// The decoded content of a [`Tree`].
#[derive(Clone, Debug)]
pub struct DecodedZnodes {
    /// Everything that could be read.
    pub image: Image,
    /// Znodes that could not, and that a controller cannot work without.
    pub bad: Vec<BadContent>,
    /// Configs, ACLs, quotas, users and tokens that could not. A copy would lose them. A controller can work without them, because
    /// brokers read these znodes themselves.
    pub unusable: Vec<BadContent>,
    /// Topics that no controller has given an id yet. They are not in the image.
    pub topics_without_id: Vec<String>,
    /// What this version cannot migrate.
    pub uncarried: NotCopied,
    /// Highest controller epoch in any `state`, −1 if there is none.
    pub highest_stamp: i32,
}

/// Decodes all znodes.
pub fn read_image(tree: &Tree) -> DecodedZnodes {
    let mut image = Image::empty(Dialect::ZOOKEEPER);
    let mut reader = Reader { tree, bad: Vec::new() };
    let mut unusable = Vec::new();
    let mut topics_without_id = Vec::new();
    let mut uncarried = NotCopied::default();

    for broker_id in tree.children(znodes::BROKER_IDS) {
        let path = format!("{}/{broker_id}", znodes::BROKER_IDS);
        let registration = broker_id
            .parse()
            .map_err(|_| znodes::Malformed(format!("{broker_id:?} is not a broker ID")))
            .and_then(|broker_id| read_broker(tree, broker_id));
        if let Some(registration) = reader.take(&path, registration) {
            image.cluster.brokers.insert(registration.broker.broker_id, Arc::new(registration.broker));
        }
    }
    for topic_name in tree.children(znodes::TOPICS) {
        match read_topic(tree, &topic_name) {
            Ok(Some(topic)) => {
                if let Some(other) = image.topics.by_id.get(&topic.topic_id) {
                    let problem = format!("topic ID {} is also used by topic {:?}", topic.topic_id, other.name);
                    reader.bad.push(BadContent { place: znodes::topic_path(&topic_name), problem });
                    continue;
                }
                image.topics.insert(Arc::new(topic));
            }
            Ok(None) => topics_without_id.push(topic_name),
            Err(mut bad) => reader.bad.append(&mut bad),
        }
    }
    for (parent, kind) in [(znodes::TOPIC_CONFIGS, "topics"), (znodes::BROKER_CONFIGS, "brokers")] {
        for name in tree.children(parent) {
            let path = format!("{parent}/{name}");
            let Some(resource) = znodes::config_resource(&format!("{kind}/{name}")) else { continue };
            let config = read_config(tree, &resource).unwrap_or_else(|problem| {
                unusable.push(problem.at(&path));
                without_unclean_elections(BTreeMap::new())
            });
            // An orphan of a crashed creation says nothing about a topic that is not there.
            let is_orphan = kind == "topics" && image.topics.get(&name).is_none();
            if !is_orphan && !config.is_empty() {
                image.configs.by_resource.insert(resource, Arc::new(config.into_iter().collect()));
            }
        }
    }
    if let Some(Some(block)) = reader.decode(znodes::PRODUCER_ID_BLOCK, znodes::ProducerIdBlockZnode::decode) {
        image.next_producer_id = block.block_end + 1;
    }
    if let Some(levels) = reader.decode(znodes::FEATURE, znodes::decode_feature) {
        image.features.finalized_levels = levels.into_iter().filter(|(_, level)| *level > 0).collect();
    }
    reader.decode(znodes::CONTROLLER_EPOCH, znodes::decode_controller_epoch);
    reader.decode(znodes::CONTROLLER, znodes::decode_controller);
    reader.take(znodes::MIGRATION, read_migration(tree));
    for topic_name in tree.children(znodes::DELETE_TOPICS) {
        uncarried.deletions.insert(topic_name.clone());
        if let Some(topic_id) = image.topics.by_name.get(&topic_name) {
            image.sidecar.topic_deletions.insert(*topic_id);
        }
    }
    image.sidecar.reassignment_requests = Arc::new(read_requests(tree));
    let (security, bad) = security::read(tree);
    image.security = security;
    unusable.extend(bad);
    uncarried.encoded_configs = encoded_passwords(&image).collect();
    DecodedZnodes { image, bad: reader.bad, unusable, topics_without_id, uncarried, highest_stamp: highest_stamp(tree) }
}

/// Merges topics that were decoded again into an earlier result. None if that could differ from decoding everything.
/// `part` was decoded from znodes without the other topics.
pub fn merged(known: &DecodedZnodes, part: DecodedZnodes, topic_names: &BTreeSet<String>) -> Option<DecodedZnodes> {
    let is_plain =
        |read: &DecodedZnodes| read.bad.is_empty() && read.unusable.is_empty() && read.topics_without_id.is_empty();
    if !is_plain(known) || !is_plain(&part) {
        return None;
    }
    let mut topics = known.image.topics.clone();
    let mut configs = known.image.configs.clone();
    for topic_name in topic_names {
        if let Some(topic_id) = topics.by_name.get(topic_name).copied() {
            topics.remove(&topic_id);
        }
        let resource = ConfigResource { resource_type: ConfigResourceType::Topic, resource_name: topic_name.clone() };
        configs.by_resource.remove(&resource);
    }
    for topic in part.image.topics.by_id.values() {
        if topics.insert(topic.clone()).is_some() {
            return None;
        }
    }
    let is_broker = |resource: &ConfigResource| resource.resource_type == ConfigResourceType::Broker;
    let brokers: Vec<ConfigResource> =
        configs.by_resource.keys().filter(|resource| is_broker(resource)).cloned().collect();
    brokers.iter().for_each(|resource| drop(configs.by_resource.remove(resource)));
    configs.by_resource.extend(part.image.configs.by_resource.clone());
    Some(DecodedZnodes {
        image: Image { topics, configs, ..part.image },
        highest_stamp: known.highest_stamp.max(part.highest_stamp),
        ..part
    })
}

/// Highest controller epoch in any `state`, −1 if there is none. One that cannot be decoded says nothing.
pub fn highest_stamp(tree: &Tree) -> i32 {
    let is_state = |path: &str| path.starts_with(znodes::TOPICS) && path.ends_with("/state");
    let states = tree.iter().filter(|(path, _)| is_state(path));
    let stamps = states.filter_map(|(_, node)| StateZnode::decode(&node.data).ok()).map(|state| state.controller_epoch);
    stamps.max().unwrap_or(-1).max(-1)
}

/// What `/migration` holds. Empty data is no content, and can be left by a manual edit or a crash.
pub fn read_migration(tree: &Tree) -> Result<MigrationZnode, znodes::Malformed> {
    match tree.get(znodes::MIGRATION) {
        None => Ok(MigrationZnode::Absent),
        Some(node) if node.data.is_empty() => Ok(MigrationZnode::Empty),
        Some(node) => {
            let progress = znodes::decode_migration(&node.data)?;
            Ok(MigrationZnode::Content { progress, zk_version: node.stat.zk_version })
        }
    }
}

/// The holder of the controller role, according to `/controller`.
pub fn read_controller(tree: &Tree) -> Result<ControllerZnode, znodes::Malformed> {
    match tree.get(znodes::CONTROLLER) {
        Some(node) => znodes::decode_controller(&node.data),
        None => Ok(ControllerZnode { controller_id: None, kraft_controller_epoch: -1 }),
    }
}

/// A broker's registration; its epoch is the czxid.
pub fn read_broker(tree: &Tree, broker_id: i32) -> Result<kedge_metadata_store::Registration, znodes::Malformed> {
    let node = tree.get(&znodes::broker_path(broker_id)).ok_or("the znode does not exist")?;
    znodes::decode_broker(broker_id, node.stat.czxid, &node.data)
}

/// The reassignments that an old tool has requested. As in Kafka, a request that cannot be decoded is skipped and left
/// in place.
pub fn read_requests(tree: &Tree) -> Vec<ReassignmentRequest> {
    let Some(node) = tree.get(znodes::REASSIGN_PARTITIONS) else { return Vec::new() };
    znodes::decode_reassignment(&node.data).unwrap_or_else(|problem| {
        tracing::warn!(path = znodes::REASSIGN_PARTITIONS, %problem, "cannot decode a partition reassignment request");
        Vec::new()
    })
}

/// The overrides of a topic or broker; none where there is no znode.
pub fn read_config(tree: &Tree, resource: &ConfigResource) -> Result<BTreeMap<String, String>, znodes::Malformed> {
    let path = znodes::config_path(resource).ok_or("configs of this resource type are not stored in ZooKeeper")?;
    tree.get(&path).map_or(Ok(BTreeMap::new()), |node| znodes::decode_config(&node.data))
}

/// The overrides that a controller assumes while a config znode cannot be decoded. The znode may forbid unclean elections, which
/// lose records, so a default must not allow them. The result is never written or copied.
pub(crate) fn without_unclean_elections(mut last_known: BTreeMap<String, String>) -> BTreeMap<String, String> {
    last_known.insert("unclean.leader.election.enable".to_owned(), "false".to_owned());
    last_known
}

/// A topic with its partitions; none while it has no id. A partition without a `state` has partition epoch −1, leader
/// epoch −1, no leader and an empty ISR: Kafka's *New*, whose first election creates the `state`.
pub fn read_topic(tree: &Tree, topic_name: &str) -> Result<Option<TopicImage>, Vec<BadContent>> {
    let path = znodes::topic_path(topic_name);
    let bad = |place: &str, problem| BadContent { place: place.to_owned(), problem };
    let data = tree.get(&path).map(|node| node.data.as_slice()).unwrap_or_default();
    let znode = TopicZnode::decode(data).map_err(|problem| vec![problem.at(&path)])?;
    let mut problems = Vec::new();
    let mut partitions = BTreeMap::new();
    for (&partition_id, replicas) in &znode.replicas {
        if replicas.is_empty() || partition_id < 0 {
            problems.push(bad(&path, format!("partition {partition_id} has no replicas or a negative number")));
        }
        let state_path = znodes::state_path(topic_name, partition_id);
        let state = match tree.get(&state_path) {
            None => None,
            Some(node) => match StateZnode::decode(&node.data) {
                Ok(state) => Some((state, node.stat.zk_version)),
                Err(problem) => {
                    problems.push(problem.at(&state_path));
                    continue;
                }
            },
        };
        partitions.insert(partition_id, Arc::new(partition_image(&znode, partition_id, replicas, state)));
    }
    let Some(topic_id) = znode.topic_id else {
        return if problems.is_empty() { Ok(None) } else { Err(problems) };
    };
    if topic_id == TopicId::ZERO || topic_id == TopicId::ONE {
        problems.push(bad(&path, format!("topic ID {topic_id} is reserved")));
    }
    if !problems.is_empty() {
        return Err(problems);
    }
    Ok(Some(TopicImage { name: topic_name.to_owned(), topic_id, partitions }))
}

fn partition_image(
    znode: &TopicZnode,
    partition_id: PartitionId,
    replicas: &[i32],
    state: Option<(StateZnode, i32)>,
) -> PartitionImage {
    let moving = |assignment: &znodes::Assignment| assignment.get(&partition_id).cloned().unwrap_or_default();
    let mut partition = PartitionImage {
        replicas: replicas.to_vec(),
        directories: vec![DIRECTORY_MIGRATING; replicas.len()],
        isr: Vec::new(),
        removing_replicas: moving(&znode.removing_replicas),
        adding_replicas: moving(&znode.adding_replicas),
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        previous_isr: Default::default(),
        leader: PartitionImage::NO_LEADER,
        leader_recovery_state: Default::default(),
        leader_epoch: -1,
        partition_epoch: -1,
    };
    if let Some((state, partition_epoch)) = state {
        partition.isr = state.isr;
        partition.previous_isr = state.previous_isr;
        partition.leader = state.leader;
        partition.leader_recovery_state = state.leader_recovery_state;
        partition.leader_epoch = state.leader_epoch;
        partition.partition_epoch = partition_epoch;
    }
    partition
}

fn encoded_passwords(image: &Image) -> impl Iterator<Item = String> {
    let configs = image.configs.by_resource.iter();
    configs.filter(|(resource, _)| resource.resource_type == ConfigResourceType::Broker).flat_map(|(broker, config)| {
        let encoded = config.iter().filter(|(_, value)| znodes::is_encoded_password(value));
        encoded.map(|(key, _)| NotCopied::password(&broker.resource_name, key))
    })
}

/// Decodes znodes and collects the bad ones.
struct Reader<'a> {
    tree: &'a Tree,
    bad: Vec<BadContent>,
}

impl Reader<'_> {
    fn take<T>(&mut self, path: &str, result: Result<T, znodes::Malformed>) -> Option<T> {
        result.map_err(|problem| self.bad.push(problem.at(path))).ok()
    }

    fn decode<T>(&mut self, path: &str, decode: fn(&[u8]) -> Result<T, znodes::Malformed>) -> Option<T> {
        let node = self.tree.get(path)?;
        self.take(path, decode(&node.data))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn children_are_found_whatever_sorts_between_one_and_its_own() {
        let mut tree = Tree::new();
        for path in "/p /p-q /p/a /p/a-1 /p/a-1/x /p/a.b /p/a/x /p/a/x/y /p/a0 /p/a0/x /p/b/orphan /p/c /p0".split(' ')
        {
            tree.insert(path, Vec::new(), Stat::default());
        }
        assert_eq!(tree.children("/p"), ["a", "a-1", "a.b", "a0", "c"]);
        assert_eq!(tree.children("/"), ["p", "p-q", "p0"]);
    }
}
