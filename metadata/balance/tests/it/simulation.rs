//! Days of clusters under a balancer, a minute at a time: logs that grow, traffic with noise, reports that are lost, brokers that come,
//! go and flap, controllers that change. It has to end up even, at rest, and with little copied.
//!
//! A seed that fails is named; `KEDGE_BALANCE_SEED=17 cargo test -p kedge-balance simulation::one_seed -- --nocapture` shows it.

use std::collections::{BTreeMap, BTreeSet};

use kedge_balance::{BalanceSettings, Balancer, Goal, Traffic};
use kedge_metadata_state::{BrokerId, MonotonicTime, TopicIdPartition};

use crate::common::{GB, Site, settled};

const MINUTE_MS: i64 = 60_000;
const DAY: i64 = 24 * 60;
/// What a broker may take or give for copies in a minute.
const COPIED_IN_A_MINUTE: u64 = 100 * 60 * (1 << 20);
const SEEDS: u64 = 12;

struct World {
    site: Site,
    balancer: Balancer,
    orders: BalanceSettings,
    now: i64,
    /// What has arrived of each copy under way.
    copied: BTreeMap<TopicIdPartition, u64>,
    /// The usual traffic of each partition, and the size at which retention deletes as much as is written.
    usual: BTreeMap<TopicIdPartition, (f64, u64)>,
    copied_bytes: u64,
    begun: usize,
    trace: bool,
}

impl World {
    fn new(seed: u64, brokers: i32, topics: usize) -> World {
        let mut site = Site::new(seed);
        let racks = [1, 1, 3][site.below(3) as usize];
        (1..=brokers).for_each(|id| site.join(id, Some(["a", "b", "c"][id as usize % racks])));
        for _ in 0..topics {
            let partitions = (brokers as usize * 3).min(60);
            site.striped_topic(partitions, 3.min(brokers as usize - 1), |site| GB + site.below(10 * GB));
        }
        let usual = |site: &mut Site, size: u64| (site.below(2 << 20) as f64, size + site.below(size));
        let sizes: Vec<_> = site.partitions.iter().map(|(at, (size, _))| (*at, *size)).collect();
        let usual = sizes.into_iter().map(|(at, size)| (at, usual(&mut site, size))).collect();
        let orders = BalanceSettings { rebalances: true, ..BalanceSettings::default() };
        let (balancer, copied) = (Balancer::default(), BTreeMap::new());
        World { site, balancer, orders, now: 0, copied, usual, copied_bytes: 0, begun: 0, trace: false }
    }

    fn run(&mut self, minutes: i64) {
        (0..minutes).for_each(|_| self.minute());
    }

    fn minute(&mut self) {
        self.now += MINUTE_MS;
        for (at, (written, size_max)) in &self.usual {
            let noise = 0.8 + 0.4 * self.site.below(1_000) as f64 / 1_000.0;
            let (size, traffic) = self.site.partitions.get_mut(at).unwrap();
            *traffic = Traffic { written: written * noise, read: written * noise };
            *size = (*size + (written * noise * 60.0) as u64).min(*size_max);
        }
        self.copy();
        // At rest it looks less often.
        if self.copied.is_empty() && self.now / MINUTE_MS % 10 > 0 {
            return;
        }
        let mut load = self.site.load();
        for (at, copied) in &self.copied {
            let to = load.brokers.get_mut(&self.site.partition(*at).adding_replicas[0]);
            let replicas = to.map(|said| &mut said.directories[0].replicas);
            let replica = replicas.and_then(|replicas| replicas.iter_mut().find(|(it, _)| it == at));
            replica.into_iter().for_each(|(_, size)| *size = *copied);
        }
        for (id, said) in load.brokers {
            // Now and then a report is lost.
            if self.copied.is_empty() || self.site.below(20) > 0 {
                self.balancer.on_load(id, said, MonotonicTime::from_ms(self.now));
            }
        }
        self.balancer.on_traffic(&self.site.image, &load.traffic);
        let step = self.balancer.step(&self.site.image, &self.orders, MonotonicTime::from_ms(self.now));
        if self.trace && (step.waits_for.is_some() || !step.begin.is_empty() || !step.cancel.is_empty()) {
            let moves: Vec<_> = step.begin.iter().map(|it| (it.goal, it.from, it.to, it.bytes / GB)).collect();
            eprintln!("minute {}: {:?} begin {moves:?} cancel {:?}", self.now / MINUTE_MS, step.waits_for, step.cancel);
        }
        for at in step.cancel {
            self.copied.remove(&at);
            self.site.change(at, |partition| {
                partition.replicas.retain(|id| !partition.adding_replicas.contains(id));
                (partition.adding_replicas, partition.removing_replicas) = (Vec::new(), Vec::new());
            });
        }
        for at in step.elect {
            self.site.change(at, |partition| partition.leader = partition.replicas[0]);
        }
        for begun in step.begin {
            if begun.goal == Goal::Leaders {
                self.site.change(begun.partition, |partition| partition.replicas = begun.replicas);
                continue;
            }
            self.begun += 1;
            self.copied.insert(begun.partition, 0);
            self.site.change(begun.partition, |partition| {
                assert!(partition.adding_replicas.is_empty(), "one replica at a time");
                partition.replicas = [&begun.replicas[..], &[begun.from]].concat();
                (partition.adding_replicas, partition.removing_replicas) = (vec![begun.to], vec![begun.from]);
            });
        }
    }

    /// Copies go on, and end.
    fn copy(&mut self) {
        let mut busy: BTreeMap<BrokerId, u64> = BTreeMap::new();
        let ends =
            |site: &Site, at: &TopicIdPartition| [site.partition(*at).leader, site.partition(*at).adding_replicas[0]];
        for at in self.copied.keys() {
            ends(&self.site, at).into_iter().for_each(|id| *busy.entry(id).or_default() += 1);
        }
        let mut done = Vec::new();
        for (at, copied) in &mut self.copied {
            let [leader, to] = ends(&self.site, at);
            if leader < 0 || !self.site.image.cluster.brokers[&to].is_active() {
                continue;
            }
            let speed = COPIED_IN_A_MINUTE / busy[&leader].max(busy[&to]);
            *copied += speed;
            self.copied_bytes += speed;
            if *copied >= self.site.partitions[at].0 {
                done.push(*at);
            }
        }
        for at in done {
            self.copied.remove(&at);
            let alive: BTreeSet<BrokerId> =
                self.site.image.cluster.brokers.values().filter(|it| it.is_active()).map(|it| it.broker_id).collect();
            self.site.change(at, |partition| {
                partition.replicas.retain(|id| !partition.removing_replicas.contains(id));
                let leader = partition.leader;
                *partition = settled(partition.replicas.clone());
                partition.isr.retain(|id| alive.contains(id));
                partition.leader = if partition.isr.contains(&leader) { leader } else { partition.isr[0] };
            });
        }
    }

    /// The least and the most that a staying broker has, as parts of what those of its rack have on average.
    fn share_range(&self) -> (f64, f64) {
        let mut racks: BTreeMap<Option<&str>, Vec<f64>> = BTreeMap::new();
        for (id, used) in self.site.used() {
            let broker = &self.site.image.cluster.brokers[&id];
            if broker.is_active() && !self.orders.leaving.contains(&id) {
                racks.entry(broker.rack.as_deref()).or_default().push(used as f64);
            }
        }
        let parts = racks.into_values().flat_map(|used| {
            let mean = used.iter().sum::<f64>() / used.len() as f64;
            used.into_iter().map(move |used| used / mean)
        });
        parts.fold((f64::MAX, 0.0), |(least, most), part| (part.min(least), part.max(most)))
    }
}

/// A cluster that lives through everything, and must be even and at rest in the end.
fn live(seed: u64, brokers: i32, trace: bool) {
    let mut world = World::new(seed, brokers, 4);
    world.trace = trace;
    let total = world.site.used().values().sum::<u64>();
    world.run(120);
    for _ in 0..4 {
        let id = 1 + world.site.below(brokers as u64) as i32;
        match world.site.below(5) {
            0 => {
                let next = world.site.disks.len() as i32 + 1;
                let rack = world.site.rack_of(id);
                world.site.join(next, rack.as_deref());
            }
            1 if world.site.disks.len() > 4 && world.orders.leaving.is_empty() => _ = world.orders.leaving.insert(id),
            2 => {
                // A restart, and one that lasts.
                let minutes = [5, 60][world.site.below(2) as usize];
                world.site.set_alive(id, false);
                world.run(minutes);
                world.site.set_alive(id, true);
            }
            3 => {
                for _ in 0..5 {
                    world.site.set_alive(id, false);
                    world.run(1);
                    world.site.set_alive(id, true);
                    world.run(2);
                }
            }
            _ => {
                let before = std::mem::take(&mut world.balancer);
                world.balancer.take_over(before.under_way(), MonotonicTime::from_ms(world.now));
            }
        }
        let minutes = world.site.below(300) as i64;
        world.run(minutes);
    }
    world.run(2 * DAY);
    let (least, most) = world.share_range();
    let (begun, copied) = (world.begun, world.copied_bytes);
    assert!(least > 0.85 && most < 1.15, "seed {seed}: uneven, from {least:.2} to {most:.2} of the mean");
    for id in world.orders.leaving.clone() {
        assert_eq!(world.site.used()[&id], 0, "seed {seed}: broker {id} was to be emptied");
    }
    world.run(DAY);
    assert!(world.begun - begun <= 2, "seed {seed}: {} moves in a quiet day", world.begun - begun);
    assert!(copied < 4 * total, "seed {seed}: copied {} GB of {} GB", copied / GB, total / GB);
}

#[test]
fn clusters_end_up_even_and_at_rest_whatever_happens() {
    for seed in 0..SEEDS {
        live(seed, [3, 4, 5, 6, 9, 12][seed as usize % 6], false);
    }
}

#[test]
fn one_seed() {
    let seed = std::env::var("KEDGE_BALANCE_SEED").ok().and_then(|seed| seed.parse().ok());
    let seed: u64 = seed.unwrap_or(1);
    live(seed, [3, 4, 5, 6, 9, 12][seed as usize % 6], std::env::var_os("KEDGE_BALANCE_SEED").is_some());
}

/// The copy goes to a broker that is away, so it makes no progress.
#[test]
fn a_controller_that_takes_over_cancels_what_the_one_before_it_began_and_nothing_else() {
    let mut world = World::new(5, 4, 1);
    world.orders.leaving.insert(1);
    while world.copied.is_empty() {
        world.minute();
    }
    let under_way: Vec<_> = world.balancer.under_way().collect();
    let (at, to) = under_way[0];
    world.site.set_alive(to, false);
    let cancelled = |under_way: Vec<_>| {
        let mut next = Balancer::default();
        next.take_over(under_way, MonotonicTime::from_ms(world.now));
        let mut step = |minutes| {
            next.step(&world.site.image, &world.orders, MonotonicTime::from_ms(world.now + minutes * MINUTE_MS))
        };
        assert_eq!(step(0).cancel, []);
        step(30).cancel.contains(&at)
    };
    assert!(cancelled(under_way));
    // An operator's looks just like it.
    assert!(!cancelled(Vec::new()));
}

#[test]
fn noise_alone_moves_nothing() {
    let mut world = World::new(7, 6, 4);
    world.run(3 * DAY);
    // From now on retention deletes as much as is written: what grows may have to move.
    for (at, (_, size_max)) in &mut world.usual {
        *size_max = world.site.partitions[at].0;
    }
    let begun = world.begun;
    world.run(7 * DAY);
    assert_eq!(world.begun - begun, 0);
}

#[test]
fn three_hundred_brokers_take_five_more_in() {
    let mut world = World::new(3, 300, 40);
    world.run(5);
    let begun = world.begun;
    (301..=305).for_each(|id| world.site.join(id, Some("a")));
    world.run(240);
    assert!(world.begun > begun, "{:?}", world.balancer.last_plan().refusals);
    let (least, most) = world.share_range();
    assert!(least > 0.8 && most < 1.2, "from {least:.2} to {most:.2} of the mean");
}
