//! `kedge-metadata-copy`: a broker's recent metadata on disk, for the case that all controllers are lost. Apache Kafka ignores the file.

use std::{
    fs::{self, File},
    io::{self, Write},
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
use kedge_recovery::{
    backup::{self, Backup, Metadata},
    broker_copy::{self, WrittenCopy},
};
use kedge_replica::{Published, SourceStamp};
use tokio::{
    sync::watch,
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};
use tracing::warn;

/// Lets a failover finish first.
const DELAY_MIN: Duration = Duration::from_secs(1);
/// Limits the share of the time that writes take, however much changes.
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
    let mut file = None;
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
        // A file with appended changes is written anew at a shutdown, because Kedge 0.2.0 would take it for damaged.
        let had_changes = file.take_if(|_| is_stopping).is_some_and(|file: CopyFile| file.has_changes);
        if !is_due(&published) && !had_changes {
            continue;
        }
        let content = (published.stamp.authority == Authority::KRaft).then(|| Arc::downgrade(&published.image));
        let started = Instant::now();
        match write_in_background(broker.clone(), published, lineage.clone(), file.take()).await {
            Ok(now) => {
                (written, file) = (content, now);
                delay = DELAY_MIN.max(started.elapsed() * DELAY_PER_WRITE_TIME);
            }
            Err(error) => {
                warn!(%error, "cannot update {METADATA_COPY} in any log directory");
                delay = RETRY_DELAY;
            }
        }
    }
}

async fn write_in_background(
    broker: Arc<Broker>,
    published: Published,
    lineage: SharedLineage,
    file: Option<CopyFile>,
) -> io::Result<Option<CopyFile>> {
    timeout(WRITE_TIMEOUT, elsewhere(move || write(&broker, &published, &lineage, file))).await??
}

fn stored(published: &Published, lineage: &SharedLineage) -> StoredMetadata {
    let SourceStamp { controller_epoch, metadata_offset, .. } = published.stamp;
    let end = OffsetAndEpoch { end_offset: metadata_offset + 1, leader_epoch: controller_epoch };
    StoredMetadata { lineage: lineage.until(end.end_offset), ..StoredMetadata::of_image(&published.image, end) }
}

/// The backup has no metadata unless the broker follows a metadata log.
pub(super) fn take(broker: &Broker, published: &Published, lineage: &SharedLineage) -> Result<Backup, CodecError> {
    backup_of(broker, published.stamp.authority, &stored(published, lineage))
}

fn backup_of(broker: &Broker, authority: Authority, stored: &StoredMetadata) -> Result<Backup, CodecError> {
    let has_metadata = authority == Authority::KRaft && stored.image.features.metadata_version.is_some();
    Ok(Backup {
        cluster_id: broker.cluster_id.clone(),
        node_id: broker.broker_id,
        created_ms: broker.clock.now_ms(),
        metadata: has_metadata.then(|| Metadata::new(stored)).transpose()?,
        broker: None,
        has_leader: false,
        kedge_version: None,
    })
}

/// The file that this process has written last.
struct CopyFile {
    dir: PathBuf,
    size_bytes: u64,
    content: WrittenCopy,
    has_changes: bool,
}

impl CopyFile {
    /// None if the file has to be written anew: also after an error, and if someone else has changed it.
    fn append(self, stored: &StoredMetadata) -> Option<CopyFile> {
        let (change, content) = self.content.change_to(stored)?;
        let mut file = File::options().append(true).open(self.dir.join(METADATA_COPY)).ok()?;
        if file.metadata().ok()?.len() != self.size_bytes {
            return None;
        }
        file.write_all(&change).and_then(|()| file.sync_data()).ok()?;
        Some(CopyFile { dir: self.dir, size_bytes: self.size_bytes + change.len() as u64, content, has_changes: true })
    }
}

/// Appends to `file` if it can. Otherwise writes the file to the first log directory that takes it, and deletes it from the others. On
/// ZooKeeper, it deletes all.
fn write(
    broker: &Broker,
    published: &Published,
    lineage: &SharedLineage,
    file: Option<CopyFile>,
) -> io::Result<Option<CopyFile>> {
    let dirs = broker.replicas.logs().dirs().into_iter().filter(|dir| dir.online);
    let mut dirs = Vec::from_iter(dirs.map(|dir| dir.path));
    let mut new_file = None;
    if published.stamp.authority == Authority::KRaft {
        let stored = stored(published, lineage);
        if let Some(file) = file.filter(|file| dirs.contains(&file.dir)).and_then(|file| file.append(&stored)) {
            return Ok(Some(file));
        }
        let bytes = backup::encode(&[backup_of(broker, Authority::KRaft, &stored).map_err(io::Error::other)?]);
        let mut written = Err(io::Error::other("all log directories are offline"));
        for (index, dir) in dirs.iter().enumerate() {
            written = written.or_else(|_| replace(dir, &bytes).map(|()| index));
        }
        let (dir, content) = (dirs.remove(written?), WrittenCopy::new(stored, bytes.len()));
        new_file = Some(CopyFile { dir, size_bytes: bytes.len() as u64, content, has_changes: false });
    }
    dirs.iter().try_for_each(|dir| kedge_files::remove(&dir.join(METADATA_COPY))).map_err(io::Error::other)?;
    Ok(new_file)
}

fn replace(dir: &Path, content: &[u8]) -> io::Result<()> {
    kedge_files::replace_with_access(&dir.join(METADATA_COPY), content, Access::Private, Temporary::InLogDir)
        .map_err(io::Error::other)
}

/// The newest intact copy. Files that cannot be used are added to `damage`.
pub fn read(log_dirs: &[PathBuf], damage: &mut Vec<String>) -> Option<Metadata> {
    let mut copies = Vec::new();
    for path in log_dirs.iter().map(|dir| dir.join(METADATA_COPY)) {
        match fs::read(&path).and_then(|bytes| broker_copy::decode(bytes.into()).map_err(io::Error::other)) {
            Ok((metadata, damaged_end)) => {
                copies.extend(metadata);
                damage.extend(damaged_end.map(|error| format!("the end of {}: {error}", path.display())));
            }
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
