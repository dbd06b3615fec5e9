//! What concerns one partition costs the same however many others a broker has.

#![allow(unsafe_code)] // a global allocator cannot be written without it

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use kedge_log::{
    CleanerMemory, FileCache, LogConfig, LogManager, LogManagerConfig, ManualClock, OpenLog, OsFileSystem,
    PartitionLog, TopicPartition,
};
use kedge_protocol::{Uuid, batch::BatchBuilder};

use crate::support::{CreateWithDefaults, of_client};

struct Counting;

thread_local! {
    static ALLOCATIONS: Cell<usize> = const { Cell::new(0) };
}

// SAFETY: every call goes to the system allocator with the same arguments; counting touches no memory of the caller.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let _ = ALLOCATIONS.try_with(|count| count.set(count.get() + 1));
        // SAFETY: the caller's promises are passed on unchanged.
        unsafe { System.alloc(layout) }
    }
    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: the caller's promises are passed on unchanged.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

fn open(config: LogManagerConfig) -> LogManager {
    let next = AtomicU64::new(1_000);
    let new_id = Box::new(move || Uuid::from_u128(next.fetch_add(1, Ordering::Relaxed).into()));
    LogManager::open(config, Arc::new(OsFileSystem), Arc::new(ManualClock::new(0)), new_id).unwrap().0
}

#[test]
fn a_cleaning_has_a_bounded_share_in_the_looks_at_all_logs() {
    let price_among = |count: usize| {
        let dir = tempfile::tempdir().unwrap();
        let mut config = LogManagerConfig::new(vec![dir.path().to_owned()]);
        config.defaults.cleanup_compact = true;
        let logs = open(config);
        for partition in 0..count {
            let log = logs.create_with_defaults(&TopicPartition::new("states", partition as i32), None, None).unwrap();
            let mut batch = BatchBuilder::new(0);
            batch.append(0, Some(b"key"), Some(b"value"), &[]);
            log.append_as_leader(&batch.build(), of_client(0)).unwrap();
            log.set_high_watermark(1);
            log.roll().unwrap();
        }
        let before = ALLOCATIONS.get();
        let cleanings = std::iter::from_fn(|| logs.clean_filthiest(CleanerMemory::default(), &|_| Duration::ZERO));
        assert_eq!(cleanings.filter(|(_, cleaned)| matches!(cleaned, Ok(Some(_)))).count(), count);
        let checkpoint = std::fs::read_to_string(dir.path().join("cleaner-offset-checkpoint")).unwrap();
        assert_eq!(checkpoint.lines().count(), 2 + count);
        (ALLOCATIONS.get() - before) / count
    };
    let (few, many) = (price_among(99), price_among(500));
    assert!(many < few * 3 / 2, "{many} allocations among 500, {few} among 99");
}

#[test]
fn a_partition_comes_and_goes_at_the_same_price_among_many() {
    let dir = tempfile::tempdir().unwrap();
    let logs = open(LogManagerConfig::new(vec![dir.path().join("one"), dir.path().join("other")]));
    let directories = Vec::from_iter(logs.online_directories());
    let price = || {
        let before = ALLOCATIONS.get();
        let orders = TopicPartition::new("orders", 0);
        logs.create_partition(&orders, Some(Uuid::from_u128(1)), None, LogConfig::default()).unwrap();
        logs.delete(&orders).unwrap();
        ALLOCATIONS.get() - before
    };
    let alone = price();
    for partition in 0..300 {
        let moving = TopicPartition::new("others", partition);
        logs.create_with_defaults(&moving, None, Some(directories[0])).unwrap();
        logs.create_future(&moving, directories[1]).unwrap();
    }
    let among_many = price();
    assert!(among_many < alone + 100, "{among_many} allocations among 300 others, {alone} alone");
}

/// What this thread has read from files so far.
fn bytes_read() -> usize {
    let counts = std::fs::read_to_string("/proc/thread-self/io").unwrap();
    counts.split_whitespace().nth(1).unwrap().parse().unwrap()
}

#[test]
fn who_keeps_up_with_a_log_is_served_without_a_search() {
    let dir = tempfile::tempdir().unwrap();
    let cache = FileCache::new(Arc::new(OsFileSystem), Arc::new(ManualClock::new(0)), 8);
    let (log, _) = PartitionLog::open(OpenLog::new(cache, dir.path().into(), TopicPartition::new("t", 0))).unwrap();
    let mut builder = BatchBuilder::new(0);
    builder.append(0, None, Some(&[7; 100]), &[]);
    let batch = builder.build();
    let before = bytes_read();
    for offset in 0..200 {
        log.append_as_leader(&batch, of_client(0)).unwrap();
        assert_eq!(log.read(offset, 1 << 20, i64::MAX, true).unwrap().size_bytes, batch.len());
    }
    let read = bytes_read() - before;
    assert!(read < 200 * 100, "{read} bytes for 200 headers");
}

#[test]
fn a_search_in_what_a_follower_has_appended_reads_only_headers() {
    let dir = tempfile::tempdir().unwrap();
    let cache = FileCache::new(Arc::new(OsFileSystem), Arc::new(ManualClock::new(0)), 8);
    let (log, _) = PartitionLog::open(OpenLog::new(cache, dir.path().into(), TopicPartition::new("t", 0))).unwrap();
    let batch = |offset| {
        let mut builder = BatchBuilder::new(offset);
        builder.append(0, None, Some(&[7; 16_000]), &[]);
        builder.build()
    };
    log.append_as_follower(&(0..64).flat_map(batch).collect()).unwrap();
    let before = bytes_read();
    let slice = log.read(63, 1 << 20, i64::MAX, true).unwrap();
    let read = bytes_read() - before;
    assert!(read < 32_000, "{read} bytes for 64 headers");
    assert_eq!(slice.read_bytes().unwrap(), batch(63));
}
