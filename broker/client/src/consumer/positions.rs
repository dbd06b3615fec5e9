//! Tracks a consumer's position and the leader for each assigned partition, and builds its Fetch requests. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kedge_protocol::messages::{
    FetchRequest, MetadataResponse,
    fetch_request::{FetchPartition, FetchTopic},
};

use super::assignor::Assignment;

/// `fetch.max.wait.ms` of Java's consumer.
const MAX_WAIT_MS: i32 = 500;
/// `fetch.max.bytes`.
const MAX_BYTES: i32 = 50 * 1024 * 1024;

/// A topic and the index of a partition.
pub type TopicPartition = (String, i32);

#[derive(Clone, Copy, Debug, Default)]
struct Position {
    /// The next offset to read. None until it is looked up.
    next_offset: Option<i64>,
    /// The leader's broker ID. None while it is not known.
    leader: Option<i32>,
}

/// The positions of all assigned partitions.
#[derive(Debug, Default)]
pub(super) struct Positions(BTreeMap<TopicPartition, Position>);

impl Positions {
    /// The positions for a new assignment, with no offsets or leaders yet.
    pub(super) fn of(assignment: &Assignment) -> Positions {
        let partitions =
            assignment.iter().flat_map(|(topic, indexes)| indexes.iter().map(|index| (topic.clone(), *index)));
        Positions(partitions.map(|partition| (partition, Position::default())).collect())
    }

    /// Updates the leaders from the metadata. A leader that is not a live broker counts as unknown.
    pub(super) fn set_leaders(&mut self, metadata: &MetadataResponse) {
        let live: BTreeSet<i32> = metadata.brokers.iter().map(|broker| broker.node_id).collect();
        for topic in &metadata.topics {
            for partition in &topic.partitions {
                let name = topic.name.clone().unwrap_or_default();
                if let Some(position) = self.0.get_mut(&(name, partition.partition_index)) {
                    position.leader = Some(partition.leader_id).filter(|leader| live.contains(leader));
                }
            }
        }
    }

    /// Sets the next offset of a partition, if it is still assigned.
    pub(super) fn set(&mut self, partition: &TopicPartition, next_offset: i64) {
        if let Some(position) = self.0.get_mut(partition) {
            position.next_offset = Some(next_offset);
        }
    }

    pub(super) fn get(&self, partition: &TopicPartition) -> Option<i64> {
        self.0.get(partition)?.next_offset
    }

    /// Clears the next offset, after OFFSET_OUT_OF_RANGE.
    pub(super) fn unset(&mut self, partition: &TopicPartition) {
        if let Some(position) = self.0.get_mut(partition) {
            position.next_offset = None;
        }
    }

    /// Forgets the leader of a partition.
    pub(super) fn lose_leader(&mut self, partition: &TopicPartition) {
        if let Some(position) = self.0.get_mut(partition) {
            position.leader = None;
        }
    }

    /// Clears the leader of every partition that `broker` leads.
    pub(super) fn lose_broker(&mut self, broker: i32) {
        self.0
            .values_mut()
            .filter(|position| position.leader == Some(broker))
            .for_each(|position| position.leader = None);
    }

    /// Whether any partition has no known leader.
    pub(super) fn lacks_leader(&self) -> bool {
        self.0.values().any(|position| position.leader.is_none())
    }

    pub(super) fn partitions(&self) -> Vec<TopicPartition> {
        self.0.keys().cloned().collect()
    }

    /// The partitions that have a leader but no next offset, grouped by leader.
    pub(super) fn unset_by_leader(&self) -> BTreeMap<i32, Vec<TopicPartition>> {
        let mut by_leader: BTreeMap<i32, Vec<TopicPartition>> = BTreeMap::new();
        for (partition, position) in &self.0 {
            if let (None, Some(leader)) = (position.next_offset, position.leader) {
                by_leader.entry(leader).or_default().push(partition.clone());
            }
        }
        by_leader
    }

    /// Next offsets that are known.
    pub(super) fn known(&self) -> BTreeMap<TopicPartition, i64> {
        let known = self.0.iter().filter_map(|(partition, position)| Some((partition.clone(), position.next_offset?)));
        known.collect()
    }

    /// Leaders to fetch from.
    pub(super) fn leaders(&self) -> BTreeSet<i32> {
        self.0
            .values()
            .filter(|position| position.next_offset.is_some())
            .filter_map(|position| position.leader)
            .collect()
    }

    /// Builds the Fetch request for the partitions that `leader` leads.
    pub(super) fn fetch(&self, leader: i32, read_committed: bool, partition_max_bytes: i32) -> FetchRequest {
        let mut topics: BTreeMap<&str, Vec<FetchPartition>> = BTreeMap::new();
        for ((topic, partition), position) in &self.0 {
            if let (Some(fetch_offset), Some(of)) = (position.next_offset, position.leader)
                && of == leader
            {
                topics.entry(topic).or_default().push(FetchPartition {
                    partition: *partition,
                    fetch_offset,
                    partition_max_bytes,
                    ..Default::default()
                });
            }
        }
        let topic = |(topic, partitions): (&str, Vec<FetchPartition>)| FetchTopic {
            topic: topic.to_owned(),
            partitions,
            ..Default::default()
        };
        FetchRequest {
            max_wait_ms: MAX_WAIT_MS,
            min_bytes: 1,
            max_bytes: MAX_BYTES,
            isolation_level: i8::from(read_committed),
            topics: topics.into_iter().map(topic).collect(),
            ..Default::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use kedge_protocol::messages::metadata_response::{
        MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
    };

    use super::*;

    #[test]
    fn only_partitions_with_a_live_leader_and_an_offset_are_fetched() {
        let mut positions = Positions::of(&Assignment::from([("t".to_owned(), vec![0, 1, 2])]));
        assert!(positions.lacks_leader() && positions.leaders().is_empty());
        let partition =
            |partition_index, leader_id| MetadataResponsePartition { partition_index, leader_id, ..Default::default() };
        let metadata = MetadataResponse {
            brokers: vec![MetadataResponseBroker { node_id: 1, ..Default::default() }],
            topics: vec![MetadataResponseTopic {
                name: Some("t".to_owned()),
                partitions: vec![partition(0, 1), partition(1, 1), partition(2, 9), partition(3, 1)],
                ..Default::default()
            }],
            ..Default::default()
        };
        positions.set_leaders(&metadata);
        let at = |partition| ("t".to_owned(), partition);
        assert!(positions.lacks_leader());
        assert_eq!(positions.unset_by_leader(), BTreeMap::from([(1, vec![at(0), at(1)])]));
        positions.set(&at(0), 5);
        positions.set(&at(3), 7);
        assert_eq!(positions.known(), BTreeMap::from([(at(0), 5)]));
        let asked = positions.fetch(1, true, 1 << 20);
        assert_eq!((asked.topics[0].partitions.len(), asked.topics[0].partitions[0].fetch_offset), (1, 5));
        assert_eq!(asked.isolation_level, 1);
        positions.lose_broker(1);
        assert!(positions.leaders().is_empty());
    }
}
