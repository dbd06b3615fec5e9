//! Disk damage: the path from its detection to its repair, and the record of a damaged part of a segment ([`Damage`]).
//!
//! Paths without a crate are in this one, and `replica/` is `broker/replica/src`.
//! `docs/decisions/durability.md#scrub-and-repair` and `docs/decisions/durability.md#damage-that-recovery-finds` have the alternatives that
//! were rejected.
//!
//! # Guarantee
//!
//! Known damage is neither served nor skipped. A read returns the batches before it, and a read at it fails. Damage in
//! a log's content costs at most that replica, and does not abort the process. A repair brings the records back with
//! the offsets and leader epochs that they had. It gives committed records up only if the leader has them, or on an
//! operator's command or setting.
//!
//! # Why it holds
//!
//! Everything in a log has a second source that the same fault is unlikely to reach. A batch's CRC covers its records,
//! but not its offset, its length or its leader epoch. The neighbouring batches confirm the first two, and the leader
//! epoch checkpoint and the epoch markers confirm the third. Marker files say which segments exist, and how large they
//! are. Indexes and producer snapshots can be computed from the batches. The batches themselves are on the other
//! replicas.
//!
//! Detection changes no record. It only marks a part as damaged, so a false alarm costs a repair and nothing else.
//! Removal is a separate step with its own conditions. The one exception is the end of a log after a crash, where
//! damage cannot be told from a torn write (`partition_log/load.rs`).
//!
//! # The path
//!
//! **1. Detection.** Three places read stored bytes with suspicion:
//!
//! - *Opening a log* compares the files with their markers (`partition_log/load/lost_files.rs`), and verifies the
//!   segments that a crash may have torn (`partition_log/load/recovery.rs`, `segment/recover.rs`).
//! - *A scrub* reads every segment from the disk (`partition_log/scrub.rs`), with the checks in `scrub/`. `BatchCheck`
//!   in `scrub/batches.rs` finds where a damaged part begins and ends, for both the scrub and recovery.
//! - *Any other reader* checks what it relies on: a fetch (`partition_log/read/check.rs`), the cleaner
//!   (`partition_log/clean.rs`), and a truncation (`segment/replay.rs`). It fails with `LogError::Corrupt`, and marks
//!   nothing. The replica then has that segment scrubbed (`Partition::failed` in `replica/partition.rs`).
//!
//! **2. Classification.** The predicates of [`LogError`](crate::LogError) and `Partition::failure_of` sort a fault by
//! the smallest thing that has to be given up:
//!
//! | What is wrong | Handled as | Consequence |
//! |---|---|---|
//! | An index, or a batch's leader epoch | A correction | It is rewritten from this log alone. |
//! | A producer snapshot or a checkpoint | A missing file | It is computed again, at the cost of a longer start. |
//! | Bytes of a segment: wrong, unreadable, or in a missing file | [`Damage`] | Reads stop there until the repair. |
//! | The end of the log, or the age of the whole disk | `Completeness` | The replica does not lead without a comparison of logs. |
//! | Content with which the log cannot be opened | `is_damage`, `manager/damaged.rs` | The replica is offline, and its files stay as they are. |
//! | A `partition.metadata` that parses, but has a different topic ID | `InconsistentTopicId`, `replica/roles.rs` | The log is renamed to `-stray`, and the replica starts empty. If `may_start_empty` forbids that, it is offline. |
//! | Another file that was removed while in use | `is_missing_file` | The replica is offline. |
//! | A failed write or sync, or any other I/O error | `is_storage` | The log directory is offline. |
//!
//! A full disk (`reserve.rs`), a disk that hangs (`disk_watch.rs`) and a lack of file descriptors are not damage.
//!
//! **3. Marking and reporting.** `PartitionLog::set_damage` puts the parts into the segment, where every read sees
//! them, logs them, and creates the marker that is described below. The replica passes the log to
//! `Scrubber::note_damage` (`replica/scrubber.rs`). That schedules the repair, moves the leadership to a healthy
//! replica (`replica/giving_way.rs`), and feeds the metric `kedge_log_damaged_replicas`. `kedge scrub` lists the parts
//! (`replica/api/scrub.rs`). A client gets KAFKA_STORAGE_ERROR, which it retries, or CORRUPT_MESSAGE once it is certain
//! that no replica has the records.
//!
//! **4. Repair.** `replica/scrub/repair.rs` decides where each part comes from, and `replica/scrub/mod.rs` says why
//! that is safe. `partition_log/rewrite.rs` verifies the fetched batches, and writes a new segment.
//! `partition_log/replace.rs` swaps it in, such that a crash leaves either the old segment or the new one. If recovery
//! has met the damage, the replica neither leads nor follows until then (`partition_log/suspended_recovery.rs`).
//!
//! **5. Tests.** `tests/it/manager/` damages the files of one log, and repairs it from an intact copy: see `scrub.rs`,
//! `recovery.rs` and `lost_files.rs` there. `faulty_files.rs` injects I/O errors, bad sectors and power losses.
//! `replica/tests/scrub.rs` and `replica/tests/recovery.rs` run two brokers. In `broker/simulator/src/world`,
//! `damage.rs` and `any_file.rs` damage files while other faults go on. The simulator finds the planted bugs
//! `RepairGivesUp`, `OldRecordsAreNotChecked` and `OlderDiskIsTrusted`.
//!
//! # Adding a new kind of damage
//!
//! 1. Write a test in `tests/it/manager/` that does the damage, both after a clean shutdown and after a crash.
//! 2. Find its second source. If there is none, store the fact in a marker (`partition_log/file_markers.rs`), whose
//!    name goes into `broker/files/src/names.rs`.
//! 3. Add the check to `scrub/`, and also to the opening of the log if the replica could do harm before the next scrub.
//!    A check returns an error or a finding. It must not panic, whatever the bytes are.
//! 4. Turn it into a row of the table. If records are affected, make it a [`Damage`], and reporting and repair need no
//!    change. A lost segment is the example: it is filled with zeros, and is ordinary damage from then on. If the file
//!    can be computed from the batches, correct it in `PartitionLog::correct`. Do not return it as `LogError::Storage`,
//!    which takes the whole log directory offline.
//! 5. Let the random tests inject it. A fault of a whole file goes into `harm` in
//!    `compat-tests/real-parts/src/file_faults.rs`, which the simulator and the chaos runs share. For the bytes of a
//!    segment, see `compat-tests/harness/src/chaos/README.md#add-a-kind-of-fault`.
//! 6. Add its symptom to `docs/troubleshooting.md`, and update `docs/durability.md#limits-of-the-scrub`.
//!
//! # The marker
//!
//! The marker is the empty file `<base offset>.damaged` beside the segment. It has no positions, because Apache Kafka
//! or an operator may change the segment while Kedge is stopped. Opening the log checks a marked segment again, and
//! recovery begins after it. The segment is therefore sealed, and the log flushed, *before* the marker is created. In
//! the other order, a power loss could leave a marker that makes recovery skip unsynced bytes.
//!
//! # What is not guaranteed
//!
//! Damage that leaves a CRC correct is not found. A gap in a compacted log is not taken for damage. Until a read or a
//! scrub meets it, damage is unknown, and the other copies may be lost in that time.

use std::ops::Range;

use crate::names::SegmentMarker;

pub(crate) const MARKER: SegmentMarker = SegmentMarker(kedge_files::names::DAMAGE_MARKER);

/// Bytes of a segment that are not intact batches, or a place in it where records are missing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The base offset of the segment.
    pub segment_base_offset: i64,
    /// The bytes in the segment's file.
    pub positions: Range<u64>,
    /// The offsets between the intact batches on both sides. It is empty if no record can be missing.
    pub offsets: Range<i64>,
    /// What is wrong at its start.
    pub problem: String,
}

impl Damage {
    /// Its first and last offset, for a message.
    pub fn describe_offsets(&self) -> String {
        match self.offsets.end - self.offsets.start {
            ..=0 => format!("none, before {}", self.offsets.start),
            1 => self.offsets.start.to_string(),
            _ => format!("{} to {}", self.offsets.start, self.offsets.end - 1),
        }
    }

    /// Whether one of these offsets may be in the damaged part.
    pub fn overlaps(&self, offsets: &Range<i64>) -> bool {
        self.offsets.start.max(offsets.start) < self.offsets.end.min(offsets.end)
    }
}
