//! How a voter is started, and why it may not start.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use kedge_metadata_state::{
    Uuid,
    voters::{VoterEndpoint, VoterSet},
};

use crate::{
    Clock,
    core::Retention,
    crash_points::CrashPoints,
    transport::{RaftTransport, Target},
    wal::{WalError, WriteThread},
};

/// Directory of the metadata log inside `metadata.log.dir`.
pub const METADATA_LOG_DIR: &str = "__cluster_metadata-0";

/// Pause between heartbeats, unless elections are to come sooner.
const LONGEST_HEARTBEAT: Duration = Duration::from_millis(500);
/// Below this, elections would race with fsyncs.
const SHORTEST_ELECTION: Duration = Duration::from_millis(40);
/// Long enough for most restarts of a JVM, and short enough that writes resume within a minute although a dead broker is fenced only
/// one session timeout after the take.
const SHORTEST_TAKE_BACK: Duration = Duration::from_secs(20);
/// Kafka's keys go up to 2³¹−1 ms; nobody waits for a week.
const LONGEST_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3_600);

/// The timeouts of a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// Pause between a leader's heartbeats.
    pub heartbeat: Duration,
    /// Time for the answers to a candidate; an election without a winner is repeated after it.
    pub election: Duration,
    /// Silence of a leader after which a voter stands for election.
    pub silence: Duration,
    /// Time for one chunk of a snapshot.
    pub snapshot_chunk: Duration,
    /// Time for a commit before its outcome is called unknown.
    pub commit: Duration,
}

impl Timeouts {
    /// From Kafka's two: `controller.quorum.election.timeout.ms` and `controller.quorum.fetch.timeout.ms`.
    pub fn from_kafka(election_timeout: Duration, fetch_timeout: Duration) -> Timeouts {
        let election = election_timeout.clamp(SHORTEST_ELECTION, LONGEST_TIMEOUT);
        let silence = fetch_timeout.clamp(SHORTEST_ELECTION * 2, LONGEST_TIMEOUT);
        Timeouts {
            heartbeat: (silence / 4).min(LONGEST_HEARTBEAT),
            election,
            silence,
            // The last one is answered when the snapshot is installed.
            snapshot_chunk: Duration::from_secs(30),
            commit: Duration::from_secs(10),
        }
    }

    /// The time between the turns of two voters in an election.
    pub(crate) fn turn(&self, voters_count: usize) -> Duration {
        self.election * 3 / 8 / u32::try_from(voters_count.max(1)).unwrap_or(u32::MAX)
    }

    /// How long a passive voter waits for a leader before it takes the quorum back. Apache Kafka has time for several elections.
    pub fn take_back(&self) -> Duration {
        ((self.silence + self.election) * 4).max(SHORTEST_TAKE_BACK)
    }

    /// How long after hearing a leader a voter refuses other candidates: one and a half heartbeat intervals.
    pub(crate) fn lease(&self) -> Duration {
        self.heartbeat * 3 / 2
    }
}

impl Default for Timeouts {
    fn default() -> Timeouts {
        Timeouts::from_kafka(Duration::from_millis(1_000), Duration::from_millis(2_000))
    }
}

/// How to start a voter.
#[derive(Clone, Debug)]
pub struct RaftNodeConfig {
    /// `node.id`.
    pub node_id: i32,
    /// Node ids of `controller.quorum.voters`. In a static quorum, they are the same on every voter. A dynamic quorum ignores them.
    pub voter_ids: BTreeSet<i32>,
    /// `controller.quorum.bootstrap.servers`: where a controller of a dynamic quorum asks for the leader.
    pub bootstrap_servers: Vec<String>,
    /// `directory.id` of the meta.properties in `metadata.log.dir`. Zero if there is none.
    pub directory_id: Uuid,
    /// Where the other nodes of a dynamic quorum reach this controller.
    pub endpoint: Option<VoterEndpoint>,
    /// The host of `endpoint` is this machine's name, because the configuration names none. Other nodes may not know that name.
    pub is_host_guessed: bool,
    /// `metadata.log.dir`.
    pub metadata_log_dir: PathBuf,
    /// Whether an empty directory may form a new quorum. If not, the voter waits for the leader of an existing one.
    pub may_form_quorum: bool,
    /// `cluster.id` of meta.properties.
    pub cluster_id: String,
    /// Timeouts of elections and commits.
    pub timeouts: Timeouts,
    /// What is kept on disk.
    pub retention: Retention,
    /// `metadata.log.max.record.bytes.between.snapshots`.
    pub snapshot_interval_bytes: u64,
    /// `metadata.log.max.snapshot.interval.ms`; 0 is off.
    pub snapshot_interval_ms: i64,
    /// `kedge.scrub.interval.ms`. None if the files are scrubbed only on request.
    pub scrub_interval: Option<Duration>,
    /// Places where tests stop the node.
    pub crash_points: CrashPoints,
    /// Which thread writes the Raft log.
    pub write_thread: WriteThread,
}

impl RaftNodeConfig {
    /// A voter with Kafka's defaults.
    pub fn new(
        node_id: i32,
        voter_ids: impl IntoIterator<Item = i32>,
        metadata_log_dir: &Path,
        cluster_id: &str,
    ) -> RaftNodeConfig {
        RaftNodeConfig {
            node_id,
            voter_ids: voter_ids.into_iter().collect(),
            bootstrap_servers: Vec::new(),
            directory_id: Uuid::ZERO,
            endpoint: None,
            is_host_guessed: false,
            metadata_log_dir: metadata_log_dir.to_owned(),
            may_form_quorum: true,
            cluster_id: cluster_id.to_owned(),
            timeouts: Timeouts::default(),
            retention: Retention::default(),
            snapshot_interval_bytes: 20 << 20,
            snapshot_interval_ms: 3_600_000,
            scrub_interval: None,
            crash_points: CrashPoints::default(),
            write_thread: WriteThread::Dedicated,
        }
    }

    /// The voter's `__cluster_metadata-0`.
    pub(crate) fn dir(&self) -> PathBuf {
        self.metadata_log_dir.join(METADATA_LOG_DIR)
    }

    pub(crate) fn raft_log_dir(&self) -> PathBuf {
        self.dir().join(kedge_files::names::RAFT_LOG_DIR)
    }

    /// The voters apart from this node: those of a dynamic quorum, or else the configured ones.
    pub(crate) fn other_voters(&self, dynamic: Option<&VoterSet>) -> BTreeMap<i32, Target> {
        let mut voters: BTreeMap<i32, Target> = match dynamic {
            Some(voters) => voters.iter().map(|voter| (voter.id, voter.into())).collect(),
            None => self.voter_ids.iter().map(|id| (*id, Target::member(*id, None))).collect(),
        };
        voters.remove(&self.node_id);
        voters
    }

    /// Whether this node is one of these voters, or else of the configured ones.
    pub(crate) fn is_voter(&self, dynamic: Option<&VoterSet>) -> bool {
        dynamic.map_or(self.voter_ids.contains(&self.node_id), |it| it.contains(self.node_id, self.directory_id))
    }

    /// Whether a node that knows these voters belongs to a dynamic quorum, or waits to join one.
    pub(crate) fn is_dynamic(&self, dynamic: Option<&VoterSet>) -> bool {
        self.voter_ids.is_empty() || dynamic.is_some()
    }

    pub(crate) fn bootstrap_targets(&self) -> impl Iterator<Item = Target> {
        self.bootstrap_servers.iter().map(|address| Target::any_node(address))
    }

    /// Whether a snapshot is due after so many bytes and milliseconds since the last one.
    pub(crate) fn is_snapshot_due(&self, size_bytes: u64, age: Duration) -> bool {
        size_bytes >= self.snapshot_interval_bytes
            || (self.snapshot_interval_ms > 0 && age.as_millis() as i64 >= self.snapshot_interval_ms)
    }

    pub(crate) fn check(&self) -> Result<(), StartError> {
        let finds_voters_elsewhere = self.voter_ids.is_empty() && !self.bootstrap_servers.is_empty();
        if !self.voter_ids.contains(&self.node_id) && !finds_voters_elsewhere {
            let problem = format!("node {} is not among the voters {:?}", self.node_id, self.voter_ids);
            return Err(StartError::Config(problem));
        }
        if self.voter_ids.iter().any(|voter_id| *voter_id < 0) {
            return Err(StartError::Config(format!("the voters {:?} include a negative node ID", self.voter_ids)));
        }
        Ok(())
    }
}

/// Why a voter does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The configuration contradicts itself or the directory.
    #[error("{0}")]
    Config(String),
    /// The Raft log cannot be used.
    #[error(transparent)]
    Wal(#[from] WalError),
    /// The metadata log or a snapshot cannot be used.
    #[error("{path}: {source}")]
    Io {
        /// The directory.
        path: PathBuf,
        /// What is wrong.
        source: io::Error,
    },
    /// The metadata log is Apache Kafka's, and cannot be taken over. Nothing was changed.
    #[error(
        "{path} {problem}. Nothing was changed. Start Apache Kafka on this directory again, or move the directory away \
         if none of its data is needed"
    )]
    Foreign {
        /// The directory.
        path: PathBuf,
        /// What is in it, and why it stays as it is.
        problem: String,
    },
    /// openraft stopped at once.
    #[error("cannot start Raft: {0}")]
    Raft(String),
}

impl StartError {
    pub(crate) fn io(path: &Path) -> impl Fn(io::Error) -> StartError + use<> {
        let path = path.to_owned();
        move |source| StartError::Io { path: path.clone(), source }
    }
}

/// What a voter is given for its whole life, in every mode.
#[derive(Clone)]
pub(crate) struct Environment {
    pub(crate) config: RaftNodeConfig,
    pub(crate) transport: Arc<dyn RaftTransport>,
    pub(crate) clock: Clock,
    pub(crate) metrics: Arc<crate::VoterMetrics>,
    pub(crate) scrubs: Arc<crate::Scrubs>,
    pub(crate) introductions: Arc<crate::introductions::Introductions>,
}
