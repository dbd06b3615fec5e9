//! Computes a plan: its inputs, its result, and the order of the goals.

use std::collections::BTreeSet;

use kedge_metadata_state::{BrokerId, Image, TopicIdPartition, split_mix};
use serde::{Deserialize, Serialize};

use crate::{
    Load,
    bands::{Bands, Measure},
    bound::least_bytes,
    cluster::{Broker, Cluster, MEASURES},
    draft::Draft,
    even, lead, needs,
};

/// Bytes, replicas, bytes written per second.
const MEASURES_OF_REPLICAS: [Measure; MEASURES] =
    [Measure::Amount(16.0 * 1024.0 * 1024.0), Measure::Count, Measure::Rate(256.0 * 1024.0)];

/// What a plan may do.
#[derive(Clone, Debug, PartialEq)]
pub struct Limits {
    /// Decides between equals. The same seed gives the same plan.
    pub seed: u64,
    /// Brokers to be emptied.
    pub leaving: BTreeSet<BrokerId>,
    /// Brokers that are gone for good: their replicas are made anew elsewhere.
    pub lost: BTreeSet<BrokerId>,
    /// Beside those: room, racks, even shares.
    pub rebalances: bool,
    /// How far from its share a broker may be, as a part of it.
    pub margin: f64,
    /// How full a copy may make a disk.
    pub disk_full: f64,
    /// How many possible moves are looked at in search of a cheaper plan, once there is one. Small clusters gain by it.
    pub effort: u64,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            seed: 0,
            leaving: BTreeSet::new(),
            lost: BTreeSet::new(),
            rebalances: true,
            margin: 0.10,
            disk_full: 0.80,
            effort: 50_000,
        }
    }
}

/// Why a replica or a leader should be elsewhere, most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Goal {
    /// Its broker is to be emptied.
    Leave,
    /// Its broker is gone for good.
    Replace,
    /// Its directory is too full.
    Room,
    /// Its rack has more of the partition's replicas than it need have.
    Racks,
    /// Brokers have uneven shares.
    Even,
    /// Brokers lead uneven shares.
    Leaders,
}

/// One step: a replica that goes to another broker, or a partition that is to be led by another of its replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// Of which partition.
    pub partition: TopicIdPartition,
    /// Why.
    pub goal: Goal,
    /// The broker that has less of it afterwards.
    pub from: BrokerId,
    /// The broker that has more.
    pub to: BrokerId,
    /// The replicas afterwards, the preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// What has to be copied.
    pub bytes: u64,
}

/// Why something that should be elsewhere stays.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RefusalReason {
    /// None of its replicas that is in sync is on a live broker: there is nothing to copy.
    Offline,
    /// Other replicas of it are out of sync: they come first.
    OutOfSync,
    /// Every other live broker has a replica already.
    TooFewBrokers,
    /// No broker that could take it has the room, or has said how much it has.
    NoRoom,
    /// A live broker has not said lately what it holds.
    NoLoad,
    /// A broker is away, and may come back.
    BrokerAway,
    /// Nothing that could move makes it better.
    NothingFits,
}

/// Something that should be elsewhere and stays.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// What it should have served.
    pub goal: Goal,
    /// The broker concerned.
    pub broker: BrokerId,
    /// The partition, unless it is about the broker as a whole.
    pub partition: Option<TopicIdPartition>,
    /// Why it stays.
    pub why: RefusalReason,
}

/// What should move, and what cannot.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    /// In the order in which they should begin. A partition that is named twice moves twice, one after the other.
    pub moves: Vec<Move>,
    /// What should move and stays.
    pub refusals: Vec<Refusal>,
    /// What the moves copy.
    pub bytes: u64,
    /// What any plan for the same goals must copy at least.
    pub least_bytes: u64,
    /// Possible moves that were looked at: the work done, whatever the machine.
    pub steps: u64,
}

/// What should be elsewhere in this cluster.
pub fn plan(image: &Image, load: &Load, limits: &Limits) -> Plan {
    let cluster = Cluster::new(image, load, limits);
    let waits = if limits.rebalances { reasons_to_wait(&cluster) } else { Vec::new() };
    let bands = (limits.rebalances && waits.is_empty()).then(|| replica_bands(&cluster, limits.margin));
    let least_bytes = least_bytes(&cluster, bands.as_ref(), limits.rebalances);
    let mut best = attempt(&cluster, bands.as_ref(), limits, limits.seed, false);
    let mut steps = best.steps;
    if let Some(bands) = &bands {
        // Another order of the moves may copy less, but no plan can copy less than the lower bound.
        let mut seed = limits.seed;
        while best.cost(bands) > (0, 0, least_bytes) && steps + best.steps <= limits.effort {
            seed = split_mix::mix(seed);
            let other = attempt(&cluster, Some(bands), limits, seed, true);
            steps += other.steps.max(1);
            if other.cost(bands) < best.cost(bands) {
                best = other;
            }
        }
    }
    let mut plan = Plan { least_bytes, steps, ..best.into_plan() };
    if bands.is_some() {
        lead::even_out(&cluster, limits.margin, &mut plan);
    }
    plan.refusals.extend(waits);
    plan.refusals.sort_by_key(|refusal| (refusal.goal, refusal.broker, refusal.partition));
    plan
}

/// How far the brokers are from even shares of replicas, bytes and writes, in multiples of an average broker's share. It is zero if
/// all are within the margin.
///
/// A plan that copies only for [`Goal::Even`] either brings this to zero, or lowers it by at least a tenth of the bytes that it copies,
/// in the same unit. Rebalancing therefore ends while the load stays the same. It does not end after a fixed number of plans: where
/// no single move helps, each plan searches at random for moves that help together, and may find some that the last one missed.
pub fn imbalance(image: &Image, load: &Load, limits: &Limits) -> f64 {
    let cluster = Cluster::new(image, load, limits);
    let bands = replica_bands(&cluster, limits.margin);
    let has = Draft::new(&cluster, limits.seed, false).has;
    if bands.is_due(&has) { bands.outside_all(&has) } else { 0.0 }
}

fn replica_bands(cluster: &Cluster<'_>, margin: f64) -> Bands<MEASURES> {
    let judged = cluster.brokers.iter().zip(&cluster.fair).map(|(broker, fair)| broker.is_staying().then_some(*fair));
    Bands::new(&judged.collect::<Vec<_>>(), MEASURES_OF_REPLICAS, margin)
}

/// Shares are not evened out while a broker is away, or has not said what it holds.
fn reasons_to_wait(cluster: &Cluster<'_>) -> Vec<Refusal> {
    let why = |broker: &Broker| match broker.emptied_for {
        Some(_) => None,
        None if !broker.is_live => Some(RefusalReason::BrokerAway),
        None => (!broker.is_known).then_some(RefusalReason::NoLoad),
    };
    let refusal =
        |broker: &Broker| why(broker).map(|why| Refusal { goal: Goal::Even, broker: broker.id, partition: None, why });
    cluster.brokers.iter().filter_map(refusal).collect()
}

/// One way to reach the goals that copy something. The first takes what looks best at each step, the others now and then not.
fn attempt<'a>(
    cluster: &'a Cluster<'a>,
    bands: Option<&Bands<MEASURES>>,
    limits: &Limits,
    seed: u64,
    is_wild: bool,
) -> Draft<'a> {
    let mut draft = Draft::new(cluster, seed, is_wild);
    needs::empty(&mut draft);
    if limits.rebalances {
        needs::make_room(&mut draft);
        needs::mend_racks(&mut draft);
    }
    if let Some(bands) = bands {
        if is_wild {
            even::shake(&mut draft);
        }
        even::even_out(&mut draft, bands);
        even::send_home(&mut draft, bands);
    }
    draft
}
