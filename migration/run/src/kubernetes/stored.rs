//! What runs have done to a StatefulSet. Pure.

use std::collections::BTreeMap;

use kedge_metadata_state::BrokerId;
use kedge_plan::{
    procedure::Procedure,
    state::{Entry, Intent, is_taken_back},
    steps::Setup,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{operation::Operation, template::User};
use crate::stamp::{ParsedState, Stamp};

/// The keys of the ConfigMap for a state and its journal. A rolling operation has its own, so that a plan can continue after it.
pub(super) const MIGRATION_KEYS: [&str; 2] = ["state", "journal"];
pub(super) const ROLLING_KEYS: [&str; 2] = ["rolling", "rolling-journal"];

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
    #[serde(flatten)]
    pub stamp: Stamp,
    pub original: Option<Original>,
    pub nodes: BTreeMap<BrokerId, StoredNode>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rolling: Option<Operation>,
    /// The journal, if the next write has to replace its key.
    #[serde(skip)]
    pub new_journal: Option<Vec<Entry>>,
    /// What a rolling operation would restore no longer fits a StatefulSet that a migration changes.
    #[serde(skip)]
    pub forgets_rolling: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Unusable {
    OtherPlan,
    /// With its command.
    OtherOperation(String),
    Unreadable,
}

impl Stored {
    /// Reads the `data` of the ConfigMap. The journal has its own key, because polls do not need it.
    pub(super) fn parse(data: &Value, stamp: &Stamp) -> Result<Stored, Unusable> {
        let new = Stored { stamp: stamp.clone(), new_journal: Some(Vec::new()), ..Stored::default() };
        let Some(state) = data[MIGRATION_KEYS[0]].as_str() else { return Ok(new) };
        match stamp.parse(state, |stored: &Stored| &stored.stamp) {
            ParsedState::ThisPlan(stored) => Ok(stored),
            ParsedState::OtherPlan(stored) if stored.nodes.is_empty() && is_taken_back(&stored.journal(data)?) => {
                Ok(Stored { original: stored.original, ..new })
            }
            ParsedState::OtherPlan(_) => Err(Unusable::OtherPlan),
            ParsedState::Unreadable => Err(Unusable::Unreadable),
        }
    }

    /// The state in one of the keys, whichever plan or operation it belongs to.
    pub(super) fn parse_any(data: &Value, [key, _]: [&str; 2]) -> Result<Option<Stored>, Unusable> {
        let Some(state) = data[key].as_str().filter(|state| !state.is_empty()) else { return Ok(None) };
        match Stamp::new(String::new()).parse(state, |stored: &Stored| &stored.stamp) {
            ParsedState::ThisPlan(stored) | ParsedState::OtherPlan(stored) => Ok(Some(stored)),
            ParsedState::Unreadable => Err(Unusable::Unreadable),
        }
    }

    /// The state of a rolling operation. A new one inherits an update strategy that could not be restored yet.
    pub(super) fn parse_rolling(data: &Value, procedure: &Procedure) -> Result<Stored, Unusable> {
        let latest = Stored::parse_any(data, ROLLING_KEYS)?.unwrap_or_default();
        let number = procedure.rolling.as_ref().map_or(0, |rolling| rolling.number);
        match &latest.rolling {
            Some(it) if it.procedure.id == procedure.id => Ok(latest),
            // The number of a survey is 0.
            Some(it) if number > 0 && (latest.is_any_restarting() || it.number() >= number) => {
                Err(Unusable::OtherOperation(it.procedure.purpose()))
            }
            _ => Ok(Stored {
                stamp: Stamp::new(procedure.id.clone()),
                original: latest.original,
                rolling: Some(Operation::new(procedure.clone(), latest.rolling)),
                new_journal: Some(Vec::new()),
                ..Stored::default()
            }),
        }
    }

    fn keys(&self) -> [&'static str; 2] {
        if self.rolling.is_some() { ROLLING_KEYS } else { MIGRATION_KEYS }
    }

    /// `data` is what this state was parsed from.
    pub(super) fn journal(&self, data: &Value) -> Result<Vec<Entry>, Unusable> {
        let of_own_key = || serde_json::from_str(data[self.keys()[1]].as_str()?).ok();
        self.new_journal.clone().or_else(of_own_key).ok_or(Unusable::Unreadable)
    }

    /// The values that one patch of the ConfigMap has to set, by their JSON pointers.
    pub(super) fn changes(&self) -> Vec<(String, Value)> {
        let [state_key, journal_key] = self.keys();
        let mut changes = vec![(state_key, json!(self).to_string())];
        changes.extend(self.new_journal.iter().map(|journal| (journal_key, json!(journal).to_string())));
        changes.extend(ROLLING_KEYS.iter().filter(|_| self.forgets_rolling).map(|key| (*key, String::new())));
        changes.into_iter().map(|(key, text)| (format!("/data/{key}"), text.into())).collect()
    }

    pub(super) fn is_any_restarting(&self) -> bool {
        self.nodes.values().any(|node| node.is_restarting)
    }

    pub(super) fn setup(&self, id: BrokerId) -> Setup {
        self.nodes.get(&id).map_or(Setup::Original, |node| node.intent.setup)
    }

    /// A broker that goes back gets the original template, so that `--back` depends on nothing that a run has added.
    /// All later steps have been taken back by then, so another pod that restarts at that time can run its original
    /// program too.
    pub(super) fn needs_original_template(&self) -> bool {
        let is_any_restarting = self.is_any_restarting();
        let mut deciding = self.nodes.values().filter(|node| node.is_restarting || !is_any_restarting);
        deciding.all(|node| node.intent.setup == Setup::Original)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(data: &Value, plan_id: &str) -> Result<Stored, Unusable> {
        Stored::parse(data, &Stamp::new(plan_id.to_owned()))
    }

    fn write(data: &mut Value, stored: &Stored) {
        for (pointer, value) in stored.changes() {
            data[pointer.strip_prefix("/data/").unwrap()] = value;
        }
    }

    /// The data after a step of the plan `a`.
    fn after_a_step(direction: &str, nodes: Value) -> Value {
        let entry = json!({"at_ms": 1, "step": "prepare", "direction": direction, "fact": "completed"});
        let state = json!({"format": 1, "plan_id": "a", "nodes": nodes});
        json!({"state": state.to_string(), "journal": json!([entry]).to_string()})
    }

    #[test]
    fn a_write_of_the_state_leaves_the_journal_in_its_key() {
        let node = json!({"intent": {"step": "first-broker", "setup": Setup::Migration}, "is_restarting": true});
        let mut data = after_a_step("forward", json!({"1": node}));
        for _ in 0..2 {
            let stored = parse(&data, "a").unwrap();
            assert_eq!(stored.setup(1), Setup::Migration);
            assert_eq!(stored.journal(&data).unwrap().len(), 1);
            assert_eq!(stored.changes().len(), 1);
            write(&mut data, &stored);
        }
        data["journal"].take();
        assert_eq!(parse(&data, "a").unwrap().journal(&data), Err(Unusable::Unreadable));
    }

    #[test]
    fn another_plan_begins_only_after_a_rollback_and_with_an_empty_journal() {
        assert_eq!(parse(&after_a_step("forward", json!({})), "b").err(), Some(Unusable::OtherPlan));
        let mut data = after_a_step("back", json!({}));
        for (plan_id, entries) in [("a", 1), ("b", 0), ("b", 0)] {
            let stored = parse(&data, plan_id).unwrap();
            assert_eq!(stored.journal(&data).unwrap().len(), entries);
            write(&mut data, &stored);
        }
    }

    #[test]
    fn a_later_format_is_refused() {
        let data = json!({"state": r#"{"format": 2, "plan_id": "a", "nodes": {}}"#});
        assert_eq!(parse(&data, "a").err(), Some(Unusable::Unreadable));
    }
}
