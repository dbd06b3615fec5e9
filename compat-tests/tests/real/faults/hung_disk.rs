//! A file system is frozen under a broker, so that every write to it blocks.

use std::time::Duration;

use kedge_harness::{
    Kedge, SOON, bootstrap_of,
    cluster::{short_sessions, with_two_log_dirs},
    combined_configs,
    disk::{disk_at_or_skip, disk_or_skip},
    load::{Library, Load},
    recovery::{assert_equal_segments, segment},
    requests,
    topics::{all_in_sync, create_in_sync, describe, wait_for_preferred_leaders},
    wait_for, wire,
};
use kedge_protocol::batch::BatchBuilder;
use kedge_real_parts::{KafkaConfig, TestSite};

const TOPIC: &str = "orders";
const PARTITIONS: i32 = 12;
const TIMEOUT_MS: u64 = 20_000;

/// Whether the partition's leader acknowledges a record that all in-sync replicas have.
fn accepts_a_record(nodes: &[Kedge], topic: &str, partition: i32, deadline: Duration) -> bool {
    let leader =
        describe(&nodes[1].bootstrap(), topic).ok().and_then(|partitions| partitions[partition as usize].leader);
    let mut batch = BatchBuilder::new(0);
    batch.append(1, None, Some(b"value"), &[]);
    let request = requests::produce(topic, partition, &batch.build(), deadline.as_millis() as i32);
    let response =
        leader.and_then(|leader| wire::call(&nodes[leader as usize - 1].bootstrap(), 9, &request, deadline).ok());
    response.is_some_and(|response| response.responses[0].partition_responses[0].error_code == 0)
}

#[test]
fn a_hung_disk_stops_only_its_own_partitions_goes_offline_and_returns() {
    let site = TestSite::new("hung_disk").unwrap();
    let properties = short_sessions().with("min.insync.replicas", 2).with("kedge.log.dir.io.timeout.ms", TIMEOUT_MS);
    let mut configs = combined_configs(&site, &properties);
    let (config, second) = with_two_log_dirs(configs.remove(0));
    let Some(disk) = disk_at_or_skip(&site, &config, &second) else { return };
    configs.insert(0, config);
    let mut nodes = Kedge::start_all(&site, configs);
    let bootstrap = bootstrap_of(&nodes);
    // The test writes to the second one itself.
    for topic in [TOPIC, "probed"] {
        create_in_sync(&bootstrap, topic, (PARTITIONS, 3), &[]);
        wait_for_preferred_leaders(&bootstrap, topic, SOON);
    }
    let mut load = Load::new(&site, &bootstrap, &[TOPIC.to_owned()]);
    (0..4).for_each(|_| load.add_producer(Library::Librdkafka, 100));
    load.add_group(Library::Librdkafka, "oracle", 1);
    load.wait_for_more(400, SOON);
    let is_frozen = |partition: &i32| segment(&nodes[0].config, "probed", *partition).unwrap().starts_with(&second);
    let (frozen, healthy): (Vec<i32>, Vec<i32>) = (0..PARTITIONS).partition(is_frozen);
    assert!(frozen.len() >= 3 && healthy.len() >= 3, "{frozen:?}");
    let label = format!("{{logDirectory=\"{}\"}}", second.display());
    let is = |node: &Kedge, name: &str| node.metric(&format!("{name}{label}")) == 1.0;
    let is_offline = |node: &Kedge| is(node, "kafka_log_logmanager_logdirectoryoffline");

    for is_for_good in [false, true] {
        let freeze = disk.freeze().unwrap();
        wait_for("the stall", || is(&nodes[0], "kedge_log_directory_stalled"));
        // Broker 1 leads some of them, and is in the ISR of all.
        for partition in &healthy {
            assert!(accepts_a_record(&nodes, "probed", *partition, SOON), "partition {partition}");
        }
        let partitions = describe(&nodes[0].bootstrap(), "probed").unwrap();
        assert!(
            healthy.iter().all(|partition| partitions[*partition as usize].isr.len() == 3) && !is_offline(&nodes[0])
        );
        if is_for_good {
            wait_for("the directory to be offline", || is_offline(&nodes[0]));
        } else {
            drop(freeze);
            all_in_sync(&bootstrap);
        }
        for partition in 0..PARTITIONS {
            wait_for(format!("a record in partition {partition}"), || {
                accepts_a_record(&nodes, "probed", partition, Duration::from_secs(2))
            });
        }
        load.wait_for_more(400, SOON);
        assert_eq!(is_offline(&nodes[0]), is_for_good);
        if is_for_good {
            create_in_sync(&bootstrap, "created-afterwards", (3, 3), &[]);
        }
    }
    // The writes that were stuck have returned now.
    nodes[0].process.wait_for_log_line(&["a log directory that has hung works again"], SOON).unwrap();
    load.wait_for_more(100, SOON);
    all_in_sync(&bootstrap);
    assert!(!is_offline(&nodes[0]));
    assert_eq!(load.stop_and_judge(SOON).faults, []);
    assert_equal_segments(&nodes.iter().map(|node| &node.config).collect::<Vec<_>>(), TOPIC, PARTITIONS);
}

/// An idle broker writes nothing, so its shutdown is the first to meet the hang.
#[cfg(feature = "long")]
#[test]
fn a_shutdown_that_hangs_ends() {
    let site = TestSite::new("hung_shutdown").unwrap();
    let config = KafkaConfig::kraft_combined(&site, 1).unwrap().with("kedge.log.dir.io.timeout.ms", 2_000);
    let (config, second) = with_two_log_dirs(config);
    let config = config.with("replica.high.watermark.checkpoint.interval.ms", 600_000);
    let Some(disk) = disk_at_or_skip(&site, &config, &second) else { return };
    let mut node = Kedge::start(&site, config);
    create_in_sync(&node.bootstrap(), TOPIC, (4, 1), &[]);
    // The metadata lists a partition before its log has been created.
    for partition in 0..4 {
        node.process.wait_for_log_line(&["this broker leads", &format!("{TOPIC}-{partition} ")], SOON).unwrap();
    }
    let freeze = disk.freeze().unwrap();
    node.process.interrupt();
    node.process.wait_for_log_line(&["the shutdown is stuck in a log directory"], SOON).unwrap();
    std::thread::sleep(Duration::from_secs(1));
    drop(freeze);
    assert_eq!(node.process.wait_for_exit(SOON).unwrap().code(), Some(1));
}

#[test]
fn a_broker_whose_only_disk_hangs_serves_again_when_it_works() {
    let site = TestSite::new("hung_only_disk").unwrap();
    let config = KafkaConfig::kraft_combined(&site, 1).unwrap().with("kedge.log.dir.io.timeout.ms", 2_000);
    let Some(disk) = disk_or_skip(&site, &config) else { return };
    let mut node = Kedge::start(&site, config);
    create_in_sync(&node.bootstrap(), TOPIC, (1, 1), &[]);
    let freeze = disk.freeze().unwrap();
    node.process.wait_for_log_line(&["shutting down: all log directories are offline"], SOON).unwrap();
    drop(freeze);
    node.process.wait_for_log_line(&["starting again"], SOON).unwrap();
    let mut batch = BatchBuilder::new(0);
    batch.append(1, None, Some(b"value"), &[]);
    let request = requests::produce(TOPIC, 0, &batch.build(), 2_000);
    wait_for("a record after the hang", || {
        let response = wire::call(&node.bootstrap(), 9, &request, SOON);
        response.is_ok_and(|response| response.responses[0].partition_responses[0].error_code == 0)
    });
    node.stop();
}
