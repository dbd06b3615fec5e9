//! Integration tests of `kedge-simulator`.

mod model_check;
mod quorum_suite;
mod runtime;
mod seeds;
