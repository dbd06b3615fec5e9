//! `expected-failures.yaml`: the tests that do not pass, and why. The file's first lines describe its format.

use std::collections::BTreeMap;

use serde::Deserialize;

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
    /// Kedge lacks the feature, as `docs/limits.md` or `docs/metrics.md` says.
    Limit,
    /// The test works only with a broker in its own JVM.
    Jvm,
    /// The test is not run, because its result depends on timing or chance.
    NotRun,
}

/// Tests that fail for the same reason, as the file has them.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    kind: Kind,
    reason: String,
    /// Each text, with the tests whose failure must contain it.
    #[serde(default)]
    fails_with: BTreeMap<String, Vec<String>>,
    /// With [`Kind::Wording`], the assertions after which a test continues, as `File.scala:line`.
    #[serde(default)]
    assertions: Vec<String>,
    /// The tests of the two kinds that have no text.
    #[serde(default)]
    tests: Vec<String>,
}

/// One test that does not pass.
#[derive(Clone, Debug)]
pub(super) struct Expected {
    /// `Class#method`, or `Class#method[1]` for one of its invocations.
    pub(super) test: String,
    pub(super) kind: Kind,
    pub(super) reason: String,
    /// What its failure must contain, if its kind has a text.
    text: Option<String>,
}

impl Expected {
    pub(super) fn explains(&self, failure: &str) -> bool {
        match &self.text {
            Some(text) => failure.contains(text),
            None => self.kind == Kind::Wording && failure == ONLY_WORDING,
        }
    }
}

/// Why the file is refused.
#[derive(Debug, thiserror::Error)]
pub(super) enum Malformed {
    #[error(transparent)]
    Syntax(#[from] serde_yaml_ng::Error),
    #[error("\"{0}\": the kinds wording and not-run have `tests`, and all others have `fails_with` instead")]
    WrongField(String),
    #[error("\"{0}\": an empty text would match every failure")]
    EmptyText(String),
    #[error("{0} is listed twice, but a test may fail in only one way")]
    Twice(String),
}

/// The whole list. Each test is in it once, so no test can fail with the text of another.
#[derive(Clone, Debug, Default)]
pub struct ExpectedFailures {
    pub(super) tests: Vec<Expected>,
    assertions: Vec<String>,
}

impl ExpectedFailures {
    pub(super) fn parse(yaml: &str) -> Result<ExpectedFailures, Malformed> {
        let entries: Vec<Entry> = serde_yaml_ng::from_str(yaml)?;
        let mut list = ExpectedFailures::default();
        for Entry { kind, reason, fails_with, assertions, tests } in entries {
            let has_text = !matches!(kind, Kind::Wording | Kind::NotRun);
            if fails_with.is_empty() == has_text || tests.is_empty() != has_text {
                return Err(Malformed::WrongField(reason));
            }
            if fails_with.keys().any(|text| text.trim().is_empty()) {
                return Err(Malformed::EmptyText(reason));
            }
            for (text, names) in fails_with.into_iter().map(|(text, names)| (Some(text), names)).chain([(None, tests)])
            {
                for test in names.iter().flat_map(|name| invocations(name)) {
                    if list.tests.iter().any(|other| includes(&other.test, &test) || includes(&test, &other.test)) {
                        return Err(Malformed::Twice(test));
                    }
                    list.tests.push(Expected { test, kind, reason: reason.clone(), text: text.clone() });
                }
            }
            list.assertions.extend(assertions);
        }
        Ok(list)
    }

    /// The tests that must not be run.
    pub fn excluded(&self) -> Vec<String> {
        self.tests.iter().filter(|it| it.kind == Kind::NotRun).map(|it| it.test.clone()).collect()
    }

    /// The assertions that only compare the text of a message.
    pub fn wording_assertions(&self) -> &[String] {
        &self.assertions
    }

    pub(super) fn tests_that_fail(&self) -> impl Iterator<Item = String> {
        self.tests.iter().filter(|it| it.kind != Kind::NotRun).map(|it| it.test.clone())
    }

    pub(super) fn entry_for(&self, test: &str) -> Option<&Expected> {
        self.tests.iter().find(|it| includes(&it.test, test))
    }
}

/// The file may list several invocations at once, as `Class#method[1,3]`.
fn invocations(name: &str) -> Vec<String> {
    match name.trim_end_matches(']').split_once('[') {
        Some((method, numbers)) => numbers.split(',').map(|number| format!("{method}[{number}]")).collect(),
        None => vec![name.to_owned()],
    }
}
