//! Gives a metadata log its ID, if it has none yet.

use kedge_metadata_state::{Image, metadata_version::KRAFT_VERSION_FEATURE, undo};

use crate::{DecisionUnit, Settings, Subject};

/// The record with the ID, unless the log has one or has to wait for the upgrade of a controller.
pub(crate) fn assign(image: &Image, settings: &Settings) -> Option<DecisionUnit> {
    // The versions of Kedge without this feature would write the record to ZooKeeper, where it stops an Apache Kafka broker.
    let has_old_controller =
        image.cluster.controllers.values().any(|it| !it.features.contains_key(KRAFT_VERSION_FEATURE));
    if image.features.metadata_log_id.is_some() || (has_old_controller && undo::is_migration_open(image)) {
        return None;
    }
    Some(DecisionUnit::new(Subject::Cluster, [settings.new_metadata_log_id.as_ref()?.to_record()]))
}
