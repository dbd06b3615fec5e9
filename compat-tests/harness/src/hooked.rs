//! A cluster whose processes belong to the example hook, so that `kedge migrate run` can migrate it on one machine.

mod events;
mod reaper;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::Command,
};

use kedge_real_parts::{ClassPath, JavaTool, KedgeProcess, ManagedProcess, TestSite, ToolOutput};
use serde_json::Value;

pub use self::events::{Events, RUN_TIME, run_with_kills, show_event};
use self::reaper::Reaper;
use crate::SOON;

/// The option that approves every step of every route, except for the clean-up.
pub const APPROVE_ALL: &str = "--approve=other-upgrades,raise-protocol,other-brokers,last-broker,kraft-brokers,finalize,upgrade-features,stop-brokers,export,start-kraft";
const EXAMPLE_HOOK: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scripts/dist/run/local-hook.sh");
/// Counts the starts, and then does what the example does. Neither Ctrl-C nor the [`Reaper`] may come between the start of a node and
/// the writing of its process ID.
const COUNTING_HOOK: &str = r#"dir=$(dirname "$0")
[ "$1" = start ] || exec "$dir/local-hook.sh" "$@"
echo "$2" >>"$dir/starts"
exec setsid --wait flock --close "$dir/start.lock" "$dir/local-hook.sh" "$@""#;

/// The hook, the installations and the plan, all in the site's directory. Broker IDs count from 1. No node outlives this.
pub struct Hooked {
    // First field, so that the nodes are gone before the site removes their files.
    _reaper: Reaper,
    pub site: TestSite,
    pub bootstrap: String,
    /// The address of each voter of the plan.
    pub voters: BTreeMap<i32, String>,
    cluster_id: String,
}

/// Writes an executable shell script.
pub fn write_script(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, format!("#!/bin/sh\n{text}\n")).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

/// The scripts of an installation. The version is remembered, because tests repeat a run many times.
fn install(site: &TestSite, home: &str, version: ClassPath) {
    let libraries = site.directory().join(home).join("libs");
    fs::create_dir_all(&libraries).unwrap();
    let command = JavaTool::new(site, "kafka.Kafka").of_version(version).command().unwrap();
    let jars = command.get_args().flat_map(std::env::split_paths);
    for jar in jars.filter(|jar| jar.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"kafka_"))) {
        symlink(&jar, libraries.join(jar.file_name().unwrap())).unwrap();
    }
    for (name, class) in [("kafka-server-start", "kafka.Kafka"), ("kafka-storage", "kafka.tools.StorageTool")] {
        let command = JavaTool::new(site, class).of_version(version).command().unwrap();
        let java: String = [command.get_program()]
            .into_iter()
            .chain(command.get_args())
            .map(|word| format!("'{}' ", word.display()))
            .collect();
        let version = format!(
            r#"exec 9>"$0.lock"; flock 9; [ -s "$0.version" ] || {java} --version >"$0.version" 2>&1; exec cat "$0.version""#
        );
        write_script(
            &site.directory().join(format!("{home}/bin/{name}.sh")),
            &format!("if [ \"$1\" = --version ]; then {version}; fi\nexec {java} \"$@\""),
        );
    }
}

impl Hooked {
    /// Installs the hook. Each broker is then either started through it, or [adopted](Self::adopt).
    pub fn new(site: &TestSite, bootstrap: &str) -> Hooked {
        let dir = site.directory();
        fs::create_dir(dir.join("nodes")).unwrap();
        fs::copy(EXAMPLE_HOOK, dir.join("local-hook.sh")).unwrap();
        write_script(&dir.join("hook"), COUNTING_HOOK);
        Hooked {
            _reaper: Reaper::start(dir),
            site: site.clone(),
            bootstrap: bootstrap.to_owned(),
            voters: BTreeMap::new(),
            cluster_id: String::new(),
        }
    }

    /// Installs the brokers' version in `kafka`, and Apache Kafka 3.9 and 4.4 beside it.
    pub fn install_apache(&self, version: ClassPath) {
        install(&self.site, "kafka", version);
        install(&self.site, "kafka 3", ClassPath::Kafka3_9_2);
        self.install_apache_4(ClassPath::Kafka4_4_0);
    }

    /// Installs the release that a move or a migration ends on.
    pub fn install_apache_4(&self, version: ClassPath) {
        install(&self.site, "kafka 4", version);
    }

    /// Gives the hook a broker that is running already. A run can replace it, but cannot go back to its original command.
    pub fn adopt(&self, id: i32, process: &ManagedProcess) {
        let identity = format!("{} {}\n", process.pid(), process.start_ticks().unwrap());
        fs::write(self.path(&format!("nodes/{id}.pid")), identity).unwrap();
    }

    /// Runs `kedge migrate plan`, and completes the inventory.
    pub fn plan(&mut self, connect: &str, voters: impl Iterator<Item = (i32, impl Into<String>)>, options: &str) {
        self.voters = voters.map(|(id, address)| (id, address.into())).collect();
        let voters: Vec<String> = self.voters.iter().map(|(id, address)| format!("{id}@{address}")).collect();
        let line = format!(
            "migrate plan --json --zookeeper {connect} --out plan --broker-file unknown-{{id}} --controller-dir controllers --voters {} {options}",
            voters.join(",")
        );
        let output = KedgeProcess::run(&self.site, line.split_whitespace(), RUN_TIME).unwrap();
        assert!(matches!(output.exit_code(), Some(0 | 2)), "{output:?}");
        self.cluster_id =
            serde_json::from_str::<Value>(&output.stdout).unwrap()["cluster_id"].as_str().unwrap().to_owned();
        self.complete_inventory();
    }

    /// Runs `kedge rolling inventory`, and completes its file.
    pub fn write_inventory(&mut self) {
        self.tool("rolling inventory --out plan").success().unwrap();
        let text = fs::read_to_string(self.path("plan/inventory.properties")).unwrap();
        let id = |line: &str| line.strip_prefix("node.")?.split_once('.')?.0.parse().ok();
        let brokers = self.node_ids();
        self.voters =
            text.lines().filter_map(id).filter(|id| !brokers.contains(id)).map(|id| (id, String::new())).collect();
        text.lines().find_map(|line| line.strip_prefix("cluster.id=")).unwrap().clone_into(&mut self.cluster_id);
        self.complete_inventory();
    }

    fn complete_inventory(&self) {
        let dir = self.site.directory().display();
        self.append(
            "plan/inventory.properties",
            &format!(
                "connection=local\nsudo=false\nkedge={}\nhook={dir}/hook\nkafka.home={dir}/kafka\nkafka3.home={dir}/kafka 3\n\
                 kafka4.home={dir}/kafka 4\ndirectory={dir}/run state\ncontroller.user={}",
                KedgeProcess::binary().unwrap().display(),
                self.site.shell("id -un", "").unwrap().stdout
            ),
        );
        for id in self.node_ids() {
            // The site prints its logs after a failure.
            let link = self.site.log_file(&format!("node-{id}"));
            if !link.is_symlink() {
                symlink(self.log(id), link).unwrap();
            }
            // No test may open the default admin port.
            let file = format!("plan/controller-{id}.properties");
            if self.path(&file).exists() {
                self.append(&file, "kedge.admin.listen=");
            }
        }
    }

    /// The brokers and the voters.
    pub fn node_ids(&self) -> BTreeSet<i32> {
        (1..).take(self.bootstrap.split(',').count()).chain(self.voters.keys().copied()).collect()
    }

    fn log(&self, id: i32) -> PathBuf {
        self.path(&format!("nodes/{id}.log"))
    }

    /// A file in the site's directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.site.directory().join(name)
    }

    /// Returns the former text.
    pub fn append(&self, file: &str, lines: &str) -> String {
        let text = fs::read_to_string(self.path(file)).unwrap();
        fs::write(self.path(file), format!("{text}{lines}\n")).unwrap();
        text
    }

    /// Calls the hook as an operator would, and returns its output.
    pub fn hook(&self, verb: &str, id: i32) -> String {
        let output = Command::new(self.path("local-hook.sh")).args([verb, &id.to_string()]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// None if the node does not run.
    pub fn pid(&self, id: i32) -> Option<u32> {
        self.hook("status", id).lines().next()?.strip_prefix("pid=")?.parse().ok()
    }

    /// Empty if the node does not run.
    pub fn command_line(&self, id: i32) -> String {
        self.pid(id).map(|pid| fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap()).unwrap_or_default()
    }

    /// How often runs have started a node.
    pub fn starts(&self, id: i32) -> usize {
        fs::read_to_string(self.path("starts"))
            .unwrap_or_default()
            .lines()
            .filter(|line| *line == id.to_string())
            .count()
    }

    /// Runs a `kedge` tool against the brokers.
    pub fn tool(&self, line: &str) -> ToolOutput {
        KedgeProcess::run(&self.site, line.split(' ').chain(["--bootstrap-server", &self.bootstrap]), SOON).unwrap()
    }

    fn run_arguments(&self, command: &str, options: &str) -> Vec<String> {
        let line = format!("{command} plan --execute --cluster {} --quiet-period 0 {options}", self.cluster_id);
        line.split_whitespace().map(str::to_owned).collect()
    }

    /// Runs the plan, and asserts the exit code and some words of the output.
    #[track_caller]
    pub fn run(&self, options: &str, exit_code: i32, words: &str) {
        self.run_command("migrate run", options, exit_code, words);
    }

    /// The same for `kedge rolling`, with the operation and its options.
    #[track_caller]
    pub fn rolling(&self, arguments: &str, exit_code: i32, words: &str) {
        self.run_command(&format!("rolling {arguments}"), "", exit_code, words);
    }

    #[track_caller]
    fn run_command(&self, command: &str, options: &str, exit_code: i32, words: &str) {
        let output = KedgeProcess::run(&self.site, self.run_arguments(command, options), RUN_TIME).unwrap();
        println!("{}{}", output.stdout, output.stderr);
        assert!(
            output.exit_code() == Some(exit_code) && output.stdout.contains(words),
            "{command} {options}: {:?}",
            output.exit_code()
        );
    }

    /// Starts a run with `--json`, without waiting.
    pub fn start_run(&self, options: &str) -> ManagedProcess {
        self.start_command("migrate run", options)
    }

    /// The same for `kedge rolling`.
    pub fn start_rolling(&self, arguments: &str) -> ManagedProcess {
        self.start_command(&format!("rolling {arguments}"), "")
    }

    fn start_command(&self, command: &str, options: &str) -> ManagedProcess {
        // Each process appends to this log.
        fs::write(self.site.log_file("run"), "").unwrap();
        let arguments = self.run_arguments(command, &format!("--json {options}"));
        KedgeProcess::start(&self.site, "run", arguments, self.site.directory()).unwrap()
    }

    /// Starts a run that has to succeed.
    pub fn events(&self, options: &str) -> Events {
        Events::new(self.start_run(options))
    }

    /// Every node runs Apache Kafka 4.4.
    pub fn assert_on_apache_4(&self) {
        for id in self.node_ids() {
            assert!(self.command_line(id).contains("4.4.0"), "node {id} runs {:?}", self.command_line(id));
        }
    }

    /// Every Kedge process that the hook has started has completed its shutdown. The hook does not keep exit codes.
    pub fn assert_kedge_has_stopped_cleanly(&self) {
        for id in self.node_ids() {
            // Apache Kafka logs only warnings here.
            let log = fs::read_to_string(self.log(id)).unwrap();
            let signals = log.matches("Terminating process due to signal").count();
            assert_eq!(log.matches("shut down completed").count(), signals, "clean shutdowns of node {id}");
        }
    }
}
