//! Topic names: what is allowed, and which names collide (Kafka's `Topic`).

use kedge_metadata_state::ErrorCode;

use crate::{ApiError, ApiResult, limits};

/// The metadata log itself; nobody may create a topic of this name.
pub(crate) const CLUSTER_METADATA_TOPIC_NAME: &str = "__cluster_metadata";

/// Refuses names that Kafka refuses.
pub fn validate(topic_name: &str) -> ApiResult<()> {
    let invalid = |why: &str| Err(ApiError::new(ErrorCode::INVALID_TOPIC_EXCEPTION, format!("topic name {why}")));
    if topic_name.is_empty() {
        return invalid("is empty");
    }
    if topic_name == "." || topic_name == ".." {
        return invalid("may not be '.' or '..'");
    }
    if topic_name.len() > limits::TOPIC_NAME_LENGTH_MAX {
        return invalid(&format!(
            "has {} characters, but the limit is {}",
            topic_name.len(),
            limits::TOPIC_NAME_LENGTH_MAX
        ));
    }
    match topic_name.chars().find(|it| !it.is_ascii_alphanumeric() && !['.', '_', '-'].contains(it)) {
        Some(bad) => {
            invalid(&format!("{topic_name:?} contains {bad:?}; letters, digits, '.', '_' and '-' are allowed"))
        }
        None => Ok(()),
    }
}

/// Another name that is the same once `.` is read as `_`, which is what metric names do. `first_from` gives the first of the
/// names that is not below its argument: only spellings that some name begins with are followed.
pub(crate) fn colliding<'a>(topic_name: &str, first_from: impl Fn(&str) -> Option<&'a str>) -> Option<&'a str> {
    let mut pieces = topic_name.split(['.', '_']);
    let mut spellings = vec![pieces.next()?.to_owned()];
    for piece in pieces {
        let longer = spellings.iter().flat_map(|start| ['.', '_'].map(|sign| format!("{start}{sign}{piece}")));
        spellings = longer.filter(|start| first_from(start).is_some_and(|name| name.starts_with(start))).collect();
    }
    let mut others = spellings.iter().filter(|spelling| *spelling != topic_name);
    others.find_map(|spelling| first_from(spelling).filter(|name| name == spelling))
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, collections::BTreeSet};

    use super::*;

    #[test]
    fn names_collide_by_dot_and_underscore_only() {
        let many = (0..10_000).map(|number| format!("a.t{number}"));
        let names: BTreeSet<String> = many.chain(["a.b", "a_.b", "a_b_c-d", "e_"].map(str::to_owned)).collect();
        let looks = Cell::new(0);
        let first_from = |start: &str| {
            looks.set(looks.get() + 1);
            names.range(start.to_owned()..).next().map(String::as_str)
        };
        for (name, other) in
            [("a_b", "a.b"), ("a._b", "a_.b"), ("a.b.c-d", "a_b_c-d"), ("e.", "e_"), ("a_t999", "a.t999")]
        {
            assert_eq!(colliding(name, first_from), Some(other));
        }
        for name in ["a.b", "a-b", "a.b.c", "a_t", "e", &"._".repeat(100)] {
            assert_eq!(colliding(name, first_from), None, "{name}");
        }
        assert!(looks.get() < 100, "{looks:?}");
    }

    #[test]
    fn names() {
        for good in ["a", "A-1_b.c", &"x".repeat(249), "...", "__consumer_offsets"] {
            assert_eq!(validate(good), Ok(()), "{good}");
        }
        for bad in ["", ".", "..", "a b", "a/b", "ä", "a:b", &"x".repeat(250)] {
            assert_eq!(validate(bad).unwrap_err().error_code, ErrorCode::INVALID_TOPIC_EXCEPTION, "{bad}");
        }
    }
}
