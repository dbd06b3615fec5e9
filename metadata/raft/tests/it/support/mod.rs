//! Voters of one process on real directories.
#![allow(unreachable_pub, reason = "shared by the test modules")]

pub mod simulation;

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use kedge_metadata_state::{Image, Record, records::*};
use kedge_metadata_store::{Candidate, ControllerTerm, Fence, MetadataStore, OffsetAndEpoch, Outcome, Position, Unit};
use kedge_protocol::Uuid;
use kedge_raft::{
    Clock, RaftNode, RaftNodeConfig, RaftStore, StartError, Timeouts, crash_points::CrashPoints,
    in_process::InProcessNetwork,
};
use parking_lot::Mutex;
use tempfile::TempDir;

pub use kedge_metadata_store::suite::{DEADLINE, eventually};
const FIRST_TIMESTAMP_MS: i64 = 1_700_000_000_000;

/// Timeouts that suit a busy machine with two cores.
pub fn timeouts() -> Timeouts {
    Timeouts {
        heartbeat: Duration::from_millis(100),
        election: Duration::from_millis(400),
        silence: Duration::from_millis(1_000),
        snapshot_chunk: Duration::from_secs(5),
        commit: Duration::from_secs(5),
    }
}

/// Shows the nodes' log if `RUST_LOG` is set.
pub fn log_if_asked() {
    if std::env::var_os("RUST_LOG").is_some() {
        let filter = tracing_subscriber::EnvFilter::from_default_env();
        let _ = tracing_subscriber::fmt().with_env_filter(filter).with_test_writer().try_init();
    }
}

pub struct Cluster {
    dir: TempDir,
    pub network: Arc<InProcessNetwork>,
    pub voter_ids: Vec<i32>,
    pub nodes: Mutex<BTreeMap<i32, RaftNode>>,
    stores: Mutex<BTreeMap<i32, Arc<RaftStore>>>,
    pub crash_points: BTreeMap<i32, CrashPoints>,
    clock: Clock,
    adjust: fn(&mut RaftNodeConfig),
}

impl Cluster {
    /// Starts every voter.
    pub async fn start(voter_ids: &[i32]) -> Cluster {
        Cluster::start_with(voter_ids, |_| {}).await
    }

    /// The same with other settings.
    pub async fn start_with(voter_ids: &[i32], adjust: fn(&mut RaftNodeConfig)) -> Cluster {
        log_if_asked();
        let began = tokio::time::Instant::now();
        let cluster = Cluster {
            dir: TempDir::new().expect("a temporary directory"),
            network: InProcessNetwork::new(7),
            voter_ids: voter_ids.to_vec(),
            nodes: Mutex::default(),
            stores: Mutex::default(),
            crash_points: voter_ids.iter().map(|voter_id| (*voter_id, CrashPoints::default())).collect(),
            clock: Arc::new(move || FIRST_TIMESTAMP_MS + began.elapsed().as_millis() as i64),
            adjust,
        };
        for voter_id in voter_ids {
            cluster.start_node(*voter_id).await;
        }
        cluster
    }

    pub fn config(&self, node_id: i32) -> RaftNodeConfig {
        let mut config =
            RaftNodeConfig::new(node_id, self.voter_ids.clone(), &self.node_dir(node_id), "kedge-test-cluster");
        config.timeouts = timeouts();
        config.crash_points = self.crash_points[&node_id].clone();
        (self.adjust)(&mut config);
        config
    }

    pub fn node_dir(&self, node_id: i32) -> PathBuf {
        self.dir.path().join(format!("node-{node_id}"))
    }

    pub async fn start_node(&self, node_id: i32) -> RaftNode {
        self.try_start_node(node_id).await.expect("the voter starts")
    }

    pub async fn try_start_node(&self, node_id: i32) -> Result<RaftNode, StartError> {
        let node = RaftNode::start(self.config(node_id), self.network.transport(node_id), self.clock.clone()).await?;
        self.network.plug(&node);
        self.nodes.lock().insert(node_id, node.clone());
        self.stores.lock().insert(node_id, Arc::new(node.store()));
        Ok(node)
    }

    pub async fn kill(&self, node_id: i32) {
        self.network.unplug(node_id);
        let node = self.nodes.lock().remove(&node_id).expect("the voter runs");
        node.kill().await;
    }

    /// Kills a voter and starts it again.
    pub async fn restart(&self, node_id: i32) -> RaftNode {
        self.kill(node_id).await;
        self.start_node(node_id).await
    }

    /// The disk of a node that does not run is lost.
    pub fn wipe(&self, node_id: i32) {
        std::fs::remove_dir_all(self.node_dir(node_id)).expect("the directory was there");
    }

    pub async fn shutdown(&self, node_id: i32) {
        self.network.unplug(node_id);
        let node = self.nodes.lock().remove(&node_id).expect("the voter runs");
        node.shutdown().await;
    }

    pub fn node(&self, node_id: i32) -> RaftNode {
        self.nodes.lock()[&node_id].clone()
    }

    pub fn store(&self, node_id: i32) -> Arc<RaftStore> {
        self.stores.lock()[&node_id].clone()
    }

    pub fn running(&self) -> Vec<RaftNode> {
        self.nodes.lock().values().cloned().collect()
    }

    /// Makes a node purge every Raft entry that its snapshot covers.
    pub async fn purge(&self, node: &RaftNode) {
        let snapshot = node.last_applied_index().expect("something was applied");
        eventually("the Raft log is purged", async || {
            node.purge_raft_log(snapshot).await.expect("the node runs");
            (node.purged_index() >= Some(snapshot)).then_some(())
        })
        .await;
    }

    /// Takes a snapshot of a node's whole log, and purges the Raft log.
    pub async fn take_snapshot(&self, node_id: i32) -> OffsetAndEpoch {
        let node = self.node(node_id);
        let log = node.metadata_log();
        node.trigger_snapshot().await.unwrap();
        let id =
            until("the snapshot", || log.latest_snapshot_id().filter(|id| id.end_offset == log.high_watermark())).await;
        // The snapshot is listed before its writer has read it back. The purge waits for that.
        self.purge(&node).await;
        id
    }

    /// The node that leads in the highest epoch among those that are not in `but`.
    pub async fn leader_but(&self, but: &[i32]) -> RaftNode {
        until("a leader", || {
            let nodes = self.running().into_iter().filter(|node| !but.contains(&node.node_id()));
            nodes.filter(|node| node.established_epoch().is_some()).max_by_key(|node| node.established_epoch())
        })
        .await
    }

    pub async fn leader(&self) -> RaftNode {
        self.leader_but(&[]).await
    }

    /// A controller term on the current leader.
    pub async fn elect_controller(&self) -> (i32, Arc<RaftStore>, ControllerTerm) {
        eventually("a controller term", async || {
            let node_id = self.leader().await.node_id();
            let store = self.store(node_id);
            let campaign = store.campaign(Candidate { node_id, at: FIRST_TIMESTAMP_MS });
            let term = tokio::time::timeout(Duration::from_secs(2), campaign).await.ok()?.ok()?;
            Some((node_id, store, term))
        })
        .await
    }

    /// Waits until a voter has caught up, and checks that it has the bytes of the others and the image of `leader`.
    pub async fn assert_recovers(&self, node_id: i32, leader: &RaftStore, case: &str) {
        self.converge().await;
        self.shared_bytes();
        assert_eq!(image_of(&self.store(node_id)).await, image_of(leader).await, "{case}");
    }

    /// Commits a topic under a new controller term.
    pub async fn elect_and_commit(&self, topic_number: u64) -> Arc<RaftStore> {
        let (_, store, term) = self.elect_controller().await;
        commit(&store, &term, vec![topic_unit(topic_number)]).await;
        store
    }

    /// Every running node has applied as much as the one that has most.
    pub async fn converge(&self) -> i64 {
        until("all nodes apply the same", || {
            let ends: Vec<i64> = self.running().iter().map(|node| node.metadata_log().high_watermark()).collect();
            (ends.iter().all(|end| *end == ends[0]) && ends[0] > 0).then_some(ends[0])
        })
        .await
    }

    /// The bytes of the derived log from the highest log start of all nodes on; the same on every node.
    pub fn shared_bytes(&self) -> Vec<u8> {
        let nodes = self.running();
        let all: Vec<Vec<u8>> = loop {
            let start = nodes.iter().map(|node| node.metadata_log().log_start_offset()).max().expect("a node");
            if let Some(all) = nodes.iter().map(|node| read_unless_deleted(node, start)).collect() {
                break all;
            }
        };
        for (node, bytes) in nodes.iter().zip(&all) {
            assert!(bytes == &all[0], "node {} differs: {} and {} bytes", node.node_id(), bytes.len(), all[0].len());
        }
        all.into_iter().next().expect("a node")
    }
}

pub async fn image_of(store: &RaftStore) -> Arc<Image> {
    store.load().await.expect("the store loads").0
}

/// The log from an offset that it is known to keep.
pub fn read_all(node: &RaftNode, from: i64) -> Vec<u8> {
    read_unless_deleted(node, from).expect("the log still has the offset")
}

/// The log from an offset, or from its start if that is later.
pub fn read_kept(node: &RaftNode, from: i64) -> Vec<u8> {
    loop {
        if let Some(bytes) = read_unless_deleted(node, node.metadata_log().log_start_offset().max(from)) {
            return bytes;
        }
    }
}

/// None if the log start has passed the reader. In a runtime with several threads, snapshots are finished on another thread, and
/// that thread deletes the segments that the retention no longer covers.
fn read_unless_deleted(node: &RaftNode, from: i64) -> Option<Vec<u8>> {
    let log = node.metadata_log();
    let mut offset = from;
    let mut bytes = Vec::new();
    while offset < log.high_watermark() {
        let read = log.read(offset, 64 << 10).expect("the log reads");
        if read.is_empty() && offset < log.log_start_offset() {
            return None;
        }
        let last = kedge_protocol::batch::BatchIter::new(&read).last().expect("a batch").expect("a whole one");
        offset = last.header.next_offset();
        bytes.extend_from_slice(&read);
    }
    Some(bytes)
}

/// Waits for a condition that needs no waiting itself.
pub async fn until<T>(what: &str, mut condition: impl FnMut() -> Option<T> + Send) -> T {
    let deadline = tokio::time::Instant::now() + DEADLINE;
    loop {
        if let Some(value) = condition() {
            return value;
        }
        assert!(tokio::time::Instant::now() < deadline, "waited in vain for {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

pub fn topic_id(number: u64) -> Uuid {
    let mut bytes = [0; 16];
    bytes[8..].copy_from_slice(&(number + 1_000).to_be_bytes());
    Uuid::from_bytes(bytes)
}

pub fn topic_unit(number: u64) -> Unit {
    let topic = TopicRecord { name: format!("topic-{number}"), topic_id: topic_id(number) };
    let partition = PartitionRecord {
        partition_id: 0,
        topic_id: topic_id(number),
        replicas: vec![1],
        isr: vec![1],
        leader: 1,
        leader_epoch: 0,
        partition_epoch: 0,
        directories: vec![Uuid::from_bytes([9; 16])],
        ..Default::default()
    };
    unit(vec![MetadataRecord::Topic(topic).into(), MetadataRecord::Partition(partition).into()])
}

pub fn config_unit(name: &str, value: &str) -> Unit {
    let record = ConfigRecord {
        resource_type: 4,
        resource_name: String::new(),
        name: name.to_owned(),
        value: Some(value.to_owned()),
    };
    unit(vec![MetadataRecord::Config(record).into()])
}

/// One unit of about this size.
pub fn large_unit(name: &str, size_bytes: usize) -> Unit {
    let value = "x".repeat(32_000);
    let records = (0..=size_bytes / value.len()).flat_map(|at| config_unit(&format!("{name}.{at}"), &value).records);
    unit(records.collect())
}

pub fn unit(records: Vec<Record>) -> Unit {
    Unit { records, at: FIRST_TIMESTAMP_MS }
}

/// Commits units that must all be taken and returns their positions.
pub async fn commit(store: &RaftStore, term: &ControllerTerm, units: Vec<Unit>) -> Vec<Position> {
    let outcomes = store.commit(Fence::ControllerTerm(term), units).await.expect("the commit is answered");
    let position = |outcome| match outcome {
        Outcome::Committed(position) => position,
        other => panic!("{other:?}"),
    };
    outcomes.into_iter().map(position).collect()
}
