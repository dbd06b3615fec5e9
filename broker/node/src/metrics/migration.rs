//! The migration's metrics, as one controller sees them. A state has the same name here as in the commands, the log and the report.

use kedge_metadata_state::{TimestampMs, history::CanaryTotals};

use super::{Page, families::*};

/// What `/metrics` says about a migration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MigrationView {
    /// The word, without what stands in brackets behind it.
    pub state: String,
    /// Which attempt, 0 before the first.
    pub generation: u32,
    /// By how many offsets ZooKeeper is behind the metadata log. None if that is not known, or if there is no dual-write.
    pub mirror_lag: Option<i64>,
    /// Brokers that take part.
    pub brokers: usize,
    /// Those whose metadata comes from the log.
    pub brokers_on_log: usize,
    /// External writes to ZooKeeper: all that were found, and those that nobody has acknowledged.
    pub foreign_writes: (u64, u64),
    /// How long the controller was frozen for the last copy, ms.
    pub copy_frozen_ms: Option<i64>,
    /// Failed actions of the migration: on ZooKeeper, and on the metadata log.
    pub faults: (u64, u64),
    /// This is the active controller. The remaining fields are shown only then.
    pub is_active: bool,
    /// The guard rails are enabled.
    pub has_guard_rails: bool,
    /// Whether a rollback would be accepted; none if there is nothing to roll back.
    pub can_roll_back: Option<bool>,
    /// When ZooKeeper was last compared with the quorum, and whether they differed.
    pub last_verification: Option<(TimestampMs, bool)>,
    /// None unless the canary is running.
    pub canary: Option<CanaryFigures>,
}

/// What `/metrics` says of the canary.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CanaryFigures {
    /// The partitions that it writes to.
    pub partitions: usize,
    /// Those whose last request failed.
    pub failing_partitions: usize,
    /// Since it was first enabled.
    pub totals: CanaryTotals,
    /// In the last minute.
    pub recent: CanaryTotals,
}

/// Prints the migration's gauges. What is not known has no series.
pub fn collect_migration(view: &MigrationView, page: &mut Page) {
    page.put(&MOVE_STATE, &[&view.state], 1.0);
    page.put(&MOVE_GENERATION, &[], f64::from(view.generation));
    page.put(&MOVE_BROKERS, &[], view.brokers as f64);
    page.put(&MOVE_BROKERS_ON_LOG, &[], view.brokers_on_log as f64);
    let (found, unacknowledged) = view.foreign_writes;
    page.count(&FOREIGN_WRITES, &[], found);
    page.count(&FOREIGN_WRITES_NEW, &[], unacknowledged);
    for (side, faults) in [("zookeeper", view.faults.0), ("quorum", view.faults.1)] {
        page.count(&MOVE_FAULTS, &[side], faults);
    }
    if let Some(lag) = view.mirror_lag {
        page.put(&MIRROR_LAG, &[], lag as f64);
        page.put(&ZK_WRITE_BEHIND_LAG, &[], lag as f64);
    }
    if let Some(frozen_ms) = view.copy_frozen_ms {
        page.put(&COPY_FROZEN, &[], frozen_ms as f64 / 1000.0);
    }
    page.count(&MOVE_ACTIVE, &[], view.is_active.into());
    if !view.is_active {
        return;
    }
    page.count(&GUARD_RAILS, &[], view.has_guard_rails.into());
    if let Some(can_roll_back) = view.can_roll_back {
        page.count(&ROLLBACK_POSSIBLE, &[], can_roll_back.into());
    }
    if let Some((at_ms, is_different)) = view.last_verification {
        page.put(&VERIFY_TIME, &[], at_ms as f64 / 1000.0);
        page.count(&VERIFY_DIFFERENT, &[], is_different.into());
    }
    if let Some(canary) = &view.canary {
        collect_canary(canary, page);
    }
}

fn collect_canary(canary: &CanaryFigures, page: &mut Page) {
    let seconds = |ms: u64| ms as f64 / 1000.0;
    page.put(&CANARY_PARTITIONS, &[], canary.partitions as f64);
    page.put(&CANARY_FAILING_PARTITIONS, &[], canary.failing_partitions as f64);
    page.count(&CANARY_ACKNOWLEDGED, &[], canary.totals.acknowledged);
    page.count(&CANARY_READ, &[], canary.totals.read);
    page.count(&CANARY_LOST, &[], canary.totals.lost);
    page.count(&CANARY_DUPLICATED, &[], canary.totals.duplicated);
    page.put(&CANARY_GAP, &[], seconds(canary.recent.longest_gap_ms));
    for (quantile, percent) in [("0.5", 50), ("0.99", 99), ("1", 100)] {
        if let Some(latency_ms) = canary.recent.percentile_ms(percent) {
            page.put(&CANARY_LATENCY, &[quantile], seconds(latency_ms));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_not_known_has_no_series() {
        let mut view = MigrationView {
            state: "dual".to_owned(),
            generation: 2,
            foreign_writes: (5, 2),
            faults: (3, 0),
            ..MigrationView::default()
        };
        let mut page = Page::default();
        collect_migration(&view, &mut page);
        let text = page.to_text();
        assert!(text.contains("kedge_migration_state{state=\"dual\"} 1\n") && !text.contains("lag"), "{text}");
        assert!(text.contains("kedge_migration_foreign_writes_total 5\n"), "{text}");
        assert!(text.contains("kedge_migration_foreign_writes_unacknowledged 2\n"), "{text}");
        assert!(text.contains("kedge_migration_faults_total{side=\"zookeeper\"} 3\n"), "{text}");
        view.mirror_lag = Some(3);
        let mut page = Page::default();
        collect_migration(&view, &mut page);
        assert!(page.to_text().contains("zkwritebehindlag 3\n"), "{}", page.to_text());
    }
}
