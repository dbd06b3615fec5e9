//! Which scheduled backups a new one replaces. No I/O.
//!
//! A backup expires only if the new one is known to continue it (the module `branches`), and so has all its records. Age decides nothing:
//! controllers that were formatted again, or started on old copies of their directories, write the most recent backups, and those must not
//! displace the ones from before the mistake. For the same reason, a clock that is set back or forward deletes nothing.

use std::{num::NonZeroUsize, ptr};

use super::{backup::BackupError, branches::branches, choice::is_same_log, source::Source};

/// Why the new backup is not stored.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum RetentionError {
    /// It would pass for the latest backup of the cluster.
    #[error(
        "The quorum has another metadata log than the backup {0}, so its controllers were formatted again. If that was a mistake, \
         see \"Recover the quorum\" in docs/recovery.md. Otherwise move the backups of the former log out of the directory"
    )]
    OtherLog(String),
    #[error(transparent)]
    Damaged(#[from] BackupError),
}

/// The names of earlier backups.
#[derive(Debug, PartialEq, Eq)]
pub struct Retention<'a> {
    /// The oldest is the first.
    pub expired: Vec<&'a str>,
    /// The new backup is not known to continue these. They stay, and do not count.
    pub not_continued: Vec<&'a str>,
}

/// `earlier` are intact backups of the same cluster, the oldest first. `keep` includes the new one.
pub fn retain<'a>(new: &'a Source, earlier: &'a [Source], keep: NonZeroUsize) -> Result<Retention<'a>, RetentionError> {
    let mut retention = Retention { expired: Vec::new(), not_continued: Vec::new() };
    let Some(newest) = new.metadata() else { return Ok(retention) };
    let copies = earlier.iter().filter_map(|source| Some((source, source.metadata()?)));
    let (mut copies, of_other_logs): (Vec<_>, Vec<_>) = copies.partition(|(_, it)| is_same_log(newest, it));
    // Backups without topics must not stop those of the quorum that was recovered after them.
    if let Some((other, _)) = of_other_logs.iter().rfind(|(_, it)| it.topics_count > 0) {
        return Err(RetentionError::OtherLog(other.name.clone()));
    }
    copies.retain(|(_, it)| it.position() <= newest.position());
    copies.push((new, newest));
    let branches = branches(&copies)?;
    let branch = branches.iter().find(|branch| branch.has(new)).expect("every copy is on a branch");
    let continued = branch.copies.iter().map(|(source, _)| *source).filter(|source| !ptr::eq(*source, new));
    retention.expired.extend(continued.skip(keep.get() - 1).map(|source| source.name.as_str()));
    retention.expired.reverse();
    retention.not_continued.extend(earlier.iter().filter(|it| !branch.has(it)).map(|source| source.name.as_str()));
    Ok(retention)
}
