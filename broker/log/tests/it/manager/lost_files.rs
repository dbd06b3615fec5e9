//! A log notices that one of its files is lost or changed, and takes its start only from its own record.

use std::fs;

use kedge_log::{Completeness, LastRegistration, SliceCheck};
use kedge_protocol::batch::BatchHeader;

use super::{
    lost_markers::consume,
    scrub::{answers, change, content, files, read, repair, start, use_by_another_program, write, written},
    *,
};
use crate::support::{assert_scrub_finds_nothing, scrub};

#[test]
fn a_sealed_segment_that_is_lost_or_cut_at_a_batch_is_damage_and_is_repaired() {
    let intact = written();
    let peer = start(&intact);
    for (index, is_cut) in [(0, false), (1, false), (1, true)] {
        let bench = written();
        let path = files(&bench, "log")[index].clone();
        match is_cut {
            true => change(&path, |bytes| bytes.truncate(BatchHeader::parse(bytes).unwrap().size_bytes())),
            false => fs::remove_file(&path).unwrap(),
        }
        // The second start finds what the first has left.
        drop(start(&bench));
        let replica = start(&bench);
        let [damage] = &replica.log.damage()[..] else { panic!("{:?}", replica.log.damage()) };
        assert_eq!(damage.offsets.end, peer.log.segment_base_offsets()[index + 1]);
        assert!(matches!(read(&replica.log, damage.offsets.start), Err(LogError::KnownDamage { .. })));
        assert_eq!(replica.log.log_start_offset(), 0);
        repair(&replica, &peer.log).unwrap();
        replica.log.set_high_watermark(i64::MAX);
        assert_eq!((content(&bench), answers(&replica.log)), (content(&intact), answers(&peer.log)));
    }
}

#[test]
fn segments_that_are_lost_with_all_their_files_are_repaired_before_the_log_serves() {
    let intact = written();
    let peer = start(&intact);
    let sealed = peer.log.segment_base_offsets().len() - 1;
    for lost in (0..sealed).flat_map(|first| (first + 1..=sealed).map(move |end| first..end)) {
        let bench = written();
        let mut had_index = false;
        for path in &files(&bench, "log")[lost.clone()] {
            had_index |= path.with_extension("txnindex").exists();
            for extension in ["log", "index", "timeindex", "txnindex", "snapshot"] {
                let _ = fs::remove_file(path.with_extension(extension));
            }
        }
        drop(start(&bench));
        let replica = start(&bench);
        replica.log.finish_recovery().unwrap();
        assert_eq!(replica.log.is_recovering(), had_index, "{lost:?}");
        assert!(replica.log.damage().iter().all(|damage| !replica.log.recovery_may_give_up(damage)), "{lost:?}");
        repair(&replica, &peer.log).unwrap();
        replica.log.finish_recovery().unwrap();
        replica.log.set_high_watermark(i64::MAX);
        assert_eq!((content(&bench), answers(&replica.log)), (content(&intact), answers(&peer.log)), "{lost:?}");
        drop(replica);
        let replica = start(&bench);
        replica.log.set_high_watermark(i64::MAX);
        assert_eq!(answers(&replica.log), answers(&peer.log), "{lost:?} after a restart");
    }
}

#[test]
fn lost_indexes_and_snapshots_behind_damage_are_rebuilt_after_its_repair() {
    let intact = written();
    let peer = start(&intact);
    let bench = written();
    for path in ["txnindex", "snapshot"].into_iter().flat_map(|extension| files(&bench, extension)) {
        fs::remove_file(path).unwrap();
    }
    change(&files(&bench, "log")[0], |bytes| bytes[70] ^= 1);
    drop(start(&bench));
    let replica = start(&bench);
    assert!(replica.log.is_recovering());
    repair(&replica, &peer.log).unwrap();
    replica.log.finish_recovery().unwrap();
    replica.log.set_high_watermark(i64::MAX);
    assert_eq!(answers(&replica.log), answers(&peer.log));
}

#[test]
fn a_lost_transaction_index_is_rebuilt_if_its_segment_is_damaged_only_below_the_log_start() {
    for index in 0..files(&written(), "txnindex").len() {
        let [intact, bench] = [written(), written()];
        let path = files(&bench, "txnindex")[index].clone();
        let first = BatchHeader::parse(&fs::read(path.with_extension("log")).unwrap()).unwrap();
        for bench in [&intact, &bench] {
            let replica = start(bench);
            replica.log.advance_log_start_offset(first.next_offset()).unwrap();
            assert!(replica.manager.shutdown_clean(None).is_empty());
        }
        fs::remove_file(&path).unwrap();
        change(&path.with_extension("log"), |bytes| bytes[first.size_bytes() - 1] ^= 1);
        let [damaged, intact] = [&bench, &intact].map(|bench| consume(&start(bench).log, i64::MAX));
        assert!(!intact.is_empty());
        assert_eq!(damaged, intact, "{}", path.display());
    }
}

#[test]
fn a_log_without_its_markers_is_due_for_a_scrub() {
    let bench = written();
    let replica = start(&bench);
    replica.manager.note_scrubbed(&replica.log);
    assert!(replica.manager.shutdown_clean(None).is_empty());
    drop(replica);
    assert_eq!(start(&bench).log.scrubbed_at_ms(), START_MS);
    use_by_another_program(&bench);
    assert_eq!(start(&bench).log.scrubbed_at_ms(), 0);
}

#[test]
fn a_segment_that_is_removed_while_the_broker_runs_is_damage() {
    let bench = written();
    let replica = start(&bench);
    fs::remove_file(&files(&bench, "log")[0]).unwrap();
    assert_eq!(read(&replica.log, 0).unwrap_err().corrupt_segment(), Some(0));
    assert_eq!(scrub(&replica.log).damaged_segments, 1);
    assert!(matches!(read(&replica.log, 0), Err(LogError::KnownDamage { .. })));
}

#[test]
fn no_change_of_a_transaction_index_changes_an_answer() {
    let expected = answers(&start(&written()).log);
    let harms: [fn(&Path); 3] = [
        |path| fs::remove_file(path).unwrap(),
        |path| change(path, |bytes| bytes.truncate(bytes.len() - 34)),
        |path| change(path, |bytes| bytes[9] ^= 4),
    ];
    for (harm, is_running) in harms.into_iter().flat_map(|harm| [(harm, false), (harm, true)]) {
        for index in 0..files(&written(), "txnindex").len() {
            let bench = written();
            let running = is_running.then(|| start(&bench));
            harm(&files(&bench, "txnindex")[index]);
            assert_eq!(answers(&running.unwrap_or_else(|| start(&bench)).log), expected, "{index} {is_running}");
        }
    }
}

#[test]
fn the_start_is_the_recorded_one_unless_another_program_has_used_the_log() {
    let bench = written();
    start(&bench).log.advance_log_start_offset(3).unwrap();
    assert_eq!(start(&bench).log.log_start_offset(), 3, "no checkpoint has it");
    fs::write(bench.path("d1/log-start-offset-checkpoint"), "0\n1\norders 0 7\n").unwrap();
    assert_eq!(start(&bench).log.log_start_offset(), 3);

    use_by_another_program(&bench);
    assert_eq!(start(&bench).log.log_start_offset(), 7);
    use_by_another_program(&bench);
    fs::remove_file(&files(&bench, "log")[0]).unwrap();
    let replica = start(&bench);
    assert_eq!((replica.log.log_start_offset(), replica.log.damage()), (replica.log.segment_base_offsets()[0], vec![]));

    // From then on, the files are recorded again.
    replica.log.flush().unwrap();
    drop(replica);
    fs::remove_file(&files(&bench, "log")[0]).unwrap();
    assert_eq!(start(&bench).log.damage().len(), 1);
}

/// A directory with a complete log, which a process with this registration has checked and closed.
fn closed_with(registration: Option<LastRegistration>) -> Bench {
    let bench = written();
    let replica = start(&bench);
    assert!(replica.manager.check_for_older_copies(None).is_empty());
    replica.log.confirm_complete();
    assert!(replica.manager.shutdown_clean(registration).is_empty());
    bench
}

#[test]
fn a_directory_is_complete_only_if_its_last_process_has_closed_it() {
    use LastRegistration::{KRaft, ZooKeeper};
    let cases = [
        (Some(KRaft(5)), Some(KRaft(5)), Completeness::Complete),
        (Some(ZooKeeper(5)), Some(ZooKeeper(5)), Completeness::Complete),
        (Some(KRaft(5)), Some(KRaft(6)), Completeness::Lost),
        (Some(ZooKeeper(5)), Some(ZooKeeper(6)), Completeness::Lost),
        (Some(KRaft(5)), Some(KRaft(4)), Completeness::Unconfirmed),
        (Some(ZooKeeper(5)), Some(KRaft(6)), Completeness::Lost),
        (None, Some(KRaft(6)), Completeness::Lost),
        (Some(KRaft(5)), None, Completeness::Unconfirmed),
        (None, None, Completeness::Unconfirmed),
    ];
    for (closed_by, previous, expected) in cases {
        let bench = closed_with(closed_by);
        let replica = start(&bench);
        assert!(replica.manager.check_for_older_copies(previous).is_empty());
        assert_eq!(replica.log.completeness(), expected, "{closed_by:?} {previous:?}");
        drop(replica);
        assert_eq!(start(&bench).log.completeness(), expected.min(Completeness::Doubtful), "after a crash");
    }
}

#[test]
fn a_start_that_ends_before_its_check_does_not_hide_an_older_copy() {
    for stops_cleanly in [false, true] {
        let bench = closed_with(Some(LastRegistration::KRaft(5)));
        let failed = start(&bench);
        assert!(!stops_cleanly || failed.manager.shutdown_clean(Some(LastRegistration::KRaft(7))).is_empty());
        drop(failed);
        let replica = start(&bench);
        assert!(replica.manager.check_for_older_copies(Some(LastRegistration::KRaft(7))).is_empty());
        assert_eq!(replica.log.completeness(), Completeness::Lost);

        replica.log.confirm_complete();
        assert!(replica.manager.shutdown_clean(Some(LastRegistration::KRaft(8))).is_empty());
        drop(replica);
        let replica = start(&bench);
        assert!(replica.manager.check_for_older_copies(Some(LastRegistration::KRaft(8))).is_empty());
        assert_eq!(replica.log.completeness(), Completeness::Complete);
    }
}

#[test]
fn a_second_clean_shutdown_does_not_confirm_a_log() {
    let bench = closed_with(None);
    let replica = start(&bench);
    assert!(replica.manager.check_for_older_copies(None).is_empty());
    assert!(replica.manager.shutdown_clean(Some(LastRegistration::KRaft(5))).is_empty());
    drop(replica);
    let replica = start(&bench);
    assert!(replica.manager.check_for_older_copies(Some(LastRegistration::KRaft(5))).is_empty());
    assert!(replica.log.may_be_incomplete());
}

#[test]
fn a_log_in_doubt_makes_the_next_registration_unclean() {
    let bench = written();
    drop(start(&bench));
    assert!(start(&bench).manager.shutdown_clean(Some(LastRegistration::KRaft(5))).is_empty());
    let replica = start(&bench);
    assert_eq!(replica.manager.previous_broker_epoch(), None);
    replica.log.confirm_complete();
    assert!(replica.manager.shutdown_clean(Some(LastRegistration::KRaft(6))).is_empty());
    drop(replica);
    assert_eq!(start(&bench).manager.previous_broker_epoch(), Some(6));
}

#[test]
fn only_records_that_were_just_appended_count_as_recent() {
    let bench = written();
    let replica = start(&bench);
    let end_offset = replica.log.log_end_offset();
    write(&replica.log, 2, 1);
    let is_recent = |offset| replica.log.read(offset, 1 << 20, i64::MAX, true).unwrap().is_recent;
    assert_eq!([is_recent(end_offset - 1), is_recent(end_offset)], [false, true]);
    bench.clock.advance(30_000);
    assert!(!is_recent(end_offset));
}

/// The cleaner of Apache Kafka before 0.11 could write such a segment (KAFKA-5413).
#[test]
fn a_segment_whose_offsets_overflow_its_indexes_is_read_scrubbed_and_compacted() {
    const JUMP: i64 = 3_000_000_000;
    let bench = Bench::fast();
    let directory = bench.path("d1/orders-0");
    fs::create_dir_all(&directory).unwrap();
    let batch_at = |offset: i64| {
        let mut builder = kedge_protocol::batch::BatchBuilder::new(0);
        builder.append(START_MS + offset % JUMP, Some(format!("k{}", offset % 4).as_bytes()), Some(&[7; 150]), &[]);
        [&offset.to_be_bytes()[..], &builder.build()[8..]].concat()
    };
    let offsets = [0, 1, 2, JUMP + 3, JUMP + 4, JUMP + 5];
    fs::write(directory.join(format!("{:020}.log", 0)), offsets.map(batch_at).concat()).unwrap();
    fs::write(directory.join(format!("{:020}.log", JUMP + 6)), batch_at(JUMP + 6)).unwrap();
    let served = |log: &kedge_log::PartitionLog| {
        let mut slice = log.read(0, 1 << 20, i64::MAX, true).unwrap();
        slice.check(SliceCheck::Everything).unwrap();
        let bytes = slice.read_bytes().unwrap();
        Vec::from_iter(kedge_protocol::batch::BatchIter::new(&bytes).map(|batch| batch.unwrap().header.base_offset))
    };
    for _ in 0..2 {
        let replica = start(&bench);
        assert_scrub_finds_nothing(&replica.log);
        assert_eq!(served(&replica.log), offsets);
        assert_eq!(replica.log.offset_for_timestamp(START_MS + 4).unwrap().unwrap().record_offset, JUMP + 4);
        assert!(replica.manager.shutdown_clean(None).is_empty());
    }
    let replica = start(&bench);
    replica.log.set_high_watermark(i64::MAX);
    configure_all(&replica.manager, &LogConfig { cleanup_compact: true, ..replica.manager.defaults() });
    replica
        .manager
        .clean_filthiest(kedge_log::CleanerMemory::default(), &|_| std::time::Duration::ZERO)
        .unwrap()
        .1
        .unwrap();
    assert_eq!(served(&replica.log), offsets[2..]);
}
