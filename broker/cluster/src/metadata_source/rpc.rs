//! The source of a broker whose authority is ZooKeeper: LeaderAndIsr, UpdateMetadata and StopReplica of the controller,
//! and config changes seen in ZooKeeper, turned into records.
//!
//! The handlers hold the [`RpcInlet`], the publisher holds the [`RpcSource`]. A request is answered when its records
//! have been applied: the publisher asks for the next event only when it is through with the last.

mod configs;
mod convert;
mod look_up;
mod recreation;

use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use kedge_controller_shell::push::plan::TYPE_FULL;
use kedge_metadata_state::{
    Authority, BrokerEpoch, BrokerId, Image, Record, TopicIdPartition,
    diff::{DiffScope, diff},
    image::SecurityImage,
    records::MetadataRecord,
};
use kedge_metadata_store::{
    EntityConfigs,
    planted::{PlantedBug, has_bug},
};
use kedge_protocol::{
    ErrorCode,
    messages::{LeaderAndIsrRequest, StopReplicaRequest, UpdateMetadataRequest},
};
use parking_lot::{Mutex, MutexGuard};
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::timeout,
};
use tracing::info;

use configs::{KnownConfigs, NamedTopic};
use convert::{Own, Roles, Upserts};
pub use convert::{RoleResult, StoppedReplica};
use kedge_net::blocking::may_take_long;
use kedge_replica::{LinkCell, SourceStamp};
use look_up::LookUp;
pub use look_up::TopicsInZooKeeper;
use recreation::KnownZnodes;

use super::{MetadataSource, SourceEvent};

/// Requests whose records wait for the publisher.
const DELIVERIES_MAX: usize = 16;
/// How long a ZooKeeper controller's request waits after a rollback, if this broker has not switched back yet. The
/// watch that makes it switch is about to fire.
const SWITCH_BACK_TIMEOUT: Duration = Duration::from_secs(10);

/// A push that is not to be answered: its controller sends it again only if the connection ends.
pub const ASK_AGAIN: ErrorCode = ErrorCode::NETWORK_EXCEPTION;
/// Why.
pub const NOT_READY: &str = "this broker cannot apply the controller's request yet";

/// What the handlers need of this broker's replicas.
pub trait HostedReplicas: Send + Sync {
    /// Why a replica that metadata gives to this broker cannot be used: KAFKA_STORAGE_ERROR, INCONSISTENT_TOPIC_ID.
    fn fault(&self, at: TopicIdPartition) -> Option<ErrorCode>;

    /// See [`kedge_replica::ReplicaManager::confirm_new`].
    fn confirm_new(&self, at: TopicIdPartition);

    /// See [`kedge_replica::ReplicaManager::confirm_recreated`].
    fn confirm_recreated(&self, at: TopicIdPartition);

    /// Stops a replica, and deletes its log if asked to, be it hosted or merely left on disk.
    fn stop(&self, replica: &StoppedReplica) -> Result<(), ErrorCode>;
}

/// The topics that a controller has listed in its UpdateMetadata requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListedTopics {
    /// There may be others.
    Some(BTreeSet<String>),
    /// A request has said that it lists all, or the broker has switched to the metadata log.
    All,
}

impl ListedTopics {
    /// Whether each of these topics was listed.
    pub fn includes(&self, names: &BTreeSet<String>) -> bool {
        match self {
            ListedTopics::Some(listed) => names.is_subset(listed),
            ListedTopics::All => true,
        }
    }

    fn add(&mut self, names: impl Iterator<Item = String>) {
        if let ListedTopics::Some(listed) = self {
            listed.extend(names);
        }
    }
}

/// Records for the publisher, and who waits for them.
struct Delivery {
    events: Vec<SourceEvent>,
    applied: oneshot::Sender<()>,
}

struct State {
    /// What the publisher will have when it has taken everything that was delivered.
    image: Image,
    roles: Roles,
    configs: KnownConfigs,
    znodes: KnownZnodes,
    /// The highest controller epoch seen.
    controller_epoch: i32,
    has_caught_up: bool,
    is_stopped: bool,
}

struct Shared {
    broker_id: BrokerId,
    link: Arc<LinkCell>,
    tree: Option<Arc<dyn TopicsInZooKeeper>>,
    deliveries: mpsc::Sender<Delivery>,
    state: Mutex<State>,
    /// See [`RpcInlet::listed_topics`].
    listed: watch::Sender<ListedTopics>,
}

/// Where requests of the controller come in. It outlives its sources: handlers hold one inlet, whatever the broker follows.
#[derive(Clone)]
pub struct RpcInlet {
    /// The present source, or the last one, which is stopped.
    present: Arc<watch::Sender<Arc<Shared>>>,
}

impl std::fmt::Debug for RpcInlet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RpcInlet").field("controller_epoch", &self.controller_epoch()).finish_non_exhaustive()
    }
}

/// Who sent a request, and to which incarnation of this broker.
struct Sender {
    controller_id: BrokerId,
    controller_epoch: i32,
    broker_epoch: i64,
    is_kraft_controller: bool,
}

impl RpcInlet {
    /// The highest controller epoch seen; −1 before any.
    pub fn controller_epoch(&self) -> i32 {
        self.shared().lock().controller_epoch
    }

    fn shared(&self) -> Arc<Shared> {
        self.present.borrow().clone()
    }

    /// The source that handles a request. If this broker follows the metadata log, a request from a ZooKeeper
    /// controller means that there was a rollback, so it waits for the switch. One from a KRaft controller is refused
    /// at once.
    async fn open(&self, sender: &Sender) -> Result<Arc<Shared>, ErrorCode> {
        let mut sources = self.present.subscribe();
        let open = sources.wait_for(|shared| sender.is_kraft_controller || !shared.lock().is_stopped);
        let shared = match timeout(SWITCH_BACK_TIMEOUT, open).await {
            Ok(Ok(shared)) => shared.clone(),
            Err(_) if has_bug(PlantedBug::EarlyPushIsRefused) => return Err(ErrorCode::STALE_CONTROLLER_EPOCH),
            Ok(Err(_)) | Err(_) => return Err(ASK_AGAIN),
        };
        // Before it is registered a broker cannot tell what is meant for an earlier process of it, such as the last StopReplica
        // of its controlled shutdown. (Kafka's brokers answer nothing before they are registered.)
        let mut links = shared.link.subscribe();
        let is_unregistered = |epoch: BrokerEpoch| epoch.authority == Authority::ZooKeeper && epoch.value < 0;
        if sender.is_kraft_controller || !is_unregistered(shared.link.load().broker_epoch) {
            return Ok(shared);
        }
        let registered = links.wait_for(|linked| !is_unregistered(linked.broker_epoch));
        match timeout(SWITCH_BACK_TIMEOUT, registered).await {
            // Without a broker epoch (before Kafka 2.2), only a repetition shows that the request is meant for this process.
            Ok(Ok(_)) if sender.broker_epoch != BrokerEpoch::UNKNOWN_VALUE => Ok(shared),
            _ => Err(ASK_AGAIN),
        }
    }

    /// LeaderAndIsr: one result per partition, or the code that refuses the request.
    pub async fn leader_and_isr(&self, request: &LeaderAndIsrRequest) -> Result<Vec<RoleResult>, ErrorCode> {
        let sender = Sender {
            controller_id: request.controller_id,
            controller_epoch: request.controller_epoch,
            broker_epoch: request.broker_epoch,
            is_kraft_controller: request.is_kraft_controller,
        };
        let mut topics = convert::leader_and_isr_topics(request);
        let count = topics.iter().map(|topic| topic.partition_states.len()).sum();
        let shared = self.open(&sender).await?;
        let named = topics.iter().map(|topic| NamedTopic {
            name: topic.topic_name.clone(),
            topic_id: topic.topic_id,
            is_hosted: true,
        });
        let look_up = shared.look_up(named.collect()).await?;
        topics.retain_mut(|topic| look_up.complete(&topic.topic_name, &mut topic.topic_id));
        shared
            .take_in(sender, count, false, look_up, |upserts, roles, own| {
                convert::leader_and_isr(upserts, roles, own, &topics, request.is_kraft_controller)
            })
            .await
    }

    /// UpdateMetadata: done, or the code that refuses it.
    pub async fn update_metadata(&self, request: &UpdateMetadataRequest) -> Result<(), ErrorCode> {
        let sender = Sender {
            controller_id: request.controller_id,
            controller_epoch: request.controller_epoch,
            broker_epoch: request.broker_epoch,
            is_kraft_controller: request.is_kraft_controller,
        };
        let mut topics = convert::update_metadata_topics(request);
        let count = topics.iter().map(|topic| topic.partition_states.len()).sum();
        let shared = self.open(&sender).await?;
        let named = topics.iter().filter(|topic| !convert::is_marked_deleted(topic)).map(|topic| NamedTopic {
            name: topic.topic_name.clone(),
            topic_id: topic.topic_id,
            is_hosted: topic.partition_states.iter().any(|state| state.replicas.contains(&shared.broker_id)),
        });
        let look_up = shared.look_up(may_take_long(count, || named.collect())).await?;
        topics.retain_mut(|topic| look_up.complete(&topic.topic_name, &mut topic.topic_id));
        shared
            .take_in(sender, count, true, look_up, |upserts, roles, own| {
                convert::update_metadata(upserts, roles, own, request, &topics)
            })
            .await?;
        if request.r#type == TYPE_FULL {
            shared.listed.send_replace(ListedTopics::All);
        } else if shared.listed.receiver_count() > 0 {
            shared.listed.send_modify(|listed| listed.add(topics.into_iter().map(|topic| topic.topic_name)));
        }
        Ok(())
    }

    /// Follows the topics that are listed from now on, each once its UpdateMetadata has been applied.
    pub fn listed_topics(&self) -> watch::Receiver<ListedTopics> {
        self.shared().listed.subscribe()
    }

    /// StopReplica: which replicas to stop now that the image knows, or the code that refuses the request.
    pub async fn stop_replica(
        &self,
        api_version: i16,
        request: &StopReplicaRequest,
    ) -> Result<Vec<StoppedReplica>, ErrorCode> {
        let sender = Sender {
            controller_id: request.controller_id,
            controller_epoch: request.controller_epoch,
            broker_epoch: request.broker_epoch,
            is_kraft_controller: request.is_kraft_controller,
        };
        let count = request.topic_states.iter().map(|topic| topic.partition_states.len()).sum();
        let shared = self.open(&sender).await?;
        shared
            .take_in(sender, count, false, LookUp::default(), |upserts, roles, _| {
                convert::stop_replica(upserts, roles, api_version, request)
            })
            .await
    }

    /// Configs as they were just read from ZooKeeper.
    pub async fn configs(&self, configs: Vec<EntityConfigs>) {
        self.change(|state, upserts| {
            may_take_long(configs.len(), || configs.into_iter().for_each(|read| state.configs.apply(upserts, read)));
        })
        .await;
    }

    /// Records that this broker adds to its own image.
    pub async fn records(&self, records: Vec<Record>) {
        self.change(|_, upserts| upserts.push_all(records)).await;
    }

    /// All ACLs, quotas, users and tokens as they are in ZooKeeper now, ids included.
    pub async fn security(&self, security: &SecurityImage) {
        self.change(|state, upserts| {
            let now = Image { security: security.clone(), ..state.image.clone() };
            upserts.push_all(diff(&state.image, &now, DiffScope::All));
        })
        .await;
    }

    /// Makes a change that no controller sent. Returns when it is applied, or the source has stopped.
    async fn change(&self, change: impl FnOnce(&mut State, &mut Upserts)) {
        let shared = self.shared();
        let Ok(permit) = shared.deliveries.reserve().await else { return };
        let applied = {
            let mut state = shared.lock();
            let mut upserts = Upserts::new(&state.image);
            change(&mut state, &mut upserts);
            let Some(events) = state.deliver(upserts) else { return };
            let (applied, waiting) = oneshot::channel();
            permit.send(Delivery { events, applied });
            waiting
        };
        let _ = applied.await;
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// `count`: partitions in the request.
    async fn take_in<T>(
        &self,
        sender: Sender,
        count: usize,
        is_whole_view: bool,
        look_up: LookUp,
        convert: impl FnOnce(&mut Upserts, &mut Roles, Own) -> T,
    ) -> Result<T, ErrorCode> {
        // A place in the queue first: what is converted is delivered in the same order.
        let permit = self.deliveries.reserve().await.map_err(|_| ErrorCode::STALE_CONTROLLER_EPOCH)?;
        let linked = self.link.load();
        let own = Own { broker_id: self.broker_id, broker_epoch: linked.broker_epoch.seen_by(Authority::ZooKeeper) };
        let (result, applied) = may_take_long(count, || {
            let mut state = self.lock();
            state.admit(&sender, own)?;
            state.check_configs(&look_up)?;
            let mut upserts = Upserts::new(&state.image);
            for topic_id in look_up.deleted {
                convert::forget_topic(&mut upserts, &mut state.roles, topic_id);
            }
            let result = convert(&mut upserts, &mut state.roles, own);
            look_up.read.into_values().for_each(|read| state.configs.apply(&mut upserts, read));
            state.znodes.remember(upserts.image(), look_up.znodes);
            let mut events = state.deliver(upserts).unwrap_or_default();
            if is_whole_view && !state.has_caught_up {
                state.has_caught_up = true;
                events.push(SourceEvent::CaughtUp { stamp: state.stamp() });
            }
            let (applied, waiting) = oneshot::channel();
            // Sent under the lock: deliveries are in the order of what was converted.
            let waiting = (!events.is_empty()).then(|| {
                permit.send(Delivery { events, applied });
                waiting
            });
            Ok::<_, ErrorCode>((result, waiting))
        })?;
        if let Some(applied) = applied {
            applied.await.map_err(|_| ErrorCode::STALE_CONTROLLER_EPOCH)?;
        }
        Ok(result)
    }
}

impl State {
    fn stamp(&self) -> SourceStamp {
        SourceStamp { authority: Authority::ZooKeeper, controller_epoch: self.controller_epoch, metadata_offset: -1 }
    }

    /// Whether a request is for this incarnation, and from a controller not yet replaced.
    fn admit(&mut self, sender: &Sender, own: Own) -> Result<(), ErrorCode> {
        if self.is_stopped {
            return Err(ErrorCode::STALE_CONTROLLER_EPOCH);
        }
        // A KRaft controller's broker epochs cannot be compared with this one. A greater epoch than ours is not stale:
        // the controller has seen our registration before ZooKeeper's response has reached us.
        let is_stale = sender.broker_epoch != -1 && sender.broker_epoch < own.broker_epoch;
        if is_stale && !sender.is_kraft_controller {
            info!(sender.broker_epoch, own.broker_epoch, "rejected a controller request with a stale broker epoch");
            return Err(ErrorCode::STALE_BROKER_EPOCH);
        }
        if sender.controller_epoch < self.controller_epoch {
            info!(
                sender.controller_id,
                sender.controller_epoch,
                self.controller_epoch,
                "rejected a controller request with a stale controller epoch"
            );
            return Err(ErrorCode::STALE_CONTROLLER_EPOCH);
        }
        self.controller_epoch = sender.controller_epoch;
        Ok(())
    }

    /// Takes the records into the image; the events that tell the publisher. None if nothing changes, or the source has
    /// stopped.
    fn deliver(&mut self, upserts: Upserts) -> Option<Vec<SourceEvent>> {
        let (records, image) = upserts.finish();
        if records.is_empty() || self.is_stopped {
            return None;
        }
        for record in &records {
            if let Record::Metadata(MetadataRecord::RemoveTopic(removed)) = record
                && let Some(topic) = self.image.topics.by_id.get(&removed.topic_id)
                && image.topics.get(&topic.name).is_none()
            {
                self.configs.forget(&topic.name);
                self.znodes.forget(&topic.name);
            }
        }
        self.image = image;
        Some(vec![SourceEvent::Records { stamp: self.stamp(), records }])
    }
}

/// What the inlet takes in, for the publisher.
pub struct RpcSource {
    shared: Arc<Shared>,
    deliveries: mpsc::Receiver<Delivery>,
    queued: VecDeque<SourceEvent>,
    /// Answered when the publisher comes for more.
    delivered: Option<oneshot::Sender<()>>,
}

impl std::fmt::Debug for RpcSource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RpcSource").field("queued", &self.queued.len()).finish_non_exhaustive()
    }
}

impl RpcSource {
    /// A source over what is known already: nothing at a start. `link` holds this broker's epoch.
    pub fn start(
        broker_id: BrokerId,
        base: &Image,
        link: Arc<LinkCell>,
        tree: Option<Arc<dyn TopicsInZooKeeper>>,
    ) -> (RpcSource, RpcInlet) {
        let source = RpcSource::over(broker_id, base, link, tree, -1, false);
        let inlet = RpcInlet { present: Arc::new(watch::Sender::new(source.shared.clone())) };
        (source, inlet)
    }

    /// A source behind an inlet whose last one is stopped, over the whole image that the broker has (Back6).
    pub fn start_again(inlet: &RpcInlet, base: &Image) -> RpcSource {
        let last = inlet.shared();
        let source =
            RpcSource::over(last.broker_id, base, last.link.clone(), last.tree.clone(), inlet.controller_epoch(), true);
        inlet.present.send_replace(source.shared.clone());
        source
    }

    fn over(
        broker_id: BrokerId,
        base: &Image,
        link: Arc<LinkCell>,
        tree: Option<Arc<dyn TopicsInZooKeeper>>,
        controller_epoch: i32,
        has_caught_up: bool,
    ) -> RpcSource {
        let (sender, deliveries) = mpsc::channel(DELIVERIES_MAX);
        let state = State {
            image: base.clone(),
            roles: Roles::new(),
            configs: KnownConfigs::default(),
            znodes: KnownZnodes::default(),
            controller_epoch,
            has_caught_up,
            is_stopped: false,
        };
        let listed =
            watch::Sender::new(if has_caught_up { ListedTopics::All } else { ListedTopics::Some(BTreeSet::new()) });
        let shared = Arc::new(Shared { broker_id, link, tree, deliveries: sender, state: Mutex::new(state), listed });
        RpcSource { shared, deliveries, queued: VecDeque::new(), delivered: None }
    }

    /// Where the stream stands.
    pub fn stamp(&self) -> SourceStamp {
        self.shared.lock().stamp()
    }
}

#[async_trait]
impl MetadataSource for RpcSource {
    async fn next(&mut self) -> SourceEvent {
        loop {
            if let Some(event) = self.queued.pop_front() {
                return event;
            }
            if let Some(applied) = self.delivered.take() {
                // The controller may have given up on the answer.
                let _ = applied.send(());
            }
            // The inlet's sender lives in `shared`, so the channel does not end before this source does.
            let Some(delivery) = self.deliveries.recv().await else { return std::future::pending().await };
            self.queued = delivery.events.into();
            self.delivered = Some(delivery.applied);
        }
    }

    async fn stop(self: Box<Self>) -> SourceStamp {
        let mut state = self.shared.lock();
        state.is_stopped = true;
        self.shared.listed.send_replace(ListedTopics::All);
        // What was delivered last has been applied by whoever stops the source; the rest is dropped, and answered as stale.
        state.stamp()
    }
}

#[cfg(test)]
#[path = "rpc/tests.rs"]
mod tests;
