//! `kedge migrate prepare`: makes running brokers the voters of a new quorum.

use std::{collections::BTreeMap, io::Write as _, time::Duration};

use clap::Args;
use kedge_admin::{controllers::Controllers, places::Places};
use kedge_client::tool::ToolError;
use kedge_inspect::brokers;
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    codes,
    controller_role::{self, Addresses, RoleChange, RoleFacts},
    node_api::{ConnectionTests, MigrationStatus, NodeReply, NodeRequest, ProblemView, SettingsCommand},
};
use kedge_net::node_api::call;
use kedge_report::{exit_code::Exit, view};
use tokio::time::Instant;

use super::{
    command::broker_list,
    role_commands::{COMMAND_TIMEOUT, Cluster, INCOMPLETE, REFUSED, RoleArgs, blocked, previewed},
};
use crate::output::Output;

const DEFAULT_PORT: u16 = 9093;
/// How long the voters may take to elect a leader and register with it.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A voter without a leader has no ACLs, and holds the requests of all but super users. So a connection test sees no refusal.
const SUPER_USER_HINT: &str = "The brokers have an authorizer, so their own principal must be in super.users. If it is \
    not, their logs name it in a line that contains \"is not a super user\".";

/// Arguments of `kedge migrate prepare`.
#[derive(Clone, Debug, Args)]
pub struct PrepareArgs {
    /// The brokers that become the voters, separated by commas. PORT is that of the new controller listener, 9093 by
    /// default.
    #[arg(long, required = true, value_name = "ID[:PORT]", value_parser = parse_voters)]
    on_brokers: BTreeMap<BrokerId, u16>,
    #[command(flatten)]
    pub(super) role: RoleArgs,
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

pub(super) async fn run(args: &PrepareArgs, out: &mut Output<'_>) -> Result<Exit, ToolError> {
    let Some(cluster) = Cluster::read(&args.role, out).await? else { return Ok(Exit::Blocked) };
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
    for (id, address) in &voters {
        out.record_step(format!("broker {id} becomes a voter at {address}"));
    }
    if !args.role.confirmation.execute {
        return previewed(&cluster, out);
    }
    let change = add(controller_role::may_form_quorum(facts.values()));
    for id in voters.keys() {
        if let Err(problems) = cluster.command(*id, &change, true).await? {
            return blocked(&problems, INCOMPLETE, out);
        }
    }
    let mut others = cluster.brokers.clone();
    others.retain(|id, asked| !voters.contains_key(id) && asked.is_ours());
    let command =
        SettingsCommand { cluster_id: cluster.cluster_id.clone(), voters: voters.clone(), is_on_brokers: true };
    if let Err(errors) = brokers::send_settings(&others, &command).await {
        let places = errors.iter().map(ToString::to_string);
        return blocked(&[ProblemView::new(codes::ARM_REFUSED, places)], INCOMPLETE, out);
    }
    match wait_for_quorum(&cluster.places, &voters).await {
        Ok(status) => {
            let addresses = voters.into_values().collect::<Vec<_>>().join(",");
            writeln!(out, "quorum   ready; the migration state is {}", view::printable(&status.state))?;
            writeln!(out, "Pass this to the other commands: --bootstrap-controller {}", view::printable(addresses))?;
            Ok(Exit::Success)
        }
        Err(why) => {
            if let Err(rejected) = cluster.places.logins.check_at(voters.values()) {
                return Err(ToolError(format!(
                    "{rejected}\nThe brokers have the controller role. Run the command again to check their quorum."
                )));
            }
            let mut problems = vec![ProblemView::new(codes::NO_QUORUM_LEADER, [why])];
            for closed in closed_connections(&cluster, &voters).await {
                closed.add_to(&mut problems);
            }
            out.problems(&problems)?;
            if cluster.nodes().any(|node| node.files.has_authorizer) {
                write!(out, "{}", view::wrapped("hint     ", SUPER_USER_HINT))?;
            }
            writeln!(out, "The brokers have the controller role. To remove it, run kedge migrate dismiss.")?;
            Ok(Exit::Blocked)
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
    let controllers = Controllers::new(places.logins.clone(), voters.values().cloned().collect(), QUORUM_TIMEOUT);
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

/// Asks each voter to test its connections to the others, to explain why no quorum forms. A voter that does not answer is skipped.
async fn closed_connections(cluster: &Cluster, voters: &Addresses) -> Vec<ProblemView> {
    let request = NodeRequest::Try(ConnectionTests { controllers: voters.clone(), ..ConnectionTests::default() });
    let mut problems = Vec::new();
    for id in voters.keys() {
        let Some((connector, address)) = &cluster.brokers[id].connection else { continue };
        let Ok(NodeReply::Tried { closed }) = call(connector, address, &request, COMMAND_TIMEOUT).await else {
            continue;
        };
        problems.extend(closed.into_iter().map(|connection| {
            let code = if connection.is_denied { codes::BROKERS_REFUSED } else { codes::CONNECTION_FAILS };
            ProblemView::new(code, [format!("broker {id} at {} ({})", connection.to, connection.why)])
        }));
    }
    problems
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
