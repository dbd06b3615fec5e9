//! Finds out where a node on this host has its settings and its logs, and collects its part of a support bundle. It writes nothing.
//!
//! It has to work while the node, its service manager or a disk is down. So each step has a time limit, and a failed one is only a gap.
//! Every path that the node's process or its files name is read with the node's own permissions, so that a node cannot make root read
//! for it. `output` reads what the node has printed, which only its service manager may have.

mod output;

use std::{
    fs::File,
    os::{fd::AsFd as _, unix::fs::MetadataExt as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use kedge_files::names::run::{
    APACHE_4_FILE, KRAFT_3_FILE, KRAFT_FILE, LAUNCH_FILE, MIGRATION_FILE, OUTPUT_FILE, PROCESS_FILE, PROTOCOL_FILE,
    SELF_CONTAINED_FILE, UPGRADE_FILE,
};
use kedge_plan::{state::Process, steps::Setup};
use kedge_support::{
    collection::{Collection, Gathered},
    limits::{Limits, within},
    node::{self, Program},
    redact::Content,
    settings::Variables,
};
use rustix::{
    process::geteuid,
    thread::{LinkNameSpaceType, move_into_link_name_space},
};
use serde_json::{Value, json};

use self::output::Manager;
use super::{
    HostError,
    command_line::LOG_FILES_DIR_VARIABLE,
    files::read_optional,
    node::Node,
    pod,
    process::NodeProcess,
    processes, script, service_user,
    store::{Store, Stored},
};
use crate::{
    inventory::Service,
    protocol::{Assignment, Launch, PodView, SupportRequest, VERSION},
};

/// Where `kafka-server-start.sh -daemon` sends the output.
const DAEMON_OUTPUT: &str = "kafkaServer.out";
const PREVIOUS_DAEMON_OUTPUT: &str = "kafkaServer.out.previous";
/// The directory and the unit of the Debian package.
const PACKAGE: (&str, &str) = ("/etc/kedge", "kedge.service");

/// A node that the operator has named by its properties file. The other fields replace what its process would tell.
#[derive(Clone)]
pub struct LocalNode {
    pub file: PathBuf,
    pub log_file: Option<PathBuf>,
    pub log_files_dir: Option<PathBuf>,
    pub unit: Option<String>,
}

/// What is known about a node before its files are read.
#[derive(Default)]
struct Found {
    node: node::Node,
    process: Option<NodeProcess>,
    /// It has the node's user.
    launch: Option<Launch>,
    manager: Option<Manager>,
    state: Value,
    /// A separate controller that no run has started.
    is_only_planned: bool,
    gathered: Gathered,
}

pub fn collect_local(local: LocalNode, limits: Limits) -> Collection {
    let search = move || {
        let mut found = Found::default();
        let file = std::path::absolute(&local.file).unwrap_or(local.file);
        // The stock distribution has `config` and `logs` side by side.
        found.node.log_files_dir =
            file.ancestors().nth(2).filter(|home| home.join("libs").is_dir()).map(|home| home.join("logs"));
        found.manager = file.starts_with(PACKAGE.0).then(|| Manager::Systemd(PACKAGE.1.to_owned()));
        found.node.file = Some(file.clone());
        let process = find_process(|process| runs_with(process, &file));
        found.take_process(process);
        found.manager = local.unit.map(Manager::Systemd).or(found.manager);
        let absolute = |path: Option<PathBuf>| std::path::absolute(path?).ok();
        if let Some(dir) = absolute(local.log_files_dir) {
            found.gathered.or_miss(dir.display(), dir.metadata());
            found.node.log_files_dir = Some(dir);
        }
        if let Some(log) = absolute(local.log_file) {
            found.gathered.or_miss(log.display(), log.metadata());
            found.node.log_files = vec![("main.log", log)];
        }
        found
    };
    let collect = move || within(limits.step, search).map(|found| found.collect(limits));
    within(limits.source(), collect).flatten().unwrap_or_else(|error| Collection::missing("everything", error))
}

pub(super) fn answer(SupportRequest { assignment, limits, pod }: SupportRequest) -> Collection {
    let (assigned, is_new) = (assignment.clone(), assignment.node.is_new());
    let mut found = match within(limits.step, move || Found::of_assignment(&assigned, pod)) {
        Ok(found) => found,
        Err(error) => return Collection::missing("everything", format!("reading the node's directory: {error}")),
    };
    if assignment.host.service != Service::Pod {
        match within(limits.step, move || Node::open(for_latest_run(assignment)?)?.inspect()) {
            Ok(Ok(status)) => {
                found.state["run"] = json!(status);
                found.is_only_planned = is_new && status.intent.is_none();
                // A node that is starting has not locked its log directories yet.
                if let (None, Process::Running(_, id)) = (&found.process, status.process) {
                    found.take_process(NodeProcess::find(&[id.pid]));
                }
            }
            Ok(Err(error)) => found.gathered.miss("the state of its service", error),
            Err(error) => found.gathered.miss("the state of its service", error),
        }
    }
    found.collect(limits)
}

/// A rolling operation is later than any migration whose state is still on the host.
fn for_latest_run(assignment: Assignment) -> Result<Assignment, HostError> {
    Ok(match Store::open(&assignment)?.read_latest()?.and_then(|stored| stored.rolling) {
        Some(record) => Assignment {
            plan_id: record.procedure.id.clone(),
            node: record.procedure.nodes.get(&assignment.node_id).cloned().unwrap_or_default(),
            rolling: Some(Box::new(record.procedure)),
            settings: Default::default(),
            ..assignment
        },
        None => assignment,
    })
}

pub(crate) fn gather_pod_view(view: PodView) -> Gathered {
    let mut gathered = Gathered::default();
    view.variables.iter().for_each(|(name, value)| gathered.secrets.learn_variable(name, value));
    gathered.add("pod.json", "kubectl get", Content::Json(view.state));
    for (name, origin, tail) in view.logs {
        gathered.add(format!("logs/{name}"), origin, Content::Log(tail));
    }
    view.gaps.into_iter().for_each(|(what, cause)| gathered.miss(what, cause));
    gathered
}

fn find_process(is_wanted: impl Fn(&NodeProcess) -> bool) -> Result<Option<NodeProcess>, HostError> {
    let nodes = NodeProcess::all(&processes::all()?)?;
    Ok(nodes.into_iter().filter(is_wanted).min_by_key(|process| process.id().start_ticks))
}

/// The path can differ, in a container or behind a link.
fn runs_with(process: &NodeProcess, file: &Path) -> bool {
    let identity = |path: &Path| path.metadata().ok().map(|it| (it.dev(), it.ino()));
    let own = process.properties_file().map(|path| format!("/proc/{}/root{}", process.id().pid, path.display()));
    own.and_then(|path| identity(Path::new(&path))).is_some_and(|own| Some(own) == identity(file))
}

/// A field of one of the JSON files in the node's directory.
fn recorded(path: &Path, pointer: &str) -> Option<Value> {
    serde_json::from_str::<Value>(&read_optional(path).ok()??).ok()?.pointer(pointer).cloned()
}

impl Found {
    fn of_assignment(assignment: &Assignment, pod: Option<PodView>) -> Found {
        let mut found = Found::default();
        let (node_dir, files_dir) = (assignment.node_dir(), assignment.files_dir());
        found.node.other_files =
            [UPGRADE_FILE, PROTOCOL_FILE, MIGRATION_FILE, KRAFT_3_FILE, KRAFT_FILE, SELF_CONTAINED_FILE, APACHE_4_FILE]
                .map(|name| (name, files_dir.join(name)))
                .into();
        if let Some(view) = pod {
            found.gathered = gather_pod_view(view);
            let saved = recorded(&node_dir.join(LAUNCH_FILE), "").and_then(|it| serde_json::from_value(it).ok());
            found.take_original(saved);
            found.take_process(pod::find_broker());
            return found;
        }
        found.manager = match &assignment.host.service {
            Service::Systemd { unit } => Some(Manager::Systemd(unit.clone())),
            Service::Docker { container, .. } => Some(Manager::Docker(container.clone())),
            Service::Hook { .. } | Service::Pod => None,
        };
        let stored = Store::open(assignment).and_then(|store| Ok((store.read_migration()?, store.read_latest()?)));
        let (stored, latest) = found.gathered.or_miss("the state of the run", stored).unwrap_or_default();
        let stored = stored.unwrap_or_default();
        if !stored.journal.is_empty() {
            found.gathered.add("journal.json", node_dir.display(), Content::Json(json!(stored.journal)));
        }
        found.state["run"] = json!({"intent": stored.intent, "is_restarting": stored.is_restarting});
        let setup = stored.setup();
        found.take_original(stored.launch);
        if setup > Setup::Stopped {
            found.node.file = Some(files_dir.join(script::file_name(setup)));
            found.node.overrides.clear();
            if let Some(launch) = &found.launch {
                found.take_variables(script::environment(assignment, launch, setup));
            }
        } else if found.launch.is_none() && assignment.node.is_broker() && !assignment.host.service.has_images() {
            found.node.file = Some(assignment.node.broker_file.clone().into());
            found.node.log_files_dir = Some(assignment.host.kafka_home.join("logs"));
        }
        if let Some(Stored { rolling: Some(record), journal, launch, .. }) = latest {
            // Its record also has the node's former settings and command line, which stay on the host.
            let operation = json!({"operation": record.procedure.rolling, "journal": journal});
            found.gathered.add("rolling.json", node_dir.display(), Content::Json(operation));
            found.take_original(launch.filter(|_| found.launch.is_none()));
        }
        found.take_process(find_process(|process| process.is_node_of(assignment)));
        if found.process.is_none() {
            let original = recorded(&node_dir.join(PROCESS_FILE), "/original/output/path");
            found.node.log_files.extend(original.and_then(|path| Some(("main.log", path.as_str()?.into()))));
            found.node.log_files.push((OUTPUT_FILE, files_dir.join(OUTPUT_FILE)));
        }
        found
    }

    fn take_variables(&mut self, variables: Variables) {
        let named = [LOG_FILES_DIR_VARIABLE, "LOG_DIR"].iter().find_map(|name| variables.get(*name));
        self.node.log_files_dir =
            named.filter(|dir| !dir.is_empty()).map(PathBuf::from).or(self.node.log_files_dir.take());
        self.node.variables = variables;
    }

    /// Takes what a run has saved about the original process. It stands in for a process that is down.
    fn take_original(&mut self, launch: Option<Launch>) {
        self.node
            .other_files
            .extend(launch.iter().filter_map(|it| Some(("original.properties", it.properties_file.clone()?))));
        if let Some(launch) = launch {
            launch
                .environment
                .iter()
                .for_each(|(name, value)| self.gathered.secrets.learn_variable_if_secret(name, value));
            self.node.view.working_dir = launch.working_dir.clone();
            self.node.file = launch.properties_file.clone();
            self.node.overrides = launch.overrides.clone();
            self.take_variables(launch.environment.clone());
            self.launch = Some(launch);
        }
    }

    /// What the process tells replaces what was known.
    fn take_process(&mut self, process: Result<Option<NodeProcess>, HostError>) {
        let Some(process) = self.gathered.or_miss("its process", process).flatten() else { return };
        let (pid, line) = (process.id().pid, &process.command_line);
        let Some(launch) = self.gathered.or_miss("its process", process.launch()) else { return };
        if processes::is_in_container(pid) {
            let root = self.gathered.or_miss("its container", File::open(format!("/proc/{pid}/root")));
            let Some(root) = root else { return };
            self.node.view.root = Some(Arc::new(root.into()));
        }
        let words = &process.info.words;
        let log_file = words.iter().zip(&words[1..]).find(|(word, _)| *word == "--log-file").map(|(_, value)| &**value);
        let log_file = log_file.or_else(|| words.iter().find_map(|word| word.strip_prefix("--log-file=")));
        self.node.log_files = log_file.map(|path| ("main.log", path.into())).into_iter().collect();
        self.node.view.working_dir = processes::link(pid, "cwd").unwrap_or_default();
        self.node.program = Some(if line.is_java { Program::ApacheKafka } else { Program::Kedge });
        self.node.file = process.properties_file();
        self.node.overrides = launch.overrides.clone();
        self.take_variables(launch.environment.clone());
        self.node.command_line = words.join(" ");
        self.manager = self.manager.take().or_else(|| Manager::of_process(pid, &launch));

        let mut jars = line.class_path.iter().chain(launch.environment.get("CLASSPATH")).flat_map(|it| it.split(':'));
        let jar = jars.find(|jar| line.is_java && jar.rsplit('/').next().is_some_and(|it| it.starts_with("kafka_")));
        self.state["process"] = json!({
            "pid": pid,
            "program": processes::link(pid, "exe"),
            "kafka_jar": jar,
            "kafka_libraries": launch.libraries_dir,
        });
        let facts = ["status", "limits"].map(|name| processes::read(pid, name).ok().flatten().unwrap_or_default());
        self.gathered.add("process.txt", format!("/proc/{pid}"), Content::Text(facts.concat()));
        (self.process, self.launch) = (Some(process), Some(launch));
    }

    fn collect(self, limits: Limits) -> Collection {
        let Found { mut node, process, launch, manager, mut state, is_only_planned, mut gathered } = self;
        state["kedge_on_host"] = VERSION.into();
        state["kernel"] = rustix::system::uname().release().to_string_lossy().into();
        gathered.add("state.json", "the host", Content::Json(state));
        if is_only_planned && process.is_none() {
            return gathered.redact();
        }

        let printed = process.as_ref().filter(|it| it.output_file().is_ok_and(|file| file.is_some()));
        let printed = printed.map(|process| process.id().pid);
        let daemon_files = [PREVIOUS_DAEMON_OUTPUT].into_iter().chain(printed.is_none().then_some(DAEMON_OUTPUT));
        node.log_files.extend(daemon_files.filter_map(|name| Some((name, node.log_files_dir.as_ref()?.join(name)))));
        gathered.step("the node's output", limits.step, move |part| output::gather(printed, manager, limits, part));

        // A thread's user and network end with it. The threads that it starts inherit both.
        let as_node = std::thread::spawn(move || {
            if let Some(process) = &process
                && gathered.or_miss("the node's network", enter_network(process.id().pid)).is_none()
            {
                node.program = None;
            }
            let user = launch.iter().filter(|_| geteuid().is_root()).try_for_each(service_user::become_user);
            match user {
                Ok(()) => node.gather(limits, &mut gathered),
                Err(error) => return Collection::missing("everything", error),
            }
            gathered.redact()
        });
        as_node.join().expect("a panic has been printed")
    }
}

/// The admin port of a node in a container is on the container's own loopback address.
fn enter_network(pid: u32) -> std::io::Result<()> {
    if processes::link(pid, "ns/net") == processes::link(std::process::id(), "ns/net") {
        return Ok(());
    }
    let namespace = File::open(format!("/proc/{pid}/ns/net"))?;
    Ok(move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?)
}
