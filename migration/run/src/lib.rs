//! The I/O of `kedge migrate run` and `kedge rolling`, and their part on the hosts. `kedge_plan::engine` decides what to do.
//!
//! The top of `migration/plan/src/engine.rs` explains why a run that is killed and repeated is safe, and **how to add a
//! step**. The top of [`host`] explains what a host guarantees for that, and `docs/decisions/running-a-plan.md`
//! has the reasons for the design.
//!
//! Start with [`driver`], which connects the engine to the hosts, the cluster and the operator. [`directory`] reads the files
//! that name them.
//!
//! The [`hosts`] are of one of two kinds. On [`machines`], a `connection` starts [`host`] as the [`inventory`] says,
//! and the two exchange the messages of [`protocol`]. [`kubernetes`] restarts the pods of a StatefulSet. Both kinds
//! store their state with a `stamp`, and perform [`tasks`] with the permissions of the node's service. [`child`] runs
//! other programs, `output` is their result, and `kafka_4_image` tries an image. [`support`] collects the hosts' parts of a support bundle.

pub mod child;
mod connection;
pub mod directory;
pub mod driver;
pub mod host;
pub mod hosts;
pub mod inventory;
mod kafka_4_image;
pub mod kubernetes;
pub mod machines;
mod output;
pub mod protocol;
mod stamp;
pub mod support;
pub mod tasks;
