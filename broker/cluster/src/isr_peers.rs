//! Before a controlled shutdown, a broker makes sure that the other members of its ISRs are alive.
//!
//! A broker that has lost power still counts as in sync until its session expires, and it may have lost the end of its
//! logs. If the other replicas shut down cleanly in that time, the controller removes them from the ISRs, and the dead
//! broker is left as the last member. It is then the one to be elected when it returns.
//!
//! Normally the comparison of logs makes that harmless: a replica that may have lost records does not lead until the
//! controller has compared its log with the others (`docs/decisions/durability.md#comparing-logs`). This wait is still
//! needed, because the comparison does not cover every case:
//!
//! - An Apache Kafka controller compares no logs, and a replica on Apache Kafka does not ask for it. Nor does a broker
//!   on which the comparison is turned off.
//! - With `min.insync.replicas=1`, Kafka's default, a replica that has merely crashed waits only for the replicas that
//!   are running, unless it knows that it has lost records. Those that shut down are not running.
//!
//! In these cases the shortened log leads, and the complete replicas truncate acknowledged records when they return.
//! Where the comparison does apply, the wait still keeps the leadership from being moved to a dead broker.
//!
//! The wait must come before the request for a controlled shutdown, because that request is what removes this broker
//! from the ISRs. It ends when every peer has answered or has been removed by the controller. After a timeout, the
//! caller stops without a controlled shutdown, and so stays in its ISRs until its own session ends. A peer can still
//! lose power just after it has answered, so this narrows the window and does not close it.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kedge_metadata_state::{BrokerId, Image};
use kedge_net::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
};
use kedge_protocol::messages::MetadataRequest;
use kedge_replica::ImageCell;
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use tracing::warn;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// Healthy brokers answer within this time.
const SHORT_WAIT: Duration = Duration::from_secs(1);

/// The brokers that share an ISR with this one.
pub struct IsrPeers<'a> {
    pub broker_id: BrokerId,
    pub image: &'a ImageCell,
    pub connector: &'a SharedConnector,
    pub listener_name: &'a str,
}

impl IsrPeers<'_> {
    /// Waits until each of them has answered or was removed by the controller. Returns false if that takes longer than `limit`.
    pub async fn await_alive_or_removed(&self, limit: Duration) -> bool {
        let rounds = async {
            // After a wait, the first answers are out of date.
            if self.ask_all().await > SHORT_WAIT {
                self.ask_all().await;
            }
        };
        timeout(limit, rounds).await.is_ok()
    }

    /// Returns how long it took.
    async fn ask_all(&self) -> Duration {
        let started = Instant::now();
        let mut silent = self.addresses(&self.image.load().image);
        let mut requests = JoinSet::new();
        for (broker_id, address) in silent.clone() {
            requests.spawn(ask_until_answered(self.connector.clone(), broker_id, address));
        }
        let mut has_warned = false;
        while !silent.is_empty() {
            if !has_warned && started.elapsed() > SHORT_WAIT {
                warn!("shutdown is waiting for brokers {:?} to respond or to leave the ISR", silent.keys());
                has_warned = true;
            }
            tokio::select! {
                Some(Ok(broker_id)) = requests.join_next() => drop(silent.remove(&broker_id)),
                () = sleep(RETRY_INTERVAL) => {
                    let remaining = self.addresses(&self.image.load().image);
                    silent.retain(|broker_id, _| remaining.contains_key(broker_id));
                }
            }
        }
        started.elapsed()
    }

    /// Leaves out the brokers that the controller already knows to be down.
    fn addresses(&self, image: &Image) -> BTreeMap<BrokerId, String> {
        let isrs = image.topics.partitions().map(|(_, _, partition)| &partition.isr);
        let members: BTreeSet<BrokerId> = isrs.filter(|isr| isr.contains(&self.broker_id)).flatten().copied().collect();
        let others = members.into_iter().filter(|member| *member != self.broker_id && image.cluster.is_active(*member));
        let address = |member| Some(image.cluster.brokers.get(&member)?.listener(self.listener_name)?.address());
        others.filter_map(|member| Some((member, address(member)?))).collect()
    }
}

async fn ask_until_answered(connector: SharedConnector, broker_id: BrokerId, address: String) -> BrokerId {
    while ask(&connector, &address).await.is_err() {
        sleep(RETRY_INTERVAL).await;
    }
    broker_id
}

/// Metadata rather than ApiVersions: a restarted broker does not answer it before a controller knows of the restart.
async fn ask(connector: &SharedConnector, address: &str) -> Result<(), ClientError> {
    let no_topics = MetadataRequest { topics: Some(Default::default()), ..Default::default() };
    let mut connection = NodeConnection::connect(connector, address, "kedge", REQUEST_TIMEOUT).await?;
    connection.call_newest(1..=12, &no_topics, REQUEST_TIMEOUT).await.map(drop)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kedge_metadata_state::{
        Authority, Dialect, Record, Uuid,
        image::{BrokerRegistration, Endpoint},
        records::{MetadataRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord},
    };
    use kedge_net::{
        connector::memory::MemoryNetwork,
        dispatch::ApiTable,
        listener::{self, ListenerShared},
    };
    use kedge_protocol::messages::MetadataResponse;
    use kedge_replica::{Published, SourceStamp};

    use super::*;

    fn cluster(isr: &[BrokerId]) -> Published {
        let topic_id = Uuid::from_bytes([7; 16]);
        let partition = PartitionRecord {
            topic_id,
            partition_id: 0,
            replicas: vec![1, 2, 3],
            isr: isr.to_vec(),
            ..Default::default()
        };
        let mut records: Vec<MetadataRecord> =
            vec![TopicRecord { name: "t".to_owned(), topic_id }.into(), partition.into()];
        for broker_id in 1..=3 {
            let record = RegisterBrokerRecord { broker_id, fenced: false, ..Default::default() };
            let host = format!("10.0.0.{broker_id}");
            let listeners = vec![Endpoint { listener_name: "L".to_owned(), host, port: 9092, security_protocol: 0 }];
            records
                .push(BrokerRegistration { listeners, ..BrokerRegistration::from_record(&record) }.to_record().into());
        }
        let image = Image::from_records(Dialect::ZOOKEEPER, records.into_iter().map(Record::Metadata)).unwrap();
        let stamp = SourceStamp { authority: Authority::ZooKeeper, controller_epoch: 1, metadata_offset: -1 };
        Published { image: Arc::new(image), stamp }
    }

    #[tokio::test(start_paused = true)]
    async fn a_shutdown_waits_only_while_a_silent_broker_shares_an_isr() {
        let network = MemoryNetwork::new(|| Duration::from_millis(1));
        let mut table = ApiTable::new();
        table.serve(0..=12, async |_, _: MetadataRequest| MetadataResponse::default().into());
        let incoming = network.listen(([10, 0, 0, 2], 9092).into()).unwrap();
        let _broker_2 = listener::start(incoming, ListenerShared::for_test("L", table)).unwrap();
        let connector = network.connector([10, 0, 0, 1].into());
        // Broker 3 is down. The ISR at first, the ISR after 9 s, and the seconds that broker 1 waits.
        let cases: [(&[BrokerId], &[BrokerId], u64); 4] =
            [(&[1, 2], &[1, 2], 0), (&[2, 3], &[2, 3], 0), (&[1, 2, 3], &[1, 2], 9), (&[1, 3], &[1, 3], 12)];
        for (first, later, seconds) in cases {
            let image = ImageCell::new(cluster(first));
            let peers = IsrPeers { broker_id: 1, image: &image, connector: &connector, listener_name: "L" };
            let started = Instant::now();
            let broker = async {
                assert_eq!(peers.await_alive_or_removed(Duration::from_secs(12)).await, seconds < 12);
                assert_eq!(started.elapsed().as_secs(), seconds, "{first:?}, then {later:?}");
            };
            let controller = async {
                sleep(Duration::from_secs(9)).await;
                image.store(cluster(later));
            };
            tokio::join!(broker, controller);
        }
    }
}
