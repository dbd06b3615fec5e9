//! `kedge rolling …`: restarts, reconfigures, upgrades or moves a cluster, one node at a time.
//!
//! These are the arguments. `kedge_plan::rolling` has the steps, and the rest is that of [`crate::migrate::run`].

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::{
    ArgGroup, Args, Subcommand, ValueEnum as _,
    builder::{PossibleValuesParser, TypedValueParser},
};
use kedge_admin::{logins::LoginArgs, places::Places};
use kedge_client::{
    servers,
    tool::{ToolError, block_on, in_file, read_properties},
};
use kedge_config::is_sensitive;
use kedge_files::names::run::INVENTORY_FILE;
use kedge_metadata_state::BrokerId;
use kedge_plan::{
    rolling::{self, Change},
    state::Direction,
    steps::Target,
    world::Failure,
};
use kedge_report::{exit_code::Exit, view};
use kedge_run::{
    driver::{
        self, Settings,
        topology::{self, Addresses},
    },
    inventory, kubernetes,
};

use crate::migrate::run::{self, RunOptions, StepOptions};

/// With another value for one of these, a node is no longer the one that its log directories and the cluster know, or it
/// writes data that it cannot read with the former value.
const FIXED_KEYS: [&str; 10] = [
    "authorizer.zookeeper.url",
    "broker.id",
    "controller.quorum.voters",
    "inter.broker.protocol.version",
    "log.message.format.version",
    "node.id",
    "password.encoder.secret",
    "process.roles",
    "zookeeper.connect",
    "zookeeper.metadata.migration.enable",
];

const EXIT_CODES: &str = "Exit codes: 0 done or possible, 3 refused or paused by a failure, 4 unknown outcome, 5 a step needs \
    approval. After a failure or an interruption, repeat the command.";
const INVENTORY: &str = "Examples:
  kedge rolling inventory --bootstrap-server kafka1:9092 --out cluster

The directory of a migration's plan has an inventory already.

Exit codes: 0 written, 4 could not read the cluster or write the file.";
const RESTART: &str = "Examples:
  # Check the hosts, and show the order
  kedge rolling restart cluster
  # Restart two nodes
  kedge rolling restart cluster --nodes 2,3 --execute --cluster MkU3OEVBNTcwNTJENDM2Qg";
const CONFIGURE: &str = "Examples:
  # Check the change on every host
  kedge rolling configure cluster --set num.replica.fetchers=4 --unset socket.send.buffer.bytes
  # Apply the settings in a file
  kedge rolling configure cluster --set-file new.properties --execute --cluster MkU3OEVBNTcwNTJENDM2Qg
  # Return to the former values
  kedge rolling configure cluster --back --execute --cluster MkU3OEVBNTcwNTJENDM2Qg";
const UPGRADE: &str = "Examples:
  # Upgrade the first node, after you have installed this version on every host
  kedge rolling upgrade cluster --execute --cluster MkU3OEVBNTcwNTJENDM2Qg
  # Upgrade the others
  kedge rolling upgrade cluster --execute --cluster MkU3OEVBNTcwNTJENDM2Qg --approve other-nodes
  # Return to the former version
  kedge rolling upgrade cluster --back --execute --cluster MkU3OEVBNTcwNTJENDM2Qg";
const MOVE: &str = "Examples:
  # Replace Kedge with Apache Kafka 4
  kedge rolling move cluster --to apache-4 --execute --cluster MkU3OEVBNTcwNTJENDM2Qg
  # Replace Apache Kafka with Kedge
  kedge rolling move cluster --to kedge --execute --cluster MkU3OEVBNTcwNTJENDM2Qg";

/// Arguments of `kedge rolling`.
#[derive(Debug, Subcommand)]
pub enum RollingCommand {
    /// Writes the inventory of a running cluster's hosts. Changes nothing in the cluster.
    #[command(after_help = INVENTORY)]
    Inventory(InventoryArgs),
    /// Restarts all nodes or some, one at a time. Without --execute, only checks the hosts and shows the order.
    #[command(after_help = format!("{RESTART}\n\n{EXIT_CODES}"))]
    Restart(RestartArgs),
    /// Changes keys in the nodes' properties files, and restarts each node. Without --execute, only checks the change
    /// on every host.
    #[command(after_help = format!("{CONFIGURE}\n\n{EXIT_CODES}"))]
    Configure(ConfigureArgs),
    /// Restarts the Kedge nodes on the version of this command, and asks for approval after the first. Without
    /// --execute, only checks the hosts and shows the steps.
    #[command(after_help = format!("{UPGRADE}\n\n{EXIT_CODES}"))]
    Upgrade(UpgradeArgs),
    /// Replaces Kedge with Apache Kafka 4 on every node of a KRaft cluster, or the reverse. Without --execute, only checks
    /// the hosts and shows the steps.
    #[command(after_help = format!("{MOVE}\n\n{EXIT_CODES}"))]
    Move(MoveArgs),
}

#[derive(Debug, Args)]
pub struct InventoryArgs {
    /// The addresses of some brokers, separated by commas.
    #[arg(long, value_name = "HOST:PORT")]
    bootstrap_server: String,
    /// The addresses of the controllers, if the brokers do not list them.
    #[arg(long, value_name = "HOST:PORT")]
    bootstrap_controller: Option<String>,
    /// Writes inventory.properties into this directory.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    #[command(flatten)]
    logins: LoginArgs,
}

#[derive(Debug, Args)]
struct DirArgs {
    /// The directory with inventory.properties, from kedge rolling inventory or kedge migrate plan.
    #[arg(value_name = "DIR")]
    dir: PathBuf,
    #[command(flatten)]
    options: RunOptions,
}

#[derive(Debug, Args)]
pub struct RestartArgs {
    #[command(flatten)]
    run: DirArgs,
    /// The IDs of the nodes, separated by commas. The default is all.
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    nodes: Vec<BrokerId>,
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("change").required(true).multiple(true))]
pub struct ConfigureArgs {
    #[command(flatten)]
    restart: RestartArgs,
    /// Sets a key. Repeat it for several.
    #[arg(long, value_name = "KEY=VALUE", group = "change")]
    set: Vec<String>,
    /// Sets the keys in this properties file. Passwords must come from here.
    #[arg(long, value_name = "FILE", group = "change")]
    set_file: Option<PathBuf>,
    /// Removes a key. Repeat it for several.
    #[arg(long, value_name = "KEY", group = "change")]
    unset: Vec<String>,
    /// Takes the latest change of the files back.
    #[arg(long, group = "change")]
    back: bool,
}

#[derive(Debug, Args)]
pub struct UpgradeArgs {
    #[command(flatten)]
    run: DirArgs,
    #[command(flatten)]
    steps: StepOptions,
}

#[derive(Debug, Args)]
pub struct MoveArgs {
    #[command(flatten)]
    run: DirArgs,
    /// What the nodes run at the end.
    #[arg(long, value_name = "PROGRAM", value_parser = move_targets())]
    to: Target,
    #[command(flatten)]
    steps: StepOptions,
}

/// No node is moved to Apache Kafka 3.
fn move_targets() -> impl TypedValueParser<Value = Target> {
    let values = [Target::Apache4, Target::Kedge].iter().filter_map(Target::to_possible_value);
    PossibleValuesParser::new(values).try_map(|name| Target::from_str(&name, false))
}

impl ConfigureArgs {
    /// The change, and its values.
    fn read(&self) -> Result<(Change, BTreeMap<String, String>), ToolError> {
        let mut values = BTreeMap::new();
        if let Some(path) = &self.set_file {
            let file = read_properties(path)?;
            // A value that the file has in UTF-8 is meant so, as one on the command line is.
            let entries = file.entries().iter().map(|it| (it.key.clone(), it.utf8.as_ref().unwrap_or(&it.value)));
            values.extend(entries.map(|(key, value)| (key, value.trim().to_owned())));
        }
        for setting in &self.set {
            let (key, value) =
                setting.split_once('=').ok_or_else(|| ToolError::new("--set needs the form KEY=VALUE"))?;
            if is_sensitive(key.trim()) {
                return Err(ToolError(format!(
                    "Pass {key} with --set-file, because other users can see a command line."
                )));
            }
            values.insert(key.trim().to_owned(), value.trim().to_owned());
        }
        let set: BTreeSet<String> = values.keys().cloned().collect();
        let unset: BTreeSet<String> = self.unset.iter().map(|key| key.trim().to_owned()).collect();
        let is_name =
            |key: &str| !key.is_empty() && key.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
        if !set.union(&unset).all(|key| is_name(key)) {
            // It may be a part of a password that was wrapped onto a line of its own.
            return Err(ToolError::new("A key may have only letters, digits and ._-"));
        }
        if let Some(key) = set.intersection(&unset).next() {
            return Err(ToolError(format!("{key} is both set and unset.")));
        }
        if let Some(key) = set.union(&unset).find(|key| FIXED_KEYS.contains(&key.as_str())) {
            return Err(ToolError(format!(
                "A rolling restart cannot change {key}. See \"Limits\" in docs/rolling.md."
            )));
        }
        let is_shared_address =
            |value: &String| !value.contains("${") && value.split(',').any(|it| !it.contains("://:"));
        if values.get("advertised.listeners").is_some_and(is_shared_address) && self.restart.nodes.len() != 1 {
            return Err(ToolError::new("Each node needs its own advertised.listeners. Name one node with --nodes."));
        }
        if set.is_empty() && unset.is_empty() && !self.back {
            return Err(ToolError::new("The file of --set-file has no key."));
        }
        Ok((Change::Configure { nodes: self.restart.nodes.iter().copied().collect(), set, unset }, values))
    }
}

fn failed(error: impl ToString) -> Failure {
    Failure::Failed(error.to_string())
}

/// It blocks, so it must not be called inside an async runtime.
pub fn main(command: &RollingCommand) -> ExitCode {
    let plain = |change| Ok((change, BTreeMap::new()));
    let (args, steps, change) = match command {
        RollingCommand::Inventory(args) => return inventory(args).code().into(),
        RollingCommand::Restart(RestartArgs { run, nodes }) => {
            (run, StepOptions::default(), plain(Change::Restart { nodes: nodes.iter().copied().collect() }))
        }
        RollingCommand::Configure(args) => (&args.restart.run, StepOptions::only_back(args.back), args.read()),
        RollingCommand::Upgrade(args) => (&args.run, args.steps.clone(), plain(Change::Upgrade)),
        RollingCommand::Move(args) => (&args.run, args.steps.clone(), plain(Change::Move { to: args.to })),
    };
    let mut settings = args.options.settings(&args.dir, &steps);
    let change = change.map(|(change, values)| {
        // The hosts know the former values.
        settings.new_values = if settings.options.direction == Direction::Back { BTreeMap::new() } else { values };
        change
    });
    let procedure =
        |settings: &Settings| driver::rolling_procedure(settings, &change.map_err(failed)?, args.options.cluster_id());
    run::execute(&args.options, &steps, &settings, procedure).code().into()
}

fn inventory(args: &InventoryArgs) -> Exit {
    match write_inventory(args, &args.out.join(INVENTORY_FILE)) {
        Ok(message) => {
            println!("{message}");
            Exit::Success
        }
        Err(error) => {
            eprintln!("{error}");
            Exit::NoAnswer
        }
    }
}

fn write_inventory(args: &InventoryArgs, path: &Path) -> Result<String, ToolError> {
    let controllers = args.bootstrap_controller.as_deref().map(servers::resolve).transpose()?.unwrap_or_default();
    let addresses = Addresses::of_servers(servers::resolve(&args.bootstrap_server)?, controllers);
    let mut places = Places::read(None, &args.logins)?;
    let (cluster_id, nodes) = block_on(topology::nodes(&mut places, &addresses, &[]))?;
    let mut procedure = rolling::for_survey(Change::Upgrade, cluster_id, &BTreeSet::new(), String::new());
    procedure.nodes = nodes;
    let text = kubernetes::inventory::template(&procedure).unwrap_or_else(|| inventory::template(&procedure));
    std::fs::create_dir_all(&args.out).map_err(in_file(&args.out))?;
    // An existing file has the operator's corrections.
    kedge_files::create_private_file(path, text.as_bytes()).map_err(in_file(path))?;
    Ok(format!(
        "cluster  {}\n{}wrote    {}\nCheck its hosts, units and paths. A broker that is down is not in it.",
        view::printable(&procedure.cluster_id),
        view::wrapped("nodes    ", &procedure.node_names(&procedure.node_ids())),
        path.display()
    ))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Cli {
        #[command(flatten)]
        args: ConfigureArgs,
    }

    fn read(line: &str) -> Result<(Change, BTreeMap<String, String>), String> {
        let cli = Cli::try_parse_from(format!("kedge dir {line}").split_whitespace()).map_err(|it| it.to_string())?;
        cli.args.read().map_err(|error| error.0)
    }

    #[test]
    fn a_password_comes_from_a_file_and_is_not_part_of_the_stored_change() {
        assert!(read("--set listener.name.a.ssl.key.password=hush").unwrap_err().contains("--set-file"));
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "\u{feff}ssl.key.password = hush\u{e9} \r\n").unwrap();
        let (change, values) = read(&format!("--set-file {} --set a=b=c --unset d", file.path().display())).unwrap();
        assert_eq!(format!("{values:?}"), "{\"a\": \"b=c\", \"ssl.key.password\": \"hush\u{e9}\"}");
        assert_eq!(change.to_string(), "kedge rolling configure --set a=... --set ssl.key.password=... --unset d");
    }

    #[test]
    fn a_change_that_makes_no_sense_is_refused() {
        for (line, reason) in [
            ("", "required"),
            ("--set a", "KEY=VALUE"),
            ("--set =1", "letters"),
            ("--set a=1 --unset a", "both"),
            ("--unset node.id", "cannot change node.id"),
            ("--set advertised.listeners=A://kafka1:9092", "--nodes"),
            ("--set-file /dev/null", "no key"),
        ] {
            assert!(read(line).unwrap_err().contains(reason), "{line}");
        }
        assert!(read("--back").is_ok());
    }
}
