//! Sends LeaderAndIsr, UpdateMetadata and StopReplica requests ("pushes") from the controller to brokers in ZooKeeper
//! mode, both Apache Kafka and Kedge.
//!
//! Begin with [`BrokerPush`], which is notified of every commit and never blocks the controller. For an unreachable
//! broker it keeps a single marker instead of a growing queue, and sends everything that the broker missed once it is
//! reachable again.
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

/// Who hears of answers. Called from the workers' tasks; must not block.
pub type PushEvents = Arc<dyn Fn(PushEvent) + Send + Sync>;

/// How pushes are sent.
#[derive(Clone, Debug)]
pub struct PushConfig {
    /// The broker that pushes while it rules.
    pub controller_id: BrokerId,
    /// `inter.broker.listener.name`: where brokers are pushed to (no control plane listener is supported).
    pub inter_broker_listener_name: String,
    /// The way to brokers.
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

/// The way to one registration of one broker.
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
