//! The producers of the demos follow what the cluster accepts.

use std::time::Duration;

use kedge_harness::{
    Kedge, SOON,
    load::{Library, Load, WINDOW},
    recorder::now_ms,
    topics::create_in_sync,
};
use kedge_real_parts::{KafkaConfig, TestSite};

/// A producer at this fixed rate would send five windows of records during the stall.
const RATE: u32 = 250;
const STALL: Duration = Duration::from_secs(2);

#[test]
fn a_stalled_broker_gets_no_backlog() {
    let site = TestSite::new("adaptive_load").unwrap();
    let mut node = Kedge::start(&site, KafkaConfig::kraft_combined(&site, 1).unwrap());
    create_in_sync(&node.bootstrap(), "orders", (1, 1), &[]);
    let mut load = Load::new(&site, &node.bootstrap(), &["orders".to_owned()]).adaptive();
    load.add_producer(Library::Java, RATE);
    load.add_producer(Library::Librdkafka, RATE);
    load.wait_until_all_work(SOON);

    node.process.pause();
    let paused_ms = now_ms();
    // This is the length of the fault.
    std::thread::sleep(STALL);
    let resumed_ms = now_ms();
    node.process.resume();
    load.wait_for_stretch(3 * WINDOW);
    load.stop_producers(SOON);

    for (producer, samples) in load.latencies() {
        let sent = samples.iter().filter(|sample| (paused_ms..resumed_ms).contains(&sample.sent_at_ms())).count();
        // A starved producer can see the answers to a window from before the stall only now.
        assert!(sent <= 2 * WINDOW, "{producer} sent {sent} records to a stalled broker");
    }
    assert_eq!(load.judge_log(&node.bootstrap(), SOON).faults, []);
}
