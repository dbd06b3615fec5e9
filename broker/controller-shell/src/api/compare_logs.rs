//! CompareLogs, a private API between a Kedge broker and the active controller: its handler, and the conversions between its
//! messages and the controller's types.

use kedge_controller::log_comparison::{self, Comparison, LogEnd, SenderLog, Verdict};
use kedge_metadata_state::{BrokerId, TopicIdPartition};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    private_messages::{CompareLogsRequest, CompareLogsResponse, PartitionComparison, PartitionVerdict, ReplicaLogEnd},
};

use crate::runtime::ControllerHandle;

const LEAD: i8 = 1;
const WAIT_FOR: i8 = 2;
const CHANGED: i8 = 3;

/// Version 1 says what the sender knows of its log. Version 0 is that of Kedge 0.2.0, which a rolling upgrade meets.
pub const VERSIONS: std::ops::RangeInclusive<i16> = 0..=1;

/// Decides, and commits the resulting elections.
pub async fn compare_logs(
    controller: ControllerHandle,
    context: RequestContext,
    request: CompareLogsRequest,
) -> Answer<CompareLogsResponse> {
    let refused = |error: ErrorCode| CompareLogsResponse { error_code: error.0, verdicts: Vec::new() }.into();
    if !context.authorize(Operation::ClusterAction, Resource::Cluster) {
        return refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let (broker_id, comparisons) = (request.broker_id, comparisons_of(request));
    let decided = controller
        .decide(move |context, soft| log_comparison::compare_logs(context, &mut soft.waits, broker_id, &comparisons));
    match decided.await {
        Ok(verdicts) => response(&verdicts).into(),
        Err(error) => refused(error.error_code()),
    }
}

/// The request of a broker, for a controller that serves this version.
pub fn request(broker_id: BrokerId, comparisons: &[Comparison], version: i16) -> CompareLogsRequest {
    let log_end = |(broker_id, end): (&BrokerId, &LogEnd)| ReplicaLogEnd {
        broker_id: *broker_id,
        last_epoch: end.last_epoch,
        end_offset: end.end_offset,
    };
    let comparisons = comparisons.iter().map(|comparison| PartitionComparison {
        topic_id: comparison.at.topic_id,
        partition_index: comparison.at.partition_id,
        leader_epoch: comparison.leader_epoch,
        partition_epoch: comparison.partition_epoch,
        waited_ms: comparison.waited_ms,
        timeout_ms: timeout_in_version(comparison, version),
        sender_log: comparison.sender_log as i8,
        log_ends: comparison.log_ends.iter().map(log_end).collect(),
    });
    CompareLogsRequest { broker_id, comparisons: comparisons.collect() }
}

/// Version 0 cannot say that the sender's log is not in doubt, so the controller would wait for stopped brokers. Only a short timeout keeps
/// it from doing so.
fn timeout_in_version(comparison: &Comparison, version: i16) -> i64 {
    match version == 0 && comparison.sender_log != SenderLog::InDoubt {
        true => comparison.timeout_ms.min(log_comparison::ACTIVE_REPLICA_WAIT_MS),
        false => comparison.timeout_ms,
    }
}

/// What a request asks. A `SenderLog` that is unknown or absent is in doubt, which makes the controller wait for the most replicas.
pub fn comparisons_of(request: CompareLogsRequest) -> Vec<Comparison> {
    let log_end = |ReplicaLogEnd { broker_id, last_epoch, end_offset }| (broker_id, LogEnd { last_epoch, end_offset });
    let sender_log = |code: i8| {
        let known = [SenderLog::ProbablyComplete, SenderLog::Complete].into_iter().find(|it| *it as i8 == code);
        known.unwrap_or(SenderLog::InDoubt)
    };
    let comparisons = request.comparisons.into_iter().map(|partition| Comparison {
        at: TopicIdPartition { topic_id: partition.topic_id, partition_id: partition.partition_index },
        leader_epoch: partition.leader_epoch,
        partition_epoch: partition.partition_epoch,
        waited_ms: partition.waited_ms,
        timeout_ms: partition.timeout_ms,
        sender_log: sender_log(partition.sender_log),
        log_ends: partition.log_ends.into_iter().map(log_end).collect(),
    });
    comparisons.collect()
}

/// The response with these verdicts.
pub fn response(verdicts: &[Verdict]) -> CompareLogsResponse {
    let verdicts = verdicts.iter().map(|verdict| match verdict {
        Verdict::Lead => PartitionVerdict { kind: LEAD, awaited: Vec::new() },
        Verdict::WaitFor(awaited) => PartitionVerdict { kind: WAIT_FOR, awaited: awaited.clone() },
        Verdict::Changed => PartitionVerdict { kind: CHANGED, awaited: Vec::new() },
    });
    CompareLogsResponse { error_code: ErrorCode::NONE.0, verdicts: verdicts.collect() }
}

/// The verdicts of a response. An unknown one is read as [`Verdict::Changed`], with which the broker does not lead.
pub fn verdicts_of(response: CompareLogsResponse) -> Vec<Verdict> {
    let verdicts = response.verdicts.into_iter().map(|verdict| match verdict.kind {
        LEAD => Verdict::Lead,
        WAIT_FOR => Verdict::WaitFor(verdict.awaited),
        _ => Verdict::Changed,
    });
    verdicts.collect()
}

#[cfg(test)]
mod tests {
    use kedge_protocol::{Message, Uuid};

    use super::*;

    fn round_trip<M: Message>(message: &M) -> M {
        M::from_bytes(1, message.to_bytes(1).unwrap()).unwrap()
    }

    #[test]
    fn ten_thousand_partitions_fit_the_memory_limit_of_a_request() {
        let comparison = |partition_id| Comparison {
            at: TopicIdPartition { topic_id: Uuid::from_bytes([7; 16]), partition_id },
            leader_epoch: 1,
            partition_epoch: 2,
            waited_ms: 3,
            timeout_ms: 4,
            sender_log: SenderLog::Complete,
            log_ends: [(5, LogEnd { last_epoch: 6, end_offset: 7 })].into(),
        };
        let comparisons: Vec<_> = (0..10_000).map(comparison).collect();
        let read = round_trip(&request(5, &comparisons, 1));
        assert_eq!((read.broker_id, comparisons_of(read)), (5, comparisons));
    }

    #[test]
    fn every_verdict_is_read_as_it_was_written() {
        let verdicts = vec![Verdict::Lead, Verdict::WaitFor(vec![2, 3]), Verdict::Changed];
        let read = round_trip(&CompareLogsResponse { error_code: 41, ..response(&verdicts) });
        assert_eq!((read.error_code, verdicts_of(read)), (41, verdicts));
    }
}
