//! Cases that have broken real migrations: a Raft epoch far above ZooKeeper's controller epoch, controlled shutdowns, a failed log
//! directory, a broker that loses its disks, a reformatted quorum, and a `/migration` znode left by an earlier migration.

use std::{collections::BTreeMap, time::Duration};

use kedge_harness::{
    Kedge, SOON,
    builder::{ClusterBuilder, Route},
    cluster::{CHROOT, Shape, controller_id, started, with_two_log_dirs, znode},
    load::Load,
    migration::{MigrationCluster, Status},
    recorder::now_ms,
    topics::{create_on_brokers, create_topic, describe, lose_a_log_dir, wait_for_full_isr, wait_for_partitions},
    wait_for,
};
use kedge_real_parts::{ClassPath, JavaTool, Properties, TestSite, eventually};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
/// ZooKeeper's session and the quorum's fencing take 18 s and 30 s here. A leader that is handed over costs far less than either.
const HANDED_OVER_MS: u64 = 8_000;
const EPOCHS_AHEAD: i64 = 5;

#[test]
fn a_high_raft_epoch_and_orderly_stops_do_no_harm() {
    let site = TestSite::new("migration_corners").unwrap();
    let mut subject = ClusterBuilder::new(&site, Route::Separate, SHAPE)
        .properties(&Properties::new().with("min.insync.replicas", 1))
        .log_dirs(2)
        .prepare();
    let bootstrap = subject.cluster.bootstrap();
    create_topic(&site, &bootstrap, "load", 6, 3);
    let mut load = Load::start(&site, &bootstrap, "load", 1, 100);
    load.wait_for_more(300, SOON);
    subject.forward();
    stop_in_order_and_start_again(&bootstrap, &mut subject.cluster.brokers[0], &mut load);

    raise_the_raft_epoch(&mut subject);
    let (_, second_dir) = with_two_log_dirs(subject.cluster.brokers[1].config.clone());
    lose_a_log_dir(&bootstrap, "load", 2, &second_dir);
    // Replacing a broker in `dual` must not prevent a rollback.
    subject.cluster.brokers[1].lose_disks();
    subject.cluster.brokers[1].restart();
    wait_for_full_isr(&bootstrap, "load", SOON);
    load.wait_for_more(300, SOON);
    wait_for("rollback is allowed", || subject.try_order("rollback"));
    subject.wait_for_state(&["zk", "prepared"], SOON, |_| ());
    subject.wait_until_brokers_are(false, SOON);
    stop_in_order_and_start_again(&bootstrap, &mut subject.cluster.brokers[2], &mut load);

    // The next ZooKeeper controller must not be refused for an epoch that the quorum has left behind.
    let active_controller =
        controller_id(subject.cluster.zookeeper.as_ref().unwrap()).expect("a broker is the controller");
    let index = usize::try_from(active_controller - 1).unwrap();
    subject.cluster.brokers[index].kill();
    let others = subject.cluster.brokers[(index + 1) % 3].bootstrap();
    wait_for_partitions(&others, "load", "leaders among the others", SOON, |line| {
        line.leader.is_some_and(|leader| leader != active_controller)
    });
    load.wait_for_more(300, SOON);
    subject.cluster.brokers[index].restart();
    wait_for_full_isr(&bootstrap, "load", SOON);
    let verdict = load.stop_and_judge(SOON);
    assert_eq!(verdict.faults, []);
}

/// The quorum keeps the registrations of the stopped processes until their sessions expire. A migration that went ahead on those would
/// fence every broker moments later, and leave each partition with one in-sync replica.
#[test]
fn a_migration_right_after_a_rolling_restart_fences_no_broker() {
    let site = TestSite::new("migration_after_restart").unwrap();
    let shape = Shape { n_controllers: 1, ..SHAPE };
    let mut subject =
        MigrationCluster::prepare(&site, shape, &Properties::new().with("broker.session.timeout.ms", 15_000));
    let bootstrap = subject.cluster.bootstrap();
    create_on_brokers(&bootstrap, "kept", &[1, 2, 3], &[]);
    wait_for("every broker alive in the quorum", || {
        let status = subject.status()?;
        let is_alive = |id: &&str| status.document()["brokers"][*id]["is_alive"] == true;
        if ["1", "2", "3"].iter().all(is_alive) { Ok(()) } else { Err(status.document().to_string()) }
    });
    for broker in &mut subject.cluster.brokers {
        broker.stop();
        broker.restart();
        wait_for_full_isr(&bootstrap, "kept", SOON);
    }
    let leader = || describe(&bootstrap, "kept").unwrap()[0].leader;
    let leader_before = leader();
    subject.forward();
    for broker in &subject.cluster.brokers {
        assert_eq!(broker.process.log_lines(&["STALE_BROKER_EPOCH"]).unwrap(), [""; 0], "{}", broker.config.name());
    }
    assert_eq!(leader(), leader_before);
}

/// SIGTERM: its leaders move first, so that nobody waits for its session to end.
fn stop_in_order_and_start_again(bootstrap: &str, broker: &mut Kedge, load: &mut Load) {
    wait_for_full_isr(bootstrap, "load", SOON);
    let since_ms = now_ms();
    broker.stop();
    load.wait_for_more(300, SOON);
    broker.restart();
    wait_for_full_isr(bootstrap, "load", SOON);
    load.wait_for_more(300, SOON);
    let slowest_ms = load.slowest_ms_since(since_ms);
    assert!(
        slowest_ms < HANDED_OVER_MS,
        "{} stopped in order, and a record took {slowest_ms} ms",
        broker.config.name()
    );
}

/// Kills the active controller again and again. ZooKeeper is away meanwhile, or each successor's claim would raise its epoch too.
fn raise_the_raft_epoch(subject: &mut MigrationCluster) {
    let claimed = || subject.status()?.zk_controller_epoch().ok_or_else(|| "no claim yet".to_owned());
    let zk_epoch = wait_for("a claim", claimed);
    subject.stop_zookeeper();
    eventually(Duration::from_secs(120), "a Raft epoch above ZooKeeper's", || {
        let status = subject.status()?;
        if status.kraft_epoch() > zk_epoch + EPOCHS_AHEAD {
            return Ok(());
        }
        restart_the_leader(subject, &status)?;
        Err(format!("Raft epoch {}, ZooKeeper's {zk_epoch}", status.kraft_epoch()))
    })
    .unwrap();
    subject.cluster.zookeeper.as_mut().unwrap().restart_all().unwrap();
    subject.wait_for_state(&["dual"], SOON, |_| ());
}

fn restart_the_leader(subject: &mut MigrationCluster, status: &Status) -> Result<(), String> {
    let leader = format!("-{}", status.node_id());
    let mut controllers = subject.cluster.controllers.iter_mut();
    let active = controllers.find(|node| node.config.name().ends_with(&leader)).ok_or("who leads?")?;
    active.kill();
    active.restart();
    Ok(())
}

/// `status` names each within the minute, with path, transaction and time, until it is acknowledged; the quorum stays authoritative.
fn an_old_tool_s_writes_are_found_and_put_right(subject: &MigrationCluster) {
    const FOUND_WITHIN_MS: u64 = 60_000;
    let zookeeper = subject.cluster.zookeeper.as_ref().unwrap();
    let config_before = znode(zookeeper, "/config/topics/kept");
    let connect = zookeeper.connect_string(CHROOT);
    let tool = |main_class: &str, args: &[&str]| {
        let tool = JavaTool::new(&subject.cluster.site, &format!("kafka.admin.{main_class}"));
        let tool = tool.of_version(ClassPath::Kafka2_0_0).args(["--zookeeper", &connect]);
        tool.args(args.iter().copied()).run().unwrap().success().unwrap();
    };
    tool("TopicCommand", &["--create", "--topic", "by-hand", "--replica-assignment", "1:2"]);
    let kept = ["--alter", "--entity-type", "topics", "--entity-name", "kept"];
    tool("ConfigCommand", &[&kept[..], &["--add-config", "retention.ms=3600001"]].concat());
    tool("TopicCommand", &["--delete", "--topic", "kept"]);

    let mut missing = BTreeMap::from([
        ("/brokers/topics/by-hand", "created"),
        ("/config/topics/kept", "changed"),
        ("/admin/delete_topics/kept", "created"),
    ]);
    // The promised minute is counted from each write. The deadline only ends a test that has failed.
    eventually(Duration::from_secs(90), "every write is named", || {
        let listed = subject.status()?.document()["foreign_writes"]["listed"].as_array().cloned().unwrap_or_default();
        let found_ms = now_ms();
        for write in &listed {
            let Some(change) = missing.remove(write["path"].as_str().unwrap()) else { continue };
            assert_eq!(write["change"], change, "{write}");
            assert!(write["mzxid"].as_i64().is_some_and(|mzxid| mzxid > 0), "{write}");
            let after_ms = found_ms.saturating_sub(write["at"].as_u64().unwrap());
            eprintln!("{} was named {after_ms} ms after it was {change}", write["path"]);
            assert!(after_ms < FOUND_WITHIN_MS, "{write} was found after {after_ms} ms");
        }
        if missing.is_empty() { Ok(()) } else { Err(format!("not named are {missing:?}; named are {listed:?}")) }
    })
    .unwrap();
    wait_for("the quorum's content is back", || {
        let now = znode(zookeeper, "/config/topics/kept");
        let (exit_code, proof) = subject.verify();
        if now == config_before && exit_code == 0 { Ok(()) } else { Err(format!("{now}: {exit_code} {proof}")) }
    });
    subject.command("acknowledge", &[]).success().unwrap();
    assert_eq!(subject.status().unwrap().document()["foreign_writes"]["unacknowledged"], 0);
    let request = zookeeper.znode(&format!("{CHROOT}/admin/delete_topics/kept")).unwrap();
    assert_eq!(request, None, "it was withdrawn: left there, it would delete the topic after a rollback");
}

/// The runbook's procedure for starting over: the controllers are formatted anew while the brokers run on.
#[test]
fn a_quorum_that_was_formatted_anew_takes_the_cluster_from_running_brokers() {
    let site = TestSite::new("quorum_anew").unwrap();
    let mut subject = MigrationCluster::prepare(&site, SHAPE, &Properties::new());
    create_topic(&site, &subject.cluster.bootstrap(), "kept", 3, 3);
    let seen_epoch = eventually(SOON, "a leader epoch that the next quorum does not reach", || {
        let status = subject.status()?;
        if status.kraft_epoch() >= 4 {
            return Ok(status.kraft_epoch());
        }
        restart_the_leader(&mut subject, &status)?;
        Err(format!("leader epoch {}", status.kraft_epoch()))
    });
    let seen_epoch = format!("leader_epoch={}", seen_epoch.unwrap());
    for broker in &mut subject.cluster.brokers {
        broker.process.wait_for_log_line(&["following the metadata quorum", &seen_epoch], SOON).unwrap();
    }
    subject.forward();
    an_old_tool_s_writes_are_found_and_put_right(&subject);
    let zookeeper = subject.cluster.zookeeper.as_ref().unwrap();
    let left = znode(zookeeper, "/migration");
    subject.back();

    // The controllers lose their disks, and an old copy of /migration is restored, as has happened in real migrations.
    let brokers = subject.cluster.broker_identities();
    subject.cluster.controllers.iter_mut().for_each(Kedge::lose_disks);
    let configs: Vec<_> = subject.cluster.controllers.iter().map(|controller| controller.config.clone()).collect();
    let formatted = configs.into_iter().map(|config| Kedge::spawn_in(&site, config, &subject.cluster_id));
    subject.cluster.controllers = started(formatted.collect());
    let zookeeper = subject.cluster.zookeeper.as_ref().unwrap();
    zookeeper.shell(&["create", &format!("{CHROOT}/migration"), &left]).unwrap().success().unwrap();
    let before = (znode(zookeeper, "/controller"), znode(zookeeper, "/controller_epoch"));
    let refused = wait_for("an answer to the order", || {
        let order = subject.command("start", &["--execute", "--cluster", &subject.cluster_id]);
        // Exit code 4 means that the quorum has no leader yet, and KM302 that the controller has not registered yet.
        (order.exit_code() != Some(4) && !order.stdout.contains("KM302")).then_some(order)
    });
    assert_eq!(refused.exit_code(), Some(3), "{}{}", refused.stdout, refused.stderr);
    assert!(refused.stdout.contains("KM103"), "{}", refused.stdout);
    let status = subject.status().unwrap();
    assert_eq!(status.state(), "prepared", "nothing was ordered: {}", status.document());
    assert_eq!(before, (znode(zookeeper, "/controller"), znode(zookeeper, "/controller_epoch")));

    zookeeper.shell(&["delete", &format!("{CHROOT}/migration")]).unwrap().success().unwrap();
    subject.forward();
    subject.wait_until_equal();
    assert_eq!(brokers, subject.cluster.broker_identities());
}
