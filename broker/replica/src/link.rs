//! The broker's requests to the active controller, with one interface for ZooKeeper mode and KRaft mode.
//!
//! `broker/cluster/src/controller_link` has the two implementations. A migration or a rollback replaces the link of a
//! running broker ([`crate::LinkCell`]).

pub(crate) mod isr;
mod none;

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
pub use kedge_controller::{
    leadership_transfer::Transfer,
    log_comparison::{Comparison, LogEnd, SenderLog, Verdict},
    producer_ids::ProducerIdBlock,
};
use kedge_metadata_state::{BrokerId, PartitionId, TopicId};
use kedge_metadata_store::{ConsumerPartition, Registration};
use kedge_net::context::RequestContext;
use kedge_protocol::{ErrorCode, Uuid};

pub use isr::{CommittedIsr, IsrChange, IsrReply};
pub use none::NoLink;

use crate::ImageCell;

/// How long the response to an admin request waits for this broker's image to show the change. It succeeds after that
/// time too, because the change is committed, and clients have to expect the same delay on other brokers.
pub const SHOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// Why the controller did not answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LinkError {
    /// No controller is known or reachable; try again.
    #[error("no controller can be reached: {0}")]
    Unavailable(String),
    /// The node is not the active controller; try again.
    #[error("the node that received the request is not the active controller")]
    NotController,
    /// The controller refused, with a Kafka code.
    #[error("the controller rejected the request: {}", .0.name())]
    Refused(ErrorCode),
    /// Another broker with this ID is registered in ZooKeeper, as the message says. A retry succeeds only after that
    /// one has stopped.
    #[error("{0}")]
    DuplicateBroker(String),
    /// ZooKeeper still has the registration of this broker's previous process. That lasts for one session timeout at
    /// most.
    #[error("{0}: waiting for the ZooKeeper session of this broker's previous process to expire")]
    FormerSelf(String),
    /// The request was sent and the answer lost.
    #[error("the outcome of the request is unknown: {0}")]
    Unknown(String),
}

/// A broker's heartbeat (BrokerHeartbeat, KIP-631). In ZooKeeper mode, the session shows that the broker is alive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heartbeat {
    /// Offset of the last metadata record the broker applied.
    pub current_metadata_offset: i64,
    /// It asks to stay fenced (not ready yet).
    pub want_fence: bool,
    /// It asks to be shut down.
    pub want_shut_down: bool,
    /// Log directories that failed since the last heartbeat.
    pub offline_log_dirs: Vec<Uuid>,
    /// Log directories that get no new replicas. None while the metadata has no place for them.
    pub cordoned_log_dirs: Option<Vec<Uuid>>,
    /// How many replicas have failed by themselves since the start. Only a ZooKeeper-mode controller is told this way.
    pub failed_replicas: u64,
}

/// The controller's answer to a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeartbeatReply {
    /// The broker has applied its own registration.
    pub is_caught_up: bool,
    /// It is fenced after this heartbeat.
    pub is_fenced: bool,
    /// It may stop now.
    pub should_shut_down: bool,
}

/// In which log directory a replica of this broker is (AssignReplicasToDirs, KIP-858).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DirectoryAssignment {
    /// The directory.
    pub directory_id: Uuid,
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition_id: PartitionId,
}

/// What a broker asks of the controller.
#[async_trait]
pub trait ControllerLink: Send + Sync + std::fmt::Debug {
    /// The broker that clients must send admin requests to; none while it is not known.
    fn controller_for_clients(&self) -> Option<BrokerId>;

    /// Whether every broker forwards admin requests, so that clients may send them to any broker.
    fn forwards(&self) -> bool {
        false
    }

    /// Registers this process; the broker epoch.
    async fn register(&self, registration: Registration) -> Result<i64, LinkError>;

    /// Sends a heartbeat with the present broker epoch.
    ///
    /// This is also how a broker requests a controlled shutdown, in both modes: it sets `want_shut_down`, and the reply
    /// says when it may stop. The ZooKeeper link translates such a heartbeat into a ControlledShutdown request (API key
    /// 7), and builds the reply from the response. There is deliberately no separate method, so that the broker's
    /// lifecycle is one state machine in both modes. If the metadata source switches during a shutdown, only the link
    /// changes, and the state machine continues as before.
    async fn heartbeat(&self, heartbeat: Heartbeat) -> Result<HeartbeatReply, LinkError>;

    /// Proposes ISRs; one reply per proposal, in order.
    async fn alter_partition(&self, changes: Vec<IsrChange>) -> Result<Vec<IsrReply>, LinkError>;

    /// Asks whether this broker may lead partitions of which it may have lost records; one verdict per comparison, in order.
    /// Apache Kafka refuses with UNSUPPORTED_VERSION.
    async fn compare_logs(&self, _comparisons: Vec<Comparison>) -> Result<Vec<Verdict>, LinkError> {
        Err(LinkError::Unavailable("this link has no controller".to_owned()))
    }

    /// Asks for other leaders of partitions that this broker cannot serve. Apache Kafka refuses with UNSUPPORTED_VERSION.
    async fn transfer_leadership(&self, _transfers: Vec<Transfer>) -> Result<(), LinkError> {
        Err(LinkError::Unavailable("this link has no controller".to_owned()))
    }

    /// Reports the log directories of this broker's replicas. ZooKeeper does not store them, so its link succeeds at
    /// once.
    async fn assign_directories(&self, _assignments: Vec<DirectoryAssignment>) -> Result<(), LinkError> {
        Ok(())
    }

    /// The offset that a group keeps in ZooKeeper (OffsetFetch version 0). In KRaft mode it is refused, as by Apache
    /// Kafka.
    async fn consumer_offset(&self, _partition: &ConsumerPartition) -> Result<Option<i64>, LinkError> {
        Err(LinkError::Refused(ErrorCode::UNSUPPORTED_VERSION))
    }

    /// Keeps it there (OffsetCommit version 0).
    async fn set_consumer_offset(&self, _partition: &ConsumerPartition, _offset: i64) -> Result<(), LinkError> {
        Err(LinkError::Refused(ErrorCode::UNSUPPORTED_VERSION))
    }

    /// A fresh block of producer ids.
    async fn allocate_producer_ids(&self) -> Result<ProducerIdBlock, LinkError>;

    /// Passes an admin request to whoever serves it in this mode. `body` is the request, encoded in
    /// `context.api_version`, and the result is the response body in that version.
    async fn admin(&self, context: &RequestContext, body: Bytes) -> Result<Bytes, LinkError>;

    /// Waits until this broker's image has all that the controller has decided by now. (In ZooKeeper mode [`ControllerLink::admin`]
    /// waits for that itself, unless it forwards the request.)
    async fn catch_up(&self, _image: &ImageCell) {}

    /// Creates topics in the name of a client that wants them (auto-creation): asks the controller, wherever it is. Bodies as in
    /// [`ControllerLink::admin`].
    async fn create_topics(&self, context: &RequestContext, body: Bytes) -> Result<Bytes, LinkError> {
        self.admin(context, body).await
    }

    /// Creates topics that this broker itself needs. That takes the broker's permissions, and not those of the client
    /// that it serves.
    async fn create_internal_topics(&self, context: &RequestContext, body: Bytes) -> Result<Bytes, LinkError> {
        self.create_topics(context, body).await
    }
}
