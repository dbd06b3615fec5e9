//! Computes the records for the copy and for dual-write. Both are the difference between two images, limited to what
//! the target can store. Pure.
//!
//! A difference is correct whatever the target holds, which makes every step safe to repeat. The copy relies on that
//! when the metadata log still has the content of an earlier migration: a plain insert would bring back the topics and
//! ACLs that were deleted in ZooKeeper since the rollback. Dual-write relies on it after every failover and every lost
//! response. `decide/forward.rs` and `decide/mirror.rs` have the arguments.
//!
//! The differences leave out the *local class*, the metadata that belongs to one store: registrations, fencing, feature
//! levels, directories and partition epochs. The copy makes two exceptions. It takes ZooKeeper's partition epochs,
//! which running brokers hold, and it fills in the directories that are already known.

mod security;

use std::sync::Arc;

use kedge_metadata_state::{
    BrokerId, Image, MetadataVersion, PartitionId, Record, SidecarRecord, TopicId, Uuid,
    diff::{DiffScope, diff_holdable, is_same_but_local},
    image::{LeaderRecoveryState, PartitionImage, TopicImage, ZkMigrationState, topics::DIRECTORY_MIGRATING},
    producer_ids::PRODUCER_IDS_SKIPPED,
    records::{
        BeginTransactionRecord, EndTransactionRecord, MetadataRecord, ProducerIdsRecord, ZkMigrationStateRecord,
    },
    sidecar::{MigrationFacts, SidecarImage},
    undo,
};
use kedge_metadata_store::{MirrorPlan, PartitionPad};

/// Most records of one metadata log entry.
pub const BATCH_RECORDS_MAX: usize = 10_000;
/// Most bytes of the records of one metadata log entry: Kafka's 8 MiB, less the batch's header and the facts beside it
/// (twenty external writes, each with the name of a topic).
pub const BATCH_BYTES_MAX: usize = 8 * 1024 * 1024 - 16 * 1024;
/// The name that Kafka gives the copy's transaction.
const TRANSACTION_NAME: &str = "ZK Migration";

const _: () = assert!(BATCH_RECORDS_MAX >= 2);

/// Whether a store can keep a record.
pub type CanHold = fn(&Record) -> bool;

/// A position in the metadata log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogPosition {
    /// Leader epoch of the record.
    pub leader_epoch: i32,
    /// Offset of the last record.
    pub last_offset: i64,
}

/// Why the metadata cannot be copied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CopyError {
    /// A record that cannot be written, such as a name too long for its field.
    #[error("{record} cannot be written: {problem}")]
    Unwritable {
        /// The record.
        record: String,
        /// What is wrong with it.
        problem: String,
    },
    /// One record is larger than an entry may be.
    #[error("{record} is too large for the metadata log ({bytes} bytes)")]
    TooLarge {
        /// The record.
        record: String,
        /// Its size.
        bytes: usize,
    },
}

/// The entries that make up a copy.
#[derive(Clone, Debug, PartialEq)]
pub struct CopyPlan {
    /// The entries of the metadata log. The first record is BeginTransaction. The last are ZkMigrationState, the facts
    /// and EndTransaction.
    pub batches: Vec<Vec<Record>>,
    /// Records that carry content, for progress.
    pub content_records: usize,
}

/// The part of the copy that is committed before the claim, so that the copy itself has only what has changed since. It
/// needs no transaction, because the metadata log is not authoritative yet.
///
/// ACLs, quotas, users and tokens are left out. A first copy keeps those that the quorum already has, so a permission
/// that was revoked in ZooKeeper between this read and the claim would stay in force.
pub fn copy_ahead(raft: &Image, tree: &Image) -> Result<Vec<Vec<Record>>, CopyError> {
    let target =
        Image { next_producer_id: raft.next_producer_id, security: raft.security.clone(), ..copy_target(raft, tree) };
    let mut batches = chunk(content(raft, &target), &[], raft.features.metadata_version_or_default())?;
    batches.retain(|records| !records.is_empty());
    Ok(batches)
}

/// The records that turn `raft` into `target`. They include partition epochs that differ, which a rollback would
/// otherwise have to correct with a new leader epoch.
fn content(raft: &Image, target: &Image) -> Vec<Record> {
    let mut records = diff_holdable(raft, target, DiffScope::Shared, &|_| true);
    for (topic_id, partition_id) in uneven_partitions(raft, target) {
        let both = (raft.topics.partition(&topic_id, partition_id), target.topics.partition(&topic_id, partition_id));
        if let (Some(known), Some(wanted)) = both
            && is_same_but_local(known, wanted)
        {
            let even = PartitionImage { partition_epoch: wanted.partition_epoch, ..PartitionImage::clone(known) };
            records.push(MetadataRecord::Partition(even.to_record(topic_id, partition_id)).into());
        }
    }
    records
}

/// The copy of ZooKeeper's image `tree` into the metadata log. `facts_after` are committed in its last batch.
pub fn copy(raft: &Image, tree: &Image, facts_after: MigrationFacts) -> Result<CopyPlan, CopyError> {
    let content = content(raft, &copy_target(raft, tree));
    let content_records = content.len();
    let begin = BeginTransactionRecord { name: Some(TRANSACTION_NAME.to_owned()) };
    let mut records = vec![MetadataRecord::BeginTransaction(begin).into()];
    records.extend(content);
    // The brokers are on the ZooKeeper that is being copied, which may have moved since the undo.
    records.extend(undo::zookeeper_connect_deletion(raft));
    let end: [Record; 3] = [
        zk_migration_state(ZkMigrationState::Migration),
        SidecarRecord::Migration(facts_after).into(),
        MetadataRecord::EndTransaction(EndTransactionRecord::default()).into(),
    ];
    Ok(CopyPlan { batches: chunk(records, &end, raft.features.metadata_version_or_default())?, content_records })
}

/// The image that the quorum must have after the copy.
pub fn copy_target(raft: &Image, tree: &Image) -> Image {
    let mut target = tree.clone();
    for topic in tree.topics.by_id.values() {
        let settle = |partition: &Arc<PartitionImage>| with_known_directories(raft, &with_first_leader(partition));
        let partitions = topic.partitions.iter().map(|(partition_id, partition)| (*partition_id, settle(partition)));
        let settled = TopicImage { partitions: partitions.collect(), ..TopicImage::clone(topic) };
        target.topics.insert(Arc::new(settled));
    }
    target.next_producer_id = first_producer_id_after_copy(raft, tree);
    target.security = security::target(raft, tree);
    // A reassignment that an old tool has requested continues. Dual-write removes the request when it is complete.
    let reassignment_requests = tree.sidecar.reassignment_requests.clone();
    target.sidecar = SidecarImage { reassignment_requests, ..raft.sidecar.clone() };
    target
}

/// The next producer ID is the one value in which ZooKeeper does not simply win. Two producers with one ID would have
/// their batches dropped as duplicates of each other, so it must be above every ID that either store has handed out.
/// The gap covers the blocks that a deposed controller can still take, because `/latest_producer_id_block` is not
/// fenced.
fn first_producer_id_after_copy(raft: &Image, tree: &Image) -> i64 {
    raft.next_producer_id.max(tree.next_producer_id) + PRODUCER_IDS_SKIPPED
}

/// A partition whose `state` was never written is led by its first replica, as Kafka's own copy has it.
fn with_first_leader(partition: &Arc<PartitionImage>) -> Arc<PartitionImage> {
    match (partition.partition_epoch, partition.replicas.first()) {
        (..0, Some(&leader)) => Arc::new(PartitionImage {
            isr: partition.replicas.clone(),
            leader,
            leader_recovery_state: LeaderRecoveryState::Recovered,
            leader_epoch: 0,
            partition_epoch: 0,
            ..(**partition).clone()
        }),
        _ => partition.clone(),
    }
}

/// A broker that registered with a single log directory has its replicas there. Otherwise it would have to assign each
/// of them after the copy (KIP-858), every one a change of the partition epoch that a rollback has to correct.
fn with_known_directories(raft: &Image, partition: &Arc<PartitionImage>) -> Arc<PartitionImage> {
    let only_directory = |replica: &BrokerId| match raft.cluster.brokers.get(replica)?.directories.as_slice() {
        [only] => Some(*only),
        _ => None,
    };
    let directories: Vec<Uuid> = partition
        .replicas
        .iter()
        .map(|replica| partition.directory(*replica).filter(|directory| *directory != DIRECTORY_MIGRATING))
        .zip(&partition.replicas)
        .map(|(directory, replica)| directory.or_else(|| only_directory(replica)).unwrap_or(DIRECTORY_MIGRATING))
        .collect();
    match directories == partition.directories {
        true => partition.clone(),
        false => Arc::new(PartitionImage { directories, ..(**partition).clone() }),
    }
}

/// Cuts records into entries, in order. The records of `end` stay together in the last one.
fn chunk(
    records: Vec<Record>,
    end: &[Record],
    metadata_version: MetadataVersion,
) -> Result<Vec<Vec<Record>>, CopyError> {
    let end_bytes = size_bytes(end, metadata_version)?;
    let mut batches: Vec<Vec<Record>> = vec![Vec::new()];
    let mut batch_bytes = 0;
    let mut append = |records: Vec<Record>, bytes: usize| {
        let batch = batches.last_mut().expect("there is always a last batch");
        if batch.len() + records.len() > BATCH_RECORDS_MAX || batch_bytes + bytes > BATCH_BYTES_MAX {
            batches.push(records);
            batch_bytes = bytes;
        } else {
            batch.extend(records);
            batch_bytes += bytes;
        }
    };
    for record in records {
        let bytes = size_bytes(std::slice::from_ref(&record), metadata_version)?;
        if bytes > BATCH_BYTES_MAX {
            return Err(CopyError::TooLarge { record: record.to_string(), bytes });
        }
        append(vec![record], bytes);
    }
    append(end.to_vec(), end_bytes);
    Ok(batches)
}

/// Bytes of the frames, with what surrounds each in a batch.
fn size_bytes(records: &[Record], metadata_version: MetadataVersion) -> Result<usize, CopyError> {
    const RECORD_OVERHEAD_BYTES: usize = 24;
    let encoded = Record::encode_batch(records, metadata_version).map_err(|error| CopyError::Unwritable {
        record: records.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "),
        problem: error.to_string(),
    })?;
    Ok(encoded.frames.iter().map(|frame| frame.len() + RECORD_OVERHEAD_BYTES).sum())
}

/// Kafka's record for the migration state, which brokers read from the metadata log.
pub fn zk_migration_state(state: ZkMigrationState) -> Record {
    MetadataRecord::ZkMigrationState(ZkMigrationStateRecord { zk_migration_state: state as i8 }).into()
}

/// The records that turn ZooKeeper's image `tree` into the quorum's. The quorum always wins. What ZooKeeper cannot
/// store is left out, and [`crate::rollback::losses`] lists it.
pub fn repair(tree: &Image, raft: &Image, can_hold: CanHold) -> Vec<Record> {
    diff_holdable(tree, raft, DiffScope::Shared, &can_hold)
}

/// What dual-write still has to do. Only the latest image is kept, and the records are computed when they are needed,
/// so a ZooKeeper that is down for a day costs no memory.
#[derive(Clone, Debug, Default)]
pub struct MirrorQueue {
    /// What ZooKeeper is known to hold. None before it was read, and after a write with an unknown outcome.
    base: Option<Arc<Image>>,
    latest: Option<(Arc<Image>, LogPosition)>,
    in_flight: Option<(Arc<Image>, LogPosition)>,
    /// The position of the metadata log that ZooKeeper is known to have reached.
    mirrored: Option<LogPosition>,
    /// The position that `/migration` says.
    marked: Option<LogPosition>,
}

impl MirrorQueue {
    /// The quorum has committed this image.
    pub fn offer(&mut self, image: Arc<Image>, at: LogPosition) {
        self.latest = Some((image, at));
    }

    /// ZooKeeper was read under the claim.
    pub fn listed(&mut self, tree: Arc<Image>) {
        self.base = Some(tree);
        self.in_flight = None;
    }

    /// The content of ZooKeeper is in doubt, so it must be read before the next write.
    pub fn distrust(&mut self) {
        self.base = None;
        self.in_flight = None;
    }

    /// The claim is gone: what `/migration` says is not known either.
    pub fn forget(&mut self) {
        let latest = self.latest.take();
        *self = MirrorQueue { latest, ..MirrorQueue::default() };
    }

    /// Whether ZooKeeper has to be read before anything is written.
    pub fn needs_listing(&self) -> bool {
        self.base.is_none()
    }

    /// The next plan, or none if ZooKeeper has everything. It is in flight until [`Self::applied`], [`Self::retry`],
    /// [`Self::listed`] or [`Self::distrust`].
    pub fn next_plan(&mut self, can_hold: CanHold) -> Option<MirrorPlan> {
        let (base, (image, at)) = (self.base.as_ref()?, self.latest.as_ref()?);
        let records = repair(base, image, can_hold);
        if records.is_empty() {
            self.base = Some(image.clone());
            self.mirrored = Some(*at);
            return None;
        }
        self.in_flight = Some((image.clone(), *at));
        Some(MirrorPlan { image: image.clone(), records })
    }

    /// The plan in flight was applied as a whole.
    pub fn applied(&mut self) {
        let (image, at) = self.in_flight.take().expect("a plan that was applied was in flight");
        self.base = Some(image);
        self.mirrored = Some(at);
    }

    /// Nothing of the plan in flight was applied.
    pub fn retry(&mut self) {
        self.in_flight = None;
    }

    /// The position to put into `/migration`, if it is behind.
    pub fn to_mark(&self) -> Option<LogPosition> {
        self.mirrored.filter(|mirrored| self.marked.is_none_or(|marked| marked < *mirrored))
    }

    /// `/migration` says this position.
    pub fn marked(&mut self, at: LogPosition) {
        self.marked = Some(at);
    }

    /// ZooKeeper holds everything that was committed, and `/migration` says so.
    pub fn is_flushed(&self) -> bool {
        let latest = self.latest.as_ref().map(|(_, at)| *at);
        self.base.is_some()
            && self.in_flight.is_none()
            && latest.is_some()
            && self.mirrored == latest
            && self.marked == latest
    }

    /// By how many offsets ZooKeeper is behind. None while that is not known.
    pub fn lag(&self) -> Option<i64> {
        let (_, latest) = self.latest.as_ref()?;
        self.base.as_ref()?;
        Some(latest.last_offset - self.mirrored?.last_offset)
    }

    /// The offset of the metadata log that ZooKeeper is known to have reached.
    pub fn mirrored_offset(&self) -> Option<i64> {
        self.mirrored.map(|mirrored| mirrored.last_offset)
    }

    /// What ZooKeeper is known to hold.
    pub fn tree(&self) -> Option<&Arc<Image>> {
        self.base.as_ref()
    }

    /// The latest committed image.
    pub fn latest(&self) -> Option<&Arc<Image>> {
        self.latest.as_ref().map(|(image, _)| image)
    }
}

/// The partitions of both images whose partition epoch is not the dataVersion of their `state` znode. A broker that has
/// seen the higher number would ignore what the other store's controller sends.
pub fn uneven_partitions(raft: &Image, tree: &Image) -> Vec<(TopicId, PartitionId)> {
    let uneven =
        in_both(raft, tree).filter(|(.., partition, state)| state.partition_epoch != partition.partition_epoch);
    uneven.map(|(topic, partition_id, ..)| (topic.topic_id, partition_id)).collect()
}

/// Each partition that both stores have, as the quorum has it and as ZooKeeper has it.
fn in_both<'a>(
    raft: &'a Image,
    tree: &'a Image,
) -> impl Iterator<Item = (&'a TopicImage, PartitionId, &'a PartitionImage, &'a PartitionImage)> {
    let topics =
        raft.topics.by_id.values().filter_map(|topic| Some((&**topic, tree.topics.by_id.get(&topic.topic_id)?)));
    topics.flat_map(|(topic, in_tree)| {
        let partitions = topic.partitions.iter();
        partitions.filter_map(move |(id, partition)| Some((topic, *id, &**partition, &**in_tree.partitions.get(id)?)))
    })
}

/// What a rollback commits before its last write to ZooKeeper. Each uneven partition gets a new leader epoch, so that
/// every replica accepts the next LeaderAndIsr request. The next producer ID skips ahead, past any block that may be in
/// use.
pub fn evening(raft: &Image, uneven: &[(TopicId, PartitionId)]) -> Vec<Vec<Record>> {
    let mut records: Vec<Record> = vec![
        MetadataRecord::ProducerIds(ProducerIdsRecord {
            broker_id: -1,
            broker_epoch: -1,
            next_producer_id: raft.next_producer_id + PRODUCER_IDS_SKIPPED,
        })
        .into(),
    ];
    for (topic_id, partition_id) in uneven {
        let partition = raft.topics.partition(topic_id, *partition_id).expect("uneven partitions are in the image");
        let bump = partition.leader_epoch_bump(*topic_id, *partition_id);
        records.extend(bump.map(|bump| MetadataRecord::PartitionChange(bump).into()));
    }
    records.chunks(BATCH_RECORDS_MAX).map(<[Record]>::to_vec).collect()
}

/// The `state` znodes whose dataVersion must be raised to the partition epoch. One whose content still differs is left
/// out, because dual-write has to write it first.
pub fn pads(raft: &Image, tree: &Image) -> Vec<PartitionPad> {
    let lower = in_both(raft, tree).filter(|(.., partition, state)| {
        state.partition_epoch < partition.partition_epoch && is_same_but_local(state, partition)
    });
    lower
        .map(|(topic, partition_id, partition, _)| PartitionPad {
            topic_name: topic.name.clone(),
            partition_id,
            partition_epoch: partition.partition_epoch,
        })
        .collect()
}

#[cfg(test)]
pub(crate) mod tests;
