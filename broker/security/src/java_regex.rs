//! Patterns as Java applies them, for the rules that make users of certificates' and of Kerberos' names.

mod syntax;

use fancy_regex::{Captures, Regex};

pub use self::syntax::translate;

/// What a rule does to the letters of its result.
pub(crate) type Case = fn(&str) -> String;

/// What an `L` or a `U` at the beginning asks for, and the text behind it.
pub(crate) fn case(text: &str) -> (Case, &str) {
    match text.split_at_checked(1) {
        Some(("L", rest)) => (str::to_lowercase, rest),
        Some(("U", rest)) => (str::to_uppercase, rest),
        _ => (str::to_owned, text),
    }
}

/// A pattern that is malformed, or uses a construct that is not supported.
#[derive(Debug, thiserror::Error)]
#[error("the pattern {pattern:?} is invalid: {problem}")]
pub struct PatternError {
    pattern: String,
    problem: String,
}

pub(crate) fn compile(pattern: &str) -> Result<Regex, PatternError> {
    compile_translated(pattern, &translate(pattern))
}

/// Compiles a Java pattern that has to match the whole text.
pub fn compile_whole(pattern: &str) -> Result<Regex, PatternError> {
    // By itself first: its parentheses must not close the added group.
    compile(pattern)?;
    compile_translated(pattern, &format!("^(?:{})$", translate(pattern)))
}

fn compile_translated(pattern: &str, translated: &str) -> Result<Regex, PatternError> {
    Regex::new(translated).map_err(|error| PatternError { pattern: pattern.to_owned(), problem: error.to_string() })
}

/// Java's `replaceAll` for the first `times` matches. It finds an empty match at the end of a longer one too.
/// None where Java throws an exception, which fails the authentication.
pub(crate) fn replace(pattern: &Regex, replacement: &str, text: &str, mut times: usize) -> Option<String> {
    let mut replaced = String::new();
    let (mut copied, mut from) = (0, 0);
    while from <= text.len() && times > 0 {
        times -= 1;
        let Some(found) = pattern.captures_from_pos(text, from).ok()? else { break };
        let whole = found.get(0)?;
        replaced.push_str(&text[copied..whole.start()]);
        expand(pattern, &found, replacement, &mut replaced)?;
        copied = whole.end();
        from = match whole.range().is_empty() {
            true => whole.end() + text[whole.end()..].chars().next().map_or(1, char::len_utf8),
            false => whole.end(),
        };
    }
    replaced.push_str(&text[copied..]);
    Some(replaced)
}

/// `$n` takes as many digits as there is a group for; if the pattern has only other groups, it is text. `${name}` is a named group.
fn expand(pattern: &Regex, found: &Captures<'_, str>, replacement: &str, into: &mut String) -> Option<()> {
    let mut rest = replacement.chars();
    while let Some(c) = rest.next() {
        match c {
            '\\' => into.extend(rest.next()),
            '$' => match group_at(rest.as_str(), pattern) {
                Some((group, after)) => {
                    into.push_str(found.get(group).map_or("", |group| group.as_str()));
                    rest = after.chars();
                }
                None if rest.as_str().starts_with(|c: char| c.is_ascii_digit()) && found.len() > 1 => into.push('$'),
                None => return None,
            },
            c => into.push(c),
        }
    }
    Some(())
}

/// The group that the text after a `$` names, and what follows it. A number takes as many digits as still name a group.
pub fn group_at<'a>(text: &'a str, regex: &Regex) -> Option<(usize, &'a str)> {
    if let Some((name, rest)) = text.strip_prefix('{').and_then(|named| named.split_once('}')) {
        return Some((regex.capture_names().position(|known| known == Some(name))?, rest));
    }
    let digits_count = text.bytes().take_while(u8::is_ascii_digit).count();
    (1..=digits_count).rev().find_map(|length| {
        let group = text[..length].parse().ok().filter(|group| *group < regex.captures_len())?;
        Some((group, &text[length..]))
    })
}
