//! The contract suite on the simulated quorum: without it, the simulation would say nothing about the real one.

use std::sync::Arc;

use async_trait::async_trait;
use kedge_metadata_state::BrokerId;
use kedge_metadata_store::{
    MetadataStore, contract_suite,
    suite::{Ability, Fault, Harness},
};
use kedge_simulator::{
    quorum::Quorum,
    quorum_store::{CommitFault, QuorumCluster},
};

struct Simulated(QuorumCluster);

#[async_trait]
impl Harness for Simulated {
    async fn start() -> Simulated {
        Simulated(QuorumCluster::new(Quorum::empty(1)))
    }

    async fn open(&self, node_id: BrokerId) -> Arc<dyn MetadataStore> {
        Arc::new(self.0.open(node_id))
    }

    fn supports(&self, ability: Ability) -> bool {
        match ability {
            Ability::LoseCommitReply
            | Ability::LoseCommitRequest
            | Ability::RefuseCommit
            | Ability::FollowLeadership => true,
            // As in the real one; and voters that do not lead are not modelled.
            Ability::LoseClaimReply
            | Ability::ExpireSession
            | Ability::ForeignEdit
            | Ability::ForeignEditDuringLoad
            | Ability::ConditionalElections
            | Ability::HandOver
            | Ability::KillServer => false,
        }
    }

    async fn inject(&self, fault: Fault) {
        match fault {
            Fault::LoseCommitReply(node_id) => self.0.fail_commit(node_id, CommitFault::LoseReply),
            Fault::LoseCommitRequest(node_id) => self.0.fail_commit(node_id, CommitFault::LoseRequest),
            Fault::RefuseCommit(node_id) => self.0.fail_commit(node_id, CommitFault::Refuse),
            other => unreachable!("not supported: {other:?}"),
        }
    }

    async fn depose(&self, active_controller: BrokerId) -> BrokerId {
        let next = active_controller % 3 + 1;
        self.0.elect(next);
        next
    }

    fn oversize_bytes(&self) -> usize {
        kedge_raft::limits::ENTRY_SIZE_BYTES_MAX
    }
}

contract_suite!(Simulated);
