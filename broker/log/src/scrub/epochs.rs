//! Finds batches whose leader epoch is damaged. The CRC does not cover that field, but the leader epoch checkpoint has it too. Pure.
//!
//! The checkpoint can be the wrong one. A batch therefore counts as damaged only if its neighbours agree with the checkpoint,
//! and the last batch of a segment never does.

use super::IntactBatch;
use crate::leader_epochs::LeaderEpochCache;

pub(crate) struct EpochCheck {
    epochs: LeaderEpochCache,
    /// The number of batches since the last one that agreed.
    disagreeing: usize,
    /// The position and the right epoch of the last of them, if its own epoch is impossible there.
    suspect: Option<(u64, i32)>,
    wrong: Vec<(u64, i32)>,
}

impl EpochCheck {
    pub(crate) fn new(epochs: LeaderEpochCache) -> EpochCheck {
        EpochCheck { epochs, disagreeing: 0, suspect: None, wrong: Vec::new() }
    }

    pub(crate) fn note(&mut self, batch: &IntactBatch) {
        let header = &batch.header;
        let found = header.partition_leader_epoch;
        let expected = self.epochs.epoch_of(header.base_offset);
        if expected == Some(found) {
            if std::mem::take(&mut self.disagreeing) == 1 {
                self.wrong.extend(self.suspect);
            }
            return;
        }
        self.disagreeing += 1;
        // Old message formats have the epoch -1.
        self.suspect = expected.filter(|_| found != -1).and_then(|expected| {
            let before = self.epochs.epoch_of(header.base_offset - 1).unwrap_or(expected);
            let after = self.epochs.epoch_of(header.next_offset()).unwrap_or(expected);
            (!(before..=after).contains(&found)).then_some((batch.position, expected))
        });
    }

    /// The position and the right epoch of each batch with a wrong one.
    pub(crate) fn finish(self) -> Vec<(u64, i32)> {
        self.wrong
    }
}
