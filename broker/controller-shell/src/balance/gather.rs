//! Asks every live broker what it holds, all at once, in the background.

use std::{collections::BTreeMap, time::Duration};

use kedge_balance::{
    BrokerLoad, DirectoryLoad, Room, Traffic,
    report::{BalanceRequest, BalanceResponse, Counted},
};
use kedge_metadata_state::{
    BrokerId, Image, TopicId, TopicIdPartition,
    image::{Endpoint, TopicsImage},
};
use kedge_net::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
    node_api,
};
use kedge_protocol::{
    ErrorCode,
    messages::{DescribeLogDirsRequest, DescribeLogDirsResponse},
};
use serde::{Deserialize, Serialize};
use tokio::{task::JoinSet, time::Instant};
use tracing::debug;

/// How long a broker may take to say what it holds.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The part of the node API that the balancer speaks with brokers.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Node<T> {
    Balance(T),
}

/// What a broker has reported about its load.
struct BrokerReport {
    broker_id: BrokerId,
    load: BrokerLoad,
    /// When it counted what; nothing if it is no Kedge.
    counted: Option<(Instant, Counted)>,
}

/// Questions to brokers under way.
pub(super) struct Gathering {
    connector: SharedConnector,
    listener_name: String,
    asked: JoinSet<Option<BrokerReport>>,
    /// What each broker counted last.
    counted: BTreeMap<BrokerId, (Instant, Counted)>,
    /// What came of it since it was taken.
    traffic: BTreeMap<TopicIdPartition, Traffic>,
    due: Instant,
    /// Brokers that were asked in this term.
    known: Vec<BrokerId>,
    has_been_complete: bool,
}

impl Gathering {
    pub(super) fn new(connector: SharedConnector, listener_name: String) -> Gathering {
        Gathering {
            connector,
            listener_name,
            asked: JoinSet::new(),
            counted: BTreeMap::new(),
            traffic: BTreeMap::new(),
            due: Instant::now(),
            known: Vec::new(),
            has_been_complete: false,
        }
    }

    /// Nobody is being asked.
    pub(super) fn is_over(&self) -> bool {
        self.asked.is_empty()
    }

    /// In this term every broker that was asked has answered once, or would not.
    pub(super) fn has_been_complete(&self) -> bool {
        self.has_been_complete
    }

    /// Asks all live brokers if it is time to, and at once when there is a new one.
    pub(super) fn begin_if_due(&mut self, image: &Image, interval: Duration) {
        let live = image.cluster.brokers.values().filter(|broker| broker.is_active());
        let address = |listeners| Endpoint::for_nodes(listeners, &self.listener_name).map(Endpoint::address);
        let live: Vec<_> = live.filter_map(|it| Some((it.broker_id, address(&it.listeners)?))).collect();
        let is_new = live.iter().any(|(id, _)| !self.known.contains(id));
        if !self.asked.is_empty() || Instant::now() < self.due && !is_new {
            return;
        }
        self.due = Instant::now() + interval;
        self.has_been_complete |= live.is_empty();
        self.known = live.iter().map(|(id, _)| *id).collect();
        for (broker_id, address) in live {
            let (connector, topics) = (self.connector.clone(), image.topics.clone());
            self.asked.spawn(async move {
                match ask(&connector, &address).await {
                    Ok(said) => {
                        let request = Node::Balance(BalanceRequest::Traffic);
                        let counted = match node_api::call(&connector, &address, &request, TIMEOUT).await {
                            Ok(Node::Balance(BalanceResponse::Traffic(counted))) => Some((Instant::now(), counted)),
                            _ => None,
                        };
                        Some(BrokerReport { broker_id, load: load(said, &topics), counted })
                    }
                    Err(problem) => {
                        debug!(broker_id, address, %problem, "[Balance] cannot get the replica sizes from a broker");
                        None
                    }
                }
            });
        }
    }

    /// The next answer, or none from a broker that did not give one; never, if nobody is asked. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<(BrokerId, BrokerLoad)> {
        let Some(answer) = self.asked.join_next().await else { return std::future::pending().await };
        self.has_been_complete |= self.asked.is_empty();
        let BrokerReport { broker_id, load, counted } = answer.ok().flatten()?;
        if let Some(now) = counted {
            if let Some(before) = self.counted.get(&broker_id) {
                self.traffic.extend(rates(before, &now));
            }
            self.counted.insert(broker_id, now);
        }
        Some((broker_id, load))
    }

    /// The traffic that was measured since this was called last.
    pub(super) fn take_traffic(&mut self) -> Vec<(TopicIdPartition, Traffic)> {
        std::mem::take(&mut self.traffic).into_iter().collect()
    }
}

/// Bytes a second between two counts. A partition that counts anew says nothing yet.
fn rates((then, before): &(Instant, Counted), (now, counted): &(Instant, Counted)) -> Vec<(TopicIdPartition, Traffic)> {
    let seconds = now.duration_since(*then).as_secs_f64().max(1.0);
    let mut rates = Vec::new();
    for (topic, partitions) in counted {
        let (Ok(topic_id), Some(before)) = (topic.parse::<TopicId>(), before.get(topic)) else { continue };
        let before: BTreeMap<i32, (u64, u64)> =
            before.iter().map(|(id, written, read)| (*id, (*written, *read))).collect();
        for (partition_id, written, read) in partitions {
            let since = |now: u64, then: u64| now.checked_sub(then).map(|bytes| bytes as f64 / seconds);
            let before = before.get(partition_id);
            let rate = before.and_then(|before| Some((since(*written, before.0)?, since(*read, before.1)?)));
            let at = TopicIdPartition { topic_id, partition_id: *partition_id };
            rates.extend(rate.map(|(written, read)| (at, Traffic { written, read })));
        }
    }
    rates
}

async fn ask(connector: &SharedConnector, address: &str) -> Result<DescribeLogDirsResponse, ClientError> {
    let mut connection = NodeConnection::connect(connector, address, "kedge-balance", TIMEOUT).await?;
    connection.call_newest(1..=4, &DescribeLogDirsRequest { topics: None }, TIMEOUT).await
}

fn load(said: DescribeLogDirsResponse, topics: &TopicsImage) -> BrokerLoad {
    let online = said.results.into_iter().filter(|directory| directory.error_code == ErrorCode::NONE.0);
    let directories = online.map(|directory| {
        let bytes = |bytes: i64| u64::try_from(bytes).ok();
        let room = bytes(directory.total_bytes).zip(bytes(directory.usable_bytes));
        let replicas =
            directory.topics.iter().filter_map(|topic| Some((*topics.by_name.get(&topic.name)?, &topic.partitions)));
        let mut replicas: Vec<(TopicIdPartition, u64)> = replicas
            .flat_map(|(topic_id, partitions)| {
                let at = move |partition_id| TopicIdPartition { topic_id, partition_id };
                partitions.iter().map(move |it| (at(it.partition_index), bytes(it.partition_size).unwrap_or(0)))
            })
            .collect();
        replicas.sort_unstable();
        // A log that moves to another directory of the same broker is there twice.
        replicas.dedup_by_key(|(at, _)| *at);
        DirectoryLoad { room: room.map(|(total, usable)| Room { total, usable }), replicas }
    });
    BrokerLoad { is_old: false, directories: directories.collect() }
}
