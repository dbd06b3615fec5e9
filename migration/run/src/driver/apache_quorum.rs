//! The operations of the route `apache`, which need the metadata log on the hosts of Apache Kafka's controllers.
//!
//! `kedge_apache_quorum` has the argument for their safety. Its part that concerns several hosts is [`Driver::agreeing_majority`].

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use kedge_files::names::run::{MIGRATION_FILE, PROOF_FILE};
use kedge_metadata_state::BrokerId;
use kedge_migration::handover::ClusterFacts;
use kedge_plan::{
    commands::{CommandLine, Commands, Value},
    operations::ApacheOperation,
    state::Process,
    world::{Event, Failure, World as _},
};

use super::{Driver, commands::current, failed};
use crate::{child::Output, protocol::Task};

const USUAL_START: Duration = Duration::from_secs(30);

impl Driver<'_> {
    /// Runs a `kedge` command on a node's host, whatever its exit code is.
    pub(super) fn ask(&mut self, id: BrokerId, words: Vec<String>) -> Result<Output, Failure> {
        self.announce_on(id, &words);
        let output = self.perform(id, Task::Ask(words))?;
        Ok(*output.answer.expect("the task has one"))
    }

    fn commands(&self) -> Commands {
        current(self.settings, self.procedure)
    }

    /// The first voter that runs, with its properties file.
    fn running_voter(&mut self) -> Result<(BrokerId, Value), Failure> {
        let ids: Vec<BrokerId> = self.procedure.voters().map(|(id, _)| id).collect();
        let running = self.inspect(&ids)?.into_iter().find(|(_, node)| matches!(node.process, Process::Running(..)));
        let (id, _) = running.ok_or_else(|| failed("No controller is running. Find the cause, and start them."))?;
        Ok((id, Value::Text(self.task(id, Task::NameFile)?)))
    }

    pub(super) fn facts_from_log(&mut self) -> Result<ClusterFacts, Failure> {
        let (id, file) = self.running_voter()?;
        let output = self.ask(id, self.commands().read_facts(&file).arguments())?;
        // The controller may have been writing to its log.
        serde_json::from_str(&output.stdout).map_err(|_| Failure::NotYet(output.text()))
    }

    /// The result of a comparison while the controllers run.
    pub(super) fn compare_with_log(&mut self, is_finalizing: bool) -> Result<Output, Failure> {
        let (id, file) = self.running_voter()?;
        let proof = is_finalizing.then(|| Value::Text(self.hosts.assignments()[&id].file(PROOF_FILE)));
        self.ask(id, self.commands().verify_log(&file, proof.as_ref()).arguments())
    }

    /// Adds the likely cause to the result of a check whether a node is in sync. A normal start needs no explanation.
    pub(super) fn explain_long_wait(&mut self, result: Result<(), Failure>) -> Result<(), Failure> {
        let since = self.behind_since.take().unwrap_or_else(Instant::now);
        let Err(failure) = result else { return Ok(()) };
        self.behind_since = Some(since);
        Err(if since.elapsed() < USUAL_START { failure } else { self.runtime.block_on(self.cluster.explain(failure)) })
    }

    pub(super) fn execute_with_apache_quorum(&mut self, operation: ApacheOperation) -> Result<(), Failure> {
        match operation {
            ApacheOperation::AwaitCopy => {
                self.verify(false)?;
                self.runtime.block_on(self.cluster.check_brokers_follow())
            }
            ApacheOperation::Verify => self.verify(false),
            ApacheOperation::CheckFinalization => self.verify(true),
            ApacheOperation::PreviewRelease => self.agreeing_majority().map(|ids| self.agreeing_voters = Some(ids)),
            ApacheOperation::Release => {
                // The first of them releases ZooKeeper. The others then only set their logs aside.
                let mut ids = self.agreeing_voters.take().map_or_else(|| self.agreeing_majority(), Ok)?;
                ids.extend(
                    self.procedure.voters().map(|(id, _)| id).filter(|id| !ids.contains(id)).collect::<Vec<_>>(),
                );
                ids.into_iter().try_for_each(|id| self.kedge_on(id, self.release_command(id, false)))
            }
        }
    }

    fn verify(&mut self, is_finalizing: bool) -> Result<(), Failure> {
        let output = self.compare_with_log(is_finalizing)?;
        let command = self.last_command.clone();
        let failure = format!("{command} has failed:\n{}", output.text());
        match output.code {
            Some(0) => {
                self.emit(Event::Result { command, text: output.stdout });
                Ok(())
            }
            // Waiting must not hide a difference.
            Some(1 | 3) => Err(Failure::Failed(failure)),
            _ => Err(Failure::NotYet(failure)),
        }
    }

    fn release_command(&self, id: BrokerId, is_preview: bool) -> CommandLine {
        self.commands().release(&Value::Text(self.hosts.assignments()[&id].file(MIGRATION_FILE)), is_preview)
    }

    /// A majority of the stopped controllers, whose logs allow the release. One of them has every committed record.
    fn agreeing_majority(&mut self) -> Result<Vec<BrokerId>, Failure> {
        let mut agreeing = Vec::new();
        let mut refusals: BTreeMap<String, Vec<BrokerId>> = BTreeMap::new();
        for (id, _) in self.procedure.voters() {
            match self.ask(id, self.release_command(id, true).arguments())? {
                Output { code: Some(0), .. } => agreeing.push(id),
                output => refusals.entry(output.text()).or_default().push(id),
            }
            // The cluster has no controller meanwhile.
            if agreeing.len() > self.procedure.voters().count() / 2 {
                return Ok(agreeing);
            }
        }
        let lines = refusals.iter().map(|(text, ids)| format!("\nOn {}:\n{text}", self.procedure.node_names(ids)));
        Err(failed(format!("ZooKeeper cannot have the cluster back.{}", lines.collect::<Vec<_>>().concat())))
    }
}
