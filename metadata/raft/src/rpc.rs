//! The RPCs between voters.
//!
//! `broker/protocol/schemas/private/api_32000_raft.schema` defines their frame: a request is a [`RaftAddress`] and then a body, and a
//! response is a [`RaftAnswer`]. This module defines the bodies. Each JSON document and the chunk have a length of four bytes before them,
//! and no bytes may follow a body.
//!
//! ```text
//! append:          JSON {vote, prev_log_id, leader_commit, senders_log}, u32 count, entries as in the write-ahead log
//! vote:            JSON VoteRequest, with senders_log
//! snapshot:        JSON {vote, meta, offset, done, senders_log}, chunk
//! handover:        JSON HandoverRpc
//! reconfiguration: JSON ReconfigurationRpc
//! ```

use bytes::{BufMut, Bytes};
use kedge_metadata_state::{
    Uuid,
    voters::{Voter, VoterEndpoint},
};
use kedge_protocol::{
    Message,
    private_messages::{RaftAddress, RaftAnswer},
    wire::Decoder,
};
use openraft::{
    error::InstallSnapshotError,
    raft::{AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest},
};
use serde::{
    Deserialize, Serialize,
    de::{DeserializeOwned, IgnoredAny},
};

use crate::{
    codec::{CodecError, Reader, put_bytes, put_json},
    generation::Generation,
    other_logs::SendersLog,
    transport::RaftRpc,
    types::{LogId, SnapshotMeta, TypeConfig, Vote, raft_node_id},
    wal::frame::{put_entry, read_entry},
};

const FORMAT_WITH_GENERATION: i8 = 2;
const FORMAT_WITH_DIRECTORIES: i8 = 3;
/// The same fields. A take of a dynamic quorum has begun the generation.
const FORMAT_WITH_DYNAMIC_GENERATION: i8 = 4;
const ANSWERED: i8 = 0;
const REFUSED: i8 = 1;
/// The trailer of an answer, without which a leader of 0.2.0 would not expect probes from this voter.
const SENDS_PROBES: &[u8] = &[1];

/// Who sends a request to whom.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Address {
    pub(crate) cluster_id: String,
    pub(crate) from: i32,
    pub(crate) to: i32,
    /// The sender's generation: see [`kedge_metadata_store::handover`].
    pub(crate) generation: Generation,
    /// None if the sender's quorum is static, as far as it knows.
    pub(crate) directories: Option<Directories>,
    pub(crate) senders_log: SendersLog,
}

/// The directory IDs of both ends of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Directories {
    pub(crate) from: Uuid,
    /// Zero if the sender does not know it.
    pub(crate) to: Uuid,
}

/// What controllers tell each other to change the voters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ReconfigurationRpc {
    /// From the leader, before it makes the receiver a member. The answer is an [`Identity`].
    Identify,
    /// To any controller: the sender hears no leader, and wants to be a member at this endpoint. The answer is a [`JoinAnswer`].
    Join(Voter),
    /// To the leader: the sender is a member, and has started with this other endpoint. The answer is the result of the change.
    UpdateEndpoint(Voter),
    /// From the leader: it has resigned, so the election need not wait for a timeout.
    Resigned,
    /// To the new leader: the sender has resigned in order to be removed. The answer is the result of the removal.
    RemoveSender,
}

/// The answer to [`ReconfigurationRpc::Identify`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) directory_id: [u8; 16],
    pub(crate) generation: i32,
    /// It does not vote yet: see [`crate::newcomer`].
    pub(crate) is_newcomer: bool,
    /// The leader that it has recently heard, which may be itself.
    pub(crate) leader_id: Option<i32>,
    /// The voters in its log. Empty if it has no log of a dynamic quorum.
    pub(crate) voters: Vec<Voter>,
    /// The endpoint that it advertises.
    pub(crate) endpoint: Option<VoterEndpoint>,
}

/// The answer to [`ReconfigurationRpc::Join`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum JoinAnswer {
    Joined,
    AskLeader(Voter),
    NoLeader,
    Refused(String),
}

/// What Kedge's voters tell each other in a handover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum HandoverRpc {
    /// To the leader: the sender has stopped its openraft, and asks for a commit without it.
    CommitBarrier,
    /// The seal of the sender's generation is committed.
    Sealed,
    /// The sender has no leader. The answer is a [`kedge_metadata_store::take_back::Report`]. Kedge 0.2.0 refuses this request.
    Report,
}

#[derive(Serialize, Deserialize)]
struct AppendHead {
    vote: Vote,
    prev_log_id: Option<LogId>,
    leader_commit: Option<LogId>,
}

#[derive(Serialize, Deserialize)]
struct SnapshotHead {
    vote: Vote,
    meta: SnapshotMeta,
    offset: u64,
    done: bool,
}

#[derive(Serialize, Deserialize)]
struct WithSendersLog<T> {
    #[serde(flatten)]
    head: T,
    senders_log: SendersLog,
}

fn put_head(out: &mut Vec<u8>, address: &Address, head: impl Serialize) {
    put_json(out, &WithSendersLog { head, senders_log: address.senders_log.clone() });
}

/// Whoever reads the body reports it if that is not valid.
fn read_senders_log(body: Bytes) -> SendersLog {
    Reader(body).json::<WithSendersLog<IgnoredAny>>("request").map_or(SendersLog::NotStated, |it| it.senders_log)
}

fn put_address(address: &Address) -> Vec<u8> {
    let format = match address.directories {
        _ if address.generation.is_dynamic => FORMAT_WITH_DYNAMIC_GENERATION,
        Some(_) => FORMAT_WITH_DIRECTORIES,
        None => FORMAT_WITH_GENERATION,
    };
    let Directories { from, to } = address.directories.unwrap_or(Directories { from: Uuid::ZERO, to: Uuid::ZERO });
    let message = RaftAddress {
        format,
        cluster_id: address.cluster_id.clone().into(),
        from: address.from,
        to: address.to,
        generation: address.generation.number,
        from_directory_id: from,
        to_directory_id: to,
    };
    message.to_bytes(format.into()).expect("the format has every field that is set").into()
}

/// Reads the address off a request; the rest is the body.
pub(crate) fn read_address(request: Bytes) -> Result<(Address, Bytes), CodecError> {
    let mut input = Decoder::new(request);
    let [format] = input.peek().ok_or_else(|| CodecError::new("RPC address", "the request is empty"))?;
    let read = RaftAddress::decode(format.into(), &mut input).map_err(|error| CodecError::new("RPC address", error))?;
    let body = input.take_rest();
    let cluster_id = std::str::from_utf8(&read.cluster_id).map_err(|error| CodecError::new("RPC cluster ID", error))?;
    let directories = Directories { from: read.from_directory_id, to: read.to_directory_id };
    let address = Address {
        cluster_id: cluster_id.to_owned(),
        from: read.from,
        to: read.to,
        generation: Generation::new(read.generation, read.format >= FORMAT_WITH_DYNAMIC_GENERATION),
        directories: (read.format >= FORMAT_WITH_DIRECTORIES).then_some(directories),
        senders_log: read_senders_log(body.clone()),
    };
    Ok((address, body))
}

pub(crate) fn append_request(address: &Address, request: &AppendEntriesRequest<TypeConfig>) -> Bytes {
    let mut out = put_address(address);
    let head =
        AppendHead { vote: request.vote, prev_log_id: request.prev_log_id, leader_commit: request.leader_commit };
    put_head(&mut out, address, head);
    out.put_u32(request.entries.len() as u32);
    for entry in &request.entries {
        put_entry(&mut out, entry);
    }
    Bytes::from(out)
}

/// A follower's probe of its leader: an empty append in term 0, which no leader has.
pub(crate) fn probe_request(address: &Address) -> Bytes {
    let vote = Vote::new_committed(0, raft_node_id(address.from));
    append_request(address, &AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None })
}

pub(crate) fn is_probe(request: &AppendEntriesRequest<TypeConfig>) -> bool {
    request.vote.leader_id().term == 0
}

pub(crate) fn read_append(body: Bytes) -> Result<AppendEntriesRequest<TypeConfig>, CodecError> {
    let mut reader = Reader(body);
    let AppendHead { vote, prev_log_id, leader_commit } = reader.json("append request")?;
    let count = reader.u32("entry count")?;
    let mut entries = Vec::new();
    for _ in 0..count {
        entries.push(read_entry(&mut reader)?);
    }
    reader.end("append request")?;
    Ok(AppendEntriesRequest { vote, prev_log_id, leader_commit, entries })
}

pub(crate) fn vote_request(address: &Address, request: &VoteRequest<u64>) -> Bytes {
    let mut out = put_address(address);
    put_head(&mut out, address, request);
    Bytes::from(out)
}

pub(crate) fn read_vote(body: Bytes) -> Result<VoteRequest<u64>, CodecError> {
    let mut reader = Reader(body);
    let request = reader.json("vote request")?;
    reader.end("vote request")?;
    Ok(request)
}

pub(crate) fn snapshot_request(address: &Address, request: &InstallSnapshotRequest<TypeConfig>) -> Bytes {
    let mut out = put_address(address);
    let head =
        SnapshotHead { vote: request.vote, meta: request.meta.clone(), offset: request.offset, done: request.done };
    put_head(&mut out, address, head);
    put_bytes(&mut out, &request.data);
    Bytes::from(out)
}

pub(crate) fn read_snapshot(body: Bytes) -> Result<InstallSnapshotRequest<TypeConfig>, CodecError> {
    let mut reader = Reader(body);
    let SnapshotHead { vote, meta, offset, done } = reader.json("snapshot request")?;
    let data = reader.bytes("snapshot chunk")?.to_vec();
    reader.end("snapshot request")?;
    Ok(InstallSnapshotRequest { vote, meta, offset, data, done })
}

/// A [`HandoverRpc`] or a [`ReconfigurationRpc`].
pub(crate) fn json_request(address: &Address, request: &impl Serialize) -> Bytes {
    let mut out = put_address(address);
    put_json(&mut out, request);
    Bytes::from(out)
}

pub(crate) fn read_json<T: DeserializeOwned>(body: Bytes) -> Result<T, CodecError> {
    let mut reader = Reader(body);
    let request = reader.json("request")?;
    reader.end("request")?;
    Ok(request)
}

/// The term of the leader that sent a request to a voter that has refused all its entries, if it has committed an entry of that term.
pub(crate) fn committed_term(rpc: RaftRpc, body: Bytes) -> Result<Option<u64>, CodecError> {
    Ok(match rpc {
        RaftRpc::Append | RaftRpc::Pulse => {
            let head: AppendHead = Reader(body).json("append request")?;
            head.leader_commit.map(|commit| commit.leader_id.term).filter(|term| *term == head.vote.leader_id().term)
        }
        // Such a voter is sent a snapshot only when the leader has purged its own first entry.
        RaftRpc::Snapshot => Some(Reader(body).json::<SnapshotHead>("snapshot request")?.vote.leader_id().term),
        RaftRpc::Vote | RaftRpc::Handover | RaftRpc::Reconfiguration => None,
    })
}

/// An answer.
pub(crate) fn answered<T: Serialize>(answer: &T) -> Bytes {
    let body = serde_json::to_vec(answer).expect("an answer has string keys only").into();
    put_answer(&RaftAnswer { status: ANSWERED, body, trailer: Bytes::from_static(SENDS_PROBES) })
}

fn put_answer(answer: &RaftAnswer) -> Bytes {
    answer.to_bytes(0).expect("an answer is smaller than 2 GiB")
}

/// The answer to a leader's request that makes it step down, and stand again above this vote.
pub(crate) fn higher_vote(rpc: RaftRpc, vote: Vote) -> Bytes {
    match rpc {
        RaftRpc::Snapshot => answered(&Ok::<_, InstallSnapshotError>(InstallSnapshotResponse { vote })),
        _ => answered(&AppendEntriesResponse::HigherVote(vote)),
    }
}

/// The answer that refuses a request of another voter, and says why.
pub fn refused(problem: &str) -> Bytes {
    put_answer(&RaftAnswer { status: REFUSED, body: Bytes::copy_from_slice(problem.as_bytes()), trailer: Bytes::new() })
}

/// The refusal of a vote to a candidate that has been removed, and whose log ends before its removal.
pub(crate) fn not_a_voter() -> Bytes {
    refused("the candidate is not a voter")
}

/// The refusal of a voter whose log has been replaced by a recovered one, which has had a leader since.
pub(crate) fn superseded() -> Bytes {
    refused("the quorum was recovered without the sender")
}

/// Reads an answer; a refusal is an error with its reason.
pub(crate) fn read_answer<T: DeserializeOwned>(answer: Bytes) -> Result<T, CodecError> {
    let RaftAnswer { status, body, .. } =
        RaftAnswer::from_bytes(0, answer).map_err(|error| CodecError::new("RPC answer", error))?;
    match status {
        ANSWERED => serde_json::from_slice(&body).map_err(|error| CodecError::new("RPC answer", error)),
        REFUSED => Err(CodecError::new("refused", String::from_utf8_lossy(&body))),
        status => Err(CodecError::new("RPC status", format!("unknown value {status}"))),
    }
}

#[cfg(test)]
mod tests;
