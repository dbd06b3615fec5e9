//! The controller's tests, with one file for each subject. Most are transcripts of requests, with their records and
//! responses.

mod brokers;
mod cluster;
mod configs;
mod elections;
mod ended;
mod isr;
mod kafka_4_levels;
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
