//! `kedge migrate plan`: recommends a route from ZooKeeper to KRaft, and writes a runbook and files for one cluster.
//!
//! `survey` reads the cluster, and `kedge_plan` decides the rest.

pub(super) mod survey;

use std::{
    collections::BTreeMap,
    io::Write,
    path::{Path, PathBuf},
};

use clap::Args;
use kedge_admin::kraft_properties::own_jaas_sections;
use kedge_client::tool::{ToolError, in_file, jvm_options, read_properties};
use kedge_config::{Properties, create_private_file, jvm_monitoring, kraft::NodeFile, quorum_voters};
use kedge_files::names::run::{INVENTORY_FILE, PLAN_FILE, RUNBOOK_FILE, SECRET_FILE};
use kedge_inspect::converted_file;
use kedge_metadata_state::BrokerId;
use kedge_net::random::{random_bytes, random_uuid};
use kedge_plan::{
    cluster::Cluster,
    files::{self, Inputs, Login},
    layout::{self, Layout, Paths},
    procedure::Procedure,
    refusals,
    routes::{Plan, Route},
    runbook, screen,
    steps::Target,
};
use kedge_report::exit_code::{CheckReport, Exit};
use kedge_run::{inventory, kubernetes};
use kedge_security::{Secret, sasl::jaas::jvm_property};

use super::ZooKeeperArgs;

const DEFAULT_BROKER_FILE: &str = "/etc/kafka/server.properties";
/// The system properties that the runbook exports. None of them is a secret, whereas other options may be.
const LOGIN_PROPERTIES: [&str; 5] = [
    "java.security.auth.login.config",
    "java.security.krb5.conf",
    "zookeeper.sasl.clientconfig",
    "zookeeper.sasl.client.username",
    "zookeeper.server.principal",
];

/// Arguments of `kedge migrate plan`.
#[derive(Clone, Debug, Args)]
pub struct PlanArgs {
    #[command(flatten)]
    cluster: ZooKeeperArgs,
    /// Plans this route instead of the recommended one.
    #[arg(long, value_name = "ROUTE")]
    route: Option<Route>,
    /// What the cluster runs at the end. The default is apache-3 on the route apache, and apache-4 on the others.
    #[arg(long, value_name = "PROGRAM", value_enum)]
    to: Option<Target>,
    /// Writes the plan for kedge migrate run, its inventory, runbook.md and the nodes' files into this directory, which must be new or empty.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// The future controllers, as in controller.quorum.voters. Required for the routes with separate controllers. For
    /// the others, the default is up to three of the brokers.
    #[arg(long, value_name = "ID@HOST:PORT,...", value_parser = quorum_voters, requires = "out")]
    voters: Option<BTreeMap<BrokerId, String>>,
    /// Where each broker has its properties file. {id} stands for the broker ID. The default is the path of --from, or
    /// else /etc/kafka/server.properties.
    #[arg(long, value_name = "PATH", requires = "out")]
    broker_file: Option<PathBuf>,
    /// Where separate controllers keep their metadata logs, each in a subdirectory.
    #[arg(long, value_name = "DIR", default_value = "/var/lib/kedge", requires = "out")]
    controller_dir: PathBuf,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
}

/// A secured cluster fails at the first of these that is missing, so that failure names all of them.
fn with_missing_logins(args: &PlanArgs, error: ToolError) -> ToolError {
    let needs = [
        (jvm_options().is_empty(), "KAFKA_OPTS, as the brokers have it, if ZooKeeper needs a login"),
        (args.cluster.logins().command_config().is_none(), "--command-config FILE, with the login of an administrator"),
        (args.cluster.from.is_none(), "--from FILE, with a broker's properties file"),
    ];
    let missing: String =
        needs.iter().filter(|(is_missing, _)| *is_missing).map(|(_, need)| format!("\n  {need}")).collect();
    if missing.is_empty() {
        error
    } else {
        ToolError(format!("{error}\nIf the cluster is secured, this command also needs:{missing}"))
    }
}

pub(super) async fn run(args: &PlanArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let (places, connect) = args.cluster.resolve()?;
    let mut cluster = survey::survey(&places, &connect).await.map_err(|error| with_missing_logins(args, error))?;
    let from = args.cluster.from.as_deref();
    let broker_file = from.map(read_properties).transpose()?;
    if let Some((path, properties)) = from.zip(broker_file.as_ref()) {
        cluster.refusals.extend(refusals::of_file(&path.display().to_string(), properties));
        cluster.local_monitoring.insert("the file of --from", jvm_monitoring::in_settings(|key| properties.get(key)));
        // If the file cannot be read here, the refusal above says why.
        if let Ok(file) = NodeFile::read(properties) {
            cluster.problems.extend(converted_file::problems(file.review(&own_jaas_sections())));
        }
    }
    let in_environment = jvm_monitoring::in_environment(|name| std::env::var(name).ok());
    cluster.local_monitoring.insert("the environment of kedge migrate plan", in_environment);
    let mut plan = Plan::for_target(&cluster, args.route, args.to);
    if let Some(directory) = args.out.as_deref().filter(|_| !plan.is_blocked()) {
        write_files(args, directory, &cluster, broker_file.as_ref(), &mut plan)?;
    }
    write!(out, "{}", CheckReport::new(plan.exit_code, &plan).text(args.json, |plan| screen::screen(plan)))?;
    Ok(plan.exit_code)
}

fn write_files(
    args: &PlanArgs,
    directory: &Path,
    cluster: &Cluster,
    broker_file: Option<&Properties>,
    plan: &mut Plan,
) -> Result<(), ToolError> {
    let from = args.cluster.from.as_deref();
    let command_config = args.cluster.logins().command_config();
    let paths = Paths {
        plan: absolute(directory)?,
        broker_file: absolute(args.broker_file.as_deref().or(from).unwrap_or(Path::new(DEFAULT_BROKER_FILE)))?,
        controller_dir: absolute(&args.controller_dir)?,
        from: from.map(absolute).transpose()?,
        command_config: command_config.as_deref().map(absolute).transpose()?,
        login_options: login_options(&jvm_options())?,
    };
    let layout = Layout::new(cluster, plan.route, plan.target, args.voters.clone(), paths).map_err(ToolError::new)?;
    plan.set_layout(&layout);
    let client_file = command_config.as_deref().map(read_properties).transpose()?;
    let inputs = Inputs { broker_file, client_file: client_file.as_ref(), login: random_login() };
    let mut files = files::files(&layout, &inputs).map_err(ToolError::new)?;
    let runbook = runbook::runbook(&layout, plan, &files);
    files.texts.insert(RUNBOOK_FILE.to_owned(), runbook);
    let procedure = Procedure::new(&layout, &files, random_uuid().to_string());
    let hosts = kubernetes::inventory::template(&procedure).unwrap_or_else(|| inventory::template(&procedure));
    files.texts.insert(INVENTORY_FILE.to_owned(), hosts);
    files.texts.insert(PLAN_FILE.to_owned(), serde_json::to_string_pretty(&procedure).map_err(ToolError::new)?);

    std::fs::create_dir_all(directory)
        .map_err(|error| in_file(directory)(format!("cannot create the directory: {error}")))?;
    // The files of two plans must not mix, and nodes may be running with the earlier ones.
    if std::fs::read_dir(directory).map_err(in_file(directory))?.next().is_some() {
        return Err(in_file(directory)("the directory is not empty; nothing was written"));
    }
    for (name, text) in files.texts {
        let path = directory.join(name);
        std::fs::write(&path, text).map_err(in_file(&path))?;
        plan.written.push(path.display().to_string());
    }
    if let Some(secret) = files.secret {
        let path = directory.join(SECRET_FILE);
        create_private_file(&path, secret.reveal().as_bytes()).map_err(in_file(&path))?;
        plan.written.push(path.display().to_string());
    }
    plan.to_do = files.to_do;
    Ok(())
}

/// The generated user becomes a super user, so its name is random to avoid matching an existing user.
fn random_login() -> Login {
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
    Login { user: format!("kraft-{}", hex(&random_bytes::<4>())), password: Secret::new(hex(&random_bytes::<24>())) }
}

/// The [`LOGIN_PROPERTIES`] among the options of a JVM, with absolute paths.
fn login_options(jvm_options: &str) -> Result<Vec<String>, ToolError> {
    let set = LOGIN_PROPERTIES.into_iter().filter_map(|name| Some((name, jvm_property(jvm_options, name)?)));
    let options = set.map(|(name, value)| {
        // Java also accepts a URL, a reference to another property, or a second equals sign. Such values are left unchanged.
        let is_path = name.starts_with("java.") && !value.is_empty() && !value.contains([':', '$', '=']);
        Ok(format!("-D{name}={}", if is_path { absolute(Path::new(&value))? } else { value }))
    });
    options.collect()
}

/// The absolute path for the runbook. It must be safe to use in a line of Markdown and in a config provider reference.
fn absolute(path: &Path) -> Result<String, ToolError> {
    let text = std::path::absolute(path).map_err(in_file(path))?.into_os_string().into_string().ok();
    let is_plain =
        |text: &String| !text.replace(layout::ID, "").contains(|c: char| c.is_control() || "`:{}".contains(c));
    text.filter(is_plain).ok_or_else(|| in_file(path)("use a UTF-8 path without control characters, ` : { and }"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_runbook_gets_no_secret_among_the_jvm_options() {
        let jaas = "-Djava.security.auth.login.config=/etc/kafka/jaas.conf";
        let options = login_options(&format!("{jaas} -Dzookeeper.ssl.keyStore.password=hunter2")).unwrap();
        assert_eq!(options, [jaas]);
    }

    /// The login options are the default of `controller.kafka.opts`, and a controller may share a broker's host.
    #[test]
    fn a_separate_controller_does_not_get_the_ports_of_a_broker() {
        let options = "-javaagent:/jmx_prometheus.jar=7071:/rules.yml -Dcom.sun.management.jmxremote.port=9999";
        assert!(login_options(options).unwrap().is_empty());
    }
}
