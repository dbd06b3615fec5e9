//! Chooses how a failing disk damages a segment. The same seed and the same bytes give the same damage.

use std::{fmt, ops::Range};

use kedge_protocol::{
    batch::{BatchHeader, BatchIter, BatchView},
    split_mix::Random,
};

const SECTOR_BYTES: usize = 512;
/// The CRC does not cover a batch's offset, length and leader epoch.
const UNPROTECTED_BYTES: usize = 16;
/// Where each field of a batch begins.
const FIELDS: [(usize, &str); 14] = [
    (0, "baseOffset"),
    (8, "batchLength"),
    (12, "partitionLeaderEpoch"),
    (16, "magic"),
    (17, "crc"),
    (21, "attributes"),
    (23, "lastOffsetDelta"),
    (27, "baseTimestamp"),
    (35, "maxTimestamp"),
    (43, "producerId"),
    (51, "producerEpoch"),
    (53, "baseSequence"),
    (57, "recordsCount"),
    (61, "records"),
];

/// What the disk does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DamageKind {
    /// One bit changes.
    FlippedBit,
    /// A sector reads as zeros.
    TornSector,
}

/// Bytes to write over a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// Of the first byte.
    pub position: usize,
    /// The new bytes.
    pub bytes: Vec<u8>,
    old_byte: u8,
    field: &'static str,
    batch_offset: i64,
    batch_epoch: i32,
}

impl Damage {
    /// Damage to the batches in `offsets`, which begin at the segment's base offset. `None` if this draw has found no place for it.
    ///
    /// It spares the last batch, and moves no batch into a gap, because `docs/durability.md` says that a scrub can miss both.
    pub fn choose(kind: DamageKind, segment: &[u8], offsets: Range<i64>, random: &mut Random) -> Option<Damage> {
        let batches: Vec<BatchView<'_>> = BatchIter::new(segment)
            .map_while(Result::ok)
            .take_while(|it| it.header.last_offset() < offsets.end)
            .collect();
        let (last, candidates) = batches.split_last()?;
        if kind == DamageKind::TornSector {
            let position = pick(last.position / SECTOR_BYTES, random)? * SECTOR_BYTES;
            let batch = candidates.iter().rfind(|batch| batch.position <= position)?;
            return Some(Damage::new(batch, position - batch.position, vec![0; SECTOR_BYTES]));
        }
        let index = pick(candidates.len(), random)?;
        let batch = &batches[index];
        let n_bytes = if random.one_in(2) { UNPROTECTED_BYTES } else { batch.bytes.len() };
        let byte = pick(n_bytes, random)?;
        let mut flipped = batch.bytes.to_vec();
        flipped[byte] ^= 1 << random.below(8_u32);

        let free_from = batches[..index].last().map_or(offsets.start, |previous| previous.header.next_offset());
        let free = free_from..batches[index + 1].header.base_offset;
        let is_in_gap = BatchHeader::parse(&flipped).is_ok_and(|moved| {
            moved.base_offset != batch.header.base_offset
                && free.contains(&moved.base_offset)
                && free.contains(&moved.last_offset())
        });
        (!is_in_gap).then(|| Damage::new(batch, byte, vec![flipped[byte]]))
    }

    fn new(batch: &BatchView<'_>, byte: usize, bytes: Vec<u8>) -> Damage {
        Damage {
            position: batch.position + byte,
            bytes,
            old_byte: batch.bytes[byte],
            field: FIELDS[FIELDS.partition_point(|(start, _)| *start <= byte) - 1].1,
            batch_offset: batch.header.base_offset,
            batch_epoch: batch.header.partition_leader_epoch,
        }
    }
}

/// An index below `count`. It is drawn as a share, so that a replay with slightly different logs hits about the same place.
pub fn pick(count: usize, random: &mut Random) -> Option<usize> {
    let share = u128::from(random.next_u64());
    (count > 0).then_some(((share * count as u128) >> u64::BITS) as usize)
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Damage { position, bytes, old_byte, field, batch_offset, batch_epoch } = self;
        match bytes[..] {
            [byte] => write!(f, "byte {position} changes from {old_byte:#04x} to {byte:#04x},")?,
            _ => write!(f, "{} bytes are zeroed from byte {position},", bytes.len())?,
        }
        write!(f, " in {field} of the batch with offset {batch_offset} and leader epoch {batch_epoch}")
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use kedge_protocol::batch::BatchBuilder;

    use super::*;

    const END_OFFSET: i64 = 60;

    /// Every second offset is a gap.
    fn segment(end_offset: i64) -> Vec<u8> {
        let batch = |offset| {
            let mut builder = BatchBuilder::new(offset).partition_leader_epoch(3);
            builder.append(1, None, Some(b"value"), &[]);
            builder.build()
        };
        (0..end_offset).step_by(2).flat_map(batch).collect()
    }

    fn draws(kind: DamageKind) -> Vec<Damage> {
        let segment = segment(2 * END_OFFSET);
        (0..3_000).filter_map(|seed| Damage::choose(kind, &segment, 0..END_OFFSET, &mut Random::new(seed))).collect()
    }

    #[test]
    fn the_seed_decides_and_later_batches_are_spared() {
        let spared_from = segment(END_OFFSET - 2).len();
        for kind in [DamageKind::FlippedBit, DamageKind::TornSector] {
            assert_eq!(draws(kind), draws(kind));
            assert!(draws(kind).iter().all(|it| it.position + it.bytes.len() <= spared_from));
            assert_eq!(Damage::choose(kind, &segment(1), 0..END_OFFSET, &mut Random::new(1)), None);
        }
    }

    #[test]
    fn flips_hit_every_field_but_move_no_batch_into_a_gap() {
        let flips = draws(DamageKind::FlippedBit);
        assert!(flips.iter().all(|it| (it.old_byte ^ it.bytes[0]).count_ones() == 1));
        assert_eq!(flips.iter().map(|it| it.field).collect::<BTreeSet<_>>().len(), FIELDS.len());
        let batch_bytes = segment(1).len();
        assert!(!flips.iter().any(|it| it.position % batch_bytes == 7 && it.old_byte ^ it.bytes[0] == 1));
    }

    #[test]
    fn whole_sectors_are_torn() {
        let tears = draws(DamageKind::TornSector);
        assert!(tears.iter().all(|it| it.bytes == [0; SECTOR_BYTES]));
        assert_eq!(tears.iter().map(|it| it.position).collect::<BTreeSet<_>>(), [0, 512, 1024, 1536].into());
    }
}
