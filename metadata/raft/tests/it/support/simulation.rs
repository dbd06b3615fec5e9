//! Runs a simulation from a seed, on one thread and a paused clock.

use std::{collections::BTreeMap, ops::Range, sync::Arc, thread};

use parking_lot::Mutex;
use tokio::{
    runtime::{Builder, RngSeed},
    time::Instant,
};

/// The seeds of a simulation: those in this environment variable, or a few.
fn seeds(variable: &str, short_count: u64) -> Range<u64> {
    let Ok(seeds) = std::env::var(variable) else {
        return if std::env::var_os("KEDGE_LONG").is_some() { 0..200 } else { 0..short_count };
    };
    let (first, end) = seeds.split_once("..").expect("a range such as 100..200");
    first.parse().unwrap()..end.parse().unwrap()
}

/// How often each kind of step of a simulation has succeeded.
pub type Counts = BTreeMap<&'static str, usize>;

/// Runs a simulation for each seed on a paused clock, and checks that each `expected` step succeeded in some run. The short form
/// has `short_count` seeds.
pub fn simulate(seeds_variable: &str, short_count: u64, expected: &[&str], run: impl AsyncFn(u64) -> Counts) {
    let mut totals = Counts::new();
    for seed in seeds(seeds_variable, short_count) {
        eprintln!("seed {seed}");
        let runtime = builder(seed).build().unwrap();
        for (what, count) in runtime.block_on(run(seed)) {
            *totals.entry(what).or_default() += count;
        }
    }
    eprintln!("{totals:?}");
    for what in expected {
        assert!(totals.get(*what) > Some(&0), "no {what} succeeded: {totals:?}");
    }
}

/// Runs each seed twice, and checks that the same tasks are polled in the same order, at the same times and with the same result.
pub fn replays(seeds_variable: &str, run: impl AsyncFn(u64) -> Counts + Sync) {
    let is_chosen = std::env::var_os(seeds_variable).is_some();
    for seed in if is_chosen { seeds(seeds_variable, 0) } else { 1..2 } {
        // At the same time, so that each run disturbs whatever the other shares with the test process.
        let [first, second] =
            thread::scope(|scope| [0, 1].map(|_| scope.spawn(|| trace(seed, &run))).map(|it| it.join().unwrap()));
        for (number, (first, second)) in first.iter().zip(&second).enumerate() {
            assert_eq!(first, second, "line {number} of seed {seed}");
        }
        assert_eq!(first.len(), second.len(), "seed {seed}");
    }
}

/// A line for each poll of a task, and one for the result.
fn trace(seed: u64, run: impl AsyncFn(u64) -> Counts) -> Vec<String> {
    let polls = Arc::new(Mutex::new(Vec::new()));
    let noted = polls.clone();
    let runtime = builder(seed)
        .on_before_task_poll(move |task| noted.lock().push((Instant::now(), task.spawned_at())))
        .build()
        .unwrap();
    let (began, counts) = runtime.block_on(async { (Instant::now(), run(seed).await) });
    let polls = std::mem::take(&mut *polls.lock());
    let lines = polls.into_iter().map(|(at, spawned_at)| format!("{:?} {spawned_at}", at - began));
    lines.chain([format!("{counts:?}")]).collect()
}

fn builder(seed: u64) -> Builder {
    let mut builder = Builder::new_current_thread();
    // The seed decides which branch a `select!` tries first, and in which order a `watch` channel wakes its receivers, in openraft too.
    builder.enable_time().start_paused(true).rng_seed(RngSeed::from_bytes(&seed.to_be_bytes()));
    builder
}
