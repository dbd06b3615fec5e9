//! The transactional IDs of one partition of `__transaction_state`, as a state machine without I/O. Pure. The [parent
//! module](super) has the safety argument.
//!
//! An ID has at most one write in flight, and changes in memory only when that write is on every in-sync replica. A
//! commit and the abort for a timeout can therefore not both be decided from the same open transaction.
//!
//! A write that has failed may still be in the log. That is harmless, because nobody has acted on it. Either a later
//! write of this coordinator follows it and replaces it, or the next coordinator loads it and acts on it first. The ID
//! has to accept writes again after a failure, which the simulator checks with the planted bug
//! `FailedWriteStaysPending`.
//!
//! A call that arrives during a write, or while markers are being written, waits for a moment. Kafka answers
//! CONCURRENT_TRANSACTIONS at once, after which the Java client sleeps for 20 ms or for `retry.backoff.ms`. The wait is
//! usually shorter. With `transaction.version` 2, several leaders add their partitions at once, and those that wait share
//! one write.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::oldest_peer_version::Release;
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use kedge_protocol::ErrorCode;

use super::{
    calls::{Call, Decision, Reply},
    transaction::{LoadedTransactions, Partitions, Transaction, TransactionState, record},
};
use crate::{
    internal_topics::TRANSACTION_STATE_TOPIC,
    machine::{self, Framing, Loader, Machine, Producer, TransactionVersion, WaiterId, Write},
};

/// How long a call waits for its turn before it is told to come again. Far below any client's timeout: a call that its client has given
/// up must not be carried out.
const TURN_MS: i64 = 250;
/// Before a write that nobody waits for is tried again.
const RETRY_MS: i64 = 200;

/// The coordinator's settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// `transaction.max.timeout.ms`.
    pub max_timeout_ms: i32,
    /// `transactional.id.expiration.ms`.
    pub id_expiration_ms: i64,
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`: how long producers have after a load to find their coordinator.
    pub grace_ms: i64,
    /// The finalized level of `transaction.version`.
    pub feature_level: i16,
}

/// What an id is once its record is in the log.
#[derive(Clone, Debug, PartialEq)]
pub struct Then {
    transactional_id: String,
    /// None: it is forgotten.
    next: Option<Transaction>,
    waiters: Vec<WaiterId>,
}

/// The markers of a prepared transaction. [`Core::marked`] has to be called when all are written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Marking {
    /// Whose transaction.
    pub transactional_id: String,
    /// What the markers carry.
    pub producer: Producer,
    /// False for abort markers.
    pub is_commit: bool,
    /// By which version the transaction ends.
    pub version: TransactionVersion,
    /// Where they go.
    pub partitions: Partitions,
}

/// What the machine wants done.
pub type Effect = machine::Effect<Reply, Then, Marking>;

#[derive(Debug)]
struct Entry {
    transaction: Transaction,
    is_writing: bool,
    /// When an open transaction is aborted, or one whose markers are written is completed.
    due_ms: Option<i64>,
    waiting: Option<Box<Waiting>>,
    /// The last producer epoch in which an EndTxn had to be repeated. See [`Turn::must_be_repeated`].
    repeated_in: Option<Producer>,
}

#[derive(Debug)]
struct Waiting {
    call: Call,
    waiters: Vec<WaiterId>,
    until_ms: i64,
}

impl Waiting {
    /// Takes over another call, if both are of leaders that add partitions for the same producer.
    fn absorb(&mut self, other: &Waiting) -> bool {
        use TransactionVersion::V2;
        let (Call::Add(producer, partitions, V2), Call::Add(other_producer, more, V2)) = (&mut self.call, &other.call)
        else {
            return false;
        };
        if producer != other_producer {
            return false;
        }
        more.iter().for_each(|(topic, more)| partitions.entry(topic.clone()).or_default().extend(more));
        self.waiters.extend(&other.waiters);
        true
    }
}

impl Entry {
    fn new(transaction: Transaction) -> Entry {
        Entry { transaction, is_writing: false, due_ms: None, waiting: None, repeated_in: None }
    }

    /// Whether the ID may be forgotten, if that requires its last use to be at or before `used_before_ms`.
    ///
    /// An open or prepared transaction is kept however old it is, because only its record says which partitions still
    /// need a marker. An ID with a write in flight is in use.
    fn is_expired(&self, used_before_ms: i64) -> bool {
        let Transaction { state, update_ms, .. } = self.transaction;
        state.is_over() && !self.is_writing && update_ms <= used_before_ms
    }

    fn deadline_ms(&self) -> Option<i64> {
        let due_ms = self.due_ms.filter(|_| !self.is_writing);
        due_ms.into_iter().chain(self.waiting.as_ref().map(|waiting| waiting.until_ms)).min()
    }
}

/// The transactional ids of one partition.
#[derive(Debug)]
pub struct Core {
    settings: Settings,
    /// No broker that may become the coordinator is too old to read a record with tags.
    peers_read_tags: bool,
    /// How far the time of day is ahead of `now_ms`.
    wall_ahead_ms: i64,
    /// No transaction is aborted for its age before this.
    grace_ends_ms: i64,
    entries: BTreeMap<String, Entry>,
    /// One for each id that waits for something.
    deadlines: BTreeSet<(i64, String)>,
    effects: Vec<Effect>,
}

/// One id while it handles one event.
struct Turn<'a> {
    transactional_id: &'a str,
    entry: &'a mut Entry,
    now_ms: i64,
    wall_ms: i64,
    grace_ends_ms: i64,
    feature_level: i16,
    peers_read_tags: bool,
    effects: &'a mut Vec<Effect>,
}

impl Turn<'_> {
    /// Whether this is the first EndTxn of version 2 in an epoch without any partition. It may have overtaken its batches.
    ///
    /// The Java producer checks for unsent batches before it locks its queue of requests, so just after a response it can send the next
    /// EndTxn too early. A commit would then fail fatally. An abort would succeed, and the batches would go into the next transaction.
    /// After a retriable error, the producer first sends the batches, or discards them for an abort. Apache Kafka usually gives that
    /// error because it is still writing the last markers. Kedge waits for those instead, so it has to ask for the repetition.
    fn must_be_repeated(&mut self, call: &Call) -> bool {
        let Call::EndEpoch { producer, .. } = *call else { return false };
        let is_empty = !self.entry.is_writing && self.entry.transaction.has_nothing_of(producer);
        is_empty && self.entry.repeated_in.replace(producer) != Some(producer)
    }

    fn call(&mut self, waiting: Waiting) {
        if self.must_be_repeated(&waiting.call) {
            return self.reply(waiting.waiters, Reply::Refused(ErrorCode::CONCURRENT_TRANSACTIONS));
        }
        let version = TransactionVersion::at_level(self.feature_level);
        match self.entry.transaction.decide(&waiting.call, self.entry.is_writing, version, self.wall_ms) {
            Decision::Refuse(error) => return self.reply(waiting.waiters, Reply::Refused(error)),
            Decision::AskForProducerId => return self.reply(waiting.waiters, Reply::NeedsProducerId),
            Decision::Write(next) => return self.write(Some(next), waiting.waiters),
            Decision::Fence(next) => self.write(Some(next), Vec::new()),
            Decision::Wait => {}
        }
        if !self.entry.waiting.as_mut().is_some_and(|earlier| earlier.absorb(&waiting)) {
            self.turn_away();
            self.entry.waiting = Some(Box::new(waiting));
        }
    }

    fn reply(&mut self, waiters: Vec<WaiterId>, reply: Reply) {
        self.effects.extend(waiters.into_iter().map(|waiter| Effect::Reply(waiter, reply)));
    }

    /// Answers the waiting call, if there is one, with CONCURRENT_TRANSACTIONS.
    fn turn_away(&mut self) {
        if let Some(waiting) = self.entry.waiting.take() {
            self.reply(waiting.waiters, Reply::Refused(ErrorCode::CONCURRENT_TRANSACTIONS));
        }
    }

    fn write(&mut self, next: Option<Transaction>, waiters: Vec<WaiterId>) {
        self.entry.is_writing = true;
        // A producer keeps to version 2 for a while after the level was lowered.
        let needs_tags = next.as_ref().is_some_and(|next| next.version == TransactionVersion::V2);
        let with_tags = self.feature_level > 0 || (needs_tags && self.peers_read_tags);
        let records = vec![record(self.transactional_id, next.as_ref(), with_tags)];
        let then = Then { transactional_id: self.transactional_id.to_owned(), next, waiters };
        self.effects.push(Effect::Write(Write { records, framing: Framing::Plain, then }));
    }

    /// Starts the timeout or the markers that the state requires, after it was written or loaded.
    fn enter(&mut self) {
        let transaction = &self.entry.transaction;
        let timeout_ms = i64::from(transaction.timeout_ms);
        // A start in the future, from another coordinator's clock, does not extend the timeout.
        let left_ms = transaction.start_ms.saturating_sub(self.wall_ms).min(0).saturating_add(timeout_ms);
        let is_open = transaction.state == TransactionState::Ongoing;
        self.entry.due_ms = is_open.then(|| self.now_ms.saturating_add(left_ms).max(self.grace_ends_ms));
        if transaction.state.is_prepared() {
            self.effects.push(Effect::Errand(Marking {
                transactional_id: self.transactional_id.to_owned(),
                producer: transaction.producer,
                is_commit: transaction.state == TransactionState::PrepareCommit,
                version: transaction.version,
                partitions: transaction.partitions.clone(),
            }));
        }
    }

    fn tick(&mut self) {
        if self.entry.waiting.as_ref().is_some_and(|waiting| waiting.until_ms <= self.now_ms) {
            self.turn_away();
        }
        if self.entry.is_writing || self.entry.due_ms.is_none_or(|due_ms| self.now_ms < due_ms) {
            return;
        }
        let transaction = &self.entry.transaction;
        if transaction.state.is_prepared() {
            return self.write(Some(transaction.completed(self.wall_ms)), Vec::new());
        }
        let line =
            format!("Rolling back ongoing transaction for transactionalId {} due to timeout", self.transactional_id);
        self.effects.push(Effect::Log(line));
        let version = TransactionVersion::at_level(self.feature_level);
        self.write(Some(transaction.fenced(version, self.wall_ms)), Vec::new());
    }

    fn written(&mut self, next: Transaction, waiters: Vec<WaiterId>) {
        if next.state == TransactionState::Empty && next != self.entry.transaction {
            let (transactional_id, (producer_id, epoch)) = (self.transactional_id, next.producer);
            self.effects.push(Effect::Log(format!(
                "Initialized transactionalId {transactional_id} with producerId {producer_id} and producer epoch {epoch}"
            )));
        }
        self.reply(waiters, Reply::Done(next.next_producer()));
        (self.entry.transaction, self.entry.is_writing) = (next, false);
        self.enter();
        if let Some(waiting) = self.entry.waiting.take() {
            self.call(*waiting);
        }
    }

    /// Handles a failed write. The state in memory stays as it was, although the record may be in the log.
    fn not_written(&mut self, error: ErrorCode, waiters: Vec<WaiterId>) {
        let code = match error {
            ErrorCode::NOT_LEADER_OR_FOLLOWER | ErrorCode::KAFKA_STORAGE_ERROR | ErrorCode::NOT_COORDINATOR => {
                ErrorCode::NOT_COORDINATOR
            }
            ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE => ErrorCode::UNKNOWN_SERVER_ERROR,
            _ => ErrorCode::COORDINATOR_NOT_AVAILABLE,
        };
        self.reply(waiters, Reply::Refused(code));
        self.entry.is_writing = has_bug(PlantedBug::FailedWriteStaysPending);
        self.entry.due_ms = self.entry.due_ms.map(|due_ms| due_ms.max(self.now_ms + RETRY_MS));
        self.turn_away();
    }
}

impl Core {
    fn turn(&mut self, transactional_id: &str, now_ms: i64, event: impl FnOnce(&mut Turn<'_>)) {
        let Some(entry) = self.entries.get_mut(transactional_id) else { return };
        let before = entry.deadline_ms();
        event(&mut Turn {
            transactional_id,
            entry,
            now_ms,
            wall_ms: now_ms + self.wall_ahead_ms,
            grace_ends_ms: self.grace_ends_ms,
            feature_level: self.settings.feature_level,
            peers_read_tags: self.peers_read_tags,
            effects: &mut self.effects,
        });
        let after = entry.deadline_ms();
        if before != after {
            if let Some(deadline_ms) = before {
                self.deadlines.remove(&(deadline_ms, transactional_id.to_owned()));
            }
            self.deadlines.extend(after.map(|deadline_ms| (deadline_ms, transactional_id.to_owned())));
        }
    }

    /// A producer's call. The answer comes as an effect, perhaps later.
    pub fn call(&mut self, now_ms: i64, transactional_id: &str, call: Call, waiter: WaiterId) {
        let is_known = self.entries.contains_key(transactional_id);
        let at_once = match call {
            Call::Init { timeout_ms, .. } if !(1..=self.settings.max_timeout_ms).contains(&timeout_ms) => {
                Some(Reply::Refused(ErrorCode::INVALID_TRANSACTION_TIMEOUT))
            }
            _ if is_known => None,
            Call::Init { fresh_id: Some(producer_id), .. } => {
                let unused = Transaction::unused(producer_id, now_ms + self.wall_ahead_ms);
                self.entries.insert(transactional_id.to_owned(), Entry::new(unused));
                None
            }
            Call::Init { .. } => Some(Reply::NeedsProducerId),
            _ => Some(Reply::Refused(ErrorCode::INVALID_PRODUCER_ID_MAPPING)),
        };
        match at_once {
            Some(reply) => self.effects.push(Effect::Reply(waiter, reply)),
            None => self.turn(transactional_id, now_ms, |turn| {
                turn.call(Waiting { call, waiters: vec![waiter], until_ms: now_ms + TURN_MS })
            }),
        }
    }

    /// The transaction against which a leader's verification is checked. A write in flight is no reason to refuse,
    /// because a producer whose batch is retried could then be refused for ever (KAFKA-14904).
    pub fn to_verify(&self, transactional_id: &str, producer: Producer) -> Result<&Transaction, ErrorCode> {
        let transaction = self.get(transactional_id).ok_or(ErrorCode::INVALID_PRODUCER_ID_MAPPING)?;
        transaction.check(producer)?;
        if transaction.state.is_prepared() { Err(ErrorCode::CONCURRENT_TRANSACTIONS) } else { Ok(transaction) }
    }

    /// Every marker of a [`Marking`] is written.
    pub fn marked(&mut self, now_ms: i64, transactional_id: &str) {
        self.turn(transactional_id, now_ms, |turn| {
            assert!(turn.entry.transaction.state.is_prepared(), "nothing but its markers ends a prepared transaction");
            turn.entry.due_ms = Some(now_ms);
            turn.tick();
        });
    }

    /// Follows a change of `transaction.version`.
    pub fn set_feature_level(&mut self, feature_level: i16) {
        self.settings.feature_level = feature_level;
    }

    /// What is known of an id.
    pub fn get(&self, transactional_id: &str) -> Option<&Transaction> {
        self.entries.get(transactional_id).map(|entry| &entry.transaction)
    }

    /// Every id.
    pub fn all(&self) -> impl Iterator<Item = (&String, &Transaction)> {
        self.entries.iter().map(|(transactional_id, entry)| (transactional_id, &entry.transaction))
    }
}

impl Machine for Core {
    const NAME: &'static str = "TransactionCoordinator";
    const TOPIC: &'static str = TRANSACTION_STATE_TOPIC;
    const SENDS_MARKERS: bool = true;
    type Settings = Settings;
    type Loaded = LoadedTransactions;
    type Reply = Reply;
    type Then = Then;
    type Errand = Marking;

    fn start(settings: &Settings, loader: Loader<LoadedTransactions>, now_ms: i64, wall_ms: i64) -> Core {
        let mut core = Core {
            settings: settings.clone(),
            peers_read_tags: true,
            wall_ahead_ms: wall_ms - now_ms,
            grace_ends_ms: now_ms + settings.grace_ms,
            entries: BTreeMap::new(),
            deadlines: BTreeSet::new(),
            effects: Vec::new(),
        };
        for (transactional_id, transaction) in loader.loaded.0 {
            core.entries.insert(transactional_id.clone(), Entry::new(transaction));
            core.turn(&transactional_id, now_ms, |turn| turn.enter());
        }
        core
    }

    fn count(&self) -> usize {
        self.entries.len()
    }

    fn set_wall_ms(&mut self, now_ms: i64, wall_ms: i64) {
        self.wall_ahead_ms = wall_ms - now_ms;
    }

    fn set_oldest_peer_version(&mut self, oldest_peer_version: Release) {
        self.peers_read_tags = oldest_peer_version >= Release::CURRENT;
    }

    fn next_deadline_ms(&self) -> Option<i64> {
        self.deadlines.first().map(|(deadline_ms, _)| *deadline_ms)
    }

    fn tick(&mut self, now_ms: i64) {
        while let Some((_, transactional_id)) = self.deadlines.first().filter(|(due_ms, _)| *due_ms <= now_ms).cloned()
        {
            self.turn(&transactional_id, now_ms, |turn| turn.tick());
        }
    }

    /// Forgets ids without a transaction that were not used for `transactional.id.expiration.ms`.
    fn expire(&mut self, now_ms: i64) {
        let used_before_ms = now_ms + self.wall_ahead_ms - self.settings.id_expiration_ms;
        let expired = self.entries.iter().filter(|(_, entry)| entry.is_expired(used_before_ms));
        let idle: Vec<String> = expired.map(|(id, _)| id.clone()).collect();
        for transactional_id in &idle {
            self.turn(transactional_id, now_ms, |turn| turn.write(None, Vec::new()));
        }
    }

    fn written(&mut self, now_ms: i64, Then { transactional_id, next, waiters }: Then, result: Result<i64, ErrorCode>) {
        match (result, next) {
            (Err(error), _) => self.turn(&transactional_id, now_ms, |turn| turn.not_written(error, waiters)),
            (Ok(_), Some(next)) => self.turn(&transactional_id, now_ms, |turn| turn.written(next, waiters)),
            (Ok(_), None) => {
                self.turn(&transactional_id, now_ms, |turn| turn.turn_away());
                self.entries.remove(&transactional_id);
            }
        }
    }

    fn take_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }
}
