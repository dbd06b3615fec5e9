//! The metadata store on ZooKeeper: Kafka's znode tree, exactly.
//!
//! - [`znodes`]: every path, encode and decode. Pure.
//! - [`tree`]: the tree as last known, and the image it stands for. Pure.
//! - [`plan`]: records into stages of fenced multis. Pure.
//! - [`zk`]: what is needed of a client, as a port; [`client`] is the real one, [`tree_model`] a pure ZooKeeper and
//!   [`model_client`] the port on it.
//! - [`store`]: [`ZooKeeperStore`], the authority; also the [`Takeover`](kedge_metadata_store::Takeover) of a rollback.
//! - [`member`]: [`ZooKeeperMember`], a broker that does not rule.
//! - [`sealed`]: passwords of brokers' configs, encoded in the tree. [`separate_acls`]: ACLs that are kept elsewhere.
//! - [`users`]: SCRAM users, written by a tool. [`security_reader`]: ACLs and users, read by a KRaft controller.
//! - [`mirror`]: [`ZooKeeperMirror`], the tree under a quorum. [`follow`]: what changed since it was read.

pub mod client;
mod consumer_offsets;
mod executor;
pub mod follow;
mod followed;
mod foreign;
pub mod member;
pub mod mirror;
pub mod model_client;
mod notices;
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

pub use client::{Access, AccessError, Ensemble, ExistingTree, prepare_kerberos};
pub use member::ZooKeeperMember;
pub use mirror::ZooKeeperMirror;
pub use reader::read_as_it_is;
pub use store::ZooKeeperStore;
