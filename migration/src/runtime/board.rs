//! What the runtime shows: the status, its timeline, and the times it measured.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use kedge_metadata_state::{BrokerId, Image, TimestampMs, sidecar::ForeignWrites};

use super::progress::{COPIED, Progress};
use crate::{
    codes,
    decide::{BrokerStatus, Driver, Fleet},
    guard_rails::MirrorLag,
    monitor::{Monitor, history_of},
    node_api::{CopyView, FaultsView, MigrationStatus, TimelineEntry},
    plural::counted,
    readiness::Problem,
    state::{CREATED_IN_KRAFT, DriverState, MigrationState, is_created_in_kraft, resumed},
};

/// Lines of the timeline that are kept.
const TIMELINE_MAX: usize = 500;
/// Version of the status document.
const SCHEMA_VERSION: u32 = 1;

/// See the module.
#[derive(Debug)]
pub(super) struct Board {
    pub(super) is_active: bool,
    state: DriverState,
    status: crate::decide::Status,
    since_ms: TimestampMs,
    fleet: Fleet,
    copy: Option<CopyView>,
    progress: Option<Progress>,
    pub(super) faults: FaultsView,
    staging_since: Option<TimestampMs>,
    claiming_since: Option<TimestampMs>,
    frozen_since: Option<TimestampMs>,
    timeline: VecDeque<TimelineEntry>,
    /// Of the current term, or else of the last one.
    pub(super) monitor: Monitor,
    /// Where the brokers that are known listen.
    pub(super) broker_addresses: Vec<String>,
}

impl Board {
    pub(super) fn new(driver: &Driver, now: TimestampMs) -> Board {
        Board {
            is_active: false,
            state: driver.state(),
            status: driver.status(),
            since_ms: now,
            fleet: Fleet::default(),
            copy: None,
            progress: None,
            faults: FaultsView::default(),
            staging_since: None,
            claiming_since: None,
            frozen_since: None,
            timeline: VecDeque::new(),
            monitor: Monitor::default(),
            broker_addresses: Vec::new(),
        }
    }

    /// A line of the timeline.
    pub(super) fn note(&mut self, text: impl Into<String>, now: TimestampMs) {
        let text = text.into();
        tracing::info!(state = %self.status.word, "[Migration] {text}");
        if self.timeline.len() == TIMELINE_MAX {
            self.timeline.pop_front();
        }
        self.timeline.push_back(TimelineEntry { at_ms: now, state: self.status.word.clone(), text });
    }

    /// Takes over what the driver says after an event.
    pub(super) fn follow(&mut self, driver: &Driver, before: DriverState, now: TimestampMs) {
        let status = driver.status();
        let (word_before, word) = (self.status.word.clone(), status.word.clone());
        self.state = driver.state();
        self.status = status;
        self.progress = Progress::next(self.progress, &self.status, &self.fleet, now);
        self.measure(before, driver.state(), now);
        if word != word_before {
            self.since_ms = now;
            let why = self.status.blocked.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ");
            let why = if why.is_empty() { String::new() } else { format!(": {why}") };
            self.note(format!("{word_before} -> {word}{why}"), now);
        }
    }

    fn measure(&mut self, before: DriverState, after: DriverState, now: TimestampMs) {
        use DriverState::{Committing, Dual, Seizing, Staging};
        if before == after {
            return;
        }
        match (before, after) {
            (_, Staging) => self.staging_since = self.staging_since.or(Some(now)),
            (_, Seizing) => {
                self.claiming_since = self.claiming_since.or(Some(now));
                self.copy = Some(CopyView::default());
            }
            (Committing, Dual) => {
                let (claiming_since, staging_since) = (self.claiming_since.take(), self.staging_since.take());
                let copy = self.copy.get_or_insert_default();
                copy.frozen_ms = claiming_since.map(|since| now - since);
                copy.total_ms = staging_since.or(claiming_since).map(|since| now - since);
                let frozen_ms = copy.frozen_ms.unwrap_or(0);
                let text = format!(
                    "copied {} and {}; metadata changes were paused for {frozen_ms} ms",
                    counted(copy.topics, "topics"),
                    counted(copy.partitions, "partitions")
                );
                self.note(text, now);
            }
            (_, state) if !matches!(state, DriverState::Starting | DriverState::Relisting | Committing) => {
                (self.claiming_since, self.staging_since) = (None, None);
            }
            _ => {}
        }
    }

    /// ZooKeeper was read under the claim.
    pub(super) fn relisted(&mut self, topics: usize, partitions: usize) {
        if let Some(copy) = self.copy.as_mut().filter(|copy| copy.frozen_ms.is_none()) {
            (copy.topics, copy.partitions) = (topics, partitions);
        }
    }

    /// The copy of this many records begins at this end offset of the metadata log.
    pub(super) fn copying(&mut self, records: usize, log_end_offset: i64, now: TimestampMs) {
        let last = log_end_offset.saturating_add(i64::try_from(records).unwrap_or(i64::MAX));
        let (first, present) = (log_end_offset, log_end_offset);
        self.progress = Some(Progress { what: COPIED, since: now, first, present, last });
    }

    pub(super) fn frozen(&mut self, now: TimestampMs) {
        self.frozen_since = Some(now);
        self.note("metadata changes are paused", now);
    }

    pub(super) fn thawed(&mut self, now: TimestampMs) {
        let frozen_ms = self.frozen_since.take().map_or(0, |since| now - since);
        self.note(format!("the pause of metadata changes ended after {frozen_ms} ms"), now);
    }

    /// Whether dual-write has reached this offset.
    pub(super) fn has_mirrored(&self, offset: i64) -> bool {
        self.status.mirrored_offset.is_some_and(|mirrored| mirrored >= offset)
    }

    /// The command for which ZooKeeper is compared while metadata changes are paused.
    pub(super) fn comparing_command(&self) -> &'static str {
        if self.state == DriverState::Proving { "rollback" } else { "finalize" }
    }

    pub(super) fn mirror_lag(&self) -> MirrorLag {
        let lag = self.status.mirror_lag.filter(|_| self.fleet.zookeeper_silence.is_none());
        lag.map_or(MirrorLag::Unknown, MirrorLag::Records)
    }

    pub(super) fn fleet(&mut self, fleet: &Fleet) {
        self.fleet = fleet.clone();
    }

    /// The brokers as they were last seen.
    pub(super) fn brokers(&self) -> BTreeMap<BrokerId, BrokerStatus> {
        self.fleet.brokers.clone()
    }

    /// The document; `node` says what only the process knows.
    pub(super) fn document(&self, node: NodeFacts) -> MigrationStatus {
        let word = if self.is_active { self.status.word.clone() } else { MigrationState::Zk };
        let progress = self.progress.filter(|_| self.is_active).map(|progress| match progress.what {
            COPIED => Progress { present: node.log_end_offset.clamp(progress.first, progress.last), ..progress },
            _ => progress,
        });
        let monitor = self.is_active.then_some(&self.monitor);
        MigrationStatus {
            schema_version: SCHEMA_VERSION,
            cluster_id: node.cluster_id,
            node_id: node.node_id,
            leader: node.leader,
            is_active: self.is_active,
            exit_code: word.exit_code(),
            state: word,
            is_created_in_kraft: self.status.is_created_in_kraft,
            since_ms: self.since_ms,
            generation: self.status.generation,
            waiting: self.status.waiting.clone(),
            blocked: self
                .status
                .blocked
                .iter()
                .chain(&foreign_write_problem(&self.status.foreign_writes))
                .map(Into::into)
                .collect(),
            given_up: self.status.given_up.as_ref().map(Into::into),
            rollback_pending: self.status.rollback_pending.clone(),
            foreign_writes: self.status.foreign_writes.clone(),
            mirror_lag: self.status.mirror_lag,
            zookeeper_silence: self.fleet.zookeeper_silence.clone().filter(|_| self.is_active),
            undo_zookeeper: self.status.undo_zookeeper.clone(),
            zk_controller_epoch: self.status.zk_controller_epoch,
            kraft_epoch: node.kraft_epoch,
            log_end_offset: node.log_end_offset,
            brokers: self.fleet.brokers.clone(),
            left_behind: self.status.left_behind.clone(),
            controllers: self.fleet.controllers.clone(),
            is_on_brokers: node.is_on_brokers,
            silent_controllers: if self.is_active { node.silent_voters } else { BTreeSet::new() },
            unregistered_controllers: self.fleet.unregistered_controllers.clone(),
            copy: self.copy.clone(),
            progress: progress.map(|progress| progress.view(node.now_ms)),
            faults: self.faults,
            timeline: self.timeline.iter().cloned().collect(),
            history: monitor.map(Monitor::history).cloned().unwrap_or_default(),
            monitoring: monitor.map(Monitor::settings).unwrap_or_default(),
            canary: monitor.and_then(Monitor::canary),
            partitions: monitor.and_then(Monitor::partitions),
            rollback_problems: monitor
                .and_then(Monitor::rollback_problems)
                .map(|it| it.iter().map(Into::into).collect()),
        }
    }
}

/// Shown until an operator has acknowledged it.
fn foreign_write_problem(writes: &ForeignWrites) -> Option<Problem> {
    let count = usize::try_from(writes.unacknowledged).unwrap_or(usize::MAX);
    // The document lists them beside it, with their times.
    (count > 0).then_some(Problem { code: codes::FOREIGN_WRITE, count, places: Vec::new() })
}

/// What the process knows beside the driver.
#[derive(Clone, Debug, Default)]
pub(super) struct NodeFacts {
    pub(super) cluster_id: String,
    pub(super) node_id: BrokerId,
    pub(super) leader: Option<(BrokerId, String)>,
    pub(super) kraft_epoch: i32,
    pub(super) log_end_offset: i64,
    pub(super) is_on_brokers: bool,
    pub(super) silent_voters: BTreeSet<BrokerId>,
    pub(super) now_ms: TimestampMs,
}

/// The status of a controller whose properties have no `zookeeper.metadata.migration.enable`: what the metadata log
/// says, and that this node runs no driver.
pub fn idle_status(image: &Image, node: IdleNode) -> MigrationStatus {
    let facts = image.sidecar.migration.clone();
    let state = resumed(image);
    let word = state.map_or(MigrationState::Zk, DriverState::word);
    let waiting = match word {
        MigrationState::Zk if is_created_in_kraft(image) => CREATED_IN_KRAFT,
        MigrationState::Zk => "zookeeper.metadata.migration.enable is not set on this controller",
        MigrationState::Final => "the migration is finalized, and the cluster runs in KRaft mode",
        _ => "zookeeper.metadata.migration.enable is not set on this controller, so the migration cannot continue",
    };
    let is_unfinished = !matches!(word, MigrationState::Zk | MigrationState::Prepared | MigrationState::Final);
    let problem = is_unfinished
        .then(|| Problem::new(codes::NO_MOVE_HERE, [format!("controller {}, in state {word}", node.node_id)]));
    let word = problem.as_ref().map_or(word, |problem| MigrationState::Blocked(problem.code.to_string()));
    MigrationStatus {
        schema_version: SCHEMA_VERSION,
        cluster_id: node.cluster_id,
        node_id: node.node_id,
        is_active: node.leader.as_ref().is_some_and(|(leader_id, _)| *leader_id == node.node_id),
        leader: node.leader,
        exit_code: word.exit_code(),
        state: word,
        is_created_in_kraft: is_created_in_kraft(image),
        since_ms: node.started_ms,
        generation: facts.as_ref().map_or(0, |facts| facts.generation),
        waiting: Some(waiting.to_owned()),
        blocked: problem.iter().map(Into::into).collect(),
        history: history_of(facts.as_ref()),
        monitoring: facts.as_ref().map(|facts| facts.monitoring).unwrap_or_default(),
        foreign_writes: facts.map_or_else(ForeignWrites::default, |facts| facts.foreign_writes),
        kraft_epoch: node.kraft_epoch,
        log_end_offset: node.log_end_offset,
        ..MigrationStatus::default()
    }
}

/// Who shows an [`idle_status`].
#[derive(Clone, Debug)]
pub struct IdleNode {
    /// The cluster.
    pub cluster_id: String,
    /// The node.
    pub node_id: BrokerId,
    /// The active controller and its address, if known.
    pub leader: Option<(BrokerId, String)>,
    /// Leader epoch of the quorum.
    pub kraft_epoch: i32,
    /// End of the metadata log.
    pub log_end_offset: i64,
    /// When its process started.
    pub started_ms: TimestampMs,
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{Dialect, MetadataVersion, image::ZkMigrationState, sidecar::MigrationPhase};

    use super::*;
    use crate::reconcile::tests::facts;

    fn node() -> IdleNode {
        IdleNode {
            cluster_id: String::new(),
            node_id: 1,
            leader: None,
            kraft_epoch: 1,
            log_end_offset: 9,
            started_ms: 77,
        }
    }

    #[test]
    fn a_cluster_created_in_kraft_mode_has_no_migration() {
        let mut image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
        image.features.metadata_version = None;
        assert!(!idle_status(&image, node()).is_created_in_kraft, "an empty log does not say yet");
        image.features.metadata_version = Some(MetadataVersion::LATEST);
        let status = idle_status(&image, node());
        assert!(status.is_created_in_kraft && status.blocked.is_empty());
        assert_eq!((status.waiting.as_deref(), status.exit_code, status.since_ms), (Some(CREATED_IN_KRAFT), 0, 77));
    }

    #[test]
    fn a_controller_without_the_migration_flag_blocks_an_unfinished_migration() {
        for (phase, state, word, exit_code) in [
            (MigrationPhase::Dual, ZkMigrationState::Migration, "blocked(KM702)", 11),
            (MigrationPhase::Final, ZkMigrationState::PostMigration, "final", 20),
        ] {
            let mut image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
            image.features.zk_migration_state = state;
            image.sidecar.migration = Some(facts(phase));
            image.features.metadata_version = Some(MetadataVersion::LATEST);
            let status = idle_status(&image, node());
            assert!(!status.is_created_in_kraft);
            assert_eq!((status.state.to_string().as_str(), status.exit_code, status.since_ms), (word, exit_code, 77));
        }
    }
}
