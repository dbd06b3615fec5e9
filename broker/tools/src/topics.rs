//! `kedge topics`: Kafka 3.9's `kafka-topics.sh`.
//!
//! Unlike there, several topics are described in the order of their names, and a topic's configs in the order of theirs; Apache
//! prints both in the order of a Java hash table. Eligible leader replicas, which came with Kafka 4, are not asked for: they are empty
//! where Apache's tool would ask, and `N/A` elsewhere.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Write,
};

use clap::Args;
use kedge_client::{
    admin::{ANY_VERSION, AdminClient, Target, is_not_controller},
    topic_filter::{TopicFilter, is_internal},
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest, DescribeConfigsRequest,
        DescribeTopicPartitionsRequest, ListPartitionReassignmentsRequest,
        create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsTopic},
        create_topics_request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig},
        delete_topics_request::DeleteTopicState,
        describe_configs_request::DescribeConfigsResource,
        describe_configs_response::DescribeConfigsResourceResult,
        describe_topic_partitions_request::{Cursor, TopicRequest},
        metadata_response::MetadataResponseTopic,
    },
    wire::LazyArray,
};

use super::{
    Connection, ToolError, block_on, check,
    configs::TOPIC_RESOURCE,
    first_conflict, missing_argument,
    reassign::{self, Reassignments},
    usage,
};
use crate::refusal;
use describe::{Description, View};

mod describe;
mod zookeeper;

const TOOL: &str = "topics";
const CLIENT_ID: &str = "kedge-topics";
const NO_SERVER: &str = "--bootstrap-server must be specified";
/// How long a controller may take over a change, milliseconds.
const CHANGE_TIMEOUT_MS: i32 = 30_000;
/// What a create request carries for "the cluster's default".
const CLUSTER_DEFAULT: i16 = -1;

/// Arguments of `kedge topics`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct TopicsArgs {
    #[command(flatten)]
    connection: Connection,
    /// Creates a topic.
    #[arg(long)]
    create: bool,
    /// Lists the topics.
    #[arg(long)]
    list: bool,
    /// Shows the partitions of topics, with their leaders, replicas and in-sync replicas (ISR).
    #[arg(long)]
    describe: bool,
    /// Increases the number of partitions. To change topic configs, use `kedge configs`.
    #[arg(long)]
    alter: bool,
    /// Deletes topics.
    #[arg(long)]
    delete: bool,
    /// Topic name. Except with --create, it can be a regular expression.
    #[arg(long, value_name = "TOPIC", allow_hyphen_values = true)]
    topic: Option<String>,
    /// ID of the topic to describe.
    #[arg(long, value_name = "TOPIC-ID", allow_hyphen_values = true)]
    topic_id: Option<String>,
    /// Sets a config of the new topic. Can be repeated.
    #[arg(long = "config", value_name = "NAME=VALUE")]
    configs: Vec<String>,
    /// Not supported by brokers: use `kedge configs`.
    #[arg(long, value_name = "NAME", hide = true)]
    delete_config: Vec<String>,
    /// Number of partitions. With --create, the default is the cluster's num.partitions.
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true)]
    partitions: Option<i32>,
    /// Replication factor of the new topic. The default is the cluster's default.replication.factor.
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true)]
    replication_factor: Option<i32>,
    /// Manual replica assignment. Separate the broker IDs of a partition with colons, and partitions with commas:
    /// 1:2,2:3.
    #[arg(long, value_name = "IDS")]
    replica_assignment: Option<String>,
    #[command(flatten)]
    report: Report,
    /// Succeeds without doing anything if the topic does not exist.
    #[arg(long)]
    if_exists: bool,
    /// Succeeds without doing anything if the topic already exists.
    #[arg(long)]
    if_not_exists: bool,
    /// Excludes internal topics, such as __consumer_offsets.
    #[arg(long)]
    exclude_internal: bool,
    /// Accepted and ignored: this tool requests all partitions at once.
    #[arg(long, value_name = "COUNT", hide = true)]
    partition_size_limit_per_response: Option<i32>,
    /// ZooKeeper connection string, for old scripts. The tool looks up the brokers in ZooKeeper and prints the output
    /// of Kafka 2.0's tool. Prefer --bootstrap-server.
    #[arg(long, value_name = "CONNECT")]
    zookeeper: Option<String>,
}

/// Which partitions a description shows.
#[derive(Clone, Copy, Debug, Default, Args)]
struct Report {
    /// With --describe, shows only partitions that have a replica outside the ISR.
    #[arg(long)]
    under_replicated_partitions: bool,
    /// With --describe, shows only partitions that have no live leader.
    #[arg(long)]
    unavailable_partitions: bool,
    /// With --describe, shows only partitions whose ISR is smaller than min.insync.replicas.
    #[arg(long)]
    under_min_isr_partitions: bool,
    /// With --describe, shows only partitions whose ISR size equals min.insync.replicas.
    #[arg(long)]
    at_min_isr_partitions: bool,
    /// With --describe, shows only topics that have config overrides.
    #[arg(long)]
    topics_with_overrides: bool,
}

impl Report {
    fn picks_partitions(self) -> bool {
        self.under_replicated_partitions
            || self.unavailable_partitions
            || self.under_min_isr_partitions
            || self.at_min_isr_partitions
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Create,
    List,
    Describe,
    Alter,
    Delete,
}

/// Does the one thing that the flags ask for.
pub fn run(args: &TopicsArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let action = args.action()?;
    let client = match &args.zookeeper {
        Some(connect) => Some(zookeeper::client(connect, CLIENT_ID)?),
        None => args.connection.client(CLIENT_ID)?,
    };
    let mut client = client.ok_or_else(|| ToolError::new(NO_SERVER))?;
    let mut text = String::new();
    let done = block_on(act(args, action, &mut client, &mut text));
    out.write_all(text.as_bytes())?;
    if let Err(error) = done {
        // To standard output, where Kafka's own tool has it and scripts look for it.
        writeln!(out, "Error while executing topic command : {error}")?;
        return Err(ToolError(String::new()));
    }
    Ok(())
}

async fn act(args: &TopicsArgs, action: Action, client: &mut AdminClient, text: &mut String) -> Result<(), ToolError> {
    match action {
        Action::Create => create(args, client, text).await,
        Action::List => {
            let topics = args.topics(&client.metadata(None).await?.topics)?;
            text.push_str(&topics.join("\n"));
            if args.zookeeper.is_none() || !topics.is_empty() {
                text.push('\n');
            }
            Ok(())
        }
        Action::Describe => describe(args, client, text).await,
        Action::Alter => alter(args, client, text).await,
        Action::Delete => delete(args, client, text).await,
    }
}

impl TopicsArgs {
    fn action(&self) -> Result<Action, ToolError> {
        let actions = [
            (self.list, Action::List),
            (self.describe, Action::Describe),
            (self.create, Action::Create),
            (self.alter, Action::Alter),
            (self.delete, Action::Delete),
        ];
        let mut given = actions.iter().filter(|(given, _)| *given);
        let (Some((_, action)), None) = (given.next(), given.next()) else {
            let text = "Command must include exactly one action: --list, --describe, --create, --alter or --delete";
            return Err(usage(TOOL, text));
        };
        let way = match (&self.connection.bootstrap_server, &self.zookeeper) {
            (Some(_), None) => "bootstrap-server",
            (None, Some(_)) => "zookeeper",
            (None, None) => return Err(ToolError::new(NO_SERVER)),
            (Some(_), Some(_)) => {
                return Err(ToolError::new("Only one of --bootstrap-server or --zookeeper must be specified"));
            }
        };
        let missing = |flag: &str| Err(missing_argument(TOOL, flag));
        match action {
            Action::Describe if self.if_exists && self.topic.is_none() && self.topic_id.is_none() => {
                return Err(usage(TOOL, "--topic or --topic-id is required to describe a topic"));
            }
            Action::Create | Action::Alter | Action::Delete if self.topic.is_none() => return missing("topic"),
            Action::Alter if !self.configs.is_empty() => {
                let text = format!(
                    "Option combination \"[{way}],[config]\" can't be used with option \"[alter]\" (the kafka-configs CLI \
                     supports altering topic configs with a --bootstrap-server option)"
                );
                return Err(usage(TOOL, text));
            }
            Action::Alter if self.partitions.is_none() => return missing("partitions"),
            _ => {}
        }
        match self.conflict(way) {
            Some(text) => Err(usage(TOOL, text)),
            None => Ok(*action),
        }
    }

    /// Flags that do not belong to the action.
    fn conflict(&self, way: &'static str) -> Option<String> {
        let (create, list, describe) = (("create", self.create), ("list", self.list), ("describe", self.describe));
        let (alter, delete) = (("alter", self.alter), ("delete", self.delete));
        let by_hand = self.replica_assignment.is_some();
        let counts = [
            ("partitions", self.create && self.partitions.is_some()),
            ("replication-factor", self.create && self.replication_factor.is_some()),
            describe,
            list,
            delete,
        ];
        let overrides = ("topics-with-overrides", self.report.topics_with_overrides);
        let not_described = [create, list, alter, delete, overrides];
        let report = self.report;
        first_conflict(&[
            ("config", !self.configs.is_empty(), &[describe, list, delete]),
            ("delete-config", !self.delete_config.is_empty(), &[(way, true)]),
            ("partitions", self.partitions.is_some(), &[describe, list, delete]),
            ("replication-factor", self.replication_factor.is_some(), &[alter, describe, list, delete]),
            ("replica-assignment", by_hand, &counts),
            ("under-replicated-partitions", report.under_replicated_partitions, &not_described),
            ("under-min-isr-partitions", report.under_min_isr_partitions, &not_described),
            ("at-min-isr-partitions", report.at_min_isr_partitions, &not_described),
            ("unavailable-partitions", report.unavailable_partitions, &not_described),
            ("topics-with-overrides", report.topics_with_overrides, &[create, list, alter, delete]),
            ("if-exists", self.if_exists, &[create, list]),
            ("if-not-exists", self.if_not_exists, &[alter, describe, list, delete]),
            ("exclude-internal", self.exclude_internal, &[create, alter, delete]),
        ])
    }

    /// The names of the topics that the flags mean, in order. Fails when one topic is meant and none is there.
    fn topics(&self, all: &[MetadataResponseTopic]) -> Result<Vec<String>, ToolError> {
        let filter = self.topic.as_deref().map(TopicFilter::parse).transpose()?;
        let mut topics = Vec::new();
        for name in all.iter().filter_map(|topic| topic.name.as_ref()) {
            let is_named = filter.as_ref().map_or(Ok(true), |filter| filter.names(name))?;
            if is_named && !(self.exclude_internal && is_internal(name)) {
                topics.push(name.clone());
            }
        }
        topics.sort();
        let Some(wanted) = self.topic.as_deref().filter(|wanted| !wanted.is_empty()) else { return Ok(topics) };
        if !topics.is_empty() || self.if_exists || self.list {
            return Ok(topics);
        }
        match &self.zookeeper {
            // The odd brackets are Kafka's.
            None => Err(ToolError(format!("Topic 'Optional[{wanted}]' does not exist as expected"))),
            Some(_) if self.describe => Ok(topics),
            Some(connect) => Err(ToolError(format!("Topic {wanted} does not exist on ZK path {connect}"))),
        }
    }

    fn assignment(&self) -> Result<Vec<Vec<i32>>, ToolError> {
        let text = self.replica_assignment.as_deref().unwrap_or_default();
        if text.is_empty() { Ok(Vec::new()) } else { parse_assignment(text) }
    }
}

/// `1:2,2:3`: broker ids of partition 0, then of partition 1.
fn parse_assignment(text: &str) -> Result<Vec<Vec<i32>>, ToolError> {
    let mut partitions: Vec<Vec<i32>> = Vec::new();
    for (index, list) in text.split(',').enumerate() {
        let mut replicas: Vec<i32> = Vec::new();
        for id in list.split(':').map(str::trim) {
            let id = id.parse().map_err(|_| ToolError(format!("For input string: \"{id}\"")))?;
            if replicas.contains(&id) {
                return Err(ToolError(format!("Partition replica lists may not contain duplicate entries: {id}")));
            }
            replicas.push(id);
        }
        if partitions.first().is_some_and(|first| first.len() != replicas.len()) {
            let ids: Vec<String> = replicas.iter().map(i32::to_string).collect();
            let ids = ids.join(", ");
            return Err(ToolError(format!("Partition {index} has different replication factor: [{ids}]")));
        }
        partitions.push(replicas);
    }
    Ok(partitions)
}

/// `--config` flags as a topic takes them.
fn parse_configs(flags: &[String]) -> Result<Vec<CreatableTopicConfig>, ToolError> {
    let mut configs: BTreeMap<String, String> = BTreeMap::new();
    for flag in flags {
        match flag.split('=').map(str::trim).collect::<Vec<&str>>()[..] {
            [name, value] if !value.is_empty() => configs.insert(name.to_owned(), value.to_owned()),
            _ => {
                let text = "requirement failed: Invalid topic config: all configs to be added must be in the format \
                            \"key=val\".";
                return Err(ToolError::new(text));
            }
        };
    }
    Ok(configs.into_iter().map(|(name, value)| CreatableTopicConfig { name, value: Some(value) }).collect())
}

async fn create(args: &TopicsArgs, client: &mut AdminClient, text: &mut String) -> Result<(), ToolError> {
    let name = args.topic.clone().unwrap_or_default();
    let assignment = args.assignment()?;
    let configs = parse_configs(&args.configs)?;
    if name.contains(['.', '_']) {
        text.push_str(
            "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. To \
             avoid issues it is best to use either, but not both.\n",
        );
    }
    let replication_factor = match args.replication_factor.map(i16::try_from) {
        None => CLUSTER_DEFAULT,
        Some(Ok(count)) if count >= 1 => count,
        Some(_) => {
            let text = format!("The replication factor must be between 1 and {} inclusive", i16::MAX);
            return Err(ToolError(text));
        }
    };
    if args.partitions.is_some_and(|count| count < 1) {
        return Err(ToolError::new("The partitions must be greater than 0"));
    }
    let assignments = assignment.into_iter().zip(0..);
    let assignments: Vec<CreatableReplicaAssignment> = assignments
        .map(|(broker_ids, partition_index)| CreatableReplicaAssignment { partition_index, broker_ids })
        .collect();
    let topic = CreatableTopic {
        name: name.clone(),
        num_partitions: args.partitions.unwrap_or(i32::from(CLUSTER_DEFAULT)),
        replication_factor,
        assignments,
        configs,
    };
    let make =
        |_| CreateTopicsRequest { topics: vec![topic.clone()], timeout_ms: CHANGE_TIMEOUT_MS, validate_only: false };
    let is_stale = |answer: &kedge_protocol::messages::CreateTopicsResponse| {
        answer.topics.iter().any(|topic| is_not_controller(topic.error_code))
    };
    let answer = client.call(Target::Controller, ANY_VERSION, make, is_stale).await?;
    let created = answer.topics.into_iter().next().ok_or_else(|| ToolError::new("the response contains no topic"))?;
    match ErrorCode(created.error_code) {
        ErrorCode::NONE if args.zookeeper.is_some() => text.push_str(&zookeeper::created(&name)),
        ErrorCode::NONE => text.push_str(&format!("Created topic {name}.\n")),
        ErrorCode::TOPIC_ALREADY_EXISTS if args.if_not_exists => {}
        _ => return Err(refusal(created.error_code, created.error_message)),
    }
    Ok(())
}

async fn alter(args: &TopicsArgs, client: &mut AdminClient, text: &mut String) -> Result<(), ToolError> {
    let assignment = args.assignment()?;
    let metadata = client.metadata(None).await?;
    let topics = args.topics(&metadata.topics)?;
    let count = args.partitions.unwrap_or_default();
    let sizes: BTreeMap<_, _> =
        metadata.topics.iter().map(|topic| (topic.name.as_ref(), topic.partitions.len())).collect();
    let change = |name: &String| {
        let added = assignment.iter().skip(sizes.get(&Some(name)).copied().unwrap_or(0));
        let added = added.map(|ids| CreatePartitionsAssignment { broker_ids: ids.clone() }).collect();
        let assignments = (!assignment.is_empty()).then_some(added);
        CreatePartitionsTopic { name: name.clone(), count, assignments }
    };
    let changes: Vec<CreatePartitionsTopic> = topics.iter().map(change).collect();
    if changes.is_empty() {
        return Ok(());
    }
    let make =
        |_| CreatePartitionsRequest { topics: changes.clone(), timeout_ms: CHANGE_TIMEOUT_MS, validate_only: false };
    let is_stale = |answer: &kedge_protocol::messages::CreatePartitionsResponse| {
        answer.results.iter().any(|topic| is_not_controller(topic.error_code))
    };
    let answer = client.call(Target::Controller, ANY_VERSION, make, is_stale).await?;
    answer.results.into_iter().try_for_each(|result| check(result.error_code, result.error_message))?;
    if args.zookeeper.is_some() {
        changes.iter().for_each(|_| text.push_str(zookeeper::EXTENDED));
    }
    Ok(())
}

async fn delete(args: &TopicsArgs, client: &mut AdminClient, text: &mut String) -> Result<(), ToolError> {
    let topics = args.topics(&client.metadata(None).await?.topics)?;
    delete_topics(client, &topics).await?;
    if args.zookeeper.is_some() {
        text.extend(topics.iter().map(|topic| zookeeper::deleted(topic)));
    }
    Ok(())
}

pub(crate) async fn delete_topics(client: &mut AdminClient, topics: &[String]) -> Result<(), ToolError> {
    if topics.is_empty() {
        return Ok(());
    }
    let make = |version: i16| {
        let named = |name: &String| DeleteTopicState { name: Some(name.clone()), ..Default::default() };
        // Version 6 knows topics by id as well.
        let (by_state, by_name) = match version >= 6 {
            true => (topics.iter().map(named).collect(), Vec::new()),
            false => (Vec::new(), topics.to_vec()),
        };
        DeleteTopicsRequest { topics: by_state, topic_names: by_name, timeout_ms: CHANGE_TIMEOUT_MS }
    };
    let is_stale = |answer: &kedge_protocol::messages::DeleteTopicsResponse| {
        answer.responses.iter().any(|topic| is_not_controller(topic.error_code))
    };
    let answer = client.call(Target::Controller, ANY_VERSION, make, is_stale).await?;
    answer.responses.into_iter().try_for_each(|result| check(result.error_code, result.error_message))
}

async fn describe(args: &TopicsArgs, client: &mut AdminClient, text: &mut String) -> Result<(), ToolError> {
    let metadata = client.metadata(None).await?;
    let mut topics: Vec<MetadataResponseTopic> = match &args.topic_id {
        Some(id) => {
            let internal = |topic: &MetadataResponseTopic| topic.name.as_deref().is_some_and(is_internal);
            let is_it = |topic: &MetadataResponseTopic| {
                topic.topic_id.to_string() == *id && !(args.exclude_internal && internal(topic))
            };
            let found: Vec<_> = metadata.topics.iter().filter(|topic| is_it(topic)).cloned().collect();
            if found.is_empty() && !args.if_exists {
                return Err(ToolError(format!("TopicId '{id}' does not exist as expected")));
            }
            found
        }
        None => {
            let names = BTreeSet::from_iter(args.topics(&metadata.topics)?);
            let is_named = |topic: &MetadataResponseTopic| topic.name.as_ref().is_some_and(|name| names.contains(name));
            metadata.topics.iter().filter(|topic| is_named(topic)).cloned().collect()
        }
    };
    topics.sort_by(|a, b| a.name.cmp(&b.name));
    if topics.is_empty() {
        return Ok(());
    }
    let configs = topic_configs(client, &topics).await?;
    let reassignments = reassignments(client).await?;
    let live: Vec<i32> = metadata.brokers.iter().map(|broker| broker.node_id).collect();
    let has_elr = args.topic_id.is_none() && client.is_served::<DescribeTopicPartitionsRequest>(Target::Any).await?;
    let elr = if has_elr { Some(eligible_replicas(client, &topics).await?) } else { None };
    let view = View { report: args.report, live: &live, reassignments: &reassignments, elr: elr.as_ref() };
    for topic in &topics {
        let name = topic.name.as_deref().unwrap_or_default();
        let configs = configs.get(name).map(Vec::as_slice).unwrap_or_default();
        let description = Description { topic, configs };
        text.push_str(&match args.zookeeper {
            Some(_) => zookeeper::described(&description, &view),
            None => description.text(&view),
        });
    }
    Ok(())
}

async fn topic_configs(
    client: &mut AdminClient,
    topics: &[MetadataResponseTopic],
) -> Result<BTreeMap<String, Vec<DescribeConfigsResourceResult>>, ToolError> {
    let resource = |topic: &MetadataResponseTopic| DescribeConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: topic.name.clone().unwrap_or_default(),
        configuration_keys: None,
    };
    let resources: LazyArray<DescribeConfigsResource> = topics.iter().map(resource).collect();
    let make = |_| DescribeConfigsRequest { resources: resources.clone(), ..Default::default() };
    let answer = client.call(Target::Any, ANY_VERSION, make, |_| false).await?;
    let mut by_topic = BTreeMap::new();
    for mut result in answer.results {
        check(result.error_code, result.error_message)?;
        result.configs.sort_by(|a, b| a.name.cmp(&b.name));
        by_topic.insert(result.resource_name, result.configs);
    }
    Ok(by_topic)
}

/// Only the topics with a replica outside an ISR are asked for, because no other has eligible leader replicas.
async fn eligible_replicas(
    client: &mut AdminClient,
    topics: &[MetadataResponseTopic],
) -> Result<describe::EligibleReplicas, ToolError> {
    let is_short =
        |topic: &&MetadataResponseTopic| topic.partitions.iter().any(|it| it.isr_nodes.len() < it.replica_nodes.len());
    let names = topics.iter().filter(is_short).filter_map(|topic| Some(TopicRequest { name: topic.name.clone()? }));
    let mut request = DescribeTopicPartitionsRequest { topics: names.collect(), ..Default::default() };
    let mut found = BTreeMap::new();
    while !request.topics.is_empty() {
        let answer = client.call(Target::Any, ANY_VERSION, |_| request.clone(), |_| false).await?;
        for topic in answer.topics {
            for partition in topic.partitions {
                let lists =
                    [partition.eligible_leader_replicas, partition.last_known_elr].map(Option::unwrap_or_default);
                found.insert((topic.name.clone().unwrap_or_default(), partition.partition_index), lists);
            }
        }
        let Some(next) = answer.next_cursor else { break };
        request.topics.retain(|topic| topic.name >= next.topic_name);
        request.cursor = Some(Cursor { topic_name: next.topic_name, partition_index: next.partition_index });
    }
    Ok(found)
}

/// Reassignments under way. A cluster that cannot be asked has none to show.
async fn reassignments(client: &mut AdminClient) -> Result<Reassignments, ToolError> {
    match client.is_served::<ListPartitionReassignmentsRequest>(Target::Controller).await? {
        true => reassign::reassignments(client).await,
        false => Ok(Reassignments::default()),
    }
}

#[cfg(test)]
mod tests;
