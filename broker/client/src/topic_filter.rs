//! Topic patterns (Kafka's `TopicFilter`): Java regular expressions, separated by commas, which must match the whole topic name.

use fancy_regex::Regex;
pub use kedge_protocol::internal_topics::is_internal;
use kedge_security::java_regex;

use crate::Error;

/// A pattern of topic names.
#[derive(Debug)]
pub struct TopicFilter(Regex);

impl TopicFilter {
    /// Parses a pattern. Commas separate alternatives. Spaces and surrounding quotes are ignored.
    pub fn parse(pattern: &str) -> Result<TopicFilter, Error> {
        let alternatives = commas_as_bars(pattern).replace(' ', "");
        let alternatives = alternatives.trim().trim_matches(['"', '\'']);
        let whole = java_regex::compile_whole(alternatives);
        whole
            .map(TopicFilter)
            .map_err(|error| Error::InvalidConfig(format!("{alternatives} is an invalid regex.\n{error}")))
    }

    /// Whether the pattern matches `topic`. Fails if matching needs too much backtracking.
    pub fn names(&self, topic: &str) -> Result<bool, Error> {
        self.0.is_match(topic).map_err(|error| Error::InvalidConfig(format!("{topic} cannot be matched: {error}")))
    }
}

/// Replaces commas with `|`, except inside a quantifier such as `{1,3}`.
fn commas_as_bars(pattern: &str) -> String {
    let mut in_braces = false;
    let bar = |c: char| {
        in_braces = if in_braces { c != '}' } else { c == '{' };
        if c == ',' && !in_braces { '|' } else { c }
    };
    pattern.chars().map(bar).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(pattern: &str, topic: &str) -> bool {
        TopicFilter::parse(pattern).unwrap_or_else(|error| panic!("{error}")).names(topic).unwrap()
    }

    #[test]
    fn a_pattern_names_whole_topics() {
        assert!(names("a, b.*", "b1") && names(" 'a,b.*' ", "b1"));
        assert!(names("\"a\\.b\"", "a.b") && !names("a\\.b", "axb") && names("a.b", "axb"));
        assert!(!names("a", "aa") && names("a,b", "b") && !names("a,b", "ab"));
        let refused = |pattern: &str| TopicFilter::parse(pattern).unwrap_err().to_string();
        assert!(refused("(").starts_with("( is an invalid regex.\n") && refused("a)|(b").contains("invalid"));
        assert!(is_internal("__consumer_offsets") && !is_internal("orders"));
    }

    /// Each pattern comes with a topic that Java's `Pattern` matches, and one that it does not.
    #[test]
    fn patterns_are_javas() {
        for (pattern, matched, other) in [
            ("^(?!.*test).*pay.*$", "pay", "pay-test"),
            ("(?!__).*", "orders", "__consumer_offsets"),
            (".*(?<!-dlq)", "orders", "orders-dlq"),
            ("pay(?<=ay)-.*", "pay-1", "pax-1"),
            (r"\w++-\d*+", "pay-1", "pay-a"),
            ("(?>a|ab)c", "ac", "abc"),
            ("a{1,2}+b", "aab", "aaab"),
            (r"\p{Alpha}+[\p{Digit}_]", "pay1", "pay.1"),
            (r"\p{Lower}\P{Lower}\p{XDigit}", "aBf", "abf"),
            (r"[\p{Alnum}&&[^a]]+\p{Punct}", "b1.", "a1."),
            (r"\p{IsAlphabetic}+\p{L}", "pay", "pay1"),
            (r"\Qa.b\E.*", "a.b1", "axb1"),
            (r"(?<name>a+)-\k<name>", "aa-aa", "aa-a"),
            (r"(a|b)\1", "aa", "ab"),
            ("(?i)PAY", "pay", "may"),
            ("(?iu:PAY)s", "pays", "payS"),
            (r"a[\w-.]b", "a-b", "ab"),
            ("[a-c&&[^b]]", "a", "b"),
            (r"my\_topic\-\u0061", "my_topic-a", "my_topic-b"),
        ] {
            assert!(names(pattern, matched), "{pattern} {matched}");
            assert!(!names(pattern, other), "{pattern} {other}");
        }
    }

    #[test]
    fn a_pattern_that_never_ends_is_told() {
        let filter = TopicFilter::parse(r"(a*)*(?=b)\1c").unwrap();
        assert!(filter.names(&"a".repeat(100)).is_err());
    }
}
