//! Who leads after an elected replica may have lost records, and how long the partition waits.

mod elr_model;
mod model;

use kedge_controller::{
    Election, brokers, configs,
    election::{ElectLeadersRequest, elect_leaders_and_end_waits},
    log_comparison::{Comparison, LogEnd, NO_TIMEOUT_MS, SenderLog, Verdict, Waits, compare_logs},
};
use kedge_metadata_state::{
    BrokerId, ErrorCode, MetadataLogId, Recovery, TopicIdPartition, Uuid, image::LeaderRecoveryState,
};

use crate::cluster::{Cluster, unclean_elections};

const TIMEOUT_MS: i64 = 300_000;
const A_WHILE_MS: i64 = 10_000;

/// A broker, the last epoch of its log, and its log end offset.
type Report = (BrokerId, i32, i64);

struct Case {
    cluster: Cluster,
    waits: Waits,
}

impl Case {
    /// The brokers 3, 2 and 1 have stopped in this order. Broker 1 is back and leads, and so are `others`.
    fn after_an_outage(others: &[BrokerId]) -> Case {
        let mut cluster = Cluster::zookeeper_with(1..=3);
        cluster.create("t", &[&[1, 2, 3]]);
        for broker_id in [3, 2, 1] {
            cluster.quietly(|context, _| brokers::broker_down(context, broker_id, i64::MAX));
        }
        [1].iter().chain(others).for_each(|broker_id| cluster.ephemeral_up(*broker_id, 2_000));
        Case { cluster, waits: Waits::default() }
    }

    fn comparison(&self, waited_ms: i64, reports: &[Report]) -> Comparison {
        let partition = self.cluster.partition("t", 0);
        Comparison {
            at: TopicIdPartition { topic_id: self.cluster.image.topics.by_name["t"], partition_id: 0 },
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            waited_ms,
            timeout_ms: TIMEOUT_MS,
            sender_log: SenderLog::InDoubt,
            log_ends: reports
                .iter()
                .map(|&(id, last_epoch, end_offset)| (id, LogEnd { last_epoch, end_offset }))
                .collect(),
        }
    }

    fn send(&mut self, broker_id: BrokerId, comparison: Comparison) -> Verdict {
        let waits = &mut self.waits;
        self.cluster.quietly(|context, _| compare_logs(context, waits, broker_id, &[comparison])).response.remove(0)
    }

    /// The replica that leads afterwards, or those that are waited for.
    fn compare(&mut self, waited_ms: i64, reports: &[Report]) -> Result<BrokerId, Vec<BrokerId>> {
        match self.send(self.leader(), self.comparison(waited_ms, reports)) {
            Verdict::WaitFor(awaited) => Err(awaited),
            Verdict::Lead | Verdict::Changed => Ok(self.leader()),
        }
    }

    fn recover_without(&mut self, broker_id: BrokerId) {
        let recovery = Recovery { recovered_offset: 1, start_offset: 1_999, without_brokers: [broker_id].into() };
        self.cluster.image.features.metadata_log_id = Some(MetadataLogId::recovered(1, Uuid::ZERO, None, &recovery));
    }

    fn leader(&self) -> BrokerId {
        self.cluster.partition("t", 0).leader
    }

    fn elect_uncleanly(&mut self) -> Result<(), ErrorCode> {
        let request =
            ElectLeadersRequest { election: Election::Unclean, partitions: Some(vec![("t".to_owned(), vec![0])]) };
        let waits = &self.waits;
        let mut results =
            self.cluster.quietly(|context, _| elect_leaders_and_end_waits(context, waits, &request)).response;
        results.remove(0).result.map_err(|error| error.error_code)
    }
}

#[test]
fn the_most_complete_log_leads_alone_and_the_election_is_clean() {
    let mut case = Case::after_an_outage(&[2, 3]);
    assert_eq!(case.compare(0, &[(1, 0, 10), (2, 1, 1_000), (3, 0, 900)]), Ok(2));
    let partition = case.cluster.partition("t", 0);
    assert_eq!((&partition.isr[..], partition.leader_recovery_state), (&[2][..], LeaderRecoveryState::Recovered));
    assert_eq!(partition.last_full_isr(), Some(vec![2, 1]), "broker 2 may have to compare too");
}

#[test]
fn of_equal_logs_the_elected_one_leads_without_a_change() {
    let mut case = Case::after_an_outage(&[2, 3]);
    let before = case.cluster.image.clone();
    assert_eq!(case.send(1, case.comparison(0, &[(1, 1, 50), (2, 1, 50), (3, 1, 50)])), Verdict::Lead);
    assert_eq!(case.cluster.image, before);
}

#[test]
fn only_the_replica_that_left_the_isr_last_is_waited_for() {
    let mut case = Case::after_an_outage(&[3]);
    assert_eq!(case.compare(A_WHILE_MS, &[(1, 1, 50), (3, 0, 40)]), Err(vec![2]));
    assert_eq!(Case::after_an_outage(&[2]).compare(0, &[(1, 1, 50), (2, 1, 50)]), Ok(1));
}

#[test]
fn a_broker_that_a_recovery_has_left_out_is_waited_for_only_after_it_has_registered_again() {
    for (running, without, expected) in [(&[][..], 2, Ok(1)), (&[], 3, Err(vec![2])), (&[2], 2, Err(vec![2]))] {
        let mut case = Case::after_an_outage(running);
        case.recover_without(without);
        assert_eq!(case.compare(A_WHILE_MS, &[(1, 1, 50)]), expected);
    }
}

#[test]
fn a_lost_broker_does_not_end_the_wait_for_a_longer_log() {
    let mut case = Case::after_an_outage(&[]);
    case.cluster.set_partition("t", 0, |partition| partition.previous_isr = Default::default());
    case.recover_without(3);
    assert_eq!(case.compare(A_WHILE_MS, &[(1, 1, 50), (2, 1, 100)]), Err(vec![2]));
}

#[test]
fn without_the_previous_isr_every_replica_is_waited_for() {
    let mut case = Case::after_an_outage(&[2]);
    case.cluster.set_partition("t", 0, |partition| partition.previous_isr = Default::default());
    assert_eq!(case.compare(A_WHILE_MS, &[(1, 1, 50), (2, 1, 50)]), Err(vec![3]));
}

#[test]
fn an_active_broker_is_given_a_moment_and_wins_if_its_log_continues_the_best() {
    let reports = [(1, 1, 10), (2, 1, 20)];
    assert_eq!(Case::after_an_outage(&[2, 3]).compare(0, &reports), Err(vec![3]));
    assert_eq!(Case::after_an_outage(&[2, 3]).compare(A_WHILE_MS, &reports), Ok(2));
    assert_eq!(Case::after_an_outage(&[2, 3]).compare(0, &[(1, 1, 10), (2, 1, 20), (3, 1, 30)]), Ok(3));
    assert_eq!(Case::after_an_outage(&[2, 3]).compare(0, &[(1, 1, 10), (2, 1, 20), (3, 2, 30)]), Ok(2));
}

#[test]
fn a_longer_log_on_a_broker_that_cannot_lead_is_waited_for_until_the_timeout() {
    let mut case = Case::after_an_outage(&[3]);
    let reports = [(1, 0, 10), (2, 1, 50), (3, 1, 40)];
    assert_eq!(case.compare(TIMEOUT_MS - 1, &reports), Err(vec![2]));
    assert_eq!(case.compare(TIMEOUT_MS, &reports), Ok(3));
    assert_eq!(case.cluster.partition("t", 0).leader_recovery_state, LeaderRecoveryState::Recovering);
    assert_eq!(
        case.compare(0, &[(1, 0, 10), (3, 1, 40)]),
        Ok(3),
        "the partition does not wait for broker 2 a second time"
    );
}

#[test]
fn a_partition_that_was_created_with_one_running_replica_does_not_wait() {
    let mut case = Case { cluster: Cluster::zookeeper_with(1..=3), waits: Waits::default() };
    case.cluster.create("t", &[&[1, 2, 3]]);
    assert_eq!(case.compare(A_WHILE_MS, &[(1, -1, 0)]), Err(vec![2, 3]));
    case.cluster.set_partition("t", 0, |partition| partition.isr = vec![1]);
    assert_eq!(case.compare(0, &[(1, -1, 0)]), Ok(1));
}

#[test]
fn a_log_whose_records_have_expired_is_not_replaced_by_one_that_ends_earlier() {
    assert_eq!(Case::after_an_outage(&[2, 3]).compare(0, &[(1, -1, 1_000), (2, 1, 990), (3, 0, 500)]), Ok(1));
    assert_eq!(Case::after_an_outage(&[2, 3]).compare(0, &[(1, 1, 990), (2, -1, 1_000), (3, 0, 500)]), Ok(2));
}

#[test]
fn a_replica_that_has_missed_the_deletion_of_all_records_does_not_bring_them_back() {
    assert_eq!(Case::after_an_outage(&[2, 3]).compare(0, &[(1, -1, 1_000), (2, 1, 1_000), (3, 0, 500)]), Ok(1));
    assert_eq!(Case::after_an_outage(&[2, 3]).compare(0, &[(1, -1, 1_000), (2, 1, 1_001), (3, 0, 500)]), Ok(2));
}

#[test]
fn a_later_epoch_outside_the_last_isr_makes_a_crashed_replica_wait_for_a_second_member() {
    let send = |case: &mut Case, reports: &[Report]| {
        case.send(1, Comparison { sender_log: SenderLog::ProbablyComplete, ..case.comparison(A_WHILE_MS, reports) })
    };
    assert_eq!(send(&mut Case::after_an_outage(&[3]), &[(1, 0, 50), (3, 1, 45)]), Verdict::WaitFor(vec![2]));
    assert_eq!(send(&mut Case::after_an_outage(&[2, 3]), &[(1, 0, 50), (2, 0, 50), (3, 1, 45)]), Verdict::Lead);
}

#[test]
fn an_unclean_election_ends_the_wait_with_the_best_log_there_is() {
    for (reports, leader) in [(&[(1, -1, 0), (3, 0, 40)], 3), (&[(1, 1, 50), (3, 0, 40)], 1)] {
        let mut case = Case::after_an_outage(&[3]);
        assert_eq!(case.elect_uncleanly(), Err(ErrorCode::ELECTION_NOT_NEEDED));
        let leader_epoch = case.cluster.partition("t", 0).leader_epoch;
        assert_eq!(case.compare(A_WHILE_MS, reports), Err(vec![2]));
        assert_eq!(case.elect_uncleanly(), Ok(()));
        let partition = case.cluster.partition("t", 0);
        assert_eq!((partition.leader, partition.leader_epoch), (leader, leader_epoch + 1));
        assert_eq!(partition.leader_recovery_state, LeaderRecoveryState::Recovering);
        assert_eq!(case.elect_uncleanly(), Err(ErrorCode::ELECTION_NOT_NEEDED));
    }
}

#[test]
fn without_a_timeout_a_partition_waits_and_is_counted_until_an_unclean_election() {
    const A_YEAR_MS: i64 = 365 * 24 * 3_600_000;
    let mut case = Case::after_an_outage(&[]);
    let comparison = Comparison { timeout_ms: NO_TIMEOUT_MS, ..case.comparison(A_YEAR_MS, &[(1, -1, 0)]) };
    assert_eq!(case.send(1, comparison), Verdict::WaitFor(vec![2]));
    assert_eq!(case.waits.refresh(&case.cluster.image), 1);
    assert_eq!(case.elect_uncleanly(), Ok(()));
    assert_eq!(case.waits.refresh(&case.cluster.image), 0);
}

/// A candidate also begins to serve without a verdict, if `min.insync.replicas` is lowered while its log is recovered.
#[test]
fn a_partition_whose_isr_has_grown_waits_no_more() {
    let mut case = Case::after_an_outage(&[3]);
    assert_eq!(case.compare(A_WHILE_MS, &[(1, 1, 50), (3, 1, 60)]), Err(vec![2]));
    case.cluster.set_partition("t", 0, |partition| {
        partition.isr = vec![1, 3];
        partition.partition_epoch += 1;
    });
    assert_eq!(case.elect_uncleanly(), Err(ErrorCode::ELECTION_NOT_NEEDED));
    assert_eq!(case.waits.refresh(&case.cluster.image), 0);
}

#[test]
fn a_topic_that_allows_unclean_elections_waits_only_for_active_brokers() {
    let mut case = Case::after_an_outage(&[3]);
    case.cluster.quietly(|context, _| {
        configs::incremental_alter_configs(context, &unclean_elections("t", true), configs::AlterOptions::default())
    });
    assert_eq!(case.compare(0, &[(1, -1, 0)]), Err(vec![3]));
    assert_eq!(case.compare(0, &[(1, -1, 0), (3, 0, 40)]), Ok(3));
}

#[test]
fn an_outdated_request_elects_nobody() {
    let mut case = Case::after_an_outage(&[2, 3]);
    let current = case.comparison(0, &[(1, 0, 10), (2, 1, 50), (3, 0, 40)]);
    let outdated = [
        (1, Comparison { leader_epoch: current.leader_epoch - 1, ..current.clone() }),
        (1, Comparison { partition_epoch: current.partition_epoch - 1, ..current.clone() }),
        (3, current),
    ];
    for (broker_id, comparison) in outdated {
        assert_eq!(case.send(broker_id, comparison), Verdict::Changed);
        assert_eq!(case.leader(), 1);
    }
}

#[test]
fn a_log_that_is_probably_complete_waits_only_for_running_replicas_and_stays_clean() {
    let send = |case: &mut Case, waited_ms, reports: &[Report]| {
        case.send(1, Comparison { sender_log: SenderLog::ProbablyComplete, ..case.comparison(waited_ms, reports) })
    };
    assert_eq!(send(&mut Case::after_an_outage(&[]), 0, &[(1, 1, 50)]), Verdict::Lead);
    let mut case = Case::after_an_outage(&[3]);
    assert_eq!(send(&mut case, 0, &[(1, 1, 50)]), Verdict::WaitFor(vec![3]));
    assert_eq!(send(&mut case, A_WHILE_MS, &[(1, 1, 50)]), Verdict::Lead);
    assert_eq!(send(&mut case, 0, &[(1, 1, 50), (3, 1, 60)]), Verdict::Changed);
    let partition = case.cluster.partition("t", 0);
    assert_eq!((partition.leader, partition.leader_recovery_state), (3, LeaderRecoveryState::Recovered));
}

#[test]
fn the_replica_of_an_unclean_election_gives_way_to_a_more_complete_one() {
    let mut case = Case::after_an_outage(&[2, 3]);
    case.cluster.quietly(|context, _| brokers::broker_down(context, 1, i64::MAX));
    assert_eq!((case.elect_uncleanly(), case.leader()), (Ok(()), 2));
    assert_eq!(case.compare(0, &[(2, 0, 10)]), Err(vec![3]));
    assert_eq!(case.compare(0, &[(2, 0, 10), (3, 1, 40)]), Ok(3));
    assert_eq!(case.cluster.partition("t", 0).leader_recovery_state, LeaderRecoveryState::Recovering);
    assert_eq!(case.send(3, case.comparison(0, &[(2, 0, 10), (3, 1, 40)])), Verdict::Lead);
}

impl Case {
    fn set_minimum(&mut self, value: &str) {
        let mut request = unclean_elections("t", true);
        let change = &mut request[0].changes[0];
        (change.name, change.value) = ("min.insync.replicas".to_owned(), Some(value.to_owned()));
        self.cluster.quietly(|context, _| {
            configs::incremental_alter_configs(context, &request, configs::AlterOptions::default())
        });
        self.cluster.quietly(|context, _| kedge_controller::eligibility::end_outdated(context));
    }

    /// Brokers 3 and 2 have stopped, `meanwhile` has happened, and broker 1 has stopped for good. The other two are back.
    fn without_the_last_replica(minimum: &str, meanwhile: impl FnOnce(&mut Case)) -> Case {
        let mut case = Case { cluster: Cluster::zookeeper_with(1..=3), waits: Waits::default() };
        case.cluster.create("t", &[&[1, 2, 3]]);
        case.set_minimum(minimum);
        let stop = |case: &mut Case, broker_id| {
            drop(case.cluster.quietly(|context, _| brokers::broker_down(context, broker_id, i64::MAX)))
        };
        stop(&mut case, 3);
        stop(&mut case, 2);
        meanwhile(&mut case);
        stop(&mut case, 1);
        [2, 3].into_iter().for_each(|broker_id| case.cluster.ephemeral_up(broker_id, 2_000));
        case
    }

    fn is_elected_if_it_stands(&mut self, broker_id: BrokerId, sender_log: SenderLog) -> bool {
        self.send(broker_id, Comparison { sender_log, ..self.comparison(0, &[(broker_id, 0, 50)]) });
        self.leader() == broker_id
    }
}

#[test]
fn only_a_former_member_with_a_confirmed_log_is_elected_by_itself() {
    let mut case = Case::without_the_last_replica("2", |_| ());
    assert!(!case.is_elected_if_it_stands(3, SenderLog::Complete), "records were committed after it left");
    assert!(!case.is_elected_if_it_stands(2, SenderLog::ProbablyComplete));
    assert!(case.is_elected_if_it_stands(2, SenderLog::Complete));
    let partition = case.cluster.partition("t", 0);
    assert_eq!((&partition.isr[..], partition.leader_recovery_state), (&[2][..], LeaderRecoveryState::Recovered));
    assert_eq!(partition.eligible_replicas(), [1]);
}

#[test]
fn nobody_is_eligible_if_the_minimum_was_one_at_any_time_since() {
    let raised = Case::without_the_last_replica("1", |case| case.set_minimum("2"));
    let lowered_for_a_time =
        Case::without_the_last_replica("2", |case| ["1", "2"].into_iter().for_each(|it| case.set_minimum(it)));
    for mut case in [raised, lowered_for_a_time] {
        assert!(!case.is_elected_if_it_stands(2, SenderLog::Complete));
    }
}
