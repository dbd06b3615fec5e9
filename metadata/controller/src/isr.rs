//! AlterPartition: a leader changes its partition's ISR (KIP-497, KIP-704, KIP-903).
//!
//! This is how a follower joins an ISR, so it has to keep the invariant of [`crate::election`]: every member was given
//! every committed record. Only the leader knows how far a follower has fetched. The controller takes its word, and
//! checks that the word is still current. A request can be delayed for any time, and three epochs rule out what may
//! have happened meanwhile.
//!
//! The *leader epoch* shows that the sender still leads. Without that check, a deposed leader could shrink the ISR to
//! itself, and commit records that the new leader never sees.
//!
//! The *partition epoch* shows that the request builds on the stored ISR. Suppose that a request to add B is delayed,
//! that its retry succeeds, and that the leader later drops B and commits more records. The first request would then
//! bring B back without them.
//!
//! The *broker epoch* of each member shows that the process which fetched is still the registered one (`is_eligible`).
//! Otherwise B could catch up, lose its disk, register again, and join with an empty log because of a request that was
//! made for its former process. This check is possible only in KRaft mode, and only if the follower's fetch carried its
//! epoch. A Kedge broker that slips through still knows that its log may be incomplete, and does not lead without a
//! [comparison](crate::log_comparison).
//!
//! A request for the ISR that is stored already succeeds even with an older partition epoch, so a leader can repeat a
//! request whose response was lost. `tests/it/isr.rs` tests the rejections.

use std::collections::BTreeSet;

use kedge_metadata_state::{
    Authority, BrokerEpoch, BrokerId, ErrorCode, Image, PartitionId, TopicId, TopicIdPartition,
    image::{LeaderRecoveryState, PartitionImage, TopicImage, topics::NO_LEADER_CHANGE},
    records::PartitionChangeRecord,
};

use crate::{
    ApiResult, Context, Decision, cluster_view::registration_of_epoch, election::partition_unit,
    partition_change::PartitionChange,
};

/// AlterPartition (key 56, versions 0–3).
#[derive(Clone, Debug, PartialEq)]
pub struct AlterPartitionRequest {
    /// Who leads.
    pub broker_id: BrokerId,
    /// Its broker epoch.
    pub broker_epoch: i64,
    /// The changes.
    pub topics: Vec<AlterPartitionTopic>,
}

/// A topic's changes.
#[derive(Clone, Debug, PartialEq)]
pub struct AlterPartitionTopic {
    /// Which topic.
    pub topic: TopicReference,
    /// Its changes.
    pub partitions: Vec<AlterPartitionChange>,
}

/// How a request names a topic.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TopicReference {
    /// By id: versions 2 and up.
    Id(TopicId),
    /// By name: versions 0 and 1, which also know fewer error codes.
    Name(String),
}

/// One partition's change.
#[derive(Clone, Debug, PartialEq)]
pub struct AlterPartitionChange {
    /// The partition's index.
    pub partition_id: PartitionId,
    /// The leader epoch the leader believes in.
    pub leader_epoch: i32,
    /// The ISR to be, with each member's broker epoch as the leader knows it; −1 where it does not.
    pub new_isr: Vec<(BrokerId, i64)>,
    /// Recovering from an unclean election, or not.
    pub leader_recovery_state: LeaderRecoveryState,
    /// The partition epoch this change builds upon.
    pub partition_epoch: i32,
}

/// One partition of the response.
#[derive(Clone, Debug, PartialEq)]
pub struct AlterPartitionResult {
    /// The topic as the request named it.
    pub topic: TopicReference,
    /// The partition's index.
    pub partition_id: PartitionId,
    /// The state after the change, or why it is refused.
    pub result: Result<PartitionState, ErrorCode>,
}

/// What a leader learns of its partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionState {
    /// The leader.
    pub leader: BrokerId,
    /// Its leader epoch.
    pub leader_epoch: i32,
    /// The ISR.
    pub isr: Vec<BrokerId>,
    /// Recovering or not.
    pub leader_recovery_state: LeaderRecoveryState,
    /// The partition epoch to build the next change upon.
    pub partition_epoch: i32,
}

/// Changes ISRs at the request of their leader. Each partition has its own result. Only a stale broker epoch of the
/// sender fails the whole request.
pub fn alter_partition(
    context: &mut Context<'_>,
    request: &AlterPartitionRequest,
) -> Decision<ApiResult<Vec<AlterPartitionResult>>> {
    let image = context.image;
    if let Err(error) = registration_of_epoch(image, request.broker_id, request.broker_epoch) {
        return Decision::unchanged(Err(error));
    }
    let mut units = Vec::new();
    let mut results = Vec::new();
    let mut seen = BTreeSet::new();
    for asked in &request.topics {
        for change in &asked.partitions {
            let result = resolve(image, &asked.topic).and_then(|topic| {
                let at = TopicIdPartition { topic_id: topic.topic_id, partition_id: change.partition_id };
                if !seen.insert(at) {
                    return Err(ErrorCode::INVALID_REQUEST);
                }
                let altered = alter_one(context, request.broker_id, topic, &asked.topic, change)?;
                if let Some(record) = altered.record {
                    units.push(partition_unit(at, record));
                }
                altered.state
            });
            results.push(AlterPartitionResult {
                topic: asked.topic.clone(),
                partition_id: change.partition_id,
                result,
            });
        }
    }
    Decision { units, response: Ok(results) }
}

fn resolve<'a>(image: &'a Image, topic: &TopicReference) -> Result<&'a TopicImage, ErrorCode> {
    match topic {
        TopicReference::Id(topic_id) => image.topics.by_id.get(topic_id).ok_or(ErrorCode::UNKNOWN_TOPIC_ID),
        TopicReference::Name(name) => image.topics.get(name).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
    }
    .map(|topic| topic.as_ref())
}

/// The result of one partition's change. It can have both a record and an error, as with NEW_LEADER_ELECTED.
struct Altered {
    record: Option<PartitionChangeRecord>,
    state: Result<PartitionState, ErrorCode>,
}

fn alter_one(
    context: &Context<'_>,
    broker_id: BrokerId,
    topic: &TopicImage,
    named: &TopicReference,
    change: &AlterPartitionChange,
) -> Result<Altered, ErrorCode> {
    let partition = topic.partitions.get(&change.partition_id).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    check_epochs(broker_id, partition, change)?;
    let isr: Vec<BrokerId> = change.new_isr.iter().map(|(member, _)| *member).collect();
    if isr == partition.isr && change.leader_recovery_state == partition.leader_recovery_state {
        // The leader may be repeating a request whose response was lost. The first attempt has then raised the
        // partition epoch, so this case has to come before the check of that epoch.
        return Ok(Altered { record: None, state: Ok(state_of(partition)) });
    }
    if change.partition_epoch < partition.partition_epoch {
        return Err(ErrorCode::INVALID_UPDATE_VERSION);
    }
    check_isr(partition, change, &isr)?;
    let (ineligible, new_leader_elected) = match named {
        TopicReference::Id(_) => (ErrorCode::INELIGIBLE_REPLICA, ErrorCode::NEW_LEADER_ELECTED),
        TopicReference::Name(_) => (ErrorCode::OPERATION_NOT_ATTEMPTED, ErrorCode::FENCED_LEADER_EPOCH),
    };
    let at = TopicIdPartition { topic_id: topic.topic_id, partition_id: change.partition_id };
    // The controller of Apache Kafka 2.7 to 3.2 refuses no replica, and leaders before 3.1 cannot handle a refusal: they keep the change
    // pending until the next leader epoch, and propose no other one. So only new members are checked, and a refusal begins a new epoch.
    let may_be_old =
        matches!(named, TopicReference::Name(_)) && context.image.dialect.authority == Authority::ZooKeeper;
    let mut checked = change.new_isr.iter().filter(|(member, _)| !(may_be_old && partition.isr.contains(member)));
    if !checked.all(|(member, broker_epoch)| is_eligible(context.image, *member, *broker_epoch)) {
        let record =
            partition.leader_epoch_bump(at.topic_id, at.partition_id).filter(|_| may_be_old).ok_or(ineligible)?;
        return Ok(Altered { record: Some(record), state: Err(ErrorCode::FENCED_LEADER_EPOCH) });
    }
    let record =
        PartitionChange::new(context.image, at, partition).asked_by_leader(isr, change.leader_recovery_state).build();
    let Some(record) = record else {
        return Ok(Altered { record: None, state: Ok(state_of(partition)) });
    };
    if record.leader != NO_LEADER_CHANGE && record.leader != broker_id {
        // The change completed a reassignment and took the leadership away: recorded, and the caller is told to wait for
        // the metadata.
        return Ok(Altered { record: Some(record), state: Err(new_leader_elected) });
    }
    let merged = partition.merge(&record).expect("the controller's own record fits its partition");
    Ok(Altered { record: Some(record), state: Ok(state_of(&merged)) })
}

/// Checks that the sender leads in the current leader epoch. An epoch above the controller's own comes from a newer
/// controller, so this one has been replaced and does not know it yet.
fn check_epochs(
    broker_id: BrokerId,
    partition: &PartitionImage,
    change: &AlterPartitionChange,
) -> Result<(), ErrorCode> {
    if change.leader_epoch > partition.leader_epoch || change.partition_epoch > partition.partition_epoch {
        return Err(ErrorCode::NOT_CONTROLLER);
    }
    if change.leader_epoch < partition.leader_epoch {
        return Err(ErrorCode::FENCED_LEADER_EPOCH);
    }
    if broker_id != partition.leader {
        return Err(ErrorCode::INVALID_REQUEST);
    }
    Ok(())
}

fn check_isr(partition: &PartitionImage, change: &AlterPartitionChange, isr: &[BrokerId]) -> Result<(), ErrorCode> {
    let unique: BTreeSet<_> = isr.iter().collect();
    let is_subset = isr.iter().all(|member| partition.replicas.contains(member)) && unique.len() == isr.len();
    let recovering = change.leader_recovery_state == LeaderRecoveryState::Recovering;
    let relapses = recovering && partition.leader_recovery_state == LeaderRecoveryState::Recovered;
    if !is_subset || !isr.contains(&partition.leader) || (recovering && isr.len() > 1) || relapses {
        return Err(ErrorCode::INVALID_REQUEST);
    }
    Ok(())
}

/// Whether a broker may be in an ISR: it is active, and is still the process whose fetches the leader saw. As in Kafka,
/// a ZooKeeper controller does not check the latter.
fn is_eligible(image: &Image, member: BrokerId, broker_epoch: i64) -> bool {
    let Some(registration) = image.cluster.brokers.get(&member) else { return false };
    registration.is_active()
        && (broker_epoch == BrokerEpoch::UNKNOWN_VALUE
            || image.dialect.authority == Authority::ZooKeeper
            || broker_epoch == registration.broker_epoch)
}

fn state_of(partition: &PartitionImage) -> PartitionState {
    PartitionState {
        leader: partition.leader,
        leader_epoch: partition.leader_epoch,
        isr: partition.isr.clone(),
        leader_recovery_state: partition.leader_recovery_state,
        partition_epoch: partition.partition_epoch,
    }
}
