//! What a run must not show.

use std::{collections::BTreeSet, time::Duration};

use kedge_log::TopicPartition;
use kedge_metadata_state::{BrokerId, TopicId};
use kedge_protocol::ErrorCode;

use super::operator::Goal;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Problem {
    #[error("a task panics: {0}")]
    Panic(String),
    #[error("node {node_id} exits: {reason}")]
    Exit { node_id: BrokerId, reason: String },

    // Something does not finish.
    #[error("the operator does not reach the goal {0:?}")]
    GoalNotReached(Goal),
    #[error("{0} does not happen")]
    Missing(&'static str),
    #[error("a topic cannot be created")]
    CreationHangs,
    #[error("the deletion of topic {0} does not finish")]
    DeletionHangs(TopicId),
    #[error("broker {0} does not serve")]
    NotServing(BrokerId),
    #[error("broker {broker_id} lacks the replica or the current leader of {partition}")]
    StaleMetadata { broker_id: BrokerId, partition: TopicPartition },
    #[error("{0} lacks a leader or an in-sync replica, or its reassignment does not finish")]
    UnderReplicated(TopicPartition),

    // The quorum.
    #[error("two controllers lead in epoch {0}")]
    TwoLeaders(i32),
    #[error("controller {leader_id} still leads after {duration:?} without a majority")]
    LeaderWithoutMajority { leader_id: BrokerId, duration: Duration },
    #[error("a majority of the voters is connected, but has no leader")]
    NoLeader,
    #[error(
        "broker {broker_id} is in epoch {broker_epoch} of the metadata log, while controller {leader_id} leads in {leader_epoch}"
    )]
    BrokerMissesLeader { broker_id: BrokerId, broker_epoch: i32, leader_id: BrokerId, leader_epoch: i32 },

    // The two stores.
    #[error("the metadata log is authoritative, and a broker holds /controller")]
    TwoAuthorities,
    #[error("/controller_epoch falls to {0}")]
    ControllerEpochFalls(i32),
    #[error("broker {broker_id} is the controller in the outdated epoch {epoch}")]
    OutdatedController { broker_id: BrokerId, epoch: i32 },
    #[error("nodes {0:?} write to ZooKeeper in the same epoch")]
    TwoWriters(BTreeSet<BrokerId>),
    #[error("metadata is lost: {0}")]
    MetadataLost(String),
    #[error("the producer IDs from {0} are handed out twice")]
    ProducerIdsReused(i64),
    #[error("{0}")]
    StoresDiffer(String),
    #[error("the dual-write reports its own write as external: {0}")]
    OwnWriteIsExternal(String),

    // Kedge brokers.
    #[error("broker {broker_id} cannot switch its metadata source: {problem}")]
    SwitchRefused { broker_id: BrokerId, problem: String },
    #[error("broker {broker_id} is registered after an unclean stop, and has never left the ISR of {partition}")]
    InSyncAfterUncleanStop { broker_id: BrokerId, partition: TopicPartition },

    // Apache Kafka brokers.
    #[error("two controllers push in the controller epoch {0}")]
    PushEpochReused(i32),
    #[error("broker {broker_id} loses its log of {partition}, although it is in the ISR")]
    InSyncLogRemoved { broker_id: BrokerId, partition: TopicPartition },
    #[error("broker {broker_id} leads {partition} with outdated epochs")]
    OutdatedEpochs { broker_id: BrokerId, partition: TopicPartition },
    #[error("the heartbeat of broker {broker_id} is refused with {error}")]
    HeartbeatRefused { broker_id: BrokerId, error: ErrorCode },
}
