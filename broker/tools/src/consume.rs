//! `kedge consume`: Kafka 3.9's `kafka-console-consumer.sh`. It prints the values of a topic's records, a line each. With `--share`, it
//! is Kafka 4.4's `kafka-console-share-consumer.sh`.
//!
//! Its group uses the range assignor, which every Java consumer offers too. Formatters and deserialisers are Java classes: the
//! default formatter is there, and the deserialisers of strings, bytes, longs and integers.

use std::{io::Write, path::PathBuf, process::ExitCode, time::Duration};

use clap::Args;
use kedge_client::{
    consumer::{
        Consumer, Ended,
        settings::{Begin, ConsumerOptions, GroupSettings, PARTITION_MAX_BYTES, Subscription, is_read_committed},
    },
    key_values::KeyValues,
    share_consumer::{ShareConsumer, Verdict},
    topic_filter::TopicFilter,
};
use kedge_net::random::random_seed;

use super::{ToolError, missing_argument, usage};
use crate::client_properties;
use format::Formatter;
use printer::Printer;

mod format;
mod printer;

const TOOL: &str = "consume";

/// Arguments of `kedge consume`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct ConsumeArgs {
    /// Bootstrap servers to connect to: HOST:PORT pairs, separated by commas.
    #[arg(long, value_name = "SERVERS")]
    bootstrap_server: Option<String>,
    /// Topic to read.
    #[arg(long, allow_hyphen_values = true)]
    topic: Option<String>,
    /// Regular expression that selects the topics to read.
    #[arg(long, value_name = "PATTERN")]
    include: Option<String>,
    /// Deprecated name of --include.
    #[arg(long, value_name = "PATTERN")]
    whitelist: Option<String>,
    /// Reads only this partition, without joining a group. Starts at the end unless --offset or --from-beginning is
    /// given.
    #[arg(long, value_name = "PARTITION")]
    partition: Option<i32>,
    /// Offset at which to start in --partition: a number, earliest or latest.
    #[arg(long, value_name = "OFFSET", allow_hyphen_values = true)]
    offset: Option<String>,
    /// Starts at the earliest record in partitions for which the group has no committed offset.
    #[arg(long)]
    from_beginning: bool,
    /// Exits after this number of records.
    #[arg(long, value_name = "COUNT", allow_hyphen_values = true)]
    max_messages: Option<i64>,
    /// Exits if no record arrives for this number of milliseconds.
    #[arg(long, value_name = "MS", allow_hyphen_values = true)]
    timeout_ms: Option<i64>,
    /// Consumer group to join. By default, the tool uses a group with a random name and commits no offsets.
    #[arg(long, value_name = "GROUP", allow_hyphen_values = true)]
    group: Option<String>,
    /// Reads --topic as a member of a share group, and accepts each record after printing it. The default group is
    /// console-share-consumer.
    #[arg(long, requires = "topic", conflicts_with_all = ["partition", "from_beginning", "isolation_level"])]
    share: bool,
    /// With --share, releases the records, so that they are delivered again.
    #[arg(long, requires = "share", conflicts_with = "reject")]
    release: bool,
    /// With --share, rejects the records.
    #[arg(long, requires = "share")]
    reject: bool,
    /// Sets an output property: print.timestamp, print.partition, print.offset, print.headers, print.key, print.value,
    /// key.separator, line.separator, headers.separator, null.literal, key.deserializer or value.deserializer. Can be
    /// repeated.
    #[arg(long, alias = "formatter-property", value_name = "KEY=VALUE")]
    property: Vec<String>,
    /// Properties file with output properties. --property overrides it.
    #[arg(long, value_name = "FILE")]
    formatter_config: Option<PathBuf>,
    /// Only the default formatter is supported.
    #[arg(long, value_name = "CLASS", hide = true)]
    formatter: Option<String>,
    /// Class name of the Kafka deserializer for keys. Custom Java classes are not supported.
    #[arg(long, value_name = "CLASS")]
    key_deserializer: Option<String>,
    /// Class name of the Kafka deserializer for values. Custom Java classes are not supported.
    #[arg(long, value_name = "CLASS")]
    value_deserializer: Option<String>,
    /// Sets a consumer property: auto.offset.reset, enable.auto.commit, auto.commit.interval.ms, group.id,
    /// isolation.level, session.timeout.ms, max.poll.interval.ms, heartbeat.interval.ms, client.id, or a security
    /// setting. Can be repeated.
    #[arg(long, alias = "command-property", value_name = "KEY=VALUE")]
    consumer_property: Vec<String>,
    /// Properties file with consumer properties, including security.protocol, ssl.* and sasl.*. --consumer-property
    /// overrides it.
    #[arg(long = "consumer.config", aliases = ["command-config", "consumer-config"], value_name = "FILE")]
    consumer_config: Option<PathBuf>,
    /// Isolation level: read_committed or read_uncommitted [default: read_uncommitted].
    #[arg(long, value_name = "LEVEL")]
    isolation_level: Option<String>,
    /// Accepted and ignored: this tool can print every record.
    #[arg(long, hide = true)]
    skip_message_on_error: bool,
    /// Prints shutdown_complete before exiting, for system tests.
    #[arg(long)]
    enable_systest_events: bool,
}

/// Runs the consumer; 130 and 143 after SIGINT and SIGTERM, as Java's.
pub fn main(args: &ConsumeArgs) -> ExitCode {
    let (options, formatter) = match args.options() {
        Ok(parsed) => parsed,
        Err(error) => {
            eprintln!("{error}");
            return ExitCode::FAILURE;
        }
    };
    let mut out = std::io::BufWriter::new(std::io::stdout().lock());
    let mut printer = Printer::new(formatter, &mut out);
    let ended = super::block_on(async {
        if let Some(topic) = args.topic.clone().filter(|_| args.share) {
            return Ok(ShareConsumer::new(options, topic, args.verdict(), &mut printer)?.run().await?);
        }
        let mut consumer = Consumer::new(options, &mut printer)?;
        let ended = consumer.run().await;
        consumer.close().await;
        Ok(ended?)
    });
    eprintln!("Processed a total of {} messages", printer.count());
    if args.enable_systest_events {
        // Nobody reads it: nothing is left to do.
        let _ = writeln!(out, "shutdown_complete");
    }
    let _ = out.flush();
    match ended {
        Ok(Ended::Enough | Ended::OutputClosed | Ended::TimedOut) => ExitCode::SUCCESS,
        Ok(Ended::Signal(code)) => ExitCode::from(code),
        Err(error) => {
            eprintln!("ERROR Error processing message, terminating consumer process: {error}");
            ExitCode::FAILURE
        }
    }
}

impl ConsumeArgs {
    fn verdict(&self) -> Verdict {
        match (self.release, self.reject) {
            (true, _) => Verdict::Release,
            (_, true) => Verdict::Reject,
            _ => Verdict::Accept,
        }
    }

    fn options(&self) -> Result<(ConsumerOptions, Formatter), ToolError> {
        let subscription = self.subscription()?;
        let Some(servers) = &self.bootstrap_server else {
            return Err(missing_argument(TOOL, "bootstrap-server"));
        };
        let consumer = client_properties::read(self.consumer_config.as_deref(), &self.consumer_property)?;
        let group = self.group_settings(&consumer)?;
        let begin = self.begin(&consumer, &subscription)?;
        let read_committed = is_read_committed(self.isolation_level.as_deref().or(consumer.get("isolation.level")))?;
        let options = ConsumerOptions {
            servers: servers.clone(),
            connector: client_properties::connector(&consumer)?,
            client_id: consumer.get("client.id").unwrap_or("console-consumer").to_owned(),
            subscription,
            begin,
            group,
            read_committed,
            max_messages: self.max_messages.and_then(|count| u64::try_from(count).ok()),
            timeout: self.timeout_ms.and_then(|ms| u64::try_from(ms).ok()).map(Duration::from_millis),
            partition_max_bytes: PARTITION_MAX_BYTES,
            checks_crcs: true,
        };
        Ok((options, self.formatter()?))
    }

    fn subscription(&self) -> Result<Subscription, ToolError> {
        let pattern = self.include.as_ref().or(self.whitelist.as_ref());
        let refused = |text: &str| Err(usage(TOOL, text));
        if self.partition.is_some() && self.topic.is_none() {
            return refused("The topic is required when partition is specified.");
        }
        if self.offset.is_some() && self.partition.is_none() {
            return refused("The partition is required when offset is specified.");
        }
        if self.offset.is_some() && self.from_beginning {
            return refused("Options from-beginning and offset cannot be specified together.");
        }
        match (&self.topic, pattern, self.partition) {
            (Some(topic), None, Some(partition)) => Ok(Subscription::Partition(topic.clone(), partition)),
            (Some(topic), None, None) => Ok(Subscription::Topic(topic.clone())),
            (None, Some(pattern), _) => Ok(Subscription::Pattern(TopicFilter::parse(pattern)?)),
            _ if self.whitelist.is_some() => refused(
                "Exactly one of --include/--topic is required. --whitelist is DEPRECATED use --include instead; ignored if \
                 --include specified.",
            ),
            _ => refused("Exactly one of --include/--topic is required. "),
        }
    }

    fn begin(&self, consumer: &KeyValues, subscription: &Subscription) -> Result<Begin, ToolError> {
        if let (Some(offset), Subscription::Partition(..)) = (&self.offset, subscription) {
            return match (offset.to_ascii_lowercase().as_str(), offset.parse::<i64>()) {
                ("earliest", _) => Ok(Begin::Earliest),
                ("latest", _) => Ok(Begin::Latest),
                (_, Ok(at)) if at >= 0 => Ok(Begin::At(at)),
                _ => Err(usage(
                    TOOL,
                    format!(
                        "The provided offset value '{offset}' is incorrect. Valid values are 'earliest', 'latest', or a \
                         non-negative long."
                    ),
                )),
            };
        }
        match consumer.get("auto.offset.reset") {
            Some(other) if self.from_beginning && other != "earliest" => Err(ToolError(format!(
                "Can't simultaneously specify --from-beginning and 'auto.offset.reset={other}', please remove one option"
            ))),
            Some("earliest") => Ok(Begin::Earliest),
            Some("latest") => Ok(Begin::Latest),
            Some("none") => Ok(Begin::Nowhere),
            Some(other) => Err(ToolError(format!("Invalid value {other} for configuration auto.offset.reset"))),
            None if self.from_beginning => Ok(Begin::Earliest),
            None => Ok(Begin::Latest),
        }
    }

    fn group_settings(&self, consumer: &KeyValues) -> Result<GroupSettings, ToolError> {
        let named = [self.group.as_deref(), consumer.get("group.id")];
        let mut names: Vec<&str> = named.into_iter().flatten().collect();
        names.dedup();
        if let [one, other, ..] = names[..] {
            return Err(usage(
                TOOL,
                format!(
                    "The group ids provided in different places (directly using '--group', via '--consumer-property', or via \
                     '--consumer.config') do not match. Detected group ids: '{one}', '{other}'"
                ),
            ));
        }
        if !names.is_empty() && self.partition.is_some() {
            return Err(usage(TOOL, "Options group and partition cannot be specified together."));
        }
        let invented = || match self.share {
            true => "console-share-consumer".to_owned(),
            false => format!("console-consumer-{}", random_seed() % 100_000),
        };
        let name = names.first().map_or_else(invented, |name| (*name).to_owned());
        // A group that nobody named is not used again: its offsets are not kept.
        Ok(GroupSettings::of(name, consumer, !names.is_empty())?)
    }

    fn formatter(&self) -> Result<Formatter, ToolError> {
        if let Some(class) = self.formatter.as_deref().filter(|class| !class.ends_with(".DefaultMessageFormatter")) {
            return Err(ToolError(format!("--formatter {class} is a Java class, which this tool cannot load")));
        }
        let mut flags = self.property.clone();
        let deserializers =
            [("key.deserializer", &self.key_deserializer), ("value.deserializer", &self.value_deserializer)];
        for (key, class) in deserializers {
            if let Some(class) = class {
                // A --property goes over it.
                flags.insert(0, format!("{key}={class}"));
            }
        }
        Formatter::configured(&client_properties::read(self.formatter_config.as_deref(), &flags)?)
    }
}

#[cfg(test)]
mod tests;
