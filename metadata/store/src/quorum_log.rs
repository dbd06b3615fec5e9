//! The types with which the quorum, the controller's API and the observers describe the committed metadata log (KIP-595, KIP-630).

use kedge_metadata_state::{BrokerId, ErrorCode, TimestampMs, Uuid};

/// An offset and the leader epoch of the record before it; a snapshot's id. The offset is exclusive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OffsetAndEpoch {
    /// One past the last record.
    pub end_offset: i64,
    /// Leader epoch of that last record.
    pub leader_epoch: i32,
}

impl OffsetAndEpoch {
    /// The key by which an election decides which of two logs with these ends is more up to date.
    ///
    /// The epoch comes first. A longer log of an earlier epoch ends in records that a later leader did not have, so they were never
    /// committed. The order that this type derives compares the offset first. It is for the snapshots of one log, where both orders agree.
    pub fn election_order(self) -> (i32, i64) {
        (self.leader_epoch, self.end_offset)
    }
}

/// The leader lacks records that a replica knows to be committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the leader's log diverges at offset {end_offset}, below the high watermark {high_watermark}")]
pub struct CommittedLogDiverges {
    /// Where the replica would have to cut its log.
    pub end_offset: i64,
    /// The replica's high watermark.
    pub high_watermark: i64,
}

/// Where a replica cuts its log after a Fetch response with a diverging epoch, as in Kafka's `ReplicatedLog.truncateToEndOffset`.
///
/// `on_leader` is where that epoch ends on the leader. `own_epochs` are the replica's leader epochs with their offsets, ascending.
///
/// An epoch has one leader, so two logs that both have it are equal up to where the first of them ends it. If the replica lacks the epoch,
/// nothing is known about its earlier records yet, and it cuts only its later epochs. A cut below the high watermark is an error, because a
/// correct leader has every committed record.
pub fn truncation_offset(
    on_leader: OffsetAndEpoch,
    own_epochs: &[(i32, i64)],
    log_end_offset: i64,
    high_watermark: i64,
) -> Result<i64, CommittedLogDiverges> {
    let has_epoch = own_epochs.iter().any(|(epoch, _)| *epoch == on_leader.leader_epoch);
    let later_epoch_start = own_epochs.iter().find(|(epoch, _)| *epoch > on_leader.leader_epoch).map(|(_, at)| *at);
    let end_offset = match later_epoch_start {
        // The next fetch then asks about an earlier epoch.
        Some(start) if !has_epoch => start,
        _ => on_leader.end_offset.min(later_epoch_start.unwrap_or(log_end_offset)),
    };
    if end_offset < high_watermark { Err(CommittedLogDiverges { end_offset, high_watermark }) } else { Ok(end_offset) }
}

/// The leader and the epoch that a node names in its responses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeaderAndEpoch {
    /// None (−1 on the wire) while no leader of that epoch is known.
    pub leader_id: Option<BrokerId>,
    /// The epoch of the last applied record; 0 before the first. Never that of an election that is still going on.
    pub leader_epoch: i32,
}

/// The fields of a Fetch request for the metadata log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetadataFetch {
    /// The leader epoch it believes in.
    pub current_leader_epoch: i32,
    /// Its log end offset.
    pub fetch_offset: i64,
    /// Leader epoch of its last record.
    pub last_fetched_epoch: i32,
    /// How long it would wait, in milliseconds.
    pub max_wait_ms: i32,
}

/// The answer, without the fields that every answer carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchVerdict {
    /// Partition-level error; `current_leader` goes with it.
    Error(ErrorCode),
    /// Fetch this snapshot and go on from its end.
    Snapshot(OffsetAndEpoch),
    /// Cut the log back to here and ask again.
    Diverging(OffsetAndEpoch),
    /// Records from the asked offset on; none if it is the log's end (park the request then).
    Records,
}

/// The state that goes into every answer beside the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FetchState {
    /// `CurrentLeader`.
    pub leader: LeaderAndEpoch,
    /// −1 unless this node leads: a voter that lags must not show an observer a high watermark below the one it knows.
    pub high_watermark: i64,
    /// First offset kept.
    pub log_start_offset: i64,
}

/// One replica of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaProgress {
    /// Its node id.
    pub replica_id: BrokerId,
    /// Its directory id, zero if unknown.
    pub directory_id: Uuid,
    /// Its log end offset; −1 if unknown.
    pub log_end_offset: i64,
    /// When it last asked; −1 if unknown.
    pub last_fetch_timestamp_ms: TimestampMs,
    /// How long ago that was, on the monotonic clock. Timeouts use this, and not the timestamp.
    pub last_fetch_age_ms: Option<i64>,
    /// When it last had everything; −1 if unknown.
    pub last_caught_up_timestamp_ms: TimestampMs,
}

/// The content of a DescribeQuorum response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumDescription {
    /// Who leads, and in which epoch.
    pub leader: LeaderAndEpoch,
    /// End of the committed log; −1 unless this node leads.
    pub high_watermark: i64,
    /// The voters, this node included.
    pub voters: Vec<ReplicaProgress>,
    /// Who fetches.
    pub observers: Vec<ReplicaProgress>,
}

/// What became of batches that were given to the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitReply {
    /// All of them are durable.
    Committed,
    /// Refused: not the leader any more. Nothing was applied.
    Refused,
    /// Not known, for some or all of them.
    Unknown,
}
