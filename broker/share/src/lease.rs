//! The lease under which the leader of a share partition hands out records. Pure.
//!
//! A leader may not know yet that it has a successor, and would hand out records whose acceptance the successor has confirmed. So a fetch
//! gets records only if it arrived less than [`DURATION_MS`] after the beginning of a write that the share coordinator has accepted. If
//! there is none, the leader first writes an empty update. A successor fences such writes when it loads the state, and confirms nothing
//! for the same duration after that. A fetch that is sent after a confirmation therefore gets nothing from a former leader.
//!
//! This needs clocks that run at about the same rate. Apache Kafka's leaders have no lease, and do not wait for one to end.

pub(crate) const DURATION_MS: i64 = 500;
/// How long fetches hold back the records of other partitions for a lease that is being renewed.
const HOLD_MS: i64 = 1_000;

#[derive(Debug, Default)]
pub(crate) struct Lease {
    /// A fetch that arrived before this time may get records.
    end_ms: i64,
    /// Since when fetches wait for a renewal, and when the last of them arrived.
    wanted_ms: Option<(i64, i64)>,
}

impl Lease {
    pub(crate) fn covers(&self, arrived_ms: i64) -> bool {
        arrived_ms < self.end_ms
    }

    /// Notes that a fetch needs a renewal. Returns until when it should wait for that rather than read other partitions.
    pub(crate) fn want(&mut self, arrived_ms: i64) -> i64 {
        let (since_ms, last_ms) = self.wanted_ms.get_or_insert((arrived_ms, arrived_ms));
        *last_ms = arrived_ms.max(*last_ms);
        *since_ms + HOLD_MS
    }

    pub(crate) fn is_wanted(&self) -> bool {
        self.wanted_ms.is_some()
    }

    /// A write that began at this time has succeeded.
    pub(crate) fn renew(&mut self, began_ms: i64) {
        self.end_ms = began_ms + DURATION_MS;
        self.wanted_ms.take_if(|(_, last_ms)| *last_ms < self.end_ms);
    }
}
