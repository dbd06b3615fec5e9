//! The engine of `kedge migrate run`, and its part on the hosts. `docs/decisions/0038-running-a-plan.md` explains the design.
//!
//! Start with [`state`], which is what a run observes, and [`next`], which chooses the next step from that. [`engine`] carries the steps
//! out, with the [`operations`] of each, against a [`world::World`] that is real or simulated.
//!
//! The real world has [`hosts`] of one of two kinds. On [`machines`], a `connection` starts [`host`] as the [`inventory`] says, and the two
//! exchange the messages of [`protocol`]. [`kubernetes`] restarts the pods of a StatefulSet. [`child`] runs other programs.
//! Both kinds store their state with a `stamp`.

pub mod child;
mod connection;
pub mod engine;
pub mod host;
pub mod hosts;
pub mod inventory;
pub mod kubernetes;
pub mod machines;
pub mod next;
pub mod operations;
pub mod protocol;
mod stamp;
pub mod state;
pub mod world;
