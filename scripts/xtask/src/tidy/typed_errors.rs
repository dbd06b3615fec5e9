//! An error that crosses a crate of the product has a type. A caller that gets only text ends up searching it for words, and then a
//! file name or a reworded message changes what the caller decides.

use super::{Finding, Tree, purity::product_files};

pub(crate) fn check(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, file) in product_files(tree) {
        for result in file.outline.public_results.iter().filter(|result| result.is_error_text) {
            let what = "a public error is only text: give it a type, or make this item pub(crate)";
            findings.push(Finding::new(path, result.line, "text-error", what));
        }
    }
    findings
}
