//! The driver for a broker in a Docker container, with or without Compose.
//!
//! A container cannot change its image or its command, so each new setup replaces it with one of the same name, volumes, networks and
//! ports. The description of the original is on disk before its stop. The old container is renamed, and is removed only when the new one
//! exists, so its anonymous volumes are in use at every moment, and no `docker volume prune` can take them. No call removes a volume.
//!
//! `spec` derives the containers, `compose` the override file, and `engine` calls Docker. `capture` reads the broker's settings, and
//! `review` refuses what cannot be replaced. `tasks` runs temporary containers. [`rolling`] is the driver of rolling operations.

pub(super) mod capture;
mod compose;
mod engine;
mod review;
pub(super) mod rolling;
mod spec;
mod tasks;

use std::{
    cell::RefCell,
    collections::BTreeSet,
    fs,
    os::unix::fs::{PermissionsExt as _, chown},
    path::{Path, PathBuf},
};

use kedge_config::host_and_port;
use kedge_files::names::run::{COMPOSE_FILE, CONTAINER_FILE, FILES_DIR, ORIGINAL_DIR};
use kedge_plan::steps::Setup;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;

use self::{
    engine::docker,
    spec::{Changes, Program, SCRIPT_LABEL, items, text},
    tasks::Tasks,
};
use super::{
    HostError,
    files::{Access, read_optional, remove_file, replace_file},
    json,
    process::NodeProcess,
    processes, references, refuse, script,
    service::{Driver, Image, ServiceStatus},
};
use crate::{
    inventory::Service,
    protocol::{Assignment, Capture, Captured, Job, Launch, Leftovers, Request, ServiceView, Task, TaskOutput},
    tasks::check::try_to_listen,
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

fn image_of(container: &Value) -> Image {
    Image { name: text(&container["Config"]["Image"]).to_owned(), id: text(&container["Image"]).to_owned() }
}

/// The container, Kedge's image, and that of Apache Kafka 4.
fn service_of(assignment: &Assignment) -> Result<(String, String, Option<String>), HostError> {
    let Service::Docker { container, kedge_image, kafka_4_image } = assignment.host.service.clone() else {
        unreachable!("the service has chosen this driver")
    };
    match rustix::process::geteuid().is_root() {
        true => Ok((container, kedge_image, kafka_4_image)),
        false => refuse("reading a container's broker needs root; set sudo=true in the inventory"),
    }
}

fn read_json<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, HostError> {
    let parsed = read_optional(path)?.map(|text| serde_json::from_str(&text)).transpose();
    parsed.or_else(|_| refuse(format!("{} is damaged", path.display())))
}

/// `stopped` is the ID of the container whose node was last told to stop.
fn status_of(name: &str, stopped: Option<String>) -> Result<ServiceStatus, HostError> {
    let Some(container) = engine::container(name)? else { return Ok(ServiceStatus::default()) };
    let pids: Vec<u32> = NodeProcess::all(&pids_of(&container)?)?.iter().map(|node| node.id().pid).collect();
    // A script may outlive its broker. A broker that is exiting has no command line, but still has its files.
    let is_stopped = stopped.is_some_and(|id| container["Id"] == id);
    let is_exiting = || {
        Ok::<_, HostError>(
            processes::ProcessInfo::read_all(&pids_of(&container)?)?.iter().any(|it| it.words.is_empty()),
        )
    };
    let is_changing = is_running(&container) && (!is_stopped || is_exiting()?);
    Ok(ServiceStatus { pids, is_changing, script: script_of(&container), image: Some(image_of(&container)) })
}

/// The signal goes to the node itself, because the container's first process may be a shell that passes nothing on.
fn terminate(container: &Value) -> Result<(), HostError> {
    docker(&["update", "--restart=no", text(&container["Id"])])?;
    NodeProcess::all(&pids_of(container)?)?.iter().try_for_each(NodeProcess::terminate)
}

fn start(name: &str) -> Result<(), HostError> {
    // This ends the pause before an automatic restart.
    docker(&["stop", name])?;
    docker(&["start", name]).map(drop)
}

impl Docker {
    pub(super) fn open(assignment: &Assignment) -> Result<Docker, HostError> {
        let (name, kedge_image, kafka_4_image) = service_of(assignment)?;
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
        read_json(&self.path(CONTAINER_FILE))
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

    fn spec_for(&self, record: &Record, script: Option<&Path>, launch: &Launch) -> Result<Value, HostError> {
        let Some(script) = script else {
            let mut spec = spec::original(&record.original);
            spec["Image"] = engine::by_valid_name(&image_of(&record.original))?.name.into();
            return Ok(spec);
        };
        let is = |setup: Setup| script::path(&self.assignment, setup).as_deref() == Some(script);
        let is_apache = is(Setup::Apache4) || is(Setup::SelfContained);
        let image = self.kafka_4_image.as_ref().filter(|_| is_apache).unwrap_or(&self.kedge_image);
        let dir = self.assignment.node_dir();
        let program = Program { image, image_variables: &record.image_variables, launch, node_dir: Some((&dir, &dir)) };
        let changes = Changes {
            script,
            published_port: self.port_to_publish(&record.original),
            listener_port: record.listener_port,
            stays_stopped: is(Setup::Stopped),
            needs_zookeeper: !is(Setup::SelfContained),
        };
        Ok(spec::node(&record.original, &program, &changes))
    }

    /// `dir` is the host's directory that stands for the node's.
    fn perform_in(&self, job: &Job, dir: &Path) -> Result<TaskOutput, HostError> {
        self.captured.borrow().iter().try_for_each(|it| capture::write_files(it, &self.assignment.node_dir(), dir))?;
        let Record { original, image_variables, .. } = &self.record()?;
        let (kedge_image, kafka_4_image) = (&self.kedge_image, self.kafka_4_image.as_deref());
        Tasks { job, container: original, image_variables, dir: Some(dir), kedge_image, kafka_4_image }.perform()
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
        let mut output = self.perform_in(job, &dir)?;
        output.warnings.extend(self.captured.borrow().iter().flat_map(|it| it.warnings.clone()));
        let notes = &mut output.service.notes;
        notes.push("The container is replaced. Its name, host name, volumes, networks and ports stay.".to_owned());
        notes.extend(port.map(|(_, port)| format!("The port {port} is published too, for its controller listener.")));
        Ok(output)
    }
}

impl Driver for Docker {
    fn status(&self) -> Result<ServiceStatus, HostError> {
        status_of(&self.name, self.stored_record()?.and_then(|record| record.stopped))
    }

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
        terminate(&container)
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
            engine::set_restart_policy(&self.name, &spec)?;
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
        start(&self.name)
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
        let captured: Captured = capture::ask_copy(&request)?;
        Ok(self.captured.borrow_mut().insert(captured).launch.clone())
    }

    fn perform(&self, job: Job) -> Result<TaskOutput, HostError> {
        match job.task {
            Task::Check(check) if check.is_going_back => {
                engine::by_valid_name(&image_of(&self.record()?.original))?;
                // `--back` has to work when a new image does not.
                match NodeProcess::find(&self.status()?.pids)? {
                    Some(_) => self.perform_in(&job, &self.assignment.node_dir()),
                    None => Ok(TaskOutput::without_way_back_check()),
                }
            }
            Task::Check(_) => self.check(&job),
            _ => self.perform_in(&job, &self.assignment.node_dir()),
        }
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
