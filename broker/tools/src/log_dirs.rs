//! `kedge log-dirs`: Kafka 3.9's `kafka-log-dirs.sh`: what brokers hold on their disks, as JSON.

use std::{collections::BTreeSet, io::Write};

use clap::Args;
use kedge_client::{
    admin::{ANY_VERSION, Target},
    java_class,
};
use kedge_protocol::{
    ErrorCode,
    messages::{DescribeLogDirsRequest, describe_log_dirs_response::DescribeLogDirsResult},
};
use serde_json::{Value, json};

use super::{Connection, ToolError, block_on, check, missing_argument};

const TOOL: &str = "log-dirs";

/// Arguments of `kedge log-dirs`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct LogDirsArgs {
    #[command(flatten)]
    connection: Connection,
    /// Describes the log directories. This flag is required.
    #[arg(long)]
    describe: bool,
    /// Broker IDs, separated by commas [default: all brokers].
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    broker_list: Vec<i32>,
    /// Topic names, separated by commas [default: all topics].
    #[arg(long, value_name = "TOPICS", value_delimiter = ',', allow_hyphen_values = true)]
    topic_list: Vec<String>,
}

/// Prints the brokers' directories as one JSON document.
pub fn run(args: &LogDirsArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let mut client = args.connection.required_client(TOOL)?;
    if !args.describe {
        return Err(missing_argument(TOOL, "describe"));
    }
    block_on(async {
        client.metadata(Some(&[])).await?;
        let live: BTreeSet<i32> = client.brokers().keys().copied().collect();
        let asked: BTreeSet<i32> = args.broker_list.iter().copied().collect();
        let joined = |ids: &mut dyn Iterator<Item = &i32>| ids.map(i32::to_string).collect::<Vec<_>>().join(",");
        let absent = joined(&mut asked.difference(&live));
        if !absent.is_empty() {
            let live = joined(&mut live.iter());
            let text = "ERROR: The given brokers do not exist from --broker-list:";
            return Err(ToolError(format!("{text} {absent}. Current existent brokers: {live}")));
        }
        let asked = if asked.is_empty() { live } else { asked };
        writeln!(out, "Querying brokers for log directories information")?;
        let mut brokers = Vec::new();
        for broker in &asked {
            let make = |_| DescribeLogDirsRequest { topics: None };
            let answer = client.call(Target::Broker(*broker), ANY_VERSION, make, |_| false).await?;
            check(answer.error_code, None)?;
            let directories: Vec<Value> = answer.results.iter().map(|directory| args.described(directory)).collect();
            brokers.push(json!({ "broker": broker, "logDirs": directories }));
        }
        writeln!(out, "Received log directory information from brokers {}", joined(&mut asked.iter()))?;
        Ok(writeln!(out, "{}", json!({ "brokers": brokers, "version": 1 }))?)
    })
}

impl LogDirsArgs {
    /// Keys in the order in which Java's hash tables have them.
    fn described(&self, directory: &DescribeLogDirsResult) -> Value {
        let is_asked = |topic: &str| self.topic_list.is_empty() || self.topic_list.iter().any(|asked| asked == topic);
        let topics = directory.topics.iter().filter(|topic| is_asked(&topic.name));
        let partitions: Vec<Value> = topics
            .flat_map(|topic| topic.partitions.iter().map(|partition| (&topic.name, partition)))
            .map(|(topic, partition)| {
                json!({
                    "partition": format!("{topic}-{}", partition.partition_index),
                    "size": partition.partition_size,
                    "offsetLag": partition.offset_lag,
                    "isFuture": partition.is_future_key,
                })
            })
            .collect();
        let error = Some(ErrorCode(directory.error_code)).filter(|code| *code != ErrorCode::NONE).map(java_class);
        json!({ "partitions": partitions, "error": error, "logDir": directory.log_dir })
    }
}
