//! The operator's command lines, as the manual has them. No argument contains a space, so a line is split at its spaces.

use std::{
    path::{Path, PathBuf},
    process,
    sync::Arc,
    time::Duration,
};

use kedge_real_parts::{Host, KedgeProcess, ManagedProcess, TEST_CLUSTER_ID, TestSite, ToolOutput};
use parking_lot::Mutex;
use serde_json::Value;

use super::{Checked, checks::Anomaly, command::Command, log, server::Setup};
use crate::{dynamic_quorum::Described, status::StatusCommand};

/// Longer than any timeout of a command itself.
const DEADLINE: Duration = Duration::from_secs(120);
/// A command that does not complete in this time is run again.
const WAIT: &str = "--wait-timeout 15";
/// The exit code of a Rust program that panics without aborting.
const PANIC_EXIT_CODE: i32 = 101;

/// A broker's host, and its files before and after the migration.
#[derive(Clone)]
pub(super) struct NodeFiles {
    pub(super) host: Host,
    pub(super) zookeeper_file: PathBuf,
    pub(super) kraft_file: PathBuf,
}

/// What an operator knows about the cluster.
#[derive(Clone)]
pub(super) struct Commands {
    pub(super) site: TestSite,
    /// Where a command runs unless it needs a node's files.
    pub(super) host: Host,
    /// The release that converts a stopped cluster. All other commands use the binary under test.
    pub(super) offline_binary: PathBuf,
    pub(super) cluster_id: String,
    /// `zookeeper.connect`.
    pub(super) connect: String,
    /// The brokers' listeners for clients.
    pub(super) bootstrap: String,
    /// For the brokers and for the controllers, if the cluster is secured.
    pub(super) client_files: Option<[PathBuf; 2]>,
    pub(super) brokers: Vec<NodeFiles>,
    /// The ID and address of each node that is, was or will be a voter.
    pub(super) voters: Vec<(i32, String)>,
    /// The host of the controller that joins a dynamic quorum, and its file for `add-controller`.
    pub(super) new_controller: Option<(Host, PathBuf)>,
    pub(super) voter_to_remove: i32,
    /// The commands that have crashed or hung. A caller that polls would take that for a cluster that is not ready.
    pub(super) crashes: Arc<Mutex<Vec<Anomaly>>>,
}

/// A command line and where it runs.
#[derive(Clone)]
pub(super) struct Call {
    host: Host,
    binary: PathBuf,
    line: String,
}

impl Call {
    fn command(&self, site: &TestSite) -> process::Command {
        let mut command = process::Command::new(&self.binary);
        command.args(self.line.split_whitespace()).current_dir(site.directory());
        self.host.command(command)
    }
}

impl Commands {
    /// The value of `--bootstrap-controller`.
    pub(super) fn controllers(&self) -> String {
        self.voters.iter().map(|(_, address)| address.as_str()).collect::<Vec<_>>().join(",")
    }

    /// The options with which `kedge migrate` and `kedge handover` authenticate.
    pub(super) fn login(&self) -> String {
        let options = |[brokers, controllers]: &[PathBuf; 2]| {
            format!("--command-config {} --controller-config {}", brokers.display(), controllers.display())
        };
        self.client_files.as_ref().map(options).unwrap_or_default()
    }

    /// The options with which they reach the quorum.
    pub(super) fn to_quorum(&self) -> String {
        format!("--bootstrap-controller {} {}", self.controllers(), self.login())
    }

    fn to_brokers(&self) -> String {
        let login = self.client_files.as_ref().map(|[file, _]| format!("--command-config {}", file.display()));
        format!("--bootstrap-server {} {}", self.bootstrap, login.unwrap_or_default())
    }

    /// `kedge status`, which begins at the brokers.
    pub(super) fn status(&self) -> StatusCommand {
        StatusCommand::of_brokers(&self.site, &self.bootstrap).with(&self.login()).on(&self.host)
    }

    fn features(&self, arguments: &str) -> String {
        format!("features {} {arguments}", self.to_brokers())
    }

    /// Fails unless every replica is checked, and no damage is left.
    pub(super) fn scrub(&self) -> Checked<()> {
        self.must_succeed(&format!("scrub {}", self.to_brokers()))
    }

    pub(super) fn unclean_election(&self, topic: &str) -> String {
        // As in Apache Kafka 3.9, this tool has its own name for the option.
        let brokers = self.to_brokers().replace("--command-config", "--admin.config");
        format!("leader-election {brokers} --election-type unclean --topic {topic} --partition 0")
    }

    pub(super) fn metadata_quorum(&self, arguments: &str) -> String {
        let login = self.client_files.as_ref().map(|[_, file]| format!("--command-config {}", file.display()));
        format!(
            "metadata-quorum --bootstrap-controller {} {} {arguments}",
            self.controllers(),
            login.unwrap_or_default()
        )
    }

    pub(super) fn call(&self, line: &str) -> Call {
        self.call_on(&self.host, line)
    }

    pub(super) fn call_on(&self, host: &Host, line: &str) -> Call {
        Call { host: host.clone(), binary: KedgeProcess::binary().unwrap(), line: line.to_owned() }
    }

    /// The calls that make up a command, in their order.
    pub(super) fn calls(&self, command: Command) -> Vec<Call> {
        let (words, quorum, login) = (command.words(), self.to_quorum(), self.login());
        let execute = format!("--execute --cluster={}", self.cluster_id);
        let zookeeper = format!("--zookeeper {}", self.connect);
        let line = match command {
            Command::Prepare => {
                let ids = self.voters.iter().map(|(id, _)| id.to_string()).collect::<Vec<_>>().join(",");
                format!("{words} {zookeeper} --on-brokers {ids} {login} {execute}")
            }
            Command::Dismiss => format!("{words} {zookeeper} {login} {execute}"),
            Command::Start | Command::Undo => format!("{words} {quorum} {zookeeper} {execute} --wait {WAIT}"),
            Command::Rollback | Command::Finalize => format!("{words} {quorum} {execute} --wait {WAIT}"),
            Command::Export | Command::Adopt | Command::Cancel => {
                let n_brokers = if command == Command::Export { 1 } else { self.brokers.len() };
                return self.brokers[..n_brokers].iter().map(|it| self.offline(command, it, &execute)).collect();
            }
            Command::Release => format!("{words} {quorum} --voter {} {execute}", self.voter_to_release()),
            Command::HandOver | Command::Take => format!("{words} {quorum} {execute} {WAIT}"),
            Command::UpgradeQuorum => self.features("upgrade --feature kraft.version=1"),
            Command::AddController => {
                let (host, file) = self.new_controller.as_ref().expect("the schedule has started it");
                return vec![self.add_controller(host, file)];
            }
            Command::RemoveController => {
                let id = self.voter_to_remove;
                let directory = self.quorum().ok().and_then(|mut it| it.voters.remove(&id)).filter(|it| !it.is_empty());
                // An operator who cannot look the directory ID up passes a wrong one.
                let directory = directory.as_deref().unwrap_or(TEST_CLUSTER_ID);
                self.remove_controller(id, directory)
            }
        };
        vec![self.call(&line)]
    }

    pub(super) fn add_controller(&self, host: &Host, file: &Path) -> Call {
        let options = format!("--bootstrap-controller {} --command-config {}", self.controllers(), file.display());
        self.call_on(host, &format!("metadata-quorum {options} add-controller"))
    }

    pub(super) fn remove_controller(&self, id: i32, directory: &str) -> String {
        self.metadata_quorum(&format!("remove-controller --controller-id {id} --controller-directory-id={directory}"))
    }

    fn offline(&self, command: Command, broker: &NodeFiles, execute: &str) -> Call {
        let options = match command {
            Command::Export => format!("--bundle cluster.bundle {}", self.offline_target()),
            Command::Adopt => format!("--bundle cluster.bundle --write {}", broker.kraft_file.display()),
            _ => String::new(),
        };
        self.offline_call(broker, &format!("{} {options} {execute}", command.words()))
    }

    /// `kedge migrate offline plan` on each broker.
    pub(super) fn offline_plans(&self) -> Vec<Call> {
        let line = format!("migrate offline plan {}", self.offline_target());
        self.brokers.iter().map(|broker| self.offline_call(broker, &line)).collect()
    }

    fn offline_target(&self) -> String {
        let voters: Vec<String> = self.voters.iter().map(|(id, address)| format!("{id}@{address}")).collect();
        format!("--to kedge --voters {}", voters.join(","))
    }

    fn offline_call(&self, broker: &NodeFiles, line: &str) -> Call {
        let line = format!("{line} --from {}", broker.zookeeper_file.display());
        Call { host: broker.host.clone(), binary: self.offline_binary.clone(), line }
    }

    /// The voter that is released already, or else a follower. A command out of order finds neither, and names any voter.
    fn voter_to_release(&self) -> i32 {
        let role = |role| self.voter_with("role", role).ok();
        role("released").or_else(|| role("follower")).unwrap_or(self.voters[0].0)
    }

    /// The first voter for which `kedge handover status --json` shows this value.
    pub(super) fn voter_with(&self, key: &str, value: &str) -> Result<i32, String> {
        let status = self.json("handover status")?;
        let voter = status["voters"].as_array().into_iter().flatten().find(|voter| voter[key] == value);
        voter
            .and_then(|voter| voter["id"].as_i64())
            .map(|id| id as i32)
            .ok_or_else(|| format!("no {value} in {status}"))
    }

    /// Runs a call to its end, and logs its output. It fails if the command crashes or hangs.
    pub(super) fn run(&self, call: &Call) -> Checked<ToolOutput> {
        log(&self.site, &format!("  $ kedge {}", call.line));
        let output = self.run_quietly(call).map_err(|why| vec![Anomaly::CommandFailed(why)])?;
        log(&self.site, &format!("  {}\n{}{}", output.status, output.stdout, output.stderr));
        Ok(output)
    }

    fn run_quietly(&self, call: &Call) -> Result<ToolOutput, String> {
        let crash = match self.site.run("kedge", call.command(&self.site), DEADLINE) {
            Ok(output) if output.exit_code().is_some_and(|code| code != PANIC_EXIT_CODE) => return Ok(output),
            Ok(output) => describe(call, &output),
            Err(error) => format!("`kedge {}`: {error}", call.line),
        };
        self.crashes.lock().push(Anomaly::CommandFailed(crash.clone()));
        Err(crash)
    }

    /// As [`Self::run`], but it also fails unless the exit code is one of these.
    pub(super) fn expect(&self, call: &Call, exit_codes: &[i32]) -> Checked<ToolOutput> {
        let output = self.run(call)?;
        match output.exit_code() {
            Some(code) if exit_codes.contains(&code) => Ok(output),
            _ => Err(vec![Anomaly::CommandFailed(describe(call, &output))]),
        }
    }

    pub(super) fn must_succeed(&self, line: &str) -> Checked<()> {
        self.expect(&self.call(line), &[0]).map(drop)
    }

    /// Starts a call that the caller will interrupt.
    pub(super) fn spawn(&self, call: &Call) -> ManagedProcess {
        log(&self.site, &format!("  $ kedge {} &", call.line));
        ManagedProcess::spawn(&self.site, "interrupted", call.command(&self.site)).unwrap()
    }

    /// Formats a controller's storage with its own release.
    pub(super) fn format(&self, setup: &Setup, flags: &str) -> Checked<()> {
        let file = setup.config.write().unwrap();
        let line = format!("storage format --cluster-id={} -c {} {flags}", self.cluster_id, file.display());
        self.expect(&Call { binary: setup.program.kedge(), ..self.call(&line) }, &[0]).map(drop)
    }

    /// The output of a command that changes nothing.
    pub(super) fn ask(&self, line: &str) -> Result<String, String> {
        self.run_quietly(&self.call(line))?.success().map_err(|error| error.to_string())
    }

    /// What `migrate status` or `handover status` prints with `--json`.
    pub(super) fn json(&self, words: &str) -> Result<Value, String> {
        let text = self.ask(&format!("{words} --json {}", self.to_quorum()))?;
        serde_json::from_str(&text).map_err(|error| format!("{words}: {error}: {text}"))
    }

    pub(super) fn quorum(&self) -> Result<Described, String> {
        self.ask(&self.metadata_quorum("describe --status")).map(|text| Described::parse(&text))
    }

    pub(super) fn has_dynamic_quorum(&self) -> Result<bool, String> {
        let features = self.ask(&self.features("describe"))?;
        Ok(features.lines().any(|line| line.contains("kraft.version") && line.contains("FinalizedVersionLevel: 1")))
    }
}

fn describe(call: &Call, output: &ToolOutput) -> String {
    format!("`kedge {}` ended with {}:\n{}{}", call.line, output.status, output.stdout, output.stderr)
}
