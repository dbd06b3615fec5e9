//! Registration, heartbeats, fencing, controlled shutdown under KRaft.

use kedge_controller::brokers::{
    HeartbeatReply, HeartbeatRequest, fence_one_stale_broker, heartbeat, late_heartbeat, register_broker,
    unregister_broker,
};
use kedge_controller::liveness::Liveness;
use kedge_metadata_state::{
    ErrorCode, MonotonicTime, Uuid,
    image::ZkMigrationState,
    sidecar::{MigrationFacts, MigrationPhase, UndoFacts},
};

use crate::cluster::{Cluster, SESSION_MS, directory, migration_facts, uuid};

fn beat(cluster: &mut Cluster, title: &str, request: &HeartbeatRequest) -> HeartbeatReply {
    cluster.run(title, |context, liveness| heartbeat(context, liveness, request)).response.expect("the epoch is right")
}

#[test]
fn a_broker_starts_fenced_and_is_unfenced_when_it_has_caught_up() {
    let mut cluster = Cluster::kraft();
    let request = cluster.register_request(1, 1);
    cluster.run("register 1", |context, liveness| register_broker(context, liveness, &request));
    let mut early = cluster.heartbeat_request(1);
    early.current_metadata_offset = 99;
    beat(&mut cluster, "heartbeat before its own registration is applied", &early);
    let mut waiting = cluster.heartbeat_request(1);
    waiting.want_fence = true;
    beat(&mut cluster, "heartbeat, caught up, still opening logs", &waiting);
    let ready = cluster.heartbeat_request(1);
    beat(&mut cluster, "heartbeat, ready", &ready);
    beat(&mut cluster, "heartbeat again", &ready);
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn a_new_incarnation_leaves_every_isr_before_it_is_registered() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    cluster.create("t", &[&[1, 2], &[2, 1]]);
    cluster.create("single", &[&[1]]);
    cluster.now_ms = SESSION_MS + 1;
    let request = cluster.register_request(1, 77);
    cluster.run("register 1 anew", |context, liveness| register_broker(context, liveness, &request));
    cluster.note_partitions();
    let ready = cluster.heartbeat_request(1);
    beat(&mut cluster, "heartbeat, ready", &ready);
    cluster.note_partitions();
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn the_same_incarnation_amends_its_registration() {
    let mut cluster = Cluster::kraft();
    let mut request = cluster.register_request(1, 1);
    cluster.register(&request);
    cluster.heartbeat(1);
    let broker_epoch = cluster.broker_epoch(1);
    cluster.create("t", &[&[1]]);
    request.rack = Some("r".to_owned());
    let decision = cluster.register(&request);
    assert_eq!(decision.response, Ok(broker_epoch));
    assert_eq!(decision.records().count(), 1);
    let registration = &cluster.image.cluster.brokers[&1];
    assert_eq!((registration.fenced, registration.rack.as_deref()), (false, Some("r")));
    assert_eq!(cluster.partition("t", 0).leader, 1);
}

#[test]
fn registrations_that_are_refused() {
    type Change = fn(&mut kedge_controller::brokers::RegisterBrokerRequest);
    let cases: &[(&str, Change, ErrorCode)] = &[
        ("cluster", |it| it.cluster_id = "other".to_owned(), ErrorCode::INCONSISTENT_CLUSTER_ID),
        ("alive", |it| it.incarnation_id = uuid(9, 9), ErrorCode::DUPLICATE_BROKER_REGISTRATION),
        ("zk", |it| it.is_migrating_zk_broker = true, ErrorCode::BROKER_ID_NOT_REGISTERED),
        ("no dir", |it| it.directories.clear(), ErrorCode::INVALID_REGISTRATION),
        ("reserved dir", |it| it.directories = vec![Uuid::ONE], ErrorCode::INVALID_REGISTRATION),
        ("dir twice", |it| it.directories = vec![uuid(8, 8); 2], ErrorCode::INVALID_REGISTRATION),
        ("dir of another", |it| it.directories = vec![directory(2)], ErrorCode::INVALID_REGISTRATION),
        ("no metadata.version", |it| it.features.clear(), ErrorCode::UNSUPPORTED_VERSION),
        (
            "old metadata.version",
            |it| it.features = [("metadata.version".to_owned(), (1, 20))].into(),
            ErrorCode::UNSUPPORTED_VERSION,
        ),
        (
            "feature must be on",
            |it| it.features.extend([("group.version".to_owned(), (1, 1))]),
            ErrorCode::UNSUPPORTED_VERSION,
        ),
    ];
    for (name, change, expected) in cases {
        let mut cluster = Cluster::kraft_with([2]);
        let mut request = cluster.register_request(1, 1);
        cluster.register(&request);
        cluster.heartbeat(1);
        change(&mut request);
        let decision = cluster.register(&request);
        assert_eq!(decision.response.expect_err(name).error_code, *expected, "{name}");
        assert!(decision.units.is_empty(), "{name}");
    }
}

#[test]
fn a_finalized_feature_that_the_broker_does_not_list_refuses_it() {
    let mut cluster = Cluster::kraft();
    cluster.image.features.finalized_levels.insert("group.version".to_owned(), 1);
    let mut request = cluster.register_request(1, 1);
    let decision = cluster.register(&request);
    assert_eq!(decision.response.unwrap_err().error_code, ErrorCode::UNSUPPORTED_VERSION);
    request.features.insert("group.version".to_owned(), (0, 1));
    let decision = cluster.register(&request);
    assert!(decision.response.is_ok());
}

#[test]
fn migration_state_decides_who_may_register() {
    for (state, zk_mode, kraft_mode) in [
        (ZkMigrationState::None, false, true),
        (ZkMigrationState::PreMigration, true, false),
        (ZkMigrationState::Migration, true, true),
        (ZkMigrationState::PostMigration, false, true),
    ] {
        for (is_migrating_zk_broker, expected) in [(true, zk_mode), (false, kraft_mode)] {
            let mut cluster = Cluster::kraft();
            cluster.image.features.zk_migration_state = state;
            let mut request = cluster.register_request(1, 1);
            request.is_migrating_zk_broker = is_migrating_zk_broker;
            let decision = cluster.register(&request);
            assert_eq!(decision.response.is_ok(), expected, "{state:?} {is_migrating_zk_broker}");
        }
    }
}

#[test]
fn an_apache_broker_in_migration_mode_may_have_an_older_protocol_version() {
    let (unsupported, invalid) = (Err(ErrorCode::UNSUPPORTED_VERSION), Err(ErrorCode::INVALID_REGISTRATION));
    for (name, protocol_level, is_kafka_3_9, listener_name, expected) in [
        ("3.9", 21, true, "PLAINTEXT", Ok(())),
        ("3.9 with protocol version 3.4", 8, true, "PLAINTEXT", Ok(())),
        ("3.9 with protocol version 3.3", 7, true, "PLAINTEXT", unsupported),
        ("3.7 under metadata.version 3.9", 19, false, "PLAINTEXT", unsupported),
        ("no inter-broker listener", 21, true, "CLIENTS", invalid),
    ] {
        let mut cluster = Cluster::kraft();
        cluster.image.features.zk_migration_state = ZkMigrationState::PreMigration;
        let mut request = cluster.register_request(1, 1);
        request.is_migrating_zk_broker = true;
        request.listeners[0].listener_name = listener_name.to_owned();
        request.features = [("metadata.version".to_owned(), (protocol_level, protocol_level))].into();
        request.features.extend(is_kafka_3_9.then(|| ("kraft.version".to_owned(), (0, 1))));
        let decision = cluster.register(&request);
        assert_eq!(decision.response.map(drop).map_err(|error| error.error_code), expected, "{name}");
    }
}

fn with_apache_broker_in_migration_mode() -> Cluster {
    let mut cluster = Cluster::kraft();
    cluster.image.features.zk_migration_state = ZkMigrationState::Migration;
    let mut request = cluster.register_request(1, 1);
    request.is_migrating_zk_broker = true;
    request.features = [("metadata.version".to_owned(), (21, 21)), ("kraft.version".to_owned(), (0, 1))].into();
    cluster.register(&request).response.unwrap();
    cluster
}

#[test]
fn after_an_undo_an_apache_broker_stays_fenced_until_it_is_in_the_right_zookeeper_and_that_is_complete() {
    let mut cluster = with_apache_broker_in_migration_mode();
    let connect = kedge_metadata_state::undo::zookeeper_connect_record(Some("new:2181".to_owned()));
    cluster.image = cluster.image.with_records([connect]).unwrap();
    for (in_zookeeper, is_in_progress, is_fenced) in [(2, false, true), (1, true, true), (1, false, false)] {
        let undo = UndoFacts { zookeeper_connect: "new:2181".to_owned(), replaced: [].into(), is_in_progress };
        cluster.image.sidecar.migration =
            Some(MigrationFacts { undo: Some(Box::new(undo)), ..migration_facts(MigrationPhase::Dual) });
        cluster.liveness.set_in_zookeeper([in_zookeeper].into());
        let ready = cluster.heartbeat_request(1);
        assert_eq!(beat(&mut cluster, "heartbeat", &ready).is_fenced, is_fenced);
    }
}

#[test]
fn an_apache_broker_in_migration_mode_stays_fenced_after_finalize() {
    for (state, is_fenced) in [(ZkMigrationState::Migration, false), (ZkMigrationState::PostMigration, true)] {
        let mut cluster = with_apache_broker_in_migration_mode();
        cluster.image.features.zk_migration_state = state;
        let ready = cluster.heartbeat_request(1);
        assert_eq!(beat(&mut cluster, "heartbeat", &ready).is_fenced, is_fenced, "{state:?}");
    }
}

#[test]
fn the_switch_of_a_broker_amends_and_elects_nobody() {
    let mut cluster = Cluster::kraft();
    cluster.image.features.zk_migration_state = ZkMigrationState::PreMigration;
    let mut request = cluster.register_request(1, 1);
    request.is_migrating_zk_broker = true;
    cluster.register(&request).response.expect("joins");
    cluster.heartbeat(1);
    cluster.image.features.zk_migration_state = ZkMigrationState::Migration;
    cluster.create("t", &[&[1]]);
    request.is_migrating_zk_broker = false;
    cluster.run("switch", |context, liveness| register_broker(context, liveness, &request));
    cluster.note_partitions();
    insta::assert_snapshot!(cluster.transcript);
    assert!(!cluster.image.cluster.brokers[&1].is_migrating_zk_broker);
}

#[test]
fn silent_brokers_are_fenced_one_at_a_time_longest_silence_first() {
    let mut cluster = Cluster::kraft_with([1, 2, 3]);
    cluster.create("t", &[&[1, 2, 3]]);
    cluster.create("pair", &[&[2, 1]]);
    cluster.create("single", &[&[2]]);
    cluster.now_ms = 1_000;
    cluster.heartbeat(3);
    cluster.now_ms = SESSION_MS;
    cluster.run("scan at the very end of the session", fence_one_stale_broker);
    cluster.now_ms = SESSION_MS + 1;
    cluster.run("scan 1", fence_one_stale_broker);
    cluster.run("scan 2", fence_one_stale_broker);
    cluster.run("scan 3", fence_one_stale_broker);
    cluster.note_partitions();
    let second = cluster.heartbeat_request(2);
    beat(&mut cluster, "2 is back", &second);
    cluster.note_partitions();
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn controlled_shutdown_waits_until_the_others_know() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    cluster.create("t", &[&[1, 2], &[2, 1]]);
    for broker_id in [1, 2] {
        cluster.heartbeat(broker_id);
    }
    let known_to_2 = cluster.next_offset - 1;
    let mut leaving = cluster.heartbeat_request(1);
    leaving.want_shut_down = true;
    beat(&mut cluster, "1 wants to shut down", &leaving);
    beat(&mut cluster, "1 asks again, 2 has not heard", &leaving);
    let mut second = cluster.heartbeat_request(2);
    second.current_metadata_offset = known_to_2;
    beat(&mut cluster, "2 beats, behind", &second);
    beat(&mut cluster, "1 asks again", &leaving);
    second.current_metadata_offset = cluster.next_offset - 1;
    beat(&mut cluster, "2 has caught up", &second);
    beat(&mut cluster, "1 asks again", &leaving);
    beat(&mut cluster, "1 asks once more, fenced", &leaving);
    cluster.note_partitions();
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn a_broker_that_leads_nothing_may_stop_at_once() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    cluster.create("t", &[&[1, 2]]);
    let mut leaving = cluster.heartbeat_request(2);
    leaving.want_shut_down = true;
    let reply = beat(&mut cluster, "2 wants to shut down", &leaving);
    assert!(reply.should_shut_down && reply.is_fenced);
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn want_fence_fences() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    cluster.create("t", &[&[1, 2]]);
    let mut request = cluster.heartbeat_request(1);
    request.want_fence = true;
    beat(&mut cluster, "1 wants to be fenced", &request);
    beat(&mut cluster, "1 still does", &request);
    request.want_shut_down = true;
    beat(&mut cluster, "1 wants to stop", &request);
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn stale_epochs_are_refused_and_late_heartbeats_only_keep_the_session() {
    let mut cluster = Cluster::kraft_with([1]);
    let mut request = cluster.heartbeat_request(1);
    request.broker_epoch -= 1;
    let decision = cluster.quietly(|context, liveness| heartbeat(context, liveness, &request));
    assert_eq!(decision.response.unwrap_err().error_code, ErrorCode::STALE_BROKER_EPOCH);
    cluster.now_ms = SESSION_MS;
    let mut late = cluster.heartbeat_request(1);
    late.want_shut_down = true;
    let decision = cluster
        .quietly(|context, liveness| kedge_controller::Decision::unchanged(late_heartbeat(context, liveness, &late)));
    assert_eq!(decision.response, Ok(()));
    cluster.now_ms = SESSION_MS + 1;
    let decision = cluster.quietly(fence_one_stale_broker);
    assert_eq!(decision.response, None);
    assert!(!cluster.image.cluster.brokers[&1].in_controlled_shutdown);
}

#[test]
fn after_a_failover_every_broker_has_a_fresh_session() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    cluster.now_ms = 1_000_000;
    let last_offset = cluster.next_offset - 1;
    cluster.liveness =
        Liveness::activate(&cluster.image, SESSION_MS, MonotonicTime::from_ms(cluster.now_ms), last_offset);
    cluster.now_ms += SESSION_MS;
    assert_eq!(cluster.quietly(fence_one_stale_broker).response, None);
    cluster.now_ms += 1;
    assert_eq!(cluster.quietly(fence_one_stale_broker).response, Some(1));
}

#[test]
fn after_a_failover_a_cleanly_stopped_broker_stays_as_the_last_in_sync_replica() {
    for clean_id in [1, 2, 3] {
        let mut cluster = Cluster::kraft_with([1, 2, 3]);
        cluster.create("orders", &[&[1, 2, 3]]);
        cluster.liveness = Liveness::activate(&cluster.image, SESSION_MS, MonotonicTime::from_ms(0), 99);
        // The last attempt comes after all sessions have expired, and before anybody is fenced.
        for (now_ms, broker_id) in [(0, 1), (0, 2), (0, 3), (SESSION_MS + 1, clean_id)] {
            cluster.now_ms = now_ms;
            let mut request = cluster.register_request(broker_id, 77);
            if broker_id == clean_id {
                request.previous_broker_epoch = cluster.broker_epoch(broker_id);
            }
            let refused = cluster.register(&request).response;
            assert_eq!(refused.unwrap_err().error_code, ErrorCode::DUPLICATE_BROKER_REGISTRATION);
        }
        while cluster.quietly(fence_one_stale_broker).response.is_some() {}
        assert_eq!(cluster.partition("orders", 0).isr, [clean_id]);
    }
}

/// On a combined node, the previous broker process was also the previous controller process, so it is certainly dead.
#[test]
fn a_broker_that_died_with_its_controller_need_not_wait_for_its_former_session() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    cluster.settings.node_id = 1;
    let living = cluster.image.cluster.brokers[&1].incarnation_id;
    for (own, registered) in [(uuid(1, 77), Ok(())), (living, Err(ErrorCode::DUPLICATE_BROKER_REGISTRATION))] {
        cluster.settings.own_incarnation_id = Some(own);
        cluster.liveness = Liveness::activate(&cluster.image, SESSION_MS, MonotonicTime::from_ms(0), 99)
            .without_former_self(&cluster.image, &cluster.settings);
        let others = cluster.register_request(2, 77);
        let refused = cluster.register(&others).response;
        assert_eq!(refused.unwrap_err().error_code, ErrorCode::DUPLICATE_BROKER_REGISTRATION);
        let anew = cluster.register_request(1, 77);
        let image = cluster.image.clone();
        let answer = cluster.register(&anew).response;
        assert_eq!(answer.map(drop).map_err(|error| error.error_code), registered);
        cluster.image = image;
    }
}

#[test]
fn failed_directories_cost_their_replicas_only() {
    let mut cluster = Cluster::kraft_with([2]);
    let mut request = cluster.register_request(1, 1);
    request.directories = vec![uuid(1, 10), uuid(1, 11)];
    cluster.register(&request);
    cluster.heartbeat(1);
    cluster.create("t", &[&[1, 2], &[1, 2], &[2, 1]]);
    cluster.set_partition("t", 0, |it| it.directories[0] = uuid(1, 10));
    cluster.set_partition("t", 1, |it| it.directories[0] = uuid(1, 11));
    cluster.set_partition("t", 2, |it| it.directories[1] = uuid(1, 10));
    let mut failing = cluster.heartbeat_request(1);
    failing.offline_directories = vec![uuid(1, 10)];
    beat(&mut cluster, "a directory of 1 fails", &failing);
    beat(&mut cluster, "and stays away", &failing);
    cluster.note_partitions();
    assert_eq!(cluster.image.cluster.brokers[&1].directories, [uuid(1, 11)]);
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn unregister() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    cluster.create("t", &[&[1, 2]]);
    cluster.create("single", &[&[1]]);
    cluster.run("unregister 1", |context, liveness| unregister_broker(context, liveness, 1));
    cluster.run("unregister 1 again", |context, liveness| unregister_broker(context, liveness, 1));
    cluster.note_partitions();
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn a_shrink_that_is_pushed_by_leader_and_isr_raises_the_leader_epoch() {
    let mut cluster = Cluster::kraft_with([1, 2, 3]);
    cluster.create("pushed", &[&[1, 2]]);
    cluster.create("followed", &[&[3, 2]]);
    let first = cluster.image.cluster.brokers.get_mut(&1).expect("registered");
    std::sync::Arc::make_mut(first).is_migrating_zk_broker = true;
    cluster.run("unregister 2", |context, liveness| unregister_broker(context, liveness, 2));
    assert_eq!(cluster.partition("pushed", 0).leader_epoch, 1);
    assert_eq!(cluster.partition("followed", 0).leader_epoch, 0);
}
