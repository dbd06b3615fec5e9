//! Values of Kafka's protocol that both the handlers and this broker's own requests use.

/// The replica ID of Kafka's debugging consumer.
pub(crate) const DEBUGGING_REPLICA_ID: i32 = -2;
/// From here on, a topic is named by its ID.
pub(crate) const FETCH_VERSION_TOPIC_IDS: i16 = 13;
/// From here on, the replica ID is in another field, together with the follower's broker epoch (KIP-903).
pub(crate) const FETCH_VERSION_REPLICA_STATE: i16 = 15;
