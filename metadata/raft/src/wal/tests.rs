//! Recovery of the Raft log: what was acknowledged comes back, and only what was not may be lost.

use std::{
    fs,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use openraft::{
    EntryPayload, RaftLogReader,
    storage::{RaftLogStorage, RaftLogStorageExt},
};
use tempfile::TempDir;

use super::{
    WalStore,
    frame::{self, WalRecord},
    recover::{WalError, recover, segment_path},
    writer::SEGMENT_SIZE_BYTES,
};
use crate::{
    entry::MetadataEntry,
    types::{Entry, Vote, log_id},
};

fn entry(term: u64, index: u64, size_bytes: usize) -> Entry {
    let metadata = MetadataEntry {
        leader_epoch: term as i32,
        base_offset: index as i64,
        timestamp_ms: 0,
        sidecar: Vec::new(),
        batch: Bytes::from(vec![index as u8; size_bytes]),
    };
    Entry { log_id: log_id(term, index), payload: EntryPayload::Normal(metadata) }
}

async fn append(store: &mut WalStore, entries: impl IntoIterator<Item = Entry, IntoIter: Send> + Send) {
    store.blocking_append(entries).await.expect("the log takes entries");
}

async fn contents(store: &mut WalStore) -> Vec<(u64, u64)> {
    let entries = store.try_get_log_entries(0..).await.expect("readable");
    entries.iter().map(|entry| (entry.log_id.leader_id.term, entry.log_id.index)).collect()
}

fn last_segment(dir: &Path) -> PathBuf {
    recover(dir).expect("readable").segments.last().expect("a segment").path.clone()
}

#[tokio::test]
async fn entries_vote_commit_and_purge_come_back() {
    let dir = TempDir::new().unwrap();
    {
        let mut store = WalStore::open(dir.path(), 1).unwrap();
        store.save_vote(&Vote::new(3, 2)).await.unwrap();
        append(&mut store, (0..=9).map(|index| entry(1, index, 10))).await;
        store.truncate(log_id(1, 7)).await.unwrap();
        append(&mut store, (7..=8).map(|index| entry(3, index, 10))).await;
        store.purge(log_id(1, 2)).await.unwrap();
        store.save_committed(Some(log_id(3, 8))).await.unwrap();
    }
    let mut store = WalStore::open(dir.path(), 1).unwrap();
    assert_eq!(contents(&mut store).await, [(1, 3), (1, 4), (1, 5), (1, 6), (3, 7), (3, 8)]);
    assert_eq!(store.read_vote().await.unwrap(), Some(Vote::new(3, 2)));
    assert_eq!(store.read_committed().await.unwrap(), Some(log_id(3, 8)));
    let state = store.get_log_state().await.unwrap();
    assert_eq!((state.last_purged_log_id, state.last_log_id), (Some(log_id(1, 2)), Some(log_id(3, 8))));
    assert_eq!(store.try_get_log_entries(8..=8).await.unwrap(), [entry(3, 8, 10)]);
}

#[tokio::test]
async fn the_last_vote_counts_and_a_won_one_of_ones_own_must_be_won_again() {
    let dir = TempDir::new().unwrap();
    for (saved, loaded) in [
        (Vote::new(4, 2), Vote::new(4, 2)),
        (Vote::new_committed(5, 2), Vote::new_committed(5, 2)),
        (Vote::new_committed(6, 1), Vote::new(6, 1)),
    ] {
        WalStore::open(dir.path(), 1).unwrap().save_vote(&saved).await.unwrap();
        assert_eq!(WalStore::open(dir.path(), 1).unwrap().read_vote().await.unwrap(), Some(loaded));
    }
}

#[tokio::test]
async fn a_term_beyond_kafkas_leader_epoch_is_refused() {
    let dir = TempDir::new().unwrap();
    let mut store = WalStore::open(dir.path(), 1).unwrap();
    store.save_vote(&Vote::new(i32::MAX as u64 - 1, 1)).await.unwrap();
    let refused = store.save_vote(&Vote::new(i32::MAX as u64, 1)).await.unwrap_err();
    assert!(refused.to_string().contains("2147483647 exceeds the largest Kafka leader epoch"), "{refused}");
    assert_eq!(store.read_vote().await.unwrap(), Some(Vote::new(i32::MAX as u64 - 1, 1)));
}

/// Whatever is torn off the tail, or put there, the entries before it come back and the log goes on after them.
#[tokio::test]
async fn a_torn_tail_is_cut() {
    let dir = TempDir::new().unwrap();
    let mut ends = Vec::new();
    {
        let mut store = WalStore::open(dir.path(), 1).unwrap();
        for index in 0..5 {
            append(&mut store, [entry(1, index, 40)]).await;
            ends.push(fs::metadata(segment_path(dir.path(), 1)).unwrap().len());
        }
    }
    let path = last_segment(dir.path());
    let whole = fs::read(&path).unwrap();
    let (from, to) = (ends[3] as usize, ends[4] as usize);
    for torn in from..to {
        let mut damaged = [whole[..torn].to_vec(), vec![0; (to - torn) / 2]].concat();
        if torn % 2 == 0 {
            // A page that was written while the one before it was not.
            damaged.resize(to, 0xa5);
        }
        fs::write(&path, &damaged).unwrap();
        let mut store = WalStore::open(dir.path(), 1).unwrap();
        assert_eq!(contents(&mut store).await.len(), 4, "torn at {torn}");
        append(&mut store, [entry(2, 4, 1)]).await;
        drop(store);
        let mut store = WalStore::open(dir.path(), 1).unwrap();
        assert_eq!(contents(&mut store).await.last(), Some(&(2, 4)), "torn at {torn}");
    }
}

#[tokio::test]
async fn damage_before_the_last_segment_is_an_error_that_names_the_place() {
    let dir = TempDir::new().unwrap();
    {
        let mut store = WalStore::open(dir.path(), 1).unwrap();
        append(&mut store, [entry(1, 0, 100)]).await;
        append(&mut store, [entry(1, 1, SEGMENT_SIZE_BYTES as usize)]).await;
        append(&mut store, [entry(1, 2, 100)]).await;
    }
    let first = segment_path(dir.path(), 1);
    let mut bytes = fs::read(&first).unwrap();
    let at = bytes.len() / 2;
    bytes[at] ^= 1;
    fs::write(&first, bytes).unwrap();
    match recover(dir.path()) {
        Err(WalError::Corrupt { path, problem, .. }) => {
            assert_eq!(path, first);
            assert!(problem.contains("CRC"), "{problem}");
        }
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn purged_segments_are_deleted_and_the_vote_survives_them() {
    let dir = TempDir::new().unwrap();
    {
        let mut store = WalStore::open(dir.path(), 1).unwrap();
        store.save_vote(&Vote::new(1, 3)).await.unwrap();
        for index in 0..6 {
            append(&mut store, [entry(1, index, SEGMENT_SIZE_BYTES as usize / 2)]).await;
        }
        store.purge(log_id(1, 4)).await.unwrap();
        append(&mut store, [entry(1, 6, 1)]).await;
    }
    let recovered = recover(dir.path()).unwrap();
    assert_eq!(recovered.segments.len(), 2, "{:?}", recovered.segments);
    assert_eq!(recovered.state.vote, Some(Vote::new(1, 3)));
    assert_eq!(recovered.entries.keys().copied().collect::<Vec<_>>(), [5, 6]);
}

#[tokio::test]
async fn a_segment_begun_in_a_crash_is_begun_again() {
    let dir = TempDir::new().unwrap();
    {
        let mut store = WalStore::open(dir.path(), 1).unwrap();
        append(&mut store, [entry(1, 0, 10)]).await;
    }
    for torn_head in [&b""[..], &b"\0\0\0\x30tor"[..]] {
        fs::write(segment_path(dir.path(), 2), torn_head).unwrap();
        let mut store = WalStore::open(dir.path(), 1).unwrap();
        assert_eq!(contents(&mut store).await, [(1, 0)]);
    }
}

#[test]
fn frames_read_back() {
    let records = [
        WalRecord::State(frame::HardState { vote: Some(Vote::new(2, 1)), ..Default::default() }),
        WalRecord::Entry(entry(1, 2, 3)),
        WalRecord::Entry(Entry { log_id: log_id(1, 3), payload: EntryPayload::Blank }),
        WalRecord::Truncate { since_index: 3 },
    ];
    let mut bytes = Vec::new();
    records.iter().for_each(|record| frame::put(&mut bytes, record));
    let mut segment = Bytes::from(bytes);
    let read: Vec<_> = std::iter::from_fn(|| frame::take(&mut segment).unwrap()).collect();
    assert_eq!(read, records);
}

/// Entries that were acknowledged, a vote and what came after it, all in the last segment.
async fn write_acknowledged(dir: &Path) -> (PathBuf, Vec<u8>) {
    let mut store = WalStore::open(dir, 1).unwrap();
    for index in 0..5 {
        append(&mut store, [entry(1, index, 40)]).await;
    }
    store.save_vote(&Vote::new(7, 2)).await.unwrap();
    append(&mut store, [entry(7, 5, 40)]).await;
    drop(store);
    let path = last_segment(dir);
    let whole = fs::read(&path).unwrap();
    (path, whole)
}

/// A flipped bit, or a sector of zeros. A whole record follows it, so it is no torn write.
#[tokio::test]
async fn damage_inside_the_last_segment_is_refused_and_nothing_is_cut() {
    let dir = TempDir::new().unwrap();
    let (path, whole) = write_acknowledged(dir.path()).await;
    let mut records = Bytes::from(whole.clone());
    let mut last_begins = 0;
    while !records.is_empty() {
        last_begins = whole.len() - records.len();
        frame::take(&mut records).unwrap();
    }
    for (at, length) in (0..last_begins).flat_map(|at| [(at, 1), (at, 100.min(last_begins - at))]) {
        let mut damaged = whole.clone();
        damaged[at..at + length].iter_mut().for_each(|byte| *byte = if length == 1 { !*byte } else { 0 });
        if damaged == whole {
            continue;
        }
        fs::write(&path, &damaged).unwrap();
        let refused = WalStore::open(dir.path(), 1).err().unwrap_or_else(|| panic!("{length} bytes at {at}"));
        assert!(matches!(refused, WalError::Corrupt { .. }), "{refused}");
        assert_eq!(fs::read(&path).unwrap(), damaged, "it is left as it is");
    }
}

#[tokio::test]
async fn a_record_of_a_newer_version_is_not_torn() {
    let dir = TempDir::new().unwrap();
    let (path, mut bytes) = write_acknowledged(dir.path()).await;
    let body = [9, 1, 2, 3];
    bytes.extend(4_u32.to_be_bytes().into_iter().chain(crc32c::crc32c(&body).to_be_bytes()).chain(body));
    fs::write(&path, &bytes).unwrap();
    let refused = WalStore::open(dir.path(), 1).err().expect("it is not cut");
    assert!(refused.to_string().contains("unknown value 9"), "{refused}");
}

/// No whole record follows the damage, but more is missing than a crash can explain.
#[tokio::test]
async fn a_log_that_ends_before_what_was_applied_is_refused() {
    let dir = TempDir::new().unwrap();
    let (path, whole) = write_acknowledged(dir.path()).await;
    fs::write(&path, &whole[..whole.len() / 2]).unwrap();
    let open = || WalStore::open_with_applied(dir.path(), 1, Some(log_id(1, 4)), super::WriteThread::Dedicated);
    let refused = open().err().expect("entry 4 was there");
    assert!(refused.to_string().contains("entry 4 was already applied"), "{refused}");
    assert_eq!(fs::read(&path).unwrap().len(), whole.len() / 2);
    fs::write(&path, &whole[..whole.len() - 1]).unwrap();
    assert_eq!(contents(&mut open().unwrap()).await.len(), 5);
}

/// A snapshot took the place of entries whose truncation was lost with the power.
#[tokio::test]
async fn entries_of_an_older_term_do_not_come_back_behind_a_snapshot() {
    let dir = TempDir::new().unwrap();
    for round in 0..2 {
        let mut store = WalStore::open(dir.path(), 1).unwrap();
        if round == 0 {
            append(&mut store, (0..20).map(|index| entry(2, index, 10))).await;
            store.purge(log_id(3, 15)).await.unwrap();
        }
        assert_eq!(contents(&mut store).await, [], "round {round}");
        assert_eq!(store.get_log_state().await.unwrap().last_log_id, Some(log_id(3, 15)));
    }
    append(&mut WalStore::open(dir.path(), 1).unwrap(), [entry(3, 16, 10)]).await;
    assert_eq!(contents(&mut WalStore::open(dir.path(), 1).unwrap()).await, [(3, 16)]);
}

/// What is on disk when `truncate` is done.
#[tokio::test]
async fn a_truncation_is_on_disk_before_anything_else_happens() {
    let dir = TempDir::new().unwrap();
    let mut store = WalStore::open(dir.path(), 1).unwrap();
    append(&mut store, (0..5).map(|index| entry(1, index, 10))).await;
    for since_index in (1..5).rev() {
        store.truncate(log_id(1, since_index)).await.unwrap();
        assert_eq!(recover(dir.path()).unwrap().entries.len() as u64, since_index);
    }
}

#[tokio::test]
async fn a_rewritten_log_is_the_same_even_if_a_crash_has_left_the_old_segment() {
    let dir = TempDir::new().unwrap();
    let mut store = WalStore::open(dir.path(), 1).unwrap();
    store.save_vote(&Vote::new(3, 2)).await.unwrap();
    append(&mut store, (0..=5).map(|index| entry(1, index, 10))).await;
    store.truncate(log_id(1, 4)).await.unwrap();
    store.purge(log_id(1, 1)).await.unwrap();
    let old = segment_path(dir.path(), 1);
    let old_content = fs::read(&old).unwrap();
    store.repairer().rewrite().await.unwrap();
    append(&mut store, [entry(3, 4, 10)]).await;
    drop(store);
    assert!(!old.exists());
    for is_old_left in [false, true] {
        if is_old_left {
            fs::write(&old, &old_content).unwrap();
        }
        let mut store = WalStore::open(dir.path(), 1).unwrap();
        assert_eq!(contents(&mut store).await, [(1, 2), (1, 3), (3, 4)]);
        assert_eq!(store.read_vote().await.unwrap(), Some(Vote::new(3, 2)));
    }
}
