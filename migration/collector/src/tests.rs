//! Rounds against made-up nodes.
