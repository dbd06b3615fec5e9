//! Partition reassignment: Kafka's epochs in each dialect, every kind of request and rejection, and what holds after
//! any sequence of them.

use std::{collections::BTreeSet, sync::Arc};

use kedge_controller::{
    Random,
    brokers::{broker_down, unregister_broker},
    deletion::{TopicSelector, delete_topics},
    election::{ElectLeadersRequest, elect_leaders},
    isr::{AlterPartitionChange, AlterPartitionRequest, AlterPartitionTopic, TopicReference, alter_partition},
    reassignment::{
        AlterPartitionReassignmentsRequest, ListPartitionReassignmentsRequest, ReassignableTopic, ReassignmentScan,
        alter_partition_reassignments, list_partition_reassignments, scan,
    },
};
use kedge_metadata_state::{
    BrokerId, ErrorCode, PartitionId, image::LeaderRecoveryState, sidecar::ReassignmentRequest,
};

use crate::cluster::{Cluster, below};

impl Cluster {
    fn both(brokers: std::ops::RangeInclusive<BrokerId>) -> [(&'static str, Cluster); 2] {
        [("kraft", Cluster::kraft_with(brokers.clone())), ("zookeeper", Cluster::zookeeper_with(brokers))]
    }

    /// The response to a reassignment of one partition.
    fn order(&mut self, name: &str, partition_id: PartitionId, replicas: Option<&[BrokerId]>) -> Result<(), ErrorCode> {
        let request = order(name, partition_id, replicas);
        let title = match replicas {
            Some(replicas) => format!("{name}-{partition_id} to {replicas:?}"),
            None => format!("cancel {name}-{partition_id}"),
        };
        let decision = self.run(&title, |context, _| alter_partition_reassignments(context, &request));
        decision.response[0].result.clone().map_err(|error| error.error_code)
    }

    /// The leader takes a replica into the ISR.
    fn arrives(&mut self, name: &str, broker_id: BrokerId) {
        let partition = self.partition(name, 0);
        let request = AlterPartitionRequest {
            broker_id: partition.leader,
            broker_epoch: self.broker_epoch(partition.leader),
            topics: vec![AlterPartitionTopic {
                topic: TopicReference::Name(name.to_owned()),
                partitions: vec![AlterPartitionChange {
                    partition_id: 0,
                    leader_epoch: partition.leader_epoch,
                    new_isr: partition.isr.iter().chain([&broker_id]).map(|member| (*member, -1)).collect(),
                    leader_recovery_state: LeaderRecoveryState::Recovered,
                    partition_epoch: partition.partition_epoch,
                }],
            }],
        };
        self.quietly(|context, _| alter_partition(context, &request));
    }

    fn note(&mut self, moment: &str) {
        self.transcript.push_str(&format!("{moment}\n"));
        self.note_partitions();
    }
}

fn order(name: &str, partition_id: PartitionId, replicas: Option<&[BrokerId]>) -> AlterPartitionReassignmentsRequest {
    let partitions = vec![(partition_id, replicas.map(<[BrokerId]>::to_vec))];
    AlterPartitionReassignmentsRequest {
        topics: vec![ReassignableTopic { name: name.to_owned(), partitions }],
        allow_replication_factor_change: true,
    }
}

#[test]
fn a_reassignment_goes_through_the_epochs_of_its_dialect() {
    for (dialect, mut cluster) in Cluster::both(1..=6) {
        cluster.create("t", &[&[1, 2, 3]]);
        cluster.order("t", 0, Some(&[4, 5, 6])).expect("everybody is there");
        cluster.note("ordered");
        for broker_id in [4, 5, 6] {
            cluster.arrives("t", broker_id);
            cluster.note(&format!("{broker_id} is in sync"));
        }
        insta::assert_snapshot!(format!("move_{dialect}"), cluster.transcript);
    }
}

#[test]
fn requests_are_relative_to_the_original_replicas() {
    for (dialect, mut cluster) in Cluster::both(1..=8) {
        cluster.create("t", &[&[3, 1, 2]]);
        cluster.order("t", 0, Some(&[4, 5, 1])).expect("started");
        cluster.arrives("t", 4);
        cluster.order("t", 0, Some(&[1, 6, 7])).expect("replaced");
        cluster.note("replaced: 4 and 5 are gone");
        let everything = ListPartitionReassignmentsRequest { partitions: None };
        cluster.run("list", |context, _| list_partition_reassignments(context, &everything));
        cluster.order("t", 0, None).expect("cancelled");
        cluster.order("t", 0, None).expect_err("nothing is under way");
        cluster.order("t", 0, Some(&[2, 1, 3])).expect("a mere reorder");
        cluster.order("t", 0, Some(&[2, 1])).expect("fewer, all in sync: done at once");
        cluster.order("t", 0, Some(&[2, 1])).expect("it has them");
        let everything = ListPartitionReassignmentsRequest { partitions: Some(vec![("t".to_owned(), vec![0, 9])]) };
        cluster.run("list", |context, _| list_partition_reassignments(context, &everything));
        cluster.note("in the end");
        insta::assert_snapshot!(format!("orders_{dialect}"), cluster.transcript);
    }
}

/// Apache Kafka's KRaft controller still removes broker 1 in this case.
#[test]
fn a_second_reassignment_keeps_a_replica_that_the_first_was_removing() {
    for (dialect, mut cluster) in Cluster::both(1..=3) {
        cluster.create("t", &[&[1, 3]]);
        cluster.order("t", 0, Some(&[3, 2])).expect("started");
        cluster.order("t", 0, Some(&[1, 2, 3])).expect("replaced");
        cluster.arrives("t", 2);
        let partition = cluster.partition("t", 0);
        assert_eq!(partition.replicas, [1, 2, 3], "{dialect}");
        assert!(!partition.is_moving(), "{dialect}");
    }
}

#[test]
fn refusals_are_per_partition() {
    for (dialect, mut cluster) in Cluster::both(1..=4) {
        cluster.create("t", &[&[1, 2], &[2, 1]]);
        cluster.create("gone", &[&[1, 2]]);
        if dialect == "zookeeper" {
            let selector = TopicSelector::Name("gone".to_owned());
            cluster.quietly(|context, _| delete_topics(context, &[selector]));
        } else {
            cluster.quietly(|context, live| unregister_broker(context, live, 4)).response.expect("it was there");
        }
        // ZooKeeper knows who lives; of a dead broker the partition may keep what it has.
        cluster.quietly(|context, _| broker_down(context, 2, i64::MAX));
        let partitions = |orders: &[(i32, &[i32])]| {
            orders.iter().map(|(partition_id, replicas)| (*partition_id, Some(replicas.to_vec()))).collect()
        };
        let orders: &[(i32, &[i32])] = &[(0, &[]), (0, &[3, 3]), (0, &[-1, 3]), (0, &[9]), (7, &[3]), (1, &[3, 2])];
        let topics = [("t", orders), ("u", &[(0, &[3])]), ("gone", &[(0, &[3, 1]), (0, &[4])])];
        let topics = topics.map(|(name, it)| ReassignableTopic { name: name.to_owned(), partitions: partitions(it) });
        let request =
            AlterPartitionReassignmentsRequest { topics: topics.to_vec(), allow_replication_factor_change: true };
        let decision = cluster.quietly(|context, _| alter_partition_reassignments(context, &request));
        for result in decision.response {
            cluster.transcript.push_str(&format!("{}-{}: ", result.topic_name, result.partition_id));
            cluster
                .transcript
                .push_str(&result.result.map_or_else(|error| format!("{error}\n"), |()| "ok\n".to_owned()));
        }
        insta::assert_snapshot!(format!("refusals_{dialect}"), cluster.transcript);
    }
}

#[test]
fn a_cancel_loses_nothing_unless_the_topic_allows_it() {
    for (dialect, mut cluster) in Cluster::both(1..=4) {
        cluster.create("t", &[&[1, 2]]);
        cluster.order("t", 0, Some(&[3, 4])).expect("started");
        cluster.arrives("t", 3);
        cluster.set_partition("t", 0, |it| (it.isr, it.leader) = (vec![3], 3));
        assert_eq!(cluster.order("t", 0, None), Err(ErrorCode::INVALID_REPLICA_ASSIGNMENT), "{dialect}");
        cluster.settings.static_configs.insert("unclean.leader.election.enable".to_owned(), "true".to_owned());
        cluster.order("t", 0, None).expect("records may be lost");
        let partition = cluster.partition("t", 0);
        assert_eq!((partition.leader, partition.isr.as_slice()), (1, [1].as_slice()), "{dialect}");
        assert_eq!(partition.leader_recovery_state, LeaderRecoveryState::Recovering);
    }
}

#[test]
fn a_partition_without_an_isr_keeps_every_replica_that_may_be_the_complete_one() {
    for (elr, last_leader) in [(vec![2, 3], 3), (vec![2], 3), (vec![2, 3], 2)] {
        let mut cluster = Cluster::with_elr(1..=5, 2);
        cluster.create("t", &[&[1, 2]]);
        cluster.order("t", 0, Some(&[3, 4])).expect("started");
        cluster.set_partition("t", 0, |it| {
            (it.leader, it.isr, it.elr, it.last_known_elr) = (-1, Vec::new(), elr.clone(), vec![last_leader]);
        });
        for without_3 in [None, Some([4, 5].as_slice())] {
            assert_eq!(cluster.order("t", 0, without_3), Err(ErrorCode::INVALID_REPLICA_ASSIGNMENT), "{elr:?}");
        }
        assert_eq!(cluster.order("t", 0, Some(&[3, 5])), Ok(()));
    }
}

#[test]
fn a_reassignment_that_is_complete_but_still_open_is_ended() {
    for (dialect, mut cluster) in Cluster::both(1..=4) {
        cluster.create("t", &[&[1, 2], &[1, 2]]);
        cluster.order("t", 0, Some(&[3, 4])).expect("started");
        cluster.order("t", 1, Some(&[3, 4])).expect("started");
        // Its leader has written the ISR directly to ZooKeeper.
        cluster.set_partition("t", 0, |it| it.isr = vec![1, 2, 3, 4]);
        let decision = cluster.quietly(|context, _| scan(context));
        assert_eq!((decision.units.len(), decision.response), (1, ReassignmentScan::default()), "{dialect}");
        assert_eq!(cluster.partition("t", 0).replicas, [3, 4]);
        assert_eq!(cluster.partition("t", 1).removing_replicas, [1, 2]);
    }
}

/// A broker may be forgotten before its partitions have left it: they do without it then, and a cancel keeps its place.
#[test]
fn partitions_leave_a_broker_that_is_no_longer_registered() {
    let mut cluster = Cluster::kraft_with([1, 2, 3]);
    cluster.create("t", &[&[2, 1]]);
    cluster.quietly(|context, live| unregister_broker(context, live, 2)).response.expect("it was there");
    assert_eq!(cluster.order("t", 0, Some(&[2, 3])), Err(ErrorCode::INVALID_REPLICA_ASSIGNMENT));
    cluster.order("t", 0, Some(&[1, 3])).expect("both are registered");
    cluster.order("t", 0, None).expect("cancelled");
    assert_eq!(cluster.partition("t", 0).replicas, [1, 2]);
    cluster.order("t", 0, Some(&[1, 3])).expect("both are registered");
    cluster.arrives("t", 3);
    let partition = cluster.partition("t", 0);
    assert_eq!((partition.replicas.as_slice(), partition.leader), ([1, 3].as_slice(), 1));
}

/// What tools of Kafka 0.11 to 2.3 write into `/admin/reassign_partitions`, and wait for.
#[test]
fn requests_of_old_tools_are_served_and_taken_out() {
    let mut cluster = Cluster::zookeeper_with(1..=4);
    cluster.create("t", &[&[1, 2], &[1, 2], &[1, 2], &[1, 2]]);
    let request = |topic: &str, partition, replicas: &[BrokerId]| ReassignmentRequest {
        topic: topic.to_owned(),
        partition,
        replicas: replicas.to_vec(),
    };
    let requests = [("t", 0, [3, 4]), ("t", 1, [1, 2]), ("t", 2, [2, 1]), ("t", 3, [1, -9]), ("u", 0, [1, 2])];
    let requests = requests.iter().map(|(topic, partition, replicas)| request(topic, *partition, replicas));
    cluster.image.sidecar.reassignment_requests = Arc::new(requests.collect());
    cluster.run("look", |context, _| scan(context));
    cluster.run("look again: t-2 had its replicas already", |context, _| scan(context));
    cluster.run("and again", |context, _| scan(context));
    assert_eq!(*cluster.image.sidecar.reassignment_requests, [request("t", 0, &[3, 4])]);
    cluster.arrives("t", 3);
    cluster.arrives("t", 4);
    cluster.run("t-0 has arrived", |context, _| scan(context));
    cluster.image.sidecar.reassignment_requests = Arc::new(vec![request("t", 0, &[1, 2]), request("t", 1, &[3, 4])]);
    cluster.run("the next ones", |context, _| scan(context));
    cluster.order("t", 0, Some(&[4, 1])).expect("an order by request wins");
    cluster.order("t", 1, None).expect("cancelled");
    assert!(cluster.quietly(|context, _| scan(context)).is_empty());
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn only_an_old_tool_may_move_a_partition_to_a_stopped_broker() {
    let mut cluster = Cluster::zookeeper_with([1, 2]);
    cluster.create("t", &[&[1, 2]]);
    assert!(cluster.order("t", 0, Some(&[1, 3])).is_err());
    let request = ReassignmentRequest { topic: "t".to_owned(), partition: 0, replicas: vec![1, 3] };
    cluster.image.sidecar.reassignment_requests = Arc::new(vec![request]);
    assert_eq!(cluster.quietly(|context, _| scan(context)).response.refused, []);
    assert_eq!(cluster.partition("t", 0).adding_replicas, [3]);
    cluster.ephemeral_up(3, 2_000);
    cluster.arrives("t", 3);
    assert_eq!(cluster.partition("t", 0).replicas, [1, 3]);
}

/// The first replica of the target leads as soon as it may: on request during the reassignment, and by the preferred
/// leader election afterwards.
#[test]
fn the_preferred_leader_is_the_target_s() {
    let mut cluster = Cluster::kraft_with([1, 2, 3, 4]);
    cluster.create("t", &[&[1, 2]]);
    cluster.order("t", 0, Some(&[3, 4, 1])).expect("started");
    let request = ElectLeadersRequest { election: kedge_controller::Election::Preferred, partitions: None };
    cluster.quietly(|context, _| elect_leaders(context, &request));
    assert_eq!(cluster.partition("t", 0).leader, 1, "3 is not in sync yet");
    cluster.arrives("t", 3);
    cluster.quietly(|context, _| elect_leaders(context, &request));
    assert_eq!(cluster.partition("t", 0).leader, 3);
    cluster.order("t", 0, None).expect("cancelled");
    assert_eq!(cluster.partition("t", 0).leader, 1, "whoever stays leads");
}

#[test]
fn a_partition_ends_with_the_requested_or_the_original_replicas() {
    for seed in 0..200 {
        let mut random = Random::new(seed);
        let cluster = if seed % 2 == 0 { Cluster::kraft_with(0..8) } else { Cluster::zookeeper_with(0..8) };
        check_requests(cluster, &mut random, seed);
    }
}

fn check_requests(mut cluster: Cluster, random: &mut Random, seed: u64) {
    let set = |replicas: &[BrokerId]| replicas.iter().copied().collect::<BTreeSet<_>>();
    let mut origin = vec![0, 1, 2];
    cluster.create("t", &[&origin]);
    let mut target = None;
    for _ in 0..40 {
        let partition = cluster.partition("t", 0).clone();
        let absent: Vec<_> = partition.replicas.iter().copied().filter(|it| !partition.isr.contains(it)).collect();
        match below(random, 6) {
            0 => {
                let mut replicas: Vec<BrokerId> = (0..8).collect();
                (0..8).for_each(|index| replicas.swap(index, (random.next_u64() % 8) as usize));
                replicas.truncate(3);
                cluster.order("t", 0, Some(&replicas)).expect("everybody is alive, and the origin in sync");
                target = Some(replicas);
            }
            1 => {
                let expected = target.take().ok_or(ErrorCode::NO_REASSIGNMENT_IN_PROGRESS).map(drop);
                assert_eq!(cluster.order("t", 0, None), expected, "seed {seed}");
            }
            _ if absent.is_empty() => continue,
            _ => cluster.arrives("t", absent[below(random, absent.len())]),
        }
        let partition = cluster.partition("t", 0);
        let is_moving = !partition.adding_replicas.is_empty() || !partition.removing_replicas.is_empty();
        match &target {
            Some(replicas) if is_moving => {
                let stays: Vec<_> =
                    partition.replicas.iter().filter(|it| !partition.removing_replicas.contains(it)).copied().collect();
                assert_eq!(stays, *replicas, "seed {seed}");
                assert!(!set(replicas).is_subset(&set(&partition.isr)), "seed {seed}: it has arrived");
                assert!(set(&origin).is_subset(&set(&partition.replicas)), "seed {seed}: the origin is kept");
                assert_eq!(set(&partition.replicas), &set(&origin) | &set(replicas), "seed {seed}");
            }
            Some(replicas) => {
                assert_eq!(partition.replicas, *replicas, "seed {seed}");
                origin = target.take().expect("matched");
            }
            None => assert_eq!(set(&partition.replicas), set(&origin), "seed {seed}"),
        }
        assert!(partition.isr.len() >= 3, "seed {seed}: never fewer in sync than before: {partition:?}");
        assert!(partition.isr.contains(&partition.leader), "seed {seed}");
    }
}
