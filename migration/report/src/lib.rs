//! Presents the status of a migration to people. Everything here is a function of a
//! [`MigrationStatus`](kedge_migration::node_api::MigrationStatus), and does no I/O. Begin with [`summary`].
//!
//! - [`dashboard`]: the page that every node serves at `/ui`.
//! - [`document`]: what `kedge migrate report` writes.
//! - [`summary`]: the sentences that both share with `kedge migrate status`.
//! - [`format`]: numbers and times. [`view`]: problems and wrapped text for a terminal.
//! - [`exit_code`]: the exit codes, and the report of a command that checks something.
//!
//! All HTML comes from `maud` templates, which escape every value.

mod chart;
pub mod dashboard;
pub mod document;
pub mod exit_code;
pub mod format;
pub mod summary;
mod tables;
#[cfg(test)]
mod tests;
pub mod view;

/// The style sheet of the dashboard and the reports.
pub const STYLE: &str = include_str!("style.css");
