//! What a run has recorded: the state of the oracle, the first problem, and the trace.

use std::{
    fmt::Display,
    panic::Location,
    path::Path,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    time::Duration,
};

use kedge_protocol::split_mix::mix;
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
    /// Where the nodes' files are. The trace leaves it out, because it differs from run to run.
    directory: Option<String>,
    poll_count: u64,
    /// A hash of when each task was polled, and of where it was spawned.
    schedule_hash: u64,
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
        let line = match &seen.directory {
            Some(directory) => line.replace(directory, "$SITE"),
            None => line,
        };
        seen.trace.push(line);
    }

    pub(crate) fn set_directory(&self, directory: &Path) {
        self.seen().directory = Some(directory.display().to_string());
    }

    /// A process polls a task that was spawned at this place.
    pub(crate) fn polls(&self, spawned_at: &Location<'_>) {
        let mut seen = self.seen();
        let parts = [seen.now.as_millis() as u64, spawned_at.line().into(), spawned_at.column().into()];
        seen.poll_count += 1;
        seen.schedule_hash = parts.into_iter().fold(seen.schedule_hash, |hash, part| mix(hash ^ part));
    }

    /// With this line, the traces of two runs differ if their tasks ran in another order, even if nothing came of it.
    pub(crate) fn tell_schedule(&self) {
        let Seen { poll_count, schedule_hash, .. } = *self.seen();
        self.tell(format_args!("{poll_count} polls of tasks, whose order has the hash {schedule_hash:016x}"));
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

    pub(crate) fn trace(&self) -> Vec<String> {
        self.seen().trace.clone()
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
