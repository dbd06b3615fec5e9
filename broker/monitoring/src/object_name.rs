//! JMX object names and their patterns, as `javax.management.ObjectName` defines them. Pure.

use std::{borrow::Cow, fmt};

/// The longest pattern. Matching takes time in proportion to its length.
const PATTERN_BYTES_MAX: usize = 4096;

/// The name of an MBean. The order of its keys matters to jmx_exporter's rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ObjectName<'a> {
    pub(crate) domain: &'a str,
    /// The values are quoted where JMX requires it.
    pub(crate) keys: Vec<(&'a str, Cow<'a, str>)>,
}

impl ObjectName<'_> {
    fn get(&self, key: &str) -> Option<&str> {
        self.keys.iter().find(|(name, _)| *name == key).map(|(_, value)| &**value)
    }

    /// `key=value` for each key.
    pub(crate) fn key_list(&self, separator: &str) -> String {
        let mut text = String::new();
        for (key, value) in &self.keys {
            text.extend([if text.is_empty() { "" } else { separator }, key, "=", value]);
        }
        text
    }

    /// The same name with sorted keys.
    pub(crate) fn canonical(mut self) -> Self {
        self.keys.sort();
        self
    }
}

impl fmt::Display for ObjectName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.domain, self.key_list(","))
    }
}

/// A key's value, quoted if Kafka would quote it (`Sanitizer.jmxSanitize`).
pub(crate) fn quoted_if_needed(value: &str) -> Cow<'_, str> {
    if value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-%. \t".contains(&byte)) {
        return value.into();
    }
    let mut quoted = String::from('"');
    for c in value.chars() {
        match c {
            '\n' => quoted.push_str("\\n"),
            '\\' | '"' | '*' | '?' => quoted.extend(['\\', c]),
            c => quoted.push(c),
        }
    }
    quoted.push('"');
    quoted.into()
}

/// Why a text is no object name.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum MalformedName {
    #[error("{0:?} is not an object name of the form domain:key=value")]
    Syntax(String),
    #[error("an object name is longer than {PATTERN_BYTES_MAX} bytes")]
    TooLong,
}

/// An object name that may contain the wildcards `*` and `?`.
#[derive(Clone, Debug)]
pub(crate) struct Pattern {
    domain: String,
    keys: Vec<(String, String)>,
    allows_other_keys: bool,
}

impl Pattern {
    pub(crate) fn parse(text: &str) -> Result<Pattern, MalformedName> {
        if text.len() > PATTERN_BYTES_MAX {
            return Err(MalformedName::TooLong);
        }
        let malformed = || MalformedName::Syntax(text.to_owned());
        let (domain, list) = if text.is_empty() { ("*", "*") } else { text.split_once(':').ok_or_else(malformed)? };
        let mut pattern = Pattern { domain: domain.to_owned(), keys: Vec::new(), allows_other_keys: false };
        let mut is_quoted = false;
        let mut is_escaped = false;
        let ends_entry = |c: char| {
            is_quoted ^= c == '"' && !is_escaped;
            is_escaped = is_quoted && c == '\\' && !is_escaped;
            c == ',' && !is_quoted
        };
        for entry in list.split(ends_entry) {
            match entry.split_once('=') {
                None if entry == "*" => pattern.allows_other_keys = true,
                Some((key, value)) if !key.is_empty() && pattern.keys.iter().all(|(known, _)| known != key) => {
                    pattern.keys.push((key.to_owned(), value.to_owned()));
                }
                _ => return Err(malformed()),
            }
        }
        if is_quoted { Err(malformed()) } else { Ok(pattern) }
    }

    /// Whether it can match more than one name.
    pub(crate) fn has_wildcards(&self) -> bool {
        self.allows_other_keys || has_wildcards(&self.domain) || self.keys.iter().any(|(_, value)| has_wildcards(value))
    }

    pub(crate) fn matches(&self, name: &ObjectName<'_>) -> bool {
        (self.allows_other_keys || self.keys.len() == name.keys.len()) && self.may_match(name)
    }

    /// Whether it can match a name of this form, in which a `*` stands for any value or for no key.
    pub(crate) fn may_match(&self, template: &ObjectName<'_>) -> bool {
        let has_key = |(key, wanted): &(String, String)| {
            template.get(key).is_some_and(|value| value == "*" || text_matches(wanted, value))
        };
        text_matches(&self.domain, template.domain) && self.keys.iter().all(has_key)
    }

    /// The pattern as text, with sorted keys if `is_canonical`.
    pub(crate) fn to_text(&self, is_canonical: bool) -> String {
        let keys = self.keys.iter().map(|(key, value)| (key.as_str(), value.into())).collect();
        let name = ObjectName { domain: &self.domain, keys };
        let others = match self.allows_other_keys {
            true if self.keys.is_empty() => "*",
            true => ",*",
            false => "",
        };
        format!("{}{others}", if is_canonical { name.canonical() } else { name })
    }
}

fn has_wildcards(text: &str) -> bool {
    let mut is_escaped = false;
    text.bytes().any(|byte| {
        let is_wildcard = !is_escaped && matches!(byte, b'*' | b'?');
        is_escaped = byte == b'\\' && !is_escaped;
        is_wildcard
    })
}

fn text_matches(pattern: &str, text: &str) -> bool {
    if !has_wildcards(pattern) {
        return pattern == text;
    }
    let mut pattern = pattern.chars();
    let mut text = text.chars();
    // After a mismatch, the last `*` takes one more character.
    let mut after_star = None;
    loop {
        let wanted = pattern.next();
        if wanted == Some('*') {
            after_star = Some((pattern.clone(), text.clone()));
            continue;
        }
        let Some(found) = text.next() else { return wanted.is_none() };
        if wanted != Some('?') && wanted != Some(found) {
            let Some((rest_of_pattern, rest_of_text)) = &mut after_star else { return false };
            rest_of_text.next();
            pattern = rest_of_pattern.clone();
            text = rest_of_text.clone();
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::proptest;

    use super::*;

    #[test]
    fn patterns_match_as_in_jmx() {
        let name =
            ObjectName { domain: "kafka.log", keys: vec![("type", "Log".into()), ("name", "LogEndOffset".into())] };
        let matches = |pattern| Pattern::parse(pattern).unwrap().matches(&name);
        for pattern in ["", "*:*", "kafka.*:*,type=Log", "kafka.log:name=*f?et,type=Log", "kafka.log:type=*,name=Log*"]
        {
            assert!(matches(pattern), "{pattern}");
        }
        for pattern in ["kafka:*", "kafka.log:type=Log", "kafka.log:topic=*,*", "*:name=*Off,*", "*:type=Log, name=*"] {
            assert!(!matches(pattern), "{pattern}");
        }
        for text in ["kafka", "kafka:", "kafka:a", "kafka:a=1,a=2", "kafka:a=\"1", "kafka:a=1,"] {
            assert_eq!(Pattern::parse(text).unwrap_err(), MalformedName::Syntax(text.to_owned()));
        }
    }

    proptest! {
        #[test]
        fn a_name_with_any_value_matches_itself(value in r#"[a,=:"*?\\\n é]{1,8}"#) {
            let name = ObjectName { domain: "d", keys: vec![("k", quoted_if_needed(&value)), ("l", "m".into())] };
            let pattern = Pattern::parse(&name.to_string()).unwrap();
            assert!(pattern.matches(&name) && !pattern.has_wildcards(), "{name}");
        }

        #[test]
        fn wildcards_agree_with_a_regular_expression(pattern in "[ab*?]{0,6}", text in "[abé]{0,8}") {
            let regex = fancy_regex::Regex::new(&format!("^{}$", pattern.replace('?', ".").replace('*', ".*"))).unwrap();
            assert_eq!(text_matches(&pattern, &text), regex.is_match(text.as_str()).unwrap());
        }
    }
}
