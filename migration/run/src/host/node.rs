//! Inspects, stops and starts one node. What a run intends is on disk before the service is touched.

use std::{
    os::unix::fs::{MetadataExt as _, lchown},
    path::{Path, PathBuf},
};

use kedge_files::names::run::{
    KRAFT_3_FILE, KRAFT_FILE, MIGRATION_FILE, PROTOCOL_FILE, SELF_CONTAINED_FILE, UPGRADE_FILE,
};
use kedge_plan::{
    rolling::NodeSurvey,
    routes::Route,
    state::{Intent, NodeStatus, Process},
    steps::Setup,
    world::Action,
};

use super::{
    HostError,
    adopted::Adopted,
    docker::{Docker, rolling::RollingContainer},
    files::{anchor, create_dir, read_optional},
    hook::Hook,
    leftovers,
    process::NodeProcess,
    refuse,
    rolling::{self, RollingNode},
    script,
    service::Driver,
    service_user,
    store::{Store, Stored},
    systemd::{Owner, Systemd},
};
use crate::{
    inventory::Service,
    protocol::{Assignment, Check, Job, Launch, Leftovers, Task, TaskOutput},
};

pub(super) struct Node {
    assignment: Assignment,
    driver: Box<dyn Driver>,
    pub store: Store,
}

fn open_driver(assignment: &Assignment) -> Result<Box<dyn Driver>, HostError> {
    Ok(match &assignment.host.service {
        Service::Systemd { unit } if assignment.node.is_new() => match Systemd::open(unit, Owner::Controller) {
            Ok(unit) => Box::new(unit),
            Err(error) => {
                return refuse(format!(
                    "{error}\nA separate controller needs systemd and root, or a hook in the inventory."
                ));
            }
        },
        Service::Systemd { unit } => match Adopted::open(assignment, unit)? {
            Some(adopted) => Box::new(adopted),
            None => Box::new(Systemd::open(unit, Owner::Broker)?),
        },
        Service::Docker { .. } if assignment.rolling.is_some() => Box::new(RollingContainer::open(assignment)?),
        Service::Docker { .. } => Box::new(Docker::open(assignment)?),
        Service::Hook { program } => Box::new(Hook { program: program.clone(), node_id: assignment.node_id }),
        Service::Pod => return refuse("a pod has no service of its own"),
    })
}

impl Node {
    pub(super) fn open(assignment: Assignment) -> Result<Node, HostError> {
        let node = Node { driver: open_driver(&assignment)?, store: Store::open(&assignment)?, assignment };
        if let Some(script) = node.driver.status()?.script
            && !node.has_record_of(&script)?
        {
            return refuse(format!(
                "its service starts {}, of which this plan has no record; check host and directory in the inventory",
                script.display()
            ));
        }
        Ok(node)
    }

    fn has_record_of(&self, script: &Path) -> Result<bool, HostError> {
        if self.rolling().is_none() && !self.is_rolling_script(Some(script)) {
            return Ok(script.starts_with(self.assignment.node_dir()) && self.store.read()?.intent.is_some());
        }
        let has_state = self.store.read_migration()?.is_some() || self.store.read_latest()?.is_some();
        Ok(script.starts_with(self.assignment.node_dir()) && has_state)
    }

    /// None in a migration.
    fn rolling(&self) -> Option<RollingNode<'_>> {
        let Node { assignment, driver, store } = self;
        Some(RollingNode { assignment, change: assignment.change()?, driver: driver.as_ref(), store })
    }

    pub(super) fn survey(&self) -> Result<NodeSurvey, HostError> {
        self.rolling().map_or_else(|| refuse("a migration has no survey"), |node| node.survey())
    }

    /// A migration and a rolling operation share the lock, but each knows only its own intents.
    fn check_is_not_shared(&self, stored: &Stored, script: Option<&Path>) -> Result<(), HostError> {
        if self.rolling().is_some() {
            return match self.store.read_migration()?.is_some_and(|migration| migration.is_restarting) {
                true => refuse("kedge migrate run has not finished its restart. Repeat that command first"),
                false => Ok(()),
            };
        }
        let is_replaced =
            ![Setup::Original, Setup::SelfContained].contains(&stored.setup()) && self.is_rolling_script(script);
        match self.store.read_latest()? {
            Some(Stored { is_restarting: true, rolling: Some(other), .. }) => {
                refuse(format!("{} has not finished its restart. Repeat that command first", other.procedure.purpose()))
            }
            Some(_) if is_replaced => {
                refuse("kedge rolling has given it another start script, so this plan has ended. See docs/rolling.md")
            }
            _ => Ok(()),
        }
    }

    fn is_rolling_script(&self, script: Option<&Path>) -> bool {
        script.is_some() && script == script::path(&self.assignment, Setup::Changed).as_deref()
    }

    /// The script that the service is meant to start in a migration.
    fn script_of(&self, stored: &Stored) -> Option<PathBuf> {
        let has_rolling_script = stored.had_script && stored.setup() == Setup::Original;
        script::path(&self.assignment, if has_rolling_script { Setup::Changed } else { stored.setup() })
    }

    fn script_text(&self, setup: Setup) -> Result<Option<String>, HostError> {
        script::path(&self.assignment, setup).map_or(Ok(None), |path| read_optional(&path))
    }

    /// The operator may have named another file in the script of the `intended` setup.
    fn setup_of(&self, process: &NodeProcess, intended: Setup) -> Result<Setup, HostError> {
        let line = &process.command_line;
        let uses = |name: &str| line.file == Some(self.assignment.files_dir().join(name));
        let is_named = self
            .script_text(intended)?
            .zip(line.file.as_ref())
            .is_some_and(|(text, file)| script::starts_with_file(&text, file));
        Ok(match line.is_java {
            is_java if is_named && is_java != script::runs_kedge(&self.assignment, intended) => intended,
            _ if uses(SELF_CONTAINED_FILE) => Setup::SelfContained,
            true if uses(KRAFT_FILE) => Setup::Apache4,
            false if uses(KRAFT_FILE) => Setup::KedgeKraft,
            _ if uses(KRAFT_3_FILE) => Setup::Apache3,
            _ if uses(MIGRATION_FILE) => Setup::Migration,
            _ if uses(PROTOCOL_FILE) => Setup::NewProtocol,
            _ if uses(UPGRADE_FILE) => Setup::Upgraded,
            _ => Setup::Original,
        })
    }

    pub(super) fn inspect(&self) -> Result<NodeStatus, HostError> {
        let stored = self.store.read()?;
        let service = self.driver.status()?;
        self.check_is_not_shared(&stored, service.script.as_deref())?;
        let is_configured = match self.rolling() {
            Some(node) => node.is_configured(&stored, &service)?,
            None if stored.is_untouched() && self.is_rolling_script(service.script.as_deref()) => true,
            None => service.script == self.script_of(&stored),
        };
        let process = match (NodeProcess::find(&service.pids)?, self.rolling()) {
            (Some(process), _) if stored.stopping == Some(process.id()) => Process::Stopping,
            (Some(process), Some(node)) => {
                Process::Running(node.setup_of(&stored, &process, is_configured), process.id())
            }
            (Some(process), None) => Process::Running(self.setup_of(&process, stored.setup())?, process.id()),
            (None, _) if service.is_changing || !service.pids.is_empty() => Process::Changing,
            (None, _) => Process::None,
        };
        Ok(NodeStatus { intent: stored.intent, is_restarting: stored.is_restarting, is_configured, process })
    }

    fn process(&self) -> Result<Option<NodeProcess>, HostError> {
        NodeProcess::find(&self.driver.status()?.pids)
    }

    /// It is read from the original process for as long as that is meant to run.
    fn launch(&self) -> Result<Launch, HostError> {
        if self.assignment.node.is_new() {
            return service_user::new_controller(&self.assignment);
        }
        let stored = self.store.read()?;
        match (self.process()?, stored.is_untouched(), stored.launch.clone()) {
            // In a rolling operation, a node that has gone back may run with another file or script than at first.
            (_, _, Some(launch)) if self.rolling().is_some() && stored.intent.is_some() => Ok(launch),
            (Some(process), true, _) => self.driver.launch(&process),
            (_, _, Some(launch)) => Ok(launch),
            (_, _, None) => refuse("its service has no running broker. Start the broker, or check the inventory"),
        }
    }

    pub(super) fn act(&self, action: Action) -> Result<(), HostError> {
        self.store.check_lock()?;
        match action {
            Action::Stop(intent) => {
                self.begin(intent, self.process()?)?;
                self.driver.stop()
            }
            Action::Start(intent) => self.start(intent),
            Action::Complete => {
                // A dependent may have given up while the node was starting.
                let has_started_all = self.start_dependents(&self.store.read()?)?;
                self.store.update(|stored| {
                    stored.is_restarting = false;
                    stored.dependents.retain(|_| !has_started_all);
                })
            }
        }
    }

    /// False if the node is meant to stay stopped. Its dependents then stay recorded.
    fn start_dependents(&self, stored: &Stored) -> Result<bool, HostError> {
        let runs = self.assignment.node.runs_in(stored.setup());
        self.driver.unit().iter().try_for_each(|unit| unit.start_dependents(&stored.dependents, runs))?;
        Ok(runs)
    }

    /// The file with which the node runs, unless that is the original one.
    fn current_file(&self, setup: Setup) -> Result<Option<PathBuf>, HostError> {
        if self.rolling().is_some() {
            return Ok(self.process()?.and_then(|process| process.properties_file()));
        }
        let Some(process) = self.process()?.filter(|_| setup > Setup::Stopped) else { return Ok(None) };
        Ok(process.command_line.file.clone().filter(|_| self.setup_of(&process, setup).is_ok_and(|it| it == setup)))
    }

    fn write_script(&self, intent: Intent, launch: &Launch) -> Result<(), HostError> {
        let former = self.store.read()?.setup();
        // The operator may have corrected a script after a failed start.
        let is_new = former != intent.setup && former != Setup::SelfContained;
        if script::path(&self.assignment, intent.setup).is_some_and(|path| is_new || !path.exists()) {
            let file =
                self.current_file(former)?.unwrap_or_else(|| self.assignment.file(script::file_name(former)).into());
            let current =
                self.script_text(former)?.filter(|_| script::is_derived(&self.assignment, former, intent.setup));
            let current = current.map(|text| (text, file));
            script::write(&self.assignment, launch, intent.setup, current)?;
        }
        Ok(())
    }

    fn begin(&self, intent: Intent, stopping: Option<NodeProcess>) -> Result<Launch, HostError> {
        let launch = self.launch()?;
        if self.rolling().is_none() {
            self.write_script(intent, &launch)?;
        }
        let has_script = self.is_rolling_script(self.driver.status()?.script.as_deref());
        let dependents = self.driver.unit().map(Systemd::dependents).transpose()?.unwrap_or_default();
        self.store.update(|stored| {
            if stored.is_untouched() {
                stored.had_script = has_script;
            }
            stored.intent = Some(intent);
            stored.is_restarting = true;
            stored.stopping = stopping.map(|process| process.id());
            stored.launch = Some(launch.clone());
            stored.dependents.extend(dependents);
        })?;
        if self.rolling().is_none() {
            self.store.supersede_rolling()?;
        }
        Ok(launch)
    }

    fn configure(&self, setup: Setup, launch: &Launch) -> Result<(), HostError> {
        match self.driver.unit() {
            Some(unit) if setup == Setup::SelfContained => unit.remove_zookeeper(&self.assignment.zookeeper)?,
            Some(unit) => unit.restore_zookeeper()?,
            None => {}
        }
        self.driver.configure(self.script_of(&self.store.read()?).as_deref(), launch)
    }

    fn start(&self, intent: Intent) -> Result<(), HostError> {
        if self.inspect()?.needs_stop_for(intent.setup) {
            return refuse("something else has started its service again");
        }
        let launch = self.begin(intent, None)?;
        self.rolling().map_or_else(|| self.configure(intent.setup, &launch), |node| node.apply(&launch))?;
        let status = self.inspect()?;
        if !status.is_configured {
            return refuse("its service has not taken the new start command");
        }
        if status.process == Process::None && self.assignment.node.runs_in(intent.setup) {
            self.driver.start(&launch)?;
        }
        self.start_dependents(&self.store.read()?).map(drop)
    }

    pub(super) fn perform(&self, task: Task) -> Result<TaskOutput, HostError> {
        let setup = self.store.read()?.setup();
        let mut job = Job::new(self.assignment.clone(), self.launch()?, setup, task);
        if self.rolling().is_some() && matches!(job.task, Task::Check(_) | Task::Stage(_)) {
            job.launch.properties_file = rolling::real_file(&job.launch)?;
        }
        if let Task::Check(check) = job.task {
            job.current_file = self.current_file(setup)?.filter(|_| self.rolling().is_none());
            return self.check(check, job);
        }
        self.store.check_lock()?;
        create_dir_for(&job.launch, &self.assignment.files_dir())?;
        if let Some(dir) = &self.assignment.node.controller_dir {
            create_dir_for(&job.launch, Path::new(dir))?;
        }
        job.current_file = self.current_file(setup)?;
        let staged = matches!(job.task, Task::Stage(_)).then(|| job.launch.clone());
        let output = self.driver.perform(job)?;
        self.rolling().zip(staged).map_or(Ok(()), |(node, launch)| node.stage(&launch))?;
        Ok(output)
    }

    /// `--back` restores a service that has worked, so nothing about that service refuses it.
    fn check(&self, check: Check, mut job: Job) -> Result<TaskOutput, HostError> {
        let unit = self.driver.unit().filter(|_| !check.is_going_back);
        let is_untouched = self.store.read()?.is_untouched();
        unit.iter()
            .try_for_each(|unit| unit.check_restart(is_untouched, self.assignment.route == Some(Route::Offline)))?;
        let launch = job.launch.clone();
        let boot_warnings = if check.is_going_back || self.rolling().is_some() {
            Vec::new()
        } else {
            self.driver.boot_warnings(&job.launch)?
        };
        job.former_entries = self.rolling().map(|node| node.former_entries()).transpose()?.unwrap_or_default();
        job.anchor = self.assignment.files_dir().ancestors().find_map(anchor);
        let mut output = match unit {
            Some(unit) => unit.perform_check(job)?,
            None => self.driver.perform(job)?,
        };
        let notes = std::mem::take(&mut output.service.notes);
        output.service = self.driver.view();
        match self.rolling() {
            Some(node) if check.is_going_back => node.review_return(&mut output.service)?,
            Some(node) => node.review(&launch, &mut output.service)?,
            None => {}
        }
        output.service.changed_files.push(self.assignment.node_dir().join(""));
        output.service.notes.extend(notes);
        output.warnings.extend(boot_warnings);
        unit.iter().try_for_each(|unit| unit.review(&mut output))?;
        if let Some(unit) = unit.filter(|_| self.rolling().is_none()) {
            unit.warn_of_zookeeper(&self.assignment.zookeeper, &mut output.warnings)?;
        }
        Ok(output)
    }

    /// `configs` has the brokers' dynamic configs. Before the clean-up, no file is listed.
    pub(super) fn leftovers(&self, configs: &str) -> Result<Leftovers, HostError> {
        let (stored, unit) = (self.store.read()?, self.driver.unit());
        let launch = self.launch()?;
        let mut leftovers = match stored.setup() {
            Setup::SelfContained => leftovers::list(&self.assignment, &launch, unit, configs)?,
            _ => Leftovers::default(),
        };
        if let Some(needs) = unit.map(|unit| unit.needs_of_zookeeper(&self.assignment.zookeeper)).transpose()? {
            leftovers.needs_of_zookeeper = [needs.removable, needs.others].concat();
        }
        leftovers.warnings = self.driver.boot_warnings(&launch)?;
        self.driver.add_leftovers(&mut leftovers)?;
        Ok(leftovers)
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
