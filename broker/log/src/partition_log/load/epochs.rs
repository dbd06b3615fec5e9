//! Rebuilds the leader epochs from the batches that recovery reads, and finds the batches whose epoch is damaged. Pure.
//!
//! The checkpoint and the epoch markers *record* the epochs. They outvote a batch only if its neighbours agree with them, and
//! several in a row only if [`are_epochs_damaged`] says so. Otherwise, an epoch only has to lie between those of its neighbours.

use std::ops::Range;

use crate::leader_epochs::{DAMAGED_EPOCHS_MAX, LeaderEpochCache, are_epochs_damaged};

/// A batch, its place and its leader epoch.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchEpoch {
    pub(super) segment_base_offset: i64,
    pub(super) position: u64,
    pub(super) base_offset: i64,
    pub(super) leader_epoch: i32,
}

pub(super) struct EpochRecovery {
    recorded: LeaderEpochCache,
    /// The offsets after those of the checkpoint, and before the first marker.
    unrecorded: Range<i64>,
    /// Its epoch and its start offset.
    first_marker: Option<(i32, i64)>,
    /// No batch has a higher epoch, because a marker is created before its batch.
    highest_epoch: i32,
    epochs: LeaderEpochCache,
    /// The number of batches in a row, up to the last one noted, that disagree with the record.
    disagreeing: usize,
    /// Those batches with their recorded epochs, unless they are too many to count as damaged. They come after `current`.
    suspects: Vec<(BatchEpoch, i32)>,
    previous: Option<BatchEpoch>,
    /// It is judged when the next batch is known.
    current: Option<BatchEpoch>,
    corrected: Vec<BatchEpoch>,
}

impl EpochRecovery {
    /// `markers` has the leader epoch and the start offset of each marker, oldest first.
    pub(super) fn new(checkpoint: &LeaderEpochCache, recovery_point: i64, markers: &[(i32, i64)]) -> Self {
        // A log that has lost records and fetched them again can have a recovery point from before the loss.
        let flushed_end = if markers.is_empty() { recovery_point } else { 0 };
        let checkpoint_end = checkpoint.entries().last().map_or(0, |(_, start)| flushed_end.max(*start));
        let mut recorded = checkpoint.clone();
        for &(leader_epoch, start_offset) in markers {
            recorded.truncate_from_end(start_offset);
            recorded.assign(leader_epoch, start_offset);
        }
        let markers_start = match (markers.first(), checkpoint.entries().last()) {
            // Epochs never decrease, so the batches in between have this one too.
            (Some((marked, _)), Some((last, _))) if marked == last => checkpoint_end,
            (Some((_, start_offset)), _) => *start_offset,
            (None, _) => i64::MAX,
        };
        EpochRecovery {
            unrecorded: checkpoint_end..markers_start,
            first_marker: markers.first().copied(),
            highest_epoch: markers.last().map_or(i32::MAX, |(leader_epoch, _)| *leader_epoch),
            epochs: recorded.clone(),
            recorded,
            disagreeing: 0,
            suspects: Vec::new(),
            previous: None,
            current: None,
            corrected: Vec::new(),
        }
    }

    pub(super) fn note(&mut self, batch: BatchEpoch) {
        let found = batch.leader_epoch;
        // Old message formats have the epoch -1.
        let recorded = self.recorded_epoch(batch).filter(|_| found != -1);
        let Some(expected) = recorded.filter(|epoch| *epoch != found) else {
            self.judge_suspects(recorded.unwrap_or(self.highest_epoch));
            self.advance(Some(batch));
            return;
        };
        self.disagreeing += 1;
        self.suspects.push((batch, expected));
        if self.disagreeing > DAMAGED_EPOCHS_MAX {
            self.release_suspects();
        }
    }

    /// The log's epochs, and the damaged batches with their right epochs.
    pub(super) fn finish(mut self) -> (LeaderEpochCache, Vec<BatchEpoch>) {
        self.judge_suspects(self.highest_epoch);
        self.advance(None);
        (self.epochs, self.corrected)
    }

    /// Ends a row of batches that disagree with the record. None of them can have an epoch above `highest`.
    fn judge_suspects(&mut self, highest: i32) {
        let possible = self.current.map_or(0, |before| before.leader_epoch.max(0))..=highest;
        let found = self.suspects.iter().map(|(batch, _)| batch.leader_epoch);
        // A single batch is left to `correction`.
        if found.len() > 1 && are_epochs_damaged(found, &possible) {
            for (batch, expected) in &mut self.suspects {
                batch.leader_epoch = *expected;
                self.corrected.push(*batch);
            }
        }
        self.disagreeing = 0;
        self.release_suspects();
    }

    fn release_suspects(&mut self) {
        for (batch, _) in std::mem::take(&mut self.suspects) {
            self.advance(Some(batch));
        }
    }

    fn advance(&mut self, next: Option<BatchEpoch>) {
        let Some(mut batch) = std::mem::replace(&mut self.current, next) else { return };
        // Old message formats have the epoch -1.
        if let Some(leader_epoch) = self.correction(batch, next).filter(|_| batch.leader_epoch != -1) {
            batch.leader_epoch = leader_epoch;
            self.corrected.push(batch);
        }
        self.assign(batch);
        self.previous = Some(batch);
    }

    fn recorded_epoch(&self, batch: BatchEpoch) -> Option<i32> {
        self.recorded.epoch_of(batch.base_offset).filter(|_| !self.unrecorded.contains(&batch.base_offset))
    }

    /// The right epoch of a batch, if the one in its header is damaged.
    ///
    /// The record can be the damaged side too, so it wins only if the batches on both sides agree with it. Failing
    /// that, epochs never decrease along a log, so one that does not lie between those of its neighbours is wrong. It
    /// is replaced with the earlier of the two. An epoch that is too high is the more dangerous error, because it could
    /// make a short log win a comparison.
    fn correction(&self, batch: BatchEpoch, next: Option<BatchEpoch>) -> Option<i32> {
        let found = batch.leader_epoch;
        let agrees = |other: BatchEpoch| self.recorded_epoch(other).is_none_or(|epoch| epoch == other.leader_epoch);
        match self.recorded_epoch(batch) {
            Some(recorded) if recorded == found => return None,
            Some(recorded) if self.previous.into_iter().chain(next).all(agrees) => return Some(recorded),
            _ => {}
        }
        let after = match next {
            Some(next) => self.recorded_epoch(next).unwrap_or(-1).max(next.leader_epoch),
            // The marker of a lost batch stands in for it.
            None => self.first_marker.filter(|(_, start_offset)| *start_offset > batch.base_offset)?.0,
        };
        let before = self.previous.map(|it| it.leader_epoch).or_else(|| self.epochs.epoch_of(batch.base_offset - 1));
        let before = before.unwrap_or(after.min(found));
        ((0..=after).contains(&before) && !(before..=after).contains(&found)).then_some(before)
    }

    fn assign(&mut self, batch: BatchEpoch) {
        let BatchEpoch { base_offset, leader_epoch, .. } = batch;
        // The file can still have an epoch in which this replica led and wrote nothing. Its log would pass for a later one.
        let is_contradicted =
            |&(epoch, start_offset): &(i32, i64)| start_offset == base_offset && (0..epoch).contains(&leader_epoch);
        if self.epochs.entries().last().is_some_and(is_contradicted) {
            self.epochs.truncate_from_end(base_offset);
        }
        // What is recorded stands where the batches do not say otherwise: the first one of an epoch may be compacted away,
        // and an epoch that seems to begin later would keep records of the leader before it on a follower.
        if leader_epoch >= 0 && self.epochs.epoch_of(base_offset).is_none_or(|known| leader_epoch > known) {
            self.epochs.truncate_from_end(base_offset);
            self.epochs.assign(leader_epoch, base_offset);
        }
    }
}
