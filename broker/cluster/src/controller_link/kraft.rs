//! The link of a broker whose authority is a KRaft quorum: requests to the active controller over the controller listener.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    ops::RangeInclusive,
    sync::atomic::{AtomicI64, Ordering},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use kedge_metadata_state::{Authority, BrokerEpoch, BrokerId, TopicId, image::LeaderRecoveryState};
use kedge_metadata_store::Registration;
use kedge_net::{connector::SharedConnector, context::RequestContext};
use kedge_protocol::{
    ErrorCode, Message,
    header::{self, RequestHeader},
    messages::{
        AllocateProducerIdsRequest, AlterPartitionRequest, AssignReplicasToDirsRequest, BrokerHeartbeatRequest,
        BrokerRegistrationRequest, DescribeQuorumRequest, EnvelopeRequest, EnvelopeResponse,
        alter_partition_request::{BrokerState, PartitionData, TopicData},
        alter_partition_response,
        assign_replicas_to_dirs_request::{self, DirectoryData},
        broker_registration_request, describe_quorum_request,
    },
    principal::DefaultPrincipalData,
    wire::{Decoder, Encoder},
};
use kedge_replica::{
    ImageCell, SourceStamp,
    link::{
        CommittedIsr, Comparison, ControllerLink, DirectoryAssignment, Heartbeat, HeartbeatReply, IsrChange, IsrReply,
        LinkError, ProducerIdBlock, Transfer, Verdict,
    },
};
use tokio::sync::watch;

use super::{
    channel::{ActiveController, ControllerChannel},
    compare_logs, create_topics, transfer_leadership,
};
use crate::metadata_source::{QuorumLeader, controllers::Controllers};

/// How long a forwarded request waits for a controller that has been replaced. A leader that is removed from the voters resigns
/// before it answers, and only it knows the outcome.
const FORWARDING_GRACE: Duration = Duration::from_secs(5);

/// Versions spoken to the controller: those that say what a broker has to say.
mod versions {
    use super::RangeInclusive;

    pub(super) const BROKER_REGISTRATION: RangeInclusive<i16> = 2..=4;
    pub(super) const BROKER_HEARTBEAT: RangeInclusive<i16> = 1..=2;
    pub(super) const ALTER_PARTITION: RangeInclusive<i16> = 2..=3;
    pub(super) const ALLOCATE_PRODUCER_IDS: RangeInclusive<i16> = 0..=0;
    pub(super) const ASSIGN_REPLICAS_TO_DIRS: RangeInclusive<i16> = 0..=0;
    pub(super) const ENVELOPE: RangeInclusive<i16> = 0..=0;
    pub(super) const DESCRIBE_QUORUM: RangeInclusive<i16> = 0..=2;
}

/// The quorum's metadata log.
const METADATA_TOPIC: &str = "__cluster_metadata";
/// How long a registration is retried before the caller hears of it.
const REGISTER_TIMEOUT: Duration = Duration::from_secs(10);

/// The link to a KRaft quorum. It has four connections, so that a slow admin request never holds a heartbeat up.
#[derive(Debug)]
pub struct KRaftLink {
    broker_id: BrokerId,
    cluster_id: String,
    controllers: Controllers,
    /// Offset of our registration; −1 before it.
    broker_epoch: AtomicI64,
    heartbeat_timeout: Duration,
    request_timeout: Duration,
    heartbeats: ControllerChannel,
    isr_changes: ControllerChannel,
    producer_ids: ControllerChannel,
    forwarding: ControllerChannel,
}

impl KRaftLink {
    /// A link that has sent nothing yet. A heartbeat may take half a `session_timeout`, anything else `request_timeout`
    /// (`request.timeout.ms`) with all its repetitions.
    pub fn start(
        broker_id: BrokerId,
        cluster_id: String,
        voters: Controllers,
        leader: watch::Receiver<QuorumLeader>,
        connector: SharedConnector,
        session_timeout: Duration,
        request_timeout: Duration,
    ) -> KRaftLink {
        let channel = || {
            let (voters, leader) = (voters.clone(), leader.clone());
            ControllerChannel::new(connector.clone(), broker_id, move || {
                let QuorumLeader { leader_id, leader_epoch } = *leader.borrow();
                let leader_id = leader_id.ok_or("the leader of the metadata quorum is not known")?;
                let address = voters.address_of_leader(leader_id);
                let address = address.ok_or_else(|| {
                    format!("the quorum leader, node {leader_id}, is not in controller.quorum.voters")
                })?;
                Ok(ActiveController { node_id: leader_id, leader_epoch: Some(leader_epoch), address })
            })
        };
        KRaftLink {
            broker_id,
            cluster_id,
            controllers: voters.clone(),
            broker_epoch: AtomicI64::new(BrokerEpoch::UNKNOWN_VALUE),
            heartbeat_timeout: session_timeout / 2,
            request_timeout,
            heartbeats: channel().resending(),
            isr_changes: channel(),
            producer_ids: channel().resending(),
            forwarding: channel().with_grace(FORWARDING_GRACE),
        }
    }

    fn broker_epoch(&self) -> i64 {
        self.broker_epoch.load(Ordering::Acquire)
    }
}

pub(super) fn check(error_code: i16) -> Result<(), LinkError> {
    match ErrorCode(error_code) {
        ErrorCode::NONE => Ok(()),
        ErrorCode::NOT_CONTROLLER => Err(LinkError::NotController),
        refused => Err(LinkError::Refused(refused)),
    }
}

#[async_trait]
impl ControllerLink for KRaftLink {
    fn controller_for_clients(&self) -> Option<BrokerId> {
        None
    }

    fn forwards(&self) -> bool {
        true
    }

    async fn register(&self, registration: Registration) -> Result<i64, LinkError> {
        let broker = registration.broker;
        let previous_broker_epoch = registration.previous_broker_epoch.unwrap_or(BrokerEpoch::UNKNOWN_VALUE);
        let listeners = broker.listeners.into_iter().map(|endpoint| broker_registration_request::Listener {
            name: endpoint.listener_name,
            host: endpoint.host,
            port: endpoint.port,
            security_protocol: endpoint.security_protocol,
        });
        let features = broker.features.into_iter().map(|(name, (min_supported_version, max_supported_version))| {
            broker_registration_request::Feature { name, min_supported_version, max_supported_version }
        });
        let request = BrokerRegistrationRequest {
            broker_id: broker.broker_id,
            cluster_id: self.cluster_id.clone(),
            incarnation_id: broker.incarnation_id,
            listeners: listeners.collect(),
            features: features.collect(),
            rack: broker.rack,
            is_migrating_zk_broker: broker.is_migrating_zk_broker,
            log_dirs: broker.directories,
            previous_broker_epoch: self.broker_epoch().max(previous_broker_epoch),
        };
        let spoken = versions::BROKER_REGISTRATION;
        let answer =
            self.heartbeats.call(spoken, REGISTER_TIMEOUT, |_| request.clone(), |response| response.error_code);
        let response = answer.await?;
        self.broker_epoch.store(response.broker_epoch, Ordering::Release);
        Ok(response.broker_epoch)
    }

    async fn heartbeat(&self, heartbeat: Heartbeat) -> Result<HeartbeatReply, LinkError> {
        let is_stalled = self.controllers.stall().is_stalled();
        let request = BrokerHeartbeatRequest {
            broker_id: self.broker_id,
            broker_epoch: self.broker_epoch(),
            current_metadata_offset: heartbeat.current_metadata_offset,
            want_fence: heartbeat.want_fence || is_stalled,
            want_shut_down: heartbeat.want_shut_down,
            offline_log_dirs: heartbeat.offline_log_dirs,
            cordoned_log_dirs: heartbeat.cordoned_log_dirs,
        };
        let (spoken, timeout) = (versions::BROKER_HEARTBEAT, self.heartbeat_timeout);
        let answer = self.heartbeats.call(spoken, timeout, |_| request.clone(), |response| response.error_code);
        let response = answer.await?;
        self.controllers.stall().on_heartbeat(tokio::time::Instant::now());
        Ok(HeartbeatReply {
            is_caught_up: response.is_caught_up,
            is_fenced: response.is_fenced,
            should_shut_down: response.should_shut_down,
        })
    }

    async fn alter_partition(&self, changes: Vec<IsrChange>) -> Result<Vec<IsrReply>, LinkError> {
        let asked: Vec<_> = changes.iter().map(|change| (change.topic_id, change.partition_id)).collect();
        let request = |api_version| AlterPartitionRequest {
            broker_id: self.broker_id,
            broker_epoch: self.broker_epoch(),
            topics: by_topic(&changes, api_version, |_| None).into(),
        };
        let (spoken, timeout) = (versions::ALTER_PARTITION, self.request_timeout);
        let response = self.isr_changes.call(spoken, timeout, request, |response| response.error_code).await?;
        Ok(isr_replies(asked, response.topics, |_| None))
    }

    async fn assign_directories(&self, mut assignments: Vec<DirectoryAssignment>) -> Result<(), LinkError> {
        assignments.sort_unstable();
        let request = AssignReplicasToDirsRequest {
            broker_id: self.broker_id,
            broker_epoch: self.broker_epoch(),
            directories: by_directory(&assignments),
        };
        let (spoken, timeout) = (versions::ASSIGN_REPLICAS_TO_DIRS, self.request_timeout);
        self.producer_ids.call(spoken, timeout, |_| request.clone(), |response| response.error_code).await.map(drop)
    }

    async fn compare_logs(&self, comparisons: Vec<Comparison>) -> Result<Vec<Verdict>, LinkError> {
        compare_logs(&self.isr_changes, self.request_timeout, self.broker_id, comparisons).await
    }

    async fn transfer_leadership(&self, transfers: Vec<Transfer>) -> Result<(), LinkError> {
        transfer_leadership(&self.isr_changes, self.request_timeout, self.broker_id, transfers).await
    }

    async fn allocate_producer_ids(&self) -> Result<ProducerIdBlock, LinkError> {
        let request = |_| AllocateProducerIdsRequest { broker_id: self.broker_id, broker_epoch: self.broker_epoch() };
        let (spoken, timeout) = (versions::ALLOCATE_PRODUCER_IDS, self.request_timeout);
        let response = self.producer_ids.call(spoken, timeout, request, |response| response.error_code).await?;
        Ok(ProducerIdBlock { first_producer_id: response.producer_id_start, size: response.producer_id_len })
    }

    async fn admin(&self, context: &RequestContext, body: Bytes) -> Result<Bytes, LinkError> {
        let request = envelope(context, &body)?;
        let (spoken, timeout) = (versions::ENVELOPE, self.request_timeout);
        let answer = self.forwarding.call(spoken, timeout, |_| request.clone(), |response| response.error_code);
        unwrap_envelope(context, answer.await?)
    }

    async fn create_internal_topics(&self, context: &RequestContext, body: Bytes) -> Result<Bytes, LinkError> {
        create_topics(&self.forwarding, self.request_timeout, context, body).await
    }

    async fn catch_up(&self, image: &ImageCell) {
        let partitions = vec![describe_quorum_request::PartitionData { partition_index: 0 }];
        let topic = describe_quorum_request::TopicData { topic_name: METADATA_TOPIC.to_owned(), partitions };
        let request = |_| DescribeQuorumRequest { topics: vec![topic.clone()] };
        let (spoken, timeout) = (versions::DESCRIBE_QUORUM, self.request_timeout);
        let answer = self.producer_ids.call(spoken, timeout, request, |response| response.error_code).await;
        let topics = answer.map_or_else(|_| Vec::new(), |response| response.topics);
        let Some(log) = topics.into_iter().flat_map(|topic| topic.partitions).next() else { return };
        let has_it =
            |stamp: SourceStamp| stamp.authority != Authority::KRaft || stamp.metadata_offset + 1 >= log.high_watermark;
        // The cell lives as long as the node.
        let _ = image.subscribe().wait_for(|published| has_it(published.stamp)).await;
    }
}

/// Groups sorted assignments as AssignReplicasToDirs wants them.
fn by_directory(assignments: &[DirectoryAssignment]) -> Vec<DirectoryData> {
    let directories = assignments.chunk_by(|left, right| left.directory_id == right.directory_id);
    let topics = |of_directory: &[DirectoryAssignment]| {
        let topics = of_directory.chunk_by(|left, right| left.topic_id == right.topic_id);
        topics
            .map(|of_topic| assign_replicas_to_dirs_request::TopicData {
                topic_id: of_topic[0].topic_id,
                partitions: of_topic
                    .iter()
                    .map(|assignment| assign_replicas_to_dirs_request::PartitionData {
                        partition_index: assignment.partition_id,
                    })
                    .collect(),
            })
            .collect()
    };
    directories
        .map(|of_directory| DirectoryData { id: of_directory[0].directory_id, topics: topics(of_directory) })
        .collect()
}

/// Topics go by id from this version of AlterPartition on, by name before.
const FIRST_ALTER_PARTITION_WITH_IDS: i16 = 2;
/// Each replica's broker epoch goes along from this version on (KIP-903).
const FIRST_ALTER_PARTITION_WITH_EPOCHS: i16 = 3;

/// Groups proposals as a version of AlterPartition wants them. A topic without a name cannot be asked about in the oldest.
pub(super) fn by_topic(
    changes: &[IsrChange],
    api_version: i16,
    name_of: impl Fn(&TopicId) -> Option<String>,
) -> Vec<TopicData> {
    let mut topics: BTreeMap<TopicId, Vec<PartitionData>> = BTreeMap::new();
    for change in changes {
        let mut partition = PartitionData {
            partition_index: change.partition_id,
            leader_epoch: change.leader_epoch,
            leader_recovery_state: change.leader_recovery_state as i8,
            partition_epoch: change.partition_epoch,
            ..Default::default()
        };
        let isr = change.new_isr.iter();
        if api_version >= FIRST_ALTER_PARTITION_WITH_EPOCHS {
            let states =
                isr.map(|(broker_id, broker_epoch)| BrokerState { broker_id: *broker_id, broker_epoch: *broker_epoch });
            partition.new_isr_with_epochs = states.collect();
        } else {
            partition.new_isr = isr.map(|(broker_id, _)| *broker_id).collect();
        }
        topics.entry(change.topic_id).or_default().push(partition);
    }
    let topics = topics.into_iter().filter_map(|(topic_id, partitions)| {
        let topic_name = name_of(&topic_id);
        let can_be_asked = api_version >= FIRST_ALTER_PARTITION_WITH_IDS || topic_name.is_some();
        can_be_asked.then(|| TopicData { topic_id, topic_name: topic_name.unwrap_or_default(), partitions })
    });
    topics.collect()
}

/// One reply per proposal in the order asked, whatever order the controller answers in.
pub(super) fn isr_replies(
    asked: Vec<(TopicId, i32)>,
    topics: Vec<alter_partition_response::TopicData>,
    id_of: impl Fn(&str) -> Option<TopicId>,
) -> Vec<IsrReply> {
    let mut answers: BTreeMap<(TopicId, i32), Result<CommittedIsr, ErrorCode>> = BTreeMap::new();
    for topic in topics {
        let topic_id = if topic.topic_name.is_empty() { Some(topic.topic_id) } else { id_of(&topic.topic_name) };
        let Some(topic_id) = topic_id else { continue };
        for partition in topic.partitions {
            let result = match ErrorCode(partition.error_code) {
                ErrorCode::NONE => Ok(CommittedIsr {
                    leader: partition.leader_id,
                    leader_epoch: partition.leader_epoch,
                    isr: partition.isr,
                    leader_recovery_state: if partition.leader_recovery_state == 1 {
                        LeaderRecoveryState::Recovering
                    } else {
                        LeaderRecoveryState::Recovered
                    },
                    partition_epoch: partition.partition_epoch,
                }),
                refused => Err(refused),
            };
            answers.insert((topic_id, partition.partition_index), result);
        }
    }
    asked
        .into_iter()
        .map(|(topic_id, partition_id)| IsrReply {
            topic_id,
            partition_id,
            result: answers.remove(&(topic_id, partition_id)).unwrap_or(Err(ErrorCode::UNKNOWN_SERVER_ERROR)),
        })
        .collect()
}

/// Wraps a client's request with who sent it, and from where (KIP-590).
pub(super) fn envelope(context: &RequestContext, body: &Bytes) -> Result<EnvelopeRequest, LinkError> {
    let header = RequestHeader {
        api_key: context.api_key,
        api_version: context.api_version,
        correlation_id: context.correlation_id,
        client_id: context.client_id.as_deref().map(str::to_owned),
        addressee: None,
    };
    let mut request_data = Encoder::new();
    header::encode_request_header(&header, &mut request_data)
        .map_err(|error| LinkError::Unknown(format!("cannot encode the header of a forwarded request: {error}")))?;
    request_data.raw(body);
    let principal = DefaultPrincipalData {
        r#type: context.principal.principal_type.to_string(),
        name: context.principal.name.to_string(),
        token_authenticated: context.principal.token_authenticated,
    };
    let mut request_principal = Encoder::new();
    request_principal.i16(0);
    principal
        .encode(0, &mut request_principal)
        .map_err(|error| LinkError::Unknown(format!("principal {}: {error}", context.principal.name)))?;
    let client_host_address = match context.client_address {
        IpAddr::V4(address) => Bytes::copy_from_slice(&address.octets()),
        IpAddr::V6(address) => Bytes::copy_from_slice(&address.octets()),
    };
    Ok(EnvelopeRequest {
        request_data: request_data.into_bytes(),
        request_principal: Some(request_principal.into_bytes()),
        client_host_address,
    })
}

/// The body of the response inside a successful Envelope response.
pub(super) fn unwrap_envelope(context: &RequestContext, response: EnvelopeResponse) -> Result<Bytes, LinkError> {
    let data = response
        .response_data
        .ok_or_else(|| LinkError::Unknown("the Envelope response contains no response data".to_owned()))?;
    let mut input = Decoder::new(data);
    header::decode_response_header(context.api_key, context.api_version, &mut input).map_err(|error| {
        LinkError::Unknown(format!("cannot decode the response header inside the Envelope response: {error}"))
    })?;
    Ok(input.take_rest())
}

#[cfg(test)]
mod tests;
