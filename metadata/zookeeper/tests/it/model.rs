//! A cluster on the ZooKeeper model, and the processes that work on it.

use std::sync::Arc;

use kedge_metadata_state::{
    Image, Record,
    image::{BrokerRegistration, Endpoint},
};
use kedge_metadata_store::{
    Candidate, Claim, ClaimError, ControllerTerm, Fence, KRaftEpoch, MetadataStore, Mirror, MirrorPlan, Observations,
    Outcome, Registration, Unit,
};
use kedge_zookeeper::{ZooKeeperMember, ZooKeeperMirror, ZooKeeperStore, model_client::ModelCluster, zk::Op, znodes};

use crate::support::{TOPIC_ID, topic};

/// A ZooKeeper with only the top-level znodes.
pub(crate) fn empty_cluster(creates_in_multi: bool) -> ModelCluster {
    let cluster = ModelCluster::new(creates_in_multi);
    cluster.outside_write(&znodes::TOP_LEVEL.map(|path| Op::create(path, ""))).expect("an empty tree");
    cluster
}

/// A cluster whose controller is broker 1, with the topic `orders`.
pub(crate) async fn with_controller(creates_in_multi: bool) -> (ModelCluster, ZooKeeperStore, ControllerTerm) {
    let cluster = empty_cluster(creates_in_multi);
    let (broker, term, _) = active_controller(&cluster).await;
    commit(&broker, &term, topic("orders", TOPIC_ID, 2, &[1, 2])).await;
    (cluster, broker, term)
}

pub(crate) fn open_store(cluster: &ModelCluster, node_id: i32) -> ZooKeeperStore {
    ZooKeeperStore::open(Arc::new(cluster.connector(node_id)))
}

pub(crate) fn open_member(cluster: &ModelCluster, node_id: i32) -> ZooKeeperMember {
    ZooKeeperMember::open(Arc::new(cluster.connector(node_id)))
}

pub(crate) fn open_mirror(cluster: &ModelCluster, node_id: i32) -> ZooKeeperMirror {
    ZooKeeperMirror::new(Arc::new(cluster.connector(node_id)))
}

pub(crate) fn data_at(cluster: &ModelCluster, path: &str) -> Option<String> {
    cluster.tree().node(path).map(|node| String::from_utf8_lossy(&node.data).into_owned())
}

pub(crate) fn candidate(node_id: i32) -> Candidate {
    Candidate { node_id, at: 1 }
}

/// Broker 1, elected and loaded.
pub(crate) async fn active_controller(cluster: &ModelCluster) -> (ZooKeeperStore, ControllerTerm, Observations) {
    let store = open_store(cluster, 1);
    let term = store.campaign(candidate(1)).await.expect("a term");
    let (_, _, observations) = store.load().await.expect("loaded");
    (store, term, observations)
}

pub(crate) fn unit(records: Vec<Record>) -> Unit {
    Unit { records, at: 1 }
}

/// Commits one unit, which may be refused.
pub(crate) async fn try_commit(store: &ZooKeeperStore, term: &ControllerTerm, records: Vec<Record>) -> Outcome {
    let outcomes = store.commit(Fence::ControllerTerm(term), vec![unit(records)]).await.expect("answered");
    let [outcome] = outcomes.try_into().expect("one outcome per unit");
    outcome
}

/// Commits one unit, which must apply.
pub(crate) async fn commit(store: &ZooKeeperStore, term: &ControllerTerm, records: Vec<Record>) {
    let outcome = try_commit(store, term, records).await;
    assert!(matches!(outcome, Outcome::Committed(_)), "{outcome:?}");
}

/// Claims the controller role as the driver does, at the version that an inspection has shown.
pub(crate) async fn seize(quorum: &ZooKeeperMirror, controller_id: i32, kraft_epoch: i32) -> Result<Claim, ClaimError> {
    quorum.seize(controller_id, KRaftEpoch(kraft_epoch), epoch_zk_version(quorum).await).await
}

/// The version of `/controller_epoch`, as a quorum sees it now.
pub(crate) async fn epoch_zk_version(quorum: &ZooKeeperMirror) -> i32 {
    quorum.inspect().await.expect("ZooKeeper answers").controller_epoch_zk_version.expect("there was a controller")
}

/// Asks the mirror for the image after these records, without naming them.
pub(crate) fn mirror_plan(image: &Image, records: &[Record]) -> MirrorPlan {
    MirrorPlan { image: Arc::new(image.with_records(records).expect("they fit")), records: Vec::new() }
}

pub(crate) fn registration(broker_id: i32, port: u16) -> Registration {
    let listener =
        Endpoint { listener_name: "PLAINTEXT".to_owned(), host: "127.0.0.1".to_owned(), port, security_protocol: 0 };
    let broker = BrokerRegistration { listeners: vec![listener], ..BrokerRegistration::new(broker_id, -1) };
    Registration { broker, jmx_port: -1, previous_broker_epoch: None }
}
