//! The words and commands of the route `apache`, on which Apache Kafka runs the controllers. Pure.

use kedge_files::names::run::{FACTS_FILE, PROOF_FILE};
use kedge_metadata_state::BrokerId;

use super::{Runbook, operation::EXAMPLE_RELEASE, plan_file, prose::HOW_TO_RESTART};
use crate::{
    commands::Value,
    operations::{ApacheOperation, HostOperation},
    state::Direction,
    steps::{Setup, StepName},
};

/// None if the step needs no words, or has those of the other routes.
pub(super) fn introduction(step: StepName, direction: Direction) -> Option<String> {
    use StepName as S;
    Some(match (step, direction) {
        (S::FormatControllers, Direction::Forward) => {
            "Never start a controller with the log of an earlier attempt. `prepare` sets such a log aside.".to_owned()
        }
        (S::LastBroker, Direction::Forward) => {
            "**Apache Kafka copies the metadata by itself once this broker has restarted.** During the copy, no leader can be \
             elected."
                .to_owned()
        }
        (S::KraftBrokers, Direction::Forward) => {
            format!("The brokers stay on Apache Kafka 3.9. Keep the earlier files, and do not format any directory.\n\n{HOW_TO_RESTART}")
        }
        (S::Finalize, Direction::Forward) => {
            "**Once the first controller has restarted, you cannot return to ZooKeeper.** Apache Kafka finalizes as soon as a \
             controller without the migration's settings is elected, and checks nothing."
                .to_owned()
        }
        (S::FirstKafka4, Direction::Forward) => format!(
            "Apache Kafka 4 needs Java 17, and rejects clients older than Kafka 2.1. Copy versions of your plugins that support it \
             to its `libs`. **To stay on 3.9, skip to the step `clean-up`**, and use the files and scripts of 3.9 there.\n\n\
             {HOW_TO_RESTART}"
        ),
        (S::UpgradeFeatures, Direction::Forward) => format!(
            "**After this step, you cannot return to Apache Kafka 3.9.** Wait until you trust the new version, and replace \
             {EXAMPLE_RELEASE} with it."
        ),
        (S::StartControllers, Direction::Back) => {
            "Stop all controllers, and keep them from starting again. If they have copied the metadata, no leader can be elected \
             until the next step is complete."
                .to_owned()
        }
        _ => return None,
    })
}

impl Runbook<'_> {
    fn controllers(&self) -> Vec<(BrokerId, Value)> {
        self.layout.voters.keys().map(|id| (*id, self.file(*id, Setup::Migration))).collect()
    }

    pub(super) fn apache_operation(&mut self, operation: ApacheOperation) {
        let controllers = self.controllers();
        let (first_id, first_file) = &controllers[0];
        self.current_node = None;
        self.say(match operation {
            ApacheOperation::AwaitCopy => {
                "Repeat this command until the copy is complete, and its verdict is `equal`. Then create a topic through each \
                 broker, to see that it has heard from the quorum."
            }
            ApacheOperation::Verify => "A broker in migration mode reads its topics' configs from ZooKeeper, so the verdict must be `equal`.",
            ApacheOperation::CheckFinalization => "Compare, and check that no broker is left behind.",
            ApacheOperation::PreviewRelease => {
                "Compare ZooKeeper with each controller's log. **Go on only if this succeeds on a majority of them.** Otherwise, \
                 start the controllers again, which makes Apache Kafka write all metadata to ZooKeeper, and then repeat the rollback."
            }
            ApacheOperation::Release => {
                "Then give the cluster back to ZooKeeper. Begin on a controller on which the comparison has succeeded. On the \
                 others, the command only sets the log aside."
            }
        });
        if let ApacheOperation::PreviewRelease | ApacheOperation::Release = operation {
            for (id, file) in &controllers {
                self.on(*id);
                self.kedge("", self.commands.release(file, operation == ApacheOperation::PreviewRelease));
            }
        } else {
            let proof = (operation == ApacheOperation::CheckFinalization).then(|| plan_file(PROOF_FILE));
            self.on(*first_id);
            self.kedge("again", self.commands.verify_log(first_file, proof.as_ref()));
        }
    }

    /// False if the operation has the same commands as on the other routes.
    pub(super) fn apache_host_operation(&mut self, step: StepName, id: BrokerId, operation: HostOperation) -> bool {
        let migration_file = self.file(id, Setup::Migration);
        match operation {
            HostOperation::PrepareController => {
                self.on(id);
                self.kedge("", self.commands.prepare_controller(&migration_file));
            }
            HostOperation::Format => {
                let (_, home) = self.program(id, Setup::Migration).mark_and_home();
                let tool = format!("\"${home}/bin/kafka-storage.sh\"");
                self.run("storage", &self.commands.format_for_apache(&migration_file).for_shell(&tool));
            }
            HostOperation::WriteKraft3File => self.convert(step, id, (Setup::Migration, Setup::Apache3)),
            HostOperation::WriteKraftFile => self.convert(step, id, (Setup::Apache3, Setup::Apache4)),
            HostOperation::BackUp => {
                self.say("Back up the controllers' log directories, for example with a snapshot of their volumes.")
            }
            _ => return false,
        }
        true
    }

    fn convert(&mut self, step: StepName, id: BrokerId, (from, to): (Setup, Setup)) {
        let facts = plan_file(FACTS_FILE);
        if self.step_with_facts.replace(step) != Some(step) {
            let (first_id, file) = self.controllers().remove(0);
            self.on(first_id);
            self.run("", &format!("{} \\\n    > {facts}", self.commands.read_facts(&file).for_shell("kedge")));
            self.say(&format!("Copy `{FACTS_FILE}` to the plan's directory on the other hosts."));
        }
        self.on(id);
        self.kedge("", self.commands.convert_file_with(&facts, &self.file(id, from), &self.file(id, to)));
    }
}
