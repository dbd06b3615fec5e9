//! The error type of the SASL code.

/// Why SASL cannot be set up, or why an authentication did not succeed.
///
/// The message is for the operator. It contains no secret, but it may say whether a user exists, so it is never sent to a client:
/// see [`Denied`](super::Denied).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SaslError {
    /// One side did not prove its identity, or did not follow the mechanism. The same credentials would fail again.
    #[error("{0}")]
    Authentication(String),
    /// A key, the JAAS configuration, a keytab or a ticket cache is missing or invalid. An operator must correct it.
    #[error("{0}")]
    Config(String),
    /// A service that the mechanism depends on, such as the KDC, gave no usable answer. A retry may succeed.
    #[error("{0}")]
    Unavailable(String),
}

impl SaslError {
    /// Whether the same operation may succeed later, with the same configuration.
    pub fn is_retriable(&self) -> bool {
        matches!(self, SaslError::Unavailable(_))
    }

    /// The same kind of error, with `context` before its message.
    #[must_use]
    pub fn context(mut self, context: &str) -> SaslError {
        let (SaslError::Authentication(message) | SaslError::Config(message) | SaslError::Unavailable(message)) =
            &mut self;
        *message = format!("{context}: {message}");
        self
    }

    pub(super) fn authentication(message: impl Into<String>) -> SaslError {
        SaslError::Authentication(message.into())
    }

    pub(super) fn config(message: impl Into<String>) -> SaslError {
        SaslError::Config(message.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn context_keeps_the_kind() {
        let error = SaslError::Unavailable("no KDC".to_owned()).context("no ticket");
        assert_eq!(error, SaslError::Unavailable("no ticket: no KDC".to_owned()));
        assert!(error.is_retriable());
        assert!(!SaslError::config("no keytab").context("no ticket").is_retriable());
    }
}
