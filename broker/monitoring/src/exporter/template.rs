//! Fills a rule's name, labels, help and value with the groups of its pattern. Pure.

use fancy_regex::Regex;
use kedge_security::java_regex::group_at;

/// Why a replacement text is invalid.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} has a $ that names no group of the pattern")]
pub(super) struct UnknownGroup(String);

/// Replaces `$1` and `${name}` in `template`, as `Matcher.replaceAll` does. `groups` are the captures of `regex`.
pub(super) fn expand(template: &str, regex: &Regex, groups: &[&str]) -> Result<String, UnknownGroup> {
    let mut text = String::new();
    let mut chars = template.chars();
    while let Some(c) = chars.next() {
        match c {
            '\\' => text.extend(chars.next()),
            '$' => {
                let (group, rest) = group_at(chars.as_str(), regex).ok_or_else(|| UnknownGroup(template.to_owned()))?;
                text.push_str(groups[group]);
                chars = rest.chars();
            }
            c => text.push(c),
        }
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_number_ends_where_no_such_group_exists() {
        let regex = Regex::new("(?<first>a)(b)").unwrap();
        let expanded = |template| expand(template, &regex, &["ab", "a", "b"]);
        assert_eq!(expanded(r"$1_x$20${first}\$").unwrap(), "a_xb0a$");
        assert!(["$3", "$", "${second}"].into_iter().all(|template| expanded(template).is_err()));
    }

    proptest::proptest! {
        #[test]
        fn no_text_causes_a_panic(text in r"[\\$a{}019é]{0,10}") {
            let _ = expand(&text, &Regex::new("(a)").unwrap(), &["a", "a"]);
        }
    }
}
