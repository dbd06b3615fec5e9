//! What concerns one partition costs the same however many others a broker has.

#![allow(unsafe_code)] // a global allocator cannot be written without it

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use kedge_log::{
    AppendOptions, AppendOrigin, FileCache, LogConfig, LogManager, LogManagerConfig, ManualClock, OpenLog,
    OsFileSystem, PartitionLog, TopicPartition,
};
use kedge_protocol::{Uuid, batch::BatchBuilder};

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

#[test]
fn a_partition_comes_and_goes_at_the_same_price_among_many() {
    let dir = tempfile::tempdir().unwrap();
    let config = LogManagerConfig::new(vec![dir.path().to_owned()]);
    let next = AtomicU8::new(1);
    let new_id = Box::new(move || Uuid::from_bytes([next.fetch_add(1, Ordering::Relaxed); 16]));
    let (logs, _) = LogManager::open(config, Arc::new(OsFileSystem), Arc::new(ManualClock::new(0)), new_id).unwrap();
    let price = || {
        let before = ALLOCATIONS.get();
        let orders = TopicPartition::new("orders", 0);
        logs.create_partition(&orders, Some(Uuid::from_u128(1)), None).unwrap();
        logs.set_topic_config("orders", Some(LogConfig::default()));
        logs.delete(&orders).unwrap();
        ALLOCATIONS.get() - before
    };
    let alone = price();
    for partition in 0..300 {
        logs.create_partition(&TopicPartition::new("others", partition), None, None).unwrap();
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
    let options = AppendOptions { leader_epoch: 0, origin: AppendOrigin::Client, zstd_allowed: true };
    let mut builder = BatchBuilder::new(0);
    builder.append(0, None, Some(&[7; 100]), &[]);
    let batch = builder.build();
    let before = bytes_read();
    for offset in 0..200 {
        log.append_as_leader(&batch, options).unwrap();
        assert_eq!(log.read(offset, 1 << 20, i64::MAX, true).unwrap().size_bytes, batch.len());
    }
    let read = bytes_read() - before;
    assert!(read < 200 * 100, "{read} bytes for 200 headers");
}
