//! The traits that only ZooKeeper implements: [`Member`] for a broker that is not the controller, [`Mirror`] for the migration, and
//! [`Takeover`] for the successor in a rollback. `metadata/zookeeper` implements them, on a real ensemble or on its model of one.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use async_trait::async_trait;
use kedge_metadata_state::{
    BrokerId, Image, Record, TopicId,
    image::{ConfigResource, Endpoint, SecurityImage},
    sidecar::ForeignWrite,
};
use tokio::sync::mpsc;

use crate::contract::{CommitError, ControllerTerm, LoadError, Outcome, Registration, Unit};

/// A change in ZooKeeper that every broker has to know of, even if it is not the controller.
#[derive(Clone, Debug, PartialEq)]
pub enum Notice {
    /// `/controller` changed.
    Controller(ControllerZnode),
    /// The configs of these topics and brokers may have changed.
    Configs(Vec<EntityConfigs>),
    /// ACLs, quotas, SCRAM users or tokens changed: all that there are now.
    Security(Arc<SecurityImage>),
    /// The session expired and a new one was opened: everything of the old one is gone, register again.
    SessionRenewed,
    /// Connection lost or regained, for logs and metrics.
    Connected(bool),
}

/// All dynamic configs of one topic or broker, from a read that succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntityConfigs {
    /// The topic or broker.
    pub resource: ConfigResource,
    /// Empty if it has no overrides.
    pub overrides: BTreeMap<String, String>,
    /// Orders the reads of one [`Member`]: a higher number is newer.
    pub read_number: u64,
}

/// A topic's ID in ZooKeeper, and what the topic's znode shows of its history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredTopicId {
    /// The ID that the topic has now.
    pub topic_id: TopicId,
    /// The transaction that created the znode.
    pub czxid: i64,
    /// When the znode was created, by ZooKeeper's clock.
    pub created_ms: i64,
    /// When `/brokers/topics` was created. It changes if the znodes are copied or restored one by one, and so does every czxid.
    pub topics_znode_created_ms: i64,
    /// The znode was created with this ID, and has not been written since.
    pub is_original: bool,
}

/// Who `/controller` names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ControllerZnode {
    /// The node id, none while the znode is absent.
    pub controller_id: Option<BrokerId>,
    /// −1 or absent when a broker wrote it, else the KRaft leader epoch of the quorum that claimed the cluster.
    pub kraft_controller_epoch: i32,
}

impl ControllerZnode {
    /// The ZooKeeper-mode controller, if there is one. A KRaft controller is not, even if it has the ID of a broker.
    pub fn broker_id(&self) -> Option<BrokerId> {
        self.controller_id.filter(|_| self.kraft_controller_epoch < 0)
    }
}

/// The receiving end of a member's notices.
#[derive(Debug)]
pub struct Notices {
    events: mpsc::UnboundedReceiver<Notice>,
}

impl Notices {
    /// A stream and the sender that feeds it.
    #[expect(
        clippy::disallowed_methods,
        reason = "fed by the cluster's own changes, never by a peer's requests; a member must not wait for its reader"
    )]
    pub fn channel() -> (mpsc::UnboundedSender<Notice>, Notices) {
        let (sender, events) = mpsc::unbounded_channel();
        (sender, Notices { events })
    }

    /// The next notice; none after the member's end.
    pub async fn next(&mut self) -> Option<Notice> {
        self.events.recv().await
    }
}

/// Why a member's call failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MemberError {
    /// ZooKeeper could not be reached; nothing was applied.
    #[error("ZooKeeper is unavailable: {0}")]
    Unavailable(String),
    /// The request was refused, for example because authentication failed or an ACL denies it; nothing was applied.
    #[error("{0}")]
    Refused(String),
    /// Another live session holds `/brokers/ids/<id>`. The words are Apache's (`KafkaZkClient.CheckedEphemeral`).
    #[error(
        "Error while creating ephemeral at /brokers/ids/{broker_id}, node already exists and owner '0x{owner_session:x}' does not match current session '0x{own_session:x}'"
    )]
    AlreadyRegistered {
        /// The broker.
        broker_id: BrokerId,
        /// `ephemeralOwner` of the znode.
        owner_session: i64,
        /// The session that asked.
        own_session: i64,
        /// The znode belongs to a killed process of this broker, whose session has not expired yet: it has the same addresses, or a session
        /// that this broker remembers. Otherwise it is another broker with the same ID.
        is_former_self: bool,
    },
    /// Content that cannot be understood.
    #[error("{0}")]
    Bad(String),
}

/// A partition of a consumer group that keeps its offsets in ZooKeeper.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerPartition {
    /// The group.
    pub group_id: String,
    /// The topic.
    pub topic_name: String,
    /// The partition.
    pub partition_id: i32,
}

/// A partition's `state` znode, as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderAndIsr {
    /// The topic.
    pub topic_name: String,
    /// The partition.
    pub partition_id: i32,
    /// Who leads.
    pub leader: BrokerId,
    /// In which epoch.
    pub leader_epoch: i32,
    /// The dataVersion.
    pub partition_epoch: i32,
    /// In-sync replicas.
    pub isr: Vec<BrokerId>,
}

/// The ISRs in ZooKeeper that name one broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsrMemberships {
    /// Identifies the active controller's election; none while there is no controller.
    pub controller_czxid: Option<i64>,
    /// The registered brokers.
    pub live_brokers: BTreeSet<BrokerId>,
    /// Its partitions, except those with a single replica and those of topics that are being deleted.
    pub partitions: Vec<LeaderAndIsr>,
}

/// A ZooKeeper-mode broker's own access to ZooKeeper, without the controller role.
#[async_trait]
pub trait Member: Send + Sync {
    /// Creates `/brokers/ids/<id>`, whose czxid is the broker epoch. Waits for an earlier session of this broker to expire.
    async fn register(&self, registration: Registration) -> Result<i64, MemberError>;

    /// Reads `/cluster/id`, or creates it with `proposed` if it is absent. Without a proposal nothing is written, and none means that this
    /// ZooKeeper has no cluster.
    async fn cluster_id(&self, proposed: Option<&str>) -> Result<Option<String>, MemberError>;

    /// Controller, config, security and session changes from now on; the present controller comes first, then all security, then all
    /// configs. After every reconnect security is read as a whole. A list of ACLs that cannot be read holds the first notice back.
    async fn notices(&self) -> Result<Notices, MemberError>;

    /// All ACLs, quotas, SCRAM users and tokens, read fresh. An error where a list of ACLs cannot be read: nobody knows then what is
    /// denied.
    async fn security(&self) -> Result<Arc<SecurityImage>, MemberError>;

    /// The same, as the basis of a change: it has every change that was announced before the call. It reads only what has changed.
    /// Without `needs_acls`, it keeps the last ACLs if they cannot be read.
    async fn current_security(&self, needs_acls: bool) -> Result<Arc<SecurityImage>, MemberError>;

    /// The current configs of these topics and brokers. One whose znode cannot be decoded is logged and left out: its configs
    /// stay unknown.
    async fn configs(&self, resources: Vec<ConfigResource>) -> Result<Vec<EntityConfigs>, MemberError>;

    /// `/controller` as it is now, read fresh. Fails with [`MemberError::Unavailable`] if ZooKeeper does not answer within
    /// the call's time.
    async fn controller(&self) -> Result<ControllerZnode, MemberError>;

    /// The offset that a consumer group keeps in ZooKeeper (`/consumers/<group>/offsets/<topic>/<partition>`), if it has one.
    async fn consumer_offset(&self, partition: &ConsumerPartition) -> Result<Option<i64>, MemberError>;

    /// Keeps it there, as OffsetCommit version 0 asks. No fence: a group's offsets are its own.
    async fn set_consumer_offset(&self, partition: &ConsumerPartition, offset: i64) -> Result<(), MemberError>;

    /// The epoch that [`Member::set_last_broker_epoch`] has stored for this broker, if any.
    async fn last_broker_epoch(&self, broker_id: BrokerId) -> Result<Option<i64>, MemberError>;

    /// Keeps the epoch of a registration beyond its session, so that the broker's next process can recognize an older copy of its disk.
    async fn set_last_broker_epoch(&self, broker_id: BrokerId, broker_epoch: i64) -> Result<(), MemberError>;

    /// Tells the controller that a log directory of this broker has failed (`/log_dir_event_notification`). It is safe to repeat.
    async fn log_dir_failed(&self, broker_id: BrokerId) -> Result<(), MemberError>;

    /// Deletes `/controller` if it is the ephemeral of this broker, whose process has ended, so that the election need not wait for its
    /// session. A controller that was elected meanwhile stays.
    async fn depose(&self, broker_id: BrokerId) -> Result<(), MemberError>;

    /// The overrides of all brokers, read fresh. A znode that cannot be decoded is logged and left out.
    async fn broker_configs(&self) -> Result<Vec<Record>, MemberError>;

    /// The names of all topics that are not marked for deletion, read fresh.
    async fn topic_names(&self) -> Result<BTreeSet<String>, MemberError>;

    /// The IDs of those of these topics that exist, read fresh. Every Kedge node finds the same, even if a topic's znode has no ID.
    async fn topic_ids(&self, topic_names: Vec<String>) -> Result<BTreeMap<String, StoredTopicId>, MemberError>;

    /// Changes ISRs as leaders do under a controller older than Kafka 2.7, each only if the rest of its state is as proposed. Returns the
    /// resulting states, with none for a partition that no longer exists. It is safe to repeat after an error.
    async fn change_isrs(&self, proposed: Vec<LeaderAndIsr>) -> Result<Vec<Option<LeaderAndIsr>>, MemberError>;

    /// Takes the next block of producer IDs, as brokers do under a controller older than Kafka 3.0.
    async fn take_producer_ids(&self, broker_id: BrokerId) -> Result<Range<i64>, MemberError>;

    /// Configs, quotas, SCRAM users, ACLs and tokens: a commit under [`crate::Fence::Member`]. An ACL is removed by the id that the last
    /// notice gave it.
    ///
    /// Without units, it only checks that no KRaft controller has taken over, whose changes ZooKeeper may not have yet.
    async fn write(&self, units: Vec<Unit>) -> Result<Vec<Outcome>, CommitError>;
}

/// The leader epoch of the metadata quorum, as it stands in `/controller` and `/migration`. Never a ZooKeeper controller epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KRaftEpoch(pub i32);

/// A claim of the ZooKeeper cluster by the quorum's leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The ZooKeeper controller epoch that the claim set.
    pub zk_controller_epoch: i32,
    /// dataVersion of `/controller_epoch`: the fence of every write under the claim.
    pub controller_epoch_zk_version: i32,
    /// dataVersion of `/migration`, checked by every data write.
    pub migration_zk_version: i32,
    /// Who claimed.
    pub kraft_epoch: KRaftEpoch,
    /// The claiming controller.
    pub controller_id: BrokerId,
}

/// Who claims an empty ZooKeeper.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claimant {
    /// The active controller.
    pub controller_id: BrokerId,
    /// Its leader epoch.
    pub kraft_epoch: KRaftEpoch,
    /// The first value of `/controller_epoch`.
    pub zk_controller_epoch: i32,
}

/// Content of `/migration` (Kafka's ZkMigrationLeadershipState).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Node id of the controller that wrote it.
    pub kraft_controller_id: BrokerId,
    /// Its leader epoch.
    pub kraft_controller_epoch: i32,
    /// Offset of the last record mirrored.
    pub kraft_metadata_offset: i64,
    /// Leader epoch of that record.
    pub kraft_metadata_epoch: i32,
}

/// What `/migration` holds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum MigrationZnode {
    /// There is none.
    #[default]
    Absent,
    /// It exists without data.
    Empty,
    /// Kafka's five fields.
    Content {
        /// What they say.
        progress: Progress,
        /// dataVersion of the znode.
        zk_version: i32,
    },
}

/// What cannot be copied to the metadata log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NotCopied {
    /// The topics whose deletion is pending.
    pub deletions: BTreeSet<String>,
    /// The passwords in brokers' configs that cannot be decoded here, as [`NotCopied::password`] names them.
    pub encoded_configs: BTreeSet<String>,
}

impl NotCopied {
    /// `broker` is an ID. For the default of all brokers, it is empty or `<default>`.
    pub fn password(broker: &str, key: &str) -> String {
        match broker {
            "" | "<default>" => format!("{key} of the broker defaults"),
            id => format!("{key} of broker {id}"),
        }
    }
}

/// The znodes that show who holds the controller role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ControllerZnodes {
    /// The ID in `/cluster/id`, or why it cannot be decoded; none if the znode does not exist.
    pub cluster_id: Option<String>,
    /// `/controller`.
    pub controller: ControllerZnode,
    /// `/controller_epoch`; none if there is none.
    pub controller_epoch: Option<i32>,
    /// Its dataVersion. It was read before everything else here: a claim made in between shows as another version.
    pub controller_epoch_zk_version: Option<i32>,
    /// `/migration`.
    pub migration: MigrationZnode,
    /// Who is under `/brokers/ids`, with the listeners that its znode names.
    pub brokers: BTreeMap<BrokerId, Vec<Endpoint>>,
}

/// The metadata in ZooKeeper, as read in one pass.
#[derive(Clone, Debug)]
pub struct ZooKeeperListing {
    /// What it stands for. Partition epochs are dataVersions; a partition without a `state` has partition epoch −1, leader
    /// epoch −1, no leader and an empty ISR.
    pub image: Arc<Image>,
    /// What cannot be copied to the metadata log.
    pub uncarried: NotCopied,
    /// Highest controller epoch in any `state` znode, −1 if there is none.
    pub highest_stamp: i32,
    /// The names of topics without an ID. In the image, each has no partitions, and an ID that no topic in a metadata log has.
    pub topics_without_id: Vec<String>,
    /// The external writes since the last listing under this claim. Each is reported once.
    pub foreign_writes: Vec<ForeignWrite>,
}

/// Why a claim or a take-over failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClaimError {
    /// ZooKeeper could not be reached; try again.
    #[error("ZooKeeper is unavailable: {0}")]
    Unavailable(String),
    /// Another node has written first. Read again, and retry.
    #[error("another node interfered with the claim of the controller role in ZooKeeper: {0}")]
    Raced(String),
    /// A KRaft controller with the same or a higher epoch holds the cluster.
    #[error("a KRaft controller with epoch {kraft_controller_epoch} has claimed the controller role in ZooKeeper")]
    Superseded {
        /// `kraftControllerEpoch` of `/controller`.
        kraft_controller_epoch: i32,
    },
    /// The quorum must not claim this ZooKeeper, for example because it has no `/controller_epoch`, or the `/migration` of another quorum.
    #[error("{0}")]
    Refused(String),
}

/// Records to mirror, with the image after them: the plan writes whole JSON documents, never single records.
#[derive(Clone, Debug)]
pub struct MirrorPlan {
    /// The image the records lead to.
    pub image: Arc<Image>,
    /// What changed since the last plan that was applied; coalesced.
    pub records: Vec<Record>,
}

/// A partition whose `state` znode must reach a dataVersion of at least its partition epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionPad {
    /// Topic name.
    pub topic_name: String,
    /// Partition index.
    pub partition_id: i32,
    /// The dataVersion to reach.
    pub partition_epoch: i32,
}

/// The ZooKeeper side of a migration, in a session of its own that the first call opens.
#[async_trait]
pub trait Mirror: Send + Sync {
    /// Reads `/cluster/id`, `/controller`, `/controller_epoch`, `/migration` and the brokers' IDs.
    async fn inspect(&self) -> Result<ControllerZnodes, LoadError>;

    /// The path of a znode that holds Kafka metadata; none if there is no such znode.
    async fn find_metadata(&self) -> Result<Option<String>, LoadError>;

    /// Creates `/cluster/id`, `/controller_epoch` and the quorum's `/controller` in one multi, so that no broker can see the cluster's
    /// ID without the claim. [`ClaimError::Refused`] if [`Self::find_metadata`] finds anything, or if the servers run ZooKeeper 3.4.
    async fn initialize(&self, cluster_id: &str, claimant: Claimant) -> Result<(), ClaimError>;

    /// Reads the metadata while the ZooKeeper controller is still active.
    async fn stage(&self) -> Result<ZooKeeperListing, LoadError>;

    /// Deposes the current controller: `/controller_epoch` + 1 and a persistent `/controller`, in one multi that applies only while
    /// `/controller_epoch` has this dataVersion (else [`ClaimError::Raced`]). If the same controller already holds a claim in this leader
    /// epoch, that counts as won. Right afterwards, `/migration` is created, or rewritten with the same content.
    async fn seize(
        &self,
        controller_id: BrokerId,
        kraft_epoch: KRaftEpoch,
        controller_epoch_zk_version: i32,
    ) -> Result<Claim, ClaimError>;

    /// Takes over the claim of a former leader of this quorum as it stands: `/controller` and `/controller_epoch` stay,
    /// `/migration` is written once, which fences the former leader's mirror. [`ClaimError::Refused`] if no quorum's claim
    /// stands.
    async fn inherit_claim(&self, controller_id: BrokerId, kraft_epoch: KRaftEpoch) -> Result<Claim, ClaimError>;

    /// Re-reads under the claim, with a second listing of `/brokers/topics`: Apache's topic creation is not fenced.
    async fn barrier_and_relist(&self, claim: &Claim) -> Result<ZooKeeperListing, LoadError>;

    /// Writes records to ZooKeeper under the claim's fence. [`Outcome::Conflict`] means that there was an external write. None is
    /// overwritten before a listing has reported it.
    async fn apply(&self, claim: &Claim, plan: MirrorPlan) -> Result<Vec<Outcome>, CommitError>;

    /// Sets `/migration`, alone, after every multi of a stage has answered.
    async fn set_progress(&self, claim: &mut Claim, progress: Progress) -> Result<(), CommitError>;

    /// Raises dataVersions of `state` znodes by repeated fenced writes.
    async fn pad(&self, claim: &Claim, partitions: Vec<PartitionPad>) -> Result<(), CommitError>;

    /// Ends the quorum's claim without naming a successor, so that the brokers elect a controller. One multi raises
    /// `/controller_epoch` to at least `highest_stamp` and deletes `/controller` and `/migration`. It applies only while
    /// `/controller_epoch` has this dataVersion. Without `highest_stamp`, every `state` znode is read for it.
    async fn release(&self, highest_stamp: Option<i32>, controller_epoch_zk_version: i32) -> Result<(), ClaimError>;

    /// Deletes `/controller` if that broker holds it, so that the brokers elect a controller again.
    async fn repeat_election(&self, controller_id: BrokerId) -> Result<(), ClaimError>;

    /// Creates an ephemeral `/controller` in the quorum's name, if there is none and `/controller_epoch` has this dataVersion. A
    /// [`Self::release`] of it prompts an election: an Apache Kafka broker campaigns only when it sees that znode being deleted.
    async fn create_placeholder(
        &self,
        controller_id: BrokerId,
        kraft_epoch: KRaftEpoch,
        controller_epoch_zk_version: i32,
    ) -> Result<(), ClaimError>;

    /// Closes the session; `/controller` and `/migration` stay. A later call opens a new one.
    async fn close(&self);
}

/// The successor broker's half of a rollback's transfer, in its own session.
#[async_trait]
pub trait Takeover: Send + Sync {
    /// One multi: `/controller_epoch` above `highest_stamp`, the persistent `/controller` replaced by an ephemeral of ours,
    /// `/migration` deleted. It fails if a dataVersion of `/controller_epoch` is named and the znode has another one.
    async fn take_over(
        &self,
        broker_id: BrokerId,
        highest_stamp: i32,
        controller_epoch_zk_version: Option<i32>,
    ) -> Result<ControllerTerm, ClaimError>;
}
