//! A stopped cluster: its znodes in the model of ZooKeeper, and its brokers' files in a temporary directory.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
};

use async_trait::async_trait;
use kedge_config::Properties;
use kedge_inspect::tree::InspectError;
use kedge_log::{MetaProperties, OsFileSystem, checkpoint::read_partition_metadata};
use kedge_metadata_state::{BrokerId, Image, Uuid};
use kedge_migration::verify::ZooKeeperClient;
use kedge_raft::initial_log;
use kedge_tree_reader::{RawNode, RawTree, Summary, summarize};
use kedge_zookeeper::{model_client::ModelCluster, sealed::Sealed, zk::Op};
use tempfile::TempDir;

use crate::{
    Action, AdoptOptions, DedicatedController, ExportOptions, Observer, Offline, OfflineError, Report, Source,
    bundle::Bundle,
    host::{FreeSpace, Host},
    zookeeper::SecondReader,
};

pub(super) const CLUSTER_ID: &str = "MkU3OEVBNTcwNTJENDM2Qg";
pub(super) const PASSWORD: &str = "hunter2";
/// The ID of the topic `new`. The topic `old` has none.
pub(super) const TOPIC_ID: &str = "AQEBAQEBAQEBAQEBAQEBAQ";
/// The lowest ID of a dedicated controller.
const FIRST_CONTROLLER_ID: BrokerId = 3001;
/// Each replica, and the log directory that it is in. `old-2` has never had a leader, so it has no directory.
const REPLICAS: [(&str, usize); 3] = [("old-0", 0), ("old-1", 1), ("new-0", 1)];

type Outcome = Result<Report, OfflineError>;

pub(super) fn execute() -> Action {
    Action { execute: true, cluster_id: Some(CLUSTER_ID.to_owned()) }
}

pub(super) fn preview() -> Action {
    Action::default()
}

pub(super) fn codes(report: &Report) -> Vec<String> {
    let severity = |is_blocking| if is_blocking { "BLOCK" } else { "warn" };
    report.problems.iter().map(|problem| format!("{} {}", severity(problem.is_blocking), problem.code)).collect()
}

/// The payload of the panic with which a command is ended at a crash point.
pub(super) struct Crash;

pub(super) struct World {
    root: TempDir,
    pub(super) zookeeper: ModelCluster,
    /// How many crash points are passed before the command is ended.
    pub(super) crash_after: Cell<Option<usize>>,
    /// What is free on the one file system that has all log directories.
    pub(super) free_space: Cell<FreeSpace>,
    /// Why no voter can listen at its address.
    pub(super) listening_error: Cell<Option<io::ErrorKind>>,
    progress: RefCell<String>,
    now_ms: Cell<i64>,
}

impl Observer for World {
    fn progress(&self, text: &str) {
        self.progress.borrow_mut().push_str(text);
    }

    fn crash_point(&self, _name: &str) {
        match self.crash_after.take() {
            Some(0) => std::panic::resume_unwind(Box::new(Crash)),
            other => self.crash_after.set(other.map(|count| count - 1)),
        }
    }
}

impl Host for World {
    fn free_space(&self, _: &Path) -> io::Result<FreeSpace> {
        Ok(self.free_space.get())
    }

    fn try_listening(&self, _: &str) -> io::Result<()> {
        self.listening_error.get().map_or(Ok(()), |kind| Err(kind.into()))
    }
}

#[async_trait(?Send)]
impl SecondReader for ModelCluster {
    async fn probe(&self) -> Result<(), InspectError> {
        Ok(())
    }

    async fn read(&self) -> Result<Summary, InspectError> {
        let tree = self.tree().known();
        let nodes = tree.iter().map(|(path, node)| {
            let data = (!node.data.is_empty()).then(|| node.data.clone());
            (
                path.clone(),
                RawNode { data, zk_version: node.stat.zk_version, czxid: node.stat.czxid, ephemeral_owner: 0 },
            )
        });
        Ok(summarize(&RawTree { nodes: nodes.collect() }))
    }

    fn client(&self) -> ZooKeeperClient {
        ZooKeeperClient::Independent
    }
}

fn new_directory_id() -> Uuid {
    static NEXT: AtomicU64 = AtomicU64::new(1000);
    Uuid::from_u128(NEXT.fetch_add(1, Ordering::Relaxed).into())
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(work)
}

impl World {
    /// Every partition has a replica on each of these brokers, and the last one has led them.
    pub(super) fn new(brokers: &[BrokerId]) -> World {
        let world = World {
            root: tempfile::tempdir().unwrap(),
            zookeeper: ModelCluster::new(false),
            crash_after: Cell::new(None),
            free_space: Cell::new(FreeSpace { device: 1, block_bytes: 4096, blocks: 1_000_000, inodes: None }),
            listening_error: Cell::new(None),
            progress: RefCell::default(),
            now_ms: Cell::new(1_700_000_000_000),
        };
        brokers.iter().for_each(|id| world.create_broker(*id));
        let leader = brokers[brokers.len() - 1];
        let state =
            format!(r#"{{"controller_epoch":3,"leader":{leader},"version":1,"leader_epoch":4,"isr":{brokers:?}}}"#);
        let password = world.offline(brokers[0]).unwrap().zookeeper.encoder.encode(PASSWORD).unwrap();
        let acl = r#"{"principal":"User:alice","permissionType":"Allow","operation":"Read","host":"*"}"#;
        for (path, data) in [
            ("/cluster/id", format!(r#"{{"version":"1","id":"{CLUSTER_ID}"}}"#)),
            ("/controller_epoch", "3".to_owned()),
            ("/brokers/ids", String::new()),
            ("/brokers/topics/old", format!(r#"{{"partitions":{{"0":{brokers:?},"1":{brokers:?},"2":{brokers:?}}}}}"#)),
            ("/brokers/topics/old/partitions/0/state", state.clone()),
            ("/brokers/topics/old/partitions/1/state", state.clone()),
            ("/brokers/topics/new", format!(r#"{{"partitions":{{"0":{brokers:?}}},"topic_id":"{TOPIC_ID}"}}"#)),
            ("/brokers/topics/new/partitions/0/state", state),
            ("/kafka-acl/Topic/old", format!(r#"{{"version":1,"acls":[{acl}]}}"#)),
            ("/latest_producer_id_block", r#"{"version":1,"broker":1,"block_start":"0","block_end":"999"}"#.to_owned()),
        ] {
            world.set(path, &data);
        }
        world.set_config("topics/old", "message.format.version", "0.10.0");
        world.set_config("topics/new", "message.timestamp.difference.max.ms", "60000");
        world.set_config("users/alice", "producer_byte_rate", "1024");
        world.set_config(&format!("brokers/{}", brokers[0]), "listener.name.x.ssl.key.password", &password);
        world
    }

    fn create_broker(&self, id: BrokerId) {
        let dirs = self.log_dirs(id);
        for (name, dir) in REPLICAS {
            fs::create_dir_all(dirs[dir].join(name)).unwrap();
            fs::write(dirs[dir].join(name).join("00000000000000000000.log"), "records").unwrap();
        }
        fs::write(dirs[1].join("new-0/partition.metadata"), format!("version: 0\ntopic_id: {TOPIC_ID}")).unwrap();
        for dir in &dirs {
            fs::write(dir.join("meta.properties"), format!("#\n#Mon Jul 30 2018\nversion=0\nbroker.id={id}\n"))
                .unwrap();
            fs::write(dir.join(".kafka_cleanshutdown"), "").unwrap();
        }
        let text = format!(
            "broker.id={id}\nzookeeper.connect=127.0.0.1:1\nlog.dirs={},{}\nport=9092\nnum.partitions=6\n\
             password.encoder.secret=encoder-secret\npassword.encoder.iterations=1024\n",
            dirs[0].display(),
            dirs[1].display()
        );
        fs::write(self.old_file(id), text).unwrap();
    }

    /// Creates or replaces a znode.
    pub(super) fn set(&self, path: &str, data: &str) {
        let parents = path.match_indices('/').skip(1).map(|(at, _)| &path[..at]);
        for missing in parents.chain([path]).filter(|path| self.zookeeper.tree().node(path).is_none()) {
            self.zookeeper.outside_write(&[Op::create(missing, "")]).unwrap();
        }
        self.zookeeper.outside_write(&[Op::set(path, data, None)]).unwrap();
    }

    pub(super) fn set_config(&self, entity: &str, key: &str, value: &str) {
        self.set(&format!("/config/{entity}"), &serde_json::json!({"version": 1, "config": {key: value}}).to_string());
    }

    pub(super) fn delete(&self, path: &str) {
        self.zookeeper.outside_write(&[Op::delete(path, None)]).unwrap();
    }

    pub(super) fn znodes(&self) -> BTreeMap<String, (Vec<u8>, i32)> {
        let tree = self.zookeeper.tree().known();
        tree.iter().map(|(path, node)| (path.clone(), (node.data.clone(), node.stat.zk_version))).collect()
    }

    pub(super) fn is_locked(&self) -> bool {
        self.znodes().contains_key("/controller")
    }

    pub(super) fn home(&self, id: BrokerId) -> PathBuf {
        self.root.path().join(format!("node-{id}"))
    }

    pub(super) fn log_dirs(&self, id: BrokerId) -> [PathBuf; 2] {
        ["data/a", "data/b"].map(|name| self.home(id).join(name))
    }

    pub(super) fn metadata_log(&self, id: BrokerId) -> PathBuf {
        self.log_dirs(id)[0].join("__cluster_metadata-0")
    }

    fn old_file(&self, id: BrokerId) -> PathBuf {
        self.home(if id < FIRST_CONTROLLER_ID { id } else { 1 }).join("server.properties")
    }

    pub(super) fn new_file(&self, id: BrokerId) -> PathBuf {
        self.root.path().join(format!("kraft-{id}.properties"))
    }

    pub(super) fn bundle(&self) -> PathBuf {
        self.root.path().join("cluster.bundle")
    }

    pub(super) fn edit_file(&self, id: BrokerId, edit: impl Fn(String) -> String) {
        fs::write(self.old_file(id), edit(fs::read_to_string(self.old_file(id)).unwrap())).unwrap();
    }

    pub(super) fn without_root(&self, text: &str) -> String {
        text.replace(self.root.path().to_str().unwrap(), "")
    }

    pub(super) fn progress(&self) -> String {
        self.progress.borrow().clone()
    }

    /// Every file and its content, except the lock files.
    pub(super) fn files(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        fn collect(dir: &Path, files: &mut BTreeMap<PathBuf, Vec<u8>>) {
            for path in fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
                if path.is_dir() {
                    collect(&path, files);
                } else if !path.ends_with(".lock") {
                    files.insert(path.clone(), fs::read(path).unwrap());
                }
            }
        }
        let mut files = BTreeMap::new();
        collect(self.root.path(), &mut files);
        files
    }

    /// Those of them that are in log directories.
    pub(super) fn log_files(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        self.files().into_iter().filter(|(path, _)| path.iter().any(|part| part == "data")).collect()
    }

    pub(super) fn installed_image(&self, id: BrokerId) -> Image {
        let snapshot = fs::read(self.metadata_log(id).join("00000000000000000001-0000000003.checkpoint")).unwrap();
        initial_log::decode(&snapshot.into()).unwrap()
    }

    /// The directories of a combined node are ready for KRaft mode.
    pub(super) fn assert_adopted(&self, id: BrokerId) {
        let dirs = self.log_dirs(id);
        let identities = dirs.clone().map(|dir| MetaProperties::read(&OsFileSystem, &dir).unwrap().unwrap());
        for identity in &identities {
            assert_eq!(identity.format_version, 1);
            assert_eq!((identity.cluster_id.as_deref(), identity.node_id), (Some(CLUSTER_ID), Some(id)));
        }
        assert_ne!(identities[0].directory_id, identities[1].directory_id);
        let image = self.installed_image(id);
        for (name, dir) in REPLICAS {
            let stored = read_partition_metadata(&OsFileSystem, &dirs[dir].join(name).join("partition.metadata"));
            assert_eq!(stored.unwrap(), Some(image.topics.get(&name[..3]).unwrap().topic_id), "{name}");
            assert_eq!(fs::read(dirs[dir].join(name).join("00000000000000000000.log")).unwrap(), b"records");
        }
        assert!(self.metadata_log(id).join("quorum-state").exists());
    }

    pub(super) fn options(&self, voters: &[BrokerId]) -> ExportOptions {
        let voters = voters.iter().map(|id| (*id, format!("kafka{id}:9093"))).collect();
        ExportOptions { voters, ..Default::default() }
    }

    /// The commands on a node. Time passes between any two.
    pub(super) fn offline(&self, id: BrokerId) -> Result<Offline<'_>, OfflineError> {
        let properties = Properties::from_bytes(&fs::read(self.old_file(id)).unwrap()).unwrap();
        let now_ms = self.now_ms.replace(self.now_ms.get() + 1000);
        let mut offline = Offline::new(properties, "", now_ms, new_directory_id, self)?;
        let encoder = offline.zookeeper.encoder.clone();
        offline.zookeeper.connector = Box::new(Sealed { connector: self.zookeeper.connector(id), encoder });
        offline.zookeeper.second_reader = Box::new(self.zookeeper.clone());
        offline.host = self;
        Ok(offline)
    }

    fn controller(&self, id: BrokerId) -> Option<DedicatedController> {
        (id >= FIRST_CONTROLLER_ID).then(|| DedicatedController { node_id: id, log_dir: self.log_dirs(id)[0].clone() })
    }

    pub(super) fn plan(&self, id: BrokerId, options: &ExportOptions) -> Outcome {
        block_on(self.offline(id)?.plan(options))
    }

    pub(super) fn export(&self, options: &ExportOptions, action: &Action) -> Outcome {
        block_on(self.offline(1)?.export(options, &self.bundle(), action))
    }

    pub(super) fn adopt_options(&self, id: BrokerId) -> AdoptOptions {
        let source = Source::Bundle(self.bundle());
        AdoptOptions { source, new_file: self.new_file(id), controller: self.controller(id), accept_loss: false }
    }

    pub(super) fn adopt_with(&self, id: BrokerId, options: &AdoptOptions, action: &Action) -> Outcome {
        block_on(self.offline(id)?.adopt(options, action))
    }

    pub(super) fn adopt(&self, id: BrokerId, action: &Action) -> Outcome {
        self.adopt_with(id, &self.adopt_options(id), action)
    }

    /// `adopt` without a bundle.
    pub(super) fn adopt_alone(&self, id: BrokerId, action: &Action) -> Outcome {
        let source = Source::ZooKeeper(ExportOptions::default());
        self.adopt_with(id, &AdoptOptions { source, ..self.adopt_options(id) }, action)
    }

    pub(super) fn cancel(&self, id: BrokerId, lost_nodes: &[BrokerId], action: &Action) -> Outcome {
        let lost_nodes = lost_nodes.iter().copied().collect();
        block_on(self.offline(id)?.cancel(self.controller(id).as_ref(), &lost_nodes, action))
    }

    pub(super) fn read_bundle(&self) -> Bundle {
        Bundle::decode(&fs::read(self.bundle()).unwrap().into()).unwrap()
    }
}
