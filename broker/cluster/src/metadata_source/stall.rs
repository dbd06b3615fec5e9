//! Notices that a broker reaches the active controller, but does not get the metadata log from it. Time is an argument.
//!
//! Such a broker must ask to be fenced, or the controller would give it partitions that it never hears of. Only time in which heartbeats
//! are answered counts. While the quorum is down or unreachable, no broker gets metadata, and each keeps serving.

use std::time::Duration;

use tokio::time::Instant;

/// For how long heartbeats may be answered while fetches fail.
const STALL_LIMIT: Duration = Duration::from_secs(15);
/// The most that one heartbeat adds. After a longer gap, the quorum was not reachable all the time.
const HEARTBEAT_GAP_MAX: Duration = Duration::from_secs(3);

/// See the module.
#[derive(Debug, Default)]
pub(crate) struct StallDetector {
    last_heartbeat: Option<Instant>,
    time_without_progress: Duration,
    is_stalled: bool,
}

impl StallDetector {
    /// The active controller has answered a heartbeat.
    pub(crate) fn on_heartbeat(&mut self, now: Instant) {
        if let Some(last) = self.last_heartbeat.replace(now) {
            self.time_without_progress += now.duration_since(last).min(HEARTBEAT_GAP_MAX);
        }
    }

    /// A fetch has succeeded.
    pub(super) fn on_progress(&mut self) {
        *self = StallDetector::default();
    }

    /// A fetch has failed. True if the stall begins with it.
    pub(super) fn on_failure(&mut self) -> bool {
        self.time_without_progress >= STALL_LIMIT && !std::mem::replace(&mut self.is_stalled, true)
    }

    /// The observer has given up.
    pub(super) fn on_end(&mut self) {
        self.is_stalled = true;
    }

    /// Whether the broker must ask to be fenced.
    pub(crate) fn is_stalled(&self) -> bool {
        self.is_stalled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_of_the_quorum_is_no_stall() {
        let mut detector = StallDetector::default();
        let start = Instant::now();
        detector.on_heartbeat(start);
        detector.on_heartbeat(start + Duration::from_secs(600));
        assert!(!detector.on_failure() && !detector.is_stalled());
    }
}
