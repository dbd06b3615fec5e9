//! A topic is deleted while the controller role passes between a broker and the quorum. The migration or rollback completes, and the
//! topic's name can be used again. An external write to a topic's znode deletes nothing.

use std::{thread::sleep, time::Duration};

use kedge_harness::{
    SOON,
    cluster::{CHROOT, Cluster, Mode, Shape, controller_id, wait_until_brokers_know_each_other},
    crash_points::{Trap, TrapAction},
    migration::MigrationCluster,
    recovery::{assert_equal_replicas, produce, segment},
    shares::all_topics,
    topics::{create_on_brokers, delete_on_the_wire, wait_for_full_isr, wait_for_preferred_leaders},
    wait_for,
};
use kedge_real_parts::{KafkaConfig, KedgeProcess, Properties, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 3 };
const TOPIC: &str = "reused";

/// Creates the topic with broker 2 as its leader, and checks that it holds exactly what is then written.
fn create_and_use(cluster: &Cluster) {
    let bootstrap = cluster.bootstrap();
    wait_until_brokers_know_each_other(&bootstrap);
    create_on_brokers(&bootstrap, TOPIC, &[2, 1, 3], &[]);
    wait_for_full_isr(&bootstrap, TOPIC, SOON);
    wait_for_preferred_leaders(&bootstrap, TOPIC, SOON);
    // Each producer gives its records the same names, so those of the deleted topic would count as duplicates.
    assert_eq!(produce(cluster, TOPIC).judge_log(&bootstrap, SOON).faults, []);
    assert_equal_replicas(cluster, TOPIC, 1);
}

/// Sends a migration command, and holds the migration at a crash point until the trap is dropped.
fn hold_at(subject: &MigrationCluster, verb: &str, place: &'static str) -> Trap {
    let trap = Trap::set(&subject.cluster.site, place, TrapAction::Pause);
    subject.order(verb);
    wait_for(format!("the controller at {place}"), || trap.was_passed(place));
    trap
}

#[test]
fn a_broker_killed_during_a_rollback_misses_a_deletion() {
    let site = TestSite::new("deletion_in_rollback").unwrap();
    KedgeProcess::use_crash_points_on_controllers(&site).unwrap();
    let mut subject = MigrationCluster::prepare(&site, SHAPE, &Properties::new());
    subject.forward();
    create_and_use(&subject.cluster);
    let trap = hold_at(&subject, "rollback", "back1-read-ahead");
    subject.cluster.brokers[1].kill();
    delete_on_the_wire(&subject.cluster.brokers[0].bootstrap(), TOPIC);
    drop(trap);
    sleep(Duration::from_secs(5));
    subject.cluster.brokers[1].restart();
    subject.wait_for_state(&["prepared"], SOON, |_| ());
    create_and_use(&subject.cluster);
}

#[test]
fn a_broker_left_out_of_a_rollback_misses_a_deletion() {
    let site = TestSite::new("deletion_without_broker").unwrap();
    let mut subject = MigrationCluster::prepare(&site, SHAPE, &Properties::new());
    subject.forward();
    create_and_use(&subject.cluster);
    subject.cluster.brokers[1].stop();
    delete_on_the_wire(&subject.cluster.brokers[0].bootstrap(), TOPIC);
    let args = ["--execute", "--cluster", &subject.cluster_id, "--without-broker", "2"];
    wait_for("the rollback is allowed", || subject.command("rollback", &args).success());
    subject.wait_for_state(&["zk", "prepared"], SOON, |_| ());
    subject.cluster.brokers[1].restart();
    create_and_use(&subject.cluster);
}

#[test]
fn a_migration_continues_by_itself_after_a_deletion_at_the_claim() {
    let site = TestSite::new("deletion_at_claim").unwrap();
    KedgeProcess::use_crash_points_on_controllers(&site).unwrap();
    let mut subject = MigrationCluster::prepare(&site, SHAPE, &Properties::new());
    create_and_use(&subject.cluster);
    let trap = hold_at(&subject, "start", "fwd2-before-claim");
    let cluster = &mut subject.cluster;
    let zookeeper = cluster.zookeeper.as_ref().unwrap();
    // The deletion stays pending while the ZooKeeper controller is paused.
    let controller = &mut cluster.brokers[controller_id(zookeeper).unwrap() as usize - 1].process;
    controller.pause();
    zookeeper.shell(&["create", &format!("{CHROOT}/admin/delete_topics/{TOPIC}")]).unwrap().success().unwrap();
    drop(trap);
    cluster.controllers[0].process.wait_for_log_line(&["KM406"], SOON).unwrap();
    controller.resume();
    subject.wait_for_state(&["dual"], SOON, |_| ());
    subject.wait_until_brokers_are(true, SOON);
    create_and_use(&subject.cluster);
}

#[test]
fn external_writes_to_a_topic_znode_delete_no_records() {
    let site = TestSite::new("external_writes").unwrap();
    let mut cluster = Cluster::start(&site, Mode::ZooKeeper, SHAPE, &Properties::new());
    let bootstrap = cluster.bootstrap();
    let topics = ["reassigned", "other-id", "removed", "with-state"];
    let mut loads = topics.map(|topic| {
        create_on_brokers(&bootstrap, topic, &[1], &[]);
        wait_for_full_isr(&bootstrap, topic, SOON);
        produce(&cluster, topic)
    });
    let zookeeper = cluster.zookeeper.as_ref().unwrap();
    let shell = |arguments: &[&str]| zookeeper.shell(arguments).unwrap().success().unwrap();
    let [reassigned, other_id, removed, with_state] = topics.map(|topic| format!("{CHROOT}/brokers/topics/{topic}"));
    let originals = [&reassigned, &other_id, &with_state]
        .map(|path| shell(&["get", path]).lines().find(|line| line.starts_with('{')).unwrap().to_owned());
    shell(&["set", &reassigned, &originals[0].replace("[1]", "[2]")]);
    let state = r#"{"controller_epoch":1,"leader":2,"version":1,"leader_epoch":1,"isr":[2]}"#;
    shell(&["set", &format!("{with_state}/partitions/0/state"), state]);
    shell(&["set", &with_state, &originals[2].replace("[1]", "[2]")]);
    shell(&["set", &other_id, r#"{"version":3,"topic_id":"MkU3OEVBNTcwNTJENDM2Qg","partitions":{"0":[1]}}"#]);
    shell(&["deleteall", &removed]);
    // The controller's requests for a later topic follow those for these writes.
    create_on_brokers(&bootstrap, "later", &[1], &[]);
    produce(&cluster, "later");
    for topic in topics {
        assert!(segment(&cluster.brokers[0].config, topic, 0).is_some(), "the log of {topic} is gone");
    }

    shell(&["set", &reassigned, &originals[0]]);
    shell(&["set", &other_id, &originals[1]]);
    cluster.brokers[0].stop();
    cluster.brokers[0].restart();
    for (topic, load) in topics.iter().zip(&mut loads).take(2) {
        wait_for_preferred_leaders(&bootstrap, topic, SOON);
        assert_eq!(load.judge_log(&bootstrap, SOON).faults, [], "{topic}");
    }
}

/// Removing the znode leaves the brokers as an Apache Kafka controller does that creates a deleted topic's replica again.
#[test]
fn only_a_leftover_replica_with_records_keeps_a_broker_on_zookeeper() {
    let site = TestSite::new("leftover_replicas").unwrap();
    let mut subject = MigrationCluster::prepare(&site, SHAPE, &Properties::new());
    let bootstrap = subject.cluster.bootstrap();
    for (topic, replicas) in [(TOPIC, &[1, 2, 3][..]), ("written", &[1])] {
        create_on_brokers(&bootstrap, topic, replicas, &[]);
        wait_for_full_isr(&bootstrap, topic, SOON);
    }
    drop(produce(&subject.cluster, "written"));
    let zookeeper = subject.cluster.zookeeper.as_ref().unwrap();
    for path in [&format!("brokers/topics/{TOPIC}"), "brokers/topics/written", "controller"] {
        zookeeper.shell(&["deleteall", &format!("{CHROOT}/{path}")]).unwrap().success().unwrap();
    }
    for broker in &subject.cluster.brokers {
        let is_hidden = || {
            all_topics(&broker.bootstrap())
                .is_ok_and(|it| it.topics.iter().all(|topic| topic.name.as_deref() != Some(TOPIC)))
        };
        wait_for("the new controller's metadata", is_hidden);
    }

    subject.order("start");
    subject.cluster.brokers[0].process.wait_for_log_line(&["(1): written-0"], SOON).unwrap();
    wait_for("the other brokers", || subject.status().is_ok_and(|it| it.brokers_following_quorum() == (2, 3)));
    assert!(segment(&subject.cluster.brokers[0].config, "written", 0).is_some());
    subject.cluster.brokers[0].stop();
    subject.cluster.brokers[0].restart();
    subject.wait_until_brokers_are(true, SOON);
    create_and_use(&subject.cluster);
}

/// No Kedge node takes part. This is why the chaos runs restrict their deletions under an Apache Kafka controller in ZooKeeper mode.
#[test]
fn apache_kafka_without_a_session_misses_the_deletion_of_a_topic_that_it_does_not_host() {
    let site = TestSite::new("apache_misses_deletion").unwrap();
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let [controller, mut broker] = [1, 2].map(|id| {
        let config = KafkaConfig::zookeeper_broker(&site, id, &zookeeper.connect_string(CHROOT)).unwrap();
        config.with("zookeeper.session.timeout.ms", 6_000).start().unwrap()
    });
    let address = broker.bootstrap();
    let wait_for_topics = |expected: &[&str]| {
        wait_for(format!("broker 2 lists exactly {expected:?}"), || {
            let mut names = Vec::from_iter(all_topics(&address)?.topics.into_iter().filter_map(|topic| topic.name));
            names.sort();
            if names == expected { Ok(()) } else { Err(format!("{names:?}")) }
        });
    };
    let bootstrap = controller.bootstrap();
    let wait_for_brokers = |count| {
        wait_for(format!("{count} live brokers"), || all_topics(&bootstrap).is_ok_and(|it| it.brokers.len() == count));
    };
    wait_for_brokers(2);
    create_on_brokers(&bootstrap, "hosted", &[1, 2], &[]);
    create_on_brokers(&bootstrap, "not-hosted", &[1], &[]);
    wait_for_topics(&["hosted", "not-hosted"]);

    broker.process().pause();
    wait_for_brokers(1);
    for topic in ["hosted", "not-hosted"] {
        zookeeper.shell(&["create", &format!("{CHROOT}/admin/delete_topics/{topic}")]).unwrap().success().unwrap();
    }
    zookeeper.wait_until_gone(&format!("{CHROOT}/brokers/topics/not-hosted"), SOON).unwrap();
    broker.process().resume();
    zookeeper.wait_until_gone(&format!("{CHROOT}/brokers/topics/hosted"), SOON).unwrap();
    // The controller's requests for a later topic follow those for the deletions.
    create_on_brokers(&bootstrap, "later", &[1], &[]);
    wait_for_topics(&["later", "not-hosted"]);

    broker.stop().unwrap();
    broker.restart().unwrap();
    wait_for_topics(&["later"]);
}
