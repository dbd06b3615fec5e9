//! A cluster that moves from ZooKeeper to KRaft, back, again and to the end: on one thread, from one seed, with an
//! injected clock, and with everything going wrong that can.
//!
//! Production code under test: the driver and the boot rule (`kedge-migration`), the brokers' state machine
//! (`kedge_metadata_store::membership`), the controller
//! (`kedge-controller`), the mirror and the plan of `kedge-zookeeper`, the entries of `kedge-raft`, records, image and diff of
//! `kedge-metadata-state`. Models: the quorum ([`quorum`], and as a store [`quorum_store`]), the ZooKeeper ensemble
//! (`kedge_zookeeper::model_client`), brokers and operator ([`world`]). Both stores' models pass the contract suite. [`check`]
//! says what may never be.
//!
//! `KEDGE_SIMULATOR_SEED=<n> cargo test -p kedge-simulator one_seed -- --nocapture` replays a seed with its trace.
//!
//! [`model_check`] explores every interleaving of a smaller cluster instead of random ones.

pub mod check;
mod findings;
pub mod model_check;
pub mod quorum;
pub mod quorum_store;
pub mod random;
pub mod world;

pub use kedge_metadata_store::planted::PlantedBug;
pub use world::{Failure, run, run_with_partitions, run_with_restart};
