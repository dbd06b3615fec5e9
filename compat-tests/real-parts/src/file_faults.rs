//! The general disk fault of the simulator and of the chaos runs: a file is deleted, is cut, has a bit changed, or is replaced with an
//! earlier copy, or its whole directory is.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

/// The content of a log directory's files, by their paths.
pub type DiskCopy = BTreeMap<PathBuf, Vec<u8>>;

/// Reads all files below a directory.
pub fn copy_of(directory: &Path) -> DiskCopy {
    let paths = fs::read_dir(directory).expect("a directory").map(|entry| entry.expect("an entry").path());
    let files = |path: PathBuf| match path.is_dir() {
        true => copy_of(&path),
        false => [(path.clone(), fs::read(path).expect("a file"))].into(),
    };
    paths.flat_map(files).collect()
}

/// Replaces a directory with a copy of it.
pub fn restore(directory: &Path, copy: &DiskCopy) {
    fs::remove_dir_all(directory).expect("the directory can be removed");
    for (path, content) in copy {
        fs::create_dir_all(path.parent().expect("it is in a directory")).expect("a directory");
        fs::write(path, content).expect("a file");
    }
}

/// The name without its numbers. Each kind of file is chosen equally often, however many files there are of it.
fn kind_of(path: &Path) -> String {
    path.file_name().expect("a file").to_string_lossy().replace(|c: char| c.is_ascii_digit(), "")
}

/// Does one of these things to any file whose name is not `spared`, or to the directory. Returns what it has done, and to which path.
///
/// `below` draws a random number below its argument.
pub fn harm(
    directory: &Path,
    earlier: &DiskCopy,
    spared: &[&str],
    mut below: impl FnMut(usize) -> usize,
) -> (&'static str, PathBuf) {
    if below(8) == 0 && !earlier.is_empty() {
        restore(directory, earlier);
        return ("restores", directory.to_owned());
    }
    let mut present = copy_of(directory);
    present.retain(|path, _| !spared.iter().any(|name| path.ends_with(name)));
    let mut by_kind: BTreeMap<String, Vec<&PathBuf>> = BTreeMap::new();
    present.keys().for_each(|path| by_kind.entry(kind_of(path)).or_default().push(path));
    let kinds = Vec::from_iter(by_kind.values());
    if kinds.is_empty() {
        return ("finds no file in", directory.to_owned());
    }
    let paths = by_kind.get(".log").filter(|_| below(3) == 0).unwrap_or_else(|| kinds[below(kinds.len())]);
    let path = paths[below(paths.len())];
    let mut content = present[path].clone();
    let what = match (below(4), earlier.get(path).filter(|earlier| **earlier != content)) {
        (0, Some(earlier)) => {
            content.clone_from(earlier);
            "replaces"
        }
        (1, _) if !content.is_empty() => {
            content.truncate(below(content.len()));
            "cuts"
        }
        (0 | 2, _) if !content.is_empty() => {
            let byte = below(content.len());
            content[byte] ^= 1 << below(8);
            "flips a bit of"
        }
        _ => {
            fs::remove_file(path).expect("the file can be removed");
            return ("deletes", path.clone());
        }
    };
    fs::write(path, content).expect("the file can be written");
    (what, path.clone())
}
