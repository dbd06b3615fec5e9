//! Tests of the engine against a simulated cluster.

mod runs;
mod simulation;
