//! Single transitions of a broker process. `migration/model-check` runs whole migrations on them.

use Authority::{KRaft, ZooKeeper};

use super::*;

const GRACE_MS: i64 = 36_000;
const UNCLEAN: Process =
    Process { broker_id: 1, incarnation_id: Uuid::ONE, was_clean: false, controller_grace_ms: GRACE_MS };

fn awaiting_removal() -> Membership {
    let mut membership = Membership::new(UNCLEAN, ZooKeeper);
    membership.on_session_expired();
    membership
}

/// Broker 2 is alive and broker 3 is not.
fn isrs(controller_czxid: Option<i64>, leader: BrokerId, isr: &[BrokerId]) -> IsrMemberships {
    let partition = LeaderAndIsr {
        topic_name: "t".to_owned(),
        partition_id: 0,
        leader,
        leader_epoch: 0,
        partition_epoch: 0,
        isr: isr.to_vec(),
    };
    IsrMemberships { controller_czxid, live_brokers: [2].into(), partitions: vec![partition] }
}

#[test]
fn a_broker_never_registers_ahead_of_a_live_in_sync_replica() {
    // The leader, the ISR, and whether the broker may register at once and after the grace period.
    let cases: [(BrokerId, &[BrokerId], [bool; 2]); 7] = [
        (1, &[1, 2], [false, false]),
        (3, &[1, 2, 3], [false, false]),
        (-1, &[1, 2], [false, false]),
        (2, &[1, 2], [false, true]),
        (1, &[1], [false, true]),
        (-1, &[1], [true, true]),
        (-1, &[1, 3], [false, true]),
    ];
    for (leader, isr, expected) in cases {
        let mut membership = awaiting_removal();
        let may_register = [0, GRACE_MS].map(|now_ms| {
            membership.on_isrs(&isrs(Some(7), leader, isr), MonotonicTime::from_ms(now_ms));
            membership.step() == Step::Register(ZooKeeper)
        });
        assert_eq!(may_register, expected, "leader {leader}, ISR {isr:?}");
    }
}

#[test]
fn the_first_broker_of_a_stopped_cluster_waits_for_no_other() {
    let all_down = IsrMemberships { live_brokers: [].into(), ..isrs(Some(7), -1, &[1, 2, 3]) };
    assert_eq!(awaiting_removal().on_isrs(&all_down, MonotonicTime::from_ms(0)), None);
}

#[test]
fn a_broker_does_not_wait_for_an_election_that_cannot_be_held() {
    let mut damaged = isrs(Some(7), 1, &[1, 2]);
    damaged.partitions[0].leader_epoch = i32::MAX;
    assert_eq!(awaiting_removal().on_isrs(&damaged, MonotonicTime::from_ms(0)), None);
}

#[test]
fn the_grace_period_needs_one_controller_throughout() {
    let mut membership = awaiting_removal();
    for (round, controller) in (0..).zip([Some(7), None, None, Some(8), Some(9)]) {
        assert!(membership.on_isrs(&isrs(controller, 2, &[1, 2]), MonotonicTime::from_ms(round * GRACE_MS)).is_some());
    }
}

#[test]
fn a_change_of_source_restarts_the_sequence_until_the_process_is_registered() {
    let clean = Process { was_clean: true, ..UNCLEAN };
    assert_eq!(Membership::new(clean, ZooKeeper).step(), Step::Register(ZooKeeper));
    let mut membership = awaiting_removal();
    for (source, step) in [(KRaft, Step::Register(KRaft)), (ZooKeeper, Step::AwaitSessionExpiry)] {
        membership.on_switched(source);
        assert_eq!(membership.step(), step);
        assert_eq!(membership.quorum_step(), QuorumStep::Wait);
        assert!(!membership.needs_znode());
    }
    membership.on_switched(KRaft);
    membership.on_registered_with_quorum(KRaft);
    membership.on_switched(ZooKeeper);
    assert_eq!(membership.step(), Step::AwaitRoles);
    assert_eq!(membership.quorum_step(), QuorumStep::Register(ZooKeeper));
    assert!(membership.needs_znode());
}

#[test]
fn a_rollback_and_a_new_migration_need_a_registration_even_if_none_succeeded_between_them() {
    let mut membership = Membership::new(UNCLEAN, KRaft);
    membership.on_registered_with_quorum(KRaft);
    assert_eq!(membership.quorum_step(), QuorumStep::Heartbeat(KRaft));
    membership.on_switched(ZooKeeper);
    membership.on_switched(KRaft);
    assert_eq!(membership.quorum_step(), QuorumStep::Register(KRaft));
}

#[test]
fn a_log_without_user_metadata_is_never_followed() {
    use ZkMigrationState::{Migration, PostMigration, PreMigration};
    let membership = Membership::new(UNCLEAN, ZooKeeper);
    let states = [ZkMigrationState::None, PreMigration, Migration, PostMigration];
    assert_eq!(states.map(|state| membership.is_switch_due(state, false)), [false, false, true, true]);
}
