//! A whole migration under load, phase by phase. The default demo runs this scenario, and tests run it on a smaller scale.

use std::{
    cell::Cell,
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use super::{
    SOON,
    hooked::{Events, Hooked, show_event},
    migration::{MigrationCluster, Status},
    recorder::Recorder,
    report::figure_label,
};

/// How long one migration command may take to complete.
const ORDER_DEADLINE: Duration = Duration::from_secs(90);

/// Migrates, rolls back, migrates again, finalizes, stops ZooKeeper, undoes the finalization into a new ZooKeeper, and rolls back. In each
/// steady phase, every producer gets `records_per_phase` records acknowledged.
///
/// With a plan, `kedge migrate run` takes the steps up to the finalization. It has no undo, and the plan has the old ZooKeeper's address.
pub fn walk(recorder: &mut Recorder, subject: &mut MigrationCluster, plan: Option<&Hooked>, records_per_phase: usize) {
    recorder.steady_phase("ZooKeeper mode");
    recorder.steady(records_per_phase, SOON, "ZooKeeper mode");
    go(recorder, subject, plan, "forward", "start", &["dual"]);
    recorder.steady_phase("dual-write");
    recorder.steady(records_per_phase, SOON, "state dual");
    compare(recorder, subject);
    go(recorder, subject, plan, "back", "rollback", &["zk", "prepared"]);
    recorder.steady_phase("ZooKeeper mode again");
    recorder.steady(records_per_phase, SOON, "ZooKeeper mode");
    go(recorder, subject, plan, "forward again", "start", &["dual"]);
    recorder.steady_phase("dual-write again");
    recorder.steady(records_per_phase, SOON, "state dual");
    compare(recorder, subject);
    go(recorder, subject, plan, "finalize", "finalize", &["final"]);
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
    go(recorder, subject, None, "back again", "rollback", &["zk", "prepared"]);
    recorder.steady_phase("ZooKeeper mode on the new ZooKeeper");
    recorder.steady(records_per_phase, SOON, "ZooKeeper mode");
}

fn seconds_since(began: Instant) -> Value {
    json!((began.elapsed().as_secs_f64() * 10.0).round() / 10.0)
}

/// Runs one migration command, and records its progress until the state is one of `words`.
fn go(
    recorder: &mut Recorder,
    subject: &MigrationCluster,
    plan: Option<&Hooked>,
    phase: &str,
    verb: &str,
    words: &[&str],
) {
    recorder.phase(&figure_label(phase));
    let mut run = plan.map(|plan| run_up_to(recorder, plan, verb));
    let began = Instant::now();
    if run.is_none() {
        subject.order(verb);
    }
    let last_line = Cell::new(None::<Instant>);
    let status = subject.wait_for_state(words, ORDER_DEADLINE, |status| {
        recorder.state(status.state());
        while let Some(event) = run.as_mut().and_then(Events::try_next) {
            show_event(&event, |line| recorder.say(line));
        }
        if last_line.get().is_none_or(|at| at.elapsed() >= Duration::from_secs(1)) {
            last_line.set(Some(Instant::now()));
            recorder.progress(&progress_of(status));
        }
    });
    let status = match verb {
        "finalize" => status,
        _ => subject.wait_until_brokers_are(verb == "start", ORDER_DEADLINE),
    };
    recorder.figure(&format!("{phase}: seconds"), seconds_since(began));
    if !status.document()["copy"].is_null() && verb == "start" {
        recorder.figure(&format!("{phase}: copy"), status.document()["copy"].clone());
    }
    run.into_iter().flatten().for_each(|event| show_event(&event, |line| recorder.say(line)));
    // The effect on clients may come shortly after the state has changed, so the phase continues for a moment.
    recorder.steady(200, SOON, &progress_of(&status));
}

/// Starts a run, and follows it until its checks have passed and it executes `kedge migrate VERB`.
fn run_up_to(recorder: &Recorder, plan: &Hooked, verb: &str) -> Events {
    let options = match verb {
        "start" => "--until migrate",
        "rollback" => "--back --until migrate",
        _ => "--approve finalize",
    };
    recorder.say(&format!("kedge migrate run {options}"));
    let command = format!("kedge migrate {verb} --execute");
    let mut events = plan.events(options);
    let mut shown = events.by_ref().inspect(|event| show_event(event, |line| recorder.say(line)));
    assert!(shown.any(|event| event["command"] == command), "the run has ended without {command}");
    events
}

fn progress_of(status: &Status) -> String {
    let (on_the_log, brokers) = status.brokers_on_the_log();
    let lag = status.mirror_lag().map_or(String::new(), |lag| format!(", ZooKeeper lag {lag}"));
    let waiting = if status.waiting().is_empty() { String::new() } else { format!(", waiting: {}", status.waiting()) };
    format!("state {}: {on_the_log} of {brokers} brokers follow the metadata log{lag}{waiting}", status.state())
}

fn compare(recorder: &mut Recorder, subject: &MigrationCluster) {
    let (exit_code, proof) = subject.verify();
    recorder.verified(exit_code, proof);
}
