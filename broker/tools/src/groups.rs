//! `kedge groups`: Kafka 3.9's `kafka-consumer-groups.sh`: list, describe, delete, and reset or delete the offsets of a
//! group. With `--share`, it is Kafka 4.4's `kafka-share-groups.sh`, and with `--streams` its `kafka-streams-groups.sh`.
//!
//! As there, what a broker refuses is told on standard output and the exit code stays 0; only wrong flags end with 1. With `--streams`,
//! every failure does. Unlike there,
//! rows stand in the order of topic and partition, and each on a line of its own (3.9 prints those of --reset-offsets and
//! --delete-offsets on one).

use std::{collections::BTreeMap, io::Write, time::Duration};

use clap::Args;
use kedge_client::admin::{ANY_VERSION, AdminClient, Target};
use kedge_net::clock::{Clock as _, SystemClock};
use kedge_protocol::{
    ErrorCode,
    consumer_protocol::{ConsumerProtocolAssignment, decode_prefixed},
    messages::{
        DeleteGroupsRequest, DescribeGroupsRequest, MetadataResponse, OffsetFetchRequest,
        describe_groups_response::DescribedGroup,
    },
};

use super::{Connection, ToolError, block_on, check, first_conflict, missing_argument, usage};
use crate::refusal;
use describe::{GroupView, MemberView};
use list::{Columns, listed};
pub(crate) use list_offsets::log_offsets;
use reset::Goal;

mod delete_offsets;
mod describe;
pub(crate) mod list;
mod list_offsets;
mod reset;
mod share;
mod streams;
mod table;
mod times;

const TOOL: &str = "groups";
/// Timestamps that ListOffsets takes for the ends of a log.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// A topic and the index of a partition.
pub(crate) type TopicPartition = (String, i32);
/// What a `--topic` flag names: a topic, and partitions if not all.
type NamedTopic = (String, Option<Vec<i32>>);
/// Offsets by partition.
pub(crate) type Offsets = BTreeMap<TopicPartition, i64>;

/// Arguments of `kedge groups`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct GroupsArgs {
    #[command(flatten)]
    connection: Connection,
    /// Acts on share groups instead of consumer groups.
    #[arg(long)]
    share: bool,
    /// Acts on streams groups instead of consumer groups.
    #[arg(long, conflicts_with_all = ["share", "group_type"])]
    streams: bool,
    /// Lists the groups.
    #[arg(long)]
    list: bool,
    /// Shows the offsets and lag of a group. Add --members or --state for other details.
    #[arg(long)]
    describe: bool,
    /// Deletes groups. A group must have no active members.
    #[arg(long)]
    delete: bool,
    /// Resets the offsets of a group that has no active members. Only shows the new offsets unless --execute is given.
    #[arg(long)]
    reset_offsets: bool,
    /// Deletes a group's committed offsets for the given topics. No member may be subscribed to those topics.
    #[arg(long)]
    delete_offsets: bool,
    /// Group to act on. Can be repeated.
    #[arg(long, value_name = "GROUP", allow_hyphen_values = true)]
    group: Vec<String>,
    /// Acts on all groups of the kind.
    #[arg(long)]
    all_groups: bool,
    /// Topic whose offsets are reset or deleted. Use TOPIC:0,1 to select partitions. Can be repeated.
    #[arg(long, visible_alias = "input-topic", value_name = "TOPIC", allow_hyphen_values = true)]
    topic: Vec<String>,
    /// Resets the offsets of all topics for which the group has committed offsets. With --streams, it leaves out the repartition topics,
    /// and also applies to --delete-offsets.
    #[arg(long, visible_alias = "all-input-topics")]
    all_topics: bool,
    /// With --streams, deletes the group's changelog and repartition topics after --delete or --reset-offsets --execute.
    #[arg(long, requires = "streams", conflicts_with_all = ["list", "describe", "delete_offsets"])]
    delete_all_internal_topics: bool,
    /// Like --delete-all-internal-topics, but for this topic only. Can be repeated.
    #[arg(long, value_name = "TOPIC", requires = "streams", conflicts_with_all = ["list", "describe", "delete_offsets", "all_groups"])]
    delete_internal_topic: Vec<String>,
    /// With --streams and --describe, shows the topics of each subtopology.
    #[arg(long, requires_all = ["streams", "describe"], conflicts_with_all = ["members", "offsets", "state"])]
    topology: bool,
    /// With --describe, shows the members of the group.
    #[arg(long)]
    members: bool,
    /// With --describe, shows offsets and lag. This is the default view.
    #[arg(long)]
    offsets: bool,
    /// With --describe, shows the state of the group. With --list, shows each group's state, and lists only the groups
    /// in STATES if a value is given.
    #[arg(long, value_name = "STATES", num_args = 0..=1, default_missing_value = "")]
    state: Option<String>,
    /// With --list, shows each group's type, and lists only the groups of TYPES if a value is given.
    #[arg(long = "type", value_name = "TYPES", num_args = 0..=1, default_missing_value = "")]
    group_type: Option<String>,
    /// With --members, also shows the partitions assigned to each member.
    #[arg(long)]
    verbose: bool,
    /// Shows the new offsets without committing them. This is the default for --reset-offsets.
    #[arg(long)]
    dry_run: bool,
    /// Commits the new offsets.
    #[arg(long)]
    execute: bool,
    /// Resets to the earliest offset.
    #[arg(long)]
    to_earliest: bool,
    /// Resets to the latest offset.
    #[arg(long)]
    to_latest: bool,
    /// Resets to the committed offset, or to the latest offset if none is committed.
    #[arg(long)]
    to_current: bool,
    /// Resets to this offset.
    #[arg(long, value_name = "OFFSET", allow_hyphen_values = true)]
    to_offset: Option<i64>,
    /// Shifts the committed offset by this number, which can be negative.
    #[arg(long, value_name = "COUNT", allow_hyphen_values = true)]
    shift_by: Option<i64>,
    /// Resets to the first record at or after this time. The format is YYYY-MM-DDThh:mm:ss.sss, in UTC unless a zone
    /// offset follows.
    #[arg(long, value_name = "TIME")]
    to_datetime: Option<String>,
    /// Resets to the first record within this duration before now. The format is PnDTnHnMnS.
    #[arg(long, value_name = "DURATION", allow_hyphen_values = true)]
    by_duration: Option<String>,
    /// Resets to the offsets in a CSV file, as written by --export.
    #[arg(long, value_name = "FILE")]
    from_file: Option<std::path::PathBuf>,
    /// Prints the new offsets as CSV: topic,partition,offset. With several groups, each line starts with the group.
    #[arg(long)]
    export: bool,
    /// Timeout for each call to the cluster, in milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 5_000)]
    timeout: u64,
}

/// What is shown of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shown {
    Offsets,
    Members,
    State,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Action {
    List(Columns),
    Describe(Shown),
    Delete,
    Reset(Goal),
    DeleteOffsets(Vec<NamedTopic>),
}

/// Does the one thing that the flags ask for.
pub fn run(args: &GroupsArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let action = args.action()?;
    let mut client = args.connection.required_client(TOOL)?.with_timeout(Duration::from_millis(args.timeout));
    let done = block_on(async {
        match action {
            Action::List(columns) => Ok(columns.table(&listed(&mut client, args.protocol_types()).await?)),
            Action::Describe(shown) => describe(args, shown, &mut client).await,
            Action::Delete => delete(args, &mut client).await,
            Action::Reset(goal) => reset::run(args, goal, &mut client).await,
            Action::DeleteOffsets(topics) if args.share => share::delete_offsets(args, topics, &mut client).await,
            Action::DeleteOffsets(_) if args.streams && args.topic.is_empty() => {
                let group = streams::existing(&mut client, &args.group[0]).await?;
                let partitions = streams::input_offsets(&mut client, &group).await?.into_keys();
                let topics = partitions.map(|(topic, number)| (topic, Some(vec![number])));
                delete_offsets::run(args, topics.collect(), &mut client).await
            }
            Action::DeleteOffsets(topics) => delete_offsets::run(args, topics, &mut client).await,
        }
    });
    let text = if args.streams { Ok(done?) } else { done }
        .unwrap_or_else(|error| format!("\nError: Executing {} group command failed due to {error}\n", args.kind()));
    Ok(out.write_all(text.as_bytes())?)
}

impl GroupsArgs {
    /// What the groups are called in messages.
    fn kind(&self) -> &'static str {
        self.protocol_types()[0]
    }

    /// The protocol types of the groups. As in Apache Kafka, a group that has only offsets, and so no type, is a consumer group.
    fn protocol_types(&self) -> &'static [&'static str] {
        match () {
            () if self.share => &["share"],
            () if self.streams => &["streams"],
            () => &["consumer", ""],
        }
    }

    fn action(&self) -> Result<Action, ToolError> {
        let actions = [self.list, self.describe, self.delete, self.reset_offsets, self.delete_offsets];
        if actions.into_iter().filter(|given| *given).count() != 1 {
            let text = "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets";
            return Err(usage(TOOL, text));
        }
        if self.group_type.is_some() && !self.list {
            return Err(usage(TOOL, "Option(s) [type] are unavailable given other options on the command line"));
        }
        if self.connection.bootstrap_server.is_none() {
            return Err(missing_argument(TOOL, "bootstrap-server"));
        }
        let group = ("group", !self.group.is_empty());
        let (list, describe) = (("list", self.list), ("describe", self.describe));
        let conflict = first_conflict(&[
            ("group", group.1, &[("all-groups", self.all_groups), list]),
            ("topic", !self.topic.is_empty(), &[list, describe, ("delete", self.delete)]),
            ("members", self.members, &[list, ("delete", self.delete), ("reset-offsets", self.reset_offsets)]),
        ]);
        if let Some(text) = conflict {
            return Err(usage(TOOL, text));
        }
        // Each of these would make a deletion seem smaller than it is.
        if self.streams && !self.reset_offsets && (self.dry_run || self.execute || (self.delete && self.all_topics)) {
            return Err(usage(
                TOOL,
                "--dry-run and --execute need --reset-offsets, and --delete deletes all offsets of a group",
            ));
        }
        if self.delete_offsets && (!group.1 || (self.topic.is_empty() && !(self.streams && self.all_topics))) {
            return Err(usage(TOOL, "Option [delete-offsets] takes the following options: [group], [all-groups]"));
        }
        if !self.list && !group.1 && !self.all_groups {
            let option = if self.describe {
                "describe"
            } else if self.delete {
                "delete"
            } else {
                "reset-offsets"
            };
            return Err(usage(TOOL, format!("Option [{option}] takes one of these options: [group], [all-groups]")));
        }
        match () {
            () if self.list => {
                let columns = match self.streams {
                    true => Columns::of_streams(self.state.as_deref()),
                    false => Columns::asked(self.group_type.as_deref(), self.state.as_deref()),
                };
                columns.map(Action::List).map_err(|error| usage(TOOL, error))
            }
            () if self.delete => Ok(Action::Delete),
            () if self.reset_offsets => Ok(Action::Reset(self.goal()?)),
            () if self.delete_offsets => {
                let topics: Result<Vec<NamedTopic>, ToolError> =
                    self.topic.iter().map(|flag| named_topic(flag)).collect();
                topics.map(Action::DeleteOffsets).map_err(|error| usage(TOOL, error))
            }
            () => self.shown().map(Action::Describe),
        }
    }

    fn shown(&self) -> Result<Shown, ToolError> {
        match (self.members, self.offsets, self.state.as_deref()) {
            (_, _, Some(states)) if !states.is_empty() => {
                Err(usage(TOOL, "Option [describe] does not take a value for [state]"))
            }
            (false, _, None) => Ok(Shown::Offsets),
            (true, false, None) => Ok(Shown::Members),
            (false, false, Some(_)) => Ok(Shown::State),
            _ => {
                Err(usage(TOOL, "Option [describe] takes at most one of these options: [members], [offsets], [state]"))
            }
        }
    }

    fn goal(&self) -> Result<Goal, ToolError> {
        if self.dry_run && self.execute {
            return Err(usage(TOOL, "Option [reset-offsets] only accepts one of [execute] and [dry-run]"));
        }
        if self.topic.is_empty() && !self.all_topics && self.from_file.is_none() {
            return Err(usage(TOOL, "One of the reset scopes should be defined: --all-topics, --topic."));
        }
        // Below 0 ListOffsets takes numbers for words.
        let since = |time_ms: i64| Goal::Time(time_ms.max(0));
        let goals = [
            self.to_earliest.then_some(Goal::Earliest),
            self.to_latest.then_some(Goal::Latest),
            self.to_current.then_some(Goal::Current),
            self.to_offset.map(Goal::Offset),
            self.shift_by.map(Goal::Shift),
            self.to_datetime.as_deref().map(times::date_time_ms).transpose()?.map(since),
            self.by_duration
                .as_deref()
                .map(times::duration_ms)
                .transpose()?
                .map(|ms| since(SystemClock.now_ms().saturating_sub(ms))),
            self.from_file.is_some().then_some(Goal::File),
        ];
        let mut goals = goals.into_iter().flatten();
        match (goals.next(), goals.next()) {
            (Some(goal), None) => Ok(goal),
            _ => Err(usage(
                TOOL,
                "Option [reset-offsets] requires exactly one of these scenarios: [to-offset], [shift-by], [to-earliest], \
                 [to-latest], [to-current], [to-datetime], [by-duration], [from-file]",
            )),
        }
    }

    async fn groups(&self, client: &mut AdminClient) -> Result<Vec<String>, ToolError> {
        if !self.all_groups {
            return Ok(self.group.clone());
        }
        Ok(listed(client, self.protocol_types()).await?.into_iter().map(|group| group.name).collect())
    }
}

/// Reads `TOPIC` or `TOPIC:0,1`.
fn named_topic(flag: &str) -> Result<NamedTopic, ToolError> {
    match flag.split(':').collect::<Vec<&str>>()[..] {
        [topic] => Ok((topic.to_owned(), None)),
        [topic, list] => {
            let partition = |text: &str| {
                let refused = |_| ToolError(format!("Invalid partition '{text}' specified in topic arg '{flag}''"));
                text.parse().map_err(refused)
            };
            Ok((topic.to_owned(), Some(list.split(',').map(partition).collect::<Result<_, _>>()?)))
        }
        _ => Err(ToolError(format!("Invalid topic arg '{flag}', expected topic name and partitions"))),
    }
}

/// Every partition of a topic; none if there is no such topic.
fn partitions_of(topic: &str, metadata: &MetadataResponse) -> Option<Vec<i32>> {
    let found = metadata.topics.iter().find(|known| known.name.as_deref() == Some(topic))?;
    Some(found.partitions.iter().map(|partition| partition.partition_index).collect())
}

async fn describe(args: &GroupsArgs, shown: Shown, client: &mut AdminClient) -> Result<String, ToolError> {
    let mut groups = args.groups(client).await?;
    groups.sort();
    let mut text = String::new();
    for group in &groups {
        if args.share {
            text.push_str(&share::describe(client, group, shown, args.verbose).await?);
            continue;
        }
        if args.streams {
            text.push_str(&streams::describe(client, group, shown, args).await?);
            continue;
        }
        let view = view(client, group, shown).await?;
        if let Some(warning) = view.warning() {
            eprintln!("{warning}");
        }
        text.push_str(&match shown {
            Shown::Offsets => view.offsets_text(),
            Shown::Members => view.members_text(args.verbose),
            Shown::State => view.state_text(),
        });
    }
    Ok(text)
}

/// A group, with the offsets that its view needs.
async fn view(client: &mut AdminClient, group: &str, shown: Shown) -> Result<GroupView, ToolError> {
    let described = described(client, group).await?;
    let coordinator = client.coordinator_text(group);
    let mut members = Vec::new();
    for member in described.members {
        let assignment = match member.member_assignment.is_empty() {
            true => ConsumerProtocolAssignment::default(),
            // A group of another protocol than consumers' has no partitions to show.
            false => decode_prefixed(member.member_assignment).map(|(given, _)| given).unwrap_or_default(),
        };
        let topics = assignment.assigned_partitions.into_iter();
        let mut partitions: Vec<TopicPartition> = topics
            .flat_map(|topic| topic.partitions.into_iter().map(move |partition| (topic.topic.clone(), partition)))
            .collect();
        partitions.sort();
        members.push(MemberView {
            member: member.member_id,
            instance: member.group_instance_id,
            host: member.client_host,
            client: member.client_id,
            partitions,
        });
    }
    let mut view = GroupView {
        name: group.to_owned(),
        state: described.group_state,
        assignor: described.protocol_data,
        coordinator,
        members,
        committed: Offsets::new(),
        log_ends: Offsets::new(),
    };
    if shown == Shown::Offsets && view.state != "Dead" {
        view.committed = committed(client, group).await?;
        let mut partitions: Vec<TopicPartition> = view.committed.keys().cloned().collect();
        partitions.extend(view.members.iter().flat_map(|member| member.partitions.iter().cloned()));
        partitions.sort();
        partitions.dedup();
        view.log_ends = log_offsets(client, &partitions, LATEST).await?;
    }
    Ok(view)
}

async fn described(client: &mut AdminClient, group: &str) -> Result<DescribedGroup, ToolError> {
    let make = |_| DescribeGroupsRequest { groups: vec![group.to_owned()], ..Default::default() };
    let is_stale = |answer: &kedge_protocol::messages::DescribeGroupsResponse| {
        answer.groups.iter().any(|group| is_coordinator_elsewhere(group.error_code))
    };
    let answer = client.call(Target::CoordinatorOf(group), ANY_VERSION, make, is_stale).await?;
    let described = answer.groups.into_iter().next().ok_or_else(|| ToolError::new("the response contains no group"))?;
    match ErrorCode(described.error_code) {
        ErrorCode::GROUP_ID_NOT_FOUND
            if described.error_message.as_ref().is_some_and(|it| it.ends_with("a classic group.")) =>
        {
            eprintln!(
                "Group '{group}' is of another kind. If it is a share group or a streams group, add --share or --streams."
            );
            Ok(described)
        }
        ErrorCode::NONE | ErrorCode::GROUP_ID_NOT_FOUND => Ok(described),
        code => Err(refusal(code.0, None)),
    }
}

fn is_coordinator_elsewhere(error_code: i16) -> bool {
    let codes =
        [ErrorCode::NOT_COORDINATOR, ErrorCode::COORDINATOR_LOAD_IN_PROGRESS, ErrorCode::COORDINATOR_NOT_AVAILABLE];
    codes.contains(&ErrorCode(error_code))
}

/// Every offset that a group has committed.
async fn committed(client: &mut AdminClient, group: &str) -> Result<Offsets, ToolError> {
    Ok(committed_with_epochs(client, group)
        .await?
        .into_iter()
        .map(|(partition, (offset, _))| (partition, offset))
        .collect())
}

/// The same with their leader epochs.
async fn committed_with_epochs(
    client: &mut AdminClient,
    group: &str,
) -> Result<BTreeMap<TopicPartition, (i64, i32)>, ToolError> {
    let make = |_| OffsetFetchRequest { group_id: group.to_owned(), topics: None, ..Default::default() };
    let is_stale = |answer: &kedge_protocol::messages::OffsetFetchResponse| is_coordinator_elsewhere(answer.error_code);
    // Version 8 and later ask for several groups at once.
    let answer = client.call(Target::CoordinatorOf(group), 7, make, is_stale).await?;
    check(answer.error_code, None)?;
    let mut offsets = BTreeMap::new();
    for topic in answer.topics {
        for partition in topic.partitions.into_iter().filter(|partition| partition.committed_offset >= 0) {
            offsets.insert(
                (topic.name.clone(), partition.partition_index),
                (partition.committed_offset, partition.committed_leader_epoch),
            );
        }
    }
    Ok(offsets)
}

async fn delete(args: &GroupsArgs, client: &mut AdminClient) -> Result<String, ToolError> {
    let (mut deleted, mut failed, mut topics_text) = (Vec::new(), String::new(), String::new());
    for group in args.groups(client).await? {
        // The request would delete a group of any kind.
        let of_streams = if args.streams { streams::described(client, &group).await? } else { None };
        if (args.streams && of_streams.is_none()) || (args.share && share::described(client, &group).await?.is_none()) {
            failed.push_str(&format!(
                "* Group '{group}' could not be deleted due to: it is not a {} group\n",
                args.kind()
            ));
            continue;
        }
        let doomed = of_streams.map_or(Ok(Vec::new()), |group| streams::doomed_topics(args, &group))?;
        let make = |_| DeleteGroupsRequest { groups_names: vec![group.clone()] };
        let is_stale = |answer: &kedge_protocol::messages::DeleteGroupsResponse| {
            answer.results.iter().any(|result| is_coordinator_elsewhere(result.error_code))
        };
        let answer = client.call(Target::CoordinatorOf(&group), ANY_VERSION, make, is_stale).await?;
        let code = answer.results.first().map_or(ErrorCode::UNKNOWN_SERVER_ERROR.0, |result| result.error_code);
        match ErrorCode(code) {
            ErrorCode::NONE => {
                topics_text += &streams::delete_internal_topics(client, doomed).await?;
                deleted.push(group);
            }
            _ => failed.push_str(&format!("* Group '{group}' could not be deleted due to: {}\n", refusal(code, None))),
        }
    }
    let (deleted, kind) = (deleted.join(", "), args.kind());
    if failed.is_empty() {
        return Ok(format!("Deletion of requested {kind} groups ('{deleted}') was successful.\n{topics_text}"));
    }
    let others = match deleted.is_empty() {
        true => String::new(),
        false => format!("\nThese {kind} groups were deleted successfully: '{deleted}'\n"),
    };
    let text = format!("Deletion of some {kind} groups failed:\n{failed}{others}{topics_text}");
    if args.streams { Err(ToolError(text.trim_end().to_owned())) } else { Ok(format!("\nError: {text}")) }
}

#[cfg(test)]
mod tests;
