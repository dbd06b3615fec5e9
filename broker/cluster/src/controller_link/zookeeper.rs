//! The link of a broker in ZooKeeper mode. Its session is both its registration and its heartbeat. It sends requests to
//! the broker that `/controller` names, over the inter-broker listener, and itself writes the changes that any broker
//! may write.

mod configs;
mod forward;
mod old_controller;
mod own_writes;
mod shown;

use std::{
    collections::BTreeSet,
    ops::RangeInclusive,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use kedge_controller::{Decision, Settings};
use kedge_controller_shell::{api::member_apis, runtime::ControllerHandle};
use kedge_metadata_state::{Authority, BrokerEpoch, BrokerId, TopicId, oldest_peer_version};
use kedge_metadata_store::{ConsumerPartition, ControllerZnode, Member, MemberError, Notice, Notices, Registration};
use kedge_net::{
    clock::SharedClock,
    connector::SharedConnector,
    context::RequestContext,
    dispatch::{ApiTable, Handled},
    reply::{Part, Reply},
};
use kedge_protocol::{
    ApiKey, ErrorCode, Uuid, header,
    messages::{AllocateProducerIdsRequest, AlterPartitionRequest, ControlledShutdownRequest},
    wire::Decoder,
};
use kedge_replica::{
    ImageCell, LinkCell,
    link::{
        Comparison, ControllerLink, Heartbeat, HeartbeatReply, IsrChange, IsrReply, LinkError, ProducerIdBlock,
        SHOWN_TIMEOUT, Transfer, Verdict,
    },
};
use parking_lot::Mutex;
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};
use tracing::{info, warn};

use self::{own_writes::OwnWrites, shown::RequestSubjects};
use super::{
    channel::{ActiveController, ControllerChannel},
    compare_logs, create_topics,
    kraft::{by_topic, isr_replies},
    transfer_leadership,
};
use crate::metadata_source::{rpc::RpcInlet, switch::ControllerView};

/// Versions spoken to the controller: whatever Apache's ever served.
mod versions {
    use std::ops::RangeInclusive;

    pub(super) const ALTER_PARTITION: RangeInclusive<i16> = 0..=3;
    pub(super) const ALLOCATE_PRODUCER_IDS: RangeInclusive<i16> = 0..=0;
    pub(super) const ALTER_PARTITION_BY_NAME: RangeInclusive<i16> = 0..=1;
    pub(super) const CONTROLLED_SHUTDOWN: RangeInclusive<i16> = 1..=3;
}

/// What comes of a request that the controller does not know.
const NOT_SERVED: LinkError = LinkError::Refused(ErrorCode::UNSUPPORTED_VERSION);
/// How long one try of a controlled shutdown may take at least.
const SHUTDOWN_TRY_MIN: Duration = Duration::from_secs(5);
/// Pause before a lost registration is tried again.
const REGISTER_BACKOFF: Duration = Duration::from_secs(1);
/// How long a request waits for this broker's controller to become active, if `/controller` names it already. That
/// znode is what has sent the client here.
const ELECTED_TIMEOUT: Duration = Duration::from_secs(5);

/// What a ZooKeeper link is made of.
pub struct ZooKeeperLinkConfig {
    /// This broker.
    pub broker_id: BrokerId,
    /// Its session.
    pub member: Arc<dyn Member>,
    /// Its view of the cluster: where the controller listens, what configs are decided upon.
    pub image: Arc<ImageCell>,
    /// `inter.broker.listener.name`.
    pub inter_broker_listener_name: String,
    /// Opens connections to other brokers.
    pub connector: SharedConnector,
    /// What this broker's own controller serves while it is active (`controller_api::zookeeper_admin_apis`).
    pub controller_apis: Arc<ApiTable>,
    /// This broker's own controller.
    pub controller: ControllerHandle,
    /// What configs are decided with.
    pub settings: Settings,
    /// `request.timeout.ms`: how long a request to the controller may take in all.
    pub request_timeout: Duration,
    /// `controlled.shutdown.max.retries`.
    pub shutdown_tries_max: u32,
    /// `controlled.shutdown.retry.backoff.ms`.
    pub shutdown_backoff: Duration,
    /// The node's clock.
    pub clock: SharedClock,
}

impl ZooKeeperLinkConfig {
    fn member_apis(&self) -> ApiTable {
        member_apis(&OwnWrites {
            image: self.image.clone(),
            member: self.member.clone(),
            settings: Arc::new(self.settings.clone()),
            clock: self.clock.clone(),
            needs_acls: false,
        })
    }
}

/// The link to a ZooKeeper controller.
pub struct ZooKeeperLink {
    config: ZooKeeperLinkConfig,
    /// What this broker decides and writes itself.
    own_apis: ApiTable,
    /// Czxid of our registration; −1 before it.
    broker_epoch: AtomicI64,
    /// As registered, to do it again in a new session.
    registration: Mutex<Option<Registration>>,
    /// Who `/controller` names.
    znode: watch::Sender<ControllerZnode>,
    tree: watch::Sender<ControllerView>,
    topics: ControllerChannel,
    isr_changes: ControllerChannel,
    producer_ids: ControllerChannel,
    shutdown: ControllerChannel,
    shutdown_tries: Mutex<ShutdownTries>,
    /// The failed log directories, and the number of failed replicas, of which the controller was told.
    failures_told: Mutex<(Vec<Uuid>, u64)>,
}

#[derive(Debug, Default)]
struct ShutdownTries {
    count: u32,
    next_at: Option<Instant>,
}

impl std::fmt::Debug for ZooKeeperLink {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ZooKeeperLink")
            .field("broker_id", &self.config.broker_id)
            .field("controller", &*self.znode.borrow())
            .finish_non_exhaustive()
    }
}

impl ZooKeeperLink {
    /// A link that knows no controller yet: [`ZooKeeperLink::follow`] tells it.
    pub fn new(config: ZooKeeperLinkConfig) -> ZooKeeperLink {
        let nobody = ControllerZnode { controller_id: None, kraft_controller_epoch: -1 };
        let tree = watch::Sender::new(ControllerView { controller: nobody.clone(), is_current: false });
        let znode = watch::Sender::new(nobody);
        let channel = || {
            let (znode, image) = (znode.subscribe(), config.image.clone());
            let listener_name = config.inter_broker_listener_name.clone();
            ControllerChannel::new(config.connector.clone(), config.broker_id, move || {
                find_controller(&znode, &image, &listener_name)
            })
        };
        ZooKeeperLink {
            own_apis: config.member_apis(),
            topics: channel(),
            isr_changes: channel(),
            producer_ids: channel().resending(),
            shutdown: channel().resending(),
            broker_epoch: AtomicI64::new(BrokerEpoch::UNKNOWN_VALUE),
            registration: Mutex::new(None),
            shutdown_tries: Mutex::default(),
            failures_told: Mutex::default(),
            znode,
            tree,
            config,
        }
    }

    /// The admin requests that this broker carries out itself, whichever broker is the controller.
    pub fn member_apis(&self) -> ApiTable {
        self.config.member_apis()
    }

    /// What the session sees of `/controller`, for the switch of the metadata source.
    pub fn tree(&self) -> watch::Receiver<ControllerView> {
        self.tree.subscribe()
    }

    /// Handles the member's notices until it ends: a new controller, changed configs, or a new session.
    pub async fn follow(self: Arc<Self>, mut notices: Notices, cell: Arc<LinkCell>, inlet: RpcInlet) {
        while let Some(notice) = notices.next().await {
            match notice {
                Notice::Controller(seen) => {
                    info!(
                        controller_id = seen.controller_id,
                        seen.kraft_controller_epoch, "the /controller znode changed"
                    );
                    self.znode.send_replace(seen.clone());
                    self.tree.send_replace(ControllerView { controller: seen, is_current: true });
                }
                Notice::Configs(configs) => inlet.configs(configs).await,
                Notice::Security(security) => inlet.security(&security).await,
                Notice::SessionRenewed => self.register_again(&cell).await,
                Notice::Connected(is_connected) => {
                    info!(is_connected, "the ZooKeeper connection state changed");
                    // What was read before a loss may have changed since; the member reads it again and says so.
                    if !is_connected {
                        self.tree.send_modify(|tree| tree.is_current = false);
                    }
                }
            }
        }
    }

    /// The registration went with the old session. Without it the controller takes this broker for dead, so this does not give up.
    async fn register_again(&self, cell: &LinkCell) {
        let Some(registration) = self.lock_registration().clone() else { return };
        loop {
            match self.register(registration.clone()).await {
                Ok(broker_epoch) => {
                    cell.registered(Authority::ZooKeeper, broker_epoch);
                    info!(broker_epoch, "registered again in a new ZooKeeper session");
                    return;
                }
                Err(error) => warn!(%error, "registration in the new ZooKeeper session failed, trying again"),
            }
            sleep(REGISTER_BACKOFF).await;
        }
    }

    /// The session was closed on purpose. Nothing that it said holds for the next one, which may be with another ensemble.
    pub fn forget_session(&self) {
        self.broker_epoch.store(BrokerEpoch::UNKNOWN_VALUE, Ordering::Release);
        self.tree.send_modify(|tree| tree.is_current = false);
    }

    fn lock_registration(&self) -> parking_lot::MutexGuard<'_, Option<Registration>> {
        self.registration.lock()
    }

    /// Czxid of our registration; −1 before it.
    pub fn broker_epoch(&self) -> i64 {
        self.broker_epoch.load(Ordering::Acquire)
    }

    /// A notice names no directory: the controller asks this broker for its replicas, and their answers tell. One for all that are new.
    async fn tell_of_failures(&self, heartbeat: &Heartbeat) {
        let failures = (heartbeat.offline_log_dirs.clone(), heartbeat.failed_replicas);
        if *self.failures_told.lock() == failures {
            return;
        }
        match self.config.member.log_dir_failed(self.config.broker_id).await {
            Ok(()) => *self.failures_told.lock() = failures,
            Err(error) => warn!(%error, "failed to report an offline log directory to the controller, trying again"),
        }
    }

    /// One attempt at a controlled shutdown. True when this broker may stop: nothing is left to hand over, or the tries are used up.
    async fn controlled_shutdown(&self) -> Result<bool, LinkError> {
        {
            let mut tries = self.shutdown_tries.lock();
            if tries.next_at.is_some_and(|next_at| Instant::now() < next_at) {
                return Ok(false);
            }
            let tries_max = self.config.shutdown_tries_max;
            if tries.count >= tries_max {
                warn!("controlled shutdown failed {tries_max} times; shutting down without it");
                return Ok(true);
            }
            tries.count += 1;
            tries.next_at = Some(Instant::now() + self.config.shutdown_backoff);
        }
        let (broker_id, broker_epoch) = (self.config.broker_id, self.broker_epoch());
        let request = |_| ControlledShutdownRequest { broker_id, broker_epoch };
        let (spoken, time_limit) = (versions::CONTROLLED_SHUTDOWN, self.config.shutdown_backoff.max(SHUTDOWN_TRY_MIN));
        let response = self.shutdown.call(spoken, time_limit, request, |response| response.error_code).await?;
        if !response.remaining_partitions.is_empty() {
            let left = response.remaining_partitions.len();
            info!(left, "controlled shutdown: this broker still leads some partitions");
        }
        Ok(response.remaining_partitions.is_empty())
    }

    /// Serves a request on this broker's own controller.
    async fn on_own_controller(&self, context: &RequestContext, body: Bytes) -> Result<Bytes, LinkError> {
        let answer = serve(&self.config.controller_apis, context, body.clone()).await?;
        // The client will look for its change in this broker's metadata next.
        let _ = timeout(SHOWN_TIMEOUT, self.agree_with_controller(context, &body)).await;
        Ok(answer)
    }

    /// Waits until this broker's image has what a request names as its controller has it.
    async fn agree_with_controller(&self, context: &RequestContext, request: &Bytes) {
        let Ok(Some(named)) = RequestSubjects::by(context.api_key, context.api_version, request) else { return };
        let mut images = self.config.image.subscribe();
        loop {
            // Its own view first: it is never ahead of the controller's.
            let image = images.borrow_and_update().image.clone();
            let asked = named.clone();
            let decided =
                self.config.controller.decide(move |context, _| Decision::unchanged(asked.shown_by(context.image)));
            let Ok(decided) = decided.await else { return };
            if named.shown_by(&image) == decided || images.changed().await.is_err() {
                return;
            }
        }
    }

    /// Whether this broker is the active controller, or will be in a moment.
    async fn is_controller(&self) -> bool {
        let controller = &self.config.controller;
        if controller.active_epoch().is_none() && self.controller_for_clients() == Some(self.config.broker_id) {
            // Or it has just been deposed, and has not heard by whom yet.
            let mut znode = self.znode.subscribe();
            tokio::select! {
                biased;
                _ = timeout(ELECTED_TIMEOUT, controller.until_active()) => {}
                _ = znode.wait_for(|znode| znode.broker_id() != Some(self.config.broker_id)) => {}
            }
        }
        controller.active_epoch().is_some()
    }

    async fn change_isrs(
        &self,
        spoken: RangeInclusive<i16>,
        changes: &[IsrChange],
    ) -> Result<Vec<IsrReply>, LinkError> {
        let asked: Vec<_> = changes.iter().map(|change| (change.topic_id, change.partition_id)).collect();
        let image = self.config.image.load().image;
        let name_of = |topic_id: &TopicId| image.topics.by_id.get(topic_id).map(|topic| topic.name.clone());
        let request = |api_version| AlterPartitionRequest {
            broker_id: self.config.broker_id,
            broker_epoch: self.broker_epoch(),
            topics: by_topic(changes, api_version, name_of).into(),
        };
        let time_limit = self.config.request_timeout;
        let response = match self.isr_changes.call(spoken, time_limit, request, |response| response.error_code).await {
            Err(NOT_SERVED) => return self.change_isrs_in_zookeeper(&image, changes).await,
            response => response?,
        };
        Ok(isr_replies(asked, response.topics, |name| image.topics.by_name.get(name).copied()))
    }
}

/// Serves a request on the spot.
async fn serve(apis: &ApiTable, context: &RequestContext, body: Bytes) -> Result<Bytes, LinkError> {
    if !apis.serves(context.api_key, context.api_version) {
        return Err(LinkError::Refused(ErrorCode::UNSUPPORTED_VERSION));
    }
    let context = &RequestContext { payer: None, ..context.clone() };
    match apis.handle(context.clone(), Decoder::new(body)).await {
        Handled::Reply(reply) => response_body(context, reply),
        Handled::Nothing => Err(LinkError::Unknown(format!("{} produced no response", context.api_key))),
        Handled::Close(reason) | Handled::Failed(reason, _) => Err(LinkError::Unknown(reason)),
    }
}

/// The broker that `/controller` names, and where it listens.
fn find_controller(
    znode: &watch::Receiver<ControllerZnode>,
    image: &ImageCell,
    listener_name: &str,
) -> Result<ActiveController, String> {
    let znode = znode.borrow().clone();
    let Some(controller_id) = znode.controller_id else {
        return Err("no broker is the active controller".to_owned());
    };
    if znode.kraft_controller_epoch >= 0 {
        return Err(format!("the active controller is a KRaft controller (node {controller_id})"));
    }
    let image = image.load().image;
    let registration = image.cluster.brokers.get(&controller_id);
    let endpoint = registration.and_then(|registration| registration.listener(listener_name));
    match endpoint {
        Some(endpoint) => {
            Ok(ActiveController { node_id: controller_id, leader_epoch: None, address: endpoint.address() })
        }
        None => Err(format!("controller {controller_id} is not among the live brokers yet")),
    }
}

/// The body of an encoded response: no length, no header.
pub fn response_body(context: &RequestContext, reply: Reply) -> Result<Bytes, LinkError> {
    let mut joined = BytesMut::new();
    for part in reply.parts.into_iter().skip(1) {
        match part {
            Part::Bytes(bytes) => joined.extend_from_slice(&bytes),
            Part::File(_) => unreachable!("admin responses hold no file ranges"),
        }
    }
    let mut input = Decoder::new(joined.freeze());
    header::decode_response_header(context.api_key, context.api_version, &mut input).map_err(|error| {
        LinkError::Unknown(format!("cannot decode this broker's own {} response: {error}", context.api_key))
    })?;
    Ok(input.take_rest())
}

/// What a failed registration in ZooKeeper means to the broker's lifecycle.
pub fn registration_error(error: MemberError) -> LinkError {
    match error {
        MemberError::AlreadyRegistered { is_former_self: true, .. } => LinkError::FormerSelf(error.to_string()),
        MemberError::AlreadyRegistered { .. } => LinkError::DuplicateBroker(error.to_string()),
        MemberError::Unavailable(_) | MemberError::Refused(_) | MemberError::Bad(_) => {
            LinkError::Unavailable(error.to_string())
        }
    }
}

fn offset_error(error: MemberError) -> LinkError {
    match error {
        MemberError::Bad(problem) => {
            warn!("cannot read or write a consumer offset in ZooKeeper: {problem}");
            LinkError::Refused(ErrorCode::INVALID_REQUEST)
        }
        error => LinkError::Unavailable(error.to_string()),
    }
}

#[async_trait]
impl ControllerLink for ZooKeeperLink {
    fn controller_for_clients(&self) -> Option<BrokerId> {
        // A KRaft controller is no broker that clients could reach. They ask again until this broker has joined it.
        self.znode.borrow().broker_id()
    }

    async fn register(&self, registration: Registration) -> Result<i64, LinkError> {
        *self.lock_registration() = Some(registration.clone());
        let broker_epoch = self.config.member.register(registration).await.map_err(registration_error)?;
        self.broker_epoch.store(broker_epoch, Ordering::Release);
        if let Err(error) = self.config.member.set_last_broker_epoch(self.config.broker_id, broker_epoch).await {
            warn!(%error, "cannot store the broker epoch in ZooKeeper, so the next start cannot confirm that its disks are current");
        }
        Ok(broker_epoch)
    }

    /// The session is the heartbeat: nothing is sent unless a log directory has failed or a shutdown is asked for.
    async fn heartbeat(&self, heartbeat: Heartbeat) -> Result<HeartbeatReply, LinkError> {
        self.tell_of_failures(&heartbeat).await;
        let should_shut_down = if heartbeat.want_shut_down { self.controlled_shutdown().await? } else { false };
        let is_caught_up = self.broker_epoch() != BrokerEpoch::UNKNOWN_VALUE;
        Ok(HeartbeatReply { is_caught_up, is_fenced: false, should_shut_down })
    }

    async fn alter_partition(&self, changes: Vec<IsrChange>) -> Result<Vec<IsrReply>, LinkError> {
        let mut replies = self.change_isrs(versions::ALTER_PARTITION, &changes).await?;
        // A controller whose `inter.broker.protocol.version` is below 2.8 lists the versions that go by id, and knows none.
        let is_unknown = |it: &mut IsrReply| {
            it.result == Err(ErrorCode::UNKNOWN_TOPIC_ID) && oldest_peer_version::is_provisional(it.topic_id)
        };
        let unknown: BTreeSet<_> =
            replies.extract_if(.., is_unknown).map(|it| (it.topic_id, it.partition_id)).collect();
        if !unknown.is_empty() {
            let again = changes.into_iter().filter(|it| unknown.contains(&(it.topic_id, it.partition_id)));
            replies.extend(self.change_isrs(versions::ALTER_PARTITION_BY_NAME, &again.collect::<Vec<_>>()).await?);
        }
        Ok(replies)
    }

    async fn consumer_offset(&self, partition: &ConsumerPartition) -> Result<Option<i64>, LinkError> {
        self.config.member.consumer_offset(partition).await.map_err(offset_error)
    }

    async fn set_consumer_offset(&self, partition: &ConsumerPartition, offset: i64) -> Result<(), LinkError> {
        self.config.member.set_consumer_offset(partition, offset).await.map_err(offset_error)
    }

    async fn compare_logs(&self, comparisons: Vec<Comparison>) -> Result<Vec<Verdict>, LinkError> {
        compare_logs(&self.isr_changes, self.config.request_timeout, self.config.broker_id, comparisons).await
    }

    async fn transfer_leadership(&self, transfers: Vec<Transfer>) -> Result<(), LinkError> {
        transfer_leadership(&self.isr_changes, self.config.request_timeout, self.config.broker_id, transfers).await
    }

    async fn allocate_producer_ids(&self) -> Result<ProducerIdBlock, LinkError> {
        let (broker_id, broker_epoch) = (self.config.broker_id, self.broker_epoch());
        let request = |_| AllocateProducerIdsRequest { broker_id, broker_epoch };
        let (spoken, time_limit) = (versions::ALLOCATE_PRODUCER_IDS, self.config.request_timeout);
        let response = match self.producer_ids.call(spoken, time_limit, request, |response| response.error_code).await {
            Err(NOT_SERVED) => return self.take_producer_ids_from_zookeeper().await,
            response => response?,
        };
        Ok(ProducerIdBlock { first_producer_id: response.producer_id_start, size: response.producer_id_len })
    }

    /// Any broker writes configs, ACLs, quotas and tokens itself. Everything else is decided by the controller.
    async fn admin(&self, context: &RequestContext, body: Bytes) -> Result<Bytes, LinkError> {
        if self.own_apis.serves_any_version(context.api_key) {
            return serve(&self.own_apis, context, body).await;
        }
        match context.api_key {
            ApiKey::INCREMENTAL_ALTER_CONFIGS | ApiKey::ALTER_CONFIGS => self.alter_configs(context, body).await,
            _ if self.is_controller().await => self.on_own_controller(context, body).await,
            _ => self.forward(context, body).await,
        }
    }

    async fn create_topics(&self, context: &RequestContext, body: Bytes) -> Result<Bytes, LinkError> {
        if self.is_controller().await {
            return self.on_own_controller(context, body).await;
        }
        create_topics(&self.topics, self.config.request_timeout, context, body).await
    }
}

#[cfg(test)]
mod tests;
