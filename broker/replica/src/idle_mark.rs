//! How a leader knows, without any work, that a follower of an idle partition is still caught up.
//!
//! Each request of a follower's fetch session is a fetch of every partition in the session. Kafka therefore updates the
//! follower's last caught-up time in all of them. Here the session reads only the partitions that have changed. The mark
//! of each other partition refers to the time of the session's last request. The partition reads its marks before it
//! shrinks the ISR.

use std::sync::{Arc, atomic::Ordering};

use kedge_protocol::{AtomicMonotonicTime, MonotonicTime};
use parking_lot::{Mutex, MutexGuard};

/// The time of a fetch session's last request.
#[derive(Clone, Debug)]
pub(crate) struct LastRequest(Arc<AtomicMonotonicTime>);

impl LastRequest {
    pub(crate) fn new(at_ms: MonotonicTime) -> LastRequest {
        LastRequest(Arc::new(AtomicMonotonicTime::new(at_ms)))
    }

    /// The marks of partitions in which the follower may be behind must be detached first.
    pub(crate) fn set(&self, at_ms: MonotonicTime) {
        self.0.store(at_ms, Ordering::Relaxed);
    }

    pub(crate) fn get(&self) -> MonotonicTime {
        self.0.load(Ordering::Relaxed)
    }
}

/// The last time at which one follower fetched one partition at the log end.
#[derive(Clone, Debug, Default)]
pub(crate) struct IdleMark(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// The latest time at which it was detached.
    detached_ms: MonotonicTime,
    /// Usually one. A request that the follower has given up can still open a session, even after the one that it uses.
    sessions: Vec<LastRequest>,
}

impl IdleMark {
    /// From now on, each request of this session counts as a fetch at the log end.
    pub(crate) fn attach(&self, session: &LastRequest) {
        let mut state = self.state();
        state.sessions.reserve_exact(1);
        state.sessions.push(session.clone());
    }

    /// Later requests of this session do not count.
    pub(crate) fn detach(&self, session: &LastRequest) {
        let mut state = self.state();
        state.detached_ms = state.detached_ms.max(session.get());
        state.sessions.retain(|attached| !Arc::ptr_eq(&attached.0, &session.0));
    }

    /// [`MonotonicTime::LONG_AGO`] if it was never attached.
    pub(crate) fn get(&self) -> MonotonicTime {
        let state = self.state();
        state.sessions.iter().map(LastRequest::get).fold(state.detached_ms, MonotonicTime::max)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}
