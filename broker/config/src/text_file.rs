//! Reads text files as editors save them: plain, with a byte order mark, or in UTF-16. Writes the files that contain secrets.

use std::{
    fs::File,
    io::{self, Read, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

/// More than anybody writes: a plan that moves all of 200,000 partitions has 30 MB.
const MAX_BYTES: u64 = 256 << 20;

/// The text of a file.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum FileText<'a> {
    /// A byte for an ASCII character. What the other bytes mean depends on who reads them.
    Plain {
        /// The text, without a byte order mark.
        bytes: &'a [u8],
        /// There was one.
        has_mark: bool,
    },
    /// UTF-16, read.
    Utf16(String),
}

pub(super) fn decode(bytes: &[u8]) -> FileText<'_> {
    match bytes {
        [0xef, 0xbb, 0xbf, bytes @ ..] => FileText::Plain { bytes, has_mark: true },
        [0xff, 0xfe, units @ ..] => utf16(units, u16::from_le_bytes),
        [0xfe, 0xff, units @ ..] => utf16(units, u16::from_be_bytes),
        // Without a mark: text begins with an ASCII character, half of which is zero.
        [1..=255, 0, ..] => utf16(bytes, u16::from_le_bytes),
        [0, 1..=255, ..] => utf16(bytes, u16::from_be_bytes),
        _ => FileText::Plain { bytes, has_mark: false },
    }
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> FileText<'static> {
    let units: Vec<u16> = bytes.chunks_exact(2).map(|pair| unit([pair[0], pair[1]])).collect();
    FileText::Utf16(String::from_utf16_lossy(&units))
}

/// The text of a file that is UTF-8 for Kafka's tools. Properties files are not: [`super::Properties::from_bytes`] reads them.
///
/// # Errors
/// The file cannot be read, or does not end.
pub fn read_text(file: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    let read = File::open(file)?.take(MAX_BYTES).read_to_end(&mut bytes)?;
    if read as u64 == MAX_BYTES {
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, "the file is too large; the limit is 256 MiB"));
    }
    Ok(match decode(&bytes) {
        FileText::Plain { bytes, .. } => String::from_utf8_lossy(bytes).into_owned(),
        FileText::Utf16(text) => text,
    })
}

/// Creates a file that only its owner can read, and syncs its content.
///
/// # Errors
/// The file exists, or cannot be written.
pub fn create_private_file(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    // The disk may be full, and a part of the file must not pass for the whole. The first error is the one to report.
    file.write_all(content).and_then(|()| file.sync_all()).inspect_err(|_| drop(std::fs::remove_file(path)))
}
