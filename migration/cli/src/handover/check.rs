//! `kedge handover check`: asks the active controller, the other voters and every Kedge broker, and prints the problems.

use std::{collections::BTreeMap, io::Write, path::PathBuf, time::Duration};

use clap::Args;
use futures_util::future::join_all;
use kedge_admin::{
    kraft_properties::{self, WrittenFile},
    voter::identify,
};
use kedge_client::tool::ToolError;
use kedge_inspect::brokers::Connectors;
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    handover::{self, BrokerFacts, ClusterFacts, RegisteredBroker},
    node_api::{NoAnswer, NodeReply, NodeRequest, ProblemView},
};
use kedge_net::{connector::SharedConnector, node_api};
use kedge_report::{
    exit_code::{CheckReport, Exit},
    view,
};
use serde::Serialize;

use crate::migrate::ConnectionArgs;

/// How long a node may take to answer.
const NODE_TIMEOUT: Duration = Duration::from_secs(10);

/// Arguments of `kedge handover check`.
#[derive(Clone, Debug, Args)]
pub struct CheckArgs {
    #[command(flatten)]
    places: ConnectionArgs,
    /// Converts the --from file for Apache Kafka 4 and writes it to this new file, unless a problem blocks the handover.
    #[arg(long, value_name = "FILE", requires = "from")]
    write: Option<PathBuf>,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Serialize)]
struct Report {
    cluster_id: String,
    kedge_brokers: Vec<BrokerId>,
    apache_kafka_brokers: Vec<BrokerId>,
    voters: Vec<BrokerId>,
    problems: Vec<ProblemView>,
    written: Option<WrittenFile>,
}

pub(super) async fn run(args: &CheckArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let places = args.places.resolve()?;
    let cluster = places.find_controllers()?.cluster_facts().await?;
    let mut reports = ask_brokers(&places.to_brokers(), &cluster).await;
    let unregistered = cluster.unregistered_brokers.iter();
    reports.extend(unregistered.map(|id| (*id, Err(NoAnswer::new("it has replicas, but is not registered")))));
    let silent_voters = silent_voters(&places.logins.controllers, &cluster).await;
    places.logins.check_controllers()?;
    let listeners = cluster.brokers.values().map(|broker| broker.listeners.iter().map(|(_, address)| address.clone()));
    places.logins.check_brokers(listeners.map(Iterator::collect))?;
    let of_nodes = handover::broker_problems(&reports).into_iter().chain(handover::voter_problems(&silent_voters));
    let mut problems: Vec<ProblemView> = of_nodes.map(|problem| ProblemView::from(&problem)).collect();
    problems.extend_from_slice(&cluster.problems);
    // Without --write, the file may be any node's, and may serve only to find the controllers.
    let from = args.places.from.as_deref().filter(|_| args.write.is_some());
    let node = from.map(|from| kraft_properties::convert(from, &cluster)).transpose()?;
    if let Some(node) = &node {
        problems.extend(kraft_properties::problems(&node.converted));
        problems.extend(node.id_warning.clone());
    }
    problems.sort_by(|a, b| a.code.cmp(&b.code));

    let exit_code = Exit::of(&problems);
    let written = match node.zip(args.write.as_deref()) {
        Some((node, to)) if exit_code != Exit::Blocked => Some(kraft_properties::write(node.converted, to)?),
        _ => None,
    };
    let report = Report {
        cluster_id: cluster.cluster_id,
        apache_kafka_brokers: cluster.brokers.keys().copied().filter(|id| !reports.contains_key(id)).collect(),
        kedge_brokers: reports.into_keys().collect(),
        voters: cluster.voters.into_keys().collect(),
        problems,
        written,
    };
    let screen = |report: &Report| screen(report, args.write.is_some());
    write!(out, "{}", CheckReport::new(exit_code, report).text(args.json, screen))?;
    Ok(exit_code)
}

/// Asks all Kedge brokers at once.
async fn ask_brokers(
    connectors: &Connectors,
    cluster: &ClusterFacts,
) -> BTreeMap<BrokerId, Result<BrokerFacts, NoAnswer>> {
    let kedge_brokers = cluster.brokers.iter().filter(|(_, broker)| !broker.is_apache_kafka);
    let asked = kedge_brokers.map(async |(id, broker)| (*id, ask_broker(connectors, *id, broker).await));
    join_all(asked).await.into_iter().collect()
}

/// Tries each listener for which the tool has credentials, until one answers.
async fn ask_broker(connectors: &Connectors, id: BrokerId, broker: &RegisteredBroker) -> Result<BrokerFacts, NoAnswer> {
    if broker.is_fenced {
        return Err(NoAnswer::new("it is fenced"));
    }
    let mut reasons = Vec::new();
    for (protocol, connector) in connectors {
        for (_, address) in broker.listeners.iter().filter(|(its_protocol, _)| its_protocol == protocol) {
            reasons.push(match node_api::call(connector, address, &NodeRequest::HandoverBroker, NODE_TIMEOUT).await {
                Ok(NodeReply::HandoverBroker(facts)) if facts.broker_id == id => return Ok(facts),
                Ok(NodeReply::HandoverBroker(facts)) => format!("{address} is broker {}", facts.broker_id),
                Ok(NodeReply::Refused { problems }) => problems.iter().flat_map(|it| it.places.clone()).collect(),
                Err(error) if !error.is_foreign() => error.to_string(),
                _ => format!("{address} does not run this version of Kedge"),
            });
        }
    }
    if reasons.is_empty() {
        reasons.push("it has no listener whose security protocol is configured in --command-config".to_owned());
    }
    Err(NoAnswer(reasons.join("; ")))
}

async fn silent_voters(connector: &SharedConnector, cluster: &ClusterFacts) -> BTreeMap<BrokerId, String> {
    let asked = cluster
        .voters
        .iter()
        .map(async |(id, address)| identify(connector, address).await.err().map(|reason| (*id, reason.to_string())));
    join_all(asked).await.into_iter().flatten().collect()
}

fn screen(report: &Report, was_file_requested: bool) -> String {
    let mut text = format!(
        "cluster  {}\nbrokers  {} Kedge · {} Apache Kafka\nvoters   {}\n\n",
        view::printable(&report.cluster_id),
        report.kedge_brokers.len(),
        report.apache_kafka_brokers.len(),
        report.voters.len(),
    );
    text += &view::problems(&report.problems);
    match &report.written {
        Some(file) => text += &file.screen(),
        None if was_file_requested => text += "No file was written.\n",
        None => {}
    }
    let exit_code = Exit::of(&report.problems);
    let verdict = match exit_code {
        Exit::Blocked => "fix the blocking problems before you start Apache Kafka 4",
        Exit::WarningsOnly => "Apache Kafka 4 can replace the brokers; read the warnings first",
        _ => "Apache Kafka 4 can replace the brokers",
    };
    text + &format!("exit {exit_code}  {verdict}\n")
}
