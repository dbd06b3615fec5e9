//! `kedge scrub`: has the brokers or the controllers check their logs and repair the damage, and reports the result.
//! Apache Kafka has no such tool.

mod controllers;
mod last_scrub;
mod report;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Write,
    path::PathBuf,
    time::Duration,
};

use clap::Args;
use futures_util::future::join_all;
use kedge_client::{admin::AdminClient, peer::REQUEST_DEADLINE};
use kedge_net::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
};
use kedge_protocol::{
    messages::MetadataResponse,
    scrub::{Action, ReplicaStatus, ScrubRequest, ScrubResponse, Selection},
};
use tokio::time::{Instant, sleep};

use self::report::{Outcome, RepairCounts};
use super::{Connection, ToolError, block_on, check};

const TOOL: &str = "scrub";
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(100);
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(2);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Arguments of `kedge scrub`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct ScrubArgs {
    #[command(flatten)]
    connection: Connection,
    /// Scrubs the metadata files of all controllers instead of the brokers' logs: HOST:PORT pairs, separated by commas.
    #[arg(long, value_name = "SERVERS", conflicts_with_all = ["bootstrap_server", "topic", "broker_list"])]
    bootstrap_controller: Option<String>,
    /// Properties file with client settings for --bootstrap-controller. The default is the file of --command-config.
    #[arg(long, value_name = "FILE")]
    controller_config: Option<PathBuf>,
    /// The topic to scrub [default: all topics].
    #[arg(long, value_name = "TOPIC", allow_hyphen_values = true)]
    topic: Option<String>,
    /// The partition of that topic [default: all partitions].
    #[arg(long, value_name = "NUMBER", requires = "topic", value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// Broker IDs, separated by commas [default: all brokers that have a replica].
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    broker_list: Vec<i32>,
    /// Starts no scrub, and shows the time of the last one, the known damage, and the progress of a scrub that is under way.
    #[arg(long)]
    describe: bool,
    /// Shows the damaged records of one partition that cannot be repaired. With --execute, removes them if every replica answers
    /// that it has no intact copy. These records are lost.
    /// A replica whose recovery waits for an absent broker stops waiting, and removes all its records from the damage on.
    #[arg(long, requires = "partition", conflicts_with = "describe")]
    accept_loss: bool,
    /// Removes the records. Without this flag, --accept-loss only shows what it would remove.
    #[arg(long, requires_all = ["accept_loss", "cluster"])]
    execute: bool,
    /// The cluster ID, as a confirmation.
    #[arg(long, value_name = "ID", requires = "accept_loss", allow_hyphen_values = true)]
    cluster: Option<String>,
}

/// Scrubs, and prints the result. It is an error if damage is left, or if a replica was not checked.
pub fn run(args: &ScrubArgs, out: &mut impl Write) -> Result<(), ToolError> {
    if let Some(servers) = args.bootstrap_controller.as_deref()
        && let Some(client) =
            args.to_controllers().client_of(Some(servers), |it| AdminClient::of_controllers(it, "kedge-scrub"))?
    {
        return block_on(scrub_controllers(client, args, out));
    }
    let mut client = args.connection.required_client(TOOL)?;
    block_on(async {
        let metadata = client.metadata(args.topic.as_ref().map(std::slice::from_ref)).await?;
        let cluster_id = metadata.cluster_id.clone().unwrap_or_default();
        if let Some(other) = args.cluster.as_ref().filter(|other| **other != cluster_id) {
            return Err(ToolError(format!("--cluster is {other}, but this is cluster {cluster_id}.")));
        }
        let broker_ids = args.brokers(&metadata, &client)?;
        let selection = args.topic.clone().map(|topic| Selection { topic, partition: args.partition.unwrap_or(-1) });
        let mut brokers: Vec<Broker> =
            broker_ids.into_iter().map(|id| Broker::new(id, &client, selection.clone())).collect();
        if args.describe {
            ask_all(&mut brokers, Action::Describe).await?;
            last_scrub::write("broker", &brokers, out).await?;
        } else {
            ask_all(&mut brokers, Action::Start).await?;
            wait(&mut brokers, out, |replica| replica.pending_bytes().is_some()).await?;
            // Now every replica knows its own damage, so a failed repair is not just one that came too early.
            repair(&mut brokers, Action::Repair, out).await?;
        }
        if args.accept_loss {
            let damage_of = |broker: &Broker| report::damaged_ranges(broker.id, &broker.outcome);
            let before: Vec<String> = brokers.iter().flat_map(damage_of).collect();
            if args.execute {
                repair(&mut brokers, Action::AcceptLoss, out).await?;
                report::write_removed(&before, &brokers.iter().flat_map(damage_of).collect::<Vec<_>>(), out)?;
            } else {
                report::write_preview(&before, &cluster_id, out)?;
            }
        }
        let outcomes: BTreeMap<i32, Outcome> = brokers.into_iter().map(|broker| (broker.id, broker.outcome)).collect();
        report::write(&outcomes, args, out)
    })
}

async fn scrub_controllers(mut client: AdminClient, args: &ScrubArgs, out: &mut impl Write) -> Result<(), ToolError> {
    client.look_around().await?;
    let other_program = "it runs Apache Kafka or Kedge 0.2.0";
    let mut nodes =
        Vec::from_iter(client.brokers().keys().map(|id| Broker { other_program, ..Broker::new(*id, &client, None) }));
    if nodes.is_empty() {
        return Err(ToolError::new("No controller is registered yet."));
    }
    if args.describe {
        ask_all(&mut nodes, Action::Describe).await?;
        last_scrub::write("controller", &nodes, out).await?;
    } else {
        ask_all(&mut nodes, Action::Start).await?;
        wait(&mut nodes, out, |files| files.pending_bytes().is_some()).await?;
    }
    controllers::write(&nodes.into_iter().map(|node| (node.id, node.outcome)).collect(), args.describe, out)
}

impl ScrubArgs {
    fn to_controllers(&self) -> Connection {
        let file = self.controller_config.as_ref().or(self.connection.command_config.as_ref());
        Connection { bootstrap_server: None, command_config: file.cloned() }
    }

    /// The brokers to ask, whether or not they are running.
    fn brokers(&self, metadata: &MetadataResponse, client: &AdminClient) -> Result<BTreeSet<i32>, ToolError> {
        let mut with_replicas = BTreeSet::new();
        for topic in &metadata.topics {
            if let Some(name) = &self.topic {
                check(topic.error_code, None).map_err(|error| ToolError(format!("Topic {name}: {error}")))?;
            }
            let partitions =
                topic.partitions.iter().filter(|it| self.partition.is_none_or(|own| own == it.partition_index));
            with_replicas.extend(partitions.flat_map(|partition| partition.replica_nodes.iter().copied()));
        }
        if let (Some(topic), Some(partition), true) = (&self.topic, self.partition, with_replicas.is_empty()) {
            return Err(ToolError(format!("Topic {topic} has no partition {partition}.")));
        }
        if !self.broker_list.is_empty() {
            if self.topic.is_some() && !self.broker_list.iter().any(|id| with_replicas.contains(id)) {
                return Err(ToolError::new("None of the brokers in --broker-list has a replica of these partitions."));
            }
            return Ok(self.broker_list.iter().copied().collect());
        }
        // The metadata leaves out the topics that this user may not describe.
        with_replicas.extend(client.brokers().keys().filter(|_| self.topic.is_none()));
        Ok(with_replicas)
    }
}

async fn ask_all(brokers: &mut [Broker], action: Action) -> Result<(), ToolError> {
    join_all(brokers.iter_mut().map(|broker| broker.ask(action))).await.into_iter().collect()
}

async fn repair(brokers: &mut [Broker], action: Action, out: &mut impl Write) -> Result<(), ToolError> {
    ask_all(brokers, action).await?;
    wait(brokers, out, |replica| replica.pending_bytes().is_some() || report::is_being_repaired(replica)).await
}

/// Polls the brokers until no replica is busy.
async fn wait(
    brokers: &mut [Broker],
    out: &mut impl Write,
    is_busy: fn(&ReplicaStatus) -> bool,
) -> Result<(), ToolError> {
    let mut printed_at = Instant::now();
    let mut pause = POLL_INTERVAL_MIN;
    while brokers.iter().any(|broker| broker.outcome.replicas().iter().any(is_busy)) {
        if printed_at.elapsed() >= PROGRESS_INTERVAL {
            printed_at = Instant::now();
            writeln!(out, "{}", report::progress(brokers.iter().flat_map(|broker| broker.outcome.replicas())))?;
            out.flush()?;
        }
        sleep(pause).await;
        pause = POLL_INTERVAL_MAX.min(pause * 2);
        ask_all(brokers, Action::Describe).await?;
    }
    Ok(())
}

/// One broker or controller, and what it has last answered.
struct Broker {
    id: i32,
    address: String,
    connector: SharedConnector,
    /// For how long it may not answer, as during a restart.
    timeout: Duration,
    selection: Option<Selection>,
    /// Why such a node would not serve the request.
    other_program: &'static str,
    connection: Option<NodeConnection>,
    /// The process that was asked for a scrub.
    scrubbing: Option<i64>,
    outcome: Outcome,
}

impl Broker {
    fn new(id: i32, client: &AdminClient, selection: Option<Selection>) -> Broker {
        let address = client.brokers().get(&id);
        Broker {
            id,
            address: address.cloned().unwrap_or_default(),
            connector: client.connector.clone(),
            timeout: client.timeout,
            selection,
            other_program: "it runs Apache Kafka",
            connection: None,
            scrubbing: None,
            outcome: match address {
                Some(_) => Outcome::Answered { replicas: Vec::new(), before: BTreeMap::new() },
                None => Outcome::NotChecked("it is not running".to_owned()),
            },
        }
    }

    /// Only a refusal is an error. A broker that cannot be asked is left out from here on.
    async fn ask(&mut self, mut action: Action) -> Result<(), ToolError> {
        let deadline = Instant::now() + self.timeout;
        while matches!(self.outcome, Outcome::Answered { .. }) {
            match self.call(action).await {
                Ok(response) => {
                    check(response.error_code, None)?;
                    if action == Action::Start || self.scrubbing.is_none_or(|known| known == response.process_id) {
                        self.take(action, response);
                        break;
                    }
                    // A restart has forgotten the scrub.
                    action = Action::Start;
                }
                Err(ClientError::NotServed { .. }) => {
                    self.outcome = Outcome::NotChecked(self.other_program.to_owned());
                }
                Err(ClientError::OldKedge(old)) => self.outcome = Outcome::NotChecked(old.to_string()),
                Err(error) if Instant::now() >= deadline => {
                    self.outcome = Outcome::NotChecked(format!("{} does not answer: {error}", self.address));
                }
                Err(_) => sleep(POLL_INTERVAL_MAX).await,
            }
        }
        Ok(())
    }

    fn take(&mut self, action: Action, response: ScrubResponse) {
        let Outcome::Answered { replicas, before } = &mut self.outcome else { return };
        *replicas = response.replicas;
        if action == Action::Start {
            self.scrubbing = Some(response.process_id);
            *before = replicas.iter().map(|it| ((it.topic.clone(), it.partition), RepairCounts::of(it))).collect();
        }
    }

    async fn call(&mut self, action: Action) -> Result<ScrubResponse, ClientError> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => NodeConnection::connect(&self.connector, &self.address, "kedge-scrub", REQUEST_DEADLINE).await?,
        };
        let request = ScrubRequest::new(action, self.selection.iter().cloned().collect());
        let response = connection.call_newest(0..=0, &request, REQUEST_DEADLINE).await?;
        self.connection = Some(connection);
        Ok(response)
    }
}
