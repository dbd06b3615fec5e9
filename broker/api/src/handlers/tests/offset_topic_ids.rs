//! Committed offsets after their topic has got another ID, and the coordinator has seen no deletion.

use std::collections::BTreeMap;

use kedge_coordinator::machine::Marker;
use kedge_metadata_state::{image::TopicImage, oldest_peer_version::provisional};
use kedge_metadata_store::{MemberError, StoredTopicId};
use kedge_protocol::messages::{
    OffsetCommitRequest, OffsetFetchRequest, TxnOffsetCommitRequest,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    offset_fetch_request::OffsetFetchRequestTopic,
    txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic},
};

use super::*;

const NEW_ID: Uuid = Uuid::from_bytes([8; 16]);
const ZOOKEEPER: Dialect = Dialect::ZOOKEEPER;
const LONG_AGO_MS: i64 = 1;
const LATER_MS: i64 = i64::MAX;

fn kraft() -> Dialect {
    Dialect::kraft(MetadataVersion::LATEST)
}

/// A znode that has been written since its creation.
fn rewritten(topic_id: Uuid, created_ms: i64) -> StoredTopicId {
    StoredTopicId { topic_id, czxid: 1, created_ms, topics_znode_created_ms: LONG_AGO_MS, is_original: false }
}

impl TestNode {
    /// The coordinator of the group `g`, which has committed the offset 5 for `orders-0` with this ID.
    async fn with_offset(dialect: Dialect, topic_id: Uuid) -> TestNode {
        let node = TestNode::start(dialect).await;
        node.coordinate_groups().await;
        node.freeze_controller().await;
        node.replace_orders(dialect, Some(topic_id));
        node.commit_orders(5).await;
        node
    }

    /// Only the test changes the image from here on.
    async fn freeze_controller(&self) {
        assert!(self.controller.freeze(self.controller.active_epoch().unwrap()).await);
    }

    async fn commit_orders(&self, committed_offset: i64) {
        let partition = OffsetCommitRequestPartition { committed_offset, ..Default::default() };
        let topic =
            OffsetCommitRequestTopic { name: "orders".to_owned(), partitions: vec![partition], ..Default::default() };
        let commit = OffsetCommitRequest { group_id: "g".to_owned(), topics: vec![topic].into(), ..Default::default() };
        assert_eq!(self.ask(8, &commit).await.expect("served").topics[0].partitions[0].error_code, 0);
    }

    /// Changes the image without telling the coordinator.
    fn replace_orders(&self, dialect: Dialect, topic_id: Option<Uuid>) {
        let published = self.services.image.load();
        let mut image = Image { dialect, ..Image::clone(&published.image) };
        let orders = TopicImage::clone(image.topics.get("orders").unwrap());
        image.topics.remove(&orders.topic_id);
        if let Some(topic_id) = topic_id {
            image.topics.insert(Arc::new(TopicImage { topic_id, ..orders }));
        }
        self.services.image.store(Published { image: Arc::new(image), ..published });
    }

    /// Loads the groups from the log, as a new coordinator does.
    async fn fail_over(&self) {
        self.services.groups.resigned(0);
        self.services.groups.elected(0, 1);
        self.services.groups.on_metadata(&self.image(), &Touched { image_replaced: true, ..Default::default() });
        while self.services.groups.list().is_loading {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    /// The offset of `orders-0`, which must be the same by name and among all offsets.
    async fn orders_offset(&self) -> Result<Option<i64>, ErrorCode> {
        let topic = OffsetFetchRequestTopic { name: "orders".to_owned(), partition_indexes: vec![0] };
        let all = OffsetFetchRequest { group_id: "g".to_owned(), topics: None, ..Default::default() };
        let named = OffsetFetchRequest { topics: Some(vec![topic].into()), ..all.clone() };
        let (named, all) = (self.ask(2, &named).await.expect("served"), self.ask(7, &all).await.expect("served"));
        assert_eq!(named.error_code, all.error_code);
        if named.error_code != 0 {
            return Err(ErrorCode(named.error_code));
        }
        let offset = Some(named.topics[0].partitions[0].committed_offset).filter(|offset| *offset != -1);
        assert_eq!(all.topics.first().map(|topic| topic.partitions[0].committed_offset), offset);
        Ok(offset)
    }

    /// Lets the coordinator read this znode after a failover, and waits until the log has the result. No client asks meanwhile.
    async fn resolve_with(&self, znode: Result<StoredTopicId, MemberError>) {
        let groups = &self.services.groups;
        let stored = || groups.read_group("g", |group| group?.offsets.values().next().map(|it| it.topic_id)).unwrap();
        let log_end = || self.services.replicas.partition_gauges().map(|it| it.log_end_offset).sum::<i64>();
        let (before, log_end_before) = (stored(), log_end());
        self.fail_over().await;
        let read = move |names: Vec<String>| {
            std::future::ready(znode.clone().map(|znode| BTreeMap::from_iter(names.into_iter().zip([znode]))))
        };
        let task = tokio::spawn(groups.clone().resolve_doubts(self.services.image.clone(), read));
        let is_stored = async {
            while stored() == before || log_end() == log_end_before {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), is_stored).await.expect("the doubt is resolved");
        task.abort();
        self.fail_over().await;
    }
}

#[tokio::test]
async fn on_kraft_an_offset_counts_only_for_its_own_topic() {
    let zkid = provisional(ORDERS);
    for (committed_in, stored_id, present_id, expected) in [
        (kraft(), ORDERS, Some(ORDERS), Some(5)),
        (kraft(), ORDERS, Some(NEW_ID), None),
        (kraft(), ORDERS, None, None),
        (kraft(), zkid, Some(NEW_ID), None),
        (ZOOKEEPER, ORDERS, Some(ORDERS), Some(5)),
        (ZOOKEEPER, ORDERS, Some(NEW_ID), None),
        (ZOOKEEPER, ORDERS, Some(zkid), Some(5)),
        (ZOOKEEPER, zkid, Some(NEW_ID), Some(5)),
    ] {
        let node = TestNode::with_offset(committed_in, stored_id).await;
        node.replace_orders(kraft(), present_id);
        node.fail_over().await;
        assert_eq!(node.orders_offset().await, Ok(expected), "{stored_id} on {committed_in:?}, now {present_id:?}");
    }
}

#[tokio::test]
async fn a_commit_for_the_new_topic_replaces_the_ignored_offset() {
    let node = TestNode::with_offset(kraft(), ORDERS).await;
    node.replace_orders(kraft(), Some(NEW_ID));
    assert_eq!(node.orders_offset().await, Ok(None));
    node.commit_orders(2).await;
    assert_eq!(node.orders_offset().await, Ok(Some(2)));
}

#[tokio::test]
async fn an_offset_of_a_transaction_belongs_to_the_topic_that_it_was_sent_for() {
    let config = KafkaConfig { transaction_partition_verification_enable: false, ..KafkaConfig::for_test() };
    let node = TestNode::start_with(kraft(), config).await;
    node.coordinate_groups().await;
    node.freeze_controller().await;
    let partition = TxnOffsetCommitRequestPartition { committed_offset: 5, ..Default::default() };
    let commit = TxnOffsetCommitRequest {
        transactional_id: "payments".to_owned(),
        group_id: "g".to_owned(),
        producer_id: 7,
        topics: vec![TxnOffsetCommitRequestTopic {
            name: "orders".to_owned(),
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    };
    assert_eq!(node.ask(3, &commit).await.expect("served").topics[0].partitions[0].error_code, 0);
    node.fail_over().await;
    node.services
        .groups
        .mark(0, Marker { producer: (7, 0), is_commit: true, coordinator_epoch: 0, version: Default::default() })
        .await
        .unwrap();
    assert_eq!(node.orders_offset().await, Ok(Some(5)));
    node.replace_orders(kraft(), Some(NEW_ID));
    assert_eq!(node.orders_offset().await, Ok(None));
}

#[tokio::test]
async fn on_zookeeper_the_znode_decides_and_a_migration_changes_nothing() {
    let zkid = provisional(ORDERS);
    let (invented, recreated) = (rewritten(NEW_ID, LONG_AGO_MS), rewritten(NEW_ID, LATER_MS));
    for (case, present_id, znode, expected) in [
        ("created again", NEW_ID, Ok(StoredTopicId { is_original: true, ..invented }), None),
        ("created again and reassigned", NEW_ID, Ok(recreated), None),
        ("an invented ID", NEW_ID, Ok(invented), Some(5)),
        ("copied znodes", NEW_ID, Ok(StoredTopicId { topics_znode_created_ms: LATER_MS, ..recreated }), Some(5)),
        ("a dropped ID", zkid, Ok(rewritten(zkid, LONG_AGO_MS)), Some(5)),
        ("an image that lags", NEW_ID, Ok(StoredTopicId { is_original: true, ..rewritten(ORDERS, LATER_MS) }), Some(5)),
        ("no permission", NEW_ID, Err(MemberError::Refused("no permission".to_owned())), Some(5)),
    ] {
        let node = TestNode::with_offset(ZOOKEEPER, ORDERS).await;
        node.replace_orders(ZOOKEEPER, Some(present_id));
        assert_eq!(node.orders_offset().await, Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS), "{case}");
        node.resolve_with(znode).await;
        assert_eq!(node.orders_offset().await, Ok(expected), "{case}");
        node.replace_orders(kraft(), Some(present_id));
        assert_eq!(node.orders_offset().await, Ok(expected), "{case}, after a migration");
    }
}

#[tokio::test]
async fn an_ignored_offset_does_not_return_with_a_rollback() {
    let node = TestNode::with_offset(kraft(), ORDERS).await;
    node.replace_orders(ZOOKEEPER, Some(NEW_ID));
    node.resolve_with(Ok(rewritten(NEW_ID, LATER_MS))).await;
    assert_eq!(node.orders_offset().await, Ok(None));
}

#[tokio::test]
async fn on_zookeeper_a_first_id_or_a_removed_znode_costs_no_offset() {
    for (stored_id, present_id) in [(provisional(ORDERS), Some(NEW_ID)), (ORDERS, None)] {
        let node = TestNode::with_offset(ZOOKEEPER, stored_id).await;
        node.replace_orders(ZOOKEEPER, present_id);
        assert_eq!(node.orders_offset().await, Ok(Some(5)));
    }
}
