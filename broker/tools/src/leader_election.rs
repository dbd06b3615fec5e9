//! `kedge leader-election`: Kafka 3.9's `kafka-leader-election.sh`.

use std::{collections::BTreeMap, io::Write, path::PathBuf};

use clap::{Args, ValueEnum};
use kedge_client::admin::{ANY_VERSION, AdminClient, Target, is_not_controller};
use kedge_protocol::{
    ErrorCode,
    messages::{ElectLeadersRequest, ElectLeadersResponse, elect_leaders_request::TopicPartitions},
};
use serde::Deserialize;
use serde_json::json;

use super::{ToolError, block_on, check, connector_by, exception, in_file, json_file, read_text};

const TIMEOUT_MS: i32 = 30_000;

/// Arguments of `kedge leader-election`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
#[command(group(clap::ArgGroup::new("partitions").required(true)))]
pub struct LeaderElectionArgs {
    /// Bootstrap servers to connect to: HOST:PORT pairs, separated by commas.
    #[arg(long, value_name = "SERVERS")]
    bootstrap_server: String,
    /// Properties file with client settings: security.protocol, ssl.* and sasl.*, as for Kafka's clients.
    #[arg(long = "admin.config", value_name = "FILE")]
    admin_config: Option<PathBuf>,
    /// Type of election. A preferred election makes the first replica the leader. An unclean election elects any live
    /// replica if no in-sync replica is available, and can lose records.
    #[arg(long, value_enum, value_name = "TYPE", ignore_case = true)]
    election_type: ElectionType,
    /// Runs the election for all partitions that need one.
    #[arg(long, group = "partitions")]
    all_topic_partitions: bool,
    /// Topic of the partition to run the election for. Requires --partition.
    #[arg(long, value_name = "TOPIC", group = "partitions", requires = "partition", allow_hyphen_values = true)]
    topic: Option<String>,
    /// Partition to run the election for. Requires --topic.
    #[arg(long, value_name = "PARTITION", requires = "topic")]
    partition: Option<i32>,
    /// JSON file that lists the partitions: {"partitions": [{"topic": "foo", "partition": 1}]}.
    #[arg(long, value_name = "FILE", group = "partitions")]
    path_to_json_file: Option<PathBuf>,
}

/// By their numbers on the wire.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum ElectionType {
    Preferred = 0,
    Unclean = 1,
}

/// `--path-to-json-file`
#[derive(Deserialize)]
struct Plan {
    partitions: Vec<Planned>,
}

#[derive(Deserialize)]
struct Planned {
    topic: String,
    partition: i32,
}

/// Has the controller hold the election, and prints what came of it.
pub fn run(args: &LeaderElectionArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let connector = connector_by(args.admin_config.as_deref())?;
    let partitions = args.partitions()?;
    let mut client = AdminClient::new(&args.bootstrap_server, "kedge-leader-election")?.by(connector);
    let make = |_| ElectLeadersRequest {
        election_type: args.election_type as i8,
        topic_partitions: partitions.clone(),
        timeout_ms: TIMEOUT_MS,
    };
    let is_stale = |answer: &ElectLeadersResponse| is_not_controller(answer.error_code);
    let answer = block_on(async { Ok(client.call(Target::Controller, ANY_VERSION, make, is_stale).await?) })?;
    check(answer.error_code, None)?;
    // Done, needed by none, failed.
    let (mut elected, mut kept, mut failed) = (Vec::new(), Vec::new(), Vec::new());
    for topic in answer.replica_election_results {
        for result in topic.partition_result {
            let partition = format!("{}-{}", topic.topic, result.partition_id);
            match ErrorCode(result.error_code) {
                ErrorCode::NONE => elected.push(partition),
                ErrorCode::ELECTION_NOT_NEEDED => kept.push(partition),
                code => failed.push(format!("{partition}: {}", exception(code.0, result.error_message))),
            }
        }
    }
    let kind = format!("{:?}", args.election_type).to_uppercase();
    if !elected.is_empty() {
        writeln!(out, "Successfully completed leader election ({kind}) for partitions {}", elected.join(", "))?;
    }
    if !kept.is_empty() {
        writeln!(out, "Valid replica already elected for partitions {}", kept.join(", "))?;
    }
    for failure in &failed {
        writeln!(out, "Error completing leader election ({kind}) for partition: {failure}")?;
    }
    match failed.len() {
        0 => Ok(()),
        count => Err(ToolError(format!("{count} replica(s) could not be elected"))),
    }
}

impl LeaderElectionArgs {
    /// None: all.
    fn partitions(&self) -> Result<Option<Vec<TopicPartitions>>, ToolError> {
        let planned = match (&self.path_to_json_file, &self.topic) {
            (Some(file), _) => {
                let example = json!({"partitions": [{"topic": "foo", "partition": 0}]});
                json_file::parse::<Plan>(&read_text(file)?, &example).map_err(in_file(file))?.partitions
            }
            (None, Some(topic)) => {
                vec![Planned { topic: topic.clone(), partition: self.partition.unwrap_or_default() }]
            }
            (None, None) => return Ok(None),
        };
        let mut topics: BTreeMap<String, Vec<i32>> = BTreeMap::new();
        for Planned { topic, partition } in planned {
            topics.entry(topic).or_default().push(partition);
        }
        Ok(Some(topics.into_iter().map(|(topic, partitions)| TopicPartitions { topic, partitions }).collect()))
    }
}
