//! Sends LeaderAndIsr, UpdateMetadata and StopReplica requests ("pushes") from the controller to brokers in ZooKeeper mode, both Apache Kafka
//! and Kedge.
//!
//! # What it guarantees
//!
//! A broker is sent only committed metadata, and within a term it is sent the changes in the order of their commits. It may skip
//! intermediate states, but it is never sent an older state after a newer one. A broker that stays registered and can be reached is
//! eventually sent the latest state. A slow or unreachable broker neither blocks the controller nor makes its memory grow with every commit.
//!
//! # Why that holds
//!
//! **The order of commits is kept.** The [runtime](crate::runtime) calls its [`CommitListener`] from one task, after each commit. That call
//! computes the requests ([`plan`]) and appends them to one [`mailbox`] for each broker. One worker empties each mailbox. It has one request
//! in flight, and repeats it until there is a response (`Worker::exchange`). The order matters because not everything in a push has an
//! epoch. UpdateMetadata simply overwrites what the broker tells clients. StopReplica names a topic without its ID, and the deletion of a
//! topic passes the check of the leader epoch. If such a request arrived after those for a new topic of the same name, the broker
//! would delete the new topic's log.
//!
//! **Requests carry states, not differences.** A repeated request therefore does no harm, and a [`Resync`] of the whole image replaces any
//! number of requests. Each term begins with one, because nobody knows what the last controller had delivered. A mailbox that overflows
//! gives up its requests for one too. An image does not show what has been removed from it, so the mailbox keeps the deletions of the
//! dropped requests ([`mailbox::Missed`]), and they are sent before the image. Sent after it, they could remove a new topic of the same name.
//! The mailbox updates its image and its queue under one lock. Otherwise a request could be queued behind an image that is newer than it,
//! and would take the broker back to an older state.
//!
//! **The receiver fences old senders.** A controller may push after it has been replaced, because it learns of that late. Each request
//! carries the controller epoch, and a broker rejects one that is lower than the highest that it has seen. Each request also carries the
//! broker epoch for which it was planned, so that a restarted broker, whose logs may have lost their ends, does not accept the roles of its
//! former process. A new registration gets a new mailbox and a new worker (`ActivePushes::open_and_close`). A quorum does not leave that
//! check to the broker: its worker confirms on each new connection that the process is the registered one (`Worker::connect`).
//!
//! **A broker learns of a leader before it has to follow it.** A replica does not follow a leader that its broker does not know to be alive.
//! So a [`Resync`] sends the list of brokers before LeaderAndIsr. A quorum does so for every change, because it can unfence a broker and
//! elect it in one commit.
//!
//! **Only the controller's own decisions delete logs.** StopReplica with the delete flag is sent for a topic whose deletion was requested,
//! and for a replica that a reassignment has removed. An external write that removes a replica or a topic from ZooKeeper has copied no
//! records, so that log may be the only one, and it is kept. A ZooKeeper controller finishes a topic's deletion only when the brokers have
//! acknowledged it ([`DeletionFeedback`]), and a new term asks them again.
//!
//! # What it does not guarantee
//!
//! There is no order between brokers: a follower may learn of a new leader before that leader does. The controller answers a client without
//! waiting for the pushes. If a term ends before the StopReplica for a reassigned replica is delivered, a ZooKeeper controller's successor
//! does not repeat it, and the log stays on the disk. If a broker rejects a whole request, a ZooKeeper controller does not send it again:
//! that means a newer controller or a newer process, and ZooKeeper reports either. A quorum sends the whole image instead. A request that
//! cannot be encoded is logged and skipped.
//!
//! # Tests
//!
//! The snapshots of `plan/tests.rs` fix the requests and their order for each kind of change. See also
//! `external_writes_to_a_topic_znode_delete_no_log`, `a_topic_is_deleted_before_its_namesake_is_created` and
//! `requests_come_in_order_until_there_are_too_many`. The planted bugs `PushEpochIsNotRaised` and `UnansweredPushIsIgnored` break what the
//! migration has to do for a quorum's pushes.
//!
//! # Modules
//!
//! Begin with [`BrokerPush`], the listener of a ZooKeeper controller.
//!
//! - [`QuorumPush`]: does the same for a quorum, while Apache Kafka brokers in ZooKeeper mode take part in a migration.
//! - [`plan`]: computes the requests for each broker from a metadata change. Pure.
//! - `versions`: converts these requests for older brokers. Pure.
//! - [`mailbox`]: the bounded queue of requests for one broker.
//! - `worker`: one task per broker, with one connection and one request in flight. It retries indefinitely.

pub mod mailbox;
pub mod plan;
mod quorum;
mod versions;
mod worker;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
    time::Duration,
};

use kedge_controller::{Context, Decision, election};
use kedge_metadata_state::{BrokerId, Image, TopicIdPartition, Touched, image::Endpoint};
use kedge_metadata_store::Position;
use kedge_net::{blocking::may_take_long, connector::SharedConnector};
use kedge_protocol::ErrorCode;
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tracing::{debug, info, warn};

pub use self::quorum::QuorumPush;
use self::{
    mailbox::Mailbox,
    plan::{Pusher, Resync},
    worker::Worker,
};
use crate::{
    origin::Origin,
    runtime::{CommitListener, ControllerHandle, SoftState},
};

/// What a broker's answers tell the controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PushEvent {
    /// It has deleted these replicas.
    ReplicasDeleted {
        /// The broker.
        broker_id: BrokerId,
        /// What it deleted.
        replicas: Vec<TopicIdPartition>,
    },
    /// It could not delete a replica; it is asked again when it comes back, or by the next term.
    DeletionFailed {
        /// The broker.
        broker_id: BrokerId,
        /// What it could not delete.
        replica: TopicIdPartition,
        /// Why.
        error: ErrorCode,
    },
    /// It cannot serve these replicas: they lie on a failed disk, or it rejects the quorum's LeaderAndIsr for them.
    ReplicasOffline {
        /// The broker.
        broker_id: BrokerId,
        /// What it cannot use.
        replicas: Vec<TopicIdPartition>,
    },
    /// It has failed halfway through a LeaderAndIsr request for these partitions, and has accepted them since. Apache Kafka records a
    /// leader epoch before it starts the fetcher, so it has taken the repetition for nothing new.
    RolesInterrupted {
        /// The broker.
        broker_id: BrokerId,
        /// The partitions of that request.
        partitions: Vec<TopicIdPartition>,
    },
}

/// The receiver of these events. It is called from the workers' tasks, and must not block.
pub type PushEvents = Arc<dyn Fn(PushEvent) + Send + Sync>;

/// How pushes are sent.
#[derive(Clone, Debug)]
pub struct PushConfig {
    /// The node that pushes while it is the active controller.
    pub controller_id: BrokerId,
    /// `inter.broker.listener.name`: where brokers are pushed to (no control plane listener is supported).
    pub inter_broker_listener_name: String,
    /// Opens connections to brokers.
    pub connector: SharedConnector,
    /// `controller.socket.timeout.ms`.
    pub request_timeout: Duration,
}

impl PushConfig {
    /// This node as a ZooKeeper controller.
    fn pusher(&self, controller_epoch: i32) -> Pusher {
        Pusher {
            controller_id: self.controller_id,
            controller_epoch,
            is_kraft_controller: false,
            inter_broker_listener_name: self.inter_broker_listener_name.clone(),
        }
    }
}

/// Pushes what the controller commits. It is the controller runtime's [`CommitListener`] under ZooKeeper.
pub struct BrokerPush {
    config: PushConfig,
    events: PushEvents,
    term: Mutex<Option<ActivePushes>>,
}

impl std::fmt::Debug for BrokerPush {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("BrokerPush").field("config", &self.config).finish_non_exhaustive()
    }
}

/// A term's pushes. Dropped with it, and its workers with it.
struct ActivePushes {
    pusher: Arc<Pusher>,
    channels: BTreeMap<BrokerId, Channel>,
}

/// The mailbox and the worker for one registration of one broker.
struct Channel {
    broker_epoch: i64,
    address: String,
    mailbox: Arc<Mailbox>,
    task: JoinHandle<()>,
}

impl Drop for Channel {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl BrokerPush {
    /// Pushes nothing until a term begins.
    pub fn new(config: PushConfig, events: PushEvents) -> BrokerPush {
        BrokerPush { config, events, term: Mutex::new(None) }
    }

    fn push(&self, before: &Arc<Image>, after: &Arc<Image>, touched: &Touched, origin: Origin) {
        self.with_term(|term| {
            let Some(active) = term else { return };
            let many = touched.partitions.len();
            let pushes = may_take_long(many, || plan::change(&active.pusher, before, after, touched, origin));
            if !touched.brokers.is_empty() {
                active.open_and_close(&self.config, &self.events, after, None);
            }
            active.post(pushes, after);
        });
    }

    fn with_term(&self, act: impl FnOnce(&mut Option<ActivePushes>)) {
        act(&mut self.term.lock());
    }
}

impl CommitListener for BrokerPush {
    fn activated(&self, controller_epoch: i32, image: &Arc<Image>, _position: Position) {
        let pusher = Arc::new(self.config.pusher(controller_epoch));
        let active = ActivePushes::begin(&self.config, &self.events, pusher, image);
        self.with_term(|term| *term = Some(active));
    }

    fn committed(&self, before: &Arc<Image>, after: &Arc<Image>, touched: &Touched, _position: Position) {
        self.push(before, after, touched, Origin::Controller);
    }

    fn observed(&self, before: &Arc<Image>, after: &Arc<Image>, touched: &Touched, _position: Position) {
        self.push(before, after, touched, Origin::External);
    }

    fn resigned(&self) {
        self.with_term(|term| *term = None);
    }

    fn log_dir_failed(&self, broker_id: BrokerId) {
        warn!(
            broker_id,
            "[Controller] a broker reported a log directory failure; checking which of its replicas are offline"
        );
        self.with_term(|term| {
            if let Some(channel) = term.as_ref().and_then(|active| active.channels.get(&broker_id)) {
                channel.mailbox.post_everything();
            }
        });
    }
}

impl ActivePushes {
    /// Sends every broker the whole image.
    fn begin(config: &PushConfig, events: &PushEvents, pusher: Arc<Pusher>, image: &Arc<Image>) -> ActivePushes {
        let first = Arc::new(Resync::new(pusher.clone(), image.clone()));
        let mut active = ActivePushes { pusher, channels: BTreeMap::new() };
        active.open_and_close(config, events, image, Some(&first));
        active
    }

    /// One channel per broker that is pushed to; a broker that came back, or elsewhere, gets a new one, which begins with
    /// `first`.
    fn open_and_close(
        &mut self,
        config: &PushConfig,
        events: &PushEvents,
        image: &Arc<Image>,
        first: Option<&Arc<Resync>>,
    ) {
        let mut wanted = BTreeMap::new();
        for broker in self.pusher.targets(image) {
            match broker.listener(&config.inter_broker_listener_name).map(Endpoint::address) {
                Some(address) => drop(wanted.insert(broker.broker_id, (broker.broker_epoch, address))),
                None => warn!(
                    broker_id = broker.broker_id,
                    listener = config.inter_broker_listener_name,
                    "[Controller] cannot send metadata to a broker, because it does not advertise the inter-broker \
                     listener"
                ),
            }
        }
        self.channels.retain(|broker_id, channel| {
            let wanted = wanted.get(broker_id);
            wanted.is_some_and(|(epoch, address)| *epoch == channel.broker_epoch && *address == channel.address)
        });
        for (broker_id, (broker_epoch, address)) in wanted {
            if self.channels.contains_key(&broker_id) {
                continue;
            }
            info!(broker_id, broker_epoch, address, "[Controller] sending metadata to a broker");
            let mailbox = Arc::new(Mailbox::new(image.clone()));
            let worker = Worker {
                broker_id,
                broker_epoch,
                address: address.clone(),
                connector: config.connector.clone(),
                request_timeout: config.request_timeout,
                pusher: self.pusher.clone(),
                mailbox: mailbox.clone(),
                events: events.clone(),
                interrupted: BTreeSet::new(),
            };
            let task = tokio::spawn(worker.run(first.cloned()));
            self.channels.insert(broker_id, Channel { broker_epoch, address, mailbox, task });
        }
    }

    /// Posts the requests that lead to this image.
    fn post(&self, mut pushes: plan::Pushes, image: &Arc<Image>) {
        for (broker_id, channel) in &self.channels {
            channel.mailbox.post(pushes.remove(broker_id).unwrap_or_default(), image);
        }
    }
}

/// Brings acknowledged deletions and failed replicas to the controller, which is started after the pushes it feeds.
#[derive(Debug, Default)]
pub struct DeletionFeedback {
    controller: OnceLock<ControllerHandle>,
}

impl DeletionFeedback {
    /// Names the controller. What was acknowledged before is asked for again when the broker comes back.
    pub fn attach(&self, controller: ControllerHandle) {
        let is_first = self.controller.set(controller).is_ok();
        assert!(is_first, "a node has one controller");
    }

    /// The callback for [`BrokerPush::new`].
    pub fn events(self: &Arc<Self>) -> PushEvents {
        let feedback = self.clone();
        Arc::new(move |event| feedback.on_event(event))
    }

    fn on_event(&self, event: PushEvent) {
        match event {
            PushEvent::ReplicasDeleted { broker_id, replicas } => {
                self.decide(move |context, soft| soft.deletions.acknowledged(context, broker_id, &replicas));
            }
            PushEvent::DeletionFailed { broker_id, replica, error } => {
                warn!(broker_id, ?replica, error = error.name(), "[Controller] a replica could not be deleted");
            }
            PushEvent::ReplicasOffline { broker_id, replicas } => {
                warn!(
                    broker_id,
                    ?replicas,
                    "[Controller] a broker cannot serve these replicas, for example because their log directory has failed"
                );
                self.decide(move |context, _| election::replicas_offline(context, broker_id, &replicas));
            }
            PushEvent::RolesInterrupted { broker_id, partitions } => {
                let count = partitions.len();
                info!(broker_id, count, "[Controller] raising the leader epochs of a request that failed on a broker");
                self.decide(move |context, _| election::raise_leader_epochs(context, &partitions));
            }
        }
    }

    /// A failure means that the term has ended. The next one sends every broker its replicas and deletions again.
    fn decide(&self, decide: impl FnMut(&mut Context<'_>, &mut SoftState) -> Decision<()> + Send + 'static) {
        let Some(controller) = self.controller.get().cloned() else { return };
        tokio::spawn(async move {
            if let Err(error) = controller.decide(decide).await {
                debug!(%error, "failed to act on a broker's response");
            }
        });
    }
}
