//! A replica fetcher: a task that fetches from one leader for partitions that this broker follows there.
//!
//! A fetcher keeps no offsets: where a fetch starts is where the partition's log ends now, with the epoch of its last record, so
//! truncation (the leader's DivergingEpoch, KIP-595) is just an earlier start of the next fetch. An answer is applied under the
//! partition's change lock and only if it still follows in the epoch that the request was built with; partitions therefore come and
//! go while a request is on its way. Where a fetch cannot tell, [`alignment`] does.
//!
//! A round looks at the partitions that came, went or moved, and at a few of the others in turn; only a new session takes
//! everything.

mod alignment;

use std::{
    collections::BTreeMap,
    future::poll_fn,
    pin::pin,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use kedge_log::{EpochEndOffset, LogError};
use kedge_metadata_state::{Authority, BrokerId, TopicIdPartition};
use kedge_metrics::Meter;
use kedge_net::{
    blocking::{may_block, may_hang},
    client::{ClientError, NodeConnection},
    node_api,
};
use kedge_protocol::{
    ApiKey, ErrorCode, Message,
    messages::{
        FetchRequest, FetchResponse,
        fetch_request::{FetchPartition, FetchTopic, ForgottenTopic, ReplicaState},
        fetch_response::PartitionData,
    },
    wire::Records,
};
use parking_lot::{Mutex, MutexGuard};
use tokio::{sync::watch, time::Instant};
use tracing::{info, warn};

use super::{
    config::ReplicaConfig,
    context::ReplicaContext,
    fetchers::{FetcherKey, FetcherTable},
    followed::{FollowedSet, backoff},
    follower_session::{FollowerSession, SessionRequest},
    metrics::ReplicaMetrics,
    pace::{Pace, REST_MAX},
    partition::{FollowPosition, Partition},
    protocol::{FETCH_VERSION_REPLICA_STATE, FETCH_VERSION_TOPIC_IDS},
};

/// That of Kafka 0.11. Older leaders know no leader epochs: they are refused, with a line in the log.
const FETCH_VERSION_MIN: i16 = 5;
/// From here on a leader tells where logs diverge.
const FETCH_VERSION_DIVERGING_EPOCH: i16 = 12;
/// How long a leader may take to hear of a new topic.
const IDS_TIMEOUT: Duration = Duration::from_secs(5);
/// How many times within `replica.lag.time.max.ms` each idle partition is looked at, as far as [`crate::sweep::period_of_looks`]
/// allows.
const LOOKS_PER_LAG: u32 = 10;
/// When partitions are added while a long fetch is out, how long its answer is still waited for before the connection is dropped:
/// otherwise the new partitions would stand still for up to `replica.fetch.wait.max.ms`.
const INTERRUPT_GRACE: Duration = Duration::from_millis(20);
/// For how long fetches are then left alone. The next one has to connect and to name everything: if it was cut short as well, and the
/// one after it, nothing would be replicated while topics are created.
const INTERRUPT_INTERVAL: Duration = Duration::from_secs(5);
/// How long the leader may hold a fetch during that time. A failover adds its partitions in several steps.
const SHORT_FETCH_WAIT: Duration = Duration::from_millis(50);
/// The longest pause of a partition whose log directory is full. Each try downloads records that it may have to drop.
const DISK_FULL_BACKOFF: Duration = Duration::from_secs(5);
/// Bytes of records that take milliseconds to check and write.
const MANY_BYTES: usize = 256 << 10;
/// Largest response to a fetch that fills replicas: it shares disks and network with others.
const FILLING_BYTES_MAX: i32 = 2 << 20;
/// Replicas recover for as long as none of them has been seen idle for this.
const RECOVERY_PAUSE_MAX: Duration = Duration::from_millis(500);

/// What all fetchers of a broker share.
pub(super) struct Shared {
    context: Arc<ReplicaContext>,
    pub(super) config: ReplicaConfig,
    begun: Instant,
    /// When a replica that is not to be filled took in what it lacked, in milliseconds since `begun`.
    recovered_at_ms: AtomicU64,
}

impl Shared {
    pub(super) fn new(context: Arc<ReplicaContext>, config: ReplicaConfig) -> Shared {
        Shared { context, config, begun: Instant::now(), recovered_at_ms: AtomicU64::new(0) }
    }

    fn note_recovery(&self) {
        self.recovered_at_ms.store(self.begun.elapsed().as_millis() as u64 + 1, Ordering::Relaxed);
    }

    /// A replica that fell out of the ISR is coming back: it goes first.
    fn is_recovering(&self) -> bool {
        let at_ms = self.recovered_at_ms.load(Ordering::Relaxed);
        at_ms > 0 && self.begun.elapsed() < Duration::from_millis(at_ms) + RECOVERY_PAUSE_MAX
    }
}

/// What the leader was sent about a partition.
#[derive(Clone)]
struct FollowerRequest {
    partition: Arc<Partition>,
    leader_epoch: i32,
    position: FollowPosition,
}

impl PartialEq for FollowerRequest {
    fn eq(&self, other: &FollowerRequest) -> bool {
        let key = |asked: &FollowerRequest| (asked.leader_epoch, asked.position);
        Arc::ptr_eq(&self.partition, &other.partition) && key(self) == key(other)
    }
}

/// What has changed since the last request: where to fetch from, or no more.
type Changes = Vec<(TopicIdPartition, Option<FollowerRequest>)>;

pub(super) struct Fetcher {
    shared: Arc<Shared>,
    leader: BrokerId,
    /// Set if this fetcher fills the replicas that a reassignment adds. It passes them there once they have caught up.
    hand_over: Option<Weak<Mutex<FetcherTable>>>,
    client_id: String,
    followed: Mutex<FollowedSet<Arc<Partition>, Instant>>,
    /// Counts additions and the stop.
    changes: watch::Sender<u64>,
    is_stopped: AtomicBool,
    /// Rises when its task begins to run and when it stops to wait, so it is odd while the task runs.
    turns: AtomicU64,
    /// Its value when [`Fetcher::is_stuck`] was last called.
    turns_seen: AtomicU64,
    /// Where the next request starts, so that a full response does not starve the partitions behind it.
    first: Mutex<Option<TopicIdPartition>>,
    /// The leader lists the versions that go by id, and knows no id: its controller's `inter.broker.protocol.version` is below 2.8.
    knows_no_ids: AtomicBool,
    /// Its fetch requests. As in Kafka, those that fail count too.
    pub(super) requests: Arc<Meter>,
}

/// A connection to a leader and what it speaks.
struct LeaderConnection {
    connection: NodeConnection,
    fetch_version: i16,
    /// The time by which an Apache Kafka leader has to know a topic ID. None once it has shown that it does.
    ids_deadline: Option<Instant>,
}

impl LeaderConnection {
    /// Whether it is time to ask by name.
    fn refuses_ids(&mut self, response: &FetchResponse) -> bool {
        let Some(deadline) = self.ids_deadline else { return false };
        let is_unknown = |data: &PartitionData| data.error_code == ErrorCode::UNKNOWN_TOPIC_ID.0;
        if response.responses.iter().any(|topic| !topic.partitions.iter().all(is_unknown)) {
            self.ids_deadline = None;
        }
        self.ids_deadline.is_some() && !response.responses.is_empty() && Instant::now() >= deadline
    }
}

impl Fetcher {
    pub(super) fn new(shared: Arc<Shared>, (leader, number): FetcherKey, table: Weak<Mutex<FetcherTable>>) -> Fetcher {
        let number_text = number.map_or("new".to_owned(), |number| number.to_string());
        let client_id = format!("broker-{}-fetcher-{number_text}", shared.context.broker_id);
        Fetcher {
            shared,
            leader,
            hand_over: number.is_none().then_some(table),
            client_id,
            followed: Mutex::default(),
            changes: watch::Sender::new(0),
            is_stopped: AtomicBool::new(false),
            turns: AtomicU64::new(0),
            turns_seen: AtomicU64::new(0),
            first: Mutex::default(),
            knows_no_ids: AtomicBool::new(false),
            requests: Arc::default(),
        }
    }

    fn followed(&self) -> MutexGuard<'_, FollowedSet<Arc<Partition>, Instant>> {
        self.followed.lock()
    }

    pub(super) fn add(&self, partition: Arc<Partition>, leader_epoch: i32) {
        self.followed().insert(partition.id(), partition, leader_epoch);
        self.changes.send_modify(|count| *count += 1);
    }

    /// The epoch in which it follows a partition.
    pub(super) fn leader_epoch(&self, id: TopicIdPartition) -> Option<i32> {
        self.followed().leader_epoch(id)
    }

    /// Makes the next request report where a partition's log starts and ends.
    pub(super) fn moved(&self, id: TopicIdPartition) {
        self.followed().moved(id);
    }

    /// Fetches a partition again that was left out during a stall. The fetcher may be waiting with nothing else to fetch.
    pub(super) fn resume(&self, id: TopicIdPartition) {
        self.moved(id);
        self.changes.send_modify(|count| *count += 1);
    }

    /// Returns whether nothing is left.
    pub(super) fn remove(&self, id: TopicIdPartition) -> bool {
        self.followed().remove(id)
    }

    pub(super) fn stop(&self) {
        self.is_stopped.store(true, Ordering::Release);
        self.changes.send_modify(|count| *count += 1);
    }

    /// Its partitions, each with the epoch in which it is followed.
    pub(super) fn partitions(&self) -> Vec<(Arc<Partition>, i32)> {
        self.followed().all().collect()
    }

    /// Whether its task has been running since the last call.
    pub(super) fn is_stuck(&self) -> bool {
        let turns = self.turns.load(Ordering::Relaxed);
        self.turns_seen.swap(turns, Ordering::Relaxed) == turns && turns % 2 == 1
    }

    pub(super) fn max_lag(&self) -> i64 {
        self.followed().max_lag()
    }

    pub(super) fn uses_stalled_disk(&self) -> bool {
        self.partitions().iter().any(|(partition, _)| partition.is_stalled())
    }

    fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::Acquire)
    }

    pub(super) async fn run(self: Arc<Self>) {
        let mut rounds = pin!(self.fetch_until_stopped());
        poll_fn(|context| {
            self.turns.fetch_add(1, Ordering::Relaxed);
            let polled = rounds.as_mut().poll(context);
            self.turns.fetch_add(1, Ordering::Relaxed);
            polled
        })
        .await;
    }

    async fn fetch_until_stopped(&self) {
        let mut changes = self.changes.subscribe();
        let mut connection: Option<LeaderConnection> = None;
        // It outlives connections: the first request of the next one frees it on the leader.
        let mut session = FollowerSession::default();
        let mut failures = 0;
        let mut interruptible_from = Instant::now();
        let sweep_period = self.shared.config.replica_lag_time_max / LOOKS_PER_LAG;
        let mut swept_at = Instant::now();
        let mut pace = Pace::default();
        while !self.is_stopped() {
            changes.borrow_and_update();
            let now = Instant::now();
            if connection.is_none() {
                session.begin_again();
            }
            if session.is_new() || self.followed().sweep(now - swept_at, sweep_period) {
                swept_at = now;
            }
            let (round, next_change) = self.next_round(session.is_new(), now);
            let wants_nothing = round.iter().all(|(_, wanted)| wanted.is_none());
            if wants_nothing && (session.is_new() || session.all_sent().next().is_none()) {
                wait(&mut changes, next_change).await;
                continue;
            }
            let is_interruptible = now >= interruptible_from;
            let interrupted = self.interrupted(&mut changes, is_interruptible);
            // A partition that is added, or whose backoff ends, is not replicated until this fetch has returned.
            let wanted_back = if is_interruptible { next_change } else { Some(now) };
            let max_wait = wanted_back.map_or(Duration::MAX, |at| (at - now).max(SHORT_FETCH_WAIT));
            // The limit falls after each failure, because a response that was too large for the network or for this
            // broker would fail again.
            let max_bytes = (self.response_max_bytes() >> failures.min(30)).max(1);
            self.requests.add(1);
            match self.fetch(&mut connection, &mut session, round, max_bytes, max_wait, interrupted).await {
                Ok(size_bytes) => {
                    failures = 0;
                    if self.hand_over.is_some() && size_bytes > 0 {
                        let rest = pace.rest_after(size_bytes, now.elapsed(), self.shared.begun.elapsed());
                        let rest = if self.shared.is_recovering() { REST_MAX } else { rest };
                        // Even a sleep of zero lasts until the timer's next millisecond.
                        if !rest.is_zero() {
                            tokio::time::sleep(rest).await;
                        }
                    }
                    if connection.is_none() {
                        interruptible_from = Instant::now() + INTERRUPT_INTERVAL;
                    }
                }
                Err(error) => {
                    connection = None;
                    ReplicaMetrics::add(&self.shared.context.metrics.failed_replica_fetches, 1);
                    match (failures, self.shared.context.image().cluster.brokers.contains_key(&self.leader)) {
                        (0, true) => warn!(leader = self.leader, %error, "cannot fetch from the leader"),
                        // In ZooKeeper mode, a broker that restarts has no registration meanwhile.
                        (0, false) => {
                            info!(leader = self.leader, "the leader is not registered; waiting for it or for a new one")
                        }
                        _ => {}
                    }
                    // New metadata, such as another leader, ends the wait.
                    let longest = self.shared.config.replica_fetch_backoff;
                    wait(&mut changes, Some(Instant::now() + backoff(failures, longest))).await;
                    failures += 1;
                }
            }
        }
    }

    fn response_max_bytes(&self) -> i32 {
        let max_bytes = self.shared.config.replica_fetch_response_max_bytes;
        if self.hand_over.is_some() { max_bytes.min(FILLING_BYTES_MAX) } else { max_bytes }
    }

    /// What the next request has to tell the leader, or everything; and when the first backoff ends.
    fn next_round(&self, is_full: bool, now: Instant) -> (Changes, Option<Instant>) {
        let first = *self.first.lock();
        let throttle = &self.shared.context.throttles.follower;
        let (looks, next_change) = {
            let mut followed = self.followed();
            let pause = |partition: &Arc<Partition>| {
                if partition.is_throttled.as_follower() { throttle.pause() } else { None }
            };
            (followed.looks(is_full, first, now, pause), followed.next_change())
        };
        ReplicaMetrics::add(&self.shared.context.metrics.follower_looks, looks.len() as u64);
        // The partitions' own lock is taken only after the fetcher's is free: role changes take them in the other order.
        let changes = looks.into_iter().map(|(id, fetched)| {
            let asked = fetched.and_then(|(partition, leader_epoch)| {
                let position = partition.follow_position(leader_epoch)?;
                Some(FollowerRequest { partition, leader_epoch, position })
            });
            (id, asked)
        });
        (changes.collect(), next_change)
    }

    /// Completes when the fetch in flight has to be abandoned, because the fetcher stops, or added partitions wait for
    /// the next one.
    async fn interrupted(&self, changes: &mut watch::Receiver<u64>, by_additions: bool) {
        loop {
            // The sender is our own.
            let _ = changes.changed().await;
            if by_additions || self.is_stopped() {
                return tokio::time::sleep(INTERRUPT_GRACE).await;
            }
        }
    }

    /// One request and what follows from its answer: how many bytes of records came. No connection is left if it was `interrupted`. An
    /// error means the connection is of no use.
    async fn fetch(
        &self,
        connection: &mut Option<LeaderConnection>,
        session: &mut FollowerSession<FollowerRequest>,
        round: Changes,
        max_bytes: i32,
        max_wait: Duration,
        interrupted: impl Future<Output = ()>,
    ) -> Result<usize, ClientError> {
        if connection.is_none() {
            *connection = Some(self.connect().await?);
        }
        let to_leader = connection.as_mut().expect("just connected");
        let round = self.aligned(to_leader, round).await?;
        self.find_leader_ends(to_leader, &round).await?;
        // This fetch puts such a replica into the ISR. If it were elected before the response, it would wait for a comparison of logs.
        let is_urgent =
            round.iter().filter_map(|(_, wanted)| wanted.as_ref()).any(|it| it.partition.needs_accepted_fetch());
        // A candidate has rejected the question for its log end. It may lead by now, and the next round asks again.
        let asks_again =
            round.iter().filter_map(|(_, wanted)| wanted.as_ref()).any(|it| it.partition.needs_leader_end());
        let max_wait = match (is_urgent, asks_again) {
            (true, _) => Duration::ZERO,
            (false, true) => max_wait.min(SHORT_FETCH_WAIT),
            (false, false) => max_wait,
        };
        let broker_epoch = self.shared.context.link.load().broker_epoch.value;
        let has_session = to_leader.fetch_version >= FETCH_VERSION_TOPIC_IDS;
        let asked = session.request(round);
        if session.is_new() && asked.named.is_empty() {
            return Ok(0);
        }
        let max_wait_ms = max_wait.min(self.shared.config.replica_fetch_wait_max).as_millis() as i32;
        let request =
            FetchRequest { max_bytes, max_wait_ms, ..self.fetch_request(to_leader, session, broker_epoch, asked) };
        let timeout = self.shared.config.replica_fetch_wait_max + self.shared.config.replica_socket_timeout;
        let response = {
            let call = to_leader.connection.call(to_leader.fetch_version, &request, timeout);
            tokio::select! {
                biased;
                response = call => Some(response?),
                () = interrupted => None,
            }
        };
        let Some(response) = response else {
            *connection = None;
            return Ok(0);
        };
        let code = ErrorCode(response.error_code);
        if has_session && !session.answered(code, response.session_id) && is_of_session(code) {
            // The next round names everything again.
            return Ok(0);
        }
        if code != ErrorCode::NONE {
            return Err(ClientError::Protocol(format!("Fetch returned {code}")));
        }
        if to_leader.refuses_ids(&response) {
            self.knows_no_ids.store(true, Ordering::Relaxed);
            return Err(ClientError::Protocol(
                "the leader does not know the topic IDs; fetching by topic name instead".to_owned(),
            ));
        }
        let (size_bytes, lost) = self.take(session, response);
        for asked in lost.into_iter().filter(|_| !self.is_stopped()) {
            self.find_place(to_leader, &asked).await?;
            self.followed().moved(asked.partition.id());
        }
        Ok(size_bytes)
    }

    fn fetch_request(
        &self,
        to_leader: &LeaderConnection,
        session: &FollowerSession<FollowerRequest>,
        broker_epoch: i64,
        asked: SessionRequest,
    ) -> FetchRequest {
        let config = &self.shared.config;
        let has_session = to_leader.fetch_version >= FETCH_VERSION_TOPIC_IDS;
        let mut topics: Vec<FetchTopic> = Vec::new();
        let mut last_topic_id = None;
        let sent = |id: &TopicIdPartition| session.sent(*id).expect("what is named was sent");
        for asked in asked.named.iter().map(sent) {
            let id = asked.partition.id();
            if last_topic_id != Some(id.topic_id) {
                last_topic_id = Some(id.topic_id);
                let mut topic = FetchTopic::default();
                if has_session {
                    topic.topic_id = id.topic_id;
                } else {
                    topic.topic = asked.partition.topic_name().to_owned();
                }
                topics.push(topic);
            }
            let partition = FetchPartition {
                partition: id.partition_id,
                current_leader_epoch: asked.leader_epoch,
                fetch_offset: asked.position.fetch_offset,
                last_fetched_epoch: asked.position.last_fetched_epoch,
                log_start_offset: asked.position.log_start_offset,
                partition_max_bytes: config.replica_fetch_max_bytes,
                ..Default::default()
            };
            topics.last_mut().expect("just pushed").partitions.push(partition);
        }
        let mut request = FetchRequest { min_bytes: config.replica_fetch_min_bytes, topics, ..Default::default() };
        if has_session {
            (request.session_id, request.session_epoch) = (asked.session_id, asked.session_epoch);
            let of_topics = asked.forgotten.chunk_by(|left, right| left.topic_id == right.topic_id);
            request.forgotten_topics_data = of_topics
                .map(|of_topic| ForgottenTopic {
                    topic_id: of_topic[0].topic_id,
                    partitions: of_topic.iter().map(|id| id.partition_id).collect(),
                    ..Default::default()
                })
                .collect();
        }
        if to_leader.fetch_version >= FETCH_VERSION_REPLICA_STATE {
            request.replica_state = ReplicaState { replica_id: config.broker_id, replica_epoch: broker_epoch };
        } else {
            request.replica_id = config.broker_id;
        }
        request
    }

    async fn connect(&self) -> Result<LeaderConnection, ClientError> {
        let config = &self.shared.config;
        let image = self.shared.context.image();
        let Some(registration) = image.cluster.brokers.get(&self.leader) else {
            return Err(ClientError::Protocol(format!("broker {} is not registered", self.leader)));
        };
        let Some(endpoint) = registration.listener(&config.inter_broker_listener_name) else {
            let problem = format!("broker {} has no listener {}", self.leader, config.inter_broker_listener_name);
            return Err(ClientError::Protocol(problem));
        };
        let address = endpoint.address();
        let timeout = config.replica_socket_timeout;
        let opened = NodeConnection::connect(&self.shared.context.connector, &address, &self.client_id, timeout);
        let mut connection = opened.await?.meant_for(self.leader);
        let is_on_zookeeper = self.shared.context.image().dialect.authority == Authority::ZooKeeper;
        if !is_on_zookeeper {
            // This logs a leader whose version of Kedge is too old. On ZooKeeper, the question for its node API does.
            connection.introduce(timeout).await?;
        }
        let mut fetch_version =
            connection.agree(ApiKey::FETCH, FETCH_VERSION_MIN..=FetchRequest::MAX_VERSION, timeout).await?;
        let may_lack_ids = is_on_zookeeper
            && node_api::served(&mut connection, timeout).await?.iter().all(|api| api.api_key != ApiKey::KEDGE_NODE.0);
        if may_lack_ids && self.knows_no_ids.load(Ordering::Relaxed) {
            fetch_version = fetch_version.min(FETCH_VERSION_TOPIC_IDS - 1);
        }
        let ids_deadline = may_lack_ids.then(|| Instant::now() + IDS_TIMEOUT);
        info!(leader = self.leader, address, fetch_version, "fetching from the leader");
        Ok(LeaderConnection { connection, fetch_version, ids_deadline })
    }

    /// Applies a response. Returns how many bytes were appended, and the partitions whose position the leader does not have.
    fn take(
        &self,
        session: &FollowerSession<FollowerRequest>,
        response: FetchResponse,
    ) -> (usize, Vec<FollowerRequest>) {
        self.shared.context.contacts.heard_from(self.leader);
        let (mut size_bytes, mut lost) = (0, Vec::new());
        let mut last_with_data = None;
        let mut ids_by_name: Option<BTreeMap<&str, _>> = None;
        for topic in response.responses {
            let topic_id = match topic.topic.as_str() {
                "" => topic.topic_id,
                name => {
                    let ids =
                        || session.all_sent().map(|(id, asked)| (asked.partition.topic_name(), id.topic_id)).collect();
                    ids_by_name.get_or_insert_with(ids).get(name).copied().unwrap_or_default()
                }
            };
            for data in topic.partitions {
                let found = session.sent(TopicIdPartition { topic_id, partition_id: data.partition_index });
                // A fetcher that was stuck has been replaced, and its response is outdated.
                let Some(asked) = found.filter(|_| !self.is_stopped()) else { continue };
                match may_hang(|| self.take_partition(asked, data)) {
                    FetchOutcome::Data(appended_bytes) => {
                        size_bytes += appended_bytes;
                        last_with_data = Some(asked.partition.id());
                    }
                    FetchOutcome::Nothing => {}
                    FetchOutcome::OutOfRange => lost.push(asked.clone()),
                }
                self.followed().moved(asked.partition.id());
            }
        }
        if let Some(id) = last_with_data {
            let next = TopicIdPartition { partition_id: id.partition_id.saturating_add(1), ..id };
            *self.first.lock() = Some(next);
        }
        (size_bytes, lost)
    }

    fn take_partition(&self, asked: &FollowerRequest, data: PartitionData) -> FetchOutcome {
        let code = ErrorCode(data.error_code);
        match code {
            ErrorCode::NONE => {}
            ErrorCode::OFFSET_OUT_OF_RANGE => return FetchOutcome::OutOfRange,
            _ => {
                self.set_back(asked, &format!("the leader returned {code}"));
                return FetchOutcome::Nothing;
            }
        }
        if data.diverging_epoch.epoch >= 0 || data.diverging_epoch.end_offset >= 0 {
            let end = EpochEndOffset {
                leader_epoch: data.diverging_epoch.epoch,
                end_offset: data.diverging_epoch.end_offset,
            };
            self.note(asked, asked.partition.truncate_to_divergence(asked.leader_epoch, end).map(drop));
            return FetchOutcome::Nothing;
        }
        let records = match data.records {
            Some(Records::Bytes(bytes)) => bytes,
            Some(Records::External { .. }) | None => Bytes::new(),
        };
        let append = || {
            asked.partition.append_from_leader(
                asked.leader_epoch,
                asked.position.fetch_offset,
                &records,
                data.high_watermark,
                data.log_start_offset,
            )
        };
        let appended = if records.len() > MANY_BYTES { may_block(append) } else { append() };
        let size_bytes = *appended.as_ref().unwrap_or(&0);
        if appended.is_ok() {
            asked.partition.note_accepted_fetch(asked.leader_epoch);
            self.note_lag(asked, data.high_watermark, size_bytes > 0);
        }
        self.note(asked, appended.map(|_| ()));
        if size_bytes > 0 { FetchOutcome::Data(size_bytes) } else { FetchOutcome::Nothing }
    }

    /// A replica is in sync as far as it can tell itself once it has what the leader had committed (Kafka's `isReplicaInSync`).
    fn note_lag(&self, asked: &FollowerRequest, leader_high_watermark: i64, has_data: bool) {
        let lag = leader_high_watermark.saturating_sub(asked.partition.log().log_end_offset()).max(0);
        let is_in_sync = lag == 0;
        self.followed().set_lag(asked.partition.id(), lag);
        match self.hand_over.as_ref().map(Weak::upgrade) {
            Some(Some(table)) if is_in_sync => {
                table.lock().filled(&asked.partition, self.leader, asked.leader_epoch);
            }
            None if has_data && !is_in_sync => self.shared.note_recovery(),
            _ => {}
        }
    }

    /// Clears or begins a partition's backoff by how its log took the answer.
    fn note(&self, asked: &FollowerRequest, result: Result<(), LogError>) {
        match result {
            Ok(()) => self.followed().succeeded(asked.partition.id()),
            Err(error) if error.is_disk_full() => self.back_off(asked, &error.to_string(), DISK_FULL_BACKOFF),
            Err(error) => {
                self.set_back(asked, &error.to_string());
                asked.partition.suspect_damage(&error);
                if error.is_storage() {
                    asked.partition.failed(&error);
                }
            }
        }
    }

    fn set_back(&self, asked: &FollowerRequest, reason: &str) {
        self.back_off(asked, reason, self.shared.config.replica_fetch_backoff);
    }

    fn back_off(&self, asked: &FollowerRequest, reason: &str, longest: Duration) {
        let failures = self.followed().failed(asked.partition.id(), asked.leader_epoch, longest, Instant::now());
        if failures == Some(3) {
            // Not before: a new leader may need a moment to learn of its role.
            warn!(
                partition = asked.partition.name(),
                leader = self.leader,
                reason,
                "cannot replicate from the leader yet"
            );
        }
    }
}

/// The outcome of one partition in a Fetch response.
enum FetchOutcome {
    /// So many bytes.
    Data(usize),
    Nothing,
    OutOfRange,
}

/// Waits for a change, or until `until`.
async fn wait(changes: &mut watch::Receiver<u64>, until: Option<Instant>) {
    match until {
        // The sender lives as long as the fetcher that waits here.
        Some(until) => drop(tokio::time::timeout_at(until, changes.changed()).await),
        None => drop(changes.changed().await),
    }
}

/// The session is over, the connection is not.
fn is_of_session(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::FETCH_SESSION_ID_NOT_FOUND
            | ErrorCode::INVALID_FETCH_SESSION_EPOCH
            | ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR
    )
}
