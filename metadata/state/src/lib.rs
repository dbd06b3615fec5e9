//! The cluster's metadata in memory, and the records that change it. Every metadata mode uses these types. Pure.
//!
//! Begin with [`image`] and [`record`], then read [`delta`].
//!
//! - [`record`]: Kafka's metadata records, and Kedge's own *sidecar* records. Sidecar records are committed together with the others,
//!   but are never written to `__cluster_metadata`.
//! - [`image`]: the complete metadata at one point in time. An image is cheap to clone, and its readers never modify it.
//! - [`delta`]: replays records on an image, and returns the next image and the set of things that changed.
//! - [`diff`]: computes the records that turn one image into another. The migration uses it to copy, repair and verify.
//! - [`acl`]: the types that describe an ACL.
//! - [`oldest_peer_version`]: the oldest Apache Kafka version that may read the data.
//! - [`producer_ids`]: the size of a block of producer IDs, and how many a migration skips.
//! - [`undo`]: what the metadata says about the undo of a finalized migration.
//! - [`MetadataLogId`]: tells two metadata logs of one cluster apart.
//! - [`Lineage`]: shows whether one copy of a metadata log continues another.
//! - [`loader`]: turns committed batches into complete metadata transactions.
//! - [`voters`]: the voters of a dynamic quorum. They are in control records, and not in the image.
//!
//! This crate does not depend on ZooKeeper or Raft. Where the two modes behave differently, [`dialect::Dialect`] holds the difference
//! as data.

pub mod acl;
pub mod apache_4;
pub mod delta;
pub mod dialect;
pub mod diff;
mod fingerprint;
pub mod history;
pub mod hosts;
pub mod image;
mod lineage;
pub mod loader;
mod metadata_log_id;
pub mod metadata_version;
pub mod oldest_peer_version;
pub mod producer_ids;
pub mod record;
pub mod sidecar;
pub mod undo;
pub mod voters;

pub use delta::{Delta, ReplayError, Touched};
pub use dialect::{Authority, BrokerEpoch, Dialect};
pub use fingerprint::Fingerprint;
pub use image::Image;
pub use lineage::{Era, Lineage};
pub use metadata_log_id::{MetadataLogId, Recovery};
pub use metadata_version::MetadataVersion;
pub use record::Record;
pub use sidecar::SidecarRecord;

pub use kedge_protocol::{ErrorCode, MonotonicTime, Uuid, split_mix};

/// Kafka's metadata records, for crates that do not depend on the codec.
pub mod records {
    pub use kedge_protocol::metadata_records::*;
}

/// Kafka's topic id (KIP-516). The topic's name is used only at the edge.
pub type TopicId = kedge_protocol::Uuid;
/// `broker.id` / `node.id` of a broker. Controllers share this number space.
pub type BrokerId = i32;
/// A partition's index within its topic, from 0.
pub type PartitionId = i32;
/// Wall-clock time, in milliseconds since the Unix epoch. Timeouts and sessions use [`MonotonicTime`] instead.
pub type TimestampMs = i64;

/// A partition, by topic id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicIdPartition {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition's index.
    pub partition_id: PartitionId,
}
