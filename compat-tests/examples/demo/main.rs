//! The demos, which `scripts/demo.sh` sets up and runs. Each runs one scenario on a real cluster, and exits with 0 only if nothing was
//! lost. Begin with `migration`, the default.

mod console;
mod failure;
mod migration;
mod offline;
mod overhead;
mod shared;
mod spread;
mod to_apache;

use std::process::ExitCode;

use clap::Parser;

use crate::console::Console;

/// Without options, migrates a live cluster from ZooKeeper to KRaft, rolls back, migrates again, finalizes and undoes that
#[derive(Parser)]
#[group(multiple = false)]
struct Arguments {
    /// Total number of partitions. At most 1,000 of them are under load
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(5..))]
    partitions: Option<u32>,
    /// Runs the controllers in the brokers' processes
    #[arg(long)]
    combined: bool,
    /// Shows rebalancing
    #[arg(long)]
    spread: bool,
    /// Goes from Apache Kafka 2.0 to Apache Kafka 4.4
    #[arg(long)]
    to_apache: bool,
    /// Migrates Apache Kafka 3.9 brokers under Kedge controllers
    #[arg(long)]
    apache_brokers: bool,
    /// Converts a stopped cluster
    #[arg(long)]
    offline: bool,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let log = shared::report_name("demo").with_extension("log");
    let console = match Console::new(&log) {
        Ok(console) => console,
        Err(error) => {
            eprintln!("cannot write {}: {error}", log.display());
            return ExitCode::FAILURE;
        }
    };
    console.print(&format!("The details go to {}", log.display()));
    failure::explain(&console, &log, |site| match arguments {
        Arguments { spread: true, .. } => spread::run(site, &console),
        Arguments { to_apache: true, .. } => to_apache::run(site, &to_apache::KEDGE_BROKERS, &console),
        Arguments { apache_brokers: true, .. } => to_apache::run(site, &to_apache::APACHE_BROKERS, &console),
        Arguments { offline: true, .. } => offline::run(site, &console),
        Arguments { partitions, combined, .. } => migration::run(site, partitions, combined, &console),
    })
}
