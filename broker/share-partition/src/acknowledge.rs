//! Applies a member's acknowledgements for one partition: all of them, or none.

use std::ops::Range;

use crate::{
    partition::{Limits, MemberId, Run, SharePartition, State},
    stored::DeliveryState,
};

/// What a member says about a record, with Kafka's numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcknowledgeType {
    /// The offset has no record.
    Gap = 0,
    /// It was processed.
    Accept = 1,
    /// It is to be delivered again.
    Release = 2,
    /// It cannot be processed.
    Reject = 3,
    /// The member needs more time.
    Renew = 4,
}

impl AcknowledgeType {
    /// All types, in the order of their numbers.
    pub const ALL: [AcknowledgeType; 5] = [Self::Gap, Self::Accept, Self::Release, Self::Reject, Self::Renew];
}

/// Consecutive records that are acknowledged alike.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acknowledgement {
    /// Their offsets.
    pub offsets: Range<i64>,
    /// What the member says about them.
    pub kind: AcknowledgeType,
}

/// Why acknowledgements are refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AcknowledgeError {
    /// The member does not have the lock of this offset.
    #[error("The record at offset {0} is not acquired by this member. Its lock may have expired.")]
    NotAcquired(i64),
    /// The group's configs do not allow [`AcknowledgeType::Renew`].
    #[error("Renewing acquisition locks is not enabled for the group.")]
    RenewalDisabled,
}

impl SharePartition {
    /// Applies acknowledgements, which must not overlap. Returns whether their confirmation has to wait for the next write.
    ///
    /// As in Kafka, offsets below the start offset are ignored.
    pub fn acknowledge(
        &mut self,
        member_id: &MemberId,
        acknowledgements: &[Acknowledgement],
        limits: &Limits,
        now_ms: i64,
    ) -> Result<bool, AcknowledgeError> {
        acknowledgements.iter().try_for_each(|it| self.check(member_id, it, limits))?;
        let mut is_changed = false;
        for Acknowledgement { offsets, kind } in acknowledgements {
            let wanted = match kind {
                AcknowledgeType::Gap => DeliveryState::Archived,
                AcknowledgeType::Accept => DeliveryState::Acknowledged,
                AcknowledgeType::Release => DeliveryState::Available,
                AcknowledgeType::Reject => DeliveryState::Archiving,
                AcknowledgeType::Renew => {
                    let renewed = State::Acquired(self.new_lock(member_id, now_ms, limits));
                    self.change(offsets.clone(), |run| run.state = renewed.clone());
                    continue;
                }
            };
            self.change(offsets.clone(), |run| {
                is_changed |= run.lock().is_some();
                run.unlock(wanted, limits);
            });
        }
        self.has_news |= is_changed;
        Ok(is_changed)
    }

    fn check(&self, member_id: &str, asked: &Acknowledgement, limits: &Limits) -> Result<(), AcknowledgeError> {
        if asked.kind == AcknowledgeType::Renew && !limits.may_renew {
            return Err(AcknowledgeError::RenewalDisabled);
        }
        let is_allowed = |run: &Run| {
            run.lock().is_some_and(|lock| *lock.member_id == *member_id)
                || (asked.kind == AcknowledgeType::Gap && run.is_complete())
        };
        let refused = self.runs_in(asked.offsets.clone()).find(|(_, run)| !is_allowed(run));
        let beyond = (asked.offsets.end > self.end_offset()).then(|| asked.offsets.start.max(self.end_offset()));
        refused.map(|(offsets, _)| offsets.start).or(beyond).map_or(Ok(()), |it| Err(AcknowledgeError::NotAcquired(it)))
    }
}
