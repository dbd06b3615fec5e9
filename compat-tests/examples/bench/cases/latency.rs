//! How long a producer waits for acks=all of three nodes, at a low rate, and what a record costs them.

use std::time::{Duration, Instant};

use kedge_harness::{
    SOON,
    benchmark::{Figure, System},
    combined_configs,
    partitions::{PRODUCE_VERSION, Producer, Topics, all_written, leaders, poll},
    topics::wait_for_full_isr,
};
use kedge_real_parts::Properties;

use super::{Case, Measure, Subject, Turn};
use crate::{connection::Connection, nodes::cpu_seconds_of_each};

pub(crate) const CASE: Case =
    Case { name: "latency", rounds: 3, systems: System::WITHOUT_APACHE_3, measure: Measure::Warm(begin) };

const PARTITIONS: u32 = 3;
const RECORDS_PER_SECOND: u32 = 300;
const RECORDS: usize = 6_000;
/// The rate and the records of one pass of the warm-up. That rate keeps the brokers busy.
const WARM_UP: (u32, usize) = (3_000, 25_000);

fn begin(subject: Subject) -> Turn {
    let configs = combined_configs(&subject.site, &Properties::new().with("min.insync.replicas", 2));
    let mut nodes = subject.start(configs);
    let bootstrap = nodes[0].bootstrap();
    let topics = Topics::new(1, PARTITIONS as i32);
    topics.create(&bootstrap, 3);
    wait_for_full_isr(&bootstrap, &topics.names[0], SOON);
    topics.wait_until_usable(&bootstrap);
    let (rate, records) = WARM_UP;
    let pass = || drop(produce(&bootstrap, &topics, rate, subject.part_of(records)));
    subject.warm_up(|| cpu_seconds_of_each(&mut nodes, pass).iter().sum());
    Box::new(move || {
        let mut waits = Vec::new();
        let work = || waits = produce(&bootstrap, &topics, RECORDS_PER_SECOND, subject.part_of(RECORDS));
        let seconds: f64 = cpu_seconds_of_each(&mut nodes, work).iter().sum();
        waits.sort();
        let ms = |thousandths: usize| waits[(waits.len() - 1) * thousandths / 1000].as_secs_f64() * 1000.0;
        vec![
            Figure::less("produce latency with acks=all, three nodes, 300 records/s: p50, ms", ms(500)),
            Figure::less("the same: p99, ms", ms(990))
                .headline("Produce latency with acks=all at a low rate, p99 in ms"),
            Figure::less("the same: p99.9, ms", ms(999)),
            Figure::less("the same: maximum, ms", ms(1000)),
            Figure::less("CPU of all three nodes per record, ms", seconds * 1000.0 / waits.len() as f64),
        ]
    })
}

/// Writes to the partitions in turn, each on a connection of its own. A record's wait runs from the moment at which it was due, so
/// one that waits behind others counts whole.
fn produce(bootstrap: &str, topics: &Topics, rate: u32, records: usize) -> Vec<Duration> {
    let topic = &topics.names[0];
    let mut writers = Vec::new();
    for (leader, led) in poll("leaders", || leaders(bootstrap, &topics.names)) {
        writers.extend(led[topic].iter().map(|index| (*index, Connection::open(&leader), Producer::new(bootstrap))));
    }
    let began = Instant::now();
    let write = |(index, mut connection, mut producer): (i32, Connection, Producer)| {
        let waits = (index as u32..records as u32).step_by(PARTITIONS as usize).map(|number| {
            let due = began + Duration::from_secs(number.into()) / rate;
            let request = producer.request(topic, &[index]);
            producer.sequence += 1;
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
            all_written(&connection.call(PRODUCE_VERSION, &request)).unwrap();
            due.elapsed()
        });
        waits.collect::<Vec<_>>()
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = writers.into_iter().map(|writer| scope.spawn(move || write(writer))).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    })
}
