//! The boot rule, which chooses the metadata source of a starting broker ([`boot`]), and the check before a running
//! broker switches its source ([`problems`]). Pure.
//!
//! `broker/cluster/src/metadata_source/switch.rs` has the argument for the switch itself.
//!
//! # The boot rule
//!
//! A broker without `process.roles` has the same properties file before a migration, after it and after a rollback, and
//! it may have been down while any of those happened. If it followed the wrong store, it would act on outdated leaders
//! and ISRs, and take the replicas of newer topics for strays. The rule guarantees that it starts on the authoritative
//! store, or waits.
//!
//! There are three sources of evidence ([`BootEvidence`]), and none is enough alone. The broker's own file says what it
//! followed last, which is out of date if it missed a rollback (the planted bug `BootTrustsItsFile`). `/controller`
//! says who holds the controller role, but the quorum holds it before the copy is complete, and an operator can delete
//! it. The end of the metadata log is decisive, but after a rollback the controllers may be gone for good.
//!
//! So the broker follows the metadata log only if it has read that log to its present end and found MIGRATION or later
//! there. An earlier part may have the MIGRATION of an attempt that was rolled back. It starts in ZooKeeper mode only
//! if ZooKeeper answers, and the log, if it can be read, does not claim to be authoritative. If no voter answers, it
//! also needs positive evidence that the quorum has not taken over: a broker holds `/controller`, or no node does and
//! this broker did not follow the log last. In every other case it waits, and the caller asks again. A broker that has
//! seen the finalization refuses to start in ZooKeeper mode, until the log has shown it an undo.
//!
//! The evidence can be out of date a moment later. That does no harm, because the running broker keeps watching both
//! stores, and switches when they say so.
//!
//! The rule is misled in two cases. If an operator deletes the quorum's `/controller`, a broker takes it, and no voter
//! answers, a starting broker trusts ZooKeeper. And before the finalization, a migrated broker that cannot reach
//! ZooKeeper follows any quorum with its cluster ID whose log says MIGRATION.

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
pub enum ControllerHolder {
    /// `/controller` is absent.
    Nobody,
    /// A broker holds `/controller`.
    Broker,
    /// A quorum has claimed `/controller`.
    Quorum,
}

impl ControllerHolder {
    /// Reads it from `/controller`.
    pub fn of(controller: &ControllerZnode) -> ControllerHolder {
        match controller.controller_id {
            None => ControllerHolder::Nobody,
            Some(_) if controller.kraft_controller_epoch >= 0 => ControllerHolder::Quorum,
            Some(_) => ControllerHolder::Broker,
        }
    }
}

/// What a node without `process.roles` finds when it starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BootEvidence {
    /// It knows the voters of a quorum, from its properties or from its source file.
    pub is_armed: bool,
    /// Its source file says that it followed the metadata log last.
    pub followed_log: bool,
    /// Its source file says that the migration was finalized, and it has not learned of an undo since.
    pub saw_finalization: bool,
    /// `/controller`; none while ZooKeeper cannot be reached.
    pub tree: Option<ControllerHolder>,
    /// ZkMigrationState at the end of the metadata log; none while no voter answers.
    pub log: Option<ZkMigrationState>,
}

/// The metadata source with which a node starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Boot {
    /// ZooKeeper. If a switch is due, it happens while the broker runs.
    ZooKeeper,
    /// The metadata log.
    Log,
    /// Neither is certain yet, for this reason.
    Wait(&'static str),
    /// The node must not start without `process.roles`, for this reason.
    Refuse(&'static str),
}

/// The boot rule, which the module explains (`docs/decisions/boot-rule.md`).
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
    let is_log_in_control = evidence.log.is_some_and(is_log_authoritative);
    if evidence.followed_log && has_bug(PlantedBug::BootTrustsItsFile) {
        return Boot::Log;
    }
    match (evidence.tree, evidence.log) {
        // Only the metadata log can say that a rollback has happened. Here `/controller` was deleted or taken without
        // one, and running brokers stay on the log too.
        (Some(ControllerHolder::Broker | ControllerHolder::Nobody), _)
            if evidence.followed_log && is_log_in_control =>
        {
            Boot::Log
        }
        (Some(ControllerHolder::Broker | ControllerHolder::Nobody), _) if is_log_in_control => {
            Boot::Wait("the metadata log shows the KRaft quorum in control, but /controller in ZooKeeper does not")
        }
        (Some(ControllerHolder::Broker), _) => Boot::ZooKeeper,
        (Some(ControllerHolder::Nobody), None) if evidence.followed_log => Boot::Wait(
            "this broker last used the metadata log, no KRaft controller answers, and ZooKeeper has no controller. \
             Start the controllers and run kedge migrate rollback. If their data is lost, \
             see \"The quorum is lost\" in the runbook",
        ),
        (Some(ControllerHolder::Nobody), _) => Boot::ZooKeeper,
        (Some(ControllerHolder::Quorum), _) if !evidence.is_armed => Boot::Wait(
            "a KRaft quorum controls this cluster, but this broker does not know its voters. If the controllers run \
             on the brokers, start those, or see docs/recovery.md if most of them have lost their disks. Otherwise set \
             controller.quorum.voters, \
             controller.listener.names=CONTROLLER, \
             listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT \
             and zookeeper.metadata.migration.enable=true in its properties file, and restart it",
        ),
        (Some(ControllerHolder::Quorum), None) => Boot::Wait(
            "a KRaft quorum controls this cluster, but none of its controllers answers. Start the controllers. \
             If their data is lost, see \"The quorum is lost\" in the runbook",
        ),
        (Some(ControllerHolder::Quorum), Some(_)) if is_log_in_control => Boot::Log,
        // The copy, or the last step of a rollback, is under way.
        (Some(ControllerHolder::Quorum), Some(_)) => Boot::ZooKeeper,
        (None, Some(_)) if evidence.followed_log && is_log_in_control => Boot::Log,
        (None, Some(_)) if evidence.followed_log => {
            Boot::Wait("ZooKeeper cannot be reached, and the cluster has been rolled back to ZooKeeper")
        }
        (None, None) if evidence.followed_log => Boot::Wait("neither ZooKeeper nor the KRaft quorum can be reached"),
        (None, _) => Boot::Wait("ZooKeeper cannot be reached"),
    }
}

/// What a broker would lose if it switched from the image `before` to `after`: a replica, a topic's ID, a leader epoch
/// or a config. A correct copy causes none of these, so this is a second line of defence against a wrong copy or a
/// wrong quorum. Partition epochs and directories may differ between the stores, and are not compared.
///
/// `copied` is the quorum's image at the end of the copy, if the broker saw it. `is_unwritten` says whether the broker
/// has a log for a partition that has never had a record.
pub fn problems(
    broker_id: BrokerId,
    before: &Image,
    copied: Option<&Image>,
    after: &Image,
    is_unwritten: impl Fn(&str, PartitionId) -> bool,
) -> Vec<Problem> {
    let mut replicas = Vec::new();
    let mut leader_epochs = Vec::new();
    for topic in before.topics.by_id.values().filter(|topic| !was_deleted_since_copy(&topic.topic_id, copied, after)) {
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
                // A higher leader epoch would mean that the replica was reassigned since, and this broker has not heard
                // of it yet.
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

/// Whether a broker may give up the replicas of a topic that the quorum's image lacks. If the copy had the topic, it
/// was deleted through the quorum afterwards, and a broker that switches late has to follow that. Otherwise the copy
/// may have lost it. A broker that got a snapshot has not seen the copy, and must assume the worse case.
fn was_deleted_since_copy(topic_id: &TopicId, copied: Option<&Image>, after: &Image) -> bool {
    copied.is_some_and(|copied| copied.topics.by_id.contains_key(topic_id))
        && !after.topics.by_id.contains_key(topic_id)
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
        use ControllerHolder::{Broker, Nobody, Quorum};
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
        // The file may be correct or outdated. ZooKeeper and the metadata log decide together.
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
        // An election is under way, or an operator deleted the quorum's claim.
        assert_eq!(boots(Some(Nobody), Some(Z::PreMigration), true), "zookeeper");
        assert_eq!(boots(Some(Nobody), Some(Z::Migration), true), "log");
        assert_eq!(boots(Some(Nobody), Some(Z::Migration), false), "wait");
        // A broker has taken `/controller` without a rollback.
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
        for tree in
            [None, Some(ControllerHolder::Nobody), Some(ControllerHolder::Broker), Some(ControllerHolder::Quorum)]
        {
            for log in [None, Some(Z::None), Some(Z::PreMigration), Some(Z::Migration)] {
                assert_ne!(boot(evidence(tree, log)), Boot::ZooKeeper, "{tree:?}, {log:?}");
            }
            assert_eq!(boot(evidence(tree, Some(Z::PostMigration))), Boot::Log);
        }
        assert!(matches!(boot(evidence(Some(ControllerHolder::Broker), None)), Boot::Refuse(_)));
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
