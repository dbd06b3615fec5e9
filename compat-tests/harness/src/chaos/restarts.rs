//! The operator's restarts: planned ones, which `kedge migrate safe-to-restart` approves, and those with the wrong file or program.

use std::{
    path::Path,
    thread::sleep,
    time::{Duration, Instant},
};

use super::{
    Checked, Run,
    checks::Anomaly,
    inspect, not_recovered, poll,
    scenario::Mistake,
    schedule::{Node, Restart, Setup as Planned, State},
    server::{APACHE_4, Program, Server, Setup},
};
use crate::SOON;

/// Enough for an election, and for the session of a node that has not left by itself.
const OUTAGE_LIMIT: Duration = Duration::from_secs(15);
const NOT_SAFE: i32 = 3;
/// A node that was started by mistake may never get ready.
const WRONG_START_LIMIT: Duration = Duration::from_secs(20);
const WRONG_RUN_TIME: Duration = Duration::from_secs(3);

impl Run<'_> {
    pub(super) fn restart(&mut self, restart: &Restart) -> Checked<()> {
        match restart {
            Restart::Brokers(planned, brokers) => self.restart_each(brokers, |run, id| run.broker_setup(id, *planned)),
            Restart::OnKedge(nodes) => self.change_program(nodes, Program::Kedge),
            Restart::OnApache4(nodes) => self.change_program(nodes, APACHE_4),
            Restart::NewRelease => self.upgrade(),
            Restart::Voter(Planned::Apache4) => {
                let id = self.moved_voter("role", "released")?;
                let file = self.nodes.server(id).file("apache-4.properties");
                // After a recovery, the voter may still run with its file from the first handover.
                let setup = if file.exists() {
                    Setup { program: APACHE_4, ..self.nodes.server(id).setup.clone() }
                } else {
                    self.convert_file(id, "handover check", &file, APACHE_4)?
                };
                self.restart_safely(id, setup)
            }
            Restart::Voter(_) => {
                let id = self.moved_voter("runs", "apache-kafka")?;
                let setup = Setup { program: Program::Kedge, ..self.nodes.server(id).setup.clone() };
                self.restart_safely(id, setup)
            }
            Restart::ApprovedVoters => self.restart_approved_voters(),
        }
    }

    /// Restarts the nodes in this order, each with the setup that `setup_of` gives for its ID.
    fn restart_each(&mut self, nodes: &[Node], setup_of: impl Fn(&mut Self, i32) -> Checked<Setup>) -> Checked<()> {
        let roles = self.nodes.assign_roles(self.state);
        self.say(&format!("  {roles}"));
        nodes.iter().try_for_each(|node| {
            let id = self.nodes.roles[node];
            let setup = setup_of(self, id)?;
            self.restart_safely(id, setup)
        })
    }

    fn change_program(&mut self, nodes: &[Node], program: Program) -> Checked<()> {
        self.restart_each(nodes, |run, id| Ok(Setup { program, ..run.nodes.server(id).setup.clone() }))
    }

    fn broker_setup(&mut self, id: i32, planned: Planned) -> Checked<Setup> {
        let config = self.nodes.migration_configs[id as usize - 1].clone();
        let replaces_old_brokers = self.nodes.scenario.replaces_old_brokers();
        let server = self.nodes.server(id);
        let file = server.file("kraft.properties");
        match planned {
            // The finalization was undone.
            Planned::Migration if self.state == State::Dual => Ok(server.former.last().unwrap().clone()),
            Planned::Migration if replaces_old_brokers => Ok(Setup { program: Program::Kedge, ..server.setup.clone() }),
            Planned::Migration => Ok(Setup { config, ..server.setup }),
            Planned::KedgeKraft => self.convert_file(id, "migrate config", &file, Program::Kedge),
            Planned::Apache4 => self.convert_file(id, "migrate config", &file, APACHE_4),
            Planned::Upgraded
            | Planned::NewProtocol
            | Planned::Apache3
            | Planned::Original
            | Planned::Stopped
            | Planned::SelfContained
            | Planned::Changed
            | Planned::Other => {
                unreachable!("no rolling restart of a schedule ends there")
            }
        }
    }

    /// Converts a node's present file with one of the two commands that can.
    fn convert_file(&mut self, id: i32, words: &str, file: &Path, program: Program) -> Checked<Setup> {
        const WARNINGS: i32 = 2;
        let config = self.nodes.server(id).config().clone();
        let commands = &self.nodes.commands;
        let files = format!("--from {} --write {}", config.write().unwrap().display(), file.display());
        let call = commands.call_on(config.host(), &format!("{words} {} {files}", commands.to_quorum()));
        commands.expect(&call, &[0, WARNINGS])?;
        Ok(Setup { program, config: config.with_kraft_file(file) })
    }

    /// The only voter, or else the one for which `kedge handover status` shows this value.
    fn moved_voter(&self, key: &str, value: &str) -> Checked<i32> {
        match self.nodes.commands.voters[..] {
            [(id, _)] => Ok(id),
            _ => self.nodes.commands.voter_with(key, value).map_err(not_recovered),
        }
    }

    fn restart_safely(&mut self, id: i32, setup: Setup) -> Checked<()> {
        self.safe_to_restart(id, SOON, &[0])?;
        self.restart_approved(id, Some(setup))
    }

    fn restart_approved_voters(&mut self) -> Checked<()> {
        for (id, _) in self.nodes.commands.voters.clone() {
            // It waits for a moment, because the workload's reassignments can be in the way.
            if self.safe_to_restart(id, Duration::from_secs(2), &[0, NOT_SAFE])? {
                self.restart_approved(id, None)?;
                self.wait_for_recovery()?;
            } else {
                self.summary.count_checked("restarts that safe-to-restart refused", 1);
            }
        }
        Ok(())
    }

    fn is_only_broker(&self, id: i32) -> bool {
        self.nodes.broker_ids() == [id]
    }

    fn safe_to_restart(&self, id: i32, timeout: Duration, exit_codes: &[i32]) -> Checked<bool> {
        let commands = &self.nodes.commands;
        // Otherwise the command finds the quorum through the brokers.
        let needs_quorum =
            self.nodes.scenario.has_separate_controllers() && matches!(self.state, State::Prepared | State::Dual);
        let options = if needs_quorum { commands.to_quorum() } else { commands.login() };
        let downtime = if self.is_only_broker(id) { "--accept-downtime" } else { "" };
        let wait = format!("--wait --wait-timeout {}", timeout.as_secs());
        let line = format!(
            "migrate safe-to-restart {id} --bootstrap-server {} {options} {wait} {downtime}",
            commands.bootstrap
        );
        Ok(commands.expect(&commands.call(&line), exit_codes)?.status.success())
    }

    /// While the node is down, records must be accepted and a topic must be created.
    fn restart_approved(&mut self, id: i32, setup: Option<Setup>) -> Checked<()> {
        self.say(&format!("  restart node {id}"));
        self.nodes.server(id).stop()?;
        let mut served = Ok(());
        if !self.is_only_broker(id) {
            let live: Vec<&Server> = self.nodes.brokers().iter().filter(|broker| broker.id != id).collect();
            let outage = |why| vec![Anomaly::Outage(format!("while node {id} was down, {why}"))];
            served = poll(Instant::now() + OUTAGE_LIMIT, || inspect::serves_clients(&live).map_err(outage));
            self.summary.count_checked("approved restarts during which clients could write", 1);
        }
        let server = self.nodes.server(id);
        if let Some(setup) = setup {
            server.change_setup(setup);
        }
        let is_old_broker = !server.setup.program.is_kedge() && server.setup.program != APACHE_4;
        if is_old_broker && self.is_only_broker(id) {
            return self.start_old_brokers();
        }
        let server = self.nodes.server(id);
        server.start();
        served.and(server.wait_until_started())
    }

    /// Upgrades the nodes in the order of `docs/upgrading.md`, and waits for the replicas itself.
    fn upgrade(&mut self) -> Checked<()> {
        let leader_id = self.nodes.commands.quorum().map_err(not_recovered)?.leader_id;
        let old = self.nodes.servers.iter().filter(|server| server.setup.program == Program::LastRelease);
        let mut order: Vec<(bool, bool, i32)> = old.map(|it| (it.is_broker(), it.id == leader_id, it.id)).collect();
        order.sort_unstable();
        for (_, _, id) in order {
            self.say(&format!("  restart node {id}"));
            let server = self.nodes.server(id);
            server.stop()?;
            server.change_setup(Setup { program: Program::Kedge, ..server.setup.clone() });
            server.start();
            server.wait_until_started()?;
            self.wait_until_in_sync()?;
            self.summary.count_injected("upgrades of a node");
        }
        Ok(())
    }

    /// Starts a node with its previous file or program, and then as it should be. The wrong process may exit or hang.
    pub(super) fn start_previous(&mut self, mistake: Mistake, choice: usize) -> Checked<()> {
        let mut candidates: Vec<_> =
            self.nodes.servers.iter().filter_map(|it| Some((it.changed_at, it.id, previous(it, mistake)?))).collect();
        // The nodes that were changed last are the likeliest to be started wrongly.
        candidates.sort_by_key(|(changed_at, ..)| std::cmp::Reverse(*changed_at));
        candidates.truncate(if self.state == State::ApacheLeads { 1 } else { self.nodes.scenario.brokers });
        let (_, id, wrong) = candidates.swap_remove(choice % candidates.len());
        self.say(&format!("  node {id} runs {:?} with {}", wrong.program, wrong.config.write().unwrap().display()));

        let is_running = self.state != State::Stopped;
        let is_apache = !wrong.program.is_kedge();
        // A broker on ZooKeeper acknowledges changes that it has written only there, where they no longer count.
        let bypasses_quorum = is_apache && matches!(self.state, State::Dual | State::Final);
        let Run { nodes, clients, .. } = self;
        let mut run = || run_wrongly(nodes.server(id), &wrong, is_running);
        if is_apache {
            clients.pause_librdkafka();
        }
        let outcome = match bypasses_quorum {
            true => clients.without_metadata_writes(Instant::now() + SOON, |_| run()),
            false => run(),
        };
        clients.resume_librdkafka();
        self.say(&outcome?);
        self.summary.count_injected("starts with a previous file or program");
        if is_running {
            self.nodes.server(id).start();
        }
        Ok(())
    }

    /// Stops the brokers for an offline conversion, once `plan` finds nothing that blocks it.
    pub(super) fn stop_brokers(&mut self) -> Checked<()> {
        let Run { nodes, clients, .. } = self;
        let deadline = Instant::now() + SOON;
        clients.without_metadata_writes(deadline, |_| {
            let commands = &nodes.commands;
            poll(deadline, || {
                commands.offline_plans().iter().try_for_each(|it| commands.expect(it, &[0, 2]).map(drop))
            })?;
            nodes.brokers_mut().try_for_each(Server::stop)
        })
    }

    /// Starts Apache Kafka in ZooKeeper mode on every broker, when none is running.
    pub(super) fn start_old_brokers(&mut self) -> Checked<()> {
        self.clients.pause_librdkafka();
        self.nodes.brokers_mut().for_each(Server::start);
        let started = self.nodes.brokers_mut().try_for_each(Server::wait_until_started);
        let started = started.and_then(|()| self.wait_until_in_sync());
        self.clients.resume_librdkafka();
        started
    }

    fn wait_until_in_sync(&self) -> Checked<()> {
        poll(Instant::now() + SOON, || inspect::data_is_in_sync(self.nodes.brokers()).map_err(not_recovered))
    }
}

/// Runs a node for a moment with a wrong program or file, and describes how it started and ended.
fn run_wrongly(server: &mut Server, wrong: &Setup, is_running: bool) -> Checked<String> {
    if is_running {
        server.stop()?;
    }
    server.start_as(wrong);
    let start = server.wait_until_started_as(wrong, WRONG_START_LIMIT);
    if start.is_ok() {
        sleep(WRONG_RUN_TIME);
    }
    let end = server.process().terminate_and_wait(WRONG_START_LIMIT);
    server.kill();
    Ok(format!("  its start: {start:?}; its end: {end:?}"))
}

/// The node's program with the last other file, or its last other program with the file that went with it.
fn previous(server: &Server, mistake: Mistake) -> Option<Setup> {
    let Setup { program, config } = &server.setup;
    let mut former = server.former.iter().rev();
    if mistake == Mistake::PreviousProgram {
        return former.find(|it| it.program != *program).cloned();
    }
    let setup = former.find(|it| !it.config.has_same_file(config))?;
    Some(Setup { program: *program, config: setup.config.clone() })
}
