//! SplitMix64, which gives the same numbers for a seed on every platform and in every release. Voters order their elections by it, and
//! tests and simulations draw from it. Pure.

use std::ops::Range;

const GAMMA: u64 = 0x9e37_79b9_7f4a_7c15;

/// A number that looks random, and is another one for each argument.
pub fn mix(number: u64) -> u64 {
    let mixed = number.wrapping_add(GAMMA);
    let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// The sequence of numbers of one seed. It is not for IDs or secrets, because equal seeds give equal numbers.
#[derive(Clone, Debug, Default)]
pub struct Random {
    state: u64,
}

impl Random {
    /// Begins the sequence of a seed.
    pub fn new(seed: u64) -> Random {
        Random { state: seed }
    }

    /// The next 64 bits.
    pub fn next_u64(&mut self) -> u64 {
        let drawn = mix(self.state);
        self.state = self.state.wrapping_add(GAMMA);
        drawn
    }

    /// A number from 0 up to, but not including, `bound`.
    ///
    /// # Panics
    /// If `bound` is not positive.
    pub fn below<T: TryFrom<u64> + TryInto<u64>>(&mut self, bound: T) -> T {
        let drawn = bound.try_into().ok().and_then(|bound| self.next_u64().checked_rem(bound));
        drawn.and_then(|drawn| T::try_from(drawn).ok()).expect("the bound is positive")
    }

    /// A number in a range that is not empty.
    pub fn within(&mut self, range: Range<u64>) -> u64 {
        range.start + self.below(range.end - range.start)
    }

    /// True once in `n` times.
    pub fn one_in(&mut self, n: usize) -> bool {
        self.below(n) == 0
    }

    /// True in so many of 100 times.
    pub fn percent(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    /// One of the items.
    pub fn one_of<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }

    /// The items in a random order.
    pub fn shuffled<T>(&mut self, items: impl IntoIterator<Item = T>) -> Vec<T> {
        let mut items: Vec<T> = items.into_iter().collect();
        items.sort_by_cached_key(|_| self.next_u64());
        items
    }
}

#[cfg(test)]
mod tests {
    /// The first numbers of the reference implementation for this seed.
    #[test]
    fn the_sequence_is_the_published_one() {
        let mut random = super::Random::new(1_234_567);
        let drawn = [0; 3].map(|_| random.next_u64());
        assert_eq!(drawn, [6_457_827_717_110_365_317, 3_203_168_211_198_807_973, 9_817_491_932_198_370_423]);
    }
}
