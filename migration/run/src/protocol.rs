//! The messages between a run and `kedge migrate host`. Each is one line of JSON, and an empty line is a heartbeat. Pure.
//!
//! Some contain secrets, so those have no `Debug`.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    time::Duration,
};

use kedge_admin::retention::Retention;
use kedge_files::names::run::{
    APACHE_3_SCRIPT, APACHE_4_SCRIPT, FILES_DIR, KEDGE_SCRIPT, MIGRATION_SCRIPT, PROTOCOL_SCRIPT,
    SELF_CONTAINED_SCRIPT, STOPPED_SCRIPT, UPGRADE_SCRIPT,
};
use kedge_metadata_state::BrokerId;
use kedge_migration::handover::ClusterFacts;
use kedge_plan::{
    files::BROKER_PROVIDER,
    procedure::{Node, Procedure},
    rolling::{Change, Program},
    routes::Route,
    state::Entry,
    steps::{Setup, Target},
    world::Action,
};
use kedge_support::{limits::Limits, redact::Tail};
use serde::{Deserialize, Serialize};

use crate::{
    inventory::{Host, Service},
    output,
};

pub const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Begins each response, because a login script may write to standard output too.
pub const RESPONSE_PREFIX: &str = "kedge-response ";
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// After this silence, a host releases its lock and takes no further request.
pub const SESSION_TIMEOUT: Duration = Duration::from_secs(60);

/// An empty volume in each pod, for the log files of Apache Kafka 4.
pub const POD_LOG_DIR: &str = "/var/log/kedge-run";

/// Set where the image has Kedge, which then takes the place of the copy on the volume.
pub(crate) const BINARY_VARIABLE: &str = "KEDGE_RUN_BINARY";

/// For each key of a properties file, the lines of its entry without the last line break. None if the file is not to have the key.
pub(crate) type Entries = BTreeMap<String, Option<Vec<u8>>>;

/// The name of the script on a pod's volume that prepares this setup of a rolling operation.
pub(crate) fn switch_name(operation_id: &str, setup: Setup) -> String {
    format!("{operation_id}.{}.sh", if setup == Setup::Changed { "changed" } else { "original" })
}

/// The file that starts a setup. None for the original setup.
pub(crate) fn script_name(setup: Setup) -> Option<&'static str> {
    Some(match setup {
        Setup::Original | Setup::Other => return None,
        Setup::Stopped => STOPPED_SCRIPT,
        Setup::Upgraded => UPGRADE_SCRIPT,
        Setup::NewProtocol => PROTOCOL_SCRIPT,
        Setup::Migration => MIGRATION_SCRIPT,
        Setup::KedgeKraft => KEDGE_SCRIPT,
        Setup::Apache3 => APACHE_3_SCRIPT,
        Setup::Apache4 => APACHE_4_SCRIPT,
        Setup::SelfContained | Setup::Changed => SELF_CONTAINED_SCRIPT,
    })
}

/// What a host is told about its node.
#[derive(Clone, Serialize, Deserialize)]
pub struct Assignment {
    pub plan_id: String,
    pub cluster_id: String,
    /// The cluster's `zookeeper.connect`.
    pub zookeeper: String,
    pub route: Option<Route>,
    /// A rolling operation, which the host stores.
    pub rolling: Option<Box<Procedure>>,
    /// The node may get settings with which it deletes records that it keeps now.
    pub accepts_loss: bool,
    pub node_id: BrokerId,
    pub node: Node,
    pub host: Host,
    /// The setups that the plan gives the node before the clean-up.
    pub setups: BTreeSet<Setup>,
    /// The plan's settings for the node, or the new values of a rolling operation.
    pub settings: BTreeMap<String, String>,
    /// Those for its upgrade to Apache Kafka 3.9.
    pub upgrade_settings: BTreeMap<String, String>,
    /// The path at which the settings expect the generated password, and the content of that file.
    pub secret_file: Option<(String, String)>,
}

impl Assignment {
    /// Belongs to the user of `kedge migrate host`.
    pub fn node_dir(&self) -> PathBuf {
        if self.host.service == Service::Pod {
            return self.host.directory.clone();
        }
        // Old cluster IDs are Base64, but any text is possible.
        let cluster = self.cluster_id.replace(|c: char| !c.is_ascii_alphanumeric() && c != '-', "_");
        self.host.directory.join(format!("node-{}-{cluster}", self.node_id))
    }

    /// Belongs to the service's user. Only that user reads and writes there.
    pub fn files_dir(&self) -> PathBuf {
        self.node_dir().join(FILES_DIR)
    }

    /// Whether the plan's settings take values from a broker's original file.
    pub fn refers_to_broker_file(&self) -> bool {
        self.settings.values().any(|value| value.contains(&format!("${{{BROKER_PROVIDER}:")))
    }

    /// None in a migration.
    pub fn change(&self) -> Option<&Change> {
        Some(&self.rolling.as_ref()?.rolling.as_ref()?.change)
    }

    /// What the node ran when the rolling operation began.
    pub fn program(&self) -> Option<&Program> {
        self.rolling.as_ref()?.rolling.as_ref()?.programs.get(&self.node_id)
    }

    /// Whether a rolling operation upgrades the node from Apache Kafka 3 to 4.
    pub fn leaves_apache_3(&self) -> bool {
        self.change() == Some(&Change::Move { to: Target::Apache4 }) && self.program().is_some_and(Program::is_apache_3)
    }

    pub fn file(&self, name: &str) -> String {
        self.files_dir().join(name).display().to_string()
    }
}

#[derive(Serialize, Deserialize)]
pub enum Request {
    /// The first request. The assignment is parsed once the versions are known to agree.
    Open {
        version: String,
        assignment: serde_json::Value,
    },
    /// Everything that changes the host needs the lock.
    Lock,
    Inspect,
    /// Before a rolling operation is chosen.
    Survey,
    Act(Action),
    Journal,
    Record(Entry),
    Task(Task),
    /// It has the brokers' dynamic configs, which may name files.
    Leftovers(String),
    /// Each of these two is the only request to a process in a broker's container.
    InPod(Box<PodTask>),
    ForwardSignal,
    /// From a pod's launcher, before the node starts.
    SwitchPod(serde_json::Value),
    /// From `kedge migrate host` to a copy of itself, which changes to the service's user. That starts another with the service's
    /// environment, which a privileged process must not get.
    EnterEnvironment(Box<Job>),
    Perform(Box<Job>),
    /// To such a copy too.
    Detach(Box<Detached>),
    /// To a copy that enters the file system of a broker's container.
    Capture(Box<Capture>),
    /// To such a copy too, with the node's process as the host sees it.
    Examine(u32),
    /// The only request of `kedge support-bundle`. It changes nothing, and its response is redacted.
    Support(Box<SupportRequest>),
}

#[derive(Serialize, Deserialize)]
pub struct SupportRequest {
    pub assignment: Assignment,
    pub limits: Limits,
    /// None on a machine.
    pub pod: Option<PodView>,
}

/// What only Kubernetes knows about a pod. The pod redacts it, because only the pod knows its secrets.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct PodView {
    pub state: serde_json::Value,
    /// Those that its specification contains.
    pub variables: BTreeMap<String, String>,
    /// Each with its name in the bundle, and its origin.
    pub logs: Vec<(String, String, Tail)>,
    /// What is missing, and why.
    pub gaps: Vec<(String, String)>,
}

/// A node in a container, with the paths that it has there.
#[derive(Serialize, Deserialize)]
pub struct Examined {
    pub launch: Launch,
    pub apache_version: Option<(u8, u8)>,
}

#[derive(Serialize, Deserialize)]
pub struct Capture {
    /// Of the broker, as the host sees it.
    pub pid: u32,
    pub facts: PodFacts,
    /// Where the copies of its files will be.
    pub dir: PathBuf,
}

/// A broker's settings, for its next container.
#[derive(Serialize, Deserialize)]
pub struct Captured {
    pub launch: Launch,
    /// The copies, in Base64.
    pub files: BTreeMap<PathBuf, String>,
    /// The paths that they were copied from.
    pub originals: Vec<PathBuf>,
    /// That of its first listener.
    pub port: Option<u16>,
    pub warnings: Vec<String>,
}

/// A node that runs without a service manager.
#[derive(Serialize, Deserialize)]
pub struct Detached {
    pub launch: Launch,
    pub script: PathBuf,
    pub output: Option<OutputFile>,
}

/// The file to which the original broker wrote its standard output.
#[derive(Clone, Serialize, Deserialize)]
pub struct OutputFile {
    pub path: PathBuf,
    pub device_and_inode: (u64, u64),
}

/// Work with the user, the environment and the working directory of the node's service.
#[derive(Clone, Serialize, Deserialize)]
pub enum Task {
    /// Changes nothing.
    Check(Check),
    WriteUpgradeFile,
    WriteProtocolFile,
    WriteMigrationFile,
    WriteKraft3File(Box<ClusterFacts>),
    WriteKraftFile(Box<ClusterFacts>),
    WriteSelfContainedFile {
        /// Only if the node's file has not been converted for KRaft mode yet.
        cluster: Option<Box<ClusterFacts>>,
        /// False for a node that ends on Apache Kafka.
        keeps_kedge_keys: bool,
    },
    /// Checks the node before a rolling operation stops it, and writes its file for Apache Kafka 4 with these facts.
    Stage(Option<Box<ClusterFacts>>),
    /// The path of the properties file with which the node runs.
    NameFile,
    /// Runs `kedge` with these arguments.
    Kedge(Vec<String>),
    /// The same, but it leaves the exit code to the caller.
    Ask(Vec<String>),
    /// Runs `kafka-storage.sh` of Apache Kafka 3.9 with these arguments.
    Storage(Vec<String>),
    /// Runs `kedge migrate offline cancel --json` with these arguments. It also succeeds if only other nodes are still adopted.
    CancelAdoption(Vec<String>),
    ReadBundle,
    /// Both have the bundle in Base64.
    WriteBundle(String),
    /// Deletes the bundle and the file for KRaft mode.
    DeleteConversion,
    DeleteBundle,
    /// The `NAME=LEVEL` of each feature in the installed release of Apache Kafka 4, one on each line.
    ListFeatures,
    /// That of the installed release of Apache Kafka 4.
    ReadVersion,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Check {
    /// A broker may have its controller listener already.
    pub is_prepared: bool,
    pub is_going_back: bool,
}

#[derive(Default, Serialize, Deserialize)]
pub struct TaskOutput {
    pub text: String,
    pub warnings: Vec<String>,
    pub java: JavaNeeds,
    /// The release of Apache Kafka 4 that a check has started, such as `4.4`.
    pub kafka_4_release: Option<String>,
    /// That of the node's next file, from the checks before its first restart.
    pub retention: Option<Retention>,
    pub service: ServiceView,
    /// The result of [`Task::Ask`].
    pub answer: Option<Box<output::Output>>,
}

impl TaskOutput {
    /// For a container in which no task can run.
    pub(crate) fn without_way_back_check() -> TaskOutput {
        let warning =
            "Its container cannot be asked, so its original retention is not compared with that of its new file.";
        TaskOutput { warnings: vec![warning.to_owned()], ..TaskOutput::default() }
    }
}

/// What a run changes on a host, for the preview.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ServiceView {
    /// What manages the node.
    pub name: String,
    pub changed_files: Vec<PathBuf>,
    pub notes: Vec<String>,
}

/// What the operator can do, and has to do, on a host at the end.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Leftovers {
    pub removable: Vec<String>,
    /// The old files that something still uses, each with that user.
    pub kept: Vec<String>,
    pub needs_of_zookeeper: Vec<String>,
    pub warnings: Vec<String>,
}

/// What a broker needs from the image of Apache Kafka 4.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct JavaNeeds {
    pub options: Vec<String>,
    pub classes: Vec<String>,
}

/// How a service ran before the migration. For a separate controller, it comes from the inventory.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Launch {
    pub uid: u32,
    pub gid: u32,
    pub groups: Vec<u32>,
    pub open_files_max: u64,
    pub working_dir: PathBuf,
    pub environment: BTreeMap<String, String>,
    /// None for a separate controller on a live route.
    pub properties_file: Option<PathBuf>,
    pub overrides: BTreeMap<String, String>,
    /// The directory of the broker's own jar, if it ran Apache Kafka.
    #[serde(default)]
    pub libraries_dir: Option<PathBuf>,
    /// The names of the JVM options that `environment` lacks.
    #[serde(default)]
    pub dropped_options: Vec<String>,
    /// By logger, if the operator has changed any in the broker's Log4j file.
    #[serde(default)]
    pub log_levels: BTreeMap<String, String>,
    /// Why that file cannot be read.
    #[serde(default)]
    pub log4j_problem: Option<String>,
}

/// A directory as root sees it. In a sandbox, its path may lead nowhere, or to another one.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Anchor {
    pub path: PathBuf,
    pub device_and_inode: (u64, u64),
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Job {
    pub assignment: Assignment,
    pub launch: Launch,
    /// What the node is meant to run now.
    pub setup: Setup,
    pub task: Task,
    /// The file with which it runs in that setup. The operator may have named another one than Kedge's.
    pub current_file: Option<PathBuf>,
    /// For a check: the part of the node's directory that exists.
    pub anchor: Option<Anchor>,
    /// For the check before a rolling operation goes back: the entries that the properties file gets again.
    pub former_entries: Entries,
}

impl Job {
    pub fn new(assignment: Assignment, launch: Launch, setup: Setup, task: Task) -> Job {
        Job { assignment, launch, setup, task, current_file: None, anchor: None, former_entries: Entries::new() }
    }
}

#[derive(Serialize, Deserialize)]
pub struct PodTask {
    pub assignment: Assignment,
    /// What the node is meant to run now.
    pub setup: Setup,
    /// The settings are read from the running broker, and not from their saved copy.
    pub runs_original: bool,
    /// In a rolling operation, the setup whose script the pod starts.
    pub script: Option<Setup>,
    pub facts: PodFacts,
    pub task: Task,
}

/// What cannot be found out from inside a container.
#[derive(Serialize, Deserialize)]
pub struct PodFacts {
    pub mounts: BTreeMap<PathBuf, Volume>,
    /// The addresses of the pod and of its Kubernetes node.
    pub changing_addresses: Vec<String>,
}

/// What becomes of a file when its pod is replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Volume {
    /// It is on the pod's own volume claim.
    Persistent,
    /// The next pod gets it too, for example from a Secret.
    Provided,
    /// It belongs to the image or to this pod.
    Temporary,
}

impl PodFacts {
    pub fn volume_of(&self, path: &Path) -> Volume {
        path.ancestors().find_map(|dir| self.mounts.get(dir)).copied().unwrap_or(Volume::Temporary)
    }
}

/// A line that a host prints. The error is the text for the operator.
pub(crate) type Response<T> = Result<T, String>;

/// None if the line is not a response.
pub(crate) fn parse_response<T: serde::de::DeserializeOwned>(line: &str) -> Option<Response<T>> {
    let (_, json) = line.split_once(RESPONSE_PREFIX)?;
    // The parser's message could quote a secret.
    Some(serde_json::from_str(json).unwrap_or_else(|_| Err("its response cannot be read".to_owned())))
}
