//! The same damaged, full and hung disks under Kedge and Apache Kafka, for the table in `docs/durability.md`.
//!
//! Each scenario is a fixed schedule that returns what it has observed of a topic of its own. The tests in `long_disk_faults.rs` run them
//! on Kedge under the workload, and assert the results. Apache Kafka's depend on timing, so `cargo xtask bench` measures them, and runs
//! both programs without the workload.

mod client;

use std::{
    fs, thread,
    time::{Duration, Instant},
};

use kedge_real_parts::{TestSite, eventually};

pub use self::client::Tally;
use self::client::{Client, create_topic};
use super::{
    fixed::{BROKER_1, BROKER_2, BROKER_3, BROKERS, FixedRun, FixedSchedule, Layout},
    schedule::{
        Action::{FillDisks, FreezeDisk, Kill, RestoreDisks, Stop},
        Node,
    },
};
use crate::{
    SOON,
    cluster::with_two_log_dirs,
    node::Program,
    recovery::{assert_equal_segments, flip, segment},
    topics::{describe, wait_for_full_isr, wait_for_partitions},
    wait_for,
};

/// It has one partition, which broker 1 leads.
pub const TOPIC: &str = "observed";
const LARGE_VALUE_BYTES: usize = 900_000;
/// A byte of a batch that is inside its record's value.
const VALUE_BYTE: u64 = 100;
/// Writes count as stopped after this time, which is more than three broker sessions.
pub const OUTAGE: Duration = Duration::from_secs(20);
/// Enough for the default `kedge.log.dir.io.timeout.ms`, and then for a request to time out.
const HANG: Duration = Duration::from_secs(100);

/// Three brokers and one controller that run this program.
pub fn cluster(site: &TestSite, program: Program) -> FixedSchedule {
    FixedSchedule::at(site, Layout::KRaft(1)).program(program)
}

/// Leaves broker 1 as the last in-sync replica of the topic.
pub fn stop_brokers_3_and_2(run: &mut FixedRun, topic: &str) {
    for (broker, isr_size) in [(BROKER_3, 2), (BROKER_2, 1)] {
        run.apply(Stop(broker));
        wait_for_partitions(&run.address(BROKER_1), topic, "a smaller ISR", SOON, |it| it.isr.len() == isr_size);
    }
}

fn damage(run: &FixedRun, broker: Node, batch_index: usize) {
    flip(&segment(run.config(broker), TOPIC, 0).unwrap(), batch_index, VALUE_BYTE);
}

/// Afterwards, each broker knows even after a kill that all the records were committed.
fn wait_for_checkpoints(run: &FixedRun, client: &Client) {
    let expected = format!("{TOPIC} 0 {}", client.acknowledged.last().unwrap().0 + 1);
    for broker in run.broker_configs() {
        let path = broker.log_dir().join("replication-offset-checkpoint");
        wait_for("a checkpoint of the high watermark", || {
            fs::read_to_string(&path).is_ok_and(|text| text.lines().any(|line| line == expected))
        });
    }
}

/// Waits until all replicas are in sync, and Kedge's also until they are equal.
fn read_after_repair(run: &FixedRun, mut client: Client) -> Tally {
    wait_for_full_isr(&client.bootstrap, TOPIC, SOON);
    let tally = client.read_after_recovery();
    if run.program() == Program::Kedge {
        assert_equal_segments(&run.broker_configs(), TOPIC, 1);
    }
    tally
}

/// A bit flips in a record of the running leader. Returns what is served before any scrub, and what is served in the end.
pub fn damaged_running_leader(cluster: FixedSchedule) -> (Tally, Tally) {
    let observed = cluster.run(|run| {
        let client = Client::with_records(run, TOPIC, [1, 2, 3]);
        damage(run, BROKER_1, 10);
        let before_scrub = client.read();
        // Apache Kafka has no scrub.
        if run.program() == Program::Kedge {
            run.kedge(&format!("scrub --bootstrap-server {}", client.bootstrap));
        }
        (before_scrub, read_after_repair(run, client))
    });
    observed.expect("it needs no permission")
}

/// Two brokers stop cleanly. The third is killed, has a flipped bit, and starts first.
pub fn damaged_last_in_sync_replica(cluster: FixedSchedule) -> Tally {
    let observed = cluster.run(|run| {
        let client = Client::with_records(run, TOPIC, [1, 2, 3]);
        wait_for_checkpoints(run, &client);
        stop_brokers_3_and_2(run, TOPIC);
        run.apply(Kill(BROKER_1));
        damage(run, BROKER_1, 10);
        run.start_and_wait(&[BROKER_1]);
        run.start_and_wait(&[BROKER_2, BROKER_3]);
        read_after_repair(run, client)
    });
    observed.expect("it needs no permission")
}

/// All brokers are killed, and each has a flipped bit in a different batch.
pub fn every_replica_damaged(cluster: FixedSchedule) -> Tally {
    let observed = cluster.run(|run| {
        let client = Client::with_records(run, TOPIC, [1, 2, 3]);
        wait_for_checkpoints(run, &client);
        run.apply_all(BROKERS.map(Kill));
        // After the kill, so that no scrub can have seen it.
        for (broker, batch_index) in BROKERS.into_iter().zip([10, 20, 30]) {
            damage(run, broker, batch_index);
        }
        run.start_and_wait(&BROKERS);
        read_after_repair(run, client)
    });
    observed.expect("it needs no permission")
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
pub fn full_disks(cluster: FixedSchedule) -> Option<FullDisks> {
    cluster.on_disks().run(|run| {
        // A little more than Kedge's default reserve is left, so that the test writes little.
        run.apply_all(BROKERS.map(|broker| FillDisks(broker, 19)));
        let mut client = Client::with_records(run, TOPIC, [1, 2, 3]);
        let write = |client: &mut Client| eventually(OUTAGE, "a record", || client.write(LARGE_VALUE_BYTES, OUTAGE));
        assert!((0..400).any(|_| write(&mut client).is_err()), "the disks are smaller than this");
        let while_full = client.read();
        let exited: Vec<Node> = BROKERS.into_iter().filter(|broker| !run.process(*broker).is_running()).collect();
        let next_write = client.write(LARGE_VALUE_BYTES, OUTAGE);

        run.apply_all(BROKERS.map(RestoreDisks));
        let freed = Instant::now();
        let resumed_after = write(&mut client).ok().map(|()| freed.elapsed());
        run.start_and_wait(&exited);
        let in_the_end = read_after_repair(run, client);
        FullDisks { running_brokers: 3 - exited.len(), while_full, next_write, resumed_after, in_the_end }
    })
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
pub fn hung_log_directory(cluster: FixedSchedule) -> Option<[DuringHang; 4]> {
    /// Whether broker 1 leads the partition, and whether it has it in the directory that hangs.
    const PLACES: [(bool, bool); 4] = [(true, false), (true, true), (false, false), (false, true)];
    cluster.change_broker(1, |config| with_two_log_dirs(config).0).on_disks().run(|run| {
        // Other new topics would decide where the next one is placed. And a broker shuts down if the change of a replica hangs.
        run.pause_metadata_writes();
        let mut clients = PLACES.map(|(is_led, is_hung)| client_of_topic_at(run, is_led, is_hung));

        run.apply(FreezeDisk(BROKER_1));
        let end = Instant::now() + HANG;
        let pauses = thread::scope(|scope| {
            let writers = clients.each_mut().map(|client| scope.spawn(move || client.write_until(end)));
            writers.map(|writer| writer.join().unwrap())
        });
        let in_sync = clients.each_ref().map(|it| describe(&it.bootstrap, &it.topic).unwrap()[0].isr.contains(&1));
        run.apply(RestoreDisks(BROKER_1));
        std::array::from_fn(|index| DuringHang {
            is_led: PLACES[index].0,
            is_hung: PLACES[index].1,
            longest_pause: pauses[index].0,
            last_pause: pauses[index].1,
            is_in_sync: in_sync[index],
            in_the_end: clients[index].read_after_recovery(),
        })
    })
}

/// A broker puts a new replica into the directory that has the fewest. So this creates topics until one is in the wanted directory.
fn client_of_topic_at(run: &FixedRun, is_led: bool, is_in_last_directory: bool) -> Client {
    const ATTEMPTS: usize = 20;
    let (role, replicas) = if is_led { ("led", [1, 2, 3]) } else { ("followed", [2, 3, 1]) };
    let directory = if is_in_last_directory { "hung" } else { "healthy" };
    let broker = run.config(BROKER_1);
    let is_placed = |topic: &String| {
        create_topic(&run.bootstrap(), topic, replicas);
        let path = wait_for("the replica of broker 1", || segment(broker, topic, 0));
        path.starts_with(broker.log_dirs().last().unwrap()) == is_in_last_directory
    };
    let topic = (0..ATTEMPTS).map(|number| format!("{role}-{directory}-{number}")).find(is_placed);
    Client::with_records(run, &topic.expect("broker 1 uses both directories"), replicas)
}
