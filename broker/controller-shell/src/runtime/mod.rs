//! The controller's event loop, which is the same in every mode. While this node is the active controller, the loop
//! passes each event to `kedge_controller`, commits the resulting records and applies them to the metadata image.
//!
//! One task owns the image, the soft state (state that is never committed) and the current term. It processes the
//! queued requests in order, each against a scratch image that includes the results of the previous ones, and commits
//! them as one batch. Only one batch is in flight at a time, and a request is answered only after its records are
//! durable.
//!
//! Losing the metadata store for any reason ends the term. The soft state and the scratch image are then discarded, and
//! the next term rebuilds them from the committed metadata.

mod driver;
mod gate;
mod item;
mod metrics;
mod state_changes;
#[cfg(test)]
mod tests;
mod timers;

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use kedge_controller::{
    Context, DecisionUnit, Election, Settings, Subject,
    activation::{self, LogState},
    brokers::PresumedDead,
    deletion::{self, TopicDeletions},
    election, eligibility,
    liveness::Liveness,
    log_comparison::Waits,
    reassignment,
};
use kedge_metadata_state::{Authority, BrokerId, Delta, Image, Record, Touched, records::MetadataRecord};
use kedge_metadata_store::{
    AdminNodeRequest, Candidate, CommitError, ControllerTerm, Fence, Held, MetadataStore, Observations, Observed,
    Outcome, Position, Unit,
};
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};
use tracing::{debug, error, info, warn};

use crate::{mutation_quotas::MutationQuotas, origin::Origin, random::BoxedRandom};
use gate::{Control, Gate, Kind};
pub use item::{ControllerError, ControllerHandle};
use item::{Item, Settled};
use kedge_net::{
    blocking::{may_take_long, may_take_long_over},
    clock::SharedClock,
};
pub use metrics::ControllerMetrics;
use metrics::{active_brokers, unclean_elections};
use timers::Timers;

/// Requests that may wait for the controller; callers beyond wait themselves.
const QUEUE_MAX: usize = 4096;
/// Orders of the move's driver that may wait; it gives one at a time.
const CONTROL_QUEUE_MAX: usize = 8;
/// Records that one commit may hold (Kafka's limit of a batch).
const COMMIT_RECORDS_MAX: usize = 10_000;
/// Requests decided together at most.
const COMMIT_REQUESTS_MAX: usize = 512;
/// Pause after a term that could not begin or was lost to an unreachable store.
const RETRY_BACKOFF: Duration = Duration::from_millis(200);
/// How often a request is decided anew after somebody else changed what it was decided upon.
const CONFLICT_RETRIES_MAX: u8 = 3;

/// Soft state of a term: never committed, rebuilt at activation.
#[derive(Debug)]
pub struct SoftState {
    /// Heartbeats (KRaft).
    pub liveness: Liveness,
    /// Brokers whose process has ended before their session (ZooKeeper).
    pub presumed_dead: PresumedDead,
    /// Acknowledged deletions (ZooKeeper).
    pub deletions: TopicDeletions,
    /// Partitions that wait for a replica's log.
    pub waits: Waits,
    /// What clients have left of their quotas.
    pub mutations: MutationQuotas,
    /// The move's driver has frozen the controller: heartbeats are acknowledged and change nothing.
    pub is_frozen: bool,
}

impl SoftState {
    fn new(liveness: Liveness) -> SoftState {
        SoftState {
            liveness,
            presumed_dead: PresumedDead::default(),
            deletions: TopicDeletions::default(),
            waits: Waits::default(),
            mutations: MutationQuotas::default(),
            is_frozen: false,
        }
    }
}

/// Hears of every image the controller committed, in order: what pushes to ZooKeeper-mode brokers, feeds the move and metrics.
/// Called from the controller's own task; must not block.
pub trait CommitListener: Send + Sync {
    /// A term began with this image. Its first decision (a new log's first records) is not in it yet.
    fn activated(&self, controller_epoch: i32, image: &Arc<Image>, position: Position);
    /// The image changed; a metadata transaction counts as one change. Told before whoever asked for it is answered.
    /// Records that change nothing (NoOp) move the position without being told.
    fn committed(&self, before: &Arc<Image>, after: &Arc<Image>, touched: &Touched, position: Position);
    /// The same for a change that another client wrote to ZooKeeper.
    fn observed(&self, before: &Arc<Image>, after: &Arc<Image>, touched: &Touched, position: Position) {
        self.committed(before, after, touched, position);
    }
    /// The term is over. Told before a commit of the move's driver that ended it is answered.
    fn resigned(&self);
    /// A broker in ZooKeeper mode has lost a log directory; which replicas went with it only the broker can tell.
    fn log_dir_failed(&self, _broker_id: BrokerId) {}
}

/// What a controller runtime is made of.
pub struct ControllerConfig {
    /// The authority.
    pub store: Arc<dyn MetadataStore>,
    /// The node that campaigns.
    pub node_id: BrokerId,
    /// Kafka's properties that decisions depend on.
    pub settings: Settings,
    /// `leader.imbalance.check.interval.seconds`.
    pub rebalance_interval: Duration,
    /// `metadata.max.idle.interval.ms`: a log without a commit for this long gets a NoOpRecord; never if zero.
    pub max_idle_interval: Duration,
    /// The node's clock.
    pub clock: SharedClock,
    /// The source of topic IDs, token IDs and replica placement.
    pub random: BoxedRandom,
    /// Who hears of commits.
    pub listener: Arc<dyn CommitListener>,
    /// Where it records its measurements.
    pub metrics: Arc<ControllerMetrics>,
}

/// Starts the controller of a node: it campaigns at once and for ever.
pub fn start(config: ControllerConfig) -> ControllerHandle {
    let (sender, queue) = mpsc::channel(QUEUE_MAX);
    let (control_sender, control) = mpsc::channel(CONTROL_QUEUE_MAX);
    let (active, active_seen) = watch::channel(None);
    let handle = ControllerHandle::new(sender, control_sender, active_seen, &*config.store);
    let waiting_partitions = handle.waiting_partitions.clone();
    tokio::spawn(Runtime { config, queue, control, active, waiting_partitions }.run());
    handle
}

struct Runtime {
    config: ControllerConfig,
    queue: mpsc::Receiver<Box<dyn Item>>,
    control: mpsc::Receiver<Control>,
    /// The controller epoch while this node rules.
    active: watch::Sender<Option<i32>>,
    /// See [`ControllerHandle::waiting_partitions`].
    waiting_partitions: Arc<AtomicUsize>,
}

/// A term in progress.
struct ActiveTerm {
    term: ControllerTerm,
    image: Arc<Image>,
    position: Position,
    observations: Observations,
    /// The image has every external write up to here. Own commits can move `position` past writes that still wait in the stream.
    observed: Position,
    soft: SoftState,
    /// Requests to decide anew before anything else.
    again: Vec<Box<dyn Item>>,
    /// Scans that have more to do. What waits in the queue comes first: it may be the heartbeat of a broker that looks silent.
    scans: Vec<Box<dyn Item>>,
    /// A driver's commit that ended the term, answered when everybody has heard of the end.
    failed_commit: Option<driver::FailedCommit>,
}

impl ActiveTerm {
    /// What the item decided is durable.
    fn committed(&mut self, item: Box<dyn Item>) {
        match item.is_unfinished() {
            true => self.scans.push(item),
            false => item.settle(Settled::Committed),
        }
    }
}

/// Why a term ended.
enum End {
    Lost(String),
    NodeStops,
}

impl Runtime {
    async fn run(mut self) {
        loop {
            let Some(term) = self.campaign().await else { return };
            info!(node_id = self.config.node_id, controller_epoch = term.controller_epoch, "[Controller] active");
            match self.rule(term).await {
                End::NodeStops => return,
                End::Lost(reason) => warn!(node_id = self.config.node_id, reason, "[Controller] no longer active"),
            }
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
    }

    /// Waits for the controllership; whoever asks meanwhile is told that we do not have it. None when the node stops.
    async fn campaign(&mut self) -> Option<ControllerTerm> {
        loop {
            let candidate = Candidate { node_id: self.config.node_id, at: self.config.clock.now_ms() };
            let store = self.config.store.clone();
            let mut campaign = std::pin::pin!(store.campaign(candidate));
            let result = loop {
                tokio::select! {
                    biased;
                    result = &mut campaign => break result,
                    control = self.control.recv() => control?.refuse(),
                    item = self.queue.recv() => item?.settle(Settled::NotController),
                }
            };
            match result {
                Ok(term) => return Some(term),
                Err(error) => {
                    debug!(%error, "failed to become the active controller");
                    tokio::time::sleep(RETRY_BACKOFF).await;
                }
            }
        }
    }

    async fn rule(&mut self, term: ControllerTerm) -> End {
        let (image, position, observations) = match self.config.store.load().await {
            Ok(loaded) => loaded,
            Err(error) => {
                self.config.store.resign(term).await;
                return End::Lost(format!("the metadata cannot be loaded: {error}"));
            }
        };
        let session_timeout_ms = self.config.settings.broker_session_timeout_ms;
        let liveness = Liveness::activate(&image, session_timeout_ms, self.config.clock.monotonic_now(), position.0)
            .without_former_self(&image, &self.config.settings);
        let soft = SoftState::new(liveness);
        // A move may have arrived while nobody ruled, and an old tool may have asked for one.
        let (again, scans) = (Vec::new(), catch_up_scans());
        let mut active_term = ActiveTerm {
            term,
            image,
            position,
            observations,
            observed: position,
            soft,
            again,
            scans,
            failed_commit: None,
        };
        active_term.soft.deletions.follow(&active_term.image);
        self.config.listener.activated(active_term.term.controller_epoch, &active_term.image, active_term.position);
        let end = self.rule_until_the_end(&mut active_term).await;
        self.active.send_replace(None);
        self.waiting_partitions.store(0, Ordering::Relaxed);
        self.config.listener.resigned();
        active_term.failed_commit.into_iter().for_each(driver::FailedCommit::answer);
        for item in active_term.again {
            item.settle(Settled::NotController);
        }
        self.config.store.resign(active_term.term).await;
        end
    }

    async fn rule_until_the_end(&mut self, active_term: &mut ActiveTerm) -> End {
        let activate = item::internal(Kind::Membership, |context, _| {
            let users = context.settings.bootstrap_scram_users.iter().cloned().map(MetadataRecord::UserScramCredential);
            let log = LogState { bootstrap_records: users.collect(), ..LogState::default() };
            activation::activate(context, log)
        });
        let first: Vec<Box<dyn Item>> = vec![activate];
        if let Err(reason) = self.decide_and_commit(active_term, first).await {
            return End::Lost(reason);
        }
        self.active.send_replace(Some(active_term.term.controller_epoch));
        let settings = &self.config.settings;
        let token_check_ms = settings.token_key.as_ref().map(|_| settings.token_lifetimes.check_interval_ms);
        let token_check_interval = token_check_ms.map(|ms| Duration::from_millis(ms.max(1).unsigned_abs()));
        let mut timers =
            Timers::new(self.config.rebalance_interval, self.config.max_idle_interval, token_check_interval);
        let mut refreshed_image = active_term.image.clone();
        loop {
            // Only a new image can outdate a wait. Most requests, such as heartbeats, leave the image as it is.
            if !Arc::ptr_eq(&refreshed_image, &active_term.image) {
                refreshed_image = active_term.image.clone();
                active_term.soft.waits.refresh(&refreshed_image);
            }
            self.waiting_partitions.store(active_term.soft.waits.count(), Ordering::Relaxed);
            if let Err(reason) = self.observe_before_deciding_again(active_term) {
                return End::Lost(reason);
            }
            let mut items = std::mem::take(&mut active_term.again);
            if items.is_empty() {
                tokio::select! {
                    biased;
                    observed = active_term.observations.next() => match observed {
                        None => return End::NodeStops,
                        Some(event) => match self.on_observed(active_term, event) {
                            Ok(item) => items.extend(item),
                            Err(reason) => return End::Lost(reason),
                        },
                    },
                    control = self.control.recv() => match control {
                        None => return End::NodeStops,
                        Some(control) => match self.on_control(active_term, control).await {
                            Ok(()) => continue,
                            Err(reason) => return End::Lost(reason),
                        },
                    },
                    item = self.queue.recv() => match item {
                        None => return End::NodeStops,
                        Some(item) => items.push(item),
                    },
                    () = std::future::ready(()), if !active_term.scans.is_empty() => {}
                    () = timers.wait(active_term.image.dialect.authority, active_term.position) => {
                        let now = self.config.clock.monotonic_now();
                        items.extend(timers.due(&active_term.image, &active_term.soft, now));
                    }
                }
            }
            while items.len() < COMMIT_REQUESTS_MAX {
                match self.queue.try_recv() {
                    Ok(item) => items.push(item),
                    Err(_) => break,
                }
            }
            items.append(&mut active_term.scans);
            if let Err(reason) = self.decide_and_commit(active_term, items).await {
                return End::Lost(reason);
            }
        }
    }

    /// The external write that caused a conflict waits in the stream. Applied after the next commit, it would undo that in the image.
    fn observe_before_deciding_again(&mut self, active_term: &mut ActiveTerm) -> Result<(), String> {
        while !active_term.again.is_empty()
            && let Some(event) = active_term.observations.try_next()
        {
            let item = self.on_observed(active_term, event)?;
            active_term.again.extend(item);
        }
        Ok(())
    }

    /// What the store saw that we did not write.
    fn on_observed(&mut self, active_term: &mut ActiveTerm, event: Observed) -> Result<Option<Box<dyn Item>>, String> {
        if let Observed::Batch { at, .. } | Observed::Reset { at, .. } = &event {
            active_term.observed = *at;
        }
        match event {
            // What we committed has been replayed when its commit returned.
            Observed::Batch { own: true, .. } => Ok(None),
            Observed::Batch { at, records, own: false } => {
                let mut delta = Delta::new(&active_term.image);
                replay(&mut delta, &records);
                self.apply(active_term, delta, at, Origin::External);
                // A partition that an old tool wrote into the tree waits for its first election.
                let is_partition = |it: &Record| matches!(it, Record::Metadata(MetadataRecord::Partition(_)));
                let elect = || item::internal(Kind::Content, |context, _| election::elect_new_partitions(context));
                Ok(records.iter().any(is_partition).then(elect))
            }
            // This image lacks commits that have returned since. Taking it would undo them here, but not in the store.
            Observed::Reset { at, .. } if at < active_term.position => {
                Err("the metadata was loaded again while a change was being committed".to_owned())
            }
            Observed::Reset { at, image } => {
                let mut delta = Delta::new(&active_term.image);
                delta.replace(&image);
                self.apply(active_term, delta, at, Origin::External);
                // Brokers may have come and gone unseen.
                active_term.soft.presumed_dead = PresumedDead::default();
                Ok(Some(item::internal(Kind::Content, |context, _| activation::revisit(context))))
            }
            Observed::BrokerUp(registration) => Ok(Some(item::internal(Kind::Membership, move |context, soft| {
                soft.presumed_dead.settle(registration.broker.broker_id, registration.broker.broker_epoch);
                kedge_controller::brokers::broker_up(context, &registration.broker)
            }))),
            Observed::BrokerDown { broker_id, broker_epoch } => {
                Ok(Some(item::internal(Kind::Membership, move |context, soft| {
                    soft.presumed_dead.settle(broker_id, broker_epoch);
                    kedge_controller::brokers::broker_down(context, broker_id, broker_epoch)
                })))
            }
            Observed::AdminNode(AdminNodeRequest::LogDirFailed(broker_id)) => {
                self.config.listener.log_dir_failed(broker_id);
                Ok(None)
            }
            Observed::AdminNode(request) => Ok(item_of_admin_node(request)),
            Observed::Deposed { controller_epoch } => {
                Err(format!("its term has ended; the latest known controller epoch is {controller_epoch}"))
            }
        }
    }

    /// Decides items in turn, commits what they decided as one batch, and answers them. An error ends the term.
    async fn decide_and_commit(
        &mut self,
        active_term: &mut ActiveTerm,
        items: Vec<Box<dyn Item>>,
    ) -> Result<(), String> {
        let mut delta = Delta::new(&active_term.image);
        let batch_began = Instant::now();
        let brokers_before = active_brokers(&active_term.image);
        let mut next_offset = active_term.position.0 + 1;
        let mut records_count = 0;
        let mut decided: Vec<(Box<dyn Item>, Vec<DecisionUnit>)> = Vec::with_capacity(items.len());
        let gate = Gate::of(&active_term.image, active_term.soft.is_frozen);
        let mut waiting = items.into_iter();
        for mut item in waiting.by_ref() {
            if !gate.admits(item.kind()) {
                item.settle(Settled::NotController);
                continue;
            }
            let began = Instant::now();
            if let Some(queued_at) = item.take_queued_at() {
                self.config.metrics.queue_time.record(began - queued_at);
            }
            // Borrowed, not cloned: a second holder would make the next replay copy every topic it touches.
            let view = gate.view(delta.image());
            let mut context = Context {
                image: view.as_ref().unwrap_or_else(|| delta.image()),
                settings: &self.config.settings,
                now_ms: self.config.clock.now_ms(),
                monotonic_now: self.config.clock.monotonic_now(),
                next_offset,
                random: &mut *self.config.random,
            };
            // A broker that comes or goes has every partition looked at, and the quorum's heartbeats must not wait for that.
            let partitions = (!item.is_brief()).then(|| context.image.topics.partitions()).into_iter().flatten();
            let units = may_take_long_over(partitions, || item.decide(&mut context, &mut active_term.soft));
            may_take_long(units.len(), || {
                for record in units.iter().flat_map(|unit| &unit.records) {
                    replay(&mut delta, std::slice::from_ref(record));
                    next_offset += i64::from(matches!(record, Record::Metadata(_)));
                    records_count += 1;
                }
            });
            self.config.metrics.processing_time.record(began.elapsed());
            decided.push((item, units));
            if records_count >= COMMIT_RECORDS_MAX / 2 {
                break;
            }
        }
        active_term.again.extend(waiting);
        self.commit(active_term, delta, decided).await?;
        if active_brokers(&active_term.image) != brokers_before {
            self.config.metrics.broker_changes.record(batch_began.elapsed());
        }
        Ok(())
    }

    async fn commit(
        &mut self,
        active_term: &mut ActiveTerm,
        scratch: Delta,
        decided: Vec<(Box<dyn Item>, Vec<DecisionUnit>)>,
    ) -> Result<(), String> {
        let units: Vec<&DecisionUnit> = decided.iter().flat_map(|(_, units)| units).collect();
        let mut outcomes = Vec::with_capacity(units.len());
        let mut n_announced = 0;
        let at_once = self.config.store.units_at_once();
        while outcomes.len() < units.len() {
            let some = &units[outcomes.len()..][..at_once.min(units.len() - outcomes.len())];
            match self.commit_some(active_term, some).await {
                Ok(more) => outcomes.extend(more),
                Err(error) => {
                    let settled = match &error {
                        CommitError::Fenced => Settled::NotController,
                        CommitError::Unavailable(_) | CommitError::Unknown { .. } => Settled::Unknown,
                    };
                    // A request whose decision changes nothing was still decided on a scratch image that may never be.
                    decided.into_iter().for_each(|(item, _)| item.settle(settled));
                    return Err(error.to_string());
                }
            }
            // The last ones are announced with the answers.
            if outcomes.len() < units.len() && outcomes.iter().all(is_committed) {
                let mut delta = Delta::new(&active_term.image);
                some.iter().for_each(|unit| replay(&mut delta, &unit.records));
                self.advance(active_term, delta, active_term.position);
                n_announced = outcomes.len();
            }
        }
        if n_announced == 0 && outcomes.iter().all(is_committed) {
            self.advance(active_term, scratch, active_term.position);
            decided.into_iter().for_each(|(item, _)| active_term.committed(item));
        } else {
            self.settle_in_part(active_term, decided, outcomes, n_announced);
        }
        Ok(())
    }

    /// One outcome per unit; none for one that only the image takes.
    async fn commit_some(
        &self,
        active_term: &mut ActiveTerm,
        decided: &[&DecisionUnit],
    ) -> Result<Vec<Option<Outcome>>, CommitError> {
        let at = self.config.clock.now_ms();
        let is_stored: Vec<bool> = decided.iter().map(|unit| !self.is_replayed_only(unit)).collect();
        let stored = decided.iter().zip(&is_stored).filter(|(_, is_stored)| **is_stored);
        let units: Vec<Unit> = stored.map(|(unit, _)| Unit { records: unit.records.clone(), at }).collect();
        let mut outcomes = Vec::new();
        if !units.is_empty() {
            let began = self.config.clock.monotonic_now();
            let fence = Fence::ControllerTerm(&active_term.term);
            outcomes = self.config.store.commit_after(fence, active_term.observed, units).await?;
            active_term.soft.liveness.excuse_silence(began, self.config.clock.monotonic_now());
        }
        let last = outcomes.iter().rev().find_map(|outcome| match outcome {
            Outcome::Committed(position) => Some(*position),
            _ => None,
        });
        active_term.position = last.unwrap_or(active_term.position);
        let mut outcomes = outcomes.into_iter();
        Ok(is_stored.into_iter().map(|is_stored| if is_stored { outcomes.next() } else { None }).collect())
    }

    /// Some units were not committed, or some were announced before the others: the image takes what was committed, and what
    /// others wrote; conflicts are decided anew.
    fn settle_in_part(
        &mut self,
        active_term: &mut ActiveTerm,
        decided: Vec<(Box<dyn Item>, Vec<DecisionUnit>)>,
        outcomes: Vec<Option<Outcome>>,
        n_announced: usize,
    ) {
        let mut delta = Delta::new(&active_term.image);
        let mut outcomes = outcomes.into_iter().enumerate();
        let mut needs_revisit = false;
        for (mut item, units) in decided {
            let mut settled = Settled::Committed;
            for (unit, (number, outcome)) in units.iter().zip(outcomes.by_ref()) {
                match outcome {
                    None | Some(Outcome::Committed(_)) if number < n_announced => {}
                    None | Some(Outcome::Committed(_)) => replay(&mut delta, &unit.records),
                    Some(Outcome::Conflict { now }) => {
                        replay(&mut delta, &now);
                        settled = Settled::Conflict;
                    }
                    Some(Outcome::NotHeld(record)) => {
                        warn!(%record, "the metadata store does not support this record");
                        settled = Settled::NotHeld;
                    }
                    Some(Outcome::TooLarge) => settled = Settled::TooLarge,
                }
            }
            // The image has taken the broker's arrival or departure, so deciding that again would repeat none of its elections.
            needs_revisit |= settled == Settled::Conflict && item.kind() == Kind::Membership;
            if settled == Settled::Conflict && item.conflicts() < CONFLICT_RETRIES_MAX {
                active_term.again.push(item);
            } else if settled == Settled::Committed {
                active_term.committed(item);
            } else {
                item.settle(settled);
            }
        }
        if needs_revisit {
            active_term.again.push(item::internal(Kind::Content, |context, _| activation::revisit(context)));
        }
        let position = active_term.position;
        self.advance(active_term, delta, position);
    }

    /// A ZooKeeper tree has no place for registrations: the ephemeral is the registration, the image alone takes them.
    fn is_replayed_only(&self, unit: &DecisionUnit) -> bool {
        matches!(unit.subject, Subject::Broker(_) | Subject::Controller(_))
            && unit.records.iter().all(|record| self.config.store.can_hold(record) == Held::No)
    }

    fn advance(&self, active_term: &mut ActiveTerm, delta: Delta, position: Position) {
        self.apply(active_term, delta, position, Origin::Controller);
    }

    fn apply(&self, active_term: &mut ActiveTerm, delta: Delta, position: Position, origin: Origin) {
        let (image, touched) = delta.apply();
        active_term.position = active_term.position.max(position);
        if touched.is_empty() {
            return;
        }
        let before = std::mem::replace(&mut active_term.image, Arc::new(image));
        log_fencing(&before, &active_term.image, &touched);
        active_term.soft.deletions.follow(&active_term.image);
        if election::calls_for_unclean_elections(&before, &active_term.image, &touched) {
            active_term.scans.push(item::scan(Kind::Content, |context, _| election::elect_unclean_leaders(context)));
        }
        if eligibility::calls_for_a_look(&before, &active_term.image, &touched) {
            active_term.scans.push(end_outdated_eligibility());
        }
        if reassignment::calls_for_a_look(&active_term.image, &touched) {
            active_term.scans.push(look_after_moves());
        }
        self.config.metrics.unclean_elections.add(unclean_elections(&before, &active_term.image, &touched));
        match origin {
            Origin::Controller => {
                self.config.listener.committed(&before, &active_term.image, &touched, active_term.position)
            }
            Origin::External => {
                self.config.listener.observed(&before, &active_term.image, &touched, active_term.position)
            }
        }
        // Last, so that the brokers do not wait for these lines.
        state_changes::log(&before, &active_term.image, &touched);
    }
}

/// Logs the brokers that a change has fenced or unfenced, whatever its reason was.
fn log_fencing(before: &Image, after: &Image, touched: &Touched) {
    for &broker_id in &touched.brokers {
        let is_fenced = |image: &Image| image.cluster.brokers.get(&broker_id).map(|broker| broker.fenced);
        match (is_fenced(before), is_fenced(after)) {
            (Some(false), Some(true)) => info!(broker_id, "[Controller] fenced a broker"),
            (Some(true) | None, Some(false)) => info!(broker_id, "[Controller] unfenced a broker"),
            (Some(_), None) => info!(broker_id, "[Controller] removed the registration of a broker"),
            _ => {}
        }
    }
}

/// Replays what was decided or committed. Transaction marks are for readers of the log: a decision that writes them
/// opens and closes its transaction in one unit, which is all or nothing here anyway.
///
/// # Panics
/// If a record does not fit the image: a wrong image must not be decided upon, nor outlive the process.
fn replay(delta: &mut Delta, records: &[Record]) {
    let is_mark = |record: &&Record| {
        use MetadataRecord::{AbortTransaction, BeginTransaction, EndTransaction};
        matches!(record, Record::Metadata(BeginTransaction(_) | EndTransaction(_) | AbortTransaction(_)))
    };
    if let Err(error) = delta.replay_all(records.iter().filter(|record| !is_mark(record))) {
        error!(%error, "[Controller] a record generated by the controller cannot be applied to the metadata");
        panic!("a record generated by the controller cannot be applied to the metadata: {error}");
    }
}

/// What may have become due while no controller made decisions.
fn catch_up_scans() -> Vec<Box<dyn Item>> {
    vec![
        item::scan(Kind::Content, |context, _| activation::remove_fenced_broker_from_copy(context)),
        look_after_moves(),
        end_outdated_eligibility(),
    ]
}

fn end_outdated_eligibility() -> Box<dyn Item> {
    item::scan(Kind::Content, |context, _| eligibility::end_outdated(context))
}

fn look_after_moves() -> Box<dyn Item> {
    item::scan(Kind::Content, |context, _| {
        reassignment::look_after(context).map(|look| {
            for (request, error) in look.refused {
                warn!(?request, %error, "[Controller] /admin/reassign_partitions contains an invalid reassignment");
            }
            look.is_unfinished
        })
    })
}

/// Requests that arrive as znodes.
fn item_of_admin_node(request: AdminNodeRequest) -> Option<Box<dyn Item>> {
    match request {
        AdminNodeRequest::DeleteTopics(names) => {
            Some(item::internal(Kind::Content, move |context, _| deletion::deletions_requested(context, &names)))
        }
        AdminNodeRequest::PreferredElection(partitions) => {
            let partitions = partitions.into_iter().map(|(topic_name, partition)| (topic_name, vec![partition]));
            let request =
                election::ElectLeadersRequest { election: Election::Preferred, partitions: Some(partitions.collect()) };
            Some(item::internal(Kind::Content, move |context, _| election::elect_leaders(context, &request).map(drop)))
        }
        // The store has re-read the states before it told us; elections follow from the image. A failed log directory is the
        // listener's.
        AdminNodeRequest::IsrChanged(_) | AdminNodeRequest::LogDirFailed(_) => None,
    }
}

fn is_committed(outcome: &Option<Outcome>) -> bool {
    matches!(outcome, None | Some(Outcome::Committed(_)))
}

/// Whether heartbeats decide who lives.
fn heartbeats_count(authority: Authority) -> bool {
    authority == Authority::KRaft
}
