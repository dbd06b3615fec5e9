//! What the active controller of a quorum sends to Apache Kafka brokers in migration mode. Pure.
//!
//! See `docs/decisions/apache-brokers.md`.

use std::{collections::BTreeSet, sync::Arc};

use kedge_metadata_state::{Image, TopicId, TopicIdPartition, Touched, image::BrokerRegistration};
use kedge_protocol::messages::{LeaderAndIsrRequest, update_metadata_request::UpdateMetadataTopicState};

use super::{
    Changes, PushRequest, Pusher, Pushes, RoleStates, SharedPartitionStates, TYPE_FULL, TYPE_UNKNOWN, brokers_differ,
    partitions, update_metadata,
};
use crate::origin::Origin;

/// Turns the quorum's commits into requests.
///
/// A broker reads a topic's configs from ZooKeeper when it creates a log. It would use the defaults if the topic were not there yet,
/// and would stop handling requests while ZooKeeper is down. So a new topic is withheld until dual-write has stored it.
#[derive(Debug)]
pub struct QuorumPlan {
    pusher: Arc<Pusher>,
    committed: Arc<Image>,
    withheld: BTreeSet<TopicId>,
    /// The committed image without the withheld topics.
    pushed: Arc<Image>,
}

impl QuorumPlan {
    /// Withholds the committed topics that `stored` lacks. None of them may have been pushed before, because a broker renames the logs
    /// that a full request leaves out.
    pub fn new(pusher: Arc<Pusher>, committed: Arc<Image>, stored: &Image) -> QuorumPlan {
        let topic_ids = committed.topics.by_id.keys().copied();
        let withheld: BTreeSet<TopicId> = topic_ids.filter(|id| !stored.topics.by_id.contains_key(id)).collect();
        let mut pushed = committed.clone();
        for topic_id in &withheld {
            Arc::make_mut(&mut pushed).topics.remove(topic_id);
        }
        QuorumPlan { pusher, committed, withheld, pushed }
    }

    /// What the brokers know once they have handled every request so far.
    pub fn image(&self) -> &Arc<Image> {
        &self.pushed
    }

    /// The committed image, with the withheld topics.
    pub fn committed_image(&self) -> &Arc<Image> {
        &self.committed
    }

    /// The quorum has committed a change. A broker that it unfences gets nothing here: it needs a [`super::Resync`] of [`Self::image`].
    pub fn committed(&mut self, image: &Arc<Image>, touched: &Touched) -> Pushes {
        for topic_id in touched.topics_deleted.keys() {
            self.withheld.remove(topic_id);
        }
        let is_new =
            |id: &&TopicId| image.topics.by_id.contains_key(*id) && !self.pushed.topics.by_id.contains_key(*id);
        self.withheld.extend(touched.topics_created.iter().filter(is_new));
        self.committed = image.clone();
        self.advance(touched)
    }

    /// ZooKeeper holds the topics of this image.
    pub fn mirrored(&mut self, stored: &Image) -> Pushes {
        let released: BTreeSet<TopicId>;
        (released, self.withheld) =
            self.withheld.iter().partition(|topic_id| stored.topics.by_id.contains_key(*topic_id));
        let partitions = released.into_iter().flat_map(|topic_id| {
            let partition_ids = self.committed.topics.by_id[&topic_id].partitions.keys();
            partition_ids.map(move |partition_id| TopicIdPartition { topic_id, partition_id: *partition_id })
        });
        let touched = Touched { partitions: partitions.collect(), ..Touched::default() };
        if touched.is_empty() { Pushes::new() } else { self.advance(&touched) }
    }

    fn advance(&mut self, touched: &Touched) -> Pushes {
        let after =
            if self.withheld.is_empty() { self.committed.clone() } else { Arc::new(self.without_withheld(touched)) };
        let before = std::mem::replace(&mut self.pushed, after);
        change(&self.pusher, &before, &self.pushed, touched)
    }

    /// Updates only the touched topics, so that the work does not depend on the number of withheld ones.
    fn without_withheld(&self, touched: &Touched) -> Image {
        let mut image = Image { topics: self.pushed.topics.clone(), ..Image::clone(&self.committed) };
        let mut topic_ids: BTreeSet<TopicId> = touched.partitions.iter().map(|at| at.topic_id).collect();
        topic_ids.extend(touched.topics_deleted.keys());
        for topic_id in &topic_ids {
            image.topics.remove(topic_id);
        }
        let shown = topic_ids.iter().filter(|topic_id| !self.withheld.contains(topic_id));
        for topic in shown.filter_map(|topic_id| self.committed.topics.by_id.get(topic_id)) {
            image.topics.insert(topic.clone());
        }
        image
    }
}

/// Deletions go first: StopReplica names a topic without its ID, and a new topic may have the same name.
fn change(pusher: &Pusher, before: &Image, after: &Image, touched: &Touched) -> Pushes {
    let gone = touched.topics_deleted.keys().filter(|topic_id| !after.topics.by_id.contains_key(*topic_id));
    let deleted = gone.filter_map(|topic_id| before.topics.by_id.get(topic_id)).map(AsRef::as_ref).collect();
    let deletions = Changes { partitions: Vec::new(), deleted, origin: Origin::Controller };
    let marks = Some(deletions.partition_states(pusher, after)).filter(|marks| !marks.is_empty());
    let changes = Changes::between(before, after, touched, Origin::Controller);
    let states = Some(changes.partition_states(pusher, after));
    let states = states.filter(|states| !states.is_empty() || brokers_differ(before, after, touched));
    let pushes = pusher.targets(after).filter(|broker| pusher.has_pushed_to(before, broker)).map(|broker| {
        let mut requests = deletions.for_broker(pusher, after, broker, marks.clone());
        requests.extend(changes.for_broker(pusher, after, broker, states.clone()));
        (broker.broker_id, requests)
    });
    pushes.filter(|(_, requests)| !requests.is_empty()).collect()
}

/// The whole metadata, for a broker that may have missed anything, deletions included.
pub(super) fn everything(
    pusher: &Pusher,
    image: &Image,
    broker: &BrokerRegistration,
    all: SharedPartitionStates,
) -> Vec<PushRequest> {
    // When a full update replaces a topic by a new one of the same name, the broker forgets the new topic's ID too
    // (`ZkMetadataCache.updateMetadata`). So the IDs follow once more.
    let topic_ids = image.topics.by_id.values().map(|topic| UpdateMetadataTopicState {
        topic_name: topic.name.clone(),
        topic_id: topic.topic_id,
        ..Default::default()
    });
    let mut requests = vec![
        update_metadata(pusher, image, broker, all, TYPE_FULL),
        update_metadata(pusher, image, broker, topic_ids.collect(), TYPE_UNKNOWN),
    ];
    let mut roles = RoleStates::default();
    for (topic, partition_id, partition) in partitions(image) {
        if partition.replicas.contains(&broker.broker_id) {
            roles.take(topic, partition_id, partition, true, pusher);
        }
    }
    // The broker renames every log that a full request leaves out, so it must never be split.
    let full = LeaderAndIsrRequest { r#type: TYPE_FULL, ..roles.leader_and_isr(pusher, image, broker) };
    requests.push(PushRequest::LeaderAndIsr(full));
    requests
}
