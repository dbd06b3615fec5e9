//! What every command needs: its error type, its properties files, and a connector with their security settings.

use std::path::Path;

use kedge_config::Properties;
use kedge_net::connector::{self, SharedConnector};
use kedge_security::ListenerKeys;

use crate::{Error, peer::PeerError};

/// Why a tool ends with exit code 1: a text for standard error.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ToolError(pub String);

impl ToolError {
    /// An error that says this.
    pub fn new(text: impl std::fmt::Display) -> ToolError {
        ToolError(text.to_string())
    }
}

impl From<std::io::Error> for ToolError {
    fn from(error: std::io::Error) -> ToolError {
        ToolError::new(error)
    }
}

impl From<Error> for ToolError {
    fn from(error: Error) -> ToolError {
        ToolError::new(error)
    }
}

impl From<PeerError> for ToolError {
    fn from(error: PeerError) -> ToolError {
        ToolError::new(error)
    }
}

/// An error that a node answered with, in its own words or in those of the code.
pub fn refusal(error_code: i16, message: Option<String>) -> ToolError {
    Error::refused(error_code, message).into()
}

/// Puts the name of a file before what is wrong with it.
pub fn in_file<E: std::fmt::Display>(file: &Path) -> impl Fn(E) -> ToolError {
    move |problem| ToolError(format!("{}: {problem}", file.display()))
}

/// Reads a properties file as Java does; the error names it.
pub fn read_properties(file: &Path) -> Result<Properties, ToolError> {
    Properties::from_bytes(&std::fs::read(file).map_err(in_file(file))?).map_err(in_file(file))
}

/// Connects to nodes with the security settings of a client's properties file, or in plaintext without a file.
pub fn connector_by(file: Option<&Path>) -> Result<SharedConnector, ToolError> {
    connector_with(&read_client_keys(file)?, file)
}

/// The properties of a client's file, with the references to config providers resolved.
pub fn read_client_keys(file: Option<&Path>) -> Result<ListenerKeys, ToolError> {
    let Some(file) = file else { return Ok(ListenerKeys::default()) };
    kedge_config::client_keys(read_properties(file)?.iter()).map_err(in_file(file))
}

/// [`connector_by`] for a file that was read already.
pub fn connector_with(keys: &ListenerKeys, file: Option<&Path>) -> Result<SharedConnector, ToolError> {
    connector::of_client(keys, &jvm_options()).map_err(ToolError::new).map_err(in_optional_file(file))
}

/// The value of `KAFKA_OPTS`, which may name a JAAS file.
pub fn jvm_options() -> String {
    std::env::var("KAFKA_OPTS").unwrap_or_default()
}

/// As [`in_file`], if there is a file.
pub fn in_optional_file(file: Option<&Path>) -> impl Fn(ToolError) -> ToolError {
    move |error| match file {
        Some(file) => in_file(file)(error),
        None => error,
    }
}

/// Runs a tool's requests on this thread.
pub fn block_on<T>(work: impl Future<Output = Result<T, ToolError>>) -> Result<T, ToolError> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work)
}
