//! Coordinators: what a broker keeps in the partitions of an internal topic that it leads, and hands out. `shards` has one `shard` for each
//! partition, which runs a [`machine`].
//!
//! [`groups`]: consumer groups and their offsets. [`transactions`]: transactional ids, and the markers that end their transactions.
//! [`producer_ids`]: blocks of ids for producers. [`internal_topics`]: which topics these are, and how they are created.

pub mod groups;
pub mod internal_topics;
pub mod log;
pub mod machine;
pub mod producer_ids;
mod shard;
mod shards;
pub mod transactions;
