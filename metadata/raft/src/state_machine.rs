//! openraft's view of [`Core`], and the handle that the rest of the crate shares. [`crate::core`] has the argument for the state itself.
//! This module adds three rules about order.
//!
//! Progress is published after the change that it describes (`Shared::after`). Parked fetches therefore wake to records that they can read,
//! and the Raft log purges only entries whose effect is on disk. A change that fails closes the core for good, because the log, the image
//! and the files may then disagree. A restart restores them from the last stored state.
//!
//! A snapshot's content is fixed in `get_snapshot_builder`, which openraft calls between two entries. The files are written afterwards on
//! another thread, from an image that no longer changes. The snapshot states its own last log ID, which is before an open transaction, so
//! openraft keeps that transaction's entries.
//!
//! openraft does not wait for these tasks when it shuts down. The builder therefore takes `Shared::building` and then checks that the core
//! is open, while whoever stops the voter closes the core and then takes that lock. Either the snapshot is complete before the voter has
//! stopped, or it is never begun. Otherwise it could be written into a directory that a passive voter or Apache Kafka already uses. The
//! test at the end of this file checks that.

use std::{io::Cursor, sync::Arc};

use bytes::Bytes;
use openraft::{AnyError, ErrorSubject, ErrorVerb, RaftSnapshotBuilder, Snapshot, storage::RaftStateMachine};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;

use crate::{
    blocking,
    codec::CodecError,
    core::Core,
    crash_points::CrashPoints,
    entry::Applied,
    snapshot::{self, StoredSnapshot},
    types::{Entry, LogId, SnapshotMeta, StorageError, StorageIoError, StoredMembership, TypeConfig},
    wal::DurableState,
};

/// How far the derived log has grown. Observers wait for changes of it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// End of the derived log.
    pub high_watermark: i64,
    /// Leader epoch of its last record.
    pub leader_epoch: i32,
    /// A seal has been applied, so the log will not grow under openraft.
    pub is_sealed: bool,
}

/// One node's applied state, shared by the state machine, the store and the observers' log.
pub(crate) struct Shared {
    core: Mutex<Core>,
    progress: watch::Sender<Progress>,
    durable: watch::Sender<DurableState>,
    dir: std::path::PathBuf,
    crash: CrashPoints,
    /// Held while a snapshot is being written; whoever stops the node waits for it.
    pub(crate) building: Arc<tokio::sync::Mutex<()>>,
}

impl Shared {
    pub(crate) fn new(core: Core, dir: &std::path::Path, crash: CrashPoints) -> Arc<Shared> {
        let shared = Shared {
            core: Mutex::new(core),
            progress: watch::Sender::new(Progress::default()),
            durable: watch::Sender::default(),
            dir: dir.to_owned(),
            crash,
            building: Arc::default(),
        };
        shared.publish();
        Arc::new(shared)
    }

    pub(crate) fn core(&self) -> MutexGuard<'_, Core> {
        self.core.lock()
    }

    pub(crate) fn progress(&self) -> watch::Receiver<Progress> {
        self.progress.subscribe()
    }

    fn publish(&self) {
        let progress = {
            let core = self.core();
            Progress {
                high_watermark: core.applied.end_offset,
                leader_epoch: core.applied.leader_epoch,
                is_sealed: core.is_sealed,
            }
        };
        self.progress.send_if_modified(|known| std::mem::replace(known, progress) != progress);
        let index = self.core().written_index();
        self.durable.send_if_modified(|known| std::mem::replace(&mut known.index, index) != index);
    }

    /// How far the Raft log may be purged.
    pub(crate) fn durable(&self) -> watch::Receiver<DurableState> {
        self.durable.subscribe()
    }

    /// From here on no entry is applied, and a purge that waits for the state machine fails.
    pub(crate) fn close(&self) {
        self.core().close();
        self.durable.send_modify(|durable| durable.stopped = true);
    }

    /// After a change: publishes how far it got, or that it failed.
    fn after<T>(&self, outcome: std::io::Result<T>) -> std::io::Result<T> {
        match &outcome {
            Ok(_) => self.publish(),
            Err(_) => self.close(),
        }
        outcome
    }
}

/// The state machine of one node.
pub struct StateMachine {
    pub(crate) shared: Arc<Shared>,
}

fn io_error(subject: ErrorSubject<u64>, verb: ErrorVerb, error: &std::io::Error) -> StorageError {
    StorageIoError::new(subject, verb, AnyError::new(error)).into()
}

fn open_snapshot(snapshot: &StoredSnapshot) -> std::io::Result<Snapshot<TypeConfig>> {
    let packed = snapshot::pack(snapshot)?;
    Ok(Snapshot { meta: snapshot.meta(), snapshot: Box::new(Cursor::new(packed)) })
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), StorageError> {
        let core = self.shared.core();
        Ok((core.applied.log_id, core.applied.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Applied>, StorageError>
    where
        I: IntoIterator<Item = Entry> + Send,
        I::IntoIter: Send,
    {
        let applied = {
            let mut core = self.shared.core();
            entries.into_iter().map(|entry| core.apply(entry)).collect::<Result<Vec<_>, _>>()
        };
        self.shared.after(applied).map_err(|error| io_error(ErrorSubject::StateMachine, ErrorVerb::Write, &error))
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        // Nothing can be applied during this call, so the new segment begins exactly where the snapshot ends.
        let begun = self.shared.core().begin_snapshot();
        let begun = self.shared.after(begun);
        SnapshotBuilder { shared: self.shared.clone(), begun: Some(begun) }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, StorageError> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        let subject = ErrorSubject::Snapshot(Some(meta.signature()));
        let received = snapshot::unpack(Bytes::from(snapshot.into_inner()))
            .and_then(|received| match received.loaded.point.log_id == meta.last_log_id {
                true => Ok(received),
                false => Err(CodecError::new("snapshot", "it does not end at the entry that its sender has named")),
            })
            .map_err(|error| StorageIoError::new(subject.clone(), ErrorVerb::Read, AnyError::new(&error)))?;
        let installed = self.shared.core().install(received);
        self.shared.after(installed).map_err(|error| io_error(subject, ErrorVerb::Write, &error))
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<TypeConfig>>, StorageError> {
        let latest = self.shared.core().snapshots.last().cloned();
        let opened = latest.as_ref().map(open_snapshot).transpose();
        match opened {
            // An error would stop the node, which could not start again from a damaged snapshot. The image in memory is intact, so a new
            // snapshot is written from it.
            Err(error) if snapshot::is_damage(&error) => {
                self.shared.core().note_damage(&error);
                self.get_snapshot_builder().await.build_snapshot().await.map(Some)
            }
            opened => opened.map_err(|error| io_error(ErrorSubject::Snapshot(None), ErrorVerb::Read, &error)),
        }
    }
}

/// Writes one snapshot of the state at the moment it was asked for.
pub struct SnapshotBuilder {
    shared: Arc<Shared>,
    begun: Option<std::io::Result<(Arc<kedge_metadata_state::Image>, snapshot::Point)>>,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    async fn build_snapshot(&mut self) -> Result<Snapshot<TypeConfig>, StorageError> {
        let shared = self.shared.clone();
        let begun = self.begun.take().unwrap_or_else(|| self.shared.core().begin_snapshot());
        let building = self.shared.building.clone().lock_owned().await;
        let built = blocking::spawn(move || {
            let _building = building;
            let (image, point) = begun?;
            shared.core().check_open()?;
            let snapshot = snapshot::write(&shared.dir, &image, &point, &shared.crash)?;
            shared.core().finish_snapshot(snapshot.clone())?;
            open_snapshot(&snapshot)
        });
        built
            .await
            .map_err(std::io::Error::other)
            .and_then(|built| built)
            .map_err(|error| io_error(ErrorSubject::Snapshot(None), ErrorVerb::Write, &error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::Retention;

    #[tokio::test]
    async fn a_snapshot_requested_before_close_is_not_written_after_it() {
        let dir = tempfile::tempdir().unwrap();
        let core = Core::open(dir.path(), Retention::default(), CrashPoints::default()).unwrap();
        let mut machine = StateMachine { shared: Shared::new(core, dir.path(), CrashPoints::default()) };
        let mut builder = machine.get_snapshot_builder().await;
        machine.shared.close();
        let file_count = || std::fs::read_dir(dir.path()).unwrap().count();
        let count_at_close = file_count();
        assert!(builder.build_snapshot().await.is_err());
        assert_eq!(file_count(), count_at_close);
    }
}
