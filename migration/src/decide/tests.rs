//! The driver against a small world of its own: transcripts, a crash at each point, and the rules that may not break.

mod apache_brokers;
mod cluster_id;
mod commands;
mod finalize;
mod foreign;
mod late_requests;
mod restored;
mod undo;
mod world;

use std::collections::BTreeSet;

use kedge_metadata_state::{BrokerId, image::ZkMigrationState};
use kedge_metadata_store::Progress;

use self::world::World;
use super::*;
use crate::{readiness::MigrationZnode, rollback::RollbackCommand, state::MigrationState, verify::Verdict};

/// `/migration` of another quorum.
const FOREIGN_PROGRESS: Progress = Progress {
    kraft_controller_id: 200,
    kraft_controller_epoch: 9,
    kraft_metadata_offset: 812,
    kraft_metadata_epoch: 9,
};

fn start() -> Command {
    Command::Start { without_brokers: BTreeSet::new() }
}

fn rollback() -> Command {
    Command::Rollback(RollbackCommand::default())
}

#[test]
fn forward_to_dual() {
    let mut world = World::elected();
    world.start();
    assert_eq!(world.driver.state(), DriverState::Dual);
    world.assert_agreed();
    insta::assert_snapshot!(world.transcript);
}

#[test]
fn back_from_dual_and_forward_again_and_finalized() {
    let mut world = World::dual();
    world.rollback();
    assert_eq!((world.driver.state(), world.controller.controller_id), (DriverState::Prepared, Some(1)));
    world.assert_agreed();
    insta::assert_snapshot!("back_from_dual", world.transcript);
    world.start();
    assert_eq!(world.driver.status().generation, 2);
    world.transcript.clear();
    world.carry_out(Command::Finalize);
    assert_eq!(world.driver.state(), DriverState::Final);
    assert_eq!(world.raft.features.zk_migration_state, ZkMigrationState::PostMigration);
    assert_eq!(world.driver.status().word.exit_code(), 20);
    insta::assert_snapshot!("finalized", world.transcript);
}

/// Forward, back and forward to the end with one crash, at every work in turn, before and after it. Commands that the
/// crash took along are given again, as an operator would.
#[test]
fn a_crash_at_any_point_changes_nothing_but_the_time() {
    let walk = |crash_at: Option<(usize, bool)>| {
        let mut world = World::new();
        world.crash_at = crash_at;
        world.elect();
        for _ in 0..3 {
            if world.driver.state() == DriverState::Prepared {
                world.start();
            }
        }
        assert_eq!(world.driver.state(), DriverState::Dual, "{}", world.transcript);
        world.assert_agreed();
        for _ in 0..3 {
            if world.driver.state() == DriverState::Dual {
                world.rollback();
            }
        }
        assert_eq!(world.driver.state(), DriverState::Prepared, "{}", world.transcript);
        assert!(world.controller.kraft_controller_epoch < 0 && world.migration == MigrationZnode::Absent);
        world.assert_agreed();
        for command in [start(), Command::Finalize] {
            for _ in 0..2 {
                let wanted = if command == Command::Finalize { DriverState::Dual } else { DriverState::Prepared };
                if world.driver.state() == wanted {
                    world.carry_out(command.clone());
                }
            }
        }
        assert_eq!(world.driver.state(), DriverState::Final, "{}", world.transcript);
        world.assert_agreed();
        world.works_done
    };
    let works = walk(None);
    assert!(works > 30, "the walk has {works} works");
    for work in 1..=works {
        walk(Some((work, true)));
        walk(Some((work, false)));
    }
}

#[test]
fn rollback_from_every_state_before_final() {
    let mut shown = String::new();
    let mut works = 0;
    loop {
        // So many works forward, then the command to go back.
        let mut world = World::elected();
        world.command(start());
        for _ in 0..works {
            if world.works.is_empty() {
                break;
            }
            world.work();
        }
        let state = world.driver.state();
        let is_done = world.works.is_empty();
        world.rollback();
        shown.push_str(&format!("{works} {state:?} -> {:?}: {}\n", world.driver.state(), world.answers.join(" | ")));
        assert_eq!(world.driver.state(), DriverState::Prepared, "{}", world.transcript);
        assert!(world.controller.kraft_controller_epoch < 0);
        if is_done {
            break;
        }
        works += 1;
    }
    insta::assert_snapshot!(shown);
}

#[test]
fn a_foreign_migration_znode_blocks_and_the_tree_stays_untouched() {
    let mut world = World::new();
    world.findings.migration = MigrationZnode::Content { progress: FOREIGN_PROGRESS, zk_version: 4 };
    let tree = world.tree.clone();
    world.elect();
    world.start();
    assert_eq!(world.word(), "blocked(KM103)");
    assert_eq!(world.driver.status().word.exit_code(), 11);
    assert!(world.tree == tree && world.controller.controller_id == Some(1));
    world.findings.migration = MigrationZnode::Absent;
    world.run_after(Event::Tick);
    assert_eq!(world.driver.state(), DriverState::Dual);
    // The same after a claim of ours: a later leader finds content that is not in its log.
    world.migration = MigrationZnode::Content { progress: FOREIGN_PROGRESS, zk_version: 40 };
    world.fail_over();
    assert_eq!(world.word(), "blocked(KM103)");
}

#[test]
fn a_hold_stops_at_the_gate_and_resume_passes_it() {
    let mut world = World::elected();
    world.carry_out(Command::Hold { reason: "change freeze".to_owned() });
    world.start();
    assert_eq!(world.word(), "holding(change freeze)");
    assert_eq!(world.controller.controller_id, Some(1));
    world.carry_out(Command::Resume);
    assert_eq!(world.driver.state(), DriverState::Dual);
    world.carry_out(Command::Hold { reason: "soak".to_owned() });
    world.carry_out(Command::Finalize);
    assert!(world.answers.last().is_some_and(|answer| answer.contains("KM607")), "{:?}", world.answers);
    assert_eq!(world.driver.state(), DriverState::Dual);
}

/// Nothing is read or claimed before everybody is there, and the status names who is not, with the reason.
#[test]
fn joining_waits_for_every_broker_and_controller_and_names_who_is_missing() {
    let broker = |change: fn(&mut BrokerStatus)| {
        move |fleet: &mut Fleet| change(fleet.brokers.get_mut(&2).expect("broker 2 is there"))
    };
    type Change = Box<dyn Fn(&mut Fleet)>;
    let cases: [Change; 7] = [
        Box::new(broker(|broker| broker.is_armed = false)),
        Box::new(broker(|broker| broker.is_registered = false)),
        Box::new(broker(|broker| broker.is_alive = false)),
        Box::new(broker(|broker| broker.has_ephemeral = false)),
        Box::new(|fleet| {
            fleet.controllers.insert(101, false);
        }),
        Box::new(|fleet| fleet.brokers.clear()),
        Box::new(|fleet| {
            fleet.brokers.values_mut().for_each(|broker| broker.is_alive = false);
            fleet.controllers.insert(100, false);
        }),
    ];
    let mut shown = String::new();
    for make_unready in cases {
        let mut world = World::elected();
        let ready = world.driver.fleet.clone();
        let mut fleet = ready.clone();
        make_unready(&mut fleet);
        world.tell(Event::Fleet(fleet));
        world.start();
        assert_eq!((world.driver.state(), world.controller.controller_id), (DriverState::Joining, Some(1)));
        assert!(!world.transcript.contains("stage"), "{}", world.transcript);
        shown.push_str(&format!("{}\n", world.driver.status().waiting.expect("it says what it waits for")));
        world.run_after(Event::Fleet(ready));
        assert_eq!((world.driver.state(), world.driver.status().waiting), (DriverState::Dual, None));
    }
    insta::assert_snapshot!(shown);
    // Whom the command leaves out by name is not waited for.
    let mut world = World::elected();
    world.change_fleet(|fleet| fleet.brokers.get_mut(&2).expect("broker 2 is there").is_alive = false);
    world.carry_out(Command::Start { without_brokers: BTreeSet::from([2]) });
    assert_eq!(world.driver.state(), DriverState::Dual);
}

fn deletion_queued_at_the_claim() -> World {
    let mut world = World::elected();
    world.command_until(start(), DriverState::Seizing);
    world.findings.uncarried.deletions.insert("gone".to_owned());
    world
}

#[test]
fn a_rollback_or_a_failover_during_a_hand_back_ends_the_migration_with_a_reason() {
    for fails_over in [false, true] {
        let mut world = deletion_queued_at_the_claim();
        world.work_until(DriverState::Transferring);
        match fails_over {
            true => world.elect(),
            false => world.command(rollback()),
        }
        world.run();
        let status = world.driver.status();
        assert_eq!(status.word.to_string(), "blocked(KM507)");
        assert_eq!(status.blocked[0].code, codes::CHANGED_SINCE_STAGING);
        assert_eq!(status.blocked[0].to_string().contains("KM406"), !fails_over);
    }
}

#[test]
fn a_deletion_at_the_claim_gives_the_cluster_back_until_it_is_done() {
    let mut world = deletion_queued_at_the_claim();
    world.run();
    assert_eq!(world.word(), "blocked(KM406)");
    assert_eq!(world.controller.controller_id, Some(1));
    // What went ahead of the claim stays in the log, which does not rule.
    assert_eq!(world.raft.features.zk_migration_state, ZkMigrationState::PreMigration);
    world.findings.uncarried.deletions.clear();
    world.run_after(Event::Tick);
    assert_eq!(world.driver.state(), DriverState::Dual);
}

#[test]
fn finalize_lists_what_is_missing() {
    let mut world = World::dual();
    let mut fleet = world.driver.fleet.clone();
    fleet.brokers.get_mut(&2).expect("there").follows_log = false;
    fleet.controllers.insert(101, false);
    world.tell(Event::Fleet(fleet));
    world.carry_out(Command::Finalize);
    insta::assert_snapshot!(world.answers.last().expect("answered"), @"KM606 brokers that have not switched to the metadata log (1): broker 2; KM302 controllers that are not ready for a migration (1): controller 101");
}

#[test]
fn with_zookeeper_down_a_new_leader_rules_and_the_rollback_is_refused() {
    let mut world = World::dual();
    world.zookeeper_is_down = true;
    world.fail_over();
    // Dual and not frozen: the controller decides, the mirror waits.
    assert_eq!(world.driver.state(), DriverState::Dual);
    assert!(!world.driver.is_frozen && world.driver.status().mirror_lag.is_none());
    world.carry_out(rollback());
    assert!(world.answers.last().is_some_and(|answer| answer.contains("KM602")), "{:?}", world.answers);
    assert!(world.driver.status().waiting.is_some());
    world.zookeeper_is_down = false;
    world.run();
    // Why it waited is over with it.
    let status = world.driver.status();
    assert_eq!((status.mirror_lag, status.waiting), (Some(0), None));
}

/// Why the last rollback was given up, as the quorum remembers it and as the status says it.
fn given_up(world: &World) -> (Option<String>, String) {
    let facts = world.raft.sidecar.migration.clone().expect("there was an order");
    (facts.blocked, world.driver.status().given_up.map(|problem| problem.to_string()).unwrap_or_default())
}

#[test]
fn a_rollback_whose_sides_never_agree_is_given_up_and_says_why() {
    let mut world = World::dual();
    world.verdict = Verdict::Different;
    world.rollback();
    assert_eq!((world.driver.state(), world.driver.is_frozen), (DriverState::Dual, false));
    let (code, why) = given_up(&world);
    assert_eq!(
        (code.as_deref(), why.as_str()),
        (Some("KM603"), "KM603 the metadata in ZooKeeper and in the quorum differs (1): partitions a-0")
    );
    // A new leader knows the code, and the next command forgets it.
    world.fail_over();
    assert!(given_up(&world).1.starts_with("KM603 "), "{:?}", given_up(&world));
    world.verdict = Verdict::Equal;
    world.rollback();
    assert_eq!((world.driver.state(), given_up(&world).1), (DriverState::Prepared, String::new()));
}

#[test]
fn a_successor_that_dies_as_it_takes_over_is_not_said_to_rule() {
    let mut world = World::dual();
    world.successor_dies = true;
    world.rollback();
    assert_eq!(world.driver.state(), DriverState::Prepared);
    assert!(
        world.reports.iter().any(|it| it.contains("became the ZooKeeper controller but did not answer")),
        "{:?}",
        world.reports
    );
}

/// The work of a freeze grows with the cluster: 15,000 partitions were never done within a fixed time. ZooKeeper's silence is
/// what ends it, and only that is called so.
#[test]
fn a_freeze_lasts_as_long_as_zookeeper_answers() {
    let frozen = || {
        let mut world = World::dual();
        world.command(rollback());
        while world.driver.state() != DriverState::Proving {
            world.now += 60_000;
            world.work();
        }
        assert!(world.driver.is_frozen);
        world
    };
    let mut world = frozen();
    world.now += 600_000;
    world.run_after(Event::Tick);
    assert_eq!((world.driver.state(), given_up(&world).0), (DriverState::Prepared, None));

    let mut world = frozen();
    world.works.clear();
    let silence = Some("connection refused".to_owned());
    let fleet = Fleet { zookeeper_silence: silence, ..world.driver.fleet.clone() };
    world.tell(Event::Fleet(fleet));
    let given_up_at = world.driver.wake_at().expect("it waits for an answer");
    assert!(given_up_at <= world.now + 5_000, "nobody decides meanwhile");
    world.now = given_up_at;
    world.run_after(Event::Tick);
    let why = "KM609 ZooKeeper stopped answering while metadata changes were paused (1): connection refused";
    assert_eq!((world.driver.state(), given_up(&world).1.as_str()), (DriverState::Dual, why));
}

/// Everything that is read, compared or written in proportion to the cluster comes before the controller stops deciding.
#[test]
fn only_what_changed_is_left_for_the_freeze() {
    let mut world = World::elected();
    world.start();
    let frozen = |transcript: &str| {
        let (before, after) = transcript.split_once("    freeze\n").expect("there was a freeze");
        (before.to_owned(), after.to_owned())
    };
    let (before, after) = frozen(&world.transcript);
    assert!(before.contains("commit [Topic(") && !after.contains("Topic("), "{}", world.transcript);
    world.transcript.clear();
    world.rollback();
    let (before, after) = frozen(&world.transcript);
    assert!(before.contains("read ahead") && after.contains("verify"), "{}", world.transcript);
}

#[test]
fn a_late_reply_of_another_term_is_not_heard() {
    let mut world = World::elected();
    world.command(start());
    let (ticket, _) = world.works.pop_front().expect("the facts are being committed");
    world.tell(Event::Deposed);
    let before = world.driver.state();
    world.tell(Event::Reply { ticket, reply: Reply::Commit(CommitReply::Committed) });
    assert_eq!((before, world.driver.state()), (DriverState::Standby, DriverState::Standby));
    assert!(world.works.is_empty());
}

#[test]
fn a_cluster_created_in_kraft_mode_stays_so_with_the_migration_settings() {
    let mut world = World::new();
    world.raft.features.metadata_version = Some(kedge_metadata_state::MetadataVersion::LATEST);
    world.raft.features.zk_migration_state = ZkMigrationState::None;
    world.elect();
    assert!(world.driver.status().is_created_in_kraft);
    world.start();
    assert!(world.answers[0].contains("this cluster has no migration"), "{:?}", world.answers);
}

#[test]
fn facts_that_contradict_the_state_block() {
    let mut world = World::new();
    world.raft.features.zk_migration_state = ZkMigrationState::Migration;
    world.elect();
    assert_eq!(world.word(), "blocked(KM502)");
    assert!(world.works.is_empty());
}

#[test]
fn an_apache_broker_in_zookeeper_mode_is_reported_in_dual() {
    let mut world = World::dual();
    world.change_fleet(|fleet| {
        fleet.brokers.insert(4, BrokerStatus { is_foreign: true, has_ephemeral: true, ..BrokerStatus::default() });
    });
    let status = world.driver.status();
    assert_eq!(status.word, MigrationState::Dual);
    assert_eq!(
        status.blocked,
        [Problem::new(codes::ZOOKEEPER_MODE_BROKER, ["broker 4 (not in migration mode)".to_owned()])]
    );
}
