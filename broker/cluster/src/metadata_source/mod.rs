//! Port 2: a broker's stream of metadata. Two forms: `log` follows the quorum's metadata log as an observer, `rpc` (with
//! ZooKeeper mode) is fed by LeaderAndIsr, UpdateMetadata and StopReplica. `switch` is the one source of a broker that may change
//! between the two while it serves, `join` its standing with the quorum. `log_check` and `log_id_files` keep a broker from following
//! another metadata log than its own. `lineage` notes the history of that log, for a recovery of the quorum.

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
