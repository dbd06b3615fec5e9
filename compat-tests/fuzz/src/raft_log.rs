//! Recovery of the Raft log. Each part of the input is the body of a record, to which the target adds size and CRC. The last part is
//! appended as it is, like a torn write.

use std::{collections::BTreeSet, fs, path::Path};

use kedge_protocol::{batch::BatchBuilder, catalog::MESSAGES, sample::seeded};
use kedge_raft::{
    entry::{MetadataEntry, read_batch},
    types::{Entry, LogId, Vote, log_id},
    wal::{WalError, WalStore},
};
use openraft::{
    EntryPayload, Membership, RaftLogReader,
    storage::{RaftLogStorage, RaftLogStorageExt},
};

use crate::{SEPARATOR, batches::with_checksums, parts, scratch_directory};

#[derive(Debug, PartialEq)]
struct Recovered {
    vote: Option<Vote>,
    committed: Option<LogId>,
    entries: Vec<Entry>,
}

pub(crate) fn run(input: &[u8]) -> bool {
    let mut bodies = parts(input);
    let tail = bodies.pop().unwrap();
    let mut segment = Vec::new();
    for body in bodies {
        segment.extend((body.len() as u32).to_be_bytes());
        segment.extend(crc32c::crc32c(body).to_be_bytes());
        segment.extend(body);
    }
    segment.extend(tail);
    let directory = scratch_directory();
    let path = directory.path().join("00000000000000000001.wal");
    fs::write(&path, &segment).unwrap();

    let Ok(recovered) = block_on(recover(directory.path())) else {
        assert_eq!(fs::read(&path).unwrap(), segment, "a refused log was modified");
        return false;
    };
    assert_eq!(block_on(recover(directory.path())).unwrap(), recovered);
    assert!(recovered.entries.windows(2).all(|pair| pair[0].log_id.index + 1 == pair[1].log_id.index));
    recovered.entries.iter().all(|entry| {
        let EntryPayload::Normal(metadata) = &entry.payload else { return true };
        let mut encoded = Vec::new();
        metadata.encode(&mut encoded);
        assert_eq!(&MetadataEntry::decode(encoded.into()).unwrap(), metadata);
        read_batch(&with_checksums(&metadata.batch).into()).is_ok()
    })
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(future)
}

async fn recover(directory: &Path) -> Result<Recovered, WalError> {
    let mut store = WalStore::open(directory, 1)?;
    Ok(Recovered {
        vote: store.read_vote().await.unwrap(),
        committed: store.read_committed().await.unwrap(),
        entries: store.try_get_log_entries(0..).await.unwrap(),
    })
}

/// A log with every kind of record, as the store writes it.
async fn seed(metadata: MetadataEntry) -> Vec<u8> {
    let directory = scratch_directory();
    let mut store = WalStore::open(directory.path(), 1).unwrap();
    let voters = Membership::new(vec![BTreeSet::from([1, 2])], None);
    let payloads = [EntryPayload::Membership(voters), EntryPayload::Normal(metadata), EntryPayload::Blank];
    let entries: Vec<Entry> =
        (0..).zip(payloads).map(|(index, payload)| Entry { log_id: log_id(1, index), payload }).collect();
    store.save_vote(&Vote::new(1, 1)).await.unwrap();
    store.blocking_append(entries).await.unwrap();
    store.truncate(log_id(1, 2)).await.unwrap();
    store.purge(log_id(1, 0)).await.unwrap();
    drop(store);

    let file = fs::read_dir(directory.path()).unwrap().next().unwrap().unwrap();
    let segment = fs::read(file.path()).unwrap();
    let mut rest = &segment[..];
    let mut seed = Vec::new();
    while let Some((size, after)) = rest.split_first_chunk() {
        let (body, after) = after[size_of::<u32>()..].split_at(u32::from_be_bytes(*size) as usize);
        seed.extend([body, SEPARATOR].concat());
        rest = after;
    }
    seed
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    const FRAME_VERSION: u8 = 1;
    let leader_change = MetadataEntry::leader_change(1, 0, 1000, 1, &[1, 2]);
    let mut random = seeded(1);
    let mut entries = vec![leader_change.clone()];
    for record in MESSAGES.iter().filter(|message| message.group == "metadata_records") {
        let mut frame = vec![FRAME_VERSION, record.key.unwrap() as u8, record.max_version as u8];
        frame.extend((record.sample)(record.max_version, &mut random).unwrap());
        let mut batch = BatchBuilder::new(0).partition_leader_epoch(1);
        batch.append(1000, None, Some(&frame), &[]);
        entries.push(MetadataEntry { batch: batch.build(), ..leader_change.clone() });
    }
    entries.into_iter().map(|entry| block_on(seed(entry))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_that_leaves_no_room_for_later_entries_is_refused() {
        let highest = i64::MAX as u64;
        for (index, is_accepted) in [(highest, true), (highest + 1, false), (u64::MAX, false)] {
            let blank_entry = [&[2][..], &1u64.to_be_bytes(), &index.to_be_bytes(), &[0; 5], SEPARATOR].concat();
            assert_eq!(run(&blank_entry), is_accepted);
            let json = format!(r#"{{"purged":{{"leader_id":1,"index":{index}}}}}"#);
            let hard_state = [&[1][..], &(json.len() as u32).to_be_bytes(), json.as_bytes(), SEPARATOR].concat();
            assert_eq!(run(&hard_state), is_accepted);
        }
    }
}
