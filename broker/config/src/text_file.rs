//! Reads text files as editors save them: in UTF-8, or in the encoding that a byte order mark names.

use std::{
    borrow::Cow,
    fs::File,
    io::{self, Read},
    path::Path,
};

/// More than anybody writes: a plan that moves all of 200,000 partitions has 30 MB.
const MAX_BYTES: u64 = 256 << 20;

/// A file that begins with a NUL character, or has one in second place.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the file is binary, or UTF-16 without a byte order mark; save it as UTF-8")]
pub struct NotText;

/// Decodes UTF-8, or what the byte order mark names. Malformed bytes become U+FFFD.
pub(super) fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    let (text, _, _) = encoding_rs::UTF_8.decode(bytes);
    // Such a file would otherwise yield unknown keys or a wrong password, and no message would say why.
    if text.chars().take(2).any(|c| c == '\0') { Err(NotText) } else { Ok(text) }
}

/// The text of a file that is UTF-8 for Kafka's tools. Properties files are not: [`super::Properties::from_bytes`] reads them.
///
/// # Errors
/// The file cannot be read, does not end, or is not text.
pub fn read_text(file: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    let read = File::open(file)?.take(MAX_BYTES).read_to_end(&mut bytes)?;
    if read as u64 == MAX_BYTES {
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, "the file is too large; the limit is 256 MiB"));
    }
    decode(&bytes).map(Cow::into_owned).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}
