//! Java's `SimpleDateFormat` patterns, as far as timestamps need them. Pure.

use crate::ToolError;

/// The same pattern for `chrono`'s `format`.
pub(super) fn to_strftime(pattern: &str) -> Result<String, ToolError> {
    let invalid = |problem: &str| ToolError(format!("Invalid value {pattern} for --date-format: {problem}"));
    let mut format = String::new();
    let mut is_quoted = false;
    let mut characters = pattern.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '\'' if characters.next_if_eq(&'\'').is_some() => format.push('\''),
            '\'' => is_quoted = !is_quoted,
            '%' => format.push_str("%%"),
            letter if letter.is_ascii_alphabetic() && !is_quoted => {
                let count = 1 + std::iter::from_fn(|| characters.next_if_eq(&letter)).count();
                let unsupported = || invalid(&format!("{} is not supported", letter.to_string().repeat(count)));
                format.push_str(field(letter, count).ok_or_else(unsupported)?);
            }
            other => format.push(other),
        }
    }
    if is_quoted { Err(invalid("a quote is not closed")) } else { Ok(format) }
}

fn field(letter: char, count: usize) -> Option<&'static str> {
    Some(match (letter, count) {
        ('y', 2) => "%y",
        ('y', 1 | 3 | 4) => "%Y",
        ('M', 1) => "%-m",
        ('M', 2) => "%m",
        ('M', 3) => "%b",
        ('M', _) => "%B",
        ('d', 1) => "%-d",
        ('d', 2) => "%d",
        ('E', ..=3) => "%a",
        ('E', _) => "%A",
        ('H', 1) => "%-H",
        ('H', 2) => "%H",
        ('h', 1) => "%-I",
        ('h', 2) => "%I",
        ('a', _) => "%p",
        ('m', 1) => "%-M",
        ('m', 2) => "%M",
        ('s', 1) => "%-S",
        ('s', 2) => "%S",
        ('S', 3) => "%3f",
        ('Z', _) => "%z",
        ('X', 3) => "%:z",
        _ => return None,
    })
}
