//! Scrub and repair of one log, with an intact copy of it as the other replica.

use std::{fs, ops::Range, path::Path, path::PathBuf, sync::Arc, time::Duration};

use bytes::Bytes;
use kedge_log::{
    AppendOptions, AppendOrigin, CleanerMemory, Findings, LogConfig, LogError, LogManager, PartitionLog, RepairScope,
    SliceCheck,
    faulty_files::{BadSectors, FaultyFileSystem},
};
use kedge_protocol::batch::{BatchBuilder, BatchHeader, BatchIter, ControlType};

use super::{Bench, START_MS, TOPIC_ID, orders};
use crate::support::{
    CreateWithDefaults, Random, assert_scrub_finds_nothing, batch, configure_all, files_with_extension, of_client,
    old_messages, scrub,
};

fn marker(builder: BatchBuilder, control_type: ControlType, time_ms: i64) -> Bytes {
    let mut builder = builder.control();
    builder.append_control(time_ms, control_type, &[0; 6]);
    builder.build()
}

/// Plain batches, and transactions of two producers that overlap and end both ways, in three leader epochs.
pub(super) fn write(log: &PartitionLog, seed: u64, batches: i32) {
    let mut random = Random::new(seed);
    for index in 0..batches {
        let producer_id = random.below(3) as i64;
        let time_ms = START_MS + i64::from(index) * 10 + random.below(25) as i64;
        let mut builder = BatchBuilder::new(0);
        if producer_id > 0 {
            builder = builder.producer(producer_id, 0, -1).transactional();
        }
        let batch = match random.below(5) {
            0 if producer_id > 0 => marker(builder, ControlType::Commit, time_ms),
            1 | 2 if producer_id > 0 => marker(builder, ControlType::Abort, time_ms),
            _ => {
                for _ in 0..=random.below(2) {
                    builder.append(time_ms, Some(format!("k{}", random.below(6)).as_bytes()), Some(b"value"), &[]);
                }
                builder.build()
            }
        };
        let leader_epoch = log.latest_leader_epoch().unwrap_or(0).max(2 + index / 14);
        log.append_as_leader(
            &batch,
            AppendOptions { leader_epoch, origin: AppendOrigin::Coordinator, zstd_allowed: true },
        )
        .unwrap();
    }
    log.set_high_watermark(i64::MAX);
}

/// A stopped broker with `orders-0` in several segments.
pub(super) fn written() -> Bench {
    let bench = Bench::fast();
    let (manager, _) = bench.open(&["d1"]);
    let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
    write(&log, 1, 40);
    assert!(log.segment_base_offsets().len() >= 4);
    assert!(manager.shutdown_clean(None).is_empty());
    bench
}

pub(super) struct Replica {
    pub(super) manager: LogManager,
    pub(super) log: Arc<PartitionLog>,
}

pub(super) fn start(bench: &Bench) -> Replica {
    let (manager, _) = bench.open(&["d1"]);
    Replica { log: manager.get(&orders(0)).unwrap(), manager }
}

pub(super) fn files(bench: &Bench, extension: &str) -> Vec<PathBuf> {
    files_with_extension(&bench.path("d1/orders-0"), extension)
}

/// Removes the markers of the log's start and segments, as Apache Kafka and Kedge 0.2.0 do when they load it.
pub(super) fn use_by_another_program(bench: &Bench) {
    let is_file_marker = |path: &PathBuf| path.file_name().unwrap().to_str().unwrap().starts_with("kedge-");
    files(bench, "deleted").into_iter().filter(is_file_marker).for_each(|path| fs::remove_file(path).unwrap());
}

/// A batch in a segment file.
pub(super) struct StoredBatch {
    pub(super) position: usize,
    pub(super) header: BatchHeader,
}

/// The second segment of [`written`], and its batches.
pub(super) fn second_segment(bench: &Bench) -> (PathBuf, Vec<StoredBatch>) {
    let path = files(bench, "log")[1].clone();
    let bytes = fs::read(&path).unwrap();
    let batches = BatchIter::new(&bytes).map(Result::unwrap);
    (path, batches.map(|batch| StoredBatch { position: batch.position, header: batch.header }).collect())
}

pub(super) fn change(path: &Path, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(path).unwrap();
    change(&mut bytes);
    fs::write(path, bytes).unwrap();
}

pub(super) fn read(log: &PartitionLog, offset: i64) -> kedge_log::Result<Bytes> {
    log.read(offset, 1 << 20, i64::MAX, true)?.read_bytes()
}

/// What the log's files hold, whatever their boundaries.
pub(super) fn content(bench: &Bench) -> Vec<u8> {
    files(bench, "log").iter().flat_map(|path| fs::read(path).unwrap()).collect()
}

/// Everything that a client can learn from the indexes: for each offset its batch and whether that is aborted, and offsets by time.
pub(super) fn answers(log: &PartitionLog) -> Vec<String> {
    let of_offset = |offset| {
        let (slice, aborted) = log.read_committed(offset, 1, i64::MAX, true).unwrap();
        let bytes = slice.read_bytes().unwrap();
        let header = BatchIter::new(&bytes).next().unwrap().unwrap().header;
        let is_aborted = |it: &kedge_log::EndedTransaction| {
            it.producer_id == header.producer_id && it.first_offset <= header.base_offset
        };
        format!("{} {}", header.base_offset, !header.is_control() && aborted.iter().any(is_aborted))
    };
    let of_time = |step: i64| format!("{:?}", log.offset_for_timestamp(START_MS + step * 7).unwrap());
    let offsets = (log.log_start_offset()..log.log_end_offset()).map(of_offset);
    offsets.chain((0..65).map(of_time)).chain([format!("{:?}", log.offset_of_max_timestamp().unwrap())]).collect()
}

/// As the replica manager does it, for each damaged segment.
pub(super) fn repair(replica: &Replica, source: &PartitionLog) -> kedge_log::Result<()> {
    let log = &replica.log;
    while let Some(first) = log.damage().first() {
        let mut repair = replica.manager.begin_repair(log, RepairScope::Segment(first.segment_base_offset))?.unwrap();
        let mut rest = repair.offsets();
        let parts = log.damage().into_iter().filter(|part| part.segment_base_offset == first.segment_base_offset);
        for part in parts.map(|part| part.offsets).chain(Some(rest.end..rest.end)) {
            while rest.start < part.end {
                let batches = match rest.start < part.start {
                    true => log.read_verified(&(rest.start..part.start), 200)?,
                    false => log.verify(&read(source, rest.start)?, &(rest.start..part.end), i64::MAX).unwrap(),
                };
                repair.push(&batches)?;
                rest.start = batches.next_offset;
            }
        }
        repair.commit(false)?;
    }
    Ok(())
}

/// Each read gives the source's batches from its offset on, or the error for known damage. Returns the offsets of the latter.
fn unreadable(log: &PartitionLog, source: &PartitionLog) -> Vec<i64> {
    let is_refused = |offset: &i64| match read(log, *offset) {
        Ok(bytes) => {
            assert!(!bytes.is_empty() && read(source, *offset).unwrap().starts_with(&bytes), "at offset {offset}");
            false
        }
        Err(LogError::KnownDamage { .. }) => true,
        Err(error) => panic!("at offset {offset}: {error}"),
    };
    (0..source.log_end_offset()).filter(is_refused).collect()
}

#[test]
fn a_flipped_bit_in_any_byte_is_found_and_costs_one_batch_until_its_repair() {
    let (bench, other) = (written(), written());
    let (replica, source) = (start(&bench), start(&other));
    let expected = answers(&source.log);
    let mut random = Random::new(7);
    let segments = files(&bench, "log");
    for path in [&segments[1], &segments[segments.len() - 1]] {
        let intact = Bytes::from(fs::read(path).unwrap());
        for batch in BatchIter::new(&intact).map(Result::unwrap) {
            // Every bit that the CRC does not cover, and one of each other byte.
            let bits = (0..17 * 8).chain((17..batch.bytes.len()).map(|byte| byte * 8 + random.below(8) as usize));
            for bit in bits {
                let what = format!("bit {bit} of offset {}", batch.header.base_offset);
                change(path, |bytes| bytes[batch.position + bit / 8] ^= 1 << (bit % 8));
                let findings = scrub(&replica.log);
                if (12..16).contains(&(bit / 8)) {
                    assert_eq!((findings.corrections, findings.damaged_segments), (1, 0), "{what}");
                    assert!(fs::read(path).unwrap() == intact, "{what}");
                    continue;
                }
                let offsets: Vec<i64> = (batch.header.base_offset..batch.header.next_offset()).collect();
                assert_eq!(unreadable(&replica.log, &source.log), offsets, "{what}");
                repair(&replica, &source.log).unwrap();
                assert!(fs::read(path).unwrap() == intact, "{what}");
            }
        }
    }
    assert_eq!((answers(&replica.log), scrub(&replica.log)), (expected, Findings::default()));
    assert_eq!(files(&bench, "damaged"), Vec::<PathBuf>::new());
}

#[test]
fn zeroed_shortened_and_removed_files_are_repaired() {
    let other = written();
    let source = start(&other);
    let damages: [fn(&Path); 5] = [
        |path| change(path, |bytes| bytes[100..400].fill(0)),
        |path| change(path, |bytes| bytes.fill(0xff)),
        |path| change(path, |bytes| [70, 300, 301, 520].into_iter().for_each(|byte| bytes[byte] ^= 0x40)),
        |path| change(path, |bytes| bytes.truncate(200)),
        |path| fs::remove_file(path).unwrap(),
    ];
    for (index, damage) in damages.into_iter().enumerate() {
        let bench = written();
        let replica = start(&bench);
        damage(&files(&bench, "log")[1]);
        assert_eq!(scrub(&replica.log).damaged_segments, 1, "damage {index}");
        assert!(!unreadable(&replica.log, &source.log).is_empty());
        repair(&replica, &source.log).unwrap();
        assert!(content(&bench) == content(&other), "damage {index}");
        assert_eq!(answers(&replica.log), answers(&source.log), "damage {index}");
    }
}

#[test]
fn a_lost_segment_is_a_gap_that_another_replica_can_fill() {
    let (bench, other) = (written(), written());
    let source = start(&other);
    use_by_another_program(&bench);
    fs::remove_file(&files(&bench, "log")[1]).unwrap();
    let replica = start(&bench);
    let bases = source.log.segment_base_offsets();
    let gaps = scrub(&replica.log).gaps;
    assert_eq!((gaps.len(), &gaps[0].offsets), (1, &(bases[1]..bases[2])));
    replica.log.note_missing(&gaps[0]).unwrap();
    assert!(replica.manager.shutdown_clean(None).is_empty());
    drop(replica);
    let replica = start(&bench);
    assert_eq!(scrub(&replica.log).damaged_segments, 1, "neither a restart nor another scrub forgets it");
    assert_eq!(unreadable(&replica.log, &source.log), Vec::from_iter(gaps[0].offsets.clone()));
    repair(&replica, &source.log).unwrap();
    assert!(content(&bench) == content(&other));
    assert_eq!(answers(&replica.log), answers(&source.log));
}

#[test]
fn a_sector_that_cannot_be_read_is_damage_and_not_a_failed_disk() {
    let [bench, other] = [Bench::fast(), Bench::fast()].map(|bench| {
        let (manager, _) = bench.open(&["d1"]);
        let config = LogConfig { segment_bytes: 16_000, ..manager.defaults() };
        write(&manager.create_partition(&orders(0), Some(TOPIC_ID), None, config).unwrap(), 1, 300);
        assert!(manager.shutdown_clean(None).is_empty());
        bench
    });
    let source = start(&other);
    let faults = Arc::new(BadSectors::default());
    faults.set(&files(&bench, "log")[0], 4_096..8_192);
    let file_system = Arc::new(FaultyFileSystem { faults, page_cache: Arc::default() });
    let (manager, _) = bench.try_open_on(file_system, bench.config(&["d1"])).unwrap();
    configure_all(&manager, &manager.defaults());
    let replica = Replica { log: manager.get(&orders(0)).unwrap(), manager };
    assert_eq!(scrub(&replica.log).damaged_segments, 1);
    let damage = replica.log.damage().remove(0);
    assert!(damage.positions.start > 3_900 && damage.positions.end < 8_400, "{damage:?}");
    assert_eq!(unreadable(&replica.log, &source.log), Vec::from_iter(damage.offsets));
    repair(&replica, &source.log).unwrap();
    assert!(content(&bench) == content(&other));
}

#[test]
fn a_bad_sector_stops_compaction_and_truncation_before_they_change_the_log() {
    let bench = written();
    let intact = content(&bench);
    let faults = Arc::new(BadSectors::default());
    let file_system = Arc::new(FaultyFileSystem { faults: faults.clone(), page_cache: Arc::default() });
    let (manager, _) = bench.try_open_on(file_system, bench.config(&["d1"])).unwrap();
    configure_all(&manager, &LogConfig { cleanup_compact: true, ..manager.defaults() });
    let log = manager.get(&orders(0)).unwrap();
    faults.set(&files(&bench, "log")[0], 0..4_096);
    let clean = || manager.clean_filthiest(CleanerMemory::default(), &|_| Duration::ZERO);
    for error in [clean().unwrap().1.unwrap_err(), log.truncate_to(2).unwrap_err()] {
        assert!(error.is_bad_sector() && error.corrupt_segment() == Some(0), "{error}");
    }
    assert!(!log.is_offline() && content(&bench) == intact);
    assert!(clean().is_none(), "the cleaner gives the repair time");
    faults.set(&files(&bench, "log")[0], 0..0);
    bench.clock.advance(3_600_000);
    clean().unwrap().1.unwrap();
}

#[test]
fn a_flipped_bit_in_any_index_is_corrected_or_harmless() {
    let bench = written();
    let expected = answers(&start(&written()).log);
    let mut random = Random::new(3);
    for extension in ["index", "timeindex", "txnindex"] {
        let mut corrections = 0;
        for path in files(&bench, extension) {
            for byte in 0..fs::metadata(&path).unwrap().len() as usize {
                let (intact, bit) = (fs::read(&path).unwrap(), random.below(8));
                change(&path, |bytes| bytes[byte] ^= 1 << bit);
                use_by_another_program(&bench);
                let replica = start(&bench);
                let findings = scrub(&replica.log);
                corrections += findings.corrections;
                assert_eq!(answers(&replica.log), expected, "{} byte {byte} bit {bit}", path.display());
                assert_eq!(scrub(&replica.log), Findings::default(), "{} byte {byte} bit {bit}", path.display());
                assert!(replica.manager.shutdown_clean(None).is_empty());
                fs::write(&path, intact).unwrap();
            }
        }
        assert!(corrections > 10, "{corrections} in .{extension}");
    }
}

#[test]
fn indexes_that_are_swapped_between_two_segments_are_corrected() {
    let expected = answers(&start(&written()).log);
    for extensions in [&["index"][..], &["timeindex"], &["txnindex"], &["index", "timeindex", "txnindex"]] {
        let paths = files(&written(), extensions[extensions.len() - 1]);
        let mut corrections = 0;
        for (one, other) in (0..paths.len()).flat_map(|other| (0..other).map(move |one| (one, other))) {
            let bench = written();
            let records = content(&bench);
            let path = |index: usize, extension| {
                bench.path("d1/orders-0").join(paths[index].file_name().unwrap()).with_extension(extension)
            };
            for extension in extensions {
                let [first, second] = [one, other].map(|index| fs::read(path(index, extension)).unwrap());
                fs::write(path(one, extension), second).unwrap();
                fs::write(path(other, extension), first).unwrap();
            }
            // Otherwise the start would notice the transaction indexes, and leave nothing to the scrub.
            use_by_another_program(&bench);
            let replica = start(&bench);
            let findings = scrub(&replica.log);
            corrections += findings.corrections;
            let case = format!("{extensions:?} of the segments {one} and {other}");
            assert_eq!((findings.damaged_segments, answers(&replica.log)), (0, expected.clone()), "{case}");
            assert_eq!(scrub(&replica.log), Findings::default(), "{case}");
            assert!(content(&bench) == records, "{case}");
        }
        assert!(corrections > 0, "{extensions:?}");
    }
}

#[test]
fn a_removed_transaction_index_is_written_again() {
    let bench = written();
    let expected = answers(&start(&written()).log);
    use_by_another_program(&bench);
    let removed = files(&bench, "txnindex");
    removed.iter().for_each(|path| fs::remove_file(path).unwrap());
    let replica = start(&bench);
    assert_ne!(answers(&replica.log), expected);
    assert_eq!(scrub(&replica.log).corrections, removed.len() as u64);
    assert_eq!(answers(&replica.log), expected);
}

#[test]
fn nothing_is_found_in_logs_that_are_truncated_compacted_or_old() {
    for seed in 0..20 {
        let bench = Bench::fast();
        let (manager, _) = bench.open(&["d1"]);
        let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
        log.append_as_follower(&old_messages(seed as u8 % 2, 0, 30).into()).unwrap();
        for round in 0..6 {
            write(&log, seed * 10 + round, 25);
            let last = BatchIter::new(&read(&log, log.log_end_offset() - 4).unwrap()).next().unwrap().unwrap().header;
            log.truncate_to(last.base_offset).unwrap();
            if round == 2 {
                log.advance_log_start_offset(seed as i64 * 3).unwrap();
                log.set_config(LogConfig { cleanup_compact: true, delete_retention_ms: 0, ..manager.defaults() });
            }
            if let Some((_, cleaned)) = manager.clean_filthiest(CleanerMemory::default(), &|_| Duration::ZERO) {
                cleaned.unwrap();
            }
            println!("seed {seed}, round {round}");
            assert_scrub_finds_nothing(&log);
        }
    }
}

/// Flips a bit in the third batch of the second segment, and returns its offsets.
pub(super) fn damage_one_batch(bench: &Bench) -> Range<i64> {
    let path = &files(bench, "log")[1];
    let intact = fs::read(path).unwrap();
    let batch = BatchIter::new(&intact).nth(2).unwrap().unwrap();
    change(path, |bytes| bytes[batch.position + 65] ^= 1);
    batch.header.base_offset..batch.header.next_offset()
}

#[test]
fn known_damage_stays_known_over_a_restart_unless_the_file_was_restored() {
    let bench = written();
    let path = files(&bench, "log")[1].clone();
    let intact = fs::read(&path).unwrap();
    let offsets = damage_one_batch(&bench);
    let replica = start(&bench);
    scrub(&replica.log);
    replica.manager.note_scrubbed(&replica.log);
    assert!(replica.manager.shutdown_clean(None).is_empty());
    drop(replica);
    // After a clean shutdown, and after a crash.
    for _ in 0..2 {
        let replica = start(&bench);
        assert_eq!(
            Vec::from_iter(replica.log.damage().into_iter().map(|it| it.offsets)),
            std::slice::from_ref(&offsets)
        );
        assert_eq!(replica.log.scrubbed_at_ms(), START_MS);
    }
    fs::write(&path, intact).unwrap();
    assert_eq!((start(&bench).log.damage(), files(&bench, "damaged")), (Vec::new(), Vec::new()));
}

#[test]
fn recovery_does_not_cut_at_known_damage_that_no_checkpoint_covers() {
    let bench = Bench::fast();
    let (manager, _) = bench.open(&["d1"]);
    let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
    write(&log, 1, 40);
    let offsets = damage_one_batch(&bench);
    scrub(&log);
    let log_end_offset = log.log_end_offset();
    drop((log, manager));
    let replica = start(&bench);
    assert_eq!((replica.log.log_end_offset(), &replica.log.damage()[0].offsets), (log_end_offset, &offsets));
}

#[test]
fn a_crash_at_any_point_of_a_repair_leaves_the_old_segments_or_the_new_ones() {
    let other = written();
    let source = start(&other);
    let expected = answers(&source.log);
    for copies_all in [false, true] {
        for changes in 0.. {
            let bench = written();
            damage_one_batch(&bench);
            let damaged = content(&bench);
            let (manager, file_system) = bench.open_faulty(&["d1"]);
            // Smaller than the sources, which are the limit then.
            configure_all(&manager, &LogConfig { segment_bytes: 100, ..manager.defaults() });
            let replica = Replica { log: manager.get(&orders(0)).unwrap(), manager };
            scrub(&replica.log);
            file_system.faults.die_after(changes);
            let repaired = if copies_all { copy_all(&replica, &source.log) } else { repair(&replica, &source.log) };
            drop(replica);
            let has_died = file_system.faults.never_fail();
            assert!(has_died || repaired.is_ok());

            let replica = start(&bench);
            assert!(
                content(&bench) == if replica.log.damage().is_empty() { content(&other) } else { damaged },
                "after {changes}"
            );
            repair(&replica, &source.log).unwrap();
            assert_eq!(answers(&replica.log), expected, "after {changes} changes");
            if !has_died {
                assert!(changes > 10);
                break;
            }
        }
    }
}

fn copy_all(replica: &Replica, source: &PartitionLog) -> kedge_log::Result<()> {
    let mut repair = replica.manager.begin_repair(&replica.log, RepairScope::WholeLog)?.unwrap();
    let mut rest = repair.offsets();
    while !rest.is_empty() {
        let batches = replica.log.verify(&read(source, rest.start)?, &rest, i64::MAX).unwrap();
        repair.push(&batches)?;
        rest.start = batches.next_offset;
    }
    repair.commit(false).map(drop)
}

#[test]
fn a_compacted_log_takes_the_segments_of_one_that_is_not_compacted_yet() {
    let (bench, other) = (written(), written());
    let (replica, source) = (start(&bench), start(&other));
    replica.log.set_config(LogConfig { cleanup_compact: true, ..replica.manager.defaults() });
    let clean = || {
        replica
            .manager
            .clean_filthiest(CleanerMemory::default(), &|_| Duration::ZERO)
            .map(|(_, it)| it.unwrap().unwrap())
    };
    let first = clean().unwrap();
    assert_eq!(clean(), None);
    copy_all(&replica, &source.log).unwrap();
    assert!(content(&bench) == content(&other));
    assert_eq!(answers(&replica.log), answers(&source.log), "the aborted batches that are back are hidden");
    assert_eq!((first.first_dirty_offset, clean().unwrap().first_dirty_offset), (0, 0));
}

#[test]
fn wrong_leader_epochs_in_two_batches_in_a_row_are_corrected() {
    let bench = written();
    let replica = start(&bench);
    let path = &files(&bench, "log")[1];
    let intact = fs::read(path).unwrap();
    let positions: Vec<usize> = BatchIter::new(&intact).map(|batch| batch.unwrap().position).collect();
    assert!(positions.len() > 3);
    for pair in positions.windows(2) {
        change(path, |bytes| {
            bytes[pair[0] + 13] ^= 1;
            bytes[pair[1] + 12] ^= 1;
        });
        assert_eq!(scrub(&replica.log).corrections, 2, "{pair:?}");
        assert!(fs::read(path).unwrap() == intact, "{pair:?}");
    }
}

#[test]
fn a_checkpoint_that_lacks_the_last_epoch_changes_no_batch() {
    let bench = written();
    let replica = start(&bench);
    replica.log.set_config(LogConfig::default());
    let checkpoint = bench.path("d1/orders-0/leader-epoch-checkpoint");
    let outdated = fs::read(&checkpoint).unwrap();
    for _ in 0..3 {
        replica.log.append_as_leader(&batch(START_MS, 1, 1, None), of_client(9)).unwrap();
    }
    assert!(replica.manager.shutdown_clean(None).is_empty());
    drop(replica);
    fs::write(&checkpoint, outdated).unwrap();
    let intact = content(&bench);
    assert_eq!(scrub(&start(&bench).log).corrections, 0);
    assert!(content(&bench) == intact);
}

#[test]
fn batches_of_another_history_are_not_taken() {
    let bench = written();
    let replica = start(&bench);
    let mut records = read(&replica.log, 0).unwrap().to_vec();
    assert!(replica.log.verify(&records.clone().into(), &(0..5), 0).is_some());
    records[15] += 1;
    assert!(replica.log.verify(&records.into(), &(0..5), i64::MAX).is_none());
}

#[test]
fn a_truncation_removes_a_damaged_part_as_a_whole() {
    let bench = written();
    let replica = start(&bench);
    change(&files(&bench, "log")[1], |bytes| bytes[100..400].fill(0));
    scrub(&replica.log);
    let offsets = replica.log.damage()[0].offsets.clone();
    assert!(matches!(replica.log.truncate_to(offsets.end + 1), Err(LogError::KnownDamage { .. })));
    assert!(replica.log.truncate_to(offsets.end - 1).unwrap());
    assert_eq!((replica.log.log_end_offset(), replica.log.may_be_incomplete()), (offsets.start, true));
    assert!(files(&bench, "damaged").is_empty());
    write(&replica.log, 2, 10);
    assert_eq!((scrub(&replica.log), replica.log.damage()), (Findings::default(), Vec::new()));
}

#[test]
fn a_checked_read_stops_before_a_damaged_offset() {
    let bench = written();
    let replica = start(&bench);
    let path = &files(&bench, "log")[1];
    let intact = fs::read(path).unwrap();
    let batches: Vec<_> = BatchIter::new(&intact).map(Result::unwrap).collect();
    for batch in &batches[1..] {
        change(path, |bytes| bytes[batch.position + 6] ^= 1);
        // The last batch of the slice, which the follower could not check against the next one.
        let mut slice = replica
            .log
            .read(batches[0].header.base_offset, batch.position + batch.bytes.len(), i64::MAX, true)
            .unwrap();
        assert!(slice.check(SliceCheck::Headers).unwrap_err().corrupt_segment().is_some());
        assert_eq!(slice.size_bytes, batch.position);
        fs::write(path, &intact).unwrap();
    }
}

#[test]
fn a_read_fails_at_a_batch_whose_damaged_offset_is_beyond_the_log_end() {
    let bench = written();
    let replica = start(&bench);
    let base_offset = replica.log.segment_base_offsets()[1];
    change(&files(&bench, "log")[1], |bytes| bytes[2] ^= 1);
    let error = replica.log.read(base_offset, 1 << 20, i64::MAX, true).err().unwrap();
    assert_eq!(error.corrupt_segment(), Some(base_offset));
}

#[test]
fn a_checked_read_neither_returns_nor_skips_a_batch_with_a_flipped_bit_outside_its_crc() {
    let (bench, other) = (written(), written());
    let (replica, source) = (start(&bench), start(&other));
    let path = &files(&bench, "log")[1];
    let intact = fs::read(path).unwrap();
    let base_offsets = source.log.segment_base_offsets();
    for batch in BatchIter::new(&intact).map(Result::unwrap) {
        for bit in 0..16 * 8 {
            change(path, |bytes| bytes[batch.position + bit / 8] ^= 1 << (bit % 8));
            for offset in base_offsets[1]..base_offsets[2] {
                let what = format!("bit {bit} of offset {}, read at {offset}", batch.header.base_offset);
                let checked = replica.log.read(offset, 1 << 20, i64::MAX, true).and_then(|mut slice| {
                    let checked = replica.log.check_for_follower(&mut slice, SliceCheck::Headers);
                    assert!(read(&source.log, offset).unwrap().starts_with(&slice.read_bytes().unwrap()), "{what}");
                    checked
                });
                if offset < batch.header.next_offset() {
                    assert_eq!(checked.err().and_then(|it| it.corrupt_segment()), Some(base_offsets[1]), "{what}");
                }
            }
            fs::write(path, &intact).unwrap();
            // A read may have rebuilt the index from the damaged batches.
            scrub(&replica.log);
        }
    }
}

#[test]
fn a_read_inside_a_batch_does_not_skip_it_if_its_last_offset_is_lowered() {
    let bench = written();
    let replica = start(&bench);
    let path = &files(&bench, "log")[1];
    let intact = fs::read(path).unwrap();
    let batch = BatchIter::new(&intact).map(Result::unwrap).find(|it| it.header.last_offset_delta == 1).unwrap();
    change(path, |bytes| bytes[batch.position + 26] ^= 1);
    assert!(read(&replica.log, batch.header.last_offset()).unwrap_err().corrupt_segment().is_some());
}

#[test]
fn a_missing_index_does_not_make_the_start_cut_a_damaged_segment() {
    let bench = written();
    let offsets = damage_one_batch(&bench);
    files(&bench, "index").iter().for_each(|path| fs::remove_file(path).unwrap());
    assert_eq!(unreadable(&start(&bench).log, &start(&written()).log), Vec::from_iter(offsets));
}

#[test]
fn a_removed_log_stays_readable_over_a_restart_until_it_is_deleted() {
    let bench = written();
    let replica = start(&bench);
    let (records, high_watermark) = (read(&replica.log, 0).unwrap(), replica.log.high_watermark());
    replica.manager.remove_and_keep(&orders(0)).unwrap();
    drop(replica);
    let (manager, _) = bench.open(&["d1"]);
    let wait_and_count = || {
        bench.clock.advance(3_600_000);
        manager.deletion_pass().unwrap();
        bench.names("d1").iter().filter(|name| name.starts_with("orders-0.") && name.ends_with("-delete")).count()
    };
    assert_eq!((wait_and_count(), manager.partitions().len()), (1, 0));
    let removed = manager.removed_logs().remove(0);
    assert_eq!((read(&removed, 0).unwrap(), removed.high_watermark()), (records, high_watermark));
    manager.delete_removed(&removed);
    assert_eq!((wait_and_count(), manager.removed_logs().len()), (0, 0));
}
