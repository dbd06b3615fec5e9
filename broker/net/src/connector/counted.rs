//! A connector whose connections count their requests and responses.

use std::{io, sync::Arc};

use async_trait::async_trait;
use kedge_metrics::Sensor;

use super::{Connector, Opened, SharedConnector};

/// The traffic of outgoing connections, as in Kafka's `...-channel-metrics`. The bytes are those of the message bodies.
#[derive(Debug, Default)]
pub struct ChannelMetrics {
    /// Requests sent.
    pub requests: Sensor,
    /// Their bytes.
    pub outgoing_bytes: Sensor,
    /// Responses received.
    pub responses: Sensor,
    /// Their bytes.
    pub incoming_bytes: Sensor,
}

/// Connects as `inner` does, and counts in `metrics`.
pub fn counted(inner: SharedConnector, metrics: Arc<ChannelMetrics>) -> SharedConnector {
    Arc::new(Counted { inner, metrics })
}

#[derive(Debug)]
struct Counted {
    inner: SharedConnector,
    metrics: Arc<ChannelMetrics>,
}

#[async_trait]
impl Connector for Counted {
    async fn connect(&self, address: &str) -> io::Result<Opened> {
        self.inner.connect(address).await
    }

    async fn explain(&self, address: &str, error: io::Error) -> io::Error {
        self.inner.explain(address, error).await
    }

    fn metrics(&self) -> Option<&ChannelMetrics> {
        Some(&self.metrics)
    }
}
