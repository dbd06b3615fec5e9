//! Inspects, stops and starts one node. What a run intends is on disk before the service is touched.

use std::{
    os::unix::fs::{MetadataExt as _, lchown},
    path::Path,
};

use kedge_plan::{
    state::{Intent, NodeStatus, Process},
    steps::Setup,
    world::Action,
};

use super::{
    HostError,
    files::{Access, create_dir, replace_file},
    hook::Hook,
    process::NodeProcess,
    refuse, script,
    service::Driver,
    service_user,
    store::Store,
    systemd::Systemd,
};
use crate::{
    inventory::Service,
    protocol::{Assignment, Job, KRAFT_FILE, Launch, MIGRATION_FILE, Task, TaskOutput},
};

pub(super) struct Node {
    assignment: Assignment,
    driver: Box<dyn Driver>,
    pub store: Store,
}

impl Node {
    pub(super) fn open(assignment: Assignment) -> Result<Node, HostError> {
        let driver: Box<dyn Driver> = match &assignment.host.service {
            Service::Systemd { unit } => Box::new(Systemd::open(unit, assignment.node.is_broker())?),
            Service::Hook { program } => Box::new(Hook { program: program.clone(), node_id: assignment.node_id }),
            Service::Pod => return refuse("a pod has no service of its own"),
        };
        let node = Node { store: Store::open(&assignment)?, assignment, driver };
        if let Some(script) = node.driver.status()?.script
            && (!script.starts_with(node.assignment.node_dir()) || node.store.read()?.intent.is_none())
        {
            return refuse(format!(
                "its service starts {}, of which this plan has no record; check host and directory in the inventory",
                script.display()
            ));
        }
        Ok(node)
    }

    fn setup_of(&self, process: &NodeProcess) -> Setup {
        let line = &process.command_line;
        let uses = |name: &str| line.file == Some(self.assignment.files_dir().join(name));
        match line.is_java {
            true if uses(KRAFT_FILE) => Setup::Apache4,
            false if uses(KRAFT_FILE) => Setup::KedgeKraft,
            _ if uses(MIGRATION_FILE) => Setup::Migration,
            _ => Setup::Original,
        }
    }

    pub(super) fn inspect(&self) -> Result<NodeStatus, HostError> {
        let stored = self.store.read()?;
        let service = self.driver.status()?;
        let process = match NodeProcess::find(&service.pids)? {
            Some(process) if stored.stopping == Some(process.id) => Process::Stopping,
            Some(process) => Process::Running(self.setup_of(&process), process.id),
            None if service.is_changing || !service.pids.is_empty() => Process::Changing,
            None => Process::None,
        };
        let is_configured = service.script == script::path(&self.assignment, stored.setup());
        Ok(NodeStatus { intent: stored.intent, is_restarting: stored.is_restarting, is_configured, process })
    }

    /// It is read from the original process for as long as that is meant to run.
    fn launch(&self) -> Result<Launch, HostError> {
        if !self.assignment.node.is_broker() {
            return service_user::new_controller(&self.assignment);
        }
        let stored = self.store.read()?;
        let is_original = stored.setup() == Setup::Original && !stored.is_restarting;
        match (NodeProcess::find(&self.driver.status()?.pids)?, stored.launch) {
            (Some(process), _) if is_original => process.launch(),
            (_, Some(launch)) => Ok(launch),
            (_, None) => refuse("its service has no running broker. Start the broker, or check the inventory"),
        }
    }

    pub(super) fn act(&self, action: Action) -> Result<(), HostError> {
        self.store.check_lock()?;
        match action {
            Action::Stop(intent) => {
                self.begin(intent, NodeProcess::find(&self.driver.status()?.pids)?)?;
                self.driver.stop()
            }
            Action::Start(intent) => self.start(intent),
            Action::Complete => self.store.update(|stored| stored.is_restarting = false),
        }
    }

    fn begin(&self, intent: Intent, stopping: Option<NodeProcess>) -> Result<Launch, HostError> {
        let launch = self.launch()?;
        // The operator may have corrected the script after a failed start.
        let is_new = self.store.read()?.setup() != intent.setup;
        if let Some(path) = script::path(&self.assignment, intent.setup).filter(|path| is_new || !path.exists()) {
            replace_file(&path, script::text(&self.assignment, &launch, intent.setup), Access::User(launch.uid))?;
        }
        self.store.update(|stored| {
            stored.intent = Some(intent);
            stored.is_restarting = true;
            stored.stopping = stopping.map(|process| process.id);
            stored.launch = Some(launch.clone());
        })?;
        Ok(launch)
    }

    fn start(&self, intent: Intent) -> Result<(), HostError> {
        if self.inspect()?.needs_stop_for(intent.setup) {
            return refuse("something else has started its service again");
        }
        let launch = self.begin(intent, None)?;
        self.driver.configure(script::path(&self.assignment, intent.setup).as_deref(), &launch)?;
        let status = self.inspect()?;
        if !status.is_configured {
            return refuse("its service has not taken the new start command");
        }
        if status.process == Process::None && self.assignment.node.runs_in(intent.setup) {
            self.driver.start()
        } else {
            Ok(())
        }
    }

    pub(super) fn perform(&self, task: Task) -> Result<TaskOutput, HostError> {
        let launch = self.launch()?;
        let setup = self.store.read()?.setup();
        if !matches!(task, Task::Check(_)) {
            self.store.check_lock()?;
            create_dir_for(&launch, &self.assignment.files_dir())?;
            if let Some(dir) = &self.assignment.node.controller_dir {
                create_dir_for(&launch, Path::new(dir))?;
            }
        }
        service_user::perform(Job { assignment: self.assignment.clone(), launch, setup, task })
    }
}

/// A directory that has content keeps its owner.
fn create_dir_for(launch: &Launch, dir: &Path) -> Result<(), HostError> {
    create_dir(dir)?;
    let is_empty = dir.read_dir().map_err(HostError::at(dir))?.next().is_none();
    if is_empty && dir.metadata().map_err(HostError::at(dir))?.uid() != launch.uid {
        lchown(dir, Some(launch.uid), Some(launch.gid)).map_err(HostError::at(dir))?;
    }
    Ok(())
}
