//! The canary of a run. Unlike that of the active controller, it also sees the restarts before and after the migration.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use kedge_metadata_state::history::CanaryTotals;
use kedge_migration::canary::CanaryReport;
use kedge_net::{clock::SystemClock, connector::SharedConnector};
use parking_lot::Mutex;
use tokio::{runtime::Runtime, task::AbortHandle};

const START_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// It runs until it is dropped.
pub(super) struct Canary {
    /// With the totals since they were last taken.
    latest: Arc<Mutex<CanaryReport>>,
    task: AbortHandle,
}

impl Drop for Canary {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Canary {
    pub(super) fn start(runtime: &Runtime, brokers: Vec<String>, connector: SharedConnector) -> Canary {
        let latest: Arc<Mutex<CanaryReport>> = Arc::default();
        let shared = latest.clone();
        let on_report = move |mut report: CanaryReport| {
            let mut latest = shared.lock();
            report.totals.add(&latest.totals);
            *latest = report;
        };
        let task = runtime.spawn(kedge_inspect::canary::run(
            move || Some(brokers.clone()),
            on_report,
            connector,
            Arc::new(SystemClock),
        ));
        Canary { latest, task: task.abort_handle() }
    }

    /// Waits for the first record. Returns the reason if none is acknowledged.
    pub(super) fn problem_at_start(&self) -> Option<String> {
        let began = Instant::now();
        while self.latest.lock().totals.acknowledged == 0 {
            if began.elapsed() > START_TIMEOUT {
                return Some(self.latest.lock().problem.clone().unwrap_or_else(|| "no broker has answered".to_owned()));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        None
    }

    pub(super) fn problem(&self) -> Option<String> {
        self.latest.lock().problem.clone()
    }

    pub(super) fn totals(&self) -> CanaryTotals {
        self.latest.lock().totals.clone()
    }

    pub(super) fn take_totals(&self) -> CanaryTotals {
        std::mem::take(&mut self.latest.lock().totals)
    }
}
