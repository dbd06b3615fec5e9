//! Leader elections: ElectLeaders, and what happens to partitions when brokers come and go.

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
/// Asked for all partitions, those that need nothing are left out of the response.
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

/// Takes a broker out of one ISR and moves the leadership if it has it. The last member of an ISR stays in it, without a leader.
pub(crate) fn leave_isr(
    image: &Image,
    settings: &Settings,
    broker_id: BrokerId,
    (at, topic, partition): (TopicIdPartition, &TopicImage, &PartitionImage),
) -> Option<DecisionUnit> {
    if !partition.isr.contains(&broker_id) && partition.leader != broker_id {
        return None;
    }
    let brokers = BrokerChange { leaving: Some(broker_id), arriving: None };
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
/// Nothing else is kept of it. A replica that cannot be used does not fetch, and so stays out of the ISR; as the last member it may
/// be elected again, and is then refused again.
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
    let brokers = BrokerChange { leaving: None, arriving };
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
            // As in Kafka, an election on ZooKeeper drops the members that are down. They wait for that before they register.
            let change = change.retain_isr(|member| {
                image.dialect.authority == Authority::KRaft
                    || Some(member) == arriving
                    || image.cluster.is_active(member)
            });
            units.extend(change.brokers(brokers).build().map(|record| partition_unit(at, record)));
        }
    }
    units
}

/// Gives partitions that nobody has decided on yet their first state: what a ZooKeeper controller does when an old tool
/// has written a topic or a partition into the tree.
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

/// Makes every partition agree with the brokers that are there: dead members leave the ISR, leaders that cannot lead
/// are replaced, partitions without a state get one. A topic that waits for its deletion is left alone.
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
