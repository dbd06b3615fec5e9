//! What a rollback requires (Back0), what it would lose, which broker takes over, and when it is complete. Pure.
//!
//! `decide/back.rs` has the argument for the rollback. These checks come before its first commit, because there is no
//! return after Back4. [`problems`] refuses a rollback after which the cluster would have no controller, a running
//! broker would be unknown to the new controller, or metadata would be lost without the operator's consent. A broker
//! can still fail after the check, so the driver chooses the [`successor`] again when it transfers the role.

use std::collections::BTreeSet;

use kedge_metadata_state::{
    BrokerId, Dialect, Image, Record,
    diff::{DiffScope, diff},
};
use serde::{Deserialize, Serialize};

use crate::{
    codes,
    fleet::{BrokerKind, BrokerStatus, Fleet},
    readiness::Problem,
    reconcile::CanHold,
};

/// The options of `kedge migrate rollback`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RollbackCommand {
    /// Dead brokers that are accepted.
    pub without_brokers: BTreeSet<BrokerId>,
    /// What [`losses`] lists is accepted.
    pub accept_loss: bool,
    /// The broker to take over; the lowest live one if none is named.
    pub successor: Option<BrokerId>,
}

/// What is known when the command arrives.
#[derive(Clone, Copy, Debug)]
pub struct RollbackInput<'a> {
    /// The command.
    pub command: &'a RollbackCommand,
    /// Brokers and controllers.
    pub fleet: &'a Fleet,
    /// The quorum's image.
    pub image: &'a Image,
    /// What ZooKeeper can hold.
    pub can_hold: CanHold,
}

/// What blocks a rollback from `dual`, apart from the state of dual-write. The two stores are compared later, during
/// the pause.
pub fn problems(input: RollbackInput<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    let required = input
        .fleet
        .brokers
        .iter()
        .filter(|(broker_id, broker)| !broker.is_kraft_only && !input.command.without_brokers.contains(broker_id));
    let missing = required.filter_map(|(broker_id, broker)| missing_registration(*broker_id, broker));
    problems.push(Problem::new(codes::EPHEMERAL_MISSING, missing));
    if !input.command.accept_loss {
        problems.push(Problem::new(codes::WOULD_BE_LOST, losses(input.image, input.can_hold)));
    }
    let can_be_elected = |broker: &BrokerStatus| broker.kind.is_apache_on_zookeeper() && broker.has_ephemeral;
    if successor(input.fleet, input.command.successor, None).is_none()
        && !input.fleet.brokers.values().any(can_be_elected)
    {
        problems.push(Problem::new(codes::NO_SUCCESSOR, ["no live broker".to_owned()]));
    }
    // `--without-broker` is for dead brokers, and these are running.
    let kraft_only = input.fleet.brokers.iter().filter(|(_, broker)| broker.is_kraft_only);
    problems.push(Problem::new(codes::KRAFT_MODE_BROKER, kraft_only.map(|(id, broker)| with_needed_file(*id, broker))));
    problems.retain(|problem| problem.count > 0);
    problems
}

/// A broker in KRaft mode, and what its properties file needs before a rollback.
fn with_needed_file(broker_id: BrokerId, broker: &BrokerStatus) -> String {
    if broker.kind != BrokerKind::ApacheKRaft {
        return format!("broker {broker_id}");
    }
    format!(
        "broker {broker_id} (needs its file with broker.id={broker_id}, zookeeper.connect and \
         zookeeper.metadata.migration.enable=true, and without process.roles)"
    )
}

/// A killed process keeps its znode until its session expires. Until then the new process cannot register, and after a rollback it
/// would count as in sync without following the controller.
fn missing_registration(broker_id: BrokerId, broker: &BrokerStatus) -> Option<String> {
    match (broker.has_ephemeral, broker.lacks_zookeeper_registration) {
        (false, _) => Some(format!("broker {broker_id}")),
        (true, true) => Some(format!("broker {broker_id} (its znode belongs to an earlier process)")),
        // Apache Kafka creates its znode without waiting to be removed from the ISRs of its predecessor.
        (true, false) if broker.is_foreign && broker.has_stale_registration => {
            Some(format!("broker {broker_id} (it has restarted, and is not registered with the quorum yet)"))
        }
        (true, false) => None,
    }
}

/// What is missing after the transfer until the new controller is known to work: every broker registered in ZooKeeper must have
/// accepted a request from it. A controller below `lowest_epoch` is one from before the migration.
pub fn pending(fleet: &Fleet, without_brokers: &[BrokerId], lowest_epoch: Option<i32>) -> Vec<String> {
    let controller = fleet.zookeeper_controller.filter(|(broker_id, epoch)| {
        Some(*epoch) >= lowest_epoch && fleet.brokers.get(broker_id).is_some_and(|broker| broker.has_ephemeral)
    });
    let Some((controller_id, epoch)) = controller else {
        return vec!["no broker is known to be the controller yet".to_owned()];
    };
    let awaited = fleet.brokers.iter().filter(|(broker_id, broker)| {
        let is_required = **broker_id == controller_id || !without_brokers.contains(broker_id);
        // Without the migration settings, Apache Kafka has not followed the quorum, and is not asked.
        let can_be_asked = !broker.is_foreign || broker.kind == BrokerKind::ApacheMigration;
        is_required && broker.has_ephemeral && can_be_asked
    });
    let missing = awaited.filter_map(|(broker_id, broker)| {
        if let Some(why) = &broker.unreachable {
            return Some(format!("broker {broker_id} does not answer ({why})"));
        }
        let follows = match broker.zk_controller_epoch {
            Some(accepted) => accepted == epoch,
            None => !broker.follows_log && !broker.is_foreign,
        };
        (!follows).then(|| format!("broker {broker_id} has not accepted controller {controller_id} (epoch {epoch})"))
    });
    missing.collect()
}

/// Everything in the image that ZooKeeper cannot hold, one line each.
pub fn losses(image: &Image, can_hold: CanHold) -> Vec<String> {
    let everything = diff(&Image::empty(Dialect::ZOOKEEPER), image, DiffScope::Shared);
    everything.iter().filter(|record| !can_hold(record)).map(Record::to_string).collect()
}

/// The Kedge broker that takes the controller role. It must answer, and among those that do, [`successor_rank`]
/// decides. `wanted` is the operator's choice, and `failed` the broker whose last attempt has failed.
pub fn successor(fleet: &Fleet, wanted: Option<BrokerId>, failed: Option<BrokerId>) -> Option<BrokerId> {
    // Only a broker that is registered somewhere has an address, and so has been asked.
    let answers =
        |broker: &BrokerStatus| (broker.has_ephemeral || broker.is_registered) && broker.unreachable.is_none();
    let can = |broker: &BrokerStatus| answers(broker) && !broker.is_foreign;
    let able = fleet.brokers.iter().filter(|(_, broker)| can(broker));
    let best = able.min_by_key(|(broker_id, broker)| successor_rank(**broker_id, broker, wanted, failed));
    best.map(|(broker_id, _)| *broker_id)
}

/// Orders the candidates for the successor, the best first. Each criterion counts only if the earlier ones are equal:
///
/// 1. It has not just failed. The one that has may be the only one left, and is then asked again.
/// 2. Its running process is registered in ZooKeeper.
/// 3. It is the wanted one.
/// 4. The quorum has not fenced it.
/// 5. It has the lowest ID, so that every leader makes the same choice.
///
/// None of these excludes a broker, because some broker has to take over. A paused controller unfences no broker, and
/// one that has restarted during the rollback registers in ZooKeeper only after the transfer.
fn successor_rank(
    broker_id: BrokerId,
    broker: &BrokerStatus,
    wanted: Option<BrokerId>,
    failed: Option<BrokerId>,
) -> (bool, bool, bool, bool, BrokerId) {
    let has_own_znode = broker.has_ephemeral && !broker.lacks_zookeeper_registration;
    (Some(broker_id) == failed, !has_own_znode, Some(broker_id) != wanted, !broker.is_alive, broker_id)
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::records::{MetadataRecord, UserScramCredentialRecord};

    use super::*;
    use crate::reconcile::tests::{image, topic};

    fn fleet() -> Fleet {
        let broker = BrokerStatus { has_ephemeral: true, is_alive: true, ..Default::default() };
        Fleet { brokers: (1..=3).map(|broker_id| (broker_id, broker.clone())).collect(), ..Default::default() }
    }

    fn holds_no_scram(record: &Record) -> bool {
        !matches!(record, Record::Metadata(MetadataRecord::UserScramCredential(_)))
    }

    fn shown(command: &RollbackCommand, fleet: &Fleet) -> Vec<String> {
        let scram = UserScramCredentialRecord { name: "ann".to_owned(), mechanism: 1, ..Default::default() };
        let image = image(Dialect::ZOOKEEPER, &[topic("a", 1), MetadataRecord::UserScramCredential(scram).into()]);
        let input = RollbackInput { command, fleet, image: &image, can_hold: holds_no_scram };
        problems(input).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn everything_that_is_missing_is_listed() {
        let mut fleet = fleet();
        fleet.brokers.get_mut(&2).expect("there").has_ephemeral = false;
        assert_eq!(
            shown(&RollbackCommand::default(), &fleet),
            [
                "KM601 brokers without a znode under /brokers/ids (1): broker 2",
                "KM604 metadata that ZooKeeper cannot store (1): UserScramCredential(ann, mechanism 1)",
            ]
        );
    }

    #[test]
    fn a_dead_broker_and_a_loss_can_be_accepted() {
        let mut fleet = fleet();
        fleet.brokers.get_mut(&2).expect("there").has_ephemeral = false;
        let command =
            RollbackCommand { without_brokers: BTreeSet::from([2]), accept_loss: true, ..RollbackCommand::default() };
        assert!(shown(&command, &fleet).is_empty());
        let nobody = Fleet::default();
        assert_eq!(
            shown(&command, &nobody),
            ["KM605 no broker can become the ZooKeeper controller (1): no live broker"]
        );
    }

    #[test]
    fn a_successor_that_failed_is_asked_again_only_if_it_is_alone() {
        let mut fleet = fleet();
        assert_eq!(successor(&fleet, Some(3), None), Some(3));
        assert_eq!(successor(&fleet, Some(3), Some(3)), Some(1));
        fleet.brokers.get_mut(&1).expect("there").is_alive = false;
        assert_eq!(successor(&fleet, None, None), Some(2));
        fleet.brokers.retain(|broker_id, _| *broker_id == 2);
        assert_eq!(successor(&fleet, None, Some(2)), Some(2));
    }

    #[test]
    fn a_fenced_broker_takes_over_if_no_other_can_and_a_silent_one_never() {
        let mut fleet = fleet();
        fleet.brokers.values_mut().for_each(|broker| broker.is_alive = false);
        assert_eq!(successor(&fleet, None, None), Some(1));
        fleet.brokers.get_mut(&1).expect("there").unreachable = Some("it is down".to_owned());
        assert_eq!(successor(&fleet, Some(1), None), Some(2));
    }

    #[test]
    fn the_znode_of_an_earlier_process_is_no_registration() {
        let mut fleet = fleet();
        fleet.brokers.get_mut(&1).expect("there").lacks_zookeeper_registration = true;
        let mut command = RollbackCommand { accept_loss: true, ..RollbackCommand::default() };
        assert_eq!(
            shown(&command, &fleet),
            [
                "KM601 brokers without a znode under /brokers/ids (1): broker 1 (its znode belongs to an earlier process)"
            ]
        );
        command.without_brokers.insert(1);
        assert!(shown(&command, &fleet).is_empty());
        assert_eq!(successor(&fleet, Some(1), None), Some(2));
        fleet.brokers.retain(|broker_id, _| *broker_id == 1);
        assert_eq!(successor(&fleet, Some(1), None), Some(1), "a rollback under way needs a successor");
    }

    #[test]
    fn a_rollback_is_pending_until_every_broker_accepts_the_controller() {
        let mut fleet = fleet();
        assert_eq!(pending(&fleet, &[], None), ["no broker is known to be the controller yet"]);
        fleet.zookeeper_controller = Some((1, 5));
        fleet.brokers.values_mut().for_each(|broker| broker.zk_controller_epoch = Some(5));
        assert!(pending(&fleet, &[], Some(4)).is_empty());
        assert_eq!(pending(&fleet, &[], Some(6)), ["no broker is known to be the controller yet"]);
        for accepted in [3, 7] {
            fleet.brokers.get_mut(&2).expect("there").zk_controller_epoch = Some(accepted);
            assert_eq!(pending(&fleet, &[], None), ["broker 2 has not accepted controller 1 (epoch 5)"]);
        }
        fleet.brokers.get_mut(&1).expect("there").unreachable = Some("refused".to_owned());
        assert_eq!(pending(&fleet, &[1, 2], None), ["broker 1 does not answer (refused)"]);
    }

    #[test]
    fn a_running_broker_in_kraft_mode_blocks_even_if_it_is_named() {
        for (has_ephemeral, without_brokers) in
            [(false, BTreeSet::new()), (true, BTreeSet::new()), (false, BTreeSet::from([2]))]
        {
            let mut fleet = fleet();
            fleet.brokers.insert(2, BrokerStatus { is_kraft_only: true, has_ephemeral, ..Default::default() });
            let command = RollbackCommand { without_brokers, accept_loss: true, successor: None };
            assert_eq!(shown(&command, &fleet), ["KM613 brokers that run in KRaft mode (1): broker 2"]);
        }
    }
}
