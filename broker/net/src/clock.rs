//! The one clock handed down from startup. Nothing else in the server asks for the time of day.

use std::sync::Arc;

pub use kedge_clock::{Clock, SystemClock};

/// A clock shared by every part of a node.
pub type SharedClock = Arc<dyn Clock>;
