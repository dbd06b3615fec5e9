//! A producer fills the disks of three combined nodes. They reject its records, do everything else, and recover by themselves.
//!
//! The schedule has no workload, because `__consumer_offsets` is to be created on the full disks. `long_disk_faults.rs` fills them under
//! the workload.

use kedge_harness::{
    SOON,
    chaos::{
        fixed::*,
        schedule::{Action::*, Node},
    },
    cluster::{ask_each, node_id},
    load::client_source,
    requests,
    topics::{create_in_sync, describe},
    wait_for, wire,
};
use kedge_protocol::{ErrorCode, batch::BatchBuilder, messages::FindCoordinatorRequest};
use kedge_real_parts::{ManagedProcess, Python};

const TOPIC: &str = "orders";
/// Of disks of 1 GiB, so that the test writes little.
const RESERVE_BYTES: u64 = 850 << 20;

fn leader(run: &FixedRun) -> Node {
    BROKERS[wait_for("a leader", || describe(&run.bootstrap(), TOPIC).ok()?[0].leader) as usize - 1]
}

/// Writes a record of 900 kB, and returns its offset.
fn produce(run: &FixedRun) -> Result<i64, ErrorCode> {
    let mut batch = BatchBuilder::new(0);
    batch.append(1, None, Some(&vec![b'v'; 900_000]), &[]);
    let request = requests::produce(TOPIC, 0, &batch.build(), 30_000);
    let mut response = wire::call(&run.address(leader(run)), 9, &request, SOON).unwrap();
    let partition = response.responses.remove(0).partition_responses.remove(0);
    if partition.error_code == 0 { Ok(partition.base_offset) } else { Err(ErrorCode(partition.error_code)) }
}

#[test]
fn a_full_disk_rejects_records_until_retention_has_made_room() {
    let schedule = FixedSchedule::new("full_disk", Layout::Combined)
        .with("kedge.log.dir.reserve.bytes", RESERVE_BYTES)
        .with("log.retention.check.interval.ms", 500)
        .with("log.segment.delete.delay.ms", 500);
    schedule.on_disks().without_workload().run(|run| {
        let bootstrap = run.bootstrap();
        create_in_sync(&bootstrap, TOPIC, (1, 3), &[("segment.bytes", "4000000"), ("retention.ms", "-1")]);
        wait_for("the first record", || produce(run));
        let (accepted, refusal) = (1..200).find_map(|count| Some((count, produce(run).err()?))).unwrap();
        assert_eq!(refusal, ErrorCode::KAFKA_STORAGE_ERROR, "after {accepted} records");
        let full = leader(run);
        wait_for("the warning", || run.process(full).log_lines(&["is full, and rejects records"]).unwrap().len() == 1);
        let label = format!("{{logDirectory=\"{}\"}}", run.config(full).log_dir().display());
        let bytes = |name: &str| run.metric(full, &format!("kedge_log_directory_{name}_bytes{label}"));
        assert_eq!(bytes("reserve"), RESERVE_BYTES as f64);
        assert!(bytes("usable") < (RESERVE_BYTES + 1_000_000) as f64);
        run.status().wait_for_problem("disk-full", node_id(run.config(full)));

        run.apply_all(BROKERS.map(Kill));
        run.apply_all(BROKERS.map(Start));
        run.recover();
        wait_for("every accepted record", || {
            let request = requests::fetch(TOPIC, 0, accepted - 1, 1 << 20);
            let response = wire::call(&run.address(leader(run)), 11, &request, SOON).unwrap();
            response.responses.iter().any(|topic| topic.partitions.iter().any(|it| it.high_watermark == accepted))
        });
        create_in_sync(&bootstrap, "created-while-full", (1, 3), &[]);
        wait_for("an offset commit", || {
            let find = FindCoordinatorRequest { key: "readers".to_owned(), ..Default::default() };
            wire::call(&run.address(BROKER_1), 2, &find, SOON).unwrap();
            let commit = requests::offset_commit("readers", TOPIC, 0, accepted);
            ask_each(&bootstrap, 2, &commit, |it| (it.topics[0].partitions[0].error_code == 0).then_some(())).ok()
        });

        // With a new epoch, librdkafka would write the unacknowledged batches of its other partitions twice.
        let command = Python::command(&client_source("burst.py"), [&bootstrap, "created-while-full", "100"]).unwrap();
        let mut burst = ManagedProcess::spawn(run.site(), "burst", command).unwrap();
        wait_for("rejected batches", || burst.log_lines(&["rejected"]).unwrap().len() >= 10);

        let retention = "--add-config retention.bytes=8000000";
        run.kedge(&format!("configs --bootstrap-server {bootstrap} --alter --topic {TOPIC} {retention}"));
        assert_eq!(wait_for("room for a record", || produce(run)), accepted);
        burst.wait_for_log_line(&["delivered"], SOON).unwrap();
    });
}
