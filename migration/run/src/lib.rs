//! The engine of `kedge migrate run`, and its part on the hosts. `docs/decisions/0038-running-a-plan.md` explains the design.
//!
//! Start with [`state`], which is what a run observes, and [`next`], which chooses the next step from that. [`engine`] carries the steps
//! out, with the [`operations`] of each, against a [`world::World`] that is real or simulated.
//!
//! [`inventory`] says how to reach each host. A [`connection`] starts [`host`] there, and the two exchange the messages of [`protocol`].
//! [`child`] runs other programs.

pub mod child;
pub mod connection;
pub mod engine;
pub mod host;
pub mod inventory;
pub mod next;
pub mod operations;
pub mod protocol;
pub mod state;
pub mod world;
