//! The two files with which a log directory records its conversion.
//!
//! `kedge-offline.json` has what `cancel` needs to restore the directory. Kafka ignores it. While the directory is being changed,
//! `meta.properties` is a *guard*: its version is not a number, so no version of Kafka or Kedge starts on it, and `kafka-storage format`
//! does not format it. Their error message shows the value, which says what to do.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use kedge_files::{Checksum, names::OFFLINE_JOURNAL};
use kedge_log::{OsFileSystem, write_atomically};
use kedge_metadata_state::BrokerId;
use serde::{Deserialize, Serialize};

use crate::{OfflineError, files};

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
        let Some(bytes) = files::read_optional(&dir.join(OFFLINE_JOURNAL))? else { return Ok(None) };
        let content = Checksum::BlankLine.verify(&bytes).map_err(|error| error.to_string());
        Ok(Some(
            match content.and_then(|json| serde_json::from_str::<Journal>(json).map_err(|error| error.to_string())) {
                Ok(journal) if journal.format == FORMAT => Ok(journal),
                Ok(journal) => Err(format!("{OFFLINE_JOURNAL} has the unknown format {}", journal.format)),
                Err(error) => Err(format!("{OFFLINE_JOURNAL} cannot be read: {error}")),
            },
        ))
    }

    pub(crate) fn write(&self, dir: &Path) -> Result<(), OfflineError> {
        let path = dir.join(OFFLINE_JOURNAL);
        let text =
            serde_json::to_string_pretty(self).map_err(|error| OfflineError::io("write", &path)(error.into()))?;
        Ok(write_atomically(&OsFileSystem, &path, Checksum::BlankLine.add_to(&text).as_bytes())?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_journal_has_a_checksum_and_is_compatible_with_0_2_0() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(OFFLINE_JOURNAL);
        let plain = r#"{"format": 1, "export_id": "e", "cluster_id": "c", "node_id": 7, "directory_id": "d",
            "original_meta_properties": "broker.id=\t7", "new_file": "/f", "added_topic_ids": ["orders-0"]}"#;
        std::fs::write(&path, plain).unwrap();
        let read = || Journal::read(dir.path()).unwrap().unwrap();
        let journal = read().unwrap();

        journal.write(dir.path()).unwrap();
        let text = std::fs::read_to_string(&path).unwrap();
        assert_eq!(read().as_ref(), Ok(&journal));
        assert_eq!(serde_json::from_str::<Journal>(&text).unwrap(), journal, "0.2.0 parses the whole file");

        std::fs::write(&path, text.replace("orders-0", "orders-1")).unwrap();
        assert!(read().unwrap_err().contains("CRC"));
    }
}
