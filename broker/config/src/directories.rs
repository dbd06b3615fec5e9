//! Directories whose names are not ASCII. Java reads a file as ISO 8859-1, so Apache Kafka, where its locale is UTF-8, keeps
//! `/data/données` of a UTF-8 file in `/data/donnÃ©es`; Kedge has also made the former. What is on the disk decides.

use super::{ConfigError, Entry, Properties, properties::trim};

/// Keys that hold names of directories.
pub(super) const KEYS: [&str; 3] = ["log.dirs", "log.dir", "metadata.log.dir"];

/// What is found under a directory's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DirectoryState {
    /// Nothing.
    Nothing,
    /// A directory that no node has used.
    Unused,
    /// A directory with a `meta.properties`.
    OfNode,
}

impl DirectoryState {
    /// Looks on the disk.
    pub fn under(name: &str) -> DirectoryState {
        let directory = std::path::Path::new(name);
        match (directory.join("meta.properties").exists(), directory.exists()) {
            (true, _) => DirectoryState::OfNode,
            (false, true) => DirectoryState::Unused,
            (false, false) => DirectoryState::Nothing,
        }
    }
}

impl Properties {
    /// Settles what the names of log directories mean.
    ///
    /// # Errors
    /// Both readings of a name are directories of a node.
    pub fn settle_directories(&mut self, found: impl Fn(&str) -> DirectoryState) -> Result<(), ConfigError> {
        self.replace(|entry| {
            let Entry { key, value, utf8: Some(utf8), .. } = entry else { return Ok(None) };
            if !KEYS.contains(&key.as_str()) {
                return Ok(None);
            }
            let names = value.split(',').zip(utf8.split(',')).map(|(java, utf8)| {
                let (java, utf8) = (trim(java), utf8.trim());
                match (found(java), found(utf8)) {
                    (DirectoryState::OfNode, DirectoryState::OfNode) if java != utf8 => Err(ConfigError::new(
                        key,
                        format!(
                            "{utf8} is not ASCII, and a log directory exists under both readings of the name. Write \
                             {} for {java}, which Apache Kafka uses, or {} for {utf8}",
                            escaped(java),
                            escaped(utf8)
                        ),
                    )),
                    (as_java, as_utf8) if as_utf8 > as_java || as_utf8 == as_java && utf8.is_ascii() => Ok(utf8),
                    _ => Ok(java),
                }
            });
            Ok(Some(names.collect::<Result<Vec<&str>, _>>()?.join(",")))
        })
    }
}

/// A text as a properties file can hold it so that everybody reads the same.
pub(super) fn escaped(text: &str) -> String {
    let unit = |unit: u16| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    text.encode_utf16().map(unit).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settled(file: &[u8], there: &[(&str, DirectoryState)]) -> Result<String, ConfigError> {
        let mut properties = Properties::from_bytes(file).unwrap();
        let found =
            |name: &str| there.iter().find(|(it, _)| *it == name).map_or(DirectoryState::Nothing, |(_, found)| *found);
        properties.settle_directories(found)?;
        Ok(properties.get("log.dirs").unwrap().to_owned())
    }

    #[test]
    fn the_disk_says_what_a_name_means() {
        let file = "log.dirs=/a, /é".as_bytes();
        let (apaches, kedges) = ("/Ã©", "/é");
        for (there, expected) in [
            (&[][..], "/a,/Ã©"),
            (&[(apaches, DirectoryState::OfNode)], "/a,/Ã©"),
            (&[(kedges, DirectoryState::OfNode)], "/a,/é"),
            (&[(kedges, DirectoryState::Unused)], "/a,/é"),
            (&[(apaches, DirectoryState::OfNode), (kedges, DirectoryState::Unused)], "/a,/Ã©"),
            (&[(apaches, DirectoryState::Unused), (kedges, DirectoryState::OfNode)], "/a,/é"),
        ] {
            assert_eq!(settled(file, there).as_deref(), Ok(expected), "{there:?}");
        }
        let error = settled(file, &[(apaches, DirectoryState::OfNode), (kedges, DirectoryState::OfNode)])
            .unwrap_err()
            .to_string();
        assert!(error.contains("/\\u00e9 for /é") && error.contains("/\\u00c3\\u00a9 for /Ã©"), "{error}");
    }

    #[test]
    fn a_no_break_space_is_a_blank_unless_apache_made_the_directory() {
        let file = "\u{a0}log.dirs=/a\u{a0}".as_bytes();
        assert_eq!(settled(file, &[]).as_deref(), Ok("/a"));
        assert_eq!(settled(file, &[("/aÂ\u{a0}", DirectoryState::OfNode)]).as_deref(), Ok("/aÂ\u{a0}"));
    }

    #[test]
    fn a_file_in_iso_8859_1_means_what_it_says() {
        assert_eq!(settled(b"log.dirs=/\xe9", &[]).as_deref(), Ok("/é"));
        assert_eq!(settled(b"log.dirs=/\xe9", &[("/\u{fffd}", DirectoryState::OfNode)]).as_deref(), Ok("/\u{fffd}"));
        assert_eq!(settled(b"log.dirs=/\\u00e9", &[("/Ã©", DirectoryState::OfNode)]).as_deref(), Ok("/é"));
    }
}
