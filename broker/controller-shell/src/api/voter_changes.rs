//! AddRaftVoter (80) and RemoveRaftVoter (81), on the leader of a dynamic quorum (KIP-853).
//!
//! Kafka refuses to add a controller that has not caught up. Here the request waits for that, within its timeout. The response always
//! follows the commit, which a sender that does not ask for that (`AckWhenCommitted`) cannot tell from a slow leader.

use std::{sync::Arc, time::Duration};

use kedge_metadata_state::voters::{Voter, VoterEndpoint};
use kedge_metadata_store::voter_change::{VoterChange, VoterChangeError};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{AddRaftVoterRequest, AddRaftVoterResponse, RemoveRaftVoterRequest, RemoveRaftVoterResponse},
};

use super::{admin::Refusable, quorum::Quorum};

/// Below the default `request.timeout.ms` of clients and forwarding brokers, so that they get the reason for a failure.
pub(super) const CHANGE_TIMEOUT_MAX: Duration = Duration::from_secs(20);

impl Refusable for AddRaftVoterRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> AddRaftVoterResponse {
        AddRaftVoterResponse { error_code: error.0, error_message: Some(message.to_owned()), ..Default::default() }
    }
}

impl Refusable for RemoveRaftVoterRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> RemoveRaftVoterResponse {
        RemoveRaftVoterResponse { error_code: error.0, error_message: Some(message.to_owned()), ..Default::default() }
    }
}

async fn change_voters<R: Refusable<Response: Default>>(
    quorum: &dyn Quorum,
    context: &RequestContext,
    request: &R,
    cluster_id: Option<&str>,
    change: Result<VoterChange, VoterChangeError>,
    timeout: Duration,
) -> R::Response {
    if !context.authorize(Operation::Alter, Resource::Cluster) {
        return request.refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "not authorized");
    }
    if let Some(other) = cluster_id.filter(|cluster_id| *cluster_id != quorum.cluster_id()) {
        let why = format!("the request is for cluster {other:.255}, but this is cluster {}", quorum.cluster_id());
        return request.refused(ErrorCode::INCONSISTENT_CLUSTER_ID, &why);
    }
    let changed = async { quorum.change_voters(change?, timeout).await };
    changed.await.map_or_else(|error| request.refused(error.error_code(), &error.to_string()), |()| Default::default())
}

/// Brokers look a voter up by listener name, so the new one must have the leader's. Its other listeners are not recorded.
fn new_voter(quorum: &dyn Quorum, request: &AddRaftVoterRequest) -> Result<Voter, VoterChangeError> {
    let leader = quorum.describe().leader.leader_id.and_then(|leader_id| quorum.endpoint(leader_id));
    let (listener_name, _, _) = leader.ok_or(VoterChangeError::NotLeader)?;
    let listener = request.listeners.iter().find(|listener| listener.name.eq_ignore_ascii_case(&listener_name));
    let missing = || VoterChangeError::Invalid(format!("the new controller has no listener named {listener_name}"));
    let listener = listener.ok_or_else(missing)?;
    let endpoint = VoterEndpoint { listener_name, host: listener.host.clone(), port: listener.port };
    Ok(Voter { id: request.voter_id, directory_id: request.voter_directory_id, endpoint })
}

pub(crate) async fn add_raft_voter(
    quorum: Arc<dyn Quorum>,
    context: RequestContext,
    request: AddRaftVoterRequest,
) -> Answer<AddRaftVoterResponse> {
    let change = new_voter(&*quorum, &request).map(VoterChange::Add);
    let timeout = Duration::from_millis(request.timeout_ms.max(0).unsigned_abs().into()).min(CHANGE_TIMEOUT_MAX);
    change_voters(&*quorum, &context, &request, request.cluster_id.as_deref(), change, timeout).await.into()
}

pub(crate) async fn remove_raft_voter(
    quorum: Arc<dyn Quorum>,
    context: RequestContext,
    request: RemoveRaftVoterRequest,
) -> Answer<RemoveRaftVoterResponse> {
    let change = Ok(VoterChange::Remove { id: request.voter_id, directory_id: request.voter_directory_id });
    change_voters(&*quorum, &context, &request, request.cluster_id.as_deref(), change, CHANGE_TIMEOUT_MAX).await.into()
}
