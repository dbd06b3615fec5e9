//! What `kedge migrate prepare` and `kedge migrate dismiss` share: finding the brokers, and asking them to change their role.

use std::{collections::BTreeMap, io::Write as _, path::PathBuf, time::Duration};

use clap::Args;
use kedge_admin::{
    logins::LoginArgs,
    places::{Places, ZOOKEEPER_TIMEOUT},
    variables,
};
use kedge_client::tool::ToolError;
use kedge_inspect::{brokers::AskedBroker, tree};
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    controller_role::{RoleChange, RoleCommand, RoleFacts},
    node_api::{NodeDescription, NodeReply, NodeRequest, ProblemView},
};
use kedge_net::node_api::call;
use kedge_report::{exit_code::Exit, view};

use crate::{
    execute::ExecuteArgs,
    output::{Output, OutputArgs},
};

/// How long a broker may take to start or stop its controller.
pub(super) const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) const REFUSED: &str = "Refused. Nothing was done.";
pub(super) const INCOMPLETE: &str = "Not completed. Fix the problems above, and run the command again.";

/// What the brokers have accepted, or why they refuse.
type Answer<T> = Result<T, Vec<ProblemView>>;

/// Arguments of `kedge migrate dismiss`, which `kedge migrate prepare` has too.
#[derive(Clone, Debug, Args)]
pub struct RoleArgs {
    /// The cluster's zookeeper.connect, including the chroot.
    #[arg(long, value_name = "CONNECT", required_unless_present_any = variables::zookeeper_alternatives())]
    zookeeper: Option<String>,
    /// A broker's properties file to read zookeeper.connect and zookeeper.ssl.* from.
    #[arg(long, value_name = "FILE")]
    from: Option<PathBuf>,
    #[command(flatten)]
    logins: LoginArgs,
    #[command(flatten)]
    pub(super) confirmation: ExecuteArgs,
    #[command(flatten)]
    pub(super) output: OutputArgs,
}

/// The brokers that are registered in ZooKeeper.
pub(super) struct Cluster {
    pub(super) places: Places,
    pub(super) cluster_id: String,
    pub(super) brokers: BTreeMap<BrokerId, AskedBroker>,
}

impl Cluster {
    /// Finds and queries the brokers. If the cluster ID differs from `--cluster`, prints the refusal and returns None.
    pub(super) async fn read(args: &RoleArgs, out: &mut Output<'_>) -> Result<Option<Cluster>, ToolError> {
        let places = Places::read(args.from.as_deref(), &args.logins)?;
        let connect = places.zookeeper_or(args.zookeeper.clone())?;
        let summary =
            tree::read_brokers(&places.ensemble(&connect)?, ZOOKEEPER_TIMEOUT).await.map_err(ToolError::new)?;
        let cluster_id = summary
            .cluster_id
            .clone()
            .ok_or_else(|| ToolError(format!("ZooKeeper at {connect} has no /cluster/id; check the chroot")))?;
        if !args.confirmation.allows(&cluster_id, out)? {
            return Ok(None);
        }
        writeln!(out, "cluster  {}", view::printable(&cluster_id))?;
        let brokers = places.ask_brokers(&summary, &[]).await?;
        Ok(Some(Cluster { places, cluster_id, brokers }))
    }

    /// Asks one broker to check a role change or, with `execute`, to apply it. Returns its answer, or its reasons for a refusal.
    pub(super) async fn command(
        &self,
        id: BrokerId,
        change: &RoleChange,
        execute: bool,
    ) -> Result<Answer<RoleFacts>, ToolError> {
        let (connector, address) =
            self.brokers[&id].connection.as_ref().expect("only brokers that have answered are asked");
        let command = RoleCommand { cluster_id: self.cluster_id.clone(), execute, change: change.clone() };
        let why = match call(connector, address, &NodeRequest::ControllerRole(command), COMMAND_TIMEOUT).await {
            Ok(NodeReply::ControllerRole(facts)) => return Ok(Ok(facts)),
            Ok(NodeReply::Refused { problems }) => return Ok(Err(problems)),
            Ok(NodeReply::Unknown { text }) => text,
            Ok(_) => "unexpected response".to_owned(),
            Err(error) => error.to_string(),
        };
        Err(ToolError(format!("broker {id}: {why}\nIt is safe to run the command again.")))
    }

    /// What the brokers that have answered say about themselves.
    pub(super) fn nodes(&self) -> impl Iterator<Item = &NodeDescription> {
        self.brokers.values().flat_map(|asked| asked.answer.as_deref())
    }

    /// Asks each broker to check its change, and returns their answers or all of their refusals.
    pub(super) async fn check(
        &self,
        changes: &BTreeMap<BrokerId, RoleChange>,
    ) -> Result<Answer<BTreeMap<BrokerId, RoleFacts>>, ToolError> {
        let mut accepted = BTreeMap::new();
        let mut refusals: Vec<ProblemView> = Vec::new();
        for (id, change) in changes {
            match self.command(*id, change, false).await? {
                Ok(facts) => drop(accepted.insert(*id, facts)),
                Err(problems) => problems.into_iter().for_each(|problem| problem.add_to(&mut refusals)),
            }
        }
        Ok(if refusals.is_empty() { Ok(accepted) } else { Err(refusals) })
    }
}

pub(super) fn blocked(problems: &[ProblemView], outcome: &str, out: &mut Output<'_>) -> Result<Exit, ToolError> {
    out.problems(problems)?;
    writeln!(out, "{outcome}")?;
    Ok(Exit::Blocked)
}

pub(super) fn previewed(cluster: &Cluster, out: &mut Output<'_>) -> Result<Exit, ToolError> {
    writeln!(out, "Nothing was done. To proceed, add: --execute --cluster {}", view::printable(&cluster.cluster_id))?;
    Ok(Exit::Success)
}
