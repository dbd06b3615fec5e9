//! One broker loses its link to ZooKeeper or to the controllers, while every process keeps running.

use std::{thread::sleep, time::Duration};

use kedge_harness::{
    SOON,
    chaos::{
        fixed::*,
        schedule::{Action::*, Cut},
    },
    load::Load,
    topics::{create_on_brokers, wait_for_full_isr},
    wait_for,
};
use kedge_real_parts::KafkaConfig;

/// Writes to a topic that broker 2 leads.
fn produce(run: &FixedRun, topic: &str) -> Load {
    wait_for_full_isr(&run.address(BROKER_2), topic, SOON);
    run.produce(topic)
}

#[test]
fn a_topic_created_while_its_broker_is_cut_from_zookeeper_keeps_its_retention() {
    let long_session_and_short_retention = |config: KafkaConfig| {
        let config = config.with("zookeeper.session.timeout.ms", 30_000);
        config.with("log.retention.ms", 1_000).with("log.retention.check.interval.ms", 200)
    };
    let schedule = FixedSchedule::new("cut_from_zookeeper", Layout::ZooKeeper).in_namespaces();
    // The workload would double the time of this test. In the short run, `chaos.rs` has it under link faults.
    let schedule = if cfg!(feature = "long") { schedule } else { schedule.without_workload() };
    schedule.change_broker(2, long_session_and_short_retention).run(|run| {
        // A later config change could make the broker read the one that it has missed.
        run.pause_metadata_writes();
        let (controller, broker) = (run.address(BROKER_1), run.address(BROKER_2));
        create_on_brokers(&controller, "expiring", &[2], &[]);
        wait_for_full_isr(&broker, "expiring", SOON);

        run.apply(Partition(Cut::Reset, BROKER_2, vec![ZOOKEEPER]));
        create_on_brokers(&controller, "kept", &[2], &[("retention.ms", "-1")]);
        run.status().wait_for_problem("zookeeper-unreachable", 2);
        sleep(Duration::from_secs(3));
        run.apply(Heal);

        let mut kept = produce(run, "kept");
        produce(run, "expiring");
        let earliest = format!("get-offsets --bootstrap-server {broker} --topic expiring --time earliest");
        wait_for("retention deletes the younger records of the other topic", || {
            !run.kedge(&earliest).trim().ends_with(":0")
        });
        assert_eq!(kept.judge_log(&broker, SOON).faults, []);
    });
}

#[cfg(feature = "long")]
#[test]
fn a_broker_that_misses_a_rollback_gets_the_controller_s_requests_later() {
    use kedge_harness::chaos::{command::Command, schedule::State};

    let schedule = FixedSchedule::new("cut_from_controllers", Layout::Prepared).in_namespaces();
    schedule.with("zookeeper.session.timeout.ms", 18_000).with("broker.session.timeout.ms", 30_000).run(|run| {
        run.migrate(Command::Start, State::Dual);
        run.recover();

        run.pause_metadata_writes();
        run.apply(Partition(Cut::Outbound, BROKER_2, vec![CONTROLLER]));
        run.migrate(Command::Rollback, State::Prepared);
        create_on_brokers(&run.address(BROKER_1), "late", &[2, 1, 3], &[]);
        // The broker holds each request for ten seconds, and four of them lead up to the new topic.
        sleep(Duration::from_secs(50));
        run.apply(Heal);
        assert_eq!(produce(run, "late").judge_log(&run.address(BROKER_2), SOON).faults, []);
    });
}
