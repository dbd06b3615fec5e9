//! Reads batches from the other replicas of a partition, and asks other brokers about their scrubs.
//!
//! A repair fetches as Kafka's debugging consumer. Followers serve that too, and so do Apache Kafka's brokers.

use std::{fmt::Write, ops::Range};

use bytes::Bytes;
use kedge_log::{PartitionLog, VerifiedBatches};
use kedge_metadata_state::{Authority, BrokerId, TopicIdPartition};
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use kedge_net::{blocking::may_block, client::ClientError};
use kedge_protocol::{
    ApiKey, ErrorCode, Message,
    messages::{
        FetchRequest, OffsetForLeaderEpochRequest,
        fetch_request::{FetchPartition, FetchTopic, ReplicaState},
        fetch_response::PartitionData,
        offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic},
    },
    scrub::{Action, ScrubRequest, ScrubResponse, Selection},
    wire::Records,
};

use crate::{
    Partition, ReplicaManager,
    protocol::{DEBUGGING_REPLICA_ID, FETCH_VERSION_REPLICA_STATE, FETCH_VERSION_TOPIC_IDS},
};

/// Older versions get converted records.
const FETCH_VERSION_MIN: i16 = 4;
const FETCH_BYTES: i32 = 1 << 20;

/// Why a replica has not sent the batch at an offset.
#[derive(Debug, thiserror::Error)]
pub(super) enum Miss {
    /// It has answered that it has none.
    #[error("{0}")]
    Lacks(&'static str),
    /// It may have one.
    #[error("cannot be read ({0})")]
    Unavailable(String),
}

/// No replica has sent the batch at an offset.
#[derive(Debug, thiserror::Error)]
#[error("no other replica has sent offset {offset}{}", reasons(misses))]
pub(super) struct NoCopy {
    pub(super) offset: i64,
    pub(super) misses: Vec<(BrokerId, Miss)>,
}

fn reasons(misses: &[(BrokerId, Miss)]) -> String {
    let mut text = if misses.is_empty() { "; the partition has only this replica".to_owned() } else { String::new() };
    for (broker_id, miss) in misses {
        // Writing to a string cannot fail.
        let _ = write!(text, "; broker {broker_id} {miss}");
    }
    text
}

impl NoCopy {
    /// Whether every replica has answered.
    pub(super) fn is_certain(&self) -> bool {
        self.misses.iter().all(|(_, miss)| matches!(miss, Miss::Lacks(_))) || has_bug(PlantedBug::RepairGivesUp)
    }
}

/// Batches from another replica.
pub(super) struct Fetched {
    pub(super) batches: VerifiedBatches,
    pub(super) broker_id: BrokerId,
    pub(super) high_watermark: i64,
}

/// What the other replicas have for a range of offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Supply {
    pub(super) size_bytes: u64,
    pub(super) is_contiguous: bool,
    /// That of the first batch.
    pub(super) base_offset: Option<i64>,
    /// The first replica that has sent something. None for an empty range.
    pub(super) source: Option<BrokerId>,
}

impl Supply {
    pub(super) const NOTHING: Supply = Supply { size_bytes: 0, is_contiguous: true, base_offset: None, source: None };

    pub(super) fn add(&mut self, fetched: &Fetched) {
        self.size_bytes += fetched.batches.size_bytes() as u64;
        self.is_contiguous &= fetched.batches.is_contiguous;
        self.base_offset = self.base_offset.or(fetched.batches.base_offset);
        self.source.get_or_insert(fetched.broker_id);
    }
}

/// The other replicas of one partition.
pub(super) struct Peers<'a> {
    manager: &'a ReplicaManager,
    id: TopicIdPartition,
    log: &'a PartitionLog,
    /// The in-sync replicas come first, and the former replicas last.
    pub(super) brokers: Vec<BrokerId>,
}

impl<'a> Peers<'a> {
    pub(super) fn of(manager: &'a ReplicaManager, partition: &Partition, log: &'a PartitionLog) -> Peers<'a> {
        let id = partition.id();
        let image = manager.context.image();
        let state = image.topics.partition(&id.topic_id, id.partition_id);
        let assigned = state.into_iter().flat_map(|state| state.isr.iter().chain(&state.replicas)).copied();
        let mut brokers = Vec::new();
        for broker_id in assigned.chain(manager.context.scrubber.former_replicas(id)) {
            if broker_id != manager.config.broker_id && !brokers.contains(&broker_id) {
                brokers.push(broker_id);
            }
        }
        Peers { manager, id, log, brokers }
    }

    /// Orders in which to ask the replicas, one with each of them first. Without any replica, there is one empty order.
    pub(super) fn orders(&self) -> impl Iterator<Item = Vec<BrokerId>> {
        (0..self.brokers.len().max(1)).map(|first| [&self.brokers[first..], &self.brokers[..first]].concat())
    }

    /// Fetches a range, and keeps only its measures.
    pub(super) async fn measure(&self, mut wanted: Range<i64>, order: &[BrokerId]) -> Result<Supply, NoCopy> {
        let mut supply = Supply::NOTHING;
        while !wanted.is_empty() {
            let fetched = self.fetch_from_any(&wanted, order).await?;
            supply.add(&fetched);
            wanted.start = fetched.batches.next_offset;
        }
        Ok(supply)
    }

    /// The next batches of a range, from the first replica that has them.
    pub(super) async fn fetch_from_any(&self, wanted: &Range<i64>, order: &[BrokerId]) -> Result<Fetched, NoCopy> {
        let mut misses = Vec::new();
        for broker_id in order.iter().copied() {
            match self.fetch(wanted, broker_id).await {
                Ok(fetched) => return Ok(fetched),
                Err(miss) => misses.push((broker_id, miss)),
            }
        }
        Err(NoCopy { offset: wanted.start, misses })
    }

    pub(super) async fn fetch(&self, wanted: &Range<i64>, broker_id: BrokerId) -> Result<Fetched, Miss> {
        let mut data = self.call(broker_id, wanted.start, FetchRequest::MAX_VERSION).await?;
        // Under an old ZooKeeper controller, the brokers have no common topic IDs.
        let may_lack_ids = self.manager.context.image().dialect.authority == Authority::ZooKeeper;
        if data.error_code == ErrorCode::UNKNOWN_TOPIC_ID.0 && may_lack_ids {
            data = self.call(broker_id, wanted.start, FETCH_VERSION_TOPIC_IDS - 1).await?;
        }
        match ErrorCode(data.error_code) {
            ErrorCode::NONE => {}
            ErrorCode::CORRUPT_MESSAGE => return Err(Miss::Lacks("is damaged there too")),
            ErrorCode::OFFSET_OUT_OF_RANGE => return Err(Miss::Lacks("does not have it")),
            code => return Err(Miss::Unavailable(code.name().to_string())),
        }
        let records = match data.records {
            Some(Records::Bytes(bytes)) => bytes,
            Some(Records::External { .. }) | None => Bytes::new(),
        };
        self.manager.context.scrubber.pay_for(records.len(), f64::INFINITY).await;
        let high_watermark = data.high_watermark;
        if records.is_empty() && high_watermark <= wanted.start && !self.is_kedge(broker_id).await {
            return Err(Miss::Unavailable("it serves only committed records".to_owned()));
        }
        let batches = may_block(|| self.log.verify(&records, wanted, high_watermark));
        Ok(Fetched { batches: batches.ok_or(Miss::Lacks("has no intact copy of it"))?, broker_id, high_watermark })
    }

    async fn is_kedge(&self, broker_id: BrokerId) -> bool {
        let selection = Selection { topic: self.log.topic_partition().topic.clone(), partition: self.id.partition_id };
        let request = ScrubRequest { selections: vec![selection], ..Default::default() };
        matches!(self.manager.ask_about_scrub(broker_id, &request).await, Ok(Some(_)))
    }

    async fn call(&self, broker_id: BrokerId, fetch_offset: i64, highest_version: i16) -> Result<PartitionData, Miss> {
        let context = &self.manager.context;
        let image = context.image();
        if image.cluster.brokers.get(&broker_id).is_none_or(|broker| broker.fenced) {
            return Err(Miss::Unavailable("it is not running".to_owned()));
        }
        let unavailable = |error: ClientError| Miss::Unavailable(error.to_string());
        let timeout = self.manager.config.replica_socket_timeout;
        let connected = context.scrubber.brokers.connect(
            &image,
            broker_id,
            ApiKey::FETCH,
            FETCH_VERSION_MIN..=highest_version,
            timeout,
        );
        let connection = connected.await.map_err(unavailable)?;
        let request = self.request(connection.api_version(), fetch_offset);
        let response = connection.call(&request, timeout).await.map_err(unavailable)?;
        let data = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
        data.ok_or_else(|| Miss::Unavailable("its response does not contain the partition".to_owned()))
    }

    fn request(&self, api_version: i16, fetch_offset: i64) -> FetchRequest {
        let partition = FetchPartition {
            partition: self.id.partition_id,
            fetch_offset,
            partition_max_bytes: FETCH_BYTES,
            ..Default::default()
        };
        let mut topic = FetchTopic { partitions: vec![partition], ..Default::default() };
        if api_version >= FETCH_VERSION_TOPIC_IDS {
            topic.topic_id = self.id.topic_id;
        } else {
            topic.topic.clone_from(&self.log.topic_partition().topic);
        }
        let mut request = FetchRequest { max_bytes: FETCH_BYTES, topics: vec![topic], ..Default::default() };
        if api_version >= FETCH_VERSION_REPLICA_STATE {
            request.replica_state = ReplicaState { replica_id: DEBUGGING_REPLICA_ID, replica_epoch: -1 };
        } else {
            request.replica_id = DEBUGGING_REPLICA_ID;
        }
        request
    }
}

impl ReplicaManager {
    /// The leader epoch, if this replica is a follower, and its leader answers that it serves the partition and knows of no damage.
    pub(super) async fn epoch_of_intact_leader(&self, partition: &Partition) -> Option<i32> {
        let (leader, leader_epoch) = partition.followed_leader()?;
        let id = partition.id();
        // A candidate rejects this request, and does not take it for a report.
        let asked =
            OffsetForLeaderPartition { partition: id.partition_id, current_leader_epoch: leader_epoch, leader_epoch };
        let topic = OffsetForLeaderTopic { topic: partition.topic_name().to_owned(), partitions: vec![asked] };
        let request = OffsetForLeaderEpochRequest { replica_id: DEBUGGING_REPLICA_ID, topics: vec![topic] };
        let (image, timeout) = (self.context.image(), self.config.replica_socket_timeout);
        let versions = 0..=OffsetForLeaderEpochRequest::MAX_VERSION;
        let serves = match self.context.scrubber.brokers.call(&image, leader, versions, &request, timeout).await {
            Ok(response) => response.topics.first()?.partitions.first()?.error_code == ErrorCode::NONE.0,
            // Apache Kafka before 0.11, which is never a candidate.
            Err(ClientError::NotServed { .. }) => true,
            Err(_) => false,
        };
        (serves && self.healthy_at(leader, Action::Describe, &[id]).await.contains(&id)).then_some(leader_epoch)
    }

    /// Sends a Scrub request. None if the broker runs Apache Kafka.
    pub(crate) async fn ask_about_scrub(
        &self,
        broker_id: BrokerId,
        request: &ScrubRequest,
    ) -> Result<Option<ScrubResponse>, ClientError> {
        let image = self.context.image();
        let timeout = self.config.replica_socket_timeout;
        match self.context.scrubber.brokers.call(&image, broker_id, 0..=0, request, timeout).await {
            Ok(response) if response.error_code == ErrorCode::NONE.0 => Ok(Some(response)),
            Ok(response) => Err(ClientError::Protocol(format!("Scrub returned {}", ErrorCode(response.error_code)))),
            Err(ClientError::NotServed { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }
}
