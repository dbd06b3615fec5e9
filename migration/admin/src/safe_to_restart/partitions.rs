//! Finds a broker's partitions, and their in-sync replicas.
//!
//! A broker's metadata can be out of date: a replica that has just failed is still in the ISR, and before Kafka 2.7 it takes up to a
//! minute until a smaller ISR shows. So every replica's broker is asked, and the least favorable answer counts.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use kedge_client::{
    admin::ANY_VERSION,
    peer::{Peer, PeerError},
    servers,
    tool::ToolError,
};
use kedge_metadata_state::BrokerId;
use kedge_net::connector::SharedConnector;
use kedge_protocol::{
    ErrorCode,
    messages::{DescribeLogDirsRequest, MetadataResponse},
};

use super::{
    CLIENT_ID, REQUEST_TIMEOUT,
    broker_view::{self, Key, View, ViewError, metadata},
    verdict::{Broker, Partition},
};

/// A connection to the node itself if it answers as a broker, or else to a bootstrap server.
pub(super) struct Cluster {
    connector: SharedConnector,
    pub(super) peer: Peer,
    pub(super) address: String,
    is_the_node: bool,
}

impl Cluster {
    pub(super) async fn connect(
        connector: &SharedConnector,
        bootstrap: &[String],
        node_id: BrokerId,
    ) -> Result<Cluster, ToolError> {
        let open = async |address: &str, is_the_node| -> Result<(Cluster, MetadataResponse), PeerError> {
            let mut peer = Peer::connect(connector, address, CLIENT_ID).await?;
            let brokers = metadata(&mut peer, Some(BTreeSet::new())).await?;
            Ok((Cluster { connector: connector.clone(), peer, address: address.to_owned(), is_the_node }, brokers))
        };
        let mut errors = Vec::new();
        for address in bootstrap {
            let (first, brokers) = match open(address, false).await {
                Ok(opened) => opened,
                Err(error) => {
                    errors.push(format!("{address}: {error}"));
                    continue;
                }
            };
            let Some(own_address) = addresses(&brokers).remove(&node_id) else { return Ok(first) };
            // Fall back to the bootstrap server if the node does not answer: a broker that hangs is a common reason for a restart.
            return Ok(open(&own_address, true).await.map_or(first, |(own, _)| own));
        }
        Err(ToolError(format!("no bootstrap server answers: {}", errors.join("; "))))
    }

    /// None if the node is neither a live broker nor a replica.
    pub(super) async fn read_broker(mut self, node_id: BrokerId) -> Result<Option<Broker>, ToolError> {
        let all = metadata(&mut self.peer, None).await?;
        let mut addresses = addresses(&all);
        // If all brokers are fenced, Kedge lists itself, except in a response without topics.
        let is_fenced =
            addresses.len() == 1 && metadata(&mut self.peer, Some(BTreeSet::new())).await?.brokers != all.brokers;
        if addresses.is_empty() || is_fenced {
            return Err(ToolError(format!("{} has no metadata yet, or all brokers are fenced", self.address)));
        }
        let mut partitions = partitions_of(&all, node_id);
        // Metadata omits a live broker that lacks the listener of the request. A dead one stays in an ISR only as its last member.
        let is_in_an_isr = partitions.values().any(|it| it.in_sync.len() > 1 && it.in_sync.contains(&node_id));
        let mut is_alive = addresses.contains_key(&node_id) || is_in_an_isr;
        if partitions.is_empty() && !is_alive {
            return Ok(None);
        }
        if self.is_the_node {
            check_that_no_topic_is_hidden(&mut self.peer, &all).await?;
        } else if is_alive {
            // The node's topics that are still available have a replica on another broker.
            addresses.remove(&node_id);
            let peers =
                join_all(addresses.values().map(|address| Peer::connect(&self.connector, address, CLIENT_ID))).await;
            for mut peer in peers.into_iter().flatten() {
                check_that_no_topic_is_hidden(&mut peer, &all).await?;
            }
        }
        let mut shared: BTreeMap<BrokerId, BTreeSet<Key>> = BTreeMap::new();
        for (key, partition) in &partitions {
            for replica in partition.replicas.iter().filter(|id| addresses.contains_key(id)) {
                shared.entry(*replica).or_default().insert(key.clone());
            }
        }
        let mut silent = Vec::new();
        let mut views = BTreeMap::new();
        let answers = join_all(shared.iter().map(|(id, keys)| View::read(&self.connector, &addresses[id], keys))).await;
        for (broker_id, answer) in shared.keys().zip(answers) {
            match answer {
                Ok(view) => _ = views.insert(*broker_id, view),
                Err(ViewError::Silent(error)) => silent.push(format!("Broker {broker_id} does not answer: {error}")),
                Err(error) => return Err(ToolError(format!("broker {broker_id}: {error}"))),
            }
        }
        is_alive |= views.values().any(|view| view.live_brokers.contains(&node_id));
        // Read the log end offsets after all high watermarks. Otherwise, new records could make an in-sync replica appear to lag.
        join_all(views.values_mut().map(View::read_log_ends)).await;
        partitions.iter_mut().for_each(|(key, partition)| restrict(key, partition, &views));
        Ok(Some(Broker { is_alive, partitions: partitions.into_values().collect(), silent }))
    }
}

/// Metadata silently omits the topics that the caller may not describe. A broker's log directories list them.
async fn check_that_no_topic_is_hidden(peer: &mut Peer, all: &MetadataResponse) -> Result<(), ToolError> {
    let request = |_| DescribeLogDirsRequest { topics: None };
    let log_dirs = match peer.call(ANY_VERSION, request, REQUEST_TIMEOUT).await {
        // Kafka 0.11 has no DescribeLogDirs.
        Err(PeerError::NotServed { .. }) => return Ok(()),
        answer => answer?,
    };
    // Before version 3, an empty list is the only sign of a refusal.
    if log_dirs.error_code != ErrorCode::NONE.0 || log_dirs.results.is_empty() {
        return Err(ToolError::new("a broker does not list its partitions; this needs Describe on the cluster"));
    }
    let listed: BTreeSet<&str> = all.topics.iter().filter_map(|topic| topic.name.as_deref()).collect();
    let stored = log_dirs.results.iter().flat_map(|dir| &dir.topics).map(|topic| topic.name.as_str());
    let answer = metadata(peer, Some(stored.filter(|name| !listed.contains(name)).collect())).await?;
    match answer.topics.iter().filter(|it| it.error_code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.0).count() {
        0 => Ok(()),
        count => Err(ToolError(format!("the metadata lacks {count} of the topics; this needs Describe on all topics"))),
    }
}

fn addresses(metadata: &MetadataResponse) -> BTreeMap<BrokerId, String> {
    metadata.brokers.iter().map(|broker| (broker.node_id, servers::address(&broker.host, broker.port))).collect()
}

fn partitions_of(metadata: &MetadataResponse, node_id: BrokerId) -> BTreeMap<Key, Partition> {
    let own = broker_view::partitions(metadata).filter(|(_, partition)| partition.replica_nodes.contains(&node_id));
    let described = own.map(|(key, it)| {
        let (topic, partition) = key.clone();
        let replicas = it.replica_nodes.to_vec();
        (key, Partition { topic, partition, replicas, in_sync: it.isr_nodes.to_vec(), min_insync_replicas: 1 })
    });
    described.collect()
}

/// Keeps the in-sync replicas on which all replicas agree, and that have every committed record.
fn restrict(key: &Key, partition: &mut Partition, views: &BTreeMap<BrokerId, View>) {
    let seen = |id: &BrokerId| views.get(id)?.partitions.get(key);
    let all: Vec<_> = partition.replicas.iter().filter_map(seen).collect();
    let high_watermark = all.iter().filter_map(|it| it.high_watermark).max().unwrap_or(0);
    partition.min_insync_replicas = all.iter().map(|it| it.min_insync_replicas).max().unwrap_or(1);
    partition.in_sync.retain(|id| {
        let has_all_records = seen(id).and_then(|own| own.log_end).is_some_and(|end| end >= high_watermark);
        has_all_records && all.iter().all(|it| it.in_sync.contains(id))
    });
}
