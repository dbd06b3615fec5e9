//! Plans the migration of one cluster from ZooKeeper to KRaft. `kedge migrate plan` reads the cluster and writes the files; this crate
//! decides what they contain.
//!
//! Start with [`cluster`], the input, and [`routes`], which compares the routes and recommends one. [`refusals`] finds settings that Kedge
//! cannot run, [`layout`] places the voters, and `controller_listener` secures them. [`steps`] lists what has to be done.
//! [`monitoring`] says what changes for dashboards and alerts.
//! [`files`], [`procedure`] and [`runbook`] produce what `--out` writes, and [`screen`] what is printed.

pub mod cluster;
pub mod controller_listener;
#[cfg(any(test, feature = "test-util"))]
pub mod example_clusters;
pub mod files;
pub mod layout;
pub mod monitoring;
pub mod procedure;
pub mod refusals;
pub mod routes;
pub mod runbook;
pub mod screen;
pub mod steps;
#[cfg(test)]
mod tests;
