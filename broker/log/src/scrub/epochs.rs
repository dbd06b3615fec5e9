//! Finds batches whose leader epoch is damaged. The CRC does not cover that field, but the leader epoch checkpoint has it too. Pure.
//!
//! The checkpoint can be the wrong one. A batch therefore counts as damaged only if it has neighbours in its segment, and they agree
//! with the checkpoint.

use super::IntactBatch;
use crate::leader_epochs::LeaderEpochCache;

pub(crate) struct EpochCheck {
    epochs: LeaderEpochCache,
    has_agreed: bool,
    /// The number of batches since the last one that agreed.
    disagreeing: usize,
    /// The position of the last of them, and its epoch in the checkpoint.
    suspect: Option<(u64, i32)>,
    found: WrongEpochs,
}

/// The batches that disagree with the checkpoint.
#[derive(Default)]
pub(crate) struct WrongEpochs {
    /// The position and the right epoch of each damaged one.
    pub(crate) damaged: Vec<(u64, i32)>,
    /// There are others, which may be right.
    pub(crate) has_others: bool,
}

impl EpochCheck {
    pub(crate) fn new(epochs: LeaderEpochCache) -> EpochCheck {
        EpochCheck { epochs, has_agreed: false, disagreeing: 0, suspect: None, found: WrongEpochs::default() }
    }

    pub(crate) fn note(&mut self, batch: &IntactBatch) {
        if let Some(expected) = self.epochs.other_epoch_for(&batch.header) {
            self.disagreeing += 1;
            self.suspect = Some((batch.position, expected));
        } else {
            self.has_agreed = true;
            self.judge_disagreeing();
        }
    }

    pub(crate) fn finish(&mut self) -> WrongEpochs {
        self.judge_disagreeing();
        std::mem::take(&mut self.found)
    }

    fn judge_disagreeing(&mut self) {
        match std::mem::take(&mut self.disagreeing) {
            0 => {}
            1 if self.has_agreed => self.found.damaged.extend(self.suspect),
            _ => self.found.has_others = true,
        }
    }
}
