//! `kedge produce`: Kafka 3.9's `kafka-console-producer.sh`. Each line of standard input is a record.
//!
//! Unlike there: what has been read is sent at once, without waiting for more (Apache waits a second for a fuller batch); records
//! are sent uncompressed; and the exit code is 1 when a record was not acknowledged, where Apache logs it and ends with 0.

use std::{
    io::{BufRead, IsTerminal, Write},
    path::PathBuf,
    process::ExitCode,
    time::Duration,
};

use clap::Args;
use kedge_client::{
    admin::{AdminClient, Target},
    key_values::KeyValues,
    producer::{
        Producer,
        accumulator::{self, Sent},
        settings::ProducerSettings,
    },
};
use kedge_net::{connector::SharedConnector, random::random_seed};
use kedge_protocol::{batch::HEADER_SIZE_BYTES, messages::InitProducerIdRequest};
use tokio::sync::mpsc;

use super::{ToolError, block_on, missing_argument, usage};
use crate::client_properties;
use line_reader::{LineReader, Record};

mod line_reader;

const TOOL: &str = "produce";
/// Lines that are read ahead of what is sent.
const READ_AHEAD: usize = 1024;
/// Once this much is read, reading waits until it is sent.
const UNSENT_MAX_BYTES: usize = 1024 * 1024;

/// Arguments of `kedge produce`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct ProduceArgs {
    /// Bootstrap servers to connect to: HOST:PORT pairs, separated by commas.
    #[arg(long, value_name = "SERVERS")]
    bootstrap_server: Option<String>,
    /// Deprecated name of --bootstrap-server.
    #[arg(long, value_name = "SERVERS")]
    broker_list: Option<String>,
    /// Topic to send the records to.
    #[arg(long, allow_hyphen_values = true)]
    topic: Option<String>,
    /// Sets a property that controls how lines are parsed: parse.key, key.separator, parse.headers, headers.delimiter,
    /// headers.separator, headers.key.separator, ignore.error or null.marker. Can be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    property: Vec<String>,
    /// Properties file with parsing properties. --property overrides it.
    #[arg(long, value_name = "FILE")]
    reader_config: Option<PathBuf>,
    /// Sets a producer property: acks, batch.size, max.request.size, max.block.ms, delivery.timeout.ms,
    /// request.timeout.ms, enable.idempotence, client.id, or a security setting. Can be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    producer_property: Vec<String>,
    /// Properties file with producer properties, including security.protocol, ssl.* and sasl.*. --producer-property
    /// overrides it.
    #[arg(long = "producer.config", value_name = "FILE")]
    producer_config: Option<PathBuf>,
    /// Sends one record at a time, and stops at the first failure.
    #[arg(long)]
    sync: bool,
    /// The producer's acks setting: all (or -1), 1, or 0. This tool treats 0 as 1 [default: all].
    #[arg(long, value_name = "ACKS", allow_hyphen_values = true)]
    request_required_acks: Option<String>,
    /// Timeout for each produce request, in milliseconds [default: 30000].
    #[arg(long, value_name = "MS")]
    request_timeout_ms: Option<u64>,
    /// How long to wait for the topic's metadata, in milliseconds [default: 60000].
    #[arg(long, value_name = "MS")]
    max_block_ms: Option<u64>,
    /// Batch size, in bytes [default: 16384].
    #[arg(long, value_name = "BYTES")]
    batch_size: Option<usize>,
    /// Batch size, in bytes. Overrides --batch-size.
    #[arg(long, value_name = "BYTES")]
    max_partition_memory_bytes: Option<usize>,
    /// Accepted and ignored: this tool sends records uncompressed.
    #[arg(long, value_name = "CODEC", num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<String>,
    /// Only the default, kafka.tools.ConsoleProducer$LineMessageReader, is supported.
    #[arg(long, value_name = "CLASS", hide = true)]
    line_reader: Option<String>,
    /// Accepted and ignored: a record is retried until delivery.timeout.ms expires.
    #[arg(long, value_name = "COUNT", hide = true)]
    message_send_max_retries: Option<u32>,
    /// Accepted and ignored.
    #[arg(long, value_name = "MS", hide = true)]
    retry_backoff_ms: Option<u64>,
    /// Accepted and ignored: this tool does not wait for a batch to fill.
    #[arg(long, value_name = "MS", hide = true)]
    timeout: Option<u64>,
    /// Accepted and ignored.
    #[arg(long, value_name = "MS", hide = true)]
    metadata_expiry_ms: Option<u64>,
    /// Accepted and ignored.
    #[arg(long, value_name = "BYTES", hide = true)]
    max_memory_bytes: Option<u64>,
    /// Accepted and ignored.
    #[arg(long, value_name = "BYTES", hide = true)]
    socket_buffer_size: Option<u64>,
}

/// What the flags ask for.
#[derive(Debug)]
struct Options {
    servers: String,
    connector: SharedConnector,
    client_id: String,
    reader: LineReader,
    topic: String,
    settings: ProducerSettings,
}

/// Sends standard input. Its own thread prompts, so nobody holds standard output's lock.
pub fn main(args: &ProduceArgs) -> ExitCode {
    match run(args) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn run(args: &ProduceArgs) -> Result<(), ToolError> {
    let options = args.options()?;
    if let Some(codec) = args.compression_codec.as_deref().filter(|codec| *codec != "none") {
        eprintln!("WARN --compression-codec {codec} has no effect: records are sent uncompressed");
    }
    let client = AdminClient::new(&options.servers, &options.client_id)?.by(options.connector.clone());
    // Apache asks whether it has a console: standard input and output are terminals.
    let prompt = std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
    let (lines, records) = mpsc::channel(READ_AHEAD);
    let reader = options.reader.clone();
    // Reading blocks and cannot be interrupted: the thread ends with the process.
    std::thread::spawn(move || read_lines(&reader, prompt, &lines));
    block_on(send_all(client, &options, records, args.sync))
}

impl ProduceArgs {
    fn options(&self) -> Result<Options, ToolError> {
        let Some(servers) = self.bootstrap_server.as_ref().or(self.broker_list.as_ref()) else {
            return Err(usage(TOOL, "Missing required option(s) [bootstrap-server]"));
        };
        let Some(topic) = &self.topic else {
            return Err(missing_argument(TOOL, "topic"));
        };
        if let Some(class) = self.line_reader.as_deref().filter(|class| !class.ends_with("LineMessageReader")) {
            return Err(ToolError(format!("--line-reader {class} is a Java class, which this tool cannot load")));
        }
        let reader = LineReader::configured(&client_properties::read(self.reader_config.as_deref(), &self.property)?)?;
        let producer = client_properties::read(self.producer_config.as_deref(), &self.producer_property)?;
        let millis = |flag: Option<u64>, key: &str, default: u64| {
            Ok::<_, ToolError>(Duration::from_millis(flag.or(producer.number(key)?).unwrap_or(default)))
        };
        let acks = self.request_required_acks.as_deref().or(producer.get("acks")).unwrap_or("-1");
        let needs_all = match acks {
            "-1" | "all" => true,
            "0" | "1" => false,
            other => {
                return Err(
                    kedge_client::Error::invalid_value("acks", other, "String must be one of: all, -1, 0, 1").into()
                );
            }
        };
        let batch_bytes = self.max_partition_memory_bytes.or(self.batch_size).or(producer.number("batch.size")?);
        let settings = ProducerSettings {
            acks: if needs_all { -1 } else { 1 },
            is_idempotent: needs_all && producer.flag("enable.idempotence") != Some(false),
            batch_bytes: batch_bytes.unwrap_or(16 * 1024).max(1),
            request_max_bytes: producer.number("max.request.size")?.unwrap_or(1024 * 1024),
            request_timeout: millis(self.request_timeout_ms, "request.timeout.ms", 30_000)?,
            max_block: millis(self.max_block_ms, "max.block.ms", 60_000)?,
            delivery_timeout: millis(None, "delivery.timeout.ms", 120_000)?,
            buffer_bytes: UNSENT_MAX_BYTES,
            skips_failed_batches: true,
            ..ProducerSettings::of(&KeyValues::default(), None)?
        };
        let client_id = producer.get("client.id").unwrap_or("console-producer").to_owned();
        Ok(Options {
            servers: servers.clone(),
            connector: client_properties::connector(&producer)?,
            client_id,
            reader,
            topic: topic.clone(),
            settings,
        })
    }
}

/// Reads standard input to its end, or to the first line that is no record.
fn read_lines(reader: &LineReader, prompt: bool, lines: &mpsc::Sender<Result<Record, ToolError>>) {
    let mut input = std::io::stdin().lock();
    for line_number in 1.. {
        if prompt {
            show_prompt();
        }
        let mut line = Vec::new();
        let read = input.read_until(b'\n', &mut line).map_err(ToolError::from);
        if matches!(read, Ok(0)) {
            return;
        }
        if line.last() == Some(&b'\n') {
            line.pop();
            if line.last() == Some(&b'\r') {
                line.pop();
            }
        }
        let record = read.and_then(|_| reader.record(&line, line_number));
        let is_bad = record.is_err();
        if lines.blocking_send(record).is_err() || is_bad {
            return;
        }
    }
}

/// A prompt that fails to show harms nothing.
fn show_prompt() {
    let mut out = std::io::stdout().lock();
    let _ = out.write_all(b">").and_then(|()| out.flush());
}

async fn send_all(
    client: AdminClient,
    options: &Options,
    mut records: mpsc::Receiver<Result<Record, ToolError>>,
    one_at_a_time: bool,
) -> Result<(), ToolError> {
    // Empty input neither needs the cluster nor creates the topic.
    let Some(first) = records.recv().await.transpose()? else { return Ok(()) };
    let mut producer = start_producer(client, options).await?;
    let mut failed_count = 0;
    let mut report = |record: &Sent, error: &str| {
        let [key, value] = [record.key_bytes, record.value_bytes]
            .map(|size| size.map_or("null".to_owned(), |size| format!("{size} bytes")));
        let topic = &options.topic;
        eprintln!(
            "ERROR Error when sending message to topic {topic} with key: {key}, value: {value} with error: {error}"
        );
        failed_count += 1;
    };
    let mut next = Some(Ok(first));
    while matches!(next, Some(Ok(_))) {
        producer.stick_to(random_seed() as usize);
        let mut failures = Vec::new();
        while let Some(Ok(record)) = next.take_if(|read| read.is_ok()) {
            failures.extend(append(&mut producer, &record, options.settings.request_max_bytes).err());
            if !one_at_a_time && producer.has_room() {
                next = records.try_recv().ok();
            }
        }
        let flushed = producer.flush(&mut |_, _, _| {}).await;
        for (batch, error) in producer.take_failures() {
            failures.extend(batch.records.iter().map(|record| (*record, error.clone())));
        }
        failures.iter().for_each(|(record, error)| report(record, error));
        if let Err(error) = flushed {
            let unacknowledged = producer.into_unacknowledged().into_iter().flat_map(|batch| batch.records);
            unacknowledged.for_each(|record| report(&record, &error.to_string()));
            return Err(error.into());
        }
        if next.is_none() && (failures.is_empty() || !one_at_a_time) {
            next = records.recv().await;
        }
    }
    match (next, failed_count) {
        (Some(Err(bad_line)), _) => Err(bad_line),
        (_, 0) => Ok(()),
        (_, 1) => Err(ToolError::new("1 record was not acknowledged")),
        (_, failed) => Err(ToolError(format!("{failed} records were not acknowledged"))),
    }
}

async fn start_producer(mut client: AdminClient, options: &Options) -> Result<Producer, ToolError> {
    let mut settings = options.settings.clone();
    // The metadata comes first, because its errors say best why a broker cannot be used.
    client.metadata(Some(&[])).await?;
    settings.is_idempotent &= client.is_served::<InitProducerIdRequest>(Target::Any).await?;
    Ok(Producer::start(client, &options.client_id, &options.topic, settings).await?)
}

/// Refuses a record that no request could carry.
fn append(producer: &mut Producer, record: &Record, request_max_bytes: usize) -> Result<(), (Sent, String)> {
    let headers: Vec<(&str, Option<&[u8]>)> =
        record.headers.iter().map(|(key, value)| (key.as_str(), value.as_deref())).collect();
    let record = accumulator::Record { key: record.key.as_deref(), value: record.value.as_deref(), headers: &headers };
    let size_bytes = HEADER_SIZE_BYTES + record.size_bytes();
    if size_bytes > request_max_bytes {
        let error = format!(
            "The message is {size_bytes} bytes when serialized which is larger than {request_max_bytes}, which is the value \
             of the max.request.size configuration."
        );
        return Err((record.sent_at(producer.now()), error));
    }
    producer.append(record, producer.now());
    Ok(())
}

#[cfg(test)]
mod tests;
