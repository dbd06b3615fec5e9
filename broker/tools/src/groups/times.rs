//! `--to-datetime` and `--by-duration` as Java reads them.

use std::sync::LazyLock;

use chrono::NaiveDate;
use fancy_regex::{Captures, Regex};

use super::super::ToolError;

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;

static DATE_TIME: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"^([0-9]{4})-([0-9]{1,2})-([0-9]{1,2})T([0-9]{1,2}):([0-9]{1,2}):([0-9]{1,2})\.([0-9]{1,3})(?:Z|([+-])([0-9]{2})(?::?([0-9]{2}))?)?$";
    Regex::new(pattern).expect("the pattern is valid")
});

/// A part of a text that matched, 0 if it is not there.
fn number(found: &Captures<'_, str>, group: usize) -> Option<i64> {
    found.get(group).map_or(Some(0), |digits| digits.as_str().parse().ok())
}

/// `YYYY-MM-DDThh:mm:ss.sss`, in UTC unless a zone follows: ms since 1970.
pub(super) fn date_time_ms(text: &str) -> Result<i64, ToolError> {
    let read = || {
        let found = DATE_TIME.captures(text).ok()??;
        let part = |group| u32::try_from(number(&found, group)?).ok();
        let day = NaiveDate::from_ymd_opt(part(1)?.cast_signed(), part(2)?, part(3)?)?;
        let time = day.and_hms_milli_opt(part(4)?, part(5)?, part(6)?, part(7)?)?;
        let zone_ms = i64::from(part(9)?) * HOUR_MS + i64::from(part(10)?) * MINUTE_MS;
        let zone_ms = if found.get(8).is_some_and(|sign| sign.as_str() == "-") { -zone_ms } else { zone_ms };
        Some(time.and_utc().timestamp_millis() - zone_ms)
    };
    read().ok_or_else(|| ToolError(format!("Unparseable date: \"{text}\": the format is YYYY-MM-DDThh:mm:ss.sss")))
}

/// `PnDTnHnMnS`, in ms.
pub(super) fn duration_ms(text: &str) -> Result<i64, ToolError> {
    kedge_config_schema::duration_ms(text)
        .ok_or_else(|| ToolError(format!("Text cannot be parsed to a Duration: \"{text}\": the format is PnDTnHnMnS")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_java_reads_them() {
        for (text, expected) in [
            ("1970-01-01T00:00:00.000", Some(0)),
            ("2024-02-29T12:34:56.789", Some(1_709_210_096_789)),
            ("2024-02-29T12:34:56.789Z", Some(1_709_210_096_789)),
            ("2024-02-29T14:34:56.789+02:00", Some(1_709_210_096_789)),
            ("2024-02-29T07:04:56.789-0530", Some(1_709_210_096_789)),
            ("2023-02-29T12:34:56.789", None),
            ("2024-02-29 12:34:56.789", None),
            ("2024-02-29T12:34:56", None),
            ("2024-13-01T00:00:00.000", None),
        ] {
            assert_eq!(date_time_ms(text).ok(), expected, "{text}");
        }
    }
}
