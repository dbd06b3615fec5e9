//! Plans the migration of one cluster from ZooKeeper to KRaft. This crate decides what the files of
//! `kedge migrate plan` contain, and what `kedge migrate run` does next. It has no I/O.
//!
//! Start with [`cluster`], the input, and [`routes`], which compares the routes and recommends one. [`refusals`] finds
//! settings that Kedge cannot run, [`layout`] places the voters, and `controller_listener` secures them. [`steps`]
//! lists what has to be done, and [`upgrade`] what brokers need that are too old to migrate.
//! [`monitoring`] says what changes for dashboards and alerts. [`files`], [`procedure`] and
//! [`runbook`] produce what `--out` writes, and [`screen`] what is printed.
//!
//! [`operations`] lists what each step does, and [`commands`] has the command lines, for both the runbook and a run.
//! [`state`] is what a run observes, and [`next`] chooses the next step from that. [`engine`] carries the steps out
//! against a [`world::World`], which is either the driver in `kedge_run` or a simulation. [`forecast`] is its preview,
//! and [`run_report`] its record. [`rolling`] has the steps of `kedge rolling`, which the same engine carries out.
//!
//! The top of [`engine`] explains why a run that is killed and repeated is safe, and **how to add a step** to
//! `kedge migrate run`. `engine/restart.rs` has the argument for a restart, and `docs/decisions/running-a-plan.md`
//! the reasons for the design.

pub mod cluster;
pub mod commands;
pub mod controller_listener;
pub mod engine;
#[cfg(any(test, feature = "test-util"))]
pub mod example_clusters;
pub mod files;
pub mod forecast;
pub mod layout;
pub mod monitoring;
pub mod next;
pub mod operations;
pub mod procedure;
pub mod refusals;
pub mod rolling;
pub mod routes;
pub mod run_report;
pub mod runbook;
pub mod screen;
pub mod state;
pub mod steps;
#[cfg(test)]
mod tests;
pub mod upgrade;
pub mod world;
