//! A cluster to plan for: brokers with disks, partitions with sizes, and what becomes of them when a plan is carried out.

use std::{collections::BTreeMap, sync::Arc};

use kedge_balance::{BrokerLoad, DirectoryLoad, Load, Move, Room, Traffic};
use kedge_metadata_state::{
    BrokerId, Dialect, Image, MetadataVersion, TopicId, TopicIdPartition, Uuid,
    image::{BrokerRegistration, LeaderRecoveryState, PartitionImage, TopicImage},
    split_mix::{self, Random},
};

pub(crate) const GB: u64 = 1 << 30;

#[derive(Clone)]
pub(crate) struct Site {
    pub(crate) image: Image,
    /// Size, and traffic, of each partition.
    pub(crate) partitions: BTreeMap<TopicIdPartition, (u64, Traffic)>,
    /// The disk of each broker.
    pub(crate) disks: BTreeMap<BrokerId, u64>,
    random: Random,
}

impl Site {
    pub(crate) fn new(seed: u64) -> Site {
        let image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
        Site { image, partitions: BTreeMap::new(), disks: BTreeMap::new(), random: Random::new(seed) }
    }

    /// A cluster without racks.
    pub(crate) fn of(seed: u64, brokers: i32) -> Site {
        let mut site = Site::new(seed);
        (1..=brokers).for_each(|id| site.join(id, None));
        site
    }

    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        ((u128::from(self.random.next_u64()) * u128::from(bound)) >> 64) as u64
    }

    pub(crate) fn join(&mut self, broker_id: BrokerId, rack: Option<&str>) {
        let registration =
            BrokerRegistration { rack: rack.map(str::to_owned), ..BrokerRegistration::new(broker_id, 1) };
        self.image.cluster.brokers.insert(broker_id, Arc::new(registration));
        self.disks.entry(broker_id).or_insert(10_000 * GB);
    }

    pub(crate) fn rack_of(&self, broker_id: BrokerId) -> Option<String> {
        self.image.cluster.brokers[&broker_id].rack.clone()
    }

    /// Alive or not; a broker that is not is out of every ISR that has others.
    pub(crate) fn set_alive(&mut self, broker_id: BrokerId, is_alive: bool) {
        let mut registration = (*self.image.cluster.brokers[&broker_id]).clone();
        registration.fenced = !is_alive;
        self.image.cluster.brokers.insert(broker_id, Arc::new(registration));
        self.change_all(|_, partition| {
            if !partition.replicas.contains(&broker_id) {
                return;
            }
            if is_alive {
                partition.isr.retain(|id| *id != broker_id);
                partition.isr.push(broker_id);
            } else if partition.isr.len() > 1 {
                partition.isr.retain(|id| *id != broker_id);
            }
            if partition.leader == broker_id && !is_alive || partition.leader < 0 {
                let next =
                    partition.replicas.iter().find(|id| partition.isr.contains(id) && (is_alive || **id != broker_id));
                partition.leader = next.copied().unwrap_or(PartitionImage::NO_LEADER);
            }
        });
    }

    pub(crate) fn change_all(&mut self, change: impl Fn(TopicIdPartition, &mut PartitionImage)) {
        let all: Vec<TopicIdPartition> = self.image.topics.partitions().map(|(at, ..)| at).collect();
        all.into_iter().for_each(|at| self.change(at, |partition| change(at, partition)));
    }

    pub(crate) fn change(&mut self, at: TopicIdPartition, change: impl FnOnce(&mut PartitionImage)) {
        let mut partition = PartitionImage::clone(self.image.topics.partition(&at.topic_id, at.partition_id).unwrap());
        change(&mut partition);
        self.image.topics.put_partition(at, partition);
    }

    /// A topic whose partitions have these replicas and sizes.
    pub(crate) fn topic(&mut self, partitions: impl IntoIterator<Item = (Vec<BrokerId>, u64)>) -> TopicId {
        let number = self.image.topics.by_id.len() as u64 + 1;
        let mut bytes = [0; 16];
        bytes[..8].copy_from_slice(&split_mix::mix(number).to_be_bytes());
        bytes[8..].copy_from_slice(&number.to_be_bytes());
        let (topic_id, name) = (Uuid::from_bytes(bytes), format!("topic-{number}"));
        let mut topic = TopicImage { name, topic_id, partitions: BTreeMap::new() };
        for (partition_id, (replicas, size)) in (0..).zip(partitions) {
            self.partitions.insert(TopicIdPartition { topic_id, partition_id }, (size, Traffic::default()));
            topic.partitions.insert(partition_id, Arc::new(settled(replicas)));
        }
        self.image.topics.insert(Arc::new(topic));
        topic_id
    }

    /// A topic placed as Kafka would, in stripes.
    pub(crate) fn striped_topic(
        &mut self,
        partitions: usize,
        factor: usize,
        size: impl Fn(&mut Site) -> u64,
    ) -> TopicId {
        let live = self.image.cluster.brokers.values().filter(|it| it.is_active());
        let brokers: Vec<BrokerId> = live.map(|it| it.broker_id).collect();
        let start = self.below(brokers.len() as u64) as usize;
        let partitions: Vec<_> = (start..start + partitions)
            .map(|first| {
                let replicas = (first..first + factor).map(|at| brokers[at % brokers.len()]).collect();
                (replicas, size(self))
            })
            .collect();
        self.topic(partitions)
    }

    pub(crate) fn partition(&self, at: TopicIdPartition) -> &PartitionImage {
        self.image.topics.partition(&at.topic_id, at.partition_id).unwrap()
    }

    /// What each broker has on its disks.
    pub(crate) fn used(&self) -> BTreeMap<BrokerId, u64> {
        let mut used: BTreeMap<BrokerId, u64> = self.disks.keys().map(|id| (*id, 0)).collect();
        for (at, (size, _)) in &self.partitions {
            self.partition(*at).replicas.iter().for_each(|id| *used.entry(*id).or_default() += size);
        }
        used
    }

    pub(crate) fn leaders(&self) -> BTreeMap<BrokerId, usize> {
        let mut leaders: BTreeMap<BrokerId, usize> = self.disks.keys().map(|id| (*id, 0)).collect();
        for at in self.partitions.keys() {
            *leaders.entry(self.partition(*at).replicas[0]).or_default() += 1;
        }
        leaders
    }

    /// What the brokers would say now, each with one directory.
    pub(crate) fn load(&self) -> Load {
        let mut replicas: BTreeMap<BrokerId, Vec<(TopicIdPartition, u64)>> = BTreeMap::new();
        for (at, (size, _)) in &self.partitions {
            for id in &self.partition(*at).replicas {
                replicas.entry(*id).or_default().push((*at, *size));
            }
        }
        let used = self.used();
        let live = self.image.cluster.brokers.values().filter(|it| it.is_active()).map(|it| it.broker_id);
        let broker = |id: BrokerId| {
            let room = Room { total: self.disks[&id], usable: self.disks[&id].saturating_sub(used[&id]) };
            let replicas = replicas.get(&id).cloned().unwrap_or_default();
            (id, BrokerLoad { is_old: false, directories: vec![DirectoryLoad { room: Some(room), replicas }] })
        };
        let traffic = self.partitions.iter().map(|(at, (_, traffic))| (*at, *traffic));
        Load { brokers: live.map(broker).collect(), traffic: traffic.collect() }
    }

    /// Carries a move out at once.
    pub(crate) fn carry_out(&mut self, step: &Move) {
        self.change(step.partition, |partition| *partition = settled(step.replicas.clone()));
    }
}

/// A partition at rest.
pub(crate) fn settled(replicas: Vec<BrokerId>) -> PartitionImage {
    PartitionImage {
        directories: vec![Uuid::ZERO; replicas.len()],
        isr: replicas.clone(),
        leader: replicas[0],
        replicas,
        removing_replicas: Vec::new(),
        adding_replicas: Vec::new(),
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        previous_isr: Default::default(),
        leader_recovery_state: LeaderRecoveryState::Recovered,
        leader_epoch: 0,
        partition_epoch: 0,
    }
}
