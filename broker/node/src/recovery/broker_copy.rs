//! `kedge-metadata-copy`: a broker's recent metadata on disk, for the case that all controllers are lost. Apache Kafka ignores the file.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    time::Duration,
};

use kedge_api::services::Broker;
use kedge_cluster::metadata_source::{AppliedLog, SharedLineage, StoredPosition};
use kedge_files::{Access, Temporary, names::METADATA_COPY};
use kedge_metadata_state::Authority;
use kedge_metadata_store::OffsetAndEpoch;
use kedge_net::blocking::elsewhere;
use kedge_raft::{CodecError, recovery::StoredMetadata};
use kedge_recovery::backup::{self, Backup, Metadata};
use kedge_replica::{Published, SourceStamp};
use tokio::{
    sync::watch,
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};
use tracing::warn;

/// Lets a failover finish first.
const DELAY_MIN: Duration = Duration::from_secs(1);
/// Each write has all the metadata. This keeps their share of the time the same in a cluster of any size.
const DELAY_PER_WRITE_TIME: u32 = 20;
const RETRY_DELAY: Duration = Duration::from_secs(30);
/// A disk that hangs is taken offline, and a later write goes to the next one.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);

/// The task that keeps the file up to date.
pub(crate) struct CopyWriter {
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
}

impl CopyWriter {
    pub(crate) fn start(broker: Arc<Broker>, lineage: SharedLineage) -> CopyWriter {
        let (stop, stopping) = watch::channel(false);
        CopyWriter { stop, task: tokio::spawn(keep_written(broker, lineage, stopping)) }
    }

    /// Writes the last changes.
    pub(crate) async fn stop(mut self) {
        self.stop.send_replace(true);
        if timeout(SHUTDOWN_TIMEOUT, &mut self.task).await.is_err() {
            warn!("shutting down before {METADATA_COPY} is up to date");
        }
    }
}

impl Drop for CopyWriter {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn keep_written(broker: Arc<Broker>, lineage: SharedLineage, mut stopping: watch::Receiver<bool>) {
    let mut images = broker.image.subscribe();
    // None once the file has been deleted.
    let mut written = Some(Weak::new());
    let mut delay = DELAY_MIN;
    let mut is_stopping = false;
    while !is_stopping {
        let is_due = |published: &Published| match published.stamp.authority {
            Authority::ZooKeeper => written.is_some(),
            Authority::KRaft if published.stamp.metadata_offset < 0 => false,
            Authority::KRaft => written.as_ref().map(Weak::as_ptr) != Some(Arc::as_ptr(&published.image)),
        };
        is_stopping = tokio::select! {
            biased;
            _ = stopping.changed() => true,
            () = async { drop(images.wait_for(is_due).await); sleep(delay).await } => false,
        };
        let published = broker.image.load();
        if !is_due(&published) {
            continue;
        }
        let content = (published.stamp.authority == Authority::KRaft).then(|| Arc::downgrade(&published.image));
        let started = Instant::now();
        match write_in_background(broker.clone(), published, lineage.clone()).await {
            Ok(()) => {
                written = content;
                delay = DELAY_MIN.max(started.elapsed() * DELAY_PER_WRITE_TIME);
            }
            Err(error) => {
                warn!(%error, "cannot update {METADATA_COPY} in any log directory");
                delay = RETRY_DELAY;
            }
        }
    }
}

async fn write_in_background(broker: Arc<Broker>, published: Published, lineage: SharedLineage) -> io::Result<()> {
    timeout(WRITE_TIMEOUT, elsewhere(move || write(&broker, &published, &lineage))).await??
}

/// The backup has no metadata unless the broker follows a metadata log.
pub(super) fn take(broker: &Broker, published: &Published, lineage: &SharedLineage) -> Result<Backup, CodecError> {
    let SourceStamp { authority, controller_epoch, metadata_offset } = published.stamp;
    let end = OffsetAndEpoch { end_offset: metadata_offset + 1, leader_epoch: controller_epoch };
    let has_metadata = authority == Authority::KRaft && published.image.features.metadata_version.is_some();
    let stored =
        StoredMetadata { lineage: lineage.until(end.end_offset), ..StoredMetadata::of_image(&published.image, end) };
    Ok(Backup {
        cluster_id: broker.cluster_id.clone(),
        node_id: broker.broker_id,
        created_ms: broker.clock.now_ms(),
        metadata: has_metadata.then(|| Metadata::new(&stored)).transpose()?,
        broker: None,
        has_leader: false,
    })
}

/// Writes the file to the first log directory that takes it, and deletes it from the others. On ZooKeeper, it deletes all.
fn write(broker: &Broker, published: &Published, lineage: &SharedLineage) -> io::Result<()> {
    let dirs = broker.replicas.logs().dirs().into_iter().filter(|dir| dir.online);
    let mut dirs = Vec::from_iter(dirs.map(|dir| dir.path));
    if published.stamp.authority == Authority::KRaft {
        let content = backup::encode(&[take(broker, published, lineage).map_err(io::Error::other)?]);
        let mut written = Err(io::Error::other("all log directories are offline"));
        for (index, dir) in dirs.iter().enumerate() {
            written = written.or_else(|_| replace(dir, &content).map(|()| index));
        }
        dirs.remove(written?);
    }
    dirs.iter().try_for_each(|dir| kedge_files::remove(&dir.join(METADATA_COPY))).map_err(io::Error::other)
}

fn replace(dir: &Path, content: &[u8]) -> io::Result<()> {
    kedge_files::replace_with_access(&dir.join(METADATA_COPY), content, Access::Private, Temporary::InLogDir)
        .map_err(io::Error::other)
}

/// The newest intact copy. Files that cannot be used are added to `damage`.
pub fn read(log_dirs: &[PathBuf], damage: &mut Vec<String>) -> Option<Metadata> {
    let mut copies = Vec::new();
    for path in log_dirs.iter().map(|dir| dir.join(METADATA_COPY)) {
        match fs::read(&path).and_then(|bytes| backup::decode(bytes.into()).map_err(io::Error::other)) {
            Ok(backups) => copies.extend(backups.into_iter().filter_map(|backup| backup.metadata)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => damage.push(format!("{}: {error}", path.display())),
        }
    }
    newest(copies)
}

/// A broker only ever changes to a later log.
pub fn newest(copies: impl IntoIterator<Item = Metadata>) -> Option<Metadata> {
    copies.into_iter().max_by_key(|copy| (copy.log_id.clone(), copy.position()))
}

/// How far the previous process of a starting broker had read, at least.
pub(crate) fn position(log_dirs: &[PathBuf]) -> Option<StoredPosition> {
    let mut damage = Vec::new();
    let copy = read(log_dirs, &mut damage);
    damage.iter().for_each(|problem| warn!("ignoring {problem}"));
    let Metadata { log_id, end_offset, leader_epoch, fingerprint, .. } = copy?;
    let applied = AppliedLog { id: log_id?, end: OffsetAndEpoch { end_offset, leader_epoch } };
    Some(StoredPosition { applied, fingerprint })
}
