//! How many requests one connection gets through with acks=all, if each has a single record.

use std::time::{Duration, Instant};

use kedge_harness::{
    SOON,
    benchmark::{Figure, System},
    combined_configs,
    partitions::{PRODUCE_VERSION, Producer, Topics, all_written},
    topics::wait_for_full_isr,
};
use kedge_protocol::messages::ProduceRequest;
use kedge_real_parts::Properties;

use super::{Case, Measure, Subject, Turn};
use crate::{connection::Connection, distance};

pub(crate) const NEAR: Case = Case { name: "pipelined", rounds: 3, systems: System::ALL, measure: Measure::Warm(near) };
pub(crate) const APART: Case =
    Case { name: "pipelined-apart", rounds: 3, systems: System::ALL, measure: Measure::Warm(apart) };

/// Between brokers, as between the zones of a cloud region.
const ROUND_TRIP: Duration = Duration::from_millis(2);
/// The most that a producer may have in flight for one partition if it is idempotent.
const IN_FLIGHT_PER_PARTITION: usize = 5;
/// The connection writes to this many partitions in turn, all led by one broker.
const PARTITIONS: [i32; 2] = [1, 10];
/// A JVM compiles a method after thousands of calls, however long they take. Apart, its speed matters less than the round trip.
const WARM_UP_REQUESTS_NEAR: usize = 150_000;
const WARM_UP_REQUESTS_APART: usize = 50_000;
const MEASURED: Duration = Duration::from_secs(5);

fn near(subject: Subject) -> Turn {
    begin(subject, None, WARM_UP_REQUESTS_NEAR)
}

fn apart(subject: Subject) -> Turn {
    begin(subject, Some(ROUND_TRIP), WARM_UP_REQUESTS_APART)
}

fn begin(subject: Subject, round_trip: Option<Duration>, warm_up: usize) -> Turn {
    let mut configs = combined_configs(&subject.site, &Properties::new().with("min.insync.replicas", 2));
    if let Some(round_trip) = round_trip {
        configs = configs.into_iter().map(|config| distance::set_apart(&subject.site, config, round_trip)).collect();
    }
    let nodes = subject.start(configs);
    let leader = nodes[0].bootstrap();
    let topics = Topics::new(1, PARTITIONS[1]);
    topics.create_on(&leader, |_| vec![1, 2, 3]);
    wait_for_full_isr(&leader, &topics.names[0], SOON);
    topics.wait_until_usable(&leader);
    let mut warm_up_requests = 0.0;
    while warm_up_requests < subject.part_of(warm_up) as f64 {
        warm_up_requests += requests_per_second(&leader, &topics.names[0], PARTITIONS[1]) * MEASURED.as_secs_f64();
    }
    let place = round_trip.map_or("on loopback".to_owned(), |it| format!("{} ms between brokers", it.as_millis()));
    Box::new(move || {
        // The site has the nodes' directories.
        let _site = &subject.site;
        let figure = |partitions: i32| {
            let rate = requests_per_second(&nodes[0].bootstrap(), &topics.names[0], partitions);
            let in_flight = partitions as usize * IN_FLIGHT_PER_PARTITION;
            Figure::more(
                format!("acks=all requests per second on one connection, {place}, {in_flight} in flight"),
                rate,
            )
        };
        PARTITIONS.map(figure).into()
    })
}

fn requests_per_second(leader: &str, topic: &str, partitions: i32) -> f64 {
    let mut producer = Producer::new(leader);
    let mut connection = Connection::open(leader);
    let mut sent_count = 0;
    let mut send = |connection: &mut Connection| {
        producer.sequence = sent_count / partitions;
        connection.send(PRODUCE_VERSION, &producer.request(topic, &[sent_count % partitions]));
        sent_count += 1;
    };
    let receive = |connection: &mut Connection| all_written(&connection.receive::<ProduceRequest>(PRODUCE_VERSION));
    let in_flight = partitions as usize * IN_FLIGHT_PER_PARTITION;
    let began = Instant::now();
    (0..in_flight).for_each(|_| send(&mut connection));
    while began.elapsed() < MEASURED {
        receive(&mut connection).unwrap();
        send(&mut connection);
    }
    (0..in_flight).for_each(|_| receive(&mut connection).unwrap());
    f64::from(sent_count) / began.elapsed().as_secs_f64()
}
