//! The task by which a controller that is no voter follows a dynamic quorum that Apache Kafka leads.
//!
//! An Apache Kafka leader announces itself only to its voters, and adds a controller only after it has fetched the log. A controller that
//! finds no Kedge leader, but Apache Kafka at one of its bootstrap servers, therefore becomes passive. That is safe at any moment. If a Kedge
//! leader adds it later, it rejoins.

use std::sync::Arc;

use tokio::{
    sync::{mpsc, watch},
    time::sleep,
};

use super::supervisor::{Change, Command, request};
use crate::{
    config::Environment,
    generation::Generation,
    handover_calls::{CallError, call_voter},
    mode::Mode,
    rpc::HandoverRpc,
    transport::TransportError,
};

/// Runs until the supervisor has ended.
pub(crate) async fn follow_apache_kafka(
    environment: Environment,
    modes: watch::Receiver<Mode>,
    commands: mpsc::WeakSender<Command>,
) {
    let config = &environment.config;
    // The voter that runs, if it has no place in a quorum. A voter that has just rejoined looks like that until the leader's next request.
    let alone = || {
        let voter = modes.borrow().openraft()?;
        let is_voter = voter.leadership.members().is_voter(config);
        (voter.is_dynamic() && !is_voter && !voter.elections.hears_leader()).then(|| Arc::downgrade(&voter))
    };
    while !config.bootstrap_servers.is_empty() && modes.has_changed().is_ok() {
        let before = alone();
        let is_alone = || alone().zip(before.as_ref()).is_some_and(|(now, before)| now.ptr_eq(before));
        sleep(config.timeouts.silence).await;
        for server in config.bootstrap_targets() {
            if !is_alone() {
                break;
            }
            let timeout = config.timeouts.election;
            let asked = call_voter::<serde::de::IgnoredAny>(
                &environment,
                &server,
                Generation::default(),
                HandoverRpc::Report,
                timeout,
            );
            if matches!(asked.await, Err(CallError::Transport(TransportError::ApacheKafka { .. }))) && is_alone() {
                request(&commands, Change::FollowApacheKafka).await;
            }
        }
    }
}
