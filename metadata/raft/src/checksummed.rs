//! Small JSON files with a checksum: the CRC32C in hexadecimal on line 1, the document on line 2.

use kedge_files::Checksum;
use serde::{Serialize, de::DeserializeOwned};

use crate::codec::CodecError;

/// The file's bytes.
pub(crate) fn seal<T: Serialize>(document: &T) -> Vec<u8> {
    let json = serde_json::to_string(document).expect("our own plain structures serialise");
    Checksum::FirstLine.add_to(&json).into_bytes()
}

/// Reads a sealed file; `what` names it in errors.
pub(crate) fn open<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, CodecError> {
    let json = Checksum::FirstLine.verify(bytes).map_err(|error| CodecError::new(what, error))?;
    serde_json::from_str(json).map_err(|error| CodecError::new(what, error))
}
