//! A leader asks the coordinator whether a partition belongs to a transaction, before it takes its first records. With
//! `transaction.version` 2, it has the partition added instead (KIP-890).

use std::time::Duration;

use kedge_metadata_state::TopicIdPartition;
use kedge_net::client::ClientError;
use kedge_protocol::{
    ErrorCode,
    messages::{
        AddPartitionsToTxnRequest,
        add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction},
    },
};
use kedge_replica::Guard;
use tokio::time::sleep;

use super::{Call, Partitions, Reply, TransactionCoordinator, markers::leader_of};
use crate::{
    internal_topics::{TRANSACTION_STATE_TOPIC, partition_of},
    machine::{Producer, TransactionVersion},
};

/// A coordinator normally answers from memory. If it takes longer than this, the producer is told to retry.
const ANSWERED_WITHIN: Duration = Duration::from_secs(5);
/// The pauses between the attempts to add a partition, while an Apache Kafka coordinator ends the previous transaction. The
/// producer's own retry would come later, and send the records again.
const PAUSES_MS: [u64; 5] = [2, 5, 10, 20, 60];

/// A batch of a transaction that is to be appended here.
#[derive(Clone, Copy, Debug)]
pub struct Offered<'a> {
    /// Its topic.
    pub topic: &'a str,
    /// Its partition.
    pub id: TopicIdPartition,
    /// Its first sequence.
    pub sequence: i32,
}

impl TransactionCoordinator {
    /// For each batch its guard, or why it may not be appended: TRANSACTION_ABORTABLE if the transaction does not have the partition,
    /// COORDINATOR_NOT_AVAILABLE if it is worth another try.
    pub async fn admit(
        &self,
        transactional_id: &str,
        producer: Producer,
        offered: &[Offered<'_>],
        version: TransactionVersion,
    ) -> Vec<Result<Option<Guard>, ErrorCode>> {
        // A marker in `__transaction_state` would end Apache Kafka's load of it.
        let adds = version == TransactionVersion::V2 && offered.iter().all(|it| it.topic != TRANSACTION_STATE_TOPIC);
        let mut guards: Vec<_> =
            offered.iter().map(|it| self.markers.replicas.guard(it.id, producer, it.sequence, adds)).collect();
        let (to_verify, asked): (Vec<_>, Vec<(&str, i32)>) = (guards.iter_mut().zip(offered))
            .filter(|(guard, _)| matches!(guard, Ok(Some(Guard::ToVerify(_)))))
            .map(|(guard, offered)| (guard, (offered.topic, offered.id.partition_id)))
            .unzip();
        if asked.is_empty() {
            return guards;
        }
        let mut pauses_ms = PAUSES_MS.into_iter().filter(|_| adds);
        let verdicts = loop {
            let answer = self.ask(transactional_id, producer, &asked, adds).await;
            let verdicts = answer.unwrap_or_else(|error| vec![error; asked.len()]);
            match pauses_ms.next().filter(|_| verdicts.contains(&ErrorCode::CONCURRENT_TRANSACTIONS)) {
                Some(pause_ms) => sleep(Duration::from_millis(pause_ms)).await,
                None => break verdicts,
            }
        };
        for (guard, verdict) in to_verify.into_iter().zip(verdicts) {
            *guard = Err(match verdict {
                ErrorCode::NONE => continue,
                ErrorCode::PRODUCER_FENCED => ErrorCode::INVALID_PRODUCER_EPOCH,
                ErrorCode::CLUSTER_AUTHORIZATION_FAILED => ErrorCode::INVALID_TXN_STATE,
                ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
                | ErrorCode::NOT_COORDINATOR
                // The coordinator does not know one of the partitions yet.
                | ErrorCode::OPERATION_NOT_ATTEMPTED
                | ErrorCode::CONCURRENT_TRANSACTIONS => ErrorCode::COORDINATOR_NOT_AVAILABLE,
                other => other,
            });
        }
        guards
    }

    async fn add(
        &self,
        transactional_id: &str,
        producer: Producer,
        asked: &[(&str, i32)],
    ) -> Result<Vec<ErrorCode>, ErrorCode> {
        let mut partitions = Partitions::new();
        for (topic, partition) in asked {
            partitions.entry((*topic).to_owned()).or_default().insert(*partition);
        }
        match self.call(transactional_id, Call::Add(producer, partitions, TransactionVersion::V2)).await {
            Reply::Refused(error) => Err(error),
            _ => Ok(vec![ErrorCode::NONE; asked.len()]),
        }
    }

    /// What the coordinator, wherever it is, says of each partition.
    async fn ask(
        &self,
        transactional_id: &str,
        producer: Producer,
        asked: &[(&str, i32)],
        adds: bool,
    ) -> Result<Vec<ErrorCode>, ErrorCode> {
        const LATER: ErrorCode = ErrorCode::COORDINATOR_NOT_AVAILABLE;
        let image = self.markers.image.load().image;
        let partitions_count = image.topics.get(TRANSACTION_STATE_TOPIC).ok_or(LATER)?.partitions.len() as i32;
        let coordinator = leader_of(&image, TRANSACTION_STATE_TOPIC, partition_of(transactional_id, partitions_count))
            .ok_or(LATER)?;
        if coordinator == self.markers.broker_id {
            return match adds {
                true => self.add(transactional_id, producer, asked).await,
                false => self.verify(transactional_id, producer, asked).await,
            };
        }
        let topics = asked.chunk_by(|left, right| left.0 == right.0).map(|run| AddPartitionsToTxnTopic {
            name: run[0].0.to_owned(),
            partitions: run.iter().map(|(_, partition)| *partition).collect(),
        });
        let transaction = AddPartitionsToTxnTransaction {
            transactional_id: transactional_id.to_owned(),
            producer_id: producer.0,
            producer_epoch: producer.1,
            verify_only: !adds,
            topics: topics.collect(),
        };
        let request = AddPartitionsToTxnRequest { transactions: vec![transaction], ..Default::default() };
        let answer = match self
            .coordinators
            .call(&image, coordinator, 4..=5, &request, self.markers.timeout.min(ANSWERED_WITHIN))
            .await
        {
            Ok(answer) if answer.error_code == ErrorCode::NONE.0 => answer,
            Ok(answer) => return Err(ErrorCode(answer.error_code)),
            // A coordinator before Kafka 3.6 cannot verify, and leaders of that version append without verification
            // too.
            Err(ClientError::NotServed { .. }) if !adds => return Ok(vec![ErrorCode::NONE; asked.len()]),
            Err(_) => return Err(LATER),
        };
        let mut verdicts = std::collections::BTreeMap::new();
        for topic in answer.results_by_transaction.iter().flat_map(|transaction| &transaction.topic_results) {
            let partitions = topic.results_by_partition.iter();
            verdicts.extend(
                partitions.map(|it| ((topic.name.as_str(), it.partition_index), ErrorCode(it.partition_error_code))),
            );
        }
        Ok(asked.iter().map(|partition| verdicts.get(partition).copied().unwrap_or(LATER)).collect())
    }
}
