//! Which results pass a run, and whether the lists of this repository agree with each other.

use std::collections::BTreeSet;

use super::*;

const LIST: &str = "
- kind: limit
  reason: No plugins.
  fails_with:
    cannot load: ['A#plugin[1,3]']
    no such class: ['B#plugin']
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
    Verdict::of(&Suite::KAFKA_3, selected, results, &ExpectedFailures::parse(LIST).unwrap())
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
        (0, result("A#plugin[1]", Some("no such class")), "A#plugin[1] is listed with"),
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
fn a_list_that_lets_a_test_fail_in_several_ways_is_refused() {
    for (fields, problem) in [
        ("fails_with: [one, two], tests: ['A#a', 'A#b']", "expected a map"),
        ("fails_with: {one: ['A#a']}, tests: ['A#b']", "`fails_with` instead"),
        ("tests: ['A#a']", "`fails_with` instead"),
        ("fails_with: {'': ['A#a']}", "an empty text"),
        ("fails_with: {one: ['A#a'], two: ['A#a']}", "A#a is listed twice"),
        ("fails_with: {one: ['A#a'], two: ['A#a[2]']}", "A#a[2] is listed twice"),
        ("fails_with: {one: ['A#a[1,2]'], two: ['A#a']}", "A#a is listed twice"),
    ] {
        let error = ExpectedFailures::parse(&format!("- {{kind: limit, reason: Why, {fields}}}")).unwrap_err();
        assert!(error.to_string().contains(problem), "{fields}: {error}");
    }
}

#[test]
fn the_list_names_only_tests_of_classes_that_run() {
    for suite in Suite::ALL {
        for listed in suite.expected_failures().tests {
            assert!(suite.qualified(&listed.test).is_some(), "classes.txt does not have the class of {}", listed.test);
        }
        let simple_names: BTreeSet<_> = suite.classes().collect();
        assert_eq!(simple_names.len(), suite.classes().count(), "results name a class without its package");
    }
}

#[test]
fn a_timed_class_is_known_by_its_name_and_its_methods() {
    let suite = &Suite::KAFKA_4;
    assert_eq!(suite.qualified("UserQuotaTest").as_deref(), Some("kafka.api.UserQuotaTest"));
    let tests = ["UserQuotaTest", "UserQuotaTest#testThrottledRequest", "MetadataRequestTest"];
    assert_eq!(tests.map(|test| suite.is_timed(test)), [true, true, false]);
}
