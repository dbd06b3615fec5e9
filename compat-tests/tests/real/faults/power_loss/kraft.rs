//! Power losses on KRaft whose outcome depends on what the nodes synced. Truncating files cannot stand in for them.

use std::{collections::BTreeSet, thread::sleep, time::Duration};

use kedge_harness::{
    SOON,
    chaos::{fixed::*, schedule::Action::*},
    load::{Library, Load},
    oracle::{Fault, RecordName},
    recovery::{PARTITIONS, TOPIC, assert_equal_segments},
    topics::{create_in_sync, create_on_the_wire, delete_on_the_wire, wait_for_partitions},
};

/// Time for a sync that is due within a second to finish on a busy machine.
const SYNC_TIME: Duration = Duration::from_secs(4);

#[test]
fn the_last_in_sync_replica_loses_power() {
    FixedSchedule::new("power_loss_last_replica", Layout::KRaft(1)).on_disks().run(|run| {
        let address = run.address(BROKER_3);
        let wait_until_alone = || {
            wait_for_partitions(&address, TOPIC, "broker 3 leading alone", SOON, |it| {
                it.leader == Some(3) && it.isr == [3]
            });
        };
        run.apply_all([Kill(BROKER_1), Kill(BROKER_2)]);
        wait_until_alone();
        sleep(SYNC_TIME);
        run.apply(CutPower(BROKER_3));
        run.start_and_wait(&[BROKER_3]);
        wait_until_alone();
        run.apply_all([Start(BROKER_1), Start(BROKER_2)]);
    });
}

/// The last column of the table in `docs/durability.md`. Acknowledged records are lost, so the schedule has no workload.
#[test]
fn all_nodes_lose_power() {
    const TOPICS: [(&str, &[(&str, &str)]); 3] =
        [("default", &[]), ("timed", &[("flush.ms", "1000")]), ("synced", &[("flush.messages", "1")])];
    FixedSchedule::new("power_loss_all_nodes", Layout::KRaft(3)).on_disks().without_workload().run(|run| {
        let bootstrap = run.bootstrap();
        create_on_the_wire(&bootstrap, "deleted", (1, 3), &[]).unwrap().unwrap();
        let mut loads = TOPICS.map(|(topic, configs)| {
            create_in_sync(&bootstrap, topic, (PARTITIONS, 3), configs);
            let mut load = run.load(topic);
            load.add_producer(Library::Librdkafka, 100);
            load.wait_for_more(100, SOON);
            load
        });
        let older_than_flush_ms = loads[1].acknowledged_names();
        sleep(SYNC_TIME);
        delete_on_the_wire(&bootstrap, "deleted");
        create_on_the_wire(&bootstrap, "created", (1, 3), &[("retention.ms", "123456789")]).unwrap().unwrap();

        let nodes = [CONTROLLERS, BROKERS].concat();
        // No node may react to the end of another.
        run.apply_all(nodes.iter().copied().map(Pause));
        run.apply_all(nodes.iter().copied().map(CutPower));
        loads.iter_mut().for_each(Load::kill_producers);
        run.start_and_wait(&nodes);
        run.recover();

        let metadata = run.kedge(&format!("topics --bootstrap-server {bootstrap} --describe"));
        assert!(metadata.contains("retention.ms=123456789") && !metadata.contains("deleted"), "{metadata}");
        let [default, timed, synced] = loads.each_mut().map(|load| lost_records(load, &bootstrap));
        assert!(!default.is_empty(), "no unsynced record was lost, so the other topics prove nothing");
        assert_eq!(&timed & &older_than_flush_ms, BTreeSet::new(), "lost with flush.ms");
        assert_eq!(synced, BTreeSet::new(), "lost with flush.messages=1");
        for (topic, _) in TOPICS {
            run.produce(topic);
            assert_equal_segments(&run.broker_configs(), topic, PARTITIONS);
        }
    });
}

/// A power loss may lose records, but must not duplicate, move or reorder them.
fn lost_records(load: &mut Load, bootstrap: &str) -> BTreeSet<RecordName> {
    let lost = |fault| match fault {
        Fault::Lost(record, _) => record,
        other => panic!("{other}"),
    };
    load.judge_log(bootstrap, SOON).faults.into_iter().map(lost).collect()
}
