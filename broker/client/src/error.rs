//! The client's errors. The messages are those of Kafka's Java client where it has one, because scripts look for them.

use kedge_net::client::ClientError;
use kedge_protocol::{ApiKey, ErrorCode};

use crate::peer::PeerError;

/// An error that further retries would not help.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A property has an invalid value.
    #[error("Invalid value {value} for configuration {key}: {reason}")]
    InvalidValue { key: String, value: String, reason: &'static str },
    /// Properties contradict each other, or a server list or a topic pattern cannot be used.
    #[error("{0}")]
    InvalidConfig(String),
    /// No node for the request was found in time.
    #[error("Timed out waiting for a node assignment. Call: {0}")]
    NoNode(ApiKey),
    /// A node has rejected the client's credentials.
    #[error("Connection to node ({address}) failed authentication due to: {source}")]
    Authentication { address: String, source: ClientError },
    /// The last attempt to send a request has failed.
    #[error("{api}: {source}")]
    Request { api: ApiKey, source: PeerError },
    /// A connection has failed, or the node does not support the API.
    #[error(transparent)]
    Peer(#[from] PeerError),
    /// A node has answered with an error code, and perhaps with a message of its own.
    #[error("{}", describe(*.code, .message.as_deref()))]
    Refused { code: ErrorCode, message: Option<String> },
    /// The metadata lacks the partition that a request is for.
    #[error("{}", exception_text(*.0, None))]
    UnknownPartition(ErrorCode),
    /// A record could not be sent.
    #[error("{0}")]
    Produce(String),
    /// The consumer cannot continue.
    #[error("{0}")]
    Consume(String),
}

impl Error {
    /// The error for a response with this code.
    pub fn refused(error_code: i16, message: Option<String>) -> Error {
        Error::Refused { code: ErrorCode(error_code), message }
    }

    /// The error for an invalid property value.
    pub fn invalid_value(key: &str, value: &str, reason: &'static str) -> Error {
        Error::InvalidValue { key: key.to_owned(), value: value.to_owned(), reason }
    }

    pub(crate) fn consume(cause: impl std::fmt::Display) -> Error {
        Error::Consume(cause.to_string())
    }
}

fn describe(code: ErrorCode, message: Option<&str>) -> String {
    match message.filter(|message| !message.is_empty()) {
        Some(message) => message.to_owned(),
        None => format!("{}: {}", code.name(), code.message()),
    }
}

/// An error as Apache Kafka's tools print it: the Java class, and the node's message or else that of the code.
pub fn exception_text(code: ErrorCode, message: Option<&str>) -> String {
    format!("{}: {}", java_class(code), message.unwrap_or_else(|| code.message()))
}

/// The Java class that Apache's tools print for a code: `UNKNOWN_TOPIC_OR_PARTITION` is an `UnknownTopicOrPartitionException`.
pub fn java_class(code: ErrorCode) -> String {
    let words = code.name().split('_').filter(|word| !matches!(*word, "ERROR" | "EXCEPTION"));
    let words = words.map(|word| word[..1].to_owned() + &word[1..].to_lowercase());
    format!("org.apache.kafka.common.errors.{}Exception", words.collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_have_javas_names() {
        let names = [ErrorCode::KAFKA_STORAGE_ERROR, ErrorCode::PREFERRED_LEADER_NOT_AVAILABLE].map(java_class);
        let names = names.each_ref().map(|name| name.trim_start_matches("org.apache.kafka.common.errors."));
        assert_eq!(names, ["KafkaStorageException", "PreferredLeaderNotAvailableException"]);
        assert!(java_class(ErrorCode::INVALID_TOPIC_EXCEPTION).ends_with(".InvalidTopicException"));
    }
}
