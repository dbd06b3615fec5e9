//! What ZooKeeper and the metadata log hold, and the invariants that every change of either has to keep.

use std::{collections::BTreeSet, sync::Arc};

use kedge_metadata_state::{BrokerId, Dialect, Image, TopicId, TopicIdPartition, image::ZkMigrationState};
use kedge_metadata_store::{ControllerZnode, membership::is_log_authoritative};
use kedge_migration::state::MigrationState;
use kedge_model_check::invariants;
use kedge_zookeeper::{
    tree::{Tree, read_controller, read_image},
    znodes,
};

use super::{Checked, Cluster, Problem, partition_name};

/// Both stores as they were last read.
pub(super) struct Stores {
    zxid: i64,
    pub(super) znodes: Tree,
    /// The metadata in ZooKeeper.
    pub(super) zookeeper: Arc<Image>,
    pub(super) controller: ControllerZnode,
    /// `/controller_epoch`, or 0 without it.
    pub(super) controller_epoch: i32,
    /// The highest controller epoch in any `state` znode.
    highest_stamp: i32,
    /// The highest high watermark that any voter has had.
    pub(super) high_watermark: i64,
    /// The metadata that the quorum has committed up to there.
    pub(super) log: Arc<Image>,
}

impl Stores {
    pub(super) fn new() -> Stores {
        let empty = Arc::new(Image::empty(Dialect::ZOOKEEPER));
        Stores {
            zxid: 0,
            znodes: Tree::new(),
            zookeeper: empty.clone(),
            controller: ControllerZnode::default(),
            controller_epoch: 0,
            highest_stamp: -1,
            high_watermark: 0,
            log: empty,
        }
    }

    pub(super) fn migration_state(&self) -> ZkMigrationState {
        self.log.features.zk_migration_state
    }

    pub(super) fn is_log_authoritative(&self) -> bool {
        is_log_authoritative(self.migration_state())
    }

    pub(super) fn authoritative_image(&self) -> &Arc<Image> {
        if self.is_log_authoritative() { &self.log } else { &self.zookeeper }
    }

    /// The quorum holds `/controller`, but its log is not authoritative, so no controller may change anything.
    fn is_between_controllers(&self) -> bool {
        self.controller.kraft_controller_epoch >= 0 && !self.is_log_authoritative()
    }
}

/// What the invariants remember of the run.
#[derive(Default)]
pub(super) struct History {
    /// The highest controller epoch that a broker has had, in any ZooKeeper.
    highest_broker_controller_epoch: i32,
    deleted_topics: BTreeSet<TopicId>,
    /// The zxid and the high watermark at which the active controller last reported no lag, and whether the stores were compared.
    without_lag: Option<((i64, i64), bool)>,
    /// The metadata that the quorum had when the migration was last finalized.
    pub(super) finalized: Option<Arc<Image>>,
    /// A script has written to ZooKeeper behind the quorum's back, so the stores may differ.
    pub(super) has_external_writes: bool,
}

/// A Kedge broker whose process was killed. It counts as having lost the ends of its logs.
pub(super) struct UncleanStop {
    /// ZooKeeper's zxid at that time. A znode that was created later belongs to a new process.
    zxid: i64,
    /// A new process has finished starting.
    has_started: bool,
    /// The partitions whose ISR it has shared with other brokers ever since.
    partitions: BTreeSet<TopicIdPartition>,
}

impl Cluster {
    /// Reads both stores, and checks the invariants if either has changed. It is called after the controllers have run and again
    /// after the brokers have, so a change of authority is seen before the new controller can commit anything.
    pub(super) fn observe_stores(&mut self) -> Checked {
        let before = self.stores.authoritative_image().clone();
        let (state_before, was_between_controllers) =
            (self.stores.migration_state(), self.stores.is_between_controllers());
        let controller_epoch_before = self.stores.controller_epoch;
        let has_changed = [self.read_zookeeper(), self.read_log()].contains(&true);
        if has_changed {
            self.check_controller(controller_epoch_before)?;
            self.check_writers()?;
            let has_new_authority = is_log_authoritative(state_before) != self.stores.is_log_authoritative();
            // A single voter commits without a message, so it can take over and make a decision in one step.
            let must_be_same = was_between_controllers && self.stores.is_between_controllers()
                || has_new_authority && self.layout.voters.len() > 1;
            self.check_metadata(&before, must_be_same)?;
        }
        if self.stores.migration_state() == ZkMigrationState::PostMigration
            && state_before != ZkMigrationState::PostMigration
        {
            self.history.finalized = Some(self.stores.log.clone());
        }
        self.check_unclean_stops()
    }

    /// Returns whether anything has changed.
    pub(super) fn read_zookeeper(&mut self) -> bool {
        let zxid = self.ensemble.model().zxid();
        if std::mem::replace(&mut self.stores.zxid, zxid) == zxid {
            return false;
        }
        let znodes = self.ensemble.model().tree().known();
        let read = read_image(&znodes);
        let epoch = znodes.get(znodes::CONTROLLER_EPOCH).map(|znode| znodes::decode_controller_epoch(&znode.data));
        self.stores.controller_epoch = epoch.map_or(0, |epoch| epoch.expect("Kedge wrote it"));
        self.stores.controller = read_controller(&znodes).expect("Kedge wrote it");
        self.stores.highest_stamp = read.highest_stamp;
        self.stores.zookeeper = Arc::new(read.image);
        self.stores.znodes = znodes;
        true
    }

    /// Returns whether anything has changed. An entry with only Kedge's own facts takes no offset, so the leader's image also counts
    /// at the same high watermark.
    fn read_log(&mut self) -> bool {
        let before = self.stores.log.clone();
        for controller in self.controllers.values() {
            let Some((high_watermark, image)) = controller.committed_metadata() else { continue };
            let is_newer = high_watermark > self.stores.high_watermark;
            if is_newer || (high_watermark == self.stores.high_watermark && controller.led_epoch().is_some()) {
                self.stores.high_watermark = high_watermark;
                self.stores.log = image;
            }
        }
        for (broker_id, broker) in &self.stores.log.cluster.brokers {
            if broker.fenced && before.cluster.is_active(*broker_id) {
                self.witness.tell(format_args!("the quorum fences broker {broker_id}"));
            }
        }
        !Arc::ptr_eq(&before, &self.stores.log)
    }

    /// There is one authority, and a broker that is the controller has a higher epoch than any before it.
    fn check_controller(&mut self, epoch_before: i32) -> Checked {
        let epoch = self.stores.controller_epoch;
        if epoch < epoch_before {
            return Err(Problem::ControllerEpochFalls(epoch));
        }
        let Some(broker_id) = self.stores.controller.broker_id() else { return Ok(()) };
        if self.stores.is_log_authoritative() {
            return Err(Problem::TwoAuthorities);
        }
        let highest_push_epoch = self.push_epochs.keys().copied().max().unwrap_or(0);
        let highest = self.history.highest_broker_controller_epoch;
        if epoch < highest.max(self.stores.highest_stamp).max(highest_push_epoch) {
            return Err(Problem::OutdatedController { broker_id, epoch });
        }
        if epoch > highest {
            self.witness.tell(format_args!("broker {broker_id} is the ZooKeeper controller in epoch {epoch}"));
            self.history.highest_broker_controller_epoch = epoch;
        }
        Ok(())
    }

    /// In each epoch, only one node writes the topics' znodes.
    fn check_writers(&self) -> Checked {
        self.ensemble.find_second_writer().map_or(Ok(()), |node_ids| Err(Problem::TwoWriters(node_ids)))
    }

    /// The authoritative metadata has not gone backwards, and has every change that was acknowledged.
    fn check_metadata(&mut self, before: &Arc<Image>, must_be_same: bool) -> Checked {
        let now = self.stores.authoritative_image().clone();
        if must_be_same && let Some(difference) = invariants::lost(before, &now) {
            return Err(Problem::MetadataLost(difference));
        }
        if now.next_producer_id < before.next_producer_id {
            return Err(Problem::MetadataLost(format!("the next producer ID fell to {}", now.next_producer_id)));
        }
        let deleted = before.topics.by_id.keys().filter(|topic_id| !now.topics.by_id.contains_key(*topic_id));
        self.history.deleted_topics.extend(deleted);
        for (at, topic, partition) in now.topics.partitions() {
            if self.history.deleted_topics.contains(&at.topic_id) {
                return Err(Problem::MetadataLost(format!("the deletion of {} was undone", topic.name)));
            }
            // A ZooKeeper controller deletes the `state` znodes of a topic before the topic's own.
            let was = before.topics.partition(&at.topic_id, at.partition_id);
            if was.is_some_and(|was| partition.leader_epoch < was.leader_epoch)
                && !now.sidecar.topic_deletions.contains(&at.topic_id)
            {
                return Err(Problem::MetadataLost(format!("the leader epoch of {} fell", partition_name(&now, at))));
            }
        }
        self.changes.check(&now)
    }

    /// A broker that has lost records must leave its ISRs before it registers, because a registered broker can be elected.
    fn check_unclean_stops(&mut self) -> Checked {
        let image = self.stores.authoritative_image();
        for (&broker_id, stop) in &mut self.unclean_stops {
            stop.partitions.retain(|at| invariants::is_in_sync_with_others(image, at, broker_id));
            let services = self.brokers.get(&broker_id).and_then(|(_, status)| status.services());
            if let Some(services) = services
                && !std::mem::replace(&mut stop.has_started, true)
            {
                let source = services.image.load().stamp.authority;
                self.witness.tell(format_args!("broker {broker_id} serves again, from {source:?}"));
            }
            let Some(at) = stop.partitions.first() else { continue };
            let has_znode =
                self.stores.znodes.get(&znodes::broker_path(broker_id)).is_some_and(|it| it.stat.czxid > stop.zxid);
            if has_znode || stop.has_started {
                return Err(Problem::InSyncAfterUncleanStop { broker_id, partition: partition_name(image, *at) });
            }
        }
        Ok(())
    }

    /// Checks what the active controller reports.
    pub(super) fn check_status(&mut self) -> Checked {
        let Some(status) = &self.status else { return Ok(()) };
        let mut switch_problems =
            status.brokers.iter().filter_map(|(id, it)| Some((*id, it.switch_problems.values().next()?)));
        if let Some((broker_id, problem)) = switch_problems.next() {
            return Err(Problem::SwitchRefused { broker_id, problem: problem.clone() });
        }
        if self.history.has_external_writes {
            return Ok(());
        }
        // Whatever was lost on the way, only the dual-write writes under a quorum. But nothing fences a block of producer IDs.
        if let Some(write) = status.foreign_writes.listed.iter().find(|write| write.path != znodes::PRODUCER_ID_BLOCK) {
            return Err(Problem::OwnWriteIsExternal(write.to_string()));
        }
        let is_current = status.log_end_offset == self.stores.high_watermark && status.zk_controller_epoch.is_some();
        if status.state != MigrationState::Dual || status.mirror_lag != Some(0) || !is_current {
            self.history.without_lag = None;
            return Ok(());
        }
        // The driver hears of a commit a moment after the log has it, so a report counts only when it is seen for the second time.
        let position = (self.stores.zxid, self.stores.high_watermark);
        let earlier = self.history.without_lag.filter(|(earlier, _)| *earlier == position);
        self.history.without_lag = Some((position, earlier.is_some()));
        match earlier {
            Some((_, false)) => self.check_stores_agree(),
            _ => Ok(()),
        }
    }

    pub(super) fn check_stores_agree(&self) -> Checked {
        invariants::disagreement(&self.stores.zookeeper, &self.stores.log)
            .map_or(Ok(()), |it| Err(Problem::StoresDiffer(it)))
    }

    /// Records that a broker's process was killed.
    pub(super) fn note_unclean_stop(&mut self, broker_id: BrokerId) {
        let partitions = self.stores.authoritative_image().topics.partitions().map(|(at, ..)| at).collect();
        self.unclean_stops.insert(broker_id, UncleanStop { zxid: self.stores.zxid, has_started: false, partitions });
    }

    /// Deletes every znode and ends every session, as if an empty ZooKeeper had taken the place of this one.
    pub(super) fn empty_zookeeper(&mut self) {
        self.witness.tell("ZooKeeper is replaced by an empty one");
        self.ensemble.lose_data();
        self.read_zookeeper();
    }
}
