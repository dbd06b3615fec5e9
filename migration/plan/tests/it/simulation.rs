//! A cluster and its hosts, with virtual time. It panics when a run does something unsafe.

mod apache;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kedge_metadata_state::history::CanaryTotals;
use kedge_plan::{
    cluster::Cluster,
    example_clusters,
    files::Files,
    layout::{Layout, Paths},
    operations::{ClusterOperation, HostOperation, Operation},
    procedure::Procedure,
    routes::Route,
    state::{ClusterStatus, Entry, Intent, NodeStatus, Nodes, Process, ProcessId},
    steps::{Approval, Phase, Setup, StepName, Target},
    world::{Action, Event, Failure, World},
};
use kedge_protocol::split_mix::Random;

const MIN_INSYNC_REPLICAS: usize = 2;
const RACKS: i32 = 4;
pub(crate) const STOP_TIME: Duration = Duration::from_secs(7);
pub(crate) const START_TIME: Duration = Duration::from_secs(20);

pub(crate) fn procedure(route: Route, n_brokers: i32) -> Procedure {
    procedure_for(&example_clusters::cluster(n_brokers, 3, 9), route)
}

pub(crate) fn procedure_for(cluster: &Cluster, route: Route) -> Procedure {
    let voters =
        route.has_separate_controllers().then(|| (3001..=3003).map(|id| (id, format!("ctl{id}:9093"))).collect());
    let layout = Layout::new(cluster, route, Target::Apache4, voters, Paths::default()).unwrap();
    let mut procedure = Procedure::new(&layout, &Files::default(), "plan".to_owned());
    procedure.nodes.iter_mut().for_each(|(id, node)| node.rack = Some((id % RACKS).to_string()));
    procedure
}

#[derive(Clone, Copy)]
pub(crate) struct Running {
    pub setup: Setup,
    pid: u32,
    started_at: Duration,
    pub in_sync_at: Duration,
    exits_at: Option<Duration>,
}

#[derive(Clone, Default)]
pub(crate) struct Host {
    intent: Option<Intent>,
    is_restarting: bool,
    pub configured: Setup,
    pub process: Option<Running>,
    /// The stops and starts by runs.
    pub stops: usize,
    pub starts: usize,
    is_adopted: bool,
    is_staged: bool,
    /// Its migration file has the settings of the running broker.
    pub has_saved_settings: bool,
}

#[derive(Clone)]
pub(crate) struct Simulation<'a> {
    procedure: &'a Procedure,
    pub random: Random,
    pub now: Duration,
    pub hosts: BTreeMap<i32, Host>,
    /// The replicas of each broker's partitions.
    partitions: BTreeMap<i32, Vec<[i32; 3]>>,
    pub journal: Vec<Entry>,
    pub phase: Phase,
    is_prepared: bool,
    is_exported: bool,
    is_upgraded: bool,
    pub was_finalized: bool,
    pub released: Option<i32>,
    active: i32,
    last_pid: u32,
    /// Counts the moments before and after each change.
    pub moments: usize,
    pub killed_at: Option<usize>,
    pub unapproved: Option<StepName>,
    /// A process with this setup exits during its start.
    pub broken_setup: Option<Setup>,
    pub on_sleep: fn(&mut Simulation<'_>),
    pub stop_order: Vec<i32>,
    pub acknowledged_records: u64,
    pub lost_records: u64,
    pub lost_during_approval: u64,
    /// A process with this setup rejects producers.
    pub full_setup: Option<Setup>,
    /// For example, a sidecar of every pod is failing.
    pub is_never_ready: bool,
    pub dns_cache_time: Duration,
    pub apache: apache::ApacheQuorum,
}

impl<'a> Simulation<'a> {
    pub(crate) fn new(procedure: &'a Procedure, seed: u64) -> Simulation<'a> {
        let mut random = Random::new(seed);
        let brokers: Vec<i32> =
            procedure.nodes.iter().filter(|(_, node)| node.is_broker()).map(|(id, _)| *id).collect();
        let mut partitions: BTreeMap<i32, Vec<[i32; 3]>> = procedure.nodes.keys().map(|id| (*id, Vec::new())).collect();
        for _ in 0..brokers.len() * 5 {
            // One partition in ten ignores the racks.
            let ignores_racks = random.one_in(10);
            let mut racks = BTreeSet::new();
            let mut chosen = random
                .shuffled(brokers.iter().copied())
                .into_iter()
                .filter(|id| ignores_racks || racks.insert(id % RACKS));
            let replicas = [(); 3].map(|()| chosen.next().unwrap());
            replicas.iter().for_each(|id| partitions.get_mut(id).unwrap().push(replicas));
        }
        let mut simulation = Simulation {
            procedure,
            random,
            now: Duration::ZERO,
            hosts: procedure.nodes.keys().map(|id| (*id, Host::default())).collect(),
            partitions,
            journal: Vec::new(),
            phase: Phase::ZooKeeper,
            is_prepared: false,
            is_exported: false,
            is_upgraded: false,
            was_finalized: false,
            released: None,
            active: 1,
            last_pid: 0,
            moments: 0,
            killed_at: None,
            unapproved: None,
            broken_setup: None,
            on_sleep: |_| (),
            stop_order: Vec::new(),
            acknowledged_records: 0,
            lost_records: 0,
            lost_during_approval: 0,
            full_setup: None,
            is_never_ready: false,
            dns_cache_time: Duration::ZERO,
            apache: apache::ApacheQuorum::default(),
        };
        procedure.nodes.keys().for_each(|id| simulation.boot(*id));
        if let Some(first) = simulation.voters().first().filter(|_| procedure.rolling.is_some()) {
            simulation.active = *first;
            simulation.phase = if simulation.runs_apache_4(*first) { Phase::HandedOver } else { Phase::Final };
        }
        simulation.now += START_TIME;
        simulation
    }

    pub(crate) fn host(&mut self, id: i32) -> &mut Host {
        self.hosts.get_mut(&id).unwrap()
    }

    /// Starts whatever the service is configured for.
    pub(crate) fn boot(&mut self, id: i32) {
        let setup = self.hosts[&id].configured;
        self.last_pid += 1;
        let exits_at = (self.broken_setup == Some(setup)).then(|| self.now + START_TIME / 2);
        let process =
            Running { setup, pid: self.last_pid, started_at: self.now, in_sync_at: self.now + START_TIME, exits_at };
        self.host(id).process = self.procedure.nodes[&id].runs_in(setup).then_some(process);
    }

    /// As in Kafka, a broker counts as in sync for a while after its signal.
    fn seems_in_sync(&self, id: i32) -> bool {
        self.hosts[&id].process.is_some_and(|process| process.in_sync_at <= self.now)
    }

    fn is_in_sync(&self, id: i32) -> bool {
        self.seems_in_sync(id) && self.hosts[&id].process.unwrap().exits_at.is_none()
    }

    fn voters(&self) -> Vec<i32> {
        self.procedure.voters().map(|(id, _)| id).collect()
    }

    fn runs(&self, id: i32, setup: Setup) -> bool {
        self.hosts[&id].process.is_some_and(|process| process.setup == setup)
    }

    fn is_apache_4(&self, setup: Setup) -> bool {
        match setup {
            Setup::Original | Setup::Changed => {
                self.procedure.is_move() && (setup == Setup::Changed) == (self.procedure.target == Target::Apache4)
            }
            _ => matches!(setup, Setup::Apache4 | Setup::SelfContained),
        }
    }

    fn runs_apache_4(&self, id: i32) -> bool {
        self.hosts[&id].process.is_some_and(|process| self.is_apache_4(process.setup))
    }

    fn can_do_without(&self, id: i32, counts: impl Fn(i32) -> bool) -> bool {
        let has_enough =
            |members: &[i32]| members.iter().filter(|it| **it != id && counts(**it)).count() >= MIN_INSYNC_REPLICAS;
        let is_voter = self.phase > Phase::ZooKeeper && self.voters().contains(&id);
        self.partitions[&id].iter().all(|replicas| has_enough(replicas)) && (!is_voter || has_enough(&self.voters()))
    }

    fn change(&mut self, change: impl FnOnce(&mut Self)) -> Result<(), Failure> {
        self.pass_moment()?;
        change(self);
        self.pass_moment()
    }

    fn pass_moment(&mut self) -> Result<(), Failure> {
        self.moments += 1;
        if self.killed_at.is_some_and(|at| self.moments >= at) {
            Err(Failure::Unknown("killed".to_owned()))
        } else {
            Ok(())
        }
    }

    fn stop(&mut self, id: i32) {
        if self.hosts[&id].process.is_none_or(|process| process.exits_at.is_some()) {
            return;
        }
        let is_retired = self.procedure.has_apache_controllers()
            && self.hosts[&id].intent.is_some_and(|it| !self.procedure.nodes[&id].runs_in(it.setup));
        assert!(
            self.procedure.is_offline() || is_retired || self.can_do_without(id, |it| self.is_in_sync(it)),
            "node {id} is needed"
        );
        if self.active == id && self.phase == Phase::HandedOver {
            self.active =
                self.voters().into_iter().find(|it| *it != id && self.runs_apache_4(*it)).expect("no voter can lead");
        }
        self.host(id).process.as_mut().unwrap().exits_at = Some(self.now + STOP_TIME);
        self.host(id).stops += 1;
        self.stop_order.push(id);
    }

    fn start(&mut self, id: i32, setup: Setup) {
        let is_allowed = match self.procedure.route {
            None => self.may_roll(id, setup),
            Some(Route::Apache) => self.may_run_with_apache_controllers(id, setup),
            Some(route) => self.may_run(id, setup, route),
        };
        assert!(is_allowed, "node {id} cannot run {setup:?} in {:?}", self.phase);
        assert!(self.hosts[&id].process.is_none() || self.runs(id, setup), "node {id} still runs");
        self.host(id).configured = setup;
        if self.hosts[&id].process.is_none() {
            let is_kedge = !self.is_apache_4(setup);
            self.released.take_if(|released| *released == id && is_kedge);
            self.boot(id);
            self.host(id).starts += usize::from(self.hosts[&id].process.is_some());
        }
        if self.procedure.has_apache_controllers() && self.procedure.nodes[&id].runs_in(setup) {
            self.advance_apache_quorum();
        }
    }

    /// Whether a broker has started with a protocol version that the old program cannot read.
    pub(crate) fn has_new_protocol(&self) -> bool {
        self.procedure.position(StepName::RaiseProtocol).is_some()
            && self.hosts.values().any(|host| host.configured >= Setup::NewProtocol)
    }

    fn may_roll(&self, id: i32, setup: Setup) -> bool {
        let is_free = !self.voters().contains(&id) || self.released == Some(id) || self.phase == Phase::HandedOver;
        self.hosts[&id].is_staged && if self.is_apache_4(setup) { is_free } else { !self.is_upgraded }
    }

    fn may_run(&self, id: i32, setup: Setup, route: Route) -> bool {
        match (setup, route) {
            (Setup::Original | Setup::Upgraded, _)
                if self.has_new_protocol() && self.procedure.nodes[&id].is_broker() =>
            {
                false
            }
            (Setup::Upgraded, _) => true,
            (Setup::NewProtocol, _) => {
                let runs_old_version =
                    |id: &i32| self.hosts[id].configured == Setup::Original || self.runs(*id, Setup::Original);
                let mut brokers = self.procedure.nodes.iter().filter(|(_, node)| node.is_broker());
                self.phase == Phase::ZooKeeper && !brokers.any(|(id, _)| runs_old_version(id))
            }
            (Setup::Original, _) => self.phase == Phase::ZooKeeper && !self.is_prepared && !self.is_exported,
            (Setup::Apache4, Route::Offline) => self.hosts.values().all(|host| host.is_adopted),
            (Setup::Apache4, _) if self.voters().contains(&id) => {
                self.released == Some(id) || self.phase == Phase::HandedOver
            }
            (Setup::Apache4, Route::ApacheBrokers) => self.phase >= Phase::Dual,
            (Setup::Apache4 | Setup::KedgeKraft, _) => self.phase >= Phase::Final,
            (Setup::SelfContained, route) => self.is_upgraded || route == Route::Offline,
            (Setup::Stopped | Setup::Migration, _) => true,
            (Setup::Apache3 | Setup::Changed | Setup::Other, _) => false,
        }
    }

    fn apply(&mut self, operation: Operation) {
        use ClusterOperation as C;
        let all_have = |setup| self.hosts.values().all(|host| host.configured == setup);
        let apache_voters: Vec<i32> = self.voters().into_iter().filter(|id| self.runs_apache_4(*id)).collect();
        match operation {
            Operation::Cluster(it @ (C::Prepare | C::Dismiss)) => {
                assert!(self.phase == Phase::ZooKeeper && all_have(Setup::Migration));
                self.is_prepared = it == C::Prepare;
            }
            Operation::Cluster(it @ (C::Start | C::Rollback)) => {
                assert_eq!(self.phase, if it == C::Start { Phase::ZooKeeper } else { Phase::Dual });
                assert!(all_have(Setup::Migration));
                assert_eq!(self.is_prepared, self.procedure.route == Some(Route::Combined));
                (self.phase, self.active) =
                    if it == C::Start { (Phase::Dual, self.voters()[0]) } else { (Phase::ZooKeeper, 1) };
            }
            Operation::Cluster(C::Finalize) => {
                assert_eq!(std::mem::replace(&mut self.phase, Phase::Final), Phase::Dual)
            }
            Operation::Cluster(C::Release(id)) => {
                assert!(self.active != id && self.released.replace(id).is_none_or(|it| it == id))
            }
            Operation::Cluster(C::HandOver) => (self.phase, self.active) = (Phase::HandedOver, apache_voters[0]),
            Operation::Cluster(C::Take) => {
                assert_eq!(apache_voters, [self.active]);
                self.released = Some(self.active);
                self.active = self.voters().into_iter().find(|id| *id != self.active).unwrap();
                self.phase = Phase::Final;
            }
            Operation::Cluster(C::ElectPreferredLeaders) => {
                for process in self.hosts.values().filter_map(|host| host.process) {
                    let age = self.now - process.started_at;
                    assert!(age >= self.dns_cache_time, "an old address is still cached");
                }
            }
            Operation::Host(id, HostOperation::WriteMigrationFile) => {
                self.apache.with_file.insert(id);
                self.host(id).has_saved_settings |= self.is_in_sync(id);
            }
            Operation::Host(_, HostOperation::Export) => {
                assert!(all_have(Setup::Stopped) && self.hosts.values().all(|host| host.process.is_none()));
                self.is_exported = true;
            }
            Operation::Host(id, HostOperation::Adopt) => {
                assert!(self.is_exported);
                self.host(id).is_adopted = true;
            }
            Operation::Host(id, HostOperation::CancelAdoption | HostOperation::CancelExport) => {
                assert!(all_have(Setup::Stopped));
                self.host(id).is_adopted = false;
                self.is_exported = self.hosts.values().any(|host| host.is_adopted);
            }
            Operation::Host(_, HostOperation::UpgradeFeatures) => {
                assert!(all_have(Setup::Apache4) || all_have(Setup::Changed));
                self.is_upgraded = true;
            }
            Operation::Host(id, it @ (HostOperation::PrepareController | HostOperation::Format))
                if self.procedure.has_apache_controllers() =>
            {
                self.apply_to_controller(id, it);
            }
            Operation::Host(id, HostOperation::Stage) => self.host(id).is_staged = true,
            Operation::Host(_, HostOperation::BackUp) => assert!(!self.is_upgraded),
            _ => {}
        }
    }
}

impl World for Simulation<'_> {
    fn elapsed(&self) -> Duration {
        self.now
    }

    fn now_ms(&self) -> i64 {
        self.now.as_millis() as i64
    }

    fn sleep(&mut self, duration: Duration) {
        self.now += duration;
        for host in self.hosts.values_mut() {
            host.process.take_if(|process| process.exits_at.is_some_and(|at| at <= self.now));
        }
        (self.on_sleep)(self);
    }

    fn emit(&mut self, _: Event) {}

    fn approves(&mut self, step: StepName, _: Approval) -> bool {
        self.lost_records += std::mem::take(&mut self.lost_during_approval);
        self.unapproved != Some(step)
    }

    fn try_lock(&mut self) -> Result<bool, Failure> {
        Ok(true)
    }

    fn inspect(&mut self, ids: &[i32]) -> Result<Nodes, Failure> {
        let status = |host: &Host| NodeStatus {
            intent: host.intent,
            is_restarting: host.is_restarting,
            is_configured: host.configured == host.intent.map_or(Setup::Original, |intent| intent.setup),
            process: match host.process {
                None => Process::None,
                Some(it) if it.exits_at.is_some() && self.broken_setup != Some(it.setup) => Process::Stopping,
                Some(it) => Process::Running(it.setup, ProcessId { pid: it.pid, start_ticks: 0 }),
            },
        };
        Ok(ids.iter().map(|id| (*id, status(&self.hosts[id]))).collect())
    }

    fn act(&mut self, id: i32, action: Action) -> Result<(), Failure> {
        // A host stores the intent first, and can fail before it acts.
        self.change(|it| {
            it.host(id).is_restarting = action != Action::Complete;
            if let Action::Stop(intent) | Action::Start(intent) = action {
                it.host(id).intent = Some(intent);
            }
        })?;
        match action {
            Action::Stop(_) => self.stop(id),
            Action::Start(intent) => self.start(id, intent.setup),
            Action::Complete => {}
        }
        self.pass_moment()
    }

    fn journal(&mut self) -> Result<Vec<Entry>, Failure> {
        Ok(self.journal.clone())
    }

    fn record(&mut self, entry: Entry) -> Result<(), Failure> {
        self.change(|it| it.journal.push(entry))
    }

    fn cluster(&mut self, has_quorum: bool) -> Result<ClusterStatus, Failure> {
        assert!(has_quorum || self.phase == Phase::ZooKeeper || self.procedure.has_apache_controllers());
        if has_quorum
            && !self.procedure.has_apache_controllers()
            && self.procedure.voters().next().is_some()
            && self.voters().iter().filter(|id| self.seems_in_sync(**id)).count() < 2
        {
            return Err(Failure::NotYet("no leader".to_owned()));
        }
        let released_voter = self.released.filter(|id| !self.runs_apache_4(*id));
        Ok(ClusterStatus {
            phase: self.phase,
            active_controller: Some(self.active),
            released_voter,
            was_finalized: self.was_finalized && has_quorum,
            has_new_features: self.is_upgraded,
        })
    }

    fn check_restart(&mut self, id: i32, _: bool) -> Result<BTreeSet<i32>, Failure> {
        match self.can_do_without(id, |it| self.seems_in_sync(it)) {
            true => Ok(self.partitions[&id].iter().flatten().copied().collect()),
            false => Err(Failure::NotYet("not safe".to_owned())),
        }
    }

    fn check_in_sync(&mut self, id: i32, _: bool) -> Result<(), Failure> {
        let can_catch_up = self.has_controller() || self.voters().contains(&id);
        if self.seems_in_sync(id) && can_catch_up { Ok(()) } else { Err(Failure::NotYet("not in sync".to_owned())) }
    }

    fn check_ready(&mut self, _: i32) -> Result<(), Failure> {
        if self.is_never_ready { Err(Failure::NotYet("not ready".to_owned())) } else { Ok(()) }
    }

    fn dns_cache_time(&self) -> Duration {
        self.dns_cache_time
    }

    fn execute(&mut self, operation: Operation) -> Result<(), Failure> {
        match operation {
            Operation::Apache(operation) => self.execute_with_apache_quorum(operation),
            _ => self.change(|it| it.apply(operation)),
        }
    }

    fn canary(&mut self) -> CanaryTotals {
        let acknowledged = std::mem::take(&mut self.acknowledged_records);
        CanaryTotals { acknowledged, lost: std::mem::take(&mut self.lost_records), ..Default::default() }
    }

    fn canary_problem(&self) -> Option<String> {
        self.hosts.keys().find(|id| self.full_setup.is_some_and(|it| self.runs(**id, it))).map(|_| "full".to_owned())
    }
}
