//! The steps of the three routes without downtime. Pure.

use kedge_metadata_state::{BrokerId, oldest_peer_version::Release};

use super::{Program, Runbook, plan_file};
use crate::{
    cluster::Broker,
    commands::{CommandLine, Value},
    files::controller_file_name,
    operations::ClusterOperation,
    routes::Route,
};

pub(super) const HOW_TO_RESTART: &str = "Restart one broker at a time. After the stop, wait until the process has exited. After the start, \
    repeat the last command until it prints nothing.";

impl Runbook<'_> {
    pub(super) fn rehearse(&mut self) {
        self.say(
            "This migrates a copy of the metadata, and tells how long the real migration will take. It changes \
             nothing.",
        );
        self.operation("exit=0,2", ClusterOperation::Rehearse);
    }

    pub(super) fn start_controllers(&mut self, controllers: &[BrokerId]) {
        self.say(
            "Without an authorizer, anyone who reaches a controller's port can change all metadata. Restrict that \
             port first.",
        );
        for &node_id in controllers {
            let file = plan_file(&controller_file_name(node_id));
            self.on(node_id);
            self.run("", &format!("kedge server --check-config {file}"));
            self.kedge("", self.commands.format(&file));
            self.start(node_id, Program::Kedge, &file);
        }
    }

    pub(super) fn make_brokers_voters(&mut self) {
        self.say(
            "No broker restarts. Without an authorizer, anyone who reaches a voter's port can change all metadata, so restrict \
             that port first.",
        );
        self.operation("", ClusterOperation::Prepare);
    }

    pub(super) fn restart_first_broker(&mut self, broker_id: BrokerId) {
        let layout = self.layout;
        self.say(match layout.route {
            Route::ApacheBrokers => "The brokers restart in migration mode.",
            _ => "Kedge replaces the brokers. Read `docs/legacy.md` and `docs/limits.md` first.",
        });
        self.say(HOW_TO_RESTART);
        if layout.cluster.partitions_without_spare_replica > 0 {
            self.say(
                "**Some partitions have no spare replica, and cannot be written during these restarts.** `--accept-downtime` \
                 accepts that. Run `safe-to-restart` without it to list them.",
            );
        }
        self.restart_for_migration(broker_id);
    }

    pub(super) fn restart_other_brokers(&mut self, brokers: &[BrokerId]) {
        self.say("Let the first broker run for a while before you go on.");
        brokers.iter().for_each(|broker_id| self.restart_for_migration(*broker_id));
    }

    fn restart_for_migration(&mut self, broker_id: BrokerId) {
        let file = Value::Text(self.layout.migration_file(broker_id));
        let program = if self.layout.keeps_apache_kafka(broker_id) { Program::Apache } else { Program::Kedge };
        self.on(broker_id);
        self.append_additions(broker_id);
        if matches!(program, Program::Kedge) {
            self.run("", &format!("kedge server --check-config {file}"));
        }
        self.restart(broker_id, self.original_program(broker_id), program, &file);
    }

    pub(super) fn migrate(&mut self) {
        self.say("Check the cluster and the quorum. If a node has just started, repeat the command.");
        self.operation("again exit=0,2", ClusterOperation::Preflight);
        self.say(
            "Turn on the canary, which writes test records to the topic `__kedge_canary`, and the guard rails. Then open the \
             dashboard, by default at http://127.0.0.1:9404/ui on the host of any Kedge node.",
        );
        self.operation("", ClusterOperation::MonitorOn);
        self.say("Migrate, and compare ZooKeeper with the quorum. The verdict must be `equal`.");
        self.operation("", ClusterOperation::Start);
        self.operation("again", ClusterOperation::Verify);
        self.say(
            "Stay in this state until you trust the new controllers. Keep ZooKeeper running, so that you can [roll \
             back](#roll-back).",
        );
    }

    pub(super) fn restart_in_kraft_mode(&mut self, brokers: &[BrokerId]) {
        let layout = self.layout;
        self.say(
            "This step starts Apache Kafka 4, which rejects clients older than Kafka 2.1. To stay on your version, set \
             `KAFKA_4_HOME=$KAFKA_HOME`. Keep the earlier files, and do not format any directory.",
        );
        self.say(HOW_TO_RESTART);
        for &broker_id in brokers {
            let file = Value::Text(layout.sibling_file(broker_id, "kraft"));
            let from = Value::Text(layout.migration_file(broker_id));
            let convert = CommandLine::new("migrate config").and(self.commands.quorum()).option("from", &from);
            self.on(broker_id);
            self.kedge("", convert.option("write", &file).and(self.commands.logins()));
            self.restart(broker_id, Program::Apache, Program::Apache4, &file);
        }
    }

    pub(super) fn finalize(&mut self) {
        self.say("**After this step, you cannot return to an Apache Kafka version older than 3.7.** Preview it first:");
        self.operation("again", ClusterOperation::PreviewFinalize);
        self.say(
            "KM607 means that the migration is on hold, for example because a partition was offline during a restart. When the \
             reason is gone, release the hold with `kedge migrate resume`.",
        );
        self.say("If nothing blocks, back up the metadata. The file contains credentials. `docs/recovery.md` explains how to use it.");
        self.operation("", ClusterOperation::BackUp);
        self.say("Then finalize:");
        self.operation("", ClusterOperation::Finalize);
        self.say("Write the report. To sign it, add `--sign` with an SSH key.");
        self.operation("", ClusterOperation::Report);
        self.say("You can now stop ZooKeeper, and delete the topic `__kedge_canary`.");
        let is_recorded = |broker: &Broker| broker.apache_release.is_some_and(|release| release < Release::CURRENT);
        if self.layout.cluster.brokers.values().any(is_recorded) {
            self.say(
                "The dynamic broker config `kedge.apache.release` has no effect from now on. You can delete it from each \
                 broker with `kedge configs --alter --broker ID --delete-config kedge.apache.release`.",
            );
        }
    }

    pub(super) fn roll_back(&mut self) {
        self.heading("Roll back");
        self.say("Until you finalize, this command makes a ZooKeeper-mode broker the controller again:");
        self.operation("", ClusterOperation::Rollback);
        self.say(match self.layout.route {
            Route::ApacheBrokers => {
                "If brokers already run in KRaft mode, first restart them one at a time on your old version, with their \
                 `-migration.properties` files. Afterwards you can migrate again, or restart the brokers with their original files."
            }
            Route::Combined => {
                "Afterwards you can migrate again. To return to Apache Kafka, first remove the voters with the next command, \
                 and then restart one broker at a time with its original file."
            }
            _ => "Afterwards you can migrate again, or restart one broker at a time on Apache Kafka, with its original file.",
        });
        if self.layout.route == Route::Combined {
            self.phase = "dismiss";
            self.operation("", ClusterOperation::Dismiss);
        }
    }
}
