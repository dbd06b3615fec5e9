//! The steps of the offline route. Pure.

use kedge_metadata_state::BrokerId;

use super::{EXECUTE, Program, Runbook, quoted};

const BUNDLE: &str = "--bundle \"$PLAN/cluster.bundle\"";

/// A node of the converted cluster.
struct Node {
    id: BrokerId,
    /// The options that tell `adopt` and `cancel` which node it is.
    options: String,
    kraft_file: String,
}

impl Runbook<'_> {
    pub(super) fn offline(&mut self) {
        let layout = self.layout;
        let brokers: Vec<BrokerId> = layout.cluster.brokers.keys().copied().collect();
        let from = |broker_id| format!("--from {}", quoted(&layout.migration_file(broker_id)));
        let voters = format!("--voters {}", quoted(&layout.voters_text()));
        let first = layout.first_broker();
        let broker =
            |&id: &BrokerId| Node { id, options: from(id), kraft_file: quoted(&layout.sibling_file(id, "kraft")) };
        let controller = |id: BrokerId| Node {
            id,
            options: format!("{} --controller {id} --log-dir {}", from(first), quoted(&layout.controller_dir(id))),
            kraft_file: quoted(&layout.sibling_file(first, &format!("controller-{id}"))),
        };
        let nodes: Vec<Node> =
            brokers.iter().map(broker).chain(layout.separate_controllers().into_iter().map(controller)).collect();

        self.step("Check every broker");
        self.say(
            "Apache Kafka 4 rejects clients older than Kafka 2.1. `docs/offline.md` shows how to find them. These \
             commands change nothing in the cluster. Run them on every broker, because each has its own settings.",
        );
        for &broker_id in &brokers {
            self.on(broker_id);
            self.append_additions(broker_id);
            self.run("exit=0,2", &format!("kedge migrate offline plan {} {voters}", from(broker_id)));
        }

        self.phase = "migrate";
        self.step("Stop the brokers, and export the metadata");
        self.say(
            "**The downtime begins here.** Stop the producers first. Wait until each process has exited, and keep it \
             from starting again.",
        );
        for &broker_id in &brokers {
            self.on(broker_id);
            self.stop(broker_id, self.original_program(broker_id));
        }
        self.say(
            "**Back up every directory in `log.dirs` on every broker now**, for example with a snapshot of its volume, \
             and keep ZooKeeper's data. Once Apache Kafka 4 has started, this backup is the only way back.",
        );
        self.on(first);
        self.run("", &format!("kedge migrate offline export {} {voters} \\\n    {BUNDLE} {EXECUTE}", from(first)));

        self.step("Adopt the metadata on every node");
        self.say("`cluster.bundle` contains secrets. Copy it to every host over a secure channel.");
        if nodes.len() > brokers.len() {
            let mut files = vec![layout.broker_file(first), layout.migration_file(first)];
            files.dedup();
            self.say(&format!("Also copy `{}` from broker {first} to each controller's host.", files.join("` and `")));
        }
        for Node { id, options, kraft_file } in &nodes {
            self.on(*id);
            self.run(
                "",
                &format!("kedge migrate offline adopt {options} {BUNDLE} \\\n    --write {kraft_file} {EXECUTE}"),
            );
        }

        self.phase = "finish";
        self.start_converted_nodes(&nodes);
        self.phase = "back";
        self.cancel(&nodes);
    }

    fn start_converted_nodes(&mut self, nodes: &[Node]) {
        self.step("Start Apache Kafka 4");
        self.say(
            "**There is no [way back](#go-back-to-zookeeper) once a node has started.** Do not format any directory.",
        );
        for node in nodes {
            self.on(node.id);
            self.start(node.id, Program::Apache4, &node.kraft_file);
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

    fn cancel(&mut self, nodes: &[Node]) {
        let layout = self.layout;
        self.heading("Go back to ZooKeeper");
        self.say(
            "Until a node has started with its new file, cancel the conversion on every node that you have adopted. \
             If there is none, cancel it once on any broker, which unlocks the cluster.",
        );
        for node in nodes {
            self.on(node.id);
            self.run(
                "",
                &format!("kedge migrate offline cancel {} {EXECUTE}\nrm -f \"$PLAN/cluster.bundle\"", node.options),
            );
        }
        self.say("Then start the brokers with their original files.");
        for &broker_id in layout.cluster.brokers.keys() {
            self.on(broker_id);
            self.start(broker_id, self.original_program(broker_id), &quoted(&layout.broker_file(broker_id)));
        }
        self.say("Repeat this command until it prints nothing:");
        self.wait_until_in_sync();
    }
}
