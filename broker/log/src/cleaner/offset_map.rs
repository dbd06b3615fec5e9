//! Which offset is the newest of a key, in memory of a fixed size: 16 bytes of a key's hash stand for the key, and 8 are its offset
//! (Kafka's `SkimpyOffsetMap`). Pure.

/// Bytes that one key takes.
pub(crate) const SLOT_BYTES: usize = 24;

/// The hash of a key. The caller draws a new hash function for each map, so that nobody can make two keys that share one.
pub(crate) type KeyHash = [u64; 2];

/// A hash table with open addressing that never grows and forgets nothing.
pub(crate) struct OffsetMap {
    /// The hash and the offset + 1; all zero is a free slot.
    slots: Vec<[u64; 3]>,
    keys_count: usize,
    keys_max: usize,
}

impl OffsetMap {
    /// A map in `size_bytes` bytes that takes keys until the share `load_factor` of its slots is in use. It holds one key at least.
    pub(crate) fn new(size_bytes: usize, load_factor: f64) -> OffsetMap {
        let slots_count = (size_bytes / SLOT_BYTES).max(2);
        // One slot stays free: it ends every search.
        let keys_max = ((slots_count as f64 * load_factor) as usize).clamp(1, slots_count - 1);
        OffsetMap { slots: vec![[0; 3]; slots_count], keys_count: 0, keys_max }
    }

    /// Notes a record; offsets come in rising order. False, and nothing noted, if the map is full.
    pub(crate) fn insert(&mut self, key: KeyHash, record_offset: i64) -> bool {
        let slot = self.slot_of(key);
        if self.slots[slot][2] == 0 {
            if self.keys_count == self.keys_max {
                return false;
            }
            self.keys_count += 1;
        }
        self.slots[slot] = [key[0], key[1], record_offset as u64 + 1];
        true
    }

    /// The newest offset noted for a key.
    pub(crate) fn newest(&self, key: KeyHash) -> Option<i64> {
        let [.., stored] = self.slots[self.slot_of(key)];
        stored.checked_sub(1).map(|record_offset| record_offset as i64)
    }

    /// Where the key is, or would go.
    fn slot_of(&self, key: KeyHash) -> usize {
        let mut slot = (key[0] % self.slots.len() as u64) as usize;
        while self.slots[slot][2] != 0 && self.slots[slot][..2] != key {
            slot = (slot + 1) % self.slots.len();
        }
        slot
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_offset_of_each_key_is_found_until_the_map_is_full() {
        let mut map = OffsetMap::new(10 * SLOT_BYTES + 5, 0.8);
        // All begin their search at the same slot, and the last one's wraps round.
        let key = |number: u64| [9 + 10 * number, number];
        for number in 0..8 {
            assert!(map.insert(key(number), number as i64));
        }
        assert!(!map.insert(key(8), 8), "8 of 10 slots");
        assert!(map.insert(key(3), 9), "a key that is there needs no slot");
        let newest: Vec<_> = (0..9).map(|number| map.newest(key(number))).collect();
        let expected = [0, 1, 2, 9, 4, 5, 6, 7].map(Some);
        assert_eq!(newest, [&expected[..], &[None]].concat());
    }

    #[test]
    fn a_small_map_takes_no_more_memory_than_its_size() {
        assert_eq!(OffsetMap::new(10 * SLOT_BYTES, 0.9).slots.capacity(), 10);
    }

    #[test]
    fn the_smallest_map_takes_a_key_and_every_search_ends() {
        let mut map = OffsetMap::new(0, 1.0);
        assert_eq!(map.newest([0, 0]), None);
        assert!(map.insert([0, 0], 0) && !map.insert([1, 0], 1));
        assert_eq!((map.newest([0, 0]), map.newest([1, 0])), (Some(0), None));
    }
}
