//! Kedge against real ZooKeeper, Apache Kafka and clients. `scripts/test.sh --real NAME` runs one test or module.

mod clients;
mod faults;
mod handover;
mod migration;
mod packaging;
mod quorum_recovery;
mod security;
mod smoke_real_parts;
