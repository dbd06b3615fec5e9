//! Finds a broker's partitions, and their in-sync replicas.
//!
//! A broker's metadata can be out of date: a replica that has just failed is still in the ISR, and before Kafka 2.7 it takes up to a
//! minute until a smaller ISR shows. So every replica's broker is asked, and the least favorable answer counts.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::{StreamExt as _, future::join_all, stream::FuturesUnordered};
use kedge_client::tool::ToolError;
use kedge_collector::link::{self, Link, addresses};
use kedge_health::{
    cluster::proves_life,
    facts::{Failure, FailureKind},
};
use kedge_metadata_state::BrokerId;
use kedge_migration::node_report::Topic;
use kedge_net::connector::SharedConnector;
use tokio::time::sleep;

use super::{
    BROKER_LIMIT,
    broker_view::{self, Key, View},
    verdict::{Broker, Partition},
};

/// Each of the first bootstrap servers gets this head start over the next one. So their order counts, but one that is frozen costs no more.
const HEAD_START: Duration = Duration::from_millis(300);
const HEAD_STARTS_MAX: u32 = 5;

/// A connection to the node itself if it answers as a broker, or else to a bootstrap server.
pub(super) struct Cluster {
    connector: SharedConnector,
    pub(super) link: Link,
    is_the_node: bool,
}

impl Cluster {
    pub(super) async fn connect(
        connector: &SharedConnector,
        bootstrap: &[String],
        node_id: BrokerId,
    ) -> Result<Cluster, ToolError> {
        let open =
            async |address: &str, is_the_node, delay| -> Result<(Cluster, BTreeMap<BrokerId, String>), Failure> {
                sleep(delay).await;
                let mut link = Link::open(connector, address, BROKER_LIMIT).await?;
                let brokers = addresses(&link.metadata(Some(&BTreeSet::new())).await?);
                Ok((Cluster { connector: connector.clone(), link, is_the_node }, brokers))
            };
        let delays = (0..).map(|index: u32| HEAD_START * index.min(HEAD_STARTS_MAX));
        let mut attempts =
            FuturesUnordered::from_iter(bootstrap.iter().zip(delays).map(|(at, delay)| open(at, false, delay)));
        let mut errors = Vec::new();
        while let Some(attempt) = attempts.next().await {
            let Ok((first, mut brokers)) = attempt.map_err(|failure| errors.push(failure.text)) else { continue };
            drop(attempts);
            let Some(own_address) = brokers.remove(&node_id) else { return Ok(first) };
            // Fall back to the bootstrap server if the node does not answer: a broker that hangs is a common reason for a restart.
            return Ok(open(&own_address, true, Duration::ZERO).await.map_or(first, |(own, _)| own));
        }
        Err(ToolError(format!("no bootstrap server answers: {}", errors.join("; "))))
    }

    /// None if the node is neither a live broker nor a replica.
    pub(super) async fn read_broker(mut self, node_id: BrokerId) -> Result<Option<Broker>, ToolError> {
        let all = self.link.metadata(None).await.map_err(ToolError::new)?;
        let mut addresses = addresses(&all);
        // If all brokers are fenced, Kedge lists itself, except in a response without topics.
        let is_fenced = addresses.len() == 1
            && self.link.metadata(Some(&BTreeSet::new())).await.map_err(ToolError::new)?.brokers != all.brokers;
        if addresses.is_empty() || is_fenced {
            return Err(ToolError(format!("{} has no metadata yet, or all brokers are fenced", self.link.address())));
        }
        let topics = link::topics(&all);
        let mut partitions = partitions_of(&topics, node_id);
        let is_in_an_isr = partitions.values().any(|it| proves_life(&it.in_sync) && it.in_sync.contains(&node_id));
        let mut is_alive = addresses.contains_key(&node_id) || is_in_an_isr;
        if partitions.is_empty() && !is_alive {
            return Ok(None);
        }
        if self.is_the_node {
            check_that_no_topic_is_hidden(&mut self.link, &topics).await?;
        } else if is_alive {
            // The node's topics that are still available have a replica on another broker.
            addresses.remove(&node_id);
            let links =
                join_all(addresses.values().map(|address| Link::open(&self.connector, address, BROKER_LIMIT))).await;
            for mut link in links.into_iter().flatten() {
                check_that_no_topic_is_hidden(&mut link, &topics).await?;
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
                Err(error) if error.is_silence() => silent.push(format!("Broker {broker_id} does not answer: {error}")),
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

async fn check_that_no_topic_is_hidden(link: &mut Link, listed: &[Topic]) -> Result<(), ToolError> {
    let log_dirs = match link.log_dirs().await {
        // Kafka 0.11 has no DescribeLogDirs.
        Err(failure) if failure.kind == FailureKind::NotServed => return Ok(()),
        answer => answer.map_err(ToolError::new)?,
    };
    link.check_that_no_topic_is_hidden(listed, link::stored_topics(&log_dirs)).await.map_err(ToolError::new)
}

fn partitions_of(topics: &[Topic], node_id: BrokerId) -> BTreeMap<Key, Partition> {
    let own = broker_view::partitions(topics).filter(|(_, partition)| partition.replicas.contains(&node_id));
    let described = own.map(|(key, it)| {
        let (topic, partition) = key.clone();
        let (replicas, in_sync) = (it.replicas.clone(), it.in_sync.clone());
        (key, Partition { topic, partition, replicas, in_sync, min_insync_replicas: 1 })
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
