//! `kedge consumer-perf-test`: Kafka 3.9's `kafka-consumer-perf-test.sh`. It stops after exactly `--messages` records,
//! where Apache's tool also counts the rest of its last poll.

use std::{
    io::{self, Write},
    path::PathBuf,
    time::Duration,
};

use chrono::{DateTime, Local};
use clap::Args;
use kedge_client::consumer::{
    Consumer, Ended, Sink,
    settings::{Begin, ConsumerOptions, GroupSettings, PARTITION_MAX_BYTES, Subscription, is_read_committed},
};
use kedge_net::random::random_seed;
use kedge_protocol::batch::{RecordView, TimestampType};
use tokio::time::Instant;

use super::{date_format, print_metrics, statistics::MB};
use crate::{ToolError, block_on, client_properties, usage};

const TOOL: &str = "consumer-perf-test";
const COLUMNS: &str = "data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, \
                       fetch.MB.sec, fetch.nMsg.sec";

/// Arguments of `kedge consumer-perf-test`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct ConsumerPerfTestArgs {
    /// Bootstrap servers to connect to: HOST:PORT pairs, separated by commas.
    #[arg(long, value_name = "SERVERS")]
    bootstrap_server: Option<String>,
    /// Deprecated name of --bootstrap-server.
    #[arg(long, value_name = "SERVERS")]
    broker_list: Option<String>,
    /// Topic to consume.
    #[arg(long, allow_hyphen_values = true)]
    topic: String,
    /// Number of records to consume.
    #[arg(long, value_name = "COUNT")]
    messages: u64,
    /// Consumer group [default: perf-consumer- and a random number].
    #[arg(long, value_name = "GROUP")]
    group: Option<String>,
    /// Where the group has no offset, starts at the end of a partition instead of its beginning.
    #[arg(long)]
    from_latest: bool,
    /// Bytes to fetch from each partition in one request.
    #[arg(long, value_name = "BYTES", default_value_t = PARTITION_MAX_BYTES, value_parser = clap::value_parser!(i32).range(0..))]
    fetch_size: i32,
    /// Properties file with consumer properties: client.id, isolation.level, the group's timeouts, automatic commits and
    /// security settings.
    #[arg(long = "consumer.config", value_name = "FILE")]
    consumer_config: Option<PathBuf>,
    /// Stops if no record arrives for this many milliseconds.
    #[arg(long, value_name = "MS", num_args = 0..=1, default_value_t = 10_000, default_missing_value = "10000")]
    timeout: u64,
    /// Prints a line for each reporting interval, instead of one at the end.
    #[arg(long)]
    show_detailed_stats: bool,
    /// Length of the reporting interval, in milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1..))]
    reporting_interval: u64,
    /// Format of times, as a pattern of Java's SimpleDateFormat.
    #[arg(long, value_name = "PATTERN", default_value = "yyyy-MM-dd HH:mm:ss:SSS")]
    date_format: String,
    /// Omits the line with the column names.
    #[arg(long)]
    hide_header: bool,
    /// Prints the totals of records and bytes at the end.
    #[arg(long)]
    print_metrics: bool,
    /// Accepted and ignored: the operating system sizes the receive buffer.
    #[arg(long, value_name = "BYTES", hide = true)]
    socket_buffer_size: Option<i32>,
    /// Accepted and ignored.
    #[arg(long, value_name = "COUNT", hide = true)]
    threads: Option<i32>,
    /// Accepted and ignored.
    #[arg(long, value_name = "COUNT", hide = true)]
    num_fetch_threads: Option<i32>,
}

/// Runs the test.
pub fn run(args: &ConsumerPerfTestArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let options = args.options()?;
    let client_id = options.client_id.clone();
    let format = date_format::to_strftime(&args.date_format)?;
    if args.threads.is_some() || args.num_fetch_threads.is_some() {
        let warning = "option [threads] and [num-fetch-threads] have been deprecated and will be ignored by the test";
        writeln!(out, "WARNING: {warning}")?;
    }
    if !args.hide_header {
        let times = if args.show_detailed_stats { "time, threadId" } else { "start.time, end.time" };
        writeln!(out, "{times}, {COLUMNS}")?;
    }
    out.flush()?;
    let interval = args.show_detailed_stats.then(|| Duration::from_millis(args.reporting_interval));
    let mut meter = Meter::start(out, format, interval);
    let (ended, ended_at) = block_on(async {
        let mut consumer = Consumer::new(options, &mut meter)?;
        let ended = consumer.run().await;
        let ended_at = Instant::now();
        consumer.close().await;
        Ok((ended?, ended_at))
    })?;
    if ended == Ended::TimedOut {
        writeln!(
            meter.out,
            "WARNING: Exiting before consuming the expected number of messages: timeout ({} ms) exceeded. You can use \
             the --timeout option to increase the timeout.",
            args.timeout
        )?;
    }
    if !args.show_detailed_stats {
        meter.print_total(ended_at)?;
    }
    if args.print_metrics {
        let Progress { size_bytes, count, .. } = meter.total;
        let metrics = [("bytes-consumed-total", size_bytes as f64), ("records-consumed-total", count as f64)];
        print_metrics(out, "consumer-fetch-manager-metrics", &client_id, &metrics)?;
    }
    match ended {
        Ended::Enough | Ended::TimedOut => Ok(()),
        Ended::Signal(_) | Ended::OutputClosed => Err(ToolError::new("The test was interrupted.")),
    }
}

impl ConsumerPerfTestArgs {
    fn options(&self) -> Result<ConsumerOptions, ToolError> {
        let Some(servers) = self.bootstrap_server.as_ref().or(self.broker_list.as_ref()) else {
            return Err(usage(TOOL, "Missing required option(s) [bootstrap-server]"));
        };
        let consumer = client_properties::read(self.consumer_config.as_deref(), &[])?;
        let group = self.group.clone().unwrap_or_else(|| format!("perf-consumer-{}", random_seed() % 100_000));
        Ok(ConsumerOptions {
            servers: servers.clone(),
            connector: client_properties::connector(&consumer)?,
            client_id: consumer.get("client.id").unwrap_or("perf-consumer-client").to_owned(),
            subscription: Subscription::Topic(self.topic.clone()),
            begin: if self.from_latest { Begin::Latest } else { Begin::Earliest },
            group: GroupSettings::of(group, &consumer, true)?,
            read_committed: is_read_committed(consumer.get("isolation.level"))?,
            max_messages: Some(self.messages),
            timeout: Some(Duration::from_millis(self.timeout)),
            partition_max_bytes: self.fetch_size,
            checks_crcs: false,
        })
    }
}

/// What had been consumed at some time since the start.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Progress {
    pub(super) elapsed: Duration,
    pub(super) rebalancing: Duration,
    pub(super) size_bytes: u64,
    pub(super) count: u64,
}

impl Progress {
    /// The [`COLUMNS`], with the rates since `before`.
    pub(super) fn columns(&self, before: &Progress) -> String {
        let elapsed = self.elapsed - before.elapsed;
        let rebalancing = self.rebalancing - before.rebalancing;
        let fetching = elapsed.saturating_sub(rebalancing);
        let megabytes = (self.size_bytes - before.size_bytes) as f64 / MB;
        let count = (self.count - before.count) as f64;
        let rate = |amount: f64, time: Duration| if time.is_zero() { 0.0 } else { amount / time.as_secs_f64() };
        format!(
            "{:.4}, {:.4}, {}, {:.4}, {}, {}, {:.4}, {:.4}",
            self.size_bytes as f64 / MB,
            rate(megabytes, elapsed),
            self.count,
            rate(count, elapsed),
            rebalancing.as_millis(),
            fetching.as_millis(),
            rate(megabytes, fetching),
            rate(count, fetching),
        )
    }
}

/// Counts the records, and prints the lines of figures.
struct Meter<'a, W> {
    out: &'a mut W,
    format: String,
    /// Set if there is a line for each interval.
    interval: Option<Duration>,
    began: Instant,
    began_time: DateTime<Local>,
    total: Progress,
    reported: Progress,
}

impl<'a, W: Write> Meter<'a, W> {
    fn start(out: &'a mut W, format: String, interval: Option<Duration>) -> Meter<'a, W> {
        Meter {
            out,
            format,
            interval,
            began: Instant::now(),
            began_time: Local::now(),
            total: Progress::default(),
            reported: Progress::default(),
        }
    }

    fn time(&self, elapsed: Duration) -> String {
        (self.began_time + elapsed).format(&self.format).to_string()
    }

    fn print_total(&mut self, ended_at: Instant) -> io::Result<()> {
        self.total.elapsed = ended_at - self.began;
        let times = [Duration::ZERO, self.total.elapsed].map(|elapsed| self.time(elapsed)).join(", ");
        writeln!(self.out, "{times}, {}", self.total.columns(&Progress::default()))
    }
}

impl<W: Write> Sink for Meter<'_, W> {
    fn record(&mut self, _partition: i32, record: &RecordView<'_>, _timestamp_type: TimestampType) {
        self.total.count += 1;
        self.total.size_bytes += (record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len)) as u64;
    }

    fn flush(&mut self) -> bool {
        self.total.elapsed = self.began.elapsed();
        let is_due = self.interval.is_some_and(|interval| self.total.elapsed - self.reported.elapsed >= interval);
        if !is_due || self.total.count == self.reported.count {
            return true;
        }
        let line = format!("{}, 0, {}", self.time(self.total.elapsed), self.total.columns(&self.reported));
        self.reported = self.total;
        writeln!(self.out, "{line}").and_then(|()| self.out.flush()).is_ok()
    }

    fn joined(&mut self, began: Instant) {
        // As in Apache's tool, the first rebalance includes connecting.
        let began = if self.total.rebalancing.is_zero() { self.began } else { began };
        self.total.rebalancing += began.elapsed();
    }
}
