//! Which results pass a run, and whether the lists of this repository agree with each other.

use std::collections::BTreeSet;

use super::*;

const LIST: &str = "
- kind: limit
  reason: No plugins.
  fails_with: [cannot load]
  tests: ['A#plugin[1,3]', 'B#plugin']
- kind: wording
  reason: Other words.
  assertions: ['A.scala:7']
  tests: ['A#words']
- kind: not-run
  reason: Timing.
  tests: ['A#slow']
";

fn result(test: &str, failure: Option<&str>) -> TestResult {
    TestResult { test: test.to_owned(), mode: Mode::KRaft, failure: failure.map(str::to_owned), panics: Vec::new() }
}

fn as_listed() -> Vec<TestResult> {
    vec![
        result("A#plugin[1]", Some("A.scala:3: cannot load a class")),
        result("A#plugin[2]", None),
        result("A#plugin[3]", Some("A.scala:3: cannot load a class")),
        result("A#words", Some("only the wording of a message differs")),
        result("A#wordsOfAnotherTest", None),
        TestResult { mode: Mode::None, ..result("A#unit", None) },
    ]
}

fn verdict(selected: &[&str], results: &[TestResult]) -> Verdict {
    Verdict::of(selected, results, &serde_yaml_ng::from_str(LIST).unwrap())
}

#[test]
fn a_run_with_exactly_the_listed_failures_passes() {
    let verdict = verdict(&["A"], &as_listed());
    assert_eq!(verdict.problems, []);
    assert_eq!(verdict.passed(), 2, "a test without a node does not count");
    assert!(verdict.table().contains("does not have | 0 | 2 | 0 | 2 |"), "{}", verdict.table());
}

#[test]
fn any_other_result_fails_the_run() {
    let panicked = TestResult { panics: vec!["at x.rs".to_owned()], ..result("A#plugin[2]", None) };
    for (place, changed, problem) in [
        (1, result("A#plugin[2]", Some("cannot load")), "A#plugin[2] failed: cannot load"),
        (0, result("A#plugin[1]", None), "A#plugin[1] passed"),
        (0, result("A#plugin[1]", Some("timeout")), "A#plugin[1] is listed with the reason \"No plugins.\""),
        (3, result("A#words", Some("A.scala:9: another code")), "A#words is listed with"),
        (3, result("A#renamed", None), "A#words did not run"),
        (1, panicked, "a node panicked: at x.rs"),
    ] {
        let mut results = as_listed();
        results[place] = changed;
        let problems: Vec<String> = verdict(&["A"], &results).problems.iter().map(Problem::to_string).collect();
        assert!(problems.len() == 1 && problems[0].starts_with(problem), "{problems:?}");
    }
    assert_eq!(verdict(&["A", "C#gone"], &as_listed()).problems, [Problem::NotRun("C#gone".to_owned())]);
}

#[test]
fn the_list_names_each_test_once_and_only_from_classes_that_run() {
    let mut seen = BTreeSet::new();
    for entry in ExpectedFailures::of_kedge().0 {
        let needs_text = !matches!(entry.kind, Kind::Wording | Kind::NotRun);
        assert_eq!(!entry.fails_with.is_empty(), needs_text, "{}", entry.reason);
        for name in entry.tests {
            assert!(qualified(&name).is_some(), "classes.txt does not have the class of {name}");
            assert!(seen.insert(name.clone()), "{name} is listed twice");
        }
    }
    let simple_names: BTreeSet<_> = classes().collect();
    assert_eq!(simple_names.len(), classes().count(), "results name a class without its package");
}
