//! AlterPartitionReassignments and ListPartitionReassignments (KIP-455).
//!
//! During a reassignment, a partition's replicas are its target, in that order, and then those to be removed. The
//! reassignment is complete when the whole target is in the ISR, and the change that brings this about also ends it, in
//! the same record (`partition_change`).
//!
//! Every request is relative to the *origin*: the replicas from before the reassignment began. A second request
//! therefore drops what the first was adding, and a cancellation returns to the origin, as under Kafka's ZooKeeper
//! controller. Its KRaft controller takes the partly filled replicas of the first request for old ones, and a
//! cancellation keeps them.
//!
//! The tools of Kafka 0.11 to 2.3 write their request to `/admin/reassign_partitions`, and wait until it is removed
//! from there. The image has that znode's content, and [`scan`] serves it. An AlterPartitionReassignments request
//! removes its partitions from the znode.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kedge_metadata_state::{
    BrokerId, ErrorCode, Image, PartitionId, Record, SidecarRecord, TopicIdPartition, Touched,
    image::{PartitionImage, TopicImage},
    records::PartitionChangeRecord,
    sidecar::ReassignmentRequest,
};

use crate::{
    ApiError, ApiResult, Context, Decision, DecisionUnit, Election, Subject,
    assignment::StoppedBrokers,
    cluster_view::is_deletion_queued,
    configs::is_unclean_leader_election_enabled,
    cordon::check_not_cordoned,
    limits,
    partition_change::PartitionChange,
    zookeeper_limits::{self, AssignmentSizes},
};

/// AlterPartitionReassignments (key 45, versions 0–1).
#[derive(Clone, Debug, PartialEq)]
pub struct AlterPartitionReassignmentsRequest {
    /// The reassignments, by topic.
    pub topics: Vec<ReassignableTopic>,
    /// Whether a partition may end with another number of replicas.
    pub allow_replication_factor_change: bool,
}

/// A topic's reassignments.
#[derive(Clone, Debug, PartialEq)]
pub struct ReassignableTopic {
    /// Its name.
    pub name: String,
    /// Partitions and their target replicas, the preferred leader first. None cancels the reassignment in progress.
    pub partitions: Vec<(PartitionId, Option<Vec<BrokerId>>)>,
}

/// One partition of the response, in the order of the request.
#[derive(Clone, Debug, PartialEq)]
pub struct AlterPartitionReassignmentResult {
    /// The topic's name.
    pub topic_name: String,
    /// The partition's index.
    pub partition_id: PartitionId,
    /// Taken, or why not.
    pub result: ApiResult<()>,
}

/// ListPartitionReassignments (key 46, version 0).
#[derive(Clone, Debug, PartialEq)]
pub struct ListPartitionReassignmentsRequest {
    /// Partitions by topic name; none = all.
    pub partitions: Option<Vec<(String, Vec<PartitionId>)>>,
}

/// A partition that moves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OngoingReassignment {
    /// The topic's name.
    pub topic_name: String,
    /// The partition's index.
    pub partition_id: PartitionId,
    /// All replicas that it has meanwhile.
    pub replicas: Vec<BrokerId>,
    /// Those it did not have before.
    pub adding_replicas: Vec<BrokerId>,
    /// Those it will not have afterwards.
    pub removing_replicas: Vec<BrokerId>,
}

/// Changes by partition; none where there is nothing to change.
type Changes = BTreeMap<TopicIdPartition, Option<PartitionChangeRecord>>;

/// Starts, replaces and cancels moves: a result per partition.
pub fn alter_partition_reassignments(
    context: &mut Context<'_>,
    request: &AlterPartitionReassignmentsRequest,
) -> Decision<Vec<AlterPartitionReassignmentResult>> {
    let mut changes = Changes::new();
    let mut sizes = AssignmentSizes::default();
    let mut ordered = BTreeSet::new();
    let mut response = Vec::new();
    for topic in &request.topics {
        for (partition_id, replicas) in &topic.partitions {
            let result = find(context.image, &topic.name, *partition_id).and_then(|found| {
                let change = reassign(context, found, replicas.as_deref(), StoppedBrokers::Rejected)?;
                if let Some(replicas) = replicas.as_ref().filter(|_| !request.allow_replication_factor_change) {
                    check_replication_factor(found.2, replicas)?;
                }
                if let Some(change) = change.as_ref().filter(|_| zookeeper_limits::apply_to(context.image)) {
                    sizes.add(found.1, found.2, change)?;
                }
                // If a partition is named twice, the last entry counts, as it would in two requests.
                changes.insert(found.0, change);
                ordered.insert((topic.name.as_str(), *partition_id));
                Ok(())
            });
            response.push(AlterPartitionReassignmentResult {
                topic_name: topic.name.clone(),
                partition_id: *partition_id,
                result,
            });
        }
    }
    // This unit comes first, so that the next controller does not find the older request in the znode beside the newer
    // one.
    let is_open = |it: &ReassignmentRequest| !ordered.contains(&(it.topic.as_str(), it.partition));
    let mut units: Vec<DecisionUnit> = requests_left(context.image, is_open).into_iter().collect();
    units.extend(topic_units(changes));
    Decision { units, response }
}

/// As in Kafka, the replication factor of a moving partition is that of its target.
fn check_replication_factor(partition: &PartitionImage, replicas: &[BrokerId]) -> ApiResult<()> {
    let (present, wanted) = (partition.target().len(), replicas.len());
    if present == wanted {
        return Ok(());
    }
    let why = format!("The replication factor would change from {present} to {wanted}.");
    Err(ApiError::new(ErrorCode::INVALID_REPLICATION_FACTOR, why))
}

/// One unit for each topic, so that its znode is written once.
fn topic_units(changes: Changes) -> Vec<DecisionUnit> {
    let records: Vec<PartitionChangeRecord> = changes.into_values().flatten().collect();
    let by_topic = records.chunk_by(|one, next| one.topic_id == next.topic_id);
    by_topic
        .flat_map(|records| records.chunks(limits::RECORDS_PER_BATCH_MAX))
        .map(|records| DecisionUnit::new(Subject::Topic(records[0].topic_id), records.iter().cloned()))
        .collect()
}

/// Takes out of `/admin/reassign_partitions` what is no longer open; none if all of it is.
fn requests_left(image: &Image, is_open: impl Fn(&ReassignmentRequest) -> bool) -> Option<DecisionUnit> {
    let requests = &image.sidecar.reassignment_requests;
    let partitions: Vec<_> = requests.iter().filter(|request| is_open(request)).cloned().collect();
    (partitions.len() < requests.len()).then(|| DecisionUnit {
        subject: Subject::Cluster,
        records: vec![Record::Sidecar(SidecarRecord::ReassignmentRequests { partitions })],
    })
}

type FoundPartition<'a> = (TopicIdPartition, &'a Arc<TopicImage>, &'a Arc<PartitionImage>);

fn find<'a>(image: &'a Image, topic_name: &str, partition_id: PartitionId) -> ApiResult<FoundPartition<'a>> {
    let unknown = |why| ApiError::new(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, why);
    let topic = image.topics.get(topic_name).filter(|topic| !is_deletion_queued(image, &topic.topic_id));
    let topic = topic.ok_or_else(|| unknown(format!("Unable to find a topic named {topic_name}.")))?;
    let partition = topic.partitions.get(&partition_id);
    let partition =
        partition.ok_or_else(|| unknown(format!("Unable to find partition {topic_name}:{partition_id}.")))?;
    Ok((TopicIdPartition { topic_id: topic.topic_id, partition_id }, topic, partition))
}

/// The change that gives a partition these replicas, or its origin; none if it has them.
fn reassign(
    context: &Context<'_>,
    (at, topic, partition): FoundPartition<'_>,
    replicas: Option<&[BrokerId]>,
    stopped_brokers: StoppedBrokers,
) -> ApiResult<Option<PartitionChangeRecord>> {
    let image = context.image;
    let origin = partition.origin();
    let target = match replicas {
        Some(replicas) => {
            validate(image, replicas, &origin, stopped_brokers)?;
            replicas
        }
        None if partition.is_moving() => &origin,
        None => {
            let why = "No partition reassignment is in progress.";
            return Err(ApiError::new(ErrorCode::NO_REASSIGNMENT_IN_PROGRESS, why));
        }
    };
    let change = PartitionChange::new(image, at, partition).reassign(target);
    let stays = |member: &BrokerId| target.contains(member) || origin.contains(member);
    // Without an ISR, the controller learns only when a broker returns whether it has crashed, so any of these may have the only copy.
    let keeps_candidates =
        !partition.isr.is_empty() || partition.elr.iter().chain(&partition.last_known_elr).all(stays);
    if keeps_candidates && partition.electable().iter().any(stays) {
        return Ok(change.build());
    }
    // Only replicas that the earlier request was adding have all the records.
    let can_lead = |replica: &BrokerId| image.cluster.is_active(*replica);
    if is_unclean_leader_election_enabled(image, context.settings, &topic.name) && target.iter().any(can_lead) {
        return Ok(change.election(Election::Unclean).build());
    }
    let why = format!(
        "Unable to revert partition assignment for {}:{} because it would require an unclean leader election.",
        topic.name, at.partition_id
    );
    Err(ApiError::new(ErrorCode::INVALID_REPLICA_ASSIGNMENT, why))
}

/// A target is not empty and names no broker twice. On KRaft, all of its brokers must be registered. On ZooKeeper, the brokers that the
/// partition does not have yet must be running, unless stopped brokers are accepted.
fn validate(image: &Image, target: &[BrokerId], origin: &[BrokerId], stopped_brokers: StoppedBrokers) -> ApiResult<()> {
    let invalid = |why: String| Err(ApiError::new(ErrorCode::INVALID_REPLICA_ASSIGNMENT, why));
    if target.is_empty() {
        return invalid("The manual partition assignment includes an empty replica list.".to_owned());
    }
    let mut seen = BTreeSet::new();
    for broker_id in target {
        let is_known = match image.dialect.unregister_on_loss {
            true => origin.contains(broker_id) || image.cluster.is_active(*broker_id),
            false => image.cluster.brokers.contains_key(broker_id),
        };
        if !is_known && !stopped_brokers.admit(image, *broker_id) {
            return invalid(format!(
                "The manual partition assignment includes broker {broker_id}, but no such broker is registered."
            ));
        }
        // Unlike in Kafka, a cordoned broker may keep its replica, so that several of them can be emptied one by one.
        if !origin.contains(broker_id) {
            check_not_cordoned(image, *broker_id)?;
        }
        if !seen.insert(broker_id) {
            return invalid(format!("The manual partition assignment includes the broker {broker_id} more than once."));
        }
    }
    Ok(())
}

/// The partitions that move, of those asked for. What is unknown or does not move is left out.
pub fn list_partition_reassignments(
    context: &mut Context<'_>,
    request: &ListPartitionReassignmentsRequest,
) -> Decision<Vec<OngoingReassignment>> {
    let image = context.image;
    let ongoing = |topic: &TopicImage, partition_id: PartitionId, partition: &PartitionImage| OngoingReassignment {
        topic_name: topic.name.clone(),
        partition_id,
        replicas: partition.replicas.clone(),
        adding_replicas: partition.adding_replicas.clone(),
        removing_replicas: partition.removing_replicas.clone(),
    };
    let found = match &request.partitions {
        None => image.topics.moving().map(|(at, topic, it)| ongoing(topic, at.partition_id, it)).collect(),
        Some(topics) => {
            let named =
                topics.iter().filter_map(|(name, partition_ids)| Some((image.topics.get(name)?, partition_ids)));
            named
                .flat_map(|(topic, partition_ids)| partition_ids.iter().map(move |partition_id| (topic, *partition_id)))
                .filter_map(|(topic, partition_id)| {
                    let partition = topic.partitions.get(&partition_id).filter(|partition| partition.is_moving())?;
                    Some(ongoing(topic, partition_id, partition))
                })
                .collect()
        }
    };
    Decision::unchanged(found)
}

/// Whether a change needs [`scan`]. It does if it has left a complete reassignment open, as an unclean election
/// can, or a leader that writes its ISR directly to ZooKeeper. It also does if `/admin/reassign_partitions` has a
/// request that is not in progress.
pub fn needs_scan(image: &Image, touched: &Touched) -> bool {
    let partition = |at: &TopicIdPartition| image.topics.partition(&at.topic_id, at.partition_id);
    touched.partitions.iter().filter_map(partition).any(|partition| has_arrived(partition))
        || !image.sidecar.reassignment_requests.iter().all(|request| is_under_way(image, request))
}

fn has_arrived(partition: &PartitionImage) -> bool {
    partition.is_moving() && partition.target().iter().all(|replica| partition.isr.contains(replica))
}

fn is_under_way(image: &Image, request: &ReassignmentRequest) -> bool {
    let found = find(image, &request.topic, request.partition);
    found.is_ok_and(|(_, _, partition)| partition.is_moving() && partition.target() == request.replicas)
}

/// What a look at the moves found.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ReassignmentScan {
    /// There is more to do than one pass does.
    pub is_unfinished: bool,
    /// Requests of old tools that are refused, and why.
    pub refused: Vec<(ReassignmentRequest, ApiError)>,
}

/// Ends the reassignments that are complete but still open, starts those in `/admin/reassign_partitions`, and removes
/// the finished and the rejected ones from that znode. It is called when a controller becomes active, and whenever
/// [`needs_scan`] is true.
pub fn scan(context: &mut Context<'_>) -> Decision<ReassignmentScan> {
    let image = context.image;
    let arrived = image
        .topics
        .moving()
        .filter(|(at, _, partition)| has_arrived(partition) && !is_deletion_queued(image, &at.topic_id))
        .filter_map(|(at, _, partition)| Some((at, Some(PartitionChange::new(image, at, partition).build()?))));
    let mut changes: Changes = arrived.take(limits::ELECTIONS_PER_PASS_MAX).collect();
    let mut look =
        ReassignmentScan { is_unfinished: changes.len() == limits::ELECTIONS_PER_PASS_MAX, refused: Vec::new() };
    let mut closed = BTreeSet::new();
    for request in image.sidecar.reassignment_requests.iter().filter(|request| !is_under_way(image, request)) {
        let change = find(image, &request.topic, request.partition).and_then(|found| {
            Ok((found.0, reassign(context, found, Some(&request.replicas), StoppedBrokers::Accepted)?))
        });
        match change {
            Ok((_, None)) => _ = closed.insert((&request.topic, request.partition)),
            Ok((at, change)) => _ = changes.insert(at, change),
            Err(error) => {
                closed.insert((&request.topic, request.partition));
                look.refused.push((request.clone(), error));
            }
        }
    }
    let mut units = topic_units(changes);
    units.extend(requests_left(image, |request| !closed.contains(&(&request.topic, request.partition))));
    Decision { units, response: look }
}
