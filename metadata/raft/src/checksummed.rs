//! Small JSON files with a checksum: the CRC32C in hexadecimal on line 1, and the document on line 2.
//!
//! These files hold log IDs, offsets and the generation. A changed digit would still be valid JSON, and the voter would cut its log at the
//! wrong offset or join the wrong voters. The checksum turns that into an error, and each caller decides what a damaged file means. A torn
//! file cannot occur, because they are all written with [`crate::files::replace`].

use kedge_files::Checksum;
use serde::{Serialize, de::DeserializeOwned};

use crate::codec::CodecError;

/// The file's bytes.
pub(crate) fn encode<T: Serialize>(document: &T) -> Vec<u8> {
    let json = serde_json::to_string(document).expect("our own plain structures serialise");
    Checksum::FirstLine.add_to(&json).into_bytes()
}

/// Verifies and reads a file. `what` names it in errors.
pub(crate) fn decode<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, CodecError> {
    let json = Checksum::FirstLine.verify(bytes).map_err(|error| CodecError::new(what, error))?;
    serde_json::from_str(json).map_err(|error| CodecError::new(what, error))
}
