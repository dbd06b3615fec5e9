//! A file that has a copy in every log directory, so that it outlives any one disk.
//!
//! A failed disk must not stop the broker, so a write that fails is only logged. The copies can therefore differ, and the reader of each
//! file has a rule for choosing among the intact ones.

use std::fs;
use std::path::{Path, PathBuf};

use tracing::warn;

use crate::{Checksum, OsFileSystem};

/// Such a file.
#[derive(Clone, Copy, Debug)]
pub struct Copies {
    /// One of [`crate::names`].
    pub name: &'static str,
    /// Where it has its checksum.
    pub checksum: Checksum,
}

/// What the log directories have. A directory that has no copy, or that cannot be reached, is in neither list.
#[derive(Debug)]
pub struct FoundCopies<T> {
    /// Each directory with an intact copy, and its content.
    pub intact: Vec<(PathBuf, T)>,
    /// The files that exist, but cannot be read, verified or parsed.
    pub damaged: Vec<PathBuf>,
}

impl<T> FoundCopies<T> {
    /// The content of each intact copy, in the order of the directories.
    pub fn contents(self) -> impl Iterator<Item = T> {
        self.intact.into_iter().map(|(_, content)| content)
    }
}

impl Copies {
    /// Reads every copy, and logs those that cannot be used.
    pub fn read<T>(self, log_dirs: &[PathBuf], parse: impl Fn(&str) -> Option<T>) -> FoundCopies<T> {
        let mut found = FoundCopies { intact: Vec::new(), damaged: Vec::new() };
        for dir in log_dirs {
            let path = dir.join(self.name);
            match self.read_one(&path, &parse) {
                Ok(content) => found.intact.extend(content.map(|content| (dir.clone(), content))),
                Err(problem) => {
                    warn!(path = %path.display(), %problem, "ignoring a file that is damaged or cannot be read");
                    // A failed disk says nothing about whether the file was ever written.
                    found.damaged.extend(path.exists().then_some(path));
                }
            }
        }
        found
    }

    fn read_one<T>(
        self,
        path: &Path,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, Box<dyn std::error::Error>> {
        let Some(file) = crate::optional(fs::read(path))? else { return Ok(None) };
        Ok(Some(parse(self.checksum.verify(&file)?).ok_or("the file's content cannot be parsed")?))
    }

    /// Durably replaces every copy, and returns the directories in which that has succeeded. Two writers must take turns.
    pub fn write<'a>(self, log_dirs: &'a [PathBuf], content: &str) -> Vec<&'a PathBuf> {
        let text = self.checksum.add_to(content);
        let write = |dir: &&PathBuf| {
            let written = crate::replace(&OsFileSystem, &dir.join(self.name), text.as_bytes());
            written.inspect_err(|problem| warn!(%problem, "cannot write {} in a log directory", self.name)).is_ok()
        };
        log_dirs.iter().filter(write).collect()
    }

    /// Durably removes every copy that can be removed.
    pub fn remove(self, log_dirs: &[PathBuf]) {
        for problem in log_dirs.iter().filter_map(|dir| crate::remove(&dir.join(self.name)).err()) {
            warn!(%problem, "cannot remove {} from a log directory", self.name);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: Copies = Copies { name: "number", checksum: Checksum::BlankLine };

    #[test]
    fn a_damaged_copy_differs_from_a_missing_one_and_from_a_failed_disk() {
        let root = tempfile::tempdir().unwrap();
        let dirs = ["failed", "flipped", "unparsable", "missing", "intact"].map(|name| root.path().join(name));
        let files = dirs.each_ref().map(|dir| dir.join(FILE.name));
        fs::write(&dirs[0], "").unwrap();
        dirs[1..].iter().for_each(|dir| fs::create_dir(dir).unwrap());
        assert_eq!(FILE.write(&dirs, "17"), Vec::from_iter(&dirs[1..]));

        fs::write(&files[1], fs::read_to_string(&files[1]).unwrap().replace("17", "16")).unwrap();
        fs::write(&files[2], "x").unwrap();
        fs::remove_file(&files[3]).unwrap();
        let read = || FILE.read(&dirs, |text| text.parse::<u32>().ok());
        assert_eq!((read().intact, read().damaged), (vec![(dirs[4].clone(), 17)], files[1..3].to_vec()));

        FILE.remove(&dirs);
        assert_eq!((read().intact, read().damaged), (vec![], vec![]));
    }
}
