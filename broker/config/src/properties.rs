//! Java's `.properties` files: ISO 8859-1, comments, continued lines, the separators `=`, `:` and blank, escapes, repeated keys.

use std::collections::BTreeMap;

use encoding_rs::{Encoding, UTF_8, mem::decode_latin1};

use super::{
    directories,
    text_file::{NotText, decode},
};

/// The keys of a properties file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Properties {
    values: BTreeMap<String, String>,
    entries: Vec<Entry>,
    duplicates: Vec<String>,
    apaches_trouble: Option<&'static str>,
}

/// One entry of a file, as it stands there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Line of the file on which it begins, from 1.
    pub line: usize,
    /// Its key, untrimmed.
    pub key: String,
    /// Its value, untrimmed.
    pub value: String,
    /// What the value would be if the file were UTF-8, where that is something else.
    pub utf8: Option<String>,
    /// A no-break space stands at an end of key or value, which only Apache Kafka tells from a blank.
    pub has_no_break_space: bool,
    /// What further lines, joined to this one by a backslash, begin with.
    pub joined: Vec<String>,
}

/// Why a properties file cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PropertiesError {
    /// An escape that Java refuses too.
    #[error("line {line}: malformed \\uXXXX escape")]
    Escape {
        /// Line of the file, from 1.
        line: usize,
    },
    /// The file is not text.
    #[error(transparent)]
    NotText(#[from] NotText),
}

impl Properties {
    /// Reads a properties file as Java does, and those that Java cannot read but editors write.
    ///
    /// # Errors
    /// The file is not text, or an escape is malformed.
    pub fn from_bytes(bytes: &[u8]) -> Result<Properties, PropertiesError> {
        let unicode = decode(bytes)?;
        let (encoding, mark_length) = Encoding::for_bom(bytes).unwrap_or((UTF_8, 0));
        if encoding != UTF_8 {
            let trouble = "the file is UTF-16, which Apache Kafka cannot read; save it as plain text (UTF-8)";
            return Ok(Properties { apaches_trouble: Some(trouble), ..Properties::parse(&unicode)? });
        }
        let bytes = &bytes[mark_length..];
        // The `Encoding` with the label ISO-8859-1 is windows-1252, and would give a log directory another name than Java does.
        let mut entries = read(&decode_latin1(bytes))?;
        if !bytes.is_ascii() {
            let as_utf8 = Properties::parse(&unicode)?.entries;
            for (entry, other) in entries.iter_mut().zip(as_utf8) {
                entry.has_no_break_space = other.has_no_break_space;
                if other.key.is_ascii() {
                    entry.key = other.key;
                }
                if other.value.is_ascii() && !directories::KEYS.contains(&entry.key.as_str()) {
                    entry.value = other.value;
                } else {
                    entry.utf8 = Some(other.value).filter(|value| *value != entry.value);
                }
            }
        }
        let trouble = "the file begins with a byte order mark, which Apache Kafka reads as part of the first line; \
            save it without the mark";
        Ok(Properties { apaches_trouble: (mark_length > 0).then_some(trouble), ..Properties::of(entries) })
    }

    /// Reads the text of a properties file. No-break spaces at the ends of keys and values, as they are copied from web pages, are
    /// blanks like any other.
    ///
    /// # Errors
    /// An escape is malformed.
    pub fn parse(text: &str) -> Result<Properties, PropertiesError> {
        let mut entries = read(text)?;
        for entry in entries.iter_mut().filter(|entry| entry.has_no_break_space) {
            entry.key = entry.key.trim().to_owned();
            entry.value = entry.value.trim().to_owned();
        }
        Ok(Properties::of(entries))
    }

    fn of(entries: Vec<Entry>) -> Properties {
        let mut properties = Properties::default();
        for Entry { key, value, .. } in &entries {
            let is_repeated = properties.values.insert(key.clone(), value.clone()).is_some();
            if is_repeated && !properties.duplicates.contains(key) {
                properties.duplicates.push(key.clone());
            }
        }
        Properties { entries, ..properties }
    }

    /// The value of a key, untrimmed.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(String::as_str)
    }

    /// Every key and its last value, sorted by key.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values.iter().map(|(key, value)| (key.as_str(), value.as_str()))
    }

    /// Every entry in the order of the file, repeated keys included.
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Keys that the file holds more than once; the last value counts.
    pub fn duplicates(&self) -> &[String] {
        &self.duplicates
    }

    /// Why Apache Kafka would read something else in the file, whatever its keys.
    pub fn apaches_trouble(&self) -> Option<&'static str> {
        self.apaches_trouble
    }

    /// Gives entries another value: what `choose` returns for them.
    ///
    /// # Errors
    /// That of `choose`.
    pub(super) fn replace<E>(&mut self, choose: impl Fn(&Entry) -> Result<Option<String>, E>) -> Result<(), E> {
        for entry in &mut self.entries {
            if let Some(value) = choose(entry)? {
                entry.value = value;
            }
            self.values.insert(entry.key.clone(), entry.value.clone());
        }
        Ok(())
    }
}

/// The entries of a text, as Java's `Properties.load` finds them.
fn read(text: &str) -> Result<Vec<Entry>, PropertiesError> {
    let mut entries = Vec::new();
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut lines = text.lines().enumerate();
    while let Some((index, line)) = lines.next() {
        let mut logical = trim_start(line).to_owned();
        if logical.is_empty() || logical.starts_with(['#', '!']) {
            continue;
        }
        let mut joined = Vec::new();
        while is_continued(&logical) {
            logical.pop();
            let Some((_, next)) = lines.next() else { break };
            let next = trim_start(next);
            joined.push(split(next).0.to_owned());
            logical.push_str(next);
        }
        if logical.is_empty() {
            continue;
        }
        let (key, value) = split(&logical);
        let malformed = || PropertiesError::Escape { line: index + 1 };
        let key = unescape(key).ok_or_else(malformed)?;
        let value = unescape(value).ok_or_else(malformed)?;
        let has_no_break_space = [&key, &value].iter().any(|text| text.trim().len() < trim(text).len());
        entries.push(Entry { line: index + 1, key, value, utf8: None, has_no_break_space, joined });
    }
    Ok(entries)
}

/// What a value means once it is written into a properties file: continued lines are joined and escapes are resolved. Other line breaks
/// are kept, where Java would drop the rest of the value. None if a `\u` escape is malformed.
pub fn unescape_value(text: &str) -> Option<String> {
    let mut joined = String::new();
    let mut continues = false;
    for line in text.split_inclusive('\n') {
        let line = if continues { trim_start(line) } else { line };
        let content = line.trim_end_matches(['\r', '\n']);
        continues = is_continued(content);
        joined.push_str(if continues { &content[..content.len() - 1] } else { line });
    }
    unescape(&joined)
}

/// Java's `String.trim`: cuts blanks and control characters, and keeps a no-break space.
pub(super) fn trim(text: &str) -> &str {
    text.trim_matches(|c| c <= ' ')
}

/// Java's white space in a properties file: blank, tab, form feed.
fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\u{c}')
}

fn trim_start(text: &str) -> &str {
    text.trim_start_matches(is_blank)
}

fn is_continued(line: &str) -> bool {
    line.chars().rev().take_while(|c| *c == '\\').count() % 2 == 1
}

/// Cuts at the first unescaped separator: blanks, then at most one `=` or `:`, then blanks.
fn split(line: &str) -> (&str, &str) {
    let mut escaped = false;
    let end = line.find(|c: char| {
        let separates = !escaped && (is_blank(c) || c == '=' || c == ':');
        escaped = !escaped && c == '\\';
        separates
    });
    let (key, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = trim_start(rest);
    (key, trim_start(rest.strip_prefix(['=', ':']).unwrap_or(rest)))
}

/// None for a `\u` without four hex digits. Escaped UTF-16 surrogate pairs become one character, a lone half U+FFFD.
fn unescape(text: &str) -> Option<String> {
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut chars = text.chars();
    let push = |units: &mut Vec<u16>, c: char| units.extend_from_slice(c.encode_utf16(&mut [0; 2]));
    while let Some(c) = chars.next() {
        if c != '\\' {
            push(&mut units, c);
            continue;
        }
        match chars.next() {
            None => break,
            Some('u') => {
                let digits = chars.as_str().get(..4)?;
                if !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
                    return None;
                }
                units.push(u16::from_str_radix(digits, 16).ok()?);
                chars = chars.as_str()[4..].chars();
            }
            Some('t') => units.push(u16::from(b'\t')),
            Some('n') => units.push(u16::from(b'\n')),
            Some('r') => units.push(u16::from(b'\r')),
            Some('f') => units.push(0x0c),
            Some(other) => push(&mut units, other),
        }
    }
    Some(String::from_utf16_lossy(&units))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(text: &str, key: &str) -> Option<String> {
        Properties::parse(text).unwrap().get(key).map(str::to_owned)
    }

    #[test]
    fn reads_what_java_reads() {
        let cases = [
            ("a=1", "a", "1"),
            ("  a  =  1 ", "a", "1 "),
            ("a:1", "a", "1"),
            ("a 1", "a", "1"),
            ("a = = 1", "a", "= 1"),
            ("a", "a", ""),
            ("a=1,\\\n    2", "a", "1,2"),
            ("a=1\\\\\nb=2", "a", "1\\"),
            ("a\\=b=c", "a=b", "c"),
            ("a\\ b c", "a b", "c"),
            ("a=\\u00e9\\t\\q", "a", "é\tq"),
            ("a=\\ud83d\\ude00", "a", "😀"),
            ("#a=0\n!a=0\n\n a=1", "a", "1"),
            ("a=1 # no comment", "a", "1 # no comment"),
            ("a=1\\", "a", "1"),
            ("a=1\r\nb=2\r\n", "a", "1"),
        ];
        for (text, key, expected) in cases {
            assert_eq!(value(text, key).as_deref(), Some(expected), "{text:?}");
        }
        assert_eq!(value("# a=1 \\\nb=2", "b").as_deref(), Some("2"), "a comment is not continued");
    }

    #[test]
    fn files_as_editors_save_them() {
        let text = "broker.id=7\nlog.dirs=/données\n";
        let utf16 = |mark: &[u8], bytes: fn(u16) -> [u8; 2], text: &str| {
            mark.iter().copied().chain(text.encode_utf16().flat_map(bytes)).collect::<Vec<u8>>()
        };
        for (bytes, directory, is_trouble) in [
            (text.as_bytes().to_vec(), "/donnÃ©es", false),
            (text.replace('\n', "\r\n").into_bytes(), "/donnÃ©es", false),
            (text.replace('\n', "\r").into_bytes(), "/donnÃ©es", false),
            (text.chars().map(|c| c as u8).collect(), "/données", false),
            (format!("\u{feff}{text}").into_bytes(), "/donnÃ©es", true),
            (utf16(&[0xff, 0xfe], u16::to_le_bytes, text), "/données", true),
            (utf16(&[0xfe, 0xff], u16::to_be_bytes, text), "/données", true),
        ] {
            let properties = Properties::from_bytes(&bytes).unwrap();
            assert_eq!(
                (properties.get("broker.id"), properties.get("log.dirs")),
                (Some("7"), Some(directory)),
                "{bytes:?}"
            );
            assert_eq!(
                (properties.entries()[1].line, properties.apaches_trouble().is_some()),
                (2, is_trouble),
                "{bytes:?}"
            );
        }
    }

    #[test]
    fn every_byte_is_the_character_that_java_reads() {
        // Windows-1252 differs from ISO 8859-1 in the bytes 0x80 to 0x9f, which are common in UTF-8.
        let properties = Properties::from_bytes("log.dirs=/€/Ü".as_bytes()).unwrap();
        assert_eq!(properties.get("log.dirs"), Some("/\u{e2}\u{82}\u{ac}/\u{c3}\u{9c}"));
        assert_eq!(properties.entries()[0].utf8.as_deref(), Some("/€/Ü"));
    }

    #[test]
    fn utf_16_without_a_mark_and_utf_32_are_refused() {
        for bytes in [&b"a\0=\0"[..], b"\0a\0=", b"\xff\xfe\0\0a\0\0\0", b"\0\0\xfe\xff\0\0\0a"] {
            let error = Properties::from_bytes(bytes).unwrap_err().to_string();
            assert!(error.contains("save it as UTF-8"), "{bytes:?}: {error}");
        }
    }

    #[test]
    fn the_last_of_equal_keys_wins_and_is_named_once() {
        let properties = Properties::parse("a=1\nb=1\na=2\na=3").unwrap();
        assert_eq!(properties.get("a"), Some("3"));
        assert_eq!(properties.duplicates(), ["a"]);
    }

    #[test]
    fn a_bad_escape_names_its_line() {
        for text in ["a=1\nb=\\u12", "a=1\nb=\\u+123", "a=1\nb=\\u00éé"] {
            assert_eq!(Properties::parse(text), Err(PropertiesError::Escape { line: 2 }), "{text:?}");
        }
    }
}
