//! `--streams`: the requests for streams groups, and the tables of Kafka 4.4's `kafka-streams-groups.sh`.

use std::collections::BTreeSet;

use kedge_client::admin::{ANY_VERSION, AdminClient, Target};
use kedge_protocol::{
    ErrorCode,
    messages::{
        StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
        streams_group_describe_response::{Assignment, DescribedGroup, Member, Subtopology},
    },
};

use super::{
    EARLIEST, GroupsArgs, LATEST, Offsets, Shown, committed, committed_with_epochs, is_coordinator_elsewhere,
    log_offsets,
    table::{Column, GROUP, table},
};
use crate::{ToolError, refusal, topics::delete_topics};

const OFFSET_COLUMNS: [Column; 7] = [
    GROUP,
    ("TOPIC", 15, false),
    ("PARTITION", 10, false),
    ("CURRENT-OFFSET", 15, true),
    ("LEADER-EPOCH", 15, true),
    ("LOG-END-OFFSET", 15, true),
    ("OFFSET-LAG", 0, false),
];
const STATE_COLUMNS: [Column; 7] = [
    GROUP,
    ("COORDINATOR (ID)", 25, false),
    ("ASSIGNOR", 15, false),
    ("STATE", 25, false),
    ("GROUP-EPOCH", 15, true),
    ("TARGET-ASSIGNMENT-EPOCH", 25, true),
    ("#MEMBERS", 0, false),
];
const MEMBER_COLUMNS: [Column; 9] = [
    GROUP,
    ("TARGET-ASSIGNMENT-EPOCH", 25, true),
    ("TOPOLOGY-EPOCH", 14, true),
    ("MEMBER", 15, false),
    ("MEMBER-PROTOCOL", 15, true),
    ("MEMBER-EPOCH", 15, true),
    ("PROCESS", 15, false),
    ("CLIENT-ID", 15, false),
    ("ASSIGNMENTS", 0, false),
];

/// None if there is no streams group with this ID.
pub(super) async fn described(client: &mut AdminClient, group: &str) -> Result<Option<DescribedGroup>, ToolError> {
    let make = |_| StreamsGroupDescribeRequest { group_ids: vec![group.to_owned()], ..Default::default() };
    let is_stale =
        |answer: &StreamsGroupDescribeResponse| answer.groups.iter().any(|it| is_coordinator_elsewhere(it.error_code));
    let answer = client.call(Target::CoordinatorOf(group), ANY_VERSION, make, is_stale).await?;
    let described = answer.groups.into_iter().next().ok_or_else(|| ToolError::new("the response contains no group"))?;
    match ErrorCode(described.error_code) {
        ErrorCode::NONE => Ok(Some(described)),
        ErrorCode::GROUP_ID_NOT_FOUND => Ok(None),
        code => Err(refusal(code.0, None)),
    }
}

/// The same for a group that has to exist.
pub(super) async fn existing(client: &mut AdminClient, group: &str) -> Result<DescribedGroup, ToolError> {
    described(client, group)
        .await?
        .ok_or_else(|| ToolError(format!("group '{group}' does not exist or is not a streams group")))
}

fn subtopologies(group: &DescribedGroup) -> impl Iterator<Item = &Subtopology> {
    group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten())
}

fn input_topics(group: &DescribedGroup) -> BTreeSet<&String> {
    subtopologies(group).flat_map(|subtopology| &subtopology.source_topics).collect()
}

/// The committed offsets of the topics that others write. Those of repartition topics are left out.
pub(super) async fn input_offsets(client: &mut AdminClient, group: &DescribedGroup) -> Result<Offsets, ToolError> {
    let (mut offsets, inputs) = (committed(client, &group.group_id).await?, input_topics(group));
    offsets.retain(|(topic, _), _| inputs.contains(topic));
    Ok(offsets)
}

/// Whether Kafka Streams makes up such a name. A changelog with another name is a topic of the user's, which a table reads in place.
fn has_generated_name(topic: &str, group_id: &str) -> bool {
    let endings = ["-changelog", "-repartition", "-subscription-registration-topic", "-subscription-response-topic"];
    topic.strip_prefix(group_id).is_some_and(|rest| {
        let is_of_join = rest.contains("-KTABLE-FK-JOIN-SUBSCRIPTION-") && rest.ends_with("-topic");
        rest.starts_with('-') && (is_of_join || endings.iter().any(|ending| rest.ends_with(ending)))
    })
}

/// The internal topics that the flags ask to delete. Unlike Kafka's script, it refuses a topic that is not one of the group's.
pub(super) fn doomed_topics(args: &GroupsArgs, group: &DescribedGroup) -> Result<Vec<String>, ToolError> {
    let (inputs, id) = (input_topics(group), &group.group_id);
    let internal =
        subtopologies(group).flat_map(|it| it.repartition_source_topics.iter().chain(&it.state_changelog_topics));
    let internal =
        internal.map(|topic| &topic.name).filter(|name| !inputs.contains(name) && has_generated_name(name, id));
    let internal = BTreeSet::from_iter(internal);
    if let Some(name) = args.delete_internal_topic.iter().find(|name| !internal.contains(name)) {
        return Err(ToolError(format!("{name} is not an internal topic of group '{id}'")));
    }
    let is_doomed = |name: &&String| args.delete_all_internal_topics || args.delete_internal_topic.contains(name);
    Ok(internal.into_iter().filter(is_doomed).cloned().collect())
}

/// Deletes those of the topics that exist, and says which.
pub(super) async fn delete_internal_topics(
    client: &mut AdminClient,
    mut topics: Vec<String>,
) -> Result<String, ToolError> {
    if topics.is_empty() {
        return Ok(String::new());
    }
    let existing = client.metadata(None).await?.topics;
    topics.retain(|name| existing.iter().any(|topic| topic.name.as_ref() == Some(name)));
    let left = |error| ToolError(format!("the internal topics {} were not all deleted: {error}", topics.join(", ")));
    delete_topics(client, &topics).await.map_err(left)?;
    Ok(topics.iter().map(|name| format!("Deleted the internal topic {name}.\n")).collect())
}

fn tasks_text(assignment: &Assignment, prefix: &str) -> String {
    let roles = [
        ("ACTIVE", &assignment.active_tasks),
        ("STANDBY", &assignment.standby_tasks),
        ("WARMUP", &assignment.warmup_tasks),
    ];
    let mut text = String::new();
    for (role, lists) in roles.into_iter().filter(|(_, lists)| !lists.is_empty()) {
        text += &format!("{prefix}{role}: ");
        for tasks in lists {
            let numbers = Vec::from_iter(tasks.partitions.iter().map(i32::to_string)).join(",");
            text += &format!("{}:[{numbers}]; ", tasks.subtopology_id);
        }
    }
    text
}

fn member_row(group: &DescribedGroup, member: &Member, is_verbose: bool) -> [String; 9] {
    let target = if is_verbose { tasks_text(&member.target_assignment, "TARGET-") } else { String::new() };
    [
        group.group_id.clone(),
        group.assignment_epoch.to_string(),
        group.topology.as_ref().map_or(0, |topology| topology.epoch).to_string(),
        member.member_id.clone(),
        if member.is_classic { "classic" } else { "streams" }.to_owned(),
        member.member_epoch.to_string(),
        member.process_id.clone(),
        member.client_id.clone(),
        tasks_text(&member.assignment, "") + &target,
    ]
}

/// A row for each partition that the topology reads. Unlike Kafka's script, it also shows those of a stopped application.
async fn offset_rows(client: &mut AdminClient, group: &DescribedGroup) -> Result<Vec<[String; 7]>, ToolError> {
    let mut topics = input_topics(group);
    topics.extend(subtopologies(group).flat_map(|it| &it.repartition_source_topics).map(|topic| &topic.name));
    let metadata = client.metadata(None).await?;
    let of_topic = |topic: &String| super::partitions_of(topic, &metadata).into_iter().flatten();
    let partitions = Vec::from_iter(topics.into_iter().flat_map(|topic| of_topic(topic).map(|it| (topic.clone(), it))));
    let committed = committed_with_epochs(client, &group.group_id).await?;
    let starts = log_offsets(client, &partitions, EARLIEST).await?;
    let ends = log_offsets(client, &partitions, LATEST).await?;
    let shown = |number: Option<i64>| number.map_or("-".to_owned(), |number| number.to_string());
    let rows = BTreeSet::from_iter(partitions).into_iter().map(|partition| {
        let (offset, epoch) = committed.get(&partition).copied().unzip();
        let (epoch, end) = (epoch.filter(|epoch| *epoch >= 0).map(i64::from), ends.get(&partition).copied());
        let lag = end.zip(offset.or(starts.get(&partition).copied())).map(|(end, offset)| end - offset);
        [
            group.group_id.clone(),
            partition.0,
            partition.1.to_string(),
            shown(offset),
            shown(epoch),
            shown(end),
            shown(lag),
        ]
    });
    Ok(rows.collect())
}

/// What the coordinator knows of the topology. Kafka's script shows its processors, which only a Java plugin in the broker can store.
fn topology_text(group: &DescribedGroup) -> String {
    let mut text = String::new();
    for subtopology in subtopologies(group) {
        text += &format!("Sub-topology: {}\n", subtopology.subtopology_id);
        let [repartitioned, changelogs] = [&subtopology.repartition_source_topics, &subtopology.state_changelog_topics]
            .map(|topics| Vec::from_iter(topics.iter().map(|topic| topic.name.clone())));
        let lists = [
            ("Source topics", &subtopology.source_topics),
            ("Repartition topics read", &repartitioned),
            ("Repartition topics written", &subtopology.repartition_sink_topics),
            ("Changelog topics", &changelogs),
        ];
        let filled = lists.into_iter().filter(|(_, names)| !names.is_empty());
        text.extend(filled.map(|(title, names)| format!("  {title}: {}\n", names.join(", "))));
    }
    text
}

/// `--describe` for one group.
pub(super) async fn describe(
    client: &mut AdminClient,
    group: &str,
    shown: Shown,
    args: &GroupsArgs,
) -> Result<String, ToolError> {
    let group = existing(client, group).await?;
    if group.members.is_empty() {
        eprintln!("Streams group '{}' has no active members.", group.group_id);
    }
    Ok(match shown {
        _ if args.topology => topology_text(&group),
        Shown::Members if group.members.is_empty() => String::new(),
        Shown::Members => {
            let rows = group.members.iter().map(|member| member_row(&group, member, args.verbose));
            table(MEMBER_COLUMNS, rows.collect(), args.verbose)
        }
        Shown::State => {
            let row = [
                group.group_id.clone(),
                client.coordinator_text(&group.group_id),
                group.assignor_name.unwrap_or_default(),
                group.group_state,
                group.group_epoch.to_string(),
                group.assignment_epoch.to_string(),
                group.members.len().to_string(),
            ];
            table(STATE_COLUMNS, vec![row], args.verbose)
        }
        Shown::Offsets => table(OFFSET_COLUMNS, offset_rows(client, &group).await?, args.verbose),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_kafka_streams_makes_up_are_internal() {
        for name in
            ["app-counts-changelog", "app-x-repartition", "app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic"]
        {
            assert!(has_generated_name(name, "app"), "{name}");
        }
        for name in ["app2-counts-changelog", "app-orders", "orders-changelog", "app-topic"] {
            assert!(!has_generated_name(name, "app"), "{name}");
        }
    }
}
