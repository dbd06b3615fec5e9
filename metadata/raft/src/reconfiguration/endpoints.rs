//! How a member that starts with another endpoint has it recorded, as with Kafka's UpdateRaftVoter request.
//!
//! That the controllers still reach the old endpoint is no reason to keep it: brokers use it too, and may not reach it.

use kedge_metadata_state::{
    hosts::is_loopback,
    voters::{Voter, VoterEndpoint},
};
use kedge_metadata_store::voter_change::VoterChangeError;
use tokio::time::{Instant, sleep};

use super::{Outcome, Reconfiguration};
use crate::{rpc::ReconfigurationRpc, transport::Target};

/// How many fetch timeouts pass between two attempts.
const RETRY_TIMEOUTS: u32 = 3;

/// Whether a member's own endpoint replaces a recorded one that works. It does not if fewer hosts are likely to reach it.
fn replaces(own: &VoterEndpoint, is_host_guessed: bool, recorded: &VoterEndpoint) -> bool {
    !own.is_wildcard() && !is_host_guessed && (is_loopback(&recorded.host) || !is_loopback(&own.host))
}

impl Reconfiguration {
    /// Keeps this node's endpoint in the membership up to date. Ends with the node.
    pub(crate) async fn keep_endpoint(self) {
        self.became_dynamic().await;
        let timeouts = self.config().timeouts;
        let mut last_error = None;
        loop {
            sleep(timeouts.heartbeat).await;
            let Some(outcome) = self.try_to_record_endpoint().await else { continue };
            let error = outcome.err();
            if let Some(error) = error.as_ref().filter(|_| error != last_error) {
                tracing::warn!("cannot record this controller's advertised listener in the metadata log yet: {error}");
            }
            last_error = error;
            sleep(timeouts.silence * RETRY_TIMEOUTS).await;
        }
    }

    /// None if there is nothing to record, or no leader. A follower that the leader cannot reach hears none, and asks to join instead.
    async fn try_to_record_endpoint(&self) -> Option<Outcome> {
        let config = self.config();
        let own = Voter { id: config.node_id, directory_id: config.directory_id, endpoint: config.endpoint.clone()? };
        let members = self.leadership.members();
        let recorded = members.get(own.id).filter(|it| it.directory_id == own.directory_id && **it != own)?;
        let is_better = replaces(&own.endpoint, config.is_host_guessed, &recorded.endpoint);
        if self.leader_epoch().is_some() {
            let keeps_recorded = !is_better && self.identify(&recorded.into()).await.is_ok();
            return Some(if keeps_recorded { Ok(()) } else { self.update_endpoint(&own).await });
        }
        let leader_id = self.heard_leader_id().filter(|id| is_better && *id != own.id)?;
        let leader = Target::from(members.get(leader_id)?);
        let request = ReconfigurationRpc::UpdateEndpoint(own);
        let answer = self.network.ask::<Outcome>(&leader, &request, config.timeouts.commit).await;
        Some(answer.unwrap_or_else(|why| Err(VoterChangeError::NotReady(format!("controller {leader_id}: {why}")))))
    }

    /// On the leader: changes the endpoint of a member, if the member answers there.
    pub(super) async fn update_endpoint(&self, member: &Voter) -> Outcome {
        let permit = self.begin(Instant::now() + self.config().timeouts.election).await?;
        if self.committed_members().get(member.id).is_none_or(|known| known.directory_id != member.directory_id) {
            return Err(VoterChangeError::NotFound(format!("controller {} is not a member of the quorum", member.id)));
        }
        self.set_member(&permit, member).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_working_endpoint_is_not_replaced_by_one_that_fewer_hosts_may_reach() {
        let at = |host: &str| VoterEndpoint { listener_name: "CONTROLLER".to_owned(), host: host.to_owned(), port: 1 };
        for (own, is_host_guessed, recorded, expected) in [
            ("new", false, "old", true),
            ("machine", true, "localhost", false),
            ("127.0.0.2", false, "127.0.0.1", true),
            ("machine", true, "old", false),
            ("::1", false, "old", false),
            ("0.0.0.0", false, "localhost", false),
        ] {
            assert_eq!(replaces(&at(own), is_host_guessed, &at(recorded)), expected, "{own} for {recorded}");
        }
    }
}
