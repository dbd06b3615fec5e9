//! The errors in an agent's settings. Pure.

use kedge_security::tls::TlsError;

/// Why an agent's settings cannot be applied. No message contains a password.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AgentError {
    #[error("its arguments must have the form {0}")]
    Arguments(&'static str),
    #[error("the host {0} cannot be resolved")]
    Host(String),
    #[error("{file} cannot be read: {problem}")]
    Unreadable { file: String, problem: String },
    #[error("{file}: {source}")]
    InFile { file: String, source: Box<AgentError> },
    #[error("{0}")]
    Syntax(String),
    #[error("{key}: {problem}")]
    Invalid { key: String, problem: String },
    #[error("{0} is not supported, and Kedge does not serve the port with less protection than is configured")]
    UnsupportedProtection(String),
    #[error("TLS cannot be set up: {}", .0.problem)]
    Tls(#[from] TlsError),
    #[error("another agent has the port {0}")]
    PortTaken(u16),
}

impl AgentError {
    pub(crate) fn invalid(key: impl Into<String>, problem: impl ToString) -> AgentError {
        AgentError::Invalid { key: key.into(), problem: problem.to_string() }
    }

    pub(crate) fn in_file(self, file: &str) -> AgentError {
        AgentError::InFile { file: file.to_owned(), source: Box::new(self) }
    }
}
