//! Power losses on KRaft whose outcome depends on what the nodes synced. Truncating files cannot stand in for them.

use std::{collections::BTreeSet, thread::sleep, time::Duration};

use kedge_harness::{
    Kedge, SOON,
    builder::Route,
    cluster::{Cluster, Shape},
    load::{Library, Load},
    oracle::{Fault, RecordName},
    recovery::{PARTITIONS, TOPIC, assert_equal_replicas, assert_recovered, produce, start_load},
    tools::run_tool,
    topics::{all_in_sync, create_in_sync, create_on_the_wire, delete_on_the_wire, wait_for_partitions},
};
use kedge_real_parts::{Host, TestSite, skipped};

use super::{Disks, SHAPE};

/// Time for a sync that is due within a second to finish on a busy machine.
const SYNC_TIME: Duration = Duration::from_secs(4);

fn start(name: &str, shape: Shape, ids_with_disks: &[i32]) -> Option<(Disks, Cluster)> {
    let site = TestSite::new(name).unwrap();
    let disks = Disks::new(&site, ids_with_disks);
    let cluster = disks.builder(Route::KRaft, shape).start();
    if !disks.are_mounted() {
        skipped("power loss", &format!("{name} needs a real one"));
        return None;
    }
    Some((disks, cluster))
}

#[test]
fn the_last_in_sync_replica_loses_power() {
    let Some((disks, mut cluster)) = start("power_loss_last_replica", SHAPE, &[3]) else { return };
    let load = start_load(&cluster);
    let (last, others) = cluster.brokers.split_last_mut().unwrap();
    let address = last.bootstrap();
    let wait_until_alone = || {
        wait_for_partitions(&address, TOPIC, "broker 3 leading alone", SOON, |it| it.leader == Some(3) && it.isr == [3])
    };
    others.iter_mut().for_each(Kedge::kill);
    wait_until_alone();
    sleep(SYNC_TIME);
    disks.cut_power(last);
    last.restart();
    wait_until_alone();
    others.iter_mut().for_each(Kedge::respawn);
    assert_recovered(&mut cluster, load);
}

/// The last column of the table in `docs/durability.md`.
#[test]
fn all_nodes_lose_power() {
    const TOPICS: [(&str, &[(&str, &str)]); 3] =
        [("default", &[]), ("timed", &[("flush.ms", "1000")]), ("synced", &[("flush.messages", "1")])];
    let shape = Shape { n_controllers: 3, ..SHAPE };
    let Some((disks, mut cluster)) = start("power_loss_all_nodes", shape, &[1, 2, 3, 3000, 3001, 3002]) else { return };
    let bootstrap = cluster.bootstrap();
    create_on_the_wire(&bootstrap, "deleted", (1, 3), &[]).unwrap().unwrap();
    let mut loads = TOPICS.map(|(topic, configs)| {
        create_in_sync(&bootstrap, topic, (PARTITIONS, 3), configs);
        let mut load = Load::separate(&cluster.site, &bootstrap, topic);
        load.add_producer(Library::Librdkafka, 100);
        load.wait_for_more(100, SOON);
        load
    });
    let older_than_flush_ms = loads[1].acknowledged_names();
    sleep(SYNC_TIME);
    delete_on_the_wire(&bootstrap, "deleted");
    create_on_the_wire(&bootstrap, "created", (1, 3), &[("retention.ms", "123456789")]).unwrap().unwrap();

    let mut nodes: Vec<&mut Kedge> = cluster.controllers.iter_mut().chain(&mut cluster.brokers).collect();
    // No node may react to the end of another.
    nodes.iter_mut().for_each(|node| node.process.pause());
    nodes.iter_mut().for_each(|node| disks.cut_power(node));
    loads.iter_mut().for_each(Load::kill_producers);
    nodes.iter_mut().for_each(|node| node.respawn());
    nodes.iter_mut().for_each(|node| node.wait_until_started());
    cluster.brokers.iter().for_each(|broker| all_in_sync(&broker.bootstrap()));

    let metadata = run_tool(&cluster.site, &bootstrap, "topics --describe");
    assert!(metadata.contains("retention.ms=123456789") && !metadata.contains("deleted"), "{metadata}");
    let [default, timed, synced] = loads.each_mut().map(|load| lost_records(load, &bootstrap));
    assert!(!default.is_empty(), "no unsynced record was lost, so the other topics prove nothing");
    assert_eq!(&timed & &older_than_flush_ms, BTreeSet::new(), "lost with flush.ms");
    assert_eq!(synced, BTreeSet::new(), "lost with flush.messages=1");
    for (topic, _) in TOPICS {
        produce(&cluster, &Host::loopback(), topic);
        assert_equal_replicas(&cluster, topic, PARTITIONS);
    }
}

/// A power loss may lose records, but must not duplicate, move or reorder them.
fn lost_records(load: &mut Load, bootstrap: &str) -> BTreeSet<RecordName> {
    let lost = |fault| match fault {
        Fault::Lost(record, _) => record,
        other => panic!("{other}"),
    };
    load.judge_log(bootstrap, SOON).faults.into_iter().map(lost).collect()
}
