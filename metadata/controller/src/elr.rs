//! Eligible leader replicas (KIP-966): the fields of a partition that name them, and the `min.insync.replicas` on which
//! they rest (`docs/decisions/durability.md#eligible-leader-replicas`).
//!
//! # Guarantee
//!
//! Every member of a partition's ELR was given every committed record, like a member of its ISR. So
//! [`crate::election`] may elect it, and so may an Apache Kafka controller that takes over.
//!
//! # Why it holds
//!
//! A replica joins the ELR only as it leaves an ISR that is then below the minimum, and no leader raises its high
//! watermark while that lasts. The ELR is cleared in the record that brings the ISR back to the minimum. The leader
//! counts only the members that the controller has confirmed, so it cannot commit a record earlier.
//!
//! That needs a minimum which is not above the leader's. The controller therefore reads it only from the metadata,
//! never from its own file, and assumes 1 if it finds none. A broker's own value is forbidden. A change of the value
//! clears the ELR of each partition that has an ISR, before or with the change. A partition without an ISR has no leader
//! and commits nothing, so it keeps its ELR. Kafka clears that too, and then needs an unclean election. At a minimum of 1
//! it keeps only one member: an Apache Kafka controller would leave the others in the ELR while the elected one commits alone.
//!
//! # No minimum is lowered
//!
//! The cluster-wide value takes precedence over the brokers' files. Kafka stores that of the *controller's* file when
//! the feature is enabled, which can turn the brokers' 2 into 1. A Kedge broker reports the value of its file when it
//! registers. An upgrade stores the value that all brokers have, and is refused if that is not known ([`enabling`]). A
//! new cluster gets the highest value among the brokers that join before its first topic ([`raised_minimum`]).
//! Unlike Kafka, Kedge does not store the default of 1, which would override a value that is later put into the files.
//! An Apache Kafka controller would assume its own file's value instead, so that ends when Apache Kafka arrives ([`minimum_for_apache`]).

use std::collections::BTreeMap;

use kedge_metadata_state::{
    BrokerId, ErrorCode, Image, Record, TopicIdPartition,
    image::{
        BrokerRegistration, ConfigResource, ConfigResourceType, MIN_INSYNC_REPLICAS, PartitionImage,
        topics::{NO_LEADER_CHANGE, is_same_list},
    },
    records::{ClearElrRecord, ConfigRecord, MetadataRecord, PartitionChangeRecord},
};

use crate::{ApiError, ApiResult, DecisionUnit, Settings, Subject, election::partition_unit};

/// Sets the ELR and the last known leader in a change of a partition, as Kafka's `PartitionChangeBuilder` does.
///
/// `was_given_all` says which of the former members of the ISR and the ELR may be in the ELR now.
pub(crate) fn fill_in(
    image: &Image,
    partition: &PartitionImage,
    record: &mut PartitionChangeRecord,
    was_given_all: impl Fn(BrokerId) -> bool,
) {
    let isr = record.isr.as_ref().unwrap_or(&partition.isr);
    let replicas = record.replicas.as_ref().unwrap_or(&partition.replicas);
    let was_member = |replica: &BrokerId| partition.isr.contains(replica) || partition.elr.contains(replica);
    let has_left = |replica: &BrokerId| was_member(replica) && !isr.contains(replica) && was_given_all(*replica);
    let mut elr = Vec::new();
    if isr.is_empty() || image.features.has_elr() {
        elr.extend(replicas.iter().copied().filter(has_left));
    }
    if !elr.is_empty() && isr.len() >= minimum(image, &image.topics.by_id[&record.topic_id].name).min(replicas.len()) {
        elr.clear();
    }
    // Apache Kafka's order is that of a hash set.
    if elr.len() != partition.elr.len() || !elr.iter().all(|replica| partition.elr.contains(replica)) {
        elr.sort_unstable();
        record.eligible_leader_replicas = Some(elr);
    }
    let leader = if record.leader == NO_LEADER_CHANGE { partition.leader } else { record.leader };
    let last_known = match partition.last_known_elr.as_slice() {
        _ if leader != PartitionImage::NO_LEADER => Vec::new(),
        // A partition that had no leader when the feature was enabled still has its last one in the ISR.
        [] if image.features.has_elr() && (record.isr.is_some() || leader != partition.leader) => {
            Vec::from_iter(partition.last_leader())
        }
        _ => return,
    };
    if !is_same_list(&last_known, &partition.last_known_elr) {
        record.last_known_elr = Some(last_known);
    }
}

/// The `min.insync.replicas` that every leader of the topic has at least.
fn minimum(image: &Image, topic_name: &str) -> usize {
    let own = image.configs.topic(topic_name).and_then(|configs| configs.get(MIN_INSYNC_REPLICAS));
    own.map_or_else(|| stored(image, ""), |value| value.trim().parse().ok()).unwrap_or(1).max(1)
}

/// The dynamic value of a broker, or of all brokers for the empty name.
fn stored(image: &Image, resource_name: &str) -> Option<usize> {
    image.configs.get(ConfigResourceType::Broker, resource_name)?.get(MIN_INSYNC_REPLICAS)?.trim().parse().ok()
}

fn config_record(resource_name: &str, value: Option<usize>) -> MetadataRecord {
    MetadataRecord::Config(ConfigRecord {
        resource_type: ConfigResourceType::Broker as i8,
        resource_name: resource_name.to_owned(),
        name: MIN_INSYNC_REPLICAS.to_owned(),
        value: value.map(|value| value.to_string()),
    })
}

/// Checks a change of a resource's `min.insync.replicas` to `value`.
pub(crate) fn check_change(image: &Image, resource: &ConfigResource, value: Option<&str>) -> ApiResult<()> {
    let why = match (resource.resource_name.is_empty(), value) {
        _ if resource.resource_type != ConfigResourceType::Broker || !image.features.has_elr() => return Ok(()),
        (true, Some(_)) => return Ok(()),
        (true, None) => "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.",
        (false, _) => "Broker-level min.insync.replicas cannot be altered while ELR is enabled.",
    };
    Err(ApiError::new(ErrorCode::INVALID_CONFIG, why))
}

/// The units that write `records`, among which is a change of the resource's `min.insync.replicas`.
pub(crate) fn with_clearing(
    image: &Image,
    resource: &ConfigResource,
    mut records: Vec<MetadataRecord>,
) -> Vec<DecisionUnit> {
    let topic_name = if resource.resource_type == ConfigResourceType::Topic { &resource.resource_name } else { "" };
    let topics = match image.topics.get(topic_name) {
        Some(topic) => vec![topic],
        None => image.topics.by_id.values().collect(),
    };
    let partitions = || topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic.topic_id, it)));
    let mut units = Vec::new();
    if image.features.has_elr() && partitions().all(|(_, (_, partition))| !partition.isr.is_empty()) {
        records.push(ClearElrRecord { topic_name: topic_name.to_owned() }.into());
    } else {
        let after = image.with_records(records.iter().cloned().map(Record::from)).expect("config records always fit");
        units.extend(partitions().filter_map(|(topic_id, (&partition_id, partition))| {
            let kept = kept_elr(partition, || minimum(&after, &image.topics.by_id[&topic_id].name));
            let is_changed = kept.len() < partition.elr.len() && partition.can_change();
            let eligible_leader_replicas = Some(kept);
            let record =
                PartitionChangeRecord { topic_id, partition_id, eligible_leader_replicas, ..Default::default() };
            is_changed.then(|| partition_unit(TopicIdPartition { topic_id, partition_id }, record))
        }));
    }
    units.push(DecisionUnit::new(Subject::Config(resource.clone()), records));
    units
}

/// The members of the ELR that stay when the minimum changes.
fn kept_elr(partition: &PartitionImage, new_minimum: impl FnOnce() -> usize) -> Vec<BrokerId> {
    if !partition.isr.is_empty() {
        return Vec::new();
    }
    if new_minimum() > 1 {
        return partition.elr.clone();
    }
    let last_leader = partition.last_leader().filter(|leader| partition.elr.contains(leader));
    Vec::from_iter(last_leader.or(partition.elr.first().copied()))
}

/// The records that must accompany the enabling of the feature. The error says why it could change a broker's minimum.
pub(crate) fn enabling(image: &Image) -> Result<Vec<MetadataRecord>, String> {
    let cluster_wide = stored(image, "");
    let mut brokers_by_value: BTreeMap<usize, Vec<BrokerId>> = BTreeMap::new();
    for (id, broker) in &image.cluster.brokers {
        let value = stored(image, &id.to_string()).or(cluster_wide).or(broker.static_min_isr()).ok_or_else(|| {
            format!(
                "that could lower the {MIN_INSYNC_REPLICAS} of broker {id}, which runs Apache Kafka. First run: kedge \
                 features pin-min-isr"
            )
        })?;
        brokers_by_value.entry(value).or_default().push(*id);
    }
    if brokers_by_value.len() > 1 {
        let values = brokers_by_value.iter().map(|(value, ids)| format!("{value} on brokers {ids:?}"));
        return Err(format!(
            "the feature allows only one {MIN_INSYNC_REPLICAS} for all brokers, but it is {}. Set a cluster-wide value, \
             and delete each broker's own",
            values.collect::<Vec<_>>().join(", and ")
        ));
    }
    let has_own_values = image.cluster.brokers.keys().any(|id| stored(image, &id.to_string()).is_some());
    let common =
        brokers_by_value.into_keys().next().filter(|common| *common != cluster_wide.unwrap_or(1) || has_own_values);
    let own_values = image.configs.by_resource.iter().filter(|(resource, configs)| {
        resource.resource_type == ConfigResourceType::Broker
            && !resource.resource_name.is_empty()
            && configs.contains_key(MIN_INSYNC_REPLICAS)
    });
    let removals = own_values.map(|(resource, _)| config_record(&resource.resource_name, None));
    Ok(common.map(|common| config_record("", Some(common))).into_iter().chain(removals).collect())
}

/// The cluster-wide value of a new cluster, if the controller's file asks for more than the default.
pub(crate) fn first_minimum(settings: &Settings) -> Option<MetadataRecord> {
    let value: usize = settings.static_configs.get(MIN_INSYNC_REPLICAS)?.trim().parse().ok()?;
    (value > 1).then(|| config_record("", Some(value)))
}

/// Raises the cluster-wide value to that of a broker which joins a cluster without topics for the first time.
///
/// The first value is not stored while a broker is registered whose own is unknown, because it could be higher.
pub(crate) fn raised_minimum(image: &Image, joining: &BrokerRegistration) -> Option<DecisionUnit> {
    let is_new = image.topics.by_id.is_empty() && !image.cluster.brokers.contains_key(&joining.broker_id);
    let value = joining.static_min_isr().filter(|_| is_new && image.features.has_elr())?;
    let is_higher = match stored(image, "") {
        Some(present) => value > present,
        None => {
            value > 1 && image.cluster.brokers.values().all(|it| it.static_min_isr().is_some_and(|own| own <= value))
        }
    };
    is_higher.then(|| cluster_wide_unit(value))
}

/// Stores a missing cluster-wide value when Apache Kafka replaces a Kedge broker or joins as a controller.
///
/// That is the last moment at which every broker's value is known. The highest is stored, so that none is lowered.
pub(crate) fn minimum_for_apache(image: &Image) -> Option<DecisionUnit> {
    if !image.features.has_elr() || stored(image, "").is_some() {
        return None;
    }
    let values: Option<Vec<usize>> = image.cluster.brokers.values().map(|broker| broker.static_min_isr()).collect();
    values?.into_iter().max().map(cluster_wide_unit)
}

fn cluster_wide_unit(value: usize) -> DecisionUnit {
    let resource = ConfigResource { resource_type: ConfigResourceType::Broker, resource_name: String::new() };
    DecisionUnit::new(Subject::Config(resource), [config_record("", Some(value))])
}
