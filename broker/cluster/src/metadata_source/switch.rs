//! The metadata source of a broker that can switch between a ZooKeeper controller's requests (*pushes*) and the
//! quorum's metadata log while it runs (Fwd5 and Back6).
//!
//! # What it guarantees
//!
//! The publisher follows one [`SwitchingSource`] for the life of the process. It gets events from one store at a time,
//! and a switch reaches it as one complete image. Connections, partitions and coordinators are not torn down: they
//! react to changed leader epochs, and a switch itself changes none. The first source is chosen by the boot rule
//! (`migration/src/switch.rs`).
//!
//! # When it switches
//!
//! While the broker follows pushes, it replays the metadata log into a separate image, and publishes none of it.
//! `Membership::is_switch_due` requires both stores to agree. To switch to the log, that log must say MIGRATION or
//! later, and no broker may be known to hold `/controller`. To switch back, the log must say that it is no longer
//! authoritative, and a broker must hold `/controller`.
//!
//! Each condition prevents a loss. Before the copy, the log lacks topics, and the broker would set their replicas aside
//! as strays (the planted bug `SwitchDoesNotWait`). The state counts only once the log has been read to its end,
//! because its history may have the MIGRATION of an earlier attempt. And `/controller` alone does not show a rollback:
//! if an operator deletes it, a broker can take it and push ISRs from a ZooKeeper that lags behind the quorum.
//!
//! Before it follows the log, the broker also checks that the new image removes none of its replicas or configs, and
//! lowers no leader epoch ([`SwitchCheck`]). If it would, the broker keeps its source and reports why. The switch back
//! has no such check, because it starts from the broker's own image.
//!
//! # The order of a switch
//!
//! 1. Record the new source on disk. If the broker followed the log first and then crashed, its file would say
//!    ZooKeeper. Without a voter to ask and without `/controller`, it would then start on outdated metadata.
//! 2. Stop the old source, so that none of its events can follow the new image and overwrite it with an older state.
//! 3. Queue the whole image, and replace the link to the controller together with the broker epoch. The two stores
//!    number broker epochs differently, so an epoch must never be used with the other store's link. In a rollback, the
//!    link is replaced before pushes are accepted, because they are checked against its epoch.
//! 4. Tell the membership, which registers the same process with its new source. If that came before step 3, the epoch
//!    in the response would be stored with the old link and lost.
//!
//! A crash between any two steps is harmless, because only the file survives it, and the boot rule does not trust that
//! file alone. A push that arrives before the switch back is held briefly, or left unanswered so that the controller
//! sends it again (`RpcInlet`, and the planted bug `EarlyPushIsRefused`).
//!
//! Brokers switch independently, so for a moment some follow each store. That is safe because the old controller is
//! fenced by then, and a broker that lags only has older metadata. `switch/tests.rs` has a test for each condition.

mod observed;
mod witness;

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use async_trait::async_trait;
use kedge_controller_shell::crash_points;
use kedge_metadata_state::{Authority, BrokerEpoch, Delta, Image, image::ZkMigrationState, undo};
use kedge_metadata_store::ControllerZnode;
use kedge_net::blocking::may_block;
use kedge_replica::{ImageCell, LinkCell, Linked, SourceStamp, link::ControllerLink};
use parking_lot::Mutex;
use tokio::sync::watch;
use tracing::{error, info, warn};

use observed::Observed;
pub use witness::LogWitness;

use super::{
    MetadataSource, SourceEvent, SourceFault,
    event::replay_what_fits,
    rpc::{RpcInlet, RpcSource},
};
use crate::membership::SharedMembership;

/// What this broker's ZooKeeper session last saw of `/controller`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControllerView {
    /// Who `/controller` names.
    pub controller: ControllerZnode,
    /// It was read at least once, and the session is connected.
    pub is_current: bool,
}

impl ControllerView {
    /// Whether a broker is known to be the controller.
    pub fn is_held_by_broker(&self) -> bool {
        self.is_current && self.controller.broker_id().is_some()
    }
}

/// The check before a switch. `kedge_migration::switch` implements it.
pub trait SwitchCheck: Send + Sync {
    /// What a change from one image to the other would break on this broker: code and text. `copied` is the log's image
    /// at the end of the copy, if it is known.
    fn problems(&self, before: &Image, copied: Option<&Image>, after: &Image) -> Vec<String>;
}

/// The ZooKeeper side of a broker that can switch.
#[async_trait]
pub trait ZooKeeperSide: Send + Sync {
    /// What the session sees of `/controller`.
    fn tree(&self) -> watch::Receiver<ControllerView>;
    /// The link, and this broker's epoch there.
    fn link(&self) -> (Arc<dyn ControllerLink>, i64);
    /// Reads everything from ZooKeeper again, and follows its changes. Configs may have changed while the broker
    /// followed the metadata log.
    async fn follow_again(&self);
    /// The migration is finalized: the session ends.
    async fn close(&self);

    /// The metadata log is in this state, which is not POST_MIGRATION, and its last undo named this ZooKeeper. Connects
    /// again if the session was closed, or is with another ZooKeeper.
    async fn stay_connected(&self, state: ZkMigrationState, undo_zookeeper: Option<&str>);
}

/// The quorum's side of a broker that can switch. It exists once the broker has the migration settings.
#[derive(Clone)]
pub struct QuorumSide {
    /// Starts an observer at the log's beginning.
    pub observe: Arc<dyn Fn() -> Box<dyn MetadataSource> + Send + Sync>,
    /// The link.
    pub link: Arc<dyn ControllerLink>,
}

impl std::fmt::Debug for QuorumSide {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("QuorumSide").field("link", &self.link).finish_non_exhaustive()
    }
}

/// What a switching source is made of.
pub struct SwitchParts {
    /// Where the broker's present image is.
    pub image: Arc<ImageCell>,
    /// Where its link is.
    pub link: Arc<LinkCell>,
    /// Decides when to switch, and is told of each switch.
    pub membership: SharedMembership,
    /// Where pushes come in.
    pub inlet: RpcInlet,
    /// ZooKeeper.
    pub tree: Arc<dyn ZooKeeperSide>,
    /// The quorum, once the broker has the migration settings.
    pub quorum: watch::Receiver<Option<QuorumSide>>,
    /// The check before a switch to the metadata log.
    pub rules: Arc<dyn SwitchCheck>,
    /// Records the metadata source on disk. It is called before the switch.
    pub remember: Arc<dyn Fn(Authority) + Send + Sync>,
    /// For status and tests.
    pub progress: Arc<SwitchProgress>,
}

impl SwitchParts {
    /// Begins to read the quorum's log, if there is a quorum.
    fn observe(&self) -> Option<Box<Observed>> {
        let reading = self.progress.begin_reading();
        self.quorum.borrow().as_ref().map(|quorum| Box::new(Observed::new((quorum.observe)(), reading)))
    }
}

/// How far the metadata log has been read.
#[derive(Clone, Copy, Debug)]
struct Reading {
    /// Counts the reads from the beginning. An offset of an earlier one may belong to another log.
    number: u64,
    /// Offset of the last record seen, followed or not; −1 before the first.
    offset: i64,
}

/// The state of a [`SwitchingSource`], for heartbeats and the status.
#[derive(Debug)]
pub struct SwitchProgress {
    switches: AtomicU64,
    reading: watch::Sender<Reading>,
    blocked: Mutex<Vec<String>>,
}

impl Default for SwitchProgress {
    fn default() -> SwitchProgress {
        let reading = watch::Sender::new(Reading { number: 0, offset: -1 });
        SwitchProgress { switches: AtomicU64::new(0), reading, blocked: Mutex::default() }
    }
}

impl SwitchProgress {
    /// How often the source has changed since the process started.
    pub fn switches(&self) -> u64 {
        self.switches.load(Ordering::Acquire)
    }

    /// How far the metadata log has been read. Heartbeats report this while the broker does not follow the log yet.
    pub fn observed_offset(&self) -> i64 {
        self.reading.borrow().offset
    }

    /// Starts again at the beginning of a metadata log that is not followed yet, because the quorum may have been
    /// replaced.
    pub fn restart_reading(&self) {
        self.reading.send_modify(|reading| *reading = Reading { number: reading.number + 1, offset: -1 });
    }

    /// Begins a new read from the beginning, and returns its number.
    pub(super) fn begin_reading(&self) -> u64 {
        let mut number = 0;
        self.reading.send_if_modified(|reading| {
            number = reading.number + 1;
            *reading = Reading { number, offset: -1 };
            false
        });
        number
    }

    pub(super) fn saw(&self, number: u64, offset: i64) {
        self.reading.send_if_modified(|reading| {
            if reading.number == number {
                reading.offset = offset;
            }
            false
        });
    }

    /// The problems that block a switch.
    pub fn blocked(&self) -> Vec<String> {
        self.blocked.lock().clone()
    }

    fn set_blocked(&self, problems: Vec<String>) {
        *self.blocked.lock() = problems;
    }
}

/// What the metadata log says about the migration, while the broker follows it.
struct FollowedLog {
    reading: u64,
    zk_migration_state: ZkMigrationState,
    /// The ZooKeeper that the last undo named.
    undo_zookeeper: Option<String>,
    metadata_offset: i64,
    /// Its end was reached once, so the state is not that of an earlier attempt.
    is_caught_up: bool,
}

impl FollowedLog {
    /// A log that has been read to its end.
    fn new(reading: u64, image: &Image, stamp: SourceStamp) -> FollowedLog {
        FollowedLog {
            reading,
            zk_migration_state: image.features.zk_migration_state,
            undo_zookeeper: undo::zookeeper_connect(image).map(str::to_owned),
            metadata_offset: stamp.metadata_offset,
            is_caught_up: true,
        }
    }

    fn see(&mut self, event: &SourceEvent) {
        if let Some(state) = state_in(event) {
            self.zk_migration_state = state;
        }
        if let Some(connect) = undo_zookeeper_in(event) {
            self.undo_zookeeper = connect.map(str::to_owned);
        }
        self.is_caught_up |= matches!(event, SourceEvent::CaughtUp { .. });
        self.metadata_offset = match event {
            SourceEvent::Records { stamp, .. } | SourceEvent::Image { stamp, .. } | SourceEvent::CaughtUp { stamp } => {
                stamp.metadata_offset
            }
            SourceEvent::Fault(_) => self.metadata_offset,
        };
    }
}

enum Following {
    ZooKeeper {
        pushes: RpcSource,
        observed: Option<Box<Observed>>,
    },
    Log {
        source: Box<dyn MetadataSource>,
        log: FollowedLog,
    },
    /// Between the two, for the length of a call.
    Nothing,
}

/// See the module.
pub struct SwitchingSource {
    parts: SwitchParts,
    following: Following,
    tree: watch::Receiver<ControllerView>,
    readings: watch::Receiver<Reading>,
    queued: VecDeque<SourceEvent>,
    /// The log's state and undo address, as [`SwitchParts::tree`] was last told of them.
    told_to_zookeeper: Option<(ZkMigrationState, Option<String>)>,
}

impl std::fmt::Debug for SwitchingSource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SwitchingSource").field("progress", &self.parts.progress).finish_non_exhaustive()
    }
}

impl SwitchingSource {
    /// A broker that boots under ZooKeeper.
    pub fn on_zookeeper(parts: SwitchParts, pushes: RpcSource) -> SwitchingSource {
        let observed = parts.observe();
        SwitchingSource::new(parts, Following::ZooKeeper { pushes, observed })
    }

    /// A broker that starts on the metadata log, which the boot rule has read to its end
    /// (`docs/decisions/boot-rule.md`).
    pub fn on_log(parts: SwitchParts, log: LogWitness) -> SwitchingSource {
        let Observed { source, image, stamp, .. } = *log.observed;
        let reading = parts.progress.begin_reading();
        parts.progress.saw(reading, stamp.metadata_offset);
        let log = FollowedLog::new(reading, &image, stamp);
        let mut source = SwitchingSource::new(parts, Following::Log { source, log });
        source.queue_whole(image, stamp);
        source
    }

    fn new(parts: SwitchParts, following: Following) -> SwitchingSource {
        let (tree, readings) = (parts.tree.tree(), parts.progress.reading.subscribe());
        SwitchingSource { parts, following, tree, readings, queued: VecDeque::new(), told_to_zookeeper: None }
    }

    /// Waits for whatever comes next; an event to hand on, if it is one.
    async fn step(&mut self) -> Option<SourceEvent> {
        match &mut self.following {
            Following::ZooKeeper { pushes, observed } => tokio::select! {
                biased;
                event = pushes.next() => Some(event),
                event = next_observed(observed) => {
                    if let SourceEvent::Fault(SourceFault::OtherLog(reason) | SourceFault::Diverged(reason)) = event {
                        warn!(
                            reason,
                            "the quorum's metadata log is not the one that was read so far; reading it from the \
                             beginning"
                        );
                        self.parts.progress.restart_reading();
                        return None;
                    }
                    if let SourceEvent::Fault(SourceFault::Unreadable(_)) = event {
                        // The broker stays on ZooKeeper. If it switched to a log that it cannot read, it would get no
                        // further metadata.
                        *observed = None;
                        return None;
                    }
                    let observed = observed.as_mut().expect("it has just had an event");
                    observed.take_in(event);
                    self.parts.progress.saw(observed.reading, observed.stamp.metadata_offset);
                    self.follow_log_if_due().await;
                    None
                }
                result = self.parts.quorum.changed() => {
                    // The sender lives as long as the node.
                    if result.is_err() {
                        std::future::pending::<()>().await;
                    }
                    *observed = self.parts.observe();
                    None
                }
                _ = self.readings.changed() => {
                    *observed = self.parts.observe();
                    None
                }
                _ = changed(&mut self.tree) => {
                    self.follow_log_if_due().await;
                    None
                }
            },
            Following::Log { source, log } => tokio::select! {
                event = source.next() => {
                    log.see(&event);
                    self.parts.progress.saw(log.reading, log.metadata_offset);
                    let is_caught_up = matches!(event, SourceEvent::CaughtUp { .. });
                    self.queued.push_back(event);
                    if is_caught_up {
                        self.follow_zookeeper_if_due().await;
                    }
                    None
                }
                _ = changed(&mut self.tree) => {
                    self.follow_zookeeper_if_due().await;
                    None
                }
            },
            Following::Nothing => unreachable!("a switch always ends in a source"),
        }
    }

    /// Switches to the metadata log if that is due and safe (Fwd5).
    async fn follow_log_if_due(&mut self) {
        let Following::ZooKeeper { observed: Some(observed), .. } = &self.following else { return };
        let state = observed.image.features.zk_migration_state;
        if !observed.is_caught_up || !self.is_switch_due(state) {
            return;
        }
        let before = self.parts.image.load().image;
        let problems = may_block(|| self.parts.rules.problems(&before, observed.copied.as_ref(), &observed.image));
        if !problems.is_empty() {
            if self.parts.progress.blocked() != problems {
                error!(
                    ?problems,
                    "this broker keeps ZooKeeper as its metadata source, because switching to the metadata log is \
                     not safe"
                );
                self.parts.progress.set_blocked(problems);
            }
            return;
        }
        let Following::ZooKeeper { pushes, observed: Some(observed) } =
            std::mem::replace(&mut self.following, Following::Nothing)
        else {
            unreachable!("just matched")
        };
        let quorum = self.parts.quorum.borrow().clone().expect("a log is observed through the quorum");
        crash_points::hit(crash_points::BROKER_BEFORE_LOG);
        // From here Fetch carries no broker epoch, until the amended registration is answered.
        let broker_epoch = BrokerEpoch { authority: Authority::KRaft, value: BrokerEpoch::UNKNOWN_VALUE };
        may_block(|| (self.parts.remember)(Authority::KRaft));
        let _ = Box::new(pushes).stop().await;
        let Observed { source, reading, image, stamp, .. } = *observed;
        info!(metadata_offset = stamp.metadata_offset, "[MetadataSource] following the metadata log of the quorum");
        let log = FollowedLog::new(reading, &image, stamp);
        self.queue_whole(image, stamp);
        self.parts.link.store(Linked { link: quorum.link, broker_epoch });
        self.following = Following::Log { source, log };
        self.switched(Authority::KRaft);
        crash_points::hit(crash_points::BROKER_ON_LOG);
        self.update_connection().await;
    }

    /// Switches back to ZooKeeper if that is due (Back6). Also ends or reopens the ZooKeeper session after a
    /// finalization or an undo.
    async fn follow_zookeeper_if_due(&mut self) {
        self.update_connection().await;
        let Following::Log { log, .. } = &self.following else { return };
        if !log.is_caught_up || !self.is_switch_due(log.zk_migration_state) {
            return;
        }
        let Following::Log { source, .. } = std::mem::replace(&mut self.following, Following::Nothing) else {
            unreachable!("just matched")
        };
        crash_points::hit(crash_points::BROKER_BEFORE_ZOOKEEPER);
        may_block(|| (self.parts.remember)(Authority::ZooKeeper));
        let _ = source.stop().await;
        // Pushes apply on top of the last image from the metadata log, which must include the events that are still
        // queued.
        let mut delta = Delta::new(&self.parts.image.load().image);
        for event in self.queued.drain(..) {
            match event {
                SourceEvent::Records { stamp, records, .. } => {
                    replay_what_fits(&mut delta, &records, stamp);
                }
                SourceEvent::Image { image, .. } => delta.replace(&image),
                SourceEvent::CaughtUp { .. } | SourceEvent::Fault(_) => {}
            }
        }
        let base = self.parts.membership.get().image_after_rollback(delta.apply().0);
        // The link comes first: requests that wait at the inlet are checked against its broker epoch.
        let (link, value) = self.parts.tree.link();
        self.parts.link.store(Linked { link, broker_epoch: BrokerEpoch { authority: Authority::ZooKeeper, value } });
        // A ZooKeeper registration that was answered just before the store above could not record its epoch, because
        // the link was still the quorum's.
        self.parts.link.registered(Authority::ZooKeeper, self.parts.tree.link().1);
        let pushes = RpcSource::start_again(&self.parts.inlet, &base);
        let stamp = pushes.stamp();
        info!("[MetadataSource] receiving metadata from the ZooKeeper controller");
        self.queue_whole(base, stamp);
        let observed = self.parts.observe();
        self.following = Following::ZooKeeper { pushes, observed };
        self.switched(Authority::ZooKeeper);
        crash_points::hit(crash_points::BROKER_ON_ZOOKEEPER);
        self.parts.tree.follow_again().await;
    }

    fn queue_whole(&mut self, image: Image, stamp: SourceStamp) {
        self.queued.push_back(SourceEvent::Image { stamp, image: Arc::new(image) });
        self.queued.push_back(SourceEvent::CaughtUp { stamp });
    }

    fn is_switch_due(&self, state: ZkMigrationState) -> bool {
        self.parts.membership.get().is_switch_due(state, self.tree.borrow().is_held_by_broker())
    }

    /// Called after the link was exchanged, so that the registration which follows stores its broker epoch with the new link.
    fn switched(&self, source: Authority) {
        self.parts.membership.update(|membership| membership.on_switched(source));
        self.parts.progress.set_blocked(Vec::new());
        self.parts.progress.switches.fetch_add(1, Ordering::AcqRel);
    }

    /// Goes by the log's present state and not by its changes, because a snapshot can skip a finalization and its undo.
    async fn update_connection(&mut self) {
        let Following::Log { log, .. } = &self.following else { return };
        let state = log.zk_migration_state;
        let is_finalized = state == ZkMigrationState::PostMigration;
        let present = (state, log.undo_zookeeper.clone().filter(|_| !is_finalized));
        if self.told_to_zookeeper.as_ref() == Some(&present) {
            return;
        }
        match state {
            ZkMigrationState::PostMigration => {
                info!("[MetadataSource] the migration is finalized; disconnecting from ZooKeeper");
                self.parts.tree.close().await;
            }
            ZkMigrationState::Migration | ZkMigrationState::PreMigration => {
                self.parts.tree.stay_connected(state, present.1.as_deref()).await;
            }
            ZkMigrationState::None | ZkMigrationState::Zk => {}
        }
        self.told_to_zookeeper = Some(present);
    }
}

/// The next event of a log that is observed; waits for ever if none is.
async fn next_observed(observed: &mut Option<Box<Observed>>) -> SourceEvent {
    match observed {
        Some(observed) => observed.source.next().await,
        None => std::future::pending().await,
    }
}

/// Waits for a change of `/controller`, and for ever if the session's task has ended.
async fn changed(tree: &mut watch::Receiver<ControllerView>) {
    if tree.changed().await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// The ZkMigrationState that an event brings, if it brings one.
fn state_in(event: &SourceEvent) -> Option<ZkMigrationState> {
    match event {
        SourceEvent::Records { records, .. } => records.iter().rev().find_map(observed::state_set_by),
        SourceEvent::Image { image, .. } => Some(image.features.zk_migration_state),
        SourceEvent::CaughtUp { .. } | SourceEvent::Fault(_) => None,
    }
}

/// The address of an undo's ZooKeeper, or its absence, if the event says either.
fn undo_zookeeper_in(event: &SourceEvent) -> Option<Option<&str>> {
    match event {
        SourceEvent::Records { records, .. } => records.iter().rev().find_map(undo::zookeeper_connect_set_by),
        SourceEvent::Image { image, .. } => Some(undo::zookeeper_connect(image)),
        SourceEvent::CaughtUp { .. } | SourceEvent::Fault(_) => None,
    }
}

#[async_trait]
impl MetadataSource for SwitchingSource {
    async fn next(&mut self) -> SourceEvent {
        loop {
            if let Some(event) = self.queued.pop_front() {
                return event;
            }
            if let Some(event) = self.step().await {
                return event;
            }
        }
    }

    async fn stop(self: Box<Self>) -> SourceStamp {
        match self.following {
            Following::ZooKeeper { pushes, .. } => Box::new(pushes).stop().await,
            Following::Log { source, .. } => source.stop().await,
            Following::Nothing => unreachable!("a switch always ends in a source"),
        }
    }
}

#[cfg(test)]
#[path = "switch/tests.rs"]
mod tests;
