//! Even shares of replicas, bytes and writes, for the fewest bytes.
//!
//! The sum of what all brokers are out of their bands falls with each move, so this ends, and cannot swing while the load stands still.

use crate::{
    Goal, RefusalReason,
    bands::Bands,
    cluster::{MEASURES, State},
    draft::{Draft, GAIN_MIN},
};

/// Brokers that are tried as the other end of a move: so many of the same rack, and as many of others.
const PEERS: usize = 6;
/// Replicas of a broker that are looked at first; all of them only if none of these will do.
const SAMPLE: usize = 32;
/// Replicas that are moved at random at most.
const SHAKEN_MAX: usize = 3;
/// The fixed cost of a move, as a share of an average broker.
const COST_OF_A_MOVE: f64 = 1e-5;

/// Moves replicas until every broker is in its bands, or nothing helps any more.
pub(crate) fn even_out(draft: &mut Draft<'_>, bands: &Bands<MEASURES>) {
    if !bands.is_due(&draft.has) {
        return;
    }
    let mut is_stuck = vec![false; draft.held.len()];
    loop {
        let outside = |broker: &usize| bands.outside(*broker, &draft.has[*broker]);
        let candidates = (0..draft.held.len()).filter(|broker| !is_stuck[*broker] && outside(broker) > 0.0);
        let Some(worst) = candidates.max_by(|a, b| outside(a).total_cmp(&outside(b))) else { break };
        match best_move(draft, bands, worst, SAMPLE).or_else(|| best_move(draft, bands, worst, usize::MAX)) {
            Some((slot, to)) => draft.relocate(slot, to, Goal::Even),
            None => is_stuck[worst] = true,
        }
    }
    for broker in (0..draft.held.len()).filter(|broker| is_stuck[*broker]) {
        if (0..MEASURES).any(|measure| bands.beyond(broker, measure, draft.has[broker][measure]) != 0.0) {
            draft.refuse_broker(broker, Goal::Even, RefusalReason::NothingFits);
        }
    }
}

/// Moves a few replicas at random: two that only help together are not found one by one.
pub(crate) fn shake(draft: &mut Draft<'_>) {
    for _ in 0..draft.below(SHAKEN_MAX + 1) {
        let (slot, to) = (draft.below(draft.slots.len()) as u32, draft.below(draft.held.len()));
        if may_go(draft, slot, draft.slots[slot as usize] as usize, to) {
            draft.relocate(slot, to, Goal::Even);
        }
    }
}

/// The move from or to this broker with the largest gain for each copied byte.
fn best_move(draft: &mut Draft<'_>, bands: &Bands<MEASURES>, worst: usize, sample: usize) -> Option<(u32, usize)> {
    let off = |measure: usize| bands.off(worst, measure, draft.has[worst][measure]);
    let measure = (0..MEASURES).max_by(|a, b| off(*a).abs().total_cmp(&off(*b).abs()))?;
    let gives = off(measure) > 0.0;
    let mut best: Option<(f64, u32, usize)> = None;
    for peer in peers(draft, worst, measure, gives) {
        let (from, to) = if gives { (worst, peer) } else { (peer, worst) };
        let count = draft.held[from].len();
        let start = if count > sample { draft.below(count) } else { 0 };
        for step in 0..count.min(sample) {
            let slot = draft.held[from][(start + step) % count];
            draft.steps += 1;
            let partition = draft.partition(slot);
            let weight = partition.weight();
            let gain = bands.gain(&draft.has, &weight, from, to);
            let cost = weight[0] / bands.mean[0].max(1.0) + COST_OF_A_MOVE;
            if gain <= cost * GAIN_MIN {
                continue;
            }
            let worth = gain / cost * draft.tie_breaker();
            if best.is_none_or(|(most, ..)| worth > most) && may_go(draft, slot, from, to) {
                best = Some((worth, slot, to));
            }
        }
    }
    best.map(|(_, slot, to)| (slot, to))
}

fn may_go(draft: &Draft<'_>, slot: u32, from: usize, to: usize) -> bool {
    draft.partition(slot).state == State::InSync
        && draft.is_open(slot, to)
        && draft.others_in_rack(slot, to) <= draft.others_staying_in_rack(slot, from)
        && draft.has_room(slot, to)
}

/// The staying brokers that have least of a measure, or most, in the same rack and in others: between racks little may move.
fn peers(draft: &Draft<'_>, worst: usize, measure: usize, least: bool) -> Vec<usize> {
    let brokers = &draft.cluster.brokers;
    let mut peers: [Vec<(f64, usize)>; 2] = [const { Vec::new() }; 2];
    for broker in (0..brokers.len()).filter(|it| *it != worst && brokers[*it].is_staying()) {
        let part = draft.has[broker][measure] / draft.cluster.fair[broker][measure].max(f64::MIN_POSITIVE);
        let key = if least { part } else { -part };
        let peers = &mut peers[usize::from(brokers[broker].rack == brokers[worst].rack)];
        if peers.len() < PEERS || key < peers[PEERS - 1].0 {
            peers.insert(peers.partition_point(|(other, _)| *other <= key), (key, broker));
            peers.truncate(PEERS);
        }
    }
    peers.into_iter().flatten().map(|(_, broker)| broker).collect()
}

/// Takes back each move for even shares that turned out not to be needed, large ones first.
pub(crate) fn send_home(draft: &mut Draft<'_>, bands: &Bands<MEASURES>) {
    let mut moved = std::mem::take(&mut draft.moved);
    moved.sort_by_key(|(slot, _)| (std::cmp::Reverse(draft.partition(*slot).bytes), *slot));
    moved.retain(|(slot, goal)| {
        draft.steps += 1;
        let (here, home) = (draft.slots[*slot as usize] as usize, draft.cluster.slots[*slot as usize] as usize);
        let is_kept = *goal != Goal::Even
            || draft.others_in_rack(*slot, home) > draft.others_staying_in_rack(*slot, here)
            || bands.gain(&draft.has, &draft.partition(*slot).weight(), here, home) < 0.0;
        if !is_kept {
            draft.shift(*slot, home);
        }
        is_kept
    });
    draft.moved = moved;
}
