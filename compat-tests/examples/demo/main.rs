//! The demos, which `scripts/demo.sh` sets up and runs. Each runs one scenario on a real cluster, and exits with 0 only if nothing was
//! lost. Begin with `migration`, the default.

mod migration;
mod offline;
mod overhead;
mod spread;
mod to_apache;

use std::{process::ExitCode, time::Instant};

use clap::Parser;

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

/// Prints a step with the time since the start.
trait Say: Fn(&str) + Copy + 'static {}

impl<F: Fn(&str) + Copy + 'static> Say for F {}

fn main() -> ExitCode {
    let began = Instant::now();
    let say = move |what: &str| println!("{:>6.1} s  {what}", began.elapsed().as_secs_f32());
    match Arguments::parse() {
        Arguments { spread: true, .. } => spread::run(say),
        Arguments { to_apache: true, .. } => to_apache::run(&to_apache::KEDGE_BROKERS, say),
        Arguments { apache_brokers: true, .. } => to_apache::run(&to_apache::APACHE_BROKERS, say),
        Arguments { offline: true, .. } => offline::run(say),
        Arguments { partitions, combined, .. } => migration::run(partitions, combined, say),
    }
}
