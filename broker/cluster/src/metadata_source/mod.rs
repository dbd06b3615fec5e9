//! A broker's stream of metadata, the [`MetadataSource`].
//!
//! - [`log`] follows the quorum's metadata log as an [`observer`]. `log_check` and [`log_id_files`] keep it from
//!   following another log than its own, and `lineage` notes that log's history for a recovery of the quorum.
//! - [`rpc`] is the source in ZooKeeper mode. It is fed by LeaderAndIsr, UpdateMetadata and StopReplica requests.
//! - [`switch`] is the source of a broker that may change between the two while it runs, and [`join`] keeps such a
//!   broker registered with the quorum.

mod applied_log;
pub mod controllers;
pub mod event;
pub mod join;
mod lineage;
pub mod log;
mod log_check;
pub mod log_id_files;
pub mod metrics;
pub mod observer;
pub mod rpc;
mod stall;
pub mod switch;

use async_trait::async_trait;
use kedge_replica::SourceStamp;

pub use applied_log::{AppliedLog, StoredPosition};
pub use event::{QuorumLeader, SnapshotId, SourceEvent, SourceFault};
pub use lineage::SharedLineage;

/// A broker's stream of metadata.
#[async_trait]
pub trait MetadataSource: Send {
    /// The next event. Waits for ever if nothing happens; cancel-safe.
    async fn next(&mut self) -> SourceEvent;

    /// Ends the stream: after it returns nothing more is applied.
    async fn stop(self: Box<Self>) -> SourceStamp;
}
