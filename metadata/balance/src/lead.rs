//! Even shares of leaders and of what they send. It costs no bytes: the order of a partition's replicas changes, and its leader with it.
//!
//! The order has to change, or Kafka's own election would put the old leader back.

use crate::{
    Goal, Move, Plan, Refusal, RefusalReason,
    bands::{Bands, Measure},
    cluster::{Cluster, Partition, State},
};

/// Leaders, and the bytes that they send in a second, to consumers and followers.
const MEASURES: [Measure; 2] = [Measure::Count, Measure::Rate(256.0 * 1024.0)];
/// The least gain of a leader change, as a share of an average broker.
const GAIN_MIN: f64 = 1e-4;

fn weight(partition: &Partition) -> [f64; 2] {
    [1.0, partition.read + partition.written * (partition.count - 1) as f64]
}

/// Adds to a plan the partitions that should have another leader. Those that it moves anyhow are left to the next one.
pub(crate) fn even_out(cluster: &Cluster<'_>, margin: f64, plan: &mut Plan) {
    // The replicas' order, in places of `cluster.slots`: only the first one matters.
    let mut leaders: Vec<usize> = cluster.partitions.iter().map(|partition| partition.first).collect();
    let mut moving: Vec<_> = plan.moves.iter().map(|it| it.partition).collect();
    moving.sort_unstable();
    let mut has = vec![[0.0; 2]; cluster.brokers.len()];
    let mut total = [0.0; 2];
    for partition in cluster.partitions.iter().filter(|partition| partition.count > 0) {
        let leader = cluster.slots[partition.first] as usize;
        for (measure, weight) in weight(partition).into_iter().enumerate() {
            has[leader][measure] += weight;
            total[measure] += weight;
        }
    }
    let fair = cluster.shares.iter().map(|share| share.map(|share| total.map(|total| total * share)));
    let bands = Bands::new(&fair.collect::<Vec<_>>(), MEASURES, margin);
    if !bands.is_due(&has) {
        return;
    }
    let mut is_better = true;
    while is_better {
        is_better = false;
        for (place, partition) in cluster.partitions.iter().enumerate() {
            plan.steps += 1;
            if partition.state != State::InSync || partition.count < 2 {
                continue;
            }
            let weight = weight(partition);
            let from = cluster.slots[leaders[place]] as usize;
            let others = partition.slots().filter(|slot| cluster.broker(*slot).is_staying() && *slot != leaders[place]);
            let gain = |slot: usize| bands.gain(&has, &weight, from, cluster.slots[slot] as usize);
            let best = others.map(|slot| (gain(slot), slot)).max_by(|a, b| a.0.total_cmp(&b.0));
            let Some((_, slot)) = best.filter(|(gain, _)| *gain > GAIN_MIN) else { continue };
            if moving.binary_search(&partition.at).is_ok() {
                continue;
            }
            let to = cluster.slots[slot] as usize;
            for measure in 0..weight.len() {
                has[from][measure] -= weight[measure];
                has[to][measure] += weight[measure];
            }
            leaders[place] = slot;
            is_better = true;
        }
    }
    let changed = cluster.partitions.iter().zip(&leaders).filter(|(partition, leader)| partition.first != **leader);
    plan.moves.extend(changed.map(|(partition, leader)| {
        let rest = partition.slots().filter(|slot| slot != leader);
        let replicas: Vec<_> = std::iter::once(*leader).chain(rest).map(|slot| cluster.broker(slot).id).collect();
        let from = cluster.broker(partition.first).id;
        Move { partition: partition.at, goal: Goal::Leaders, from, to: replicas[0], replicas, bytes: 0 }
    }));
    let is_uneven = |broker: &usize| (0..MEASURES.len()).any(|it| bands.beyond(*broker, it, has[*broker][it]) != 0.0);
    let uneven = (0..has.len()).filter(is_uneven).map(|broker| cluster.brokers[broker].id);
    let refusal = |broker| Refusal { goal: Goal::Leaders, broker, partition: None, why: RefusalReason::NothingFits };
    plan.refusals.extend(uneven.map(refusal));
}
