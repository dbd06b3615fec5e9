//! `bootstrap.checkpoint`: the records that the first controller of an empty metadata log starts the cluster with, a snapshot in
//! the metadata log directory (Kafka's `BootstrapDirectory`). Written by `kedge storage format` and by Apache's. That of Kafka 4.4 puts
//! the same records into the metadata log's snapshot at offset 0 instead.

use std::{collections::BTreeMap, io, path::Path};

use bytes::Bytes;
use kedge_controller::features::level_records;
use kedge_metadata_state::{
    Image, MetadataVersion, TimestampMs,
    metadata_version::{KRAFT_VERSION_FEATURE, METADATA_VERSION_FEATURE, supported_features},
};
use kedge_protocol::{
    Message,
    batch::{BatchBuilder, BatchIter, ControlType},
    control_records::{SnapshotFooterRecord, SnapshotHeaderRecord},
    metadata_records::{FeatureLevelRecord, MetadataRecord, UserScramCredentialRecord},
    wire::Encoder,
};
use kedge_raft::initial_voters;

/// Name of the file.
pub const BOOTSTRAP_CHECKPOINT: &str = "bootstrap.checkpoint";

/// Why a `bootstrap.checkpoint` cannot be started with.
#[derive(Debug, thiserror::Error)]
pub enum BootstrapError {
    /// The file cannot be read.
    #[error("{path}: {source}")]
    Io {
        /// The file.
        path: String,
        /// Why.
        source: io::Error,
    },
    /// It is no snapshot, or not a whole one.
    #[error(
        "{path}: {problem}. Only a new cluster needs this file. If the cluster has run before, delete the file, and nothing else. \
         Otherwise empty the directory, and format it again"
    )]
    Damaged {
        /// The file.
        path: String,
        /// What is wrong.
        problem: String,
    },
    /// It asks for what this version does not have.
    #[error("{path}: {what}")]
    Unsupported {
        /// The file.
        path: String,
        /// What it asks for.
        what: String,
    },
}

/// What a cluster starts with.
#[derive(Clone, Debug, PartialEq)]
pub struct Bootstrap {
    /// The level of its metadata.
    pub metadata_version: MetadataVersion,
    /// The levels of the other features that are above 0.
    pub features: BTreeMap<String, i16>,
    /// Users that can authenticate before anybody could add them.
    pub scram_users: Vec<UserScramCredentialRecord>,
}

impl Default for Bootstrap {
    fn default() -> Self {
        Bootstrap::at(MetadataVersion::LATEST)
    }
}

impl Bootstrap {
    /// A cluster at this level, with Kafka's default levels for its other features.
    pub fn at(metadata_version: MetadataVersion) -> Bootstrap {
        Bootstrap { metadata_version, features: metadata_version.default_features(), scram_users: Vec::new() }
    }

    /// What a formatted directory asks for; the newest level if it has no records for that, as in Kafka.
    pub fn read(metadata_log_dir: &Path) -> Result<Bootstrap, BootstrapError> {
        let read = |file: &Path| match std::fs::read(file) {
            Ok(snapshot) => Ok(Some((snapshot, file.display().to_string()))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(BootstrapError::Io { path: file.display().to_string(), source }),
        };
        let found = match read(&initial_voters::path(metadata_log_dir))? {
            Some((snapshot, path)) if !has_only_control_records(&snapshot) => Some((snapshot, path)),
            _ => read(&metadata_log_dir.join(BOOTSTRAP_CHECKPOINT))?,
        };
        found.map_or_else(|| Ok(Bootstrap::default()), |(snapshot, path)| decode(&snapshot, &path))
    }

    /// The same for a controller. The file is not used if the cluster's metadata log exists already.
    pub fn read_if_needed(metadata_log_dir: &Path, has_log: bool) -> Result<Bootstrap, BootstrapError> {
        match Bootstrap::read(metadata_log_dir) {
            Err(BootstrapError::Damaged { path, problem } | BootstrapError::Unsupported { path, what: problem })
                if has_log =>
            {
                tracing::warn!(
                    "ignoring {path}: {problem}. The metadata log exists already, so you can delete this file"
                );
                Ok(Bootstrap::default())
            }
            read => read,
        }
    }

    /// Deletes a file with a higher level than the cluster's, as on a controller that was formatted later. No controller needs it
    /// any more, and a release of Apache Kafka that does not know the level would not start.
    pub fn remove_if_newer(metadata_log_dir: &Path, image: &Image) -> io::Result<()> {
        match (Bootstrap::read(metadata_log_dir), image.features.metadata_version) {
            (Ok(stored), Some(level)) if stored.metadata_version > level => {
                match std::fs::remove_file(metadata_log_dir.join(BOOTSTRAP_CHECKPOINT)) {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
                    removed => removed,
                }
            }
            _ => Ok(()),
        }
    }

    /// The snapshot of these records: header, data and footer batch, at leader epoch 0 from offset 0.
    pub fn encode(&self, now_ms: TimestampMs) -> Vec<u8> {
        encode(self, now_ms)
    }
}

fn has_only_control_records(snapshot: &[u8]) -> bool {
    BatchIter::new(snapshot).all(|batch| batch.is_ok_and(|batch| batch.header.is_control()))
}

fn encode(bootstrap: &Bootstrap, now_ms: TimestampMs) -> Vec<u8> {
    let features = level_records(bootstrap.metadata_version, bootstrap.features.clone());
    let users = bootstrap.scram_users.iter().cloned().map(MetadataRecord::UserScramCredential);
    let control = |base_offset, control_type, value: &[u8]| {
        let mut batch = BatchBuilder::new(base_offset).partition_leader_epoch(0).control();
        batch.append_control(now_ms, control_type, value);
        batch.build()
    };
    let header = SnapshotHeaderRecord { version: 0, last_contained_log_timestamp: 0 };
    let footer = SnapshotFooterRecord { version: 0 };
    let mut data = BatchBuilder::new(1).partition_leader_epoch(0);
    for record in features.chain(users) {
        let mut frame = Vec::new();
        record.encode_frame(0, &mut frame).expect("these records have version 0");
        data.append(now_ms, None, Some(&frame), &[]);
    }
    let end_offset = 2 + (bootstrap.features.len() + bootstrap.scram_users.len()) as i64;
    [
        control(0, ControlType::SnapshotHeader, &encoded(&header)),
        data.build(),
        control(end_offset, ControlType::SnapshotFooter, &encoded(&footer)),
    ]
    .concat()
}

fn encoded(message: &impl Message) -> Vec<u8> {
    let mut out = Encoder::new();
    message.encode(0, &mut out).expect("the control record has version 0");
    out.into_bytes().to_vec()
}

fn decode(snapshot: &[u8], path: &str) -> Result<Bootstrap, BootstrapError> {
    let damaged = |problem: String| BootstrapError::Damaged { path: path.to_owned(), problem };
    let unsupported = |what: String| BootstrapError::Unsupported { path: path.to_owned(), what };
    let (mut found, mut features, mut scram_users) = (None, BTreeMap::new(), Vec::new());
    let supported = supported_features();
    let is_supported = |it: &FeatureLevelRecord| {
        supported.get(&it.name).is_some_and(|(_, highest)| (1..=*highest).contains(&it.feature_level))
    };
    for batch in BatchIter::new(snapshot) {
        let batch = batch.map_err(|error| damaged(error.to_string()))?;
        batch.validate_crc().map_err(|error| damaged(error.to_string()))?;
        if batch.header.is_control() {
            continue;
        }
        for record in batch.records().map_err(|error| damaged(error.to_string()))? {
            let record = record.map_err(|error| damaged(error.to_string()))?;
            let value = record.value.ok_or_else(|| damaged("a record has no value".to_owned()))?;
            let (record, _) = MetadataRecord::decode_frame(Bytes::copy_from_slice(value))
                .map_err(|error| damaged(error.to_string()))?;
            match record {
                MetadataRecord::FeatureLevel(level) if level.name == METADATA_VERSION_FEATURE => {
                    let version = MetadataVersion::from_level(level.feature_level).ok_or_else(|| {
                        let (lowest, highest) = (MetadataVersion::MIN, MetadataVersion::LATEST);
                        unsupported(format!(
                            "metadata.version is {}, but Kedge supports only {} ({lowest}) to {} ({highest}); format \
                             the directory with a supported --release-version",
                            level.feature_level,
                            lowest.feature_level(),
                            highest.feature_level()
                        ))
                    })?;
                    found = Some(version);
                }
                // Kafka 3.9 names the features of dynamic quorums and of transactions with level 0, which means none.
                MetadataRecord::FeatureLevel(level) if level.feature_level == 0 => {}
                MetadataRecord::FeatureLevel(level) if is_supported(&level) && level.name != KRAFT_VERSION_FEATURE => {
                    features.insert(level.name, level.feature_level);
                }
                MetadataRecord::FeatureLevel(level) => {
                    return Err(unsupported(format!(
                        "feature {name} at level {} is not supported; format the directory with --feature {name}=0",
                        level.feature_level,
                        name = level.name
                    )));
                }
                MetadataRecord::UserScramCredential(user) => scram_users.push(user),
                other => {
                    return Err(unsupported(format!("{} is not supported in the bootstrap metadata", other.name())));
                }
            }
        }
    }
    let metadata_version = found.ok_or_else(|| damaged("the file does not set metadata.version".to_owned()))?;
    Ok(Bootstrap { metadata_version, features, scram_users })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The batches of a file that Apache 3.9.2's StorageTool wrote, each with the time it carries.
    const APACHE_BOOTSTRAP: [(i64, &str); 3] = [
        (
            1_795_274_722_182,
            "00000000000000000000004700000000024aff3b8c002000000000000001a1feb64b86000001a1feb64b86ffff\
             ffffffffffffffffffffffff000000012a000000080000000316000000000000000000000000",
        ),
        (
            1_795_274_722_337,
            "00000000000000010000004f0000000002001c8e0d000000000000000001a1feb64c21000001a1feb64c21ffff\
             ffffffffffffffffffffffff000000013a000000012e010c00116d657461646174612e76657273696f6e001500\
             00",
        ),
        (
            1_795_274_722_338,
            "00000000000000020000003f0000000002c07524d7002000000000000001a1feb64c22000001a1feb64c22ffff\
             ffffffffffffffffffffffff000000011a00000008000000040600000000",
        ),
    ];

    #[test]
    fn the_file_is_apaches_byte_for_byte() {
        for (index, (written_at_ms, apache)) in APACHE_BOOTSTRAP.into_iter().enumerate() {
            let checkpoint = Bootstrap::at(MetadataVersion::KAFKA_3_9).encode(written_at_ms);
            let batch = BatchIter::new(&checkpoint).nth(index).unwrap().unwrap();
            let hex: String = batch.bytes.iter().map(|byte| format!("{byte:02x}")).collect();
            assert_eq!(hex, apache, "batch {index}");
        }
    }

    #[test]
    fn a_directory_starts_with_what_it_was_formatted_with() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(Bootstrap::read(dir.path()).unwrap().metadata_version, MetadataVersion::LATEST, "no file");
        for level in 17..=33 {
            let user = |name: &str| UserScramCredentialRecord { name: name.to_owned(), ..Default::default() };
            let metadata_version = MetadataVersion::from_level(level).unwrap();
            let bootstrap = Bootstrap { scram_users: vec![user("a"), user("b")], ..Bootstrap::at(metadata_version) };
            std::fs::write(dir.path().join(BOOTSTRAP_CHECKPOINT), bootstrap.encode(5)).unwrap();
            assert_eq!(Bootstrap::read(dir.path()).unwrap(), bootstrap);
        }
    }

    #[test]
    fn what_cannot_be_started_with_is_named() {
        let file = |records: &[MetadataRecord]| {
            let mut batch = BatchBuilder::new(0).partition_leader_epoch(0);
            for record in records {
                let mut value = Vec::new();
                record.encode_frame(0, &mut value).unwrap();
                batch.append(1, None, Some(&value), &[]);
            }
            batch.build()
        };
        let level = |name: &str, feature_level| {
            MetadataRecord::FeatureLevel(FeatureLevelRecord { name: name.to_owned(), feature_level })
        };
        let problem = |snapshot: &[u8]| decode(snapshot, "FILE").unwrap_err().to_string();
        let ours = || level(METADATA_VERSION_FEATURE, 21);
        assert_eq!(
            problem(&file(&[level(METADATA_VERSION_FEATURE, 14)])),
            "FILE: metadata.version is 14, but Kedge supports only 17 (3.7-IV2) to 33 (4.4-IV2); format the directory \
             with a supported --release-version"
        );
        assert_eq!(
            problem(&file(&[ours(), level("future.version", 1)])),
            "FILE: feature future.version at level 1 is not supported; format the directory with --feature future.version=0"
        );
        assert!(decode(&file(&[ours(), level("kraft.version", 0)]), "FILE").is_ok());
        let topic = MetadataRecord::Topic(Default::default());
        assert_eq!(problem(&file(&[ours(), topic])), "FILE: TopicRecord is not supported in the bootstrap metadata");
        assert!(problem(&[]).starts_with("FILE: the file does not set metadata.version. Only a new cluster needs"));
        let mut torn = Bootstrap::default().encode(5);
        torn[100] ^= 1;
        assert!(problem(&torn).contains("delete the file, and nothing else"), "{}", problem(&torn));
        torn.truncate(90);
        assert!(problem(&torn).contains("delete the file, and nothing else"), "{}", problem(&torn));
    }

    #[test]
    fn only_a_file_above_the_level_of_the_cluster_is_removed() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(BOOTSTRAP_CHECKPOINT);
        std::fs::write(&file, Bootstrap::default().encode(5)).unwrap();
        let mut image = Image::empty(kedge_metadata_state::Dialect::kraft(MetadataVersion::MIN));
        let older = Some(MetadataVersion::KAFKA_3_9);
        for (level, is_kept) in [(None, true), (Some(MetadataVersion::LATEST), true), (older, false), (older, false)] {
            image.features.metadata_version = level;
            Bootstrap::remove_if_newer(dir.path(), &image).unwrap();
            assert_eq!(file.exists(), is_kept, "{level:?}");
        }
    }

    #[test]
    fn a_damaged_file_stops_only_a_controller_without_metadata() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(BOOTSTRAP_CHECKPOINT), "").unwrap();
        assert!(matches!(Bootstrap::read_if_needed(dir.path(), false), Err(BootstrapError::Damaged { .. })));
        assert_eq!(Bootstrap::read_if_needed(dir.path(), true).unwrap(), Bootstrap::default());
    }

    #[test]
    fn the_snapshot_at_offset_0_comes_first_if_it_has_records() {
        let dir = tempfile::tempdir().unwrap();
        let (in_file, in_snapshot) = (Bootstrap::at(MetadataVersion::MIN), Bootstrap::at(MetadataVersion::KAFKA_3_9));
        std::fs::write(dir.path().join(BOOTSTRAP_CHECKPOINT), in_file.encode(1)).unwrap();
        initial_voters::write(dir.path(), &std::iter::empty().collect(), 1).unwrap();
        assert_eq!(Bootstrap::read(dir.path()).unwrap(), in_file);
        std::fs::write(initial_voters::path(dir.path()), in_snapshot.encode(1)).unwrap();
        assert_eq!(Bootstrap::read(dir.path()).unwrap(), in_snapshot);
    }
}
