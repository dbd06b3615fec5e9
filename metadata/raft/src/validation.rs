//! Checks of values from another voter or from a disk, before openraft sees them.
//!
//! openraft trusts its input: it panics on a request, an answer or a stored log that no correct voter produces, and a panic aborts the
//! process. [`crate::types::kafka_node_id`] and [`crate::types::raft_node_id`] rely on these checks too.

use openraft::{
    EntryPayload, Membership,
    raft::{AppendEntriesRequest, AppendEntriesResponse},
};

use crate::{
    codec::CodecError,
    types::{Entry, LogId, Member, StoredMembership, TypeConfig, Vote, leader_epoch_of},
};

type Checked = Result<(), CodecError>;

fn require(holds: bool, what: &'static str, problem: impl FnOnce() -> String) -> Checked {
    if holds { Ok(()) } else { Err(CodecError::new(what, problem())) }
}

fn node_id(what: &'static str, id: u64) -> Checked {
    require(i32::try_from(id).is_ok(), what, || format!("{id} is not a node ID"))
}

fn describe(id: LogId) -> String {
    format!("entry {} of term {}", id.index, id.leader_id.term)
}

/// An index must leave room for those after it.
pub(crate) fn log_id(what: &'static str, id: Option<LogId>) -> Checked {
    let index = id.map_or(0, |id| id.index);
    require(i64::try_from(index).is_ok(), what, || format!("the index {index} is out of range"))
}

/// Any vote, also one that was never given.
pub(crate) fn vote(vote: &Vote) -> Checked {
    let term = vote.leader_id().term;
    require(leader_epoch_of(term).is_some(), "vote", || {
        format!("Raft term {term} exceeds the largest Kafka leader epoch")
    })?;
    match vote.leader_id().voted_for() {
        Some(id) => node_id("vote", id),
        None => require(!vote.is_committed(), "vote", || "it is committed, but names no leader".to_owned()),
    }
}

/// The vote in a request of a candidate, or of a leader if `is_leader`.
pub(crate) fn senders_vote(own: &Vote, sender_id: i32, is_leader: bool) -> Checked {
    vote(own)?;
    require(own.leader_id().voted_for() == u64::try_from(sender_id).ok(), "vote", || {
        format!("{own} is not that of its sender, node {sender_id}")
    })?;
    require(own.is_committed() == is_leader, "vote", || match is_leader {
        true => format!("node {sender_id} acts as the leader of a term that it has not won"),
        false => format!("node {sender_id} asks for votes in a term that it has won"),
    })
}

/// Another voter's vote, given this voter's own: a term has only one leader.
pub(crate) fn others_vote(other: &Vote, own: &Vote) -> Checked {
    vote(other)?;
    let is_same_election = other.leader_id().term == own.leader_id().term && other.is_committed() && own.is_committed();
    require(!is_same_election || other == own, "vote", || {
        format!("{other} and {own} name two leaders of one term, so the voters' logs have different histories")
    })
}

pub(crate) fn membership(membership: &Membership<u64, Member>) -> Checked {
    for (id, member) in membership.nodes() {
        node_id("membership", *id)?;
        if let Some(identity) = &member.identity {
            require(u64::try_from(identity.id) == Ok(*id), "membership", || {
                format!("member {id} has the node ID {}", identity.id)
            })?;
        }
    }
    membership.voter_ids().try_for_each(|id| {
        require(membership.get_node(&id).is_some(), "membership", || format!("voter {id} is not a member"))
    })
}

/// The last entry and the last membership of a snapshot.
pub(crate) fn snapshot_position(last: Option<LogId>, members: &StoredMembership) -> Checked {
    log_id("snapshot", last)?;
    log_id("membership", *members.log_id())?;
    membership(members.membership())
}

pub(crate) fn entry(entry: &Entry) -> Checked {
    log_id("entry", Some(entry.log_id))?;
    match &entry.payload {
        EntryPayload::Membership(members) => membership(members),
        EntryPayload::Blank | EntryPayload::Normal(_) => Ok(()),
    }
}

/// Indexes are consecutive, and terms do not decrease.
pub(crate) fn succession(previous: Option<LogId>, next: LogId) -> Checked {
    let follows = match previous {
        Some(previous) => previous.index.checked_add(1) == Some(next.index) && previous < next,
        None => next.index == 0,
    };
    require(follows, "Raft log", || {
        let previous = previous.map_or("the start of the log".to_owned(), describe);
        format!("{} cannot follow {previous}", describe(next))
    })
}

/// All that can be checked without the receiver's log. [`entry`] is checked when an entry is decoded.
pub(crate) fn append_request(request: &AppendEntriesRequest<TypeConfig>, sender_id: i32) -> Checked {
    senders_vote(&request.vote, sender_id, true)?;
    log_id("previous entry", request.prev_log_id)?;
    log_id("committed entry", request.leader_commit)?;
    let mut last = request.prev_log_id;
    for entry in &request.entries {
        succession(last, entry.log_id)?;
        last = Some(entry.log_id);
    }
    let term = request.vote.leader_id().term;
    require(last.is_none_or(|last| last.leader_id.term <= term), "append request", || {
        format!("the leader of term {term} sends entries of a later term")
    })
}

/// Checks that entries which the current leader names can be in one log with the last one that this voter knows to be committed.
pub(crate) fn same_history(of_leader: impl IntoIterator<Item = LogId>, committed: Option<LogId>) -> Checked {
    let Some(committed) = committed else { return Ok(()) };
    of_leader.into_iter().try_for_each(|id| {
        require(id.index.cmp(&committed.index) == id.cmp(&committed), "Raft log", || {
            format!(
                "the leader has {}, but this voter has committed {}, so their logs have different histories. The other \
                 voters may have been formatted again, or restored from a backup. Keep this voter's directory, which \
                 may be the only copy of the cluster's metadata",
                describe(id),
                describe(committed)
            )
        })
    })
}

/// The answer to an append request.
pub(crate) fn append_response(
    response: &AppendEntriesResponse<u64>,
    request: &AppendEntriesRequest<TypeConfig>,
) -> Checked {
    let what = "append response";
    match response {
        AppendEntriesResponse::Success => Ok(()),
        AppendEntriesResponse::HigherVote(higher) => others_vote(higher, &request.vote),
        AppendEntriesResponse::Conflict => {
            require(request.prev_log_id.is_some(), what, || "a conflict at the start of the log".to_owned())
        }
        AppendEntriesResponse::PartialSuccess(_) => Err(CodecError::new(what, "no voter accepts only some entries")),
    }
}

#[cfg(test)]
mod tests;
