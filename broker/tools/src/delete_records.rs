//! `kedge delete-records`: Kafka 3.9's `kafka-delete-records.sh`. As there, a partition that fails is told, and the exit code stays 0.

use std::{collections::BTreeMap, io::Write, path::PathBuf};

use clap::Args;
use kedge_client::admin::{ANY_VERSION, AdminClient, Target};
use kedge_protocol::{
    ErrorCode,
    messages::{
        DeleteRecordsRequest, DeleteRecordsResponse,
        delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
    },
};
use serde::Deserialize;
use serde_json::json;

use super::{Connection, ToolError, block_on, in_file, json_file, read_text};
use crate::exception;

/// How long a leader may wait for its followers: less than a request may take.
const TIMEOUT_MS: i32 = 20_000;

/// Arguments of `kedge delete-records`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct DeleteRecordsArgs {
    #[command(flatten)]
    connection: Connection,
    /// JSON file with the new start offset of each partition: {"partitions": [{"topic": "orders", "partition": 1,
    /// "offset": 42}], "version": 1}. Offset -1 deletes all records up to the high watermark.
    #[arg(long, value_name = "FILE")]
    offset_json_file: PathBuf,
}

#[derive(Debug, Deserialize)]
struct Starts {
    version: Option<i32>,
    partitions: Vec<Start>,
}

#[derive(Debug, Deserialize)]
struct Start {
    topic: String,
    partition: i32,
    offset: i64,
}

/// Deletes, and prints where each partition starts now.
pub fn run(args: &DeleteRecordsArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let starts = parse(&read_text(&args.offset_json_file)?).map_err(in_file(&args.offset_json_file))?;
    let mut client = args.connection.required_client("delete-records")?;
    writeln!(out, "Executing records delete operation\nRecords delete operation completed:")?;
    block_on(async {
        client.metadata(Some(&[])).await?;
        for ((topic, partition), offset) in &starts {
            match delete(&mut client, topic, *partition, *offset).await {
                Ok(low_watermark) => writeln!(out, "partition: {topic}-{partition}\tlow_watermark: {low_watermark}")?,
                Err(error) => writeln!(out, "partition: {topic}-{partition}\terror: {error}")?,
            }
        }
        Ok(())
    })
}

fn parse(text: &str) -> Result<BTreeMap<(String, i32), i64>, String> {
    let example = json!({"version": 1, "partitions": [{"topic": "foo", "partition": 0, "offset": 42}]});
    let file: Starts = json_file::parse(text, &example)?;
    if let Some(version) = file.version.filter(|version| *version != 1) {
        return Err(format!("Not supported version field value {version}"));
    }
    let mut starts = BTreeMap::new();
    for Start { topic, partition, offset } in file.partitions {
        if starts.insert((topic.clone(), partition), offset).is_some() {
            return Err(format!("Offset json file contains duplicate topic partitions: {topic}-{partition}"));
        }
    }
    Ok(starts)
}

async fn delete(client: &mut AdminClient, topic: &str, partition_index: i32, offset: i64) -> Result<i64, ToolError> {
    let partitions = vec![DeleteRecordsPartition { partition_index, offset }];
    let request = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic { name: topic.to_owned(), partitions }],
        timeout_ms: TIMEOUT_MS,
    };
    let only =
        |answer: &DeleteRecordsResponse| answer.topics.iter().flat_map(|topic| &topic.partitions).next().cloned();
    let is_stale =
        |answer: &_| only(answer).is_none_or(|it| ErrorCode(it.error_code) == ErrorCode::NOT_LEADER_OR_FOLLOWER);
    let answer =
        client.call(Target::LeaderOf(topic, partition_index), ANY_VERSION, |_| request.clone(), is_stale).await?;
    let result = only(&answer).ok_or_else(|| ToolError::new("the response contains no partition"))?;
    if result.error_code == 0 { Ok(result.low_watermark) } else { Err(exception(result.error_code, None)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_names_each_partition_once() {
        let one = r#"{"topic": "a", "partition": 1, "offset": -1}"#;
        assert_eq!(parse(&format!(r#"{{"partitions": [{one}]}}"#)), Ok([(("a".to_owned(), 1), -1)].into()));
        for (text, cause) in [
            (format!(r#"{{"partitions": [{one}, {one}], "version": 1}}"#), "duplicate topic partitions: a-1"),
            (format!(r#"{{"partitions": [{one}], "version": 2}}"#), "version field value 2"),
            (r#"{"partitions": [{"topic": "a", "partition": 1}]}"#.to_owned(), "missing field `offset`"),
            (format!("[{one}]"), "the document must be an object, but is a list. The expected form is {"),
            (r#"{"partitions": ["a"]}"#.to_owned(), "partitions[0] must be an object, but is a string"),
            (r#"{"partitions": [{"offset": "1"}]}"#.to_owned(), "partitions[0].offset must be an integer"),
            (r#"{"version": 4294967296}"#.to_owned(), "invalid value: integer `4294967296` at line 1"),
        ] {
            assert!(parse(&text).unwrap_err().contains(cause), "{text}");
        }
    }
}
