//! The format of a broker's copy of the metadata: a [backup](crate::backup), followed by the changes since. No I/O.
//!
//! ```text
//! the backup
//! for each change: its size and its CRC32C, as two 32-bit numbers; a line of JSON; each metadata record after its 32-bit size
//! ```
//!
//! A change is appended only if replaying it gives exactly the broker's new image, so every prefix of the file describes an offset that
//! the broker has applied. After a crash in the middle of an append, a reader gets the state before it. Whatever records cannot express,
//! such as another leader epoch, needs a new file. So do changes that have grown as large as the backup, which bounds both the file and
//! the bytes written to about twice what is necessary.

use bytes::{Buf, BufMut, Bytes};
use kedge_metadata_state::{
    Era, Image, Record, SidecarRecord,
    diff::{DiffScope, diff},
};
use kedge_raft::recovery::StoredMetadata;
use serde::{Deserialize, Serialize};

use super::backup::{self, BackupError, Metadata, damaged, take_line};

/// What a change has besides its metadata records.
#[derive(Serialize, Deserialize)]
struct Head {
    end_offset: i64,
    sidecar: Vec<SidecarRecord>,
}

/// What a file holds, as its writer remembers it.
#[derive(Debug)]
pub struct WrittenCopy {
    stored: StoredMetadata,
    /// How many bytes of changes may still be appended.
    room_bytes: usize,
}

impl WrittenCopy {
    /// A file that has only a backup of `stored`, of this size.
    pub fn new(stored: StoredMetadata, size_bytes: usize) -> WrittenCopy {
        WrittenCopy { stored, room_bytes: size_bytes }
    }

    /// The bytes to append so that the file holds `next`, and the file afterwards. None if it has to be written anew.
    pub fn change_to(self, next: &StoredMetadata) -> Option<(Vec<u8>, WrittenCopy)> {
        let before = &self.stored;
        let is_same_era = Era::of(&before.image, before.end.leader_epoch)
            == Era::of(&next.image, next.end.leader_epoch)
            && before.lineage == next.lineage
            && before.is_dynamic == next.is_dynamic
            && before.image.features == next.image.features;
        let records = is_same_era.then(|| diff(&before.image, &next.image, DiffScope::All))?;
        if before.image.with_records(&records).ok()? != next.image {
            return None;
        }
        let encoded = Record::encode_batch(&records, next.image.features.metadata_version?).ok()?;
        let mut body = serde_json::to_vec(&Head { end_offset: next.end.end_offset, sidecar: encoded.sidecar }).ok()?;
        body.push(b'\n');
        for frame in encoded.frames {
            body.put_u32(u32::try_from(frame.len()).ok()?);
            body.put(frame);
        }
        let size = u32::try_from(body.len()).ok()?;
        let change = [&size.to_be_bytes()[..], &crc32c::crc32c(&body).to_be_bytes(), &body].concat();
        let room_bytes = self.room_bytes.checked_sub(change.len())?;
        Some((change, WrittenCopy { stored: next.clone(), room_bytes }))
    }
}

/// The metadata after the last intact change, and the damage that ended the reading early, if any.
pub fn decode(mut bytes: Bytes) -> Result<(Option<Metadata>, Option<BackupError>), BackupError> {
    let backups = backup::decode(bytes.split_to(backup::size_at_start(&bytes)))?;
    let base = backups.into_iter().find_map(|backup| backup.metadata);
    let Some(base) = base.as_ref().filter(|_| !bytes.is_empty()) else { return Ok((base, None)) };
    let (mut image, mut end_offset, mut damage) = (base.image()?, base.end_offset, None);
    while !bytes.is_empty() && damage.is_none() {
        match apply_change(&mut bytes, &image) {
            Ok(next) => (image, end_offset) = next,
            Err(error) => damage = Some(error),
        }
    }
    Ok((Some(base.continued(image, end_offset).map_err(damaged)?), damage))
}

fn apply_change(bytes: &mut Bytes, image: &Image) -> Result<(Image, i64), BackupError> {
    let (size, crc) = (take_u32(bytes)?, take_u32(bytes)?);
    let mut body = take(bytes, size as usize)?;
    if crc32c::crc32c(&body) != crc {
        return Err(damaged("the checksum of a change does not match"));
    }
    let head: Head = serde_json::from_slice(&take_line(&mut body)?).map_err(damaged)?;
    let mut frames = Vec::new();
    while !body.is_empty() {
        let size = take_u32(&mut body)?;
        frames.push(take(&mut body, size as usize)?);
    }
    let records = Record::decode_batch(frames).map_err(damaged)?;
    let records = records.into_iter().chain(head.sidecar.into_iter().map(Record::Sidecar));
    Ok((image.with_records(records).map_err(damaged)?, head.end_offset))
}

fn take(bytes: &mut Bytes, size_bytes: usize) -> Result<Bytes, BackupError> {
    if bytes.len() < size_bytes {
        Err(damaged("its last change is incomplete"))
    } else {
        Ok(bytes.split_to(size_bytes))
    }
}

fn take_u32(bytes: &mut Bytes) -> Result<u32, BackupError> {
    Ok(take(bytes, size_of::<u32>())?.get_u32())
}
