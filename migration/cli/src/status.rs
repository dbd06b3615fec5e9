//! `kedge status`: the health of a cluster. `kedge_collector` asks the nodes, and `kedge_health` judges and presents their answers.

use std::{
    io::{IsTerminal as _, Write},
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use clap::Args;
use kedge_admin::{logins::LoginArgs, variables};
use kedge_client::{
    servers,
    tool::{ToolError, jvm_options},
};
use kedge_collector::{Target, ZooKeeperAccess};
use kedge_config::SecurityProtocol;
use kedge_health::{
    facts::{Given, Seed},
    status::Status,
    text,
};
use kedge_net::clock::SystemClock;
use kedge_plan::procedure::Node;
use kedge_report::{exit_code::Exit, view};
use kedge_run::directory::Directory;
use tokio::time::sleep;

use crate::output::{self, CLEAR, print_json};

/// The pause between two rounds of `--watch`.
const WATCH_PAUSE: Duration = Duration::from_secs(2);

/// The options that say which cluster to ask, and how to log in.
#[derive(Clone, Debug, Default, Args)]
pub struct ClusterArgs {
    /// Brokers to connect to, separated by commas. Any one that answers is enough.
    #[arg(long, value_name = "HOST:PORT")]
    pub bootstrap_server: Option<String>,
    /// KRaft controllers to connect to, separated by commas. Needed only if the brokers do not name them.
    #[arg(long, value_name = "HOST:PORT")]
    pub bootstrap_controller: Option<String>,
    /// The directory of a plan or of an inventory, which has the nodes' addresses. A plan also names the files to log in.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["bootstrap_server", "bootstrap_controller"])]
    pub plan: Option<PathBuf>,
    /// The ZooKeeper of Apache Kafka brokers, as this host reaches it [default: a broker's zookeeper.connect].
    #[arg(long, value_name = "CONNECT")]
    pub zookeeper: Option<String>,
    #[command(flatten)]
    pub logins: LoginArgs,
}

/// Arguments of `kedge status`.
#[derive(Clone, Debug, Args)]
#[command(arg_required_else_help = variables::get(variables::BOOTSTRAP_CONTROLLER).is_none())]
pub struct StatusArgs {
    #[command(flatten)]
    cluster: ClusterArgs,
    /// Repeats the check after a pause of two seconds, until it is interrupted. On a terminal, redraws the status in
    /// place.
    #[arg(long)]
    watch: bool,
    /// Prints the status as JSON. With --watch, prints one document per line.
    #[arg(long)]
    json: bool,
    /// How long a check may take. A node that has not answered after two thirds of it counts as down [default: 4.2].
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(2..=600))]
    timeout: Option<u64>,
}

/// Host names are resolved with each connection, so that a slow DNS server cannot delay the answer.
fn seeds(servers: Option<&str>) -> Result<Vec<Seed>, ToolError> {
    Ok(servers.map(servers::parse).transpose()?.into_iter().flatten().map(Seed::from).collect())
}

impl ClusterArgs {
    /// Reads the plan and the client files.
    ///
    /// # Errors
    /// No cluster is named, an address is invalid, or a file cannot be used.
    pub fn target(&self) -> Result<Target, ToolError> {
        let (given, logins, zookeeper) = match &self.plan {
            Some(dir) => self.of_plan(dir)?,
            None => (self.of_options()?, self.logins.clone(), None),
        };
        let word = |file: Option<PathBuf>| file.map(|file| view::quoted(&file.to_string_lossy()));
        let given = Given {
            command_config: word(logins.command_config()),
            controller_config: word(logins.controller_config()),
            ..given
        };
        let logins = logins.resolve()?;
        let protocol = logins.client_keys.get("security.protocol").and_then(SecurityProtocol::from_name);
        let zookeeper = zookeeper.unwrap_or_else(|| ZooKeeperAccess {
            connect: None,
            keys: logins.client_keys.clone(),
            jvm_options: jvm_options(),
        });
        Ok(Target {
            given,
            to_brokers: logins.brokers,
            to_controllers: logins.controllers,
            security_protocol: protocol.unwrap_or(SecurityProtocol::Plaintext),
            listener_name: None,
            zookeeper: Some(ZooKeeperAccess { connect: self.zookeeper.clone().or(zookeeper.connect), ..zookeeper }),
        })
    }

    fn of_options(&self) -> Result<Given, ToolError> {
        let variable = || variables::get(variables::BOOTSTRAP_CONTROLLER).filter(|_| self.bootstrap_server.is_none());
        let brokers = seeds(self.bootstrap_server.as_deref())?;
        let controllers = seeds(self.bootstrap_controller.clone().or_else(variable).as_deref())?;
        if brokers.is_empty() && controllers.is_empty() {
            return Err(ToolError::new(
                "no cluster specified: pass --bootstrap-server, --bootstrap-controller or --plan",
            ));
        }
        Ok(Given { expects_quorum: !controllers.is_empty(), brokers, controllers, ..Given::default() })
    }

    fn of_plan(&self, dir: &Path) -> Result<(Given, LoginArgs, Option<ZooKeeperAccess>), ToolError> {
        let directory = Directory::read(dir)?;
        let plan = directory.procedure();
        // The operator removes a node from the inventory when it leaves the cluster.
        let seeds = |listed: &[String], address_of: fn(&Node) -> &Option<String>| {
            let nodes =
                plan.nodes.iter().filter(|(id, _)| listed.is_empty() && directory.survey.nodes.contains_key(id));
            let planned =
                nodes.filter_map(|(id, node)| Some(Seed { id: Some(*id), address: address_of(node).clone()? }));
            planned.chain(listed.iter().cloned().map(Seed::from)).collect()
        };
        let given = Given {
            cluster_id: Some(plan.cluster_id.clone()),
            brokers: seeds(&directory.brokers, |node| &node.broker_address),
            controllers: seeds(&directory.controllers, |node| &node.voter_address),
            expects_quorum: !directory.controllers.is_empty(),
            ..Given::default()
        };
        let logins = kedge_run::driver::logins(&self.logins, dir, plan);
        // The broker's old file may be gone after the migration, when nothing needs its ZooKeeper settings any more.
        let from = plan.paths.from.as_deref().map(Path::new).filter(|file| file.exists()).map(Path::to_owned);
        let keys = kedge_client::tool::read_client_keys(from.or(logins.command_config()).as_deref())?;
        Ok((
            given,
            logins,
            Some(ZooKeeperAccess {
                connect: Some(plan.zookeeper.clone()).filter(|it| !it.is_empty()),
                keys,
                jvm_options: jvm_options(),
            }),
        ))
    }
}

/// Asks the cluster once, within five seconds.
pub async fn read(target: &Target) -> Status {
    kedge_collector::status(target, kedge_collector::TIMEOUT, &SystemClock).await
}

/// Runs the command, and returns the exit code of the process.
pub fn main(args: &StatusArgs) -> ExitCode {
    let mut out = std::io::stdout().lock();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let ended = runtime.map_err(ToolError::new).and_then(|runtime| {
        let ended = runtime.block_on(run(args, &mut out));
        // A lookup of a host name may still be waiting for its DNS server.
        runtime.shutdown_background();
        ended
    });
    output::exit_code(ended, Exit::NoAnswer, &mut out)
}

async fn run(args: &StatusArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let target = args.cluster.target()?;
    let timeout = args.timeout.map_or(kedge_collector::TIMEOUT, Duration::from_secs);
    let redraws = args.watch && std::io::stdout().is_terminal();
    loop {
        let status = kedge_collector::status(&target, timeout, &SystemClock).await;
        match (args.json, args.watch) {
            (true, true) => writeln!(out, "{}", status.to_json())?,
            (true, false) => print_json(out, &status)?,
            (false, true) if redraws => write!(out, "{CLEAR}{}", fitted(&text::screen(&status), terminal_rows()))?,
            (false, true) => writeln!(out, "{}", text::screen(&status))?,
            (false, false) => write!(out, "{}", text::screen(&status))?,
        }
        if !args.watch {
            return Ok(status.exit_code);
        }
        out.flush()?;
        sleep(WATCH_PAUSE).await;
    }
}

fn terminal_rows() -> Option<usize> {
    terminal_size::terminal_size().map(|(_, rows)| rows.0.into()).filter(|rows| *rows > 2)
}

/// Cuts a screen that is redrawn. Otherwise the worst problem, which comes first, would scroll out of sight.
fn fitted(screen: &str, rows: Option<usize>) -> String {
    match rows.filter(|rows| screen.lines().count() >= *rows) {
        Some(rows) => {
            String::from_iter(screen.split_inclusive('\n').take(rows - 2)) + "… (run it without --watch for the rest)\n"
        }
        None => screen.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_screen_that_is_redrawn_keeps_its_first_lines() {
        assert_eq!(fitted("1\n2\n3\n", Some(4)), "1\n2\n3\n");
        assert_eq!(fitted("1\n2\n3\n4\n", Some(4)), "1\n2\n… (run it without --watch for the rest)\n");
        assert_eq!(fitted("1\n2\n3\n4\n", None), "1\n2\n3\n4\n");
    }
}
