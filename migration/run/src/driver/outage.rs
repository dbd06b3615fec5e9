//! Which nodes are down. A failure or an interruption says that first, because a run that has ended starts nothing.

use std::{collections::BTreeMap, sync::Arc};

use kedge_metadata_state::BrokerId;
use kedge_plan::{
    procedure::Procedure,
    state::{NodeStatus, Process},
    steps::Setup,
};
use parking_lot::Mutex;

const WHOLE_CLUSTER: BrokerId = -1;
const STAYS_STOPPED: &str = "stays stopped until the command is repeated with --execute";

/// A sentence for each node that is not known to run normally, as of its host's last answer. A signal handler shares it.
#[derive(Clone, Default)]
pub struct Outage(Arc<Mutex<BTreeMap<BrokerId, String>>>);

/// Completes `The node ...`. None if it does what its setup says.
pub fn trouble(procedure: &Procedure, id: BrokerId, status: &NodeStatus) -> Option<String> {
    let node = &procedure.nodes[&id];
    Some(match status.process {
        Process::Stopping => format!("is being stopped. Once it has exited, it {STAYS_STOPPED}"),
        Process::Running(Setup::Other, _) => "may run with other settings or another program than it should".to_owned(),
        Process::Running(setup, _) if setup != status.setup() => {
            "runs another program or file than it should".to_owned()
        }
        Process::Running(..) if status.is_restarting => "has been started, but was not yet found healthy".to_owned(),
        Process::Running(..) => return None,
        _ if status.setup() == Setup::Stopped && node.is_broker() => "is DOWN for its conversion".to_owned(),
        _ if !node.runs_in(status.setup()) => return None,
        Process::Changing => "is DOWN, and its service is starting or stopping".to_owned(),
        Process::None if status.is_restarting => format!("is DOWN, and {STAYS_STOPPED}"),
        Process::None => "is DOWN, and no run has stopped it".to_owned(),
    })
}

impl Outage {
    /// `name` has the node and its host.
    pub(super) fn set(&self, id: BrokerId, name: &str, trouble: Option<String>) {
        match trouble {
            Some(trouble) => self.0.lock().insert(id, format!("{name} {trouble}.\n")),
            None => self.0.lock().remove(&id),
        };
    }

    /// Apache Kafka's controllers hold ZooKeeper, and a rollback has stopped them.
    pub(super) fn set_without_controller(&self, is_so: bool) {
        let trouble = "has NO CONTROLLER, and no leader can be elected, until the command is repeated with --execute";
        self.set(WHOLE_CLUSTER, "The cluster", is_so.then(|| trouble.to_owned()));
    }

    pub(super) fn has(&self, id: BrokerId) -> bool {
        self.0.lock().contains_key(&id)
    }

    /// One line for each such node. Empty if there is none.
    pub fn text(&self) -> String {
        self.0.lock().values().map(String::as_str).collect()
    }
}
