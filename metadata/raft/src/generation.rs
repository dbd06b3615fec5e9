//! Which numbering a Raft log has. [`kedge_metadata_store::handover`] says why there is more than one.
//!
//! A static quorum becomes dynamic only if all voters are of one generation. Controllers that join it later copy the log, and stay in
//! generation 0. A dynamic quorum therefore ignores the generations from the time when it was static. It heeds only those that a take has
//! begun since, and a controller that joins adopts these through a rejoin.

/// See the module.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Generation {
    pub(crate) number: i32,
    /// A take of a dynamic quorum has begun it. Kedge 0.2.0 refuses the files and requests that say so.
    pub(crate) is_dynamic: bool,
}

impl Generation {
    /// The generation that has this number in a quorum of this kind.
    pub(crate) fn new(number: i32, is_quorum_dynamic: bool) -> Generation {
        Generation { number, is_dynamic: is_quorum_dynamic && number != 0 }
    }

    /// The number that counts in a quorum of this kind.
    pub(crate) fn number_in(self, is_quorum_dynamic: bool) -> i32 {
        if is_quorum_dynamic && !self.is_dynamic { 0 } else { self.number }
    }

    /// Whether two voters may exchange entries and votes. The two kinds of take number their entries differently.
    pub(crate) fn matches(self, other: Generation, is_quorum_dynamic: bool) -> bool {
        self.is_dynamic == other.is_dynamic && self.number_in(is_quorum_dynamic) == other.number_in(is_quorum_dynamic)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dynamic_quorum_heeds_only_its_own_takes() {
        let (first, of_static, of_dynamic) =
            (Generation::default(), Generation::new(7, false), Generation::new(7, true));
        assert!(!first.matches(of_static, false) && first.matches(of_static, true));
        assert!(!first.matches(of_dynamic, true) && !of_static.matches(of_dynamic, true));
        assert!(of_dynamic.matches(of_dynamic, true) && !of_dynamic.matches(Generation::new(9, true), true));
        assert_eq!(Generation::new(0, true), first);
    }
}
