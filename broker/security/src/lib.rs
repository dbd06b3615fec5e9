//! TLS and SASL, for both the client and the server side of a connection. This crate opens no sockets: `broker/net` does, and calls it.
//!
//! Begin with [`ListenerKeys`], which looks up the security settings of one listener or client.
//!
//! - [`tls`] reads keystores and truststores, verifies certificates and maps them to principals.
//! - [`sasl`] reads the JAAS configuration and implements PLAIN, SCRAM, OAUTHBEARER and GSSAPI.
//! - [`password_encoder`] encrypts and decrypts the passwords of dynamic broker configs in ZooKeeper.
//! - [`java_regex`] runs the Java regular expressions of principal mapping rules.
//! - [`Secret`] keeps a value out of logs, and [`TokenKey`] derives the passwords of delegation tokens.

pub mod java_regex;
mod listener_keys;
pub mod password_encoder;
pub mod sasl;
mod secret;
pub mod tls;
mod token_key;

pub use listener_keys::ListenerKeys;
pub use secret::Secret;
pub use token_key::TokenKey;
