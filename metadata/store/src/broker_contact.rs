//! What the active controller knows about its contact with a broker, beyond the metadata. A migration shows it as the reason for a
//! wait, because an Apache Kafka broker cannot be asked.

use kedge_metadata_state::ErrorCode;

/// Why the controller refused a broker's latest registration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RefusedRegistration {
    /// What the broker was told.
    pub error_code: ErrorCode,
    /// The cause, which the response has no field for.
    pub reason: String,
}

/// How far a broker is with the controller's LeaderAndIsr, UpdateMetadata and StopReplica requests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PushProgress {
    /// It has accepted the whole metadata once.
    pub has_caught_up: bool,
    /// It has accepted every request so far, and none is waiting.
    pub is_up_to_date: bool,
    /// Why the latest request failed, if it did.
    pub failure: Option<String>,
}
