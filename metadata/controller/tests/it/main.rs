//! The controller's rules, one file per noun: transcripts of requests, the records they make and the answers.

mod brokers;
mod cluster;
mod configs;
mod elections;
mod ended;
mod isr;
mod leadership_transfer;
mod log_comparison;
mod other;
mod placement;
mod properties;
mod reassignment;
mod security;
mod topics;
mod voters;
mod zookeeper;
