//! What the metadata says about `kedge migrate undo`, which returns a finalized cluster to dual-write mode.
//!
//! Controllers read [`UndoFacts`] from the sidecar. Brokers cannot see the sidecar, so they get the address of ZooKeeper from a
//! config record of an internal resource. See `docs/decisions/undo.md`.

pub use crate::sidecar::UndoFacts;
use crate::{
    Image, Record,
    image::{ConfigResource, ConfigResourceType, ZkMigrationState},
    records::{ConfigRecord, MetadataRecord},
};

/// The name of the broker resource that holds the address. It is not a broker ID, so clients can neither describe nor alter it, and
/// Apache Kafka brokers ignore it. An Apache Kafka 4 controller cannot replay it, so the voters take a snapshot after its deletion.
const RESOURCE_NAME: &str = "kedge.undo";
const ZOOKEEPER_CONNECT: &str = "zookeeper.connect";

/// The last undo, if there was one since the last finalization.
pub fn facts(image: &Image) -> Option<&UndoFacts> {
    image.sidecar.migration.as_ref()?.undo.as_deref()
}

/// See [`UndoFacts::is_in_progress`].
pub fn is_in_progress(image: &Image) -> bool {
    facts(image).is_some_and(|undo| undo.is_in_progress)
}

/// Whether the quorum writes its changes to ZooKeeper.
pub fn is_mirrored(image: &Image) -> bool {
    image.features.zk_migration_state == ZkMigrationState::Migration || is_in_progress(image)
}

/// Whether the quorum is part of a migration that is not finalized, or is being undone.
pub fn is_migration_open(image: &Image) -> bool {
    image.features.zk_migration_state == ZkMigrationState::PreMigration || is_mirrored(image)
}

/// Whether this is the resource that holds the address. It is never written to ZooKeeper.
pub fn is_internal(resource: &ConfigResource) -> bool {
    resource.resource_type == ConfigResourceType::Broker && resource.resource_name == RESOURCE_NAME
}

/// The address of the last undo, until the next finalization or the next copy from ZooKeeper.
pub fn zookeeper_connect(image: &Image) -> Option<&str> {
    image.configs.get(ConfigResourceType::Broker, RESOURCE_NAME)?.get(ZOOKEEPER_CONNECT).map(String::as_str)
}

/// The record that sets or deletes the address.
pub fn zookeeper_connect_record(value: Option<String>) -> Record {
    let record = ConfigRecord {
        resource_type: ConfigResourceType::Broker as i8,
        resource_name: RESOURCE_NAME.to_owned(),
        name: ZOOKEEPER_CONNECT.to_owned(),
        value,
    };
    MetadataRecord::Config(record).into()
}

/// The record that deletes the address, if the image has one.
pub fn zookeeper_connect_deletion(image: &Image) -> Option<Record> {
    zookeeper_connect(image).map(|_| zookeeper_connect_record(None))
}

/// The address that a record sets, or its deletion; none for any other record.
pub fn zookeeper_connect_set_by(record: &Record) -> Option<Option<&str>> {
    let Record::Metadata(MetadataRecord::Config(config)) = record else { return None };
    let is_internal = config.resource_type == ConfigResourceType::Broker as i8 && config.resource_name == RESOURCE_NAME;
    (is_internal && config.name == ZOOKEEPER_CONNECT).then_some(config.value.as_deref())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_controller_uses_the_named_zookeeper_until_its_properties_change() {
        let replaced = ["old:2181".to_owned()].into();
        let mut undo = UndoFacts { zookeeper_connect: "new:2181".to_owned(), replaced, is_in_progress: true };
        assert_eq!(undo.connect_for(Some("third:2181")), "new:2181");
        undo.is_in_progress = false;
        assert_eq!(undo.connect_for(None), "new:2181");
        assert_eq!(undo.connect_for(Some("old:2181")), "new:2181");
        assert_eq!(undo.connect_for(Some("third:2181")), "third:2181");
    }
}
