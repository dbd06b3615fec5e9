//! How a leader learns cheaply that a follower of an idle partition is still caught up.
//!
//! Each request of a follower's fetch session is a fetch of every partition in the session. Kafka therefore updates the
//! follower's last caught-up time in all of them. Here the session reads only the partitions that have changed. For the
//! others it stores the time in a mark that it shares with the partition, which reads it before it shrinks the ISR.

use std::sync::{
    Arc,
    atomic::{AtomicI64, Ordering},
};

use kedge_metadata_state::TimestampMs;

/// The last time at which one follower fetched one partition at the log end.
#[derive(Clone, Debug, Default)]
pub(crate) struct IdleMark(Arc<AtomicI64>);

impl IdleMark {
    pub(crate) fn set(&self, now_ms: TimestampMs) {
        self.0.store(now_ms, Ordering::Relaxed);
    }

    /// 0 if it was never set.
    pub(crate) fn get(&self) -> TimestampMs {
        self.0.load(Ordering::Relaxed)
    }
}
