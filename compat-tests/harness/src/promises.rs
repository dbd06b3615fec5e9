//! `released/promises.txt`: what users rely on, a line each. The list only grows: what stands there must be there, and what is there must
//! stand there.

use std::{collections::BTreeSet, path::Path};

use serde_json::Value;

/// Compares everything that is there now with the lines that begin with one of `kinds`.
///
/// # Panics
/// If something promised is gone; if something is new, unless `KEDGE_PROMISES=add` says that it is to be written down.
pub fn hold(kinds: &[&str], found: &BTreeSet<String>) {
    // The crates that have this module lie at different depths.
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let files = here.ancestors().map(|folder| folder.join("compat-tests/released/promises.txt"));
    let file = files.into_iter().find(|file| file.exists()).expect("the list is in the repository");
    let text = std::fs::read_to_string(&file).expect("the list can be read");
    let mut promised: BTreeSet<String> = text.lines().map(str::to_owned).collect();
    let is_ours = |line: &&String| kinds.iter().any(|kind| line.split(' ').next() == Some(kind));
    let gone: Vec<&String> = promised.iter().filter(is_ours).filter(|line| !found.contains(*line)).collect();
    assert!(gone.is_empty(), "promised to users, and gone or changed: {gone:#?}");
    let new: Vec<String> = found.difference(&promised).cloned().collect();
    if new.is_empty() {
        return;
    }
    let command = "KEDGE_PROMISES=add cargo test -p kedge-server -p kedge-migration-cli -p kedge-harness --lib promise";
    assert!(std::env::var_os("KEDGE_PROMISES").is_some(), "new, and a promise from now on; `{command}` adds {new:#?}");
    promised.extend(new);
    let lines: String = promised.iter().map(|line| format!("{line}\n")).collect();
    std::fs::write(&file, lines).expect("the list can be written");
}

/// The paths of all fields of a document; elements of lists and of maps with numbers for keys are `*`.
pub fn fields(name: &str, document: &Value) -> BTreeSet<String> {
    let below = |key: &str, value| fields(&format!("{name}.{key}"), value);
    match document {
        Value::Object(fields) => {
            let key = |key: &str| if key.parse::<i64>().is_ok() { "*".to_owned() } else { key.to_owned() };
            fields.iter().flat_map(|(name, value)| below(&key(name), value)).collect()
        }
        Value::Array(elements) if !elements.is_empty() => elements.iter().flat_map(|value| below("*", value)).collect(),
        _ => BTreeSet::from([name.to_owned()]),
    }
}
