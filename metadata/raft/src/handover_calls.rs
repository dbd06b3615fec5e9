//! The requests that Kedge voters send to each other during a handover, in either mode.

use std::time::Duration;

use kedge_metadata_state::{MetadataLogId, voters::VoterSet};
use serde::de::DeserializeOwned;
use tokio::task::JoinSet;

use crate::{
    config::Environment,
    generation::Generation,
    other_logs::SendersLog,
    rpc::{self, Address, Directories, HandoverRpc},
    transport::{RaftRpc, Target, TransportError},
};

/// Why a request to another Kedge voter has failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    #[error(transparent)]
    Transport(#[from] TransportError),
    /// The voter has refused it, or its answer cannot be read.
    #[error("{0}")]
    Refused(String),
}

pub(crate) async fn call_voter<T: DeserializeOwned>(
    environment: &Environment,
    to: &Target,
    generation: Generation,
    request: HandoverRpc,
    timeout: Duration,
) -> Result<T, CallError> {
    let config = &environment.config;
    let address = Address {
        cluster_id: config.cluster_id.clone(),
        from: config.node_id,
        to: to.peer.node_id,
        generation,
        directories: to.directory_id.map(|to| Directories { from: config.directory_id, to }),
        senders_log: SendersLog::NotStated,
    };
    let request = rpc::json_request(&address, &request);
    let answer = environment.transport.call(&to.peer, RaftRpc::Handover, request, timeout).await?;
    rpc::read_answer(answer).map_err(|error| CallError::Refused(error.problem))
}

/// Tells the other Kedge voters that the seal is committed, and waits briefly until they are passive.
pub(crate) async fn announce_seal(
    environment: &Environment,
    generation: i32,
    dynamic_voters: Option<&VoterSet>,
    log_id: Option<MetadataLogId>,
) {
    let generation = Generation::new(generation, dynamic_voters.is_some());
    let mut calls = JoinSet::new();
    for to in environment.config.other_voters(dynamic_voters).into_values() {
        let environment = environment.clone();
        let timeout = environment.config.timeouts.heartbeat;
        let log_id = log_id.clone();
        calls.spawn(async move {
            // The request has no place for the ID, and a recovered quorum may have the same generation.
            if let Some(id) = log_id
                && environment.transport.lacks_log(&to.peer, &id, timeout).await?
            {
                return Ok(());
            }
            call_voter(&environment, &to, generation, HandoverRpc::Sealed, timeout).await
        });
    }
    // A voter that was not reached is told again for as long as there is no leader.
    calls.join_all().await;
}
