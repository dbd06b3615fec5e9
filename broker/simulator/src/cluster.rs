//! A whole cluster as `kedge_node::startup` puts it together: three ZooKeeper-mode brokers, and controllers with the real Raft log and
//! the real migration. The network, the clock, ZooKeeper and any [Apache Kafka brokers](apache) are models.
//!
//! A run follows either a [`Scenario`], whose details come from a seed, or a [`Script`]. In both, [`Cluster::step`] checks the
//! invariants of [`stores`] all along. The quorum and the pushes have Kafka's default timeouts, because the faults that matter here
//! depend on them. No client produces records: [`crate::world`] checks those.

mod apache;
mod changes;
mod faults;
mod hooks;
mod links;
mod nodes;
mod operator;
mod problem;
mod quorum_partitions;
mod rollback;
mod scenarios;
mod script;
mod settled;
mod stores;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use kedge_controller::Random;
use kedge_log::TopicPartition;
use kedge_metadata_state::{BrokerId, Image, TimestampMs, TopicIdPartition};
use kedge_migration::node_api::MigrationStatus;

use self::{
    apache::ApacheBroker,
    changes::Changes,
    faults::Faults,
    hooks::Hooks,
    links::Links,
    nodes::Controller,
    operator::Operator,
    stores::{History, Stores, UncleanStop},
};
pub(crate) use self::{
    nodes::{Layout, node_address},
    operator::{Goal, UNDO_ZOOKEEPER, command_request},
    problem::Problem,
    scenarios::{Scenario, run},
    script::Script,
};
use crate::{
    broker::Status,
    plan::USUAL_DELAY_MS,
    process::Process,
    site::{Setup, Site, fork},
    witness::Witness,
    world::PANIC,
    zookeeper::Ensemble,
};

pub(crate) const VOTERS: [BrokerId; 3] = [100, 101, 102];
/// How long each process runs before the next one does, and so the least time that a request takes.
const STEP: Duration = Duration::from_millis(25);
/// How often the active controller's status is read, which costs more than a step.
const STATUS_INTERVAL: Duration = Duration::from_millis(100);
/// How long a cluster without faults may take to settle: a broker's session, and some heartbeats.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(20);

type Checked = Result<(), Problem>;

fn partition_name(image: &Image, at: TopicIdPartition) -> TopicPartition {
    let topic_name =
        image.topics.by_id.get(&at.topic_id).map_or_else(|| at.topic_id.to_string(), |topic| topic.name.clone());
    TopicPartition::new(topic_name.as_str(), at.partition_id)
}

struct Cluster {
    layout: Layout,
    random: Random,
    now: Duration,
    witness: Arc<Witness>,
    ensemble: Ensemble,
    links: Links,
    hooks: Arc<Hooks>,

    // The processes that are running.
    clients: Process,
    brokers: BTreeMap<BrokerId, (Process, Arc<Status>)>,
    controllers: BTreeMap<BrokerId, Controller>,
    /// The brokers that are models, whether they are running or not.
    apache_brokers: BTreeMap<BrokerId, Arc<ApacheBroker>>,

    // What happens to the cluster.
    operator: Operator,
    faults: Faults,
    changes: Changes,
    /// Whether the administrator makes random changes.
    has_changes: bool,
    /// How many topics [`Cluster::create_topics`] has asked for.
    topic_count: usize,

    // What the checks know.
    stores: Stores,
    history: History,
    /// What the active controller reported last. None while there is none.
    status: Option<MigrationStatus>,
    status_read_at: Duration,
    /// The time of the last entry of a controller's timeline that the trace has.
    timeline_traced_ms: TimestampMs,
    /// The leader of each of the quorum's epochs.
    leaders: BTreeMap<i32, BrokerId>,
    /// The controller that has pushed to Apache Kafka brokers in each controller epoch.
    push_epochs: BTreeMap<i32, BrokerId>,
    unclean_stops: BTreeMap<BrokerId, UncleanStop>,
    /// Does not end the run, so that a failure also shows what it does to the brokers.
    late_resignation: Option<Problem>,
    /// Dropped last: it has the directories of the processes.
    site: Arc<Site>,
}

impl Cluster {
    fn start(seed: u64, layout: Layout, witness: Arc<Witness>) -> Cluster {
        let mut random = Random::new(seed);
        let properties = nodes::broker_properties(&layout);
        let setup = Setup { is_on_zookeeper: true, properties, bug: None, random: fork(&mut random) };
        let site = Arc::new(Site::new(seed, fork(&mut random), setup, &witness));
        site.delays.set_longest(USUAL_DELAY_MS);
        let mut cluster = Cluster {
            layout,
            now: Duration::ZERO,
            ensemble: Ensemble::new(witness.clone(), fork(&mut random)),
            links: Links::new(site.network.clone(), witness.clone()),
            hooks: Arc::new(Hooks::new(witness.clone())),
            clients: Process::start(&site, Duration::ZERO),
            brokers: BTreeMap::new(),
            controllers: BTreeMap::new(),
            apache_brokers: layout.apache_brokers.iter().map(|broker_id| (*broker_id, Arc::default())).collect(),
            operator: Operator::default(),
            faults: Faults::default(),
            changes: Changes::default(),
            has_changes: false,
            topic_count: 0,
            stores: Stores::new(),
            history: History::default(),
            status: None,
            status_read_at: Duration::ZERO,
            timeline_traced_ms: 0,
            leaders: BTreeMap::new(),
            push_epochs: BTreeMap::new(),
            unclean_stops: BTreeMap::new(),
            late_resignation: None,
            random,
            witness,
            site,
        };
        layout.voters.iter().for_each(|voter_id| cluster.format_controller(*voter_id));
        cluster.node_ids().for_each(|node_id| cluster.start_node(node_id));
        cluster
    }

    fn step(&mut self) -> Checked {
        self.step_by(STEP)
    }

    /// Lets every process run for this long and checks the invariants. Then the operator, the administrator and the faults act.
    fn step_by(&mut self, duration: Duration) -> Checked {
        self.now += duration;
        self.site.set_time(self.now);
        self.witness.set_time(self.now);
        self.expire_sessions();
        let passed_before = self.hooks.passed.lock().len();
        self.controllers.values().for_each(|controller| controller.process.run_until(self.now));
        self.observe_stores()?;
        self.brokers.values().for_each(|(process, _)| process.run_until(self.now));
        self.clients.run_until(self.now);
        self.check_processes()?;
        self.observe_stores()?;
        self.watch_leaders()?;
        self.check_apache_brokers()?;
        if self.now >= self.status_read_at + STATUS_INTERVAL {
            self.read_status();
            self.check_status()?;
            self.operate();
        }
        if self.has_changes && self.random.one_in(8) {
            self.change_metadata();
        }
        let crash_points = self.hooks.passed.lock()[passed_before..].to_vec();
        self.disturb(&crash_points);
        Ok(())
    }

    /// ZooKeeper hears from every process that runs and reaches it. While it is down, which is when none does, no session expires.
    fn expire_sessions(&self) {
        let cut_off = self.site.deaf.get();
        if cut_off.len() < self.node_ids().count() {
            let controllers =
                self.controllers.iter().filter(|(_, it)| !it.process.is_hanging()).map(|(node_id, _)| node_id);
            let heard = self.brokers.keys().chain(controllers).filter(|node_id| !cut_off.contains(node_id));
            self.ensemble.expire_sessions(heard.copied(), self.now);
        }
    }

    fn check_processes(&self) -> Checked {
        if let Some(panic) = PANIC.take() {
            return Err(Problem::Panic(panic));
        }
        let brokers = self.brokers.iter().map(|(node_id, (_, status))| (node_id, status));
        let controllers = self.controllers.iter().map(|(node_id, controller)| (node_id, &controller.status));
        match brokers.chain(controllers).find_map(|(node_id, status)| Some((*node_id, status.exited()?))) {
            Some((node_id, exit)) => Err(Problem::Exit { node_id, reason: format!("{exit:?}") }),
            None => Ok(()),
        }
    }

    /// Reads the status of the active controller, and adds what is new in its timeline to the trace.
    fn read_status(&mut self) {
        self.status_read_at = self.now;
        let leader = self.leader().and_then(|(leader_id, _)| self.controllers.get(&leader_id));
        let running = leader.filter(|leader| !leader.process.is_hanging());
        self.status = running.and_then(Controller::migration_status).filter(|status| status.is_active);
        let Some(status) = &self.status else { return };
        let traced_ms = self.timeline_traced_ms;
        for entry in status.timeline.iter().filter(|entry| entry.at_ms > traced_ms) {
            self.witness.tell(format_args!("controller {} reports: {}", status.node_id, entry.text));
            self.timeline_traced_ms = entry.at_ms;
        }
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
            self.run_for(STATUS_INTERVAL)?;
            let checked = check(self);
            if checked.is_ok() || self.now >= deadline {
                return checked;
            }
        }
    }

    fn random_duration(&mut self, longest: Duration) -> Duration {
        Duration::from_millis(self.random.below(longest.as_millis() as usize) as u64)
    }
}
