//! The consumer's main loop. It keeps one Fetch in flight to each leader, and also sends the group's heartbeats and offset commits.

mod assignor;
pub mod fetched;
mod membership;
pub mod positions;
pub mod settings;

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet, HashMap},
    time::Duration,
};

use kedge_protocol::{
    ErrorCode,
    batch::{RecordView, TimestampType},
    messages::{
        FetchRequest, FetchResponse, ListOffsetsRequest, MetadataResponse,
        fetch_response::PartitionData,
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    },
};
use tokio::{
    signal::unix::{SignalKind, signal},
    task::JoinSet,
    time::{Instant, MissedTickBehavior, interval, sleep_until},
};

use self::{
    assignor::Assignment,
    fetched::visit_records,
    membership::Membership,
    positions::{Positions, TopicPartition},
    settings::{Begin, ConsumerOptions, Subscription},
};
use crate::{
    Error,
    admin::{ANY_VERSION, AdminClient, Target},
    peer::{Peer, PeerError, REQUEST_DEADLINE},
    topic_filter::is_internal,
};

/// The last version of Fetch that only leaders serve. A former leader may lag, and report a valid position as out of range.
pub const FETCH_FROM_LEADER: i16 = 10;
/// The special timestamps with which ListOffsets asks for the end and the start of a log.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
/// How often the metadata is refreshed while a leader or a topic is missing.
const LOOK_AGAIN: Duration = Duration::from_millis(200);
/// How often the metadata is refreshed otherwise.
const LOOK_ANYWAY: Duration = Duration::from_secs(30);

/// Why a consumer ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    /// As many records as were asked for have been consumed.
    Enough,
    /// No record arrived within `--timeout-ms`.
    TimedOut,
    /// The output was closed.
    OutputClosed,
    /// A signal arrived. The value is the exit code for it.
    Signal(u8),
}

/// Where the consumed records go.
pub trait Sink {
    fn record(&mut self, partition: i32, record: &RecordView<'_>, timestamp_type: TimestampType);
    /// Called after a partition's records from one Fetch response. Returns false if the output is closed.
    fn flush(&mut self) -> bool;
    /// Called when the consumer has its assignment, after a rebalance that began at `began`.
    fn joined(&mut self, _began: Instant) {}
}

/// A Fetch request and its result.
struct Fetched {
    broker: i32,
    request: FetchRequest,
    answer: Result<(Peer, FetchResponse), PeerError>,
}

/// A running consumer.
pub struct Consumer<'a> {
    options: ConsumerOptions,
    client: AdminClient,
    sink: &'a mut dyn Sink,
    consumed_count: u64,
    membership: Option<Membership>,
    positions: Positions,
    /// The number of partitions of each subscribed topic.
    partitions_count: BTreeMap<String, usize>,
    needs_join: bool,
    looked_at: Option<Instant>,
    told: BTreeSet<String>,
    last_record_at: Cell<Instant>,
    idle_peers: HashMap<i32, Peer>,
}

impl<'a> Consumer<'a> {
    pub fn new(options: ConsumerOptions, sink: &'a mut dyn Sink) -> Result<Consumer<'a>, Error> {
        let client = AdminClient::new(&options.servers, &options.client_id)?.by(options.connector.clone());
        Ok(Consumer {
            options,
            client,
            sink,
            consumed_count: 0,
            membership: None,
            positions: Positions::default(),
            partitions_count: BTreeMap::new(),
            needs_join: false,
            looked_at: None,
            told: BTreeSet::new(),
            last_record_at: Cell::new(Instant::now()),
            idle_peers: HashMap::new(),
        })
    }

    /// Consumes until one of the reasons in [`Ended`] applies.
    pub async fn run(&mut self) -> Result<Ended, Error> {
        if self.options.max_messages == Some(0) {
            return Ok(Ended::Enough);
        }
        let ended = until_signal(self.work()).await?;
        if let Ended::Signal(_) = ended {
            // The signal may have cancelled a call, and left its response partly read.
            self.client.drop_connections();
        }
        Ok(ended)
    }

    /// Commits the offsets if auto-commit is enabled, and leaves the group.
    pub async fn close(&mut self) {
        self.commit().await;
        if let Some(membership) = &mut self.membership {
            membership.leave(&mut self.client).await;
        }
    }

    async fn work(&mut self) -> Result<Ended, Error> {
        let mut fetches: JoinSet<Fetched> = JoinSet::new();
        let mut fetching: BTreeSet<i32> = BTreeSet::new();
        let group = &self.options.group;
        let mut beat = interval(group.heartbeat_interval);
        let mut commit = interval(group.commit_interval.unwrap_or(Duration::from_secs(3600)));
        let mut look = interval(LOOK_AGAIN);
        for timer in [&mut beat, &mut commit, &mut look] {
            timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        }
        loop {
            if self.needs_join {
                if let Some(ended) = self.join().await? {
                    return Ok(ended);
                }
                look.reset_immediately();
            }
            self.look_up_offsets().await?;
            self.launch(&mut fetches, &mut fetching);
            let idle_at = self.idle_at();
            tokio::select! {
                Some(done) = fetches.join_next(), if !fetches.is_empty() => {
                    let fetched = done.map_err(Error::consume)?;
                    fetching.remove(&fetched.broker);
                    if let Some(ended) = self.take(fetched)? {
                        return Ok(ended);
                    }
                }
                _ = beat.tick(), if self.membership.is_some() => self.beat().await?,
                _ = commit.tick() => self.commit().await,
                _ = look.tick() => if !self.look_in_time().await? { return Ok(Ended::TimedOut) },
                () = sleep_until(idle_at.unwrap_or_else(Instant::now)), if idle_at.is_some() => return Ok(Ended::TimedOut),
            }
        }
    }

    /// When the consumer times out unless another record arrives.
    fn idle_at(&self) -> Option<Instant> {
        self.options.timeout.and_then(|timeout| self.last_record_at.get().checked_add(timeout))
    }

    /// Runs `look`. Returns false if the consumer times out before that completes.
    async fn look_in_time(&mut self) -> Result<bool, Error> {
        let idle_at = self.idle_at();
        tokio::select! {
            looked = self.look() => return looked.map(|()| true),
            () = sleep_until(idle_at.unwrap_or_else(Instant::now)), if idle_at.is_some() => {}
        }
        self.client.drop_connections();
        Ok(false)
    }

    /// Refreshes the metadata if a topic or a leader is missing, or if `LOOK_ANYWAY` has passed.
    async fn look(&mut self) -> Result<(), Error> {
        let is_missing = self.partitions_count.is_empty() || self.positions.lacks_leader();
        if !is_missing && self.looked_at.is_some_and(|at| at.elapsed() < LOOK_ANYWAY) {
            return Ok(());
        }
        let metadata = match &self.options.subscription {
            Subscription::Pattern(_) => self.client.metadata(None).await?,
            Subscription::Topic(topic) | Subscription::Partition(topic, _) => {
                let topics = [topic.clone()];
                self.client.metadata_that_may_create(Some(&topics), true).await?
            }
        };
        self.looked_at = Some(Instant::now());
        self.tell_missing(&metadata);
        self.positions.set_leaders(&metadata);
        let mut counts = BTreeMap::new();
        for topic in metadata.topics.iter().filter(|topic| !topic.partitions.is_empty()) {
            let name = topic.name.as_deref().unwrap_or_default();
            let is_wanted = match &self.options.subscription {
                Subscription::Pattern(pattern) => !is_internal(name) && pattern.names(name)?,
                Subscription::Topic(topic) | Subscription::Partition(topic, _) => topic == name,
            };
            if is_wanted {
                counts.insert(name.to_owned(), topic.partitions.len());
            }
        }
        if !counts.is_empty() && counts != self.partitions_count {
            self.partitions_count = counts;
            self.subscribe(&metadata);
        }
        Ok(())
    }

    /// Assigns the single requested partition, or else marks that the consumer must join its group.
    fn subscribe(&mut self, metadata: &MetadataResponse) {
        let Subscription::Partition(topic, partition) = &self.options.subscription else {
            self.needs_join = true;
            return;
        };
        let partition = (topic.clone(), *partition);
        if self.positions.partitions() != [partition.clone()] {
            self.positions = Positions::of(&Assignment::from([(partition.0.clone(), vec![partition.1])]));
            if let Begin::At(offset) = self.options.begin {
                self.positions.set(&partition, offset);
            }
        }
        self.positions.set_leaders(metadata);
    }

    fn tell_missing(&mut self, metadata: &MetadataResponse) {
        for topic in &metadata.topics {
            let code = ErrorCode(topic.error_code);
            let text = format!("{{{}={}}}", topic.name.as_deref().unwrap_or_default(), code.name());
            if code != ErrorCode::NONE && self.told.insert(text.clone()) {
                eprintln!("WARN Error while fetching metadata : {text}");
            }
        }
    }

    /// Joins the group and loads the committed offsets. Returns `TimedOut` if the consumer times out first.
    async fn join(&mut self) -> Result<Option<Ended>, Error> {
        let began = Instant::now();
        self.commit().await;
        let idle_at = self.idle_at();
        let membership = match &mut self.membership {
            Some(membership) => membership,
            none => none.insert(Membership::new(self.options.group.clone())),
        };
        let topics: Vec<String> = self.partitions_count.keys().cloned().collect();
        let joining = async {
            let assignment = membership.join(&mut self.client, &topics).await?;
            let mut positions = Positions::of(&assignment);
            let committed = membership.committed(&mut self.client, &positions.partitions()).await?;
            committed.iter().for_each(|(partition, offset)| positions.set(partition, *offset));
            Ok::<_, Error>(positions)
        };
        self.positions = tokio::select! {
            joined = joining => joined?,
            () = sleep_until(idle_at.unwrap_or_else(Instant::now)), if idle_at.is_some() => {
                self.client.drop_connections();
                return Ok(Some(Ended::TimedOut));
            }
        };
        self.needs_join = false;
        self.sink.joined(began);
        // Force a metadata refresh, to find the leaders of the new partitions.
        self.looked_at = None;
        Ok(None)
    }

    async fn beat(&mut self) -> Result<(), Error> {
        if let Some(membership) = &mut self.membership
            && !membership.beat(&mut self.client).await?
        {
            self.needs_join = true;
        }
        Ok(())
    }

    async fn commit(&mut self) {
        if let Some(membership) = &mut self.membership
            && membership.settings().commit_interval.is_some()
        {
            membership.commit(&mut self.client, self.positions.known()).await;
        }
    }

    /// Resets each partition that has no position to the earliest or latest offset, as `begin` says.
    async fn look_up_offsets(&mut self) -> Result<(), Error> {
        let timestamp = match self.options.begin {
            Begin::Earliest => EARLIEST,
            // If the requested offset is out of range, reset to the latest, as the Java consumer does.
            Begin::Latest | Begin::At(_) => LATEST,
            Begin::Nowhere => match self.positions.unset_by_leader().into_values().flatten().next() {
                None => return Ok(()),
                Some((topic, partition)) => {
                    return Err(Error::Consume(format!(
                        "Undefined offset with no reset policy for partitions: [{topic}-{partition}]"
                    )));
                }
            },
        };
        for (leader, partitions) in self.positions.unset_by_leader() {
            let request = list_offsets(&partitions, timestamp, self.options.read_committed);
            let answer = self.client.once(Target::Broker(leader), ANY_VERSION, |_| request, REQUEST_DEADLINE).await;
            let Ok(answer) = answer else {
                self.positions.lose_broker(leader);
                continue;
            };
            for topic in answer.topics {
                for partition in topic.partitions {
                    let at = (topic.name.clone(), partition.partition_index);
                    match ErrorCode(partition.error_code) {
                        ErrorCode::NONE => self.positions.set(&at, partition.offset),
                        code if code.is_retriable() => self.positions.lose_leader(&at),
                        code => return Err(Error::refused(code.0, None)),
                    }
                }
            }
        }
        Ok(())
    }

    fn launch(&mut self, fetches: &mut JoinSet<Fetched>, fetching: &mut BTreeSet<i32>) {
        for broker in self.positions.leaders() {
            let Some(address) = self.client.brokers().get(&broker).cloned() else {
                self.positions.lose_broker(broker);
                continue;
            };
            if !fetching.insert(broker) {
                continue;
            }
            let request = self.positions.fetch(broker, self.options.read_committed, self.options.partition_max_bytes);
            let idle = self.idle_peers.remove(&broker);
            let (connector, client_id) = (self.client.connector.clone(), self.options.client_id.clone());
            fetches.spawn(async move {
                let answer = async {
                    let mut peer = match idle {
                        Some(peer) => peer,
                        None => Peer::connect(&connector, &address, &client_id).await?,
                    };
                    let answer = peer.call(FETCH_FROM_LEADER, |_| request.clone(), REQUEST_DEADLINE).await?;
                    Ok((peer, answer))
                };
                Fetched { broker, answer: answer.await, request }
            });
        }
    }

    /// Passes the records of a Fetch response to the sink, and advances the positions.
    fn take(&mut self, fetched: Fetched) -> Result<Option<Ended>, Error> {
        let Fetched { broker, request, answer } = fetched;
        let (peer, answer) = match answer {
            Ok(answer) => answer,
            Err(error @ PeerError::NotServed { .. }) => return Err(error.into()),
            Err(PeerError::Connection(error)) => {
                if self.told.insert(format!("broker {broker}")) {
                    eprintln!("WARN Connection to node {broker} was lost: {error}");
                }
                self.positions.lose_broker(broker);
                return Ok(None);
            }
        };
        self.idle_peers.insert(broker, peer);
        if !ErrorCode(answer.error_code).is_none() {
            self.positions.lose_broker(broker);
            return Ok(None);
        }
        let asked = request.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|it| ((topic.topic.as_str(), it.partition), it.fetch_offset))
        });
        let asked: BTreeMap<_, _> = asked.collect();
        for topic in answer.responses {
            for partition in topic.partitions {
                let at = (topic.topic.clone(), partition.partition_index);
                // Ignore the response if a rebalance has removed the partition or changed its position since the request.
                let is_current =
                    self.positions.get(&at).is_some_and(|next| asked.get(&(at.0.as_str(), at.1)) == Some(&next));
                if is_current && let Some(ended) = self.take_partition(&at, &partition)? {
                    return Ok(Some(ended));
                }
            }
        }
        Ok(None)
    }

    fn take_partition(&mut self, at: &TopicPartition, data: &PartitionData) -> Result<Option<Ended>, Error> {
        match ErrorCode(data.error_code) {
            ErrorCode::NONE => {}
            ErrorCode::OFFSET_OUT_OF_RANGE => {
                self.positions.unset(at);
                return Ok(None);
            }
            code if code.is_retriable() => {
                self.positions.lose_leader(at);
                return Ok(None);
            }
            code => return Err(Error::refused(code.0, None)),
        }
        let Some(position) = self.positions.get(at) else { return Ok(None) };
        let aborted = match self.options.read_committed {
            true => data.aborted_transactions.as_deref().unwrap_or_default(),
            false => &[],
        };
        let bytes = match &data.records {
            Some(kedge_protocol::wire::Records::Bytes(bytes)) => bytes.clone(),
            _ => return Ok(None),
        };
        let max = self.options.max_messages;
        let before = self.consumed_count;
        let next = visit_records(&bytes, position, aborted, self.options.checks_crcs, |record, timestamp_type| {
            self.sink.record(at.1, record, timestamp_type);
            self.consumed_count += 1;
            max.is_none_or(|max| self.consumed_count < max)
        })
        .map_err(|error| Error::Consume(format!("{}-{} at offset {position}: {error}", at.0, at.1)))?;
        self.positions.set(at, next);
        if self.consumed_count > before {
            self.last_record_at.set(Instant::now());
        }
        if !self.sink.flush() {
            eprintln!("Unable to write to standard out, closing consumer.");
            return Ok(Some(Ended::OutputClosed));
        }
        Ok(max.is_some_and(|max| self.consumed_count >= max).then_some(Ended::Enough))
    }
}

/// Runs `work` until it ends, or until SIGINT or SIGTERM arrives.
pub(crate) async fn until_signal(work: impl Future<Output = Result<Ended, Error>>) -> Result<Ended, Error> {
    let mut interrupt = signal(SignalKind::interrupt()).map_err(Error::consume)?;
    let mut terminate = signal(SignalKind::terminate()).map_err(Error::consume)?;
    tokio::select! {
        ended = work => ended,
        _ = interrupt.recv() => Ok(Ended::Signal(130)),
        _ = terminate.recv() => Ok(Ended::Signal(143)),
    }
}

/// Builds a consumer's ListOffsets request for `partitions`.
pub fn list_offsets<'a>(
    partitions: impl IntoIterator<Item = &'a TopicPartition>,
    timestamp: i64,
    read_committed: bool,
) -> ListOffsetsRequest {
    let mut topics: BTreeMap<&str, Vec<ListOffsetsPartition>> = BTreeMap::new();
    for (topic, partition_index) in partitions {
        let asked = ListOffsetsPartition { partition_index: *partition_index, timestamp, ..Default::default() };
        topics.entry(topic).or_default().push(asked);
    }
    let topic =
        |(name, partitions): (&str, Vec<ListOffsetsPartition>)| ListOffsetsTopic { name: name.to_owned(), partitions };
    ListOffsetsRequest {
        replica_id: -1,
        isolation_level: i8::from(read_committed),
        topics: topics.into_iter().map(topic).collect(),
        ..Default::default()
    }
}
