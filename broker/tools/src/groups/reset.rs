//! `--reset-offsets`: which offsets a group gets, and how they are set.

use std::collections::BTreeMap;

use kedge_client::admin::{AdminClient, OFFSET_COMMIT_BY_NAME, Target};
use kedge_protocol::{
    messages::{
        MetadataResponse, OffsetCommitRequest,
        offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    },
    wire::LazyArray,
};

use super::{
    super::{ToolError, read_text},
    EARLIEST, GroupsArgs, LATEST, Offsets, TopicPartition, committed, described, is_coordinator_elsewhere, log_offsets,
    named_topic, partitions_of, share, streams,
};
use crate::check;

/// Where offsets are to go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Goal {
    Earliest,
    Latest,
    Current,
    Offset(i64),
    Shift(i64),
    /// The first record that is not older, ms since 1970.
    Time(i64),
    /// What a file says.
    File,
}

/// The partitions that `TOPIC` and `TOPIC:0,1` flags name.
fn partitions(flags: &[String], metadata: &MetadataResponse) -> Result<Vec<TopicPartition>, ToolError> {
    let mut named = Vec::new();
    for flag in flags {
        let (topic, partitions) = named_topic(flag)?;
        let partitions = partitions.or_else(|| partitions_of(&topic, metadata));
        let partitions = partitions.ok_or_else(|| ToolError(format!("topic {topic} does not exist")))?;
        named.extend(partitions.into_iter().map(|partition| (topic.clone(), partition)));
    }
    named.sort();
    named.dedup();
    Ok(named)
}

/// Resets each group, or only says what would be.
pub(super) async fn run(args: &GroupsArgs, goal: Goal, client: &mut AdminClient) -> Result<String, ToolError> {
    if !args.dry_run && !args.execute {
        eprintln!("WARN: No action will be performed as the --execute option is missing.");
    }
    let mut text = String::new();
    let by_file = args.from_file.as_deref().map(|file| parse_plan(&read_text(file)?, &args.group)).transpose()?;
    let mut planned: Vec<(String, Offsets)> = Vec::new();
    let mut of_topics = None;
    for group in args.groups(client).await? {
        let of_streams = if args.streams { Some(streams::existing(client, &group).await?) } else { None };
        let mut doomed = of_streams.as_ref().map_or(Ok(Vec::new()), |group| streams::doomed_topics(args, group))?;
        let state = match &of_streams {
            Some(described) => described.group_state.clone(),
            None if args.share => {
                share::described(client, &group).await?.map_or("Dead".to_owned(), |it| it.group_state)
            }
            None => described(client, &group).await?.group_state,
        };
        if !matches!(state.as_str(), "Empty" | "Dead") {
            let why = format!(
                "Assignments can only be reset if the group '{group}' is inactive, but the current state is {state}."
            );
            if args.streams && !args.all_groups {
                return Err(ToolError(why));
            }
            text.push_str(&format!("\nError: {why}\n"));
            continue;
        }
        let mut named = match &by_file {
            Some(by_file) => by_file.get(&group).cloned().unwrap_or_default(),
            None if args.share && state == "Dead" => Offsets::new(),
            None if args.share => share::start_offsets(client, &group).await?,
            None if let Some(described) = of_streams.as_ref().filter(|_| args.all_topics) => {
                streams::input_offsets(client, described).await?
            }
            None => committed(client, &group).await?,
        };
        if by_file.is_some() && named.is_empty() {
            text.push_str(&format!("\nError: No reset plan for group {group} found\n"));
            // The application would go on at its old offsets, without its state.
            doomed.clear();
        }
        let partitions = match &of_topics {
            _ if args.all_topics || by_file.is_some() => named.keys().cloned().collect(),
            Some(known) => Clone::clone(known),
            None => of_topics.insert(partitions(&args.topic, &client.metadata(None).await?)?).clone(),
        };
        let starts = log_offsets(client, &partitions, EARLIEST).await?;
        let ends = log_offsets(client, &partitions, LATEST).await?;
        if let Goal::Time(time_ms) = goal {
            named = log_offsets(client, &partitions, time_ms).await?;
            text.push_str(&fall_back(&mut named, &ends));
        }
        let offsets = plan(goal, &partitions, &named, &starts, &ends)?;
        if args.execute && args.share {
            share::alter(client, &group, &offsets).await?;
        } else if args.execute {
            commit(client, &group, &offsets).await?;
            eprint!("{}", streams::delete_internal_topics(client, doomed).await?);
        }
        planned.push((group, offsets));
    }
    text.push_str(&if args.export { export(&planned, args.group.len() == 1) } else { table(&planned) });
    Ok(text)
}

/// Partitions without a record of that time or later go to their end; a line each.
pub(super) fn fall_back(found: &mut Offsets, ends: &Offsets) -> String {
    let mut text = String::new();
    for ((topic, partition), offset) in found.iter_mut().filter(|(_, offset)| **offset < 0) {
        text.push_str(&format!(
            "\nWarn: Partition {partition} from topic {topic} is empty. Falling back to latest known offset.\n"
        ));
        *offset = ends.get(&(topic.clone(), *partition)).copied().unwrap_or_default();
    }
    text
}

/// Offsets by group from lines of `topic,partition,offset`, for one group, or `group,topic,partition,offset`.
pub(super) fn parse_plan(text: &str, groups: &[String]) -> Result<BTreeMap<String, Offsets>, ToolError> {
    let mut plan: BTreeMap<String, Offsets> = BTreeMap::new();
    for line in text.lines().filter(|line| !line.trim().is_empty()) {
        let words: Vec<&str> = line.split(',').map(|word| word.trim().trim_matches('"')).collect();
        let (group, row) = match (words.len(), groups) {
            (3, [group]) => (group.as_str(), &words[..]),
            (4, _) => (words[0], &words[1..]),
            _ => return Err(ToolError(format!("{line:?} is not of the form topic,partition,offset"))),
        };
        let (Ok(partition), Ok(offset)) = (row[1].parse(), row[2].parse()) else {
            return Err(ToolError(format!("{line:?}: partition and offset must be numbers")));
        };
        plan.entry(group.to_owned()).or_default().insert((row[0].to_owned(), partition), offset);
    }
    Ok(plan)
}

/// The lines that [`parse_plan`] reads, and the empty one that Apache's tool ends with.
pub(super) fn export(planned: &[(String, Offsets)], is_single_group: bool) -> String {
    // Apache's writer puts long words into quotes.
    let quoted = |word: &str| if word.len() > 24 { format!("\"{word}\"") } else { word.to_owned() };
    let mut text = String::new();
    for (group, offsets) in planned {
        for ((topic, partition), offset) in offsets {
            if !is_single_group {
                text.extend([&quoted(group), ","]);
            }
            text.push_str(&format!("{},{partition},{offset}\n", quoted(topic)));
        }
    }
    text.push('\n');
    text
}

/// The new offsets, kept within each log. `named` are the committed ones, or those that a time or a file stands for.
pub(super) fn plan(
    goal: Goal,
    partitions: &[TopicPartition],
    named: &Offsets,
    starts: &Offsets,
    ends: &Offsets,
) -> Result<Offsets, ToolError> {
    let mut offsets = Offsets::new();
    for partition in partitions {
        let (topic, index) = partition;
        let (Some(start), Some(end)) = (starts.get(partition), ends.get(partition)) else {
            return Err(ToolError(format!("Error getting starting offset of topic partition: {topic}-{index}")));
        };
        let shifted = |by: i64| {
            named.get(partition).map(|offset| offset.saturating_add(by)).ok_or_else(|| {
                let text = "since there is no current committed offset";
                ToolError(format!("Cannot shift offset for partition {topic}-{index} {text}"))
            })
        };
        let wanted = match goal {
            Goal::Earliest => *start,
            Goal::Latest => *end,
            Goal::Current => named.get(partition).copied().unwrap_or(*end),
            Goal::Offset(offset) => offset,
            Goal::Shift(by) => shifted(by)?,
            Goal::Time(_) | Goal::File => shifted(0)?,
        };
        // A committed offset is left where it is, as Apache leaves it.
        let kept = if goal == Goal::Current { wanted } else { wanted.clamp(*start, (*end).max(*start)) };
        if kept != wanted {
            eprintln!("WARN New offset ({wanted}) is outside {topic}-{index}. Value will be set to {kept}");
        }
        offsets.insert(partition.clone(), kept);
    }
    Ok(offsets)
}

/// Sets them, as an administrator and no member.
async fn commit(client: &mut AdminClient, group: &str, offsets: &Offsets) -> Result<(), ToolError> {
    let mut topics: BTreeMap<String, Vec<OffsetCommitRequestPartition>> = BTreeMap::new();
    for ((topic, partition_index), committed_offset) in offsets {
        topics.entry(topic.clone()).or_default().push(OffsetCommitRequestPartition {
            partition_index: *partition_index,
            committed_offset: *committed_offset,
            committed_metadata: Some(String::new()),
            ..Default::default()
        });
    }
    if topics.is_empty() {
        return Ok(());
    }
    let topics: LazyArray<OffsetCommitRequestTopic> = topics
        .into_iter()
        .map(|(name, partitions)| OffsetCommitRequestTopic { name, partitions, ..Default::default() })
        .collect();
    let make = |_| OffsetCommitRequest { group_id: group.to_owned(), topics: topics.clone(), ..Default::default() };
    let codes = |answer: &kedge_protocol::messages::OffsetCommitResponse| -> Vec<i16> {
        answer.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code).collect()
    };
    let is_stale = |answer: &_| codes(answer).into_iter().any(is_coordinator_elsewhere);
    let answer = client.call(Target::CoordinatorOf(group), OFFSET_COMMIT_BY_NAME, make, is_stale).await?;
    codes(&answer).into_iter().try_for_each(|code| check(code, None))
}

/// The table of new offsets.
pub(super) fn table(plan: &[(String, Offsets)]) -> String {
    let row = |group: &str, topic: &str, partition: &str, offset: &str| {
        format!("\n{group:<30} {topic:<30} {partition:<10} {offset:<15}")
    };
    if plan.is_empty() {
        return String::new();
    }
    let mut text = row("GROUP", "TOPIC", "PARTITION", "NEW-OFFSET");
    for (group, offsets) in plan {
        for ((topic, partition), offset) in offsets {
            text.push_str(&row(group, topic, &partition.to_string(), &offset.to_string()));
        }
    }
    text.push('\n');
    text
}
