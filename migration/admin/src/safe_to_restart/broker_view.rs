//! Reads one broker's view of some of its partitions: the ISR, `min.insync.replicas` and offsets.

use std::collections::{BTreeMap, BTreeSet};

use kedge_client::consumer::list_offsets;
use kedge_collector::link::{self, Link};
use kedge_health::facts::Failure;
use kedge_metadata_state::BrokerId;
use kedge_migration::node_report::{Partition, Topic};
use kedge_net::connector::SharedConnector;
use kedge_protocol::{ErrorCode, messages::ListOffsetsRequest};

use super::BROKER_LIMIT;

const LATEST_TIMESTAMP: i64 = -1;
/// With this replica ID, only the leader answers, with the high watermark.
const CONSUMER_REPLICA_ID: BrokerId = -1;
/// With this one, every replica answers with its log end offset.
const DEBUGGING_REPLICA_ID: BrokerId = -2;

/// A topic and a partition.
pub(super) type Key = (String, i32);

pub(super) struct View {
    link: Link,
    pub live_brokers: BTreeSet<BrokerId>,
    /// The requested partitions that the broker knows.
    pub partitions: BTreeMap<Key, PartitionView>,
}

pub(super) struct PartitionView {
    pub in_sync: Vec<BrokerId>,
    pub min_insync_replicas: usize,
    /// Only the leader has one.
    pub high_watermark: Option<i64>,
    pub log_end: Option<i64>,
}

impl View {
    /// Reads everything except the log end offsets.
    pub(super) async fn read(
        connector: &SharedConnector,
        address: &str,
        keys: &BTreeSet<Key>,
    ) -> Result<View, Failure> {
        let mut link = Link::open(connector, address, BROKER_LIMIT).await?;
        let topics: BTreeSet<&str> = keys.iter().map(|(topic, _)| topic.as_str()).collect();
        let minimums = link.min_insync_replicas(&topics).await?;
        let high_watermarks = latest_offsets(&mut link, keys.iter(), CONSUMER_REPLICA_ID).await?;
        let metadata = link.metadata(Some(&topics)).await?;
        let topics = link::topics(&metadata);
        let known = partitions(&topics).filter(|(key, _)| keys.contains(key)).filter_map(|(key, partition)| {
            let view = PartitionView {
                in_sync: partition.in_sync.clone(),
                min_insync_replicas: *minimums.get(&key.0)?,
                high_watermark: high_watermarks.get(&key).copied(),
                log_end: None,
            };
            Some((key, view))
        });
        Ok(View { link, live_brokers: link::addresses(&metadata).into_keys().collect(), partitions: known.collect() })
    }

    /// Reads the log end offsets. If the request fails, they stay unknown, and the replicas do not count as in sync.
    pub(super) async fn read_log_ends(&mut self) {
        let Ok(ends) = latest_offsets(&mut self.link, self.partitions.keys(), DEBUGGING_REPLICA_ID).await else {
            return;
        };
        self.partitions.iter_mut().for_each(|(key, partition)| partition.log_end = ends.get(key).copied());
    }
}

pub(super) fn partitions(topics: &[Topic]) -> impl Iterator<Item = (Key, &Partition)> {
    topics.iter().flat_map(|topic| topic.partitions.iter().map(|it| ((topic.name.clone(), it.index), it)))
}

/// Leaves out the partitions for which the broker answers with an error.
async fn latest_offsets(
    link: &mut Link,
    keys: impl Iterator<Item = &Key>,
    replica_id: BrokerId,
) -> Result<BTreeMap<Key, i64>, Failure> {
    let request = ListOffsetsRequest { replica_id, ..list_offsets(keys, LATEST_TIMESTAMP, false) };
    let mut offsets = BTreeMap::new();
    for topic in link.call(&request).await?.topics {
        let answered = topic.partitions.iter().filter(|it| it.error_code == ErrorCode::NONE.0);
        offsets.extend(answered.map(|it| ((topic.name.clone(), it.partition_index), it.offset)));
    }
    Ok(offsets)
}
