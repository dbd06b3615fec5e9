//! Roll markers tell recovery that a sealed segment lost its end in a power loss.
//!
//! A roll does not wait for the disk, so the new segment can survive while the old one loses whole batches. Offsets do not show
//! that, because compaction leaves gaps too. A roll therefore first creates the empty file `<base offset>.size-<bytes>.deleted`.
//! If recovery finds the segment shorter than that, the log ends there.
//!
//! If the new segment were created first, a power loss could leave both segments and no marker. The replica would then
//! have a hole in the middle of its log, which no follower's truncation and no comparison of logs would find, because
//! they look only at its end.
//!
//! - The size is in the name, so the marker needs no sync: a journaling file system commits a directory's changes in order.
//! - A marker is removed once its segment is synced, and always before the segment is truncated or compacted.
//! - Apache Kafka and earlier versions of Kedge remove all `.deleted` files when they load a log. No marker outlives their changes.

use std::collections::BTreeSet;

use kedge_files::names::ROLL_MARKER;
use parking_lot::MutexGuard;

use super::PartitionLog;
use crate::error::{LogError, Result};
use crate::segment::Segment;

/// The size that a segment had when it was sealed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RollMarker {
    base_offset: i64,
    size_bytes: u64,
}

impl RollMarker {
    pub(super) fn parse(file_name: &str) -> Option<RollMarker> {
        let (base_offset, size_bytes) = file_name.strip_suffix(".deleted")?.split_once(ROLL_MARKER)?;
        let marker = RollMarker { base_offset: base_offset.parse().ok()?, size_bytes: size_bytes.parse().ok()? };
        (marker.file_name() == file_name).then_some(marker)
    }

    fn file_name(self) -> String {
        format!("{:020}{ROLL_MARKER}{}.deleted", self.base_offset, self.size_bytes)
    }

    /// Whether this marker proves that `segment` has lost records.
    pub(super) fn proves_loss_in(self, segment: &Segment) -> bool {
        self.base_offset == segment.base_offset && segment.size_bytes() < self.size_bytes
    }
}

impl PartitionLog {
    pub(super) fn roll_markers(&self) -> MutexGuard<'_, BTreeSet<RollMarker>> {
        self.roll_markers.lock()
    }

    /// Records the size of `sealed` unless it is durable. The caller holds the append lock and creates the next segment afterwards.
    pub(super) fn create_roll_marker(&self, sealed: &Segment) -> Result<()> {
        let marker = RollMarker { base_offset: sealed.base_offset, size_bytes: sealed.size_bytes() };
        // A failed roll may have left the same marker, which a flush may be removing right now.
        if !sealed.has_unsynced_records() || self.roll_markers().contains(&marker) {
            return Ok(());
        }
        let path = self.directory.join(&marker.file_name());
        self.cache.file_system().open(&path, true).map_err(LogError::storage("create", &path))?;
        self.roll_markers().insert(marker);
        Ok(())
    }

    pub(super) fn remove_roll_markers_of(&self, segment: &Segment) -> Result<()> {
        self.remove_roll_markers(|marker| marker.base_offset == segment.base_offset)
    }

    pub(super) fn remove_roll_markers(&self, is_obsolete: impl Fn(&RollMarker) -> bool) -> Result<()> {
        let obsolete: Vec<RollMarker> = self.roll_markers().iter().copied().filter(is_obsolete).collect();
        for marker in obsolete {
            self.remove_if_there(&self.directory.join(&marker.file_name()))?;
            self.roll_markers().remove(&marker);
        }
        Ok(())
    }
}
