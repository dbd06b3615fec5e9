//! Markers: a coordinator sends them to the leaders of a transaction's partitions, and a leader writes them.
//!
//! The [parent module](super) has the safety argument.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::{StreamExt, future::join_all, stream::FuturesUnordered};
use kedge_metadata_state::{BrokerId, Image};
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use kedge_net::{client::ClientError, clock::SharedClock, pool::ConnectionPool};
use kedge_protocol::{
    ApiKey, ErrorCode,
    messages::{
        WriteTxnMarkersRequest,
        write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic},
    },
};
use kedge_replica::{AppendOrigin, ImageCell, ReplicaManager};
use tokio::time::{Instant, sleep_until, timeout};
use tracing::{info, warn};

use super::{core::Marking, transaction::Partitions};
use crate::{groups::GroupCoordinator, internal_topics::GROUP_METADATA_TOPIC, machine::Marker, shard::ShardTerm};

/// The first pause before a marker is sent again, and the longest.
const PAUSES: (Duration, Duration) = (Duration::from_millis(5), Duration::from_millis(500));
/// How long after its own election a coordinator may still learn of an existing topic. Until then, an unknown partition
/// does not count as deleted, because a skipped marker would leave its transaction open for ever.
const METADATA_DELAY_MAX: Duration = Duration::from_secs(10);
/// After this time, a warning is logged about markers that have not been accepted.
const LATE_AFTER: Duration = Duration::from_secs(30);

/// Sends this coordinator's markers, and writes those that arrive for this broker's partitions.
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
    /// It fails only with error codes that an Apache Kafka coordinator expects. Any other would make that abandon this
    /// transaction and the ones after it in the request.
    pub async fn write(&self, marker: Marker, topic: &str, partition: i32) -> Result<(), ErrorCode> {
        let id = self.replicas.identify(topic, partition)?;
        let written = if topic == GROUP_METADATA_TOPIC {
            self.groups.mark(partition, marker).await
        } else {
            let acks = if has_bug(PlantedBug::MarkerIsNotWaitedFor) { 1 } else { -1 };
            let entry = std::iter::once((id, marker.batch(self.clock.now_ms()), marker.guard()));
            let mut results =
                self.replicas.append_guarded(entry, acks, AppendOrigin::Coordinator, true, self.timeout).await;
            results.remove(0).map(drop).map_err(|failure| failure.code)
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

    /// Returns when every partition has its marker, or is deleted. No error ends the attempts. If this coordinator has
    /// been replaced, its shard is closed, which drops this future.
    ///
    /// A partition has at most one request in flight. A leader that hangs does not delay the retries for other leaders.
    pub(super) async fn send(&self, marking: &Marking, term: ShardTerm) {
        let Marking { producer, is_commit, version, .. } = *marking;
        let marker = Marker { producer, is_commit, coordinator_epoch: term.leader_epoch, version };
        let transactional_id = &marking.transactional_id;
        let mut unsent = marking.partitions.clone();
        let mut in_flight = FuturesUnordered::new();
        let mut pause = PAUSES.0;
        let mut late_at = Instant::now() + LATE_AFTER;
        loop {
            let image = self.image.load().image;
            let is_image_complete = term.since.elapsed() >= METADATA_DELAY_MAX;
            for (leader, partitions) in take_by_leader(&image, is_image_complete, transactional_id, &mut unsent) {
                in_flight.push(self.send_to(image.clone(), leader, marker, partitions));
            }
            let retry_at = Instant::now() + pause;
            pause = PAUSES.1.min(pause * 2);
            loop {
                tokio::select! {
                    biased;
                    Some(failed) = in_flight.next() => {
                        each(&failed).for_each(|(topic, partition)| insert(&mut unsent, topic, partition));
                    }
                    () = sleep_until(retry_at), if !unsent.is_empty() => break,
                    else => return,
                }
            }
            if Instant::now() >= late_at {
                warn!(
                    transactional_id,
                    partitions = ?unsent,
                    "[TransactionCoordinator] cannot complete a transaction yet: the leaders of these partitions \
                     have not accepted its markers"
                );
                late_at = Instant::now() + LATE_AFTER;
            }
        }
    }

    /// Makes one attempt, and returns the partitions that still lack the marker.
    async fn send_to(
        &self,
        image: Arc<Image>,
        leader: BrokerId,
        marker: Marker,
        mut partitions: Partitions,
    ) -> Partitions {
        let written = if leader == self.broker_id {
            self.write_all(marker, &partitions).await
        } else {
            self.ask(&image, leader, marker, &partitions).await.unwrap_or_default()
        };
        for (topic, partition) in written {
            partitions.get_mut(&topic).map(|partitions| partitions.remove(&partition));
        }
        partitions
    }

    /// Writes the marker on this broker, and returns the partitions that have it.
    async fn write_all(&self, marker: Marker, partitions: &Partitions) -> Vec<(String, i32)> {
        // Each write has its own limit, so that a slow partition does not cause the others to get the marker twice.
        let write = |(topic, partition): (&String, i32)| {
            let topic = topic.clone();
            async move {
                let written = timeout(self.timeout, self.write(marker, &topic, partition)).await;
                matches!(written, Ok(Ok(()))).then_some((topic, partition))
            }
        };
        let writes: Vec<_> = each(partitions).map(write).collect();
        join_all(writes).await.into_iter().flatten().collect()
    }

    /// The same on another broker. None if it has not answered.
    ///
    /// Before `transaction.version` 2, a marker does not name its transaction, so a late copy would end the producer's next one. As
    /// in Kafka, a request that was sent is therefore given up only if the leader closes the connection, or after
    /// `request.timeout.ms`.
    async fn ask(
        &self,
        image: &Image,
        leader: BrokerId,
        marker: Marker,
        partitions: &Partitions,
    ) -> Option<Vec<(String, i32)>> {
        let connection = tokio::select! {
            biased;
            connection = self.leaders.connect(image, leader, ApiKey::WRITE_TXN_MARKERS, 0..=2, self.timeout) => connection.ok()?,
            () = self.until_a_leader_changes(leader, partitions) => return None,
        };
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
            transaction_version: marker.version as i8,
        }];
        let times_out_at = Instant::now() + self.timeout;
        let answer = connection.call(&WriteTxnMarkersRequest { markers }, self.timeout).await;
        // The kernel gives up on a silent peer before `request.timeout.ms`, but that peer may still execute the
        // request.
        if answer.as_ref().is_err_and(ClientError::is_half_open) {
            sleep_until(times_out_at).await;
        }
        // A log in a format before transactions holds none.
        let is_done = |code| matches!(ErrorCode(code), ErrorCode::NONE | ErrorCode::UNSUPPORTED_FOR_MESSAGE_FORMAT);
        let mut done = Vec::new();
        for topic in answer.ok()?.markers.into_iter().flat_map(|marker| marker.topics) {
            let partitions = topic.partitions.iter().filter(|partition| is_done(partition.error_code));
            done.extend(partitions.map(|partition| (topic.name.clone(), partition.partition_index)));
        }
        Some(done)
    }

    async fn until_a_leader_changes(&self, leader: BrokerId, partitions: &Partitions) {
        let mut images = self.image.subscribe();
        let has_changed = |image: &Image| {
            each(partitions).any(|(topic, partition)| leader_of(image, topic, partition) != Some(leader))
        };
        // The cell lives as long as this.
        let _ = images.wait_for(|published| has_changed(&published.image)).await;
    }
}

/// Takes the partitions that have a leader out of `unsent`, and those that a complete image shows to be deleted.
fn take_by_leader(
    image: &Image,
    is_image_complete: bool,
    transactional_id: &str,
    unsent: &mut Partitions,
) -> BTreeMap<BrokerId, Partitions> {
    let mut by_leader: BTreeMap<BrokerId, Partitions> = BTreeMap::new();
    for (topic, partition) in each(&std::mem::take(unsent)) {
        match leader_of(image, topic, partition) {
            Some(leader @ 0..) => insert(by_leader.entry(leader).or_default(), topic, partition),
            None if is_image_complete => info!(
                transactional_id,
                "[TransactionCoordinator] skipping the transaction marker for {topic}-{partition}, which was deleted"
            ),
            _ if has_bug(PlantedBug::UnseenIsDeleted) => {}
            _ => insert(unsent, topic, partition),
        }
    }
    by_leader
}

fn insert(partitions: &mut Partitions, topic: &str, partition: i32) {
    match partitions.get_mut(topic) {
        Some(of_topic) => _ = of_topic.insert(partition),
        None => _ = partitions.insert(topic.to_owned(), [partition].into()),
    }
}

pub(super) fn leader_of(image: &Image, topic: &str, partition: i32) -> Option<BrokerId> {
    Some(image.topics.get(topic)?.partitions.get(&partition)?.leader)
}

fn each(partitions: &Partitions) -> impl Iterator<Item = (&String, i32)> {
    partitions.iter().flat_map(|(topic, partitions)| partitions.iter().map(move |partition| (topic, *partition)))
}

#[cfg(test)]
mod tests;
