//! A simulator for the data path. It runs three brokers, two controllers and their clients on one thread with a
//! simulated clock, and injects faults that are chosen from a seed.
//!
//! The production code under test is the request handlers of `kedge-api`, request dispatch, connections, replicas,
//! coordinators, controllers, and `kedge-log` on real files. The network
//! ([`MemoryNetwork`](kedge_net::connector::memory::MemoryNetwork)), the controllers' metadata store (`MemoryCluster`)
//! and the clients are models.
//!
//! Begin with [`process`] and [`oracle`]. Each simulated process is an async runtime, and dropping the runtime
//! simulates killing the process. The oracle checks the responses that clients receive.
//!
//! A crash leaves files intact, as `kill -9` does. A power loss also discards any unsynced data at the end of each file,
//! and file operations can fail ([`failing_disk`]).
//!
//! In ZooKeeper mode ([`zookeeper`]), the server's own startup code starts the brokers against a model of the ensemble.
//! In this mode, topics can also have retention and compaction configs that differ from the brokers' defaults
//! ([`topic_owner`], checked by [`retained`]).
//!
//! [`cluster`] adds real controllers to that mode. It runs a migration, followed by partitions of the quorum or by a
//! rollback with faults.
//!
//! Every kind of run replays exactly. To replay a seed with its trace and the brokers' log, run:
//!
//! ```sh
//! KEDGE_SIMULATOR_SEED=<n> cargo test -p kedge-broker-simulator one_seed -- --nocapture
//! ```

#![cfg(test)]

mod broker;
mod client;
mod cluster;
mod failing_disk;
mod faults;
mod groups;
mod ledger;
mod load;
mod oracle;
mod pipelining;
mod plan;
mod planted;
mod process;
mod quorum;
mod retained;
mod site;
mod tests;
mod topic_owner;
mod transactions;
mod watchdog;
mod watched;
mod witness;
mod world;
mod zookeeper;
