//! The properties file and the directory of one Apache Kafka controller.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use kedge_config::{Properties, client_keys, kraft::NodeFile, quorum_voters};
use kedge_files::{names::run::SET_ASIDE_DIR_PREFIX, sync_dir};
use kedge_log::{META_PROPERTIES, MetaProperties, OsFileSystem};
use kedge_metadata_state::{BrokerId, TimestampMs};
use kedge_migration::handover::ClusterFacts;
use kedge_raft::{
    RaftNodeConfig,
    config::METADATA_LOG_DIR,
    recovery::{self, StoredMetadata},
};
use kedge_security::ListenerKeys;
use tokio::{net::TcpStream, time::timeout};

use crate::{Error, rules};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// In this order, an interruption leaves no log without the file that names its cluster.
const STORED: [&str; 3] = [METADATA_LOG_DIR, META_PROPERTIES, "bootstrap.checkpoint"];

/// The file may name Java classes, so it is not held to what Kedge can run.
pub struct Controller {
    pub node_id: BrokerId,
    pub(crate) keys: ListenerKeys,
    voters: BTreeMap<BrokerId, String>,
    dir: PathBuf,
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> Error {
    move |source| Error::Io { path: path.to_owned(), source }
}

impl Controller {
    pub fn new(properties: &Properties) -> Result<Controller, Error> {
        let (file, keys) = (NodeFile::read(properties)?, client_keys(properties.iter())?);
        if !keys.get("process.roles").is_some_and(|roles| roles.contains("controller")) {
            return Err(Error::MissingKey("process.roles=controller"));
        }
        let own_dir = keys.get("metadata.log.dir").filter(|dir| !dir.is_empty()).map(PathBuf::from);
        Ok(Controller {
            node_id: file.node_id.ok_or(Error::MissingKey("node.id"))?,
            voters: quorum_voters(keys.get("controller.quorum.voters").unwrap_or_default())?,
            dir: own_dir.or_else(|| file.log_dirs.first().cloned()).ok_or(Error::MissingKey("log.dirs"))?,
            keys,
        })
    }

    /// None if the directory is not formatted.
    fn cluster_id(&self) -> Result<Option<String>, Error> {
        Ok(MetaProperties::read(&OsFileSystem, &self.dir)?.and_then(|stored| stored.cluster_id))
    }

    pub(crate) fn check_cluster(&self, expected: &str) -> Result<(), Error> {
        match self.cluster_id()?.filter(|found| found != expected) {
            Some(found) => Err(Error::OtherCluster { dir: self.dir.clone(), found, expected: expected.to_owned() }),
            None => Ok(()),
        }
    }

    fn read_log_and_damage(&self) -> Result<(Option<StoredMetadata>, Vec<String>), Error> {
        let mut damage = Vec::new();
        let config = RaftNodeConfig::new(self.node_id, self.voters.keys().copied(), &self.dir, "");
        Ok((recovery::read(&config, &mut damage).map_err(at(&self.dir))?, damage))
    }

    /// The metadata as far as its log can be read. None if it has no log.
    pub(crate) fn read_log(&self) -> Result<Option<StoredMetadata>, Error> {
        Ok(self.read_log_and_damage()?.0)
    }

    /// The metadata at the end of its log.
    pub(crate) fn require_log(&self) -> Result<StoredMetadata, Error> {
        match self.read_log_and_damage()? {
            (_, damage) if !damage.is_empty() => Err(Error::DamagedLog(damage.join("; "))),
            (log, _) => log.ok_or_else(|| Error::NoLog(self.dir.clone())),
        }
    }

    /// What the conversion of a node's properties file needs to know. It does not ask ZooKeeper.
    pub fn facts(&self) -> Result<ClusterFacts, Error> {
        let cluster_id = self.cluster_id()?.ok_or_else(|| Error::NoLog(self.dir.clone()))?;
        let listener = self.keys.get("controller.listener.names").and_then(|names| names.split(',').next());
        let listener = listener.ok_or(Error::MissingKey("controller.listener.names"))?.trim().to_owned();
        Ok(rules::facts(&self.require_log()?.image, cluster_id, listener, self.voters.clone()))
    }

    /// The voters that accept a connection.
    pub(crate) async fn running_voters(&self) -> Vec<BrokerId> {
        let mut running = Vec::new();
        for (id, address) in &self.voters {
            let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await;
            running.extend(matches!(connected, Ok(Ok(_))).then_some(*id));
        }
        running
    }

    /// Moves the log, and the files that formatting has written, to a new subdirectory. Returns that, if there was anything to move.
    pub(crate) fn set_aside(&self, now_ms: TimestampMs) -> Result<Option<PathBuf>, Error> {
        let aside = self.dir.join(format!("{SET_ASIDE_DIR_PREFIX}{now_ms}"));
        let mut has_moved = false;
        for name in STORED {
            let path = self.dir.join(name);
            if path.try_exists().map_err(at(&path))? {
                fs::create_dir_all(&aside).and_then(|()| fs::rename(&path, aside.join(name))).map_err(at(&path))?;
                sync_dir(&aside).and_then(|()| sync_dir(&self.dir)).map_err(at(&self.dir))?;
                has_moved = true;
            }
        }
        Ok(has_moved.then_some(aside))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_is_moved_and_never_deleted() {
        let dir = tempfile::tempdir().unwrap();
        let text = format!(
            "process.roles=controller\nnode.id=7\nlisteners=C://h:1\ncontroller.listener.names=C\n\
             controller.quorum.voters=7@h:1\nauthorizer.class.name=com.example.Rules\nlog.dirs={}",
            dir.path().display()
        );
        let controller = Controller::new(&Properties::parse(&text).unwrap()).unwrap();
        fs::create_dir(dir.path().join(METADATA_LOG_DIR)).unwrap();
        fs::write(dir.path().join(METADATA_LOG_DIR).join("0.log"), "records").unwrap();
        fs::write(dir.path().join(META_PROPERTIES), "version=1\nnode.id=7\ncluster.id=ours").unwrap();
        assert!(matches!(controller.check_cluster("other"), Err(Error::OtherCluster { .. })));

        let aside = controller.set_aside(5).unwrap().unwrap();
        assert_eq!(fs::read(aside.join(METADATA_LOG_DIR).join("0.log")).unwrap(), b"records");
        assert_eq!(dir.path().read_dir().unwrap().count(), 1);
        assert_eq!(controller.set_aside(6).unwrap(), None);
    }
}
