//! Finds out which program a node runs, and chooses what its service starts in each setup of a rolling operation.
//!
//! A service keeps its own command whenever that starts the right program. Otherwise it gets a start script. A container
//! gets its program from an image.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use kedge_files::names::run::{APACHE_4_FILE, PREVIOUS_BINARY};
use kedge_plan::{
    rolling::{Change, Program},
    steps::{Setup, Target},
};
use serde::{Deserialize, Serialize};

use super::{Baseline, override_arguments};
use crate::{
    child,
    host::{
        HostError,
        files::{read_optional, replace_with_mode},
        process::NodeProcess,
        refuse, script,
        service::{CALL_TIMEOUT, Image, Images, ServiceStatus},
        service_user,
    },
    protocol::{Assignment, Launch},
};

/// What a service starts.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Start {
    /// None for its own command.
    pub script: Option<PathBuf>,
    /// The text that the script has to get. It is not stored, because the operator may correct the script.
    #[serde(skip)]
    pub text: Option<String>,
    pub runs_java: bool,
    /// In an upgrade, the binary.
    binary: Option<PathBuf>,
    /// In an upgrade or a move of a container, its image.
    pub image: Option<Image>,
}

fn binary_of(pid: u32) -> PathBuf {
    format!("/proc/{pid}/exe").into()
}

impl Start {
    pub(super) fn is_that_of(&self, service: &ServiceStatus) -> bool {
        let has = |image: &Image| service.image.as_ref().is_some_and(|present| present.id == image.id);
        self.script == service.script && self.image.as_ref().is_none_or(has)
    }

    /// Whether the process has the right program. A wrapper script in the service may have chosen another.
    pub(super) fn has_started(&self, process: &NodeProcess) -> bool {
        let identity = |path: &Path| path.metadata().ok().map(|file| (file.dev(), file.ino()));
        // A process that is exiting has no binary.
        let running = identity(&binary_of(process.id().pid));
        process.command_line.is_java == self.runs_java
            && self.binary.as_deref().is_none_or(|binary| running.is_none() || identity(binary) == running)
    }
}

/// Asks a binary of Kedge for its version. The node's user has chosen some of these paths, so that user runs them.
pub(super) fn of_file(binary: &Path, launch: &Launch) -> Result<Program, HostError> {
    let output =
        service_user::on_thread(launch, || Ok(child::stdout(Command::new(binary).arg("--version"), CALL_TIMEOUT)?))?;
    of_version(&output, binary)
}

/// Reads the output of `--version`.
pub(in crate::host) fn of_version(output: &str, binary: &Path) -> Result<Program, HostError> {
    match output.trim().strip_prefix("kedge ") {
        Some(version) => Ok(Program::Kedge(version.to_owned())),
        None => refuse(format!("{} is not Kedge", binary.display())),
    }
}

/// The running binary is asked, because its file may have been replaced.
pub(super) fn of_process(process: &NodeProcess, launch: &Launch) -> Result<Program, HostError> {
    match process.command_line.is_java {
        true => Ok(Program::ApacheKafka(launch.libraries_dir.as_deref().and_then(script::version_of_libraries))),
        false => of_file(&binary_of(process.id().pid), launch),
    }
}

/// The command line, with the path that a shell would find for its program.
pub(super) fn absolute_words(process: &NodeProcess, launch: &Launch) -> Vec<String> {
    let mut words = process.info.words.clone();
    let search_path = launch.environment.get("PATH").filter(|_| !words[0].contains('/'));
    let found = search_path.into_iter().flat_map(std::env::split_paths).find(|dir| dir.join(&words[0]).is_file());
    words[0] = launch.working_dir.join(found.unwrap_or_default()).join(&words[0]).display().to_string();
    words
}

/// Keeps a copy of the running binary for `--back`. A package manager has usually deleted its file by now.
pub(super) fn save(assignment: &Assignment, baseline: &Baseline, launch: &Launch) -> Result<(), HostError> {
    let (running, copy) = (binary_of(baseline.process.pid), assignment.node_dir().join(PREVIOUS_BINARY));
    let content = service_user::on_thread(launch, || fs::read(&running).map_err(HostError::at(&running)))?;
    replace_with_mode(&copy, &content, 0o755, None)?;
    match of_file(&copy, launch) {
        Ok(program) if program == baseline.program => Ok(()),
        Ok(_) => refuse("its process has just been restarted; repeat the command"),
        Err(error) => refuse(format!("it could not go back to a copy of its binary: {error}")),
    }
}

pub(super) struct Starts<'a> {
    pub assignment: &'a Assignment,
    pub change: &'a Change,
    pub baseline: &'a Baseline,
    pub launch: &'a Launch,
    /// See [`super::Record`].
    pub own_program: Option<&'a Path>,
    pub images: Option<&'a dyn Images>,
}

impl Starts<'_> {
    fn program_path(&self) -> &Path {
        Path::new(&self.baseline.words[0])
    }

    fn new_script(&self) -> PathBuf {
        script::path(self.assignment, Setup::Changed).expect("it is not the original setup")
    }

    fn as_before(&self) -> Start {
        let script = self.baseline.script.as_ref().map(|(path, _)| path.clone());
        Start { script, text: None, runs_java: !self.baseline.program.is_kedge(), binary: None, image: None }
    }

    /// Refuses a node that is still untouched.
    pub(super) fn check(&self) -> Result<(), HostError> {
        let running = &self.baseline.program;
        match self.change {
            Change::Move { .. } if self.assignment.leaves_apache_3() && running.is_apache_3() => return Ok(()),
            Change::Upgrade | Change::Move { to: Target::Apache4 } if !running.is_kedge() => {
                return refuse(format!("it runs {running} now; repeat the command with --back, and begin again"));
            }
            // A container starts again with the image that it runs.
            _ if self.images.is_some() => return Ok(()),
            Change::Upgrade => return self.choose(Setup::Changed).and(self.script_with(self.program_path())).map(drop),
            _ if !running.is_kedge() => return Ok(()),
            _ => {}
        }
        match of_file(self.program_path(), self.launch)? {
            installed if installed == *running => Ok(()),
            installed => refuse(format!(
                "it runs {running}, but would start again with {installed}. Run kedge rolling upgrade first, which can go back"
            )),
        }
    }

    pub(super) fn choose(&self, setup: Setup) -> Result<Start, HostError> {
        let start = self.command(setup)?;
        let image = match self.images.filter(|_| matches!(self.change, Change::Upgrade | Change::Move { .. })) {
            Some(images) if setup == Setup::Changed => Some(images.new_image(start.runs_java)?),
            Some(_) => self.baseline.image.clone(),
            None => None,
        };
        Ok(Start { image, ..start })
    }

    fn command(&self, setup: Setup) -> Result<Start, HostError> {
        let converted = || vec![self.assignment.file(APACHE_4_FILE)];
        let is_changed = setup == Setup::Changed;
        Ok(match self.change {
            Change::Restart { .. } | Change::Configure { .. } => self.as_before(),
            Change::Upgrade if self.images.is_some() => self.as_before(),
            Change::Upgrade => self.with_version(is_changed)?,
            Change::Move { to: Target::Apache4 } if is_changed => self.generated(None, converted()),
            // The former file lacks the operator's later edits, and may be one for ZooKeeper mode.
            Change::Move { to: Target::Apache4 } if !self.assignment.leaves_apache_3() => self
                .generated(Some(self.program_path()), ["server".to_owned()].into_iter().chain(converted()).collect()),
            Change::Move { to: Target::Kedge } if is_changed => {
                let words = ["server".to_owned(), self.baseline.file.display().to_string()];
                let words = words.into_iter().chain(override_arguments(&self.launch.overrides));
                self.generated(Some(&self.assignment.host.kedge), words.collect())
            }
            Change::Move { .. } => {
                let overwritten = self.baseline.script.as_ref().filter(|(path, _)| *path == self.new_script());
                Start { text: overwritten.map(|(_, text)| text.clone()), ..self.as_before() }
            }
        })
    }

    /// A new script that starts this binary of Kedge, or else Apache Kafka 4.
    fn generated(&self, kedge: Option<&Path>, arguments: Vec<String>) -> Start {
        let text = script::with_command(self.assignment, self.launch, kedge, &arguments);
        Start {
            script: Some(self.new_script()),
            text: Some(text),
            runs_java: kedge.is_none(),
            binary: None,
            image: None,
        }
    }

    fn previous_binary(&self) -> PathBuf {
        self.assignment.node_dir().join(PREVIOUS_BINARY)
    }

    fn with_version(&self, is_new: bool) -> Result<Start, HostError> {
        let kedge = &self.assignment.host.kedge;
        let wanted = if is_new { of_file(kedge, self.launch)? } else { self.baseline.program.clone() };
        let fits = |binary: &&Path| of_file(binary, self.launch).is_ok_and(|program| program == wanted);
        // kafka-server-start.sh resolves links, so the command line does not tell what it would start now.
        let is_path_known = is_new || self.baseline.words[1] == "server";
        let has_own_script = self.as_before().script.is_some_and(|script| script == self.new_script());
        let (start, binary) = match self.own_program.filter(|_| is_new && has_own_script).filter(fits) {
            Some(own) => (Start { script: None, ..self.as_before() }, own.to_owned()),
            None => {
                let spare = if is_new { kedge.clone() } else { self.previous_binary() };
                let binary = is_path_known.then(|| self.program_path()).filter(fits).map_or(spare, Path::to_owned);
                (self.script_with(&binary)?, binary)
            }
        };
        Ok(Start { binary: Some(binary), ..start })
    }

    /// The node's command with this binary. A script is edited, so that it keeps the operator's corrections.
    fn script_with(&self, binary: &Path) -> Result<Start, HostError> {
        let Some((path, former_text)) = &self.baseline.script else {
            let arguments = self.baseline.words[1..].to_vec();
            return Ok(if binary == self.program_path() {
                self.as_before()
            } else {
                self.generated(Some(binary), arguments)
            });
        };
        let text = read_optional(path)?.unwrap_or_else(|| former_text.clone());
        let known = [self.program_path(), &self.assignment.host.kedge, &self.previous_binary()];
        match known.iter().find_map(|present| script::with_word_replaced(&text, present, binary)) {
            Some(edited) => Ok(Start { text: Some(edited).filter(|edited| *edited != text), ..self.as_before() }),
            None => refuse(format!("the last exec of {} does not name {}", path.display(), self.baseline.words[0])),
        }
    }
}
