//! The metadata log of a finalized cluster, whose snapshots may no longer say that it was migrated.
//!
//! An Apache Kafka 4 controller leaves ZkMigrationState out of its snapshots. A broker without `process.roles` would conclude that the
//! log is not authoritative. It would wait for ZooKeeper, or return to the outdated metadata there.

use std::sync::Arc;

use async_trait::async_trait;
use kedge_cluster::metadata_source::{MetadataSource, SourceEvent};
use kedge_metadata_state::{BrokerId, Image, Uuid, image::ZkMigrationState};
use kedge_replica::SourceStamp;

use super::source_file::SourceFiles;

/// Restores POST_MIGRATION in the snapshots of a log, once this broker has seen the migration finalized.
pub(super) struct FinalizedLog {
    pub(super) source: Box<dyn MetadataSource>,
    pub(super) files: Arc<SourceFiles>,
    pub(super) broker_id: BrokerId,
    pub(super) directory_id: Uuid,
}

#[async_trait]
impl MetadataSource for FinalizedLog {
    async fn next(&mut self) -> SourceEvent {
        let mut event = self.source.next().await;
        if let SourceEvent::Image { image, .. } = &mut event
            && self.files.is_final()
            && has_lost_its_state(image, self.broker_id, self.directory_id)
        {
            Arc::make_mut(image).features.zk_migration_state = ZkMigrationState::PostMigration;
        }
        event
    }

    async fn stop(self: Box<Self>) -> SourceStamp {
        self.source.stop().await
    }
}

/// A newly formatted quorum has no state either. Following it would set every replica aside, so the log must know this broker's disk.
fn has_lost_its_state(image: &Image, broker_id: BrokerId, directory_id: Uuid) -> bool {
    let registration = image.cluster.brokers.get(&broker_id);
    image.features.zk_migration_state == ZkMigrationState::None
        && registration.is_some_and(|broker| broker.directories.contains(&directory_id))
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{
        Authority, Dialect, MetadataVersion, image::BrokerRegistration, records::RegisterBrokerRecord,
    };

    use super::*;

    const STAMP: SourceStamp = SourceStamp { authority: Authority::KRaft, controller_epoch: 1, metadata_offset: 9 };

    struct Snapshot(Arc<Image>);

    #[async_trait]
    impl MetadataSource for Snapshot {
        async fn next(&mut self) -> SourceEvent {
            SourceEvent::Image { stamp: STAMP, image: self.0.clone() }
        }

        async fn stop(self: Box<Self>) -> SourceStamp {
            STAMP
        }
    }

    #[tokio::test]
    async fn the_state_is_restored_only_after_finalize_and_only_in_this_brokers_log() {
        use ZkMigrationState as Z;
        let [own, other] = [1, 2].map(|byte| Uuid::from_bytes([byte; 16]));
        for (is_final, registered, state, expected) in [
            (true, Some(own), Z::None, Z::PostMigration),
            (false, Some(own), Z::None, Z::None),
            (true, Some(other), Z::None, Z::None),
            (true, None, Z::None, Z::None),
            (true, Some(own), Z::PreMigration, Z::PreMigration),
        ] {
            let dirs = [tempfile::tempdir().unwrap()];
            let paths = [dirs[0].path().to_owned()];
            if is_final {
                SourceFiles::read(&paths, Some("cluster")).unwrap().remember_final("cluster");
            }
            let mut image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
            image.features.zk_migration_state = state;
            if let Some(directory_id) = registered {
                let record = RegisterBrokerRecord { broker_id: 1, log_dirs: vec![directory_id], ..Default::default() };
                image.cluster.brokers.insert(1, BrokerRegistration::from_record(&record).into());
            }
            let files = Arc::new(SourceFiles::read(&paths, Some("cluster")).unwrap());
            let source = Box::new(Snapshot(Arc::new(image)));
            let mut log = FinalizedLog { source, files, broker_id: 1, directory_id: own };
            let SourceEvent::Image { image, .. } = log.next().await else { panic!("not an image") };
            assert_eq!(image.features.zk_migration_state, expected, "{is_final} {registered:?} {state:?}");
        }
    }
}
