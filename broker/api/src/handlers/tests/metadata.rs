//! Whom clients are sent to, and what becomes of topics that do not exist.

use kedge_metadata_state::image::{
    PartitionImage,
    topics::{DIRECTORY_LOST, DIRECTORY_UNASSIGNED},
};
use kedge_protocol::messages::{DescribeClusterRequest, MetadataRequest, metadata_request::MetadataRequestTopic};

use super::*;

impl TestNode {
    fn fence(&self, broker_id: BrokerId) {
        let published = self.services.image.load();
        let mut image = Image::clone(&published.image);
        let known = image.cluster.brokers.get(&broker_id).unwrap();
        let fenced = BrokerRegistration { fenced: true, ..BrokerRegistration::clone(known) };
        image.cluster.brokers.insert(broker_id, fenced.into());
        self.services.image.store(Published { image: Arc::new(image), ..published });
    }

    /// The controller that Metadata and DescribeCluster name.
    async fn named_controller(&self) -> BrokerId {
        let metadata = MetadataRequest { topics: Some(Vec::new().into()), ..Default::default() };
        let named = self.ask(12, &metadata).await.expect("served").controller_id;
        let describe = DescribeClusterRequest { endpoint_type: 1, ..Default::default() };
        assert_eq!(self.ask(1, &describe).await.expect("served").controller_id, named);
        named
    }
}

/// A broker that did not know the controller named itself. Clients created their topics there and were told NOT_CONTROLLER.
#[tokio::test]
async fn an_unknown_controller_is_nobody() {
    let node = TestNode::start(Dialect::ZOOKEEPER).await;
    assert_eq!(node.named_controller().await, 1);
    let broker_epoch = node.services.link.load().broker_epoch;
    node.services.link.store(Linked { link: Arc::new(NoLink), broker_epoch });
    assert_eq!(node.named_controller().await, -1);
}

/// Every broker forwards: it is any that lives, which a broker that is fenced does not.
#[tokio::test]
async fn under_a_quorum_the_controller_is_a_live_broker() {
    let node = TestNode::start(Dialect::kraft(MetadataVersion::LATEST)).await;
    assert_eq!(node.named_controller().await, 1);
    for (broker_id, named) in [(1, 2), (2, -1)] {
        node.fence(broker_id);
        assert_eq!(node.named_controller().await, named);
    }
}

#[tokio::test]
async fn a_fenced_broker_lists_itself_only_if_all_are_fenced() {
    let node = TestNode::kraft().await;
    for (fenced_id, listed_id) in [(1, 2), (2, 1)] {
        node.fence(fenced_id);
        let response = node.ask(12, &MetadataRequest { topics: None, ..Default::default() }).await.expect("served");
        assert_eq!(Vec::from_iter(response.brokers.iter().map(|it| it.node_id)), [listed_id]);
        assert!(response.topics.iter().flat_map(|topic| &topic.partitions).all(|it| it.leader_id != 1));
    }
    let no_topics = MetadataRequest { topics: Some(Vec::new().into()), ..Default::default() };
    assert_eq!(node.ask(12, &no_topics).await.expect("served").brokers, []);
}

/// One missing topic withheld the answer for all until the controller had created it, and that by the controller's own file.
#[tokio::test]
async fn a_missing_topic_is_created_beside_the_answer_by_this_brokers_file() {
    let node = TestNode::start(Dialect::kraft(MetadataVersion::LATEST)).await;
    let named = |name: &str| MetadataRequestTopic { name: Some(name.to_owned()), ..Default::default() };
    let request = MetadataRequest {
        topics: Some(vec![named("orders"), named("new"), named("no/name")].into()),
        allow_auto_topic_creation: true,
        ..Default::default()
    };
    let answer = node.ask(12, &request).await.expect("served");
    let codes: Vec<_> = answer.topics.iter().map(|topic| ErrorCode(topic.error_code)).collect();
    assert_eq!(codes, [ErrorCode::NONE, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, ErrorCode::INVALID_TOPIC_EXCEPTION]);
    assert!(node.services.image.load().image.topics.get("new").is_none(), "nobody was waited for");
    let mut images = node.services.image.subscribe();
    let created = images.wait_for(|published| published.image.topics.get("new").is_some());
    let created = tokio::time::timeout(Duration::from_secs(20), created).await.unwrap().unwrap().image.clone();
    let partitions = &created.topics.get("new").unwrap().partitions;
    assert_eq!((partitions.len(), partitions[&0].replicas.len()), (4, 2), "num.partitions, default.replication.factor");
}

#[tokio::test]
async fn on_zookeeper_a_client_hears_why_a_topic_cannot_be_created() {
    let node = TestNode::start(Dialect::ZOOKEEPER).await;
    let ask = async |names: &[&str]| -> Vec<ErrorCode> {
        let named = |name: &&str| MetadataRequestTopic { name: Some((*name).to_owned()), ..Default::default() };
        let topics = Some(names.iter().map(named).collect());
        let request = MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() };
        node.ask(12, &request).await.expect("served").topics.iter().map(|it| ErrorCode(it.error_code)).collect()
    };
    assert_eq!(ask(&["a.b", "a_b"]).await, [ErrorCode::LEADER_NOT_AVAILABLE, ErrorCode::INVALID_TOPIC_EXCEPTION]);
    assert_eq!(ask(&["a.b", "a_b"]).await, [ErrorCode::NONE, ErrorCode::INVALID_TOPIC_EXCEPTION]);
}

#[tokio::test]
async fn a_replica_in_a_failed_log_directory_is_offline() {
    let node = TestNode::kraft().await;
    let published = node.services.image.load();
    let mut image = Image::clone(&published.image);
    let (at, _, partition) = published.image.topics.partitions().next().unwrap();
    let mut partition = PartitionImage::clone(partition);
    (partition.replicas, partition.directories) = (vec![1, 2], vec![DIRECTORY_UNASSIGNED, DIRECTORY_LOST]);
    image.topics.put_partition(at, partition);
    node.services.image.store(Published { image: Arc::new(image), ..published });
    let answer = node.ask(12, &MetadataRequest { topics: None, ..Default::default() }).await.expect("served");
    assert_eq!(answer.topics[0].partitions[0].offline_replicas, [2]);
}

/// Answers are kept for the image that they were made of.
#[tokio::test]
async fn all_topics_are_those_of_the_present_image() {
    let node = TestNode::start(Dialect::kraft(MetadataVersion::LATEST)).await;
    let all = MetadataRequest { topics: None, ..Default::default() };
    for (version, count) in [(1, 1), (1, 1), (12, 1)] {
        assert_eq!(node.ask(version, &all).await.expect("served").topics.len(), count);
    }
    let everything = MetadataRequest { topics: Some(Vec::new().into()), ..Default::default() };
    assert_eq!(node.ask(0, &everything).await.expect("served").topics.len(), 1, "in version 0 an empty list is all");
    assert_eq!(node.ask(1, &everything).await.expect("served").topics.len(), 0);
    let published = node.services.image.load();
    let mut image = Image::clone(&published.image);
    image.topics = Default::default();
    node.services.image.store(Published { image: Arc::new(image), ..published });
    assert_eq!(node.ask(1, &all).await.expect("served").topics.len(), 0);
}

/// The error code, name and id of each topic in the response.
async fn describe(
    node: &TestNode,
    api_version: i16,
    topics: &[(Option<&str>, Uuid)],
) -> Vec<(ErrorCode, Option<String>, Uuid)> {
    let topics =
        topics.iter().map(|&(name, topic_id)| MetadataRequestTopic { name: name.map(str::to_owned), topic_id });
    let request = MetadataRequest { topics: Some(topics.collect()), ..Default::default() };
    let response = node.ask(api_version, &request).await.expect("served");
    response.topics.into_iter().map(|topic| (ErrorCode(topic.error_code), topic.name, topic.topic_id)).collect()
}

/// Java sends an empty name with a topic id, and librdkafka sends null.
#[tokio::test]
async fn a_topic_id_takes_precedence_over_the_name() {
    let node = TestNode::start(Dialect::ZOOKEEPER).await;
    let unknown = Uuid::from_bytes([9; 16]);
    let expected = [(ErrorCode::NONE, Some("orders".to_owned()), ORDERS), (ErrorCode::UNKNOWN_TOPIC_ID, None, unknown)];
    for name in [Some(""), None, Some("other")] {
        assert_eq!(describe(&node, 12, &[(name, ORDERS), (name, unknown)]).await, expected);
        assert_eq!(describe(&node, 11, &[(name, ORDERS)]).await[0].0, ErrorCode::INVALID_REQUEST);
    }
}

#[tokio::test]
async fn a_repeated_topic_is_answered_once() {
    let node = TestNode::start(Dialect::ZOOKEEPER).await;
    for topic in [(Some("orders"), Uuid::ZERO), (Some("no/name"), Uuid::ZERO), (None, ORDERS)] {
        assert_eq!(describe(&node, 12, &[topic; 100]).await.len(), 1);
    }
}
