//! What the active controller observes and records during its term: the history, the canary's reports and the guard rails. Pure.
//!
//! The driver knows nothing of this. The runtime passes each of its commits through [`Monitor::stamp`], so a change of state and
//! the entry that describes it are committed together. Measurements wait in memory for the next such commit.

use std::{collections::BTreeMap, sync::Arc};

use kedge_metadata_state::{
    Image, MonotonicTime, TimestampMs,
    history::{CanaryTotals, ClassProof, History, HistoryEntry, Issuer, Monitoring, Verification},
    image::ZkMigrationState,
    sidecar::{MigrationFacts, MigrationPhase},
};

use crate::{
    canary::{CanaryReport, CanaryView, Window},
    codes,
    decide::Command,
    guard_rails::{GuardRails, MirrorLag, Observation, PartitionHealth},
    readiness::Problem,
    reconcile::CanHold,
    rollback,
    verify::{Proof, Verdict},
};

/// Every commit of the migration's state repeats the history, so it must stay small.
const ENTRIES_MAX: usize = 100;
const VERIFICATIONS_MAX: usize = 10;
const TEXT_CHARS_MAX: usize = 200;
/// The shortest time between two commits that only save the history. Anybody who may run `verify` can cause them.
const SAVE_PAUSE_MS: i64 = 2_000;
/// How long the canary's ordinary measurements may wait for a commit.
const CANARY_SAVE_MS: i64 = 60_000;
/// How long the list of what a rollback would lose is reused.
const LOSSES_KEPT_MS: i64 = 10_000;

/// See the module.
#[derive(Clone, Debug, Default)]
pub(crate) struct Monitor {
    /// The migration's state as it was last committed.
    committed: Option<MigrationFacts>,
    /// The committed entries, and the latest of everything else.
    history: History,
    saved_at: MonotonicTime,
    window: Window,
    guard_rails: GuardRails,
    partitions: Option<PartitionHealth>,
    losses: Option<(MonotonicTime, Vec<String>)>,
    rollback_problems: Option<Vec<Problem>>,
    /// The images that comparisons found equal, until their hashes are computed.
    unhashed: Vec<(TimestampMs, Arc<Image>)>,
}

impl Monitor {
    /// For a term that begins with this image.
    pub(crate) fn new(image: &Image, now: MonotonicTime) -> Monitor {
        let committed = image.sidecar.migration.clone();
        Monitor { history: history_of(committed.as_ref()), committed, saved_at: now, ..Monitor::default() }
    }

    /// Takes over what was committed.
    pub(crate) fn follow(&mut self, image: &Image) {
        if self.committed != image.sidecar.migration {
            self.committed.clone_from(&image.sidecar.migration);
            let History { entries, dropped_entries, .. } = history_of(self.committed.as_ref());
            self.history.entries = entries;
            self.history.dropped_entries = dropped_entries;
        }
    }

    fn phase(&self) -> MigrationPhase {
        self.committed.as_ref().map_or(MigrationPhase::Prepared, |facts| facts.phase)
    }

    pub(crate) fn settings(&self) -> Monitoring {
        self.committed.as_ref().map(|facts| facts.monitoring).unwrap_or_default()
    }

    pub(crate) fn history(&self) -> &History {
        &self.history
    }

    pub(crate) fn partitions(&self) -> Option<PartitionHealth> {
        self.partitions
    }

    pub(crate) fn rollback_problems(&self) -> Option<&[Problem]> {
        self.rollback_problems.as_deref()
    }

    /// Puts the history into facts that are about to be committed for `command`, or for none.
    pub(crate) fn stamp(
        &mut self,
        facts: &mut MigrationFacts,
        command: Option<(&Command, &Issuer)>,
        at_ms: TimestampMs,
        now: MonotonicTime,
    ) {
        let mut history = self.history.clone();
        if command.is_some() || facts.phase != self.phase() {
            let issuer = |issuer: &Issuer| Issuer { principal: issuer.principal.as_deref().map(cut), ..issuer.clone() };
            let known_problem = self.committed.as_ref().and_then(|before| before.blocked.as_ref());
            history.entries.push(HistoryEntry {
                at_ms,
                generation: facts.generation,
                state: facts.phase,
                command: command.map(|(command, _)| cut(&command.to_string())),
                issuer: command.map(|(_, it)| issuer(it)),
                problem: facts.blocked.clone().filter(|code| Some(code) != known_problem),
            });
        }
        if history.entries.len() > ENTRIES_MAX {
            history.entries.remove(0);
            history.dropped_entries += 1;
        }
        facts.history = Some(Box::new(history));
        self.saved_at = now;
    }

    /// Whether something has waited long enough in memory to deserve a commit of its own.
    pub(crate) fn needs_saving(&self, now: MonotonicTime) -> bool {
        let Some(facts) = &self.committed else { return false };
        let saved = history_of(Some(facts));
        let faults = |history: &History| {
            let totals = CanaryTotals::sum(history.canary.values());
            (totals.lost, totals.duplicated)
        };
        let is_urgent = saved.verifications != self.history.verifications || faults(&saved) != faults(&self.history);
        saved != self.history && now - self.saved_at >= if is_urgent { SAVE_PAUSE_MS } else { CANARY_SAVE_MS }
    }

    /// Records a comparison.
    pub(crate) fn verified(&mut self, command: &str, proof: &Proof, now: TimestampMs) {
        self.add_verification(command, proof.verdict, proof.difference_count, proof.classes.clone(), now);
    }

    /// Records that ZooKeeper was equal to this image. The hashes follow with [`Self::hashed`].
    pub(crate) fn found_equal(&mut self, command: &str, image: Arc<Image>, now: TimestampMs) {
        self.add_verification(command, Verdict::Equal, 0, BTreeMap::new(), now);
        self.unhashed.push((now, image));
    }

    fn add_verification(
        &mut self,
        command: &str,
        verdict: Verdict,
        difference_count: usize,
        classes: BTreeMap<String, ClassProof>,
        at_ms: TimestampMs,
    ) {
        let entries_before = Some(self.history.entry_count());
        let verifications = &mut self.history.verifications;
        let command = command.to_owned();
        let verdict = verdict.to_string();
        verifications.push(Verification { at_ms, entries_before, command, verdict, difference_count, classes });
        if verifications.len() > VERIFICATIONS_MAX {
            verifications.remove(verification_to_drop(&verifications[..VERIFICATIONS_MAX]));
        }
    }

    /// The images whose hashes are missing, each with the time of its comparison.
    pub(crate) fn take_unhashed(&mut self) -> Vec<(TimestampMs, Arc<Image>)> {
        std::mem::take(&mut self.unhashed)
    }

    pub(crate) fn hashed(&mut self, at_ms: TimestampMs, classes: BTreeMap<String, ClassProof>) {
        let mut verifications = self.history.verifications.iter_mut();
        if let Some(verification) = verifications.find(|it| it.at_ms == at_ms && it.classes.is_empty()) {
            verification.classes = classes;
        }
    }

    /// The canary ends with the finalization, after which the controllers may lose their migration settings.
    pub(crate) fn wants_canary(&self) -> bool {
        self.settings().canary && self.phase() != MigrationPhase::Final
    }

    pub(crate) fn canary_reported(&mut self, report: CanaryReport, now: TimestampMs) {
        if report.totals != CanaryTotals::default() {
            let phase = self.phase();
            self.history.canary.entry(phase).or_default().add(&report.totals);
        }
        self.window.push(report, now);
    }

    pub(crate) fn canary(&self) -> Option<CanaryView> {
        self.wants_canary().then(|| self.window.view(CanaryTotals::sum(self.history.canary.values())))
    }

    /// Completes what the driver says about a rollback.
    pub(crate) fn check_rollback(
        &mut self,
        of_driver: Option<Vec<Problem>>,
        image: &Image,
        can_hold: CanHold,
        now: MonotonicTime,
    ) {
        self.rollback_problems = of_driver;
        let (Some(problems), MigrationPhase::Dual) = (&mut self.rollback_problems, phase_of(image)) else { return };
        self.losses.take_if(|(at, _)| now - *at >= LOSSES_KEPT_MS);
        // ZooKeeper can store every topic and partition.
        let find = || rollback::losses(&Image { topics: Default::default(), ..image.clone() }, can_hold);
        let (_, losses) = self.losses.get_or_insert_with(|| (now, find()));
        if !losses.is_empty() {
            problems.push(Problem::new(codes::WOULD_BE_LOST, losses.clone()));
        }
    }

    /// Looks at the cluster, and returns the reason if the migration must be put on hold now.
    pub(crate) fn check_health(&mut self, image: &Image, mirror_lag: MirrorLag, now: MonotonicTime) -> Option<String> {
        let facts = self.committed.as_ref()?;
        let is_in_control = image.features.zk_migration_state != ZkMigrationState::PreMigration;
        self.partitions = is_in_control.then(|| PartitionHealth::of(image, &facts.without_brokers));
        let lost = CanaryTotals::sum(self.history.canary.values()).lost;
        let seen = Observation {
            partitions: self.partitions,
            mirror_lag: (facts.phase == MigrationPhase::Dual).then_some(mirror_lag),
            new_losses: lost.saturating_sub(self.history.reported_losses),
        };
        let reason = self.guard_rails.check(&facts.monitoring, seen, now);
        // An operator's reason is not replaced. A loss stays unreported meanwhile, and so causes a hold after `resume`.
        let reason = reason.filter(|_| facts.holding.is_none() && facts.phase != MigrationPhase::Final)?;
        self.history.reported_losses = lost;
        Some(reason)
    }
}

fn phase_of(image: &Image) -> MigrationPhase {
    image.sidecar.migration.as_ref().map_or(MigrationPhase::Prepared, |facts| facts.phase)
}

/// The index of the comparison that makes room in a full history: the oldest `verify`, or else the oldest of all. A
/// daily `verify` must not push out the comparison of a rollback or a finalization.
fn verification_to_drop(verifications: &[Verification]) -> usize {
    verifications.iter().position(|it| it.command == "verify").unwrap_or(0)
}

/// The committed history; empty if there is none.
pub(crate) fn history_of(facts: Option<&MigrationFacts>) -> History {
    facts.and_then(|facts| facts.history.as_deref()).cloned().unwrap_or_default()
}

fn cut(text: &str) -> String {
    match text.char_indices().nth(TEXT_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{Dialect, MetadataVersion};

    use super::*;
    use crate::{reconcile::tests::facts, verify};

    fn at(elapsed_ms: i64) -> MonotonicTime {
        MonotonicTime::from_ms(elapsed_ms)
    }

    /// A monitor in the state `dual`, and the image that it follows.
    struct Term {
        monitor: Monitor,
        image: Image,
    }

    impl Term {
        fn new() -> Term {
            let mut image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
            let monitoring = Monitoring { canary: true, guard_rails: true, ..Monitoring::default() };
            image.features.zk_migration_state = ZkMigrationState::Migration;
            image.sidecar.migration = Some(MigrationFacts { monitoring, ..facts(MigrationPhase::Dual) });
            Term { monitor: Monitor::new(&image, at(0)), image }
        }

        fn commit(&mut self, command: Option<&Command>, now: TimestampMs, change: impl FnOnce(&mut MigrationFacts)) {
            let facts = self.image.sidecar.migration.as_mut().unwrap();
            change(facts);
            self.monitor.stamp(facts, command.zip(Some(&Issuer::default())), now, at(now));
            self.monitor.follow(&self.image);
        }

        fn lose(&mut self, lost: u64) {
            let totals = CanaryTotals { lost, ..CanaryTotals::default() };
            self.monitor.canary_reported(CanaryReport { totals, ..CanaryReport::default() }, 0);
        }

        fn check(&mut self) -> Option<String> {
            self.monitor.check_health(&self.image, MirrorLag::Records(0), at(0))
        }
    }

    #[test]
    fn a_verification_counts_the_entries_before_it_including_dropped_ones() {
        let mut term = Term::new();
        (0..ENTRIES_MAX + 2).for_each(|_| term.commit(Some(&Command::Resume), 0, |_| {}));
        term.monitor.found_equal("verify", Arc::new(term.image.clone()), 0);
        term.commit(Some(&Command::Resume), 0, |_| {});
        let stored = Monitor::new(&term.image, at(0)).history;
        assert_eq!(stored.verifications[0].entries_before, Some(ENTRIES_MAX as u64 + 2));
    }

    #[test]
    fn a_loss_causes_one_hold_even_after_an_operators_hold_and_a_failover() {
        let mut term = Term::new();
        term.commit(None, 0, |facts| facts.holding = Some("lunch".to_owned()));
        term.lose(2);
        assert_eq!(term.check(), None);
        term.commit(Some(&Command::Resume), 0, |facts| facts.holding = None);
        term.monitor = Monitor::new(&term.image, at(0));
        assert_eq!(term.check().as_deref(), Some("lost canary records: 2"));
        term.commit(None, 0, |_| {});
        term.monitor = Monitor::new(&term.image, at(0));
        assert_eq!(term.check(), None);
    }

    #[test]
    fn the_history_is_bounded() {
        let mut term = Term::new();
        term.monitor.found_equal("rollback", Arc::new(term.image.clone()), 0);
        let proof = verify::compare(&verify::summarize(&term.image), &term.image, false);
        let hold = Command::Hold { reason: "é".repeat(100_000) };
        for now in 0..150 {
            term.monitor.verified("verify", &proof, now);
            term.commit(Some(&hold), now, |_| {});
        }
        let history = term.monitor.history();
        assert_eq!((history.entries.len(), history.dropped_entries, history.entries[0].at_ms), (ENTRIES_MAX, 50, 50));
        assert_eq!((history.verifications.len(), &*history.verifications[0].command), (VERIFICATIONS_MAX, "rollback"));
        assert!(serde_json::to_string(history).unwrap().len() < 100_000);
    }

    #[test]
    fn faults_are_saved_soon_and_other_measurements_once_a_minute() {
        let mut term = Term::new();
        assert!(!term.monitor.needs_saving(at(CANARY_SAVE_MS)));
        let totals = CanaryTotals { acknowledged: 1, ..CanaryTotals::default() };
        term.monitor.canary_reported(CanaryReport { totals, ..CanaryReport::default() }, 0);
        assert!(!term.monitor.needs_saving(at(CANARY_SAVE_MS - 1)) && term.monitor.needs_saving(at(CANARY_SAVE_MS)));
        term.lose(1);
        assert!(term.monitor.needs_saving(at(SAVE_PAUSE_MS)));
        term.commit(None, SAVE_PAUSE_MS, |_| {});
        assert!(!term.monitor.needs_saving(at(i64::MAX)) && term.monitor.history().entries.is_empty());
    }
}
