//! Tests of the engine against a simulated cluster.

mod rolling;
mod runs;
mod simulation;
mod upgrade;
