//! The requests that Kedge voters send to each other during a handover, in either mode.

use std::time::Duration;

use kedge_metadata_state::MetadataLogId;
use tokio::task::JoinSet;

use crate::{
    config::Environment,
    other_logs::SendersLog,
    rpc::{self, Address, HandoverRpc},
    transport::{Peer, RaftRpc},
};

pub(crate) async fn call_voter(
    environment: &Environment,
    to: i32,
    generation: i32,
    request: HandoverRpc,
    timeout: Duration,
) -> Result<(), String> {
    let config = &environment.config;
    let address = Address {
        cluster_id: config.cluster_id.clone(),
        from: config.node_id,
        to,
        generation,
        directories: None,
        senders_log: SendersLog::NotStated,
    };
    let request = rpc::json_request(&address, &request);
    let answer = environment.transport.call(&Peer::static_voter(to), RaftRpc::Handover, request, timeout).await;
    let answer = rpc::read_answer::<()>(answer.map_err(|error| error.to_string())?);
    answer.map_err(|error| error.problem)
}

/// Tells the other Kedge voters that the seal is committed, and waits briefly until they are passive.
pub(crate) async fn announce_seal(environment: &Environment, generation: i32, log_id: Option<MetadataLogId>) {
    let mut calls = JoinSet::new();
    for to in environment.config.other_voters() {
        let environment = environment.clone();
        let timeout = environment.config.timeouts.heartbeat;
        let log_id = log_id.clone();
        calls.spawn(async move {
            // The request has no place for the ID, and a recovered quorum may have the same generation.
            if let Some(id) = log_id
                && environment.transport.lacks_log(to, &id, timeout).await.map_err(|error| error.to_string())?
            {
                return Ok(());
            }
            call_voter(&environment, to, generation, HandoverRpc::Sealed, timeout).await
        });
    }
    // A voter that was not reached is told again for as long as there is no leader.
    calls.join_all().await;
}
