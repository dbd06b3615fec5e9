//! `kedge get-offsets`: Kafka 3.9's `kafka-get-offsets.sh`, the `GetOffsetShell` of scripts that watch whether topics grow.
//!
//! Unlike there, a cluster without topics is no error as long as none is asked for: health checks call it on new clusters.

use std::{io::Write, ops::Range};

use clap::Args;
use kedge_client::topic_filter::{TopicFilter, is_internal};

use super::{
    Connection, ToolError, block_on,
    groups::{TopicPartition, log_offsets},
};

/// Every partition.
const ALL: Range<i64> = 0..i64::MAX;
/// What ListOffsets takes for a time, by Kafka's words for it.
const TIMES: [(&str, i64); 5] =
    [("latest", -1), ("earliest", -2), ("max-timestamp", -3), ("earliest-local", -4), ("latest-tiered", -5)];

/// Arguments of `kedge get-offsets`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct GetOffsetsArgs {
    #[command(flatten)]
    connection: Connection,
    /// Deprecated name of --bootstrap-server.
    #[arg(long, value_name = "SERVERS")]
    broker_list: Option<String>,
    /// Regular expression that selects the topics [default: all topics].
    #[arg(long, value_name = "TOPIC", allow_hyphen_values = true)]
    topic: Option<String>,
    /// Partition numbers, separated by commas [default: all partitions].
    #[arg(long, value_name = "PARTITIONS")]
    partitions: Option<String>,
    /// Topics and partitions, separated by commas. Each entry is TOPIC, TOPIC:1, or a range such as TOPIC:0-3, TOPIC:5-
    /// or TOPIC:-3. A range excludes its upper bound.
    #[arg(long, value_name = "PATTERNS", conflicts_with_all = ["topic", "partitions"])]
    topic_partitions: Option<String>,
    /// Offset to show: latest, earliest, max-timestamp, earliest-local, latest-tiered, or a timestamp in milliseconds
    /// since the epoch. A timestamp selects the first record at or after that time.
    #[arg(long, value_name = "TIME", default_value = "latest", allow_hyphen_values = true)]
    time: String,
    /// Excludes internal topics, such as __consumer_offsets.
    #[arg(long)]
    exclude_internal_topics: bool,
}

/// Topics, and which of their partitions.
type Rule = (TopicFilter, Vec<Range<i64>>);

/// Prints `topic:partition:offset` for each partition that the flags let through.
pub fn run(args: &GetOffsetsArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let text = offsets(args).map_err(|error| ToolError(format!("Error occurred: {error}")))?;
    Ok(out.write_all(text.as_bytes())?)
}

fn offsets(args: &GetOffsetsArgs) -> Result<String, ToolError> {
    let timestamp = timestamp(&args.time)?;
    let rules = args.rules()?;
    let client = args.connection.client_or(args.broker_list.as_deref(), "kedge-get-offsets")?;
    let mut client = client.ok_or_else(|| ToolError::new("Missing required option(s) [bootstrap-server]"))?;
    block_on(async {
        let mut wanted: Vec<TopicPartition> = Vec::new();
        for topic in client.metadata(None).await?.topics {
            let name = topic.name.unwrap_or_default();
            if args.exclude_internal_topics && is_internal(&name) {
                continue;
            }
            let mut ranges = Vec::new();
            for (topics, partitions) in &rules {
                if topics.names(&name)? {
                    ranges.extend(partitions);
                }
            }
            let partitions = topic.partitions.iter().map(|partition| partition.partition_index);
            let partitions = partitions.filter(|index| ranges.iter().any(|range| range.contains(&i64::from(*index))));
            wanted.extend(partitions.map(|index| (name.clone(), index)));
        }
        if wanted.is_empty() && (args.topic.is_some() || args.partitions.is_some() || args.topic_partitions.is_some()) {
            return Err(ToolError::new("Could not match any topic-partitions with the specified filters"));
        }
        // As Java compares their texts: t-10 is before t-2.
        wanted.sort_by_cached_key(|(topic, index)| format!("{topic}-{index}"));
        let found = log_offsets(&mut client, &wanted, timestamp).await?;
        let mut text = String::new();
        for partition in &wanted {
            let (topic, index) = partition;
            match found.get(partition) {
                Some(0..) => text.push_str(&format!("{topic}:{index}:{}\n", found[partition])),
                // No such record.
                Some(_) => {}
                None => eprintln!(
                    "Skip getting offsets for topic-partition {topic}-{index} due to error: the leader did not respond"
                ),
            }
        }
        Ok(text)
    })
}

impl GetOffsetsArgs {
    fn rules(&self) -> Result<Vec<Rule>, ToolError> {
        if let Some(patterns) = &self.topic_partitions {
            return patterns.split(',').map(rule).collect();
        }
        let refused = |_| {
            let text = "--partitions expects a comma separated list of numeric partition ids, but received:";
            ToolError(format!("{text} {}", self.partitions.as_deref().unwrap_or_default()))
        };
        let ids = self.partitions.iter().flat_map(|list| list.split(',')).filter(|id| !id.is_empty());
        let ranges = ids.map(|id| id.parse().map(|id: i32| i64::from(id)..i64::from(id) + 1).map_err(refused));
        let ranges: Vec<Range<i64>> = ranges.collect::<Result<_, _>>()?;
        let topics = TopicFilter::parse(self.topic.as_deref().unwrap_or(".*"))?;
        Ok(vec![(topics, if ranges.is_empty() { vec![ALL] } else { ranges })])
    }
}

/// `TOPIC:PARTITIONS`, of which either may be missing.
fn rule(pattern: &str) -> Result<Rule, ToolError> {
    let refused = || ToolError(format!("Invalid rule specification: {pattern}"));
    let (topics, partitions) = pattern.split_once(':').unwrap_or((pattern, ""));
    let number = |text: &str, missing: i64| match text {
        "" => Ok(missing),
        text => text.parse::<u32>().map(i64::from).map_err(|_| refused()),
    };
    let range = match partitions.split_once('-') {
        Some((from, to)) => number(from, ALL.start)?..number(to, ALL.end)?,
        None if partitions.is_empty() => ALL,
        None => number(partitions, 0).map(|one| one..one + 1)?,
    };
    Ok((TopicFilter::parse(if topics.is_empty() { ".*" } else { topics })?, vec![range]))
}

fn timestamp(text: &str) -> Result<i64, ToolError> {
    let word = TIMES.iter().find(|(word, _)| *word == text).map(|(_, timestamp)| *timestamp);
    word.or_else(|| text.parse().ok()).ok_or_else(|| {
        ToolError(format!(
            "Malformed time argument {text}. Please use -1 or latest / -2 or earliest / -3 or max-timestamp / -4 or earliest-local / -5 or \
             latest-tiered, or a specified long format timestamp"
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::{super::parsed, *};

    #[test]
    fn rules_name_topics_and_partitions() {
        let args = |line: &str| parsed::<GetOffsetsArgs>("get-offsets", line);
        let names = |line: &str, topic: &str, partition: i64| {
            let rules = args(line).rules().unwrap_or_else(|error| panic!("{error}"));
            rules.iter().any(|(topics, ranges)| {
                topics.names(topic).unwrap() && ranges.iter().any(|range| range.contains(&partition))
            })
        };
        assert!(names("--time -1", "a", 7) && names("--topic a --partitions 0,2", "a", 2));
        assert!(!names("--topic a --partitions 0,2", "a", 1) && !names("--topic a", "b", 0));
        let rules = "--topic-partitions a:1,b:0-3,c,d:5-,e:-3,:9";
        for (topic, within, beyond) in [("a", 1, 0), ("b", 2, 3), ("d", 5, 4), ("e", 0, 3), ("z", 9, 8)] {
            assert!(names(rules, topic, within) && !names(rules, topic, beyond), "{topic}");
        }
        assert!(names(rules, "c", 100));
        for line in ["--topic-partitions a:b", "--topic-partitions a:1:2", "--partitions a"] {
            assert!(args(line).rules().is_err(), "{line}");
        }
    }

    #[test]
    fn times_are_words_or_numbers() {
        assert_eq!(
            ["earliest", "-1", "1700000000000"].map(|text| timestamp(text).ok()),
            [Some(-2), Some(-1), Some(1_700_000_000_000)]
        );
        assert!(timestamp("yesterday").is_err());
    }
}
