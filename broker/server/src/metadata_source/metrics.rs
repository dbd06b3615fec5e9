//! What a broker measures while it follows the metadata log.

use std::sync::{Arc, atomic::AtomicU64};

use kedge_net::connector::ChannelMetrics;
use parking_lot::Mutex;

use super::QuorumLeader;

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

/// How far an observer has come.
#[derive(Clone, Copy, Debug)]
pub struct ObservedLog {
    /// The leader that it knows.
    pub leader: QuorumLeader,
    /// The end of the committed records that it has passed on.
    pub end_offset: i64,
    /// The timestamp of the last of them.
    pub timestamp_ms: Option<i64>,
}
