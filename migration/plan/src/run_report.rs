//! The readable record of all runs of a plan: one HTML page that loads nothing and runs no script. Pure.

use kedge_metadata_state::{TimestampMs, history::CanaryTotals};
use kedge_report::{
    STYLE,
    format::{date_and_time, millis, thousands},
};
use maud::{DOCTYPE, Markup, PreEscaped, html};

use crate::{
    procedure::Procedure,
    state::{Direction, Entry, Fact, canary_totals},
    steps::{Setup, StepName},
};

const WIDTH: i64 = 1000;
const HEIGHT: u64 = 100;

/// Such as `120 records · 0 lost · 0 duplicated · longest gap 292 ms`.
pub fn canary_figures(totals: &CanaryTotals) -> String {
    let CanaryTotals { acknowledged, lost, duplicated, longest_gap_ms, .. } = totals;
    match acknowledged {
        0 => "no records".to_owned(),
        _ => {
            format!("{acknowledged} records · {lost} lost · {duplicated} duplicated · longest gap {longest_gap_ms} ms")
        }
    }
}

/// A time in which a run's canary has measured.
#[derive(Debug, PartialEq, Eq)]
struct Measured {
    from_ms: TimestampMs,
    to_ms: TimestampMs,
    longest_gap_ms: u64,
}

/// Each entry covers the time since the previous one of its run. What lies between two runs is not covered.
fn measured(journal: &[Entry]) -> Vec<Measured> {
    let mut since_ms: Option<TimestampMs> = None;
    let mut times = Vec::new();
    for entry in journal {
        match &entry.fact {
            Fact::RunBegan { .. } => since_ms = None,
            Fact::Canary { totals } => {
                let from_ms = since_ms.replace(entry.at_ms).unwrap_or(entry.at_ms);
                times.push(Measured { from_ms, to_ms: entry.at_ms, longest_gap_ms: totals.longest_gap_ms });
            }
            _ => {}
        }
    }
    times
}

fn chart(journal: &[Entry]) -> Markup {
    let times = measured(journal);
    let Some((first, last)) = journal.first().zip(journal.last()).filter(|_| !times.is_empty()) else {
        return html! {};
    };
    let top_ms = times.iter().map(|it| it.longest_gap_ms).max().unwrap_or(0).max(1);
    let x = |at_ms: TimestampMs| (at_ms - first.at_ms) * WIDTH / (last.at_ms - first.at_ms).max(1);
    let level =
        |it: &Measured| format!("M{} {}H{}", x(it.from_ms), HEIGHT - it.longest_gap_ms * HEIGHT / top_ms, x(it.to_ms));
    let beginnings = journal.iter().filter(|entry| matches!(entry.fact, Fact::RunBegan { .. }));
    html! {
        figure {
            div .axis { span { (millis(top_ms)) } }
            svg viewBox={ "0 0 " (WIDTH) " " (HEIGHT) } preserveAspectRatio="none" role="img"
                aria-label="Longest time without an acknowledgement" {
                path .mark d=(beginnings.map(|entry| format!("M{} 0V{HEIGHT}", x(entry.at_ms))).collect::<String>()) {}
                path .median d=(times.iter().map(level).collect::<String>()) {}
            }
            div .axis { span { (date_and_time(first.at_ms)) } span { (date_and_time(last.at_ms)) " UTC" } }
            figcaption {
                "The longest time without an acknowledgement, in each restart or step. Dotted: a run begins. Where there is no line, "
                "nothing was measured."
            }
        }
    }
}

/// One line of the timeline.
#[derive(Debug)]
struct Line {
    at_ms: TimestampMs,
    step: StepName,
    text: String,
    is_bad: bool,
}

fn sentence(procedure: &Procedure, entry: &Entry) -> Option<(String, bool)> {
    let is_back = entry.direction == Direction::Back;
    Some(match &entry.fact {
        Fact::RunBegan { user } => {
            let by = user.as_ref().map(|user| format!(" by {user}")).unwrap_or_default();
            (format!("A run{by} begins{}.", if is_back { ", with --back" } else { "" }), false)
        }
        Fact::RunEnded => ("The run ends.".to_owned(), false),
        Fact::Paused { reason, down_nodes } if down_nodes.is_empty() => (format!("The run pauses: {reason}"), true),
        Fact::Paused { reason, down_nodes } => {
            (format!("The run pauses, with {} down: {reason}", procedure.node_names(down_nodes)), true)
        }
        Fact::Approved => ("The step is approved.".to_owned(), false),
        Fact::Completed if is_back => ("The step has been taken back.".to_owned(), false),
        Fact::Completed => (format!("Complete: {}.", entry.step.title()), false),
        Fact::WasFinalized => ("A finalization has been undone by hand.".to_owned(), false),
        Fact::Stopping { node } => (format!("{} is told to stop.", procedure.node_name(*node)), false),
        Fact::Restarted { nodes, setup, duration_ms } => {
            let program = procedure.program(*nodes.first()?, *setup);
            let names = procedure.node_names(nodes);
            (
                format!(
                    "{names} now: {program}. In this run, the restart and its waits took {}.",
                    millis(*duration_ms)
                ),
                false,
            )
        }
        Fact::Canary { totals } if totals.lost + totals.duplicated > 0 => {
            (format!("Canary: {}", canary_figures(totals)), true)
        }
        Fact::Began | Fact::Canary { .. } => return None,
    })
}

const INTERRUPTED: &str =
    "The run is interrupted after this time. A node that it has stopped stays down until a later run starts it.";

fn timeline(procedure: &Procedure, journal: &[Entry]) -> Vec<Line> {
    let mut lines = Vec::new();
    let mut is_running = false;
    for (index, entry) in journal.iter().enumerate() {
        match entry.fact {
            Fact::RunBegan { .. } if std::mem::replace(&mut is_running, true) => {
                let Entry { at_ms, step, .. } = journal[index - 1];
                lines.push(Line { at_ms, step, text: INTERRUPTED.to_owned(), is_bad: true });
            }
            Fact::RunEnded | Fact::Paused { .. } => is_running = false,
            _ => {}
        }
        lines.extend(sentence(procedure, entry).map(|(text, is_bad)| Line {
            at_ms: entry.at_ms,
            step: entry.step,
            text,
            is_bad,
        }));
    }
    lines
}

/// What each node has run since its last complete restart.
fn programs(procedure: &Procedure, journal: &[Entry]) -> Vec<String> {
    let mut setups: std::collections::BTreeMap<_, Setup> =
        procedure.nodes.keys().map(|id| (*id, Setup::Original)).collect();
    for entry in journal {
        if let Fact::Restarted { nodes, setup, .. } = &entry.fact {
            setups.extend(nodes.iter().map(|id| (*id, *setup)));
        }
    }
    setups
        .into_iter()
        .map(|(id, setup)| format!("{}: {}", procedure.node_name(id), procedure.program(id, setup)))
        .collect()
}

pub fn html(procedure: &Procedure, journal: &[Entry], kedge_version: &str, now_ms: TimestampMs) -> String {
    let lines = timeline(procedure, journal);
    let count =
        |is_counted: &dyn Fn(&Entry) -> bool| thousands(journal.iter().filter(|entry| is_counted(entry)).count());
    let completions = |direction| {
        count(&|entry| {
            matches!(entry.step, StepName::Migrate | StepName::Adopt)
                && (entry.direction, &entry.fact) == (direction, &Fact::Completed)
        })
    };
    let subject = if procedure.rolling.is_some() { "rolling operation" } else { "migration" };
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { "Runs of the " (subject) " of cluster " (procedure.cluster_id) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                header {
                    h1 { "All runs of the " (subject) }
                    p .muted {
                        "Cluster " (procedure.cluster_id) " · " (procedure.purpose()) " · written at " (date_and_time(now_ms))
                        " UTC by Kedge " (kedge_version)
                    }
                }
                main {
                    section .wide { h2 { "Summary" } dl {
                        dt { "Nodes" } dd { (programs(procedure, journal).join(" · ")) }
                        @if procedure.rolling.is_none() {
                            dt { "Copies of the metadata" } dd { (completions(Direction::Forward)) }
                            dt { "Rollbacks" } dd { (completions(Direction::Back)) }
                        }
                        dt { "Runs" } dd { (count(&|entry| matches!(entry.fact, Fact::RunBegan { .. }))) }
                        dt { "Pauses" } dd { (count(&|entry| matches!(entry.fact, Fact::Paused { .. }))) }
                        dt { "Interruptions" } dd { (lines.iter().filter(|line| line.text == INTERRUPTED).count()) }
                    } }
                    section .wide { h2 { "Canary" } p { (canary_figures(&canary_totals(journal))) } (chart(journal)) }
                    section .wide { h2 { "Timeline" } div .across { table {
                        thead { tr { th { "Time (UTC)" } th { "Step" } th { "Event" } } }
                        tbody { @for line in &lines {
                            tr { td .time { (date_and_time(line.at_ms)) } td .time { (line.step) } td .text .bad[line.is_bad] { (line.text) } }
                        } }
                    } } }
                }
            }
        }
    };
    page.into_string() + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{example_clusters, layout::Layout, routes::Route};

    #[test]
    fn the_report_shows_interruptions_pauses_and_times_without_measurements() {
        let cluster = example_clusters::cluster(3, 2, 8);
        let layout = Layout::new(&cluster, Route::Combined, Default::default(), None, Default::default()).unwrap();
        let plan = Procedure::new(&layout, &Default::default(), "plan".to_owned());
        let canary = |longest_gap_ms| Fact::Canary {
            totals: CanaryTotals { acknowledged: 1, longest_gap_ms, ..Default::default() },
        };
        let began = || Fact::RunBegan { user: Some("ann".to_owned()) };
        let paused = Fact::Paused { reason: "<script>".to_owned(), down_nodes: vec![2] };
        let facts = [
            (0, began()),
            (1, canary(0)),
            (2, canary(50)),
            (8, began()),
            (9, canary(0)),
            (10, canary(100)),
            (10, paused),
        ];
        let journal = facts.map(|(second, fact)| Entry {
            at_ms: second * 1000,
            step: StepName::FirstBroker,
            direction: Direction::Forward,
            fact,
        });
        let page = html(&plan, &journal, "0.3.0", 0);
        for part in [
            "<dt>Runs</dt><dd>2</dd><dt>Pauses</dt><dd>1</dd><dt>Interruptions</dt><dd>1</dd>",
            r#"d="M100 100H100M100 50H200M900 100H900M900 0H1000""#,
            "A run by ann begins.",
            "The run pauses, with broker 2 down: &lt;script&gt;",
            "longest gap 100 ms",
        ] {
            assert!(page.contains(part), "{part}");
        }
    }
}
