//! The progress of the migration's current step, its rate, and the time that remains. Pure.

use kedge_metadata_state::TimestampMs;

use crate::{
    decide::{Fleet, Status},
    node_api::ProgressView,
    state::MigrationState,
};

/// What is counted while the copy is written.
pub(super) const COPIED: &str = "records copied";

/// Something that is counted from where it began to its end. Both may be offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Progress {
    pub(super) what: &'static str,
    pub(super) since: TimestampMs,
    pub(super) first: i64,
    pub(super) present: i64,
    pub(super) last: i64,
}

impl Progress {
    /// What there is to count after an event; `before` is what was counted until then.
    pub(super) fn next(before: Option<Progress>, status: &Status, fleet: &Fleet, now: TimestampMs) -> Option<Progress> {
        let counted = |what, first, present, last| {
            let before = before.filter(|before| before.what == what);
            let (since, first) = before.map_or((now, first), |before| (before.since, before.first));
            Some(Progress { what, since, first, present, last })
        };
        let count = |number: usize| i64::try_from(number).unwrap_or(i64::MAX);
        let (on_the_log, brokers) = status.brokers_switched;
        match (&status.word, status.mirrored_offset, status.mirror_lag) {
            (MigrationState::Joining, ..) => {
                let ready = fleet.brokers.values().filter(|broker| broker.lacks().is_none()).count();
                counted("brokers ready", 0, count(ready), count(brokers))
            }
            // The end of the metadata log shows the progress of the copy.
            (MigrationState::Copying, ..) => before.filter(|before| before.what == COPIED),
            (MigrationState::Dual | MigrationState::RollingBack, Some(mirrored), Some(lag)) if lag > 0 => {
                counted("records written to ZooKeeper", mirrored, mirrored, mirrored + lag)
            }
            (MigrationState::Dual, ..) if on_the_log < brokers => {
                counted("brokers switched to the metadata log", 0, count(on_the_log), count(brokers))
            }
            _ => None,
        }
    }

    pub(super) fn view(&self, now: TimestampMs) -> ProgressView {
        let (done, total) = (self.present - self.first, self.last - self.first);
        let elapsed_ms = (now - self.since).max(1);
        let is_moving = done > 0 && done < total;
        ProgressView {
            what: self.what.to_owned(),
            done,
            total,
            per_second: is_moving.then(|| done.saturating_mul(1000) / elapsed_ms).filter(|rate| *rate > 0),
            eta_ms: is_moving.then(|| (total - done).saturating_mul(elapsed_ms) / done),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_and_an_end_need_something_done() {
        let mut progress = Progress { what: COPIED, since: 1_000, first: 500, present: 500, last: 1_500 };
        let view = progress.view(2_000);
        assert_eq!((view.done, view.total, view.per_second, view.eta_ms), (0, 1_000, None, None));
        progress.present = 750;
        let view = progress.view(1_500);
        assert_eq!((view.done, view.total, view.per_second, view.eta_ms), (250, 1_000, Some(500), Some(1_500)));
        progress.present = 1_500;
        assert_eq!(progress.view(1_500).eta_ms, None);
    }
}
