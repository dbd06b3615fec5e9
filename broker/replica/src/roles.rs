//! Applies metadata to the replicas: which partitions this broker has, leads and follows, and which logs it deletes.
//!
//! # Guarantee
//!
//! A log is deleted only on the controller's word, and an empty log does not pass for a replica that had records.
//!
//! # Why it holds
//!
//! In KRaft mode, the metadata log is the controller's word, so a replica that it no longer assigns to this broker is
//! deleted. In ZooKeeper mode, anyone can edit or remove a topic's znode, and an old tool can drop its ID. There a
//! changed assignment or topic ID only stops the replica, and StopReplica deletes its log (`give_up`). A topic that
//! leaves the image without a successor is deleted in both modes, so the ZooKeeper metadata source must not remove a
//! topic with a replica here just because its znode is gone. The log of a reassigned replica is kept until the leader
//! has scrubbed its own (`scrub/removed.rs`). A log that merely looks obsolete is renamed, and never deleted
//! (`strays`).
//!
//! A log that is created for an existing partition counts as lost, so it does not lead without a comparison
//! (`partition/candidate.rs`). While a log directory is offline, the real log may be in it, so no log is created unless
//! the replica is new, or the metadata shows that it is not there (`open_log`). In ZooKeeper mode, a member of the ISR
//! does not replace a log with another topic ID until it has proof that the topic was created again
//! (`may_start_empty`).
//!
//! # What the order protects
//!
//! Everything here runs under the `roles` lock, in the order of the metadata. A log directory that failed between the
//! creation of a log and its entry in `hosted` would otherwise leave that replica online. Within one change, deleted
//! topics go first, so that a new topic of the same name finds its directory free. Configs come before roles, so that a
//! new leader never acknowledges a record under an outdated `min.insync.replicas`. A replica is stopped before its log
//! is deleted, so that no append is in progress.

mod strays;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::{Arc, atomic::Ordering},
};

use kedge_log::{DiskWatch, LogConfig, LogError, PartitionLog, TopicPartition, WantedLog};
use kedge_metadata_state::{
    Authority, Image, TopicId, TopicIdPartition, Touched,
    image::{ConfigResourceType, MIN_INSYNC_REPLICAS, PartitionImage, TopicImage, topics::is_reserved_directory},
};
use kedge_net::blocking::may_block;
use kedge_protocol::{ErrorCode, Uuid};
use parking_lot::MutexGuard;
use tracing::{error, info, warn};

use super::{
    Hosted, Partition, ReplicaManager, dynamic_configs,
    oldest_peer_version::is_id_provisional,
    partition::{EpochOrder, Failure},
    throttle::ThrottledReplicas,
    tiered,
};

/// The error code for a replica whose log could not be opened for lack of file descriptors or of disk space. Clients
/// retry it, and meanwhile [`ReplicaManager::host_again`] tries to open the log.
const NO_DESCRIPTORS: ErrorCode = ErrorCode::NOT_LEADER_OR_FOLLOWER;

/// The state of a replica of a tiered topic. The controller is told of replicas with this code, and elects another leader.
const TIERED: ErrorCode = ErrorCode::KAFKA_STORAGE_ERROR;

/// Directory id of a replica whose directory the broker is to choose (KIP-858).
const DIRECTORY_UNASSIGNED: Uuid = Uuid::ONE;

/// What the configs of one image mean for the replicas of a topic.
struct TopicSettings {
    log_config: LogConfig,
    min_insync_replicas: usize,
}

/// The settings computed so far from one image, so that a topic's configs are parsed, and their errors logged, only once.
type SettingsByTopic = BTreeMap<TopicId, TopicSettings>;

impl ReplicaManager {
    /// Takes on new metadata: `touched` is what differs between `old` and `new`. Called by the metadata publisher, in order, from one
    /// task. Creates and deletes logs, so it blocks on the disk.
    ///
    /// The first image of a KRaft broker must be a caught-up one: logs it does not give to this broker are set aside as strays.
    pub fn apply(&self, old: &Image, new: &Image, touched: &Touched) {
        may_block(|| {
            let _roles = self.lock_roles();
            self.apply_metadata(old, new, touched);
        });
    }

    pub(super) fn lock_roles(&self) -> MutexGuard<'_, ()> {
        self.roles.lock()
    }

    /// Opens the logs for which there was no file descriptor, at their creation or in the middle of a truncation. It
    /// runs periodically.
    pub(super) fn host_again(&self) {
        let _roles = self.lock_roles();
        let mut waiting = std::mem::take(&mut *self.context.without_descriptors());
        waiting.retain(|id| self.is_without_descriptors(*id));
        let image = self.context.image();
        let ids = waiting.clone();
        let mut waiting = waiting.into_iter();
        let mut settings = SettingsByTopic::new();
        for id in waiting.by_ref() {
            self.apply_partition(&image, id, EpochOrder::Same, &mut settings);
            if self.find(id).is_err() {
                // Descriptors are still short. The others are not tried, so that the error is logged only once.
                break;
            }
        }
        self.context.without_descriptors().extend(waiting);
        self.apply_throttled_replicas(&image, ids);
    }

    /// Gives the replicas of a log directory the metadata that they have missed while it was stalled.
    pub fn resume_replicas(&self, disk: &Arc<DiskWatch>) {
        let _roles = self.lock_roles();
        let image = self.context.image();
        let mut settings = SettingsByTopic::new();
        for partition in self.online().iter().filter(|partition| Arc::ptr_eq(partition.log().disk(), disk)) {
            let id = partition.id();
            let Some((topic, state)) = self.given(&image, id) else { continue };
            let settings = settings.entry(id.topic_id).or_insert_with(|| self.topic_settings(&image, &topic.name));
            partition.set_configs(settings.log_config.clone(), settings.min_insync_replicas);
            partition.apply(state, partition.resume(), &*self.fetchers);
            self.fetchers.resume(id);
        }
    }

    /// Whether a replica that was without descriptors still is: it may have been opened, stopped or deleted since, or its disk failed.
    /// One whose log was cut short is taken offline.
    fn is_without_descriptors(&self, id: TopicIdPartition) -> bool {
        let hosted = self.hosted.read().get(&id).cloned();
        match hosted {
            Some(Hosted::Online(partition)) if partition.log().is_cut_short() => {
                self.take_offline(&partition, NO_DESCRIPTORS);
                true
            }
            Some(Hosted::Offline(NO_DESCRIPTORS)) => true,
            _ => false,
        }
    }

    /// Whether every replica of the present image that can have a log has it.
    pub(super) fn is_settled(&self) -> bool {
        self.roles.try_lock().is_some() && self.context.without_descriptors().is_empty()
    }

    fn apply_metadata(&self, old: &Image, new: &Image, touched: &Touched) {
        self.context.set_image(Arc::new(new.clone()));
        self.apply_oldest_peer_version(new, touched);
        let is_first = !self.has_image.swap(true, Ordering::AcqRel);
        if is_first {
            self.set_strays_aside(new);
            if !self.logs.stray_partitions().is_empty() {
                self.context.scrubber.strays_set_aside.notify_one();
            }
        }
        // The partition epochs of ZooKeeper and of the quorum cannot be compared, so after a switch the new source's
        // count for every partition, even if they are lower.
        let is_switch = !is_first && old.dialect.authority != new.dialect.authority;
        let order = if is_switch { EpochOrder::Absolute } else { EpochOrder::Same };
        for (topic_id, topic) in &touched.topics_deleted {
            self.directory_moves.forget_topic(&topic.name);
            // On ZooKeeper a topic can be replaced without any StopReplica, which alone allows a log to be deleted.
            let keeps_logs = new.dialect.authority == Authority::ZooKeeper && new.topics.get(&topic.name).is_some();
            for partition_id in topic.partitions.keys() {
                let id = TopicIdPartition { topic_id: *topic_id, partition_id: *partition_id };
                if keeps_logs {
                    self.stop_hosting(id);
                } else {
                    self.remove(id);
                }
            }
        }
        if new.dialect.authority == Authority::KRaft {
            self.set_unassigned_damaged_logs_aside(new, touched);
        }
        let mut settings = SettingsByTopic::new();
        self.apply_configs(old, new, touched, &mut settings);
        let (online, others) = self.own_among(new, touched, is_switch);
        // Elections do not wait for logs that are being deleted or made. A deletion that fails also takes other replicas offline.
        let mut unassigned = Vec::new();
        for (id, partition) in &online {
            match self.given(new, *id) {
                Some((_, state)) => drop(partition.apply(state, order, &*self.fetchers)),
                None => unassigned.push(*id),
            }
        }
        unassigned.into_iter().for_each(|id| self.give_up(new, id));
        let lacking_id = online.iter().filter(|(_, partition)| partition.log().topic_id().is_none());
        self.prepare_logs(new, &lacking_id.map(|(id, _)| id).chain(&others).copied().collect());
        others.iter().for_each(|id| self.apply_partition(new, *id, order, &mut settings));
        if is_switch && new.dialect.authority == Authority::KRaft {
            self.write_topic_ids();
        }
        self.apply_throttled_replicas(new, others);
        if !self.hosted.read().is_empty() {
            self.has_hosted.store(true, Ordering::Release);
        }
        if self.logs.future_logs().next().is_some() {
            self.directory_moves.look_again();
        }
        if is_switch || !touched.brokers.is_empty() {
            let not_idle = self.not_idle();
            if not_idle.iter().any(|partition| partition.lacks_a_follower()) {
                // A change of the brokers can make a follower eligible for the ISR, which is checked with its next
                // fetch.
                self.fetch_sessions().look_at_all();
            }
            if !touched.brokers.is_empty() {
                not_idle.iter().for_each(|partition| partition.brokers_changed());
            }
        }
    }

    /// The replicas that this broker has, or is to have, among the touched ones: those that are online, and the others. `with_all_online`
    /// adds the rest of the online ones.
    fn own_among(
        &self,
        image: &Image,
        touched: &Touched,
        with_all_online: bool,
    ) -> (BTreeMap<TopicIdPartition, Arc<Partition>>, Vec<TopicIdPartition>) {
        let hosted = self.hosted.read();
        let ids = &touched.partitions;
        let as_online = |(id, hosted): (&TopicIdPartition, &Hosted)| match hosted {
            Hosted::Online(partition) => Some((*id, partition.clone())),
            Hosted::Offline(_) => None,
        };
        let online: BTreeMap<TopicIdPartition, Arc<Partition>> = if with_all_online {
            hosted.iter().filter_map(as_online).collect()
        } else {
            ids.iter().filter_map(|id| hosted.get_key_value(id)).filter_map(as_online).collect()
        };
        let is_own = |id: &&TopicIdPartition| hosted.contains_key(id) || self.given(image, **id).is_some();
        let others = ids.iter().filter(|id| !online.contains_key(id)).filter(is_own).copied().collect();
        (online, others)
    }

    /// A partition with its topic, if this broker is to have a replica of it.
    fn given<'a>(&self, image: &'a Image, id: TopicIdPartition) -> Option<(&'a TopicImage, &'a PartitionImage)> {
        let topic = image.topics.by_id.get(&id.topic_id)?;
        let state = topic.partitions.get(&id.partition_id)?;
        state.replicas.contains(&self.config.broker_id).then_some((topic, state))
    }

    /// Prepares the logs that [`Self::host`] is about to create, and those that lack their topic's ID, so that they
    /// share their syncs.
    fn prepare_logs(&self, image: &Image, ids: &BTreeSet<TopicIdPartition>) {
        if self.logs.has_offline_dir() {
            return;
        }
        let online = self.logs.online_directories();
        let wanted = |id: &TopicIdPartition| {
            let (topic, state) = self.given(image, *id)?;
            if self.find(*id).is_ok_and(|partition| partition.log().topic_id().is_some()) {
                return None;
            }
            let is_tiered = || tiered::enabling_config(image, self.config.broker_id, &topic.name).is_some();
            let topic_partition = TopicPartition::new(topic.name.as_str(), id.partition_id);
            if self.directory_moves.is_wanted(&topic_partition) || is_tiered() {
                return None;
            }
            let topic_id = self.id_on_disk(image, &topic_partition, id.topic_id)?;
            let directory_id = state.directory(self.config.broker_id).filter(|directory| online.contains(directory));
            Some(WantedLog { topic_partition, topic_id, directory_id })
        };
        self.logs.prepare(&ids.iter().filter_map(wanted).collect::<Vec<_>>());
    }

    fn apply_partition(&self, image: &Image, id: TopicIdPartition, order: EpochOrder, settings: &mut SettingsByTopic) {
        let Some((topic, state)) = self.given(image, id) else { return self.give_up(image, id) };
        if let Some(partition) = self.host(image, topic, id, state, settings) {
            partition.apply(state, order, &*self.fetchers);
        }
    }

    /// Ends a replica that the image does not assign to this broker.
    fn give_up(&self, image: &Image, id: TopicIdPartition) {
        match image.dialect.authority {
            Authority::KRaft => self.remove(id),
            // Anyone can edit an assignment in ZooKeeper, so only StopReplica shows that the records are elsewhere.
            Authority::ZooKeeper => self.stop_hosting(id),
        }
    }

    /// The partition, with its log created if need be; None if the log cannot be used.
    fn host(
        &self,
        image: &Image,
        topic: &TopicImage,
        id: TopicIdPartition,
        state: &PartitionImage,
        settings: &mut SettingsByTopic,
    ) -> Option<Arc<Partition>> {
        let before = self.hosted.read().get(&id).cloned();
        let has_waited = matches!(before, Some(Hosted::Offline(NO_DESCRIPTORS)));
        match before {
            Some(Hosted::Online(partition)) => return Some(partition),
            // A failed directory stays failed; a log of another topic may have been moved out of the way.
            Some(Hosted::Offline(ErrorCode::KAFKA_STORAGE_ERROR)) => return None,
            Some(Hosted::Offline(_)) | None => {}
        }
        let topic_partition = TopicPartition::new(topic.name.as_str(), id.partition_id);
        if self.refuses_as_tiered(image, &topic_partition) {
            self.hosted.write().insert(id, Hosted::Offline(TIERED));
            return None;
        }
        let assigned = state.directory(self.config.broker_id).filter(|directory| !is_reserved_directory(*directory));
        let directory_id = self.directory_moves.take_wanted(&topic_partition).or(assigned);
        let settings = settings.entry(id.topic_id).or_insert_with(|| self.topic_settings(image, &topic.name));
        let open =
            || self.open_log(image, &topic_partition, id.topic_id, state, directory_id, settings.log_config.clone());
        let created = match open() {
            Err(LogError::InconsistentTopicId { .. }) if self.may_start_empty(image, id.topic_id, state) => {
                self.set_other_topic_aside(&topic_partition).and_then(|()| open())
            }
            opened => opened,
        };
        let hosted = match created {
            Ok(log) => {
                Hosted::Online(Arc::new(Partition::new(id, log, settings.min_insync_replicas, self.context.clone())))
            }
            Err(problem) => {
                if !(has_waited && problem.is_disk_full()) {
                    error!(partition = %topic_partition, %problem, "cannot create or open the log of a replica");
                }
                if problem.is_out_of_descriptors() || problem.is_disk_full() {
                    self.context.without_descriptors().insert(id);
                    Hosted::Offline(NO_DESCRIPTORS)
                } else {
                    self.fail_directory_of(&problem);
                    Hosted::Offline(problem.error_code())
                }
            }
        };
        self.hosted.write().insert(id, hosted.clone());
        match hosted {
            Hosted::Online(partition) => {
                self.context.scrubber.note_damage(id, &partition.log());
                Some(partition)
            }
            Hosted::Offline(_) => {
                self.context.cannot_serve.notify_one();
                None
            }
        }
    }

    /// Whether a replica must be offline because its topic uses tiered storage. Logs the reason.
    fn refuses_as_tiered(&self, image: &Image, topic_partition: &TopicPartition) -> bool {
        let config = tiered::enabling_config(image, self.config.broker_id, &topic_partition.topic);
        if let Some(config) = config {
            error!(
                partition = %topic_partition,
                "this replica is offline, because its topic has {config}=true and Kedge does not support tiered \
                 storage. Its log is left unchanged. Run Apache Kafka on this broker, or reassign the partition"
            );
        }
        config.is_some()
    }

    /// Whether an empty log may replace one of another topic id, as it must after the topic was deleted and created again.
    ///
    /// On ZooKeeper another id does not prove that: an Apache controller invents one if an old tool has dropped it. There an in-sync
    /// replica keeps its log until [`ReplicaManager::confirm_new`] or [`ReplicaManager::confirm_recreated`], so that an empty log never
    /// passes for an existing partition.
    fn may_start_empty(&self, image: &Image, topic_id: TopicId, state: &PartitionImage) -> bool {
        let is_safe = image.dialect.authority == Authority::KRaft || !state.isr.contains(&self.config.broker_id);
        is_safe && !is_id_provisional(image, topic_id)
    }

    /// The controller says that it has just created this replica (`isNew` of LeaderAndIsr). If a log of another topic id is in its
    /// way, that log belongs to a deleted topic: it is set aside, and the replica starts empty.
    pub fn confirm_new(&self, id: TopicIdPartition) {
        // `isNew` is also set for a replica that is added to an existing partition.
        self.replace_blocking_log_if(id, |state| state.leader_epoch == 0 && state.partition_epoch == 0);
    }

    /// ZooKeeper shows that a log with another id belongs to a deleted topic. The effect is that of [`Self::confirm_new`].
    pub fn confirm_recreated(&self, id: TopicIdPartition) {
        self.replace_blocking_log_if(id, |_| true);
    }

    fn replace_blocking_log_if(&self, id: TopicIdPartition, is_confirmed: impl FnOnce(&PartitionImage) -> bool) {
        let is_blocked = || self.find(id).err() == Some(ErrorCode::INCONSISTENT_TOPIC_ID);
        if !is_blocked() {
            return;
        }
        may_block(|| {
            let _roles = self.lock_roles();
            let image = self.context.image();
            let Some((topic, state)) = self.given(&image, id) else { return };
            if !is_blocked() || !is_confirmed(state) || is_id_provisional(&image, id.topic_id) {
                return;
            }
            let topic_partition = TopicPartition::new(topic.name.as_str(), id.partition_id);
            if let Err(problem) = self.set_other_topic_aside(&topic_partition) {
                error!(partition = %topic_partition, %problem, "cannot mark a log as stray");
                self.fail_directory_of(&problem);
            }
            self.apply_partition(&image, id, EpochOrder::Same, &mut SettingsByTopic::new());
            self.apply_throttled_replicas(&image, [id]);
        });
    }

    /// Opens a replica's log with its topic's configs, or creates it, in `directory_id` if that is online.
    fn open_log(
        &self,
        image: &Image,
        topic_partition: &TopicPartition,
        topic_id: TopicId,
        state: &PartitionImage,
        directory_id: Option<Uuid>,
        config: LogConfig,
    ) -> Result<Arc<PartitionLog>, LogError> {
        let is_new_here = self.logs.get(topic_partition).is_none();
        let known = directory_id.filter(|directory| is_new_here && self.logs.online_directories().contains(directory));
        if is_new_here && known.is_none() && self.logs.has_offline_dir() && !self.is_without_log(image, state) {
            return Err(LogError::NoLogDir { directory: format!("of {topic_partition}") });
        }
        let topic_id = self.id_on_disk(image, topic_partition, topic_id);
        match is_new_here && self.is_just_created(image, state) {
            true => self.logs.create_new_partition(topic_partition, topic_id, known, config),
            false => self.logs.create_partition(topic_partition, topic_id, known, config),
        }
    }

    /// Whether a replica has no log anywhere: it was just created, or its place is still to be chosen. Any other that is not found may lie
    /// in a directory that has failed, and an empty log elsewhere would pass for the whole.
    fn is_without_log(&self, image: &Image, state: &PartitionImage) -> bool {
        self.is_just_created(image, state) || state.directory(self.config.broker_id) == Some(DIRECTORY_UNASSIGNED)
    }

    /// Whether a partition is new, so that an empty log is complete.
    ///
    /// Its epochs are 0 until its first election or change of the ISR, and under a quorum every restart of this broker
    /// has raised them. A single broker that is its own ZooKeeper controller raises nothing, so the partitions of its
    /// first metadata do not count as new.
    fn is_just_created(&self, image: &Image, state: &PartitionImage) -> bool {
        let is_untouched = state.leader_epoch == 0 && state.partition_epoch == 0;
        let is_told_of_news = image.dialect.authority == Authority::KRaft || self.has_hosted.load(Ordering::Acquire);
        is_untouched && is_told_of_news
    }

    /// Deletes a replica that metadata no longer gives to this broker, with its log.
    fn remove(&self, id: TopicIdPartition) {
        let removed = self.hosted.write().remove(&id);
        self.context.scrubber.forget(id);
        let Some(Hosted::Online(partition)) = removed else { return };
        partition.stop(&*self.fetchers);
        // A failure has been logged, and has taken the directory offline.
        let _ = self.delete_log(partition.log().topic_partition());
    }

    /// The caller holds `roles`.
    fn delete_log(&self, topic_partition: &TopicPartition) -> Result<(), LogError> {
        let is_kept = self.keeps_removed_log(topic_partition);
        let deleted =
            if is_kept { self.logs.remove_and_keep(topic_partition) } else { self.logs.delete(topic_partition) };
        if is_kept {
            self.context.scrubber.log_removed.notify_one();
        }
        match &deleted {
            Ok(()) if is_kept => {
                info!(partition = %topic_partition, "replica removed; its log is kept until the leader has scrubbed its own");
            }
            Ok(()) => info!(partition = %topic_partition, "replica deleted"),
            Err(problem) => {
                error!(partition = %topic_partition, %problem, "cannot delete the replica's log");
                self.fail_directory_of(problem);
            }
        }
        deleted
    }

    /// Stops a replica and keeps its log.
    fn stop_hosting(&self, id: TopicIdPartition) {
        let stopped = self.hosted.write().remove(&id);
        self.context.scrubber.forget(id);
        if let Some(Hosted::Online(partition)) = stopped {
            partition.stop(&*self.fetchers);
        }
    }

    /// Handles StopReplica from a ZooKeeper-mode controller: the replicas neither lead nor fetch any more. With
    /// `delete`, their logs are deleted. Otherwise they return with the next metadata that names them.
    pub fn stop_replicas(&self, ids: &[TopicIdPartition], delete: bool) {
        may_block(|| {
            let _roles = self.lock_roles();
            for id in ids {
                if delete {
                    self.remove(*id);
                } else {
                    self.stop_hosting(*id);
                }
            }
        });
    }

    /// Deletes a log that no replica uses, for a StopReplica request.
    ///
    /// # Errors
    /// The code for StopReplica's response.
    pub fn delete_unused_log(&self, topic_partition: &TopicPartition) -> Result<(), ErrorCode> {
        let is_damaged = self.logs.damaged_partitions().contains(topic_partition);
        if !is_damaged && self.logs.get(topic_partition).is_none() {
            return Ok(());
        }
        may_block(|| {
            let _roles = self.lock_roles();
            let removed =
                if is_damaged { self.set_damaged_log_aside(topic_partition) } else { self.delete_log(topic_partition) };
            removed.map_err(|problem| problem.error_code())
        })
    }

    /// A log has met a storage error. After a failure of the disk, its whole directory goes offline, as in Kafka, and after the last one
    /// the node ends. The caller holds `roles`.
    pub(super) fn storage_failed(&self, partition: &Arc<Partition>, failure: Failure) {
        if failure == Failure::Replica {
            error!(
                partition = partition.name(),
                "this replica is offline until the next start, because some of its files have been removed"
            );
            self.take_offline(partition, ErrorCode::KAFKA_STORAGE_ERROR);
            // An Apache Kafka controller hears of it from the next heartbeat, or from the next look at the directories.
            self.context.failed_replicas.fetch_add(1, Ordering::AcqRel);
            self.context.image_set.notify_one();
        } else if let Some(directory) = self.logs.dir_of(partition.log().topic_partition()) {
            self.directory_failed(&directory);
        }
    }

    /// If `problem` is a storage error, takes the log directory that it occurred in offline. The caller holds `roles`.
    pub(super) fn fail_directory_of(&self, problem: &LogError) {
        let (LogError::Storage { path, .. } | LogError::Offline { path }) = problem else { return };
        if let Some(dir) = self.logs.dirs().iter().find(|dir| problem.is_storage() && path.starts_with(&dir.path)) {
            self.directory_failed(&dir.path);
        }
    }

    /// Takes a log directory, and every replica in it, out of use. The caller holds `roles`: a replica that is being created there
    /// would be missed.
    pub(super) fn directory_failed(&self, directory: &Path) {
        error!(directory = %directory.display(), "taking a log directory offline");
        let gone: BTreeSet<TopicPartition> = self.logs.take_dir_offline(directory).into_iter().collect();
        for partition in self.online() {
            if gone.contains(partition.log().topic_partition()) {
                self.take_offline(&partition, ErrorCode::KAFKA_STORAGE_ERROR);
            }
        }
        if self.logs.online_directories().is_empty() {
            error!("Shutdown broker because all log dirs have failed");
            self.storage_lost.send_replace(true);
        }
    }

    fn take_offline(&self, partition: &Partition, code: ErrorCode) {
        partition.stop(&*self.fetchers);
        let mut hosted = self.hosted.write();
        hosted.insert(partition.id(), Hosted::Offline(code));
        self.context.cannot_serve.notify_one();
    }

    fn apply_configs(&self, old: &Image, image: &Image, touched: &Touched, settings: &mut SettingsByTopic) {
        if touched.configs.is_empty() {
            return;
        }
        let mut topics: BTreeSet<&str> = BTreeSet::new();
        let mut is_default_touched = false;
        let own_name = self.config.broker_id.to_string();
        for resource in &touched.configs {
            match resource.resource_type {
                ConfigResourceType::Topic => drop(topics.insert(&resource.resource_name)),
                // The empty name is all brokers.
                ConfigResourceType::Broker => {
                    is_default_touched |= resource.resource_name.is_empty() || resource.resource_name == own_name;
                }
                ConfigResourceType::ClientMetrics | ConfigResourceType::Group => {}
            }
        }
        if is_default_touched {
            self.context.throttles.set_rates(image, self.config.broker_id);
            self.logs.set_defaults(self.log_config(image, None));
            let cordoned = self.logs.cordoned_directories();
            crate::log_dirs::cordon(&self.logs, &self.config, image);
            if cordoned != self.logs.cordoned_directories() {
                self.cordon_changed.notify_one();
            }
            for line in dynamic_configs::without_effect(old, image, self.config.broker_id) {
                warn!("[Config] {line}");
            }
        }
        let ids_of = |topic: &Arc<TopicImage>| {
            let topic_id = topic.topic_id;
            topic.partitions.keys().map(|&partition_id| TopicIdPartition { topic_id, partition_id }).collect::<Vec<_>>()
        };
        let of_topics = topics.iter().filter_map(|name| image.topics.get(name)).flat_map(ids_of);
        let touched =
            if is_default_touched { self.online() } else { of_topics.filter_map(|id| self.find(id).ok()).collect() };
        for partition in &touched {
            if self.refuses_as_tiered(image, partition.log().topic_partition()) {
                self.take_offline(partition, TIERED);
                continue;
            }
            let compute = || self.topic_settings(image, partition.topic_name());
            let settings = settings.entry(partition.id().topic_id).or_insert_with(compute);
            partition.set_configs(settings.log_config.clone(), settings.min_insync_replicas);
        }
        self.apply_throttled_replicas(image, touched.iter().map(|partition| partition.id()));
    }

    /// Lets replicas know whether their topic lists them to be throttled.
    fn apply_throttled_replicas(&self, image: &Image, ids: impl IntoIterator<Item = TopicIdPartition>) {
        let mut by_topic: BTreeMap<TopicId, ThrottledReplicas> = BTreeMap::new();
        for partition in ids.into_iter().filter_map(|id| self.find(id).ok()) {
            let read = || ThrottledReplicas::of(image, partition.topic_name(), self.config.broker_id);
            let id = partition.id();
            partition.is_throttled.set(by_topic.entry(id.topic_id).or_insert_with(read), id.partition_id);
        }
    }

    fn topic_settings(&self, image: &Image, topic_name: &str) -> TopicSettings {
        TopicSettings {
            log_config: self.log_config(image, Some(topic_name)),
            min_insync_replicas: self.min_insync_replicas(image, topic_name),
        }
    }

    fn log_config(&self, image: &Image, topic_name: Option<&str>) -> LogConfig {
        dynamic_configs::log_config(&self.config.log_defaults, self.config.broker_id, image, topic_name)
    }

    /// The topic's value, else this broker's, else the cluster's default, else the file's. An invalid value requires all replicas.
    fn min_insync_replicas(&self, image: &Image, topic_name: &str) -> usize {
        let value = dynamic_configs::topic_config(image, self.config.broker_id, topic_name, MIN_INSYNC_REPLICAS);
        let Some(value) = value else { return self.config.min_insync_replicas };
        value.trim().parse().unwrap_or_else(|_| {
            error!(topic_name, value, "{MIN_INSYNC_REPLICAS} is invalid; acks=all requires all replicas");
            usize::MAX
        })
    }
}
