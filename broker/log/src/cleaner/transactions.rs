//! How the transactions of a log ended, as far as cleaning must know. Pure.
//!
//! It reads the batches, and not the `.txnindex` files, which a log from an earlier version of Kedge may lack. Only
//! aborted and open transactions are remembered, so the memory does not grow with the committed ones.

use std::collections::BTreeMap;

use kedge_protocol::batch::{BatchHeader, BatchView, ControlKey, ControlType};

use crate::producer_state::EndedTransaction;

/// The kind of a control batch; None if its record is gone.
pub(crate) fn control_type(batch: &BatchView<'_>) -> Option<ControlType> {
    let record = batch.records().ok()?.next()?.ok()?;
    Some(ControlKey::parse(record.key?)?.control_type)
}

/// Transactions that were aborted, found by walking the log.
#[derive(Default)]
pub(crate) struct AbortedTransactions {
    /// By producer id and offset of the marker: the offset of the first batch.
    aborted: BTreeMap<(i64, i64), i64>,
    open: OpenTransactions,
}

impl AbortedTransactions {
    /// Takes note of the next batch.
    pub(crate) fn note(&mut self, batch: &BatchHeader, control_type: Option<ControlType>) {
        if let (Some(ended), Some(ControlType::Abort)) = (self.open.note(batch, control_type), control_type) {
            self.aborted.insert((ended.producer_id, ended.last_offset), ended.first_offset);
        }
    }

    /// Whether the outcome of everything below `end_offset` is known.
    pub(crate) fn are_decided_below(&self, end_offset: i64) -> bool {
        self.open.first_offset().is_none_or(|first_offset| first_offset >= end_offset)
    }

    /// Whether a batch of data was aborted.
    pub(crate) fn contain(&self, batch: &BatchHeader) -> bool {
        let ended_later = self.aborted.range((batch.producer_id, batch.base_offset)..).next();
        batch.is_transactional()
            && ended_later.is_some_and(|((producer_id, _), first_offset)| {
                *producer_id == batch.producer_id && *first_offset <= batch.base_offset
            })
    }
}

/// Transactions whose marker has not come yet, by producer id: the offset of the first batch.
#[derive(Default)]
pub(crate) struct OpenTransactions(BTreeMap<i64, i64>);

impl OpenTransactions {
    /// Takes note of the next batch. Returns the transaction that it ends, if any of its batches were there.
    pub(crate) fn note(&mut self, batch: &BatchHeader, control_type: Option<ControlType>) -> Option<EndedTransaction> {
        let producer_id = batch.producer_id;
        if !batch.is_control() {
            if batch.is_transactional() {
                self.0.entry(producer_id).or_insert(batch.base_offset);
            }
            return None;
        }
        let (Some(ControlType::Abort | ControlType::Commit), true) = (control_type, batch.is_transactional()) else {
            return None;
        };
        let first_offset = self.0.remove(&producer_id)?;
        let last_stable_offset = self.first_offset().unwrap_or(batch.next_offset());
        Some(EndedTransaction { producer_id, first_offset, last_offset: batch.last_offset(), last_stable_offset })
    }

    fn first_offset(&self) -> Option<i64> {
        self.0.values().min().copied()
    }
}
