//! The metadata source under a KRaft quorum: an observer that fetches the metadata log over the controller listener. A
//! combined node uses it too, and it works the same under Kedge and Apache Kafka controllers.
//!
//! A broker deletes or sets aside the replicas that its metadata lacks. So this source delivers only committed records,
//! in order, with each metadata transaction as a whole, and only from the log to which the broker's directories belong.
//! [`super::observer`] ensures the first three: it holds batches back until the high watermark has passed them. This
//! module ensures the last, with [`super::log_check`].
//!
//! The cluster ID does not identify a log, because controllers that are formatted again get the same one. Epochs and
//! offsets do not either, because a new log soon has the same ones. Each log therefore has an ID of its own, which is
//! checked in this order:
//!
//! - A starting broker delivers nothing until the check has accepted the log (`deliver`). It does not announce the
//!   leader before that either (`announce_leader`), because it would then register with the wrong quorum, and be given
//!   partitions there.
//! - The ID is stored in the log directories before the events are delivered, so that a broker with partitions from
//!   this log knows it after a crash. A slow or failed disk delays that by `STORE_TIMEOUT` at most, and the next start
//!   tries again.
//! - A running broker asks for the ID on every new connection (`connect`), since a new process at the same address may
//!   have another log. It accepts its own, or a recovery of it that has every change that it has applied. An Apache
//!   Kafka controller cannot be asked, so there only the records and the epochs are checked.
//!
//! If the leader lacks records that were committed, the source ends with [`SourceFault::Diverged`] and does not start
//! again from the beginning, which would apply the loss to the broker's replicas. A response that is merely damaged is
//! fetched again. A broker whose fetches keep failing while its heartbeats succeed asks to be fenced (`stall.rs`).
//!
//! `log/tests.rs` runs this source against scripted controllers. See also
//! `docs/decisions/quorum-recovery.md#the-id-of-a-metadata-log`.

use std::{
    collections::BTreeSet,
    ops::RangeInclusive,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use kedge_controller_shell::api::quorum::METADATA_TOPIC;
use kedge_metadata_state::{BrokerId, voters::VoterEndpoint};
use kedge_net::{
    blocking::{elsewhere, may_block},
    client::{ClientError, NodeConnection},
    connector::{SharedConnector, counted},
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
    time::{sleep, timeout},
};
use tracing::{debug, error, info, warn};

use super::{
    AppliedLog, MetadataSource, QuorumLeader, SnapshotId, SourceEvent, SourceFault,
    controllers::Controllers,
    lineage::{LineageTracker, SharedLineage},
    log_check::{LogCheck, OtherLog},
    log_id_files::LogIdFiles,
    metrics::MetadataMetrics,
    observer::{Observer, ObserverFault, Step},
};
use crate::log_id_api;

/// `controller.quorum.request.timeout.ms`.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(2000);
/// `controller.quorum.retry.backoff.ms`.
const RETRY_BACKOFF: Duration = Duration::from_millis(20);
/// How long a voter is waited for before the next one is asked as well, while no leader is known: far more than an answer takes.
const VOTER_HEAD_START: Duration = Duration::from_millis(200);
/// The pause after a damaged response. If the damage is on the leader's disk, the next response has it too.
const DAMAGE_BACKOFF: Duration = Duration::from_millis(200);
/// Pause after a log has been read to its end and is not this broker's.
const OTHER_LOG_BACKOFF: Duration = Duration::from_millis(500);
/// How long the metadata waits for a slow disk to store the ID of the log.
const STORE_TIMEOUT: Duration = Duration::from_secs(2);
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
    /// Opens the connections to them.
    pub connector: SharedConnector,
    /// Which log this broker follows.
    pub log_id_files: Arc<LogIdFiles>,
    /// Where the observer keeps the history of that log.
    pub lineage: SharedLineage,
    /// Where the observer records its measurements.
    pub metrics: Arc<MetadataMetrics>,
}

impl ObserverConfig {
    fn new_observer(&self) -> Observer {
        Observer::new(self.replica_id(), self.cluster_id.clone(), self.directory_id, self.voters.listener_name())
    }

    fn new_check(&self) -> LogCheck {
        LogCheck::new(self.node_id, self.log_id_files.expected(), self.log_id_files.position.clone())
    }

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
        let config = ObserverConfig { connector: counted(config.connector, config.metrics.channel.clone()), ..config };
        let (sender, events) = mpsc::channel(EVENTS_MAX);
        let observer = config.new_observer();
        let last = observer.delivered();
        let leader_seen = leader.subscribe();
        let task = tokio::spawn(async move {
            let mut follower = Follower {
                check: config.new_check(),
                lineage: LineageTracker::default(),
                other_logs: BTreeSet::new(),
                config,
                observer,
                leader,
                events: sender,
                said: None,
                behind: VotersBehind::default(),
                strangers: BTreeSet::new(),
            };
            while let Err(fault) = follower.follow().await {
                error!(%fault, "[MetadataLoader] cannot apply the metadata fetched from the quorum");
                follower.config.metrics.load_errors.fetch_add(1, Ordering::Relaxed);
                let reason = fault.to_string();
                let end = match fault {
                    // The damage happened in transit or on that leader's disk, so another fetch may succeed
                    // (KAFKA-18723).
                    ObserverFault::Damaged { .. }
                    | ObserverFault::Snapshot { .. }
                    | ObserverFault::SnapshotFooter(_) => {
                        follower.pause_after_failure(reason, DAMAGE_BACKOFF).await;
                        continue;
                    }
                    ObserverFault::Diverged(_) if !follower.check.is_accepted() => {
                        follower.lost_leader();
                        follower.pause_after_failure(reason, OTHER_LOG_BACKOFF).await;
                        continue;
                    }
                    ObserverFault::Diverged(_) | ObserverFault::OtherLog(_) => SourceFault::Diverged(reason),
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
    check: LogCheck,
    lineage: LineageTracker,
    /// The controllers that have been reported to have another log.
    other_logs: BTreeSet<BrokerId>,
    leader: Arc<watch::Sender<QuorumLeader>>,
    events: mpsc::Sender<SourceEvent>,
    /// The leader and leader epoch last written to the process log.
    said: Option<(Option<BrokerId>, i32)>,
    behind: VotersBehind,
    /// Voters that said that they are of another cluster.
    strangers: BTreeSet<BrokerId>,
}

/// The voters that have answered from another log, or with a leader epoch below the highest that was seen, since the
/// last successful fetch.
///
/// One such voter may be a deposed leader. But any majority has a voter that knows the latest epoch, so if a majority
/// is behind, the controllers were formatted again.
#[derive(Debug, Default)]
struct VotersBehind(BTreeSet<BrokerId>);

impl VotersBehind {
    /// Adds a voter. Returns true for the one that makes them a majority.
    fn are_most_with(&mut self, voter_id: BrokerId, n_voters: usize) -> bool {
        self.0.insert(voter_id) && self.0.len() == n_voters / 2 + 1
    }
}

/// None if the controller cannot be reached. Once the broker knows the ID of its log, it uses only controllers that continue that log.
async fn connect(
    config: &ObserverConfig,
    voter_id: BrokerId,
    address: &str,
    applied: Option<AppliedLog>,
) -> Option<Result<NodeConnection, OtherLog>> {
    let client_id = format!("raft-client-{}", config.node_id);
    let failed = |error: &ClientError| debug!(%error, voter_id, "cannot connect to a voter");
    let mut connection = NodeConnection::connect(&config.connector, address, &client_id, REQUEST_TIMEOUT)
        .await
        .inspect_err(failed)
        .ok()
        .map(|connection| if voter_id >= 0 { connection.meant_for(voter_id) } else { connection })?;
    if let Some(applied) = applied
        && let Some(response) = log_id_api::ask(&mut connection, REQUEST_TIMEOUT).await.inspect_err(failed).ok()?
    {
        // A controller without an ID may only be catching up.
        let found = response.metadata_log_id?;
        if !applied.continues_in(&found) {
            return Some(Err(OtherLog { expected: Some(applied.id), found: Some(found) }));
        }
    }
    Some(Ok(connection))
}

async fn fetch(connection: &mut NodeConnection, voter_id: BrokerId, request: &FetchRequest) -> Option<FetchResponse> {
    let answered = connection.call_newest(FETCH_VERSIONS, request, REQUEST_TIMEOUT).await;
    answered.inspect_err(|error| debug!(%error, voter_id, "fetch of the metadata log failed")).ok()
}

impl Follower {
    async fn follow(&mut self) -> Result<(), ObserverFault> {
        let mut connected: Option<(BrokerId, NodeConnection)> = None;
        loop {
            if self.check.is_accepted() {
                *self.config.metrics.observed.lock() = Some(self.observer.observed());
            }
            let leader_id = self.observer.leader().leader_id;
            let answer = match leader_id.and_then(|id| Some((id, self.config.voters.address_of_leader(id)?))) {
                Some((leader_id, address)) => {
                    connected = self.connect_to_leader(connected, leader_id, &address).await;
                    match connected.as_mut() {
                        Some((_, connection)) => {
                            self.announce_leader();
                            fetch(connection, leader_id, &self.observer.request()).await
                        }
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
                Step::Deliver(events) => self.deliver(events, target).await?,
                // The leader is announced once its connection has passed the check.
                Step::FollowLeader => {}
                Step::FetchSnapshot(snapshot_id) => match self.fetch_snapshot(connection, snapshot_id).await {
                    Ok(Some(file)) => {
                        let event = may_block(|| self.observer.on_snapshot(snapshot_id, &file))?;
                        self.learn_voters();
                        self.deliver(vec![event], target).await?;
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
                    self.note_behind(target, &reason).await;
                    self.pause_after_failure(reason, RETRY_BACKOFF).await;
                }
            }
        }
    }

    /// A closed connection would be opened again by itself, but the new process at that address may have another log.
    async fn connect_to_leader(
        &mut self,
        connected: Option<(BrokerId, NodeConnection)>,
        leader_id: BrokerId,
        address: &str,
    ) -> Option<(BrokerId, NodeConnection)> {
        if let Some((_, mut connection)) = connected.filter(|(node_id, _)| *node_id == leader_id)
            && connection.is_open().await
        {
            return Some((leader_id, connection));
        }
        match connect(&self.config, leader_id, address, self.check.applied()).await? {
            Ok(connection) => Some((leader_id, connection)),
            Err(other) => {
                self.note_other_log(leader_id, &other).await;
                None
            }
        }
    }

    /// Passes events on if they come from this broker's log.
    async fn deliver(&mut self, events: Vec<SourceEvent>, voter_id: BrokerId) -> Result<(), ObserverFault> {
        events.iter().for_each(|event| self.lineage.note(event));
        let was_accepted = self.check.is_accepted();
        let filter = || self.check.filter(events);
        let events = match if was_accepted { filter() } else { may_block(filter) } {
            Ok(events) => events,
            Err(other) if was_accepted => return Err(ObserverFault::OtherLog(other.to_string())),
            Err(other) => {
                if self.other_logs.insert(voter_id) {
                    warn!("not following controller {voter_id}: {other}");
                    self.report(SourceFault::OtherLog(other.to_string())).await;
                }
                self.lost_leader();
                sleep(OTHER_LOG_BACKOFF).await;
                return Ok(());
            }
        };
        if let Some(update) = self.check.accepted_id().and_then(|id| self.config.log_id_files.update_for(id)) {
            // The write goes on after the timeout, and reports its own failure.
            let _ = timeout(STORE_TIMEOUT, elsewhere(update)).await;
        }
        if self.check.is_accepted() {
            self.config.lineage.set(&self.lineage);
        }
        self.behind = VotersBehind::default();
        for event in events {
            self.send(event).await;
        }
        self.config.voters.stall().on_progress();
        Ok(())
    }

    /// The broker registers and sends its heartbeats there, so the leader's log has to be accepted first.
    fn announce_leader(&mut self) {
        let leader = self.observer.leader();
        if !self.check.is_accepted() || *self.leader.borrow() == leader {
            return;
        }
        // Until a successor is elected the other voters name the dead one, again and again.
        if self.said != Some((leader.leader_id, leader.leader_epoch)) {
            self.said = Some((leader.leader_id, leader.leader_epoch));
            info!(leader_id = leader.leader_id, leader_epoch = leader.leader_epoch, "following the metadata quorum");
        }
        self.leader.send_replace(leader);
    }

    async fn note_other_log(&mut self, voter_id: BrokerId, other: &OtherLog) {
        if self.other_logs.insert(voter_id) {
            warn!("not following controller {voter_id}: {other}");
        }
        self.note_behind(voter_id, &other.to_string()).await;
    }

    async fn note_behind(&mut self, voter_id: BrokerId, reason: &str) {
        // A controller that was removed may stay behind for good.
        let voters = self.config.voters.voters();
        if voters.contains_key(&voter_id) && self.behind.are_most_with(voter_id, voters.len()) {
            self.report(SourceFault::OtherLog(reason.to_owned())).await;
        }
    }

    async fn send(&self, event: SourceEvent) {
        // This fails only if the source was dropped, which aborts this task.
        let _ = self.events.send(event).await;
    }

    async fn report(&self, fault: SourceFault) {
        self.send(SourceEvent::Fault(fault)).await;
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

    /// Asks the voters who leads, in turn and soon all at once, so that one that hangs causes no delay. The first
    /// answer counts.
    async fn ask_voters(&mut self) -> Option<(FetchResponse, (BrokerId, NodeConnection))> {
        let voters = self.config.voters.candidates_in_turn();
        let mut to_ask = voters.iter();
        let mut asked = JoinSet::new();
        loop {
            let next = to_ask.next();
            if let Some((voter_id, address)) = next.cloned() {
                let (config, request) = (self.config.clone(), self.observer.request());
                let applied = self.check.applied();
                asked.spawn(async move {
                    Some(match connect(&config, voter_id, &address, applied).await? {
                        Ok(mut connection) => {
                            Ok((fetch(&mut connection, voter_id, &request).await?, (voter_id, connection)))
                        }
                        Err(other) => Err((voter_id, other)),
                    })
                });
            }
            tokio::select! {
                biased;
                answered = asked.join_next() => match answered {
                    Some(Ok(Some(Ok(found)))) => return Some(found),
                    Some(Ok(Some(Err((voter_id, other))))) => self.note_other_log(voter_id, &other).await,
                    // It cannot be reached, or fails.
                    Some(_) => {}
                    None => return None,
                },
                () = sleep(VOTER_HEAD_START), if next.is_some() => {}
            }
        }
    }

    fn lost_leader(&mut self) {
        if !self.check.is_accepted() || self.observer.delivered().metadata_offset < 0 {
            // Nothing was passed on yet, and the next controller may have another log, with lower epochs.
            self.observer = self.config.new_observer();
            self.check = self.config.new_check();
            self.lineage = LineageTracker::default();
            self.config.voters.forget();
        }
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
mod tests;
