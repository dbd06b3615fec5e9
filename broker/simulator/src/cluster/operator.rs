//! What an operator does, over the network. Each task repeats its request until it has succeeded.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use kedge_migration::{
    decide::Command,
    node_api::{NodeReply, NodeRequest},
    rollback::RollbackCommand,
    state::MigrationState,
};
use kedge_net::{connector::SharedConnector, node_api};
use kedge_protocol::{
    ErrorCode,
    messages::{
        CreateTopicsRequest,
        create_topics_request::{CreatableReplicaAssignment, CreatableTopic},
    },
};
use tokio::time::sleep;

use super::VOTERS;
use crate::{
    client::{Client, TIMEOUT},
    plan::BROKERS,
    site::{CLUSTER_ID, CONTROLLER_PORT, address},
    witness::Witness,
};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Creates one topic for each broker to lead. Each has one partition, so that a change of another partition cannot tell a broker
/// about a topic that it has missed.
pub(super) async fn create_topics(mut client: Client, witness: Arc<Witness>, prefix: String) {
    let topic = |leader_index: usize| {
        let mut broker_ids = BROKERS.to_vec();
        broker_ids.rotate_left(leader_index);
        CreatableTopic {
            name: format!("{prefix}-led-by-{}", broker_ids[0]),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![CreatableReplicaAssignment { partition_index: 0, broker_ids }],
            ..Default::default()
        }
    };
    let topics = (0..BROKERS.len()).map(topic).collect();
    let request = CreateTopicsRequest { topics, timeout_ms: TIMEOUT.as_millis() as i32, validate_only: false };
    let exists = |error_code| matches!(ErrorCode(error_code), ErrorCode::NONE | ErrorCode::TOPIC_ALREADY_EXISTS);
    loop {
        let broker_id = client.any_broker();
        let response = client.ask(broker_id, 5, &request).await;
        if response.is_ok_and(|response| response.topics.iter().all(|topic| exists(topic.error_code))) {
            witness.tell(format_args!("the topics of {prefix} are created"));
            return witness.ends();
        }
        sleep(POLL_INTERVAL).await;
    }
}

pub(super) async fn migrate(connector: SharedConnector, witness: Arc<Witness>) {
    let command = Command::Start { without_brokers: BTreeSet::new() };
    carry_out(&connector, &witness, command, MigrationState::Prepared, MigrationState::Dual).await;
}

pub(super) async fn roll_back(connector: SharedConnector, witness: Arc<Witness>) {
    carry_out(
        &connector,
        &witness,
        Command::Rollback(RollbackCommand::default()),
        MigrationState::Dual,
        MigrationState::Prepared,
    )
    .await;
}

/// Gives the command whenever the migration is in the state `from`, until it is in the state `to`.
async fn carry_out(
    connector: &SharedConnector,
    witness: &Witness,
    command: Command,
    from: MigrationState,
    to: MigrationState,
) {
    let command = NodeRequest::Command { cluster_id: CLUSTER_ID.to_owned(), execute: true, command };
    let mut last_state = None;
    loop {
        if let Some((active, state)) = active_controller(connector).await {
            if last_state.replace(state.clone()).as_ref() != Some(&state) {
                witness.tell(format_args!("the migration is in the state {state}"));
            }
            if state == to {
                return witness.ends();
            }
            if state == from {
                let reply = node_api::call::<_, NodeReply>(connector, &active, &command, REQUEST_TIMEOUT).await;
                if let Ok(NodeReply::Refused { problems }) = reply {
                    let codes: Vec<_> = problems.iter().map(|problem| &problem.code).collect();
                    witness.tell(format_args!("the order is refused: {codes:?}"));
                }
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Its address, and the state that it reports.
async fn active_controller(connector: &SharedConnector) -> Option<(String, MigrationState)> {
    for voter_id in VOTERS {
        let voter = address(voter_id, CONTROLLER_PORT).to_string();
        let reply = node_api::call(connector, &voter, &NodeRequest::Status, REQUEST_TIMEOUT).await;
        if let Ok(NodeReply::Status(status)) = reply
            && status.is_active
        {
            return Some((voter, status.state));
        }
    }
    None
}
