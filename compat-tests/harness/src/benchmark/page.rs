//! The tables of `docs/benchmarks.md`.

use super::{Conditions, Line, Outcome, Spread, System};

/// The chart's file, beside the page.
pub const CHART_FILE: &str = "benchmarks.svg";

const END: &str = "<!-- /measured -->";
const NOT_MEASURED: &str = "–";
const VALUE_COLUMNS: &str = "Kedge | Apache Kafka 3.9.2 | Apache Kafka 4.4.0 | Factor to 3.9.2 | Factor to 4.4.0";

/// The conditions of the run, the main figures with their chart, and all figures. A run with a baseline has a single table.
pub fn to_markdown(outcome: &Outcome) -> String {
    let mut text = introduction(outcome);
    if outcome.conditions.baseline_sha256.is_some() {
        text += "\n| Case | Figure | Rounds | Kedge | Baseline | Factor to the baseline |\n|---|---|---|---|---|---|\n";
        text.extend(outcome.lines.iter().map(|line| row(line, System::KEDGE_AND_BASELINE)));
        return text;
    }
    let main_row = |line: &Line| {
        let ratio = |system| line.ratio(system).map(factor);
        Some(format!("| {} | {} |\n", line.headline.as_ref()?, values(line, System::ALL, ratio)))
    };
    let main_rows: String = outcome.lines.iter().filter_map(main_row).collect();
    if !main_rows.is_empty() {
        text += &format!(
            "\n## Main figures\n\n![A bar chart of the following table]({CHART_FILE})\n\n\
             | Figure | {VALUE_COLUMNS} |\n|---|---|---|---|---|---|\n{main_rows}"
        );
    }
    let with_loop = outcome.lines.iter().filter(|line| line.rounds.contains_key(&System::Loop));
    let loop_rows: String = with_loop.map(|line| row(line, &[System::Kedge, System::Loop])).collect();
    if !loop_rows.is_empty() {
        text += &format!(
            "\n## Compared with the reference loop\n\n\
             | Case | Figure | Rounds | Kedge | Reference loop | Factor to the loop |\n|---|---|---|---|---|---|\n{loop_rows}"
        );
    }
    if !main_rows.is_empty() {
        text += "\n## Detailed figures\n";
    }
    text += &format!("\n| Case | Figure | Rounds | {VALUE_COLUMNS} |\n|---|---|---|---|---|---|---|---|\n");
    text.extend(outcome.lines.iter().map(|line| row(line, System::ALL)));
    text
}

/// The conditions of the run, and Kedge's factors to the newest Apache Kafka, the worst first.
pub fn to_ranking(outcome: &Outcome) -> String {
    let with_factor = |line| Some((Line::ratio(line, System::Apache4)?.median, line));
    let mut ranked: Vec<(f64, &Line)> = outcome.lines.iter().filter_map(with_factor).collect();
    ranked.sort_by(|(one, _), (other, _)| one.total_cmp(other));
    let count_from = |least: f64| ranked.iter().filter(|(factor, _)| *factor >= least).count();
    let rows: String = ranked.iter().map(|(_, line)| row(line, System::WITHOUT_APACHE_3)).collect();
    format!(
        "{}Of {} figures, {} have a factor of at least 1, and {} of at least 2.\n\n\
         | Case | Figure | Rounds | Kedge | Apache Kafka 4.4.0 | Factor |\n|---|---|---|---|---|---|\n{rows}",
        introduction(outcome),
        ranked.len(),
        count_from(1.0),
        count_from(2.0),
    )
}

fn introduction(outcome: &Outcome) -> String {
    let Conditions { machine, commit, binary_sha256, baseline_sha256, size_percent, foreign_percent, .. } =
        &outcome.conditions;
    let build = match (baseline_sha256, commit) {
        // Neither binary has to come from this source tree.
        (Some(baseline), _) => format!("the binary `{binary_sha256:.12}` and the baseline `{baseline:.12}` (SHA-256)"),
        (None, Some(commit)) => format!("commit `{commit}`"),
        (None, None) => "an uncommitted build".to_owned(),
    };
    let scrub =
        outcome.conditions.scrub_mib_per_second.map_or(String::new(), |rate| format!(", with `--scrub {rate}`"));
    let size = if *size_percent == 100 { String::new() } else { format!(", at {size_percent} % of each case's size") };
    format!(
        "Measured in one run on {}, with {build}, on {machine}{size}{scrub}.\n\
         Rounds that were repeated because other processes used more than {foreign_percent} % of the machine: {}.\n",
        outcome.date, outcome.discarded_rounds
    )
}

/// The page with the results of a suite replaced, or `None` if it has no place for them.
pub fn into_page(page: &str, suite: &str, markdown: &str) -> Option<String> {
    let begin = begin_of(suite);
    let (before, rest) = page.split_once(&begin)?;
    let (_, after) = rest.split_once(END)?;
    Some(format!("{before}{begin}\n{markdown}{END}{after}"))
}

fn begin_of(suite: &str) -> String {
    format!("<!-- measured: the {suite} suite, by cargo xtask bench --write -->")
}

/// With a comma between thousands.
pub fn grouped(number: usize) -> String {
    match number / 1000 {
        0 => number.to_string(),
        thousands => format!("{},{:03}", grouped(thousands), number % 1000),
    }
}

fn row(line: &Line, systems: &[System]) -> String {
    let rounds = line.rounds.get(&System::Kedge).map_or(0, Vec::len);
    let with_range = |ratio: Spread| match rounds {
        1 => factor(ratio),
        _ => format!("{} ({}–{})", factor(ratio), short(ratio.lowest), short(ratio.highest)),
    };
    let values = values(line, systems, |system| line.ratio(system).map(with_range));
    format!("| `{}` | {} | {rounds} | {values} |\n", line.case, line.figure)
}

/// The median, unless the rounds disagree about which system is better.
fn factor(ratio: Spread) -> String {
    if ratio.lowest < 1.0 && ratio.highest > 1.0 {
        "no clear difference".to_owned()
    } else {
        format!("{} ×", short(ratio.median))
    }
}

/// The median of each system, and then Kedge's factor to each of the others.
fn values(line: &Line, systems: &[System], ratio: impl Fn(System) -> Option<String>) -> String {
    let medians = systems.iter().map(|system| line.spread(*system).map(|values| short(values.median)));
    let cells = medians.chain(systems.iter().copied().filter(|system| *system != System::Kedge).map(ratio));
    cells.map(|cell| cell.unwrap_or_else(|| NOT_MEASURED.to_owned())).collect::<Vec<_>>().join(" | ")
}

/// Three digits are more than a benchmark can know.
pub(super) fn short(value: f64) -> String {
    match value {
        // A quotient of a CPU time that was too short for the kernel's clock.
        value if !value.is_finite() => NOT_MEASURED.to_owned(),
        value if value >= 100.0 => grouped(value.round() as usize),
        value if value >= 10.0 => format!("{value:.1}"),
        value => format!("{value:.2}"),
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{Figure, Round, lines, tests::outcome},
        *,
    };

    #[test]
    fn a_baseline_takes_the_place_of_apache_kafka() {
        let figures = |value| vec![Figure::less("p99, ms", value).headline("Latency")];
        let round = |kedge| Round::from([(System::Kedge, figures(kedge)), (System::Baseline, figures(2.0))]);
        let mut outcome = Outcome { lines: lines("latency", &[1.0, 4.0, 2.5].map(round)), ..outcome() };
        outcome.conditions.baseline_sha256 = Some("0123456789abcdef".to_owned());
        outcome.conditions.scrub_mib_per_second = Some(4);
        let text = to_markdown(&outcome);
        assert!(text.contains("the baseline `0123456789ab`") && text.contains("`--scrub 4`"), "{text}");
        assert!(
            text.ends_with("| `latency` | p99, ms | 3 | 2.50 | 2.00 | no clear difference (0.50–2.00) |\n"),
            "{text}"
        );
        assert!(!text.contains("Apache"), "{text}");
    }

    #[test]
    fn rounds_on_both_sides_of_1_give_no_factor_and_the_loop_has_its_own_table() {
        let figures = |value| vec![Figure::more("MB", value).headline("Produce")];
        let round = |kedge| {
            [System::Loop].iter().chain(System::ALL).copied().zip([8.0, kedge, 1.0, 3.0].map(figures)).collect()
        };
        let text = to_markdown(&Outcome { lines: lines("produce", &[2.0, 4.0, 6.0].map(round)), ..outcome() });
        assert!(text.contains("| Produce | 4.00 | 1.00 | 3.00 | 4.00 × | no clear difference |\n"), "{text}");
        assert!(text.contains("| `produce` | MB | 3 | 4.00 | 8.00 | 0.50 × (0.25–0.75) |\n"), "{text}");
    }

    #[test]
    fn a_run_of_another_size_or_without_a_commit_says_so() {
        let mut outcome = outcome();
        outcome.conditions = Conditions { commit: None, size_percent: 10, ..outcome.conditions };
        let text = to_markdown(&outcome);
        let expected = "with an uncommitted build, on 2 × AMD EPYC, 24 GiB, Linux 6.18, at 10 % of each case's size.";
        assert!(text.contains(expected), "{text}");
    }

    #[test]
    fn a_ranking_begins_with_the_worst_factor() {
        let figures = |[a, b, c]: [f64; 3]| vec![Figure::less("a", a), Figure::less("b", b), Figure::more("c", c)];
        let round =
            Round::from([(System::Kedge, figures([1.0, 4.0, 3.0])), (System::Apache4, figures([3.0, 2.0, 2.0]))]);
        let text = to_ranking(&Outcome { lines: lines("wide", &[round]), ..outcome() });
        assert!(text.contains("Of 3 figures, 2 have a factor of at least 1, and 1 of at least 2."), "{text}");
        let names = text.lines().filter_map(|row| row.strip_prefix("| `wide` | ")?.get(..1));
        assert_eq!(names.collect::<String>(), "bca");
    }

    #[test]
    fn the_columns_name_every_system() {
        assert!(VALUE_COLUMNS.split(" | ").take(3).eq(System::ALL.iter().map(|system| system.name())));
    }

    #[test]
    fn thousands_are_grouped() {
        assert_eq!([0, 999, 8_000, 1_000_050].map(grouped), ["0", "999", "8,000", "1,000,050"]);
    }

    #[test]
    fn a_quotient_of_zero_is_no_figure() {
        assert_eq!([f64::INFINITY, f64::NAN].map(short), [NOT_MEASURED; 2]);
    }

    #[test]
    fn the_tables() {
        insta::assert_snapshot!(to_markdown(&outcome()));
    }

    #[test]
    fn the_results_of_one_suite_are_replaced_and_nothing_else() {
        let part = |suite, results| format!("{}\n{results}\n{END}\n", begin_of(suite));
        let page =
            |main, other| format!("# Benchmarks\n{}text\n{}## Method\n", part("main", main), part("other", other));
        assert_eq!(into_page(&page("old", "old"), "main", "new\n"), Some(page("new", "old")));
        assert_eq!(into_page(&page("old", "old"), "other", "new\n"), Some(page("old", "new")));
        assert_eq!(into_page("# Benchmarks\n", "main", ""), None);
    }
}
