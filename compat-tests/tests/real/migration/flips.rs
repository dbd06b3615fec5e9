//! Running brokers switch their metadata source under load, 20 times, or 50 with the feature `long`. No leader epoch changes, no log is
//! truncated, no coordinator reloads its groups, no client loses a connection, and no broker restarts. In the last rounds a broker is
//! killed during the switch. Leader epochs may then increase, but nothing may be lost.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use kedge_harness::{
    Kedge, SOON,
    cluster::Shape,
    load::{Library, Load},
    many_topics::create_topics,
    migration::{MigrationCluster, Transition, supervisor::Supervisor},
    topics::wait_for_full_isr,
    wait_for,
};
use kedge_real_parts::{Properties, TestSite};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
const N_TOPICS: usize = 5;
const PARTITIONS: usize = 4;
const RATE: u32 = 240;
/// Between two flips.
const RECORDS_BETWEEN: usize = 30;
/// There and back; twice as many flips.
const CALM_ROUNDS: u64 = if cfg!(feature = "long") { 21 } else { 6 };
const KILLED_BROKERS: [usize; 3] = [0, 1, 2];

#[test]
fn many_changes_of_source_under_load_are_not_noticed() {
    let site = TestSite::new("flips").unwrap();
    // A replica that lags on a busy machine would change the ISR. Only the kills at the end need short sessions.
    let extra = Properties::new()
        .with("min.insync.replicas", 2)
        // A kill must go unnoticed: a noticed one leaves partitions under-replicated, and the migration waits for them.
        .with("kedge.fast.failover.enable", false)
        .with("zookeeper.session.timeout.ms", 12_000)
        .with("broker.session.timeout.ms", 12_000);
    let subject = MigrationCluster::prepare(&site, SHAPE, &extra);
    let bootstrap = subject.cluster.bootstrap();
    let topics = create_topics(&site, &bootstrap, "orders", N_TOPICS, PARTITIONS, SHAPE.n_brokers);
    let mut load = Load::new(&site, &bootstrap, &topics);
    load.add_producer(Library::Librdkafka, RATE);
    load.add_group(Library::Librdkafka, "readers", 2);
    load.wait_for_more(1_000, SOON);
    // Producers choose partitions at random, and a partition's first record would add a leader epoch.
    wait_for("a record in every partition", || {
        let logs = leader_epochs(&subject.cluster.brokers).into_iter();
        let empty: Vec<_> = logs.filter(|(log, epochs)| log.starts_with("orders") && epochs.is_empty()).collect();
        if empty.is_empty() { Ok(()) } else { Err(format!("{empty:?}")) }
    });
    wait_for_full_isr(&bootstrap, "__consumer_offsets", SOON);
    let mut supervisor = Supervisor::new(subject);
    supervisor.go(Transition::Rollback, &mut None);

    calm(&mut supervisor, &mut load);
    overtake(&mut supervisor, &mut load, KILLED_BROKERS[2]);
    for victim in KILLED_BROKERS {
        let before = leader_epochs(&supervisor.subject.cluster.brokers);
        flip_without(&mut supervisor, &mut load, victim);
        wait_for_full_isr(&bootstrap, &topics[0], SOON);
        let after = leader_epochs(&supervisor.subject.cluster.brokers);
        for (replica, epochs) in &after {
            assert!(epochs.is_sorted(), "{replica}: leader epochs {epochs:?}");
            assert!(epochs.starts_with(&before[replica]), "{replica}: {:?} became {epochs:?}", before[replica]);
        }
    }
    load.wait_for_more(RECORDS_BETWEEN, SOON);
    let verdict = load.stop_and_judge(Duration::from_secs(120));
    assert_eq!(verdict.faults, []);
    println!("{} records acknowledged, none lost", verdict.acknowledged);
}

/// What must be the same after a flip as before it.
#[derive(Debug, PartialEq, Eq)]
struct Unchanged {
    leader_epochs: LeaderEpochs,
    /// What brokers say when they cut a log, or load or unload a group coordinator.
    incidents: BTreeMap<usize, Vec<String>>,
    processes: Vec<(u32, u64)>,
    /// Lost by each client.
    connections_lost: BTreeMap<String, u64>,
}

impl Unchanged {
    fn now(supervisor: &Supervisor, load: &mut Load) -> Unchanged {
        load.update();
        let brokers = &supervisor.subject.cluster.brokers;
        Unchanged {
            leader_epochs: leader_epochs(brokers),
            incidents: brokers.iter().map(incidents).enumerate().collect(),
            processes: brokers.iter().map(Kedge::identity).collect(),
            connections_lost: load.connections().into_iter().map(|(client, (_, lost))| (client, lost)).collect(),
        }
    }
}

fn calm(supervisor: &mut Supervisor, load: &mut Load) {
    let before = Unchanged::now(supervisor, load);
    let began = Instant::now();
    let mut slowest = Duration::ZERO;
    for round in 1..=CALM_ROUNDS {
        for transition in [Transition::Migrate, Transition::Rollback] {
            let completion = supervisor.go(transition, &mut None);
            assert_eq!(completion.n_orders, 1, "{transition:?} in round {round}");
            slowest = slowest.max(completion.elapsed);
            load.wait_for_more(RECORDS_BETWEEN, SOON);
            if transition == Transition::Migrate && round % 5 == 0 {
                supervisor.wait_until_equal();
            }
        }
    }
    let flips = 2 * CALM_ROUNDS;
    let (elapsed, slowest) = (began.elapsed().as_secs_f32(), slowest.as_secs_f32());
    println!("{flips} flips in {elapsed:.1} s, the slowest {slowest:.1} s");
    for broker in supervisor.brokers().unwrap() {
        assert_eq!(broker["source_switches"], flips, "{broker}");
    }
    assert_eq!(Unchanged::now(supervisor, load), before);
}

/// A broker that was killed serves again and waits for the session of its former process to end before it can register in
/// ZooKeeper: the migration overtakes it. Its ephemeral znode still has to exist before the rollback.
fn overtake(supervisor: &mut Supervisor, load: &mut Load, victim: usize) {
    let began = Instant::now();
    supervisor.subject.cluster.brokers[victim].kill();
    supervisor.start_broker_again(victim);
    wait_for("the broker's answer", || supervisor.brokers().map(|_| ()));
    supervisor.go(Transition::Migrate, &mut None);
    let broker = &mut supervisor.subject.cluster.brokers[victim];
    broker.process.wait_for_log_line(&["registered in ZooKeeper in addition to the quorum"], SOON).unwrap();
    load.wait_for_more(RECORDS_BETWEEN, SOON);
    supervisor.go(Transition::Rollback, &mut None);
    println!("there and back with broker {} overtaken: {:.1} s", victim + 1, began.elapsed().as_secs_f32());
}

/// A migration and a rollback. The broker dies during each.
fn flip_without(supervisor: &mut Supervisor, load: &mut Load, victim: usize) {
    let began = Instant::now();
    for transition in [Transition::Migrate, Transition::Rollback] {
        supervisor.subject.cluster.brokers[victim].kill();
        supervisor.start_broker_again(victim);
        supervisor.go(transition, &mut None);
        load.wait_for_more(RECORDS_BETWEEN, SOON);
    }
    wait_for("the killed broker's answer", || supervisor.brokers().map(|_| ()));
    println!("there and back while broker {} dies: {:.1} s", victim + 1, began.elapsed().as_secs_f32());
}

/// Leader epochs by the broker's replica, each with the offset that it begins at, as the batches say that were written.
type LeaderEpochs = BTreeMap<String, Vec<(i32, i64)>>;

fn leader_epochs(brokers: &[Kedge]) -> LeaderEpochs {
    let mut found = LeaderEpochs::new();
    for broker in brokers {
        for partition in std::fs::read_dir(broker.config.log_dir()).unwrap() {
            let partition = partition.unwrap();
            let file = partition.path().join("00000000000000000000.log");
            let Ok(log) = std::fs::read(&file) else { continue };
            let name = format!("{} of {}", partition.file_name().display(), broker.config.name());
            found.insert(name, epochs_of(&log));
        }
    }
    assert!(found.len() >= brokers.len() * N_TOPICS * PARTITIONS, "only {} logs", found.len());
    found
}

/// Base offset (8 bytes), length of what follows (4) and leader epoch (4) are the first fields of a batch of version 2.
fn epochs_of(mut log: &[u8]) -> Vec<(i32, i64)> {
    let mut epochs: Vec<(i32, i64)> = Vec::new();
    while let Some((header, _)) = log.split_first_chunk::<16>() {
        let base_offset = i64::from_be_bytes(header[..8].try_into().unwrap());
        let length = i32::from_be_bytes(header[8..12].try_into().unwrap());
        let leader_epoch = i32::from_be_bytes(header[12..].try_into().unwrap());
        if epochs.last().is_none_or(|(last, _)| *last != leader_epoch) {
            epochs.push((leader_epoch, base_offset));
        }
        // The last batch may still be on its way into the file.
        let Some(rest) = log.get(12 + length as usize..) else { break };
        log = rest;
    }
    epochs
}

fn incidents(broker: &Kedge) -> Vec<String> {
    let lines = |words: &[&str]| broker.process.log_lines(words).unwrap();
    [lines(&["truncat"]), lines(&["unloading __consumer_offsets"]), lines(&["loaded __consumer_offsets"])].concat()
}
