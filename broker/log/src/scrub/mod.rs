//! The checks of a scrub (`docs/decisions/durability.md#scrub-and-repair`). They change nothing; `partition_log/scrub.rs` acts on their results.
//!
//! - `batches` reads a segment, and separates its intact batches from its damaged parts.
//! - `indexes`, `transactions` and `epochs` compare the intact batches with the files that describe them.
//! - `lost_markers` finds the transaction markers among records that no replica has.
//!
//! [`crate::damage`] says where these checks belong in the path from detection to repair, and how to add one.

mod batches;
mod epochs;
mod indexes;
mod lost_markers;
mod transactions;

pub(crate) use batches::{BatchCheck, IntactBatch, KnownOffsets};
pub(crate) use epochs::EpochCheck;
pub(crate) use indexes::IndexCheck;
pub use lost_markers::LostMarkers;
pub(crate) use lost_markers::MarkerCheck;
pub(crate) use transactions::TransactionCheck;
