//! `kedge migrate dismiss`: takes the controller role away from the brokers.

use std::{collections::BTreeMap, io::Write as _};

use kedge_client::tool::ToolError;
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    controller_role::{self, RoleChange},
    node_api::NodeDescription,
};
use kedge_report::{exit_code::Exit, view};

use super::role_commands::{Cluster, INCOMPLETE, REFUSED, RoleArgs, blocked, previewed};
use crate::output::Output;

pub(super) async fn run(args: &RoleArgs, out: &mut Output<'_>) -> Result<Exit, ToolError> {
    let Some(cluster) = Cluster::read(args, out).await? else { return Ok(Exit::Blocked) };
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
        silent.filter_map(|(id, asked)| Some((*id, asked.answer.clone().err()?.0))).collect();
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
        out.record_step(change);
    }
    for (id, why) in &unreached {
        write!(out, "{}", view::wrapped("skipped  ", &format!("broker {id}: {why}")))?;
    }
    if facts.is_empty() && unreached.is_empty() {
        writeln!(out, "Nothing to do: no running broker has the controller role.")?;
        return Ok(Exit::Success);
    }
    if !args.confirmation.execute {
        return previewed(&cluster, out);
    }
    // Change the voters first, so that the other brokers still know the quorum if a voter refuses.
    let (voters, others): (Vec<_>, Vec<_>) = facts.iter().partition(|(_, facts)| facts.is_voter);
    for (id, _) in voters.into_iter().chain(others) {
        if let Err(problems) = cluster.command(*id, &changes[id], true).await? {
            return blocked(&problems, INCOMPLETE, out);
        }
    }
    if !unreached.is_empty() {
        out.failure("Not completed. Run the command again when the skipped brokers answer.".to_owned())?;
        return Ok(Exit::Blocked);
    }
    writeln!(out, "Done. No running broker has the controller role.")?;
    Ok(Exit::Success)
}
