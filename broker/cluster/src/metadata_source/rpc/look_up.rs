//! Reads from ZooKeeper what a controller's request lacks: the configs and znodes of its topics and, from an old controller, their ids.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use async_trait::async_trait;
use kedge_metadata_state::{TopicId, image::ConfigResource};
use kedge_metadata_store::{EntityConfigs, MemberError, StoredTopicId};
use kedge_protocol::ErrorCode;
use tokio::time::timeout;
use tracing::{error, warn};

use super::{
    ASK_AGAIN, RpcInlet, Shared, State,
    configs::NamedTopic,
    convert,
    recreation::{self, SeenZnode},
};

/// How long a request waits for the configs of topics without a replica here. Leader changes may be queued behind it.
const OPTIONAL_CONFIGS_TIMEOUT: Duration = Duration::from_secs(2);

/// By topic name.
type StoredIds = BTreeMap<String, StoredTopicId>;

/// What ZooKeeper has about topics that are new to a broker, beyond what the controller's requests say.
#[async_trait]
pub trait TopicsInZooKeeper: Send + Sync {
    /// See [`kedge_metadata_store::Member::configs`].
    async fn configs(&self, resources: Vec<ConfigResource>) -> Result<Vec<EntityConfigs>, MemberError>;

    /// See [`kedge_metadata_store::Member::topic_ids`].
    async fn ids(&self, topic_names: Vec<String>) -> Result<StoredIds, MemberError>;
}

/// The topics of a request, and what was read for it.
#[derive(Default)]
pub(super) struct LookUp {
    topics: Vec<NamedTopic>,
    ids: BTreeMap<String, TopicId>,
    pub(super) read: BTreeMap<ConfigResource, EntityConfigs>,
    /// Topics with a replica here whose configs cannot be decoded. They are left out of the request, and of `topics`.
    undecodable: BTreeSet<String>,
    pub(super) znodes: BTreeMap<String, SeenZnode>,
    /// Topics with a replica here whose deletion this broker has missed. The request names their successors.
    pub(super) deleted: Vec<TopicId>,
}

impl LookUp {
    /// Fills in the id of one of the request's topics. Returns whether the topic stays in the request.
    pub(super) fn complete(&self, topic_name: &str, topic_id: &mut TopicId) -> bool {
        *topic_id = *self.ids.get(topic_name).unwrap_or(topic_id);
        !self.undecodable.contains(topic_name)
    }
}

fn ask_again(error: MemberError) -> ErrorCode {
    warn!(%error, "cannot apply a controller request until its topics can be read from ZooKeeper");
    ASK_AGAIN
}

impl RpcInlet {
    /// Whether ZooKeeper has shown that a log with this topic's name and another ID belongs to a deleted topic.
    pub fn replaces_other_ids(&self, topic_name: &str, topic_id: TopicId) -> bool {
        self.shared().lock().znodes.replaces_other_ids(topic_name, topic_id)
    }
}

impl Shared {
    /// Reads the ids, configs and znodes that a request needs and the image lacks.
    pub(super) async fn look_up(&self, mut topics: Vec<NamedTopic>) -> Result<LookUp, ErrorCode> {
        // A stopped source refuses the request anyway.
        let Some(tree) = self.tree.as_deref().filter(|_| !self.lock().is_stopped) else { return Ok(LookUp::default()) };
        let stored = self.read_missing_ids(tree, &topics).await?;
        let ids: BTreeMap<_, _> = stored.iter().map(|(name, stored)| (name.clone(), stored.topic_id)).collect();
        for topic in &mut topics {
            topic.topic_id = *ids.get(&topic.name).unwrap_or(&topic.topic_id);
        }
        // The znodes come first, because the member starts no other call while it reads configs.
        let (stored, (read, undecodable)) =
            tokio::try_join!(self.read_znodes(tree, &topics, stored), self.read_configs(tree, &topics))?;
        for topic_name in &undecodable {
            error!(
                topic_name,
                "cannot parse the topic's config, so its replicas stay offline: repair its znode under \
                 /config/topics and restart the broker"
            );
        }
        topics.retain(|topic| !undecodable.contains(&topic.name));
        let (znodes, deleted) = self.assess_znodes(&topics, stored);
        Ok(LookUp { topics, ids, read, undecodable, znodes, deleted })
    }

    /// Reads the ids that an old controller does not send. A name that had no replica here may belong to a new topic by now,
    /// because a deletion does not wait for such a broker.
    async fn read_missing_ids(
        &self,
        tree: &dyn TopicsInZooKeeper,
        topics: &[NamedTopic],
    ) -> Result<StoredIds, ErrorCode> {
        let image = self.lock().image.clone();
        let lacks_id = |topic: &&NamedTopic| {
            let is_doubtful = |known| topic.is_hosted && !convert::has_replica(&image, known, self.broker_id);
            topic.topic_id == TopicId::ZERO && image.topics.by_name.get(&topic.name).is_none_or(is_doubtful)
        };
        let names: Vec<String> = topics.iter().filter(lacks_id).map(|topic| topic.name.clone()).collect();
        if names.is_empty() { Ok(StoredIds::new()) } else { tree.ids(names).await.map_err(ask_again) }
    }

    /// Reads the configs that the image lacks. Also returns the hosted topics whose configs cannot be decoded.
    async fn read_configs(
        &self,
        tree: &dyn TopicsInZooKeeper,
        topics: &[NamedTopic],
    ) -> Result<(BTreeMap<ConfigResource, EntityConfigs>, BTreeSet<String>), ErrorCode> {
        let (defaults, unknown) = {
            let state = self.lock();
            let unknown = topics.iter().filter(|topic| !state.configs.covers(&state.image, topic));
            (state.configs.unread_defaults(self.broker_id), unknown.collect::<Vec<_>>())
        };
        let wanted: Vec<_> = defaults.iter().cloned().chain(unknown.iter().map(|topic| topic.resource())).collect();
        let read = if wanted.is_empty() {
            Vec::new()
        } else if !defaults.is_empty() || unknown.iter().any(|topic| topic.is_hosted) {
            tree.configs(wanted).await.map_err(ask_again)?
        } else {
            // On a failure these topics are marked as unread.
            timeout(OPTIONAL_CONFIGS_TIMEOUT, tree.configs(wanted)).await.into_iter().flatten().flatten().collect()
        };
        let read: BTreeMap<_, _> = read.into_iter().map(|configs| (configs.resource.clone(), configs)).collect();
        if !defaults.iter().all(|resource| read.contains_key(resource)) {
            return Err(ASK_AGAIN);
        }
        let undecodable = unknown.into_iter().filter(|topic| topic.is_hosted && !read.contains_key(&topic.resource()));
        let undecodable = undecodable.map(|topic| topic.name.clone()).collect();
        Ok((read, undecodable))
    }

    /// The znodes that [`super::recreation`] needs. Those in `already_read` are not read again.
    async fn read_znodes(
        &self,
        tree: &dyn TopicsInZooKeeper,
        topics: &[NamedTopic],
        mut already_read: StoredIds,
    ) -> Result<StoredIds, ErrorCode> {
        let wanted: Vec<&NamedTopic> = {
            let state = self.lock();
            topics.iter().filter(|topic| state.znodes.needs(&state.image, topic, self.broker_id)).collect()
        };
        let mut stored = StoredIds::new();
        let mut unread = Vec::new();
        for topic in wanted {
            match already_read.remove_entry(&topic.name) {
                Some(znode) => stored.extend([znode]),
                None => unread.push(topic.name.clone()),
            }
        }
        if unread.is_empty() {
            return Ok(stored);
        }
        match tree.ids(unread).await {
            // Asking again would not help, and without a znode no log is replaced.
            Err(error @ MemberError::Refused(_)) => {
                warn!(%error, "cannot read the znodes of this broker's topics under /brokers/topics");
            }
            read => stored.extend(read.map_err(ask_again)?),
        }
        Ok(stored)
    }

    /// Compares the znodes with the known ones. Also returns the hosted topics that they show to be deleted.
    fn assess_znodes(
        &self,
        topics: &[NamedTopic],
        mut stored: StoredIds,
    ) -> (BTreeMap<String, SeenZnode>, Vec<TopicId>) {
        let state = self.lock();
        let mut znodes = BTreeMap::new();
        let mut deleted = Vec::new();
        for topic in topics {
            // A delayed request can name a topic that has been deleted since.
            let Some(stored) = stored.remove(&topic.name).filter(|it| it.topic_id == topic.topic_id) else { continue };
            let znode = state.znodes.assess(&state.image, &topic.name, stored);
            if znode.replaces_other_ids {
                deleted.extend(recreation::conflicting_id(&state.image, topic, self.broker_id));
            }
            znodes.insert(topic.name.clone(), znode);
        }
        (znodes, deleted)
    }
}

impl State {
    /// No replica enters the image without its configs. Another request may have changed the image since the look-up.
    pub(super) fn check_configs(&mut self, look_up: &LookUp) -> Result<(), ErrorCode> {
        let is_read = |topic: &NamedTopic| look_up.read.contains_key(&topic.resource());
        let unknown: Vec<_> = look_up.topics.iter().filter(|topic| !self.configs.covers(&self.image, topic)).collect();
        if unknown.iter().any(|topic| topic.is_hosted && !is_read(topic)) {
            return Err(ASK_AGAIN);
        }
        unknown.into_iter().for_each(|topic| self.configs.set_read(&topic.name, is_read(topic)));
        Ok(())
    }
}
