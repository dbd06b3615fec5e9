//! Runs Apache Kafka's own integration tests, and judges the results. `compat-tests/apache-tests` has the lists and the Java code.
//!
//! Start with [`Run`] and [`Verdict::of`]. A run passes only if its failures are exactly those of [`ExpectedFailures`].

mod expected;
mod run;
mod suite;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde::Deserialize;

pub use expected::{ExpectedFailures, Kind};
pub use run::Run;
pub use suite::Suite;

/// The kind of cluster that a test has started.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// Brokers on ZooKeeper.
    ZooKeeper,
    /// Brokers and separate controllers.
    KRaft,
    /// At least one node is both a broker and a controller.
    Combined,
    /// The test has started no node.
    None,
}

impl Mode {
    fn heading(self) -> &'static str {
        match self {
            Mode::ZooKeeper => "ZooKeeper",
            Mode::KRaft => "KRaft",
            Mode::Combined => "KRaft with combined nodes",
            Mode::None => "No node",
        }
    }
}

/// One line of a class's `results.jsonl`.
#[derive(Clone, Debug, Deserialize)]
pub struct TestResult {
    /// `Class#method` or `Class#method[invocation]`. It is only `Class` if the set-up of the whole class has failed.
    pub test: String,
    /// The cluster that it has started.
    pub mode: Mode,
    /// Where and why it has failed, if it has.
    pub failure: Option<String>,
    /// The lines of its nodes' logs that report a panic.
    pub panics: Vec<String>,
}

/// A reason for which a run fails.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// The test is not in the list.
    #[error("{test} failed: {failure}")]
    Unlisted {
        /// Its name.
        test: String,
        /// Where and why.
        failure: String,
    },
    /// The test is in the list, which expects another failure.
    #[error("{test} is listed with the reason \"{reason}\", but failed in another way: {failure}")]
    OtherFailure {
        /// Its name.
        test: String,
        /// What the list says.
        reason: String,
        /// Where and why.
        failure: String,
    },
    /// The list is out of date.
    #[error("{0} passed; remove it from expected-failures.yaml")]
    Passed(String),
    /// A selected or listed test has no result.
    #[error("{0} did not run; check its name")]
    NotRun(String),
    /// A test can pass although a node has panicked.
    #[error("a node panicked: {0}")]
    Panic(String),
}

/// The outcome of a run.
#[derive(Debug)]
pub struct Verdict {
    suite: &'static Suite,
    /// The run passes if there are none.
    pub problems: Vec<Problem>,
    /// The number of tests by half, outcome and mode. The outcome is `None` for a test that has passed.
    counts: BTreeMap<(usize, Option<Kind>, Mode), usize>,
}

impl Verdict {
    /// Judges the results of the `selected` tests, each of which is `Class` or `Class#method`.
    pub fn of(
        suite: &'static Suite,
        selected: &[&str],
        results: &[TestResult],
        expected: &ExpectedFailures,
    ) -> Verdict {
        let mut verdict = Verdict { suite, problems: Vec::new(), counts: BTreeMap::new() };
        for result in results {
            verdict.problems.extend(result.panics.iter().cloned().map(Problem::Panic));
            match judge(result, expected) {
                Ok(outcome) => {
                    *verdict.counts.entry((suite.half_of(&result.test), outcome, result.mode)).or_default() += 1
                }
                Err(problem) => verdict.problems.push(problem),
            }
        }
        let listed = expected.tests_that_fail().filter(|test| selected.iter().any(|name| includes(name, test)));
        let must_run = selected.iter().map(|name| (*name).to_owned()).chain(listed);
        let missing = must_run.filter(|name| !results.iter().any(|result| includes(name, &result.test)));
        verdict.problems.extend(missing.map(Problem::NotRun));
        verdict
    }

    /// The counts of one [half](Suite::half_of) of the classes.
    pub fn half(&self, half: usize) -> Verdict {
        let counts = self.counts.clone().into_iter().filter(|((of_half, ..), _)| *of_half == half).collect();
        Verdict { suite: self.suite, problems: Vec::new(), counts }
    }

    /// The number of tests that have started a node and passed.
    pub fn passed(&self) -> usize {
        self.row(None).sum()
    }

    /// The counts as a Markdown table.
    pub fn table(&self) -> String {
        let line = |cells: Vec<String>| format!("| {} |\n", cells.join(" | "));
        let modes = self.suite.modes.iter().map(|mode| mode.heading());
        let mut table = line(["Result"].into_iter().chain(modes).chain(["Total"]).map(str::to_owned).collect());
        table += &("|---".repeat(self.suite.modes.len() + 2) + "|\n");
        for (outcome, label) in [
            (None, "**Passed**"),
            (Some(Kind::Wording), "Passed, except for the wording of an error message"),
            (Some(Kind::Difference), "Failed on a deliberate difference"),
            (Some(Kind::Limit), "Failed on a feature that Kedge does not have"),
            (Some(Kind::Jvm), "Cannot finish, because it needs the JVM's internals, JMX or a mock clock"),
        ] {
            let counts = self.row(outcome).chain([self.row(outcome).sum()]).map(|count| count.to_string());
            table += &line([label.to_owned()].into_iter().chain(counts).collect());
        }
        table
    }

    fn row(&self, outcome: Option<Kind>) -> impl Iterator<Item = usize> {
        self.suite
            .modes
            .iter()
            .map(move |&mode| (0..2).filter_map(|half| self.counts.get(&(half, outcome, mode))).sum())
    }
}

/// The kind of a test's expected failure, or `None` if it has passed as it should.
fn judge(result: &TestResult, expected: &ExpectedFailures) -> Result<Option<Kind>, Problem> {
    let test = result.test.clone();
    match (result.failure.clone(), expected.entry_for(&result.test)) {
        (None, None) => Ok(None),
        (None, Some(_)) => Err(Problem::Passed(test)),
        (Some(failure), None) => Err(Problem::Unlisted { test, failure }),
        (Some(failure), Some(entry)) if entry.explains(&failure) => Ok(Some(entry.kind)),
        (Some(failure), Some(entry)) => Err(Problem::OtherFailure { test, reason: entry.reason.clone(), failure }),
    }
}

/// Whether `test` is `name` itself, one of its methods or one of its invocations.
fn includes(name: &str, test: &str) -> bool {
    test.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with(['#', '[']))
}
