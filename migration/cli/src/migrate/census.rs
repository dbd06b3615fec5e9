//! `kedge migrate census`: lists the clients that use old API versions, or that use ZooKeeper directly. It changes nothing.

use std::{collections::BTreeMap, io::Write, path::PathBuf, time::Duration};

use clap::Args;
use futures_util::future::join_all;
use kedge_admin::{
    logins::{LoginArgs, Logins},
    places::{Places, ZOOKEEPER_TIMEOUT},
};
use kedge_client::{servers, tool::ToolError};
use kedge_inspect::{sessions, tree};
use kedge_metadata_state::BrokerId;
use kedge_migration::node_api::{NodeReply, NodeRequest, OldClient};
use kedge_net::{
    client::NodeConnection,
    clock::{Clock as _, SystemClock},
    node_api,
};
use kedge_protocol::messages::MetadataRequest;
use kedge_report::{exit_code::Exit, view};
use serde::Serialize;

use crate::output::print_json;

/// How long a broker may take to answer.
const BROKER_TIMEOUT: Duration = Duration::from_secs(10);

/// Arguments of `kedge migrate census`.
#[derive(Clone, Debug, Args)]
pub struct CensusArgs {
    /// Bootstrap servers, separated by commas. All brokers of the cluster are queried.
    #[arg(long, value_name = "HOST:PORT")]
    bootstrap_server: String,
    /// The cluster's zookeeper.connect, including the chroot. Adds ZooKeeper's sessions and consumer groups to the list.
    #[arg(long, value_name = "CONNECT")]
    zookeeper: Option<String>,
    /// A client properties file with security.protocol, ssl.*, sasl.* and zookeeper.* settings, as for Kafka's tools.
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// A client properties file for connections to a controller listener. This command makes no such connection, and
    /// does not read the file.
    #[arg(long, value_name = "FILE")]
    pub controller_config: Option<PathBuf>,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct Report {
    schema_version: u32,
    /// The brokers that reported their clients.
    brokers: Vec<BrokerId>,
    /// The brokers that did not, each with the reason.
    not_asked: BTreeMap<BrokerId, String>,
    clients: Vec<OldClient>,
    zookeeper: Option<ZooKeeperUsers>,
}

#[derive(Debug, Default, Serialize)]
struct ZooKeeperUsers {
    /// The number of ZooKeeper-based consumers, by group.
    members: BTreeMap<String, usize>,
    /// The number of offsets stored in ZooKeeper, by group.
    offsets: BTreeMap<String, usize>,
    /// The number of sessions, by client address.
    sessions: BTreeMap<String, usize>,
    /// The ZooKeeper servers that did not list their sessions, each with the reason.
    not_asked: BTreeMap<String, String>,
}

/// Exit code 0 if no old client and no consumer in ZooKeeper was found, else 2.
pub(super) async fn run(args: &CensusArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let places = Places::read(None, &LoginArgs::for_brokers(args.command_config.clone()))?;
    let connector = places.logins.brokers.clone();
    let brokers = brokers(&places.logins, &args.bootstrap_server).await?;
    let ask = |address| node_api::call(&connector, address, &NodeRequest::Census, BROKER_TIMEOUT);
    let mut report = Report { schema_version: 1, ..Default::default() };
    let mut heard = Vec::new();
    for (broker_id, reply) in brokers.keys().zip(join_all(brokers.values().map(|address| ask(address))).await) {
        let why = match reply {
            Ok(NodeReply::Census { clients }) => {
                heard.extend(clients);
                report.brokers.push(*broker_id);
                continue;
            }
            Ok(NodeReply::Refused { problems }) => problems.iter().flat_map(|it| it.places.clone()).collect(),
            Err(error) if !error.is_foreign() => error.to_string(),
            _ => "it does not run this version of Kedge".to_owned(),
        };
        report.not_asked.insert(*broker_id, why);
    }
    places.logins.check_at(brokers.values())?;
    report.clients = merged(heard);
    if let Some(connect) = &args.zookeeper {
        report.zookeeper = Some(zookeeper_users(&places, connect).await?);
    }
    match args.json {
        true => print_json(out, &report)?,
        false => write!(out, "{}", screen(&report, SystemClock.now_ms()))?,
    }
    let has_consumers = report.zookeeper.is_some_and(|users| !(users.members.is_empty() && users.offsets.is_empty()));
    Ok(if has_consumers || !report.clients.is_empty() { Exit::WarningsOnly } else { Exit::Success })
}

/// The brokers' addresses, from the first bootstrap server that answers.
async fn brokers(logins: &Logins, bootstrap: &str) -> Result<BTreeMap<BrokerId, String>, ToolError> {
    let request = MetadataRequest { topics: Some(Default::default()), ..Default::default() };
    let mut problems = Vec::new();
    for address in servers::resolve(bootstrap)? {
        let asked = async {
            let mut connection = NodeConnection::connect(&logins.brokers, &address, "kedge", BROKER_TIMEOUT).await?;
            connection.call(1, &request, BROKER_TIMEOUT).await
        };
        match asked.await {
            Ok(answer) => {
                return Ok(answer.brokers.iter().map(|it| (it.node_id, servers::address(&it.host, it.port))).collect());
            }
            Err(error) => problems.push(format!("{address}: {error}")),
        }
    }
    logins.check()?;
    Err(ToolError(format!("no broker answers: {}", problems.join("; "))))
}

async fn zookeeper_users(places: &Places, connect: &str) -> Result<ZooKeeperUsers, ToolError> {
    let ensemble = places.ensemble(connect)?;
    tree::probe(&ensemble).await.map_err(ToolError::new)?;
    // List the sessions first, so that the session of the read below is not among them.
    let (sessions, not_asked) = sessions::by_address(&ensemble).await;
    let summary = tree::read_consumers(&ensemble, ZOOKEEPER_TIMEOUT).await.map_err(ToolError::new)?;
    Ok(ZooKeeperUsers { members: summary.consumer_members, offsets: summary.consumer_offsets, sessions, not_asked })
}

/// Merges the brokers' reports into one entry per client ID and address.
fn merged(heard: Vec<OldClient>) -> Vec<OldClient> {
    let mut clients: BTreeMap<(String, String), OldClient> = BTreeMap::new();
    for client in heard {
        let known = clients.entry((client.client_id.clone(), client.address.clone())).or_insert_with(|| client.clone());
        known.software = known.software.take().or(client.software);
        known.last_seen_ms = known.last_seen_ms.max(client.last_seen_ms);
        for (api, version) in client.lowest_versions {
            known.lowest_versions.entry(api).and_modify(|lowest| *lowest = version.min(*lowest)).or_insert(version);
        }
    }
    clients.into_values().collect()
}

/// The report as text. Names are quoted and escaped, because clients choose them.
fn screen(report: &Report, now_ms: i64) -> String {
    let mut text =
        format!("brokers  {} queried; each reports the clients seen since it started\n", report.brokers.len());
    for (broker_id, why) in &report.not_asked {
        text += &view::wrapped("         ", &format!("broker {broker_id} could not be queried: {why}"));
    }
    text +=
        &format!("clients  {} use API versions removed in Apache Kafka 4; Kedge supports them\n", report.clients.len());
    for OldClient { client_id, address, software, lowest_versions, last_seen_ms } in &report.clients {
        let software = software.as_ref().map(|software| format!(" · {software:?}")).unwrap_or_default();
        text += &format!("    {client_id:?} at {address}{software} · {} ago\n", view::span(now_ms - last_seen_ms));
        let versions: Vec<String> = lowest_versions.iter().map(|(api, version)| format!("{api} v{version}")).collect();
        text += &view::wrapped("        ", &versions.join(", "));
    }
    let Some(users) = &report.zookeeper else { return text };
    let groups: std::collections::BTreeSet<&String> = users.members.keys().chain(users.offsets.keys()).collect();
    text += &format!("groups   {} use ZooKeeper and will stop working after the migration\n", groups.len());
    for group in groups {
        let [members, offsets] = [&users.members, &users.offsets].map(|counts| counts.get(group).unwrap_or(&0));
        text += &format!("    {group:?} · {members} active members · {offsets} offsets\n");
    }
    text += "sessions in ZooKeeper by client address, including brokers and controllers\n";
    users.sessions.iter().for_each(|(address, count)| text += &format!("    {address} · {count}\n"));
    users
        .not_asked
        .iter()
        .for_each(|(server, why)| text += &view::wrapped("    ", &format!("{server} could not be queried: {why}")));
    text
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in crate::migrate) fn report() -> Report {
        let heard = |client_id: &str, api: &str, version, last_seen_ms| OldClient {
            client_id: client_id.to_owned(),
            address: "10.0.0.7".to_owned(),
            software: (version > 1).then(|| "sarama 1.30".to_owned()),
            lowest_versions: [(api.to_owned(), version)].into(),
            last_seen_ms,
        };
        let one = |name: &str| BTreeMap::from([(name.to_owned(), 2)]);
        let not_asked = [("zk2:2181".to_owned(), "cons is not in 4lw.commands.whitelist".to_owned())].into();
        Report {
            schema_version: 1,
            brokers: vec![1, 2],
            not_asked: [(3, "it does not run this version of Kedge".to_owned())].into(),
            clients: merged(vec![
                heard("billing", "Fetch", 3, 0),
                heard("billing", "Fetch", 1, 4_000),
                heard("billing", "ListOffsets", 0, 0),
                heard("\u{1b}[2J", "Produce", 0, 0),
            ]),
            zookeeper: Some(ZooKeeperUsers {
                members: one("a"),
                offsets: one("b"),
                sessions: one("10.0.0.8"),
                not_asked,
            }),
        }
    }

    #[test]
    fn what_brokers_have_heard_is_put_together() {
        insta::assert_snapshot!(screen(&report(), 5_000));
    }
}
