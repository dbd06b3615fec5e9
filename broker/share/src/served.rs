//! One share partition that this broker serves in one leader epoch, and the task that loads and stores its state.
//!
//! The task has one write in flight, and whatever changes meanwhile goes into the next. It ends when the leader epoch does, when the share
//! coordinator has fenced it, or when no session has the partition and no lock is left. An error that may pass does not end it, because a
//! successor in the same leader epoch would hand out records that are still locked.
//!
//! Unlike Kafka, it stores the start offset that it has chosen for a new share partition before it serves anything. Otherwise the next
//! leader would choose again, and `share.auto.offset.reset=latest` would skip what was written in between.
//!
//! An operator can replace or delete the state while it is loaded here, as when a dead member's connection is still open. The group is empty
//! then. So whenever a session adds a loaded partition, nothing is handed out until the task has compared its state with the stored one.
//!
//! Records are handed out under a [lease](crate::lease), which each successful write renews.
//!
//! Fetches that find nothing wait in a queue, and only the first is woken. Each wakes the next as it leaves, if records are left.

use std::{collections::VecDeque, ops::Deref, sync::Arc, time::Duration};

use kedge_config_schema::group_configs::OffsetReset;
use kedge_coordinator::share_state::{Call, ShareKey, is_temporary};
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use kedge_protocol::ErrorCode;
use kedge_replica::{LedLog, LogWatch};
use kedge_share_partition::{AcknowledgeError, Acknowledgement, Limits, MemberId, SharePartition, StoredState};
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, oneshot},
    time::{sleep, sleep_until, timeout_at},
};
use tracing::{info, warn};

use crate::{
    GroupSettings, SharePartitions,
    lease::{self, Lease},
};

/// The pause after a failed load or write.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
const NOT_LEADER: ErrorCode = ErrorCode::NOT_LEADER_OR_FOLLOWER;

/// Why acknowledgements were not stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// The member does not have the locks.
    #[error(transparent)]
    Refused(#[from] AcknowledgeError),
    /// Any other reason.
    #[error("{}", .0.message())]
    Other(ErrorCode),
}

impl From<ErrorCode> for Failure {
    fn from(code: ErrorCode) -> Failure {
        Failure::Other(code)
    }
}

impl Failure {
    /// The code for the response.
    pub fn code(&self) -> ErrorCode {
        match self {
            Failure::Refused(_) => ErrorCode::INVALID_RECORD_STATE,
            Failure::Other(code) => *code,
        }
    }
}

pub(crate) enum Phase {
    Loading,
    Serving(SharePartition),
    Closed(ErrorCode),
}

pub(crate) struct Inner {
    pub(crate) phase: Phase,
    /// A session has added the partition since its state was last compared with the stored one.
    pub(crate) needs_verifying: bool,
    lease: Lease,
    /// No acknowledgement is confirmed while a former leader may have a lease.
    former_lease_end_ms: i64,
    /// The sessions that have this partition.
    users_count: usize,
    /// The fetches that wait for records.
    waiting: VecDeque<Arc<Notify>>,
    /// The acknowledgements that wait for the next write.
    confirmations: Vec<oneshot::Sender<Result<(), ErrorCode>>>,
}

pub(crate) struct Served {
    pub(crate) key: ShareKey,
    pub(crate) log: LedLog,
    pub(crate) owner: Arc<SharePartitions>,
    pub(crate) inner: Mutex<Inner>,
    /// There is something to write, a deadline has moved, or the partition may be unused.
    pub(crate) has_work: Notify,
    has_waiting: Notify,
    /// The lease was renewed, or the partition has closed.
    lease_changed: Notify,
    pub(crate) has_dead_letters: Notify,
}

/// A session's use of a share partition, which keeps that loaded.
pub(crate) struct Use(Arc<Served>);

impl Deref for Use {
    type Target = Arc<Served>;

    fn deref(&self) -> &Arc<Served> {
        &self.0
    }
}

impl Drop for Use {
    fn drop(&mut self) {
        self.inner.lock().users_count -= 1;
        self.has_work.notify_one();
    }
}

impl Served {
    /// Finds the share partition, or begins to load it.
    pub(crate) fn open(owner: &Arc<SharePartitions>, key: ShareKey) -> Result<Use, ErrorCode> {
        let log = owner.replicas.led_log(key.id)?;
        let former = owner.served.lock().get(&key).filter(|it| it.log.leader_epoch() < log.leader_epoch()).cloned();
        if let Some(former) = former {
            former.close(NOT_LEADER);
        }
        let mut all = owner.served.lock();
        let served = all.entry(key).or_insert_with_key(|key| {
            let (waiting, confirmations, has_work, has_waiting, lease_changed, has_dead_letters) = Default::default();
            let inner = Mutex::new(Inner {
                phase: Phase::Loading,
                needs_verifying: false,
                lease: Lease::default(),
                former_lease_end_ms: 0,
                users_count: 0,
                waiting,
                confirmations,
            });
            let (key, owner) = (key.clone(), owner.clone());
            let served =
                Arc::new(Served { key, log, owner, inner, has_work, has_waiting, lease_changed, has_dead_letters });
            tokio::spawn(served.clone().run());
            served
        });
        let mut inner = served.inner.lock();
        inner.users_count += 1;
        inner.needs_verifying = matches!(inner.phase, Phase::Serving(_));
        served.has_work.notify_one();
        Ok(Use(served.clone()))
    }

    pub(crate) fn settings(&self) -> GroupSettings {
        self.owner.settings(&self.key.group_id)
    }

    pub(crate) fn is_closed(&self) -> bool {
        matches!(self.inner.lock().phase, Phase::Closed(_))
    }

    /// Forgets the partition and its locks. The fetches that wait get this error.
    pub(crate) fn close(&self, error: ErrorCode) {
        self.close_if(error, |_| true);
    }

    /// Returns whether the partition is closed now.
    fn close_if(&self, error: ErrorCode, is_due: impl FnOnce(&Inner) -> bool) -> bool {
        // The table is locked first, so that no session finds a partition that is about to close.
        let mut all = self.owner.served.lock();
        let mut inner = self.inner.lock();
        if matches!(inner.phase, Phase::Closed(_)) {
            return true;
        }
        if !is_due(&inner) {
            return false;
        }
        all.remove(&self.key);
        inner.phase = Phase::Closed(error);
        inner.confirmations.clear();
        self.lease_changed.notify_waiters();
        inner.waiting.drain(..).for_each(|fetch| fetch.notify_one());
        self.has_work.notify_one();
        true
    }

    fn close_if_unused(&self) -> bool {
        let is_unused =
            |inner: &Inner| inner.users_count == 0 && !matches!(&inner.phase, Phase::Serving(it) if !it.is_idle());
        let may_close = {
            let inner = self.inner.lock();
            is_unused(&inner) || matches!(inner.phase, Phase::Closed(_))
        };
        may_close && self.close_if(NOT_LEADER, is_unused)
    }

    /// Has the lease renewed if it does not cover a fetch. It then returns until when the fetch should hold other partitions back.
    pub(crate) fn want_lease(&self, inner: &mut Inner, arrived_ms: i64) -> Option<i64> {
        if inner.lease.covers(arrived_ms) || has_bug(PlantedBug::FormerLeaderDelivers) {
            return None;
        }
        self.has_work.notify_one();
        Some(inner.lease.want(arrived_ms))
    }

    /// The same, if there is something to acquire.
    pub(crate) fn want_lease_for_records(&self, arrived_ms: i64, settings: &GroupSettings) -> Option<i64> {
        let mut inner = self.inner.lock();
        (!inner.lease.covers(arrived_ms) && self.has_records(&inner, settings))
            .then(|| self.want_lease(&mut inner, arrived_ms))?
    }

    /// Waits until the lease covers a fetch, or the partition closes.
    pub(crate) async fn until_leased(&self, arrived_ms: i64) {
        loop {
            let changed = self.lease_changed.notified();
            if self.inner.lock().lease.covers(arrived_ms) || self.is_closed() {
                return;
            }
            changed.await;
        }
    }

    fn has_records(&self, inner: &Inner, settings: &GroupSettings) -> bool {
        let Phase::Serving(partition) = &inner.phase else { return false };
        partition.next_offset(&settings.limits).is_some_and(|it| it < self.log.readable(settings.read_committed).end)
    }

    /// Lets a fetch wait until it is woken or has [left](Served::leave).
    pub(crate) fn enqueue(&self, inner: &mut Inner, fetch: &Arc<Notify>) {
        if !inner.waiting.iter().any(|other| Arc::ptr_eq(other, fetch)) {
            inner.waiting.push_back(fetch.clone());
            self.has_waiting.notify_one();
        }
    }

    /// A fetch has ended, perhaps without taking the records for which it was woken.
    pub(crate) fn leave(&self, fetch: &Arc<Notify>, settings: &GroupSettings) {
        let mut inner = self.inner.lock();
        inner.waiting.retain(|other| !Arc::ptr_eq(other, fetch));
        self.offer(&mut inner, settings);
    }

    /// Wakes the first fetch if there is something to acquire.
    pub(crate) fn offer(&self, inner: &mut Inner, settings: &GroupSettings) {
        if !inner.waiting.is_empty()
            && self.has_records(inner, settings)
            && let Some(fetch) = inner.waiting.pop_front()
        {
            fetch.notify_one();
        }
    }

    /// Applies acknowledgements at once. The future completes when they are stored.
    pub(crate) fn acknowledge(
        self: Arc<Self>,
        member_id: &MemberId,
        acknowledgements: Vec<Acknowledgement>,
        limits: &Limits,
    ) -> impl Future<Output = Result<(), Failure>> + use<> {
        let begin = || {
            self.log.check()?;
            let mut inner = self.inner.lock();
            let partition = match &mut inner.phase {
                Phase::Serving(partition) => partition,
                Phase::Loading => return Err(Failure::Other(ErrorCode::INVALID_RECORD_STATE)),
                Phase::Closed(error) => return Err(Failure::Other(*error)),
            };
            let must_wait = partition.acknowledge(member_id, &acknowledgements, limits, self.owner.now_ms())?;
            let (sender, receiver) =
                (must_wait && !has_bug(PlantedBug::AcceptanceIsNotWaitedFor)).then(oneshot::channel).unzip();
            inner.confirmations.extend(sender);
            self.has_work.notify_one();
            Ok(receiver.zip(Some(inner.former_lease_end_ms)))
        };
        let begun = begin();
        async move {
            if let Some((confirmation, former_lease_end_ms)) = begun? {
                confirmation.await.unwrap_or(Err(NOT_LEADER))?;
                if self.owner.now_ms() < former_lease_end_ms {
                    sleep_until(self.owner.instant_of(former_lease_end_ms)).await;
                }
            }
            for Acknowledgement { offsets, kind } in acknowledgements {
                self.owner.metrics.acknowledgements[kind as usize].add((offsets.end - offsets.start) as u64);
            }
            Ok(())
        }
    }

    /// Releases the records of a member whose session has ended.
    pub(crate) fn release(&self, member_id: &str, limits: &Limits) {
        if let Phase::Serving(partition) = &mut self.inner.lock().phase {
            partition.release(member_id, limits);
        }
        self.has_work.notify_one();
    }

    async fn run(self: Arc<Self>) {
        let error = match self.load().await {
            Ok(loaded) => tokio::select! {
                biased;
                error = self.store(loaded) => error,
                error = self.watch_log() => error,
                never = self.forward_dead_letters() => match never {},
            },
            Err(error) => error,
        };
        self.close(error);
    }

    /// Loads the state, and returns its epoch and start offset. The error is one that a client's fetch understands.
    async fn load(&self) -> Result<(i32, i64), ErrorCode> {
        let (state_epoch, mut stored) = loop {
            let error = match self.read_state().await {
                Ok(loaded) => break loaded,
                Err(ErrorCode::FENCED_LEADER_EPOCH | ErrorCode::FENCED_STATE_EPOCH) => NOT_LEADER,
                Err(error) => error,
            };
            // A client fetches again at once after an error.
            sleep(RETRY_PAUSE).await;
            self.log.check()?;
            if error == NOT_LEADER || self.close_if_unused() {
                return Err(NOT_LEADER);
            }
            if error != ErrorCode::OFFSET_NOT_AVAILABLE {
                warn!(share_partition = %self.key, %error, "cannot load the state of a share partition");
            }
            if !is_temporary(error) && error != ErrorCode::OFFSET_NOT_AVAILABLE {
                return Err(ErrorCode::UNKNOWN_SERVER_ERROR);
            }
        };
        let mut inner = self.inner.lock();
        if let Phase::Closed(error) = inner.phase {
            return Err(error);
        }
        if has_bug(PlantedBug::LoadSkipsRecordsInFlight) {
            stored = StoredState::starting_at(stored.batches.last().map_or(stored.start_offset, |it| it.offsets.end));
        }
        if self.log.leader_epoch() > 0 {
            inner.former_lease_end_ms = self.owner.now_ms() + lease::DURATION_MS + 1;
        }
        inner.phase = Phase::Serving(SharePartition::load(&stored));
        inner.waiting.drain(..).for_each(|fetch| fetch.notify_one());
        Ok((state_epoch, stored.start_offset))
    }

    async fn read_state(&self) -> Result<(i32, StoredState), ErrorCode> {
        let (states, leader_epoch) = (&self.owner.states, self.log.leader_epoch());
        let found = states.ask(&self.key, &Call::Read { leader_epoch }).await?;
        if found.stored.start_offset >= 0 {
            return Ok((found.state_epoch, found.stored));
        }
        let start_offset = match self.settings().offset_reset {
            OffsetReset::Earliest => self.log.readable(false).start,
            OffsetReset::Latest => self.log.offset_at(None)?,
            OffsetReset::ByDuration(age_ms) => {
                self.log.offset_at(Some(self.owner.clock.now_ms().saturating_sub(age_ms).max(0)))?
            }
        };
        let (state_epoch, update) = (found.state_epoch, StoredState::starting_at(start_offset));
        states.ask(&self.key, &Call::Write { state_epoch, leader_epoch, update: update.clone() }).await?;
        info!(share_partition = %self.key, start_offset, "a share group begins to read a partition");
        Ok((state_epoch, update))
    }

    /// Stores the changes and lets locks expire, until the partition has to close.
    async fn store(&self, (state_epoch, mut stored_start): (i32, i64)) -> ErrorCode {
        while !self.close_if_unused() {
            if self.inner.lock().needs_verifying && self.is_replaced(state_epoch, stored_start).await {
                break;
            }
            let (settings, now_ms) = (self.settings(), self.owner.now_ms());
            let (write, deadline_ms) = {
                let Inner { phase: Phase::Serving(partition), confirmations, lease, needs_verifying, .. } =
                    &mut *self.inner.lock()
                else {
                    break;
                };
                let early_ms =
                    if has_bug(PlantedBug::LocksExpireEarly) { settings.limits.lock_duration_ms.into() } else { 0 };
                let expired_count = partition.expire(now_ms + early_ms, &settings.limits);
                self.owner.metrics.expired_locks.add(expired_count as u64);
                let write = (partition.has_news() || (lease.is_wanted() && !*needs_verifying))
                    .then(|| (partition.begin_write(), std::mem::take(confirmations)));
                (write, partition.deadline_ms())
            };
            let Some((update, confirmations)) = write else {
                if self.inner.lock().needs_verifying {
                    continue;
                }
                match deadline_ms.map(|deadline_ms| self.owner.instant_of(deadline_ms)) {
                    Some(deadline) => _ = timeout_at(deadline, self.has_work.notified()).await,
                    None => self.has_work.notified().await,
                }
                continue;
            };
            let start_offset = update.start_offset;
            let call = Call::Write { state_epoch, leader_epoch: self.log.leader_epoch(), update };
            let result = self.owner.states.ask(&self.key, &call).await.map(drop);
            // INVALID_REQUEST says that the state was deleted.
            if let Err(ErrorCode::FENCED_LEADER_EPOCH | ErrorCode::FENCED_STATE_EPOCH | ErrorCode::INVALID_REQUEST) =
                result
            {
                break;
            }
            stored_start = if result.is_ok() { start_offset } else { stored_start };
            self.end_write(now_ms, result.is_ok(), &settings);
            confirmations.into_iter().for_each(|confirmation| _ = confirmation.send(result));
            if let Err(error) = result {
                warn!(share_partition = %self.key, %error, "cannot store the state of a share partition");
                if !self.is_leader_in_metadata() {
                    break;
                }
                sleep(RETRY_PAUSE).await;
            }
        }
        NOT_LEADER
    }

    /// Whether the stored state is no longer the one that was loaded. If that cannot be found out, the need to verify it remains.
    ///
    /// A group that was deleted and created again can have the same state epoch, but its start offset is not that far yet.
    async fn is_replaced(&self, state_epoch: i32, stored_start: i64) -> bool {
        let Ok(found) = self.owner.states.ask(&self.key, &Call::Summarize).await else {
            sleep(RETRY_PAUSE).await;
            return false;
        };
        if found.state_epoch != state_epoch || found.stored.start_offset < stored_start {
            return true;
        }
        let mut inner = self.inner.lock();
        inner.needs_verifying = false;
        inner.waiting.drain(..).for_each(|fetch| fetch.notify_one());
        false
    }

    fn end_write(&self, began_ms: i64, is_stored: bool, settings: &GroupSettings) {
        let mut inner = self.inner.lock();
        if is_stored {
            if inner.lease.is_wanted() {
                // The first of them may have arrived too late for this renewal, and would not wake the next.
                inner.waiting.drain(..).for_each(|fetch| fetch.notify_one());
                self.lease_changed.notify_waiters();
            }
            inner.lease.renew(began_ms);
        }
        if let Phase::Serving(partition) = &mut inner.phase {
            partition.end_write(is_stored);
            if partition.dead_letters().is_some() {
                self.has_dead_letters.notify_one();
            }
        }
        self.offer(&mut inner, settings);
    }

    fn is_leader_in_metadata(&self) -> bool {
        let (image, id) = (self.owner.image.load().image, self.key.id);
        image
            .topics
            .partition(&id.topic_id, id.partition_id)
            .is_some_and(|it| it.leader_epoch == self.log.leader_epoch())
    }

    /// Wakes a fetch when the log has grown. Appends do not wake this task while no fetch waits.
    async fn watch_log(&self) -> ErrorCode {
        let watch = LogWatch::default();
        self.log.add_to(&watch);
        loop {
            match self.log.check() {
                Ok(()) => {}
                // A disk that stalls can recover in the same leader epoch, and the locks have to outlast that.
                Err(ErrorCode::KAFKA_STORAGE_ERROR) if self.is_leader_in_metadata() => {
                    sleep(RETRY_PAUSE).await;
                    continue;
                }
                Err(error) => return error,
            }
            let is_awaited = !self.inner.lock().waiting.is_empty();
            if is_awaited {
                let settings = self.settings();
                self.offer(&mut self.inner.lock(), &settings);
                watch.changed().await;
            } else {
                self.has_waiting.notified().await;
            }
        }
    }
}
