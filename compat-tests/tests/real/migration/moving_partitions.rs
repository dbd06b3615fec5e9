//! Reassignments continue when the controller changes: between Apache Kafka 3.9 and Kedge in ZooKeeper mode, in a migration, and in a
//! rollback. Replication throttles also limit both Kedge and Apache Kafka, as leaders and as followers.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use kedge_harness::{
    Kedge, SOON,
    cluster::{CHROOT, Shape, broker_properties, controller_id, short_sessions, wait_for_controller, with_all},
    load::Load,
    migration::MigrationCluster,
    requests,
    tools::run_tool,
    topics::{create_topic, wait_for_full_isr, wait_for_partitions},
    wait_for, wire,
};
use kedge_protocol::{
    Request,
    messages::{DescribeLogDirsRequest, ListPartitionReassignmentsRequest},
};
use kedge_real_parts::{JavaTool, KafkaConfig, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

const TOPIC: &str = "moved";
const PARTITIONS: i32 = 3;

/// The response of the controller, or of a broker that forwards the request to it.
fn ask<R: Request>(bootstrap: &str, request: &R, error_code: fn(&R::Response) -> i16) -> Result<R::Response, String> {
    let answers = bootstrap.split(',').map(|address| wire::call(address, 0, request, SOON));
    let mut refused = Vec::new();
    for answer in answers {
        match answer {
            Ok(answer) if error_code(&answer) == 0 => return Ok(answer),
            Ok(answer) => refused.push(format!("{answer:?}")),
            Err(error) => refused.push(error),
        }
    }
    Err(refused.join("; "))
}

/// Reassigns every partition of the topic to these brokers.
fn move_to(bootstrap: &str, replicas: &[i32]) {
    order(bootstrap, (0..PARTITIONS).map(|partition| (partition, replicas)));
}

fn order<'a>(bootstrap: &str, partitions: impl Iterator<Item = (i32, &'a [i32])>) {
    let request = requests::reassign(TOPIC, partitions);
    let answer = ask(bootstrap, &request, |answer| answer.error_code).unwrap();
    let mut results = answer.responses.iter().flat_map(|topic| &topic.partitions);
    assert!(results.all(|partition| partition.error_code == 0), "{answer:?}");
}

/// The replicas that a reassignment adds to a partition, and those that it removes.
type AddingAndRemoving = (Vec<i32>, Vec<i32>);

/// The reassignments that the active controller lists.
fn moving(bootstrap: &str) -> Result<Vec<AddingAndRemoving>, String> {
    let answer = ask(bootstrap, &ListPartitionReassignmentsRequest::default(), |answer| answer.error_code)?;
    let partitions = answer.topics.into_iter().flat_map(|topic| topic.partitions);
    Ok(partitions.map(|partition| (partition.adding_replicas, partition.removing_replicas)).collect())
}

fn wait_until_moving(bootstrap: &str, adding: i32, removing: i32) {
    let expected = vec![(vec![adding], vec![removing]); PARTITIONS as usize];
    wait_for("the new controller knows of the reassignment", || match moving(bootstrap)? {
        found if found == expected => Ok(()),
        found => Err(format!("{found:?}")),
    });
}

fn wait_until_moved(bootstrap: &str, replicas: &[i32]) {
    wait_for_partitions(bootstrap, TOPIC, "the replicas that were ordered, in sync", SOON, |line| {
        line.replicas == replicas
            && line.isr.len() == replicas.len()
            && line.leader.is_some_and(|it| replicas.contains(&it))
    });
}

#[test]
fn apache_and_kedge_controllers_take_turns_with_a_reassignment_in_flight() {
    let site = TestSite::new("moving_partitions").unwrap();
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let connect = zookeeper.connect_string(CHROOT);
    let properties = broker_properties(2);
    let broker = |id| with_all(KafkaConfig::zookeeper_broker(&site, id, &connect).unwrap(), &properties);
    let wait_until_gone = |id: i32| zookeeper.wait_until_gone(&format!("{CHROOT}/brokers/ids/{id}"), SOON).unwrap();
    let mut first = Kedge::start(&site, broker(1));
    wait_for_controller(&zookeeper, 1);
    let mut apache = broker(2).start().unwrap();
    create_topic(&site, &first.bootstrap(), TOPIC, PARTITIONS, 2);
    wait_for_full_isr(&first.bootstrap(), TOPIC, SOON);
    let mut third = Kedge::start(&site, broker(3));
    let all = [first.bootstrap(), apache.bootstrap(), third.bootstrap()].join(",");
    let mut load = Load::start(&site, &all, TOPIC, 1, 50);
    load.wait_for_more(100, SOON);

    // Reassign from broker 1 to broker 3, which is paused. Then both are killed, and broker 1 was the controller.
    third.process.pause();
    move_to(&first.bootstrap(), &[2, 3]);
    third.kill();
    first.kill();
    wait_for_controller(&zookeeper, 2);
    wait_until_moving(&apache.bootstrap(), 3, 1);
    third.restart();
    wait_until_moved(&apache.bootstrap(), &[2, 3]);
    load.wait_for_more(100, SOON);

    // Apache Kafka starts the reassignment back, and Kedge completes it.
    wait_until_gone(1);
    first.restart();
    first.process.pause();
    move_to(&apache.bootstrap(), &[1, 2]);
    first.kill();
    apache.kill();
    wait_for_controller(&zookeeper, 3);
    wait_until_moving(&third.bootstrap(), 1, 3);
    first.restart();
    wait_until_gone(2);
    apache.restart().unwrap();
    wait_until_moved(&third.bootstrap(), &[1, 2]);
    assert_eq!(moving(&third.bootstrap()), Ok(vec![]));
    let log_dir = third.config.log_dir().to_owned();
    wait_for("no log is left where the partitions were", || {
        (0..PARTITIONS).all(|partition| !log_dir.join(format!("{TOPIC}-{partition}")).exists())
    });
    load.wait_for_more(100, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
    first.stop();
    apache.stop().unwrap();
    third.stop();
}

#[test]
fn a_reassignment_in_flight_survives_a_migration_and_a_rollback() {
    let site = TestSite::new("moving_partitions_migrated").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 3 };
    let mut subject = MigrationCluster::prepare(&site, shape, &short_sessions());
    leave_the_controllers_place(&mut subject, 2);
    let bootstrap = subject.cluster.bootstrap();
    create_topic(&site, &bootstrap, TOPIC, PARTITIONS, 2);
    move_to(&bootstrap, &[1, 2]);
    wait_until_moved(&bootstrap, &[1, 2]);
    let mut load = Load::start(&site, &bootstrap, TOPIC, 1, 50);
    load.wait_for_more(100, SOON);

    // The target broker of the reassignment is killed, and the cluster migrates without it.
    subject.cluster.brokers[2].process.pause();
    move_to(&bootstrap, &[2, 3]);
    subject.cluster.brokers[2].kill();
    let zookeeper = subject.cluster.zookeeper.as_ref().unwrap().connect_string(CHROOT);
    order_without(&subject, "start", &["--without-broker", "3", "--zookeeper", &zookeeper]);
    subject.wait_for_state(&["dual"], SOON, |_| ());
    wait_until_moving(&bootstrap, 3, 1);
    subject.cluster.brokers[2].restart();
    wait_until_moved(&bootstrap, &[2, 3]);
    load.wait_for_more(100, SOON);

    subject.cluster.brokers[0].kill();
    move_to(&bootstrap, &[1, 2]);
    order_without(&subject, "rollback", &["--without-broker", "1"]);
    subject.wait_for_state(&["zk", "prepared"], SOON, |_| ());
    wait_until_moving(&bootstrap, 1, 3);
    subject.cluster.brokers[0].restart();
    wait_until_moved(&bootstrap, &[1, 2]);
    load.wait_for_more(100, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
    subject.cluster.stop();
}

/// Lets another broker be the controller than the one with this index.
fn leave_the_controllers_place(subject: &mut MigrationCluster, index: usize) {
    let zookeeper = subject.cluster.zookeeper.as_ref().unwrap();
    let is_this_broker = |broker_id: i32| broker_id == index as i32 + 1;
    if !controller_id(zookeeper).is_some_and(is_this_broker) {
        return;
    }
    subject.cluster.brokers[index].stop();
    wait_for("another controller", || controller_id(zookeeper).filter(|id| !is_this_broker(*id)));
    subject.cluster.brokers[index].restart();
}

/// It is refused until the dead one is known to be dead.
fn order_without(subject: &MigrationCluster, verb: &str, args: &[&str]) {
    let args = [&["--execute", "--cluster", &subject.cluster_id], args].concat();
    wait_for(format!("{verb} is allowed"), || subject.command(verb, &args).success());
}

/// Bytes a second.
const RATE: u64 = 300_000;

/// Partitions 0 and 2 are copied from Kedge to Apache Kafka, 1 and 3 the other way; first the leaders hold them back, then the followers.
#[test]
fn no_copy_is_faster_than_its_throttle_whoever_holds_it_back() {
    let site = TestSite::new("moving_throttled").unwrap();
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    // Fetches are small, because a throttle counts the bytes already sent and delays only the next fetch.
    let properties = broker_properties(2)
        .with("replica.fetch.max.bytes", 20_000)
        .with("replica.fetch.response.max.bytes", 20_000)
        .with("auto.leader.rebalance.enable", false);
    let broker = |id| {
        with_all(KafkaConfig::zookeeper_broker(&site, id, &zookeeper.connect_string(CHROOT)).unwrap(), &properties)
    };
    let mut kedge = Kedge::start(&site, broker(1));
    wait_for_controller(&zookeeper, 1);
    let mut apache = broker(2).start().unwrap();
    let bootstrap = [kedge.bootstrap(), apache.bootstrap()].join(",");
    let run = |line: &str| run_tool(&site, &bootstrap, line);
    run(&format!("topics --create --topic {TOPIC} --replica-assignment 1,2,1,2"));
    JavaTool::producer_performance(&site, &bootstrap, TOPIC, 12_000, 1024).run().unwrap().success().unwrap();

    let mut rates = BTreeMap::new();
    for (side, partitions) in [("leader", [0, 1]), ("follower", [2, 3])] {
        let throttled = format!("{side}.replication.throttled.replicas");
        run(&format!("configs --alter --entity-type topics --entity-name {TOPIC} --add-config {throttled}=*"));
        let rate = format!("{side}.replication.throttled.rate={RATE}");
        for broker in ["1", "2"] {
            run(&format!("configs --alter --entity-type brokers --entity-name {broker} --add-config {rate}"));
        }
        let sizes = sizes(&bootstrap);
        order(
            &bootstrap,
            partitions.into_iter().map(|partition| (partition, &[[1, 2], [2, 1]][partition as usize % 2][..])),
        );
        let began = Instant::now();
        let mut left = partitions.to_vec();
        while !left.is_empty() {
            assert!(began.elapsed() < SOON, "{left:?} are still copied; so far {rates:?}");
            std::thread::sleep(Duration::from_millis(50));
            let moving = moving_partitions(&bootstrap).unwrap();
            for done in left.extract_if(.., |partition| !moving.contains(partition)) {
                rates.insert((side, done % 2), sizes[&done] as f64 / began.elapsed().as_secs_f64());
            }
        }
        run(&format!("configs --alter --entity-type topics --entity-name {TOPIC} --delete-config {throttled}"));
    }
    // Kedge also pauses a new replica's fetches in favour of other traffic, so a copy may be slower, but never faster.
    let parts = rates.values().map(|rate| rate / RATE as f64);
    assert!(
        parts.clone().all(|part| (0.05..1.2).contains(&part)),
        "of {RATE} bytes a second, by who throttles: {rates:?}"
    );
    kedge.stop();
    apache.stop().unwrap();
}

/// How large each partition is.
fn sizes(bootstrap: &str) -> BTreeMap<i32, i64> {
    let answers =
        bootstrap.split(',').map(|it| wire::call(it, 4, &DescribeLogDirsRequest { topics: None }, SOON).unwrap());
    let topics = answers.flat_map(|answer| answer.results).flat_map(|directory| directory.topics);
    let partitions = topics.filter(|topic| topic.name == TOPIC).flat_map(|topic| topic.partitions);
    partitions.map(|partition| (partition.partition_index, partition.partition_size)).collect()
}

fn moving_partitions(bootstrap: &str) -> Result<Vec<i32>, String> {
    let answer = ask(bootstrap, &ListPartitionReassignmentsRequest::default(), |answer| answer.error_code)?;
    let partitions = answer.topics.into_iter().flat_map(|topic| topic.partitions);
    Ok(partitions.map(|partition| partition.partition_index).collect())
}
