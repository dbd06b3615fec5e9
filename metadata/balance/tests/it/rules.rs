//! What every plan keeps to, on random clusters; and the mistakes that others made, each as a test.

use std::collections::{BTreeMap, BTreeSet};

use kedge_balance::{Goal, Limits, Plan, Refusal, RefusalReason, imbalance, plan};
use kedge_metadata_state::{BrokerId, TopicIdPartition};
use proptest::prelude::*;

use crate::common::{GB, Site};

/// The plans that a cluster may need, apart from those that only the random search finds.
const ROUNDS_MAX: usize = 12;
/// The planner rounds to this when it compares two drafts.
const COST_PRECISION: f64 = 1e-6;

fn limits() -> Limits {
    Limits { effort: 20_000, ..Limits::default() }
}

fn leaving(ids: impl IntoIterator<Item = BrokerId>) -> Limits {
    Limits { leaving: ids.into_iter().collect(), ..limits() }
}

fn of_leaving(plan: &Plan) -> impl Iterator<Item = &Refusal> {
    plan.refusals.iter().filter(|refusal| refusal.goal == Goal::Leave)
}

/// A cluster with racks, sizes by a power law, brokers that joined lately, and partitions that move or are out of sync.
fn random_site(seed: u64) -> (Site, Limits) {
    let mut site = Site::new(seed);
    let brokers = 1 + site.below(30) as i32;
    let racks = site.below(5);
    let rack = |site: &mut Site| (racks > 0).then(|| format!("r{}", site.below(racks)));
    for id in 1..=brokers {
        let rack = rack(&mut site);
        site.join(id, rack.as_deref());
    }
    for _ in 0..1 + site.below(8) {
        let factor = 1 + site.below(3.min(brokers as u64)) as usize;
        let count = 1 + site.below(40) as usize;
        site.striped_topic(count, factor, |site| GB << site.below(7));
    }
    for id in brokers + 1..=brokers + site.below(3) as i32 {
        let rack = rack(&mut site);
        site.join(id, rack.as_deref());
    }
    let mut limits = limits();
    let all: Vec<BrokerId> = site.disks.keys().copied().collect();
    let pick = |site: &mut Site| all[site.below(all.len() as u64) as usize];
    if site.below(3) == 0 {
        limits.leaving.insert(pick(&mut site));
    }
    if site.below(4) == 0 {
        let dead = pick(&mut site);
        site.set_alive(dead, false);
        limits.lost.insert(dead);
    }
    let partitions: Vec<TopicIdPartition> = site.partitions.keys().copied().collect();
    for at in partitions {
        let luck = site.below(20);
        let other = pick(&mut site);
        site.change(at, |partition| {
            if luck == 0 && !partition.replicas.contains(&other) {
                partition.adding_replicas = vec![other];
                partition.removing_replicas = vec![partition.replicas[0]];
                partition.replicas.push(other);
            } else if luck == 1 && partition.isr.len() > 1 {
                partition.isr.retain(|id| *id == partition.leader);
            }
        });
    }
    (site, limits)
}

/// The most replicas of a partition in one rack.
fn crowd(site: &Site, replicas: &[BrokerId]) -> usize {
    let mut racks: BTreeMap<Option<&str>, usize> = BTreeMap::new();
    for id in replicas {
        *racks.entry(site.image.cluster.brokers[id].rack.as_deref()).or_default() += 1;
    }
    racks.into_values().max().unwrap_or(0)
}

fn check_rules(site: &Site, limits: &Limits, plan: &Plan) {
    let mut now: BTreeMap<TopicIdPartition, Vec<BrokerId>> = BTreeMap::new();
    let mut arrived: BTreeMap<BrokerId, u64> = BTreeMap::new();
    for step in &plan.moves {
        let partition = site.partition(step.partition);
        assert!(
            partition.adding_replicas.is_empty() && partition.removing_replicas.is_empty(),
            "it moves already: {step:?}"
        );
        let before = now.entry(step.partition).or_insert_with(|| partition.replicas.clone());
        let after = &step.replicas;
        assert_eq!(after.len(), before.len(), "the replication factor stays");
        assert_eq!(after.iter().collect::<BTreeSet<_>>().len(), after.len(), "one replica on a broker: {step:?}");
        let new: Vec<_> = after.iter().filter(|id| !before.contains(id)).collect();
        match step.goal {
            Goal::Leaders => assert!(new.is_empty() && after[0] == step.to && before[0] == step.from),
            _ => assert_eq!(new, [&step.to], "one replica at a time"),
        }
        let is_gone = |id: &BrokerId| !site.image.cluster.brokers[id].is_active();
        let in_sync = |id: &BrokerId| partition.isr.contains(id);
        assert!(
            partition.replicas.iter().all(|id| in_sync(id) || is_gone(id)),
            "what is out of sync comes first: {step:?}"
        );
        assert!(
            !limits.leaving.contains(&step.to) && !limits.lost.contains(&step.to) && !is_gone(&step.to),
            "{step:?}"
        );
        if !matches!(step.goal, Goal::Leave | Goal::Replace) {
            assert!(crowd(site, after) <= crowd(site, before), "racks: {step:?}");
        }
        *arrived.entry(step.to).or_default() += step.bytes;
        now.insert(step.partition, after.clone());
    }
    // In any order of completion: nothing that leaves is counted.
    let used = site.used();
    for (id, bytes) in arrived.into_iter().filter(|(_, bytes)| *bytes > 0) {
        assert!(
            (used[&id] + bytes) as f64 <= site.disks[&id] as f64 * limits.disk_full,
            "broker {id} gets {bytes} bytes"
        );
    }
    assert_eq!(plan.bytes, plan.moves.iter().map(|step| step.bytes).sum::<u64>());
}

/// Checks the gain that [`imbalance`] promises. A replica has at least 1 GB here, so the gain has a fixed minimum, and the imbalance
/// divided by that minimum bounds the number of such plans.
fn check_gain(site: &Site, limits: &Limits, before: f64, copied_bytes: u64) {
    let brokers = site.image.cluster.brokers.values();
    let staying = brokers.filter(|it| it.is_active() && !limits.leaving.contains(&it.broker_id)).count();
    let mean_bytes = site.used().values().sum::<u64>() as f64 / staying as f64;
    let gain_min = 0.1 * copied_bytes as f64 / mean_bytes - COST_PRECISION;
    let after = imbalance(&site.image, &site.load(), limits);
    assert!(
        after < before && (after == 0.0 || before - after >= gain_min),
        "copying {copied_bytes} bytes changed the imbalance from {before} to {after}"
    );
}

/// Checks and carries out plans for a random cluster until one is empty, and returns how many had moves.
fn rebalance(seed: u64) -> usize {
    let (mut site, limits) = random_site(seed);
    let without_search = Limits { effort: 0, ..limits.clone() };
    let first = plan(&site.image, &site.load(), &limits);
    let mut bytes = 0;
    let mut rounds = 0;
    let mut ordinary_rounds = 0;
    loop {
        let load = site.load();
        let next = plan(&site.image, &load, &limits);
        assert!(rounds > 0 || next == first, "the same input gives the same plan");
        check_rules(&site, &limits, &next);
        if next.moves.is_empty() {
            break;
        }
        let only_evens_out = next.bytes > 0 && next.moves.iter().all(|step| step.goal >= Goal::Even);
        // How often the random search finds a way out of a dead end is a matter of chance, so only `check_gain` limits that.
        let leaves_dead_end = only_evens_out && plan(&site.image, &load, &without_search).bytes == 0;
        rounds += 1;
        ordinary_rounds += usize::from(!leaves_dead_end);
        assert!(ordinary_rounds <= ROUNDS_MAX, "seed {seed}: still {} moves in round {rounds}", next.moves.len());
        let before = imbalance(&site.image, &load, &limits);
        bytes += next.bytes;
        next.moves.iter().for_each(|step| site.carry_out(step));
        if only_evens_out {
            check_gain(&site, &limits, before, next.bytes);
        }
    }
    assert!(
        bytes >= first.least_bytes || !first.refusals.is_empty(),
        "{bytes} is below the bound of {}",
        first.least_bytes
    );
    rounds
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_plan_keeps_the_rules_and_comes_to_an_end(seed: u64) {
        rebalance(seed);
    }
}

/// With 70 partitions on 22 brokers, no single move helps after two plans. The search then improves the placement eleven more times.
#[test]
fn a_cluster_with_many_dead_ends_gets_more_even_with_every_plan() {
    rebalance(13_034_824_037_559_326_927);
}

/// The seeds are fixed, so that the plans of the random search can count too.
#[test]
fn ordinary_clusters_need_few_plans() {
    for seed in 0..300 {
        let rounds = rebalance(seed);
        assert!(rounds <= ROUNDS_MAX, "seed {seed}: {rounds} plans");
    }
}

#[test]
fn a_broker_that_joins_gets_its_share_of_bytes_and_of_leaders_for_little_more_than_the_least() {
    let mut site = Site::of(1, 3);
    (0..10).for_each(|_| _ = site.striped_topic(30, 2, |site| GB + site.below(20 * GB)));
    site.join(4, None);
    let first = plan(&site.image, &site.load(), &limits());
    assert!(first.bytes as f64 <= first.least_bytes as f64 * 1.05, "{} of at least {}", first.bytes, first.least_bytes);
    for _ in 0..3 {
        let next = plan(&site.image, &site.load(), &limits());
        next.moves.iter().for_each(|step| site.carry_out(step));
    }
    let (used, leaders) = (site.used(), site.leaders());
    let total: u64 = used.values().sum();
    assert!(used.values().all(|used| used * 40 >= total * 9 && used * 40 <= total * 11), "{used:?}");
    assert!(leaders.values().all(|leaders| (67..=83).contains(leaders)), "{leaders:?}");
}

#[test]
fn two_full_disks_are_not_swapped_by_way_of_room_that_a_move_would_free() {
    let mut site = Site::of(1, 2);
    site.disks = [(1, 100 * GB), (2, 100 * GB)].into();
    site.topic([(vec![1], 70 * GB), (vec![2], 70 * GB)]);
    let drained = plan(&site.image, &site.load(), &leaving([1]));
    assert!(drained.moves.is_empty());
    assert!(
        drained.refusals.iter().any(|it| it.goal == Goal::Leave && it.why == RefusalReason::NoRoom),
        "{:?}",
        drained.refusals
    );
}

#[test]
fn a_full_disk_is_relieved_by_few_bytes() {
    let mut site = Site::of(1, 3);
    site.disks = [(1, 100 * GB), (2, 200 * GB), (3, 200 * GB)].into();
    site.topic([10, 3, 40, 30, 5].map(|size| (vec![1], size * GB)));
    let relief = plan(&site.image, &site.load(), &Limits { margin: 5.0, ..limits() });
    assert_eq!(
        relief.moves.iter().map(|step| (step.goal, step.bytes / GB)).collect::<Vec<_>>(),
        [(Goal::Room, 10), (Goal::Room, 3)]
    );
}

#[test]
fn a_copy_in_flight_has_its_room_and_its_partition_is_left_alone() {
    let mut site = Site::of(1, 2);
    site.disks = [(1, 1_000 * GB), (2, 100 * GB)].into();
    let topic_id = site.topic([(vec![1], 60 * GB), (vec![1], 30 * GB)]);
    site.change(TopicIdPartition { topic_id, partition_id: 0 }, |partition| {
        (partition.replicas, partition.adding_replicas, partition.removing_replicas) = (vec![2, 1], vec![2], vec![1]);
    });
    let mut load = site.load();
    // It has just begun.
    let directory = &mut load.brokers.get_mut(&2).unwrap().directories[0];
    (directory.replicas[0].1, directory.room.as_mut().unwrap().usable) = (0, 100 * GB);
    let drained = plan(&site.image, &load, &leaving([1]));
    assert!(drained.moves.is_empty(), "{:?}", drained.moves);
    assert_eq!(
        of_leaving(&drained).map(|it| (it.partition.unwrap().partition_id, it.why)).collect::<Vec<_>>(),
        [(1, RefusalReason::NoRoom)]
    );
}

#[test]
fn old_or_missing_load_stops_even_shares_and_not_a_drain() {
    let mut site = Site::of(1, 4);
    site.striped_topic(40, 2, |_| GB);
    site.join(5, None);
    let mut load = site.load();
    load.brokers.get_mut(&2).unwrap().is_old = true;
    let kept = plan(&site.image, &load, &limits());
    assert!(kept.moves.is_empty());
    assert_eq!(kept.refusals.iter().map(|it| (it.broker, it.why)).collect::<Vec<_>>(), [(2, RefusalReason::NoLoad)]);
    let drained = plan(&site.image, &load, &leaving([1]));
    assert_eq!(drained.moves.len(), 20);
}

#[test]
fn a_broker_that_names_no_room_gets_nothing() {
    let mut site = Site::of(1, 3);
    site.striped_topic(30, 2, |_| GB);
    site.join(4, None);
    site.disks.insert(4, 0);
    let planned = plan(&site.image, &site.load(), &leaving([1]));
    assert!(!planned.moves.is_empty() && planned.moves.iter().all(|step| step.to != 4), "{:?}", planned.moves);
}

#[test]
fn a_rack_that_restarts_moves_nothing_and_one_that_is_lost_is_made_good_and_repaired_when_it_returns() {
    let mut site = Site::new(1);
    (0..9).for_each(|id| site.join(id, Some(["a", "b", "c"][id as usize % 3])));
    site.striped_topic(90, 3, |_| GB);
    let of_c = [2, 5, 8];
    of_c.iter().for_each(|id| site.set_alive(*id, false));
    assert!(plan(&site.image, &site.load(), &limits()).moves.is_empty(), "it may come back");
    let lost = Limits { lost: of_c.into(), ..limits() };
    let replaced = plan(&site.image, &site.load(), &lost);
    assert_eq!(replaced.moves.iter().filter(|step| step.goal == Goal::Replace).count(), 90);
    replaced.moves.iter().for_each(|step| site.carry_out(step));
    let settled = plan(&site.image, &site.load(), &lost);
    assert!(
        settled.moves.iter().all(|step| step.goal == Goal::Leaders),
        "two racks for three replicas are 2 + 1, and nothing mends that: {:?}",
        settled.moves
    );
    of_c.iter().for_each(|id| site.set_alive(*id, true));
    let repaired = plan(&site.image, &site.load(), &limits());
    assert_eq!(repaired.moves.iter().filter(|step| step.goal == Goal::Racks).count(), 90);
    repaired.moves.iter().for_each(|step| site.carry_out(step));
    assert!(site.partitions.keys().all(|at| crowd(&site, &site.partition(*at).replicas) == 1));
}

#[test]
fn the_only_replica_that_is_offline_stays_and_the_others_leave() {
    let mut site = Site::of(1, 3);
    site.topic([(vec![1], GB), (vec![1, 2], GB)]);
    site.set_alive(1, false);
    let drained = plan(&site.image, &site.load(), &leaving([1]));
    assert_eq!(drained.moves.iter().map(|step| step.partition.partition_id).collect::<Vec<_>>(), [1]);
    assert!(
        drained.refusals.iter().any(|it| it.why == RefusalReason::Offline && it.partition.unwrap().partition_id == 0)
    );
}

#[test]
fn one_partition_larger_than_any_gap_is_left_where_it_is_and_the_plan_says_why() {
    let mut site = Site::of(1, 2);
    site.topic([(vec![1], 500 * GB), (vec![2], 10 * GB)]);
    let planned = plan(&site.image, &site.load(), &limits());
    assert!(planned.moves.is_empty(), "{:?}", planned.moves);
    assert!(planned.refusals.iter().any(|it| it.why == RefusalReason::NothingFits), "{:?}", planned.refusals);
}

#[test]
fn a_topic_that_is_being_deleted_is_left_alone() {
    let mut site = Site::of(1, 3);
    let topic_id = site.topic([(vec![1, 2], GB)]);
    site.image.sidecar.topic_deletions.insert(topic_id);
    let drained = plan(&site.image, &site.load(), &leaving([1]));
    assert!(drained.moves.is_empty() && of_leaving(&drained).next().is_none());
}
