//! The last step of a migration, and the message with which a run ends.

use std::{collections::BTreeMap, path::Path};

use kedge_client::tool::in_file;
use kedge_files::names::run::{CLIENT_FILE, LEFTOVERS_FILE};
use kedge_metadata_state::{BrokerId, image::APACHE_RELEASE};
use kedge_migration::canary;
use kedge_plan::{
    commands::CommandLine,
    state::{Progress, is_finished, recorded_progress},
    steps::{Setup, StepName, Target},
    world::{Failure, World as _},
};
use kedge_report::view::quoted;

use super::{Driver, commands, failed};
use crate::{
    host::script,
    protocol::{Leftovers, Task},
    tasks::self_contained::rewrite_client_file,
};

const COMPLETE: &str = "The migration is complete, and the cluster no longer uses ZooKeeper.";
const RAISE_FEATURES: &str = "\nThe migration has not raised the feature levels. To give up the undo for the features of Apache Kafka 4.4, add: \
    --approve raise-features";

/// The message of a plan whose last step is complete.
///
/// The list of leftovers is stored, because it needs the cluster's configs, and a later run may no longer have the files with the credentials.
pub(super) fn finished(plan_dir: &Path) -> String {
    let found = std::fs::read_to_string(plan_dir.join(LEFTOVERS_FILE))
        .map(|text| format!(" The clean-up has found this:\n{text}"));
    format!("{COMPLETE}{}", found.unwrap_or_default())
}

fn section(title: &str, lines: impl Iterator<Item = String>) -> String {
    let lines: String = lines.map(|line| format!("  {line}\n")).collect();
    if lines.is_empty() { lines } else { format!("\n{title}\n{lines}") }
}

/// The keys in the output of `kedge configs --describe`.
pub(super) fn config_keys(output: &str) -> impl Iterator<Item = &str> {
    output.lines().filter_map(|line| Some(line.strip_prefix("  ")?.split_once('=')?.0))
}

impl Driver<'_> {
    /// Whether the node keeps its `kedge.*` settings. One that ends on Apache Kafka does not, and Kedge can replace it without them.
    pub(super) fn keeps_kedge_keys(&self, id: BrokerId) -> bool {
        let is_upgraded = self.procedure.position(StepName::UpgradeFeatures).is_some();
        let is_replaced = is_upgraded && self.procedure.setup_before_clean_up(id) == Setup::Apache4;
        !is_replaced && !self.procedure.has_apache_controllers()
    }

    /// What remains does no harm, so a missing permission is only a warning.
    pub(super) fn try_to_delete(&mut self, line: CommandLine, what: &str) -> Result<(), Failure> {
        let output = self.kedge(&line.arguments())?;
        if output.code != Some(0) {
            self.warn(&format!("delete {what} yourself"), output.text());
        }
        Ok(())
    }

    pub(super) fn remove_leftovers(&mut self) -> Result<(), Failure> {
        // It would create its topic again.
        self.canary = None;
        let commands = commands::current(self.settings, self.procedure);
        self.try_to_delete(commands.delete_canary(), &format!("the topic {}", canary::TOPIC))?;
        let brokers = self.procedure.nodes.iter().filter(|(_, node)| node.is_broker()).map(|(id, _)| Some(*id));
        let keeps_kedge_keys = self.keeps_kedge_keys(self.hosts.first_broker());
        let mut configs = String::new();
        for broker in brokers.chain([None]) {
            let output = self.kedge(&commands.describe_configs(broker).arguments())?;
            if output.code != Some(0) {
                return Err(Failure::NotYet(format!("the brokers' configs cannot be read:\n{}", output.text())));
            }
            let is_leftover = |key: &&str| *key == APACHE_RELEASE || (!keeps_kedge_keys && key.starts_with("kedge."));
            let keys: Vec<&str> = config_keys(&output.stdout).filter(is_leftover).collect();
            if !keys.is_empty() {
                self.try_to_delete(
                    commands.delete_configs(broker, &keys),
                    &format!("the broker config {}", keys.join(", ")),
                )?;
            }
            configs += &output.stdout;
        }
        if self.procedure.has_client_file {
            rewrite_client_file(&self.settings.plan_dir.join(CLIENT_FILE)).map_err(failed)?;
        }
        self.delete_bundles()?;
        let leftovers = self.hosts.leftovers(&configs)?;
        let text = self.advice_on_zookeeper(&leftovers) + &self.start_commands()? + &self.old_files(&leftovers);
        let path = self.settings.plan_dir.join(LEFTOVERS_FILE);
        std::fs::write(&path, text).map_err(|error| failed(in_file(&path)(error)))
    }

    fn delete_bundles(&mut self) -> Result<(), Failure> {
        let ids = self.procedure.node_ids().into_iter().filter(|_| self.procedure.is_offline());
        ids.collect::<Vec<_>>().into_iter().try_for_each(|id| self.task(id, Task::DeleteBundle).map(drop))
    }

    fn by_host<'l>(
        &'l self,
        leftovers: &'l BTreeMap<BrokerId, Leftovers>,
        lines: fn(&Leftovers) -> Vec<String>,
    ) -> impl Iterator<Item = String> {
        leftovers
            .iter()
            .flat_map(move |(id, it)| lines(it).into_iter().map(|line| format!("{}: {line}", self.name_and_host(*id))))
    }

    fn advice_on_zookeeper(&self, leftovers: &BTreeMap<BrokerId, Leftovers>) -> String {
        let needs = section("Do NOT stop ZooKeeper yet:", self.by_host(leftovers, |it| it.needs_of_zookeeper.clone()));
        let advice = if needs.is_empty() {
            "You can stop ZooKeeper, unless something else uses it.\n".to_owned()
        } else {
            needs
        };
        advice + &section("Before the next reboot:", self.by_host(leftovers, |it| it.warnings.clone()))
    }

    fn old_files(&self, leftovers: &BTreeMap<BrokerId, Leftovers>) -> String {
        let removable = self.by_host(leftovers, |it| it.removable.clone());
        section("Once ZooKeeper is stopped, you can remove these. Keep all other files:", removable)
            + &section("These old files are still in use:", self.by_host(leftovers, |it| it.kept.clone()))
    }

    fn start_commands(&mut self) -> Result<String, Failure> {
        let nodes = self.inspect(&self.procedure.node_ids())?;
        let lines = nodes.into_iter().map(|(id, node)| {
            let script = script::path(&self.hosts.assignments()[&id], node.setup());
            let command =
                script.map_or("unchanged".to_owned(), |path| format!("/bin/sh {}", quoted(&path.to_string_lossy())));
            format!("{}: {}, {command}", self.name_and_host(id), self.procedure.program(id, node.setup()))
        });
        let title = format!(
            "Your configuration management must keep these start commands, or adopt them (\"After the migration\" in {}):",
            self.hosts.manual()
        );
        Ok(section(&title, lines))
    }

    /// Says what is left to do, once no step is left but those of the clean-up.
    pub fn finish(&mut self) -> Result<String, Failure> {
        let journal = self.journal()?;
        if is_finished(&journal) {
            return Ok(finished(&self.settings.plan_dir));
        }
        self.delete_bundles()?;
        let leftovers = self.hosts.leftovers("")?;
        let next = match self.procedure.position(StepName::CleanUp) {
            Some(_) => "The nodes still need their old properties files. To free them from those and from ZooKeeper's units, with one more \
                restart of each, add: --approve clean-up"
                .to_owned(),
            None => format!("You can delete the topic {}.", canary::TOPIC),
        };
        let is_raised = recorded_progress(&journal, StepName::RaiseFeatures) == Progress::Complete;
        let features = if self.procedure.target == Target::Kedge && !is_raised { RAISE_FEATURES } else { "" };
        Ok(format!("{COMPLETE}\n{}{}{features}\n{next}", self.advice_on_zookeeper(&leftovers), self.start_commands()?))
    }

    /// Cleans up after the first step has been taken back.
    pub fn finish_rollback(&mut self) -> Result<String, Failure> {
        let left_to_do = self.hosts.restore()?.map(|advice| format!("\n{advice}")).unwrap_or_default();
        Ok(format!("Every broker runs its original program and file.{left_to_do}"))
    }
}
