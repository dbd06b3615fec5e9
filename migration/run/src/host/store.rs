//! The lock of a node, and the file that records what runs have done to it.

use std::{
    collections::BTreeSet,
    fs::File,
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
};

use kedge_files::names::run::{LOCK_FILE, ROLLING_FILE, STATE_FILE};
use kedge_log::META_PROPERTIES;
use kedge_plan::{
    procedure::Procedure,
    state::{Entry, Intent, ProcessId, is_taken_back},
    steps::Setup,
};
use rustix::{
    fs::{self, FlockOperation, flock},
    io::Errno,
    process::geteuid,
};
use serde::{Deserialize, Serialize};

use super::{
    HostError,
    files::{Access, create_dir, read_optional, replace_file},
    json, refuse,
    rolling::Record,
};
use crate::{
    protocol::{Assignment, Launch},
    stamp::{ParsedState, Stamp},
};

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Stored {
    #[serde(flatten)]
    stamp: Stamp,
    pub intent: Option<Intent>,
    pub is_restarting: bool,
    pub stopping: Option<ProcessId>,
    pub launch: Option<Launch>,
    /// The units that have stopped with the node, and have to be started again.
    #[serde(default)]
    pub dependents: BTreeSet<String>,
    pub journal: Vec<Entry>,
    /// Before the migration, a rolling upgrade had given the service a start script.
    #[serde(default)]
    pub had_script: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rolling: Option<Record>,
}

impl Stored {
    pub(super) fn setup(&self) -> Setup {
        self.intent.map_or(Setup::Original, |intent| intent.setup)
    }

    /// Whether the node is meant to run as it did before the plan.
    pub(super) fn is_untouched(&self) -> bool {
        self.setup() == Setup::Original && !self.is_restarting
    }

    /// Whether another plan can start from here.
    fn is_original(&self) -> bool {
        self.is_untouched() && is_taken_back(&self.journal)
    }
}

pub(super) struct Store {
    dir: PathBuf,
    stamp: Stamp,
    /// A rolling operation has a file of its own, so that a plan can continue after it.
    rolling: Option<Procedure>,
    lock: Option<File>,
}

impl Store {
    pub(super) fn open(assignment: &Assignment) -> Result<Store, HostError> {
        let dir = assignment.node_dir();
        // The files there say what root runs, and as which user.
        for (path, metadata) in dir.ancestors().take(2).filter_map(|path| Some((path, path.metadata().ok()?))) {
            if metadata.uid() != geteuid().as_raw() || metadata.mode() & 0o022 != 0 {
                return refuse(format!(
                    "{} belongs to another user, or others can write to it; check directory and sudo in the inventory",
                    path.display()
                ));
            }
        }
        check_can_create(&dir)?;
        let rolling = assignment.rolling.as_deref().cloned();
        Ok(Store { dir, stamp: Stamp::new(assignment.plan_id.clone()), rolling, lock: None })
    }

    /// False if another run has the lock.
    pub(super) fn lock(&mut self) -> Result<bool, HostError> {
        create_dir(&self.dir)?;
        let path = self.dir.join(LOCK_FILE);
        let file = File::options().append(true).create(true).mode(0o600).open(&path).map_err(HostError::at(&path))?;
        match flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => self.lock = Some(file),
            Err(Errno::WOULDBLOCK) => {}
            Err(error) => return Err(HostError::File(path, error.into())),
        }
        Ok(self.lock.is_some())
    }

    pub(super) fn check_lock(&self) -> Result<(), HostError> {
        if self.lock.is_some() { Ok(()) } else { refuse("this run does not have the lock") }
    }

    fn path(&self) -> PathBuf {
        self.dir.join(if self.rolling.is_some() { ROLLING_FILE } else { STATE_FILE })
    }

    fn parse(&self, path: &Path) -> Result<Option<ParsedState<Stored>>, HostError> {
        match read_optional(path)?.map(|text| self.stamp.parse(&text, |stored: &Stored| &stored.stamp)) {
            Some(ParsedState::Unreadable) => {
                refuse(format!("{} is damaged, or was written by a later version of Kedge", path.display()))
            }
            parsed => Ok(parsed),
        }
    }

    fn read_any(&self, name: &str) -> Result<Option<Stored>, HostError> {
        Ok(self.parse(&self.dir.join(name))?.and_then(|parsed| match parsed {
            ParsedState::ThisPlan(stored) | ParsedState::OtherPlan(stored) => Some(stored),
            ParsedState::Unreadable => None,
        }))
    }

    /// The state of the latest rolling operation, whichever that is, unless a migration has superseded it.
    pub(super) fn read_latest(&self) -> Result<Option<Stored>, HostError> {
        let is_in_force = |stored: &Stored| stored.rolling.as_ref().is_some_and(|record| !record.is_superseded());
        Ok(self.read_latest_of_all()?.filter(is_in_force))
    }

    pub(super) fn read_latest_of_all(&self) -> Result<Option<Stored>, HostError> {
        self.read_any(ROLLING_FILE)
    }

    /// The state of the migration, whichever plan that has.
    pub(super) fn read_migration(&self) -> Result<Option<Stored>, HostError> {
        self.read_any(STATE_FILE)
    }

    /// What a rolling operation would restore no longer fits a node that a migration changes. The operation itself stays,
    /// so that the next one learns of its end even though the other hosts have not.
    pub(super) fn supersede_rolling(&self) -> Result<(), HostError> {
        self.check_lock()?;
        let Some(Stored { stamp, rolling: Some(Record { mut procedure, .. }), .. }) = self.read_latest()? else {
            return Ok(());
        };
        procedure.rolling.iter_mut().for_each(|rolling| rolling.is_superseded = true);
        let stored = Stored { stamp, rolling: Some(Record::new(procedure, None)), ..Stored::default() };
        replace_file(&self.dir.join(ROLLING_FILE), json(stored).to_string(), Access::Private)
    }

    pub(super) fn read(&self) -> Result<Stored, HostError> {
        let new = |previous: Option<Record>| Stored {
            stamp: self.stamp.clone(),
            rolling: self.rolling.clone().map(|procedure| Record::new(procedure, previous)),
            ..Stored::default()
        };
        let number = self.rolling.as_ref().and_then(|it| it.rolling.as_ref()).map(|it| it.number);
        match (self.parse(&self.path())?, number) {
            (Some(ParsedState::ThisPlan(stored)), _) => Ok(stored),
            (Some(ParsedState::OtherPlan(stored)), None) if stored.setup() == Setup::NewProtocol => refuse(
                "another plan has upgraded this node. Continue with that plan, or see \"Begin another plan\" in docs/apache-brokers.md",
            ),
            (Some(ParsedState::OtherPlan(stored)), None) if !stored.is_original() => {
                refuse("another plan has changed this node. Continue with that plan, or take it back with --back")
            }
            (Some(ParsedState::OtherPlan(Stored { is_restarting, rolling: Some(other), .. })), Some(number)) => {
                match is_restarting || other.number() >= number {
                    true => refuse(format!("another operation has begun on this node: {}", other.procedure.purpose())),
                    false => Ok(new(Some(other))),
                }
            }
            _ => Ok(new(None)),
        }
    }

    pub(super) fn update(&self, change: impl FnOnce(&mut Stored)) -> Result<(), HostError> {
        self.check_lock()?;
        let mut stored = self.read()?;
        change(&mut stored);
        replace_file(&self.path(), json(stored).to_string(), Access::Private)
    }
}

/// A preview writes nothing, but has to fail where the run would.
fn check_can_create(dir: &Path) -> Result<(), HostError> {
    let Some(parent) = dir.ancestors().find(|path| path.exists()).filter(|path| *path != dir) else { return Ok(()) };
    let real = parent.canonicalize().map_err(HostError::at(parent))?;
    if let Some(log_dir) = real.ancestors().find(|path| path.join(META_PROPERTIES).exists()) {
        return refuse(format!(
            "{} is a log directory, and no broker starts with other directories in it; change directory in the inventory",
            log_dir.display()
        ));
    }
    fs::access(parent, fs::Access::WRITE_OK | fs::Access::EXEC_OK).or_else(|error| {
        refuse(format!(
            "cannot create {}: {error}. Create the inventory's directory for this user, or change directory or sudo there",
            dir.display()
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_that_cannot_be_created_is_refused_without_writing() {
        let root = tempfile::tempdir().unwrap();
        let parent = root.path().join("lib");
        let dir = parent.join("kedge-run/node-1");
        check_can_create(&dir).unwrap();
        assert!(!parent.exists());
        // Unlike missing permissions, a file in the way also stops root.
        File::create(parent).unwrap();
        assert!(check_can_create(&dir).unwrap_err().to_string().contains("the inventory's directory"));
    }

    #[test]
    fn a_directory_inside_a_log_directory_is_refused_behind_a_link_too() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join("data")).unwrap();
        File::create(root.path().join("data").join(META_PROPERTIES)).unwrap();
        std::os::unix::fs::symlink("data", root.path().join("link")).unwrap();
        for dir in ["data/run/node-1", "link/run/node-1"] {
            assert!(check_can_create(&root.path().join(dir)).unwrap_err().to_string().contains("is a log directory"));
        }
    }
}
