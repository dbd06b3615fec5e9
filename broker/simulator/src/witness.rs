//! What a world has seen: the oracle, the first thing that was wrong, and the trace.

use std::{
    fmt::Display,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    time::Duration,
};

use parking_lot::{Mutex, MutexGuard};

use crate::oracle::{Checked, Oracle, Place};

#[derive(Default)]
pub(crate) struct Witness {
    seen: Mutex<Seen>,
    /// Clients begin nothing new.
    is_calm: AtomicBool,
    /// Clients that have something to finish.
    busy: AtomicUsize,
}

#[derive(Default)]
struct Seen {
    now: Duration,
    oracle: Oracle,
    problem: Option<String>,
    trace: Vec<String>,
    /// Acknowledged under acks=all since the last look: partition, last offset.
    acknowledged: Vec<(Place, i64)>,
}

impl Witness {
    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock()
    }

    pub(crate) fn set_time(&self, now: Duration) {
        self.seen().now = now;
    }

    pub(crate) fn now(&self) -> Duration {
        self.seen().now
    }

    pub(crate) fn tell(&self, line: impl Display) {
        let mut seen = self.seen();
        let line = format!("{:6} {line}", seen.now.as_millis());
        seen.trace.push(line);
    }

    /// Reports to the oracle.
    pub(crate) fn report<R>(&self, report: impl FnOnce(&mut Oracle) -> R) -> R {
        report(&mut self.seen().oracle)
    }

    /// Reports what the oracle may object to.
    pub(crate) fn check(&self, report: impl FnOnce(&mut Oracle) -> Checked) {
        let checked = self.report(report);
        if let Err(problem) = checked {
            self.fail(problem);
        }
    }

    pub(crate) fn fail(&self, problem: String) {
        self.seen().problem.get_or_insert(problem);
    }

    pub(crate) fn acknowledged(&self, place: Place, last_offset: i64) {
        self.seen().acknowledged.push((place, last_offset));
    }

    pub(crate) fn take_acknowledged(&self) -> Vec<(Place, i64)> {
        std::mem::take(&mut self.seen().acknowledged)
    }

    /// The first problem, if there was one.
    pub(crate) fn verdict(&self) -> Checked {
        self.seen().problem.clone().map_or(Ok(()), Err)
    }

    pub(crate) fn take_trace(&self) -> Vec<String> {
        std::mem::take(&mut self.seen().trace)
    }

    pub(crate) fn calm_down(&self) {
        self.is_calm.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_calm(&self) -> bool {
        self.is_calm.load(Ordering::Relaxed)
    }

    pub(crate) fn begins(&self) {
        self.busy.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn ends(&self) {
        self.busy.fetch_sub(1, Ordering::Relaxed);
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.busy.load(Ordering::Relaxed) == 0
    }
}
