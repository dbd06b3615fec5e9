//! A quorum whose voters run Kedge or the model of Apache Kafka, on a paused clock.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use kedge_metadata_state::{
    Uuid,
    voters::{Voter, VoterEndpoint},
};
use kedge_metadata_store::{
    Candidate, ControllerTerm, Fence, MetadataStore, Outcome,
    handover::{VoterMode, VoterStatus, plan_take},
    voter_change::VoterChange,
};
use kedge_protocol::batch::{BatchHeader, BatchIter};
use kedge_raft::{HandoverError, RaftNode, RaftNodeConfig, WriteThread, config::METADATA_LOG_DIR, initial_voters};
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use super::apache_kafka::ApacheKafka;
use crate::support::{Cluster, read_kept, topic_unit, until};

/// What has happened in the quorum, whichever program did it. Each method fails on a contradiction.
#[derive(Default)]
pub(super) struct History {
    leaders: Mutex<BTreeMap<i32, i32>>,
    votes: Mutex<BTreeMap<(i32, i32), i32>>,
    /// The epoch and the checksum of each committed batch, by base offset.
    batches: Mutex<BTreeMap<i64, (i32, u32)>>,
}

impl History {
    pub(super) fn elected(&self, epoch: i32, leader_id: i32) {
        let first = *self.leaders.lock().entry(epoch).or_insert(leader_id);
        assert_eq!(first, leader_id, "two leaders in epoch {epoch}");
    }

    pub(super) fn voted(&self, voter_id: i32, epoch: i32, candidate_id: i32) {
        let first = *self.votes.lock().entry((voter_id, epoch)).or_insert(candidate_id);
        assert_eq!(first, candidate_id, "voter {voter_id} voted twice in epoch {epoch}");
    }

    pub(super) fn committed(&self, header: &BatchHeader) {
        let batch = (header.partition_leader_epoch, header.crc);
        let first = *self.batches.lock().entry(header.base_offset).or_insert(batch);
        assert_eq!(first, batch, "two batches were committed at offset {}", header.base_offset);
    }
}

pub(super) struct Mixed {
    pub(super) cluster: Cluster,
    pub(super) apache: BTreeMap<i32, Arc<ApacheKafka>>,
    history: Arc<History>,
    /// The controller term of each Kedge process that has one.
    terms: BTreeMap<i32, ControllerTerm>,
    writes: u64,
    pub(super) acknowledged: BTreeSet<u64>,
}

pub(super) fn is_passive(node: &RaftNode) -> bool {
    matches!(node.status().mode, VoterMode::Passive { .. })
}

fn configure(config: &mut RaftNodeConfig) {
    config.write_thread = WriteThread::Caller;
    config.snapshot_interval_bytes = 3_000;
    config.retention.retention_size_bytes_max = 12_000;
}

/// A node as a voter of a dynamic quorum.
pub(super) fn identity(id: i32) -> Voter {
    let endpoint = VoterEndpoint { listener_name: "CONTROLLER".to_owned(), host: "host".to_owned(), port: id as u16 };
    Voter { id, directory_id: Uuid::from_u128(1_000 + id as u128), endpoint }
}

/// Also formats the node as an initial voter, unless it has a directory.
fn configure_dynamic(config: &mut RaftNodeConfig) {
    configure(config);
    let voters: Vec<Voter> = std::mem::take(&mut config.voter_ids).into_iter().map(identity).collect();
    config.bootstrap_servers = voters.iter().map(|voter| voter.endpoint.address()).collect();
    let own = identity(config.node_id);
    (config.directory_id, config.endpoint) = (own.directory_id, Some(own.endpoint));
    if !config.metadata_log_dir.exists() {
        initial_voters::write(&config.metadata_log_dir, &voters.into_iter().collect(), 1).unwrap();
    }
}

impl Mixed {
    /// Kedge voters with the IDs from 1, and some metadata.
    pub(super) async fn start(voters_count: i32) -> Mixed {
        Mixed::start_with(voters_count, configure).await
    }

    pub(super) async fn start_dynamic(voters_count: i32) -> Mixed {
        Mixed::start_with(voters_count, configure_dynamic).await
    }

    /// The only bootstrap server of each node is the node itself.
    pub(super) async fn start_dynamic_without_servers(voters_count: i32) -> Mixed {
        let configure = |config: &mut RaftNodeConfig| {
            configure_dynamic(config);
            config.bootstrap_servers = vec![identity(config.node_id).endpoint.address()];
        };
        Mixed::start_with(voters_count, configure).await
    }

    async fn start_with(voters_count: i32, configure: fn(&mut RaftNodeConfig)) -> Mixed {
        let voter_ids: Vec<i32> = (1..=voters_count).collect();
        let mut mixed = Mixed {
            cluster: Cluster::start_with(&voter_ids, configure).await,
            apache: BTreeMap::new(),
            history: Arc::default(),
            terms: BTreeMap::new(),
            writes: 0,
            acknowledged: BTreeSet::new(),
        };
        mixed.write(3).await;
        mixed.caught_up().await;
        mixed
    }

    /// The same after a handover. Returns the Apache Kafka leader first, and Kedge's former leader second.
    pub(super) async fn under_apache_kafka(voters_count: i32) -> (Mixed, Vec<i32>) {
        let (mut mixed, ids) = Mixed::with_apache_follower(voters_count).await;
        mixed.let_apache_kafka_lead(ids[0]).await;
        (mixed, ids)
    }

    /// The same before the seal. Returns the Apache Kafka follower first, and the leader second.
    pub(super) async fn with_apache_follower(voters_count: i32) -> (Mixed, Vec<i32>) {
        Mixed::start(voters_count).await.release_follower().await
    }

    pub(super) async fn release_follower(mut self) -> (Mixed, Vec<i32>) {
        let ids = self.follower_and_leader_first().await;
        self.cluster.node(ids[0]).release().await.unwrap();
        self.replace_with_apache(ids[0]).await.unwrap();
        self.write(3).await;
        self.caught_up().await;
        (self, ids)
    }

    pub(super) async fn let_apache_kafka_lead(&mut self, successor_id: i32) {
        assert_eq!(self.hand_over().await, Ok(successor_id));
        self.apache_leader().await;
        self.write(3).await;
        self.caught_up().await;
    }

    /// Whether no node that runs knows of a change that has left out a voter.
    pub(super) fn are_all_voters(&self) -> bool {
        let of_kedge = self.cluster.running().into_iter().filter_map(|node| Some(node.dynamic_voters()?.iter().len()));
        of_kedge
            .chain(self.apache.values().map(|it| it.voters().len()))
            .all(|count| count == self.cluster.voter_ids.len())
    }

    /// Asks Kedge's leader for a change until its VotersRecord is committed.
    pub(super) async fn change_under_kedge(&mut self, change: VoterChange) {
        let (id, is_addition) = match &change {
            VoterChange::Add(voter) => (voter.id, true),
            VoterChange::Remove { id, .. } => (*id, false),
        };
        let mut outcome = Ok(());
        for _ in 0..20 {
            // A write follows the record.
            self.write(1).await;
            let leader = self.cluster.leader().await;
            if leader.metadata_log().recorded_voters().is_none_or(|voters| voters.get(id).is_some() == is_addition) {
                return;
            }
            outcome = leader.change_voters(change.clone(), Duration::from_secs(2)).await;
            sleep(Duration::from_millis(500)).await;
        }
        panic!("{change:?}: {outcome:?}\n{}", self.describe());
    }

    pub(super) async fn follower_and_leader_first(&self) -> Vec<i32> {
        let leader_id = self.cluster.leader().await.node_id();
        let mut ids: Vec<i32> = self.cluster.voter_ids.iter().copied().filter(|id| *id != leader_id).collect();
        ids.insert(1, leader_id);
        ids
    }

    pub(super) fn dir(&self, id: i32) -> PathBuf {
        self.cluster.node_dir(id).join(METADATA_LOG_DIR)
    }

    pub(super) fn kedge(&self, id: i32) -> Option<RaftNode> {
        self.cluster.nodes.lock().get(&id).cloned()
    }

    /// Kills whatever runs on a voter.
    pub(super) async fn kill(&mut self, id: i32) {
        self.terms.remove(&id);
        if let Some(apache) = self.apache.remove(&id) {
            apache.stop().await;
        } else if let Some(node) = self.kedge(id) {
            let is_expected = self.cluster.crash_points[&id].crashed();
            assert!(node.stopped().is_none() || is_expected, "voter {id} has failed: {:?}", node.stopped());
            self.cluster.kill(id).await;
        }
        self.cluster.crash_points[&id].reset();
    }

    pub(super) async fn replace_with_kedge(&mut self, id: i32) -> RaftNode {
        self.kill(id).await;
        self.cluster.start_node(id).await
    }

    /// The error is what Apache Kafka prints when it refuses to start.
    pub(super) async fn replace_with_apache(&mut self, id: i32) -> Result<(), String> {
        self.kill(id).await;
        let network = self.cluster.network.clone();
        let apache = ApacheKafka::start(id, &self.cluster.voter_ids, self.dir(id), network, self.history.clone())?;
        self.apache.insert(id, apache);
        Ok(())
    }

    pub(super) async fn apache_leader(&self) -> i32 {
        until("an Apache Kafka leader", || self.apache.iter().find(|(_, voter)| voter.leads()).map(|(id, _)| *id)).await
    }

    pub(super) async fn hand_over(&self) -> Result<i32, HandoverError> {
        self.cluster.leader().await.hand_over(&self.apache.keys().copied().collect()).await
    }

    /// The generation that `kedge handover take` would send to these voters, if they are a majority and ready.
    pub(super) fn plan_take(&self, ids: &[i32]) -> Option<i32> {
        let statuses: Option<Vec<VoterStatus>> = ids.iter().map(|id| Some(self.kedge(*id)?.status())).collect();
        let ready = statuses.filter(|all| all.iter().all(VoterStatus::is_ready_for_take))?;
        plan_take(&ready, self.cluster.voter_ids.len()).ok()
    }

    pub(super) async fn take(&self, ids: &[i32]) {
        let generation = self.plan_take(ids).expect("the voters are ready");
        for id in ids {
            self.cluster.node(*id).take(generation).await.unwrap();
        }
    }

    /// Sends one change to every voter that believes that it leads. Returns whether one was acknowledged.
    pub(super) async fn try_write(&mut self) -> bool {
        let before = self.acknowledged.len();
        for id in self.cluster.voter_ids.clone() {
            self.writes += 1;
            let is_acknowledged = match self.apache.get(&id) {
                Some(apache) => apache.write(&topic_unit(self.writes).records).await,
                None => timeout(Duration::from_secs(1), self.write_on_kedge(id)).await == Ok(Some(true)),
            };
            self.acknowledged.extend(is_acknowledged.then_some(self.writes));
        }
        self.acknowledged.len() > before
    }

    async fn write_on_kedge(&mut self, id: i32) -> Option<bool> {
        let node = self.kedge(id)?;
        let epoch = node.established_epoch()?;
        self.history.elected(epoch, id);
        let store = self.cluster.store(id);
        if self.terms.get(&id).is_none_or(|term| term.controller_epoch != epoch) {
            self.terms.insert(id, store.campaign(Candidate { node_id: id, at: 1 }).await.ok()?);
        }
        if node.is_dynamic() && node.wait_for_unrecorded_voters(Duration::ZERO).await {
            store.commit_voters_record(&self.terms[&id]).await.ok()?;
        }
        let outcomes =
            store.commit(Fence::ControllerTerm(&self.terms[&id]), vec![topic_unit(self.writes)]).await.ok()?;
        self.record_log(&node);
        Some(matches!(outcomes[..], [Outcome::Committed(_)]))
    }

    fn record_log(&self, node: &RaftNode) {
        if node.established_epoch().is_some() {
            let log = read_kept(node, 0);
            BatchIter::new(&log).for_each(|batch| self.history.committed(&batch.unwrap().header));
        }
    }

    /// Waits until so many changes are acknowledged.
    pub(super) async fn write(&mut self, count: usize) {
        let wanted = self.acknowledged.len() + count;
        let write = async {
            while self.acknowledged.len() < wanted {
                if !self.try_write().await {
                    sleep(Duration::from_millis(20)).await;
                }
            }
        };
        let written = timeout(Duration::from_secs(60), write).await;
        assert!(written.is_ok(), "no leader acknowledges writes: {}", self.describe());
    }

    pub(super) fn describe(&self) -> String {
        let kedge = self.cluster.running().into_iter().map(|node| format!("{}: {:?}", node.node_id(), node.status()));
        let apache = self.apache.iter().map(|(id, voter)| format!("{id}: Apache Kafka in epoch {}", voter.epoch()));
        kedge.chain(apache).collect::<Vec<_>>().join("\n")
    }

    /// Waits until every voter that runs has the whole log.
    pub(super) async fn caught_up(&self) {
        until("all voters have the whole log", || {
            let running = self.cluster.running();
            let kedge = running.iter().map(|node| (!node.status().is_newcomer).then(|| node.next_offset()));
            let ends: BTreeSet<_> = kedge.chain(self.apache.values().map(|voter| Some(voter.end_offset()))).collect();
            (ends.len() == 1).then_some(())
        })
        .await;
    }

    /// Brings every voter back to Kedge, and checks that each has every acknowledged change.
    pub(super) async fn return_to_kedge_and_check(mut self) {
        self.cluster.network.heal();
        self.cluster.network.disturb(0, 0);
        let ids = self.cluster.voter_ids.clone();
        for id in &ids {
            self.replace_with_kedge(*id).await;
        }
        sleep(Duration::from_secs(10)).await;
        let is_ready = |id: &i32| self.cluster.node(*id).status().is_ready_for_take();
        let ready: Vec<i32> = ids.iter().copied().filter(is_ready).collect();
        if self.plan_take(&ready).is_some() {
            self.take(&ready).await;
        }
        for id in &ids {
            self.change_under_kedge(VoterChange::Add(identity(*id))).await;
        }
        until("no voter is passive", || (!self.cluster.running().iter().any(is_passive)).then_some(())).await;
        self.caught_up().await;
        self.cluster.shared_bytes();
        for node in self.cluster.running() {
            let image = node.metadata_log().image();
            let is_lost = |number: &&u64| image.topics.get(&format!("topic-{number}")).is_none();
            assert_eq!(
                self.acknowledged.iter().find(is_lost),
                None,
                "voter {} lacks an acknowledged change",
                node.node_id()
            );
            self.record_log(&node);
        }
        for id in ids {
            self.kill(id).await;
        }
    }
}
