//! Incremental fetch sessions (KIP-227): what a client fetches is remembered, so that its next request names only what changed and
//! the answer holds only what is new. No IO; the table is shared by all connections, behind one lock.
//!
//! A request of a session looks at the partitions that it names, at those that have moved since the last look (each session is
//! registered with its partitions as a [`Waiter`]), and at those that were not settled then: it costs what has changed, not what
//! the session holds. Where a follower is in sync and at the log end, its [`IdleMark`] follows the session's requests. A
//! [`Sweep`] looks at a follower's other partitions in turn, because it may be able to join their ISR. A slow sweep looks at all
//! partitions, for changes that wake nobody, such as that of a topic config. After a change of the ACLs, the next request looks at all.
//!
//! Kafka's rules: at most `max.incremental.fetch.session.cache.slots` sessions; followers are privileged. A session idle for two
//! minutes goes first; else a consumer's goes for a follower's, and one older than two minutes for a larger one. No room means
//! session id 0: the client goes on with full requests. Different: all sessions together hold at most [`PARTITIONS_MAX`]
//! partitions, since a request may name any number of them, and idle ones go though there is room.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use kedge_metadata_state::{MonotonicTime, image::SecurityImage};
use kedge_protocol::{
    ErrorCode, Uuid,
    messages::{
        FetchRequest,
        fetch_request::{FetchPartition, FetchTopic, ForgottenTopic},
    },
    split_mix::Random,
    wire::LazyArray,
};

use crate::{
    Waiter,
    idle_mark::{IdleMark, LastRequest},
    sweep::{Sweep, period_of_looks},
};

/// A session younger than this is not evicted by its like, and one idle for longer is evicted first. Milliseconds, as in Kafka.
const MIN_RESIDENCE_MS: i64 = 120_000;
/// Bound on the partitions of all sessions.
const PARTITIONS_MAX: usize = 1_000_000;
/// "No session".
pub(crate) const NO_SESSION: i32 = 0;
/// Epoch of a request that opens a session.
const INITIAL_EPOCH: i32 = 0;
/// Epoch of a request that wants none, or closes one.
const FINAL_EPOCH: i32 = -1;

/// A partition as the client named it: by topic id from v13 on, by name before.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct SessionKey {
    pub(crate) topic_id: Uuid,
    /// One for all partitions of a topic: a request may name a million of them, under a name of 32 KB.
    topic_name: Option<Arc<str>>,
    pub(crate) partition_id: i32,
}

impl SessionKey {
    /// Empty if the topic goes by its id.
    pub(crate) fn topic_name(&self) -> &str {
        self.topic_name.as_deref().unwrap_or_default()
    }
}

/// A partition to fetch.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RequestedPartition {
    /// What the request's [`Waiter`] knows it by: its place in the request, or a number of the session.
    pub(crate) number: usize,
    pub(crate) key: SessionKey,
    pub(crate) fetch: FetchPartition,
}

/// The parts of a partition's response that decide whether an incremental one includes it.
#[derive(Clone, Debug)]
pub(crate) struct Outcome {
    pub(crate) has_records: bool,
    /// An error or a divergence: told every time.
    pub(crate) is_exceptional: bool,
    /// There is more than the reader has asked for.
    pub(crate) is_behind: bool,
    pub(crate) high_watermark: i64,
    pub(crate) log_start_offset: i64,
    /// Set if the reader is an in-sync follower at the log end.
    pub(crate) idle_mark: Option<IdleMark>,
}

/// How a request stands to the session table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// No session.
    Sessionless,
    /// A full request that may open a session.
    Full,
    /// A request of a session, which has moved on to `next_epoch` for it.
    Incremental { session_id: i32, next_epoch: i32 },
}

/// A request that was let in.
#[derive(Debug)]
pub(crate) struct SessionFetch {
    pub(crate) mode: Mode,
    /// The partitions to read, in order.
    pub(crate) wanted: Vec<RequestedPartition>,
    /// Is woken when one of the partitions changes.
    pub(crate) waiter: Arc<Waiter>,
}

#[derive(Debug)]
struct CachedPartition {
    wanted: RequestedPartition,
    /// The lower, the earlier it is fetched; one that had records goes to the end.
    place: u64,
    /// The last values that were sent to the client, or −1.
    high_watermark: i64,
    log_start_offset: i64,
    /// The mark that is attached to this session, if any.
    idle_mark: Option<IdleMark>,
}

impl CachedPartition {
    fn new(wanted: RequestedPartition, place: u64) -> CachedPartition {
        CachedPartition { wanted, place, high_watermark: -1, log_start_offset: -1, idle_mark: None }
    }

    /// Notes the partition's state in this response. Returns whether the response has to include it.
    fn tell(&mut self, outcome: &Outcome) -> bool {
        let is_news = outcome.has_records
            || outcome.is_exceptional
            || self.high_watermark != outcome.high_watermark
            || self.log_start_offset != outcome.log_start_offset;
        // After an error the state is told again, whatever it is.
        self.high_watermark = if outcome.is_exceptional { -1 } else { outcome.high_watermark };
        self.log_start_offset = outcome.log_start_offset;
        is_news
    }

    fn detach_mark(&mut self, last_request: &LastRequest) {
        if let Some(mark) = self.idle_mark.take() {
            mark.detach(last_request);
        }
    }
}

#[derive(Debug)]
struct Session {
    /// The epoch of the next request.
    next_epoch: i32,
    uses_topic_ids: bool,
    is_privileged: bool,
    created_ms: MonotonicTime,
    last_request: LastRequest,
    /// Has the ACLs under which all partitions were last authorized.
    authorized_by: Option<SecurityImage>,
    /// When the sweep last gave any. None: the next request looks at everything.
    swept_ms: Option<MonotonicTime>,
    sweep: Sweep<usize>,
    slow_swept_ms: MonotonicTime,
    slow_sweep: Sweep<usize>,
    partitions: BTreeMap<usize, CachedPartition>,
    number_of: HashMap<SessionKey, usize>,
    /// What the next request looks at.
    due: BTreeSet<usize>,
    /// A follower's partitions in which it was at the log end at the last look, but got no [`IdleMark`].
    unmarked: BTreeMap<usize, ()>,
    next_number: usize,
    next_place: u64,
    /// Registered with the partitions by their numbers.
    waiter: Arc<Waiter>,
}

impl Session {
    fn len(&self) -> usize {
        self.partitions.len()
    }

    fn upsert(&mut self, mut wanted: RequestedPartition) {
        let number = match self.number_of.get(&wanted.key) {
            Some(number) => {
                wanted.number = *number;
                self.partitions.get_mut(number).expect("every number is taken").wanted = wanted;
                *number
            }
            None => self.push(wanted),
        };
        self.due.insert(number);
    }

    fn push(&mut self, mut wanted: RequestedPartition) -> usize {
        let number = self.next_number;
        self.next_number += 1;
        wanted.number = number;
        self.number_of.insert(wanted.key.clone(), number);
        let place = self.take_place();
        self.partitions.insert(number, CachedPartition::new(wanted, place));
        self.waiter.follow(number);
        number
    }

    fn take_place(&mut self) -> u64 {
        self.next_place += 1;
        self.next_place
    }

    fn forget(&mut self, key: &SessionKey) {
        if let Some(number) = self.number_of.remove(key) {
            if let Some(mut remembered) = self.partitions.remove(&number) {
                remembered.detach_mark(&self.last_request);
            }
            self.due.remove(&number);
            self.unmarked.remove(&number);
            self.waiter.forget(number);
        }
    }

    /// Makes the partitions that have changed since the last call due.
    fn take_moved(&mut self) -> Vec<usize> {
        let mut moved = self.waiter.take_moved();
        moved.retain(|number| self.partitions.contains_key(number));
        self.due.extend(&moved);
        moved
    }

    /// Makes the partitions due whose turn it is.
    fn sweep(&mut self, now_ms: MonotonicTime, period: Duration) {
        let Some(swept_ms) = self.swept_ms else {
            self.swept_ms = Some(now_ms);
            return self.due.extend(self.partitions.keys());
        };
        let since = |then_ms: MonotonicTime| Duration::from_millis(u64::try_from(now_ms - then_ms).unwrap_or(0));
        let unmarked = self.sweep.due(&self.unmarked, since(swept_ms), period);
        if !unmarked.is_empty() || self.unmarked.is_empty() {
            self.swept_ms = Some(now_ms);
        }
        let others =
            self.slow_sweep.due(&self.partitions, since(self.slow_swept_ms), period_of_looks(self.len(), period));
        if !others.is_empty() {
            self.slow_swept_ms = now_ms;
        }
        self.due.extend(unmarked.into_iter().chain(others));
    }

    /// Counts a request as a fetch at the log end, for every partition that has a mark and is not due.
    fn note_request(&mut self, now_ms: MonotonicTime) {
        for number in &self.due {
            self.partitions.get_mut(number).expect("what is due is remembered").detach_mark(&self.last_request);
        }
        self.last_request.set(now_ms);
    }

    /// Notes the result of a look at a partition. Returns whether the client has to be told of it.
    fn settle(&mut self, number: usize, outcome: &Outcome) -> bool {
        let Some(remembered) = self.partitions.get_mut(&number) else { return true };
        remembered.detach_mark(&self.last_request);
        if outcome.is_exceptional || outcome.is_behind {
            self.due.insert(number);
            return remembered.tell(outcome);
        }
        self.due.remove(&number);
        if let Some(mark) = &outcome.idle_mark {
            mark.attach(&self.last_request);
            remembered.idle_mark = Some(mark.clone());
            self.unmarked.remove(&number);
        } else if self.is_privileged {
            self.unmarked.insert(number, ());
        }
        remembered.tell(outcome)
    }

    /// These partitions, in the order of fetching.
    fn in_order(&self, numbers: impl IntoIterator<Item = usize>) -> Vec<RequestedPartition> {
        let mut found: Vec<&CachedPartition> =
            numbers.into_iter().filter_map(|number| self.partitions.get(&number)).collect();
        found.sort_unstable_by_key(|remembered| remembered.place);
        found.into_iter().map(|remembered| remembered.wanted.clone()).collect()
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.partitions.values_mut().for_each(|remembered| remembered.detach_mark(&self.last_request));
    }
}

/// The session table.
#[derive(Debug)]
pub(crate) struct FetchSessions {
    slots: usize,
    /// The period of the sweep, and the shortest period of the slow sweep.
    sweep_period: Duration,
    sessions: BTreeMap<i32, Session>,
    partitions_count: usize,
    /// What the next ids are drawn from.
    ids: Random,
    /// Sessions that had to make room.
    pub(crate) evictions: u64,
}

impl FetchSessions {
    /// An empty table of `slots` sessions. Ids are drawn from `seed`, which differs from start to start: a client that comes back with a
    /// session of an earlier process must not meet another client's, and none learns from its own id what the others' are.
    pub(crate) fn new(slots: usize, seed: u64, sweep_period_ms: i64) -> FetchSessions {
        let sweep_period = Duration::from_millis(sweep_period_ms.unsigned_abs());
        FetchSessions {
            slots,
            sweep_period,
            sessions: BTreeMap::new(),
            partitions_count: 0,
            ids: Random::new(seed),
            evictions: 0,
        }
    }

    /// Lets the next request of every session look at all of its partitions: something has changed about the readers.
    pub(crate) fn look_at_all(&mut self) {
        self.sessions.values_mut().for_each(|session| session.swept_ms = None);
    }

    /// Notes the ACLs under which a request of this session is authorized. If they have changed, the session's next
    /// [`FetchSessions::begin`] returns all of its partitions, so that a reader of idle ones hears of a revoked permission as it would from
    /// Kafka.
    pub(crate) fn follow_acls(&mut self, session_id: i32, security: &SecurityImage) {
        let Some(session) = self.sessions.get_mut(&session_id) else { return };
        match &session.authorized_by {
            Some(before) if before.acls.ptr_eq(&security.acls) => return,
            Some(_) => session.swept_ms = None,
            None => {}
        }
        session.authorized_by = Some(security.clone());
    }

    /// Sessions there are, and partitions in them.
    pub(crate) fn size(&self) -> (usize, usize) {
        (self.sessions.len(), self.partitions_count)
    }

    /// Forgets sessions that nobody has used for two minutes. Most clients leave without a word, and what they fetched would stay in memory
    /// until the slots are full; one that comes back begins a new session.
    pub(crate) fn forget_idle(&mut self, now_ms: MonotonicTime) {
        // A request that waits holds the waiter too.
        let is_idle = |session: &Session| {
            now_ms - session.last_request.get() > MIN_RESIDENCE_MS && Arc::strong_count(&session.waiter) == 1
        };
        let idle = self.sessions.iter().filter(|(_, session)| is_idle(session));
        let idle: Vec<i32> = idle.map(|(session_id, _)| *session_id).collect();
        idle.into_iter().for_each(|session_id| self.remove(session_id));
    }

    /// Begins a request: finds or creates its session, and returns the partitions to read. An error is the response's
    /// top-level error.
    pub(crate) fn begin(
        &mut self,
        request: &FetchRequest,
        api_version: i16,
        now_ms: MonotonicTime,
    ) -> Result<SessionFetch, ErrorCode> {
        let (session_id, epoch) =
            if api_version < 7 { (NO_SESSION, FINAL_EPOCH) } else { (request.session_id, request.session_epoch) };
        if epoch == INITIAL_EPOCH || epoch == FINAL_EPOCH {
            self.remove(session_id);
            let mode = if epoch == FINAL_EPOCH { Mode::Sessionless } else { Mode::Full };
            return Ok(SessionFetch { mode, wanted: wanted(&request.topics).collect(), waiter: Arc::default() });
        }
        let Some(session) = self.sessions.get_mut(&session_id) else {
            return Err(ErrorCode::FETCH_SESSION_ID_NOT_FOUND);
        };
        if session.uses_topic_ids != (api_version >= 13) {
            return Err(ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR);
        }
        if session.next_epoch != epoch {
            return Err(ErrorCode::INVALID_FETCH_SESSION_EPOCH);
        }
        let before = session.len();
        for wanted in wanted(&request.topics) {
            session.upsert(wanted);
        }
        for key in forgotten(&request.forgotten_topics_data) {
            session.forget(&key);
        }
        session.next_epoch = next_epoch(epoch);
        // Whoever still waits for an earlier request of this session has been overtaken.
        session.waiter.interrupt();
        let (mode, len) = (Mode::Incremental { session_id, next_epoch: session.next_epoch }, session.len());
        self.partitions_count = self.partitions_count + len - before;
        if len == 0 {
            self.remove(session_id);
            return Ok(SessionFetch { mode: Mode::Sessionless, wanted: Vec::new(), waiter: Arc::default() });
        }
        if self.partitions_count > PARTITIONS_MAX {
            self.remove(session_id);
            return Err(ErrorCode::FETCH_SESSION_ID_NOT_FOUND);
        }
        let session = self.sessions.get_mut(&session_id).expect("found above");
        session.take_moved();
        session.sweep(now_ms, self.sweep_period);
        session.note_request(now_ms);
        let wanted = session.in_order(session.due.iter().copied());
        Ok(SessionFetch { mode, wanted, waiter: session.waiter.clone() })
    }

    /// The partitions that have changed while an incremental request waits. None if a later request of its session has
    /// overtaken it.
    pub(crate) fn moved(&mut self, session_id: i32, next_epoch: i32) -> Option<Vec<RequestedPartition>> {
        let session = self.sessions.get_mut(&session_id).filter(|session| session.next_epoch == next_epoch)?;
        let moved = session.take_moved();
        Some(session.in_order(moved))
    }

    /// Ends a request. Returns the session ID for the response, and for each partition whether the response includes
    /// it.
    pub(crate) fn finish(
        &mut self,
        mode: Mode,
        waiter: &Arc<Waiter>,
        is_privileged: bool,
        uses_topic_ids: bool,
        results: &[(RequestedPartition, Outcome)],
        now_ms: MonotonicTime,
    ) -> Result<(i32, Vec<bool>), ErrorCode> {
        match mode {
            Mode::Sessionless => Ok((NO_SESSION, vec![true; results.len()])),
            Mode::Full => {
                let session_id = self.open(waiter, is_privileged, uses_topic_ids, results, now_ms);
                Ok((session_id, vec![true; results.len()]))
            }
            Mode::Incremental { session_id, next_epoch } => {
                let session = self.sessions.get_mut(&session_id);
                // Another request of the same session was faster: this one's answer would confuse the client.
                let Some(session) = session.filter(|session| session.next_epoch == next_epoch) else {
                    return Err(ErrorCode::INVALID_FETCH_SESSION_EPOCH);
                };
                let mut told = Vec::with_capacity(results.len());
                for (wanted, outcome) in results {
                    told.push(session.settle(wanted.number, outcome));
                    if outcome.has_records {
                        let place = session.take_place();
                        session.partitions.entry(wanted.number).and_modify(|remembered| remembered.place = place);
                    }
                }
                Ok((session_id, told))
            }
        }
    }

    fn open(
        &mut self,
        waiter: &Arc<Waiter>,
        is_privileged: bool,
        uses_topic_ids: bool,
        results: &[(RequestedPartition, Outcome)],
        now_ms: MonotonicTime,
    ) -> i32 {
        let has_room = self.sessions.len() < self.slots || self.evict_for(is_privileged, results.len(), now_ms);
        if !has_room || self.partitions_count + results.len() > PARTITIONS_MAX {
            return NO_SESSION;
        }
        let mut session = Session {
            next_epoch: next_epoch(INITIAL_EPOCH),
            uses_topic_ids,
            is_privileged,
            created_ms: now_ms,
            last_request: LastRequest::new(now_ms),
            authorized_by: None,
            swept_ms: Some(now_ms),
            sweep: Sweep::default(),
            slow_swept_ms: now_ms,
            slow_sweep: Sweep::default(),
            partitions: BTreeMap::new(),
            number_of: HashMap::new(),
            due: BTreeSet::new(),
            unmarked: BTreeMap::new(),
            next_number: results.len(),
            next_place: 0,
            waiter: waiter.clone(),
        };
        for (wanted, outcome) in results {
            // A partition that is named twice counts as named last.
            session.forget(&wanted.key);
            session.number_of.insert(wanted.key.clone(), wanted.number);
            let place = session.take_place();
            session.partitions.insert(wanted.number, CachedPartition::new(wanted.clone(), place));
            session.settle(wanted.number, outcome);
        }
        waiter.keep(session.partitions.keys().copied());
        let session_id = self.new_session_id();
        self.partitions_count += session.len();
        self.sessions.insert(session_id, session);
        session_id
    }

    fn new_session_id(&mut self) -> i32 {
        loop {
            let session_id = (self.ids.next_u64() >> 33) as i32;
            if session_id > NO_SESSION && !self.sessions.contains_key(&session_id) {
                return session_id;
            }
        }
    }

    /// Makes room for a session of `partitions` partitions, if one is less worth keeping.
    fn evict_for(&mut self, is_privileged: bool, partitions: usize, now_ms: MonotonicTime) -> bool {
        let oldest =
            self.sessions.iter().min_by_key(|(session_id, session)| (session.last_request.get(), **session_id));
        let stale = oldest.filter(|(_, session)| now_ms - session.last_request.get() > MIN_RESIDENCE_MS);
        let victim = stale.map(|(session_id, _)| *session_id).or_else(|| {
            let is_evictable = |session: &Session| {
                let is_settled = now_ms - session.created_ms > MIN_RESIDENCE_MS;
                is_settled || (is_privileged && !session.is_privileged)
            };
            let evictable = self.sessions.iter().filter(|(_, session)| is_evictable(session));
            let least = evictable.min_by_key(|(id, session)| (session.is_privileged, session.len(), **id));
            let is_worth_less =
                |session: &Session| (session.is_privileged, session.len()) <= (is_privileged, partitions);
            least.filter(|(_, session)| is_worth_less(session)).map(|(session_id, _)| *session_id)
        });
        let Some(victim) = victim else { return false };
        self.remove(victim);
        self.evictions += 1;
        true
    }

    fn remove(&mut self, session_id: i32) {
        if let Some(session) = self.sessions.remove(&session_id) {
            self.partitions_count -= session.len();
        }
    }
}

/// Epochs go 0 (open), 1, 2, … and from 2³¹−1 back to 1.
fn next_epoch(epoch: i32) -> i32 {
    epoch.checked_add(1).unwrap_or(1)
}

/// Makes the keys of a topic's partitions.
fn keys_of(topic_id: Uuid, topic_name: &str) -> impl Fn(i32) -> SessionKey + use<> {
    let topic_name: Option<Arc<str>> = (!topic_name.is_empty()).then(|| topic_name.into());
    move |partition_id| SessionKey { topic_id, topic_name: topic_name.clone(), partition_id }
}

fn wanted(topics: &[FetchTopic]) -> impl Iterator<Item = RequestedPartition> + '_ {
    let named = topics.iter().flat_map(|topic| {
        let key = keys_of(topic.topic_id, &topic.topic);
        topic.partitions.iter().map(move |fetch| (key(fetch.partition), fetch))
    });
    named.enumerate().map(|(number, (key, fetch))| RequestedPartition { number, key, fetch: fetch.clone() })
}

fn forgotten(topics: &LazyArray<ForgottenTopic>) -> impl Iterator<Item = SessionKey> + '_ {
    topics.iter().flat_map(|topic| {
        let key = keys_of(topic.topic_id, &topic.topic);
        topic.into_owned().partitions.into_iter().map(key)
    })
}

#[cfg(test)]
mod tests;
