//! Kafka's small text files: offset checkpoints, leader epochs, `partition.metadata`, `.kafka_cleanshutdown`.

use std::collections::BTreeMap;
use std::fmt::{self, Write};
use std::io;
use std::path::Path;

use kedge_files::Checksum;
use kedge_protocol::Uuid;

use crate::error::{LogError, Result};
use crate::files::{FileSystem, write_atomically};
use crate::names::TopicPartition;

/// Last flushed offset per partition.
pub const RECOVERY_POINT_CHECKPOINT: &str = "recovery-point-offset-checkpoint";
/// Log start offset of the partitions where it lies above the first segment's base (DeleteRecords).
pub const LOG_START_OFFSET_CHECKPOINT: &str = "log-start-offset-checkpoint";
/// First offset per compacted partition that has not been cleaned.
pub const CLEANER_OFFSET_CHECKPOINT: &str = "cleaner-offset-checkpoint";
/// High watermark per partition.
pub const HIGH_WATERMARK_CHECKPOINT: &str = "replication-offset-checkpoint";
/// Leader epochs of one partition.
pub const LEADER_EPOCH_CHECKPOINT: &str = "leader-epoch-checkpoint";
/// Topic id of one partition (2.8+).
pub const PARTITION_METADATA: &str = "partition.metadata";
/// There after a clean stop; the log directory needs no recovery then.
pub const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";

/// A file that need not be there.
pub(crate) fn read_optional(file_system: &dyn FileSystem, path: &Path) -> Result<Option<String>> {
    match file_system.read(path) {
        Ok(bytes) => {
            String::from_utf8(bytes).map(Some).map_err(|_| LogError::invalid_file(path, "the file is not UTF-8 text"))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(LogError::storage("read", path)(error)),
    }
}

/// Reads an offset checkpoint; a missing file has no entries.
pub fn read_offset_checkpoint(file_system: &dyn FileSystem, path: &Path) -> Result<BTreeMap<TopicPartition, i64>> {
    let Some(text) = read_optional(file_system, path)? else { return Ok(BTreeMap::new()) };
    parse_offsets(path, &text)
}

/// Reads a private file that has the format of an offset checkpoint, and a checksum. A missing file has no entries.
pub(crate) fn read_private_checkpoint(
    file_system: &dyn FileSystem,
    path: &Path,
) -> Result<BTreeMap<TopicPartition, i64>> {
    let Some(text) = read_optional(file_system, path)? else { return Ok(BTreeMap::new()) };
    let content = Checksum::BlankLine.verify(text.as_bytes());
    parse_offsets(path, content.map_err(|error| LogError::invalid_file(path, error.to_string()))?)
}

fn parse_offsets(path: &Path, text: &str) -> Result<BTreeMap<TopicPartition, i64>> {
    parse_entries(path, text, |fields| match fields {
        [topic, partition, offset] => {
            let topic_partition = TopicPartition::new(*topic, partition.parse().ok()?);
            Some((topic_partition, offset.parse().ok()?))
        }
        _ => None,
    })
    .map(|entries| entries.into_iter().collect())
}

/// Writes an offset checkpoint whole.
pub fn write_offset_checkpoint(
    file_system: &dyn FileSystem,
    path: &Path,
    offsets: &BTreeMap<TopicPartition, i64>,
) -> Result<()> {
    write_atomically(file_system, path, offsets_text(offsets).as_bytes())
}

/// Writes what [`read_private_checkpoint`] reads.
pub(crate) fn write_private_checkpoint(
    file_system: &dyn FileSystem,
    path: &Path,
    offsets: &BTreeMap<TopicPartition, i64>,
) -> Result<()> {
    write_atomically(file_system, path, Checksum::BlankLine.add_to(&offsets_text(offsets)).as_bytes())
}

fn offsets_text(offsets: &BTreeMap<TopicPartition, i64>) -> String {
    format_entries(offsets.iter(), |text, (name, offset)| write_offset_line(text, name, *offset))
}

/// Adds a partition's line to the text of an offset checkpoint.
pub(crate) fn write_offset_line(text: &mut String, name: &TopicPartition, offset: i64) -> fmt::Result {
    writeln!(text, "{} {} {offset}", name.topic, name.partition)
}

/// Reads a leader-epoch checkpoint: `(leader_epoch, start_offset)`, both increasing; a missing file has no entries.
pub(crate) fn read_leader_epochs(file_system: &dyn FileSystem, path: &Path) -> Result<Vec<(i32, i64)>> {
    let Some(text) = read_optional(file_system, path)? else { return Ok(Vec::new()) };
    parse_entries(path, &text, |fields| match fields {
        [leader_epoch, start_offset] => Some((leader_epoch.parse().ok()?, start_offset.parse().ok()?)),
        _ => None,
    })
}

/// Writes a leader-epoch checkpoint whole.
pub(crate) fn write_leader_epochs(file_system: &dyn FileSystem, path: &Path, epochs: &[(i32, i64)]) -> Result<()> {
    write_atomically(file_system, path, leader_epochs_text(epochs).as_bytes())
}

pub(crate) fn leader_epochs_text(epochs: &[(i32, i64)]) -> String {
    format_entries(epochs.iter(), |text, (leader_epoch, start_offset)| writeln!(text, "{leader_epoch} {start_offset}"))
}

fn format_entries<T>(entries: impl Iterator<Item = T>, write: impl Fn(&mut String, T) -> fmt::Result) -> String {
    let mut lines = String::new();
    let count = entries.map(|entry| write(&mut lines, entry)).filter(fmt::Result::is_ok).count();
    with_header(count, &lines)
}

/// A checkpoint file with these `count` lines.
pub(crate) fn with_header(count: usize, lines: &str) -> String {
    format!("0\n{count}\n{lines}")
}

/// Line 1 is the version, line 2 the number of entries, then one entry a line. Apache creates the file empty and leaves it so until there
/// is an entry.
fn parse_entries<T>(path: &Path, text: &str, parse: impl Fn(&[&str]) -> Option<T>) -> Result<Vec<T>> {
    if text.is_empty() {
        return Ok(Vec::new());
    }
    let invalid = |what: String| LogError::invalid_file(path, what);
    let mut lines = text.lines();
    let version = lines.next().unwrap_or_default();
    if version.trim() != "0" {
        return Err(invalid(format!("checkpoint version is {version:?}, expected 0")));
    }
    let count = lines.next().unwrap_or_default();
    let count: usize = count.trim().parse().map_err(|_| invalid(format!("entry count {count:?} is not a number")))?;
    let mut entries = Vec::new();
    for line in lines.filter(|line| !line.trim().is_empty()) {
        let fields: Vec<&str> = line.split_whitespace().collect();
        entries.push(parse(&fields).ok_or_else(|| invalid(format!("malformed entry {line:?}")))?);
    }
    if entries.len() != count {
        return Err(invalid(format!("the header declares {count} entries, but the file has {}", entries.len())));
    }
    Ok(entries)
}

/// The topic id in `partition.metadata`; None if the file is not there.
pub fn read_partition_metadata(file_system: &dyn FileSystem, path: &Path) -> Result<Option<Uuid>> {
    let Some(text) = read_optional(file_system, path)? else { return Ok(None) };
    let field = |name: &str| {
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.trim_start().strip_prefix(':'));
        value.map(str::trim).ok_or_else(|| LogError::invalid_file(path, format!("the field {name} is missing")))
    };
    if field("version")? != "0" {
        return Err(LogError::invalid_file(path, format!("version {:?}, expected 0", field("version")?)));
    }
    let topic_id: Uuid =
        field("topic_id")?.parse().map_err(|error| LogError::invalid_file(path, format!("{error}")))?;
    if topic_id == Uuid::ZERO {
        return Err(LogError::invalid_file(path, "topic_id is the all-zero ID"));
    }
    Ok(Some(topic_id))
}

/// Writes `partition.metadata`.
pub fn write_partition_metadata(file_system: &dyn FileSystem, path: &Path, topic_id: Uuid) -> Result<()> {
    write_atomically(file_system, path, partition_metadata_text(topic_id).as_bytes())
}

/// The content of `partition.metadata`.
pub fn partition_metadata_text(topic_id: Uuid) -> String {
    format!("version: 0\ntopic_id: {topic_id}\n")
}

/// A broker's last registration, with the store that has given it its broker epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LastRegistration {
    /// With the quorum.
    KRaft(i64),
    /// In ZooKeeper.
    ZooKeeper(i64),
}

const BROKER_EPOCH_KEY: &str = "brokerEpoch";
/// Kedge's own keys. They are written only beside a `brokerEpoch` of -1, which is also what a reader assumes if it
/// cannot parse the file.
const KRAFT_EPOCH_KEY: &str = "kedgeKRaftEpoch";
const ZOOKEEPER_EPOCH_KEY: &str = "kedgeZooKeeperEpoch";

/// What `.kafka_cleanshutdown` says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CleanShutdown {
    /// The broker epoch for the next registration (3.7+). None in files of older releases, which are empty.
    pub broker_epoch: Option<i64>,
    /// That of the process that stopped, if the file says.
    pub registration: Option<LastRegistration>,
}

/// Reads the marker; None if it is not there. Only existence decides; content that does not parse has no broker epoch.
pub(crate) fn read_clean_shutdown(file_system: &dyn FileSystem, path: &Path) -> Result<Option<CleanShutdown>> {
    let text = match file_system.read(path) {
        Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(LogError::storage("read", path)(error)),
    };
    let number = |key: &str| -> Option<i64> {
        let (_, value) = text.split_once(&format!("\"{key}\""))?.1.split_once(':')?;
        value.trim_start().split(|c: char| c != '-' && !c.is_ascii_digit()).next()?.parse().ok()
    };
    let broker_epoch = number(BROKER_EPOCH_KEY);
    let of_kraft = broker_epoch.filter(|epoch| *epoch >= 0).or_else(|| number(KRAFT_EPOCH_KEY));
    let registration =
        of_kraft.map(LastRegistration::KRaft).or_else(|| number(ZOOKEEPER_EPOCH_KEY).map(LastRegistration::ZooKeeper));
    Ok(Some(CleanShutdown { broker_epoch, registration }))
}

/// Writes the marker; the last act of a clean stop. Unless all logs `are_complete`, any program's next registration counts as unclean.
pub(crate) fn write_clean_shutdown(
    file_system: &dyn FileSystem,
    path: &Path,
    registration: Option<LastRegistration>,
    are_complete: bool,
) -> Result<()> {
    let epochs = match registration {
        Some(LastRegistration::KRaft(epoch)) if are_complete => epoch.to_string(),
        Some(LastRegistration::KRaft(epoch)) => format!("-1,\"{KRAFT_EPOCH_KEY}\":{epoch}"),
        Some(LastRegistration::ZooKeeper(epoch)) => format!("-1,\"{ZOOKEEPER_EPOCH_KEY}\":{epoch}"),
        None => "-1".to_owned(),
    };
    write_atomically(file_system, path, format!("{{\"version\":0,\"{BROKER_EPOCH_KEY}\":{epochs}}}").as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::OsFileSystem;

    #[test]
    fn checkpoints_round_trip_and_refuse_what_is_wrong() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(RECOVERY_POINT_CHECKPOINT);
        let fs = OsFileSystem;
        assert_eq!(read_offset_checkpoint(&fs, &path).unwrap(), BTreeMap::new());
        let offsets: BTreeMap<_, _> =
            [(TopicPartition::new("a.b-c", 0), 5), (TopicPartition::new("z", 11), i64::MAX)].into();
        write_offset_checkpoint(&fs, &path, &offsets).unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "0\n2\na.b-c 0 5\nz 11 9223372036854775807\n");
        assert_eq!(read_offset_checkpoint(&fs, &path).unwrap(), offsets);
        for bad in ["1\n0\n", "0\nx\n", "0\n2\na 0 5\n", "0\n1\na 0\n", "0\n1\na b 5\n"] {
            std::fs::write(&path, bad).unwrap();
            assert!(matches!(read_offset_checkpoint(&fs, &path), Err(LogError::InvalidFile { .. })), "{bad:?}");
        }
        write_leader_epochs(&fs, &path, &[(0, 0), (3, 17)]).unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "0\n2\n0 0\n3 17\n");
        assert_eq!(read_leader_epochs(&fs, &path).unwrap(), [(0, 0), (3, 17)]);
        std::fs::write(&path, "").unwrap();
        assert!(read_leader_epochs(&fs, &path).unwrap().is_empty(), "Apache's, of a partition that never had data");
    }

    #[test]
    fn a_private_checkpoint_has_a_checksum_and_is_compatible_with_0_2_0() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("private");
        let fs = OsFileSystem;
        // A `kedge-scrub-checkpoint` of 0.2.0.
        let released = "0\n13\n__consumer_offsets 0 1799164447210\n__consumer_offsets 1 0\n__transaction_state 0 0\n\
            __transaction_state 1 1799164447275\ncut 0 1799164447338\ncut 1 0\ncut 2 0\nkept 0 1799164447594\n\
            kept 1 1799164447661\nkept 2 1799164447724\nonce 0 1799164447403\nonce 1 1799164447467\nonce 2 1799164447530\n";
        std::fs::write(&path, released).unwrap();
        let times = read_private_checkpoint(&fs, &path).unwrap();
        assert_eq!((times.len(), times[&TopicPartition::new("cut", 0)]), (13, 1799164447338));

        write_private_checkpoint(&fs, &path, &times).unwrap();
        assert_eq!(read_private_checkpoint(&fs, &path).unwrap(), times);
        assert_eq!(read_offset_checkpoint(&fs, &path).unwrap(), times, "0.2.0 reads it with this function");

        for damaged in [std::fs::read_to_string(&path).unwrap().replace("cut 1", "cut 3"), String::new()] {
            std::fs::write(&path, damaged).unwrap();
            assert!(matches!(read_private_checkpoint(&fs, &path), Err(LogError::InvalidFile { .. })));
        }
    }

    #[test]
    fn partition_metadata_is_kafkas() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(PARTITION_METADATA);
        let fs = OsFileSystem;
        assert_eq!(read_partition_metadata(&fs, &path).unwrap(), None);
        let topic_id: Uuid = "3Db5QLSqSZieL3rJBUUegA".parse().unwrap();
        write_partition_metadata(&fs, &path, topic_id).unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "version: 0\ntopic_id: 3Db5QLSqSZieL3rJBUUegA\n");
        assert_eq!(read_partition_metadata(&fs, &path).unwrap(), Some(topic_id));
        for bad in ["version: 1\ntopic_id: 3Db5QLSqSZieL3rJBUUegA\n", "version: 0\n", "version: 0\ntopic_id: x\n"] {
            std::fs::write(&path, bad).unwrap();
            assert!(read_partition_metadata(&fs, &path).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn the_clean_marker_of_every_release_is_read() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(CLEAN_SHUTDOWN);
        let fs = OsFileSystem;
        assert_eq!(read_clean_shutdown(&fs, &path).unwrap(), None);
        std::fs::write(&path, "").unwrap();
        let read = || {
            read_clean_shutdown(&fs, &path).unwrap().map(|it| (it.broker_epoch.unwrap_or(i64::MIN), it.registration))
        };
        assert_eq!(read(), Some((i64::MIN, None)));
        std::fs::write(&path, "{\"brokerEpoch\" : -1 , \"version\":0}").unwrap();
        assert_eq!(read(), Some((-1, None)));
        let (kraft, zookeeper) = (Some(LastRegistration::KRaft(77)), Some(LastRegistration::ZooKeeper(77)));
        for (registration, are_complete, epoch) in
            [(None, true, -1), (zookeeper, true, -1), (kraft, false, -1), (kraft, true, 77)]
        {
            write_clean_shutdown(&fs, &path, registration, are_complete).unwrap();
            assert_eq!(read(), Some((epoch, registration)));
        }
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "{\"version\":0,\"brokerEpoch\":77}");
    }
}
