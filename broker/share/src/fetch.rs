//! One ShareFetch request: it reads the partitions of a session, acquires records, and waits while there are none.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use kedge_metadata_state::TopicIdPartition;
use kedge_net::{context::RequestContext, reply::FileRange};
use kedge_protocol::{ErrorCode, wire::Records};
use kedge_replica::{LogWatch, ReadBatches};
use kedge_share_partition::{Acquired, Demand, LogBatch, WINDOW_MAX};
use tokio::{
    sync::Notify,
    task::yield_now,
    time::{Instant, timeout_at},
};

use crate::{
    GroupSettings, Session, SharePartitions,
    served::{Phase, Served},
};

/// The most that is read of one partition. The aborted transactions in that range have to be looked up, even if few records are wanted.
const PARTITION_BYTES_MAX: usize = 8 << 20;

/// What a request asks for.
#[derive(Clone, Copy, Debug)]
pub struct FetchParams {
    /// How long it may wait.
    pub max_wait: Duration,
    /// It waits until this much can be read. With 0, it waits only for partitions that are being loaded.
    pub min_bytes: usize,
    /// The limit for all records, except for the first batch.
    pub max_bytes: usize,
    /// See [`Demand`].
    pub records_max: i64,
    /// See [`Demand`].
    pub batch_size: i64,
    /// See [`Demand`].
    pub is_exact: bool,
}

/// What was acquired in one partition.
#[derive(Debug)]
pub struct PartitionRecords {
    /// The batches that have the acquired records.
    pub records: Records,
    /// In the order of their offsets.
    pub acquired: Vec<Acquired>,
}

/// The result of a request.
#[derive(Debug, Default)]
pub struct Fetched {
    /// Every partition of the session. None if it had nothing.
    pub partitions: Vec<(TopicIdPartition, Result<Option<PartitionRecords>, ErrorCode>)>,
    /// The file ranges to which the records refer.
    pub files: Vec<FileRange>,
    /// For how long the client has to pause, because it has exceeded its quota.
    pub throttle_time_ms: i32,
}

struct Fetch<'a> {
    context: &'a RequestContext,
    session: &'a Session,
    settings: &'a GroupSettings,
    /// Each with its place in `fetched.partitions`.
    targets: Vec<(usize, Arc<Served>)>,
    /// It has the number of records that are still wanted.
    demand: Demand,
    remaining_bytes: usize,
    /// The partitions wake it through this.
    woken: Arc<Notify>,
    /// Whether it joins the queue of a partition that has nothing.
    may_wait: bool,
    arrived_ms: i64,
    is_loading: bool,
    /// A partition has records, which it can hand out once its lease is renewed.
    needs_lease: bool,
    has_records: bool,
    fetched: Fetched,
}

impl Drop for Fetch<'_> {
    fn drop(&mut self) {
        if self.may_wait {
            self.targets.iter().for_each(|(_, served)| served.leave(&self.woken, self.settings));
        }
    }
}

impl SharePartitions {
    /// Acquires records from the partitions of a session. `admit` says whether the member may read one.
    pub async fn fetch(
        self: &Arc<Self>,
        context: &RequestContext,
        session: &Session,
        (params, settings): (FetchParams, &GroupSettings),
        admit: impl FnMut(TopicIdPartition) -> Result<(), ErrorCode>,
    ) -> Fetched {
        let (arrived_ms, deadline) = (self.now_ms(), Instant::now() + params.max_wait);
        // A member that fetches rarely finds the lease expired every time. It would get no record if it did not wait for the renewal.
        let deadline_for_lease =
            deadline.max(self.instant_of(arrived_ms + i64::from(self.config.share_coordinator_write_timeout_ms)));
        let (mut fetched, mut targets) = (Fetched::default(), Vec::new());
        for (id, served) in session.targets(self, admit) {
            let place = fetched.partitions.len();
            fetched.partitions.push((id, served.map(|served| targets.push((place, served))).map(|()| None)));
        }
        if targets.is_empty() || params.records_max <= 0 || params.max_bytes == 0 {
            return fetched;
        }
        // The partitions take turns at being read first, so that none is starved.
        let first = session.fetches_count.fetch_add(1, Ordering::Relaxed) % targets.len();
        targets.rotate_left(first);
        let FetchParams { records_max, batch_size, is_exact, .. } = params;
        let demand = Demand { member_id: session.member_id.clone(), records_max, batch_size, is_exact };
        let (woken, may_wait, is_loading, needs_lease, has_records) = Default::default();
        let remaining_bytes = params.max_bytes;
        let mut fetch = Fetch {
            context,
            session,
            settings,
            targets,
            demand,
            remaining_bytes,
            woken,
            may_wait,
            arrived_ms,
            is_loading,
            needs_lease,
            has_records,
            fetched,
        };
        if params.min_bytes > 1 && !fetch.is_answered() {
            let _ = timeout_at(deadline, fetch.wait_for_bytes(params.min_bytes)).await;
        }
        fetch.wait_for_leases().await;
        loop {
            fetch.look();
            let deadline = if fetch.needs_lease { deadline_for_lease } else { deadline };
            if fetch.is_answered()
                || (params.min_bytes == 0 && !fetch.is_loading && !fetch.needs_lease)
                || Instant::now() >= deadline
            {
                return std::mem::take(&mut fetch.fetched);
            }
            // A fetch that finds records at once has not touched any queue.
            if std::mem::replace(&mut fetch.may_wait, true) {
                let _ = timeout_at(deadline, fetch.woken.notified()).await;
                yield_now().await;
            }
        }
    }
}

impl Fetch<'_> {
    fn is_answered(&self) -> bool {
        self.has_records
            || self.fetched.throttle_time_ms > 0
            || self.session.is_closed.load(Ordering::Acquire)
            || self.fetched.partitions.iter().any(|(_, result)| result.is_err())
    }

    async fn wait_for_bytes(&self, min_bytes: usize) {
        let watch = LogWatch::default();
        self.targets.iter().for_each(|(_, served)| served.log.add_to(&watch));
        let available_bytes = |(_, served): &(usize, Arc<Served>)| {
            let offset = match &served.inner.lock().phase {
                Phase::Serving(partition) => {
                    partition.next_offset(&self.settings.limits).unwrap_or(partition.end_offset())
                }
                Phase::Loading | Phase::Closed(_) => return min_bytes,
            };
            served.log.available_bytes(offset, min_bytes, self.settings.read_committed)
        };
        while self.targets.iter().map(available_bytes).sum::<usize>() < min_bytes {
            watch.changed().await;
        }
    }

    /// Has the leases renewed together. Otherwise a partition that has one would always take the turn of those that do not.
    async fn wait_for_leases(&self) {
        let wanted = self
            .targets
            .iter()
            .filter_map(|(_, it)| Some((it, it.want_lease_for_records(self.arrived_ms, self.settings)?)));
        for (served, until_ms) in Vec::from_iter(wanted) {
            let _ = timeout_at(served.owner.instant_of(until_ms), served.until_leased(self.arrived_ms)).await;
        }
    }

    /// Tries each partition once, until the request has enough.
    fn look(&mut self) {
        (self.is_loading, self.needs_lease) = (false, false);
        for index in 0..self.targets.len() {
            if self.demand.records_max <= 0 || self.remaining_bytes == 0 || self.fetched.throttle_time_ms > 0 {
                break;
            }
            let (place, served) = self.targets[index].clone();
            let result = self.take_from(&served);
            if result.as_ref().is_err_and(|error| *error == ErrorCode::NOT_LEADER_OR_FOLLOWER) {
                served.close(ErrorCode::NOT_LEADER_OR_FOLLOWER);
            }
            self.fetched.partitions[place].1 = result;
        }
    }

    /// Where the log has to be read. None if the partition has nothing now.
    fn next_offset(&mut self, served: &Served) -> Result<Option<i64>, ErrorCode> {
        let mut inner = served.inner.lock();
        let is_verified = !inner.needs_verifying;
        let mut offset = match &mut inner.phase {
            Phase::Closed(error) => return Err(*error),
            Phase::Serving(partition) if is_verified => {
                let readable = served.log.readable(self.settings.read_committed);
                if partition.start_offset() < readable.start {
                    partition.skip(partition.start_offset()..readable.start);
                    served.has_work.notify_one();
                }
                partition.next_offset(&self.settings.limits).filter(|offset| *offset < readable.end)
            }
            Phase::Loading | Phase::Serving(_) => {
                self.is_loading = true;
                None
            }
        };
        self.needs_lease |= offset.take_if(|_| served.want_lease(&mut inner, self.arrived_ms).is_some()).is_some();
        if offset.is_none() && self.may_wait {
            served.enqueue(&mut inner, &self.woken);
        }
        Ok(offset)
    }

    fn take_from(&mut self, served: &Served) -> Result<Option<PartitionRecords>, ErrorCode> {
        let Some(offset) = self.next_offset(served)? else { return Ok(None) };
        let offsets = offset..offset.saturating_add(self.demand.records_max.min(WINDOW_MAX));
        let limit = (self.remaining_bytes.min(PARTITION_BYTES_MAX), !self.has_records);
        let read = match served.log.read(offsets, limit, self.settings.read_committed) {
            // Retention has just removed the offset, and the next look skips it.
            Err(ErrorCode::OFFSET_OUT_OF_RANGE) => {
                self.woken.notify_one();
                return Ok(None);
            }
            read => read?,
        };
        // Kafka checks the quota afterwards, and leaves the records locked although it does not send them.
        if let Err(throttle_time_ms) = self.context.charge_fetch(read.size_bytes()) {
            self.fetched.throttle_time_ms = throttle_time_ms;
            return Ok(None);
        }
        let batches = describe(&read, offset);
        let acquired = self.acquire(served, offset, &batches);
        let (Some(first), Some(last)) = (acquired.first(), acquired.last()) else { return Ok(None) };
        let from = batches.partition_point(|batch| batch.offsets.end <= first.offsets.start);
        let to = batches.partition_point(|batch| batch.offsets.start < last.offsets.end);
        let records = read.into_records(from..to, &mut self.fetched.files)?;
        self.demand.records_max -= acquired.iter().map(|it| it.offsets.end - it.offsets.start).sum::<i64>();
        self.remaining_bytes = self.remaining_bytes.saturating_sub(records.size_bytes());
        self.has_records = true;
        Ok(Some(PartitionRecords { records, acquired }))
    }

    fn acquire(&self, served: &Served, offset: i64, batches: &[LogBatch]) -> Vec<Acquired> {
        let (mut inner, limits) = (served.inner.lock(), &self.settings.limits);
        // A closing session releases its records under this lock, so it either finds them or is seen here.
        let is_open = !self.session.is_closed.load(Ordering::Acquire);
        let (Phase::Serving(partition), true) = (&mut inner.phase, is_open) else {
            self.woken.notify_one();
            return Vec::new();
        };
        let deadline_ms = partition.deadline_ms();
        let acquired = partition.acquire(&self.demand, (offset, batches), limits, served.owner.now_ms());
        if partition.has_news() || partition.deadline_ms() != deadline_ms {
            served.has_work.notify_one();
        }
        if acquired.is_empty() && partition.next_offset(limits) != Some(offset) {
            // Another member was faster, or the batches had nothing to deliver.
            self.woken.notify_one();
        } else if acquired.is_empty() && self.may_wait {
            served.enqueue(&mut inner, &self.woken);
        }
        acquired
    }
}

/// The batches of a read at this offset, as the rules of a share partition take them.
fn describe(read: &ReadBatches, offset: i64) -> Vec<LogBatch> {
    let mut position = offset;
    let batches = read.headers.iter().map(|header| {
        // A compressed message of an old format has only its last offset, so what looks like a gap before it may be its records.
        let first_offset = if header.is_legacy() { position } else { header.base_offset };
        position = header.next_offset();
        let is_empty = !header.is_legacy() && header.records_count == 0;
        LogBatch {
            offsets: first_offset..position,
            is_deliverable: !(is_empty || header.is_control() || read.is_aborted(header)),
        }
    });
    batches.collect()
}
