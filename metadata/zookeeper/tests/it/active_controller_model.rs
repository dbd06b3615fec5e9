//! A controller on the ZooKeeper model, with other writers: old notifications, and the topics and requests of old
//! tools.

use std::{
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

use kedge_metadata_state::{
    Record, SidecarRecord, TopicId,
    image::BrokerRegistration,
    records::{
        BrokerRegistrationChangeRecord, MetadataRecord, PartitionChangeRecord, PartitionRecord, RemoveTopicRecord,
        UnregisterBrokerRecord,
    },
    sidecar::ReassignmentRequest,
};
use kedge_metadata_store::{
    AdminNodeRequest, Candidate, Fence, Held, Member, MetadataStore, Observations, Observed, Outcome, Unit,
};
use kedge_zookeeper::{ZooKeeperStore, model_client::WriteFault, store::can_hold, zk::Op, znodes};

use crate::{
    model::{active_controller, candidate, commit, data_at, empty_cluster, open_member, open_store, try_commit, unit},
    support::{TOPIC_ID, elect, topic, topic_config},
};

fn orders() -> Vec<Record> {
    topic("orders", TOPIC_ID, 1, &[1])
}

/// The records of the next batch that this process did not commit.
async fn next_foreign(observations: &mut Observations) -> Vec<Record> {
    loop {
        match observations.next().await.expect("the stream goes on") {
            Observed::Batch { own: false, records, .. } => return records,
            Observed::Batch { own: true, .. } => {}
            other => panic!("{other:?}"),
        }
    }
}

/// Not the time at which the process began to campaign, which may be days earlier.
#[tokio::test]
async fn the_controller_znode_has_the_time_of_the_election() {
    let cluster = empty_cluster(true);
    let before_ms = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_millis();
    let _active_controller = active_controller(&cluster).await;
    let controller = data_at(&cluster, znodes::CONTROLLER).expect("there is a controller");
    let (_, timestamp) = controller.split_once("\"timestamp\":\"").expect("it has one");
    let timestamp: u128 = timestamp.split('"').next().and_then(|text| text.parse().ok()).expect("a number");
    assert!(timestamp >= before_ms, "{controller}");
}

#[tokio::test]
async fn a_new_controller_tidies_up_before_it_reads() {
    let cluster = empty_cluster(true);
    let election = r#"{"version":1,"partitions":[{"topic":"orders","partition":0}]}"#;
    let writes = [
        Op::create("/isr_change_notification/isr_change_0000000001", "{}"),
        Op::create("/log_dir_event_notification/log_dir_event_0000000004", r#"{"version":1,"broker":2,"event":1}"#),
        Op::create("/admin/delete_topics/long-gone", ""),
        Op::create(znodes::PREFERRED_ELECTION, election),
    ];
    cluster.outside_write(&writes).expect("written");
    // Who only reads changes nothing.
    let reader = open_store(&cluster, 2);
    reader.load().await.expect("loaded");
    assert!(writes.iter().all(|op| cluster.tree().node(op.path()).is_some()));

    let (_store, _term, mut observations) = active_controller(&cluster).await;
    let elect = AdminNodeRequest::PreferredElection(vec![("orders".to_owned(), 0)]);
    assert_eq!(observations.next().await, Some(Observed::AdminNode(elect)));
    // What follows the request in the store's queue is done once the next call is answered.
    _store.load().await.expect("loaded");
    let left: Vec<&str> = writes.iter().map(Op::path).filter(|path| cluster.tree().node(path).is_some()).collect();
    assert_eq!(left, [""; 0]);
    assert_eq!(data_at(&cluster, znodes::FEATURE).as_deref(), Some(r#"{"features":{},"version":2,"status":1}"#));
}

/// The image has `/admin/reassign_partitions`. The old tool's next request waits until the znode is gone, and is heard
/// of at once.
#[tokio::test]
async fn an_old_tool_s_reassignment_is_in_the_image_until_it_is_taken_out() {
    let cluster = empty_cluster(true);
    let document = |partitions: &[i32]| {
        let entry = |partition| format!(r#"{{"topic":"orders","partition":{partition},"replicas":[2]}}"#);
        let partitions: Vec<String> = partitions.iter().map(entry).collect();
        format!(r#"{{"version":1,"partitions":[{}]}}"#, partitions.join(","))
    };
    let ordered = |partitions: &[i32]| {
        let request = |partition: &i32| ReassignmentRequest {
            topic: "orders".to_owned(),
            partition: *partition,
            replicas: vec![2],
        };
        let partitions = partitions.iter().map(request).collect();
        Record::Sidecar(SidecarRecord::ReassignmentRequests { partitions })
    };
    cluster.outside_write(&[Op::create(znodes::REASSIGN_PARTITIONS, document(&[0, 1]))]).expect("written");
    let (store, term, mut observations) = active_controller(&cluster).await;
    let (image, ..) = store.load().await.expect("loaded");
    assert_eq!(image.sidecar.reassignment_requests.len(), 2);
    for left in [&[1][..], &[]] {
        commit(&store, &term, vec![ordered(left)]).await;
        let expected = (!left.is_empty()).then(|| document(left));
        assert_eq!(data_at(&cluster, znodes::REASSIGN_PARTITIONS), expected);
        assert!(matches!(observations.next().await, Some(Observed::Batch { own: true, .. })));
    }
    cluster.outside_write(&[Op::create(znodes::REASSIGN_PARTITIONS, document(&[3]))]).expect("written");
    let Some(Observed::Batch { records, own: false, .. }) = observations.next().await else { panic!("not heard of") };
    assert_eq!(records, [ordered(&[3])]);
}

#[tokio::test]
async fn an_old_tool_s_topic_gets_an_id_and_keeps_it() {
    let cluster = empty_cluster(true);
    let (store, term, mut observations) = active_controller(&cluster).await;
    let document = |partitions: &str| format!(r#"{{"version":1,"partitions":{{{partitions}}}}}"#).into_bytes();
    let path = znodes::topic_path("old");
    cluster.outside_write(&[Op::create(&path, document(r#""0":[1,2]"#))]).expect("kafka-topics --zookeeper --create");
    let records = next_foreign(&mut observations).await;
    let [Record::Metadata(MetadataRecord::Topic(topic)), Record::Metadata(MetadataRecord::Partition(first))] =
        &records[..]
    else {
        panic!("{records:?}")
    };
    assert_eq!((first.partition_epoch, first.leader, &first.replicas), (-1, -1, &vec![1, 2]), "to be elected");
    let written = data_at(&cluster, &path).expect("there");
    assert!(written.contains(&topic.topic_id.to_string()), "{written}");

    // The controller's first election creates the state.
    let elected = PartitionRecord { isr: vec![1, 2], leader: 1, leader_epoch: 0, partition_epoch: 0, ..first.clone() };
    commit(&store, &term, vec![MetadataRecord::Partition(elected).into()]).await;
    let state = data_at(&cluster, &znodes::state_path("old", 0)).expect("created");
    assert!(state.contains(r#""leader":1"#) && state.contains(r#""leader_epoch":0"#), "{state}");

    // Tools before 2.8 write the document without its id: it is not another topic.
    let op = Op::set(&path, document(r#""0":[1,2],"1":[2,1]"#), None);
    cluster.outside_write(&[op]).expect("kafka-topics --zookeeper --alter --partitions");
    let records = next_foreign(&mut observations).await;
    let [Record::Metadata(MetadataRecord::Partition(second))] = &records[..] else { panic!("{records:?}") };
    assert_eq!((second.topic_id, second.partition_id), (topic.topic_id, 1));
    assert!(data_at(&cluster, &path).expect("there").contains(&topic.topic_id.to_string()));
}

/// An old tool runs `--create` and `--delete` in quick succession. The deletion must be reported after the topic that
/// it names, even if the topic takes two attempts to get its ID.
#[tokio::test]
async fn a_deletion_is_told_after_the_topic_it_names() {
    for is_disturbed in [false, true] {
        let cluster = empty_cluster(true);
        let (_store, _term, mut observations) = active_controller(&cluster).await;
        let path = znodes::topic_path("short-lived");
        if is_disturbed {
            let path_prefix = znodes::TOPICS.to_owned();
            cluster.fail_write(1, WriteFault::SetBefore { path_prefix, path: path.clone() });
        }
        let document = r#"{"version":1,"partitions":{"0":[1]}}"#;
        let writes = [Op::create(&path, document), Op::create("/admin/delete_topics/short-lived", "")];
        cluster.outside_write(&writes).expect("written");
        let first = observations.next().await.expect("an event");
        assert!(matches!(&first, Observed::Batch { own: false, .. }), "{first:?}");
        let deletion = AdminNodeRequest::DeleteTopics(vec!["short-lived".to_owned()]);
        assert_eq!(observations.next().await, Some(Observed::AdminNode(deletion)));
        assert!(data_at(&cluster, "/admin/delete_topics/short-lived").is_some(), "until the topic is gone");
    }
}

/// Every form of a change notice that a tool or broker since 0.8 has written, and what Kafka skips.
#[tokio::test]
async fn config_changes_arrive_by_notices_of_every_version() {
    let cluster = empty_cluster(true);
    let (store, term, mut observations) = active_controller(&cluster).await;
    commit(&store, &term, orders()).await;
    let config = |entry: &str| format!(r#"{{"version":1,"config":{{{entry}}}}}"#);
    let mut number = 100;
    let mut write = |notice: &str, entity: &str, entry: &str| {
        number += 1;
        let path = format!("/config/{entity}");
        let entity_op = match cluster.tree().node(&path) {
            Some(_) => Op::set(&path, config(entry), None),
            None => Op::create(&path, config(entry)),
        };
        let notice_path = format!("{}{number:010}", znodes::CONFIG_CHANGE_PREFIX);
        cluster.outside_write(&[entity_op, Op::create(notice_path, notice)]).expect("written");
    };
    // Skipped: no JSON, a version that does not exist, an entity that is none of Kafka's.
    write("no json", "topics/orders", "");
    write(r#"{"version":3,"entity_path":"topics/orders"}"#, "topics/orders", "");
    write(r#"{"version":2,"entity_path":"planets/mars"}"#, "clients/app", r#""producer_byte_rate":"1""#);
    let cases = [
        (r#"{"version":1,"entity_type":"topics","entity_name":"orders"}"#, "topics/orders", "retention.ms", "1"),
        (r#"{"version":2,"entity_path":"topics/orders"}"#, "topics/orders", "segment.bytes", "2000"),
        (r#"{"version":2,"entity_path":"brokers/1"}"#, "brokers/1", "leader.replication.throttled.rate", "9"),
        (r#"{"version":2,"entity_path":"brokers/<default>"}"#, "brokers/<default>", "log.retention.ms", "7"),
    ];
    for (notice, entity, key, value) in cases {
        write(notice, entity, &format!(r#""{key}":"{value}""#));
        let records = next_foreign(&mut observations).await;
        let set: Vec<(&str, Option<&str>)> = records
            .iter()
            .map(|record| match record {
                Record::Metadata(MetadataRecord::Config(config)) => (config.name.as_str(), config.value.as_deref()),
                other => panic!("{other:?}"),
            })
            .collect();
        assert!(set.contains(&(key, Some(value))), "{notice}: {set:?}");
    }
}

/// The controller dies, an old tool adds a partition, and another broker takes over: it knows the topic's id as a broker does.
/// A topic that is new gets a fresh one, though there was one of its name.
#[tokio::test]
async fn an_id_wiped_between_two_terms_is_the_old_one_again() {
    let cluster = empty_cluster(true);
    let (store, term, _observations) = active_controller(&cluster).await;
    commit(&store, &term, orders()).await;
    store.resign(term).await;
    let writes = [
        Op::set(znodes::topic_path("orders"), r#"{"version":1,"partitions":{"0":[1],"1":[1]}}"#, None),
        Op::create(znodes::topic_path("again"), r#"{"version":1,"partitions":{"0":[1]}}"#),
    ];
    cluster.outside_write(&writes).expect("written");
    let knows = |name: &str| match name {
        "orders" => Some(TOPIC_ID),
        _ => Some(TopicId::from_bytes([8; 16])),
    };
    let next = ZooKeeperStore::open_knowing(Arc::new(cluster.connector(2)), Arc::new(knows));
    let _term = next.campaign(candidate(2)).await.expect("a term");
    let (image, _, _) = next.load().await.expect("loaded");
    let id_of = |name: &str| image.topics.get(name).map(|topic| topic.topic_id);
    assert_eq!(id_of("orders"), Some(TOPIC_ID));
    assert!(id_of("again").is_some_and(|topic_id| topic_id != TopicId::from_bytes([8; 16])));
}

/// The units that create the topics `t1` and on, configure them, queue their deletion, and end it.
fn lives_of_topics(count: u128) -> [Vec<Unit>; 4] {
    let each = |records: fn(String, TopicId) -> Vec<Record>| {
        (1..=count).map(|number| unit(records(format!("t{number}"), TopicId::from_u128(1_000 + number)))).collect()
    };
    [
        each(|name, topic_id| topic(&name, topic_id, 1, &[1])),
        each(|name, _| vec![topic_config(&name, "retention.ms", Some("7"))]),
        each(|_, topic_id| vec![Record::Sidecar(SidecarRecord::TopicDeletionQueued { topic_id })]),
        each(|_, topic_id| {
            let finished = Record::Sidecar(SidecarRecord::TopicDeletionFinished { topic_id });
            vec![MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id }).into(), finished]
        }),
    ]
}

/// Elections wait meanwhile, and each write waits for the disks of the ensemble.
#[tokio::test]
async fn small_topics_come_change_and_go_many_in_a_request() {
    let cluster = empty_cluster(true);
    let (store, term, _observations) = active_controller(&cluster).await;
    for (units, root) in
        lives_of_topics(320).into_iter().zip([znodes::TOPICS, znodes::CONFIG_CHANGES, znodes::DELETE_TOPICS, ""])
    {
        let before = cluster.n_requests();
        let outcomes = store.commit(Fence::ControllerTerm(&term), units).await.expect("committed");
        assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Committed(_))), "{outcomes:?}");
        assert!(cluster.n_requests() - before < 80, "{root}: {}", cluster.n_requests() - before);
        assert!(root.is_empty() || cluster.tree().known().children(root).len() == 320, "{root}");
    }
    let tree = cluster.tree().known();
    assert!([znodes::TOPICS, znodes::TOPIC_CONFIGS, znodes::DELETE_TOPICS].iter().all(|it| tree.below(it).is_empty()));
}

#[tokio::test]
async fn topics_that_go_together_have_each_their_own_outcome() {
    let faults = |path_prefix: String| {
        [WriteFault::LoseReply { path_prefix: path_prefix.clone() }, WriteFault::LoseRequest { path_prefix }]
    };
    for (creates_in_multi, fault) in
        [true, false].into_iter().flat_map(|it| faults("/brokers/topics/t3".to_owned()).map(|fault| (it, fault)))
    {
        let cluster = empty_cluster(creates_in_multi);
        let (store, term, _observations) = active_controller(&cluster).await;
        let committed = async |units| -> Vec<bool> {
            let outcomes = store.commit(Fence::ControllerTerm(&term), units).await.expect("settled");
            outcomes.iter().map(|outcome| matches!(outcome, Outcome::Committed(_))).collect()
        };
        let [create, configure, queue, finish] = lives_of_topics(3);
        assert_eq!(committed(create).await, [true; 3]);
        let other = r#"{"version":1,"config":{"retention.ms":"8"}}"#;
        cluster.outside_write(&[Op::set("/config/topics/t2", other, None)]).expect("without a notice");
        assert_eq!(committed(configure).await, [true, false, true]);
        assert_eq!(data_at(&cluster, "/config/topics/t2").as_deref(), Some(other));
        assert_eq!(committed(queue).await, [true; 3]);
        cluster.outside_write(&[Op::create("/brokers/topics/t1/partitions/0/unknown", "")]).expect("written");
        cluster.fail_write(1, fault);
        assert_eq!(committed(finish).await, [true; 3]);
        assert_eq!(cluster.tree().known().below(znodes::TOPICS), [""; 0]);
    }
}

#[tokio::test]
async fn a_deletion_ends_in_one_unit_with_its_request() {
    let cluster = empty_cluster(true);
    let (store, term, _observations) = active_controller(&cluster).await;
    let queued = Record::Sidecar(SidecarRecord::TopicDeletionQueued { topic_id: TOPIC_ID });
    let units = [orders(), vec![queued]].into_iter().map(unit).collect();
    store.commit(Fence::ControllerTerm(&term), units).await.expect("committed");
    assert!(data_at(&cluster, "/admin/delete_topics/orders").is_some());
    let finished = vec![
        MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: TOPIC_ID }).into(),
        Record::Sidecar(SidecarRecord::TopicDeletionFinished { topic_id: TOPIC_ID }),
    ];
    commit(&store, &term, finished).await;
    let tree = cluster.tree();
    let left: Vec<&String> = tree.nodes().map(|(path, _)| path).filter(|path| path.contains("orders")).collect();
    assert!(left.is_empty(), "{left:?}");
}

/// Registrations are the brokers' own znodes: the store refuses them, and whoever runs the controller replays them
/// without a commit.
#[test]
fn registrations_are_no_commits() {
    let registration = BrokerRegistration { is_migrating_zk_broker: true, ..BrokerRegistration::new(1, 7) };
    let records = [
        MetadataRecord::RegisterBroker(registration.to_record()),
        MetadataRecord::BrokerRegistrationChange(BrokerRegistrationChangeRecord::default()),
        MetadataRecord::UnregisterBroker(UnregisterBrokerRecord { broker_id: 1, broker_epoch: 7 }),
    ];
    for record in records.map(Record::from) {
        assert_eq!(can_hold(&record), Held::No, "{record}");
    }
}

/// What became of an election whose answer was lost is read from its znode: the term goes on, and nothing is written twice.
#[tokio::test]
async fn lost_answers_and_lost_elections_are_settled_within_the_term() {
    let cluster = empty_cluster(true);
    let (store, term, mut observations) = active_controller(&cluster).await;
    commit(&store, &term, orders()).await;
    let path_prefix = "/brokers/topics/orders/partitions/0".to_owned();
    let faults = [WriteFault::LoseReply { path_prefix: path_prefix.clone() }, WriteFault::LoseRequest { path_prefix }];
    for (partition_epoch, fault) in (1..).zip(faults) {
        cluster.fail_write(1, fault);
        commit(&store, &term, vec![elect(1)]).await;
        let stat = cluster.tree().node("/brokers/topics/orders/partitions/0/state").expect("it exists").stat;
        assert_eq!(stat.zk_version, partition_epoch);
    }
    while let Some(event) = observations.try_next() {
        assert!(matches!(event, Observed::Batch { own: true, .. }), "{event:?}");
    }
}

#[tokio::test]
async fn a_member_deposes_the_broker_that_it_names_and_nobody_else() {
    let cluster = empty_cluster(true);
    let member = open_member(&cluster, 2);
    member.depose(1).await.expect("there is no controller");
    let (store, term, _observations) = active_controller(&cluster).await;
    member.depose(3).await.expect("another broker is the controller");
    assert!(data_at(&cluster, znodes::CONTROLLER).is_some());
    member.depose(1).await.expect("deposed");
    assert_eq!(data_at(&cluster, znodes::CONTROLLER), None);
    let next = open_store(&cluster, 3);
    next.campaign(Candidate { node_id: 3, at: 2 }).await.expect("no session has to end");
    assert!(store.commit(Fence::ControllerTerm(&term), vec![unit(orders())]).await.is_err(), "it lived, and is fenced");

    let claim =
        [Op::delete(znodes::CONTROLLER, None), Op::create(znodes::CONTROLLER, znodes::encode_controller(1, 0, 4))];
    cluster.outside_write(&claim).expect("a quorum claims");
    member.depose(1).await.expect("a quorum holds the role");
    assert!(data_at(&cluster, znodes::CONTROLLER).is_some());
}

/// An Apache Kafka leader shrinks its ISR. The store has read that, but the controller has not when it elects the removed replica.
#[tokio::test(start_paused = true)]
async fn a_decision_that_has_not_seen_an_external_write_conflicts_with_it() {
    let cluster = empty_cluster(true);
    let (store, term, mut observations) = active_controller(&cluster).await;
    let fence = || Fence::ControllerTerm(&term);
    let other_id = TopicId::from_bytes([8; 16]);
    let change = |topic_id, leader, isr: &[i32]| {
        let (replicas, isr) = (Some(vec![1, 2]), Some(isr.to_vec()));
        let change = PartitionChangeRecord { topic_id, partition_id: 0, leader, replicas, isr, ..Default::default() };
        vec![Record::from(MetadataRecord::PartitionChange(change))]
    };
    for records in [orders(), topic("other", other_id, 1, &[1]), change(TOPIC_ID, 1, &[1, 2])] {
        try_commit(&store, &term, records).await;
    }
    let state_path = znodes::state_path("orders", 0);
    let shrunk = r#"{"controller_epoch":1,"leader":1,"version":1,"leader_epoch":1,"isr":[1]}"#;
    let notice = r#"{"version":1,"partitions":[{"topic":"orders","partition":0}]}"#;
    let notice_path = format!("{}/isr_change_0000000000", znodes::ISR_NOTICES);
    cluster.outside_write(&[Op::set(state_path.clone(), shrunk, None), Op::create(notice_path, notice)]).unwrap();
    let written_at = loop {
        if let Observed::Batch { at, own: false, .. } = observations.next().await.expect("the store runs") {
            break at;
        }
    };

    let before = kedge_metadata_store::Position(written_at.0 - 1);
    let units = vec![unit(change(TOPIC_ID, 2, &[2])), unit(change(other_id, 1, &[1]))];
    let outcomes = store.commit_after(fence(), before, units).await.expect("answered");
    assert!(matches!(outcomes[..], [Outcome::Conflict { .. }, Outcome::Committed(_)]), "{outcomes:?}");
    assert_eq!(data_at(&cluster, &state_path).as_deref(), Some(shrunk));
    let outcomes =
        store.commit_after(fence(), written_at, vec![unit(change(TOPIC_ID, 1, &[1]))]).await.expect("answered");
    assert!(matches!(outcomes[..], [Outcome::Committed(_)]), "{outcomes:?}");
}
