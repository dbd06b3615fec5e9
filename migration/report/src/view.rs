//! How numbers, times and problems are shown: plain text, no colour, 80 columns.

pub use crate::format::{progress, span, thousands, time_of_day};
use kedge_migration::{codes, node_api::ProblemView, plural};

/// Columns of a screen.
pub const WIDTH: usize = 80;
/// Printed once below the problems that preflight and status list.
pub const EXPLAIN_HINT: &str = "To look up a KM code, run: kedge explain CODE\n";
/// Places shown of one problem; the count says how many there are.
const PLACES_SHOWN: usize = 8;

/// Escapes control characters, so that text from other users cannot add lines or send commands to the terminal.
pub fn printable(text: impl std::fmt::Display) -> String {
    let escape = |c: char| if c.is_control() { c.escape_default().to_string() } else { c.to_string() };
    text.to_string().chars().map(escape).collect()
}

/// Text in lines of at most [`WIDTH`] columns: the first begins with `label`, the others with as many blanks.
pub fn wrapped(label: &str, text: &str) -> String {
    let indent = label.chars().count();
    let (mut lines, mut line, mut is_first) = (String::new(), label.to_owned(), true);
    for word in text.split_whitespace().map(printable) {
        let gap = usize::from(!is_first);
        if !is_first && line.chars().count() + gap + word.chars().count() > WIDTH {
            lines.push_str(line.trim_end());
            lines.push('\n');
            line = " ".repeat(indent);
        } else if !is_first {
            line.push(' ');
        }
        line.push_str(&word);
        is_first = false;
    }
    lines + line.trim_end() + "\n"
}

/// A command that can be pasted into a shell. It is continued with a backslash before an option that does not fit.
pub fn command(indent: &str, command: &str) -> String {
    let mut lines = vec![String::new()];
    for (index, part) in printable(command).split(" --").enumerate() {
        let line = lines.last_mut().expect("there is one");
        match index {
            0 => *line = format!("{indent}{part}"),
            _ if line.chars().count() + part.chars().count() + " -- \\".len() <= WIDTH => {
                line.push_str(&format!(" --{part}"))
            }
            _ => lines.push(format!("{indent}    --{part}")),
        }
    }
    lines.join(" \\\n") + "\n"
}

/// One word for a POSIX shell.
pub fn quoted(word: &str) -> String {
    match word.chars().all(|c| c.is_ascii_alphanumeric() || "._-:,/@".contains(c)) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

/// A problem: code and what, where, why, what to do.
pub fn problem(problem: &ProblemView) -> String {
    let is_of_handover = codes::find(&problem.code).is_some_and(|row| row.code.is_of_handover());
    let command = if is_of_handover { "handover check --json" } else { "preflight --json" };
    problem_of(command, problem)
}

/// Such as `1,200 partitions` or `1 partition`.
pub fn counted(count: impl Copy + TryInto<i64>, plural: &str) -> String {
    format!("{} {}", thousands(count), plural::noun(count, plural))
}

/// Such as `12 topics · 1,200 partitions`.
pub fn counts(counts: &[(usize, &str)]) -> String {
    let counts: Vec<String> = counts.iter().map(|(count, what)| counted(*count, what)).collect();
    counts.join(" · ")
}

/// `command` lists all places of the problem.
fn problem_of(command: &str, problem: &ProblemView) -> String {
    let count = if problem.count > 1 { format!(" ({})", thousands(problem.count)) } else { String::new() };
    let mut text = wrapped(&format!("    {}  ", problem.code), &format!("{}{count}", problem.title));
    let mut line = |label: &str, what: &str| {
        if !what.is_empty() {
            text.push_str(&wrapped(&format!("           {label:<6}"), what));
        }
    };
    line("where", &places(command, problem));
    line("why", codes::find(&problem.code).map_or("", |row| row.cause));
    line("fix", &problem.fix);
    text
}

fn places(command: &str, problem: &ProblemView) -> String {
    let shown: Vec<&str> = problem.places.iter().take(PLACES_SHOWN).map(String::as_str).collect();
    // Where things are only counted, the one place is the count.
    let is_cut = problem.places.len() > 1;
    let more = if is_cut { problem.count.saturating_sub(shown.len()) } else { 0 };
    let more = if more > 0 { format!(", and {} more ({command} lists all)", thousands(more)) } else { String::new() };
    format!("{}{more}", shown.join(", "))
}

/// Problems under `BLOCK` and `warn`, the worst last, where the eye is.
pub fn problems(problems: &[ProblemView]) -> String {
    grouped(problems, problem)
}

/// The same for a command whose own `--json` lists all places.
pub fn own_problems(problems: &[ProblemView]) -> String {
    grouped(problems, |found| problem_of("--json", found))
}

fn grouped(problems: &[ProblemView], problem: fn(&ProblemView) -> String) -> String {
    let mut text = String::new();
    for (label, is_blocking) in [("warn", false), ("BLOCK", true)] {
        let of_kind: Vec<&ProblemView> = problems.iter().filter(|problem| problem.is_blocking == is_blocking).collect();
        if !of_kind.is_empty() {
            text.push_str(&format!("  {label:<7} {}\n", of_kind.len()));
            of_kind.iter().for_each(|found| text.push_str(&problem(found)));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_text_is_wrapped_under_its_label() {
        let text = wrapped("why     ", &"word ".repeat(30));
        assert!(text.lines().all(|line| line.chars().count() <= WIDTH), "{text}");
        assert_eq!(text.lines().count(), 3);
        assert!(text.lines().skip(1).all(|line| line.starts_with("        word")));
        assert_eq!(wrapped("x ", ""), "x\n");
    }
}
