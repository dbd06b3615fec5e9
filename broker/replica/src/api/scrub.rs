//! Scrub, Kedge's private API (`kedge_protocol::scrub`).

use std::{collections::BTreeSet, ops::RangeInclusive};

use kedge_metadata_state::{Image, TopicIdPartition};
use kedge_net::{
    blocking::{may_block, may_take_long},
    context::{Operation, RequestContext, Resource},
};
use kedge_protocol::{
    ErrorCode,
    scrub::{Action, DamagedRange, ReplicaStatus, ScrubRequest, ScrubResponse, Selection},
};

use crate::ReplicaManager;

/// Served versions.
pub const VERSIONS: RangeInclusive<i16> = 0..=0;
/// A response lists at most this many damaged parts of a replica.
const RANGES_MAX: usize = 100;

/// The handler.
pub fn scrub(replicas: &ReplicaManager, context: &RequestContext, request: &ScrubRequest) -> ScrubResponse {
    if !is_authorized(context, request) {
        return ScrubResponse { error_code: ErrorCode::CLUSTER_AUTHORIZATION_FAILED.0, ..Default::default() };
    }
    let image = replicas.context.image();
    let ids = selected(replicas, &image, &request.selections);
    let unfit =
        if request.action() == Action::CanLead { may_block(|| replicas.unfit_replicas()) } else { BTreeSet::new() };
    let status = |id: &TopicIdPartition| {
        let status = act(replicas, &image, *id, request)?;
        Some(ReplicaStatus { is_offline: status.is_offline || unfit.contains(id), ..status })
    };
    let statuses = may_take_long(ids.len(), || ids.iter().filter_map(status).collect());
    ScrubResponse {
        error_code: ErrorCode::NONE.0,
        process_id: replicas.context.scrubber.process_id,
        replicas: statuses,
    }
}

/// A broker may do all but remove records.
fn is_authorized(context: &RequestContext, request: &ScrubRequest) -> bool {
    let is_broker = || context.would_authorize(Operation::ClusterAction, Resource::Cluster);
    let operation = match request.action() {
        Action::AcceptLoss => Operation::Alter,
        _ if request.former_replica().is_some() || is_broker() => Operation::ClusterAction,
        Action::Describe | Action::CanLead => Operation::Describe,
        Action::Start | Action::Repair => Operation::Alter,
    };
    context.authorize(operation, Resource::Cluster)
}

fn selected(replicas: &ReplicaManager, image: &Image, selections: &[Selection]) -> BTreeSet<TopicIdPartition> {
    let hosted = replicas.hosted.read();
    if selections.is_empty() {
        return hosted.keys().copied().collect();
    }
    let ranges: BTreeSet<(TopicIdPartition, TopicIdPartition)> = selections
        .iter()
        .filter_map(|selection| {
            let topic_id = image.topics.get(&selection.topic)?.topic_id;
            let at = |partition_id| TopicIdPartition { topic_id, partition_id };
            Some((at(selection.partition().unwrap_or(0)), at(selection.partition().unwrap_or(i32::MAX))))
        })
        .collect();
    ranges.into_iter().flat_map(|(first, last)| hosted.range(first..=last).map(|(id, _)| *id)).collect()
}

/// Carries the request out for one replica. None if its topic has just been deleted.
fn act(
    replicas: &ReplicaManager,
    image: &Image,
    id: TopicIdPartition,
    request: &ScrubRequest,
) -> Option<ReplicaStatus> {
    let topic = image.topics.by_id.get(&id.topic_id)?.name.clone();
    let named = ReplicaStatus { topic, partition: id.partition_id, ..Default::default() };
    let Ok(partition) = replicas.find(id) else { return Some(ReplicaStatus { is_offline: true, ..named }) };
    let scrubber = &replicas.context.scrubber;
    let log = partition.log();
    if let Some(broker_id) = request.former_replica() {
        scrubber.note_former_replica(id, broker_id);
    }
    match request.action() {
        Action::Describe | Action::CanLead => {}
        Action::Start => scrubber.request_scrub(id),
        Action::Repair => scrubber.repair_now(id, &log, Vec::new()),
        Action::AcceptLoss => scrubber.repair_now(id, &log, log.damage()),
    }
    // In this order, a scrub that counts as done has marked what it found, and a repair that has removed the damage is complete.
    let scrub = scrubber.progress(id);
    let damage = log.damage();
    let progress = scrubber.progress(id);
    let ranges = damage.into_iter().take(RANGES_MAX).map(|damage| DamagedRange {
        start_offset: damage.offsets.start,
        end_offset: damage.offsets.end,
        problem: match log.recovery_may_give_up(&damage) {
            true => format!(
                "{}. Recovery waits for it: accepting the loss removes offsets {} to {}",
                damage.problem,
                damage.offsets.start,
                log.log_end_offset() - 1
            ),
            false => damage.problem,
        },
    });
    let size_bytes = log.size_bytes();
    let unscrubbed_bytes = scrub.is_pending().then(|| size_bytes.saturating_sub(scrub.scrubbed_bytes) as i64);
    Some(ReplicaStatus {
        size_bytes: size_bytes as i64,
        pending_bytes: unscrubbed_bytes.unwrap_or(if progress.is_replacing { 0 } else { -1 }),
        was_scrubbed: scrub.answered > 0,
        corrections: progress.corrections as i64,
        repairs: progress.repairs as i64,
        damage: ranges.collect(),
        repair_failure: scrubber.repair_failure(id),
        ..named
    })
}
