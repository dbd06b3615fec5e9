//! The task by which a controller that is no voter follows a dynamic quorum that Apache Kafka leads.
//!
//! An Apache Kafka leader announces itself only to its voters, and adds a controller only after it has fetched the log. A controller that
//! finds no Kedge leader, but Apache Kafka at one of its bootstrap servers, therefore becomes passive. That is safe at any moment. If a Kedge
//! leader adds it later, it rejoins.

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
    let is_alone = || {
        let voter = modes.borrow().openraft();
        voter.is_some_and(|it| {
            it.is_dynamic() && !it.leadership.members().is_voter(config) && !it.elections.hears_leader()
        })
    };
    while !config.bootstrap_servers.is_empty() && modes.has_changed().is_ok() {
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
