//! Kedge's development tasks, run as `cargo xtask TASK`. Begin with `Task`, which lists them, and `main`, which calls each one's module.

mod codegen;
mod examples;
mod fuzz;
mod tidy;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Parser, Subcommand};

#[derive(Parser)]
#[command(name = "cargo xtask", about = "Kedge's automation")]
struct Arguments {
    #[command(subcommand)]
    command: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Write broker/protocol/src/generated/ from broker/protocol/schemas/
    Codegen {
        /// Write nothing; fail on the first stale file
        #[arg(long)]
        check: bool,
    },
    /// Check the rules of the house: arrows, purity, headers, leftovers, lengths, named tests
    Tidy {
        /// The repository to check; by default this one
        #[arg(long)]
        root: Option<PathBuf>,
    },
    /// Fuzz the parsers with libFuzzer
    Fuzz(fuzz::Options),
    /// Measure Kedge and Apache Kafka side by side; `cargo xtask bench --help` says how
    #[command(disable_help_flag = true)]
    Bench {
        /// What the benchmark takes
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Run the compatibility matrix, or try a cluster with its clients; `cargo xtask compat --help` says how
    #[command(disable_help_flag = true)]
    Compat {
        /// What the runner takes
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Run Apache Kafka's own integration tests against Kedge; `cargo xtask apache-tests --help` says how
    #[command(disable_help_flag = true)]
    ApacheTests {
        /// What the runner takes
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Migrate a cluster of real processes under random faults; `cargo xtask chaos --help` says how
    #[command(disable_help_flag = true)]
    Chaos {
        /// What the runner takes
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
}

fn main() -> ExitCode {
    let result = match Arguments::parse().command {
        Task::Codegen { check } => codegen::run(check),
        Task::Bench { arguments } => examples::run(&repository(), "bench", &arguments),
        Task::Compat { arguments } => examples::run(&repository(), "compat", &arguments),
        Task::ApacheTests { arguments } => examples::run(&repository(), "apache_tests", &arguments),
        Task::Chaos { arguments } => examples::run(&repository(), "chaos", &arguments),
        Task::Fuzz(options) => fuzz::run(&repository(), &options),
        Task::Tidy { root } => tidy::run(&root.unwrap_or_else(repository)),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            eprintln!("{message}");
            ExitCode::FAILURE
        }
    }
}

/// The root of the repository this program was built in.
fn repository() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors().nth(2).expect("xtask lies in scripts/xtask").to_path_buf()
}
