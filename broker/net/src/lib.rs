//! The network layer: serves Kafka requests, and sends requests to other nodes.
//!
//! To follow an incoming request, read these modules in order:
//!
//! - [`listener`] accepts the connection.
//! - [`connection`] reads the request frame.
//! - [`dispatch`] selects the handler by API key and version, and passes it a [`context`].
//! - [`reply`] holds the response. Responses are sent in request order.
//!
//! The resources that an unauthenticated peer can make a node use are bounded.
//!
//! For outgoing requests, [`client`] uses a connection that a [`connector`] opens.

pub mod apache_probes;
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
pub mod old_kedge;
pub mod permissions;
pub mod pool;
pub mod private_api;
pub mod progress;
pub mod quotas;
pub mod random;
pub mod refusals;
pub mod reply;
pub mod request_metrics;
mod request_name;
pub mod response_budget;
pub mod runtime;
mod wrong_node;
