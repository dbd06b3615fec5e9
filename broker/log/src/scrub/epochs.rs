//! Finds batches whose leader epoch is damaged. The CRC does not cover that field, but the leader epoch checkpoint has it too. Pure.
//!
//! The checkpoint can be the wrong one. Batches therefore count as damaged only if they have neighbours in their segment that agree
//! with the checkpoint, and if [`are_epochs_damaged`] says so.

use super::IntactBatch;
use crate::leader_epochs::{DAMAGED_EPOCHS_MAX, LeaderEpochCache, are_epochs_damaged};

pub(crate) struct EpochCheck {
    epochs: LeaderEpochCache,
    /// The epoch of the last batch that agreed.
    agreed: Option<i32>,
    /// The batches since then, up to one more than can count as damaged.
    suspects: Vec<Suspect>,
    found: WrongEpochs,
}

struct Suspect {
    position: u64,
    found: i32,
    expected: i32,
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
        EpochCheck { epochs, agreed: None, suspects: Vec::new(), found: WrongEpochs::default() }
    }

    pub(crate) fn note(&mut self, batch: &IntactBatch) {
        let found = batch.header.partition_leader_epoch;
        let Some(expected) = self.epochs.other_epoch_for(&batch.header) else {
            self.judge_suspects(Some(found));
            self.agreed = Some(found);
            return;
        };
        if self.suspects.len() <= DAMAGED_EPOCHS_MAX {
            self.suspects.push(Suspect { position: batch.position, found, expected });
        }
    }

    pub(crate) fn finish(&mut self) -> WrongEpochs {
        self.judge_suspects(None);
        std::mem::take(&mut self.found)
    }

    /// `next` is the epoch of the batch after them.
    fn judge_suspects(&mut self, next: Option<i32>) {
        if self.suspects.is_empty() {
            return;
        }
        let suspects = std::mem::take(&mut self.suspects);
        let has_neighbour = self.agreed.is_some() || next.is_some();
        // Neighbours that share an epoch show that the checkpoint's last entry may be wrong or missing.
        let share_an_epoch = suspects.windows(2).any(|pair| pair[0].found == pair[1].found);
        let latest = self.epochs.latest().filter(|_| !share_an_epoch);
        // Old message formats have the epoch -1, which says nothing about the batches before them.
        let highest = next.filter(|epoch| *epoch >= 0).or(latest).unwrap_or(i32::MAX);
        let possible = self.agreed.unwrap_or(0)..=highest;
        if has_neighbour && are_epochs_damaged(suspects.iter().map(|it| it.found), &possible) {
            self.found.damaged.extend(suspects.iter().map(|it| (it.position, it.expected)));
        } else {
            self.found.has_others = true;
        }
    }
}
