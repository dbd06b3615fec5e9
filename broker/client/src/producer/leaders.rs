//! The producer's connections to the leaders of its topic.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use kedge_net::client::PipelinedConnection;
use kedge_protocol::ErrorCode;
use tokio::time::Instant;

use super::accumulator::Batch;
use crate::{
    Error,
    admin::AdminClient,
    peer::{Peer, PeerError},
};

/// From version 12 on, a Produce request adds its partitions to the transaction (KIP-890).
const PRODUCE_VERSION_MAX: i16 = 11;

/// A broker that leads some of the partitions.
pub(super) struct Leader {
    broker_id: i32,
    pub(super) connection: PipelinedConnection,
    pub(super) partitions: VecDeque<usize>,
    /// The requests in flight, oldest first, each with its deadline.
    pub(super) in_flight: VecDeque<(Instant, Vec<Batch>)>,
    /// The broker reads no request until this time, because a quota was exceeded.
    pub(super) throttled_until: Instant,
}

impl Leader {
    pub(super) fn throttle(&mut self, throttle_time_ms: i32) {
        let Ok(throttle_time_ms @ 1..) = u64::try_from(throttle_time_ms) else { return };
        let throttle_time = Duration::from_millis(throttle_time_ms);
        self.throttled_until = Instant::now() + throttle_time;
        self.in_flight.iter_mut().for_each(|(deadline, _)| *deadline += throttle_time);
    }
}

#[derive(Default)]
pub(super) struct Leaders {
    pub(super) connected: Vec<Leader>,
    /// The partitions that have no connected leader.
    pub(super) offline: VecDeque<usize>,
    /// It is fixed when the topic is first found, so that a key stays in its partition.
    pub(super) partition_count: usize,
    /// Why the topic or some of its partitions cannot be written.
    pub(super) problem: Option<String>,
    /// A leader that rejects the credentials only makes its partitions offline.
    pub(super) tolerates_refusals: bool,
    /// The last warning, which is not repeated.
    pub(super) warned: String,
}

impl Leaders {
    /// Asks for the metadata once, and connects to the leaders that it names. No request may be in flight. An error means that
    /// another try would not help.
    pub(super) async fn refresh(
        &mut self,
        client: &mut AdminClient,
        client_id: &str,
        topic: &str,
    ) -> Result<(), Error> {
        let mut earlier = std::mem::take(&mut self.connected);
        earlier.retain(|leader| !leader.connection.is_session_over());
        self.problem = None;
        self.offline.clear();
        for (broker_id, partitions) in self.look_up(client, topic).await? {
            if let Some(at) = earlier.iter().position(|leader| leader.broker_id == broker_id) {
                self.connected.push(Leader { partitions, ..earlier.swap_remove(at) });
                continue;
            }
            let Some(address) = client.brokers().get(&broker_id) else {
                self.problem.get_or_insert_with(|| format!("Partition {} has no leader", partitions[0]));
                self.offline.extend(partitions);
                continue;
            };
            match Peer::connect(&client.connector, address, client_id).await {
                Err(PeerError::Connection(error)) if self.tolerates_refusals || !error.is_refusal() => {
                    self.problem = Some(format!("Node {broker_id} ({address}) cannot be reached ({error})"));
                    self.offline.extend(partitions);
                }
                peer => {
                    let connection = peer?.into_pipelined(PRODUCE_VERSION_MAX)?;
                    let in_flight = VecDeque::new();
                    self.connected.push(Leader {
                        broker_id,
                        connection,
                        partitions,
                        in_flight,
                        throttled_until: Instant::now(),
                    });
                }
            }
        }
        if let Some(problem) = self.problem.as_ref().filter(|problem| **problem != self.warned) {
            eprintln!("WARN {problem}; retrying");
            self.warned.clone_from(problem);
        }
        Ok(())
    }

    /// The topic's partitions, grouped by leader ID. The ID is -1 if the leader is unknown.
    async fn look_up(
        &mut self,
        client: &mut AdminClient,
        topic: &str,
    ) -> Result<BTreeMap<i32, VecDeque<usize>>, Error> {
        let found = match client.metadata_that_may_create(Some(&[topic.to_owned()]), true).await {
            Ok(metadata) => metadata.topics.into_iter().next().unwrap_or_default(),
            // The cluster may become reachable again before the records expire.
            Err(error @ (Error::NoNode(_) | Error::Request { .. })) if self.partition_count > 0 => {
                self.problem = Some(error.to_string());
                Default::default()
            }
            Err(error) => return Err(error),
        };
        let code = ErrorCode(found.error_code);
        // An auto-created topic may lack brokers only while one restarts.
        if code != ErrorCode::NONE && !code.is_retriable() && code != ErrorCode::INVALID_REPLICATION_FACTOR {
            return Err(Error::Produce(format!("{}: {topic}", code.name())));
        }
        if code != ErrorCode::NONE {
            self.problem = Some(format!("Error while fetching metadata : {{{topic}={}}}", code.name()));
        }
        if self.partition_count == 0 {
            self.partition_count = found.partitions.len();
        }
        let leader_ids: BTreeMap<i32, i32> =
            found.partitions.iter().map(|it| (it.partition_index, it.leader_id)).collect();
        let mut by_leader: BTreeMap<i32, VecDeque<usize>> = BTreeMap::new();
        for partition in 0..self.partition_count {
            by_leader
                .entry(leader_ids.get(&(partition as i32)).copied().unwrap_or(-1))
                .or_default()
                .push_back(partition);
        }
        Ok(by_leader)
    }
}
