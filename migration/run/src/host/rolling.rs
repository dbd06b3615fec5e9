//! What a rolling operation does to one node's service, and how it tells which setup a process has.
//!
//! In a migration, each setup has its own properties file, so the command line tells the setup. Here both setups may have
//! the same command line. So the host goes by *when* a process started. The process of the [`Baseline`] has the original
//! setup. [`Applied`] is stored once the service and its files are ready for a setup, and before the service is started.
//! From then on, and for as long as the service and the files stay so, every new process has that setup. Any other
//! process is [`Setup::Other`], which the engine restarts. A kill or a reboot at the wrong moment can thus cost one more
//! restart, but never makes an old process pass for a new one.
//!
//! A container's image is a part of its service. Its driver has [`super::service::Images`], and no program is run on the host.
//!
//! The baseline is stored before the first stop, and is not renewed afterwards, so `--back` finds what the node had
//! before the operation. `programs` chooses what the service starts, and `settings` edits the properties file.
//! [`pod`] applies both on the volume of a pod.

pub(crate) mod pod;
pub(super) mod programs;
pub(crate) mod settings;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use kedge_files::names::run::{APACHE_4_FILE, KRAFT_FILE, MIGRATION_FILE};
use kedge_plan::{
    procedure::Procedure,
    rolling::{Change, Latest, NodeSurvey, Program},
    state::ProcessId,
    steps::{Setup, Target},
};
use serde::{Deserialize, Serialize};

use super::{
    HostError,
    files::read_optional,
    process::NodeProcess,
    refuse, script,
    service::{Driver, Image, ServiceStatus},
    store::{Store, Stored},
};
use crate::protocol::{Assignment, Check, Job, Launch, ServiceView, Task};

/// What a host stores about a rolling operation, besides the intent and the journal.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Record {
    pub procedure: Procedure,
    baseline: Option<Baseline>,
    applied: Option<Applied>,
    /// The program of the service's own command, if an upgrade has replaced that command. Later operations inherit it.
    own_program: Option<PathBuf>,
}

/// The node before its first stop.
#[derive(Clone, Serialize, Deserialize)]
struct Baseline {
    process: ProcessId,
    program: Program,
    /// Its command line. The first word is an absolute path.
    words: Vec<String>,
    /// The script that its service started, with its text. None if the service had its own command.
    script: Option<(PathBuf, String)>,
    /// That of its container.
    image: Option<Image>,
    /// Its properties file, without links. Empty if only its container has the settings, and then no key changes.
    file: PathBuf,
    /// The entries that this file had for the keys that change.
    entries: settings::Entries,
}

impl Baseline {
    /// Reads the node's properties file.
    fn new(
        change: &Change,
        launch: &Launch,
        process: ProcessId,
        program: Program,
        words: Vec<String>,
        script: Option<(PathBuf, String)>,
    ) -> Result<Baseline, HostError> {
        let file = real_file(launch)?;
        let content = file.as_ref().map_or(Ok(Vec::new()), |file| settings::read(launch, file))?;
        let keys = match change {
            Change::Configure { set, unset, .. } => set.union(unset).map(String::as_str).collect(),
            _ => Vec::new(),
        };
        let entries = settings::entries(&content, keys.into_iter())?;
        Ok(Baseline { process, program, words, script, image: None, file: file.unwrap_or_default(), entries })
    }
}

/// The setup for which the service is ready.
#[derive(Clone, Serialize, Deserialize)]
struct Applied {
    setup: Setup,
    start: programs::Start,
    /// A process that was running already.
    earlier_process: Option<ProcessId>,
}

impl Record {
    pub(super) fn new(procedure: Procedure, previous: Option<Record>) -> Record {
        Record { procedure, baseline: None, applied: None, own_program: previous.and_then(|it| it.own_program) }
    }

    pub(super) fn number(&self) -> u32 {
        self.procedure.rolling.as_ref().map_or(0, |rolling| rolling.number)
    }

    pub(super) fn is_superseded(&self) -> bool {
        self.procedure.rolling.as_ref().is_some_and(|rolling| rolling.is_superseded)
    }

    fn baseline(&self) -> Result<&Baseline, HostError> {
        self.baseline.as_ref().map_or_else(|| refuse("its state before the operation was not recorded"), Ok)
    }
}

/// One node in a rolling operation.
pub(super) struct RollingNode<'a> {
    pub assignment: &'a Assignment,
    pub change: &'a Change,
    pub driver: &'a dyn Driver,
    pub store: &'a Store,
}

fn record_of(stored: &Stored) -> &Record {
    stored.rolling.as_ref().expect("the store of a rolling operation adds it")
}

impl RollingNode<'_> {
    fn process(&self) -> Result<Option<NodeProcess>, HostError> {
        NodeProcess::find(&self.driver.status()?.pids)
    }

    fn update(&self, change: impl FnOnce(&mut Record)) -> Result<(), HostError> {
        self.store.update(|stored| change(stored.rolling.as_mut().expect("the store of a rolling operation adds it")))
    }

    fn program(&self, process: &NodeProcess, launch: &Launch) -> Result<Program, HostError> {
        self.driver.images().map_or_else(|| programs::of_process(process, launch), |it| it.program(process, launch))
    }

    /// The entries that the properties file is to have. `--back` knows no values, and so leaves those keys out.
    fn new_entries(&self) -> settings::Entries {
        settings::wanted(self.change, &self.assignment.settings)
    }

    pub(super) fn survey(&self) -> Result<NodeSurvey, HostError> {
        let latest = self.store.read_latest_of_all()?.and_then(|stored| {
            let Stored { intent, is_restarting, journal, rolling, .. } = stored;
            Some(Latest { procedure: rolling?.procedure, intent, is_restarting, journal })
        });
        let Some(process) = self.process()? else { return Ok(NodeSurvey { latest, ..NodeSurvey::default() }) };
        let launch = self.driver.launch(&process)?;
        let program = self.program(&process, &launch)?;
        let is_outdated = match (self.change, self.driver.images()) {
            (Change::Configure { .. }, _) => {
                !real_file(&launch)?.map_or(Ok(false), |file| settings::has(&launch, &file, &self.new_entries()))?
            }
            (Change::Upgrade, Some(images)) => images.is_outdated()?,
            (Change::Upgrade, None) => program != programs::of_file(&self.assignment.host.kedge, &launch)?,
            (Change::Restart { .. } | Change::Move { .. }, _) => false,
        };
        Ok(NodeSurvey { program: Some(program), is_outdated, latest })
    }

    /// Whether the service would start the intended setup.
    pub(super) fn is_configured(&self, stored: &Stored, service: &ServiceStatus) -> Result<bool, HostError> {
        let (record, setup) = (record_of(stored), stored.setup());
        let Some(launch) = stored.launch.as_ref().filter(|_| stored.intent.is_some()) else { return Ok(true) };
        if !record.applied.as_ref().is_some_and(|it| it.setup == setup && it.start.is_that_of(service)) {
            return Ok(false);
        }
        settings::has(launch, &record.baseline()?.file, &self.entries_of(record.baseline()?, setup))
    }

    pub(super) fn former_entries(&self) -> Result<settings::Entries, HostError> {
        Ok(record_of(&self.store.read()?).baseline.as_ref().map(|it| it.entries.clone()).unwrap_or_default())
    }

    fn entries_of(&self, baseline: &Baseline, setup: Setup) -> settings::Entries {
        if setup == Setup::Changed { self.new_entries() } else { baseline.entries.clone() }
    }

    /// See the top of this file.
    pub(super) fn setup_of(&self, stored: &Stored, process: &NodeProcess, is_configured: bool) -> Setup {
        let record = record_of(stored);
        if stored.intent.is_none() || record.baseline.as_ref().is_some_and(|it| it.process == process.id()) {
            return Setup::Original;
        }
        match &record.applied {
            Some(it) if is_configured && it.earlier_process != Some(process.id()) && it.start.has_started(process) => {
                it.setup
            }
            _ => Setup::Other,
        }
    }

    fn read_baseline(&self, launch: &Launch) -> Result<Baseline, HostError> {
        let Some(process) = self.process()? else { return refuse("its service is not running") };
        let ServiceStatus { script, image, .. } = self.driver.status()?;
        let script = match script {
            Some(path) => match read_optional(&path)? {
                Some(text) => Some((path, text)),
                None => return refuse(format!("its service starts {}, which does not exist", path.display())),
            },
            None => None,
        };
        let (program, words) = (self.program(&process, launch)?, programs::absolute_words(&process, launch));
        Ok(Baseline { image, ..Baseline::new(self.change, launch, process.id(), program, words, script)? })
    }

    /// Refuses a node to which the change cannot be applied, and says what will change. It writes nothing.
    pub(super) fn review(&self, launch: &Launch, view: &mut ServiceView) -> Result<(), HostError> {
        let stored = self.store.read()?;
        let record = record_of(&stored);
        let baseline = match stored.intent {
            Some(_) => record.baseline()?.clone(),
            None => self.read_baseline(launch)?,
        };
        let starts = self.starts(record, &baseline, launch);
        if stored.intent.is_none() {
            starts.check()?;
        }
        let start = starts.choose(Setup::Changed)?;
        if start.image.is_none() && start.script == baseline.script.as_ref().map(|(path, _)| path.clone()) {
            view.changed_files.clear();
        }
        // An upgrade may need a script to go back.
        if matches!(self.change, Change::Upgrade | Change::Move { .. }) {
            self.driver.check_can_configure()?;
        }
        view.changed_files.extend(start.text.is_some().then(|| start.script.clone()).flatten());
        match self.change {
            Change::Configure { .. } => {
                settings::check_can_replace(launch, &baseline.file)?;
                let (migration, converted) = (self.assignment.file(MIGRATION_FILE), self.assignment.file(KRAFT_FILE));
                if Path::new(&migration).canonicalize().is_ok_and(|it| it == baseline.file)
                    && Path::new(&converted).exists()
                {
                    return refuse(format!("kedge migrate run will start it with {converted}. Finish that first"));
                }
                view.changed_files.push(baseline.file);
            }
            Change::Move { to: Target::Apache4 } => {
                view.changed_files.push(self.assignment.file(APACHE_4_FILE).into());
                let needs = self.driver.unit().map(|unit| unit.needs_of_zookeeper(&self.assignment.zookeeper));
                let removed = needs.transpose()?.into_iter().flat_map(|needs| needs.removable);
                view.notes.extend(removed.map(|need| format!("{need}. That is removed.")));
            }
            Change::Upgrade if start.script.is_none() && baseline.script.is_some() => {
                view.notes.push("The service returns to its own command, which starts the new version.".to_owned());
            }
            _ => {}
        }
        Ok(())
    }

    /// Refuses a node that cannot go back, and says what will change.
    pub(super) fn review_return(&self, view: &mut ServiceView) -> Result<(), HostError> {
        let stored = self.store.read()?;
        let baseline = record_of(&stored).baseline.as_ref();
        match self.change {
            Change::Restart { .. } => view.changed_files.clear(),
            Change::Configure { .. } => view.changed_files = baseline.iter().map(|it| it.file.clone()).collect(),
            Change::Upgrade | Change::Move { .. } => {}
        }
        let image = baseline.and_then(|baseline| baseline.image.as_ref());
        self.driver.images().zip(image).map_or(Ok(()), |(images, image)| images.check_has(image))
    }

    fn starts<'b>(&'b self, record: &'b Record, baseline: &'b Baseline, launch: &'b Launch) -> programs::Starts<'b> {
        let (own_program, images) = (record.own_program.as_deref(), self.driver.images());
        programs::Starts { assignment: self.assignment, change: self.change, baseline, launch, own_program, images }
    }

    /// Records the running node, unless the operation has touched it already.
    pub(super) fn stage(&self, launch: &Launch) -> Result<(), HostError> {
        let stored = self.store.read()?;
        if stored.intent.is_some() {
            return Ok(());
        }
        let (record, mut baseline) = (record_of(&stored), self.read_baseline(launch)?);
        match (&record.baseline, self.change) {
            // The node may have crashed since, and started with the new version. It can still go back to the old one.
            (Some(first), Change::Upgrade) if first.program != baseline.program => {
                baseline.program = first.program.clone();
                baseline.image = first.image.clone();
                baseline.process = first.process;
            }
            (None, Change::Upgrade) if baseline.image.is_none() => programs::save(self.assignment, &baseline, launch)?,
            _ => {}
        }
        self.starts(record, &baseline, launch).check()?;
        self.update(|record| record.baseline = Some(baseline))
    }

    /// Makes the service and the files ready for the stored intent.
    pub(super) fn apply(&self, launch: &Launch) -> Result<(), HostError> {
        let stored = self.store.read()?;
        let (record, setup, service) = (record_of(&stored), stored.setup(), self.driver.status()?);
        // The operator may have corrected a script after a failed start.
        if self.is_configured(&stored, &service)? {
            return self.driver.allow_start(launch);
        }
        self.update(|record| record.applied = None)?;
        let baseline = record.baseline()?;
        if setup == Setup::Original && settings::has_log_dirs(&baseline.entries) {
            // Only now that the node is stopped does it create no further replica.
            let task = Task::Check(Check { is_prepared: false, is_going_back: true });
            let job = Job::new(self.assignment.clone(), launch.clone(), setup, task);
            self.driver.perform(Job { former_entries: baseline.entries.clone(), ..job })?;
        }
        settings::replace(launch, &baseline.file, &self.entries_of(baseline, setup))?;
        let mut start = self.starts(record, baseline, launch).choose(setup)?;
        if let Some((path, text)) = start.script.as_ref().zip(start.text.take()) {
            script::write_text(self.assignment, launch, path, &text, start.runs_java)?;
        }
        let is_to_apache = (self.change, setup) == (&Change::Move { to: Target::Apache4 }, Setup::Changed);
        if let Some(unit) = self.driver.unit().filter(|_| is_to_apache) {
            unit.remove_zookeeper(&self.assignment.zookeeper)?;
        }
        match self.driver.images().zip(start.image.as_ref()) {
            Some((images, image)) => images.configure_with(start.script.as_deref(), image)?,
            None if start.script == service.script => self.driver.allow_start(launch)?,
            None => self.driver.configure(start.script.as_deref(), launch)?,
        }
        let own_program = match (self.change, &baseline.script, &start.script) {
            (Change::Upgrade, None, Some(_)) => Some(PathBuf::from(&baseline.words[0])),
            (Change::Move { .. }, ..) => None,
            _ => record.own_program.clone(),
        };
        let earlier_process = self.process()?.map(|process| process.id());
        self.update(|record| {
            record.own_program = own_program;
            record.applied = Some(Applied { setup, start, earlier_process });
        })
    }
}

/// The checks and the edit must concern the same file, even if a link to it changes in between.
/// None if only the node's container has its settings.
pub(super) fn real_file(launch: &Launch) -> Result<Option<PathBuf>, HostError> {
    launch.properties_file.as_deref().map(|file: &Path| file.canonicalize().map_err(HostError::at(file))).transpose()
}

/// The settings of the command line, as arguments of either program.
pub(super) fn override_arguments(overrides: &BTreeMap<String, String>) -> impl Iterator<Item = String> {
    overrides.iter().flat_map(|(key, value)| ["--override".to_owned(), format!("{key}={value}")])
}
