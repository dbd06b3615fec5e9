//! House rules: every module says what it is for, and no unfinished code, ignored test or overlong file or function stays.
//! A page whose commands a test runs marks all of them.

use std::path::Path;

use super::outline::Function;
use super::source::Source;
use super::{Finding, Tree};

const FILE_LINES_MAX: usize = 700;
const FUNCTION_LINES_MAX: usize = 100;
const _: () = assert!(FUNCTION_LINES_MAX < FILE_LINES_MAX);

/// Words of a comment that promise later work, and macros that stand for it.
const LEFTOVER_WORDS: &[&str] = &["FIXME", "XXX"];
const LEFTOVER_MACROS: &[&str] = &["todo", "unimplemented"];

pub(crate) fn check(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in &tree.files {
        if path.to_string_lossy().ends_with(".snap.new") {
            let what = "a snapshot waits for review: accept it as .snap or delete it";
            findings.push(Finding::new(path, 1, "snapshot", what));
        }
        if let Some(text) = text
            && path.extension().is_none_or(|e| e != "rs" && e != "md" && e != "snap")
        {
            findings.extend(check_words(path, text));
        }
        if let Some(text) = text.as_ref().filter(|_| path.extension().is_some_and(|e| e == "md")) {
            findings.extend(check_marks(path, text));
        }
    }
    for (path, file) in &tree.rust {
        findings.extend(check_header(path, file));
        findings.extend(check_words(path, &file.without_literals));
        findings.extend(check_code(path, file));
        if !path.components().any(|part| part.as_os_str() == "generated") {
            findings.extend(check_file_length(path, file));
            findings.extend(check_function_length(path, file));
        }
    }
    findings
}

/// The test of such a page refuses it too, but that may be one of the long tests.
fn check_marks(path: &Path, text: &str) -> Vec<Finding> {
    let is_run = text.lines().any(|line| line.starts_with("```sh ") && line.contains(" run="));
    let unmarked = text.lines().zip(1..).filter(|(line, _)| is_run && *line == "```sh");
    let what = "a test runs the commands of this page: mark this one with run=PHASE, and run that phase";
    unmarked.map(|(_, line)| Finding::new(path, line, "unmarked-command", what)).collect()
}

fn check_header(path: &Path, file: &Source) -> Option<Finding> {
    let says_something = file.header().first().is_some_and(|line| !line.is_empty());
    let what = "the module does not open with //!: say in its first line what it is for";
    (!says_something).then(|| Finding::new(path, 1, "header", what))
}

fn check_words(path: &Path, text: &str) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let words = line.split(|c: char| !c.is_alphanumeric() && c != '_');
        for word in words.filter(|word| LEFTOVER_WORDS.contains(word)) {
            let what = format!("{word} left over: do it now, or open an issue and say here what holds");
            findings.push(Finding::new(path, index + 1, "leftover", what));
        }
    }
    findings
}

fn check_code(path: &Path, file: &Source) -> Vec<Finding> {
    let mut findings = Vec::new();
    for two in file.tokens.windows(2) {
        let (word, next) = (two[0].text.as_str(), two[1].text.as_str());
        if next == "!" && LEFTOVER_MACROS.contains(&word) {
            let what = format!("{word}! left over: write the code, or leave the feature out altogether");
            findings.push(Finding::new(path, two[0].line, "leftover", what));
        }
    }
    for line in &file.outline.ignored_tests {
        let what = "an ignored test: make it pass or delete it; a slow one belongs to the full or long run";
        findings.push(Finding::new(path, *line, "ignored-test", what));
    }
    findings
}

fn check_file_length(path: &Path, file: &Source) -> Option<Finding> {
    let lines = file.text.lines().count();
    let what = format!("{lines} lines: make it two files (refused above {FILE_LINES_MAX})");
    (lines > FILE_LINES_MAX).then(|| Finding::new(path, 1, "long-file", what))
}

/// Lines that hold code count, but for the one-line arms of a `match`: a table is long without being hard to follow.
fn check_function_length(path: &Path, file: &Source) -> Vec<Finding> {
    let code: Vec<&str> = file.code.lines().map(str::trim).collect();
    let is_arm = |line: &str| line.contains("=>") && line.ends_with(',');
    let counts = |line: &&str| !line.is_empty() && !is_arm(line);
    let mut findings = Vec::new();
    for Function { name, lines } in &file.outline.functions {
        let count = code[lines.start() - 1..*lines.end()].iter().filter(|line| counts(line)).count();
        if count > FUNCTION_LINES_MAX {
            let what = format!(
                "fn {name} has {count} lines of code (at most {FUNCTION_LINES_MAX}): split it where a decision ends"
            );
            findings.push(Finding::new(path, *lines.start(), "long-function", what));
        }
    }
    findings
}
