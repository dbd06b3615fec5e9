//! Which metadata source a broker boots on ([`boot`]), and what a change of source would break ([`problems`]). Pure.
//!
//! `kedge_metadata_store::membership` says when a change is due. If it has problems, the broker keeps the source that it has.

use kedge_metadata_state::{
    BrokerId, Image, PartitionId, TopicId,
    image::{ConfigResourceType, ZkMigrationState},
};
use kedge_metadata_store::{
    ControllerZnode,
    membership::is_log_authoritative,
    planted::{PlantedBug, has_bug},
};

use crate::{codes, readiness::Problem};

/// Who is the controller according to ZooKeeper.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TreeRule {
    /// `/controller` is absent.
    Nobody,
    /// A broker holds `/controller`.
    Broker,
    /// A quorum has claimed `/controller`.
    Quorum,
}

impl TreeRule {
    /// Reads it from `/controller`.
    pub fn of(controller: &ControllerZnode) -> TreeRule {
        match controller.controller_id {
            None => TreeRule::Nobody,
            Some(_) if controller.kraft_controller_epoch >= 0 => TreeRule::Quorum,
            Some(_) => TreeRule::Broker,
        }
    }
}

/// What a node without `process.roles` finds when it starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BootEvidence {
    /// It knows the voters of a quorum, from its properties or from its source file.
    pub is_armed: bool,
    /// Its source file says that it followed the log last.
    pub followed_log: bool,
    /// Its source file says that the migration was finalized, and it has not learned of an undo since.
    pub saw_finalization: bool,
    /// `/controller`; none while ZooKeeper cannot be reached.
    pub tree: Option<TreeRule>,
    /// ZkMigrationState at the end of the log; none while no voter answers.
    pub log: Option<ZkMigrationState>,
}

/// Where a node boots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Boot {
    /// As a ZooKeeper-mode broker; a change that is due follows while it runs.
    ZooKeeper,
    /// From the quorum's log.
    Log,
    /// Neither is certain yet, for this reason.
    Wait(&'static str),
    /// The node must not start without `process.roles`, for this reason.
    Refuse(&'static str),
}

/// The boot rule (`docs/decisions/0005-the-boot-rule.md`). The properties choose the mode of a new node, and the evidence chooses that of
/// a migrated one. The rule never guesses, because a broker that follows the wrong store loses what the other one has acknowledged.
pub fn boot(evidence: BootEvidence) -> Boot {
    match choose_source(evidence) {
        Boot::ZooKeeper if evidence.saw_finalization => Boot::Refuse(
            "this broker's migration was finalized, so ZooKeeper is out of date, but the quorum's metadata log does \
             not confirm it. If the migration was undone, start the controllers. Otherwise check \
             controller.quorum.voters, and set the broker up as a KRaft broker",
        ),
        chosen => chosen,
    }
}

fn choose_source(evidence: BootEvidence) -> Boot {
    let log_rules = evidence.log.is_some_and(is_log_authoritative);
    if evidence.followed_log && has_bug(PlantedBug::BootTrustsItsFile) {
        return Boot::Log;
    }
    match (evidence.tree, evidence.log) {
        // Only the log can say that a rollback has happened. Here somebody else has taken /controller, and running brokers stay on the log.
        (Some(TreeRule::Broker | TreeRule::Nobody), _) if evidence.followed_log && log_rules => Boot::Log,
        (Some(TreeRule::Broker | TreeRule::Nobody), _) if log_rules => {
            Boot::Wait("the metadata log shows the KRaft quorum in control, but /controller in ZooKeeper does not")
        }
        (Some(TreeRule::Broker), _) => Boot::ZooKeeper,
        (Some(TreeRule::Nobody), None) if evidence.followed_log => Boot::Wait(
            "this broker last used the metadata log, no KRaft controller answers, and ZooKeeper has no controller. \
             Start the controllers and run kedge migrate rollback. If their data is lost, \
             see \"The quorum is lost\" in the runbook",
        ),
        (Some(TreeRule::Nobody), _) => Boot::ZooKeeper,
        (Some(TreeRule::Quorum), _) if !evidence.is_armed => Boot::Wait(
            "a KRaft quorum controls this cluster, but this broker does not know its voters. If the controllers run \
             on the brokers, start those, or see docs/recovery.md if most of them have lost their disks. Otherwise set \
             controller.quorum.voters, \
             controller.listener.names=CONTROLLER, \
             listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT \
             and zookeeper.metadata.migration.enable=true in its properties file, and restart it",
        ),
        (Some(TreeRule::Quorum), None) => Boot::Wait(
            "a KRaft quorum controls this cluster, but none of its controllers answers. Start the controllers. \
             If their data is lost, see \"The quorum is lost\" in the runbook",
        ),
        (Some(TreeRule::Quorum), Some(_)) if log_rules => Boot::Log,
        // The copy, or the last step of a rollback, is under way.
        (Some(TreeRule::Quorum), Some(_)) => Boot::ZooKeeper,
        (None, Some(_)) if evidence.followed_log && log_rules => Boot::Log,
        (None, Some(_)) if evidence.followed_log => {
            Boot::Wait("ZooKeeper cannot be reached, and the cluster has been rolled back to ZooKeeper")
        }
        (None, None) if evidence.followed_log => Boot::Wait("neither ZooKeeper nor the KRaft quorum can be reached"),
        (None, _) => Boot::Wait("ZooKeeper cannot be reached"),
    }
}

/// What the switch of a broker from `before` to `after` would break. The local class is not looked at: partition epochs
/// and directories may well differ.
///
/// `copied` is the log's image at the end of the copy, if the broker saw it. What the copy had and `after` lacks was deleted under the
/// quorum since, which a broker that switches late has to follow. `is_unwritten` says whether the broker has a log for a partition
/// that has never had a record.
pub fn problems(
    broker_id: BrokerId,
    before: &Image,
    copied: Option<&Image>,
    after: &Image,
    is_unwritten: impl Fn(&str, PartitionId) -> bool,
) -> Vec<Problem> {
    let mut replicas = Vec::new();
    let mut leader_epochs = Vec::new();
    let is_deleted = |topic_id: &TopicId| {
        copied.is_some_and(|copied| copied.topics.by_id.contains_key(topic_id))
            && !after.topics.by_id.contains_key(topic_id)
    };
    for topic in before.topics.by_id.values().filter(|topic| !is_deleted(&topic.topic_id)) {
        let is_hidden = before.sidecar.topic_deletions.contains(&topic.topic_id);
        for (partition_id, partition) in &topic.partitions {
            let name = format!("{}-{partition_id}", topic.name);
            match after.topics.partition(&topic.topic_id, *partition_id) {
                // When a broker returns during a topic's deletion, Apache Kafka's controller can create the replicas again that the
                // others have already deleted.
                None if is_hidden && is_unwritten(&topic.name, *partition_id) => {}
                None if partition.replicas.contains(&broker_id) => match after.topics.by_name.get(&topic.name) {
                    Some(other) if *other != topic.topic_id => {
                        replicas.push(format!("{name} (topic ID {} becomes {other})", topic.topic_id));
                    }
                    _ => replicas.push(name),
                },
                // With a higher leader epoch it was moved away since, which nobody told this broker of yet.
                Some(other)
                    if partition.replicas.contains(&broker_id)
                        && !other.replicas.contains(&broker_id)
                        && other.leader_epoch <= partition.leader_epoch =>
                {
                    replicas.push(name);
                }
                Some(other) if other.leader_epoch < partition.leader_epoch => {
                    leader_epochs.push(format!("{name} ({} below {})", other.leader_epoch, partition.leader_epoch));
                }
                Some(_) | None => {}
            }
        }
    }
    let configs = before.configs.by_resource.iter().filter(|(resource, _)| {
        let applies = match resource.resource_type {
            ConfigResourceType::Topic => after.topics.get(&resource.resource_name).is_some(),
            ConfigResourceType::Broker => {
                resource.resource_name.is_empty() || resource.resource_name == broker_id.to_string()
            }
            ConfigResourceType::ClientMetrics | ConfigResourceType::Group => false,
        };
        let has_config = |image: &Image| image.configs.by_resource.contains_key(*resource);
        applies && !has_config(after) && !copied.is_some_and(has_config)
    });
    let configs = configs.map(|(resource, _)| format!("{:?} {:?}", resource.resource_type, resource.resource_name));
    let mut problems = vec![
        Problem::new(codes::SWITCH_REPLICA, replicas),
        Problem::new(codes::SWITCH_EPOCH, leader_epochs),
        Problem::new(codes::SWITCH_CONFIG, configs),
    ];
    problems.retain(|problem| problem.count > 0);
    problems
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{
        Dialect, Record, SidecarRecord,
        records::{MetadataRecord, PartitionRecord},
    };

    use super::*;
    use crate::reconcile::tests::{config, image, partition, topic, topic_id};

    #[track_caller]
    fn check(before: &[Record], after: &[Record], expected: &[&str]) {
        let (before, after) = (image(Dialect::ZOOKEEPER, before), image(Dialect::ZOOKEEPER, after));
        let problems: Vec<String> =
            problems(2, &before, None, &after, |_, _| false).iter().map(ToString::to_string).collect();
        assert_eq!(problems, expected);
    }

    #[test]
    fn a_node_boots_by_evidence_and_never_by_guess() {
        use Boot::{Log, Wait, ZooKeeper};
        use TreeRule::{Broker, Nobody, Quorum};
        use ZkMigrationState as Z;
        let boots = |tree, log, followed_log| {
            let found = boot(BootEvidence { is_armed: true, followed_log, saw_finalization: false, tree, log });
            match found {
                Boot::Refuse(_) => "refuse",
                Wait(_) => "wait",
                Log => "log",
                ZooKeeper => "zookeeper",
            }
        };
        // Its file is right, old, or a lie: the tree and the log together decide.
        for followed_log in [false, true] {
            assert_eq!(boots(Some(Broker), Some(Z::PreMigration), followed_log), "zookeeper");
            assert_eq!(boots(Some(Broker), None, followed_log), "zookeeper");
            assert_eq!(boots(Some(Quorum), Some(Z::Migration), followed_log), "log");
            assert_eq!(boots(Some(Quorum), Some(Z::PostMigration), followed_log), "log");
            assert_eq!(boots(Some(Quorum), Some(Z::PreMigration), followed_log), "zookeeper");
            assert_eq!(boots(Some(Quorum), None, followed_log), "wait");
            assert_eq!(boots(None, None, followed_log), "wait");
        }
        // ZooKeeper down: file and quorum must agree.
        assert_eq!(boots(None, Some(Z::Migration), true), "log");
        assert_eq!(boots(None, Some(Z::PostMigration), true), "log");
        assert_eq!(boots(None, Some(Z::PreMigration), true), "wait");
        assert_eq!(boots(None, Some(Z::Migration), false), "wait");
        // An election is under way, or somebody deleted the quorum's claim.
        assert_eq!(boots(Some(Nobody), Some(Z::PreMigration), true), "zookeeper");
        assert_eq!(boots(Some(Nobody), Some(Z::Migration), true), "log");
        assert_eq!(boots(Some(Nobody), Some(Z::Migration), false), "wait");
        // A broker took what was not given back.
        assert_eq!(boots(Some(Broker), Some(Z::PostMigration), true), "log");
        assert_eq!(boots(Some(Broker), Some(Z::Migration), false), "wait");
        assert_eq!(boots(Some(Nobody), None, true), "wait");
        assert_eq!(boots(Some(Nobody), None, false), "zookeeper");
        let unarmed = BootEvidence {
            is_armed: false,
            followed_log: false,
            saw_finalization: false,
            tree: Some(Quorum),
            log: None,
        };
        assert!(matches!(boot(unarmed), Wait(_)));
    }

    #[test]
    fn a_broker_that_saw_the_finalization_never_boots_on_zookeeper() {
        use ZkMigrationState as Z;
        let evidence =
            |tree, log| BootEvidence { is_armed: true, followed_log: true, saw_finalization: true, tree, log };
        for tree in [None, Some(TreeRule::Nobody), Some(TreeRule::Broker), Some(TreeRule::Quorum)] {
            for log in [None, Some(Z::None), Some(Z::PreMigration), Some(Z::Migration)] {
                assert_ne!(boot(evidence(tree, log)), Boot::ZooKeeper, "{tree:?}, {log:?}");
            }
            assert_eq!(boot(evidence(tree, Some(Z::PostMigration))), Boot::Log);
        }
        assert!(matches!(boot(evidence(Some(TreeRule::Broker), None)), Boot::Refuse(_)));
    }

    #[test]
    fn equal_content_switches_whatever_the_partition_epochs_are() {
        let before = [topic("a", 1), partition(1, 0, 3, 9), config("a", "1")];
        check(&before, &[topic("a", 1), partition(1, 0, 3, 2), config("a", "1")], &[]);
    }

    #[test]
    fn a_replica_that_was_moved_away_since_is_no_loss() {
        let before = [topic("a", 1), partition(1, 0, 3, 9)];
        let moved = |leader_epoch| {
            let record = PartitionRecord {
                topic_id: topic_id(1),
                partition_id: 0,
                replicas: vec![1, 3],
                isr: vec![1, 3],
                leader: 1,
                leader_epoch,
                ..Default::default()
            };
            [topic("a", 1), MetadataRecord::Partition(record).into()]
        };
        check(&before, &moved(4), &[]);
        check(
            &before,
            &moved(3),
            &["KM504 switching the metadata source would remove a local replica or change its topic ID (1): a-0"],
        );
    }

    #[test]
    fn what_was_deleted_after_the_copy_is_no_loss() {
        let kept = [topic("a", 1), partition(1, 0, 3, 9)];
        let all = [&kept[..], &[config("a", "1"), topic("b", 2), partition(2, 0, 1, 1)]].concat();
        let recreated = [&kept[..], &[topic("b", 3), partition(3, 0, 0, 0)]].concat();
        let [kept, all, recreated] = [&kept[..], &all, &recreated].map(|records| image(Dialect::ZOOKEEPER, records));
        for after in [&kept, &recreated] {
            assert_eq!(problems(2, &all, Some(&all), after, |_, _| false), []);
            let lost_in_copy: Vec<_> =
                problems(2, &all, Some(&kept), after, |_, _| false).iter().map(|it| it.code).collect();
            assert_eq!(lost_in_copy, [codes::SWITCH_REPLICA, codes::SWITCH_CONFIG]);
        }
    }

    #[test]
    fn only_an_unwritten_replica_of_a_topic_that_the_controller_no_longer_lists_may_go() {
        let listed = [topic("a", 1), partition(1, 0, 3, 9)];
        let hidden = [&listed[..], &[SidecarRecord::TopicDeletionQueued { topic_id: topic_id(1) }.into()]].concat();
        let [listed, hidden, after] = [&listed[..], &hidden, &[]].map(|records| image(Dialect::ZOOKEEPER, records));
        for (before, is_unwritten, count) in [(&hidden, true, 0), (&hidden, false, 1), (&listed, true, 1)] {
            assert_eq!(problems(2, before, None, &after, |_, _| is_unwritten).len(), count);
        }
    }

    #[test]
    fn a_switch_that_would_do_harm_is_blocked() {
        let before = [topic("a", 1), partition(1, 0, 3, 9), config("a", "1"), topic("b", 2), partition(2, 0, 1, 1)];
        check(
            &before,
            &[topic("a", 1), partition(1, 0, 2, 9), topic("b", 3), partition(3, 0, 1, 1)],
            &[
                "KM504 switching the metadata source would remove a local replica or change its topic ID (1): \
                 b-0 (topic ID AgICAgICAgICAgICAgICAg becomes AwMDAwMDAwMDAwMDAwMDAw)",
                "KM505 switching the metadata source would lower a leader epoch (1): a-0 (2 below 3)",
                "KM506 switching the metadata source would drop a config (1): Topic \"a\"",
            ],
        );
        check(
            &before,
            &[],
            &["KM504 switching the metadata source would remove a local replica or change its topic ID (2): a-0, b-0"],
        );
    }
}
