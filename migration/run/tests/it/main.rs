//! Tests of the engine against a simulated cluster, and of the inventory.

mod inventory;
mod runs;
mod simulation;
