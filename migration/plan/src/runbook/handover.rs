//! The steps that replace the Kedge nodes with Apache Kafka 4, after a live migration is finalized. Pure.
//!
//! Which voter is released is not known in advance. Its commands have the mark `if-released=ID`, and those of the others
//! `unless-released=ID`.

use kedge_metadata_state::BrokerId;

use super::{FAULT_TOLERANT_VOTERS, Program, Runbook, live::HOW_TO_RESTART, plan_file};
use crate::{
    commands::{CommandLine, Value},
    files::controller_file_name,
    operations::ClusterOperation,
};

const HOW_TO_REPLACE_A_VOTER: &str = "After the stop, wait until the process has exited. Kedge must shut down cleanly: after a \
    crash or `kill -9`, start and stop it once more. Where a step lists under-replicated partitions, repeat that command \
    until it prints nothing.";

impl Runbook<'_> {
    pub(super) fn convert_files(&mut self, nodes: &[BrokerId]) {
        self.say(
            "**To stay on Kedge, stop here.** The remaining steps replace Kedge with Apache Kafka 4, which needs Java 17 \
             and rejects clients older than Kafka 2.1. `docs/apache-4.md` explains them, and the way back to Kedge. Write \
             all files now: this command needs an active Kedge controller.",
        );
        for &node_id in nodes {
            let (present, new) = self.handover_files(node_id);
            self.on(node_id);
            let check = self.commands.of_cluster(ClusterOperation::CheckApache4);
            self.kedge("exit=0,2", check.option("from", &present).option("write", &new));
        }
        if self.layout.voters.len() == FAULT_TOLERANT_VOTERS - 1 {
            self.say(
                "A quorum of two voters cannot be handed over. Add a third one as `docs/controllers.md` describes, \
                 and continue with `docs/apache-4.md`.",
            );
        }
    }

    pub(super) fn replace_brokers(&mut self, brokers: &[BrokerId]) {
        self.say(HOW_TO_RESTART);
        brokers.iter().for_each(|broker_id| self.replace(*broker_id));
    }

    /// The file that a Kedge node runs with, and the one for Apache Kafka 4.
    fn handover_files(&self, node_id: BrokerId) -> (Value, Value) {
        let layout = self.layout;
        match layout.cluster.brokers.contains_key(&node_id) {
            true => (Value::Text(layout.migration_file(node_id)), Value::Text(layout.sibling_file(node_id, "kraft"))),
            false => (
                plan_file(&controller_file_name(node_id)),
                plan_file(&format!("controller-{node_id}-apache-4.properties")),
            ),
        }
    }

    fn replace(&mut self, node_id: BrokerId) {
        let (_, file) = self.handover_files(node_id);
        self.on(node_id);
        self.restart(node_id, Program::Kedge, Program::Apache4, &file);
    }

    pub(super) fn replace_only_voter(&mut self, node_id: BrokerId) {
        self.say(&format!("Metadata cannot change until Apache Kafka has started. {HOW_TO_REPLACE_A_VOTER}"));
        self.replace(node_id);
        self.wait_for_voter(node_id, "leader");
    }

    pub(super) fn replace_first_voter(&mut self, voters: &[BrokerId]) {
        let candidates = &voters[..2];
        self.say(&format!(
            "Only a follower can be released. If voter {} is the leader, the first command is refused, and the second \
             one releases voter {}. Until the next step, metadata changes may stop if another voter fails.",
            candidates[0], candidates[1]
        ));
        self.say(HOW_TO_REPLACE_A_VOTER);
        let release = |id: &BrokerId| self.commands.of_cluster(ClusterOperation::Release(*id)).for_shell("kedge");
        let commands: Vec<String> = candidates.iter().map(release).collect();
        self.run("release", &commands.join(" ||\n"));
        for &node_id in candidates {
            self.say(&format!("### If voter {node_id} was released"));
            self.condition = format!("if-released={node_id} ");
            self.replace(node_id);
            self.wait_for_voter(node_id, "follower");
        }
        self.condition.clear();
    }

    pub(super) fn hand_over(&mut self) {
        self.say("Metadata changes pause for one election. Preview the change first.");
        self.operation("again", ClusterOperation::PreviewHandover);
        self.operation("", ClusterOperation::HandOver);
    }

    pub(super) fn replace_other_voters(&mut self, voters: &[BrokerId]) {
        self.say(
            "Skip the voter that was released. **Until a second voter runs Apache Kafka, no other voter can take over if \
             the leader fails.**",
        );
        self.say(HOW_TO_REPLACE_A_VOTER);
        for &node_id in voters {
            self.condition = format!("unless-released={node_id} ");
            self.replace(node_id);
            self.wait_for_voter(node_id, "");
        }
        self.condition.clear();
    }

    fn wait_for_voter(&mut self, node_id: BrokerId, role: &str) {
        self.say("Repeat this command until it shows the line below:");
        self.kedge(
            "again",
            CommandLine::new("handover status").and(self.commands.quorum()).and(self.commands.logins()),
        );
        let line = format!("voter    {node_id:<6} Apache Kafka  {role}");
        self.say(&format!("```expected\n…\n{} …\n```", line.trim_end()));
    }

    pub(super) fn upgrade_features(&mut self, voter_id: BrokerId) {
        self.say(
            "**After this step, you cannot return to Kedge.** Wait until you trust the new nodes, and replace 4.4 with \
             your version of Apache Kafka.",
        );
        // Only Kedge nodes serve a backup over the network, and none is left.
        self.say("First back up the metadata from a voter's directory. The voter can keep running.");
        self.on(voter_id);
        let (_, file) = self.handover_files(voter_id);
        self.kedge("", self.commands.back_up_voter(&file, &self.commands.plan_dir));
        self.say("Then upgrade the features:");
        let line = self.commands.bootstrap_server().and(self.commands.broker_login());
        let line = line.words("upgrade").option("release-version", &Value::text("4.4"));
        self.run("features", &line.for_shell("\"$KAFKA_4_HOME/bin/kafka-features.sh\""));
    }
}
