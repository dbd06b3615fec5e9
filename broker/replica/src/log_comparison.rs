//! Sends the comparisons of this broker's candidates to the controller, until each of them leads or another replica is elected. The
//! replicas that stand for election send theirs until their partition has a leader.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use kedge_metadata_state::TopicIdPartition;
use kedge_net::blocking::may_block;
use kedge_protocol::ErrorCode;
use tokio::time::{Instant, sleep_until};
use tracing::warn;

use crate::{
    Partition,
    context::ReplicaContext,
    isr::FindPartition,
    link::{Comparison, LinkError, SenderLog, Verdict},
};

/// The shortest and the longest pause before a comparison without news is sent again.
const RETRY_FIRST: Duration = Duration::from_millis(50);
const RETRY_MAX: Duration = Duration::from_secs(1);
const COMPARISONS_PER_REQUEST_MAX: usize = 10_000;

/// Runs until it is dropped.
pub(crate) async fn run(context: Arc<ReplicaContext>, find: FindPartition) {
    let mut waiting: BTreeSet<TopicIdPartition> = BTreeSet::new();
    let mut backoff = RETRY_FIRST;
    let mut retry_at = Instant::now();
    loop {
        let due: Vec<TopicIdPartition> = tokio::select! {
            biased;
            () = sleep_until(retry_at), if !waiting.is_empty() => {
                backoff = RETRY_MAX.min(backoff * 2);
                std::mem::take(&mut waiting).into_iter().collect()
            }
            queued = context.comparison_queue.next() => {
                backoff = RETRY_FIRST;
                queued
            }
        };
        let was_idle = waiting.is_empty();
        let with_comparison = |partition: Arc<Partition>| partition.comparison().map(|it| (partition, it));
        let candidates: Vec<_> = due.into_iter().filter_map(&*find).filter_map(with_comparison).collect();
        for candidates in candidates.chunks(COMPARISONS_PER_REQUEST_MAX) {
            waiting.extend(compare(&context, candidates).await);
        }
        let next = Instant::now() + backoff;
        retry_at = if was_idle { next } else { retry_at.min(next) };
    }
}

/// Sends one request, and returns the partitions that were not told to lead.
async fn compare(context: &ReplicaContext, candidates: &[(Arc<Partition>, Comparison)]) -> Vec<TopicIdPartition> {
    let linked = context.link.load();
    let comparisons = candidates.iter().map(|(_, comparison)| comparison.clone()).collect();
    let elected = || candidates.iter().filter(|(partition, _)| partition.is_candidate());
    let verdicts = match context.link.unless_replaced(&linked, linked.link.compare_logs(comparisons)).await {
        Ok(verdicts) => verdicts,
        Err(LinkError::Refused(ErrorCode::UNSUPPORTED_VERSION)) => {
            let partitions = elected().filter(|(_, it)| it.sender_log == SenderLog::InDoubt).count();
            if partitions > 0 {
                warn!(
                    partitions,
                    "the active controller cannot compare logs, so this broker leads partitions of which it may have lost records"
                );
            }
            vec![Verdict::Lead; candidates.len()]
        }
        Err(error) => {
            let partitions = elected().count();
            if partitions > 0 {
                warn!(partitions, %error, "these partitions are not served until the controller has compared their logs");
            }
            Vec::new()
        }
    };
    may_block(|| {
        for ((partition, comparison), verdict) in candidates.iter().zip(verdicts) {
            partition.take_verdict(comparison, verdict);
        }
    });
    candidates
        .iter()
        .filter(|(partition, _)| partition.awaits_election())
        .map(|(partition, _)| partition.id())
        .collect()
}
