//! Randomness as an argument: topic ids and placement draw from it, tests and the simulator seed it.

use kedge_metadata_state::{Uuid, split_mix::Random};

/// Where random numbers come from.
pub trait RandomSource {
    /// The next 64 random bits.
    fn next_u64(&mut self) -> u64;
}

/// For tests and simulations. A real node does not use it, because equal seeds give equal IDs.
impl RandomSource for Random {
    fn next_u64(&mut self) -> u64 {
        Random::next_u64(self)
    }
}

/// A number from 0 up to, not including, `bound`, which must be above 0.
pub(crate) fn below(random: &mut dyn RandomSource, bound: usize) -> usize {
    ((u128::from(random.next_u64()) * bound as u128) >> 64) as usize
}

/// Fisher-Yates.
pub(crate) fn shuffle<T>(random: &mut dyn RandomSource, items: &mut [T]) {
    for last in (1..items.len()).rev() {
        items.swap(last, below(random, last + 1));
    }
}

/// A new ID for a topic, a token or an ACL. `unless_in_use` turns a random UUID into the ID, or returns `None` if that ID is taken.
pub(crate) fn unused_id<T>(random: &mut dyn RandomSource, unless_in_use: impl Fn(Uuid) -> Option<T>) -> T {
    loop {
        if let Some(id) = unless_in_use(uuid(random)) {
            return id;
        }
    }
}

/// A random (version 4) UUID, so never one of the reserved ones. Its text does not start with `-`, which a command line would take for
/// an option.
fn uuid(random: &mut dyn RandomSource) -> Uuid {
    loop {
        let mut bytes = [0_u8; 16];
        bytes[..8].copy_from_slice(&random.next_u64().to_be_bytes());
        bytes[8..].copy_from_slice(&random.next_u64().to_be_bytes());
        bytes[6] = (bytes[6] & 0x0f) | 0x40;
        bytes[8] = (bytes[8] & 0x3f) | 0x80;
        let uuid = Uuid::from_bytes(bytes);
        if !uuid.to_string().starts_with('-') {
            return uuid;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn below_stays_below_and_reaches_every_value() {
        let mut random = Random::new(7);
        let mut seen = [0_u32; 5];
        for _ in 0..1_000 {
            seen[below(&mut random, 5)] += 1;
        }
        assert!(seen.iter().all(|count| *count > 100), "{seen:?}");
    }

    #[test]
    fn ids_are_version_4_and_never_look_like_an_option() {
        let mut random = Random::new(3);
        for _ in 0..10_000 {
            let uuid = uuid(&mut random);
            assert_eq!(uuid.as_bytes()[6] >> 4, 4);
            assert!(!uuid.to_string().starts_with('-'));
        }
    }
}
