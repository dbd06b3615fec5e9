//! The members of a share group, which accept, release and reject the records of one partition each. They report to [`crate::deliveries`].

use std::{sync::Arc, time::Duration};

use kedge_metadata_state::TopicId;
use kedge_protocol::messages::{
    AlterShareGroupOffsetsRequest, ShareAcknowledgeRequest, ShareFetchRequest,
    alter_share_group_offsets_request::{AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic},
    share_acknowledge_request::{AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch},
    share_fetch_request::{FetchPartition, FetchTopic},
};

use crate::{
    client::{Client, Leader},
    deliveries::{ACCEPT, DELIVERY_LIMIT, Delivery, LOCK, Session, verdict_for},
    groups::coordinator_of,
    load::places,
    oracle::Place,
    quorum::Agreed,
    witness::Witness,
};

const GROUP: &str = "queue";
pub(crate) const MEMBERS_PER_PARTITION: usize = 3;

pub(crate) fn properties() -> String {
    format!(
        "group.share.record.lock.duration.ms={0}\ngroup.share.min.record.lock.duration.ms={0}\n\
         group.share.delivery.count.limit={DELIVERY_LIMIT}\ngroup.share.max.delivery.count.limit={DELIVERY_LIMIT}\n\
         share.coordinator.state.topic.num.partitions=2\nshare.coordinator.write.timeout.ms=400\n\
         share.coordinator.snapshot.update.records.per.snapshot=8\nshare.coordinator.state.topic.prune.interval.ms=700\n",
        LOCK.as_millis()
    )
}

/// Lets the group begin at offset 0 of every partition.
pub(crate) async fn create(mut client: Client, witness: Arc<Witness>) {
    for place in places(false) {
        let partitions =
            vec![AlterShareGroupOffsetsRequestPartition { partition_index: place.partition, start_offset: 0 }];
        let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name: place.topic.to_owned(), partitions }];
        let request = AlterShareGroupOffsetsRequest { group_id: GROUP.to_owned(), topics };
        loop {
            if let Some(coordinator) = coordinator_of(&mut client, 0, GROUP).await
                && let Ok(answer) = client.ask(coordinator, 0, &request).await
                && answer.error_code == 0
                && answer.responses[0].partitions[0].error_code == 0
            {
                break;
            }
            client.pause(100).await;
        }
    }
    witness.ends();
}

pub(crate) struct Member {
    pub(crate) client: Client,
    pub(crate) witness: Arc<Witness>,
    pub(crate) agreed: Agreed,
    pub(crate) place: Place,
    pub(crate) number: usize,
}

impl Member {
    /// Opens one session after the other, for ever. It stays with a leader until that fails, as a client does that misses metadata.
    pub(crate) async fn work(mut self) {
        for count in 0..usize::MAX {
            if let Some(leader) = self.client.leader(self.place).await {
                self.run_session((self.number, count), leader, None).await;
            }
            self.client.forget_leader(self.place);
            self.client.pause(100).await;
        }
    }

    /// The topic's ID and the partition's leader epoch, as the controller has them now.
    fn truth(&self) -> (TopicId, i32) {
        let image = self.agreed.cluster.image();
        let topic = image.topics.get(self.place.topic).expect("it was created");
        (topic.topic_id, topic.partitions[&self.place.partition].leader_epoch)
    }

    /// Works until something fails. `pace` is the time between two fetches, if that is not left to chance.
    pub(crate) async fn run_session(
        &mut self,
        session: Session,
        (leader, leader_epoch): Leader,
        pace: Option<Duration>,
    ) -> Option<()> {
        let (place, witness, topic_id) = (self.place, self.witness.clone(), self.truth().0);
        // With an ID for each session, no request of an earlier one can arrive in it.
        let (group_id, member_id) = (Some(GROUP.to_owned()), Some(format!("{place}-{}-{}", session.0, session.1)));
        let mut connection = self.client.connect(leader).await.ok()?;
        let mut epochs = 0..;
        loop {
            let partitions = vec![FetchPartition { partition_index: place.partition, ..Default::default() }];
            let fetch = ShareFetchRequest {
                group_id: group_id.clone(),
                member_id: member_id.clone(),
                share_session_epoch: epochs.next()?,
                max_wait_ms: 100,
                min_bytes: 1,
                max_records: 24,
                batch_size: 24,
                share_acquire_mode: (self.number % 2) as i8,
                topics: vec![FetchTopic { topic_id, partitions }],
                ..Default::default()
            };
            let sent_at = witness.now();
            witness.report(|oracle| oracle.deliveries.fetch_sent(place));
            let answer = connection.call(2, &fetch, PATIENCE).await.ok()?;
            witness.report(|oracle| oracle.deliveries.fetch_answered(place));
            (answer.error_code == 0).then_some(())?;
            witness.check(|oracle| oracle.deliveries.session_is_open(session, place));
            let partition = answer.responses.into_iter().flat_map(|topic| topic.partitions).next().unwrap_or_default();
            (partition.error_code == 0).then_some(())?;
            let leader_epoch = (self.truth().1 == leader_epoch).then_some(leader_epoch);
            let mut batches = Vec::new();
            for acquired in partition.acquired_records {
                for offset in acquired.first_offset..=acquired.last_offset {
                    let count = acquired.delivery_count;
                    let delivery = Delivery { session, leader_epoch, count, sent_at, received_at: witness.now() };
                    witness.check(|oracle| oracle.deliveries.delivered(place, offset, delivery));
                    let acknowledge_types = vec![verdict_for(offset, count)];
                    batches.push(AcknowledgementBatch { first_offset: offset, last_offset: offset, acknowledge_types });
                }
            }
            // Now and then a member is so slow that its locks expire.
            let is_slow = !witness.is_calm() && self.client.random.one_in(12);
            match pace {
                Some(pace) => tokio::time::sleep(pace).await,
                None => self.client.pause(if is_slow { 2 * LOCK.as_millis() as usize } else { 40 }).await,
            }
            if batches.is_empty() {
                continue;
            }
            let verdicts = Vec::from_iter(batches.iter().map(|batch| (batch.first_offset, batch.acknowledge_types[0])));
            witness.report(|oracle| oracle.deliveries.acknowledgement_sent(session, place, &verdicts));
            let partitions =
                vec![AcknowledgePartition { partition_index: place.partition, acknowledgement_batches: batches }];
            let request = ShareAcknowledgeRequest {
                group_id: group_id.clone(),
                member_id: member_id.clone(),
                share_session_epoch: epochs.next()?,
                topics: vec![AcknowledgeTopic { topic_id, partitions }],
                ..Default::default()
            };
            let answer = connection.call(2, &request, PATIENCE).await.ok().filter(|answer| answer.error_code == 0)?;
            witness.check(|oracle| oracle.deliveries.session_is_open(session, place));
            match answer.responses[0].partitions[0].error_code {
                0 => {
                    let now = witness.now();
                    for (offset, _) in verdicts.iter().filter(|(_, verdict)| *verdict == ACCEPT) {
                        witness.report(|oracle| oracle.deliveries.accepted(place, *offset, now));
                    }
                }
                code => witness.tell(format_args!("an acknowledgement for {place} meets {code}")),
            }
        }
    }
}

/// Longer than any pause of a broker, so that a former leader gets to answer.
const PATIENCE: Duration = Duration::from_secs(4);
