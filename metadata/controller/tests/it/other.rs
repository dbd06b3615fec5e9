//! Producer ids, directories, controllers, activation, migration state.

use kedge_controller::{
    activation::{LogState, activate},
    controllers::register_controller,
    directories::{AssignReplicasRequest, assign_replicas_to_dirs},
    features::{FeatureUpdate, UpgradeType, set_zk_migration_state, update_features},
    producer_ids::allocate_producer_ids,
};
use kedge_metadata_state::{
    Dialect, ErrorCode, Image, MetadataVersion, Uuid,
    image::{ControllerRegistration, ZkMigrationState},
    sidecar::MigrationPhase,
};

use crate::cluster::{Cluster, endpoint, migration_facts, uuid};
use crate::voters::static_quorum;

#[test]
fn producer_id_blocks_never_overlap() {
    let mut cluster = Cluster::kraft_with([1]);
    let broker_epoch = cluster.broker_epoch(1);
    let allocate = |cluster: &mut Cluster| {
        cluster.run("allocate", |context, _| allocate_producer_ids(context, 1, broker_epoch)).response
    };
    assert_eq!(allocate(&mut cluster).map(|block| block.first_producer_id), Ok(0));
    assert_eq!(allocate(&mut cluster).map(|block| block.first_producer_id), Ok(1_000));
    cluster.image.next_producer_id = i64::MAX - 999;
    assert_eq!(allocate(&mut cluster).unwrap_err().error_code, ErrorCode::UNKNOWN_SERVER_ERROR);
    let stale = cluster.quietly(|context, _| allocate_producer_ids(context, 1, broker_epoch + 1));
    assert_eq!(stale.response.unwrap_err().error_code, ErrorCode::STALE_BROKER_EPOCH);
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn after_a_migration_no_block_follows_one_that_zookeeper_may_show() {
    use kedge_metadata_state::image::ZkMigrationState;
    for state in [ZkMigrationState::Migration, ZkMigrationState::PostMigration] {
        let mut cluster = Cluster::kraft_with([1]);
        cluster.image.features.zk_migration_state = state;
        let broker_epoch = cluster.broker_epoch(1);
        let mut allocate =
            || cluster.quietly(|context, _| allocate_producer_ids(context, 1, broker_epoch)).response.unwrap();
        assert_eq!([allocate(), allocate()].map(|block| block.first_producer_id), [1_000_000, 2_001_000]);
    }
}

#[test]
fn replicas_are_assigned_to_directories() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    let topic_id = cluster.create("t", &[&[1, 2], &[2, 1]]);
    let alone = cluster.create("alone", &[&[2]]);
    let broker_epoch = cluster.broker_epoch(1);
    let request = |assignments| AssignReplicasRequest { broker_id: 1, broker_epoch, assignments };
    let online = cluster.image.cluster.brokers[&1].directories[0];
    let known = request(vec![(online, topic_id, 0), (online, topic_id, 9), (online, Uuid::ONE, 0), (online, alone, 0)]);
    let decision = cluster.quietly(|context, _| assign_replicas_to_dirs(context, &known));
    let results: Vec<_> = decision.response.expect("the epoch is right").into_iter().map(|it| it.result).collect();
    use ErrorCode as E;
    let expected =
        [Ok(()), Err(E::UNKNOWN_TOPIC_OR_PARTITION), Err(E::UNKNOWN_TOPIC_ID), Err(E::NOT_LEADER_OR_FOLLOWER)];
    assert_eq!(results, expected);
    assert!(decision.units.is_empty(), "it lies there already");
    let failed = request(vec![(uuid(7, 7), topic_id, 0), (uuid(7, 7), topic_id, 1)]);
    cluster.quietly(|context, _| assign_replicas_to_dirs(context, &failed));
    cluster.note_partitions();
    assert_eq!(cluster.partition("t", 0).directories[0], uuid(7, 7));
    let many = request(vec![(online, topic_id, 0); 2_251]);
    let decision = cluster.quietly(|context, _| assign_replicas_to_dirs(context, &many));
    assert_eq!(decision.response.unwrap_err().error_code, E::INVALID_REQUEST);
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn a_lost_replica_stops_leading_and_leads_again_when_it_is_repaired() {
    let mut cluster = Cluster::kraft_with([1]);
    let topic_id = cluster.create("t", &[&[1]]);
    let broker_epoch = cluster.broker_epoch(1);
    let online = cluster.image.cluster.brokers[&1].directories[0];
    for (directory, leader) in [(Uuid::from_u128(2), -1), (online, 1)] {
        let request = AssignReplicasRequest { broker_id: 1, broker_epoch, assignments: vec![(directory, topic_id, 0)] };
        cluster.quietly(|context, _| assign_replicas_to_dirs(context, &request));
        assert_eq!(cluster.partition("t", 0).leader, leader);
    }
}

#[test]
fn a_controller_registers_once() {
    let mut cluster = Cluster::kraft();
    let mut registration = ControllerRegistration {
        controller_id: 3_000,
        incarnation_id: uuid(1, 1),
        zk_migration_ready: true,
        listeners: vec![endpoint(3)],
        features: [("metadata.version".to_owned(), (17, 21))].into(),
    };
    assert_eq!(cluster.quietly(|context, _| register_controller(context, &registration)).units.len(), 1);
    assert!(cluster.quietly(|context, _| register_controller(context, &registration)).is_empty());
    registration.incarnation_id = uuid(1, 2);
    assert_eq!(cluster.quietly(|context, _| register_controller(context, &registration)).units.len(), 1);
    assert_eq!(*cluster.image.cluster.controllers[&3_000], registration);
}

#[test]
fn a_log_keeps_its_first_id() {
    let mut cluster = Cluster::kraft();
    for id in ["first", "second"] {
        cluster.settings.new_metadata_log_id = Some(id.into());
        cluster.quietly(|context, _| activate(context, LogState::default()));
        assert_eq!(cluster.image.features.metadata_log_id, Some("first".into()));
    }
}

#[test]
fn the_first_records_of_a_log() {
    let mut cluster = Cluster::kraft();
    cluster.image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
    cluster.run("an empty log", |context, _| activate(context, LogState::default()));
    cluster.run("a log with content", |context, _| activate(context, LogState::default()));
    let open = LogState { open_transaction: true, ..LogState::default() };
    cluster.run("an open transaction", |context, _| activate(context, open.clone()));
    cluster.image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
    cluster.settings.zookeeper_metadata_migration_enable = true;
    cluster.settings.bootstrap_metadata_version = MetadataVersion::MIN;
    cluster.run("a quorum to move to, its bootstrap cut off", |context, _| activate(context, open));
    assert_eq!(cluster.image.features.metadata_version, Some(MetadataVersion::MIN));
    insta::assert_snapshot!(cluster.transcript);
}

/// Started once without the flag (upstream needs the directories wiped then): nothing was decided yet, so it is not too late.
#[test]
fn an_unused_quorum_may_still_become_the_target_of_a_migration() {
    let mut cluster = Cluster::kraft();
    cluster.image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
    cluster.quietly(|context, _| activate(context, LogState::default()));
    assert_eq!(cluster.image.features.zk_migration_state, ZkMigrationState::None);
    cluster.settings.zookeeper_metadata_migration_enable = true;
    cluster.quietly(|context, _| activate(context, LogState::default()));
    assert_eq!(cluster.image.features.zk_migration_state, ZkMigrationState::PreMigration);
    assert!(cluster.quietly(|context, _| activate(context, LogState::default())).is_empty());
    // A cluster that has brokers was created in KRaft mode, and cannot become the target of a migration.
    let mut cluster = Cluster::kraft_with([1]);
    cluster.settings.zookeeper_metadata_migration_enable = true;
    assert!(cluster.quietly(|context, _| activate(context, LogState::default())).is_empty());
}

/// The snapshots of an Apache Kafka 4 controller have no ZkMigrationState.
#[test]
fn only_a_finalized_migration_gets_its_state_back_from_the_sidecar() {
    for (phase, expected) in
        [(MigrationPhase::Final, ZkMigrationState::PostMigration), (MigrationPhase::Dual, ZkMigrationState::None)]
    {
        let mut cluster = Cluster::kraft_with([1]);
        cluster.image.sidecar.migration = Some(migration_facts(phase));
        cluster.quietly(|context, _| activate(context, LogState::default()));
        assert_eq!(cluster.image.features.zk_migration_state, expected);
    }
}

#[test]
fn migration_state_is_written_once() {
    let mut cluster = Cluster::kraft();
    let set = |cluster: &mut Cluster, state| cluster.quietly(|context, _| set_zk_migration_state(context, state));
    assert!(set(&mut cluster, ZkMigrationState::None).is_empty());
    assert_eq!(set(&mut cluster, ZkMigrationState::Migration).units.len(), 1);
    assert!(set(&mut cluster, ZkMigrationState::Migration).is_empty());
}

/// A cluster that came from Kafka 3.7 stands at 19.
#[test]
fn metadata_version_moves_when_every_node_supports_it() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    cluster.image.features.metadata_version = MetadataVersion::from_level(19);
    let voters = [0, 3_000];
    let update = |cluster: &mut Cluster, feature_level, upgrade_type| {
        let asked =
            [FeatureUpdate { feature: "metadata.version".to_owned(), feature_level, upgrade_type: Some(upgrade_type) }];
        let decision = cluster.quietly(|context, _| update_features(context, &static_quorum(&voters), &asked, false));
        assert!(decision.response[0].is_ok() || decision.is_empty());
        let level = cluster.image.features.metadata_version.unwrap().feature_level();
        (decision.response[0].clone().map_err(|error| error.message.unwrap()), level)
    };
    use UpgradeType::{SafeDowngrade, UnsafeDowngrade, Upgrade};
    let refused = |(result, level): (Result<(), String>, i16), why: &str| {
        assert!(result.as_ref().is_err_and(|message| message.contains(why)), "{result:?}");
        assert_eq!(level, 19);
    };
    refused(update(&mut cluster, 21, Upgrade), "controller 3000 has not reported");
    let registration = |highest: i16| ControllerRegistration {
        controller_id: 3_000,
        incarnation_id: uuid(1, highest as u8),
        zk_migration_ready: false,
        listeners: vec![endpoint(3)],
        features: [("metadata.version".to_owned(), (17, highest))].into(),
    };
    cluster.quietly(|context, _| register_controller(context, &registration(20)));
    refused(update(&mut cluster, 21, Upgrade), "controller 3000 supports levels 17 to 20");
    cluster.quietly(|context, _| register_controller(context, &registration(21)));
    refused(update(&mut cluster, 22, Upgrade), "broker 1 supports levels 1 to 21");
    refused(update(&mut cluster, 34, Upgrade), "controller 0 supports levels 17 to 33");
    refused(update(&mut cluster, 17, Upgrade), "does not allow a downgrade");
    refused(update(&mut cluster, 21, UnsafeDowngrade), "is not a downgrade");
    cluster.image.features.zk_migration_state = ZkMigrationState::Migration;
    refused(update(&mut cluster, 21, Upgrade), "a migration from ZooKeeper is in progress");
    cluster.image.features.zk_migration_state = ZkMigrationState::PostMigration;
    assert_eq!(update(&mut cluster, 21, Upgrade), (Ok(()), 21));
    assert_eq!(update(&mut cluster, 21, Upgrade), (Ok(()), 21));
    assert_eq!(update(&mut cluster, 20, SafeDowngrade), (Ok(()), 20));
    // A dry run, and a feature that is not there.
    let update =
        |feature: &str, upgrade_type| FeatureUpdate { feature: feature.to_owned(), feature_level: 21, upgrade_type };
    let asked = [
        update("metadata.version", Some(Upgrade)),
        update("kraft.version", Some(Upgrade)),
        update("metadata.version", None),
    ];
    let decision = cluster.quietly(|context, _| update_features(context, &static_quorum(&voters), &asked, true));
    assert!(decision.is_empty());
    assert_eq!(decision.response.iter().map(Result::is_ok).collect::<Vec<_>>(), [false; 3]);
    assert!(
        decision.response[0]
            .as_ref()
            .unwrap_err()
            .to_string()
            .contains("No feature was changed, because kraft.version")
    );
    assert_eq!(decision.response[1].as_ref().unwrap_err().error_code, ErrorCode::INVALID_UPDATE_VERSION);
    assert!(
        decision.response[1].as_ref().unwrap_err().to_string().contains("kedge features upgrade --release-version")
    );
}

#[test]
fn an_ordinary_heartbeat_has_no_records() {
    let mut cluster = Cluster::kraft_with([1]);
    assert!(cluster.heartbeat(1).is_empty());
}

#[test]
fn group_version_waits_for_the_last_broker_that_lacks_it() {
    let mut cluster = Cluster::kraft_with([1]);
    let update = |cluster: &mut Cluster, feature_level, upgrade_type| {
        let asked =
            [FeatureUpdate { feature: "group.version".to_owned(), feature_level, upgrade_type: Some(upgrade_type) }];
        let decision = cluster.quietly(|context, _| update_features(context, &static_quorum(&[0]), &asked, false));
        decision.response[0].clone().map(|()| cluster.image.features.finalized_levels.get("group.version").copied())
    };
    let refusal = update(&mut cluster, 1, UpgradeType::Upgrade).unwrap_err().message.unwrap();
    assert!(refusal.contains("broker 1 supports levels 0 to 0"), "{refusal}");
    cluster.image.cluster.brokers.remove(&1);
    assert_eq!(update(&mut cluster, 1, UpgradeType::Upgrade).unwrap(), Some(1));
    assert_eq!(update(&mut cluster, 0, UpgradeType::SafeDowngrade).unwrap(), None);
}
