//! A whole migration under load, phase by phase. The default demo runs this scenario, and tests run it on a smaller scale.

use std::{
    cell::Cell,
    time::{Duration, Instant},
};

use kedge_real_parts::{Properties, TestSite, ZooKeeperVersion};
use serde_json::{Value, json};

use super::{
    MigrationCluster, Status,
    Transition::{self, Finalize, Migrate, Rollback},
};
use crate::{
    SOON,
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    hooked::{Events, Hooked, show_event},
    load::{Library, Load},
    many_topics::{create_topics, set_broker_config},
    recorder::{PlainOutput, Recorder, scenario},
    report::figure_label,
};

/// How long one migration command may take to complete.
const ORDER_DEADLINE: Duration = Duration::from_secs(90);

/// Migrates, rolls back, migrates again, finalizes, stops ZooKeeper, undoes the finalization into a new ZooKeeper, and rolls back. In each
/// steady phase, every producer gets `records_per_phase` records acknowledged.
///
/// With a plan, `kedge migrate run` takes the steps up to the finalization. It has no undo, and the plan has the old ZooKeeper's address.
pub fn round_trip(
    recorder: &mut Recorder,
    subject: &mut MigrationCluster,
    plan: Option<&Hooked>,
    records_per_phase: usize,
) {
    recorder.steady_phase("ZooKeeper mode");
    recorder.steady(records_per_phase, SOON, "ZooKeeper mode");
    go(recorder, subject, plan, "forward", Migrate);
    recorder.steady_phase("dual-write");
    recorder.steady(records_per_phase, SOON, "state dual");
    compare(recorder, subject);
    go(recorder, subject, plan, "back", Rollback);
    recorder.steady_phase("ZooKeeper mode again");
    recorder.steady(records_per_phase, SOON, "ZooKeeper mode");
    go(recorder, subject, plan, "forward again", Migrate);
    recorder.steady_phase("dual-write again");
    recorder.steady(records_per_phase, SOON, "state dual");
    compare(recorder, subject);
    go(recorder, subject, plan, "finalize", Finalize);
    recorder.steady_phase("KRaft mode");
    recorder.steady(records_per_phase, SOON, "state final");
    recorder.phase("ZooKeeper stopped");
    subject.stop_zookeeper();
    recorder.steady(records_per_phase, SOON, "state final, ZooKeeper stopped");

    let connect = subject.replace_zookeeper();
    recorder.phase("undo into an empty ZooKeeper");
    let began = Instant::now();
    subject.undo(&connect);
    recorder.state("dual");
    recorder.figure("undo: seconds", seconds_since(began));
    recorder.steady(records_per_phase, SOON, "state dual");
    compare(recorder, subject);
    go(recorder, subject, None, "back again", Rollback);
    recorder.steady_phase("ZooKeeper mode on the new ZooKeeper");
    recorder.steady(records_per_phase, SOON, "ZooKeeper mode");
}

/// Runs [`round_trip`] on a small new cluster with Java and librdkafka clients, and asserts that the report has no violation.
pub fn small_round_trip(shape: Shape, version: ZooKeeperVersion) {
    const N_TOPICS: usize = 10;
    const PARTITIONS: usize = 5;
    const RATE: u32 = 100;
    const RECORDS_PER_PHASE: usize = 300;
    let site = &TestSite::new(&format!("migration_{version:?}")).unwrap();
    let builder = ClusterBuilder::new(site, Route::Separate, shape).zookeeper_version(version);
    let mut subject = builder.properties(&Properties::new().with("min.insync.replicas", 2)).prepare();
    let bootstrap = subject.cluster.bootstrap();
    let topics = create_topics(site, &bootstrap, "orders", N_TOPICS, PARTITIONS, shape.n_brokers);
    set_broker_config(site, &bootstrap, "log.retention.ms", "604800001");
    let mut load = Load::new(site, &bootstrap, &topics);
    load.add_producer(Library::Java, RATE);
    load.add_producer(Library::Librdkafka, RATE);
    load.add_group(Library::Java, "java-readers", 2);
    load.add_group(Library::Librdkafka, "librdkafka-readers", 2);
    load.wait_for_more(500, SOON);

    let mut recorder = Recorder::begin(site, load, &bootstrap, &subject.cluster.brokers, PlainOutput);
    round_trip(&mut recorder, &mut subject, None, RECORDS_PER_PHASE);
    let scenario = scenario(shape, N_TOPICS, PARTITIONS);
    let recorded = recorder.end(scenario, &subject.cluster_id, &bootstrap, &subject.cluster.brokers);
    assert_eq!(recorded.report.violations, Vec::<String>::new());
}

fn seconds_since(began: Instant) -> Value {
    json!((began.elapsed().as_secs_f64() * 10.0).round() / 10.0)
}

/// Runs one migration command, and records its progress until it is complete.
fn go(recorder: &mut Recorder, subject: &MigrationCluster, plan: Option<&Hooked>, phase: &str, transition: Transition) {
    recorder.phase(&figure_label(phase));
    let mut run = plan.map(|plan| run_up_to(recorder, plan, transition));
    let began = Instant::now();
    if run.is_none() {
        subject.order(transition.verb());
    }
    let last_line = Cell::new(None::<Instant>);
    let status = subject.wait_for_end_of(transition, ORDER_DEADLINE, |status| {
        recorder.state(status.state());
        while let Some(event) = run.as_mut().and_then(Events::try_next) {
            show_event(&event, |line| recorder.say(line));
        }
        if last_line.get().is_none_or(|at| at.elapsed() >= Duration::from_secs(1)) {
            last_line.set(Some(Instant::now()));
            recorder.progress(&progress_of(status));
        }
    });
    recorder.figure(&format!("{phase}: seconds"), seconds_since(began));
    if !status.document()["copy"].is_null() && transition == Migrate {
        recorder.figure(&format!("{phase}: copy"), status.document()["copy"].clone());
    }
    run.into_iter().flatten().for_each(|event| show_event(&event, |line| recorder.say(line)));
    // The effect on clients may come shortly after the state has changed, so the phase continues for a moment.
    recorder.steady(200, SOON, &progress_of(&status));
}

/// Starts a run, and follows it until its checks have passed and it executes `kedge migrate VERB`.
fn run_up_to(recorder: &Recorder, plan: &Hooked, transition: Transition) -> Events {
    let options = match transition {
        Migrate => "--until migrate",
        Rollback => "--back --until migrate",
        Finalize => "--approve finalize",
    };
    recorder.say(&format!("kedge migrate run {options}"));
    let command = format!("kedge migrate {} --execute", transition.verb());
    let mut events = plan.events(options);
    let mut shown = events.by_ref().inspect(|event| show_event(event, |line| recorder.say(line)));
    assert!(shown.any(|event| event["command"] == command), "the run has ended without {command}");
    events
}

fn progress_of(status: &Status) -> String {
    let (following, brokers) = status.brokers_following_quorum();
    let lag = status.mirror_lag().map_or(String::new(), |lag| format!(", ZooKeeper lag {lag}"));
    let waiting = if status.waiting().is_empty() { String::new() } else { format!(", waiting: {}", status.waiting()) };
    format!("state {}: {following} of {brokers} brokers follow the metadata log{lag}{waiting}", status.state())
}

fn compare(recorder: &mut Recorder, subject: &MigrationCluster) {
    let (exit_code, proof) = subject.verify();
    recorder.verified(exit_code, proof);
}
