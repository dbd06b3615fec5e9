//! `kedge support-bundle`: the arguments and the output. `kedge_support` reads and redacts the sources, which run side by side.

use std::{
    collections::BTreeSet,
    io::{self, Write},
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use clap::{ArgGroup, Args};
use kedge_admin::logins::LoginArgs;
use kedge_client::{servers, tool::ToolError};
use kedge_net::clock::{Clock as _, SystemClock};
use kedge_plan::files::upgrade_file_name;
use kedge_report::{exit_code::Exit, format::date_and_time, view};
use kedge_run::{
    directory::Directory,
    support::{LocalNode, collect_hosts, collect_local},
};
use kedge_support::{
    archive::{Archive, EXTENSION, INDEX_FILE, Index},
    cluster::{Nodes, Role},
    collection::{Collection, Gathered},
    limits::{Limits, block_on},
    plan,
    redact::Content,
    settings,
};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::{
    output::{exit_code, print_json},
    status::ClusterArgs,
};

const STATUS: &str = "the status";

/// Arguments of `kedge support-bundle`.
#[derive(Clone, Debug, Args)]
#[command(group(ArgGroup::new("sources").args(["bootstrap_server", "bootstrap_controller", "plan", "config"]).required(true).multiple(true)))]
pub struct SupportBundleArgs {
    #[command(flatten)]
    cluster: ClusterArgs,
    /// The properties file of a node on this host. Adds its settings, logs and metrics.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// With --config, for a node that is down: its main log.
    #[arg(long, value_name = "FILE", requires = "config")]
    log_file: Option<PathBuf>,
    /// With --config, for a node that is down: the directory of its server.log.
    #[arg(long, value_name = "DIR", requires = "config")]
    log_files_dir: Option<PathBuf>,
    /// With --config, for a node that is down: the systemd unit whose journal has its log.
    #[arg(long, value_name = "UNIT", requires = "config")]
    unit: Option<String>,
    /// The archive. It must not exist [default: kedge-support-TIME.tar.gz].
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// How much of the end of each log to include, up to 64.
    #[arg(long, value_name = "MIB", default_value_t = 4, value_parser = clap::value_parser!(u8).range(1..=64))]
    log_mb: u8,
    /// How long one request, program or group of files may take. A host or the cluster may take six times as long.
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u16).range(2..=600))]
    timeout: u16,
    /// Prints the archive's index as JSON.
    #[arg(long)]
    json: bool,
}

/// What the sources share.
struct Bundle<'a> {
    args: &'a SupportBundleArgs,
    /// None also if the plan cannot be read.
    plan: Option<(&'a Path, Directory)>,
    logins: LoginArgs,
    limits: Limits,
    archive: Mutex<Archive>,
}

/// `version` is that of this program. It blocks, so it must not be called inside an async runtime.
pub fn main(args: &SupportBundleArgs, version: &str) -> ExitCode {
    let mut out = io::stdout().lock();
    exit_code(run(args, version, &mut out), Exit::Blocked, &mut out)
}

fn run(args: &SupportBundleArgs, version: &str, out: &mut impl Write) -> Result<Exit, ToolError> {
    let now_ms = SystemClock.now_ms();
    let time = date_and_time(now_ms).replace(['-', ':'], "").replace(' ', "-");
    let path = args.output.clone().unwrap_or_else(|| format!("kedge-support-{time}{EXTENSION}").into());
    let limits = Limits { step: Duration::from_secs(args.timeout.into()), log_bytes: usize::from(args.log_mb) << 20 };

    let mut own = Gathered::default();
    let plan = args
        .cluster
        .plan
        .as_deref()
        .and_then(|dir| Some((dir, own.or_miss("the hosts of the plan", Directory::read(dir))?)));
    let logins = plan.as_ref().map_or_else(
        || args.cluster.logins.clone(),
        |(dir, it)| kedge_run::driver::logins(&args.cluster.logins, dir, it.procedure()),
    );
    let mut files: Vec<PathBuf> = [logins.command_config(), logins.controller_config()].into_iter().flatten().collect();
    files.extend(args.cluster.plan.iter().flat_map(|dir| plan::SECRET_FILES.map(|name| dir.join(name))));
    files.extend(plan.iter().filter_map(|(_, it)| it.procedure().paths.from.as_ref().map(PathBuf::from)));
    files.extend(args.config.clone());
    own.step("the passwords of the client files", limits.step, move |part| {
        let variables = std::env::vars_os().filter_map(|(name, it)| name.into_string().ok().zip(it.into_string().ok()));
        settings::learn_own(files.iter().map(PathBuf::as_path), &variables.collect(), part);
    });
    let mut archive = Archive::create(&path, &own.secrets, version, now_ms).map_err(ToolError::new)?;
    archive.add("", own.redact());

    let bundle = Bundle { args, plan, logins, limits, archive: Mutex::new(archive) };
    std::thread::scope(|scope| {
        scope.spawn(|| bundle.add_status());
        scope.spawn(|| bundle.add_nodes(Role::Broker));
        scope.spawn(|| bundle.add_nodes(Role::Controller));
        scope.spawn(|| bundle.add_local_node());
        scope.spawn(|| bundle.add_plan());
        scope.spawn(|| bundle.add_hosts());
    });
    let index = bundle.archive.into_inner().finish().map_err(ToolError::new)?;
    if args.json {
        print_json(out, &document(&path, &index))?;
    } else {
        out.write_all(summary(&path, &index).as_bytes())?;
    }
    Ok(match (index.files.is_empty(), index.missing.is_empty()) {
        (true, _) => Exit::NoAnswer,
        (false, false) => Exit::WarningsOnly,
        (false, true) => Exit::Success,
    })
}

impl Bundle<'_> {
    fn add(&self, source: &str, collection: Collection) {
        self.archive.lock().add(source, collection);
    }

    fn add_status(&self) {
        let (cluster, timeout) = (self.args.cluster.clone(), self.limits.step);
        // An environment variable could name another cluster than that of --config.
        if cluster.plan.is_none() && cluster.bootstrap_server.is_none() && cluster.bootstrap_controller.is_none() {
            return self
                .add("", Collection::missing(STATUS, "add --bootstrap-server, --bootstrap-controller or --plan"));
        }
        let mut gathered = Gathered::default();
        gathered.step(STATUS, self.limits.source(), move |part| {
            let Some(target) = part.or_miss(STATUS, cluster.target()) else { return };
            let status = block_on(kedge_collector::status(&target, timeout, &SystemClock));
            let Some(status) = part.or_miss(STATUS, status) else { return };
            part.add("status.txt", "kedge status", Content::Text(kedge_health::text::screen(&status)));
            part.add("status.json", "kedge status --json", Content::Json(json!(status)));
        });
        self.add("", gathered.redact());
    }

    /// The hosts of a plan supply the metrics of all nodes, and the settings of its controllers, which may not exist yet.
    fn add_nodes(&self, role: Role) {
        let ClusterArgs { bootstrap_server, bootstrap_controller, .. } = &self.args.cluster;
        let given = if role == Role::Broker { bootstrap_server } else { bootstrap_controller };
        // The status reports an invalid address.
        let mut bootstrap = given.as_deref().and_then(|it| servers::parse(it).ok()).unwrap_or_default();
        bootstrap.extend(self.plan.iter().filter(|_| role == Role::Broker).flat_map(|(_, it)| it.bootstrap_servers()));
        if bootstrap.is_empty() {
            return;
        }
        // The controllers' file may refer to a file on another host.
        let logins = if role == Role::Broker {
            LoginArgs::for_brokers(self.logins.command_config())
        } else {
            self.logins.clone()
        };
        let (limits, asks_for_metrics) = (self.limits, self.plan.is_none());
        let mut gathered = Gathered::default();
        gathered.step("everything", limits.source(), move |part| {
            let Some(logins) = part.or_miss("everything", logins.resolve()) else { return };
            let connector = if role == Role::Broker { logins.brokers } else { logins.controllers };
            let nodes = Nodes { role, bootstrap, connector, asks_for_metrics, limits };
            let found = part.or_miss("everything", block_on(nodes.gather()));
            part.extend(found.unwrap_or_default());
        });
        self.add("cluster", gathered.redact());
    }

    fn add_local_node(&self) {
        let SupportBundleArgs { config: Some(file), log_file, log_files_dir, unit, .. } = self.args.clone() else {
            return;
        };
        self.add("local", collect_local(LocalNode { file, log_file, log_files_dir, unit }, self.limits));
    }

    fn add_plan(&self) {
        let (Some(dir), limits) = (self.args.cluster.plan.clone(), self.limits) else { return };
        let nodes = self.plan.iter().flat_map(|(_, it)| &it.procedure().nodes);
        let files = nodes.flat_map(|(id, node)| {
            [node.settings_file.clone(), (!node.upgrade_lines.is_empty()).then(|| upgrade_file_name(*id))]
        });
        let names: BTreeSet<String> = files.flatten().collect();
        let mut gathered = Gathered::default();
        gathered.step("everything", limits.step, move |part| plan::gather(&dir, &names, limits, part));
        self.add("plan", gathered.redact());
    }

    fn add_hosts(&self) {
        let Some((dir, directory)) = &self.plan else { return };
        let deliver = |id, collection| self.add(&format!("hosts/node-{id}"), collection);
        if let Err(error) = collect_hosts(dir, directory.procedure(), self.limits, deliver) {
            self.add("hosts", Collection::missing("everything", error));
        }
    }
}

/// What `--json` prints.
pub(crate) fn document(path: &Path, index: &Index) -> Value {
    let mut document = json!(index);
    document["archive"] = path.to_string_lossy().into();
    document
}

fn summary(path: &Path, index: &Index) -> String {
    let mut text = String::new();
    if !index.missing.is_empty() {
        text += "Not collected:\n";
        for missing in &index.missing {
            let source = if missing.source.is_empty() { String::new() } else { format!("{}: ", missing.source) };
            text += &format!("  {}\n", view::printable(format!("{source}{}", missing.what)));
            text += &view::wrapped("    ", &view::printable(missing.cause.replace('\n', " ")));
        }
        text += "\n";
    }
    let files = view::counted(index.files.len(), "files");
    text += &format!("Wrote {}, with {files} and their list in {INDEX_FILE}.\n", view::printable(path.display()));
    text + "Secrets are hidden. The names of hosts, topics, groups and users are not.\n"
}
