//! A count with its noun, for messages. Pure.

use std::fmt::Display;

/// Such as `2 batches` or `1 batch`. `plural` must be regular.
pub fn counted(count: impl Display, plural: &str) -> String {
    let count = count.to_string();
    let ending = if plural.ends_with("ches") { "es" } else { "s" };
    let noun = plural.strip_suffix(ending).filter(|_| count == "1").unwrap_or(plural);
    format!("{count} {noun}")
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
