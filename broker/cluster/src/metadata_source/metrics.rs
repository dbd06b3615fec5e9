//! What a broker measures while it follows the metadata log.

use std::sync::{Arc, atomic::AtomicU64};

use kedge_net::connector::ChannelMetrics;
use parking_lot::Mutex;

use super::observer::ObservedLog;

/// Shared by the node's successive metadata sources.
#[derive(Debug, Default)]
pub struct MetadataMetrics {
    /// The Raft requests of the node's observer, and of its voter if it has one.
    pub channel: Arc<ChannelMetrics>,
    /// None before the first fetch.
    pub observed: Mutex<Option<ObservedLog>>,
    /// Fetched batches and snapshots that could not be read.
    pub load_errors: AtomicU64,
    /// Records that could not be applied.
    pub apply_errors: AtomicU64,
}
