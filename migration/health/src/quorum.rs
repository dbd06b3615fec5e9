//! The leader's description of the quorum, and what follows from it. Pure.
//!
//! All times are from the leader's clock, so no clock is compared with another.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kedge_metadata_state::{BrokerId, TimestampMs};

/// A node that is alive fetches from the leader at least twice in this time.
pub const SAMPLE_INTERVAL: Duration = Duration::from_millis(1200);
/// A node that has not fetched for this long has lost contact.
const SILENCE_MAX_MS: i64 = 5_000;

/// The answer to DescribeQuorum.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuorumDescription {
    pub leader_id: BrokerId,
    pub epoch: i32,
    pub high_watermark: i64,
    pub voters: BTreeMap<BrokerId, Progress>,
    pub observers: BTreeMap<BrokerId, Progress>,
    /// The voters' addresses. Before Kafka 3.9, the response has none.
    pub addresses: BTreeMap<BrokerId, String>,
}

/// How far a node has fetched.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// None if it has not fetched from this leader.
    pub log_end_offset: Option<i64>,
    /// The same, and also before Kafka 3.3.
    pub last_fetch_ms: Option<TimestampMs>,
}

impl QuorumDescription {
    fn progress(&self, id: BrokerId) -> Option<&Progress> {
        self.voters.get(&id).or_else(|| self.observers.get(&id))
    }

    /// Those of the voters that have fetched.
    pub fn log_end_offsets(&self) -> BTreeMap<BrokerId, i64> {
        self.voters.iter().filter_map(|(id, it)| Some((*id, it.log_end_offset?))).collect()
    }

    /// How many committed records the node lacks.
    pub fn lag(&self, id: BrokerId) -> Option<i64> {
        Some(self.high_watermark.saturating_sub(self.progress(id)?.log_end_offset?).max(0))
    }

    /// How long ago the node has last fetched. The leader gives the present time for itself.
    pub fn fetch_age_ms(&self, id: BrokerId) -> Option<i64> {
        let now_ms = self.progress(self.leader_id)?.last_fetch_ms?;
        Some(now_ms.saturating_sub(self.progress(id)?.last_fetch_ms?).max(0))
    }

    /// Whether the node has fetched in the last seconds. If the leader gives no times, it has to have all committed records.
    pub fn is_in_contact(&self, id: BrokerId) -> bool {
        match self.fetch_age_ms(self.leader_id) {
            Some(_) => self.fetch_age_ms(id).is_some_and(|age_ms| age_ms <= SILENCE_MAX_MS),
            None => self.lag(id) == Some(0),
        }
    }

    /// Whether the node is the leader, or has fetched since the `earlier` description.
    pub fn has_fetched_since(&self, earlier: &QuorumDescription, id: BrokerId) -> bool {
        let both = self.progress(id).zip(earlier.progress(id));
        id == self.leader_id || both.is_some_and(|(now, before)| now.last_fetch_ms > before.last_fetch_ms)
    }

    /// The voters that have fetched since the `earlier` description, and have everything that was committed before it.
    pub fn caught_up_since(&self, earlier: &QuorumDescription) -> BTreeSet<BrokerId> {
        let has_all = |id: BrokerId, it: &Progress| {
            id == self.leader_id || it.log_end_offset.unwrap_or(-1) >= earlier.high_watermark
        };
        let caught_up =
            self.voters.iter().filter(|(id, it)| has_all(**id, it) && self.has_fetched_since(earlier, **id));
        caught_up.map(|(id, _)| *id).collect()
    }
}

/// How many of these voters a leader needs.
pub fn majority(voters_count: usize) -> usize {
    voters_count / 2 + 1
}
