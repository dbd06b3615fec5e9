//! Network, power and disk faults on real processes, under a workload whose results are checked. `README.md` in this directory describes
//! the workload and the checks, and how to add a test or a kind of fault.
//!
//! There are two kinds of run. In a [`fixed`] schedule, a test names each fault itself, and the [`comparisons`] with Apache Kafka are such
//! schedules. A random run, as in `cargo xtask chaos`, migrates a cluster under faults that a seed chooses.
//!
//! The other public modules are pure. A [`scenario`] says which cluster takes which route under which faults, and the fixed [`set`] of
//! scenarios covers every pair of values. The [`schedule`] has the tasks of one run, among them the operator's [`command`]s. The clients
//! record a [`history`], on which the [`checks`] work, and the [`summary`] has the result.
//!
//! [`run`] carries a schedule out on real processes, with the private modules of the table.
//! After each task the cluster has to recover fully, and its metadata is checked. Records, offsets and replicas are checked at the
//! end. The first task with an anomaly ends the schedule, because the next one needs a healthy cluster.
//!
//! | Modules | Their part |
//! |---|---|
//! | `setup`, `security`, `nodes`, `server`, `clock`, `damage` | The cluster and its faults |
//! | `commands`, `operator`, `restarts`, `elections`, `log_loss`, `lost_broker` | What the operator does |
//! | `clients` | The workload |
//! | `verdict`, `inspect`, `status`, `health`, `plant` | The checks, and damage that shows that they can fail |

pub mod checks;
mod clients;
mod clock;
pub mod command;
mod commands;
pub mod comparisons;
mod damage;
mod elections;
pub mod fixed;
mod health;
pub mod history;
mod inspect;
mod log_loss;
mod lost_broker;
mod nodes;
mod operator;
mod plant;
mod restarts;
pub mod scenario;
pub mod schedule;
mod security;
pub mod segment_damage;
mod server;
pub mod set;
mod setup;
mod status;
pub mod summary;
mod verdict;

use std::{
    collections::BTreeSet,
    fs::File,
    io::Write,
    thread::sleep,
    time::{Duration, Instant},
};

use kedge_real_parts::TestSite;

use self::{
    checks::Anomaly,
    command::Command,
    schedule::{Action, Activity, Schedule, State, Step, Task},
    summary::Summary,
};
use crate::{
    SOON,
    network::{CLIENTS, Network, NoNamespaces},
    recorder::now_ms,
    reports::ReportFollower,
};
use clients::Clients;
use health::HealthWatch;
use nodes::Nodes;
use operator::Operator;
pub use plant::Plant;
use server::{Program, Setup};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A state of the migration can last only a few milliseconds.
const LOG_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// A result, or what the checks have found instead.
type Checked<T> = Result<T, Vec<Anomaly>>;

/// Starts a cluster and its clients, carries the schedule out, and checks the result.
///
/// # Panics
/// If the damage does not [fit](Plant::fits) the scenario.
pub fn run(site: &TestSite, schedule: &Schedule, plant: Option<Plant>) -> Result<Summary, NoNamespaces> {
    assert!(plant.is_none_or(|plant| plant.fits(&schedule.scenario)), "{plant:?} needs three brokers");
    let name = site.directory().file_name().unwrap().to_string_lossy();
    let network = Network::create(&name);
    if let Some(reason) = network.hosts.link_faults_refused() {
        return Err(NoNamespaces(reason));
    }
    log(site, &schedule.to_string());
    // Only the clients' host reaches the nodes. Threads that this one starts are on that host too.
    let summary = network.host(CLIENTS).run(|| match Nodes::start(site, &network, schedule) {
        Ok(nodes) => {
            let clients = Clients::start(&nodes, schedule.seed, clients::segment_time(schedule.duration), plant);
            Run::new(nodes, clients, schedule.first_state).carry_out(schedule, plant)
        }
        Err(anomalies) => Summary { anomalies, ..Summary::default() },
    });
    let summary = summary.unwrap();
    log(site, &summary.to_string());
    Ok(summary)
}

struct Run<'a> {
    nodes: Nodes<'a>,
    clients: Clients,
    /// The state that the cluster is in, or has to reach in the current task.
    state: State,
    /// From a round's command until the cluster has recovered.
    operator: Option<Operator>,
    /// The nodes that were the active controller when the cluster had recovered, and whether that was in ZooKeeper mode.
    active_controllers: BTreeSet<(bool, i32)>,
    summary: Summary,
}

impl<'a> Run<'a> {
    fn new(nodes: Nodes<'a>, clients: Clients, state: State) -> Run<'a> {
        Run { nodes, clients, state, operator: None, active_controllers: BTreeSet::new(), summary: Summary::default() }
    }

    fn carry_out(mut self, schedule: &Schedule, plant: Option<Plant>) -> Summary {
        let result = self.run_tasks(schedule, plant);
        self.stop_operator();
        self.summary.anomalies.extend(result.err().into_iter().flatten());
        self.check_at_the_end();
        self.summary
    }

    fn run_tasks(&mut self, schedule: &Schedule, plant: Option<Plant>) -> Checked<()> {
        self.wait_for_recovery()?;
        let began = Instant::now();
        for (number, task) in (1..).zip(&schedule.tasks) {
            if task.is_skipped(began.elapsed(), self.state) {
                continue;
            }
            self.say(&format!("task {number} of {}: {}", schedule.tasks.len(), task.activity));
            self.run_task(task, schedule.seed.wrapping_add(number))?;
        }
        if let Some(plant) = plant {
            self.say(&format!("planted: {plant:?}"));
            plant.apply(&self.nodes, self.clients.history());
            self.wait_for_recovery()?;
        }
        Ok(())
    }

    fn run_task(&mut self, Task { activity, state, .. }: &Task, seed: u64) -> Checked<()> {
        let state_before = std::mem::replace(&mut self.state, *state);
        match activity {
            Activity::Round(steps) => return self.run_round(steps, state_before, seed),
            Activity::RotateController => return self.rotate_controller(),
            Activity::Restart(restart) => self.restart(restart)?,
            Activity::OutOfOrder(commands) => {
                commands.iter().try_for_each(|command| self.run_out_of_order(*command))?
            }
            Activity::StartPrevious(mistake, choice) => self.start_previous(*mistake, *choice)?,
            Activity::BackUp => self.back_up()?,
            Activity::LoseLogs(loss) => self.lose_logs(*loss, seed)?,
            Activity::LoseBroker => self.lose_broker(seed)?,
            Activity::StopBrokers => self.stop_brokers()?,
            Activity::StartOldBrokers => self.start_old_brokers()?,
            Activity::StopZooKeeper => self.nodes.zookeeper().stop_all().unwrap(),
            Activity::StartNewController => {
                self.nodes.commands.voter_to_remove = self.nodes.active_controller(*state).map_err(not_recovered)?;
                self.nodes.start_new_controller()?;
            }
        }
        self.wait_for_recovery()
    }

    fn run_round(&mut self, steps: &[Step], state_before: State, seed: u64) -> Checked<()> {
        let roles = self.nodes.assign_roles(state_before);
        self.say(&format!("  {roles}"));
        // Stopped brokers cannot say which records may be damaged.
        let damages_records = steps.iter().any(|step| step.action.damages_records()) && state_before != State::Stopped;
        if damages_records {
            self.nodes.choose_damage_targets(seed)?;
        }
        let is_harmless = !steps.is_empty() && steps.iter().all(|step| matches!(step.action, Action::SetClock(..)));
        let view_before = is_harmless.then(|| self.first_view()).transpose()?;
        let restricts_deletions = !steps.is_empty() && !is_harmless && self.apache_may_miss_deletion(state_before);
        if restricts_deletions {
            self.clients.restrict_deletions()?;
        }
        let waits_for_log = steps.iter().any(|step| matches!(step.action, Action::WaitForLog(_)));
        let mut logs = if waits_for_log { self.follow_logs() } else { Vec::new() };
        // A fault and the start of a JVM can together keep the only Apache Kafka voter away for longer than the passive voters wait.
        if state_before == State::ApacheLeads && self.state == State::ApacheLeads && !is_harmless {
            self.operator = Some(Operator::after_take_back(&self.nodes.commands, self.follow_logs()));
        }
        let health = (!steps.is_empty()).then(|| HealthWatch::start(&self.nodes));
        let mut began = Instant::now();
        let mut command = None;
        for Step { at, action } in steps {
            sleep((began + *at).saturating_duration_since(Instant::now()));
            self.say(&format!("  {action}"));
            health.iter().for_each(|health| health.expect(&self.nodes, action));
            if let Some(kind) = self.nodes.apply(action)? {
                self.summary.count_injected(kind);
            }
            health.iter().for_each(|health| health.note(&self.nodes, action));
            match *action {
                Action::Run(run, mistake) => {
                    command = Some(run);
                    self.operator = Some(Operator::start(&self.nodes.commands, run, mistake, self.state, seed));
                }
                Action::WaitForLog(text) => {
                    wait_for_log(&mut logs, text)?;
                    began = Instant::now();
                }
                _ => {}
            }
        }
        self.wait_for_recovery()?;
        self.stop_operator();
        health.map_or(Ok(()), |health| health.stop(&mut self.summary))?;
        if restricts_deletions {
            self.clients.allow_deletions()?;
        }
        if damages_records {
            self.check_scrub()?;
        }
        if let Some(command) = command {
            self.follow_conversion(command);
        }
        view_before.map_or(Ok(()), |before| self.check_undisturbed(&before))
    }

    /// Whether one Apache Kafka broker may be the controller of another in this round. A broker that loses its session then learns only
    /// of the deletions of topics that it hosts.
    fn apache_may_miss_deletion(&self, state_before: State) -> bool {
        let apache = self.nodes.brokers().iter().filter(|broker| matches!(broker.setup.program, Program::Apache(_)));
        apache.count() > 1 && (state_before.is_on_zookeeper() || self.state.is_on_zookeeper())
    }

    fn stop_operator(&mut self) {
        if let Some(operator) = self.operator.take() {
            operator.stop();
        }
    }

    /// The log of each node's Kedge processes, from now on.
    fn follow_logs(&self) -> Vec<ReportFollower> {
        let mut logs: Vec<_> =
            self.nodes.servers.iter().map(|server| ReportFollower::new(&server.kedge_log())).collect();
        logs.iter_mut().for_each(|log| drop(log.lines()));
        logs
    }

    /// An offline conversion, or its cancellation, changes what the brokers are to be started with.
    fn follow_conversion(&mut self, command: Command) {
        let program = Program::first_kedge(&self.nodes.scenario);
        for broker in self.nodes.brokers_mut() {
            match command {
                Command::Adopt => {
                    let config = broker.config().clone().with_kraft_file(&broker.file("kraft.properties"));
                    broker.change_setup(Setup { program, config });
                }
                Command::Cancel => broker.setup = broker.former.pop().unwrap(),
                _ => {}
            }
        }
    }

    fn run_out_of_order(&mut self, command: Command) -> Checked<()> {
        // An error, a refusal, or no answer. An invalid command line would test nothing.
        const NOT_DONE: [i32; 3] = [1, 3, 4];
        let commands = &self.nodes.commands;
        commands.expect(&commands.calls(command)[0], &NOT_DONE)?;
        self.summary.count_injected("commands out of order");
        Ok(())
    }

    fn say(&self, text: &str) {
        println!("{}", log(&self.nodes.commands.site, text));
    }
}

/// Adds a line to the run's log, and returns it.
fn log(site: &TestSite, text: &str) -> String {
    // In UTC, like the timestamps in the nodes' logs.
    let ms = now_ms();
    let line =
        format!("{:02}:{:02}:{:02}.{:03}  {text}", ms / 3_600_000 % 24, ms / 60_000 % 60, ms / 1000 % 60, ms % 1000);
    let mut file = File::options().create(true).append(true).open(site.log_file("chaos")).unwrap();
    file.write_all(format!("{line}\n").as_bytes()).unwrap();
    line
}

fn wait_for_log(logs: &mut [ReportFollower], text: &str) -> Checked<()> {
    let deadline = Instant::now() + SOON;
    while !logs.iter_mut().flat_map(ReportFollower::lines).any(|line| line.contains(text)) {
        if Instant::now() >= deadline {
            return Err(not_recovered(format!("no node has logged \"{text}\"")));
        }
        sleep(LOG_POLL_INTERVAL);
    }
    Ok(())
}

/// Repeats `attempt` until it succeeds. The error is that of the first attempt that began after the deadline.
fn poll<T, E>(deadline: Instant, mut attempt: impl FnMut() -> Result<T, E>) -> Result<T, E> {
    loop {
        let is_last = Instant::now() >= deadline;
        let result = attempt();
        if is_last || result.is_ok() {
            return result;
        }
        sleep(POLL_INTERVAL);
    }
}

fn require_none(anomalies: Vec<Anomaly>) -> Checked<()> {
    if anomalies.is_empty() { Ok(()) } else { Err(anomalies) }
}

fn not_recovered(why: String) -> Vec<Anomaly> {
    vec![Anomaly::NotRecovered(why)]
}
