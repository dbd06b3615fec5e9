//! The least that any plan must copy.

use crate::{
    bands::Bands,
    cluster::{Cluster, MEASURES, Partition, State},
};

/// The largest of what each goal needs by itself: one move may serve several.
pub(crate) fn least_bytes(cluster: &Cluster<'_>, bands: Option<&Bands<MEASURES>>, rebalances: bool) -> u64 {
    let movable = || cluster.partitions.iter().filter(|partition| partition.state == State::InSync);
    let emptied = movable().map(|partition| {
        let leaving = partition.slots().filter(|slot| cluster.broker(*slot).emptied_for.is_some());
        partition.bytes * leaving.count() as u64
    });
    let emptied = emptied.sum();
    if !rebalances {
        return emptied;
    }
    let staying: Vec<usize> = cluster.racks.iter().map(Vec::len).collect();
    let racks = movable().map(|partition| partition.bytes * surplus(cluster, partition, &staying));
    let directories = cluster.brokers.iter().filter(|broker| broker.is_staying()).flat_map(|it| &it.directories);
    let room = directories.map(|directory| directory.excess).sum();
    let even = bands.map_or(0, |bands| uneven(cluster, bands));
    emptied.max(racks.sum()).max(room).max(even)
}

/// What the staying brokers have too much or too little of bytes, whichever is more.
fn uneven(cluster: &Cluster<'_>, bands: &Bands<MEASURES>) -> u64 {
    let mut has = vec![0.0; cluster.brokers.len()];
    for partition in &cluster.partitions {
        partition.slots().for_each(|slot| has[cluster.slots[slot] as usize] += partition.bytes as f64);
    }
    let (mut above, mut below) = (0.0, 0.0);
    for (broker, has) in has.into_iter().enumerate() {
        let off = bands.beyond(broker, 0, has);
        (above, below) = (above + f64::max(off, 0.0), below - f64::min(off, 0.0));
    }
    f64::max(above, below) as u64
}

/// How many replicas have to change racks until those are as even as they can be.
fn surplus(cluster: &Cluster<'_>, partition: &Partition, staying: &[usize]) -> u64 {
    let rack = |slot| cluster.broker(slot).rack;
    let is_alone = |slot: usize| partition.slots().all(|other| other == slot || rack(other) != rack(slot));
    if partition.slots().all(is_alone) {
        return 0;
    }
    let mut held = vec![0; staying.len()];
    partition.slots().for_each(|slot| held[rack(slot)] += 1);
    let mut moves = 0;
    loop {
        let fullest = (0..held.len()).max_by_key(|rack| held[*rack]).unwrap_or(0);
        let taker = (0..held.len()).filter(|rack| held[*rack] < staying[*rack]).min_by_key(|rack| held[*rack]);
        let Some(taker) = taker.filter(|taker| held[*taker] + 1 < held[fullest]) else { return moves };
        (held[fullest], held[taker]) = (held[fullest] - 1, held[taker] + 1);
        moves += 1;
    }
}
