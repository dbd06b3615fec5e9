//! The same damaged, full and hung disks under Kedge and Apache Kafka, for the table in `docs/durability.md`.
//!
//! Each scenario returns what it has observed, and panics if the cluster does not recover. The tests in `long_disk_faults.rs` assert
//! Kedge's results. Apache Kafka's depend on timing, so `cargo xtask bench` measures them.

mod client;
mod nodes;

use std::{
    fs,
    os::unix::fs::FileExt,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use kedge_protocol::batch::BatchIter;
use kedge_real_parts::{KafkaConfig, KedgeProcess, TestSite, eventually};

use crate::{
    SOON,
    cluster::with_two_log_dirs,
    disk::{disk_at_or_skip, disk_or_skip},
    node::Program,
    recovery::{TOPIC, assert_equal_segments, segment},
    topics::{describe, wait_for_full_isr},
    wait_for,
};
use client::Client;
pub use client::Tally;
pub use nodes::{brokers_and_controller, stop_brokers_3_and_2};

const LARGE_VALUE_BYTES: usize = 900_000;
/// A byte of a batch that is inside its record's value.
const VALUE_BYTE: u64 = 100;
/// Writes count as stopped after this time, which is more than three broker sessions.
pub const OUTAGE: Duration = Duration::from_secs(20);
/// Enough for the default `kedge.log.dir.io.timeout.ms`, and then for a request to time out.
const HANG: Duration = Duration::from_secs(100);

/// Flips a bit in one byte of a segment's batch, without touching the rest of the file.
pub fn flip(path: &Path, batch_index: usize, byte: u64) {
    let bytes = fs::read(path).unwrap();
    let position = BatchIter::new(&bytes).nth(batch_index).unwrap().unwrap().position as u64 + byte;
    fs::File::options()
        .write(true)
        .open(path)
        .unwrap()
        .write_all_at(&[bytes[position as usize] ^ 1], position)
        .unwrap();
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

/// Waits until all replicas are in sync, and Kedge's also until they are equal.
fn read_after_repair(program: Program, brokers: &[KafkaConfig], mut client: Client) -> Tally {
    wait_for_full_isr(&client.bootstrap, TOPIC, SOON);
    let tally = client.read_after_recovery();
    if program == Program::Kedge {
        assert_equal_segments(&brokers.iter().collect::<Vec<_>>(), TOPIC, 1);
    }
    tally
}

/// A bit flips in a record of the running leader. Returns what is served before any scrub, and what is served in the end.
pub fn damaged_running_leader(site: &TestSite, program: Program) -> (Tally, Tally) {
    let configs = brokers_and_controller(site);
    let _processes = program.format_and_start(site, &configs);
    let client = Client::with_records(&configs, TOPIC, [1, 2, 3]);
    damage(&configs[0], 10);
    let before_scrub = client.read();
    // Apache Kafka has no scrub.
    if program == Program::Kedge {
        KedgeProcess::run(site, ["scrub", "--bootstrap-server", &client.bootstrap], SOON).unwrap().success().unwrap();
    }
    (before_scrub, read_after_repair(program, &configs[..3], client))
}

/// Two brokers stop cleanly. The third is killed, has a flipped bit, and starts first.
pub fn damaged_last_in_sync_replica(site: &TestSite, program: Program) -> Tally {
    let configs = brokers_and_controller(site);
    let mut processes = program.format_and_start(site, &configs);
    let client = Client::with_records(&configs, TOPIC, [1, 2, 3]);
    wait_for_checkpoints(&configs[..3], &client);
    stop_brokers_3_and_2(&mut processes, &configs[0].bootstrap());
    processes[0].kill_hard();
    damage(&configs[0], 10);
    processes.extend(program.start(site, &configs[..1]));
    processes.extend(program.start(site, &configs[1..3]));
    read_after_repair(program, &configs[..3], client)
}

/// All brokers are killed, and each has a flipped bit in a different batch.
pub fn every_replica_damaged(site: &TestSite, program: Program) -> Tally {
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
    read_after_repair(program, brokers, client)
}

/// What [`full_disks`] has observed.
#[derive(Debug)]
pub struct FullDisks {
    /// The number of brokers that still run when the disks are full.
    pub running_brokers: usize,
    pub while_full: Tally,
    /// The answer to one more record at that time.
    pub next_write: Result<(), String>,
    /// How long after space was freed a record was accepted. `None` if that did not happen without a restart.
    pub resumed_after: Option<Duration>,
    pub in_the_end: Tally,
}

/// A producer fills the disks, and space is freed later. Reports a skip and returns `None` where loop devices are not permitted.
pub fn full_disks(site: &TestSite, program: Program) -> Option<FullDisks> {
    let configs = brokers_and_controller(site);
    let disks = configs[..3].iter().map(|config| disk_or_skip(site, config)).collect::<Option<Vec<_>>>()?;
    // A little more than Kedge's default reserve, so that the test writes little.
    disks.iter().for_each(|disk| disk.leave_free(0.12).unwrap());
    let mut processes = program.format_and_start(site, &configs);
    let mut client = Client::with_records(&configs, TOPIC, [1, 2, 3]);
    let write = |client: &mut Client| eventually(OUTAGE, "a record", || client.write(LARGE_VALUE_BYTES, OUTAGE));
    assert!((0..400).any(|_| write(&mut client).is_err()), "the disks are smaller than this");
    let while_full = client.read();
    let exited: Vec<_> =
        (0..3).filter(|index| !processes[*index].is_running()).map(|index| configs[index].clone()).collect();
    let next_write = client.write(LARGE_VALUE_BYTES, OUTAGE);

    disks.iter().for_each(|disk| disk.leave_free(1.0).unwrap());
    let freed = Instant::now();
    let resumed_after = write(&mut client).ok().map(|()| freed.elapsed());
    processes.extend(program.start(site, &exited));
    let in_the_end = read_after_repair(program, &configs[..3], client);
    Some(FullDisks { running_brokers: 3 - exited.len(), while_full, next_write, resumed_after, in_the_end })
}

/// What [`hung_log_directory`] has observed of one partition.
#[derive(Debug)]
pub struct DuringHang {
    /// Whether broker 1 was its leader, and not a follower.
    pub is_led: bool,
    /// Whether broker 1 has it in the directory that hangs.
    pub is_hung: bool,
    /// The longest time without an acknowledgement.
    pub longest_pause: Duration,
    /// The time from the last acknowledgement to the end of the hang.
    pub last_pause: Duration,
    /// Whether broker 1 was in the ISR at the end of the hang.
    pub is_in_sync: bool,
    pub in_the_end: Tally,
}

/// One of the two log directories of broker 1 hangs. The broker leads one partition and follows another in each directory. Reports a skip
/// and returns `None` where loop devices are not permitted.
pub fn hung_log_directory(site: &TestSite, program: Program) -> Option<[DuringHang; 4]> {
    let mut configs = brokers_and_controller(site);
    let (config, second) = with_two_log_dirs(configs.remove(0));
    let disk = disk_at_or_skip(site, &config, &second)?;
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
    let in_sync = topics.map(|(topic, _)| describe(&clients[0].bootstrap, topic).unwrap()[0].isr.contains(&1));
    drop(freeze);
    Some(std::array::from_fn(|index| DuringHang {
        is_led: topics[index].1[0] == 1,
        is_hung: hangs[index],
        longest_pause: pauses[index].0,
        last_pause: pauses[index].1,
        is_in_sync: in_sync[index],
        in_the_end: clients[index].read_after_recovery(),
    }))
}
