//! Consumer groups: the classic protocol, the [`consumer`] protocol and committed offsets, kept in `__consumer_offsets`
//! in Kafka's records. The members of [`share`] groups and [`streams`] groups are kept there too.
//!
//! [`core`] and the modules that it uses are a state machine without I/O. A shard runs one for each partition of
//! `__consumer_offsets` that this broker leads, and [`GroupCoordinator`] finds the shard of a group. The argument here
//! builds on that of `shard.rs`.
//!
//! # Guarantee
//!
//! An acknowledged offset commit survives a failover, and stays in force until a later commit, a deletion or its
//! expiry. A member that has missed a rebalance cannot overwrite the offsets of its successor. Offsets that are
//! committed in a transaction take effect only with its commit marker. No member gets an assignment that a later
//! coordinator would not know.
//!
//! # Why it holds
//!
//! A commit becomes visible only when its record is on every in-sync replica (`Group::committed`). Its member ID and
//! its generation, or member epoch, are checked in the same event that queues the write. No rebalance can come between
//! the check and the record's place in the log.
//!
//! Of two commits for a partition, the one that is later in the log wins (`Group::apply_offset`), and a load applies
//! the same rule. A transaction's offsets are kept apart until its marker. That marker goes through the shard like any
//! other write. If it were appended to the partition directly, it could overtake a commit that is still queued, whose
//! offsets would then be pending for ever. A load has to keep the offsets of open transactions too, which the simulator
//! checks with the planted bug `PendingOffsetsAreNotLoaded`.
//!
//! In the classic protocol, SyncGroup is answered only after the generation's record is written (`Group::assigned`). In
//! the consumer protocol, memory runs ahead of the log, but each response waits for the records on which it rests. If a
//! member could act earlier, a new coordinator would load the previous assignment, and could give a partition to a
//! second member while the first still reads it.
//!
//! A deletion has to allow for commits that are queued and not yet visible. They are ahead of its tombstones in the
//! log, so it writes tombstones for their keys too, or a load would bring them back. Expiry leaves such an offset
//! alone. [`topic_ids`] keeps an offset from being applied to a later topic of the same name.
//!
//! # What is not guaranteed
//!
//! A commit that has failed with a timeout may still take effect at the next load. A new coordinator serves what it has
//! loaded at once, even if that includes such a commit which is not replicated yet, and a replaced one can serve old
//! offsets until it learns of its successor. A member that has lost its session can go on reading its partitions, and
//! only its commits are rejected. A commit without a generation is accepted for an empty group, and in a transaction.
//!
//! `tests/properties.rs` checks after every step of random histories that memory equals a fresh load.
//! `tests/consumer_protocol.rs` checks that no partition has two readers.

mod calls;
pub mod consumer;
pub mod core;
mod doubts;
mod expiry;
pub mod group;
mod join;
mod journal;
mod offsets;
mod patterns;
pub mod records;
pub mod share;
mod share_requests;
mod static_members;
pub mod streams;
mod sync;
#[cfg(test)]
pub(crate) mod tests;
pub mod topic_ids;

use std::{collections::BTreeSet, ops::RangeInclusive, sync::Arc, time::Duration};

use kedge_config::KafkaConfig;
use kedge_metadata_state::{
    Authority, BrokerId, Image, Touched, image::ConfigResourceType, oldest_peer_version::Release,
};
use kedge_metrics::Sensor;
use kedge_net::clock::SharedClock;
use kedge_protocol::ErrorCode;
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, Semaphore},
    time::Instant,
};

use self::{
    consumer::{Beat, BeatReply, ConsumerSettings, Refusal},
    core::{
        CommitRequest, Core, GroupDescription, GroupListing, GroupOverrides, JoinReply, JoinRequest, Reply, Settings,
        SyncReply, SyncRequest,
    },
    group::{Group, TopicPartition},
    share::{ShareSettings, StateWork, StateWorker},
    streams::{StreamsBeat, StreamsReply, StreamsSettings},
};
use crate::{
    internal_topics::{GROUP_METADATA_TOPIC, partition_of},
    log::InternalLog,
    machine::Marker,
    shard::{Event, Shard, ShardContext, answer},
    shards::Shards,
};

/// The groups this broker coordinates.
#[derive(Debug)]
pub struct GroupCoordinator {
    shards: Shards<Core>,
    /// `offsets.topic.num.partitions`, until the topic exists.
    default_partitions_count: i32,
    broker_id: BrokerId,
    /// For consumer, share and streams groups: the key of the assignment interval, its value in the properties file, and the bounds of a
    /// dynamic value.
    assignment_intervals_ms: [(&'static str, i32, RangeInclusive<i32>); 3],
    /// One permit, held while a regular expression is compiled or matched.
    pattern_work: Semaphore,
    /// Wakes [`GroupCoordinator::resolve_doubts`].
    may_have_doubts: Arc<Notify>,
}

/// What ListGroups shows.
#[derive(Debug, Default)]
pub struct GroupList {
    /// Some partitions are still being loaded.
    pub is_loading: bool,
    /// Those of the others.
    pub groups: Vec<GroupListing>,
}

fn deleted_topic_names(touched: &Touched) -> impl Iterator<Item = &String> {
    touched.topics_deleted.values().map(|topic| &topic.name)
}

fn streams_settings(config: &KafkaConfig) -> StreamsSettings {
    StreamsSettings {
        session_timeout_ms: config.group_streams_session_timeout_ms,
        heartbeat_interval_ms: config.group_streams_heartbeat_interval_ms,
        assignment_interval_ms: config.group_streams_assignment_interval_ms,
        initial_rebalance_delay_ms: config.group_streams_initial_rebalance_delay_ms,
        task_offset_interval_ms: config.group_streams_task_offset_interval_ms,
        acceptable_recovery_lag: config.group_streams_acceptable_recovery_lag,
        num_standby_replicas: usize::try_from(config.group_streams_num_standby_replicas).unwrap_or(0),
        rack_aware_tags: config.group_streams_rack_aware_assignment_tags.join(",").into(),
        max_size: usize::try_from(config.group_streams_max_size).unwrap_or(0),
    }
}

impl GroupCoordinator {
    /// A coordinator that leads nothing yet.
    pub fn new(
        config: &KafkaConfig,
        log: Arc<dyn InternalLog>,
        states: Arc<dyn StateWorker>,
        clock: SharedClock,
    ) -> Arc<GroupCoordinator> {
        let positive = |value: i64| Duration::from_millis(value.max(1) as u64);
        let context = ShardContext {
            log,
            load_times: Sensor::default(),
            settings: Mutex::new(Settings {
                min_session_timeout_ms: config.group_min_session_timeout_ms,
                max_session_timeout_ms: config.group_max_session_timeout_ms,
                initial_rebalance_delay_ms: i64::from(config.group_initial_rebalance_delay_ms),
                max_size: usize::try_from(config.group_max_size).unwrap_or(0),
                offset_metadata_max_bytes: usize::try_from(config.offset_metadata_max_bytes).unwrap_or(0),
                offsets_retention_ms: i64::from(config.offsets_retention_minutes) * 60_000,
                oldest_peer_version: Release::CURRENT,
                group_overrides: Arc::default(),
                consumer: ConsumerSettings {
                    session_timeout_ms: config.group_consumer_session_timeout_ms,
                    heartbeat_interval_ms: config.group_consumer_heartbeat_interval_ms,
                    assignment_interval_ms: config.group_consumer_assignment_interval_ms,
                    follows_kafka_4: false,
                    max_size: usize::try_from(config.group_consumer_max_size).unwrap_or(0),
                    may_upgrade: config.group_consumer_migration_policy.upgrades,
                    may_downgrade: config.group_consumer_migration_policy.downgrades,
                    share: ShareSettings {
                        session_timeout_ms: config.group_share_session_timeout_ms,
                        heartbeat_interval_ms: config.group_share_heartbeat_interval_ms,
                        assignment_interval_ms: config.group_share_assignment_interval_ms,
                        max_size: usize::try_from(config.group_share_max_size).unwrap_or(0),
                    },
                    streams: streams_settings(config),
                },
            }),
            append_timeout: positive(i64::from(config.offsets_commit_timeout_ms)),
            expiry_interval: positive(config.offsets_retention_check_interval_ms),
            load_bytes: usize::try_from(config.offsets_load_buffer_size).unwrap_or(1),
            run_errand: Box::new(move |work: StateWork, _| {
                let states = states.clone();
                Box::pin(async move {
                    let result = states.carry_out(&work).await;
                    Box::new(move |core: &mut Core, now_ms| core.end_state_work(now_ms, work, result)) as Event<Core>
                })
            }),
            anchor: (clock.now_ms(), Instant::now()),
            clock,
        };
        Arc::new(GroupCoordinator {
            shards: Shards::new(context),
            default_partitions_count: config.offsets_topic_num_partitions,
            broker_id: config.node_id,
            assignment_intervals_ms: [
                (
                    "group.consumer.assignment.interval.ms",
                    config.group_consumer_assignment_interval_ms,
                    config.group_consumer_min_assignment_interval_ms..=config.group_consumer_max_assignment_interval_ms,
                ),
                (
                    "group.share.assignment.interval.ms",
                    config.group_share_assignment_interval_ms,
                    config.group_share_min_assignment_interval_ms..=config.group_share_max_assignment_interval_ms,
                ),
                (
                    "group.streams.assignment.interval.ms",
                    config.group_streams_assignment_interval_ms,
                    config.group_streams_min_assignment_interval_ms..=config.group_streams_max_assignment_interval_ms,
                ),
            ],
            pattern_work: Semaphore::new(1),
            may_have_doubts: Arc::default(),
        })
    }

    /// Notes that this broker leads a partition of `__consumer_offsets` in this leader epoch. It must be called within
    /// the runtime. The groups load in the background, unless this broker has led the partition until now, in which
    /// case nobody else has written to its log.
    pub fn elected(&self, offsets_partition: i32, leader_epoch: i32) {
        self.shards.elected(offsets_partition, leader_epoch);
    }

    /// This broker does not lead a partition of `__consumer_offsets` any more: its groups are given up.
    pub fn resigned(&self, offsets_partition: i32) {
        self.shards.resigned(offsets_partition);
    }

    /// How long its partitions took to load, in milliseconds.
    pub fn load_times(&self) -> &Sensor {
        self.shards.load_times()
    }

    /// The image has changed: `__consumer_offsets` may be there now, or another topic gone.
    pub fn on_metadata(&self, image: &Image, touched: &Touched) {
        let has_changed = |resource_type| touched.configs.iter().any(|it| it.resource_type == resource_type);
        let has_group_configs = touched.image_replaced || has_changed(ConfigResourceType::Group);
        if has_group_configs || touched.features || has_changed(ConfigResourceType::Broker) {
            let defaults = self.consumer_defaults(image);
            if has_group_configs || defaults != self.shards.settings().consumer {
                self.apply_consumer_settings(image, defaults);
            }
        }
        let topic = image.topics.get(GROUP_METADATA_TOPIC);
        self.shards.topic_is(topic.map(|topic| (topic.topic_id, topic.partitions.len() as i32)));
        self.delete_offsets_of(deleted_topic_names(touched).filter(|name| image.topics.get(name).is_none()));
        self.shards.tell_deleted_topics(image, touched, Core::forget_states);
        self.look_for_doubts_after(image, touched);
    }

    /// Deletes the offsets of topics that one change of the image both deletes and creates again.
    ///
    /// Call it before [`Self::elected`] for the same change. A partition that this broker only now takes over may hold offsets
    /// that the previous coordinator accepted for the new topic.
    pub fn on_recreated_topics(&self, image: &Image, touched: &Touched) {
        // In KRaft's records a new id means a new topic. On ZooKeeper, or across a change of source, the same topic can get a new id.
        if image.dialect.authority != Authority::KRaft || touched.image_replaced {
            return;
        }
        let is_recreated =
            |name: &&String| image.topics.by_name.get(*name).is_some_and(|id| !touched.topics_deleted.contains_key(id));
        self.delete_offsets_of(deleted_topic_names(touched).filter(is_recreated));
    }

    fn delete_offsets_of<'a>(&self, topic_names: impl Iterator<Item = &'a String>) {
        let topic_names: Arc<BTreeSet<String>> = Arc::new(topic_names.cloned().collect());
        if topic_names.is_empty() {
            return;
        }
        for shard in self.shards.all() {
            let topic_names = topic_names.clone();
            shard.tell(move |core, now_ms| core.delete_topics(now_ms, &topic_names));
        }
    }

    /// The settings of a group without configs of its own.
    fn consumer_defaults(&self, image: &Image) -> ConsumerSettings {
        let [of_consumers, of_shares, of_streams] =
            self.assignment_intervals_ms.each_ref().map(|(key, in_file, bounds)| {
                let dynamic =
                    kedge_replica::broker_config(image, self.broker_id, key).and_then(|it| it.trim().parse().ok());
                dynamic.unwrap_or(*in_file).max(*bounds.start()).min(*bounds.end())
            });
        let before = self.shards.settings().consumer.clone();
        ConsumerSettings {
            assignment_interval_ms: of_consumers,
            follows_kafka_4: image.features.follows_kafka_4(),
            share: ShareSettings { assignment_interval_ms: of_shares, ..before.share },
            streams: StreamsSettings { assignment_interval_ms: of_streams, ..before.streams },
            ..before
        }
    }

    fn apply_consumer_settings(&self, image: &Image, defaults: ConsumerSettings) {
        let groups = image.configs.by_resource.iter().filter(|(it, _)| it.resource_type == ConfigResourceType::Group);
        let overrides = groups.map(|(group, configs)| (group.resource_name.clone(), defaults.with_configs(configs)));
        let overrides: GroupOverrides = Arc::new(overrides.collect());
        self.shards.settings().consumer = defaults.clone();
        self.shards.settings().group_overrides = overrides.clone();
        for shard in self.shards.all() {
            let (defaults, overrides) = (defaults.clone(), overrides.clone());
            shard.tell(move |core, _| core.set_consumer_settings(defaults, overrides));
        }
    }

    /// Gives up all groups.
    pub fn shutdown(&self) {
        self.shards.close();
    }

    /// The partition of `__consumer_offsets` that holds a group.
    pub fn partition_for(&self, group_id: &str) -> i32 {
        partition_of(group_id, self.shards.partitions_count().unwrap_or(self.default_partitions_count))
    }

    fn shard(&self, group_id: &str) -> Result<Arc<Shard<Core>>, ErrorCode> {
        self.shards.get(self.partition_for(group_id))
    }

    fn member_shard(&self, group_id: &str) -> Result<Arc<Shard<Core>>, ErrorCode> {
        if group_id.is_empty() {
            return Err(ErrorCode::INVALID_GROUP_ID);
        }
        self.shard(group_id)
    }

    /// JoinGroup: answered when the round is complete.
    pub async fn join(&self, request: JoinRequest) -> JoinReply {
        let member_id = request.member_id.clone();
        let parked = self
            .member_shard(&request.group_id)
            .and_then(|shard| shard.park(|core, now_ms, waiter| core.join(now_ms, request, waiter)));
        match answer(parked).await {
            Ok(Reply::Join(reply)) => reply,
            Ok(other) => unreachable!("a join was answered with {other:?}"),
            Err(error) => JoinReply::refused(error, &member_id),
        }
    }

    /// SyncGroup: answered when the leader's assignment is in the log.
    pub async fn sync(&self, request: SyncRequest) -> SyncReply {
        let parked = self
            .member_shard(&request.group_id)
            .and_then(|shard| shard.park(|core, now_ms, waiter| core.sync(now_ms, request, waiter)));
        match answer(parked).await {
            Ok(Reply::Sync(reply)) => reply,
            Ok(other) => unreachable!("a sync was answered with {other:?}"),
            // The assignment is lost with the old coordinator: the member must join again.
            Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS) => SyncReply::refused(ErrorCode::REBALANCE_IN_PROGRESS),
            Err(error) => SyncReply::refused(error),
        }
    }

    /// Heartbeat.
    pub fn heartbeat(
        &self,
        group_id: &str,
        generation_id: i32,
        member_id: &str,
        group_instance_id: Option<&str>,
    ) -> ErrorCode {
        let beat = self.member_shard(group_id).and_then(|shard| {
            shard.with_machine(|core, now_ms| {
                core.heartbeat(now_ms, group_id, generation_id, member_id, group_instance_id)
            })
        });
        match beat {
            Ok(code) => code,
            // The member keeps its place during the load, so an error would only make it ask again.
            Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS) => ErrorCode::NONE,
            Err(error) => error,
        }
    }

    /// ConsumerGroupHeartbeat. The request is made at once; its answer comes when the log has what it rests on.
    pub fn beat(&self, beat: Beat<'_>) -> impl Future<Output = Result<BeatReply, Refusal>> + use<> {
        let parked = beat.check().map(|()| {
            let shard = self.shard(&beat.request.group_id)?;
            shard.park(|core, now_ms, waiter| core.beat(now_ms, beat, waiter))
        });
        async move {
            match answer(parked?).await? {
                Reply::Beat(reply) => reply,
                other => unreachable!("a heartbeat was answered with {other:?}"),
            }
        }
    }

    /// StreamsGroupHeartbeat. It is answered when the log has what the response rests on.
    pub async fn streams_beat(&self, beat: StreamsBeat<'_>) -> Result<Box<StreamsReply>, Refusal> {
        beat.check()?;
        let parked =
            self.shard(&beat.request.group_id)?.park(|core, now_ms, waiter| core.streams_beat(now_ms, &beat, waiter));
        match answer(parked).await? {
            Reply::Streams(reply) => reply,
            other => unreachable!("a heartbeat was answered with {other:?}"),
        }
    }

    /// LeaveGroup for (member id, instance id): a code for each, or one for all.
    pub fn leave(&self, group_id: &str, members: &[(String, Option<String>)]) -> Result<Vec<ErrorCode>, ErrorCode> {
        self.member_shard(group_id)?.with_machine(|core, now_ms| core.leave(now_ms, group_id, members))
    }

    /// OffsetCommit and TxnOffsetCommit: answered when the offsets are in the log; a code for each.
    pub async fn commit(&self, request: CommitRequest) -> Vec<ErrorCode> {
        let offsets_count = request.offsets.len();
        if offsets_count == 0 {
            return Vec::new();
        }
        let parked = self
            .shard(&request.group_id)
            .and_then(|shard| shard.park(|core, now_ms, waiter| core.commit(now_ms, request, waiter)));
        match answer(parked).await {
            Ok(Reply::Commit(codes)) => codes,
            Ok(other) => unreachable!("a commit was answered with {other:?}"),
            Err(error) => vec![error; offsets_count],
        }
    }

    /// Ends a transaction in a partition of `__consumer_offsets`: done when the marker is on every in-sync replica, and its offsets count.
    pub async fn mark(&self, offsets_partition: i32, marker: Marker) -> Result<(), ErrorCode> {
        let parked = self
            .shards
            .get(offsets_partition)
            .and_then(|shard| shard.park(|core, _, waiter| core.mark(marker, waiter)));
        match answer(parked).await? {
            Reply::Mark(result) => result,
            other => unreachable!("a marker was answered with {other:?}"),
        }
    }

    /// What `read` takes from a group; it gets none if there is no such group.
    pub fn read_group<R>(&self, group_id: &str, read: impl FnOnce(Option<&Group>) -> R) -> Result<R, ErrorCode> {
        self.shard(group_id)?.with_machine(|core, _| read(core.group(group_id)))
    }

    /// Every group of this broker.
    pub fn list(&self) -> GroupList {
        let (groups, is_loading) = self.shards.collect(|core| core.list());
        GroupList { is_loading, groups }
    }

    /// One group; none if it does not exist.
    pub fn describe(&self, group_id: &str) -> Result<Option<GroupDescription>, ErrorCode> {
        self.shard(group_id)?.with_machine(|core, _| core.describe(group_id))
    }

    /// Deletes a group and its offsets.
    pub async fn delete(&self, group_id: &str) -> ErrorCode {
        let parked = self
            .shard(group_id)
            .and_then(|shard| shard.park(|core, now_ms, waiter| core.delete_group(now_ms, group_id, waiter)));
        match answer(parked).await {
            Ok(Reply::Delete(code)) => code,
            Ok(other) => unreachable!("a deletion was answered with {other:?}"),
            Err(error) => error,
        }
    }

    /// OffsetDelete: answered when the offsets are gone from the log; a code for each partition, or one for the group.
    pub async fn delete_offsets(
        &self,
        group_id: &str,
        partitions: Vec<TopicPartition>,
    ) -> Result<Vec<ErrorCode>, ErrorCode> {
        let parked = self.member_shard(group_id).and_then(|shard| {
            shard.park(|core, now_ms, waiter| core.delete_offsets(now_ms, group_id, partitions, waiter))
        });
        match answer(parked).await? {
            Reply::DeleteOffsets(codes) => codes,
            other => unreachable!("a deletion of offsets was answered with {other:?}"),
        }
    }
}

impl Drop for GroupCoordinator {
    fn drop(&mut self) {
        self.shutdown();
    }
}
