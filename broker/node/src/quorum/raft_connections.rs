//! The connections between voters: Kedge's RPCs under a private API key, and Kafka's Raft protocol during a handover.

mod kafka_requests;

use std::{collections::BTreeMap, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use kedge_cluster::log_id_api;
use kedge_metadata_state::{BrokerId, MetadataLogId, Uuid, voters::VoterEndpoint};
use kedge_net::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
    context::RequestContext,
    dispatch::InvalidRequest,
    old_kedge,
};
use kedge_protocol::private_messages::{RaftRequest, RaftResponse};
use kedge_raft::{KafkaRequest, KafkaResponse, Peer, RaftNode, RaftRpc, RaftTransport, Target, TransportError};
use parking_lot::Mutex;

use self::kafka_requests::Sender;

/// Passes another voter's request to the Raft node.
pub(crate) async fn handle_raft_rpc(
    node: RaftNode,
    context: RequestContext,
    RaftRequest { kind, message }: RaftRequest,
) -> Result<RaftResponse, InvalidRequest> {
    if let Err(old) = old_kedge::check_sender(&context) {
        return Ok(RaftResponse { message: kedge_raft::refused(&format!("the sender is refused: {old}")) });
    }
    let rpc = rpc_of_kind(kind).ok_or_else(|| InvalidRequest(format!("Raft RPC of unknown kind {kind}")))?;
    Ok(RaftResponse { message: node.handle_rpc(rpc, message).await })
}

/// The field `Kind` of a [`RaftRequest`]. A pulse is an append to its receiver.
fn kind_of(rpc: RaftRpc) -> i8 {
    match rpc {
        RaftRpc::Append | RaftRpc::Pulse => 0,
        RaftRpc::Vote => 1,
        RaftRpc::Snapshot => 2,
        RaftRpc::Handover => 3,
        RaftRpc::Reconfiguration => 4,
    }
}

fn rpc_of_kind(kind: i8) -> Option<RaftRpc> {
    let received = [RaftRpc::Append, RaftRpc::Vote, RaftRpc::Snapshot, RaftRpc::Handover, RaftRpc::Reconfiguration];
    received.into_iter().find(|rpc| kind_of(*rpc) == kind)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Purpose {
    Kedge(RaftRpc),
    Kafka,
}

/// One connection per voter and purpose, so that a heartbeat never waits behind a snapshot.
pub(crate) struct RaftConnections {
    connector: SharedConnector,
    sender: Sender,
    voters: BTreeMap<BrokerId, String>,
    /// A call removes its connection from this map. A cancelled call therefore leaves no connection with an unread response, and no call
    /// waits for another that hangs.
    idle: Mutex<BTreeMap<(Peer, Purpose), NodeConnection>>,
}

fn failed(target: BrokerId, timeout: Duration) -> impl Fn(ClientError) -> TransportError {
    move |error| match error {
        ClientError::TimedOut(_) => TransportError::TimedOut { target, timeout },
        error => TransportError::Unreachable { target, problem: error.to_string() },
    }
}

impl RaftConnections {
    pub(crate) fn new(
        connector: SharedConnector,
        (node_id, directory_id): (BrokerId, Uuid),
        endpoint: Option<VoterEndpoint>,
        cluster_id: &str,
        voters: &BTreeMap<BrokerId, String>,
    ) -> RaftConnections {
        let sender = Sender { node_id, cluster_id: cluster_id.to_owned(), directory_id, endpoint };
        RaftConnections { connector, sender, voters: voters.clone(), idle: Mutex::default() }
    }

    async fn take(&self, peer: &Peer, purpose: Purpose, timeout: Duration) -> Result<NodeConnection, TransportError> {
        let kept = self.idle.lock().remove(&(peer.clone(), purpose));
        if let Some(connection) = kept {
            return Ok(connection);
        }
        let unreachable = |problem: String| TransportError::Unreachable { target: peer.node_id, problem };
        let address = peer.address.as_ref().or_else(|| self.voters.get(&peer.node_id));
        let address = address.ok_or_else(|| unreachable("not in controller.quorum.voters".to_owned()))?;
        let client_id = format!("raft-{}", self.sender.node_id);
        let connected = NodeConnection::connect(&self.connector, address, &client_id, timeout).await;
        // The caller does not know the address of a static voter.
        connected.map_err(|error| {
            unreachable(if peer.address.is_some() { error.to_string() } else { format!("{address}: {error}") })
        })
    }

    fn keep(&self, peer: &Peer, purpose: Purpose, connection: NodeConnection) {
        self.idle.lock().insert((peer.clone(), purpose), connection);
    }
}

#[async_trait]
impl RaftTransport for RaftConnections {
    async fn call(
        &self,
        peer: &Peer,
        rpc: RaftRpc,
        request: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, TransportError> {
        let target = peer.node_id;
        let purpose = Purpose::Kedge(rpc);
        let mut connection = self.take(peer, purpose, timeout).await?;
        if connection.is_apache_voter(timeout).await.map_err(failed(target, timeout))? {
            self.keep(peer, purpose, connection);
            return Err(TransportError::ApacheKafka { target });
        }
        let request = RaftRequest { kind: kind_of(rpc), message: request };
        let response = connection.call(0, &request, timeout).await.map_err(failed(target, timeout))?;
        self.keep(peer, purpose, connection);
        Ok(response.message)
    }

    async fn call_kafka(
        &self,
        target: &Target,
        request: KafkaRequest,
        timeout: Duration,
    ) -> Result<KafkaResponse, TransportError> {
        let peer = &target.peer;
        let mut connection = self.take(peer, Purpose::Kafka, timeout).await?;
        let response =
            self.sender.send(&mut connection, target, request, timeout).await.map_err(failed(peer.node_id, timeout))?;
        self.keep(peer, Purpose::Kafka, connection);
        Ok(response)
    }

    async fn lacks_log(&self, peer: &Peer, id: &MetadataLogId, timeout: Duration) -> Result<bool, TransportError> {
        let mut connection = self.take(peer, Purpose::Kafka, timeout).await?;
        let response = log_id_api::ask(&mut connection, timeout).await.map_err(failed(peer.node_id, timeout))?;
        self.keep(peer, Purpose::Kafka, connection);
        Ok(response.is_some_and(|response| response.metadata_log_id.as_ref() != Some(id)))
    }
}

#[cfg(test)]
mod tests {
    use kedge_net::{
        connector::memory::MemoryNetwork,
        context::Operation,
        dispatch::ApiTable,
        listener::{self, ListenerShared, RunningListener},
    };
    use kedge_protocol::{
        ApiKey,
        messages::{VoteRequest, VoteResponse},
    };

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(5);

    /// Both programs list Vote. Kedge also lists its private API.
    fn start_voter(network: &MemoryNetwork, is_kedge: bool) -> RunningListener {
        let mut apis = ApiTable::new();
        apis.serve(0..=2, |_, _: VoteRequest| async { VoteResponse::default().into() });
        if is_kedge {
            apis.serve_private(ApiKey::KEDGE_RAFT, Operation::ClusterAction, |_, _| async {
                Ok(Bytes::from_static(b"yes"))
            });
        }
        let incoming = network.listen(([10, 0, 0, 2], 9093).into()).unwrap();
        listener::start(incoming, ListenerShared::for_test("CONTROLLER", apis)).unwrap()
    }

    #[test]
    fn the_kinds_of_rpc_are_read_as_in_0_2_0() {
        use RaftRpc::*;
        let expected = [None, Some(Append), Some(Vote), Some(Snapshot), Some(Handover), Some(Reconfiguration), None];
        assert_eq!([-1, 0, 1, 2, 3, 4, 5].map(rpc_of_kind), expected);
    }

    #[tokio::test(start_paused = true)]
    async fn a_voter_that_was_restarted_or_replaced_is_recognized_by_the_first_request() {
        let network = MemoryNetwork::new(|| Duration::from_millis(1));
        let voters = BTreeMap::from([(2, "10.0.0.2:9093".to_owned())]);
        let transport =
            RaftConnections::new(network.connector([10, 0, 0, 1].into()), (1, Uuid::ZERO), None, "cluster", &voters);
        for is_kedge in [true, true, false, true] {
            let voter = start_voter(&network, is_kedge);
            let answer =
                transport.call(&Peer::static_voter(2), RaftRpc::Vote, Bytes::from_static(b"ask"), TIMEOUT).await;
            let expected =
                if is_kedge { Ok(Bytes::from_static(b"yes")) } else { Err(TransportError::ApacheKafka { target: 2 }) };
            assert_eq!(answer, expected);
            voter.stop(TIMEOUT).await;
            // Let the closed connection reach this side.
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}
