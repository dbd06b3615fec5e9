//! One broker's task: the next request, sent until it is answered.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use kedge_metadata_state::{BrokerId, Image, TopicId, TopicIdPartition};
use kedge_net::{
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
use tokio::{sync::watch, time::sleep};
use tracing::{debug, error, info, warn};

use super::{
    PushEvent, PushEvents,
    mailbox::{Mail, Mailbox},
    plan::{PushRequest, Pusher, Resync},
    versions::Push,
};

/// Kafka's pause between attempts (`RequestSendThread`).
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Failed attempts between two warnings about the same broker.
const FAILURES_PER_WARNING: u32 = 100;

pub(super) struct Worker {
    pub(super) broker_id: BrokerId,
    pub(super) address: String,
    pub(super) connector: SharedConnector,
    pub(super) request_timeout: Duration,
    pub(super) pusher: Arc<Pusher>,
    pub(super) image: watch::Receiver<Arc<Image>>,
    pub(super) mailbox: Arc<Mailbox>,
    pub(super) events: PushEvents,
}

impl Worker {
    /// Serves the mailbox until it is aborted: when the broker goes or the term ends. Before that it tells the broker all of `first`:
    /// the requests are built here, so that the controller decides meanwhile.
    pub(super) async fn run(self, first: Option<Arc<Resync>>) {
        let mut connection = None;
        for request in first.map(|first| may_block(|| first.requests(self.broker_id))).unwrap_or_default() {
            self.deliver(&mut connection, request).await;
        }
        loop {
            match self.mailbox.next().await {
                Mail::Request(request) => self.deliver(&mut connection, request).await,
                Mail::Everything(missed) => {
                    let image = self.image.borrow().clone();
                    let Some(broker) = image.cluster.brokers.get(&self.broker_id) else { continue };
                    info!(broker_id = self.broker_id, "[Controller] sending a broker the metadata that it missed");
                    for request in may_block(|| missed.requests(&self.pusher, &image, broker)) {
                        self.deliver(&mut connection, request).await;
                    }
                }
            }
        }
    }

    async fn deliver(&self, connection: &mut Option<NodeConnection>, request: PushRequest) {
        match request {
            PushRequest::LeaderAndIsr(request) => {
                if let Some(response) = self.exchange(connection, &request).await {
                    self.on_leader_and_isr(&request, &response);
                }
            }
            PushRequest::UpdateMetadata(request) => {
                if let Some(response) = self.exchange(connection, &request).await {
                    self.report(UpdateMetadataRequest::NAME, response.error_code);
                }
            }
            PushRequest::StopReplica { request, deletes } => {
                if let Some(response) = self.exchange(connection, &request).await {
                    self.on_stop_replica(deletes, &response);
                }
            }
        }
    }

    /// Sends a request until it is answered. None if it cannot be written at all.
    async fn exchange<R: Push>(&self, connection: &mut Option<NodeConnection>, request: &R) -> Option<R::Response> {
        let mut failures = 0;
        loop {
            match self.attempt(connection, request).await {
                Ok(response) => return Some(response),
                Err(ClientError::Encode(problem)) => {
                    error!(
                        broker_id = self.broker_id, api = R::NAME, %problem,
                        "[Controller] cannot encode a request to a broker"
                    );
                    return None;
                }
                Err(problem) => {
                    *connection = None;
                    if failures % FAILURES_PER_WARNING == 0 {
                        let (broker_id, address) = (self.broker_id, &self.address);
                        warn!(
                            broker_id, address, api = R::NAME, %problem,
                            "[Controller] metadata push failed, trying again"
                        );
                    }
                    failures += 1;
                    sleep(RETRY_PAUSE).await;
                }
            }
        }
    }

    async fn attempt<R: Push>(
        &self,
        connection: &mut Option<NodeConnection>,
        request: &R,
    ) -> Result<R::Response, ClientError> {
        let open = match connection {
            Some(open) => open,
            None => {
                let client_id = self.pusher.controller_id.to_string();
                let opened = NodeConnection::connect(&self.connector, &self.address, &client_id, self.request_timeout);
                connection.insert(opened.await?.meant_for(self.broker_id))
            }
        };
        let api_version = open.agree(R::KEY, R::VERSIONS, self.request_timeout).await?;
        open.call(api_version, &*request.in_version(api_version), self.request_timeout).await
    }

    /// A refusal of the whole request: the broker knows a newer controller, or is a newer incarnation than the one meant. Both
    /// reach the controller by ZooKeeper.
    fn report(&self, api: &str, error_code: i16) {
        if error_code != ErrorCode::NONE.0 {
            info!(
                broker_id = self.broker_id,
                api,
                error = ErrorCode(error_code).name(),
                "[Controller] a broker rejected a metadata push"
            );
        }
    }

    fn on_leader_and_isr(&self, request: &LeaderAndIsrRequest, response: &LeaderAndIsrResponse) {
        self.report(LeaderAndIsrRequest::NAME, response.error_code);
        // Before version 5 an answer names topics.
        let ids: BTreeMap<_, _> = match response.partition_errors.is_empty() {
            true => BTreeMap::new(),
            false => request.topic_states.iter().map(|topic| (topic.topic_name.clone(), topic.topic_id)).collect(),
        };
        let mut offline = Vec::new();
        let mut take = |topic_id: TopicId, partition_id, error_code| match ErrorCode(error_code) {
            // A resend finds its own leader epoch: noise.
            ErrorCode::NONE | ErrorCode::STALE_CONTROLLER_EPOCH => {}
            ErrorCode::KAFKA_STORAGE_ERROR => offline.push(TopicIdPartition { topic_id, partition_id }),
            refused => {
                let (broker_id, error) = (self.broker_id, refused.name());
                warn!(
                    broker_id, %topic_id, partition_id, error,
                    "[Controller] a broker rejected LeaderAndIsr for a partition"
                );
            }
        };
        for partition in &response.partition_errors {
            let Some(topic_id) = ids.get(&partition.topic_name) else { continue };
            take(*topic_id, partition.partition_index, partition.error_code);
        }
        for topic in &response.topics {
            topic.partition_errors.iter().for_each(|it| take(topic.topic_id, it.partition_index, it.error_code));
        }
        debug!(broker_id = self.broker_id, topics = request.topic_states.len(), "received a LeaderAndIsr response");
        if !offline.is_empty() {
            (self.events)(PushEvent::ReplicasOffline { broker_id: self.broker_id, replicas: offline });
        }
    }

    fn on_stop_replica(&self, deletes: Vec<(String, TopicIdPartition)>, response: &StopReplicaResponse) {
        self.report(StopReplicaRequest::NAME, response.error_code);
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
