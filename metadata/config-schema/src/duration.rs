//! Durations as Java's `Duration.parse` reads them.

use std::sync::LazyLock;

use fancy_regex::Regex;

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;
const DAY_MS: i64 = 24 * HOUR_MS;

static DURATION: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?i)^([+-]?)P(?:([+-]?[0-9]+)D)?(?:T(?:([+-]?[0-9]+)H)?(?:([+-]?[0-9]+)M)?(?:([+-]?[0-9]+)(?:[.,]([0-9]{0,9}))?S)?)?$";
    Regex::new(pattern).expect("the pattern is valid")
});

/// Reads `PnDTnHnMnS` as milliseconds.
pub fn duration_ms(text: &str) -> Option<i64> {
    let found = DURATION.captures(text).ok()?.filter(|_| text.ends_with(|last: char| last.is_ascii_alphabetic()))?;
    let units = [(2, DAY_MS), (3, HOUR_MS), (4, MINUTE_MS), (5, 1000)];
    if units.iter().all(|(group, _)| found.get(*group).is_none()) || text.ends_with(['T', 't']) {
        return None;
    }
    let mut total_ms: i64 = 0;
    for (group, unit_ms) in units {
        total_ms = total_ms.checked_add(
            found.get(group).map_or(Ok(0), |digits| digits.as_str().parse::<i64>()).ok()?.checked_mul(unit_ms)?,
        )?;
    }
    let fraction = found.get(6).map_or(String::new(), |digits| digits.as_str().to_owned()) + "000";
    let fraction_ms: i64 = fraction[..3].parse().ok()?;
    let is_negative = found.get(5).is_some_and(|seconds| seconds.as_str().starts_with('-'));
    total_ms = total_ms.checked_add(if is_negative { -fraction_ms } else { fraction_ms })?;
    if &found[1] == "-" { total_ms.checked_neg() } else { Some(total_ms) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_as_java_reads_them() {
        for (text, expected) in [
            ("P1D", Some(DAY_MS)),
            ("P1DT2H3M4.5S", Some(DAY_MS + 2 * HOUR_MS + 3 * MINUTE_MS + 4_500)),
            ("pt0.25s", Some(250)),
            ("-PT1H", Some(-HOUR_MS)),
            ("PT-1M", Some(-MINUTE_MS)),
            ("P", None),
            ("P1DT", None),
            ("1D", None),
            ("P1H", None),
            ("PT99999999999999999999S", None),
            ("PT9223372036854775.807S", Some(i64::MAX)),
            ("PT9223372036854775.808S", None),
            ("-PT-9223372036854775.808S", None),
            ("PT1.٣٣S", None),
        ] {
            assert_eq!(duration_ms(text), expected, "{text}");
        }
    }
}
