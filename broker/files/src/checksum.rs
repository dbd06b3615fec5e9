//! The checksum of a private text file: the CRC32C of its content. The crate's first page says why it has three possible places.

/// Where a file has its checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checksum {
    /// After the content, on a line of its own: a tab, and then the 32 bits from the highest, with a tab for 1 and a space for 0.
    ///
    /// Earlier releases wrote these files without a checksum, and never with a tab. So a file without any tab is accepted as it is,
    /// and any other must end with the right line. Damage to that line therefore does not turn the check off.
    BlankLine,
    /// Before the content, as a line of 8 hexadecimal digits. A line feed follows the content.
    FirstLine,
    /// After the content and a space, as 8 hexadecimal digits and a line feed.
    LastWord,
}

/// A file is not what was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChecksumError {
    /// No private text file is ever written empty.
    #[error("the file is empty")]
    Empty,
    /// It is not UTF-8.
    #[error("the file is not text")]
    NotText,
    /// The checksum is wrong, or is not in its place.
    #[error("the file's CRC does not match its content")]
    Mismatch,
}

const BLANK_LINE_START: &str = "\n\t";

impl Checksum {
    /// The text of a file with this content.
    pub fn add_to(self, content: &str) -> String {
        let crc = crc32c::crc32c(content.as_bytes());
        match self {
            Checksum::BlankLine => {
                let bits = format!("{crc:032b}").replace('0', " ").replace('1', "\t");
                format!("{content}{BLANK_LINE_START}{bits}\n")
            }
            Checksum::FirstLine => format!("{crc:08x}\n{content}\n"),
            Checksum::LastWord => format!("{content} {crc:08x}\n"),
        }
    }

    /// The content of a file, if its checksum is right.
    pub fn verify(self, file: &[u8]) -> Result<&str, ChecksumError> {
        let text = str::from_utf8(file).map_err(|_| ChecksumError::NotText)?;
        let content = match self {
            _ if text.is_empty() => return Err(ChecksumError::Empty),
            Checksum::BlankLine if !text.contains('\t') => return Ok(text),
            Checksum::BlankLine => text.rsplit_once(BLANK_LINE_START).map(|(content, _)| content),
            Checksum::FirstLine => text.split_once('\n').map(|(_, content)| content.trim_end_matches('\n')),
            Checksum::LastWord => text.rsplit_once(' ').map(|(content, _)| content),
        };
        let is_right = |content: &&str| self.add_to(content).trim_end_matches('\n') == text.trim_end_matches('\n');
        content.filter(is_right).ok_or(ChecksumError::Mismatch)
    }
}

#[cfg(test)]
mod tests {
    use super::{Checksum::*, *};

    const CONTENTS: [&str; 3] = ["2.4", "[72057833147465728,72057835103322113]", "{\n  \"follows_log\": true\n}"];

    /// The CRC32C of these nine digits is the algorithm's check value, 0xe3069283.
    #[test]
    fn the_stored_formats_do_not_change() {
        assert_eq!(FirstLine.add_to("123456789"), "e3069283\n123456789\n");
        assert_eq!(LastWord.add_to("123456789"), "123456789 e3069283\n");
        let shown = BlankLine.add_to("123456789").replace('\t', ">").replace(' ', ".");
        assert_eq!(shown, "123456789\n>>>>...>>.....>>.>..>..>.>.....>>\n");
    }

    #[test]
    fn any_changed_byte_is_noticed() {
        for (checksum, content) in [BlankLine, FirstLine, LastWord].iter().flat_map(|it| CONTENTS.map(|c| (it, c))) {
            let file = checksum.add_to(content).into_bytes();
            assert_eq!(checksum.verify(&file), Ok(content));
            for position in 0..file.len() {
                for byte in (0..=u8::MAX).filter(|byte| *byte != file[position]) {
                    let mut damaged = file.clone();
                    damaged[position] = byte;
                    assert!(checksum.verify(&damaged).is_err(), "{checksum:?}: {damaged:?}");
                }
            }
        }
    }

    #[test]
    fn only_a_blank_line_may_be_missing() {
        for content in CONTENTS {
            assert_eq!(BlankLine.verify(content.as_bytes()), Ok(content));
            assert_eq!(FirstLine.verify(content.as_bytes()), Err(ChecksumError::Mismatch));
            assert_eq!(LastWord.verify(content.as_bytes()), Err(ChecksumError::Mismatch));
            let file = BlankLine.add_to(content);
            assert_eq!(BlankLine.verify(&file.as_bytes()[..file.len() - 9]), Err(ChecksumError::Mismatch));
        }
        assert_eq!(BlankLine.verify(b""), Err(ChecksumError::Empty));
    }
}
