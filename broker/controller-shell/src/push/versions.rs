//! Pushes as older brokers take them, down to Kafka 0.11. Pure.

use std::{borrow::Cow, ops::RangeInclusive};

use kedge_protocol::{
    Request,
    messages::{
        LeaderAndIsrRequest, StopReplicaRequest, UpdateMetadataRequest,
        leader_and_isr_request::{LeaderAndIsrPartitionState, LeaderAndIsrTopicState},
        stop_replica_request::{StopReplicaPartitionV0, StopReplicaTopicV1},
        update_metadata_request::UpdateMetadataPartitionState,
    },
};

/// A request of the controller, planned in its newest version.
pub(super) trait Push: Request + Clone {
    const VERSIONS: RangeInclusive<i16>;

    /// What says the same in that version, as far as it can.
    fn in_version(&self, api_version: i16) -> Cow<'_, Self>;
}

impl Push for LeaderAndIsrRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=7;

    /// From v2 partitions stand under their topics; from v6 a leader may be recovering.
    fn in_version(&self, api_version: i16) -> Cow<'_, Self> {
        if api_version >= 6 {
            return Cow::Borrowed(self);
        }
        let topics = self.topic_states.iter().map(|topic| {
            let older = |state: Cow<'_, LeaderAndIsrPartitionState>| LeaderAndIsrPartitionState {
                topic_name: if api_version < 2 { topic.topic_name.clone() } else { String::new() },
                leader_recovery_state: 0,
                ..state.into_owned()
            };
            let partition_states = topic.partition_states.iter().map(older).collect();
            LeaderAndIsrTopicState { topic_name: topic.topic_name.clone(), topic_id: topic.topic_id, partition_states }
        });
        let mut request = LeaderAndIsrRequest { topic_states: Default::default(), ..self.clone() };
        match api_version {
            0..2 => request.ungrouped_partition_states = topics.flat_map(|topic| topic.partition_states).collect(),
            _ => request.topic_states = topics.collect(),
        }
        Cow::Owned(request)
    }
}

impl Push for UpdateMetadataRequest {
    const VERSIONS: RangeInclusive<i16> = 3..=8;

    /// From v5 partitions stand under their topics. From v8 a request has a type.
    fn in_version(&self, api_version: i16) -> Cow<'_, Self> {
        if api_version >= 8 {
            return Cow::Borrowed(self);
        }
        let mut request = UpdateMetadataRequest { r#type: 0, ..self.clone() };
        if api_version >= 5 {
            return Cow::Owned(request);
        }
        let states = std::mem::take(&mut request.topic_states).into_iter().flat_map(|topic| {
            let named = move |state| UpdateMetadataPartitionState { topic_name: topic.topic_name.clone(), ..state };
            topic.partition_states.into_iter().map(named)
        });
        request.ungrouped_partition_states = states.collect();
        Cow::Owned(request)
    }
}

impl Push for StopReplicaRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=4;

    /// From v1 partitions stand under their topics. Before v3 a request deletes all or none, as those of the plan do.
    fn in_version(&self, api_version: i16) -> Cow<'_, Self> {
        if api_version >= 3 {
            return Cow::Borrowed(self);
        }
        let mut request = self.clone();
        let planned = std::mem::take(&mut request.topic_states).into_vec();
        request.delete_partitions =
            planned.iter().flat_map(|topic| &topic.partition_states).all(|it| it.delete_partition);
        let topics = planned.into_iter().map(|topic| StopReplicaTopicV1 {
            partition_indexes: topic.partition_states.iter().map(|state| state.partition_index).collect(),
            name: topic.topic_name,
        });
        let ungrouped = |StopReplicaTopicV1 { name, partition_indexes }| {
            let named = move |partition_index| StopReplicaPartitionV0 { topic_name: name.clone(), partition_index };
            partition_indexes.into_iter().map(named)
        };
        match api_version {
            0 => request.ungrouped_partitions = topics.flat_map(ungrouped).collect(),
            _ => request.topics = topics.collect(),
        }
        Cow::Owned(request)
    }
}

#[cfg(test)]
mod tests {
    use kedge_protocol::{
        Uuid,
        messages::{
            stop_replica_request::{StopReplicaPartitionState, StopReplicaTopicState},
            update_metadata_request::UpdateMetadataTopicState,
        },
        wire::{Decoder, Encoder},
    };

    use super::*;

    /// What a broker of each version reads names the partition.
    fn received<R: Push + std::fmt::Debug>(request: &R) -> Vec<R> {
        let read = |api_version| {
            let mut out = Encoder::new();
            request.in_version(api_version).encode(api_version, &mut out).unwrap();
            let read = R::decode(api_version, &mut Decoder::new(out.into_bytes())).unwrap();
            let text = format!("{read:?}");
            assert!(text.contains("\"orders\"") && text.contains("4711"), "v{api_version}: {text}");
            read
        };
        R::VERSIONS.map(read).collect()
    }

    #[test]
    fn every_version_can_be_written() {
        let (topic_name, topic_id, partition_index) = (|| "orders".to_owned(), Uuid::ONE, 4711);
        let state = LeaderAndIsrPartitionState {
            partition_index,
            adding_replicas: vec![1],
            is_new: true,
            leader_recovery_state: 1,
            ..Default::default()
        };
        let topic = LeaderAndIsrTopicState { topic_name: topic_name(), topic_id, partition_states: vec![state].into() };
        received(&LeaderAndIsrRequest { broker_epoch: 5, topic_states: vec![topic].into(), ..Default::default() });
        let state = UpdateMetadataPartitionState { partition_index, offline_replicas: vec![1], ..Default::default() };
        let topic =
            UpdateMetadataTopicState { topic_name: topic_name(), topic_id, partition_states: vec![state].into() };
        received(&UpdateMetadataRequest {
            broker_epoch: 5,
            r#type: 2,
            topic_states: vec![topic].into(),
            ..Default::default()
        });
        for delete_partition in [false, true] {
            let partition_states =
                vec![StopReplicaPartitionState { partition_index, leader_epoch: 1, delete_partition }];
            let topic_states = vec![StopReplicaTopicState { topic_name: topic_name(), partition_states }].into();
            let read = received(&StopReplicaRequest { broker_epoch: 5, topic_states, ..Default::default() });
            assert!(read[..3].iter().all(|request| request.delete_partitions == delete_partition));
        }
    }
}
