//! An independent, read-only view of Kafka's metadata in ZooKeeper, for the checks before a migration and for `verify`.
//!
//! This crate shares no code with `metadata/zookeeper`. It has a different client library (zookeeper-async) and its own decoder, so a
//! bug in the writer cannot hide itself. That library supports neither TLS nor SASL: on a secured ZooKeeper, `migration/inspect` fetches
//! the znodes with the writer's client and uses only the decoder of this crate. The library also cannot tell null data from empty data,
//! so both count as no data.
//!
//! Begin with [`read_tree`] and [`summarize`].
//!
//! - [`read`]: fetches the raw znodes. Each pass opens a new client, waits until the server has caught up, sets a timeout on every
//!   call, and closes the client. A pass fails if the session changes during it.
//! - [`summary`]: the decoded metadata, in types that the writer does not use.
//! - [`walk`]: the decoder.

pub mod read;
pub mod summary;
pub mod walk;

pub use read::{RawNode, RawTree, ReadError, ReadOptions, read_changed, read_tree};
pub use summary::{
    AclSummary, BadZnode, BrokerSummary, ControllerSummary, EndpointSummary, MigrationSummary, PartitionSummary,
    StateSummary, Summary, TokenSummary, TopicSummary,
};
pub use walk::{DecodeError, summarize, unescaped};
