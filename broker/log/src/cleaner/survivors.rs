//! What is left of a batch when it is cleaned (Kafka's `Cleaner` and `MemoryRecords.filterTo`). Pure.
//!
//! | of | goes |
//! |---|---|
//! | a key | every record but the newest |
//! | a tombstone | itself, `delete.retention.ms` after the first cleaning that met it; that one wrote the time into its batch |
//! | an aborted transaction | its records at once |
//! | a transaction marker | itself, when no batch of the transaction is left, and then after the same time as a tombstone |
//! | a batch without records | itself; not the last of the round, nor the last of a known producer |
//!
//! The last two keep the end of the log where it was, and the producer's sequence. A message of format v0 or v1 stays as it is if all of it
//! does; else what is left is a batch.

use std::collections::BTreeMap;

use kedge_protocol::batch::{BatchError, BatchHeader, BatchView, ControlType, RecordView, Rewriter};

use super::offset_map::{KeyHash, OffsetMap};
use super::transactions::{AbortedTransactions, OpenTransactions, control_type};
use crate::producer_state::EndedTransaction;

/// The last that a producer wrote, as long as the log remembers the producer.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LastOfProducer {
    /// Offset of its last record; None if its last batch is a marker.
    pub(crate) data_offset: Option<i64>,
    pub(crate) producer_epoch: i16,
}

/// What a cleaning knows before it begins to write.
pub(crate) struct Knowledge<H> {
    /// The newest record of every key that is between the first dirty offset and `mapped_to`.
    pub(crate) newest: OffsetMap,
    pub(crate) hash: H,
    /// Records from here on are not looked at.
    pub(crate) mapped_to: i64,
    /// Where the round ends; the log must not seem to end before.
    pub(crate) end_offset: i64,
    pub(crate) aborted: AbortedTransactions,
    pub(crate) last_of_producers: BTreeMap<i64, LastOfProducer>,
    pub(crate) now_ms: i64,
    /// `delete.retention.ms`.
    pub(crate) delete_retention_ms: i64,
}

/// What becomes of a batch.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Survivor {
    /// Nothing is left.
    Gone,
    /// Its bytes are copied.
    Whole,
    /// A smaller batch, or the same with a delete horizon, takes its place.
    Rewritten(Vec<u8>),
}

/// Decides about the batches of a log, one after the other from the first on.
pub(crate) struct Survivors<H> {
    pub(crate) known: Knowledge<H>,
    open: OpenTransactions,
    /// Aborted transactions of which batches are left, since the last call of [`Survivors::take_aborted`].
    aborted: Vec<EndedTransaction>,
}

impl<H: Fn(&[u8]) -> KeyHash> Survivors<H> {
    pub(crate) fn new(known: Knowledge<H>) -> Survivors<H> {
        Survivors { known, open: OpenTransactions::default(), aborted: Vec::new() }
    }

    /// What `.txnindex` has to say of the batches judged since the last call.
    pub(crate) fn take_aborted(&mut self) -> Vec<EndedTransaction> {
        std::mem::take(&mut self.aborted)
    }

    /// Decides about the next batch.
    pub(crate) fn judge(&mut self, batch: &BatchView<'_>) -> Result<Survivor, BatchError> {
        let records = batch.open_records()?;
        let header = &records.header;
        let control_type = if header.is_control() { control_type(batch) } else { None };
        let ended = self.open.note(header, control_type);
        // A control record that is no marker is nothing of ours to take away.
        let is_marker = matches!(control_type, Some(ControlType::Abort | ControlType::Commit));
        let is_marker_of_nothing = is_marker && ended.is_none();
        self.aborted.extend(ended.filter(|_| control_type == Some(ControlType::Abort)));

        // For each record, whether it stays.
        let (mut stays, mut may_expire) = (Vec::new(), is_marker_of_nothing);
        records.walk(|record| {
            let is_left = match header.is_control() {
                true => !(is_marker_of_nothing && self.has_expired(header)),
                false => self.retains(header, &record),
            };
            may_expire |= is_left && !header.is_control() && record.value.is_none() && self.is_mapped(&record);
            stays.push(is_left);
            true
        })?;
        let is_emptied = !stays.contains(&true);
        if is_emptied && !self.must_stay(header) {
            return Ok(Survivor::Gone);
        }
        let gets_horizon = !is_emptied && may_expire && header.delete_horizon_ms().is_none();
        if !gets_horizon && !stays.contains(&false) {
            return Ok(Survivor::Whole);
        }
        let new_horizon_ms = gets_horizon.then(|| self.known.now_ms.saturating_add(self.known.delete_retention_ms));
        let mut rewriter = Rewriter::new(header, new_horizon_ms.or(header.delete_horizon_ms()));
        let mut stays = stays.into_iter();
        records.walk(|record| {
            if stays.next() == Some(true) {
                rewriter.push(&record);
            }
            true
        })?;
        Ok(Survivor::Rewritten(rewriter.finish()))
    }

    fn is_mapped(&self, record: &RecordView<'_>) -> bool {
        record.record_offset < self.known.mapped_to
    }

    fn has_expired(&self, header: &BatchHeader) -> bool {
        header.delete_horizon_ms().is_some_and(|horizon_ms| horizon_ms <= self.known.now_ms)
    }

    fn retains(&self, header: &BatchHeader, record: &RecordView<'_>) -> bool {
        if self.known.aborted.contain(header) {
            return false;
        }
        if !self.is_mapped(record) {
            return true;
        }
        // The leader takes no record without a key into a compacted topic, but the topic may not always have been one.
        let Some(key) = record.key else { return false };
        let newest = self.known.newest.newest((self.known.hash)(key));
        let is_newest = newest.is_none_or(|newest| record.record_offset >= newest);
        is_newest && (record.value.is_some() || !self.has_expired(header))
    }

    /// Whether the batch stays though it has no record any more.
    fn must_stay(&self, header: &BatchHeader) -> bool {
        let last = self.known.last_of_producers.get(&header.producer_id).filter(|_| header.has_producer_id());
        let is_last_of_producer = last.is_some_and(|last| match last.data_offset {
            Some(data_offset) => header.last_offset() == data_offset,
            None => header.is_control() && header.producer_epoch == last.producer_epoch,
        });
        is_last_of_producer || header.next_offset() == self.known.end_offset
    }
}

#[cfg(test)]
mod tests;
