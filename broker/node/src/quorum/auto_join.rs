//! `controller.quorum.auto.join.enable`: a controller that observes a dynamic quorum asks to become a voter.
//!
//! As in Apache Kafka, it sends the same requests as an operator, so it works under a leader of either program. If a voter has its node ID
//! and another directory, it first asks for the removal of that one.

use std::{sync::Arc, time::Duration};

use kedge_config::KafkaConfig;
use kedge_controller_shell::api::quorum::METADATA_TOPIC;
use kedge_metadata_state::voters::Voter;
use kedge_net::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
};
use kedge_protocol::{
    ErrorCode, Uuid,
    messages::{
        AddRaftVoterRequest, DescribeQuorumRequest, RemoveRaftVoterRequest,
        add_raft_voter_request::Listener,
        describe_quorum_request::{PartitionData, TopicData},
    },
};
use kedge_raft::RaftNode;
use tokio::task::JoinHandle;
use tracing::{debug, info, warn};

use super::voters::own_endpoint;

const INTERVAL: Duration = Duration::from_secs(1);
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(2);
/// The first version of DescribeQuorum with directory IDs.
const DESCRIBE_VERSION: i16 = 2;
/// How long the leader may wait for this controller to catch up.
const CHANGE_TIMEOUT_MS: i32 = 20_000;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Starts the task, if the configuration asks for it.
pub(crate) fn start(
    config: &Arc<KafkaConfig>,
    connector: SharedConnector,
    raft: &RaftNode,
    cluster_id: &str,
    directory_id: Uuid,
) -> Option<JoinHandle<()>> {
    let endpoint = own_endpoint(config).filter(|_| config.controller_quorum_auto_join_enable)?;
    let own = Voter { id: config.node_id, directory_id, endpoint };
    Some(tokio::spawn(keep_joined(config.clone(), connector, raft.clone(), cluster_id.to_owned(), own)))
}

async fn keep_joined(
    config: Arc<KafkaConfig>,
    connector: SharedConnector,
    raft: RaftNode,
    cluster_id: String,
    own: Voter,
) {
    let mut last_refusal = None;
    while raft.stopped().is_none() {
        tokio::time::sleep(INTERVAL).await;
        if raft.is_voter() {
            continue;
        }
        let known = raft.dynamic_voters().into_iter().flat_map(|voters| voters.addresses().into_values());
        for address in known.chain(config.controller_quorum_bootstrap_servers.iter().cloned()) {
            match ask(&connector, &address, &cluster_id, &own).await {
                Ok(Outcome::NotLeader) => continue,
                Ok(Outcome::Done) => last_refusal = None,
                Ok(Outcome::Refused(refusal)) => {
                    if last_refusal.replace(refusal.clone()).as_ref() != Some(&refusal) {
                        warn!("this controller cannot join the voters yet: {refusal}");
                    }
                }
                Err(error) => {
                    debug!(%error, address, "cannot ask a controller for the voters");
                    continue;
                }
            }
            break;
        }
    }
}

/// What has come of asking a controller.
enum Outcome {
    NotLeader,
    Done,
    Refused(String),
}

/// Takes the next step, if this address is the leader's. Only the leader is believed, because a controller that copies the log passes the
/// voters of earlier times.
async fn ask(
    connector: &SharedConnector,
    address: &str,
    cluster_id: &str,
    own: &Voter,
) -> Result<Outcome, ClientError> {
    let mut connection = NodeConnection::connect(connector, address, "auto-join", DESCRIBE_TIMEOUT).await?;
    let topic = TopicData { topic_name: METADATA_TOPIC.to_owned(), partitions: vec![PartitionData::default()] };
    let described =
        connection.call(DESCRIBE_VERSION, &DescribeQuorumRequest { topics: vec![topic] }, DESCRIBE_TIMEOUT).await?;
    let mut partitions = described.topics.into_iter().flat_map(|topic| topic.partitions);
    let Some(quorum) = partitions.find(|partition| partition.error_code == ErrorCode::NONE.0) else {
        return Ok(Outcome::NotLeader);
    };
    let cluster_id = Some(cluster_id.to_owned());
    let (error_code, message) = match quorum.current_voters.iter().find(|voter| voter.replica_id == own.id) {
        Some(voter) if voter.replica_directory_id == own.directory_id => return Ok(Outcome::Done),
        Some(former) => {
            let voter_directory_id = former.replica_directory_id;
            let request = RemoveRaftVoterRequest { cluster_id, voter_id: own.id, voter_directory_id };
            let response = connection.call(0, &request, REQUEST_TIMEOUT).await?;
            (response.error_code, response.error_message)
        }
        None => {
            let endpoint = own.endpoint.clone();
            let request = AddRaftVoterRequest {
                cluster_id,
                timeout_ms: CHANGE_TIMEOUT_MS,
                voter_id: own.id,
                voter_directory_id: own.directory_id,
                listeners: vec![Listener { name: endpoint.listener_name, host: endpoint.host, port: endpoint.port }],
                ack_when_committed: true,
            };
            let response = connection.call(0, &request, REQUEST_TIMEOUT).await?;
            (response.error_code, response.error_message)
        }
    };
    if error_code != ErrorCode::NONE.0 {
        return Ok(Outcome::Refused(format!("{}: {}", ErrorCode(error_code), message.unwrap_or_default())));
    }
    info!("the leader has changed the voters, as controller.quorum.auto.join.enable asks");
    Ok(Outcome::Done)
}
