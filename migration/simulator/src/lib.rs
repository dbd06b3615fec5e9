//! A deterministic simulation of the migration. A cluster migrates from ZooKeeper to KRaft, rolls back, migrates again and is
//! finalized, while faults are injected. Other runs undo the finalization. A run uses one thread, one random seed and a simulated clock.
//!
//! Start with [`world`], which runs the simulation, and [`check`], which lists the invariants.
//!
//! The production code under test:
//!
//! - the driver, and the choice of a broker's metadata source at startup (`kedge-migration`);
//! - the brokers' state machine (`kedge_metadata_store::membership`) and the controller (`kedge-controller`);
//! - dual-write and the planning of ZooKeeper writes (`kedge-zookeeper`), and the Raft entries (`kedge-raft`);
//! - the quorum's requests to Apache Kafka brokers in migration mode (`kedge_controller_shell::push::plan`);
//! - records, images and their differences (`kedge-metadata-state`).
//!
//! Models replace the quorum ([`quorum`], and [`quorum_store`] as a metadata store), the ZooKeeper ensemble
//! (`kedge_zookeeper::model_client`), the brokers and the operator ([`world`]). The models of both stores pass the same contract
//! tests as the real stores.
//!
//! To replay a seed with its trace, run `KEDGE_SIMULATOR_SEED=<n> cargo test -p kedge-simulator one_seed -- --nocapture`.
//!
//! [`model_check`] explores every interleaving of a smaller cluster instead of random ones.

pub mod check;
mod findings;
pub mod model_check;
pub mod quorum;
pub mod quorum_store;
pub mod world;

pub use kedge_metadata_store::planted::PlantedBug;
pub use world::{Failure, run, run_with_apache_brokers, run_with_partitions, run_with_restart, run_with_undo};
