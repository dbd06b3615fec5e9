//! A producer fills the disks of three combined nodes. They reject its records, do everything else, and recover by themselves.

use kedge_harness::{
    Kedge, SOON, bootstrap_of,
    cluster::{ask_each, node_id, short_sessions},
    combined_configs,
    disk::disk_or_skip,
    load::client_source,
    requests,
    topics::{all_in_sync, create_in_sync, describe},
    wait_for, wire,
};
use kedge_protocol::{ErrorCode, batch::BatchBuilder, messages::FindCoordinatorRequest};
use kedge_real_parts::{KedgeProcess, ManagedProcess, Python, TestSite};

const TOPIC: &str = "orders";
/// Of disks of 1 GiB, so that the test writes little.
const RESERVE_BYTES: u64 = 850 << 20;

fn leader(nodes: &[Kedge]) -> &Kedge {
    let leader_id = wait_for("a leader", || describe(&bootstrap_of(nodes), TOPIC).ok()?[0].leader);
    nodes.iter().find(|node| node_id(&node.config) == leader_id).unwrap()
}

/// Writes a record of 900 kB, and returns its offset.
fn produce(nodes: &[Kedge]) -> Result<i64, ErrorCode> {
    let mut batch = BatchBuilder::new(0);
    batch.append(1, None, Some(&vec![b'v'; 900_000]), &[]);
    let request = requests::produce(TOPIC, 0, &batch.build(), 30_000);
    let mut response = wire::call(&leader(nodes).bootstrap(), 9, &request, SOON).unwrap();
    let partition = response.responses.remove(0).partition_responses.remove(0);
    if partition.error_code == 0 { Ok(partition.base_offset) } else { Err(ErrorCode(partition.error_code)) }
}

#[test]
fn a_full_disk_rejects_records_until_retention_has_made_room() {
    let site = TestSite::new("full_disk").unwrap();
    let properties = short_sessions()
        .with("min.insync.replicas", 2)
        .with("kedge.log.dir.reserve.bytes", RESERVE_BYTES)
        .with("log.retention.check.interval.ms", 500)
        .with("log.segment.delete.delay.ms", 500);
    let configs = combined_configs(&site, &properties);
    let Some(_disks) = configs.iter().map(|config| disk_or_skip(&site, config)).collect::<Option<Vec<_>>>() else {
        return;
    };
    let mut nodes = Kedge::start_all(&site, configs);
    let bootstrap = bootstrap_of(&nodes);
    create_in_sync(&bootstrap, TOPIC, (1, 3), &[("segment.bytes", "4000000"), ("retention.ms", "-1")]);
    wait_for("the first record", || produce(&nodes));
    let (accepted, refusal) = (1..200).find_map(|count| Some((count, produce(&nodes).err()?))).unwrap();
    assert_eq!(refusal, ErrorCode::KAFKA_STORAGE_ERROR, "after {accepted} records");
    let full = leader(&nodes);
    wait_for("the warning", || full.process.log_lines(&["is full, and rejects records"]).unwrap().len() == 1);
    let label = format!("{{logDirectory=\"{}\"}}", full.config.log_dir().display());
    assert_eq!(full.metric(&format!("kedge_log_directory_reserve_bytes{label}")), RESERVE_BYTES as f64);
    assert!(full.metric(&format!("kedge_log_directory_usable_bytes{label}")) < (RESERVE_BYTES + 1_000_000) as f64);

    nodes.iter_mut().for_each(Kedge::kill);
    nodes.iter_mut().for_each(Kedge::respawn);
    nodes.iter_mut().for_each(Kedge::wait_until_started);
    all_in_sync(&bootstrap);
    wait_for("every accepted record", || {
        let request = requests::fetch(TOPIC, 0, accepted - 1, 1 << 20);
        let response = wire::call(&leader(&nodes).bootstrap(), 11, &request, SOON).unwrap();
        response.responses.iter().any(|topic| topic.partitions.iter().any(|it| it.high_watermark == accepted))
    });
    create_in_sync(&bootstrap, "created-while-full", (1, 3), &[]);
    wait_for("an offset commit", || {
        let find = FindCoordinatorRequest { key: "readers".to_owned(), ..Default::default() };
        wire::call(&nodes[0].bootstrap(), 2, &find, SOON).unwrap();
        let commit = requests::offset_commit("readers", TOPIC, 0, accepted);
        ask_each(&bootstrap, 2, &commit, |response| (response.topics[0].partitions[0].error_code == 0).then_some(()))
            .ok()
    });

    // With a new epoch, librdkafka would write the unacknowledged batches of its other partitions twice.
    let command = Python::command(&client_source("burst.py"), [&bootstrap, "created-while-full", "100"]).unwrap();
    let mut burst = ManagedProcess::spawn(&site, "burst", command).unwrap();
    wait_for("rejected batches", || burst.log_lines(&["rejected"]).unwrap().len() >= 10);

    let alter = [
        "configs",
        "--bootstrap-server",
        &bootstrap,
        "--alter",
        "--topic",
        TOPIC,
        "--add-config",
        "retention.bytes=8000000",
    ];
    KedgeProcess::run(&site, alter, SOON).unwrap().success().unwrap();
    assert_eq!(wait_for("room for a record", || produce(&nodes)), accepted);
    burst.wait_for_log_line(&["delivered"], SOON).unwrap();
}
