//! What the runbook says before and after the commands of a step. Pure.

use kedge_files::names::run::{BUNDLE_FILE, CLIENT_FILE};

use super::{Runbook, apache_quorum, operation::EXAMPLE_RELEASE};
use crate::{
    files::{BROKER_PROVIDER, SECRET_PROVIDER},
    routes::Route,
    state::Direction,
    steps::{FAULT_TOLERANT_VOTERS, Setup, Step, StepName, Target},
};

pub(super) const HOW_TO_RESTART: &str = "Restart one node at a time. After the stop, wait until the process has exited. After a broker's \
    start, repeat `kedge topics` until it prints nothing. If the leader election fails, as it does under a controller older \
    than Kafka 2.2, go on: the controller rebalances the leaders later.";
const CLEAN_SHUTDOWN: &str = "A voter must shut down cleanly: after a crash or `kill -9`, start and stop it once more.";
const RESTRICT_THE_PORT: &str =
    "Without an authorizer, anyone who reaches a voter's port can change all metadata. Restrict that port first.";
const KEEP_ZOOKEEPER: &str = "**Do not stop ZooKeeper before the step `clean-up`**: a broker whose systemd unit depends on it \
    would stop too.";

impl Runbook<'_> {
    pub(super) fn introduce(&mut self, step: &Step, direction: Direction) {
        if let Some(text) =
            apache_quorum::introduction(step.name, direction).filter(|_| self.layout.route == Route::Apache)
        {
            return self.say(&text);
        }
        match direction {
            Direction::Forward => self.introduce_forward(step),
            Direction::Back => self.introduce_back(step.name),
        }
    }

    fn introduce_forward(&mut self, step: &Step) {
        use StepName as S;
        let text = match step.name {
            S::Migrate | S::RemoveLeftovers | S::Preflight | S::Compare | S::OtherKafka4 => return,
            S::FormatControllers | S::LastBroker | S::FirstKafka4 => unreachable!("only the route apache has them"),
            S::FirstBroker => return self.introduce_first_restart(),
            S::CleanUp => return self.introduce_clean_up(),
            S::Rehearse => {
                "This migrates a copy of the metadata, and tells how long the real migration will take. It changes nothing."
            }
            S::FirstUpgrade => &format!(
                "The brokers restart on Apache Kafka 3.9, with their present `inter.broker.protocol.version`. Read Apache Kafka's \
                 upgrade notes for the versions that you skip. Keep the old installation and the original files.\n\n{HOW_TO_RESTART}"
            ),
            S::RaiseProtocol => &format!(
                "**After this step, you cannot return to an Apache Kafka version older than 3.9.** Begin it only when every \
                 broker runs 3.9, and you trust that version.\n\n{HOW_TO_RESTART}"
            ),
            S::StartControllers => RESTRICT_THE_PORT,
            S::OtherUpgrades | S::OtherBrokers => "Let the first broker run for a while before you go on.",
            S::Prepare => &format!("No broker restarts. {RESTRICT_THE_PORT}"),
            S::KraftBrokers => &format!(
                "This step starts Apache Kafka 4, which rejects clients older than Kafka 2.1. To stay on your version, set \
                 `KAFKA_4_HOME=${}`. Keep the earlier files, and do not format any directory.\n\n{HOW_TO_RESTART}",
                self.program(step.nodes[0], Setup::Migration).mark_and_home().1
            ),
            S::Finalize => "**After this step, you cannot return to an Apache Kafka version older than 3.7.**",
            S::ConvertFiles => {
                "The next steps replace Kedge with Apache Kafka 4, which needs Java 17 and rejects clients older than Kafka \
                 2.1. `docs/apache-4.md` explains them. Write all files now, because that needs an active Kedge controller.\n\n\
                 **To stay on Kedge, skip to the step `clean-up`.** There, first convert the file of each Kedge node with \
                 `kedge migrate config`, and use Kedge's scripts for that node."
            }
            S::ReplaceBrokers => HOW_TO_RESTART,
            S::OnlyVoter => {
                &format!("Metadata cannot change until Apache Kafka has started. {CLEAN_SHUTDOWN}\n\n{HOW_TO_RESTART}")
            }
            S::FirstVoter => &format!(
                "Only a follower can be released. If voter {} is the leader, the first command is refused, and the second \
                 one releases voter {}. Until the next step, metadata changes may stop if another voter fails. \
                 {CLEAN_SHUTDOWN}\n\n{HOW_TO_RESTART}",
                step.nodes[0], step.nodes[1]
            ),
            S::Handover => "Metadata changes pause for one election.",
            S::OtherVoters => &format!(
                "Skip the voter that was released. **Until a second voter runs Apache Kafka, a failure of the leader stops \
                 writes for up to about a minute.** A majority of the Kedge voters then takes the quorum back by itself. \
                 {CLEAN_SHUTDOWN}"
            ),
            S::UpgradeFeatures => &format!(
                "**After this step, you cannot return to Apache Kafka 3 or Kedge 0.2.0.** With a release up to 4.4, the nodes can \
                 still switch back to Kedge, as `docs/apache-4.md` describes. Wait until you trust the new nodes, and replace \
                 {EXAMPLE_RELEASE} with your version of Apache Kafka."
            ),
            S::CheckBrokers => {
                "Apache Kafka 4 rejects clients older than Kafka 2.1. `docs/offline.md` shows how to find them. These \
                 commands change nothing in the cluster. Run them on every broker, because each has its own settings."
            }
            S::StopBrokers => {
                "**The downtime begins here.** Stop the producers first. Wait until each process has exited, and keep it \
                 from starting again."
            }
            S::Export => {
                "**Back up every directory in `log.dirs` on every broker now**, for example with a snapshot of its volume, \
                 and keep ZooKeeper's data. Once a node has started in KRaft mode, this backup is the only way back."
            }
            S::Adopt => &format!("`{BUNDLE_FILE}` contains secrets. Copy it to every host over a secure channel."),
            S::StartKraft => {
                "**There is no [way back](#go-back-to-zookeeper) once a node has started.** Do not format any directory."
            }
            S::RaiseFeatures => unreachable!("only a run adds it"),
            S::CheckCluster
            | S::WriteFiles
            | S::Restart
            | S::FirstNode
            | S::OtherNodes
            | S::FirstPassiveVoter
            | S::PassiveVoters
            | S::Take
            | S::LastVoter => unreachable!("a rolling operation has no runbook"),
        };
        self.say(text);
    }

    fn introduce_first_restart(&mut self) {
        self.say(match self.layout.route {
            Route::ApacheBrokers | Route::Apache => "The brokers restart in migration mode.",
            _ => "Kedge replaces the brokers. Read `docs/legacy.md` and `docs/limits.md` first.",
        });
        self.say(HOW_TO_RESTART);
        if self.layout.cluster.partitions_without_spare_replica > 0 {
            self.say(
                "**Some partitions have no spare replica, and cannot be written during these restarts.** `--accept-downtime` \
                 accepts that. Run `safe-to-restart` without it to list them.",
            );
        }
    }

    fn introduce_clean_up(&mut self) {
        self.say(
            "Each node restarts once more, with a KRaft-mode file that needs no other file of the migration, and in a service \
             that does not need ZooKeeper.",
        );
        self.say(
            "**Edit each node's systemd unit before you stop ZooKeeper.** systemd passes that stop on to every unit that \
             depends on ZooKeeper, so all brokers would stop at once. `systemctl cat UNIT` shows the unit's files.\n\n\
             1. Remove ZooKeeper from `Requires=`, `Requisite=`, `BindsTo=`, `PartOf=` and `Wants=`. A drop-in cannot remove \
             a dependency, so edit the file that has it, for example with `systemctl edit --full UNIT`.\n\
             2. Remove the commands that wait for ZooKeeper, such as an `ExecStartPre=`, also from the scripts that the unit runs.\n\
             3. Run `systemctl daemon-reload`.",
        );
        if self.has_references() {
            let client_file = match self.files.texts.contains_key(CLIENT_FILE) {
                true => format!(" Do the same in `{CLIENT_FILE}`."),
                false => String::new(),
            };
            self.say(&format!(
                "In each node's new file, replace every `${{{BROKER_PROVIDER}:FILE:KEY}}` and `${{{SECRET_PROVIDER}:FILE:KEY}}` \
                 with the value of KEY in FILE. Remove these two providers from `config.providers`, and delete their \
                 `config.providers.NAME.class` lines.{client_file} The files then contain passwords, so only their owners may \
                 read them."
            ));
        }
        if self.layout.route.has_separate_controllers() {
            self.say("The controllers' files are in this directory. Move them before you remove it.");
        }
        self.say(HOW_TO_RESTART);
    }

    /// `end` is the irreversible step before which these steps can be taken back.
    pub(super) fn introduce_rollback(&mut self, end: &Step) {
        self.heading(match end.name {
            StepName::RaiseProtocol => "Return to the old version",
            StepName::Finalize => "Roll back",
            StepName::StartKraft => "Go back to ZooKeeper",
            _ if self.layout.route == Route::Apache => "Return to Apache Kafka 3.9",
            _ => "Return to Kedge",
        });
        self.say(&format!(
            "This is possible until step {} (`{}`). Skip the steps and the nodes that you have not reached. You can go forward \
             again from any point.",
            self.number(end),
            end.name
        ));
        if end.name == StepName::UpgradeFeatures && self.layout.route != Route::Apache {
            self.say("After that step, start Kedge with each node's file for Apache Kafka 4 instead, as `docs/apache-4.md` describes.");
        }
        if end.name == StepName::Finalize && self.layout.route == Route::Apache {
            self.say("The exception: once you have released ZooKeeper, take every broker out of migration mode first.");
        }
        if end.name != StepName::StartKraft {
            self.say(HOW_TO_RESTART);
        }
    }

    fn introduce_back(&mut self, step: StepName) {
        use StepName as S;
        let text = match step {
            S::KraftBrokers => "A rollback needs every broker in migration mode, on Apache Kafka 3.",
            S::Migrate => "A ZooKeeper-mode broker becomes the controller again.",
            S::Prepare => "This stops the controllers on the brokers, and deletes their metadata log.",
            S::StartControllers => "Stop the controllers. Their data stays.",
            S::OtherVoters => {
                &format!("Skip the voter that `kedge handover status` shows as the leader. {CLEAN_SHUTDOWN}")
            }
            S::FirstVoter => &format!(
                "Restart only the voter that still runs Apache Kafka. A voter that was released and still runs Kedge needs a \
                 restart too. {CLEAN_SHUTDOWN}"
            ),
            S::OnlyVoter => CLEAN_SHUTDOWN,
            S::Export => "This unlocks the cluster, if no node was adopted.",
            _ => return,
        };
        self.say(text);
    }

    pub(super) fn conclude(&mut self, step: StepName, direction: Direction) {
        let is_offline = self.layout.route == Route::Offline;
        let text = match step {
            _ if direction == Direction::Back => return,
            StepName::Migrate | StepName::Compare => {
                "Stay in this state until you trust the new controllers. Keep ZooKeeper running, so that you can [roll \
                 back](#roll-back)."
            }
            StepName::Finalize => KEEP_ZOOKEEPER,
            StepName::ConvertFiles if self.layout.voters.len() == FAULT_TOLERANT_VOTERS - 1 => {
                "A quorum of two voters cannot be handed over, and stays on Kedge. To replace it, add a third voter as \
                 `docs/controllers.md` describes, and continue with `docs/apache-4.md`."
            }
            StepName::StartKraft => &format!(
                "The cluster has the `metadata.version` of Kafka 3.9. `docs/offline.md` shows how to enable the features of \
                 Kafka 4.\n\n{KEEP_ZOOKEEPER}"
            ),
            StepName::RemoveLeftovers if self.layout.target == Target::Apache3 => {
                "You can now stop ZooKeeper, unless something else uses it. `docs/apache-controllers.md` shows how to continue to \
                 Apache Kafka 4."
            }
            StepName::RemoveLeftovers if is_offline => &format!(
                "Delete every copy of `{BUNDLE_FILE}`. You can now stop ZooKeeper, unless something else uses it."
            ),
            StepName::RemoveLeftovers => "You can now stop ZooKeeper, unless something else uses it.",
            _ => return,
        };
        self.say(text);
    }
}
