//! `--share`: the requests for share groups, and the tables of Kafka 4.4's `kafka-share-groups.sh`.

use std::collections::BTreeMap;

use kedge_client::admin::{ANY_VERSION, AdminClient, Target};
use kedge_protocol::{
    ErrorCode,
    messages::{
        AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, DeleteShareGroupOffsetsRequest,
        DeleteShareGroupOffsetsResponse, DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse,
        ShareGroupDescribeRequest, ShareGroupDescribeResponse,
        alter_share_group_offsets_request::{
            AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
        },
        delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic,
        describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup,
        describe_share_group_offsets_response::DescribeShareGroupOffsetsResponsePartition as Progress,
        share_group_describe_response::{DescribedGroup, Member},
    },
};

use super::{
    GroupsArgs, NamedTopic, Offsets, Shown, TopicPartition, is_coordinator_elsewhere,
    table::{self, Column, GROUP},
};
use crate::{ToolError, check, refusal};

const OFFSET_COLUMNS: [Column; 6] = [
    GROUP,
    ("TOPIC", 15, false),
    ("PARTITION", 10, false),
    ("LEADER-EPOCH", 13, true),
    ("START-OFFSET", 13, false),
    ("LAG", 0, false),
];
const STATE_COLUMNS: [Column; 6] = [
    GROUP,
    ("COORDINATOR (ID)", 25, false),
    ("STATE", 15, false),
    ("GROUP-EPOCH", 12, true),
    ("ASSIGNMENT-EPOCH", 17, true),
    ("#MEMBERS", 0, false),
];
const MEMBER_COLUMNS: [Column; 7] = [
    GROUP,
    ("CONSUMER-ID", 15, false),
    ("HOST", 15, false),
    ("CLIENT-ID", 15, false),
    ("#PARTITIONS", 12, false),
    ("MEMBER-EPOCH", 13, true),
    ("ASSIGNMENT", 0, false),
];

/// As Kafka's script prints it, after an empty line.
fn table<const N: usize>(columns: [Column; N], rows: Vec<[String; N]>, is_verbose: bool) -> String {
    format!("\n{}", table::table(columns, rows, is_verbose))
}

/// None if there is no share group with this ID.
pub(super) async fn described(client: &mut AdminClient, group: &str) -> Result<Option<DescribedGroup>, ToolError> {
    let make = |_| ShareGroupDescribeRequest { group_ids: vec![group.to_owned()], ..Default::default() };
    let is_stale =
        |answer: &ShareGroupDescribeResponse| answer.groups.iter().any(|it| is_coordinator_elsewhere(it.error_code));
    let answer = client.call(Target::CoordinatorOf(group), ANY_VERSION, make, is_stale).await?;
    let described = answer.groups.into_iter().next().ok_or_else(|| ToolError::new("the response contains no group"))?;
    match ErrorCode(described.error_code) {
        ErrorCode::NONE => Ok(Some(described)),
        ErrorCode::GROUP_ID_NOT_FOUND => Ok(None),
        code => Err(refusal(code.0, None)),
    }
}

async fn progress(client: &mut AdminClient, group: &str) -> Result<BTreeMap<TopicPartition, Progress>, ToolError> {
    let asked = DescribeShareGroupOffsetsRequestGroup { group_id: group.to_owned(), topics: None };
    let make = |_| DescribeShareGroupOffsetsRequest { groups: vec![asked.clone()] };
    let is_stale = |answer: &DescribeShareGroupOffsetsResponse| {
        let partitions = answer.groups.iter().flat_map(|group| &group.topics).flat_map(|topic| &topic.partitions);
        answer
            .groups
            .iter()
            .map(|it| it.error_code)
            .chain(partitions.map(|it| it.error_code))
            .any(is_coordinator_elsewhere)
    };
    let mut found = BTreeMap::new();
    for described in client.call(Target::CoordinatorOf(group), ANY_VERSION, make, is_stale).await?.groups {
        check(described.error_code, None)?;
        for topic in described.topics {
            for partition in topic.partitions {
                check(partition.error_code, None)?;
                found.insert((topic.topic_name.clone(), partition.partition_index), partition);
            }
        }
    }
    Ok(found)
}

/// The start offset of each partition that has one.
pub(super) async fn start_offsets(client: &mut AdminClient, group: &str) -> Result<Offsets, ToolError> {
    let all = progress(client, group).await?.into_iter().map(|(partition, it)| (partition, it.start_offset));
    Ok(all.filter(|(_, offset)| *offset >= 0).collect())
}

fn member_row(group: &str, member: Member) -> [String; 7] {
    let topics = member.assignment.topic_partitions;
    let count: usize = topics.iter().map(|topic| topic.partitions.len()).sum();
    let mut assignment = Vec::from_iter(topics.into_iter().map(|mut topic| {
        topic.partitions.sort_unstable();
        format!("{}:{}", topic.topic_name, Vec::from_iter(topic.partitions.iter().map(i32::to_string)).join(","))
    }));
    assignment.sort();
    let (count, epoch) = (count.to_string(), member.member_epoch.to_string());
    [group.to_owned(), member.member_id, member.client_host, member.client_id, count, epoch, assignment.join(";")]
}

/// `--describe` for one group.
pub(super) async fn describe(
    client: &mut AdminClient,
    group: &str,
    shown: Shown,
    is_verbose: bool,
) -> Result<String, ToolError> {
    let Some(described) = described(client, group).await? else {
        return Ok(format!("\nError: Share group '{group}' does not exist.\n"));
    };
    if shown != Shown::Offsets && described.members.is_empty() {
        eprintln!("\nShare group '{group}' has no active members.");
    }
    Ok(match shown {
        Shown::Members if described.members.is_empty() => String::new(),
        Shown::Members => {
            let mut rows = Vec::from_iter(described.members.into_iter().map(|member| member_row(group, member)));
            rows.sort();
            table(MEMBER_COLUMNS, rows, is_verbose)
        }
        Shown::State => {
            let coordinator = client.coordinator_text(group);
            let [epoch, assignment_epoch] =
                [described.group_epoch, described.assignment_epoch].map(|it| it.to_string());
            let row = [
                group.to_owned(),
                coordinator,
                described.group_state,
                epoch,
                assignment_epoch,
                described.members.len().to_string(),
            ];
            table(STATE_COLUMNS, vec![row], is_verbose)
        }
        Shown::Offsets => {
            let row = |((topic, index), it): (TopicPartition, Progress)| {
                let known =
                    |number: i64| if number < 0 || it.start_offset < 0 { "-".to_owned() } else { number.to_string() };
                [
                    group.to_owned(),
                    topic,
                    index.to_string(),
                    known(it.leader_epoch.into()),
                    known(it.start_offset),
                    known(it.lag),
                ]
            };
            match Vec::from_iter(progress(client, group).await?.into_iter().map(row)) {
                rows if rows.is_empty() => format!("\nShare group '{group}' has no offset information.\n"),
                rows => table(OFFSET_COLUMNS, rows, is_verbose),
            }
        }
    })
}

/// Sets start offsets, which also clears the delivery counts.
pub(super) async fn alter(client: &mut AdminClient, group: &str, offsets: &Offsets) -> Result<(), ToolError> {
    let mut topics: BTreeMap<&String, Vec<AlterShareGroupOffsetsRequestPartition>> = BTreeMap::new();
    for ((topic, partition_index), start_offset) in offsets {
        let partition =
            AlterShareGroupOffsetsRequestPartition { partition_index: *partition_index, start_offset: *start_offset };
        topics.entry(topic).or_default().push(partition);
    }
    if topics.is_empty() {
        return Ok(());
    }
    let topics = topics
        .into_iter()
        .map(|(name, partitions)| AlterShareGroupOffsetsRequestTopic { topic_name: name.clone(), partitions });
    let request = AlterShareGroupOffsetsRequest { group_id: group.to_owned(), topics: topics.collect() };
    let is_stale = |answer: &AlterShareGroupOffsetsResponse| is_coordinator_elsewhere(answer.error_code);
    let answer = client.call(Target::CoordinatorOf(group), ANY_VERSION, |_| request.clone(), is_stale).await?;
    check(answer.error_code, answer.error_message)?;
    answer.responses.iter().flat_map(|topic| &topic.partitions).try_for_each(|it| check(it.error_code, None))
}

/// `--delete-offsets`.
pub(super) async fn delete_offsets(
    args: &GroupsArgs,
    topics: Vec<NamedTopic>,
    client: &mut AdminClient,
) -> Result<String, ToolError> {
    let ([group], true) = (&args.group[..], topics.iter().all(|(_, partitions)| partitions.is_none())) else {
        return Err(ToolError::new("the offsets of a share group are deleted for one group and for whole topics"));
    };
    let topics = topics.into_iter().map(|(topic_name, _)| DeleteShareGroupOffsetsRequestTopic { topic_name });
    let request = DeleteShareGroupOffsetsRequest { group_id: group.clone(), topics: topics.collect() };
    let is_stale = |answer: &DeleteShareGroupOffsetsResponse| is_coordinator_elsewhere(answer.error_code);
    let answer = client.call(Target::CoordinatorOf(group), ANY_VERSION, |_| request.clone(), is_stale).await?;
    check(answer.error_code, answer.error_message)?;
    let mut rows = Vec::from_iter(answer.responses.into_iter().map(|topic| {
        let result = check(topic.error_code, topic.error_message);
        [topic.topic_name, result.map_or_else(|error| format!("Error: {error}"), |()| "Successful".to_owned())]
    }));
    rows.sort();
    Ok(table([("TOPIC", 15, false), ("STATUS", 0, false)], rows, false))
}
