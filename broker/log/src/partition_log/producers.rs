//! Rebuilds the producer state from a snapshot and the batches after it, at a start and for a truncation.

use std::sync::Arc;

use super::transaction_marker;
use crate::error::Result;
use crate::producer_state::ProducerState;
use crate::segment::Segment;

/// Applies the batches from the end of `state` up to `end_offset`. `segments` are in the order of their offsets.
///
/// Segments that the state already covers are not opened, so damage in them does not matter here.
pub(super) fn replay_producers<'a>(
    state: &mut ProducerState,
    segments: impl DoubleEndedIterator<Item = &'a Arc<Segment>>,
    end_offset: i64,
) -> Result<()> {
    let from = state.end_offset();
    if from >= end_offset {
        return Ok(());
    }
    let mut needed = Vec::new();
    let mut offset_limit = i64::MAX;
    for segment in segments.rev() {
        if segment.base_offset < end_offset {
            needed.push((segment, offset_limit));
        }
        if segment.base_offset <= from {
            break;
        }
        // An empty segment may be one that a failed roll has left inside the one before it.
        if segment.size_bytes() > 0 {
            offset_limit = segment.base_offset;
        }
    }
    for (segment, offset_limit) in needed.into_iter().rev() {
        segment.replay(from..end_offset, offset_limit, |header, control| {
            if header.base_offset >= from {
                state.apply(header, control.and_then(|batch| transaction_marker(header, batch)));
            }
        })?;
    }
    Ok(())
}
