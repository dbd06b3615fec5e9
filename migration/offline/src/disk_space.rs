//! Checks that `adopt` will not fill a disk.

use std::{collections::BTreeMap, path::Path};

use kedge_migration::{codes, readiness::Problem};

use crate::{host::FreeSpace, node_checks::MissingTopicIds};

/// The small files and directories of one log directory, with their temporary copies: the journal, `meta.properties`, the lock and the
/// files around the snapshot.
const OTHER_FILES: u64 = 24;
/// What the journal needs for a partition, besides its name.
const JOURNAL_ENTRY_BYTES: usize = 8;

/// What `adopt` writes into one log directory.
pub(crate) struct Writes<'a> {
    pub(crate) dir: &'a Path,
    pub(crate) free: FreeSpace,
    pub(crate) topic_ids: &'a MissingTopicIds,
    pub(crate) snapshot_bytes: u64,
}

impl Writes<'_> {
    fn inodes(&self) -> u64 {
        self.topic_ids.len() as u64 + OTHER_FILES
    }

    /// Every file takes at least one block. The journal exists twice while it is replaced.
    fn blocks(&self) -> u64 {
        let journal_bytes: usize = self.topic_ids.iter().map(|(name, _)| name.len() + JOURNAL_ENTRY_BYTES).sum();
        self.inodes() + (2 * journal_bytes as u64 + self.snapshot_bytes).div_ceil(self.free.block_bytes)
    }
}

pub(crate) fn check(writes: &[Writes<'_>]) -> Problem {
    let mut by_device: BTreeMap<u64, Vec<&Writes<'_>>> = BTreeMap::new();
    writes.iter().for_each(|it| by_device.entry(it.free.device).or_default().push(it));
    Problem::new(codes::OFFLINE_DISK_SPACE, by_device.values().filter_map(|writes| shortage(writes)))
}

/// What is lacking on the file system that these directories share.
fn shortage(writes: &[&Writes<'_>]) -> Option<String> {
    let first = writes.first()?;
    let blocks: u64 = writes.iter().map(|it| it.blocks()).sum();
    let inodes: u64 = writes.iter().map(|it| it.inodes()).sum();
    let kibibytes = |blocks: u64| blocks * first.free.block_bytes / 1024;
    let dir = first.dir.display();
    if blocks > first.free.blocks {
        return Some(format!(
            "{dir} (needs {} KiB, and {} KiB are free)",
            kibibytes(blocks),
            kibibytes(first.free.blocks)
        ));
    }
    let free_inodes = first.free.inodes.filter(|free| *free < inodes)?;
    Some(format!("{dir} (needs {inodes} inodes, and {free_inodes} are free)"))
}
