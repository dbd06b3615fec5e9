//! A count with its noun, for messages. Pure.

use std::fmt::Display;

/// Such as `2 batches` or `1 batch`. `plural` must be regular.
pub fn counted(count: impl Copy + Display + TryInto<i64>, plural: &str) -> String {
    format!("{count} {}", noun(count, plural))
}

/// The form of a regular noun that goes with a count.
pub fn noun(count: impl TryInto<i64>, plural: &str) -> &str {
    let ending = if plural.ends_with("ches") { "es" } else { "s" };
    match count.try_into() {
        Ok(1) => plural.strip_suffix(ending).unwrap_or(plural),
        _ => plural,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_is_singular() {
        assert_eq!([0, 1, 21].map(|count| counted(count, "voters")), ["0 voters", "1 voter", "21 voters"]);
        assert_eq!(counted(1, "batches"), "1 batch");
    }
}
