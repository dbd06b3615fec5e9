//! The real hosts, cluster and operator, as the engine sees them.
//!
//! `hosts` opens the hosts, `cluster` asks the nodes, `commands` completes the plan's command lines, and `canary` writes test records.
//! `evidence` precedes an approval, `outage` a failure, and `ending` has the last step. `rolling` chooses a rolling
//! operation, with the [`topology`] of the cluster. `retention` keeps a restart from deleting records, and `upgrade`
//! has the checks before an upgrade of Apache Kafka. `apache_quorum` reads the logs of Apache Kafka's own controllers.

mod apache_quorum;
mod canary;
mod cluster;
mod commands;
mod ending;
mod evidence;
pub(crate) mod hosts;
mod outage;
mod retention;
mod rolling;
pub mod topology;
mod upgrade;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    process::Command,
    time::{Duration, Instant},
};

use kedge_admin::logins::LoginArgs;
use kedge_client::tool::jvm_options;
use kedge_files::names::run::{BUNDLE_FILE, KRAFT_FILE, MIGRATION_FILE};
use kedge_metadata_state::{BrokerId, TimestampMs, history::CanaryTotals};
use kedge_migration::{codes, handover::ClusterFacts, node_api::ProblemView};
use kedge_net::clock::{Clock as _, SystemClock};
use kedge_plan::{
    commands::{CommandLine, Value},
    engine::{Engine, Options, Outcome},
    forecast::{Forecast, forecast},
    next::Observation,
    operations::{ClusterOperation, HostOperation, Operation},
    procedure::Procedure,
    state::{
        ClusterStatus, Direction, Entry, Intent, NodeStatus, Nodes, Process, Progress, is_finished, recorded_progress,
    },
    steps::{Approval, Phase, Setup, StepName, Target},
    world::{Action, Event, Failure, World},
};
use kedge_report::view;
use tokio::runtime::Runtime;

use self::{canary::Canary, cluster::Cluster};
pub use self::{
    commands::logins,
    hosts::complete_procedure,
    outage::{Outage, trouble},
    rolling::rolling_procedure,
};
use crate::{
    child,
    hosts::Hosts,
    protocol::{Check, ServiceView, Task, TaskOutput},
};

/// What the operator has asked for.
pub struct Settings {
    /// The directory with the inventory.
    pub plan_dir: PathBuf,
    /// Those of `kedge rolling configure`. They may be secrets.
    pub new_values: BTreeMap<String, String>,
    pub options: Options,
    /// Otherwise it is a preview, which writes nothing.
    pub executes: bool,
    pub accepts_downtime: bool,
    /// A node may get settings with which it deletes records that it keeps now.
    pub accepts_loss: bool,
    pub has_canary: bool,
    /// The SSH key for the reports.
    pub signing_key: Option<PathBuf>,
    pub logins: LoginArgs,
    pub outage: Outage,
}

/// Who watches a run, and approves its steps.
pub trait Operator {
    /// `hosts` has the name of each node's host.
    fn show_steps(&mut self, observed: &Observation<'_>, coming: &Forecast, hosts: &BTreeMap<BrokerId, &str>);
    /// `name` has the node and its host.
    fn show_service(&mut self, id: BrokerId, name: &str, service: &ServiceView);
    fn show_event(&mut self, procedure: &Procedure, event: &Event);
    fn approves(&mut self, step: StepName, approval: Approval) -> bool;
}

/// One run of a plan. It blocks, so it must not be used inside an async runtime.
pub struct Driver<'a> {
    settings: &'a Settings,
    procedure: &'a Procedure,
    operator: &'a mut dyn Operator,
    hosts: Box<dyn Hosts>,
    cluster: Cluster<'a>,
    runtime: Runtime,
    canary: Option<Canary>,
    began: Instant,
    /// Since when the node that is waited for has not been in sync.
    behind_since: Option<Instant>,
    /// Each warning is printed once, and a repeated command too.
    warnings: BTreeSet<String>,
    last_command: String,
    /// The results of tasks that several operations need.
    bundle: Option<String>,
    feature_levels: Option<String>,
    agreeing_voters: Option<Vec<BrokerId>>,
}

fn failed(error: impl ToString) -> Failure {
    Failure::Failed(error.to_string())
}

/// Whether the operator has to see a problem, because no step solves it.
fn is_open(problem: &ProblemView) -> bool {
    let solved = [
        codes::HANDOVER_FUTURE_TIMESTAMPS,
        codes::HANDOVER_ZOOKEEPER_PROPERTIES,
        codes::HANDOVER_MIXED_CLUSTER,
        codes::HANDOVER_COMBINED_NODES,
    ];
    !problem.is_any_of(&solved)
}

/// What a plan's hosts say about it.
pub enum Opened<'a> {
    Unfinished(Box<Driver<'a>>),
    /// With the last run's message. The cluster is not asked, because the files with the plan's credentials may be
    /// gone.
    Finished(String),
}

/// What the checks before a run have found.
pub struct Checked {
    pub journal: Vec<Entry>,
    pub coming: Forecast,
    pub down_nodes: Vec<BrokerId>,
}

impl<'a> Driver<'a> {
    pub fn open(
        settings: &'a Settings,
        procedure: &'a Procedure,
        operator: &'a mut dyn Operator,
    ) -> Result<Opened<'a>, Failure> {
        let mut hosts = hosts::open(settings, procedure)?;
        if procedure.position(StepName::RemoveLeftovers).is_some() && is_finished(&hosts.journal()?) {
            return Ok(Opened::Finished(ending::finished(&settings.plan_dir)));
        }
        let options = &procedure.paths.login_options;
        if !options.is_empty() && jvm_options().is_empty() {
            return Err(failed(format!(
                "Export KAFKA_OPTS as for kedge migrate plan, which had: {}",
                options.join(" ")
            )));
        }
        let logins = logins(&settings.logins, &settings.plan_dir, procedure);
        Ok(Opened::Unfinished(Box::new(Driver {
            settings,
            procedure,
            operator,
            cluster: Cluster::new(procedure, &logins).map_err(failed)?,
            hosts,
            runtime: kedge_net::runtime::build(tokio::runtime::Builder::new_multi_thread().worker_threads(1))
                .map_err(failed)?,
            canary: None,
            began: Instant::now(),
            behind_since: None,
            warnings: BTreeSet::new(),
            last_command: String::new(),
            bundle: None,
            feature_levels: None,
            agreeing_voters: None,
        })))
    }

    fn engine(&mut self) -> Engine<'a, '_, Self> {
        Engine::new(self.procedure, self.settings.options, self)
    }

    fn is_going_back(&self) -> bool {
        self.settings.options.direction == Direction::Back
    }

    /// Takes the lock, and repairs what keeps nodes down. Returns what it has repaired, which ends the run.
    pub fn lock(&mut self) -> Result<Option<String>, Failure> {
        self.engine().lock()?;
        self.hosts.repair()
    }

    /// Shows the steps, and checks that they can be run. Changes nothing.
    pub fn check(&mut self) -> Result<Checked, Failure> {
        let observed = self.engine().observe()?;
        let coming = forecast(&observed, self.settings.options.direction, self.settings.options.until);
        let hosts = self.hosts.assignments().iter().map(|(id, it)| (*id, it.host.name.as_str())).collect();
        self.operator.show_steps(&observed, &coming, &hosts);
        if !self.is_going_back() {
            observed.check_rollback_is_finished()?;
            self.check_before_upgrade(&observed)?;
        }
        if self.procedure.upgrades_apache_3()
            && self.hosts.assignments().values().any(|it| it.host.service.has_images())
        {
            return Err(failed("Apache Kafka 3 is upgraded only on hosts. In containers, change the image yourself."));
        }
        self.check_hosts(&observed)?;
        if self.procedure.is_move() && self.procedure.target == Target::Kedge {
            self.check_move_to_kedge(&observed)?;
        }
        if self.procedure.rolling.is_some() && observed.nodes.values().all(|node| node.intent.is_none()) {
            self.check_downtime(coming.steps.iter().flat_map(|step| &step.restarts).map(|(id, _)| *id).collect())?;
        }
        if self.procedure.has_downtime && !self.settings.accepts_downtime && !self.is_going_back() {
            return Err(failed(
                "Some partitions have no spare replica, or the quorum has too few voters, so the restarts cause downtime. Pass \
                 --accept-downtime, or add replicas or voters and write the plan again.",
            ));
        }
        Ok(Checked { down_nodes: observed.down_nodes(), journal: observed.journal, coming })
    }

    /// Runs the steps.
    pub fn run(&mut self) -> Result<Outcome, Failure> {
        let outcome = self.engine().run();
        let ids = self.procedure.node_ids();
        if outcome.is_err() && self.inspect(&ids).is_err() {
            for id in ids {
                if self.inspect(&[id]).is_err() && !self.settings.outage.has(id) {
                    let trouble = "is in an unknown state, because its host does not answer".to_owned();
                    self.settings.outage.set(id, &self.name_and_host(id), Some(trouble));
                }
            }
        }
        outcome
    }

    /// Such as `broker 1 on kafka1`.
    fn name_and_host(&self, id: BrokerId) -> String {
        format!("{} on {}", self.procedure.node_name(id), self.hosts.assignments()[&id].host.name)
    }

    fn note_status(&self, id: BrokerId, status: &NodeStatus) {
        self.settings.outage.set(id, &self.name_and_host(id), trouble(self.procedure, id, status));
    }

    fn check_hosts(&mut self, observed: &Observation<'_>) -> Result<(), Failure> {
        self.announce("checking every host".to_owned());
        let is_prepared = recorded_progress(&observed.journal, StepName::Prepare) > Progress::NotBegun;
        let check = Check { is_prepared, is_going_back: self.is_going_back() };
        let mut ids = self.procedure.node_ids();
        // An untouched broker that is down must not keep another node from returning.
        if observed.interrupted_step().is_some() {
            let down = observed.down_nodes();
            ids.retain(|id| observed.nodes[id].intent.is_some() || !down.contains(id));
        }
        if self.procedure.rolling.is_some() {
            let steps = || self.procedure.steps.iter().filter(|step| step.restart.is_some());
            ids.retain(|id| steps().any(|step| step.nodes.contains(id)));
        }
        if self.is_going_back() {
            ids.retain(|id| observed.returns_to_original(*id, self.settings.options.until));
        }
        let mut warnings: Vec<(String, Vec<BrokerId>)> = Vec::new();
        let outputs = self.hosts.check(&ids, check)?;
        self.check_releases_of_kafka_4(&outputs)?;
        for (id, output) in outputs {
            self.operator.show_service(id, &self.name_and_host(id), &output.service);
            match output.retention.map_or(Ok(()), |next| self.check_running_retention(id, &observed.nodes[&id], &next))
            {
                // The broker may need a node that an interrupted run has stopped. It is asked again before its stop.
                Err(Failure::NotYet(reason)) => self.warn(&self.procedure.node_name(id), reason),
                result => result?,
            }
            for warning in output.warnings {
                match warnings.iter_mut().find(|(known, _)| *known == warning) {
                    Some((_, ids)) => ids.push(id),
                    None => warnings.push((warning, vec![id])),
                }
            }
        }
        warnings.into_iter().for_each(|(warning, ids)| self.warn(&self.procedure.node_names(&ids), warning));
        Ok(())
    }

    fn warn(&mut self, subject: &str, warning: String) {
        let message = format!("{subject}:\n{}", warning.trim_end());
        if !warning.is_empty() && self.warnings.insert(warning) {
            self.emit(Event::Warning { message });
        }
    }

    fn announce(&mut self, command: String) {
        if self.last_command != command {
            self.last_command.clone_from(&command);
            self.emit(Event::Running { command });
        }
    }

    /// The commands have their own timeouts.
    fn kedge(&mut self, words: &[String]) -> Result<child::Output, Failure> {
        // This fails if the run has lost its lock, for example while its machine was suspended.
        self.inspect(&[self.hosts.first_broker()])?;
        self.announce(kedge_plan::commands::name(words));
        child::run(Command::new(std::env::current_exe().map_err(failed)?).args(words), Vec::new(), Duration::MAX)
            .map_err(failed)
    }

    fn execute_in_cluster(&mut self, operation: ClusterOperation) -> Result<(), Failure> {
        use ClusterOperation as C;
        // Apache Kafka has begun the copy without the last broker, or a rollback was given up.
        if operation == C::ApachePreflight
            && self.runtime.block_on(self.cluster.status(false))?.phase > Phase::ZooKeeper
        {
            return Ok(());
        }
        let line = commands::current(self.settings, self.procedure).of_cluster(operation);
        let needs_codes = matches!(operation, C::Preflight | C::CheckApache4 | C::Start);
        let words = if needs_codes { line.words("--json") } else { line }.arguments();
        let name = kedge_plan::commands::name(&words);
        let output = self.kedge(&words)?;
        let text = match output.problems() {
            // With --json, start prints its usual text there.
            Some(_) if operation == C::Start => output.stderr.trim_end().to_owned(),
            Some(problems) => view::problems(&problems.into_iter().filter(is_open).collect::<Vec<_>>()),
            None => output.text(),
        };
        let has_problem = |code| output.problems().into_iter().flatten().any(|problem| problem.is(code));
        let failure = format!("{name} has failed:\n{text}");
        match (operation, output.code) {
            (C::Rehearse | C::Preflight | C::ApachePreflight | C::Verify | C::CheckApache4, Some(0)) => {
                // The standard error has only the progress.
                let text = if output.problems().is_some() { text } else { output.stdout.clone() };
                let text = if text.trim().is_empty() { "No problem was found.".to_owned() } else { text };
                self.emit(Event::Result { command: name, text });
            }
            (_, Some(0)) => {}
            // Before Kafka 2.2, and for a partition that lags, the controller's periodic rebalancing has to do it.
            (C::ElectPreferredLeaders, _)
            | (C::Rehearse | C::Preflight | C::ApachePreflight | C::CheckApache4, Some(2)) => self.warn(&name, text),
            // The code 1 of verify means a difference, which waiting must not hide.
            (C::Verify, Some(2..))
            | (
                C::Preflight
                | C::ApachePreflight
                | C::PreviewRollback
                | C::PreviewFinalize
                | C::CheckApache4
                | C::PreviewHandover
                | C::PreviewTake,
                Some(3 | 4),
            ) => {
                return Err(Failure::NotYet(failure));
            }
            // The command of an interrupted run has got there first.
            (C::Start, Some(3)) if has_problem(codes::WRONG_STATE) && self.cluster(true)?.phase == Phase::Dual => {}
            (_, Some(4) | None) => return Err(Failure::Unknown(failure)),
            _ => return Err(Failure::Failed(failure)),
        }
        Ok(())
    }

    fn perform(&mut self, id: BrokerId, task: Task) -> Result<TaskOutput, Failure> {
        let mut output = self.hosts.perform(id, task)?;
        output.warnings.drain(..).for_each(|warning| self.warn(&self.procedure.node_name(id), warning));
        Ok(output)
    }

    fn task(&mut self, id: BrokerId, task: Task) -> Result<String, Failure> {
        self.perform(id, task).map(|output| output.text)
    }

    fn feature_levels(&mut self, id: BrokerId) -> Result<String, Failure> {
        let levels = self.feature_levels.take().map_or_else(|| self.task(id, Task::ListFeatures), Ok)?;
        Ok(self.feature_levels.insert(levels).clone())
    }

    fn announce_on(&mut self, id: BrokerId, words: &[String]) {
        self.announce(format!("{}, on {}", kedge_plan::commands::name(words), self.procedure.node_name(id)));
    }

    fn kedge_on(&mut self, id: BrokerId, line: CommandLine) -> Result<(), Failure> {
        let words = line.arguments();
        self.announce_on(id, &words);
        self.task(id, Task::Kedge(words)).map(drop)
    }

    fn facts_for_apache_4(&mut self) -> Result<ClusterFacts, Failure> {
        let mut facts = match self.procedure.has_apache_controllers() || self.procedure.upgrades_apache_3() {
            true => self.facts_from_log()?,
            false => self.runtime.block_on(self.cluster.facts())?,
        };
        facts.problems.retain(is_open);
        Ok(facts)
    }

    /// Only Kedge can recover from its backup, so there is none of a voter whose plugins Kedge cannot run.
    fn back_up(&mut self, id: BrokerId) -> Result<(), Failure> {
        let node = self.hosts.assignments()[&id].clone();
        let file =
            if self.procedure.rolling.is_some() { self.task(id, Task::NameFile)? } else { node.file(KRAFT_FILE) };
        let may_have_plugins = self.procedure.has_apache_controllers() || self.procedure.rolling.is_some();
        if may_have_plugins && !node.host.service.has_images() {
            let checked = self.ask(id, ["server", "--check-config", &file].map(str::to_owned).into())?;
            if checked.code == Some(1) {
                self.warn("no backup of the metadata is taken, because Kedge could not use it", checked.stderr);
                return Ok(());
            }
        }
        let commands = commands::current(self.settings, self.procedure);
        self.kedge_on(id, commands.back_up_voter(&Value::Text(file), &Value::path(node.files_dir())))
    }

    fn execute_on_host(&mut self, id: BrokerId, operation: HostOperation) -> Result<(), Failure> {
        let node = &self.hosts.assignments()[&id].clone();
        let (commands, offline) = (commands::current(self.settings, self.procedure), commands::offline_node(node));
        let file = |name| Value::Text(node.file(name));
        match operation {
            HostOperation::WriteUpgradeFile => {
                let status = self.inspect(&[id])?[&id];
                self.check_upgrade_settings(id, &status)?;
                self.prepare_restart(id, Task::WriteUpgradeFile)
            }
            HostOperation::WriteProtocolFile => self.prepare_restart(id, Task::WriteProtocolFile),
            // Other brokers have stopped by now.
            HostOperation::WriteMigrationFile if self.procedure.is_offline() => {
                self.task(id, Task::WriteMigrationFile).map(drop)
            }
            HostOperation::WriteMigrationFile => self.prepare_restart(id, Task::WriteMigrationFile),
            HostOperation::WriteKraft3File => {
                let facts = self.facts_from_log()?;
                self.task(id, Task::WriteKraft3File(Box::new(facts))).map(drop)
            }
            HostOperation::WriteKraftFile => {
                let facts = self.facts_for_apache_4()?;
                self.task(id, Task::WriteKraftFile(Box::new(facts))).map(drop)
            }
            HostOperation::WriteSelfContainedFile => {
                let is_converted = self.procedure.setup_before_clean_up(id) >= Setup::KedgeKraft;
                let facts = (!is_converted).then(|| self.runtime.block_on(self.cluster.facts())).transpose()?;
                let (cluster, keeps_kedge_keys) = (facts.map(Box::new), self.keeps_kedge_keys(id));
                self.task(id, Task::WriteSelfContainedFile { cluster, keeps_kedge_keys }).map(drop)
            }
            HostOperation::PrepareController => self.kedge_on(id, commands.prepare_controller(&file(MIGRATION_FILE))),
            HostOperation::Format if self.procedure.has_apache_controllers() => {
                self.announce(format!("kafka-storage format, on {}", self.procedure.node_name(id)));
                self.task(id, Task::Storage(commands.format_for_apache(&file(MIGRATION_FILE)).arguments())).map(drop)
            }
            HostOperation::Format => {
                self.kedge_on(id, commands.format(&file(MIGRATION_FILE)).words("--ignore-formatted"))
            }
            HostOperation::CheckOffline => self.kedge_on(id, commands.check_offline(&offline)),
            HostOperation::Export => self.kedge_on(id, commands.export(&offline, &file(BUNDLE_FILE))),
            HostOperation::Adopt => {
                let bundle =
                    self.bundle.take().map_or_else(|| self.task(self.hosts.first_broker(), Task::ReadBundle), Ok)?;
                self.bundle = Some(bundle.clone());
                self.task(id, Task::WriteBundle(bundle))?;
                self.kedge_on(id, commands.adopt(&offline, &file(BUNDLE_FILE), &file(KRAFT_FILE)))
            }
            HostOperation::CancelAdoption => {
                let words = commands.cancel(&offline).words("--json").arguments();
                self.announce_on(id, &words);
                self.task(id, Task::CancelAdoption(words))?;
                self.task(id, Task::DeleteConversion).map(drop)
            }
            HostOperation::CancelExport => {
                self.kedge_on(id, commands.cancel(&offline))?;
                self.task(id, Task::DeleteConversion).map(drop)
            }
            HostOperation::Stage => self.stage(id),
            HostOperation::BackUp => self.back_up(id),
            HostOperation::PreviewFeatures | HostOperation::UpgradeFeatures => {
                let levels = self.feature_levels(id)?;
                let is_preview = operation == HostOperation::PreviewFeatures;
                let output = self.kedge(&commands.upgrade_features(&levels, is_preview).arguments())?;
                match output.code {
                    Some(0) => Ok(()),
                    // The last voter may not have registered its new version yet.
                    _ if is_preview => Err(Failure::NotYet(output.text())),
                    _ => Err(Failure::Failed(output.text())),
                }
            }
        }
    }
}

impl World for Driver<'_> {
    fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    fn now_ms(&self) -> TimestampMs {
        SystemClock.now_ms()
    }

    fn sleep(&mut self, duration: Duration) {
        std::thread::sleep(duration);
    }

    fn emit(&mut self, event: Event) {
        if !matches!(event, Event::Running { .. } | Event::Waiting { .. }) {
            self.last_command.clear();
        }
        self.operator.show_event(self.procedure, &event);
    }

    fn approves(&mut self, step: StepName, approval: Approval) -> bool {
        let text = self.evidence(step);
        self.emit(Event::Evidence { step, text });
        self.operator.approves(step, approval)
    }

    fn try_lock(&mut self) -> Result<bool, Failure> {
        self.hosts.try_lock()
    }

    fn inspect(&mut self, ids: &[BrokerId]) -> Result<Nodes, Failure> {
        let nodes = self.hosts.inspect(ids)?;
        nodes.iter().for_each(|(id, status)| self.note_status(*id, status));
        Ok(nodes)
    }

    fn act(&mut self, id: BrokerId, action: Action) -> Result<(), Failure> {
        if let Action::Stop(intent) = action {
            let (intent, process) = (Some(intent), Process::Stopping);
            self.note_status(id, &NodeStatus { intent, is_restarting: true, is_configured: false, process });
        }
        self.hosts.act(id, action)?;
        if action == Action::Start(Intent { step: StepName::StartControllers, setup: Setup::Migration }) {
            self.settings.outage.set_without_controller(false);
        }
        if action == Action::Complete { self.inspect(&[id]).map(drop) } else { Ok(()) }
    }

    fn journal(&mut self) -> Result<Vec<Entry>, Failure> {
        self.hosts.journal()
    }

    fn record(&mut self, entry: Entry) -> Result<(), Failure> {
        self.hosts.record(entry)
    }

    fn cluster(&mut self, has_quorum: bool) -> Result<ClusterStatus, Failure> {
        let status = self.runtime.block_on(self.cluster.status(has_quorum))?;
        if self.procedure.has_apache_controllers() {
            self.settings.outage.set_without_controller(!has_quorum && status.phase > Phase::ZooKeeper);
        }
        Ok(status)
    }

    fn check_restart(&mut self, id: BrokerId, has_quorum: bool) -> Result<BTreeSet<BrokerId>, Failure> {
        let status = self.procedure.rolling.is_some().then(|| self.inspect(&[id])).transpose()?.map(|nodes| nodes[&id]);
        let is_changed = status.is_some_and(|it| it.setup() == Setup::Changed);
        // A changed node that was never found healthy may refuse the very questions of the check. A clean stop loses nothing.
        let is_suspect =
            is_changed && status.is_some_and(|it| it.is_restarting && matches!(it.process, Process::Running(..)));
        if is_suspect && self.settings.accepts_downtime {
            return Ok(BTreeSet::new());
        }
        let verdict = self.cluster.check_restart(id, has_quorum, self.settings.accepts_downtime, is_changed);
        let verdict = self.runtime.block_on(verdict).map_err(|failure| match failure {
            Failure::NotYet(reason) if is_suspect => Failure::NotYet(format!(
                "{reason}\nIf its change has broken the node, pass --accept-downtime, which restarts it without this check."
            )),
            failure => failure,
        });
        match verdict? {
            Some(peers) => Ok(peers),
            // A broker without replicas that has failed to register must be able to go back.
            None if self.inspect(&[id])?[&id].is_restarting => Ok(BTreeSet::new()),
            None => Err(Failure::NotYet(format!("the cluster does not know {}", self.procedure.node_name(id)))),
        }
    }

    fn check_in_sync(&mut self, id: BrokerId, has_quorum: bool) -> Result<(), Failure> {
        let needs_followers = self.procedure.rolling.is_some() && !self.is_going_back();
        let result = self.runtime.block_on(self.cluster.check_in_sync(id, has_quorum, needs_followers));
        if has_quorum && self.procedure.has_apache_controllers() { self.explain_long_wait(result) } else { result }
    }

    fn check_ready(&mut self, id: BrokerId) -> Result<(), Failure> {
        self.hosts.check_ready(id)
    }

    fn dns_cache_time(&self) -> Duration {
        self.hosts.dns_cache_time()
    }

    fn execute(&mut self, operation: Operation) -> Result<(), Failure> {
        match operation {
            Operation::Cluster(operation) => self.execute_in_cluster(operation),
            Operation::Apache(operation) => self.execute_with_apache_quorum(operation),
            Operation::AwaitRollback => self.runtime.block_on(self.cluster.check_rollback_is_complete()),
            Operation::RemoveLeftovers => self.remove_leftovers(),
            Operation::Host(id, operation) => self.execute_on_host(id, operation),
        }
    }

    fn canary(&mut self) -> CanaryTotals {
        if self.canary.is_none() && self.settings.has_canary {
            let canary =
                Canary::start(&self.runtime, self.cluster.brokers.clone(), self.cluster.places.logins.brokers.clone());
            if let Some(problem) = canary.problem_at_start() {
                self.warn("the canary cannot write, and keeps trying", problem);
            }
            self.canary = Some(canary);
        }
        self.canary.as_ref().map(Canary::take_totals).unwrap_or_default()
    }

    fn canary_problem(&self) -> Option<String> {
        self.canary.as_ref()?.problem()
    }

    fn user(&self) -> Option<String> {
        ["SUDO_USER", "USER"].into_iter().find_map(|name| std::env::var(name).ok())
    }
}
