//! The election of a passive voter as a temporary leader.
//!
//! A passive voter can have records that no running Apache Kafka voter has, and they may be committed. It must then refuse its vote, so
//! nobody could be elected unless it passes these records on. In Kafka's protocol, only a leader can do that.

use std::sync::Arc;

use kedge_metadata_store::handover::{Candidacy, Election};
use tokio::task::JoinSet;

use super::{PassiveVoter, State};
use crate::transport::{KafkaBody, KafkaRequest, Target};

impl PassiveVoter {
    /// Acts on each candidate whose log is behind this voter's.
    pub(super) async fn help_lagging_candidates(self: Arc<Self>) {
        let config = &self.environment.config;
        loop {
            let lagging = self.until(|| self.state().lagging_candidate.take()).await;
            let before = self.election();
            // Passive voters that got the same request must not split the vote.
            let others = self.other_voters();
            let position = others.range(..config.node_id).count() as u32;
            let delay = config.timeouts.election + config.timeouts.turn(others.len() + 1) * position;
            // That candidate, or another one, may win without this voter.
            tokio::time::sleep(delay).await;
            let election = self.election();
            let is_decided = election != before && election.leader_id.or(election.voted_id).is_some();
            if !is_decided && let Some(won) = self.campaign(election, lagging.is_pre_vote).await {
                self.lead(won, lagging.candidate_id).await;
            }
            self.state().lagging_candidate = None;
        }
    }

    /// Runs an election, and returns this voter's state as a candidate if a majority has voted for it. A pre-vote is used only if the
    /// lagging candidate used one, because Apache Kafka 3 does not support it.
    async fn campaign(self: &Arc<Self>, election: Election, uses_pre_vote: bool) -> Option<Election> {
        let config = &self.environment.config;
        let node_id = config.node_id;
        let may_stand = |state: &State| {
            state.election == election && self.heard_leader(state).is_none() && config.is_voter(state.log.voters())
        };
        let candidacy = |state: &State, is_pre_vote: bool| Candidacy {
            candidate_id: node_id,
            epoch: state.election.epoch,
            log_end: state.log.end(),
            is_pre_vote,
        };
        if uses_pre_vote {
            let pre_vote = self.update(|state| Ok(may_stand(state).then(|| candidacy(state, true))))??;
            self.has_majority(pre_vote).await.then_some(())?;
        }
        let as_candidate = election.stand(node_id)?;
        let vote = self.update(|state| {
            if !may_stand(state) {
                return Ok(None);
            }
            self.store(state, as_candidate)?;
            Ok(Some(candidacy(state, false)))
        })??;
        self.has_majority(vote).await.then_some(as_candidate)
    }

    /// A candidate has no leader, so its log and its voters do not change while it asks for votes.
    async fn has_majority(self: &Arc<Self>, candidacy: Candidacy) -> bool {
        let others = self.other_voters();
        let voters_count = others.len() + 1;
        let mut calls = JoinSet::new();
        for target in others.into_values() {
            let voter = self.clone();
            calls.spawn(async move { voter.call_and_observe(&target, KafkaRequest::Vote(candidacy)).await });
        }
        let mut votes_count = 1;
        while votes_count <= voters_count / 2 {
            let Some(response) = calls.join_next().await else { return false };
            votes_count += usize::from(matches!(response, Ok(Some(KafkaBody::VoteGranted))));
        }
        true
    }

    /// Sends a request, and takes in the epoch and the leader that the response names.
    pub(super) async fn call_and_observe(&self, target: &Target, request: KafkaRequest) -> Option<KafkaBody> {
        let response = self.call(target, request).await?;
        self.update(|state| self.store(state, state.election.observe(response.leader)))?;
        Some(response.body)
    }
}
