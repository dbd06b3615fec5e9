//! The status as a part of the dashboard. The templates escape every value. Pure.

use kedge_report::dashboard::ClusterPart;
use maud::{Markup, html};

use crate::{
    cluster::State,
    lines::{self, COLUMNS, DETAILS_SHOWN},
    problems::Problem,
    status::Status,
};

/// The same problems, lines and nodes as on the terminal. The page has room for all nodes.
pub fn part(status: &Status) -> ClusterPart {
    let sections = html! {
        section #problems .wide data-live {
            h2 { "Problems" }
            @if status.problems.is_empty() { p { "None." } }
            @for it in &status.problems { (problem(it)) }
        }
        section #overview .wide data-live {
            h2 { "Overview" }
            dl { @for (label, line) in lines::overview(status) { dt { (label) } dd { (line) } } }
        }
        section .wide {
            h2 { "Nodes" }
            div .scroll tabindex="0" { div #nodes data-live { (nodes(status)) } }
        }
    };
    ClusterPart { health: status.health.name(), checked_at_ms: status.checked_at_ms, sections }
}

fn problem(problem: &Problem) -> Markup {
    let severity = problem.severity.name();
    html! {
        div .problem {
            h3 .text { span .(severity) { (severity) } " " (problem.title) }
            @if let Some(names) = lines::partitions_of(problem) { p .text { (names) } }
            p .text { (problem.cause) }
            @for detail in problem.details.iter().take(DETAILS_SHOWN) { p .text .muted { (detail) } }
            p .text { strong { "Next: " } (problem.advice) }
            pre { code { (problem.command) } }
        }
    }
}

fn nodes(status: &Status) -> Markup {
    html! {
        table {
            thead { tr { @for column in COLUMNS { th { (column) } } } }
            tbody {
                @for node in lines::nodes_by_urgency(status) {
                    tr .bad[node.state() != State::Up] { @for cell in lines::row(status, node) { td .time { (cell) } } }
                }
            }
        }
    }
}
