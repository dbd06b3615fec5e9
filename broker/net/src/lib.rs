//! A request's way in and out, and the way to another node.
//!
//! In: [`listener`] accepts, [`connection`] reads a frame, [`dispatch`] finds the handler of (API key, version) and gives it a
//! [`context`], and a [`reply`] goes out in order, within bounds that nothing unauthenticated can push. To another node: [`client`], by a
//! [`connector`].

pub mod blocking;
pub mod client;
pub mod clock;
pub mod connection;
pub mod connector;
pub mod context;
pub mod decode_budget;
pub mod dispatch;
mod handshake;
pub mod identity_provider;
mod kernel_tls;
pub mod limits;
pub mod lines_for_test;
pub mod listener;
pub mod node_api;
pub mod old_clients;
pub mod pool;
pub mod quotas;
pub mod random;
pub mod refusals;
pub mod reply;
pub mod request_metrics;
pub mod rights;
mod wrong_node;
