//! Changes to the voters of a dynamic quorum (KIP-853), on openraft's membership changes.
//!
//! ```text
//! observer ──has caught up──▶ joint membership ──▶ new membership ──▶ VotersRecord
//! ```
//!
//! openraft's membership decides who votes. The VotersRecord only tells brokers, and the active controller commits it afterwards. One
//! change runs at a time, and the next begins after that record. A new leader completes what its predecessor left
//! ([`crate::leadership`]).
//!
//! This file has what all changes share.
//!
//! - [`voters`]: the operator's changes: add a voter, remove one, and upgrade a static quorum.
//! - [`observers`]: how a controller that is not a voter gets the log.
//! - [`endpoints`]: how a member that starts with another endpoint has it recorded.
//!
//! # What it guarantees
//!
//! No committed entry is lost by a change, wherever a leader fails. The voters change through a joint membership, in which every election
//! and every commit needs a majority of both the old and the new voters, so the two sets can never decide separately. Brokers see
//! VotersRecords that differ by at most one voter each, and the last one always lists the leader.
//!
//! # What depends on the order
//!
//! [`Reconfiguration::begin`] takes one lock, and waits for the VotersRecord of the previous change. Two changes could otherwise be
//! committed between two records. The lock stays with the task in [`Reconfiguration::commit`] if the caller gives up, so a second change
//! cannot begin on a membership that is still undecided.
//!
//! A controller is an observer first, and becomes a voter only when it has caught up and is no [newcomer](crate::newcomer). Adding it at
//! once would enlarge the majority by a voter that can neither acknowledge nor vote yet. With one voter, every commit would wait for it.
//!
//! A member is a node ID together with a directory ID. Before a new directory takes the place of an observer, the old one is removed,
//! because openraft would credit the new one with the entries that the old one has acknowledged. A controller whose log belongs to another
//! quorum is not admitted, because its entries could have the same terms and indexes with other contents.
//!
//! A voter must not have the entry that removes it before that entry is committed. openraft does not let it become a candidate then, and
//! its longer log would make it refuse its vote to the others, so a failure of the leader could leave no voter electable. A follower
//! therefore stops being a member with its removal, and is made an observer in a later step. A leader resigns, and asks its successor to
//! remove it.
//!
//! A change that returns [`VoterChangeError::Unknown`] may still be completed, by this leader or the next. `tests/it/voters` has a scenario
//! for these rules, and a simulation of random changes under faults.

mod endpoints;
mod observers;
mod voters;

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use kedge_metadata_state::{Uuid, voters::VoterSet};
use kedge_metadata_store::voter_change::VoterChangeError;
use openraft::ChangeMembers;
use tokio::{
    sync::OwnedMutexGuard,
    time::{Instant, timeout_at},
};

use crate::{
    config::RaftNodeConfig,
    leadership::Leadership,
    members::Members,
    network::Network,
    newcomer::Newcomer,
    rpc::{self, Address, Identity, ReconfigurationRpc},
    state_machine::Shared,
    transport::Target,
    types::{Member, Raft, kafka_node_id, raft_node_id, term_of},
};

type Outcome<T = ()> = Result<T, VoterChangeError>;

/// See the module. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Reconfiguration {
    pub(crate) raft: Raft,
    pub(crate) shared: Arc<Shared>,
    pub(crate) leadership: Arc<Leadership>,
    pub(crate) network: Network,
    pub(crate) newcomer: Arc<Newcomer>,
}

/// The exclusive permission to change the membership in one leader epoch.
pub(crate) struct Permit {
    leader_epoch: i32,
    deadline: Instant,
    lock: Arc<OwnedMutexGuard<()>>,
}

impl Reconfiguration {
    fn config(&self) -> &RaftNodeConfig {
        &self.leadership.config
    }

    /// The membership. While a [`Permit`] is held, no later one is in the log.
    fn committed_members(&self) -> Members {
        self.shared.core().members()
    }

    fn committed_voters(&self) -> Outcome<VoterSet> {
        self.committed_members().voters().ok_or(VoterChangeError::StaticQuorum)
    }

    /// The epoch in which this node acts as the leader.
    fn leader_epoch(&self) -> Option<i32> {
        let established = *self.leadership.established.borrow();
        established.filter(|epoch| self.leadership.raft_leads(*epoch) && !self.leadership.stands_back())
    }

    /// The leader that this node has recently heard, which may be itself.
    fn heard_leader_id(&self) -> Option<i32> {
        let leader_id = self.leadership.metrics.borrow().current_leader.map(kafka_node_id);
        leader_id.filter(|id| *id == self.config().node_id || self.network.elections.hears_leader())
    }

    /// Whether the leader's requests have recently been getting through to this member.
    fn reaches(&self, id: i32) -> bool {
        id == self.config().node_id || self.leadership.check_quorum().reaches(id, Instant::now())
    }

    /// Checks the condition after each step of openraft, until it holds. Never completes once openraft has stopped.
    async fn until(&self, condition: impl Fn() -> bool) {
        let mut metrics = self.leadership.metrics.clone();
        while !condition() {
            if metrics.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Completes when the membership is that of a dynamic quorum.
    async fn became_dynamic(&self) {
        // Unlike the other metrics, these do not change with each entry, so a static quorum does no work here.
        let mut memberships = self.raft.server_metrics();
        while !Members::new(memberships.borrow_and_update().membership_config.clone()).is_dynamic() {
            if memberships.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Completes when this node leads and has committed voters that the metadata log does not list yet.
    pub(crate) async fn unrecorded_voters(&self) {
        self.became_dynamic().await;
        self.until(|| self.leader_epoch().is_some() && self.shared.core().unrecorded_voters().is_some()).await;
    }

    /// Waits for the VotersRecord of the committed membership. False after the deadline.
    async fn is_recorded_by(&self, deadline: Instant) -> bool {
        timeout_at(deadline, self.until(|| self.shared.core().unrecorded_voters().is_none())).await.is_ok()
    }

    /// Waits until the previous change is complete.
    pub(crate) async fn begin(&self, deadline: Instant) -> Outcome<Permit> {
        self.leader_epoch().ok_or(VoterChangeError::NotLeader)?;
        let busy = || VoterChangeError::NotReady("another change of the voters is in progress".to_owned());
        let lock = timeout_at(deadline, self.leadership.reconfiguring.clone().lock_owned()).await;
        let lock = Arc::new(lock.map_err(|_| busy())?);
        let leader_epoch = self.leader_epoch().ok_or(VoterChangeError::NotLeader)?;
        if !self.is_recorded_by(deadline).await {
            return Err(busy());
        }
        Ok(Permit { leader_epoch, deadline, lock })
    }

    /// Commits a change of the membership. A removed voter is no member afterwards, and does not get the entry that removes it. If only
    /// it had that entry when the leader failed, it would refuse its vote to the others, and could not be a candidate itself.
    async fn commit(&self, permit: &Permit, change: ChangeMembers<u64, Member>) -> Outcome {
        if self.leader_epoch() != Some(permit.leader_epoch) {
            return Err(VoterChangeError::NotLeader);
        }
        let this = self.clone();
        let lock = permit.lock.clone();
        let term = term_of(permit.leader_epoch);
        // openraft takes the second step of a joint change only while this future lives, so it must outlive a caller that gives up.
        let task = tokio::spawn(async move {
            let _lock = lock;
            tokio::select! {
                biased;
                () = this.leadership.term_ended(term) => false,
                changed = this.raft.change_membership(change, false) => changed.is_ok(),
            }
        });
        match timeout_at(permit.deadline, task).await {
            Ok(Ok(true)) => Ok(()),
            _ => Err(VoterChangeError::Unknown),
        }
    }

    /// A committed change of the voters is complete only with its VotersRecord.
    async fn wait_for_record(&self, permit: &Permit) -> Outcome {
        if self.is_recorded_by(permit.deadline).await { Ok(()) } else { Err(VoterChangeError::Unknown) }
    }

    /// Asks a controller who it is. The answer also proves that it runs a version of Kedge that supports a dynamic quorum.
    async fn identify(&self, target: &Target) -> Outcome<Identity> {
        let answer = self.network.ask(target, &ReconfigurationRpc::Identify, self.config().timeouts.silence).await;
        let id = target.peer.node_id;
        answer.map_err(|why| VoterChangeError::NotReady(format!("controller {id} is not ready: {why}")))
    }

    /// Answers another controller.
    pub(crate) async fn answer(&self, address: &Address, request: ReconfigurationRpc) -> Bytes {
        match request {
            ReconfigurationRpc::Identify => rpc::answered(&Identity {
                directory_id: *self.config().directory_id.as_bytes(),
                generation: self.network.generation.number,
                is_newcomer: self.newcomer.is_newcomer(),
                leader_id: self.heard_leader_id(),
                voters: self.leadership.members().voters().iter().flat_map(VoterSet::iter).cloned().collect(),
                endpoint: self.config().endpoint.clone(),
            }),
            ReconfigurationRpc::UpdateEndpoint(member) => rpc::answered(&self.update_endpoint(&member).await),
            ReconfigurationRpc::Join(voter) => rpc::answered(&self.answer_join(&voter).await),
            ReconfigurationRpc::Resigned => {
                self.network.elections.ended(&self.raft, raft_node_id(address.from));
                rpc::answered(&())
            }
            ReconfigurationRpc::RemoveSender => {
                let directory_id = address.directories.map_or(Uuid::ZERO, |ids| ids.from);
                let deadline = Instant::now() + self.config().timeouts.commit;
                rpc::answered(&self.remove_follower(address.from, directory_id, deadline).await)
            }
        }
    }

    /// The pause between two checks of another controller's progress.
    fn retry_interval(&self) -> Duration {
        self.config().timeouts.heartbeat / 5
    }
}
