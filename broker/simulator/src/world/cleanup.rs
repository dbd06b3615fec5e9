//! Topics with cleanup configs of their own, on ZooKeeper-mode brokers whose defaults would soon remove every record.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use kedge_controller::Random;
use kedge_log::{PartitionLog, TopicPartition};
use kedge_metadata_state::{BrokerId, TopicId};
use kedge_protocol::batch::BatchIter;

use super::{World, read_all};
use crate::{
    oracle::Checked,
    plan::BROKERS,
    retained::{Policy, Record, Records},
    site::BEGINNING_MS,
    topic_owner::{self, NAMES},
};

/// How often all replicas are read.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// The brokers' properties.
pub(super) fn draw_properties(random: &mut Random) -> String {
    format!(
        "log.cleanup.policy={}\n\
         log.retention.ms=300\n\
         log.retention.check.interval.ms=200\n\
         log.segment.delete.delay.ms=500\n\
         log.cleaner.backoff.ms=200\n\
         log.cleaner.min.cleanable.ratio=0.1\n\
         auto.create.topics.enable=false\n",
        random.one_of(&["delete", "compact", "compact,delete"])
    )
}

/// The records below the high watermark.
fn committed_records(log: &PartitionLog) -> Result<Records, String> {
    let bytes = read_all(log)?;
    let text = |bytes: Option<&[u8]>| String::from_utf8_lossy(bytes.unwrap_or_default()).into_owned();
    let mut records = Records::new();
    for batch in BatchIter::new(&bytes).map(|batch| batch.expect("whole batches")) {
        for record in batch.records().expect("an uncompressed batch").map(|record| record.expect("a whole record")) {
            let read = Record { key: text(record.key), value: text(record.value), timestamp_ms: record.timestamp_ms };
            records.insert(record.record_offset, read);
        }
    }
    records.retain(|offset, _| (log.log_start_offset()..log.high_watermark()).contains(offset));
    Ok(records)
}

impl World {
    pub(super) fn live_with_cleanup(mut self) -> Checked {
        let ensemble = self.ensemble().clone();
        BROKERS.into_iter().for_each(|broker_id| self.start(broker_id));
        self.run_until("the brokers do not start", World::are_all_serving)?;
        for name in NAMES {
            self.client(name, |client, witness| topic_owner::own(client, witness, ensemble.clone(), name));
        }
        self.endure_faults()?;
        self.run_until("does not come to rest", World::are_topics_replicated)?;
        self.check_retained(true)?;
        self.check_configs_in_force()
    }

    fn retained_topics(&self) -> Vec<(TopicId, &'static str, Policy)> {
        self.witness
            .report(|oracle| oracle.retained.iter().map(|(id, topic)| (*id, topic.name, topic.policy)).collect())
    }

    /// The logs of a topic on running brokers. A log of a deleted topic of the same name is none of them.
    fn replicas_of(&self, topic_id: TopicId, name: &str) -> BTreeMap<BrokerId, Arc<PartitionLog>> {
        let log_of = |broker_id| {
            let log = self.services(broker_id)?.replicas.logs().get(&TopicPartition::new(name, 0))?;
            (log.topic_id() == Some(topic_id)).then_some((broker_id, log))
        };
        BROKERS.into_iter().filter_map(log_of).collect()
    }

    /// The replicas that the controller has assigned. A broker that was away may have kept another.
    fn assigned_replicas_of(&self, topic_id: TopicId, name: &str) -> BTreeMap<BrokerId, Arc<PartitionLog>> {
        let image = self.image();
        let partition = image.topics.partition(&topic_id, 0);
        let mut replicas = self.replicas_of(topic_id, name);
        replicas.retain(|broker_id, _| partition.is_some_and(|partition| partition.replicas.contains(broker_id)));
        replicas
    }

    /// No replica has removed an acknowledged record that its topic's configs keep. At rest, each also has reached all of them.
    pub(super) fn check_retained(&self, is_at_rest: bool) -> Checked {
        let now_ms = BEGINNING_MS + self.now.as_millis() as i64;
        for (topic_id, name, _) in self.retained_topics() {
            let replicas =
                if is_at_rest { self.assigned_replicas_of(topic_id, name) } else { self.replicas_of(topic_id, name) };
            let mut held = Vec::new();
            // After a failed truncation, a log is in no defined state until it is opened again.
            for (broker_id, log) in replicas.into_iter().filter(|(_, log)| is_at_rest || !log.is_offline()) {
                let records = self.site.disks[&broker_id].without_fault(|| committed_records(&log))?;
                held.push((broker_id, records, if is_at_rest { i64::MAX } else { log.high_watermark() }));
            }
            let checked: Vec<_> = self.witness.report(|oracle| {
                let topic = oracle.retained.get_mut(&topic_id).expect("it was just listed");
                for (offset, record) in held.iter().flat_map(|(_, records, _)| records) {
                    topic.committed(*offset, record);
                }
                held.iter().map(|(id, records, end_offset)| (*id, topic.check(records, *end_offset, now_ms))).collect()
            });
            for (broker_id, checked) in checked {
                let removal = checked.map_err(|problem| format!("on broker {broker_id}, {problem}"))?;
                if let Some(removal) = removal.filter(|_| is_at_rest) {
                    self.witness.tell(format_args!("{name} on broker {broker_id} has {removal:?} records"));
                }
            }
        }
        Ok(())
    }

    /// The clients have finished, and every replica is in the ISR and has everything.
    fn are_topics_replicated(&self) -> bool {
        let is_replicated = |(topic_id, name, _)| {
            let image = self.image();
            let Some(partition) = image.topics.partition(&topic_id, 0) else { return false };
            let replicas = self.assigned_replicas_of(topic_id, name);
            let Some(end) = replicas.get(&partition.leader).map(|log| log.log_end_offset()) else { return false };
            partition.isr.len() == partition.replicas.len()
                && partition.adding_replicas.is_empty()
                && partition.removing_replicas.is_empty()
                && replicas.len() == partition.replicas.len()
                && replicas.values().all(|log| (log.log_end_offset(), log.high_watermark()) == (end, end))
        };
        self.witness.is_idle() && self.are_all_serving() && self.retained_topics().into_iter().all(is_replicated)
    }

    /// Also finds a replica that has had nothing to remove yet, or that removes too little.
    fn check_configs_in_force(&self) -> Checked {
        for (topic_id, name, policy) in self.retained_topics() {
            for (broker_id, log) in self.assigned_replicas_of(topic_id, name) {
                let in_force = log.config().ok().map(|config| Policy {
                    is_compacted: config.cleanup_compact,
                    retention_ms: (config.cleanup_delete && config.retention_ms >= 0).then_some(config.retention_ms),
                });
                if in_force != Some(policy) {
                    return Err(format!("{name} has {policy:?}, and broker {broker_id} applies {in_force:?}"));
                }
            }
        }
        Ok(())
    }
}
