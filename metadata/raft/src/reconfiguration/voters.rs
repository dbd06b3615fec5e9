//! The operator's changes: add a voter, remove one, and upgrade a static quorum.

use std::{collections::BTreeMap, time::Duration};

use kedge_metadata_state::{
    Uuid,
    voters::{Voter, VoterEndpoint},
};
use kedge_metadata_store::{
    Observed,
    voter_change::{VoterChange, VoterChangeError, check_addition, check_identity, check_removal},
};
use openraft::ChangeMembers;
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

use super::{Outcome, Permit, Reconfiguration};
use crate::{
    rpc::ReconfigurationRpc,
    transport::{Peer, Target},
    types::raft_node_id,
};

impl Reconfiguration {
    /// See [`crate::RaftNode::change_voters`].
    pub(crate) async fn change_voters(&self, change: VoterChange, timeout: Duration) -> Outcome {
        let deadline = Instant::now() + timeout;
        match change {
            VoterChange::Add(voter) => self.add(&voter, deadline).await,
            VoterChange::Remove { id, directory_id } if id == self.config().node_id => {
                self.remove_leader(directory_id, deadline).await
            }
            VoterChange::Remove { id, directory_id } => self.remove_follower(id, directory_id, deadline).await,
        }
    }

    async fn add(&self, voter: &Voter, deadline: Instant) -> Outcome {
        let permit = self.begin(deadline).await?;
        check_addition(&self.committed_voters()?, voter.id)?;
        self.set_member(&permit, voter).await?;
        self.wait_until_caught_up(&permit, voter).await?;
        self.commit(&permit, ChangeMembers::AddVoterIds([raft_node_id(voter.id)].into())).await?;
        self.wait_for_record(&permit).await?;
        tracing::info!(voter.id, %voter.directory_id, address = voter.endpoint.address(), "added a voter to the quorum");
        Ok(())
    }

    /// Waits until the observer would grant votes, and has all that was committed at the previous check. Until then, it would hold up
    /// commits or elections as a voter.
    async fn wait_until_caught_up(&self, permit: &Permit, voter: &Voter) -> Outcome {
        loop {
            let committed = self.shared.core().applied.log_id;
            sleep(self.retry_interval()).await;
            let identity = self.identify(&voter.into()).await?;
            let replication = self.leadership.metrics.borrow().replication.clone();
            let matched = replication.ok_or(VoterChangeError::NotLeader)?.remove(&raft_node_id(voter.id)).flatten();
            if matched >= committed && !identity.is_newcomer {
                return Ok(());
            }
            if Instant::now() >= permit.deadline {
                let why = format!("controller {} has not caught up with the leader yet; try again later", voter.id);
                return Err(VoterChangeError::NotReady(why));
            }
        }
    }

    async fn begin_removal(&self, id: i32, directory_id: Uuid, deadline: Instant) -> Outcome<Permit> {
        let permit = self.begin(deadline).await?;
        // A new leader has not heard from every voter yet, and no leader has heard from one that has just started.
        let last_check = deadline.min(Instant::now() + self.config().timeouts.silence);
        loop {
            match check_removal(&self.committed_voters()?, id, directory_id, |other| self.reaches(other)) {
                Err(VoterChangeError::NotReady(_)) if Instant::now() < last_check => sleep(self.retry_interval()).await,
                checked => return checked.map(|()| permit),
            }
        }
    }

    pub(super) async fn remove_follower(&self, id: i32, directory_id: Uuid, deadline: Instant) -> Outcome {
        if id == self.config().node_id {
            return Err(VoterChangeError::Invalid(format!("another controller has the leader's node ID, {id}")));
        }
        let permit = self.begin_removal(id, directory_id, deadline).await?;
        let running = self.committed_members().get(id).filter(|_| self.reaches(id)).cloned();
        self.commit(&permit, ChangeMembers::RemoveVoters([raft_node_id(id)].into())).await?;
        if let Some(member) = running {
            // As an observer, it learns of its removal before it starts an election.
            self.commit(&permit, ChangeMembers::SetNodes([(raft_node_id(id), member.into())].into())).await?;
        }
        self.wait_for_record(&permit).await?;
        tracing::info!(id, %directory_id, "removed a voter from the quorum");
        Ok(())
    }

    /// The leader resigns, and asks its successor to remove it.
    ///
    /// It cannot remove itself. openraft lets no node become a candidate whose last membership excludes it. If the leader failed with
    /// that entry only in its own log, it would refuse its vote to the others, and the last voter of two could never be elected.
    async fn remove_leader(&self, directory_id: Uuid, deadline: Instant) -> Outcome {
        let own_id = self.config().node_id;
        self.resign(&self.begin_removal(own_id, directory_id, deadline).await?);
        while Instant::now() < deadline {
            match self.heard_leader_id() {
                // It has won the next election too.
                Some(_) if self.leader_epoch().is_some() => {
                    self.resign(&self.begin_removal(own_id, directory_id, deadline).await?);
                }
                // A late append makes a follower wait for its full timeout again, so this is repeated.
                Some(leader_id) if leader_id == own_id && self.leadership.stands_back() => {
                    self.announce_resignation().await
                }
                Some(leader_id) if leader_id != own_id => match self.ask_for_removal(leader_id, deadline).await {
                    // It has only just been elected, and has not heard from every voter yet.
                    Err(VoterChangeError::NotLeader | VoterChangeError::NotReady(_)) => {}
                    outcome => return outcome,
                },
                _ => {}
            }
            sleep(self.retry_interval()).await;
        }
        Err(VoterChangeError::NotReady(format!("no other voter took the leadership over from voter {own_id} in time")))
    }

    fn resign(&self, permit: &Permit) {
        let controller_epoch = permit.leader_epoch;
        tracing::info!(controller_epoch, "resigning as the quorum leader in order to be removed from the voters");
        self.leadership.stand_back(controller_epoch);
        self.leadership.end_term(controller_epoch);
        self.shared.core().notify(Observed::Deposed { controller_epoch });
        // Wakes parked fetches and the housekeeping task.
        self.leadership.established.send_modify(|_| ());
    }

    async fn announce_resignation(&self) {
        let mut calls = JoinSet::new();
        for member in self.committed_members().iter().filter(|member| member.id != self.config().node_id) {
            let network = self.network.clone();
            let target = Target::from(member);
            let timeout = self.config().timeouts.heartbeat;
            calls.spawn(async move { network.ask::<()>(&target, &ReconfigurationRpc::Resigned, timeout).await });
        }
        // A voter that is not reached starts the election after its fetch timeout.
        calls.join_all().await;
    }

    async fn ask_for_removal(&self, leader_id: i32, deadline: Instant) -> Outcome {
        let target = self.leadership.members().get(leader_id).map(Target::from).ok_or(VoterChangeError::NotLeader)?;
        let timeout = deadline.saturating_duration_since(Instant::now());
        let answer = self.network.ask(&target, &ReconfigurationRpc::RemoveSender, timeout).await;
        answer.map_err(|_| VoterChangeError::Unknown)?
    }

    /// See [`crate::RaftNode::upgrade_kraft_version`]. Every voter must answer, because the membership needs all directory IDs.
    pub(crate) async fn upgrade(&self, validate_only: bool, timeout: Duration) -> Outcome {
        let permit = self.begin(Instant::now() + timeout).await?;
        if self.committed_members().is_dynamic() {
            return Ok(());
        }
        let mut members = BTreeMap::new();
        for &id in &self.config().voter_ids {
            let (directory_id, endpoint) = self.identity_of_static_voter(id).await?;
            let endpoint = endpoint.ok_or_else(|| VoterChangeError::Invalid(format!("voter {id} has no address")))?;
            let voter = Voter { id, directory_id, endpoint };
            check_identity(&voter)?;
            self.check_reachable(&voter).await?;
            members.insert(raft_node_id(id), voter.into());
        }
        if !validate_only {
            self.commit(&permit, ChangeMembers::SetNodes(members)).await?;
            self.wait_for_record(&permit).await?;
            tracing::info!("upgraded kraft.version to 1: the voters can now be changed");
        }
        Ok(())
    }

    /// A voter's directory ID, and the endpoint that it advertises.
    async fn identity_of_static_voter(&self, id: i32) -> Outcome<(Uuid, Option<VoterEndpoint>)> {
        if id == self.config().node_id {
            return Ok((self.config().directory_id, self.config().endpoint.clone()));
        }
        let identity = self.identify(&Target::any_directory(Peer::static_voter(id))).await?;
        if identity.is_newcomer || identity.generation != self.network.generation.number {
            return Err(VoterChangeError::NotReady(format!("voter {id} has not caught up with the leader yet")));
        }
        Ok((Uuid::from_bytes(identity.directory_id), identity.endpoint))
    }

    /// The upgrade cannot be undone, and from then on all nodes use this endpoint.
    async fn check_reachable(&self, voter: &Voter) -> Outcome {
        self.identify(&voter.into()).await.map(drop).map_err(|why| {
            VoterChangeError::Invalid(format!(
                "voter {} does not answer at {} ({why}); list its controller listener in advertised.listeners, with \
                 an address that all nodes can reach",
                voter.id,
                voter.endpoint.address()
            ))
        })
    }
}
