//! The requests and responses of the group coordinator. Pure.

use std::collections::BTreeMap;

use bytes::Bytes;
use kedge_metadata_state::image::TopicsImage;
use kedge_protocol::ErrorCode;
use kedge_replica::Guard;

use super::{
    consumer::{BeatReply, Refusal},
    group::{CommittedOffset, GroupState, TopicPartition},
    streams::StreamsReply,
};
use crate::machine::Producer;

/// A JoinGroup request of any version.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct JoinRequest {
    /// The group.
    pub group_id: String,
    /// Empty for a member that has none yet.
    pub member_id: String,
    /// Its instance id, if static.
    pub group_instance_id: Option<String>,
    /// The member id to give out if the request brings none.
    pub fresh_member_id: String,
    /// From the request header.
    pub client_id: String,
    /// With a leading `/`.
    pub client_host: String,
    /// How long the member may stay silent.
    pub session_timeout_ms: i32,
    /// How long it may take to rejoin.
    pub rebalance_timeout_ms: i32,
    /// `consumer` or another.
    pub protocol_type: String,
    /// With metadata, the preferred one first.
    pub protocols: Vec<(String, Bytes)>,
    /// KIP-394 (v4+): a member without an id gets one and must come back with it.
    pub requires_known_member_id: bool,
    /// KIP-814 (v9+): a static leader that has started again can be told that it leads, and is not to assign.
    pub can_skip_assignment: bool,
    /// The cluster's topics, which the coordinator assigns in a group of the consumer protocol.
    pub topics: TopicsImage,
}

/// A member as the leader of a group sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinedMember {
    /// Its id.
    pub member_id: String,
    /// Its instance id, if static.
    pub group_instance_id: Option<String>,
    /// Its metadata for the elected protocol.
    pub metadata: Bytes,
}

/// The answer to JoinGroup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinReply {
    /// The error, or NONE.
    pub error: ErrorCode,
    /// −1 with an error.
    pub generation_id: i32,
    /// None with an error.
    pub protocol_type: Option<String>,
    /// None with an error.
    pub protocol_name: Option<String>,
    /// Member id of the leader.
    pub leader: String,
    /// The member's id.
    pub member_id: String,
    /// For the leader alone.
    pub members: Vec<JoinedMember>,
    /// The leader must not compute a new assignment.
    pub skip_assignment: bool,
}

impl JoinReply {
    /// A refusal.
    pub fn refused(error: ErrorCode, member_id: &str) -> JoinReply {
        JoinReply {
            error,
            generation_id: -1,
            protocol_type: None,
            protocol_name: None,
            leader: String::new(),
            member_id: member_id.to_owned(),
            members: Vec::new(),
            skip_assignment: false,
        }
    }
}

/// SyncGroup.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SyncRequest {
    /// The group.
    pub group_id: String,
    /// The generation the member joined.
    pub generation_id: i32,
    /// The member.
    pub member_id: String,
    /// Its instance id, if static.
    pub group_instance_id: Option<String>,
    /// v5+: must be the group's.
    pub protocol_type: Option<String>,
    /// v5+: must be the generation's.
    pub protocol_name: Option<String>,
    /// From the leader: assignment by member id.
    pub assignments: BTreeMap<String, Bytes>,
}

/// The answer to SyncGroup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncReply {
    /// The error, or NONE.
    pub error: ErrorCode,
    /// None with an error.
    pub protocol_type: Option<String>,
    /// None with an error.
    pub protocol_name: Option<String>,
    /// Empty with an error.
    pub assignment: Bytes,
}

impl SyncReply {
    /// A refusal.
    pub fn refused(error: ErrorCode) -> SyncReply {
        SyncReply { error, protocol_type: None, protocol_name: None, assignment: Bytes::new() }
    }
}

/// OffsetCommit and TxnOffsetCommit; partitions that do not exist have been sorted out.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CommitRequest {
    /// The group; may be empty.
    pub group_id: String,
    /// Negative for a consumer that assigns itself.
    pub generation_id: i32,
    /// Empty for a consumer that assigns itself.
    pub member_id: String,
    /// Its instance id, if static.
    pub group_instance_id: Option<String>,
    /// OffsetCommit before v9, which no member of the consumer protocol may use.
    pub is_before_epochs: bool,
    /// A member of a group that does not exist gets GROUP_ID_NOT_FOUND instead of ILLEGAL_GENERATION.
    pub reports_missing_group: bool,
    /// The transaction with which the offsets count.
    pub transaction: Option<(Producer, Option<Guard>)>,
    /// What to commit.
    pub offsets: Vec<(TopicPartition, CommittedOffset)>,
}

/// An answer to a parked request.
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// To JoinGroup.
    Join(JoinReply),
    /// To SyncGroup.
    Sync(SyncReply),
    /// To ConsumerGroupHeartbeat and ShareGroupHeartbeat.
    Beat(Result<BeatReply, Refusal>),
    /// To a change of a share group's states.
    Share(Result<(), Refusal>),
    /// To StreamsGroupHeartbeat.
    Streams(Result<Box<StreamsReply>, Refusal>),
    /// To OffsetCommit: a code for each offset, in the request's order.
    Commit(Vec<ErrorCode>),
    /// To a marker.
    Mark(Result<(), ErrorCode>),
    /// To DeleteGroups.
    Delete(ErrorCode),
    /// To OffsetDelete: a code for each partition, in the request's order, or one for the group.
    DeleteOffsets(Result<Vec<ErrorCode>, ErrorCode>),
}

/// One group as ListGroups shows it.
#[derive(Clone, Debug, PartialEq)]
pub struct GroupListing {
    /// Its id.
    pub group_id: String,
    /// `classic`, `consumer`, `share` or `streams`.
    pub group_type: &'static str,
    /// Empty if none.
    pub protocol_type: String,
    /// Its state.
    pub state: GroupState,
}

/// One group as DescribeGroups shows it.
#[derive(Clone, Debug, PartialEq)]
pub struct GroupDescription {
    /// State name.
    pub state: GroupState,
    /// Empty if none.
    pub protocol_type: String,
    /// Only when stable.
    pub protocol_name: String,
    /// Members; metadata only when stable.
    pub members: Vec<MemberDescription>,
}

/// One member as DescribeGroups shows it.
#[derive(Clone, Debug, PartialEq)]
pub struct MemberDescription {
    /// Its id.
    pub member_id: String,
    /// Its instance id, if static.
    pub group_instance_id: Option<String>,
    /// Its client id.
    pub client_id: String,
    /// Its address, with a leading `/`.
    pub client_host: String,
    /// Metadata for the group's protocol.
    pub metadata: Bytes,
    /// Its assignment.
    pub assignment: Bytes,
}
