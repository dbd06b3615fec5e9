//! The quorum's committed log.

use kedge_metadata_state::{
    Image, Record,
    image::ZkMigrationState,
    loader::{CommittedBatch, TransactionBuffer},
    sidecar::MigrationFacts,
    undo,
};
use kedge_metadata_store::membership::is_log_authoritative;
use kedge_migration::{decide::Loaded, reconcile::LogPosition};

use super::{intern::Interned, metadata::replay};

/// Each leader epoch starts at a fixed offset. Otherwise two runs that differ only in the time of an election would never meet.
const OFFSETS_PER_EPOCH: i64 = 1000;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Log {
    pub(super) image: Interned<Image>,
    pub(super) leader_epoch: i32,
    /// Entries that took an offset. For the same reason, one that changes only the registration of a broker takes none.
    entries: i64,
}

impl Log {
    pub(super) fn new(image: Interned<Image>) -> Log {
        Log { image, leader_epoch: 1, entries: 0 }
    }

    pub(super) fn state(&self) -> ZkMigrationState {
        self.image.features.zk_migration_state
    }

    pub(super) fn is_authoritative(&self) -> bool {
        is_log_authoritative(self.state())
    }

    /// The migration is finalized, and no undo has begun.
    pub(super) fn is_finalized(&self) -> bool {
        self.state() == ZkMigrationState::PostMigration && !undo::is_in_progress(&self.image)
    }

    pub(super) fn facts(&self) -> Option<&MigrationFacts> {
        self.image.sidecar.migration.as_ref()
    }

    pub(super) fn position(&self) -> LogPosition {
        let last_offset = i64::from(self.leader_epoch) * OFFSETS_PER_EPOCH + self.entries;
        LogPosition { leader_epoch: self.leader_epoch, last_offset }
    }

    pub(super) fn loaded(&self) -> Loaded {
        Loaded { image: self.image.to_arc(), at: self.position() }
    }

    /// Each leader epoch with its first offset.
    pub(super) fn epochs(&self) -> Vec<(i32, i64)> {
        (1..=self.leader_epoch).map(|epoch| (epoch, i64::from(epoch) * OFFSETS_PER_EPOCH)).collect()
    }

    /// The log after an entry that leads to this image.
    pub(super) fn with_image(&self, image: Interned<Image>) -> Log {
        let takes_offset = image.features != self.image.features
            || image.next_producer_id != self.image.next_producer_id
            || image.configs != self.image.configs
            || image.topics != self.image.topics;
        Log { image, leader_epoch: self.leader_epoch, entries: self.entries + i64::from(takes_offset) }
    }
}

/// The image after a commit of the driver. A transaction that breaks off is aborted, which is the same as a lost request.
pub(super) fn commit(image: &Image, batches: &[Vec<Record>]) -> Image {
    let mut transaction = TransactionBuffer::new(0);
    let batch = CommittedBatch::new(0, 0, batches.concat());
    let complete = transaction.feed(batch).expect("the driver's transactions are well-formed");
    assert!(!transaction.is_in_transaction(), "the driver left a transaction open");
    let records: Vec<Record> = complete.into_iter().flat_map(|complete| complete.records).collect();
    replay(image, &records)
}
