//! The pure parts of `cargo xtask chaos`: the [`schedule`] of faults, the [`history`] that clients record, the [`checks`] on that
//! history, and the [`summary`] of a run. `kedge_harness::chaos` carries a schedule out on real processes.

pub mod checks;
pub mod history;
pub mod schedule;
pub mod summary;
