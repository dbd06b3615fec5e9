//! Where the controller of a ZooKeeper-mode broker keeps its metadata log, inside `metadata.log.dir`.
//!
//! | | Until the migration is finalized | Afterwards, from the next stop or start |
//! |---|---|---|
//! | The metadata log | `__kedge_voter-0/__cluster_metadata-0` | `__cluster_metadata-0` |
//! | `__cluster_metadata-0` | A text file | The metadata log |
//!
//! Apache Kafka in migration mode deletes `__cluster_metadata-0` at startup, and in KRaft mode it would start an empty log there. The
//! text file makes it exit in both cases.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use kedge_api::settings;
use kedge_config::KafkaConfig;
use kedge_files::names::{FOUNDER, VOTER_DIR};
use kedge_log::{FileSystem as _, LogError, OsFileSystem, lock_log_dir, write_atomically};
use kedge_raft::{config::METADATA_LOG_DIR, create_private_dir};
use tracing::info;

use crate::startup_error::VoterDirectoryError;

/// The file is in the metadata log's directory, so that it is lost with the log. Only a voter that has it may form a new quorum.
const FOUNDER_TEXT: &str = "kedge migrate prepare has allowed this voter to form a new quorum.\n";

fn placeholder_text() -> String {
    format!(
        "This file keeps Apache Kafka from starting. Do not delete it.\n\
         This Kedge broker is also a controller, and its metadata log is in {VOTER_DIR}.\n\
         To start Apache Kafka in ZooKeeper mode, first run: kedge migrate dismiss\n\
         After kedge migrate finalize, a clean shutdown of Kedge moves the metadata log here.\n"
    )
}

type Result<T> = std::result::Result<T, VoterDirectoryError>;

/// Whether the path is a directory or a file. None if it does not exist.
fn is_directory(path: &Path) -> Result<Option<bool>> {
    match fs::metadata(path) {
        Ok(metadata) => Ok(Some(metadata.is_dir())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(LogError::storage("stat", path)(error).into()),
    }
}

fn sync(dir: &Path) -> Result<()> {
    Ok(OsFileSystem.sync_dir(dir).map_err(LogError::storage("sync", dir))?)
}

fn remove_dir(dir: &Path) -> Result<()> {
    if is_directory(dir)? == Some(true) {
        fs::remove_dir_all(dir).map_err(LogError::storage("delete", dir))?;
    }
    Ok(())
}

/// The directory of a voter that is about to start.
#[derive(Debug)]
pub(super) struct OpenDirectory {
    /// The voter's `metadata.log.dir`.
    pub(super) path: PathBuf,
    pub(super) may_form_quorum: bool,
    /// Keeps a second process from moving the log away.
    _lock: Option<File>,
}

#[derive(Clone, Debug)]
pub(super) struct VoterDirectory {
    root: PathBuf,
    other_log_dirs: Vec<PathBuf>,
}

impl VoterDirectory {
    pub(super) fn of(config: &KafkaConfig) -> VoterDirectory {
        let root = config.metadata_log_dir.clone();
        let other_log_dirs = settings::all_dirs(config).into_iter().filter(|dir| *dir != root).collect();
        VoterDirectory { root, other_log_dirs }
    }

    fn own_dir(&self) -> PathBuf {
        self.root.join(VOTER_DIR)
    }

    fn own_log(&self) -> PathBuf {
        self.own_dir().join(METADATA_LOG_DIR)
    }

    fn standard_log(&self) -> PathBuf {
        self.root.join(METADATA_LOG_DIR)
    }

    fn has_standard_log(&self) -> Result<bool> {
        Ok(is_directory(&self.standard_log())? == Some(true))
    }

    /// Where the metadata log is, or would be. For display only.
    pub(super) fn log_path(&self) -> PathBuf {
        if self.standard_log().is_dir() { self.standard_log() } else { self.own_dir() }
    }

    /// The directory that has the metadata log, or in which a starting voter would find it.
    pub(super) fn metadata_log_dir(&self) -> Result<PathBuf> {
        self.check_other_dirs()?;
        Ok(if self.has_standard_log()? { self.root.clone() } else { self.own_dir() })
    }

    /// Whether the controller role has left files here.
    pub(super) fn has_files(&self) -> Result<bool> {
        Ok(is_directory(&self.own_dir())?.is_some() || is_directory(&self.standard_log())? == Some(false))
    }

    /// Whether a voter has run in `__kedge_voter-0`.
    pub(super) fn was_used(&self) -> Result<bool> {
        let log = self.own_log();
        if is_directory(&log)?.is_none() {
            return Ok(false);
        }
        let names = OsFileSystem.list(&log).map_err(LogError::storage("list", &log))?;
        Ok(names.iter().any(|(name, _)| !name.starts_with(FOUNDER)))
    }

    /// Fails if a new voter would mistake an existing metadata log for its own.
    pub(super) fn check_is_free(&self) -> Result<()> {
        let mut logs = self.other_log_dirs.iter().chain([&self.root]).map(|dir| dir.join(METADATA_LOG_DIR));
        match logs.find(|log| log.is_dir()) {
            Some(log) => Err(VoterDirectoryError::OtherLog(log)),
            None => self.check_other_dirs(),
        }
    }

    /// Fails if another log directory has the metadata log. A failed disk is skipped, because the broker runs without it too.
    fn check_other_dirs(&self) -> Result<()> {
        let has_log = |dir: &&PathBuf| dir.join(VOTER_DIR).is_dir() || dir.join(METADATA_LOG_DIR).is_dir();
        match self.other_log_dirs.iter().find(has_log) {
            Some(dir) => Err(VoterDirectoryError::Elsewhere(dir.clone())),
            None => Ok(()),
        }
    }

    fn create(&self) -> Result<()> {
        let log = self.own_log();
        create_private_dir(&log).map_err(LogError::storage("create", &log))?;
        if is_directory(&self.standard_log())? != Some(false) {
            write_atomically(&OsFileSystem, &self.standard_log(), placeholder_text().as_bytes())?;
        }
        Ok(())
    }

    /// Creates the directory of a new voter.
    pub(super) fn format(&self, may_form_quorum: bool) -> Result<()> {
        // An interrupted attempt may have had a different `may_form_quorum`.
        remove_dir(&self.own_dir())?;
        self.create()?;
        if may_form_quorum {
            write_atomically(&OsFileSystem, &self.own_log().join(FOUNDER), FOUNDER_TEXT.as_bytes())?;
        }
        Ok(())
    }

    /// Finds the log of a voter, or creates an empty directory if it is lost.
    pub(super) fn open(&self, is_final: bool) -> Result<OpenDirectory> {
        if is_final {
            self.move_to_standard_place()?;
        }
        if self.has_standard_log()? {
            if self.was_used()? {
                return Err(VoterDirectoryError::OtherLog(self.standard_log()));
            }
            return Ok(OpenDirectory { path: self.root.clone(), may_form_quorum: false, _lock: None });
        }
        self.check_other_dirs()?;
        self.create()?;
        let lock = lock_log_dir(&self.own_dir())?;
        let may_form_quorum = is_directory(&self.own_log().join(FOUNDER))?.is_some();
        Ok(OpenDirectory { path: self.own_dir(), may_form_quorum, _lock: Some(lock) })
    }

    /// Moves the log to where a node with `process.roles` expects it. The voter must not be running. It can be repeated after a crash.
    pub(super) fn move_to_standard_place(&self) -> Result<()> {
        self.check_other_dirs()?;
        if !self.has_files()? {
            return Ok(());
        }
        let _lock = is_directory(&self.own_dir())?.map(|_| lock_log_dir(&self.own_dir())).transpose()?;
        let target = self.standard_log();
        let has_log = is_directory(&self.own_log())?.is_some();
        match is_directory(&target)? {
            Some(true) if has_log => return Err(VoterDirectoryError::OtherLog(target)),
            Some(false) => fs::remove_file(&target).map_err(LogError::storage("delete", &target))?,
            Some(true) | None => {}
        }
        if has_log {
            fs::rename(self.own_log(), &target).map_err(LogError::storage("rename", &self.own_log()))?;
            sync(&self.own_dir())?;
            sync(&self.root)?;
            info!("the migration is finalized, so the metadata log was moved to {}", target.display());
        }
        remove_dir(&self.own_dir())?;
        sync(&self.root)
    }

    /// Takes the log back from the standard place, where it may be after an undo. The voter must not be running.
    pub(super) fn reclaim(&self) -> Result<()> {
        if !self.has_standard_log()? {
            return Ok(());
        }
        let dir = self.own_dir();
        fs::create_dir_all(&dir).map_err(LogError::storage("create", &dir))?;
        fs::rename(self.standard_log(), self.own_log()).map_err(LogError::storage("rename", &self.standard_log()))?;
        sync(&dir)?;
        self.create()
    }

    /// Deletes `__kedge_voter-0` and the text file. It can be repeated after a crash.
    pub(super) fn remove(&self) -> Result<()> {
        if !self.has_files()? {
            return Ok(());
        }
        remove_dir(&self.own_dir())?;
        let placeholder = self.standard_log();
        if is_directory(&placeholder)? == Some(false) {
            fs::remove_file(&placeholder).map_err(LogError::storage("delete", &placeholder))?;
        }
        sync(&self.root)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Disks(tempfile::TempDir);

    impl Disks {
        /// A founder that has run.
        fn used() -> Disks {
            let disks = Disks(tempfile::tempdir().unwrap());
            disks.first().format(true).unwrap();
            assert!(!disks.first().was_used().unwrap());
            let open = disks.first().open(false).unwrap();
            assert!(open.may_form_quorum);
            fs::write(open.path.join(METADATA_LOG_DIR).join("records"), "").unwrap();
            disks
        }

        fn with_root(&self, root: &str, other: &str) -> VoterDirectory {
            VoterDirectory { root: self.0.path().join(root), other_log_dirs: vec![self.0.path().join(other)] }
        }

        fn first(&self) -> VoterDirectory {
            self.with_root("a", "b")
        }

        fn names(&self) -> Vec<(String, bool)> {
            let mut names = OsFileSystem.list(&self.first().root).unwrap();
            names.sort();
            names
        }
    }

    fn has_records(open: &OpenDirectory) -> bool {
        open.path.join(METADATA_LOG_DIR).join("records").exists()
    }

    #[test]
    fn only_the_owner_can_enter_the_log() {
        use std::os::unix::fs::PermissionsExt as _;

        let disks = Disks::used();
        assert_eq!(fs::metadata(disks.first().own_log()).unwrap().permissions().mode() & 0o777, 0o700);
    }

    #[test]
    fn a_lost_log_never_forms_a_quorum() {
        let disks = Disks::used();
        fs::remove_dir_all(disks.first().own_log()).unwrap();
        for is_final in [false, false, true, true] {
            assert!(!disks.first().open(is_final).unwrap().may_form_quorum);
        }
    }

    #[test]
    fn the_move_can_be_repeated_from_every_step() {
        let steps: [fn(&VoterDirectory); 3] = [
            |dir| fs::remove_file(dir.standard_log()).unwrap(),
            |dir| fs::rename(dir.own_log(), dir.standard_log()).unwrap(),
            |dir| fs::remove_dir_all(dir.own_dir()).unwrap(),
        ];
        for done in 0..=steps.len() {
            let disks = Disks::used();
            steps[..done].iter().for_each(|step| step(&disks.first()));
            assert!(has_records(&disks.first().open(true).unwrap()), "after {done} steps");
            assert_eq!(disks.names(), [(METADATA_LOG_DIR.to_owned(), true)]);
        }
    }

    #[test]
    fn after_an_undo_the_log_is_used_and_removed_where_it_is() {
        let disks = Disks::used();
        disks.first().move_to_standard_place().unwrap();
        assert!(has_records(&disks.first().open(false).unwrap()));
        disks.first().reclaim().unwrap();
        assert_eq!(disks.names(), [(METADATA_LOG_DIR.to_owned(), false), (VOTER_DIR.to_owned(), true)]);
        assert!(has_records(&disks.first().open(false).unwrap()));
        disks.first().remove().unwrap();
        assert_eq!(disks.names(), []);
    }

    #[test]
    fn another_metadata_log_is_neither_used_nor_deleted() {
        let disks = Disks::used();
        fs::remove_file(disks.first().standard_log()).unwrap();
        fs::create_dir(disks.first().standard_log()).unwrap();
        for is_final in [false, true] {
            assert!(matches!(disks.first().open(is_final), Err(VoterDirectoryError::OtherLog(_))));
        }
        disks.first().remove().unwrap();
        assert_eq!(disks.names(), [(METADATA_LOG_DIR.to_owned(), true)]);
        assert!(matches!(disks.first().check_is_free(), Err(VoterDirectoryError::OtherLog(_))));
    }

    #[test]
    fn reordered_log_directories_do_not_hide_the_log() {
        let disks = Disks::used();
        for is_final in [false, true] {
            disks.first().open(is_final).unwrap();
            assert!(matches!(disks.with_root("b", "a").open(is_final), Err(VoterDirectoryError::Elsewhere(_))));
        }
    }
}
