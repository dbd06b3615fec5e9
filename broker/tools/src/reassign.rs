//! `kedge reassign`: Kafka 3.9's `kafka-reassign-partitions.sh`, with the two flags that Kafka 4 added.
//!
//! Unlike there, brokers and topics stand in the order of their ids and names, not in that of a Java hash table; `--cancel` also
//! cancels a reassignment that only adds replicas; throttles of a broker that is away do not keep those of the others; and no stack trace
//! follows an error.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Write},
    path::PathBuf,
    time::Duration,
};

use clap::Args;
use kedge_client::admin::{AdminClient, Target};
use kedge_net::random::random_seed;
use kedge_protocol::{
    ErrorCode,
    messages::{MetadataResponse, metadata_response::MetadataResponseTopic},
};

use super::{Connection, ToolError, block_on, configs, missing_argument, usage};
use crate::exception;
use plan::{Assignment, Plan, joined, names};

mod cluster;
mod placement;
mod plan;
mod throttles;
mod verify;

pub(crate) use cluster::{Reassignments, reassignments};

const TOOL: &str = "reassign";
const CLIENT_ID: &str = "kedge-reassign";
const NOT_BESIDE_ANOTHER: &str = "Cannot execute because there is an existing partition assignment.  Use --additional to override \
                                  this and create a new partition assignment in addition to the existing one. The --additional flag \
                                  can also be used to change the throttle by resubmitting the current reassignment.";
const VERIFY_LATER: &str = "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is \
                            removed.";

/// Arguments of `kedge reassign`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct ReassignArgs {
    #[command(flatten)]
    connection: Connection,
    /// Controllers to connect to: HOST:PORT pairs, separated by commas. Only for --list and --cancel.
    #[arg(long, value_name = "SERVERS", conflicts_with = "bootstrap_server")]
    bootstrap_controller: Option<String>,
    /// Properties file with client settings for --bootstrap-controller. The default is the file of --command-config.
    #[arg(long, value_name = "FILE")]
    controller_config: Option<PathBuf>,
    /// Proposes an assignment for the topics in --topics-to-move-json-file. Changes nothing.
    #[arg(long)]
    generate: bool,
    /// Starts the reassignments in --reassignment-json-file.
    #[arg(long)]
    execute: bool,
    /// Shows the status of the reassignments in --reassignment-json-file. Removes the throttles when no reassignment is
    /// in progress.
    #[arg(long)]
    verify: bool,
    /// Cancels the reassignments in --reassignment-json-file.
    #[arg(long)]
    cancel: bool,
    /// Lists all reassignments that are in progress.
    #[arg(long)]
    list: bool,
    /// JSON file with the target assignment:
    /// {"version":1,"partitions":[{"topic":"foo","partition":1,"replicas":[1,2,3]}]}. An optional "log_dirs" list gives
    /// a log directory, or "any", for each replica.
    #[arg(long, value_name = "FILE")]
    reassignment_json_file: Option<PathBuf>,
    /// JSON file with the topics for --generate: {"version":1,"topics":[{"topic":"foo"}]}.
    #[arg(long, value_name = "FILE")]
    topics_to_move_json_file: Option<PathBuf>,
    /// Target brokers for --generate: IDs, separated by commas.
    #[arg(long, value_name = "IDS", value_delimiter = ',', value_parser = broker_id)]
    broker_list: Vec<i32>,
    /// Makes --generate ignore the racks of the brokers.
    #[arg(long)]
    disable_rack_aware: bool,
    /// Limits the reassignment traffic of each broker, in bytes per second. To change the limit, run --execute again
    /// with --additional.
    #[arg(long, value_name = "RATE", allow_negative_numbers = true)]
    throttle: Option<i64>,
    /// Limits the rate at which replicas move between the log directories of a broker, in bytes per second.
    #[arg(long, value_name = "RATE", allow_negative_numbers = true)]
    replica_alter_log_dirs_throttle: Option<i64>,
    /// How long to wait for moves between log directories to start, in milliseconds [default: 10000].
    #[arg(long, value_name = "MS", allow_negative_numbers = true)]
    timeout: Option<i64>,
    /// Starts the reassignments even if others are in progress.
    #[arg(long)]
    additional: bool,
    /// With --verify or --cancel, leaves the throttles in place.
    #[arg(long)]
    preserve_throttles: bool,
    /// Rejects reassignments that would change the replication factor of a partition.
    #[arg(long)]
    disallow_replication_factor_change: bool,
}

fn broker_id(text: &str) -> Result<i32, std::num::ParseIntError> {
    text.trim().parse()
}

/// Why nothing more was done.
#[derive(Debug, thiserror::Error)]
enum Failure {
    /// In the tool's own words.
    #[error("{0}")]
    Own(String),
    /// Where Kafka's tool ends with an exception.
    #[error("Error: {0}")]
    Error(#[from] ToolError),
}

impl Failure {
    fn error(text: impl Into<String>) -> Failure {
        Failure::Error(ToolError(text.into()))
    }
}

impl From<kedge_client::Error> for Failure {
    fn from(error: kedge_client::Error) -> Failure {
        Failure::Error(error.into())
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        Failure::Error(error.into())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Generate,
    Execute,
    Verify,
    Cancel,
    List,
}

/// Does the one thing that the flags ask for.
pub fn run(args: &ReassignArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let action = args.action()?;
    if let Err(failure) = args.act(action, out) {
        // To standard output, where Kafka's own tool has it.
        writeln!(out, "{failure}")?;
        return Err(ToolError(String::new()));
    }
    Ok(())
}

impl ReassignArgs {
    fn action(&self) -> Result<Action, ToolError> {
        let actions = [
            (self.generate, "generate", Action::Generate),
            (self.execute, "execute", Action::Execute),
            (self.verify, "verify", Action::Verify),
            (self.cancel, "cancel", Action::Cancel),
            (self.list, "list", Action::List),
        ];
        let mut asked = actions.iter().filter(|(is_given, ..)| *is_given);
        let (Some((_, name, action)), None) = (asked.next(), asked.next()) else {
            let text = "Command must include exactly one action: --generate, --execute, --verify, --cancel, --list";
            return Err(usage(TOOL, text));
        };
        if self.connection.bootstrap_server.is_none() && self.bootstrap_controller.is_none() {
            return Err(usage(TOOL, "Please specify --bootstrap-server"));
        }
        let (required, permitted): (&[&str], &[&str]) = match action {
            Action::Generate => (&["topics-to-move-json-file", "broker-list"], &["disable-rack-aware"]),
            Action::Execute => (
                &["reassignment-json-file"],
                &[
                    "additional",
                    "throttle",
                    "replica-alter-log-dirs-throttle",
                    "timeout",
                    "disallow-replication-factor-change",
                ],
            ),
            Action::Verify => (&["reassignment-json-file"], &["preserve-throttles"]),
            Action::Cancel => (&["reassignment-json-file"], &["preserve-throttles", "timeout", "bootstrap-controller"]),
            Action::List => (&[], &["bootstrap-controller"]),
        };
        let flags = [
            ("bootstrap-controller", self.bootstrap_controller.is_some()),
            ("reassignment-json-file", self.reassignment_json_file.is_some()),
            ("topics-to-move-json-file", self.topics_to_move_json_file.is_some()),
            ("broker-list", !self.broker_list.is_empty()),
            ("disable-rack-aware", self.disable_rack_aware),
            ("throttle", self.throttle.is_some()),
            ("replica-alter-log-dirs-throttle", self.replica_alter_log_dirs_throttle.is_some()),
            ("timeout", self.timeout.is_some()),
            ("additional", self.additional),
            ("preserve-throttles", self.preserve_throttles),
            ("disallow-replication-factor-change", self.disallow_replication_factor_change),
        ];
        if let Some(missing) = required.iter().find(|flag| !flags.contains(&(**flag, true))) {
            return Err(missing_argument(TOOL, missing));
        }
        let is_wrong = |(flag, is_given): &&(&str, bool)| *is_given && ![required, permitted].concat().contains(flag);
        match flags.iter().find(is_wrong) {
            Some((flag, _)) => Err(usage(TOOL, format!("Option \"[{flag}]\" can't be used with action \"[{name}]\""))),
            None => Ok(*action),
        }
    }

    fn act(&self, action: Action, out: &mut impl Write) -> Result<(), Failure> {
        let client = match &self.bootstrap_controller {
            Some(controllers) => {
                let file = self.controller_config.as_deref().or(self.connection.command_config.as_deref());
                let connector = super::connector_by(file)?;
                AdminClient::of_controllers(controllers, CLIENT_ID)?.by(connector)
            }
            None => self.connection.client(CLIENT_ID)?.expect("there is a server: the flags were checked"),
        };
        let mut work = ActionContext { args: self, client, out };
        block_on(async {
            Ok(match action {
                Action::Generate => work.generate().await,
                Action::Execute => work.execute().await,
                Action::Verify => work.verify().await,
                Action::Cancel => work.cancel().await,
                Action::List => work.list().await,
            })
        })?
    }

    fn plan(&self) -> Result<Plan, Failure> {
        Plan::read(self.reassignment_json_file.as_deref().expect("the flags were checked"))
    }

    /// How long moves between directories may take to begin.
    fn time_limit(&self) -> Duration {
        Duration::from_millis(self.timeout.map_or(10_000, |timeout| timeout.max(0).unsigned_abs()))
    }
}

/// What every action has at hand.
struct ActionContext<'a, O> {
    args: &'a ReassignArgs,
    client: AdminClient,
    out: &'a mut O,
}

impl<O: Write> ActionContext<'_, O> {
    async fn list(&mut self) -> Result<(), Failure> {
        let moving = reassignments(&mut self.client).await?;
        if moving.is_empty() {
            return Ok(writeln!(self.out, "No partition reassignments found.")?);
        }
        writeln!(self.out, "Current partition reassignments:")?;
        for (partition, moving) in &moving {
            write!(self.out, "{}: replicas: {}.", names([partition]), joined(&moving.replicas))?;
            for (what, ids) in [("adding", &moving.adding_replicas), ("removing", &moving.removing_replicas)] {
                if !ids.is_empty() {
                    write!(self.out, " {what}: {}.", joined(ids))?;
                }
            }
            writeln!(self.out)?;
        }
        Ok(())
    }

    async fn generate(&mut self) -> Result<(), Failure> {
        let twice = plan::duplicates(&self.args.broker_list);
        if !twice.is_empty() {
            return Err(Failure::error(format!("Broker list contains duplicate entries: [{}]", joined(twice))));
        }
        let file = self.args.topics_to_move_json_file.as_deref().expect("the flags were checked");
        let topics = plan::topics_to_move(file)?;
        let metadata = self.client.metadata(Some(&topics)).await?;
        let present = present(&metadata)?;
        let asked: BTreeSet<i32> = self.args.broker_list.iter().copied().collect();
        let live = metadata.brokers.iter().filter(|broker| asked.contains(&broker.node_id));
        let is_rack_aware = !self.args.disable_rack_aware;
        let brokers: placement::Racks =
            live.map(|broker| (broker.node_id, broker.rack.clone().filter(|_| is_rack_aware))).collect();
        let away = joined(asked.iter().filter(|id| !brokers.contains_key(id)));
        if !away.is_empty() {
            eprintln!("WARN The proposal leaves out these brokers, which are offline or unknown: {away}");
        }
        let without = brokers.values().filter(|rack| rack.is_none()).count();
        if without != 0 && without != brokers.len() {
            return Err(Failure::error(
                "Not all brokers have rack information. Add --disable-rack-aware in command line to make replica assignment \
                 without rack information.",
            ));
        }
        let proposed = propose(&present, &brokers, |bound| (random_seed() % bound as u64) as usize)?;
        writeln!(self.out, "Current partition replica assignment\n{}\n", plan::to_json(&present))?;
        Ok(writeln!(self.out, "Proposed partition reassignment configuration\n{}", plan::to_json(&proposed))?)
    }

    async fn execute(&mut self) -> Result<(), Failure> {
        let plan = self.args.plan()?;
        plan.check()?;
        let targets = plan.targets();
        let ongoing = reassignments(&mut self.client).await?;
        if !self.args.additional && !ongoing.is_empty() {
            return Err(Failure::Own(NOT_BESIDE_ANOTHER.to_owned()));
        }
        let topics: BTreeSet<&String> = targets.keys().map(|(topic, _)| topic).collect();
        let topics: Vec<String> = topics.into_iter().cloned().collect();
        let metadata = self.client.metadata(Some(&topics)).await?;
        let live = self.client.brokers();
        if let Some(unknown) = targets.values().flatten().find(|id| !live.contains_key(id)) {
            return Err(Failure::error(format!("Unknown broker id {unknown}")));
        }
        let mut present = present(&metadata)?;
        present.retain(|partition, _| targets.contains_key(partition));
        let missing = names(targets.keys().filter(|partition| !present.contains_key(*partition)));
        if !missing.is_empty() {
            let text = format!("Unable to find partition: {missing}");
            return Err(exception(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.0, Some(text)).into());
        }
        if self.args.disallow_replication_factor_change {
            check_replication_factors(&ongoing, &targets, &present)?;
        }
        let json = plan::to_json(&present);
        writeln!(self.out, "Current partition replica assignment\n\n{json}\n")?;
        writeln!(self.out, "Save this to use as the --reassignment-json-file option during rollback")?;
        // Whatever happens next, the user has the assignment with which to roll back.
        self.out.flush()?;
        self.throttle(&plan, &throttles::moves(&ongoing, &targets, &present)).await?;
        let orders = targets.iter().map(|(partition, replicas)| (partition.clone(), Some(replicas.clone())));
        let refused = cluster::reassign(&mut self.client, orders).await?;
        if !refused.is_empty() {
            return Err(Failure::Own(format!("Error reassigning partition(s):\n{}", reasons(&refused))));
        }
        let plural = plural(targets.len());
        writeln!(self.out, "Successfully started partition reassignment{plural} for {}", names(targets.keys()))?;
        self.move_to_log_dirs(plan.log_dirs).await
    }

    async fn cancel(&mut self) -> Result<(), Failure> {
        let plan = self.args.plan()?;
        let targets = plan.targets();
        let mut moving = reassignments(&mut self.client).await?;
        moving.retain(|partition, _| targets.contains_key(partition));
        if moving.is_empty() {
            writeln!(self.out, "None of the specified partition reassignments are active.")?;
        } else {
            let orders = moving.keys().map(|partition| (partition.clone(), None));
            let refused = cluster::reassign(&mut self.client, orders).await?;
            if !refused.is_empty() {
                let plural = plural(refused.len());
                let text = format!("Error cancelling partition reassignment{plural} for:\n{}", reasons(&refused));
                return Err(Failure::Own(text));
            }
            let plural = plural(moving.len());
            writeln!(self.out, "Successfully cancelled partition reassignment{plural} for: {}", names(moving.keys()))?;
        }
        let lies = cluster::log_dirs(&mut self.client, plan.log_dirs.keys()).await?;
        let back = lies.into_iter().filter_map(|(replica, lies)| lies.then.and(lies.now).map(|now| (replica, now)));
        let back: BTreeMap<_, _> = back.collect();
        if back.is_empty() {
            // Kafka's tool ends no line here.
            write!(self.out, "None of the specified partition moves are active.")?;
        } else {
            self.move_to_log_dirs(back).await?;
        }
        match self.args.preserve_throttles {
            true => Ok(()),
            false => self.clear_throttles(&targets).await,
        }
    }

    /// Moves replicas between directories of their brokers.
    async fn move_to_log_dirs(&mut self, replicas: BTreeMap<plan::Replica, String>) -> Result<(), Failure> {
        let ActionContext { args, client, out } = self;
        cluster::move_to_log_dirs(client, replicas, args.time_limit(), |(broker, partition), directory| {
            let partition = names([partition]);
            // Kafka's tool has the blank at the end.
            writeln!(
                out,
                "Successfully started moving log directory to {directory} for replica {partition} with broker {broker} "
            )
        })
        .await
    }

    async fn throttle(
        &mut self,
        plan: &Plan,
        moves: &BTreeMap<plan::Partition, throttles::Move>,
    ) -> Result<(), Failure> {
        let rate = |rate: Option<i64>| rate.filter(|rate| *rate >= 0);
        let (between_brokers, between_log_dirs) =
            (rate(self.args.throttle), rate(self.args.replica_alter_log_dirs_throttle));
        if between_brokers.or(between_log_dirs).is_none() {
            return Ok(());
        }
        writeln!(self.out, "{VERIFY_LATER}")?;
        if let Some(rate) = between_brokers {
            configs::alter_resources(&mut self.client, Target::Controller, throttles::of_topics(moves)).await?;
            for broker in throttles::brokers(moves) {
                let resource = throttles::between_brokers(broker, rate);
                configs::alter_resources(&mut self.client, Target::Broker(broker), vec![resource]).await?;
            }
            writeln!(self.out, "The inter-broker throttle limit was set to {rate} B/s")?;
        }
        if let Some(rate) = between_log_dirs {
            let brokers: BTreeSet<i32> = plan.log_dirs.keys().map(|(broker, _)| *broker).collect();
            for broker in brokers {
                let resource = throttles::between_log_dirs(broker, rate);
                configs::alter_resources(&mut self.client, Target::Broker(broker), vec![resource]).await?;
            }
            writeln!(self.out, "The replica-alter-dir throttle limit was set to {rate} B/s")?;
        }
        Ok(())
    }

    /// Takes back every throttle of live brokers, of those that the plan names, and of its topics: who else took part is not known.
    async fn clear_throttles(&mut self, targets: &Assignment) -> Result<(), Failure> {
        let is_of_controllers = self.args.bootstrap_controller.is_some();
        if !is_of_controllers {
            self.client.metadata(Some(&[])).await?;
        }
        let live: BTreeSet<i32> = match is_of_controllers {
            true => BTreeSet::new(),
            false => self.client.brokers().keys().copied().collect(),
        };
        let brokers: BTreeSet<i32> = targets.values().flatten().copied().chain(live.clone()).collect();
        writeln!(self.out, "Clearing broker-level throttles on broker{} {}", plural(brokers.len()), joined(&brokers))?;
        let (here, away): (Vec<i32>, Vec<i32>) =
            brokers.into_iter().partition(|id| is_of_controllers || live.contains(id));
        for broker in here {
            let target = if is_of_controllers { Target::Controller } else { Target::Broker(broker) };
            configs::alter_resources(&mut self.client, target, vec![throttles::none_of_broker(broker)]).await?;
        }
        let topics: BTreeSet<&str> = targets.keys().map(|(topic, _)| topic.as_str()).collect();
        writeln!(self.out, "Clearing topic-level throttles on topic{} {}", plural(topics.len()), joined(&topics))?;
        let resources = topics.into_iter().map(throttles::none_of_topic).collect();
        configs::alter_resources(&mut self.client, Target::Controller, resources).await?;
        match away.is_empty() {
            true => Ok(()),
            false => Err(Failure::error(format!(
                "Could not clear the throttles of offline brokers {}. Run this command again when they are online.",
                joined(away)
            ))),
        }
    }
}

/// `topic-0: why`, a line each.
fn reasons(refused: &BTreeMap<plan::Partition, String>) -> String {
    let lines = refused.iter().map(|(partition, why)| format!("{}: {why}", names([partition])));
    lines.collect::<Vec<_>>().join("\n")
}

/// Where the topics' partitions are. A topic that is not there is an error.
fn present(metadata: &MetadataResponse) -> Result<Assignment, Failure> {
    let mut assignment = Assignment::new();
    for topic in &metadata.topics {
        let name = topic.name.clone().unwrap_or_default();
        match ErrorCode(topic.error_code) {
            ErrorCode::NONE => assignment.extend(replicas(topic)),
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => {
                return Err(exception(topic.error_code, Some(format!("Topic {name} not found."))).into());
            }
            code => return Err(exception(code.0, Some(format!("Topic '{name}': {}", code.message()))).into()),
        }
    }
    Ok(assignment)
}

fn replicas(topic: &MetadataResponseTopic) -> impl Iterator<Item = (plan::Partition, Vec<i32>)> {
    let name = topic.name.as_deref().unwrap_or_default();
    topic.partitions.iter().map(|it| ((name.to_owned(), it.partition_index), it.replica_nodes.clone()))
}

/// A new place for every partition, topic by topic. `random` gives a number below its argument.
fn propose(
    present: &Assignment,
    brokers: &placement::Racks,
    mut random: impl FnMut(usize) -> usize,
) -> Result<Assignment, Failure> {
    let mut topics: BTreeMap<&str, Vec<&Vec<i32>>> = BTreeMap::new();
    for ((topic, _), replicas) in present {
        topics.entry(topic).or_default().push(replicas);
    }
    let mut proposed = Assignment::new();
    for (topic, partitions) in topics {
        let replication_factor = partitions[0].len();
        if replication_factor > brokers.len() {
            return Err(Failure::error(format!(
                "Replication factor: {replication_factor} larger than available brokers: {}.",
                brokers.len()
            )));
        }
        let placed = placement::assign(brokers, partitions.len(), replication_factor, &mut random);
        proposed.extend((0..).zip(placed).map(|(index, replicas)| ((topic.to_owned(), index), replicas)));
    }
    Ok(proposed)
}

/// What brokers of Kafka 4 refuse when they are asked to.
fn check_replication_factors(
    ongoing: &Reassignments,
    targets: &Assignment,
    present: &Assignment,
) -> Result<(), Failure> {
    let changed = targets.iter().filter_map(|(partition, replicas)| {
        let leaving = ongoing.get(partition).map_or(0, |moving| moving.removing_replicas.len());
        let count = present[partition].len() - leaving;
        let text = format!("The replication factor is changed from {count} to {}", replicas.len());
        (count != replicas.len()).then(|| (partition.clone(), text))
    });
    let changed: BTreeMap<_, _> = changed.collect();
    match changed.is_empty() {
        true => Ok(()),
        false => Err(Failure::Own(format!("Error reassigning partition(s):\n{}", reasons(&changed)))),
    }
}

/// The ending of a noun for this count.
fn plural(count: usize) -> &'static str {
    if count == 1 { "" } else { "s" }
}

#[cfg(test)]
mod tests;
