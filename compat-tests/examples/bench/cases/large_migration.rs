//! The migration of many partitions to a quorum, and its rollback, under load: how long it takes, how long metadata cannot be
//! changed, and the worst that it does to a producer. The same cluster then times a backup and a recovery of its quorum.

use std::{
    sync::mpsc::{self, Receiver, TryRecvError},
    time::{Duration, Instant},
};

use kedge_harness::{
    Kedge,
    benchmark::{Figure, System, grouped},
    cluster::Shape,
    load::{Library, Load},
    migration::{MigrationCluster, Transition},
    node_calls::{self, ASK_TIMEOUT},
    partitions::{Producer, TIMEOUT, Topics, poll, seconds},
    recorder::now_ms,
};
use kedge_real_parts::{Properties, TestSite};

use super::{Case, Measure, Subject};
use crate::{
    changes::{set_retention, validate_topic},
    lost_quorum,
    nodes::wait_for_controller,
};

pub(crate) const CASE: Case =
    Case { name: "large-move", rounds: 3, systems: System::ONLY_KEDGE, measure: Measure::Anew(measure) };

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
/// More than these have one replica each.
const PARTITIONS: usize = 10_000;
pub(super) const RECORDS_PER_SECOND: u32 = 200;
/// Before the migration, and after each transition.
const WARM_UP: usize = 1_000;
const STEADY_RECORDS: usize = 400;
/// Between two changes of a config.
const PAUSE: Duration = Duration::from_millis(20);

/// A cluster that is ready to migrate, and the address of its active controller.
pub(super) fn prepare(site: &TestSite) -> (MigrationCluster, String) {
    // Kafka's own values, where the clusters of tests have others.
    let defaults = Properties::new()
        .with("zookeeper.session.timeout.ms", 18_000)
        .with("broker.session.timeout.ms", 9_000)
        .with("leader.imbalance.check.interval.seconds", 300)
        .with("leader.imbalance.per.broker.percentage", 10);
    let moving = MigrationCluster::prepare(site, SHAPE, &defaults);
    let controller = wait_for_controller(&moving.cluster.brokers[0].bootstrap(), SHAPE.n_brokers);
    (moving, controller)
}

fn measure(subject: &Subject) -> Vec<Figure> {
    let (mut moving, controller) = prepare(&subject.site);
    let (topics, loaded) = (Topics::with_partitions(subject.part_of(PARTITIONS)), Topics::named("load", 1, 6));
    let is_replicated = topics.n_partitions() <= PARTITIONS;
    loaded.create(&controller, 3);
    topics.create(&controller, if is_replicated { 3 } else { 1 });
    topics.wait_until_usable(&controller);
    if is_replicated {
        // Followers that have a record of each partition are done with making it.
        topics.write_to_each(&controller, &mut Producer::new(&controller));
    }
    let mut load = Load::new(&subject.site, &moving.cluster.bootstrap(), &loaded.names);
    load.add_producer(Library::Java, RECORDS_PER_SECOND);
    load.wait_for_more(WARM_UP, TIMEOUT);
    wait_for_end_of(&moving, Transition::Rollback);

    let names = [
        format!("{} partitions on three brokers: from `migrate start` to `dual`, s", grouped(topics.n_partitions())),
        "the whole rollback, s".to_owned(),
    ];
    let transitions = [Transition::Migrate, Transition::Rollback].into_iter().zip(names);
    let mut figures: Vec<Figure> =
        transitions.flat_map(|(transition, name)| go(&moving, &mut load, &topics.names[0], transition, name)).collect();
    let migration_seconds = figures[0].value;
    moving.order(Transition::Migrate.verb());
    wait_for_end_of(&moving, Transition::Migrate);
    let all_topics = [topics.names.as_slice(), loaded.names.as_slice()].concat();
    figures.extend(lost_quorum::measure(&mut moving, &all_topics, migration_seconds));
    load.wait_for_more(STEADY_RECORDS, TIMEOUT);
    load.stop_producers(TIMEOUT);
    figures
}

fn go(moving: &MigrationCluster, load: &mut Load, topic: &str, transition: Transition, name: String) -> [Figure; 3] {
    let brokers: Vec<String> = moving.cluster.brokers.iter().map(Kedge::bootstrap).collect();
    let since_ms = now_ms();
    std::thread::scope(|scope| {
        let (going, until) = mpsc::channel();
        let watch = scope.spawn(move || longest_freeze(&brokers, topic, &until));
        let took = seconds(|| {
            moving.order(transition.verb());
            wait_for_end_of(moving, transition);
        });
        load.wait_for_more(STEADY_RECORDS, TIMEOUT);
        drop(going);
        [
            Figure::less(name, took),
            Figure::less("metadata changes paused meanwhile, s", watch.join().unwrap().as_secs_f64()),
            Figure::less("maximum produce latency meanwhile, ms", load.slowest_ms_since(since_ms) as f64),
        ]
    })
}

/// Unlike [`MigrationCluster::wait_for_end_of`], it starts no process, which would add to the time.
pub(super) fn wait_for_end_of(moving: &MigrationCluster, transition: Transition) {
    let (state, authority) = (transition.target(), transition.authority());
    let controllers: Vec<String> = moving.cluster.controllers.iter().map(|it| it.address_of("CONTROLLER")).collect();
    poll(state, || {
        let (_, status) = node_calls::active_status(&controllers)?;
        if status["state"] == state {
            Ok(())
        } else {
            Err(format!("{} waits for {}", status["state"], status["waiting"]))
        }
    });
    for broker in &moving.cluster.brokers {
        poll(authority, || {
            let described = node_calls::describe(&broker.bootstrap())?;
            if described["authority"] == authority { Ok(()) } else { Err(described.to_string()) }
        });
    }
}

/// Changes a config of the topic and has a topic validated, again and again until the sender is gone: the longest that both took, with
/// their retries. On ZooKeeper any broker does the first, and only the controller the second.
fn longest_freeze(brokers: &[String], topic: &str, until: &Receiver<()>) -> Duration {
    let mut brokers = brokers.iter().cycle();
    let names = [topic.to_owned()];
    let mut longest = Duration::ZERO;
    while until.try_recv() == Err(TryRecvError::Empty) {
        let began = Instant::now();
        poll("a change of a config", || {
            set_retention(brokers.next().expect("there are brokers"), &names, now_ms(), ASK_TIMEOUT)
        });
        poll("a decision", || validate_topic(brokers.next().expect("there are brokers"), "next", ASK_TIMEOUT));
        longest = longest.max(began.elapsed());
        std::thread::sleep(PAUSE);
    }
    longest
}
