//! Kedge and Apache Kafka side by side: each case on one, then on the other, round after round. `cargo xtask bench` runs it.

mod cases;
mod changes;
#[path = "../../tests/real/common/mod.rs"]
mod common;
mod connection;
mod distance;
mod limits;
mod machine;
mod nodes;
mod partitions;
mod secured;
mod tools;
mod trio;

use std::{collections::BTreeMap, path::PathBuf, process::ExitCode, time::Instant};

use clap::Parser;
use kedge_compat_tests::benchmark::{
    Figure, Limit, Outcome, Round, Spread, into_page, lines, rows_into_page, to_markdown,
};
use kedge_real_parts::TestSite;

use self::{
    cases::{ALL, Case, Measure, Subject, Turn},
    nodes::System,
};

/// Measures Kedge and Apache Kafka in turn, and prints a table (Markdown)
#[derive(Parser)]
#[command(name = "cargo xtask bench")]
struct Arguments {
    /// Only this case; may be given more than once
    #[arg(long = "case", value_name = "NAME", value_parser = ALL.iter().map(|case| case.name).collect::<Vec<_>>())]
    cases: Vec<String>,
    /// Measures only Kedge
    #[arg(long)]
    alone: bool,
    /// Rounds of each case that count; by default what the case says
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    rounds: Option<u16>,
    /// A round counts if others have used no more than this share of the machine, in percent
    #[arg(long, value_name = "PERCENT", default_value_t = 5.0)]
    foreign: f64,
    /// How much work is done, in percent: to try a case, or to see how its cost grows
    #[arg(long, value_name = "PERCENT", default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=1000))]
    size: u16,
    /// Writes every value to this file
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Puts the table into this page, in the place of the one that is there; with --case only the rows of those cases
    #[arg(long, value_name = "PAGE", conflicts_with = "size")]
    write: Option<PathBuf>,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let mut run = Run::new(&arguments);
    let chosen = |case: &&Case| arguments.cases.is_empty() || arguments.cases.iter().any(|name| name == case.name);
    let rounds: Vec<(&Case, Vec<Round>)> = ALL.iter().filter(chosen).map(|case| (case, run.rounds(case))).collect();
    let outcome = run.outcome(&rounds);
    let markdown = to_markdown(&outcome);
    println!("{markdown}");
    if let Some(file) = &arguments.json {
        std::fs::write(file, serde_json::to_string_pretty(&outcome).unwrap()).unwrap();
    }
    if !run.is_whole {
        eprintln!(
            "others use this machine, and rounds are missing: wait until it is quiet, or allow more with --foreign"
        );
        return ExitCode::FAILURE;
    }
    if let Some(file) = &arguments.write {
        let page = std::fs::read_to_string(file).unwrap();
        let page = if arguments.cases.is_empty() {
            into_page(&page, &markdown)
        } else {
            rows_into_page(&page, &outcome.lines, &ALL.iter().map(|case| case.name).collect::<Vec<_>>())
        };
        std::fs::write(file, page.expect("the page has a place for the table")).unwrap();
    }
    ExitCode::SUCCESS
}

/// What is known so far.
struct Run<'a> {
    arguments: &'a Arguments,
    began: Instant,
    thrown_away: usize,
    /// Every case has its rounds.
    is_whole: bool,
    limits: BTreeMap<Limit, Vec<f64>>,
}

impl Run<'_> {
    fn new(arguments: &Arguments) -> Run<'_> {
        Run { arguments, began: Instant::now(), thrown_away: 0, is_whole: true, limits: BTreeMap::new() }
    }

    fn say(&self, what: &str) {
        eprintln!("{:>6.1} s  {what}", self.began.elapsed().as_secs_f32());
    }

    /// As many rounds as are wanted. One in which others used the machine is thrown away; after more of those than that it stops.
    fn rounds(&mut self, case: &Case) -> Vec<Round> {
        let wanted = self.arguments.rounds.map_or(case.rounds, usize::from);
        let mut kedge = self.begin(case, System::Kedge);
        let is_alone = self.arguments.alone || matches!(case.measure, Measure::Alone(_));
        let mut apache = (!is_alone).then(|| self.begin(case, System::Apache));
        let mut rounds = Vec::new();
        let mut thrown_away = 0;
        while rounds.len() < wanted && thrown_away <= wanted {
            let round = self.turn(case, System::Kedge, &mut kedge).and_then(|kedge| match &mut apache {
                Some(apache) => Some(Round { kedge, apache: Some(self.turn(case, System::Apache, apache)?) }),
                None => Some(Round { kedge, apache: None }),
            });
            match round {
                Some(round) => rounds.push(round),
                None => thrown_away += 1,
            }
        }
        self.thrown_away += thrown_away;
        self.is_whole &= rounds.len() == wanted;
        rounds
    }

    fn begin(&self, case: &Case, system: System) -> Turn {
        let (name, size) = (format!("bench-{}", case.name), self.arguments.size.into());
        let subject = move || Subject { site: TestSite::new(&name).unwrap(), system, size };
        match case.measure {
            Measure::Anew(measure) | Measure::Alone(measure) => Box::new(move || measure(&subject())),
            Measure::Warm(begin) => begin(subject()),
        }
    }

    /// One system's figures, unless others used the machine meanwhile.
    fn turn(&mut self, case: &Case, system: System, turn: &mut Turn) -> Option<Vec<Figure>> {
        let before = machine::usage();
        for (limit, value) in limits::measure() {
            self.limits.entry(limit).or_default().push(value);
        }
        let figures = turn();
        let foreign = machine::foreign_percent(&before);
        let values: Vec<String> = figures.iter().map(|it| format!("{:>20.3}  {}", it.value, it.name)).collect();
        let counts = foreign <= self.arguments.foreign;
        let verdict = if counts { "" } else { ": thrown away" };
        self.say(&format!("{} on {system:?}; others {foreign:.1} %{verdict}\n{}", case.name, values.join("\n")));
        counts.then_some(figures)
    }

    fn outcome(&self, rounds: &[(&Case, Vec<Round>)]) -> Outcome {
        let limits: Vec<(Limit, Spread)> =
            self.limits.iter().map(|(limit, values)| (*limit, Spread::of(values.iter().copied()))).collect();
        Outcome {
            machine: machine::describe(),
            versions: [machine::kedge_version(), "Apache Kafka 3.9.2".to_owned()],
            size_percent: self.arguments.size,
            thrown_away: self.thrown_away,
            foreign_percent: self.arguments.foreign,
            lines: rounds.iter().flat_map(|(case, rounds)| lines(case.name, rounds, &limits)).collect(),
            limits,
        }
    }
}
