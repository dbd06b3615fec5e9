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

type Change<'a> = &'a dyn Fn(&mut Fixture);

fn undo() -> Command {
    Command::Undo { zookeeper_connect: "zk:2181".to_owned() }
}

/// A finalized cluster whose metadata has changed since.
fn finalized() -> Fixture {
    let mut fixture = Fixture::dual();
    fixture.carry_out(Command::Finalize);
    fixture.commit(vec![topic("b", 2), partition(2, 0, 1, 1), config("a", "20")]);
    fixture.transcript.clear();
    fixture.actions_done = 0;
    fixture
}

fn replace_zookeeper(fixture: &mut Fixture) {
    fixture.zookeeper = Image::empty(Dialect::ZOOKEEPER);
    fixture.cluster_id = ClusterIdZnode::Absent;
    fixture.controller = ControllerZnode { controller_id: None, kraft_controller_epoch: -1 };
    fixture.zk_controller_epoch = 0;
    fixture.findings.highest_stamp = -1;
    fixture.migration = MigrationZnode::Absent;
}

#[test]
fn an_undo_into_an_empty_zookeeper_never_pauses_the_controller() {
    let mut fixture = finalized();
    replace_zookeeper(&mut fixture);
    fixture.carry_out(undo());
    assert_eq!(fixture.driver.state(), DriverState::Dual);
    assert!(!fixture.transcript.contains("freeze"));
    insta::assert_snapshot!("undo_into_an_empty_zookeeper", fixture.transcript);
}

#[test]
fn the_address_stays_out_of_zookeeper_and_ends_with_the_next_copy_or_finalization() {
    for rolls_back in [false, true] {
        let mut fixture = finalized();
        fixture.carry_out(undo());
        let addresses = |fixture: &Fixture| {
            [&fixture.raft, &fixture.zookeeper].map(|it| undo_facts::zookeeper_connect(it).is_some())
        };
        assert_eq!(addresses(&fixture), [true, false]);
        if rolls_back {
            fixture.rollback();
            assert_eq!((fixture.driver.state(), addresses(&fixture)), (DriverState::Prepared, [true, false]));
            fixture.start();
        } else {
            fixture.carry_out(Command::Finalize);
        }
        assert_eq!(addresses(&fixture), [false, false]);
    }
}

#[test]
fn a_crash_at_any_action_of_an_undo_leaves_a_cluster_that_can_roll_back() {
    for is_empty in [false, true] {
        for crash_at in (1..=12).flat_map(|work| [(work, false), (work, true)]) {
            let mut fixture = finalized();
            if is_empty {
                replace_zookeeper(&mut fixture);
            }
            fixture.crash_at = Some(crash_at);
            fixture.carry_out(undo());
            if fixture.driver.state() == DriverState::Final {
                assert!(crash_at < (2, false) || crash_at == (2, true), "a committed undo is lost at {crash_at:?}");
                fixture.carry_out(undo());
            }
            assert_eq!(fixture.driver.state(), DriverState::Dual, "{crash_at:?}\n{}", fixture.transcript);
            fixture.crash_at = None;
            fixture.rollback();
            assert_eq!(fixture.driver.state(), DriverState::Prepared, "{crash_at:?}\n{}", fixture.transcript);
            fixture.assert_agreed();
            assert!(fixture.zookeeper.topics.get("b").is_some() && fixture.zk_controller_epoch > SEEN_BY_BROKERS);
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
        (&|fixture| fixture.cluster_id = ClusterIdZnode::Other("x".to_owned()), "belongs to cluster x"),
        (&|fixture| fixture.controller.controller_id = None, "/controller was deleted"),
        (&|fixture| fixture.controller.kraft_controller_epoch = -1, "is the controller there"),
        (
            &|fixture| fixture.migration = MigrationZnode::Content { progress: foreign_progress, zk_version: 9 },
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
    let mut fixture = finalized();
    fixture.command_until(undo(), DriverState::Undoing);
    fixture.command(Command::Undo { zookeeper_connect: "other:2181".to_owned() });
    assert!(fixture.answers.last().unwrap().contains("cancel it first"));
    fixture.carry_out(Command::CancelUndo);
    assert_eq!(fixture.driver.status().word, MigrationState::Final);
    assert_eq!((undo_facts::facts(&fixture.raft), undo_facts::zookeeper_connect(&fixture.raft)), (None, None));
    fixture.carry_out(undo());
    assert_eq!(fixture.driver.state(), DriverState::Dual);
    fixture.command(Command::CancelUndo);
    assert!(fixture.answers.last().unwrap().starts_with("KM608"));
}

#[test]
fn the_consumer_group_protocol_blocks_an_undo_even_if_it_is_enabled_after_the_checks() {
    let enable = || {
        let level = FeatureLevelRecord { name: "group.version".to_owned(), feature_level: 1 };
        vec![MetadataRecord::FeatureLevel(level).into()]
    };
    let mut fixture = finalized();
    fixture.commit(enable());
    fixture.carry_out(undo());
    assert!(fixture.answers.last().unwrap().starts_with("KM615"), "{:?}", fixture.answers);

    let mut fixture = finalized();
    fixture.command_until(undo(), DriverState::StartingUndo);
    fixture.commit(enable());
    fixture.run();
    assert_eq!(fixture.word(), "blocked(KM615)");
    assert_eq!(fixture.raft.features.zk_migration_state, ZkMigrationState::PostMigration);
}

#[test]
fn an_old_apache_kafka_version_does_not_come_into_force_again() {
    let mut fixture = finalized();
    let name = APACHE_RELEASE.to_owned();
    let noted = ConfigRecord { resource_type: 4, resource_name: "1".to_owned(), name, value: Some("2.0".to_owned()) };
    fixture.commit(vec![MetadataRecord::Config(noted).into()]);
    fixture.carry_out(undo());
    assert_eq!(fixture.driver.state(), DriverState::Dual);
    assert_eq!(oldest_peer_version::noted(&fixture.zookeeper).count(), 0);
}

fn dual_without_zookeeper_data() -> Fixture {
    let mut fixture = Fixture::dual();
    fixture.command(undo());
    assert!(fixture.answers.last().unwrap().starts_with("KM608"), "dual-write works: {:?}", fixture.answers);
    replace_zookeeper(&mut fixture);
    fixture.fail_over();
    assert_eq!(fixture.word(), "blocked(KM631)");
    fixture.transcript.clear();
    fixture.actions_done = 0;
    fixture
}

#[test]
fn a_zookeeper_that_is_lost_in_dual_is_replaced_whenever_the_controller_crashes() {
    for crash_at in (1..=12).flat_map(|work| [(work, false), (work, true)]) {
        let mut fixture = dual_without_zookeeper_data();
        fixture.crash_at = Some(crash_at);
        fixture.carry_out(undo());
        if undo_facts::facts(&fixture.raft).is_none() {
            fixture.carry_out(undo());
        }
        assert_eq!(fixture.driver.status().word, MigrationState::Dual, "{crash_at:?}\n{}", fixture.transcript);
        assert!(!fixture.transcript.contains("freeze"));
        fixture.assert_agreed();
        fixture.crash_at = None;
        fixture.rollback();
        assert_eq!(fixture.driver.state(), DriverState::Prepared, "{crash_at:?}\n{}", fixture.transcript);
        assert!(fixture.zk_controller_epoch > SEEN_BY_BROKERS + 1);
    }
}

#[test]
fn the_replacement_of_zookeeper_is_in_progress_until_every_topic_is_written() {
    let mut fixture = dual_without_zookeeper_data();
    assert!(!fixture.raft.topics.by_id.is_empty());
    fixture.command(undo());
    while undo_facts::facts(&fixture.raft).is_none_or(|undo| undo.is_in_progress) {
        fixture.work();
    }
    assert_eq!(fixture.zookeeper.topics.by_id.len(), fixture.raft.topics.by_id.len(), "{}", fixture.transcript);
}

#[test]
fn a_second_loss_of_zookeeper_needs_a_second_command() {
    let mut fixture = dual_without_zookeeper_data();
    fixture.carry_out(undo());
    replace_zookeeper(&mut fixture);
    fixture.fail_over();
    assert_eq!(fixture.word(), "blocked(KM631)");
    fixture.carry_out(undo());
    fixture.carry_out(Command::Finalize);
    assert_eq!(fixture.driver.state(), DriverState::Final);
}

#[test]
fn another_cluster_does_not_replace_a_lost_zookeeper() {
    let mut fixture = dual_without_zookeeper_data();
    fixture.cluster_id = ClusterIdZnode::Other("x".to_owned());
    fixture.carry_out(undo());
    assert!(fixture.answers.last().unwrap().starts_with("KM614"), "{:?}", fixture.answers);
    assert!(!fixture.transcript.contains("commit") && !fixture.transcript.contains("seize"));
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
