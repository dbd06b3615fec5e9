//! What consumers and followers read of a replica, and what its leader learns from a follower's read.

use std::sync::Arc;

use kedge_log::{EndedTransaction, EpochEndOffset, FetchSlice, LogError, SliceCheck};
use kedge_metadata_state::BrokerId;
use kedge_net::blocking::may_block;
use kedge_protocol::ErrorCode;
use tracing::{info, warn};

use super::{Partition, Role};
use crate::{
    context::{is_isr_eligible, is_stale_epoch},
    idle_mark::IdleMark,
    leader::{FollowerFetch, LeaderState},
    link::LogEnd,
};

/// Checking more than this may take longer than a task should hold its thread.
const LARGE_SLICE_BYTES: usize = 256 << 10;

/// Who reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reader {
    /// A client, up to the high watermark or (read_committed) the last stable offset.
    Consumer { read_committed: bool },
    /// A follower, up to the log end. Its fetch offset shows how much it has.
    Follower { broker_id: BrokerId, broker_epoch: i64 },
    /// Kafka's debugging consumer (replica id −2), up to the log end of any replica. A repair reads as this.
    Debugger,
}

/// Which replicas a reader may be served by.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    Leader,
    /// Whichever it asks (KIP-392).
    Any,
    /// The same, and the leader sends it to one in its rack that has its listener.
    Near {
        rack: String,
        listener_name: Arc<str>,
    },
}

/// One partition of a fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PartitionFetch {
    pub(crate) fetch_offset: i64,
    /// Where a follower's own log starts.
    pub(crate) log_start_offset: i64,
    /// −1: the reader does not know.
    pub(crate) current_leader_epoch: i32,
    /// −1: nothing fetched yet, or a reader that does not track it.
    pub(crate) last_fetched_epoch: i32,
    /// The partition's own limit in bytes.
    pub(crate) max_bytes: usize,
}

/// What a partition has for a reader.
pub(crate) struct PartitionRead {
    /// The records; None if the reader has to truncate first, or is sent to another replica.
    pub(crate) slice: Option<FetchSlice>,
    /// What there was within the partition's limit, also if it began with half a batch and was left out.
    pub(crate) available_bytes: usize,
    pub(crate) high_watermark: i64,
    pub(crate) last_stable_offset: i64,
    pub(crate) log_start_offset: i64,
    /// The aborted transactions that touch the records; None unless the reader leaves them out (read_committed).
    pub(crate) aborted: Option<Vec<EndedTransaction>>,
    /// Where the reader's log parts from this one (KIP-595).
    pub(crate) diverging: Option<EpochEndOffset>,
    /// The replica that the reader is sent to.
    pub(crate) preferred_replica: Option<BrokerId>,
    /// The reader is a replica that a reassignment adds.
    pub(crate) is_for_added: bool,
    /// Set if the reader is an in-sync follower at the log end.
    pub(crate) idle_mark: Option<IdleMark>,
}

impl PartitionRead {
    /// The reader is to go on at another offset, or at another replica.
    pub(crate) fn is_redirected(&self) -> bool {
        self.diverging.is_some() || self.preferred_replica.is_some()
    }

    pub(crate) fn size_bytes(&self) -> usize {
        self.slice.as_ref().map_or(0, |slice| slice.size_bytes)
    }
}

impl Partition {
    /// Reads for a consumer or a follower. `max_bytes` is what is left of the request's limit.
    ///
    /// With `records_progress` a follower's fetch counts as proof of what it has; a second look at the same request does not.
    pub(crate) fn read(
        &self,
        (reader, source): (Reader, &Source),
        fetch: &PartitionFetch,
        max_bytes: usize,
        min_one_batch: bool,
        records_progress: bool,
    ) -> Result<PartitionRead, ErrorCode> {
        self.read_in_role((reader, source), fetch, max_bytes, min_one_batch, records_progress).inspect_err(|_| {
            if let Reader::Follower { broker_id, .. } = reader {
                let end = LogEnd { last_epoch: fetch.last_fetched_epoch, end_offset: fetch.fetch_offset };
                self.note_log_end(broker_id, fetch.current_leader_epoch, end);
            }
        })
    }

    fn read_in_role(
        &self,
        (reader, source): (Reader, &Source),
        fetch: &PartitionFetch,
        max_bytes: usize,
        min_one_batch: bool,
        records_progress: bool,
    ) -> Result<PartitionRead, ErrorCode> {
        let state = self.try_read_state().ok_or(ErrorCode::KAFKA_STORAGE_ERROR)?;
        let leader = match Self::leader_in(&state.role, fetch.current_leader_epoch) {
            Err(ErrorCode::NOT_LEADER_OR_FOLLOWER)
                if reader == Reader::Debugger
                    || (*source != Source::Leader && matches!(state.role, Role::Follower { .. })) =>
            {
                None
            }
            leader => Some(leader?),
        };
        // What a follower may read: nothing while it is held back.
        let (mut follower_end, mut is_for_added) = (i64::MAX, false);
        if let Reader::Follower { broker_id, .. } = reader {
            let leader = leader.filter(|it| it.is_follower(broker_id)).ok_or(ErrorCode::NOT_LEADER_OR_FOLLOWER)?;
            is_for_added = leader.is_adding(broker_id);
            let may_wait = self.is_throttled.as_leader() && !leader.isr().contains(&broker_id);
            if may_wait && self.context.throttles.leader.pause().is_some() {
                follower_end = fetch.fetch_offset;
            }
        }
        let (high_watermark, last_stable_offset) = (self.log().high_watermark(), self.log().last_stable_offset());
        let mut read = PartitionRead {
            slice: None,
            available_bytes: 0,
            high_watermark,
            last_stable_offset,
            log_start_offset: self.log().log_start_offset(),
            aborted: None,
            diverging: None,
            preferred_replica: None,
            is_for_added,
            idle_mark: None,
        };
        if let (Some(leader), Source::Near { rack, listener_name }) = (leader, source) {
            read.preferred_replica = self.replica_in_rack(leader, fetch.fetch_offset, rack, listener_name);
            if read.preferred_replica.is_some() {
                return Ok(read);
            }
        }
        if fetch.last_fetched_epoch >= 0 {
            let end = self.log().end_offset_for(fetch.last_fetched_epoch);
            if end == EpochEndOffset::UNDEFINED {
                return Err(ErrorCode::OFFSET_OUT_OF_RANGE);
            }
            if end.leader_epoch < fetch.last_fetched_epoch || end.end_offset < fetch.fetch_offset {
                read.diverging = Some(end);
                return Ok(read);
            }
        }
        let limit = max_bytes.min(fetch.max_bytes);
        let read_to =
            |bound| self.log().read(fetch.fetch_offset, limit, bound, min_one_batch).map(|slice| (slice, None));
        let found = match reader {
            Reader::Consumer { read_committed: true } => {
                let read = self.log().read_committed(fetch.fetch_offset, limit, last_stable_offset, min_one_batch);
                read.map(|(slice, aborted)| (slice, Some(aborted)))
            }
            Reader::Consumer { read_committed: false } => read_to(high_watermark),
            Reader::Follower { .. } | Reader::Debugger => read_to(follower_end),
        };
        // Nothing scrubs the log of a removed replica, so its damage never becomes known.
        let is_removed = matches!(state.role, Role::Idle);
        let code = if is_removed { ErrorCode::CORRUPT_MESSAGE } else { ErrorCode::KAFKA_STORAGE_ERROR };
        let (mut slice, aborted) = found.map_err(|error| match error {
            // A repair has to know that it need not ask again.
            LogError::KnownDamage { .. } if reader == Reader::Debugger => ErrorCode::CORRUPT_MESSAGE,
            error => self.read_failed(&error, code),
        })?;
        if let Some(check) = check_for(reader, leader) {
            run_checks(slice.size_bytes, || self.check_slice(&mut slice, reader, check, code))?;
        }
        read.available_bytes = slice.size_bytes;
        if slice.first_batch_incomplete {
            // Half a batch is of no use to anyone since Fetch v3; the next request will have room for it.
            slice.size_bytes = 0;
        } else {
            read.aborted = aborted;
        }
        read.log_start_offset = slice.log_start_offset;
        if fetch.fetch_offset == slice.log_end_offset {
            read.idle_mark = leader.and_then(|leader| self.idle_mark(reader, leader));
        }
        let leader_epoch = leader.map(|leader| leader.leader_epoch());
        drop(state);
        if let Reader::Follower { broker_id, broker_epoch } = reader
            && let Some(leader_epoch) = leader_epoch.filter(|_| records_progress)
        {
            let progress = FollowerFetch {
                fetch_offset: fetch.fetch_offset,
                log_start_offset: fetch.log_start_offset,
                leader_log_end_offset: slice.log_end_offset,
                gets_records: !slice.is_empty(),
                broker_epoch,
                now_ms: self.context.now_ms(),
            };
            self.record_follower_fetch(broker_id, leader_epoch, &progress)?;
        }
        read.slice = Some(slice);
        Ok(read)
    }

    /// The replica to which a consumer in this rack is sent, if it is not the leader.
    fn replica_in_rack(
        &self,
        leader: &LeaderState,
        fetch_offset: i64,
        rack: &str,
        listener_name: &str,
    ) -> Option<BrokerId> {
        let image = self.context.image();
        let is_near = |id| {
            let broker = image.cluster.brokers.get(&id).filter(|it| !it.fenced && it.rack.as_deref() == Some(rack));
            broker.is_some_and(|it| it.listener(listener_name).is_some())
        };
        leader.preferred_read_replica(fetch_offset, is_near)
    }

    /// Shortens a slice to the batches before any damage in it. If none is left because of damage, the error is `code`.
    pub(crate) fn check_slice(
        &self,
        slice: &mut FetchSlice,
        reader: Reader,
        check: SliceCheck,
        code: ErrorCode,
    ) -> Result<(), ErrorCode> {
        let checked = match reader {
            Reader::Follower { .. } => self.log().check_for_follower(slice, check),
            _ => slice.check(check),
        };
        let Err(error) = checked else { return Ok(()) };
        let code = self.read_failed(&error, code);
        if slice.is_empty() { Err(code) } else { Ok(()) }
    }

    /// As [`Partition::failed`], but damage that no scrub has marked gives `code`.
    pub(crate) fn read_failed(&self, error: &LogError, code: ErrorCode) -> ErrorCode {
        if error.corrupt_segment().is_none() {
            return self.failed(error);
        }
        warn!(partition = self.name(), %error, "a fetch has met damaged records. A scrub will locate them");
        self.suspect_damage(error);
        code
    }

    /// None unless the reader is an in-sync follower.
    fn idle_mark(&self, reader: Reader, leader: &LeaderState) -> Option<IdleMark> {
        let Reader::Follower { broker_id, .. } = reader else { return None };
        if !leader.isr().contains(&broker_id) {
            return None;
        }
        let mut marks = self.idle_marks.lock();
        if let Some((_, mark)) = marks.iter().find(|(follower_id, _)| *follower_id == broker_id) {
            return Some(mark.clone());
        }
        let mark = IdleMark::default();
        marks.push((broker_id, mark.clone()));
        Some(mark)
    }

    fn record_follower_fetch(
        &self,
        broker_id: BrokerId,
        leader_epoch: i32,
        progress: &FollowerFetch,
    ) -> Result<(), ErrorCode> {
        let mut state = self.write_state();
        let min_insync_replicas = state.min_insync_replicas;
        let Role::Leader(leader) = &mut state.role else { return Ok(()) };
        let image = self.context.image();
        if is_stale_epoch(&image, broker_id, progress.broker_epoch) {
            return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        let starts_elsewhere = leader.log_start_offset_of(broker_id) != Some(progress.log_start_offset);
        if leader.leader_epoch() != leader_epoch || !leader.record_fetch(broker_id, progress) {
            return Ok(());
        }
        let eligible = |broker_id, broker_epoch| is_isr_eligible(&image, broker_id, broker_epoch);
        let proposes = leader.propose_expansion(broker_id, self.log().high_watermark(), &eligible);
        let moved = self.advance_high_watermark(leader, min_insync_replicas);
        drop(state);
        if proposes {
            info!(partition = self.name(), broker_id, "proposing to expand the ISR");
            self.context.isr_queue.push(self.id);
        }
        if moved || starts_elsewhere {
            self.high_watermark_moved.wake();
        }
        Ok(())
    }
}

/// Runs the checks of slices that have this size together.
pub(crate) fn run_checks<R>(size_bytes: usize, checks: impl FnOnce() -> R) -> R {
    if size_bytes > LARGE_SLICE_BYTES { may_block(checks) } else { checks() }
}

/// What has to be checked before a broker gets the records. An in-sync follower reads what has just been written. A consumer's records are
/// checked when its fetch completes.
fn check_for(reader: Reader, leader: Option<&LeaderState>) -> Option<SliceCheck> {
    match (reader, leader) {
        (Reader::Debugger, _) => Some(SliceCheck::Everything),
        // It may have rejected a CRC, which it cannot tell the leader.
        (Reader::Follower { broker_id, .. }, Some(leader)) if leader.has_rejected_records(broker_id) => {
            Some(SliceCheck::Everything)
        }
        // It would take a damaged offset for a gap, and skip the records in it.
        (Reader::Follower { broker_id, .. }, Some(leader)) if !leader.isr().contains(&broker_id) => {
            Some(SliceCheck::Headers)
        }
        _ => None,
    }
}
