//! ZooKeeper mode: the model of an ensemble, and brokers that `kedge_node::startup` itself puts together on it. One of them is the
//! controller and sends the others its requests over the network.
//!
//! A broker reaches the ensemble unless it is cut off from the addresses at which the controllers of a quorum would be.

mod config_bugs;
mod session;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use kedge_controller::Random;
use kedge_metadata_state::{BrokerId, Image};
use kedge_node::{
    node::{Ending, Environment, ThreadHandles},
    startup,
};
use kedge_raft::WriteThread;
use kedge_rehearsal::ModelReader;
use kedge_zookeeper::{model_client::ModelCluster, tree::read_image, zk::Op, znodes};
use parking_lot::Mutex;

use self::{config_bugs::ConfigBugs, session::Connector};
use crate::{
    broker::{Exit, Status},
    planted::SeamBug,
    process::Process,
    site::{CLUSTER_ID, Site, ip, new_id},
    witness::Witness,
};

pub(crate) const SESSION_TIMEOUT: Duration = Duration::from_secs(1);

/// The ensemble, and what it knows of its clients. A client is a process: each start of a broker has another number.
#[derive(Clone)]
pub(crate) struct Ensemble {
    cluster: ModelCluster,
    witness: Arc<Witness>,
    state: Arc<Mutex<State>>,
}

struct State {
    random: Random,
    /// Brokers whose requests fail now and then.
    failing: BTreeSet<BrokerId>,
    processes_started: i32,
    /// The newest process of each broker.
    processes: BTreeMap<BrokerId, i32>,
    last_heard: BTreeMap<i32, Duration>,
    /// By the dataVersion of `/controller_epoch` and the quorum's leader epoch in `/migration`.
    writers: BTreeMap<(Option<i32>, Option<i32>), BTreeSet<BrokerId>>,
    traced_path: Option<String>,
}

impl Ensemble {
    pub(crate) fn new(witness: Arc<Witness>, random: Random) -> Ensemble {
        let cluster = ModelCluster::new(true);
        // The controllers are formatted with the same ID.
        let named = [Op::create("/cluster", ""), Op::create(znodes::CLUSTER_ID, znodes::encode_cluster_id(CLUSTER_ID))];
        cluster.outside_write(&named).expect("ZooKeeper is empty");
        let state = State {
            random,
            failing: BTreeSet::new(),
            processes_started: 0,
            processes: BTreeMap::new(),
            last_heard: BTreeMap::new(),
            writers: BTreeMap::new(),
            traced_path: None,
        };
        Ensemble { cluster, witness, state: Arc::new(Mutex::new(state)) }
    }

    /// The cluster as the znodes describe it.
    pub(crate) fn image(&self) -> Image {
        read_image(&self.cluster.tree().known()).image
    }

    pub(crate) fn model(&self) -> &ModelCluster {
        &self.cluster
    }

    /// The number by which the model knows a node's newest process.
    pub(crate) fn process_of(&self, node_id: BrokerId) -> i32 {
        self.state.lock().processes[&node_id]
    }

    /// Deletes every znode and ends every session.
    pub(crate) fn lose_data(&self) {
        let mut state = self.state.lock();
        (1..=state.processes_started).for_each(|process| self.cluster.expire(process));
        let mut deletions: Vec<Op> = self.cluster.tree().nodes().map(|(path, _)| Op::delete(path, None)).collect();
        deletions.reverse();
        self.cluster.outside_write(&deletions).expect("children come before their parents");
        state.writers.clear();
    }

    /// Records that a node has written to the znodes of a topic.
    fn note_writer(&self, node_id: BrokerId) {
        let znodes = self.cluster.tree();
        let controller_epoch = znodes.node(znodes::CONTROLLER_EPOCH).map(|znode| znode.stat.zk_version);
        let progress = znodes.node(znodes::MIGRATION).and_then(|znode| znodes::decode_migration(&znode.data).ok());
        let epoch = (controller_epoch, progress.map(|progress| progress.kraft_controller_epoch));
        self.state.lock().writers.entry(epoch).or_default().insert(node_id);
    }

    /// Nodes that have written to the znodes of topics under the same pair of fences.
    pub(crate) fn find_second_writer(&self) -> Option<BTreeSet<BrokerId>> {
        self.state.lock().writers.values().find(|node_ids| node_ids.len() > 1).cloned()
    }

    /// From now on, the trace shows who reads this znode.
    pub(crate) fn trace_reads(&self, path: &str) {
        self.state.lock().traced_path = Some(path.to_owned());
    }

    /// Forces a controller election, as an operator does.
    pub(crate) fn depose(&self) {
        // There may be no controller at the moment.
        let _ = self.cluster.outside_write(&[Op::delete(znodes::CONTROLLER, None)]);
    }

    pub(crate) fn set_failing(&self, broker_id: BrokerId, is_failing: bool) {
        let failing = &mut self.state.lock().failing;
        if is_failing {
            failing.insert(broker_id)
        } else {
            failing.remove(&broker_id)
        };
    }

    /// Takes the heartbeats of these brokers, and ends the sessions of processes that have been silent for too long.
    pub(crate) fn expire_sessions(&self, heard: impl Iterator<Item = BrokerId>, now: Duration) {
        let State { processes, last_heard, .. } = &mut *self.state.lock();
        last_heard.extend(heard.map(|broker_id| (processes[&broker_id], now)));
        last_heard.retain(|process, heard_at| {
            let is_alive = now - *heard_at < SESSION_TIMEOUT;
            if !is_alive {
                self.witness.tell(format_args!("the ZooKeeper sessions of process {process} expire"));
                self.cluster.expire(*process);
            }
            is_alive
        });
    }

    /// The environment of a new process of a broker or a controller.
    pub(crate) fn environment(
        &self,
        node_id: BrokerId,
        site: &Arc<Site>,
        bug: Option<SeamBug>,
        status: &Arc<Status>,
    ) -> Environment {
        let mut state = self.state.lock();
        state.processes_started += 1;
        let number = state.processes_started;
        state.processes.insert(node_id, number);
        self.witness.tell(format_args!("node {node_id} starts as process {number}"));
        let connector = Connector {
            broker_id: node_id,
            model: self.cluster.connector(number),
            ensemble: self.clone(),
            site: site.clone(),
            bugs: ConfigBugs::new(bug, self.clone(), status),
        };
        let next_seed = AtomicU64::new(state.random.below(usize::MAX) as u64);
        Environment {
            clock: site.clock.clone(),
            file_system: site.file_system(node_id),
            new_id,
            new_random: Arc::new(move || Box::new(Random::new(next_seed.fetch_add(1, Ordering::Relaxed)))),
            network: Some((site.network.clone(), ip(node_id))),
            zookeeper: Some(Arc::new(connector)),
            second_reader: Some(Arc::new(ModelReader::new(self.cluster.clone()))),
            raft_write_thread: WriteThread::Caller,
            memory_limit_bytes: None,
            migration_hooks: None,
        }
    }

    /// Starts a broker on whatever files it has.
    pub(crate) fn start_broker(
        &self,
        broker_id: BrokerId,
        site: &Arc<Site>,
        bug: Option<SeamBug>,
        now: Duration,
    ) -> (Process, Arc<Status>) {
        let status = Arc::new(Status::default());
        let environment = self.environment(broker_id, site, bug, &status);
        let config = site.config(broker_id);
        let reported = status.clone();
        let live = async move {
            let node = match startup::start_in(environment, config, &ThreadHandles::current()).await {
                Ok(node) => node,
                Err(problem) => return reported.exit(Exit::StartFailed(problem.to_string())),
            };
            reported.started(node.broker().expect("it is a broker").clone());
            match startup::serve_until(node, reported.until_told_to_stop()).await {
                Ending::Stopped(_) | Ending::Abandoned => reported.exit(Exit::Stopped),
                Ending::Failed | Ending::Restart => reported.exit(Exit::StorageLost),
            }
        };
        (Process::start_with(site, now, live), status)
    }
}
