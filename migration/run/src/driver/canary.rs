//! The canary of a run. Unlike that of the active controller, it also sees the restarts before and after the migration.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use kedge_metadata_state::history::CanaryTotals;
use kedge_migration::canary::CanaryReport;
use kedge_net::{clock::SystemClock, connector::SharedConnector};
use parking_lot::Mutex;
use tokio::runtime::Runtime;

const START_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The latest report, with the totals since they were last taken.
pub(super) struct Canary(Arc<Mutex<CanaryReport>>);

impl Canary {
    /// It runs as long as the runtime.
    pub(super) fn start(runtime: &Runtime, brokers: Vec<String>, connector: SharedConnector) -> Canary {
        let latest: Arc<Mutex<CanaryReport>> = Arc::default();
        let canary = Canary(latest.clone());
        let on_report = move |mut report: CanaryReport| {
            let mut latest = latest.lock();
            report.totals.add(&latest.totals);
            *latest = report;
        };
        runtime.spawn(kedge_inspect::canary::run(
            move || Some(brokers.clone()),
            on_report,
            connector,
            Arc::new(SystemClock),
        ));
        canary
    }

    /// Waits for the first record. Returns the reason if none is acknowledged.
    pub(super) fn problem_at_start(&self) -> Option<String> {
        let began = Instant::now();
        while self.0.lock().totals.acknowledged == 0 {
            if began.elapsed() > START_TIMEOUT {
                return Some(self.0.lock().problem.clone().unwrap_or_else(|| "no broker has answered".to_owned()));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        None
    }

    pub(super) fn take_totals(&self) -> CanaryTotals {
        std::mem::take(&mut self.0.lock().totals)
    }
}
