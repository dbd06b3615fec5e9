//! What other brokers and consumers ask of a partition's leader, one file per Kafka API.

mod down_conversion;
pub mod fetch;
pub mod leader_hint;
pub mod list_offsets;
pub mod offset_for_leader_epoch;
pub mod scrub;
