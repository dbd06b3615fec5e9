//! Changes to the cluster. Whoever rules decides them with the code of `kedge_controller`; one who no longer does tries, too.

use kedge_controller::{
    Context, Decision, Election, Subject, activation, configs,
    deletion::{TopicDeletions, TopicSelector, delete_topics},
    election::{ElectLeadersRequest, elect_leaders},
    isr::{AlterPartitionChange, AlterPartitionRequest, AlterPartitionTopic, TopicReference, alter_partition},
    producer_ids::allocate_producer_ids,
    reassignment,
    topics::{CreatableTopic, CreateTopicsRequest, create_topics},
};
use kedge_metadata_state::{
    Delta, MonotonicTime, PartitionId, TopicIdPartition,
    image::{ConfigResource, ConfigResourceType, PartitionImage, TopicImage},
    sidecar::ReassignmentRequest,
};
use kedge_zookeeper::{
    plan::{PlanInput, PlanMode, plan},
    znodes::ProducerIdBlockZnode,
};

use super::*;

const TOPICS_MAX: usize = 6;

impl World {
    /// Something that an operator, a client or a leader asks of whoever rules.
    pub(super) fn edit(&mut self) -> Checked {
        if !self.zookeeper_rules() && !self.log().rules() {
            return self.zombie_allocates();
        }
        let topics: Vec<Arc<TopicImage>> = self.active_image().topics.by_id.values().cloned().collect();
        let kind = self.random.below(10);
        if topics.is_empty() || (kind == 0 && topics.len() < TOPICS_MAX) {
            return self.create_topic();
        }
        let topic = topics[self.random.below(topics.len())].clone();
        match kind {
            _ if self.random.one_in(4) => self.move_partition(&topic),
            1 if topics.len() > 1 => self.delete_topic(&topic),
            2 | 3 => self.alter_config(&topic.name),
            4 | 5 => self.allocate_producer_ids(),
            6 => {
                let request = ElectLeadersRequest { election: Election::Preferred, partitions: None };
                self.decide(|context| elect_leaders(context, &request)).map(drop)
            }
            _ => self.restore_isr(&topic),
        }
    }

    pub(super) fn create_topic(&mut self) -> Checked {
        self.topics_made += 1;
        // Names come back with other ids, as after a delete and a create.
        let name = format!("t{}", self.topics_made % (TOPICS_MAX + 2));
        let num_partitions = 1 + self.random.below(3);
        let topic = CreatableTopic { name, num_partitions, replication_factor: 3, ..Default::default() };
        let request = CreateTopicsRequest { topics: vec![topic], validate_only: false };
        let results = self.decide(|context| create_topics(context, &request))?.unwrap_or_default();
        for result in results {
            let outcome = result.result.map_or_else(|error| error.to_string(), |created| created.topic_id.to_string());
            self.note(format!("topic {} is created: {outcome}", result.name));
        }
        Ok(())
    }

    fn delete_topic(&mut self, topic: &TopicImage) -> Checked {
        self.note(format!("topic {} is deleted", topic.name));
        self.decide(|context| delete_topics(context, &[TopicSelector::Id(topic.topic_id)]))?;
        self.finish_deletions()
    }

    /// A ZooKeeper controller forgets a topic when every replica has acknowledged that it is deleted.
    pub(super) fn finish_deletions(&mut self) -> Checked {
        if !self.zookeeper_rules() || !self.dead_brokers().is_empty() {
            return Ok(());
        }
        let Some(ruler) = self.controller_znode().controller_id else { return Ok(()) };
        let mut deletions = TopicDeletions::default();
        deletions.follow(&self.tree());
        for broker_id in BROKERS {
            if !self.network.connects(ruler, broker_id) {
                continue;
            }
            for (topic_id, partition_id) in deletions.outstanding_on(broker_id) {
                self.decide(|context| {
                    deletions.acknowledged(context, broker_id, &[TopicIdPartition { topic_id, partition_id }])
                })?;
            }
        }
        Ok(())
    }

    fn alter_config(&mut self, topic_name: &str) -> Checked {
        let is_set = !self.random.one_in(4);
        let change = configs::ConfigChange {
            name: "retention.ms".to_owned(),
            operation: if is_set { configs::ConfigOperation::Set } else { configs::ConfigOperation::Delete },
            value: is_set.then(|| self.random.below(1000).to_string()),
        };
        let resource =
            ConfigResource { resource_type: ConfigResourceType::Topic, resource_name: topic_name.to_owned() };
        let changes = [configs::ResourceChanges { resource, changes: vec![change] }];
        self.note(format!("topic {topic_name} gets a config"));
        self.decide(|context| configs::incremental_alter_configs(context, &changes, false)).map(drop)
    }

    fn allocate_producer_ids(&mut self) -> Checked {
        let brokers = self.active_image().cluster.brokers;
        let Some((&broker_id, registration)) = brokers.iter().next() else { return Ok(()) };
        let broker_epoch = registration.broker_epoch;
        match self.decide(|context| allocate_producer_ids(context, broker_id, broker_epoch))? {
            Some(Ok(block)) => self.give_producer_ids(block.first_producer_id, "the controller"),
            Some(Err(_)) | None => Ok(()),
        }
    }

    fn some_partition(&mut self, topic: &TopicImage) -> (PartitionId, Arc<PartitionImage>) {
        let index = self.random.below(topic.partitions.len());
        let (partition_id, partition) = topic.partitions.iter().nth(index).expect("below their number");
        (*partition_id, partition.clone())
    }

    /// An operator moves a partition, or thinks better of it; some do it by a tool of Kafka 2.3.
    fn move_partition(&mut self, topic: &TopicImage) -> Checked {
        let (partition_id, _) = self.some_partition(topic);
        let mut replicas = BROKERS.to_vec();
        replicas.rotate_left(self.random.below(BROKERS.len()));
        replicas.truncate(1 + self.random.below(BROKERS.len()));
        self.note(format!("{}-{partition_id} is to move to {replicas:?}", topic.name));
        let is_old_tool = self.is_up && self.zookeeper_rules() && self.random.one_in(3);
        if is_old_tool && !self.raw_tree().contains(znodes::REASSIGN_PARTITIONS) {
            let request = ReassignmentRequest { topic: topic.name.clone(), partition: partition_id, replicas };
            let create = Op::create(znodes::REASSIGN_PARTITIONS, znodes::encode_reassignment(&[request]));
            self.zookeeper.outside_write(&[create]).expect("it was not there");
            return Ok(());
        }
        let partitions = vec![(partition_id, (!self.random.one_in(3)).then_some(replicas))];
        let topics = vec![reassignment::ReassignableTopic { name: topic.name.clone(), partitions }];
        let request = reassignment::AlterPartitionReassignmentsRequest { topics };
        self.decide(|context| reassignment::alter_partition_reassignments(context, &request)).map(drop)
    }

    /// Whoever rules ends what has arrived, and serves old tools.
    pub(super) fn look_after_moves(&mut self) -> Checked {
        match self.zookeeper_rules() || self.log().rules() {
            true => self.decide(reassignment::scan).map(drop),
            false => Ok(()),
        }
    }

    /// The leader of a partition wants everybody who is there in the ISR.
    fn restore_isr(&mut self, topic: &TopicImage) -> Checked {
        let image = self.active_image();
        let (partition_id, partition) = self.some_partition(topic);
        let Some(leader) = image.cluster.brokers.get(&partition.leader) else { return Ok(()) };
        let at = TopicIdPartition { topic_id: topic.topic_id, partition_id };
        let is_there = |replica: &&BrokerId| match &self.brokers[replica].apache {
            Some(apache) => apache.role(&at).is_some_and(|role| role.leader_epoch == partition.leader_epoch),
            None => self.brokers[replica].is_registered(),
        };
        let change = AlterPartitionChange {
            partition_id,
            leader_epoch: partition.leader_epoch,
            new_isr: partition.replicas.iter().filter(is_there).map(|replica| (*replica, -1)).collect(),
            leader_recovery_state: partition.leader_recovery_state,
            partition_epoch: partition.partition_epoch,
        };
        let topics = vec![AlterPartitionTopic { topic: TopicReference::Id(topic.topic_id), partitions: vec![change] }];
        let request = AlterPartitionRequest { broker_id: partition.leader, broker_epoch: leader.broker_epoch, topics };
        let response = self.decide(|context| alter_partition(context, &request))?;
        let state = response.and_then(|results| results.ok()?.pop()?.result.ok());
        if let Some((apache, state)) = self.apache(partition.leader).zip(state) {
            apache.isr_changed(&at, &state);
        }
        Ok(())
    }

    /// A controller that was deposed just now still takes a block: nothing fences it.
    fn zombie_allocates(&mut self) -> Checked {
        if !self.is_up || self.zombie_blocks >= 20 || self.leader().driver.state() != DriverState::Committing {
            return Ok(());
        }
        self.zombie_blocks += 1;
        let tree = self.raw_tree();
        let Some(node) = tree.get(znodes::PRODUCER_ID_BLOCK) else { return Ok(()) };
        let start = self.tree().next_producer_id;
        self.give_producer_ids(start, "a deposed ZooKeeper controller")?;
        let block = ProducerIdBlockZnode { broker_id: 1, block_start: start, block_end: start + 999 };
        let set = Op::set(znodes::PRODUCER_ID_BLOCK, block.encode(), Some(node.stat.zk_version));
        self.zookeeper.outside_write(&[set]).expect("nobody moves in between");
        Ok(())
    }

    fn give_producer_ids(&mut self, start: i64, by: &str) -> Checked {
        if start < self.producer_ids_given {
            return Err(format!("{by} hands out producer ids from {start} twice"));
        }
        self.producer_ids_given = start + 1000;
        Ok(())
    }

    // ---- the two shells of the one controller ------------------------------------------------

    /// Whoever rules decides; nothing if nobody can just now, or if he died over it.
    fn decide<T>(&mut self, decide: impl FnOnce(&mut Context<'_>) -> Decision<T>) -> Result<Option<T>, String> {
        if self.zookeeper_rules() {
            return self.decide_in_tree(decide);
        }
        let leader = self.log().leader;
        self.decide_in_quorum(leader, |context, _| decide(context))
    }

    /// The broker that rules the tree decides, writes unit by unit, and may die between any two.
    fn decide_in_tree<T>(&mut self, decide: impl FnOnce(&mut Context<'_>) -> Decision<T>) -> Result<Option<T>, String> {
        let can_write = |ruler: &BrokerId| self.reaches_zookeeper(*ruler) && self.zookeeper_rules();
        let Some(ruler) = self.controller_znode().controller_id.filter(can_write) else { return Ok(None) };
        let image = self.tree();
        let World { settings, random, now, .. } = self;
        let decision = decide(&mut Context {
            image: &image,
            settings,
            now_ms: *now,
            monotonic_now: MonotonicTime::from_ms(*now),
            next_offset: 0,
            random,
        });
        // The tree has the ephemerals instead.
        let units = decision.units.into_iter().filter(|unit| !matches!(unit.subject, Subject::Broker(_)));
        for (index, unit) in units.enumerate() {
            if index > 0 && self.random.one_in(60) {
                self.kill_broker(ruler);
                return Ok(None);
            }
            self.write_tree(&unit.records);
            self.wrote(self.tree_epoch(), ruler)?;
            self.agreed = self.tree();
        }
        self.push_to_brokers();
        Ok(Some(decision.response))
    }

    fn write_tree(&mut self, records: &[Record]) {
        let before = self.tree();
        let mut delta = Delta::new(&before);
        delta.replay_all(records).expect("a decision fits the image it was made on");
        let (after, touched) = delta.apply();
        let shadow = self.raw_tree();
        let input = PlanInput {
            before: &before,
            after: &after,
            touched: &touched,
            records,
            shadow: &shadow,
            controller_epoch: self.controller_epoch(),
            mode: PlanMode::Authority,
        };
        for multi in plan(input).expect("the shadow is fresh").stages.into_iter().flatten() {
            self.zookeeper.outside_write(&multi).expect("nobody moves in between");
        }
    }

    /// Leaders and ISRs agree with the brokers that are there.
    pub(super) fn revisit_tree(&mut self) -> Checked {
        self.decide_in_tree(activation::revisit).map(drop)
    }

    /// A controller of the quorum decides and commits under its term; nothing if it does not rule, or is frozen.
    pub(super) fn decide_in_quorum<T>(
        &mut self,
        controller_id: BrokerId,
        decide: impl FnOnce(&mut Context<'_>, &mut Liveness) -> Decision<T>,
    ) -> Result<Option<T>, String> {
        if !self.rules(controller_id) || self.controllers[&controller_id].is_frozen {
            return Ok(None);
        }
        let log = self.log();
        let next_offset = log.end_offset();
        let mut image = log.image;
        if image.features.zk_migration_state == ZkMigrationState::PreMigration {
            // What an earlier move left there does not count (the gate of the controller runtime).
            image.topics = Default::default();
        }
        let World { settings, random, now, controllers, runtime, .. } = self;
        let controller = controllers.get_mut(&controller_id).expect("there are three");
        let mut context = Context {
            image: &image,
            settings,
            now_ms: *now,
            monotonic_now: MonotonicTime::from_ms(*now),
            next_offset,
            random,
        };
        let decision = decide(&mut context, &mut controller.liveness);
        if decision.is_empty() {
            return Ok(Some(decision.response));
        }
        let term = controller.term.as_ref().expect("it rules");
        let epoch = check::Epoch::Quorum(term.controller_epoch);
        let units = decision.units.into_iter().map(|unit| Unit { records: unit.records, at: *now }).collect();
        let committed = runtime.block_on(controller.store.commit(Fence::ControllerTerm(term), units));
        if self.log().rules() {
            self.agreed = self.log().image;
        }
        match committed {
            Ok(outcomes) if outcomes.iter().all(|outcome| matches!(outcome, Outcome::Committed(_))) => {
                self.wrote(epoch, controller_id)?;
                self.tell_committed(controller_id);
                Ok(Some(decision.response))
            }
            Ok(outcomes) => Err(format!("the log does not take what the controller decided: {outcomes:?}")),
            Err(error) => {
                self.note(format!("controller {controller_id} resigns: {error}"));
                self.depose(controller_id);
                let next = self.random.one_of(&CONTROLLERS);
                self.elect(next).map(|()| None)
            }
        }
    }
}
