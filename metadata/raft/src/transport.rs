//! How voters reach each other: a trait the server implements on its controller listener. No socket here.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use kedge_metadata_state::{MetadataLogId, Uuid, voters::Voter};
use kedge_metadata_store::{LeaderAndEpoch, MetadataFetch, OffsetAndEpoch, handover::Candidacy};
use kedge_protocol::ErrorCode;

use crate::SnapshotChunk;

/// The kinds of RPC between voters. Bodies are opaque to the transport.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RaftRpc {
    /// Entries, or a heartbeat without any.
    Append,
    /// A heartbeat beside something that takes long: an [`RaftRpc::Append`] to whoever receives it, on a connection of its own.
    /// A follower's probes of its leader travel the same way.
    Pulse,
    /// A candidate asks for a vote.
    Vote,
    /// One chunk of a snapshot. Send these on a connection of their own: a heartbeat must not wait behind one.
    Snapshot,
    /// A step of a handover.
    Handover,
    /// A step of a change of the voters.
    Reconfiguration,
}

/// The controller that an RPC goes to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Peer {
    /// Its node ID, or [`Peer::ANY_NODE`].
    pub node_id: i32,
    /// `host:port`. None for a static voter, whose address is in `controller.quorum.voters`.
    pub address: Option<String>,
}

impl Peer {
    /// The node ID of a bootstrap server.
    pub const ANY_NODE: i32 = -1;

    /// A voter of a static quorum.
    pub fn static_voter(node_id: i32) -> Peer {
        Peer { node_id, address: None }
    }
}

/// The controller that a request is for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// Where it is.
    pub peer: Peer,
    /// None in a static quorum, and zero if it is not known.
    pub directory_id: Option<Uuid>,
}

impl Target {
    /// A member of a static or a dynamic quorum.
    pub fn member(node_id: i32, identity: Option<&Voter>) -> Target {
        identity.map_or(Target { peer: Peer::static_voter(node_id), directory_id: None }, Target::from)
    }

    /// Whichever directory that controller has.
    pub(crate) fn any_directory(peer: Peer) -> Target {
        Target { peer, directory_id: Some(Uuid::ZERO) }
    }

    /// Whichever controller answers at this address.
    pub(crate) fn any_node(address: &str) -> Target {
        Target::any_directory(Peer { node_id: Peer::ANY_NODE, address: Some(address.to_owned()) })
    }
}

impl From<&Voter> for Target {
    fn from(voter: &Voter) -> Target {
        let peer = Peer { node_id: voter.id, address: Some(voter.endpoint.address()) };
        Target { peer, directory_id: Some(voter.directory_id) }
    }
}

/// What a Kedge voter sends in Kafka's Raft protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KafkaRequest {
    /// Fetch, by a passive voter. It acknowledges everything before its offset.
    Fetch(MetadataFetch),
    /// FetchSnapshot, by a passive voter.
    FetchSnapshot {
        /// The sender's epoch.
        epoch: i32,
        /// The snapshot.
        snapshot_id: OffsetAndEpoch,
        /// The first byte to send.
        position: i64,
    },
    /// Vote, by a passive voter that has to pass its log on.
    Vote(Candidacy),
    /// BeginQuorumEpoch: the sender leads this epoch.
    BeginEpoch {
        /// The epoch.
        epoch: i32,
    },
    /// EndQuorumEpoch: the sender no longer leads this epoch.
    EndEpoch {
        /// The epoch.
        epoch: i32,
        /// The voter that should become a candidate at once.
        successor_id: i32,
    },
}

/// The response to a [`KafkaRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KafkaResponse {
    /// The leader according to the voter that responds.
    pub leader: LeaderAndEpoch,
    /// That leader's host and port, if the response to a fetch has them.
    pub leader_address: Option<(String, u16)>,
    /// The rest.
    pub body: KafkaBody,
}

/// See [`KafkaResponse`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KafkaBody {
    /// The partition's error code. BeginQuorumEpoch, EndQuorumEpoch and a refused Vote have nothing else.
    Code(ErrorCode),
    /// The voter grants its vote.
    VoteGranted,
    /// Batches from the fetch offset on. The last one may be incomplete.
    Records {
        /// The batches.
        records: Bytes,
        /// The leader's high watermark, or −1 while it does not know it.
        high_watermark: i64,
    },
    /// The logs diverge: this is where the epoch ends on the leader.
    Diverging(OffsetAndEpoch),
    /// The leader no longer has the fetch offset, and offers this snapshot.
    Snapshot(OffsetAndEpoch),
    /// A piece of a snapshot.
    SnapshotChunk(SnapshotChunk),
}

/// Why no answer came back.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// The voter cannot be reached; retry with a pause.
    #[error("controller {target} cannot be reached: {problem}")]
    Unreachable {
        /// The voter's node id.
        target: i32,
        /// What went wrong.
        problem: String,
    },
    /// No answer in time. The request may have been carried out.
    #[error("controller {target} did not respond within {timeout:?}")]
    TimedOut {
        /// The voter's node id.
        target: i32,
        /// The time it was given.
        timeout: Duration,
    },
    /// Nothing was sent, because the voter does not know Kedge's RPCs.
    #[error("controller {target} runs Apache Kafka")]
    ApacheKafka {
        /// The voter's node id.
        target: i32,
    },
}

/// Carries an RPC to a voter and its answer back.
#[async_trait]
pub trait RaftTransport: Send + Sync + 'static {
    /// Calls [`crate::RaftNode::handle_rpc`] on the node `target`. Dropped by the caller after `timeout`.
    async fn call(
        &self,
        target: &Peer,
        rpc: RaftRpc,
        request: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, TransportError>;

    /// Sends a request of Kafka's protocol to a voter of either kind. An error for the response as a whole is
    /// [`TransportError::Unreachable`].
    async fn call_kafka(
        &self,
        target: &Target,
        request: KafkaRequest,
        timeout: Duration,
    ) -> Result<KafkaResponse, TransportError>;

    /// Whether a controller says that its log does not have this ID. Apache Kafka cannot be asked.
    async fn lacks_log(&self, _target: &Peer, _id: &MetadataLogId, _timeout: Duration) -> Result<bool, TransportError> {
        Ok(false)
    }
}
