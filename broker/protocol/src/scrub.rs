//! The messages of Scrub, a private API that starts scrubs and repairs of a broker's replicas and reports their state.
//! `schemas/private/api_32004_scrub.schema` describes their fields.

pub use crate::private_messages::{DamagedRange, ReplicaStatus, ScrubRequest, ScrubResponse, Selection};

/// The most partitions that a request should name, so that it stays within the memory limit for decoding.
pub const SELECTIONS_MAX: usize = 1_000;

/// What the broker does before it reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Action {
    /// Nothing.
    #[default]
    Describe = 0,
    /// It queues a scrub of each replica.
    Start = 1,
    /// It tries the repair of each damaged replica again at once.
    Repair = 2,
    /// The same, but it removes the damaged records that no replica has.
    AcceptLoss = 3,
    /// Nothing, but a replica on a full or stalled disk is reported as offline. A broker that lacks this action takes it for `Describe`.
    CanLead = 4,
}

impl ScrubRequest {
    /// A request that names no former replica. Without selections, it is for all replicas of the broker.
    pub fn new(action: Action, selections: Vec<Selection>) -> ScrubRequest {
        ScrubRequest { action: action as i8, selections, ..Default::default() }
    }

    /// An unknown action is read as [`Action::Describe`], so that a newer sender changes nothing by mistake.
    pub fn action(&self) -> Action {
        let others = [Action::Start, Action::Repair, Action::AcceptLoss, Action::CanLead];
        others.into_iter().find(|action| *action as i8 == self.action).unwrap_or(Action::Describe)
    }

    /// A broker that still has the logs of these partitions after a reassignment, and can be read for a repair.
    pub fn former_replica(&self) -> Option<i32> {
        (self.former_replica >= 0).then_some(self.former_replica)
    }
}

impl Selection {
    /// None for all partitions of the topic.
    pub fn partition(&self) -> Option<i32> {
        (self.partition >= 0).then_some(self.partition)
    }
}

impl ReplicaStatus {
    /// What is left of a scrub that was asked for, or 0 while a repair replaces segments. None if neither is under way.
    pub fn pending_bytes(&self) -> Option<i64> {
        (self.pending_bytes >= 0).then_some(self.pending_bytes)
    }
}
