//! One broker's task: the next request, sent until it is answered.

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
    sync::Arc,
    time::Duration,
};

use kedge_metadata_state::{BrokerId, TopicIdPartition};
use kedge_net::{
    apache_probes::{self, ProbeError},
    blocking::may_block,
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
};
use kedge_protocol::{
    ErrorCode, Message as _,
    messages::{
        LeaderAndIsrRequest, LeaderAndIsrResponse, StopReplicaRequest, StopReplicaResponse, UpdateMetadataRequest,
    },
};
use tokio::time::{Instant, sleep, timeout};
use tracing::{debug, error, info, warn};

use super::{
    PushEvent, PushEvents,
    mailbox::{Mail, Mailbox},
    plan::{PushRequest, Pusher, Resync, TYPE_FULL, TYPE_UNKNOWN},
    versions::Push,
};

/// Kafka's pause between attempts (`RequestSendThread`).
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Pause before a broker that rejected a request of the quorum is sent the whole metadata.
const REJECTION_PAUSE: Duration = Duration::from_secs(2);
/// How long the quorum waits for a response. A broker that has to create a log answers only when it reaches ZooKeeper, and each repeated
/// request would block another of its request handlers. A dead peer ends the connection, and a paused one is fenced.
const QUORUM_RESPONSE_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);
/// A replica with these errors has another topic, or a higher leader epoch, than the quorum.
const DIVERGED: [ErrorCode; 2] = [ErrorCode::INCONSISTENT_TOPIC_ID, ErrorCode::STALE_CONTROLLER_EPOCH];
/// A broker that stops, the controller's own included, closes its listeners a moment before its registration ends.
const FIRST_WARNING_DELAY: Duration = Duration::from_secs(1);
/// The time between two warnings about the same broker.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

pub(super) struct Worker {
    pub(super) broker_id: BrokerId,
    pub(super) broker_epoch: i64,
    pub(super) address: String,
    pub(super) connector: SharedConnector,
    pub(super) request_timeout: Duration,
    pub(super) pusher: Arc<Pusher>,
    pub(super) mailbox: Arc<Mailbox>,
    pub(super) events: PushEvents,
    /// The partitions of requests that the broker has failed to complete. They are reported once it accepts a request again.
    pub(super) interrupted: BTreeSet<TopicIdPartition>,
}

/// The broker has rejected a whole request of the quorum, so it lacks what the request said.
struct Rejected;

/// Why a request was not answered.
#[derive(Debug, thiserror::Error)]
enum SendError {
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error(transparent)]
    Probe(#[from] ProbeError),
    #[error("the broker has restarted, and its new process is not registered with the quorum yet")]
    Unregistered,
}

impl Worker {
    /// Serves the mailbox until it is aborted: when the broker goes or the term ends. Before that it tells the broker all of `first`:
    /// the requests are built here, so that the controller decides meanwhile.
    pub(super) async fn run(mut self, first: Option<Arc<Resync>>) {
        let mut connection = None;
        if let Some(requests) = first.map(|first| may_block(|| first.requests(self.broker_id))) {
            self.deliver_all(&mut connection, requests).await;
        }
        loop {
            let requests = match self.mailbox.next().await {
                Mail::Request(request) => vec![request],
                Mail::Everything(missed, image) => {
                    let Some(broker) = image.cluster.brokers.get(&self.broker_id) else { continue };
                    info!(broker_id = self.broker_id, "[Controller] sending a broker the metadata that it missed");
                    may_block(|| missed.requests(&self.pusher, &image, broker))
                }
            };
            self.deliver_all(&mut connection, requests).await;
        }
    }

    async fn deliver_all(&mut self, connection: &mut Option<NodeConnection>, requests: Vec<PushRequest>) {
        for request in requests {
            if let Err(Rejected) = self.deliver(connection, request).await {
                self.mailbox.post_everything();
                return sleep(REJECTION_PAUSE).await;
            }
        }
        self.mailbox.accepted();
        if !self.interrupted.is_empty() {
            let partitions = std::mem::take(&mut self.interrupted).into_iter().collect();
            (self.events)(PushEvent::RolesInterrupted { broker_id: self.broker_id, partitions });
        }
    }

    async fn deliver(&mut self, connection: &mut Option<NodeConnection>, request: PushRequest) -> Result<(), Rejected> {
        match request {
            PushRequest::LeaderAndIsr(request) => self.deliver_roles(connection, request).await,
            PushRequest::UpdateMetadata(request) => {
                let Some(response) = self.exchange(connection, &request).await else { return Ok(()) };
                self.check(UpdateMetadataRequest::NAME, response.error_code)
            }
            PushRequest::StopReplica { request, deletes } => {
                let Some(response) = self.exchange(connection, &request).await else { return Ok(()) };
                self.on_stop_replica(deletes, &response);
                self.check(StopReplicaRequest::NAME, response.error_code)
            }
        }
    }

    async fn deliver_roles(
        &mut self,
        connection: &mut Option<NodeConnection>,
        mut request: LeaderAndIsrRequest,
    ) -> Result<(), Rejected> {
        let is_full = request.r#type == TYPE_FULL;
        let Some(mut response) = self.exchange(connection, &request).await else { return Ok(()) };
        // This happens, for example, if the broker's ZooKeeper session expires while it reads the configs of a new log.
        let has_failed = response.error_code == ErrorCode::UNKNOWN_SERVER_ERROR.0;
        if has_failed && self.pusher.is_kraft_controller {
            for topic in &request.topic_states {
                let partition_ids = topic.partition_states.iter().map(|state| state.partition_index);
                self.interrupted.extend(
                    partition_ids.map(|partition_id| TopicIdPartition { topic_id: topic.topic_id, partition_id }),
                );
            }
        }
        // One log without a topic ID fails every full request (`LogManager.findStrayReplicas`). The broker still needs its roles.
        if has_failed && is_full {
            warn!(
                broker_id = self.broker_id,
                "[Controller] a broker failed a full LeaderAndIsr request, and may keep the logs of deleted topics; see \
                 its log. One cause is a partition directory without a partition.metadata file"
            );
            request.r#type = TYPE_UNKNOWN;
            let Some(second) = self.exchange(connection, &request).await else { return Ok(()) };
            response = second;
        }
        let errors = partition_errors(&request, &response);
        debug!(broker_id = self.broker_id, topics = request.topic_states.len(), "received a LeaderAndIsr response");
        self.on_partition_errors(&errors);
        self.check(LeaderAndIsrRequest::NAME, response.error_code)?;
        if self.pusher.is_kraft_controller {
            self.on_rejected_partitions(&request, errors, is_full);
        }
        Ok(())
    }

    /// Reports the replicas that do not follow the quorum, and takes them out of their ISRs. A repeated request causes no such error,
    /// because a broker accepts an equal leader epoch from the quorum.
    fn on_rejected_partitions(&self, request: &LeaderAndIsrRequest, errors: PartitionErrors, is_full: bool) {
        let rejected: PartitionErrors = errors.into_iter().filter(|(_, error)| DIVERGED.contains(error)).collect();
        if is_full && rejected.is_empty() {
            self.mailbox.set_partition_failure(None);
        }
        let Some((first, error)) = rejected.first() else { return };
        // The broker has missed the deletion of a topic with the same name. A full request makes it set that log aside.
        if !is_full && rejected.iter().any(|(_, error)| *error == ErrorCode::INCONSISTENT_TOPIC_ID) {
            return self.mailbox.post_everything();
        }
        let topic = request.topic_states.iter().find(|topic| topic.topic_id == first.topic_id);
        let topic_name = topic.map_or_else(|| first.topic_id.to_string(), |topic| topic.topic_name.clone());
        let (count, partition_id, error) = (rejected.len(), first.partition_id, error.name());
        self.mailbox.set_partition_failure(Some(format!(
            "it rejects {count} of its partitions, such as {topic_name}-{partition_id} with {error}"
        )));
        let replicas = rejected.into_iter().map(|(at, _)| at).collect();
        (self.events)(PushEvent::ReplicasOffline { broker_id: self.broker_id, replicas });
    }

    /// Sends a request until it is answered. None if it cannot be written at all.
    async fn exchange<R: Push>(&self, connection: &mut Option<NodeConnection>, request: &R) -> Option<R::Response> {
        let mut next_warning = Instant::now() + FIRST_WARNING_DELAY;
        loop {
            match self.attempt(connection, request).await {
                Ok(response) => return Some(response),
                Err(SendError::Client(ClientError::Encode(problem))) => {
                    error!(
                        broker_id = self.broker_id, api = R::NAME, %problem,
                        "[Controller] cannot encode a request to a broker"
                    );
                    return None;
                }
                Err(problem) => {
                    *connection = None;
                    self.mailbox.failed(format!("{}: {problem}", self.address));
                    if Instant::now() >= next_warning {
                        next_warning = Instant::now() + WARNING_INTERVAL;
                        let (broker_id, address) = (self.broker_id, &self.address);
                        warn!(
                            broker_id, address, api = R::NAME, %problem,
                            "[Controller] metadata push failed, trying again"
                        );
                    }
                    sleep(RETRY_PAUSE).await;
                }
            }
        }
    }

    async fn attempt<R: Push>(
        &self,
        connection: &mut Option<NodeConnection>,
        request: &R,
    ) -> Result<R::Response, SendError> {
        if let Some(known) = connection
            && !known.is_open().await
        {
            *connection = None;
        }
        let open = match connection {
            Some(open) => open,
            None => connection.insert(self.connect().await?),
        };
        let api_version = open.agree(R::KEY, R::VERSIONS, self.request_timeout).await?;
        let request = request.in_version(api_version);
        if !self.pusher.is_kraft_controller {
            return Ok(open.call(api_version, &*request, self.request_timeout).await?);
        }
        let mut call = pin!(open.call(api_version, &*request, QUORUM_RESPONSE_TIMEOUT));
        if let Ok(response) = timeout(self.request_timeout, &mut call).await {
            return Ok(response?);
        }
        self.mailbox.failed(format!("it has not answered a {}, and may be waiting for ZooKeeper", R::NAME));
        Ok(call.await?)
    }

    async fn connect(&self) -> Result<NodeConnection, SendError> {
        let client_id = self.pusher.controller_id.to_string();
        let opened = NodeConnection::connect(&self.connector, &self.address, &client_id, self.request_timeout).await?;
        let mut connection = opened.meant_for(self.broker_id).without_reopening();
        // A new process would accept the roles of its predecessor, although its logs may have lost their ends. Another broker
        // that has taken over the address would set aside its own logs.
        if self.pusher.is_kraft_controller
            && !apache_probes::is_registered(&mut connection, self.broker_epoch, self.request_timeout).await?
        {
            return Err(SendError::Unregistered);
        }
        Ok(connection)
    }

    /// A refusal of the whole request usually means that the broker knows a newer controller, or is a newer process than the one
    /// meant. A ZooKeeper controller learns both from ZooKeeper. A quorum must not count the request as delivered.
    fn check(&self, api: &str, error_code: i16) -> Result<(), Rejected> {
        if error_code == ErrorCode::NONE.0 {
            return Ok(());
        }
        let error = ErrorCode(error_code).name();
        info!(broker_id = self.broker_id, api, error, "[Controller] a broker rejected a metadata push");
        if !self.pusher.is_kraft_controller {
            return Ok(());
        }
        self.mailbox.failed(format!("it rejected a {api} with {error}"));
        Err(Rejected)
    }

    fn on_partition_errors(&self, errors: &PartitionErrors) {
        let mut offline = Vec::new();
        for &(at, error) in errors {
            match error {
                // In ZooKeeper mode, this is the answer to a repeated request.
                ErrorCode::STALE_CONTROLLER_EPOCH => {}
                ErrorCode::KAFKA_STORAGE_ERROR => offline.push(at),
                _ => warn!(
                    broker_id = self.broker_id, topic_id = %at.topic_id, partition_id = at.partition_id, error = error.name(),
                    "[Controller] a broker rejected LeaderAndIsr for a partition"
                ),
            }
        }
        if !offline.is_empty() {
            (self.events)(PushEvent::ReplicasOffline { broker_id: self.broker_id, replicas: offline });
        }
    }

    fn on_stop_replica(&self, deletes: Vec<(String, TopicIdPartition)>, response: &StopReplicaResponse) {
        if deletes.is_empty() {
            return;
        }
        let answers: BTreeMap<(&str, i32), i16> = response
            .partition_errors
            .iter()
            .map(|partition| ((partition.topic_name.as_str(), partition.partition_index), partition.error_code))
            .collect();
        let mut deleted = Vec::new();
        for (topic_name, at) in deletes {
            let whole = (response.error_code != 0).then_some(response.error_code);
            match whole.or_else(|| answers.get(&(topic_name.as_str(), at.partition_id)).copied()) {
                Some(0) => deleted.push(at),
                // Not answered for: neither done nor refused, as Kafka's controller takes it.
                None => {}
                Some(code) => (self.events)(PushEvent::DeletionFailed {
                    broker_id: self.broker_id,
                    replica: at,
                    error: ErrorCode(code),
                }),
            }
        }
        if !deleted.is_empty() {
            (self.events)(PushEvent::ReplicasDeleted { broker_id: self.broker_id, replicas: deleted });
        }
    }
}

type PartitionErrors = Vec<(TopicIdPartition, ErrorCode)>;

/// The partitions that a broker has not accepted.
fn partition_errors(request: &LeaderAndIsrRequest, response: &LeaderAndIsrResponse) -> PartitionErrors {
    // Before version 5, the response names the topics.
    let ids: BTreeMap<_, _> = match response.partition_errors.is_empty() {
        true => BTreeMap::new(),
        false => request.topic_states.iter().map(|topic| (topic.topic_name.clone(), topic.topic_id)).collect(),
    };
    let by_name = response.partition_errors.iter().filter_map(|it| Some((*ids.get(&it.topic_name)?, it)));
    let by_id = response.topics.iter().flat_map(|topic| topic.partition_errors.iter().map(|it| (topic.topic_id, it)));
    let answers = by_name.chain(by_id).map(|(topic_id, answer)| {
        (TopicIdPartition { topic_id, partition_id: answer.partition_index }, ErrorCode(answer.error_code))
    });
    answers.filter(|(_, error)| *error != ErrorCode::NONE).collect()
}

#[cfg(test)]
mod tests {
    use kedge_protocol::messages::leader_and_isr_response::{LeaderAndIsrPartitionError, LeaderAndIsrTopicError};

    use super::*;

    #[test]
    fn every_error_of_a_diverged_replica_is_found_in_a_response() {
        let codes = [ErrorCode::NONE].into_iter().chain(DIVERGED);
        let answer = |code: ErrorCode| LeaderAndIsrPartitionError { error_code: code.0, ..Default::default() };
        let topic = LeaderAndIsrTopicError { partition_errors: codes.map(answer).collect(), ..Default::default() };
        let response = LeaderAndIsrResponse { topics: vec![topic], ..Default::default() };
        let found = partition_errors(&LeaderAndIsrRequest::default(), &response);
        assert_eq!(found.into_iter().map(|(_, error)| error).collect::<Vec<_>>(), DIVERGED);
    }
}
