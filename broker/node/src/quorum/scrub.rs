//! Scrub (`kedge_protocol::scrub`) on the controller listener. The controller's files count as one replica.

use std::future::ready;

use kedge_controller_shell::api::quorum::METADATA_TOPIC;
use kedge_metadata_store::handover::VoterMode;
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::ApiTable,
};
use kedge_protocol::{
    ErrorCode,
    scrub::{Action, DamagedRange, ReplicaStatus, ScrubRequest, ScrubResponse},
};
use kedge_raft::{DamagedFile, RaftNode};

/// `process_id` has to change with each start.
pub(crate) fn serve(apis: &mut ApiTable, raft: RaftNode, process_id: i64) {
    apis.serve(0..=0, move |context, request: ScrubRequest| {
        ready(ScrubResponse { process_id, ..answer(&raft, &context, request.action()) }.into())
    });
}

/// A controller repairs whatever it can, and has nothing to give up, so every action that changes something starts a scrub.
fn answer(raft: &RaftNode, context: &RequestContext, action: Action) -> ScrubResponse {
    let operation = match action {
        _ if context.would_authorize(Operation::ClusterAction, Resource::Cluster) => Operation::ClusterAction,
        Action::Describe | Action::CanLead => Operation::Describe,
        Action::Start | Action::Repair | Action::AcceptLoss => Operation::Alter,
    };
    if !context.authorize(operation, Resource::Cluster) {
        return ScrubResponse { error_code: ErrorCode::CLUSTER_AUTHORIZATION_FAILED.0, ..Default::default() };
    }
    let is_passive = matches!(raft.status().mode, VoterMode::Passive { .. });
    let status = if matches!(action, Action::Describe | Action::CanLead) {
        raft.scrubs().status()
    } else {
        raft.scrubs().request()
    };
    let range = |DamagedFile { path, problem }: &DamagedFile| DamagedRange {
        start_offset: -1,
        end_offset: -1,
        problem: format!("{}: {problem}", path.display()),
    };
    let replica = ReplicaStatus {
        topic: METADATA_TOPIC.to_owned(),
        is_offline: is_passive,
        size_bytes: status.size_bytes as i64,
        pending_bytes: if status.is_pending() && !is_passive { status.size_bytes as i64 } else { -1 },
        repairs: status.repaired_count as i64,
        damage: status.damage.iter().map(range).collect(),
        ..Default::default()
    };
    ScrubResponse { replicas: vec![replica], ..Default::default() }
}
