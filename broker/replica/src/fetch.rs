//! Reads of one Fetch request over many partitions, and its wait for enough data (Kafka's DelayedFetch, without a purgatory).

use std::{collections::HashMap, sync::Arc, time::Duration};

use kedge_log::SliceCheck;
use kedge_metadata_state::TopicIdPartition;
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use kedge_net::blocking::may_hang;
use kedge_protocol::ErrorCode;
use tokio::time::{Instant, timeout_at};

use super::{
    Partition, PartitionFetch, PartitionRead, Reader, ReplicaManager, Source, partition::run_checks, waiters::Waiter,
};

/// What holds for a request as a whole.
#[derive(Clone, Debug)]
pub(crate) struct FetchParams {
    pub(crate) reader: Reader,
    pub(crate) source: Source,
    /// How long to wait for `min_bytes`.
    pub(crate) max_wait: Duration,
    pub(crate) min_bytes: usize,
    pub(crate) max_bytes: usize,
}

/// One partition of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FetchTarget {
    /// What the request's waiter knows it by.
    pub(crate) number: usize,
    /// The partition, or what the client is told instead.
    pub(crate) id: Result<TopicIdPartition, ErrorCode>,
    pub(crate) fetch: PartitionFetch,
}

/// Tells a waiting request which of its partitions have changed.
pub(crate) trait FetchWait: Send {
    /// Told of moves, and by its numbers of which.
    fn waiter(&self) -> &Arc<Waiter>;
    /// It outlives the request, as a fetch session's, and so do its registrations.
    fn is_session(&self) -> bool;
    /// The targets that have changed since the last call. None if a later request of the session has overtaken this
    /// one.
    fn take_moved(&mut self) -> Option<Vec<FetchTarget>>;
}

/// The wait of a full fetch. A target's number is its position in the request.
pub(crate) struct FullWait<'a> {
    pub(crate) waiter: Arc<Waiter>,
    pub(crate) targets: &'a [FetchTarget],
    /// A session will take the waiter over.
    pub(crate) opens_session: bool,
}

impl FetchWait for FullWait<'_> {
    fn waiter(&self) -> &Arc<Waiter> {
        &self.waiter
    }

    fn is_session(&self) -> bool {
        self.opens_session
    }

    fn take_moved(&mut self) -> Option<Vec<FetchTarget>> {
        Some(self.waiter.take_moved().into_iter().map(|number| self.targets[number]).collect())
    }
}

type PartitionLookup = Result<Arc<Partition>, ErrorCode>;

/// A target and the result of reading it.
pub(crate) struct TargetRead {
    pub(crate) target: FetchTarget,
    pub(crate) read: Result<PartitionRead, ErrorCode>,
    pub(crate) partition: PartitionLookup,
}

impl ReplicaManager {
    /// Reads every target, in order. It returns at once if there are enough bytes, an error or a diverging epoch.
    /// Otherwise it waits for enough bytes, or for `max_wait`. A partition that changes meanwhile is read again, or is
    /// added at the end if it was not a target. None if a later request of the same session has overtaken this one.
    pub(crate) async fn fetch(
        &self,
        params: &FetchParams,
        targets: &[FetchTarget],
        wait: &mut dyn FetchWait,
    ) -> Option<Vec<TargetRead>> {
        let deadline = Instant::now() + params.max_wait;
        let (waiter, is_session) = (wait.waiter().clone(), wait.is_session());
        let looked = Vec::with_capacity(targets.len());
        let mut gathered =
            Gathered { params, looked, places: HashMap::new(), size_bytes: 0, available_bytes: 0, urgent: 0 };
        let mut budget = Budget { remaining_bytes: params.max_bytes, min_one_batch: true };
        for target in targets {
            let partition = target.id.and_then(|id| match params.reader {
                Reader::Debugger => self.find_for_repair(id, target.fetch.fetch_offset),
                _ => self.find(id),
            });
            if is_session {
                register_session(params.reader, &partition, &waiter, target.number);
            }
            gathered.look(*target, partition, &mut budget, true);
        }
        let has_to_wait = (is_session || !targets.is_empty()) && !params.max_wait.is_zero() && !gathered.is_complete();
        if has_to_wait {
            if !is_session {
                let moved = gathered.register(&waiter);
                gathered.look_again(self, moved, None);
            }
            let mut is_over = false;
            while !gathered.is_complete() && !is_over {
                is_over = timeout_at(deadline, waiter.notified()).await.is_err();
                // Also at the end: a follower hears of the high watermark then.
                let Some(moved) = wait.take_moved() else {
                    waiter.pass_on();
                    return None;
                };
                gathered.look_again(self, moved, is_session.then_some(&waiter));
            }
        }
        if let Reader::Consumer { .. } = params.reader {
            let checks_recent = self.config().checks_fetched_crcs;
            may_hang(|| run_checks(gathered.size_bytes, || gathered.check(checks_recent)));
        }
        let metrics = &self.context.metrics;
        let is_follower = matches!(params.reader, Reader::Follower { .. });
        for looked in &gathered.looked {
            metrics.all_topics.read(&looked.read, is_follower);
            if let Ok(partition) = &looked.partition {
                partition.count_read(&looked.read, is_follower);
            }
            if let Ok(read) = &looked.read
                && read.is_for_added
            {
                metrics.reassignment_bytes_out.add(read.size_bytes() as u64);
            }
        }
        if is_follower {
            metrics.follower_fetched_bytes.add(gathered.size_bytes as u64);
        }
        Some(gathered.looked)
    }
}

/// Registers for the next move, before the look. What moves a reader's partition: the log end for a follower, which also wants to hear of the high watermark sooner or later.
fn register_session(reader: Reader, partition: &PartitionLookup, waiter: &Arc<Waiter>, number: usize) {
    let Ok(partition) = partition else { return };
    let is_consumer = matches!(reader, Reader::Consumer { .. });
    partition.high_watermark_moved.register_session(waiter, number, is_consumer);
    if !is_consumer {
        partition.log_end_moved.register_session(waiter, number, true);
    }
}

/// What a request has found so far, with the sums that say whether it is enough.
struct Gathered<'a> {
    params: &'a FetchParams,
    looked: Vec<TargetRead>,
    /// The place in `looked` of each target's number. It is filled only once the request has had to wait.
    places: HashMap<usize, usize>,
    size_bytes: usize,
    /// Counts towards `min_bytes`.
    available_bytes: usize,
    /// Reasons to answer at once.
    urgent: usize,
}

impl Gathered<'_> {
    fn is_complete(&self) -> bool {
        self.urgent > 0 || self.available_bytes >= self.params.min_bytes
    }

    fn look(&mut self, target: FetchTarget, partition: PartitionLookup, budget: &mut Budget, records_progress: bool) {
        let read = budget.read(self.params, &target, &partition, records_progress);
        self.add(&read);
        self.looked.push(TargetRead { target, read, partition });
    }

    fn add(&mut self, read: &Result<PartitionRead, ErrorCode>) {
        self.size_bytes += read.as_ref().map_or(0, PartitionRead::size_bytes);
        self.available_bytes += read.as_ref().map_or(0, |read| read.available_bytes);
        self.urgent += usize::from(is_urgent(read));
    }

    /// Removes damaged batches, and those after them. It runs once, because a wait for `min_bytes` reads again after each append.
    ///
    /// Not every client checks the CRCs, so the broker does for all that may come from the disk, and with `checks_recent` for the rest.
    fn check(&mut self, checks_recent: bool) {
        for TargetRead { read, partition, .. } in &mut self.looked {
            if let (Ok(PartitionRead { slice: Some(slice), .. }), Ok(partition)) = (&mut *read, partition)
                && let check = check_of(slice.is_recent && !checks_recent)
                && let Err(code) =
                    partition.check_slice(slice, self.params.reader, check, ErrorCode::KAFKA_STORAGE_ERROR)
            {
                *read = Err(code);
            }
        }
    }

    /// Registers with every partition. Returns the targets that have changed since they were first read.
    fn register(&self, waiter: &Arc<Waiter>) -> Vec<FetchTarget> {
        for looked in &self.looked {
            let Ok(partition) = &looked.partition else { continue };
            match self.params.reader {
                Reader::Consumer { .. } => partition.high_watermark_moved.register(waiter, looked.target.number),
                Reader::Follower { .. } | Reader::Debugger => {
                    partition.log_end_moved.register(waiter, looked.target.number);
                }
            }
        }
        let moved = self.looked.iter().filter(|looked| has_more(self.params, &looked.target, &looked.partition));
        moved.map(|looked| looked.target).collect()
    }

    /// Reads the targets that have changed, within the bytes that the rest of the response leaves.
    fn look_again(&mut self, replicas: &ReplicaManager, moved: Vec<FetchTarget>, session: Option<&Arc<Waiter>>) {
        if moved.is_empty() {
            return;
        }
        let mut places = std::mem::take(&mut self.places);
        let added = self.looked.iter().enumerate().skip(places.len());
        places.extend(added.map(|(place, looked)| (looked.target.number, place)));
        for place in moved.iter().filter_map(|target| places.get(&target.number)) {
            // What was read before is read again from its start.
            let before = std::mem::replace(&mut self.looked[*place].read, Err(ErrorCode::NONE));
            self.size_bytes -= before.as_ref().map_or(0, PartitionRead::size_bytes);
            self.available_bytes -= before.as_ref().map_or(0, |read| read.available_bytes);
            self.urgent -= usize::from(is_urgent(&before));
        }
        let mut budget = Budget {
            remaining_bytes: self.params.max_bytes.saturating_sub(self.size_bytes),
            min_one_batch: self.size_bytes == 0,
        };
        for target in moved {
            match places.get(&target.number) {
                Some(place) => {
                    let looked = &self.looked[*place];
                    if let Some(waiter) = session {
                        register_session(self.params.reader, &looked.partition, waiter, target.number);
                    }
                    let read = budget.read(self.params, &looked.target, &looked.partition, false);
                    self.add(&read);
                    self.looked[*place].read = read;
                }
                None => {
                    let partition = target.id.and_then(|id| replicas.find(id));
                    if let Some(waiter) = session {
                        register_session(self.params.reader, &partition, waiter, target.number);
                    }
                    self.look(target, partition, &mut budget, false);
                }
            }
        }
        self.places = places;
    }
}

pub(crate) fn check_of(is_trusted: bool) -> SliceCheck {
    if is_trusted || has_bug(PlantedBug::OldRecordsAreNotChecked) {
        SliceCheck::Headers
    } else {
        SliceCheck::Everything
    }
}

/// An error, a divergence, another replica, or records that a wait would not add to (Kafka's DelayedFetch, cases A to F and H).
fn is_urgent(read: &Result<PartitionRead, ErrorCode>) -> bool {
    let is_at_segment_end = |read: &PartitionRead| read.slice.as_ref().is_some_and(|slice| slice.is_at_segment_end);
    read.as_ref().map_or(true, |read| read.is_redirected() || is_at_segment_end(read))
}

/// What a response may still hold.
struct Budget {
    remaining_bytes: usize,
    /// Only the first records of a response may be larger than the limits allow.
    min_one_batch: bool,
}

impl Budget {
    fn read(
        &mut self,
        params: &FetchParams,
        target: &FetchTarget,
        partition: &PartitionLookup,
        records_progress: bool,
    ) -> Result<PartitionRead, ErrorCode> {
        let partition = partition.as_ref().map_err(|code| *code)?;
        let reader = (params.reader, &params.source);
        let read = may_hang(|| {
            let mut read =
                partition.read(reader, &target.fetch, self.remaining_bytes, self.min_one_batch, records_progress)?;
            if let Some(slice) = &mut read.slice {
                slice.limit_descriptor();
            }
            Ok::<_, ErrorCode>(read)
        })?;
        if read.size_bytes() > 0 {
            self.min_one_batch = false;
            self.remaining_bytes = self.remaining_bytes.saturating_sub(read.size_bytes());
        }
        Ok(read)
    }
}

/// Whether a partition has something beyond the position asked for.
fn has_more(params: &FetchParams, target: &FetchTarget, partition: &PartitionLookup) -> bool {
    let Ok(partition) = partition else { return false };
    let end = match params.reader {
        Reader::Consumer { .. } => partition.log().high_watermark(),
        Reader::Follower { .. } | Reader::Debugger => partition.log().log_end_offset(),
    };
    end > target.fetch.fetch_offset
}
