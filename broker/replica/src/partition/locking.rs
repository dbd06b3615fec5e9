//! A partition's change lock, which nobody waits for while the partition's disk is stalled.
//!
//! A thread that hangs in a file operation may hold the lock for good. Everybody else then gets the state of a replica without a role,
//! and so begins no file operation either. [`Partition::resume`] makes up for what that has missed.

use std::{sync::atomic::Ordering, time::Duration};

use kedge_net::blocking::may_block;
use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};

use super::{EpochOrder, Partition, Role, State};

/// How often a thread that waits for the lock looks at the disk.
const LOOK_INTERVAL: Duration = Duration::from_millis(20);

/// Only a change of the role would write to it, and those use [`Partition::try_write_state`].
static WITHOUT_ROLE: RwLock<State> =
    RwLock::new(State { role: Role::Idle, min_insync_replicas: 1, term: u64::MAX, last_led: None });

impl Partition {
    pub(crate) fn is_stalled(&self) -> bool {
        self.log.read().disk().is_stalled()
    }

    pub(super) fn read_state(&self) -> RwLockReadGuard<'_, State> {
        self.try_read_state().unwrap_or_else(|| WITHOUT_ROLE.read())
    }

    pub(super) fn write_state(&self) -> RwLockWriteGuard<'_, State> {
        self.try_write_state().unwrap_or_else(|| WITHOUT_ROLE.write())
    }

    /// None while the disk is stalled.
    pub(super) fn try_read_state(&self) -> Option<RwLockReadGuard<'_, State>> {
        self.unless_stalled(|| self.state.try_read_for(LOOK_INTERVAL))
    }

    /// None while the disk is stalled.
    pub(super) fn try_write_state(&self) -> Option<RwLockWriteGuard<'_, State>> {
        let state = self.unless_stalled(|| self.state.try_write_for(LOOK_INTERVAL));
        self.idleness.changed();
        state
    }

    fn unless_stalled<G>(&self, try_lock: impl Fn() -> Option<G>) -> Option<G> {
        let attempt = || if self.is_stalled() { Some(None) } else { try_lock().map(Some) };
        attempt().unwrap_or_else(|| may_block(|| std::iter::repeat_with(attempt).flatten().next().flatten()))
    }

    /// Repeats the work that a stall may have dropped. Returns the order in which the present metadata has to be applied.
    pub(crate) fn resume(&self) -> EpochOrder {
        self.idleness.changed();
        self.context.isr_queue.push(self.id);
        self.context.comparison_queue.push(self.id);
        self.wake_all();
        if self.has_missed_switch.swap(false, Ordering::AcqRel) { EpochOrder::Absolute } else { EpochOrder::Same }
    }
}
