//! A whole cluster as `kedge_node::startup` puts it together: three ZooKeeper-mode brokers, and three controllers with the real Raft
//! log and the real migration. Only the network, the clock, ZooKeeper and the second reader are models.
//!
//! Every run migrates to `dual` and then follows a [`Scenario`]. The quorum and the pushes have Kafka's default
//! timeouts, because the faults that matter here depend on them. There is no client load: [`crate::world`] checks the records.

mod links;
mod nodes;
mod operator;
mod quorum_partitions;
mod rollback;

use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

use kedge_controller::Random;
use kedge_log::TopicPartition;
use kedge_metadata_state::{BrokerId, Image};
use kedge_metadata_store::planted::{PlantedBug, with_bug};

use self::{links::Links, nodes::Controller};
use crate::{
    broker::Status,
    client::Client,
    plan::{BROKERS, CLIENTS, USUAL_DELAY_MS},
    process::Process,
    site::{Setup, Site, fork, ip},
    watchdog::Watchdog,
    witness::Witness,
    world::{PANIC, capture_log, notice_panics},
    zookeeper::Ensemble,
};

const VOTERS: [BrokerId; 3] = [100, 101, 102];
/// How long each process runs before the next one does, and so the least time that a request takes.
const STEP: Duration = Duration::from_millis(25);
/// How long a cluster without faults may take to settle: a broker's session, and some heartbeats.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(20);

/// What happens after the migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scenario {
    /// Links between the voters fail.
    QuorumPartitions,
    /// Brokers lose the controllers during a rollback.
    RollbackWithPartitions,
    /// Brokers are killed during a rollback, and start again at once.
    RollbackWithRestarts,
}

/// What a run must not show.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Problem {
    #[error("a task panics: {0}")]
    Panic(String),
    #[error("node {node_id} exits: {reason}")]
    Exit { node_id: BrokerId, reason: String },
    #[error("the migration does not finish")]
    MigrationHangs,
    #[error("the rollback does not finish")]
    RollbackHangs,
    #[error("a topic cannot be created")]
    CreationHangs,
    #[error("controller {leader_id} still leads after {duration:?} without a majority")]
    LeaderWithoutMajority { leader_id: BrokerId, duration: Duration },
    #[error("a majority of the voters is connected, but has no leader")]
    NoLeader,
    #[error(
        "broker {broker_id} is in epoch {broker_epoch} of the log, while controller {leader_id} leads in {leader_epoch}"
    )]
    BrokerMissesLeader { broker_id: BrokerId, broker_epoch: i32, leader_id: BrokerId, leader_epoch: i32 },
    #[error("broker {0} does not serve")]
    NotServing(BrokerId),
    #[error("broker {broker_id} lacks the replica or the current leader of {partition}")]
    StaleMetadata { broker_id: BrokerId, partition: TopicPartition },
    #[error("{0} lacks a leader or an in-sync replica")]
    UnderReplicated(TopicPartition),
}

type Checked = Result<(), Problem>;

/// What a seed found.
#[derive(Debug)]
pub(crate) struct Failure {
    seed: u64,
    pub(crate) problems: Vec<Problem>,
    pub(crate) trace: Vec<String>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let problems: Vec<_> = self.problems.iter().map(Problem::to_string).collect();
        write!(f, "seed {}: {}", self.seed, problems.join("; "))
    }
}

/// Runs a seed to its end and returns its trace, which includes the nodes' log if `has_log` is set.
pub(crate) fn run(
    seed: u64,
    scenario: Scenario,
    bug: Option<PlantedBug>,
    has_log: bool,
) -> Result<Vec<String>, Failure> {
    notice_panics();
    let witness = Arc::new(Witness::default());
    let _log = has_log.then(|| capture_log(&witness));
    let _watchdog = Watchdog::start(format!("seed {seed} of {scenario:?} with {bug:?}"), witness.clone());
    let problems = with_bug(bug, || {
        let mut cluster = Cluster::start(seed, witness.clone());
        let last_problem = cluster.live(scenario).err();
        cluster.late_resignation.take().into_iter().chain(last_problem).collect::<Vec<_>>()
    });
    witness.tell_schedule();
    let trace = witness.take_trace();
    if problems.is_empty() { Ok(trace) } else { Err(Failure { seed, problems, trace }) }
}

struct Cluster {
    random: Random,
    now: Duration,
    witness: Arc<Witness>,
    ensemble: Ensemble,
    links: Links,
    clients: Process,
    brokers: BTreeMap<BrokerId, (Process, Arc<Status>)>,
    controllers: BTreeMap<BrokerId, Controller>,
    topic_count: usize,
    /// Does not end the run, so that a failure also shows what it does to the brokers.
    late_resignation: Option<Problem>,
    /// Dropped last: it has the directories of the processes.
    site: Arc<Site>,
}

impl Cluster {
    fn start(seed: u64, witness: Arc<Witness>) -> Cluster {
        let mut random = Random::new(seed);
        let properties = nodes::broker_properties();
        let setup = Setup { is_on_zookeeper: true, properties, bug: None, random: fork(&mut random) };
        let site = Arc::new(Site::new(seed, fork(&mut random), setup, &witness));
        site.delays.set_longest(USUAL_DELAY_MS);
        let ensemble = Ensemble::new(witness.clone(), fork(&mut random));
        let brokers = BROKERS.map(|id| (id, ensemble.start_broker(id, &site, None, Duration::ZERO)));
        let controllers = VOTERS.map(|id| (id, Controller::start(id, &site, &ensemble)));
        Cluster {
            random,
            now: Duration::ZERO,
            links: Links::new(site.network.clone(), witness.clone()),
            witness,
            ensemble,
            clients: Process::start(&site, Duration::ZERO),
            brokers: brokers.into(),
            controllers: controllers.into(),
            topic_count: 0,
            late_resignation: None,
            site,
        }
    }

    fn live(&mut self, scenario: Scenario) -> Checked {
        self.run_until(SETTLE_TIMEOUT, Cluster::check_settled)?;
        self.create_topics();
        self.run_until(SETTLE_TIMEOUT, Cluster::check_settled)?;
        self.spawn(operator::migrate(self.site.network.connector(ip(CLIENTS)), self.witness.clone()));
        self.run_until(SETTLE_TIMEOUT, |cluster| cluster.check_idle(Problem::MigrationHangs))?;
        match scenario {
            Scenario::QuorumPartitions => self.partition_quorum()?,
            Scenario::RollbackWithPartitions => self.roll_back(Cluster::cut_off_brokers)?,
            Scenario::RollbackWithRestarts => self.roll_back(Cluster::restart_brokers)?,
        }
        self.run_until(SETTLE_TIMEOUT, Cluster::check_settled)
    }

    fn step(&mut self) -> Checked {
        self.now += STEP;
        self.site.set_time(self.now);
        self.witness.set_time(self.now);
        self.ensemble.expire_sessions(BROKERS.into_iter().chain(VOTERS), self.now);
        self.controllers.values().for_each(|controller| controller.process.run_until(self.now));
        self.brokers.values().for_each(|(process, _)| process.run_until(self.now));
        self.clients.run_until(self.now);
        if let Some(panic) = PANIC.take() {
            return Err(Problem::Panic(panic));
        }
        let brokers = self.brokers.iter().map(|(node_id, (_, status))| (node_id, status));
        let controllers = self.controllers.iter().map(|(node_id, controller)| (node_id, &controller.status));
        if let Some((node_id, exit)) = brokers.chain(controllers).find_map(|(id, status)| Some((*id, status.exited()?)))
        {
            return Err(Problem::Exit { node_id, reason: format!("{exit:?}") });
        }
        self.watch_leaders();
        Ok(())
    }

    fn run_for(&mut self, duration: Duration) -> Checked {
        let end = self.now + duration;
        while self.now < end {
            self.step()?;
        }
        Ok(())
    }

    /// Runs until the check passes. Fails with its last problem.
    fn run_until(&mut self, timeout: Duration, check: impl Fn(&Cluster) -> Checked) -> Checked {
        let deadline = self.now + timeout;
        loop {
            // A check costs more than a step.
            self.run_for(10 * STEP)?;
            let checked = check(self);
            if checked.is_ok() || self.now >= deadline {
                return checked;
            }
        }
    }

    fn random_duration(&mut self, longest: Duration) -> Duration {
        Duration::from_millis(self.random.below(longest.as_millis() as usize) as u64)
    }

    /// Starts a client's task, which tells the witness when it has finished.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.witness.begins();
        self.clients.within(|| drop(tokio::spawn(task)));
    }

    /// Begins to create a topic for each broker to lead.
    fn create_topics(&mut self) {
        let prefix = format!("set{}", self.topic_count / BROKERS.len());
        self.topic_count += BROKERS.len();
        let client = Client::new("admin".to_owned(), self.site.network.connector(ip(CLIENTS)), fork(&mut self.random));
        self.spawn(operator::create_topics(client, self.witness.clone(), prefix));
    }

    fn check_idle(&self, problem: Problem) -> Checked {
        if self.witness.is_idle() { Ok(()) } else { Err(problem) }
    }

    /// Every broker serves and agrees with ZooKeeper, which is the authority or its mirror, and every ISR is full.
    fn check_settled(&self) -> Checked {
        let image = self.ensemble.image();
        BROKERS.into_iter().try_for_each(|broker_id| self.check_broker(broker_id, &image))?;
        self.check_idle(Problem::CreationHangs)?;
        if image.topics.by_id.len() < self.topic_count {
            return Err(Problem::CreationHangs);
        }
        let mut partitions = image.topics.partitions();
        match partitions.find(|(_, _, partition)| partition.leader < 0 || partition.isr.len() < BROKERS.len()) {
            Some((at, topic, _)) => {
                Err(Problem::UnderReplicated(TopicPartition::new(topic.name.as_str(), at.partition_id)))
            }
            None => Ok(()),
        }
    }

    fn check_broker(&self, broker_id: BrokerId, expected: &Image) -> Checked {
        let services = self.brokers[&broker_id].1.services().ok_or(Problem::NotServing(broker_id))?;
        let own = services.image.load().image;
        for (at, topic, expected) in expected.topics.partitions() {
            let partition = TopicPartition::new(topic.name.as_str(), at.partition_id);
            let known = own.topics.partition(&at.topic_id, at.partition_id);
            let knows_leader = known.is_some_and(|known| known.leader == expected.leader);
            if !knows_leader || services.replicas.logs().get(&partition).is_none() {
                return Err(Problem::StaleMetadata { broker_id, partition });
            }
        }
        Ok(())
    }
}
