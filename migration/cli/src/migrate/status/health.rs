//! The lines of `kedge migrate status` that the dashboard also has: partitions, verify, rollback, canary and commands. Pure.

use kedge_metadata_state::history::History;
use kedge_migration::{canary::CanaryPoint, node_api::MigrationStatus, state::MigrationState};
use kedge_report::{
    format::{date_and_time, millis},
    summary, view,
};

const COMMANDS_SHOWN: usize = 3;
/// Seconds in the latency chart, one column each.
const CHART_SECONDS: usize = 48;
const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
/// A second without an acknowledged record.
const GAP: char = '×';

pub(super) fn lines(status: &MigrationStatus) -> String {
    let rollback = match status.rollback_pending.is_empty() {
        true => summary::rollback(status),
        false => Some(status.rollback_pending.join("; ")),
    };
    let lines = [
        ("health   ", status.partitions.as_ref().map(summary::partitions)),
        ("verify   ", status.history.verifications.last().map(summary::verification)),
        ("rollback ", rollback),
    ];
    let mut text: String = lines.into_iter().filter_map(|(label, line)| Some(view::wrapped(label, &line?))).collect();
    if status.monitoring.canary {
        text.push_str(&canary_lines(status));
        text.extend(status.canary.as_ref().and_then(|canary| chart(&canary.points)));
    }
    if status.monitoring.guard_rails {
        text.push_str(&guard_rails_line(status));
    }
    text
}

/// The canary's figures, and its error if it has one.
pub(crate) fn canary_lines(status: &MigrationStatus) -> String {
    let Some(canary) = &status.canary else {
        let state = match status.state {
            _ if !status.monitoring.canary => "off",
            MigrationState::Final => "stopped, because the migration is finalized",
            _ => "starting",
        };
        return view::wrapped("canary   ", state);
    };
    let problem = canary.problem.as_ref().map(|problem| view::wrapped("         ", problem));
    view::wrapped("canary   ", &summary::canary(canary)) + &problem.unwrap_or_default()
}

pub(crate) fn guard_rails_line(status: &MigrationStatus) -> String {
    view::wrapped("guard    ", &format!("guard rails {}", summary::guard_rails(&status.monitoring)))
}

/// A bar chart of each second's highest latency, scaled to the highest one shown.
fn chart(points: &[CanaryPoint]) -> Option<String> {
    let points = &points[points.len().saturating_sub(CHART_SECONDS)..];
    let highest_ms = points.iter().filter_map(|point| point.slowest_ms).max()?.max(1);
    let bar = |ms: u64| BARS[(ms.saturating_mul(BARS.len() as u64 - 1) / highest_ms) as usize];
    let bars: String = points.iter().map(|point| point.slowest_ms.map_or(GAP, bar)).collect();
    Some(format!("         {bars} up to {}\n", millis(highest_ms)))
}

/// The latest commands, and who gave them.
pub(super) fn commands(history: &History) -> String {
    let mut commands: Vec<_> =
        history.entries.iter().rev().filter(|it| it.command.is_some()).take(COMMANDS_SHOWN).collect();
    commands.reverse();
    let lines = commands.into_iter().map(|entry| {
        let line = format!("{} · {}", summary::event(entry), summary::issuer(entry));
        view::wrapped(&format!("  {}  ", date_and_time(entry.at_ms)), &line)
    });
    let lines: String = lines.collect();
    if lines.is_empty() { lines } else { format!("commands\n{lines}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chart_marks_a_second_without_a_record() {
        let point = |slowest_ms| CanaryPoint { at_ms: 0, median_ms: slowest_ms, slowest_ms };
        assert_eq!(chart(&[point(None)]), None);
        let points = [Some(5), None, Some(700), Some(350)].map(point);
        assert_eq!(chart(&points).unwrap(), "         ▁×█▄ up to 700 ms\n");
    }
}
