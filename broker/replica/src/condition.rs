//! The replicas of this broker that need attention, and when its logs were scrubbed. `kedge status` shows them.

use kedge_metadata_state::{BrokerId, TimestampMs, TopicIdPartition};

use crate::{Hosted, ReplicaManager, dynamic_configs::broker_config};

/// See the module. Each replica is named `topic-partition`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaCondition {
    /// The replicas whose log cannot be used.
    pub offline: Vec<String>,
    /// The replicas with known damage.
    pub damaged: Vec<DamagedReplica>,
    /// The elected replicas that do not serve yet, each with the brokers whose logs it waits for.
    pub waiting: Vec<(String, Vec<BrokerId>)>,
    /// When the last scrub of a log ended.
    pub last_scrub_ms: Option<TimestampMs>,
    /// The earliest time of a last scrub, among the logs that have records.
    pub oldest_scrub_ms: Option<TimestampMs>,
    /// The logs with records that were never scrubbed.
    pub never_scrubbed: usize,
}

/// See [`ReplicaCondition::damaged`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DamagedReplica {
    /// `topic-partition`.
    pub name: String,
    /// Why the last repair has failed. None while the first one is under way.
    pub repair_failure: Option<String>,
}

impl ReplicaManager {
    /// Looks at every replica. It can wait for the lock of a partition that is writing.
    pub fn condition(&self) -> ReplicaCondition {
        let (image, scrubber) = (self.context.image(), &self.context.scrubber);
        let name =
            |id: &TopicIdPartition| Some(format!("{}-{}", image.topics.by_id.get(&id.topic_id)?.name, id.partition_id));
        let damaged = |id: TopicIdPartition| {
            Some(DamagedReplica { name: name(&id)?, repair_failure: scrubber.repair_failure(id) })
        };
        let is_offline = |(_, hosted): &(_, &Hosted)| matches!(hosted, Hosted::Offline(_));
        let offline = self.hosted.read().iter().filter(is_offline).filter_map(|(id, _)| name(id)).collect();
        let damaged = scrubber.damaged().into_iter().filter_map(damaged).collect();
        let mut condition = ReplicaCondition { offline, damaged, ..Default::default() };
        for partition in self.online() {
            condition.waiting.extend(partition.awaited_brokers().and_then(|ids| Some((name(&partition.id())?, ids))));
            let log = partition.log();
            let scrubbed_ms = Some(log.scrubbed_at_ms()).filter(|at_ms| *at_ms > 0);
            condition.last_scrub_ms = condition.last_scrub_ms.max(scrubbed_ms);
            // The background scrub skips empty logs.
            if log.log_end_offset() > log.log_start_offset() {
                condition.never_scrubbed += usize::from(scrubbed_ms.is_none());
                condition.oldest_scrub_ms = condition.oldest_scrub_ms.into_iter().chain(scrubbed_ms).min();
            }
        }
        condition
    }

    /// `min.insync.replicas` for a topic that has none of its own. An invalid value requires all replicas.
    pub fn default_min_insync_replicas(&self) -> usize {
        let image = self.context.image();
        let dynamic = broker_config(&image, self.config.broker_id, kedge_metadata_state::image::MIN_INSYNC_REPLICAS);
        dynamic.map_or(self.config.min_insync_replicas, |value| value.trim().parse().unwrap_or(usize::MAX))
    }
}
