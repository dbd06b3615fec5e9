//! Carries out a plan on the active controller, a little at a time: it starts the next few reassignments, watches those
//! in progress, and waits where it must.
//!
//! It stores no plan. Its state is lost with the controller, which only makes the next one wait a little longer.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    BrokerId, Image, MonotonicTime, TopicIdPartition,
    image::{PartitionImage, topics::Placed},
    undo,
};

use crate::{
    BrokerLoad, Goal, Limits, Load, Move, Plan, Traffic, plan,
    report::{PartitionName, Wait},
};

/// The share of the brokers that may be away while lost ones are replaced. One broker always may.
const GONE_MAX_PERCENT: usize = 10;
/// The weight of the newest traffic sample in the moving average. With one sample a minute, about twenty minutes count.
const NEWEST: f64 = 0.05;
/// A report older than this is too old to even out by.
const LOAD_AGE_MAX_MS: i64 = 300_000;
/// The prefix of internal topics. A change of their leader pauses a coordinator's clients, so they are reassigned one
/// at a time.
const INTERNAL: &str = "__";

/// What the balancer is asked to do, and how gently.
#[derive(Clone, Debug, PartialEq)]
pub struct BalanceSettings {
    /// No reassignment is started, whatever else is set.
    pub is_stopped: bool,
    /// Rebalance automatically: even out the brokers, replace lost ones, free space, and distribute replicas over the
    /// racks.
    pub rebalances: bool,
    /// Brokers to be emptied.
    pub leaving: BTreeSet<BrokerId>,
    /// [`Limits::margin`].
    pub margin: f64,
    /// [`Limits::disk_full`].
    pub disk_full: f64,
    /// Copies that one broker may give or take at a time.
    pub moves_per_broker: usize,
    /// How long a broker is away before it counts as lost.
    pub lost_after_ms: i64,
    /// How long a move may make no progress before it is cancelled.
    pub stuck_after_ms: i64,
}

impl BalanceSettings {
    /// Nothing is to begin.
    pub fn is_idle(&self) -> bool {
        self.is_stopped || !self.rebalances && self.leaving.is_empty()
    }
}

/// What to do now.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Step {
    /// Reassignments to begin; a leader's takes effect at once.
    pub begin: Vec<Move>,
    /// Reassignments to cancel.
    pub cancel: Vec<TopicIdPartition>,
    /// Partitions to give back to their preferred leaders.
    pub elect: Vec<TopicIdPartition>,
    /// What it waits for, if it does.
    pub waits_for: Option<Wait>,
}

/// A move under way.
#[derive(Clone, Copy, Debug)]
struct Progress {
    to: BrokerId,
    /// The least that was left to copy so far.
    left: u64,
    since: MonotonicTime,
}

/// What the balancer remembers during one term as active controller.
#[derive(Clone, Debug, Default)]
pub struct Balancer {
    load: Load,
    /// When each broker reported.
    reported: BTreeMap<BrokerId, MonotonicTime>,
    /// Since when a broker that has replicas is away.
    away: BTreeMap<BrokerId, MonotonicTime>,
    /// Moves of ours.
    own: BTreeMap<TopicIdPartition, Progress>,
    /// The partitions whose reassignment has failed, each with the time until which it is left alone.
    resting: BTreeMap<TopicIdPartition, MonotonicTime>,
    /// The plan that the last step was taken from.
    plan: Plan,
}

impl Balancer {
    /// A broker said what it holds.
    pub fn on_load(&mut self, broker_id: BrokerId, load: BrokerLoad, now: MonotonicTime) {
        self.load.brokers.insert(broker_id, load);
        self.reported.insert(broker_id, now);
    }

    /// The traffic of partitions since it was last told, in their order. What is not there stays as it was, for its leader may have been
    /// late.
    pub fn on_traffic(&mut self, image: &Image, measured: &[(TopicIdPartition, Traffic)]) {
        let mut known: BTreeMap<TopicIdPartition, Traffic> =
            std::mem::take(&mut self.load.traffic).into_iter().collect();
        known.retain(|at, _| image.topics.by_id.contains_key(&at.topic_id));
        for (at, new) in measured {
            let known = known.entry(*at).or_insert(*new);
            known.written += (new.written - known.written) * NEWEST;
            known.read += (new.read - known.read) * NEWEST;
        }
        self.load.traffic = known.into_iter().collect();
    }

    /// What is known of the load.
    pub fn load(&self) -> &Load {
        &self.load
    }

    /// The plan that was made last, for whoever wants to see what is ahead.
    pub fn last_plan(&self) -> &Plan {
        &self.plan
    }

    /// Moves of ours that are under way, each with the broker that gets a replica.
    pub fn under_way(&self) -> impl Iterator<Item = (TopicIdPartition, BrokerId)> {
        self.own.iter().map(|(at, progress)| (*at, progress.to))
    }

    /// Continues the reassignments that the previous controller's balancer had started.
    pub fn take_over(&mut self, under_way: impl IntoIterator<Item = (TopicIdPartition, BrokerId)>, now: MonotonicTime) {
        self.own.extend(under_way.into_iter().map(|(at, to)| (at, Progress { to, left: u64::MAX, since: now })));
    }

    /// Looks at the cluster and says what to do now.
    pub fn step(&mut self, image: &Image, orders: &BalanceSettings, now: MonotonicTime) -> Step {
        self.forget_old_loads(image, now);
        self.watch_brokers(image, now);
        let mut step = Step { cancel: self.watch_moves(image, orders, now), ..Step::default() };
        if orders.is_idle() {
            return step;
        }
        let limits = self.limits(image, orders, now);
        let is_gone =
            |id: &BrokerId| limits.lost.contains(id) || orders.leaving.contains(id) && !image.cluster.is_active(*id);
        step.waits_for = self.wait(image, is_gone);
        if step.waits_for.is_some() {
            return step;
        }
        if orders.rebalances {
            step.elect = out_of_place(image).take(orders.moves_per_broker).collect();
        }
        self.plan = plan(image, &self.load, &limits);
        step.begin = self.choose(image, orders, now);
        for begun in step.begin.iter().filter(|begun| begun.goal != Goal::Leaders) {
            let progress = Progress { to: begun.to, left: u64::MAX, since: now };
            self.own.insert(begun.partition, progress);
        }
        step
    }

    /// The limits of a plan with these settings.
    pub fn limits(&self, image: &Image, orders: &BalanceSettings, now: MonotonicTime) -> Limits {
        Limits {
            leaving: orders.leaving.clone(),
            lost: self.lost(image, orders, now),
            rebalances: orders.rebalances,
            margin: orders.margin,
            disk_full: orders.disk_full,
            ..Limits::default()
        }
    }

    /// A move that was to begin was refused.
    pub fn on_refused(&mut self, partition: TopicIdPartition, orders: &BalanceSettings, now: MonotonicTime) {
        self.own.remove(&partition);
        self.resting.insert(partition, now + orders.stuck_after_ms);
    }

    fn forget_old_loads(&mut self, image: &Image, now: MonotonicTime) {
        let is_known = |id: &BrokerId| image.cluster.brokers.contains_key(id);
        self.load.brokers.retain(|id, _| is_known(id));
        self.reported.retain(|id, _| is_known(id));
        for (id, load) in &mut self.load.brokers {
            load.is_old = now - self.reported[id] > LOAD_AGE_MAX_MS;
        }
    }

    fn watch_brokers(&mut self, image: &Image, now: MonotonicTime) {
        let away: BTreeSet<BrokerId> = partitions(image)
            .flat_map(|(_, _, partition)| &partition.replicas)
            .filter(|id| !image.cluster.is_active(**id))
            .copied()
            .collect();
        self.away.retain(|id, _| away.contains(id));
        away.into_iter().for_each(|id| _ = self.away.entry(id).or_insert(now));
    }

    /// The brokers that count as lost. There are none if so many are away that the cause must be something else.
    fn lost(&self, image: &Image, orders: &BalanceSettings, now: MonotonicTime) -> BTreeSet<BrokerId> {
        let live = image.cluster.brokers.values().filter(|broker| broker.is_active()).count();
        let gone_max = ((live + self.away.len()) * GONE_MAX_PERCENT / 100).max(1);
        if !orders.rebalances || self.away.len() > gone_max {
            return BTreeSet::new();
        }
        let is_lost = |since: &MonotonicTime| now - *since >= orders.lost_after_ms;
        self.away.iter().filter(|(_, since)| is_lost(since)).map(|(id, _)| *id).collect()
    }

    /// Follows our moves; those that are stuck are to be cancelled.
    fn watch_moves(&mut self, image: &Image, orders: &BalanceSettings, now: MonotonicTime) -> Vec<TopicIdPartition> {
        let mut stuck = Vec::new();
        let mut landed = Vec::new();
        self.own.retain(|at, progress| {
            let Some(partition) = image.topics.partition(&at.topic_id, at.partition_id) else { return false };
            let whole = self.load.size(partition.leader, *at).unwrap_or(0);
            if !partition.is_moving() {
                landed.push((progress.to, whole));
                return false;
            }
            if partition.adding_replicas != [progress.to] {
                // Somebody has ordered otherwise.
                return false;
            }
            let left = whole.saturating_sub(self.load.size(progress.to, *at).unwrap_or(0));
            if left < progress.left {
                (progress.left, progress.since) = (left, now);
            }
            let is_stuck = now - progress.since >= orders.stuck_after_ms;
            if is_stuck {
                stuck.push(*at);
            }
            !is_stuck
        });
        for (broker, bytes) in landed {
            // Until the broker says so itself.
            let directories = self.load.brokers.get_mut(&broker).map(|load| &mut load.directories);
            for room in directories.into_iter().flatten().filter_map(|directory| directory.room.as_mut()) {
                room.usable = room.usable.saturating_sub(bytes);
            }
        }
        stuck.iter().for_each(|at| _ = self.resting.insert(*at, now + orders.stuck_after_ms));
        self.resting.retain(|_, until| *until > now);
        stuck
    }

    /// Why nothing may begin now.
    fn wait(&self, image: &Image, is_gone: impl Fn(&BrokerId) -> bool) -> Option<Wait> {
        if undo::is_migration_open(image) {
            return Some(Wait::Migration);
        }
        let named = |(at, topic, _): Placed<'_>| PartitionName::new(topic, at);
        let mut foreign = moving(image).filter(|(at, ..)| !self.own.contains_key(at));
        if let Some(first) = foreign.next() {
            let (adding, removing) = (first.2.adding_replicas.clone(), first.2.removing_replicas.clone());
            return Some(Wait::SomebodyElse { first: named(first), adding, removing, count: foreign.count() + 1 });
        }
        let is_behind = |partition: &PartitionImage| {
            !partition.is_moving() && partition.replicas.iter().any(|id| !partition.isr.contains(id) && !is_gone(id))
        };
        let mut behind = partitions(image).filter(|(_, _, partition)| is_behind(partition));
        let first = behind.next()?;
        let replicas = first.2.replicas.iter().filter(|id| !first.2.isr.contains(id)).copied().collect();
        Some(Wait::OutOfSync { first: named(first), replicas, count: behind.count() + 1 })
    }

    /// The moves of the plan that may begin now.
    fn choose(&self, image: &Image, orders: &BalanceSettings, now: MonotonicTime) -> Vec<Move> {
        let mut busy: BTreeMap<BrokerId, usize> = BTreeMap::new();
        let mut is_internal_moving = false;
        for (_, topic, partition) in moving(image) {
            let copying = partition.adding_replicas.iter().chain([&partition.leader]);
            copying.for_each(|id| *busy.entry(*id).or_default() += 1);
            is_internal_moving |= topic.name.starts_with(INTERNAL);
        }
        let mut chosen: Vec<Move> = Vec::new();
        let mut seen = BTreeSet::new();
        for planned in &self.plan.moves {
            let at = planned.partition;
            let Some(topic) = image.topics.by_id.get(&at.topic_id) else { continue };
            let leader = topic.partitions[&at.partition_id].leader;
            let is_internal = topic.name.starts_with(INTERNAL);
            let is_resting = self.resting.get(&at).is_some_and(|until| *until > now);
            let is_free = |id: BrokerId| busy.get(&id).is_none_or(|count| *count < orders.moves_per_broker);
            // A partition's second move depends on its first, whether that can start now or not.
            let is_first = seen.insert(at);
            let is_held_up = is_resting || is_internal && is_internal_moving;
            if !is_first || is_held_up || !is_free(leader) || !is_free(planned.to) {
                continue;
            }
            // The leader sends the copy, whichever broker loses its replica.
            [leader, planned.to].into_iter().for_each(|id| *busy.entry(id).or_default() += 1);
            is_internal_moving |= is_internal;
            chosen.push(planned.clone());
        }
        chosen
    }
}

/// Partitions of topics that stay.
pub(crate) fn partitions(image: &Image) -> impl Iterator<Item = Placed<'_>> {
    image.topics.partitions().filter(|(at, ..)| !image.sidecar.topic_deletions.contains(&at.topic_id))
}

/// Those of them that move, whoever moves them.
pub(crate) fn moving(image: &Image) -> impl Iterator<Item = Placed<'_>> {
    image.topics.moving().filter(|(at, ..)| !image.sidecar.topic_deletions.contains(&at.topic_id))
}

/// The partitions whose preferred leader could lead, and does not.
fn out_of_place(image: &Image) -> impl Iterator<Item = TopicIdPartition> {
    let is_out = |partition: &PartitionImage| {
        let preferred = partition.replicas.first().copied().unwrap_or(PartitionImage::NO_LEADER);
        partition.leader != preferred && partition.isr.contains(&preferred) && !partition.is_moving()
    };
    partitions(image).filter(move |(_, _, partition)| is_out(partition)).map(|(at, _, _)| at)
}

impl Default for BalanceSettings {
    fn default() -> BalanceSettings {
        let Limits { margin, disk_full, .. } = Limits::default();
        BalanceSettings {
            is_stopped: false,
            rebalances: false,
            leaving: BTreeSet::new(),
            margin,
            disk_full,
            moves_per_broker: 5,
            lost_after_ms: 1_800_000,
            stuck_after_ms: 600_000,
        }
    }
}
