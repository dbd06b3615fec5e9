//! The controllers: the real runtime around the real `kedge_controller`, over a store in memory instead of the Raft log. What brokers
//! would fetch of that log reaches them as [`Following`].

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use kedge_cluster::metadata_source::{MetadataSource, SourceEvent};
use kedge_config::KafkaConfig;
use kedge_controller::{Random, Settings, features::level_records};
use kedge_controller_shell::{
    api::{controller_apis, quorum::Quorum},
    runtime::{self as controller_runtime, CommitListener, ControllerConfig},
};
use kedge_metadata_state::{Authority, BrokerId, Dialect, Image, MetadataVersion, Record, TopicIdPartition, Touched};
use kedge_metadata_store::{
    FetchState, FetchVerdict, LeaderAndEpoch, MetadataFetch, MetadataStore, Observations, Observed, OffsetAndEpoch,
    Position, QuorumDescription,
    handover::{VoterRequest, VoterResponse},
    memory::{MemoryCluster, MemoryFault},
};
use kedge_protocol::ErrorCode;
use kedge_replica::SourceStamp;
use tokio::sync::watch;

use crate::{
    plan::{BROKERS, CONTROLLERS},
    process::Process,
    site::{CLUSTER_ID, CONTROLLER_PORT, Site, address, ip},
    witness::Witness,
};

const REBALANCE_INTERVAL: Duration = Duration::from_secs(4);

/// What the controllers agree on.
#[derive(Clone)]
pub(crate) struct Agreed {
    pub(crate) cluster: MemoryCluster,
    pub(crate) leader: Arc<watch::Sender<LeaderAndEpoch>>,
    position: Arc<AtomicI64>,
}

/// Starts all controllers, in one process: none of them ever dies, but they hand over.
pub(crate) fn start(site: &Arc<Site>, witness: &Arc<Witness>, seed: u64, has_kafka_4: bool) -> (Process, Agreed) {
    let version = if has_kafka_4 { MetadataVersion::LATEST } else { MetadataVersion::KAFKA_3_9 };
    let records = level_records(version, version.default_features()).map(Record::Metadata);
    let image = Image::from_records(Dialect::kraft(version), records);
    let agreed = Agreed {
        cluster: MemoryCluster::new(image.expect("a new cluster")),
        leader: Arc::new(watch::Sender::new(LeaderAndEpoch { leader_id: None, leader_epoch: 0 })),
        position: Arc::default(),
    };
    let process = Process::start(site, Duration::ZERO);
    process.within(|| {
        for node_id in CONTROLLERS {
            let own = Own { node_id, agreed: agreed.clone(), witness: witness.clone() };
            let controller = controller_runtime::start(ControllerConfig {
                store: Arc::new(agreed.cluster.open(node_id)),
                node_id,
                settings: Settings { broker_session_timeout_ms: 1_000, ..Settings::for_cluster(CLUSTER_ID, node_id) },
                rebalance_interval: REBALANCE_INTERVAL,
                max_idle_interval: Duration::ZERO,
                clock: site.clock.clone(),
                metrics: Arc::default(),
                random: Box::new(Random::new(seed.wrapping_add(node_id as u64))),
                listener: Arc::new(own.clone()),
            });
            let quorum: Arc<dyn Quorum> = Arc::new(own);
            let apis = controller_apis(&controller, &quorum);
            // Beside the id only bounds of connections are taken from it.
            let config = KafkaConfig { node_id, ..site.config(BROKERS[0]) };
            let listener = site.listen("CONTROLLER", address(node_id, CONTROLLER_PORT), apis, &config);
            // It serves for as long as it is kept.
            tokio::spawn(async move {
                let _listener = listener;
                std::future::pending::<()>().await
            });
        }
    });
    (process, agreed)
}

impl Agreed {
    /// Ends the term of the active controller.
    pub(crate) fn depose(&self) {
        if let Some(leader_id) = self.leader.borrow().leader_id {
            self.cluster.inject(leader_id, MemoryFault::ExpireSession);
            // A change of leader takes an offset, which brokers see and have to reach.
            self.cluster.foreign_edit(Vec::new());
        }
    }

    fn state(&self) -> FetchState {
        let high_watermark = self.position.load(Ordering::Relaxed) + 1;
        FetchState { leader: *self.leader.borrow(), high_watermark, log_start_offset: 0 }
    }
}

/// One controller's part in it.
#[derive(Clone)]
struct Own {
    node_id: BrokerId,
    agreed: Agreed,
    witness: Arc<Witness>,
}

impl std::fmt::Debug for Own {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "controller {}", self.node_id)
    }
}

impl CommitListener for Own {
    fn activated(&self, controller_epoch: i32, _: &Arc<Image>, position: Position) {
        self.agreed.position.store(position.0, Ordering::Relaxed);
        let leader = LeaderAndEpoch { leader_id: Some(self.node_id), leader_epoch: controller_epoch };
        self.agreed.leader.send_replace(leader);
        self.witness.tell(format_args!("{self:?} is active in epoch {controller_epoch}"));
    }
    fn committed(&self, before: &Arc<Image>, after: &Arc<Image>, touched: &Touched, position: Position) {
        self.agreed.position.store(position.0, Ordering::Relaxed);
        for TopicIdPartition { topic_id, partition_id } in &touched.partitions {
            let Some(now) = after.topics.partition(topic_id, *partition_id) else { continue };
            let was = before.topics.partition(topic_id, *partition_id);
            let is_clean = now.leader < 0 || was.is_none_or(|was| was.isr.contains(&now.leader));
            let how = if is_clean { "" } else { " uncleanly" };
            let (name, isr) = (&after.topics.by_id[topic_id].name, &now.isr);
            let led = format_args!("led{how} by {} in {}", now.leader, now.leader_epoch);
            self.witness.tell(format_args!("{name}-{partition_id} is {led}, ISR {isr:?}"));
        }
    }
    fn resigned(&self) {}
}

/// The brokers get the metadata through [`Following`], so nobody fetches the metadata log from here.
#[async_trait]
impl Quorum for Own {
    fn fetch(&self, _: BrokerId, _: MetadataFetch, _: usize) -> (FetchVerdict, Bytes, FetchState) {
        (FetchVerdict::Error(ErrorCode::UNSUPPORTED_VERSION), Bytes::new(), self.agreed.state())
    }
    async fn wait_beyond(&self, _: i64, _: Duration) {}
    fn read_snapshot(
        &self,
        _: i32,
        _: i32,
        _: OffsetAndEpoch,
        _: i64,
        _: usize,
    ) -> (Result<(u64, Bytes), ErrorCode>, FetchState) {
        (Err(ErrorCode::SNAPSHOT_NOT_FOUND), self.agreed.state())
    }
    async fn answer_voter(&self, _: VoterRequest) -> VoterResponse {
        VoterResponse { error: ErrorCode::UNSUPPORTED_VERSION, leader: self.agreed.state().leader, is_granted: false }
    }
    fn describe(&self) -> QuorumDescription {
        let FetchState { leader, high_watermark, .. } = self.agreed.state();
        QuorumDescription { leader, high_watermark, voters: Vec::new(), observers: Vec::new() }
    }
    fn endpoint(&self, node_id: BrokerId) -> Option<(String, String, u16)> {
        Some(("CONTROLLER".to_owned(), ip(node_id).to_string(), CONTROLLER_PORT))
    }
    fn voters(&self) -> Vec<BrokerId> {
        CONTROLLERS.to_vec()
    }
    fn cluster_id(&self) -> &str {
        CLUSTER_ID
    }
}

/// A broker's stream of what the controllers have committed: late, and silent while it is cut off from them.
pub(crate) struct Following {
    broker_id: BrokerId,
    site: Arc<Site>,
    agreed: Agreed,
    observations: Observations,
    due: VecDeque<SourceEvent>,
}

impl Following {
    pub(crate) async fn start(broker_id: BrokerId, site: Arc<Site>, agreed: Agreed) -> Following {
        let (image, position, observations) = agreed.cluster.open(broker_id).load().await.expect("it is always there");
        let mut following = Following { broker_id, site, agreed, observations, due: VecDeque::new() };
        following.replace(image, position);
        following
    }

    fn replace(&mut self, image: Arc<Image>, position: Position) {
        let stamp = self.stamp(position);
        self.due.extend([SourceEvent::Image { stamp, image }, SourceEvent::CaughtUp { stamp }]);
    }

    fn stamp(&self, position: Position) -> SourceStamp {
        let controller_epoch = self.agreed.leader.borrow().leader_epoch;
        SourceStamp { authority: Authority::KRaft, controller_epoch, metadata_offset: position.0 }
    }
}

#[async_trait]
impl MetadataSource for Following {
    async fn next(&mut self) -> SourceEvent {
        loop {
            if let Some(event) = self.due.pop_front() {
                return event;
            }
            match self.observations.next().await {
                Some(Observed::Batch { at, records, .. }) => {
                    tokio::time::sleep(self.site.delays.draw()).await;
                    self.site.deaf.until(|deaf| !deaf.contains(&self.broker_id)).await;
                    self.due.push_back(SourceEvent::Records { stamp: self.stamp(at), records });
                }
                Some(Observed::Reset { at, image }) => self.replace(image, at),
                Some(_) => {}
                None => std::future::pending().await,
            }
        }
    }

    async fn stop(self: Box<Self>) -> SourceStamp {
        self.stamp(Position(-1))
    }
}
