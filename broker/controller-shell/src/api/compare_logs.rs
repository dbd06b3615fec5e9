//! CompareLogs, a private API between a Kedge broker and the active controller: its encoding and its handler.

use kedge_controller::log_comparison::{self, Comparison, LogEnd, SenderLog, Verdict};
use kedge_metadata_state::{BrokerId, TopicIdPartition};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
    rights::COMPARE_LOGS_API,
};
use kedge_protocol::{
    ErrorCode, private_api,
    wire::{Body, Decoder, Encoder},
};

use crate::runtime::ControllerHandle;

const LEAD: i8 = 1;
const WAIT_FOR: i8 = 2;
const CHANGED: i8 = 3;

/// Version 1 says what the sender knows of its log. Version 0 is that of Kedge 0.2.0, which a rolling upgrade meets.
pub const VERSIONS: std::ops::RangeInclusive<i16> = 0..=1;

/// Asks whether a broker may lead partitions of which it may have lost records.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CompareLogsRequest {
    /// The elected leader, or a replica that stands for election.
    pub broker_id: BrokerId,
    /// Its partitions.
    pub comparisons: Vec<Comparison>,
}

/// The controller's answer.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CompareLogsResponse {
    /// For the whole request.
    pub error_code: i16,
    /// In the order of the request.
    pub verdicts: Vec<Verdict>,
}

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
    let decided = controller.decide(move |context, soft| {
        log_comparison::compare_logs(context, &mut soft.waits, request.broker_id, &request.comparisons)
    });
    match decided.await {
        Ok(verdicts) => CompareLogsResponse { error_code: ErrorCode::NONE.0, verdicts }.into(),
        Err(error) => refused(error.error_code()),
    }
}

impl Body for CompareLogsRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.broker_id);
        let comparisons = Vec::from_iter(self.comparisons.iter().map(|comparison| (version, comparison)));
        out.array(false, "Comparisons", &comparisons, |out, (version, comparison)| {
            out.uuid(comparison.at.topic_id);
            out.i32(comparison.at.partition_id);
            out.i32(comparison.leader_epoch);
            out.i32(comparison.partition_epoch);
            out.i64(comparison.waited_ms);
            match (version, comparison.sender_log) {
                (0, SenderLog::InDoubt) => out.i64(comparison.timeout_ms),
                // In this version, only a timeout keeps the controller from waiting for stopped brokers.
                (0, _) => out.i64(comparison.timeout_ms.min(log_comparison::ACTIVE_REPLICA_WAIT_MS)),
                (_, sender_log) => {
                    out.i64(comparison.timeout_ms);
                    out.i8(sender_log as i8);
                }
            }
            out.array(false, "LogEnds", &Vec::from_iter(&comparison.log_ends), |out, (broker_id, end)| {
                out.i32(*broker_id);
                out.i32(end.last_epoch);
                out.i64(end.end_offset);
            });
        });
    }

    fn read(version: i16, input: &mut Decoder) -> CompareLogsRequest {
        let sender_log = |input: &mut Decoder| {
            let code = (version >= 1).then(|| input.i8());
            let known =
                [SenderLog::ProbablyComplete, SenderLog::Complete].into_iter().find(|it| Some(*it as i8) == code);
            known.unwrap_or(SenderLog::InDoubt)
        };
        let log_end = |input: &mut Decoder| (input.i32(), LogEnd { last_epoch: input.i32(), end_offset: input.i64() });
        let comparison = |input: &mut Decoder| Comparison {
            at: TopicIdPartition { topic_id: input.uuid(), partition_id: input.i32() },
            leader_epoch: input.i32(),
            partition_epoch: input.i32(),
            waited_ms: input.i64(),
            timeout_ms: input.i64(),
            sender_log: sender_log(input),
            log_ends: input.array(false, "LogEnds", log_end).into_iter().collect(),
        };
        CompareLogsRequest { broker_id: input.i32(), comparisons: input.array(false, "Comparisons", comparison) }
    }
}

impl Body for CompareLogsResponse {
    fn write(&self, _: i16, out: &mut Encoder) {
        out.i16(self.error_code);
        out.array(false, "Verdicts", &Vec::from_iter(&self.verdicts), |out, verdict| {
            let (kind, awaited): (i8, &[BrokerId]) = match verdict {
                Verdict::Lead => (LEAD, &[]),
                Verdict::WaitFor(awaited) => (WAIT_FOR, awaited),
                Verdict::Changed => (CHANGED, &[]),
            };
            out.i8(kind);
            out.array(false, "Awaited", awaited, Encoder::i32);
        });
    }

    fn read(_: i16, input: &mut Decoder) -> CompareLogsResponse {
        let verdict = |input: &mut Decoder| match (input.i8(), input.array(false, "Awaited", Decoder::i32)) {
            (LEAD, _) => Verdict::Lead,
            (WAIT_FOR, awaited) => Verdict::WaitFor(awaited),
            _ => Verdict::Changed,
        };
        CompareLogsResponse { error_code: input.i16(), verdicts: input.array(false, "Verdicts", verdict) }
    }
}

private_api!(COMPARE_LOGS_API, CompareLogsRequest, CompareLogsResponse, *VERSIONS.end());

#[cfg(test)]
mod tests {
    use kedge_protocol::{Message, Uuid};

    use super::*;

    fn round_trip<M: Message>(message: &M) -> M {
        let mut out = Encoder::new();
        message.encode(1, &mut out).unwrap();
        M::decode(1, &mut Decoder::new(out.into_bytes())).unwrap()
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
        let request = CompareLogsRequest { broker_id: 5, comparisons: (0..10_000).map(comparison).collect() };
        assert_eq!(round_trip(&request), request);
    }

    #[test]
    fn every_verdict_is_read_as_it_was_written() {
        let verdicts = vec![Verdict::Lead, Verdict::WaitFor(vec![2, 3]), Verdict::Changed];
        let response = CompareLogsResponse { error_code: 41, verdicts };
        assert_eq!(round_trip(&response), response);
    }
}
