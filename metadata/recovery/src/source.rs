//! A backup that a recovery has found.

use super::backup::{Backup, Metadata};

/// How a backup was obtained. The order is from the least direct to the most, and decides which source stands for a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    File,
    ThisNode,
    RunningNode,
}

#[derive(Clone, Debug)]
pub struct Source {
    /// For messages.
    pub name: String,
    /// What the operator passes with `--source` to name it.
    pub label: String,
    pub place: Place,
    /// False for the file of a running broker that does not answer. It may be waiting for the quorum, or have crashed since.
    pub is_current: bool,
    pub backup: Backup,
}

impl Source {
    /// A file that stands for no broker.
    pub fn of_file(name: String, backup: Backup) -> Source {
        Source { label: name.clone(), name, place: Place::File, is_current: false, backup }
    }

    pub(crate) fn metadata(&self) -> Option<&Metadata> {
        self.backup.metadata.as_ref()
    }

    pub(crate) fn has_replicas(&self) -> bool {
        self.backup.broker.as_ref().is_some_and(|broker| !broker.replicas.is_empty())
    }
}
