//! The commands of each operation, with the words that precede them. Pure.

use kedge_files::names::run::{BUNDLE_FILE, SECRET_FILE};
use kedge_metadata_state::{BrokerId, image::APACHE_RELEASE, oldest_peer_version::Release};
use kedge_migration::apache_brokers::PROTOCOL;

use super::{Runbook, plan_file, restart::Program};
use crate::{
    commands::{OfflineNode, Value},
    files::{additions_file_name, upgrade_file_name},
    operations::{ClusterOperation, HostOperation, Operation},
    routes::Route,
    steps::{Setup, StepName},
    upgrade::{self, Upgrade},
};

const FEATURES_TOOL: &str = "\"$KAFKA_4_HOME/bin/kafka-features.sh\"";
pub(super) const EXAMPLE_RELEASE: &str = "4.4";

/// The marks of an operation's code block, and the paragraph before it.
fn marks_and_text(operation: ClusterOperation) -> (&'static str, Option<&'static str>) {
    use ClusterOperation as C;
    let (marks, text) = match operation {
        C::Prepare | C::Dismiss | C::Rollback | C::HandOver | C::Take | C::Release(_) => return ("", None),
        C::PreviewRaiseFeatures | C::BackUpBeforeRaise | C::RaiseFeatures => unreachable!("only a run adds their step"),
        C::ApachePreflight => ("again exit=0,2", "Check the cluster. If a node has just started, repeat the command."),
        C::Rehearse => return ("exit=0,2", None),
        // A run goes on if it fails.
        C::ElectPreferredLeaders => return ("exit=0,1", None),
        C::Preflight => {
            ("again exit=0,2", "Check the cluster and the quorum. If a node has just started, repeat the command.")
        }
        C::MonitorOn => (
            "",
            "Turn on the canary, which writes test records to the topic `__kedge_canary`, and the guard rails. Then open the \
             dashboard, by default at http://127.0.0.1:9404/ui on the host of any Kedge node.",
        ),
        C::MonitorOff => ("", "Turn off the canary and the guard rails."),
        C::Start => ("", "Migrate:"),
        C::Verify => ("again", "Compare ZooKeeper with the quorum. The verdict must be `equal`."),
        C::PreviewRollback | C::PreviewHandover | C::PreviewTake => ("again", "Preview the change, and then make it:"),
        C::PreviewFinalize => (
            "again",
            "Preview it first. KM607 means that the migration is on hold, for example because a partition was offline during \
             a restart. When the reason is gone, release the hold with `kedge migrate resume`.",
        ),
        C::BackUp => (
            "",
            "If nothing blocks, back up the metadata. The file contains credentials. `docs/recovery.md` explains how to use it.",
        ),
        C::Finalize => ("", "Then finalize:"),
        C::Report => ("", "Write the report. To sign it, add `--sign` with an SSH key."),
        C::CheckApache4 => ("again exit=0,2", "Check the cluster:"),
    };
    (marks, Some(text))
}

impl Runbook<'_> {
    pub(super) fn operation(&mut self, step: StepName, operation: Operation) {
        match operation {
            Operation::Cluster(operation) => {
                let (marks, text) = marks_and_text(operation);
                text.into_iter().for_each(|text| self.say(text));
                self.kedge(marks, self.commands.of_cluster(operation));
            }
            Operation::Host(id, operation) => self.host_operation(step, id, operation),
            Operation::Apache(operation) => self.apache_operation(operation),
            Operation::AwaitRollback if self.layout.route == Route::Apache => {
                self.say("Within seconds, a broker logs that it has been elected as the controller.");
            }
            Operation::AwaitRollback => {
                self.say("Wait until `kedge migrate status` shows that the rollback is complete.");
            }
            Operation::RemoveLeftovers => self.remove_leftovers(),
        }
    }

    fn host_operation(&mut self, step: StepName, id: BrokerId, operation: HostOperation) {
        use HostOperation as H;
        if self.layout.route == Route::Apache && self.apache_host_operation(step, id, operation) {
            return;
        }
        if operation != H::WriteMigrationFile {
            self.on(id);
        }
        let (migration_file, kraft_file) = (self.file(id, Setup::Migration), self.file(id, Setup::SelfContained));
        let controller = self.procedure.nodes[&id].controller_dir.as_ref().map(|dir| (id, Value::text(dir)));
        let offline = OfflineNode { file: migration_file.clone(), controller };
        let bundle = plan_file(BUNDLE_FILE);
        match operation {
            H::WriteUpgradeFile => {
                let lines = format!("cat \"$PLAN/{}\"", upgrade_file_name(id));
                self.append(id, (Setup::Original, Setup::Upgraded), &lines);
            }
            H::WriteProtocolFile => {
                let is_upgraded = self.layout.upgrade == Some(Upgrade::ProgramAndProtocol);
                let from = if is_upgraded { Setup::Upgraded } else { Setup::Original };
                self.append(id, (from, Setup::NewProtocol), &format!("echo {PROTOCOL}={}", upgrade::RELEASE));
            }
            H::WriteMigrationFile => self.write_migration_file(id),
            H::WriteKraftFile if step == StepName::ConvertFiles => {
                self.kedge("exit=0,2", self.commands.convert_file_for_handover(&migration_file, &kraft_file));
            }
            H::WriteKraftFile => self.kedge("", self.commands.convert_file(&migration_file, &kraft_file)),
            H::WriteSelfContainedFile => {
                if self.procedure.setup_before_clean_up(id) < Setup::KedgeKraft {
                    self.kedge("", self.commands.convert_file(&migration_file, &kraft_file));
                }
                self.say(&match self.has_references() {
                    true => format!("Edit the unit and `{kraft_file}` as described above."),
                    false => "Edit the unit as described above.".to_owned(),
                });
            }
            H::Format => self.kedge("", self.commands.format(&migration_file).words("--ignore-formatted")),
            H::CheckOffline => self.kedge("exit=0,2", self.commands.check_offline(&offline)),
            H::Export => self.kedge("", self.commands.export(&offline, &bundle)),
            H::Adopt => self.kedge("", self.commands.adopt(&offline, &bundle, &kraft_file)),
            H::CancelAdoption | H::CancelExport => {
                self.run("", &format!("{}\nrm -f {bundle}", self.commands.cancel(&offline).for_shell("kedge")));
            }
            H::Stage => unreachable!("a rolling operation has no runbook"),
            H::WriteKraft3File | H::PrepareController => unreachable!("only the route apache has them"),
            H::PreviewFeatures => {
                self.say("Preview the upgrade:");
                self.run("features", &self.commands.upgrade_to_release(EXAMPLE_RELEASE, true).for_shell(FEATURES_TOOL));
            }
            H::BackUp => {
                self.say("Back up the metadata from the voter's directory. The voter can keep running.");
                self.kedge("", self.commands.back_up_voter(&kraft_file, &self.commands.plan_dir));
            }
            H::UpgradeFeatures => {
                self.say("Store the brokers' `min.insync.replicas` for the whole cluster. Otherwise, the upgrade can lower it.");
                self.kedge("", self.commands.pin_min_isr());
                self.say("Then upgrade the features:");
                self.run(
                    "features",
                    &self.commands.upgrade_to_release(EXAMPLE_RELEASE, false).for_shell(FEATURES_TOOL),
                );
            }
        }
    }

    /// A run repeats this operation, because a pod can lose the file. A person does it once.
    fn write_migration_file(&mut self, id: BrokerId) {
        if !self.written.insert(id) {
            return;
        }
        let layout = self.layout;
        let is_broker = self.procedure.nodes[&id].is_broker();
        if is_broker && layout.needs_additions(id) {
            self.on(id);
            self.append_additions(id);
        }
        if layout.route != Route::Offline && self.program(id, Setup::Migration) == Program::Kedge {
            self.on(id);
            self.run("", &format!("kedge server --check-config {}", self.file(id, Setup::Migration)));
        } else if !is_broker && layout.route == Route::Offline {
            let first = layout.first_broker();
            let mut files = vec![layout.broker_file(first), layout.migration_file(first)];
            files.dedup();
            self.say(&format!("Copy `{}` from broker {first} to **{}**.", files.join("` and `"), layout.host(id)));
        }
    }

    fn append_additions(&mut self, broker_id: BrokerId) {
        if self.files.secret.is_some() {
            self.run("", &format!("# Checks that the password can be read.\ncat \"$PLAN/{SECRET_FILE}\" > /dev/null"));
        }
        let lines = format!("cat \"$PLAN/{}\"", additions_file_name(broker_id));
        let from = if self.layout.upgrade.is_some() { Setup::NewProtocol } else { Setup::Original };
        self.append(broker_id, (from, Setup::Migration), &lines);
    }

    /// Writes the file of one setup as a copy of another's, with the output of a command. The broker may reject that in its present file.
    fn append(&mut self, broker_id: BrokerId, (from, to): (Setup, Setup), command: &str) {
        // The two line breaks end the last line, even if it has no line break or ends with a backslash.
        let parts = format!("cat {} && printf '\\n\\n' && {command}", self.file(broker_id, from));
        self.run("", &format!("(umask 077 && {{ {parts}; }} \\\n    > {})", self.file(broker_id, to)));
    }

    fn remove_leftovers(&mut self) {
        self.kedge("", self.commands.delete_canary());
        // Only a cluster that has had Kedge brokers in ZooKeeper mode has recorded the releases of its old brokers.
        let layout = self.layout;
        let may_be_recorded = |id: &BrokerId| {
            let release = layout.cluster.brokers[id].apache_release;
            release.is_none_or(|release| {
                release < Release::CURRENT && matches!(layout.route, Route::Combined | Route::Kedge)
            })
        };
        for (index, id) in layout.cluster.brokers.keys().copied().filter(may_be_recorded).enumerate() {
            if index == 0 {
                self.say(&format!(
                    "The dynamic broker config `{APACHE_RELEASE}` has no effect any more. Delete it where it is set:"
                ));
            }
            let describe = self.commands.describe_configs(Some(id)).for_shell("kedge");
            let delete = self.commands.delete_configs(Some(id), &[APACHE_RELEASE]).for_shell("kedge");
            self.run("", &format!("if {describe} | grep -F {APACHE_RELEASE}=; then\n{delete}\nfi"));
        }
    }
}
