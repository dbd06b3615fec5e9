//! The two files with which a log directory records its conversion.
//!
//! `kedge-offline.json` has what `cancel` needs to restore the directory. Kafka ignores it. While the directory is being changed,
//! `meta.properties` is a *guard*: its version is not a number, so no version of Kafka or Kedge starts on it, and `kafka-storage format`
//! does not format it. Their error message shows the value, which says what to do.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use kedge_log::{OsFileSystem, write_atomically};
use kedge_metadata_state::BrokerId;
use serde::{Deserialize, Serialize};

use crate::{OfflineError, files};

pub(crate) const JOURNAL_FILE: &str = "kedge-offline.json";
pub(crate) const GUARD: &str = "version=conversion unfinished, run kedge migrate offline adopt or cancel again\n";
pub(crate) const FORMAT: u32 = 1;

/// The content of `kedge-offline.json`. It counts only while `meta.properties` is the guard or has version 1.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Journal {
    pub(crate) format: u32,
    pub(crate) export_id: String,
    pub(crate) cluster_id: String,
    pub(crate) node_id: BrokerId,
    pub(crate) directory_id: String,
    /// The text that `meta.properties` had. None if the directory is new.
    pub(crate) original_meta_properties: Option<String>,
    /// The node's new properties file.
    pub(crate) new_file: PathBuf,
    /// The partition directories whose `partition.metadata` is written by the conversion. After a crash it may be incomplete.
    pub(crate) added_topic_ids: BTreeSet<String>,
    /// The text of `log-start-offset-checkpoint`. Apache Kafka empties that file if it stops before it has loaded its logs, and records
    /// that were deleted with DeleteRecords would then be served again.
    pub(crate) log_start_offsets: Option<String>,
    /// A checksum of the files that a node changes when it starts, taken when the conversion of this directory was complete.
    pub(crate) fingerprint: Option<u32>,
    /// The same for the files that change only once the quorum has a leader. Kedge 0.1.0 did not write it.
    pub(crate) data_fingerprint: Option<u32>,
}

impl Journal {
    /// None if the file does not exist. The inner error says why its content is unusable.
    pub(crate) fn read(dir: &Path) -> Result<Option<Result<Journal, String>>, OfflineError> {
        let Some(bytes) = files::read_optional(&dir.join(JOURNAL_FILE))? else { return Ok(None) };
        Ok(Some(match serde_json::from_slice::<Journal>(&bytes) {
            Ok(journal) if journal.format == FORMAT => Ok(journal),
            Ok(journal) => Err(format!("{JOURNAL_FILE} has the unknown format {}", journal.format)),
            Err(error) => Err(format!("{JOURNAL_FILE} cannot be read: {error}")),
        }))
    }

    pub(crate) fn write(&self, dir: &Path) -> Result<(), OfflineError> {
        let path = dir.join(JOURNAL_FILE);
        let text = serde_json::to_vec_pretty(self).map_err(|error| OfflineError::io("write", &path)(error.into()))?;
        Ok(write_atomically(&OsFileSystem, &path, &text)?)
    }
}
