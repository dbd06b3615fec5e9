//! The group coordinator, the transaction coordinator and the share coordinator.
//!
//! Each coordinator stores its state in an internal topic, and a broker serves the partitions of that topic that it
//! leads. `shards` runs one `shard` task for each such partition, and each shard drives a state machine. Begin reading
//! with the interface of these state machines, in [`machine`].
//!
//! - [`groups`]: consumer groups with their committed offsets, and the members of share groups.
//! - [`share_state`]: which records each share group has completed.
//! - [`transactions`]: transactional IDs, and the markers that complete their transactions.
//! - [`producer_ids`]: assigns producer IDs from blocks that the controller allocates.
//! - [`internal_topics`]: identifies the internal topics and defines how they are created.
//! - [`name_regex`]: the regular expressions with which clients select topics and transactional IDs.
//!
//! # Safety arguments
//!
//! `shard` explains why a coordinator's memory and its log agree, also across a failover. Read it first. [`groups`],
//! [`transactions`] and [`producer_ids`] each begin with their own argument, which builds on it.
//!
//! # The path of a transaction
//!
//! In a transaction, the first batch for a partition takes a guard from the partition's log. The leader then asks the coordinator whether
//! the transaction includes that partition (`transactions::verification`). It appends the batch only if no marker has arrived since it took
//! the guard. The coordinator answers EndTxn when its record in `__transaction_state` is replicated, and then sends a marker to each leader
//! (`transactions::markers`). A marker for `__consumer_offsets` goes through the group coordinator's shard, so that offset commits and
//! markers have a single order.

pub mod groups;
pub mod internal_topics;
pub mod log;
pub mod machine;
pub mod name_regex;
pub mod producer_ids;
mod shard;
mod shards;
pub mod share_state;
pub mod transactions;
