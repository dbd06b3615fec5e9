//! The same damaged, full and hung disks under Kedge and Apache Kafka, for the table in `docs/durability.md`.
//!
//! Every test prints what it measured. Only Kedge's results are asserted, because Apache Kafka's depend on timing.

use std::{
    fs, thread,
    time::{Duration, Instant},
};

use kedge_harness::{
    SOON,
    cluster::with_two_log_dirs,
    disk::{disk_at_or_skip, disk_or_skip},
    recovery::{TOPIC, assert_equal_segments, segment},
    requests,
    topics::{create_on_brokers, describe, wait_for_full_isr, wait_for_preferred_leaders},
    wait_for, wire,
};
use kedge_protocol::{
    ErrorCode,
    batch::{BatchBuilder, validate_crc},
    wire::Records,
};
use kedge_real_parts::{ClassPath, KafkaConfig, KedgeProcess, TestSite, eventually};

use super::{
    long_lost_replica::{Program, brokers_and_controller, stop_brokers_3_and_2},
    scrub::flip,
};

const RECORDS: usize = 100;
const SMALL_VALUE_BYTES: usize = 100;
const LARGE_VALUE_BYTES: usize = 900_000;
/// A byte of a batch that is inside its record's value.
const VALUE_BYTE: u64 = 100;
/// The Java producer's default. Faster retries would use up Apache Kafka's request threads sooner than real clients do.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Writes count as stopped after this time, which is more than three broker sessions.
const OUTAGE: Duration = Duration::from_secs(20);
/// Enough for the default `kedge.log.dir.io.timeout.ms`, and then for a request to time out.
const HANG: Duration = Duration::from_secs(100);

/// What a consumer gets for the acknowledged records.
#[derive(Debug, Default, PartialEq)]
struct Tally {
    intact: usize,
    /// Served with a wrong CRC.
    corrupt: usize,
    /// Replaced by another record, or beyond the high watermark.
    lost: usize,
    /// Answered with an error, or not at all.
    unavailable: usize,
}

/// A client of a topic with one partition. It reads each record by itself, because a real consumer stops at the first damage.
struct Client {
    topic: String,
    brokers: Vec<String>,
    bootstrap: String,
    /// The offset and the CRC of each batch.
    acknowledged: Vec<(i64, u32)>,
}

impl Client {
    /// Creates the topic, and writes [`RECORDS`] batches of one record.
    fn with_records(configs: &[KafkaConfig], topic: &str, replicas: [i32; 3]) -> Client {
        let brokers: Vec<_> = configs[..3].iter().map(KafkaConfig::bootstrap).collect();
        // Broker 1 is asked last, because a hung disk can make its metadata stale.
        let bootstrap = brokers.iter().rev().cloned().collect::<Vec<_>>().join(",");
        create_on_brokers(&bootstrap, topic, &replicas, &[("retention.ms", "-1")]);
        wait_for_full_isr(&bootstrap, topic, SOON);
        let mut client = Client { topic: topic.to_owned(), brokers, bootstrap, acknowledged: Vec::new() };
        for _ in 0..RECORDS {
            wait_for("a record", || client.write(SMALL_VALUE_BYTES, REQUEST_TIMEOUT));
        }
        wait_for_preferred_leaders(&client.bootstrap, topic, SOON);
        client
    }

    fn leader(&self) -> Result<&str, String> {
        let id = describe(&self.bootstrap, &self.topic)?[0].leader.ok_or("no leader")?;
        Ok(&self.brokers[id as usize - 1])
    }

    fn write(&mut self, value_bytes: usize, timeout: Duration) -> Result<(), String> {
        // The key tells a record from a later one that reuses its offset.
        let key = self.acknowledged.len().to_be_bytes();
        let mut builder = BatchBuilder::new(0);
        builder.append(1, Some(&key), Some(&vec![b'v'; value_bytes]), &[]);
        let batch = builder.build();
        let request = requests::produce(&self.topic, 0, &batch, timeout.as_millis() as i32);
        let response = wire::call(self.leader()?, 9, &request, timeout)?;
        let partition = &response.responses[0].partition_responses[0];
        if partition.error_code != 0 {
            return Err(format!("{:?}", ErrorCode(partition.error_code)));
        }
        self.acknowledged.push((partition.base_offset, validate_crc(&batch).unwrap().crc));
        Ok(())
    }

    /// The batch at this offset, which is empty beyond the end of the log. `None` after an error.
    fn fetch(&self, offset: i64) -> Option<Vec<u8>> {
        let request = requests::fetch(&self.topic, 0, offset, 1);
        let response = wire::call(self.leader().ok()?, 11, &request, REQUEST_TIMEOUT).ok()?;
        let topic = response.responses.iter().next()?;
        let partition = &topic.partitions[0];
        match (ErrorCode(partition.error_code), &partition.records) {
            (ErrorCode::NONE, Some(Records::Bytes(bytes))) => Some(bytes.to_vec()),
            (ErrorCode::NONE | ErrorCode::OFFSET_OUT_OF_RANGE, _) => Some(Vec::new()),
            _ => None,
        }
    }

    fn read(&self) -> Tally {
        let mut tally = Tally::default();
        for written in &self.acknowledged {
            match self.fetch(written.0) {
                None => tally.unavailable += 1,
                Some(batch) if batch.is_empty() => tally.lost += 1,
                Some(batch) => match validate_crc(&batch) {
                    Ok(header) if (header.base_offset, header.crc) == *written => tally.intact += 1,
                    Ok(_) => tally.lost += 1,
                    Err(_) => tally.corrupt += 1,
                },
            }
        }
        tally
    }

    /// Prints what is left once the partition works again. Kedge must have kept everything.
    fn judge(&mut self, program: Program, when: &str) {
        // Until a new record is committed, a lagging high watermark could look like a loss.
        wait_for("a new record", || self.write(SMALL_VALUE_BYTES, REQUEST_TIMEOUT));
        self.acknowledged.pop();
        let tally = wait_for("an answer for every record", || {
            let tally = self.read();
            if tally.unavailable == 0 { Ok(tally) } else { Err(format!("{tally:?}")) }
        });
        println!("{program:?}, {}, {when}: {tally:?}", self.topic);
        if program.is_kedge() {
            assert_eq!(tally, self.all_intact());
        }
    }

    fn all_intact(&self) -> Tally {
        Tally { intact: self.acknowledged.len(), ..Tally::default() }
    }

    /// Writes until `end`. Returns the longest time without an acknowledgement, and the time since the last one.
    fn write_until(&mut self, end: Instant) -> (Duration, Duration) {
        let mut last = Instant::now();
        let mut longest = Duration::ZERO;
        while let Some(left) = end.checked_duration_since(Instant::now()) {
            if self.write(SMALL_VALUE_BYTES, left.min(REQUEST_TIMEOUT)).is_ok() {
                longest = longest.max(last.elapsed());
                last = Instant::now();
            }
            // This sets the rate of the load.
            thread::sleep(Duration::from_millis(500));
        }
        (longest.max(last.elapsed()), last.elapsed())
    }
}

fn damage(broker: &KafkaConfig, batch_index: usize) {
    flip(&segment(broker, TOPIC, 0).unwrap(), batch_index, VALUE_BYTE);
}

/// Afterwards, each broker knows even after a kill that all the records were committed.
fn wait_for_checkpoints(brokers: &[KafkaConfig], client: &Client) {
    let expected = format!("{TOPIC} 0 {}", client.acknowledged.last().unwrap().0 + 1);
    for broker in brokers {
        let path = broker.log_dir().join("replication-offset-checkpoint");
        wait_for("a checkpoint of the high watermark", || {
            fs::read_to_string(&path).is_ok_and(|text| text.lines().any(|line| line == expected))
        });
    }
}

fn judge_repair(program: Program, brokers: &[KafkaConfig], mut client: Client) {
    wait_for_full_isr(&client.bootstrap, TOPIC, SOON);
    client.judge(program, "in the end");
    if program.is_kedge() {
        assert_equal_segments(&brokers.iter().collect::<Vec<_>>(), TOPIC, 1);
    }
}

fn damaged_running_leader(site: &TestSite, program: Program) {
    let configs = brokers_and_controller(site);
    let _processes = program.format_and_start(site, &configs);
    let client = Client::with_records(&configs, TOPIC, [1, 2, 3]);
    damage(&configs[0], 10);
    println!("{program:?}, before any scrub: {:?}", client.read());
    // Apache Kafka has no scrub.
    if program.is_kedge() {
        KedgeProcess::run(site, ["scrub", "--bootstrap-server", &client.bootstrap], SOON).unwrap().success().unwrap();
    }
    judge_repair(program, &configs[..3], client);
}

fn damaged_last_in_sync_replica(site: &TestSite, program: Program) {
    let configs = brokers_and_controller(site);
    let mut processes = program.format_and_start(site, &configs);
    let client = Client::with_records(&configs, TOPIC, [1, 2, 3]);
    wait_for_checkpoints(&configs[..3], &client);
    stop_brokers_3_and_2(&mut processes, &configs[0].bootstrap());
    processes[0].kill_hard();
    damage(&configs[0], 10);
    processes.extend(program.start(site, &configs[..1]));
    processes.extend(program.start(site, &configs[1..3]));
    judge_repair(program, &configs[..3], client);
}

fn every_replica_damaged(site: &TestSite, program: Program) {
    let configs = brokers_and_controller(site);
    let brokers = &configs[..3];
    let mut processes = program.format_and_start(site, &configs);
    let client = Client::with_records(&configs, TOPIC, [1, 2, 3]);
    wait_for_checkpoints(brokers, &client);
    for process in &mut processes[..3] {
        process.kill_hard();
    }
    // After the kill, so that no scrub can have seen it.
    for (broker, batch_index) in brokers.iter().zip([10, 20, 30]) {
        damage(broker, batch_index);
    }
    processes.extend(program.start(site, brokers));
    judge_repair(program, brokers, client);
}

fn full_disks(site: &TestSite, program: Program) {
    let configs = brokers_and_controller(site);
    let Some(disks) = configs[..3].iter().map(|config| disk_or_skip(site, config)).collect::<Option<Vec<_>>>() else {
        return;
    };
    // A little more than Kedge's default reserve, so that the test writes little.
    disks.iter().for_each(|disk| disk.leave_free(0.12).unwrap());
    let mut processes = program.format_and_start(site, &configs);
    let mut client = Client::with_records(&configs, TOPIC, [1, 2, 3]);
    let write = |client: &mut Client| eventually(OUTAGE, "a record", || client.write(LARGE_VALUE_BYTES, OUTAGE));
    let refusal = (0..400).find_map(|_| write(&mut client).err()).expect("the disks are smaller than this");
    let while_full = client.read();
    let exited: Vec<_> =
        (0..3).filter(|index| !processes[*index].is_running()).map(|index| configs[index].clone()).collect();
    println!("{program:?}, while full: {} brokers have exited, {while_full:?}, {refusal}", exited.len());
    if program.is_kedge() {
        assert_eq!((exited.len(), while_full), (0, client.all_intact()));
        assert_eq!(client.write(LARGE_VALUE_BYTES, OUTAGE), Err(format!("{:?}", ErrorCode::KAFKA_STORAGE_ERROR)));
    }

    disks.iter().for_each(|disk| disk.leave_free(1.0).unwrap());
    let freed = Instant::now();
    let resumed = write(&mut client).map(|()| freed.elapsed());
    println!("{program:?}, time until writes resume without a restart: {resumed:.1?}");
    if program.is_kedge() {
        resumed.unwrap();
    }
    processes.extend(program.start(site, &exited));
    judge_repair(program, &configs[..3], client);
}

fn hung_log_directory(site: &TestSite, program: Program) {
    let mut configs = brokers_and_controller(site);
    let (config, second) = with_two_log_dirs(configs.remove(0));
    let Some(disk) = disk_at_or_skip(site, &config, &second) else { return };
    configs.insert(0, config);
    let _processes = program.format_and_start(site, &configs);
    let topics = [("led-a", [1, 2, 3]), ("led-b", [1, 2, 3]), ("followed-a", [2, 3, 1]), ("followed-b", [2, 3, 1])];
    let mut clients = topics.map(|(topic, replicas)| Client::with_records(&configs, topic, replicas));
    let hangs = topics.map(|(topic, _)| segment(&configs[0], topic, 0).unwrap().starts_with(&second));
    assert!(hangs[0] != hangs[1] && hangs[2] != hangs[3], "broker 1 must lead and follow in each directory: {hangs:?}");

    let freeze = disk.freeze().unwrap();
    let end = Instant::now() + HANG;
    let pauses = thread::scope(|scope| {
        let writers = clients.each_mut().map(|client| scope.spawn(move || client.write_until(end)));
        writers.map(|writer| writer.join().unwrap())
    });
    for ((client, is_hung), (longest, last)) in clients.iter().zip(hangs).zip(pauses) {
        let topic = &client.topic;
        let directory = if is_hung { "hung" } else { "healthy" };
        let state = describe(&client.bootstrap, topic).unwrap().remove(0);
        println!(
            "{program:?}, {topic}, {directory}: longest pause {longest:.1?}, last write {last:.1?} ago, {state:?}"
        );
        if program.is_kedge() {
            assert!(last < OUTAGE, "{topic} has not resumed");
            assert!(is_hung || longest < OUTAGE, "{topic} stopped in the healthy directory");
            assert_eq!(state.isr.contains(&1), !is_hung, "{topic}");
        }
    }
    drop(freeze);
    clients.iter_mut().for_each(|client| client.judge(program, "after the hang"));
}

/// One test for each cell of the table, so that a cell can be measured by itself.
macro_rules! on_every_program {
    ($($scenario:ident),*) => {$(
        mod $scenario {
            use super::{ClassPath, Program, TestSite};

            fn run(program: Program) {
                super::$scenario(&TestSite::new(stringify!($scenario)).unwrap(), program);
            }

            #[test]
            fn kedge() {
                run(Program::Kedge);
            }

            #[test]
            fn apache_kafka_3_9() {
                run(Program::Apache(ClassPath::Kafka3_9_2));
            }

            #[test]
            fn apache_kafka_4_4() {
                run(Program::Apache(ClassPath::Kafka4_4_0));
            }
        }
    )*};
}

on_every_program!(
    damaged_running_leader,
    damaged_last_in_sync_replica,
    every_replica_damaged,
    full_disks,
    hung_log_directory
);
