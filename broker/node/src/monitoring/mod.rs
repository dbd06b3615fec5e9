//! What lets an operator watch a node: the [`admin`] port with its metrics, probes and [`dashboard`], and the [`canary`] of a migration.

pub(crate) mod admin;
pub(crate) mod canary;
mod collectors;
mod dashboard;
