//! Client properties: `key=value` pairs from command-line options and properties files. Pure.

use std::{collections::BTreeMap, time::Duration};

use crate::Error;

/// Keys and values. If a key is given more than once, the last value wins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyValues(BTreeMap<String, String>);

impl KeyValues {
    /// The pairs, in the order of their keys.
    pub fn into_pairs(self) -> Vec<(String, String)> {
        self.0.into_iter().collect()
    }

    /// The pairs, borrowed, in the order of their keys.
    pub fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(key, value)| (key.as_str(), value.as_str()))
    }

    /// The value of a key.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str)
    }

    /// The value of a key as a boolean. `true` in any letter case is true, and every other value is false.
    pub fn flag(&self, key: &str) -> Option<bool> {
        self.get(key).map(|value| value.trim().eq_ignore_ascii_case("true"))
    }

    /// The value of a key as a number.
    pub fn number<N: std::str::FromStr>(&self, key: &str) -> Result<Option<N>, Error> {
        let parse = |value: &str| value.trim().parse().map_err(|_| Error::invalid_value(key, value, "not a number"));
        self.get(key).map(parse).transpose()
    }

    /// The value of a key as a duration in milliseconds, or `default_ms` if it is not set.
    pub fn millis(&self, key: &str, default_ms: u64) -> Result<Duration, Error> {
        Ok(Duration::from_millis(self.number(key)?.unwrap_or(default_ms)))
    }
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
