//! The commands on a model of ZooKeeper and real directories. `world` sets them up.

mod controller_listener;
mod crashes;
mod refusals;
mod world;

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path};

use kedge_metadata_state::{
    image::{ConfigResource, ConfigResourceType, ZkMigrationState},
    oldest_peer_version::is_provisional,
};
use kedge_migration::verify::ZooKeeperClient;

use self::world::{PASSWORD, World, codes, execute, preview};
use crate::{ExportOptions, Target};

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

#[test]
fn one_command_converts_a_single_broker_with_a_generated_id() {
    let world = World::new(&[1001]);
    world.edit_file(1001, |text| text.replace("broker.id=1001\n", ""));
    let before = world.znodes();
    let report = world.adopt_alone(1001, &execute()).unwrap();
    assert_eq!(codes(&report), ["warn KM904"]);
    assert!(report.is_executed && report.remaining_nodes.is_empty());
    assert_eq!(report.verified, Some(ZooKeeperClient::Independent));
    world.assert_adopted(1001);

    let mut after = world.znodes();
    assert!(after.remove("/controller").is_some());
    assert_eq!(after, before, "only the lock is written");
    let text = fs::read_to_string(world.new_file(1001)).unwrap();
    insta::assert_snapshot!(world.without_root(&text));
    assert_eq!([mode(&world.new_file(1001)), mode(&world.metadata_log(1001))], [0o600, 0o700]);
}

#[test]
fn the_snapshot_has_the_metadata_of_a_cluster_whose_brokers_are_down() {
    let world = World::new(&[1, 2, 3]);
    world.export(&world.options(&[1]), &execute()).unwrap();
    world.adopt(1, &execute()).unwrap();
    let image = world.installed_image(1);
    assert_eq!(image.features.zk_migration_state, ZkMigrationState::PostMigration);
    assert!(is_provisional(image.topics.get("old").unwrap().topic_id));
    let records: Vec<String> = image.records().iter().map(ToString::to_string).collect();
    insta::assert_snapshot!(records.join("\n"));
}

#[test]
fn passwords_are_decoded_for_the_snapshot_and_shown_nowhere() {
    let world = World::new(&[1]);
    let reports = [world.plan(1, &world.options(&[1])), world.export(&world.options(&[1]), &execute())];
    let adopted = world.adopt(1, &execute());
    let broker = ConfigResource { resource_type: ConfigResourceType::Broker, resource_name: "1".to_owned() };
    assert_eq!(world.installed_image(1).configs.by_resource[&broker]["listener.name.x.ssl.key.password"], PASSWORD);
    assert_eq!(mode(&world.bundle()), 0o600);
    for report in reports.into_iter().chain([adopted]) {
        let shown = serde_json::to_string(&report.unwrap()).unwrap() + &world.progress();
        assert!(!shown.contains(PASSWORD) && !shown.contains("encoder-secret"), "{shown}");
    }
}

#[test]
fn a_plan_and_previews_change_nothing() {
    let world = World::new(&[1, 2]);
    let before = (world.znodes(), world.files());
    assert!(!world.plan(1, &world.options(&[1])).unwrap().is_blocked());
    assert_eq!(world.export(&world.options(&[1]), &preview()).unwrap().steps.len(), 2);
    assert_eq!((world.znodes(), world.files()), before);

    world.export(&world.options(&[1]), &execute()).unwrap();
    world.adopt(1, &execute()).unwrap();
    let before = (world.znodes(), world.files());
    for report in [world.adopt(2, &preview()), world.cancel(1, &[], &preview())] {
        let report = report.unwrap();
        assert!(!report.is_blocked() && !report.is_executed && !report.steps.is_empty(), "{report:?}");
    }
    assert_eq!((world.znodes(), world.files()), before);
}

#[test]
fn a_repeated_export_gives_the_same_bundle_and_nodes_can_be_adopted_in_any_order() {
    let world = World::new(&[1, 2]);
    let options = world.options(&[1, 3001]);
    assert_eq!(world.export(&options, &execute()).unwrap().remaining_nodes, [1, 2, 3001].into());
    let first = fs::read(world.bundle()).unwrap();
    assert_eq!(world.adopt(3001, &execute()).unwrap().remaining_nodes, [1, 2].into());
    assert_eq!(world.export(&options, &execute()).unwrap().remaining_nodes, [1, 2].into());
    assert_eq!(fs::read(world.bundle()).unwrap(), first);
    assert_eq!(world.adopt(2, &execute()).unwrap().remaining_nodes, [1].into());
    assert_eq!(world.adopt(1, &execute()).unwrap().remaining_nodes, [].into());
    assert_eq!(world.installed_image(1), world.installed_image(3001));
    assert!(!world.metadata_log(2).exists());
}

#[test]
fn cancel_restores_every_file_and_the_last_node_releases_the_lock() {
    let world = World::new(&[1, 2]);
    let before = (world.znodes(), world.log_files());
    world.export(&ExportOptions { target: Target::Kedge, ..world.options(&[1, 2, 3001]) }, &execute()).unwrap();
    [1, 3001].into_iter().for_each(|id| assert!(world.adopt(id, &execute()).unwrap().is_executed));

    assert_eq!(codes(&world.cancel(2, &[], &execute()).unwrap()), ["BLOCK KM914"]);
    assert_eq!(world.cancel(1, &[], &execute()).unwrap().remaining_nodes, [3001].into());
    assert!(world.is_locked() && !world.new_file(1).exists());
    assert_eq!(world.cancel(3001, &[], &execute()).unwrap().remaining_nodes, [].into());
    assert_eq!((world.znodes(), world.log_files()), before);
    assert_eq!(world.cancel(1, &[], &execute()).unwrap().steps, [""; 0]);
}

#[test]
fn a_lost_node_keeps_the_lock_until_it_is_named() {
    let world = World::new(&[1, 2]);
    world.export(&world.options(&[1]), &execute()).unwrap();
    world.adopt(2, &execute()).unwrap();
    fs::remove_dir_all(world.home(2).join("data")).unwrap();
    // Its file alone, without its directories, does not show that it was restored.
    assert_eq!(codes(&world.cancel(2, &[], &execute()).unwrap()), ["BLOCK KM914"]);
    assert!(world.cancel(1, &[2], &execute()).unwrap().is_executed && !world.is_locked());
}

#[test]
fn a_node_that_has_run_is_neither_adopted_again_nor_restored() {
    type Start = fn(&World);
    let starts: [Start; 2] = [
        |world| fs::remove_file(world.log_dirs(1)[1].join(".kafka_cleanshutdown")).unwrap(),
        |world| fs::write(world.metadata_log(1).join("00000000000000000001.log"), "a batch").unwrap(),
    ];
    for start in starts {
        let world = World::new(&[1]);
        world.adopt_alone(1, &execute()).unwrap();
        start(&world);
        let before = world.files();
        assert_eq!(codes(&world.cancel(1, &[], &execute()).unwrap()), ["BLOCK KM915"]);
        world.zookeeper.set_available(false);
        let report = world.adopt_alone(1, &execute()).unwrap();
        assert!(report.is_already_converted && !report.is_blocked());
        assert_eq!(world.files(), before);
    }
}

/// What Apache Kafka 4 leaves behind if it gives up waiting for a leader.
fn fail_to_start(world: &World, id: i32) {
    fs::create_dir_all(world.metadata_log(id)).unwrap();
    for (name, content) in [
        ("00000000000000000001.log", ""),
        ("00000000000000000001.index", "preallocated"),
        ("quorum-state", r#"{"leaderId":-1,"leaderEpoch":9}"#),
    ] {
        fs::write(world.metadata_log(id).join(name), content).unwrap();
    }
}

#[test]
fn a_node_that_has_never_seen_a_leader_can_be_restored() {
    let world = World::new(&[1, 2]);
    let log_start_offsets = world.log_dirs(2)[1].join("log-start-offset-checkpoint");
    fs::write(&log_start_offsets, "0\n1\nnew 0 3\n").unwrap();
    let before = (world.znodes(), world.log_files());
    world.export(&world.options(&[1, 3001]), &execute()).unwrap();
    for id in [1, 2, 3001] {
        world.adopt(id, &execute()).unwrap();
        fail_to_start(&world, id);
    }
    // Apache Kafka does this when it stops without having loaded its logs.
    fs::write(&log_start_offsets, "0\n0\n").unwrap();
    assert!(world.adopt(1, &execute()).unwrap().is_already_converted, "the voter's vote must not be erased");
    for id in [1, 2, 3001] {
        assert_eq!(codes(&world.cancel(id, &[], &execute()).unwrap()), [""; 0]);
    }
    assert_eq!((world.znodes(), world.log_files()), before);
}

#[test]
fn a_node_with_a_sign_of_a_leader_is_not_restored() {
    type Sign = fn(&World);
    let signs: [Sign; 3] = [
        |world| fs::write(world.metadata_log(2).join("00000000000000000001.log"), "a batch").unwrap(),
        |world| fs::write(world.metadata_log(2).join("00000000000000000001-0000000003.checkpoint"), "x").unwrap(),
        |world| fs::write(world.log_dirs(2)[1].join("replication-offset-checkpoint"), "0\n1\nnew 0 7\n").unwrap(),
    ];
    for sign in signs {
        let world = World::new(&[1, 2]);
        world.export(&world.options(&[1]), &execute()).unwrap();
        world.adopt(2, &execute()).unwrap();
        fail_to_start(&world, 2);
        sign(&world);
        assert_eq!(codes(&world.cancel(2, &[], &execute()).unwrap()), ["BLOCK KM915"]);
    }
}

#[test]
fn a_node_that_has_run_needs_no_bundle_but_refuses_another_one() {
    let world = World::new(&[1]);
    world.export(&world.options(&[1, 3001]), &execute()).unwrap();
    let other = fs::read(world.bundle()).unwrap();
    world.export(&world.options(&[1]), &execute()).unwrap();
    world.adopt(1, &execute()).unwrap();
    fs::remove_file(world.log_dirs(1)[0].join(".kafka_cleanshutdown")).unwrap();
    fs::remove_file(world.bundle()).unwrap();
    assert!(world.adopt(1, &execute()).unwrap().is_already_converted);
    fs::write(world.bundle(), other).unwrap();
    assert_eq!(codes(&world.adopt(1, &execute()).unwrap()), ["BLOCK KM915"]);
}

#[test]
fn a_cluster_that_is_restored_from_a_backup_can_be_unlocked() {
    let world = World::new(&[1]);
    let backup = world.log_files();
    world.export(&world.options(&[3001]), &execute()).unwrap();
    [1, 3001].into_iter().for_each(|id| assert!(world.adopt(id, &execute()).unwrap().is_executed));
    for id in [1, 3001] {
        fs::remove_dir_all(world.home(id).join("data")).unwrap();
    }
    fs::create_dir_all(&world.log_dirs(3001)[0]).unwrap();
    for (path, content) in &backup {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    [1, 3001].into_iter().for_each(|id| assert!(world.cancel(id, &[], &execute()).unwrap().is_executed));
    assert!(!world.is_locked());
    assert_eq!(world.log_files(), backup);
}

#[test]
fn a_file_with_a_byte_order_mark_or_windows_line_ends_gives_the_same_result() {
    let world = World::new(&[1]);
    let changes = |world: &World| world.plan(1, &world.options(&[1])).unwrap().node.unwrap().file_changes;
    let plain = changes(&world);
    world.edit_file(1, |text| format!("\u{feff}{}", text.replace('=', " = ").replace('\n', " \r\n")));
    assert_eq!(changes(&world), plain);
}
