//! Which replicas were last in sync with the only member of an ISR.
//!
//! With `min.insync.replicas` of 2 or more, nothing is committed while the ISR has one member. The replicas that left it last
//! therefore have every committed record, like Kafka's eligible leader replicas (KIP-966).

use super::{LeaderRecoveryState, PartitionImage};
use crate::BrokerId;

/// Derived while PartitionChangeRecords are replayed, and not stored. It is unknown after a PartitionRecord, so it takes no part in
/// comparisons of images.
#[derive(Clone, Debug, Default, Eq)]
pub struct PreviousIsr(
    /// Without the present member. Empty if it is unknown, or if the ISR has several members.
    Vec<BrokerId>,
);

impl PartialEq for PreviousIsr {
    fn eq(&self, _: &PreviousIsr) -> bool {
        true
    }
}

impl PreviousIsr {
    /// Its value after a change from `before` to `after`.
    pub(super) fn between(before: &PartitionImage, after: &PartitionImage) -> PreviousIsr {
        // After an unclean election, the new leader's log alone counts.
        let ([member], LeaderRecoveryState::Recovered) = (after.isr.as_slice(), after.leader_recovery_state) else {
            return PreviousIsr::default();
        };
        let mut others = before.last_full_isr().unwrap_or_default();
        others.retain(|replica| replica != member && after.replicas.contains(replica));
        PreviousIsr(others)
    }
}

impl PartitionImage {
    /// The ISR as it was when it last had several members, if that is known. Each of them was given every committed record.
    pub fn last_full_isr(&self) -> Option<Vec<BrokerId>> {
        let members = [self.isr.as_slice(), &self.previous_isr.0].concat();
        (members.len() > 1).then_some(members)
    }
}
