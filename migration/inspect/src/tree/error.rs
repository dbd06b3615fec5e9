//! Why the metadata in ZooKeeper could not be read.

use kedge_config::ConfigError;
use kedge_tree_reader::ReadError;
use kedge_zookeeper::{AccessError, separate_acls::NO_ACLS_THERE, zk::ZkError};

const CREDENTIALS_HINT: &str = "If the znodes have ACLs, name a JAAS file with the brokers' Client section in KAFKA_OPTS \
    (-Djava.security.auth.login.config=FILE), or use their zookeeper.ssl.* settings.";

/// Why ZooKeeper could not be inspected. A znode with invalid data is not an error: the summary lists it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InspectError {
    /// A connection setting is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The TLS or SASL settings cannot be used.
    #[error(transparent)]
    Access(#[from] AccessError),
    /// The TLS or SASL settings for the separate ensemble that holds the ACLs cannot be used.
    #[error("authorizer.zookeeper.url: {0}")]
    AclAccess(AccessError),
    /// No server answered the probe. Holds one description for each server.
    #[error("ZooKeeper cannot be reached: {}", .0.join("; "))]
    Unreachable(Vec<String>),
    /// The connection was lost, a request timed out or the session expired.
    #[error("ZooKeeper at {connect}: {cause}")]
    Unavailable {
        /// The connection string.
        connect: String,
        /// The client's error.
        cause: String,
    },
    /// ZooKeeper refused a request, for example because authentication failed or an ACL denies it.
    #[error("ZooKeeper at {connect}: {cause}. {}", CREDENTIALS_HINT)]
    Refused {
        /// The connection string.
        connect: String,
        /// The client's error.
        cause: String,
    },
    /// There is no `/kafka-acl` at `authorizer.zookeeper.url`.
    #[error("authorizer.zookeeper.url {connect}: {}", NO_ACLS_THERE)]
    NoAcls {
        /// The connection string.
        connect: String,
    },
}

impl InspectError {
    /// Whether the same call can succeed later without a change of settings, credentials or data.
    pub fn is_retriable(&self) -> bool {
        match self {
            InspectError::Unreachable(_) | InspectError::Unavailable { .. } => true,
            InspectError::Access(error) | InspectError::AclAccess(error) => error.is_retriable(),
            InspectError::Config(_) | InspectError::Refused { .. } | InspectError::NoAcls { .. } => false,
        }
    }

    pub(super) fn from_reader(connect: &str, error: &ReadError) -> InspectError {
        let (connect, cause) = (connect.to_owned(), error.to_string());
        match error.is_retriable() {
            true => InspectError::Unavailable { connect, cause },
            false => InspectError::Refused { connect, cause },
        }
    }

    pub(super) fn from_store(connect: &str, error: &ZkError) -> InspectError {
        let (connect, cause) = (connect.to_owned(), error.to_string());
        match error {
            ZkError::Refused(_) => InspectError::Refused { connect, cause },
            _ => InspectError::Unavailable { connect, cause },
        }
    }
}
