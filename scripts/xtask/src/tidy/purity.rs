//! Pure code reaches no async runtime, clock, random source, file, socket, thread or environment, and iterates nothing
//! in random order. Checked in the pure crates, and in the files of mixed crates whose header says "Pure."; test code aside.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::arrows::{PURE_CRATES, Workspace};
use super::source::Source;
use super::{Finding, Tree};

/// Files (or folders of that name) of mixed crates that the design wants pure, whatever their header says.
const PURE_FILES: &[&str] = &[
    "broker/files/src/names",
    "metadata/zookeeper/src/znodes",
    "metadata/zookeeper/src/plan",
    "migration/src/state",
    "migration/src/decide",
    "migration/src/readiness",
    "migration/src/reconcile",
    "migration/src/verify",
    "migration/src/rollback",
    "migration/src/codes",
    "migration/src/switch",
    "migration/src/node_api",
];

const RUNTIME: &str = "an async runtime; leave waiting to the shell";
const CLOCK: &str = "a clock; take the time as an argument";
const RANDOM: &str = "a random source; take the value as an argument";
const OUTSIDE: &str = "the world outside; return what is to be done and let the shell do it";
const ORDER: &str = "a map of random order; use BTreeMap, BTreeSet or imbl::OrdMap";

/// Paths that pure code may not name, nor anything below them, and what they are.
const BANNED: &[(&str, &str)] = &[
    ("tokio", RUNTIME),
    ("tokio_util", RUNTIME),
    ("async_std", RUNTIME),
    ("async_io", RUNTIME),
    ("async_net", RUNTIME),
    ("smol", RUNTIME),
    ("futures_timer", RUNTIME),
    ("openraft", RUNTIME),
    ("zookeeper_client", RUNTIME),
    ("zookeeper_async", RUNTIME),
    ("std::time::Instant", CLOCK),
    ("std::time::SystemTime", CLOCK),
    ("std::time::UNIX_EPOCH", CLOCK),
    ("Instant::now", CLOCK),
    ("SystemTime::now", CLOCK),
    ("chrono", CLOCK),
    ("rand", RANDOM),
    ("rand_core", RANDOM),
    ("getrandom", RANDOM),
    ("fastrand", RANDOM),
    ("std::random", RANDOM),
    ("std::fs", OUTSIDE),
    ("std::net", OUTSIDE),
    ("std::os", OUTSIDE),
    ("std::env", OUTSIDE),
    ("std::process", OUTSIDE),
    ("std::thread", OUTSIDE),
    ("thread::spawn", OUTSIDE),
    ("thread::sleep", OUTSIDE),
    ("std::io::stdin", OUTSIDE),
    ("std::io::stdout", OUTSIDE),
    ("std::io::stderr", OUTSIDE),
    ("std::io::Stdin", OUTSIDE),
    ("std::io::Stdout", OUTSIDE),
    ("std::io::Stderr", OUTSIDE),
    ("rustix", OUTSIDE),
    ("libc", OUTSIDE),
    ("mio", OUTSIDE),
    ("socket2", OUTSIDE),
    ("tempfile", OUTSIDE),
    ("kedge_log::SystemClock", CLOCK),
    ("kedge_files", OUTSIDE),
    ("kedge_log::LogManager", OUTSIDE),
    ("kedge_log::PartitionLog", OUTSIDE),
    ("kedge_log::FileCache", OUTSIDE),
    ("kedge_log::OsFileSystem", OUTSIDE),
    ("kedge_log::write_atomically", OUTSIDE),
    ("kedge_metadata_store::memory", OUTSIDE),
    ("kedge_raft", OUTSIDE),
    ("kedge_zookeeper", OUTSIDE),
    ("kedge_tree_reader", OUTSIDE),
    ("kedge_migration::runtime", OUTSIDE),
];

/// A pure module of a banned crate. It is in `PURE_FILES`, so it is checked too.
const FILE_NAMES: &str = "kedge_files::names";

/// Words that need no path to be wrong.
const BANNED_WORDS: &[(&str, &str)] = &[("HashMap", ORDER), ("HashSet", ORDER), ("RandomState", ORDER)];

/// Macros that write outside.
const BANNED_MACROS: &[&str] = &["println", "print", "eprintln", "eprint", "dbg"];

/// A glob import of one of these could bring a banned name in unseen; so could another name for the root.
const OPAQUE: &[&str] = &["std", "std::io", "std::time", "std::collections", "std::collections::hash_map", "std::hash"];

pub(crate) fn check(tree: &Tree, workspace: &Workspace) -> Vec<Finding> {
    let test_files = test_files(tree);
    let mut pure = BTreeSet::new();
    let mut findings = Vec::new();
    for of in &workspace.crates {
        let source = of.folder.join("src");
        let whole = PURE_CRATES.contains(&of.name.as_str());
        let files = tree.rust.iter().filter(|(path, _)| path.starts_with(&source));
        for (path, file) in files {
            findings.extend(check_spelling(path, file));
            if whole || is_marked(tree, &source, path) {
                pure.insert(path.as_path());
                findings.extend(check_escapes(path, file));
            }
        }
    }
    for &path in pure.iter().filter(|path| !test_files.contains(**path)) {
        let file = &tree.rust[path];
        findings.extend(check_file(path, file));
        findings.extend(check_neighbours(tree, &pure, path, file));
    }
    findings
}

/// Files declared by `#[cfg(test)] mod name;`, and what lies below them.
pub(super) fn test_files(tree: &Tree) -> BTreeSet<&Path> {
    let mut roots = BTreeSet::new();
    for (path, file) in &tree.rust {
        for name in file.test_modules() {
            roots.insert(module_folder(path).join(name));
        }
    }
    let below = |path: &Path| roots.iter().any(|root| path.starts_with(root) || path.with_extension("") == *root);
    tree.rust.keys().map(PathBuf::as_path).filter(|path| below(path)).collect()
}

/// The source files of the crates in `broker`, `metadata` and `migration`, without the files of their tests.
pub(super) fn product_files(tree: &Tree) -> impl Iterator<Item = (&PathBuf, &Source)> {
    let test_files = test_files(tree);
    tree.rust.iter().filter(move |(path, _)| {
        let is_product = ["broker", "metadata", "migration"].iter().any(|top| path.starts_with(top));
        is_product && path.iter().any(|part| part == "src") && !test_files.contains(path.as_path())
    })
}

/// The folder in which a file's child modules lie.
pub(super) fn module_folder(path: &Path) -> PathBuf {
    match path.file_name().and_then(|name| name.to_str()) {
        Some("mod.rs" | "lib.rs" | "main.rs") => path.parent().unwrap_or(Path::new("")).to_path_buf(),
        _ => path.with_extension(""),
    }
}

/// Is this file, or a module above it, on the design's list or marked in its header?
fn is_marked(tree: &Tree, source: &Path, path: &Path) -> bool {
    let module = match path.file_name().and_then(|name| name.to_str()) {
        Some("mod.rs") => path.parent().unwrap_or(path).to_path_buf(),
        _ => path.with_extension(""),
    };
    module.ancestors().take_while(|module| *module != source).any(|module| {
        let listed = PURE_FILES.iter().any(|listed| Path::new(listed) == module);
        let files = [module.with_extension("rs"), module.join("mod.rs")];
        listed || files.iter().filter_map(|file| tree.rust.get(file)).any(has_mark)
    })
}

/// The mark is a sentence of the header that begins with "Pure", as in `//! One group as data. Pure.` It stands before the first
/// empty line or list: further down a header may speak of other files.
fn has_mark(file: &Source) -> bool {
    let about_itself: Vec<&str> =
        file.header().into_iter().take_while(|line| !line.is_empty() && !line.starts_with("- ")).collect();
    let text = about_itself.join(" ");
    text.match_indices("Pure").any(|(at, word)| {
        let begins = at == 0 || text[..at].ends_with(". ");
        begins && text[at + word.len()..].starts_with(['.', ':', ';', ','])
    })
}

/// The design's own mark, `(p)`, would be overlooked in a header.
fn check_spelling(path: &Path, file: &Source) -> Option<Finding> {
    let index = file.header().iter().position(|line| line.replace("`(p)`", "").contains("(p)"))?;
    Some(Finding::new(
        path,
        index + 1,
        "pure",
        "the mark of a pure file is a sentence of its first paragraph: \"Pure.\"",
    ))
}

fn check_file(path: &Path, file: &Source) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut find = |line: usize, name: &str, what: &str| {
        findings.push(Finding::new(path, line, "pure", format!("pure code names {name}, {what}")));
    };
    for named in file.paths() {
        let whole = named.segments.join("::");
        if (named.glob || named.segments.len() == 1 && whole == "std") && OPAQUE.contains(&whole.as_str()) {
            find(named.line, &format!("{whole}::*"), "which may hide anything; import what is used by name");
        }
        let below =
            |banned: &str| whole.strip_prefix(banned).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"));
        let Some((banned, what)) = BANNED.iter().find(|(banned, _)| below(banned) && !below(FILE_NAMES)) else {
            continue;
        };
        // A lone word such as `time` is a variable far more often than a crate. This comes last, because it searches the whole file.
        if named.segments.len() > 1 || named.glob || imported_alone(file, &whole, named.line) {
            find(named.line, banned, what);
        }
    }
    let code = file.non_test_tokens();
    for (at, token) in code.iter().enumerate() {
        if let Some((word, what)) = BANNED_WORDS.iter().find(|(word, _)| *word == token.text) {
            find(token.line, word, what);
        }
        let is_macro = code.get(at + 1).is_some_and(|next| next.text == "!");
        if is_macro && BANNED_MACROS.contains(&token.text.as_str()) {
            find(token.line, &format!("{}!", token.text), OUTSIDE);
        }
    }
    findings
}

/// `use rand;` and `extern crate rand;` name a crate in one word.
fn imported_alone(file: &Source, word: &str, line: usize) -> bool {
    file.tokens
        .windows(2)
        .any(|two| two[1].line == line && two[1].text == word && matches!(two[0].text.as_str(), "use" | "crate"))
}

/// A module taken from outside the crate's own tree would escape the check.
fn check_escapes(path: &Path, file: &Source) -> Vec<Finding> {
    let lines = file.text.lines().zip(file.code.lines()).enumerate();
    let escapes = lines.filter(|(_, (text, code))| {
        let elsewhere = code.contains("#[path") || code.contains("include!(");
        elsewhere && (text.contains("\"..") || text.contains("/../") || text.contains("\"/"))
    });
    let what = "pure code is taken from a file outside its folder, where nothing checks it: move that file here";
    escapes.map(|(index, _)| Finding::new(path, index + 1, "pure", what)).collect()
}

/// A pure file may use only pure files of its own crate, or purity would end at the next call.
fn check_neighbours(tree: &Tree, pure: &BTreeSet<&Path>, path: &Path, file: &Source) -> Vec<Finding> {
    let Some(source) = path.ancestors().find(|folder| folder.ends_with("src")) else { return Vec::new() };
    let mut findings = Vec::new();
    let mut said = BTreeSet::new();
    for named in file.paths() {
        let (mut folder, rest) = match named.segments[0].as_str() {
            "crate" => (source.to_path_buf(), &named.segments[1..]),
            "super" => {
                let supers = named.segments.iter().take_while(|segment| *segment == "super").count();
                let folder = module_folder(path).ancestors().nth(supers).unwrap_or(source).to_path_buf();
                (folder, &named.segments[supers..])
            }
            _ => continue,
        };
        let mut reached = None;
        for segment in rest {
            let candidates = [folder.join(segment).with_extension("rs"), folder.join(segment).join("mod.rs")];
            let Some(found) = candidates.into_iter().find(|file| tree.rust.contains_key(file)) else { break };
            folder.push(segment);
            reached = Some(found);
        }
        if let Some(reached) =
            reached.filter(|reached| !pure.contains(reached.as_path()) && said.insert(reached.clone()))
        {
            let what = format!(
                "pure code uses {}, whose header does not say \"Pure.\": mark it if it is, or pass in what is needed",
                reached.display()
            );
            findings.push(Finding::new(path, named.line, "pure", what));
        }
    }
    findings
}
