//! `key=value` pairs, as flags and properties files have them. Pure.

use std::{collections::BTreeMap, time::Duration};

use super::ToolError;

/// Keys and values; the last word on a key wins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KeyValues(BTreeMap<String, String>);

impl KeyValues {
    /// The pairs, in the order of their keys.
    pub(super) fn into_pairs(self) -> Vec<(String, String)> {
        self.0.into_iter().collect()
    }

    /// The same, borrowed.
    pub(super) fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(key, value)| (key.as_str(), value.as_str()))
    }

    /// The value of a key.
    pub(super) fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str)
    }

    /// Whether a key says `true`, in any case; another word is no.
    pub(super) fn flag(&self, key: &str) -> Option<bool> {
        self.get(key).map(|value| value.trim().eq_ignore_ascii_case("true"))
    }

    /// A number.
    pub(super) fn number<N: std::str::FromStr>(&self, key: &str) -> Result<Option<N>, ToolError> {
        let parse = |value: &str| value.trim().parse().map_err(|_| invalid_value(key, value, "not a number"));
        self.get(key).map(parse).transpose()
    }

    /// A number of milliseconds.
    pub(super) fn millis(&self, key: &str, default_ms: u64) -> Result<Duration, ToolError> {
        Ok(Duration::from_millis(self.number(key)?.unwrap_or(default_ms)))
    }
}

/// The error for a value that a property cannot have, in the words of Kafka's clients.
pub(super) fn invalid_value(key: &str, value: &str, reason: &str) -> ToolError {
    ToolError(format!("Invalid value {value} for configuration {key}: {reason}"))
}

impl<'a> Extend<(&'a str, &'a str)> for KeyValues {
    fn extend<I: IntoIterator<Item = (&'a str, &'a str)>>(&mut self, pairs: I) {
        self.0.extend(pairs.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())));
    }
}

impl<'a> FromIterator<(&'a str, &'a str)> for KeyValues {
    fn from_iter<I: IntoIterator<Item = (&'a str, &'a str)>>(pairs: I) -> KeyValues {
        let mut values = KeyValues::default();
        values.extend(pairs);
        values
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_go_over_the_file_and_a_value_may_hold_equals_signs() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("client.properties");
        // As an editor on Windows saves it.
        std::fs::write(&file, "\u{feff}acks=all\r\nlinger.ms = 5\r\n").unwrap();
        let flags = ["acks=1", "key.separator==", "null.literal"].map(str::to_owned);
        let values = KeyValues::of(Some(&file), &flags).unwrap();
        let seen = ["acks", "linger.ms", "key.separator", "null.literal", "x"].map(|key| values.get(key));
        assert_eq!(seen, [Some("1"), Some("5"), Some("="), Some(""), None]);
        assert_eq!(values.number::<u32>("linger.ms").unwrap(), Some(5));
        assert!(values.number::<u32>("key.separator").is_err());
    }

    #[test]
    fn what_secures_a_client_is_refused_by_name() {
        for (flags, problem) in [
            (&["security.protocol=TLS"][..], "security.protocol: \"TLS\" is not one of PLAINTEXT"),
            (&["security.protocol=SSL", "ssl.truststore.location=/none"], "ssl.truststore.location: /none: "),
        ] {
            let flags: Vec<String> = flags.iter().map(ToString::to_string).collect();
            let told = KeyValues::of(None, &flags).unwrap().connector().unwrap_err().to_string();
            assert!(told.starts_with(problem), "{told}");
        }
    }
}
