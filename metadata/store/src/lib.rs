//! The metadata store contract: what the controller runtime and the migration need of an authority, whichever it is.
//!
//! - [`contract`]: [`MetadataStore`], the authority itself.
//! - [`member`]: the narrow ports of ZooKeeper: a broker that does not rule, the mirror of a move, the take-over at rollback.
//! - [`membership`]: which of the two stores a broker process follows, when it registers with each, and when it takes roles.
//! - [`memory`]: an authority in memory, for tests and as the simplest reading of the contract.
//! - [`suite`]: the contract as tests; every implementation runs it, the in-memory one included.
//! - [`quorum_log`]: what is asked and told of a quorum's committed log.
//! - [`planted`]: bugs that the simulation has to find.
//!
//! A broker never sees a store itself: it has a stream of deltas and a link to the controller.

pub mod contract;
pub mod member;
pub mod membership;
pub mod memory;
pub mod planted;
pub mod quorum_log;
pub mod suite;

pub use contract::*;
pub use member::*;
pub use quorum_log::*;
