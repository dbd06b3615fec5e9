//! The canary: a client that writes records to one partition on each broker, and reads them back.
//!
//! It uses only Kafka's own APIs, so it works before the copy and with Apache Kafka brokers. This module maintains the topic and
//! reports the measurements. `partition` is the producer and consumer of one partition. `kedge_migration::canary` has the rules.

mod partition;

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    sync::Arc,
    time::Duration,
};

use kedge_metadata_state::{BrokerId, history::CanaryTotals};
use kedge_migration::canary::{CanaryReport, REPLICATION_FACTOR, TOPIC, missing_partitions};
use kedge_net::{
    client::{ClientError, NodeConnection},
    clock::SharedClock,
    connector::SharedConnector,
};
use kedge_protocol::{
    ErrorCode, Uuid,
    messages::{
        CreatePartitionsRequest, CreateTopicsRequest, DescribeLogDirsRequest, MetadataRequest, MetadataResponse,
        create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsTopic},
        create_topics_request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig},
        metadata_request::MetadataRequestTopic,
        metadata_response::MetadataResponseTopic,
    },
};
use parking_lot::Mutex;
use tokio::{
    sync::Notify,
    task::JoinSet,
    time::{sleep, timeout},
};

const CLIENT_ID: &str = "kedge-canary";
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout in a request. It is shorter, so that the broker's own error arrives in time.
const BROKER_TIMEOUT_MS: i32 = 4_000;
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// The longest and the shortest time between two Metadata requests.
const METADATA_AGE_MAX: Duration = Duration::from_secs(5);
const METADATA_PAUSE: Duration = Duration::from_millis(100);
/// The pause after the cluster has refused to describe or create the topic.
const REFUSAL_PAUSE: Duration = Duration::from_secs(1);
const RETENTION_MS: &str = "3600000";

/// Why a request of the canary failed.
#[derive(Debug, thiserror::Error)]
enum CanaryError {
    #[error("{address}: {source}")]
    Connection { address: String, source: ClientError },
    #[error("{request} failed with {}", code.name())]
    Refused { request: &'static str, code: ErrorCode },
    #[error("the response to {0} is incomplete or invalid")]
    InvalidResponse(&'static str),
    #[error("no {0} is known")]
    Unknown(&'static str),
}

impl CanaryError {
    fn at(address: &str) -> impl Fn(ClientError) -> CanaryError {
        move |source| CanaryError::Connection { address: address.to_owned(), source }
    }

    fn check(request: &'static str, error_code: i16) -> Result<(), CanaryError> {
        match ErrorCode(error_code) {
            ErrorCode::NONE => Ok(()),
            code => Err(CanaryError::Refused { request, code }),
        }
    }
}

/// What the tasks of one run share.
struct Canary {
    connector: SharedConnector,
    clock: SharedClock,
    state: Mutex<State>,
    /// A partition has failed, so the leaders may have changed.
    needs_metadata: Notify,
}

#[derive(Default)]
struct State {
    /// Since the last report.
    totals: CanaryTotals,
    /// The address of each partition's leader, if it has one.
    leaders: BTreeMap<i32, Option<String>>,
    partition_errors: BTreeMap<i32, String>,
    topic_error: Option<String>,
}

/// Runs the canary for as long as `brokers` returns their addresses.
pub async fn run(
    brokers: impl Fn() -> Option<Vec<String>>,
    report: impl Fn(CanaryReport),
    connector: SharedConnector,
    clock: SharedClock,
) {
    let canary = Arc::new(Canary { connector, clock, state: Mutex::default(), needs_metadata: Notify::new() });
    let reporting = async {
        while brokers().is_some() {
            sleep(REPORT_INTERVAL).await;
            report(canary.take_report());
        }
    };
    tokio::select! {
        () = reporting => {}
        never = canary.maintain_topic(&brokers) => match never {},
    }
}

/// The topic that the running partition tasks write to.
#[derive(Default)]
struct Running {
    topic_id: Option<Uuid>,
    partitions: BTreeSet<i32>,
    tasks: JoinSet<()>,
    /// The brokers that accept no new replica.
    cordoned: BTreeSet<BrokerId>,
}

impl Canary {
    fn take_report(&self) -> CanaryReport {
        let mut state = self.state.lock();
        let of_partition = state.partition_errors.iter().map(|(index, error)| format!("partition {index}: {error}"));
        CanaryReport {
            problem: state.topic_error.iter().cloned().chain(of_partition).next(),
            partitions: state.leaders.len(),
            failing_partitions: state.partition_errors.len(),
            totals: std::mem::take(&mut state.totals),
        }
    }

    async fn maintain_topic(self: &Arc<Self>, brokers: impl Fn() -> Option<Vec<String>>) -> Infallible {
        let mut running = Running::default();
        // Each round asks another broker, so that one with outdated metadata cannot stall the canary.
        let mut round: usize = 0;
        loop {
            round += 1;
            let brokers = brokers().unwrap_or_default();
            let result = match round.checked_rem(brokers.len()) {
                Some(index) => self.refresh(&brokers[index], &mut running).await,
                None => Err(CanaryError::Unknown("broker")),
            };
            let is_refused = matches!(result, Err(CanaryError::Refused { .. }));
            let is_broker_down = matches!(result, Err(CanaryError::Connection { .. }));
            let is_ready = result.is_ok() && !running.partitions.is_empty();
            // The partitions report a broker that is down, if it matters to them.
            if !is_broker_down || running.partitions.is_empty() {
                self.state.lock().topic_error = result.err().map(|error| error.to_string());
            }
            sleep(if is_refused { REFUSAL_PAUSE } else { METADATA_PAUSE }).await;
            if is_ready {
                let _ = timeout(METADATA_AGE_MAX, self.needs_metadata.notified()).await;
            }
        }
    }

    /// Learns the leaders, starts a task for each new partition, and creates the partitions that are missing.
    async fn refresh(self: &Arc<Self>, address: &str, running: &mut Running) -> Result<(), CanaryError> {
        let (cluster, topic) = self.describe(address).await?;
        let brokers: BTreeMap<BrokerId, String> =
            cluster.brokers.iter().map(|it| (it.node_id, kedge_config::address(&it.host, it.port))).collect();
        let usable = cluster.brokers.iter().filter(|it| !running.cordoned.contains(&it.node_id));
        let racks: BTreeMap<BrokerId, Option<&str>> = usable.map(|it| (it.node_id, it.rack.as_deref())).collect();
        let controller = brokers.get(&cluster.controller_id).ok_or(CanaryError::Unknown("controller"));
        if topic.error_code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.0 {
            let replicas = missing_partitions(&racks, &BTreeSet::new(), REPLICATION_FACTOR.min(racks.len()));
            let result = self.create_topic(controller?, replicas).await;
            return self.learn_of_cordons(result, &brokers, running).await;
        }
        CanaryError::check("Metadata", topic.error_code)?;

        // A task ends only if it has found another topic of the same name.
        if running.topic_id != Some(topic.topic_id) || running.tasks.try_join_next().is_some() {
            *running = Running { topic_id: Some(topic.topic_id), ..Running::default() };
            let mut state = self.state.lock();
            state.leaders.clear();
            state.partition_errors.clear();
        }
        for partition in &topic.partitions {
            let index = partition.partition_index;
            self.state.lock().leaders.insert(index, brokers.get(&partition.leader_id).cloned());
            if running.partitions.insert(index) {
                running.tasks.spawn(partition::run(self.clone(), topic.topic_id, index));
            }
        }
        let preferred_leaders = topic.partitions.iter().filter_map(|it| it.replica_nodes.first().copied()).collect();
        let Some(replication_factor) = topic.partitions.iter().map(|it| it.replica_nodes.len()).min() else {
            return Err(CanaryError::InvalidResponse("Metadata"));
        };
        match missing_partitions(&racks, &preferred_leaders, replication_factor) {
            missing if missing.is_empty() => Ok(()),
            missing => {
                let result = self.add_partitions(controller?, topic.partitions.len(), missing).await;
                self.learn_of_cordons(result, &brokers, running).await
            }
        }
    }

    /// A refused assignment is no error if a newly found cordon explains it. The next round then leaves that broker out.
    async fn learn_of_cordons(
        &self,
        result: Result<(), CanaryError>,
        brokers: &BTreeMap<BrokerId, String>,
        running: &mut Running,
    ) -> Result<(), CanaryError> {
        if !matches!(result, Err(CanaryError::Refused { code: ErrorCode::INVALID_REPLICA_ASSIGNMENT, .. })) {
            return result;
        }
        let known = running.cordoned.len();
        for (id, address) in brokers {
            if self.is_cordoned(address).await == Some(true) {
                running.cordoned.insert(*id);
            }
        }
        if running.cordoned.len() > known { Ok(()) } else { result }
    }

    /// Whether all log directories of a broker are cordoned, if it says so.
    async fn is_cordoned(&self, address: &str) -> Option<bool> {
        let request = DescribeLogDirsRequest { topics: Some(Vec::new()) };
        let response = self.connect(address).await.ok()?.call_newest(5..=5, &request, REQUEST_TIMEOUT).await.ok()?;
        Some(!response.results.is_empty() && response.results.iter().all(|directory| directory.is_cordoned))
    }

    async fn connect(&self, address: &str) -> Result<NodeConnection, CanaryError> {
        let connection = NodeConnection::connect(&self.connector, address, CLIENT_ID, REQUEST_TIMEOUT).await;
        connection.map_err(CanaryError::at(address))
    }

    /// The cluster and the canary's topic, as the broker at this address knows them.
    async fn describe(&self, address: &str) -> Result<(MetadataResponse, MetadataResponseTopic), CanaryError> {
        let topic = MetadataRequestTopic { name: Some(TOPIC.to_owned()), ..Default::default() };
        let topics = Some([topic].into_iter().collect());
        let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
        let response = self.connect(address).await?.call_newest(4..=12, &request, REQUEST_TIMEOUT).await;
        let mut cluster = response.map_err(CanaryError::at(address))?;
        let topic = cluster.topics.pop().ok_or(CanaryError::InvalidResponse("Metadata"))?;
        Ok((cluster, topic))
    }

    async fn create_topic(&self, controller: &str, replicas: Vec<Vec<BrokerId>>) -> Result<(), CanaryError> {
        let has_spare_replica = replicas.first().is_some_and(|replicas| replicas.len() >= REPLICATION_FACTOR);
        let configs = [
            ("cleanup.policy", "delete"),
            ("compression.type", "producer"),
            ("min.insync.replicas", if has_spare_replica { "2" } else { "1" }),
            ("retention.ms", RETENTION_MS),
            ("segment.ms", RETENTION_MS),
        ];
        let config =
            |(name, value): (&str, &str)| CreatableTopicConfig { name: name.to_owned(), value: Some(value.to_owned()) };
        let assignment = |(partition_index, broker_ids)| CreatableReplicaAssignment { partition_index, broker_ids };
        let topic = CreatableTopic {
            name: TOPIC.to_owned(),
            num_partitions: -1,
            replication_factor: -1,
            assignments: (0..).zip(replicas).map(assignment).collect(),
            configs: configs.map(config).into(),
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: BROKER_TIMEOUT_MS, validate_only: false };
        let response = self.connect(controller).await?.call_newest(2..=7, &request, REQUEST_TIMEOUT).await;
        let result = response.map_err(CanaryError::at(controller))?.topics.pop();
        match result.ok_or(CanaryError::InvalidResponse("CreateTopics"))?.error_code {
            code if code == ErrorCode::TOPIC_ALREADY_EXISTS.0 => Ok(()),
            code => CanaryError::check("CreateTopics", code),
        }
    }

    async fn add_partitions(
        &self,
        controller: &str,
        existing: usize,
        replicas: Vec<Vec<BrokerId>>,
    ) -> Result<(), CanaryError> {
        let topic = CreatePartitionsTopic {
            name: TOPIC.to_owned(),
            count: i32::try_from(existing + replicas.len()).map_err(|_| CanaryError::InvalidResponse("Metadata"))?,
            assignments: Some(
                replicas.into_iter().map(|broker_ids| CreatePartitionsAssignment { broker_ids }).collect(),
            ),
        };
        let request =
            CreatePartitionsRequest { topics: vec![topic], timeout_ms: BROKER_TIMEOUT_MS, validate_only: false };
        let response = self.connect(controller).await?.call_newest(0..=3, &request, REQUEST_TIMEOUT).await;
        let result = response.map_err(CanaryError::at(controller))?.results.pop();
        CanaryError::check(
            "CreatePartitions",
            result.ok_or(CanaryError::InvalidResponse("CreatePartitions"))?.error_code,
        )
    }
}
