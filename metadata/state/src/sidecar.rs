//! The sidecar: Kedge's own metadata, for which Kafka has no record.
//!
//! They travel beside the Kafka records of a Raft entry and of a snapshot, are applied and snapshotted like records, and
//! produce no byte of `__cluster_metadata`: an unknown record type would stop an Apache observer.

use std::{collections::BTreeSet, fmt, sync::Arc};

use imbl::ordset::DiffItem;
use serde::{Deserialize, Serialize};

use crate::{
    BrokerId, PartitionId, TimestampMs, TopicId, Uuid,
    history::{History, Monitoring},
};

/// One change to the sidecar.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum SidecarRecord {
    /// A topic waits for its replicas to acknowledge deletion; `/admin/delete_topics/<T>` in ZooKeeper.
    TopicDeletionQueued {
        /// The topic that is going away.
        #[serde(with = "uuid_text")]
        topic_id: TopicId,
    },
    /// The queued deletion is over: the topic is gone, or the request was withdrawn.
    TopicDeletionFinished {
        /// The topic.
        #[serde(with = "uuid_text")]
        topic_id: TopicId,
    },
    /// What an old tool still waits for in `/admin/reassign_partitions`, all of it, in place of what was known before.
    ReassignmentRequests {
        /// Empty: the znode is gone.
        partitions: Vec<ReassignmentRequest>,
    },
    /// The state of the migration beyond Kafka's ZkMigrationState. It replaces the previous one.
    Migration(MigrationFacts),
}

/// An old tool's request to reassign a partition. Its fields are those of `/admin/reassign_partitions`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReassignmentRequest {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub partition: PartitionId,
    /// Where it is to go, the preferred leader first.
    pub replicas: Vec<BrokerId>,
}

/// The state of a migration as an operator sees it (`docs/GLOSSARY.md`, Migration states).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MigrationPhase {
    /// The quorum exists, and the migration has not been started.
    Prepared,
    /// Brokers register with the quorum, while ZooKeeper is still authoritative.
    Joining,
    /// The quorum has claimed the controller role, and is copying the metadata from ZooKeeper.
    Copying,
    /// The quorum is authoritative, and dual-write keeps ZooKeeper up to date.
    Dual,
    /// A rollback has been requested.
    RollingBack,
    /// The migration is finalized, and dual-write has ended.
    Final,
}

impl MigrationPhase {
    /// The name that operators see.
    pub fn name(self) -> &'static str {
        match self {
            MigrationPhase::Prepared => "prepared",
            MigrationPhase::Joining => "joining",
            MigrationPhase::Copying => "copying",
            MigrationPhase::Dual => "dual",
            MigrationPhase::RollingBack => "rolling-back",
            MigrationPhase::Final => "final",
        }
    }
}

/// The state of the migration, as the quorum has committed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MigrationFacts {
    /// Which migration attempt this is, from 1; a rollback ends a generation.
    pub generation: u32,
    /// Where the attempt stands.
    pub phase: MigrationPhase,
    /// The dataVersion of `/migration` as this quorum last wrote it. Any other content is not this quorum's.
    pub migration_zk_version: Option<i32>,
    /// The broker that becomes the ZooKeeper controller in a rollback.
    pub successor: Option<BrokerId>,
    /// Why the migration waits, if it is on hold.
    pub holding: Option<String>,
    /// The `KM` code that stops it, if one does.
    pub blocked: Option<String>,
    /// Dead brokers the operator accepted by name (`--without-broker`).
    #[serde(default)]
    pub without_brokers: Vec<BrokerId>,
    /// The external writes to ZooKeeper.
    #[serde(default, skip_serializing_if = "ForeignWrites::is_empty")]
    pub foreign_writes: ForeignWrites,
    /// The metadata has been copied from ZooKeeper once, in this attempt or an earlier one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_copied: bool,
    /// No broker has seen a higher ZooKeeper controller epoch than this while the quorum is in control. A rollback must use a
    /// higher one, even if ZooKeeper was restored from an older backup. None before the first copy, and if an older version wrote this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub highest_zk_controller_epoch: Option<i32>,
    /// The last undo since the last finalization. While it is in progress, the phase is still the one in which it began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undo: Option<Box<UndoFacts>>,
    /// A digest of the IDs of topics that dual-write has stored, all of them. While it matches the topics of the image, a new active
    /// controller may send them to Apache Kafka brokers without asking ZooKeeper. Older versions drop it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_topics_digest: Option<String>,
    /// The Apache Kafka processes from which the quorum has taken the controller role, in any attempt. Older versions drop them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deposed_controllers: Vec<DeposedController>,
    /// The canary and the guard rails.
    #[serde(default, skip_serializing_if = "Monitoring::is_default")]
    pub monitoring: Monitoring,
    /// The driver only carries it along. Its runtime updates it in every commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<Box<History>>,
}

impl MigrationFacts {
    /// An attempt of which nothing else is known yet.
    pub fn new(generation: u32, phase: MigrationPhase) -> MigrationFacts {
        MigrationFacts {
            generation,
            phase,
            migration_zk_version: None,
            successor: None,
            holding: None,
            blocked: None,
            without_brokers: Vec::new(),
            foreign_writes: ForeignWrites::default(),
            has_copied: false,
            highest_zk_controller_epoch: None,
            undo: None,
            stored_topics_digest: None,
            deposed_controllers: Vec::new(),
            monitoring: Monitoring::default(),
            history: None,
        }
    }
}

/// An Apache Kafka process that was the ZooKeeper controller when the quorum claimed that role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeposedController {
    /// Its broker ID.
    pub broker_id: BrokerId,
    /// The ID with which it is registered with the quorum. A restart changes it.
    #[serde(with = "uuid_text")]
    pub incarnation_id: Uuid,
    /// The epoch of the term that the claim was to end. While that term lasts, the claim has not happened.
    pub controller_epoch: i32,
}

/// The last undo. It is kept until the next finalization, because the properties files may still name another ZooKeeper.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoFacts {
    /// The ZooKeeper that the operator named.
    pub zookeeper_connect: String,
    /// The values of `zookeeper.connect` that the controllers had then.
    pub replaced: BTreeSet<String>,
    /// ZooKeeper is being brought up to date, and may still be empty. The migration is still finalized, unless the undo was run
    /// during dual-write to replace a lost ZooKeeper.
    pub is_in_progress: bool,
}

impl UndoFacts {
    /// The ZooKeeper of a controller with this `zookeeper.connect`. A value that the operator has set since the undo has precedence.
    pub fn connect_for<'a>(&'a self, configured: Option<&'a str>) -> &'a str {
        let changed = configured.filter(|configured| !self.is_in_progress && !self.replaced.contains(*configured));
        changed.unwrap_or(&self.zookeeper_connect)
    }
}

/// What somebody else did to a znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ZnodeChange {
    /// It was not there before.
    Created,
    /// Its data changed.
    Changed,
    /// It is gone.
    Deleted,
}

/// An external write: a change in ZooKeeper that the quorum did not make while it held the controller role, but an old tool or an operator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForeignWrite {
    /// The znode, below the chroot.
    pub path: String,
    /// What happened to it.
    pub change: ZnodeChange,
    /// ZooKeeper's transaction; none for a znode that is gone.
    pub mzxid: Option<i64>,
    /// When, by ZooKeeper's clock, ms since 1970; for a znode that is gone, when that was found.
    pub at: TimestampMs,
}

/// Path, what happened, and the transaction as ZooKeeper's tools print it.
impl fmt::Display for ForeignWrite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let change = match self.change {
            ZnodeChange::Created => "created",
            ZnodeChange::Changed => "changed",
            ZnodeChange::Deleted => "deleted",
        };
        write!(f, "{} {change}", self.path)?;
        self.mzxid.map_or(Ok(()), |mzxid| write!(f, ", mzxid 0x{mzxid:x}"))
    }
}

/// The external writes that were found: the first of those that no operator has acknowledged, and how many there were.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForeignWrites {
    /// Not acknowledged yet, the first [`ForeignWrites::LISTED_MAX`], a znode once.
    pub listed: Vec<ForeignWrite>,
    /// Not acknowledged yet, all of them.
    pub unacknowledged: u64,
    /// Found since the quorum was formed.
    pub total: u64,
}

impl ForeignWrites {
    /// Most writes that are kept by name.
    pub const LISTED_MAX: usize = 20;

    /// None was ever found.
    pub fn is_empty(&self) -> bool {
        *self == ForeignWrites::default()
    }

    /// Takes in what was found; of a znode that is listed already the last write counts.
    pub fn add(&mut self, found: &[ForeignWrite]) {
        for write in found {
            self.unacknowledged += 1;
            self.total += 1;
            match self.listed.iter().position(|listed| listed.path == write.path) {
                Some(index) => self.listed[index] = write.clone(),
                None if self.listed.len() < Self::LISTED_MAX => self.listed.push(write.clone()),
                None => {}
            }
        }
    }

    /// An operator has seen them.
    pub fn acknowledge(&mut self) {
        *self = ForeignWrites { total: self.total, ..ForeignWrites::default() };
    }
}

/// The sidecar's content in an image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SidecarImage {
    /// Topics whose deletion is queued.
    pub topic_deletions: imbl::OrdSet<TopicId>,
    /// The reassignments that old tools have requested, and wait for.
    pub reassignment_requests: Arc<Vec<ReassignmentRequest>>,
    /// The migration, once one has been prepared or started.
    pub migration: Option<MigrationFacts>,
}

impl SidecarImage {
    /// The topics whose deletion was queued since `before`, and those whose deletion is over, without a look at the others.
    pub fn deletions_since(&self, before: &SidecarImage) -> (Vec<TopicId>, Vec<TopicId>) {
        let (mut queued, mut over) = (Vec::new(), Vec::new());
        for item in before.topic_deletions.diff(&self.topic_deletions) {
            match item {
                DiffItem::Add(topic_id) => queued.push(*topic_id),
                DiffItem::Remove(topic_id) => over.push(*topic_id),
            }
        }
        (queued, over)
    }
}

pub(crate) mod uuid_text {
    //! Topic ids as Kafka prints them.
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    use crate::TopicId;

    pub(crate) fn serialize<S: Serializer>(topic_id: &TopicId, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(topic_id)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<TopicId, D::Error> {
        String::deserialize(input)?.parse().map_err(|_| D::Error::custom("not a Kafka uuid"))
    }
}
