//! Controllers of one process that can be formatted, added and removed. Each has a small stand-in for the controller runtime.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use kedge_metadata_state::{
    Uuid,
    voters::{Voter, VoterEndpoint, VoterSet},
};
use kedge_metadata_store::{
    Candidate, ControllerTerm, Fence, MetadataStore, Outcome, StoreFence,
    voter_change::{VoterChange, VoterChangeError},
};
use kedge_protocol::{
    Message,
    batch::{BatchIter, ControlKey, ControlType},
    control_records::{LeaderChangeMessage, VotersRecord},
    wire::Decoder,
};
use kedge_raft::{
    Clock, RaftNode, RaftNodeConfig, StartError, WriteThread, in_process::InProcessNetwork, initial_voters,
};
use parking_lot::Mutex;
use tempfile::TempDir;
use tokio::{
    task::JoinHandle,
    time::{sleep, timeout},
};

use crate::support::{eventually, log_if_asked, read_kept, timeouts, topic_id, topic_unit, until};

pub(super) const NODE_IDS: [i32; 5] = [1, 2, 3, 4, 5];
pub(super) const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);

struct Running {
    node: RaftNode,
    term: Arc<Mutex<Option<Arc<ControllerTerm>>>>,
    runtime: JoinHandle<()>,
    /// How much of its log is in the history.
    noted_offset: i64,
}

pub(super) struct Quorum {
    dir: TempDir,
    pub(super) network: Arc<InProcessNetwork>,
    clock: Clock,
    /// The current disk and address of each node.
    pub(super) identities: BTreeMap<i32, Voter>,
    /// The voters in `controller.quorum.voters`.
    static_ids: BTreeSet<i32>,
    /// The nodes that have that key. The others have `controller.quorum.bootstrap.servers`.
    pub(super) statically_configured: BTreeSet<i32>,
    running: BTreeMap<i32, Running>,
    /// While it is set, no active controller writes a VotersRecord.
    pub(super) holds_records: Arc<AtomicBool>,
    disks_count: u128,
    writes_count: u64,
    acknowledged: Vec<u64>,
    /// Every batch that any node has applied, by base offset.
    history: BTreeMap<i64, Vec<u8>>,
}

async fn run_controller(node: RaftNode, slot: Arc<Mutex<Option<Arc<ControllerTerm>>>>, holds_records: Arc<AtomicBool>) {
    let store = node.store();
    let pause = Duration::from_millis(100);
    loop {
        if let Ok(term) = store.campaign(Candidate { node_id: node.node_id(), at: 1 }).await {
            // The test writes under a copy of the term.
            *slot.lock() = Some(Arc::new(ControllerTerm {
                controller_epoch: term.controller_epoch,
                fence: StoreFence::Raft { leader_epoch: term.controller_epoch },
            }));
            // An empty commit fails once the term is over.
            while store.commit(Fence::ControllerTerm(&term), Vec::new()).await.is_ok() {
                if holds_records.load(Ordering::SeqCst) {
                    sleep(pause).await;
                } else if node.wait_for_unrecorded_voters(pause).await
                    && !holds_records.load(Ordering::SeqCst)
                    && store.commit_voters_record(&term).await.is_err()
                {
                    break;
                }
            }
            *slot.lock() = None;
            store.resign(term).await;
        }
        sleep(pause).await;
    }
}

impl Quorum {
    fn new() -> Quorum {
        log_if_asked();
        let began = tokio::time::Instant::now();
        let mut quorum = Quorum {
            dir: TempDir::new().unwrap(),
            network: InProcessNetwork::new(7),
            clock: Arc::new(move || began.elapsed().as_millis() as i64),
            identities: BTreeMap::new(),
            static_ids: BTreeSet::new(),
            statically_configured: BTreeSet::new(),
            running: BTreeMap::new(),
            holds_records: Arc::default(),
            disks_count: 0,
            writes_count: 0,
            acknowledged: Vec::new(),
            history: BTreeMap::new(),
        };
        NODE_IDS.into_iter().for_each(|id| quorum.replace_disk(id));
        quorum
    }

    /// No node yet, on the network of another quorum. Its directories have other IDs.
    pub(super) fn beside(other: &Quorum) -> Quorum {
        let mut quorum = Quorum { network: other.network.clone(), disks_count: 500, ..Quorum::new() };
        NODE_IDS.into_iter().for_each(|id| quorum.replace_disk(id));
        quorum
    }

    /// Formats these nodes as the initial voters, and starts them.
    pub(super) async fn formatted(ids: &[i32]) -> Quorum {
        let mut quorum = Quorum::new();
        for id in ids {
            quorum.format(*id, ids);
            quorum.start(*id).await;
        }
        quorum.write().await;
        quorum
    }

    /// Starts a static quorum of these nodes.
    pub(super) async fn of_static_voters(ids: &[i32]) -> Quorum {
        let mut quorum = Quorum::new();
        quorum.static_ids.extend(ids);
        quorum.statically_configured.extend(ids);
        for id in ids {
            quorum.start(*id).await;
        }
        quorum.write().await;
        quorum
    }

    pub(super) fn format(&self, id: i32, initial_ids: &[i32]) {
        let voters = initial_ids.iter().map(|id| self.identities[id].clone()).collect();
        initial_voters::write(&self.node_dir(id), &voters, 1).unwrap();
    }

    /// Gives a node that does not run an empty directory with a new ID. The old one stays.
    pub(super) fn replace_disk(&mut self, id: i32) {
        self.disks_count += 1;
        let endpoint =
            VoterEndpoint { listener_name: "CONTROLLER".to_owned(), host: "host".to_owned(), port: id as u16 };
        self.identities.insert(id, Voter { id, directory_id: Uuid::from_u128(1_000 + self.disks_count), endpoint });
        std::fs::create_dir(self.node_dir(id)).unwrap();
    }

    pub(super) fn node_dir(&self, id: i32) -> PathBuf {
        self.dir.path().join(self.identities[&id].directory_id.to_string())
    }

    pub(super) async fn try_start(&mut self, id: i32) -> Result<(), StartError> {
        let Voter { directory_id, endpoint, .. } = self.identities[&id].clone();
        let port = i32::from(endpoint.port);
        let mut config = RaftNodeConfig::new(id, [], &self.node_dir(id), "kedge-test-cluster");
        match self.statically_configured.contains(&id) {
            true => config.voter_ids.clone_from(&self.static_ids),
            false => config.bootstrap_servers = NODE_IDS.map(|port| format!("host:{port}")).into(),
        }
        let config = RaftNodeConfig {
            timeouts: timeouts(),
            write_thread: WriteThread::Caller,
            directory_id,
            endpoint: Some(endpoint),
            ..config
        };
        let node = RaftNode::start(config, self.network.transport(port), self.clock.clone()).await?;
        self.network.plug_at(port, &node);
        let term = Arc::<Mutex<_>>::default();
        let runtime = tokio::spawn(run_controller(node.clone(), term.clone(), self.holds_records.clone()));
        self.running.insert(id, Running { node, term, runtime, noted_offset: 0 });
        Ok(())
    }

    pub(super) async fn start(&mut self, id: i32) {
        self.try_start(id).await.expect("the controller starts");
    }

    pub(super) async fn kill(&mut self, id: i32) {
        self.note_history();
        let Some(Running { node, runtime, .. }) = self.running.remove(&id) else { return };
        self.network.unplug(self.identities[&id].endpoint.port.into());
        runtime.abort();
        node.kill().await;
    }

    /// Ends the nodes, which would otherwise run on beside the next quorum of a test.
    pub(super) async fn stop(mut self) {
        for id in NODE_IDS {
            self.kill(id).await;
        }
    }

    pub(super) fn node(&self, id: i32) -> Option<RaftNode> {
        self.running.get(&id).map(|running| running.node.clone())
    }

    /// The active controller of the highest epoch.
    pub(super) fn active(&self) -> Option<(RaftNode, Arc<ControllerTerm>)> {
        let active = self.running.values().filter_map(|it| Some((it.node.clone(), it.term.lock().clone()?)));
        active.max_by_key(|(_, term)| term.controller_epoch)
    }

    pub(super) async fn leader(&self) -> RaftNode {
        until("an active controller", || self.active()).await.0
    }

    /// The leader's last VotersRecord.
    pub(super) async fn voters(&self) -> VoterSet {
        self.leader().await.metadata_log().recorded_voters().expect("the quorum is dynamic")
    }

    pub(super) async fn voter_ids(&self) -> Vec<i32> {
        self.voters().await.iter().map(|voter| voter.id).collect()
    }

    pub(super) async fn upgrade(&self) -> Result<(), VoterChangeError> {
        self.leader().await.upgrade_kraft_version(false, CHANGE_TIMEOUT).await
    }

    pub(super) async fn add(&self, id: i32) -> Result<(), VoterChangeError> {
        self.leader().await.change_voters(VoterChange::Add(self.identities[&id].clone()), CHANGE_TIMEOUT).await
    }

    pub(super) async fn removal(&self, id: i32) -> VoterChange {
        VoterChange::Remove { id, directory_id: self.voters().await.get(id).expect("it is a voter").directory_id }
    }

    pub(super) async fn remove(&self, id: i32) -> Result<(), VoterChangeError> {
        self.leader().await.change_voters(self.removal(id).await, CHANGE_TIMEOUT).await
    }

    /// Creates a topic. True if that was acknowledged.
    pub(super) async fn try_write(&mut self) -> bool {
        let Some((node, term)) = self.active() else { return false };
        self.writes_count += 1;
        let store = node.store();
        let committed = store.commit(Fence::ControllerTerm(&term), vec![topic_unit(self.writes_count)]);
        let outcomes = timeout(Duration::from_millis(300), committed).await;
        let is_acknowledged = matches!(outcomes, Ok(Ok(outcomes)) if matches!(outcomes[..], [Outcome::Committed(_)]));
        self.acknowledged.extend(is_acknowledged.then_some(self.writes_count));
        self.note_history();
        is_acknowledged
    }

    pub(super) async fn write(&mut self) {
        eventually("a write is acknowledged", async || self.try_write().await.then_some(())).await;
    }

    /// Makes the leader replace its Raft log with a snapshot. Returns false if it is no longer the leader before that is done: openraft
    /// postpones a leader's purge while it replicates the entries, and a former leader resumes it only at its next snapshot.
    #[must_use]
    pub(super) async fn compact(&self, id: i32) -> bool {
        let node = self.node(id).expect("it runs");
        let index = node.last_applied_index();
        node.trigger_snapshot().await.unwrap();
        eventually("the Raft log is purged", async || {
            node.purge_raft_log(index.unwrap_or(0)).await.unwrap();
            let is_purged = node.purged_index() >= index;
            let is_leader = self.active().is_some_and(|(leader, _)| leader.node_id() == id);
            (is_purged || !is_leader).then_some(is_purged)
        })
        .await
    }

    /// Checks that no two nodes have applied different batches at one offset.
    fn note_history(&mut self) {
        for Running { node, noted_offset, .. } in self.running.values_mut() {
            let unread = read_kept(node, *noted_offset);
            for batch in BatchIter::new(&unread).map(Result::unwrap) {
                *noted_offset = batch.header.next_offset();
                let known = self.history.entry(batch.header.base_offset).or_insert_with(|| batch.bytes.to_vec());
                assert!(known == batch.bytes, "node {} differs at offset {}", node.node_id(), batch.header.base_offset);
            }
        }
    }

    /// Checks that the running voters agree and have every acknowledged write, and that the log keeps the rules of Kafka's readers.
    pub(super) async fn check(&mut self) {
        self.write().await;
        let voters = until("the VotersRecord of the membership", || {
            let (leader, _) = self.active()?;
            leader.metadata_log().recorded_voters().filter(|voters| Some(voters) == leader.dynamic_voters().as_ref())
        })
        .await;
        for node in voters.iter().filter_map(|voter| self.node(voter.id)) {
            let log = node.metadata_log();
            let has_all = || self.acknowledged.iter().all(|it| log.image().topics.by_id.contains_key(&topic_id(*it)));
            until("every acknowledged write on a voter", || has_all().then_some(())).await;
            until("the voters on a voter", || log.recorded_voters().filter(|known| *known == voters)).await;
        }
        self.note_history();
        let mut reader = ControlReader::default();
        self.history.values().for_each(|batch| reader.read(batch));
        assert_eq!(reader.voter_ids, Some(voters.iter().map(|voter| voter.id).collect()));
    }
}

/// What an Apache Kafka broker requires of the control records.
#[derive(Default)]
struct ControlReader {
    has_kraft_version: bool,
    voter_ids: Option<BTreeSet<i32>>,
    leaders: BTreeMap<i32, i32>,
}

impl ControlReader {
    fn read(&mut self, batch: &[u8]) {
        let batch = BatchIter::new(batch).next().unwrap().unwrap();
        let epoch = batch.header.partition_leader_epoch;
        for record in batch.records().unwrap().map(Result::unwrap).filter(|_| batch.header.is_control()) {
            let mut value = Decoder::new(record.value.unwrap().to_vec().into());
            match ControlKey::parse(record.key.unwrap()).unwrap().control_type {
                ControlType::LeaderChange => {
                    let leader_id = LeaderChangeMessage::decode(0, &mut value).unwrap().leader_id;
                    assert_eq!(
                        *self.leaders.entry(epoch).or_insert(leader_id),
                        leader_id,
                        "two leaders in epoch {epoch}"
                    );
                }
                ControlType::KRaftVersion => assert!(!std::mem::replace(&mut self.has_kraft_version, true)),
                ControlType::KRaftVoters => {
                    assert!(self.has_kraft_version, "a VotersRecord precedes the KRaftVersionRecord");
                    let record = VotersRecord::decode(0, &mut value).unwrap();
                    let ids: BTreeSet<i32> = record.voters.iter().map(|voter| voter.voter_id).collect();
                    let before = self.voter_ids.replace(ids.clone()).unwrap_or_else(|| ids.clone());
                    assert!(before.symmetric_difference(&ids).count() <= 1, "from {before:?} to {ids:?} in one step");
                }
                other => panic!("{other:?} in the log"),
            }
        }
        if let Some(voter_ids) = &self.voter_ids {
            assert!(voter_ids.contains(&self.leaders[&epoch]), "the leader of epoch {epoch} is not in {voter_ids:?}");
        }
    }
}
