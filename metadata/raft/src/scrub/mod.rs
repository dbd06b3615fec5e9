//! Checks the files of a running voter, and replaces the damaged ones from memory. It would otherwise find the damage at its next start,
//! when its memory is gone and the other voters may be damaged too.
//!
//! | Damaged | Replaced with |
//! |---|---|
//! | A segment of the Raft log | One new segment with the vote and all entries |
//! | A segment of the metadata log, or a snapshot | A new snapshot, before which everything is deleted |
//! | `kedge-applied` | The same file again |
//!
//! # Why a repair is safe
//!
//! A repair asks no other voter, and changes nothing that the voter has promised. It writes again what is in memory: the vote and all
//! entries that are not purged, or the image. Both were checked when they were read or received. It assumes that memory is intact.
//!
//! The replacement is on disk before a damaged file is deleted, so a crash during a repair leaves the voter no worse off than before. The
//! new Raft segment is queued under the same lock as every other write (`WalRepairer::rewrite`). Without that, an entry could be
//! acknowledged in the old segment after the copy was made, and be deleted with it. The metadata log is deleted only up to a snapshot that
//! lies beyond the damage (`Core::drop_damaged_files`). Observers that are further behind get that snapshot.
//!
//! Only an error that says something about the file leads to a repair ([`is_damage`]). Files are read past the page cache, which would hide
//! what is on the disk, and are read again afterwards. A file counts as repaired only if that second read no longer finds it damaged.
//!
//! Damage that arises after the last scrub is found only by a read, or at the next start. A passive voter runs no scrub.
//! `tests/it/scrub.rs` damages each kind of file, and restarts the voter after the repair.

mod files;
mod status;

use std::{io, sync::Arc, time::Duration};

use kedge_files::names::SNAPSHOT_COMPANION_EXTENSION;
use tokio::time::{sleep, timeout};

use self::files::StoredFile;
pub use self::status::{DamagedFile, ScrubStatus, Scrubs};
use crate::{blocking, snapshot::is_damage, state_machine::Shared, wal::WalRepairer};

/// A voter that restarts more often than the interval has to be scrubbed too.
const FIRST_PAUSE_MAX: Duration = Duration::from_secs(600);
const PAUSE_MAX_WITH_DAMAGE: Duration = Duration::from_secs(60);
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// A snapshot has to wait for the end of a metadata transaction.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(60);
const SNAPSHOT_LOOK_INTERVAL: Duration = Duration::from_millis(100);
const REMEDY: &str = "Check the disk, and do not restart this controller before another one is the leader. Then stop it, and run \
                      kedge metadata-quorum reset-controller. If it is the only voter, take a backup now. See \"A controller's files are \
                      damaged\" in docs/troubleshooting.md";

struct Findings {
    size_bytes: u64,
    failures: Vec<(StoredFile, io::Error)>,
}

/// See the module.
pub(crate) struct Scrubber {
    pub(crate) shared: Arc<Shared>,
    pub(crate) wal: WalRepairer,
    pub(crate) scrubs: Arc<Scrubs>,
}

impl Scrubber {
    /// Ends with the voter. Without an interval, it scrubs on request.
    pub(crate) async fn run(self, interval: Option<Duration>) {
        let mut pause = interval.map(|interval| interval.min(FIRST_PAUSE_MAX));
        loop {
            tokio::select! {
                biased;
                () = self.scrubs.requested() => {}
                () = sleep(pause.unwrap_or_default().max(PAUSE_MIN)), if pause.is_some() => {}
            }
            let retry = (!self.scrub().await).then_some(PAUSE_MAX_WITH_DAMAGE);
            pause = interval.into_iter().chain(retry).min();
        }
    }

    /// Returns whether all files are intact now.
    async fn scrub(&self) -> bool {
        let before = self.scrubs.status();
        let Findings { size_bytes, failures: found } = self.find().await;
        // An error such as too many open files says nothing about the file.
        let damaged = Vec::from_iter(found.iter().filter(|(_, error)| is_damage(error)));
        let mut repaired_count = 0;
        let left = if damaged.is_empty() {
            found
        } else {
            self.repair(&damaged).await;
            let left = self.find().await.failures;
            for (file, problem) in
                damaged.iter().filter(|(file, _)| left.iter().all(|(it, _)| it.path() != file.path()))
            {
                tracing::warn!(path = %file.path().display(), %problem, "repaired a damaged metadata file from memory. Check the disk");
                repaired_count += 1;
            }
            left
        };
        let describe = |(file, error): &(StoredFile, io::Error)| DamagedFile {
            path: file.path().to_owned(),
            problem: error.to_string(),
        };
        let damage = Vec::from_iter(left.iter().map(describe));
        for DamagedFile { path, problem } in damage.iter().filter(|file| !before.damage.contains(file)) {
            tracing::error!(path = %path.display(), problem, "a metadata file cannot be read, and was not repaired. {REMEDY}");
        }
        self.scrubs.finish(&before, size_bytes, repaired_count, damage);
        left.is_empty()
    }

    async fn list(&self) -> Vec<StoredFile> {
        let raft_segments = self.wal.segments().await;
        let last = raft_segments.last().map(|segment| segment.sequence);
        let of_raft_log = raft_segments
            .into_iter()
            .map(|segment| StoredFile::RaftSegment { is_last: Some(segment.sequence) == last, segment });
        let mut files = Vec::from_iter(of_raft_log);
        let core = self.shared.core();
        files.extend(core.log.outlines().map(StoredFile::Segment));
        for snapshot in &core.snapshots {
            let path = snapshot.checkpoint.clone();
            files.push(StoredFile::Companion(path.with_extension(SNAPSHOT_COMPANION_EXTENSION)));
            files.push(StoredFile::Checkpoint { path, size_bytes: snapshot.checkpoint_size_bytes });
        }
        files.extend(core.applied_file().map(StoredFile::Applied));
        files
    }

    async fn find(&self) -> Findings {
        let files = self.list().await;
        let check_all = move || {
            let mut findings = Findings { size_bytes: 0, failures: Vec::new() };
            for file in files {
                match file.check() {
                    Ok(size_bytes) => findings.size_bytes += size_bytes,
                    Err(error) => findings.failures.push((file, error)),
                }
            }
            findings
        };
        // The task is cancelled only when the runtime ends.
        let Ok(mut findings) = blocking::spawn(check_all).await else { return std::future::pending().await };
        // Retention may have deleted a file meanwhile.
        let needed = self.list().await;
        findings.failures.retain(|(file, _)| needed.iter().any(|it| it.path() == file.path()));
        findings
    }

    /// The caller finds out what has worked by reading the files again.
    async fn repair(&self, damaged: &[&(StoredFile, io::Error)]) {
        if damaged.iter().any(|(file, _)| matches!(file, StoredFile::RaftSegment { .. }))
            && let Err(error) = self.wal.rewrite().await
        {
            tracing::warn!(%error, "cannot write the Raft log again");
        }
        for (file, error) in damaged {
            match file {
                StoredFile::RaftSegment { .. } => {}
                StoredFile::Applied(path) => {
                    if let Err(error) = self.shared.core().rewrite_applied() {
                        tracing::warn!(path = %path.display(), %error, "cannot write the file again");
                    }
                }
                StoredFile::Segment(_) | StoredFile::Checkpoint { .. } | StoredFile::Companion(_) => {
                    self.shared.core().note_damage(error);
                }
            }
        }
        // The housekeeping task has that snapshot written.
        let replaced = async {
            while self.shared.core().is_damaged() {
                sleep(SNAPSHOT_LOOK_INTERVAL).await;
            }
        };
        if timeout(SNAPSHOT_TIMEOUT, replaced).await.is_err() {
            tracing::warn!("no snapshot has replaced the damaged metadata log yet");
        }
    }
}
