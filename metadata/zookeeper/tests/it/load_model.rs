//! What it costs a new controller to load a large cluster, on the ZooKeeper model.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use kedge_metadata_state::{Record, TopicId, records::MetadataRecord};
use kedge_metadata_store::{MetadataStore, Observations, Observed};
use kedge_zookeeper::{
    ZooKeeperStore,
    model_client::ModelCluster,
    read_as_it_is,
    zk::Op,
    znodes::{self, TopicZnode},
};

use crate::model::{candidate, empty_cluster, open_store};

const N_TOPICS: u8 = 250;
const N_PARTITIONS: i32 = 4;

fn name_of(number: u8) -> String {
    format!("topic-{number:03}")
}

fn document(number: u8, n_partitions: i32) -> Vec<u8> {
    let replicas = (0..n_partitions).map(|partition_id| (partition_id, vec![1])).collect();
    let topic_id = Some(TopicId::from_bytes([number + 2; 16]));
    TopicZnode { topic_id, replicas, adding_replicas: BTreeMap::new(), removing_replicas: BTreeMap::new() }.encode()
}

fn state(leader_epoch: i32) -> String {
    format!(r#"{{"controller_epoch":1,"leader":1,"version":1,"leader_epoch":{leader_epoch},"isr":[1]}}"#)
}

/// Topics as their controller has left them.
fn large_cluster() -> ModelCluster {
    fill(empty_cluster(true))
}

fn fill(cluster: ModelCluster) -> ModelCluster {
    for number in 0..N_TOPICS {
        let name = name_of(number);
        let mut ops = vec![
            Op::create(format!("{}/{name}", znodes::TOPIC_CONFIGS), r#"{"version":1,"config":{}}"#),
            Op::create(znodes::topic_path(&name), document(number, N_PARTITIONS)),
            Op::create(znodes::partitions_path(&name), ""),
        ];
        for partition_id in 0..N_PARTITIONS {
            let path = znodes::state_path(&name, partition_id);
            ops.extend([Op::create(path.trim_end_matches("/state"), ""), Op::create(&path, state(0))]);
        }
        cluster.outside_write(&ops).expect("written");
    }
    cluster
}

/// The next partition that another client has created.
async fn next_partition(observations: &mut Observations) -> i32 {
    loop {
        if let Some(Observed::Batch { records, own: false, .. }) = observations.next().await
            && let Some(Record::Metadata(MetadataRecord::Partition(partition))) = records.first()
        {
            return partition.partition_id;
        }
    }
}

/// The cluster has no working controller until the load ends, and a server answers a few thousand requests a second.
#[tokio::test]
async fn a_cluster_is_loaded_with_fewer_requests_than_it_has_topics() {
    let cluster = large_cluster();
    let store = open_store(&cluster, 1);
    store.campaign(candidate(1)).await.expect("there is no controller");
    let before = cluster.n_requests();
    let (image, _, _observations) = store.load().await.expect("loaded");
    let n_requests = cluster.n_requests() - before;
    assert!(n_requests < usize::from(N_TOPICS), "{n_requests}");
    assert_eq!(image.topics.by_id.len(), usize::from(N_TOPICS));
}

#[tokio::test]
async fn an_inspection_asks_for_nothing_of_a_partition_but_its_state() {
    let cluster = large_cluster();
    let (state, written) = (znodes::state_path(&name_of(3), 0), "/asked-for");
    cluster.edit_after_read(1, state.trim_end_matches("/state"), vec![Op::create(written, "")]);
    let tree = read_as_it_is(&cluster.connector(1), &["/brokers".to_owned()], true).await.expect("read");
    let known = cluster.tree().known();
    assert!(!known.contains(written));
    assert_eq!(tree.below("/brokers"), known.below("/brokers"));
    assert_eq!(tree.get(&state), known.get(&state));
}

/// An old tool adds partitions by writing to the topic, and sends no notification.
#[tokio::test]
async fn a_topic_that_changes_once_it_is_read_is_told_of_each_time() {
    let cluster = large_cluster();
    for number in [0, N_TOPICS - 1] {
        let path = znodes::topic_path(&name_of(number));
        let widen = |n_partitions| vec![Op::set(&path, document(number, n_partitions), None)];
        cluster.edit_after_read(i32::from(number), &path, widen(N_PARTITIONS + 1));
        let store = open_store(&cluster, i32::from(number));
        let (_, _, mut observations) = store.load().await.expect("loaded");
        assert_eq!(next_partition(&mut observations).await, N_PARTITIONS);
        cluster.outside_write(&widen(N_PARTITIONS + 2)).expect("written");
        assert_eq!(next_partition(&mut observations).await, N_PARTITIONS + 1);
    }
}

async fn reading_ahead(cluster: &ModelCluster) -> ZooKeeperStore {
    let store = open_store(cluster, 1);
    store.campaign(candidate(1)).await.expect("there is no controller");
    store.read_ahead(Arc::new(cluster.connector(1))).await;
    store
}

fn registration(broker_id: i32) -> Op {
    let data = r#"{"version":1,"host":"b","port":9092,"jmx_port":-1,"timestamp":"1"}"#;
    Op::create_ephemeral(znodes::broker_path(broker_id), data)
}

#[tokio::test]
async fn who_has_read_ahead_reads_what_has_changed_and_misses_nothing() {
    let cluster = large_cluster();
    let store = reading_ahead(&cluster).await;
    let config = r#"{"version":1,"config":{"retention.ms":"5"}}"#;
    let changes = [
        Op::set(znodes::state_path(&name_of(7), 1), state(9), None),
        Op::set(format!("{}/{}", znodes::TOPIC_CONFIGS, name_of(8)), config, None),
        Op::create(znodes::delete_topic_path(&name_of(9)), ""),
        registration(5),
    ];
    cluster.outside_write(&changes).expect("written");
    // This one is not read again, and would be by whoever reads all.
    let (unchanged, written) = (znodes::state_path(&name_of(3), 0), "/read-again");
    cluster.edit_after_read(1, &unchanged, vec![Op::create(written, "")]);
    let (image, _, mut observations) = store.load().await.expect("loaded");
    assert!(!cluster.tree().known().contains(written));
    let (whole, ..) = open_store(&cluster, 2).load().await.expect("loaded");
    assert_eq!(image, whole);
    let wider = Op::set(znodes::topic_path(&name_of(0)), document(0, N_PARTITIONS + 1), None);
    cluster.outside_write(&[wider]).expect("written");
    assert_eq!(next_partition(&mut observations).await, N_PARTITIONS);
}

#[tokio::test]
async fn nothing_is_read_ahead_of_a_server_that_tells_of_no_changes() {
    let (cluster, written) = (fill(empty_cluster(false)), "/read-in-vain");
    cluster.edit_after_read(1, &znodes::state_path(&name_of(3), 0), vec![Op::create(written, "")]);
    reading_ahead(&cluster).await;
    assert!(!cluster.tree().known().contains(written));
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_comes_between_the_watches_and_the_changes_is_told_of() {
    let cluster = large_cluster();
    cluster.outside_write(&[registration(4)]).expect("written");
    let store = reading_ahead(&cluster).await;
    cluster.edit_after_read(1, &znodes::broker_path(4), vec![registration(5)]);
    let (_, _, mut observations) = store.load().await.expect("loaded");
    let told = tokio::time::timeout(Duration::from_secs(60), observations.next()).await;
    assert!(matches!(&told, Ok(Some(Observed::BrokerUp(up))) if up.broker.broker_id == 5), "{told:?}");
}

#[tokio::test(start_paused = true)]
async fn a_state_that_is_missing_is_watched_also_by_who_has_read_ahead() {
    let cluster = large_cluster();
    let path = znodes::state_path(&name_of(7), 2);
    cluster.outside_write(&[Op::delete(&path, None)]).expect("written");
    let store = reading_ahead(&cluster).await;
    let (_, _, mut observations) = store.load().await.expect("loaded");
    cluster.outside_write(&[Op::create(&path, state(0))]).expect("written");
    let told = tokio::time::timeout(Duration::from_secs(60), observations.next()).await;
    assert!(matches!(told, Ok(Some(Observed::Batch { own: false, .. }))), "{told:?}");
}
