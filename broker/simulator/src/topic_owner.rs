//! A client that owns a topic name: it creates the topic with cleanup configs of its own, writes to it, moves it, deletes it and
//! creates it again with others.

use std::{sync::Arc, time::Duration};

use kedge_metadata_state::{BrokerId, TopicId};
use kedge_protocol::{
    batch::BatchBuilder,
    messages::{
        CreateTopicsRequest, DeleteTopicsRequest,
        create_topics_request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig},
        delete_topics_request::DeleteTopicState,
    },
};

use crate::{
    client::{Client, TIMEOUT},
    load,
    oracle::Place,
    plan::BROKERS,
    retained::{Policy, Record, RetainedTopic},
    site::BEGINNING_MS,
    witness::Witness,
    zookeeper::Ensemble,
};

pub(crate) const NAMES: [&str; 6] = ["alpha", "beta", "gamma", "delta", "epsilon", "zeta"];

/// `cleanup.policy`, `retention.ms`, and what they mean. Each keeps records that the brokers' defaults would remove.
const POLICIES: [(&str, &str, Policy); 4] = [
    ("delete", "-1", Policy { is_compacted: false, retention_ms: None }),
    ("delete", "1500", Policy { is_compacted: false, retention_ms: Some(1_500) }),
    ("compact", "100", Policy { is_compacted: true, retention_ms: None }),
    ("compact,delete", "1500", Policy { is_compacted: true, retention_ms: Some(1_500) }),
];

struct Owner {
    client: Client,
    witness: Arc<Witness>,
    /// A request that timed out may still take effect, so only ZooKeeper tells which topic has the name.
    ensemble: Ensemble,
    place: Place,
    records_sent: usize,
}

/// Ends with a topic that exists.
pub(crate) async fn own(client: Client, witness: Arc<Witness>, ensemble: Ensemble, name: &'static str) {
    let mut owner = Owner { client, witness, ensemble, place: Place { topic: name, partition: 0 }, records_sent: 0 };
    let mut topic_id = owner.create().await;
    loop {
        owner.produce(topic_id).await;
        if owner.witness.is_calm() {
            return owner.witness.ends();
        }
        if owner.client.random.one_in(2) {
            let replicas = owner.draw_replicas();
            owner.witness.tell(format_args!("{name} is to move to {replicas:?}"));
            load::order(&mut owner.client, owner.place, replicas).await;
        } else {
            owner.delete(topic_id).await;
            // The name stays unused for a while, sometimes until a broker that has missed the deletion is back.
            owner.client.pause(2_000).await;
            topic_id = owner.create().await;
        }
    }
}

impl Owner {
    /// Mostly two: a deletion does not wait for a broker without a replica, which can therefore miss it.
    fn draw_replicas(&mut self) -> Vec<BrokerId> {
        let mut replicas = BROKERS.to_vec();
        replicas.rotate_left(self.client.random.below(BROKERS.len()));
        replicas.truncate(self.client.random.one_of(&[2, 2, 3]));
        replicas
    }

    async fn create(&mut self) -> TopicId {
        let name = self.place.topic;
        loop {
            let (cleanup_policy, retention_ms, _) = self.client.random.one_of(&POLICIES);
            let config =
                |name: &str, value: &str| CreatableTopicConfig { name: name.into(), value: Some(value.into()) };
            let topic = CreatableTopic {
                name: name.to_owned(),
                num_partitions: -1,
                replication_factor: -1,
                assignments: vec![CreatableReplicaAssignment { partition_index: 0, broker_ids: self.draw_replicas() }],
                configs: vec![config("cleanup.policy", cleanup_policy), config("retention.ms", retention_ms)],
            };
            let timeout_ms = TIMEOUT.as_millis() as i32 / 2;
            let request = CreateTopicsRequest { topics: vec![topic], timeout_ms, validate_only: false };
            let broker_id = self.client.any_broker();
            let _ = self.client.ask(broker_id, 5, &request).await;
            if let Some(topic_id) = self.adopt() {
                return topic_id;
            }
            self.client.pause(100).await;
        }
    }

    /// Tells the oracle of the topic, if it exists.
    fn adopt(&self) -> Option<TopicId> {
        let name = self.place.topic;
        let image = self.ensemble.image();
        let topic = image.topics.get(name)?;
        let config = |key: &str| image.configs.topic(name)?.get(key).map(String::as_str);
        let stored = (config("cleanup.policy"), config("retention.ms"));
        match POLICIES.iter().find(|(policy, retention_ms, _)| stored == (Some(*policy), Some(*retention_ms))) {
            Some((_, _, policy)) => {
                self.witness.tell(format_args!("{name} is created as {} with {policy:?}", topic.topic_id));
                self.witness.report(|oracle| oracle.retained.insert(topic.topic_id, RetainedTopic::new(name, *policy)));
            }
            None => self.witness.fail(format!("{name} has configs that no request named: {stored:?}")),
        }
        Some(topic.topic_id)
    }

    async fn produce(&mut self, topic_id: TopicId) {
        let until = self.witness.now() + Duration::from_millis(300 + self.client.random.below(1_200) as u64);
        while self.witness.now() < until {
            self.records_sent += 1;
            // Some keys are written once, so that a compacted topic has old records to keep.
            let key = if self.client.random.one_in(4) { 2 + self.records_sent } else { self.client.random.below(2) };
            let record = Record {
                key: key.to_string(),
                value: format!("{}:{}", self.place.topic, self.records_sent),
                timestamp_ms: BEGINNING_MS + self.witness.now().as_millis() as i64,
            };
            let mut batch = BatchBuilder::new(0);
            batch.append(record.timestamp_ms, Some(record.key.as_bytes()), Some(record.value.as_bytes()), &[]);
            match load::send(&mut self.client, self.place, None, -1, &batch.build()).await {
                Ok(offset) => {
                    self.witness.tell(format_args!("{} has {} at {offset}", self.place, record.value));
                    self.witness.check(|oracle| {
                        oracle.retained.get_mut(&topic_id).map_or(Ok(()), |topic| topic.acknowledged(offset, record))
                    });
                }
                // The epoch may be that of a deleted topic of this name.
                Err(_) => self.client.forget_epoch(self.place),
            }
            self.client.pause(150).await;
        }
    }

    /// By id, so that a late request deletes no later topic.
    async fn delete(&mut self, topic_id: TopicId) {
        self.witness.report(|oracle| oracle.retained.remove(&topic_id));
        self.witness.tell(format_args!("{} is to be deleted", self.place.topic));
        let request = DeleteTopicsRequest {
            topics: vec![DeleteTopicState { name: None, topic_id }],
            timeout_ms: TIMEOUT.as_millis() as i32 / 2,
            ..Default::default()
        };
        while self.ensemble.image().topics.by_id.contains_key(&topic_id) {
            let broker_id = self.client.any_broker();
            let _ = self.client.ask(broker_id, 6, &request).await;
            self.client.pause(200).await;
        }
        self.witness.tell(format_args!("{} is deleted", self.place.topic));
        self.client.forget_leader(self.place);
        self.client.forget_epoch(self.place);
    }
}
