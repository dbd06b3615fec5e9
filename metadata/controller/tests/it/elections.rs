//! ElectLeaders, unclean elections, the automatic balance.

use kedge_controller::{
    Decision, Election,
    brokers::{fence_one_stale_broker, heartbeat},
    configs::{AlterConfigsResult, AlterOptions, incremental_alter_configs},
    election::{ElectLeadersRequest, calls_for_unclean_elections, elect_leaders, elect_unclean_leaders},
    limits,
    rebalance::rebalance_leaders,
};
use kedge_metadata_state::Delta;
use kedge_metadata_state::{
    Record,
    image::ConfigResourceType,
    records::{ConfigRecord, MetadataRecord, PartitionRecord},
};

use crate::cluster::{Cluster, SESSION_MS, unclean_elections};

/// Lets this broker's session end while the others stay.
fn lose(cluster: &mut Cluster, broker_id: i32) {
    cluster.now_ms += SESSION_MS;
    let others: Vec<_> = cluster.image.cluster.brokers.values().map(|it| (it.broker_id, it.fenced)).collect();
    for (other, _) in others.into_iter().filter(|(other, fenced)| *other != broker_id && !fenced) {
        cluster.heartbeat(other);
    }
    cluster.now_ms += 1;
    let decision = cluster.run(&format!("{broker_id} is lost"), fence_one_stale_broker);
    assert_eq!(decision.response, Some(broker_id));
}

fn return_of(cluster: &mut Cluster, broker_id: i32) {
    let request = cluster.heartbeat_request(broker_id);
    cluster.run(&format!("{broker_id} is back"), |context, liveness| heartbeat(context, liveness, &request));
}

fn set_unclean(cluster: &mut Cluster, topic_name: &str) -> Decision<Vec<AlterConfigsResult>> {
    cluster.quietly(|context, _| {
        incremental_alter_configs(context, &unclean_elections(topic_name, true), AlterOptions::default())
    })
}

#[test]
fn elect_leaders_answers_per_partition() {
    let mut cluster = Cluster::kraft_with([1, 2, 3]);
    cluster.create("t", &[&[1, 2], &[2, 1], &[1, 3]]);
    cluster.set_partition("t", 0, |it| it.leader = 2);
    cluster.set_partition("t", 2, |it| (it.leader, it.isr) = (3, vec![3]));
    let request = |partitions| ElectLeadersRequest { election: Election::Preferred, partitions };
    let named = request(Some(vec![("t".to_owned(), vec![0, 1, 2, 9]), ("u".to_owned(), vec![0])]));
    cluster.run("preferred, by name", |context, _| elect_leaders(context, &named));
    cluster.run("preferred, all", |context, _| elect_leaders(context, &request(None)));
    cluster.note_partitions();
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn n_minus_1_and_back_without_losing_who_may_lead() {
    let mut cluster = Cluster::kraft_with([1, 2, 3]);
    cluster.create("t", &[&[1, 2, 3]]);
    lose(&mut cluster, 1);
    lose(&mut cluster, 2);
    lose(&mut cluster, 3);
    cluster.note_partitions();
    return_of(&mut cluster, 1);
    cluster.note_partitions();
    return_of(&mut cluster, 3);
    cluster.note_partitions();
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn unclean_election_is_asked_for_or_allowed() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    cluster.create("asked", &[&[1, 2]]);
    cluster.create("allowed", &[&[1, 2]]);
    lose(&mut cluster, 2);
    lose(&mut cluster, 1);
    return_of(&mut cluster, 2);
    cluster.run("scan, nothing is allowed", |context, _| elect_unclean_leaders(context));
    let before = cluster.image.clone();
    let allowed = set_unclean(&mut cluster, "allowed");
    assert_eq!(allowed.units.len(), 1);
    let mut delta = Delta::new(&before);
    delta.replay_all(allowed.records()).unwrap();
    assert!(calls_for_unclean_elections(&before, &cluster.image, &delta.apply().1), "the scan follows at once");
    cluster.run("scan, one is allowed", |context, _| elect_unclean_leaders(context));
    let partitions = Some(vec![("asked".to_owned(), vec![0]), ("allowed".to_owned(), vec![0])]);
    let request = ElectLeadersRequest { election: Election::Unclean, partitions };
    cluster.run("elect uncleanly", |context, _| elect_leaders(context, &request));
    cluster.note_partitions();
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn a_broker_config_calls_for_a_scan_only_if_it_changes_the_unclean_election_setting() {
    let mut image = Cluster::kraft_with([1]).image.clone();
    for (name, value, is_scan_due) in [
        ("leader.replication.throttled.rate", Some("1000"), false),
        ("unclean.leader.election.enable", Some("true"), true),
        ("leader.replication.throttled.rate", None, false),
        // The properties file may allow what the dynamic config forbade.
        ("unclean.leader.election.enable", None, true),
    ] {
        let record = ConfigRecord {
            resource_type: ConfigResourceType::Broker as i8,
            resource_name: String::new(),
            name: name.to_owned(),
            value: value.map(str::to_owned),
        };
        let mut delta = Delta::new(&image);
        delta.replay(&MetadataRecord::Config(record).into()).unwrap();
        let (after, touched) = delta.apply();
        assert_eq!(calls_for_unclean_elections(&image, &after, &touched), is_scan_due, "{name}={value:?}");
        image = after;
    }
}

#[test]
fn a_topic_that_allows_it_elects_uncleanly_when_the_last_leader_goes() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    cluster.create("t", &[&[1, 2]]);
    set_unclean(&mut cluster, "t");
    cluster.set_partition("t", 0, |it| it.isr = vec![1]);
    lose(&mut cluster, 1);
    cluster.note_partitions();
    insta::assert_snapshot!(cluster.transcript);
}

#[test]
fn a_quorum_balances_whatever_the_percentage() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    cluster.create("t", &[&[1_i32, 2] as &[_]; 10]);
    cluster.set_partition("t", 0, |it| it.leader = 2);
    assert_eq!(cluster.quietly(|context, _| rebalance_leaders(context)).units.len(), 1);
    assert_eq!(cluster.partition("t", 0).leader, 1);
}

#[test]
fn under_zookeeper_balance_above_the_percentage_only() {
    let mut cluster = Cluster::zookeeper_with([1, 2]);
    cluster.create("t", &[&[1_i32, 2] as &[_]; 10]);
    let go_astray = |cluster: &mut Cluster, partition_id| cluster.set_partition("t", partition_id, |it| it.leader = 2);
    go_astray(&mut cluster, 0);
    assert!(cluster.quietly(|context, _| rebalance_leaders(context)).is_empty(), "1 of 10 is 10 %: not above");
    go_astray(&mut cluster, 1);
    let decision = cluster.quietly(|context, _| rebalance_leaders(context));
    assert_eq!((decision.units.len(), decision.response), (2, false));
    assert!((0..10).all(|partition_id| cluster.partition("t", partition_id).leader == 1));
    go_astray(&mut cluster, 0);
    go_astray(&mut cluster, 1);
    cluster.settings.auto_leader_rebalance_enable = false;
    assert!(cluster.quietly(|context, _| rebalance_leaders(context)).is_empty(), "switched off");
}

#[test]
fn balance_leaves_alone_what_the_preferred_leader_may_not_have() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    cluster.create("t", &[&[1, 2], &[1, 2]]);
    cluster.set_partition("t", 0, |it| (it.leader, it.isr) = (2, vec![2]));
    cluster.set_partition("t", 1, |it| it.leader = 2);
    let decision = cluster.quietly(|context, _| rebalance_leaders(context));
    assert_eq!(decision.units.len(), 1);
    assert_eq!((cluster.partition("t", 0).leader, cluster.partition("t", 1).leader), (2, 1));
}

#[test]
fn a_pass_of_the_balance_is_bounded() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    let partitions = limits::ELECTIONS_PER_PASS_MAX + 5;
    cluster.create("t", &vec![&[1_i32, 2] as &[_]; partitions]);
    for partition_id in 0..partitions as i32 {
        cluster.set_partition("t", partition_id, |it| it.leader = 2);
    }
    let first = cluster.quietly(|context, _| rebalance_leaders(context));
    assert_eq!((first.units.len(), first.response), (limits::ELECTIONS_PER_PASS_MAX, true));
}

#[test]
fn a_raised_leader_epoch_keeps_the_leader_and_the_isr() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    cluster.create("t", &[&[2, 1]]);
    let topic_id = cluster.image.topics.get("t").unwrap().topic_id;
    let partitions = [0, 1].map(|partition_id| kedge_metadata_state::TopicIdPartition { topic_id, partition_id });
    cluster.quietly(|context, _| kedge_controller::election::raise_leader_epochs(context, &partitions));
    let partition = cluster.partition("t", 0);
    assert_eq!((partition.leader, partition.leader_epoch, partition.isr.as_slice()), (2, 1, &[2, 1][..]));
}

#[test]
fn a_partition_whose_epoch_cannot_rise_is_left_as_it_is() {
    for (leader_epoch, partition_epoch) in [(i32::MAX, 0), (0, i32::MAX)] {
        let mut cluster = Cluster::kraft_with([1, 2]);
        let topic_id = cluster.create("t", &[&[1, 2], &[1, 2]]);
        set_epochs(&mut cluster, topic_id, leader_epoch, partition_epoch);
        lose(&mut cluster, 1);
        assert_eq!([0, 1].map(|partition_id| cluster.partition("t", partition_id).leader), [1, 2]);
    }
}

#[test]
fn a_partition_whose_epoch_cannot_rise_does_not_hold_up_a_controlled_shutdown() {
    let mut cluster = Cluster::kraft_with([1, 2]);
    let topic_id = cluster.create("t", &[&[1, 2]]);
    set_epochs(&mut cluster, topic_id, i32::MAX, 0);
    let mut leaving = cluster.heartbeat_request(1);
    leaving.want_shut_down = true;
    let reply = cluster.quietly(|context, liveness| heartbeat(context, liveness, &leaving));
    assert!(reply.response.unwrap().should_shut_down);
}

fn set_epochs(cluster: &mut Cluster, topic_id: kedge_metadata_state::TopicId, leader_epoch: i32, partition_epoch: i32) {
    let record = PartitionRecord { leader_epoch, partition_epoch, ..cluster.partition("t", 0).to_record(topic_id, 0) };
    cluster.image = cluster.image.with_records([Record::Metadata(MetadataRecord::Partition(record))]).unwrap();
}
