//! Compacts a log: reads its keys, writes what is left of its segments, and has them [replaced](super::replace).
//! [`crate::cleaner`] has the rules for what is left.
//!
//! # Guarantee
//!
//! A record is removed only if a later, committed record has its key, if its transaction was aborted, if it has no key,
//! or if it is a tombstone or a transaction marker whose retention is over. After a crash at any point, reading the log
//! gives the same latest value for each key as before.
//!
//! # Why it holds
//!
//! Only sealed segments below the last stable offset are read. A later record could still be truncated or aborted, and
//! the value that it replaced would be gone. Aborted records are not entered into the map of keys, for the same reason.
//! The map has a 128-bit hash in the place of each key, with new random hash keys for each cleaning, so a producer
//! cannot construct a collision.
//!
//! Groups of segments are replaced oldest first. In the other order, a crash could leave a log in which a tombstone is
//! gone and the value that it deleted is not.
//!
//! The cleaner stops at damage, and does not pass over it. It gives a rewritten batch a new CRC, which would make
//! damaged bytes look intact for good. And it checks the order of the offsets, because a raised one would make an old
//! value pass for the newest, and remove the real one.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use kedge_protocol::batch::{BatchError, BatchHeader, BatchView, RecordView, patch};

use super::PartitionLog;
use crate::LogConfig;
use crate::cleaner::{
    AbortedTransactions, CleanableRange, Cleaned, CleanerMemory, KeyHash, Knowledge, LastOfProducer, LogFacts,
    OffsetMap, Pace, SLOT_BYTES, SegmentFacts, Survivor, Survivors, control_type, group_segments,
};
use crate::error::{LogError, Result};
use crate::producer_state::ProducerEntry;
use crate::reserve::Writer;
use crate::scan::BatchScanner;
use crate::segment::{Segment, SegmentWriter};

/// Why a cleaning ended early.
enum Interruption {
    /// It was told to stop, or the log changed under it.
    Void,
    Failed(LogError),
}

impl From<LogError> for Interruption {
    fn from(error: LogError) -> Interruption {
        Interruption::Failed(error)
    }
}

impl PartitionLog {
    /// What a cleaning would work on now. `cleaned_to` is what `cleaner-offset-checkpoint` says.
    pub fn cleanable_range(&self, cleaned_to: Option<i64>) -> Result<CleanableRange> {
        let config = self.config()?;
        self.settled(|| self.range_of(&config, &self.segments(), cleaned_to))
    }

    fn range_of(
        &self,
        config: &LogConfig,
        segments: &[Arc<Segment>],
        cleaned_to: Option<i64>,
    ) -> Result<CleanableRange> {
        let now_ms = self.cache.clock().now_ms();
        // Timestamps may have to be read from disk: only where they count.
        let is_young = config.min_compaction_lag_ms > 0;
        let is_old = config.max_compaction_lag_ms < i64::MAX;
        let facts = |segment: &Arc<Segment>| {
            let is_clean = cleaned_to.is_some_and(|cleaned_to| segment.base_offset < cleaned_to);
            let first_ms = if is_old && !is_clean { segment.first_timestamp()? } else { -1 };
            Ok(SegmentFacts {
                base_offset: segment.base_offset,
                size_bytes: segment.size_bytes(),
                first_timestamp_ms: if first_ms > 0 { first_ms } else { i64::MAX },
                max_timestamp_ms: if is_young && !is_clean { segment.max_timestamp()?.0 } else { i64::MIN },
            })
        };
        Ok(CleanableRange::of(&LogFacts {
            segments: segments.iter().map(facts).collect::<Result<_>>()?,
            log_start_offset: self.log_start_offset(),
            log_end_offset: self.log_end_offset(),
            last_stable_offset: self.last_stable_offset(),
            cleaned_to,
            settled_ms: now_ms.saturating_sub(config.min_compaction_lag_ms),
            overdue_ms: now_ms.saturating_sub(config.max_compaction_lag_ms),
        }))
    }

    /// Cleans the log, as the module `cleaner` describes it. None if there was nothing to do, `pace` ended it, or the log was truncated,
    /// deleted or cut by retention meanwhile: then what is left to do is done the next time.
    pub fn clean(&self, cleaned_to: Option<i64>, memory: CleanerMemory, pace: Pace<'_>) -> Result<Option<Cleaned>> {
        let Ok(config) = self.config() else { return Ok(None) };
        let disruptions = self.disruptions();
        let (segments, last_of_producers) = {
            // A truncation that was counted has ended when its lock is free.
            let appender = self.appender();
            let last_of = |(producer_id, entry): (&i64, &ProducerEntry)| {
                let data_offset = entry.batches.back().map(|batch| batch.last_offset);
                (*producer_id, LastOfProducer { data_offset, producer_epoch: entry.producer_epoch })
            };
            (self.segments(), appender.producers.producers().iter().map(last_of).collect())
        };
        let range = match self.range_of(&config, &segments, cleaned_to) {
            Err(_) if !self.has_still(&segments, disruptions) => return Ok(None),
            range => range?,
        };
        if range.dirty_bytes == 0 {
            return Ok(None);
        }
        let mut cleaning =
            Cleaning { log: self, config: &config, range, memory, pace, disruptions, segments: &segments };
        match cleaning.run(last_of_producers) {
            Ok(cleaned) => Ok(Some(cleaned)),
            Err(Interruption::Void) => Ok(None),
            // Retention or a truncation has removed the files. That is not a failure of the disk.
            Err(Interruption::Failed(_)) if !self.is_offline() && !self.has_still(cleaning.segments, disruptions) => {
                Ok(None)
            }
            Err(Interruption::Failed(error)) => Err(error),
        }
    }
}

/// One cleaning of one log.
struct Cleaning<'a> {
    log: &'a PartitionLog,
    config: &'a Arc<LogConfig>,
    range: CleanableRange,
    memory: CleanerMemory,
    pace: Pace<'a>,
    /// How many disruptions the log had seen when its segments were looked at.
    disruptions: u64,
    /// Those that this cleaning has not replaced yet.
    segments: &'a [Arc<Segment>],
}

impl Cleaning<'_> {
    fn run(&mut self, last_of_producers: BTreeMap<i64, LastOfProducer>) -> std::result::Result<Cleaned, Interruption> {
        // Two hash functions with independent random keys give 16 bytes that a producer cannot predict.
        let hashers = [RandomState::new(), RandomState::new()];
        let hash = |key: &[u8]| [hashers[0].hash_one(key), hashers[1].hash_one(key)];
        let (newest, mapped_to, aborted) = self.read_keys(hash)?;
        let mut survivors = Survivors::new(Knowledge {
            newest,
            hash,
            mapped_to,
            end_offset: self.range.end_offset,
            aborted,
            last_of_producers,
            now_ms: self.log.cache.clock().now_ms(),
            delete_retention_ms: self.config.delete_retention_ms,
        });
        let count = self.segments.partition_point(|segment| segment.base_offset < mapped_to);
        let sizes: Vec<(i64, u64)> =
            self.segments[..count].iter().map(|segment| (segment.base_offset, segment.size_bytes())).collect();
        let bytes_before = sizes.iter().map(|(_, size_bytes)| size_bytes).sum();
        let mut bytes_after = 0;
        // The oldest segments are replaced first, so that a tombstone is never removed before the values that it
        // deletes.
        for count in group_segments(&sizes, self.range.end_offset, u64::from(self.config.segment_bytes)) {
            bytes_after += self.clean_group(&self.segments[..count], &mut survivors)?;
            self.segments = &self.segments[count..];
        }
        let first_dirty_offset = self.range.first_dirty_offset;
        Ok(Cleaned { first_dirty_offset, cleaned_to: mapped_to, bytes_before, bytes_after })
    }

    /// The newest offset of each key in the dirty part, how far that reaches, and what was aborted there.
    fn read_keys(
        &self,
        hash: impl Fn(&[u8]) -> KeyHash,
    ) -> std::result::Result<(OffsetMap, i64, AbortedTransactions), Interruption> {
        let CleanableRange { first_dirty_offset, end_offset, .. } = self.range;
        // There are no more keys than offsets: a small log needs little memory.
        let slots_count = (end_offset - first_dirty_offset) as f64 / self.memory.load_factor + 2.0;
        let map_bytes = (slots_count as usize).saturating_mul(SLOT_BYTES).min(self.memory.dedupe_buffer_bytes);
        let mut newest = OffsetMap::new(map_bytes, self.memory.load_factor);
        let mut aborted = None;
        let mut mapped_to = end_offset;
        let first = self.segments.partition_point(|segment| segment.base_offset <= first_dirty_offset) - 1;
        for segment in self.segments[first..].iter().take_while(|segment| segment.base_offset < end_offset) {
            self.walk(segment, |batch| {
                let header = &batch.header;
                if header.last_offset() < first_dirty_offset {
                    return Ok(true);
                }
                if header.is_transactional() && aborted.is_none() {
                    aborted = Some(self.aborted_from(header.base_offset)?);
                }
                if header.is_control() || aborted.as_ref().is_some_and(|aborted| aborted.contain(header)) {
                    return Ok(true);
                }
                let mut has_room = true;
                let map = |record: RecordView<'_>| {
                    let key = record.key.filter(|_| record.record_offset >= first_dirty_offset);
                    has_room = key.is_none_or(|key| newest.insert(hash(key), record.record_offset));
                    if !has_room {
                        mapped_to = record.record_offset;
                    }
                    has_room
                };
                let walked = batch.open_records().and_then(|records| records.walk(map));
                walked.map(|()| has_room).map_err(|source| corrupt(segment, batch, source))
            })?;
            if mapped_to < end_offset {
                break;
            }
        }
        Ok((newest, mapped_to, aborted.unwrap_or_default()))
    }

    /// The aborted transactions with batches between `start_offset` and the end of the range. Their markers may lie behind it.
    fn aborted_from(&self, start_offset: i64) -> Result<AbortedTransactions> {
        let mut aborted = AbortedTransactions::default();
        let first = self.segments.partition_point(|segment| segment.base_offset <= start_offset) - 1;
        for segment in &self.segments[first..] {
            if segment.base_offset >= self.range.end_offset && aborted.are_decided_below(self.range.end_offset) {
                break;
            }
            segment.replay_from(start_offset, |header, control| {
                let control_type = control.and_then(|bytes| control_type(&view(*header, 0, bytes)));
                aborted.note(header, control_type);
            })?;
        }
        Ok(aborted)
    }

    /// Writes what is left of `sources` into one segment and puts it in their place. Returns its size in bytes.
    fn clean_group<H: Fn(&[u8]) -> KeyHash>(
        &self,
        sources: &[Arc<Segment>],
        survivors: &mut Survivors<H>,
    ) -> std::result::Result<u64, Interruption> {
        let cleaned = self.log.create_cleaned(sources[0].base_offset, self.disruptions)?.ok_or(Interruption::Void)?;
        let replaced = self.fill(&cleaned, sources, survivors).and_then(|has_changed| match has_changed {
            true if !self.log.replace(sources, std::slice::from_ref(&cleaned), self.disruptions)? => {
                Err(Interruption::Void)
            }
            _ => Ok(has_changed),
        });
        if !matches!(replaced, Ok(true)) {
            self.log.discard(&cleaned);
        }
        Ok(if replaced? { cleaned.size_bytes() } else { sources[0].size_bytes() })
    }

    /// Returns whether `cleaned` is complete; it is not if there was one source, and all of it is left.
    fn fill<H: Fn(&[u8]) -> KeyHash>(
        &self,
        cleaned: &Arc<Segment>,
        sources: &[Arc<Segment>],
        survivors: &mut Survivors<H>,
    ) -> std::result::Result<bool, Interruption> {
        let mut writer = SegmentWriter::new(cleaned.clone(), self.config.clone(), self.memory.io_buffer_bytes);
        let mut has_changed = sources.len() > 1;
        for segment in sources {
            self.walk(segment, |batch| {
                let survivor = survivors.judge(batch).map_err(|source| corrupt(segment, batch, source))?;
                has_changed |= survivor != Survivor::Whole;
                let rewritten;
                let bytes = match survivor {
                    Survivor::Gone => return Ok(true),
                    Survivor::Whole => batch.bytes,
                    Survivor::Rewritten(mut bytes) => {
                        // Kafka 1.1 to 2.1 recorded leader epochs for old message formats too. The new batch gets that
                        // epoch, because a follower that reported a lower one would be told to truncate.
                        if batch.header.is_legacy() {
                            let header =
                                BatchHeader::parse(&bytes).map_err(|source| corrupt(segment, batch, source))?;
                            let base_offset = header.base_offset;
                            patch(&mut bytes, base_offset, self.log.leader_epoch_of(base_offset).unwrap_or(0));
                        }
                        rewritten = bytes;
                        &rewritten
                    }
                };
                let header = BatchHeader::parse_any(bytes).map_err(|source| corrupt(segment, batch, source))?;
                self.log.check_space(Writer::Cleaner, bytes.len())?;
                writer.push(&header, bytes)?;
                match (self.pace)(bytes.len()) {
                    true => Ok(true),
                    false => Err(Interruption::Void),
                }
            })?;
        }
        let aborted = survivors.take_aborted();
        if !has_changed && aborted.is_empty() {
            return Ok(false);
        }
        cleaned.add_aborted(aborted)?;
        writer.finish()?;
        self.log.date_cleaned(cleaned, sources.last().expect("a group is not empty"))?;
        Ok(true)
    }

    /// Calls `visit` with each batch of a segment until it returns false.
    fn walk(
        &self,
        segment: &Segment,
        mut visit: impl FnMut(&BatchView<'_>) -> std::result::Result<bool, Interruption>,
    ) -> std::result::Result<(), Interruption> {
        let (path, file) = (segment.log.path(), segment.log.get()?);
        let scanner = BatchScanner::new(&*file, &path, 0, segment.size_bytes());
        let mut scanner = scanner.with_window(self.memory.io_buffer_bytes);
        let following = self.segments.partition_point(|it| it.base_offset <= segment.base_offset);
        let mut offsets = segment.base_offset..self.segments.get(following).map_or(i64::MAX, |it| it.base_offset);
        while let Some((position, header, bytes)) = scanner.next_whole()? {
            if !(self.pace)(bytes.len()) || self.log.disruptions() != self.disruptions {
                return Err(Interruption::Void);
            }
            let batch = view(header, position as usize, bytes);
            // A batch that is rewritten gets a new CRC, after which its damage could never be found.
            batch.validate_crc().map_err(|source| corrupt(segment, &batch, source))?;
            // A wrong offset would make an old value of a key pass for the newest.
            if !offsets.contains(&header.base_offset) || !offsets.contains(&header.last_offset()) {
                return Err(segment.misplaced(header.base_offset, position).into());
            }
            offsets.start = header.next_offset();
            if !visit(&batch)? {
                break;
            }
        }
        Ok(())
    }
}

fn view(header: BatchHeader, position: usize, bytes: &[u8]) -> BatchView<'_> {
    BatchView { header, position, bytes }
}

fn corrupt(segment: &Segment, batch: &BatchView<'_>, source: BatchError) -> Interruption {
    LogError::Corrupt { path: segment.log.path(), position: batch.position as u64, source }.into()
}
