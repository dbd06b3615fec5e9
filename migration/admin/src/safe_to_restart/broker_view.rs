//! Reads one broker's view of some of its partitions: the ISR, `min.insync.replicas` and offsets.

use std::collections::{BTreeMap, BTreeSet};

use kedge_client::{
    admin::ANY_VERSION,
    consumer::list_offsets,
    peer::{Peer, PeerError},
};
use kedge_metadata_state::{BrokerId, image::ConfigResourceType};
use kedge_net::connector::SharedConnector;
use kedge_protocol::{
    ErrorCode,
    messages::{
        DescribeConfigsRequest, ListOffsetsRequest, MetadataRequest, MetadataResponse,
        describe_configs_request::DescribeConfigsResource, metadata_request::MetadataRequestTopic,
        metadata_response::MetadataResponsePartition,
    },
};

use super::{CLIENT_ID, REQUEST_TIMEOUT};

const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";
const LATEST_TIMESTAMP: i64 = -1;
/// With this replica ID, only the leader answers, with the high watermark.
const CONSUMER_REPLICA_ID: BrokerId = -1;
/// With this one, every replica answers with its log end offset.
const DEBUGGING_REPLICA_ID: BrokerId = -2;

/// A topic and a partition.
pub(super) type Key = (String, i32);

pub(super) struct View {
    peer: Peer,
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

#[derive(Debug, thiserror::Error)]
pub(super) enum ViewError {
    #[error(transparent)]
    Silent(#[from] PeerError),
    #[error("cannot read {MIN_INSYNC_REPLICAS} of the topic {0}: {name}", name = .1.name())]
    Refused(String, ErrorCode),
}

impl View {
    /// Reads everything except the log end offsets.
    pub(super) async fn read(
        connector: &SharedConnector,
        address: &str,
        keys: &BTreeSet<Key>,
    ) -> Result<View, ViewError> {
        let mut peer = Peer::connect(connector, address, CLIENT_ID).await?;
        let topics: BTreeSet<&str> = keys.iter().map(|(topic, _)| topic.as_str()).collect();
        let minimums = min_insync_replicas(&mut peer, &topics).await?;
        let high_watermarks = latest_offsets(&mut peer, keys.iter(), CONSUMER_REPLICA_ID).await?;
        let metadata = metadata(&mut peer, Some(topics)).await?;
        let known = partitions(&metadata).filter(|(key, _)| keys.contains(key)).filter_map(|(key, partition)| {
            let view = PartitionView {
                in_sync: partition.isr_nodes.to_vec(),
                min_insync_replicas: *minimums.get(&key.0)?,
                high_watermark: high_watermarks.get(&key).copied(),
                log_end: None,
            };
            Some((key, view))
        });
        Ok(View {
            peer,
            live_brokers: metadata.brokers.iter().map(|it| it.node_id).collect(),
            partitions: known.collect(),
        })
    }

    /// Reads the log end offsets. If the request fails, they stay unknown, and the replicas do not count as in sync.
    pub(super) async fn read_log_ends(&mut self) {
        let Ok(ends) = latest_offsets(&mut self.peer, self.partitions.keys(), DEBUGGING_REPLICA_ID).await else {
            return;
        };
        self.partitions.iter_mut().for_each(|(key, partition)| partition.log_end = ends.get(key).copied());
    }
}

/// Fetches the metadata of the given topics, or of all topics. It never auto-creates a topic.
pub(super) async fn metadata(peer: &mut Peer, topics: Option<BTreeSet<&str>>) -> Result<MetadataResponse, PeerError> {
    let topic = |name: &str| MetadataRequestTopic { name: Some(name.to_owned()), ..Default::default() };
    let topics = topics.map(|names| names.into_iter().map(topic).collect::<Vec<_>>().into());
    let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
    peer.call(ANY_VERSION, |_| request, REQUEST_TIMEOUT).await
}

pub(super) fn partitions(metadata: &MetadataResponse) -> impl Iterator<Item = (Key, &MetadataResponsePartition)> {
    metadata.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|it| ((topic.name.clone().unwrap_or_default(), it.partition_index), it))
    })
}

/// Each topic's `min.insync.replicas`. Topics that the broker does not know are omitted.
async fn min_insync_replicas(peer: &mut Peer, topics: &BTreeSet<&str>) -> Result<BTreeMap<String, usize>, ViewError> {
    let resource = |name: &&str| DescribeConfigsResource {
        resource_type: ConfigResourceType::Topic as i8,
        resource_name: (*name).to_owned(),
        configuration_keys: Some(vec![MIN_INSYNC_REPLICAS.to_owned()]),
    };
    let resources = topics.iter().map(resource).collect::<Vec<_>>().into();
    let request = |_| DescribeConfigsRequest { resources, ..Default::default() };
    let mut found = BTreeMap::new();
    for result in peer.call(ANY_VERSION, request, REQUEST_TIMEOUT).await?.results {
        let config = result.configs.iter().find(|config| config.name == MIN_INSYNC_REPLICAS);
        match (ErrorCode(result.error_code), config.and_then(|config| config.value.as_deref()?.parse().ok())) {
            (ErrorCode::NONE, Some(minimum)) => _ = found.insert(result.resource_name, minimum),
            (ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, _) => {}
            (code, _) => return Err(ViewError::Refused(result.resource_name, code)),
        }
    }
    Ok(found)
}

/// Leaves out the partitions for which the broker answers with an error.
async fn latest_offsets(
    peer: &mut Peer,
    keys: impl Iterator<Item = &Key>,
    replica_id: BrokerId,
) -> Result<BTreeMap<Key, i64>, PeerError> {
    let request = ListOffsetsRequest { replica_id, ..list_offsets(keys, LATEST_TIMESTAMP, false) };
    let mut offsets = BTreeMap::new();
    for topic in peer.call(ANY_VERSION, |_| request, REQUEST_TIMEOUT).await?.topics {
        let answered = topic.partitions.iter().filter(|it| it.error_code == ErrorCode::NONE.0);
        offsets.extend(answered.map(|it| ((topic.name.clone(), it.partition_index), it.offset)));
    }
    Ok(offsets)
}
