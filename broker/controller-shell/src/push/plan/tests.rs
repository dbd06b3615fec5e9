//! The plan as text, for each event of a ZooKeeper controller.

mod quorum;

use std::fmt::Write as _;

use kedge_metadata_state::{
    Delta, Dialect, Record, SidecarRecord, Uuid,
    image::Endpoint,
    records::{
        BrokerRegistrationChangeRecord, MetadataRecord, PartitionChangeRecord, PartitionRecord, RemoveTopicRecord,
        TopicRecord, UnregisterBrokerRecord,
    },
};

use super::*;

const ORDERS: Uuid = Uuid::from_bytes([7; 16]);

fn pusher() -> Pusher {
    Pusher {
        controller_id: 1,
        controller_epoch: 5,
        is_kraft_controller: false,
        inter_broker_listener_name: "INTERNAL".to_owned(),
    }
}

fn broker(broker_id: BrokerId, broker_epoch: i64) -> Record {
    let endpoint = |name: &str, port: u16| Endpoint {
        listener_name: name.to_owned(),
        host: format!("b{broker_id}"),
        port,
        security_protocol: 0,
    };
    let registration = BrokerRegistration {
        listeners: vec![endpoint("CLIENTS", 9092), endpoint("INTERNAL", 9093)],
        rack: (broker_id == 1).then(|| "west".to_owned()),
        is_migrating_zk_broker: true,
        ..BrokerRegistration::new(broker_id, broker_epoch)
    };
    MetadataRecord::RegisterBroker(registration.to_record()).into()
}

fn broker_2_shuts_down() -> Record {
    let leaves = BrokerRegistrationChangeRecord {
        broker_id: 2,
        broker_epoch: 102,
        in_controlled_shutdown: 1,
        ..Default::default()
    };
    MetadataRecord::BrokerRegistrationChange(leaves).into()
}

fn topic() -> Record {
    MetadataRecord::Topic(TopicRecord { name: "orders".to_owned(), topic_id: ORDERS }).into()
}

fn partition(partition_id: i32, replicas: &[i32], isr: &[i32]) -> Record {
    let record = PartitionRecord {
        partition_id,
        topic_id: ORDERS,
        replicas: replicas.to_vec(),
        isr: isr.to_vec(),
        leader: isr[0],
        leader_epoch: 4,
        partition_epoch: 9,
        ..Default::default()
    };
    MetadataRecord::Partition(record).into()
}

fn change(leader: Option<i32>, isr: &[i32]) -> PartitionChangeRecord {
    PartitionChangeRecord {
        partition_id: 0,
        topic_id: ORDERS,
        leader: leader.unwrap_or(-2),
        isr: Some(isr.to_vec()),
        ..Default::default()
    }
}

fn image(records: &[Record]) -> Image {
    Image::empty(Dialect::ZOOKEEPER).with_records(records).expect("the records fit")
}

/// Brokers 1 and 2, and `orders` with one partition on both, led by 1.
fn two_brokers() -> Image {
    image(&[broker(1, 101), broker(2, 102), topic(), partition(0, &[1, 2], &[1, 2])])
}

fn planned(before: &Image, records: &[Record]) -> String {
    planned_for(Origin::Controller, before, records)
}

fn planned_for(origin: Origin, before: &Image, records: &[Record]) -> String {
    render(&pushes_for(origin, before, records))
}

fn pushes_for(origin: Origin, before: &Image, records: &[Record]) -> Pushes {
    let mut delta = Delta::new(before);
    delta.replay_all(records).expect("the records fit");
    let (after, touched) = delta.apply();
    super::change(&pusher(), before, &after, &touched, origin)
}

fn render(pushes: &Pushes) -> String {
    let mut out = String::new();
    for (broker_id, requests) in pushes {
        writeln!(out, "to broker {broker_id}").unwrap();
        for request in requests {
            render_request(&mut out, request);
        }
    }
    out
}

fn render_request(out: &mut String, request: &PushRequest) {
    match request {
        PushRequest::LeaderAndIsr(r) => {
            writeln!(
                out,
                "  LeaderAndIsr controller {} epoch {} broker epoch {} type {} kraft {}",
                r.controller_id, r.controller_epoch, r.broker_epoch, r.r#type, r.is_kraft_controller
            )
            .unwrap();
            for topic in &r.topic_states {
                for p in &topic.partition_states {
                    writeln!(
                        out,
                        "    {}-{} id {} leader {} epoch {} isr {:?} partition epoch {} replicas {:?} adding {:?} removing {:?} new {} recovery {}",
                        topic.topic_name, p.partition_index, topic.topic_id, p.leader, p.leader_epoch, p.isr,
                        p.partition_epoch, p.replicas, p.adding_replicas, p.removing_replicas, p.is_new, p.leader_recovery_state
                    )
                    .unwrap();
                }
            }
            let leaders = r.live_leaders.iter().map(|it| format!("{}@{}:{}", it.broker_id, it.host_name, it.port));
            writeln!(out, "    leaders {}", leaders.collect::<Vec<_>>().join(" ")).unwrap();
        }
        PushRequest::UpdateMetadata(r) => {
            writeln!(
                out,
                "  UpdateMetadata controller {} epoch {} broker epoch {} type {} kraft {}",
                r.controller_id, r.controller_epoch, r.broker_epoch, r.r#type, r.is_kraft_controller
            )
            .unwrap();
            for topic in &r.topic_states {
                for p in &topic.partition_states {
                    writeln!(
                        out,
                        "    {}-{} id {} leader {} epoch {} isr {:?} zk version {} replicas {:?} offline {:?}",
                        topic.topic_name,
                        p.partition_index,
                        topic.topic_id,
                        p.leader,
                        p.leader_epoch,
                        p.isr,
                        p.zk_version,
                        p.replicas,
                        p.offline_replicas
                    )
                    .unwrap();
                }
            }
            let brokers = r.live_brokers.iter().map(|it| {
                let endpoints = it.endpoints.iter().map(|e| format!("{}={}:{}", e.listener, e.host, e.port));
                format!("{}[{}]{}", it.id, endpoints.collect::<Vec<_>>().join(","), it.rack.as_deref().unwrap_or(""))
            });
            writeln!(out, "    brokers {}", brokers.collect::<Vec<_>>().join(" ")).unwrap();
        }
        PushRequest::StopReplica { request: r, deletes } => {
            writeln!(
                out,
                "  StopReplica controller {} epoch {} broker epoch {} kraft {}",
                r.controller_id, r.controller_epoch, r.broker_epoch, r.is_kraft_controller
            )
            .unwrap();
            for topic in &r.topic_states {
                for p in &topic.partition_states {
                    let (index, epoch, delete) = (p.partition_index, p.leader_epoch, p.delete_partition);
                    writeln!(out, "    {}-{index} leader epoch {epoch} delete {delete}", topic.topic_name).unwrap();
                }
            }
            if !deletes.is_empty() {
                writeln!(out, "    acknowledged as {}", deletes.len()).unwrap();
            }
        }
    }
}

#[test]
fn topic_created() {
    let before = image(&[broker(1, 101), broker(2, 102), broker(3, 103)]);
    // Broker 4 is a replica that was not there.
    let text = planned(&before, &[topic(), partition(0, &[1, 2, 4], &[1, 2]), partition(1, &[2, 1, 4], &[2, 1])]);
    insta::assert_snapshot!(text);
}

#[test]
fn partition_added() {
    let text = planned(&two_brokers(), &[partition(1, &[2], &[2])]);
    insta::assert_snapshot!(text);
}

#[test]
fn leader_changed() {
    let text = planned(&two_brokers(), &[MetadataRecord::PartitionChange(change(Some(2), &[1, 2])).into()]);
    insta::assert_snapshot!(text);
}

#[test]
fn isr_changed_by_the_leader() {
    let text = planned(&two_brokers(), &[MetadataRecord::PartitionChange(change(None, &[1])).into()]);
    insta::assert_snapshot!(text);
}

#[test]
fn broker_up() {
    let before = image(&[broker(1, 101), topic(), partition(0, &[1, 2], &[1])]);
    insta::assert_snapshot!(planned(&before, &[broker(2, 202)]));
}

#[test]
fn broker_down() {
    let gone = UnregisterBrokerRecord { broker_id: 2, broker_epoch: 102 };
    // A controller-made shrink carries the leader: everybody left gets a new leader epoch.
    let records =
        [MetadataRecord::PartitionChange(change(Some(1), &[1])).into(), MetadataRecord::UnregisterBroker(gone).into()];
    insta::assert_snapshot!(planned(&two_brokers(), &records));
}

#[test]
fn broker_bounced_is_told_everything_again() {
    let text = planned(&two_brokers(), &[broker(2, 302)]);
    insta::assert_snapshot!(text);
}

#[test]
fn controlled_shutdown_of_a_follower() {
    let records = [broker_2_shuts_down(), MetadataRecord::PartitionChange(change(Some(1), &[1])).into()];
    insta::assert_snapshot!(planned(&two_brokers(), &records));
}

#[test]
fn a_broker_that_is_shutting_down_outside_the_isr_gets_no_role_in_a_new_epoch() {
    let new_epoch = || MetadataRecord::PartitionChange(change(Some(1), &[1])).into();
    let before = two_brokers().with_records([broker_2_shuts_down(), new_epoch()]).unwrap();
    let text = planned(&before, &[new_epoch()]);
    assert_eq!((text.matches("LeaderAndIsr").count(), text.matches("StopReplica").count()), (1, 1), "{text}");
}

#[test]
fn topic_deletion() {
    let before = two_brokers();
    let queued = Record::Sidecar(SidecarRecord::TopicDeletionQueued { topic_id: ORDERS });
    insta::assert_snapshot!(planned(&before, std::slice::from_ref(&queued)));

    // All acknowledged: it was told before.
    let before = before.with_records([queued]).unwrap();
    let gone = [
        MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: ORDERS }).into(),
        Record::Sidecar(SidecarRecord::TopicDeletionFinished { topic_id: ORDERS }),
    ];
    assert_eq!(planned(&before, &gone), "");
}

/// Every replica learns of the reassignment. The added one is told that it is new, so its broker may choose any log directory.
#[test]
fn a_replica_is_added() {
    let before = image(&[broker(1, 101), broker(2, 102), broker(3, 103), topic(), partition(0, &[1, 2], &[1, 2])]);
    let moving = PartitionChangeRecord {
        replicas: Some(vec![3, 2, 1]),
        adding_replicas: Some(vec![3]),
        removing_replicas: Some(vec![1]),
        isr: None,
        ..change(Some(1), &[1, 2])
    };
    insta::assert_snapshot!(planned(&before, &[MetadataRecord::PartitionChange(moving).into()]));
}

#[test]
fn reassigned_replica_leaves() {
    let before = image(&[broker(1, 101), broker(2, 102), broker(3, 103), topic(), partition(0, &[1, 2], &[1, 2])]);
    let moved = PartitionChangeRecord { replicas: Some(vec![1, 3]), ..change(Some(1), &[1]) };
    insta::assert_snapshot!(planned(&before, &[MetadataRecord::PartitionChange(moved).into()]));
}

#[test]
fn external_writes_to_a_topic_znode_delete_no_log() {
    let removed = Record::from(MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: ORDERS }));
    assert_eq!(planned_for(Origin::External, &two_brokers(), &[removed]), "");

    let before = image(&[broker(1, 101), broker(2, 102), broker(3, 103), topic(), partition(0, &[1, 2], &[1, 2])]);
    let with_state = PartitionChangeRecord { replicas: Some(vec![3]), ..change(Some(3), &[3]) };
    for edit in [partition(0, &[3], &[1, 2]), MetadataRecord::PartitionChange(with_state).into()] {
        let plan = planned_for(Origin::External, &before, &[edit]);
        assert!(plan.contains("UpdateMetadata") && !plan.contains("StopReplica"), "{plan}");
    }
}

#[test]
fn activation_while_a_deletion_is_queued() {
    let doomed = Uuid::from_bytes([9; 16]);
    let records = [
        MetadataRecord::Topic(TopicRecord { name: "doomed".to_owned(), topic_id: doomed }).into(),
        MetadataRecord::Partition(PartitionRecord {
            partition_id: 0,
            topic_id: doomed,
            replicas: vec![2],
            isr: vec![2],
            leader: 2,
            partition_epoch: 0,
            ..Default::default()
        })
        .into(),
        Record::Sidecar(SidecarRecord::TopicDeletionQueued { topic_id: doomed }),
    ];
    insta::assert_snapshot!(render(&resync(two_brokers().with_records(records).unwrap())));
}

fn resync(image: Image) -> Pushes {
    let resync = Resync::new(Arc::new(pusher()), Arc::new(image));
    resync.pusher.targets(&resync.image).map(|broker| (broker.broker_id, resync.requests(broker.broker_id))).collect()
}

#[test]
fn only_the_request_with_all_partitions_is_marked_as_full() {
    let marks = resync(two_brokers()).remove(&1).unwrap().into_iter().filter_map(|request| match request {
        PushRequest::UpdateMetadata(request) => Some((request.topic_states.len(), request.r#type)),
        _ => None,
    });
    assert_eq!(marks.collect::<Vec<_>>(), [(0, 0), (1, TYPE_FULL)]);
}

/// With a copy for each, a controller's memory grows with brokers times partitions.
#[test]
fn what_all_brokers_are_told_is_held_once() {
    let before = two_brokers();
    let added = [partition(1, &[1, 2], &[1, 2])];
    for pushes in [pushes_for(Origin::Controller, &before, &added), resync(before.with_records(&added).unwrap())] {
        let told = pushes.values().flatten().filter_map(|request| match request {
            PushRequest::UpdateMetadata(request) => request.topic_states.iter().next(),
            _ => None,
        });
        let places: Vec<_> = told.map(|topic| std::ptr::from_ref(&*topic)).collect();
        assert_eq!(places, [places[0]; 2]);
    }
}

#[test]
fn what_does_not_concern_brokers_is_not_pushed() {
    let config = kedge_metadata_state::records::ConfigRecord {
        resource_type: 2,
        resource_name: "orders".to_owned(),
        name: "retention.ms".to_owned(),
        value: Some("1".to_owned()),
    };
    assert_eq!(planned(&two_brokers(), &[MetadataRecord::Config(config).into()]), "");
}

/// L23. A ZooKeeper controller fences nobody, but a registration with a quorum begins fenced.
#[test]
fn a_fenced_broker_is_neither_pushed_to_nor_announced() {
    let Record::Metadata(MetadataRecord::RegisterBroker(mut fenced)) = broker(3, 103) else { unreachable!() };
    fenced.fenced = true;
    let before = image(&[broker(1, 101), broker(2, 102), MetadataRecord::RegisterBroker(fenced).into()]);
    let text = planned(&before, &[topic(), partition(0, &[1, 2, 3], &[1, 2])]);
    assert!(text.contains("to broker 2") && text.contains("offline [3]"), "{text}");
    assert!(!text.contains("to broker 3") && !text.contains("b3:"), "{text}");
}

#[test]
fn brokers_that_follow_the_log_are_not_pushed_to() {
    let Record::Metadata(MetadataRecord::RegisterBroker(mut log_broker)) = broker(2, 102) else { unreachable!() };
    log_broker.is_migrating_zk_broker = false;
    let before = image(&[broker(1, 101), MetadataRecord::RegisterBroker(log_broker).into()]);
    let pushes = pushes_for(Origin::Controller, &before, &[topic(), partition(0, &[1, 2], &[1, 2])]);
    assert_eq!(pushes.keys().copied().collect::<Vec<_>>(), [1]);
}

#[test]
fn a_partition_is_new_when_it_gets_its_first_leader() {
    let state = |leader, epoch| -> Record {
        let isr = if leader < 0 { Vec::new() } else { vec![leader] };
        let record = PartitionRecord {
            topic_id: ORDERS,
            partition_id: 0,
            replicas: vec![2],
            isr,
            leader,
            leader_epoch: epoch,
            partition_epoch: epoch,
            ..Default::default()
        };
        MetadataRecord::Partition(record).into()
    };
    let arrives = planned(&image(&[topic(), state(-1, -1)]), &[broker(2, 102), state(2, 0)]);
    assert!(arrives.contains("new true"), "{arrives}");
    let is_elected = planned(&image(&[broker(2, 102), topic(), state(-1, -1)]), &[state(2, 0)]);
    assert!(is_elected.contains("new true"), "{is_elected}");
    let returns = planned(&image(&[topic(), state(2, 0)]), &[broker(2, 102)]);
    assert!(returns.contains("new false"), "{returns}");
}

#[test]
fn brokers_hear_of_a_partition_only_with_its_first_leader() {
    let first = PartitionRecord { topic_id: ORDERS, replicas: vec![1], isr: vec![1], leader: 1, ..Default::default() };
    let first = PartitionRecord { partition_id: 0, leader_epoch: 0, partition_epoch: 0, ..first };
    let waiting =
        PartitionRecord { isr: Vec::new(), leader: -1, leader_epoch: -1, partition_epoch: -1, ..first.clone() };
    let written = [topic(), MetadataRecord::Partition(waiting).into()];
    let before = image(&[broker(1, 101)]);
    assert_eq!(planned_for(Origin::External, &before, &written), "");
    let unelected = before.with_records(&written).unwrap();
    assert!(!planned(&unelected, &[broker(2, 102)]).contains("orders"), "nor does a broker that starts");

    let elected = MetadataRecord::Partition(first);
    assert_eq!(planned(&unelected, &[elected.clone().into()]), planned(&before, &[topic(), elected.into()]));
}

#[test]
fn brokers_never_see_a_topic_with_fewer_partitions_than_it_was_created_with() {
    let record = |partition_id, leader, epoch| -> Record {
        let named = PartitionRecord { topic_id: ORDERS, partition_id, replicas: vec![1], ..Default::default() };
        MetadataRecord::Partition(PartitionRecord { leader, leader_epoch: epoch, partition_epoch: epoch, ..named })
            .into()
    };
    let listed = |pushes: &[PushRequest]| -> Vec<usize> {
        let updates = pushes.iter().filter_map(|request| match request {
            PushRequest::UpdateMetadata(update) => Some(update.topic_states.iter()),
            _ => None,
        });
        updates.flatten().map(|topic| topic.partition_states.len()).collect()
    };
    let unelected = image(&[broker(1, 101), topic(), record(0, -1, -1), record(1, -1, -1)]);
    let pushes = pushes_for(Origin::Controller, &unelected, &[record(0, 1, 0), broker(2, 102)]);
    assert_eq!([listed(&pushes[&1]), listed(&pushes[&2])], [[2], [2]]);
}
