//! Kedge and Apache Kafka side by side: each case on one system after the other, round after round. `cargo xtask bench` runs it.

mod cases;
mod changes;
mod connection;
mod distance;
mod lost_quorum;
mod machine;
mod nodes;
mod secured;
mod single;
mod tools;
mod trio;

use std::{
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
    process::ExitCode,
    time::Instant,
};

use clap::{
    Parser, ValueEnum,
    builder::{PathBufValueParser, TypedValueParser},
};
use kedge_harness::benchmark::{
    CHART_FILE, Conditions, Figure, Outcome, Round, System, into_page, lines, to_markdown, to_ranking, to_svg,
};
use kedge_real_parts::{KedgeProcess, TestSite};

use self::{
    cases::{Case, Measure, Subject, Suite, Turn},
    machine::Binary,
};

/// Measures Kedge and Apache Kafka, or two Kedge binaries, in turn, and prints a table (Markdown)
#[derive(Parser)]
#[command(name = "cargo xtask bench")]
struct Arguments {
    /// Only this case; may be given more than once
    #[arg(long = "case", value_name = "NAME", value_parser = cases::all().map(|case| case.name).collect::<Vec<_>>())]
    cases: Vec<String>,
    /// Only the cases of this suite
    #[arg(long, conflicts_with = "cases")]
    suite: Option<Suite>,
    /// Measures only Kedge
    #[arg(long)]
    alone: bool,
    /// Compares Kedge with this other Kedge binary instead of Apache Kafka
    #[arg(long, value_name = "BINARY", conflicts_with = "alone")]
    #[arg(value_parser = PathBufValueParser::new().try_map(Binary::read))]
    baseline: Option<Binary>,
    /// Makes each Kedge broker scrub all the time, at up to this many MiB per second; not in migrations, the handover, topics-* and the disk faults
    #[arg(long, value_name = "MIB", value_parser = clap::value_parser!(u16).range(1..))]
    scrub: Option<u16>,
    /// Rounds of each case that count; by default what the case says
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    rounds: Option<u16>,
    /// A round counts if others have used no more than this share of the machine, in percent
    #[arg(long, value_name = "PERCENT", default_value_t = 5.0)]
    foreign: f64,
    /// How much work is done, from 1 to 1000 percent: to try a case, or to see how its cost grows
    #[arg(long, value_name = "PERCENT", default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=1000))]
    size: u16,
    /// Saves every value to this file after each case
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Continues the run that --json has saved, with the cases that it lacks; refuses if a binary, the machine, --scrub, --size or --foreign has changed
    #[arg(long, requires = "json")]
    resume: bool,
    /// Runs the main and the wide suite, replaces the results in this page, and writes their chart beside it; this needs a committed source tree
    #[arg(long, value_name = "PAGE", conflicts_with_all = ["size", "cases", "suite", "alone", "baseline", "scrub"])]
    write: Option<PathBuf>,
}

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            eprintln!("{message}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &Arguments) -> Result<(), String> {
    let mut run = Run { arguments, began: Instant::now(), outcome: initial_outcome(arguments)? };
    let by_default = if arguments.write.is_some() { Suite::PUBLISHED } else { Suite::value_variants() };
    let suites = arguments.suite.as_ref().map_or(by_default, std::slice::from_ref);
    if let Some(page) = &arguments.write {
        // Before hours of work.
        run.outcome.conditions.commit.as_ref().ok_or("--write needs a source tree without uncommitted changes")?;
        suites.iter().try_for_each(|suite| with_results(page, *suite, "").map(drop))?;
    }
    let is_selected = |case: &&Case| arguments.cases.is_empty() || arguments.cases.iter().any(|it| it == case.name);
    for case in suites.iter().flat_map(|suite| suite.cases()).filter(is_selected) {
        if run.outcome.lines.iter().any(|line| line.case == case.name) {
            continue;
        }
        let rounds = run.rounds(case)?;
        run.outcome.lines.extend(lines(case.name, &rounds));
        run.outcome.lines.sort_by_key(|line| cases::all().position(|case| case.name == line.case));
        if let Some(file) = &arguments.json {
            write(file, &(serde_json::to_string_pretty(&run.outcome).expect("its keys are strings") + "\n"))?;
        }
    }
    let is_ranked = arguments.suite == Some(Suite::Wide) && !arguments.alone && arguments.baseline.is_none();
    println!("{}", if is_ranked { to_ranking(&run.outcome) } else { to_markdown(&run.outcome) });
    if let Some(page) = &arguments.write {
        suites.iter().try_for_each(|suite| publish(page, *suite, run.outcome.clone()))?;
    }
    Ok(())
}

/// Replaces the results of one suite.
fn publish(page: &Path, suite: Suite, mut outcome: Outcome) -> Result<(), String> {
    outcome.lines.retain(|line| suite.cases().iter().any(|case| case.name == line.case));
    if suite != Suite::Main && outcome.lines.iter().any(|line| line.headline.is_some()) {
        return Err("a case with a headline has to be in the main suite".to_owned());
    }
    let markdown = if suite == Suite::Wide { to_ranking(&outcome) } else { to_markdown(&outcome) };
    write(page, &with_results(page, suite, &markdown)?)?;
    match suite {
        Suite::Main => write(&page.with_file_name(CHART_FILE), &to_svg(&outcome)),
        Suite::Wide | Suite::Other => Ok(()),
    }
}

/// An empty outcome, or the one to resume.
fn initial_outcome(arguments: &Arguments) -> Result<Outcome, String> {
    let conditions = Conditions {
        machine: machine::describe(),
        commit: machine::commit(),
        binary_sha256: Binary::read(KedgeProcess::binary().unwrap()).unwrap().sha256,
        baseline_sha256: arguments.baseline.as_ref().map(|baseline| baseline.sha256.clone()),
        scrub_mib_per_second: arguments.scrub,
        size_percent: arguments.size,
        foreign_percent: arguments.foreign,
    };
    let empty = Outcome { date: machine::today(), conditions, discarded_rounds: 0, lines: Vec::new() };
    let Some(file) = arguments.json.as_ref().filter(|_| arguments.resume) else { return Ok(empty) };
    let saved: Outcome = match fs::read(file) {
        Ok(bytes) => serde_json::from_slice(&bytes).map_err(|error| format!("{}: {error}", file.display()))?,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(empty),
        Err(error) => return Err(format!("{}: {error}", file.display())),
    };
    match saved.conditions.first_difference(&empty.conditions) {
        Some(difference) => {
            Err(format!("cannot resume {}: {difference} has changed since the run began", file.display()))
        }
        None => Ok(saved),
    }
}

fn with_results(page: &Path, suite: Suite, markdown: &str) -> Result<String, String> {
    let text = fs::read_to_string(page).map_err(|error| format!("{}: {error}", page.display()))?;
    into_page(&text, suite.name(), markdown).ok_or_else(|| format!("{} has no place for the results", page.display()))
}

fn write(file: &Path, text: &str) -> Result<(), String> {
    fs::write(file, text).map_err(|error| format!("{}: {error}", file.display()))
}

/// What is known so far.
struct Run<'a> {
    arguments: &'a Arguments,
    began: Instant,
    outcome: Outcome,
}

impl Run<'_> {
    /// As many rounds as are wanted. One with other load is repeated, but not more often than that.
    fn rounds(&mut self, case: &Case) -> Result<Vec<Round>, String> {
        let wanted = self.arguments.rounds.map_or(case.rounds, usize::from);
        let systems = match self.arguments.baseline {
            Some(_) => System::KEDGE_AND_BASELINE,
            None if self.arguments.alone => System::ONLY_KEDGE,
            None => case.systems,
        };
        let mut turns: Vec<(System, Turn)> =
            systems.iter().map(|system| (*system, self.begin(case, *system))).collect();
        let mut rounds = Vec::new();
        let mut discarded = 0;
        while rounds.len() < wanted {
            let round = turns.iter_mut().map(|(system, turn)| Some((*system, self.turn(case, *system, turn)?)));
            match round.collect() {
                Some(round) => rounds.push(round),
                None if discarded < wanted => discarded += 1,
                None => {
                    return Err("other processes use this machine: wait for them, or allow more with --foreign".into());
                }
            }
        }
        self.outcome.discarded_rounds += discarded;
        Ok(rounds)
    }

    fn begin(&self, case: &Case, system: System) -> Turn {
        let name = format!("bench-{}", case.name);
        let size = self.arguments.size.into();
        let scrub_mib_per_second = self.arguments.scrub;
        let baseline = self.arguments.baseline.clone().filter(|_| system == System::Baseline);
        let subject = move || {
            let site = TestSite::new(&name).unwrap();
            if let Some(baseline) = &baseline {
                site.set_variable("KEDGE_BIN", &baseline.path.to_string_lossy());
            }
            Subject { site, system, size, scrub_mib_per_second }
        };
        match case.measure {
            Measure::Anew(measure) => Box::new(move || measure(&subject())),
            Measure::Warm(begin) => begin(subject()),
        }
    }

    /// One system's figures, unless others used the machine meanwhile.
    fn turn(&self, case: &Case, system: System, turn: &mut Turn) -> Option<Vec<Figure>> {
        machine::prepare_memory();
        let before = machine::usage();
        let figures = turn();
        let foreign = machine::foreign_percent(&before);
        let counts = foreign <= self.arguments.foreign;
        let verdict = if counts { "" } else { ": discarded" };
        let elapsed = self.began.elapsed().as_secs_f32();
        eprintln!("{elapsed:>6.1} s  {} on {}; other load {foreign:.1} %{verdict}", case.name, system.name());
        for figure in &figures {
            eprintln!("{:>20.3}  {}", figure.value, figure.name);
        }
        counts.then_some(figures)
    }
}
