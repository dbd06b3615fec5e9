//! One broker or controller of a run: its process, its disks and its clock, and the programs and files that it has run with.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use kedge_real_parts::{
    ClassPath, Disk, Freeze, KafkaConfig, KedgeProcess, ManagedProcess, Parts, TestSite,
    file_faults::{self, DiskCopy},
};

use super::{
    Checked,
    checks::Anomaly,
    clock::Clock,
    scenario::{LaterStep, Scenario},
};
use crate::{Kedge, SOON, cluster::node_id, disk::disk_at_or_skip};

/// Apache Kafka exits with this if the ZooKeeper session of its killed predecessor has not expired yet.
const STILL_REGISTERED: &str = "NodeExistsException";
/// Kedge's default reserve on a disk as small as these.
const RESERVE_SHARE: f64 = 0.1;
/// Their directories are named like partitions. The second is that of a voter on a broker in ZooKeeper mode.
const METADATA_LOGS: [&str; 2] = ["__cluster_metadata", "__kedge_voter"];
const LOST_LOG_DIR: &str = "lost-metadata";

pub(super) const APACHE_4: Program = Program::Apache(ClassPath::Kafka4_4_0);

/// What a node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Program {
    Kedge,
    /// The last release of Kedge, which the set-up builds.
    LastRelease,
    Apache(ClassPath),
}

impl Program {
    /// The release of Kedge with which a run begins.
    pub(super) fn first_kedge(scenario: &Scenario) -> Program {
        if scenario.later_step == LaterStep::Upgrade { Program::LastRelease } else { Program::Kedge }
    }

    pub(super) fn is_kedge(self) -> bool {
        !matches!(self, Program::Apache(_))
    }

    /// The `kedge` binary that goes with this program.
    pub(super) fn kedge(self) -> PathBuf {
        match self {
            Program::LastRelease => Parts::locate().unwrap().cache().join("last-release/bin/kedge"),
            _ => KedgeProcess::binary().unwrap(),
        }
    }
}

/// A program and its properties file.
#[derive(Clone)]
pub(super) struct Setup {
    pub(super) program: Program,
    pub(super) config: KafkaConfig,
}

pub(super) struct Server {
    pub(super) id: i32,
    /// What the node is meant to run.
    pub(super) setup: Setup,
    /// What it ran before, oldest first.
    pub(super) former: Vec<Setup>,
    /// When [`Self::setup`] last changed.
    pub(super) changed_at: Option<Instant>,
    site: TestSite,
    /// `None` while it is meant to be down.
    process: Option<ManagedProcess>,
    /// Empty without [`Self::on_disks`], and where loop devices are not permitted.
    disks: Vec<Disk>,
    freeze: Option<Freeze>,
    clock: Option<Clock>,
    /// Its partitions as they were before [`Self::harm_files`] last ran.
    earlier: std::collections::BTreeMap<PathBuf, DiskCopy>,
}

impl Server {
    /// Starts nothing.
    pub(super) fn new(site: &TestSite, setup: Setup, has_own_clock: bool) -> Server {
        let config = &setup.config;
        Server {
            id: node_id(config),
            former: Vec::new(),
            changed_at: None,
            site: site.clone(),
            process: None,
            disks: Vec::new(),
            freeze: None,
            earlier: Default::default(),
            clock: has_own_clock.then(|| Clock::create(config.log_dir().with_file_name("clock"))),
            setup,
        }
    }

    /// Puts each log directory on a disk that can lose power, be full or hang.
    pub(super) fn on_disks(mut self) -> Server {
        let config = &self.setup.config;
        self.disks = config.log_dirs().filter_map(|path| disk_at_or_skip(&self.site, config, path)).collect();
        self
    }

    pub(super) fn has_disks(&self) -> bool {
        !self.disks.is_empty()
    }

    /// Formats the log directories, if the node is in KRaft mode.
    pub(super) fn format(&self, cluster_id: &str) {
        let Setup { program, config } = &self.setup;
        if config.properties().get("process.roles").is_none() {
            return;
        }
        match program {
            Program::Apache(version) => drop(config.clone().with_version(*version).format_storage(cluster_id).unwrap()),
            _ => Kedge::format(&self.site, config, cluster_id, &[]),
        }
    }

    pub(super) fn config(&self) -> &KafkaConfig {
        &self.setup.config
    }

    pub(super) fn is_broker(&self) -> bool {
        !is_only_controller(self.config())
    }

    pub(super) fn is_down(&self) -> bool {
        self.process.is_none()
    }

    /// A file in the node's own directory.
    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.config().log_dir().with_file_name(name)
    }

    fn kedge_name(&self) -> String {
        format!("kedge-{}", self.config().name())
    }

    /// The log of all its Kedge processes.
    pub(super) fn kedge_log(&self) -> PathBuf {
        self.site.log_file(&self.kedge_name())
    }

    /// The log of all its Apache Kafka processes.
    pub(super) fn apache_log(&self) -> PathBuf {
        self.site.log_file(self.config().name())
    }

    /// Takes effect at the next start.
    pub(super) fn change_setup(&mut self, setup: Setup) {
        self.former.push(std::mem::replace(&mut self.setup, setup));
        self.changed_at = Some(Instant::now());
    }

    /// Does not wait until the node is ready.
    pub(super) fn start(&mut self) {
        self.start_as(&self.setup.clone());
    }

    /// As [`Self::start`], with another program or file.
    pub(super) fn start_as(&mut self, Setup { program, config }: &Setup) {
        self.kill();
        let process = match program {
            Program::Apache(version) => config.clone().with_version(*version).spawn().unwrap(),
            Program::Kedge if self.clock.is_none() => KedgeProcess::start_server(&self.site, config).unwrap(),
            _ => {
                let mut command = Command::new(program.kedge());
                command.arg("server").arg(config.write().unwrap());
                let command = self.clock.as_ref().map(|clock| clock.command(&command)).unwrap_or(command);
                ManagedProcess::spawn(&self.site, &self.kedge_name(), config.host().command(command)).unwrap()
            }
        };
        self.process = Some(process);
    }

    pub(super) fn wait_until_started(&mut self) -> Checked<()> {
        let deadline = Instant::now() + SOON;
        loop {
            let setup = self.setup.clone();
            match self.wait_until_started_as(&setup, deadline.saturating_duration_since(Instant::now())) {
                Ok(()) => return Ok(()),
                Err(why) if Instant::now() >= deadline => return Err(vec![Anomaly::NotRecovered(why)]),
                Err(_) => self.supervise()?,
            }
        }
    }

    /// Ends early if the process exits.
    pub(super) fn wait_until_started_as(&mut self, setup: &Setup, timeout: Duration) -> Result<(), String> {
        let words = match setup.program {
            Program::Apache(_) => setup.config.started_words(),
            _ if self.is_broker() => "Kafka Server started".to_owned(),
            _ => "started".to_owned(),
        };
        self.process().wait_for_log_line(&[&words], timeout).map(drop).map_err(|error| error.to_string())
    }

    /// Fails if the process has exited by itself. The exception is [`STILL_REGISTERED`], after which a service manager restarts it.
    pub(super) fn supervise(&mut self) -> Checked<()> {
        let Some(process) = &mut self.process else { return Ok(()) };
        let Some(status) = process.exit_status() else { return Ok(()) };
        if self.setup.program.is_kedge() || process.log_lines(&[STILL_REGISTERED]).unwrap().is_empty() {
            return Err(vec![Anomaly::NodeFailed(format!("{} ended with {status}", process.name()))]);
        }
        self.start();
        Ok(())
    }

    /// Panics if the node is meant to be down.
    pub(super) fn process(&mut self) -> &mut ManagedProcess {
        self.process.as_mut().expect("the schedule names only running nodes")
    }

    /// A clean shutdown, which Kedge has to complete with exit code 0.
    pub(super) fn stop(&mut self) -> Checked<()> {
        self.supervise()?;
        let status = self.process().terminate_and_wait(SOON).map_err(|error| error.to_string());
        self.kill();
        match status {
            Ok(status) if status.success() || !self.setup.program.is_kedge() => Ok(()),
            _ => Err(vec![Anomaly::NodeFailed(format!("the shutdown of node {} ended with {status:?}", self.id))]),
        }
    }

    pub(super) fn kill(&mut self) {
        // A process cannot end while it writes to a frozen disk.
        self.freeze = None;
        if let Some(mut process) = self.process.take() {
            process.kill_hard();
            Clock::clean_up_after(process.pid());
        }
    }

    /// Returns whether it was more than a kill.
    pub(super) fn cut_power(&mut self) -> bool {
        self.kill();
        self.disks.iter_mut().for_each(|disk| disk.cut_power().unwrap());
        // The end of an earlier full disk was not synced, so the power loss may have undone it.
        self.restore_disks();
        self.has_disks()
    }

    pub(super) fn replace_disks(&mut self, cluster_id: &str) {
        self.kill();
        for entry in self.config().log_dirs().flat_map(|log_dir| fs::read_dir(log_dir).unwrap()) {
            let path = entry.unwrap().path();
            if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }.unwrap();
        }
        self.format(cluster_id);
    }

    pub(super) fn erase_logs(&mut self) {
        self.kill();
        self.partition_directories().iter().for_each(|directory| fs::remove_dir_all(directory).unwrap());
    }

    /// A controller loses its whole disk. A broker keeps its partitions and its copy of the metadata.
    pub(super) fn lose_metadata_log(&mut self) {
        self.kill();
        self.move_metadata_log_to(&self.file(LOST_LOG_DIR));
    }

    /// Puts the log that was lost last in place of the present one. The node has to be down.
    pub(super) fn restore_lost_metadata_log(&self) {
        self.move_metadata_log_to(&self.file("replaced-metadata"));
        for path in self.metadata_paths() {
            move_if_present(&self.file(LOST_LOG_DIR).join(path.file_name().unwrap()), &path);
        }
    }

    fn move_metadata_log_to(&self, directory: &Path) {
        if directory.exists() {
            fs::remove_dir_all(directory).unwrap();
        }
        fs::create_dir(directory).unwrap();
        self.metadata_paths().iter().for_each(|path| move_if_present(path, directory));
    }

    fn metadata_paths(&self) -> Vec<PathBuf> {
        if self.is_broker() {
            METADATA_LOGS.iter().map(|name| self.config().log_dir().join(format!("{name}-0"))).collect()
        } else {
            self.config().log_dirs().map(Path::to_owned).collect()
        }
    }

    pub(super) fn shorten_logs(&mut self) {
        self.kill();
        for directory in self.partition_directories() {
            let files = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
            if let Some(path) = files.filter(|path| path.extension().is_some_and(|it| it == "log")).max() {
                let segment = fs::File::options().write(true).open(path).unwrap();
                segment.set_len(segment.metadata().unwrap().len() / 2).unwrap();
            }
        }
    }

    /// A replica whose topic ID is damaged stays offline until an operator acts, so that file is spared.
    pub(super) fn harm_files(&mut self, seed: u64) {
        self.kill();
        let mut random = kedge_protocol::split_mix::Random::new(seed);
        for directory in self.partition_directories() {
            let earlier = self.earlier.insert(directory.clone(), file_faults::copy_of(&directory)).unwrap_or_default();
            let (what, path) =
                file_faults::harm(&directory, &earlier, &["partition.metadata"], |bound| random.below(bound));
            println!("the fault {what} {}", path.display());
        }
    }

    /// Returns whether it has such disks.
    pub(super) fn fill_disks(&self, sixteenths_left: u64) -> bool {
        self.disks.iter().for_each(|disk| disk.leave_free(RESERVE_SHARE * sixteenths_left as f64 / 16.0).unwrap());
        self.has_disks()
    }

    /// Returns whether it has such a disk.
    pub(super) fn freeze_disk(&mut self) -> bool {
        self.freeze = self.disks.last().map(|disk| disk.freeze().unwrap());
        self.freeze.is_some()
    }

    pub(super) fn restore_disks(&mut self) {
        self.freeze = None;
        self.disks.iter().for_each(|disk| disk.leave_free(1.0).unwrap());
    }

    /// Without that of the metadata log.
    fn partition_directories(&self) -> Vec<PathBuf> {
        let entries = self.config().log_dirs().flat_map(|log_dir| fs::read_dir(log_dir).unwrap());
        let is_partition = |path: &PathBuf| {
            let name = path.file_name().unwrap().to_string_lossy();
            let parts = name.rsplit_once('-');
            path.is_dir()
                && parts.is_some_and(|(topic, index)| !METADATA_LOGS.contains(&topic) && index.parse::<u32>().is_ok())
        };
        entries.map(|entry| entry.unwrap().path()).filter(is_partition).collect()
    }

    /// Returns whether the node's program has such a clock.
    pub(super) fn set_clock(&mut self, ahead: Duration) -> bool {
        self.clock.as_ref().expect("the scenario has steps of a clock").set(ahead);
        let is_kedge = self.setup.program.is_kedge();
        assert!(!is_kedge || Clock::is_used_by(self.process().pid()), "libfaketime is missing; run the set-up");
        is_kedge
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
    }
}

fn move_if_present(from: &Path, to: &Path) {
    if from.exists() {
        // A broker's disk is another file system, which `fs::rename` cannot leave.
        let status = Command::new("mv").arg(from).arg(to).status().unwrap();
        assert!(status.success(), "cannot move {}", from.display());
    }
}

fn is_only_controller(config: &KafkaConfig) -> bool {
    config.properties().get("process.roles") == Some("controller")
}
