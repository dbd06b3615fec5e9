//! Tests of the engine against a simulated cluster.

mod apache_controllers;
mod rolling;
mod runs;
mod simulation;
mod upgrade;
