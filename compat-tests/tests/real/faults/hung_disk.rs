//! A file system is frozen under a broker, so that every write to it blocks.
//!
//! The first test is a fixed chaos schedule. The others watch the only process of a cluster shut down, which a schedule counts as a
//! failure.

use std::time::Duration;

use kedge_harness::{
    Kedge, SOON,
    chaos::{fixed::*, schedule::Action::*},
    cluster::with_two_log_dirs,
    disk::disk_or_skip,
    recovery::{self, TOPIC, segment},
    requests,
    topics::{all_in_sync, create_in_sync, describe, wait_for_preferred_leaders},
    wait_for, wire,
};
use kedge_protocol::batch::BatchBuilder;
use kedge_real_parts::{KafkaConfig, TestSite};

/// The test writes to this topic itself.
const PROBED: &str = "probed";
const PARTITIONS: i32 = 12;
const TIMEOUT_MS: u64 = 20_000;

/// Whether the partition's leader acknowledges a record that all in-sync replicas have.
fn accepts_a_record(run: &FixedRun, partition: i32, deadline: Duration) -> bool {
    let leader = describe(&run.address(BROKER_2), PROBED).ok().and_then(|lines| lines[partition as usize].leader);
    let mut batch = BatchBuilder::new(0);
    batch.append(1, None, Some(b"value"), &[]);
    let request = requests::produce(PROBED, partition, &batch.build(), deadline.as_millis() as i32);
    let response = leader.and_then(|id| wire::call(&run.address(BROKERS[id as usize - 1]), 9, &request, deadline).ok());
    response.is_some_and(|response| response.responses[0].partition_responses[0].error_code == 0)
}

#[test]
fn a_hung_disk_stops_only_its_own_partitions_goes_offline_and_returns() {
    let schedule = FixedSchedule::new("hung_disk", Layout::Combined).with("kedge.log.dir.io.timeout.ms", TIMEOUT_MS);
    schedule.change_broker(1, |config| with_two_log_dirs(config).0).on_disks().run(|run| {
        // If a replica is created or deleted in the directory while it hangs, the broker cannot take it offline, and shuts down instead.
        run.pause_metadata_writes();
        let bootstrap = run.bootstrap();
        create_in_sync(&bootstrap, PROBED, (PARTITIONS, 3), &[]);
        wait_for_preferred_leaders(&bootstrap, PROBED, SOON);
        let second = run.config(BROKER_1).log_dirs().last().unwrap().to_owned();
        let is_frozen = |topic: &str, partition: i32| {
            wait_for("the replica of broker 1", || segment(run.config(BROKER_1), topic, partition)).starts_with(&second)
        };
        let (frozen, healthy): (Vec<i32>, Vec<i32>) = (0..PARTITIONS).partition(|it| is_frozen(PROBED, *it));
        assert!(frozen.len() >= 3 && healthy.len() >= 3, "{frozen:?}");
        assert!((0..recovery::PARTITIONS).any(|it| is_frozen(TOPIC, it)), "the workload misses the disk");
        let label = format!("{{logDirectory=\"{}\"}}", second.display());
        let is = |run: &FixedRun, name: &str| run.metric(BROKER_1, &format!("{name}{label}")) == 1.0;
        let is_offline = |run: &FixedRun| is(run, "kafka_log_logmanager_logdirectoryoffline");

        for is_for_good in [false, true] {
            run.apply(FreezeDisk(BROKER_1));
            wait_for("the stall", || is(run, "kedge_log_directory_stalled"));
            run.status().wait_for_problem("disk-hung", 1);
            // Broker 1 leads some of them, and is in the ISR of all.
            for partition in &healthy {
                assert!(accepts_a_record(run, *partition, SOON), "partition {partition}");
            }
            let partitions = describe(&run.address(BROKER_1), PROBED).unwrap();
            assert!(healthy.iter().all(|it| partitions[*it as usize].isr.len() == 3) && !is_offline(run));
            if is_for_good {
                wait_for("the directory to be offline", || is_offline(run));
                run.status().wait_for_problem("offline-replicas", format!("{PROBED}-{}", frozen[0]));
            } else {
                run.apply(RestoreDisks(BROKER_1));
                all_in_sync(&bootstrap);
            }
            for partition in 0..PARTITIONS {
                wait_for(format!("a record in partition {partition}"), || {
                    accepts_a_record(run, partition, Duration::from_secs(2))
                });
            }
            run.wait_for_producers();
            assert_eq!(is_offline(run), is_for_good);
        }
        create_in_sync(&bootstrap, "created-afterwards", (3, 3), &[]);
        run.apply(RestoreDisks(BROKER_1));
        run.process(BROKER_1).wait_for_log_line(&["a log directory that has hung works again"], SOON).unwrap();
        run.recover();
        assert!(!is_offline(run));
    });
}

/// An idle broker writes nothing, so its shutdown is the first to meet the hang.
#[cfg(feature = "long")]
#[test]
fn a_shutdown_that_hangs_ends() {
    let site = TestSite::new("hung_shutdown").unwrap();
    let config = KafkaConfig::kraft_combined(&site, 1).unwrap().with("kedge.log.dir.io.timeout.ms", 2_000);
    let (config, second) = with_two_log_dirs(config);
    let config = config.with("replica.high.watermark.checkpoint.interval.ms", 600_000);
    let Some(disk) = kedge_harness::disk::disk_at_or_skip(&site, &config, &second) else { return };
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
