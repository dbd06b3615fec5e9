//! Unit tests of the driver: transcripts of its actions, a crash at each of them, and the rules that it must keep.

mod apache_brokers;
mod cluster_id;
mod commands;
mod finalize;
mod fixture;
mod foreign;
mod late_requests;
mod restored;
mod undo;

use std::collections::BTreeSet;

use kedge_metadata_state::{BrokerId, image::ZkMigrationState};
use kedge_metadata_store::Progress;

use self::fixture::Fixture;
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
    let mut fixture = Fixture::elected();
    fixture.start();
    assert_eq!(fixture.driver.state(), DriverState::Dual);
    fixture.assert_agreed();
    insta::assert_snapshot!(fixture.transcript);
}

#[test]
fn back_from_dual_and_forward_again_and_finalized() {
    let mut fixture = Fixture::dual();
    fixture.rollback();
    assert_eq!((fixture.driver.state(), fixture.controller.controller_id), (DriverState::Prepared, Some(1)));
    fixture.assert_agreed();
    insta::assert_snapshot!("back_from_dual", fixture.transcript);
    fixture.start();
    assert_eq!(fixture.driver.status().generation, 2);
    fixture.transcript.clear();
    fixture.carry_out(Command::Finalize);
    assert_eq!(fixture.driver.state(), DriverState::Final);
    assert_eq!(fixture.raft.features.zk_migration_state, ZkMigrationState::PostMigration);
    assert_eq!(fixture.driver.status().word.exit_code(), 20);
    insta::assert_snapshot!("finalized", fixture.transcript);
}

/// A migration, a rollback, a second migration and the finalization with one crash, before and after each action in turn. A command
/// that is lost in the crash is given again, as an operator would do.
#[test]
fn a_crash_at_any_point_changes_nothing_but_the_time() {
    let walk = |crash_at: Option<(usize, bool)>| {
        let mut fixture = Fixture::new();
        fixture.crash_at = crash_at;
        fixture.elect();
        for _ in 0..3 {
            if fixture.driver.state() == DriverState::Prepared {
                fixture.start();
            }
        }
        assert_eq!(fixture.driver.state(), DriverState::Dual, "{}", fixture.transcript);
        fixture.assert_agreed();
        for _ in 0..3 {
            if fixture.driver.state() == DriverState::Dual {
                fixture.rollback();
            }
        }
        assert_eq!(fixture.driver.state(), DriverState::Prepared, "{}", fixture.transcript);
        assert!(fixture.controller.kraft_controller_epoch < 0 && fixture.migration == MigrationZnode::Absent);
        fixture.assert_agreed();
        for command in [start(), Command::Finalize] {
            for _ in 0..2 {
                let wanted = if command == Command::Finalize { DriverState::Dual } else { DriverState::Prepared };
                if fixture.driver.state() == wanted {
                    fixture.carry_out(command.clone());
                }
            }
        }
        assert_eq!(fixture.driver.state(), DriverState::Final, "{}", fixture.transcript);
        fixture.assert_agreed();
        fixture.actions_done
    };
    let action_count = walk(None);
    assert!(action_count > 30, "the walk has {action_count} actions");
    for number in 1..=action_count {
        walk(Some((number, true)));
        walk(Some((number, false)));
    }
}

#[test]
fn rollback_from_every_state_before_final() {
    let mut shown = String::new();
    let mut action_count = 0;
    loop {
        // The rollback is requested after this many actions of the migration.
        let mut fixture = Fixture::elected();
        fixture.command(start());
        for _ in 0..action_count {
            if fixture.queue.is_empty() {
                break;
            }
            fixture.work();
        }
        let state = fixture.driver.state();
        let is_done = fixture.queue.is_empty();
        fixture.rollback();
        shown.push_str(&format!(
            "{action_count} {state:?} -> {:?}: {}\n",
            fixture.driver.state(),
            fixture.answers.join(" | ")
        ));
        assert_eq!(fixture.driver.state(), DriverState::Prepared, "{}", fixture.transcript);
        assert!(fixture.controller.kraft_controller_epoch < 0);
        if is_done {
            break;
        }
        action_count += 1;
    }
    insta::assert_snapshot!(shown);
}

#[test]
fn a_foreign_migration_znode_blocks_and_zookeeper_stays_untouched() {
    let mut fixture = Fixture::new();
    fixture.findings.migration = MigrationZnode::Content { progress: FOREIGN_PROGRESS, zk_version: 4 };
    let before = fixture.zookeeper.clone();
    fixture.elect();
    fixture.start();
    assert_eq!(fixture.word(), "blocked(KM103)");
    assert_eq!(fixture.driver.status().word.exit_code(), 11);
    assert!(fixture.zookeeper == before && fixture.controller.controller_id == Some(1));
    fixture.findings.migration = MigrationZnode::Absent;
    fixture.run_after(Event::Tick);
    assert_eq!(fixture.driver.state(), DriverState::Dual);
    // The same after a claim of ours: a later leader finds content that is not in its log.
    fixture.migration = MigrationZnode::Content { progress: FOREIGN_PROGRESS, zk_version: 40 };
    fixture.fail_over();
    assert_eq!(fixture.word(), "blocked(KM103)");
}

#[test]
fn a_hold_stops_at_the_gate_and_resume_passes_it() {
    let mut fixture = Fixture::elected();
    fixture.carry_out(Command::Hold { reason: "change freeze".to_owned() });
    fixture.start();
    assert_eq!(fixture.word(), "holding(change freeze)");
    assert_eq!(fixture.controller.controller_id, Some(1));
    fixture.carry_out(Command::Resume);
    assert_eq!(fixture.driver.state(), DriverState::Dual);
    fixture.carry_out(Command::Hold { reason: "soak".to_owned() });
    fixture.carry_out(Command::Finalize);
    assert!(fixture.answers.last().is_some_and(|answer| answer.contains("KM607")), "{:?}", fixture.answers);
    assert_eq!(fixture.driver.state(), DriverState::Dual);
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
        let mut fixture = Fixture::elected();
        let ready = fixture.driver.fleet.clone();
        let mut fleet = ready.clone();
        make_unready(&mut fleet);
        fixture.tell(Event::Fleet(fleet));
        fixture.start();
        assert_eq!((fixture.driver.state(), fixture.controller.controller_id), (DriverState::Joining, Some(1)));
        assert!(!fixture.transcript.contains("stage"), "{}", fixture.transcript);
        shown.push_str(&format!("{}\n", fixture.driver.status().waiting.expect("it says what it waits for")));
        fixture.run_after(Event::Fleet(ready));
        assert_eq!((fixture.driver.state(), fixture.driver.status().waiting), (DriverState::Dual, None));
    }
    insta::assert_snapshot!(shown);
    // The migration does not wait for a broker that the command names.
    let mut fixture = Fixture::elected();
    fixture.change_fleet(|fleet| fleet.brokers.get_mut(&2).expect("broker 2 is there").is_alive = false);
    fixture.carry_out(Command::Start { without_brokers: BTreeSet::from([2]) });
    assert_eq!(fixture.driver.state(), DriverState::Dual);
}

fn deletion_queued_at_the_claim() -> Fixture {
    let mut fixture = Fixture::elected();
    fixture.command_until(start(), DriverState::Seizing);
    fixture.findings.uncarried.deletions.insert("gone".to_owned());
    fixture
}

#[test]
fn a_rollback_or_a_failover_during_a_hand_back_ends_the_migration_with_a_reason() {
    for fails_over in [false, true] {
        let mut fixture = deletion_queued_at_the_claim();
        fixture.work_until(DriverState::Transferring);
        match fails_over {
            true => fixture.elect(),
            false => fixture.command(rollback()),
        }
        fixture.run();
        let status = fixture.driver.status();
        assert_eq!(status.word.to_string(), "blocked(KM507)");
        assert_eq!(status.blocked[0].code, codes::CHANGED_SINCE_STAGING);
        assert_eq!(status.blocked[0].to_string().contains("KM406"), !fails_over);
    }
}

#[test]
fn a_deletion_at_the_claim_gives_the_cluster_back_until_it_is_done() {
    let mut fixture = deletion_queued_at_the_claim();
    fixture.run();
    assert_eq!(fixture.word(), "blocked(KM406)");
    assert_eq!(fixture.controller.controller_id, Some(1));
    // What was copied before the claim stays in the metadata log, which is not authoritative.
    assert_eq!(fixture.raft.features.zk_migration_state, ZkMigrationState::PreMigration);
    fixture.findings.uncarried.deletions.clear();
    fixture.run_after(Event::Tick);
    assert_eq!(fixture.driver.state(), DriverState::Dual);
}

#[test]
fn finalize_lists_what_is_missing() {
    let mut fixture = Fixture::dual();
    let mut fleet = fixture.driver.fleet.clone();
    fleet.brokers.get_mut(&2).expect("there").follows_log = false;
    fleet.controllers.insert(101, false);
    fixture.tell(Event::Fleet(fleet));
    fixture.carry_out(Command::Finalize);
    insta::assert_snapshot!(fixture.answers.last().expect("answered"), @"KM606 brokers that have not switched to the metadata log (1): broker 2; KM302 controllers that are not ready for a migration (1): controller 101");
}

#[test]
fn with_zookeeper_down_a_new_leader_takes_over_and_the_rollback_is_refused() {
    let mut fixture = Fixture::dual();
    fixture.zookeeper_is_down = true;
    fixture.fail_over();
    // Dual and not frozen: the controller decides, the mirror waits.
    assert_eq!(fixture.driver.state(), DriverState::Dual);
    assert!(!fixture.driver.is_frozen && fixture.driver.status().mirror_lag.is_none());
    fixture.carry_out(rollback());
    assert!(fixture.answers.last().is_some_and(|answer| answer.contains("KM602")), "{:?}", fixture.answers);
    assert!(fixture.driver.status().waiting.is_some());
    fixture.zookeeper_is_down = false;
    fixture.run();
    // The reason for the wait is no longer shown.
    let status = fixture.driver.status();
    assert_eq!((status.mirror_lag, status.waiting), (Some(0), None));
}

/// Why the last rollback was given up, as the quorum remembers it and as the status says it.
fn given_up(fixture: &Fixture) -> (Option<String>, String) {
    let facts = fixture.raft.sidecar.migration.clone().expect("a migration was started");
    (facts.blocked, fixture.driver.status().given_up.map(|problem| problem.to_string()).unwrap_or_default())
}

#[test]
fn a_rollback_whose_sides_never_agree_is_given_up_and_says_why() {
    let mut fixture = Fixture::dual();
    fixture.verdict = Verdict::Different;
    fixture.rollback();
    assert_eq!((fixture.driver.state(), fixture.driver.is_frozen), (DriverState::Dual, false));
    let (code, why) = given_up(&fixture);
    assert_eq!(
        (code.as_deref(), why.as_str()),
        (Some("KM603"), "KM603 the metadata in ZooKeeper and in the quorum differs (1): partitions a-0")
    );
    // A new leader knows the code, and the next command forgets it.
    fixture.fail_over();
    assert!(given_up(&fixture).1.starts_with("KM603 "), "{:?}", given_up(&fixture));
    fixture.verdict = Verdict::Equal;
    fixture.rollback();
    assert_eq!((fixture.driver.state(), given_up(&fixture).1), (DriverState::Prepared, String::new()));
}

#[test]
fn a_successor_that_dies_as_it_takes_over_is_reported_as_silent() {
    let mut fixture = Fixture::dual();
    fixture.successor_dies = true;
    fixture.rollback();
    assert_eq!(fixture.driver.state(), DriverState::Prepared);
    assert!(
        fixture.reports.iter().any(|it| it.contains("became the ZooKeeper controller but did not answer")),
        "{:?}",
        fixture.reports
    );
}

/// A freeze takes longer the larger the cluster is, so it has no fixed time limit. It is given up only when ZooKeeper stops
/// answering, and the report says so.
#[test]
fn a_freeze_lasts_as_long_as_zookeeper_answers() {
    let frozen = || {
        let mut fixture = Fixture::dual();
        fixture.command(rollback());
        while fixture.driver.state() != DriverState::Proving {
            fixture.now += 60_000;
            fixture.work();
        }
        assert!(fixture.driver.is_frozen);
        fixture
    };
    let mut fixture = frozen();
    fixture.now += 600_000;
    fixture.run_after(Event::Tick);
    assert_eq!((fixture.driver.state(), given_up(&fixture).0), (DriverState::Prepared, None));

    let mut fixture = frozen();
    fixture.queue.clear();
    let silence = Some("connection refused".to_owned());
    let fleet = Fleet { zookeeper_silence: silence, ..fixture.driver.fleet.clone() };
    fixture.tell(Event::Fleet(fleet));
    let given_up_at = fixture.driver.wake_at().expect("it waits for an answer");
    assert!(given_up_at <= fixture.now + 5_000, "nobody decides meanwhile");
    fixture.now = given_up_at;
    fixture.run_after(Event::Tick);
    let why = "KM609 ZooKeeper stopped answering while metadata changes were paused (1): connection refused";
    assert_eq!((fixture.driver.state(), given_up(&fixture).1.as_str()), (DriverState::Dual, why));
}

/// Everything that is read, compared or written in proportion to the cluster comes before the controller stops deciding.
#[test]
fn only_what_changed_is_left_for_the_freeze() {
    let mut fixture = Fixture::elected();
    fixture.start();
    let frozen = |transcript: &str| {
        let (before, after) = transcript.split_once("    freeze\n").expect("there was a freeze");
        (before.to_owned(), after.to_owned())
    };
    let (before, after) = frozen(&fixture.transcript);
    assert!(before.contains("commit [Topic(") && !after.contains("Topic("), "{}", fixture.transcript);
    fixture.transcript.clear();
    fixture.rollback();
    let (before, after) = frozen(&fixture.transcript);
    assert!(before.contains("read ahead") && after.contains("verify"), "{}", fixture.transcript);
}

#[test]
fn a_late_reply_of_another_term_is_not_heard() {
    let mut fixture = Fixture::elected();
    fixture.command(start());
    let (ticket, _) = fixture.queue.pop_front().expect("the facts are being committed");
    fixture.tell(Event::Deposed);
    let before = fixture.driver.state();
    fixture.tell(Event::Reply { ticket, reply: Reply::Commit(CommitReply::Committed) });
    assert_eq!((before, fixture.driver.state()), (DriverState::Standby, DriverState::Standby));
    assert!(fixture.queue.is_empty());
}

#[test]
fn a_cluster_created_in_kraft_mode_stays_so_with_the_migration_settings() {
    let mut fixture = Fixture::new();
    fixture.raft.features.metadata_version = Some(kedge_metadata_state::MetadataVersion::LATEST);
    fixture.raft.features.zk_migration_state = ZkMigrationState::None;
    fixture.elect();
    assert!(fixture.driver.status().is_created_in_kraft);
    fixture.start();
    assert!(fixture.answers[0].contains("this cluster has no migration"), "{:?}", fixture.answers);
}

#[test]
fn facts_that_contradict_the_state_block() {
    let mut fixture = Fixture::new();
    fixture.raft.features.zk_migration_state = ZkMigrationState::Migration;
    fixture.elect();
    assert_eq!(fixture.word(), "blocked(KM502)");
    assert!(fixture.queue.is_empty());
}

#[test]
fn an_apache_broker_in_zookeeper_mode_is_reported_in_dual() {
    let mut fixture = Fixture::dual();
    fixture.change_fleet(|fleet| {
        fleet.brokers.insert(4, BrokerStatus { is_foreign: true, has_ephemeral: true, ..BrokerStatus::default() });
    });
    let status = fixture.driver.status();
    assert_eq!(status.word, MigrationState::Dual);
    assert_eq!(
        status.blocked,
        [Problem::new(codes::ZOOKEEPER_MODE_BROKER, ["broker 4 (not in migration mode)".to_owned()])]
    );
}
