//! The [`MetadataStore`] of the simulated quorum: what `kedge_raft::RaftStore` promises, on a log that is a value.
//!
//! Who leads is said from outside ([`QuorumCluster::elect`]), as no voter can choose it either.

use std::{collections::BTreeMap, sync::Arc};

use async_trait::async_trait;
use kedge_metadata_state::{
    BrokerId, Image, Record,
    records::{AbortTransactionRecord, MetadataRecord},
};
use kedge_metadata_store::{
    CampaignError, Candidate, CommitError, ControllerTerm, Fence, Held, LoadError, MetadataStore, Observations,
    Observed, Outcome, Position, StoreFence, Unit,
};
use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};

use crate::quorum::Quorum;

/// What happens to a voter's next commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitFault {
    /// It applies, its reply is lost.
    LoseReply,
    /// It does not apply, and the voter cannot know.
    LoseRequest,
    /// It is refused where it would have applied.
    Refuse,
}

/// A quorum, shared by the stores opened on it.
#[derive(Clone, Debug)]
pub struct QuorumCluster {
    shared: Arc<Mutex<Shared>>,
    /// Changes with every election.
    elected: Arc<watch::Sender<i32>>,
}

#[derive(Debug)]
struct Shared {
    quorum: Quorum,
    /// The leader's process is the active controller.
    has_active_controller: bool,
    /// It has resigned in this leader epoch, and gives the others time to be elected.
    resigned_epoch: Option<i32>,
    streams: Vec<(BrokerId, mpsc::UnboundedSender<Observed>)>,
    faults: BTreeMap<BrokerId, CommitFault>,
}

impl QuorumCluster {
    /// A cluster with this log.
    pub fn new(quorum: Quorum) -> QuorumCluster {
        let elected = watch::Sender::new(quorum.leader_epoch());
        let (streams, faults) = (Vec::new(), BTreeMap::new());
        let shared = Shared { quorum, has_active_controller: false, resigned_epoch: None, streams, faults };
        QuorumCluster { shared: Arc::new(Mutex::new(shared)), elected: Arc::new(elected) }
    }

    /// The store of one voter's process. What an earlier process of it had is gone, a term included.
    pub fn open(&self, node_id: BrokerId) -> QuorumStore {
        let mut shared = self.shared.lock();
        shared.streams.retain(|(owner, _)| *owner != node_id);
        shared.faults.remove(&node_id);
        let lost_leader = shared.has_active_controller && shared.quorum.leader == node_id;
        drop(shared);
        if lost_leader {
            self.elect(node_id);
        }
        QuorumStore { cluster: self.clone(), node_id }
    }

    /// The voters elect this one. The active controller loses its role, and hears of it.
    pub fn elect(&self, node_id: BrokerId) {
        let mut shared = self.shared.lock();
        let deposed = std::mem::take(&mut shared.has_active_controller).then_some(shared.quorum.leader);
        shared.quorum.elect(node_id);
        let controller_epoch = shared.quorum.leader_epoch();
        shared.tell(|owner| (Some(owner) == deposed).then_some(Observed::Deposed { controller_epoch }));
        drop(shared);
        self.elected.send_replace(controller_epoch);
    }

    /// Hits a voter's next commit.
    pub fn fail_commit(&self, node_id: BrokerId, fault: CommitFault) {
        self.shared.lock().faults.insert(node_id, fault);
    }

    /// The log as it stands.
    pub fn log(&self) -> Quorum {
        self.shared.lock().quorum.clone()
    }
}

impl Shared {
    fn tell(&mut self, event: impl Fn(BrokerId) -> Option<Observed>) {
        self.streams.retain(|(owner, stream)| event(*owner).is_none_or(|event| stream.send(event).is_ok()));
    }

    fn is_active(&self, node_id: BrokerId, leader_epoch: i32) -> bool {
        self.has_active_controller && self.quorum.leader == node_id && self.quorum.leader_epoch() == leader_epoch
    }

    fn commit_unit(&mut self, unit: &Unit) -> Outcome {
        if let Some(record) = unit.records.iter().find(|record| self.held(record) == Held::No) {
            return Outcome::NotHeld(Box::new(record.clone()));
        }
        let complete = match self.quorum.commit(&unit.records, unit.at) {
            Ok(complete) => complete,
            Err(outcome) => return outcome,
        };
        let leader = self.quorum.leader;
        for complete in complete.into_iter().filter(|complete| !complete.records.is_empty()) {
            let at = Position(complete.last_offset);
            self.tell(|owner| Some(Observed::Batch { at, records: complete.records.clone(), own: owner == leader }));
        }
        Outcome::Committed(Position(self.quorum.end_offset() - 1))
    }

    fn held(&self, record: &Record) -> Held {
        kedge_raft::store::held(record, self.quorum.image.features.metadata_version_or_latest())
    }
}

/// One voter's handle on a [`QuorumCluster`].
#[derive(Clone, Debug)]
pub struct QuorumStore {
    cluster: QuorumCluster,
    node_id: BrokerId,
}

#[async_trait]
impl MetadataStore for QuorumStore {
    fn can_hold(&self, record: &Record) -> Held {
        self.cluster.shared.lock().held(record)
    }

    async fn load(&self) -> Result<(Arc<Image>, Position, Observations), LoadError> {
        let (events, observations) = Observations::channel();
        let mut shared = self.cluster.shared.lock();
        shared.streams.push((self.node_id, events));
        let (image, at) = (Arc::new(shared.quorum.image.clone()), Position(shared.quorum.visible_offset));
        Ok((image, at, observations))
    }

    /// Waits until this voter leads. A transaction that a leader before left open is aborted first.
    async fn campaign(&self, candidate: Candidate) -> Result<ControllerTerm, CampaignError> {
        let mut elected = self.cluster.elected.subscribe();
        loop {
            elected.mark_unchanged();
            {
                let mut shared = self.cluster.shared.lock();
                let leader_epoch = shared.quorum.leader_epoch();
                let may_activate = !shared.has_active_controller && shared.resigned_epoch != Some(leader_epoch);
                if shared.quorum.leader == self.node_id && may_activate {
                    shared.has_active_controller = true;
                    if shared.quorum.is_in_transaction() {
                        let abort = AbortTransactionRecord { reason: Some("Controller failover".to_owned()) };
                        let records = vec![MetadataRecord::AbortTransaction(abort).into()];
                        shared.commit_unit(&Unit { records, at: candidate.at });
                    }
                    return Ok(ControllerTerm {
                        controller_epoch: leader_epoch,
                        fence: StoreFence::Raft { leader_epoch },
                    });
                }
            }
            if elected.changed().await.is_err() {
                return Err(CampaignError::Ineligible("the simulated quorum is gone".to_owned()));
            }
        }
    }

    async fn commit(&self, fence: Fence<'_>, units: Vec<Unit>) -> Result<Vec<Outcome>, CommitError> {
        let Fence::ControllerTerm(ControllerTerm { fence: StoreFence::Raft { leader_epoch }, .. }) = fence else {
            return Err(CommitError::Unavailable("a quorum takes writes from its active controller only".to_owned()));
        };
        let mut shared = self.cluster.shared.lock();
        if !shared.is_active(self.node_id, *leader_epoch) {
            return Err(CommitError::Fenced);
        }
        let unknown = |cause: &str| Err(CommitError::Unknown { from_unit: 0, cause: cause.to_owned() });
        let fault = shared.faults.remove(&self.node_id);
        match fault {
            Some(CommitFault::LoseRequest) => return unknown("the request was lost"),
            Some(CommitFault::Refuse) => {
                shared.has_active_controller = false;
                return Err(CommitError::Fenced);
            }
            Some(CommitFault::LoseReply) | None => {}
        }
        let outcomes = units.iter().map(|unit| shared.commit_unit(unit)).collect();
        if fault.is_some() { unknown("the reply was lost") } else { Ok(outcomes) }
    }

    /// Nobody is the active controller until the voters have elected somebody.
    async fn resign(&self, term: ControllerTerm) {
        let mut shared = self.cluster.shared.lock();
        if shared.is_active(self.node_id, term.controller_epoch) {
            shared.has_active_controller = false;
            shared.resigned_epoch = Some(term.controller_epoch);
        }
    }
}
