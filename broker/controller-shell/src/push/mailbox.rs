//! What waits for one broker: requests in order, or one marker that says "everything" when they are too many. The
//! [parent module](super) explains why that is safe.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use kedge_metadata_state::{Image, TopicId, TopicIdPartition, image::BrokerRegistration};
use kedge_metadata_store::PushProgress;
use kedge_protocol::messages::{
    StopReplicaRequest, UpdateMetadataRequest,
    stop_replica_request::{StopReplicaPartitionState, StopReplicaTopicState},
    update_metadata_request::UpdateMetadataTopicState,
};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use super::plan::{LEADER_DURING_DELETE, PushRequest, Pusher, Resync, TYPE_UNKNOWN};

/// Requests that may wait for a broker.
pub const QUEUED_REQUESTS_MAX: usize = 256;
/// Partition states in all waiting requests together.
pub const QUEUED_STATES_MAX: usize = 200_000;

/// What waits for one broker.
#[derive(Debug)]
pub struct Mailbox {
    inbox: Mutex<Inbox>,
    posted: Notify,
}

#[derive(Debug)]
struct Inbox {
    /// The metadata after the last posted request. It changes together with the queue, so that no request which follows the marker
    /// is older than the image that the marker stands for.
    image: Arc<Image>,
    requests: VecDeque<PushRequest>,
    states: usize,
    /// Requests were given up: the broker is to be sent everything, and this.
    missed: Option<Missed>,
    /// Mail was taken, and has not been accepted yet.
    is_sending: bool,
    has_caught_up: bool,
    failure: Option<String>,
    /// Outlasts later requests, which need not name the same partitions.
    partition_failure: Option<String>,
}

/// What the present image no longer shows of requests that were given up.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Missed {
    /// Deletion marks by topic id.
    marks: BTreeMap<TopicId, UpdateMetadataTopicState>,
    /// Replicas to delete.
    deletes: BTreeMap<TopicIdPartition, (String, StopReplicaPartitionState)>,
}

/// The next thing to do for a broker.
#[derive(Debug, PartialEq)]
pub enum Mail {
    /// Send this.
    Request(PushRequest),
    /// Send everything in this image, and what was missed beyond it.
    Everything(Missed, Arc<Image>),
}

impl Mailbox {
    /// An empty mailbox of a broker that has accepted nothing yet.
    pub fn new(image: Arc<Image>) -> Mailbox {
        let inbox = Inbox {
            image,
            requests: VecDeque::new(),
            states: 0,
            missed: None,
            is_sending: false,
            has_caught_up: false,
            failure: None,
            partition_failure: None,
        };
        Mailbox { inbox: Mutex::new(inbox), posted: Notify::new() }
    }

    /// Adds the requests that lead to this image, in order. Too many become the marker.
    pub fn post(&self, requests: Vec<PushRequest>, image: &Arc<Image>) {
        let mut inbox = self.lock();
        inbox.image = image.clone();
        if requests.is_empty() {
            return;
        }
        for request in requests {
            match &mut inbox.missed {
                Some(missed) => missed.keep(request),
                None => {
                    inbox.states += states(&request);
                    inbox.requests.push_back(request);
                }
            }
        }
        if inbox.requests.len() > QUEUED_REQUESTS_MAX || inbox.states > QUEUED_STATES_MAX {
            inbox.give_up();
        }
        drop(inbox);
        self.posted.notify_one();
    }

    /// Has the broker sent everything, whatever waits.
    pub fn post_everything(&self) {
        self.lock().give_up();
        self.posted.notify_one();
    }

    /// The next thing to do; waits for one. One caller at a time.
    pub async fn next(&self) -> Mail {
        loop {
            if let Some(mail) = self.take() {
                return mail;
            }
            self.posted.notified().await;
        }
    }

    /// Records why a request failed. The reason is kept until the mail that is being sent has been accepted.
    pub fn failed(&self, reason: String) {
        self.lock().failure = Some(reason);
    }

    /// Records why the broker has rejected single partitions, or that it has accepted all of its partitions.
    pub fn set_partition_failure(&self, reason: Option<String>) {
        self.lock().partition_failure = reason;
    }

    /// The broker has accepted the mail that was taken last.
    pub fn accepted(&self) {
        let mut inbox = self.lock();
        inbox.is_sending = false;
        inbox.failure = None;
        inbox.has_caught_up = true;
    }

    /// How far the broker is.
    pub fn progress(&self) -> PushProgress {
        let inbox = self.lock();
        let failure = inbox.failure.clone().or_else(|| inbox.partition_failure.clone());
        PushProgress {
            has_caught_up: inbox.has_caught_up,
            is_up_to_date: inbox.has_caught_up && !inbox.is_sending && inbox.is_empty() && failure.is_none(),
            failure,
        }
    }

    fn take(&self) -> Option<Mail> {
        let mut inbox = self.lock();
        let mail = match inbox.missed.take() {
            Some(missed) => Mail::Everything(missed, inbox.image.clone()),
            None => {
                let request = inbox.requests.pop_front()?;
                inbox.states -= states(&request);
                Mail::Request(request)
            }
        };
        inbox.is_sending = true;
        Some(mail)
    }

    fn lock(&self) -> MutexGuard<'_, Inbox> {
        self.inbox.lock()
    }
}

impl Inbox {
    fn is_empty(&self) -> bool {
        self.requests.is_empty() && self.missed.is_none()
    }

    fn give_up(&mut self) {
        let missed = self.missed.get_or_insert_default();
        self.requests.drain(..).for_each(|request| missed.keep(request));
        self.states = 0;
    }
}

fn states(request: &PushRequest) -> usize {
    match request {
        PushRequest::LeaderAndIsr(request) => {
            request.topic_states.iter().map(|topic| topic.partition_states.len()).sum()
        }
        PushRequest::UpdateMetadata(request) => {
            request.topic_states.iter().map(|topic| topic.partition_states.len()).sum()
        }
        PushRequest::StopReplica { request, .. } => {
            request.topic_states.iter().map(|topic| topic.partition_states.len()).sum()
        }
    }
}

impl Missed {
    fn keep(&mut self, request: PushRequest) {
        match request {
            PushRequest::LeaderAndIsr(_) => {}
            PushRequest::UpdateMetadata(request) => {
                for topic in request.topic_states {
                    if topic.partition_states.iter().all(|state| state.leader == LEADER_DURING_DELETE) {
                        self.marks.insert(topic.topic_id, topic);
                    }
                }
            }
            PushRequest::StopReplica { request, deletes } => {
                let mut ids: BTreeMap<(String, i32), TopicIdPartition> =
                    deletes.into_iter().map(|(topic_name, at)| ((topic_name, at.partition_id), at)).collect();
                for topic in request.topic_states {
                    for state in topic.partition_states {
                        if let Some(at) = ids.remove(&(topic.topic_name.clone(), state.partition_index)) {
                            self.deletes.insert(at, (topic.topic_name.clone(), state));
                        }
                    }
                }
            }
        }
    }

    /// The requests that bring the broker to this image. The missed deletions go first, because StopReplica names a topic without its ID:
    /// after the image, they would also delete a new topic of the same name.
    pub fn requests(self, pusher: &Arc<Pusher>, image: &Arc<Image>, broker: &BrokerRegistration) -> Vec<PushRequest> {
        let mut requests = Resync::new(pusher.clone(), image.clone()).requests(broker.broker_id);
        let is_replica = |at: &TopicIdPartition| {
            let partition = image.topics.partition(&at.topic_id, at.partition_id);
            partition.is_some_and(|partition| partition.replicas.contains(&broker.broker_id))
        };
        // A replica that has since been assigned to this broker again must not be deleted. If its topic is being deleted, the resync
        // has a StopReplica for it anyway.
        let deletes: Vec<_> = self.deletes.into_iter().filter(|(at, _)| !is_replica(at)).collect();
        let mut first = Vec::new();
        let marks: Vec<_> = self.marks.into_values().collect();
        if !marks.is_empty() {
            let Some(PushRequest::UpdateMetadata(with_brokers)) = requests.first() else {
                unreachable!("a resync begins with the broker list");
            };
            let request =
                UpdateMetadataRequest { r#type: TYPE_UNKNOWN, topic_states: marks.into(), ..with_brokers.clone() };
            first.push(PushRequest::UpdateMetadata(request));
        }
        if !deletes.is_empty() {
            let mut topics: BTreeMap<String, Vec<StopReplicaPartitionState>> = BTreeMap::new();
            let mut names = Vec::new();
            for (at, (topic_name, state)) in deletes {
                topics.entry(topic_name.clone()).or_default().push(state);
                names.push((topic_name, at));
            }
            let topic_states = topics
                .into_iter()
                .map(|(topic_name, partition_states)| StopReplicaTopicState { topic_name, partition_states });
            let request = StopReplicaRequest {
                controller_id: pusher.controller_id,
                is_kraft_controller: pusher.is_kraft_controller,
                controller_epoch: pusher.controller_epoch,
                broker_epoch: broker.broker_epoch,
                topic_states: topic_states.collect(),
                ..Default::default()
            };
            first.push(PushRequest::StopReplica { request, deletes: names });
        }
        first.append(&mut requests);
        first
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{Dialect, Uuid};
    use kedge_protocol::messages::update_metadata_request::UpdateMetadataPartitionState;

    use super::*;

    fn told(topic_id: Uuid, leader: i32) -> PushRequest {
        let state = UpdateMetadataPartitionState { leader, ..Default::default() };
        let topic =
            UpdateMetadataTopicState { topic_name: "t".to_owned(), topic_id, partition_states: vec![state].into() };
        PushRequest::UpdateMetadata(UpdateMetadataRequest { topic_states: vec![topic].into(), ..Default::default() })
    }

    #[tokio::test]
    async fn requests_come_in_order_until_there_are_too_many() {
        let image = Arc::new(Image::empty(Dialect::ZOOKEEPER));
        let mailbox = Mailbox::new(image.clone());
        mailbox.post(vec![told(Uuid::ONE, 1), told(Uuid::ONE, 2)], &image);
        assert_eq!(mailbox.next().await, Mail::Request(told(Uuid::ONE, 1)));
        assert_eq!(mailbox.next().await, Mail::Request(told(Uuid::ONE, 2)));
        assert_eq!(mailbox.take(), None);

        mailbox.post(vec![told(Uuid::ONE, LEADER_DURING_DELETE)], &image);
        mailbox.post(vec![told(Uuid::ZERO, 1); QUEUED_REQUESTS_MAX], &image);
        mailbox.post(vec![told(Uuid::ZERO, LEADER_DURING_DELETE)], &image);
        let Some(Mail::Everything(missed, _)) = mailbox.take() else { panic!("no marker") };
        assert_eq!(missed.marks.keys().copied().collect::<Vec<_>>(), [Uuid::ZERO, Uuid::ONE], "deletions are kept");
        assert_eq!(mailbox.take(), None, "the marker stands for all of it");

        mailbox.post(vec![told(Uuid::ONE, 3)], &image);
        assert_eq!(mailbox.take(), Some(Mail::Request(told(Uuid::ONE, 3))));
    }

    #[test]
    fn a_broker_is_up_to_date_only_when_it_has_accepted_everything() {
        let image = Arc::new(Image::empty(Dialect::ZOOKEEPER));
        let mailbox = Mailbox::new(image.clone());
        assert_eq!(mailbox.progress(), PushProgress::default());
        mailbox.accepted();
        assert!(mailbox.progress().is_up_to_date);
        mailbox.post(vec![told(Uuid::ONE, 1)], &image);
        assert!(!mailbox.progress().is_up_to_date);
        mailbox.take().unwrap();
        mailbox.failed("refused".to_owned());
        let failure = Some("refused".to_owned());
        assert_eq!(mailbox.progress(), PushProgress { has_caught_up: true, is_up_to_date: false, failure });
        mailbox.accepted();
        assert_eq!(mailbox.progress(), PushProgress { has_caught_up: true, is_up_to_date: true, failure: None });
    }
}
