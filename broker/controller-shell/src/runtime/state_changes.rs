//! Logs the committed changes of topics and partitions. These are the controller's lines in Kafka's `state-change.log`.

use kedge_metadata_state::{Image, Touched};
use tracing::{debug, info};

pub(super) fn log(before: &Image, after: &Image, touched: &Touched) {
    for topic in touched.topics_deleted.values() {
        info!(topic = topic.name, topic_id = %topic.topic_id, "[Controller] deleted a topic");
    }
    for topic in touched.topics_created.iter().filter_map(|topic_id| after.topics.by_id.get(topic_id)) {
        let partitions = topic.partitions.len();
        info!(topic = topic.name, topic_id = %topic.topic_id, partitions, "[Controller] created a topic");
    }
    for id in &touched.partitions {
        let Some(topic) = after.topics.by_id.get(&id.topic_id) else { continue };
        let Some(new) = topic.partitions.get(&id.partition_id) else { continue };
        let partition = || format!("{}-{}", topic.name, id.partition_id);
        match before.topics.partition(&id.topic_id, id.partition_id) {
            Some(old) if old.leader != new.leader || old.replicas != new.replicas => info!(
                partition = partition(), previous_leader = old.leader, leader = new.leader,
                leader_epoch = new.leader_epoch, isr = ?new.isr, replicas = ?new.replicas,
                "[Controller] changed the leader or the replicas of a partition"
            ),
            // The others are too many for INFO: a restart changes every ISR of a broker, and a migration creates every partition.
            Some(old) if old.isr != new.isr => debug!(
                partition = partition(), previous_isr = ?old.isr, isr = ?new.isr, partition_epoch = new.partition_epoch,
                "[Controller] changed the ISR of a partition"
            ),
            Some(_) => {}
            None => debug!(
                partition = partition(), leader = new.leader, isr = ?new.isr, replicas = ?new.replicas,
                "[Controller] created a partition"
            ),
        }
    }
}
