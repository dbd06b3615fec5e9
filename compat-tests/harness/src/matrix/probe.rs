//! The runner's own requests to a cluster, which check what a client reports. They use API versions that both Kafka 0.11 and 4 support.

use kedge_protocol::{
    ErrorCode,
    batch::BatchIter,
    messages::{FindCoordinatorRequest, MetadataRequest},
    wire::Records,
};
use kedge_real_parts::{PartsError, eventually};

use crate::{
    SOON,
    cluster::ask_each,
    node_calls::ASK_TIMEOUT,
    requests,
    topics::{create_on_the_wire, describe},
    wire,
};

/// The first Fetch version that returns zstd batches, and a version that Kafka 0.11 supports.
const FETCH_VERSIONS: [i16; 2] = [10, 4];

pub struct Probe {
    /// The addresses of all brokers.
    pub bootstrap: String,
}

impl Probe {
    /// Discovers the brokers, and triggers the creation of `__consumer_offsets`.
    pub fn of(bootstrap: &str) -> Result<Probe, PartsError> {
        let request = MetadataRequest { topics: Some(Vec::new().into()), ..Default::default() };
        let brokers = ask_each(bootstrap, 4, &request, |it| Some(it.brokers.clone()).filter(|it| !it.is_empty()))?;
        let addresses: Vec<String> = brokers.iter().map(|it| format!("{}:{}", it.host, it.port)).collect();
        let request = FindCoordinatorRequest { key: "kedge-compat".to_owned(), ..Default::default() };
        ask_each(bootstrap, 1, &request, |it| (it.error_code == 0).then_some(()))?;
        Ok(Probe { bootstrap: addresses.join(",") })
    }

    /// Creates a topic with two partitions, and up to three replicas of each.
    pub fn create(&self, topic: &str) -> Result<(), String> {
        let replicas = self.bootstrap.split(',').count().min(3);
        let answer = create_on_the_wire(&self.bootstrap, topic, (2, replicas as i16), &[]);
        answer.map_err(|late| late.to_string())?.map_err(|refusal| refusal.to_string())?;
        self.has_partitions(topic, 2)?;
        // Metadata names a leader shortly before it accepts writes, and a record with `acks=0` is not retried.
        [0, 1].into_iter().try_for_each(|partition| self.fetch(topic, partition, 0).map(drop))
    }

    /// Deletes a topic, if it exists.
    pub fn delete(&self, topic: &str) -> Result<(), String> {
        let request = requests::delete_topic(topic);
        let is_last_word = |code: &ErrorCode| ![ErrorCode::NOT_CONTROLLER, ErrorCode::REQUEST_TIMED_OUT].contains(code);
        let answer = ask_each(&self.bootstrap, 1, &request, |it| {
            Some(ErrorCode(it.responses[0].error_code)).filter(is_last_word)
        });
        match answer.map_err(|error| error.to_string())? {
            ErrorCode::NONE | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => Ok(()),
            refusal => Err(refusal.to_string()),
        }
    }

    /// Waits until every broker reports `count` partitions, each with a leader. With 0, waits until no broker knows the topic.
    pub fn has_partitions(&self, topic: &str, count: usize) -> Result<(), String> {
        let unknown = format!("error {}", ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.0);
        let agrees = |broker| match describe(broker, topic) {
            Ok(all) => all.len() == count && all.iter().all(|it| it.leader.is_some()),
            Err(why) => count == 0 && why.ends_with(&unknown),
        };
        eventually(SOON, "partitions", || self.bootstrap.split(',').all(agrees))
            .map_err(|_| format!("the topic does not come to have {count} partitions"))
    }

    /// Waits until the group's committed offsets add up to `sum`.
    pub fn has_committed(&self, group: &str, topic: &str, sum: usize) -> Result<(), String> {
        let request = requests::offset_fetch(group, topic, &[0, 1]);
        let committed = ask_each(&self.bootstrap, 1, &request, |it| {
            let offsets = it.topics.iter().flat_map(|it| &it.partitions).map(|it| it.committed_offset);
            (offsets.sum::<i64>() == sum as i64).then_some(())
        });
        committed.map_err(|_| "the group's offsets do not reach the end".to_owned())
    }

    /// The codec of the batch of partition 0 that has this offset.
    pub fn codec_at(&self, topic: &str, offset: i64) -> Result<String, String> {
        let Some(Records::Bytes(bytes)) = self.fetch(topic, 0, offset)? else { return Err("no records".to_owned()) };
        let batch = BatchIter::of_any_format(&bytes).flatten().next().ok_or("no whole batch")?;
        Ok(format!("{:?}", batch.header.compression()).to_lowercase())
    }

    /// Retries a fetch until the partition's leader answers it.
    fn fetch(&self, topic: &str, partition: i32, fetch_offset: i64) -> Result<Option<Records>, String> {
        let request = requests::fetch(topic, partition, fetch_offset, 1 << 16);
        let served = |broker, version| {
            let response = wire::call(broker, version, &request, ASK_TIMEOUT).ok()?;
            let data = response.responses.into_vec().pop()?.partitions.pop()?;
            (data.error_code == 0).then_some(data.records)
        };
        let by_any = |version| self.bootstrap.split(',').find_map(|broker| served(broker, version));
        eventually(SOON, "answer to a fetch", || FETCH_VERSIONS.into_iter().find_map(by_any))
            .map_err(|it| it.to_string())
    }
}
