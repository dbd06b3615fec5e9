//! A migration on real processes under faults and operator errors. `cargo xtask chaos` runs it.

use std::{process::ExitCode, time::Duration};

use clap::{ArgMatches, Args, CommandFactory, FromArgMatches, Parser, ValueEnum, error::ErrorKind};
use kedge_harness::{
    chaos::{
        Plant,
        scenario::Scenario,
        schedule::{LogLosses, Schedule},
        set,
    },
    network::NoNamespaces,
};
use kedge_real_parts::TestSite;

const ABOUT: &str = "Takes a cluster along one route to KRaft, under faults and operator errors, and checks what its clients saw. \
    It needs root, for network namespaces and loop devices. The exit code is 0 only if every check has passed";

#[derive(Parser)]
#[command(name = "cargo xtask chaos")]
struct Arguments {
    /// Decides the faults, their targets and their times, and each value of the scenario that no flag gives
    #[arg(long, value_name = "N", required_unless_present = "run")]
    seed: Option<u64>,
    /// Takes the seed and the scenario from this row of compat-tests/harness/src/chaos/set.txt
    #[arg(long, value_name = "N", conflicts_with_all = ["seed", "minutes", "data_loss", "Scenario"])]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=set::size() as u64))]
    run: Option<u64>,
    /// Adds rounds until the run has taken this long. A replay needs the same value
    #[arg(long, value_name = "M", default_value_t = 0, value_parser = clap::value_parser!(u32).range(..=1440))]
    minutes: u32,
    /// In most rounds, one broker loses or damages records, or its disk is full or hangs, under any other faults
    #[arg(long)]
    data_loss: bool,
    /// No voter loses its metadata log. --data-loss implies this
    #[arg(long, conflicts_with = "run")]
    keep_metadata_logs: bool,
    /// Instead of a migration, Apache Kafka 4.4 creates a secured cluster, which becomes Kedge and Apache Kafka again
    #[arg(long, conflicts_with_all = ["run", "minutes", "data_loss", "keep_metadata_logs", "Scenario"])]
    round_trip: bool,
    /// Also does this damage, so that the run has to fail
    #[arg(long, value_name = "DAMAGE")]
    plant: Option<Plant>,
    /// Only prints the schedule
    #[arg(long)]
    dry_run: bool,
}

/// The arguments, and an optional flag for each dimension of a scenario.
fn command() -> clap::Command {
    let command = Scenario::augment_args(Arguments::command().next_help_heading("Scenario"));
    let optional = Scenario::dimensions()
        .into_iter()
        .fold(command, |it, dimension| it.mut_arg(dimension.id, |flag| flag.required(false)));
    optional.about(ABOUT).long_about(None)
}

fn schedule(arguments: &Arguments, matches: &ArgMatches) -> Schedule {
    let Some(seed) = arguments.seed else { return arguments.run.and_then(set::run).expect("clap has checked it") };
    if arguments.round_trip {
        return Schedule::round_trip(seed);
    }
    let given = |id: &str| Some(matches.get_raw(id)?.next()?.to_string_lossy().into_owned());
    let scenario = Scenario::choose(seed, given)
        .unwrap_or_else(|error| command().error(ErrorKind::ArgumentConflict, error).exit());
    let duration = Duration::from_secs(60) * arguments.minutes;
    if !arguments.data_loss {
        let schedule = Schedule::new(scenario, seed, duration);
        if arguments.keep_metadata_logs {
            return schedule;
        }
        return schedule.with_log_losses(LogLosses::One).with_log_losses_in_handover(LogLosses::One);
    }
    let needs = "--data-loss needs --brokers 3, a route with Kedge brokers, and --faults other than clock";
    Schedule::with_data_loss(scenario, seed, duration)
        .unwrap_or_else(|| command().error(ErrorKind::ArgumentConflict, needs).exit())
}

fn main() -> ExitCode {
    let matches = command().get_matches();
    let arguments = Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let schedule = schedule(&arguments, &matches);
    if arguments.plant.is_some_and(|plant| !plant.fits(&schedule.scenario)) {
        command().error(ErrorKind::ArgumentConflict, "this --plant needs --brokers 3").exit();
    }
    // The first line has the flags that repeat the run.
    if arguments.minutes > 0 {
        print!("--minutes={} ", arguments.minutes);
    }
    if arguments.data_loss {
        print!("--data-loss ");
    }
    if arguments.keep_metadata_logs {
        print!("--keep-metadata-logs ");
    }
    if let Some(plant) = arguments.plant.and_then(|plant| plant.to_possible_value()) {
        print!("--plant={} ", plant.get_name());
    }
    println!("{schedule}");
    if arguments.dry_run {
        return ExitCode::SUCCESS;
    }
    let site = TestSite::new(&format!("chaos-{}", schedule.seed)).unwrap();
    match kedge_harness::chaos::run(&site, &schedule, arguments.plant) {
        Ok(summary) if summary.anomalies.is_empty() => {
            print!("\n{summary}");
            ExitCode::SUCCESS
        }
        Ok(summary) => {
            site.keep();
            println!("\n{summary}The logs and the history are in {}", site.directory().display());
            ExitCode::FAILURE
        }
        Err(NoNamespaces(reason)) => {
            eprintln!("This machine does not permit network namespaces with nftables: {reason}");
            ExitCode::FAILURE
        }
    }
}
