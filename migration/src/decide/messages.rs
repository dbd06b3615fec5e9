//! The driver's events and actions. Pure.

use std::{collections::BTreeSet, fmt, sync::Arc};

use kedge_metadata_state::{BrokerId, Image, Record, history::Monitoring, sidecar::ForeignWrite};
use kedge_metadata_store::{
    Claim, ClaimError, Claimant, CommitError, CommitReply, ControllerZnode, KRaftEpoch, LoadError, MirrorPlan, Outcome,
    PartitionPad, Progress, ZooKeeperListing,
};
use serde::{Deserialize, Serialize};

use crate::{
    fleet::Fleet,
    fleet::NoAnswer,
    readiness::{Findings, MigrationZnode, NotCopied, Problem},
    reconcile::{CanHold, LogPosition},
    rollback::RollbackCommand,
    undo::{ClusterIdZnode, UndoFindings},
    verify::Verdict,
};

/// The driver's fixed settings.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Node id of this controller.
    pub controller_id: BrokerId,
    /// What ZooKeeper can hold.
    pub can_hold: CanHold,
    /// First wait after something was unavailable, ms; doubles up to `retry_ms_max`.
    pub retry_ms_min: i64,
    /// Longest such wait, ms.
    pub retry_ms_max: i64,
    /// How often a blocking problem is checked again, in ms.
    pub recheck_ms: i64,
    /// The time between two full comparisons of ZooKeeper during dual-write, in ms. Together with the read itself, it
    /// stays under the minute in which an external write has to be found.
    pub full_diff_ms: i64,
}

impl Settings {
    /// Settings for production.
    pub fn new(controller_id: BrokerId, can_hold: CanHold) -> Settings {
        Settings {
            controller_id,
            can_hold,
            retry_ms_min: 100,
            retry_ms_max: 5_000,
            recheck_ms: 5_000,
            full_diff_ms: 45_000,
        }
    }
}

/// What an operator asks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "order", rename_all = "kebab-case")]
pub enum Command {
    /// `kedge migrate start`.
    Start {
        /// Dead brokers that are accepted.
        #[serde(default)]
        without_brokers: BTreeSet<BrokerId>,
    },
    /// `kedge migrate rollback`.
    Rollback(RollbackCommand),
    /// `kedge migrate finalize`.
    Finalize,
    /// `kedge migrate undo`.
    Undo {
        /// The ZooKeeper to write to.
        zookeeper_connect: String,
    },
    /// `kedge migrate undo --cancel`.
    CancelUndo,
    /// `kedge migrate hold`: neither start the copy nor finalize.
    Hold {
        /// The operator's reason.
        reason: String,
    },
    /// `kedge migrate resume`: ends a hold.
    Resume,
    /// `kedge migrate acknowledge`: the external writes shown so far are known and need not be shown any longer.
    Acknowledge,
    /// `kedge migrate monitor`.
    Monitor(MonitoringChange),
}

/// New values for the fields of [`Monitoring`]. A field without one stays as it is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MonitoringChange {
    /// See [`Monitoring::canary`].
    pub canary: Option<bool>,
    /// See [`Monitoring::guard_rails`].
    pub guard_rails: Option<bool>,
    /// See [`Monitoring::grace_seconds`].
    pub grace_seconds: Option<u32>,
    /// See [`Monitoring::mirror_lag_max`].
    pub mirror_lag_max: Option<u32>,
}

impl MonitoringChange {
    /// Sets the fields that have a new value.
    pub fn apply_to(self, monitoring: &mut Monitoring) {
        monitoring.canary = self.canary.unwrap_or(monitoring.canary);
        monitoring.guard_rails = self.guard_rails.unwrap_or(monitoring.guard_rails);
        monitoring.grace_seconds = self.grace_seconds.unwrap_or(monitoring.grace_seconds);
        monitoring.mirror_lag_max = self.mirror_lag_max.unwrap_or(monitoring.mirror_lag_max);
    }
}

impl fmt::Display for MonitoringChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let switch = |is_on| if is_on { "on" } else { "off" };
        let changes = [
            self.canary.map(|is_on| format!("canary {}", switch(is_on))),
            self.guard_rails.map(|is_on| format!("guard rails {}", switch(is_on))),
            self.grace_seconds.map(|seconds| format!("grace period {seconds} s")),
            self.mirror_lag_max.map(|records| format!("mirror lag up to {records} records")),
        ];
        f.write_str(&changes.into_iter().flatten().collect::<Vec<_>>().join(", "))
    }
}

/// As an operator would say it.
impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let without = |f: &mut fmt::Formatter<'_>, brokers: &BTreeSet<BrokerId>| {
            brokers.iter().try_for_each(|broker_id| write!(f, ", without broker {broker_id}"))
        };
        match self {
            Command::Start { without_brokers } => {
                f.write_str("start")?;
                without(f, without_brokers)
            }
            Command::Rollback(RollbackCommand { without_brokers, accept_loss, successor }) => {
                f.write_str("rollback")?;
                without(f, without_brokers)?;
                if *accept_loss {
                    f.write_str(", accepting the loss of metadata that ZooKeeper cannot store")?;
                }
                successor.map_or(Ok(()), |successor| write!(f, ", with broker {successor} as the successor"))
            }
            Command::Finalize => f.write_str("finalize"),
            Command::Undo { zookeeper_connect } => write!(f, "undo, with ZooKeeper at {zookeeper_connect}"),
            Command::CancelUndo => f.write_str("cancel the undo"),
            Command::Hold { reason } => write!(f, "hold: {reason}"),
            Command::Resume => f.write_str("resume"),
            Command::Acknowledge => f.write_str("acknowledge"),
            Command::Monitor(change) => write!(f, "monitor: {change}"),
        }
    }
}

/// What the quorum holds. No metadata transaction is open in it: the store aborts one before a term begins, and a commit that
/// breaks off ends the term.
#[derive(Clone, Debug)]
pub struct Loaded {
    /// The image, the facts in its sidecar.
    pub image: Arc<Image>,
    /// The end of the metadata log.
    pub at: LogPosition,
}

/// The znodes that say which cluster this is and who its controller is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inspection {
    /// `/cluster/id`.
    pub cluster_id: ClusterIdZnode,
    /// `/controller`.
    pub controller: ControllerZnode,
    /// The value of `/controller_epoch`; none if there is none.
    pub controller_epoch: Option<i32>,
    /// dataVersion of `/controller_epoch`; none if there is none.
    pub controller_epoch_zk_version: Option<i32>,
    /// `/migration`.
    pub migration: MigrationZnode,
    /// The leader epochs of the metadata log, each with its first offset.
    pub log_epochs: Vec<(i32, i64)>,
    /// The end offset of the metadata log.
    pub log_end_offset: i64,
    /// See [`crate::runtime::ports::QuorumPort::is_dynamic`].
    pub is_quorum_dynamic: bool,
}

/// The metadata in ZooKeeper, read under the claim.
#[derive(Clone, Debug)]
pub struct Listing {
    /// Its image; partition epochs are dataVersions.
    pub tree: Arc<Image>,
    /// What cannot be migrated.
    pub uncarried: NotCopied,
    /// Highest controller epoch in any `state`, −1 if there is none.
    pub highest_stamp: i32,
    /// The topics without an ID. Their IDs in `tree` are placeholders.
    pub topics_without_id: Vec<String>,
    /// The external writes since the previous read under this claim.
    pub foreign_writes: Vec<ForeignWrite>,
}

impl From<ZooKeeperListing> for Listing {
    fn from(listing: ZooKeeperListing) -> Listing {
        Listing {
            tree: listing.image,
            uncarried: listing.uncarried,
            highest_stamp: listing.highest_stamp,
            topics_without_id: listing.topics_without_id,
            foreign_writes: listing.foreign_writes,
        }
    }
}

/// The metadata in ZooKeeper, read and checked before the claim.
#[derive(Clone, Debug, Default)]
pub struct Staged {
    /// The input of the checks.
    pub findings: Findings,
    /// Its image, if all of it can be read.
    pub tree: Option<Arc<Image>>,
}

/// The answer to a [`Work`].
#[derive(Clone, Debug)]
pub enum Reply {
    /// To [`Work::Stage`].
    Staged(Result<Box<Staged>, LoadError>),
    /// To [`Work::Inspect`]; the error says why ZooKeeper could not be reached.
    Inspected(Result<Inspection, NoAnswer>),
    /// To [`Work::Confirm`]: this node leads the quorum, and did when it was asked.
    Confirmed(bool),
    /// To [`Work::Seize`] and [`Work::InheritClaim`].
    Claimed(Result<Claim, ClaimError>),
    /// To [`Work::Relist`].
    Listed(Result<Listing, LoadError>),
    /// To [`Work::Commit`].
    Commit(CommitReply),
    /// To [`Work::Reload`]; none if the quorum did not answer.
    Loaded(Option<Loaded>),
    /// To [`Work::Apply`].
    Applied(Result<Vec<Outcome>, CommitError>),
    /// To [`Work::Mark`]: the new dataVersion of `/migration`.
    Marked(Result<i32, CommitError>),
    /// To [`Work::Pad`].
    Padded(Result<(), CommitError>),
    /// To [`Work::Verify`], with what differs, or why the two cannot be compared.
    Verified(Verdict, Vec<String>),
    /// To [`Work::ReadAhead`]; the error says why ZooKeeper cannot be read.
    ReadAhead(Result<(), NoAnswer>),
    /// To [`Work::ListPushes`]: the brokers that had accepted every push.
    PushesListed(BTreeSet<BrokerId>),
    /// To [`Work::Transfer`]. Only `/controller` shows whether the broker has taken over.
    Transferred(Result<(), ClaimError>),
    /// To [`Work::Release`].
    Released(Result<(), ClaimError>),
    /// To [`Work::RepeatElection`] and [`Work::CreatePlaceholder`].
    ElectionRepeated(Result<(), ClaimError>),
    /// To [`Work::CheckUndo`].
    UndoChecked(Box<UndoFindings>),
    /// To [`Work::Initialize`].
    Initialized(Result<(), ClaimError>),
}

/// Identifies one [`Work`], so that a late reply is not taken for that of another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// What happens to a driver.
#[derive(Clone, Debug)]
pub enum Event {
    /// This node leads the quorum, its first entry is applied.
    Elected {
        /// Its leader epoch.
        kraft_epoch: KRaftEpoch,
        /// What the quorum holds.
        loaded: Loaded,
    },
    /// This node leads no longer.
    Deposed,
    /// The metadata log has grown, by records outside a transaction or by a whole transaction.
    Committed {
        /// The image after it.
        image: Arc<Image>,
        /// The end of the metadata log.
        at: LogPosition,
    },
    /// The current state of all brokers and controllers.
    Fleet(Fleet),
    /// An operator's command.
    Command {
        /// Identifies the command in its [`Action::Answer`].
        command_number: u64,
        /// The command.
        command: Command,
    },
    /// A [`Work`] has ended.
    Reply {
        /// Its ticket.
        ticket: Ticket,
        /// Its result.
        reply: Reply,
    },
    /// The runtime has something to add to the history, and needs a commit for that.
    SaveHistory,
    /// [`super::Driver::wake_at`] has come.
    Tick,
}

/// A request of the driver that takes time and may fail.
#[derive(Clone, Debug)]
pub enum Work {
    /// Reads all metadata in ZooKeeper, before the claim.
    Stage,
    /// Reads `/cluster/id`, `/controller`, `/controller_epoch` and `/migration`.
    Inspect,
    /// Asks a majority whether this node still leads. An answer from before this request does not count.
    Confirm,
    /// Claims the controller role, and deposes its holder. Succeeds too if this leader has claimed it already.
    Seize {
        /// Leader epoch of the claim.
        kraft_epoch: KRaftEpoch,
        /// dataVersion that `/controller_epoch` must have.
        controller_epoch_zk_version: i32,
    },
    /// Takes over the claim of a former leader of this quorum as it stands: `/controller` and `/controller_epoch` stay,
    /// `/migration` is written once, which fences the former leader's writes.
    InheritClaim {
        /// Leader epoch of this leader.
        kraft_epoch: KRaftEpoch,
    },
    /// Checks the claim, and then reads all metadata in ZooKeeper.
    Relist {
        /// The claim.
        claim: Claim,
    },
    /// Commits entries to the metadata log, in order.
    Commit {
        /// One entry each.
        batches: Vec<Vec<Record>>,
    },
    /// Learns what the quorum holds after an unknown outcome.
    Reload,
    /// Writes changes to ZooKeeper.
    Apply {
        /// The claim.
        claim: Claim,
        /// What to write.
        plan: MirrorPlan,
    },
    /// Sets `/migration`.
    Mark {
        /// The claim.
        claim: Claim,
        /// Its content.
        progress: Progress,
    },
    /// Raises dataVersions.
    Pad {
        /// The claim.
        claim: Claim,
        /// The partitions.
        pads: Vec<PartitionPad>,
    },
    /// Has the second reader read all znodes, so that a [`Work::Verify`] soon afterwards reads only what has changed.
    ReadAhead {
        /// A broker that does the same for its term as the controller. If it fails to, the pause is only longer.
        successor: Option<BrokerId>,
    },
    /// Has the second reader compare ZooKeeper with the quorum.
    Verify,
    /// Asks a broker to take the controller role, in its own session.
    Transfer {
        /// The broker.
        successor: BrokerId,
        /// Highest controller epoch in any `state` or known to brokers. If none is known, the broker reads
        /// every `state`.
        highest_stamp: Option<i32>,
        /// The dataVersion of `/controller_epoch` under the claim that the broker may replace.
        controller_epoch_zk_version: Option<i32>,
    },
    /// Ends the claim without a successor, because Apache Kafka cannot be asked to take over. The brokers then elect a controller.
    Release {
        /// As for [`Work::Transfer`].
        highest_stamp: Option<i32>,
        /// The dataVersion of `/controller_epoch` under the claim that may be ended.
        controller_epoch_zk_version: i32,
    },
    /// Deletes `/controller`, so that the brokers elect a controller again.
    RepeatElection {
        /// Nothing is deleted unless this broker holds it.
        controller_id: BrokerId,
    },
    /// Creates a `/controller` for a [`Work::Release`] to delete, because no broker campaigns.
    CreatePlaceholder {
        /// Leader epoch of this leader.
        kraft_epoch: KRaftEpoch,
        /// dataVersion that `/controller_epoch` must have.
        controller_epoch_zk_version: i32,
    },
    /// Waits briefly for the pushes that are under way, and asks which brokers have accepted all of them.
    ListPushes,
    /// Asks every node, and reads this ZooKeeper, before an undo. Changes nothing.
    CheckUndo {
        /// The ZooKeeper that the operator named.
        zookeeper_connect: String,
    },
    /// Creates the cluster and the quorum's claim in an empty ZooKeeper.
    Initialize(Claimant),
}

impl Reply {
    /// Whether the request has failed. A counter shows operators when that keeps happening.
    pub fn is_fault(&self) -> bool {
        match self {
            Reply::Staged(reply) => reply.is_err(),
            Reply::Inspected(reply) => reply.is_err(),
            Reply::Claimed(reply) => reply.is_err(),
            Reply::Listed(reply) => reply.is_err(),
            Reply::Applied(reply) => reply.is_err(),
            Reply::Marked(reply) => reply.is_err(),
            Reply::Padded(reply) => reply.is_err(),
            Reply::Transferred(reply)
            | Reply::Released(reply)
            | Reply::ElectionRepeated(reply)
            | Reply::Initialized(reply) => reply.is_err(),
            Reply::Verified(verdict, _) => *verdict == Verdict::NotComparable,
            Reply::ReadAhead(read) => read.is_err(),
            Reply::Commit(reply) => *reply != CommitReply::Committed,
            Reply::Loaded(loaded) => loaded.is_none(),
            Reply::Confirmed(_) | Reply::PushesListed(_) | Reply::UndoChecked(_) => false,
        }
    }
}

impl Work {
    /// Whether it goes into the queue of the metadata log. Everything else is in ZooKeeper's queue, including the
    /// confirmation of the leadership, which must stay in order with the rest of a claim.
    pub fn is_for_the_log(&self) -> bool {
        matches!(self, Work::Commit { .. } | Work::Reload)
    }
}

/// The outcome of a command. One that was answered with [`Answer::Done`] survives a failover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The quorum has committed the command, or its goal was already reached.
    Done(&'static str),
    /// Nothing was done, because of these problems.
    Refused(Vec<Problem>),
    /// Nothing was done: this controller is not active any more. The next one may be asked.
    NotActive,
    /// Its commit was begun, and the outcome is not known. Every command may be sent again. One that has taken effect
    /// is then answered with [`Answer::Done`], or refused with the state that it led to.
    Unknown,
}

/// What the runtime has to do.
#[derive(Clone, Debug)]
pub enum Action {
    /// Pauses metadata changes. The controller answers NOT_CONTROLLER, acknowledges heartbeats, fences no broker and
    /// writes no NoOpRecord.
    Freeze,
    /// Resumes metadata changes, as far as ZkMigrationState allows them.
    Unfreeze,
    /// Starts a request, whose reply must have its ticket.
    Work {
        /// Its ticket.
        ticket: Ticket,
        /// The request.
        work: Work,
    },
    /// A command's answer.
    Answer {
        /// The command.
        command_number: u64,
        /// The answer.
        answer: Answer,
    },
    /// Send the committed metadata, and then every change, to the Apache Kafka brokers in migration mode.
    StartPushes {
        /// The controller epoch of the requests. It is committed.
        controller_epoch: i32,
        /// ZooKeeper holds the topics of this image. No other committed topic was ever pushed, and each waits for [`Action::Mirrored`].
        stored: Arc<Image>,
    },
    /// Send them nothing that is committed from now on. The end of a term stops the pushes too.
    StopPushes,
    /// ZooKeeper holds the topics of this image, so those brokers may learn of them.
    Mirrored(Arc<Image>),
    /// Close the ZooKeeper sessions; `/controller` and `/migration` stay as a lock.
    CloseMirror,
    /// A line for the process's log and the timeline.
    Report(String),
}
