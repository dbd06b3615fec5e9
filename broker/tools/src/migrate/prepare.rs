//! `kedge migrate prepare` and `kedge migrate dismiss`: give running brokers the controller role, and take it away again.

use std::{collections::BTreeMap, io::Write, path::PathBuf, time::Duration};

use clap::Args;
use kedge_inspect::{
    brokers::{self, AskedBroker},
    tree,
};
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    codes::{self, Code},
    controller_role::{self, Addresses, RoleChange, RoleFacts, RoleOrder},
    node_api::{ArmOrder, MigrationStatus, NodeDescription, NodeReply, NodeRequest, ProblemView, Ways},
    readiness::Problem,
};
use kedge_net::node_api::call;
use tokio::time::Instant;

use super::{BLOCKED, PlaceArgs, Places, controllers::Controllers, order::broker_list, view};
use crate::ToolError;

const DEFAULT_PORT: u16 = 9093;
/// How long ZooKeeper may take to list the brokers.
const TREE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a broker may take to start or stop its controller.
const ORDER_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the voters may take to elect a leader and register with it.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Arguments of `kedge migrate dismiss`, which `kedge migrate prepare` has too.
#[derive(Clone, Debug, Args)]
pub struct RoleArgs {
    /// The cluster's zookeeper.connect, including the chroot.
    #[arg(long, value_name = "CONNECT", required_unless_present = "from")]
    zookeeper: Option<String>,
    /// A broker's properties file to read zookeeper.connect and zookeeper.ssl.* from.
    #[arg(long, value_name = "FILE")]
    from: Option<PathBuf>,
    /// A client properties file with security.protocol, ssl.* and sasl.* settings, as for Kafka's tools.
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// Runs the command. Without this option, it only shows what it would do.
    #[arg(long, requires = "cluster")]
    execute: bool,
    /// The cluster ID, as a safety check. If it does not match, nothing is changed.
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    cluster: Option<String>,
}

/// Arguments of `kedge migrate prepare`.
#[derive(Clone, Debug, Args)]
pub struct PrepareArgs {
    /// The brokers that become the voters, separated by commas. PORT is that of the new controller listener, 9093 by
    /// default.
    #[arg(long, required = true, value_name = "ID[:PORT]", value_parser = parse_voters)]
    on_brokers: BTreeMap<BrokerId, u16>,
    #[command(flatten)]
    role: RoleArgs,
}

fn parse_voters(text: &str) -> Result<BTreeMap<BrokerId, u16>, String> {
    let mut ports = BTreeMap::new();
    for entry in text.split(',').map(str::trim) {
        let (id, port) = entry.split_once(':').map_or((entry, None), |(id, port)| (id, Some(port)));
        let id = id.parse::<BrokerId>().ok().filter(|id| *id >= 0);
        let port = port.map_or(Some(DEFAULT_PORT), |port| port.parse().ok().filter(|port| *port != 0));
        let (id, port) = id.zip(port).ok_or_else(|| format!("{entry:?} is not of the form ID or ID:PORT"))?;
        if ports.insert(id, port).is_some() {
            return Err(format!("broker {id} is given twice"));
        }
    }
    Ok(ports)
}

/// The brokers that are registered in ZooKeeper.
struct Cluster {
    places: Places,
    cluster_id: String,
    brokers: BTreeMap<BrokerId, AskedBroker>,
}

impl Cluster {
    /// None if it is not the cluster of `--cluster`, which is then printed.
    async fn read(args: &RoleArgs, out: &mut impl Write) -> Result<Option<Cluster>, ToolError> {
        let files =
            PlaceArgs { from: args.from.clone(), command_config: args.command_config.clone(), ..PlaceArgs::default() };
        let places = files.resolve()?;
        let connect = args.zookeeper.clone().or_else(|| places.zookeeper.clone()).ok_or_else(|| {
            ToolError::new("no ZooKeeper specified: pass --zookeeper CONNECT, or --from FILE with zookeeper.connect")
        })?;
        let summary = tree::read_brokers(&places.ensemble(&connect)?, TREE_TIMEOUT).await.map_err(ToolError::new)?;
        let cluster_id = summary
            .cluster_id
            .clone()
            .ok_or_else(|| ToolError(format!("ZooKeeper at {connect} has no /cluster/id; check the chroot")))?;
        let shown = view::printable(&cluster_id);
        if let Some(meant) = args.cluster.as_ref().filter(|meant| **meant != cluster_id) {
            writeln!(out, "refused: this is cluster {shown}, not {meant}; nothing was done")?;
            return Ok(None);
        }
        writeln!(out, "cluster  {shown}")?;
        let brokers = brokers::ask_brokers(&places.to_brokers(), &summary).await;
        Ok(Some(Cluster { places, cluster_id, brokers }))
    }

    /// Returns the broker's answer, or its reasons for a refusal.
    async fn order(&self, id: BrokerId, change: &RoleChange, execute: bool) -> Result<Answer, ToolError> {
        let (connector, address) = self.brokers[&id].way.as_ref().expect("only brokers that have answered are asked");
        let order = RoleOrder { cluster_id: self.cluster_id.clone(), execute, change: change.clone() };
        let why = match call(connector, address, &NodeRequest::ControllerRole(order), ORDER_TIMEOUT).await {
            Ok(NodeReply::ControllerRole(facts)) => return Ok(Ok(facts)),
            Ok(NodeReply::Refused { problems }) => return Ok(Err(problems)),
            Ok(NodeReply::Unknown { text }) => text,
            Ok(_) => "unexpected response".to_owned(),
            Err(error) => error.to_string(),
        };
        Err(ToolError(format!("broker {id}: {why}\nIt is safe to run the command again.")))
    }

    /// What the brokers that have answered say about themselves.
    fn nodes(&self) -> impl Iterator<Item = &NodeDescription> {
        self.brokers.values().flat_map(|asked| asked.answer.as_deref())
    }

    /// Asks each broker to check its change, and returns their answers or all of their refusals.
    async fn check(
        &self,
        changes: &BTreeMap<BrokerId, RoleChange>,
    ) -> Result<Result<BTreeMap<BrokerId, RoleFacts>, Vec<ProblemView>>, ToolError> {
        let mut accepted = BTreeMap::new();
        let mut refusals: Vec<ProblemView> = Vec::new();
        for (id, change) in changes {
            match self.order(*id, change, false).await? {
                Ok(facts) => drop(accepted.insert(*id, facts)),
                Err(problems) => problems.into_iter().for_each(|problem| merge(&mut refusals, problem)),
            }
        }
        Ok(if refusals.is_empty() { Ok(accepted) } else { Err(refusals) })
    }
}

type Answer = Result<RoleFacts, Vec<ProblemView>>;

/// Shows each code once, with the places of all brokers.
fn merge(problems: &mut Vec<ProblemView>, problem: ProblemView) {
    match problems.iter_mut().find(|known| known.code == problem.code) {
        Some(known) => {
            known.count += problem.count;
            known.places.extend(problem.places);
        }
        None => problems.push(problem),
    }
}

fn blocked(problems: &[ProblemView], outcome: &str, out: &mut impl Write) -> Result<u8, ToolError> {
    write!(out, "{}", view::problems(problems))?;
    writeln!(out, "{outcome}")?;
    Ok(BLOCKED)
}

fn problem(code: Code, places: impl IntoIterator<Item = String>) -> ProblemView {
    ProblemView::from(&Problem::new(code, places))
}

const REFUSED: &str = "Refused. Nothing was done.";
const INCOMPLETE: &str = "Not completed. Fix the problems above, and run the command again.";

fn previewed(cluster: &Cluster, out: &mut impl Write) -> Result<u8, ToolError> {
    writeln!(out, "Nothing was done. To proceed, add: --execute --cluster {}", view::printable(&cluster.cluster_id))?;
    Ok(0)
}

pub(super) async fn prepare(args: &PrepareArgs, out: &mut impl Write) -> Result<u8, ToolError> {
    let Some(cluster) = Cluster::read(&args.role, out).await? else { return Ok(BLOCKED) };
    let described = cluster.brokers.iter().map(|(id, asked)| (*id, asked.answer.clone().map(|node| *node)));
    let voters = match controller_role::voters(&args.on_brokers, &described.collect()) {
        Ok(voters) => voters,
        Err(problem) => return blocked(&[ProblemView::from(&problem)], REFUSED, out),
    };
    let add = |may_form_quorum| RoleChange::Add { voters: voters.clone(), may_form_quorum };
    let facts = match cluster.check(&voters.keys().map(|id| (*id, add(false))).collect()).await? {
        Ok(facts) => facts,
        Err(problems) => return blocked(&problems, REFUSED, out),
    };
    write!(out, "{}", describe_voters(&voters, &facts))?;
    if !args.role.execute {
        return previewed(&cluster, out);
    }
    let change = add(controller_role::may_form_quorum(facts.values()));
    for id in voters.keys() {
        if let Err(problems) = cluster.order(*id, &change, true).await? {
            return blocked(&problems, INCOMPLETE, out);
        }
    }
    let mut others = cluster.brokers.clone();
    others.retain(|id, asked| !voters.contains_key(id) && asked.is_ours());
    let order = ArmOrder { cluster_id: cluster.cluster_id.clone(), voters: voters.clone(), is_on_brokers: true };
    if let Err(places) = brokers::arm_brokers(&others, &order).await {
        return blocked(&[problem(codes::ARM_REFUSED, places)], INCOMPLETE, out);
    }
    match wait_for_quorum(&cluster.places, &voters).await {
        Ok(status) => {
            let addresses = voters.into_values().collect::<Vec<_>>().join(",");
            writeln!(out, "quorum   ready; the migration state is {}", view::printable(&status.state))?;
            writeln!(out, "Pass this to the other commands: --bootstrap-controller {}", view::printable(addresses))?;
            Ok(0)
        }
        Err(why) => {
            let mut problems = vec![problem(codes::NO_QUORUM_LEADER, [why])];
            for closed in closed_connections(&cluster, &voters).await {
                merge(&mut problems, closed);
            }
            blocked(&problems, "The brokers have the controller role. To remove it, run kedge migrate dismiss.", out)
        }
    }
}

fn describe_voters(voters: &Addresses, facts: &BTreeMap<BrokerId, RoleFacts>) -> String {
    let mut text = String::new();
    for (id, facts) in facts {
        let mut parts = vec![format!("broker {id} at {}", voters[id])];
        parts.extend(facts.security_protocol.clone());
        parts.extend(facts.rack.as_ref().map(|rack| format!("rack {rack}")));
        parts.push(facts.directory.clone());
        parts.extend(facts.is_voter.then(|| "has the role already".to_owned()));
        text += &view::wrapped("voter    ", &parts.join(" · "));
    }
    let count = voters.len();
    if count.is_multiple_of(2) {
        let advice = format!("{count} voters tolerate no more failures than {}; use an odd number", count - 1);
        text += &view::wrapped("note     ", &advice);
    }
    text
}

/// Waits until there is an active controller with which every voter has registered.
async fn wait_for_quorum(places: &Places, voters: &Addresses) -> Result<MigrationStatus, String> {
    let controllers = Controllers::new(places.connector(), voters.values().cloned().collect(), QUORUM_TIMEOUT);
    let deadline = Instant::now() + QUORUM_TIMEOUT;
    loop {
        let status = controllers.find_active().await.map_err(|error| error.to_string())?.status;
        let missing: Vec<BrokerId> =
            voters.keys().copied().filter(|id| status.controllers.get(id) != Some(&true)).collect();
        if missing.is_empty() {
            return Ok(status);
        }
        if Instant::now() >= deadline {
            return Err(format!("{} did not register with the active controller", broker_list(&missing)));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Has each voter connect to the others, to explain a quorum that does not form. One that does not answer adds nothing.
async fn closed_connections(cluster: &Cluster, voters: &Addresses) -> Vec<ProblemView> {
    let request = NodeRequest::Try(Ways { controllers: voters.clone(), ..Ways::default() });
    let mut problems = Vec::new();
    for id in voters.keys() {
        let Some((connector, address)) = &cluster.brokers[id].way else { continue };
        let Ok(NodeReply::Tried { closed }) = call(connector, address, &request, ORDER_TIMEOUT).await else { continue };
        problems.extend(closed.into_iter().map(|way| {
            let code = if way.is_denied { codes::BROKERS_REFUSED } else { codes::WAY_CLOSED };
            problem(code, [format!("broker {id} at {} ({})", way.to, way.why)])
        }));
    }
    problems
}

pub(super) async fn dismiss(args: &RoleArgs, out: &mut impl Write) -> Result<u8, ToolError> {
    let Some(cluster) = Cluster::read(args, out).await? else { return Ok(BLOCKED) };
    let removal = |node: &NodeDescription| {
        let has_lost_majority = controller_role::has_lost_its_majority(&node.voters_on_brokers, cluster.nodes());
        (node.node_id, RoleChange::Remove { has_lost_majority })
    };
    let changes = cluster.nodes().filter(|node| node.inter_broker_host.is_some()).map(removal).collect();
    let mut facts = match cluster.check(&changes).await? {
        Ok(facts) => facts,
        Err(problems) => return blocked(&problems, REFUSED, out),
    };
    // Any Kedge broker that does not answer may be a voter.
    let silent = cluster.brokers.iter().filter(|(_, asked)| asked.apache.is_none());
    let mut unreached: BTreeMap<BrokerId, String> =
        silent.filter_map(|(id, asked)| Some((*id, asked.answer.clone().err()?))).collect();
    for id in cluster.nodes().flat_map(|node| node.voters_on_brokers.keys()).filter(|id| !facts.contains_key(id)) {
        unreached.entry(*id).or_insert_with(|| "it is not running in ZooKeeper mode".to_owned());
    }
    facts.retain(|_, facts| facts.knows_quorum);
    for (id, facts) in &facts {
        let change = match facts.is_voter {
            true => format!("broker {id} stops its controller and deletes {}", facts.directory),
            false => format!("broker {id} forgets the quorum"),
        };
        write!(out, "{}", view::wrapped("dismiss  ", &change))?;
    }
    for (id, why) in &unreached {
        write!(out, "{}", view::wrapped("skipped  ", &format!("broker {id}: {why}")))?;
    }
    if facts.is_empty() && unreached.is_empty() {
        writeln!(out, "Nothing to do: no running broker has the controller role.")?;
        return Ok(0);
    }
    if !args.execute {
        return previewed(&cluster, out);
    }
    // The voters come first. If one of them refuses, the other brokers still know the quorum.
    let (voters, others): (Vec<_>, Vec<_>) = facts.iter().partition(|(_, facts)| facts.is_voter);
    for (id, _) in voters.into_iter().chain(others) {
        if let Err(problems) = cluster.order(*id, &changes[id], true).await? {
            return blocked(&problems, INCOMPLETE, out);
        }
    }
    if !unreached.is_empty() {
        writeln!(out, "Not completed. Run the command again when the skipped brokers answer.")?;
        return Ok(BLOCKED);
    }
    writeln!(out, "Done. No running broker has the controller role.")?;
    Ok(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_is_an_id_with_an_optional_port() {
        assert_eq!(parse_voters("1, 2:19093").unwrap(), [(1, 9093), (2, 19093)].into());
        for text in ["", "1,", "-1", "1:0", "1:65536", "1@kafka1:9093", "1:2:3"] {
            assert!(parse_voters(text).unwrap_err().contains("ID or ID:PORT"), "{text}");
        }
        assert_eq!(parse_voters("1,1:9094").unwrap_err(), "broker 1 is given twice");
    }
}
