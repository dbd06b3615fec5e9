//! [`MetadataStore`]: the operations that a controller needs from ZooKeeper or from the KRaft quorum.
//!
//! A node loads a metadata image, observes changes to it, and campaigns to become the active controller. A successful campaign returns a
//! [`ControllerTerm`], which stands for one term as active controller and is what "term" means in this module. The controller commits
//! atomic units of records under that term. The store rejects them once the term has ended, which fences a former controller.
//!
//! # Fencing
//!
//! A controller decides on its own image, without reading the store again. That is right only while nobody else has been the active
//! controller since. A controller cannot know that: it may have been paused for a minute between its last check and its write, or the write
//! may have been delayed. The store therefore checks the [`StoreFence`] where the write is applied, atomically with it. ZooKeeper checks
//! the dataVersion of `/controller_epoch` in the same multi, and the quorum checks the epoch and the offset when it applies the entry. Once
//! a successor has begun its term, nothing of an earlier term can be applied after what the successor has loaded. With a check before the
//! write, a former controller could overwrite an election of its successor, and a partition would have two leaders.
//!
//! [`Observed::Deposed`] only tells a controller to stop trying. It can come late, so nothing may rely on it. For the same reason, a
//! controller loads its image after it has won the campaign. An image from before could lack its predecessor's last writes.
//!
//! A controller term does not fence a [`Member`](crate::Member), or a tool that writes to ZooKeeper. Their changes arrive through the
//! stream, and [`MetadataStore::commit_after`] reports a conflict for a unit that was decided without them.
//!
//! # Unknown outcomes
//!
//! A store never guesses the result of a commit. With `Ok`, each unit has its [`Outcome`], and the committed ones are durable. With
//! [`CommitError::Unavailable`], nothing was applied. With [`CommitError::Fenced`], the term is over, and whatever was applied before its
//! end is part of what the successor loads. With [`CommitError::Unknown`], the units may have been applied, or may still be.
//!
//! After an unknown outcome, the caller must neither retry nor carry on. Records are not idempotent: a PartitionChangeRecord that is
//! applied twice raises the epochs twice, and a second TopicRecord does not replay at all. Carrying on would build on an image that may
//! lack the units. The caller has to load again, and decide again on what is there. The store has to make that load conclusive: it has each
//! unit as a whole or not at all, and a unit that it lacks is not applied later.
//!
//! A unit is atomic, but a commit is not. After a failure, the first units can be applied without the rest, so each unit must leave valid
//! metadata.
//!
//! # Loading and observing
//!
//! The stream that [`MetadataStore::load`] returns begins no later than the read of the image. If it began afterwards, a change between the
//! two would be in neither, and the node would be wrong about it until its next load. A load on a node that is not the active controller
//! may be behind.
//!
//! [`crate::suite`] checks these promises on every store, for example in `a_deposed_term_writes_nothing`,
//! `a_commit_with_a_lost_reply_is_settled_by_load` and `a_foreign_edit_during_load_is_seen`. The quorum's reasons are at the top of
//! `metadata/raft/src/openraft_store.rs`.

use std::sync::Arc;

use async_trait::async_trait;
use kedge_metadata_state::{
    BrokerId, Image, Record, TimestampMs, TopicIdPartition,
    image::{BrokerRegistration, Endpoint},
};
use tokio::sync::mpsc;

/// Order of one store's changes: the offset of the last applied record in Raft, a local counter in ZooKeeper that dies
/// with the process. Positions of different stores are never compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position(pub i64);

/// One term as the active controller, from a won [`MetadataStore::campaign`] until it resigns or is deposed.
///
/// Not `Clone`: whoever holds it is the one writer.
#[derive(Debug, PartialEq, Eq)]
pub struct ControllerTerm {
    /// `/controller_epoch` in ZooKeeper, the Raft term in KRaft. The two are never converted into each other.
    pub controller_epoch: i32,
    /// What the store checks at every commit.
    pub fence: StoreFence,
}

/// What a store checks to refuse the writes of a deposed controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreFence {
    /// The dataVersion of `/controller_epoch` that the claim produced.
    ZooKeeper {
        /// That dataVersion.
        controller_epoch_zk_version: i32,
    },
    /// The term of this leader. The entry also carries the base offset it expects.
    Raft {
        /// Raft term, Kafka's leader epoch of the metadata log.
        leader_epoch: i32,
    },
    /// The in-memory store's claim counter.
    Memory {
        /// Number of the claim.
        claim: u64,
    },
}

/// Records that apply together or not at all, as seen by anyone who loads. Order inside matters; sidecar records are
/// allowed where the store can hold them.
#[derive(Clone, Debug, PartialEq)]
pub struct Unit {
    /// The changes, in order.
    pub records: Vec<Record>,
    /// When it was decided, by the controller's clock.
    pub at: TimestampMs,
}

/// Under whose authority a commit is made.
#[derive(Clone, Copy, Debug)]
pub enum Fence<'a> {
    /// The controller's own writes.
    ControllerTerm(&'a ControllerTerm),
    /// Config, quota, ACL and token writes by any broker; ZooKeeper only, through [`crate::Member`].
    Member(BrokerId),
}

/// One event of a store's stream. Positions strictly increase; each commit of this process appears exactly once.
#[derive(Clone, Debug, PartialEq)]
pub enum Observed {
    /// Records that became part of the cluster's metadata.
    Batch {
        /// Where the store stands after them.
        at: Position,
        /// The records of a commit, or absolute upserts for external writes to ZooKeeper. Several such writes may be combined, and one that
        /// changes nothing gives no record.
        records: Vec<Record>,
        /// Committed by this process.
        own: bool,
    },
    /// The whole image, after a snapshot, a session's end or a lost watch. Compare: what is absent was deleted.
    Reset {
        /// Where the store stands.
        at: Position,
        /// What it holds.
        image: Arc<Image>,
    },
    /// A broker's ephemeral znode appeared or changed. Never from Raft, where heartbeats are requests.
    BrokerUp(Registration),
    /// A broker's ephemeral znode is gone.
    BrokerDown {
        /// The broker.
        broker_id: BrokerId,
        /// The czxid its registration had.
        broker_epoch: i64,
    },
    /// An admin request that arrived as a znode.
    AdminNode(AdminNodeRequest),
    /// Another node is the active controller; this process's term is over.
    Deposed {
        /// The controller epoch that was seen.
        controller_epoch: i32,
    },
}

/// What old tools and brokers ask by writing a znode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdminNodeRequest {
    /// `/admin/delete_topics`: topic names.
    DeleteTopics(Vec<String>),
    /// `/admin/preferred_replica_election`: partitions by topic name.
    PreferredElection(Vec<(String, i32)>),
    /// `/isr_change_notification`: partitions whose state znode a leader changed itself.
    IsrChanged(Vec<TopicIdPartition>),
    /// `/log_dir_event_notification`: a broker lost a log directory.
    LogDirFailed(BrokerId),
}

/// The receiving end of a store's stream. It ends when the store is dropped.
#[derive(Debug)]
pub struct Observations {
    events: mpsc::UnboundedReceiver<Observed>,
}

impl Observations {
    /// A stream and the sender that feeds it.
    #[expect(
        clippy::disallowed_methods,
        reason = "fed by the cluster's own changes, never by a peer's requests; a store must not wait for its reader"
    )]
    pub fn channel() -> (mpsc::UnboundedSender<Observed>, Observations) {
        let (sender, events) = mpsc::unbounded_channel();
        (sender, Observations { events })
    }

    /// The next event; none after the store's end.
    pub async fn next(&mut self) -> Option<Observed> {
        self.events.recv().await
    }

    /// The next event if one is there already.
    pub fn try_next(&mut self) -> Option<Observed> {
        self.events.try_recv().ok()
    }
}

/// How faithfully a store keeps a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Held {
    /// Nothing is lost.
    Exactly,
    /// These fields are lost.
    Lossy(Vec<&'static str>),
    /// The store has no place for it.
    No,
}

/// What became of one unit.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// Durable, and in the stream at or before this position.
    Committed(Position),
    /// Somebody else changed what the unit was decided upon; nothing of it was applied.
    Conflict {
        /// The present content, as absolute upserts.
        now: Vec<Record>,
    },
    /// The store cannot hold this record; nothing of the unit was applied.
    NotHeld(Box<Record>),
    /// The unit is larger than the store takes atomically.
    TooLarge,
}

/// Why a whole commit failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CommitError {
    /// The term is over; nothing was applied after that.
    #[error("another controller is the active controller")]
    Fenced,
    /// The store could not be reached; nothing was applied.
    #[error("the metadata store is unavailable: {0}")]
    Unavailable(String),
    /// The reply was lost. Load again to learn what was applied; never retry blindly.
    #[error("the outcome of the commit is unknown, starting with change {from_unit}: {cause}")]
    Unknown {
        /// The units before this one were carried out: each was committed, or refused by itself. Their outcomes are not returned.
        from_unit: usize,
        /// What happened.
        cause: String,
    },
}

/// Why an image could not be loaded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoadError {
    /// The store could not be reached; try again.
    #[error("the metadata store is unavailable: {0}")]
    Unavailable(String),
    /// The store refused the read, for example because authentication failed or an ACL denies it.
    #[error("{0}")]
    Refused(String),
    /// Content that cannot be understood: every bad place at once, each with what is wrong and what to do.
    #[error(
        "the metadata cannot be decoded in {} location(s); the first is {}",
        .0.len(),
        .0.first().map(|bad| bad.to_string()).unwrap_or_default()
    )]
    Bad(Vec<BadContent>),
}

impl LoadError {
    /// The underlying cause alone, for a caller that puts it into a message of its own.
    pub fn into_cause(self) -> String {
        match self {
            LoadError::Unavailable(cause) | LoadError::Refused(cause) => cause,
            LoadError::Bad(bad) => bad.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "),
        }
    }
}

/// One place whose content cannot be understood.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {problem}")]
pub struct BadContent {
    /// Znode path, or file and offset.
    pub place: String,
    /// What is wrong with it.
    pub problem: String,
}

/// Why a campaign ended without a term.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CampaignError {
    /// The store could not be reached; nothing was claimed.
    #[error("the metadata store is unavailable: {0}")]
    Unavailable(String),
    /// This node cannot be the active controller: it is not a voter, its session has ended, or the store is closed.
    #[error("this node cannot become the controller: {0}")]
    Ineligible(String),
    /// A KRaft controller holds the ZooKeeper cluster; a broker must not claim it back.
    #[error(
        "a KRaft controller is the active controller of this ZooKeeper cluster (KRaft epoch {kraft_controller_epoch})"
    )]
    HeldByQuorum {
        /// `kraftControllerEpoch` of `/controller`.
        kraft_controller_epoch: i32,
    },
}

/// Who campaigns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// Node id of the broker (ZooKeeper) or controller (KRaft).
    pub node_id: BrokerId,
    /// Wall-clock time at which it began to campaign.
    pub at: TimestampMs,
}

/// A broker's registration, in either mode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Registration {
    /// The broker, its epoch (−1 before it has one) and everything it declares.
    pub broker: BrokerRegistration,
    /// `jmx_port` of the znode; −1 if there is none.
    pub jmx_port: i32,
    /// The KRaft broker epoch of the previous process, if it stopped cleanly.
    pub previous_broker_epoch: Option<i64>,
}

impl Registration {
    /// The listeners, in the order declared: the first PLAINTEXT one becomes `host` and `port` of the znode.
    pub fn listeners(&self) -> &[Endpoint] {
        &self.broker.listeners
    }
}

/// The authority over a cluster's metadata.
///
/// Beyond the text of each method, an implementation has to provide what [the module](self) describes:
/// - the stream starts no later than the first read of `load`, so nothing falls between the two;
/// - a unit is all or nothing to anyone who loads, and a refused unit does not affect the others;
/// - once a later term has begun, no write under an earlier one can apply, however late it arrives;
/// - an error that is not a definite answer is [`CommitError::Unknown`], never a guess.
#[async_trait]
pub trait MetadataStore: Send + Sync {
    /// How faithfully this store keeps a record. Commits, comparisons and the warnings before a rollback depend on it.
    fn can_hold(&self, record: &Record) -> Held;

    /// The image, where it stands, and the stream from there on. All unreadable content is reported at once.
    async fn load(&self) -> Result<(Arc<Image>, Position, Observations), LoadError>;

    /// Waits while another node is the active controller, and then claims that role. A claim of this node whose reply was lost counts as
    /// won.
    async fn campaign(&self, candidate: Candidate) -> Result<ControllerTerm, CampaignError>;

    /// Commits units in order, returning when they are durable: one outcome per unit. One call in flight per term.
    async fn commit(&self, fence: Fence<'_>, units: Vec<Unit>) -> Result<Vec<Outcome>, CommitError>;

    /// As [`Self::commit`], for units that were decided when the stream had been applied up to `observed`. A unit that changes what a
    /// later external write has changed is an [`Outcome::Conflict`]. Only ZooKeeper has external writes.
    async fn commit_after(
        &self,
        fence: Fence<'_>,
        _observed: Position,
        units: Vec<Unit>,
    ) -> Result<Vec<Outcome>, CommitError> {
        self.commit(fence, units).await
    }

    /// Commits a VotersRecord if the quorum's voters differ from the last one, and returns its position. It goes through the
    /// controller because it takes offsets. Only a quorum has voters.
    async fn commit_voters_record(&self, _term: &ControllerTerm) -> Result<Option<Position>, CommitError> {
        Ok(None)
    }

    /// How many units a commit should hold at most, so that the first are announced before the last are written. All, where a
    /// commit takes no longer for many.
    fn units_at_once(&self) -> usize {
        usize::MAX
    }

    /// Ends a term. After it returns, no commit under the term is accepted. An earlier commit with an unknown outcome may still be applied,
    /// but only before the next active controller loads its image.
    async fn resign(&self, term: ControllerTerm);
}
