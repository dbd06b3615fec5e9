//! How a controller that is not a voter gets the log.
//!
//! Kafka's observers fetch, but openraft's leader pushes. A controller that hears no leader therefore asks to join, and the leader makes
//! it an observer. The leader forgets an observer that it has not reached for a while. A voter whose address has changed also hears no
//! leader, and reports its new endpoint in the same way.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{Uuid, voters::Voter};
use kedge_metadata_store::voter_change::{VoterChangeError, check_addition, check_identity};
use openraft::ChangeMembers;
use tokio::time::{Instant, sleep};

use super::{Outcome, Permit, Reconfiguration};
use crate::{
    rpc::{Identity, JoinAnswer, ReconfigurationRpc},
    transport::Target,
    types::raft_node_id,
};

/// How many fetch timeouts an observer stays a member after the leader has ceased to reach it.
const OBSERVER_GRACE_TIMEOUTS: u32 = 2;

impl Reconfiguration {
    /// Joins the quorum while this node hears no leader, and forgets unreachable observers while it leads. Ends with the node.
    pub(crate) async fn keep_observers(self) {
        if !self.config().voter_ids.is_empty() {
            self.became_dynamic().await;
        }
        let mut unreachable_since = BTreeMap::new();
        let mut last_refusal = None;
        loop {
            // The pause comes first, so that a member that has just started can hear its leader.
            sleep(self.config().timeouts.heartbeat).await;
            if self.leader_epoch().is_none() {
                unreachable_since.clear();
            } else if let Err(error) = self.forget_unreachable(&mut unreachable_since).await {
                tracing::debug!(%error, "cannot remove an unreachable observer yet");
            }
            if self.heard_leader_id().is_none() {
                let refusal = self.join().await.err();
                // For a voter, this is an ordinary election.
                if let Some(why) = &refusal
                    && refusal != last_refusal
                    && !self.leadership.members().is_voter(self.config())
                {
                    tracing::warn!("this controller cannot join the metadata quorum yet: {why}");
                }
                last_refusal = refusal;
            }
        }
    }

    async fn forget_unreachable(&self, unreachable_since: &mut BTreeMap<(i32, Uuid), Instant>) -> Outcome {
        let now = Instant::now();
        let unreachable = || -> BTreeSet<(i32, Uuid)> {
            let members = self.committed_members();
            members.observers().filter(|it| !self.reaches(it.id)).map(|it| (it.id, it.directory_id)).collect()
        };
        *unreachable_since =
            unreachable().into_iter().map(|key| (key, *unreachable_since.get(&key).unwrap_or(&now))).collect();
        let grace = self.config().timeouts.silence * OBSERVER_GRACE_TIMEOUTS;
        let Some((&key, _)) = unreachable_since.iter().find(|(_, since)| now >= **since + grace) else { return Ok(()) };
        let permit = self.begin(now + self.config().timeouts.silence).await?;
        // Another change may have come first.
        if unreachable().contains(&key) {
            self.commit(&permit, ChangeMembers::RemoveNodes([raft_node_id(key.0)].into())).await?;
            tracing::info!("controller {} cannot be reached, and is no longer listed as an observer", key.0);
        }
        Ok(())
    }

    /// Asks the bootstrap servers and the known members in turn. An error has the most telling reason.
    async fn join(&self) -> Result<(), String> {
        let config = self.config();
        let endpoint = config.endpoint.clone().ok_or("it has no advertised controller listener")?;
        let request =
            ReconfigurationRpc::Join(Voter { id: config.node_id, directory_id: config.directory_id, endpoint });
        let members = self.leadership.members();
        let others =
            members.iter().filter(|member| member.id != config.node_id).map(|member| member.endpoint.address());
        let addresses: BTreeSet<String> = config.bootstrap_servers.iter().cloned().chain(others).collect();
        let timeout = config.timeouts.silence;
        let mut problem = None;
        for address in addresses {
            let server = Target::any_node(&address);
            let mut answer = self.network.ask(&server, &request, timeout).await;
            if let Ok(JoinAnswer::AskLeader(leader)) = &answer {
                answer = self.network.ask(&leader.into(), &request, timeout).await;
            }
            match answer {
                Ok(JoinAnswer::Joined) => return Ok(()),
                Ok(JoinAnswer::Refused(why)) => return Err(why),
                Ok(JoinAnswer::AskLeader(_) | JoinAnswer::NoLeader) => {}
                Err(why) => problem = problem.or(Some(format!(" ({address}: {why})"))),
            }
        }
        Err(format!("no bootstrap server knows a leader{}", problem.unwrap_or_default()))
    }

    pub(super) async fn answer_join(&self, applicant: &Voter) -> JoinAnswer {
        let Some(leader_id) = self.heard_leader_id() else { return JoinAnswer::NoLeader };
        let members = self.leadership.members();
        if leader_id != self.config().node_id {
            return members.get(leader_id).cloned().map_or(JoinAnswer::NoLeader, JoinAnswer::AskLeader);
        }
        match self.admit(applicant).await {
            Ok(()) => JoinAnswer::Joined,
            Err(VoterChangeError::NotLeader) => JoinAnswer::NoLeader,
            Err(error) => JoinAnswer::Refused(error.to_string()),
        }
    }

    async fn admit(&self, applicant: &Voter) -> Outcome {
        let permit = self.begin(Instant::now() + self.config().timeouts.election).await?;
        let voters = self.committed_voters()?;
        if !voters.contains(applicant.id, applicant.directory_id) {
            check_addition(&voters, applicant.id)?;
        }
        match self.committed_members().get(applicant.id) {
            Some(member) if member == applicant => Ok(()),
            // Once the member hears this leader, it decides itself whether an endpoint that works is replaced.
            Some(member) if self.reaches(member.id) && member.directory_id == applicant.directory_id => Ok(()),
            Some(member) if self.reaches(member.id) => {
                Err(VoterChangeError::Invalid(format!("another running controller has the node ID {}", member.id)))
            }
            _ => self.set_member(&permit, applicant).await,
        }
    }

    /// Whether a controller follows another leader, or has a log with voters of which this quorum knows none. The second case includes
    /// the real quorum's voters during an election, if this node was formatted with `--standalone` by mistake.
    fn belongs_elsewhere(&self, identity: &Identity) -> bool {
        let members = self.committed_members();
        let is_shared = |voter: &Voter| members.has_voter(voter.id, voter.directory_id);
        identity.leader_id.is_some_and(|leader_id| leader_id != self.config().node_id)
            || !(identity.voters.is_empty() || identity.voters.iter().any(is_shared))
    }

    /// Makes a controller an observer, or changes the endpoint of a member. No voter with another directory may have its node ID.
    pub(super) async fn set_member(&self, permit: &Permit, member: &Voter) -> Outcome {
        let id = member.id;
        check_identity(member)?;
        let identity = self.identify(&member.into()).await?;
        let known = self.committed_members().get(id).cloned();
        if known.as_ref() == Some(member) {
            return Ok(());
        }
        let is_member = known.as_ref().is_some_and(|known| known.directory_id == member.directory_id);
        // Its log could have the same terms and indexes as this one, and other contents.
        if !is_member && self.belongs_elsewhere(&identity) {
            return Err(VoterChangeError::Invalid(format!(
                "controller {id} belongs to another quorum; a new controller must be formatted with \
                 --no-initial-controllers, and must not have controller.quorum.voters"
            )));
        }
        // Neither step changes the voters, so a caller can safely try again.
        let not_ready = |error| match error {
            VoterChangeError::Unknown => VoterChangeError::NotReady(format!("controller {id} is not an observer yet")),
            error => error,
        };
        if known.is_some() && !is_member {
            // Otherwise openraft would credit the new directory with the entries of the old one.
            self.commit(permit, ChangeMembers::RemoveNodes([raft_node_id(id)].into())).await.map_err(not_ready)?;
        }
        let change = ChangeMembers::SetNodes([(raft_node_id(id), member.clone().into())].into());
        self.commit(permit, change).await.map_err(not_ready)?;
        tracing::info!(id, %member.directory_id, address = member.endpoint.address(), "replicating the log to a controller");
        Ok(())
    }
}
