//! The producer state of a log that is being opened: the newest intact snapshot, and the batches after it.
//!
//! [`crate::producer_state`] has the safety argument.

use super::Loader;
use crate::error::{LogError, Result};
use crate::names::FileKind;
use crate::partition_log::producers::replay_producers;
use crate::producer_state::ProducerState;
use crate::scrub::BatchCheck;

impl Loader {
    /// [`Loader::producers_at`], but recovery is suspended if that needs damaged records. Its end computes the state again.
    pub(super) fn producers_or_suspend(&mut self, end_offset: i64) -> Result<ProducerState> {
        match self.producers_at(end_offset) {
            Err(problem @ LogError::KnownDamage { .. }) if self.open.is_replica => {
                tracing::error!(
                    "cannot rebuild a producer snapshot: {problem}. This replica neither leads nor follows until it is repaired"
                );
                self.suspend_at(end_offset)?;
                Ok(ProducerState::new(end_offset))
            }
            producers => producers,
        }
    }

    /// The producers at `end_offset`, where a segment begins or the log ends.
    pub(super) fn producers_at(&mut self, end_offset: i64) -> Result<ProducerState> {
        let mut state = self.newest_snapshot(end_offset)?;
        state.expire(self.open.cache.clock().now_ms(), self.open.producer_expiration_ms);
        if !self.open.is_replica {
            replay_producers(&mut state, self.segments.values(), end_offset)?;
        } else if state.end_offset() < end_offset && self.segments.range(..end_offset).next().is_some() {
            self.verify_and_apply(&mut state, end_offset)?;
            self.write_snapshot_at(end_offset, &state)?;
        }
        Ok(state)
    }

    fn newest_snapshot(&mut self, end_offset: i64) -> Result<ProducerState> {
        while let Some(offset) = self.snapshots.range(..=end_offset).next_back().copied() {
            let name = FileKind::ProducerSnapshot.file_name(offset);
            let path = self.open.directory.join(&name);
            let bytes = self.open.cache.file_system().read(&path).map_err(LogError::storage("read", &path))?;
            match ProducerState::from_snapshot(&bytes, offset) {
                Ok(state) => return Ok(state),
                Err(what) => tracing::warn!("{}: {what}; trying an older producer snapshot", path.display()),
            }
            self.remove(&name)?;
            self.snapshots.remove(&offset);
        }
        Ok(ProducerState::new(self.open.log_start_offset.max(0)))
    }

    /// Advances `state` to `end_offset`, or marks the damaged segments that prevent it.
    fn verify_and_apply(&mut self, state: &mut ProducerState, end_offset: i64) -> Result<()> {
        let mut needed = state.end_offset()..end_offset;
        let mut damage = Vec::new();
        let segments = self.segments.range(..end_offset);
        let ends = segments.clone().skip(1).map(|(base_offset, _)| *base_offset).chain([end_offset]);
        for ((&base_offset, segment), end) in segments.zip(ends) {
            if end <= needed.start {
                continue;
            }
            let mut check = BatchCheck::new(base_offset..end, segment.size_bytes());
            check.step(&*segment.log.get()?, &segment.log.path(), u64::MAX, &mut |batch| {
                if batch.header.is_legacy() {
                    // Message formats v0 and v1 have no producers, so damage among them does not matter here.
                    needed.start = needed.start.max(batch.header.next_offset());
                } else if needed.contains(&batch.header.base_offset) {
                    state.apply(&batch.header, batch.marker);
                }
            })?;
            damage.extend_from_slice(check.damage());
            if self.damaged.contains(&base_offset) {
                // The marker may have been set for missing records.
                damage.extend_from_slice(check.gaps());
            }
        }
        damage.retain(|part| part.overlaps(&needed));
        self.damaged.extend(damage.iter().map(|part| part.segment_base_offset));
        let Some(first) = damage.into_iter().next() else { return Ok(()) };
        Err(LogError::KnownDamage {
            path: self.segments[&first.segment_base_offset].log.path(),
            offsets: first.offsets,
        })
    }
}
