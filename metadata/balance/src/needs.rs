//! The goals that come before even shares: draining brokers, freeing space in full log directories, and distributing
//! replicas over the racks.

use std::cmp::Reverse;

use crate::{Goal, RefusalReason, cluster::State, draft::Draft};

/// Gives the replicas of brokers that leave or are lost to others.
pub(crate) fn empty(draft: &mut Draft<'_>) {
    for (from, broker) in draft.cluster.brokers.iter().enumerate() {
        let Some(goal) = broker.emptied_for else { continue };
        let mut slots = draft.held[from].clone();
        // Large ones first: they are the hardest to place.
        slots.sort_by_key(|slot| (Reverse(draft.partition(*slot).bytes), *slot));
        for slot in slots {
            match best_target(draft, slot, usize::MAX) {
                Some(to) => draft.relocate(slot, to, goal),
                None => draft.refuse(slot, goal),
            }
        }
    }
}

/// Brokers that are looked at as targets; more only if none of them will do.
const TARGETS: usize = 32;

/// The broker that should have this replica: one in a rack with the fewest others, at most `others_max`, and of those the one that
/// has least.
fn best_target(draft: &mut Draft<'_>, slot: u32, others_max: usize) -> Option<usize> {
    let cluster = draft.cluster;
    if draft.partition(slot).state != State::InSync {
        return None;
    }
    for others in 0..=others_max.min(draft.partition(slot).count - 1) {
        let racks = cluster.racks.iter().filter(|brokers| {
            draft.steps += 1;
            brokers.first().is_some_and(|first| draft.others_in_rack(slot, *first) == others)
        });
        let targets: Vec<&[usize]> = racks.map(Vec::as_slice).collect();
        let count: usize = targets.iter().map(|brokers| brokers.len()).sum();
        let found = (count > TARGETS).then(|| least_filled(draft, slot, &targets, TARGETS)).flatten();
        let found = found.or_else(|| least_filled(draft, slot, &targets, count));
        if found.is_some() {
            return found;
        }
    }
    None
}

/// The one that has least of `sample` of these brokers that could take the replica.
fn least_filled(draft: &mut Draft<'_>, slot: u32, racks: &[&[usize]], sample: usize) -> Option<usize> {
    let weight = draft.partition(slot).weight();
    let mut best: Option<(f64, usize)> = None;
    let mut left = sample;
    // From each rack its part, beginning anywhere.
    for (place, brokers) in racks.iter().enumerate() {
        let part = left.div_ceil(racks.len() - place).min(brokers.len());
        left -= part;
        let start = if part < brokers.len() { draft.below(brokers.len()) } else { 0 };
        for step in start..start + part {
            let to = brokers[step % brokers.len()];
            draft.steps += 1;
            if !draft.is_open(slot, to) || !draft.has_room(slot, to) {
                continue;
            }
            let has = std::array::from_fn(|it| draft.has[to][it] + weight[it]);
            let fill = draft.cluster.fill(to, &has) / draft.tie_breaker();
            if best.is_none_or(|(least, _)| fill < least) {
                best = Some((fill, to));
            }
        }
    }
    best.map(|(_, to)| to)
}

/// Takes the fewest bytes out of each directory that is too full.
pub(crate) fn make_room(draft: &mut Draft<'_>) {
    let cluster = draft.cluster;
    for (from, broker) in cluster.brokers.iter().enumerate().filter(|(_, broker)| broker.is_staying()) {
        let said = cluster.load.brokers.get(&broker.id).map_or(&[][..], |said| &said.directories);
        for (directory, said) in broker.directories.iter().zip(said).filter(|(directory, _)| directory.excess > 0) {
            let is_here =
                |slot: &u32| said.replicas.binary_search_by_key(&draft.partition(*slot).at, |it| it.0).is_ok();
            let slots = draft.held[from].iter().copied().filter(is_here).collect();
            if !relieve(draft, from, slots, directory.excess) {
                draft.refuse_broker(from, Goal::Room, RefusalReason::NoRoom);
            }
        }
    }
}

/// Takes `excess` bytes away from a broker by some of these replicas. False if that is not enough.
fn relieve(draft: &mut Draft<'_>, from: usize, mut slots: Vec<u32>, mut excess: u64) -> bool {
    slots.sort_by_key(|slot| (draft.partition(*slot).bytes, *slot));
    while excess > 0 && !slots.is_empty() {
        // The smallest that is enough by itself, unless smaller ones come closer.
        let enough = slots.partition_point(|slot| draft.partition(*slot).bytes < excess);
        let fits = slots.get(enough).is_some_and(|slot| draft.partition(*slot).bytes / 11 <= excess / 10);
        let slot = slots.remove(if fits { enough } else { enough.saturating_sub(1) });
        let others = draft.others_staying_in_rack(slot, from);
        if let Some(to) = best_target(draft, slot, others) {
            draft.relocate(slot, to, Goal::Room);
            excess = excess.saturating_sub(draft.partition(slot).bytes);
        }
    }
    excess == 0
}

/// Takes replicas out of racks that have more of their partition than another rack would have with them.
pub(crate) fn mend_racks(draft: &mut Draft<'_>) {
    let cluster = draft.cluster;
    for partition in &cluster.partitions {
        // One move for each replica makes it as even as it gets.
        for _ in partition.slots() {
            draft.steps += 1;
            let broker_of = |slot: usize| draft.slots[slot] as usize;
            let candidates = partition.slots().filter(|slot| cluster.brokers[broker_of(*slot)].is_staying());
            // Among equal ones the last is taken, so that the preferred leader stays.
            let crowded = candidates.max_by_key(|slot| draft.others_in_rack(*slot as u32, broker_of(*slot)));
            let Some(slot) = crowded else { break };
            let others = draft.others_staying_in_rack(slot as u32, broker_of(slot));
            let held =
                |rack: usize| partition.slots().filter(|it| cluster.brokers[broker_of(*it)].rack == rack).count();
            let could_take = |(rack, staying): (usize, &Vec<usize>)| held(rack) < others && held(rack) < staying.len();
            if others == 0 || !cluster.racks.iter().enumerate().any(could_take) {
                break;
            }
            match best_target(draft, slot as u32, others - 1) {
                Some(to) => draft.relocate(slot as u32, to, Goal::Racks),
                None => {
                    draft.refuse(slot as u32, Goal::Racks);
                    break;
                }
            }
        }
    }
}
