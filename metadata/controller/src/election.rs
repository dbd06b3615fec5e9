//! Leader elections: ElectLeaders, and what happens to partitions when brokers come and go.
//!
//! # Guarantee
//!
//! A clean election chooses a replica that was given every committed record of the partition. A record is committed
//! once the leader's high watermark has passed it, which is when a producer with `acks=all` gets its answer and
//! consumers can read it. Followers truncate their logs to match their leader, so a leader without such a record would
//! destroy the remaining copies too.
//!
//! # Why it holds
//!
//! The argument is Kafka's, and rests on one invariant: *every member of the ISR that the controller has stored was
//! given every committed record*. The leader keeps its side of it, by raising the high watermark only to what all
//! members have, and by proposing only followers that have caught up (`broker/replica/src/leader.rs`). The controller
//! keeps the other side:
//!
//! - It adds a member only at the request of the current leader, made on the current state of the partition
//!   ([`crate::isr`]). It may remove members by itself, because a subset of the ISR satisfies the invariant too. The
//!   leader goes on waiting for a removed member until it learns of the change, which is only slower.
//! - It elects a member of the ISR (`PartitionChange::clean_leader`), and every election raises the leader epoch. A
//!   former leader that has not heard of the election needs the new leader's fetches to commit anything, and gets none.
//!   It cannot drop the new leader from the ISR either, because its AlterPartition carries the old epoch.
//! - It never stores an empty ISR (`PartitionChange::build`). The last member stays in it, and the partition has no
//!   leader until that member returns. An empty ISR would lose the knowledge of which replica is safe to elect. With
//!   eligible leader replicas, those keep that knowledge instead, and are elected in the same way (`elr.rs`).
//!
//! Two more elections go outside the ISR and are still clean: that of a former member since whose departure nothing can have
//! been committed, and that of a replica whose log has proved to be the most complete one. [`crate::log_comparison`]
//! makes both, and has their argument.
//!
//! "Was given" is not "still has". Like Kafka, Kedge acknowledges records before they are synced, so a power loss or a
//! replaced disk can leave a member of the ISR without them. A restarted broker therefore leaves every ISR that has
//! another member ([`crate::brokers`]). If it is elected all the same, it serves nobody until the logs are compared.
//!
//! # What the order protects
//!
//! Leader, ISR and epochs of a partition change in one record. If an unclean election wrote the leader first and the
//! ISR later, a failover of the controller in between would leave an ISR whose members lack what the new leader
//! commits, and one of them could then be elected as if it were clean.
//!
//! Each decision is computed on an image that includes all earlier ones, and the store commits it only while this
//! controller is the active one. This crate assumes both of its caller. Two elections that were computed on the same
//! image could otherwise name two leaders for one epoch. Followers would take their different records at the same
//! offset for the same record, and never truncate either.
//!
//! # What is not guaranteed
//!
//! An unclean election gives up the records that only the absent replicas have. It happens only if an operator asks for
//! it, sets `unclean.leader.election.enable`, or sets a timeout for the comparison of logs. Records that were
//! acknowledged with `acks=1` can be lost in any election. With `min.insync.replicas=1`, a committed record may have a
//! single copy.
//!
//! `tests/it/properties.rs` checks the state of every partition after random sequences of requests, in both dialects.
//! `broker/simulator` runs these decisions with real logs, and checks that no acknowledged record is lost.

use std::collections::BTreeSet;

use kedge_metadata_state::{
    Authority, BrokerId, ErrorCode, Image, PartitionId, TopicIdPartition, Touched,
    image::{ConfigResourceType, PartitionImage, TopicImage},
    records::{MetadataRecord, PartitionChangeRecord},
};

use crate::{
    ApiError, ApiResult, Context, Decision, DecisionUnit, Election, Settings, Subject,
    cluster_view::is_deletion_queued,
    configs, limits,
    log_comparison::Waits,
    partition_change::{BrokerChange, PartitionChange, elect_new},
};

/// ElectLeaders (key 43, versions 0–2; version 0 knows preferred elections only).
#[derive(Clone, Debug, PartialEq)]
pub struct ElectLeadersRequest {
    /// Preferred or unclean.
    pub election: Election,
    /// Partitions by topic name; none = every partition that needs it.
    pub partitions: Option<Vec<(String, Vec<PartitionId>)>>,
}

/// One partition of an ElectLeaders response.
#[derive(Clone, Debug, PartialEq)]
pub struct ElectLeadersResult {
    /// The topic's name.
    pub topic_name: String,
    /// The partition's index.
    pub partition_id: PartitionId,
    /// Elected, or why not.
    pub result: ApiResult<()>,
}

/// Elects preferred leaders, or uncleanly where there is none.
///
/// If the request is for all partitions, the response leaves out those that need no election.
pub fn elect_leaders(context: &mut Context<'_>, request: &ElectLeadersRequest) -> Decision<Vec<ElectLeadersResult>> {
    elect_leaders_and_end_waits(context, &Waits::default(), request)
}

/// The same, and an unclean election also ends a partition's wait for a comparison of logs.
pub fn elect_leaders_and_end_waits(
    context: &mut Context<'_>,
    waits: &Waits,
    request: &ElectLeadersRequest,
) -> Decision<Vec<ElectLeadersResult>> {
    let image = context.image;
    let mut decision = Decision::unchanged(Vec::new());
    let mut elected = BTreeSet::new();
    let mut one = |topic_name: &str, partition_id, list_all: bool| {
        let result = elect_leader(image, waits, topic_name, partition_id, request.election).map(|(at, record)| {
            // A partition named twice is elected once.
            if elected.insert(at) {
                decision.units.push(partition_unit(at, record));
            }
        });
        let is_needed = !matches!(&result, Err(error) if error.error_code == ErrorCode::ELECTION_NOT_NEEDED);
        if list_all || is_needed {
            decision.response.push(ElectLeadersResult { topic_name: topic_name.to_owned(), partition_id, result });
        }
    };
    match &request.partitions {
        Some(topics) => {
            for (topic_name, partition_ids) in topics {
                partition_ids.iter().for_each(|partition_id| one(topic_name, *partition_id, true));
            }
        }
        None => {
            for topic_name in image.topics.by_name.keys() {
                let topic = image.topics.get(topic_name).expect("by_name and by_id agree");
                topic.partitions.keys().for_each(|partition_id| one(topic_name, *partition_id, false));
            }
        }
    }
    decision
}

fn elect_leader(
    image: &Image,
    waits: &Waits,
    topic_name: &str,
    partition_id: PartitionId,
    election: Election,
) -> ApiResult<(TopicIdPartition, PartitionChangeRecord)> {
    let topic = image.topics.get(topic_name).ok_or_else(|| {
        ApiError::new(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, format!("there is no topic {topic_name}"))
    })?;
    let partition = topic.partitions.get(&partition_id).ok_or_else(|| {
        ApiError::new(
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
            format!("topic {topic_name} has no partition {partition_id}"),
        )
    })?;
    let at = TopicIdPartition { topic_id: topic.topic_id, partition_id };
    if election == Election::Unclean
        && let Some(record) = waits.end(image, at)
    {
        return Ok((at, record));
    }
    let (not_needed, not_available, why) = match election {
        Election::Preferred | Election::Online => {
            let why = "the preferred leader is not in the ISR or is not available";
            (has_preferred_leader(partition), ErrorCode::PREFERRED_LEADER_NOT_AVAILABLE, why)
        }
        Election::Unclean => {
            let has_leader = partition.leader != PartitionImage::NO_LEADER;
            (has_leader, ErrorCode::ELIGIBLE_LEADERS_NOT_AVAILABLE, "no replica is available to become the leader")
        }
    };
    if not_needed {
        return Err(ErrorCode::ELECTION_NOT_NEEDED.into());
    }
    match PartitionChange::new(image, at, partition).election(election).build() {
        Some(record) => Ok((at, record)),
        None => Err(ApiError::new(not_available, format!("{topic_name}-{partition_id}: {why}"))),
    }
}

pub(crate) fn has_preferred_leader(partition: &PartitionImage) -> bool {
    partition.replicas.first() == Some(&partition.leader)
}

pub(crate) fn partition_unit(at: TopicIdPartition, record: impl Into<MetadataRecord>) -> DecisionUnit {
    DecisionUnit::new(Subject::Partition(at), [record])
}

/// Takes a broker out of one ISR and moves the leadership if it has it. The last member of an ISR stays in it, or becomes an
/// eligible leader replica.
pub(crate) fn leave_isr(
    image: &Image,
    settings: &Settings,
    broker_id: BrokerId,
    placed: (TopicIdPartition, &TopicImage, &PartitionImage),
) -> Option<DecisionUnit> {
    leave(image, settings, (broker_id, false), placed)
}

/// Takes a broker that was not shut down cleanly out of every ISR, and out of the eligible leader replicas.
pub(crate) fn leave_after_crash(image: &Image, settings: &Settings, broker_id: BrokerId) -> Vec<DecisionUnit> {
    let partitions = image.topics.partitions();
    partitions.filter_map(|(at, topic, it)| leave(image, settings, (broker_id, true), (at, topic, it))).collect()
}

fn leave(
    image: &Image,
    settings: &Settings,
    (broker_id, has_crashed): (BrokerId, bool),
    (at, topic, partition): (TopicIdPartition, &TopicImage, &PartitionImage),
) -> Option<DecisionUnit> {
    let leaves_elr = has_crashed && partition.elr.contains(&broker_id);
    if !partition.isr.contains(&broker_id) && partition.leader != broker_id && !leaves_elr {
        return None;
    }
    let brokers = BrokerChange { leaving: Some(broker_id), arriving: None, has_crashed };
    let change = PartitionChange::new(image, at, partition).election_of_topic(settings, &topic.name).brokers(brokers);
    change.build().map(|record| partition_unit(at, record))
}

/// Takes a broker out of every ISR and moves what it leads.
pub(crate) fn leave_isrs(image: &Image, settings: &Settings, broker_id: BrokerId) -> Vec<DecisionUnit> {
    image
        .topics
        .partitions()
        .filter_map(|(at, topic, partition)| leave_isr(image, settings, broker_id, (at, topic, partition)))
        .collect()
}

/// Takes replicas whose log directory has failed out of ISR and leadership: those for which a broker in ZooKeeper mode answers
/// KAFKA_STORAGE_ERROR.
///
/// The controller does not remember the failure. An offline replica does not fetch, and so stays out of the ISR. If it
/// is the last member, it may be elected again, and its broker then answers with the same error.
pub fn replicas_offline(context: &mut Context<'_>, broker_id: BrokerId, replicas: &[TopicIdPartition]) -> Decision<()> {
    let image = context.image;
    let units = replicas.iter().filter_map(|at| {
        let topic = image.topics.by_id.get(&at.topic_id)?;
        leave_isr(image, context.settings, broker_id, (*at, topic, topic.partitions.get(&at.partition_id)?))
    });
    Decision { units: units.collect(), response: () }
}

/// Gives these partitions a new leader epoch under the same leader. Only then does a follower on Apache Kafka start its fetcher.
pub fn raise_leader_epochs(context: &mut Context<'_>, partitions: &[TopicIdPartition]) -> Decision<()> {
    let units = partitions.iter().filter_map(|at| {
        let partition = context.image.topics.partition(&at.topic_id, at.partition_id)?;
        Some(partition_unit(*at, partition.leader_epoch_bump(at.topic_id, at.partition_id)?))
    });
    Decision { units: units.collect(), response: () }
}

/// Elects a leader for each partition without one, counting the arriving broker as alive. Partitions that nobody has
/// decided on yet (ZooKeeper: no `state` znode) get their first state. A topic that waits for its deletion is left alone.
pub(crate) fn revisit_leaderless(image: &Image, settings: &Settings, arriving: Option<BrokerId>) -> Vec<DecisionUnit> {
    let brokers = BrokerChange { arriving, ..BrokerChange::default() };
    let mut units = Vec::new();
    for (at, topic, partition) in image.topics.partitions() {
        if is_deletion_queued(image, &topic.topic_id) {
            continue;
        }
        if partition.is_new() {
            let record = elect_new(image, at, partition, arriving);
            units.extend(record.map(|record| partition_unit(at, record)));
        } else if partition.leader == PartitionImage::NO_LEADER {
            let change = PartitionChange::new(image, at, partition).election_of_topic(settings, &topic.name);
            let change = change.retain_isr(|member| stays_in_leaderless_isr(image, member, arriving));
            units.extend(change.brokers(brokers).build().map(|record| partition_unit(at, record)));
        }
    }
    units
}

/// Whether a member stays in the ISR of a partition without a leader, when an election is tried.
///
/// As in Kafka, an election on ZooKeeper drops the members that are down. They may have lost records, and after an
/// unclean shutdown a Kedge broker waits for this removal before it registers. KRaft has removed them already, when it
/// fenced them. If no member is left, the stored ISR does not change.
fn stays_in_leaderless_isr(image: &Image, member: BrokerId, arriving: Option<BrokerId>) -> bool {
    image.dialect.authority == Authority::KRaft || Some(member) == arriving || image.cluster.is_active(member)
}

/// Gives their first leader and ISR to the partitions that have none. A ZooKeeper controller does this when an old tool
/// has written a topic or a partition directly to ZooKeeper.
pub fn elect_new_partitions(context: &mut Context<'_>) -> Decision<()> {
    let image = context.image;
    let mut units = Vec::new();
    for (at, topic, partition) in image.topics.partitions() {
        if partition.is_new() && !is_deletion_queued(image, &topic.topic_id) {
            let record = elect_new(image, at, partition, None);
            units.extend(record.map(|record| partition_unit(at, record)));
        }
    }
    Decision { units, response: () }
}

/// Makes every partition agree with the live brokers: dead members leave the ISR, leaders that cannot lead are
/// replaced, and partitions without a state get one. A topic that waits for its deletion is left alone.
pub(crate) fn repair_leadership(image: &Image, settings: &Settings) -> Vec<DecisionUnit> {
    let mut units = Vec::new();
    for (at, topic, partition) in image.topics.partitions() {
        if is_deletion_queued(image, &topic.topic_id) {
            continue;
        }
        if partition.is_new() {
            let record = elect_new(image, at, partition, None);
            units.extend(record.map(|record| partition_unit(at, record)));
        } else {
            let change = PartitionChange::new(image, at, partition).election_of_topic(settings, &topic.name);
            let record = change.retain_isr(|member| image.cluster.is_active(member)).build();
            units.extend(record.map(|record| partition_unit(at, record)));
        }
    }
    units
}

/// Whether a change of configs may have allowed an unclean election, so that [`elect_unclean_leaders`] must follow at once.
///
/// Kafka's ZooKeeper controller elects at once too. Its quorum controller waits for a periodic scan, with the same result.
pub fn calls_for_unclean_elections(before: &Image, image: &Image, touched: &Touched) -> bool {
    touched.configs.iter().any(|resource| match resource.resource_type {
        ConfigResourceType::Topic => image.topics.get(&resource.resource_name).is_some_and(|topic| {
            topic.partitions.values().any(|partition| partition.leader == PartitionImage::NO_LEADER)
        }),
        ConfigResourceType::Broker => {
            let setting =
                |image: &Image| image.configs.by_resource.get(resource)?.get(configs::UNCLEAN_LEADER_ELECTION).cloned();
            setting(before) != setting(image)
        }
        ConfigResourceType::Group | ConfigResourceType::ClientMetrics => false,
    })
}

/// The scan for leaderless partitions whose topic allows unclean election; true if another pass is needed.
pub fn elect_unclean_leaders(context: &mut Context<'_>) -> Decision<bool> {
    let image = context.image;
    let mut units = Vec::new();
    for (at, topic, partition) in image.topics.partitions() {
        if units.len() == limits::ELECTIONS_PER_PASS_MAX {
            return Decision { units, response: true };
        }
        if partition.leader == PartitionImage::NO_LEADER
            && !partition.is_new()
            && !is_deletion_queued(image, &topic.topic_id)
            && configs::is_unclean_leader_election_enabled(image, context.settings, &topic.name)
        {
            let change = PartitionChange::new(image, at, partition).election(Election::Unclean);
            units.extend(change.build().map(|record| partition_unit(at, record)));
        }
    }
    Decision { units, response: false }
}
