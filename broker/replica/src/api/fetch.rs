//! Fetch (key 1), versions 0–18, of consumers and of followers.
//!
//! - v4: isolation level. v5: log start offset. v7: sessions. v9: the reader's leader epoch. v11: rack. v12: flexible, diverging
//!   epochs (KIP-595), current leader. v13: topic ids. v15: replica id and broker epoch in a tagged field (KIP-903). v16: who leads
//!   instead (KIP-951). v17, v18: the replica's directory id and high watermark, which brokers have no use for.
//! - v0–1 get message format v0, v2–3 format v1 (`down_conversion`), unless `message.downconversion.enable` is off or a follower asks.
//! - From v11 a consumer is served by any replica, and `replica.selector.class` has the leader name one in its rack (KIP-392).
//! - A read_committed reader is told what was aborted; the list is null, not empty, for everybody else and where nothing was read.
//! - Other records leave as ranges of log files: a response slot per partition, nothing read into memory here.

use std::{
    cell::RefCell, collections::HashMap, io, ops::RangeInclusive, os::fd::BorrowedFd, sync::Arc, time::Duration,
};

use bytes::Bytes;
use kedge_log::{EndedTransaction, FetchSlice, RawFile, SliceFile};
use kedge_metadata_state::{Image, TopicIdPartition};
use kedge_net::{
    blocking::{may_block, may_hang},
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
    limits::LARGE_MESSAGE_BYTES,
    reply::{FileRange, FileSource},
};
use kedge_protocol::{
    ErrorCode,
    batch::Compression,
    messages::{
        FetchRequest, FetchResponse,
        fetch_response::{
            AbortedTransaction, EpochEndOffset, FetchableTopicResponse, LeaderIdAndEpoch, NodeEndpoint, PartitionData,
        },
    },
    wire::Records,
};

use super::{
    down_conversion,
    leader_hint::{self, HintedNodes},
};
use crate::fetch_session::{Mode, NO_SESSION, Outcome, RequestedPartition, SessionFetch};
use crate::{
    FetchParams, FetchTarget, FetchWait, FullWait, ImageCell, PartitionFetch, PartitionRead, Reader, ReplicaManager,
    Source, TargetRead, Waiter,
    protocol::{DEBUGGING_REPLICA_ID, FETCH_VERSION_TOPIC_IDS},
};

/// Served versions.
pub const VERSIONS: RangeInclusive<i16> = 0..=18;
const FIRST_RESPONSE_LIMIT_VERSION: i16 = 3;
const FIRST_STORAGE_ERROR_VERSION: i16 = 6;
const FIRST_ZSTD_VERSION: i16 = 10;
const FIRST_RACK_VERSION: i16 = 11;
const FIRST_LEADER_HINT_VERSION: i16 = 16;
const READ_COMMITTED: i8 = 1;

/// The handler.
pub async fn fetch(
    replicas: &ReplicaManager,
    images: &ImageCell,
    context: RequestContext,
    mut request: FetchRequest,
) -> Answer<FetchResponse> {
    if down_conversion::magic_for(context.api_version).is_some() {
        request.max_bytes = request.max_bytes.min(down_conversion::RESPONSE_BYTES_MAX as i32);
    }
    if context.api_version < FIRST_RESPONSE_LIMIT_VERSION {
        down_conversion::take_turns(&mut request, context.correlation_id);
    }
    let reader = authorized_reader(reader_of(&request), &request, &context);
    let is_follower = matches!(reader, Reader::Follower { .. });
    // The authorizer gets new ACLs before they are published, so it is never behind this image.
    let image = images.load().image;
    let begun = {
        let mut sessions = replicas.fetch_sessions();
        sessions.follow_acls(request.session_id, &image.security);
        sessions.begin(&request, context.api_version, context.received_at)
    };
    let SessionFetch { mode, wanted, waiter } = match begun {
        Ok(begun) => begun,
        Err(code) => return failed(code, NO_SESSION),
    };
    let targeting = Targeting {
        replicas,
        image: image.clone(),
        context: &context,
        is_follower,
        is_repair: reader == Reader::Debugger,
        may_replicate: !is_follower || context.authorize(Operation::ClusterAction, Resource::Cluster),
        last_asked: RefCell::default(),
    };
    if let Reader::Follower { broker_id, .. } = reader
        && targeting.may_replicate
        && targeting.image.cluster.brokers.contains_key(&broker_id)
    {
        replicas.context.contacts.heard_from(broker_id);
        replicas.context.kedge_followers.fetched(broker_id, context.is_from_kedge_node);
    }
    let targets: Vec<FetchTarget> = wanted.iter().map(|wanted| targeting.target(wanted)).collect();
    let most = if is_follower { usize::MAX } else { context.largest_fetch() };
    let max_bytes = (request.max_bytes.max(0) as usize).min(replicas.config().fetch_max_bytes).min(most);
    let params = FetchParams {
        reader,
        source: source_of(replicas, &context, &request, reader),
        max_wait: Duration::from_millis(request.max_wait_ms.max(0) as u64),
        min_bytes: (request.min_bytes.max(0) as usize).min(max_bytes),
        max_bytes,
    };
    let mut wanted: HashMap<usize, RequestedPartition> =
        wanted.into_iter().map(|wanted| (wanted.number, wanted)).collect();
    let looked = match mode {
        Mode::Incremental { session_id, next_epoch } => {
            let waiter = waiter.clone();
            let mut wait = SessionWait { targeting, waiter, session_id, next_epoch, wanted: &mut wanted };
            match replicas.fetch(&params, &targets, &mut wait).await {
                Some(looked) => looked,
                None => return failed(ErrorCode::INVALID_FETCH_SESSION_EPOCH, session_id),
            }
        }
        Mode::Sessionless | Mode::Full => {
            let opens_session = mode == Mode::Full;
            let mut wait = FullWait { waiter: waiter.clone(), targets: &targets, opens_session };
            replicas.fetch(&params, &targets, &mut wait).await.expect("only a session's request is overtaken")
        }
    };
    let size_bytes: usize =
        looked.iter().filter_map(|looked| looked.read.as_ref().ok()).map(PartitionRead::size_bytes).sum();
    if let Err(throttle_time_ms) = if is_follower { Ok(()) } else { context.charge_fetch(size_bytes) } {
        // The session is not told that this request has ended, so its next one reads the same partitions again.
        let session_id = if let Mode::Incremental { session_id, .. } = mode { session_id } else { NO_SESSION };
        return FetchResponse { throttle_time_ms, session_id, ..Default::default() }.into();
    }
    if size_bytes >= LARGE_MESSAGE_BYTES && down_conversion::magic_for(context.api_version).is_some() {
        context.turn.wait().await;
    }
    let named = |looked: &TargetRead| {
        let wanted = wanted.remove(&looked.target.number).expect("what was looked at was wanted");
        (wanted, outcome_of(reader, looked))
    };
    let results: Vec<(RequestedPartition, Outcome)> = looked.iter().map(named).collect();
    let uses_topic_ids = context.api_version >= FETCH_VERSION_TOPIC_IDS;
    let finished =
        replicas.fetch_sessions().finish(mode, &waiter, is_follower, uses_topic_ids, &results, context.received_at);
    let (session_id, told) = match finished {
        Ok(finished) => finished,
        Err(code) => {
            let Mode::Incremental { session_id, .. } = mode else { return failed(code, NO_SESSION) };
            return failed(code, session_id);
        }
    };
    if mode == Mode::Full {
        replicas.fetch_sessions().follow_acls(session_id, &image.security);
    }
    let mut response = ResponseBuilder::new(images, &context);
    for (((wanted, _), looked), is_told) in results.into_iter().zip(looked).zip(told) {
        if is_told {
            response.add(wanted, looked);
        }
    }
    response.finish(session_id)
}

/// Which replicas may serve this reader.
fn source_of(replicas: &ReplicaManager, context: &RequestContext, request: &FetchRequest, reader: Reader) -> Source {
    match reader {
        Reader::Follower { .. } => Source::Leader,
        _ if reader_of(request) == Reader::Debugger => Source::Any,
        _ if context.api_version < FIRST_RACK_VERSION => Source::Leader,
        _ if replicas.config().selects_by_rack && !request.rack_id.is_empty() => {
            Source::Near { rack: request.rack_id.clone(), listener_name: context.listener_name.clone() }
        }
        _ => Source::Any,
    }
}

/// Only a broker gets uncommitted records, and the logs of removed replicas. Others stop at the high watermark, as in Kafka.
fn authorized_reader(asked_as: Reader, request: &FetchRequest, context: &RequestContext) -> Reader {
    match asked_as {
        Reader::Debugger if !context.would_authorize(Operation::ClusterAction, Resource::Cluster) => {
            Reader::Consumer { read_committed: request.isolation_level == READ_COMMITTED }
        }
        reader => reader,
    }
}

/// What is needed to resolve a requested partition to a [`FetchTarget`].
struct Targeting<'a> {
    replicas: &'a ReplicaManager,
    image: Arc<Image>,
    context: &'a RequestContext,
    is_follower: bool,
    /// A broker reads for a repair. As for replication, it needs no permission on the topic.
    is_repair: bool,
    may_replicate: bool,
    /// The last topic, and whether it may be read. A request lists the partitions of a topic together.
    last_asked: RefCell<(String, bool)>,
}

impl Targeting<'_> {
    fn may_read(&self, topic_name: &str) -> bool {
        if self.is_follower || self.is_repair || self.context.authorizer.allows_all() {
            return true;
        }
        let mut last = self.last_asked.borrow_mut();
        if last.0 != topic_name || topic_name.is_empty() {
            *last = (topic_name.to_owned(), self.context.authorize(Operation::Read, Resource::Topic(topic_name)));
        }
        last.1
    }

    fn identify(&self, wanted: &RequestedPartition) -> Result<TopicIdPartition, ErrorCode> {
        let key = &wanted.key;
        let (topic, unknown) = if self.context.api_version >= FETCH_VERSION_TOPIC_IDS {
            (self.image.topics.by_id.get(&key.topic_id), ErrorCode::UNKNOWN_TOPIC_ID)
        } else {
            (self.image.topics.get(key.topic_name()), ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
        };
        // An unknown topic ID has no name to authorize.
        let name =
            topic.map(|topic| &*topic.name).or((unknown != ErrorCode::UNKNOWN_TOPIC_ID).then(|| key.topic_name()));
        if !self.may_replicate || name.is_some_and(|name| !self.may_read(name)) {
            return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
        }
        let topic = topic.ok_or(unknown)?;
        if !topic.partitions.contains_key(&key.partition_id) {
            return Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        }
        let id = TopicIdPartition { topic_id: topic.topic_id, partition_id: key.partition_id };
        // Without configs the replica is not hosted here, and the read reports that.
        let config = || self.replicas.find(id).ok()?.log().config().ok();
        let codec = || config()?.compression;
        if self.context.api_version < FIRST_ZSTD_VERSION && codec() == Some(Compression::Zstd) {
            return Err(ErrorCode::UNSUPPORTED_COMPRESSION_TYPE);
        }
        let converts = || config().is_none_or(|config| config.message_downconversion_enable);
        if down_conversion::magic_for(self.context.api_version).is_some() && (self.is_follower || !converts()) {
            self.context.tell_refusal(&format!(
                "Fetch v{} requires down-conversion, which is not available to followers or with \
                 message.downconversion.enable=false",
                self.context.api_version
            ));
            return Err(ErrorCode::UNSUPPORTED_VERSION);
        }
        Ok(id)
    }

    fn target(&self, wanted: &RequestedPartition) -> FetchTarget {
        FetchTarget {
            number: wanted.number,
            id: self.identify(wanted),
            fetch: PartitionFetch {
                fetch_offset: wanted.fetch.fetch_offset,
                log_start_offset: wanted.fetch.log_start_offset,
                current_leader_epoch: wanted.fetch.current_leader_epoch,
                last_fetched_epoch: wanted.fetch.last_fetched_epoch,
                max_bytes: wanted.fetch.partition_max_bytes.max(0) as usize,
            },
        }
    }
}

/// The wait of an incremental fetch. It reads every partition of the session that changes, whether the request names it
/// or not.
struct SessionWait<'a> {
    targeting: Targeting<'a>,
    waiter: Arc<Waiter>,
    session_id: i32,
    next_epoch: i32,
    wanted: &'a mut HashMap<usize, RequestedPartition>,
}

impl FetchWait for SessionWait<'_> {
    fn waiter(&self) -> &Arc<Waiter> {
        &self.waiter
    }

    fn is_session(&self) -> bool {
        true
    }

    fn take_moved(&mut self) -> Option<Vec<FetchTarget>> {
        let moved = self.targeting.replicas.fetch_sessions().moved(self.session_id, self.next_epoch)?;
        let targets = moved.iter().map(|wanted| self.targeting.target(wanted)).collect();
        self.wanted.extend(moved.into_iter().map(|wanted| (wanted.number, wanted)));
        Some(targets)
    }
}

fn failed(code: ErrorCode, session_id: i32) -> Answer<FetchResponse> {
    FetchResponse { error_code: code.0, session_id, ..Default::default() }.into()
}

fn reader_of(request: &FetchRequest) -> Reader {
    let state = &request.replica_state;
    let (replica_id, broker_epoch) =
        if state.replica_id != -1 { (state.replica_id, state.replica_epoch) } else { (request.replica_id, -1) };
    match replica_id {
        0.. => Reader::Follower { broker_id: replica_id, broker_epoch },
        DEBUGGING_REPLICA_ID => Reader::Debugger,
        _ => Reader::Consumer { read_committed: request.isolation_level == READ_COMMITTED },
    }
}

fn outcome_of(reader: Reader, looked: &TargetRead) -> Outcome {
    let Ok(read) = &looked.read else {
        return Outcome {
            has_records: false,
            is_exceptional: true,
            is_behind: true,
            high_watermark: -1,
            log_start_offset: -1,
            idle_mark: None,
        };
    };
    let end = match reader {
        Reader::Consumer { read_committed: true } => read.last_stable_offset,
        Reader::Consumer { read_committed: false } => read.high_watermark,
        Reader::Follower { .. } | Reader::Debugger => {
            read.slice.as_ref().map_or(i64::MAX, |slice| slice.log_end_offset)
        }
    };
    Outcome {
        has_records: read.size_bytes() > 0,
        is_exceptional: read.is_redirected(),
        is_behind: end > looked.target.fetch.fetch_offset,
        high_watermark: read.high_watermark,
        log_start_offset: read.log_start_offset,
        idle_mark: read.idle_mark.clone(),
    }
}

/// A log file as the network layer sends it.
struct LogFileSource(SliceFile);

impl std::fmt::Debug for LogFileSource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("LogFileSource")
    }
}

impl FileSource for LogFileSource {
    fn with_descriptor(&self, step: &mut dyn FnMut(BorrowedFd<'_>) -> io::Result<usize>) -> io::Result<usize> {
        let mut step_in =
            |file: &dyn RawFile| step(file.descriptor().expect("only files with a descriptor become a source"));
        if let Some(file) = self.0.kept_open() {
            return step_in(file);
        }
        match may_hang(|| self.0.get()).map_err(io::Error::other)? {
            Some(file) => step_in(&*file),
            None => Err(io::Error::new(
                io::ErrorKind::NotFound,
                "the segment was deleted while the response was being sent",
            )),
        }
    }
}

/// A slice as the records of a response. Its file range is added to `files`.
pub(crate) fn records_of(slice: &FetchSlice, files: &mut Vec<FileRange>) -> Result<Records, ErrorCode> {
    let Some(file) = slice.file.as_ref().filter(|file| file.has_descriptor()) else {
        // Files of a fault test have no descriptor.
        return slice.read_bytes().map(Records::Bytes).map_err(|error| error.error_code());
    };
    let size_bytes = u32::try_from(slice.size_bytes).expect("a response is below fetch.max.bytes and a batch");
    let file: Arc<dyn FileSource> = Arc::new(LogFileSource(file.clone()));
    files.push(FileRange { file, position: slice.position, size_bytes });
    Ok(Records::External { slot: files.len() as u32 - 1, size_bytes })
}

fn aborted_transaction(ended: &EndedTransaction) -> AbortedTransaction {
    AbortedTransaction { producer_id: ended.producer_id, first_offset: ended.first_offset }
}

struct ResponseBuilder<'a> {
    context: &'a RequestContext,
    image: Arc<Image>,
    topics: Vec<FetchableTopicResponse>,
    files: Vec<FileRange>,
    nodes: HintedNodes,
}

impl<'a> ResponseBuilder<'a> {
    fn new(images: &ImageCell, context: &'a RequestContext) -> ResponseBuilder<'a> {
        ResponseBuilder {
            context,
            // Loaded again after the wait: a hint must be the newest there is.
            image: images.load().image,
            topics: Vec::new(),
            files: Vec::new(),
            nodes: HintedNodes::default(),
        }
    }

    fn add(&mut self, wanted: RequestedPartition, looked: TargetRead) {
        let id = looked.target.id;
        let mut data = match &looked.read {
            Ok(read) => self.partition(read, &looked),
            Err(code) => PartitionData { error_code: code.0, high_watermark: -1, ..Default::default() },
        };
        data.partition_index = wanted.key.partition_id;
        if data.records.is_none() {
            // Null records are legal, but clients have been seen to trip over them; Kafka sends none.
            data.records = Some(Records::Bytes(Bytes::new()));
        }
        let code = ErrorCode(data.error_code);
        if code == ErrorCode::KAFKA_STORAGE_ERROR && self.context.api_version < FIRST_STORAGE_ERROR_VERSION {
            data.error_code = ErrorCode::NOT_LEADER_OR_FOLLOWER.0;
        }
        let wants_hint = self.context.api_version >= FIRST_LEADER_HINT_VERSION && leader_hint::is_due(code);
        if let (true, Ok(id)) = (wants_hint, id)
            && let Some((leader_id, leader_epoch)) = leader_hint::leader_of(&self.image, id)
        {
            data.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
            self.nodes.add(&self.image, leader_id, &self.context.listener_name);
        }
        let key = wanted.key;
        let is_same =
            |topic: &&mut FetchableTopicResponse| topic.topic_id == key.topic_id && topic.topic == key.topic_name();
        match self.topics.last_mut().filter(is_same) {
            Some(topic) => topic.partitions.push(data),
            None => self.topics.push(FetchableTopicResponse {
                topic: key.topic_name().to_owned(),
                topic_id: key.topic_id,
                partitions: vec![data],
            }),
        }
    }

    fn partition(&mut self, read: &PartitionRead, looked: &TargetRead) -> PartitionData {
        let mut data = PartitionData {
            high_watermark: read.high_watermark,
            last_stable_offset: read.last_stable_offset,
            log_start_offset: read.log_start_offset,
            preferred_read_replica: read.preferred_replica.unwrap_or(-1),
            aborted_transactions: read
                .aborted
                .as_ref()
                .map(|aborted| aborted.iter().map(aborted_transaction).collect()),
            ..Default::default()
        };
        if let Some(diverging) = read.diverging {
            data.diverging_epoch = EpochEndOffset { epoch: diverging.leader_epoch, end_offset: diverging.end_offset };
        }
        let Some(slice) = read.slice.as_ref().filter(|slice| !slice.is_empty()) else { return data };
        if let (Some(magic), Ok(partition)) = (down_conversion::magic_for(self.context.api_version), &looked.partition)
        {
            match may_block(|| {
                down_conversion::convert(partition, (slice, read.high_watermark), &looked.target.fetch, magic)
            }) {
                Ok(bytes) => data.records = Some(Records::Bytes(bytes)),
                Err(code) => data.error_code = code.0,
            }
            return data;
        }
        match records_of(slice, &mut self.files) {
            Ok(records) => data.records = Some(records),
            Err(code) => data.error_code = code.0,
        }
        data
    }

    fn finish(self, session_id: i32) -> Answer<FetchResponse> {
        let endpoint = |(node_id, host, port, rack)| NodeEndpoint { node_id, host, port, rack };
        let body = FetchResponse {
            session_id,
            responses: self.topics.into(),
            node_endpoints: self.nodes.into_addresses().map(endpoint).collect(),
            ..Default::default()
        };
        Answer::Response { body, files: self.files }
    }
}
