//! Each node runs in its own network namespace, and the links between some of them drop packets or reset connections.
//! Clients reach every broker throughout.

use std::{collections::BTreeMap, thread::sleep, time::Duration};

use kedge_harness::{
    SOON,
    builder::{ClusterBuilder, Route},
    cluster::{Cluster, Mode, ask_each, controller_id},
    load::{Library, Load},
    network::{BROKERS, CLIENTS, Network, SHAPE, VOTERS, ZOOKEEPER},
    node_calls,
    recovery::{TOPIC, assert_recovered, produce, segment, start_load_on},
    requests,
    shares::all_topics,
    topics::{create_on_brokers, delete_on_the_wire, topic_id, wait_for_full_isr, wait_for_partitions},
    wait_for, wire,
};
use kedge_protocol::{
    ErrorCode,
    messages::{FindCoordinatorRequest, MetadataRequest},
};
use kedge_real_parts::{LinkFault, Properties, TestSite, ZooKeeperEnsemble, ZooKeeperVersion, skipped};
use serde_json::json;

/// Starts a cluster with Kafka's default session timeouts, and runs the schedule on the clients' host.
fn run(name: &str, mode: Mode, extra: &Properties, schedule: impl FnOnce(&Network, &mut Cluster) + Send) {
    let site = TestSite::new(name).unwrap();
    let network = Network::create(name);
    if let Some(reason) = network.hosts.refused() {
        return skipped("hosts in network namespaces", reason);
    }
    let settings = Properties::new()
        .with("min.insync.replicas", 2)
        .with("zookeeper.session.timeout.ms", 18_000)
        .with("broker.session.timeout.ms", 9_000)
        .merged(extra);
    let builder = if mode == Mode::ZooKeeper {
        let hosts = [network.host(ZOOKEEPER)];
        let zookeeper = ZooKeeperEnsemble::start_on(&site, &hosts, ZooKeeperVersion::V3_9_5, &Properties::new());
        ClusterBuilder::new(&site, Route::None, SHAPE).zookeeper(zookeeper.unwrap())
    } else {
        ClusterBuilder::new(&site, Route::KRaft, SHAPE)
    };
    let mut cluster = builder.properties(&settings).each_node(|config| network.place(config)).start();
    network.host(CLIENTS).run(|| schedule(&network, &mut cluster)).unwrap();
}

/// The leader and its epoch for each partition of the load. The epoch also reveals a leadership that left and came back.
fn leaders(bootstrap: &str) -> BTreeMap<i32, (i32, i32)> {
    let request = MetadataRequest { topics: None, ..Default::default() };
    ask_each(bootstrap, 9, &request, |answer| {
        let topic = answer.topics.iter().find(|topic| topic.name.as_deref() == Some(TOPIC))?;
        Some(topic.partitions.iter().map(|it| (it.partition_index, (it.leader_id, it.leader_epoch))).collect())
    })
    .unwrap()
}

/// The quorum leader's node id and port.
fn quorum_leader(cluster: &Cluster) -> (i32, u16) {
    let addresses: Vec<String> = cluster.controllers.iter().map(|node| node.address_of("CONTROLLER")).collect();
    let (address, status) = wait_for("an active controller", || node_calls::active_status(&addresses));
    (status["node_id"].as_i64().unwrap() as i32, address.rsplit_once(':').unwrap().1.parse().unwrap())
}

/// While the fault lasts, the brokers follow another quorum leader, and none of them is fenced on the way.
fn assert_quorum_fails_over(name: &str, duration: Duration, fault: impl FnOnce(&Network, i32, u16) + Send) {
    run(name, Mode::KRaft, &Properties::new(), |network, cluster| {
        let load = start_load_on(cluster, &network.host(CLIENTS));
        let bootstrap = cluster.bootstrap();
        let before = leaders(&bootstrap);
        let (leader_id, port) = quorum_leader(cluster);
        fault(network, leader_id, port);
        sleep(duration);
        assert_ne!(quorum_leader(cluster).0, leader_id);
        create_on_brokers(&bootstrap, "during", &BROKERS, &[]);
        cluster.brokers.iter().for_each(|broker| wait_for_full_isr(&broker.bootstrap(), "during", SOON));
        assert_eq!(leaders(&bootstrap), before, "a broker was fenced");
        network.hosts.heal();
        assert_recovered(cluster, load);
        assert_eq!(leaders(&bootstrap), before, "a broker was fenced when the old leader returned");
    });
}

#[test]
fn brokers_leave_a_quorum_leader_that_is_cut_from_the_voters() {
    assert_quorum_fails_over("leader_cut", Duration::from_secs(25), |network, leader_id, _| {
        network.break_links(leader_id, &VOTERS, LinkFault::Drop);
    });
}

#[test]
fn a_quorum_leader_whose_port_is_unreachable_is_replaced() {
    assert_quorum_fails_over("leader_port", Duration::from_secs(40), |network, leader_id, port| {
        network.break_links(leader_id, &[VOTERS, BROKERS].concat(), LinkFault::DropToPort(port));
    });
}

#[test]
fn a_broker_dies_while_the_quorum_leader_is_cut_from_the_voters() {
    run("leader_cut_and_kill", Mode::KRaft, &Properties::new(), |network, cluster| {
        let mut load = start_load_on(cluster, &network.host(CLIENTS));
        network.break_links(quorum_leader(cluster).0, &VOTERS, LinkFault::Drop);
        sleep(Duration::from_secs(19));
        cluster.brokers[2].kill();
        sleep(Duration::from_secs(6));
        network.hosts.heal();
        wait_for_partitions(&cluster.bootstrap(), TOPIC, "leaders among brokers 1 and 2", SOON, |line| {
            matches!(line.leader, Some(1 | 2)) && !line.isr.contains(&3)
        });
        load.wait_for_more(600, SOON);
        cluster.brokers[2].respawn();
        assert_recovered(cluster, load);
    });
}

/// The broker ids, beginning with the ZooKeeper controller's.
fn controller_first(cluster: &Cluster) -> [i32; 3] {
    let id = wait_for("a controller", || controller_id(cluster.zookeeper.as_ref().unwrap()));
    let mut ids = BROKERS;
    ids.swap(0, id as usize - 1);
    ids
}

#[test]
fn a_topic_recreated_after_a_broker_missed_its_deletion_keeps_its_retention() {
    let settings = Properties::new().with("log.retention.ms", 1_000).with("log.retention.check.interval.ms", 200);
    run("missed_deletion", Mode::ZooKeeper, &settings, |network, cluster| {
        let [controller, victim, other] = controller_first(cluster);
        let bootstrap = cluster.brokers[controller as usize - 1].bootstrap();
        let broker = &cluster.brokers[victim as usize - 1];
        let wait_for_brokers = |count: usize| {
            let is_reached = || all_topics(&bootstrap).is_ok_and(|it| it.brokers.len() == count);
            wait_for(format!("{count} live brokers"), is_reached);
        };
        create_on_brokers(&bootstrap, "kept", &[controller, other], &[]);
        wait_for_full_isr(&broker.bootstrap(), "kept", SOON);

        network.break_links(victim, &[ZOOKEEPER, controller, other], LinkFault::Drop);
        wait_for_brokers(2);
        delete_on_the_wire(&bootstrap, "kept");
        network.hosts.heal();
        wait_for_brokers(3);
        // By then the broker has reread all configs for its new session, which would hide the fault.
        sleep(Duration::from_secs(5));

        create_on_brokers(&bootstrap, "kept", &[victim, other], &[("retention.ms", "-1")]);
        create_on_brokers(&bootstrap, "expiring", &[victim, other], &[]);
        let mut kept = produce(cluster, &network.host(CLIENTS), "kept");
        produce(cluster, &network.host(CLIENTS), "expiring");
        wait_for("deletion of the younger records of the other topic", || {
            segment(&broker.config, "expiring", 0).is_none()
        });
        assert_eq!(kept.judge_log(&bootstrap, SOON).faults, []);
    });
}

#[test]
fn a_broker_that_missed_the_deletion_of_its_topic_serves_a_new_one_that_was_reassigned() {
    run("recreated_and_reassigned", Mode::ZooKeeper, &Properties::new(), |network, cluster| {
        let [controller, victim, other] = controller_first(cluster);
        let bootstrap = cluster.brokers[controller as usize - 1].bootstrap();
        let victim_address = cluster.brokers[victim as usize - 1].bootstrap();
        create_on_brokers(&bootstrap, "reused", &[other, victim], &[]);
        produce(cluster, &network.host(CLIENTS), "reused");

        network.break_links(victim, &[ZOOKEEPER, controller, other], LinkFault::Drop);
        wait_for("the end of the broker's session", || all_topics(&bootstrap).is_ok_and(|it| it.brokers.len() == 2));
        // A deletion waits for every replica.
        reassign(&bootstrap, "reused", &[other, controller]);
        delete_on_the_wire(&bootstrap, "reused");
        // As in Apache Kafka, the name is taken until the controller has removed the topic's znodes.
        wait_for("the new topic", || {
            create_on_brokers(&bootstrap, "reused", &[other], &[]);
            all_topics(&bootstrap).is_ok_and(|all| all.topics.iter().any(|it| it.name.as_deref() == Some("reused")))
        });
        reassign(&bootstrap, "reused", &[other, controller]);
        network.hosts.heal();

        let new_id = topic_id(&bootstrap, "reused");
        wait_for("the new topic in the broker's metadata", || topic_id(&victim_address, "reused") == new_id);
        reassign(&bootstrap, "reused", &[victim, controller]);
        let mut load = produce(cluster, &network.host(CLIENTS), "reused");
        assert_eq!(load.judge_log(&bootstrap, SOON).faults, []);
    });
}

/// Moves a topic's only partition, and waits until it has arrived.
fn reassign(bootstrap: &str, topic: &str, replicas: &[i32]) {
    let request = requests::reassign(topic, [(0, replicas)]);
    ask_each(bootstrap, 0, &request, |it| (it.responses.first()?.partitions[0].error_code == 0).then_some(())).unwrap();
    wait_for_partitions(bootstrap, topic, "the end of the reassignment", SOON, |line| line.replicas == replicas);
}

#[test]
fn four_seconds_of_resets_change_no_leader_and_lose_nothing() {
    run("resets", Mode::ZooKeeper, &Properties::new(), |network, cluster| {
        let clients = network.host(CLIENTS);
        let load = start_load_on(cluster, &clients);
        let [controller, victim, other] = controller_first(cluster);
        let bootstrap = cluster.brokers[controller as usize - 1].bootstrap();
        let victim_address = cluster.brokers[victim as usize - 1].bootstrap();
        create_on_brokers(&bootstrap, "acks-1", &[victim, other, controller], &[]);
        wait_for_full_isr(&victim_address, "acks-1", SOON);
        let mut acks_1 = Load::separate(&cluster.site, &victim_address, "acks-1")
            .on(&clients)
            .with_settings(&json!({ "acks": "1" }));
        acks_1.add_producer(Library::Librdkafka, 100);
        acks_1.wait_for_more(100, SOON);
        let group = ["a", "b", "c"].into_iter().find(|group| coordinator(&bootstrap, group) == victim_address).unwrap();
        commit_offset(&bootstrap, group, 12);
        let before = leaders(&bootstrap);

        network.break_links(victim, &BROKERS, LinkFault::Reset);
        sleep(Duration::from_secs(4));
        network.hosts.heal();

        acks_1.wait_for_more(500, SOON);
        acks_1.stop_producers(SOON);
        commit_offset(&bootstrap, group, 57);
        let offset = committed_offset(&victim_address, group);
        assert_recovered(cluster, load);
        assert_eq!(acks_1.judge_log(&bootstrap, SOON).faults, []);
        assert_eq!(offset, 57);
        assert_eq!(leaders(&bootstrap), before);
    });
}

fn coordinator(bootstrap: &str, group: &str) -> String {
    let request = FindCoordinatorRequest { key: group.to_owned(), ..Default::default() };
    ask_each(bootstrap, 3, &request, |it| (it.error_code == 0).then(|| format!("{}:{}", it.host, it.port))).unwrap()
}

fn commit_offset(bootstrap: &str, group: &str, committed_offset: i64) {
    let request = requests::offset_commit(group, TOPIC, 0, committed_offset);
    ask_each(&coordinator(bootstrap, group), 5, &request, |it| {
        (it.topics[0].partitions[0].error_code == 0).then_some(())
    })
    .unwrap();
}

fn committed_offset(address: &str, group: &str) -> i64 {
    let answer = wire::call(address, 5, &requests::offset_fetch(group, TOPIC, &[0]), SOON).unwrap();
    assert_eq!(ErrorCode(answer.error_code), ErrorCode::NONE);
    answer.topics[0].partitions[0].committed_offset
}
