//! The data path, simulated: three brokers, two controllers and their clients on one thread, from one seed, on a clock of their own, with
//! everything going wrong that can.
//!
//! Production code under test: the handlers of `kedge-server`, its dispatch, connections, replicas, coordinators and controllers, and
//! `kedge-log` on real files. Models: the network ([`MemoryNetwork`](kedge_net::connector::memory::MemoryNetwork)), the store that the
//! controllers agree by (`MemoryCluster`), clients. A process is a runtime ([`process`]): dropped where it stands, it was killed. What clients
//! are told goes to the [`oracle`].
//!
//! Files survive a crash whole, as after `kill -9`. A power loss also drops any unsynced suffix of each file ([`disk`]). File operations
//! can fail ([`failing_disk`]).
//!
//! In ZooKeeper mode ([`zookeeper`]) the brokers are started by the server's own code, on a model of the ensemble. There topics can also have
//! retention and compaction configs that differ from the brokers' defaults ([`topic_owner`], checked by [`retained`]). A seed
//! always has the same faults, but in this mode a replay can differ: tokio wakes the waiters of a `watch` channel in a random order.
//!
//! `KEDGE_SIMULATOR_SEED=<n> cargo test -p kedge-broker-simulator one_seed -- --nocapture` replays a seed with its trace and the brokers' log.

#![cfg(test)]

mod broker;
mod client;
mod disk;
mod failing_disk;
mod faults;
mod groups;
mod ledger;
mod load;
mod oracle;
mod plan;
mod planted;
mod process;
mod quorum;
mod retained;
mod site;
mod tests;
mod topic_owner;
mod transactions;
mod watched;
mod witness;
mod world;
mod zookeeper;
