//! Migrates a running cluster's metadata from ZooKeeper to a KRaft quorum, and rolls the migration back.
//!
//! The safety arguments are at the top of these modules:
//!
//! - [`decide`]: the driver as a whole, and the claim of the controller role. Its submodules argue for the copy
//!   (`forward`), dual-write (`mirror`), the rollback (`back`), the finalization (`finalize`), the undo (`undo`) and
//!   the requests to Apache Kafka brokers (`pushes`).
//! - [`runtime`]: the order in which the driver's actions are carried out.
//! - [`switch`]: the boot rule. The switch of a running broker is argued in
//!   `broker/cluster/src/metadata_source/switch.rs`.
//! - [`handover`]: the tool's half of the handover to Apache Kafka 4.
//!
//! The steps of `kedge migrate run` are not here. `migration/plan/src/engine.rs` explains them, and how to add one.
//!
//! Start with [`state`], which lists the states and their transitions, then read [`decide`]. Only [`runtime`] does I/O.
//! The other modules are pure, so simulations can run them without a network or a clock.
//!
//! - [`state`]: the driver's internal states, and the state names that operators see.
//! - [`decide`]: the driver, a state machine that takes an event and returns actions.
//! - [`runtime`]: runs the driver on the active controller and performs its actions.
//! - [`readiness`] and [`files`]: the checks of `kedge migrate preflight`, which also run before the copy.
//! - [`apache_brokers`]: the same checks for Apache Kafka brokers, from what DescribeConfigs shows of them.
//! - [`topic_checks`]: the checks of topics and their configs, which the offline conversion and the handover use too.
//! - [`controller_role`]: the requests and checks with which running brokers become the voters.
//! - [`codes`]: the `KM` codes, each with its cause and fix.
//! - [`reconcile`]: computes the records for the initial copy, for dual-write and for repairs.
//! - [`verify`]: compares the metadata in ZooKeeper with the quorum's.
//! - [`rollback`]: what a rollback requires, and what it would lose.
//! - [`undo`]: the same for the undo of a finalized migration.
//! - [`canary`] and [`guard_rails`]: the rules of `kedge migrate monitor`. `monitor` applies them, and keeps the
//!   history.
//! - [`switch`]: which metadata source a broker starts with, and whether it can safely switch to the other.
//! - [`handover`]: the checks of `kedge handover check`, before Apache Kafka 4 replaces Kedge.
//! - [`dynamic_configs`]: the dynamic broker configs that a converted properties file must repeat.
//! - [`node_api`]: the requests that Kedge's nodes and tools send each other. [`node_report`] has the answers for `kedge status`.
//! - [`plural`]: a count with its noun, for messages.

pub mod apache_brokers;
pub mod canary;
pub mod codes;
pub mod controller_role;
pub mod decide;
pub mod dynamic_configs;
pub mod files;
mod fleet;
pub mod guard_rails;
pub mod handover;
mod monitor;
pub mod node_api;
pub mod node_report;
pub mod plural;
pub mod readiness;
pub mod reconcile;
pub mod rollback;
pub mod runtime;
pub mod state;
pub mod switch;
pub mod topic_checks;
pub mod undo;
pub mod verify;
