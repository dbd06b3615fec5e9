//! The metadata store of ZooKeeper mode. It reads and writes the same znodes, in the same formats, as Apache Kafka.
//!
//! Begin with [`store`] for the controller's side and [`member`] for a broker's side.
//!
//! The safety arguments are at the top of these files:
//!
//! - `store/claim.rs` and `store/commit.rs`: the election of a ZooKeeper-mode controller, and its commits.
//! - `plan.rs` and `executor.rs`: why a change that needs several multis survives a crash, and how each multi is
//!   fenced.
//! - `mirror.rs` and `foreign.rs`: the quorum's claim, its writes during dual-write, and the detection of external
//!   writes.
//! - `takeover.rs`: the step of a rollback in which a broker takes the controller role.
//!
//! The modules:
//!
//! - [`znodes`]: the path and the encoding of every znode. No I/O.
//! - [`tree`]: the znodes as last read or written, and the metadata image that they represent. No I/O.
//! - [`plan`]: turns records into stages of multi-operations that check the controller epoch. No I/O.
//! - [`zk`]: the trait for a ZooKeeper client. [`client`] is the real implementation. [`model_client`] implements it on
//!   [`tree_model`], an in-memory model of ZooKeeper.
//! - [`store`]: [`ZooKeeperStore`], the controller's store. It also implements
//!   [`Takeover`](kedge_metadata_store::Takeover) for a rollback.
//! - [`member`]: [`ZooKeeperMember`], what a broker does in ZooKeeper without being the controller.
//! - [`mirror`]: [`ZooKeeperMirror`], the KRaft controller's access to ZooKeeper during a migration, including
//!   dual-write.
//! - [`identity`]: tells the node's own cluster from any other, by `/cluster/id`.
//! - [`offline`]: the lock and the read of an offline conversion. [`apache_quorum`]: the rollback of a migration that
//!   Apache Kafka's controllers run.
//! - [`follow`]: finds the znodes that changed since they were read.
//! - [`sealed`]: encodes and decodes the passwords in dynamic broker configs.
//! - [`separate_acls`]: ACLs that are stored in another ensemble or chroot.
//! - [`users`]: SCRAM users, as a tool writes them. [`security_reader`]: ACLs and users, as a KRaft controller reads
//!   them.

pub mod apache_quorum;
pub mod client;
mod consumer_offsets;
mod executor;
pub mod follow;
mod followed;
mod foreign;
pub mod identity;
mod initialize;
pub mod member;
pub mod mirror;
pub mod model_client;
mod notices;
mod numbers;
pub mod offline;
pub mod ops;
pub mod plan;
mod reader;
mod retrying;
pub mod sealed;
mod security;
pub mod security_reader;
pub mod separate_acls;
mod settle;
pub mod store;
mod takeover;
mod tasks;
mod topic_ids;
pub mod tree;
pub mod tree_model;
pub mod users;
pub mod zk;
pub mod znodes;

pub use client::{Access, AccessError, ClientMetrics, Ensemble, ExistingChroot, prepare_kerberos};
pub use member::ZooKeeperMember;
pub use mirror::ZooKeeperMirror;
pub use reader::read_as_it_is;
pub use store::ZooKeeperStore;
