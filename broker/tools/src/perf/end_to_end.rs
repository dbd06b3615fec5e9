//! `kedge e2e-latency`: Kafka 3.9's `kafka-e2e-latency.sh`. It sends one record at a time, and then fetches it.
//!
//! It fetches each record at the offset that the broker has acknowledged. So unlike Apache's tool it uses no group, and
//! other producers may write to the topic.

use std::{io::Write, path::PathBuf, time::Duration};

use clap::Args;
use kedge_client::{
    admin::{ANY_VERSION, AdminClient, Target, is_not_controller},
    consumer::{FETCH_FROM_LEADER, fetched::visit_records, settings::PARTITION_MAX_BYTES},
    producer::{Producer, accumulator::Record, settings::ProducerSettings},
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        CreateTopicsRequest, CreateTopicsResponse, FetchRequest, FetchResponse,
        create_topics_request::CreatableTopic,
        fetch_request::{FetchPartition, FetchTopic},
        fetch_response::PartitionData,
    },
    wire::Records,
};

use super::{payloads::Payloads, statistics::Histogram};
use crate::{ToolError, block_on, check, client_properties, refusal};

const CLIENT_ID: &str = "e2e-latency";
/// The leader answers a fetch as soon as the record is committed.
const FETCH_WAIT_MS: i32 = 500;

/// Arguments of `kedge e2e-latency`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct EndToEndLatencyArgs {
    /// Bootstrap servers to connect to: HOST:PORT pairs, separated by commas.
    broker_list: String,
    /// Topic to use. If it does not exist, it is created with one partition and one replica.
    topic: String,
    /// Number of records to send.
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    num_messages: u32,
    /// The producer's acks setting.
    #[arg(value_parser = ["1", "all"])]
    producer_acks: String,
    /// Size of each record, in bytes.
    message_size_bytes: usize,
    /// Properties file with producer properties and security settings.
    properties_file: Option<String>,
}

/// Runs the test.
pub fn run(args: &EndToEndLatencyArgs, out: &mut impl Write) -> Result<(), ToolError> {
    // Scripts pass an empty word for no file.
    let file = args.properties_file.as_deref().filter(|file| !file.trim().is_empty()).map(PathBuf::from);
    let values = client_properties::read(file.as_deref(), &[format!("acks={}", args.producer_acks)])?;
    let settings = ProducerSettings::of(&values, None)?;
    settings.check_record_size(args.message_size_bytes)?;
    let client_id = values.get("client.id").unwrap_or(CLIENT_ID);
    let connector = client_properties::connector(&values)?;
    let new_client = || AdminClient::new(&args.broker_list, client_id).map(|client| client.by(connector.clone()));
    block_on(async {
        let mut consumer = new_client()?;
        create_if_missing(&mut consumer, &args.topic, out).await?;
        let mut producer = Producer::start(new_client()?, client_id, &args.topic, settings).await?;
        let mut payloads = Payloads::letters(args.message_size_bytes);
        let mut latencies = Histogram::default();
        let mut total = Duration::ZERO;
        for number in 0..args.num_messages {
            let value = payloads.next();
            let began = producer.now();
            producer.append(Record::of(value), began);
            let mut written = (0, -1);
            producer.flush(&mut |batch, base_offset, _| written = (batch.partition as i32, base_offset)).await?;
            let read = fetch(&mut consumer, &args.topic, written).await?;
            let latency = producer.now() - began;
            if read != value {
                return Err(ToolError(format!("The message read at offset {} is not the message sent.", written.1)));
            }
            if number % 1000 == 0 {
                writeln!(out, "{number}\t{:?}", latency.as_nanos() as f64 / 1e6)?;
                out.flush()?;
            }
            total += latency;
            latencies.add(latency);
        }
        writeln!(out, "Avg latency: {:.4} ms", total.as_secs_f64() * 1000.0 / f64::from(args.num_messages))?;
        let [p50, p99, p999] = [0.5, 0.99, 0.999].map(|share| latencies.percentile_ms(share));
        Ok(writeln!(out, "Percentiles: 50th = {p50}, 99th = {p99}, 99.9th = {p999}")?)
    })
}

async fn create_if_missing(client: &mut AdminClient, topic: &str, out: &mut impl Write) -> Result<(), ToolError> {
    let metadata = client.metadata(Some(&[topic.to_owned()])).await?;
    if metadata.topics.iter().all(|found| ErrorCode(found.error_code) != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) {
        return Ok(());
    }
    writeln!(
        out,
        "Topic \"{topic}\" does not exist. Will create topic with 1 partition(s) and replication factor = 1"
    )?;
    out.flush()?;
    let new = CreatableTopic { name: topic.to_owned(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    let make = |_| CreateTopicsRequest { topics: vec![new.clone()], timeout_ms: 30_000, ..Default::default() };
    let is_stale = |it: &CreateTopicsResponse| it.topics.iter().any(|topic| is_not_controller(topic.error_code));
    let response = client.call(Target::Controller, ANY_VERSION, make, is_stale).await?;
    let is_there = |code: i16| matches!(ErrorCode(code), ErrorCode::NONE | ErrorCode::TOPIC_ALREADY_EXISTS);
    match response.topics.into_iter().find(|created| !is_there(created.error_code)) {
        Some(failed) => {
            let reason = refusal(failed.error_code, failed.error_message);
            Err(ToolError(format!("Creation of topic {topic} failed: {reason}")))
        }
        None => Ok(()),
    }
}

/// The value of the record at that offset of that partition.
async fn fetch(client: &mut AdminClient, topic: &str, (partition, offset): (i32, i64)) -> Result<Vec<u8>, ToolError> {
    let wanted = FetchPartition {
        partition,
        fetch_offset: offset,
        partition_max_bytes: PARTITION_MAX_BYTES,
        ..Default::default()
    };
    let make = |_| FetchRequest {
        max_wait_ms: FETCH_WAIT_MS,
        min_bytes: 1,
        topics: vec![FetchTopic { topic: topic.to_owned(), partitions: vec![wanted.clone()], ..Default::default() }],
        ..Default::default()
    };
    let is_stale = |response: &FetchResponse| {
        let data = only_partition(response);
        let code = ErrorCode(data.error_code);
        code.is_retriable() || (code.is_none() && data.records.is_none_or(|records| records.size_bytes() == 0))
    };
    let response = client.call(Target::LeaderOf(topic, partition), FETCH_FROM_LEADER, make, is_stale).await?;
    let data = only_partition(&response);
    check(data.error_code, None)?;
    let mut value = None;
    if let Some(Records::Bytes(bytes)) = &data.records {
        let visited = visit_records(bytes, offset, &[], true, |record, _| {
            value = record.value.map(<[u8]>::to_vec);
            false
        });
        visited.map_err(ToolError::new)?;
    }
    value.ok_or_else(|| ToolError(format!("The message at offset {offset} could not be fetched in time.")))
}

fn only_partition(response: &FetchResponse) -> PartitionData {
    response.responses.iter().flat_map(|topic| topic.into_owned().partitions).next().unwrap_or_default()
}
