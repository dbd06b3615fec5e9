//! What dual-write does for Apache Kafka brokers in migration mode, on the ZooKeeper model.

use kedge_metadata_state::{
    TopicId,
    records::{MetadataRecord, PartitionRecord, TopicRecord},
};
use kedge_metadata_store::{ClaimError, CommitError, KRaftEpoch, MetadataStore, Mirror};
use kedge_zookeeper::{zk::Op, znodes};

use crate::model::{candidate, data_at, mirror_plan, open_mirror, registration, seize, with_controller};

#[tokio::test]
async fn after_a_release_a_broker_is_elected_above_every_push() {
    for (highest_stamp, expected) in [(Some(40), 41), (None, 31)] {
        let (cluster, broker, _) = with_controller(true).await;
        let state = r#"{"controller_epoch":30,"leader":1,"version":1,"leader_epoch":0,"isr":[1,2]}"#;
        cluster.outside_write(&[Op::set(znodes::state_path("orders", 0), state.as_bytes().to_vec(), None)]).unwrap();
        let quorum = open_mirror(&cluster, 3000);
        let mut claim = seize(&quorum, 3000, 1).await.unwrap();
        quorum.release(highest_stamp, claim.controller_epoch_zk_version).await.unwrap();
        assert_eq!((data_at(&cluster, znodes::CONTROLLER), data_at(&cluster, znodes::MIGRATION)), (None, None));
        assert_eq!(quorum.set_progress(&mut claim, znodes::NO_PROGRESS).await, Err(CommitError::Fenced));
        assert_eq!(broker.campaign(candidate(1)).await.unwrap().controller_epoch, expected);
    }
}

#[tokio::test]
async fn a_late_release_leaves_the_elected_broker_and_the_next_claim() {
    let (cluster, broker, _) = with_controller(true).await;
    let quorum = open_mirror(&cluster, 3000);
    let first = seize(&quorum, 3000, 1).await.unwrap().controller_epoch_zk_version;
    quorum.release(Some(0), first).await.unwrap();
    broker.campaign(candidate(1)).await.unwrap();
    assert!(matches!(quorum.release(Some(0), first).await, Err(ClaimError::Raced(_))));
    assert!(data_at(&cluster, znodes::CONTROLLER).is_some());

    let mut second = seize(&quorum, 3000, 1).await.unwrap();
    assert!(matches!(quorum.release(Some(0), first).await, Err(ClaimError::Raced(_))));
    quorum.set_progress(&mut second, znodes::NO_PROGRESS).await.unwrap();
}

#[tokio::test]
async fn only_apache_brokers_get_a_config_notice_for_a_new_topic() {
    for (levels, is_noticed) in [((21, 21), true), ((1, 21), false)] {
        let (cluster, _, _) = with_controller(true).await;
        let quorum = open_mirror(&cluster, 3000);
        let claim = seize(&quorum, 3000, 1).await.unwrap();
        let mut broker = registration(1, 9092).broker;
        broker.is_migrating_zk_broker = true;
        broker.features.insert("metadata.version".to_owned(), levels);
        let topic_id = TopicId::from_bytes([9; 16]);
        let partition = PartitionRecord {
            topic_id,
            partition_id: 0,
            replicas: vec![1],
            isr: vec![1],
            leader: 1,
            ..Default::default()
        };
        let records = [
            MetadataRecord::RegisterBroker(broker.to_record()).into(),
            MetadataRecord::Topic(TopicRecord { name: "new".to_owned(), topic_id }).into(),
            MetadataRecord::Partition(partition).into(),
        ];
        let copied = quorum.barrier_and_relist(&claim).await.unwrap().image;
        quorum.apply(&claim, mirror_plan(&copied, &records)).await.unwrap();
        assert!(data_at(&cluster, "/brokers/topics/new").is_some());
        let notice = data_at(&cluster, &format!("{}0000000000", znodes::CONFIG_CHANGE_PREFIX));
        assert_eq!(notice.is_some_and(|notice| notice.contains("topics/new")), is_noticed);
    }
}

#[tokio::test]
async fn a_repeated_election_and_a_placeholder_leave_a_later_controller_alone() {
    for creates_in_multi in [true, false] {
        let (cluster, broker, _) = with_controller(creates_in_multi).await;
        let quorum = open_mirror(&cluster, 3000);
        let elected = data_at(&cluster, znodes::CONTROLLER);
        let version = quorum.inspect().await.unwrap().controller_epoch_zk_version.unwrap();
        quorum.repeat_election(2).await.unwrap();
        quorum.create_placeholder(3000, KRaftEpoch(1), version).await.unwrap();
        assert_eq!(data_at(&cluster, znodes::CONTROLLER), elected);

        quorum.repeat_election(1).await.unwrap();
        quorum.create_placeholder(3000, KRaftEpoch(1), version - 1).await.unwrap();
        assert_eq!(data_at(&cluster, znodes::CONTROLLER), None);
        quorum.create_placeholder(3000, KRaftEpoch(1), version).await.unwrap();
        assert_eq!(quorum.inspect().await.unwrap().controller.kraft_controller_epoch, 1);
        quorum.release(Some(0), version).await.unwrap();
        broker.campaign(candidate(1)).await.unwrap();
    }
}
