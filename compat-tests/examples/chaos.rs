//! A migration on real processes under random faults. `cargo xtask chaos` runs it.

use std::{process::ExitCode, time::Duration};

use clap::Parser;
use kedge_compat_tests::chaos::schedule::Schedule;
use kedge_harness::chaos::Plant;
use kedge_real_parts::TestSite;

/// Migrates a cluster forward, back and to its end under partitions, pauses, kills, power losses and rolling restarts, and checks
/// what its clients saw. It needs root, for network namespaces and loop devices. Exit code 0 only if every check has passed
#[derive(Parser)]
#[command(name = "cargo xtask chaos")]
struct Arguments {
    /// Decides the faults, their targets and their times
    #[arg(long, value_name = "N")]
    seed: u64,
    /// The planned duration, which slow recoveries lengthen. A replay needs the same value
    #[arg(long, value_name = "M", default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=1440))]
    minutes: u32,
    /// Also does this damage, so that the run has to fail
    #[arg(long, value_name = "DAMAGE")]
    plant: Option<Plant>,
    /// Only prints the schedule
    #[arg(long)]
    dry_run: bool,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let schedule = Schedule::new(arguments.seed, Duration::from_secs(60) * arguments.minutes);
    println!("{schedule}");
    if arguments.dry_run {
        return ExitCode::SUCCESS;
    }
    let site = TestSite::new(&format!("chaos-{}", arguments.seed)).unwrap();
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
        Err(kedge_harness::chaos::NoLinkFaults(reason)) => {
            eprintln!("This machine does not permit network namespaces with nftables: {reason}");
            ExitCode::FAILURE
        }
    }
}
