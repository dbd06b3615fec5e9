//! The runtime of the move on its real mirror: the model's ZooKeeper, a quorum kept in memory, brokers that only answer.
//! Works run in tasks of their own here, on a paused clock.

mod world;

use std::{sync::atomic::Ordering, time::Duration};

use kedge_metadata_state::MetadataVersion;
use kedge_migration::{
    decide::Command,
    node_api::{NodeReply, NodeRequest, ProblemView},
    runtime,
    state::MigrationState,
    verify::Verdict,
};
use kedge_zookeeper::{zk::Op, znodes};

use self::world::{CLUSTER, CONTROLLERS, World, assert_done, rollback};

#[tokio::test(start_paused = true)]
async fn forward_back_forward_to_the_end_and_undone() {
    let world = World::dual().await;
    assert!(world.shared.controller().kraft_controller_epoch >= 0);
    world.make_topic(1);
    world.until_equal_in("dual").await;
    assert_done(world.rollback().await);
    world.until("prepared").await;
    assert_eq!(world.shared.controller().kraft_controller_epoch, -1);
    assert!(!world.shared.raw_tree().contains(znodes::MIGRATION));
    world.check_equal();
    world.start().await;
    world.until("dual").await;
    world.make_topic(2);
    world.until("dual").await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_done(world.command(Command::Finalize).await);
    world.until_equal_in("final").await;
    assert!(!world.shared.is_frozen.load(Ordering::SeqCst));
    let status = world.leader().status();
    assert_eq!(status.generation, 2);
    assert!(status.brokers.values().all(|broker| broker.follows_log && broker.has_ephemeral));
    let copy = status.copy.expect("a copy was made");
    assert_eq!((copy.topics, copy.partitions), (1, 2));
    assert!(copy.frozen_ms.is_some() && copy.total_ms >= copy.frozen_ms, "{copy:?}");
    assert!(status.timeline.iter().any(|line| line.text.contains("joining -> copying")), "{:#?}", status.timeline);
    world.make_topic(3);
    world.empty_zookeeper();
    assert_done(world.command(undo()).await);
    world.until_equal_in("dual").await;

    // Every place of the move was passed, but those inside the controller runtime.
    let hits = world.shared.hits.lock();
    let missed: Vec<_> = runtime::crash_points::NAMES.iter().filter(|name| !hits.contains(name)).collect();
    assert_eq!(missed, [&"fwd3-after-begin", &"fwd3-mid-copy", &"fwd5-first-broker-follows"]);
}

fn undo() -> Command {
    Command::Undo { zookeeper_connect: "zk:2181".to_owned() }
}

async fn finalized() -> World {
    let world = World::dual().await;
    world.make_topic(1);
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_done(world.command(Command::Finalize).await);
    world
}

#[tokio::test(start_paused = true)]
async fn an_undo_reports_only_those_differences_as_external_that_the_log_does_not_explain() {
    let world = finalized().await;
    world.make_topic(2);
    world.write_like_an_old_tool(&[Op::set(
        "/config/topics/topic-1",
        r#"{"version":1,"config":{"retention.ms":"1"}}"#,
        None,
    )]);
    world.elect(CONTROLLERS[1]);
    world.until("final").await;
    assert_done(world.command(undo()).await);
    world.until_equal_in("dual").await;
    assert_eq!(external_writes(&world), ["/config/topics/topic-1 changed"]);
}

#[tokio::test(start_paused = true)]
async fn an_undo_leaves_the_metadata_of_others_untouched() {
    let other_cluster =
        [Op::create("/cluster", ""), Op::create(znodes::CLUSTER_ID, znodes::encode_cluster_id("other"))];
    let users = ["/config", "/config/users", "/config/users/alice"].map(|path| Op::create(path, ""));
    for (content, reason) in [(&other_cluster[..], "belongs to cluster other"), (&users, "/config/users/alice exists")]
    {
        let world = finalized().await;
        world.empty_zookeeper();
        world.write_like_an_old_tool(content);
        let znodes = || -> Vec<_> {
            world.shared.zookeeper.tree().nodes().map(|(path, node)| (path.clone(), node.clone())).collect()
        };
        let before = znodes();
        for execute in [false, true] {
            let request = NodeRequest::Command { cluster_id: CLUSTER.to_owned(), execute, command: undo() };
            let reply = world.ask(request).await;
            let (NodeReply::Preview { problems, .. } | NodeReply::Refused { problems }) = reply else {
                panic!("{reply:?}")
            };
            assert!(problems[0].code == "KM614" && problems[0].places[0].contains(reason), "{problems:?}");
        }
        assert_eq!((znodes(), world.leader().status().state), (before, MigrationState::Final));
    }
}

#[tokio::test(start_paused = true)]
async fn the_successor_reads_before_the_freeze_and_again_what_was_padded() {
    let world = World::dual().await;
    world.make_topic(1);
    tokio::time::sleep(Duration::from_secs(3)).await;
    world.rollback().await;
    world.until("prepared").await;
    let mut hits = world.shared.hits.lock().clone();
    hits.retain(|name| ["the successor reads", "back3-padded"].contains(name));
    assert_eq!(hits, ["the successor reads", "back3-padded", "the successor reads"]);
}

#[tokio::test(start_paused = true)]
async fn a_finalization_is_answered_however_long_the_tree_takes_to_read() {
    let world = World::dual().await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    *world.shared.next_pass.lock() = Some(Duration::from_secs(300));
    assert_done(world.command(Command::Finalize).await);
}

/// F18: at every level that a quorum may be formatted with, the controllers are seen to be ready and the move begins.
#[tokio::test(start_paused = true)]
async fn a_move_starts_at_every_metadata_version() {
    let levels = MetadataVersion::MIN.feature_level()..=MetadataVersion::LATEST.feature_level();
    assert!((17..=20).all(|level| levels.contains(&level)));
    for level in 17..=MetadataVersion::LATEST.feature_level() {
        let world = World::at_level(MetadataVersion::from_level(level).unwrap()).await;
        world.start().await;
        world.until("dual").await;
        assert_eq!(world.shared.quorum().image.features.metadata_version.unwrap().feature_level(), level);
        world.make_topic(1);
        world.until_equal_in("dual").await;
        assert_done(world.rollback().await);
        world.until_equal_in("prepared").await;
    }
}

#[tokio::test(start_paused = true)]
async fn zookeeper_may_go_and_come_while_the_quorum_rules() {
    let world = World::dual().await;
    world.shared.zookeeper.set_available(false);
    for number in 1..5 {
        world.make_topic(number);
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
    let status = world.leader().status();
    assert_eq!(status.state, MigrationState::Dual);
    assert!(status.waiting.is_some(), "{status:#?}");
    assert!(matches!(world.rollback().await, NodeReply::Refused { .. }));
    world.shared.zookeeper.set_available(true);
    world.until_equal_in("dual").await;
    assert_done(world.rollback().await);
    world.until_equal_in("prepared").await;
}

/// `kill -9` of ZooKeeper in `dual`, and a command half a minute before the mirror would have noticed: the controller was frozen for as
/// long as a freeze may last.
#[tokio::test(start_paused = true)]
async fn a_command_that_needs_zookeeper_is_refused_while_it_does_not_answer() {
    let world = World::dual().await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(world.leader().status().zookeeper_silence, None);
    world.shared.zookeeper.set_available(false);
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(world.leader().status().zookeeper_silence.is_some());
    for command in [rollback(), Command::Finalize] {
        let reply = world.command(command).await;
        let NodeReply::Refused { problems } = reply else { panic!("{reply:?}") };
        assert_eq!(problems.iter().map(|problem| problem.code.as_str()).collect::<Vec<_>>(), ["KM611"]);
        assert!(!world.shared.is_frozen.load(Ordering::SeqCst));
    }
    world.shared.zookeeper.set_available(true);
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(world.leader().status().zookeeper_silence, None);
    assert_done(world.command(Command::Finalize).await);
}

/// The look of a second before counted, though the whole copy had been made since.
#[tokio::test(start_paused = true)]
async fn a_zookeeper_that_has_answered_since_is_not_called_silent() {
    let world = World::at_level(MetadataVersion::LATEST).await;
    world.shared.zookeeper.set_available(false);
    while world.leader().status().zookeeper_silence.is_none() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    world.shared.zookeeper.set_available(true);
    assert_done(world.command(Command::Start { without_brokers: [].into() }).await);
    world.until("dual").await;
    assert_done(world.command(rollback()).await);
}

/// It goes right after the command: nobody waits for it long, and the command is answered by what became of it.
#[tokio::test(start_paused = true)]
async fn a_freeze_is_short_when_zookeeper_goes_in_it() {
    for command in [rollback(), Command::Finalize] {
        let world = World::dual().await;
        tokio::time::sleep(Duration::from_secs(3)).await;
        world.shared.zookeeper.set_available(false);
        let began = tokio::time::Instant::now();
        let reply = world.command(command.clone()).await;
        match command {
            Command::Finalize => assert!(matches!(reply, NodeReply::Refused { .. }), "{reply:?}"),
            _ => assert!(matches!(reply, NodeReply::Done { .. }), "{reply:?}"),
        }
        let mut frozen_looks = 0;
        while world.leader().status().state != MigrationState::Dual {
            frozen_looks += u32::from(world.shared.is_frozen.load(Ordering::SeqCst));
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        assert!(frozen_looks < 60, "frozen for {frozen_looks} looks");
        assert!(began.elapsed() < Duration::from_secs(15), "given up after {:?}", began.elapsed());
        world.shared.zookeeper.set_available(true);
        world.until("dual").await;
    }
}

/// What a controller said while it was active is not what it says afterwards.
#[tokio::test(start_paused = true)]
async fn a_deposed_controller_shows_no_lag_and_no_claim() {
    let world = World::dual().await;
    // ZooKeeper goes, so that the lag stays.
    world.shared.zookeeper.set_available(false);
    world.make_topic(1);
    tokio::time::sleep(Duration::from_secs(2)).await;
    let deposed = world.leader().clone();
    let status = deposed.status();
    assert!(status.is_active && status.mirror_lag.is_some_and(|lag| lag > 0), "{status:#?}");
    world.elect(CONTROLLERS[1]);
    tokio::time::sleep(Duration::from_secs(2)).await;
    for _ in 0..2 {
        let status = deposed.status();
        let shown = (status.is_active, status.mirror_lag, status.zk_controller_epoch, status.state.clone());
        assert_eq!(shown, (false, None, None, MigrationState::Zk), "{status:#?}");
        assert!(status.waiting.is_none() && status.blocked.is_empty(), "{status:#?}");
        // Nor when the next one has caught up.
        world.shared.zookeeper.set_available(true);
        world.until("dual").await;
    }
    world.check_equal();
}

/// The leader changes whenever the move comes into another state; it comes to its end all the same.
#[tokio::test(start_paused = true)]
async fn a_leader_may_go_in_every_state() {
    for delay_ms in [0, 1, 2, 4, 7, 15, 40] {
        let world = World::new().await;
        world.start().await;
        let mut next = 1;
        for _ in 0..6 {
            tokio::time::sleep(Duration::from_millis(delay_ms)).await;
            world.elect(CONTROLLERS[next]);
            next = 1 - next;
        }
        world.until("dual").await;
        world.make_topic(1);
        world.until("dual").await;
        assert_done(world.rollback().await);
        for _ in 0..6 {
            tokio::time::sleep(Duration::from_millis(delay_ms)).await;
            world.elect(CONTROLLERS[next]);
            next = 1 - next;
        }
        // The command was answered, so it is a fact whatever becomes of its leader.
        world.until("prepared").await;
        assert_eq!(world.shared.controller().kraft_controller_epoch, -1, "after {delay_ms} ms");
        world.check_equal();
    }
}

/// A leader that dies between a command and its commit answers what is known of the command; given again it goes through.
#[tokio::test(start_paused = true)]
async fn a_command_whose_leader_goes_is_answered_by_what_is_known_of_it() {
    let world = World::dual().await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    let (reply, ()) = tokio::join!(world.command(rollback()), async {
        // The commit takes three milliseconds.
        tokio::time::sleep(Duration::from_millis(1)).await;
        world.elect(CONTROLLERS[1]);
    });
    assert!(matches!(reply, NodeReply::Unknown { .. }), "{reply:?}");
    world.until("dual").await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_done(world.command(rollback()).await);
    assert_eq!(world.leader().status().state, MigrationState::RollingBack);
    world.elect(CONTROLLERS[0]);
    world.until_equal_in("prepared").await;
}

/// F66, F83: the status names the broker that the controllers cannot reach, where and why, and the move waits for it.
#[tokio::test(start_paused = true)]
async fn a_broker_that_cannot_be_reached_is_named_with_its_address() {
    let world = World::new().await;
    *world.shared.silent_broker.lock() = Some(2);
    world.start().await;
    tokio::time::sleep(Duration::from_secs(10)).await;
    let status = world.leader().status();
    let waiting = Some("broker 2 does not answer (b2:9092: connection refused)");
    assert_eq!((&status.state, status.waiting.as_deref()), (&MigrationState::Joining, waiting));
    assert_eq!(status.brokers[&2].unreachable.as_deref(), Some("b2:9092: connection refused"));
    // An Apache broker in its place will never answer.
    world.shared.is_silent_broker_foreign.store(true, Ordering::SeqCst);
    tokio::time::sleep(Duration::from_secs(3)).await;
    let status = world.leader().status();
    assert_eq!((status.state, status.exit_code), (MigrationState::Blocked("KM202".to_owned()), 11));
    assert_eq!(status.blocked[0].places, ["broker 2 (b2:9092: connection closed)"]);
    world.shared.is_silent_broker_foreign.store(false, Ordering::SeqCst);
    *world.shared.silent_broker.lock() = None;
    world.until("dual").await;
    // It is dual at once; who does not follow yet is named until it does.
    world.shared.brokers_follow.store(false, Ordering::SeqCst);
    *world.shared.silent_broker.lock() = Some(3);
    tokio::time::sleep(Duration::from_secs(3)).await;
    let status = world.leader().status();
    let waiting = "not yet switched to the metadata log: broker 1; broker 2; broker 3, which does not answer (b3:9092: connection refused)";
    assert_eq!((&status.state, status.waiting.as_deref()), (&MigrationState::Dual, Some(waiting)));
}

/// What an old tool writes is found within the minute, by name, put right, shown until it is acknowledged.
#[tokio::test(start_paused = true)]
async fn what_an_old_tool_writes_is_found_named_and_put_right() {
    let world = World::dual().await;
    [1, 2, 3].into_iter().for_each(|number| world.make_topic(number));
    world.until("dual").await;
    tokio::time::sleep(Duration::from_secs(120)).await;
    assert_eq!(world.unacknowledged(), [""; 0], "the mirror's own writes are no finds");

    let assignment = r#"{"version":1,"partitions":{"0":[1],"1":[2],"2":[3]}}"#;
    world.write_like_an_old_tool(&[
        Op::create("/config/topics/made-by-hand", r#"{"version":1,"config":{}}"#),
        Op::create("/brokers/topics/made-by-hand", assignment),
        // Extended: the tool writes the document without its id.
        Op::set("/brokers/topics/topic-1", assignment, None),
        Op::set("/config/topics/topic-2", r#"{"version":1,"config":{"retention.ms":"1"}}"#, None),
        Op::delete("/config/topics/topic-3", None),
        Op::create("/admin/delete_topics/topic-3", ""),
        Op::create(znodes::PREFERRED_ELECTION, r#"{"version":1,"partitions":[]}"#),
    ]);
    tokio::time::sleep(Duration::from_secs(60)).await;
    let found = external_writes(&world);
    insta::assert_snapshot!(found.join("\n"), @"
    /admin/delete_topics/topic-3 created
    /admin/preferred_replica_election created
    /brokers/topics/made-by-hand created
    /brokers/topics/topic-1 changed
    /config/topics/made-by-hand created
    /config/topics/topic-2 changed
    /config/topics/topic-3 deleted
    ");
    let status = world.leader().status();
    assert!(status.blocked.iter().any(|problem| problem.code == "KM508" && !problem.is_blocking), "{status:#?}");
    world.until_equal_in("dual").await;
    assert!(!world.shared.raw_tree().contains("/brokers/topics/made-by-hand"));
    assert!(!world.shared.raw_tree().contains("/config/topics/made-by-hand"));
    assert!(world.shared.raw_tree().contains(znodes::PREFERRED_ELECTION), "a request is nobody's metadata");

    // A failover forgets none of it, and finds what is written right before it: also what a mirror could have written, and what is gone.
    world.write_like_an_old_tool(&[
        Op::set("/brokers/topics/topic-2", assignment, None),
        Op::set("/config/topics/topic-2", r#"{"version":1,"config":{"retention.ms":"2"}}"#, None),
        Op::delete("/brokers/topics/topic-3/partitions/1/state", None),
    ]);
    world.elect(CONTROLLERS[1]);
    world.until("dual").await;
    assert_eq!(world.leader().status().foreign_writes.unacknowledged, 3 + found.len() as u64);
    world.check_equal();
    assert_done(world.command(Command::Acknowledge).await);
    let status = world.leader().status();
    assert!(status.foreign_writes.listed.is_empty() && status.blocked.is_empty(), "{status:#?}");
    tokio::time::sleep(Duration::from_secs(120)).await;
    assert_eq!(world.unacknowledged(), [""; 0]);
    assert_done(world.rollback().await);
    world.until_equal_in("prepared").await;
}

/// The mirror meets it with its next write, long before the full diff.
#[tokio::test(start_paused = true)]
async fn a_conflict_names_what_others_wrote_at_once() {
    let world = World::dual().await;
    world.make_topic(1);
    world.until("dual").await;
    world.write_like_an_old_tool(&[Op::create("/brokers/topics/topic-2", r#"{"version":1,"partitions":{"0":[1]}}"#)]);
    world.make_topic(2);
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(external_writes(&world), ["/brokers/topics/topic-2 created"]);
    world.until_equal_in("dual").await;
}

/// The external writes that nobody has acknowledged, without their zxids.
fn external_writes(world: &World) -> Vec<String> {
    world.unacknowledged().iter().map(|line| line.split(',').next().unwrap_or_default().to_owned()).collect()
}

#[tokio::test(start_paused = true)]
async fn commands_are_previewed_and_checked() {
    let world = World::new().await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    let ask = |cluster_id: &str, execute, command| NodeRequest::Command {
        cluster_id: cluster_id.to_owned(),
        execute,
        command,
    };
    let start = Command::Start { without_brokers: [].into() };
    let reply = world.ask(ask("another", true, start.clone())).await;
    assert!(matches!(reply, NodeReply::Refused { .. }), "{reply:?}");
    let reply = world.ask(ask(CLUSTER, false, start.clone())).await;
    let NodeReply::Preview { steps, problems } = reply else { panic!("{reply:?}") };
    assert!(steps.len() > 3 && problems.is_empty(), "{problems:?}");
    let reply = world.ask(ask(CLUSTER, false, Command::Finalize)).await;
    let NodeReply::Preview { problems, .. } = reply else { panic!("{reply:?}") };
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert_eq!(world.leader().status().state, MigrationState::Prepared, "nothing was done");
    let (_, other) = &world.controllers[&CONTROLLERS[1]];
    let reply = other.answer(ask(CLUSTER, true, start), Default::default()).await.unwrap();
    assert_eq!(reply, NodeReply::NotActive { leader: Some((100, "c100:9093".to_owned())) });
    // Nothing was copied yet: that is no difference.
    let reply = world.ask(NodeRequest::Verify).await;
    let NodeReply::Refused { problems } = reply else { panic!("{reply:?}") };
    assert_eq!(problems[0].code, "KM610");
    assert_done(world.command(Command::Hold { reason: "lunch".to_owned() }).await);
    world.until("holding(lunch)").await;
    world.start().await;
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(world.leader().status().state, MigrationState::Holding("lunch".to_owned()));
    assert_done(world.command(Command::Resume).await);
    world.until("dual").await;
    let reply = world.ask(NodeRequest::Verify).await;
    assert!(matches!(reply, NodeReply::Verified { .. }), "{reply:?}");
}

async fn problems_of_start(world: &World) -> Vec<ProblemView> {
    let command = Command::Start { without_brokers: [].into() };
    let request = NodeRequest::Command { cluster_id: CLUSTER.to_owned(), execute: false, command };
    let reply = world.ask(request).await;
    let NodeReply::Preview { problems, .. } = reply else { panic!("{reply:?}") };
    problems
}

#[tokio::test(start_paused = true)]
async fn an_unanswered_check_warns_and_does_not_block_the_migration() {
    let world = World::new().await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    for (node_id, place) in [(2, "broker 2 (connections)"), (101, "controller 101 (settings and connections)")] {
        *world.shared.silent_in_checks.lock() = Some(node_id);
        let problems = problems_of_start(&world).await;
        let [problem] = &problems[..] else { panic!("{problems:?}") };
        assert_eq!((problem.code.as_str(), problem.is_blocking), ("KM419", false));
        assert_eq!(problem.places, [place]);
    }
    world.start().await;
    world.until("dual").await;
}

#[tokio::test(start_paused = true)]
async fn an_unanswered_listing_of_brokers_blocks_the_start() {
    let world = World::new().await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    // The second reader has a session of its own, and still answers.
    world.shared.zookeeper.set_available(false);
    let problems = problems_of_start(&world).await;
    assert!(problems.iter().any(|problem| problem.is_blocking), "{problems:?}");
}

async fn verdict(world: &World) -> Verdict {
    let reply = world.ask(NodeRequest::Verify).await;
    let NodeReply::Verified { proof } = reply else { panic!("{reply:?}") };
    proof.verdict
}

#[tokio::test(start_paused = true)]
async fn verify_reports_a_difference_only_after_the_mirror_has_caught_up() {
    let world = World::dual().await;
    world.shared.zookeeper.set_available(false);
    world.make_topic(1);
    // The mirror's delay between attempts grows, so the second reader reaches ZooKeeper first.
    tokio::time::sleep(Duration::from_secs(60)).await;
    world.shared.zookeeper.set_available(true);
    assert_eq!(verdict(&world).await, Verdict::NotComparable);
    world.until("dual").await;
    assert_eq!(verdict(&world).await, Verdict::Equal);
    let config = r#"{"version":1,"config":{"retention.ms":"1"}}"#;
    world.write_like_an_old_tool(&[Op::set("/config/topics/topic-1", config, None)]);
    assert_eq!(verdict(&world).await, Verdict::Different);
}

#[tokio::test(start_paused = true)]
async fn another_cluster_s_zookeeper_is_left_untouched_and_is_never_equal() {
    let world = World::dual().await;
    world.write_like_an_old_tool(&[Op::set(znodes::CLUSTER_ID, znodes::encode_cluster_id("other"), None)]);
    let before = world.shared.raw_tree();
    assert_eq!(verdict(&world).await, Verdict::Different);
    world.make_topic(1);
    world.until("blocked(KM630)").await;
    world.elect(CONTROLLERS[1]);
    world.until("blocked(KM630)").await;
    assert!(matches!(world.rollback().await, NodeReply::Refused { .. }));
    assert!(world.shared.raw_tree() == before);
}

#[tokio::test(start_paused = true)]
async fn an_undo_fills_a_zookeeper_that_has_lost_its_data_in_dual() {
    let world = World::dual().await;
    for number in 1..=2 {
        world.empty_zookeeper();
        world.make_topic(number);
        world.until("blocked(KM631)").await;
        assert_done(world.command(undo()).await);
        world.until_equal_in("dual").await;
    }
    // The controller has to see that the brokers have switched.
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_done(world.command(Command::Finalize).await);
}

/// As an Apache Kafka 2.8 broker does when it starts. Returns the first ID after the block.
fn take_producer_ids(world: &World) -> i64 {
    let start = world.shared.quorum().image.next_producer_id;
    let block = format!(r#"{{"version":1,"broker":3,"block_start":"{start}","block_end":"{}"}}"#, start + 999);
    world.write_like_an_old_tool(&[Op::set(znodes::PRODUCER_ID_BLOCK, block, None)]);
    start + 1000
}

#[tokio::test(start_paused = true)]
async fn the_quorum_skips_producer_ids_that_an_old_broker_has_taken() {
    let world = World::dual().await;
    let next = take_producer_ids(&world);
    tokio::time::sleep(Duration::from_secs(50)).await;
    assert_eq!(verdict(&world).await, Verdict::Equal);
    assert_eq!(world.shared.quorum().image.next_producer_id, next);
    let next = take_producer_ids(&world);
    assert_done(world.command(Command::Finalize).await);
    assert_eq!(world.shared.quorum().image.next_producer_id, next);
}
