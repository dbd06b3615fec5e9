//! Encodes and decodes the Kafka protocol, in every API version that Kedge supports. The crate does no I/O. Pure.
//!
//! Begin with [`wire`], which has the encoder, the decoder and the [`Message`] trait. [`messages`] has the request and
//! response types, which are generated from `schemas/`, and [`private_messages`] those of Kedge's own APIs.
//! `schemas/README.md` says how to add one. [`header`] has the request and response headers, [`error`] the error codes,
//! and [`batch`] the record batch format.

pub mod api;
pub mod batch;
#[cfg(feature = "test-util")]
pub mod catalog;
pub mod consumer_protocol;
pub mod control_records;
pub mod error;
pub mod generated;
pub mod group_records;
pub mod header;
pub mod internal_topics;
pub mod json;
pub mod metadata_records;
pub mod monotonic;
#[cfg(feature = "test-util")]
pub mod sample;
pub mod scrub;
pub mod split_mix;
pub mod transaction_states;
pub mod uuid;
pub mod wire;

pub use api::{ApiInfo, ApiKey};
pub use error::ErrorCode;
pub use generated::{messages, principal, private_messages, share_records, streams_records, transaction_records};
pub use metadata_records::MetadataRecord;
pub use monotonic::{AtomicMonotonicTime, MonotonicTime};
pub use uuid::Uuid;
pub use wire::{Message, Request};
