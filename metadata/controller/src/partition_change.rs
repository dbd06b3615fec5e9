//! Computes one partition's next leader, ISR and replicas, as one PartitionChangeRecord (Kafka's
//! `PartitionChangeBuilder`).
//!
//! [`crate::election`] has the safety argument. Its rules for the choice of a leader are `clean_leader`,
//! `leader_without_isr` and `unclean_leader` here. A reassignment removes its old replicas only in a record whose ISR has all the new ones
//! (`complete_reassignment`). Brokers delete the log of a removed replica, so an earlier removal could delete the only
//! copies of committed records.

use std::borrow::Cow;

use kedge_metadata_state::{
    BrokerId, Image, TopicIdPartition, Uuid,
    apache_4::is_apache_kafka,
    image::{
        LeaderRecoveryState, PartitionImage,
        topics::{NO_LEADER_CHANGE, is_same_list},
    },
    records::{PartitionChangeRecord, PartitionRecord},
};

use crate::{
    Settings,
    cluster_view::{default_directory, is_declared_lost, is_directory_online},
    configs::is_unclean_leader_election_enabled,
    elr,
};

/// How a leader is chosen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Election {
    /// The first replica if it may lead; else the present leader; else any ISR member.
    Preferred,
    /// The present leader if it may lead; else any ISR member.
    #[default]
    Online,
    /// Like `Online`, and if the ISR has nobody, any live replica, at the cost of its missing records.
    Unclean,
}

/// The brokers whose state the present decision changes, which the image does not show yet.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct BrokerChange {
    /// Leaving: out of every ISR, never a leader.
    pub(crate) leaving: Option<BrokerId>,
    /// Arriving: may lead although the image still calls it fenced or does not know it.
    pub(crate) arriving: Option<BrokerId>,
    /// The leaving broker was not shut down cleanly, so it also leaves the eligible leader replicas.
    pub(crate) has_crashed: bool,
}

impl BrokerChange {
    fn is_crashed(self, broker_id: BrokerId) -> bool {
        self.has_crashed && self.leaving == Some(broker_id)
    }
}

/// Builds the change of one partition. Scans create one for every partition, so it allocates only if something changes.
pub(crate) struct PartitionChange<'a> {
    image: &'a Image,
    at: TopicIdPartition,
    partition: &'a PartitionImage,
    election: Election,
    /// Whose configs say whether the election may be unclean.
    topic: Option<(&'a Settings, &'a str)>,
    brokers: BrokerChange,
    /// Made by the controller, not asked for by the leader.
    controller_made: bool,
    target: TargetReplicas<'a>,
    target_recovery_state: LeaderRecoveryState,
}

/// Replicas as the change leaves them.
struct TargetReplicas<'a> {
    replicas: Cow<'a, [BrokerId]>,
    directories: Cow<'a, [Uuid]>,
    removing_replicas: Cow<'a, [BrokerId]>,
    adding_replicas: Cow<'a, [BrokerId]>,
    isr: Cow<'a, [BrokerId]>,
}

impl<'a> PartitionChange<'a> {
    pub(crate) fn new(image: &'a Image, at: TopicIdPartition, partition: &'a PartitionImage) -> PartitionChange<'a> {
        PartitionChange {
            image,
            at,
            partition,
            election: Election::Online,
            topic: None,
            brokers: BrokerChange::default(),
            controller_made: true,
            target: TargetReplicas {
                replicas: Cow::Borrowed(&partition.replicas),
                directories: Cow::Borrowed(&partition.directories),
                removing_replicas: Cow::Borrowed(&partition.removing_replicas),
                adding_replicas: Cow::Borrowed(&partition.adding_replicas),
                isr: Cow::Borrowed(&partition.isr),
            },
            target_recovery_state: partition.leader_recovery_state,
        }
    }

    pub(crate) fn election(mut self, election: Election) -> Self {
        self.election = election;
        self
    }

    /// The election that a partition falls back to when its leader is lost: unclean only where the topic allows it.
    pub(crate) fn election_of_topic(mut self, settings: &'a Settings, topic_name: &'a str) -> Self {
        self.topic = Some((settings, topic_name));
        self
    }

    /// Takes a leaving broker out of the ISR and out of the election, and lets an arriving one in.
    pub(crate) fn brokers(mut self, brokers: BrokerChange) -> Self {
        self.brokers = brokers;
        self.retain_isr(|member| Some(member) != brokers.leaving)
    }

    /// Drops ISR members that fail the test.
    pub(crate) fn retain_isr(mut self, keep: impl Fn(BrokerId) -> bool) -> Self {
        if !self.target.isr.iter().copied().all(&keep) {
            self.target.isr.to_mut().retain(|member| keep(*member));
        }
        self
    }

    /// What the partition's leader asks for.
    pub(crate) fn asked_by_leader(mut self, isr: Vec<BrokerId>, recovery_state: LeaderRecoveryState) -> Self {
        self.controller_made = false;
        self.target.isr = isr.into();
        self.target_recovery_state = recovery_state;
        self
    }

    /// Puts one replica into a log directory.
    pub(crate) fn directory(mut self, broker_id: BrokerId, directory: Uuid) -> Self {
        for (replica, slot) in self.target.replicas.iter().zip(self.target.directories.to_mut()) {
            if *replica == broker_id {
                *slot = directory;
            }
        }
        self
    }

    /// Reassigns the partition. A replica that an earlier reassignment was adding, and that this one does not name, is
    /// removed at once.
    pub(crate) fn reassign(mut self, replicas: &[BrokerId]) -> Self {
        let origin = self.partition.origin();
        let without = |all: &[BrokerId], some: &[BrokerId]| -> Vec<BrokerId> {
            all.iter().copied().filter(|replica| !some.contains(replica)).collect()
        };
        let removing_replicas = without(&origin, replicas);
        let replicas_meanwhile = [replicas, &removing_replicas].concat();
        let directory = |replica: &BrokerId| {
            self.partition.directory(*replica).unwrap_or_else(|| default_directory(self.image, *replica))
        };
        self.target = TargetReplicas {
            directories: replicas_meanwhile.iter().map(directory).collect(),
            adding_replicas: without(replicas, &origin).into(),
            isr: self.target.isr.iter().copied().filter(|member| replicas_meanwhile.contains(member)).collect(),
            replicas: replicas_meanwhile.into(),
            removing_replicas: removing_replicas.into(),
        };
        self
    }

    /// The record, or none if nothing changes or can change.
    pub(crate) fn build(mut self) -> Option<PartitionChangeRecord> {
        let unchanged = PartitionChangeRecord {
            topic_id: self.at.topic_id,
            partition_id: self.at.partition_id,
            ..PartitionChangeRecord::default()
        };
        let mut record = unchanged.clone();
        self.target.complete_reassignment();
        let (leader, unclean) = self.elect();
        if leader != self.partition.leader {
            record.leader = leader;
        }
        let mut recovery_state = self.target_recovery_state;
        if unclean {
            recovery_state = LeaderRecoveryState::Recovering;
        }
        if unclean || (leader != PartitionImage::NO_LEADER && self.target.isr.is_empty()) {
            record.isr = Some(vec![leader]);
        } else if self.target.isr != self.partition.isr
            && (!self.target.isr.is_empty() || self.image.features.has_elr())
        {
            // Without eligible leader replicas, an empty ISR is never stored. Its last member stays in it, because that
            // is the only record of which replica has every committed record and may lead again.
            record.isr = Some(self.target.isr.to_vec());
        }
        if record.leader == NO_LEADER_CHANGE && self.must_bump_leader_epoch(&record) {
            record.leader = self.partition.leader;
        }
        if recovery_state != self.partition.leader_recovery_state {
            record.leader_recovery_state = recovery_state as i8;
        }
        record.replicas = changed(self.target.replicas, &self.partition.replicas);
        record.directories = changed(self.target.directories, &self.partition.directories);
        record.removing_replicas = changed(self.target.removing_replicas, &self.partition.removing_replicas);
        record.adding_replicas = changed(self.target.adding_replicas, &self.partition.adding_replicas);
        let brokers = self.brokers;
        elr::fill_in(self.image, self.partition, &mut record, |replica| !unclean && !brokers.is_crashed(replica));
        (record != unchanged && self.partition.can_change()).then_some(record)
    }

    /// The leader, and whether its election is unclean.
    fn elect(&self) -> (BrokerId, bool) {
        if let Some(leader) = self.clean_leader() {
            return (leader, false);
        }
        if let Some(elected) = self.leader_without_isr() {
            return elected;
        }
        let is_allowed = |(settings, name)| is_unclean_leader_election_enabled(self.image, settings, name);
        if (self.election == Election::Unclean || self.topic.is_some_and(is_allowed))
            && let Some(leader) = self.unclean_leader()
        {
            return (leader, true);
        }
        (PartitionImage::NO_LEADER, false)
    }

    /// The member of the ISR that is to lead, if one is available.
    ///
    /// Each member was given every committed record, so the order among them does not matter for safety. A preferred
    /// election tries the first replica first. Otherwise the present leader stays, which spares the clients a failover,
    /// and after it the order of the assignment decides.
    fn clean_leader(&self) -> Option<BrokerId> {
        let target = &self.target;
        let replicas = || target.replicas.iter().copied();
        let preferred = replicas().next().filter(|_| self.election == Election::Preferred);
        let mut in_order = preferred.into_iter().chain([self.partition.leader]).chain(replicas());
        in_order.find(|replica| target.isr.contains(replica) && self.is_acceptable(*replica))
    }

    /// An eligible leader replica if the ISR is empty, or else the last known leader.
    ///
    /// The last known leader has crashed. Kafka waits for the eligible leader replicas, and without any it counts the
    /// election as unclean. That applies to an Apache Kafka broker here too. A Kedge broker knows whether it has lost
    /// records, and then does not serve before the logs are compared. So it is elected at once and cleanly, just as if it
    /// were still the last member of the ISR.
    fn leader_without_isr(&self) -> Option<(BrokerId, bool)> {
        let PartitionImage { isr, elr, last_known_elr, .. } = self.partition;
        if !self.target.isr.is_empty() || !(isr.is_empty() || self.image.features.has_elr()) {
            return None;
        }
        let replicas = || self.target.replicas.iter().copied();
        let is_eligible =
            |replica: &BrokerId| (isr.contains(replica) || elr.contains(replica)) && !self.brokers.is_crashed(*replica);
        if let Some(leader) = replicas().filter(is_eligible).find(|replica| self.is_acceptable(*replica)) {
            return Some((leader, false));
        }
        let leader = replicas().find(|replica| *last_known_elr == [*replica] && self.is_acceptable(*replica))?;
        let is_apache = self.image.cluster.brokers.get(&leader).is_some_and(|broker| is_apache_kafka(broker));
        let must_wait =
            is_apache && replicas().filter(is_eligible).any(|replica| !is_declared_lost(self.image, replica));
        (!must_wait).then_some((leader, is_apache))
    }

    /// The replica that is to lead although no member of the ISR is available.
    ///
    /// The controller does not know the logs, but the replicas that left the ISR last probably lack the fewest records,
    /// so they come first. That matters for an Apache Kafka broker, which leads at once. A Kedge broker first compares
    /// its log with those of the running replicas, and may hand the partition to one of them.
    fn unclean_leader(&self) -> Option<BrokerId> {
        let replicas = || self.target.replicas.iter().copied();
        let left_last = replicas().filter(|replica| self.partition.previous_isr.replicas.contains(replica));
        left_last.chain(replicas()).find(|replica| self.is_acceptable(*replica))
    }

    /// The broker may lead this partition: alive, and its replica's directory has not failed.
    pub(crate) fn is_acceptable(&self, broker_id: BrokerId) -> bool {
        if self.brokers.leaving == Some(broker_id) {
            return false;
        }
        if self.brokers.arriving != Some(broker_id) && !self.image.cluster.is_active(broker_id) {
            return false;
        }
        let Some(registration) = self.image.cluster.brokers.get(&broker_id) else {
            return true;
        };
        let placed = self.target.replicas.iter().zip(self.target.directories.iter());
        placed.filter(|(replica, _)| **replica == broker_id).all(|(_, at)| is_directory_online(registration, at))
    }

    /// Whether a replica gets its roles from LeaderAndIsr requests, as in ZooKeeper mode or in migration mode. Apache
    /// Kafka's KRaft controller also raises the leader epoch for an ISR shrink during a migration.
    fn has_pushed_replica(&self) -> bool {
        let brokers = &self.image.cluster.brokers;
        self.partition.replicas.iter().filter_map(|replica| brokers.get(replica)).any(|it| it.is_migrating_zk_broker)
    }

    /// Whether the change must raise the leader epoch although the leader stays. A new epoch fences the fetches of a
    /// replica that was removed. And a broker that gets the change in a LeaderAndIsr request may ignore it unless the
    /// leader epoch is higher.
    fn must_bump_leader_epoch(&self, record: &PartitionChangeRecord) -> bool {
        let PartitionChange { partition, target, .. } = self;
        let dialect = &self.image.dialect;
        let replica_lost = partition.replicas.iter().any(|replica| !target.replicas.contains(replica));
        let reassigned = target.replicas != partition.replicas
            || !is_same_list(&target.adding_replicas, &partition.adding_replicas)
            || !is_same_list(&target.removing_replicas, &partition.removing_replicas);
        let isr_shrinks =
            record.isr.as_ref().is_some_and(|isr| partition.isr.iter().any(|member| !isr.contains(member)));
        replica_lost
            || (dialect.bump_on_reassignment && reassigned)
            || (self.controller_made && isr_shrinks && (dialect.bump_on_isr_shrink || self.has_pushed_replica()))
    }
}

impl TargetReplicas<'_> {
    /// A reassignment is over when the whole target is in the ISR: the replicas to remove leave replicas and ISR.
    fn complete_reassignment(&mut self) {
        let removing = &self.removing_replicas;
        let stays = |replica: &BrokerId| !removing.contains(replica);
        let is_in_progress = !removing.is_empty() || !self.adding_replicas.is_empty();
        let mut target = self.replicas.iter().filter(|replica| stays(replica)).peekable();
        if !is_in_progress || target.peek().is_none() || !target.all(|replica| self.isr.contains(replica)) {
            return;
        }
        let placed = self.replicas.iter().copied().zip(self.directories.iter().copied());
        let (replicas, directories): (Vec<_>, Vec<_>) = placed.filter(|(replica, _)| stays(replica)).unzip();
        self.isr.to_mut().retain(stays);
        (self.replicas, self.directories) = (replicas.into(), directories.into());
        (self.removing_replicas, self.adding_replicas) = Default::default();
    }
}

fn changed<T: Clone + PartialEq>(target: Cow<'_, [T]>, present: &[T]) -> Option<Vec<T>> {
    (!is_same_list(&target, present)).then(|| target.into_owned())
}

/// The first state of a partition: ISR = the live replicas in assignment order, led by the first of them; none if nobody
/// is alive.
pub(crate) fn first_state(
    image: &Image,
    at: TopicIdPartition,
    replicas: &[BrokerId],
    arriving: Option<BrokerId>,
) -> Option<PartitionRecord> {
    let alive = |replica: &BrokerId| arriving == Some(*replica) || image.cluster.is_active(*replica);
    let isr: Vec<_> = replicas.iter().copied().filter(alive).collect();
    Some(PartitionRecord {
        partition_id: at.partition_id,
        topic_id: at.topic_id,
        replicas: replicas.to_vec(),
        leader: *isr.first()?,
        isr,
        leader_recovery_state: LeaderRecoveryState::Recovered as i8,
        leader_epoch: 0,
        partition_epoch: 0,
        directories: replicas.iter().map(|replica| default_directory(image, *replica)).collect(),
        ..PartitionRecord::default()
    })
}

/// The first state of a partition that has an assignment in ZooKeeper, but no `state` znode. A reassignment in progress
/// continues.
pub(crate) fn elect_new(
    image: &Image,
    at: TopicIdPartition,
    partition: &PartitionImage,
    arriving: Option<BrokerId>,
) -> Option<PartitionRecord> {
    let adding_replicas = partition.adding_replicas.clone();
    let removing_replicas = partition.removing_replicas.clone();
    let record = first_state(image, at, &partition.replicas, arriving)?;
    Some(PartitionRecord { adding_replicas, removing_replicas, ..record })
}
