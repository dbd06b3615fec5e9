//! The topics in which the coordinators keep their state.

/// The topic of the group coordinator.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// The topic of the transaction coordinator.
pub const TRANSACTION_STATE_TOPIC: &str = "__transaction_state";
/// The topic of the share coordinator.
pub const SHARE_STATE_TOPIC: &str = "__share_group_state";

/// Whether one of Kedge's coordinators writes the topic, so that clients see it as internal.
pub fn is_internal(topic_name: &str) -> bool {
    matches!(topic_name, OFFSETS_TOPIC | TRANSACTION_STATE_TOPIC | SHARE_STATE_TOPIC)
}
