//! Plans partition reassignments and leader changes from the metadata image, the brokers' load and the configured limits. Pure.
//!
//! The goals are listed by priority. A later goal never undoes an earlier one.
//!
//! 1. Move all replicas off brokers that are being drained or are lost.
//! 2. Free space in log directories that are too full.
//! 3. Distribute each partition's replicas over the racks as evenly as possible.
//! 4. Give the brokers even shares of replicas, bytes and write traffic, within a margin.
//! 5. Give the brokers even shares of leaders and of the traffic that leaders send. This copies no data.
//!
//! A plan is not stored. The controller starts its first reassignments, and the next plan finds what remains to be done. A partition
//! that is being reassigned therefore counts as if it had reached its target, and is left alone.
//!
//! Begin with [`plan()`], which computes one plan, and [`Balancer`], which decides when to carry out which part of it.
//!
//! - [`load`]: what the brokers reported about their log directories and traffic.
//! - [`report`]: the status that operators see.
//! - `cluster`: the image and the load in flat arrays. `draft`: the placement of replicas while a plan is computed.
//! - `shares`, `bands`: each broker's target share, and the allowed deviation from it.
//! - `needs` (goals 1 to 3), `even` (goal 4), `lead` (goal 5). `bound`: a lower bound on the bytes that any plan must copy.

pub mod balancer;
mod bands;
mod bound;
mod cluster;
mod draft;
mod even;
mod lead;
pub mod load;
mod needs;
mod plan;
pub mod report;
mod shares;

pub use balancer::{BalanceSettings, Balancer, Step};
pub use load::{BrokerLoad, DirectoryLoad, Load, Room, Traffic};
pub use plan::{Goal, Limits, Move, Plan, Refusal, RefusalReason, imbalance, plan};
