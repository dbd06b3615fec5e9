//! `kedge migrate run` stops three Apache Kafka 2.0 brokers on ZooKeeper, converts them, and starts Apache Kafka 4.4 on the same
//! directories. The demo fails if a record or a committed offset is missing afterwards.
//!
//! `scripts/demo.sh --offline` runs it.

use std::{process::ExitCode, time::Duration};

use kedge_harness::{
    cluster::CHROOT,
    hooked::{APPROVE_ALL, Hooked, show_event},
    offline::OfflineCluster,
    recorder::{Output, now_ms},
    topics::all_in_sync,
};
use kedge_real_parts::{ClassPath, TestSite};
use serde_json::Value;

use crate::console::Console;

const BROKERS: [i32; 3] = [1, 2, 3];

pub(crate) fn run(site: &TestSite, console: &Console) -> ExitCode {
    console.step("Start ZooKeeper 3.4 and 3 Apache Kafka 2.0 brokers");
    let mut cluster = OfflineCluster::start(site, ClassPath::Kafka2_0_0, 3, &BROKERS, |config| config);
    console.step("Write records in the formats v0, v1 and v2, and commit offsets");
    cluster.fill();
    let (records, offsets) = cluster.counts();

    console.step("Plan: kedge migrate plan --route offline");
    let mut plan = Hooked::new(site, &cluster.bootstrap());
    plan.install_apache(ClassPath::Kafka2_0_0);
    (1..).zip(&mut cluster.brokers).for_each(|(id, broker)| plan.adopt(id, broker.process()));
    let addresses = cluster.voters.split(',').map(|voter| voter.split_once('@').unwrap().1);
    plan.plan(&cluster.zookeeper.connect_string(CHROOT), BROKERS.into_iter().zip(addresses), "--route offline");

    console.step("Stop the brokers, convert them, and start Apache Kafka 4.4");
    let events: Vec<Value> =
        plan.events(APPROVE_ALL).inspect(|event| show_event(event, |line| console.progress(line))).collect();
    all_in_sync(&cluster.bootstrap());
    let began_ms = |step: &str| events.iter().find(|event| event["step"] == step).unwrap()["at_ms"].as_u64().unwrap();
    let downtime = Duration::from_millis(now_ms() - began_ms("stop-brokers"));
    let conversion = Duration::from_millis(began_ms("start-kraft") - began_ms("export"));
    let from_check = events.iter().skip_while(|event| event["step"] != "check-brokers");
    let mut check = from_check.take_while(|event| event["step"] != "stop-brokers");
    assert!(check.any(|event| event["event"] == "warning"), "the check must warn about the old topics");
    plan.assert_on_apache_4();
    cluster.zookeeper.stop_all().unwrap();
    console.step("Check the records and offsets, with ZooKeeper stopped");
    cluster.assert_nothing_is_lost();
    cluster.assert_old_segments_are_in_place();
    cluster.write();
    cluster.assert_nothing_is_lost();

    console.print("");
    console.print("PASSED");
    console.print(&format!(
        "  all {records} records are at their offsets, and the group continued at its {offsets} offsets"
    ));
    console.print("  new records and offsets are accepted");
    console.print(&format!(
        "  the conversion took {conversion:.1?}, of {downtime:.1?} from the first stop to all replicas in sync"
    ));
    ExitCode::SUCCESS
}
