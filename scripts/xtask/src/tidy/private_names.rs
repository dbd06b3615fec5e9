//! Product code takes the names of Kedge's private files from `kedge_files::names`, so that the list there is the only one.

use super::{Finding, Tree, purity::product_files};

const HOME: &str = "broker/files";

pub(crate) fn check(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, file) in product_files(tree).filter(|(path, _)| !path.starts_with(HOME)) {
        for (position, literal) in file.non_test_literals() {
            for private in kedge_files::names::all().filter(|private| spells(literal, private.name)) {
                let line = 1 + file.text[..position].matches('\n').count();
                let what = format!("{} names a private file: use its constant in kedge_files::names", private.name);
                findings.push(Finding::new(path, line, "private-name", what));
            }
        }
    }
    findings
}

/// Whether the literal contains the name, and not only a longer word that begins with it. A name that ends with a dash is a prefix.
fn spells(literal: &str, name: &str) -> bool {
    let continues = |rest: &str| rest.starts_with(|next: char| next.is_alphanumeric() || next == '-' || next == '_');
    literal.split(name).skip(1).any(|rest| name.ends_with('-') || !continues(rest))
}
