//! What can go wrong in a log, and the Kafka error code a client sees for it.

use std::io;
use std::path::{Path, PathBuf};

use kedge_files::FileError;
use kedge_protocol::batch::{BatchError, ProduceError};
use kedge_protocol::{ErrorCode, Uuid};

use crate::files::{is_bad_sector, is_out_of_descriptors};
use crate::names::FileKind;
use crate::producer_state::ProducerStateError;

/// An operation on a log, a log directory or one of their files failed.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The disk failed. The log directory should be taken offline.
    #[error("cannot {operation} {}: {source}", path.display())]
    Storage {
        /// What was tried: `open`, `write`, `sync`, ….
        operation: &'static str,
        /// On which file.
        path: PathBuf,
        /// The system's answer.
        source: io::Error,
    },
    /// An earlier sync of this log failed, so nobody knows what is on disk. Only a restart (which verifies) helps.
    #[error("log {} is offline after a failed write to disk", path.display())]
    Offline {
        /// Directory of the partition.
        path: PathBuf,
    },
    /// Bytes on disk are not what was written.
    #[error("{} is corrupt at byte {position}: {source}", path.display())]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// Where, in bytes.
        position: u64,
        /// What is wrong there.
        source: BatchError,
    },
    /// A read has come to records that a scrub has found to be damaged.
    #[error("the offsets {} to {} in {} are damaged, and not repaired yet", offsets.start, offsets.end - 1, path.display())]
    KnownDamage {
        /// The segment.
        path: PathBuf,
        /// What cannot be read.
        offsets: std::ops::Range<i64>,
    },
    /// An append to a log whose recovery waits for a repair.
    #[error("the recovery of the log in {} waits for a repair", path.display())]
    Recovering {
        /// Directory of the partition.
        path: PathBuf,
    },
    /// Retention, a truncation or a deletion has removed the segments that a repair was writing again.
    #[error("the log in {} has changed during its repair", path.display())]
    Changed {
        /// Directory of the partition.
        path: PathBuf,
    },
    /// A log could not be opened or truncated, although the disk works. Only its replica is offline.
    #[error("the log in {} is damaged, and stays offline until the next start: {problem}", path.display())]
    Damaged {
        /// Directory of the partition.
        path: PathBuf,
        /// What was found.
        problem: String,
    },
    /// A write did not begin, because it would use the reserve of its log directory. It can be tried again.
    #[error("log directory {} is full", path.display())]
    DiskFull {
        /// The log directory.
        path: PathBuf,
    },
    /// A truncation did not begin. The disk may only lack the space for a copy, so the log directory stays online.
    #[error("cannot save the committed records that have to be truncated: {0}")]
    NotSaved(Box<LogError>),
    /// A fetch or lookup outside `log_start_offset..=log_end_offset`.
    #[error("offset {requested_offset} is outside the range {log_start_offset} to {log_end_offset}")]
    OffsetOutOfRange {
        /// What was asked for.
        requested_offset: i64,
        /// First offset there is.
        log_start_offset: i64,
        /// Offset after the last there is.
        log_end_offset: i64,
    },
    /// A produced batch breaks a rule.
    #[error(transparent)]
    Produce(#[from] ProduceError),
    /// An idempotent or transactional producer's batch breaks its sequence or epoch.
    #[error(transparent)]
    Producer(#[from] ProducerStateError),
    /// A replicated batch does not parse or its CRC is wrong.
    #[error("rejected a replicated batch: {0}")]
    ReplicatedBatch(BatchError),
    /// A replicated batch starts below the log's end, or offsets inside the set do not increase.
    #[error("the replicated batch starts at offset {first_offset}, but the log ends at {log_end_offset}")]
    UnexpectedAppendOffset {
        /// Offset of the offending batch.
        first_offset: i64,
        /// Offset of its last record.
        last_offset: i64,
        /// Where it had to start or later.
        log_end_offset: i64,
    },
    /// The partition's directory belongs to another topic id.
    #[error("{} has topic ID {stored}, expected {expected}", path.display())]
    InconsistentTopicId {
        /// Directory of the partition.
        path: PathBuf,
        /// The id in `partition.metadata`.
        stored: Uuid,
        /// The controller's id.
        expected: Uuid,
    },
    /// Another process holds the log directory's `.lock`.
    #[error("log directory {} is in use by another process (its .lock is held)", path.display())]
    Locked {
        /// The log directory.
        path: PathBuf,
    },
    /// A directory inside a log directory is no partition (the classic victim is `lost+found`).
    #[error(
        "{} is not a partition directory, and a log directory must contain nothing else. If the log directory is the \
         root of a volume, set log.dirs to a subdirectory",
        path.display()
    )]
    NotAPartition {
        /// The directory.
        path: PathBuf,
    },
    /// One partition in two log directories.
    #[error("partition {partition} is in both {} and {}", first.display(), second.display())]
    DuplicatePartition {
        /// Topic and partition.
        partition: String,
        /// One log directory.
        first: PathBuf,
        /// The other.
        second: PathBuf,
    },
    /// A partition that is not here.
    #[error("partition {partition} is not in any online log directory")]
    UnknownPartition {
        /// Topic and partition.
        partition: String,
    },
    /// No log directory is online, or the named one is not.
    #[error("log directory {directory} is offline or unknown")]
    NoLogDir {
        /// Directory id or path asked for.
        directory: String,
    },
    /// A checkpoint, `meta.properties` or `partition.metadata` file does not parse.
    #[error("{}: {what}", path.display())]
    InvalidFile {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        what: String,
    },
    /// The operation depends on topic configs that metadata has not provided.
    #[error("the topic configs of {partition} are not known yet")]
    ConfigUnknown {
        /// Topic and partition.
        partition: String,
    },
    /// Metadata names a partition that no directory can be named after.
    #[error("{partition:?} is not a legal name for a partition")]
    IllegalName {
        /// The topic's name and the partition's index.
        partition: String,
    },
    /// A config value of the wrong form.
    #[error(transparent)]
    InvalidConfig(#[from] kedge_config_schema::log_config::InvalidValue),
}

impl LogError {
    /// The code a client or follower sees (Kafka's `Errors`).
    pub fn error_code(&self) -> ErrorCode {
        match self {
            LogError::Storage { .. }
            | LogError::Offline { .. }
            | LogError::NoLogDir { .. }
            | LogError::DiskFull { .. }
            | LogError::NotSaved(_)
            | LogError::KnownDamage { .. }
            | LogError::Recovering { .. }
            | LogError::Changed { .. }
            | LogError::Damaged { .. } => ErrorCode::KAFKA_STORAGE_ERROR,
            LogError::Corrupt { .. } | LogError::ReplicatedBatch(_) => ErrorCode::CORRUPT_MESSAGE,
            LogError::OffsetOutOfRange { .. } => ErrorCode::OFFSET_OUT_OF_RANGE,
            LogError::Produce(error) => error.error_code(),
            LogError::Producer(error) => error.error_code(),
            LogError::InconsistentTopicId { .. } => ErrorCode::INCONSISTENT_TOPIC_ID,
            LogError::UnknownPartition { .. } => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
            LogError::ConfigUnknown { .. } => ErrorCode::NOT_LEADER_OR_FOLLOWER,
            LogError::IllegalName { .. } => ErrorCode::INVALID_TOPIC_EXCEPTION,
            LogError::InvalidConfig { .. } => ErrorCode::INVALID_CONFIG,
            LogError::UnexpectedAppendOffset { .. }
            | LogError::Locked { .. }
            | LogError::NotAPartition { .. }
            | LogError::DuplicatePartition { .. }
            | LogError::InvalidFile { .. } => ErrorCode::UNKNOWN_SERVER_ERROR,
        }
    }

    /// Whether the disk is to blame, so that the whole log directory should go offline.
    pub fn is_storage(&self) -> bool {
        matches!(self, LogError::Storage { .. } | LogError::Offline { .. }) && !self.is_out_of_descriptors()
    }

    /// Whether a write was rejected to keep the reserve of its log directory.
    pub fn is_disk_full(&self) -> bool {
        matches!(self, LogError::DiskFull { .. })
    }

    /// Whether a file has the wrong content, although the disk works.
    pub(crate) fn is_damage(&self) -> bool {
        matches!(self, LogError::Corrupt { .. } | LogError::KnownDamage { .. } | LogError::InvalidFile { .. })
    }

    /// Whether a part of a segment cannot be read. A repair can replace that segment, so the disk need not go offline.
    pub fn is_bad_sector(&self) -> bool {
        matches!(self, LogError::Storage { operation: "read", path, source }
            if is_bad_sector(source) && is_segment(path))
    }

    /// Whether somebody has removed a file. That says nothing about the disk.
    pub fn is_missing_file(&self) -> bool {
        matches!(self, LogError::Storage { source, .. } if source.kind() == io::ErrorKind::NotFound)
    }

    /// The base offset of the segment in which this error has met damage that no scrub has marked yet. That includes a bad sector.
    pub fn corrupt_segment(&self) -> Option<i64> {
        let path = match self {
            LogError::Corrupt { path, .. } => path,
            LogError::NotSaved(cause) => return cause.corrupt_segment(),
            LogError::Storage { path, .. } if self.is_bad_sector() => path,
            // A scrub creates the file again, and marks its records as damaged.
            LogError::Storage { operation: "open" | "stat", path, .. }
                if self.is_missing_file() && is_segment(path) =>
            {
                path
            }
            _ => return None,
        };
        FileKind::parse(path.file_name()?.to_str()?).map(|(_, base_offset)| base_offset)
    }

    /// Whether the process, or the system, had no file descriptor left. The disk is well; try again later.
    pub fn is_out_of_descriptors(&self) -> bool {
        matches!(self, LogError::Storage { source, .. } if is_out_of_descriptors(source))
    }

    /// Turns the failure of a file operation into [`LogError::Storage`], for `map_err`.
    pub fn storage(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> LogError {
        let path = path.to_path_buf();
        move |source| LogError::Storage { operation, path, source }
    }

    pub(crate) fn invalid_file(path: &Path, what: impl Into<String>) -> LogError {
        LogError::InvalidFile { path: path.to_path_buf(), what: what.into() }
    }
}

fn is_segment(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "log")
}

impl From<FileError> for LogError {
    fn from(FileError { operation, path, source }: FileError) -> LogError {
        LogError::Storage { operation, path, source }
    }
}

/// Shorthand of this crate.
pub type Result<T> = std::result::Result<T, LogError>;

/// What is wrong with a batch that cannot have this offset where it is stored. The CRC does not cover the offset.
pub(crate) fn misplaced(base_offset: i64) -> BatchError {
    BatchError::InvalidField { field: "baseOffset", value: base_offset }
}
