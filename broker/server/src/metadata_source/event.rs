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
    /// The quorum has another log than the one delivered so far: its controllers were formatted anew. A log that is followed is
    /// held on to; one that is only watched has to be read from its beginning.
    OtherLog {
        /// How it shows.
        reason: String,
    },
    /// The source has ended at something that it cannot read. Nothing follows.
    Unreadable {
        /// What and where.
        reason: String,
    },
}

/// Replays what a source has delivered. As in Kafka's `MetadataLoader`, a record that does not fit is named and skipped, alone.
pub fn replay_what_fits(delta: &mut Delta, records: &[Record], stamp: SourceStamp) {
    for record in records {
        if let Err(fault) = delta.replay(record) {
            let metadata_offset = stamp.metadata_offset;
            error!(%fault, metadata_offset, "[MetadataLoader] skipping a metadata record that cannot be applied");
        }
    }
}
