//! The table as `docs/benchmarks.md` has it.

use std::fmt::Write;

use super::{Limit, Line, Outcome, Spread};

const BEGIN: &str = "<!-- measured: cargo xtask bench --write -->";
const END: &str = "<!-- /measured -->";
const HEAD: &str = "| Case | Figure | Kedge | Apache Kafka | Kedge is better |\n|---|---|---|---|---|\n";

/// What was measured on, the figures, and the machine's limits.
pub fn to_markdown(outcome: &Outcome) -> String {
    let [kedge, apache] = &outcome.versions;
    let Outcome { machine, size_percent, thrown_away, foreign_percent, .. } = outcome;
    let is_compared = outcome.lines.iter().any(|line| line.apache.is_some());
    let systems = if is_compared { format!("{kedge} and {apache}") } else { kedge.clone() };
    let size = if *size_percent == 100 { String::new() } else { format!(", at {size_percent} % of each case's size") };
    let mut text = format!(
        "{systems} on {machine}{size}. Rounds thrown away because others had more than {foreign_percent} % of the machine: \
         {thrown_away}.\n\n{HEAD}"
    );
    text.extend(outcome.lines.iter().map(row));
    text += "\n| Limit of the machine | GB per CPU-second |\n|---|---|\n";
    for (limit, values) in &outcome.limits {
        let _ = writeln!(text, "| {} | {} |", words(*limit), spread(values, ""));
    }
    text
}

/// The page with the measured part replaced, or `None` if it has no place for it.
pub fn into_page(page: &str, markdown: &str) -> Option<String> {
    let (before, rest) = page.split_once(BEGIN)?;
    let (_, after) = rest.split_once(END)?;
    Some(format!("{before}{BEGIN}\n{markdown}{END}{after}"))
}

/// The page with the rows of the cases of `lines` replaced, and all rows in that order of cases; `None` if it has no table.
pub fn rows_into_page(page: &str, lines: &[Line], order: &[&str]) -> Option<String> {
    let (before, rest) = page.split_once(BEGIN)?;
    let (intro, rest) = rest.split_once(HEAD)?;
    let old: Vec<&str> = rest.split_inclusive('\n').take_while(|row| row.starts_with('|')).collect();
    let after = rest.strip_prefix(&old.concat())?;
    let is_of = |row: &str, case: &str| row.starts_with(&format!("| `{case}` |"));
    let kept = old.into_iter().filter(|row| !lines.iter().any(|line| is_of(row, line.case)));
    let mut rows: Vec<String> = kept.map(str::to_owned).chain(lines.iter().map(row)).collect();
    rows.sort_by_key(|row| order.iter().position(|case| is_of(row, case)).unwrap_or(order.len()));
    Some(format!("{before}{BEGIN}{intro}{HEAD}{}{after}", rows.concat()))
}

/// With a comma between thousands.
pub fn grouped(number: usize) -> String {
    match number / 1000 {
        0 => number.to_string(),
        thousands => format!("{},{:03}", grouped(thousands), number % 1000),
    }
}

fn row(line: &Line) -> String {
    let share = line.share_of_limit.map_or(String::new(), |share| format!(" ({:.0} % of the limit)", share * 100.0));
    let apache = line.apache.map_or("–".to_owned(), |apache| short(apache.median));
    let ratio = line.ratio.map_or("–".to_owned(), |ratio| spread(&ratio, " ×"));
    format!("| `{}` | {} | {}{share} | {apache} | {ratio} |\n", line.case, line.figure, short(line.kedge.median))
}

fn words(limit: Limit) -> &'static str {
    match limit {
        Limit::Checksum => "checksum (CRC-32C)",
        Limit::Copy => "copy in memory",
        Limit::Write => "write to a file's cached pages",
        Limit::Sendfile => "sendfile from cached pages to a loopback socket, the sender's part",
        Limit::Receive => "receive from a loopback socket",
    }
}

fn spread(values: &Spread, unit: &str) -> String {
    format!("{}{unit} ({}–{})", short(values.median), short(values.lowest), short(values.highest))
}

/// Three digits are more than a benchmark can know.
fn short(value: f64) -> String {
    match value {
        value if value >= 100.0 => format!("{value:.0}"),
        value if value >= 10.0 => format!("{value:.1}"),
        value => format!("{value:.2}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::benchmark::{Figure, Round, lines};

    fn alone(case: &'static str, value: f64) -> Vec<Line> {
        lines(case, &[Round { kedge: vec![Figure::less("s", value)], apache: None }], &[])
    }

    #[test]
    fn a_run_of_kedge_alone_at_another_size_says_so() {
        let outcome = Outcome { lines: alone("large", 2.0), size_percent: 10, ..super::super::tests::outcome() };
        let text = to_markdown(&outcome);
        assert!(
            text.starts_with("Kedge 0.1.0 on 2 × AMD EPYC, 24 GiB, Linux 6.18, at 10 % of each case's size."),
            "{text}"
        );
        assert!(text.contains("| `large` | s | 2.00 | – | – |\n"), "{text}");
    }

    #[test]
    fn rows_of_some_cases_take_their_place_and_leave_the_rest() {
        let page = |rows: &str| format!("top\n{BEGIN}\nmachine\n\n{HEAD}{rows}\n| Limit |\n{END}\n| `a` | how |\n");
        let old = page("| `a` | 1 |\n| `a` | 2 |\n| `a-b` | 4 |\n| `a-b` | 3 |\n| `d` | 5 |\n");
        let new =
            page("| `a` | s | 1.00 | – | – |\n| `a-b` | 4 |\n| `a-b` | 3 |\n| `c` | s | 2.00 | – | – |\n| `d` | 5 |\n");
        let (lines, order) = ([alone("a", 1.0), alone("c", 2.0)].concat(), ["a", "a-b", "c", "d"]);
        assert_eq!(rows_into_page(&old, &lines, &order), Some(new));
        assert_eq!(rows_into_page("# Benchmarks\n", &lines, &order), None);
    }

    #[test]
    fn thousands_are_grouped() {
        assert_eq!([0, 999, 8_000, 1_000_050].map(grouped), ["0", "999", "8,000", "1,000,050"]);
    }

    #[test]
    fn the_table() {
        insta::assert_snapshot!(to_markdown(&super::super::tests::outcome()));
    }

    #[test]
    fn the_measured_part_of_the_page_is_replaced_and_nothing_else() {
        let page = format!("# Benchmarks\n\n{BEGIN}\nold\n{END}\n\n## Method\n");
        let written = into_page(&page, "| new |\n").unwrap();
        assert_eq!(written, format!("# Benchmarks\n\n{BEGIN}\n| new |\n{END}\n\n## Method\n"));
        assert_eq!(into_page(&written, "| new |\n").unwrap(), written);
        assert_eq!(into_page("# Benchmarks\n", ""), None);
    }
}
