//! `backup --out-dir`: one run of a scheduled backup.
//!
//! The new file is written under a temporary name, read back and verified. Only then does it get its name, and only when that is durable
//! are older files deleted. A run that fails or is killed therefore leaves every backup as it was. [`kedge_recovery::retention`] decides
//! which files expire.
//!
//! A file counts as this command's own only if it is intact, and has exactly the name that its content would get. A renamed file, a file
//! of another cluster and a damaged file are never deleted.

use std::{
    fs::{self, DirBuilder, File, TryLockError},
    io::{ErrorKind, Write},
    num::NonZeroUsize,
    os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _},
    path::Path,
};

use kedge_net::clock::{Clock as _, SystemClock};
use kedge_recovery::{
    backup::{Backup, Metadata},
    retention::retain,
    source::Source,
    verification::Problem,
};
use kedge_report::{
    format::date_and_time,
    view::{counted, printable},
};
use kedge_tools::{ToolError, in_file};

use super::check::Findings;
use crate::cli::metadata_quorum::{backup_file, preview};

const LOCK: &str = ".metadata-backup.lock";
const TEMPORARY: &str = ".metadata-backup.partial";
const SUFFIX: &str = ".backup";

/// `take` asks the quorum. It runs under the directory's lock, so that the files are written in the order of their offsets.
pub(super) fn run(
    dir: &Path,
    keep: NonZeroUsize,
    take: impl FnOnce() -> Result<Backup, ToolError>,
    out: &mut impl Write,
) -> Result<(), ToolError> {
    let not_taken = |reason: ToolError| ToolError(format!("{reason}\nNo backup was stored, and none was deleted."));
    let _lock = lock(dir).map_err(not_taken)?;
    let backup = take().map_err(not_taken)?;
    let new = Source::of_file(file_name(&backup), backup);
    let earlier = own_files(dir, &new.backup.cluster_id, out).map_err(not_taken)?;
    let retention = retain(&new, &earlier, keep).map_err(|error| not_taken(ToolError(format!("{error}."))))?;
    let path = dir.join(&new.name);
    store(&dir.join(TEMPORARY), &path, &new.backup, out).map_err(not_taken)?;
    backup_file::sync_parent(&path)?;
    writeln!(out, "Wrote and verified {}: {}", path.display(), printable(preview::summary(&new.backup)))?;
    for name in &retention.expired {
        let path = dir.join(name);
        fs::remove_file(&path).map_err(|error| in_file(&path)(format!("cannot delete this old backup: {error}")))?;
        writeln!(out, "Deleted {}", path.display())?;
    }
    if let Some(latest) = retention.not_continued.last() {
        writeln!(
            out,
            "Warning: kept {}, up to {latest}, that the quorum's history is not known to include. See \"Schedule backups\" in \
             docs/recovery.md.",
            counted(retention.not_continued.len(), "backups")
        )?;
    }
    Ok(())
}

/// Creates the directory, but not its parent, which may be a file system that is not mounted.
fn lock(dir: &Path) -> Result<File, ToolError> {
    match DirBuilder::new().mode(0o700).create(dir) {
        Ok(()) => backup_file::sync_parent(dir)?,
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
        Err(error) => return Err(in_file(dir)(error)),
    }
    let path = dir.join(LOCK);
    let file = File::options().write(true).create(true).truncate(false).mode(0o600).open(&path);
    let file = file.map_err(in_file(&path))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(in_file(dir)("another backup is being written to this directory")),
        Err(TryLockError::Error(error)) => Err(in_file(&path)(error)),
    }
}

/// A cluster that was created on ZooKeeper can have any text as its ID.
fn prefix(cluster_id: &str) -> String {
    let safe = |c: char| if c.is_ascii_alphanumeric() || c == '-' { c } else { '_' };
    format!("metadata-{}-", String::from_iter(cluster_id.chars().take(64).map(safe)))
}

/// Such as `metadata-CLUSTER-2027-01-08T145910.123Z.backup`.
fn file_name(backup: &Backup) -> String {
    let time = date_and_time(backup.created_ms).replace(' ', "T").replace(':', "");
    format!("{}{time}.{:03}Z{SUFFIX}", prefix(&backup.cluster_id), backup.created_ms.rem_euclid(1000))
}

/// The oldest is the first. They are read one at a time, and only their histories stay in memory.
fn own_files(dir: &Path, cluster_id: &str, out: &mut impl Write) -> Result<Vec<Source>, ToolError> {
    let prefix = prefix(cluster_id);
    let mut files = Vec::new();
    for entry in fs::read_dir(dir).map_err(in_file(dir))? {
        let entry = entry.map_err(in_file(dir))?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if !(name.starts_with(&prefix) && name.ends_with(SUFFIX) && entry.file_type().is_ok_and(|it| it.is_file())) {
            continue;
        }
        match read_history(&entry.path()) {
            Ok(Some(backup)) if backup.cluster_id == cluster_id && file_name(&backup) == name => {
                files.push(Source::of_file(name, backup));
            }
            Ok(_) => {}
            Err(problem) => {
                writeln!(out, "{}", printable(format!("Warning: {name} stays, and does not count: {problem}")))?;
            }
        }
    }
    files.sort_by_key(|file| file.backup.created_ms);
    Ok(files)
}

/// None unless it is the backup of a quorum.
fn read_history(path: &Path) -> Result<Option<Backup>, Problem> {
    let Ok([mut backup]) = <[Backup; 1]>::try_from(backup_file::read(path)?) else { return Ok(None) };
    backup.metadata = backup.metadata.map(Metadata::into_history).transpose()?;
    Ok(Some(backup).filter(|backup| backup.broker.is_none() && backup.metadata.is_some()))
}

fn store(temporary: &Path, path: &Path, backup: &Backup, out: &mut impl Write) -> Result<(), ToolError> {
    if path.symlink_metadata().is_ok() {
        return Err(in_file(path)("it exists"));
    }
    // What a killed run has left. If it cannot be removed, the creation fails.
    let _ = fs::remove_file(temporary);
    backup_file::create(temporary, std::slice::from_ref(backup))?;
    let stored = verify(temporary, out).and_then(|()| fs::rename(temporary, path).map_err(in_file(path)));
    // The first error is the one to report.
    stored.inspect_err(|_| drop(fs::remove_file(temporary)))
}

fn verify(path: &Path, out: &mut impl Write) -> Result<(), ToolError> {
    for problem in Findings::of_verification(path, SystemClock.now_ms()).0.problems {
        let message = printable(&problem.message);
        if problem.is_blocking {
            return Err(ToolError(format!("The new backup has failed the verification: {message}.")));
        }
        writeln!(out, "Warning: {message}.")?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// One a second.
    fn backup(second: i64) -> Backup {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../compat-tests/released/42f17a95/controller.backup");
        let mut backup = Backup { created_ms: second * 1000, ..backup_file::read(&file).unwrap().remove(0) };
        backup.metadata.as_mut().unwrap().end_offset += second;
        backup
    }

    fn scheduled(dir: &Path, keep: usize, taken: Result<Backup, ToolError>) -> Result<String, String> {
        let mut out = Vec::new();
        run(dir, NonZeroUsize::new(keep).unwrap(), || taken, &mut out).map_err(|error| error.0)?;
        Ok(String::from_utf8(out).unwrap())
    }

    fn names(dir: &Path) -> BTreeSet<String> {
        let names = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        names.filter(|name| name != LOCK).collect()
    }

    #[test]
    fn a_name_has_the_cluster_and_the_time_and_stays_in_its_directory() {
        let backup = Backup { cluster_id: "../a b".to_owned(), created_ms: 1_799_420_389_057, ..backup(0) };
        assert_eq!(file_name(&backup), "metadata-___a_b-2027-01-08T145949.057Z.backup");
    }

    #[test]
    fn only_its_own_intact_files_of_the_same_cluster_are_deleted() {
        let root = tempfile::tempdir().unwrap();
        let dir = &root.path().join("backups");
        let of_other_cluster = Backup { cluster_id: "other".to_owned(), ..backup(0) };
        for backup in [of_other_cluster.clone(), backup(1), backup(2), backup(3), backup(4)] {
            scheduled(dir, 4, Ok(backup)).unwrap();
        }
        let path = |second| dir.join(file_name(&backup(second)));
        let renamed = file_name(&backup(1)).replace(SUFFIX, "-before-upgrade.backup");
        fs::rename(path(1), dir.join(&renamed)).unwrap();
        std::os::unix::fs::symlink(&renamed, path(1)).unwrap();
        fs::write(path(4), "damaged").unwrap();
        fs::write(dir.join(TEMPORARY), "left by a killed run").unwrap();

        let output = scheduled(dir, 2, Ok(backup(5))).unwrap();
        assert!(output.contains("stays, and does not count: this is not a metadata backup"), "{output}");
        let kept = [of_other_cluster, backup(1), backup(3), backup(4), backup(5)].map(|backup| file_name(&backup));
        assert_eq!(names(dir), BTreeSet::from_iter(kept.into_iter().chain([renamed])));
    }

    #[test]
    fn a_failed_run_changes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        (1..=3).for_each(|second| drop(scheduled(dir, 3, Ok(backup(second))).unwrap()));
        let before = names(dir);
        let assert_fails = |taken, reason: &str| {
            let error = scheduled(dir, 1, taken).unwrap_err();
            assert!(error.contains(reason) && error.ends_with("none was deleted."), "{error}");
            assert_eq!(names(dir), before);
        };
        assert_fails(Err(ToolError::new("no leader")), "no leader");
        assert_fails(Ok(backup(3)), "it exists");
        let mut invalid = backup(4);
        invalid.metadata.as_mut().unwrap().topics_count += 1;
        assert_fails(Ok(invalid), "has failed the verification");
        let other_run = lock(dir).unwrap();
        assert_fails(Ok(backup(4)), "another backup is being written");
        drop(other_run);
        fs::create_dir(dir.join(TEMPORARY)).unwrap();
        assert!(scheduled(dir, 1, Ok(backup(4))).is_err() && names(dir).is_superset(&before));
    }
}
