//! The topics that a run begins with, and the check that the cluster has recovered from its faults.

use std::{sync::Arc, time::Duration};

use kedge_log::TopicPartition;
use kedge_metadata_state::{
    BrokerId, Image,
    image::{PartitionImage, ZkMigrationState},
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        CreateTopicsRequest,
        create_topics_request::{CreatableReplicaAssignment, CreatableTopic},
    },
};
use tokio::time::sleep;

use super::{Checked, Cluster, Problem, partition_name};
use crate::{
    client::{Client, TIMEOUT},
    plan::{BROKERS, CLIENTS},
    site::{fork, ip},
    witness::Witness,
};

const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Creates one topic for each broker to lead. Each has one partition, so that a change of another partition cannot tell a broker
/// about a topic that it has missed.
async fn create_topics(mut client: Client, witness: Arc<Witness>, prefix: String) {
    let topic = |leader_index: usize| {
        let mut broker_ids = BROKERS.to_vec();
        broker_ids.rotate_left(leader_index);
        CreatableTopic {
            name: format!("{prefix}-led-by-{}", broker_ids[0]),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![CreatableReplicaAssignment { partition_index: 0, broker_ids }],
            ..Default::default()
        }
    };
    let topics = (0..BROKERS.len()).map(topic).collect();
    let request = CreateTopicsRequest { topics, timeout_ms: TIMEOUT.as_millis() as i32, validate_only: false };
    let exists = |error_code| matches!(ErrorCode(error_code), ErrorCode::NONE | ErrorCode::TOPIC_ALREADY_EXISTS);
    loop {
        let broker_id = client.any_broker();
        let response = client.ask(broker_id, 5, &request).await;
        if response.is_ok_and(|response| response.topics.iter().all(|topic| exists(topic.error_code))) {
            witness.tell(format_args!("the topics of {prefix} are created"));
            return witness.ends();
        }
        sleep(RETRY_PAUSE).await;
    }
}

impl Cluster {
    /// Begins to create a topic for each broker to lead.
    pub(super) fn create_topics(&mut self) {
        let prefix = format!("set{}", self.topic_count / BROKERS.len());
        self.topic_count += BROKERS.len();
        let client = Client::new("admin".to_owned(), self.site.network.connector(ip(CLIENTS)), fork(&mut self.random));
        self.witness.begins();
        self.clients.within(|| drop(tokio::spawn(create_topics(client, self.witness.clone(), prefix))));
    }

    /// Every broker serves and knows the current metadata, every ISR is full, no reassignment or deletion is left, and the dual-write
    /// has caught up.
    pub(super) fn check_settled(&self) -> Checked {
        let image = self.stores.authoritative_image();
        BROKERS.into_iter().try_for_each(|broker_id| self.check_broker(broker_id, image))?;
        if !self.witness.is_idle() || !self.changes.is_idle() || image.topics.by_id.len() < self.topic_count {
            return Err(Problem::CreationHangs);
        }
        if let Some(topic_id) = image.sidecar.topic_deletions.iter().next() {
            return Err(Problem::DeletionHangs(*topic_id));
        }
        let is_complete = |it: &PartitionImage| it.leader >= 0 && it.isr.len() == it.replicas.len() && !it.is_moving();
        if let Some((at, ..)) = image.topics.partitions().find(|(.., partition)| !is_complete(partition)) {
            return Err(Problem::UnderReplicated(partition_name(image, at)));
        }
        match self.stores.migration_state() {
            ZkMigrationState::Migration => self.check_stores_agree(),
            _ => Ok(()),
        }
    }

    fn check_broker(&self, broker_id: BrokerId, expected: &Image) -> Checked {
        if let Some(broker) = self.apache_brokers.get(&broker_id) {
            return broker.check_roles(broker_id, expected);
        }
        let services = self.services(broker_id)?;
        let own = services.image.load().image;
        for (at, topic, expected) in expected.topics.partitions() {
            let partition = TopicPartition::new(topic.name.as_str(), at.partition_id);
            let known = own.topics.partition(&at.topic_id, at.partition_id);
            let knows_leader = known.is_some_and(|known| known.leader == expected.leader);
            let lacks_log =
                expected.replicas.contains(&broker_id) && services.replicas.logs().get(&partition).is_none();
            if !knows_leader || lacks_log {
                return Err(Problem::StaleMetadata { broker_id, partition });
            }
        }
        Ok(())
    }
}
