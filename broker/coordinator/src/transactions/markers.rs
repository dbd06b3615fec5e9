//! Markers: a coordinator sends them to the leaders of a transaction's partitions, and a leader writes them.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::join_all;
use kedge_metadata_state::{BrokerId, Image};
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use kedge_net::{clock::SharedClock, pool::ConnectionPool};
use kedge_protocol::{
    ErrorCode,
    messages::{
        WriteTxnMarkersRequest,
        write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic},
    },
};
use kedge_replica::{AppendOrigin, ImageCell, ReplicaManager};
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

use super::{core::Marking, transaction::Partitions};
use crate::{groups::GroupCoordinator, internal_topics::GROUP_METADATA_TOPIC, machine::Marker, shard::ShardTerm};

/// The first pause before a marker is sent again, and the longest.
const PAUSES: (Duration, Duration) = (Duration::from_millis(5), Duration::from_millis(500));
/// How much later than of its own election a coordinator may hear of a topic. Until then a partition that it does not know is not taken
/// for deleted: its transaction would stay open for ever.
const METADATA_DELAY_MAX: Duration = Duration::from_secs(10);
/// When the log hears of a marker that is not taken.
const LATE_AFTER: Duration = Duration::from_secs(30);

/// Both ends of the way that markers go.
#[derive(Debug)]
pub struct Markers {
    pub(super) broker_id: BrokerId,
    pub(super) image: Arc<ImageCell>,
    pub(super) replicas: Arc<ReplicaManager>,
    pub(super) groups: Arc<GroupCoordinator>,
    pub(super) leaders: ConnectionPool,
    pub(super) clock: SharedClock,
    /// `request.timeout.ms`.
    pub(super) timeout: Duration,
}

impl Markers {
    /// Writes a marker into a partition that is led here, and waits until every in-sync replica has it.
    ///
    /// Fails with nothing but codes that an Apache coordinator knows: any other makes it give the transaction up, and those behind it.
    pub async fn write(&self, marker: Marker, topic: &str, partition: i32) -> Result<(), ErrorCode> {
        let id = self.replicas.identify(topic, partition)?;
        let written = if topic == GROUP_METADATA_TOPIC {
            self.groups.mark(partition, marker).await
        } else {
            let acks = if has_bug(PlantedBug::MarkerIsNotWaitedFor) { 1 } else { -1 };
            let batch = marker.batch(self.clock.now_ms());
            self.replicas.append(id, batch, acks, AppendOrigin::Coordinator, self.timeout).await.map(drop)
        };
        written.map_err(|error| match error {
            ErrorCode::REQUEST_TIMED_OUT
            | ErrorCode::NOT_ENOUGH_REPLICAS
            | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
            | ErrorCode::KAFKA_STORAGE_ERROR
            | ErrorCode::INVALID_PRODUCER_EPOCH
            | ErrorCode::TRANSACTION_COORDINATOR_FENCED => error,
            _ => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        })
    }

    /// Returns when every partition has its marker or is gone. No refusal ends it: if this coordinator is the former one, its shard is closed.
    pub(super) async fn send(&self, marking: &mut Marking, term: ShardTerm) {
        let marker =
            Marker { producer: marking.producer, is_commit: marking.is_commit, coordinator_epoch: term.leader_epoch };
        let (mut pause, mut late_at) = (PAUSES.0, Instant::now() + LATE_AFTER);
        loop {
            let image = self.image.load().image;
            let by_leader = by_leader(&image, marking, term.since.elapsed() >= METADATA_DELAY_MAX);
            let sent = by_leader.iter().map(|(leader, partitions)| async {
                tokio::select! {
                    biased;
                    written = self.send_to(&image, *leader, marker, partitions) => written,
                    () = self.no_longer_leads(*leader, partitions) => Vec::new(),
                }
            });
            for (topic, partition) in join_all(sent).await.into_iter().flatten() {
                marking.partitions.get_mut(&topic).map(|partitions| partitions.remove(&partition));
            }
            marking.partitions.retain(|_, partitions| !partitions.is_empty());
            if marking.partitions.is_empty() {
                return;
            }
            if Instant::now() >= late_at {
                let (transactional_id, partitions) = (&marking.transactional_id, &marking.partitions);
                warn!(
                    transactional_id,
                    ?partitions,
                    "[TransactionCoordinator] cannot complete a transaction yet: the leaders of these partitions \
                     have not accepted its markers"
                );
                late_at = Instant::now() + LATE_AFTER;
            }
            sleep(pause).await;
            pause = PAUSES.1.min(pause * 2);
        }
    }

    /// One try; the partitions that are done.
    async fn send_to(
        &self,
        image: &Image,
        leader: BrokerId,
        marker: Marker,
        partitions: &Partitions,
    ) -> Vec<(String, i32)> {
        if leader == self.broker_id {
            let write = |(topic, partition): (&String, i32)| {
                let topic = topic.clone();
                async move { self.write(marker, &topic, partition).await.ok().map(|()| (topic, partition)) }
            };
            let writes: Vec<_> = each(partitions).map(write).collect();
            return timeout(self.timeout, join_all(writes)).await.into_iter().flatten().flatten().collect();
        }
        let topics = partitions.iter().map(|(name, partitions)| WritableTxnMarkerTopic {
            name: name.clone(),
            partition_indexes: partitions.iter().copied().collect(),
        });
        let markers = vec![WritableTxnMarker {
            producer_id: marker.producer.0,
            producer_epoch: marker.producer.1,
            transaction_result: marker.is_commit,
            topics: topics.collect(),
            coordinator_epoch: marker.coordinator_epoch,
        }];
        let answer = self.leaders.call(image, leader, 0..=1, &WriteTxnMarkersRequest { markers }, self.timeout).await;
        // A log in a format before transactions holds none.
        let is_done = |code| matches!(ErrorCode(code), ErrorCode::NONE | ErrorCode::UNSUPPORTED_FOR_MESSAGE_FORMAT);
        let mut done = Vec::new();
        for topic in answer.into_iter().flat_map(|answer| answer.markers).flat_map(|marker| marker.topics) {
            let partitions = topic.partitions.iter().filter(|partition| is_done(partition.error_code));
            done.extend(partitions.map(|partition| (topic.name.clone(), partition.partition_index)));
        }
        done
    }

    /// A leader that hangs is not waited for once it has a successor everywhere.
    async fn no_longer_leads(&self, leader: BrokerId, partitions: &Partitions) {
        let mut images = self.image.subscribe();
        let leads = |image: &Image| {
            each(partitions).any(|(topic, partition)| leader_of(image, topic, partition) == Some(leader))
        };
        // The cell lives as long as this.
        let _ = images.wait_for(|published| !leads(&published.image)).await;
    }
}

/// The partitions that somebody leads, by their leader. If `is_complete`, those that the image does not have are taken out of `marking`.
fn by_leader(image: &Image, marking: &mut Marking, is_complete: bool) -> BTreeMap<BrokerId, Partitions> {
    let mut by_leader: BTreeMap<BrokerId, Partitions> = BTreeMap::new();
    for (topic, partitions) in &mut marking.partitions {
        partitions.retain(|partition| match leader_of(image, topic, *partition) {
            None if is_complete => {
                info!(
                    marking.transactional_id,
                    "[TransactionCoordinator] skipping the transaction marker for {topic}-{partition}, which was \
                     deleted"
                );
                false
            }
            Some(leader @ 0..) => {
                by_leader.entry(leader).or_default().entry(topic.clone()).or_default().insert(*partition)
            }
            _ => !has_bug(PlantedBug::UnseenIsDeleted),
        });
    }
    by_leader
}

pub(super) fn leader_of(image: &Image, topic: &str, partition: i32) -> Option<BrokerId> {
    Some(image.topics.get(topic)?.partitions.get(&partition)?.leader)
}

fn each(partitions: &Partitions) -> impl Iterator<Item = (&String, i32)> {
    partitions.iter().flat_map(|(topic, partitions)| partitions.iter().map(move |partition| (topic, *partition)))
}
