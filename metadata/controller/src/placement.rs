//! Where new partitions go: striped over racks and brokers (the rules of Kafka's `StripedReplicaPlacer`).
//!
//! Goals, in order:
//! 1. a partition's replicas are on distinct brokers, spread over as many racks as there are;
//! 2. the first replica, which will lead, is on a live broker, and live brokers lead equally often;
//! 3. inside a rack, live brokers come before fenced ones; a broker that is shutting down, or being emptied (cordoned), gets nothing;
//! 4. two partitions rarely have the same set of replicas.
//!
//! Racks form a ring, and each partition starts one rack further on than the one before. After each turn of the ring, the choice of broker
//! inside every rack moves on by one. When every live broker has led once, racks and brokers are shuffled. With racks of equal size, every
//! broker gets the same number of replicas between two shuffles. Brokers without a rack form one rack of their own.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    BrokerId, Image,
    image::{BrokerRegistration, TopicImage},
};

use crate::random::{RandomSource, below, shuffle};

/// Why nothing can be placed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlacementError {
    /// Zero or negative.
    #[error("the replication factor {0} is not positive")]
    NotPositive(i16),
    /// There are not as many brokers.
    #[error(
        "the replication factor {replication_factor} is above the {brokers} brokers that are neither shutting down nor cordoned"
    )]
    TooFewBrokers {
        /// Asked for.
        replication_factor: i16,
        /// Registered, not shutting down and not cordoned.
        brokers: usize,
    },
    /// Nobody could lead.
    #[error("all registered brokers are fenced, shutting down or cordoned")]
    NoneActive,
}

/// Replicas for `count` partitions, the preferred leader first.
pub fn place(
    image: &Image,
    count: usize,
    replication_factor: i16,
    random: &mut dyn RandomSource,
) -> Result<Vec<Vec<BrokerId>>, PlacementError> {
    let mut ring = RackRing::new(image, random);
    let wanted = usize::try_from(replication_factor).unwrap_or(0);
    if wanted == 0 {
        return Err(PlacementError::NotPositive(replication_factor));
    }
    if ring.unfenced_count() == 0 {
        return Err(PlacementError::NoneActive);
    }
    let brokers = ring.racks.iter().map(|rack| rack.unfenced.len() + rack.fenced.len()).sum();
    if wanted > brokers {
        return Err(PlacementError::TooFewBrokers { replication_factor, brokers });
    }
    Ok((0..count).map(|_| ring.next_partition(wanted, random)).collect())
}

/// Replicas for `count` more partitions of a topic on ZooKeeper, as Kafka's ZooKeeper controller chooses them. The leaders continue the
/// rotation that began with partition 0, so a topic that grows one partition at a time stays balanced.
///
/// Returns `None` if fewer brokers are running than the topic has replicas.
pub(crate) fn continue_rotation(image: &Image, topic: &TopicImage, count: usize) -> Option<Vec<Vec<BrokerId>>> {
    let first_replicas = &topic.partitions.values().next()?.replicas;
    let first_leader = *first_replicas.first()?;
    let running: Vec<&BrokerRegistration> = candidates(image).filter(|broker| !broker.fenced).collect();
    if running.len() < first_replicas.len() {
        return None;
    }
    let start = running.iter().position(|broker| broker.broker_id >= first_leader).unwrap_or(0);
    let racks_count = running.iter().map(|broker| &broker.rack).collect::<BTreeSet<_>>().len();
    let ring = alternate_racks(running);
    let others = ring.len() - 1;
    // After each turn of the leaders, the followers move one step further away, so that the sets of replicas differ.
    let mut shift = start;
    let assign = |partition: usize| {
        shift += usize::from(partition.is_multiple_of(ring.len()));
        let leader = (partition + start) % ring.len();
        let follower = |step: usize| ring[(leader + 1 + (shift * racks_count + step) % others) % ring.len()];
        let mut unused: Vec<&BrokerRegistration> = (0..others).map(follower).collect();
        let mut replicas = vec![ring[leader]];
        while replicas.len() < first_replicas.len() {
            let is_in_new_rack = |broker: &&BrokerRegistration| replicas.iter().all(|it| it.rack != broker.rack);
            let next = unused.iter().position(is_in_new_rack).unwrap_or(0);
            replicas.push(unused.remove(next));
            unused.rotate_left(next);
        }
        replicas.iter().map(|broker| broker.broker_id).collect()
    };
    Some((topic.partitions.len()..).take(count).map(assign).collect())
}

/// The first broker of each rack, then the second of each, and so on.
fn alternate_racks(brokers: Vec<&BrokerRegistration>) -> Vec<&BrokerRegistration> {
    let mut rack_sizes: BTreeMap<&Option<String>, usize> = BTreeMap::new();
    let mut ordered = BTreeMap::new();
    for broker in brokers {
        let place_in_rack = rack_sizes.entry(&broker.rack).or_default();
        ordered.insert((*place_in_rack, &broker.rack), broker);
        *place_in_rack += 1;
    }
    ordered.into_values().collect()
}

/// The brokers that can get new replicas, in the order of their IDs.
fn candidates(image: &Image) -> impl Iterator<Item = &BrokerRegistration> {
    let brokers = image.cluster.brokers.values().map(|broker| &**broker);
    brokers.filter(|broker| {
        // A registration keeps that mark when the shutdown is complete.
        let is_shutting_down = broker.in_controlled_shutdown && !broker.fenced;
        !is_shutting_down && !broker.is_cordoned() && !image.configs.is_cordoned(broker.broker_id)
    })
}

/// The brokers of one rack.
#[derive(Default)]
struct Rack {
    unfenced: Vec<BrokerId>,
    fenced: Vec<BrokerId>,
    /// Position of the next leader among `unfenced`: each leads once before any leads twice.
    next_leader: usize,
    /// Position from which the followers are counted for a leader in another rack.
    first_follower: usize,
}

impl Rack {
    fn lead(&mut self) -> BrokerId {
        let position = self.next_leader % self.unfenced.len();
        self.next_leader += 1;
        self.unfenced[position]
    }

    /// Brokers of this rack in the order in which this partition would take them as followers. In the leader's rack, its neighbours
    /// come first. Other racks begin `steps` after their first follower.
    fn followers(&self, leader: BrokerId, steps: usize) -> impl Iterator<Item = BrokerId> {
        let rotated = |brokers: &'_ [BrokerId], from: usize| {
            let split = if brokers.is_empty() { 0 } else { from % brokers.len() };
            [&brokers[split..], &brokers[..split]].concat()
        };
        let of_leader = self.unfenced.iter().position(|broker_id| *broker_id == leader);
        let position = of_leader.map_or(self.first_follower + steps, |position| position + 1);
        let unfenced = rotated(&self.unfenced, position);
        let fenced = rotated(&self.fenced, position);
        unfenced.into_iter().chain(fenced).filter(move |broker_id| *broker_id != leader)
    }
}

/// All racks, and where the next partition starts.
struct RackRing {
    racks: Vec<Rack>,
    start: usize,
    /// Partitions since the last shuffle.
    placed: usize,
}

impl RackRing {
    fn new(image: &Image, random: &mut dyn RandomSource) -> RackRing {
        let mut by_name: BTreeMap<Option<&str>, Rack> = BTreeMap::new();
        for registration in candidates(image) {
            let rack = by_name.entry(registration.rack.as_deref()).or_default();
            let brokers = if registration.fenced { &mut rack.fenced } else { &mut rack.unfenced };
            brokers.push(registration.broker_id);
        }
        let mut racks: Vec<_> = by_name.into_values().collect();
        for rack in &mut racks {
            let brokers = rack.unfenced.len().max(rack.fenced.len()).max(1);
            rack.next_leader = below(random, brokers);
            rack.first_follower = below(random, brokers);
        }
        let start = if racks.is_empty() { 0 } else { below(random, racks.len()) };
        RackRing { racks, start, placed: 0 }
    }

    fn unfenced_count(&self) -> usize {
        self.racks.iter().map(|rack| rack.unfenced.len()).sum()
    }

    /// One partition's replicas. There must be a live broker and enough brokers.
    fn next_partition(&mut self, replication_factor: usize, random: &mut dyn RandomSource) -> Vec<BrokerId> {
        let unfenced_count = self.unfenced_count();
        if self.placed == unfenced_count && unfenced_count > 1 {
            self.reshuffle(random);
        }
        let racks_count = self.racks.len();
        let ring: Vec<_> = (self.start..self.start + racks_count).map(|position| position % racks_count).collect();
        let leading_rack = *ring
            .iter()
            .find(|rack| !self.racks[**rack].unfenced.is_empty())
            .expect("some rack has a live broker: the caller checked");
        let leader = self.racks[leading_rack].lead();
        let turn = self.placed / racks_count;
        let mut followers: Vec<Vec<BrokerId>> = vec![Vec::new(); racks_count];
        for (distance, rack) in ring.iter().enumerate() {
            followers[*rack] = self.racks[*rack].followers(leader, turn + distance).collect();
        }
        followers.iter_mut().for_each(|brokers| brokers.reverse());
        let mut replicas = vec![leader];
        let mut first_lap = true;
        while replicas.len() < replication_factor {
            for rack in &ring {
                // The leader's rack has its share of the first lap.
                if replicas.len() == replication_factor || (first_lap && *rack == leading_rack) {
                    continue;
                }
                replicas.extend(followers[*rack].pop());
            }
            first_lap = false;
        }
        self.start = (self.start + 1) % racks_count;
        self.placed += 1;
        replicas
    }

    /// A new order, so that the next partitions do not repeat the same sets.
    fn reshuffle(&mut self, random: &mut dyn RandomSource) {
        shuffle(random, &mut self.racks);
        for rack in &mut self.racks {
            shuffle(random, &mut rack.unfenced);
            shuffle(random, &mut rack.fenced);
        }
        self.placed = 0;
    }
}
