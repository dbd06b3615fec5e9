//! `kraft.version`, and the registrations of removed voters.

use kedge_controller::{
    controllers::{register_controller, unblocking_registrations},
    features::{FeatureUpdate, QuorumFeatures, UpgradeType, check_broker_kraft_version, update_features},
};
use kedge_metadata_state::{
    BrokerId, MetadataVersion, Uuid,
    image::{ControllerRegistration, ZkMigrationState},
    metadata_version::supported_features,
};

use crate::cluster::Cluster;

pub(crate) fn static_quorum(voter_ids: &[BrokerId]) -> QuorumFeatures {
    QuorumFeatures { voter_ids: voter_ids.to_vec(), kraft_version: 0 }
}

/// The reason for the refusal of the first update. No update of these tests has a record.
fn refusal(cluster: &mut Cluster, kraft_version: i16, updates: &[(&str, i16, UpgradeType)]) -> Option<String> {
    let update = |&(feature, feature_level, upgrade_type): &(&str, i16, UpgradeType)| FeatureUpdate {
        feature: feature.to_owned(),
        feature_level,
        upgrade_type: Some(upgrade_type),
    };
    let updates: Vec<FeatureUpdate> = updates.iter().map(update).collect();
    let quorum = QuorumFeatures { kraft_version, ..static_quorum(&[0]) };
    let decision = cluster.quietly(|context, _| update_features(context, &quorum, &updates, false));
    assert!(decision.is_empty(), "{decision:?}");
    decision.response[0].clone().err().map(|error| error.to_string())
}

#[test]
fn kraft_version_goes_up_alone_when_every_broker_supports_it_and_never_down() {
    let upgrade = ("kraft.version", 1, UpgradeType::Upgrade);
    let refused = |refusal: Option<String>, why: &str| {
        assert!(refusal.as_ref().is_some_and(|it| it.contains(why)), "{refusal:?}")
    };
    let mut cluster = Cluster::kraft_with([1]);
    refused(refusal(&mut cluster, 0, &[upgrade]), "broker 1 supports levels 0 to 0");
    cluster.image.cluster.brokers.remove(&1);
    assert_eq!(refusal(&mut cluster, 0, &[upgrade]), None);
    let release = [upgrade, ("metadata.version", 21, UpgradeType::Upgrade)];
    refused(refusal(&mut cluster, 0, &release), "must be the only one");
    assert_eq!(refusal(&mut cluster, 1, &release), None);
    refused(refusal(&mut cluster, 1, &[("kraft.version", 0, UpgradeType::UnsafeDowngrade)]), "static again");
    refused(refusal(&mut cluster, 1, &[("metadata.version", 20, UpgradeType::SafeDowngrade)]), "requires");
    cluster.image.features.zk_migration_state = ZkMigrationState::Migration;
    refused(refusal(&mut cluster, 0, &[upgrade]), "migration");
    cluster.image.features.metadata_version = MetadataVersion::from_level(20);
    refused(refusal(&mut cluster, 0, &[upgrade]), "requires metadata.version 21");
}

#[test]
fn a_dynamic_quorum_admits_only_brokers_that_follow_its_voters() {
    assert!(check_broker_kraft_version(&[].into(), 0).is_ok());
    assert!(check_broker_kraft_version(&[].into(), 1).is_err());
    assert!(check_broker_kraft_version(&supported_features(), 1).is_ok());
}

#[test]
fn a_removed_voter_is_registered_once_with_every_feature_level() {
    let mut cluster = Cluster::kraft_with([1]);
    let register = |cluster: &mut Cluster, registration: &ControllerRegistration| {
        cluster.quietly(|context, _| register_controller(context, registration));
    };
    for controller_id in [10, 11] {
        let registration = ControllerRegistration {
            controller_id,
            incarnation_id: Uuid::ONE,
            zk_migration_ready: false,
            listeners: Vec::new(),
            features: supported_features(),
        };
        register(&mut cluster, &registration);
    }
    let [removed] = &unblocking_registrations(&cluster.image, &[10])[..] else { panic!("only controller 11") };
    assert_eq!((removed.controller_id, removed.features["metadata.version"]), (11, (0, i16::MAX)));
    register(&mut cluster, removed);
    assert_eq!(unblocking_registrations(&cluster.image, &[10]), []);
}
