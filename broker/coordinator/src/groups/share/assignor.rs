//! Shares partitions among members that have the same subscription.

use std::collections::{BTreeMap, VecDeque};

use kedge_protocol::Uuid;

use crate::groups::consumer::Partitions;

/// A target for each member, given its target so far. Every partition gets a member, and every member a partition. The larger of the two
/// sets is spread evenly over the other, and keeps its places as far as that allows.
pub(super) fn assign(partitions: &[(Uuid, i32)], before: &[&Partitions]) -> Vec<Partitions> {
    let mut targets = vec![Partitions::new(); before.len()];
    if partitions.is_empty() {
        return targets;
    }
    let places: BTreeMap<&(Uuid, i32), usize> = partitions.iter().zip(0..).collect();
    let kept = before.iter().enumerate().flat_map(|(member, target)| {
        let places = &places;
        target.iter().filter_map(move |partition| Some((member, *places.get(partition)?)))
    });
    let pairs: Vec<(usize, usize)> = if before.len() <= partitions.len() {
        let kept = kept.map(|(member, partition)| (partition, member));
        spread(partitions.len(), before.len(), kept).into_iter().zip(0..).collect()
    } else {
        (0..).zip(spread(before.len(), partitions.len(), kept)).collect()
    };
    for (member, partition) in pairs {
        targets[member].insert(partitions[partition]);
    }
    targets
}

/// A bin for each item, so that the sizes of the bins differ by at most one. `wished` has pairs of an item and a bin.
fn spread(items_count: usize, bins_count: usize, wished: impl Iterator<Item = (usize, usize)>) -> Vec<usize> {
    let (share, mut extras) = (items_count / bins_count, items_count % bins_count);
    let (mut bins, mut sizes) = (vec![None; items_count], vec![0; bins_count]);
    let mut takes = |bin: usize| {
        let has_room = sizes[bin] < share || (sizes[bin] == share && extras > 0);
        extras -= usize::from(has_room && sizes[bin] == share);
        sizes[bin] += usize::from(has_room);
        has_room
    };
    for (item, bin) in wished {
        if bins[item].is_none() && takes(bin) {
            bins[item] = Some(bin);
        }
    }
    // A bin without room never gets any again, so each is passed over only once.
    let mut open: VecDeque<usize> = (0..bins_count).collect();
    let mut next_bin = || loop {
        let bin = open.pop_front().expect("the bins have room for all items");
        if takes(bin) {
            open.push_back(bin);
            return bin;
        }
    };
    bins.into_iter().map(|bin| bin.unwrap_or_else(&mut next_bin)).collect()
}

#[cfg(test)]
mod tests {
    use kedge_protocol::sample::seeded;

    use super::*;

    #[test]
    fn nobody_and_nothing_is_left_out_and_an_unchanged_group_keeps_its_targets() {
        let (mut random, mut targets) = (seeded(1), Vec::new());
        for _ in 0..2_000 {
            let partitions = Vec::from_iter((0..=(random() % 12) as i32).map(|number| (Uuid::ONE, number)));
            targets.resize(1 + random() as usize % 12, Partitions::new());
            targets = assign(&partitions, &Vec::from_iter(&targets));
            let readers = partitions.iter().map(|it| targets.iter().filter(|target| target.contains(it)).count());
            for counts in [Vec::from_iter(readers), targets.iter().map(Partitions::len).collect()] {
                let (least, most) = (*counts.iter().min().unwrap(), *counts.iter().max().unwrap());
                assert!(least >= 1 && most <= least + 1, "{targets:?}");
            }
            assert_eq!(assign(&partitions, &Vec::from_iter(&targets)), targets);
        }
    }
}
