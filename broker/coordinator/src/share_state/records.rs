//! The records of `__share_group_state`, as Kafka 4.4 writes them: a snapshot of a share partition, and the updates that follow it. Pure.

use std::collections::BTreeMap;

use bytes::Bytes;
use kedge_metadata_state::TopicIdPartition;
use kedge_protocol::{
    batch::{BatchHeader, RecordView},
    share_records::{
        ShareSnapshotKey, ShareSnapshotValue, ShareUpdateKey, ShareUpdateValue, share_snapshot_value,
        share_update_value,
    },
    wire::{DecodeError, Decoder, Message},
};
use kedge_share_partition::{StateBatch, StoredState};

use super::core::{Entry, Found, ShareKey};
use crate::{
    from_wire_batches,
    machine::{KeyedRecord, Loaded, parse_versioned, versioned},
    to_wire_batches,
};

const SNAPSHOT_KEY: i16 = 0;
const UPDATE_KEY: i16 = 1;

fn snapshot_key(ShareKey { group_id, id }: &ShareKey) -> Bytes {
    versioned(
        SNAPSHOT_KEY,
        &ShareSnapshotKey { group_id: group_id.clone(), topic_id: id.topic_id, partition: id.partition_id },
    )
}

pub(super) fn snapshot(key: &ShareKey, entry: &Entry, wall_ms: i64) -> KeyedRecord {
    let Found { state_epoch, leader_epoch, stored } = &entry.found;
    let value = ShareSnapshotValue {
        snapshot_epoch: entry.snapshot_epoch,
        state_epoch: *state_epoch,
        leader_epoch: *leader_epoch,
        start_offset: stored.start_offset,
        delivery_complete_count: stored.complete_count,
        create_timestamp: wall_ms,
        write_timestamp: wall_ms,
        state_batches: to_wire_batches!(share_snapshot_value, &stored.batches),
    };
    KeyedRecord::new(snapshot_key(key), Some(versioned(0, &value)))
}

/// The record of an update with these batches, which `entry` has merged.
pub(super) fn update(ShareKey { group_id, id }: &ShareKey, entry: &Entry, batches: &[StateBatch]) -> KeyedRecord {
    let key = ShareUpdateKey { group_id: group_id.clone(), topic_id: id.topic_id, partition: id.partition_id };
    let value = ShareUpdateValue {
        snapshot_epoch: entry.snapshot_epoch,
        leader_epoch: entry.found.leader_epoch,
        start_offset: entry.found.stored.start_offset,
        delivery_complete_count: entry.found.stored.complete_count,
        state_batches: to_wire_batches!(share_update_value, batches),
    };
    KeyedRecord::new(versioned(UPDATE_KEY, &key), Some(versioned(0, &value)))
}

pub(super) fn tombstone(key: &ShareKey) -> KeyedRecord {
    KeyedRecord::new(snapshot_key(key), None)
}

/// The states so far.
#[derive(Debug, Default)]
pub(crate) struct LoadedStates(pub(super) BTreeMap<ShareKey, Entry>);

impl Loaded for LoadedStates {
    fn take(&mut self, batch: &BatchHeader, record: &RecordView<'_>) -> Result<(), DecodeError> {
        let Some(key) = record.key.filter(|_| !batch.is_control()) else { return Ok(()) };
        let mut input = Decoder::new(Bytes::copy_from_slice(key));
        let kind = input.i16();
        input.check()?;
        if !matches!(kind, SNAPSHOT_KEY | UPDATE_KEY) {
            return Ok(());
        }
        // Both keys have the same fields.
        let ShareSnapshotKey { group_id, topic_id, partition } = ShareSnapshotKey::decode(SNAPSHOT_KEY, &mut input)?;
        let key = ShareKey { group_id, id: TopicIdPartition { topic_id, partition_id: partition } };
        let Some(value) = record.value.map(Bytes::copy_from_slice) else {
            self.0.remove(&key);
            return Ok(());
        };
        if kind == SNAPSHOT_KEY {
            let value: ShareSnapshotValue = parse_versioned(value)?;
            let entry = self.0.entry(key).or_default();
            let (start_offset, complete_count) = (value.start_offset, value.delivery_complete_count);
            entry.found = Found {
                state_epoch: value.state_epoch,
                leader_epoch: value.leader_epoch.max(entry.found.leader_epoch),
                stored: StoredState { start_offset, complete_count, batches: from_wire_batches!(value.state_batches) },
            };
            (entry.snapshot_epoch, entry.updates_count) = (value.snapshot_epoch, 0);
            entry.snapshot_offset = Some(record.record_offset);
        } else {
            // After a pruning, the log can begin with updates whose snapshot is gone. A later snapshot replaces their result.
            let value: ShareUpdateValue = parse_versioned(value)?;
            let entry = self.0.entry(key).or_default();
            let (start_offset, complete_count) = (value.start_offset, value.delivery_complete_count);
            let batches = from_wire_batches!(value.state_batches);
            entry.found.stored.merge(&StoredState { start_offset, complete_count, batches });
            entry.found.leader_epoch = entry.found.leader_epoch.max(value.leader_epoch);
            entry.updates_count = entry.updates_count.saturating_add(1);
        }
        Ok(())
    }
}
