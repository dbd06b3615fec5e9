//! The topics in which the coordinators keep their state.

/// The topic of the group coordinator.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// The topic of the transaction coordinator.
pub const TRANSACTION_STATE_TOPIC: &str = "__transaction_state";

/// Whether one of Kedge's coordinators writes the topic, so that clients see it as internal.
pub fn is_internal(topic_name: &str) -> bool {
    topic_name == OFFSETS_TOPIC || topic_name == TRANSACTION_STATE_TOPIC
}
