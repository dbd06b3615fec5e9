//! Entries of a segment's `.txnindex` file, as Kafka's `TransactionIndex` writes them: the transactions that a marker in this segment
//! aborted. There is no file while there are none.

use crate::index::IndexEntry;
use crate::producer_state::EndedTransaction;

/// `version` of an entry, an int16 in front of its four offsets and ids.
const VERSION: [u8; 2] = [0, 0];

impl IndexEntry for EndedTransaction {
    const SIZE_BYTES: usize = 2 + 4 * 8;
    const IS_RESIDENT: bool = true;

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&VERSION);
        for field in [self.producer_id, self.first_offset, self.last_offset, self.last_stable_offset] {
            out.extend_from_slice(&field.to_be_bytes());
        }
    }

    fn decode(bytes: &[u8]) -> EndedTransaction {
        let int64 = |at: usize| i64::from_be_bytes(bytes[at..at + 8].try_into().expect("34 bytes"));
        EndedTransaction {
            producer_id: int64(2),
            first_offset: int64(10),
            last_offset: int64(18),
            last_stable_offset: int64(26),
        }
    }

    fn precedes(&self, next: &EndedTransaction) -> bool {
        self.last_offset < next.last_offset
    }
}

/// Whether the bytes of a file may be the index of the segment at `base_offset`. A torn last entry is none.
pub(crate) fn is_plausible(bytes: &[u8], base_offset: i64) -> bool {
    let mut previous_offset = base_offset - 1;
    bytes.as_chunks::<{ EndedTransaction::SIZE_BYTES }>().0.iter().all(|entry| {
        let ended = EndedTransaction::decode(entry);
        let follows = ended.last_offset > std::mem::replace(&mut previous_offset, ended.last_offset);
        entry.starts_with(&VERSION) && follows && ended.first_offset < ended.last_offset
    })
}
