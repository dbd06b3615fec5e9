//! A connection to one broker or controller, with the read-only requests that tell how a cluster is. It works from Kafka 0.11 on.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kedge_config::address;
use kedge_health::{
    facts::{Failure, FailureKind},
    quorum::{Progress, QuorumDescription},
};
use kedge_metadata_state::{
    BrokerId,
    image::{ConfigResourceType, MIN_INSYNC_REPLICAS},
};
use kedge_migration::{
    codes,
    node_api::{NodeDescription, NodeReply, NodeRequest},
    node_report::{NodeReport, Partition, Reassignment, Topic},
};
use kedge_net::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
};
use kedge_protocol::{
    ApiKey, ErrorCode, Request,
    messages::{
        ApiVersionsRequest, ApiVersionsResponse, DescribeClusterRequest, DescribeConfigsRequest,
        DescribeLogDirsRequest, DescribeQuorumRequest, ListPartitionReassignmentsRequest, MetadataRequest,
        MetadataResponse,
        describe_configs_request::DescribeConfigsResource,
        describe_log_dirs_response::DescribeLogDirsResult,
        describe_quorum_request::{PartitionData, TopicData},
        describe_quorum_response::ReplicaState,
        metadata_request::MetadataRequestTopic,
    },
    private_messages,
};
use tokio::time::{Instant, timeout};

const CLIENT_ID: &str = "kedge-status";
const METADATA_TOPIC: &str = "__cluster_metadata";
/// DescribeCluster's EndpointType for controllers.
const ENDPOINT_TYPE_CONTROLLERS: i8 = 2;

/// How long a node may take.
#[derive(Clone, Copy, Debug)]
pub enum Limit {
    /// For each request.
    Each(Duration),
    /// For all requests together.
    Until(Instant),
}

impl Limit {
    fn left(self) -> Duration {
        match self {
            Limit::Each(duration) => duration,
            Limit::Until(deadline) => deadline.saturating_duration_since(Instant::now()),
        }
    }

    /// Ends `work` at the limit, also if it consists of several steps.
    async fn apply<T>(self, address: &str, work: impl Future<Output = Result<T, ClientError>>) -> Result<T, Failure> {
        let left = self.left();
        let error = match timeout(left, work).await.unwrap_or(Err(ClientError::TimedOut(left))) {
            Ok(answer) => return Ok(answer),
            Err(ClientError::Unreachable(error)) => *error,
            Err(error) => error,
        };
        let kind = match error {
            ClientError::TimedOut(_) => return Err(Failure::new(FailureKind::Silent, format!("{address}: timed out"))),
            _ if error.is_refusal() => FailureKind::LoginRejected,
            ClientError::Io(_) => FailureKind::Silent,
            ClientError::NotServed { .. } | ClientError::OldKedge(_) => FailureKind::NotServed,
            _ => FailureKind::Failed,
        };
        Err(Failure::new(kind, format!("{address}: {error}")))
    }
}

/// See the module. After a failure of the connection, the next request opens it again.
#[derive(Debug)]
pub struct Link {
    connection: NodeConnection,
    address: String,
    served: ApiVersionsResponse,
    limit: Limit,
}

impl Link {
    /// Connects, logs in, and asks what the node serves.
    pub async fn open(connector: &SharedConnector, address: &str, limit: Limit) -> Result<Link, Failure> {
        let open = async {
            let mut connection = NodeConnection::connect(connector, address, CLIENT_ID, limit.left()).await?;
            let served = match connection.agree(ApiKey::API_VERSIONS, 0..=3, limit.left()).await? {
                3 => connection.identify(limit.left()).await?,
                _ => connection.call(0, &ApiVersionsRequest::default(), limit.left()).await?,
            };
            Ok(Link { connection, address: address.to_owned(), served, limit })
        };
        limit.apply(address, open).await
    }

    pub fn address(&self) -> &str {
        &self.address
    }

    /// Its answer to ApiVersions.
    pub fn served(&self) -> &ApiVersionsResponse {
        &self.served
    }

    /// The highest version of this API that the node serves.
    pub fn version_of(&self, key: ApiKey) -> Option<i16> {
        self.served.api_keys.iter().find(|api| api.api_key == key.0).map(|api| api.max_version)
    }

    pub fn is_kedge(&self) -> bool {
        self.version_of(ApiKey::KEDGE_NODE).is_some()
    }

    /// Whether this is a broker listener, and not a controller listener.
    pub fn is_broker(&self) -> bool {
        self.version_of(ApiKey::PRODUCE).is_some()
    }

    /// Sends one of Kafka's requests, in the newest version that both sides have.
    pub async fn call<R: Request>(&mut self, request: &R) -> Result<R::Response, Failure> {
        let call = self.connection.call_newest(R::MIN_VERSION..=R::MAX_VERSION, request, self.limit.left());
        self.limit.apply(&self.address, call).await
    }

    fn failure(&self, kind: FailureKind, text: impl std::fmt::Display) -> Failure {
        Failure::new(kind, format!("{}: {text}", self.address))
    }

    fn check(&self, what: &str, error_code: i16) -> Result<(), Failure> {
        let kind = match ErrorCode(error_code) {
            ErrorCode::NONE => return Ok(()),
            ErrorCode::CLUSTER_AUTHORIZATION_FAILED | ErrorCode::TOPIC_AUTHORIZATION_FAILED => FailureKind::Denied,
            _ => FailureKind::Failed,
        };
        Err(self.failure(kind, format!("{what}: {}", ErrorCode(error_code).name())))
    }

    /// Sends a request of Kedge's node API, and takes the expected part out of the reply. Apache Kafka is not sent it.
    pub async fn ask<T>(
        &mut self,
        request: &NodeRequest,
        expected: impl FnOnce(NodeReply) -> Option<T>,
    ) -> Result<T, Failure> {
        if !self.is_kedge() {
            return Err(self.failure(FailureKind::NotServed, "it does not run Kedge"));
        }
        let request =
            private_messages::NodeRequest { json: serde_json::to_vec(request).expect("string keys only").into() };
        let response = self.limit.apply(&self.address, self.connection.call(0, &request, self.limit.left())).await?;
        match serde_json::from_slice(&response.json) {
            Ok(NodeReply::Refused { problems }) => {
                let is_denied = problems.iter().any(|it| it.is(codes::NOT_AUTHORIZED));
                let reasons = Vec::from_iter(problems.iter().map(|it| format!("{} {}", it.code, it.places.join(", "))));
                Err(self.failure(if is_denied { FailureKind::Denied } else { FailureKind::Failed }, reasons.join("; ")))
            }
            Ok(reply) => expected(reply).ok_or_else(|| self.failure(FailureKind::Failed, "unexpected response")),
            Err(problem) => Err(self.failure(FailureKind::Failed, problem)),
        }
    }

    /// Asks a Kedge node who it is.
    pub async fn describe(&mut self) -> Result<Box<NodeDescription>, Failure> {
        self.ask(&NodeRequest::Describe, |it| if let NodeReply::Described(node) = it { Some(node) } else { None }).await
    }

    /// The report of a Kedge node with this description.
    pub async fn report(&mut self, node: &NodeDescription) -> Result<Box<NodeReport>, Failure> {
        if !node.has_report {
            let why = format!("Kedge {} does not report damage, scrubs or waiting partitions", node.kedge_version);
            return Err(self.failure(FailureKind::NotServed, why));
        }
        self.ask(&NodeRequest::Report, |it| if let NodeReply::Report(report) = it { Some(report) } else { None }).await
    }

    /// The metadata of these topics, or of all that the principal may see. It never creates a topic.
    pub async fn metadata(&mut self, topics: Option<&BTreeSet<&str>>) -> Result<MetadataResponse, Failure> {
        let topic = |name: &&str| MetadataRequestTopic { name: Some((*name).to_owned()), ..Default::default() };
        let topics = topics.map(|names| Vec::from_iter(names.iter().map(topic)).into());
        self.call(&MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() }).await
    }

    /// The log directories, with all their replicas.
    pub async fn log_dirs(&mut self) -> Result<Vec<DescribeLogDirsResult>, Failure> {
        let response = self.call(&DescribeLogDirsRequest { topics: None }).await?;
        // Before version 3, an empty list is the only sign of a refusal.
        let is_refused = response.error_code == ErrorCode::NONE.0 && response.results.is_empty();
        let error_code = if is_refused { ErrorCode::CLUSTER_AUTHORIZATION_FAILED.0 } else { response.error_code };
        self.check("listing the log directories, which needs Describe on the cluster", error_code)?;
        Ok(response.results)
    }

    /// Metadata silently omits the topics that the principal may not describe. Fails if one of the `stored` topics, which log directories
    /// list, exists and is not among the `listed` ones.
    pub async fn check_that_no_topic_is_hidden(
        &mut self,
        listed: &[Topic],
        mut stored: BTreeSet<&str>,
    ) -> Result<(), Failure> {
        for topic in listed {
            stored.remove(&*topic.name);
        }
        if stored.is_empty() {
            return Ok(());
        }
        let answer = self.metadata(Some(&stored)).await?;
        let errors = answer.topics.iter().map(|it| ErrorCode(it.error_code));
        let errors = Vec::from_iter(errors.filter(|code| *code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION));
        let (kind, why) = match errors.contains(&ErrorCode::TOPIC_AUTHORIZATION_FAILED) {
            true => (FailureKind::Denied, "this needs Describe on all topics"),
            false if errors.is_empty() => return Ok(()),
            false => (FailureKind::Failed, "they have just been created"),
        };
        Err(self.failure(kind, format!("the metadata lacks {} of the topics; {why}", errors.len())))
    }

    /// Each topic's `min.insync.replicas` on this broker. Topics that it does not know are omitted.
    pub async fn min_insync_replicas(&mut self, topics: &BTreeSet<&str>) -> Result<BTreeMap<String, usize>, Failure> {
        let resource = |name: &&str| DescribeConfigsResource {
            resource_type: ConfigResourceType::Topic as i8,
            resource_name: (*name).to_owned(),
            configuration_keys: Some(vec![MIN_INSYNC_REPLICAS.to_owned()]),
        };
        let resources = Vec::from_iter(topics.iter().map(resource)).into();
        let mut found = BTreeMap::new();
        let results = self.call(&DescribeConfigsRequest { resources, ..Default::default() }).await?.results;
        for result in results.into_iter().filter(|it| it.error_code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.0) {
            let what = format!("cannot read {MIN_INSYNC_REPLICAS} of the topic {}", result.resource_name);
            self.check(&what, result.error_code)?;
            let config = result.configs.iter().find(|config| config.name == MIN_INSYNC_REPLICAS);
            let minimum = config.and_then(|config| config.value.as_deref()?.parse().ok());
            found.insert(result.resource_name, minimum.ok_or_else(|| self.failure(FailureKind::Failed, what))?);
        }
        Ok(found)
    }

    /// The value of one of a broker's configs, if it has one and shows it.
    pub(crate) async fn broker_config(&mut self, id: BrokerId, name: &str) -> Result<Option<String>, Failure> {
        let resource = DescribeConfigsResource {
            resource_type: ConfigResourceType::Broker as i8,
            resource_name: id.to_string(),
            configuration_keys: Some(vec![name.to_owned()]),
        };
        let request = DescribeConfigsRequest { resources: vec![resource].into(), ..Default::default() };
        let Some(result) = self.call(&request).await?.results.pop() else { return Ok(None) };
        self.check(&format!("reading {name}, which needs DescribeConfigs on the cluster"), result.error_code)?;
        Ok(result.configs.into_iter().find(|config| config.name == name).and_then(|config| config.value))
    }

    /// In ZooKeeper mode, only the active controller answers.
    pub(crate) async fn reassignments(&mut self) -> Result<Vec<Reassignment>, Failure> {
        let response = self.call(&ListPartitionReassignmentsRequest::default()).await?;
        self.check("ListPartitionReassignments", response.error_code)?;
        let all = response.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)));
        let all = all.map(|(topic, it)| Reassignment {
            topic: topic.name.clone(),
            partition: it.partition_index,
            adding: it.adding_replicas.to_vec(),
            removing: it.removing_replicas.to_vec(),
        });
        Ok(all.collect())
    }

    /// Only the leader describes the quorum. A broker forwards the request to it, and does not answer while there is none.
    pub async fn describe_quorum(&mut self) -> Result<QuorumDescription, Failure> {
        let log = TopicData { topic_name: METADATA_TOPIC.to_owned(), partitions: vec![PartitionData::default()] };
        let response = self.call(&DescribeQuorumRequest { topics: vec![log] }).await?;
        self.check("DescribeQuorum", response.error_code)?;
        let log = response.topics.iter().flat_map(|topic| &topic.partitions).next();
        let log = log.ok_or_else(|| self.failure(FailureKind::Failed, "the response to DescribeQuorum is empty"))?;
        self.check("DescribeQuorum", log.error_code).map_err(|it| Failure { kind: FailureKind::NotLeader, ..it })?;
        let progress = |it: &ReplicaState| {
            let [log_end_offset, last_fetch_ms] =
                [it.log_end_offset, it.last_fetch_timestamp].map(|n| (n >= 0).then_some(n));
            (it.replica_id, Progress { log_end_offset, last_fetch_ms })
        };
        let listeners = response.nodes.iter().filter_map(|node| Some((node.node_id, node.listeners.first()?)));
        Ok(QuorumDescription {
            leader_id: log.leader_id,
            epoch: log.leader_epoch,
            high_watermark: log.high_watermark,
            voters: log.current_voters.iter().map(progress).collect(),
            observers: log.observers.iter().map(progress).collect(),
            addresses: listeners.map(|(id, it)| (id, address(&it.host, it.port))).collect(),
        })
    }

    /// The cluster ID and the registered controllers, from a controller. It needs Kafka 3.7, and Alter on the cluster.
    pub async fn controllers(&mut self) -> Result<(String, BTreeMap<BrokerId, String>), Failure> {
        let request = DescribeClusterRequest { endpoint_type: ENDPOINT_TYPE_CONTROLLERS, ..Default::default() };
        let response = self.call(&request).await?;
        self.check("DescribeCluster", response.error_code)?;
        let addresses = response.brokers.iter().map(|node| (node.broker_id, address(&node.host, node.port)));
        Ok((response.cluster_id.clone(), addresses.collect()))
    }
}

/// The live brokers that have the listener of the request.
pub fn addresses(metadata: &MetadataResponse) -> BTreeMap<BrokerId, String> {
    metadata.brokers.iter().map(|broker| (broker.node_id, address(&broker.host, broker.port))).collect()
}

/// The topics of a response, without their `min.insync.replicas`.
pub fn topics(metadata: &MetadataResponse) -> Vec<Topic> {
    let listed = addresses(metadata);
    let topics = metadata.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|it| Partition {
            index: it.partition_index,
            leader: match ErrorCode(it.error_code) {
                // It has a leader, which the response does not name.
                ErrorCode::LISTENER_NOT_FOUND => it.isr_nodes.iter().copied().find(|id| !listed.contains_key(id)),
                _ => Some(it.leader_id).filter(|id| *id >= 0),
            },
            replicas: it.replica_nodes.to_vec(),
            in_sync: it.isr_nodes.to_vec(),
        });
        Topic {
            name: topic.name.clone().unwrap_or_default(),
            min_insync_replicas: None,
            partitions: partitions.collect(),
        }
    });
    topics.collect()
}

/// The topics that have a replica in these log directories.
pub fn stored_topics(log_dirs: &[DescribeLogDirsResult]) -> BTreeSet<&str> {
    let topics = log_dirs.iter().flat_map(|dir| &dir.topics);
    topics.filter(|topic| !topic.partitions.is_empty()).map(|topic| &*topic.name).collect()
}
