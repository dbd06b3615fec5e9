//! The controller's event loop, which is the same in every mode. While this node is the active controller, the loop passes each event to
//! `kedge_controller`, commits the resulting records to the metadata store, and applies them to the metadata image.
//!
//! # What it guarantees
//!
//! No client and no broker learns of a change before the store has made it durable. A controller that has been replaced commits nothing.
//! Each change is decided on an image that has all earlier commits, of this controller and of its predecessors. A commit whose outcome is
//! unknown is never repeated.
//!
//! # Why that holds
//!
//! **One writer.** One task owns the term, the image and the soft state, which is the state that is never committed. It decides the queued
//! requests in order, each on a scratch image with the results of those before it, and commits their records as one batch
//! (`decide_and_commit` in `commit.rs`). It decides nothing while a commit is in flight. The migration's commits go through the same task
//! (`driver.rs`), between two batches.
//!
//! **Campaign, then load.** `run_term` loads the image only after `campaign` has won the term, which fences the predecessor. In the other
//! order, the predecessor could commit an election between the load and the campaign. The new controller would not see it, and could give
//! the same leader epoch to another broker.
//!
//! **Every commit is fenced.** The task cannot know that it is still the active controller, because its process may be paused at any moment.
//! So it does not check that before a write. Each commit carries the [`ControllerTerm`], and the store checks it where the write is applied:
//! ZooKeeper checks the version of `/controller_epoch` in the same transaction, and a quorum accepts entries only from its leader.
//!
//! **Commit, then apply and answer.** Records reach the image, the [`CommitListener`] and the caller only after the store has returned their
//! outcome. Suppose that the listener came first, and sent a broker its new leadership. If the controller then crashed before the commit,
//! its successor could elect another broker in the same leader epoch. Both would accept records, and a follower could not tell from the
//! epoch where their logs diverge.
//!
//! **A failed commit ends the term.** If the store's response is lost, the records may have been applied or not. To continue with the old
//! image would be wrong in the first case, and with the scratch image in the second. A retry is not safe either, because a record such as a
//! partition change is relative to the state before it. So after any [`CommitError`](kedge_metadata_store::CommitError), the task answers
//! every request of the batch with an error, discards both images and the soft state, and resigns. The next term, on any node, fences the
//! lost write and then loads whatever the store holds.
//!
//! **External writes are applied before a decision is repeated.** In ZooKeeper mode, tools and brokers also write znodes. Each commit says up
//! to which position the image has their writes (`ActiveTerm::observed`), and the store reports a conflict for a unit that would overwrite
//! a later one. `observe_before_deciding_again` applies the waiting writes before the request is decided again. Applied after the second
//! commit, such a write would undo that commit in the image but not in ZooKeeper. For the same reason, the term ends if the store reloads
//! an image that is older than the last commit (`on_observed`).
//!
//! # What it assumes, and what it does not guarantee
//!
//! It relies on the contract of [`MetadataStore`]: a unit is applied entirely or not at all, no write of a term is applied after that term
//! has ended, and a doubtful result is reported as unknown.
//!
//! An error does not mean that nothing was changed. A batch is not atomic, and neither is a request of several units: the store may commit
//! some units and refuse others, or the term may end between two of them. A client gets NOT_CONTROLLER for an unknown outcome, and its
//! retry may find the change already made. If the store refuses one unit, the later requests of the batch are not decided again unless
//! their own units conflict, although their scratch image had that unit.
//!
//! A decision without records is not fenced, so a replaced controller may answer it from an old image. Where that would acknowledge a
//! change, [`ControllerHandle::change`] makes a quorum commit a NoOpRecord first.
//!
//! # Tests
//!
//! The contract suite of the stores has `a_deposed_term_writes_nothing` and `a_commit_with_a_lost_reply_is_settled_by_load`. In `tests.rs`,
//! see `a_reload_that_a_commit_has_overtaken_does_not_undo_it`, `an_external_write_is_not_applied_after_the_commit_that_follows_its_conflict`
//! and `a_change_without_records_is_acknowledged_only_if_the_quorum_still_commits`.

mod commit;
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
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use kedge_controller::{
    Election, Settings,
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
    AdminNodeRequest, Candidate, ControllerTerm, MetadataStore, Observations, Observed, Position,
};
use tokio::sync::{mpsc, watch};
use tracing::{debug, info, warn};

use crate::{mutation_quotas::MutationQuotas, origin::Origin, random::BoxedRandom};
use commit::replay;
use gate::{Control, Kind};
pub use item::{ControllerError, ControllerHandle};
use item::{Item, Settled};
use kedge_net::clock::SharedClock;
pub use metrics::ControllerMetrics;
use timers::Timers;

/// Requests that may wait for the controller; callers beyond wait themselves.
const QUEUE_MAX: usize = 4096;
/// Requests of the migration's driver that may wait. It makes one at a time.
const CONTROL_QUEUE_MAX: usize = 8;
/// Requests decided together at most.
const COMMIT_REQUESTS_MAX: usize = 512;
/// Pause after a term that could not begin or was lost to an unreachable store.
const RETRY_BACKOFF: Duration = Duration::from_millis(200);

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
    /// The migration's driver has frozen the controller: heartbeats are acknowledged and change nothing.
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

/// Is notified of every committed image, in order. The pushes to ZooKeeper-mode brokers and the migration are listeners. The calls come from
/// the controller's own task, and must not block.
pub trait CommitListener: Send + Sync {
    /// A term began with this image. Its first decision (a new log's first records) is not in it yet.
    fn activated(&self, controller_epoch: i32, image: &Arc<Image>, position: Position);
    /// The image has changed. A metadata transaction counts as one change. Records that change nothing, such as a NoOpRecord, advance the
    /// position without a call.
    fn committed(&self, before: &Arc<Image>, after: &Arc<Image>, touched: &Touched, position: Position);
    /// The same for a change that another client wrote to ZooKeeper.
    fn observed(&self, before: &Arc<Image>, after: &Arc<Image>, touched: &Touched, position: Position) {
        self.committed(before, after, touched, position);
    }
    /// The term is over. This is called before a commit of the migration's driver that ended it is answered.
    fn resigned(&self);
    /// A broker in ZooKeeper mode has lost a log directory; which replicas went with it only the broker can tell.
    fn log_dir_failed(&self, _broker_id: BrokerId) {}
}

/// What a controller runtime is made of.
pub struct ControllerConfig {
    /// The store that is authoritative for the metadata.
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
    /// It is notified of every commit.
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
    let is_node_stopping = handle.is_node_stopping.clone();
    tokio::spawn(Runtime { config, queue, control, active, waiting_partitions, is_node_stopping }.run());
    handle
}

struct Runtime {
    config: ControllerConfig,
    queue: mpsc::Receiver<Box<dyn Item>>,
    control: mpsc::Receiver<Control>,
    /// The controller epoch while this node is the active controller.
    active: watch::Sender<Option<i32>>,
    /// See [`ControllerHandle::waiting_partitions`].
    waiting_partitions: Arc<AtomicUsize>,
    is_node_stopping: Arc<AtomicBool>,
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
    /// [`eligibility::end_outdated`] has to be the next decision, before a request can raise `min.insync.replicas` again.
    must_check_eligibility: bool,
    /// A driver's commit that ended the term. It is answered only after the listener has been notified of that end.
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
            match self.run_term(term).await {
                End::NodeStops => return,
                End::Lost(_) if self.is_node_stopping.load(Ordering::Relaxed) => {
                    info!(node_id = self.config.node_id, "[Controller] resigned, because it is stopping");
                }
                End::Lost(reason) => warn!(node_id = self.config.node_id, reason, "[Controller] no longer active"),
            }
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
    }

    /// Waits until this node is the active controller, and meanwhile answers every request with NotController. None if the node stops.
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

    /// Loads the metadata, acts as the active controller until the term ends, and resigns.
    async fn run_term(&mut self, term: ControllerTerm) -> End {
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
        // While no controller was active, a reassignment may have caught up, or an old tool may have requested one.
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
            must_check_eligibility: true,
            failed_commit: None,
        };
        active_term.soft.deletions.follow(&active_term.image);
        self.config.listener.activated(active_term.term.controller_epoch, &active_term.image, active_term.position);
        let end = self.serve_until_term_ends(&mut active_term).await;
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

    async fn serve_until_term_ends(&mut self, active_term: &mut ActiveTerm) -> End {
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
                    () = std::future::ready(()), if active_term.must_check_eligibility || !active_term.scans.is_empty() => {}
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
            if std::mem::take(&mut active_term.must_check_eligibility) {
                items.insert(0, item::internal(Kind::Content, |context, _| eligibility::end_outdated(context)));
            }
            items.append(&mut active_term.scans);
            if let Err(reason) = self.decide_and_commit(active_term, items).await {
                return End::Lost(reason);
            }
        }
    }

    /// Applies the external writes that wait in the stream, if a request is about to be decided again. One of them may have caused its
    /// conflict. If that write were applied after the next commit, the image would lose the commit, while ZooKeeper would keep it.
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
                // A partition that an old tool wrote to ZooKeeper waits for its first election.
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
}

/// What may have become due while no controller made decisions.
fn catch_up_scans() -> Vec<Box<dyn Item>> {
    vec![
        item::scan(Kind::Content, |context, _| activation::remove_fenced_broker_from_copy(context)),
        advance_reassignments(),
    ]
}

fn advance_reassignments() -> Box<dyn Item> {
    item::scan(Kind::Content, |context, _| {
        reassignment::scan(context).map(|look| {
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

/// Whether heartbeats decide who lives.
fn heartbeats_count(authority: Authority) -> bool {
    authority == Authority::KRaft
}
