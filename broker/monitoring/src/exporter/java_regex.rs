//! Java's regular expressions and replacement texts, where they differ from Rust's. Pure.

use fancy_regex::Regex;

const POSIX_CLASSES: [&str; 13] = [
    "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank", "Cntrl", "XDigit",
    "Space",
];

/// Rewrites a pattern for `fancy_regex`.
pub(super) fn translate(java: &str) -> String {
    let mut rust = String::new();
    let mut rest = java;
    while let Some((plain, escaped)) = rest.split_once('\\') {
        rust.push_str(plain);
        let (letter, after) = escaped.split_at(escaped.chars().next().map_or(0, char::len_utf8));
        rest = after;
        let negation = if letter.starts_with(char::is_uppercase) { "^" } else { "" };
        let named_class = after.strip_prefix('{').and_then(|class| class.split_once('}'));
        match (letter, named_class) {
            // Java's classes are ASCII only.
            ("w" | "W", _) => rust.extend(["[", negation, "0-9A-Za-z_]"]),
            ("d" | "D", _) => rust.extend(["[", negation, "0-9]"]),
            ("h" | "H", _) => rust.extend(["[", negation, " \\t]"]),
            ("p" | "P", Some((name, after))) if POSIX_CLASSES.contains(&name) => {
                rust.extend(["[", negation, "[:", &name.to_lowercase(), ":]]"]);
                rest = after;
            }
            // In Rust, these are word boundaries.
            ("<" | ">", _) => rust.push_str(letter),
            ("Q", _) => {
                let (quoted, after) = after.split_once("\\E").unwrap_or((after, ""));
                rust.push_str(&fancy_regex::escape(quoted));
                rest = after;
            }
            _ => rust.extend(["\\", letter]),
        }
    }
    rust + rest
}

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

/// The group that `text` begins with, and what follows it. A number takes as many digits as still name a group.
fn group_at<'a>(text: &'a str, regex: &Regex) -> Option<(usize, &'a str)> {
    if let Some((name, rest)) = text.strip_prefix('{').and_then(|named| named.split_once('}')) {
        return Some((regex.capture_names().position(|known| known == Some(name))?, rest));
    }
    let digits_count = text.bytes().take_while(u8::is_ascii_digit).count();
    (1..=digits_count).rev().find_map(|length| {
        let group = text[..length].parse().ok().filter(|group| *group < regex.captures_len())?;
        Some((group, &text[length..]))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn javas_escapes_keep_their_meaning() {
        for (pattern, matching, other) in [
            (r"\w+\<\>", "a_1<>", "é<>"),
            (r"[\w-.]+", "a-b.c", "a/b"),
            (r"[^\d\W]", "a", "1"),
            (r"\Qa.b\E\\d", r"a.b\d", r"axb\d"),
            (r"\p{Alpha}\P{Digit}", "ab", "a1"),
            (r"(?!a)\w++\=\:\,\-\ \/", "b=:,- /", "a=:,- /"),
        ] {
            let regex = Regex::new(&format!("^{}$", translate(pattern))).unwrap();
            assert!(regex.is_match(matching).unwrap() && !regex.is_match(other).unwrap(), "{pattern}");
        }
    }

    #[test]
    fn a_group_number_ends_where_no_such_group_exists() {
        let regex = Regex::new("(?<first>a)(b)").unwrap();
        let expanded = |template| expand(template, &regex, &["ab", "a", "b"]);
        assert_eq!(expanded(r"$1_x$20${first}\$").unwrap(), "a_xb0a$");
        assert!(["$3", "$", "${second}"].into_iter().all(|template| expanded(template).is_err()));
    }

    proptest::proptest! {
        #[test]
        fn no_text_causes_a_panic(text in r"[\\$QEpw{}019é]{0,10}") {
            translate(&text);
            let _ = expand(&text, &Regex::new("(a)").unwrap(), &["a", "a"]);
        }
    }
}
