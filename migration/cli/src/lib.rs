//! The commands that Kedge has in addition to Apache Kafka's tools: [`status`], [`migrate`], [`rolling`], [`handover`], [`explain`], [`balance`] and
//! [`support_bundle`].
//!
//! A command asks the nodes and prints the answer. The decisions are made elsewhere: by the active controller (`kedge_migration`), or in
//! `kedge_plan`, `kedge_run`, `kedge_offline` and `kedge_rehearsal`.
//!
//! Start with `migrate/mod.rs`, which lists the subcommands. They reach the nodes through `kedge_admin`. `execute` and `output` have the
//! options that the commands share. The `cli` module of `kedge-server` combines all commands into one parser.

pub mod balance;
mod execute;
pub mod explain;
pub mod handover;
mod interrupt;
pub mod migrate;
mod output;
pub mod rolling;
pub mod status;
pub mod support_bundle;
