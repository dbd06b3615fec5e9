//! Changes to the voters of a dynamic quorum.

mod quorum;
mod scenarios;
mod simulation;
