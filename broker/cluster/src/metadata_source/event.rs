//! What a metadata source delivers, and where it comes from. Pure.

use std::sync::Arc;

use kedge_metadata_state::{Delta, Image, Record};
/// Who leads the metadata quorum as far as this node has heard, and which snapshot of its log.
pub use kedge_metadata_store::{LeaderAndEpoch as QuorumLeader, OffsetAndEpoch as SnapshotId};
use kedge_replica::SourceStamp;
use tracing::error;

/// One event of a source.
#[derive(Clone, Debug)]
pub enum SourceEvent {
    /// Changes to apply, in order.
    Records {
        /// Where they come from.
        stamp: SourceStamp,
        /// The changes.
        records: Vec<Record>,
    },
    /// Everything at once: a snapshot, or a first image.
    Image {
        /// Where it comes from.
        stamp: SourceStamp,
        /// The image.
        image: Arc<Image>,
    },
    /// All that was committed when the source was asked has been delivered.
    CaughtUp {
        /// Up to here.
        stamp: SourceStamp,
    },
    /// The source does not follow the metadata log. Unless the fault is final, any other event shows that it does again.
    Fault(SourceFault),
}

/// Why a source does not follow the metadata log. Each variant has the details.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SourceFault {
    /// The source keeps trying.
    #[error("the active controller answers heartbeats, but the metadata log cannot be fetched from it ({0})")]
    Stalled(String),
    /// The source keeps trying, because the controllers may come back with the right log.
    #[error(
        "the quorum has another metadata log than the one that this broker has read ({0}). Its controllers were \
         formatted again or restored from a backup. See \"A broker does not follow the metadata log\" in \
         docs/troubleshooting.md"
    )]
    OtherLog(String),
    /// Final.
    #[error(
        "the quorum has lost committed metadata ({0}). Its controllers were formatted again or started on old \
         copies of their directories. Stop them, and run kedge metadata-quorum recover (docs/recovery.md)"
    )]
    Diverged(String),
    /// Final.
    #[error("the metadata log cannot be read any further: {0}")]
    Unreadable(String),
}

impl SourceFault {
    /// Whether the source has ended.
    pub fn is_final(&self) -> bool {
        matches!(self, SourceFault::Diverged(_) | SourceFault::Unreadable(_))
    }

    /// Whether the node must exit. After a divergence it stays up and is fenced instead: a service manager would restart it, and
    /// it would then follow the wrong log and mark its partitions as stray.
    pub fn stops_node(&self) -> bool {
        matches!(self, SourceFault::Unreadable(_))
    }
}

/// Replays what a source has delivered. As in Kafka's `MetadataLoader`, a record that does not fit is named and skipped, alone.
/// Returns how many were skipped.
pub fn replay_what_fits(delta: &mut Delta, records: &[Record], stamp: SourceStamp) -> u64 {
    let mut skipped_count = 0;
    for record in records {
        if let Err(fault) = delta.replay(record) {
            let metadata_offset = stamp.metadata_offset;
            error!(%fault, metadata_offset, "[MetadataLoader] skipping a metadata record that cannot be applied");
            skipped_count += 1;
        }
    }
    skipped_count
}
