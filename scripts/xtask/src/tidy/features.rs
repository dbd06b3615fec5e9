//! Users get what the tests have run: cargo builds each dependency once for a whole selection of packages, with the features that any of
//! them wants, so a binary that is built by itself may lack what the same code had in every test.
//!
//! For the same reason, `kedge-test-features` has to ask for all features of the tests. Otherwise `scripts/test.sh --changed` compiles
//! dependencies again for each selection of packages.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use super::Finding;
use super::arrows::{SERVER, TEST_FEATURES};

/// Features that only add functions and types: code that needs one does not compile without it.
const HARMLESS: &[(&str, &str)] = &[
    ("getrandom", "std"),
    ("getrandom", "sys_rng"),
    ("indexmap", "std"),
    ("num-traits", "std"),
    ("rustix", "thread"),
    ("tokio", "test-util"),
];

/// `name version` and its features.
type Features = BTreeMap<String, BTreeSet<String>>;

/// Compares the dependencies of the released binary with those of the tests. A workspace without a lock file is built by nobody.
pub(crate) fn check(root: &Path) -> Result<Vec<Finding>, String> {
    if !root.join("Cargo.lock").exists() {
        return Ok(Vec::new());
    }
    let released = resolved(root, &["--package", SERVER, "--edges", "normal,no-proc-macro"])?;
    // What scripts/test.sh selects, and so has downloaded.
    let selection = ["--workspace", "--exclude", "kedge-codec-differential", "--edges", "normal,dev,no-proc-macro"];
    let tested = resolved(root, &selection)?;
    let fixed = resolved(root, &["--package", TEST_FEATURES, "--edges", "normal,dev,no-proc-macro"])?;
    Ok([missing(&released, &tested), not_fixed(&fixed, &tested)].concat())
}

fn resolved(root: &Path, selection: &[&str]) -> Result<Features, String> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let output = Command::new(cargo)
        .args(["tree", "--offline", "--locked", "--prefix", "none", "--format", "{p}|{f}|"])
        .args(selection)
        .current_dir(root)
        .output()
        .map_err(|error| format!("cargo tree: {error}"))?;
    if !output.status.success() {
        return Err(format!("cargo tree: {}", String::from_utf8_lossy(&output.stderr)));
    }
    Ok(parse(&String::from_utf8_lossy(&output.stdout)))
}

/// Lines of `name vVERSION (PATH)|feature,feature|`, some more than once.
fn parse(text: &str) -> Features {
    let mut features = Features::new();
    for line in text.lines() {
        let mut parts = line.split('|');
        let (package, list) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
        let package = package.split_whitespace().take(2).collect::<Vec<_>>().join(" ");
        let list = list.split(',').filter(|feature| !feature.is_empty()).map(str::to_string);
        features.entry(package).or_default().extend(list);
    }
    features
}

fn missing(released: &Features, tested: &Features) -> Vec<Finding> {
    let mut findings = Vec::new();
    // What a feature of our own does stands in its manifest.
    for (package, has) in released.iter().filter(|(package, _)| !package.starts_with("kedge-")) {
        let name = package.split(' ').next().unwrap_or_default();
        let only_tests = tested.get(package).into_iter().flatten().map(String::as_str);
        let matters =
            |feature: &&str| !has.contains(*feature) && *feature != "default" && !HARMLESS.contains(&(name, *feature));
        let only_tests: Vec<&str> = only_tests.filter(matters).collect();
        if !only_tests.is_empty() {
            let what = format!(
                "{package} has {} in tests and not in the released binary: name it in [workspace.dependencies], or take it from \
                 the crate that only tests use",
                only_tests.join(", ")
            );
            findings.push(Finding::new("Cargo.toml", 1, "features", what));
        }
    }
    findings
}

fn not_fixed(fixed: &Features, tested: &Features) -> Vec<Finding> {
    let finding = |(package, has): (&String, &BTreeSet<String>)| {
        let lacking: Vec<&str> = tested.get(package)?.difference(has).map(String::as_str).collect();
        let what =
            format!("the tests build {package} with {}: add the dependency that asks for it", lacking.join(", "));
        (!lacking.is_empty()).then(|| Finding::new("scripts/features/Cargo.toml", 1, "features", what))
    };
    fixed.iter().filter_map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_feature_that_only_tests_have_is_found() {
        let released =
            parse("kedge-server v0.1.0 (/here)||\nregex v1.0.0|std|\ntokio v1.0.0|net|\nregex v1.0.0|std| (*)\n");
        let tested = parse("regex v1.0.0|std,unicode-case|\ntokio v1.0.0|net,test-util|\ninsta v1.0.0|json|\n");
        let found: Vec<String> = missing(&released, &tested).iter().map(ToString::to_string).collect();
        assert_eq!(found.len(), 1, "{found:?}");
        assert!(found[0].contains("regex v1.0.0 has unicode-case in tests"), "{found:?}");
        assert!(missing(&released, &released).is_empty());
    }

    #[test]
    fn a_feature_that_a_single_package_would_lack_is_found() {
        let fixed = parse("tokio v1.0.0|net|\n");
        let tested = parse("tokio v1.0.0|net,test-util|\ninsta v1.0.0|json|\n");
        let found: Vec<String> = not_fixed(&fixed, &tested).iter().map(ToString::to_string).collect();
        assert!(matches!(&found[..], [only] if only.contains("tokio v1.0.0 with test-util")), "{found:?}");
        assert!(not_fixed(&tested, &tested).is_empty());
    }
}
