//! Logs the committed changes of topics and partitions. These are the controller's lines in Kafka's `state-change.log`.

use kedge_metadata_state::{Image, Touched};
use tracing::{debug, info};

/// The most INFO lines for one change of the image. The controller may have to wait for each line, and a failover can change
/// many thousands of partitions.
const INFO_LINES_MAX: usize = 100;

pub(super) fn log(before: &Image, after: &Image, touched: &Touched) {
    let mut lines_count = 0;
    macro_rules! info_or_debug {
        ($($line:tt)*) => {{
            lines_count += 1;
            if lines_count <= INFO_LINES_MAX { info!($($line)*) } else { debug!($($line)*) }
        }};
    }
    for topic in touched.topics_deleted.values() {
        info_or_debug!(topic = topic.name, topic_id = %topic.topic_id, "[Controller] deleted a topic");
    }
    for topic in touched.topics_created.iter().filter_map(|topic_id| after.topics.by_id.get(topic_id)) {
        let partitions = topic.partitions.len();
        info_or_debug!(topic = topic.name, topic_id = %topic.topic_id, partitions, "[Controller] created a topic");
    }
    for id in &touched.partitions {
        let Some(topic) = after.topics.by_id.get(&id.topic_id) else { continue };
        let Some(new) = topic.partitions.get(&id.partition_id) else { continue };
        let partition = || format!("{}-{}", topic.name, id.partition_id);
        match before.topics.partition(&id.topic_id, id.partition_id) {
            Some(old) if old.leader != new.leader || old.replicas != new.replicas => info_or_debug!(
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
    if lines_count > INFO_LINES_MAX {
        info!(
            "[Controller] {} more changes of topics and partitions are logged only at DEBUG",
            lines_count - INFO_LINES_MAX
        );
    }
}
