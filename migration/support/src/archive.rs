//! Writes the archive and its index. The file appears complete or not at all, only its owner can read it, and it replaces nothing.

use std::{
    fs::File,
    io::{self, Seek as _},
    path::{Path, PathBuf},
};

use flate2::{Compression, write::GzEncoder};
use serde::Serialize;

use crate::{
    collection::{Collection, too_large},
    limits::FILE_BYTES_MAX,
    redact::{Redactor, Secrets},
};

pub const INDEX_FILE: &str = "index.json";
pub const EXTENSION: &str = ".tar.gz";

#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    #[error("{0} exists already. Remove it, or choose another name with --output")]
    Exists(PathBuf),
    #[error("cannot write {0}: {1}")]
    Io(PathBuf, io::Error),
}

#[derive(Debug, Default, Serialize)]
pub struct Index {
    pub schema_version: u32,
    /// Of the command that has written the bundle.
    pub kedge_version: String,
    pub created_at_ms: i64,
    pub missing: Vec<Missing>,
    pub files: Vec<Listed>,
}

#[derive(Debug, Default, Serialize)]
pub struct Listed {
    pub path: String,
    pub bytes: usize,
    pub origin: String,
}

#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Missing {
    /// The directory of the source, or empty.
    pub source: String,
    pub what: String,
    pub cause: String,
}

pub struct Archive {
    path: PathBuf,
    /// The one directory that the archive unpacks into.
    root: String,
    /// Its file has no name, so an interrupted command leaves nothing behind.
    builder: tar::Builder<GzEncoder<File>>,
    redactor: Redactor,
    index: Index,
    failure: Option<io::Error>,
}

/// Keeps a name from a host or a plan inside its directory.
fn safe_path(path: &str) -> String {
    let parts = path.split('/').filter(|part| !part.chars().all(|c| c == '.'));
    let plain = parts.map(|part| part.replace(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c), "_"));
    plain.collect::<Vec<_>>().join("/")
}

impl Archive {
    /// `secrets` are those that this machine knows. They are removed from every collection.
    pub fn create(path: &Path, secrets: &Secrets, kedge_version: &str, now_ms: i64) -> Result<Archive, ArchiveError> {
        if path.symlink_metadata().is_ok() {
            return Err(ArchiveError::Exists(path.to_owned()));
        }
        let file = tempfile::tempfile_in(kedge_files::parent(path)).map_err(|it| ArchiveError::Io(path.into(), it))?;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        Ok(Archive {
            path: path.to_owned(),
            root: name.strip_suffix(EXTENSION).filter(|it| !it.is_empty()).unwrap_or("kedge-support").to_owned(),
            builder: tar::Builder::new(GzEncoder::new(file, Compression::default())),
            redactor: Redactor::new(secrets),
            index: Index {
                schema_version: 1,
                kedge_version: kedge_version.to_owned(),
                created_at_ms: now_ms,
                ..Index::default()
            },
            failure: None,
        })
    }

    /// Writes the files at once, so that the memory does not grow with the number of hosts. [`Self::finish`] reports a failure.
    pub fn add(&mut self, source: &str, collection: Collection) {
        let mut gaps: Vec<(String, String)> = collection.gaps.into_iter().map(|gap| (gap.what, gap.cause)).collect();
        for file in collection.files {
            let is_json = file.content.is_json();
            let text = self.redactor.redact_again(file.content).into_text();
            if is_json && text.len() > FILE_BYTES_MAX {
                gaps.push((file.name, too_large()));
                continue;
            }
            let path = safe_path(&format!("{source}/{}", file.name));
            self.append(&path, &text);
            let origin = self.redactor.without_secrets(&file.origin);
            self.index.files.push(Listed { path, bytes: text.len(), origin });
        }
        for (what, cause) in gaps {
            let [what, cause] = [what, cause].map(|text| self.redactor.without_secrets(&text));
            self.index.missing.push(Missing { source: source.to_owned(), what, cause });
        }
    }

    fn append(&mut self, path: &str, text: &str) {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(self.index.created_at_ms.unsigned_abs() / 1000);
        if self.failure.is_none() {
            let path = safe_path(&format!("{}/{path}", self.root));
            self.failure = self.builder.append_data(&mut header, path, text.as_bytes()).err();
        }
    }

    pub fn finish(mut self) -> Result<Index, ArchiveError> {
        self.index.files.sort_by(|a, b| a.path.cmp(&b.path));
        self.index.missing.sort();
        self.index.missing.dedup();
        let index = serde_json::to_string_pretty(&self.index).expect("only strings are keys") + "\n";
        self.append(INDEX_FILE, &index);
        let Archive { path, builder, index, failure, .. } = self;
        match failure.map_or_else(|| put_in_place(builder, &path), Err) {
            Ok(()) => Ok(index),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Err(ArchiveError::Exists(path)),
            Err(error) => Err(ArchiveError::Io(path, error)),
        }
    }
}

fn put_in_place(builder: tar::Builder<GzEncoder<File>>, path: &Path) -> io::Result<()> {
    let mut unnamed = builder.into_inner()?.finish()?;
    unnamed.rewind()?;
    // It has the mode 0600.
    let mut named = tempfile::NamedTempFile::new_in(kedge_files::parent(path))?;
    io::copy(&mut unnamed, named.as_file_mut())?;
    named.as_file().sync_all()?;
    named.persist_noclobber(path)?;
    kedge_files::sync_dir(kedge_files::parent(path))
}

#[cfg(test)]
mod tests {
    use std::{fs, io::Read as _, os::unix::fs::PermissionsExt as _};

    use super::*;
    use crate::{
        collection::Gathered,
        redact::{Content, Setting},
    };

    #[test]
    fn the_archive_is_private_and_has_neither_local_secrets_nor_paths_that_leave_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("case.tar.gz");
        let mut secrets = Secrets::default();
        secrets.learn_setting(&Setting::new("ssl.key.password", "only-known-here"));
        let mut archive = Archive::create(&path, &secrets, "1", 0).unwrap();
        let mut gathered = Gathered::default();
        gathered.add("../../a b", "only-known-here", Content::Text("only-known-here\n".to_owned()));
        gathered.miss("x", "only-known-here");
        archive.add("node-1", gathered.redact());
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
        archive.finish().unwrap();

        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        let mut names = Vec::new();
        for entry in tar::Archive::new(flate2::read::GzDecoder::new(File::open(&path).unwrap())).entries().unwrap() {
            let (mut entry, mut text) = (entry.unwrap(), String::new());
            entry.read_to_string(&mut text).unwrap();
            assert!(text.contains("[hidden]") && !text.contains("only-known-here"), "{text}");
            names.push(entry.path().unwrap().display().to_string());
        }
        assert_eq!(names, ["case/node-1/a_b", "case/index.json"]);
    }

    #[test]
    fn no_file_is_replaced_even_if_it_appears_meanwhile() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("case.tar.gz");
        let create = || Archive::create(&path, &Secrets::default(), "1", 0);
        let archive = create().unwrap();
        fs::write(&path, "other").unwrap();
        assert!(matches!(create(), Err(ArchiveError::Exists(_))));
        assert!(matches!(archive.finish(), Err(ArchiveError::Exists(_))));
        assert_eq!(fs::read_to_string(&path).unwrap(), "other");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}
