//! `expected-failures.yaml`: the tests that do not pass, and why. The file's first lines describe its format.

use serde::{Deserialize, Deserializer};

use super::includes;

/// What the Java runner reports for a test whose only failed assertions are listed as comparisons of text.
const ONLY_WORDING: &str = "only the wording of a message differs";

/// Why a test does not pass.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// Kedge words an error message differently. All other assertions of the test hold.
    Wording,
    /// Kedge behaves differently on purpose, as `docs/limits.md` says.
    Difference,
    /// Kedge lacks the feature, as `docs/limits.md` says.
    Limit,
    /// The test works only with a broker in its own JVM.
    Jvm,
    /// The test is not run, because its result depends on timing or chance.
    NotRun,
}

/// Tests that fail for the same reason.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Entry {
    pub(super) kind: Kind,
    pub(super) reason: String,
    /// The failure must contain one of these texts.
    #[serde(default)]
    pub(super) fails_with: Vec<String>,
    /// With [`Kind::Wording`], the assertions after which a test continues, as `File.scala:line`.
    #[serde(default)]
    assertions: Vec<String>,
    /// `Class#method`, or `Class#method[1]` for one of its invocations.
    #[serde(deserialize_with = "expand_invocations")]
    pub(super) tests: Vec<String>,
}

/// The file may list several invocations at once, as `Class#method[1,3]`.
fn expand_invocations<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    let listed = Vec::<String>::deserialize(deserializer)?;
    let expand = |test: &String| match test.trim_end_matches(']').split_once('[') {
        Some((method, invocations)) => invocations.split(',').map(|number| format!("{method}[{number}]")).collect(),
        None => vec![test.clone()],
    };
    Ok(listed.iter().flat_map(expand).collect())
}

impl Entry {
    pub(super) fn explains(&self, failure: &str) -> bool {
        match self.kind {
            Kind::Wording => failure == ONLY_WORDING,
            _ => self.fails_with.iter().any(|text| failure.contains(text)),
        }
    }
}

/// The whole list.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ExpectedFailures(pub(super) Vec<Entry>);

impl ExpectedFailures {
    /// The list of this repository.
    ///
    /// # Panics
    /// If it is malformed, which a fast test rules out.
    pub fn of_kedge() -> ExpectedFailures {
        serde_yaml_ng::from_str(include_str!("../../../apache-tests/expected-failures.yaml")).expect("a valid list")
    }

    /// The tests that must not be run.
    pub fn excluded(&self) -> Vec<String> {
        self.0.iter().filter(|entry| entry.kind == Kind::NotRun).flat_map(|entry| entry.tests.clone()).collect()
    }

    /// The assertions that only compare the text of a message.
    pub fn wording_assertions(&self) -> Vec<&str> {
        self.0.iter().flat_map(|entry| &entry.assertions).map(String::as_str).collect()
    }

    pub(super) fn tests_that_fail(&self) -> impl Iterator<Item = String> {
        self.0.iter().filter(|entry| entry.kind != Kind::NotRun).flat_map(|entry| entry.tests.clone())
    }

    pub(super) fn entry_for(&self, test: &str) -> Option<&Entry> {
        self.0.iter().find(|entry| entry.tests.iter().any(|name| includes(name, test)))
    }
}
