//! The driver for a broker in a Docker container, with or without Compose.
//!
//! A container cannot change its image or its command, so each new setup replaces it with one of the same name, volumes, networks and
//! ports. The description of the original is on disk before its stop. The old container is renamed, and is removed only when the new one
//! exists, so its anonymous volumes are in use at every moment, and no `docker volume prune` can take them. No call removes a volume.
//!
//! `spec` derives the containers, `compose` the override file, and `engine` calls Docker. `capture` reads the broker's settings, and
//! `review` refuses what cannot be replaced.

pub(super) mod capture;
mod compose;
mod engine;
mod review;
mod spec;

use std::{
    cell::RefCell,
    collections::BTreeSet,
    fs,
    os::unix::fs::{PermissionsExt as _, chown},
    path::{Path, PathBuf},
    process::Command,
};

use kedge_config::host_and_port;
use kedge_files::names::run::{COMPOSE_FILE, CONTAINER_FILE, FILES_DIR, ORIGINAL_DIR};
use kedge_plan::{steps::Setup, world::Failure};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::{
    engine::docker,
    spec::{Changes, Program, SCRIPT_LABEL, items, text},
};
use super::{
    HostError,
    files::{Access, read_optional, remove_file, replace_file},
    json,
    process::NodeProcess,
    processes, references, refuse, script,
    service::{Driver, ServiceStatus},
    service_user,
};
use crate::{
    inventory::{KEDGE_IN_IMAGE, Service},
    kafka_4_image,
    protocol::{
        Assignment, Capture, Captured, JavaNeeds, Job, Launch, Leftovers, Request, ServiceView, Task, TaskOutput,
        VERSION, parse_response,
    },
    tasks::{apache::parse_feature_levels, check::try_to_listen},
};

const REPLACED_SUFFIX: &str = "-replaced-by-kedge";

#[derive(Clone, Serialize, Deserialize)]
struct Record {
    /// As the engine has described it.
    original: Value,
    image_variables: Value,
    listener_port: Option<u16>,
    /// What the broker uses of the original's writable layer. Each has an archive, named by its position.
    own_paths: Vec<PathBuf>,
    /// The ID of the container whose node was last told to stop.
    stopped: Option<String>,
}

pub(super) struct Docker {
    assignment: Assignment,
    name: String,
    kedge_image: String,
    kafka_4_image: Option<String>,
    /// From the latest reading of the original broker.
    captured: RefCell<Option<Captured>>,
}

fn script_of(container: &Value) -> Option<PathBuf> {
    container["Config"]["Labels"][SCRIPT_LABEL].as_str().map(PathBuf::from)
}

fn is_running(container: &Value) -> bool {
    container["State"]["Status"] == "running" || container["State"]["Status"] == "paused"
}

fn pids_of(container: &Value) -> Result<Vec<u32>, HostError> {
    let first = container["State"]["Pid"].as_u64().filter(|_| is_running(container));
    let Some(group) = first.map(|pid| processes::control_group(pid as u32)).transpose()?.flatten() else {
        return Ok(Vec::new());
    };
    match group.to_str().filter(|group| group.contains(text(&container["Id"]))) {
        Some(group) => processes::in_control_group(group),
        None => refuse("its Docker engine runs on another machine or in a virtual one, which is not supported"),
    }
}

fn refused(failure: impl ToString) -> HostError {
    HostError::Refused(failure.to_string())
}

impl Docker {
    pub(super) fn open(assignment: &Assignment) -> Result<Docker, HostError> {
        let Service::Docker { container: name, kedge_image, kafka_4_image } = assignment.host.service.clone() else {
            unreachable!("the service has chosen this driver")
        };
        if !rustix::process::geteuid().is_root() {
            return refuse("reading a container's broker needs root; set sudo=true in the inventory");
        }
        let docker =
            Docker { assignment: assignment.clone(), name, kedge_image, kafka_4_image, captured: RefCell::default() };
        docker.record().map(|_| docker)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.assignment.node_dir().join(name)
    }

    fn archive(&self, position: usize) -> PathBuf {
        self.path(&format!("writable-layer-{position}.tar"))
    }

    fn stored_record(&self) -> Result<Option<Record>, HostError> {
        let path = self.path(CONTAINER_FILE);
        let parsed = read_optional(&path)?.map(|text| serde_json::from_str(&text)).transpose();
        parsed.or_else(|_| refuse(format!("{} is damaged", path.display())))
    }

    /// The stored record, unless the original container runs. A stopped one no longer tells its ports.
    fn record(&self) -> Result<Record, HostError> {
        let original = engine::container(&self.name)?.filter(|it| script_of(it).is_none());
        match (original, self.stored_record()?) {
            (Some(original), stored) if is_running(&original) || stored.is_none() => {
                let image = engine::image(text(&original["Image"]))?.unwrap_or_default();
                let listener_port = self
                    .captured
                    .borrow()
                    .as_ref()
                    .and_then(|it| it.port)
                    .or(stored.as_ref().and_then(|it| it.listener_port));
                let own_paths = stored.map(|it| it.own_paths).unwrap_or_default();
                Ok(Record {
                    original,
                    image_variables: image["Config"]["Env"].clone(),
                    listener_port,
                    own_paths,
                    stopped: None,
                })
            }
            (_, Some(stored)) => Ok(stored),
            (_, None) => refuse(format!("Docker has no container {}; check container in the inventory", self.name)),
        }
    }

    fn write(&self, record: &Record) -> Result<(), HostError> {
        replace_file(&self.path(CONTAINER_FILE), json(record).to_string(), Access::Private)
    }

    /// The image does not have a file that the operator has copied into the container, and `--back` needs it.
    fn save_own_files(&self, used: &[PathBuf]) -> Result<Vec<PathBuf>, HostError> {
        let changes = docker(&["diff", &self.name])?;
        let has = |kind: &str, path: &Path| {
            changes.lines().any(|line| line.strip_prefix(kind).is_some_and(|it| Path::new(it) == path))
        };
        let own = |file: &PathBuf| {
            Some(file.ancestors().filter(|it| has("A ", it)).last().or(has("C ", file).then_some(file))?.to_owned())
        };
        let paths: Vec<PathBuf> = used.iter().filter_map(own).collect::<BTreeSet<_>>().into_iter().collect();
        for (position, path) in paths.iter().enumerate() {
            let archive = engine::docker_bytes(&["cp", &format!("{}:{}", self.name, path.display()), "-"], Vec::new())?;
            replace_file(&self.archive(position), archive, Access::Private)?;
        }
        Ok(paths)
    }

    fn restore_own_files(&self, record: &Record) -> Result<(), HostError> {
        for (position, path) in record.own_paths.iter().enumerate() {
            let archive = fs::read(self.archive(position)).map_err(HostError::at(&self.archive(position)))?;
            let target = format!("{}:{}", self.name, kedge_files::parent(path).display());
            // Without --archive, the files keep the owners that the archive has.
            engine::docker_bytes(&["cp", "-", &target], archive)?;
        }
        Ok(())
    }

    /// With the address of the host.
    fn port_to_publish(&self, original: &Value) -> Option<(String, u16)> {
        let node = &self.assignment.node;
        let (host, port) = host_and_port(node.voter_address.as_ref()?)?;
        let broker_port = node.broker_address.as_deref().and_then(host_and_port).map(|(_, port)| port);
        Some((spec::host_address(original, broker_port), spec::port_to_publish(original, (&host, port))?))
    }

    /// The name of the original image, unless that now stands for another one.
    fn original_image(&self, original: &Value) -> Result<Value, HostError> {
        for name in [&original["Config"]["Image"], &original["Image"]] {
            if engine::image(text(name))?.is_some_and(|image| image["Id"] == original["Image"]) {
                return Ok(name.clone());
            }
        }
        refuse(format!("its original image is no longer on the host; pull {} again", original["Config"]["Image"]))
    }

    fn spec_for(&self, record: &Record, script: Option<&Path>, launch: &Launch) -> Result<Value, HostError> {
        let Some(script) = script else {
            let mut spec = spec::original(&record.original);
            spec["Image"] = self.original_image(&record.original)?;
            return Ok(spec);
        };
        let is = |setup: Setup| script::path(&self.assignment, setup).as_deref() == Some(script);
        let is_apache = is(Setup::Apache4) || is(Setup::SelfContained);
        let image = self.kafka_4_image.as_ref().filter(|_| is_apache).unwrap_or(&self.kedge_image);
        let dir = self.assignment.node_dir();
        let program = Program { image, image_variables: &record.image_variables, launch, node_dir: (&dir, &dir) };
        let changes = Changes {
            script,
            published_port: self.port_to_publish(&record.original),
            listener_port: record.listener_port,
            stays_stopped: is(Setup::Stopped),
            needs_zookeeper: !is(Setup::SelfContained),
        };
        Ok(spec::node(&record.original, &program, &changes))
    }

    /// Runs a command in a temporary container. `dir` is the host's directory that stands for the node's.
    fn run_in(
        &self,
        image: &str,
        command: &[&str],
        job: &Job,
        dir: &Path,
        input: String,
    ) -> Result<crate::child::Output, HostError> {
        let (record, node_dir) = (self.record()?, self.assignment.node_dir());
        let program = Program {
            image,
            image_variables: &record.image_variables,
            launch: &job.launch,
            node_dir: (&node_dir, dir),
        };
        let own = match image == self.kedge_image {
            true => script::environment(&self.assignment, &job.launch, Setup::Migration),
            false => ["JMX_PORT", "KAFKA_JMX_OPTS"].map(|name| (name.to_owned(), String::new())).into(),
        };
        let mut spec =
            spec::task(&record.original, &program, command, own.iter().map(|(name, value)| format!("{name}={value}")));
        if job.setup >= Setup::KedgeKraft {
            // ZooKeeper's container may be gone.
            spec["HostConfig"]["Links"] = Value::Null;
        }
        engine::run(&spec, input)
    }

    fn ask_kafka_4<T>(
        &self,
        job: &Job,
        dir: &Path,
        ask: impl FnOnce(&kafka_4_image::Shell<'_>, &str) -> Result<T, Failure>,
    ) -> Result<T, HostError> {
        let Some(image) = &self.kafka_4_image else { return refuse("the inventory has no kafka4.image") };
        let shell = |script: &str, arguments: &[&str]| {
            let output =
                self.run_in(image, &[&["/bin/sh", "-c", script, "sh"], arguments].concat(), job, dir, String::new());
            output.map(|output| output.text()).map_err(|error| Failure::Failed(error.to_string()))
        };
        ask(&shell, &self.assignment.host.kafka_4_home.to_string_lossy()).map_err(refused)
    }

    fn perform_in(&self, job: &Job, dir: &Path) -> Result<TaskOutput, HostError> {
        self.captured.borrow().iter().try_for_each(|it| capture::write_files(it, &self.assignment.node_dir(), dir))?;
        let request = json(Request::Perform(Box::new(Job { anchor: None, ..job.clone() }))).to_string();
        let output = self.run_in(&self.kedge_image, &[KEDGE_IN_IMAGE, "migrate", "host"], job, dir, request)?;
        match output.stdout.lines().find_map(parse_response) {
            Some(response) => response.map_err(HostError::Refused),
            None => refuse(format!("kedge.image cannot run Kedge: {}", output.stderr.trim())),
        }
    }

    fn check_images(&self, job: &Job, dir: &Path) -> Result<(), HostError> {
        let original = self.record()?.original;
        for name in [&self.kedge_image].into_iter().chain(&self.kafka_4_image) {
            if let Some(path) = spec::hiding_volume(&original, &engine::pulled_image(name)?) {
                return refuse(format!(
                    "the image {name} has a volume at {path}, which would hide the container's files there. Mount that path itself"
                ));
            }
        }
        let version = self.run_in(&self.kedge_image, &[KEDGE_IN_IMAGE, "--version"], job, dir, String::new())?.text();
        match version.split_whitespace().any(|word| word == VERSION) {
            true => Ok(()),
            false => refuse(format!("kedge.image must have Kedge {VERSION}, but its version is: {version}")),
        }
    }

    fn check(&self, job: &Job) -> Result<TaskOutput, HostError> {
        let original = self.record()?.original;
        let port = self.port_to_publish(&original);
        let temporary = tempfile::tempdir().map_err(HostError::at(&std::env::temp_dir()))?;
        let mut dir = self.assignment.node_dir();
        if job.setup == Setup::Original {
            review::check_container(&self.name, &original, &pids_of(&original)?)?;
            if let Some((address, port)) = &port {
                let address = kedge_config::address(if address.is_empty() { "0.0.0.0" } else { address }, *port);
                try_to_listen(&address).or_else(|error| {
                    refuse(format!("the host cannot publish its controller listener at {address}: {error}"))
                })?;
            }
            dir = temporary.path().join("node");
            let files = dir.join(FILES_DIR);
            fs::create_dir_all(&files)
                .and_then(|()| chown(&files, Some(job.launch.uid), None))
                .and_then(|()| fs::set_permissions(temporary.path(), fs::Permissions::from_mode(0o700)))
                .map_err(HostError::at(&dir))?;
        }
        self.check_images(job, &dir)?;
        let mut output = self.perform_in(job, &dir)?;
        if let Some(image) = &self.kafka_4_image {
            let version = self.ask_kafka_4(job, &dir, |shell, home| kafka_4_image::check(shell, home, &output.java))?;
            output.service.notes.push(format!("{image} is Apache Kafka {version}, and its JVM starts."));
        }
        output.warnings.extend(self.captured.borrow().iter().flat_map(|it| it.warnings.clone()));
        let notes = &mut output.service.notes;
        notes.push("The container is replaced. Its name, host name, volumes, networks and ports stay.".to_owned());
        notes.extend(port.map(|(_, port)| format!("The port {port} is published too, for its controller listener.")));
        Ok(output)
    }
}

impl Driver for Docker {
    fn status(&self) -> Result<ServiceStatus, HostError> {
        let Some(container) = engine::container(&self.name)? else { return Ok(ServiceStatus::default()) };
        let pids: Vec<u32> = NodeProcess::all(&pids_of(&container)?)?.iter().map(|node| node.id().pid).collect();
        // A script may outlive its broker. A broker that is exiting has no command line, but still has its files.
        let is_stopped = self.stored_record()?.is_some_and(|it| it.stopped.as_deref() == container["Id"].as_str());
        let is_exiting = || {
            Ok::<_, HostError>(
                processes::ProcessInfo::read_all(&pids_of(&container)?)?.iter().any(|it| it.words.is_empty()),
            )
        };
        let is_changing = is_running(&container) && (!is_stopped || is_exiting()?);
        Ok(ServiceStatus { pids, is_changing, script: script_of(&container) })
    }

    /// The signal goes to the node itself, because the container's first process may be a shell that passes nothing on.
    fn stop(&self) -> Result<(), HostError> {
        let Some(container) = engine::container(&self.name)? else { return Ok(()) };
        let id = text(&container["Id"]);
        // The restart policy is turned off below, so a repeated stop must not describe the container again.
        if self.stored_record()?.is_none_or(|it| it.stopped.as_deref() != Some(id)) {
            // A run that continues an interrupted stop has not read the original broker yet.
            let broker = NodeProcess::find(&pids_of(&container)?)?.filter(|_| script_of(&container).is_none());
            if let Some(broker) = broker.filter(|_| self.captured.borrow().is_none()) {
                self.launch(&broker)?;
            }
            let mut record = self.record()?;
            if let Some(captured) = self.captured.borrow().as_ref().filter(|_| script_of(&container).is_none()) {
                record.own_paths = self.save_own_files(&captured.originals)?;
            }
            self.write(&Record { stopped: Some(id.to_owned()), ..record })?;
        }
        docker(&["update", "--restart=no", id])?;
        NodeProcess::all(&pids_of(&container)?)?.iter().try_for_each(NodeProcess::terminate)
    }

    fn configure(&self, script: Option<&Path>, launch: &Launch) -> Result<(), HostError> {
        let record = self.stored_record()?.map_or_else(|| self.record(), Ok)?;
        self.write(&record)?;
        let (spec, replaced) = (self.spec_for(&record, script, launch)?, format!("{}{REPLACED_SUFFIX}", self.name));
        let present = engine::container(&self.name)?;
        let was_stopped = |it: &Value| record.stopped.as_deref() == it["Id"].as_str();
        let has_node = !self.status()?.pids.is_empty();
        if has_node && present.as_ref().is_some_and(was_stopped) {
            // The operator has started it again, and it stays.
            let policy = &spec["HostConfig"]["RestartPolicy"];
            let limit =
                policy["MaximumRetryCount"].as_u64().filter(|count| *count > 0).map(|count| format!(":{count}"));
            let name = Some(text(&policy["Name"])).filter(|name| !name.is_empty()).unwrap_or("no");
            docker(&["update", &format!("--restart={name}{}", limit.unwrap_or_default()), &self.name])?;
            self.write(&Record { stopped: None, ..record.clone() })?;
        }
        if let Some(old) = present.filter(|it| !has_node && (script_of(it).as_deref() != script || was_stopped(it))) {
            if engine::container(&replaced)?.is_some() {
                docker(&["rm", &replaced])?;
            }
            docker(&["stop", text(&old["Id"])])?;
            docker(&["rename", text(&old["Id"]), &replaced])?;
        }
        if engine::container(&self.name)?.is_none() {
            engine::create(&self.name, &spec)?;
        }
        if engine::container(&replaced)?.is_some() || !has_node {
            engine::connect(&self.name, &spec)?;
        }
        if engine::container(&replaced)?.is_some() {
            if script.is_none() {
                self.restore_own_files(&record)?;
            }
            docker(&["rm", &replaced])?;
        }
        let path = self.path(COMPOSE_FILE);
        match compose::override_file(&record.original, &spec, &self.assignment.node_dir()).filter(|_| script.is_some())
        {
            Some(text) => replace_file(&path, text, Access::Everyone),
            None => remove_file(&path),
        }
    }

    fn start(&self, _: &Launch) -> Result<(), HostError> {
        // This ends the pause before an automatic restart.
        docker(&["stop", &self.name])?;
        docker(&["start", &self.name]).map(drop)
    }

    fn view(&self) -> ServiceView {
        let is_of_compose = self.record().is_ok_and(|record| compose::service(&record.original).is_some());
        let changed_files = is_of_compose.then(|| self.path(COMPOSE_FILE)).into_iter().collect();
        ServiceView { name: format!("the Docker container {}", self.name), changed_files, notes: Vec::new() }
    }

    fn launch(&self, process: &NodeProcess) -> Result<Launch, HostError> {
        let facts = spec::facts(&self.record()?.original);
        let request =
            Request::Capture(Box::new(Capture { pid: process.id().pid, facts, dir: self.path(ORIGINAL_DIR) }));
        let own = std::env::current_exe().map_err(HostError::at(Path::new("/proc/self/exe")))?;
        let captured: Captured = service_user::call(Command::new(own), &request)?;
        Ok(self.captured.borrow_mut().insert(captured).launch.clone())
    }

    fn perform(&self, job: Job) -> Result<TaskOutput, HostError> {
        let dir = self.assignment.node_dir();
        let text = match job.task {
            Task::Check(check) if check.is_going_back => {
                return self.original_image(&self.record()?.original).map(|_| TaskOutput::default());
            }
            Task::Check(_) => return self.check(&job),
            Task::ReadVersion => {
                self.ask_kafka_4(&job, &dir, |shell, home| kafka_4_image::check(shell, home, &JavaNeeds::default()))?
            }
            Task::ListFeatures => {
                parse_feature_levels(&self.ask_kafka_4(&job, &dir, kafka_4_image::version_mapping)?)
                    .map_err(refused)?
                    .join("\n")
            }
            _ => return self.perform_in(&job, &dir),
        };
        Ok(TaskOutput { text, ..TaskOutput::default() })
    }

    fn boot_warnings(&self, _: &Launch) -> Result<Vec<String>, HostError> {
        let warning = |service: &str| {
            format!(
                "Once the service {service} is replaced, add -f {} to every command of Compose. Without it, Compose may create the \
                 original broker again.",
                self.path(COMPOSE_FILE).display()
            )
        };
        let mut warnings: Vec<String> = compose::service(&self.record()?.original).map(warning).into_iter().collect();
        for (path, text) in references::startup_files() {
            let creates = |line: &str| {
                (line.contains("compose ") && line.contains(" up"))
                    || (line.contains("docker run") && line.contains(&self.name))
            };
            if text.lines().any(creates) {
                warnings.push(format!(
                    "{} may create the original container again at boot. Change or disable that.",
                    path.display()
                ));
            }
        }
        Ok(warnings)
    }

    fn add_leftovers(&self, leftovers: &mut Leftovers) -> Result<(), HostError> {
        let original = self.record()?.original;
        for service in compose::zookeeper_dependencies(&original) {
            leftovers
                .warnings
                .push(format!("Remove {service} from its depends_on. Otherwise, Compose starts ZooKeeper again."));
        }
        let present = engine::container(&self.name)?.unwrap_or_default();
        let links = items(&present["HostConfig"]["Links"]).iter().map(text).filter(|link| spec::is_of_zookeeper(link));
        leftovers
            .needs_of_zookeeper
            .extend(links.map(|link| format!("{} does not start without its link {link}", self.name)));
        let is_clean = script_of(&present) == script::path(&self.assignment, Setup::SelfContained);
        if is_clean && items(&engine::containers()?).iter().all(|other| other["ImageID"] != original["Image"]) {
            leftovers.removable.push(format!("the image {}", text(&original["Config"]["Image"])));
        }
        Ok(())
    }
}
