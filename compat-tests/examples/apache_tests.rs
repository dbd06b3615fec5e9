//! Apache Kafka's own integration tests against Kedge. `cargo xtask apache-tests` runs it.

use std::process::ExitCode;

use clap::Parser;
use kedge_harness::{
    apache_tests::{Run, Suite, Verdict},
    network::NoNamespaces,
};
use kedge_real_parts::TestSite;

const PAGE_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/compatibility.md");

/// Runs the unchanged integration tests of Apache Kafka against Kedge processes. It needs root, for network namespaces. Exit code 0
/// only if the failures are exactly those of the release's expected-failures.yaml in compat-tests/apache-tests
#[derive(Parser)]
#[command(name = "cargo xtask apache-tests")]
struct Arguments {
    /// The release whose tests run: 4.4.0, or 3.9.2, which also tests ZooKeeper mode
    #[arg(long, value_name = "VERSION", default_value = Suite::KAFKA_4.version, value_parser = suite)]
    kafka: &'static Suite,
    /// CLASS or CLASS#METHOD, without the package. By default, all classes run, and a run that passes updates docs/compatibility.md
    #[arg(value_name = "TEST")]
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

fn suite(version: &str) -> Result<&'static Suite, &'static str> {
    Suite::ALL.into_iter().find(|suite| suite.version == version).ok_or("there is no suite of this release")
}

fn record_counts(suite: &Suite, verdict: &Verdict) {
    let page = std::fs::read_to_string(PAGE_FILE).unwrap();
    std::fs::write(PAGE_FILE, page.replace(suite.recorded_counts, &verdict.table())).unwrap();
    std::fs::write(suite.directory().join("counts.md"), verdict.table()).unwrap();
    for half in 0..2 {
        std::fs::write(suite.directory().join(format!("counts-{half}.md")), verdict.half(half).table()).unwrap();
    }
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let suite = arguments.kafka;
    if let Some(unknown) = arguments.tests.iter().find(|test| suite.qualified(test).is_none()) {
        eprintln!("compat-tests/apache-tests/{}/classes.txt does not have the class of {unknown}", suite.version);
        return ExitCode::FAILURE;
    }
    let runs_all = arguments.tests.is_empty();
    let tests: Vec<&str> =
        if runs_all { suite.classes().collect() } else { arguments.tests.iter().map(String::as_str).collect() };
    let site = TestSite::new("apache-tests").unwrap();
    println!("Each class writes its results, stack traces and logs to {}/results", site.directory().display());
    let run = Run {
        suite,
        tests: &tests,
        jvms: arguments.jvms,
        against_apache: arguments.apache,
        keep_going: arguments.keep_going,
    };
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
        record_counts(suite, &verdict);
    }
    ExitCode::SUCCESS
}
