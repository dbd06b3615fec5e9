//! Lets periodic checks and broker changes skip the replicas that have nothing to do, which most of a large broker's are.

use std::sync::atomic::{AtomicU64, Ordering};

use super::{Partition, Role};

/// Whether a replica has changed since it was last found idle.
#[derive(Debug)]
pub(super) struct Idleness {
    changes: AtomicU64,
    /// The value of `changes` that was read before the replica was found idle.
    idle_at: AtomicU64,
}

impl Default for Idleness {
    fn default() -> Idleness {
        Idleness { changes: AtomicU64::new(1), idle_at: AtomicU64::new(0) }
    }
}

impl Idleness {
    /// To be called after a leader's log has changed, or while the change lock is held for writing.
    pub(super) fn changed(&self) {
        self.changes.fetch_add(1, Ordering::AcqRel);
    }
}

impl Partition {
    /// Whether [`Partition::is_idle`] was true, and nothing has changed since. It takes no lock.
    pub(crate) fn is_known_idle(&self) -> bool {
        self.idleness.idle_at.load(Ordering::Acquire) == self.idleness.changes.load(Ordering::Acquire)
    }

    /// True for a follower. A leader is idle if all its records are committed, and every follower is in the ISR, has the same
    /// log end, and has deleted what lies below the log start.
    pub(crate) fn is_idle(&self) -> bool {
        let state = self.read_state();
        let changes = self.idleness.changes.load(Ordering::Acquire);
        if let Role::Leader(leader) = &state.role {
            let log = self.log();
            let log_start_offset = log.log_start_offset();
            let log_end_offset = log.log_end_offset();
            let is_idle = log.high_watermark() == log_end_offset
                && leader.is_idle_at(log_end_offset)
                && !leader.lacks_a_follower()
                && leader.low_watermark(log_start_offset, |_| true) == log_start_offset;
            if !is_idle {
                return false;
            }
        }
        self.idleness.idle_at.store(changes, Ordering::Release);
        true
    }
}
