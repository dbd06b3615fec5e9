//! The quorum's log as a value: one leader, and entries in the bytes that voters write.

use std::sync::Arc;

use kedge_metadata_state::{
    BrokerId, Delta, Dialect, Image, MetadataVersion, Record,
    image::ZkMigrationState,
    loader::{CommittedBatch, CompleteRecords, TransactionBuffer},
};
use kedge_metadata_store::Outcome;
use kedge_migration::reconcile::{LogPosition, zk_migration_state};
use kedge_raft::entry::{BatchContent, EncodedUnit, EntryBuilder, merge, read_batch};
use kedge_zookeeper::mirror::LogSince;
use parking_lot::Mutex;

/// The committed log and who leads.
#[derive(Clone, Debug)]
pub struct Quorum {
    /// What the log stands for.
    pub image: Image,
    /// The image when the last copy ended.
    pub image_at_copy_end: Image,
    /// Leader epochs and where each starts.
    pub epochs: Vec<(i32, i64)>,
    /// The image when the move was last closed: what the tree was left with.
    pub image_at_close: Option<Image>,
    /// The leader.
    pub leader: BrokerId,
    /// Offset of the last record that the image shows; behind the log's end only inside a metadata transaction.
    pub visible_offset: i64,
    transaction: TransactionBuffer,
    /// Every record with its offset.
    log: Arc<Mutex<Vec<(i64, Record)>>>,
}

impl Quorum {
    /// An empty log, led by `leader`.
    pub fn empty(leader: BrokerId) -> Quorum {
        let image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
        let transaction = TransactionBuffer::new(0);
        let mut quorum = Quorum {
            image_at_copy_end: image.clone(),
            image_at_close: None,
            image,
            epochs: Vec::new(),
            leader,
            visible_offset: -1,
            transaction,
            log: Arc::default(),
        };
        quorum.elect(leader);
        quorum
    }

    /// A new quorum in PRE_MIGRATION, led by `leader`.
    pub fn new(leader: BrokerId) -> Quorum {
        let mut quorum = Quorum::empty(leader);
        quorum.append(vec![zk_migration_state(ZkMigrationState::PreMigration)]);
        quorum
    }

    /// Another term. Its first entry is a LeaderChange, which takes an offset.
    pub fn elect(&mut self, leader: BrokerId) {
        let leader_epoch = self.leader_epoch() + 1;
        let base_offset = self.end_offset();
        self.leader = leader;
        self.epochs.push((leader_epoch, base_offset));
        let control = CommittedBatch { base_offset, last_offset: base_offset, leader_epoch, records: Vec::new() };
        let complete = self.transaction.feed(control).expect("a control batch fits");
        self.visible_offset = complete.last().map_or(self.visible_offset, |complete| complete.last_offset);
    }

    /// The log, for mirrors that ask what it has touched.
    pub fn log_since(&self) -> LogSince {
        let log = self.log.clone();
        Arc::new(move |offset| {
            let log = log.lock();
            let first = log.partition_point(|(at, _)| *at < offset);
            Some(log[first..].iter().map(|(_, record)| record.clone()).collect())
        })
    }

    /// The present leader epoch.
    pub fn leader_epoch(&self) -> i32 {
        self.epochs.last().map_or(0, |(leader_epoch, _)| *leader_epoch)
    }

    /// The log's end.
    pub fn end_offset(&self) -> i64 {
        self.transaction.next_offset()
    }

    /// Position of the last record.
    pub fn at(&self) -> LogPosition {
        LogPosition { leader_epoch: self.leader_epoch(), last_offset: self.end_offset() - 1 }
    }

    /// A metadata transaction is open.
    pub fn is_in_transaction(&self) -> bool {
        self.transaction.is_in_transaction()
    }

    /// Where the cluster stands by the log.
    pub fn state(&self) -> ZkMigrationState {
        self.image.features.zk_migration_state
    }

    /// The quorum rules the cluster.
    pub fn rules(&self) -> bool {
        kedge_metadata_store::membership::is_log_authoritative(self.state())
    }

    /// Commits an entry that fits.
    pub fn append(&mut self, records: Vec<Record>) {
        self.commit(&records, 0).expect("leaders write what fits the log");
    }

    /// Commits one unit as an entry of its own, and says what became visible. A unit that does not go leaves nothing.
    pub fn commit(&mut self, records: &[Record], at_ms: i64) -> Result<Vec<CompleteRecords>, Outcome> {
        let metadata_version = self.image.features.metadata_version_or_latest();
        let encoded = EncodedUnit::new(metadata_version, records).map_err(|not_held| Outcome::NotHeld(not_held.0))?;
        if !encoded.fits_alone() {
            return Err(Outcome::TooLarge);
        }
        let mut builder = EntryBuilder::new(self.leader_epoch(), self.end_offset(), at_ms);
        builder.push(&encoded);
        let entry = builder.build();
        let (header, content) = read_batch(&entry.batch).expect("what was just written can be read");
        let BatchContent::Data(metadata_records) = content else { panic!("a unit is no control batch") };
        let batch = CommittedBatch {
            base_offset: header.base_offset,
            last_offset: header.last_offset(),
            leader_epoch: entry.leader_epoch,
            records: merge(metadata_records, &entry.sidecar),
        };
        let conflict = || Outcome::Conflict { now: Vec::new() };
        let mut after = self.clone();
        let complete = after.transaction.feed(batch).map_err(|_| conflict())?;
        for complete in &complete {
            let mut delta = Delta::new(&after.image);
            delta.replay_all(&complete.records).map_err(|_| conflict())?;
            after.image = delta.apply().0;
            after.visible_offset = complete.last_offset;
        }
        if !self.rules() && after.rules() {
            after.image_at_copy_end = after.image.clone();
        }
        if after.state() == ZkMigrationState::PostMigration && self.state() != after.state() {
            after.image_at_close = Some(after.image.clone());
        }
        // Shared by every copy of this value: only what is committed goes there.
        let numbered = (self.end_offset()..).zip(records.iter().cloned());
        self.log.lock().extend(numbered);
        *self = after;
        Ok(complete)
    }
}
