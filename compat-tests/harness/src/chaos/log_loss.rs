//! Voters lose their metadata logs, and the operator follows `docs/recovery.md`.

use std::{
    fs,
    net::TcpStream,
    thread::sleep,
    time::{Duration, Instant},
};

use kedge_protocol::split_mix::Random;

use super::{
    Checked, Run,
    checks::Anomaly,
    commands::Call,
    not_recovered, poll,
    schedule::{LogLoss, State},
    server::{Program, Server, Setup},
    verdict::check_metadata,
};
use crate::{SOON, recovery::broker_named_for_secrets};

const OLD_BACKUP: &str = "metadata.backup";
/// A broker writes its copy of the metadata about a second after a change.
const COPY_TIME: Duration = Duration::from_secs(3);
/// Long enough for a voter to stand for election.
const OLD_LOG_TIME: Duration = Duration::from_secs(6);

impl Run<'_> {
    pub(super) fn back_up(&self) -> Checked<()> {
        let commands = &self.nodes.commands;
        // There is none before the first backup.
        let _ = std::fs::remove_file(commands.site.directory().join(OLD_BACKUP));
        commands.must_succeed(&commands.metadata_quorum(&format!("backup --out {OLD_BACKUP}")))
    }

    pub(super) fn lose_logs(&mut self, loss: LogLoss, seed: u64) -> Checked<()> {
        let quorum = poll(Instant::now() + SOON, || self.nodes.commands.quorum()).map_err(not_recovered)?;
        let mut voters: Vec<i32> = quorum.voters.keys().copied().collect();
        // A replay then hits the leader again, whichever node that is.
        voters.sort_by_key(|id| *id != quorum.leader_id);
        let mut voters = Random::new(seed).shuffled(voters);
        if self.state == State::ApacheLeads {
            // Apache Kafka is to remain the leader, so a passive voter loses its log.
            voters.sort_by_key(|id| *id == quorum.leader_id);
        }
        let lost = &voters[..loss.n_voters];
        self.say(&format!("  the nodes {lost:?} lose their logs, and the leader is {}", quorum.leader_id));
        if loss.is_minority_of(voters.len()) {
            self.summary.count_injected("losses of one voter's metadata log");
            self.replace_disk(lost[0])?;
            return self.rejoin(lost[0]);
        }
        self.summary.count_injected("losses of a majority's metadata logs");
        self.kill_majority(lost)?;
        voters.iter().try_for_each(|id| self.switch_to_kedge(*id))?;
        lost.iter().try_for_each(|id| self.replace_disk(*id))?;
        // If any voter still has its log, the last one does.
        let chosen = voters[voters.len() - 1];
        self.recover(chosen, loss, seed)?;
        self.start_and_wait_for_listener(chosen)?;
        lost.iter().filter(|id| **id != chosen).try_for_each(|id| self.rejoin(*id))?;
        if self.is_dynamic() {
            // The removed voter still runs, as an observer of the former log.
            let observer = self.nodes.commands.voter_to_remove;
            self.reset(observer)?;
            self.nodes.server(observer).start();
        }
        if loss.old_log_returns {
            self.wait_for_recovery()?;
            self.bring_old_log_back(lost[0])?;
        }
        Ok(())
    }

    fn is_dynamic(&self) -> bool {
        self.nodes.commands.new_controller.is_some()
    }

    /// The checks require every acknowledged change, and nothing can recover one that only the lost logs had.
    fn kill_majority(&mut self, ids: &[i32]) -> Checked<()> {
        let Run { nodes, clients, .. } = self;
        let deadline = Instant::now() + SOON;
        clients.without_metadata_writes(deadline, |history| {
            poll(deadline, || check_metadata(nodes, history))?;
            if !nodes.scenario.has_separate_controllers() {
                sleep(COPY_TIME);
            }
            nodes.supervise()?;
            ids.iter().for_each(|id| nodes.server(*id).kill());
            Ok(())
        })
    }

    /// Stops a voter that runs Apache Kafka. Its next start is on Kedge, with the same file.
    fn switch_to_kedge(&mut self, id: i32) -> Checked<()> {
        let server = self.nodes.server(id);
        if !server.setup.program.is_kedge() {
            server.supervise()?;
            server.kill();
            server.change_setup(Setup { program: Program::Kedge, ..server.setup.clone() });
            self.summary.count_injected("recoveries during a handover");
        }
        Ok(())
    }

    fn replace_disk(&mut self, id: i32) -> Checked<()> {
        let flags = if self.is_dynamic() { "--no-initial-controllers" } else { "" };
        let server = self.nodes.server(id);
        server.supervise()?;
        server.lose_metadata_log();
        if server.is_broker() {
            return Ok(());
        }
        let setup = server.setup.clone();
        self.nodes.commands.format(&setup, flags)
    }

    fn recover(&mut self, id: i32, loss: LogLoss, seed: u64) -> Checked<()> {
        self.nodes.supervise()?;
        self.nodes.server(id).kill();
        let mut words = format!("--bootstrap-server {} recover", self.nodes.commands.bootstrap);
        let needs_file = |broker: &&Server| broker.id != id && (broker.is_down() || !broker.setup.program.is_kedge());
        for broker in self.nodes.brokers().iter().filter(needs_file) {
            words += &self.back_up_node(broker.id, &format!("node-{}-{seed}.backup", broker.id))?;
        }
        if loss.passes_old_backup {
            words.push_str(&format!(" --from {OLD_BACKUP}"));
            self.summary.count_injected("old backups passed to recover");
        }
        if let Some(broker_id) = self.wait_for_broker_named_for_secrets(id, &words)? {
            // The copy must have the broker's last change.
            sleep(COPY_TIME);
            words += &self.back_up_node(broker_id, &format!("secrets-{seed}.backup"))?;
            self.summary.count_injected("recoveries that asked for the secrets");
        }
        let execute = self.wait_for_preview(id, &words)?;
        if let Some(delay) = loss.kill_after {
            let mut process = self.nodes.commands.spawn(&execute);
            sleep(delay);
            if process.is_running() {
                self.summary.count_injected("kills of recover");
            }
            process.kill_hard();
        }
        let output = self.nodes.commands.expect(&execute, &[0])?;
        if !output.stdout.contains("The quorum is recovered") {
            return Err(vec![Anomaly::CommandFailed(format!(
                "`recover` did not report a recovery: {}",
                output.stdout
            ))]);
        }
        Ok(())
    }

    /// Runs `backup --config`, and returns the flag that passes the file to `recover`.
    fn back_up_node(&self, id: i32, file: &str) -> Checked<String> {
        self.nodes.commands.expect(&self.local_call(id, &format!("backup --out {file}")), &[0])?;
        Ok(format!(" --from {file}"))
    }

    /// Repeats the preview until it asks for a broker's secrets, or succeeds without them.
    fn wait_for_broker_named_for_secrets(&self, id: i32, words: &str) -> Checked<Option<i32>> {
        let preview = self.local_call(id, words);
        poll(Instant::now() + SOON, || {
            let output = self.nodes.commands.expect(&preview, &[0, 1])?;
            match broker_named_for_secrets(&output.stderr) {
                None if output.exit_code() != Some(0) => Err(vec![Anomaly::CommandFailed(output.stderr)]),
                broker_id => Ok(broker_id),
            }
        })
    }

    /// Empty voters that cannot reach this one could form a quorum of their own. It is not ready before they run.
    fn start_and_wait_for_listener(&mut self, id: i32) -> Checked<()> {
        self.nodes.server(id).start();
        let address = &self.nodes.commands.voters.iter().find(|(voter, _)| *voter == id).unwrap().1;
        let connection = poll(Instant::now() + SOON, || TcpStream::connect(address.as_str()));
        connection.map(drop).map_err(|error| not_recovered(format!("the recovered controller {id}: {error}")))
    }

    fn bring_old_log_back(&mut self, id: i32) -> Checked<()> {
        self.say(&format!("  node {id} gets its old log back"));
        self.summary.count_injected("returns of an old metadata log");
        let server = self.nodes.server(id);
        server.stop()?;
        server.restore_lost_metadata_log();
        server.start();
        sleep(OLD_LOG_TIME);
        self.reset(id)?;
        self.rejoin(id)
    }

    fn reset(&mut self, id: i32) -> Checked<()> {
        self.nodes.supervise()?;
        self.nodes.server(id).kill();
        let execute = self.wait_for_preview(id, "reset-controller")?;
        self.nodes.commands.expect(&execute, &[0]).map(drop)
    }

    /// Starts a voter that has no log. A dynamic quorum has to remove it and add it again.
    fn rejoin(&mut self, id: i32) -> Checked<()> {
        if !self.is_dynamic() {
            self.nodes.server(id).start();
            return Ok(());
        }
        let commands = self.nodes.commands.clone();
        let directory_id = || commands.quorum().map(|mut quorum| quorum.voters.remove(&id)).map_err(not_recovered);
        poll(Instant::now() + SOON, || match directory_id()? {
            Some(directory) => commands.must_succeed(&commands.remove_controller(id, &directory)),
            None => Ok(()),
        })?;
        let server = self.nodes.server(id);
        server.start();
        let mut text = fs::read_to_string(server.config().write().unwrap()).unwrap();
        text.extend(commands.client_files.iter().map(|[_, client]| fs::read_to_string(client).unwrap()));
        let file = server.file("rejoin.properties");
        fs::write(&file, text).unwrap();
        let add = commands.add_controller(server.config().host(), &file);
        poll(Instant::now() + SOON, || match directory_id()? {
            Some(_) => Ok(()),
            None => commands.expect(&add, &[0]).map(drop),
        })
    }

    /// Returns the call with `--execute`. The preview is refused until the nodes have noticed that a leader is gone, or elected.
    fn wait_for_preview(&self, id: i32, words: &str) -> Checked<Call> {
        let commands = &self.nodes.commands;
        let preview = self.local_call(id, words);
        poll(Instant::now() + SOON, || commands.expect(&preview, &[0]))?;
        Ok(self.local_call(id, &format!("{words} --execute --cluster={}", commands.cluster_id)))
    }

    /// `kedge metadata-quorum` on a node's host, with its properties file.
    fn local_call(&self, id: i32, words: &str) -> Call {
        let config = self.nodes.servers.iter().find(|server| server.id == id).unwrap().config();
        let line = format!("metadata-quorum {words} --config {}", config.write().unwrap().display());
        self.nodes.commands.call_on(config.host(), &line)
    }
}
