//! Transactional producers: they commit, abort, die in the middle, and send records after the end. Those with
//! `transaction.version` 2 also have their EndTxn requests delivered again, in the middle of the next transaction.

use std::{collections::BTreeMap, sync::Arc};

use kedge_protocol::{
    ApiKey, ErrorCode, Request,
    batch::BatchBuilder,
    messages::{
        AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest, OffsetFetchRequest,
        TxnOffsetCommitRequest,
        add_partitions_to_txn_request::AddPartitionsToTxnTopic,
        offset_fetch_request::OffsetFetchRequestTopic,
        txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic},
    },
};

use crate::{
    client::Client,
    groups::{PLACE, coordinator_of},
    ledger::Fate,
    load::{PRODUCE_VERSION, Topic, produce_request, send_request},
    oracle::Place,
    site::BEGINNING_MS,
    witness::Witness,
    world::How,
};

/// The second has no leader while its only broker is away, and coordinators go on meanwhile.
pub(crate) const TOPICS: [Topic; 2] = [
    Topic { name: "debits", partitions: 3, replicas: 3, min_insync_replicas: 2, is_unclean: false },
    Topic { name: "credits", partitions: 3, replicas: 1, min_insync_replicas: 1, is_unclean: false },
];
/// For runs in which a broker loses data, which a single replica cannot survive.
pub(crate) const REPLICATED_TOPICS: [Topic; 2] =
    [Topic { ..TOPICS[0] }, Topic { replicas: 3, min_insync_replicas: 2, ..TOPICS[1] }];
pub(crate) const PRODUCERS: i32 = 4;
const TIMEOUT_MS: i32 = 2_000;
/// Key types of FindCoordinator.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;

/// What no client tries again after. Each means here that the transaction was aborted for its age.
const FENCED: [ErrorCode; 2] = [ErrorCode::PRODUCER_FENCED, ErrorCode::INVALID_PRODUCER_EPOCH];
/// What Java's client and librdkafka try again after.
const RETRIED: [ErrorCode; 11] = [
    ErrorCode::KAFKA_STORAGE_ERROR,
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::REQUEST_TIMED_OUT,
    ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode::COORDINATOR_NOT_AVAILABLE,
    ErrorCode::NOT_COORDINATOR,
    ErrorCode::NOT_ENOUGH_REPLICAS,
    ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND,
    ErrorCode::CONCURRENT_TRANSACTIONS,
    ErrorCode::UNSTABLE_OFFSET_COMMIT,
];

struct Producer {
    client: Client,
    witness: Arc<Witness>,
    id: String,
    places: Vec<Place>,
    coordinators: BTreeMap<i8, i32>,
    producer_id: i64,
    producer_epoch: i16,
    sequences: BTreeMap<Place, i32>,
    has_version_2: bool,
    has_late_requests: bool,
    last_end: Option<EndTxnRequest>,
}

/// One transaction after the other. After anything but an orderly end it starts again, as a new process would.
pub(crate) async fn produce(client: Client, witness: Arc<Witness>, index: i32, how: How) {
    let place = |topic: usize, partition: i32| Place { topic: TOPICS[topic].name, partition: partition % 3 };
    let places = vec![place(0, index), place(index as usize % 2, index + 1)];
    let (id, coordinators, sequences) = (format!("teller-{index}"), BTreeMap::new(), BTreeMap::new());
    let has_version_2 = how.has_kafka_4 && index % 2 == 0;
    let has_late_requests = how.has_late_requests || has_version_2;
    let mut producer = Producer {
        client,
        witness,
        id,
        places,
        coordinators,
        producer_id: -1,
        producer_epoch: -1,
        sequences,
        has_version_2,
        has_late_requests,
        last_end: None,
    };
    let mut goes_on = false;
    for number in 0.. {
        goes_on = (goes_on || producer.init().await.is_some()) && producer.transact(number).await.is_some();
        if producer.witness.is_calm() {
            break;
        }
        if producer.client.random.one_in(2) {
            producer.check_offset().await;
        }
    }
    producer.check_offset().await;
    producer.witness.ends();
}

impl Producer {
    /// Whether a call is over, and went well.
    async fn is_over(&mut self, what: impl std::fmt::Display, code: Option<ErrorCode>) -> Option<bool> {
        match code {
            Some(ErrorCode::NONE) => return Some(true),
            Some(code) if FENCED.contains(&code) => self.witness.tell(format_args!("{} is fenced", self.id)),
            // With version 2, that is the answer to a commit after the timeout.
            Some(ErrorCode::INVALID_TXN_STATE)
                if self.has_version_2 && what.to_string() == ApiKey::END_TXN.to_string() =>
            {
                self.witness.tell(format_args!("{} is fenced", self.id));
            }
            Some(code) if !RETRIED.contains(&code) => self.witness.fail(format!("{} hears {code} of {what}", self.id)),
            _ => {
                self.client.pause(40).await;
                return None;
            }
        }
        Some(false)
    }

    /// Asks a coordinator until it says yes or no.
    async fn call<R: Request>(
        &mut self,
        key_type: i8,
        api_version: i16,
        request: &R,
        code: fn(&R::Response) -> i16,
    ) -> Option<R::Response> {
        loop {
            let coordinator = match self.coordinators.remove(&key_type) {
                Some(known) => Some(known),
                None => coordinator_of(&mut self.client, key_type, &self.id).await,
            };
            let answer = match coordinator {
                Some(coordinator) => self.client.ask(coordinator, api_version, request).await.ok(),
                None => None,
            };
            let code = answer.as_ref().map(|answer| ErrorCode(code(answer)));
            if let Some(is_done) = self.is_over(R::KEY, code).await {
                self.coordinators.extend(coordinator.map(|coordinator| (key_type, coordinator)));
                return answer.filter(|_| is_done);
            }
        }
    }

    async fn init(&mut self) -> Option<()> {
        let request = InitProducerIdRequest {
            transactional_id: Some(self.id.clone()),
            transaction_timeout_ms: TIMEOUT_MS,
            ..Default::default()
        };
        let answer = self.call(TRANSACTION, 4, &request, |answer| answer.error_code).await?;
        (self.producer_id, self.producer_epoch) = (answer.producer_id, answer.producer_epoch);
        self.sequences.clear();
        Some(())
    }

    async fn send(&mut self, place: Place, value: &str) -> Option<ErrorCode> {
        let sequence = *self.sequences.entry(place).or_default();
        let mut batch = BatchBuilder::new(0).producer(self.producer_id, self.producer_epoch, sequence).transactional();
        batch.append(BEGINNING_MS, None, Some(value.as_bytes()), &[]);
        let request = produce_request(place, Some(&self.id), -1, &batch.build());
        let api_version = if self.has_version_2 { 12 } else { PRODUCE_VERSION };
        let sent = send_request(&mut self.client, place, api_version, &request).await;
        self.sequences.insert(place, sequence + i32::from(sent.is_ok()));
        sent.map_or_else(|code| code, |_| Some(ErrorCode::NONE))
    }

    /// None if the producer has to start again.
    async fn transact(&mut self, number: i64) -> Option<()> {
        let (name, places, witness) = ((self.id.clone(), number), self.places.clone(), self.witness.clone());
        let note = |fate| witness.report(|oracle| oracle.ledger.note(&name, &places, fate));
        note(Fate::Aborted);
        let (id, producer_id, producer_epoch) = (self.id.clone(), self.producer_id, self.producer_epoch);
        let topic =
            |place: &Place| AddPartitionsToTxnTopic { name: place.topic.to_owned(), partitions: vec![place.partition] };
        let add = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: id.clone(),
            v3_and_below_producer_id: producer_id,
            v3_and_below_producer_epoch: producer_epoch,
            v3_and_below_topics: places.iter().map(topic).collect(),
            ..Default::default()
        };
        if !self.has_version_2 {
            self.call(TRANSACTION, 3, &add, |answer| {
                answer.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
            })
            .await?;
        }
        for place in &places {
            loop {
                let code = self.send(*place, &format!("{id}:{number}")).await;
                if let Some(is_done) = self.is_over(place, code).await {
                    is_done.then_some(())?;
                    break;
                }
            }
        }
        self.commit_offset(number).await?;
        self.repeat_last_end().await;
        if self.client.random.one_in(10) {
            self.witness.tell(format_args!("{id} dies in a transaction"));
            return None;
        }
        let committed = !self.client.random.one_in(3);
        note(if committed { Fate::Unknown } else { Fate::Aborted });
        let end = EndTxnRequest { transactional_id: id.clone(), producer_id, producer_epoch, committed };
        let ended = self.call(TRANSACTION, self.version_of_end(), &end, |answer| answer.error_code).await?;
        self.last_end = self.has_late_requests.then_some(end);
        note(if committed { Fate::Committed } else { Fate::Aborted });
        self.witness.tell(format_args!("{id}:{number} is {}", if committed { "committed" } else { "aborted" }));
        if !committed && self.client.random.one_in(3) {
            // A request that was long on its way.
            self.client.pause(100).await;
            let code = self.send(places[0], &format!("{id}:late")).await;
            self.witness.tell(format_args!("a late record of {id} meets {code:?}"));
            return None;
        }
        if self.has_version_2 {
            (self.producer_id, self.producer_epoch) = (ended.producer_id, ended.producer_epoch);
            self.sequences.clear();
        }
        Some(())
    }

    /// That of EndTxn and TxnOffsetCommit.
    fn version_of_end(&self) -> i16 {
        if self.has_version_2 { 5 } else { 3 }
    }

    /// Delivers a copy of the previous transaction's EndTxn. The producer does not see the response.
    async fn repeat_last_end(&mut self) {
        if let (Some(end), Some(coordinator)) = (self.last_end.take(), self.coordinators.get(&TRANSACTION).copied()) {
            let answer = self.client.ask(coordinator, self.version_of_end(), &end).await;
            let code = answer.ok().map(|answer| ErrorCode(answer.error_code));
            self.witness.tell(format_args!("a late EndTxn meets {code:?}"));
        }
    }

    async fn commit_offset(&mut self, committed_offset: i64) -> Option<()> {
        let (id, producer_id, producer_epoch) = (self.id.clone(), self.producer_id, self.producer_epoch);
        // As clients do: looking for the group's coordinator has its topic created.
        while !self.coordinators.contains_key(&GROUP) {
            self.client.pause(10).await;
            self.coordinators
                .extend(coordinator_of(&mut self.client, GROUP, &id).await.map(|coordinator| (GROUP, coordinator)));
        }
        let add =
            AddOffsetsToTxnRequest { transactional_id: id.clone(), producer_id, producer_epoch, group_id: id.clone() };
        if !self.has_version_2 {
            self.call(TRANSACTION, 3, &add, |answer| answer.error_code).await?;
        }
        let partition = TxnOffsetCommitRequestPartition {
            partition_index: PLACE.partition,
            committed_offset,
            ..Default::default()
        };
        let commit = TxnOffsetCommitRequest {
            transactional_id: id.clone(),
            group_id: id,
            producer_id,
            producer_epoch,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: PLACE.topic.to_owned(),
                partitions: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        };
        self.call(GROUP, self.version_of_end(), &commit, |answer| answer.topics[0].partitions[0].error_code)
            .await
            .map(drop)
    }

    /// Asks as a consumer that takes the partition over.
    async fn check_offset(&mut self) {
        let topic = OffsetFetchRequestTopic { name: PLACE.topic.to_owned(), partition_indexes: vec![PLACE.partition] };
        let request = OffsetFetchRequest {
            group_id: self.id.clone(),
            topics: Some(vec![topic].into()),
            require_stable: true,
            ..Default::default()
        };
        let answer = self
            .call(GROUP, 7, &request, |answer| {
                answer.topics.first().map_or(answer.error_code, |it| it.partitions[0].error_code)
            })
            .await;
        if let Some(answer) = answer {
            let offset = answer.topics[0].partitions[0].committed_offset;
            self.witness.check(|oracle| oracle.ledger.fetched(&self.id, offset, self.coordinators[&GROUP]));
        }
    }
}
