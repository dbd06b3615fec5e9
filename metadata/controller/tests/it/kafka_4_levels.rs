//! The levels of Kafka 4: their upgrades, eligible leader replicas, cordoned directories, CIDR hosts and UnregisterController.

use kedge_controller::{
    ApiResult, acls,
    activation::{self, LogState},
    brokers::{self, HeartbeatRequest},
    configs::{self, AlterOptions, ConfigChange, ConfigOperation, ResourceChanges},
    controllers,
    features::{self, FeatureUpdate, QuorumFeatures, UpgradeType},
    topics::{CreateTopicsRequest, create_topics},
};
use kedge_metadata_state::{
    BrokerId, Dialect, ErrorCode, Image, MetadataVersion, Record,
    image::{ConfigResource, ConfigResourceType, ControllerRegistration, LeaderRecoveryState, ZkMigrationState},
    metadata_version::{ELR_VERSION_FEATURE as ELR, METADATA_VERSION_FEATURE as METADATA},
    records::{AccessControlEntryRecord, MetadataRecord, RegisterControllerRecord},
};

use crate::cluster::{Cluster, assigned, directory, placed};

impl Cluster {
    fn update(&mut self, levels: &[(&str, i16)], upgrade_type: UpgradeType) -> ApiResult<()> {
        let update = |(feature, feature_level): &(&str, i16)| FeatureUpdate {
            feature: (*feature).to_owned(),
            feature_level: *feature_level,
            upgrade_type: Some(upgrade_type),
        };
        let updates = Vec::from_iter(levels.iter().map(update));
        let quorum = QuorumFeatures { voter_ids: vec![0], kraft_version: 0 };
        self.quietly(|context, _| features::update_features(context, &quorum, &updates, false)).response.remove(0)
    }

    /// Sets the value of the topic `t`, of a broker, or of all brokers. Returns whether a ClearElrRecord was written.
    fn set_min_isr(&mut self, name: &str, value: Option<&str>) -> ApiResult<bool> {
        let resource_type = if name == "t" { ConfigResourceType::Topic } else { ConfigResourceType::Broker };
        let operation = if value.is_some() { ConfigOperation::Set } else { ConfigOperation::Delete };
        let change =
            ConfigChange { name: "min.insync.replicas".to_owned(), operation, value: value.map(str::to_owned) };
        let resource = ConfigResource { resource_type, resource_name: name.to_owned() };
        let request = [ResourceChanges { resource, changes: vec![change] }];
        let decision =
            self.quietly(|context, _| configs::incremental_alter_configs(context, &request, AlterOptions::default()));
        let clears = decision.records().any(|record| matches!(record, Record::Metadata(MetadataRecord::ClearElr(_))));
        decision.response[0].result.clone().map(|()| clears)
    }

    /// Sets `cordoned.log.dirs` of broker 2.
    fn set_cordon(&mut self, value: &str) -> ConfigResource {
        let resource = ConfigResource { resource_type: ConfigResourceType::Broker, resource_name: "2".to_owned() };
        let replacement = [(resource.clone(), vec![("cordoned.log.dirs".to_owned(), Some(value.to_owned()))])];
        self.quietly(|context, _| configs::alter_configs(context, &replacement, AlterOptions::default()))
            .response
            .remove(0)
            .result
            .unwrap();
        resource
    }

    fn min_isr(&self, name: &str) -> Option<&str> {
        self.image.configs.get(ConfigResourceType::Broker, name)?.get("min.insync.replicas").map(String::as_str)
    }

    fn fence(&mut self, broker_ids: &[BrokerId]) {
        for broker_id in broker_ids {
            let request = HeartbeatRequest { want_fence: true, ..self.heartbeat_request(*broker_id) };
            self.quietly(|context, liveness| brokers::heartbeat(context, liveness, &request));
        }
    }

    /// The leader, the ISR, the ELR and the last known leader.
    fn state(&self) -> String {
        let it = self.partition("t", 0);
        format!("{} {:?} {:?} {:?}", it.leader, it.isr, it.elr, it.last_known_elr)
    }

    fn start_apache(&mut self, broker_id: BrokerId) {
        let mut request = self.register_request(broker_id, (self.next_offset % 251) as u8);
        request.features = [(METADATA.to_owned(), (7, 33)), (ELR.to_owned(), (0, 1))].into();
        self.register(&request).response.unwrap();
        self.heartbeat(broker_id);
    }
}

fn with_topic(min_isr: i16) -> Cluster {
    let mut cluster = Cluster::with_elr(1..=3, min_isr);
    cluster.create("t", &[&[1, 2, 3]]);
    cluster
}

fn bootstrapped(adjust: impl FnOnce(&mut Cluster)) -> Cluster {
    let mut cluster = Cluster::kraft();
    cluster.image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
    cluster.settings.bootstrap_metadata_version = MetadataVersion::LATEST;
    cluster.settings.bootstrap_features = [(ELR.to_owned(), 1)].into();
    adjust(&mut cluster);
    cluster.quietly(|context, _| activation::activate(context, LogState::default()));
    cluster
}

#[test]
fn a_new_controller_elects_a_replica_that_its_predecessor_has_passed_over() {
    let mut cluster = with_topic(2);
    cluster.fence(&[3, 2, 1]);
    let activate = |cluster: &mut Cluster| {
        cluster.quietly(|context, _| activation::activate(context, LogState::default()));
        cluster.partition("t", 0).leader
    };
    assert_eq!(activate(&mut cluster), -1);
    std::sync::Arc::make_mut(cluster.image.cluster.brokers.get_mut(&1).unwrap()).fenced = false;
    assert_eq!(activate(&mut cluster), 1);
}

#[test]
fn replicas_that_leave_below_the_minimum_are_elected_if_they_stopped_cleanly() {
    let mut cluster = with_topic(2);
    cluster.fence(&[3]);
    assert_eq!(cluster.state(), "1 [1, 2] [] []");
    cluster.fence(&[2]);
    assert_eq!(cluster.state(), "1 [1] [2] []");
    cluster.fence(&[1]);
    assert_eq!(cluster.state(), "-1 [] [1, 2] [1]");
    cluster.restart_kedge(3, true);
    cluster.start_apache(1);
    assert_eq!(cluster.state(), "-1 [] [2] [1]");
    cluster.restart_kedge(2, true);
    assert_eq!(cluster.state(), "2 [2] [] []");
    assert_eq!(cluster.partition("t", 0).last_full_isr(), Some(vec![2, 1]));
}

#[test]
fn a_crashed_kedge_leader_becomes_the_candidate_as_it_does_without_the_feature() {
    let mut cluster = with_topic(2);
    cluster.fence(&[3, 2, 1]);
    cluster.restart_kedge(1, false);
    assert_eq!(cluster.state(), "1 [1] [2] []");
    assert_eq!(cluster.partition("t", 0).last_full_isr(), Some(vec![1, 2]));
}

#[test]
fn the_last_known_leader_is_elected_uncleanly_only_if_it_will_not_compare_its_log() {
    for (is_apache, expected) in [(false, LeaderRecoveryState::Recovered), (true, LeaderRecoveryState::Recovering)] {
        let mut cluster = with_topic(2);
        cluster.fence(&[3, 2, 1]);
        cluster.restart_kedge(2, false);
        assert_eq!(cluster.state(), "-1 [] [1] [1]");
        if is_apache {
            cluster.start_apache(1)
        } else {
            cluster.restart_kedge(1, false)
        }
        assert_eq!(
            (cluster.state().as_str(), cluster.partition("t", 0).leader_recovery_state),
            ("1 [1] [] []", expected)
        );
    }
}

#[test]
fn a_change_of_the_minimum_clears_the_elr_only_where_a_leader_could_commit() {
    for resource in ["t", ""] {
        let mut cluster = with_topic(3);
        cluster.fence(&[3]);
        assert_eq!(cluster.set_min_isr(resource, Some("2")), Ok(true));
        assert_eq!(cluster.state(), "1 [1, 2] [] []");
        cluster.fence(&[2, 1]);
        assert_eq!(cluster.set_min_isr(resource, Some("3")), Ok(false));
        cluster.restart_kedge(2, true);
        assert_eq!(cluster.state(), "2 [2] [1] []");
    }
    let mut cluster = with_topic(2);
    for (resource, value) in [("", None), ("1", Some("2"))] {
        assert_eq!(cluster.set_min_isr(resource, value).unwrap_err().error_code, ErrorCode::INVALID_CONFIG);
    }
}

/// An Apache Kafka controller removes only the elected replica from the ELR, and that one would commit records without the others.
#[test]
fn a_minimum_of_one_leaves_one_eligible_replica() {
    for resource in ["t", ""] {
        let mut cluster = with_topic(2);
        cluster.fence(&[3, 1, 2]);
        assert_eq!(cluster.state(), "-1 [] [1, 2] [2]");
        cluster.set_min_isr(resource, Some("1")).unwrap();
        assert_eq!(cluster.state(), "-1 [] [2] [2]");
        cluster.restart_kedge(2, true);
        assert_eq!(cluster.state(), "2 [2] [] []");
    }
}

/// Apache Kafka needs an unclean election in both cases.
#[test]
fn a_partition_without_a_leader_gets_one_again_after_the_feature_was_disabled_or_enabled() {
    let mut cluster = with_topic(1);
    cluster.fence(&[3, 2, 1]);
    cluster.update(&[(ELR, 0)], UpgradeType::SafeDowngrade).unwrap();
    cluster.restart_kedge(2, true);
    assert_eq!(cluster.state(), "-1 [] [1] [1]");
    cluster.restart_kedge(1, false);
    assert_eq!(cluster.state(), "1 [1] [] []");

    cluster.fence(&[1]);
    assert_eq!(cluster.state(), "-1 [1] [] []");
    cluster.update(&[(ELR, 1)], UpgradeType::Upgrade).unwrap();
    cluster.restart_kedge(1, false);
    assert_eq!(cluster.state(), "1 [1] [] []");
}

#[test]
fn an_upgrade_changes_no_brokers_minimum() {
    let both = [(ELR, 1), (METADATA, 33)];
    let refusal = |cluster: &mut Cluster| cluster.update(&both, UpgradeType::Upgrade).unwrap_err().message.unwrap();
    let mut cluster = Cluster::kraft();
    cluster.start_kedge(1, 2);
    cluster.start_kedge(2, 3);
    let alone = cluster.update(&[(ELR, 1)], UpgradeType::Upgrade).unwrap_err();
    assert!(alone.message.unwrap().contains("requires metadata.version 23"));
    assert!(refusal(&mut cluster).contains("2 on brokers [1], and 3 on brokers [2]"));
    cluster.set_min_isr("2", Some("2")).unwrap();
    cluster.start_apache(3);
    assert!(refusal(&mut cluster).contains("of broker 3, which runs Apache Kafka"));
    assert_eq!(cluster.image.features.levels_of_kafka_4(), [""; 0]);

    cluster.set_min_isr("3", Some("2")).unwrap();
    cluster.update(&both, UpgradeType::Upgrade).unwrap();
    assert_eq!(["", "2", "3"].map(|name| cluster.min_isr(name)), [Some("2"), None, None]);

    let mut with_defaults = Cluster::kraft();
    with_defaults.start_kedge(1, 1);
    with_defaults.update(&both, UpgradeType::Upgrade).unwrap();
    assert_eq!(with_defaults.min_isr(""), None);
}

#[test]
fn a_new_cluster_gets_the_highest_minimum_of_its_first_brokers() {
    let mut cluster = bootstrapped(|_| {});
    for (broker_id, in_file, expected) in [(1, 1, None), (2, 2, Some("2")), (3, 1, Some("2"))] {
        cluster.start_kedge(broker_id, in_file);
        assert_eq!(cluster.min_isr(""), expected);
    }
    cluster.create("t", &[&[1]]);
    cluster.start_kedge(4, 3);
    assert_eq!(cluster.min_isr(""), Some("2"));

    let mut mixed = bootstrapped(|_| {});
    mixed.start_apache(1);
    mixed.start_kedge(2, 2);
    assert_eq!(mixed.min_isr(""), None);

    let set =
        |it: &mut Cluster| drop(it.settings.static_configs.insert("min.insync.replicas".to_owned(), "3".to_owned()));
    let mut strict = bootstrapped(set);
    strict.start_kedge(1, 2);
    assert_eq!(strict.min_isr(""), Some("3"));
}

/// Without a stored value, an Apache Kafka controller assumes that of its own file.
#[test]
fn the_brokers_minimum_is_stored_when_apache_kafka_arrives() {
    let with_files = |values: [i16; 2]| {
        let mut cluster = bootstrapped(|_| {});
        cluster.start_kedge(1, 1);
        cluster.create("t", &[&[1]]);
        (2..).zip(values).for_each(|(broker_id, value)| cluster.start_kedge(broker_id, value));
        assert_eq!(cluster.min_isr(""), None);
        cluster
    };
    for (values, expected) in [([1, 1], "1"), ([2, 1], "2")] {
        let mut cluster = with_files(values);
        cluster.fence(&[2]);
        cluster.start_apache(2);
        assert_eq!(cluster.min_isr(""), Some(expected));

        let mut cluster = with_files(values);
        let record = RegisterControllerRecord { controller_id: 9, ..Default::default() };
        let features = [(METADATA.to_owned(), (7, 33))].into();
        let apache = ControllerRegistration { features, ..ControllerRegistration::from_record(&record) };
        cluster.quietly(|context, _| controllers::register_controller(context, &apache));
        assert_eq!(cluster.min_isr(""), Some(expected));
    }
    // Nothing is known about the file of a new broker.
    let mut cluster = with_files([1, 1]);
    cluster.start_apache(4);
    cluster.fence(&[2]);
    cluster.start_apache(2);
    assert_eq!(cluster.min_isr(""), None);
}

#[test]
fn only_a_quorum_at_the_levels_of_kafka_3_takes_part_in_a_migration() {
    let features = bootstrapped(|it| it.settings.zookeeper_metadata_migration_enable = true).image.features;
    assert_eq!(
        (features.levels_of_kafka_4(), features.zk_migration_state),
        (Vec::new(), ZkMigrationState::PreMigration)
    );

    let mut unused = bootstrapped(|_| {});
    unused.settings.zookeeper_metadata_migration_enable = true;
    assert!(unused.quietly(|context, _| activation::activate(context, LogState::default())).units.is_empty());
}

#[test]
fn no_downgrade_passes_a_level_that_changes_the_records() {
    for (from, lowest) in [(22, 17), (29, 23), (31, 30), (32, 32), (33, 33)] {
        let mut cluster = Cluster::kraft();
        cluster.update(&[(METADATA, from)], UpgradeType::Upgrade).unwrap();
        cluster.update(&[(METADATA, lowest - 1)], UpgradeType::UnsafeDowngrade).unwrap_err();
        cluster.update(&[(METADATA, lowest)], UpgradeType::SafeDowngrade).unwrap();
    }
}

#[test]
fn a_broker_whose_directories_are_all_cordoned_gets_no_new_replica() {
    let mut cluster = Cluster::with_elr(1..=2, 1);
    let cordon = |cluster: &mut Cluster, directories| {
        let request = HeartbeatRequest { cordoned_directories: directories, ..cluster.heartbeat_request(2) };
        cluster.quietly(|context, liveness| brokers::heartbeat(context, liveness, &request)).units.len()
    };
    let create = |cluster: &mut Cluster| {
        let request =
            CreateTopicsRequest { topics: vec![placed("a", 1, 2), assigned("b", &[&[2]])], validate_only: true };
        let results = cluster.quietly(|context, _| create_topics(context, &request)).response;
        Vec::from_iter(results.into_iter().filter_map(|it| it.result.err()).map(|error| error.error_code))
    };
    let all = || Some(vec![directory(2)]);
    assert_eq!([all(), all(), None].map(|it| cordon(&mut cluster, it)), [1, 0, 0]);
    assert_eq!(create(&mut cluster), [ErrorCode::INVALID_REPLICATION_FACTOR, ErrorCode::INVALID_REPLICA_ASSIGNMENT]);
    assert_eq!(cordon(&mut cluster, Some(Vec::new())), 1);
    assert_eq!(create(&mut cluster), []);

    cluster.set_cordon("*");
    assert_eq!(create(&mut cluster), [ErrorCode::INVALID_REPLICATION_FACTOR, ErrorCode::INVALID_REPLICA_ASSIGNMENT]);
}

#[test]
fn a_client_of_the_controller_can_cordon_no_new_path() {
    let mut cluster = Cluster::with_elr(1..=2, 1);
    let broker = cluster.set_cordon("/a,/b");
    let mut allowed = |operation, value: &str| {
        let change = ConfigChange { name: "cordoned.log.dirs".to_owned(), operation, value: Some(value.to_owned()) };
        let request = [ResourceChanges { resource: broker.clone(), changes: vec![change] }];
        let options = AlterOptions { validate_only: true, is_direct: true };
        let decision = cluster.quietly(|context, _| configs::incremental_alter_configs(context, &request, options));
        decision.response[0].result.is_ok()
    };
    let values = ["", "*", "/b", "/b, /a", "/c", "/a,/c", "/a,*"];
    assert_eq!(values.map(|value| allowed(ConfigOperation::Set, value)), [true, true, true, true, false, false, false]);
    assert_eq!(["/a", "/c", "*"].map(|value| allowed(ConfigOperation::Append, value)), [true, false, false]);
    assert!(allowed(ConfigOperation::Subtract, "/a"));
}

#[test]
fn a_cidr_host_and_the_operation_of_kafka_4_need_their_levels() {
    let create_for = |mut cluster: Cluster, host: &str, operation| {
        let acl = AccessControlEntryRecord {
            resource_type: 2,
            resource_name: "t".to_owned(),
            pattern_type: 3,
            principal: "User:a".to_owned(),
            host: host.to_owned(),
            operation,
            permission_type: 2,
            ..Default::default()
        };
        cluster.quietly(|context, _| acls::create_acls(context, &[acl])).response.remove(0).map_err(|it| it.error_code)
    };
    let two_phase_commit =
        [Cluster::zookeeper(), Cluster::kraft(), Cluster::with_elr([], 1)].map(|it| create_for(it, "*", 15));
    assert_eq!(two_phase_commit, [Err(ErrorCode::INVALID_REQUEST), Err(ErrorCode::INVALID_REQUEST), Ok(())]);
    let create = |cluster, host| create_for(cluster, host, 3);
    assert_eq!(create(Cluster::zookeeper(), "10.0.0.0/8"), Ok(()));
    assert_eq!(create(Cluster::kraft(), "10.0.0.0/8"), Err(ErrorCode::UNSUPPORTED_VERSION));
    assert_eq!(create(Cluster::with_elr([], 1), "10.0.0.0/8"), Ok(()));
    assert_eq!(create(Cluster::with_elr([], 1), "10.0.0.0/33"), Err(ErrorCode::INVALID_REQUEST));
}

#[test]
fn another_controller_can_be_unregistered_at_the_last_level() {
    let mut cluster = Cluster::kraft();
    let other =
        ControllerRegistration::from_record(&RegisterControllerRecord { controller_id: 7, ..Default::default() });
    cluster.quietly(|context, _| controllers::register_controller(context, &other));
    let unregister = |cluster: &mut Cluster, id| {
        let result = cluster.quietly(|context, _| controllers::unregister_controller(context, id)).response;
        result.map_or_else(|error| error.error_code, |()| ErrorCode::NONE)
    };
    assert_eq!(unregister(&mut cluster, 7), ErrorCode::UNSUPPORTED_VERSION);
    cluster.update(&[(METADATA, 33)], UpgradeType::Upgrade).unwrap();
    let expected = [ErrorCode::INVALID_REQUEST, ErrorCode::NONE, ErrorCode::CONTROLLER_ID_NOT_REGISTERED];
    assert_eq!([0, 7, 7].map(|id| unregister(&mut cluster, id)), expected);
}
