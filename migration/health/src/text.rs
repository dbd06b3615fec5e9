//! The status as text for a terminal. Its length does not grow with the cluster. Pure.

use kedge_report::{
    format::date_and_time,
    view::{self, counted, printable, wrapped},
};

use crate::{
    lines::{self, COLUMNS, DETAILS_SHOWN},
    problems::Problem,
    status::Status,
};

/// The JSON has all nodes.
const NODES_SHOWN: usize = 20;
/// A longer text of a node is cut.
const DETAIL_CHARS_MAX: usize = 300;
const INDENT: &str = "          ";

/// The whole screen: the verdict, the problems, an overview and the nodes.
pub fn screen(status: &Status) -> String {
    let cluster = status.cluster_id.as_ref().map(|id| format!("cluster {id} · ")).unwrap_or_default();
    let headline = format!("{cluster}{} UTC", date_and_time(status.checked_at_ms));
    let mut text = wrapped(&format!("{:<10}", status.health.name().to_uppercase()), &headline);
    text.extend(status.problems.iter().map(|it| format!("\n{}", problem(it))));
    let overview = lines::overview(status);
    if !overview.is_empty() {
        text.push('\n');
        text.extend(overview.iter().map(|(label, line)| parts(&format!("{:<13}", label.to_lowercase()), line)));
    }
    if !status.nodes.is_empty() {
        text.push('\n');
        text.push_str(&nodes(status));
    }
    text
}

/// Wraps a line of the overview, if possible between its parts.
fn parts(label: &str, line: &str) -> String {
    let mut rows: Vec<String> = Vec::new();
    for part in line.split(" · ") {
        match rows.last_mut() {
            Some(row) if label.len() + format!("{row} · {part}").chars().count() <= view::WIDTH => {
                *row += &format!(" · {part}")
            }
            _ => rows.push(part.to_owned()),
        }
    }
    let blanks = " ".repeat(label.len());
    rows.iter().enumerate().map(|(index, row)| wrapped(if index == 0 { label } else { &blanks }, row)).collect()
}

fn problem(problem: &Problem) -> String {
    let mut text = wrapped(&format!("{:<10}", problem.severity.name()), &problem.title);
    text.extend(lines::partitions_of(problem).map(|names| wrapped("  which   ", &names)));
    text.push_str(&wrapped("  cause   ", &problem.cause));
    for detail in problem.details.iter().take(DETAILS_SHOWN) {
        text.push_str(&wrapped("  detail  ", &String::from_iter(detail.chars().take(DETAIL_CHARS_MAX))));
    }
    if problem.details.len() > DETAILS_SHOWN {
        text.push_str(&format!("{INDENT}--json has more\n"));
    }
    text + &wrapped("  next    ", &problem.advice) + &view::command(INDENT, &problem.command)
}

fn nodes(status: &Status) -> String {
    let mut shown = lines::nodes_by_urgency(status);
    shown.truncate(NODES_SHOWN);
    shown.sort_by_key(|node| node.id);
    let mut rows = vec![COLUMNS.map(str::to_uppercase)];
    rows.extend(shown.iter().map(|node| lines::row(status, node).map(printable)));
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let widths: [usize; COLUMNS.len()] = std::array::from_fn(width);
    let line = |row: &[String; COLUMNS.len()]| {
        let cells = String::from_iter(row.iter().zip(widths).map(|(cell, width)| format!("{cell:<width$}  ")));
        format!("{}\n", cells.trim_end())
    };
    let mut text = String::from_iter(rows.iter().map(line));
    if status.nodes.len() > shown.len() {
        text.push_str(&format!("and {} (--json lists all)\n", counted(status.nodes.len() - shown.len(), "more nodes")));
    }
    text
}
