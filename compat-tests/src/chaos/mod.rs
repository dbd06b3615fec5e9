//! The pure parts of `cargo xtask chaos`. A [`scenario`] says which cluster takes which route under which faults, and the fixed [`set`] of
//! scenarios covers every pair of values. The [`schedule`] has the tasks of one run, among them the operator's [`command`]s. The clients
//! record a [`history`], on which the [`checks`] work, and the [`summary`] has the result. `kedge_harness::chaos` carries a schedule out
//! on real processes.

pub mod checks;
pub mod command;
pub mod damage;
pub mod history;
pub mod scenario;
pub mod schedule;
pub mod set;
pub mod summary;
