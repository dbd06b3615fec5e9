//! Numbers and times as text.

use chrono::DateTime;
use kedge_migration::node_api::ProgressView;

/// `1204` as `1,204`.
pub fn thousands(number: impl TryInto<i64>) -> String {
    let Ok(number) = number.try_into() else { return "very many".to_owned() };
    let digits = number.unsigned_abs().to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    if number < 0 { format!("-{text}") } else { text }
}

/// A span of time: `412 ms`, `7.1 s`, `7 min 3 s`, `2 h 5 min`, `3 d 4 h`.
pub fn span(ms: i64) -> String {
    let seconds = ms / 1000;
    match seconds {
        _ if ms < 0 => "0 ms".to_owned(),
        0 => format!("{ms} ms"),
        1..60 => format!("{}.{} s", seconds, ms % 1000 / 100),
        60..3600 => format!("{} min {} s", seconds / 60, seconds % 60),
        3600..86_400 => format!("{} h {} min", seconds / 3600, seconds % 3600 / 60),
        _ => format!("{} d {} h", seconds / 86_400, seconds % 86_400 / 3600),
    }
}

/// Time of day in UTC: `10:02:11`.
pub fn time_of_day(at_ms: i64) -> String {
    let second = at_ms.div_euclid(1000).rem_euclid(86_400);
    format!("{:02}:{:02}:{:02}", second / 3600, second % 3600 / 60, second % 60)
}

/// Date and time in UTC: `2025-11-21 10:02:11`.
pub fn date_and_time(at_ms: i64) -> String {
    let date = DateTime::from_timestamp_millis(at_ms).map_or_else(|| "?".to_owned(), |at| at.date_naive().to_string());
    format!("{date} {}", time_of_day(at_ms))
}

/// `1536` as `1.5 KiB`.
pub fn size(size_bytes: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    match units.into_iter().find(|(shift, _)| size_bytes >= 1 << shift) {
        Some((shift, unit)) => format!("{:.1} {unit}", size_bytes as f64 / (1_u64 << shift) as f64),
        None => format!("{size_bytes} B"),
    }
}

/// [`span`] of a measured duration.
pub fn millis(ms: u64) -> String {
    span(i64::try_from(ms).unwrap_or(i64::MAX))
}

/// `120 of 200 records mirrored · 80/s · done in 1.0 s`.
pub fn progress(progress: &ProgressView) -> String {
    let ProgressView { what, done, total, per_second, eta_ms } = progress;
    let mut text = format!("{} of {} {what}", thousands(*done), thousands(*total));
    text.extend(per_second.map(|rate| format!(" · {}/s", thousands(rate))));
    text.extend(eta_ms.map(|eta_ms| format!(" · done in {}", span(eta_ms))));
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_times() {
        let shown: Vec<String> = [0, 999, 1204, -88_412_003].into_iter().map(|n: i64| thousands(n)).collect();
        assert_eq!(shown, ["0", "999", "1,204", "-88,412,003"]);
        let spans = [-5, 412, 7_190, 423_000, 7_500_000, 273_600_000].map(span);
        assert_eq!(spans, ["0 ms", "412 ms", "7.1 s", "7 min 3 s", "2 h 5 min", "3 d 4 h"]);
        assert_eq!(time_of_day(1_763_719_331_123), "10:02:11");
        assert_eq!(date_and_time(1_763_719_331_123), "2025-11-21 10:02:11");
    }
}
