//! `--delete-offsets`: a group forgets how far it has read topics.

use std::collections::{BTreeMap, BTreeSet};

use kedge_client::admin::{ANY_VERSION, AdminClient, Target};
use kedge_protocol::{
    ErrorCode,
    messages::{
        OffsetDeleteRequest, OffsetDeleteResponse,
        offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic},
    },
};

use super::{super::ToolError, GroupsArgs, NamedTopic, TopicPartition, is_coordinator_elsewhere, partitions_of};
use crate::refusal;

/// Stands for the partitions of a topic that does not exist.
const NOT_PROVIDED: i32 = -1;

pub(super) async fn run(
    args: &GroupsArgs,
    topics: Vec<NamedTopic>,
    client: &mut AdminClient,
) -> Result<String, ToolError> {
    let [group] = &args.group[..] else {
        return Err(ToolError::new("Found multiple arguments for option group, but you asked for only one"));
    };
    let metadata = client.metadata(None).await?;
    let (mut asked, mut unknown) = (BTreeSet::new(), Vec::new());
    for (topic, partitions) in topics {
        match partitions.or_else(|| partitions_of(&topic, &metadata)) {
            Some(partitions) => asked.extend(partitions.into_iter().map(|partition| (topic.clone(), partition))),
            None => unknown.push(topic),
        }
    }
    let mut by_topic: BTreeMap<&str, Vec<OffsetDeleteRequestPartition>> = BTreeMap::new();
    for (topic, partition_index) in &asked {
        let partition = OffsetDeleteRequestPartition { partition_index: *partition_index };
        by_topic.entry(topic).or_default().push(partition);
    }
    let topic = |(name, partitions): (&&str, &Vec<OffsetDeleteRequestPartition>)| OffsetDeleteRequestTopic {
        name: (*name).to_owned(),
        partitions: partitions.clone(),
    };
    let make = |_| OffsetDeleteRequest { group_id: group.clone(), topics: by_topic.iter().map(topic).collect() };
    let is_stale = |answer: &OffsetDeleteResponse| is_coordinator_elsewhere(answer.error_code);
    let answer = client.call(Target::CoordinatorOf(group), ANY_VERSION, make, is_stale).await?;
    Ok(report(group, &args.topic, &asked, &unknown, &answer))
}

/// What became of each partition, below what became of all.
pub(super) fn report(
    group: &str,
    flags: &[String],
    asked: &BTreeSet<TopicPartition>,
    unknown: &[String],
    answer: &OffsetDeleteResponse,
) -> String {
    let group_code = ErrorCode(answer.error_code);
    let answered: BTreeMap<(&str, i32), ErrorCode> = answer
        .topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(move |partition| (topic.name.as_str(), partition)))
        .map(|(topic, partition)| ((topic, partition.partition_index), ErrorCode(partition.error_code)))
        .collect();
    let code = |(topic, partition): &TopicPartition| match group_code {
        ErrorCode::NONE => {
            answered.get(&(topic.as_str(), *partition)).copied().unwrap_or(ErrorCode::UNKNOWN_SERVER_ERROR)
        }
        refused => refused,
    };
    let mut codes: BTreeMap<TopicPartition, ErrorCode> =
        asked.iter().map(|partition| (partition.clone(), code(partition))).collect();
    let first_error = codes.values().copied().find(|code| !code.is_none());
    let summary = match first_error.unwrap_or(group_code) {
        ErrorCode::NONE => {
            format!("Request succeed for deleting offsets with topic {} group {group}\n", flags.join(", "))
        }
        ErrorCode::INVALID_GROUP_ID => error(format!("'{group}' is not valid.")),
        ErrorCode::GROUP_ID_NOT_FOUND => error(format!("'{group}' does not exist.")),
        ErrorCode::GROUP_AUTHORIZATION_FAILED => error(format!("Access to '{group}' is not authorized.")),
        ErrorCode::NON_EMPTY_GROUP => {
            let text = "is forbidden if the group is not empty.";
            error(format!("Deleting offsets of a consumer group '{group}' {text}"))
        }
        ErrorCode::GROUP_SUBSCRIBED_TO_TOPIC
        | ErrorCode::TOPIC_AUTHORIZATION_FAILED
        | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => {
            error("Encounter some partition level error, see the follow-up details:".to_owned())
        }
        other => error(format!("Encounter some unknown error: {}", other.name())),
    };
    let absent = |topic: &String| ((topic.clone(), NOT_PROVIDED), ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    codes.extend(unknown.iter().map(absent));
    let row = |topic: &str, partition: &str, status: &str| format!("{topic:<30} {partition:<15} {status:<15}\n");
    let mut text = format!("{summary}\n{}", row("TOPIC", "PARTITION", "STATUS"));
    for ((topic, partition), code) in codes {
        let partition = if partition == NOT_PROVIDED { "Not Provided".to_owned() } else { partition.to_string() };
        let status = match code {
            ErrorCode::NONE => "Successful".to_owned(),
            code => format!("Error: :{}", refusal(code.0, None)),
        };
        text.push_str(&row(&topic, &partition, &status));
    }
    text
}

fn error(text: String) -> String {
    format!("\nError: {text}\n")
}
