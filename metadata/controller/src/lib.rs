//! The controller's decisions: functions that compute, from a metadata image and a request, the records to commit. They do no I/O.
//!
//! Begin with [`decision`] for the common types, then read a module for one kind of request, such as [`topics`]. The caller (the
//! controller runtime or the simulator) relies on these rules:
//!
//! 1. Every function takes a [`Context`]: the image *after the previous request*, the settings, the time, the offset that the first
//!    record of this decision will get, and a source of randomness. It returns a [`Decision`]: units of records, and the response to
//!    send once they are committed. The function does not change the image. Replaying the records in order through
//!    [`kedge_metadata_state::Delta`] does.
//! 2. A unit is committed atomically. Its [`Subject`] names what it changes, so that its outcome (committed, conflict, too large) can
//!    be reported for the right item of the response. The units of a decision are committed in order, and every prefix of them leaves
//!    the cluster in a valid state.
//! 3. State that is not persisted is kept outside the image and passed in: [`liveness::Liveness`] (heartbeats),
//!    [`deletion::TopicDeletions`] (acknowledgements) and [`log_comparison::Waits`]. It is built when the controller becomes active and
//!    dropped when its term as active controller ends. If the commit of a decision that changed this state fails, that term ends too.
//! 4. ZooKeeper mode and KRaft mode differ only by [`kedge_metadata_state::Dialect`]. Broker registration and fencing are records in
//!    both modes. ZooKeeper does not store these records, because the ephemeral znode is the registration. In that mode the runtime
//!    replays units of [`Subject::Broker`] into its image without committing them.
//!
//! Finding a broker's partitions scans all partitions. This happens when a broker joins, leaves or shuts down, and never for an
//! ordinary heartbeat.
//!
//! # Safety arguments
//!
//! - [`election`]: why an election loses no committed record. Read this one first.
//! - [`isr`]: why a leader's change of the ISR keeps that true.
//! - [`brokers`]: the order in which a broker leaves its ISRs, is fenced and returns.
//! - [`log_comparison`]: what happens if an in-sync replica has lost records. [`eligibility`] keeps one of its premises
//!   true.
//! - `elr`: why an eligible leader replica has every committed record.
//!
//! The broker's half of each argument is in `broker/replica`, whose first page lists it.

pub mod acls;
pub mod activation;
pub mod brokers;
pub mod client_metrics;
pub mod client_quotas;
pub mod configs;
pub mod controllers;
mod cordon;
pub mod decision;
pub mod delegation_tokens;
pub mod deletion;
pub mod directories;
pub mod election;
pub mod eligibility;
mod elr;
pub mod features;
pub mod group_configs;
pub mod isr;
pub mod leadership_transfer;
pub mod limits;
pub mod liveness;
pub mod log_comparison;
pub mod partitions;
pub mod placement;
pub mod producer_ids;
pub mod random;
pub mod reassignment;
pub mod rebalance;
pub mod scram_users;
pub mod settings;
pub mod topic_name;
pub mod topics;
pub mod zookeeper_limits;

mod assignment;
mod cluster_view;
mod partition_change;
mod tiered_storage;

use kedge_metadata_state::{Image, MonotonicTime, TimestampMs};

pub use cluster_view::is_directory_online;
pub use decision::{ApiError, ApiResult, Decision, DecisionUnit, Subject};
pub use kedge_metadata_state::split_mix::Random;
pub use partition_change::Election;
pub use random::RandomSource;
pub use settings::Settings;

/// What a decision is made on.
pub struct Context<'a> {
    /// The cluster, with everything decided so far replayed into it, committed or not.
    pub image: &'a Image,
    /// What the controller was configured with.
    pub settings: &'a Settings,
    /// Wall-clock time, for the timestamps of delegation tokens.
    pub now_ms: TimestampMs,
    /// The time for sessions and quotas.
    pub monotonic_now: MonotonicTime,
    /// The offset that the first metadata record of this decision will get in `__cluster_metadata`; a new registration's
    /// broker epoch in KRaft. Meaningless under ZooKeeper.
    pub next_offset: i64,
    /// Topic ids and placement draw from it.
    pub random: &'a mut dyn RandomSource,
}
