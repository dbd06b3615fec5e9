//! Dead-letter queues (KIP-1191): a record that was rejected, or has had its last delivery, is announced in a topic before it is archived.
//!
//! Kafka gives up after a few attempts, and archives the record anyway. Here an error that may pass is retried for as long as this broker
//! leads the partition, and the next leader goes on. Only if the queue's topic is not set up for it is the record archived without its entry,
//! because the group would otherwise stop at it.

use std::{collections::BTreeMap, convert::Infallible, ops::Range, time::Duration};

use bytes::Bytes;
use kedge_config_schema::DEAD_LETTER_ENABLE;
use kedge_metadata_state::{Image, image::TopicImage};
use kedge_net::blocking::may_block;
use kedge_protocol::{
    ErrorCode,
    batch::{BatchBuilder, BatchIter},
    messages::{
        CreateTopicsRequest, ProduceRequest,
        create_topics_request::{CreatableTopic, CreatableTopicConfig},
        produce_request::{PartitionProduceData, TopicProduceData},
    },
    wire::Records,
};
use kedge_replica::broker_config;
use kedge_share_partition::DeadLetters;
use tokio::time::sleep;
use tracing::{error, warn};

use crate::{
    GroupSettings,
    served::{Phase, Served},
};

const RETRY_PAUSE: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(30);
/// A batch of entries ends at one of these sizes.
const ENTRIES_MAX: i64 = 500;
const BATCH_BYTES_MAX: usize = 512 << 10;

/// Why entries were not written.
#[derive(Debug, thiserror::Error)]
enum Problem {
    #[error("the group has no dead-letter queue any more")]
    NotWanted,
    #[error("the name of {0} does not begin with errors.deadletterqueue.topic.name.prefix")]
    WrongPrefix(String),
    #[error("{0} does not exist")]
    Missing(String),
    #[error("{0} does not have {DEAD_LETTER_ENABLE}=true")]
    NotEnabled(String),
    #[error("{0}")]
    Failed(ErrorCode),
}

/// The key and the value of a record.
type Content = (Option<Vec<u8>>, Option<Vec<u8>>);

impl Served {
    pub(crate) async fn forward_dead_letters(&self) -> Infallible {
        loop {
            let next =
                if let Phase::Serving(partition) = &self.inner.lock().phase { partition.dead_letters() } else { None };
            let Some(letters) = next else {
                self.has_dead_letters.notified().await;
                continue;
            };
            let (settings, metrics) = (self.settings(), &self.owner.metrics);
            let offsets = match self.forward(&letters, &settings).await {
                Ok(offsets) => {
                    metrics.dead_letters.add((offsets.end - offsets.start) as u64);
                    offsets
                }
                Err(Problem::Failed(error)) if !is_final(error) => {
                    warn!(share_partition = %self.key, %error, "cannot write to the dead-letter queue, trying again");
                    sleep(RETRY_PAUSE).await;
                    continue;
                }
                Err(problem) => {
                    let (first_offset, last_offset) = (letters.offsets.start, letters.offsets.end - 1);
                    error!(share_partition = %self.key, first_offset, last_offset, %problem, "archiving records without an entry in the dead-letter queue");
                    metrics.dropped_dead_letters.add((last_offset + 1 - first_offset) as u64);
                    letters.offsets
                }
            };
            let mut inner = self.inner.lock();
            if let Phase::Serving(partition) = &mut inner.phase {
                partition.archive(offsets);
            }
            self.offer(&mut inner, &settings);
            self.has_work.notify_one();
        }
    }

    /// Writes the entries of the first of these records, and returns their offsets.
    async fn forward(&self, letters: &DeadLetters, settings: &GroupSettings) -> Result<Range<i64>, Problem> {
        let image = self.owner.image.load().image;
        let queue = self.find_queue(&image, settings.dead_letter_topic.as_deref().ok_or(Problem::NotWanted)?).await?;
        let first_offset = letters.offsets.start;
        let mut offsets = first_offset..letters.offsets.end.min(first_offset + ENTRIES_MAX);
        let mut contents = BTreeMap::new();
        if settings.copies_dead_letters {
            (offsets.end, contents) = self.read_contents(offsets.clone()).map_err(Problem::Failed)?;
        }
        loop {
            let batch = self.entries(&image, offsets.clone(), (letters, settings), &contents);
            match self.produce(&image, queue, batch).await {
                Err(ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE)
                    if offsets.end - first_offset > 1 =>
                {
                    offsets.end = first_offset.midpoint(offsets.end);
                }
                // The entry still says where the record is.
                Err(ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE) if !contents.is_empty() => {
                    contents.clear()
                }
                result => return result.map(|()| offsets).map_err(Problem::Failed),
            }
        }
    }

    /// The queue's topic, if it may be used. If it is to be created automatically, this asks for that, and fails for now.
    async fn find_queue<'a>(&self, image: &'a Image, name: &str) -> Result<&'a TopicImage, Problem> {
        let config = &self.owner.config;
        let dynamic = |key| broker_config(image, config.node_id, key).map(str::trim);
        let prefix = dynamic("errors.deadletterqueue.topic.name.prefix")
            .unwrap_or(&config.errors_deadletterqueue_topic_name_prefix);
        if !name.starts_with(prefix) || name.starts_with("__") {
            return Err(Problem::WrongPrefix(name.to_owned()));
        }
        let is_true = |value: &str| value.trim().eq_ignore_ascii_case("true");
        if let Some(topic) = image.topics.get(name) {
            let is_enabled =
                image.configs.topic(name).and_then(|it| it.get(DEAD_LETTER_ENABLE)).is_some_and(|it| is_true(it));
            return if is_enabled { Ok(topic) } else { Err(Problem::NotEnabled(name.to_owned())) };
        }
        let creates = dynamic("errors.deadletterqueue.auto.create.topics.enable");
        if !creates.map_or(config.errors_deadletterqueue_auto_create_topics_enable, is_true) {
            return Err(Problem::Missing(name.to_owned()));
        }
        let configs = [(DEAD_LETTER_ENABLE, "true"), ("message.timestamp.type", "CreateTime")];
        let configs =
            configs.map(|(name, value)| CreatableTopicConfig { name: name.to_owned(), value: Some(value.to_owned()) });
        let (name, configs) = (name.to_owned(), configs.into());
        let topic = CreatableTopic { name, num_partitions: -1, replication_factor: -1, configs, ..Default::default() };
        let request =
            CreateTopicsRequest { topics: vec![topic], timeout_ms: TIMEOUT.as_millis() as i32, validate_only: false };
        let response = self.owner.peers.call(image, config.node_id, 4..=7, &request, TIMEOUT).await;
        let code =
            response.ok().and_then(|it| Some(ErrorCode(it.topics.first()?.error_code))).filter(|code| !code.is_none());
        Err(Problem::Failed(code.unwrap_or(ErrorCode::LEADER_NOT_AVAILABLE)))
    }

    /// The records at the first of these offsets, and where those end. A record that is no longer in the log is left out.
    fn read_contents(&self, offsets: Range<i64>) -> Result<(i64, BTreeMap<i64, Content>), ErrorCode> {
        let (mut contents, log_start_offset) = (BTreeMap::new(), self.log.readable(false).start);
        if offsets.start < log_start_offset {
            return Ok((offsets.end.min(log_start_offset), contents));
        }
        let bytes = match self.log.read(offsets.clone(), (BATCH_BYTES_MAX, true), false) {
            Err(ErrorCode::OFFSET_OUT_OF_RANGE) => Bytes::new(),
            read => read?.into_bytes()?,
        };
        let (mut end_offset, mut size_bytes) = (offsets.end, 0);
        for batch in BatchIter::of_any_format(&bytes).map_while(Result::ok) {
            end_offset = batch.header.next_offset();
            let walk = |records: kedge_protocol::batch::BatchRecords<'_>| {
                records.walk(|record| {
                    if offsets.contains(&record.record_offset) {
                        size_bytes += record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len);
                        contents.insert(
                            record.record_offset,
                            (record.key.map(<[u8]>::to_vec), record.value.map(<[u8]>::to_vec)),
                        );
                    }
                    end_offset = if size_bytes >= BATCH_BYTES_MAX { record.record_offset + 1 } else { end_offset };
                    size_bytes < BATCH_BYTES_MAX
                })
            };
            may_block(|| batch.open_records().and_then(walk)).unwrap_or_else(|error| {
                warn!(share_partition = %self.key, %error, "cannot copy the records of a batch to the dead-letter queue");
            });
            if size_bytes >= BATCH_BYTES_MAX {
                break;
            }
        }
        Ok((end_offset.clamp(offsets.start + 1, offsets.end), contents))
    }

    /// A batch with an entry for each offset, in Kafka's format.
    fn entries(
        &self,
        image: &Image,
        offsets: Range<i64>,
        (letters, settings): (&DeadLetters, &GroupSettings),
        contents: &BTreeMap<i64, Content>,
    ) -> Bytes {
        let id = self.key.id;
        let topic =
            image.topics.by_id.get(&id.topic_id).map_or_else(|| id.topic_id.to_string(), |topic| topic.name.clone());
        let message = match letters.delivery_count >= settings.limits.delivery_count_max {
            true => "Offset delivery count exceeded the threshold.",
            false => "Offset rejected by client.",
        };
        let (partition, delivery_count) = (id.partition_id.to_string(), letters.delivery_count.to_string());
        let (mut batch, wall_ms) = (BatchBuilder::new(0), self.owner.clock.now_ms());
        for offset in offsets {
            let offset_text = offset.to_string();
            let headers = [
                ("__dlq.errors.topic", topic.as_str()),
                ("__dlq.errors.partition", &partition),
                ("__dlq.errors.offset", &offset_text),
                ("__dlq.errors.group", &self.key.group_id),
                ("__dlq.errors.delivery.count", &delivery_count),
                ("__dlq.errors.message", message),
            ];
            let (key, value) =
                contents.get(&offset).map_or((None, None), |(key, value)| (key.as_deref(), value.as_deref()));
            batch.append(wall_ms, key, value, &headers.map(|(name, value)| (name, Some(value.as_bytes()))));
        }
        batch.build()
    }

    async fn produce(&self, image: &Image, queue: &TopicImage, batch: Bytes) -> Result<(), ErrorCode> {
        let index = self.key.id.partition_id % (queue.partitions.len() as i32).max(1);
        let leader = queue.partitions.get(&index).ok_or(ErrorCode::LEADER_NOT_AVAILABLE)?.leader;
        let partition_data = vec![PartitionProduceData { index, records: Some(Records::Bytes(batch)) }];
        let topic_data = vec![TopicProduceData { name: queue.name.clone(), partition_data, ..Default::default() }];
        let timeout_ms = TIMEOUT.as_millis() as i32 / 2;
        let request = ProduceRequest { transactional_id: None, acks: -1, timeout_ms, topic_data };
        let response = self.owner.peers.call(image, leader, 3..=11, &request, TIMEOUT).await;
        let topics = response.map_err(|_| ErrorCode::NETWORK_EXCEPTION)?.responses;
        let result = topics.iter().flat_map(|topic| &topic.partition_responses).next();
        let code = result.map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |result| ErrorCode(result.error_code));
        if code.is_none() { Ok(()) } else { Err(code) }
    }
}

/// Whether the queue's topic refuses such entries for good, as a compacted one does without keys.
fn is_final(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::INVALID_RECORD
            | ErrorCode::INVALID_TOPIC_EXCEPTION
            | ErrorCode::MESSAGE_TOO_LARGE
            | ErrorCode::RECORD_LIST_TOO_LARGE
    )
}
