//! What runs have done to a StatefulSet. Pure.

use std::collections::BTreeMap;

use kedge_metadata_state::BrokerId;
use kedge_plan::steps::Setup;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::template::User;
use crate::state::{Entry, Intent};

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct StoredNode {
    pub intent: Intent,
    pub is_restarting: bool,
    /// The UID of the pod that a run has decided to delete.
    pub stopping: Option<String>,
}

/// What is known only before the first restart.
#[derive(Serialize, Deserialize)]
pub(super) struct Original {
    pub user: User,
    pub update_strategy: Value,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Stored {
    pub format: u32,
    pub plan_id: String,
    pub original: Option<Original>,
    pub nodes: BTreeMap<BrokerId, StoredNode>,
    pub journal: Vec<Entry>,
}

impl Stored {
    pub(super) fn setup(&self, id: BrokerId) -> Setup {
        self.nodes.get(&id).map_or(Setup::Original, |node| node.intent.setup)
    }

    /// A broker that goes back gets the original template, so that the way back depends on nothing that a run has added. All later
    /// steps have been taken back by then, so another pod that restarts at that time can run its original program too.
    pub(super) fn needs_original_template(&self) -> bool {
        let is_any_restarting = self.nodes.values().any(|node| node.is_restarting);
        let mut deciding = self.nodes.values().filter(|node| node.is_restarting || !is_any_restarting);
        deciding.all(|node| node.intent.setup == Setup::Original)
    }
}
