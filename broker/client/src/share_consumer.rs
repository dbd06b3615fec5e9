//! A member of a share group that reads one topic.
//!
//! It asks the leaders in turn, and acknowledges a response's records before it fetches again. So it never holds records that it will not
//! print, whose release would count as a failed delivery.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kedge_net::random::random_uuid;
use kedge_protocol::{
    ErrorCode, Uuid,
    messages::{
        ShareAcknowledgeRequest, ShareFetchRequest, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
        share_acknowledge_request::{AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch},
        share_fetch_request::{FetchPartition, FetchTopic},
        share_fetch_response::PartitionData,
    },
    wire::Records,
};
use tokio::time::{Instant, sleep};

use crate::{
    Error,
    admin::{ANY_VERSION, AdminClient, Target},
    consumer::{Ended, Sink, fetched::visit_records, settings::ConsumerOptions, until_signal},
    peer::REQUEST_DEADLINE,
};

/// How long one round over all leaders waits for records.
const ROUND_WAIT_MS: i32 = 200;
const LOOK_AGAIN: Duration = Duration::from_secs(1);
const RECORDS_MAX: u64 = 500;
const RECORD_LIMIT_MODE: i8 = 1;
const LEAVE_EPOCH: i32 = -1;

/// What is said of each printed record. The values are those of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Accept = 1,
    Release = 2,
    Reject = 3,
}

/// A running member.
pub struct ShareConsumer<'a> {
    options: ConsumerOptions,
    topic: String,
    verdict: Verdict,
    client: AdminClient,
    sink: &'a mut dyn Sink,
    member_id: String,
    member_epoch: i32,
    beat_at: Instant,
    topic_id: Uuid,
    assigned: BTreeSet<i32>,
    /// By leader: its partitions, and the next epoch of its session. Empty if the leaders have to be looked up.
    sessions: BTreeMap<i32, (Vec<i32>, i32)>,
    /// When the leaders are looked up again, because one could not be reached.
    look_at: Option<Instant>,
    remaining_count: u64,
}

impl<'a> ShareConsumer<'a> {
    /// The group's configs decide where it begins, and which records it gets, so `options` does not.
    pub fn new(
        options: ConsumerOptions,
        topic: String,
        verdict: Verdict,
        sink: &'a mut dyn Sink,
    ) -> Result<Self, Error> {
        Ok(ShareConsumer {
            client: AdminClient::new(&options.servers, &options.client_id)?.by(options.connector.clone()),
            remaining_count: options.max_messages.unwrap_or(u64::MAX),
            options,
            topic,
            verdict,
            sink,
            member_id: random_uuid().to_string(),
            member_epoch: 0,
            beat_at: Instant::now(),
            topic_id: Uuid::ZERO,
            assigned: BTreeSet::new(),
            sessions: BTreeMap::new(),
            look_at: None,
        })
    }

    /// Consumes until one of the reasons in [`Ended`] applies, and leaves the group.
    pub async fn run(&mut self) -> Result<Ended, Error> {
        let ended = until_signal(self.work()).await;
        // This ends the sessions. A signal may also have left a response partly read.
        self.client.drop_connections();
        if self.member_epoch > 0 {
            let (request, group) = (self.heartbeat(LEAVE_EPOCH), &self.options.group.name);
            // The coordinator otherwise removes the member when its session ends.
            let _ = self.client.once(Target::CoordinatorOf(group), ANY_VERSION, |_| request, REQUEST_DEADLINE).await;
        }
        ended
    }

    async fn work(&mut self) -> Result<Ended, Error> {
        let (mut last_record_at, mut is_busy) = (Instant::now(), false);
        while self.remaining_count > 0 {
            if self.options.timeout.is_some_and(|timeout| last_record_at.elapsed() >= timeout) {
                return Ok(Ended::TimedOut);
            }
            if Instant::now() >= self.beat_at {
                self.beat().await?;
            }
            if self.look_at.take_if(|at| Instant::now() >= *at).is_some() || self.sessions.is_empty() {
                self.sessions.clear();
                sleep(Duration::from_millis(ROUND_WAIT_MS as u64)).await;
                self.find_leaders().await?;
            }
            let (leaders, count_before) = (Vec::from_iter(self.sessions.keys().copied()), self.remaining_count);
            for leader in &leaders {
                let wait_ms = if is_busy { 0 } else { ROUND_WAIT_MS / leaders.len() as i32 };
                if self.remaining_count > 0 && !self.fetch(*leader, wait_ms).await? {
                    return Ok(Ended::OutputClosed);
                }
            }
            is_busy = self.remaining_count < count_before;
            last_record_at = if is_busy { Instant::now() } else { last_record_at };
        }
        Ok(Ended::Enough)
    }

    fn heartbeat(&self, member_epoch: i32) -> ShareGroupHeartbeatRequest {
        ShareGroupHeartbeatRequest {
            group_id: self.options.group.name.clone(),
            member_id: self.member_id.clone(),
            member_epoch,
            subscribed_topic_names: Some(vec![self.topic.clone()]),
            ..Default::default()
        }
    }

    async fn beat(&mut self) -> Result<(), Error> {
        let (request, target) = (self.heartbeat(self.member_epoch), Target::CoordinatorOf(&self.options.group.name));
        let is_stale = |answer: &ShareGroupHeartbeatResponse| ErrorCode(answer.error_code).is_retriable();
        let answer = self.client.call(target, ANY_VERSION, |_| request.clone(), is_stale).await?;
        match ErrorCode(answer.error_code) {
            ErrorCode::NONE => {}
            ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::FENCED_MEMBER_EPOCH => {
                self.member_epoch = 0;
                return Ok(());
            }
            code => return Err(Error::refused(code.0, answer.error_message)),
        }
        self.member_epoch = answer.member_epoch;
        self.beat_at = Instant::now() + Duration::from_millis(answer.heartbeat_interval_ms.max(0) as u64);
        let Some(assignment) = answer.assignment else { return Ok(()) };
        let topic = assignment.topic_partitions.into_iter().next().unwrap_or_default();
        let assigned = BTreeSet::from_iter(topic.partitions);
        if (topic.topic_id, &assigned) != (self.topic_id, &self.assigned) {
            (self.topic_id, self.assigned) = (topic.topic_id, assigned);
            self.sessions.clear();
        }
        Ok(())
    }

    async fn find_leaders(&mut self) -> Result<(), Error> {
        let metadata = self.client.metadata_that_may_create(Some(std::slice::from_ref(&self.topic)), true).await?;
        let partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
        for partition in partitions.filter(|it| self.assigned.contains(&it.partition_index)) {
            self.sessions.entry(partition.leader_id).or_default().0.push(partition.partition_index);
        }
        Ok(())
    }

    /// Whether a response's code is NONE. After an error that may pass, the leaders are looked up again, and get new sessions.
    fn check(&mut self, error_code: i16) -> Result<bool, Error> {
        match ErrorCode(error_code) {
            ErrorCode::NONE => return Ok(true),
            ErrorCode::SHARE_SESSION_NOT_FOUND
            | ErrorCode::INVALID_SHARE_SESSION_EPOCH
            | ErrorCode::SHARE_SESSION_LIMIT_REACHED => {}
            code if code.is_retriable() => {}
            code => return Err(Error::refused(code.0, None)),
        }
        self.sessions.clear();
        Ok(false)
    }

    /// Fetches from one leader, prints the records and acknowledges them. Returns false if the output is closed.
    async fn fetch(&mut self, leader: i32, max_wait_ms: i32) -> Result<bool, Error> {
        let Some((numbers, epoch)) = self.sessions.get(&leader).cloned() else { return Ok(true) };
        let (group_id, member_id) = (Some(self.options.group.name.clone()), Some(self.member_id.clone()));
        let partitions =
            numbers.into_iter().map(|partition_index| FetchPartition { partition_index, ..Default::default() });
        let max_records = self.remaining_count.min(RECORDS_MAX) as i32;
        let request = ShareFetchRequest {
            group_id: group_id.clone(),
            member_id: member_id.clone(),
            share_session_epoch: epoch,
            max_wait_ms,
            min_bytes: 1,
            max_records,
            batch_size: max_records,
            share_acquire_mode: if self.options.max_messages.is_some() { RECORD_LIMIT_MODE } else { 0 },
            topics: vec![FetchTopic { topic_id: self.topic_id, partitions: partitions.collect() }],
            ..Default::default()
        };
        // A partition without a leader has the leader -1.
        let answer = match self.client.brokers().contains_key(&leader) {
            true => self.client.once(Target::Broker(leader), ANY_VERSION, |_| request, REQUEST_DEADLINE).await.ok(),
            false => None,
        };
        let Some(answer) = answer else {
            self.sessions.remove(&leader);
            self.look_at.get_or_insert(Instant::now() + LOOK_AGAIN);
            return Ok(true);
        };
        self.check(answer.error_code)?;
        let mut partitions = Vec::new();
        for data in answer.responses.iter().flat_map(|topic| &topic.partitions) {
            if self.check(data.error_code)? && !data.acquired_records.is_empty() {
                partitions.push(AcknowledgePartition {
                    partition_index: data.partition_index,
                    acknowledgement_batches: self.print(data)?,
                });
            }
        }
        if !self.sink.flush() {
            return Ok(false);
        }
        let requests_count = 1 + i32::from(!partitions.is_empty());
        self.sessions.entry(leader).and_modify(|(_, next)| *next = epoch.checked_add(requests_count).unwrap_or(0));
        if !partitions.is_empty() {
            let topics = vec![AcknowledgeTopic { topic_id: self.topic_id, partitions }];
            let share_session_epoch = epoch.checked_add(1).unwrap_or(1);
            let request =
                ShareAcknowledgeRequest { group_id, member_id, share_session_epoch, topics, ..Default::default() };
            let answer = self.client.once(Target::Broker(leader), ANY_VERSION, |_| request, REQUEST_DEADLINE).await;
            let is_stored = answer.is_ok_and(|answer| {
                answer.error_code == 0
                    && answer.responses.iter().flat_map(|it| &it.partitions).all(|it| it.error_code == 0)
            });
            if !is_stored {
                eprintln!("WARN Node {leader} has not confirmed an acknowledgement, so records may be delivered again");
            }
        }
        Ok(true)
    }

    /// Passes the acquired records to the sink, as far as they are wanted, and returns their acknowledgements.
    fn print(&mut self, data: &PartitionData) -> Result<Vec<AcknowledgementBatch>, Error> {
        let (acquired, Some(Records::Bytes(bytes))) = (&data.acquired_records, &data.records) else {
            return Ok(Vec::new());
        };
        if self.remaining_count == 0 {
            return Ok(Vec::new());
        }
        let mut last_offset = i64::MAX;
        visit_records(bytes, acquired[0].first_offset, &[], self.options.checks_crcs, |record, timestamp_type| {
            let next = acquired.get(acquired.partition_point(|it| it.last_offset < record.record_offset));
            if next.is_some_and(|it| it.first_offset <= record.record_offset) {
                self.sink.record(data.partition_index, record, timestamp_type);
                self.remaining_count -= 1;
                last_offset = if self.remaining_count == 0 { record.record_offset } else { last_offset };
            }
            self.remaining_count > 0
        })
        .map_err(|error| Error::Consume(format!("{}-{}: {error}", self.topic, data.partition_index)))?;
        let printed = acquired.iter().filter(|it| it.first_offset <= last_offset).map(|it| AcknowledgementBatch {
            first_offset: it.first_offset,
            last_offset: it.last_offset.min(last_offset),
            acknowledge_types: vec![self.verdict as i8],
        });
        Ok(printed.collect())
    }
}
