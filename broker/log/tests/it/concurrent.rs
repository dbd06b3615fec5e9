//! Readers beside an appender, retention and idle closing: every byte they see is whole and in order.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use kedge_log::{
    Clock, DirPath, FileCache, LogConfig, LogError, LogFile, ManualClock, OpenLog, OsFileSystem, PartitionLog,
    TopicPartition,
};
use kedge_protocol::{MonotonicTime, batch::BatchIter};

use crate::support::{batch, fault_file_system, interrupt_after, of_client};

#[test]
fn readers_see_whole_batches_in_order_while_everything_moves() {
    let directory = tempfile::tempdir().unwrap();
    let clock = Arc::new(ManualClock::new(1_700_000_000_000));
    let cache = FileCache::new(Arc::new(OsFileSystem), clock.clone(), 6);
    let config =
        LogConfig { segment_bytes: 5_000, index_interval_bytes: 300, retention_bytes: 40_000, ..Default::default() };
    let open = OpenLog::new(cache.clone(), directory.path().to_path_buf(), TopicPartition::new("orders", 0));
    let log = PartitionLog::open(OpenLog { config, ..open }).unwrap().0;
    let done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        for reader in 0..3 {
            let (log, done) = (&log, &done);
            scope.spawn(move || {
                let mut next_offset = 0;
                loop {
                    let stopping = done.load(Ordering::Acquire);
                    let bound = if reader == 0 { log.log_end_offset() } else { log.high_watermark() };
                    match log.read(next_offset, 3_000, bound, true) {
                        Ok(slice) => {
                            let bytes = slice.read_bytes().unwrap();
                            for view in BatchIter::new(&bytes).filter_map(Result::ok) {
                                view.validate_crc().unwrap();
                                assert_eq!(view.header.base_offset, next_offset);
                                next_offset = view.header.next_offset();
                                assert!(next_offset <= bound);
                            }
                            if bytes.is_empty() && stopping {
                                break;
                            }
                        }
                        Err(LogError::OffsetOutOfRange { log_start_offset, .. }) => next_offset = log_start_offset,
                        Err(error) => panic!("{error}"),
                    }
                }
                assert_eq!(next_offset, log.log_end_offset());
            });
        }
        for index in 0..3_000 {
            let info = log.append_as_leader(&batch(1_700_000_000_000, 1 + index % 4, 50, None), of_client(0)).unwrap();
            log.set_high_watermark(info.last_offset + 1);
            if index % 50 == 0 {
                clock.advance(1_000);
                log.apply_retention().unwrap();
                cache.remove_deleted().unwrap();
                cache.close_idle(0);
            }
            if index % 200 == 0 {
                log.flush().unwrap();
            }
        }
        done.store(true, Ordering::Release);
    });
    assert!(log.log_start_offset() > 0, "retention worked meanwhile");
}

#[test]
fn what_is_appended_in_the_middle_of_a_read_stays_above_the_high_watermark() {
    for reads in 0..4 {
        let directory = tempfile::tempdir().unwrap();
        let clock = Arc::new(ManualClock::new(1_700_000_000_000));
        let open = || {
            let cache = FileCache::new(fault_file_system(), clock.clone(), 6);
            let open = OpenLog::new(cache, directory.path().to_path_buf(), TopicPartition::new("orders", 0));
            PartitionLog::open(open).unwrap().0
        };
        open().append_as_leader(&batch(1_700_000_000_000, 5, 50, None), of_client(0)).unwrap();
        // Opened anew it does not know where the batch ends.
        let log = Arc::new(open());
        log.set_high_watermark(5);
        let committed_bytes = log.size_bytes() as usize;
        let appended = log.clone();
        interrupt_after(reads, move || {
            appended.append_as_leader(&batch(1_700_000_000_000, 5, 50, None), of_client(0)).unwrap();
        });
        for _ in 0..2 {
            assert_eq!(log.read(0, 10_000, 5, true).unwrap().size_bytes, committed_bytes, "after {reads} reads");
        }
        interrupt_after(0, || ());
    }
}

/// A clock that jumps about, so that any use of a file changes its place in the order of use.
#[derive(Debug, Default)]
struct JumpingClock(AtomicI64);

impl Clock for JumpingClock {
    fn now_ms(&self) -> i64 {
        self.0.fetch_add(1, Ordering::Relaxed) * 7_919 % 10_007
    }

    fn monotonic_now(&self) -> MonotonicTime {
        MonotonicTime::from_ms(self.now_ms())
    }
}

/// Sorting panics when the order changes under its hands.
#[test]
fn files_are_used_while_room_is_made_for_others() {
    let directory = tempfile::tempdir().unwrap();
    let cache = FileCache::new(Arc::new(OsFileSystem), Arc::new(JumpingClock::default()), 200);
    let path = DirPath::new(directory.path().to_path_buf());
    let files: Vec<LogFile> =
        (0..400).map(|number| LogFile::new(cache.clone(), path.clone(), format!("{number}.log"))).collect();
    files.iter().for_each(|file| file.create().unwrap());
    std::thread::scope(|scope| {
        // Gone at the end, also when that is a panic.
        let running = Arc::new(());
        for worker in 0..2 {
            let (in_use, running) = (&files[worker * 50..][..50], Arc::downgrade(&running));
            scope.spawn(move || {
                while running.strong_count() > 0 {
                    in_use.iter().for_each(|file| drop(file.get().unwrap()));
                }
            });
        }
        for _ in 0..100 {
            files[100..].iter().for_each(|file| drop(file.get().unwrap()));
        }
    });
}
