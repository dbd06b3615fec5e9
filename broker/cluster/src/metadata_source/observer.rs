//! What an observer of the metadata log does with each answer: Kafka's `KafkaRaftClient` in observer state, without IO. Pure.
//!
//! An Apache leader also sends its uncommitted tail; batches wait here until the high watermark has passed them, then go
//! through the transaction buffer. A Kedge leader only ever shows committed batches.

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use kedge_metadata_state::{
    Authority, BrokerId, Delta, Dialect, Image, MetadataVersion,
    loader::{CommittedBatch, TransactionBuffer, TransactionError},
    metadata_version::{DYNAMIC_KRAFT_VERSION, KRAFT_VERSION_FEATURE},
    record::Record,
    voters::VoterSet,
};
use kedge_metadata_store::{CommittedLogDiverges, OffsetAndEpoch, truncation_offset};
use kedge_protocol::{
    ErrorCode, Uuid,
    batch::{BatchError, BatchHeader, BatchIter, BatchView, ControlKey, ControlType},
    control_records::VotersRecord,
    messages::{
        FetchRequest, FetchResponse,
        fetch_request::{FetchPartition, FetchTopic, ReplicaState},
        fetch_response::PartitionData,
    },
    metadata_records::{FeatureLevelRecord, MetadataRecord},
    wire::{DecodeError, Decoder, Message, Records},
};
use kedge_replica::SourceStamp;

use super::event::{QuorumLeader, SnapshotId, SourceEvent, replay_what_fits};

/// What Kafka's observers ask for at most in one fetch.
const FETCH_MAX_BYTES: i32 = 8 * 1024 * 1024;
/// How long the leader may hold a fetch back while nothing is new: longer than between two NoOp records by default, or each of them
/// would cost an empty answer as well.
const FETCH_MAX_WAIT_MS: i32 = 600;

/// What to do after an answer.
#[derive(Debug)]
pub enum Step {
    /// Hand events on, then fetch again at once.
    Deliver(Vec<SourceEvent>),
    /// Fetch this snapshot, then continue behind it.
    FetchSnapshot(SnapshotId),
    /// Ask the leader that is now known.
    FollowLeader,
    /// Pause, then ask any voter.
    Backoff(String),
    /// The same; but this voter has never had the log that was read, or does not know yet that another leader was elected.
    Behind(String),
}

/// The log cannot be followed any further.
#[derive(Debug, thiserror::Error)]
pub enum ObserverFault {
    /// The next batch of an answer is not what its leader wrote. What was taken in before it stands.
    #[error("the metadata log batch fetched at offset {fetch_offset} is corrupt: {error}")]
    Damaged {
        /// Where the answer was to begin.
        fetch_offset: i64,
        /// How it shows.
        error: BatchError,
    },
    /// The records of a batch cannot be taken out of it.
    #[error("cannot read the metadata log batch at offset {base_offset}: {error}")]
    Batch {
        /// Offset of the batch that was to come next.
        base_offset: i64,
        /// What is wrong.
        error: BatchError,
    },
    /// A record is broken.
    #[error("cannot decode the metadata log record at offset {record_offset}: {error}")]
    Record {
        /// Its offset.
        record_offset: i64,
        /// What is wrong.
        error: DecodeError,
    },
    /// A VotersRecord lists a voter that cannot be reached.
    #[error("a voter in the VotersRecord at offset {0} of the metadata log has no endpoint")]
    Voters(i64),
    /// Transactions are not nested as they must be.
    #[error("invalid transaction in the metadata log: {0}")]
    Transaction(#[from] TransactionError),
    /// A snapshot is not what its leader wrote.
    #[error("metadata snapshot {end_offset}-{leader_epoch} is corrupt: {error}")]
    Snapshot {
        /// Its end offset.
        end_offset: i64,
        /// Its epoch.
        leader_epoch: i32,
        /// How it shows.
        error: BatchError,
    },
    /// A snapshot ends before its footer.
    #[error("metadata snapshot {}-{} has no footer", .0.end_offset, .0.leader_epoch)]
    SnapshotFooter(SnapshotId),
    /// The leader has continued the log with another one.
    #[error("{0}")]
    OtherLog(String),
    /// The leader lacks what is committed.
    #[error(transparent)]
    Diverged(#[from] CommittedLogDiverges),
}

/// How far an observer has come.
#[derive(Clone, Copy, Debug)]
pub struct ObservedLog {
    /// The leader that it knows.
    pub leader: QuorumLeader,
    /// The end of the committed records that it has passed on.
    pub end_offset: i64,
    /// The timestamp of the last of them.
    pub timestamp_ms: Option<i64>,
}

struct Uncommitted {
    base_offset: i64,
    last_offset: i64,
    leader_epoch: i32,
    bytes: Bytes,
}

/// An observer's position in the metadata log.
pub struct Observer {
    replica_id: BrokerId,
    cluster_id: String,
    directory_id: Uuid,
    leader: QuorumLeader,
    /// The highest epoch that is known to have had a leader. A majority of the voters has reached it.
    elected_epoch: i32,
    fetch_offset: i64,
    last_fetched_epoch: i32,
    high_watermark: i64,
    uncommitted: VecDeque<Uncommitted>,
    transactions: TransactionBuffer,
    /// The last record handed on; what a snapshot or an empty start stand for before.
    delivered: SourceStamp,
    /// The timestamp of the last batch handed on.
    delivered_timestamp_ms: Option<i64>,
    /// The listener whose endpoints it takes from a VotersRecord.
    listener_name: Option<String>,
    /// The last committed VotersRecord, until it is taken.
    new_voters: Option<VoterSet>,
    /// A VotersRecord has been read, and the `kraft.version` that it implies has not been handed on yet.
    owes_kraft_version: bool,
}

impl Observer {
    /// An observer with an empty log.
    pub fn new(
        replica_id: BrokerId,
        cluster_id: String,
        directory_id: Uuid,
        listener_name: Option<String>,
    ) -> Observer {
        Observer {
            replica_id,
            cluster_id,
            directory_id,
            leader: QuorumLeader { leader_id: None, leader_epoch: 0 },
            elected_epoch: 0,
            fetch_offset: 0,
            last_fetched_epoch: 0,
            high_watermark: -1,
            uncommitted: VecDeque::new(),
            transactions: TransactionBuffer::new(0),
            delivered: SourceStamp { authority: Authority::KRaft, controller_epoch: 0, metadata_offset: -1 },
            delivered_timestamp_ms: None,
            listener_name,
            new_voters: None,
            owes_kraft_version: false,
        }
    }

    /// How far it has come, for the metrics.
    pub fn observed(&self) -> ObservedLog {
        ObservedLog {
            leader: self.leader,
            end_offset: self.delivered.metadata_offset + 1,
            timestamp_ms: self.delivered_timestamp_ms,
        }
    }

    /// The voters, if a VotersRecord was read since the last call.
    pub fn take_new_voters(&mut self) -> Option<VoterSet> {
        self.new_voters.take()
    }

    /// Notes the VotersRecord of a committed control batch, if it has one.
    fn read_voters(&mut self, batch: &BatchView<'_>) -> Result<(), ObserverFault> {
        let unreadable = |error| ObserverFault::Batch { base_offset: batch.header.base_offset, error };
        for record in batch.records().map_err(unreadable)? {
            let record = record.map_err(unreadable)?;
            if record.key.and_then(ControlKey::parse).is_none_or(|key| key.control_type != ControlType::KRaftVoters) {
                continue;
            }
            let record_offset = record.record_offset;
            let mut value = Decoder::new(Bytes::copy_from_slice(record.value.unwrap_or_default()));
            let voters =
                VotersRecord::decode(0, &mut value).map_err(|error| ObserverFault::Record { record_offset, error })?;
            let voters = VoterSet::from_record(&voters, self.listener_name.as_deref());
            self.new_voters = Some(voters.ok_or(ObserverFault::Voters(record_offset))?);
            self.owes_kraft_version = true;
        }
        Ok(())
    }

    /// A record that exists only in this broker's image, so that ApiVersions reports the level as Kafka's brokers do.
    fn take_kraft_version(&mut self) -> Option<Record> {
        let record =
            || FeatureLevelRecord { name: KRAFT_VERSION_FEATURE.to_owned(), feature_level: DYNAMIC_KRAFT_VERSION };
        std::mem::take(&mut self.owes_kraft_version).then(|| MetadataRecord::from(record()).into())
    }

    /// The leader and epoch it follows.
    pub fn leader(&self) -> QuorumLeader {
        self.leader
    }

    /// Where the last event handed on stands.
    pub fn delivered(&self) -> SourceStamp {
        self.delivered
    }

    /// The leader does not answer, and has to be found again.
    pub fn forget_leader(&mut self) {
        self.leader.leader_id = None;
    }

    /// The next fetch.
    pub fn request(&self) -> FetchRequest {
        let partition = FetchPartition {
            partition: 0,
            current_leader_epoch: self.leader.leader_epoch,
            fetch_offset: self.fetch_offset,
            last_fetched_epoch: self.last_fetched_epoch,
            log_start_offset: -1,
            partition_max_bytes: 0,
            replica_directory_id: self.directory_id,
        };
        FetchRequest {
            cluster_id: Some(self.cluster_id.clone()),
            replica_state: ReplicaState { replica_id: self.replica_id, replica_epoch: -1 },
            max_wait_ms: FETCH_MAX_WAIT_MS,
            min_bytes: 0,
            max_bytes: FETCH_MAX_BYTES,
            session_epoch: -1,
            topics: vec![FetchTopic { topic_id: Uuid::ONE, partitions: vec![partition], ..Default::default() }],
            ..Default::default()
        }
    }

    /// The most that [`Observer::on_fetch`] decodes for this response.
    pub fn bytes_to_decode(&self, response: &FetchResponse) -> usize {
        let size_bytes = |partition: &PartitionData| partition.records.as_ref().map_or(0, Records::size_bytes);
        let fetched = response.responses.iter().map(|topic| topic.partitions.iter().map(size_bytes).sum::<usize>());
        fetched.chain(self.uncommitted.iter().map(|batch| batch.bytes.len())).sum()
    }

    /// Takes an answer in.
    pub fn on_fetch(&mut self, response: FetchResponse) -> Result<Step, ObserverFault> {
        if response.error_code != 0 {
            return Ok(Step::Backoff(format!("fetch: {}", ErrorCode(response.error_code).name())));
        }
        let Some(partition) = response.responses.into_iter().flat_map(|topic| topic.partitions).next() else {
            return Ok(Step::Backoff("fetch: the response does not contain the metadata partition".to_owned()));
        };
        if let Some(step) = self.adopt_leader(&partition) {
            return Ok(step);
        }
        if partition.error_code != 0 {
            let error = format!("fetch: {}", ErrorCode(partition.error_code).name());
            let (named, known) = (&partition.current_leader, self.elected_epoch);
            // The leader epoch of a quorum never goes down.
            return Ok(match named.leader_id >= 0 && named.leader_epoch < known {
                true => Step::Behind(format!(
                    "{error}: the voter is at leader epoch {}, below the known epoch {known}",
                    named.leader_epoch
                )),
                false => Step::Backoff(error),
            });
        }
        if partition.snapshot_id.end_offset >= 0 {
            let end_offset = partition.snapshot_id.end_offset;
            if end_offset < self.high_watermark {
                return Err(CommittedLogDiverges { end_offset, high_watermark: self.high_watermark }.into());
            }
            return Ok(Step::FetchSnapshot(SnapshotId { end_offset, leader_epoch: partition.snapshot_id.epoch }));
        }
        let asked_offset = self.fetch_offset;
        if partition.diverging_epoch.end_offset >= 0 {
            let diverging = partition.diverging_epoch;
            self.truncate(OffsetAndEpoch { end_offset: diverging.end_offset, leader_epoch: diverging.epoch })?;
            return Ok(match self.fetch_offset < asked_offset {
                true => Step::Deliver(Vec::new()),
                false => Step::Backoff("fetch: the leader reports a diverging epoch that cuts no record".to_owned()),
            });
        }
        match partition.records {
            Some(Records::Bytes(records)) => self.append(&records)?,
            Some(Records::External { .. }) | None => {}
        }
        let is_at_end = self.fetch_offset >= partition.high_watermark;
        if !is_at_end && self.fetch_offset == asked_offset {
            return Ok(Step::Backoff(format!("fetch: no records at offset {asked_offset}, below the high watermark")));
        }
        self.high_watermark = self.high_watermark.max(partition.high_watermark.min(self.fetch_offset));
        // A leader that has committed nothing in its epoch reports -1, and does not know where the committed log ends.
        self.release(is_at_end && partition.high_watermark >= 0).map(Step::Deliver)
    }

    /// Follows the leader and epoch an answer names, if they are newer than ours.
    fn adopt_leader(&mut self, partition: &PartitionData) -> Option<Step> {
        let named = QuorumLeader {
            leader_id: Some(partition.current_leader.leader_id).filter(|leader_id| *leader_id >= 0),
            leader_epoch: partition.current_leader.leader_epoch,
        };
        if named.leader_id.is_some() {
            self.elected_epoch = self.elected_epoch.max(named.leader_epoch);
        }
        let is_news = named.leader_epoch > self.leader.leader_epoch
            || (named.leader_epoch == self.leader.leader_epoch
                && self.leader.leader_id.is_none()
                && named.leader_id.is_some());
        if is_news {
            self.leader = named;
            return Some(match named.leader_id {
                Some(_) => Step::FollowLeader,
                None => Step::Backoff(format!("epoch {} has no leader yet", named.leader_epoch)),
            });
        }
        None
    }

    fn truncate(&mut self, on_leader: OffsetAndEpoch) -> Result<(), ObserverFault> {
        // Of the committed records, only the last one matters: a cut before it is an error anyway.
        let committed = (self.delivered.controller_epoch, self.delivered.metadata_offset);
        let uncommitted = self.uncommitted.iter().map(|batch| (batch.leader_epoch, batch.base_offset));
        let own_epochs: Vec<(i32, i64)> = std::iter::once(committed).chain(uncommitted).collect();
        let end_offset = truncation_offset(on_leader, &own_epochs, self.fetch_offset, self.high_watermark)?;
        while self.uncommitted.back().is_some_and(|batch| batch.last_offset >= end_offset) {
            self.uncommitted.pop_back();
        }
        let last = self.uncommitted.back();
        self.fetch_offset = last.map_or(self.delivered.metadata_offset + 1, |batch| batch.last_offset + 1);
        self.last_fetched_epoch = last.map_or(self.delivered.controller_epoch, |batch| batch.leader_epoch);
        Ok(())
    }

    fn append(&mut self, records: &Bytes) -> Result<(), ObserverFault> {
        let asked_offset = self.fetch_offset;
        for batch in BatchIter::new(records) {
            let damaged = |error| ObserverFault::Damaged { fetch_offset: self.fetch_offset, error };
            let batch = match batch {
                Ok(batch) => batch,
                // The leader cuts at its byte limit, but never the first; the rest comes with the next answer.
                Err(BatchError::Incomplete { .. }) if self.fetch_offset > asked_offset => break,
                Err(error) => return Err(damaged(error)),
            };
            batch.validate_crc().map_err(damaged)?;
            self.check_order(&batch.header).map_err(damaged)?;
            self.fetch_offset = batch.header.last_offset() + 1;
            self.last_fetched_epoch = batch.header.partition_leader_epoch;
            self.uncommitted.push_back(Uncommitted {
                base_offset: batch.header.base_offset,
                last_offset: batch.header.last_offset(),
                leader_epoch: batch.header.partition_leader_epoch,
                bytes: records.slice_ref(batch.bytes),
            });
        }
        Ok(())
    }

    /// Checks the two fields that the CRC does not cover.
    fn check_order(&self, header: &BatchHeader) -> Result<(), BatchError> {
        let epoch = header.partition_leader_epoch;
        if header.base_offset != self.fetch_offset {
            return Err(BatchError::InvalidField { field: "baseOffset", value: header.base_offset });
        }
        if !(self.last_fetched_epoch..=self.leader.leader_epoch).contains(&epoch) {
            return Err(BatchError::InvalidField { field: "partitionLeaderEpoch", value: epoch.into() });
        }
        Ok(())
    }

    /// Hands on what lies below the high watermark. `is_at_end` says that the leader has committed nothing beyond what was fetched.
    fn release(&mut self, is_at_end: bool) -> Result<Vec<SourceEvent>, ObserverFault> {
        let mut events = Vec::new();
        while self.uncommitted.front().is_some_and(|batch| batch.last_offset < self.high_watermark)
            && let Some(Uncommitted { base_offset, leader_epoch, bytes, .. }) = self.uncommitted.pop_front()
        {
            let committed = self.committed_batch(&bytes).map_err(|fault| match fault {
                ObserverFault::Batch { error, .. } => ObserverFault::Batch { base_offset, error },
                other => other,
            })?;
            self.delivered.metadata_offset = committed.last_offset;
            self.delivered.controller_epoch = leader_epoch;
            for complete in self.transactions.feed(committed)? {
                let stamp = SourceStamp {
                    authority: Authority::KRaft,
                    controller_epoch: complete.leader_epoch,
                    metadata_offset: complete.last_offset,
                };
                events.push(SourceEvent::Records { stamp, records: complete.records });
            }
        }
        if !self.transactions.is_in_transaction()
            && let Some(record) = self.take_kraft_version()
        {
            events.push(SourceEvent::Records { stamp: self.delivered, records: vec![record] });
        }
        let is_caught_up = self.high_watermark >= 0 && self.delivered.metadata_offset + 1 >= self.high_watermark;
        if is_at_end && is_caught_up && !self.transactions.is_in_transaction() {
            events.push(SourceEvent::CaughtUp { stamp: self.delivered });
        }
        Ok(events)
    }

    /// One batch of the metadata log as the transaction buffer takes it; control batches have no records.
    fn committed_batch(&mut self, bytes: &Bytes) -> Result<CommittedBatch, ObserverFault> {
        let batch = BatchIter::new(bytes).next().expect("a batch was cut out of the answer whole");
        let batch = batch.map_err(|error| ObserverFault::Batch { base_offset: -1, error })?;
        let mut records = Vec::new();
        match batch.header.is_control() {
            true => self.read_voters(&batch)?,
            false => records = batch_records(bytes, &batch)?,
        }
        self.delivered_timestamp_ms = Some(batch.header.max_timestamp);
        Ok(CommittedBatch {
            base_offset: batch.header.base_offset,
            last_offset: batch.header.last_offset(),
            leader_epoch: batch.header.partition_leader_epoch,
            records,
        })
    }

    /// Takes a whole snapshot in and continues behind it.
    pub fn on_snapshot(&mut self, snapshot_id: SnapshotId, file: &Bytes) -> Result<SourceEvent, ObserverFault> {
        let SnapshotId { end_offset, leader_epoch } = snapshot_id;
        let damaged = |error| ObserverFault::Snapshot { end_offset, leader_epoch, error };
        let mut records = Vec::new();
        let mut ends_with_control_batch = false;
        for batch in BatchIter::new(file) {
            let batch = batch.map_err(damaged)?;
            batch.validate_crc().map_err(damaged)?;
            ends_with_control_batch = batch.header.is_control();
            match batch.header.is_control() {
                true => self.read_voters(&batch)?,
                false => records.extend(batch_records(file, &batch)?),
            }
        }
        if !ends_with_control_batch {
            return Err(ObserverFault::SnapshotFooter(snapshot_id));
        }
        records.extend(self.take_kraft_version());
        self.uncommitted.clear();
        self.transactions = TransactionBuffer::new(end_offset);
        self.fetch_offset = end_offset;
        self.last_fetched_epoch = leader_epoch;
        self.high_watermark = self.high_watermark.max(end_offset);
        self.delivered = SourceStamp {
            authority: Authority::KRaft,
            controller_epoch: leader_epoch,
            metadata_offset: end_offset - 1,
        };
        let mut delta = Delta::new(&Image::empty(Dialect::kraft(MetadataVersion::LATEST)));
        replay_what_fits(&mut delta, &records, self.delivered);
        Ok(SourceEvent::Image { stamp: self.delivered, image: Arc::new(delta.apply().0) })
    }
}

/// The records of whole batches of the metadata log, as they stand there.
///
/// # Errors
/// What is broken, and where.
pub fn records_in(bytes: &Bytes) -> Result<Vec<Record>, ObserverFault> {
    let mut records = Vec::new();
    for batch in BatchIter::new(bytes) {
        let batch = batch.map_err(|error| ObserverFault::Batch { base_offset: -1, error })?;
        if !batch.header.is_control() {
            records.extend(batch_records(bytes, &batch)?);
        }
    }
    Ok(records)
}

fn batch_records(bytes: &Bytes, batch: &BatchView<'_>) -> Result<Vec<Record>, ObserverFault> {
    let base_offset = batch.header.base_offset;
    let mut records = Vec::with_capacity(batch.header.records_count.clamp(0, 10_000) as usize);
    for record in batch.records().map_err(|error| ObserverFault::Batch { base_offset, error })? {
        let record = record.map_err(|error| ObserverFault::Batch { base_offset, error })?;
        let frame = record.value.map(|value| bytes.slice_ref(value)).unwrap_or_default();
        let (decoded, _record_version) = MetadataRecord::decode_frame(frame)
            .map_err(|error| ObserverFault::Record { record_offset: record.record_offset, error })?;
        records.push(Record::Metadata(decoded));
    }
    Ok(records)
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::records::NoOpRecord;
    use kedge_protocol::{
        batch::BatchBuilder,
        messages::fetch_response::{self, EpochEndOffset, FetchableTopicResponse, LeaderIdAndEpoch},
    };

    use super::*;

    const LEADER: LeaderIdAndEpoch = LeaderIdAndEpoch { leader_id: 1, leader_epoch: 7 };

    fn from_leader(partition: PartitionData) -> FetchResponse {
        let partitions = vec![PartitionData { current_leader: LEADER, ..partition }];
        let topic = FetchableTopicResponse { partitions, ..Default::default() };
        FetchResponse { responses: vec![topic].into(), ..Default::default() }
    }

    /// One record for each of these epochs.
    fn batches(base_offset: i64, epochs: &[i32], high_watermark: i64) -> FetchResponse {
        let mut frame = Vec::new();
        MetadataRecord::NoOp(NoOpRecord::default()).encode_frame(0, &mut frame).unwrap();
        let batch = |(offset, epoch): (i64, &i32)| {
            let mut builder = BatchBuilder::new(offset).partition_leader_epoch(*epoch);
            builder.append(0, None, Some(&frame), &[]);
            builder.build()
        };
        let records = (base_offset..).zip(epochs).map(batch).collect::<Vec<_>>().concat();
        let records = Some(Records::Bytes(records.into()));
        from_leader(PartitionData { records, high_watermark, ..Default::default() })
    }

    fn diverging(epoch: i32, end_offset: i64) -> FetchResponse {
        from_leader(PartitionData { diverging_epoch: EpochEndOffset { epoch, end_offset }, ..Default::default() })
    }

    fn observer_of(epochs: &[i32], high_watermark: i64) -> Observer {
        let mut observer = Observer::new(1, "c".to_owned(), Uuid::ZERO, None);
        observer.on_fetch(from_leader(PartitionData::default())).unwrap();
        observer.on_fetch(batches(0, epochs, high_watermark)).unwrap();
        observer
    }

    fn position(observer: &Observer) -> (i64, i32) {
        (observer.fetch_offset, observer.last_fetched_epoch)
    }

    #[test]
    fn the_log_is_cut_where_the_diverging_epoch_ends_on_the_leader_or_here() {
        for (epochs, high_watermark, (epoch, end_offset), expected) in [
            // After two quick elections, the epoch ends later on the leader than here.
            (&[5, 5, 6][..], 2, (5, 4), (2, 5)),
            (&[5, 5, 5, 6], 1, (5, 2), (2, 5)),
            (&[3, 3, 6, 6], 1, (5, 3), (2, 3)),
            (&[6, 6], -1, (5, 3), (0, 0)),
        ] {
            let mut observer = observer_of(epochs, high_watermark);
            observer.on_fetch(diverging(epoch, end_offset)).unwrap();
            assert_eq!(position(&observer), expected, "{epochs:?}");
        }
    }

    #[test]
    fn a_leader_that_lacks_committed_records_has_diverged() {
        let snapshot_id = fetch_response::SnapshotId { end_offset: 2, epoch: 7 };
        let older_snapshot = from_leader(PartitionData { snapshot_id, ..Default::default() });
        for answer in [diverging(6, 2), diverging(5, 9), older_snapshot] {
            let step = observer_of(&[5, 5, 6], 3).on_fetch(answer);
            assert!(matches!(step, Err(ObserverFault::Diverged(_))), "{step:?}");
        }
    }

    #[test]
    fn an_answer_that_changes_nothing_is_followed_by_a_pause() {
        for answer in [diverging(5, 4), batches(2, &[], 9)] {
            let step = observer_of(&[5, 5], 2).on_fetch(answer);
            assert!(matches!(step, Ok(Step::Backoff(_))), "{step:?}");
        }
    }

    #[test]
    fn an_observer_has_caught_up_only_at_the_leaders_high_watermark() {
        let mut observer = observer_of(&[5], 1);
        for (base_offset, expected) in [(1, false), (2, true)] {
            let Ok(Step::Deliver(events)) = observer.on_fetch(batches(base_offset, &[5], 3)) else { panic!("records") };
            assert_eq!(matches!(events.last(), Some(SourceEvent::CaughtUp { .. })), expected);
        }
    }

    #[test]
    fn an_observer_has_not_caught_up_with_a_leader_that_reports_no_high_watermark() {
        let Ok(Step::Deliver(events)) = observer_of(&[5], 1).on_fetch(batches(1, &[], -1)) else { panic!("records") };
        assert!(events.is_empty(), "{events:?}");
    }

    /// The CRC covers neither.
    #[test]
    fn a_batch_with_a_wrong_offset_or_epoch_is_damaged() {
        for (base_offset, epoch) in [(0, 5), (66, 5), (2, 4), (2, 8)] {
            let mut observer = observer_of(&[5, 5], 2);
            let step = observer.on_fetch(batches(base_offset, &[epoch], 3));
            assert!(matches!(step, Err(ObserverFault::Damaged { .. })), "{step:?}");
            assert_eq!(position(&observer), (2, 5));
        }
    }

    #[test]
    fn an_empty_snapshot_file_is_not_an_empty_cluster() {
        let event = observer_of(&[], -1).on_snapshot(SnapshotId { end_offset: 5, leader_epoch: 7 }, &Bytes::new());
        assert!(event.is_err(), "{event:?}");
    }

    /// Controllers that were formatted again begin to count at 1 again.
    #[test]
    fn a_voter_below_the_epoch_that_was_seen_is_behind_or_has_another_log() {
        let answer = |leader_id, leader_epoch, error: ErrorCode| {
            let current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
            let partition = PartitionData { error_code: error.0, current_leader, ..Default::default() };
            let topic = FetchableTopicResponse { partitions: vec![partition], ..Default::default() };
            FetchResponse { responses: vec![topic].into(), ..Default::default() }
        };
        let mut observer = Observer::new(1, "c".to_owned(), Uuid::ZERO, None);
        let mut step = |response| observer.on_fetch(response).unwrap();
        assert!(matches!(step(answer(3000, 12, ErrorCode::NONE)), Step::FollowLeader));
        let other = step(answer(3000, 2, ErrorCode::UNKNOWN_LEADER_EPOCH));
        assert!(matches!(other, Step::Behind(_)), "{other:?}");
        let election = step(answer(-1, 2, ErrorCode::UNKNOWN_LEADER_EPOCH));
        assert!(matches!(election, Step::Backoff(_)), "{election:?}");
        // An Apache Kafka voter that is cut off raises its epoch without the others.
        step(answer(-1, 40, ErrorCode::FENCED_LEADER_EPOCH));
        let majority = step(answer(3000, 12, ErrorCode::UNKNOWN_LEADER_EPOCH));
        assert!(matches!(majority, Step::Backoff(_)), "{majority:?}");
    }
}
