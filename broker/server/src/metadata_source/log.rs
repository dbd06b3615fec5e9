//! The source of a broker whose authority is a KRaft quorum: an observer of the metadata log, over the controller listener.
//!
//! Combined nodes observe the same way: one path, and the same one that Apache's quorum is followed on.

use std::{collections::BTreeSet, ops::RangeInclusive, sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use kedge_controller_shell::api::quorum::METADATA_TOPIC;
use kedge_metadata_state::{BrokerId, voters::VoterEndpoint};
use kedge_net::{
    blocking::may_block,
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
    limits::LARGE_MESSAGE_BYTES,
};
use kedge_protocol::{
    ErrorCode, Uuid,
    messages::{
        FetchRequest, FetchResponse, FetchSnapshotRequest,
        fetch_snapshot_request::{PartitionSnapshot, SnapshotId as WireSnapshotId, TopicSnapshot},
    },
    wire::Records,
};
use kedge_replica::SourceStamp;
use tokio::{
    sync::{mpsc, watch},
    task::{JoinHandle, JoinSet},
    time::sleep,
};
use tracing::{debug, error, info, warn};

use super::{
    MetadataSource, QuorumLeader, SnapshotId, SourceEvent, SourceFault,
    controllers::Controllers,
    observer::{Observer, ObserverFault, Step},
};

/// `controller.quorum.request.timeout.ms`.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(2000);
/// `controller.quorum.retry.backoff.ms`.
const RETRY_BACKOFF: Duration = Duration::from_millis(20);
/// How long a voter is waited for before the next one is asked as well, while no leader is known: far more than an answer takes.
const VOTER_HEAD_START: Duration = Duration::from_millis(200);
/// Pause after an answer that was damaged: what is damaged on the leader's disk comes the same way again.
const DAMAGE_BACKOFF: Duration = Duration::from_millis(200);
/// Events that may wait for the publisher; the observer pauses beyond.
const EVENTS_MAX: usize = 64;
/// Versions of Fetch that carry what an observer says; Apache 3.9 speaks 17 on the metadata log.
const FETCH_VERSIONS: RangeInclusive<i16> = 15..=17;
const FETCH_SNAPSHOT_VERSIONS: RangeInclusive<i16> = 0..=1;
const SNAPSHOT_STEP_BYTES: i32 = 1024 * 1024;
/// A snapshot larger than this is not a metadata snapshot.
const SNAPSHOT_MAX_BYTES: i64 = 2 << 30;
/// A leader does not track the progress of fetches with this replica ID.
const NO_REPLICA_ID: BrokerId = -1;

/// What is known of the leader before any voter has answered.
pub const NO_LEADER: QuorumLeader = QuorumLeader { leader_id: None, leader_epoch: 0 };

/// Who observes, and whom.
#[derive(Clone, Debug)]
pub struct ObserverConfig {
    /// This node.
    pub node_id: BrokerId,
    /// The cluster; a quorum of another one refuses us.
    pub cluster_id: String,
    /// Directory id of the metadata log directory.
    pub directory_id: Uuid,
    /// Where the voters are. The observer keeps this up to date.
    pub voters: Controllers,
    /// The way to them.
    pub connector: SharedConnector,
}

impl ObserverConfig {
    /// The replica ID in fetch requests.
    ///
    /// An Apache Kafka leader takes a fetch with a voter's ID as proof that the voter has stored the log up to that offset. The broker of a
    /// combined node has the ID of a voter but stores nothing, so it must fetch without an ID.
    fn replica_id(&self) -> BrokerId {
        if self.voters.may_be_voter(self.node_id) { NO_REPLICA_ID } else { self.node_id }
    }
}

/// A running observer.
#[derive(Debug)]
pub struct LogSource {
    events: mpsc::Receiver<SourceEvent>,
    leader: watch::Receiver<QuorumLeader>,
    task: JoinHandle<()>,
    last: SourceStamp,
    /// A final fault has been delivered.
    has_ended: bool,
}

impl LogSource {
    /// Starts to follow the log from its beginning.
    pub fn start(config: ObserverConfig) -> LogSource {
        LogSource::start_telling(config, Arc::new(watch::Sender::new(NO_LEADER)))
    }

    /// The same, telling who leads through a cell that outlives the source.
    pub fn start_telling(config: ObserverConfig, leader: Arc<watch::Sender<QuorumLeader>>) -> LogSource {
        let (sender, events) = mpsc::channel(EVENTS_MAX);
        let observer = Observer::new(
            config.replica_id(),
            config.cluster_id.clone(),
            config.directory_id,
            config.voters.listener_name(),
        );
        let last = observer.delivered();
        let leader_seen = leader.subscribe();
        let task = tokio::spawn(async move {
            let mut follower = Follower {
                config,
                observer,
                leader,
                events: sender,
                next_voter: 0,
                said: None,
                behind: VotersBehind::default(),
                strangers: BTreeSet::new(),
            };
            while let Err(fault) = follower.follow().await {
                error!(%fault, "[MetadataLoader] cannot apply the metadata fetched from the quorum");
                let reason = fault.to_string();
                let end = match fault {
                    // On the way, or on that leader's disk: another connection may bring it whole (KAFKA-18723).
                    ObserverFault::Damaged { .. }
                    | ObserverFault::Snapshot { .. }
                    | ObserverFault::SnapshotFooter(_) => {
                        follower.pause_after_failure(reason, DAMAGE_BACKOFF).await;
                        continue;
                    }
                    ObserverFault::Diverged(_) => SourceFault::Diverged(reason),
                    _ => SourceFault::Unreadable(reason),
                };
                follower.config.voters.stall().on_end();
                follower.report(end).await;
                return;
            }
        });
        LogSource { events, leader: leader_seen, task, last, has_ended: false }
    }

    /// Who leads the quorum, as the observer hears it.
    pub fn leader(&self) -> watch::Receiver<QuorumLeader> {
        self.leader.clone()
    }
}

#[async_trait]
impl MetadataSource for LogSource {
    async fn next(&mut self) -> SourceEvent {
        match self.events.recv().await {
            Some(event) => {
                self.last = match &event {
                    SourceEvent::Records { stamp, .. }
                    | SourceEvent::Image { stamp, .. }
                    | SourceEvent::CaughtUp { stamp } => *stamp,
                    SourceEvent::Fault(_) => self.last,
                };
                self.has_ended = matches!(&event, SourceEvent::Fault(fault) if fault.is_final());
                event
            }
            None if std::mem::replace(&mut self.has_ended, true) => std::future::pending().await,
            None => SourceEvent::Fault(SourceFault::Unreadable("the task that fetches it has ended".to_owned())),
        }
    }

    async fn stop(self: Box<Self>) -> SourceStamp {
        self.last
    }
}

impl Drop for LogSource {
    fn drop(&mut self) {
        self.task.abort();
    }
}

struct Follower {
    config: ObserverConfig,
    observer: Observer,
    leader: Arc<watch::Sender<QuorumLeader>>,
    events: mpsc::Sender<SourceEvent>,
    next_voter: usize,
    /// The leader and leader epoch last written to the process log.
    said: Option<(Option<BrokerId>, i32)>,
    behind: VotersBehind,
    /// Voters that said that they are of another cluster.
    strangers: BTreeSet<BrokerId>,
}

/// Voters that answered from a leader epoch below the highest that was seen, since the log went on.
///
/// One may be a leader that was deposed and does not hear of it. Of a majority at least one would know the highest epoch there was: if
/// none does, the controllers were formatted anew.
#[derive(Debug, Default)]
struct VotersBehind(BTreeSet<BrokerId>);

impl VotersBehind {
    /// Takes one in. True for the one that makes them a majority.
    fn are_most_with(&mut self, voter_id: BrokerId, n_voters: usize) -> bool {
        self.0.insert(voter_id) && self.0.len() == n_voters / 2 + 1
    }
}

async fn connect(config: &ObserverConfig, voter_id: BrokerId, address: &str) -> Option<NodeConnection> {
    let client_id = format!("raft-client-{}", config.node_id);
    NodeConnection::connect(&config.connector, address, &client_id, REQUEST_TIMEOUT)
        .await
        .inspect_err(|error| debug!(%error, voter_id, "cannot connect to a voter"))
        .ok()
        .map(|connection| if voter_id >= 0 { connection.meant_for(voter_id) } else { connection })
}

async fn fetch(connection: &mut NodeConnection, voter_id: BrokerId, request: &FetchRequest) -> Option<FetchResponse> {
    let answered = connection.call_newest(FETCH_VERSIONS, request, REQUEST_TIMEOUT).await;
    answered.inspect_err(|error| debug!(%error, voter_id, "fetch of the metadata log failed")).ok()
}

impl Follower {
    async fn follow(&mut self) -> Result<(), ObserverFault> {
        let mut connected: Option<(BrokerId, NodeConnection)> = None;
        loop {
            let leader_id = self.observer.leader().leader_id;
            let answer = match leader_id.and_then(|id| Some((id, self.config.voters.address_of_leader(id)?))) {
                Some((leader_id, address)) => {
                    if connected.as_ref().is_none_or(|(node_id, _)| *node_id != leader_id) {
                        connected =
                            connect(&self.config, leader_id, &address).await.map(|connection| (leader_id, connection));
                    }
                    match connected.as_mut() {
                        Some((_, connection)) => fetch(connection, leader_id, &self.observer.request()).await,
                        None => None,
                    }
                }
                None => {
                    let (answer, connection) = self.ask_voters().await.unzip();
                    connected = connection;
                    answer
                }
            };
            let (Some(answer), Some((target, connection))) = (answer, connected.as_mut()) else {
                connected = None;
                self.lost_leader();
                self.pause_after_failure("fetch: no response".to_owned(), RETRY_BACKOFF).await;
                continue;
            };
            let target = *target;
            self.note_answer(target, &answer);
            let is_large = self.observer.bytes_to_decode(&answer) >= LARGE_MESSAGE_BYTES;
            let on_fetch = || self.observer.on_fetch(answer);
            let step = if is_large { may_block(on_fetch) } else { on_fetch() }?;
            self.learn_voters();
            match step {
                Step::Deliver(events) => {
                    self.behind = VotersBehind::default();
                    for event in events {
                        if self.events.send(event).await.is_err() {
                            return Ok(());
                        }
                    }
                    self.config.voters.stall().on_progress();
                }
                Step::FollowLeader => {
                    let leader = self.observer.leader();
                    // Until a successor is elected the other voters name the dead one, again and again.
                    if self.said != Some((leader.leader_id, leader.leader_epoch)) {
                        self.said = Some((leader.leader_id, leader.leader_epoch));
                        info!(
                            leader_id = leader.leader_id,
                            leader_epoch = leader.leader_epoch,
                            "following the metadata quorum"
                        );
                    }
                    self.leader.send_replace(leader);
                }
                Step::FetchSnapshot(snapshot_id) => match self.fetch_snapshot(connection, snapshot_id).await {
                    Ok(Some(file)) => {
                        let event = may_block(|| self.observer.on_snapshot(snapshot_id, &file))?;
                        self.learn_voters();
                        if self.events.send(event).await.is_err() {
                            return Ok(());
                        }
                        self.behind = VotersBehind::default();
                        self.config.voters.stall().on_progress();
                    }
                    Ok(None) => {
                        self.pause_after_failure("the leader does not serve its snapshot".to_owned(), RETRY_BACKOFF)
                            .await;
                    }
                    Err(error) => {
                        debug!(%error, "fetch of a metadata snapshot failed");
                        connected = None;
                        self.pause_after_failure(format!("fetch of a snapshot: {error}"), RETRY_BACKOFF).await;
                    }
                },
                Step::Backoff(reason) => {
                    debug!(reason, target, "backing off before the next metadata fetch");
                    self.lost_leader();
                    self.pause_after_failure(reason, RETRY_BACKOFF).await;
                }
                Step::Behind(reason) => {
                    debug!(reason, target, "backing off before the next metadata fetch");
                    self.lost_leader();
                    // A controller that was removed may stay behind for good.
                    let voters = self.config.voters.voters();
                    if voters.contains_key(&target) && self.behind.are_most_with(target, voters.len()) {
                        self.report(SourceFault::OtherLog(reason.clone())).await;
                    }
                    self.pause_after_failure(reason, RETRY_BACKOFF).await;
                }
            }
        }
    }

    async fn report(&self, fault: SourceFault) {
        // If nobody listens any more, this task is about to be aborted.
        let _ = self.events.send(SourceEvent::Fault(fault)).await;
    }

    /// Every fetch that fails, in whatever way, ends here.
    async fn pause_after_failure(&self, reason: String, pause: Duration) {
        let has_stalled = self.config.voters.stall().on_failure();
        if has_stalled {
            self.report(SourceFault::Stalled(reason)).await;
        }
        sleep(pause).await;
    }

    /// Takes the leader's endpoint from a response, and warns once about a controller of another cluster.
    fn note_answer(&mut self, target: BrokerId, answer: &FetchResponse) {
        let controllers = &self.config.voters;
        for leader in &answer.node_endpoints {
            let Ok(port) = u16::try_from(leader.port) else { continue };
            let endpoint = VoterEndpoint { listener_name: String::new(), host: leader.host.clone(), port };
            controllers.learn_leader(leader.node_id, endpoint.address());
        }
        if answer.error_code == ErrorCode::INCONSISTENT_CLUSTER_ID.0 && self.strangers.insert(target) {
            let address = controllers.candidates().into_iter().find(|(id, _)| *id == target).unwrap_or_default().1;
            let (who, key) = match target {
                0.. => (format!("controller {target}"), "controller.quorum.voters"),
                _ => ("the controller".to_owned(), "controller.quorum.bootstrap.servers"),
            };
            warn!(
                "{who} at {address} does not belong to this node's cluster, {}. Check {key}, and that the controller was \
                 formatted with this cluster ID",
                self.config.cluster_id
            );
        }
    }

    fn learn_voters(&mut self) {
        if let Some(voters) = self.observer.take_new_voters().map(|voters| voters.addresses()) {
            info!(?voters, "read the voters of the metadata quorum from its log");
            self.config.voters.learn_voters(voters);
        }
    }

    /// Asks the voters who leads, in turn and soon all at once: one that is frozen holds nobody up. The first answer counts.
    async fn ask_voters(&mut self) -> Option<(FetchResponse, (BrokerId, NodeConnection))> {
        let voters = self.config.voters.candidates();
        let (before, from) = voters.split_at(self.next_voter % voters.len().max(1));
        self.next_voter += 1;
        let mut to_ask = from.iter().chain(before);
        let mut asked = JoinSet::new();
        loop {
            let next = to_ask.next();
            if let Some((voter_id, address)) = next.cloned() {
                let (config, request) = (self.config.clone(), self.observer.request());
                asked.spawn(async move {
                    let mut connection = connect(&config, voter_id, &address).await?;
                    Some((fetch(&mut connection, voter_id, &request).await?, (voter_id, connection)))
                });
            }
            tokio::select! {
                biased;
                answered = asked.join_next() => match answered {
                    Some(Ok(Some(found))) => return Some(found),
                    // It cannot be reached, or fails.
                    Some(_) => {}
                    None => return None,
                },
                () = sleep(VOTER_HEAD_START), if next.is_some() => {}
            }
        }
    }

    fn lost_leader(&mut self) {
        self.observer.forget_leader();
        self.leader.send_if_modified(|leader| leader.leader_id.take().is_some());
    }

    /// Fetches a snapshot piece by piece; none if the leader no longer has it or no longer leads.
    async fn fetch_snapshot(
        &self,
        connection: &mut NodeConnection,
        snapshot_id: SnapshotId,
    ) -> Result<Option<Bytes>, ClientError> {
        let mut file = BytesMut::new();
        loop {
            let partition = PartitionSnapshot {
                partition: 0,
                current_leader_epoch: self.observer.leader().leader_epoch,
                snapshot_id: WireSnapshotId { end_offset: snapshot_id.end_offset, epoch: snapshot_id.leader_epoch },
                position: file.len() as i64,
                replica_directory_id: self.config.directory_id,
            };
            let request = FetchSnapshotRequest {
                cluster_id: Some(self.config.cluster_id.clone()),
                replica_id: self.config.replica_id(),
                max_bytes: SNAPSHOT_STEP_BYTES,
                topics: vec![TopicSnapshot { name: METADATA_TOPIC.to_owned(), partitions: vec![partition] }],
            };
            let response = connection.call_newest(FETCH_SNAPSHOT_VERSIONS, &request, REQUEST_TIMEOUT).await?;
            let Some(piece) = response.topics.into_iter().flat_map(|topic| topic.partitions).next() else {
                return Ok(None);
            };
            if response.error_code != 0 || piece.error_code != 0 {
                debug!(error = ErrorCode(piece.error_code).name(), "the FetchSnapshot request was rejected");
                return Ok(None);
            }
            if piece.size > SNAPSHOT_MAX_BYTES || piece.position != file.len() as i64 {
                return Err(ClientError::Protocol(format!(
                    "unexpected snapshot chunk at position {} of a snapshot of {} bytes",
                    piece.position, piece.size
                )));
            }
            match piece.unaligned_records {
                Some(Records::Bytes(bytes)) if !bytes.is_empty() => file.extend_from_slice(&bytes),
                _ if file.len() as i64 >= piece.size => {}
                _ => return Err(ClientError::Protocol("the snapshot chunk is empty".to_owned())),
            }
            if file.len() as i64 >= piece.size {
                return Ok(Some(file.freeze()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        collections::BTreeMap,
        net::SocketAddr,
        sync::atomic::{AtomicBool, Ordering},
    };

    use kedge_metadata_state::records::{MetadataRecord, NoOpRecord};
    use kedge_net::{
        connector::{self, memory::MemoryNetwork},
        dispatch::ApiTable,
        listener::{self, ListenerShared, RunningListener},
    };
    use kedge_protocol::{
        batch::BatchBuilder,
        messages::{
            BrokerHeartbeatRequest, BrokerHeartbeatResponse,
            fetch_response::{FetchableTopicResponse, LeaderIdAndEpoch, PartitionData},
        },
    };
    use kedge_replica::link::{ControllerLink as _, Heartbeat};
    use parking_lot::Mutex;
    use tokio::{net::TcpListener, time::timeout};

    use super::*;
    use crate::controller_link::kraft::KRaftLink;

    fn batch(base_offset: i64, frame: &[u8]) -> Bytes {
        let mut builder = BatchBuilder::new(base_offset).partition_leader_epoch(1);
        builder.append(0, None, Some(frame), &[]);
        builder.build()
    }

    fn no_op() -> Vec<u8> {
        let mut frame = Vec::new();
        MetadataRecord::NoOp(NoOpRecord::default()).encode_frame(0, &mut frame).unwrap();
        frame
    }

    /// The APIs of a controller that answers each fetch by its offset.
    fn fetches(answer: impl Fn(i64) -> PartitionData + Send + Sync + 'static) -> ApiTable {
        let mut apis = ApiTable::new();
        apis.serve(FETCH_VERSIONS, move |_, request: FetchRequest| {
            let partition = answer(request.topics[0].partitions[0].fetch_offset);
            let topic = FetchableTopicResponse { partitions: vec![partition], ..Default::default() };
            let response = FetchResponse { responses: vec![topic].into(), ..Default::default() };
            async move { response.into() }
        });
        apis
    }

    async fn voter(apis: ApiTable) -> RunningListener {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        listener::start(socket, ListenerShared::for_test("CONTROLLER", apis)).unwrap()
    }

    fn observe<const N: usize>(voters: [(BrokerId, SocketAddr); N]) -> LogSource {
        LogSource::start(ObserverConfig {
            node_id: 7,
            cluster_id: "c".to_owned(),
            directory_id: Uuid::ZERO,
            connector: connector::plain(),
            voters: BTreeMap::from(voters.map(|(node_id, address)| (node_id, address.to_string()))).into(),
        })
    }

    /// Its kernel takes the connection and the request, and nothing comes back: each search for the leader took as long as that.
    #[tokio::test]
    async fn a_voter_that_is_frozen_does_not_hold_up_the_others() {
        let frozen = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let well = fetches(|_| PartitionData {
            current_leader: LeaderIdAndEpoch { leader_id: 2, leader_epoch: 1 },
            high_watermark: 0,
            ..Default::default()
        });
        let well = voter(well).await;
        let mut source = observe([(1, frozen.local_addr().unwrap()), (2, well.local_address)]);
        let event = timeout(REQUEST_TIMEOUT, source.next()).await.expect("sooner than the frozen one is given up");
        assert!(matches!(event, SourceEvent::CaughtUp { .. }), "{event:?}");
    }

    /// The observer ended at the first batch with a wrong CRC, and the broker led on for good with its last image.
    #[tokio::test]
    async fn a_damaged_answer_is_asked_for_again_and_an_unreadable_record_is_the_end() {
        let whole = batch(0, &no_op());
        let mut damaged = whole.to_vec();
        *damaged.last_mut().unwrap() ^= 1;
        // The first one is only read for who leads.
        let answers = [Bytes::new(), damaged.into(), whole, batch(1, b"no record")];
        let answers = Mutex::new(answers.into_iter());
        let apis = fetches(move |fetch_offset| PartitionData {
            current_leader: LeaderIdAndEpoch { leader_id: 1, leader_epoch: 1 },
            high_watermark: fetch_offset + 1,
            records: answers.lock().next().map(Records::Bytes),
            ..Default::default()
        });
        let voter = voter(apis).await;
        let mut source = observe([(1, voter.local_address)]);
        let mut next = async || timeout(Duration::from_secs(20), source.next()).await.expect("it goes on");
        let event = next().await;
        assert!(matches!(&event, SourceEvent::Records { stamp, .. } if stamp.metadata_offset == 0), "{event:?}");
        assert!(matches!(next().await, SourceEvent::CaughtUp { .. }));
        let end = next().await;
        assert!(
            matches!(&end, SourceEvent::Fault(SourceFault::Unreadable(why)) if why.contains("offset 1")),
            "{end:?}"
        );
    }

    /// The controller saw a healthy broker, and gave it partitions that it never heard of.
    #[tokio::test(start_paused = true)]
    async fn a_broker_asks_to_be_fenced_while_it_cannot_fetch_from_a_controller_that_answers_heartbeats() {
        let is_damaged = Arc::new(AtomicBool::new(true));
        let serves_damage = is_damaged.clone();
        let mut apis = fetches(move |fetch_offset| {
            let mut records = batch(fetch_offset, &no_op()).to_vec();
            *records.last_mut().unwrap() ^= u8::from(serves_damage.load(Ordering::Relaxed));
            PartitionData {
                current_leader: LeaderIdAndEpoch { leader_id: 1, leader_epoch: 1 },
                high_watermark: fetch_offset + 1,
                records: Some(Records::Bytes(records.into())),
                ..Default::default()
            }
        });
        apis.serve(0..=1, |_, request: BrokerHeartbeatRequest| async move {
            BrokerHeartbeatResponse { is_fenced: request.want_fence, ..Default::default() }.into()
        });
        let network = MemoryNetwork::new(|| Duration::from_millis(1));
        let incoming = network.listen(([10, 0, 0, 1], 9093).into()).unwrap();
        let _controller = listener::start(incoming, ListenerShared::for_test("CONTROLLER", apis)).unwrap();
        let connector = network.connector([10, 0, 0, 7].into());
        let voters = Controllers::from(BTreeMap::from([(1, "10.0.0.1:9093".to_owned())]));
        let mut source = LogSource::start(ObserverConfig {
            node_id: 7,
            cluster_id: "c".to_owned(),
            directory_id: Uuid::ZERO,
            connector: connector.clone(),
            voters: voters.clone(),
        });
        let time_limit = Duration::from_secs(9);
        let link = KRaftLink::start(7, "c".to_owned(), voters, source.leader(), connector, time_limit, time_limit);
        let is_fenced = async || {
            sleep(Duration::from_secs(2)).await;
            let heartbeat = Heartbeat {
                current_metadata_offset: -1,
                want_fence: false,
                want_shut_down: false,
                offline_log_dirs: Vec::new(),
            };
            link.heartbeat(heartbeat).await.unwrap().is_fenced
        };
        let mut fenced = Vec::new();
        for _ in 0..10 {
            fenced.push(is_fenced().await);
        }
        assert_eq!(fenced.iter().position(|is_fenced| *is_fenced), Some(9), "15 s after the first heartbeat");
        let event = source.next().await;
        assert!(
            matches!(&event, SourceEvent::Fault(SourceFault::Stalled(why)) if why.contains("corrupt")),
            "{event:?}"
        );

        is_damaged.store(false, Ordering::Relaxed);
        assert!(matches!(source.next().await, SourceEvent::Records { .. }));
        assert!(!is_fenced().await);
    }

    /// Apache Kafka counted the broker's fetches as acknowledgements of the voter, and committed records that the voter did not have.
    #[tokio::test]
    async fn the_broker_of_a_combined_node_does_not_fetch_in_the_name_of_its_voter() {
        for (voter_id, expected) in [(1, 7), (7, NO_REPLICA_ID)] {
            let (sender, mut replica_ids) = mpsc::channel(1);
            let mut apis = ApiTable::new();
            apis.serve(FETCH_VERSIONS, move |_, request: FetchRequest| {
                let _ = sender.try_send(request.replica_state.replica_id);
                async { FetchResponse::default().into() }
            });
            let voter = voter(apis).await;
            let _source = observe([(voter_id, voter.local_address)]);
            assert_eq!(timeout(Duration::from_secs(20), replica_ids.recv()).await.unwrap(), Some(expected));
        }
    }

    #[test]
    fn a_deposed_leader_alone_does_not_make_another_log() {
        let mut behind = VotersBehind::default();
        assert!(![3000, 3000, 3000].into_iter().any(|voter_id| behind.are_most_with(voter_id, 3)));
        assert!(behind.are_most_with(3001, 3));
        assert!(!behind.are_most_with(3002, 3), "told once");
        assert!(VotersBehind::default().are_most_with(1, 1));
    }
}
