//! The steps of the offline route. Pure.

use kedge_metadata_state::BrokerId;

use super::{Program, Runbook, plan_file};
use crate::commands::{OfflineNode, Value};

const BUNDLE: &str = "cluster.bundle";

impl Runbook<'_> {
    fn offline_node(&self, id: BrokerId) -> OfflineNode {
        let layout = self.layout;
        let is_broker = layout.cluster.brokers.contains_key(&id);
        OfflineNode {
            file: Value::Text(layout.migration_file(if is_broker { id } else { layout.first_broker() })),
            controller: (!is_broker).then(|| (id, Value::Text(layout.controller_dir(id)))),
        }
    }

    fn kraft_file(&self, id: BrokerId) -> Value {
        let layout = self.layout;
        match layout.cluster.brokers.contains_key(&id) {
            true => Value::Text(layout.sibling_file(id, "kraft")),
            false => Value::Text(layout.sibling_file(layout.first_broker(), &format!("controller-{id}"))),
        }
    }

    pub(super) fn check_brokers(&mut self, brokers: &[BrokerId]) {
        self.say(
            "Apache Kafka 4 rejects clients older than Kafka 2.1. `docs/offline.md` shows how to find them. These \
             commands change nothing in the cluster. Run them on every broker, because each has its own settings.",
        );
        for &broker_id in brokers {
            self.on(broker_id);
            self.append_additions(broker_id);
            self.kedge("exit=0,2", self.commands.check_offline(&self.offline_node(broker_id)));
        }
    }

    pub(super) fn stop_brokers(&mut self, brokers: &[BrokerId]) {
        self.say(
            "**The downtime begins here.** Stop the producers first. Wait until each process has exited, and keep it \
             from starting again.",
        );
        for &broker_id in brokers {
            self.on(broker_id);
            self.stop(broker_id, self.original_program(broker_id));
        }
    }

    pub(super) fn export(&mut self, broker_id: BrokerId) {
        self.say(
            "**Back up every directory in `log.dirs` on every broker now**, for example with a snapshot of its volume, \
             and keep ZooKeeper's data. Once a node has started in KRaft mode, this backup is the only way back.",
        );
        self.on(broker_id);
        self.kedge("", self.commands.export(&self.offline_node(broker_id), &plan_file(BUNDLE)));
    }

    pub(super) fn adopt(&mut self, nodes: &[BrokerId]) {
        let layout = self.layout;
        let first = layout.first_broker();
        self.say("`cluster.bundle` contains secrets. Copy it to every host over a secure channel.");
        if nodes.len() > layout.cluster.brokers.len() {
            let mut files = vec![layout.broker_file(first), layout.migration_file(first)];
            files.dedup();
            self.say(&format!("Also copy `{}` from broker {first} to each controller's host.", files.join("` and `")));
        }
        for id in nodes {
            self.on(*id);
            self.kedge("", self.commands.adopt(&self.offline_node(*id), &plan_file(BUNDLE), &self.kraft_file(*id)));
        }
    }

    pub(super) fn start_converted_nodes(&mut self, nodes: &[BrokerId], program: Program) {
        self.say(
            "**There is no [way back](#go-back-to-zookeeper) once a node has started.** Do not format any directory.",
        );
        for &id in nodes {
            self.on(id);
            self.start(id, program, &self.kraft_file(id));
        }
        self.say(
            "Repeat this command until it prints nothing. Then stop ZooKeeper, and delete every copy of \
             `cluster.bundle`.",
        );
        self.wait_until_in_sync();
        self.say(
            "The cluster has the `metadata.version` of Kafka 3.9. `docs/offline.md` shows how to enable the features \
             of Kafka 4.",
        );
    }

    pub(super) fn cancel(&mut self) {
        let layout = self.layout;
        self.heading("Go back to ZooKeeper");
        self.say(
            "Until a node has started with its new file, cancel the conversion on every node that you have adopted. \
             If there is none, cancel it once on any broker, which unlocks the cluster.",
        );
        for id in layout.cluster.brokers.keys().copied().chain(layout.separate_controllers()) {
            self.on(id);
            let cancel = self.commands.cancel(&self.offline_node(id)).for_shell("kedge");
            self.run("", &format!("{cancel}\nrm -f {}", plan_file(BUNDLE)));
        }
        self.say("Then start the brokers with their original files.");
        for &broker_id in layout.cluster.brokers.keys() {
            self.on(broker_id);
            self.start(broker_id, self.original_program(broker_id), &Value::Text(layout.broker_file(broker_id)));
        }
        self.say("Repeat this command until it prints nothing:");
        self.wait_until_in_sync();
    }
}
