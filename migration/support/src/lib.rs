//! The contents of `kedge support-bundle`. Nothing here changes a node, a host or a plan.
//!
//! Begin with [`redact`], whose top says why a bundle has no secret and no record, and **what a new source has to do**.
//!
//! A source gathers a [`collection`] within its [`limits`]. [`node`] reads a node on this host, with its `logs`. [`cluster`] asks the
//! nodes through the Kafka protocol, and [`plan`] reads a plan's directory. They share [`files`], `http`, and [`settings`], which also
//! finds the secrets that settings refer to. [`archive`] writes the result.
//!
//! `kedge_run::support` finds a node's process, and reaches the hosts of a plan.

pub mod archive;
pub mod cluster;
pub mod collection;
pub mod files;
mod http;
pub mod limits;
mod logs;
pub mod node;
pub mod plan;
pub mod redact;
pub mod settings;
