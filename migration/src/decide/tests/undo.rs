//! The undo of a finalized migration.

use kedge_metadata_state::{
    Dialect,
    oldest_peer_version::{self, APACHE_RELEASE},
    records::{ConfigRecord, FeatureLevelRecord, MetadataRecord},
    undo::{self as undo_facts},
};
use kedge_metadata_store::ControllerZnode;

use super::*;
use crate::{
    reconcile::tests::{config, partition, topic},
    undo::ClusterIdZnode,
};

/// The controller epoch before the migration.
const SEEN_BY_BROKERS: i32 = 7;

type Change<'a> = &'a dyn Fn(&mut World);

fn undo() -> Command {
    Command::Undo { zookeeper_connect: "zk:2181".to_owned() }
}

/// A finalized cluster whose metadata has changed since.
fn finalized() -> World {
    let mut world = World::dual();
    world.carry_out(Command::Finalize);
    world.commit(vec![topic("b", 2), partition(2, 0, 1, 1), config("a", "20")]);
    world.transcript.clear();
    world.works_done = 0;
    world
}

fn replace_zookeeper(world: &mut World) {
    world.tree = Image::empty(Dialect::ZOOKEEPER);
    world.cluster_id = ClusterIdZnode::Absent;
    world.controller = ControllerZnode { controller_id: None, kraft_controller_epoch: -1 };
    world.zk_controller_epoch = 0;
    world.findings.highest_stamp = -1;
    world.migration = MigrationZnode::Absent;
}

#[test]
fn an_undo_into_an_empty_zookeeper_never_pauses_the_controller() {
    let mut world = finalized();
    replace_zookeeper(&mut world);
    world.carry_out(undo());
    assert_eq!(world.driver.state(), DriverState::Dual);
    assert!(!world.transcript.contains("freeze"));
    insta::assert_snapshot!("undo_into_an_empty_zookeeper", world.transcript);
}

#[test]
fn the_address_stays_out_of_zookeeper_and_ends_with_the_next_copy_or_finalization() {
    for rolls_back in [false, true] {
        let mut world = finalized();
        world.carry_out(undo());
        let addresses =
            |world: &World| [&world.raft, &world.tree].map(|it| undo_facts::zookeeper_connect(it).is_some());
        assert_eq!(addresses(&world), [true, false]);
        if rolls_back {
            world.rollback();
            assert_eq!((world.driver.state(), addresses(&world)), (DriverState::Prepared, [true, false]));
            world.start();
        } else {
            world.carry_out(Command::Finalize);
        }
        assert_eq!(addresses(&world), [false, false]);
    }
}

#[test]
fn a_crash_at_any_work_of_an_undo_leaves_a_cluster_that_can_roll_back() {
    for is_empty in [false, true] {
        for crash_at in (1..=12).flat_map(|work| [(work, false), (work, true)]) {
            let mut world = finalized();
            if is_empty {
                replace_zookeeper(&mut world);
            }
            world.crash_at = Some(crash_at);
            world.carry_out(undo());
            if world.driver.state() == DriverState::Final {
                assert!(crash_at < (2, false) || crash_at == (2, true), "a committed undo is lost at {crash_at:?}");
                world.carry_out(undo());
            }
            assert_eq!(world.driver.state(), DriverState::Dual, "{crash_at:?}\n{}", world.transcript);
            world.crash_at = None;
            world.rollback();
            assert_eq!(world.driver.state(), DriverState::Prepared, "{crash_at:?}\n{}", world.transcript);
            world.assert_agreed();
            assert!(world.tree.topics.get("b").is_some() && world.zk_controller_epoch > SEEN_BY_BROKERS);
        }
    }
}

#[test]
fn a_zookeeper_that_is_not_locked_by_this_quorum_is_never_claimed() {
    let foreign_progress = Progress {
        kraft_controller_id: 1,
        kraft_controller_epoch: 1,
        kraft_metadata_offset: 999,
        kraft_metadata_epoch: 1,
    };
    let changes: [(Change<'_>, &str); 4] = [
        (&|world| world.cluster_id = ClusterIdZnode::Other("x".to_owned()), "belongs to cluster x"),
        (&|world| world.controller.controller_id = None, "/controller was deleted"),
        (&|world| world.controller.kraft_controller_epoch = -1, "is the controller there"),
        (
            &|world| world.migration = MigrationZnode::Content { progress: foreign_progress, zk_version: 9 },
            "another quorum",
        ),
    ];
    for (change, reason) in changes {
        let mut before_the_command = finalized();
        change(&mut before_the_command);
        before_the_command.carry_out(undo());
        let answer = before_the_command.answers.last().unwrap();
        assert!(answer.starts_with("KM614") && answer.contains(reason), "{answer}");
        assert!(!before_the_command.transcript.contains("commit"));

        let mut after_it = finalized();
        after_it.command_until(undo(), DriverState::Undoing);
        change(&mut after_it);
        after_it.run();
        assert_eq!(after_it.word(), "blocked(KM614)");
        assert!(!after_it.transcript.contains("seize"));
    }
}

#[test]
fn a_canceled_undo_leaves_the_migration_finalized_and_can_be_repeated() {
    let mut world = finalized();
    world.command_until(undo(), DriverState::Undoing);
    world.command(Command::Undo { zookeeper_connect: "other:2181".to_owned() });
    assert!(world.answers.last().unwrap().contains("cancel it first"));
    world.carry_out(Command::CancelUndo);
    assert_eq!(world.driver.status().word, MigrationState::Final);
    assert_eq!((undo_facts::facts(&world.raft), undo_facts::zookeeper_connect(&world.raft)), (None, None));
    world.carry_out(undo());
    assert_eq!(world.driver.state(), DriverState::Dual);
    world.command(Command::CancelUndo);
    assert!(world.answers.last().unwrap().starts_with("KM608"));
}

#[test]
fn the_consumer_group_protocol_blocks_an_undo_even_if_it_is_enabled_after_the_checks() {
    let enable = || {
        let level = FeatureLevelRecord { name: "group.version".to_owned(), feature_level: 1 };
        vec![MetadataRecord::FeatureLevel(level).into()]
    };
    let mut world = finalized();
    world.commit(enable());
    world.carry_out(undo());
    assert!(world.answers.last().unwrap().starts_with("KM615"), "{:?}", world.answers);

    let mut world = finalized();
    world.command_until(undo(), DriverState::StartingUndo);
    world.commit(enable());
    world.run();
    assert_eq!(world.word(), "blocked(KM615)");
    assert_eq!(world.raft.features.zk_migration_state, ZkMigrationState::PostMigration);
}

#[test]
fn an_old_apache_kafka_version_does_not_come_into_force_again() {
    let mut world = finalized();
    let name = APACHE_RELEASE.to_owned();
    let noted = ConfigRecord { resource_type: 4, resource_name: "1".to_owned(), name, value: Some("2.0".to_owned()) };
    world.commit(vec![MetadataRecord::Config(noted).into()]);
    world.carry_out(undo());
    assert_eq!(world.driver.state(), DriverState::Dual);
    assert_eq!(oldest_peer_version::noted(&world.tree).count(), 0);
}

fn dual_without_zookeeper_data() -> World {
    let mut world = World::dual();
    world.command(undo());
    assert!(world.answers.last().unwrap().starts_with("KM608"), "dual-write works: {:?}", world.answers);
    replace_zookeeper(&mut world);
    world.fail_over();
    assert_eq!(world.word(), "blocked(KM631)");
    world.transcript.clear();
    world.works_done = 0;
    world
}

#[test]
fn a_zookeeper_that_is_lost_in_dual_is_replaced_whenever_the_controller_crashes() {
    for crash_at in (1..=12).flat_map(|work| [(work, false), (work, true)]) {
        let mut world = dual_without_zookeeper_data();
        world.crash_at = Some(crash_at);
        world.carry_out(undo());
        if undo_facts::facts(&world.raft).is_none() {
            world.carry_out(undo());
        }
        assert_eq!(world.driver.status().word, MigrationState::Dual, "{crash_at:?}\n{}", world.transcript);
        assert!(!world.transcript.contains("freeze"));
        world.assert_agreed();
        world.crash_at = None;
        world.rollback();
        assert_eq!(world.driver.state(), DriverState::Prepared, "{crash_at:?}\n{}", world.transcript);
        assert!(world.zk_controller_epoch > SEEN_BY_BROKERS + 1);
    }
}

#[test]
fn the_replacement_of_zookeeper_is_in_progress_until_every_topic_is_written() {
    let mut world = dual_without_zookeeper_data();
    assert!(!world.raft.topics.by_id.is_empty());
    world.command(undo());
    while undo_facts::facts(&world.raft).is_none_or(|undo| undo.is_in_progress) {
        world.work();
    }
    assert_eq!(world.tree.topics.by_id.len(), world.raft.topics.by_id.len(), "{}", world.transcript);
}

#[test]
fn a_second_loss_of_zookeeper_needs_a_second_command() {
    let mut world = dual_without_zookeeper_data();
    world.carry_out(undo());
    replace_zookeeper(&mut world);
    world.fail_over();
    assert_eq!(world.word(), "blocked(KM631)");
    world.carry_out(undo());
    world.carry_out(Command::Finalize);
    assert_eq!(world.driver.state(), DriverState::Final);
}

#[test]
fn another_cluster_does_not_replace_a_lost_zookeeper() {
    let mut world = dual_without_zookeeper_data();
    world.cluster_id = ClusterIdZnode::Other("x".to_owned());
    world.carry_out(undo());
    assert!(world.answers.last().unwrap().starts_with("KM614"), "{:?}", world.answers);
    assert!(!world.transcript.contains("commit") && !world.transcript.contains("seize"));
}

#[test]
fn an_undo_never_reopens_dual_write_on_a_quorum_that_has_become_dynamic() {
    let mut during_the_checks = finalized();
    during_the_checks.command(undo());
    during_the_checks.is_quorum_dynamic = true;
    during_the_checks.run();
    assert!(during_the_checks.answers.last().unwrap().starts_with("KM825"), "{:?}", during_the_checks.answers);
    assert_eq!(during_the_checks.driver.state(), DriverState::Final);

    let mut after_them = finalized();
    after_them.command_until(undo(), DriverState::StartingUndo);
    after_them.is_quorum_dynamic = true;
    after_them.run();
    assert_eq!(after_them.word(), "blocked(KM825)");
    assert!(!after_them.transcript.contains("seize"));
    after_them.carry_out(Command::CancelUndo);
    assert_eq!(after_them.driver.status().word, MigrationState::Final);
}
