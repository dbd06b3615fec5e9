//! What the ZooKeeper sessions of a process measure together.

use kedge_metrics::{Histogram, Meter};
use tokio::{sync::SemaphorePermit, time::Instant};
use zookeeper_client::{Error, SessionState};

/// Kafka's `ZooKeeperClientMetrics` and `SessionExpireListener`.
#[derive(Debug, Default)]
pub struct ClientMetrics {
    /// From sending a request until its response or its failure.
    pub request_latency: Histogram,
    /// Connections that were established.
    pub connects: Meter,
    /// Connections that were lost while their session was in use.
    pub disconnects: Meter,
    /// Sessions that have expired.
    pub expirations: Meter,
    /// Connections whose SASL authentication failed.
    pub authentication_failures: Meter,
}

impl ClientMetrics {
    /// Counts the outcome of an attempt to connect.
    pub(super) fn count_attempt(&self, error: Option<&Error>) {
        match error {
            None => self.connects.add(1),
            Some(Error::SessionExpired) => self.expirations.add(1),
            Some(Error::AuthFailed) => self.authentication_failures.add(1),
            Some(_) => {}
        }
    }

    /// Counts the end of a connection. After a pause of the process, the library expires the session without asking a server.
    pub(super) fn count_end(&self, state: SessionState) {
        match state {
            SessionState::Closed => return,
            SessionState::Expired => self.expirations.add(1),
            SessionState::AuthFailed => self.authentication_failures.add(1),
            _ => {}
        }
        self.disconnects.add(1);
    }
}

/// A request in flight. Dropping it frees its permit and records its latency.
pub(super) struct InFlight<'a> {
    pub(super) _permit: SemaphorePermit<'a>,
    pub(super) metrics: &'a ClientMetrics,
    pub(super) sent_at: Instant,
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.metrics.request_latency.record(self.sent_at.elapsed());
    }
}
