//! Compares a log's files with its [markers](crate::partition_log::file_markers), before anything is taken from them.
//!
//! A sealed segment that is missing or too short gets its size back, as a sparse file. Its zeros are then damage like any other: no read
//! passes over them, and a repair replaces them.

use std::collections::BTreeSet;

use kedge_files::names::LOSS_MARKER;

use super::Loader;
use crate::error::{LogError, Result};
use crate::names::FileKind;
use crate::partition_log::file_markers::{SegmentRecord, parse_start_marker, start_marker_name};
use crate::partition_log::lone_commit::LoneCommit;

impl Loader {
    /// Takes the markers out of `names`. An older copy that was restored over the log leaves two for one fact. The lower start is safe,
    /// and neither record of such a segment is.
    pub(super) fn take_file_markers(&mut self, names: &mut Vec<String>) {
        self.has_loss_marker = names.iter().any(|name| name == LOSS_MARKER);
        self.recorded_start = names.iter().filter_map(|name| parse_start_marker(name)).min();
        self.lone_commit = names.iter().filter_map(|name| LoneCommit::parse(name)).max();
        let mut ambiguous = Vec::new();
        for record in names.iter().filter_map(|name| SegmentRecord::parse(name)) {
            ambiguous.extend(self.segment_records.insert(record.base_offset, record));
        }
        for record in ambiguous {
            self.segment_records.remove(&record.base_offset);
        }
        let kept_names = [self.recorded_start.map(start_marker_name), self.lone_commit.map(LoneCommit::file_name)];
        names.retain(|name| {
            let is_record =
                SegmentRecord::parse(name).is_some_and(|it| self.segment_records.contains_key(&it.base_offset));
            !is_record && name != LOSS_MARKER && !kept_names.iter().flatten().any(|kept| kept == name)
        });
        if let Some(start_offset) = self.recorded_start {
            if self.open.log_start_offset > start_offset {
                tracing::warn!(
                    "log-start-offset-checkpoint says that {} starts at {}, which was never decided: it starts at {start_offset}",
                    self.open.topic_partition,
                    self.open.log_start_offset
                );
            }
            self.open.log_start_offset = start_offset;
        }
    }

    /// Puts zeros in the place of what the sealed segments have lost. Returns whether it has created a file.
    pub(super) fn restore_lost_segments(&mut self, names: &[String]) -> Result<bool> {
        let is_log = |(kind, base_offset): (FileKind, i64)| (kind == FileKind::Log).then_some(base_offset);
        let present: BTreeSet<i64> = names.iter().filter_map(|name| is_log(FileKind::parse(name)?)).collect();
        let active = present.last().copied().unwrap_or(i64::MIN);
        let mut expected: BTreeSet<i64> = self.segment_records.keys().chain(&present).copied().collect();
        // The first segment may have been lost together with its marker.
        if let Some(start_offset) = self.recorded_start.filter(|start| expected.first() > Some(start)) {
            expected.insert(start_offset);
        }
        let mut has_created = false;
        for base_offset in expected.iter().copied().filter(|base_offset| *base_offset != active) {
            let is_missing = !present.contains(&base_offset);
            let is_deleted = expected.range(base_offset..).nth(1).is_some_and(|end| *end <= self.open.log_start_offset);
            if base_offset > active || is_deleted {
                // The end of the log is gone, and the replica fetches it again. Nobody needs what lies below the log start offset.
                self.has_lost_end |= base_offset > active;
                self.forget_record(base_offset)?;
            } else if is_missing {
                let next = *present.range(base_offset..).next().expect("the active segment follows");
                let size_bytes = self.segment_records.get(&base_offset).map_or(0, |record| record.size_bytes);
                self.fill_with_zeros(base_offset, size_bytes, next)?;
                has_created = true;
            } else if let Some(record) = self.segment_records.get(&base_offset).copied() {
                self.check_size(record)?;
            }
        }
        Ok(has_created)
    }

    fn check_size(&mut self, record: SegmentRecord) -> Result<()> {
        let path = self.open.directory.join(FileKind::Log.file_name(record.base_offset));
        let (size_bytes, _) = self.open.cache.file_system().stat(&path).map_err(LogError::storage("stat", &path))?;
        if size_bytes > record.size_bytes {
            let what = format!(
                "it has {size_bytes} bytes, but had {} when it was written, so it is another copy of this segment. To use it as it is, \
                 delete {} beside it",
                record.size_bytes,
                record.file_name()
            );
            return Err(LogError::invalid_file(&path, what));
        }
        if size_bytes < record.size_bytes {
            self.fill_with_zeros(record.base_offset, record.size_bytes, record.base_offset)?;
        }
        Ok(())
    }

    /// The segment gets the modification time of the one at `dated_like`, because retention goes by that while it is damaged.
    fn fill_with_zeros(&mut self, base_offset: i64, size_bytes: u64, dated_like: i64) -> Result<()> {
        let file_system = self.open.cache.file_system();
        let [path, dated] = [base_offset, dated_like].map(|at| self.open.directory.join(FileKind::Log.file_name(at)));
        tracing::error!("{} is missing, or has lost its end", path.display());
        let (_, modified_ms) = file_system.stat(&dated).map_err(LogError::storage("stat", &dated))?;
        let filled = file_system.open(&path, true).and_then(|file| {
            file.set_len(size_bytes)?;
            file.set_modified(modified_ms)
        });
        self.damaged.insert(base_offset);
        filled.map_err(LogError::storage("create", &path))
    }

    pub(super) fn forget_record(&mut self, base_offset: i64) -> Result<()> {
        self.segment_records.remove(&base_offset).map_or(Ok(()), |record| self.remove(&record.file_name()))
    }

    /// Stores that the log lacks committed records. That has to outlast the checkpoints that show it.
    pub(super) fn create_loss_marker(&self) -> Result<()> {
        let path = self.open.directory.join(LOSS_MARKER);
        self.open.cache.file_system().open(&path, true).map(drop).map_err(LogError::storage("create", &path))
    }
}
