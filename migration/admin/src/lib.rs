//! What the migration's commands and `kedge migrate run` both need from a cluster. No node uses this crate.
//!
//! Start with [`places`], which has the addresses of a cluster and the [`logins`] for it. [`variables`] lists their defaults.
//!
//! - [`controllers`] finds the active controller, and sends requests to it.
//! - [`quorum`] asks each [`voter`] what it runs.
//! - [`safe_to_restart`] says whether a node can be restarted now.
//! - [`kraft_properties`] converts a node's properties file for KRaft mode.
//! - [`retention`] says whether a node would delete more with other settings.

pub mod controllers;
pub mod kraft_properties;
pub mod logins;
pub mod places;
pub mod quorum;
pub mod retention;
pub mod safe_to_restart;
pub mod variables;
pub mod voter;
