//! Decides whether a committed offset belongs to the topic that has its name now. Pure.
//!
//! A coordinator deletes a topic's offsets with the topic, but it can miss the deletion. So each offset has its topic's ID. In KRaft's
//! records, another ID means another topic. On ZooKeeper it need not: an Apache Kafka controller invents an ID if an old tool has dropped
//! it. There the topic's znode decides, and the result is stored, so that it holds after a migration too: the offset is deleted, or it
//! gets the topic's present ID.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{Authority, Image, TopicId, oldest_peer_version::is_provisional};
use kedge_metadata_store::StoredTopicId;

use super::{
    core::{Core, Then, Turn},
    group::{CommittedOffset, Group, GroupState, TopicPartition},
};

/// So many offsets fit into one batch, even with the longest metadata that is allowed by default.
const RELABELLED_PER_WRITE: usize = 100;

/// Whether a client may be given an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Validity {
    /// It is the topic's, or nothing shows that it is not.
    Valid,
    /// Its topic was deleted.
    Stale,
    /// The topic has another ID, and its znode has to tell why.
    Doubtful,
}

/// The ID to store with an offset of this topic. None while ZooKeeper may still replace it.
pub fn id_to_store(image: &Image, topic_id: TopicId) -> Option<TopicId> {
    (image.dialect.authority == Authority::KRaft || !is_provisional(topic_id)).then_some(topic_id)
}

/// `image` must not be older than the one with which the offset was committed.
pub fn validity(image: &Image, topic_name: &str, offset: &CommittedOffset) -> Validity {
    let Some(stored_id) = offset.topic_id else { return Validity::Valid };
    match (image.dialect.authority, image.topics.by_name.get(topic_name)) {
        (_, Some(present_id)) if *present_id == stored_id => Validity::Valid,
        // The topic had lost its ID before it was migrated or converted.
        (Authority::KRaft, Some(present_id)) if is_provisional(*present_id) && !is_provisional(stored_id) => {
            Validity::Valid
        }
        (Authority::KRaft, _) => Validity::Stale,
        (Authority::ZooKeeper, Some(present_id)) if !image.sidecar.topic_deletions.contains(present_id) => {
            Validity::Doubtful
        }
        // A znode that was removed by mistake can be restored.
        (Authority::ZooKeeper, _) => Validity::Valid,
    }
}

/// The IDs of doubtful offsets, by topic name.
pub(super) type Doubts = BTreeMap<String, BTreeSet<TopicId>>;

/// What ZooKeeper says about doubtful offsets.
pub(super) struct Findings<'a> {
    /// Collected before the znodes were read. An ID that has appeared since may be newer than its znode.
    pub(super) doubts: &'a Doubts,
    /// Loaded before the znodes were read.
    pub(super) image: &'a Image,
    /// None if ZooKeeper does not let this broker read them.
    pub(super) znodes: Option<&'a BTreeMap<String, StoredTopicId>>,
}

enum Decision {
    Delete,
    Relabel(Option<TopicId>),
}

/// Whether a topic's znode proves that an offset with `stored_id` was committed for an earlier topic of that name.
///
/// Another ID alone is no proof, and deleting a valid offset would make its consumer skip or repeat records. It is
/// proof if the znode has not been written since its creation, because no tool can then have dropped an ID. It is also
/// proof if the znode was created after the commit, unless `/brokers/topics` was too: a copy to another ensemble
/// creates every znode again.
fn proves_later_topic(znode: &StoredTopicId, stored_id: TopicId, commit_timestamp_ms: i64) -> bool {
    let is_created_later = (znode.topics_znode_created_ms..znode.created_ms).contains(&commit_timestamp_ms);
    znode.topic_id != stored_id && (znode.is_original || is_created_later)
}

impl Findings<'_> {
    /// None if the offset stays as it is for now.
    fn decide(&self, topic_name: &str, offset: &CommittedOffset) -> Option<Decision> {
        let stored_id = offset.topic_id.filter(|id| self.doubts.get(topic_name).is_some_and(|ids| ids.contains(id)))?;
        let Some(znodes) = self.znodes else { return Some(Decision::Relabel(None)) };
        // Without a znode, the topic is about to leave the image.
        let znode = znodes.get(topic_name)?;
        if proves_later_topic(znode, stored_id, offset.commit_timestamp_ms) {
            return Some(Decision::Delete);
        }
        // A broker that lags, or that has rejected the znode's ID, would doubt that ID again.
        let is_agreed = self.image.topics.by_name.get(topic_name) == Some(&znode.topic_id);
        let topic_id = id_to_store(self.image, znode.topic_id).filter(|_| is_agreed);
        (topic_id != offset.topic_id).then_some(Decision::Relabel(topic_id))
    }
}

impl Core {
    /// The topic name and the ID of each doubtful offset.
    pub(super) fn doubts(&self, image: &Image) -> Vec<(String, TopicId)> {
        let offsets = self.groups.values().flat_map(|group| &group.offsets);
        let doubtful = offsets.filter(|((name, _), offset)| validity(image, name, offset) == Validity::Doubtful);
        doubtful.filter_map(|((name, _), offset)| Some((name.clone(), offset.topic_id?))).collect()
    }

    /// Deletes or relabels the doubtful offsets. One with a commit under way stays as it is.
    pub(super) fn resolve_doubts(&mut self, now_ms: i64, findings: &Findings<'_>) {
        let group_ids: Vec<String> = self.groups.keys().cloned().collect();
        for group_id in &group_ids {
            self.turn(group_id, now_ms, |group, turn| group.resolve_doubts(findings, turn));
        }
    }
}

impl Group {
    fn resolve_doubts(&mut self, findings: &Findings<'_>, turn: &mut Turn<'_>) {
        if self.state == GroupState::Dead {
            return;
        }
        let (mut deleted, mut relabelled) = (BTreeSet::new(), Vec::new());
        for (partition, offset) in self.offsets.iter().filter(|(partition, _)| !self.has_pending_commit(partition)) {
            match findings.decide(&partition.0, offset) {
                Some(Decision::Delete) => _ = deleted.insert(partition.clone()),
                Some(Decision::Relabel(topic_id)) => {
                    relabelled.push((partition.clone(), CommittedOffset { topic_id, ..offset.clone() }));
                }
                None => {}
            }
        }
        for topic_name in BTreeSet::from_iter(deleted.iter().map(|(name, _)| name)) {
            turn.log(format!("Group {} loses its offsets of an earlier topic named {topic_name}", self.group_id));
        }
        for topic_name in BTreeSet::from_iter(relabelled.iter().map(|((name, _), _)| name)) {
            turn.log(format!("Group {} keeps its offsets of {topic_name}, whose topic ID has changed", self.group_id));
        }
        self.forget_offsets(&deleted, turn);
        for offsets in relabelled.chunks(RELABELLED_PER_WRITE) {
            let records = self.begin_commit(offsets, turn);
            turn.write(records, Then::Relabel { group_id: self.group_id.clone(), offsets: offsets.to_vec() });
        }
    }

    /// The offsets are in the log again from `base_record_offset` on, or were not written.
    pub(super) fn relabelled(
        &mut self,
        offsets: Vec<(TopicPartition, CommittedOffset)>,
        base_record_offset: Option<i64>,
        turn: &mut Turn<'_>,
    ) {
        // The tombstones of an OffsetDelete may have been just ahead of them.
        let partitions = offsets.iter().map(|(partition, _)| partition);
        let mut deleted: BTreeSet<_> = partitions.filter(|it| !self.offsets.contains_key(*it)).cloned().collect();
        self.committed(offsets, None, base_record_offset);
        deleted.retain(|partition| !self.has_pending_commit(partition));
        self.forget_offsets(&deleted, turn);
    }
}
