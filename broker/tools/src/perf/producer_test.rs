//! `kedge producer-perf-test`: Kafka 3.9's `kafka-producer-perf-test.sh`.

use std::{io::Write, path::PathBuf, time::Duration};

use clap::{ArgGroup, Args};
use kedge_client::{
    admin::AdminClient,
    key_values::KeyValues,
    producer::{
        Counts, Producer,
        accumulator::{Batch, Record},
        settings::{ProducerSettings, ignored_keys},
    },
};

use super::{
    payloads::{self, Payloads},
    print_metrics,
    statistics::Statistics,
};
use crate::{ToolError, block_on, client_properties, read_text, usage};

const TOOL: &str = "producer-perf-test";
/// After making this many records, or bytes, the tool attends to its connections.
const BURST_RECORDS: usize = 1_000;
const BURST_BYTES: usize = 64 * 1024;

/// Arguments of `kedge producer-perf-test`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true, group(ArgGroup::new("payload").required(true)))]
pub struct ProducerPerfTestArgs {
    /// Topic to send the records to.
    #[arg(long, allow_hyphen_values = true)]
    topic: String,
    /// Number of records to send.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    num_records: u64,
    /// Sends at most about this many records per second. With -1, there is no limit.
    #[arg(long, value_name = "RATE", allow_negative_numbers = true)]
    throughput: f64,
    /// Sends random capital letters, this many in each record.
    #[arg(long, value_name = "BYTES", group = "payload")]
    record_size: Option<usize>,
    /// Sends the lines of this text file, a random one in each record.
    #[arg(long, value_name = "FILE", group = "payload")]
    payload_file: Option<PathBuf>,
    /// Sends the numbers 0, 1, 2 and so on.
    #[arg(long, group = "payload")]
    payload_monotonic: bool,
    /// Regular expression that separates the values in --payload-file.
    #[arg(long, value_name = "REGEX", default_value = r"\n", allow_hyphen_values = true)]
    payload_delimiter: String,
    /// Producer properties: bootstrap.servers, acks, batch.size, linger.ms, compression.type, enable.idempotence,
    /// max.in.flight.requests.per.connection, buffer.memory, max.request.size, retries, timeouts and security settings.
    /// The tool warns of any property that it ignores.
    #[arg(long, value_name = "KEY=VALUE", num_args = 1..)]
    producer_props: Vec<String>,
    /// Properties file with producer properties. --producer-props overrides it.
    #[arg(long = "producer.config", value_name = "FILE")]
    producer_config: Option<PathBuf>,
    /// Prints counts of requests, batches and retries at the end.
    #[arg(long)]
    print_metrics: bool,
    /// Sends the records in transactions, and commits each one after this many milliseconds. With 0, there are no
    /// transactions.
    #[arg(long, value_name = "MS", default_value_t = 0)]
    transaction_duration_ms: u64,
    /// Transactional ID to use with --transaction-duration-ms.
    #[arg(long, value_name = "ID", default_value = "performance-producer-default-transactional-id")]
    transactional_id: String,
}

/// Runs the test.
pub fn run(args: &ProducerPerfTestArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let (values, settings) = args.settings()?;
    let mut payloads = args.payloads(&settings, out)?;
    if let ignored @ [_, ..] = &ignored_keys(&values)[..] {
        eprintln!("WARN These producer properties have no effect in this tool: {}", ignored.join(", "));
    }
    let client_id = values.get("client.id").unwrap_or("perf-producer-client");
    let servers = values.get("bootstrap.servers").unwrap_or_default();
    let client = AdminClient::new(servers, client_id)?.by(client_properties::connector(&values)?);
    let counts = block_on(async {
        let mut producer = Producer::start(client, client_id, &args.topic, settings).await?;
        args.send_all(&mut producer, &mut payloads, out).await?;
        Ok(producer.counts())
    })?;
    if args.print_metrics {
        print_metrics(out, "producer-metrics", client_id, &metrics(counts))?;
    }
    Ok(())
}

impl ProducerPerfTestArgs {
    pub(super) fn settings(&self) -> Result<(KeyValues, ProducerSettings), ToolError> {
        if self.producer_props.is_empty() && self.producer_config.is_none() {
            return Err(usage(TOOL, "Either --producer-props or --producer.config must be specified."));
        }
        // It may be part of a password that contains a space.
        if let Some(index) = self.producer_props.iter().position(|property| !property.contains('=')) {
            return Err(usage(TOOL, format!("Invalid property: value {} of --producer-props has no '='.", index + 1)));
        }
        if self.throughput == 0.0 || !self.throughput.is_finite() {
            return Err(usage(TOOL, "--throughput must be greater than 0, or -1 for no limit."));
        }
        let values = client_properties::read(self.producer_config.as_deref(), &self.producer_props)?;
        if values.get("bootstrap.servers").is_none() {
            return Err(usage(TOOL, "The producer property bootstrap.servers is missing."));
        }
        let transactional_id = (self.transaction_duration_ms > 0).then_some(self.transactional_id.as_str());
        let settings = ProducerSettings::of(&values, transactional_id)?;
        settings.check_record_size(self.record_size.unwrap_or(0))?;
        Ok((values, settings))
    }

    fn payloads(&self, settings: &ProducerSettings, out: &mut impl Write) -> Result<Payloads, ToolError> {
        let Some(file) = &self.payload_file else {
            return Ok(self.record_size.map_or_else(Payloads::numbers, Payloads::letters));
        };
        writeln!(out, "Reading payloads from: {}", std::path::absolute(file)?.display())?;
        let values = payloads::split(&read_text(file)?, &self.payload_delimiter)?;
        let Some(largest) = values.iter().map(String::len).max() else {
            return Err(ToolError(format!("{}: the file has no payloads", file.display())));
        };
        settings.check_record_size(largest)?;
        writeln!(out, "Number of messages read: {}", values.len())?;
        out.flush()?;
        Ok(Payloads::one_of(values))
    }

    /// When the record with this number may be sent.
    fn due_at(&self, number: u64) -> Duration {
        const YEAR_SECONDS: f64 = 365.0 * 86_400.0;
        Duration::from_secs_f64((number as f64 / self.throughput).clamp(0.0, YEAR_SECONDS).abs())
    }

    async fn send_all(
        &self,
        producer: &mut Producer,
        payloads: &mut Payloads,
        out: &mut impl Write,
    ) -> Result<(), ToolError> {
        let transaction_duration = Duration::from_millis(self.transaction_duration_ms);
        let mut statistics = Statistics::default();
        let mut sent_count = 0;
        let mut commit_at: Option<Duration> = None;
        while sent_count < self.num_records {
            let now = producer.now();
            let mut burst_bytes = 0;
            for _ in 0..BURST_RECORDS {
                let is_due = sent_count < self.num_records && self.due_at(sent_count) <= now;
                if !is_due || !producer.has_room() || burst_bytes >= BURST_BYTES {
                    break;
                }
                let value = payloads.next();
                producer.append(Record::of(value), producer.now());
                burst_bytes += value.len();
                sent_count += 1;
                if !transaction_duration.is_zero() {
                    commit_at.get_or_insert(now + transaction_duration);
                }
            }
            let mut count = |batch: &Batch, _: i64, now: Duration| {
                batch
                    .records
                    .iter()
                    .for_each(|record| statistics.add(now - record.at, record.value_bytes.unwrap_or(0)));
                if let Some(line) = statistics.progress(now) {
                    // If the output is closed, writing the last line fails too.
                    let _ = writeln!(out, "{line}").and_then(|()| out.flush());
                }
            };
            if sent_count == self.num_records || commit_at.take_if(|at| *at <= now).is_some() {
                producer.flush(&mut count).await?;
            } else {
                let next_at = producer.has_room().then(|| self.due_at(sent_count));
                producer.step(next_at.into_iter().chain(commit_at).min(), &mut count).await?;
            }
        }
        Ok(writeln!(out, "{}", statistics.total(producer.now()))?)
    }
}

fn metrics(counts: Counts) -> [(&'static str, f64); 5] {
    [
        ("batch-size-avg", counts.batch_bytes as f64 / counts.batches as f64),
        ("record-retry-total", counts.retried_records as f64),
        ("record-send-total", counts.records as f64),
        ("records-per-request-avg", counts.records as f64 / counts.requests as f64),
        ("request-total", counts.requests as f64),
    ]
}
