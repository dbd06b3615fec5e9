//! Serves one partition of an internal topic that this broker leads. A shard loads the state machine from the
//! partition, holds requests until they can be answered, runs timers and appends records.
//!
//! # Guarantee
//!
//! A state machine starts with every write that an earlier coordinator has acknowledged. Its own writes reach the log
//! in the order in which it made them. It hears that a write has succeeded only when every in-sync replica has it, so
//! each later coordinator will load that write too.
//!
//! # Why it holds
//!
//! A coordinator has no election of its own. It is the leader of its partition, and inherits the guarantees of that
//! role. A new leader has every committed record, and a replaced one cannot commit any. A replica that may have lost
//! records cannot be read until the logs are compared, so its shard stays in the loading state.
//!
//! The load reads to the log end, and not to the high watermark, which can lie below acknowledged records on a new
//! leader. Requests get COORDINATOR_LOAD_IN_PROGRESS until it has ended. The simulator finds the planted bug
//! `GroupsAreReadInPart`, which serves earlier. A batch that fails its CRC stops the load, because skipping it could
//! serve an old offset or abort a committed transaction. A record that is intact but cannot be decoded is logged and
//! skipped.
//!
//! Each shard is one task. Only that task appends, and it has one append in flight at a time. Records that are produced
//! in the meantime go into the next append. Every event runs under the shard's lock, which also queues the event's
//! writes, so the order of the log is the order of the decisions.
//!
//! # What the order protects
//!
//! A partition's next shard begins to load only when the task of the previous one has ended (`shards.rs`). An append
//! that the old task still had in flight could otherwise land behind the point that the new one has read. The log would
//! have a record that the coordinator does not know, until some later load made it take effect.
//!
//! Writes that share a batch are appended again one by one if the batch is too large. They therefore come last in their
//! append ([`Shard::gather`]). A transaction marker behind them would otherwise be in the log before their second
//! attempt.
//!
//! A machine that [sends markers](Machine::SENDS_MARKERS) also waits until what it has loaded is committed.
//! [`crate::transactions`] says why.
//!
//! # What is not guaranteed
//!
//! A write that has failed may be in the log all the same, as after a timeout, and a later load will find it. Each
//! machine has to be correct for both outcomes. A coordinator that has been replaced and does not know it yet still
//! answers from memory, so whatever needs no write can be out of date.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use futures_util::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use kedge_metadata_state::TopicIdPartition;
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use kedge_metrics::Sensor;
use kedge_net::{blocking::elsewhere, clock::SharedClock};
use kedge_protocol::{
    ErrorCode,
    batch::{BatchBuilder, BatchError, BatchIter},
};
use parking_lot::{Mutex, MutexGuard};
use tokio::{
    sync::{Notify, oneshot},
    time::{Instant, sleep, sleep_until, timeout},
};
use tracing::{error, info, warn};

use crate::{
    log::{Guarded, InternalLog},
    machine::{Effect, Framing, KeyedRecord, Loader, Machine, WaiterId, Write, in_transaction},
};

/// Writes are gathered into one append up to about this size.
const BATCH_TARGET_BYTES: usize = 64 * 1024;
/// Requests that may be parked in one partition. No real cluster has as many consumers on one; it keeps a flood from growing memory.
const PARKED_MAX: usize = 100_000;
/// Pause before a failed read of the log is tried again.
const LOAD_RETRY: Duration = Duration::from_millis(100);
/// Pause before a corrupt batch is read and reported again.
const CORRUPT_RETRY: Duration = Duration::from_secs(30);

/// What every shard shares.
pub(crate) struct ShardContext<M: Machine> {
    pub(crate) log: Arc<dyn InternalLog>,
    pub(crate) clock: SharedClock,
    /// What a machine starts with.
    pub(crate) settings: Mutex<M::Settings>,
    /// How long an append may take.
    pub(crate) append_timeout: Duration,
    /// Between two calls of [`Machine::expire`].
    pub(crate) expiry_interval: Duration,
    /// How much of the log is read at once.
    pub(crate) load_bytes: usize,
    /// Runs one of the machine's errands, and returns the event that reports its result. The future is dropped when the
    /// shard closes.
    pub(crate) run_errand: Box<RunErrand<M>>,
    /// The origin of the time in which sessions are measured: the wall-clock time at startup, and the monotonic instant
    /// from which it counts on.
    pub(crate) anchor: (i64, Instant),
    /// How long each partition took to load, in milliseconds.
    pub(crate) load_times: Sensor,
}

type RunErrand<M> = dyn Fn(<M as Machine>::Errand, ShardTerm) -> BoxFuture<'static, Event<M>> + Send + Sync;

/// Which partition a shard serves, under which leader epoch, and since when.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ShardTerm {
    pub(crate) id: TopicIdPartition,
    pub(crate) leader_epoch: i32,
    pub(crate) since: Instant,
}

impl<M: Machine> ShardContext<M> {
    pub(crate) fn settings(&self) -> MutexGuard<'_, M::Settings> {
        self.settings.lock()
    }

    fn now_ms(&self) -> i64 {
        self.anchor.0 + self.anchor.1.elapsed().as_millis() as i64
    }

    fn instant(&self, deadline_ms: i64) -> Instant {
        self.anchor.1 + Duration::from_millis((deadline_ms - self.anchor.0).max(0) as u64)
    }
}

/// A partition's machine at one leader epoch.
pub(crate) struct Shard<M: Machine> {
    pub(crate) id: TopicIdPartition,
    pub(crate) leader_epoch: i32,
    context: Arc<ShardContext<M>>,
    state: Mutex<State<M>>,
    /// The earliest deadline moved, or the shard was closed.
    changed: Notify,
    /// There is something to append, or the shard was closed.
    has_writes: Notify,
    /// There are errands, or the shard was closed.
    has_errands: Notify,
}

pub(crate) type Event<M> = Box<dyn FnOnce(&mut M, i64) + Send>;

enum State<M: Machine> {
    /// With the events that have arrived during the load.
    Loading(Vec<Event<M>>),
    Active(Active<M>),
    /// This broker no longer leads the partition in this epoch.
    Closed,
}

struct Active<M: Machine> {
    machine: M,
    /// One for each parked request, at most [`PARKED_MAX`].
    waiters: BTreeMap<WaiterId, oneshot::Sender<M::Reply>>,
    next_waiter: u64,
    /// In the order in which they were decided. Bounded by the requests that wait for them and by the groups there are.
    writes: VecDeque<Write<M::Then>>,
    errands: Vec<M::Errand>,
}

impl<M: Machine> Shard<M> {
    pub(crate) fn new(id: TopicIdPartition, leader_epoch: i32, context: Arc<ShardContext<M>>) -> Arc<Shard<M>> {
        let state = Mutex::new(State::Loading(Vec::new()));
        Arc::new(Shard {
            id,
            leader_epoch,
            context,
            state,
            changed: Notify::new(),
            has_writes: Notify::new(),
            has_errands: Notify::new(),
        })
    }

    fn lock(&self) -> MutexGuard<'_, State<M>> {
        self.state.lock()
    }

    pub(crate) fn is_loading(&self) -> bool {
        matches!(*self.lock(), State::Loading(_))
    }

    /// Drops the machine. Parked requests get NOT_COORDINATOR, and no further append begins.
    pub(crate) fn close(&self) {
        *self.lock() = State::Closed;
        self.changed.notify_one();
        self.has_writes.notify_one();
        self.has_errands.notify_one();
    }

    /// Lets the machine handle an event. It fails with COORDINATOR_LOAD_IN_PROGRESS during the load, and with
    /// NOT_COORDINATOR once the shard is closed.
    pub(crate) fn with_machine<R>(&self, event: impl FnOnce(&mut M, i64) -> R) -> Result<R, ErrorCode> {
        let mut state = self.lock();
        let active = state.active()?;
        Ok(self.act(active, event))
    }

    /// Lets the machine handle a request that may be parked; its answer comes through the receiver. A closed receiver
    /// means that the shard was given up.
    pub(crate) fn park(
        &self,
        event: impl FnOnce(&mut M, i64, WaiterId),
    ) -> Result<oneshot::Receiver<M::Reply>, ErrorCode> {
        let mut state = self.lock();
        let active = state.active()?;
        if active.waiters.len() >= PARKED_MAX {
            return Err(ErrorCode::COORDINATOR_NOT_AVAILABLE);
        }
        let waiter = WaiterId(active.next_waiter);
        active.next_waiter += 1;
        let (sender, receiver) = oneshot::channel();
        active.waiters.insert(waiter, sender);
        self.act(active, |machine, now_ms| event(machine, now_ms, waiter));
        Ok(receiver)
    }

    /// Lets the machine handle what has happened, now or once it is loaded.
    pub(crate) fn tell(&self, event: impl FnOnce(&mut M, i64) + Send + 'static) {
        let mut state = self.lock();
        match &mut *state {
            State::Loading(events) => events.push(Box::new(event)),
            State::Active(active) => self.act(active, event),
            State::Closed => {}
        }
    }

    fn act<R>(&self, active: &mut Active<M>, event: impl FnOnce(&mut M, i64) -> R) -> R {
        let before = active.machine.next_deadline_ms();
        let now_ms = self.context.now_ms();
        active.machine.set_wall_ms(now_ms, self.context.clock.now_ms());
        active.machine.set_oldest_peer_version(self.context.log.oldest_peer_version());
        let result = event(&mut active.machine, now_ms);
        for effect in active.machine.take_effects() {
            match effect {
                Effect::Reply(waiter, reply) => {
                    let sender = active.waiters.remove(&waiter).expect("a request is answered once");
                    // Nobody listens if the client has gone.
                    let _ = sender.send(reply);
                }
                Effect::Write(write) => {
                    active.writes.push_back(write);
                    self.has_writes.notify_one();
                }
                Effect::Errand(errand) => {
                    active.errands.push(errand);
                    self.has_errands.notify_one();
                }
                Effect::Log(line) => info!(partition = self.id.partition_id, "[{}] {line}", M::NAME),
            }
        }
        if active.machine.next_deadline_ms() != before {
            self.changed.notify_one();
        }
        result
    }

    /// Loads and then serves until the shard is closed.
    pub(crate) async fn run(self: Arc<Self>) {
        let began = Instant::now();
        let Some(loader) = self.load().await else { return };
        self.context.load_times.record_time(began.elapsed());
        if M::SENDS_MARKERS {
            self.wait_for_replicas(loader.next_offset()).await;
        }
        if self.activate(loader) {
            tokio::join!(biased; self.write(), self.keep_time(), self.run_errands());
        }
    }

    /// Waits until every in-sync replica has the log up to `end_offset`, or the shard is closed.
    async fn wait_for_replicas(&self, end_offset: i64) {
        while self.is_loading() {
            tokio::select! {
                biased;
                () = self.changed.notified() => {}
                replicated = self.context.log.replicated(self.id, end_offset) => match replicated {
                    Ok(()) => return,
                    Err(_) => sleep(LOAD_RETRY).await,
                }
            }
        }
    }

    /// Reads the partition to its end; none if the shard was closed meanwhile.
    async fn load(&self) -> Option<Loader<M::Loaded>> {
        let mut loader = Loader::default();
        while self.is_loading() {
            let (context, id) = (self.context.clone(), self.id);
            let step = elsewhere(move || {
                let read = context.log.read(id, loader.next_offset(), context.load_bytes);
                let step =
                    read.map(|batches| check_batches(&batches).map(|()| (batches.is_empty(), loader.load(&batches))));
                (loader, step)
            });
            let (taken_back, result) = step.await.expect("loading does not panic");
            loader = taken_back;
            match result {
                Ok(Ok((true, _))) => return Some(loader),
                Ok(Ok((false, _))) if has_bug(PlantedBug::GroupsAreReadInPart) => return Some(loader),
                Ok(Ok((false, skipped))) => {
                    for error in skipped {
                        warn!(
                            partition = self.id.partition_id, %error,
                            "[{}] skipped unreadable data while loading {}", M::NAME, M::TOPIC
                        );
                    }
                }
                Ok(Err(error)) => {
                    error!(
                        partition = self.id.partition_id,
                        from_offset = loader.next_offset(),
                        %error,
                        "[{}] this replica of {} is corrupt and is not served: move the partition's leadership to another broker",
                        M::NAME,
                        M::TOPIC
                    );
                    // Closing the shard ends the wait.
                    let _ = timeout(CORRUPT_RETRY, self.changed.notified()).await;
                }
                // The replica may be waiting for a comparison of logs, and logs that itself.
                Err(ErrorCode::NOT_LEADER_OR_FOLLOWER) => sleep(LOAD_RETRY).await,
                Err(error) => {
                    warn!(partition = self.id.partition_id, %error, "[{}] cannot read {}, trying again", M::NAME, M::TOPIC);
                    sleep(LOAD_RETRY).await;
                }
            }
        }
        None
    }

    /// Begins to serve what was loaded; false if the shard was closed meanwhile.
    fn activate(&self, loader: Loader<M::Loaded>) -> bool {
        let mut state = self.lock();
        let State::Loading(events) = &mut *state else { return false };
        let events = std::mem::take(events);
        let settings = self.context.settings().clone();
        let machine = M::start(&settings, loader, self.context.now_ms(), self.context.clock.now_ms());
        info!(
            partition = self.id.partition_id,
            leader_epoch = self.leader_epoch,
            count = machine.count(),
            "[{}] loaded {}",
            M::NAME,
            M::TOPIC
        );
        *state = State::Active(Active {
            machine,
            waiters: BTreeMap::new(),
            next_waiter: 0,
            writes: VecDeque::new(),
            errands: Vec::new(),
        });
        let active = state.active().expect("it has just been set");
        self.act(active, |machine, now_ms| events.into_iter().for_each(|event| event(machine, now_ms)));
        true
    }

    /// Appends what the machine decided, in its order, until the shard is closed.
    async fn write(&self) {
        while let Ok(gathered) = self.gather() {
            if gathered.is_empty() {
                self.has_writes.notified().await;
                continue;
            }
            let results = self.append(&gathered).await;
            let shares_a_batch = gathered.len() > 1;
            let is_too_large =
                |result: &_| matches!(result, Err(ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE));
            for (write, mut result) in gathered.into_iter().zip(results) {
                if shares_a_batch && write.framing == Framing::Plain && is_too_large(&result) {
                    // Only the shared batch may have been too large, so each write is tried by itself.
                    result = self.append(std::slice::from_ref(&write)).await.remove(0);
                }
                // If the shard was closed meanwhile, the waiting requests have been answered with NOT_COORDINATOR.
                let _ = self.with_machine(|machine, now_ms| machine.written(now_ms, write.then, result));
            }
        }
    }

    /// Takes the writes for the next append, or fails if the shard is closed. Plain writes come last, so that nothing
    /// has overtaken them if they have to be appended again.
    fn gather(&self) -> Result<Vec<Write<M::Then>>, ErrorCode> {
        let mut state = self.lock();
        let active = state.active()?;
        let mut gathered = Vec::new();
        let mut gathered_bytes = 0;
        let is_plain = |write: &Write<M::Then>| write.framing == Framing::Plain;
        while gathered_bytes < BATCH_TARGET_BYTES
            && (!gathered.last().is_some_and(is_plain) || active.writes.front().is_some_and(is_plain))
            && let Some(write) = active.writes.pop_front()
        {
            gathered_bytes += size_bytes(&write);
            gathered.push(write);
        }
        Ok(gathered)
    }

    /// For each write the offset of its first record, or why it failed.
    async fn append(&self, writes: &[Write<M::Then>]) -> Vec<Result<i64, ErrorCode>> {
        if matches!(*self.lock(), State::Closed) {
            return vec![Err(ErrorCode::NOT_COORDINATOR); writes.len()];
        }
        let wall_ms = self.context.clock.now_ms();
        let runs = || writes.chunk_by(|left, right| left.framing == Framing::Plain && right.framing == Framing::Plain);
        let batches = runs().map(|run| batch_of(run, wall_ms)).collect();
        let appended = self.context.log.append(self.id, batches, self.context.append_timeout).await;
        let mut results = Vec::with_capacity(writes.len());
        for (run, mut record_offset) in runs().zip(appended) {
            if let Err(error) = record_offset {
                warn!(partition = self.id.partition_id, %error, "[{}] append to {} failed", M::NAME, M::TOPIC);
            }
            for write in run {
                results.push(record_offset);
                record_offset = record_offset.map(|offset| offset + write.records.len() as i64);
            }
        }
        results
    }

    /// Runs the machine's errands side by side, until the shard is closed.
    async fn run_errands(&self) {
        let term = ShardTerm { id: self.id, leader_epoch: self.leader_epoch, since: Instant::now() };
        let mut running = FuturesUnordered::new();
        loop {
            let Ok(errands) = self.lock().active().map(|active| std::mem::take(&mut active.errands)) else { return };
            running.extend(errands.into_iter().map(|errand| (self.context.run_errand)(errand, term)));
            tokio::select! {
                biased;
                () = self.has_errands.notified() => {}
                Some(event) = running.next() => self.tell(event),
            }
        }
    }

    /// Lets the machine act when something is due, and expire what is old now and then, until the shard is closed.
    async fn keep_time(&self) {
        let mut next_expiry = Instant::now() + self.context.expiry_interval;
        loop {
            let Ok(deadline_ms) = self.with_machine(|machine, _| machine.next_deadline_ms()) else { return };
            let next =
                deadline_ms.map_or(next_expiry, |deadline_ms| next_expiry.min(self.context.instant(deadline_ms)));
            tokio::select! {
                biased;
                () = sleep_until(next) => {}
                () = self.changed.notified() => {}
            }
            let is_expiry_due = Instant::now() >= next_expiry;
            let ticked = self.with_machine(|machine, now_ms| {
                machine.tick(now_ms);
                if is_expiry_due {
                    machine.expire(now_ms);
                }
            });
            if ticked.is_err() {
                return;
            }
            if is_expiry_due {
                next_expiry = Instant::now() + self.context.expiry_interval;
            }
        }
    }
}

impl<M: Machine> State<M> {
    fn active(&mut self) -> Result<&mut Active<M>, ErrorCode> {
        match self {
            State::Loading(_) => Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS),
            State::Active(active) => Ok(active),
            State::Closed => Err(ErrorCode::NOT_COORDINATOR),
        }
    }
}

/// Checks framing and CRCs. Loading past a corrupt batch could serve a wrong offset or abort a committed transaction.
fn check_batches(batches: &[u8]) -> Result<(), BatchError> {
    BatchIter::of_any_format(batches).enumerate().try_for_each(|(index, batch)| match batch {
        // The next read begins with it.
        Err(BatchError::Incomplete { .. }) if index > 0 => Ok(()),
        batch => batch?.validate_crc(),
    })
}

/// Writes of one framing as a batch.
fn batch_of<Then>(writes: &[Write<Then>], wall_ms: i64) -> Guarded {
    let (mut batch, guard) = match writes[0].framing {
        Framing::Plain => (BatchBuilder::new(0), None),
        Framing::Transactional(producer, guard) => (in_transaction(producer), guard),
        Framing::Marker(marker) => return (marker.batch(wall_ms), marker.guard()),
    };
    for record in writes.iter().flat_map(|write| &write.records) {
        record.append_to(&mut batch, wall_ms);
    }
    (batch.build(), guard)
}

/// The answer to a parked request. Its sender is dropped when the leadership goes elsewhere.
pub(crate) async fn answer<R>(parked: Result<oneshot::Receiver<R>, ErrorCode>) -> Result<R, ErrorCode> {
    parked?.await.map_err(|_| ErrorCode::NOT_COORDINATOR)
}

fn size_bytes<Then>(write: &Write<Then>) -> usize {
    write.records.iter().map(KeyedRecord::size_bytes).sum()
}
