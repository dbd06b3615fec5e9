//! Apache Kafka's own integration tests against Kedge. `cargo xtask apache-tests` runs it.

use std::process::ExitCode;

use clap::Parser;
use kedge_harness::{
    apache_tests::{RECORDED_COUNTS, Run, classes, qualified},
    network::NoNamespaces,
};
use kedge_real_parts::TestSite;

const COUNTS_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/apache-tests/counts.md");
const PAGE_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/compatibility.md");

/// Runs the unchanged integration tests of Apache Kafka 3.9.2 against Kedge processes. It needs root, for network namespaces. Exit code 0
/// only if the failures are exactly those of compat-tests/apache-tests/expected-failures.yaml
#[derive(Parser)]
#[command(name = "cargo xtask apache-tests")]
struct Arguments {
    /// CLASS or CLASS#METHOD, without the package. By default, all classes run, and a run that passes updates docs/compatibility.md
    #[arg(value_name = "TEST", value_parser = known_test)]
    tests: Vec<String>,
    /// How many classes run at the same time
    #[arg(long, value_name = "N", default_value_t = Run::JVMS, value_parser = clap::value_parser!(u8).range(1..=64))]
    jvms: u8,
    /// Tests Apache Kafka instead, to tell a fault of Kedge from one of the test or the machine
    #[arg(long)]
    apache: bool,
    /// Continues a test after a failed assertion, so that its file shows all of them
    #[arg(long)]
    keep_going: bool,
}

fn known_test(test: &str) -> Result<String, &'static str> {
    qualified(test).map(|_| test.to_owned()).ok_or("compat-tests/apache-tests/classes.txt does not have this class")
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let runs_all = arguments.tests.is_empty();
    let tests: Vec<&str> =
        if runs_all { classes().collect() } else { arguments.tests.iter().map(String::as_str).collect() };
    let site = TestSite::new("apache-tests").unwrap();
    println!("Each class writes its results, stack traces and logs to {}/results", site.directory().display());
    let run =
        Run { tests: &tests, jvms: arguments.jvms, against_apache: arguments.apache, keep_going: arguments.keep_going };
    let verdict = match run.execute(&site) {
        Ok(verdict) => verdict,
        Err(NoNamespaces(reason)) => {
            eprintln!("This machine does not permit network namespaces: {reason}");
            return ExitCode::FAILURE;
        }
    };
    // The table counts only tests that have started a Kedge node.
    if !arguments.apache {
        println!("\n{}", verdict.table());
    }
    if !verdict.problems.is_empty() {
        site.keep();
        verdict.problems.iter().for_each(|problem| println!("{problem}"));
        return ExitCode::FAILURE;
    }
    println!("No unexpected result.");
    if runs_all && !arguments.apache {
        let page = std::fs::read_to_string(PAGE_FILE).unwrap();
        std::fs::write(PAGE_FILE, page.replace(RECORDED_COUNTS, &verdict.table())).unwrap();
        std::fs::write(COUNTS_FILE, verdict.table()).unwrap();
        for half in 0..2 {
            let file = std::path::Path::new(COUNTS_FILE).with_file_name(format!("counts-{half}.md"));
            std::fs::write(file, verdict.half(half).table()).unwrap();
        }
    }
    ExitCode::SUCCESS
}
