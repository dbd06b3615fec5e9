//! `kedge metadata-quorum recover`: collects the backups, and writes the result. [`kedge_node::recovery`] decides.

use std::{
    collections::BTreeSet,
    io::Write,
    path::{Path, PathBuf},
};

use clap::Args;
use kedge_metadata_state::{
    BrokerId, Uuid,
    image::Endpoint,
    undo,
    voters::{Voter, VoterSet},
};
use kedge_net::random::random_uuid;
use kedge_node::{
    node::log_dirs::directory_id,
    quorum::voters::own_endpoint,
    recovery::api::{self, NoBackup},
};
use kedge_raft::recovery::{self, RecoveredLog};
use kedge_recovery::{
    backup::{self, Backup},
    choice::{Choice, Request, choose},
    rebuild::rebuild,
    source::{Place, Source},
};
use kedge_report::{format::date_and_time, view::quoted};
use kedge_tools::{ToolError, block_on, in_file, metadata_quorum::QuorumConnection};

use super::{
    backup_file,
    local_node::{ChosenConnectors, Confirmation, Connectors, LocalNode, NodeArgs},
    preview,
};

#[derive(Debug, Args)]
pub(super) struct RecoverArgs {
    #[command(flatten)]
    node: NodeArgs,
    /// A file that backup has written. It is used only if nothing newer is found, or for the secrets that a broker does not send. Can be repeated.
    #[arg(long, value_name = "FILE")]
    from: Vec<PathBuf>,
    /// Decides which metadata to keep if recover cannot tell which is newer: controller-ID, broker-ID, or a file of --from.
    /// A source that is known to continue it is used instead. Changes that only the other sources have are lost.
    #[arg(long, value_name = "NAME")]
    source: Option<String>,
    /// Continues without a broker whose disks are lost. Records that only it has are lost. Can be repeated.
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    without_broker: Vec<BrokerId>,
    /// Keeps the topics' retention and compaction configs, even if they may be outdated.
    #[arg(long)]
    keep_retention: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(super) fn refused(reason: impl std::fmt::Display) -> ToolError {
    ToolError(format!("{reason}.\nNothing was changed."))
}

pub(super) fn run(connection: &QuorumConnection, args: &RecoverArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let mut node = LocalNode::open(&args.node)?;
    node.controller()?;
    node.keep_stopped(&args.confirmation)?;
    let request = Request {
        cluster_id: node.cluster_id.clone(),
        without_brokers: args.without_broker.iter().copied().collect(),
        source: args.source.clone(),
        keeps_retention: args.keep_retention,
        zookeeper_connect: node.config.zookeeper_connect.clone(),
        now_ms: node.now_ms,
    };
    let mut damage = Vec::new();
    let own_log = node.read_controller(&mut damage)?;
    let own_broker = node.read_broker(&mut damage)?;
    preview::print_damage(&damage, out)?;

    writeln!(out, "Metadata of cluster {}:", node.cluster_id)?;
    let mut search = Search { sources: Vec::new(), out };
    for backup in own_log.clone().into_iter().chain(own_broker) {
        search.add_node(Place::ThisNode, "on this host", backup)?;
    }
    for path in &args.from {
        search.add_file(path, backup_file::read(path).map_err(in_file(path)).map_err(refused)?)?;
    }
    let chosen = ChosenConnectors::read(connection)?;
    block_on(async {
        let connectors = node.connectors(chosen).await?;
        search.ask_controllers(&connectors, node.controller_addresses(connection)?).await?;
        search.ask_brokers(&connectors, &connection.bootstrap_server, &node, &request).await
    })?;

    let sources = search.sources;
    let choice = choose(&sources, &request).map_err(refused)?;
    let rebuilt = rebuild(&choice, &request, random_uuid()).map_err(refused)?;
    let voters = dynamic_voters(&node, &choice)?;
    preview::print_plan(&choice, &request, &rebuilt, out)?;
    if !args.confirmation.execute {
        return Ok(writeln!(out, "\nNothing was changed. To recover, add: --execute --cluster {}", node.cluster_id)?);
    }

    preview::print_former_retention(&choice, &rebuilt, out)?;
    out.flush()?;
    let is_dynamic = voters.is_some();
    let config = node.raft_config();
    let log = RecoveredLog { image: &rebuilt.image, start: rebuilt.start, voters };
    let replaced = recovery::replace(&config, &backup::encode(own_log.as_slice()), Some(log), node.now_ms);
    let replaced = replaced.map_err(in_file(&config.metadata_log_dir))?;
    writeln!(out, "\nThe quorum is recovered. This controller's former files are in {}.", replaced.display())?;
    print_next_steps(&node, is_dynamic, undo::is_migration_open(&rebuilt.image), out)
}

fn print_next_steps(
    node: &LocalNode,
    is_dynamic: bool,
    is_migrating: bool,
    out: &mut impl Write,
) -> Result<(), ToolError> {
    let voters = &node.controller()?.controller_quorum_voters;
    writeln!(out, "Start this controller.")?;
    if !is_dynamic && voters.len() == 1 {
        return Ok(());
    }
    writeln!(out, "Run reset-controller on the other controllers that have a log, and start them.")?;
    match voters.get(&node.config.node_id).filter(|_| is_migrating && !node.config.is_kraft()) {
        Some(address) => writeln!(
            out,
            "Start those with empty disks with: --override controller.quorum.bootstrap.servers={address}"
        )?,
        None => writeln!(
            out,
            "Format those with empty disks, and start them:\n  \
             kedge storage format --cluster-id {} --config FILE --no-initial-controllers",
            quoted(&node.cluster_id)
        )?,
    }
    let last_step = match is_dynamic {
        true => "This controller is the only voter, so add them with add-controller.",
        false => "A leader is elected when a majority of the voters is running.",
    };
    Ok(writeln!(out, "{last_step}")?)
}

/// None for a static quorum. The directory IDs of the other voters may have changed, so a dynamic one begins with this controller alone.
fn dynamic_voters(node: &LocalNode, choice: &Choice<'_>) -> Result<Option<VoterSet>, ToolError> {
    let config = node.controller()?;
    if !choice.metadata.is_dynamic && !config.controller_quorum_voters.is_empty() {
        return Ok(None);
    }
    let image = &choice.image;
    if undo::is_migration_open(image) || !image.features.metadata_version_or_default().is_dynamic_quorum_supported() {
        return Err(refused("This metadata needs a static quorum. Set controller.quorum.voters"));
    }
    let directory_id = directory_id(&node.config).map_err(refused)?;
    let endpoint = own_endpoint(config).filter(|endpoint| !endpoint.is_wildcard() && directory_id != Uuid::ZERO);
    let endpoint = endpoint
        .ok_or_else(|| refused("A voter of a dynamic quorum needs an advertised listener and a directory.id"))?;
    Ok(Some(VoterSet::from_iter([Voter { id: config.node_id, directory_id, endpoint }])))
}

fn role(backup: &Backup) -> &'static str {
    if backup.broker.is_some() { "broker" } else { "controller" }
}

/// Collects backups, and prints a line for each.
struct Search<'a, W> {
    sources: Vec<Source>,
    out: &'a mut W,
}

impl<W: Write> Search<'_, W> {
    fn add_node(&mut self, place: Place, location: &str, backup: Backup) -> Result<(), ToolError> {
        self.add(place, location, format!("{}-{}", role(&backup), backup.node_id), backup)
    }

    fn add_file(&mut self, path: &Path, backups: Vec<Backup>) -> Result<(), ToolError> {
        let (path, has_both_roles) = (path.display(), backups.len() > 1);
        backups.into_iter().try_for_each(|backup| {
            let label = if has_both_roles { format!("{path}:{}", role(&backup)) } else { path.to_string() };
            self.add(Place::File, &format!("in {path} of {}", date_and_time(backup.created_ms)), label, backup)
        })
    }

    fn add(&mut self, place: Place, location: &str, label: String, backup: Backup) -> Result<(), ToolError> {
        // A backup of the quorum may have been taken from a broker.
        let role = if place == Place::File && backup.broker.is_none() { "node" } else { role(&backup) };
        let name = format!("{role} {} {location}", backup.node_id);
        writeln!(self.out, "  {name}: {}", preview::summary(&backup))?;
        let is_current = place != Place::File || !backup.broker.as_ref().is_some_and(|broker| broker.is_running);
        self.sources.push(Source { name, label, place, is_current, backup });
        Ok(self.out.flush()?)
    }

    async fn ask_controllers(&mut self, connectors: &Connectors, addresses: Vec<String>) -> Result<(), ToolError> {
        for (address, answer) in api::ask_all(&connectors.to_controllers, addresses).await {
            match answer {
                Ok(backup) => self.add_node(Place::RunningNode, &format!("at {address}"), backup)?,
                Err(error @ NoBackup::Unreachable(_)) => writeln!(self.out, "  the controller at {address}: {error}")?,
                Err(error) => {
                    return Err(refused(format!(
                        "The controller at {address} cannot be asked whether it has a leader: {error}. Stop it, and pass its \
                         metadata with --from"
                    )));
                }
            }
        }
        Ok(())
    }

    /// Each answer may have newer metadata, with more brokers.
    async fn ask_brokers(
        &mut self,
        connectors: &Connectors,
        bootstrap_servers: &[String],
        node: &LocalNode,
        request: &Request,
    ) -> Result<(), ToolError> {
        let mut addresses = BTreeSet::from_iter(bootstrap_servers.iter().cloned());
        let mut asked = BTreeSet::new();
        let mut of_other_programs = BTreeSet::new();
        loop {
            for (address, answer) in api::ask_all(&connectors.to_brokers, addresses).await {
                if matches!(answer, Err(NoBackup::OtherProgram)) {
                    of_other_programs.insert(address.clone());
                }
                match answer {
                    Ok(backup) => self.add_node(Place::RunningNode, &format!("at {address}"), backup)?,
                    Err(error) => writeln!(self.out, "  the broker at {address}: {error}")?,
                }
                asked.insert(address);
            }
            let choice = choose(&self.sources, request).map_err(refused)?;
            addresses = &addresses_to_ask(&choice, node, bootstrap_servers) - &asked;
            if addresses.is_empty() {
                let registrations = choice.image.cluster.brokers;
                for source in &mut self.sources {
                    let mut listeners =
                        registrations.get(&source.backup.node_id).into_iter().flat_map(|it| &it.listeners);
                    source.is_current |= listeners.any(|listener| of_other_programs.contains(&listener.address()));
                }
                return Ok(());
            }
        }
    }
}

/// The other registered brokers that have not answered, on the listener of the bootstrap servers.
fn addresses_to_ask(choice: &Choice<'_>, node: &LocalNode, bootstrap_servers: &[String]) -> BTreeSet<String> {
    let listener_of = |broker_id: &BrokerId| choice.brokers.get(broker_id)?.listener_name.as_ref();
    let brokers = &choice.image.cluster.brokers;
    let named = brokers.values().flat_map(|it| &it.listeners).find(|it| bootstrap_servers.contains(&it.address()));
    let listener_name = choice.brokers.keys().find_map(listener_of).or(named.map(|it| &it.listener_name));
    let listener_name = listener_name.unwrap_or(&node.config.inter_broker_listener_name);
    brokers
        .values()
        .filter(|broker| broker.broker_id != node.config.node_id && listener_of(&broker.broker_id).is_none())
        .filter_map(|broker| Endpoint::for_nodes(&broker.listeners, listener_name).map(Endpoint::address))
        .collect()
}
