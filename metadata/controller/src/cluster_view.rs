//! Questions that several decisions ask of an image.

use std::sync::Arc;

use kedge_metadata_state::{
    BrokerId, ErrorCode, Image, MetadataLogId, TopicId, Uuid,
    image::{
        BrokerRegistration,
        topics::{DIRECTORY_LOST, DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED},
    },
};

use crate::{ApiError, ApiResult, DecisionUnit};

/// A replica in this directory can be served. Only a failed directory (absent from the registration) cannot; a broker
/// that lists no directories is given the benefit of the doubt, unless it has reported the replica as lost.
pub fn is_directory_online(registration: &BrokerRegistration, directory: &Uuid) -> bool {
    if *directory == DIRECTORY_LOST {
        // Such a broker never assigns directories, so it could not correct what a Kedge broker has reported before it.
        return registration.is_apache_in_migration_mode();
    }
    registration.directories.is_empty()
        || *directory == DIRECTORY_MIGRATING
        || *directory == DIRECTORY_UNASSIGNED
        || registration.directories.contains(directory)
}

/// Where a new replica on this broker goes, as far as the controller can say.
pub(crate) fn default_directory(image: &Image, broker_id: BrokerId) -> Uuid {
    match image.cluster.brokers.get(&broker_id).map(|registration| registration.directories.as_slice()) {
        None | Some([]) => DIRECTORY_MIGRATING,
        Some([only]) => *only,
        Some(_) => DIRECTORY_UNASSIGNED,
    }
}

/// The operator has recovered the quorum without this broker, and it has not registered since.
pub(crate) fn is_declared_lost(image: &Image, broker_id: BrokerId) -> bool {
    let recovery = image.features.metadata_log_id.as_ref().and_then(MetadataLogId::recovery);
    let registration = image.cluster.brokers.get(&broker_id);
    recovery.is_some_and(|recovery| {
        recovery.without_brokers.contains(&broker_id)
            && registration.is_none_or(|broker| broker.fenced && broker.broker_epoch < recovery.start_offset)
    })
}

/// The broker leads at least one partition.
pub(crate) fn leads_any(image: &Image, broker_id: BrokerId) -> bool {
    image.topics.partitions().any(|(_, _, partition)| partition.acting_leader() == broker_id)
}

/// The registration that a broker's request speaks for; refused if the broker is unknown or the epoch is another one's.
pub(crate) fn registration_of_epoch(
    image: &Image,
    broker_id: BrokerId,
    broker_epoch: i64,
) -> ApiResult<&Arc<BrokerRegistration>> {
    match image.cluster.brokers.get(&broker_id) {
        None => Err(ApiError::new(ErrorCode::STALE_BROKER_EPOCH, format!("broker {broker_id} is not registered"))),
        Some(registration) if registration.broker_epoch != broker_epoch => Err(ApiError::new(
            ErrorCode::STALE_BROKER_EPOCH,
            format!("broker {broker_id} has broker epoch {}, not {broker_epoch}", registration.broker_epoch),
        )),
        Some(registration) => Ok(registration),
    }
}

/// The topic waits for its deletion to be acknowledged.
pub(crate) fn is_deletion_queued(image: &Image, topic_id: &TopicId) -> bool {
    image.sidecar.topic_deletions.contains(topic_id)
}

/// The image after these units.
///
/// # Panics
/// If a record does not replay: a decision that contradicts its own image is a bug of the controller.
pub(crate) fn after(image: &Image, units: &[DecisionUnit]) -> Image {
    image.with_records(units.iter().flat_map(|unit| &unit.records)).expect("the controller's own records replay")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_replica_is_online_again_on_apache_kafka_in_migration_mode() {
        let with_levels = |levels| BrokerRegistration {
            features: [("metadata.version".to_owned(), levels)].into(),
            is_migrating_zk_broker: true,
            directories: vec![Uuid::from_u128(500)],
            ..BrokerRegistration::new(1, 1)
        };
        let (apache_kafka, kedge) = (with_levels((21, 21)), with_levels((8, 21)));
        assert!(is_directory_online(&apache_kafka, &DIRECTORY_LOST));
        assert!(!is_directory_online(&kedge, &DIRECTORY_LOST));
    }
}
