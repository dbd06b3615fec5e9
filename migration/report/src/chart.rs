//! The canary's latency over time, as SVG. The labels are HTML, so that they keep their size at any width.

use kedge_metadata_state::{TimestampMs, history::HistoryEntry};
use kedge_migration::canary::CanaryPoint;
use maud::{Markup, html};

use crate::format::{millis, time_of_day};

const WIDTH: i64 = 1000;
const HEIGHT: u64 = 100;
/// A chart of a few seconds would change its scale with every update.
const SPAN_MIN_MS: i64 = 30_000;
/// The canary reports once a second.
const POINT_DISTANCE_MAX_MS: i64 = 2_500;

/// Draws the points, and a vertical line for each entry of the history in that time.
pub(crate) fn latency(points: &[CanaryPoint], entries: &[HistoryEntry]) -> Markup {
    let (Some(first), Some(last)) = (points.first(), points.last()) else { return html! {} };
    let start_ms = first.at_ms.min(last.at_ms - SPAN_MIN_MS);
    let top_ms = round_up(points.iter().filter_map(|point| point.slowest_ms).max().unwrap_or(0));
    let x = |at_ms: TimestampMs| (at_ms - start_ms) * WIDTH / (last.at_ms - start_ms);
    // A second without an acknowledgement interrupts the line, and so does a time without measurements.
    let line = |value: fn(&CanaryPoint) -> Option<u64>| -> String {
        let measured = points.chunk_by(|earlier, later| later.at_ms - earlier.at_ms <= POINT_DISTANCE_MAX_MS);
        let runs = measured.flat_map(|run| run.split(|point| value(point).is_none())).filter(|run| !run.is_empty());
        let position = |point: &CanaryPoint| {
            format!("{} {}", x(point.at_ms), HEIGHT - value(point).unwrap_or(0) * HEIGHT / top_ms)
        };
        runs.map(|run| format!("M{}h0", run.iter().map(position).collect::<Vec<_>>().join("L"))).collect()
    };
    let marks = entries.iter().filter(|entry| (start_ms..=last.at_ms).contains(&entry.at_ms));
    let marks: String = marks.map(|entry| format!("M{} 0V{HEIGHT}", x(entry.at_ms))).collect();
    html! {
        figure {
            div .axis { span { (millis(top_ms)) } }
            svg viewBox={ "0 0 " (WIDTH) " " (HEIGHT) } preserveAspectRatio="none" role="img"
                aria-label="Produce latency of the canary over time" {
                path .mark d=(marks) {}
                path .slowest d=(line(|point| point.slowest_ms)) {}
                path .median d=(line(|point| point.median_ms)) {}
            }
            div .axis { span { (time_of_day(start_ms)) } span { (time_of_day(last.at_ms)) " UTC" } }
            figcaption { "Produce latency each second. Thick line: median. Thin line: slowest. Dotted: timeline events." }
        }
    }
}

/// The next of 10, 20, 50, 100, … at or above a value.
fn round_up(value: u64) -> u64 {
    let steps = (1..10).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)));
    steps.chain([value]).find(|step| *step >= value).unwrap_or(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_has_a_gap_where_nothing_was_measured() {
        let points = [0, 1, 49, 50].map(|s| CanaryPoint { at_ms: s * 1000, median_ms: Some(5), slowest_ms: Some(10) });
        assert!(latency(&points, &[]).into_string().contains(r#"d="M0 50L20 50h0M980 50L1000 50h0""#));
    }
}
