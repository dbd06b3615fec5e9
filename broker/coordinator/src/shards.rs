//! The partitions of an internal topic that this broker leads: a shard each, from the election to the end of the leadership.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kedge_metadata_state::{Image, TopicId, TopicIdPartition, Touched};
use kedge_metrics::Sensor;
use kedge_protocol::ErrorCode;
use parking_lot::{Mutex, MutexGuard};
use tokio::task::JoinHandle;
use tracing::info;

use crate::{
    machine::Machine,
    shard::{Shard, ShardContext},
};

pub(crate) struct Shards<M: Machine> {
    context: Arc<ShardContext<M>>,
    directory: Mutex<Directory<M>>,
}

struct Directory<M: Machine> {
    /// The topic and its number of partitions, once it is known.
    topic: Option<(TopicId, i32)>,
    /// It has been known since this process began.
    has_known_topic: bool,
    /// Partitions this broker leads, and in which leader epoch.
    elected: BTreeMap<i32, i32>,
    shards: BTreeMap<i32, Arc<Shard<M>>>,
    /// The latest task of each partition. A new one waits for it to end, so that no append of the old shard follows the
    /// load of the new one.
    tasks: BTreeMap<i32, JoinHandle<()>>,
}

impl<M: Machine> std::fmt::Debug for Shards<M> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shards").field("elected", &self.directory().elected).finish_non_exhaustive()
    }
}

impl<M: Machine> Shards<M> {
    pub(crate) fn new(context: ShardContext<M>) -> Shards<M> {
        let directory = Directory {
            topic: None,
            has_known_topic: false,
            elected: BTreeMap::new(),
            shards: BTreeMap::new(),
            tasks: BTreeMap::new(),
        };
        Shards { context: Arc::new(context), directory: Mutex::new(directory) }
    }

    fn directory(&self) -> MutexGuard<'_, Directory<M>> {
        self.directory.lock()
    }

    /// The settings of the machines that start from now on.
    pub(crate) fn settings(&self) -> MutexGuard<'_, M::Settings> {
        self.context.settings()
    }

    pub(crate) fn load_times(&self) -> &Sensor {
        &self.context.load_times
    }

    pub(crate) fn elected(&self, partition: i32, leader_epoch: i32) {
        let mut directory = self.directory();
        let before = directory.elected.insert(partition, leader_epoch);
        if before.is_none_or(|before| M::SENDS_MARKERS && before != leader_epoch) {
            self.start(&mut directory, partition, leader_epoch);
        }
    }

    pub(crate) fn resigned(&self, partition: i32) {
        let mut directory = self.directory();
        if directory.elected.remove(&partition).is_some() {
            info!(partition, "[{}] unloading {}", M::NAME, M::TOPIC);
        }
        if let Some(shard) = directory.shards.remove(&partition) {
            shard.close();
        }
    }

    /// Sets the topic's ID and its number of partitions, or None if the metadata has no such topic.
    pub(crate) fn topic_is(&self, topic: Option<(TopicId, i32)>) {
        let mut directory = self.directory();
        let is_replaced = directory.topic.map(|(topic_id, _)| topic_id) != topic.map(|(topic_id, _)| topic_id);
        directory.topic = topic;
        directory.has_known_topic |= topic.is_some();
        if is_replaced {
            for (partition, leader_epoch) in directory.elected.clone() {
                self.start(&mut directory, partition, leader_epoch);
            }
        }
    }

    /// Gives up the shard of an earlier epoch or topic and, once the topic is known, starts the new one.
    fn start(&self, directory: &mut Directory<M>, partition_id: i32, leader_epoch: i32) {
        if let Some(earlier) = directory.shards.remove(&partition_id) {
            earlier.close();
        }
        let Some((topic_id, _)) = directory.topic else { return };
        let shard = Shard::new(TopicIdPartition { topic_id, partition_id }, leader_epoch, self.context.clone());
        directory.shards.insert(partition_id, shard.clone());
        let earlier = directory.tasks.remove(&partition_id);
        let task = tokio::spawn(async move {
            if let Some(earlier) = earlier {
                // The earlier shard is closed. Only the end of its task matters here, and not its result.
                let _ = earlier.await;
            }
            shard.run().await;
        });
        directory.tasks.insert(partition_id, task);
    }

    /// Gives up everything.
    pub(crate) fn close(&self) {
        let mut directory = self.directory();
        directory.elected.clear();
        std::mem::take(&mut directory.shards).into_values().for_each(|shard| shard.close());
    }

    /// The topic's number of partitions, if it is there.
    pub(crate) fn partitions_count(&self) -> Option<i32> {
        self.directory().topic.map(|(_, count)| count)
    }

    pub(crate) fn all(&self) -> Vec<Arc<Shard<M>>> {
        self.directory().shards.values().cloned().collect()
    }

    /// Tells every machine which topics a change of the metadata has deleted. A topic that a replaced image lacks does not count,
    /// because a recovery of the metadata can bring it back.
    pub(crate) fn tell_deleted_topics(
        &self,
        image: &Image,
        touched: &Touched,
        tell: fn(&mut M, i64, &BTreeSet<TopicId>),
    ) {
        let is_gone = |topic_id: &&TopicId| !touched.image_replaced && !image.topics.by_id.contains_key(*topic_id);
        let deleted: Arc<BTreeSet<TopicId>> =
            Arc::new(touched.topics_deleted.keys().filter(is_gone).copied().collect());
        for shard in if deleted.is_empty() { Vec::new() } else { self.all() } {
            let deleted = deleted.clone();
            shard.tell(move |machine, now_ms| tell(machine, now_ms, &deleted));
        }
    }

    /// What `read` finds in every machine, and whether some are still being loaded.
    pub(crate) fn collect<T>(&self, read: impl Fn(&mut M) -> Vec<T>) -> (Vec<T>, bool) {
        let (mut found, mut is_loading) = (Vec::new(), false);
        for shard in self.all() {
            match shard.with_machine(|machine, _| read(machine)) {
                Ok(more) => found.extend(more),
                Err(error) => is_loading |= error == ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
            }
        }
        (found, is_loading)
    }

    /// The shard of a partition, or what a client is told that asks for it here.
    pub(crate) fn get(&self, partition: i32) -> Result<Arc<Shard<M>>, ErrorCode> {
        let (shard, has_known_topic) = {
            let directory = self.directory();
            (directory.shards.get(&partition).cloned(), directory.has_known_topic)
        };
        // The broker that named this one as the coordinator may have newer metadata, and this broker's replica may not
        // lead yet. Those cases get COORDINATOR_LOAD_IN_PROGRESS, because librdkafka retries that, but passes
        // NOT_COORDINATOR to the application.
        shard.ok_or_else(|| match !has_known_topic || self.context.log.is_to_lead(M::TOPIC, partition) {
            true => ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
            false => ErrorCode::NOT_COORDINATOR,
        })
    }
}
