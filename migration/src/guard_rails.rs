//! The guard rails: when the active controller puts the migration on hold. Pure.
//!
//! A reason contains counts and no names, because the dashboard shows it to everybody who can reach the admin port.

use kedge_metadata_state::{BrokerId, Image, MonotonicTime, history::Monitoring};
use serde::{Deserialize, Serialize};

/// The partitions in the quorum's metadata.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionHealth {
    /// All of them.
    pub total: usize,
    /// Those without a leader.
    pub offline: usize,
    /// Those with a leader and a replica that is not in sync.
    pub under_replicated: usize,
}

impl PartitionHealth {
    /// Ignores replicas that a reassignment is adding, and those on brokers that the operator has left behind.
    pub(crate) fn of(image: &Image, without_brokers: &[BrokerId]) -> PartitionHealth {
        let mut health = PartitionHealth::default();
        for (_, _, partition) in image.topics.partitions() {
            let is_expected = |id: &&BrokerId| !without_brokers.contains(id) && !partition.adding_replicas.contains(id);
            let mut expected = partition.replicas.iter().filter(is_expected);
            health.total += 1;
            match partition.acting_leader() {
                ..0 => health.offline += usize::from(expected.next().is_some()),
                _ => health.under_replicated += usize::from(expected.any(|id| !partition.isr.contains(id))),
            }
        }
        health
    }
}

/// How far ZooKeeper is behind the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MirrorLag {
    Records(i64),
    /// ZooKeeper does not answer, or could not be read yet.
    Unknown,
}

/// The cluster at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Observation {
    /// None unless the quorum is in control.
    pub(crate) partitions: Option<PartitionHealth>,
    /// None unless the state is `dual`.
    pub(crate) mirror_lag: Option<MirrorLag>,
    /// Lost canary records that have not caused a hold yet.
    pub(crate) new_losses: u64,
}

/// Remembers how long the problems that need to last have lasted.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct GuardRails {
    under_replicated_since: Option<MonotonicTime>,
    lagging_since: Option<MonotonicTime>,
}

impl GuardRails {
    /// Returns the reason for a hold, if there is one.
    pub(crate) fn check(&mut self, settings: &Monitoring, seen: Observation, now: MonotonicTime) -> Option<String> {
        if !settings.guard_rails {
            *self = GuardRails::default();
            return None;
        }
        let partitions = seen.partitions.unwrap_or_default();
        let lag = match seen.mirror_lag {
            Some(MirrorLag::Unknown) => Some("unknown".to_owned()),
            Some(MirrorLag::Records(lag)) if lag > i64::from(settings.mirror_lag_max) => Some(format!("{lag} records")),
            _ => None,
        };
        let grace = settings.grace_seconds;
        let has_lasted = |since: &mut Option<MonotonicTime>, is_present: bool| {
            *since = is_present.then(|| since.unwrap_or(now));
            since.is_some_and(|since| now - since >= i64::from(grace) * 1000)
        };
        let mut reasons = Vec::new();
        if seen.new_losses > 0 {
            reasons.push(format!("lost canary records: {}", seen.new_losses));
        }
        if partitions.offline > 0 {
            reasons.push(format!("offline partitions: {}", partitions.offline));
        }
        if has_lasted(&mut self.under_replicated_since, partitions.under_replicated > 0) {
            reasons.push(format!("under-replicated partitions for {grace} s: {}", partitions.under_replicated));
        }
        if let (true, Some(lag)) = (has_lasted(&mut self.lagging_since, lag.is_some()), &lag) {
            reasons.push(format!("mirror lag for {grace} s: {lag}"));
        }
        (!reasons.is_empty()).then(|| reasons.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{
        Dialect, Record,
        records::{MetadataRecord, PartitionRecord},
    };

    use super::*;
    use crate::reconcile::tests::{image, topic, topic_id};

    const ON: Monitoring = Monitoring { canary: true, guard_rails: true, grace_seconds: 10, mirror_lag_max: 100 };

    fn partitions(offline: usize, under_replicated: usize) -> Observation {
        let partitions = Some(PartitionHealth { total: 9, offline, under_replicated });
        Observation { partitions, ..Observation::default() }
    }

    #[test]
    fn losses_and_offline_partitions_count_at_once_but_only_if_enabled() {
        let seen = Observation { new_losses: 3, ..partitions(2, 0) };
        let reason = GuardRails::default().check(&ON, seen, MonotonicTime::from_ms(0));
        assert_eq!(reason.as_deref(), Some("lost canary records: 3; offline partitions: 2"));
        assert_eq!(GuardRails::default().check(&Monitoring::default(), seen, MonotonicTime::from_ms(0)), None);
    }

    #[test]
    fn under_replication_must_last_without_a_break() {
        let mut rails = GuardRails::default();
        let steps = [(0, 1), (9_000, 4), (9_500, 0), (10_000, 1), (19_999, 1), (20_000, 5)];
        let reasons = steps.map(|(now, count)| rails.check(&ON, partitions(0, count), MonotonicTime::from_ms(now)));
        assert_eq!(reasons[..5], [const { None }; 5]);
        assert_eq!(reasons[5].as_deref(), Some("under-replicated partitions for 10 s: 5"));
    }

    #[test]
    fn an_unknown_mirror_lag_is_not_healthy() {
        let after_grace = |lag| {
            let mut rails = GuardRails::default();
            let seen = Observation { mirror_lag: Some(lag), ..Observation::default() };
            assert_eq!(rails.check(&ON, seen, MonotonicTime::from_ms(0)), None);
            rails.check(&ON, seen, MonotonicTime::from_ms(10_000))
        };
        assert_eq!(after_grace(MirrorLag::Records(100)), None);
        assert_eq!(after_grace(MirrorLag::Records(101)).as_deref(), Some("mirror lag for 10 s: 101 records"));
        assert_eq!(after_grace(MirrorLag::Unknown).as_deref(), Some("mirror lag for 10 s: unknown"));
    }

    #[test]
    fn added_replicas_and_brokers_that_were_left_behind_do_not_count() {
        let partition = |partition_id, leader, replicas: &[i32], isr: &[i32], adding: &[i32]| -> Record {
            MetadataRecord::Partition(PartitionRecord {
                topic_id: topic_id(1),
                partition_id,
                leader,
                replicas: replicas.to_vec(),
                isr: isr.to_vec(),
                adding_replicas: adding.to_vec(),
                ..Default::default()
            })
            .into()
        };
        let records = [
            topic("t", 1),
            partition(0, 1, &[1, 2], &[1], &[2]),
            partition(1, 1, &[1, 3], &[1], &[]),
            partition(2, -1, &[3], &[3], &[]),
            partition(3, -1, &[1, 3], &[3], &[]),
        ];
        let image = image(Dialect::ZOOKEEPER, &records);
        assert_eq!(PartitionHealth::of(&image, &[]), PartitionHealth { total: 4, offline: 2, under_replicated: 1 });
        assert_eq!(PartitionHealth::of(&image, &[3]), PartitionHealth { total: 4, offline: 1, under_replicated: 0 });
    }
}
